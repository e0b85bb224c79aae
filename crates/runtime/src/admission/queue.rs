//! A semaphore that alternates between client addresses, and refuses requests that would wait long.
//!
//! While requests wait, a dropped permit goes directly to the next one. The average time between
//! these grants predicts how long a new request would wait.

use std::{
    collections::{HashMap, VecDeque},
    ops::RangeInclusive,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::oneshot, time::Instant};

use super::Overloaded;
use crate::source::SourceAddress;

/// Longest expected wait with which a request is accepted. The client libraries abort an attempt
/// after two seconds.
pub(super) const WAIT_MAX: Duration = Duration::from_millis(500);
/// Time for which the queue must have been non-empty before a request is refused, so that a burst
/// is not treated as overload.
pub(super) const BURST_MAX: Duration = Duration::from_secs(1);
/// Number of requests to serve between two retries of refused requests. A refusal costs about as
/// much as a lookup, so the retry delay must grow with the number of refused clients.
const SERVED_PER_RETRY: u32 = 8;
/// Bounds of the time after which a refused client should return.
const RETRY_AFTER: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(10);
/// Approximate number of permits over which `State::interval` is averaged. It is large because
/// permits are returned in batches.
const AVERAGED_OVER: u32 = 1024;

#[derive(Debug)]
pub(super) struct Queue(Mutex<State>);

#[derive(Debug)]
struct State {
    /// Number of permits that are available.
    free: usize,
    /// The waiting requests of each client address, oldest first. Requests without an address
    /// share the key `None`.
    waiting: HashMap<Option<SourceAddress>, VecDeque<oneshot::Sender<Permit>>>,
    /// The keys of `waiting`, in the order of their turns.
    turns: VecDeque<Option<SourceAddress>>,
    /// Number of requests in `waiting`.
    waiting_count: usize,
    /// Time at which the queue was last empty.
    busy_since: Instant,
    /// Time at which a waiting request last got a permit, or `busy_since` if none has yet.
    last_grant: Instant,
    /// Average time between two permits for waiting requests.
    interval: Duration,
    /// Weight of that average: the number of intervals in it, up to `AVERAGED_OVER`.
    samples: u32,
    /// Time at which the last refused client should return.
    retry_at: Instant,
}

/// Permission to use a scarce resource. Dropping it lets the next request in.
// The field is `None` only in a permit whose drop must do nothing.
#[derive(Debug)]
pub struct Permit(Option<Arc<Queue>>);

impl Queue {
    pub(super) fn new(permits: usize) -> Arc<Self> {
        let now = Instant::now();
        Arc::new(Self(Mutex::new(State {
            free: permits,
            waiting: HashMap::new(),
            turns: VecDeque::new(),
            waiting_count: 0,
            busy_since: now,
            last_grant: now,
            interval: Duration::ZERO,
            samples: 0,
            retry_at: now,
        })))
    }

    /// Takes a free permit or waits for one, unless the queue is overloaded.
    pub(super) async fn enter(
        self: Arc<Self>,
        from: Option<SourceAddress>,
    ) -> Result<Permit, Overloaded> {
        let turn = {
            let mut state = self.0.lock();
            if state.free > 0 {
                state.free -= 1;
                return Ok(Permit(Some(Arc::clone(&self))));
            }
            state.join(from, Instant::now())?
        };
        Ok(turn
            .await
            .expect("the queue keeps a request until its turn"))
    }
}

impl State {
    /// Queues a request, or refuses it. The receiver gets the permit when it is its turn.
    fn join(
        &mut self,
        from: Option<SourceAddress>,
        now: Instant,
    ) -> Result<oneshot::Receiver<Permit>, Overloaded> {
        // A new busy period starts, so forget the pace of the previous one.
        if self.waiting_count == 0 {
            self.busy_since = now;
            self.last_grant = now;
            self.interval = Duration::ZERO;
            self.samples = 0;
        }
        let outlasts_burst = now - self.busy_since >= BURST_MAX;
        if outlasts_burst && self.expected_wait(from, now) > WAIT_MAX {
            return Err(self.refuse(now));
        }
        let (sender, receiver) = oneshot::channel();
        let same_address = self.waiting.entry(from).or_default();
        if same_address.is_empty() {
            self.turns.push_back(from);
        }
        same_address.push_back(sender);
        self.waiting_count += 1;
        Ok(receiver)
    }

    /// Chooses when the refused client should return: after the previous one, by the time that it
    /// takes to serve `SERVED_PER_RETRY` requests.
    fn refuse(&mut self, now: Instant) -> Overloaded {
        let next = self.retry_at + self.interval * SERVED_PER_RETRY;
        let wait = (next - now).clamp(*RETRY_AFTER.start(), *RETRY_AFTER.end());
        self.retry_at = now + wait;
        let retry_after = Duration::from_secs(wait.as_secs());
        Overloaded { retry_after }
    }

    /// Estimates how long a new request from this address would wait.
    fn expected_wait(&self, from: Option<SourceAddress>, now: Instant) -> Duration {
        let same_address = self.waiting.get(&from).map_or(0, VecDeque::len);
        // Addresses take turns, so the new request is served in round `same_address + 1`, and each
        // round serves at most one request per address. No more can be ahead than are waiting.
        let ahead = self
            .waiting_count
            .min((same_address + 1) * self.turns.len());
        let ahead = u32::try_from(ahead).unwrap_or(u32::MAX);
        // If the queue is stuck, the average is too low, so use the time since the last grant.
        (self.interval * ahead).max(now - self.last_grant)
    }

    /// Removes the oldest request of the address whose turn it is.
    fn pop_next(&mut self) -> Option<oneshot::Sender<Permit>> {
        let from = self.turns.pop_front()?;
        let same_address = self.waiting.get_mut(&from)?;
        let next = same_address.pop_front();
        if same_address.is_empty() {
            self.waiting.remove(&from);
        } else {
            self.turns.push_back(from);
        }
        self.waiting_count -= 1;
        // Cancelled requests leave at once, and would make the queue seem fast.
        if next.as_ref().is_some_and(|waiter| !waiter.is_closed()) {
            self.record_grant(Instant::now());
        }
        next
    }

    /// Adds the time since the last grant to the average `interval`.
    fn record_grant(&mut self, now: Instant) {
        let sum = self.interval * self.samples + (now - self.last_grant);
        self.interval = sum / (self.samples + 1);
        self.samples = AVERAGED_OVER.min(self.samples + 1);
        self.last_grant = now;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let Some(queue) = self.0.take() else { return };
        loop {
            let mut state = queue.0.lock();
            let Some(next) = state.pop_next() else {
                state.free += 1;
                return;
            };
            drop(state);
            match next.send(Self(Some(Arc::clone(&queue)))) {
                Ok(()) => return,
                // The request was cancelled. Defuse the permit, because dropping it normally would
                // recurse once for each such request.
                Err(mut unwanted) => unwanted.0 = None,
            }
        }
    }
}

//! Events that wait at this server for their replication.
//!
//! An event first *waits*, and is combined with its repeats. Then it is *sealed* into a [`Batch`],
//! which stays here until the cluster has acknowledged it.
//!
//! **Invariant:** a batch keeps its request id and its events, so a retry records nothing twice.

#[cfg(test)]
mod tests;

use std::{
    cmp::Reverse,
    collections::{HashMap, VecDeque},
    mem,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use quorid_directory::{
    ObjectId, RequestId, Time,
    events::{Event, EventFilter, EventKind, Outcome, Step},
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout_at},
};

use super::{Events, budget::Budget};

/// Maximum number of events in the buffer. Further ones are counted as a gap.
const EVENTS_MAX: usize = 100_000;
/// Number of distinct successes of one account that may wait. Further ones lose their address and
/// session and so become repeats, which keeps one account from pushing everybody out of the log.
const DISTINCT_SUCCESSES_MAX: u32 = 20;
/// Time for which events are collected before they are proposed.
const DELAY: Duration = Duration::from_millis(800);
/// Minimum time between two reports of omitted events.
const GAP_INTERVAL: Duration = Duration::from_mins(1);

/// Events that are proposed as one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// Request id of every attempt to propose the events.
    pub request: RequestId,
    /// The events, in the order of their first occurrence.
    pub events: Arc<[Event]>,
}

/// The content of the buffer, which a server saves while it cannot replicate it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Batches that may or may not be in the log.
    pub batches: Vec<Batch>,
    /// Events that have never been proposed.
    pub waiting: Vec<Event>,
}

/// Counters of this server's buffer. Repeats of an event count individually.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BufferCounts {
    /// Events that the cluster has not acknowledged yet.
    pub waiting: u64,
    /// Events that were reported as omitted since the start.
    pub omitted: u64,
    /// Batches that the cluster has answered since the start. Each has taken a revision.
    pub batches: u64,
}

impl Events<'_> {
    /// Queues an event for the log. It never waits. Failures are subject to the strangers' budget.
    pub(crate) fn record(self, event: Event) {
        self.service.event_buffer.record(event);
    }

    /// Adds to the strangers' budget for a login whose event is derived from its command.
    pub(crate) fn credit_login(self) {
        let mut queue = self.service.event_buffer.queue.lock();
        queue.budget.credit_success();
    }

    /// The matching events that wait at this server, the newest first.
    pub(crate) fn pending(self, filter: &EventFilter) -> Vec<Event> {
        self.service.event_buffer.pending(filter)
    }

    /// Returns the counters of this server's buffer.
    #[must_use]
    pub fn buffer_counts(self) -> BufferCounts {
        self.service.event_buffer.counts()
    }

    /// Waits until there are events, and then for the time in which more of them are collected.
    pub async fn wait_until_due(self) {
        self.service.event_buffer.wait_until_due().await;
    }

    /// Queues the gaps for omitted events now, because this server is about to stop.
    pub fn report_gaps(self) {
        self.service.event_buffer.queue.lock().report_gaps();
    }

    /// Returns the events that are not known to be in the log, except for those from
    /// [`take_over`](Self::take_over).
    #[must_use]
    pub fn backlog(self) -> Backlog {
        self.service.event_buffer.backlog()
    }

    /// Queues the backlog of an earlier process. It needs no budget.
    pub fn restore(self, backlog: Backlog) {
        self.service.event_buffer.restore(backlog);
    }
}

/// The events at this server that are not known to be in the log.
pub(crate) struct Buffer {
    queue: Mutex<Queue>,
    /// Wakes [`Self::wait_until_due`].
    wake: Notify,
}

struct Queue {
    /// The keys are events with their day as the time, and without a count. The day keeps the
    /// events apart that wait for long, such as during an upgrade.
    waiting: HashMap<Event, Occurrences>,
    /// Number of each account's successes in `waiting`.
    successes: HashMap<ObjectId, u32>,
    batches: VecDeque<Batch>,
    /// Number of events in `batches` that count towards [`EVENTS_MAX`].
    sealed: usize,
    budget: Budget,
    omitted_logins: Option<Event>,
    omitted_others: Option<Event>,
    /// Earliest time of the next report of omitted events.
    next_gap: Instant,
    omitted_total: u64,
    batches_total: u64,
}

#[derive(Clone, Copy)]
struct Occurrences {
    /// Position among the waiting events.
    position: usize,
    first: Time,
    count: u64,
}

impl Buffer {
    pub(crate) fn new() -> Self {
        let queue = Queue {
            waiting: HashMap::new(),
            successes: HashMap::new(),
            batches: VecDeque::new(),
            sealed: 0,
            budget: Budget::new(),
            omitted_logins: None,
            omitted_others: None,
            next_gap: Instant::now(),
            omitted_total: 0,
            batches_total: 0,
        };
        Self {
            queue: Mutex::new(queue),
            wake: Notify::new(),
        }
    }

    pub(super) fn record(&self, event: Event) {
        let mut queue = self.queue.lock();
        let before = (queue.waiting.is_empty(), queue.has_omitted());
        queue.record(event);
        let is_first = before != (queue.waiting.is_empty(), queue.has_omitted());
        drop(queue);
        if is_first {
            self.wake.notify_one();
        }
    }

    async fn wait_until_due(&self) {
        loop {
            let (is_empty, next_gap) = {
                let queue = self.queue.lock();
                (queue.is_empty(), queue.gap_due_at())
            };
            if !is_empty {
                break;
            }
            let Some(next_gap) = next_gap else {
                self.wake.notified().await;
                continue;
            };
            if timeout_at(next_gap, self.wake.notified()).await.is_err() {
                break;
            }
        }
        sleep(DELAY).await;
        let mut queue = self.queue.lock();
        if queue.gap_due_at().is_some_and(|due| due <= Instant::now()) {
            queue.report_gaps();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.lock().is_empty()
    }

    /// See [`Budget::set_rate`].
    pub(super) fn set_budget(&self, log_bytes: u64, retention: Duration, servers: usize) {
        let mut queue = self.queue.lock();
        queue.budget.set_rate(log_bytes, retention, servers);
    }

    /// Turns all waiting events into batches.
    pub(super) fn seal(&self, new_request_id: impl Fn() -> RequestId) {
        // One lock, so that readers of the backlog never miss the events.
        let mut queue = self.queue.lock();
        let events = in_order(queue.waiting.drain().collect());
        queue.waiting.shrink_to(events.len());
        queue.successes = HashMap::new();
        queue.sealed += events.len();
        let batches = events.chunks(Step::EVENTS_MAX).map(|events| Batch {
            request: new_request_id(),
            events: events.into(),
        });
        queue.batches.extend(batches);
    }

    pub(super) fn push_batches(&self, batches: Vec<Batch>) {
        let mut queue = self.queue.lock();
        queue.sealed += batches.iter().map(Batch::counted_len).sum::<usize>();
        queue.batches.extend(batches);
    }

    pub(super) fn first_batch(&self) -> Option<Batch> {
        self.queue.lock().batches.front().cloned()
    }

    /// Removes the first batch, which the cluster has answered.
    pub(super) fn pop_batch(&self) {
        let mut queue = self.queue.lock();
        if let Some(batch) = queue.batches.pop_front() {
            queue.sealed -= batch.counted_len();
            queue.batches_total += 1;
        }
    }

    fn pending(&self, filter: &EventFilter) -> Vec<Event> {
        // The time of a key is only the day, so the time is checked afterwards.
        let at_any_time = EventFilter {
            since: None,
            until: None,
            ..filter.clone()
        };
        let (batches, waiting) = self.copy(&at_any_time);
        let sealed = batches.iter().flat_map(|batch| batch.events.iter());
        let matching = sealed.chain(&waiting).filter(|event| filter.matches(event));
        let mut events: Vec<_> = matching.rev().cloned().collect();
        events.sort_by_key(|event| Reverse(event.time));
        events
    }

    fn backlog(&self) -> Backlog {
        let (mut batches, waiting) = self.copy(&EventFilter::default());
        batches.retain(|batch| !batch.is_taken_over());
        Backlog { batches, waiting }
    }

    /// Returns all batches, and the waiting events whose keys match.
    fn copy(&self, filter: &EventFilter) -> (Vec<Batch>, Vec<Event>) {
        let queue = self.queue.lock();
        let batches = queue.batches.iter().cloned().collect();
        let waiting = queue.waiting.iter().filter(|(key, _)| filter.matches(key));
        let waiting = waiting.map(|(key, seen)| (key.clone(), *seen)).collect();
        drop(queue);
        (batches, in_order(waiting))
    }

    fn restore(&self, backlog: Backlog) {
        self.push_batches(backlog.batches);
        let mut queue = self.queue.lock();
        for event in backlog.waiting {
            queue.insert(event);
        }
        drop(queue);
        self.wake.notify_one();
    }

    fn counts(&self) -> BufferCounts {
        let queue = self.queue.lock();
        let sealed = queue.batches.iter().flat_map(|batch| batch.events.iter());
        let waiting = queue.waiting.values().map(|seen| seen.count);
        BufferCounts {
            waiting: sealed.map(|event| event.count).chain(waiting).sum(),
            omitted: queue.omitted_total,
            batches: queue.batches_total,
        }
    }
}

impl Queue {
    fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.batches.is_empty()
    }

    fn record(&mut self, event: Event) {
        let (mut key, new) = self.split(event);
        if let Some(seen) = self.waiting.get_mut(&key) {
            seen.count += new.count;
            return;
        }
        let account = match key.outcome() {
            Outcome::Success => key.account,
            Outcome::Failure => None,
        };
        let distinct = account.and_then(|account| self.successes.get(&account));
        if distinct.is_some_and(|distinct| *distinct >= DISTINCT_SUCCESSES_MAX) {
            key.address = None;
            key.session = None;
            if let Some(seen) = self.waiting.get_mut(&key) {
                seen.count += new.count;
                return;
            }
        }
        if !self.admit(&key) {
            self.omit(&key, new);
            return;
        }
        if let Some(account) = account {
            *self.successes.entry(account).or_default() += 1;
        }
        self.waiting.insert(key, new);
    }

    /// Adds an event regardless of the limits.
    fn insert(&mut self, event: Event) {
        let (key, new) = self.split(event);
        let entry = self.waiting.entry(key);
        entry
            .and_modify(|seen| seen.count += new.count)
            .or_insert(new);
    }

    /// Splits an event into its key and its value in `waiting`.
    fn split(&self, mut event: Event) -> (Event, Occurrences) {
        let occurrences = Occurrences {
            position: self.waiting.len(),
            first: event.time,
            count: mem::take(&mut event.count),
        };
        event.time = event.time.day();
        (event, occurrences)
    }

    /// Whether an event that is not a repeat may wait. Updates the budget if so.
    fn admit(&mut self, event: &Event) -> bool {
        // No client can cause these, and each reports a problem that must not go unnoticed.
        if matches!(event.kind, EventKind::Gap | EventKind::CheckFailed) {
            return true;
        }
        if self.waiting.len() + self.sealed >= EVENTS_MAX {
            return false;
        }
        match event.outcome() {
            Outcome::Success => {
                self.budget.credit_success();
                true
            }
            Outcome::Failure => self.budget.try_spend(event),
        }
    }

    fn omit(&mut self, event: &Event, occurrences: Occurrences) {
        let (gap, action, detail) = if event.kind.is_login() && event.failure.is_some() {
            (&mut self.omitted_logins, "login", "too many failed logins")
        } else {
            (&mut self.omitted_others, "", "too many events")
        };
        let gap = gap.get_or_insert_with(|| Event {
            count: 0,
            action: action.to_owned(),
            detail: detail.to_owned(),
            ..Event::new(EventKind::Gap, occurrences.first)
        });
        gap.count += occurrences.count;
    }

    fn has_omitted(&self) -> bool {
        self.omitted_logins.is_some() || self.omitted_others.is_some()
    }

    fn gap_due_at(&self) -> Option<Instant> {
        self.has_omitted().then_some(self.next_gap)
    }

    fn report_gaps(&mut self) {
        let gaps = [self.omitted_logins.take(), self.omitted_others.take()];
        for gap in gaps.into_iter().flatten() {
            self.omitted_total += gap.count;
            self.next_gap = Instant::now() + GAP_INTERVAL;
            self.insert(gap);
        }
    }
}

impl Batch {
    /// Whether the events are from [`Events::take_over`], whose caller keeps them on disk.
    fn is_taken_over(&self) -> bool {
        self.request.is_key()
    }

    /// Number of events that count towards [`EVENTS_MAX`].
    fn counted_len(&self) -> usize {
        if self.is_taken_over() {
            0
        } else {
            self.events.len()
        }
    }
}

/// Converts entries of `waiting` to events, in the order of their first occurrence.
fn in_order(mut waiting: Vec<(Event, Occurrences)>) -> Vec<Event> {
    waiting.sort_unstable_by_key(|(_, seen)| seen.position);
    let events = waiting.into_iter().map(|(key, seen)| Event {
        time: seen.first,
        count: seen.count,
        ..key
    });
    events.collect()
}

//! Priority queue for password hashing.
//!
//! Attackers who guess passwords send many requests at once, from one address or from thousands.
//! Users who log in must not wait behind them, so the order is not first come, first served:
//!
//! 1. Clients that have recently logged in from the same address are first.
//! 2. Other clients follow, sorted by the number of recent wrong passwords and waiting requests of
//!    their address. So addresses alternate, and an address that only sends wrong passwords is
//!    last.
//!
//! When the queue is full, the request with the lowest priority is refused.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorid_directory::ClientAddress;
use quorid_runtime::source::SourceAddress;
use tokio::sync::oneshot;

use super::workspace::Workspace;

/// Client that sent the password to be hashed. Determines the priority in the queue for password
/// hashing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordHashPriority {
    /// A client that has recently logged in from the same address. It has the highest priority.
    Known,
    /// A client that has not recently logged in from the same address. Hashing new passwords also
    /// has this lower priority, so that an import does not delay logins.
    Unknown {
        /// IP address of the client; none if many users share the address.
        from: Option<SourceAddress>,
        /// Number of recent wrong passwords from the client's address.
        failures: u32,
    },
}

/// Priority queue of requests that wait for a thread to hash a password.
#[derive(Debug)]
pub(super) struct PasswordHashQueue {
    state: Mutex<State>,
    /// Number of hashing slots. A request that holds one has its *turn*.
    turns_max: usize,
    waiting_max: usize,
}

#[derive(Debug)]
struct State {
    /// Number of hashing slots that are not in use.
    free: usize,
    waiting: BTreeMap<Position, Waiter>,
    /// Arrival number of the next waiting request.
    next: u64,
}

/// Position in the queue for password hashing: priority (lower is earlier), then order of arrival.
type Position = (u32, u64);

#[derive(Debug)]
struct Waiter {
    from: Option<SourceAddress>,
    turn: oneshot::Sender<Permit>,
}

/// Permission to hash one password on the thread pool. Dropping it passes the slot to the next
/// request in the queue.
#[derive(Debug)]
pub(super) struct Permit {
    queue: Arc<PasswordHashQueue>,
    /// Memory that the previous hash in this slot has left.
    pub(super) workspace: Workspace,
}

/// Error for a refused login or password change: the queue for password hashing is full of requests
/// with a higher priority.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct QueueFull;

impl PasswordHashQueue {
    pub(super) fn new(turns_max: usize, waiting_max: usize) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::new(State {
                free: turns_max,
                waiting: BTreeMap::new(),
                next: 0,
            }),
            turns_max,
            waiting_max,
        })
    }

    /// Waits for a free slot for hashing a password.
    pub(super) async fn turn(
        self: &Arc<Self>,
        priority: PasswordHashPriority,
    ) -> Result<Permit, QueueFull> {
        let (position, turn) = {
            let mut state = self.state.lock();
            if state.free > 0 {
                state.free -= 1;
                return Ok(Permit {
                    queue: Arc::clone(self),
                    workspace: Workspace::default(),
                });
            }
            state.enqueue(priority, self.waiting_max)?
        };
        let _guard = WaiterGuard {
            queue: self,
            position,
        };
        // The sender is dropped if a request with a higher priority has removed this one from the
        // full queue.
        turn.await.map_err(|_| QueueFull)
    }

    /// Number of passwords that are being hashed or wait to be hashed.
    pub(super) fn len(&self) -> usize {
        let state = self.state.lock();
        self.turns_max - state.free + state.waiting.len()
    }

    /// Maximum number of passwords that wait to be hashed.
    pub(super) fn waiting_max(&self) -> usize {
        self.waiting_max
    }
}

impl PasswordHashPriority {
    /// Returns the priority for hashing a new password, by the address of the client's connection.
    #[must_use]
    pub fn for_new_password(connection: &ClientAddress) -> Self {
        Self::Unknown {
            from: SourceAddress::parse(connection.as_str()),
            failures: 0,
        }
    }
}

impl State {
    /// Adds a waiting request. If the queue is full, refuses the request with the lowest priority.
    fn enqueue(
        &mut self,
        priority: PasswordHashPriority,
        waiting_max: usize,
    ) -> Result<(Position, oneshot::Receiver<Permit>), QueueFull> {
        let position = (self.rank(priority), self.next);
        if self.waiting.len() >= waiting_max {
            let last = self.waiting.last_entry().ok_or(QueueFull)?;
            if *last.key() < position {
                return Err(QueueFull);
            }
            last.remove();
        }
        self.next += 1;
        let from = match priority {
            PasswordHashPriority::Known => None,
            PasswordHashPriority::Unknown { from, .. } => from,
        };
        let (turn, receiver) = oneshot::channel();
        self.waiting.insert(position, Waiter { from, turn });
        Ok((position, receiver))
    }

    /// Lower is earlier: 0 for a known client, and otherwise 1 plus the wrong passwords and the
    /// waiting requests of the client's address.
    fn rank(&self, priority: PasswordHashPriority) -> u32 {
        let PasswordHashPriority::Unknown { from, failures } = priority else {
            return 0;
        };
        let has_same_address = |waiting: &&Waiter| from.is_some() && waiting.from == from;
        let ahead = self.waiting.values().filter(has_same_address).count();
        let ahead = u32::try_from(ahead).unwrap_or(u32::MAX);
        failures.saturating_add(ahead).saturating_add(1)
    }
}

/// Removes a request from the queue for password hashing when its caller stops waiting.
struct WaiterGuard<'a> {
    queue: &'a PasswordHashQueue,
    position: Position,
}

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.queue.state.lock().waiting.remove(&self.position);
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let next = {
            let mut state = self.queue.state.lock();
            let next = state.waiting.pop_first();
            if next.is_none() {
                state.free += 1;
            }
            next
        };
        if let Some((_, next)) = next {
            // If the request that gets this hashing slot was just cancelled, `send` returns the
            // slot, and dropping the slot passes it to the next request.
            drop(next.turn.send(Self {
                queue: Arc::clone(&self.queue),
                workspace: std::mem::take(&mut self.workspace),
            }));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{future::Future, pin::Pin};

    use futures_util::{FutureExt as _, poll};

    use super::*;

    fn stranger(address: &str, failures: u32) -> PasswordHashPriority {
        PasswordHashPriority::Unknown {
            from: SourceAddress::parse(address),
            failures,
        }
    }

    type WaitingHashRequest<'a> =
        Pin<Box<dyn Future<Output = Result<Permit, QueueFull>> + Send + 'a>>;

    async fn waits(
        queue: &Arc<PasswordHashQueue>,
        priority: PasswordHashPriority,
    ) -> WaitingHashRequest<'_> {
        let mut turn = queue.turn(priority).boxed();
        assert!(poll!(&mut turn).is_pending(), "{priority:?}");
        turn
    }

    #[tokio::test]
    async fn known_clients_are_first_and_other_addresses_alternate() {
        let queue = PasswordHashQueue::new(1, 8);
        let mut running = queue.turn(PasswordHashPriority::Known).await.expect("free");
        let mut waiting = Vec::new();
        for (name, priority) in [
            ("guesser", stranger("10.0.0.1:1", 7)),
            ("first of many", stranger("10.0.0.2:1", 0)),
            ("second of many", stranger("10.0.0.2:2", 0)),
            ("third of many", stranger("10.0.0.2:3", 0)),
            ("another address", stranger("10.0.0.3:1", 0)),
            ("known", PasswordHashPriority::Known),
        ] {
            waiting.push((name, waits(&queue, priority).await));
        }
        assert_eq!(queue.len(), 7);
        for expected in [
            "known",
            "first of many",
            "another address",
            "second of many",
            "third of many",
            "guesser",
        ] {
            drop(running);
            let mut next = None;
            for (position, (_, turn)) in waiting.iter_mut().enumerate() {
                if let std::task::Poll::Ready(turn) = poll!(turn) {
                    next = Some((position, turn.expect("a turn")));
                }
            }
            let (position, turn) = next.expect("somebody is next");
            assert_eq!(waiting.remove(position).0, expected);
            running = turn;
        }
    }

    #[tokio::test]
    async fn a_full_queue_refuses_the_lowest_priority() {
        let queue = PasswordHashQueue::new(1, 1);
        let running = queue.turn(PasswordHashPriority::Known).await.expect("free");
        let guesser = waits(&queue, stranger("10.0.0.1:1", 7)).await;
        let worse = queue.turn(stranger("10.0.0.2:1", 8)).await;
        assert_eq!(worse.map(drop), Err(QueueFull));
        let known = waits(&queue, PasswordHashPriority::Known).await;
        assert_eq!(guesser.await.map(drop), Err(QueueFull));
        drop(running);
        assert!(known.await.is_ok());
        assert_eq!(queue.len(), 0);
    }

    #[tokio::test]
    async fn a_cancelled_request_keeps_neither_queue_position_nor_slot() {
        let queue = PasswordHashQueue::new(1, 2);
        let running = queue.turn(PasswordHashPriority::Known).await.expect("free");
        let first = waits(&queue, PasswordHashPriority::Known).await;
        let second = waits(&queue, PasswordHashPriority::Known).await;
        drop(first);
        assert_eq!(queue.len(), 2);
        drop(running); // The second request gets the free slot, and is then dropped without using it.
        drop(second);
        assert_eq!(queue.len(), 0);
    }
}

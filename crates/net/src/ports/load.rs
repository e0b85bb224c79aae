//! Limits the number of running requests for each client address.
//!
//! Each running request needs a few kilobytes. Without a limit, unauthenticated clients could
//! exhaust the server's memory with requests that wait for an answer.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::sync::Semaphore;

use super::{Remote, http::LONG_MAX};
use crate::tls::Holder;

/// Maximum number of running requests of all clients without a certificate, unless the limit for
/// connections is higher. The limit is divided evenly among the client addresses that have
/// requests.
const REQUESTS: usize = 1024;
/// Minimum number of running requests that each client address may have, even if the common limit
/// is reached.
const REQUESTS_PER_ADDRESS_MIN: usize = 4;
/// Maximum number of long gRPC messages that clients without a certificate may be sending at the
/// same time. Each client address may always send one.
const LONG_MESSAGES: usize = 64;

/// Number of client addresses that have running requests or incomplete long messages at one port.
/// Clients with a certificate are not counted.
#[derive(Debug, Default)]
pub(super) struct ActiveClientAddressCount {
    requests: Arc<AtomicUsize>,
    messages: Arc<AtomicUsize>,
}

/// Number of running requests and of incomplete long messages of one client address.
#[derive(Debug)]
pub(super) struct SourceLoad {
    requests: Arc<ClientAddressQuota>,
    messages: Arc<ClientAddressQuota>,
    /// Slots for long responses to clients at this address.
    pub(super) long: Arc<Semaphore>,
}

/// Share of one client address in a limit that applies to all client addresses together.
#[derive(Debug)]
struct ClientAddressQuota {
    taken: AtomicUsize,
    /// Number of client addresses that currently share the limit for requests or messages.
    active_addresses: Arc<AtomicUsize>,
    /// Limit for the requests or messages of all client addresses together.
    max: usize,
    /// Minimum number of requests or messages that each client address may have.
    min: usize,
}

#[derive(Clone, Copy)]
enum Urgency {
    Normal,
    /// A login, which may exceed the share of its address by a quarter.
    Urgent,
}

/// Counts a running request or an incomplete long message of a client address; dropping it ends the
/// count. `None` for clients with a certificate, which are not counted.
#[derive(Debug)]
pub struct ClientRequestPermit(Option<Arc<ClientAddressQuota>>);

impl SourceLoad {
    /// Creates the counters for the requests and messages of a new client address.
    /// `connections_max` is the connection limit of the port.
    pub(super) fn new(others: &ActiveClientAddressCount, connections_max: usize) -> Self {
        let quota = |active_addresses, max, min| {
            Arc::new(ClientAddressQuota {
                taken: AtomicUsize::new(0),
                active_addresses: Arc::clone(active_addresses),
                max,
                min,
            })
        };
        Self {
            requests: quota(
                &others.requests,
                connections_max.max(REQUESTS),
                REQUESTS_PER_ADDRESS_MIN,
            ),
            messages: quota(&others.messages, LONG_MESSAGES, 1),
            long: Arc::new(Semaphore::new(LONG_MAX / 2)),
        }
    }
}

impl ClientAddressQuota {
    /// Counts one more request or message of a client address. Returns none if the address has
    /// reached its share of the limit.
    fn begin(self: &Arc<Self>, urgency: Urgency) -> Option<ClientRequestPermit> {
        let already_taken = self.taken.fetch_add(1, Ordering::Relaxed);
        if already_taken == 0 {
            self.active_addresses.fetch_add(1, Ordering::Relaxed);
        }
        // The permit is created before the check, because dropping it undoes the counting above.
        let permit = ClientRequestPermit(Some(Arc::clone(self)));
        let active_addresses = self.active_addresses.load(Ordering::Relaxed).max(1);
        let share = (self.max / active_addresses).max(self.min);
        let limit = match urgency {
            Urgency::Normal => share,
            Urgency::Urgent => share + share / 4,
        };
        (already_taken < limit).then_some(permit)
    }
}

impl Drop for ClientRequestPermit {
    fn drop(&mut self) {
        if let Some(quota) = &self.0
            && quota.taken.fetch_sub(1, Ordering::Relaxed) == 1
        {
            quota.active_addresses.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Remote {
    /// Counts a running request of this client. Returns none if the client's address has too many
    /// running requests; the client should retry later.
    pub fn begin(&self) -> Option<ClientRequestPermit> {
        self.acquire(&self.load.requests, Urgency::Normal)
    }

    /// Counts a running login, which is admitted even if other requests of its address have taken
    /// the whole share.
    pub fn begin_urgent(&self) -> Option<ClientRequestPermit> {
        self.acquire(&self.load.requests, Urgency::Urgent)
    }

    /// Counts a long message of this client that has not arrived completely. Returns none if the
    /// client's address is sending too many.
    pub(super) fn begin_message(&self) -> Option<ClientRequestPermit> {
        self.acquire(&self.load.messages, Urgency::Normal)
    }

    fn acquire(
        &self,
        quota: &Arc<ClientAddressQuota>,
        urgency: Urgency,
    ) -> Option<ClientRequestPermit> {
        match self.holder {
            Holder::Other => quota.begin(urgency),
            Holder::Server(_) | Holder::Admin(_) => Some(ClientRequestPermit(None)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts as many requests as this client address is allowed to have.
    fn all(load: &SourceLoad) -> Vec<ClientRequestPermit> {
        let begin = || load.requests.begin(Urgency::Normal);
        std::iter::repeat_with(begin)
            .map_while(|permit| permit)
            .collect()
    }

    #[test]
    fn logins_get_in_when_other_requests_have_taken_the_share_of_their_address() {
        let load = SourceLoad::new(&ActiveClientAddressCount::default(), 2000);
        let _others = all(&load);
        let logins = std::iter::from_fn(|| load.requests.begin(Urgency::Urgent));
        assert_eq!(logins.collect::<Vec<_>>().len(), 500);
    }

    #[test]
    fn addresses_share_the_limit_that_one_may_use_alone() {
        let loads = ActiveClientAddressCount::default();
        let [one, other, third] = [(); 3].map(|()| SourceLoad::new(&loads, 3000));
        let alone = all(&one);
        assert_eq!(alone.len(), 3000);
        // A second client address still gets its share of requests, although the first address has
        // used up the common limit.
        assert_eq!(all(&other).len(), 1500);
        drop(alone);
        let first = one.requests.begin(Urgency::Normal).expect("it has none");
        let second = other.requests.begin(Urgency::Normal).expect("it has none");
        assert_eq!(all(&third).len(), 1000);
        drop((first, second));
        assert_eq!(loads.requests.load(Ordering::Relaxed), 0);
    }
}

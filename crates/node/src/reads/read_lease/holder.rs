//! The holder's side: renews this server's lease, and decides whether a read may use it.
//!
//! While the lease is valid, this server serves reads without asking the leader, provided that it
//! has applied the lease's minimum revision (`floor`).

use std::{sync::Arc, time::Duration};

use quorid_directory::{PlantedBug, Revision, Time, is_planted};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

use super::{Lease, Leases, margin};
use crate::{ObservedCluster, RaftNode, forwarding::answer_followers::WeakNode};

/// Number of renewals within the length of a lease.
const RENEWALS: u32 = 4;
/// Shortest time between two renewals.
const INTERVAL_MIN: Duration = Duration::from_millis(25);
/// Time after the end of a lease in which a request that began with it may still run.
const REQUEST_TIME: Duration = Duration::from_secs(1);

/// One moment, by the monotonic clock and by the wall clock.
type ClockReadings = (Instant, Time);

/// The lease that this server holds.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct OwnLease {
    /// Expiry by the monotonic and by the wall clock; the earlier one applies. The monotonic clock
    /// stops while the host is suspended, and the wall clock can be set back.
    expiry: Option<ClockReadings>,
    /// The revision that this server must have applied before it serves a read with the lease.
    floor: Revision,
    /// Whether this process has permanently stopped using leases.
    is_returned: bool,
}

impl OwnLease {
    /// Stores a lease, counting its length from the time at which it was requested. The length is
    /// cut by a margin for clock drift. A refused lease has length zero, so it is never valid.
    fn renew(&mut self, (instant, time): ClockReadings, lease: Lease) {
        self.floor = self.floor.max(lease.floor);
        let length = lease.length - margin(lease.length);
        self.expiry = Some((instant + length, time.after(length.as_millis() as u64)));
    }

    fn is_valid(&self, (instant, time): ClockReadings) -> bool {
        let Some((end_instant, end_time)) = self.expiry else {
            return false;
        };
        !self.is_returned && instant < end_instant && time < end_time
    }
}

impl Leases {
    fn now(&self) -> ClockReadings {
        (self.clock.monotonic(), self.clock.now())
    }

    /// Makes all later leased reads wait for at least this revision.
    pub(crate) fn raise_floor(&self, floor: Revision) {
        let mut own_lease = self.own_lease.lock();
        own_lease.floor = own_lease.floor.max(floor);
    }
}

/// Keeps a lease while the setting is on, until the node stops.
pub(crate) async fn renew(
    node: WeakNode,
    leases: Arc<Leases>,
    mut cluster: watch::Receiver<Arc<ObservedCluster>>,
) {
    while !leases.own_lease.lock().is_returned {
        let length = leases.length();
        if length.is_zero() {
            // Leases are off.
            leases.switched_on.notified().await;
            continue;
        }
        let began = Instant::now();
        let observed = Arc::clone(&cluster.borrow_and_update());
        let requested_at = leases.now();
        if let Some(node) = node.upgrade()
            && let Some(lease) = node.ask_for_lease(&observed).await
        {
            leases.own_lease.lock().renew(requested_at, lease);
        }
        let next = began + (length / RENEWALS).max(INTERVAL_MIN);
        // Renew at `next`, or earlier if the cluster changes, for example to a new leader. The
        // channel closes when the node stops.
        if let Ok(Err(_closed)) = timeout_at(next, cluster.changed()).await {
            return;
        }
    }
}

impl RaftNode {
    /// The revision that a read must wait for, if this server holds a valid lease. Also `None` if
    /// this server's clock is wrong, because it could misjudge the lease's expiry.
    pub(crate) fn lease_floor(&self) -> Option<Revision> {
        let leases = &self.parts().leases;
        let own_lease = *leases.own_lease.lock();
        let floor = if is_planted(PlantedBug::LeaseIgnoresFloor) {
            Revision(0)
        } else {
            own_lease.floor
        };
        let is_usable = own_lease.is_valid(leases.now()) && !self.parts().own_clock.is_wrong();
        is_usable.then_some(floor)
    }

    /// Whether a running request may have used a lease. Logins are acknowledged without waiting for
    /// lease holders, so the state that such a request reads may be missing one.
    #[must_use]
    pub fn may_lack_logins(&self) -> bool {
        let leases = &self.parts().leases;
        let expiry = leases.own_lease.lock().expiry;
        expiry.is_some_and(|(instant, _)| leases.clock.monotonic() < instant + REQUEST_TIME)
    }

    /// Stops using leases, and tells the leader, so that no change waits for this server.
    pub(crate) async fn return_lease(&self) {
        let leases = &self.parts().leases;
        leases.own_lease.lock().is_returned = true;
        let state = self.state();
        if let Some(leader) = state.leader_member()
            && !state.leads()
            && !leases.length().is_zero()
        {
            let deadline = Instant::now() + leases.length() / 2;
            self.inner.leader.return_lease(self, leader, deadline).await;
        }
    }

    /// Requests a lease from the leader, which may be this server. `None` if the request fails.
    async fn ask_for_lease(&self, state: &ObservedCluster) -> Option<Lease> {
        if state.leads() {
            return self
                .grant_lease(/* renewal */ None, /* witness */ None)
                .await
                .ok();
        }
        let floor = self.parts().leases.own_lease.lock().floor;
        let deadline = Instant::now() + self.config().write_timeout;
        self.inner
            .leader
            .read_lease(self, state.leader_member()?, floor, deadline)
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_ends_before_its_length_when_either_clock_says_so() {
        let start = Instant::now();
        let at =
            |monotonic_ms, wall_ms| (start + Duration::from_millis(monotonic_ms), Time(wall_ms));
        let mut own_lease = OwnLease {
            floor: Revision(9),
            ..OwnLease::default()
        };
        assert!(!own_lease.is_valid(at(0, 0)));

        own_lease.renew(
            at(0, 0),
            Lease {
                length: Duration::from_secs(1),
                floor: Revision(7),
            },
        );

        assert_eq!(own_lease.floor, Revision(9), "a late answer lowers nothing");
        assert!(own_lease.is_valid(at(899, 899)));
        assert!(!own_lease.is_valid(at(900, 0)) && !own_lease.is_valid(at(0, 900)));
    }
}

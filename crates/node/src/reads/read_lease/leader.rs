//! The leader's side: grants leases, and notifies their holders of a change before it is
//! acknowledged.
//!
//! A holder's *floor* is the revision that it must have applied before it serves a read. A lease
//! *covers* a change once its floor has reached that change.

use std::time::Duration;

use futures_util::{FutureExt as _, future::join_all};
use quorid_directory::{PlantedBug, Revision, is_planted};
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::{Lease, Renewal, ledger::Holder};
use crate::{
    ClusterMember, Freshness, IfNotLeader, RaftNode, ServerUnavailable,
    peer::{standing_channels::Lane, wire::proto},
    reads::read_barrier::Witness,
};

/// Interval at which a waiting change retries a failed message, and checks whether a renewal has
/// confirmed the floor.
const PAUSE: Duration = Duration::from_millis(25);

impl RaftNode {
    /// Grants a lease to the member in `renewal`, or to this server if that is `None`. A lease of
    /// length zero is a refusal: leases are off, or suspended for this member.
    pub(crate) async fn grant_lease(
        &self,
        renewal: Option<Renewal>,
        witness: Option<Witness>,
    ) -> Result<Lease, ServerUnavailable> {
        self.read_barrier_with(witness).await?;
        let leases = &self.parts().leases;
        // `written` is at least as high as every revision that this server has exposed to readers.
        let written = self.written();
        let mut ledger = leases.ledger.lock();
        let now = leases.clock.monotonic();
        if let Some(Renewal { member, floor, .. }) = &renewal {
            // A renewal also reports the floor that its sender has now.
            ledger.confirm(member.id, *floor);
            if leases.suspensions.lock().is_suspended(member.id, now) {
                return Ok(Lease {
                    length: Duration::ZERO,
                    floor: written,
                });
            }
        }
        Ok(ledger.grant(now, renewal, written))
    }

    /// Called by the leader before it acknowledges a command other than a login, or confirms a
    /// `Freshness::Settled` read. Notifies the holders, and waits until every lease covers the last
    /// applied change or has expired. Takes at most the length of a lease plus its margin.
    ///
    /// Also works after losing leadership. A later leader has applied the change by the time that
    /// its read barrier lets it grant a lease, so each of its leases covers the change.
    pub(crate) async fn await_holders(&self) {
        let leases = &self.parts().leases;
        let Some(pending) = leases.ledger.lock().pending(leases.clock.monotonic()) else {
            return;
        };
        let wait = async {
            let holders = pending.holders.iter();
            join_all(holders.map(|holder| self.await_holder(holder, pending.revision))).await;
            // Earlier leaders may have granted leases that this server does not know of, so it can
            // only wait until they have expired.
            self.wait_until(pending.earlier_terms_end).await;
        };
        wait.boxed().await;
    }

    /// Called on any server by a request that finds its change already made, before it reports
    /// success. That success acknowledges the earlier change, which a lease may not cover yet.
    ///
    /// Has the leader wait for the holders. If that fails or takes too long, as without a leader,
    /// waits until the leases that may be missing the change have expired.
    pub async fn await_settled(&self) {
        let leases = &self.parts().leases;
        let Some(end) = leases
            .ledger
            .lock()
            .unsettled_until(leases.clock.monotonic())
        else {
            return;
        };
        let wait = async {
            tokio::select! {
                biased;
                Ok(()) = self.read_barrier_anywhere(IfNotLeader::Forward, Freshness::Settled) => {}
                () = self.wait_until(end) => {}
            }
        };
        wait.boxed().await;
    }

    /// Tells a holder to raise its floor, and waits until it has confirmed `revision`, or its lease
    /// has been returned or has expired.
    async fn await_holder(&self, holder: &Holder, revision: Revision) {
        if is_planted(PlantedBug::HoldersNotAwaited) {
            return;
        }
        let ledger = &self.parts().leases.ledger;
        let ClusterMember { id, server, .. } = &holder.member;
        let began = self.parts().leases.clock.monotonic();
        let lacks_revision = || ledger.lock().lacks(*id, revision);
        let notify = async {
            // Waiting changes take turns. A message carries the newest change, so those that are
            // next in line often have nothing left to send.
            let _send_guard = holder.send_lock.lock().await;
            while lacks_revision() {
                let floor = ledger.lock().last_change();
                let peers = &self.parts().peers;
                let mut client = peers.standing_client(Lane::Heartbeats, *id, server);
                let request = proto::RaiseFloorRequest { floor: floor.0 };
                match client.raise_floor(request).await {
                    Ok(_) => ledger.lock().confirm(*id, floor),
                    Err(_) => sleep(PAUSE).await,
                }
            }
        };
        // The first branch ends the wait if the lease expires, is returned or is confirmed by a
        // renewal, even while `notify` is stuck on an unresponsive holder.
        tokio::select! {
            biased;
            () = self.wait_while(holder.end, lacks_revision) => {}
            () = notify => {}
        }
        self.suspend_if_late(&holder.member, began);
    }

    /// Records a delay, and possibly suspends the holder, if a change has waited too long for it
    /// since `began`.
    fn suspend_if_late(&self, holder: &ClusterMember, began: Instant) {
        let leases = &self.parts().leases;
        let now = leases.clock.monotonic();
        let length = leases.length();
        // A lease should last at least five round trips, so a holder that is merely distant stays
        // below this limit.
        if length.is_zero() || now - began <= length / 4 {
            return;
        }
        let suspension = leases
            .suspensions
            .lock()
            .record_delay(holder.id, began, now, length);
        if let Some(suspension) = suspension {
            let server = &holder.server.name;
            warn!(
                event = "read_lease_suspended",
                server,
                "{server} keeps delaying writes, so its read lease is suspended for {suspension:?}"
            );
        }
    }

    /// Sleeps until `end` on the clock of the leases.
    async fn wait_until(&self, end: Instant) {
        self.wait_while(end, || true).await;
    }

    /// Polls while a condition holds, but not beyond `end` on the clock of the leases.
    async fn wait_while(&self, end: Instant, condition: impl Fn() -> bool) {
        let clock = &self.parts().leases.clock;
        while condition() && clock.monotonic() < end {
            sleep(PAUSE.min(end - clock.monotonic())).await;
        }
    }
}

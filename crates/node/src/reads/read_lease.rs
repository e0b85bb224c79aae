//! Read leases: a server answers from its own state, and still sees every acknowledged change.
//!
//! A *holder* records the current time and requests a lease. The leader passes a read barrier,
//! records the lease, and returns a revision. That revision is the holder's *floor*: the holder
//! serves reads only after it has applied it. The leader acknowledges a change once each holder has
//! raised its floor to that change, or its lease has expired. `docs/decisions/consensus.md`
//! explains why this is safe.
//!
//! `holder` and `leader` are the two ends. `ledger` decides what the leader waits for, and
//! `suspensions` who gets no lease.
//!
//! A *change* is an applied entry with [`Impact::Change`]; logins and rejected commands do not
//! count. A change is *settled* once no valid lease can miss it.

mod holder;
mod leader;
mod ledger;
mod suspensions;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorid_directory::{Impact, Revision};
use quorid_runtime::seams::Clock;
use quorid_state::DirectoryStore;
use quorid_storage::{Fault, RaftLogPosition};
use tokio::sync::Notify;

pub(crate) use self::holder::renew;
use self::{holder::OwnLease, ledger::Ledger, suspensions::Suspensions};
use crate::ClusterMember;

/// The changes that a read must see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Freshness {
    /// All acknowledged changes except [logins](Impact::Login). A server with a lease checks this
    /// without sending a message.
    Leased,
    /// All changes that any server has acknowledged or exposed to a reader.
    Committed,
    /// Like `Committed`, and every lease holder also sees these changes.
    #[default]
    Settled,
}

/// Another member's request for a lease.
pub(crate) struct Renewal {
    pub(crate) member: ClusterMember,
    /// Number of times that the member has started, which identifies its process.
    pub(crate) starts: u64,
    /// The floor of its present lease.
    pub(crate) floor: Revision,
}

/// The leader's answer to a holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lease {
    /// Zero if leases are off, or suspended for this holder.
    pub(crate) length: Duration,
    pub(crate) floor: Revision,
}

/// The lease that this server holds, and those that it has given. None of them outlives its
/// process.
pub(crate) struct Leases {
    clock: Arc<dyn Clock>,
    ledger: Mutex<Ledger>,
    suspensions: Mutex<Suspensions>,
    own_lease: Mutex<OwnLease>,
    /// Wakes the renewal task, which sleeps while leases are off, when the lease length changes.
    switched_on: Notify,
}

impl Leases {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self {
            ledger: Mutex::new(Ledger::new(clock.monotonic())),
            clock,
            suspensions: Mutex::default(),
            own_lease: Mutex::default(),
            switched_on: Notify::new(),
        })
    }

    /// Records a state whose entries this process has not applied itself: after startup, or after
    /// installing a snapshot.
    pub(crate) fn opened(&self, store: &DirectoryStore) -> Result<(), Fault> {
        let view = store.read()?;
        if let Some(length) = view.read_lease()? {
            let revision = view.revision()?;
            self.ledger
                .lock()
                .opened(self.clock.monotonic(), revision, length);
            self.switched_on.notify_one();
        }
        Ok(())
    }

    /// Records a committed entry before any reader sees it. `length` is the setting `read_lease`
    /// after that entry.
    pub(crate) fn applied(&self, at: RaftLogPosition, impact: Impact, length: Duration) {
        let mut ledger = self.ledger.lock();
        if ledger.length() != length {
            self.switched_on.notify_one();
        }
        ledger.applied(self.clock.monotonic(), at, impact, length);
    }

    /// The last change that this server has applied.
    pub(crate) fn last_change(&self) -> Revision {
        self.ledger.lock().last_change()
    }

    /// Records that all leases have the changes up to this revision.
    pub(crate) fn mark_settled(&self, revision: Revision) {
        self.ledger.lock().mark_settled(revision);
    }

    /// Stops waiting for a process that has returned its lease.
    pub(crate) fn release(&self, server: u64, starts: u64) {
        self.ledger.lock().release(server, starts);
    }

    /// The time that a new leader waits for the leases of earlier ones.
    pub(crate) fn failover_wait(&self) -> Duration {
        let length = self.length();
        length + margin(length)
    }

    /// Whether a change with this revision would wait for a server.
    #[cfg(test)]
    pub(crate) fn awaits(&self, server: u64, revision: Revision) -> bool {
        self.ledger.lock().lacks(server, revision)
    }

    /// The setting `read_lease`.
    pub(crate) fn length(&self) -> Duration {
        self.ledger.lock().length()
    }
}

/// The time by which a holder shortens a lease, and the leader lengthens it. The lease then expires
/// at the holder first, even if each clock runs 9 % fast or slow.
fn margin(length: Duration) -> Duration {
    length / 10
}

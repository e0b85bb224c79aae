//! Tracks the leases that may be missing a change, and when they expire. Reads no clock: all times
//! are arguments.
//!
//! A read lease lets a server, its *holder*, answer reads without asking the leader. So a change is
//! acknowledged only when each lease includes it or has expired. The *floor* of a lease is the
//! revision that its holder must have applied before it answers a read.
//!
//! **Invariant:** a lease that is missing an entry began before this server applied that entry. A
//! later request passes a read barrier that sees the entry, so its floor includes the entry.
//!
//! So a lease without the entry has expired one lease length, plus the margin, after this server
//! applied the entry. This also holds for leases from earlier leaders and earlier settings, which
//! are not recorded here.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use quorid_directory::{DirectorySetting, Impact, PlantedBug, Revision, is_planted};
use quorid_storage::RaftLogPosition;
use tokio::time::Instant;

use super::{Lease, Renewal, margin};
use crate::ClusterMember;

const LENGTH_MAX: Duration = Duration::from_millis(DirectorySetting::ReadLease.max_value());

/// What this server knows about the leases that a change must wait for.
pub(super) struct Ledger {
    /// The setting `read_lease`; zero if leases are off.
    length: Duration,
    /// Raft term of the last applied entry.
    term: u64,
    /// Time by which all leases with an earlier length have expired.
    earlier_lengths_expired_at: Instant,
    /// Time by which all leases from earlier terms have expired.
    earlier_terms_expired_at: Instant,
    /// The last entry that holders must know of.
    last_change: Revision,
    /// Time by which all *stale* leases, those that began before `last_change`, have expired.
    stale_leases_expired_at: Instant,
    /// The last change that all leases are known to have.
    settled: Revision,
    /// The other servers to which this one has given a lease, in any term.
    holders: BTreeMap<u64, Holder>,
}

/// Another server that holds a lease.
#[derive(Clone)]
pub(super) struct Holder {
    pub(super) member: ClusterMember,
    /// Time by which the holder's lease has expired.
    pub(super) end: Instant,
    /// The holder is known to serve no read before it has applied this revision.
    floor: Revision,
    /// How often the member's server had been started when it got its latest lease. This number
    /// identifies its process.
    starts: u64,
    /// Whether that process has returned its lease.
    is_returned: bool,
    /// Lock for messages to the holder, so that the changes which wait share the next message.
    pub(super) send_lock: Arc<tokio::sync::Mutex<()>>,
}

impl Holder {
    fn lacks(&self, revision: Revision) -> bool {
        !self.is_returned && self.floor < revision
    }
}

/// The leases that an acknowledgement waits for.
pub(super) struct Pending {
    pub(super) revision: Revision,
    /// Time by which the leases of earlier terms, whose holders this server may not know, have
    /// expired or include `revision`.
    pub(super) earlier_terms_end: Instant,
    /// The holders to wait for. Later renewals include `revision`, so they do not extend these
    /// expiry times.
    pub(super) holders: Vec<Holder>,
}

impl Ledger {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            length: Duration::ZERO,
            term: 0,
            earlier_lengths_expired_at: now,
            earlier_terms_expired_at: now,
            last_change: Revision(0),
            stale_leases_expired_at: now,
            settled: Revision(0),
            holders: BTreeMap::new(),
        }
    }

    pub(super) fn length(&self) -> Duration {
        self.length
    }

    pub(super) fn last_change(&self) -> Revision {
        self.last_change
    }

    /// Records a state whose entries this process has not applied itself, after startup or a
    /// snapshot. Assumes the worst case: that the last entry reduced the lease length from its
    /// maximum.
    pub(super) fn opened(&mut self, now: Instant, revision: Revision, length: Duration) {
        let end = expiry(now, LENGTH_MAX);
        self.length = length;
        self.earlier_lengths_expired_at = end;
        self.last_change = revision;
        self.stale_leases_expired_at = end;
    }

    /// Records an applied entry. `length` is the setting `read_lease` after that entry.
    pub(super) fn applied(
        &mut self,
        now: Instant,
        at: RaftLogPosition,
        impact: Impact,
        length: Duration,
    ) {
        // Every lease that began before this entry has expired by this time. `self.length` is still
        // the length from before the entry.
        let end = self
            .earlier_lengths_expired_at
            .max(expiry(now, self.length));
        if self.length != length {
            self.length = length;
            self.earlier_lengths_expired_at = end;
        }
        let is_new_term = self.term != at.term;
        self.term = at.term;
        if is_new_term && !is_planted(PlantedBug::EarlierLeasesIgnored) {
            self.earlier_terms_expired_at = end;
        }
        if impact == Impact::Change {
            self.last_change = Revision(at.index);
            self.stale_leases_expired_at = end;
        }
    }

    /// Grants a lease; the caller must have passed a read barrier. `renewal` is `None` for the
    /// leader's own lease, which is not tracked because the leader applies a change before it
    /// acknowledges it. `written` is at least every revision that this server has shown to readers.
    pub(super) fn grant(
        &mut self,
        now: Instant,
        renewal: Option<Renewal>,
        written: Revision,
    ) -> Lease {
        let floor = written.max(self.last_change);
        let end = expiry(now, self.length);
        self.holders.retain(|_, holder| now < holder.end);
        if let Some(Renewal { member, starts, .. }) = renewal {
            // A holder with an unexpired lease keeps its recorded floor, because this response may
            // never arrive. A new holder gets its lease and its floor together.
            let holder = self.holders.entry(member.id).or_insert_with(|| Holder {
                member,
                end,
                floor,
                starts,
                is_returned: false,
                send_lock: Arc::default(),
            });
            holder.end = holder.end.max(end);
            // Only a new process holds a lease again after a return. A delayed renewal from the
            // process that returned it must not revive it.
            if starts > holder.starts {
                holder.starts = starts;
                holder.is_returned = false;
            }
        }
        Lease {
            length: self.length,
            floor,
        }
    }

    /// Records a floor that a holder has confirmed.
    pub(super) fn confirm(&mut self, server: u64, floor: Revision) {
        if let Some(holder) = self.holders.get_mut(&server) {
            holder.floor = holder.floor.max(floor);
        }
    }

    /// Records that a process has returned its lease. A delayed message must not end the lease of
    /// the server's next process.
    pub(super) fn release(&mut self, server: u64, starts: u64) {
        if let Some(holder) = self.holders.get_mut(&server)
            && holder.starts == starts
        {
            holder.is_returned = true;
        }
    }

    /// Whether a server has an unreturned lease whose confirmed floor is below `revision`.
    pub(super) fn lacks(&self, server: u64, revision: Revision) -> bool {
        self.holders
            .get(&server)
            .is_some_and(|holder| holder.lacks(revision))
    }

    /// Records that all leases have the changes up to this revision.
    pub(super) fn mark_settled(&mut self, revision: Revision) {
        self.settled = self.settled.max(revision);
    }

    /// The time until which a lease may be missing the last change. `None` if the change is
    /// settled, or all leases without it have expired.
    pub(super) fn unsettled_until(&self, now: Instant) -> Option<Instant> {
        (self.settled < self.last_change && now < self.stale_leases_expired_at)
            .then_some(self.stale_leases_expired_at)
    }

    /// What an acknowledgement of the last change must wait for: known holders that lack it, and
    /// the unknown leases of earlier terms. `None` if it need not wait.
    pub(super) fn pending(&self, now: Instant) -> Option<Pending> {
        let lacking = self
            .holders
            .values()
            .filter(|holder| holder.lacks(self.last_change));
        let holders: Vec<_> = lacking
            .map(|holder| Holder {
                // A renewal since `last_change` has extended `holder.end`, but includes that
                // change. So the wait need not last beyond the expiry of the stale leases.
                end: holder.end.min(self.stale_leases_expired_at),
                ..holder.clone()
            })
            .filter(|holder| now < holder.end)
            .collect();
        // A lease of an earlier term is a risk only while it can be both valid and stale.
        let earlier_terms_end = self
            .earlier_terms_expired_at
            .min(self.stale_leases_expired_at);
        (now < earlier_terms_end || !holders.is_empty()).then_some(Pending {
            revision: self.last_change,
            earlier_terms_end,
            holders,
        })
    }
}

/// The time by which a lease that began no later than `now` has expired. The margin allows for
/// clocks that run at different rates.
fn expiry(now: Instant, length: Duration) -> Instant {
    now + length + margin(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An event at a time in ms.
    enum Step {
        /// An entry with its term, and the setting after it in ms.
        Entry(u64, Impact, u64),
        Grant,
        Confirm,
        /// A restart of the holder.
        Restart,
        /// The return of the lease by the holder's first process.
        Return,
        /// A start with this setting.
        Open(u64),
    }
    use Impact::{Answer, Change, Login};
    use Step::{Confirm, Entry, Grant, Open, Restart, Return};

    /// The time until which an acknowledgement waits after the steps, if the holder is silent.
    /// Leases of 1 s are on at first.
    fn waits_until_ms(steps: &[(u64, Step)]) -> Option<u128> {
        let start = Instant::now();
        let mut now = start;
        let mut ledger = Ledger::new(start);
        let mut starts = 1;
        let member = ClusterMember {
            id: 2,
            server: Default::default(),
            voter: true,
        };
        for (index, (ms, step)) in (1..).zip([(0, Entry(1, Change, 1000))].iter().chain(steps)) {
            now = start + Duration::from_millis(*ms);
            match *step {
                Entry(term, impact, ms) => ledger.applied(
                    now,
                    RaftLogPosition { term, index },
                    impact,
                    Duration::from_millis(ms),
                ),
                Grant => {
                    let renewal = Renewal {
                        member: member.clone(),
                        starts,
                        floor: Revision(0),
                    };
                    ledger.grant(now, Some(renewal), Revision(0));
                }
                Restart => starts += 1,
                Return => ledger.release(member.id, 1),
                Confirm => ledger.confirm(member.id, ledger.last_change()),
                Open(ms) => ledger.opened(now, Revision(index), Duration::from_millis(ms)),
            }
        }
        let pending = ledger.pending(now)?;
        let end = pending
            .holders
            .iter()
            .map(|holder| holder.end)
            .fold(pending.earlier_terms_end, Instant::max);
        Some((end - start).as_millis())
    }

    #[test]
    #[rustfmt::skip]
    fn an_acknowledgement_waits_for_each_lease_that_may_lack_the_last_change() {
        let cases: [(&str, &[_], _); 16] = [
            ("switched on", &[], None),
            ("silent holder", &[(100, Grant), (200, Entry(1, Change, 1000))], Some(1200)),
            ("confirmed", &[(100, Grant), (200, Entry(1, Change, 1000)), (210, Confirm)], None),
            ("returned", &[(100, Grant), (150, Return), (200, Entry(1, Change, 1000))], None),
            ("late renewal", &[(100, Grant), (150, Return), (160, Grant), (200, Entry(1, Change, 1000))], None),
            ("next process", &[(50, Grant), (60, Return), (70, Restart), (100, Grant), (200, Entry(1, Change, 1000))], Some(1200)),
            ("late return", &[(50, Grant), (70, Restart), (100, Grant), (150, Return), (200, Entry(1, Change, 1000))], Some(1200)),
            ("run out", &[(100, Grant), (1200, Entry(1, Change, 1000))], None),
            ("lost renewal", &[(100, Grant), (200, Entry(1, Change, 1000)), (900, Grant)], Some(1300)),
            ("login", &[(100, Grant), (200, Entry(1, Login, 1000))], None),
            ("switched off", &[(100, Grant), (200, Entry(1, Change, 0)), (250, Grant), (300, Entry(1, Change, 0))], Some(1200)),
            ("new leader", &[(5000, Entry(2, Answer, 1000)), (5500, Entry(2, Change, 1000))], Some(6100)),
            ("retry of an old change", &[(5000, Entry(2, Answer, 1000))], None),
            ("retry of a recent change", &[(4800, Entry(1, Change, 1000)), (5000, Entry(2, Answer, 1000))], Some(5900)),
            ("new leader after switching off", &[(4800, Entry(1, Change, 0)), (5000, Entry(2, Change, 0))], Some(5900)),
            ("restart after switching off", &[(5000, Open(0)), (5100, Entry(2, Change, 0))], Some(8300)),
        ];
        for (name, steps, expected) in cases {
            assert_eq!(waits_until_ms(steps), expected, "{name}");
        }
    }
}

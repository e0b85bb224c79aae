//! Records the Raft logs of all servers, and the requests and answers of all clients. It checks
//! leaders and committed entries at once. The [witness](quorid_history::witness) checks the rest at
//! the end of the run.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use quorid_history::{
    ChangesReceivedBySubscriber, RecordedClientOperation, witness::CommittedRaftLog,
};
use quorid_state::MembershipServerIds;
use quorid_storage::{LogPayload, RaftLogPosition, StoredRaftVote};

use crate::{event_log, seams::true_time_ms, trace::note};

/// Collects the events of a simulation run. Clones share the same data.
#[derive(Clone, Default)]
pub(crate) struct SimulationRunRecorder(Arc<Mutex<RecordedSimulationEvents>>);

/// Progress of the last fault in a simulation run, in which a server starts with an old copy of its
/// disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum SimDiskRollbackFaultPhase {
    #[default]
    NotYet,
    /// All other checks of the simulation run have finished, so the server can start with an old
    /// copy of its disk.
    Wanted,
    /// A server runs with an old copy of its disk, and must end because of that. `since_ms` is the
    /// time at which it started.
    Runs { server: usize, since_ms: u64 },
    /// The server with the old copy of its disk has ended, or there was no old copy.
    Over,
}

/// Events that were recorded during a simulation run.
#[derive(Default)]
pub(crate) struct RecordedSimulationEvents {
    pub(crate) violations: Vec<String>,
    /// Committed log entries by index, each with its term and payload.
    pub(crate) committed: CommittedRaftLog,
    /// Leader of each term: its server id, and the time of its election in ms.
    pub(crate) leaders: BTreeMap<u64, (u64, u64)>,
    /// Highest Raft term in which any server voted.
    highest_term: u64,
    pub(crate) operations: Vec<RecordedClientOperation>,
    /// Changes that each subscriber of the change stream received, once it has finished.
    pub(crate) followed: Vec<ChangesReceivedBySubscriber>,
    pub(crate) events: event_log::Evidence,
    /// For each server, the index up to which its Raft log was compared with the committed entries.
    compared: BTreeMap<String, u64>,
    pub(crate) old_copy: SimDiskRollbackFaultPhase,
    /// Counters of events such as logins to apps, by their name in the report.
    pub(crate) counters: BTreeMap<&'static str, u64>,
    /// Sessions for which the simulated app has accepted a back-channel logout.
    pub(crate) told: BTreeSet<String>,
    /// The last committed cluster membership, with its log index.
    pub(crate) membership: (u64, MembershipServerIds),
    /// Log index of the last entry that changes the voters, committed or not.
    pub(crate) last_voter_change: u64,
    /// Whether an admin's request to change the members is under way. It may hand leadership over.
    pub(crate) is_changing_members: bool,
    /// Servers whose removal an admin has requested, and those of them that have ended because of
    /// it.
    pub(crate) leaving: BTreeSet<&'static str>,
    pub(crate) left: BTreeSet<&'static str>,
    /// Logical clock that orders the requests and answers of all clients.
    moments: u64,
}

impl SimulationRunRecorder {
    pub(crate) fn lock(&self) -> MutexGuard<'_, RecordedSimulationEvents> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a violation, which makes the simulation run fail.
    pub(crate) fn saw_violation(&self, what: String) {
        note!("VIOLATION: {what}");
        self.lock().violations.push(what);
    }

    /// Counts an event for the report.
    pub(crate) fn count(&self, figure: &'static str) {
        *self.lock().counters.entry(figure).or_default() += 1;
    }

    /// Returns a new logical timestamp, higher than all earlier ones.
    pub(crate) fn next_moment(&self) -> u64 {
        let mut seen = self.lock();
        seen.moments += 1;
        seen.moments
    }

    pub(crate) fn voted(&self, server: &str, vote: StoredRaftVote) {
        let mut seen = self.lock();
        seen.highest_term = seen.highest_term.max(vote.term);
        drop(seen);
        if !vote.committed {
            return;
        }
        let known = *self.lock().leaders.entry(vote.term).or_insert_with(|| {
            note!("server {} leads term {}", vote.candidate, vote.term);
            (vote.candidate, true_time_ms())
        });
        let (known, _) = known;
        if known != vote.candidate {
            self.saw_violation(format!(
                "two leaders in term {}: server {known}, and server {} according to {server}",
                vote.term, vote.candidate
            ));
        }
    }

    /// Records that a server appends an entry to its log.
    pub(crate) fn appended(&self, at: RaftLogPosition, payload: &LogPayload) {
        let Some(membership) = membership_of(payload) else {
            return;
        };
        let mut seen = self.lock();
        let (committed_index, committed) = &seen.membership;
        if at.index > *committed_index && membership.voters != committed.voters {
            seen.last_voter_change = seen.last_voter_change.max(at.index);
        }
    }

    /// Returns the server id of the last elected leader, and the highest term in which any server
    /// voted.
    pub(crate) fn leader_and_highest_term(&self) -> Option<(u64, u64)> {
        let seen = self.lock();
        let (leader, _) = *seen.leaders.values().next_back()?;
        Some((leader, seen.highest_term))
    }

    /// Resets the comparison of a server's Raft log, because after a restart the whole log must
    /// agree with the other servers again.
    pub(crate) fn restarted(&self, server: &str) {
        self.lock().compared.remove(server);
    }

    /// Returns the first index of a server's Raft log that was not compared with the other servers
    /// yet.
    pub(crate) fn committed_upto(&self, server: &str) -> u64 {
        self.lock().compared.get(server).copied().unwrap_or(0)
    }

    /// Compares log entries that a server considers committed with those of the other servers.
    pub(crate) fn committed<'a>(
        &self,
        server: &str,
        entries: impl Iterator<Item = (RaftLogPosition, &'a LogPayload)>,
    ) {
        for (at, payload) in entries {
            let mut seen = self.lock();
            seen.compared.insert(server.to_owned(), at.index + 1);
            if at.index >= seen.membership.0
                && let Some(membership) = membership_of(payload)
            {
                seen.membership = (at.index, membership);
            }
            let known = seen
                .committed
                .entry(at.index)
                .or_insert_with(|| (at.term, payload.clone()));
            if known.0 != at.term || known.1 != *payload {
                let term = known.0;
                drop(seen);
                self.saw_violation(format!(
                    "committed logs differ at index {}: the entry has term {term}, but on {server} it has \
                     term {}",
                    at.index, at.term
                ));
            }
        }
    }
}

fn membership_of(payload: &LogPayload) -> Option<MembershipServerIds> {
    let LogPayload::Membership(bytes) = payload else {
        return None;
    };
    MembershipServerIds::decode(bytes).ok()
}

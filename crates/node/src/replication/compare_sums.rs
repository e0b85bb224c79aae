//! Regular comparison of the servers' states, by a checksum over all rows after the same log entry.
//! A server whose state differs from that of a majority stops, keeps that state in another file,
//! and rebuilds it at its next start.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorid_directory::{PlantedBug, is_planted};
use quorid_net::named_server::NamedServer;
use quorid_state::DirectoryStore;
use quorid_storage::{DIFFERING_STATE, Fault, StateRowHashSum, StateStore};
use tokio::time::timeout;
use tonic::Status;
use tracing::{debug, error};

use crate::{
    NodeParts,
    metrics::Pick as _,
    peer::{network::PeerClientFactory, peer_service::IntoGrpcStatus as _, wire::proto},
    start::start_refusal::StartRefusal,
    tasks::ticker,
    types::{RaftEngine, current_members, voters},
};

/// Time-out for another server's answer when it is asked for the checksum of its state.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum time for which a server that is asked for a state checksum waits until it has applied
/// the log entry. After that, it answers that it does not have the checksum.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Results of the comparisons of this server's state with other servers, for the server's status.
#[derive(Debug, Default)]
pub(crate) struct ChecksumStatus {
    count: AtomicU64,
    differs: AtomicBool,
}

impl ChecksumStatus {
    /// Number of state checksums of other servers that were compared with this server's checksum.
    pub(crate) fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    /// Returns true if the state checksum of any server differed in the last comparison.
    pub(crate) fn differs(&self) -> bool {
        self.differs.load(Ordering::Relaxed)
    }
}

/// Compares the state checksums of the servers at regular intervals. Returns when this server's
/// state turns out to be wrong.
pub(crate) async fn compare(parts: Arc<NodeParts>) {
    let checksums = &parts.checksums;
    let mut timer = ticker(parts.config.compare_interval);
    loop {
        timer.tick().await;
        let Some((index, own_sum)) = parts.store.last_sum() else {
            continue;
        };
        if !follows_current_log(&parts.raft) {
            continue;
        }
        let members = current_members(&parts.raft);
        let voters = voters(members.membership());
        let this = parts.peers.this();
        let is_voter = voters.iter().any(|(id, _)| *id == this);
        let others = voters.iter().filter(|(id, _)| *id != this);
        let requests = others.map(|(id, server)| ask(&parts.peers, *id, server, index));
        let answers: Vec<(String, StateRowHashSum)> =
            join_all(requests).await.into_iter().flatten().collect();
        let count = answers.len() as u64;
        checksums.count.fetch_add(count, Ordering::Relaxed);
        let verdict = judge(own_sum, is_voter, voters.len(), &answers);
        let differs = verdict != Verdict::Same;
        checksums.differs.store(differs, Ordering::Relaxed);
        match verdict {
            Verdict::Same => debug!(
                event = "state_compared",
                revision = index,
                servers = count,
                "the state at revision {index} is the same on {count} other servers"
            ),
            Verdict::OthersDiffer(names) => error!(
                event = "state_differs",
                revision = index,
                "the state of {} at revision {index} differs from the majority",
                names.join(", ")
            ),
            Verdict::Undecided(names) => error!(
                event = "state_differs",
                revision = index,
                "this server's state at revision {index} differs from the state on {}, and there \
                 is no majority to decide which is correct; once all servers are up, try: quorid \
                 cluster verify",
                names.join(", ")
            ),
            Verdict::Wrong(names) => {
                stop_with_wrong_state(&parts, index, &names);
                return;
            }
        }
    }
}

/// Stops this server, because its state after entry `index` differs from that of the servers in
/// `majority`. Renames the state file if it can, so that the next start rebuilds the state.
fn stop_with_wrong_state(parts: &NodeParts, index: u64, majority: &[String]) {
    let why = format!(
        "the state at revision {index} is not that of the majority ({})",
        majority.join(", ")
    );
    match StateStore::rename_differing_state(&*parts.disk) {
        Ok(true) => {
            error!(
                event = "state_differs",
                revision = index,
                "{why}; this server is stopping; it keeps the state as \
                 {DIFFERING_STATE} and will rebuild it at the next start; to list \
                 changes that exist only in that file, run: quorid salvage \
                 DATA_DIR/{DIFFERING_STATE}"
            );
            parts.fail(Fault::new(
                "comparing the state with the other servers",
                why,
            ));
        }
        // Nothing was renamed, because the file from an earlier mismatch still exists. Either
        // replaying this server's log reproduces the wrong state, or no admin has examined that
        // file yet.
        Ok(false) => {
            let what = format!(
                "{why}, and {DIFFERING_STATE} already holds a state from an earlier \
                 mismatch"
            );
            error!(event = "state_differs", revision = index, "{what}");
            parts.local.registry.end(StartRefusal::Diverged { what });
        }
        Err(fault) => parts.fail(fault),
    }
}

/// Whether this server has applied an entry of its current leader's term. Until then, checksums may
/// differ because the logs do. The `divergence` module handles that case, and leaves the state file
/// in place.
fn follows_current_log(raft: &RaftEngine) -> bool {
    raft.metrics().pick(|metrics| {
        let applied_term = metrics.last_applied.map(|last| last.leader_id.term);
        metrics.current_leader.is_some() && applied_term == Some(metrics.current_term)
    })
}

/// Result of a comparison of the servers' state checksums.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// The states of all servers that answered are equal.
    Same,
    /// This server and a majority have the same state checksum, and the named servers have others.
    OthersDiffer(Vec<String>),
    /// The state checksums of the listed servers differ from this server's, and no checksum has a
    /// known majority.
    Undecided(Vec<String>),
    /// The named servers are a majority, and have a common state checksum that differs from this
    /// server's.
    Wrong(Vec<String>),
}

/// Decides which servers have a wrong state. `is_voter` says whether this server's own checksum
/// counts towards a majority. `answers` has the names and state checksums of the other voters.
fn judge(
    own_sum: StateRowHashSum,
    is_voter: bool,
    voter_count: usize,
    answers: &[(String, StateRowHashSum)],
) -> Verdict {
    let names_where = |matches: &dyn Fn(StateRowHashSum) -> bool| -> Vec<String> {
        let matching = answers.iter().filter(|(_, sum)| matches(*sum));
        matching.map(|(name, _)| name.clone()).collect()
    };
    let differing = names_where(&|sum| sum != own_sum);
    if differing.is_empty() || is_planted(PlantedBug::SumNotCompared) {
        return Verdict::Same;
    }
    let majority = voter_count / 2 + 1;
    for (_, other) in answers.iter().filter(|(_, sum)| *sum != own_sum) {
        let same = names_where(&|sum| sum == *other);
        if same.len() >= majority {
            return Verdict::Wrong(same);
        }
    }
    let agreeing = answers.len() - differing.len() + usize::from(is_voter);
    if agreeing >= majority {
        Verdict::OthersDiffer(differing)
    } else {
        Verdict::Undecided(differing)
    }
}

/// Asks another server for its name and state checksum. Returns `None` if the server does not have
/// the checksum or does not answer.
async fn ask(
    peers: &PeerClientFactory,
    id: u64,
    server: &NamedServer,
    index: u64,
) -> Option<(String, StateRowHashSum)> {
    let mut client = peers.vote_client(id, server);
    let request = proto::RowSumRequest { index };
    let answer = timeout(ANSWER_TIMEOUT, client.row_sum(request)).await;
    let sum = answer.ok()?.ok()?.into_inner().sum;
    // A server without the checksum sends no bytes, which do not parse.
    let sum = StateRowHashSum::from_bytes(&sum).ok()?;
    Some((server.name.clone(), sum))
}

/// Answers another server that asks for the checksum of this server's state after a log entry.
/// Waits for a short time until the entry is applied. An empty `sum` means that it is unknown.
pub(crate) async fn answer(
    raft: &RaftEngine,
    store: &DirectoryStore,
    index: u64,
) -> Result<proto::RowSumResponse, Status> {
    let mut metrics = raft.metrics();
    let applied = async {
        while metrics.pick(|now| now.last_applied).map(|last| last.index) < Some(index) {
            metrics.changed().await.or_unavailable()?;
        }
        Ok::<_, Status>(())
    };
    let known = match timeout(APPLY_TIMEOUT, applied).await {
        Ok(Ok(())) => store.sum_at(index),
        Ok(Err(stopped)) => return Err(stopped),
        Err(_timed_out) => None,
    };
    let sum = known.map_or(Vec::new(), |sum| sum.to_bytes().to_vec());
    Ok(proto::RowSumResponse { sum })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sum(byte: u8) -> StateRowHashSum {
        StateRowHashSum::from_bytes(&[byte; 16]).expect("a sum")
    }

    fn answers(of: &[(&str, u8)]) -> Vec<(String, StateRowHashSum)> {
        of.iter()
            .map(|(name, byte)| ((*name).to_owned(), sum(*byte)))
            .collect()
    }

    #[test]
    fn only_a_majority_makes_a_state_wrong() {
        let names = |of: &[&str]| of.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let cases = [
            (3, true, answers(&[]), Verdict::Same),
            (3, true, answers(&[("b", 1), ("c", 1)]), Verdict::Same),
            (
                3,
                true,
                answers(&[("b", 2), ("c", 2)]),
                Verdict::Wrong(names(&["b", "c"])),
            ),
            (
                3,
                true,
                answers(&[("b", 1), ("c", 2)]),
                Verdict::OthersDiffer(names(&["c"])),
            ),
            (
                3,
                true,
                answers(&[("c", 2)]),
                Verdict::Undecided(names(&["c"])),
            ),
            (
                3,
                true,
                answers(&[("b", 2), ("c", 3)]),
                Verdict::Undecided(names(&["b", "c"])),
            ),
            (
                2,
                true,
                answers(&[("b", 2)]),
                Verdict::Undecided(names(&["b"])),
            ),
            // This server is a learner, so its own state checksum does not count for a majority.
            (
                1,
                false,
                answers(&[("a", 2)]),
                Verdict::Wrong(names(&["a"])),
            ),
            (
                5,
                true,
                answers(&[("b", 2), ("c", 2), ("d", 2), ("e", 1)]),
                Verdict::Wrong(names(&["b", "c", "d"])),
            ),
        ];
        for (voters, is_voter, answers, expected) in cases {
            let verdict = judge(sum(1), is_voter, voters, &answers);
            assert_eq!(verdict, expected, "{answers:?} of {voters}");
        }
    }
}

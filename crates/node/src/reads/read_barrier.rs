//! Barriers for linearizable reads. The leader asks a majority of voters once for all readers that
//! wait.
//!
//! The leader asks the other voters whether the vote that elected it is still the last one that
//! they gave. Once a majority has confirmed this, no other server was leader when the round began:
//! a new leader needs the votes of a majority, which includes one of the voters that were asked.
//!
//! Every change that was acknowledged before the round was applied by this leader, or is in its log
//! before the first entry of its own term. The barrier waits until that entry is applied. It also
//! waits for every entry that the leader has reported to other servers as committed, so that a
//! client which saw a change there also sees it here. The barrier uses no clock, and causes no work
//! for the Raft engine.
//!
//! A follower sends its last vote with its request. If it and the leader are a majority, nobody
//! else is asked.

use std::{future::Future, sync::Arc, time::Duration};

use openraft::{ServerState, async_runtime::watch::WatchReceiver as _, metrics::RaftServerMetrics};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, sleep_until, timeout},
};

use super::{
    ask_voters::{LeadershipCheckResponse, LeadershipCheckStreams},
    last_vote::LastVote,
};
use crate::{
    NodeParts,
    metrics::Pick as _,
    peer::network::AnnouncedCommit,
    types::{
        RaftEngine, RaftLogId, RaftMembership, RaftVote, StoredMembership, TypeConfig, is_majority,
    },
    unavailable::ServerUnavailable,
};

/// Capacity of the queue of readers that wait for the next read barrier. Further readers wait until
/// the queue has room.
const WAITING_MAX: usize = 16_384;

/// Time after which a read barrier asks all voters. At first, the leader asks only as many voters
/// as a majority needs. The time is several times the usual response time within a data center.
const ASK_OTHERS_AFTER: Duration = Duration::from_millis(5);

type ResultSender = oneshot::Sender<Result<(), ReadBarrierError>>;

/// Reason why a leader could not confirm its leadership for a read barrier. All readers that waited
/// for the barrier get this error.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ReadBarrierError {
    NotLeader,
    NoQuorum,
    Stopped,
}

/// A follower and its last vote, which it sends with its request for a read. The follower looked
/// the vote up after the read had begun, so it counts as that follower's answer in a round.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Witness {
    pub(crate) server: u64,
    pub(crate) vote: RaftVote,
}

/// Barrier for linearizable reads: asks a majority of the voters whether this server still leads,
/// once for many readers.
#[derive(Clone)]
pub(crate) struct ReadBarrier {
    readers: mpsc::Sender<ResultSender>,
    own: OwnState,
    /// Time-out of a round.
    time_limit: Duration,
}

impl ReadBarrier {
    /// Creates a read barrier, and the task that asks the voters. The task ends when the last clone
    /// of the barrier is dropped.
    pub(crate) fn new(parts: &NodeParts) -> (Self, impl Future<Output = ()> + Send + use<>) {
        let (readers, queue) = mpsc::channel(WAITING_MAX);
        let lease = parts.config.timing.lease();
        let ask_again = parts.config.timing.heartbeat();
        let time_limit = 2 * lease;
        let own = OwnState {
            raft: parts.raft.clone(),
            last_vote: Arc::clone(&parts.local.last_vote),
            announced_commit: parts.peers.sent_commit_index().clone(),
        };
        let rounds = ReadBarrierTask {
            own: own.clone(),
            voters: LeadershipCheckStreams::new(parts.peers.clone(), lease, ask_again),
            ask_again,
            applied_term: None,
        };
        let barrier = Self {
            readers,
            own,
            time_limit,
        };
        (barrier, rounds.run(queue, time_limit))
    }

    /// Like [`pass`](Self::pass), but skips asking the voters if this server and the witness are a
    /// majority. The read must have begun before the witness looked up its vote.
    pub(crate) async fn pass_with(&self, witness: Option<Witness>) -> Result<(), ReadBarrierError> {
        if let Some(witness) = witness {
            let announced_index = self.own.announced_commit.index();
            let leadership = self.own.leadership()?;
            let vote = leadership.vote;
            let pair = [leadership.this, witness.server];
            let confirms_leader = witness.vote.leader_id == vote.leader_id;
            if confirms_leader && is_majority(leadership.members.membership(), &pair) {
                // Wait for the same entries as a full round: one of this leader's term, and all
                // that it has announced as committed.
                let applied = self.own.wait_applied(|last| {
                    last.leader_id.term >= vote.leader_id.term && last.index >= announced_index
                });
                return timeout(self.time_limit, applied)
                    .await
                    .unwrap_or(Err(ReadBarrierError::NoQuorum));
            }
        }
        self.pass().await
    }

    /// Waits until a read transaction of this server shows every change that was acknowledged
    /// before this call.
    pub(crate) async fn pass(&self) -> Result<(), ReadBarrierError> {
        let (sender, receiver) = oneshot::channel();
        self.readers
            .send(sender)
            .await
            .map_err(|_| ReadBarrierError::Stopped)?;
        receiver.await.map_err(|_| ReadBarrierError::Stopped)?
    }
}

struct ReadBarrierTask {
    own: OwnState,
    voters: LeadershipCheckStreams,
    /// Pause before the voters that have not confirmed this server's leadership are asked again.
    ask_again: Duration,
    /// The last term in which this server was the leader and had applied an entry of that term.
    applied_term: Option<u64>,
}

impl ReadBarrierTask {
    /// Asks the voters once for all readers in the queue, and repeats this for the readers that
    /// arrive meanwhile. `time_limit` is the time-out of a round.
    async fn run(mut self, mut queue: mpsc::Receiver<ResultSender>, time_limit: Duration) {
        let mut readers = Vec::new();
        while queue.recv_many(&mut readers, WAITING_MAX).await > 0 {
            // A reader that arrives while voters are being asked waits for the next round, because
            // the voters may have answered before the read began.
            let result = timeout(time_limit, self.round())
                .await
                .unwrap_or(Err(ReadBarrierError::NoQuorum));
            for reader in readers.drain(..) {
                // Sending fails only if the reader does not wait any more.
                let _ = reader.send(result);
            }
        }
    }

    /// Confirms this server's leadership with a majority, then waits until it has applied every
    /// entry that it had announced as committed when the round began.
    async fn round(&mut self) -> Result<(), ReadBarrierError> {
        let announced_index = self.own.announced_commit.index();
        let leadership = self.own.leadership()?;
        let term = leadership.vote.leader_id.term;
        let is_first_of_term = self.applied_term != Some(term);
        if is_first_of_term {
            // A leader that has applied an entry of its own term has applied all of earlier terms.
            self.own
                .wait_applied(|last| last.leader_id.term >= term)
                .await?;
            self.applied_term = Some(term);
        }
        self.voters
            .update_voters(&leadership.members, leadership.this);
        // At first, ask only as many voters as a majority needs. The first round of a term asks all
        // of them, so that their streams are open when later rounds need them.
        let members = leadership.members.membership();
        let mut asked_first = vec![leadership.this];
        for id in self.voters.ids() {
            if is_first_of_term || !is_majority(members, &asked_first) {
                asked_first.push(id);
            }
        }
        self.confirm_leadership(&leadership, &asked_first).await?;
        self.own
            .wait_applied(|last| last.index >= announced_index)
            .await
    }

    /// Asks the voters, beginning with `asked_first`, until a majority has confirmed this leader.
    /// Fails if that can no longer happen.
    async fn confirm_leadership(
        &mut self,
        leadership: &Leadership,
        asked_first: &[u64],
    ) -> Result<(), ReadBarrierError> {
        let vote = leadership.vote;
        let members = leadership.members.membership();
        let check_id = self.voters.ask(&vote, |id| asked_first.contains(&id));
        let mut round = ReadBarrierRound::new(check_id, leadership.this);
        let mut has_asked_all = false;
        let mut ask_all_at = Instant::now() + ASK_OTHERS_AFTER;
        // Collect answers. At `ask_all_at`, ask every voter that has not confirmed yet.
        while !is_majority(members, &round.supporters) {
            tokio::select! {
                biased;
                answer = self.voters.answer() => round.record_answer(&answer),
                () = sleep_until(ask_all_at) => {
                    if self.own.leadership()?.vote != vote {
                        return Err(ReadBarrierError::NotLeader);
                    }
                    self.voters.ask(&vote, |id| !round.supporters.contains(&id));
                    ask_all_at = Instant::now() + self.ask_again;
                    has_asked_all = true;
                }
            }
            if round.is_lost(members) {
                return Err(ReadBarrierError::NotLeader);
            }
        }
        // The voters in `asked_first` were too slow, so the next round begins with those that have
        // confirmed.
        if has_asked_all {
            self.voters.prefer(&round.supporters);
        }
        Ok(())
    }
}

/// The engine, the last vote and the announced commit of this server.
#[derive(Clone)]
struct OwnState {
    raft: RaftEngine,
    last_vote: Arc<LastVote>,
    announced_commit: AnnouncedCommit,
}

impl OwnState {
    /// The vote that elected this leader, and the members of the cluster. Returns an error if this
    /// server does not lead, or has given another vote since.
    fn leadership(&self) -> Result<Leadership, ReadBarrierError> {
        let leadership = self.raft.server_metrics().pick(Leadership::from_metrics)?;
        if self.last_vote.is_for(&leadership.vote) {
            Ok(leadership)
        } else {
            Err(ReadBarrierError::NotLeader)
        }
    }

    /// Waits until the last log entry that this server has applied fulfils the condition.
    async fn wait_applied(
        &self,
        is_enough: impl Fn(&RaftLogId) -> bool,
    ) -> Result<(), ReadBarrierError> {
        let mut metrics = self.raft.metrics();
        while !metrics
            .pick(|now| now.last_applied)
            .as_ref()
            .is_some_and(&is_enough)
        {
            let changed = metrics.changed().await;
            changed.map_err(|_| ReadBarrierError::Stopped)?;
        }
        Ok(())
    }
}

/// The vote that elected a leader, and the members of its cluster.
struct Leadership {
    /// Server id of the leader, which is this server.
    this: u64,
    vote: RaftVote,
    /// The latest membership in the Raft log, or the one before it. A read barrier may use either,
    /// because majorities of successive memberships overlap.
    members: Arc<StoredMembership>,
}

impl Leadership {
    fn from_metrics(metrics: &RaftServerMetrics<TypeConfig>) -> Result<Self, ReadBarrierError> {
        match metrics.state {
            ServerState::Leader => Ok(Self {
                this: metrics.id,
                vote: metrics.vote,
                members: Arc::clone(&metrics.membership_config),
            }),
            ServerState::Shutdown => Err(ReadBarrierError::Stopped),
            ServerState::Learner | ServerState::Follower | ServerState::Candidate => {
                Err(ReadBarrierError::NotLeader)
            }
        }
    }
}

/// Answers of the voters in one round of the read barrier.
struct ReadBarrierRound {
    /// Sequence number of the round's first leadership check. Answers to earlier checks do not
    /// count.
    first_check_id: u64,
    /// Server ids of the leader and of the voters that have confirmed its leadership.
    supporters: Vec<u64>,
    /// Server ids of the voters that did not confirm the leader: they have voted for another
    /// server, or do not know this leader's vote yet.
    objectors: Vec<u64>,
}

impl ReadBarrierRound {
    fn new(first_check_id: u64, leader: u64) -> Self {
        Self {
            first_check_id,
            supporters: vec![leader],
            objectors: Vec::new(),
        }
    }

    fn record_answer(&mut self, answer: &LeadershipCheckResponse) {
        let from = answer.from;
        if answer.check_id < self.first_check_id || self.supporters.contains(&from) {
            return;
        }
        // A voter that objected is asked again, and its new answer replaces the old one.
        self.objectors.retain(|other| *other != from);
        if answer.is_confirmed {
            self.supporters.push(from)
        } else {
            self.objectors.push(from)
        }
    }

    /// Returns true if so many voters have given another vote that no majority can confirm this
    /// leader. Then there is another leader, or will be one.
    fn is_lost(&self, members: &RaftMembership) -> bool {
        if self.objectors.is_empty() {
            return false;
        }
        let remaining = members
            .voter_ids()
            .filter(|id| !self.objectors.contains(id));
        !is_majority(members, &remaining.collect::<Vec<_>>())
    }
}

impl ReadBarrierError {
    /// Converts the error of a read barrier into the error for the client. `not_leader` creates the
    /// error that names the current leader.
    pub(crate) fn unavailable(
        self,
        not_leader: impl FnOnce() -> ServerUnavailable,
    ) -> ServerUnavailable {
        match self {
            Self::NotLeader => not_leader(),
            Self::NoQuorum => ServerUnavailable::NoQuorum,
            Self::Stopped => ServerUnavailable::ShuttingDown,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn members(configs: &[&[u64]]) -> RaftMembership {
        let configs: Vec<BTreeSet<u64>> = configs
            .iter()
            .map(|voters| voters.iter().copied().collect())
            .collect();
        RaftMembership::new_with_defaults(configs, [])
    }

    #[test]
    fn a_majority_is_one_of_the_voters_before_and_after_a_change() {
        let three = members(&[&[1, 2, 3]]);
        assert!(!is_majority(&three, &[1]));
        assert!(!is_majority(&three, &[1, 4]));
        assert!(is_majority(&three, &[3, 1]));
        let changing = members(&[&[1, 2, 3], &[1, 4, 5]]);
        assert!(!is_majority(&changing, &[1, 2]));
        assert!(!is_majority(&changing, &[2, 3, 4]));
        assert!(is_majority(&changing, &[1, 2, 4]));
        assert!(is_majority(&members(&[&[7]]), &[7]));
        assert!(!is_majority(&members(&[&[1, 2]]), &[1]));
    }

    #[test]
    fn a_round_counts_each_voter_once_if_it_holds_the_vote_now() {
        let mut round = ReadBarrierRound::new(5, 1);
        let mut hear = |from, check_id, is_confirmed| {
            round.record_answer(&LeadershipCheckResponse {
                from,
                check_id,
                is_confirmed,
            });
            round.supporters.clone()
        };
        assert_eq!(hear(2, 4, true), [1], "asked before the round");
        assert_eq!(hear(2, 5, false), [1], "it has given another vote");
        assert_eq!(hear(2, 6, true), [1, 2], "asked again");
        assert_eq!(hear(2, 7, true), [1, 2]);
    }

    #[test]
    fn a_round_is_lost_when_no_majority_can_confirm_the_vote() {
        let three = members(&[&[1, 2, 3]]);
        let mut round = ReadBarrierRound::new(5, 1);
        let denies = |from, check_id| LeadershipCheckResponse {
            from,
            check_id,
            is_confirmed: false,
        };
        round.record_answer(&denies(2, 5));
        round.record_answer(&denies(2, 6));
        round.record_answer(&denies(3, 4));
        assert!(!round.is_lost(&three), "server 3 may hold it");
        round.record_answer(&denies(3, 5));
        assert!(round.is_lost(&three));
        round.record_answer(&LeadershipCheckResponse {
            is_confirmed: true,
            ..denies(3, 6)
        });
        assert!(!round.is_lost(&three), "it has heard of the leader since");
    }
}

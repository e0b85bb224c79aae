//! Leadership checks for linearizable reads: the leader asks the other voters whether their latest
//! Raft vote is still the one that elected it.
//!
//! The leader has one gRPC stream to each voter, which is opened for the first check, and sends one
//! check at a time.

use std::{sync::Arc, time::Duration};

use futures_util::StreamExt as _;
use quorid_net::named_server::NamedServer;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{sleep, timeout},
};
use tonic::Status;
use tracing::debug;

use crate::{
    peer::{
        network::{PeerClientFactory, PeerGrpcClient},
        newest::newest,
        wire::{self, proto},
    },
    start::bootstrap::status_text,
    types::{RaftVote, StoredMembership},
};

/// Capacity of the queue of voters' answers to the leader. A stream whose answer does not fit
/// waits.
const ANSWERS_MAX: usize = 64;

/// A voter's answer to the leader's check that it is still the leader, for linearizable reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeadershipCheckResponse {
    /// Server id of the voter that sent this answer.
    pub(crate) from: u64,
    /// Sequence number of the leadership check that this answer belongs to. The leader may have
    /// sent newer checks since.
    pub(crate) check_id: u64,
    /// True if the voter's latest Raft vote is still the one that elected this leader.
    pub(crate) is_confirmed: bool,
}

/// gRPC streams on which a leader asks the other voters to confirm its leadership, for linearizable
/// reads.
pub(crate) struct LeadershipCheckStreams {
    peers: PeerClientFactory,
    /// Time to wait for a voter's answer before its stream is replaced by one over a new
    /// connection. Detection may take twice as long.
    time_limit: Duration,
    /// Delay before the next leadership check is sent to a voter that could not be reached.
    pause: Duration,
    /// The voters other than this server, in the order in which they are asked to confirm its
    /// leadership.
    voters: Vec<VoterHandle>,
    /// The cluster membership from which the list of voters was made.
    members: Option<Arc<StoredMembership>>,
    tasks: JoinSet<()>,
    answer_sender: mpsc::Sender<LeadershipCheckResponse>,
    answers: mpsc::Receiver<LeadershipCheckResponse>,
    /// Sequence number of the last leadership check that was sent.
    last_check_id: u64,
}

struct VoterHandle {
    id: u64,
    server: NamedServer,
    /// Passes leadership checks to the task that sends them to this voter. The task ends when this
    /// sender is dropped.
    check_sender: watch::Sender<proto::BarrierRequest>,
}

impl LeadershipCheckStreams {
    /// Creates the streams for leadership checks, without any voters yet. `time_limit` is the
    /// time-out for an answer, and `pause` the delay before an unreachable voter is asked again.
    pub(crate) fn new(peers: PeerClientFactory, time_limit: Duration, pause: Duration) -> Self {
        let (answer_sender, answers) = mpsc::channel(ANSWERS_MAX);
        Self {
            peers,
            time_limit,
            pause,
            voters: Vec::new(),
            members: None,
            tasks: JoinSet::new(),
            answer_sender,
            answers,
            last_check_id: 0,
        }
    }

    /// Updates the list of voters to this cluster membership, without the server `this`. Existing
    /// streams to voters that remain are kept.
    pub(crate) fn update_voters(&mut self, members: &Arc<StoredMembership>, this: u64) {
        self.propagate_panics();
        let is_unchanged = |known: &Arc<StoredMembership>| Arc::ptr_eq(known, members);
        if self.members.as_ref().is_some_and(is_unchanged) {
            return;
        }
        self.members = Some(Arc::clone(members));
        let members = members.membership();
        let server_of = |id: u64| members.get_node(&id).map(|member| &member.server);
        let is_voter = |id: u64| id != this && members.voter_ids().any(|voter| voter == id);
        // Drop the servers that no longer vote or have new addresses, then start a task for each
        // voter that has none.
        self.voters.retain(|voter| {
            is_voter(voter.id) && server_of(voter.id).is_some_and(|server| *server == voter.server)
        });
        for id in members.voter_ids().filter(|id| *id != this) {
            let has_task = self.voters.iter().any(|voter| voter.id == id);
            if !has_task && let Some(server) = server_of(id) {
                self.add_voter(id, server);
            }
        }
    }

    /// Collects the tasks that have ended, and panics if one of them did. The others belonged to
    /// removed voters.
    fn propagate_panics(&mut self) {
        while let Some(ended) = self.tasks.try_join_next() {
            if let Some(panic) = ended.err().and_then(|error| error.try_into_panic().ok()) {
                std::panic::resume_unwind(panic);
            }
        }
    }

    /// Adds a voter to the end of the list, and starts the task that sends it leadership checks.
    fn add_voter(&mut self, id: u64, server: &NamedServer) {
        let (check_sender, checks) = watch::channel(proto::BarrierRequest::default());
        let peers = self.peers.clone();
        let to = server.clone();
        let connect = move || peers.client(id, &to);
        let task = LeadershipCheckTask {
            voter_id: id,
            name: server.name.clone(),
            checks,
            answer_sender: self.answer_sender.clone(),
            time_limit: self.time_limit,
            pause: self.pause,
        };
        self.tasks.spawn(task.run(connect));
        self.voters.push(VoterHandle {
            id,
            server: server.clone(),
            check_sender,
        });
    }

    /// Server ids of the voters other than this server, in the order in which they are asked.
    pub(crate) fn ids(&self) -> impl Iterator<Item = u64> + '_ {
        self.voters.iter().map(|voter| voter.id)
    }

    /// Moves the voters with these ids to the front, so that they are asked first.
    pub(crate) fn prefer(&mut self, ids: &[u64]) {
        // `false` sorts first, and the sort is stable.
        self.voters.sort_by_key(|voter| !ids.contains(&voter.id));
    }

    /// Asks the selected voters whether `vote` is still their latest Raft vote. Returns the
    /// sequence number of this leadership check.
    pub(crate) fn ask(&mut self, vote: &RaftVote, is_selected: impl Fn(u64) -> bool) -> u64 {
        self.last_check_id += 1;
        let check = proto::BarrierRequest {
            id: self.last_check_id,
            vote: Some(wire::vote_message(vote)),
        };
        for voter in self.voters.iter().filter(|voter| is_selected(voter.id)) {
            voter.check_sender.send_replace(check);
        }
        self.last_check_id
    }

    /// Waits for the next answer of any voter to a leadership check.
    pub(crate) async fn answer(&mut self) -> LeadershipCheckResponse {
        let answer = self.answers.recv().await;
        answer.expect("this end holds a sender")
    }
}

/// Task of the leader that sends leadership checks to one voter. Uses one gRPC stream, and a new
/// one after an error.
struct LeadershipCheckTask {
    voter_id: u64,
    name: String,
    checks: watch::Receiver<proto::BarrierRequest>,
    answer_sender: mpsc::Sender<LeadershipCheckResponse>,
    time_limit: Duration,
    pause: Duration,
}

/// Reason why the leader opens a new gRPC stream to a voter.
enum StreamError {
    Broken(Status),
    /// The voter has not answered a check in time. Without this limit, a stream over a cut
    /// network path could stay open for long.
    Silent,
}

impl LeadershipCheckTask {
    /// Sends leadership checks to the voter until their channel is closed. After an error, the next
    /// check opens a new stream.
    async fn run(mut self, connect: impl Fn() -> PeerGrpcClient) {
        let mut client = connect();
        while self.checks.changed().await.is_ok() {
            // A leadership check that was lost with its stream is not resent here, because the read
            // barrier retries it.
            let why = match self.run_stream(&mut client).await {
                Ok(()) => continue,
                Err(StreamError::Broken(status)) => status_text(&status),
                Err(StreamError::Silent) => {
                    client = connect();
                    "it is not responding".to_owned()
                }
            };
            let name = &self.name;
            debug!("no answer from {name} whether this server still leads: {why}");
            sleep(self.pause).await;
        }
    }

    /// Opens a stream to the voter and forwards its answers, until the stream ends or fails.
    async fn run_stream(&mut self, client: &mut PeerGrpcClient) -> Result<(), StreamError> {
        let response = client.barriers(newest(self.checks.clone())).await;
        let mut answers = response.map_err(StreamError::Broken)?.into_inner();
        let mut last_answered = 0;
        // The voter counts as silent at the second time-out with an unanswered check. The first
        // proves nothing, because the check may have been sent just before it.
        let mut is_overdue = false;
        loop {
            let answer = match timeout(self.time_limit, answers.next()).await {
                Ok(Some(answer)) => answer.map_err(StreamError::Broken)?,
                Ok(None) => return Ok(()),
                Err(_) if is_overdue => return Err(StreamError::Silent),
                Err(_) => {
                    is_overdue = self.checks.borrow().id != last_answered;
                    continue;
                }
            };
            last_answered = answer.id;
            is_overdue = false;
            // Marks the leadership checks so far as seen, so that only a new check opens another
            // stream if this one ends.
            self.checks.mark_unchanged();
            let answer = LeadershipCheckResponse {
                from: self.voter_id,
                check_id: answer.id,
                is_confirmed: answer.held,
            };
            if self.answer_sender.send(answer).await.is_err() {
                return Ok(());
            }
        }
    }
}

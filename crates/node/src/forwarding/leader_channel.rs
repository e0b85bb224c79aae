//! Requests that a follower sends to the leader for its own clients. They use a separate
//! connection, so that they never delay votes, heartbeats or replication.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use quorid_directory::{ClientAddress, CommandReply, Revision};
use quorid_state::decode_reply;
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Response, Status};
use tracing::debug;

use crate::{
    ClusterMember, RaftNode, ServerUnavailable,
    peer::{
        network::{PeerClientFactory, PeerGrpcClient},
        wire::{self, proto},
    },
    reads::{last_vote::LastVote, read_lease::Lease},
    start::bootstrap::status_text,
};

/// Number of requests that this server has forwarded to leaders for its own clients.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ForwardedRequestCounts {
    /// Number of forwarded requests that the leader answered.
    pub answered: u64,
    /// Number of forwarded requests that got no answer, or reached a server that did not lead. They
    /// are repeated at the next leader if there is time.
    pub failed: u64,
}

/// Revisions that a server must have applied before it answers a read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadIndexRevisions {
    /// Revision that has every change that was acknowledged before the request. A linearizable read
    /// needs it.
    pub(crate) acknowledged: Revision,
    /// Index of the last entry in the leader's log at the time of the request. A server that has
    /// applied this entry knows the outcome of every earlier command.
    pub(crate) last: Revision,
}

/// A client's attempt to log in with a password at a follower. The follower reports it to the
/// leader.
#[derive(Debug, Clone)]
pub struct PasswordAttempt {
    /// Identifies the account whose password is tried, or the tried username if no account has
    /// it.
    pub target: [u8; 16],
    /// Address of the client that tries the password.
    pub client: ClientAddress,
    /// True if a client has logged in to this account from the same address before.
    pub is_familiar: bool,
    /// True if many users share the client's address, as behind a proxy.
    pub is_shared: bool,
    /// Result of checking the tried password.
    pub outcome: AttemptOutcome,
}

/// Result of checking a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptOutcome {
    /// The server has not checked the tried password yet.
    Unchecked,
    /// The password was wrong. The number identifies the password, so that repeated attempts with
    /// the same one can be recognized.
    Wrong(u64),
    /// The password was correct.
    Right,
}

/// The leader's answer to a follower about a password attempt: how long to wait, and whether to
/// lock the account.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ThrottleDecision {
    /// Time that the follower must wait before it checks a password.
    pub wait: Duration,
    /// True if the limit of wrong passwords is reached, so that the account must be locked.
    pub must_lock: bool,
}

/// Error of a request that a follower sent to the leader.
#[derive(Debug, Clone)]
pub(crate) enum ForwardedRequestError {
    /// Error that would occur again if the request to the leader were repeated.
    Final(ServerUnavailable),
    /// Error after which the request may be repeated, at the same leader or at the next one.
    Retry(ServerUnavailable),
}

impl From<ServerUnavailable> for ForwardedRequestError {
    fn from(why: ServerUnavailable) -> Self {
        match why {
            ServerUnavailable::NotLeader { .. }
            | ServerUnavailable::NoQuorum
            | ServerUnavailable::OutcomeUnknown
            | ServerUnavailable::ShuttingDown => Self::Retry(why),
            ServerUnavailable::Behind { .. } | ServerUnavailable::Fault(_) => Self::Final(why),
        }
    }
}

/// Sends requests of a follower's clients to the current leader.
pub(crate) struct LeaderChannel {
    peers: PeerClientFactory,
    last_vote: Arc<LastVote>,
    /// Server id of the last leader that got a request, and the gRPC client for that leader.
    connection: Mutex<Option<(u64, PeerGrpcClient)>>,
    plain_reads: ReadIndexQueue,
    /// Reads that also wait until every server with a read lease sees the same changes
    /// (`awaits_holders`). A separate queue keeps them from delaying plain reads.
    settled_reads: ReadIndexQueue,
    answered: AtomicU64,
    failed: AtomicU64,
}

/// Readers that share their requests for a read index.
#[derive(Default)]
struct ReadIndexQueue {
    /// Number of requests to the leader that were started. Requests are numbered from 1.
    started: AtomicU64,
    /// Number and result of the last finished request. The mutex is locked while a request is
    /// running, so the readers queue on it.
    finished: tokio::sync::Mutex<Option<(u64, Result<ReadIndexRevisions, ForwardedRequestError>)>>,
}

impl LeaderChannel {
    pub(crate) fn new(peers: PeerClientFactory, last_vote: Arc<LastVote>) -> Self {
        Self {
            peers,
            last_vote,
            connection: Mutex::default(),
            plain_reads: ReadIndexQueue::default(),
            settled_reads: ReadIndexQueue::default(),
            answered: AtomicU64::new(0),
            failed: AtomicU64::new(0),
        }
    }

    pub(crate) fn forwarded(&self) -> ForwardedRequestCounts {
        ForwardedRequestCounts {
            answered: self.answered.load(Ordering::Relaxed),
            failed: self.failed.load(Ordering::Relaxed),
        }
    }

    /// Sends a command to the leader, which appends it to the log, and returns the outcome of the
    /// command.
    pub(crate) async fn propose(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        command: &Bytes,
        deadline: Instant,
    ) -> Result<CommandReply, ForwardedRequestError> {
        let mut client = self.client(leader);
        let request = proto::ProposeRequest {
            command: command.clone(),
        };
        let no_answer = || ServerUnavailable::OutcomeUnknown;
        let answer =
            self.await_and_count(node, leader, deadline, client.propose(request), no_answer);
        let proto::ProposeResponse { outcome, object } = answer.await?;
        decode_reply(&outcome, &object).map_err(|fault| ForwardedRequestError::Final(fault.into()))
    }

    /// Asks the leader for the revisions that a read needs. A caller that arrives while a request
    /// is running waits for the next request, which all waiting callers share: the leader may have
    /// answered the running request before the caller's read began.
    pub(crate) async fn read_index(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        awaits_holders: bool,
        deadline: Instant,
    ) -> Result<ReadIndexRevisions, ForwardedRequestError> {
        let queue = if awaits_holders {
            &self.settled_reads
        } else {
            &self.plain_reads
        };
        let started_before = queue.started.load(Ordering::SeqCst);
        let mut finished = queue.finished.lock().await;
        // A request with a higher number was started after this read began, so its result is fresh
        // enough.
        if let Some((number, answer)) = &*finished
            && *number > started_before
        {
            return answer.clone();
        }
        let number = queue.started.fetch_add(1, Ordering::SeqCst) + 1;
        let mut client = self.client(leader);
        let call = client.read_index(proto::ReadIndexRequest {
            vote: self.last_vote.get().as_ref().map(wire::vote_message),
            awaits_holders,
        });
        // A read changes nothing, so its outcome is never reported as unknown.
        let no_answer = || node.not_leader(Some(leader.id));
        let answer = self
            .await_and_count(node, leader, deadline, call, no_answer)
            .await;
        let index = answer.map(|answer| ReadIndexRevisions {
            acknowledged: Revision(answer.acknowledged),
            last: Revision(answer.last),
        });
        *finished = Some((number, index.clone()));
        index
    }

    /// Asks the leader for a read lease, with which this server answers reads without asking.
    /// `floor` is the revision that reads need under its present lease. No client waits for this
    /// request, so it is not counted in `answered` or `failed`.
    pub(crate) async fn read_lease(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        floor: Revision,
        deadline: Instant,
    ) -> Option<Lease> {
        let mut client = self.client(leader);
        let call = client.read_lease(proto::ReadLeaseRequest {
            vote: self.last_vote.get().as_ref().map(wire::vote_message),
            floor: floor.0,
        });
        let answer = self
            .await_response(node, leader, deadline, call)
            .await
            .ok()?;
        Some(Lease {
            length: Duration::from_millis(answer.length_ms.into()),
            floor: Revision(answer.floor),
        })
    }

    /// Gives this server's read lease back to the leader. If that fails, the lease simply expires.
    pub(crate) async fn return_lease(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        deadline: Instant,
    ) {
        let mut client = self.client(leader);
        let call = client.return_lease(proto::ReturnLeaseRequest {});
        if let Err(status) = self.await_response(node, leader, deadline, call).await {
            debug!("cannot return the read lease: {}", status_text(&status));
        }
    }

    /// Reports a password attempt to the leader. Returns `None` if the leader does not answer.
    pub(crate) async fn count_guess(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        guess: PasswordAttempt,
        deadline: Instant,
    ) -> Option<ThrottleDecision> {
        let mut client = self.client(leader);
        let call = client.count_guess(proto::CountGuessRequest {
            target: guess.target.to_vec(),
            client: guess.client.as_str().to_owned(),
            familiar: guess.is_familiar,
            shared: guess.is_shared,
            wrong: match guess.outcome {
                AttemptOutcome::Wrong(password_id) => password_id,
                AttemptOutcome::Unchecked | AttemptOutcome::Right => 0,
            },
            right: guess.outcome == AttemptOutcome::Right,
        });
        let no_answer = || ServerUnavailable::OutcomeUnknown;
        let answer = self
            .await_and_count(node, leader, deadline, call, no_answer)
            .await
            .ok()?;
        Some(ThrottleDecision {
            wait: Duration::from_millis(answer.wait_ms),
            must_lock: answer.last,
        })
    }

    /// Waits for the leader's answer to a request, until the deadline or until `leader` is no
    /// longer known as the leader.
    async fn await_response<A>(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        deadline: Instant,
        call: impl Future<Output = Result<Response<A>, Status>>,
    ) -> Result<A, Status> {
        let mut cluster = node.cluster();
        let answered = tokio::select! {
            biased;
            answered = timeout_at(deadline, call) => answered.ok(),
            _ = cluster.wait_for(|state| state.leader != Some(leader.id)) => None,
        };
        let Some(answered) = answered else {
            // The network path to the leader may be cut, and this connection may stay silent
            // long after the path works again. So the next request opens a new connection.
            self.connection.lock().take_if(|(id, _)| *id == leader.id);
            return Err(Status::deadline_exceeded(
                "it is not responding, or is no longer the leader",
            ));
        };
        answered.map(Response::into_inner)
    }

    /// Waits for the answer to a client's request, and counts it. `no_answer` creates the error
    /// for a request whose outcome the leader has not reported.
    async fn await_and_count<A>(
        &self,
        node: &RaftNode,
        leader: &ClusterMember,
        deadline: Instant,
        call: impl Future<Output = Result<Response<A>, Status>>,
        no_answer: impl Fn() -> ServerUnavailable,
    ) -> Result<A, ForwardedRequestError> {
        let status = match self.await_response(node, leader, deadline, call).await {
            Ok(answer) => {
                self.answered.fetch_add(1, Ordering::Relaxed);
                return Ok(answer);
            }
            Err(status) => status,
        };
        self.failed.fetch_add(1, Ordering::Relaxed);
        let name = &leader.server.name;
        let why = status_text(&status);
        debug!("a request to the leader {name} for a client of this server failed: {why}");
        // The other server sends `FailedPrecondition` if it does not lead, has no majority, is
        // starting or has stopped.
        let error = if status.code() == Code::FailedPrecondition {
            node.not_leader(Some(leader.id))
        } else {
            no_answer()
        };
        Err(ForwardedRequestError::Retry(error))
    }

    pub(super) fn client(&self, leader: &ClusterMember) -> PeerGrpcClient {
        let mut connection = self.connection.lock();
        match &*connection {
            Some((id, client)) if *id == leader.id => client.clone(),
            Some(_) | None => {
                let client = self.peers.client(leader.id, &leader.server);
                *connection = Some((leader.id, client.clone()));
                client
            }
        }
    }
}

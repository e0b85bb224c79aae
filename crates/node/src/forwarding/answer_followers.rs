//! Requests that followers send to the leader for their own clients. The leader trusts a follower's
//! statement about the identity of the client: a malicious member could also be elected and write
//! anything.
//!
//! **Invariant:** the leader does four things for clients of other servers: it proposes a command,
//! it names the revision for a linearizable read or a lease, it counts wrong passwords, and it
//! executes a few admin calls (`forwarded_calls`). It never forwards these requests.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use quorid_directory::{ClientAddress, FeatureLevel, ObjectId, Operation, Revision, Time};
use quorid_state::{PartlyDecodedLogCommand, encode_command_for, encode_reply};
use quorid_storage::Fault;
use tonic::Status;

use super::leader_channel::{
    AttemptOutcome, PasswordAttempt, ReadIndexRevisions, ThrottleDecision,
};
use crate::{
    NodeInner, RaftNode, ServerUnavailable,
    metrics::Pick as _,
    peer::{
        peer_service::IntoGrpcStatus as _,
        wire::{self, proto},
    },
    reads::{read_barrier::Witness, read_lease::Renewal},
};

/// Function that counts wrong passwords which other servers report to the leader. Returns `None`
/// while the server is shutting down.
pub(crate) type PasswordAttemptCallback =
    Box<dyn Fn(PasswordAttempt) -> Option<ThrottleDecision> + Send + Sync>;

/// A weak reference to a node of the cluster, which does not keep the node alive.
pub(crate) struct WeakNode(pub(crate) Weak<NodeInner>);

impl WeakNode {
    pub(crate) fn upgrade(&self) -> Option<RaftNode> {
        let inner = self.0.upgrade()?;
        Some(RaftNode { inner })
    }
}

impl RaftNode {
    pub(crate) fn downgrade(&self) -> WeakNode {
        WeakNode(Arc::downgrade(&self.inner))
    }

    /// Sets the function that counts wrong passwords for all servers while this server leads. Call
    /// it once.
    pub fn set_guess_counter(&self, count: PasswordAttemptCallback) {
        let set = self.inner.guesses.set(count);
        assert!(set.is_ok(), "a node has one service");
    }

    /// Returns the read index: the revisions that a follower must have applied before it answers a
    /// read that begins now. Only the leader knows them.
    ///
    /// `witness` is the asking follower's vote, which counts as its confirmation of this leader.
    /// With `awaits_holders`, also waits until every server with a read lease sees the changes that
    /// this leader has applied.
    pub(crate) async fn read_index(
        &self,
        witness: Option<Witness>,
        awaits_holders: bool,
    ) -> Result<ReadIndexRevisions, ServerUnavailable> {
        let last_log_index = self.raft().metrics().pick(|now| now.last_log_index);
        self.read_barrier_with(witness).await?;
        if awaits_holders {
            self.await_holders().await;
        }
        Ok(ReadIndexRevisions {
            // `applied` could be too low: it comes from the engine's metrics, which are updated
            // only after clients have received their responses. `written` is read from the state.
            acknowledged: self.written(),
            last: Revision(last_log_index.unwrap_or(0)),
        })
    }
}

/// Appends a command to the replicated log, for a client of another server.
pub(crate) async fn propose(
    node: &RaftNode,
    now: Time,
    request: proto::ProposeRequest,
) -> Result<proto::ProposeResponse, Status> {
    let command = stamp_command(request.command, node.config().supports, now).or_invalid()?;
    let reply = node.propose_encoded(command).await.map_err(to_status)?;
    let (outcome, object) = encode_reply(&reply);
    Ok(proto::ProposeResponse { outcome, object })
}

/// Answers a follower that asks which revisions it must have applied before it answers a read that
/// begins now.
pub(crate) async fn read_index(
    node: &RaftNode,
    from: u64,
    request: proto::ReadIndexRequest,
) -> Result<proto::ReadIndexResponse, Status> {
    let index = node
        .read_index(witness(from, request.vote), request.awaits_holders)
        .await
        .map_err(to_status)?;
    Ok(proto::ReadIndexResponse {
        acknowledged: index.acknowledged.0,
        last: index.last.0,
    })
}

/// Gives the member `from` a read lease, with which it answers reads without asking the leader.
/// `starts` is the number of its starts, which identifies its process. A lease's `floor` is the
/// revision that its holder must have applied before it answers.
pub(crate) async fn read_lease(
    node: &RaftNode,
    from: u64,
    starts: u64,
    request: proto::ReadLeaseRequest,
) -> Result<proto::ReadLeaseResponse, Status> {
    let member = node.state().member(from).cloned();
    let member = member
        .ok_or_else(|| Status::failed_precondition("only cluster members can get a lease"))?;
    // A first request for a lease is a `Renewal` too.
    let renewal = Renewal {
        member,
        starts,
        floor: Revision(request.floor),
    };
    let grant = node.grant_lease(Some(renewal), witness(from, request.vote));
    let lease = grant.await.map_err(to_status)?;
    Ok(proto::ReadLeaseResponse {
        length_ms: u32::try_from(lease.length.as_millis()).expect("a lease takes seconds"),
        floor: lease.floor.0,
    })
}

/// Converts the vote in a follower's request into its confirmation of the leader. A read needs
/// such confirmations from a majority, and this one saves asking that follower. `None` if the
/// request has no valid vote.
fn witness(server: u64, vote: Option<quorid_state::proto::Vote>) -> Option<Witness> {
    let vote = wire::vote_from(vote).ok()?;
    Some(Witness { server, vote })
}

/// Counts a password attempt at another server, and returns how long that server must wait before
/// it checks the password.
pub(crate) async fn count_guess(
    node: RaftNode,
    request: proto::CountGuessRequest,
) -> Result<proto::CountGuessResponse, Status> {
    node.check_leader().map_err(to_status)?;
    let target = <[u8; 16]>::try_from(request.target);
    let guess = PasswordAttempt {
        target: target.map_err(|_| Status::invalid_argument("a target has 16 bytes"))?,
        client: ClientAddress::parse(&request.client).or_invalid()?,
        is_familiar: request.familiar,
        is_shared: request.shared,
        // `wrong` identifies a wrong password; 0 means that there is none.
        outcome: match (request.wrong, request.right) {
            (0, false) => AttemptOutcome::Unchecked,
            (0, true) => AttemptOutcome::Right,
            (password_id, _) => AttemptOutcome::Wrong(password_id),
        },
    };
    let threads = Arc::clone(&node.parts().threads);
    let count = move || node.inner.guesses.get().and_then(|counter| counter(guess));
    let decision = threads.run_in_pool(count).await.or_internal()?;
    let decision = decision
        .ok_or_else(|| Status::unavailable("this server does not count wrong passwords yet"))?;
    // The waiting time is rounded up to full milliseconds, because a client that retries too early
    // would have to wait again.
    let wait = decision.wait + Duration::from_micros(999);
    Ok(proto::CountGuessResponse {
        wait_ms: u64::try_from(wait.as_millis()).unwrap_or(u64::MAX),
        last: decision.must_lock,
    })
}

/// Puts the leader's time into a forwarded command, and into the id of an object that the command
/// creates. So object ids are in the order of creation, even if the clocks of followers differ.
pub(crate) fn stamp_command(
    command: Bytes,
    supports: FeatureLevel,
    now: Time,
) -> Result<Bytes, Fault> {
    let partial = PartlyDecodedLogCommand::read(&command)?;
    let level = partial.level();
    if level > supports {
        // A command from a newer version (with a higher feature level) is passed on unchanged. It
        // is refused when it is applied, so its time and object id do not matter.
        return Ok(command);
    }
    let mut command = partial.decode()?;
    command.time = now;
    if let Operation::Create { id, .. } = &mut command.operation {
        // The first six bytes of a version 7 UUID are its time.
        let [_, _, _, _, _, _, random @ ..] = id.as_bytes();
        let restamped = uuid::Builder::from_unix_timestamp_millis(now.0, random);
        *id = ObjectId::new(restamped.into_uuid());
    }
    Ok(encode_command_for(&command, level).into())
}

/// Converts errors into the gRPC status codes that `peer.proto` defines.
fn to_status(why: ServerUnavailable) -> Status {
    let text = why.to_string();
    match why {
        ServerUnavailable::NotLeader { .. } | ServerUnavailable::NoQuorum => {
            Status::failed_precondition(text)
        }
        ServerUnavailable::OutcomeUnknown
        | ServerUnavailable::Behind { .. }
        | ServerUnavailable::ShuttingDown
        | ServerUnavailable::Fault(_) => Status::unavailable(text),
    }
}

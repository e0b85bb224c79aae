//! Conversion between the types of the Raft engine and protobuf messages. The messages are sent to
//! other servers. Log positions and memberships are also stored on disk in this form.
//!
//! `x_message` converts to protobuf, and `x_from` converts back. `log_pos`, `log_vote` and
//! `payload` convert the engine's types to those of `quorid_storage`; `log_id`, `vote` and `entry`
//! convert them back.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use openraft::{
    EntryPayload,
    entry::RaftEntry as _,
    impls::leader_id_std,
    raft::{AppendError, ConflictHint},
};
use prost::Message as _;
use quorid_directory::FeatureLevel;
use quorid_net::named_server::NamedServer;
use quorid_state::{first_level, proto as state};
use quorid_storage::{Fault, LogPayload, RaftLogPosition, StoredRaftVote};

use crate::{
    replication::lag::Lag,
    types::{
        EncodedLogCommand, RaftAppendRequest, RaftEntry, RaftLogId, RaftMember, RaftMembership,
        RaftSnapshotMetadata, RaftStreamAppendResult, RaftVote, StoredMembership, TypeConfig,
    },
};

/// Code that is generated from `proto/peer.proto`.
#[allow(
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    clippy::all,
    clippy::allow_attributes_without_reason,
    clippy::wildcard_enum_match_arm,
    reason = "generated from proto/, where the documentation is"
)]
pub(crate) mod proto {
    tonic::include_proto!("quorid.peer.v1");
}

/// Error for a message from another server that lacks a required field or has an invalid one.
#[derive(Debug, thiserror::Error)]
#[error("malformed {0}")]
pub(crate) struct MalformedPeerMessage(&'static str);

impl From<MalformedPeerMessage> for tonic::Status {
    fn from(malformed: MalformedPeerMessage) -> Self {
        Self::invalid_argument(malformed.to_string())
    }
}

impl From<MalformedPeerMessage> for Fault {
    fn from(malformed: MalformedPeerMessage) -> Self {
        Self::new("reading stored data", malformed)
    }
}

pub(crate) fn log_pos(id: &RaftLogId) -> RaftLogPosition {
    RaftLogPosition {
        term: id.leader_id.term,
        index: id.index,
    }
}

pub(crate) fn log_id(pos: RaftLogPosition) -> RaftLogId {
    RaftLogId::new(pos.term.into(), pos.index)
}

pub(crate) fn log_vote(vote: &RaftVote) -> StoredRaftVote {
    StoredRaftVote {
        term: vote.leader_id.term,
        candidate: vote.leader_id.voted_for,
        committed: vote.committed,
    }
}

pub(crate) fn vote(vote: StoredRaftVote) -> RaftVote {
    RaftVote {
        leader_id: leader_id_std::LeaderId {
            term: vote.term,
            voted_for: vote.candidate,
        },
        committed: vote.committed,
    }
}

pub(crate) fn payload(entry: RaftEntry) -> (RaftLogPosition, LogPayload) {
    let at = log_pos(&entry.log_id);
    let payload = match entry.payload {
        EntryPayload::Blank => LogPayload::Blank,
        EntryPayload::Normal(proposal) => LogPayload::Command(proposal.0),
        EntryPayload::Membership(membership) => {
            LogPayload::Membership(membership_message(&membership).encode_to_vec().into())
        }
    };
    (at, payload)
}

pub(crate) fn entry(
    at: RaftLogPosition,
    payload: LogPayload,
) -> Result<RaftEntry, MalformedPeerMessage> {
    let payload = match payload {
        LogPayload::Blank => EntryPayload::Blank,
        LogPayload::Command(bytes) => EntryPayload::Normal(EncodedLogCommand(bytes)),
        LogPayload::Membership(bytes) => EntryPayload::Membership(decode_membership(&bytes)?),
    };
    Ok(RaftEntry::new(log_id(at), payload))
}

fn decode_membership(bytes: &[u8]) -> Result<RaftMembership, MalformedPeerMessage> {
    let message =
        state::Membership::decode(bytes).map_err(|_| MalformedPeerMessage("membership"))?;
    membership_from(message)
}

fn membership_message(membership: &RaftMembership) -> state::Membership {
    state::Membership {
        configs: membership
            .get_joint_config()
            .iter()
            .map(|ids| state::VoterSet {
                ids: ids.iter().copied().collect(),
            })
            .collect(),
        members: membership
            .nodes()
            .map(|(id, RaftMember { server, level })| state::Member {
                id: *id,
                name: server.name.clone(),
                client_address: server.client_address.clone(),
                peer_address: server.peer_address.clone(),
                level: level.0,
            })
            .collect(),
    }
}

fn membership_from(message: state::Membership) -> Result<RaftMembership, MalformedPeerMessage> {
    let configs: Vec<BTreeSet<u64>> = message
        .configs
        .into_iter()
        .map(|set| set.ids.into_iter().collect())
        .collect();
    let members: BTreeMap<u64, RaftMember> = message
        .members
        .into_iter()
        .map(|member| {
            let server = NamedServer {
                name: member.name,
                client_address: member.client_address,
                peer_address: member.peer_address,
            };
            let level = FeatureLevel(member.level);
            (member.id, RaftMember { server, level })
        })
        .collect();
    // A server that is not in a cluster yet has the empty membership.
    if configs.is_empty() && members.is_empty() {
        return Ok(RaftMembership::default());
    }
    RaftMembership::new(configs, members).map_err(|_| MalformedPeerMessage("membership"))
}

/// The highest feature level that all members of the cluster supported when they were added.
pub(crate) fn level_of(membership: &RaftMembership) -> FeatureLevel {
    first_level(membership.nodes().map(|(_, member)| member.level))
}

/// Encodes a cluster membership with its log position, to store it in the directory's state.
pub(crate) fn encode_stored_membership(membership: &StoredMembership) -> Vec<u8> {
    stored_membership_message(membership).encode_to_vec()
}

/// Decodes a cluster membership that [`encode_stored_membership`] encoded. Empty input gives a
/// membership without servers.
pub(crate) fn decode_stored_membership(
    bytes: &[u8],
) -> Result<StoredMembership, MalformedPeerMessage> {
    let message = state::StoredMembership::decode(bytes)
        .map_err(|_| MalformedPeerMessage("stored membership"))?;
    stored_membership_from(message)
}

fn stored_membership_message(stored: &StoredMembership) -> state::StoredMembership {
    state::StoredMembership {
        log_id: stored.log_id().as_ref().map(log_id_message),
        membership: Some(membership_message(stored.membership())),
    }
}

fn stored_membership_from(
    message: state::StoredMembership,
) -> Result<StoredMembership, MalformedPeerMessage> {
    let membership = membership_from(message.membership.unwrap_or_default())?;
    Ok(StoredMembership::new(
        message.log_id.map(log_id_from),
        membership,
    ))
}

pub(crate) fn log_id_message(id: &RaftLogId) -> state::LogId {
    state::LogId {
        term: id.leader_id.term,
        index: id.index,
    }
}

pub(crate) fn log_id_from(message: state::LogId) -> RaftLogId {
    RaftLogId::new(message.term.into(), message.index)
}

pub(crate) fn vote_message(vote: &RaftVote) -> state::Vote {
    state::Vote {
        term: vote.leader_id.term,
        leader: vote.leader_id.voted_for,
        committed: vote.committed,
    }
}

pub(crate) fn vote_from(message: Option<state::Vote>) -> Result<RaftVote, MalformedPeerMessage> {
    let message = message.ok_or(MalformedPeerMessage("vote"))?;
    Ok(vote(StoredRaftVote {
        term: message.term,
        candidate: message.leader,
        committed: message.committed,
    }))
}

pub(crate) fn initial_server_message(server: &NamedServer) -> proto::InitialServer {
    proto::InitialServer {
        name: server.name.clone(),
        peer_address: server.peer_address.clone(),
        client_address: server.client_address.clone(),
    }
}

pub(crate) fn initial_server_from(message: &proto::InitialServer) -> NamedServer {
    NamedServer {
        name: message.name.clone(),
        peer_address: message.peer_address.clone(),
        client_address: message.client_address.clone(),
    }
}

pub(crate) fn append_message(request: RaftAppendRequest) -> proto::AppendRequest {
    proto::AppendRequest {
        vote: Some(vote_message(&request.vote)),
        prev_log_id: request.prev_log_id.as_ref().map(log_id_message),
        entries: request.entries.into_iter().map(entry_message).collect(),
        leader_commit: request.leader_commit.as_ref().map(log_id_message),
    }
}

pub(crate) fn append_from(
    message: proto::AppendRequest,
) -> Result<RaftAppendRequest, MalformedPeerMessage> {
    Ok(RaftAppendRequest {
        vote: vote_from(message.vote)?,
        prev_log_id: message.prev_log_id.map(log_id_from),
        entries: message
            .entries
            .into_iter()
            .map(entry_from)
            .collect::<Result<_, _>>()?,
        leader_commit: message.leader_commit.map(log_id_from),
    })
}

/// Encodes an append request without its entries as a heartbeat. The caller fills in
/// `write_delay_ms`.
pub(crate) fn heartbeat_message(id: u64, request: &RaftAppendRequest) -> proto::HeartbeatRequest {
    proto::HeartbeatRequest {
        id,
        vote: Some(vote_message(&request.vote)),
        prev_log_id: request.prev_log_id.as_ref().map(log_id_message),
        leader_commit: request.leader_commit.as_ref().map(log_id_message),
        write_delay_ms: 0,
    }
}

/// Decodes a heartbeat as an append request without entries.
pub(crate) fn heartbeat_from(
    message: &proto::HeartbeatRequest,
) -> Result<RaftAppendRequest, MalformedPeerMessage> {
    Ok(RaftAppendRequest {
        vote: vote_from(message.vote)?,
        prev_log_id: message.prev_log_id.map(log_id_from),
        entries: Vec::new(),
        leader_commit: message.leader_commit.map(log_id_from),
    })
}

fn entry_message(entry: RaftEntry) -> state::Entry {
    let payload = match entry.payload {
        EntryPayload::Blank => state::entry::Payload::Blank(state::Nothing {}),
        EntryPayload::Normal(proposal) => state::entry::Payload::Command(proposal.0),
        EntryPayload::Membership(membership) => {
            state::entry::Payload::Membership(membership_message(&membership))
        }
    };
    state::Entry {
        log_id: Some(log_id_message(&entry.log_id)),
        payload: Some(payload),
    }
}

fn entry_from(message: state::Entry) -> Result<RaftEntry, MalformedPeerMessage> {
    let log_id = log_id_from(message.log_id.ok_or(MalformedPeerMessage("log entry"))?);
    let payload = match message.payload.ok_or(MalformedPeerMessage("log entry"))? {
        state::entry::Payload::Blank(_) => EntryPayload::Blank,
        state::entry::Payload::Command(bytes) => EntryPayload::Normal(EncodedLogCommand(bytes)),
        state::entry::Payload::Membership(membership) => {
            EntryPayload::Membership(membership_from(membership)?)
        }
    };
    Ok(RaftEntry::new(log_id, payload))
}

pub(crate) fn append_result_message(result: RaftStreamAppendResult) -> proto::AppendResponse {
    use proto::append_response::Result as Kind;
    let mut conflict_hint = Vec::new();
    let kind = match result {
        Ok(last) => Kind::Flushed(proto::Flushed {
            last: last.as_ref().map(log_id_message),
        }),
        Err(AppendError::Conflict { log_id, hint }) => {
            if let Some(hint) = hint {
                conflict_hint = hint.log_ids.iter().map(log_id_message).collect();
            }
            Kind::Conflict(log_id_message(&log_id))
        }
        Err(AppendError::HigherVote(vote)) => Kind::HigherVote(vote_message(&vote)),
    };
    proto::AppendResponse {
        result: Some(kind),
        conflict_hint,
    }
}

pub(crate) fn append_result_from(
    message: proto::AppendResponse,
) -> Result<RaftStreamAppendResult, MalformedPeerMessage> {
    use proto::append_response::Result as Kind;
    let kind = message
        .result
        .ok_or(MalformedPeerMessage("append response"))?;
    Ok(match kind {
        Kind::Flushed(flushed) => Ok(flushed.last.map(log_id_from)),
        Kind::Conflict(id) => Err(AppendError::Conflict {
            log_id: log_id_from(id),
            hint: hint_from(message.conflict_hint),
        }),
        Kind::HigherVote(vote) => Err(AppendError::HigherVote(vote_from(Some(vote))?)),
    })
}

/// Decodes a conflict hint: sample positions from the follower's log. Returns `None` for an empty
/// hint, which the engine would mistake for an empty log, and for one whose index would overflow.
fn hint_from(samples: Vec<state::LogId>) -> Option<ConflictHint<TypeConfig>> {
    let last = samples.last()?;
    let is_usable = last.index < u64::MAX;
    is_usable.then(|| ConflictHint::new(samples.into_iter().map(log_id_from).collect()))
}

/// Encodes the response to heartbeat `id`. The caller fills in `lag`.
pub(crate) fn heartbeat_outcome_message(
    id: u64,
    outcome: RaftStreamAppendResult,
) -> proto::HeartbeatResponse {
    proto::HeartbeatResponse {
        id,
        outcome: Some(append_result_message(outcome)),
        lag: None,
    }
}

pub(crate) fn heartbeat_outcome_from(
    message: proto::HeartbeatResponse,
) -> Result<RaftStreamAppendResult, MalformedPeerMessage> {
    let outcome = message
        .outcome
        .ok_or(MalformedPeerMessage("heartbeat response"))?;
    append_result_from(outcome)
}

pub(crate) fn lag_message(lag: Lag) -> proto::Lag {
    proto::Lag {
        applied: lag.applied,
        entries: lag.entries,
        time_ms: lag.time.as_millis() as u64,
        has_caught_up: lag.has_caught_up,
    }
}

pub(crate) fn lag_from(message: proto::Lag) -> Lag {
    Lag {
        applied: message.applied,
        entries: message.entries,
        time: Duration::from_millis(message.time_ms),
        has_caught_up: message.has_caught_up,
    }
}

pub(crate) fn snapshot_meta_message(meta: &RaftSnapshotMetadata) -> state::SnapshotMeta {
    state::SnapshotMeta {
        last_log_id: meta.last_log_id.as_ref().map(log_id_message),
        last_membership: Some(stored_membership_message(&meta.last_membership)),
    }
}

pub(crate) fn snapshot_meta_from(
    message: Option<state::SnapshotMeta>,
) -> Result<RaftSnapshotMetadata, MalformedPeerMessage> {
    let message = message.ok_or(MalformedPeerMessage("snapshot head"))?;
    Ok(RaftSnapshotMetadata {
        last_log_id: message.last_log_id.map(log_id_from),
        last_membership: stored_membership_from(message.last_membership.unwrap_or_default())?,
    })
}

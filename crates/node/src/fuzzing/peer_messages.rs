//! Fuzz target for messages between servers, and for parts of them that are stored on disk. The
//! first byte of the input selects the kind of message.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use openraft::{EntryPayload, entry::RaftEntry as _, raft::AppendError};
use prost::{DecodeError, Message as _};
use quorid_corpus::seed;
use quorid_directory::{
    AttributeEdit, Command, FeatureLevel, FullName, MemoryState, ObjectId, ObjectKind, Operation,
    Revision, Time, Username,
};
use quorid_net::named_server::NamedServer;
use quorid_state::{
    PartlyDecodedLogCommand, decode_reply, encode_command, encode_reply, fuzzing::log_entries,
};
use quorid_storage::{
    LogOptions, LogPayload, ROW_FORMATS, RaftLogPosition, StateStoreOptions, StoredRaftVote,
};

use crate::{
    ClusterNodeConfig, RaftTimingPreset,
    forwarding::answer_followers,
    peer::{
        peer_service,
        wire::{self, MalformedPeerMessage, proto},
    },
    start::bootstrap,
    types::{
        EncodedLogCommand, RaftAppendRequest, RaftEntry, RaftLogId, RaftMember, RaftMembership,
        RaftSnapshotMetadata, RaftVote, StoredMembership,
    },
};

/// Checks that each message between servers that can be decoded stays equal when it is encoded and
/// decoded again.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    // A decoding error is accepted here: the gRPC library refuses a message that cannot be decoded.
    let _ = decode(*kind, bytes);
}

fn decode(kind: u8, bytes: &[u8]) -> Result<(), DecodeError> {
    match kind % 14 {
        0 => append(proto::AppendRequest::decode(bytes)?),
        1 => {
            let message = proto::AppendResponse::decode(bytes)?;
            if let Ok(result) = wire::append_result_from(message) {
                let again = wire::append_result_from(wire::append_result_message(result.clone()));
                assert_eq!(again.expect("a response"), result);
            }
        }
        2 => {
            let message = proto::VoteRequest::decode(bytes)?;
            if let Ok(request) = peer_service::handlers::vote_request(message) {
                assert_eq!(Some(wire::vote_message(&request.vote)), message.vote);
                assert_eq!(
                    request.last_log_id.as_ref().map(wire::log_id_message),
                    message.last_log_id
                );
            } else {
                assert_eq!(message.vote, None);
            }
        }
        3 => vote(proto::VoteResponse::decode(bytes)?.vote),
        4 => vote(proto::TransferLeaderRequest::decode(bytes)?.from_leader),
        5 => hello(&proto::HelloResponse::decode(bytes)?),
        6 => snapshot_head(proto::SnapshotHead::decode(bytes)?),
        7 => {
            if let Ok(stored) = wire::decode_stored_membership(bytes) {
                assert_sound(stored.membership());
                let again =
                    wire::decode_stored_membership(&wire::encode_stored_membership(&stored));
                assert_eq!(again.expect("a membership"), stored);
            }
        }
        8 => {
            let payload = LogPayload::Membership(Bytes::copy_from_slice(bytes));
            if let Ok(entry) = wire::entry(RaftLogPosition::default(), payload) {
                let (at, payload) = wire::payload(entry.clone());
                assert_eq!(wire::entry(at, payload).expect("an entry"), entry);
            }
        }
        9 => {
            proto::HelloRequest::decode(bytes)?;
            proto::EnlistRequest::decode(bytes)?;
        }
        10 => heartbeat(&proto::HeartbeatRequest::decode(bytes)?),
        11 => {
            let message = proto::HeartbeatResponse::decode(bytes)?;
            if let Ok(outcome) = wire::heartbeat_outcome_from(message.clone()) {
                let again = wire::heartbeat_outcome_message(message.id, outcome.clone());
                let again = wire::heartbeat_outcome_from(again);
                assert_eq!(again.expect("an outcome"), outcome);
            }
        }
        12 => forwarded(proto::ProposeRequest::decode(bytes)?.command),
        _ => {
            let message = proto::ProposeResponse::decode(bytes)?;
            if let Ok(reply) = decode_reply(&message.outcome, &message.object) {
                let (outcome, object) = encode_reply(&reply);
                let again = decode_reply(&outcome, &object);
                assert_eq!(again.expect("a reply"), reply);
            }
        }
    }
    Ok(())
}

/// Checks that a command that a follower forwarded can be applied after the leader has set its
/// time.
fn forwarded(command: Bytes) {
    let now = Time(1_700_000_000_000);
    if let Ok(stamped) = answer_followers::stamp_command(command, FeatureLevel::SUPPORTED, now) {
        let read = PartlyDecodedLogCommand::read(&stamped).expect("a command");
        if read.level() <= FeatureLevel::SUPPORTED {
            assert_eq!(read.decode().expect("a command").time, now);
        }
    }
}

fn append(message: proto::AppendRequest) {
    let Ok(request) = wire::append_from(message) else {
        return;
    };
    for entry in &request.entries {
        if let EntryPayload::Membership(membership) = &entry.payload {
            assert_sound(membership);
        }
        let (at, payload) = wire::payload(entry.clone());
        let kept = wire::entry(at, payload).expect("an entry");
        assert_eq!(kept, *entry, "as the log keeps it");
    }
    let again = wire::append_from(wire::append_message(request.clone())).expect("a request");
    assert_eq!(again.vote, request.vote);
    assert_eq!(again.prev_log_id, request.prev_log_id);
    assert_eq!(again.entries, request.entries);
    assert_eq!(again.leader_commit, request.leader_commit);
}

fn heartbeat(message: &proto::HeartbeatRequest) {
    match wire::heartbeat_from(message) {
        Ok(request) => {
            assert!(request.entries.is_empty(), "entries come elsewhere");
            let expected = proto::HeartbeatRequest {
                write_delay_ms: 0,
                ..*message
            };
            assert_eq!(wire::heartbeat_message(message.id, &request), expected);
        }
        Err(_) => assert_eq!(message.vote, None),
    }
}

fn vote(message: Option<quorid_state::proto::Vote>) {
    if let Ok(vote) = wire::vote_from(message) {
        assert_eq!(
            wire::vote(wire::log_vote(&vote)),
            vote,
            "as the log keeps it"
        );
        let again: Result<RaftVote, MalformedPeerMessage> =
            wire::vote_from(Some(wire::vote_message(&vote)));
        assert_eq!(again.expect("a vote"), vote);
    }
}

fn snapshot_head(head: proto::SnapshotHead) {
    vote(head.vote);
    if let Ok(meta) = wire::snapshot_meta_from(head.meta) {
        assert_sound(meta.last_membership.membership());
        let again = wire::snapshot_meta_from(Some(wire::snapshot_meta_message(&meta)));
        assert_eq!(again.expect("a head"), meta);
    }
}

/// Checks that every voter in a cluster membership is a member with an address.
fn assert_sound(membership: &RaftMembership) {
    for voter in membership.voter_ids() {
        assert!(membership.get_node(&voter).is_some(), "voter {voter}");
    }
}

/// Checks an answer of another server to a greeting: this server forms a new cluster only with a
/// server that has the same list of initial servers and belongs to no cluster.
fn hello(answer: &proto::HelloResponse) {
    let config = config();
    match bootstrap::check(&config, &config.initial_servers[1], answer) {
        Ok(bootstrap::PeerState::Empty) => {
            assert_eq!(answer.initial_servers, config.initial_messages());
            assert!(!answer.formed && answer.cluster_id.is_empty());
        }
        Ok(bootstrap::PeerState::Pending(why)) => assert_ne!(why, ""),
        Ok(bootstrap::PeerState::Member(_)) => assert!(answer.formed),
        Err(refused) => assert!(refused.hint().is_some()),
    }
}

fn config() -> ClusterNodeConfig {
    let server = |number: u8| NamedServer {
        name: format!("s{number}"),
        peer_address: format!("s{number}:7401"),
        client_address: format!("s{number}:7400"),
    };
    ClusterNodeConfig {
        own: server(1),
        initial_servers: vec![server(1), server(2)],
        join: false,
        form_alone: false,
        is_test_server: false,
        supports: FeatureLevel::SUPPORTED,
        raise_level_after: Duration::ZERO,
        data_dir: "/data".into(),
        disk_reserve_bytes: 0,
        timing: RaftTimingPreset::Lan.timing(),
        checkpoint_interval: Duration::from_secs(1),
        compare_interval: Duration::from_secs(30),
        snapshot_after_entries: 1,
        log_keep_entries: 1,
        write_timeout: Duration::from_secs(1),
        store: StateStoreOptions::default(),
        log: LogOptions::default(),
    }
}

/// Initial inputs for the fuzzer: a message of each kind between servers, with all of its fields.
pub fn seeds() -> Vec<Vec<u8>> {
    let vote = wire::vote(StoredRaftVote {
        term: 3,
        candidate: 1,
        committed: true,
    });
    let log_id = |index| wire::log_id(RaftLogPosition { term: 3, index });
    let entry = |index, payload| RaftEntry::new(log_id(index), payload);
    let heartbeat = RaftAppendRequest {
        vote,
        prev_log_id: Some(log_id(6)),
        entries: Vec::new(),
        leader_commit: Some(log_id(5)),
    };
    let request = RaftAppendRequest {
        vote,
        prev_log_id: Some(log_id(6)),
        entries: vec![
            entry(7, EntryPayload::Blank),
            entry(
                8,
                EntryPayload::Normal(EncodedLogCommand(Bytes::from_static(b"command"))),
            ),
            entry(9, EntryPayload::Membership(membership())),
        ],
        leader_commit: Some(log_id(5)),
    };
    let result = |result| seed(1, &wire::append_result_message(result));
    let vote_message = Some(wire::vote_message(&vote));
    let last = Some(wire::log_id_message(&log_id(9)));
    let stored = StoredMembership::new(Some(log_id(9)), membership());
    let head = snapshot_head_of(vote, log_id(9));
    let (_, kept) = wire::payload(entry(9, EntryPayload::Membership(membership())));
    let LogPayload::Membership(kept) = kept else {
        unreachable!("the entry is a membership");
    };
    let creation = creation();
    let reply = MemoryState::new().execute(Revision(1), &creation);
    let (outcome, object) = encode_reply(&reply);
    let command = encode_command(&creation).into();
    vec![
        seed(0, &wire::append_message(request)),
        result(Ok(Some(log_id(9)))),
        result(Err(AppendError::Conflict {
            log_id: log_id(4),
            hint: None,
        })),
        result(Err(AppendError::HigherVote(vote))),
        seed(
            2,
            &proto::VoteRequest {
                vote: vote_message,
                last_log_id: last,
                leadership_transfer: true,
            },
        ),
        seed(
            3,
            &proto::VoteResponse {
                vote: vote_message,
                vote_granted: true,
                last_log_id: last,
            },
        ),
        seed(
            4,
            &proto::TransferLeaderRequest {
                from_leader: vote_message,
                to: 2,
                last_log_id: last,
            },
        ),
        seed(
            5,
            &proto::HelloResponse {
                name: "s2".to_owned(),
                format_version: ROW_FORMATS.newest,
                initial_servers: config().initial_messages(),
                ..proto::HelloResponse::default()
            },
        ),
        seed(
            5,
            &proto::HelloResponse {
                name: "s2".to_owned(),
                cluster_id: "c".to_owned(),
                server_id: 2,
                format_version: ROW_FORMATS.newest,
                formed: true,
                asker_id: 1,
                leader_id: 2,
                level: FeatureLevel::SUPPORTED.0,
                ..proto::HelloResponse::default()
            },
        ),
        seed(6, &head),
        [vec![7], wire::encode_stored_membership(&stored)].concat(),
        [&[8], kept.as_ref()].concat(),
        seed(10, &wire::heartbeat_message(7, &heartbeat)),
        seed(11, &wire::heartbeat_outcome_message(7, Ok(Some(log_id(6))))),
        seed(12, &proto::ProposeRequest { command }),
        seed(13, &proto::ProposeResponse { outcome, object }),
    ]
}

fn creation() -> Command {
    let name = Username::parse("ana").expect("a login name");
    let full_name = FullName::parse("Ana").expect("a real name");
    let operation = Operation::Create {
        id: ObjectId::from_bytes([1; 16]),
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&name),
            AttributeEdit::full_name(&full_name),
        ],
        verifier: None,
        members: Vec::new(),
    };
    log_entries::command(1, operation)
}

/// A joint Raft membership of three voters and a learner, as during the replacement of a voter.
pub(super) fn membership() -> RaftMembership {
    let server = |id: u64| {
        let server = NamedServer {
            name: format!("s{id}"),
            client_address: format!("s{id}:7400"),
            peer_address: format!("s{id}:7401"),
        };
        let level = FeatureLevel::SUPPORTED;
        (id, RaftMember { server, level })
    };
    let configs = vec![[1, 2].into(), [1, 3].into()];
    let members: BTreeMap<u64, RaftMember> = (1..=4).map(server).collect();
    RaftMembership::new(configs, members).expect("every voter is a member")
}

/// The first message of a snapshot transfer. `last` is the id of the last log entry in the
/// snapshot.
pub(super) fn snapshot_head_of(vote: RaftVote, last: RaftLogId) -> proto::SnapshotHead {
    let meta = RaftSnapshotMetadata {
        last_log_id: Some(last),
        last_membership: StoredMembership::new(Some(last), membership()),
    };
    proto::SnapshotHead {
        vote: Some(wire::vote_message(&vote)),
        meta: Some(wire::snapshot_meta_message(&meta)),
        format_version: ROW_FORMATS.newest,
        level: FeatureLevel::SUPPORTED.0,
    }
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("peer_messages", check, seeds);
}

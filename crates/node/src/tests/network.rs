//! Tests of messages to a server that refuses connections or does not answer.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::stream;
use openraft::{
    errors::RPCError,
    network::{RPCOption, RaftNetworkFactory as _, v2::RaftNetworkV2 as _},
    raft::{AppendError, ConflictHint, VoteRequest},
};
use parking_lot::Mutex;
use quorid_net::{named_server::NamedServer, tls::PeerTlsClientConfig};
use quorid_runtime::{
    revoked::RevocationList,
    seams::{BoxFuture, BoxedIo, CallerThreadExecutor, ConnectionListener, Network},
};
use quorid_storage::{LogPayload, RaftLogPosition, StoredRaftVote};
use rustls::{RootCertStore, crypto::ring};
use tokio::{
    io::{DuplexStream, duplex},
    sync::watch,
    time::{Instant, timeout},
};

use crate::{
    RaftTimingPreset,
    election::succession::Succession,
    membership::member_registry::MemberRegistry,
    peer::{
        dialer::PeerDialer,
        network::PeerClientFactory,
        standing_channels::Lane,
        wire::{self, proto::ClockRequest},
    },
    types::{RaftAppendRequest, RaftMember},
};

/// A simulated network that refuses all connections, and counts the attempts.
#[derive(Default)]
struct RefusingTestNetwork(AtomicU64);

impl Network for RefusingTestNetwork {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }

    fn bind<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

/// A simulated network on which connections are never completed. It counts the attempts.
#[derive(Default)]
struct UnresponsiveTestNetwork(AtomicU64);

impl Network for UnresponsiveTestNetwork {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Box::pin(std::future::pending())
    }

    fn bind<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

/// A simulated network whose servers accept connections, and never answer on them.
#[derive(Default)]
struct StalledTestNetwork(Mutex<Vec<DuplexStream>>);

impl Network for StalledTestNetwork {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        let (client, server) = duplex(4096);
        self.0.lock().push(server);
        let client: BoxedIo = Box::new(client);
        Box::pin(async { Ok(client) })
    }

    fn bind<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

const OPTION: Duration = Duration::from_millis(100);

/// Creates a sender of messages on a network where no server can be reached.
pub(super) fn refusing() -> PeerClientFactory {
    peers(&Arc::new(RefusingTestNetwork::default()))
}

fn peers(network: &Arc<impl Network>) -> PeerClientFactory {
    #[expect(deprecated, reason = "the other provider takes much longer to build")]
    let tls = rustls::ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports TLS 1.2 and 1.3")
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth();
    let network: Arc<dyn Network> = Arc::clone(network) as _;
    let tls = PeerTlsClientConfig {
        config: watch::Sender::new(Arc::new(tls)).subscribe(),
        revoked: RevocationList::default(),
        denied: watch::Sender::new(None),
    };
    let dialer = PeerDialer::new(network, tls, OPTION);
    let roll = Arc::new(MemberRegistry::new(1, None));
    let succession = Succession::new(RaftTimingPreset::Lan.timing(), Arc::default());
    PeerClientFactory::new(
        dialer,
        Arc::new(CallerThreadExecutor),
        roll,
        OPTION,
        Arc::new(succession),
    )
}

fn member() -> RaftMember {
    let server = NamedServer {
        name: "n2".to_owned(),
        client_address: "n2:7400".to_owned(),
        peer_address: "n2:7401".to_owned(),
    };
    RaftMember {
        server,
        ..RaftMember::default()
    }
}

/// Creates an append request with one blank entry at index `first`. The request names `prev` as the
/// index of the previous entry.
fn request(prev: u64, first: u64) -> RaftAppendRequest {
    let at = |index| RaftLogPosition { term: 1, index };
    RaftAppendRequest {
        vote: wire::vote(StoredRaftVote {
            term: 1,
            candidate: 1,
            committed: true,
        }),
        prev_log_id: Some(wire::log_id(at(prev))),
        entries: vec![wire::entry(at(first), LogPayload::Blank).expect("an entry")],
        leader_commit: None,
    }
}

/// Creates an append request without entries, as a heartbeat.
fn heartbeat() -> RaftAppendRequest {
    RaftAppendRequest {
        entries: Vec::new(),
        ..request(5, 6)
    }
}

#[tokio::test(start_paused = true)]
async fn each_heartbeat_tries_once_to_reach_a_server() {
    let network = Arc::new(RefusingTestNetwork::default());
    let mut connection = peers(&network).new_heartbeat_client(2, &member()).await;
    for tries in 1..=3 {
        let option = RPCOption::new(OPTION);
        let outcome = connection.append_entries(heartbeat(), option).await;
        assert!(matches!(outcome, Err(RPCError::Unreachable(_))));
        assert_eq!(network.0.load(Ordering::Relaxed), tries);
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_attempt_continues_after_the_time_out_of_a_vote() {
    let network = Arc::new(UnresponsiveTestNetwork::default());
    let mut connection = peers(&network).new_client(2, &member()).await;
    let request = VoteRequest {
        vote: heartbeat().vote,
        last_log_id: None,
        leadership_transfer_from: None,
    };
    for _ in 0..3 {
        let option = RPCOption::new(OPTION / 4);
        let outcome = connection.pre_vote(request.clone(), option).await;
        assert!(matches!(outcome, Err(RPCError::Timeout(_))));
        assert_eq!(network.0.load(Ordering::Relaxed), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_handshake_with_a_stalled_server_gets_the_unused_time_for_connecting() {
    let peers = peers(&Arc::new(StalledTestNetwork::default()));
    let dialer = peers.standing().dialer();
    let began = Instant::now();
    let certificate = dialer.certificate(&member().server).await;
    let error = certificate.expect_err("no answer");
    assert_eq!(error.kind(), io::ErrorKind::TimedOut, "{error}");
    assert_eq!(began.elapsed(), dialer.connects_within());
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_uses_the_standing_connections_and_opens_no_other() {
    let network = Arc::new(UnresponsiveTestNetwork::default());
    let mut peers = peers(&network);
    // All calls together take less time than an attempt to connect.
    let moment = OPTION / 10;
    for lane in [Lane::Votes, Lane::Heartbeats, Lane::Entries] {
        let mut client = peers.standing_client(lane, 2, &member().server);
        let _silence = timeout(moment, client.clock(ClockRequest {})).await;
    }
    assert_eq!(network.0.load(Ordering::Relaxed), 3);

    let option = RPCOption::new(OPTION);
    let mut heartbeats = peers.new_heartbeat_client(2, &member()).await;
    let mut entries = peers.new_client(2, &member()).await;
    let vote = VoteRequest {
        vote: heartbeat().vote,
        last_log_id: None,
        leadership_transfer_from: None,
    };
    let _silence = timeout(moment, entries.vote(vote, option.clone())).await;
    let _silence = timeout(
        moment,
        heartbeats.append_entries(heartbeat(), option.clone()),
    )
    .await;
    let first = stream::iter([request(5, 6)]);
    let _silence = timeout(moment, entries.stream_append(first, option)).await;
    assert_eq!(network.0.load(Ordering::Relaxed), 3);
}

#[tokio::test(start_paused = true)]
async fn heartbeats_and_entries_use_separate_connections() {
    let network = Arc::new(RefusingTestNetwork::default());
    let mut heartbeats = peers(&network).new_heartbeat_client(2, &member()).await;
    let mut entries = peers(&network).new_client(2, &member()).await;
    let option = RPCOption::new(OPTION);
    let with_entries = heartbeats.append_entries(request(5, 6), option.clone());
    assert!(matches!(with_entries.await, Err(RPCError::Network(_))));
    let alone = entries.append_entries(heartbeat(), option);
    assert!(matches!(alone.await, Err(RPCError::Network(_))));
    assert_eq!(network.0.load(Ordering::Relaxed), 0);
}

#[test]
fn a_conflict_tells_the_leader_where_the_log_of_the_follower_ends() {
    let log_id = |index| wire::log_id(RaftLogPosition { term: 1, index });
    let conflict = |last: Option<u64>| AppendError::Conflict {
        log_id: log_id(900),
        hint: last.map(|last| ConflictHint::new(vec![log_id(5), log_id(last)])),
    };
    for (sent, received) in [(Some(7), Some(7)), (None, None), (Some(u64::MAX), None)] {
        let message = wire::append_result_message(Err(conflict(sent)));
        let result = wire::append_result_from(message).expect("a valid response");
        assert_eq!(result, Err(conflict(received)));
    }
}

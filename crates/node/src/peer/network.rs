//! Sends the messages of the Raft engine to other servers, by gRPC over mutual TLS. Replication,
//! heartbeats, snapshots and votes each use a separate connection, so that none delays another.
//! Read barriers also have a separate connection (`ask_voters`).
//!
//! `Lane` selects the connection for entries, heartbeats or votes, and `StandingChannels` keeps
//! those connections open.

mod answers;

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::Poll,
    time::Duration,
};

use futures_util::{Stream, StreamExt as _, stream};
use openraft::{
    OptionalSend,
    base::{BoxFuture, BoxStream},
    errors::{
        NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout as RpcTimeout,
        Unreachable,
    },
    network::{
        RPCOption, RPCTypes, RaftNetworkFactory, stream_append_sequential, v2::RaftNetworkV2,
    },
    raft::{
        SnapshotResponse, TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};
use prost::Message as _;
use quorid_net::named_server::NamedServer;
use quorid_runtime::seams::Executor;
use tokio::time::{Instant, timeout};
use tonic::{
    Code, Request, Status,
    metadata::MetadataValue,
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

use self::answers::{AppendResponses, RequestCount};
use super::{
    dialer::{KEEP_ALIVE, PeerDialer},
    standing_channels::{Lane, StandingChannels},
    wire::{
        self,
        proto::{self, peer_client::PeerClient},
    },
};
use crate::{
    election::succession::Succession,
    membership::member_registry::MemberRegistry,
    replication::{lag::followers::FollowerLags, send_heartbeats::HeartbeatSender},
    snapshot::{
        RaftSnapshotData,
        send_snapshot::{
            SNAPSHOT_PING_TIMEOUT, SNAPSHOT_STEP_TIMEOUT, snapshot_head, snapshot_parts, stalled,
        },
    },
    start::bootstrap::status_text,
    types::{
        RaftAppendRequest, RaftMember, RaftSnapshot, RaftStreamAppendResult, RaftVote, TypeConfig,
    },
};

/// Maximum size of a message between servers, in bytes. The largest batch of log entries is much
/// smaller.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// The longest timeout of a transfer. It lets a message of 1 MiB cross a link of 70 kbit/s.
const RETRY_TIMEOUT_MAX: Duration = Duration::from_secs(120);

/// A replication stream that has worked for this many timeout periods returns to the usual timeout.
const RESET_TIMEOUT_AFTER: u32 = 8;

/// Header of each gRPC call between members of the cluster. The header has an encoded
/// [`Introduction`](proto::Introduction), by which the receiver checks the sender.
pub(crate) const INTRODUCTION_HEADER: &str = "quorid-introduction-bin";

/// Adds the header that introduces this server to each gRPC call to another member.
#[derive(Clone)]
pub(crate) struct IdentityInterceptor {
    registry: Arc<MemberRegistry>,
    to: u64,
}

impl Interceptor for IdentityInterceptor {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let introduction = self.registry.introduction(self.to).encode_to_vec();
        let value = MetadataValue::from_bytes(&introduction);
        request
            .metadata_mut()
            .insert_bin(INTRODUCTION_HEADER, value);
        Ok(request)
    }
}

/// Creates the gRPC clients with which the Raft engine calls other servers.
#[derive(Clone)]
pub(crate) struct PeerClientFactory {
    standing: StandingChannels,
    threads: Arc<dyn Executor>,
    registry: Arc<MemberRegistry>,
    /// Time after which a follower with an unanswered request counts as unreachable.
    time_limit: Duration,
    announced_commit: AnnouncedCommit,
    followers: Arc<FollowerLags>,
    succession: Arc<Succession>,
}

/// The highest log index that this server has reported as committed to any follower. From then on,
/// a follower may show the effect of that entry to its clients. Clones share the same value.
#[derive(Clone, Default)]
pub(crate) struct AnnouncedCommit(Arc<AtomicU64>);

impl AnnouncedCommit {
    /// Records the commit index in an append request that is about to be sent.
    fn note(&self, message: &RaftAppendRequest) {
        if let Some(committed) = message.leader_commit {
            self.0.fetch_max(committed.index, Ordering::SeqCst);
        }
    }

    /// The highest commit index that this server has sent to any follower.
    pub(crate) fn index(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }
}

impl PeerClientFactory {
    /// `time_limit` is the time after which a follower with an unanswered request counts as
    /// unreachable. It is longer than the Raft engine's time-out for heartbeats, because the
    /// follower's disk may be slow.
    pub(crate) fn new(
        dialer: PeerDialer,
        threads: Arc<dyn Executor>,
        registry: Arc<MemberRegistry>,
        time_limit: Duration,
        succession: Arc<Succession>,
    ) -> Self {
        Self {
            standing: StandingChannels::new(dialer, Arc::clone(&registry)),
            threads,
            registry,
            time_limit,
            announced_commit: AnnouncedCommit::default(),
            followers: Arc::new(FollowerLags::new(time_limit)),
            succession,
        }
    }

    /// The members of the cluster, and the log entries and votes that each one is known to have
    /// acknowledged.
    pub(crate) fn registry(&self) -> &Arc<MemberRegistry> {
        &self.registry
    }

    /// The highest commit index that this server has sent to any follower.
    pub(crate) fn sent_commit_index(&self) -> &AnnouncedCommit {
        &self.announced_commit
    }

    /// The lag that each follower has reported in its last heartbeat response.
    pub(crate) fn followers(&self) -> &Arc<FollowerLags> {
        &self.followers
    }

    /// The connections to other voters that are kept open for a failover.
    pub(crate) fn standing(&self) -> &StandingChannels {
        &self.standing
    }

    /// Thread pool in which snapshots are read and written.
    pub(crate) fn threads(&self) -> &Arc<dyn Executor> {
        &self.threads
    }

    /// `server` with the peer address at which the member is now, which differs if it has moved.
    fn locate(&self, target: u64, server: &NamedServer) -> NamedServer {
        NamedServer {
            peer_address: self.registry.address_of(target, server),
            ..server.clone()
        }
    }

    /// Creates a client for calls to another server. It uses a separate connection, which is opened
    /// at the first call.
    pub(crate) fn client(&self, target: u64, server: &NamedServer) -> PeerGrpcClient {
        self.bulk_client(target, server, KEEP_ALIVE)
    }

    /// Like [`client`](Self::client), for transfers that may fill a slow link. A ping then waits
    /// behind the data, so it needs a longer timeout.
    pub(crate) fn bulk_client(
        &self,
        target: u64,
        server: &NamedServer,
        ping_timeout: Duration,
    ) -> PeerGrpcClient {
        let channel = self.standing.new_channel(target, server, ping_timeout);
        self.client_over(channel, target)
    }

    /// Creates a client that uses a connection which is kept open.
    pub(crate) fn standing_client(
        &self,
        lane: Lane,
        target: u64,
        server: &NamedServer,
    ) -> PeerGrpcClient {
        let server = self.locate(target, server);
        self.client_over(self.standing.channel(lane, target, &server), target)
    }

    fn introduced_client(&self, channel: Channel, to: u64) -> PeerGrpcClient {
        let registry = Arc::clone(&self.registry);
        PeerClient::with_interceptor(channel, IdentityInterceptor { registry, to })
    }

    /// Creates a client for messages of up to [`MESSAGE_BYTES_MAX`].
    fn client_over(&self, channel: Channel, target: u64) -> PeerGrpcClient {
        self.introduced_client(channel, target)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Creates a client that uses the connection which is kept open for votes. Other small calls,
    /// such as greetings and status requests, share that connection.
    pub(crate) fn vote_client(&self, target: u64, server: &NamedServer) -> PeerGrpcClient {
        self.introduced_client(self.standing.channel(Lane::Votes, target, server), target)
    }

    /// Server id of this server.
    pub(crate) fn this(&self) -> u64 {
        self.registry.id()
    }

    fn connection(&self, lane: Lane, target: u64, server: &NamedServer) -> RaftPeerClient {
        RaftPeerClient {
            client: self.standing_client(lane, target, server),
            heartbeats: None,
            retry_timeout: None,
            server: server.clone(),
            target,
            peers: self.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for PeerClientFactory {
    type Network = RaftPeerClient;

    async fn new_client(&mut self, target: u64, member: &RaftMember) -> RaftPeerClient {
        self.connection(Lane::Entries, target, &member.server)
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &RaftMember) -> RaftPeerClient {
        let mut connection = self.connection(Lane::Heartbeats, target, &member.server);
        connection.heartbeats = Some(HeartbeatSender::new(connection.client.clone()));
        connection
    }
}

/// The Raft engine's client for calls to one other server.
pub(crate) struct RaftPeerClient {
    client: PeerGrpcClient,
    /// Stream of heartbeats to the follower, if the Raft engine uses this client for heartbeats.
    heartbeats: Option<HeartbeatSender>,
    /// Longer timeout for responses and pings, set after a transfer has timed out. `None` while the
    /// default timeouts apply.
    retry_timeout: Option<Duration>,
    server: NamedServer,
    target: u64,
    peers: PeerClientFactory,
}

/// gRPC client for calls to another member. It adds the header that introduces this server to each
/// call.
pub(crate) type PeerGrpcClient = PeerClient<InterceptedService<Channel, IdentityInterceptor>>;

pub(crate) type RaftRpcError = RPCError<TypeConfig>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum VoteKind {
    /// Asks whether the server would grant a vote, without starting an election.
    PreVote,
    Vote,
}

impl RaftPeerClient {
    /// Awaits a gRPC call for at most `time_limit`. `action` names the call in a timeout error.
    async fn call<T>(
        &self,
        action: RPCTypes,
        time_limit: Duration,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> Result<T, RaftRpcError> {
        match timeout(time_limit, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(rpc_error(&status)),
            Err(_) => Err(RPCError::Timeout(self.timed_out(action, time_limit))),
        }
    }

    /// Name and current addresses of the server that this client calls.
    fn server(&self) -> NamedServer {
        self.peers.locate(self.target, &self.server)
    }

    fn vote_client(&self) -> PeerGrpcClient {
        self.peers.vote_client(self.target, &self.server())
    }

    /// The client for a new stream of append requests. After a timeout, it uses a new connection
    /// whose pings may take longer.
    fn append_client(&self) -> PeerGrpcClient {
        let Some(retry_timeout) = self.retry_timeout else {
            return self.client.clone();
        };
        let ping_timeout = retry_timeout.max(KEEP_ALIVE);
        self.peers
            .bulk_client(self.target, &self.server, ping_timeout)
    }

    fn timed_out(&self, action: RPCTypes, after: Duration) -> RpcTimeout<TypeConfig> {
        RpcTimeout {
            action,
            id: self.peers.this(),
            target: self.target,
            timeout: after,
        }
    }

    /// Requests a vote or a pre-vote from the other server, and records a granted vote in the
    /// member registry.
    async fn ask_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
        kind: VoteKind,
    ) -> Result<VoteResponse<TypeConfig>, RaftRpcError> {
        // Do not begin another election while the one in which this server last voted may still
        // succeed.
        if kind == VoteKind::PreVote && self.peers.succession.awaits_result() {
            let why = "the last election may still succeed";
            return Err(RPCError::Network(NetworkError::from_string(why)));
        }
        let message = proto::VoteRequest {
            vote: Some(wire::vote_message(&request.vote)),
            last_log_id: request.last_log_id.as_ref().map(wire::log_id_message),
            leadership_transfer: request.leadership_transfer_from.is_some(),
        };
        let mut client = self.vote_client();
        let time_limit = option.soft_ttl();
        let answer = if kind == VoteKind::PreVote {
            self.call(RPCTypes::Vote, time_limit, client.pre_vote(message))
                .await
        } else {
            // Wait longer than for a pre-vote: the voter must sync its vote first, and a late vote
            // still counts until the next election begins.
            let time_limit = time_limit + 4 * self.peers.time_limit;
            self.call(RPCTypes::Vote, time_limit, client.vote(message))
                .await
        };
        // A connection whose calls keep timing out is replaced.
        match &answer {
            Ok(_) => self.peers.standing.record_answer(&self.server()),
            Err(RPCError::Timeout(_)) => self.peers.standing.record_time_out(&self.server()),
            Err(_) => {}
        }
        let response = answer?;
        let vote = wire::vote_from(response.vote)?;
        if kind == VoteKind::Vote && response.vote_granted {
            self.peers
                .registry
                .note_vote(self.target, request.vote.leader_id.term);
        }
        let last = response.last_log_id.map(wire::log_id_from);
        Ok(VoteResponse::new(vote, last, response.vote_granted))
    }
}

/// Encodes append requests, and records the commit index that each one announces. Counts them in
/// `sent` and notes their end, so that `AppendResponses` can tell whether a response is missing.
fn counted_requests(
    requests: impl Stream<Item = RaftAppendRequest> + Send + 'static,
    sent: Arc<RequestCount>,
    announced_commit: AnnouncedCommit,
) -> impl Stream<Item = proto::AppendRequest> + Send + 'static {
    let sent_at_end = Arc::clone(&sent);
    requests
        .inspect(move |request| {
            announced_commit.note(request);
            sent.requests.fetch_add(1, Ordering::Relaxed);
        })
        .map(wire::append_message)
        .chain(stream::poll_fn(move |_| {
            sent_at_end.is_finished.store(true, Ordering::Relaxed);
            Poll::Ready(None)
        }))
}

/// The timeout with which to retry a transfer that exceeded `timeout`.
fn lengthen(timeout: Duration) -> Duration {
    (2 * timeout).min(RETRY_TIMEOUT_MAX)
}

/// Converts the gRPC error of a call to another server into an error of the Raft engine. The engine
/// pauses before it calls an unreachable server again, and retries at once after other errors.
pub(crate) fn rpc_error(status: &Status) -> RaftRpcError {
    let unreachable_codes = [
        Code::Unavailable,
        Code::FailedPrecondition,
        Code::PermissionDenied,
        Code::Unknown,
    ];
    if unreachable_codes.contains(&status.code()) {
        RPCError::Unreachable(Unreachable::from_string(status))
    } else {
        RPCError::Network(NetworkError::from_string(status))
    }
}

impl From<wire::MalformedPeerMessage> for RaftRpcError {
    fn from(malformed: wire::MalformedPeerMessage) -> Self {
        Self::Network(NetworkError::from_string(malformed))
    }
}

impl RaftNetworkV2<TypeConfig> for RaftPeerClient {
    type SnapshotData = RaftSnapshotData;

    /// Sends a heartbeat. Log entries are sent only by `stream_append`.
    async fn append_entries(
        &mut self,
        rpc: RaftAppendRequest,
        _option: RPCOption,
    ) -> Result<RaftStreamAppendResult, RaftRpcError> {
        let Some(heartbeats) = &mut self.heartbeats else {
            let what = "entries are sent as a stream over a separate connection";
            return Err(RPCError::Network(NetworkError::from_string(what)));
        };
        self.peers.announced_commit.note(&rpc);
        let followers = &self.peers.followers;
        let response = heartbeats.ask(&rpc, followers.write_delay()).await;
        let (outcome, lag) = response.inspect_err(|_| followers.forget(self.target))?;
        followers.record(self.target, lag);
        Ok(outcome)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<BoxStream<'s, Result<RaftStreamAppendResult, RaftRpcError>>, RaftRpcError>,
    >
    where
        S: Stream<Item = RaftAppendRequest> + OptionalSend + Unpin + 'static,
    {
        // A client for heartbeats sends them one at a time, through `append_entries`.
        if self.heartbeats.is_some() {
            return stream_append_sequential(self, input, option);
        }
        Box::pin(async move {
            let sent = Arc::new(RequestCount::default());
            let announced_commit = self.peers.announced_commit.clone();
            let requests = counted_requests(input, Arc::clone(&sent), announced_commit);
            let mut client = self.append_client();
            let time_limit = self
                .peers
                .time_limit
                .max(self.retry_timeout.unwrap_or_default());
            let opens_within = time_limit + self.peers.standing.dialer().connects_within();
            let open = client.append_stream(requests);
            let responses = self
                .call(RPCTypes::AppendEntries, opens_within, open)
                .await?;
            let reader = AppendResponses {
                responses,
                sent,
                received: 0,
                time_limit,
            };
            // Pass each response to the engine, and adjust `retry_timeout` for the next stream.
            let opened = Instant::now();
            // The state of `unfold` becomes `None` after the last response, which ends the stream.
            let answers = stream::unfold(Some((self, reader)), move |state| async move {
                let (peer_client, mut reader) = state?;
                let began = Instant::now();
                let answer = reader.next(peer_client).await?;
                if opened.elapsed() >= RESET_TIMEOUT_AFTER * time_limit {
                    // The stream has lasted, so it and the next one get the usual timeout.
                    peer_client.retry_timeout = None;
                    reader.time_limit = peer_client.peers.time_limit;
                } else if answer.is_err() {
                    // A new stream that timed out may just be slow, so retry with a longer timeout.
                    // Either the response or a ping can time out, so the shorter limit counts.
                    let has_timed_out = began.elapsed() >= time_limit.min(KEEP_ALIVE);
                    peer_client.retry_timeout = has_timed_out.then(|| lengthen(time_limit));
                }
                // After an error or a refused request, the Raft engine opens a new stream of append
                // requests.
                let should_continue = matches!(answer, Ok(Ok(_)));
                Some((answer, should_continue.then_some((peer_client, reader))))
            });
            Ok(answers.boxed())
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RaftRpcError> {
        self.ask_vote(rpc, option, VoteKind::Vote).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RaftRpcError> {
        self.ask_vote(rpc, option, VoteKind::PreVote).await
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let RaftSnapshotData::Outgoing(reader) = snapshot.snapshot else {
            let what = "the engine sent a snapshot that was not prepared for sending";
            return Err(StreamingError::Network(NetworkError::from_string(what)));
        };
        let head =
            snapshot_head(&vote, &snapshot.meta, &reader).map_err(NetworkError::from_string)?;
        let revision = snapshot.meta.last_log_id.map_or(0, |last| last.index);
        tracing::info!(to = self.target, revision, "sending a snapshot");
        let progress = Arc::new(AtomicU64::new(0));
        let parts = snapshot_parts(
            head,
            *reader,
            Arc::clone(&self.peers.threads),
            Arc::clone(&progress),
        );
        let ping_timeout = self.retry_timeout.unwrap_or(SNAPSHOT_PING_TIMEOUT);
        let mut client = self
            .peers
            .bulk_client(self.target, &self.server, ping_timeout);
        let began = Instant::now();
        let send = client.install_snapshot(parts);
        tokio::select! {
            sent = send => match sent {
                Ok(response) => {
                    let vote = wire::vote_from(response.into_inner().vote)
                        .map_err(NetworkError::from_string)?;
                    Ok(SnapshotResponse::new(vote))
                }
                Err(status) => {
                    // A slow failure may be a ping that waited behind the data, so the retry allows
                    // more time. Immediate failures, as with a server that is down, are not logged:
                    // they would flood the log.
                    if began.elapsed() >= ping_timeout {
                        self.retry_timeout = Some(lengthen(ping_timeout));
                        tracing::warn!(
                            event = "snapshot_failed",
                            "sending a snapshot to {} failed: {}",
                            self.server.name,
                            status_text(&status)
                        );
                    }
                    Err(StreamingError::Unreachable(Unreachable::from_string(status)))
                }
            },
            closed = cancel => Err(StreamingError::Closed(closed)),
            () = stalled(progress) => {
                let timeout = self.timed_out(RPCTypes::InstallSnapshot, SNAPSHOT_STEP_TIMEOUT);
                Err(StreamingError::Timeout(timeout))
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RaftRpcError> {
        let message = proto::TransferLeaderRequest {
            from_leader: Some(wire::vote_message(request.from_leader())),
            to: *request.to_node_id(),
            last_log_id: request.last_log_id().map(wire::log_id_message),
        };
        let mut client = self.vote_client();
        let call = client.transfer_leader(message);
        let response = self
            .call(RPCTypes::TransferLeader, option.soft_ttl(), call)
            .await?;
        if response.accepted {
            return Ok(Ok(()));
        }
        let actual = wire::vote_from(response.vote)?;
        Ok(Err(TransferLeaderError::VoteChanged {
            expected: *request.from_leader(),
            actual,
        }))
    }
}

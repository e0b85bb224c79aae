//! The gRPC service that other servers of the cluster call. It answers questions about this server
//! at any time, and messages of the Raft engine once the engine runs.

pub(crate) mod handlers;

use std::{
    fmt::Display,
    sync::{Arc, OnceLock},
};

use prost::Message as _;
use quorid_directory::FeatureLevel;
use quorid_runtime::seams::{Clock, Executor, Seams};
use quorid_state::DirectoryStore;
use quorid_storage::{DurableRaftLog, ServerIdentity};
use tonic::{Request, Status, metadata::MetadataMap};

use super::{
    network::{INTRODUCTION_HEADER, MESSAGE_BYTES_MAX},
    wire::{
        self,
        proto::{
            self,
            peer_server::{Peer, PeerServer},
        },
    },
};
use crate::{
    ClusterNodeConfig, RaftNode,
    election::{
        leader_contact::LeaderContact, leader_death::LeaderDeathDetector, succession::Succession,
    },
    forwarding::answer_followers::WeakNode,
    membership::{levels::LevelHold, member_registry::MemberRegistry},
    reads::last_vote::LastVote,
    replication::{disk_space::DiskMonitor, divergence::DivergenceDetector, lag::LagTracker},
    start::own_identity::{FormedCluster, IdentityStore},
    types::{RaftEngine, current_members},
};

/// Name of the calling server in its TLS certificate. The listener of the peer port checks the
/// certificate and adds the name to the extensions of each request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerCertificateName(pub String);

/// The gRPC service that other servers of the cluster call. Clones share the same state.
#[derive(Clone)]
pub struct PeerService {
    pub(crate) local: Arc<LocalState>,
}

/// This server's state as a member. It exists before the Raft engine does, because other servers
/// already call during startup.
pub(crate) struct LocalState {
    name: String,
    /// This server's name and addresses, as in its configuration.
    own: proto::InitialServer,
    initial_servers: Vec<proto::InitialServer>,
    /// The highest feature level that this server supports.
    supports: FeatureLevel,
    pub(crate) level_hold: LevelHold,
    pub(crate) identity: Arc<IdentityStore>,
    pub(crate) last_vote: Arc<LastVote>,
    pub(crate) succession: Arc<Succession>,
    pub(crate) contact: Arc<LeaderContact>,
    pub(crate) deaths: LeaderDeathDetector,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) registry: Arc<MemberRegistry>,
    pub(crate) disk_space: Arc<DiskMonitor>,
    running: OnceLock<RunningRaftEngine>,
    /// The running node, which executes requests that followers forward for their own clients. Set
    /// once the node is complete.
    node: OnceLock<WeakNode>,
}

/// The parts that messages of other Raft engines need.
pub(crate) struct RunningRaftEngine {
    pub(crate) raft: RaftEngine,
    pub(crate) store: Arc<DirectoryStore>,
    pub(crate) threads: Arc<dyn Executor>,
    divergence: DivergenceDetector,
    /// Locked while a snapshot is received and installed, so that only one is received at a time.
    pub(crate) snapshot_lock: Arc<tokio::sync::Mutex<()>>,
}

impl PeerService {
    pub(crate) fn new(
        config: &ClusterNodeConfig,
        seams: &Seams,
        identity: Option<ServerIdentity>,
    ) -> Self {
        let disk = Arc::clone(&seams.disk);
        // The mark is a random number that identifies this start of the server.
        let mut mark = [0; 8];
        seams.entropy.fill(&mut mark);
        let last_vote = Arc::default();
        let registry = MemberRegistry::new(u64::from_ne_bytes(mark), identity.as_ref());
        let identity = IdentityStore::new(config.own.name.clone(), disk, identity);
        let lag = Arc::new(LagTracker::new(config.timing));
        let local = Arc::new(LocalState {
            registry: Arc::new(registry),
            name: config.own.name.clone(),
            own: wire::initial_server_message(&config.own),
            initial_servers: config.initial_messages(),
            supports: config.supports,
            level_hold: LevelHold::begin(config.raise_level_after),
            identity: Arc::new(identity),
            succession: Arc::new(Succession::new(config.timing, Arc::clone(&last_vote))),
            last_vote,
            contact: Arc::new(LeaderContact::new(lag)),
            deaths: LeaderDeathDetector::default(),
            clock: Arc::clone(&seams.clock),
            disk_space: Arc::new(DiskMonitor::new(Arc::clone(&seams.disk), config)),
            running: OnceLock::new(),
            node: OnceLock::new(),
        });
        Self { local }
    }

    /// The gRPC service that the server offers at its peer port.
    #[must_use]
    pub fn service(&self) -> PeerServer<impl Peer> {
        PeerServer::new(self.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Reports that a connection from the server with this name was closed. The listener of the
    /// peer port calls this. If the other server is the leader, its process may have ended.
    pub fn connection_ended(&self, name: &str) {
        self.local.deaths.connection_ended(name);
    }

    /// Starts answering messages from the Raft engines of other servers. Call it once.
    pub(crate) fn open(
        &self,
        raft: RaftEngine,
        log: Arc<dyn DurableRaftLog>,
        store: Arc<DirectoryStore>,
        threads: Arc<dyn Executor>,
    ) {
        let divergence = DivergenceDetector {
            log,
            store: Arc::clone(&store),
            registry: Arc::clone(&self.local.registry),
        };
        let running = RunningRaftEngine {
            divergence,
            raft,
            store,
            threads,
            snapshot_lock: Arc::default(),
        };
        let set = self.local.running.set(running);
        assert!(set.is_ok(), "a node is started once");
    }

    /// Starts answering requests that followers forward for their own clients. Call it once.
    pub(crate) fn attach_node(&self, node: &RaftNode) {
        let set = self.local.node.set(node.downgrade());
        assert!(set.is_ok(), "a node is started once");
    }

    /// Checks the caller like [`Self::engine`], and returns the node that executes the request.
    /// Fails while the node is starting or after it has stopped; it does not check leadership.
    fn node_for<T>(&self, request: &Request<T>) -> Result<RaftNode, Status> {
        self.engine(request)?;
        let node = self.local.node.get().and_then(WeakNode::upgrade);
        node.ok_or_else(|| Status::failed_precondition("this server is starting or has stopped"))
    }

    /// Checks that a call about cluster secrets comes from a known member, and returns the node
    /// that executes it. The general check of callers is too weak here: a server that is still
    /// being added accepts any server certificate of the cluster's CA.
    fn node_for_secrets<T>(&self, request: &Request<T>) -> Result<RaftNode, Status> {
        let (running, from) = self.engine(request)?;
        let members = current_members(&running.raft);
        let member = members.membership().get_node(&from);
        if member.map(|member| member.server.name.as_str()) != caller_name(request) {
            return Err(Status::failed_precondition(
                "only members may exchange secrets",
            ));
        }
        self.node_for(request)
    }

    /// Fails if a request is meant for a server with another name.
    fn check_addressee(&self, name: &str) -> Result<(), Status> {
        if name == self.local.name {
            return Ok(());
        }
        let why = format!("this is server {}, not {name}", self.local.name);
        Err(Status::failed_precondition(why))
    }

    /// The servers with which this one would form a cluster; none while it waits to be added.
    fn initial_servers(&self) -> &[proto::InitialServer] {
        if self.local.identity.has_found_formed() {
            &[]
        } else {
            &self.local.initial_servers
        }
    }

    /// Records that a cluster exists if a member calls this server while it has no identity. Only
    /// members send an introduction. It names the id under which the caller knows this server
    /// (`to`), so this server was a member and has lost its data.
    fn note_caller(&self, metadata: &MetadataMap) {
        let identity = &self.local.identity;
        let has_no_identity = identity.known().is_none();
        if has_no_identity && let Ok(caller) = introduction(metadata) {
            identity.note_formed(FormedCluster {
                cluster_id: caller.cluster_id,
                former_id: Some(caller.to),
            });
        }
    }

    /// Returns the Raft engine and the server id of the caller. Returns an error if the caller is
    /// no member of the cluster, or if the message is meant for another server.
    fn engine<T>(&self, request: &Request<T>) -> Result<(&RunningRaftEngine, u64), Status> {
        let Some(running) = self.local.running.get() else {
            self.note_caller(request.metadata());
            return Err(Status::unavailable("this server is still starting"));
        };
        let caller = introduction(request.metadata())?;
        let name = caller_name(request)
            .ok_or_else(|| Status::permission_denied("a server certificate is required"))?;
        let admitted = self.local.registry.admit(&caller, name);
        admitted.map_err(|why| Status::failed_precondition(why.to_string()))?;
        Ok((running, caller.from))
    }
}

/// The name in the certificate of the calling server.
fn caller_name<T>(request: &Request<T>) -> Option<&str> {
    let PeerCertificateName(name) = request.extensions().get()?;
    Some(name)
}

/// Decodes the request header in which another server introduces itself.
pub(crate) fn introduction(metadata: &MetadataMap) -> Result<proto::Introduction, Status> {
    let header = metadata.get_bin(INTRODUCTION_HEADER);
    let bytes = header.and_then(|value| value.to_bytes().ok());
    let bytes = bytes.ok_or_else(|| {
        Status::invalid_argument("the call has no valid quorid-introduction-bin header")
    })?;
    proto::Introduction::decode(bytes).or_invalid()
}

/// Converts errors to gRPC status codes for the calling server.
pub(crate) trait IntoGrpcStatus<T> {
    /// Converts an error into the gRPC status `INVALID_ARGUMENT`: the caller's request is wrong.
    fn or_invalid(self) -> Result<T, Status>;
    /// Converts an error into the gRPC status `INTERNAL`: the server has a bug or a disk error.
    fn or_internal(self) -> Result<T, Status>;
    /// Converts an error into the gRPC status `UNAVAILABLE`: the Raft engine has stopped.
    fn or_unavailable(self) -> Result<T, Status>;
}

impl<T, E: Display> IntoGrpcStatus<T> for Result<T, E> {
    fn or_invalid(self) -> Result<T, Status> {
        self.map_err(|error| Status::invalid_argument(error.to_string()))
    }

    fn or_internal(self) -> Result<T, Status> {
        self.map_err(|error| Status::internal(error.to_string()))
    }

    fn or_unavailable(self) -> Result<T, Status> {
        self.map_err(|error| Status::unavailable(error.to_string()))
    }
}

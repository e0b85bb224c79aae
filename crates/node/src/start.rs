//! Startup of a server: opens its data directory, finds its cluster and starts the Raft engine.
//!
//! `become_member` has the steps in order: `open_data`, `prepare_state` and `start_engine`.
//!
//! *Old data* is a state below the oldest feature level that this version serves. The other members
//! may then still run a release with which this one cannot share a cluster.

pub(crate) mod bootstrap;
pub(crate) mod fetch_state;
pub(crate) mod new_cluster;
mod old_data;
pub(crate) mod own_identity;
pub(crate) mod start_refusal;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use openraft::errors::{InitializeError, RaftError};
use quorid_directory::FeatureLevel;
use quorid_net::tls::PeerTlsClientConfig;
use quorid_oidc::ClusterSecret;
use quorid_runtime::seams::{BoxFuture, Seams};
use quorid_state::DirectoryStore;
use quorid_storage::{
    DurableRaftLog, Fault, IntoStorageFault as _, RaftLogPosition, RaftLogSummary, ServerIdentity,
};
use tokio::{sync::watch, task::JoinSet};
use tracing::{info, warn};

use self::{own_identity::IdentityStore, start_refusal::StartRefusal};
use super::{
    ClusterNodeConfig, NodeInner, NodeParts, ObservedCluster, RaftNode,
    cluster::watch_cluster,
    election::{compare_clocks, handover, leader_death, leader_silence, stall},
    forwarding::{answer_followers::WeakNode, leader_channel::LeaderChannel},
    membership::{
        joint_consensus,
        member_registry::{DurableProgress, OwnIdentity},
    },
    metrics::{Pick as _, RoleWatch},
    peer::{
        dialer::PeerDialer,
        greetings,
        network::PeerClientFactory,
        peer_service::{LocalState, PeerService},
    },
    reads::{
        read_barrier::ReadBarrier,
        read_lease::{self, Leases},
    },
    replication::{
        compare_sums, disk_space, log_scrub, log_store::RaftLogStore, state_machine::StateMachine,
    },
    secrets::{
        secret_store::{self, ClusterSecretStore},
        share_secrets,
    },
    tasks,
    types::{RaftEngine, RaftMember},
};

/// Reason why a server did not start.
#[derive(Debug, thiserror::Error)]
pub enum ServerStartError {
    /// The server must not start with this data directory or configuration.
    #[error(transparent)]
    Refused(#[from] StartRefusal),
    /// The server did not start because of a disk error or a bug.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// The feature level of the directory is higher than the highest one that this version of the
    /// server supports.
    #[error(
        "the directory is at feature level {level}, but this version of quorid supports {supports} \
         at most"
    )]
    Level {
        /// Feature level of the directory, which this version of the server does not support.
        level: FeatureLevel,
        /// The highest feature level that this server supports.
        supports: FeatureLevel,
    },
    /// The server's state is damaged or missing, its log is too short to restore the state, and the
    /// server knows no other member.
    #[error(
        "this server's state is damaged or missing, its log begins after entry {purged}, and it \
         knows of no other server that could have the state"
    )]
    StateGone {
        /// Log index of the last entry that was removed from the beginning of the log.
        purged: u64,
    },
    /// The server's log is damaged, or the operating system refuses access to it.
    #[error("cannot open the log: {error}")]
    Log {
        /// The damage, or the error of the operating system.
        error: std::io::Error,
        /// Whether the cluster has no other member.
        is_alone: bool,
    },
}

impl ServerStartError {
    /// Advice for a server whose state neither its log nor another server can replace.
    pub const RESTORE_ADVICE: &str = "move the data directory aside and keep it; restore a backup with quorid \
        restore; if the old directory has a cluster-secrets file, copy it into the new one as cluster-secrets.copy";

    /// Advice for the admin of the server that did not start.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Refused(refused) => refused.hint(),
            Self::Fault(_) => None,
            Self::Level { .. } => Some("install the version that the other servers run".to_owned()),
            Self::StateGone { .. } => Some(Self::RESTORE_ADVICE.to_owned()),
            Self::Log { error, is_alone } => {
                Some(quorid_storage::remedy(error, *is_alone).to_owned())
            }
        }
    }
}

/// A server during startup. It already answers greetings of other servers. The peer port must be
/// open before [`start`](Self::start) is awaited, because the servers wait for each other.
pub struct StartingClusterNode {
    is_empty: bool,
    config: ClusterNodeConfig,
    seams: Seams,
    /// TLS configuration for connections to other servers.
    peer_tls: PeerTlsClientConfig,
    service: PeerService,
}

/// The content of the data directory, after it has passed the checks at startup.
struct OpenedData {
    identity: ServerIdentity,
    /// The members with which this server begins the log, if it forms a new cluster.
    initial_members: Option<BTreeMap<u64, RaftMember>>,
    log: Arc<dyn DurableRaftLog>,
    /// The log's summary at the time when it was opened.
    log_summary: RaftLogSummary,
    /// Whether the log had neither an entry nor a vote when it was opened.
    is_log_empty: bool,
    store: Arc<DirectoryStore>,
    secrets: Vec<Arc<ClusterSecret>>,
}

impl StartingClusterNode {
    /// Reads the server's identity (cluster id and server id) from its disk, if it has one.
    pub fn new(
        config: ClusterNodeConfig,
        seams: Seams,
        peer_tls: PeerTlsClientConfig,
    ) -> Result<Self, Fault> {
        let identity = seams
            .disk
            .identity()
            .or_fault("reading the server's identity")?;
        let is_empty = identity.is_none();
        let service = PeerService::new(&config, &seams, identity);
        Ok(Self {
            is_empty,
            config,
            seams,
            peer_tls,
            service,
        })
    }

    /// Whether the server belonged to no cluster when it started.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.is_empty
    }

    /// The gRPC service that other servers of the cluster call.
    #[must_use]
    pub fn peer_service(&self) -> PeerService {
        self.service.clone()
    }

    /// Finds an existing cluster or forms a new one, and starts this server as a member. Waits for
    /// the other servers without a time-out.
    pub fn start(self) -> BoxFuture<'static, Result<RaftNode, ServerStartError>> {
        // The box keeps the compilation of the whole engine in this crate.
        Box::pin(self.become_member())
    }

    async fn become_member(self) -> Result<RaftNode, ServerStartError> {
        let Self { config, seams, .. } = &self;
        let local = &self.service.local;
        // The limit for connecting to another server, and for its responses.
        let peer_timeout = Duration::from_millis(config.timing.election_max_ms);
        let dialer = PeerDialer::new(
            Arc::clone(&seams.network),
            self.peer_tls.clone(),
            peer_timeout,
        );
        let data = self.open_data(&dialer).await?;
        let identity = &data.identity;
        let registry = &local.registry;
        // Count this start on disk, together with its mark: a random number that identifies it.
        let starts = local.identity.begin(registry.mark())?;
        // From here on, calls to other members carry this server's id and progress.
        registry.begin(OwnIdentity {
            cluster_id: identity.cluster_id.clone(),
            id: identity.server_id,
            server: config.own.clone(),
            starts,
            durable: progress_reader(Arc::clone(&data.log), Arc::clone(&data.store), local),
        });
        let peers = PeerClientFactory::new(
            dialer,
            Arc::clone(&seams.threads),
            Arc::clone(registry),
            peer_timeout,
            Arc::clone(&local.succession),
        );
        bootstrap::check_address(config, identity, &peers).await?;
        let engine_config = config
            .engine(&identity.cluster_id)
            .validate()
            .or_fault("configuring the engine")?;
        let may_have_old_data = self.prepare_state(&data, &peers).await?;
        self.start_engine(data, peers, engine_config, may_have_old_data)
            .await
    }

    /// Opens the log, finds this server's cluster, and opens the state. Fails if the server must
    /// not start with this data.
    async fn open_data(&self, dialer: &PeerDialer) -> Result<OpenedData, ServerStartError> {
        let Self { config, seams, .. } = self;
        let local = &self.service.local;
        let known = local.identity.known().clone();
        let has_identity = known.is_some();
        let is_alone = known.is_some_and(|identity| identity.is_alone());
        // The log and the state are opened in the thread pool. Reading a long log, or checking or
        // compacting a large state, may take so long that the service manager would consider a
        // blocked main thread dead.
        let disk = Arc::clone(&seams.disk);
        let options = config.log.clone();
        let log = seams.threads.run_in_pool(move || disk.open_log(&options));
        let log = log
            .await?
            .map_err(|error| ServerStartError::Log { error, is_alone })?;
        let log_summary = log.state();
        let is_log_empty = log_summary.last.is_none() && log_summary.vote.is_none();
        if !has_identity && !is_log_empty {
            return Err(StartRefusal::IdentityGone.into());
        }
        // Find this server's cluster id and server id. An empty server waits here until it forms a
        // cluster or is added to one.
        let enlistment = bootstrap::find_cluster(
            &local.identity,
            config,
            dialer,
            &*seams.entropy,
            is_log_empty,
        )
        .await?;
        let identity = enlistment.identity;

        // Open the state, and read the cluster secrets.
        let disk = Arc::clone(&seams.disk);
        let options = config.store.clone();
        let open = move || fetch_state::open(&disk, &options);
        let store = Arc::new(seams.threads.run_in_pool(open).await??);
        store.register_revocations(&self.peer_tls.revoked)?;
        let disk = Arc::clone(&seams.disk);
        let read = move || secret_store::read(&*disk);
        let secrets = seams.threads.run_in_pool(read).await?;

        // Only a state that has applied an entry is checked for its feature level.
        let level = store.level()?;
        let supports = config.supports;
        if store.durable().applied.is_some() && level > supports {
            return Err(ServerStartError::Level { level, supports });
        }
        if let Some(last) = log_summary.last {
            let checkpoint = store.durable().applied.map_or(0, |at| at.index);
            let last_log = last.index;
            info!(
                event = "opened",
                checkpoint,
                last_log,
                "opened the data directory: checkpoint at revision {checkpoint}, log up to entry \
                 {last_log}"
            );
        }
        // Do not start if the log has lost entries or votes that this server acknowledged.
        StartRefusal::check_log(&identity, &log_summary, &store.durable())?;
        warn_of_repeated_replay(&local.identity, &log_summary, &store)?;
        Ok(OpenedData {
            identity,
            initial_members: enlistment.initial_members,
            log,
            log_summary,
            is_log_empty,
            store,
            secrets,
        })
    }

    /// Makes the state, the log and the vote ready for the Raft engine. Returns whether the server
    /// may have old data.
    async fn prepare_state(
        &self,
        data: &OpenedData,
        peers: &PeerClientFactory,
    ) -> Result<bool, ServerStartError> {
        let config = &self.config;
        let local = &self.service.local;
        let identity = &data.identity;
        // Fetch the state from another member if the log cannot restore it. The log and the vote
        // must be adjusted to a fetched state (`truncate_superseded`, `raise_vote`) before the
        // engine starts.
        let complete_state =
            fetch_state::complete(config, identity, &data.log_summary, &data.store, peers);
        tokio::select! {
            completed = complete_state => completed?,
            // If this server was removed or has lost data, no member will send it a snapshot, so
            // the startup fails instead of waiting.
            refused = local.registry.wait_membership_end() => return Err(refused.into()),
        }
        fetch_state::truncate_superseded(&*data.log, &data.store)
            .await
            .or_fault("truncating the log")?;
        let may_have_old_data =
            match old_data::stored_level(&data.store, &data.log, &self.seams.threads).await? {
                Some(level) => level < config.oldest_served(),
                // The state will come from an existing cluster, which may have any level.
                None => config.join || local.identity.has_found_formed(),
            };
        if may_have_old_data {
            old_data::check_peers(config, identity, peers.standing().dialer()).await?;
        }
        fetch_state::raise_vote(&*data.log, &data.store, identity.server_id)
            .await
            .or_fault("saving a vote")?;
        Ok(may_have_old_data)
    }

    /// Starts the Raft engine, lets the other servers call it, and starts the background tasks.
    async fn start_engine(
        self,
        data: OpenedData,
        peers: PeerClientFactory,
        engine_config: openraft::Config,
        may_have_old_data: bool,
    ) -> Result<RaftNode, ServerStartError> {
        let Self {
            config,
            seams,
            service,
            ..
        } = self;
        let OpenedData {
            identity,
            initial_members,
            log,
            is_log_empty,
            store,
            secrets,
            ..
        } = data;
        let local = &service.local;
        let fault = watch::Sender::new(None);
        let log_store = RaftLogStore::new(
            Arc::clone(&log),
            Arc::clone(&local.last_vote),
            Arc::clone(local.contact.tracker()),
            Arc::clone(&seams.threads),
            fault.clone(),
        );
        let synced_index = log_store.synced_index().clone();
        let leases = Leases::new(Arc::clone(&seams.clock));
        leases.opened(&store)?;
        let state_machine = StateMachine::new(
            Some(log_store.clone()),
            Arc::clone(&store),
            Arc::clone(&seams.threads),
            synced_index,
            config.supports,
            Arc::clone(&leases),
        );
        let checkpoints = state_machine.checkpoints().clone();
        let raft = RaftEngine::new(
            identity.server_id,
            Arc::new(engine_config),
            peers.clone(),
            log_store,
            state_machine,
        )
        .await
        .or_fault("starting the engine")?;
        // As the leader, this server learns the progress of its followers from the engine.
        local.registry.follow(raft.clone());
        // From here on, the peer service answers the Raft messages of other servers.
        service.open(
            raft.clone(),
            Arc::clone(&log),
            Arc::clone(&store),
            Arc::clone(&seams.threads),
        );

        if is_log_empty && let Some(members) = initial_members {
            form(&raft, &identity.cluster_id, members).await?;
        }
        let secrets = ClusterSecretStore::new(
            Arc::clone(&seams.disk),
            Arc::clone(&seams.threads),
            secrets,
            store.current_secret(),
            fault.clone(),
        );
        let (role, role_filter) = RoleWatch::new(&raft);
        let parts = Arc::new(NodeParts {
            config,
            raft,
            role,
            store,
            log,
            checkpoints,
            disk: seams.disk,
            threads: seams.threads,
            peers,
            local: Arc::clone(local),
            secrets: Arc::new(secrets),
            leases,
            own_clock: Default::default(),
            round_trips: Default::default(),
            checksums: Default::default(),
            damaged_log_files: Default::default(),
            membership_lock: Default::default(),
            fault,
        });
        let node = RaftNode::run(parts, role_filter, &identity.cluster_id, may_have_old_data);
        // From here on, it also answers the requests that followers forward.
        service.attach_node(&node);
        Ok(node)
    }
}

/// Warns if several starts in a row have ended before they applied the log beyond the same
/// checkpoint. A process that is killed for lack of memory cannot say so itself.
fn warn_of_repeated_replay(
    identity: &IdentityStore,
    log: &RaftLogSummary,
    store: &DirectoryStore,
) -> Result<(), Fault> {
    let checkpoint = store.durable().applied.map_or(0, |at| at.index);
    if log.last.is_none_or(|last| last.index <= checkpoint) {
        return Ok(());
    }
    let earlier_starts = identity.note_replay(checkpoint)?;
    if earlier_starts >= 2 {
        warn!(
            event = "replay_repeated",
            checkpoint,
            "the last {earlier_starts} starts ended before the server had applied the log beyond \
             revision {checkpoint}; this is normal while no majority is available; if the server \
             ran out of memory, give it more for one start, or copy the data directory to a larger \
             host and run this command there: quorid recover"
        );
    }
    Ok(())
}

/// Returns a function that reads how far this server's log and votes are on disk. The log up to a
/// checkpoint counts as present, even if its entries were removed.
fn progress_reader(
    log: Arc<dyn DurableRaftLog>,
    store: Arc<DirectoryStore>,
    local: &LocalState,
) -> Box<dyn Fn() -> DurableProgress + Send + Sync> {
    let last_vote = Arc::clone(&local.last_vote);
    // Term of the last Raft vote that the server gave before this start.
    let term_at_start = log.state().vote.map_or(0, |vote| vote.term);
    Box::new(move || {
        let log = log.state();
        let applied = store.durable().applied;
        let index = |at: Option<RaftLogPosition>| at.map_or(0, |at| at.index);
        let term_of = |at: Option<RaftLogPosition>| at.map_or(0, |at| at.term);
        let vote_term = last_vote.persisted_term().max(term_at_start);
        // The term of the last log entry counts, up to the term of the last vote, because that
        // entry may be committed although this server has not learned it, or has forgotten it in a
        // crash.
        let log_term = term_of(log.last).min(vote_term);
        DurableProgress {
            term: vote_term,
            last_index: index(log.last).max(index(applied)),
            committed: index(applied),
            entry_term: log_term.max(term_of(applied)),
        }
    })
}

/// Starts the Raft log of a new cluster with its initial members.
async fn form(
    raft: &RaftEngine,
    cluster_id: &str,
    members: BTreeMap<u64, RaftMember>,
) -> Result<(), ServerStartError> {
    info!(
        event = "forming",
        cluster_id,
        "forming the cluster with {} servers",
        members.len()
    );
    match raft.initialize(members).await {
        // `NotAllowed` is no failure: this server had already started the new cluster's log before
        // a crash, and another server has become the leader since.
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(Fault::new("beginning the log", error).into()),
    }
}

impl RaftNode {
    /// Starts the background tasks. `role_filter` is the future that keeps `parts.role` up to date.
    /// It completes when the engine stops, which is how `watch_engine` learns of that.
    fn run(
        parts: Arc<NodeParts>,
        role_filter: impl Future<Output = ()> + Send + 'static,
        cluster_id: &str,
        may_have_old_data: bool,
    ) -> Self {
        let metrics = parts.raft.server_metrics().pick(Clone::clone);
        let state = ObservedCluster::from_metrics(cluster_id, &metrics);
        let (state, cluster) = watch::channel(Arc::new(state));
        let (shortage_sender, shortage) = watch::channel(None);
        let mut tasks = JoinSet::new();
        tasks.spawn(watch_cluster(Arc::clone(&parts), state));
        tasks.spawn(leader_silence::watch_for_silence(Arc::clone(&parts)));
        tasks.spawn(leader_death::watch_for_deaths(Arc::clone(&parts)));
        tasks.spawn(greetings::greet(Arc::clone(&parts)));
        tasks.spawn(tasks::note_members(Arc::clone(&parts)));
        tasks.spawn(tasks::commit_moves(Arc::clone(&parts)));
        tasks.spawn(joint_consensus::complete_changes(Arc::clone(&parts)));
        tasks.spawn(tasks::watch_membership(Arc::clone(&parts)));
        tasks.spawn(tasks::watch_engine(Arc::clone(&parts), role_filter));
        tasks.spawn(tasks::make_checkpoints(Arc::clone(&parts)));
        tasks.spawn(tasks::scrub(Arc::clone(&parts)));
        tasks.spawn(log_scrub::run(Arc::clone(&parts)));
        tasks.spawn(tasks::watch_data_directory(Arc::clone(&parts)));
        tasks.spawn(tasks::watch_state(Arc::clone(&parts)));
        tasks.spawn(compare_clocks::compare(Arc::clone(&parts)));
        tasks.spawn(disk_space::watch_disks(Arc::clone(&parts), shortage_sender));
        tasks.spawn(share_secrets::fetch_current(Arc::clone(&parts)));
        tasks.spawn(compare_sums::compare(Arc::clone(&parts)));
        let leader = LeaderChannel::new(parts.peers.clone(), Arc::clone(&parts.local.last_vote));
        let (barrier, rounds) = ReadBarrier::new(&parts);
        // The task that asks voters runs on a thread for client connections, so that readers on
        // that thread need not wait for another thread.
        tasks.spawn_on(rounds, &parts.threads.connection_runtime());
        // The last tasks need the node, which in turn owns the supervisor of all tasks.
        let inner = Arc::new_cyclic(|node| {
            let weak = || WeakNode(node.clone());
            tasks.spawn(stall::watch(weak()));
            tasks.spawn(handover::yield_if_behind(weak(), cluster.clone()));
            let leases = Arc::clone(&parts.leases);
            tasks.spawn(read_lease::renew(weak(), leases, cluster.clone()));
            let supervisor = tokio::spawn(tasks::supervise(tasks, parts.fault.clone()));
            NodeInner {
                parts,
                is_stalled: Default::default(),
                shortage,
                write_timeout: Default::default(),
                barrier,
                leader,
                guesses: OnceLock::new(),
                calls: OnceLock::new(),
                describe: OnceLock::new(),
                waiters: Arc::default(),
                cluster,
                may_have_old_data,
                supervisor: supervisor.abort_handle(),
            }
        });
        Self { inner }
    }
}

//! Startup of a server: opens its data directory, finds its cluster and starts the Raft engine.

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
use quorid_runtime::seams::{BoxFuture, Clock, Seams};
use quorid_state::DirectoryStore;
use quorid_storage::{
    Disk, DurableRaftLog, Fault, IntoStorageFault as _, RaftLogPosition, RaftLogSummary,
};
use tokio::{sync::watch, task::JoinSet};
use tracing::{info, warn};

use self::{own_identity::OwnServerIdentityStore, start_refusal::StartRefusal};
use super::{
    ClusterNodeConfig, ObservedCluster, RaftNode, RunningRaftNodeInner,
    cluster::{LossTimeouts, watch_cluster},
    election::{
        compare_clocks::{self, LatestClockSkewStatus},
        handover, leader_death, leader_silence, stall,
    },
    forwarding::{answer_followers::WeakRaftNodeHandle, leader_channel::RequestToLeaderForwarder},
    membership::{
        joint_consensus,
        member_registry::{DurableProgress, OwnClusterMemberIdentity},
    },
    metrics::{Pick as _, RoleWatch},
    peer::{
        dialer::PeerDialer, greetings, network::PeerClientFactory, peer_service::PeerService,
        round_trips::RoundTrips,
    },
    reads::{
        last_vote::LastRaftVoteToPersist,
        read_barrier::ReadBarrier,
        read_lease::{self, Leases},
    },
    replication::{
        checkpoints::CheckpointWriter, compare_sums, disk_space, log_scrub,
        log_store::RaftLogStore, state_machine::DirectoryRaftStateMachine,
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
        let Self {
            config,
            seams,
            peer_tls,
            service,
            is_empty: _,
        } = self;
        let revoked = peer_tls.revoked.clone();
        let dialer = PeerDialer::new(
            Arc::clone(&seams.network),
            peer_tls,
            Duration::from_millis(config.timing.election_max_ms),
        );
        let known = service.identity().known().clone();
        let (has_identity, is_alone) = (
            known.is_some(),
            known.is_some_and(|identity| identity.is_alone()),
        );
        // The log and the state are opened in the thread pool. Reading a long log, or checking or
        // compacting a large state, may take so long that the service manager would consider a
        // blocked main thread dead.
        let (disk, options) = (Arc::clone(&seams.disk), config.log.clone());
        let log = seams.threads.run_in_pool(move || disk.open_log(&options));
        let log = log
            .await?
            .map_err(|error| ServerStartError::Log { error, is_alone })?;
        let state = log.state();
        let empty = state.last.is_none() && state.vote.is_none();
        if !has_identity && !empty {
            return Err(StartRefusal::IdentityGone.into());
        }
        let start =
            bootstrap::find_cluster(service.identity(), &config, &dialer, &*seams.entropy, empty)
                .await?;
        let identity = start.identity;
        let (disk, options) = (Arc::clone(&seams.disk), config.store.clone());
        let open = move || fetch_state::open(&disk, &options);
        let store = Arc::new(seams.threads.run_in_pool(open).await??);
        store.register_revocations(&revoked)?;
        let disk = Arc::clone(&seams.disk);
        let read = move || secret_store::read(&*disk);
        let secrets = seams.threads.run_in_pool(read).await?;
        let (level, supports) = (store.level()?, config.supports);
        if store.durable().applied.is_some() && level > supports {
            return Err(ServerStartError::Level { level, supports });
        }
        if let Some(last) = state.last {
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
        StartRefusal::check_log(&identity, &state, &store.durable())?;
        warn_of_repeated_replay(service.identity(), &state, &store)?;
        let roll = Arc::clone(service.roll());
        roll.begin(OwnClusterMemberIdentity {
            cluster_id: identity.cluster_id.clone(),
            id: identity.server_id,
            server: config.own.clone(),
            starts: service.identity().begin(roll.mark())?,
            kept: progress_reader(
                Arc::clone(&log),
                Arc::clone(&store),
                Arc::clone(service.given()),
            ),
        });
        let network = PeerClientFactory::new(
            dialer,
            Arc::clone(&seams.threads),
            Arc::clone(&roll),
            Duration::from_millis(config.timing.election_max_ms),
            Arc::clone(service.succession()),
        );
        bootstrap::check_address(&config, &identity, &network).await?;
        let engine = config
            .engine(&identity.cluster_id)
            .validate()
            .or_fault("configuring the engine")?;
        let peers = network.clone();
        tokio::select! {
            completed = fetch_state::complete(&config, &identity, &state, &store, &peers) => completed?,
            // If this server was removed or has lost data, no member will send it a snapshot, so
            // the startup fails instead of waiting.
            refused = roll.wait_membership_end() => return Err(refused.into()),
        }
        fetch_state::truncate_superseded(&*log, &store)
            .await
            .or_fault("truncating the log")?;
        let may_have_old_data = match old_data::stored_level(&store, &log, &seams.threads).await? {
            Some(level) => level < config.oldest_served(),
            // The state will come from an existing cluster, which may have any level.
            None => config.join || service.identity().has_found_formed(),
        };
        if may_have_old_data {
            old_data::check_peers(&config, &identity, peers.standing().dialer()).await?;
        }
        fetch_state::raise_vote(&*log, &store, identity.server_id)
            .await
            .or_fault("saving a vote")?;
        let fault = watch::Sender::new(None);
        let log_store = RaftLogStore::new(
            Arc::clone(&log),
            Arc::clone(service.given()),
            Arc::clone(service.leader().tracker()),
            Arc::clone(&seams.threads),
            fault.clone(),
        );
        let flushed = log_store.flushed().clone();
        let (state, threads) = (Arc::clone(&store), Arc::clone(&seams.threads));
        let leases = Leases::new(Arc::clone(&seams.clock));
        leases.opened(&store)?;
        let state_machine = DirectoryRaftStateMachine::new(
            Some(log_store.clone()),
            state,
            threads,
            flushed,
            supports,
            Arc::clone(&leases),
        );
        let checkpoints = state_machine.checkpoints().clone();
        let raft = RaftEngine::new(
            identity.server_id,
            Arc::new(engine),
            network,
            log_store,
            state_machine,
        )
        .await
        .or_fault("starting the engine")?;
        roll.follow(raft.clone());
        service.open(
            raft.clone(),
            Arc::clone(&log),
            Arc::clone(&store),
            Arc::clone(&seams.threads),
        );

        if empty && let Some(members) = start.initial_members {
            form(&raft, &identity.cluster_id, members).await?;
        }
        let engine = Engine {
            raft,
            store,
            log,
            checkpoints,
            disk: seams.disk,
            secrets,
            clock: seams.clock,
            leases,
            fault,
            may_have_old_data,
        };
        Ok(RaftNode::run(
            config,
            engine,
            peers,
            &identity.cluster_id,
            &service,
        ))
    }
}

/// Warns if several starts in a row have ended before they applied the log beyond the same
/// checkpoint. A process that is killed for lack of memory cannot say so itself.
fn warn_of_repeated_replay(
    identity: &OwnServerIdentityStore,
    log: &RaftLogSummary,
    store: &DirectoryStore,
) -> Result<(), Fault> {
    let checkpoint = store.durable().applied.map_or(0, |at| at.index);
    if log.last.is_none_or(|last| last.index <= checkpoint) {
        return Ok(());
    }
    let earlier = identity.note_replay(checkpoint)?;
    if earlier >= 2 {
        warn!(
            event = "replay_repeated",
            checkpoint,
            "the last {earlier} starts ended before the server had applied the log beyond revision \
             {checkpoint}; this is normal while no majority is available; if the server ran out of \
             memory, give it more for one start, or copy the data directory to a larger host and \
             run this command there: quorid recover"
        );
    }
    Ok(())
}

/// Returns a function that reads how far this server's log and votes are on disk. The log up to a
/// checkpoint counts as present, even if its entries were removed.
fn progress_reader(
    log: Arc<dyn DurableRaftLog>,
    store: Arc<DirectoryStore>,
    given: Arc<LastRaftVoteToPersist>,
) -> Box<dyn Fn() -> DurableProgress + Send + Sync> {
    // Term of the last Raft vote that the server gave before this start.
    let term = log.state().vote.map_or(0, |vote| vote.term);
    Box::new(move || {
        let (log, applied) = (log.state(), store.durable().applied);
        let index = |at: Option<RaftLogPosition>| at.map_or(0, |at| at.index);
        let term_of = |at: Option<RaftLogPosition>| at.map_or(0, |at| at.term);
        let term = given.persisted_term().max(term);
        DurableProgress {
            term,
            last_index: index(log.last).max(index(applied)),
            committed: index(applied),
            // The last entry may be committed although this server has not learned it, or has
            // forgotten it in a crash.
            entry_term: term_of(log.last).min(term).max(term_of(applied)),
        }
    })
}

/// The running Raft engine with its log and state storage.
struct Engine {
    raft: RaftEngine,
    store: Arc<DirectoryStore>,
    log: Arc<dyn DurableRaftLog>,
    checkpoints: CheckpointWriter,
    disk: Arc<dyn Disk>,
    /// The cluster secrets that are on the disk.
    secrets: Vec<Arc<ClusterSecret>>,
    clock: Arc<dyn Clock>,
    leases: Arc<Leases>,
    /// Gets the reason why the server cannot continue.
    fault: watch::Sender<Option<Fault>>,
    may_have_old_data: bool,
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
        // This server had already started the new cluster's log before a crash, and another server
        // has become the leader since.
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(Fault::new("beginning the log", error).into()),
    }
}

impl RaftNode {
    fn run(
        config: ClusterNodeConfig,
        engine: Engine,
        peers: PeerClientFactory,
        cluster_id: &str,
        service: &PeerService,
    ) -> Self {
        let Engine {
            raft,
            store,
            log,
            checkpoints,
            disk,
            secrets,
            clock,
            leases,
            fault,
            may_have_old_data,
        } = engine;
        let state =
            ObservedCluster::from_metrics(cluster_id, &raft.server_metrics().pick(Clone::clone));
        let (state, cluster) = watch::channel(Arc::new(state));
        let faults = fault.subscribe();
        let dialer = peers.standing().dialer().clone();
        let threads = Arc::clone(peers.threads());
        let lease = LossTimeouts {
            lease: Duration::from_millis(config.timing.election_max_ms),
            silence: Duration::from_millis(2 * config.timing.election_max_ms),
            every: Duration::from_millis(config.timing.heartbeat_ms),
        };
        let own_clock = Arc::<LatestClockSkewStatus>::default();
        let round_trips = Arc::<RoundTrips>::default();
        let mut tasks = JoinSet::new();
        let (role, role_filter) = RoleWatch::new(&raft);
        tasks.spawn(watch_cluster(
            raft.clone(),
            role.clone(),
            Arc::clone(service.leader()),
            Arc::clone(peers.followers()),
            cluster_id.to_owned(),
            lease,
            state,
        ));
        tasks.spawn(leader_silence::watch_for_silence(
            raft.clone(),
            Arc::clone(service.leader()),
            (lease.lease, lease.every),
            Arc::clone(service.succession()),
            Arc::clone(&own_clock),
            Arc::clone(&round_trips),
        ));
        tasks.spawn(leader_death::watch_for_deaths(
            raft.clone(),
            Arc::clone(service.deaths()),
            Arc::clone(service.leader().tracker()),
            Arc::clone(dialer.network()),
            Arc::clone(service.succession()),
            Arc::clone(&own_clock),
            Arc::clone(&round_trips),
        ));
        tasks.spawn(greetings::greet(
            peers.clone(),
            config.clone(),
            Arc::clone(&round_trips),
        ));
        tasks.spawn(tasks::note_members(
            raft.clone(),
            role.clone(),
            Arc::clone(service.identity()),
            Arc::clone(service.roll()),
            (config.own.clone(), config.compare_interval),
            Arc::clone(&threads),
            fault.clone(),
        ));
        tasks.spawn(tasks::note_moves(
            raft.clone(),
            role.clone(),
            Arc::clone(service.roll()),
        ));
        let changing = Arc::default();
        tasks.spawn(joint_consensus::complete_changes(
            raft.clone(),
            role.clone(),
            Arc::clone(&changing),
        ));
        tasks.spawn(tasks::watch_membership(
            Arc::clone(service.identity()),
            Arc::clone(service.roll()),
            fault.clone(),
        ));
        tasks.spawn(tasks::watch_engine(
            raft.clone(),
            role_filter,
            Arc::clone(&store),
            fault.clone(),
        ));
        tasks.spawn(tasks::make_checkpoints(
            Arc::clone(&store),
            checkpoints.clone(),
            raft.clone(),
            config.checkpoint_interval,
            Arc::clone(&threads),
            fault.clone(),
        ));
        tasks.spawn(tasks::scrub(Arc::clone(&store), Arc::clone(&threads)));
        let damaged_log_files = Arc::default();
        tasks.spawn(log_scrub::run(
            config.compare_interval,
            raft.clone(),
            Arc::clone(&log),
            Arc::clone(&threads),
            Arc::clone(&damaged_log_files),
        ));
        tasks.spawn(tasks::watch_data_directory(
            Arc::clone(&disk),
            Arc::clone(&threads),
            fault.clone(),
        ));
        tasks.spawn(tasks::watch_state(
            Arc::clone(&store),
            Arc::clone(&disk),
            fault.clone(),
        ));
        tasks.spawn(compare_clocks::compare(
            config.compare_interval,
            raft.clone(),
            role,
            clock,
            peers.clone(),
            Arc::clone(&own_clock),
        ));
        let (shortage, shortages) = watch::channel(None);
        tasks.spawn(disk_space::watch_room(
            raft.clone(),
            peers.clone(),
            Arc::clone(service.room()),
            shortage,
        ));
        let secrets = Arc::new(ClusterSecretStore::new(
            Arc::clone(&disk),
            Arc::clone(&threads),
            secrets,
            store.current_secret(),
            fault.clone(),
        ));
        tasks.spawn(share_secrets::fetch_current(
            raft.clone(),
            peers.clone(),
            Arc::clone(&secrets),
        ));
        let compared = Arc::default();
        tasks.spawn(compare_sums::compare(
            config.compare_interval,
            raft.clone(),
            Arc::clone(&store),
            peers.clone(),
            Arc::clone(&compared),
            (disk, fault.clone()),
        ));
        let leader = RequestToLeaderForwarder::new(peers.clone(), Arc::clone(service.given()));
        let (given, asked) = (Arc::clone(service.given()), peers.clone());
        let (barrier, rounds) = ReadBarrier::new(raft.clone(), given, asked, config.timing);
        // The task that asks voters runs on a thread for client connections, so that readers on
        // that thread need not wait for another thread.
        tasks.spawn_on(rounds, &threads.connection_runtime());
        let inner = Arc::new_cyclic(|node| {
            tasks.spawn(stall::watch(WeakRaftNodeHandle(node.clone())));
            tasks.spawn(handover::yield_if_behind(
                WeakRaftNodeHandle(node.clone()),
                cluster.clone(),
            ));
            tasks.spawn(read_lease::renew(
                WeakRaftNodeHandle(node.clone()),
                Arc::clone(&leases),
                cluster.clone(),
            ));
            let supervisor = tokio::spawn(tasks::supervise(tasks, fault)).abort_handle();
            RunningRaftNodeInner {
                write_timeout: Default::default(),
                config,
                raft,
                store,
                log,
                checkpoints,
                threads,
                dialer,
                peers,
                compared,
                damaged_log_files,
                roll: Arc::clone(service.roll()),
                own_clock,
                round_trips,
                own_room: Arc::clone(service.room()),
                shortage: shortages,
                secrets,
                deaths: Arc::clone(service.deaths()),
                contact: Arc::clone(service.leader()),
                barrier,
                leases,
                leader,
                guesses: OnceLock::new(),
                describe: OnceLock::new(),
                logins: OnceLock::new(),
                waiting: Arc::default(),
                cluster,
                changing,
                level_hold: service.level_hold(),
                may_have_old_data,
                fault: faults,
                supervisor,
                is_stalled: Default::default(),
            }
        });
        let node = Self { inner };
        service.lead(&node);
        node
    }
}

//! This server as a member of the cluster: consensus, replication and membership.
//!
//! A command that a client proposes at this server is in the logs of a majority before the caller
//! gets its outcome. Only this crate uses the consensus engine, `openraft`.
//!
//! Each folder has one job, which its root module describes.
//!
//! This crate is internal: its public items may change in any version.
//!
//! A *revision* is the log index of an applied entry. A *checkpoint* makes the applied state
//! durable. A *read lease* lets a server, its *holder*, answer reads without asking the leader.

mod cluster;
mod config;
mod election;
mod forwarding;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod membership;
mod metrics;
mod peer;
mod reads;
mod replication;
pub mod secrets;
mod snapshot;
mod start;
mod tasks;
#[cfg(test)]
mod tests;
mod types;
mod unavailable;

use std::{
    collections::BTreeMap,
    future::Future,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use openraft::{
    RaftMetrics,
    async_runtime::watch::WatchReceiver as _,
    errors::{ClientWriteError, RaftError},
    type_config::alias::WatchReceiverOf,
};
use quorid_directory::{
    Command, CommandReply, FeatureLevel, Impact, PlantedBug, Revision, Schema, StateView as _,
    is_planted,
};
use quorid_runtime::{
    revoked::Issuance,
    seams::{BoxFuture, Executor, wake_in_batch},
    timeout::AdaptiveTimeout,
    traces::{self, TwoStageTraceSpan},
};
use quorid_state::{DirectoryStore, ReadView, encode_command_for};
use quorid_storage::{Disk, DurableRaftLog, Fault};
use tokio::{
    sync::watch,
    task::AbortHandle,
    time::{Instant, timeout, timeout_at},
};
use tracing::{info, warn};

pub use self::{
    cluster::{ClusterMember, ObservedCluster, RaftRole},
    config::{ClusterNodeConfig, RaftTimingPreset, Timing},
    forwarding::{
        forwarded_calls::{ForwardedCall, ForwardedCallHandler},
        leader_channel::{
            AttemptOutcome, ForwardedRequestCounts, PasswordAttempt, ThrottleDecision,
        },
        leader_operations::IfNotLeader,
    },
    membership::{
        addresses,
        changes::{Departure, MembershipError},
    },
    peer::{
        peer_port,
        peer_service::{PeerCertificateName, PeerService},
        peer_status::{PeerStatus, ServerStatusCallback},
        wire::proto::ForwardResponse,
    },
    reads::read_lease::Freshness,
    replication::{
        applied_log::{AppliedEntries, Epoch, HistoryChecksum},
        disk_space::{DiskShortage, DiskSpace},
        readiness::NotReady,
    },
    snapshot::backup::{BackupError, BackupMetadata, StateBackupReader},
    start::{
        ServerStartError, StartingClusterNode,
        bootstrap::new_cluster_id,
        new_cluster::{apply_entries, begin_new_cluster, sole_member},
        start_refusal::StartRefusal,
    },
    tasks::is_panic,
    unavailable::ServerUnavailable,
};
use self::{
    election::compare_clocks::ClockStatus,
    forwarding::{answer_followers::PasswordAttemptCallback, leader_channel::LeaderChannel},
    metrics::{Pick as _, RoleWatch},
    peer::{
        dialer::PeerDialer, network::PeerClientFactory, peer_service::LocalState,
        round_trips::RoundTrips,
    },
    reads::{
        read_barrier::{ReadBarrier, Witness},
        read_lease::Leases,
        revision_waiters::RevisionWaiters,
    },
    replication::{checkpoints::CheckpointWriter, compare_sums::ChecksumStatus},
    secrets::secret_store::ClusterSecretStore,
    types::{ApplyResult, EncodedLogCommand, RaftEngine, TypeConfig},
};

/// The compiled protobuf descriptors of messages between servers and of stored data.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// Status of one server of the cluster, for admins and metrics.
#[derive(Debug, Clone)]
pub struct ServerStatus {
    /// Role of the server in the cluster.
    pub role: RaftRole,
    /// The current Raft term.
    pub term: u64,
    /// Server id of the leader; `None` if the server knows no leader.
    pub leader: Option<u64>,
    /// Index of the last entry in the server's Raft log, committed or not.
    pub last_log: u64,
    /// Log index of the last entry that the server knows to be committed.
    pub committed: u64,
    /// The server's revision: the log index of the last applied entry.
    pub applied: u64,
    /// Time for which the oldest committed entry has been waiting to be applied.
    pub apply_lag: Duration,
    /// Time by which each bulk write is delayed because all followers are behind.
    pub write_delay: Duration,
    /// Whether the server can serve requests promptly.
    pub is_ready: bool,
    /// Index of the last log entry that the server's last checkpoint includes.
    pub checkpoint: u64,
    /// Index of the last entry that was removed from the beginning of the Raft log.
    pub purged: u64,
    /// Number of accounts in the server's state.
    pub accounts: u64,
    /// Number of groups in the server's state.
    pub groups: u64,
    /// Number of deleted accounts and groups that the server can restore.
    pub deleted: u64,
    /// Number of changes in the stored history of the directory.
    pub changes: u64,
    /// Total size of the changes in the stored history, in bytes.
    pub changes_bytes: u64,
    /// Number of large changes of group members that are still being prepared, finished or
    /// discarded in small steps.
    pub staged_changes: u64,
    /// Number of rows of the state that requests and commands have read since the start.
    pub rows_read: u64,
    /// Memory of the search index in bytes.
    pub search_index_bytes: u64,
    /// Size of the Raft log and the directory's state on disk, in bytes.
    pub disk_bytes: u64,
    /// Number of times since the server's start that a connection from the Raft leader closed and
    /// the server then probed the leader's port.
    pub leader_probes: u64,
    /// Number of times since the server's start that the port of the Raft leader refused a probe,
    /// so that the server considered the leader dead.
    pub leader_deaths: u64,
    /// Number of requests that this server has forwarded to the leader for its own clients.
    pub forwarded: ForwardedRequestCounts,
    /// Number of times that the checksum of this server's state was compared with that of another
    /// server.
    pub comparisons: u64,
    /// Number of damaged files that this server has found in its log.
    pub damaged_log_files: u64,
    /// True if the state of any server differed in the last comparison.
    pub differs: bool,
    /// Median difference between this server's clock and the clocks of the other voters, in ms;
    /// positive if this clock is ahead. `None` if no voter answered.
    pub clock_ahead_ms: Option<i64>,
    /// True if the clocks of a majority contradict this server's clock. The server does not lead
    /// while this is true.
    pub clock_is_wrong: bool,
    /// Round-trip time to the farthest other member; `None` in the first seconds, and for a single
    /// server.
    pub round_trip_ms: Option<u64>,
    /// The recommended preset, if this server's timeouts are too short for the round-trip time.
    pub advised_timing: Option<RaftTimingPreset>,
    /// The setting `read_lease`.
    pub read_lease: Duration,
    /// Whether this server holds a read lease, and so answers reads without contacting others.
    pub holds_read_lease: bool,
    /// Free space on the disk of the data directory.
    pub disk: DiskSpace,
    /// Reason why the cluster refuses commands that make the directory larger: too few disks have
    /// free space. `None` while it accepts them.
    pub shortage: Option<Arc<DiskShortage>>,
    /// The feature level of the directory, after the last applied log entry.
    pub level: FeatureLevel,
    /// The highest feature level that this server supports.
    pub supports: FeatureLevel,
    /// Time for which this server still keeps the feature level from rising automatically.
    pub level_hold: Duration,
    /// For each member by server id, the index of the last committed log entry that the member is
    /// known to have. Servers exchange these numbers every second.
    pub acknowledged: BTreeMap<u64, u64>,
}

/// This server as a running member of the cluster. Clones share the same node.
#[derive(Clone)]
pub struct RaftNode {
    inner: Arc<NodeInner>,
}

/// The parts of a node that its requests and its background tasks share.
struct NodeParts {
    config: ClusterNodeConfig,
    raft: RaftEngine,
    /// The engine's metrics about this server's role, the leader and the members.
    role: RoleWatch,
    store: Arc<DirectoryStore>,
    log: Arc<dyn DurableRaftLog>,
    checkpoints: CheckpointWriter,
    disk: Arc<dyn Disk>,
    threads: Arc<dyn Executor>,
    peers: PeerClientFactory,
    /// State that is shared with the service that answers other servers.
    local: Arc<LocalState>,
    secrets: Arc<ClusterSecretStore>,
    leases: Arc<Leases>,
    own_clock: ClockStatus,
    round_trips: RoundTrips,
    checksums: ChecksumStatus,
    damaged_log_files: AtomicU64,
    /// Locked while the cluster's membership is changed, so that only one change runs at a time.
    membership_lock: Arc<tokio::sync::Mutex<()>>,
    /// The reason why the server cannot continue, once there is one.
    fault: watch::Sender<Option<Fault>>,
}

impl NodeParts {
    /// Stops the server, by completing [`RaftNode::fatal`].
    fn fail(&self, fault: Fault) {
        self.fault.send_replace(Some(fault));
    }
}

/// The state that a node's requests use. Background tasks do not keep it alive.
struct NodeInner {
    parts: Arc<NodeParts>,
    /// Set while the state makes no progress although work is waiting (`election/stall.rs`).
    is_stalled: AtomicBool,
    shortage: watch::Receiver<Option<Arc<DiskShortage>>>,
    /// Timeout of a write, which grows after slow writes. With a fixed timeout, a retry would
    /// append its command again and time out as well.
    write_timeout: parking_lot::Mutex<AdaptiveTimeout>,
    barrier: ReadBarrier,
    /// Forwards requests to the leader while this server follows.
    leader: LeaderChannel,
    // The upper layers set these callbacks, which answer requests of other servers.
    /// Counts the password attempts that followers report.
    guesses: OnceLock<PasswordAttemptCallback>,
    calls: OnceLock<ForwardedCallHandler>,
    describe: OnceLock<ServerStatusCallback>,
    /// The readers that wait for a revision.
    waiters: Arc<RevisionWaiters>,
    cluster: watch::Receiver<Arc<ObservedCluster>>,
    may_have_old_data: bool,
    /// The task that runs all other tasks of this node. They end when it is aborted.
    supervisor: AbortHandle,
}

impl RaftNode {
    /// Appends a command to the replicated log. Returns its outcome once the command is on the
    /// disks of a majority and this server has applied it. If the command was executed before,
    /// returns the first outcome.
    pub async fn propose(&self, command: Command) -> Result<CommandReply, ServerUnavailable> {
        self.propose_encoded(self.encode(&command)).await
    }

    fn encode(&self, command: &Command) -> Bytes {
        encode_command_for(command, self.config().oldest_served()).into()
    }

    async fn propose_encoded(&self, command: Bytes) -> Result<CommandReply, ServerUnavailable> {
        // Traces show the write as two stages, which meet when applying began.
        let stages = |applied: &Result<ApplyResult, _>| {
            let applied = applied.as_ref().ok()?;
            Some(TwoStageTraceSpan {
                first: "commit",
                second: "apply",
                boundary: applied.began,
            })
        };
        let applied = traces::split("propose", self.write(command), stages).await?;
        // Servers with a read lease answer reads without asking the leader. So a command is
        // acknowledged only when they all see its result.
        match applied.impact {
            // A leased read may miss logins.
            Impact::Login => {}
            // A deliberate bug, which only the simulation switches on.
            Impact::Answer if is_planted(PlantedBug::RetrySkipsHolders) => {}
            // `Answer` is a rejection or a retry. It changed nothing, but waits too, because its
            // reply may reveal an earlier change.
            Impact::Answer | Impact::Change => self.await_holders().await,
        }
        let no_outcome = || Fault::new("changing the state", "the command has no outcome").into();
        applied.reply.ok_or_else(no_outcome)
    }

    async fn write(&self, command: Bytes) -> Result<ApplyResult, ServerUnavailable> {
        self.check_leader()?;
        let write = self.raft().client_write(EncodedLogCommand(command));
        let write = self.while_leader_known(write, || ServerUnavailable::OutcomeUnknown);
        let timed = self.timed_write(|deadline| timeout_at(deadline, write));
        // After a timeout or the loss of the leader, the command may still be committed.
        let unless_leader_lost = timed.await.map_err(|_| ServerUnavailable::OutcomeUnknown)?;
        let engine_result = unless_leader_lost?;
        let response = engine_result.map_err(|error| self.write_refused(error))?;
        Ok(response.data)
    }

    /// Runs a write with a deadline that grows after slow writes.
    async fn timed_write<F: Future>(&self, write: impl FnOnce(Instant) -> F) -> F::Output {
        let configured = self.config().write_timeout;
        let limit = self.inner.write_timeout.lock().limit(configured);
        let began = Instant::now();
        let result = write(began + limit).await;
        self.inner
            .write_timeout
            .lock()
            .record(configured, began.elapsed());
        result
    }

    /// Returns an error if this server does not lead, or leads without a majority. Callers check
    /// this before expensive work that only the leader does.
    pub fn check_leader(&self) -> Result<(), ServerUnavailable> {
        let state = self.state();
        if state.leads() {
            return Ok(());
        }
        let role = RaftRole::from_state(self.raft().server_metrics().pick(|now| now.state));
        Err(match state.leader {
            None if role == RaftRole::Leader => ServerUnavailable::NoQuorum,
            Some(_) | None => self.not_leader(None),
        })
    }

    /// Runs an operation that needs a majority. Returns the error `no_leader` as soon as this
    /// server knows no leader, so that the client can try another server.
    async fn while_leader_known<T>(
        &self,
        work: impl Future<Output = T>,
        no_leader: impl FnOnce() -> ServerUnavailable,
    ) -> Result<T, ServerUnavailable> {
        let mut cluster = self.cluster();
        let work = async {
            tokio::select! {
                biased;
                done = work => Ok(done),
                _ = cluster.wait_for(|state| state.leader.is_none()) => Err(no_leader()),
            }
        };
        wake_in_batch(work).await
    }

    /// Waits until [`read`](Self::read) shows every change that any server had acknowledged before
    /// this call. Returns an error if this server is not the leader.
    pub async fn read_barrier(&self) -> Result<(), ServerUnavailable> {
        self.read_barrier_with(None).await
    }

    /// Like [`read_barrier`](Self::read_barrier). `witness` is the vote that a follower sent with
    /// its read, which counts as its confirmation of this leader.
    async fn read_barrier_with(&self, witness: Option<Witness>) -> Result<(), ServerUnavailable> {
        self.check_leader()?;
        if is_planted(PlantedBug::ReadSkipsBarrier) {
            return Ok(());
        }
        let pass = self.while_leader_known(self.inner.barrier.pass_with(witness), || {
            ServerUnavailable::NoQuorum
        });
        pass.await?
            .map_err(|error| error.unavailable(|| self.not_leader(None)))
    }

    /// Waits until [`read`](Self::read) shows the effect of every entry that this leader's log had
    /// at the time of the call.
    pub async fn wait_log_applied(&self) -> Result<(), ServerUnavailable> {
        let index = self.read_index(None, /* awaits_holders */ false).await?;
        self.wait_applied(index.last).await
    }

    /// Reason why the cluster refuses commands that make the directory larger: too few disks have
    /// free space. `None` while it accepts them.
    #[must_use]
    pub fn shortage(&self) -> Option<Arc<DiskShortage>> {
        self.inner.shortage.borrow().clone()
    }

    /// Whether this server's own disk has too little free space.
    #[must_use]
    pub fn is_disk_low(&self) -> bool {
        self.parts().local.disk_space.status().is_low
    }

    /// Waits until [`read`](Self::read) shows at least this revision. Returns an error after a
    /// time-out.
    pub async fn wait_applied(&self, wanted: Revision) -> Result<(), ServerUnavailable> {
        let behind = |applied| ServerUnavailable::Behind { wanted, applied };
        let applied = self.applied();
        if applied >= wanted {
            return Ok(());
        }
        // Joining fails if too many readers wait, or if `wanted` is too far ahead to exist.
        let joined = self.inner.waiters.join(wanted, applied);
        let mut reader = joined.ok_or_else(|| behind(applied))?;
        // One task wakes all waiting readers. `start_following` is true if none is running yet.
        if self.inner.waiters.start_following() {
            tokio::spawn(wake_readers(
                self.raft().metrics(),
                Arc::clone(&self.inner.waiters),
            ));
        }
        // Checks again, because the awaited revision may have been applied just before this reader
        // joined the wait queue.
        if self.applied() >= wanted {
            return Ok(());
        }
        match timeout(self.config().write_timeout, reader.woken()).await {
            Ok(true) => Ok(()),
            // Woken without the revision, because this server will apply no more entries.
            Ok(false) => Err(ServerUnavailable::ShuttingDown),
            Err(_elapsed) => Err(behind(self.applied())),
        }
    }

    /// The last revision that this server has applied. [`read`](Self::read) shows this revision or
    /// a later one.
    pub fn applied(&self) -> Revision {
        self.raft().metrics().pick(applied_in)
    }

    /// An upper bound for every revision that this server has exposed to a reader or in a response.
    /// [`applied`](Self::applied) may lag behind it. This does not wait for the disk.
    pub fn written(&self) -> Revision {
        Revision(self.parts().store.last_sum().map_or(0, |(index, _)| index))
    }

    /// Waits until [`read`](Self::read) shows a later revision than this one, without a time-out.
    pub async fn wait_beyond(&self, revision: Revision) -> Result<(), ServerUnavailable> {
        let mut metrics = self.raft().metrics();
        while metrics.pick(applied_in) <= revision {
            if metrics.changed().await.is_err() {
                return Err(ServerUnavailable::ShuttingDown);
            }
        }
        Ok(())
    }

    /// Opens a read transaction on this server's state, which may be behind the leader's.
    pub fn read(&self) -> Result<ReadView, Fault> {
        self.parts().store.read()
    }

    /// Returns true if a TLS certificate is revoked, according to the log entries that this server
    /// has applied.
    #[must_use]
    pub fn has_revoked(&self, certificate: &Issuance) -> bool {
        self.dialer().revoked().is_revoked(certificate)
    }

    /// Computes the digest of the directory's whole state in hexadecimal. Returns it with the
    /// revision of the state.
    pub async fn digest(&self) -> Result<(String, Revision), Fault> {
        let view = self.read()?;
        let work = move || Ok((view.digest_text()?, view.revision()?));
        self.parts().threads.run_in_pool(work).await?
    }

    /// The checksum over all rows of the state at this revision, in hexadecimal. `None` if the
    /// revision is not among the last few thousand.
    pub fn row_sum(&self, revision: Revision) -> Option<String> {
        let sum = self.parts().store.sum_at(revision.0)?;
        Some(sum.to_string())
    }

    /// The current schema: built-in attributes and the attributes that admins have added.
    pub fn schema(&self) -> Schema {
        self.parts().store.schema()
    }

    /// The leader and the members of the cluster, as this server knows them. The receiver is
    /// notified of every change.
    #[must_use]
    pub fn cluster(&self) -> watch::Receiver<Arc<ObservedCluster>> {
        self.inner.cluster.clone()
    }

    /// Whether this cluster was restored as a drill: a test of a backup, which contacts no external
    /// systems.
    #[must_use]
    pub fn is_drill(&self) -> watch::Receiver<bool> {
        self.parts().store.is_drill()
    }

    /// The threads of this server.
    #[must_use]
    pub fn threads(&self) -> Arc<dyn Executor> {
        Arc::clone(&self.parts().threads)
    }

    /// The status of this server.
    pub fn status(&self) -> Result<ServerStatus, Fault> {
        let metrics = self.raft().metrics().pick(Clone::clone);
        let index = |id: Option<types::RaftLogId>| id.map_or(0, |id| id.index);
        let view = self.read()?;
        let (accounts, groups) = view.count_accounts_and_groups()?;
        let (changes, changes_bytes) = view.count_changes()?;
        let parts = self.parts();
        let round_trip = parts.round_trips.longest();
        let round_trip_ms = round_trip.map(|duration| duration.as_millis() as u64);
        Ok(ServerStatus {
            role: RaftRole::from_state(metrics.state),
            term: metrics.current_term,
            leader: self.state().leader,
            last_log: metrics.last_log_index.unwrap_or(0),
            committed: index(metrics.local_committed),
            applied: index(metrics.last_applied),
            apply_lag: parts.local.contact.tracker().lag().time,
            write_delay: self.write_delay(),
            is_ready: self.check_ready().is_ok(),
            checkpoint: parts.store.durable().applied.map_or(0, |at| at.index),
            purged: index(metrics.purged),
            accounts,
            groups,
            deleted: view.count_deleted()?,
            changes,
            changes_bytes,
            staged_changes: view.staged_changes()?.len() as u64,
            rows_read: parts.store.rows_read(),
            search_index_bytes: parts.store.search_index_bytes() as u64,
            disk_bytes: parts.store.disk_bytes() + parts.log.disk_bytes(),
            leader_probes: parts.local.deaths.probe_count(),
            leader_deaths: parts.local.deaths.death_count(),
            forwarded: self.inner.leader.forwarded(),
            comparisons: parts.checksums.count(),
            damaged_log_files: parts.damaged_log_files.load(Ordering::Relaxed),
            differs: parts.checksums.differs(),
            clock_ahead_ms: parts.own_clock.ahead_ms(),
            clock_is_wrong: parts.own_clock.is_wrong(),
            round_trip_ms,
            advised_timing: round_trip_ms.and_then(|ms| self.config().timing.advice(ms)),
            read_lease: parts.leases.length(),
            holds_read_lease: self.lease_floor().is_some(),
            disk: parts.local.disk_space.status(),
            shortage: self.shortage(),
            level: view.level()?,
            supports: self.config().supports,
            level_hold: parts.local.level_hold.remaining(),
            acknowledged: parts.local.registry.acknowledged(),
        })
    }

    /// Gives up what other servers would have to wait for: leadership and the read lease. The node
    /// keeps serving requests as a follower.
    pub fn resign(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.return_lease().await;
            if !self.state().leads() {
                return;
            }
            // Writing a checkpoint before the handover makes the one at shutdown small, so that no
            // large write delays the first commits of the new leader.
            if let Err(fault) = self.parts().checkpoints.write().await {
                warn!("could not write a checkpoint before handing over leadership: {fault}");
            }
            if let Some(successor) = self.successor()
                && self.hand_over(&successor).await.is_none()
            {
                warn!(
                    "{} did not take over in time; the remaining servers will elect a leader",
                    successor.server.name
                );
            }
        })
    }

    /// Stops this node, and writes a checkpoint. Call [`resign`](Self::resign) first.
    pub fn shutdown(&self) -> BoxFuture<'_, Result<(), Fault>> {
        Box::pin(async move {
            self.inner.supervisor.abort();
            // Requests detect the shutdown when this channel closes. `abort` is asynchronous, so
            // wait for that.
            let mut cluster = self.cluster();
            while cluster.changed().await.is_ok() {}
            if self.raft().shutdown().await.is_err() {
                warn!("the consensus engine had already stopped");
            }
            let durable = self.parts().checkpoints.write().await?;
            let revision = durable.applied.map_or(0, |at| at.index);
            info!(
                event = "checkpoint",
                revision, "stopped; all changes are in the checkpoint"
            );
            Ok(())
        })
    }

    /// Completes when the node cannot continue, because of a disk error or a bug. The process
    /// should end then: its log on disk has everything that the server acknowledged.
    pub fn fatal(&self) -> impl Future<Output = Fault> + Send + 'static {
        tasks::first_value(self.parts().fault.subscribe())
    }

    fn state(&self) -> Arc<ObservedCluster> {
        Arc::clone(&self.inner.cluster.borrow())
    }

    fn parts(&self) -> &NodeParts {
        &self.inner.parts
    }

    fn raft(&self) -> &RaftEngine {
        &self.parts().raft
    }

    fn config(&self) -> &ClusterNodeConfig {
        &self.parts().config
    }

    fn dialer(&self) -> &PeerDialer {
        self.parts().peers.standing().dialer()
    }

    /// Creates the error that points a client to `leader`, or else to the last known leader.
    fn not_leader(&self, leader: Option<u64>) -> ServerUnavailable {
        let state = self.state();
        // The Raft engine reports no leader once the leader's lease has expired. The last known
        // leader is still the best hint for the client.
        let leader = leader
            .or(state.leader)
            .filter(|leader| *leader != state.own_id);
        ServerUnavailable::NotLeader {
            leader: leader.and_then(|id| state.member(id).cloned()),
            term: state.term,
        }
    }

    fn write_refused(
        &self,
        error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>,
    ) -> ServerUnavailable {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
                self.not_leader(forward.leader_id)
            }
            RaftError::APIError(
                ClientWriteError::LogEntryDiscarded(_)
                | ClientWriteError::ChangeMembershipError(_)
                | ClientWriteError::PreconditionFailed(_),
            ) => ServerUnavailable::OutcomeUnknown,
            // The Raft engine stopped, but the command may already be in the log, and another
            // server may still commit it.
            RaftError::Fatal(openraft::errors::Fatal::Stopped) => ServerUnavailable::OutcomeUnknown,
            RaftError::Fatal(fatal) => Fault::new("writing to the log", fatal).into(),
        }
    }
}

/// Wakes the readers that wait for a revision once this server has applied it. Returns when no
/// reader waits.
async fn wake_readers(
    mut metrics: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    waiters: Arc<RevisionWaiters>,
) {
    loop {
        let applied = metrics.pick(applied_in);
        if !waiters.wake(applied) {
            return;
        }
        if metrics.changed().await.is_err() {
            return waiters.end();
        }
    }
}

fn applied_in(metrics: &RaftMetrics<TypeConfig>) -> Revision {
    Revision(metrics.last_applied.map_or(0, |last| last.index))
}

//! Clusters for tests: all servers of a cluster run in one process and use TLS over loopback.

use std::{
    collections::BTreeMap,
    fs,
    io::ErrorKind,
    net::Ipv4Addr,
    ops::Range,
    path::Path,
    sync::{
        Arc, Weak,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use parking_lot::Mutex;
use quorid_directory::{
    AttributeEdit, ClientAddress, Command, CommandOutcome, Effect, FeatureLevel, FullName,
    ObjectChangeKind, ObjectId, ObjectKind, Operation, Principal, RequestId, Revision, Time,
    Username,
};
use quorid_net::{
    named_server::NamedServer,
    ports::{self, ConnectionSlotPool, ListeningPortConfig, ShutdownPhase},
    tls::{ServerTls, ServerTlsFilePaths, peer_server_name},
};
use quorid_runtime::seams::{
    CallerThreadExecutor, Clock, Network as _, Seams, SystemClock, SystemThreadExecutor,
    TcpNetwork, ThreadRandom,
};
use quorid_storage::{DataDirectory, Disk as _, LogOptions, StateStoreOptions};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
};
use tempfile::TempDir;
use tokio::{
    runtime::{Builder, Runtime},
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use uuid::Uuid;

use super::flaky_network::FlakyTestNetwork;
use crate::{
    ClusterNodeConfig, RaftNode, RaftTimingPreset, ServerStartError, StartingClusterNode, Timing,
    election::succession::Succession,
    membership::member_registry::MemberRegistry,
    peer::{dialer::PeerDialer, network::PeerClientFactory, peer_port},
};

pub(super) const DEADLINE: Duration = Duration::from_secs(90);

pub(super) struct TestCluster {
    pub(super) folder: TempDir,
    pub(super) servers: Vec<NamedServer>,
    pub(super) running: BTreeMap<usize, RunningTestNode>,
    /// Highest feature level that each server supports, by the server's number. Servers that are
    /// not listed support all levels.
    supports: BTreeMap<usize, FeatureLevel>,
    /// Setting `raise_level_after` of the servers that have one, by the server's number.
    pub(super) holds: BTreeMap<usize, Duration>,
    /// Number of log entries before the last checkpoint that a server keeps.
    pub(super) keep: u64,
    /// Interval of checkpoints, which a server uses from its next start on.
    pub(super) checkpoint_interval: Duration,
    /// Storage options for the directory's state on each server.
    pub(super) store: StateStoreOptions,
    /// Heartbeat interval and election time-outs, which a server uses from its next start on.
    pub(super) timing: Timing,
    /// Timeout of writes. It also decides when a server counts as stalled.
    pub(super) write_timeout: Duration,
    /// Whether servers apply commands and serve clients on threads of their own, as real ones do.
    pub(super) has_own_threads: bool,
    /// Simulated network of each server, by the server's name.
    pub(super) networks: BTreeMap<String, FlakyTestNetwork>,
    /// Adjustable clock of each server, by the server's name.
    pub(super) clocks: BTreeMap<String, Arc<SkewableTestClock>>,
    /// List of cluster members as each started server knows it, by the server's name.
    rolls: Arc<Mutex<BTreeMap<String, Weak<MemberRegistry>>>>,
}

/// The operating system's clock, plus an error in ms that the test sets.
#[derive(Debug, Default)]
pub(super) struct SkewableTestClock(AtomicI64);

impl SkewableTestClock {
    pub(super) fn set_error_ms(&self, error_ms: i64) {
        self.0.store(error_ms, Ordering::Relaxed);
    }
}

impl Clock for SkewableTestClock {
    fn now(&self) -> Time {
        let error = self.0.load(Ordering::Relaxed);
        Time(SystemClock.now().0.saturating_add_signed(error))
    }
}

/// A running server of the test cluster. It has its own tokio runtime, so that it can be killed
/// with all its tasks and connections.
pub(super) struct RunningTestNode {
    pub(super) node: RaftNode,
    _runtime: KillableTestRuntime,
}

pub(super) struct KillableTestRuntime(Option<Runtime>);

impl KillableTestRuntime {
    fn new() -> Self {
        let runtime = Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("a runtime");
        Self(Some(runtime))
    }

    fn get(&self) -> &Runtime {
        self.0.as_ref().expect("not dropped")
    }
}

impl Drop for KillableTestRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Creates a certificate authority, and a TLS certificate for each server.
fn certificates(folder: &TempDir, names: &[String]) {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    ca.distinguished_name.push(DnType::CommonName, "test CA");
    let pem = ca.self_signed(&key).expect("signed").pem();
    fs::write(folder.path().join("ca.crt"), pem).expect("written");
    let issuer = Issuer::new(ca, key);
    for name in names {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut params = CertificateParams::new(vec![peer_server_name(name)]).expect("names");
        params
            .distinguished_name
            .push(DnType::CommonName, name.as_str());
        params
            .distinguished_name
            .push(DnType::OrganizationalUnitName, "quorid-server");
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let certificate = params.signed_by(&key, &issuer).expect("signed");
        let path = |ending| folder.path().join(format!("{name}.{ending}"));
        fs::write(path("crt"), certificate.pem()).expect("written");
        fs::write(path("key"), key.serialize_pem()).expect("written");
    }
}

/// Returns a free port at a random loopback address. No other test uses that address, so the port
/// also stays free while its server is stopped.
pub(super) async fn free_address() -> String {
    let [.., a, b, c] = Uuid::now_v7().into_bytes();
    let host = Ipv4Addr::new(127, a | 0x80, b, c.clamp(1, 254));
    let listener = TcpNetwork.bind(&format!("{host}:0")).await.expect("a port");
    listener.local_addr().expect("its address").to_string()
}

/// Opens the data directory of a server as soon as it is unlocked. A server that was just killed
/// may keep its locks for a moment.
async fn free(directory: &Path, log: &LogOptions) -> DataDirectory {
    wait("the data directory to be free", || {
        let disk = DataDirectory::open(directory).ok()?;
        // The Raft log of a data directory has a separate lock, so the test opens the log too.
        disk.open_log(log).is_ok().then_some(disk)
    })
    .await
}

impl TestCluster {
    pub(super) async fn new(size: usize) -> Self {
        let folder = TempDir::new().expect("a folder");
        let mut servers = Vec::new();
        for number in 1..=size {
            servers.push(NamedServer {
                name: format!("s{number}"),
                peer_address: free_address().await,
                client_address: format!("127.0.0.1:{number}"),
            });
        }
        let names: Vec<_> = servers.iter().map(|server| server.name.clone()).collect();
        certificates(&folder, &names);
        let clocks = names.iter().map(|name| (name.clone(), Arc::default()));
        let clocks = clocks.collect();
        let networks = names
            .into_iter()
            .map(|name| (name, FlakyTestNetwork::default()));
        let networks = networks.collect();
        Self {
            folder,
            servers,
            running: BTreeMap::new(),
            supports: BTreeMap::new(),
            holds: BTreeMap::new(),
            keep: 100_000,
            checkpoint_interval: Duration::from_millis(200),
            store: StateStoreOptions::default(),
            timing: RaftTimingPreset::Busy.timing(),
            write_timeout: Duration::from_secs(5),
            has_own_threads: false,
            networks,
            clocks,
            rolls: Arc::default(),
        }
    }

    /// Sets the highest feature level that a server supports from its next start on.
    pub(super) fn supports_of(&mut self, number: usize, level: FeatureLevel) {
        self.supports.insert(number, level);
    }

    pub(super) fn config(&self, number: usize) -> ClusterNodeConfig {
        ClusterNodeConfig {
            own: self.servers[number].clone(),
            initial_servers: self.servers.clone(),
            join: false,
            form_alone: self.servers.len() == 1,
            is_test_server: false,
            supports: self.supports.get(&number).copied().unwrap_or_default(),
            raise_level_after: self.holds.get(&number).copied().unwrap_or_default(),
            data_dir: self.folder.path().join(&self.servers[number].name),
            disk_reserve_bytes: 0,
            timing: self.timing,
            checkpoint_interval: self.checkpoint_interval,
            compare_interval: Duration::from_millis(500),
            snapshot_after_entries: self.keep,
            log_keep_entries: self.keep,
            write_timeout: self.write_timeout,
            store: self.store.clone(),
            log: LogOptions::default(),
        }
    }

    /// TLS configuration with the certificate of the server with this name.
    pub(super) fn tls(&self, name: &str) -> ServerTls {
        let path = |file: String| self.folder.path().join(file);
        ServerTls::load(&ServerTlsFilePaths {
            ca: path("ca.crt".to_owned()),
            cert: path(format!("{name}.crt")),
            key: path(format!("{name}.key")),
            public: None,
        })
        .expect("certificates")
    }

    /// Creates a sender of messages to other servers in the name of a running server.
    pub(super) fn peer_network(&self, number: usize, patience: Duration) -> PeerClientFactory {
        self.peer_network_of(number, self.roll(number), patience)
    }

    /// The list of cluster members as a running server knows it.
    pub(super) fn roll(&self, number: usize) -> Arc<MemberRegistry> {
        let rolls = self.rolls.lock();
        let roll = rolls[&self.servers[number].name].upgrade();
        roll.expect("it runs")
    }

    /// Creates a sender of messages like [`peer_network`](Self::peer_network), but with another
    /// list of cluster members.
    pub(super) fn peer_network_of(
        &self,
        number: usize,
        roll: Arc<MemberRegistry>,
        patience: Duration,
    ) -> PeerClientFactory {
        let tls = self.tls(&self.servers[number].name);
        let tls = tls.client_config_peers();
        let dialer = PeerDialer::new(Arc::new(TcpNetwork), tls, patience);
        let succession = Succession::new(RaftTimingPreset::Lan.timing(), Arc::default());
        PeerClientFactory::new(
            dialer,
            Arc::new(CallerThreadExecutor),
            roll,
            patience,
            Arc::new(succession),
        )
    }

    /// Waits until a server that was killed has released its data directory. Until then, its
    /// threads may still write.
    pub(super) async fn wait_for_disk(&self, number: usize) {
        let directory = self.folder.path().join(&self.servers[number].name);
        drop(free(&directory, &self.config(number).log).await);
    }

    /// Deletes the data directory of a server that was killed.
    pub(super) async fn empty_disk(&self, number: usize) {
        self.wait_for_disk(number).await;
        let directory = self.folder.path().join(&self.servers[number].name);
        fs::remove_dir_all(directory).expect("removed");
    }

    /// Starts a server of the test cluster. The returned task ends when the server runs or has
    /// refused to start.
    pub(super) async fn starting(
        &self,
        config: ClusterNodeConfig,
    ) -> (
        KillableTestRuntime,
        JoinHandle<Result<RaftNode, ServerStartError>>,
    ) {
        let directory = self.folder.path().join(&config.own.name);
        self.starting_in(&directory, config).await
    }

    /// Starts a server like [`starting`](Self::starting), but with another data directory.
    pub(super) async fn starting_in(
        &self,
        directory: &Path,
        config: ClusterNodeConfig,
    ) -> (
        KillableTestRuntime,
        JoinHandle<Result<RaftNode, ServerStartError>>,
    ) {
        let tls = self.tls(&config.own.name);
        let disk = free(directory, &config.log).await;
        let network = self.networks[&config.own.name].clone();
        let outside = Seams {
            disk: Arc::new(disk),
            network: Arc::new(network.clone()),
            clock: Arc::clone(&self.clocks[&config.own.name]) as Arc<dyn Clock>,
            entropy: Arc::new(ThreadRandom),
            threads: Arc::new(if self.has_own_threads {
                SystemThreadExecutor::start(1).expect("threads")
            } else {
                SystemThreadExecutor::default()
            }),
            public_authorities: Vec::new(),
        };
        let peer_tls = tls.client_config_peers();
        let revoked = tls.revoked().clone();
        let tls = tls.server_config_peers();
        self.set_refusing(&config.own.peer_address, false);
        let runtime = KillableTestRuntime::new();
        let rolls = Arc::clone(&self.rolls);
        let name = config.own.name.clone();
        let node = runtime.get().spawn(async move {
            // A server that was just killed may keep its port open for a moment, so the test tries
            // again.
            let listener = loop {
                match network.bind(&config.own.peer_address).await {
                    Ok(listener) => break listener,
                    Err(error) => assert_eq!(error.kind(), ErrorKind::AddrInUse),
                }
                sleep(Duration::from_millis(5)).await;
            };
            let starting = StartingClusterNode::new(config, outside, peer_tls).expect("a start");
            let gate = starting.peer_service();
            let roll = Arc::downgrade(&gate.local.registry);
            rolls.lock().insert(name, roll);
            let port = ListeningPortConfig {
                challenges: None,
                name: "peer",
                listener,
                tls,
                revoked,
                protocol: peer_port::protocol(&gate),
                threads: Arc::new(CallerThreadExecutor),
                until: ShutdownPhase::Closing,
                slots: Arc::new(ConnectionSlotPool::new(64)),
                balancers: Vec::new(),
                connections: None,
                refused: None,
            };
            let (phase, phases) = watch::channel(ShutdownPhase::Serving);
            tokio::spawn(async move {
                ports::serve(port, phases).await;
                drop(phase);
            });
            starting.start().await
        });
        (runtime, node)
    }

    /// Starts a cluster of `size` servers with these heartbeat and election time-outs.
    pub(super) async fn started(size: usize, timing: Timing) -> Self {
        let mut cluster = Self::new(size).await;
        cluster.timing = timing;
        let all: Vec<usize> = (0..size).collect();
        cluster.start(&all).await;
        cluster
    }

    pub(super) async fn start(&mut self, numbers: &[usize]) {
        let mut starts = Vec::new();
        for number in numbers {
            starts.push((*number, self.starting(self.config(*number)).await));
        }
        for (number, (runtime, node)) in starts {
            let node = timeout(DEADLINE, node)
                .await
                .expect("in time")
                .expect("no panic");
            let node = node.expect("started");
            self.running.insert(
                number,
                RunningTestNode {
                    node,
                    _runtime: runtime,
                },
            );
        }
    }

    /// Stops a server like `kill -9`: the server writes nothing and does not hand over leadership.
    /// Its port refuses connections before the open connections close, as with a real process.
    /// Ending the server's runtime alone would close them in any order.
    pub(super) fn kill(&mut self, number: usize) {
        self.set_refusing(&self.servers[number].peer_address, true);
        drop(self.running.remove(&number).expect("it runs"));
    }

    /// Kills a server, and waits until its threads no longer write to its data directory.
    pub(super) async fn kill_and_wait(&mut self, number: usize) {
        self.kill(number);
        self.wait_for_disk(number).await;
    }

    /// Sets whether connections of all servers to a peer port are refused.
    pub(super) fn set_refusing(&self, peer_address: &str, refusing: bool) {
        for network in self.networks.values() {
            network.set_refusing(peer_address, refusing);
        }
    }

    pub(super) async fn leader(&self) -> (usize, RaftNode) {
        wait("a leader that all follow", || {
            let states: Vec<_> = self
                .running
                .values()
                .map(|running| running.node.state())
                .collect();
            let leader = states.first()?.leader?;
            let agreed = states.iter().all(|state| state.leader == Some(leader));
            let number = usize::try_from(leader).ok()? - 1;
            let running = self.running.get(&number)?;
            agreed.then(|| (number, running.node.clone()))
        })
        .await
    }

    /// Proposes a command at the leader, and repeats it at the next one as a client would.
    pub(super) async fn propose(&self, command: Command) -> CommandOutcome {
        let until = Instant::now() + DEADLINE;
        loop {
            let leader = wait("a leader", || {
                let nodes = self.running.values().map(|running| &running.node);
                let leading = nodes.filter(|node| node.state().leads());
                leading.max_by_key(|node| node.state().term)
            });
            match leader.await.propose(command.clone()).await {
                Ok(reply) => return reply.outcome,
                Err(error) => assert!(Instant::now() < until, "{error}"),
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Creates the accounts with these numbers, all at the same time. Returns the last revision.
    pub(super) async fn write(&self, numbers: Range<u64>) -> Revision {
        let mut last = Revision(0);
        for outcome in join_all(numbers.map(|number| self.propose(create(number)))).await {
            let done = match outcome.result {
                Ok(Effect::Object(change)) => Some(change.change_kind),
                Ok(Effect::Directory) | Err(_) => None,
            };
            assert_eq!(done, Some(ObjectChangeKind::Created));
            last = last.max(outcome.revision);
        }
        last
    }

    pub(super) async fn all_at(&self, revision: Revision) {
        for running in self.running.values() {
            applies(&running.node, revision).await;
        }
    }

    pub(super) fn digests(&self) -> Vec<[u8; 32]> {
        let digest = |running: &RunningTestNode| running.node.read().and_then(|view| view.digest());
        self.running
            .values()
            .map(|running| digest(running).expect("a digest"))
            .collect()
    }
}

pub(super) async fn wait<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let until = Instant::now() + DEADLINE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < until, "{what} did not come");
        sleep(Duration::from_millis(5)).await;
    }
}

/// Waits until a server has applied a revision.
pub(super) async fn applies(node: &RaftNode, revision: Revision) {
    let has_applied = || (node.applied() >= revision).then_some(());
    wait("the revision", has_applied).await;
}

pub(super) fn new_request() -> RequestId {
    let (_, random) = Uuid::now_v7().as_u64_pair();
    RequestId::new(Revision(0), random)
}

pub(super) fn create(number: u64) -> Command {
    let now = SystemClock.now().0;
    Command {
        request: new_request(),
        time: Time(now),
        client: ClientAddress::parse("192.0.2.1:4000").expect("valid"),
        principal: Principal::Unauthenticated,
        operation: Operation::Create {
            id: ObjectId::new(Uuid::now_v7()),
            kind: ObjectKind::User,
            edits: vec![
                AttributeEdit::username(&Username::parse(&format!("name{number}")).expect("valid")),
                AttributeEdit::full_name(&FullName::parse("Some One").expect("valid")),
            ],
            verifier: None,
            members: Vec::new(),
        },
    }
}

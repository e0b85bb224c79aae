//! Simulated machine on which a server runs.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use quorid_directory::FeatureLevel;
use quorid_history::chance::SeededRandomGenerator;
use quorid_net::{named_server::NamedServer, tls::ServerTls};
use quorid_runtime::{access::AccessMode, seams::Seams};
use quorid_server::{
    config::{
        FallbackConfigSection, PasswordConfigSection, ServerSettings, TlsConfigSection,
        ValidatedServerConfig,
    },
    serve::RunningServer,
};

use crate::{
    disk::SimDisk,
    middlebox::SimNetworkMiddlebox,
    observer::SimulationRunRecorder,
    read_leases,
    seams::{SimClock, SimRandomByteSource, SimServerNetwork, SimThreads},
    settings::{CLIENT_PORT, HTTP_PORT, PEER_PORT, SimulationSettings},
    trace::note,
};

/// A server's machine: disk, clock and settings, which outlive the server process.
#[derive(Clone)]
pub(crate) struct SimMachine {
    pub(crate) name: &'static str,
    config: ValidatedServerConfig,
    tls: Arc<ServerTls>,
    pub(crate) disk: SimDisk,
    pub(crate) clock: Arc<SimClock>,
    pub(crate) threads: Arc<SimThreads>,
    entropy: Arc<SimRandomByteSource>,
    pub(crate) observer: SimulationRunRecorder,
    pub(crate) middlebox: SimNetworkMiddlebox,
    /// Whether the server simulates the previous release, which lacks the highest feature level.
    older: Arc<AtomicBool>,
    /// Whether the server process runs.
    pub(crate) is_running: Arc<AtomicBool>,
}

impl SimMachine {
    pub(crate) fn new(
        name: &'static str,
        settings: &SimulationSettings,
        observer: &SimulationRunRecorder,
        middlebox: &SimNetworkMiddlebox,
    ) -> anyhow::Result<Self> {
        let file = |name: String| Some(settings.certificates.join(name));
        let initial_servers = settings.servers.iter().map(|server| NamedServer {
            name: (*server).to_owned(),
            peer_address: format!("{server}:{PEER_PORT}"),
            client_address: format!("{server}:{CLIENT_PORT}"),
        });
        let is_spare = settings.spares().contains(&name);
        let config = ValidatedServerConfig::from_settings(ServerSettings {
            name: Some(name.to_owned()),
            data_dir: Some(settings.data.join(name)),
            initial_servers: (!is_spare).then(|| initial_servers.collect()),
            join: Some(is_spare),
            form_alone: Some(settings.servers.len() == 1),
            client_address: Some(format!("{name}:{CLIENT_PORT}")),
            peer_address: Some(format!("{name}:{PEER_PORT}")),
            client_listen: Some(format!("0.0.0.0:{CLIENT_PORT}")),
            peer_listen: Some(format!("0.0.0.0:{PEER_PORT}")),
            http_listen: Some(format!("0.0.0.0:{HTTP_PORT}")),
            http_proxies: Some(vec!["192.168.0.0/16".to_owned()]),
            tls: TlsConfigSection {
                ca: file("ca.crt".to_owned()),
                cert: file(format!("{name}.crt")),
                key: file(format!("{name}.key")),
                ..TlsConfigSection::default()
            },
            access: Some(if settings.closed {
                AccessMode::Closed
            } else {
                AccessMode::Open
            }),
            log_keep_entries: Some(settings.log_keep_entries),
            snapshot_after_entries: Some(settings.snapshot_after_entries),
            checkpoint_interval_ms: Some(settings.checkpoint_interval_ms),
            cache_bytes: Some(1 << 20),
            password: PasswordConfigSection {
                memory_kib: Some(8),
                iterations: Some(1),
                threads: Some(1),
                length_min: Some(8),
                ..PasswordConfigSection::default()
            },
            // Backups in a directory and the audit log bypass the simulated disk.
            fallback: FallbackConfigSection {
                defaults: Some(false),
                ..FallbackConfigSection::default()
            },
            ..ServerSettings::default()
        })?;
        let tls = Arc::new(ServerTls::load(&config.tls)?);
        let place = settings.servers.iter().position(|server| *server == name);
        let older = place.is_some_and(|place| settings.older.contains(&place));
        let chance =
            |what: &str| SeededRandomGenerator::new(settings.seed, &format!("{what} of {name}"));
        Ok(Self {
            name,
            config,
            tls,
            disk: SimDisk::new(name, chance("disk"), observer.clone()),
            clock: Arc::new(SimClock::new(read_leases::clock_rate_percent(&mut chance(
                "clock",
            )))),
            threads: Arc::default(),
            entropy: SimRandomByteSource::new(chance("entropy")),
            observer: observer.clone(),
            middlebox: middlebox.clone(),
            older: Arc::new(AtomicBool::new(older)),
            is_running: Arc::default(),
        })
    }

    /// Simulates an upgrade: from its next start, the server behaves like the newest version.
    pub(crate) fn upgrade(&self) {
        self.older.store(false, Ordering::Relaxed);
    }

    /// Runs the simulated server process, from power-on until the process ends.
    pub(crate) async fn live(mut self) -> turmoil::Result {
        self.observer.restarted(self.name);
        let disk = self.disk.power_on();
        self.config.supports = if self.older.load(Ordering::Relaxed) {
            FeatureLevel::OLDEST_SERVED
        } else {
            FeatureLevel::SUPPORTED
        };
        self.config.delivery_repeat = crate::provisioning::REPEAT_AFTER;
        note!("{} starts, level {}", self.name, self.config.supports);
        self.is_running.store(true, Ordering::Relaxed);
        let outside = Seams {
            disk: Arc::new(disk),
            network: Arc::new(SimServerNetwork {
                own: self.name,
                middlebox: self.middlebox.clone(),
            }),
            clock: self.clock.clone(),
            entropy: self.entropy.clone(),
            threads: self.threads.clone(),
            public_authorities: Vec::new(),
        };
        let ended = match RunningServer::start(self.config, &self.tls, outside, || {}).await {
            // As `quorid serve` does, a server ends when the others deny its certificate.
            Ok(mut server) => tokio::select! {
                biased;
                error = server.failed() => error,
                () = self.tls.until_revoked() => anyhow::anyhow!("it was removed or revoked"),
            },
            Err(error) => error,
        };
        note!("{} ends: {ended:#}", self.name);
        self.is_running.store(false, Ordering::Relaxed);
        let is_leaving = self.observer.lock().leaving.contains(self.name);
        if is_leaving && format!("{ended:#}").contains("was removed") {
            self.observer.lock().left.insert(self.name);
        } else if !self.disk.gave_reason_to_end() {
            let why = format!(
                "{} ended without a fault that explains it: {ended:#}",
                self.name
            );
            self.observer.saw_violation(why);
        }
        // The simulated host stays up until the fault injection shuts it down and restarts it.
        std::future::pending().await
    }
}

//! Settings of the simulated cluster that the seed determines.

use std::{fmt, path::PathBuf};

use quorid_history::chance::SeededRandomGenerator;

/// Names of the simulated servers, in the order of their ids. Most runs use the first three.
const SERVERS: [&str; 8] = ["n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8"];
/// Names of the simulated hosts on which test clients run.
pub(crate) const CLIENT_HOSTS: [&str; 2] = ["c1", "c2"];
/// Number of test clients on each simulated host.
pub(crate) const WORKERS: usize = 2;
/// Name of the simulated host whose client checks former leaders for stale reads.
pub(crate) const PROBER_HOST: &str = "p1";
/// Names of the simulated hosts whose clients subscribe to the change stream.
pub(crate) const FOLLOWER_HOSTS: [&str; 2] = ["f1", "f2"];
/// Name of the simulated host with the browsers of users who log in to an app, and name of the
/// app's own host.
pub(crate) const BROWSER_HOST: &str = "b1";
pub(crate) const APP_HOST: &str = "wiki";
pub(crate) const CLIENT_PORT: u16 = 7400;
pub(crate) const PEER_PORT: u16 = 7401;
/// Port on which the simulated servers accept HTTP requests from reverse proxies.
pub(crate) const HTTP_PORT: u16 = 7480;

/// Time in ms for which new servers listen for an existing cluster.
pub(crate) const LISTEN_MS: u64 = 2200;
/// Time in ms at which the simulated cluster has formed, if no faults occur earlier.
const FORMED_MS: u64 = LISTEN_MS + 2500;
/// Start time in ms for faults that occur while the simulated cluster forms.
const FORMING_MS: u64 = LISTEN_MS + 150;

#[derive(Debug, Clone)]
pub(crate) struct SimulationSettings {
    pub(crate) seed: u64,
    /// Names of the simulated servers. There are five for every fifth seed, and three otherwise.
    pub(crate) servers: &'static [&'static str],
    /// Names of all simulated servers. For every third seed, three spare ones follow `servers`;
    /// they join the cluster and leave it again.
    pub(crate) machines: &'static [&'static str],
    pub(crate) certificates: PathBuf,
    /// Folder of the servers' real files, which only backups write.
    pub(crate) data: PathBuf,
    /// Indexes of the servers that simulate an older version at first. Until their upgrade they
    /// lack the highest feature level.
    pub(crate) older: Vec<usize>,
    /// Whether the directory requires a login. Then test clients send some requests as accounts
    /// with roles.
    pub(crate) closed: bool,
    /// Time at which the first fault can start, in simulated ms.
    pub(crate) faults_from_ms: u64,
    /// Time during which faults are injected, in simulated ms.
    pub(crate) faults_ms: u64,
    /// Maximum latency of a network message, in ms.
    pub(crate) latency_max_ms: u64,
    pub(crate) log_keep_entries: u64,
    pub(crate) snapshot_after_entries: u64,
    pub(crate) checkpoint_interval_ms: u64,
}

impl SimulationSettings {
    pub(crate) fn from_seed(seed: u64, faults_ms: u64) -> Self {
        let mut chance = SeededRandomGenerator::new(seed, "settings");
        let servers: &[&str] = match seed % 5 {
            0 => &SERVERS[..5],
            _ => &SERVERS[..3],
        };
        let mut versions = SeededRandomGenerator::new(seed, "versions");
        let older = (0..servers.len()).filter(|_| seed % 3 == 1 && versions.percent(60));
        Self {
            seed,
            servers,
            machines: &SERVERS[..servers.len() + if seed % 3 == 2 { 3 } else { 0 }],
            older: older.collect(),
            closed: seed.is_multiple_of(2),
            certificates: PathBuf::new(),
            data: "/nowhere".into(),
            faults_from_ms: match seed % 4 {
                1 => FORMING_MS,
                _ => FORMED_MS,
            },
            faults_ms,
            latency_max_ms: *chance.choose(&[1, 3, 8]),
            // If servers keep few log entries, a server that was down for a while needs a snapshot.
            log_keep_entries: *chance.choose(&[0, 5, 20, 200, 500_000]),
            snapshot_after_entries: *chance.choose(&[5, 20, 50, 200]),
            checkpoint_interval_ms: *chance.choose(&[20, 100, 1000]),
        }
    }

    /// The settings of the scenario for backups: one server for odd seeds, and otherwise three.
    pub(crate) fn for_backups(seed: u64) -> Self {
        let servers = &SERVERS[..if seed.is_multiple_of(2) { 3 } else { 1 }];
        Self {
            servers,
            machines: servers,
            older: Vec::new(),
            checkpoint_interval_ms: 1000,
            // With few entries, an outage of the bucket leaves a gap in the archive.
            log_keep_entries: if seed.is_multiple_of(3) { 5 } else { 500_000 },
            snapshot_after_entries: 10,
            ..Self::from_seed(seed, 0)
        }
    }

    /// Returns the time in ms at which the simulated cluster has formed, if no fault delays it.
    pub(crate) fn formed_ms(&self) -> u64 {
        self.faults_from_ms.max(FORMED_MS)
    }

    /// Whether an app gets deliveries. That is so for every third seed: those without older or
    /// spare servers.
    pub(crate) fn has_deliveries(&self) -> bool {
        self.seed.is_multiple_of(3)
    }

    /// Whether read leases are switched on. That is so for two of seven seeds, which have all other
    /// settings among them.
    pub(crate) fn has_read_leases(&self) -> bool {
        matches!(self.seed % 7, 2 | 6)
    }

    /// Returns the names of the servers that join the cluster later.
    pub(crate) fn spares(&self) -> &'static [&'static str] {
        &self.machines[self.servers.len()..]
    }

    /// Returns the time in ms at which all faults have ended.
    pub(crate) fn faults_end_ms(&self) -> u64 {
        self.faults_from_ms + self.faults_ms
    }

    /// Chooses two different simulated servers at random.
    pub(crate) fn two_servers(&self, chance: &mut SeededRandomGenerator) -> [&'static str; 2] {
        let servers = self.servers;
        let first = chance.in_range(0..=servers.len() as u64 - 1);
        let step = chance.in_range(1..=servers.len() as u64 - 1);
        [first, first + step].map(|at| {
            let at = usize::try_from(at).expect("there are few servers");
            servers[at % servers.len()]
        })
    }

    /// Returns the names of all simulated servers except the given one.
    pub(crate) fn others(&self, server: usize) -> impl Iterator<Item = &'static str> {
        let name = self.servers[server];
        let all = self.machines.iter().copied();
        all.filter(move |other| *other != name)
    }
}

impl fmt::Display for SimulationSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            seed: _,
            servers,
            machines: _,
            certificates: _,
            data: _,
            older,
            closed,
            faults_from_ms,
            faults_ms,
            latency_max_ms,
            log_keep_entries,
            snapshot_after_entries,
            checkpoint_interval_ms,
        } = self;
        write!(
            f,
            "{} servers, {} of them of an older version, {} spare ones, {}, faults from {faults_from_ms} ms for {faults_ms} ms, messages up to \
             {latency_max_ms} ms, checkpoint each {checkpoint_interval_ms} ms, snapshot after \
             {snapshot_after_entries} entries, {log_keep_entries} kept",
            servers.len(),
            older.len(),
            self.spares().len(),
            if *closed { "closed" } else { "open" }
        )
    }
}

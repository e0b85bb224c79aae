//! Configuration of a test cluster on this machine.

use std::path::PathBuf;

use clap::ValueEnum as _;
use quorid_node::RaftTimingPreset;

use super::{
    Placement, Testbed, TestbedResult,
    layout::{Layout, merge},
    this_machine::LocalServers,
};

/// Configuration of a test cluster on this machine.
#[derive(Debug, Clone)]
#[must_use]
pub struct TestbedBuilder {
    program: PathBuf,
    servers: usize,
    directory: Option<PathBuf>,
    settings: toml::Table,
    defaults: toml::Table,
    log_filter: Option<String>,
    is_restored: bool,
}

impl TestbedBuilder {
    pub(super) fn new(program: PathBuf) -> Self {
        Self {
            program,
            servers: 3,
            directory: None,
            settings: toml::Table::new(),
            defaults: toml::Table::new(),
            log_filter: None,
            is_restored: false,
        }
    }

    /// Sets the number of servers in the cluster. Default: 3.
    pub fn servers(mut self, servers: usize) -> Self {
        self.servers = servers;
        self
    }

    /// Sets the directory for configuration, certificates, logs and data of the servers. Default: a
    /// temporary directory. If the directory contains a cluster from an earlier run, that cluster
    /// is started again.
    pub fn directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = Some(directory.into());
        self
    }

    /// Sets the log filter of the servers, in the format of `QUORID_LOG`.
    pub fn log_filter(mut self, directives: &str) -> Self {
        self.log_filter = Some(directives.to_owned());
        self
    }

    /// Sets a configuration value of every server, by its key in the configuration file, such as
    /// `log_keep_entries` or `password.memory_kib`. With `ldap.base`, each server gets its own
    /// [address](Testbed::ldap_address) for LDAP.
    pub fn setting(mut self, key: &str, value: impl Into<toml::Value>) -> Self {
        merge(&mut self.settings, table_of(key, value.into()));
        self
    }

    /// Sets the time-outs of the servers. Default: `lan`.
    pub fn timing(self, preset: RaftTimingPreset) -> Self {
        let name = preset.to_possible_value().expect("each preset has a name");
        self.setting("timing", name.get_name())
    }

    /// Like [`setting`](Self::setting), but does not override a value in the configuration files of
    /// an earlier run.
    pub fn default_setting(mut self, key: &str, value: impl Into<toml::Value>) -> Self {
        merge(&mut self.defaults, table_of(key, value.into()));
        self
    }

    /// Sets whether [`start`](Self::start) also runs `quorid recover` on one server and lets the
    /// others join it. The cluster then has a new ID and a jump in its revisions, as after a
    /// restore.
    pub fn restored(mut self, is_restored: bool) -> Self {
        self.is_restored = is_restored;
        self
    }

    /// Creates the cluster's certificates and directories without starting the servers.
    pub fn create(self) -> TestbedResult<Testbed> {
        assert!(self.servers > 0, "a cluster has at least one server");
        let layout = Layout::open(self.directory, self.servers, self.defaults, self.settings)?;
        let local = LocalServers::new(self.program, layout, self.log_filter)?;
        Testbed::new(Placement::Local(local))
    }

    /// Creates and starts a cluster, and waits until it answers requests.
    pub async fn start(self) -> TestbedResult<Testbed> {
        let is_restored = self.is_restored;
        let mut cluster = self.create()?;
        cluster.start_all().await?;
        if is_restored {
            cluster.rebuild().await?;
        }
        Ok(cluster)
    }
}

/// Creates a table with one value. A dotted key, such as `ldap.base`, gives nested tables.
fn table_of(key: &str, value: toml::Value) -> toml::Table {
    let (key, value) = match key.split_once('.') {
        Some((table, key)) => (table, table_of(key, value).into()),
        None => (key, value),
    };
    toml::Table::from_iter([(key.to_owned(), value)])
}

//! Files in the directory of a test cluster:
//!
//! | path | content |
//! | --- | --- |
//! | `certs/` | certificates of the CA, the servers and the admin |
//! | `s1.toml` | configuration of server `s1` |
//! | `s1.log` | log of the server, in JSON lines |
//! | `s1/` | data directory of the server |

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use quorid_net::{
    certs::{CA_DAYS, CertOptions, CertPaths, make_admin, make_ca, make_server},
    named_server::NamedServer,
};
use tempfile::TempDir;

use super::{
    IntoTestbedIoError as _, TestbedError, TestbedResult, free_ports, ports::ReservedPorts,
    server::ServerInfo,
};

const ADMIN_NAME: &str = "operator";
const HOST: &str = "127.0.0.1";
/// Number of ports per server: for clients, for other servers, and for LDAP.
const PORTS_PER_SERVER: usize = 3;

/// The directory of a test cluster on this machine, with its servers and settings.
pub(super) struct Layout {
    /// Temporary directory, which is removed when this value is dropped. `None` if the user has
    /// chosen the directory.
    temporary: Option<TempDir>,
    path: PathBuf,
    pub(super) nodes: Vec<ServerInfo>,
    /// Whether the directory already contained a cluster, with the servers' addresses and data.
    pub(super) existed: bool,
    /// Settings of all servers, unless their files have other values.
    defaults: toml::Table,
    /// Settings of all servers, which replace those in their files.
    settings: toml::Table,
}

impl Layout {
    /// Creates the cluster's directory and certificates, or opens the directory of an earlier run.
    /// A new cluster has no addresses and no configuration files until [`Self::assign_addresses`].
    pub(super) fn open(
        directory: Option<PathBuf>,
        servers: usize,
        defaults: toml::Table,
        settings: toml::Table,
    ) -> TestbedResult<Self> {
        let (temporary, path) = match directory {
            Some(path) => {
                let created = fs::create_dir_all(&path).and_then(|()| fs::canonicalize(&path));
                (None, created.or_cannot("make", path)?)
            }
            None => {
                let created = temporary_directory()?;
                let path = created.path().to_owned();
                (Some(created), path)
            }
        };
        let mut layout = Self {
            nodes: (1..=servers).map(|n| new_server(&path, n)).collect(),
            existed: path.join("s1.toml").exists(),
            temporary,
            path,
            defaults,
            settings,
        };
        if layout.existed {
            layout.read_addresses()?;
            layout.write_configs()?;
        } else {
            layout.check_empty()?;
            layout.make_certificates()?;
        }
        Ok(layout)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Keeps the cluster's temporary directory when this value is dropped.
    pub(super) fn keep(&mut self) {
        if let Some(temporary) = &mut self.temporary {
            temporary.disable_cleanup(true);
        }
    }

    pub(super) fn authority(&self) -> PathBuf {
        CertPaths::authority(&self.certs()).certificate
    }

    pub(super) fn admin(&self) -> CertPaths {
        CertPaths::named(&self.certs(), ADMIN_NAME)
    }

    /// Assigns new addresses to all servers, and removes their data and logs. Returns the reserved
    /// ports.
    pub(super) fn assign_addresses(&mut self) -> TestbedResult<ReservedPorts> {
        let ports = ReservedPorts::reserve(PORTS_PER_SERVER * self.nodes.len())
            .or_cannot("find free ports for", &self.path)?;
        let numbers = ports.numbers().or_cannot("use a port for", &self.path)?;
        let chooses_ldap_port = self.chooses_ldap_ports();
        for (node, server_ports) in self.nodes.iter_mut().zip(numbers.chunks(PORTS_PER_SERVER)) {
            // Each chunk has the ports for clients, peers and LDAP, in this order.
            node.server.client_address = format!("{HOST}:{}", server_ports[0]);
            node.server.peer_address = format!("{HOST}:{}", server_ports[1]);
            node.ldap = chooses_ldap_port.then(|| format!("{HOST}:{}", server_ports[2]));
            wipe(&self.path.join(&node.server.name))?;
            if node.log.exists() {
                fs::remove_file(&node.log).or_cannot("remove", &node.log)?;
            }
        }
        self.write_configs()?;
        Ok(ports)
    }

    /// Whether the servers offer LDAP and the settings contain no address for it, so that the
    /// testbed chooses the port.
    fn chooses_ldap_ports(&self) -> bool {
        // The last table with an `ldap` section decides, because `settings` overrides `defaults`.
        let mut tables = [&self.defaults, &self.settings]
            .into_iter()
            .filter_map(|table| table.get("ldap"));
        tables
            .next_back()
            .is_some_and(|ldap| ldap.get("listen").is_none())
    }

    /// Path of a server's configuration file.
    pub(super) fn config(&self, name: &str) -> PathBuf {
        self.path.join(format!("{name}.toml"))
    }

    /// Path of a server's data directory.
    pub(super) fn data_dir(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    fn certs(&self) -> PathBuf {
        self.path.join("certs")
    }

    fn check_empty(&self) -> TestbedResult {
        let mut entries = fs::read_dir(&self.path).or_cannot("read", &self.path)?;
        if entries.next().is_none() {
            return Ok(());
        }
        Err(TestbedError::Directory {
            path: self.path.clone(),
            reason: "it is not empty, and no cluster was started in it before".to_owned(),
        })
    }

    fn make_certificates(&self) -> TestbedResult {
        let certs = self.certs();
        make_ca(&certs, CA_DAYS)?;
        let options = CertOptions::in_dir(&certs);
        let hosts = [HOST.to_owned(), "localhost".to_owned()];
        for node in &self.nodes {
            make_server(&node.server.name, &hosts, &options)?;
        }
        make_admin(ADMIN_NAME, &options)?;
        Ok(())
    }

    /// Reads the servers' addresses from the configuration of an earlier run, because the members
    /// of that cluster know each other by them.
    fn read_addresses(&mut self) -> TestbedResult {
        let config = self.path.join("s1.toml");
        let text = fs::read_to_string(&config).or_cannot("read", &config)?;
        let unusable = |reason: String| TestbedError::Directory {
            path: self.path.clone(),
            reason,
        };
        let servers = initial_servers(&text).ok_or_else(|| {
            unusable(format!(
                "{} was changed and cannot be read",
                config.display()
            ))
        })?;
        if servers.len() != self.nodes.len() {
            return Err(unusable(format!(
                "its cluster has {} servers, not {}",
                servers.len(),
                self.nodes.len()
            )));
        }
        let chooses_ldap_port = self.chooses_ldap_ports();
        for (node, server) in self.nodes.iter_mut().zip(servers) {
            let config = self.path.join(format!("{}.toml", server.name));
            let text = fs::read_to_string(&config).or_cannot("read", &config)?;
            node.ldap = ldap_address(&text);
            if chooses_ldap_port && node.ldap.is_none() {
                let port = free_ports(1).or_cannot("find a free port for", &config)?;
                node.ldap = Some(format!("{HOST}:{}", port[0]));
            }
            node.server = server;
        }
        Ok(())
    }

    /// Writes each server's configuration. A file from an earlier run keeps the settings that users
    /// added, and is not rewritten if nothing differs, which preserves their comments too.
    fn write_configs(&self) -> TestbedResult {
        for node in &self.nodes {
            let config = self.config(&node.server.name);
            let before = if self.existed {
                self.read_config(&node.server.name)?
            } else {
                toml::Table::new()
            };
            let after = self.full_config(node, before.clone());
            if after != before {
                fs::write(&config, after.to_string()).or_cannot("write", &config)?;
            }
        }
        Ok(())
    }

    /// Reads the configuration file of a server.
    pub(super) fn read_config(&self, name: &str) -> TestbedResult<toml::Table> {
        let config = self.config(name);
        let text = fs::read_to_string(&config).or_cannot("read", &config)?;
        toml::from_str(&text).map_err(|error| TestbedError::Directory {
            path: self.path.clone(),
            reason: format!("{} cannot be read: {}", config.display(), error.message()),
        })
    }

    /// Returns a server's whole configuration. From the lowest to the highest priority, it combines
    /// `defaults`, `in_file` (its file from an earlier run), `settings`, and the server's own name,
    /// addresses and paths.
    fn full_config(&self, node: &ServerInfo, in_file: toml::Table) -> toml::Table {
        let mut config = toml::Table::new();
        if !self.existed {
            // Backups and audit logs that nobody asked for would disturb tests and measurements.
            let fallback = toml::Table::from_iter([("defaults".to_owned(), false.into())]);
            config.insert("fallback".to_owned(), fallback.into());
        }
        merge(&mut config, self.defaults.clone());
        merge(&mut config, in_file);
        merge(&mut config, self.settings.clone());
        // The LDAP address that the testbed chose applies only if none is configured.
        if let Some(address) = &node.ldap
            && let Some(ldap) = config.get_mut("ldap").and_then(toml::Value::as_table_mut)
        {
            ldap.entry("listen")
                .or_insert_with(|| vec![address.clone()].into());
        }
        merge(&mut config, self.own_settings(node));
        config
    }

    /// The settings that the testbed always decides: a server's name, addresses, paths and peers.
    fn own_settings(&self, node: &ServerInfo) -> [(String, toml::Value); 8] {
        let initial_servers: Vec<String> = self
            .nodes
            .iter()
            .map(|each| each.server.to_string())
            .collect();
        let files = CertPaths::named(&self.certs(), &node.server.name);
        let text = |path: &Path| toml::Value::from(path.to_string_lossy().as_ref());
        let tls = toml::Table::from_iter([
            ("ca".to_owned(), text(&self.authority())),
            ("cert".to_owned(), text(&files.certificate)),
            ("key".to_owned(), text(&files.key)),
        ]);
        let server = &node.server;
        let server_settings: [(&str, toml::Value); 8] = [
            ("name", server.name.as_str().into()),
            ("data_dir", text(&self.data_dir(&server.name))),
            ("client_listen", server.client_address.as_str().into()),
            ("peer_listen", server.peer_address.as_str().into()),
            ("initial_servers", initial_servers.into()),
            ("form_alone", (self.nodes.len() == 1).into()),
            ("log_format", "json".into()),
            ("tls", tls.into()),
        ];
        server_settings.map(|(key, value)| (key.to_owned(), value))
    }
}

/// Adds settings to a configuration. They replace values of the same key, but tables are merged.
pub(super) fn merge(
    config: &mut toml::Table,
    settings: impl IntoIterator<Item = (String, toml::Value)>,
) {
    for (key, value) in settings {
        match (config.get_mut(&key), value) {
            (Some(toml::Value::Table(existing)), toml::Value::Table(added)) => {
                merge(existing, added)
            }
            (_, value) => drop(config.insert(key, value)),
        }
    }
}

/// Removes the content of a server's data directory. The directory itself remains, because it may
/// be a mount point.
pub(super) fn wipe(data_dir: &Path) -> TestbedResult {
    if !data_dir.exists() {
        return Ok(());
    }
    let remove = |entry: io::Result<fs::DirEntry>| {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())
        } else {
            fs::remove_file(entry.path())
        }
    };
    fs::read_dir(data_dir)
        .and_then(|mut entries| entries.try_for_each(remove))
        .or_cannot("remove what is in", data_dir)
}

/// Creates a directory for the files of a test cluster, which is removed when the result is
/// dropped.
pub(super) fn temporary_directory() -> TestbedResult<TempDir> {
    let created = tempfile::Builder::new().prefix("quorid-").tempdir();
    created.or_cannot("make a directory in", std::env::temp_dir())
}

/// The name and paths of server `number`, counted from 1. Its addresses are assigned later.
fn new_server(directory: &Path, number: usize) -> ServerInfo {
    let name = format!("s{number}");
    ServerInfo {
        reach: None,
        ldap: None,
        data_dir: Some(directory.join(&name)),
        log: directory.join(format!("{name}.log")),
        server: NamedServer {
            name,
            ..NamedServer::default()
        },
    }
}

fn ldap_address(config: &str) -> Option<String> {
    let config: toml::Table = toml::from_str(config).ok()?;
    let first = config.get("ldap")?.get("listen")?.get(0)?;
    Some(first.as_str()?.to_owned())
}

fn initial_servers(config: &str) -> Option<Vec<NamedServer>> {
    let config: toml::Table = toml::from_str(config).ok()?;
    let list = config.get("initial_servers")?.as_array()?;
    list.iter()
        .map(|text| text.as_str()?.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorid_server::config::{ServeArgs, ValidatedServerConfig};

    fn open(directory: &Path, servers: usize) -> TestbedResult<Layout> {
        let ldap = toml::Table::from_iter([("base".to_owned(), "dc=example,dc=org".into())]);
        let settings = [
            ("access".to_owned(), "open".into()),
            ("ldap".to_owned(), ldap.into()),
        ];
        let settings = toml::Table::from_iter(settings);
        Layout::open(
            Some(directory.to_owned()),
            servers,
            toml::Table::new(),
            settings,
        )
    }

    #[test]
    fn every_server_gets_a_valid_configuration() {
        let dir = tempfile::tempdir().expect("directory");
        let mut layout = open(dir.path(), 3).expect("made");
        layout.assign_addresses().expect("written");
        for node in &layout.nodes {
            let args = ServeArgs {
                config: Some(layout.config(&node.server.name)),
                ..ServeArgs::default()
            };
            let config = ValidatedServerConfig::load(&args).expect("valid");
            assert_eq!(config.own.name, node.server.name);
            assert_eq!(config.own.client_address, node.server.client_address);
            let ldap = config.ldap.expect("LDAP");
            assert_eq!(ldap.listen, [node.ldap.clone().expect("an address")]);
            assert_eq!(config.initial_servers.len(), 3);
            assert!(!config.form_alone);
            assert_eq!(config.warnings, Vec::<String>::new());
        }
    }

    #[test]
    fn only_the_server_of_a_cluster_of_one_may_form_it_alone() {
        let dir = tempfile::tempdir().expect("directory");
        let mut layout = open(dir.path(), 1).expect("made");
        layout.assign_addresses().expect("written");
        let args = ServeArgs {
            config: Some(layout.config("s1")),
            ..ServeArgs::default()
        };
        assert!(
            ValidatedServerConfig::load(&args)
                .expect("valid")
                .form_alone
        );
    }

    #[test]
    fn a_directory_that_was_used_before_keeps_its_addresses() {
        let dir = tempfile::tempdir().expect("directory");
        let mut before = open(dir.path(), 3).expect("made");
        before.assign_addresses().expect("written");
        let after = open(dir.path(), 3).expect("found");
        assert!(after.existed);
        assert_eq!(after.nodes[2].server, before.nodes[2].server);
        assert_eq!(after.nodes[2].ldap, before.nodes[2].ldap);
        let error = open(dir.path(), 5).err().expect("refused").to_string();
        assert!(error.contains("has 3 servers, not 5"), "{error}");
    }

    #[test]
    fn a_directory_that_was_used_before_keeps_added_settings_and_comments() {
        let dir = tempfile::tempdir().expect("directory");
        let mut layout = open(dir.path(), 1).expect("made");
        layout.assign_addresses().expect("written");
        let file = layout.config("s1");
        let text = fs::read_to_string(&file).expect("read");
        let edited = format!("# Mine.\nself_rename = true\n{text}");
        fs::write(&file, &edited).expect("written");
        open(dir.path(), 1).expect("found");
        assert_eq!(fs::read_to_string(&file).expect("read"), edited);

        let table = |text: &str| toml::from_str(text).expect("TOML");
        let (defaults, settings) = (table("self_rename = false"), table("access = 'closed'"));
        let layout = Layout::open(Some(dir.path().to_owned()), 1, defaults, settings);
        let config = layout.expect("found").read_config("s1").expect("read");
        assert_eq!(config["self_rename"].as_bool(), Some(true));
        assert_eq!(config["access"].as_str(), Some("closed"));
        assert!(config["ldap"].get("listen").is_some(), "{config}");
    }

    #[test]
    fn a_directory_with_other_files_is_left_alone() {
        let dir = tempfile::tempdir().expect("directory");
        fs::write(dir.path().join("thesis.txt"), "years of work").expect("written");
        let error = open(dir.path(), 3).err().expect("refused").to_string();
        assert!(error.contains("is not empty"), "{error}");
    }
}

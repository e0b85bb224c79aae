//! Test servers on other hosts or in containers (a "stage").
//!
//! An external driver program starts and kills the servers and cuts their network connections.
//! `deploy/README.md` specifies such programs.

use std::{
    fs,
    fs::OpenOptions,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use quorid_net::{certs::CertPaths, named_server::NamedServer};
use serde::Deserialize;
use strum::IntoStaticStr;
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    time::timeout,
};

use super::{
    IntoTestbedIoError as _, TestbedError, TestbedResult, layout::temporary_directory,
    server::ServerInfo,
};

/// Time limit for a command of the driver program, which controls the hosts or containers of the
/// servers. It is longer than the time that a server needs to stop.
const DRIVER_TIMEOUT: Duration = Duration::from_secs(90);

/// Content of a stage file, which describes servers on hosts or in containers.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct StageFile {
    /// The driver program and its first arguments.
    driver: Vec<String>,
    /// What each server is, such as `host` or `container`.
    what: String,
    ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
    /// Command line that runs the `quorid` CLI inside the network of the stage.
    command: Option<Vec<String>>,
    servers: Vec<StageServer>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct StageServer {
    name: String,
    client_address: String,
    peer_address: String,
    /// Address at which this machine reaches the server, if that is not `client_address`.
    reach: Option<String>,
    data_dir: Option<PathBuf>,
}

/// Ways to cut a server off from the network. Packets are dropped without an error, as with an
/// unplugged cable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum PartitionKind {
    /// Drop all traffic of the server, to and from servers and clients.
    All,
    /// Drop traffic to and from other servers. Clients still reach the server.
    Peers,
    /// Drop only network traffic from other servers to this server.
    In,
    /// Drop only network traffic from this server to other servers.
    Out,
}

impl PartitionKind {
    /// Name of this kind in the driver's command `cut`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Servers on hosts or in containers, and the driver program that controls them.
pub(super) struct StageServers {
    driver: Vec<String>,
    /// Platform of the servers, such as `host` or `container`, for the texts of the tour.
    pub(super) what: String,
    pub(super) nodes: Vec<ServerInfo>,
    pub(super) running: Vec<bool>,
    /// Whether each server is cut off from all other servers and from the clients in this process.
    unreachable: Vec<bool>,
    /// Processes that copy the servers' logs to this machine.
    logs: Vec<Option<Child>>,
    pub(super) authority: PathBuf,
    pub(super) admin: CertPaths,
    pub(super) command: Option<Vec<String>>,
    pub(super) directory: TempDir,
}

impl StageServers {
    /// Reads a stage file, which describes servers on hosts or in containers. No server on the
    /// stage may run yet.
    pub(super) fn open(file: &Path) -> TestbedResult<Self> {
        let unusable = |reason: String| TestbedError::Stage {
            path: file.to_owned(),
            reason,
        };
        let text = fs::read_to_string(file).or_cannot("read", file)?;
        let stage: StageFile =
            toml::from_str(&text).map_err(|error| unusable(error.to_string()))?;
        if stage.driver.is_empty() || stage.servers.is_empty() {
            return Err(unusable("it has no driver, or no servers".to_owned()));
        }
        let directory = temporary_directory()?;
        let node = |server: StageServer| ServerInfo {
            ldap: None,
            log: directory.path().join(format!("{}.log", server.name)),
            server: NamedServer {
                name: server.name,
                client_address: server.client_address,
                peer_address: server.peer_address,
            },
            reach: server.reach,
            data_dir: server.data_dir,
        };
        let nodes: Vec<_> = stage.servers.into_iter().map(node).collect();
        Ok(Self {
            driver: stage.driver,
            what: stage.what,
            running: vec![false; nodes.len()],
            unreachable: vec![false; nodes.len()],
            logs: nodes.iter().map(|_| None).collect(),
            nodes,
            authority: stage.ca,
            admin: CertPaths {
                certificate: stage.cert,
                key: stage.key,
            },
            command: stage.command,
            directory,
        })
    }

    pub(super) async fn start(&mut self, server: usize) -> TestbedResult {
        self.drive("start", server).await?;
        self.running[server] = true;
        self.follow_log(server)
    }

    /// Ends a server with the driver's command `verb`, which is `kill` or `stop`.
    pub(super) async fn end(&mut self, verb: &str, server: usize) -> TestbedResult {
        self.drive(verb, server).await?;
        self.running[server] = false;
        Ok(())
    }

    pub(super) async fn kill9_all(&mut self) -> TestbedResult {
        let running: Vec<_> = (0..self.nodes.len())
            .filter(|server| self.running[*server])
            .collect();
        let kills = running.iter().map(|server| self.drive("kill", *server));
        futures_util::future::try_join_all(kills).await?;
        self.running.fill(false);
        Ok(())
    }

    /// Runs the driver's command `verb`, with the name of a server as its only argument.
    pub(super) async fn drive(&self, verb: &str, server: usize) -> TestbedResult {
        self.call(&[verb, self.name(server)]).await.map(drop)
    }

    pub(super) fn is_reachable(&self, server: usize) -> bool {
        self.running[server] && !self.unreachable[server]
    }

    pub(super) async fn cut(&mut self, server: usize, cut: PartitionKind) -> TestbedResult {
        self.unreachable[server] |= cut == PartitionKind::All;
        self.call(&["cut", self.name(server), cut.as_str()]).await?;
        Ok(())
    }

    /// Cuts the connection between two servers, with the driver's command `part`.
    pub(super) async fn part(&self, one: usize, other: usize) -> TestbedResult {
        let arguments = ["part", self.name(one), self.name(other)];
        self.call(&arguments).await.map(drop)
    }

    pub(super) async fn heal(&mut self) -> TestbedResult {
        self.call(&["heal"]).await?;
        self.unreachable.fill(false);
        Ok(())
    }

    pub(super) async fn clear(&mut self) -> TestbedResult {
        self.heal().await?;
        for server in 0..self.nodes.len() {
            if self.call(&["state", self.name(server)]).await?.trim() != "stopped" {
                self.end("kill", server).await?;
            }
            self.drive("wipe", server).await?;
        }
        Ok(())
    }

    /// Runs the driver program and returns its standard output.
    async fn call(&self, arguments: &[&str]) -> TestbedResult<String> {
        let line = || format!("{} {}", self.driver[0], arguments.join(" "));
        let mut command = self.command_line(arguments);
        let ended = timeout(DRIVER_TIMEOUT, command.output()).await;
        let Ok(ended) = ended else {
            return Err(TestbedError::TimedOut {
                what: line(),
                waited: DRIVER_TIMEOUT,
                last: "it still runs".to_owned(),
            });
        };
        let output = ended.or_cannot("run", &self.driver[0])?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Err(TestbedError::Driver {
            line: line(),
            status: output.status.to_string(),
            said: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        })
    }

    /// Starts to copy a server's log to this machine, from its beginning. The copying ends when
    /// this value is dropped.
    fn follow_log(&mut self, server: usize) -> TestbedResult {
        if self.logs[server].is_some() {
            return Ok(());
        }
        let node = &self.nodes[server];
        let log = &node.log;
        let copy = OpenOptions::new().create_new(true).append(true).open(log);
        let copy = copy.or_cannot("write", log)?;
        let copier = self
            .command_line(&["log", &node.server.name])
            .stdout(copy)
            .stderr(Stdio::null())
            .spawn()
            .or_cannot("run", &self.driver[0])?;
        self.logs[server] = Some(copier);
        Ok(())
    }

    fn name(&self, server: usize) -> &str {
        &self.nodes[server].server.name
    }

    fn command_line(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.driver[0]);
        command
            .args(&self.driver[1..])
            .args(arguments)
            .stdin(Stdio::null())
            // The driver gets its own process group, so that Ctrl-C in the terminal reaches only
            // this program.
            .process_group(0)
            .kill_on_drop(true);
        command
    }
}

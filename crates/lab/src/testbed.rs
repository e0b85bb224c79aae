//! A cluster of real servers that can be killed, paused and cut off, for demonstrations, tests and
//! measurements. The servers are processes on this machine, or run on a *stage*: a set of hosts or
//! containers that a stage file describes and an external driver program controls.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use quorid_lab::testbed::{Testbed, TestbedError};
//!
//! # async fn example() -> Result<(), TestbedError> {
//! let mut cluster = Testbed::builder("target/debug/quorid")
//!     .servers(3)
//!     .setting("access", "open")
//!     .start()
//!     .await?;
//! let leader = cluster.leader(Duration::from_secs(5)).await?;
//! cluster.kill9(leader).await?;
//! let next = cluster.leader(Duration::from_secs(5)).await?;
//! assert_ne!(next, leader);
//! cluster.start(leader).await?;
//! cluster.wait_ready(Duration::from_secs(5)).await?;
//! assert!(cluster.digests_equal(Duration::from_secs(5)).await?);
//! # Ok(())
//! # }
//! ```
//!
//! Servers are numbered from 0. On this machine their names are `s1`, `s2` and so on. Servers on
//! this machine end when the testbed is dropped, and also when this process is killed. Servers on a
//! stage continue until the stage is removed.

mod builder;
mod clients;
mod error;
mod layout;
mod leadership;
mod log_events;
mod ports;
mod process;
mod restored;
mod server;
mod stage;
mod this_machine;
mod wait;

use std::{
    io,
    mem::ManuallyDrop,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::{Duration, SystemTime},
};

use quorid_api::Client;
use quorid_net::certs::CertPaths;
use rustix::process::Signal;

pub use self::{
    builder::TestbedBuilder,
    clients::StateDigests,
    error::{TestbedError, TestbedResult},
    log_events::{LogEvent, LogReader},
    stage::PartitionKind,
};
use self::{
    error::IntoTestbedIoError, server::ServerInfo, stage::StageServers, this_machine::LocalServers,
    wait::ConditionWait,
};

/// Time limit for a started cluster to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// Time limit for a server to end after SIGTERM. It is longer than the server's own limit.
const STOP_TIMEOUT: Duration = Duration::from_secs(45);
/// Number of attempts to start a new cluster. An attempt fails if another program takes a port
/// after the testbed has released it and before the server listens on it.
const START_ATTEMPTS: usize = 5;

/// A test cluster whose servers can be started, killed, paused and cut off from the network.
pub struct Testbed {
    placement: Placement,
    /// Client with the admin's certificate, for the testbed's own requests.
    admin: Client,
}

/// Where the servers of a test cluster run: on the local machine, or on other hosts or in
/// containers.
enum Placement {
    Local(LocalServers),
    Stage(StageServers),
}

impl Placement {
    fn nodes(&self) -> &[ServerInfo] {
        match self {
            Self::Local(local) => &local.layout.nodes,
            Self::Stage(stage) => &stage.nodes,
        }
    }

    fn authority(&self) -> PathBuf {
        match self {
            Self::Local(local) => local.layout.authority(),
            Self::Stage(stage) => stage.authority.clone(),
        }
    }

    fn admin(&self) -> CertPaths {
        match self {
            Self::Local(local) => local.layout.admin(),
            Self::Stage(stage) => stage.admin.clone(),
        }
    }

    fn is_running(&self, server: usize) -> bool {
        match self {
            Self::Local(local) => local.is_running(server),
            Self::Stage(stage) => stage.running[server],
        }
    }
}

/// Returns free ports of this machine, for servers that do not belong to a testbed. No testbed gets
/// them until this process ends.
pub fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    let mut ports = ports::ReservedPorts::reserve(count)?;
    ports.release();
    // `ports` is never dropped, so its claim against other testbeds lasts until the process ends.
    ManuallyDrop::new(ports).numbers()
}

impl Testbed {
    /// Configures a cluster on this machine. `program` is the path of `quorid`.
    pub fn builder(program: impl Into<PathBuf>) -> TestbedBuilder {
        TestbedBuilder::new(program.into())
    }

    /// Creates a testbed from a stage file, which lists servers on other hosts or in containers.
    /// None of these servers may be running yet.
    pub fn on_stage(file: &Path) -> TestbedResult<Self> {
        let stage = StageServers::open(file)?;
        Self::new(Placement::Stage(stage))
    }

    fn new(placement: Placement) -> TestbedResult<Self> {
        let admin = clients::config(&placement, Some(placement.admin()))?;
        Ok(Self {
            admin: Client::new(admin)?,
            placement,
        })
    }

    /// Whether the given directory already contained a cluster, from an earlier run.
    pub fn is_reused(&self) -> bool {
        match &self.placement {
            Placement::Local(local) => local.layout.existed,
            Placement::Stage(_) => false,
        }
    }

    /// What each server is, for the texts of the tour: `process` on this machine, or the stage
    /// file's word, such as `host` or `container`.
    pub fn platform(&self) -> &str {
        match &self.placement {
            Placement::Local(_) => "process",
            Placement::Stage(stage) => &stage.what,
        }
    }

    /// Whether servers can be cut off from each other. That needs servers on hosts or in
    /// containers.
    pub fn has_network(&self) -> bool {
        matches!(self.placement, Placement::Stage(_))
    }

    /// Number of servers in the cluster, running or not.
    pub fn len(&self) -> usize {
        self.placement.nodes().len()
    }

    /// Whether the cluster has no servers, which is always false.
    pub fn is_empty(&self) -> bool {
        self.placement.nodes().is_empty()
    }

    /// Indices of the servers that the testbed has started and not stopped.
    pub fn running(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.len()).filter(|server| self.placement.is_running(*server))
    }

    /// Indices of the running servers that clients can reach.
    pub fn reachable(&self) -> impl Iterator<Item = usize> + '_ {
        self.running().filter(|server| match &self.placement {
            Placement::Local(_) => true,
            Placement::Stage(stage) => stage.is_reachable(*server),
        })
    }

    /// Name of the server with this index, such as `s1`.
    pub fn name(&self, server: usize) -> &str {
        &self.node(server).server.name
    }

    /// Address of a server for clients, `host:port`.
    pub fn client_address(&self, server: usize) -> &str {
        &self.node(server).server.client_address
    }

    /// Address of a server for LDAP, if the testbed has chosen its port.
    pub fn ldap_address(&self, server: usize) -> Option<&str> {
        self.node(server).ldap.as_deref()
    }

    /// Base DN of the LDAP entries, if the servers run on this machine and offer LDAP.
    pub fn ldap_base(&self) -> Option<String> {
        let Placement::Local(local) = &self.placement else {
            return None;
        };
        let config = local.layout.read_config(self.name(0)).ok()?;
        Some(config.get("ldap")?.get("base")?.as_str()?.to_owned())
    }

    /// Addresses at which clients reach the servers.
    pub fn client_addresses(&self) -> Vec<String> {
        (0..self.len())
            .map(|server| self.client_address(server).to_owned())
            .collect()
    }

    /// Directory with the servers' logs. If the servers run on this machine, it also contains
    /// configuration, certificates and data.
    pub fn directory(&self) -> &Path {
        match &self.placement {
            Placement::Local(local) => local.layout.path(),
            Placement::Stage(stage) => stage.directory.path(),
        }
    }

    /// Keeps the servers' directory when the testbed is dropped, even if it is a temporary one.
    pub fn keep_directory(&mut self) {
        match &mut self.placement {
            Placement::Local(local) => local.layout.keep(),
            Placement::Stage(stage) => stage.directory.disable_cleanup(true),
        }
    }

    /// Path of the certificate of the cluster's CA.
    pub fn authority(&self) -> PathBuf {
        self.placement.authority()
    }

    /// Paths of the admin's certificate and key.
    pub fn admin_files(&self) -> CertPaths {
        self.placement.admin()
    }

    /// Command line that runs the `quorid` CLI inside the network of a stage. `None` if this
    /// process can connect to the servers itself.
    pub fn command(&self) -> Option<&[String]> {
        match &self.placement {
            Placement::Local(_) => None,
            Placement::Stage(stage) => stage.command.as_deref(),
        }
    }

    /// Path of a server's log file, in JSON lines.
    pub fn log(&self, server: usize) -> &Path {
        &self.node(server).log
    }

    /// Data directory of a server, if it is visible on this machine.
    pub fn data_dir(&self, server: usize) -> Option<PathBuf> {
        self.node(server).data_dir.clone()
    }

    /// Process id of a server that runs on this machine.
    pub fn process_id(&self, server: usize) -> Option<u32> {
        match &self.placement {
            Placement::Local(local) => local.process_id(server),
            Placement::Stage(_) => None,
        }
    }

    /// Starts all servers that do not run, and waits until the cluster answers requests.
    pub async fn start_all(&mut self) -> TestbedResult {
        // If a server of a new cluster exits at once, another program may have taken its port, so
        // the start is repeated with new ports. The last attempt is the one after the loop.
        for _ in 1..START_ATTEMPTS {
            let is_first_start = match &self.placement {
                Placement::Local(local) => local.holds_ports(),
                Placement::Stage(_) => false,
            };
            match self.try_start_all().await {
                Err(TestbedError::Ended { .. }) if is_first_start => self.reassign_ports()?,
                result => return result,
            }
        }
        self.try_start_all().await
    }

    async fn try_start_all(&mut self) -> TestbedResult {
        for server in 0..self.len() {
            if !self.placement.is_running(server) {
                self.start(server).await?;
            }
        }
        self.wait_ready(START_TIMEOUT).await?;
        Ok(())
    }

    fn reassign_ports(&mut self) -> TestbedResult {
        if let Placement::Local(local) = &mut self.placement {
            local.reassign_ports()?;
        }
        // The old client has the old addresses.
        self.admin = self.admin()?;
        Ok(())
    }

    /// Sets the `quorid` program that a server on this machine runs from its next start on, such as
    /// another version.
    pub fn set_program(&mut self, server: usize, program: impl Into<PathBuf>) -> TestbedResult {
        match &mut self.placement {
            Placement::Local(local) => {
                local.programs[server] = program.into();
                Ok(())
            }
            Placement::Stage(_) => Err(TestbedError::ProgramOfStage),
        }
    }

    /// Starts a server process without waiting until the server is ready.
    pub async fn start(&mut self, server: usize) -> TestbedResult {
        self.check_stopped(server)?;
        match &mut self.placement {
            Placement::Local(local) => local.start(server),
            Placement::Stage(stage) => stage.start(server).await,
        }
    }

    /// Kills a server with SIGKILL and waits until its process has ended.
    pub async fn kill9(&mut self, server: usize) -> TestbedResult {
        self.check_running(server)?;
        match &mut self.placement {
            Placement::Local(local) => {
                local.kill9(server);
                Ok(())
            }
            Placement::Stage(stage) => stage.end("kill", server).await,
        }
    }

    /// Kills all running servers with SIGKILL at the same time and waits until their processes have
    /// ended.
    pub async fn kill9_all(&mut self) -> TestbedResult {
        match &mut self.placement {
            Placement::Local(local) => local.kill9_all(),
            Placement::Stage(stage) => stage.kill9_all().await,
        }
    }

    /// Stops a server with SIGTERM and waits until its process has ended.
    pub async fn stop(&mut self, server: usize) -> TestbedResult {
        self.check_running(server)?;
        match &mut self.placement {
            Placement::Local(local) => {
                local.signal(server, Signal::TERM)?;
                local.wait_stopped(server, STOP_TIMEOUT).await
            }
            Placement::Stage(stage) => stage.end("stop", server).await,
        }
    }

    /// Stops all running servers with SIGTERM and waits until their processes have ended.
    pub async fn stop_all(&mut self) -> TestbedResult {
        let running: Vec<_> = self.running().collect();
        if let Placement::Local(local) = &mut self.placement {
            for server in &running {
                local.signal(*server, Signal::TERM)?;
            }
            for server in running {
                local.wait_stopped(server, STOP_TIMEOUT).await?;
            }
            return Ok(());
        }
        for server in running {
            self.stop(server).await?;
        }
        Ok(())
    }

    /// Suspends a server with SIGSTOP. The server keeps its connections but does not respond.
    pub async fn pause(&mut self, server: usize) -> TestbedResult {
        self.check_running(server)?;
        match &mut self.placement {
            Placement::Local(local) => local.signal(server, Signal::STOP),
            Placement::Stage(stage) => stage.drive("pause", server).await,
        }
    }

    /// Resumes a server that was suspended with SIGSTOP.
    pub async fn resume(&mut self, server: usize) -> TestbedResult {
        self.check_running(server)?;
        match &mut self.placement {
            Placement::Local(local) => local.signal(server, Signal::CONT),
            Placement::Stage(stage) => stage.drive("resume", server).await,
        }
    }

    /// Cuts a server off from the network. `cut` selects which traffic is dropped.
    pub async fn cut(&mut self, server: usize, cut: PartitionKind) -> TestbedResult {
        self.stage()?.cut(server, cut).await
    }

    /// Cuts the network connection between two servers, but no other connection.
    pub async fn cut_link(&mut self, one: usize, other: usize) -> TestbedResult {
        self.stage()?.part(one, other).await
    }

    /// Restores all network connections that were cut.
    pub async fn heal(&mut self) -> TestbedResult {
        self.stage()?.heal().await
    }

    /// Stops all servers, also those that this testbed has not started, removes their data, and
    /// restores all network connections.
    pub async fn clear(&mut self) -> TestbedResult {
        match &mut self.placement {
            Placement::Local(local) => {
                local.kill9_all()?;
                (0..local.layout.nodes.len()).try_for_each(|server| local.wipe(server))
            }
            Placement::Stage(stage) => stage.clear().await,
        }
    }

    /// All events that the servers have logged since `since`, in the order of time.
    pub fn events_since(&self, since: SystemTime) -> TestbedResult<Vec<LogEvent>> {
        let mut events = Vec::new();
        for server in 0..self.len() {
            let log = self.log(server);
            let logged = log_events::read(server, log).or_cannot("read", log)?;
            events.extend(logged.into_iter().filter(|event| event.at >= since));
        }
        events.sort_by_key(|event| event.at);
        Ok(events)
    }

    /// Waits until a server logs an event that satisfies `is_match`, and returns the first such
    /// event since `since`.
    pub async fn wait_event(
        &self,
        since: SystemTime,
        time_limit: Duration,
        is_match: impl Fn(&LogEvent) -> bool,
    ) -> TestbedResult<LogEvent> {
        let wait = ConditionWait::begin("an event in the servers' logs", time_limit);
        loop {
            let events = self.events_since(since)?;
            if let Some(event) = events.iter().find(|event| is_match(event)) {
                return Ok(event.clone());
            }
            let last = events.last().map_or("nothing", |event| &event.message);
            wait.pause(last.to_owned()).await?;
        }
    }

    /// Returns a reader for the events that the servers log from now on.
    pub fn follow_logs(&self) -> TestbedResult<LogReader> {
        LogReader::at_end((0..self.len()).map(|server| self.log(server).to_owned()))
    }

    /// Returns the indices and exit statuses of servers that ended by themselves. These servers no
    /// longer count as running.
    pub fn take_ended(&mut self) -> TestbedResult<Vec<(usize, ExitStatus)>> {
        match &mut self.placement {
            Placement::Local(local) => local.take_ended(),
            // Servers on other hosts or in containers are not checked for an exit, because each
            // check would run a slow external program. If such a server has exited, a later wait
            // fails.
            Placement::Stage(_) => Ok(Vec::new()),
        }
    }

    fn check_none_exited(&mut self) -> TestbedResult {
        match self.take_ended()?.first() {
            None => Ok(()),
            Some((server, status)) => Err(TestbedError::ended(self.node(*server), *status)),
        }
    }

    fn check_stopped(&self, server: usize) -> TestbedResult {
        if self.placement.is_running(server) {
            return Err(TestbedError::Running(self.name(server).to_owned()));
        }
        Ok(())
    }

    fn check_running(&self, server: usize) -> TestbedResult {
        if self.placement.is_running(server) {
            return Ok(());
        }
        Err(TestbedError::NotRunning(self.name(server).to_owned()))
    }

    fn stage(&mut self) -> TestbedResult<&mut StageServers> {
        match &mut self.placement {
            Placement::Local(_) => Err(TestbedError::NoNetwork),
            Placement::Stage(stage) => Ok(stage),
        }
    }

    fn node(&self, server: usize) -> &ServerInfo {
        &self.placement.nodes()[server]
    }
}

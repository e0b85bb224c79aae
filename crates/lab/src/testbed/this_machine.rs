//! Servers that run as processes on this machine, on the loopback address.

use std::{path::PathBuf, process::ExitStatus, time::Duration};

use rustix::process::Signal;

use super::{
    IntoTestbedIoError as _, TestbedError, TestbedResult,
    layout::{self, Layout},
    log_events,
    ports::ReservedPorts,
    process::ServerProcess,
    server::ServerInfo,
};

/// The server processes of a test cluster, and the cluster's directory.
pub(super) struct LocalServers {
    /// Path of the `quorid` program that each server runs.
    pub(super) programs: Vec<PathBuf>,
    // The field `processes` is before `layout`, so that the servers end before their files are
    // removed.
    processes: Vec<Option<ServerProcess>>,
    /// Ports of the servers. `None` if an earlier run has chosen them.
    ports: Option<ReservedPorts>,
    log_filter: Option<String>,
    pub(super) layout: Layout,
}

impl LocalServers {
    pub(super) fn new(
        program: PathBuf,
        mut layout: Layout,
        log_filter: Option<String>,
    ) -> TestbedResult<Self> {
        Ok(Self {
            programs: vec![program; layout.nodes.len()],
            processes: layout.nodes.iter().map(|_| None).collect(),
            ports: (!layout.existed)
                .then(|| layout.assign_addresses())
                .transpose()?,
            log_filter,
            layout,
        })
    }

    pub(super) fn process_id(&self, server: usize) -> Option<u32> {
        Some(self.processes[server].as_ref()?.child.id())
    }

    pub(super) fn is_running(&self, server: usize) -> bool {
        self.processes[server].is_some()
    }

    /// Whether the testbed still blocks the servers' ports, which it does until it starts the first
    /// server on them.
    pub(super) fn holds_ports(&self) -> bool {
        self.ports.as_ref().is_some_and(|ports| ports.is_held())
    }

    pub(super) fn reassign_ports(&mut self) -> TestbedResult {
        self.kill9_all()?;
        self.ports = Some(self.layout.assign_addresses()?);
        Ok(())
    }

    pub(super) fn start(&mut self, server: usize) -> TestbedResult {
        if let Some(ports) = &mut self.ports {
            ports.release();
        }
        let node = self.node(server);
        let config = self.layout.config(&node.server.name);
        let filter = self.log_filter.as_deref();
        let program = &self.programs[server];
        let process = ServerProcess::start(program, &config, &node.log, filter)
            .or_cannot("start", program)?;
        self.processes[server] = Some(process);
        Ok(())
    }

    pub(super) fn kill9(&mut self, server: usize) {
        // Dropping a `ServerProcess` kills it and waits until it has ended.
        self.processes[server] = None;
    }

    pub(super) fn kill9_all(&mut self) -> TestbedResult {
        // All processes get the signal before any is waited for, so that they end at the same time.
        for (process, program) in self.processes.iter_mut().zip(&self.programs) {
            if let Some(process) = process {
                process.child.kill().or_cannot("kill", program)?;
            }
        }
        self.processes.fill_with(|| None);
        Ok(())
    }

    pub(super) fn signal(&mut self, server: usize, signal: Signal) -> TestbedResult {
        let sent = self.process(server)?.signal(signal);
        sent.or_cannot("signal", &self.programs[server])
    }

    /// Waits until the process of a server that has received SIGTERM has ended.
    pub(super) async fn wait_stopped(
        &mut self,
        server: usize,
        time_limit: Duration,
    ) -> TestbedResult {
        let ended = self.process(server)?.wait(time_limit).await;
        let Some(status) = ended.or_cannot("wait for", &self.programs[server])? else {
            let node = self.node(server);
            return Err(TestbedError::TimedOut {
                what: format!("{} stopped by SIGTERM", node.server.name),
                waited: time_limit,
                last: log_events::last_words(&node.log),
            });
        };
        self.processes[server] = None;
        if status.success() {
            Ok(())
        } else {
            Err(TestbedError::ended(self.node(server), status))
        }
    }

    pub(super) fn wipe(&self, server: usize) -> TestbedResult {
        layout::wipe(&self.layout.data_dir(&self.node(server).server.name))
    }

    pub(super) fn take_ended(&mut self) -> TestbedResult<Vec<(usize, ExitStatus)>> {
        let mut exited = Vec::new();
        for (server, process) in self.processes.iter_mut().enumerate() {
            let Some(running) = process else { continue };
            let ended = running
                .child
                .try_wait()
                .or_cannot("watch", &self.programs[server])?;
            if let Some(status) = ended {
                *process = None;
                exited.push((server, status));
            }
        }
        Ok(exited)
    }

    fn process(&mut self, server: usize) -> TestbedResult<&mut ServerProcess> {
        let name = &self.layout.nodes[server].server.name;
        self.processes[server]
            .as_mut()
            .ok_or_else(|| TestbedError::NotRunning(name.clone()))
    }

    fn node(&self, server: usize) -> &ServerInfo {
        &self.layout.nodes[server]
    }
}

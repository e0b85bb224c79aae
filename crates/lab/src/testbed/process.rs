//! A server process of a testbed on this machine.

use std::{
    fs::OpenOptions,
    io,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep};

const POLL: Duration = Duration::from_millis(2);

/// A running server process. Dropping this value kills the process and waits until it has ended.
///
/// The server's standard input is a pipe to which nothing is written. If the process of the testbed
/// is killed, the pipe is closed and the server ends.
#[derive(Debug)]
pub(super) struct ServerProcess {
    pub(super) child: Child,
}

impl ServerProcess {
    /// Starts `quorid serve` with a configuration file. The output of the server is appended to
    /// `log`.
    pub(super) fn start(
        program: &Path,
        config: &Path,
        log: &Path,
        filter: Option<&str>,
    ) -> io::Result<Self> {
        let log = OpenOptions::new().create(true).append(true).open(log)?;
        let mut command = Command::new(program);
        command
            .arg("serve")
            .arg("--exit-on-stdin-close")
            .arg("--config")
            .arg(config)
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log)
            // The server gets its own process group, so that Ctrl-C in the terminal reaches only
            // this program.
            .process_group(0);
        // The settings in this process's environment must not affect the server.
        for (name, _) in std::env::vars_os() {
            let variable = name.to_string_lossy();
            if variable.starts_with("QUORID_") || variable == "RUST_LOG" {
                command.env_remove(&name);
            }
        }
        if let Some(filter) = filter {
            command.env("QUORID_LOG", filter);
        }
        let child = command.spawn()?;
        Ok(Self { child })
    }

    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Waits until the server process has ended. Returns its exit status, or `None` if it still
    /// runs after `time_limit`.
    pub(super) async fn wait(&mut self, time_limit: Duration) -> io::Result<Option<ExitStatus>> {
        let deadline = Instant::now() + time_limit;
        loop {
            let ended = self.child.try_wait()?;
            if ended.is_some() || Instant::now() >= deadline {
                return Ok(ended);
            }
            sleep(POLL).await;
        }
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // Killing the server and waiting for it fail only if its process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

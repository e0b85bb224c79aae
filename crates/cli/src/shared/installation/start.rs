//! Starts a newly installed server, by systemd or as a process in the background.

use std::{
    env,
    ffi::OsStr,
    fs::{self, File},
    net::{SocketAddr, TcpStream, ToSocketAddrs as _},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use quorid_net::certs::write_file;
use quorid_server::{
    config::{ServeArgs, ValidatedServerConfig},
    first_server::is_in_use,
};
use rustix::thread::{
    CapabilitiesSecureBits, CapabilitySet, capabilities, configure_capability_in_ambient_set,
    set_capabilities, set_capabilities_secure_bits,
};

use super::{LocalServerInstallation, local_addresses};
use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

const UNIT: &str = include_str!("../../../../../deploy/hosts/quorid.service");
const UNIT_FILE: &str = "/etc/systemd/system/quorid.service";
/// Path of the `quorid` program in the systemd unit file. The installation replaces it by the path
/// of the running program.
const UNIT_PROGRAM: &str = "/usr/local/bin/quorid";

/// Time-out for a new server to open its ports. A server normally needs much less time.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// How an installed server was started: by systemd, or as a process in the background.
#[derive(Debug)]
pub(crate) enum LaunchMethod {
    Service,
    Process(Child),
    /// An earlier, interrupted run of `quorid join` has started the server.
    AlreadyRunning,
}

impl LaunchMethod {
    /// Text such as `, as process 123`, for users who want to stop a server that systemd does not
    /// run. Empty if systemd runs the server, or if its process is unknown.
    pub(crate) fn as_process(&self) -> String {
        self.process()
            .map_or_else(String::new, |id| format!(", as process {id}"))
    }

    /// Process id of the server. None if systemd runs the server or an earlier run of this command
    /// has started it.
    pub(crate) fn process(&self) -> Option<u32> {
        match self {
            Self::Process(server) => Some(server.id()),
            Self::Service | Self::AlreadyRunning => None,
        }
    }

    /// Stops the server, if this command has started it.
    pub(crate) fn stop(self) -> CommandResult {
        match self {
            Self::Service => systemctl(["disable", "--now", "quorid"]),
            Self::Process(mut server) => server
                .kill()
                .and_then(|()| server.wait().map(drop))
                .or_failure(CommandFailure::io, "cannot stop the server"),
            Self::AlreadyRunning => Ok(()),
        }
    }
}

/// Whether systemd runs the installed server.
pub(super) fn uses_systemd(installed: &LocalServerInstallation) -> bool {
    installed.options.is_system_install() && has_systemd()
}

pub(super) fn has_systemd() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

pub(super) fn current_binary() -> CommandResult<PathBuf> {
    env::current_exe().or_failure(CommandFailure::io, "cannot find the quorid binary")
}

/// Log of a server that systemd does not run: a file next to the data directory.
fn log_path(installed: &LocalServerInstallation) -> PathBuf {
    installed.data_dir().with_extension("log")
}

impl LocalServerInstallation {
    /// Starts the server, unless it runs already. The server continues to run after this command
    /// has ended.
    pub(crate) fn start(&self) -> CommandResult<LaunchMethod> {
        if self.is_running {
            return Ok(LaunchMethod::AlreadyRunning);
        }
        let started = if uses_systemd(self) {
            start_service().map(|()| LaunchMethod::Service)
        } else {
            start_process(self).map(LaunchMethod::Process)
        };
        started.map_err(|failure| failure.hint(self.log_command()))
    }

    /// Command that shows the last log lines of a server that did not start or has ended.
    pub(crate) fn log_command(&self) -> String {
        if uses_systemd(self) {
            "journalctl -u quorid -n 20".to_owned()
        } else {
            format!("tail {}", log_path(self).display())
        }
    }
}

fn start_service() -> CommandResult {
    // Write the unit file only if systemd does not know the unit yet, for example from a package.
    if systemctl(["cat", "quorid"]).is_err() {
        let unit = UNIT.replace(UNIT_PROGRAM, &current_binary()?.to_string_lossy());
        write_file(Path::new(UNIT_FILE), &unit, 0o644, true)?;
        systemctl(["daemon-reload"])?;
    }
    systemctl(["enable", "--now", "quorid"])
}

pub(super) fn systemctl<const N: usize>(words: [&str; N]) -> CommandResult {
    let command_line = format!("systemctl {}", words.join(" "));
    let output = Command::new("systemctl").args(words).output();
    let output = output.or_failure(CommandFailure::io, &command_line)?;
    if output.status.success() {
        Ok(())
    } else {
        let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        Err(CommandFailure::fault(format!("{command_line}: {why}")))
    }
}

/// Starts the server as a background process, and waits until it listens.
fn start_process(installed: &LocalServerInstallation) -> CommandResult<Child> {
    let addresses = client_addresses(installed)?;
    let log_path = log_path(installed);
    let output = || -> CommandResult<Stdio> {
        if installed.options.is_temporary {
            return Ok(std::io::stderr().into());
        }
        let file = File::options().create(true).append(true).open(&log_path);
        Ok(file
            .or_failure(CommandFailure::io, log_path.display())?
            .into())
    };
    let mut command = Command::new(current_binary()?);
    command
        .args([OsStr::new("serve"), OsStr::new("--config"), installed.config().as_os_str()])
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(output()?)
        .stderr(output()?)
        // The new server gets its own process group, so that Ctrl-C in this terminal does not stop
        // it.
        .process_group(0);
    if let Some(user) = &installed.user {
        // If the permission for ports below 1024 cannot be granted, a server that needs such a port
        // reports the error itself.
        let _ = allow_privileged_ports();
        command.uid(user.id).gid(user.group);
    }
    let mut server = command
        .spawn()
        .or_failure(CommandFailure::io, "cannot start the server")?;
    wait_until_listening(installed, &mut server, &addresses)?;
    Ok(server)
}

/// Waits until one of `addresses` accepts connections. Fails with the last lines of the log if the
/// server exits or takes too long.
fn wait_until_listening(
    installed: &LocalServerInstallation,
    server: &mut Child,
    addresses: &[SocketAddr],
) -> CommandResult {
    let deadline = Instant::now() + START_TIMEOUT;
    while TcpStream::connect(addresses).is_err() {
        let exit_status = server
            .try_wait()
            .or_failure(CommandFailure::io, "cannot check the server's process")?;
        // The started process also exits if a server from an earlier, killed run of this command
        // already uses the data directory. That server is running, so this is not a failure.
        let has_died = exit_status.is_some() && !is_in_use(installed.data_dir());
        if has_died || Instant::now() >= deadline {
            let log_text = fs::read_to_string(log_path(installed)).unwrap_or_default();
            let mut last_lines: Vec<_> = log_text.lines().rev().take(3).collect();
            last_lines.reverse();
            let why = format!("the server did not start:\n{}", last_lines.join("\n"));
            return Err(CommandFailure::fault(why));
        }
        sleep(Duration::from_millis(50));
    }
    Ok(())
}

/// Returns the addresses at which this host reaches the server's client port.
fn client_addresses(installed: &LocalServerInstallation) -> CommandResult<Vec<SocketAddr>> {
    let config = ValidatedServerConfig::load(&ServeArgs {
        config: Some(installed.config()),
        ..ServeArgs::default()
    })?;
    let addresses = config.client_listen.to_socket_addrs();
    let addresses = addresses.or_failure(CommandFailure::io, &config.client_listen)?;
    Ok(addresses.flat_map(local_addresses).collect())
}

/// Lets the programs that this thread starts listen on ports below 1024, whatever user they run as.
/// LDAP needs such ports.
fn allow_privileged_ports() -> rustix::io::Result<()> {
    // A child process inherits the ambient set, which accepts only inheritable capabilities.
    let mut sets = capabilities(None)?;
    sets.inheritable |= CapabilitySet::NET_BIND_SERVICE;
    set_capabilities(None, sets)?;
    // Without the flag `NO_SETUID_FIXUP`, the process would lose the capability for low ports when
    // it changes to another user.
    set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP)?;
    configure_capability_in_ambient_set(CapabilitySet::NET_BIND_SERVICE, true)
}

//! The command `quorid serve`: reads the settings, runs a server, and ends it on a signal.

mod backups;
mod certificates;
mod client_ports;
mod events;
mod public_ports;
mod renewal;
mod server;
mod service_manager;
mod signals;
mod sources;

use std::{
    io::{self, ErrorKind, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::Context as _;
use quorid_net::tls::ServerTls;
use quorid_node::{ServerStartError, is_panic};
use quorid_runtime::seams::{Seams, SystemClock, SystemThreadExecutor, TcpNetwork, ThreadRandom};
use quorid_service::DirectoryService;
use quorid_storage::{DataDirError, DataDirectory, Disk, FULL_DISK_ADVICE, Fault};
use rustix::{
    fs::Mode,
    process::{Resource, getrlimit, setrlimit},
};
use tokio::{signal::unix::SignalKind, time::timeout};
use tracing::{error, info, warn};

pub use self::server::RunningServer;
use self::{
    certificates::CertificateReloader,
    signals::{ShutdownSignalListener, listen},
};
use crate::{
    certificate_files::load_tls,
    config::{ServeArgs, ValidatedServerConfig},
    logging,
};

/// Maximum duration of a server's shutdown. After that, the process ends without completing the
/// shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// Free disk space in bytes below which a disk counts as full, because the next file of the log
/// does not fit.
const FULL_BELOW_BYTES: u64 = 4 << 20;

/// Explains an error of a server that stopped because its disk is full.
#[derive(Debug, thiserror::Error)]
#[error("the disk that holds the data directory {directory} is full, with {free_bytes} bytes free")]
struct DiskFullError {
    directory: PathBuf,
    free_bytes: u64,
}

/// Error of a server whose own certificate was revoked. No other server or client accepts it any
/// more.
#[derive(Debug, thiserror::Error)]
#[error("this server's certificate was revoked")]
struct RevokedError {
    /// Instructions for creating a new certificate for this server.
    remedy: String,
}

impl RevokedError {
    fn hint(&self) -> String {
        format!(
            "unless this server was removed from the cluster or replaced, {}; then start the server again",
            self.remedy
        )
    }
}

impl DiskFullError {
    /// Adds the explanation `DiskFullError` to an error if the disk is full. Errors from the
    /// storage libraries do not always contain the cause, and never the path.
    fn explained(error: anyhow::Error, disk: &dyn Disk, directory: &Path) -> anyhow::Error {
        match disk.free_bytes() {
            Ok(free_bytes) if free_bytes < FULL_BELOW_BYTES => error.context(Self {
                directory: directory.to_owned(),
                free_bytes,
            }),
            Ok(_) | Err(_) => error,
        }
    }
}

/// Runs a server until a signal asks it to stop. With `--check-config`, only checks the server's
/// configuration.
pub fn run(args: ServeArgs) -> anyhow::Result<()> {
    let mut config = ValidatedServerConfig::load(&args)?;
    let tls = load_tls(&config)?;
    tls.check(&config.own)?;
    config.warnings.extend(tls.warnings(&config.own));
    if args.check_config {
        // A running server regularly logs a warning about certificates that expire soon.
        // `--check-config` prints it here.
        let expiry = tls.expiry(Arc::new(SystemClock), config.certificate_warning_days);
        config.warnings.extend(expiry.warnings(&config.own));
        return print_valid_config(&config);
    }
    // Files that the storage libraries create must also be inaccessible to other users.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    logging::start(config.log_format, config.verbose)?;
    limit_connections(&mut config, allow_open_files());
    for warning in &config.warnings {
        warn!(event = "configuration", "{warning}");
    }
    // Each server thread has its own single-threaded tokio runtime, because almost all tasks are
    // short. See `SystemThreadExecutor`.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the server's threads")?;
    let result = runtime.block_on(serve(config, tls, args.exit_on_stdin_close));
    if result.is_err() {
        // The process ends now, and its threads with it. Shutting down the tokio runtime first
        // would remove its timers while a task may be writing to the disk, and the task would
        // panic.
        std::mem::forget(runtime);
    } else {
        // Threads for blocking work may still compute a password hash or a digest, whose result is
        // not needed any more.
        runtime.shutdown_timeout(Duration::from_millis(200));
    }
    result
}

/// Raises the process's limit of open files to the maximum that the administrator allows. Returns
/// the new limit. The usual default of 1024 is too low: each connection needs a file descriptor,
/// and so does each file of the log (4 MiB).
pub fn allow_open_files() -> u64 {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        // The old limit of open files still applies, so the server can continue.
        warn!(
            event = "configuration",
            "cannot raise the open file limit: {error}"
        );
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Lowers the maximum number of client connections if necessary, so that half of the process's file
/// descriptors remain for the log and the state. The port for reverse proxies may have as many
/// connections as all other ports for clients.
fn limit_connections(config: &mut ValidatedServerConfig, open_files: u64) {
    // Each allowed connection takes one descriptor and leaves one free. The port for reverse
    // proxies doubles that.
    let has_proxy_port = config.http.is_some();
    let files_per_connection: u64 = if has_proxy_port { 4 } else { 2 };
    let requested = config.connections_max;
    let affordable = (open_files / files_per_connection).max(1);
    if requested > affordable {
        config.connections_max = affordable;
        config.warnings.push(format!(
            "this process may open {open_files} files, which is enough for {affordable} client connections instead of \
             {requested}; try: LimitNOFILE={} in the service's unit, or `ulimit -n`",
            files_per_connection * requested
        ));
    }
}

/// Returns a suggestion for the admin of a server that failed to start, if there is one.
#[must_use]
pub fn hint(error: &anyhow::Error) -> Option<String> {
    if error.is::<DiskFullError>() {
        return Some(FULL_DISK_ADVICE.to_owned());
    }
    if let Some(revoked) = error.downcast_ref::<RevokedError>() {
        return Some(revoked.hint());
    }
    if let Some(error) = error.downcast_ref::<DataDirError>() {
        return Some(error.hint().to_owned());
    }
    error.downcast_ref::<ServerStartError>()?.hint()
}

/// Whether a restart may fix the error with which a server has ended: its state was damaged, a task
/// has panicked, or an address to listen on was not available.
#[must_use]
pub fn may_restart(error: &anyhow::Error) -> bool {
    let is_address_unavailable = |error: &io::Error| {
        matches!(
            error.kind(),
            ErrorKind::AddrInUse | ErrorKind::AddrNotAvailable
        )
    };
    match error.downcast_ref::<Fault>() {
        // A full disk is still full after a restart.
        Some(_) if error.is::<DiskFullError>() => false,
        Some(fault) => fault.is_damage() || is_panic(fault),
        None => error.downcast_ref().is_some_and(is_address_unavailable),
    }
}

fn print_valid_config(config: &ValidatedServerConfig) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "# configuration is valid")?;
    for warning in &config.warnings {
        writeln!(out, "# warning: {warning}")?;
    }
    writeln!(out, "{config}")?;
    Ok(())
}

async fn serve(
    config: ValidatedServerConfig,
    tls: ServerTls,
    exit_on_stdin_close: bool,
) -> anyhow::Result<()> {
    let mut signals = ShutdownSignalListener::new(exit_on_stdin_close)?;
    let hangup = listen(SignalKind::hangup())?;
    // This thread runs consensus, and counts as one of `server_threads`. Requests read the state,
    // so they always get at least one other thread.
    let executor = SystemThreadExecutor::start((config.server_threads - 1).max(1))
        .context("cannot start the server's threads")?;
    let data_dir = config.data_dir.clone();
    let disk: Arc<dyn Disk> = Arc::new(DataDirectory::open(&data_dir)?);
    let seams = system_seams(Arc::clone(&disk), executor);
    let tls = Arc::new(tls);
    let certificates = CertificateReloader {
        expiry: tls.expiry(Arc::clone(&seams.clock), config.certificate_warning_days),
        tls: Arc::clone(&tls),
        own: config.own.clone(),
        threads: Arc::clone(&seams.threads),
    };
    tokio::spawn(certificates.clone().follow(hangup));
    // `keep_alive` feeds the service manager's watchdog unless its argument says that the server is
    // stalled. A server that is starting never counts as stalled.
    let startup_keep_alive = tokio::spawn(service_manager::keep_alive(|| false));
    let revoked_error = || RevokedError {
        remedy: tls.remedy(&certificates.own),
    };
    let explain_full_disk = |error| DiskFullError::explained(error, &*disk, &data_dir);
    // Start the server, unless its certificate is revoked or a signal arrives first.
    let mut server = tokio::select! {
        () = certificates.until_revoked() => return Err(revoked_error().into()),
        started = RunningServer::start(config, &tls, seams, service_manager::listening) => {
            started.map_err(explain_full_disk)?
        }
        signal = signals.next() => {
            info!(event = "stopped", "received {signal} during startup; stopped");
            return Ok(());
        }
    };
    // From here on, this thread runs consensus and must not wait for the disk.
    quorid_storage::forbid_blocking();
    startup_keep_alive.abort();
    let service = Arc::clone(server.service());
    tokio::spawn(service_manager::keep_alive(move || {
        service.cluster().is_stalled()
    }));
    tokio::spawn(print_when_ready(
        server.config().clone(),
        Arc::clone(server.service()),
    ));
    tokio::spawn(service_manager::follow(server.cluster()));
    // Serve until there is a reason to stop. After a fault, there is no orderly shutdown.
    let exit_result = tokio::select! {
        signal = signals.next() => {
            info!(event = "stopping", "{signal}: shutting down");
            Ok(())
        }
        () = certificates.until_revoked() => {
            let revoked_error = revoked_error();
            error!(event = "certificate_revoked", "{revoked_error}; shutting down");
            Err(revoked_error.into())
        }
        error = server.failed() => {
            let error = explain_full_disk(error);
            error!(event = "fault", "{error:#}; stopping now to avoid sending incorrect responses");
            return Err(error);
        }
    };
    service_manager::stopping();
    let limit = SHUTDOWN_TIMEOUT + Duration::from_millis(server.config().shutdown_delay_ms);
    tokio::select! {
        done = timeout(limit, server.stop()) => {
            done.context("the shutdown took too long; acknowledged changes are safe in the log")?
                .map_err(explain_full_disk)?;
            exit_result
        }
        signal = signals.next() => {
            anyhow::bail!("received a second {signal} and stopped immediately; acknowledged \
                changes are safe in the log")
        }
    }
}

/// The real network, clock, randomness and trusted CAs, which a simulation would replace.
fn system_seams(disk: Arc<dyn Disk>, executor: SystemThreadExecutor) -> Seams {
    Seams {
        disk,
        network: Arc::new(TcpNetwork),
        clock: Arc::new(SystemClock),
        entropy: Arc::new(ThreadRandom),
        threads: Arc::new(executor),
        public_authorities: rustls_native_certs::load_native_certs().certs,
    }
}

/// Prints one line to standard output when the cluster has a leader and this server can answer
/// requests.
async fn print_when_ready(config: ValidatedServerConfig, service: Arc<DirectoryService>) {
    service.cluster().wait_ready().await;
    let mut cluster = service.cluster().watch();
    let Ok(state) = cluster
        .wait_for(|state| state.leader_member().is_some())
        .await
    else {
        return;
    };
    let leader = state
        .leader_member()
        .map_or("", |leader| leader.server.name.as_str());
    let line = format!(
        "ready: {} serves clients at {}, servers at {}; cluster {}, term {}, leader {leader}",
        config.own.name,
        config.own.client_address,
        config.own.peer_address,
        state.cluster_id,
        state.term,
    );
    drop(state);
    // The parent process may have closed the server's standard output. The server keeps running
    // then.
    let _ = writeln!(io::stdout(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_server_may_restart_after_damage_or_a_panic_but_not_after_a_disk_error() {
        let fault = |kind: ErrorKind| Fault::new("reading", io::Error::from(kind));
        let panicked = tokio::spawn(async { panic!("a bug") })
            .await
            .expect_err("a panic");
        for (fault, expected) in [
            (fault(ErrorKind::InvalidData), true),
            (Fault::new("running", panicked), true),
            (fault(ErrorKind::StorageFull), false),
            (Fault::new("comparing", "the state differs"), false),
        ] {
            assert_eq!(may_restart(&fault.clone().into()), expected, "{fault}");
            let at_start = ServerStartError::Fault(fault);
            assert!(!may_restart(&at_start.into()), "the start would fail again");
        }
    }
}

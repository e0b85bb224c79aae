//! `quorid health`: reports whether the server on this host is ready.

mod probe;

use std::{net::Ipv4Addr, path::Path, time::Duration};

use clap::Args;
use quorid_server::config::{ServeArgs, ValidatedServerConfig};
use tokio::time::{Instant, sleep};

use self::probe::Probe;
use crate::{
    commands::serve::config_failure,
    shared::{
        errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
        terminal::CliOutputWriter,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid health --config /etc/quorid/quorid.toml

A health check for containers and service managers. Reads the same settings as `quorid serve` (flags, QUORID_*
variables, file) and runs the /readyz check on the server's client port. The exit code is 0 if the server is ready to
serve clients; otherwise the command prints the reason and exits with code 5.";

/// Time for a ready server to open its HTTPS port, and for keepalived to run its first check.
const BROWSER_READY_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Args, Debug)]
pub(crate) struct HealthArgs {
    /// For keepalived: also tell the server its floating IP, for `quorid doctor` and `quorid join`
    #[arg(long, value_name = "ADDRESS")]
    floating_ip: Option<Ipv4Addr>,
    #[command(flatten)]
    server: ServeArgs,
}

/// Whether the server with this configuration file is ready to serve clients.
pub(crate) async fn is_ready(config: &Path) -> bool {
    run_probe(config, Probe::Clients).await.is_ok()
}

/// Waits until the server is ready for browsers and, if `needs_keepalived`, keepalived has checked
/// it.
pub(crate) async fn wait_ready_for_browsers(
    config: &Path,
    needs_keepalived: bool,
) -> CommandResult {
    let deadline = Instant::now() + BROWSER_READY_TIMEOUT;
    loop {
        let failure = match run_probe(config, Probe::Browsers(None)).await {
            Ok(is_monitored) if is_monitored || !needs_keepalived => return Ok(()),
            Ok(_) => {
                let why = "keepalived is not checking the server; keepalived runs a binary only if \
                    no user other than root can write to its path";
                CommandFailure::check_failed(Cause::CheckFailed, why)
                    .hint("journalctl -u keepalived")
            }
            Err(failure) => failure,
        };
        if Instant::now() >= deadline {
            return Err(failure);
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Fails unless the server is ready. Returns whether keepalived monitors it.
async fn run_probe(config: &Path, probe: Probe) -> CommandResult<bool> {
    let args = ServeArgs {
        config: Some(config.to_owned()),
        ..ServeArgs::default()
    };
    probe::check(&ValidatedServerConfig::load(&args)?, probe).await
}

pub(crate) fn run(health: &HealthArgs, out: CliOutputWriter) -> CommandResult {
    let args = &health.server;
    if args.check_config {
        return Err(CommandFailure::usage(
            "--check-config is for `quorid serve`",
        ));
    }
    let has_file = args.config.is_some();
    let config =
        ValidatedServerConfig::load(args).map_err(|error| config_failure(&error, has_file))?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .or_failure(CommandFailure::io, "cannot start")?;
    let probe = health
        .floating_ip
        .map_or(Probe::Clients, |address| Probe::Browsers(Some(address)));
    runtime.block_on(probe::check(&config, probe))?;
    out.line(format!("{} is ready", config.own.name))
}

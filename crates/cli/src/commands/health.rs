//! `quorid health`: reports whether the server on this machine is ready.

mod probe;

use std::path::Path;

use quorid_server::config::{ServeArgs, ValidatedServerConfig};

use crate::{
    commands::serve::refused,
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        terminal::CliOutputWriter,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid health --config /etc/quorid/quorid.toml

A health check for containers and service managers. Reads the same settings as `quorid serve` (flags, QUORID_*
variables, file) and runs the /readyz check at the server's client port. Exit code 0 if the server is ready to
serve clients; otherwise the command prints the reason and exits with 5.";

/// Whether the server with this configuration file is ready to serve clients.
pub(crate) async fn is_ready(config: &Path) -> bool {
    let args = ServeArgs {
        config: Some(config.to_owned()),
        ..ServeArgs::default()
    };
    match ValidatedServerConfig::load(&args) {
        Ok(config) => probe::check(&config).await.is_ok(),
        Err(_) => false,
    }
}

pub(crate) fn run(args: &ServeArgs, out: CliOutputWriter) -> CommandResult {
    if args.check_config {
        return Err(CommandFailure::usage(
            "--check-config is for `quorid serve`",
        ));
    }
    let has_file = args.config.is_some();
    let config = ValidatedServerConfig::load(args).map_err(|error| refused(&error, has_file))?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .or_failure(CommandFailure::io, "cannot start")?;
    runtime.block_on(probe::check(&config))?;
    out.line(format!("{} is ready", config.own.name))
}

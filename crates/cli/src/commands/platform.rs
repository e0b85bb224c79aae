//! `quorid platform`: unattended equivalents of `quorid init`, `join` and `cluster replace`.
//!
//! The servers start together from `initial_servers`. Their certificates come from Kubernetes
//! Secrets or from a bucket.
//!
//! **Invariant:** every step can be repeated, and none overwrites a CA, a backup key or a data
//! directory.

mod bucket;
mod credentials;
mod kubernetes;
mod probe;
mod restore;
mod setup;
mod wait;

use std::{path::PathBuf, process::ExitCode, time::Duration};

use clap::{Args, Command, FromArgMatches as _, Subcommand};
use quorid_server::config::{ServeArgs, ValidatedServerConfig};
use tokio::time::sleep;

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    options::ConnectionOptions,
    run::{ClientArgs, OfflineCommandArgs, client, offline, runtime},
    terminal::CliOutputWriter,
};

/// Interval between polls while a step is waiting.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Subcommand)]
pub(crate) enum PlatformCommand {
    /// Runs the Kubernetes operator for certificates and scaling
    #[command(after_help = kubernetes::EXAMPLES)]
    Kubernetes(Box<OfflineCommandArgs<kubernetes::OperatorArgs>>),
    /// Applies a file, and stores new client secrets in a Kubernetes Secret
    #[command(after_help = kubernetes::apply::EXAMPLES)]
    Apply(Box<ClientArgs<kubernetes::apply::JobArgs>>),
    /// Gets this server's certificate from a bucket
    #[command(after_help = bucket::CERTIFICATES_EXAMPLES)]
    Certificates(Box<OfflineCommandArgs<bucket::CertificatesArgs>>),
    /// Sets up SSO and backups, and uploads the first login link
    #[command(after_help = bucket::CONFIGURE_EXAMPLES)]
    Configure(Box<ClientArgs<bucket::ConfigureArgs>>),
    /// Restores a backup on the first server if no cluster exists yet
    #[command(after_help = restore::EXAMPLES)]
    Restore(Box<OfflineCommandArgs<restore::RestoreArgs>>),
    /// Waits until the cluster is set up
    #[command(after_help = wait::EXAMPLES)]
    Wait(Box<ClientArgs<wait::WaitArgs>>),
}

impl PlatformCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Kubernetes(c) => offline(&outer, *c, |args, out| {
                runtime()?.block_on(kubernetes::run(args, out))
            }),
            Self::Certificates(c) => offline(&outer, *c, |args, out| {
                runtime()?.block_on(bucket::certificates(args, out))
            }),
            Self::Apply(c) => client(outer, *c, kubernetes::apply::run),
            Self::Configure(c) => client(outer, *c, bucket::configure),
            Self::Restore(c) => offline(&outer, *c, restore::run),
            Self::Wait(c) => client(outer, *c, wait::run),
        }
    }
}

#[derive(Args, Debug)]
struct ServerOption {
    /// The server's configuration file; `QUORID_*` variables override it, as for `quorid serve`
    #[arg(long, value_name = "FILE")]
    server_config: Option<PathBuf>,
}

impl ServerOption {
    fn load(&self) -> CommandResult<ValidatedServerConfig> {
        // Parse an empty command line, because only clap reads the `QUORID_*` variables.
        let serve = ServeArgs::augment_args(Command::new("serve")).try_get_matches_from(["serve"]);
        let serve = serve.and_then(|matches| ServeArgs::from_arg_matches(&matches));
        let mut serve = serve.or_failure(CommandFailure::usage, "invalid server settings")?;
        serve.config = self.server_config.clone().or(serve.config);
        Ok(ValidatedServerConfig::load(&serve)?)
    }
}

/// Delays a polling loop, and logs its status whenever that changes.
struct Poll {
    out: CliOutputWriter,
    reported: Option<String>,
}

impl Poll {
    fn new(out: CliOutputWriter) -> Self {
        Self {
            out,
            reported: None,
        }
    }

    async fn pause(&mut self, status: String) {
        if self.reported.as_ref() != Some(&status) {
            self.out.note(&status);
            self.reported = Some(status);
        }
        sleep(POLL_INTERVAL).await;
    }
}

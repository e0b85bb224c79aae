//! `quorid platform restore`: a restore that is safe to run before every start of every server.
//!
//! It follows the rule for forming a cluster: all other initial servers must be reachable and
//! empty. So if the first server later loses its volume, it rejoins the cluster instead of serving
//! the old backup as a second cluster.

use clap::Args;
use futures_util::future::join_all;
use quorid_server::{config::ValidatedServerConfig, first_server::has_data};

use super::{
    Poll, ServerOption,
    probe::{Probe, State},
};
use crate::{
    commands::restore::{SourceOptions, restore_as},
    shared::{errors::CommandResult, run::runtime, terminal::CliOutputWriter},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid platform restore https://s3.example.org/backups/quorid --identity key.txt --server-config quorid.toml

The backup is restored only on the first of the initial servers, and only if none of those servers has any data. The
other servers must be running.";

#[derive(Args, Debug)]
pub(crate) struct RestoreArgs {
    /// Backup file, bucket URL or directory
    source: String,
    #[command(flatten)]
    options: SourceOptions,
    #[command(flatten)]
    server: ServerOption,
}

pub(super) fn run(args: &RestoreArgs, out: CliOutputWriter) -> CommandResult {
    let config = args.server.load()?;
    let is_first = config.initial_servers.first() == Some(&config.own);
    if !is_first || has_data(&config.data_dir) {
        out.note("nothing to restore on this server");
        return Ok(());
    }
    if runtime()?.block_on(cluster_exists(&config, out))? {
        out.note("the cluster already exists, so nothing is restored");
        return Ok(());
    }
    restore_as(
        &args.source,
        &args.options,
        &config.data_dir,
        config.own,
        out,
    )
}

/// Waits until one of the other initial servers has data (`true`), or all are empty (`false`).
async fn cluster_exists(
    config: &ValidatedServerConfig,
    out: CliOutputWriter,
) -> CommandResult<bool> {
    let probe = Probe::new(&config.tls.ca)?;
    let others = &config.initial_servers[1..];
    let mut poll = Poll::new(out);
    loop {
        let states = join_all(others.iter().map(|server| probe.state(server))).await;
        if states.contains(&State::HasData) {
            return Ok(true);
        }
        match states.iter().position(|state| *state == State::Unreachable) {
            Some(at) => poll.pause(format!("waiting for {}", others[at].name)).await,
            None => return Ok(false),
        }
    }
}

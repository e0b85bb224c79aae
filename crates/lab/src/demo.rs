//! `quorid demo`: a local cluster, for trying out and demonstrating Quorid.
//!
//! With `--tour`, it runs a scripted demonstration of failures, and checks the results. A *stage*
//! is a set of hosts or containers on which the tour runs instead of local processes.

mod app;
mod commands;
mod gateway;
mod interactive;
mod measure;
mod narrator;
mod record;
mod sample;
mod seed;
mod start_time;
mod test_server;
mod tour;
mod trace;
mod watcher;
mod writers;

use std::{env, path::PathBuf, time::Duration};

use clap::Args;
use quorid_node::RaftTimingPreset;
use quorid_runtime::access::AccessMode;

use super::{
    error::{IoErrorContextExt as _, LabResult},
    terminal::Printer,
    testbed::{Testbed, TestbedBuilder},
};

/// Time limit for any event that a demonstration waits for.
const EVENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Options that `--port` and `--seed` exclude.
const NOT_FOR_TEST_SERVER: [&str; 5] = ["servers", "dir", "tour", "trace", "bench"];

/// Example command lines for the help text of `quorid demo`.
pub const EXAMPLES: &str = "\
Examples:
  quorid demo                                three servers, until Ctrl-C
  quorid demo --servers 5 --access open      anyone can create and look up accounts
  quorid demo --dir demo                     keeps the cluster in ./demo, including settings you add
  quorid demo --port 8080 --seed seed.toml   a test server for your app, at http://localhost:8080
  quorid demo --tour                         demonstrates and checks elections and crashes
  quorid demo --tour --stage stage.toml      the same on hosts or in containers
  quorid demo --bench                        speed, memory, disk, and recovery time

The tour needs no input. Its exit code is 0 only if all checks pass. deploy/README.md explains stage files.";

/// Options of `quorid demo`.
#[derive(Args, Debug)]
pub struct DemoCommandArgs {
    /// Number of servers in the cluster
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
        value_parser = clap::value_parser!(u8).range(1..=7))]
    servers: u8,
    /// Keep the cluster's certificates, data and logs in this directory [default: a temporary one]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Access to lookups and account creation: `closed` requires a login or an admin certificate,
    /// `open` allows anyone [default: closed, or as configured in --dir]
    #[arg(long, value_enum)]
    access: Option<AccessMode>,
    /// Timeout preset for the servers [default: lan, or as configured in --dir; busy for --tour]
    #[arg(long, value_enum, conflicts_with_all = ["stage", "trace"])]
    timing: Option<RaftTimingPreset>,
    /// Run a test server for apps: one temporary server with single sign-on over plain HTTP, on
    /// this port of localhost [default with --seed: a free port]
    #[arg(long, conflicts_with_all = NOT_FOR_TEST_SERVER,
        value_parser = clap::value_parser!(u16).range(1024..))]
    port: Option<u16>,
    /// Run a test server with the users, groups and apps in this TOML file
    #[arg(long, value_name = "FILE", conflicts_with_all = NOT_FOR_TEST_SERVER)]
    seed: Option<PathBuf>,
    /// Demonstrate elections, crashes and recoveries on three servers, check the results, and exit
    #[arg(long, conflicts_with = "servers")]
    tour: bool,
    /// Run the tour on the hosts or containers listed in this stage file instead of locally
    #[arg(long, value_name = "FILE", requires = "tour", conflicts_with_all = ["dir", "access"])]
    stage: Option<PathBuf>,
    /// File of users for the tour [default: the 1,000 users in samples/accounts.csv]
    #[arg(long, value_name = "FILE", requires = "tour")]
    samples: Option<PathBuf>,
    /// Write the tour's results to this file as JSON: chapters, timelines, measurements, checks;
    /// `-` for standard output
    #[arg(long, value_name = "FILE", requires = "tour")]
    record: Option<PathBuf>,
    /// Write the timed steps of an account creation and a failover to this file as JSON; `-` for
    /// standard output
    #[arg(long, value_name = "FILE", conflicts_with_all = ["tour", "servers"])]
    trace: Option<PathBuf>,
    /// Measure the cluster's speed, memory, disk usage and recovery times, and exit
    #[arg(long, conflicts_with_all = ["tour", "trace"])]
    bench: bool,
    /// Number of accounts to create for the measurements
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 100_000,
        requires = "bench"
    )]
    accounts: u64,
}

/// Runs `quorid demo` until it is complete or interrupted.
pub fn run(args: DemoCommandArgs, out: Printer) -> LabResult {
    let runtime = tokio::runtime::Runtime::new().or_fail("cannot start")?;
    let result = runtime.block_on(demonstrate(args, out));
    // Stop the async runtime without waiting for tasks whose results are no longer needed.
    runtime.shutdown_background();
    result
}

async fn demonstrate(args: DemoCommandArgs, out: Printer) -> LabResult {
    let program = env::current_exe().or_fail("cannot find the path of the quorid binary")?;
    let mut builder = Testbed::builder(&program)
        .servers(usize::from(args.servers))
        .default_setting("access", AccessMode::default().to_string());
    if let Some(access) = args.access {
        builder = builder.setting("access", access.to_string());
    }
    // The tour checks that the leader stays unless it fails, so a busy machine must not cause an
    // election.
    if let Some(timing) = args.timing.or(args.tour.then_some(RaftTimingPreset::Busy)) {
        builder = builder.timing(timing);
    }
    if let Some(dir) = &args.dir {
        builder = builder.directory(dir);
    }
    if args.port.is_some() || args.seed.is_some() {
        return test_server::run(builder, &program, args.port, args.seed.as_deref(), out).await;
    }
    if args.tour {
        let cluster = match &args.stage {
            Some(stage) => Testbed::on_stage(stage)?,
            None => for_tour(builder).create()?,
        };
        return tour::run(cluster, &program, args.samples, args.record, out).await;
    }
    if let Some(file) = &args.trace {
        return trace::run(builder, file, out).await;
    }
    if args.bench {
        return measure::run(builder, &program, args.accounts, out).await;
    }
    interactive::run(builder, &program, args.dir.is_some(), out).await
}

/// Configures the servers to keep a short Raft log, so that a server that is down for a few seconds
/// already needs a snapshot.
fn for_tour(builder: TestbedBuilder) -> TestbedBuilder {
    builder
        .setting("log_keep_entries", 500)
        .setting("snapshot_after_entries", 250)
}

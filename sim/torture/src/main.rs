//! `quorid-torture` injects faults into three real server processes on real disks, while clients
//! send requests. Every answer to a client is checked against the committed log.

#![allow(
    clippy::print_stdout,
    reason = "command-line program that prints its results"
)]

mod calm;
mod campaign;
mod changes;
mod committed;
mod elections;
mod gaps;
mod injection;
mod kind;
mod namespace;
mod numbers;
mod plan;
mod record;
mod small_disk;
mod strike;
mod timing;
mod under_load;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, bail};
use clap::{Args, Parser, ValueEnum};
use quorid_history::{
    TestClientOptions,
    report::{TestRunReport, shortened},
};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::Instant,
};

use self::{
    calm::InjectedServerSlowdown,
    campaign::{LocalOrRemoteTestServers, TortureTestSettings},
    gaps::InjectedLeaderLossKind,
    kind::TortureFaultKind,
    plan::{TortureFaultPlan, TortureFaultSelection},
    strike::PROBES_ANSWERED,
    timing::RaftTimeoutTestOptions,
};

/// Inject faults into three real servers, and check all answers to clients
#[derive(Debug, Parser)]
struct TortureTestArgs {
    /// Program that the servers run [default: target/debug/quorid, in this directory or one above]
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Seed, which determines the faults and the clients' requests [default: random]
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    counts: TortureFaultCountCliOptions,
    /// Inject all kinds of faults that are possible on this machine, for this number of minutes
    #[arg(
        long,
        value_name = "N",
        conflicts_with = "counts",
        required_unless_present = "counts"
    )]
    minutes: Option<u64>,
    /// Number of kills of the leader while accounts with POSIX numbers are created
    #[arg(long, value_name = "N", default_value_t = 20, requires = "numbers")]
    numbers_kills: u64,
    /// Number of kills of the leader while subscribers follow the change stream
    #[arg(long, value_name = "N", default_value_t = 20, requires = "changes")]
    changes_kills: u64,
    /// Measure only these ways to lose the leader [default: all that are possible on this machine]
    #[arg(
        long,
        value_name = "WAY",
        value_enum,
        value_delimiter = ',',
        requires = "gaps"
    )]
    gaps_of: Vec<InjectedLeaderLossKind>,
    /// Count elections only under these disturbances of the servers [default: all]
    #[arg(
        long,
        value_name = "CONDITION",
        value_enum,
        value_delimiter = ',',
        requires = "calm"
    )]
    calm_under: Vec<InjectedServerSlowdown>,
    #[command(flatten)]
    measuring: RaftTimeoutTestOptions,
    /// Number of clients that send requests during the faults
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=16))]
    workers: u64,
    /// Fail if a kind of fault is not possible on this machine, instead of skipping it
    #[arg(long)]
    require_all: bool,
    /// Also write the table of results to this file
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Plant a bug in the test clients, which the checks have to find
    #[arg(long, value_enum)]
    flaw: Option<PlantedTestClientBug>,
    /// Set if this process already runs in its own Linux namespaces
    #[arg(long, hide = true)]
    inside: bool,
}

/// Command-line options that select the tests: the number of faults of each kind, and the size of
/// each other test.
#[derive(Debug, Args)]
#[group(id = "counts", multiple = true)]
struct TortureFaultCountCliOptions {
    /// Number of times that the leader process is killed with kill -9
    #[arg(long, value_name = "N")]
    kills: Option<u64>,
    /// Number of times that all servers are killed at once with kill -9
    #[arg(long, value_name = "N")]
    all_killed: Option<u64>,
    /// Number of times that the leader is stopped with SIGSTOP, for 0.1 to 10 s
    #[arg(long, value_name = "N")]
    stops: Option<u64>,
    /// Number of times that the fsync and fdatasync calls of a server fail (needs strace)
    #[arg(long, value_name = "N")]
    sync_errors: Option<u64>,
    /// Number of times that the fsync and fdatasync calls of a server take 50 ms to 2 s longer
    /// (needs strace)
    #[arg(long, value_name = "N")]
    slow_syncs: Option<u64>,
    /// Number of times that the disk of a server is filled (needs root and loop devices)
    #[arg(long, value_name = "N")]
    full_disks: Option<u64>,
    /// Number of times that the leader is cut off from the network (needs a stage in QUORID_STAGE)
    #[arg(long, value_name = "N")]
    cuts: Option<u64>,
    /// Number of accounts with POSIX numbers that clients create while the leader is killed
    #[arg(long, value_name = "N")]
    numbers: Option<u64>,
    /// Number of account changes that clients make and subscribers follow while the leader is
    /// killed
    #[arg(long, value_name = "N")]
    changes: Option<u64>,
    /// Measure the time without acknowledged changes after the loss of the leader, this many times
    /// for each way to lose it
    #[arg(long, value_name = "N")]
    gaps: Option<u64>,
    /// Count unnecessary elections, for this number of minutes under each disturbance of the
    /// servers
    #[arg(long, value_name = "MINUTES")]
    calm: Option<u64>,
}

impl TortureFaultCountCliOptions {
    fn count(&self, kind: TortureFaultKind) -> u64 {
        match kind {
            TortureFaultKind::Kill => self.kills,
            TortureFaultKind::AllKilled => self.all_killed,
            TortureFaultKind::Stop => self.stops,
            TortureFaultKind::SyncError => self.sync_errors,
            TortureFaultKind::SlowSync => self.slow_syncs,
            TortureFaultKind::FullDisk => self.full_disks,
            TortureFaultKind::Cut => self.cuts,
        }
        .unwrap_or(0)
    }
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum PlantedTestClientBug {
    /// Deliberate bug: test clients use stale reads where they should use linearizable ones
    StaleReads,
    /// Deliberate bug: test clients retry a request with a new request id
    NewRequestIds,
}

fn main() -> anyhow::Result<ExitCode> {
    let options = TortureTestArgs::parse();
    let stage = env::var_os("QUORID_STAGE").map(PathBuf::from);
    // No namespaces are created if the servers run on a stage (hosts that deploy/hosts/lab.sh
    // makes), because this process must see the processes there.
    if !options.inside && stage.is_none() {
        println!("runs without its own namespaces: {}", namespace::enter());
    }
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("starting threads")?
        .block_on(async {
            let mut interrupt = signal(SignalKind::interrupt())?;
            let mut terminate = signal(SignalKind::terminate())?;
            // A signal drops the future of the test, which stops all servers and removes all
            // faults.
            tokio::select! {
                done = torture(&options, stage) => done,
                _ = interrupt.recv() => bail!("interrupted"),
                _ = terminate.recv() => bail!("terminated"),
            }
        })
}

async fn torture(options: &TortureTestArgs, stage: Option<PathBuf>) -> anyhow::Result<ExitCode> {
    let begun = Instant::now();
    let clock = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let seed = options
        .seed
        .unwrap_or(u64::from(clock.unwrap_or_default().subsec_nanos()));
    println!("seed {seed}");
    let mut sum = TestRunReport::default();
    let possible = possible(options, stage.is_some(), &mut sum).await?;
    let wanted = match options.minutes {
        Some(minutes) => TortureFaultSelection::Until(
            begun + Duration::from_secs(60 * minutes),
            possible.clone(),
        ),
        None => TortureFaultSelection::Counts(
            possible
                .iter()
                .map(|kind| (*kind, options.counts.count(*kind)))
                .collect(),
        ),
    };
    let servers = match stage {
        Some(file) => LocalOrRemoteTestServers::Stage(file),
        None => LocalOrRemoteTestServers::Here {
            program: program(options.program.as_deref())?,
            small_disks: possible.contains(&TortureFaultKind::FullDisk),
        },
    };
    let set_up = TortureTestSettings {
        servers,
        workers: options.workers,
        habits: TestClientOptions {
            as_admin: false,
            stale_reads: matches!(options.flaw, Some(PlantedTestClientBug::StaleReads)),
            new_request_ids: matches!(options.flaw, Some(PlantedTestClientBug::NewRequestIds)),
        },
    };
    let mut plan = TortureFaultPlan::new(seed, wanted);
    let mut campaigns = 0;
    while !plan.is_over() {
        campaigns += 1;
        let report = campaign::run(&set_up, seed + campaigns, &mut plan).await?;
        take(&mut sum, report);
    }
    if let Some(accounts) = options.counts.numbers {
        let report = numbers::run(&set_up.servers, accounts, options.numbers_kills).await?;
        take(&mut sum, report);
    }
    if let Some(changes) = options.counts.changes {
        let report = changes::run(&set_up.servers, changes, options.changes_kills).await?;
        take(&mut sum, report);
    }
    let measuring = &options.measuring;
    if let Some(times) = options.counts.gaps {
        let report = gaps::run(&set_up.servers, times, &options.gaps_of, measuring).await?;
        take(&mut sum, report);
    }
    if let Some(minutes) = options.counts.calm {
        let conditions = &options.calm_under;
        let report = calm::run(&set_up.servers, minutes, conditions, measuring, seed).await?;
        take(&mut sum, report);
    }
    let probed =
        [TortureFaultKind::Stop, TortureFaultKind::Cut].map(|kind| sum.figure(&kind.figure()));
    if probed.iter().sum::<u64>() > 0 && sum.figure(PROBES_ANSWERED) == 0 {
        let why = "no probe of a leader was answered, not even before a fault";
        sum.violations.push(why.to_owned());
    }
    sum.require_changes();
    println!("\n{}\nin {:.0?}, seed {seed}", sum.table(), begun.elapsed());
    // The violations are repeated, because often only the end of the output is read.
    for violation in &sum.violations {
        println!("VIOLATION {}", shortened(violation));
    }
    sum.save(options.report.as_deref())?;
    Ok(if sum.violations.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Adds the report of one tested cluster to the sums, and prints its violations.
fn take(sum: &mut TestRunReport, report: TestRunReport) {
    sum.merge(&report);
    for violation in report.violations {
        println!("VIOLATION {}", shortened(&violation));
        sum.violations.push(violation);
    }
}

/// Returns the requested kinds of faults that are possible on this machine. The other kinds are
/// printed and added to the report.
async fn possible(
    options: &TortureTestArgs,
    on_stage: bool,
    report: &mut TestRunReport,
) -> anyhow::Result<Vec<TortureFaultKind>> {
    let directory = tempfile::Builder::new().prefix("quorid-").tempdir();
    let directory = directory.context("making a directory")?;
    let mut possible = Vec::new();
    for kind in TortureFaultKind::ALL {
        let count = options.counts.count(kind);
        if count == 0 && options.minutes.is_none() {
            continue;
        }
        match kind.obstacle(on_stage, directory.path()).await {
            None => possible.push(kind),
            Some(why) => {
                let skipped = format!("skipped: {kind} ({why})");
                println!("{skipped}");
                report.add(&skipped, count);
                if options.require_all {
                    report.violations.push(skipped);
                }
            }
        }
    }
    Ok(possible)
}

/// Returns the path of the program that the servers run: the given one, or else the one that
/// `make build` creates.
fn program(named: Option<&Path>) -> anyhow::Result<PathBuf> {
    const BUILT: &str = "target/debug/quorid";
    let found = match named {
        Some(named) => Some(named.to_owned()).filter(|named| named.exists()),
        None => {
            let here = env::current_dir().context("finding this directory")?;
            let mut above = here.ancestors().map(|directory| directory.join(BUILT));
            above.find(|built| built.exists())
        }
    };
    let named = named.unwrap_or(Path::new(BUILT));
    let found = found.with_context(|| {
        format!(
            "the servers' program {} does not exist\ntry: make build, or --program FILE",
            named.display()
        )
    })?;
    fs::canonicalize(&found).with_context(|| format!("finding {}", found.display()))
}

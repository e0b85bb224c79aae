//! Counts unnecessary elections: those that happen while all servers run and are connected, but
//! disks, processes or processors are slow.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use clap::ValueEnum;
use quorid_history::{chance::SeededRandomGenerator, report::TestRunReport};
use quorid_lab::{load::LoadTestRequestKind, testbed::Testbed};
use tokio::time::{Instant, sleep};

use crate::{
    campaign::{LocalOrRemoteTestServers, PATIENCE},
    injection::SlowFsyncTestProgram,
    timing::{RaftTimeoutTestOptions, failures},
    under_load,
};

/// Share of lookups among the clients' requests, in percent. The other requests create accounts.
const READS_PERCENT: u8 = 80;
/// Delay that the test adds to each disk sync of each server. It is the 99th percentile of slow
/// disks.
const SLOW_SYNC: Duration = Duration::from_millis(13);
/// Time for which a server process is stopped by SIGSTOP.
const STOP: Duration = Duration::from_millis(200);
/// Range of the pause in ms between two times at which a server process is stopped by SIGSTOP.
const BETWEEN_STOPS_MS: (u64, u64) = (1000, 3000);
/// Time between the end of the disturbance of the servers and the end of the clients' requests, so
/// that clients send requests during the whole disturbance.
const LEAD: Duration = Duration::from_secs(1);
/// Log events that report a lost leader or an election. Their counts are printed.
const EVENTS: [&str; 5] = [
    "candidate",
    "elected",
    "leader_gone",
    "leader_lost",
    "majority_lost",
];

/// Disturbance that slows the servers down while clients send requests and all servers run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum InjectedServerSlowdown {
    /// No disturbance of the servers
    Well,
    /// Each disk sync of each server takes 13 ms longer (needs strace)
    SlowSyncs,
    /// A random server process is stopped by SIGSTOP for 200 ms every few seconds
    Stops,
    /// All processor cores are busy with other work
    Busy,
}

impl fmt::Display for InjectedServerSlowdown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Well => "nothing is slow",
            Self::SlowSyncs => "each sync takes 13 ms longer",
            Self::Stops => "a random server is stopped for 200 ms every few seconds",
            Self::Busy => "all cores are busy with other work",
        })
    }
}

/// Counts the elections under each disturbance of the servers, for the given number of minutes. An
/// empty `only` selects all disturbances.
pub(crate) async fn run(
    servers: &LocalOrRemoteTestServers,
    minutes: u64,
    only: &[InjectedServerSlowdown],
    measuring: &RaftTimeoutTestOptions,
    seed: u64,
) -> anyhow::Result<TestRunReport> {
    let all = InjectedServerSlowdown::value_variants();
    let conditions = if only.is_empty() { all } else { only };
    let mut report = TestRunReport::default();
    for condition in conditions {
        let lasts = Duration::from_secs(60 * minutes);
        let mut calm =
            SpuriousElectionTest::begin(servers, *condition, measuring, &mut report).await?;
        calm.last(lasts, measuring, seed).await?;
        calm.end(lasts, measuring).await?;
    }
    Ok(report)
}

/// Measurement of unnecessary elections in a cluster whose leader is never killed or cut off.
struct SpuriousElectionTest<'r> {
    cluster: Testbed,
    condition: InjectedServerSlowdown,
    /// Raft term of the first leader. A higher term at the end means that there was an election.
    term: u64,
    report: &'r mut TestRunReport,
    /// Number of times that a server was stopped or a disk sync was delayed, or number of busy
    /// processor cores. It proves that the servers were disturbed.
    disturbances: u64,
    longest_gap: Duration,
    requests: u64,
    slow: Option<SlowFsyncTestProgram>,
}

impl<'r> SpuriousElectionTest<'r> {
    async fn begin(
        servers: &LocalOrRemoteTestServers,
        condition: InjectedServerSlowdown,
        measuring: &RaftTimeoutTestOptions,
        report: &'r mut TestRunReport,
    ) -> anyhow::Result<Self> {
        let LocalOrRemoteTestServers::Here { program, .. } = servers else {
            bail!(
                "unnecessary elections can only be measured with servers on this machine, not on a stage"
            );
        };
        let slow = match condition {
            InjectedServerSlowdown::SlowSyncs => {
                Some(SlowFsyncTestProgram::new(program, SLOW_SYNC)?)
            }
            InjectedServerSlowdown::Well
            | InjectedServerSlowdown::Stops
            | InjectedServerSlowdown::Busy => None,
        };
        let servers = LocalOrRemoteTestServers::Here {
            program: slow
                .as_ref()
                .map_or(program.clone(), SlowFsyncTestProgram::path),
            small_disks: false,
        };
        let mut cluster = under_load::cluster(&servers, |all| measuring.settings(all)).await?;
        let term = term(&mut cluster).await?;
        Ok(Self {
            cluster,
            condition,
            term,
            report,
            disturbances: 0,
            longest_gap: Duration::ZERO,
            requests: 0,
            slow,
        })
    }

    /// Lets clients send requests while the servers are disturbed.
    async fn last(
        &mut self,
        lasts: Duration,
        measuring: &RaftTimeoutTestOptions,
        seed: u64,
    ) -> anyhow::Result<()> {
        let clients = measuring.connect(&self.cluster)?;
        let load = clients
            .load(LoadTestRequestKind::Mixed, READS_PERCENT, lasts)
            .await?;
        let until = Instant::now() + lasts.saturating_sub(LEAD);
        let disturb = async {
            match self.condition {
                InjectedServerSlowdown::Well | InjectedServerSlowdown::SlowSyncs => Ok(0),
                InjectedServerSlowdown::Stops => stop_any(&mut self.cluster, until, seed).await,
                InjectedServerSlowdown::Busy => keep_busy(until).await,
            }
        };
        let (measured, disturbances) = tokio::join!(load.run(drop), disturb);
        let measured = measured.context("a load")?;
        self.disturbances = disturbances?;
        if let Some(slow) = &self.slow {
            let hits = slow.hits()?;
            ensure!(
                hits > 0,
                "strace delayed no sync, so the measurement is void"
            );
            self.disturbances = hits as u64;
        }
        self.longest_gap = measured.longest_gap;
        self.requests = measured.latency.len();
        let what = self.condition.to_string();
        self.report.violations.extend(failures(&what, &measured));
        Ok(())
    }

    /// Prints the number of elections, and stops the servers.
    async fn end(
        mut self,
        lasts: Duration,
        measuring: &RaftTimeoutTestOptions,
    ) -> anyhow::Result<()> {
        under_load::check_servers(&mut self.cluster, self.report).await?;
        let elections = term(&mut self.cluster).await?.saturating_sub(self.term);
        let condition = self.condition;
        self.report
            .add(&format!("unnecessary elections: {condition}"), elections);
        println!(
            "{condition}, {:.0} min under {} clients: {elections} unnecessary elections; longest time without an \
             answer {:.0} ms; {} requests answered; {} stops, slow syncs or busy cores",
            lasts.as_secs_f64() / 60.0,
            measuring.clients(),
            self.longest_gap.as_secs_f64() * 1000.0,
            self.requests,
            self.disturbances
        );
        println!("    events: {}", self.events()?);
        under_load::keep_if_wrong(&mut self.cluster, self.report);
        self.cluster.stop_all().await?;
        Ok(())
    }

    /// Counts the log events about lost leaders and elections, including the first election.
    fn events(&self) -> anyhow::Result<String> {
        let mut counts: BTreeMap<&str, u64> = EVENTS.map(|event| (event, 0)).into();
        for event in self.cluster.events_since(std::time::UNIX_EPOCH)? {
            if let Some(count) = counts.get_mut(event.event.as_str()) {
                *count += 1;
            }
        }
        let counts: Vec<String> = counts
            .iter()
            .map(|(event, count)| format!("{event} {count}"))
            .collect();
        Ok(counts.join(", "))
    }
}

async fn term(cluster: &mut Testbed) -> anyhow::Result<u64> {
    let leader = cluster.leader(PATIENCE).await?;
    Ok(cluster.status(leader).await?.term)
}

/// Stops random server processes by SIGSTOP for a short time each, until the deadline. Returns the
/// number of stops.
async fn stop_any(cluster: &mut Testbed, until: Instant, seed: u64) -> anyhow::Result<u64> {
    let mut chance = SeededRandomGenerator::new(seed, "stops");
    let mut stops = 0;
    while Instant::now() < until {
        let (from, to) = BETWEEN_STOPS_MS;
        sleep(Duration::from_millis(chance.in_range(from..=to))).await;
        let server = chance.in_range(0..=cluster.len() as u64 - 1);
        let server = usize::try_from(server).context("one of few servers")?;
        cluster.pause(server).await?;
        sleep(STOP).await;
        cluster.resume(server).await?;
        stops += 1;
    }
    Ok(stops)
}

/// Occupies each processor core with a busy thread until the deadline. Returns the number of
/// threads.
async fn keep_busy(until: Instant) -> anyhow::Result<u64> {
    let over = Arc::new(AtomicBool::new(false));
    let cores = thread::available_parallelism().context("how many cores there are")?;
    let threads: Vec<_> = (0..cores.get())
        .map(|_| {
            let over = Arc::clone(&over);
            thread::spawn(move || {
                while !over.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            })
        })
        .collect();
    let busy = threads.len() as u64;
    let end = StopThreadsOnDrop(over);
    tokio::time::sleep_until(until).await;
    drop(end);
    for thread in threads {
        ensure!(thread.join().is_ok(), "a busy thread panicked");
    }
    Ok(busy)
}

/// Ends the threads that keep the processors busy when this value is dropped, also if the
/// measurement is cancelled.
struct StopThreadsOnDrop(Arc<AtomicBool>);

impl Drop for StopThreadsOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

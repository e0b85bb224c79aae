//! `quorid demo --bench`: measures throughput, latency, memory, disk space and recovery times of a
//! cluster. Servers and load generator share this machine.

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{EVENT_TIMEOUT, commands::CliRunner};
use crate::{
    error::{LabError, LabResult},
    table::{TextColumn, TextTable, bytes},
    terminal::Printer,
    testbed::{Testbed, TestbedBuilder},
};

/// Duration of each benchmark in seconds, unless the number of its requests is given.
const SECONDS: u32 = 5;
/// Number of times that the benchmark kills the leader.
const KILLS: usize = 5;
/// Time for which clients send requests before the leader is killed. They continue until
/// `LOAD_SECONDS` have passed.
const BEFORE_KILL: Duration = Duration::from_secs(2);
const LOAD_SECONDS: u32 = 6;

/// Description of a load in the table of results, and the arguments of `quorid bench` that make it.
type DemoLoad = (&'static str, &'static str);

const CREATES: DemoLoad = ("creates", "create");
const LOOKUPS: DemoLoad = ("lookups, linearizable", "lookup --consistency linearizable");
const STALE_LOOKUPS: DemoLoad = ("lookups, stale, any server", "lookup --consistency stale");
const MIXED: DemoLoad = ("95 lookups to 5 creates", "mixed --reads 95");

/// A load, its number of clients, and the number of connections that they share.
type LoadRow = (DemoLoad, u32, u32);

/// Benchmark that fills the directory, and that runs while the leader is killed.
const DEFAULT_CREATES: LoadRow = (CREATES, 64, 4);
/// Benchmarks to run. A single client shows the latency of a request, many clients show the
/// throughput. The clients share a few connections, like the threads of one program, or have one
/// each.
const ROWS: [LoadRow; 11] = [
    (CREATES, 1, 1),
    (CREATES, 64, 1),
    (CREATES, 64, 4),
    (CREATES, 64, 64),
    (CREATES, 256, 16),
    (LOOKUPS, 1, 1),
    (LOOKUPS, 64, 1),
    (LOOKUPS, 64, 4),
    (LOOKUPS, 64, 64),
    (STALE_LOOKUPS, 64, 4),
    (MIXED, 64, 4),
];

/// Result of one run of `quorid bench`.
#[derive(Serialize)]
struct BenchResult {
    what: &'static str,
    /// The JSON output of the command. The methods below select from it with JSON pointers.
    found: Value,
}

impl BenchResult {
    fn figure(&self, pointer: &str) -> f64 {
        let figure = self.found.pointer(pointer).and_then(Value::as_f64);
        figure.unwrap_or(f64::NAN)
    }

    fn whole_number(&self, pointer: &str) -> String {
        format!("{:.0}", self.figure(pointer))
    }

    fn latency_ms(&self, quantile: &str) -> String {
        let us = self.figure(&format!("/latency_us/{quantile}"));
        format!("{:.2}", us / 1000.0)
    }

    fn text(&self, pointer: &str) -> String {
        let text = self.found.pointer(pointer).and_then(Value::as_str);
        text.unwrap_or_default().to_owned()
    }
}

pub(super) async fn run(
    builder: TestbedBuilder,
    program: &Path,
    accounts: u64,
    out: Printer,
) -> LabResult {
    let mut cluster = builder.start().await?;
    let commands = CliRunner::new(program, &cluster);
    let bench = BenchRunner { commands, out };
    out.note(&format!("creating {accounts} accounts"));
    let count = format!("--count {accounts}");
    let mut runs = vec![bench.load(DEFAULT_CREATES, &count).await?];
    // Measure now, while the directory has a known size. The other runs add as many accounts as the
    // host can manage.
    let servers = footprint(&cluster).await?;
    for row @ ((what, _), clients, connections) in ROWS {
        out.note(&format!(
            "{what}, clients: {clients}, connections: {connections}"
        ));
        let extra_args = format!("--seconds {SECONDS} --names {accounts}");
        runs.push(bench.load(row, &extra_args).await?);
    }
    out.note("restarting the servers");
    cluster.stop_all().await?;
    let after_stop = restart(&mut cluster).await?;
    cluster.kill9_all().await?;
    let after_kill = restart(&mut cluster).await?;
    let kills = bench
        .failovers(&mut cluster, PreviousVictim::CaughtUp)
        .await?;
    let kills_behind = bench
        .failovers(&mut cluster, PreviousVictim::Behind)
        .await?;
    cluster.wait_ready(EVENT_TIMEOUT).await?;
    let mut comparisons = Vec::new();
    for kind in ["member", "groups", "mail", "title"] {
        out.note(&format!("{kind}: comparing two kinds of requests"));
        let args = format!("{kind} --names {accounts}");
        comparisons.push(bench.run(kind, &args).await?);
    }
    let recovery = Recovery {
        after_stop,
        after_kill,
        kills,
        kills_behind,
    };
    report(&runs, &servers, &recovery, &comparisons, out)
}

/// How quickly the cluster recovers from failures.
struct Recovery {
    /// Time until the cluster serves again after a clean stop of all servers.
    after_stop: Duration,
    /// Time until the cluster serves again after all servers were killed.
    after_kill: Duration,
    /// Kills of the leader with [`PreviousVictim::CaughtUp`].
    kills: Kills,
    /// Kills of the leader with [`PreviousVictim::Behind`].
    kills_behind: Kills,
}

/// Whether the previously killed server has caught up when the next round of load starts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PreviousVictim {
    CaughtUp,
    Behind,
}

/// Results of killing the leader `KILLS` times. Both lists have one entry for each kill, ordered by
/// `gaps_ms`.
struct Kills {
    /// The longest time without an acknowledged create.
    gaps_ms: Vec<f64>,
    /// The number of new Raft terms until the end of the load. More than one means a failed or a
    /// needless election.
    terms: Vec<u64>,
}

impl std::fmt::Display for Kills {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let median = self.gaps_ms[KILLS / 2];
        let worst = self.gaps_ms[KILLS - 1];
        write!(
            f,
            "{median:.0} ms (median of {KILLS}), {worst:.0} ms (worst); terms: {:?}",
            self.terms
        )
    }
}

struct BenchRunner {
    commands: CliRunner,
    out: Printer,
}

impl BenchRunner {
    async fn load(&self, row: LoadRow, extra_args: &str) -> LabResult<BenchResult> {
        let ((what, load), clients, connections) = row;
        let args = format!("{load} {extra_args} --clients {clients} --connections {connections}");
        self.run(what, &args).await
    }

    async fn run(&self, what: &'static str, args: &str) -> LabResult<BenchResult> {
        let line = format!("bench {args} --output json");
        let output = self
            .commands
            .run(&line.split(' ').collect::<Vec<_>>())
            .await?;
        match serde_json::from_str(&output.text) {
            Ok(found) if output.exit == Some(0) => Ok(BenchResult { what, found }),
            Ok(_) | Err(_) => Err(LabError::fault(format!("{}: {}", output.line, output.text))),
        }
    }

    /// Kills the leader several times while clients create accounts.
    async fn failovers(&self, cluster: &mut Testbed, victim: PreviousVictim) -> LabResult<Kills> {
        let mut kills = Vec::new();
        for kill in 1..=KILLS {
            let leader = cluster.wait_ready(EVENT_TIMEOUT).await?;
            let before = cluster.status(leader).await?;
            if victim == PreviousVictim::CaughtUp {
                for server in 0..cluster.len() {
                    cluster
                        .wait_applied(server, before.applied_index, EVENT_TIMEOUT)
                        .await?;
                }
            }
            self.out
                .note(&format!("killing the leader under load, {kill} of {KILLS}"));
            let seconds = format!("--seconds {LOAD_SECONDS}");
            let load = self.load(DEFAULT_CREATES, &seconds);
            let process = cluster.process_id(leader);
            let kill = async {
                // This sleep waits for no event. The clients have to create accounts for a while
                // before the leader is killed.
                sleep(BEFORE_KILL).await;
                kill9(process)
            };
            let (run, killed) = tokio::join!(load, kill);
            killed?;
            let gap_ms = run?.figure("/longest_gap_ms");
            // The leader was already killed. Killing it again makes the test cluster record it as
            // stopped, so that it can be restarted.
            cluster.kill9(leader).await?;
            let next = cluster.leader(EVENT_TIMEOUT).await?;
            kills.push((gap_ms, cluster.status(next).await?.term - before.term));
            cluster.start(leader).await?;
        }
        kills.sort_by(|(gap, _), (other_gap, _)| gap.total_cmp(other_gap));
        let (gaps_ms, terms) = kills.into_iter().unzip();
        Ok(Kills { gaps_ms, terms })
    }
}

fn kill9(process: Option<u32>) -> LabResult {
    let process = process
        .and_then(|id| i32::try_from(id).ok())
        .and_then(rustix::process::Pid::from_raw)
        .ok_or_else(|| LabError::fault("the leader has no process"))?;
    rustix::process::kill_process(process, rustix::process::Signal::KILL)
        .map_err(|error| LabError::fault(format!("cannot kill the leader: {error}")))
}

/// Starts all servers and returns the time until the cluster answers a linearizable read.
async fn restart(cluster: &mut Testbed) -> LabResult<Duration> {
    let began = Instant::now();
    cluster.start_all().await?;
    Ok(began.elapsed())
}

/// Memory and disk space that one server uses.
#[derive(Serialize)]
struct Footprint {
    name: String,
    leads: bool,
    memory_bytes: u64,
    disk_bytes: u64,
    accounts: u64,
}

async fn footprint(cluster: &Testbed) -> LabResult<Vec<Footprint>> {
    let mut footprints = Vec::new();
    for server in 0..cluster.len() {
        let status = cluster.status(server).await?;
        let memory_bytes = cluster.process_id(server).and_then(resident_bytes);
        footprints.push(Footprint {
            name: cluster.name(server).to_owned(),
            leads: status
                .server
                .is_some_and(|server| server.id == status.leader_id),
            memory_bytes: memory_bytes.unwrap_or(0),
            disk_bytes: status.disk_bytes,
            accounts: status.accounts,
        });
    }
    Ok(footprints)
}

/// Resident memory of a process in bytes.
fn resident_bytes(process: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().trim_end_matches("kB").trim().parse().ok()?;
    Some(kib * 1024)
}

/// Prints all results. `comparisons` are the benchmarks that compare two kinds of requests.
fn report(
    runs: &[BenchResult],
    servers: &[Footprint],
    recovery: &Recovery,
    comparisons: &[BenchResult],
    out: Printer,
) -> LabResult {
    let Recovery {
        after_stop,
        after_kill,
        kills,
        kills_behind,
    } = recovery;
    if out.json {
        return out.write_json(&json!({
            "runs": runs,
            "servers": servers,
            "serves_after_restart_ms": after_stop.as_millis(),
            "serves_after_kill_of_all_ms": after_kill.as_millis(),
            "failover_ms": kills.gaps_ms,
            "failover_terms": kills.terms,
            "failover_behind_ms": kills_behind.gaps_ms,
            "failover_behind_terms": kills_behind.terms,
            "comparisons": comparisons.iter().map(|run| &run.found).collect::<Vec<_>>(),
        }));
    }
    out.line(format!(
        "{} servers and the load generator on this machine, TLS and fsync on",
        servers.len()
    ))?;
    out.line(TextTable::from_items(runs, LOAD_COLUMNS).to_string())?;
    out.line(TextTable::from_items(servers, SERVER_COLUMNS).to_string())?;
    out.line(format!(
        "serves again after a restart of all servers   {} ms\n\
         serves again after kill -9 of all servers     {} ms\n\
         writes stand still after kill -9 of the leader   {kills}\n\
         the same while a follower still catches up       {kills_behind}",
        after_stop.as_millis(),
        after_kill.as_millis(),
    ))?;
    out.line(TextTable::from_items(comparisons, COMPARISON_COLUMNS).to_string())
}

const LOAD_COLUMNS: &[TextColumn<BenchResult>] = &[
    ("load", |run| run.what.to_owned()),
    ("clients", |run| run.whole_number("/clients")),
    ("connections", |run| run.whole_number("/connections")),
    ("per second", |run| run.whole_number("/per_second")),
    ("p50 ms", |run| run.latency_ms("p50")),
    ("p95 ms", |run| run.latency_ms("p95")),
    ("p99 ms", |run| run.latency_ms("p99")),
    ("max ms", |run| run.latency_ms("max")),
    ("failed", |run| run.whole_number("/failed")),
];

const SERVER_COLUMNS: &[TextColumn<Footprint>] = &[
    ("server", |server| {
        if server.leads {
            format!("{}, leads", server.name)
        } else {
            server.name.clone()
        }
    }),
    ("memory", |server| bytes(server.memory_bytes)),
    ("disk", |server| bytes(server.disk_bytes)),
    ("accounts", |server| server.accounts.to_string()),
];

const COMPARISON_COLUMNS: &[TextColumn<BenchResult>] = &[
    ("compared", |run| run.text("/sides/1/what")),
    ("with", |run| run.text("/sides/0/what")),
    ("ratio", |run| format!("{:.2}", run.figure("/ratio"))),
    ("longer ms", |run| format!("{:.2}", run.figure("/extra_ms"))),
    ("bound", |run| run.text("/bound")),
    ("held", |run| {
        if run.found["within_bound"] == true {
            "yes".to_owned()
        } else {
            "no".to_owned()
        }
    }),
];

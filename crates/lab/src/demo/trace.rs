//! Measures the steps of one account creation and of one failover, with their times, for the
//! pictures in `docs/figures`.

use std::{
    collections::HashSet,
    path::Path,
    time::{Duration, SystemTime},
};

use quorid_api::{Client, NewAccount};
use quorid_node::RaftTimingPreset;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    EVENT_TIMEOUT, record,
    start_time::ClockReading,
    tour::FAILOVER_EVENTS,
    watcher::LeaderWatcher,
    writers::{AcknowledgedWrite, WriteResults, Writers},
};
use crate::{
    error::{LabError, LabResult},
    terminal::Printer,
    testbed::{LogEvent, Testbed, TestbedBuilder},
};

/// Number of accounts that are created before the measurement, to open connections and fill caches.
const WARM_UP: usize = 200;
/// Number of account creations that are measured one after the other. The trace shows the one with
/// the median duration.
const CREATES: usize = 501;
/// Number of clients that create accounts while the leader is killed.
const WRITERS: usize = 8;
const WRITE_INTERVAL: Duration = Duration::from_millis(4);
/// Number of account creations to wait for before the leader is killed, and again afterwards.
const CREATES_PER_PHASE: usize = 1500;
/// Filter for the servers' logs that also enables the events of single Raft log entries.
const LOG_FILTER: &str = "warn,quorid=info,quorid::entries=trace";

/// Times of one account creation, as measured by its client.
struct CreateTimes {
    sent: SystemTime,
    acknowledged: SystemTime,
    revision: u64,
}

impl CreateTimes {
    fn took(&self) -> Duration {
        let took = self.acknowledged.duration_since(self.sent);
        took.unwrap_or_default()
    }
}

pub(super) async fn run(builder: TestbedBuilder, file: &Path, out: Printer) -> LabResult {
    let mut cluster = builder.log_filter(LOG_FILTER).start().await?;
    out.note("creating accounts, one after the other");
    let write = trace_write(&mut cluster).await?;
    out.note("killing the leader");
    let failover = trace_failover(&mut cluster).await?;
    let trace = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "build": record::build(),
        "date": record::today(),
        "cores": record::cores(),
        "write": write,
        "failover": failover,
    });
    record::write(file, &format!("{trace:#}"))?;
    out.note(&format!("written: {}", file.display()));
    Ok(())
}

/// Creates accounts one after the other. Returns the steps that the creation with the median
/// duration took on the client and on each server.
async fn trace_write(cluster: &mut Testbed) -> LabResult<Value> {
    let leader = cluster.wait_ready(EVENT_TIMEOUT).await?;
    let client = cluster.admin()?;
    for number in 0..WARM_UP {
        create(&client, &format!("warm-{number}")).await?;
    }
    let began = SystemTime::now();
    let mut creates = Vec::with_capacity(CREATES);
    for number in 0..CREATES {
        creates.push(create(&client, &format!("trace-{number}")).await?);
    }
    // Before the logs are read, every server must have applied the last creation and logged that.
    let last = creates.last().map_or(0, |create| create.revision);
    for server in 0..cluster.len() {
        cluster.wait_applied(server, last, EVENT_TIMEOUT).await?;
        let applied = cluster.wait_event(began, EVENT_TIMEOUT, |event| {
            event.server == server && event.is("applied") && covers(event, last)
        });
        applied.await?;
    }
    let events = cluster.events_since(began)?;
    let lag = follower_lag(leader, &creates, &events);
    creates.sort_by_key(CreateTimes::took);
    let median = &creates[CREATES / 2];
    let revision = median.revision;
    let mut steps = vec![
        step(0.0, "client", "sent"),
        step(micros(median.took()), "client", "acknowledged"),
    ];
    for server in 0..cluster.len() {
        let append_step = if server == leader {
            "proposed"
        } else {
            "received"
        };
        // Each pair is an event in the server's log and the name of its step in the trace.
        for (event, what) in [
            ("appended", append_step),
            ("synced", "synced"),
            ("applied", "applied"),
        ] {
            let is_match = |logged: &&LogEvent| {
                logged.server == server && logged.is(event) && covers(logged, revision)
            };
            let Some(logged) = events.iter().find(is_match) else {
                let name = cluster.name(server);
                let why = format!("the log of {name} has no event `{event}` for entry {revision}");
                return Err(LabError::fault(why));
            };
            let after = logged.at.duration_since(median.sent).unwrap_or_default();
            steps.push(step(micros(after), cluster.name(server), what));
        }
    }
    Ok(json!({
        "revision": revision,
        "leader": cluster.name(leader),
        "steps": steps,
        "median_us": micros(median.took()),
        "of": CREATES,
        "follower_lag_us": {
            "p50": lag[lag.len() / 2],
            "p99": lag[lag.len() * 99 / 100],
            "max": lag[lag.len() - 1],
        },
    }))
}

/// For each account creation and follower, the time between the acknowledgement and the moment when
/// the follower had applied the change, in µs, sorted. A stale read at that follower could miss the
/// account for this time. 0 if the follower was faster.
fn follower_lag(leader: usize, creates: &[CreateTimes], events: &[LogEvent]) -> Vec<f64> {
    let is_applied_by_follower = |event: &&LogEvent| event.server != leader && event.is("applied");
    let mut lag: Vec<f64> = events
        .iter()
        .filter(is_applied_by_follower)
        .flat_map(|event| {
            let covered = creates
                .iter()
                .filter(|create| covers(event, create.revision));
            covered.map(|create| {
                let after = event.at.duration_since(create.acknowledged);
                micros(after.unwrap_or_default())
            })
        })
        .collect();
    lag.sort_unstable_by(f64::total_cmp);
    lag
}

/// Whether a server's log event is about the Raft log entry with this revision. An event can be
/// about several entries.
fn covers(event: &LogEvent, revision: u64) -> bool {
    let number = |field| event.number(field);
    number("first").is_some_and(|first| first <= revision)
        && number("last").is_some_and(|last| revision <= last)
}

/// A step of the traced account creation, `us` microseconds after the client sent it.
fn step(us: f64, who: &str, what: &str) -> Value {
    json!({"us": us, "who": who, "what": what})
}

/// An event of the failover, `ms` milliseconds after the leader was killed.
fn moment(ms: f64, who: &str, event: &str, what: &str) -> Value {
    json!({"ms": ms, "who": who, "event": event, "what": what})
}

fn micros(duration: Duration) -> f64 {
    duration.as_nanos() as f64 / 1e3
}

async fn create(client: &Client, username: &str) -> LabResult<CreateTimes> {
    let new = NewAccount {
        login_name: username.to_owned(),
        real_name: "A Trace".to_owned(),
        ..NewAccount::default()
    };
    let sent = SystemTime::now();
    client.create_account(new).await?;
    Ok(CreateTimes {
        sent,
        acknowledged: SystemTime::now(),
        // No other client writes, so the highest revision that this client has seen is that of the
        // account that it created.
        revision: client.session_revision(),
    })
}

/// Kills the leader while clients write. Returns the events of the election and the times of all
/// acknowledgements, in ms relative to the kill.
async fn trace_failover(cluster: &mut Testbed) -> LabResult<Value> {
    let old = cluster.wait_ready(EVENT_TIMEOUT).await?;
    let began = Instant::now();
    let mut watcher = LeaderWatcher::start(cluster.client()?);
    // Wait for the first report, so that the watcher is connected before the leader is killed.
    watcher.leader_since(began, None).await?;
    let clients: Result<Vec<_>, _> = (0..WRITERS).map(|_| cluster.admin()).collect();
    let writers = Writers::start(clients?, "failover", WRITE_INTERVAL);
    writers.await_creates(CREATES_PER_PHASE).await?;
    let killed = ClockReading::now();
    cluster.kill9(old).await?;
    let old_name = cluster.name(old).to_owned();
    let report = watcher.leader_since(killed.process, Some(&old_name));
    let report = report.await?;
    let new = cluster.leader(EVENT_TIMEOUT).await?;
    writers.await_creates(CREATES_PER_PHASE).await?;
    let writes = writers.finish().await?;
    if let Some((name, error)) = writes.failed.first() {
        return Err(LabError::fault(format!("creating {name} failed: {error}")));
    }

    // Build the timeline. Log events have wall-clock times, whereas the clients use this process's
    // monotonic clock; `killed` has a reading of both.
    let mut events = cluster.events_since(killed.wall)?;
    events.retain(|event| event.server != old && FAILOVER_EVENTS.contains(&event.event.as_str()));
    let elected = events.iter().rev().find(|event| event.is("elected"));
    let term = elected.and_then(|event| event.number("term")).unwrap_or(0);
    let kill = format!("leader {old_name} is killed with SIGKILL");
    let mut timeline = vec![moment(0.0, &old_name, "killed", &kill)];
    for event in &events {
        let ms = killed.millis_until_wall(event.at);
        let who = cluster.name(event.server);
        timeline.push(moment(ms, who, &event.event, &event.message));
    }
    let heard_ms = killed.millis_until(report.at);
    timeline.push(moment(heard_ms, "client", "heard", &report.sentence()));
    let acknowledged: Vec<f64> = writes
        .acknowledged
        .iter()
        .map(|write| killed.millis_until(write.at))
        .collect();
    let lost = count_lost_accounts(cluster, &writes).await?;
    let timing = RaftTimingPreset::Lan.timing();
    let gap = writes.longest_pause(killed.process).unwrap_or_default();
    Ok(json!({
        "killed": cluster.name(old),
        "elected": cluster.name(new),
        "term": term,
        "lease_ms": timing.election_max_ms,
        "heartbeat_ms": timing.heartbeat_ms,
        "events": timeline,
        "acknowledged_ms": acknowledged,
        "acknowledged": acknowledged.len(),
        "lost": lost,
        "gap_ms": micros(gap) / 1e3,
    }))
}

/// Largest number of acknowledged accounts that are missing on any one server.
async fn count_lost_accounts(cluster: &mut Testbed, writes: &WriteResults) -> LabResult<usize> {
    let leader = cluster.wait_ready(EVENT_TIMEOUT).await?;
    let revision = cluster.status(leader).await?.applied_index;
    let mut worst = 0;
    for server in cluster.reachable().collect::<Vec<_>>() {
        let stored = cluster.accounts_of(server, revision).await?;
        let stored: HashSet<_> = stored.iter().map(|account| account.id.as_str()).collect();
        let is_missing = |write: &&AcknowledgedWrite| !stored.contains(write.id.as_str());
        worst = worst.max(writes.acknowledged.iter().filter(is_missing).count());
    }
    Ok(worst)
}

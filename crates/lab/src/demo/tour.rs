//! The tour of `quorid demo`: an election, crashes and recoveries on three servers, each shown and
//! checked.

mod accounts;
mod all_killed;
mod election;
mod failover;
mod follower_away;
mod follower_cut_off;
mod leader_back;
mod leader_cut_off;
mod leader_killed;
mod ledger;
mod timeline;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use quorid_api::ServerStatus;
use serde_json::json;
use tokio::time::Instant;

use self::{ledger::Ledger, timeline::Timeline};
use super::{
    EVENT_TIMEOUT,
    commands::{CliRunner, CommandOutput},
    narrator::{Narrator, ms},
    record::TourResults,
    start_time::ClockReading,
    watcher::LeaderWatcher,
    writers::{WriteResults, Writers},
};
use crate::{
    error::{LabError, LabResult},
    interrupted,
    terminal::Printer,
    testbed::{LogEvent, Testbed, TestbedResult},
};

/// Number of clients that create accounts at the same time.
const WRITERS: usize = 8;
/// Maximum pause of writes after the leader is killed. Usually writes pause for well below a
/// second. The limit allows for split votes on a busy machine.
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// Maximum pause of writes after a follower fails.
const FOLLOWER_PAUSE_MAX: Duration = Duration::from_secs(10);

/// Log events of the servers that a time line shows when the leader is killed.
pub(super) const FAILOVER_EVENTS: [&str; 5] = [
    "leader_gone",
    "leader_lost",
    "candidate",
    "elected",
    "follows",
];

/// Log events of the servers that a time line shows when network connections are cut and restored.
const NETWORK_EVENTS: [&str; 8] = [
    "majority_lost",
    "leader_gone",
    "leader_lost",
    "candidate",
    "elected",
    "follows",
    "stepped_down",
    "snapshot_installed",
];

/// State that all chapters in the tour of `quorid demo` share.
struct TourState<'a> {
    cluster: &'a mut Testbed,
    narrator: &'a mut Narrator,
    commands: CliRunner,
    /// Client that observes changes of the leader.
    watcher: LeaderWatcher,
    /// The account creations that were acknowledged so far, none of which may be lost.
    ledger: Ledger,
}

/// Runs the tour of `quorid demo`. After an error, the servers' directory is kept, and the results
/// of the completed part are saved.
pub(super) async fn run(
    mut cluster: Testbed,
    program: &Path,
    samples: Option<PathBuf>,
    record: Option<PathBuf>,
    out: Printer,
) -> LabResult {
    let began = Instant::now();
    let mut narrator = Narrator::new(out);
    if cluster.is_reused() {
        return Err(LabError::DirectoryInUse(cluster.directory().to_owned()));
    }
    let result = tokio::select! {
        result = run_chapters(&mut cluster, &mut narrator, program, samples) => result,
        () = interrupted() => return Err(LabError::Interrupted),
    };
    let result = result.and_then(|()| narrator.finish(began.elapsed()));
    let saved = record.map_or(Ok(()), |file| {
        let servers = (0..cluster.len()).map(|server| cluster.name(server).to_owned());
        let chapters = narrator.take_chapters();
        let took = began.elapsed();
        let what = cluster.platform();
        TourResults::new(what, servers.collect(), chapters, took, result.is_ok()).save(&file)
    });
    result.and(saved).map_err(|error| {
        if error.is_closed_pipe() {
            return error;
        }
        cluster.keep_directory();
        LabError::TourFailed {
            error: Box::new(error),
            directory: cluster.directory().to_owned(),
        }
    })
}

async fn run_chapters(
    cluster: &mut Testbed,
    narrator: &mut Narrator,
    program: &Path,
    samples: Option<PathBuf>,
) -> LabResult {
    narrator.title("Quorid: one user directory, replicated across three servers")?;
    let began = election::start(cluster, narrator).await?;
    let mut tour = TourState {
        commands: CliRunner::new(program, cluster),
        watcher: LeaderWatcher::start(cluster.client()?),
        ledger: Ledger::default(),
        cluster,
        narrator,
    };
    election::run(&mut tour, began).await?;
    accounts::run(&mut tour, samples).await?;
    let old_leader = leader_killed::run(&mut tour).await?;
    leader_back::run(&mut tour, old_leader).await?;
    // The `*_cut_off` chapters need a cluster whose network connections the tour can cut.
    if tour.cluster.has_network() {
        leader_cut_off::run(&mut tour).await?;
    }
    follower_away::run(&mut tour).await?;
    if tour.cluster.has_network() {
        follower_cut_off::run(&mut tour).await?;
    }
    all_killed::run(&mut tour).await
}

impl TourState<'_> {
    /// Runs a `quorid` command and prints it with its output.
    async fn show(&mut self, arguments: &[&str]) -> LabResult<CommandOutput> {
        let output = self.commands.run(arguments).await?;
        self.narrator.command(&output.line, &output.text)?;
        Ok(output)
    }

    /// Starts test clients that create accounts, each with at least `pace` between two, and waits
    /// until they have created `creates` of them.
    async fn start_writers(
        &self,
        prefix: &str,
        pace: Duration,
        creates: usize,
    ) -> LabResult<Writers> {
        let clients: Result<_, _> = (0..WRITERS).map(|_| self.cluster.admin()).collect();
        let writers = Writers::start(clients?, prefix, pace);
        writers.await_creates(creates).await?;
        Ok(writers)
    }

    /// Stops the test clients after `creates` more accounts, and remembers the acknowledged ones.
    async fn stop_writers(&mut self, writers: Writers, creates: usize) -> LabResult<WriteResults> {
        writers.await_creates(creates).await?;
        let writes = writers.finish().await?;
        self.ledger.add(&writes);
        Ok(writes)
    }

    /// Waits until a server has logged an event of this type since `start`.
    async fn wait_event(
        &self,
        server: usize,
        kind: &str,
        start: ClockReading,
    ) -> LabResult<LogEvent> {
        let is_match = |event: &LogEvent| event.server == server && event.is(kind);
        Ok(self
            .cluster
            .wait_event(start.wall, EVENT_TIMEOUT, is_match)
            .await?)
    }

    /// Waits until a server has applied a revision, and returns its status.
    async fn wait_applied(&self, server: usize, revision: u64) -> TestbedResult<ServerStatus> {
        self.cluster
            .wait_applied(server, revision, EVENT_TIMEOUT)
            .await
    }

    /// Index of the last server that is not the leader.
    fn follower_of(&self, leader: usize) -> usize {
        let follower = (0..self.cluster.len()).rfind(|server| *server != leader);
        follower.expect("the tour has three servers")
    }

    /// Checks that writes continued without a follower and that no client got an error.
    fn check_writes_continued(&mut self, writes: &WriteResults, start: Instant) -> LabResult {
        let pause = writes.longest_pause(start);
        self.narrator.figures(json!({
            "pause_ms": pause.map(whole_ms),
            "creates": writes.acknowledged.len(),
            "errors": writes.failed.len(),
        }));
        self.narrator.check(
            writes.failed.is_empty() && pause.is_some_and(|pause| pause < FOLLOWER_PAUSE_MAX),
            "writes continued throughout",
            format!(
                "{} creates, longest pause {}, {}",
                writes.acknowledged.len(),
                pause.map_or_else(|| "endless".to_owned(), ms),
                writes.errors()
            ),
        )
    }

    /// Events of the given types that the servers have logged since `start`.
    fn logged_events(&self, start: ClockReading, kinds: &[&str]) -> LabResult<Vec<LogEvent>> {
        let mut events = self.cluster.events_since(start.wall)?;
        events.retain(|event| kinds.contains(&event.event.as_str()));
        Ok(events)
    }

    fn name(&self, server: usize) -> String {
        self.cluster.name(server).to_owned()
    }

    /// Lists the names of the running servers, such as `s1, s2 and s3`.
    fn running(&self) -> String {
        let names: Vec<_> = self
            .cluster
            .running()
            .map(|server| self.name(server))
            .collect();
        match names.split_last() {
            Some((last, [])) => last.clone(),
            Some((last, others)) => format!("{} and {last}", others.join(", ")),
            None => "none".to_owned(),
        }
    }
}

/// Index of the last entry that a restarted server found in its log, according to its events.
fn revision_at_start(events: &[LogEvent]) -> u64 {
    let opened = events.iter().find(|event| event.is("opened"));
    opened
        .and_then(|event| event.number("last_log"))
        .unwrap_or(0)
}

/// Converts a duration to whole milliseconds.
fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

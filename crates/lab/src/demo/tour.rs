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

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use crate::testbed::{ParsedServerLogLine, Testbed};
use quorid_api::Client;
use serde_json::json;
use tokio::time::Instant;

use self::ledger::DemoAcknowledgedAccounts;
use super::{
    commands::{DemoCliOutputAndExitCode, DemoCliRunner},
    narrator::{DemoTimelineEvent, DemoTourPrinter, ms},
    record::DemoTourResults,
    start_time::WallAndMonotonicTime,
    watcher::{DemoLeaderChangeRecorder, TimestampedClusterView},
    writers::{DemoAccountCreationResults, DemoAccountCreationTasks},
};
use crate::{
    error::{DemoOrLoadTestError, LabResult},
    interrupted,
    terminal::TextOrJsonPrinter,
};

/// Time limit for any event that the tour of `quorid demo` waits for.
const PATIENCE: Duration = Duration::from_secs(60);
/// Number of clients that create accounts at the same time.
const WRITERS: usize = 8;
/// Maximum pause of writes after the leader is killed. Usually writes pause for well below a
/// second. The limit allows for split votes on a busy machine.
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// Maximum pause of writes after a follower fails.
const FOLLOWER_PAUSE_MAX: Duration = Duration::from_secs(10);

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
struct DemoTourState<'a> {
    cluster: &'a mut Testbed,
    narrator: &'a mut DemoTourPrinter,
    commands: DemoCliRunner,
    watcher: DemoLeaderChangeRecorder,
    ledger: DemoAcknowledgedAccounts,
}

/// Runs the tour of `quorid demo`. After an error, the servers' directory is kept, and the results
/// of the completed part are saved.
pub(super) async fn run(
    mut cluster: Testbed,
    program: &Path,
    samples: Option<PathBuf>,
    record: Option<PathBuf>,
    out: TextOrJsonPrinter,
) -> LabResult {
    let began = Instant::now();
    let mut narrator = DemoTourPrinter::new(out);
    if cluster.existed() {
        return Err(DemoOrLoadTestError::DirectoryInUse(
            cluster.directory().to_owned(),
        ));
    }
    let told = tokio::select! {
        told = run_chapters(&mut cluster, &mut narrator, program, samples) => told,
        () = interrupted() => return Err(DemoOrLoadTestError::Interrupted),
    };
    let told = told.and_then(|()| narrator.finish(began.elapsed()));
    let told = match record {
        Some(file) => {
            let servers = (0..cluster.len()).map(|server| cluster.name(server).to_owned());
            let (servers, chapters) = (servers.collect(), narrator.take_chapters());
            let record = DemoTourResults::new(
                cluster.what(),
                servers,
                chapters,
                began.elapsed(),
                told.is_ok(),
            );
            let saved = record.save(&file);
            told.and(saved)
        }
        None => told,
    };
    told.map_err(|error| {
        if error.is_closed_pipe() {
            return error;
        }
        cluster.keep_directory();
        DemoOrLoadTestError::TourFailed {
            error: Box::new(error),
            directory: cluster.directory().to_owned(),
        }
    })
}

async fn run_chapters(
    cluster: &mut Testbed,
    narrator: &mut DemoTourPrinter,
    program: &Path,
    samples: Option<PathBuf>,
) -> LabResult {
    narrator.title("Quorid: one directory of accounts, kept by three servers")?;
    let began = election::start(cluster, narrator).await?;
    let mut tour = DemoTourState {
        commands: DemoCliRunner::new(program, cluster),
        watcher: DemoLeaderChangeRecorder::start(cluster.client()?),
        ledger: DemoAcknowledgedAccounts::default(),
        cluster,
        narrator,
    };
    election::tell(&mut tour, began).await?;
    accounts::tell(&mut tour, samples).await?;
    let old_leader = leader_killed::tell(&mut tour).await?;
    leader_back::tell(&mut tour, old_leader).await?;
    if tour.cluster.has_network() {
        leader_cut_off::tell(&mut tour).await?;
    }
    follower_away::tell(&mut tour).await?;
    if tour.cluster.has_network() {
        follower_cut_off::tell(&mut tour).await?;
    }
    all_killed::tell(&mut tour).await
}

impl DemoTourState<'_> {
    /// Runs a `quorid` command and prints it with its output.
    async fn show(&mut self, arguments: &[&str]) -> LabResult<DemoCliOutputAndExitCode> {
        let said = self.commands.run(arguments).await?;
        self.narrator.command(&said.line, &said.text)?;
        Ok(said)
    }

    /// Runs a `quorid` command with a file as standard input, and prints it with its output.
    async fn show_on(
        &mut self,
        arguments: &[&str],
        file: &Path,
    ) -> LabResult<DemoCliOutputAndExitCode> {
        let said = self.commands.run_on(arguments, file).await?;
        self.narrator.command(&said.line, &said.text)?;
        Ok(said)
    }

    /// Starts test clients that create accounts, each with its own connection.
    fn writers(&self, prefix: &str, pace: Duration) -> LabResult<DemoAccountCreationTasks> {
        let clients: Result<Vec<Client>, _> =
            (0..WRITERS).map(|_| self.cluster.operator()).collect();
        Ok(DemoAccountCreationTasks::start(clients?, prefix, pace))
    }

    /// Checks that writes continued without a follower and that no client got an error.
    fn check_writes_went_on(
        &mut self,
        written: &DemoAccountCreationResults,
        since: Instant,
    ) -> LabResult {
        let pause = written.longest_pause(since);
        self.narrator.figures(json!({
            "pause_ms": pause.map(whole_ms),
            "creates": written.acknowledged.len(),
            "errors": written.failed.len(),
        }));
        self.narrator.check(
            written.failed.is_empty() && pause.is_some_and(|pause| pause < FOLLOWER_PAUSE_MAX),
            "writes went on all the time",
            format!(
                "{} creates, longest pause {}, {}",
                written.acknowledged.len(),
                pause.map_or_else(|| "endless".to_owned(), ms),
                written.errors()
            ),
        )
    }

    /// Events of the given types that the servers have logged since `since`.
    fn logged_events(
        &self,
        since: WallAndMonotonicTime,
        kinds: &[&str],
    ) -> LabResult<Vec<ParsedServerLogLine>> {
        let mut events = self.cluster.events_since(since.wall)?;
        events.retain(|event| kinds.contains(&event.event.as_str()));
        Ok(events)
    }

    /// Converts events from server logs to events of a time line.
    fn moments(
        &self,
        events: &[ParsedServerLogLine],
        since: WallAndMonotonicTime,
    ) -> Vec<DemoTimelineEvent> {
        let moment = |event: &ParsedServerLogLine| {
            let who = self.name(event.server);
            let what = event.message.trim_start_matches(&format!("{who}: "));
            DemoTimelineEvent {
                term: event.number("term"),
                ..moment(since.ms_until_wall(event.at), &who, &event.event, what)
            }
        };
        events.iter().map(moment).collect()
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

fn moment(ms: i64, who: &str, event: &str, what: impl Into<String>) -> DemoTimelineEvent {
    DemoTimelineEvent {
        ms,
        who: who.to_owned(),
        event: event.to_owned(),
        what: what.into(),
        term: None,
        told_by: None,
    }
}

/// Creates the time line event for the moment when a client learned of a new leader.
fn heard_moment(ms: i64, heard: &TimestampedClusterView) -> DemoTimelineEvent {
    DemoTimelineEvent {
        told_by: Some(heard.sender()),
        ..moment(ms, "client", "heard", heard.sentence())
    }
}

/// Converts a duration to whole milliseconds.
fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

//! A campaign is a test of one cluster with real faults: from its first election, through a series
//! of faults, to the check of all answers to its clients.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Context as _, bail};
use futures_util::StreamExt as _;
use quorid_api::{Client, Read};
use quorid_history::{
    AccountOrGroupSeenByTestClient, TestClient, TestClientEnvironment as _, TestClientOptions,
    report::TestRunReport,
    shown,
    witness::{self, CommittedRaftLog},
};
use quorid_lab::testbed::{LogEvent, Testbed, TestbedBuilder};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use crate::{
    committed,
    elections::TortureTestElectionHistory,
    plan::{ScheduledTortureFault, TortureFaultPlan},
    record::TortureTestRecorder,
    small_disk::DiskFullTestFileSystem,
};

/// Time limit for any event that the fault test waits for. It is long, so that a busy machine does
/// not cause a failure.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);
/// Interval between two checks of a condition that a test waits for.
pub(crate) const POLL: Duration = Duration::from_millis(10);
/// Number of acknowledged changes after which the cluster counts as serving clients.
const ENOUGH: u64 = 20;
/// Maximum number of faults for one cluster. After them, its answers are checked, and a new cluster
/// is started. This keeps the Raft log and the duration of the check small.
const STRIKES_MAX: usize = 50;
/// Time limit for the linearizability search in one cell (a separate set of usernames). It normally
/// takes milliseconds.
const VERDICT_MAX: Duration = Duration::from_secs(60);
/// Value for the settings that limit the Raft log. With it, servers keep the whole log, because the
/// checks need it.
const KEEP_ENTRIES: i64 = 1_000_000_000;
/// Free disk space in bytes below which a test server counts its disk as full. The small test disks
/// still have more than this free at the end of a test.
const RESERVE_BYTES: i64 = 16 << 20;

/// Settings that all clusters of a fault test share.
pub(crate) struct TortureTestSettings {
    pub(crate) servers: LocalOrRemoteTestServers,
    pub(crate) workers: u64,
    pub(crate) habits: TestClientOptions,
}

/// Whether the servers of a fault test run on this machine or on hosts made of Linux namespaces.
pub(crate) enum LocalOrRemoteTestServers {
    /// The servers are processes on this machine, which run `program`. With `small_disks`, each has
    /// its own small file system, which the test can fill.
    Here { program: PathBuf, small_disks: bool },
    /// The servers run on separate hosts made of Linux namespaces. The path is that of the file
    /// which describes the hosts. Only in this mode can the test cut the network.
    Stage(PathBuf),
}

/// A cluster under test with its faults, and the record of the clients' requests.
pub(crate) struct ClusterTortureTest {
    // The field `disks` must be dropped before the cluster, because a directory with a mounted disk
    // cannot be removed.
    pub(crate) disks: Vec<DiskFullTestFileSystem>,
    pub(crate) cluster: Testbed,
    pub(crate) record: TortureTestRecorder,
    pub(crate) elections: TortureTestElectionHistory,
    pub(crate) report: TestRunReport,
    pub(crate) habits: TestClientOptions,
    pub(crate) seed: u64,
    /// Number of faults that were injected into this cluster so far.
    pub(crate) strikes: u64,
    workers: JoinSet<()>,
    /// Servers that ended by themselves, each with its exit status. An entry is removed when an
    /// injected fault explains the exit.
    ended: Vec<(usize, ExitStatus)>,
}

/// Tests one cluster with the next faults of the plan, and returns its counters and violations.
pub(crate) async fn run(
    set_up: &TortureTestSettings,
    seed: u64,
    plan: &mut TortureFaultPlan,
) -> anyhow::Result<TestRunReport> {
    let mut campaign = ClusterTortureTest::begin(set_up, seed).await?;
    let mut went_well = true;
    while let Some(planned) = (campaign.strikes < STRIKES_MAX as u64)
        .then(|| plan.next())
        .flatten()
    {
        if let Err(error) = campaign.round(&planned).await {
            let why = format!("{}: {error:#}", planned.strike);
            campaign.report.violations.push(why);
            went_well = false;
            break;
        }
    }
    campaign.end(went_well).await
}

impl ClusterTortureTest {
    async fn begin(set_up: &TortureTestSettings, seed: u64) -> anyhow::Result<Self> {
        let mut disks = Vec::new();
        let mut cluster = match &set_up.servers {
            LocalOrRemoteTestServers::Here {
                program,
                small_disks,
            } => {
                let builder = Testbed::builder(program).setting("access", "open");
                let cluster = with_whole_log(builder).create()?;
                for server in (0..cluster.len()).filter(|_| *small_disks) {
                    let data = cluster.data_dir(server).context("a server's data")?;
                    disks.push(DiskFullTestFileSystem::mount(
                        &data.with_extension("img"),
                        &data,
                    )?);
                }
                cluster
            }
            LocalOrRemoteTestServers::Stage(file) => {
                let mut cluster = Testbed::on_stage(file)?;
                cluster.clear().await?;
                cluster
            }
        };
        let elections = TortureTestElectionHistory::new(&cluster)?;
        cluster.start_all().await?;
        cluster.disable_retention(PATIENCE).await?;
        let record = TortureTestRecorder::default();
        let mut workers = JoinSet::new();
        for number in 1..=set_up.workers {
            // Servers on separate hosts may be configured to refuse clients without a certificate,
            // so in that mode all test clients have one.
            let client = if cluster.has_network() || number % 2 == 0 {
                cluster.admin()?
            } else {
                cluster.client()?
            };
            let name = format!("client {number}");
            let worker = TestClient::new(name, client, seed, set_up.habits, record.clone());
            let over = record.clone();
            workers.spawn(worker.work(move || !over.is_over()));
        }
        let mut report = TestRunReport::default();
        report.add("campaigns", 1);
        Ok(Self {
            disks,
            cluster,
            record,
            elections,
            report,
            habits: set_up.habits,
            seed,
            strikes: 0,
            workers,
            ended: Vec::new(),
        })
    }

    /// Injects one fault while clients send requests. The cluster must acknowledge changes before
    /// it and after it.
    async fn round(&mut self, planned: &ScheduledTortureFault) -> anyhow::Result<()> {
        let begun = Instant::now();
        self.strikes += 1;
        self.record.next_cell();
        if !planned.strike.comes_early() {
            self.cluster.wait_ready(PATIENCE).await?;
        }
        self.changes_go_on().await?;
        sleep(planned.pause).await;
        self.strike(&planned.strike).await?;
        self.changes_go_on().await?;
        self.report.add(&planned.strike.kind().figure(), 1);
        println!("{:>8.1?}  {}", begun.elapsed(), planned.strike);
        Ok(())
    }

    /// Waits until more changes are acknowledged. Fails if a server process ended by itself.
    async fn changes_go_on(&mut self) -> anyhow::Result<()> {
        let enough = self.record.acknowledged() + ENOUGH;
        self.until("more changes acknowledged", |campaign| {
            Ok(campaign.record.acknowledged() >= enough)
        })
        .await?;
        if let Some((server, status)) = self.ended.first() {
            let name = self.cluster.name(*server);
            bail!("{name} ended unexpectedly: {status}");
        }
        Ok(())
    }

    /// Reads new elections from the servers' logs, and collects servers whose processes ended by
    /// themselves.
    pub(crate) fn look(&mut self) -> anyhow::Result<()> {
        self.report.violations.extend(self.elections.look()?);
        self.ended.extend(self.cluster.take_ended()?);
        Ok(())
    }

    /// Waits until a condition is true. During the wait, it records elections and servers that
    /// ended.
    pub(crate) async fn until(
        &mut self,
        what: &str,
        mut holds: impl FnMut(&mut Self) -> anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            self.look()?;
            if holds(self)? {
                return Ok(());
            }
            if Instant::now() >= deadline {
                bail!("time-out after {PATIENCE:?} while waiting for: {what}");
            }
            sleep(POLL).await;
        }
    }

    /// Returns the exit status of a server that ended by itself, if it did. The end then counts as
    /// expected.
    pub(crate) fn take_exit_status(&mut self, server: usize) -> Option<ExitStatus> {
        let found = self.ended.iter().position(|(ended, _)| *ended == server);
        found.map(|found| self.ended.swap_remove(found).1)
    }

    /// Stops the test clients, and checks the servers' logs, their states and the answers to the
    /// clients.
    async fn end(mut self, went_well: bool) -> anyhow::Result<TestRunReport> {
        self.record.end();
        while let Some(ended) = timeout(PATIENCE, self.workers.join_next())
            .await
            .context("the clients did not finish in time")?
        {
            if let Err(error) = ended {
                self.record
                    .record_violation(format!("a client failed: {error}"));
            }
        }
        // After a failed fault injection, the cluster is left unchanged for an analysis.
        let last = if went_well {
            self.last_look().await
        } else {
            Ok((Vec::new(), 0))
        };
        let (operations, violations) = self.record.take();
        self.report.violations.extend(violations);
        self.report.violations.extend(self.elections.look()?);
        self.report.violations.extend(self.panics()?);
        self.report.add("failovers", self.elections.failovers());
        self.report
            .count(&operations, &self.elections.new_leaders_ms());
        let checked = last.and_then(|(accounts, applied)| {
            if !went_well {
                return Ok(());
            }
            let committed = committed_log(&self.cluster, applied, &mut self.report)?;
            let listed = Some(accounts.as_slice());
            let checked = witness::check(&committed, &operations, &[], listed, Some(VERDICT_MAX));
            let report = &mut self.report;
            report.count_changing(checked.mutating);
            report.add("commands committed", checked.commands);
            report.violations.extend(checked.violations);
            Ok(())
        });
        if let Err(error) = checked {
            self.report
                .violations
                .push(format!("final check: {error:#}"));
        }
        if !self.report.violations.is_empty() {
            self.cluster.keep_directory();
            let kept = self.cluster.directory();
            write_lines(kept, "history.txt", &operations)?;
            write_lines(kept, "violations.txt", &self.report.violations)?;
            println!("files for the analysis are in {}", kept.display());
        }
        Ok(self.report)
    }

    /// Lists all accounts, compares the servers' states, and stops the servers. Returns the
    /// accounts and the revision of the comparison.
    async fn last_look(&mut self) -> anyhow::Result<(Vec<AccountOrGroupSeenByTestClient>, u64)> {
        self.cluster.wait_ready(PATIENCE).await?;
        let digests = self.cluster.digests(PATIENCE).await?;
        if !digests.equal() {
            let why = format!("the servers have different states: {digests:?}");
            self.report.violations.push(why);
        }
        let client: Client = self.cluster.admin()?;
        let accounts = all_accounts(&client).await?;
        self.cluster.stop_all().await?;
        Ok((accounts, digests.revision))
    }

    /// Returns the messages of Rust panics in the servers' logs.
    fn panics(&self) -> anyhow::Result<Vec<String>> {
        let mut panics = Vec::new();
        for server in 0..self.cluster.len() {
            let log = self.cluster.log(server);
            let text = fs::read(log).with_context(|| format!("reading {}", log.display()))?;
            let text = String::from_utf8_lossy(&text);
            let lines = text.lines().filter(|line| line.contains("panicked"));
            let name = self.cluster.name(server);
            panics.extend(lines.map(|line| format!("{name} panicked: {line}")));
        }
        Ok(panics)
    }
}

/// Lists all accounts with a linearizable read.
pub(crate) async fn all_accounts(
    client: &Client,
) -> anyhow::Result<Vec<AccountOrGroupSeenByTestClient>> {
    let mut listed = Box::pin(client.accounts(Read::Linearizable));
    let mut accounts = Vec::new();
    while let Some(account) = listed.next().await {
        accounts.push(shown(account.context("listing all accounts")?));
    }
    Ok(accounts)
}

/// Configures servers to keep their whole Raft log, because the checks need all of it.
pub(crate) fn with_whole_log(builder: TestbedBuilder) -> TestbedBuilder {
    builder
        .setting("log_keep_entries", KEEP_ENTRIES)
        .setting("snapshot_after_entries", KEEP_ENTRIES)
        .setting("disk_reserve_bytes", RESERVE_BYTES)
}

/// Reads the Raft logs of stopped servers, and returns the committed entries. Each server must have
/// applied everything up to `applied`. Differences between the logs are added to the report as
/// violations.
pub(crate) fn committed_log(
    cluster: &Testbed,
    applied: u64,
    report: &mut TestRunReport,
) -> anyhow::Result<CommittedRaftLog> {
    let events = cluster.events_since(UNIX_EPOCH)?;
    let logs: anyhow::Result<Vec<_>> = (0..cluster.len())
        .map(|server| {
            let data = cluster.data_dir(server);
            let data = data.context("the data directory of a server is unknown")?;
            let own = events.iter().filter(|event| event.server == server);
            let ahead = checkpoints_ahead(own);
            let starts = ahead.len() as u64;
            report.add("starts with a log behind the checkpoint", starts);
            committed::read(cluster.name(server), &data, ahead)
        })
        .collect();
    let (committed, violations) = committed::compare(&logs?, applied);
    report.violations.extend(violations);
    Ok(committed)
}

/// Returns the log indexes of the checkpoints that were ahead of a server's Raft log when the
/// server restarted after `kill -9`. Restarts after an orderly stop are not included, because the
/// log must be complete then.
fn checkpoints_ahead<'a>(events: impl Iterator<Item = &'a LogEvent>) -> Vec<u64> {
    let mut ahead = Vec::new();
    let mut stopped = false;
    for event in events {
        let (checkpoint, log) = (event.number("checkpoint"), event.number("last_log"));
        if event.is("opened") {
            ahead.extend(checkpoint.filter(|_| log < checkpoint && !stopped));
            stopped = false;
        }
        stopped |= event.is("stopped");
    }
    ahead
}

fn write_lines<T: std::fmt::Debug>(directory: &Path, name: &str, of: &[T]) -> anyhow::Result<()> {
    let lines: Vec<String> = of.iter().map(|each| format!("{each:?}\n")).collect();
    fs::write(directory.join(name), lines.concat()).with_context(|| format!("writing {name}"))
}

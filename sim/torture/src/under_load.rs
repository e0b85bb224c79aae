//! Kills the leader of a cluster repeatedly, while many test clients make changes.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use anyhow::bail;
use quorid_history::report::TestRunReport;
use quorid_lab::testbed::{Testbed, TestbedBuilder};
use tokio::time::{Instant, sleep};

use crate::campaign::{LocalOrRemoteTestServers, PATIENCE};

/// Number of test clients that make changes at the same time.
pub(crate) const CLIENTS: u64 = 64;
/// Interval at which the test checks the progress of its clients.
const LOOK: Duration = Duration::from_millis(5);

/// Plan of a test in which clients make a number of changes while the leader is killed several
/// times.
pub(crate) struct LeaderKillTestPlan {
    /// Name of the test in the report.
    pub(crate) what: &'static str,
    /// Total number of changes that the test clients make.
    pub(crate) changes: u64,
    /// Number of times that the leader is killed.
    pub(crate) kills: u64,
}

/// Number of changes that all test clients have started, and number of changes that were
/// acknowledged.
#[derive(Default)]
pub(crate) struct TestWriteProgressCounters {
    pub(crate) begun: AtomicU64,
    pub(crate) acknowledged: AtomicU64,
}

impl TestWriteProgressCounters {
    /// Waits until `enough` changes are acknowledged. Fails if no further change is acknowledged
    /// for too long.
    pub(crate) async fn reaches(&self, enough: u64) -> anyhow::Result<()> {
        let made = || self.acknowledged.load(Ordering::Relaxed);
        let (mut last, mut deadline) = (made(), Instant::now() + PATIENCE);
        while made() < enough {
            if made() > last {
                (last, deadline) = (made(), Instant::now() + PATIENCE);
            }
            if Instant::now() >= deadline {
                bail!("no further change was acknowledged within {PATIENCE:?}, after {last}");
            }
            sleep(LOOK).await;
        }
        Ok(())
    }
}

/// Starts an empty test cluster. `settings` configures its servers. On a stage (hosts that
/// deploy/hosts/lab.sh makes), the servers already have their settings, so `settings` is not
/// called.
pub(crate) async fn cluster(
    servers: &LocalOrRemoteTestServers,
    settings: impl FnOnce(TestbedBuilder) -> TestbedBuilder,
) -> anyhow::Result<Testbed> {
    let mut cluster = match servers {
        LocalOrRemoteTestServers::Here { program, .. } => {
            settings(Testbed::builder(program)).create()?
        }
        LocalOrRemoteTestServers::Stage(file) => {
            let mut cluster = Testbed::on_stage(file)?;
            cluster.clear().await?;
            cluster
        }
    };
    cluster.start_all().await?;
    Ok(cluster)
}

impl LeaderKillTestPlan {
    /// Kills the leader repeatedly, each time after the same number of changes. `before` is called
    /// with the leader before each kill.
    pub(crate) async fn kill_leaders(
        &self,
        cluster: &mut Testbed,
        progress: &TestWriteProgressCounters,
        report: &mut TestRunReport,
        mut before: impl AsyncFnMut(&Testbed, usize) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let what = self.what;
        for kill in 1..=self.kills {
            progress
                .reaches(self.changes * kill / (self.kills + 1))
                .await?;
            let leader = cluster.leader(PATIENCE).await?;
            before(cluster, leader).await?;
            cluster.kill9(leader).await?;
            // After every second kill, the test waits for a new leader before it restarts the
            // killed server. After the other kills, the server restarts at once and may become the
            // leader again.
            if kill % 2 == 1 {
                cluster.leader(PATIENCE).await?;
            }
            cluster.start(leader).await?;
            let acknowledged = progress.acknowledged.load(Ordering::Relaxed);
            if acknowledged < self.changes {
                report.add(&format!("{what}: kill -9 of the leader"), 1)
            } else {
                report.violations.push(format!(
                    "{what}: all changes were made before kill {kill} of {} of the leader",
                    self.kills
                ))
            }
            let name = cluster.name(leader);
            println!("{what}: {acknowledged} changes made, {name} killed");
        }
        Ok(())
    }
}

/// Checks that all servers have equal copies of the directory, and that none ended by itself.
/// Returns the revision of the comparison.
pub(crate) async fn check_servers(
    cluster: &mut Testbed,
    report: &mut TestRunReport,
) -> anyhow::Result<u64> {
    cluster.wait_ready(PATIENCE).await?;
    let digests = cluster.digests(PATIENCE).await?;
    if !digests.equal() {
        let why = format!("the servers have different states: {digests:?}");
        report.violations.push(why);
    }
    for (server, status) in cluster.take_ended()? {
        let why = format!("{} ended unexpectedly: {status}", cluster.name(server));
        report.violations.push(why);
    }
    Ok(digests.revision)
}

/// Keeps the test cluster's directory for an analysis if there are violations.
pub(crate) fn keep_if_wrong(cluster: &mut Testbed, report: &TestRunReport) {
    if !report.violations.is_empty() {
        cluster.keep_directory();
        println!(
            "files for the analysis are in {}",
            cluster.directory().display()
        );
    }
}

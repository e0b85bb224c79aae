//! Injects each kind of fault into a cluster of real servers.

use std::{
    os::unix::process::ExitStatusExt as _,
    process::ExitStatus,
    sync::Arc,
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, bail, ensure};
use quorid_history::{StaleReadProber, TestClient};
use quorid_lab::testbed::PartitionKind;
use tokio::{
    sync::{Semaphore, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use crate::{
    campaign::{ClusterTortureTest, PATIENCE, POLL},
    injection::FsyncFaultInjectorProcess,
    plan::{FaultTargetRaftRole, TortureFault},
};

/// Name of a counter in the report: answered linearizable reads that were sent directly to a leader
/// before, during and after it was stopped or cut off.
pub(crate) const PROBES_ANSWERED: &str = "probes of a stopped or cut-off leader: answered";
const PROBES_REFUSED: &str = "probes of a stopped or cut-off leader: refused";
/// Number of clients that read from a stopped or cut-off leader at the same time.
const PROBERS: usize = 3;
/// Deadlines in ms for a read from a stopped or cut-off leader. They differ, so that some reads are
/// still waiting whenever the leader can answer again.
const PROBE_MS: &[u64] = &[300, 1000, 2500];
/// Time limit for a leader to answer the first read of each test client, before the fault.
const ANSWERED_WITHIN: Duration = Duration::from_secs(3);
/// Time for which test clients continue to read from the old leader after the fault has ended. By
/// then, the old leader has learned of the new one.
const PROBE_AFTER: Duration = Duration::from_millis(700);

impl TortureFault {
    /// Returns whether the test may inject the fault while servers still catch up after the
    /// previous one.
    pub(crate) fn comes_early(&self) -> bool {
        matches!(self, Self::Kill { early: true, .. })
    }
}

impl ClusterTortureTest {
    /// Injects a fault and removes it. When this returns, the cluster may still be recovering.
    pub(crate) async fn strike(&mut self, strike: &TortureFault) -> anyhow::Result<()> {
        match *strike {
            TortureFault::Kill { away, .. } => self.kill_leader(away).await,
            TortureFault::AllKilled { apart } => self.kill_all(apart).await,
            TortureFault::Stop { lasts } => self.stop_leader(lasts).await,
            TortureFault::SyncError {
                target,
                after,
                once,
                away,
            } => self.fail_syncs(target, after, once, away).await,
            TortureFault::SlowSync {
                target,
                delay,
                lasts,
            } => self.slow_syncs(target, delay, lasts).await,
            TortureFault::FullDisk {
                target,
                lasts,
                start_full,
            } => self.fill_disk(target, lasts, start_full).await,
            TortureFault::NetworkCut { cut, lasts } => self.cut_leader(cut, lasts).await,
        }
    }

    async fn target(&mut self, target: FaultTargetRaftRole) -> anyhow::Result<usize> {
        let leader = self.cluster.leader(PATIENCE).await?;
        Ok(match target {
            FaultTargetRaftRole::Leader => leader,
            FaultTargetRaftRole::Follower => (leader + 1) % self.cluster.len(),
        })
    }

    async fn start(&mut self, server: usize) -> anyhow::Result<()> {
        self.cluster.start(server).await?;
        self.report.add("restarts", 1);
        Ok(())
    }

    async fn kill_leader(&mut self, away: Duration) -> anyhow::Result<()> {
        let leader = self.target(FaultTargetRaftRole::Leader).await?;
        self.cluster.kill9(leader).await?;
        sleep(away).await;
        self.start(leader).await
    }

    async fn kill_all(&mut self, apart: Duration) -> anyhow::Result<()> {
        self.cluster.kill9_all().await?;
        for server in 0..self.cluster.len() {
            self.start(server).await?;
            sleep(apart).await;
        }
        Ok(())
    }

    async fn stop_leader(&mut self, lasts: Duration) -> anyhow::Result<()> {
        let leader = self.target(FaultTargetRaftRole::Leader).await?;
        let probes = self.probe(leader).await?;
        self.cluster.pause(leader).await?;
        sleep(lasts).await;
        self.cluster.resume(leader).await?;
        self.end_probes(probes).await
    }

    async fn cut_leader(&mut self, cut: PartitionKind, lasts: Duration) -> anyhow::Result<()> {
        let leader = self.target(FaultTargetRaftRole::Leader).await?;
        let probes = self.probe(leader).await?;
        self.cluster.cut(leader, cut).await?;
        sleep(lasts).await;
        self.cluster.heal().await?;
        self.end_probes(probes).await
    }

    /// Makes disk syncs of a server fail. The server must end. Later checks detect whether it
    /// acknowledged anything after the failed sync.
    async fn fail_syncs(
        &mut self,
        target: FaultTargetRaftRole,
        after: u64,
        once: bool,
        away: Duration,
    ) -> anyhow::Result<()> {
        let server = self.target(target).await?;
        let since = SystemTime::now();
        let (process, output) = self.traced(server)?;
        let injection = FsyncFaultInjectorProcess::fail(process, after, once, output).await?;
        let mut ended = None;
        self.until("the end of a server whose sync failed", |campaign| {
            ended = campaign.take_exit_status(server);
            Ok(ended.is_some())
        })
        .await?;
        let failed = injection.end().await?;
        ensure!(failed > 0, "the server ended before a sync failed");
        self.report.add("syncs that failed", failed as u64);
        let status = ended.context("the exit status of the server")?;
        self.ended_by_fault(server, status, since, &["Input/output error"])?;
        sleep(away).await;
        self.start(server).await
    }

    async fn slow_syncs(
        &mut self,
        target: FaultTargetRaftRole,
        delay: Duration,
        lasts: Duration,
    ) -> anyhow::Result<()> {
        let server = self.target(target).await?;
        let (process, output) = self.traced(server)?;
        let injection = FsyncFaultInjectorProcess::delay(process, delay, output).await?;
        sleep(lasts).await;
        self.until("a slow sync", |_| Ok(injection.hits()? > 0))
            .await?;
        let slow = injection.end().await?;
        self.report.add("syncs that were slow", slow as u64);
        Ok(())
    }

    async fn fill_disk(
        &mut self,
        target: FaultTargetRaftRole,
        lasts: Duration,
        start_full: bool,
    ) -> anyhow::Result<()> {
        let server = self.target(target).await?;
        let since = SystemTime::now();
        self.disks[server].fill()?;
        sleep(lasts).await;
        let data = self.cluster.data_dir(server);
        let data = data.context("the data directory of a server is unknown")?;
        let is_full = format!("the data directory {} is full", data.display());
        let mut ended = self.ended_by_full_disk(server, since, &[&is_full])?;
        if ended && start_full {
            self.start(server).await?;
            let mut refused = None;
            self.until("the end of a server without space", |campaign| {
                refused = campaign.take_exit_status(server);
                Ok(refused.is_some())
            })
            .await?;
            ensure!(refused.is_some_and(|status| !status.success()));
            self.report.add("starts refused by a full disk", 1);
        }
        self.disks[server].free()?;
        if !ended {
            // A server whose write failed a moment ago may find free space when it looks for the
            // cause.
            let reasons = [is_full.as_str(), "No space left on device"];
            ended = self.ends_or_writes_again(server, since, &reasons).await?;
        }
        // The server that has ended is restarted, as a supervisor such as systemd would do.
        if ended {
            self.start(server).await?;
        }
        Ok(())
    }

    fn ended_by_full_disk(
        &mut self,
        server: usize,
        since: SystemTime,
        reasons: &[&str],
    ) -> anyhow::Result<bool> {
        self.look()?;
        let Some(status) = self.take_exit_status(server) else {
            return Ok(false);
        };
        self.ended_by_fault(server, status, since, reasons)?;
        self.report.add("servers ended by a full disk", 1);
        Ok(true)
    }

    /// Waits until a server whose disk has free space again either ends because of an earlier error
    /// (returns true) or writes a checkpoint with later changes (returns false). An answer alone
    /// proves nothing, because a server whose write has failed answers until its process ends.
    async fn ends_or_writes_again(
        &mut self,
        server: usize,
        since: SystemTime,
        reasons: &[&str],
    ) -> anyhow::Result<bool> {
        let statuses = self.cluster.statuses().await;
        let applied = statuses.iter().map(|(_, status)| status.applied_index);
        let revision = applied.max().context("no server reports its status")?;
        let deadline = Instant::now() + PATIENCE;
        while !self.ended_by_full_disk(server, since, reasons)? {
            let status = self.cluster.status(server).await;
            if status.is_ok_and(|status| status.checkpoint_index > revision) {
                return Ok(false);
            }
            ensure!(
                Instant::now() < deadline,
                "{} has neither ended nor written a checkpoint after {PATIENCE:?}",
                self.cluster.name(server)
            );
            sleep(POLL).await;
        }
        Ok(true)
    }

    /// Returns the process id of a server, and the path for the output of an strace process that is
    /// attached to it.
    fn traced(&self, server: usize) -> anyhow::Result<(u32, std::path::PathBuf)> {
        let process = self.cluster.process_id(server);
        let name = format!("strace-{}-{}.txt", self.strikes, self.cluster.name(server));
        let output = self.cluster.directory().join(name);
        Ok((process.context("a server's process")?, output))
    }

    /// Checks that a server ended as required after a disk fault: with an error status, and a log
    /// line that contains one of the reasons.
    fn ended_by_fault(
        &self,
        server: usize,
        status: ExitStatus,
        since: SystemTime,
        reasons: &[&str],
    ) -> anyhow::Result<()> {
        let name = self.cluster.name(server);
        ensure!(
            !status.success() && status.signal().is_none(),
            "{name} must end with an error status after a disk fault, but ended with {status}"
        );
        let events = self.cluster.events_since(since)?;
        let mut faults = events
            .iter()
            .filter(|event| event.server == server && event.is("fault"));
        if !faults.any(|event| reasons.iter().any(|reason| event.message.contains(reason))) {
            let last: Vec<_> = events
                .iter()
                .filter(|event| event.server == server)
                .map(|event| event.message.as_str())
                .collect();
            bail!("{name} ended, but its log has no fault event with any of {reasons:?}: {last:?}");
        }
        Ok(())
    }

    /// Starts test clients that change accounts through any leader, and read them directly from the
    /// present leader. Returns when each client has had an answer, or after a time limit.
    async fn probe(&self, leader: usize) -> anyhow::Result<RunningStaleReadProbers> {
        let (stop, stopped) = watch::channel(false);
        let ready = Arc::new(Semaphore::new(0));
        let mut tasks = JoinSet::new();
        for number in 1..=PROBERS {
            let name = format!("prober {}.{number}", self.strikes);
            let worker = |role, client| {
                let name = format!("{name} {role}");
                TestClient::new(name, client, self.seed, self.habits, self.record.clone())
            };
            let writer = worker("writer", self.cluster.admin()?);
            let reader = worker("reader", self.cluster.admin_at(leader)?);
            let prober = StaleReadProber::new(writer, reader.with_patience(PROBE_MS));
            let (stopped, ready) = (stopped.clone(), Arc::clone(&ready));
            let answered = move || ready.add_permits(1);
            tasks.spawn(prober.probe(move || !*stopped.borrow(), answered));
        }
        let all = u32::try_from(PROBERS).context("few probers")?;
        // If a read gets no answer in time, this is no violation: the server may have lost
        // leadership without a fault.
        drop(timeout(ANSWERED_WITHIN, ready.acquire_many(all)).await);
        Ok(RunningStaleReadProbers { stop, tasks })
    }

    async fn end_probes(&mut self, mut probes: RunningStaleReadProbers) -> anyhow::Result<()> {
        sleep(PROBE_AFTER).await;
        probes.stop.send_replace(true);
        while let Some(probed) = timeout(PATIENCE, probes.tasks.join_next())
            .await
            .context("the probers did not finish in time")?
        {
            let probed = probed.context("a prober failed")?;
            let report = &mut self.report;
            report.add(PROBES_ANSWERED, probed.answered);
            report.add(PROBES_REFUSED, probed.refused);
        }
        Ok(())
    }
}

struct RunningStaleReadProbers {
    stop: watch::Sender<bool>,
    tasks: JoinSet<quorid_history::StaleReadProbeCounts>,
}

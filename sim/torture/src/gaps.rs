//! Measures how long no change is acknowledged after the loss of the leader, for each way to lose
//! it.

use std::{fmt, time::Duration};

use anyhow::{Context as _, ensure};
use clap::ValueEnum;
use quorid_history::report::TestRunReport;
use quorid_lab::{
    load::LoadTestRequestKind,
    testbed::{PartitionKind, Testbed},
};
use tokio::time::sleep;

use crate::{
    campaign::{LocalOrRemoteTestServers, PATIENCE},
    timing::{RaftTimeoutTestClients, RaftTimeoutTestOptions, failures},
    under_load,
};

/// Time for which clients send requests before the leader is lost.
const BEFORE: Duration = Duration::from_millis(1000);
/// Time for which clients send requests after the leader process has ended.
const AFTER_END: Duration = Duration::from_millis(1000);
/// Time for which clients send requests after the leader was cut off from the network. A client
/// gives up an unreachable server after 2 s. The requests must continue until then, or the late
/// answer would count as a gap.
const AFTER_CUT: Duration = Duration::from_millis(2800);

/// Ways in which a test makes the cluster lose its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum InjectedLeaderLossKind {
    /// The leader is killed with kill -9
    Kill,
    /// The leader gets SIGTERM, and hands leadership over
    HandOver,
    /// The leader is cut off from all hosts
    All,
    /// The leader is cut off from the other servers, but not from clients
    Peers,
    /// The leader receives nothing from the other servers, but they receive its messages
    In,
    /// The other servers receive nothing from the leader, but it receives their messages
    Out,
}

impl fmt::Display for InjectedLeaderLossKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill => "kill -9 of the leader",
            Self::HandOver => "SIGTERM to the leader",
            Self::All => "the leader cut off from all hosts",
            Self::Peers => "the leader cut off from the other servers",
            Self::In => "the leader receives nothing from the other servers",
            Self::Out => "the other servers receive nothing from the leader",
        })
    }
}

impl InjectedLeaderLossKind {
    fn cut(self) -> Option<PartitionKind> {
        match self {
            Self::Kill | Self::HandOver => None,
            Self::All => Some(PartitionKind::All),
            Self::Peers => Some(PartitionKind::Peers),
            Self::In => Some(PartitionKind::In),
            Self::Out => Some(PartitionKind::Out),
        }
    }

    async fn strike(self, cluster: &mut Testbed, leader: usize) -> anyhow::Result<()> {
        match self.cut() {
            Some(cut) => cluster.cut(leader, cut).await?,
            None if self == Self::Kill => cluster.kill9(leader).await?,
            None => cluster.stop(leader).await?,
        }
        Ok(())
    }

    async fn undo(self, cluster: &mut Testbed, leader: usize) -> anyhow::Result<()> {
        match self.cut() {
            Some(_) => cluster.heal().await?,
            None => cluster.start(leader).await?,
        }
        Ok(())
    }
}

/// Makes the cluster lose its leader `times` times in each way, and prints how long no change was
/// acknowledged. An empty `only` selects all ways that are possible: network cuts if the servers
/// run on separate hosts, the others on this machine.
pub(crate) async fn run(
    servers: &LocalOrRemoteTestServers,
    times: u64,
    only: &[InjectedLeaderLossKind],
    measuring: &RaftTimeoutTestOptions,
) -> anyhow::Result<TestRunReport> {
    let mut cluster = under_load::cluster(servers, |all| measuring.settings(all)).await?;
    if cluster.has_network() {
        measuring.refuse_time_outs()?;
    }
    let mut report = TestRunReport::default();
    for loss in InjectedLeaderLossKind::value_variants() {
        let possible = loss.cut().is_some() == cluster.has_network();
        let wanted = only.is_empty() || only.contains(loss);
        match (possible, wanted) {
            (true, true) => measure(&mut cluster, *loss, times, measuring, &mut report).await?,
            (false, true) => println!("skipped: {loss} (not possible with these servers)"),
            (_, false) => {}
        }
    }
    under_load::keep_if_wrong(&mut cluster, &report);
    cluster.clear().await?;
    Ok(report)
}

async fn measure(
    cluster: &mut Testbed,
    loss: InjectedLeaderLossKind,
    times: u64,
    measuring: &RaftTimeoutTestOptions,
    report: &mut TestRunReport,
) -> anyhow::Result<()> {
    let clients = measuring.connect(cluster)?;
    let mut gaps = Vec::new();
    for _ in 0..times {
        gaps.push(once(cluster, loss, &clients, report).await?);
    }
    gaps.sort_unstable();
    report.add(&format!("leaders lost: {loss}"), times);
    let ms = |gap: &Duration| gap.as_secs_f64() * 1000.0;
    let (median, worst) = (gaps.get(gaps.len() / 2), gaps.last());
    let (median, worst) = (median.map_or(0.0, ms), worst.map_or(0.0, ms));
    println!(
        "{loss}, {times} times under {} clients: writes stood still for {median:.0} ms (median), \
         {worst:.0} ms (worst)",
        measuring.clients()
    );
    let all: Vec<String> = gaps.iter().map(|gap| format!("{:.0}", ms(gap))).collect();
    println!("    ms: {}", all.join(" "));
    Ok(())
}

/// Makes the cluster lose its leader once while clients send requests. Returns the longest time
/// without an acknowledged change. Fails if the same server is the leader afterwards.
async fn once(
    cluster: &mut Testbed,
    loss: InjectedLeaderLossKind,
    clients: &RaftTimeoutTestClients,
    report: &mut TestRunReport,
) -> anyhow::Result<Duration> {
    let leader = cluster.wait_ready(PATIENCE).await?;
    let after = if loss.cut().is_some() {
        AFTER_CUT
    } else {
        AFTER_END
    };
    let load = clients
        .load(LoadTestRequestKind::Create, 0, BEFORE + after)
        .await?;
    let lose = async {
        sleep(BEFORE).await;
        loss.strike(cluster, leader).await
    };
    let (measured, lost) = tokio::join!(load.run(drop), lose);
    let measured = measured.context("a load")?;
    lost?;
    let next = cluster.leader(PATIENCE).await?;
    ensure!(next != leader, "the leader was not lost: {loss}");
    report.violations.extend(failures("gaps", &measured));
    report.add("changes acknowledged", measured.latency.len());
    loss.undo(cluster, leader).await?;
    Ok(measured.longest_gap)
}

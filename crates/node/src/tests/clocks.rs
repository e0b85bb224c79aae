//! Tests of clusters in which a server has a wrong clock.

use super::harness::{TestCluster, wait};
use crate::RaftRole;

const HOUR_MS: i64 = 3_600_000;

/// Waits until a server considers its own clock wrong, or right.
async fn clock_is(cluster: &TestCluster, number: usize, wrong: bool) {
    let node = cluster.running[&number].node.clone();
    wait("the verdict on a clock", || {
        let status = node.status().expect("a status");
        (status.clock_is_wrong == wrong).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_leader_whose_clock_is_wrong_hands_over_and_no_change_is_refused() {
    // The cluster needs five servers, so that the servers with right clocks are still a majority
    // after one was killed.
    let mut cluster = TestCluster::new(5).await;
    cluster.start(&[0, 1, 2, 3, 4]).await;
    let mut tens = (0..).map(|ten| ten * 10..ten * 10 + 10);
    let mut next_ten = || tens.next().expect("more");
    for error_ms in [HOUR_MS, 24 * HOUR_MS, 365 * 24 * HOUR_MS] {
        for error_ms in [error_ms, -error_ms] {
            let (wrong, leader) = cluster.leader().await;
            let clock = cluster.clocks[&cluster.servers[wrong].name].clone();
            clock.set_error_ms(error_ms);
            cluster.write(next_ten()).await;
            clock_is(&cluster, wrong, true).await;
            wait("another leader", || {
                let status = leader.status().expect("a status");
                // Role and leader have different sources, so a follower may still name itself.
                let is_other = status.leader.is_some_and(|id| id != wrong as u64 + 1);
                (status.role == RaftRole::Follower && is_other).then_some(())
            })
            .await;
            let ahead = leader.status().expect("a status").clock_ahead_ms;
            let away = ahead.expect("the others answered").abs_diff(error_ms);
            assert!(away < 5000, "{ahead:?} ms ahead, {error_ms} ms wrong");

            // Even after the next leader is killed, the server with the wrong clock must not be
            // elected.
            let (second, _) = cluster.leader().await;
            assert_ne!(second, wrong);
            cluster.kill(second);
            let (third, _) = cluster.leader().await;
            assert!(third != wrong && third != second);
            let revision = cluster.write(next_ten()).await;
            cluster.start(&[second]).await;
            cluster.all_at(revision).await;

            clock.set_error_ms(0);
            clock_is(&cluster, wrong, false).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_clock_counts_as_right_unless_a_majority_contradicts_it() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (leading, leader) = cluster.leader().await;
    let other = (leading + 1) % 3;
    cluster.kill(other);
    let name = cluster.servers[leading].name.clone();
    cluster.clocks[&name].set_error_ms(HOUR_MS);
    wait("a comparison with the third server", || {
        let status = leader.status().expect("a status");
        status.clock_ahead_ms.filter(|ahead| *ahead > HOUR_MS / 2)
    })
    .await;
    let status = leader.status().expect("a status");
    assert!(!status.clock_is_wrong && status.role == RaftRole::Leader);
    cluster.write(0..10).await;
    cluster.start(&[other]).await;
    clock_is(&cluster, leading, true).await;
}

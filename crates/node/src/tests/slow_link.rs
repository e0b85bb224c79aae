//! Tests of transfers and writes that take longer than the usual timeouts.

use std::time::Duration;

use tokio::time::Instant;

use super::harness::{TestCluster, create, wait};
use crate::metrics::Pick as _;

/// Lets a follower catch up over a slow link. Returns whether it has received a snapshot.
async fn catches_up(keep: u64, write: impl AsyncFnOnce(&TestCluster) -> u64) -> bool {
    let mut cluster = TestCluster::new(3).await;
    cluster.keep = keep;
    cluster.start(&[0, 1, 2]).await;
    let (leading, leader) = cluster.leader().await;
    let absent = (leading + 1) % 3;
    cluster.kill(absent);
    let last = write(&cluster).await;

    cluster.networks[&cluster.servers[absent].name].slow_down();
    cluster.start(&[absent]).await;

    let follower = &cluster.running[&absent].node;
    wait("the acknowledgement", || {
        let matched = leader
            .raft()
            .data_metrics()
            .pick(|now| now.replication.clone())?;
        matched[&follower.state().own_id].filter(|id| id.index >= last)
    })
    .await;
    follower.parts().store.durable().received.is_some()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_snapshot_arrives_over_a_slow_link() {
    let write = async |cluster: &TestCluster| {
        for first in (0..1000).step_by(100) {
            cluster.write(first..first + 100).await;
        }
        let (_, leader) = cluster.leader().await;
        wait("the purge", || {
            leader.status().ok().filter(|status| status.purged > 100)
        })
        .await
        .applied
    };
    assert!(catches_up(100, write).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_large_entry_arrives_over_a_slow_link() {
    let write = async |cluster: &TestCluster| {
        cluster
            .propose(super::large_commands::command_of_size(400 << 10))
            .await
            .revision
            .0
    };
    assert!(!catches_up(100_000, write).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_retry_of_a_timed_out_write_gets_more_time() {
    let mut cluster = TestCluster::new(1).await;
    cluster.write_timeout = Duration::from_millis(200);
    cluster.start(&[0]).await;
    let (_, leader) = cluster.leader().await;
    let _hanging = leader.parts().store.lock_writer().await;
    let command = create(0);

    for factor in [1, 2, 4] {
        let began = Instant::now();
        leader
            .propose(command.clone())
            .await
            .expect_err("a timeout");
        assert!(began.elapsed() >= factor * cluster.write_timeout);
    }
}

//! Tests of a leader that still runs but is cut off from the network: how long it takes until
//! the other servers start an election.

use std::time::Duration;

use tokio::time::Instant;

use super::harness::{TestCluster, wait};
use crate::{RaftNode, Timing, metrics::Pick as _};

const LEASE: Duration = Duration::from_millis(3100);
/// Minimum election time-out in these tests, counted from the end of the leader's lease. It is
/// longer than any stall of a busy machine.
const ELECTION_MIN: Duration = Duration::from_secs(3);

/// Starts a cluster. Returns it with the number of the leader and the other nodes.
async fn cluster(size: usize) -> (TestCluster, usize, Vec<RaftNode>) {
    let timing = Timing {
        // Two followers start their elections a quarter of the heartbeat interval apart. With this
        // interval, the first vote ends before the second election starts, even on a busy machine.
        heartbeat_ms: 600,
        election_min_ms: 3000,
        election_max_ms: 3100,
    };
    let cluster = TestCluster::started(size, timing).await;
    let (first, _) = cluster.leader().await;
    cluster.write(0..20).await;
    let others = cluster.running.iter().filter(|(n, _)| **n != first);
    let others = others.map(|(_, running)| running.node.clone()).collect();
    (cluster, first, others)
}

/// Waits until one of these servers becomes the leader, and returns it.
async fn one_leads(nodes: &[RaftNode]) -> RaftNode {
    wait("one of the others to lead", || {
        let leading = nodes.iter().find(|node| node.state().leads());
        leading.cloned()
    })
    .await
}

fn highest_term(nodes: &[RaftNode]) -> Option<u64> {
    let term = |node: &RaftNode| node.raft().metrics().pick(|now| now.current_term);
    nodes.iter().map(term).max()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_silent_leader_is_replaced_as_soon_as_its_lease_is_over() {
    for size in [3, 5] {
        let (cluster, first, others) = cluster(size).await;
        let network = &cluster.networks[&cluster.servers[first].name];
        let term = highest_term(&others);
        network.fall_mute();
        let cut = Instant::now();
        // Only the start is timed: on a slow disk, the vote can split and need a second election.
        wait("an election", || {
            (highest_term(&others) > term).then_some(())
        })
        .await;
        let took = cut.elapsed();
        assert!(took < LEASE + ELECTION_MIN, "{size} servers: {took:?}");
        one_leads(&others).await;
        cluster.write(20..40).await;
    }
}

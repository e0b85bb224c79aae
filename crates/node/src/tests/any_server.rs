//! Tests of followers that forward their clients' requests to the leader.

use super::harness::{TestCluster, create};
use crate::{IfNotLeader, ServerUnavailable};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_that_was_shut_down_forwards_nothing() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (leading, _) = cluster.leader().await;
    let mut others = cluster
        .running
        .iter()
        .filter(|(number, _)| **number != leading);
    let follower = others.next().expect("another server").1.node.clone();

    let barrier =
        || follower.read_barrier_anywhere(IfNotLeader::Forward, crate::Freshness::Settled);
    follower.propose_anywhere(create(1)).await.expect("made");
    barrier().await.expect("caught up");
    follower.shutdown().await.expect("stopped");
    let before = follower.inner.leader.forwarded();
    let refused = barrier().await;
    assert!(
        matches!(refused, Err(ServerUnavailable::ShuttingDown)),
        "{refused:?}"
    );
    let after = follower.inner.leader.forwarded();
    assert_eq!(after.failed, before.failed, "a request was sent");
}

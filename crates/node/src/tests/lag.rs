//! Tests of clusters in which servers store entries but do not apply them.

use std::time::Duration;

use super::harness::{DEADLINE, TestCluster, applies, create, wait};
use crate::{NotReady, RaftNode};

/// Returns three ready servers, and their numbers: the leader, then the followers in ascending
/// order.
async fn cluster() -> (TestCluster, [usize; 3]) {
    let mut cluster = TestCluster::new(3).await;
    // Keeps the stall detection out of these tests.
    cluster.write_timeout = 2 * DEADLINE;
    cluster.start(&[0, 1, 2]).await;
    let (leader, _) = cluster.leader().await;
    for running in cluster.running.values() {
        becomes(&running.node, Ok(())).await;
    }
    let mut numbers = [0, 1, 2];
    numbers.sort_by_key(|number| *number != leader);
    (cluster, numbers)
}

async fn becomes(node: &RaftNode, readiness: Result<(), NotReady>) {
    wait("the readiness", || {
        (node.check_ready() == readiness).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_restarted_server_is_not_ready_until_it_hears_from_a_leader() {
    let (mut cluster, [leader, other, restarted]) = cluster().await;
    for number in [restarted, other, leader] {
        cluster.kill(number);
    }

    cluster.start(&[restarted]).await;

    let node = cluster.running[&restarted].node.clone();
    assert_eq!(node.check_ready(), Err(NotReady::NoLeader));
    cluster.start(&[other]).await;
    becomes(&node, Ok(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn one_slow_follower_is_not_ready_delays_nobody_and_gets_no_handover() {
    let (cluster, numbers) = cluster().await;
    let [leader, current, slow] = numbers.map(|number| cluster.running[&number].node.clone());
    let hanging = slow.parts().store.lock_writer().await;

    applies(&current, cluster.write(0..10).await).await;

    becomes(&slow, Err(NotReady::Behind)).await;
    wait("no delay", || leader.write_delay().is_zero().then_some(())).await;
    assert_eq!(
        leader.successor().map(|member| member.id),
        Some(current.state().own_id)
    );
    drop(hanging);
    becomes(&slow, Ok(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn every_server_delays_bulk_writes_until_one_follower_is_current() {
    let (cluster, numbers) = cluster().await;
    let nodes = numbers.map(|number| cluster.running[&number].node.clone());
    let delays = || nodes.iter().map(RaftNode::write_delay);
    let hanging = nodes[1].parts().store.lock_writer().await;
    let _hanging_too = nodes[2].parts().store.lock_writer().await;

    cluster.write(0..1).await;

    wait("a delay", || {
        delays().min().filter(|delay| !delay.is_zero())
    })
    .await;
    assert_eq!(nodes[0].check_ready(), Ok(()));
    drop(hanging);
    wait("no delay", || delays().max().filter(Duration::is_zero)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_that_is_elected_for_its_log_passes_leadership_to_a_current_one() {
    let (mut cluster, numbers) = cluster().await;
    let [leader, current, slow] = numbers.map(|number| cluster.running[&number].node.clone());
    let _hanging = slow.parts().store.lock_writer().await;
    applies(&current, cluster.write(0..10).await).await;
    let [first, second, _] = numbers.map(|number| cluster.servers[number].clone());
    cluster.networks[&first.name].set_refusing(&second.peer_address, true);
    cluster.networks[&second.name].reset_accepted();
    let last = leader.propose(create(10)).await.expect("committed");
    assert!(
        current.applied() < last.outcome.revision,
        "its log is shorter"
    );

    cluster.kill(numbers[0]);

    wait("the handover", || current.state().leads().then_some(())).await;
    cluster.write(11..12).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn leadership_does_not_make_a_slow_server_ready() {
    let (cluster, numbers) = cluster().await;
    let [leader, _, slow] = numbers.map(|number| cluster.running[&number].node.clone());
    let _hanging = slow.parts().store.lock_writer().await;
    cluster.write(0..1).await;
    becomes(&slow, Err(NotReady::Behind)).await;

    let transfer = leader.transfer_leadership(Some(&slow.config().own.name));
    transfer.await.expect("handed over");

    wait("its election", || slow.state().leads().then_some(())).await;
    assert_eq!(slow.check_ready(), Err(NotReady::Behind));
}

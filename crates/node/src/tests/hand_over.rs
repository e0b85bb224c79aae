//! Tests that a leader hands over leadership although the network fails for a moment.
//!
//! The leader's lease is so long that only the handover can cause an election within it.

use std::{sync::mpsc, time::Duration};

use super::harness::{TestCluster, create, wait};
use crate::{RaftNode, Timing};

/// Time for which the next leader is unreachable in this test. The leader sends two requests to
/// take over in this time. A handover may take 3 s.
const AWAY: Duration = Duration::from_millis(900);

/// Starts a cluster, and returns it with its leader and a follower.
async fn cluster() -> (TestCluster, (usize, RaftNode), (usize, RaftNode)) {
    let mut cluster = TestCluster::new(3).await;
    cluster.has_own_threads = true;
    cluster.timing = Timing {
        heartbeat_ms: 60,
        election_min_ms: 400,
        election_max_ms: 4000,
    };
    cluster.start(&[0, 1, 2]).await;
    let (leading, leader) = cluster.leader().await;
    cluster.write(0..10).await;
    let follower = cluster
        .running
        .iter()
        .find(|(number, _)| **number != leading);
    let follower = follower.map(|(number, server)| (*number, server.node.clone()));
    (
        cluster,
        (leading, leader),
        follower.expect("another server"),
    )
}

fn name(cluster: &TestCluster, number: usize) -> String {
    cluster.servers[number].name.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_request_to_take_over_is_repeated_until_it_arrives() {
    let (cluster, (leading, leader), (next, follower)) = cluster().await;
    let network = cluster.networks[&name(&cluster, leading)].clone();
    let address = cluster.servers[next].peer_address.clone();
    network.set_refusing(&address, true);
    cluster.networks[&name(&cluster, next)].reset_accepted();
    let back = tokio::spawn(async move {
        // This sleep is the duration of the simulated network outage, not a wait for an event.
        tokio::time::sleep(AWAY).await;
        network.set_refusing(&address, false);
    });
    let state = leader.state();
    let to = state.member(follower.state().own_id).expect("a member");
    assert_eq!(leader.hand_over(to).await, Some(to.id));
    back.await.expect("the network came back");
    cluster.write(10..20).await;
    assert!(follower.state().leads());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_transfer_to_a_stopped_server_causes_no_election() {
    let (mut cluster, (_, leader), (next, _)) = cluster().await;
    let term = leader.state().term;
    cluster.kill(next);
    let to = name(&cluster, next);
    let error = leader.transfer_leadership(Some(&to)).await;
    let error = error.expect_err("it is stopped").to_string();
    let expected = format!("cannot transfer leadership: {to} does not answer");
    assert!(error.starts_with(&expected), "{error}");
    cluster.write(10..20).await;
    assert_eq!(leader.state().term, term);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_leader_that_applies_nothing_hands_over() {
    let (cluster, (_, leader), _) = cluster().await;
    let hanging = leader.parts().store.lock_writer().await;
    leader
        .propose(create(10))
        .await
        .expect_err("it is not applied");

    wait_for_hand_over(&leader).await;
    cluster.write(11..20).await;

    drop(hanging);
    wait("the end of the stall", || {
        (!leader.is_stalled()).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_leader_whose_thread_for_clients_hangs_hands_over() {
    let (cluster, (_, leader), _) = cluster().await;
    let (hanging, ended) = mpsc::channel::<()>();
    let thread = leader.parts().threads.connection_runtime();
    thread.spawn(async move { ended.recv() });

    wait_for_hand_over(&leader).await;
    cluster.write(10..20).await;

    drop(hanging);
    wait("the end of the stall", || {
        (!leader.is_stalled()).then_some(())
    })
    .await;
}

async fn wait_for_hand_over(stalled: &RaftNode) {
    wait("another leader", || {
        let state = stalled.state();
        (stalled.is_stalled() && state.leader.is_some() && !state.leads()).then_some(())
    })
    .await;
}

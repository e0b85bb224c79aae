//! Tests of the detection of a dead leader, and of events that must not count as its death.
//!
//! The leader's lease is so long that only a detected death can cause an election within it.

use std::{io::ErrorKind, time::Duration};

use quorid_runtime::seams::Network as _;
use tokio::time::Instant;

use super::harness::{TestCluster, wait};
use crate::{RaftNode, Timing};

const LEASE: Duration = Duration::from_secs(12);

async fn cluster(size: usize) -> TestCluster {
    let timing = Timing {
        heartbeat_ms: 60,
        election_min_ms: 6000,
        election_max_ms: 12_000,
    };
    let cluster = TestCluster::started(size, timing).await;
    // A heartbeat can name the leader before the first log entry brings its address. Until then, a
    // follower has no port to probe.
    cluster.all_at(cluster.write(1000..1001).await).await;
    cluster
}

fn term(node: &RaftNode) -> u64 {
    node.state().term
}

fn deaths(node: &RaftNode) -> u64 {
    node.status().expect("a status").leader_deaths
}

fn probes(node: &RaftNode) -> u64 {
    node.status().expect("a status").leader_probes
}

/// The servers other than the leader, by their numbers in the test cluster.
fn followers(cluster: &TestCluster, leader: usize) -> Vec<(usize, RaftNode)> {
    let running = cluster.running.iter().filter(|(n, _)| **n != leader);
    running
        .map(|(n, server)| (*n, server.node.clone()))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_new_term_begins_before_the_lease_of_a_leader_whose_process_ends_is_over() {
    for size in [3, 5] {
        let mut cluster = cluster(size).await;
        let (first, leader) = cluster.leader().await;
        cluster.write(0..20).await;
        let before = term(&leader);

        let killed = Instant::now();
        cluster.kill(first);
        let others = followers(&cluster, first);
        let has_begun = || {
            others
                .iter()
                .any(|(_, node)| term(node) > before)
                .then_some(())
        };
        wait("a new term", has_begun).await;
        let took = killed.elapsed();
        // On a busy machine, two followers may split the votes of this term. Then a random time-out
        // elects the leader.
        let (_, second) = cluster.leader().await;

        assert!(term(&second) > before);
        assert!(took < LEASE, "{size} servers: {took:?}");
        let seen = others.iter().map(|(_, node)| deaths(node)).sum::<u64>();
        // A term begins only if a majority of the voters has detected the leader's death.
        assert!(seen > (size / 2) as u64, "{size} servers: {seen}");
        cluster.write(20..40).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn followers_keep_connections_for_votes_heartbeats_and_entries_to_each_other() {
    let cluster = cluster(3).await;
    let (leader, _) = cluster.leader().await;
    let [one, other] = [1, 2].map(|step| &cluster.servers[(leader + step) % 3]);
    for (from, to) in [(one, other), (other, one)] {
        let open = || cluster.networks[&from.name].open_to(&to.peer_address);
        wait("three connections", || (open() >= 3).then_some(())).await;
    }
}

// The test resets the connections of a running leader, as proxies and NAT devices do.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_living_leader_whose_connections_are_reset_leads_on_in_its_term() {
    let cluster = cluster(3).await;
    let (number, leader) = cluster.leader().await;
    let before = term(&leader);
    for round in 1..=5 {
        for (follower, node) in followers(&cluster, number) {
            let probed = probes(&node);
            let network = &cluster.networks[&cluster.servers[follower].name];
            assert!(network.reset_accepted() > 0, "round {round}");
            wait("the leader's port to be probed", || {
                (probes(&node) > probed).then_some(())
            })
            .await;
        }
        let revision = cluster.write(round * 10..round * 10 + 10).await;
        cluster.all_at(revision).await;
    }
    for running in cluster.running.values() {
        let state = running.node.state();
        assert_eq!((state.term, state.leader), (before, leader.state().leader));
        assert_eq!(deaths(&running.node), 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_port_that_refuses_for_a_moment_is_no_death_while_the_connections_are_open() {
    let cluster = cluster(3).await;
    let (number, leader) = cluster.leader().await;
    let before = term(&leader);
    let address = cluster.servers[number].peer_address.clone();
    for (follower, _) in followers(&cluster, number) {
        let network = &cluster.networks[&cluster.servers[follower].name];
        network.set_refusing(&address, true);
        let refused = network.connect(&address).await.map(drop);
        assert_eq!(
            refused.map_err(|error| error.kind()),
            Err(ErrorKind::ConnectionRefused)
        );
    }
    let revision = cluster.write(0..20).await;
    cluster.all_at(revision).await;
    for (follower, node) in followers(&cluster, number) {
        let network = &cluster.networks[&cluster.servers[follower].name];
        network.set_refusing(&address, false);
        assert_eq!((term(&node), deaths(&node)), (before, 0));
    }
    assert_eq!(term(&leader), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_voter_that_has_not_detected_the_death_prevents_an_election() {
    let cluster = cluster(3).await;
    let (number, leader) = cluster.leader().await;
    let before = term(&leader);
    cluster.write(0..10).await;
    let address = cluster.servers[number].peer_address.clone();
    let (follower, mistaken) = followers(&cluster, number).swap_remove(0);
    let network = &cluster.networks[&cluster.servers[follower].name];
    network.set_refusing(&address, true);
    assert!(network.reset_accepted() > 0);
    wait("the follower to take the leader for dead", || {
        (deaths(&mistaken) > 0).then_some(())
    })
    .await;

    let revision = cluster.write(10..30).await;
    cluster.all_at(revision).await;
    for running in cluster.running.values() {
        let state = running.node.state();
        assert_eq!((state.term, state.leader), (before, leader.state().leader));
    }
}

//! Tests of heartbeats to a real server over TLS: the server's checks when a stream opens, and a
//! stream that breaks.

use std::{sync::Arc, time::Duration};

use openraft::{
    errors::RPCError,
    network::{RPCOption, RaftNetworkFactory as _, v2::RaftNetworkV2 as _},
    raft::AppendError,
};
use quorid_storage::StoredRaftVote;
use tokio::time::{Instant, sleep};

use super::harness::{DEADLINE, TestCluster, wait};
use crate::{
    membership::member_registry::{DurableProgress, MemberRegistry, OwnIdentity},
    peer::{
        network::{PeerClientFactory, RaftPeerClient, RaftRpcError},
        wire,
    },
    types::{RaftAppendRequest, RaftMember, RaftStreamAppendResult},
};

const PATIENCE: Duration = Duration::from_secs(10);

/// Starts a cluster of two servers. Also returns the numbers of the leader and of the follower.
async fn two() -> (TestCluster, usize, usize) {
    let mut cluster = TestCluster::new(2).await;
    cluster.start(&[0, 1]).await;
    let (leader, _) = cluster.leader().await;
    // A server checks senders only after its membership is committed, which follows the election.
    wait("the leader to know that it is a member", || {
        cluster.roll(leader).is_member().then_some(())
    })
    .await;
    (cluster, leader, 1 - leader)
}

/// Creates a client that sends heartbeats to the leader, in the name of the other server.
async fn heartbeats(
    cluster: &TestCluster,
    leader: usize,
    mut network: PeerClientFactory,
) -> RaftPeerClient {
    let member = RaftMember {
        server: cluster.servers[leader].clone(),
        ..RaftMember::default()
    };
    network.new_heartbeat_client(id(leader), &member).await
}

fn id(number: usize) -> u64 {
    number as u64 + 1
}

/// Sends a heartbeat of an old leader, from an earlier term.
async fn ask(
    connection: &mut RaftPeerClient,
    candidate: u64,
) -> Result<RaftStreamAppendResult, RaftRpcError> {
    let request = RaftAppendRequest {
        vote: wire::vote(StoredRaftVote {
            term: 0,
            candidate,
            committed: true,
        }),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    };
    let option = RPCOption::new(PATIENCE);
    connection.append_entries(request, option).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_stream_of_heartbeats_survives_refusals_and_is_reopened_after_an_error() {
    let (cluster, leader, other) = two().await;
    let network = cluster.peer_network(other, PATIENCE);
    let mut connection = heartbeats(&cluster, leader, network).await;
    for _ in 0..10 {
        let outcome = ask(&mut connection, id(other)).await.expect("an answer");
        assert!(matches!(outcome, Err(AppendError::HigherVote(_))));
    }

    let name = &cluster.servers[leader].name;
    assert!(cluster.networks[name].reset_accepted() > 0, "connections");
    let until = Instant::now() + DEADLINE;
    loop {
        match ask(&mut connection, id(other)).await {
            Ok(_) => break,
            Err(RPCError::Unreachable(why)) => assert!(Instant::now() < until, "{why}"),
            Err(other) => panic!("{other}"),
        }
        sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn heartbeats_of_unknown_servers_and_for_another_leader_are_refused() {
    let (cluster, leader, other) = two().await;
    let cluster_id = cluster.running[&leader].node.state().cluster_id.clone();
    let foreign = "97c3d893-8b2e-4291-bd9c-a6c94d4b3fe8";
    let cases = [
        (foreign, id(other), id(other), "belongs to cluster"),
        (&cluster_id, 7, 7, "it is not a member of the cluster"),
        (&cluster_id, id(other), 7, "sent the vote of server 7"),
        (
            &cluster_id,
            id(other),
            id(leader),
            "sent the vote of server",
        ),
    ];
    for (cluster_id, from, candidate, why) in cases {
        let roll = MemberRegistry::new(1, None);
        roll.begin(OwnIdentity {
            cluster_id: cluster_id.to_owned(),
            id: from,
            server: cluster.servers[other].clone(),
            starts: u64::MAX,
            durable: Box::new(|| DurableProgress {
                term: u64::MAX,
                last_index: u64::MAX,
                ..DurableProgress::default()
            }),
        });
        let network = cluster.peer_network_of(other, Arc::new(roll), PATIENCE);
        let mut connection = heartbeats(&cluster, leader, network).await;
        let error = ask(&mut connection, candidate).await.expect_err(why);
        assert!(error.to_string().contains(why), "{error}");
    }
}

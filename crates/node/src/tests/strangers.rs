//! Tests of servers that have a certificate of the cluster but are no members, and of messages that
//! members may not send.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream};
use quorid_net::named_server::NamedServer;
use quorid_state::proto as state;
use quorid_storage::StoredRaftVote;
use tonic::{Code, Status};

use super::harness::{TestCluster, wait};
use crate::{
    membership::member_registry::{DurableProgress, MemberRegistry, OwnIdentity},
    peer::{
        network::PeerGrpcClient,
        wire::{self, proto},
    },
};

const PATIENCE: Duration = Duration::from_secs(10);

/// Starts a cluster of three servers. Also returns a fourth server, which has a certificate but is
/// no member.
async fn three_and_a_stranger() -> (TestCluster, NamedServer) {
    let mut cluster = TestCluster::new(4).await;
    let stranger = cluster.servers.pop().expect("four servers");
    cluster.start(&[0, 1, 2]).await;
    (cluster, stranger)
}

/// Creates the Raft vote of a candidate that was elected leader in this term.
fn vote(term: u64, candidate: u64) -> Option<state::Vote> {
    let vote = StoredRaftVote {
        term,
        candidate,
        committed: true,
    };
    Some(wire::vote_message(&wire::vote(vote)))
}

fn vote_request(term: u64, candidate: u64) -> proto::VoteRequest {
    proto::VoteRequest {
        vote: vote(term, candidate),
        last_log_id: Some(state::LogId {
            term,
            index: u64::MAX,
        }),
        leadership_transfer: true,
    }
}

/// Sends one request of each server-to-server message type, and returns the error that each gets.
async fn every_message(client: &mut PeerGrpcClient, from: u64) -> Vec<(&'static str, Status)> {
    async fn first<T>(
        answers: Result<tonic::Response<tonic::Streaming<T>>, Status>,
    ) -> Option<Status> {
        match answers {
            Ok(answers) => answers.into_inner().next().await?.err(),
            Err(status) => Some(status),
        }
    }
    let vote = vote(u64::MAX, from);
    let append = proto::AppendRequest {
        vote,
        ..proto::AppendRequest::default()
    };
    let heartbeat = proto::HeartbeatRequest {
        vote,
        ..proto::HeartbeatRequest::default()
    };
    let barrier = proto::BarrierRequest { id: 1, vote };
    let transfer = proto::TransferLeaderRequest {
        from_leader: vote,
        to: from,
        last_log_id: None,
    };
    let once = |request| stream::iter([request]);
    let answers = [
        (
            "append",
            first(client.append_stream(once(append)).await).await,
        ),
        (
            "heartbeat",
            first(client.heartbeats(stream::iter([heartbeat])).await).await,
        ),
        (
            "barrier",
            first(client.barriers(stream::iter([barrier])).await).await,
        ),
        (
            "pre-vote",
            client.pre_vote(vote_request(u64::MAX, from)).await.err(),
        ),
        (
            "vote",
            client.vote(vote_request(u64::MAX, from)).await.err(),
        ),
        ("transfer", client.transfer_leader(transfer).await.err()),
        (
            "snapshot",
            client.install_snapshot(stream::empty()).await.err(),
        ),
        (
            "state",
            first(client.fetch_snapshot(proto::FetchSnapshotRequest {}).await).await,
        ),
        (
            "sum",
            client
                .row_sum(proto::RowSumRequest { index: 1 })
                .await
                .err(),
        ),
        (
            "call",
            client.forward(proto::ForwardRequest::default()).await.err(),
        ),
        ("clock", client.clock(proto::ClockRequest {}).await.err()),
        ("room", client.room(proto::RoomRequest {}).await.err()),
        (
            "description",
            client.describe(proto::DescribeRequest {}).await.err(),
        ),
        (
            "secret",
            client
                .store_secret(proto::StoreSecretRequest::default())
                .await
                .err(),
        ),
        (
            "question for a secret",
            client
                .fetch_secret(proto::FetchSecretRequest::default())
                .await
                .err(),
        ),
    ];
    let refused = |(kind, status): (&'static str, Option<Status>)| {
        let status = status.unwrap_or_else(|| panic!("{kind} is answered"));
        (kind, status)
    };
    answers.into_iter().map(refused).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_with_a_certificate_alone_is_no_member() {
    let (mut cluster, stranger) = three_and_a_stranger().await;
    let (number, leader) = cluster.leader().await;
    let term = leader.state().term;
    let revision = cluster.write(0..20).await;
    cluster.all_at(revision).await;
    wait("the second server to know that it is a member", || {
        cluster.roll(1).is_member().then_some(())
    })
    .await;
    cluster.servers.push(stranger);
    for (id, why) in [(9, "it is not a member"), (1, "is named s1")] {
        let roll = MemberRegistry::new(1, None);
        roll.begin(OwnIdentity {
            cluster_id: leader.state().cluster_id.clone(),
            id,
            server: cluster.servers[3].clone(),
            starts: u64::MAX,
            durable: Box::new(DurableProgress::default),
        });
        let network = cluster.peer_network_of(3, Arc::new(roll), PATIENCE);
        let mut client = network.client(2, &cluster.servers[1]);
        for (kind, status) in every_message(&mut client, id).await {
            assert_eq!(status.code(), Code::FailedPrecondition, "{kind}: {status}");
            assert!(status.message().contains(why), "{kind}: {status}");
        }
    }
    cluster.write(20..40).await;
    assert_eq!(leader.state().term, term);
    assert_eq!(cluster.leader().await.0, number);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_member_cannot_exhaust_the_terms_or_append_invalid_commands() {
    let (cluster, _) = three_and_a_stranger().await;
    let (number, leader) = cluster.leader().await;
    let revision = cluster.write(0..20).await;
    cluster.all_at(revision).await;
    let term = leader.state().term;
    let follower = (number + 1) % 3;
    let (leads, follows) = (number as u64 + 1, follower as u64 + 1);

    let network = cluster.peer_network(follower, PATIENCE);
    let mut client = network.client(leads, &cluster.servers[number]);
    let request = vote_request(u64::MAX, follows);
    let status = client.vote(request).await.expect_err("refused");
    assert!(status.message().contains("sent a vote of term"), "{status}");

    let network = cluster.peer_network(number, PATIENCE);
    let mut client = network.client(follows, &cluster.servers[follower]);
    let last = cluster.running[&follower].node.status().expect("a status");
    let at = |index| Some(state::LogId { term, index });
    let append = proto::AppendRequest {
        vote: vote(term, leads),
        prev_log_id: at(last.last_log),
        entries: vec![state::Entry {
            log_id: at(last.last_log + 1),
            payload: Some(state::entry::Payload::Command(vec![0xff; 9].into())),
        }],
        leader_commit: None,
    };
    let answers = client.append_stream(stream::iter([append])).await;
    let answers: Vec<_> = answers.expect("a stream").into_inner().collect().await;
    assert!(answers.is_empty(), "{answers:?}");

    let revision = cluster.write(20..40).await;
    cluster.all_at(revision).await;
    assert_eq!(leader.state().term, term);
}

//! Tests of read barriers, by which a leader asks voters before a linearizable read whether it
//! still leads. Some voters do not answer.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorid_storage::StoredRaftVote;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::harness::{TestCluster, create};
use crate::{
    peer::wire::{self, proto},
    reads::read_barrier::Witness,
};

const PATIENCE: Duration = Duration::from_secs(10);

/// Sends read barrier requests from the follower to the leader of a cluster of two, on one stream,
/// and returns the answers.
async fn answers(
    cluster: &TestCluster,
    questions: Vec<proto::BarrierRequest>,
) -> Vec<Result<proto::BarrierResponse, Status>> {
    let (first, leader) = cluster.leader().await;
    let network = cluster.peer_network(1 - first, PATIENCE);
    let mut client = network.client(leader.state().own_id, &cluster.servers[first]);
    let opened = client.barriers(stream::iter(questions)).await;
    opened.expect("a stream").into_inner().collect().await
}

fn question(id: u64, term: u64, candidate: u64) -> proto::BarrierRequest {
    let vote = wire::vote(StoredRaftVote {
        term,
        candidate,
        committed: true,
    });
    proto::BarrierRequest {
        id,
        vote: Some(wire::vote_message(&vote)),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_voter_confirms_only_the_last_vote_that_it_gave() {
    let mut cluster = TestCluster::new(2).await;
    cluster.start(&[0, 1]).await;
    let (_, leader) = cluster.leader().await;
    let (term, this) = (leader.state().term, leader.state().own_id);
    let cases = [
        (question(1, term, this), true),
        (question(2, term - 1, this), false),
        (question(4, term, 3 - this), false),
        (question(5, term + 1, this), false),
        (question(6, term, this), true),
    ];
    let answers = answers(
        &cluster,
        cases.iter().map(|(question, _)| *question).collect(),
    )
    .await;
    let answers: Vec<_> = answers
        .into_iter()
        .map(|answer| answer.expect("an answer"))
        .map(|answer| (answer.id, answer.held))
        .collect();
    assert_eq!(answers, cases.map(|(question, held)| (question.id, held)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_question_without_a_vote_ends_the_stream_with_the_reason() {
    let mut cluster = TestCluster::new(2).await;
    cluster.start(&[0, 1]).await;
    let nothing = proto::BarrierRequest { id: 1, vote: None };
    let answers = answers(&cluster, vec![nothing, question(2, 1, 1)]).await;
    let error = answers[0].as_ref().expect_err("nothing to answer");
    assert_eq!(error.code(), Code::InvalidArgument, "{error}");
    assert_eq!(answers.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_leader_serves_reads_while_any_majority_answers() {
    // The leader may ask either of the other two voters first, so the test silences each of them
    // once.
    for mute in [0, 1] {
        let mut cluster = TestCluster::new(3).await;
        cluster.start(&[0, 1, 2]).await;
        let (first, leader) = cluster.leader().await;
        leader.read_barrier().await.expect("all answer");
        let others: Vec<_> = (0..3).filter(|number| *number != first).collect();
        cluster.networks[&cluster.servers[others[mute]].name].fall_mute();
        for _ in 0..20 {
            leader.read_barrier().await.expect("one other answers");
        }
        // The threads of a killed server end in the background, and could still answer.
        cluster.networks[&cluster.servers[others[1 - mute]].name].fall_mute();
        cluster.kill(others[1 - mute]);
        let alone = leader.inner.barrier.pass().await;
        assert!(alone.is_err(), "nobody answers");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_change_that_was_visible_on_a_follower_is_visible_on_the_leader() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (first, leader) = cluster.leader().await;
    let follower = cluster.running[&((first + 1) % 3)].node.clone();
    let before = cluster.write(0..1).await;
    cluster.all_at(before).await;
    // The test holds this lock, which keeps the leader from applying committed entries, as a
    // checkpoint does.
    let turn = leader.parts().store.lock_writer().await;
    let writer = leader.clone();
    let write = tokio::spawn(async move { writer.propose(create(1)).await });
    follower.wait_beyond(before).await.expect("it follows");
    let reader = leader.clone();
    let mut read = tokio::spawn(async move { reader.read_barrier().await });
    let early = timeout(Duration::from_millis(100), &mut read).await;
    assert!(early.is_err(), "the change is not to be seen here yet");
    drop(turn);
    read.await.expect("no panic").expect("a barrier");
    let seen = leader.read().expect("a view").revision().expect("one");
    assert!(seen > before);
    write.await.expect("no panic").expect("written");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_voter_that_sends_its_vote_for_the_leader_saves_the_round() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    cluster.write(0..1).await;
    let (first, leader) = cluster.leader().await;
    leader.read_barrier().await.expect("all answer");
    let term = leader.state().term;
    let candidate = leader.state().own_id;
    for other in [1, 2] {
        cluster.kill_and_wait((first + other) % 3).await;
    }
    let passes = async |server, term| {
        let vote = wire::vote(StoredRaftVote {
            term,
            candidate,
            committed: true,
        });
        leader
            .inner
            .barrier
            .pass_with(Some(Witness { server, vote }))
            .await
            .is_ok()
    };

    let voter = candidate % 3 + 1;
    assert!(passes(voter, term).await);
    let refused = tokio::join!(
        passes(voter, term + 1),
        passes(candidate, term),
        passes(4, term)
    );
    assert_eq!(refused, (false, false, false));
}

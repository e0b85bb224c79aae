//! Tests of received heartbeats. The test acts as the leader and as the follower's Raft engine, and decides when the
//! engine answers.

use std::{collections::VecDeque, pin::Pin};

use quorid_storage::{RaftLogPosition, StoredRaftVote};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;

use super::*;

type TestAppendEntriesResult = Result<AppendEntriesResponse<TypeConfig>, Status>;
type TestFollowerHeartbeatResult = Result<proto::HeartbeatResponse, Status>;

/// A follower, and the leader's end of the heartbeat stream to it.
struct HeartbeatTestFollower {
    requests: mpsc::Sender<Result<proto::HeartbeatRequest, Status>>,
    answers: Pin<Box<dyn Stream<Item = TestFollowerHeartbeatResult>>>,
    appends: mpsc::Receiver<(RaftAppendRequest, oneshot::Sender<TestAppendEntriesResult>)>,
    /// Append requests that the Raft engine has received and not answered yet.
    under_way: VecDeque<oneshot::Sender<TestAppendEntriesResult>>,
}

impl HeartbeatTestFollower {
    fn new() -> Self {
        let (requests, sent) = mpsc::channel(8);
        let (ask, appends) = mpsc::channel(8);
        let answers = answers(ReceiverStream::new(sent), move |request| {
            let ask = ask.clone();
            async move {
                let (tell, told) = oneshot::channel();
                ask.send((request, tell)).await.expect("the engine runs");
                told.await.expect("the engine answers")
            }
        });
        Self {
            requests,
            answers: answers.boxed(),
            appends,
            under_way: VecDeque::new(),
        }
    }

    /// Sends a heartbeat from the leader to the follower.
    fn send(&self, id: u64) {
        let message = wire::heartbeat_message(id, &heartbeat(id));
        self.requests.try_send(Ok(message)).expect("room");
    }

    /// Returns the next answer on the heartbeat stream, if there is one now. Also passes new heartbeats to the
    /// follower's Raft engine.
    fn answer(&mut self) -> Option<Option<TestFollowerHeartbeatResult>> {
        let answer = self.answers.next().now_or_never();
        while let Ok((request, tell)) = self.appends.try_recv() {
            let id = request.leader_commit.expect("something").index;
            let (came, sent) = (&request, &heartbeat(id));
            assert_eq!(
                wire::heartbeat_message(id, came),
                wire::heartbeat_message(id, sent)
            );
            self.under_way.push_back(tell);
        }
        answer
    }

    /// Answers the oldest append request in place of the Raft engine.
    fn engine_answers(&mut self, appended: TestAppendEntriesResult) {
        let tell = self.under_way.pop_front().expect("it was asked");
        // An error means that the follower does not wait for the engine's answer any more.
        drop(tell.send(appended));
    }
}

fn log_id(index: u64) -> RaftLogId {
    wire::log_id(RaftLogPosition { term: 1, index })
}

/// A heartbeat that the test recognizes by its commit index.
fn heartbeat(committed: u64) -> RaftAppendRequest {
    RaftAppendRequest {
        vote: wire::vote(StoredRaftVote {
            term: 1,
            candidate: 1,
            committed: true,
        }),
        prev_log_id: Some(log_id(5)),
        entries: Vec::new(),
        leader_commit: Some(log_id(committed)),
    }
}

#[test]
fn each_outcome_is_answered_with_the_id_of_its_request() {
    let higher = wire::vote(StoredRaftVote {
        term: 2,
        candidate: 3,
        committed: false,
    });
    let cases = [
        (AppendEntriesResponse::Success, Ok(Some(log_id(5)))),
        (
            AppendEntriesResponse::Conflict,
            Err(StreamAppendError::Conflict(log_id(5))),
        ),
        (
            AppendEntriesResponse::HigherVote(higher),
            Err(StreamAppendError::HigherVote(higher)),
        ),
        // The heartbeat stream stays open after a refused heartbeat.
        (AppendEntriesResponse::Success, Ok(Some(log_id(5)))),
    ];
    let mut follower = HeartbeatTestFollower::new();
    for (id, (appended, outcome)) in (1..).zip(cases) {
        follower.send(id);
        assert!(
            follower.answer().is_none(),
            "the engine has not answered yet"
        );
        follower.engine_answers(Ok(appended));
        let answer = follower.answer().expect("an answer").expect("no end");
        let expected = wire::heartbeat_outcome_message(id, outcome);
        assert_eq!(answer.expect("no error"), expected);
    }
}

// A slow disk must not prevent heartbeats from reaching the Raft engine.
#[test]
fn a_heartbeat_that_waits_for_the_disk_delays_no_other() {
    let mut follower = HeartbeatTestFollower::new();
    for id in 1..=100 {
        follower.send(id);
        assert!(follower.answer().is_none());
    }
    assert_eq!(
        follower.under_way.len(),
        100,
        "the engine has received each"
    );
    for _ in 1..=100 {
        follower.engine_answers(Ok(AppendEntriesResponse::Success));
    }
    let answer = follower.answer().expect("an answer").expect("no end");
    assert_eq!(
        answer.expect("no error").id,
        100,
        "only the last one is answered"
    );
    assert!(
        follower.answer().is_none(),
        "the earlier ones are not answered"
    );
}

#[test]
fn a_malformed_heartbeat_ends_the_stream_with_the_reason() {
    let mut follower = HeartbeatTestFollower::new();
    let message = proto::HeartbeatRequest {
        vote: None,
        ..wire::heartbeat_message(1, &heartbeat(1))
    };
    follower.requests.try_send(Ok(message)).expect("room");
    let status = follower.answer().expect("an end").expect("a status");
    let status = status.expect_err("an error");
    assert_eq!(status.code(), Code::InvalidArgument);
    assert_eq!(status.message(), "malformed vote");
    assert!(matches!(follower.answer(), Some(None)));
    assert!(follower.under_way.is_empty(), "the engine received nothing");
}

#[test]
fn a_stream_ends_with_its_leader_and_with_the_engine() {
    let mut follower = HeartbeatTestFollower::new();
    follower.requests = mpsc::channel(1).0;
    assert!(matches!(follower.answer(), Some(None)));

    let mut follower = HeartbeatTestFollower::new();
    let broken = Err(Status::unknown("connection reset"));
    follower.requests.try_send(broken).expect("room");
    assert!(matches!(follower.answer(), Some(Some(Err(_)))));
    assert!(matches!(follower.answer(), Some(None)));

    let mut follower = HeartbeatTestFollower::new();
    follower.send(1);
    assert!(follower.answer().is_none());
    follower.engine_answers(Err(Status::unavailable("it has stopped")));
    let status = follower.answer().expect("an end").expect("a status");
    assert_eq!(status.expect_err("an error").code(), Code::Unavailable);
    assert!(matches!(follower.answer(), Some(None)));
}

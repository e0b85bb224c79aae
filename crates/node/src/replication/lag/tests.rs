use quorid_storage::{RaftLogPosition, StoredRaftVote};
use tokio::time::advance;

use super::{followers::FollowerLags, *};
use crate::{RaftTimingPreset, peer::wire};

const TERM: u64 = 7;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn hear(tracker: &LagTracker, term: u64, index: u64) {
    let leader = wire::vote(StoredRaftVote {
        term: TERM,
        candidate: 1,
        committed: true,
    });
    tracker.record_leader_message();
    tracker.record_commit(&leader, Some(wire::log_id(RaftLogPosition { term, index })));
}

fn started_at(applied: u64) -> LagTracker {
    let tracker = LagTracker::new(RaftTimingPreset::Lan.timing());
    tracker.record_applied(applied);
    tracker
}

#[tokio::test(start_paused = true)]
async fn a_started_server_must_apply_a_commit_of_the_leaders_term() {
    let tracker = started_at(10);
    assert!(!tracker.has_contact() && !tracker.keeps_up());
    hear(&tracker, TERM - 1, 10);
    assert!(tracker.has_contact() && !tracker.keeps_up());
    hear(&tracker, TERM, 30);
    tracker.record_applied(29);
    assert!(!tracker.keeps_up() && !tracker.lag().is_current());
    tracker.record_applied(30);
    assert!(tracker.keeps_up() && tracker.lag().is_current());
}

#[tokio::test(start_paused = true)]
async fn readiness_is_lost_and_regained_at_different_lags() {
    let tracker = started_at(0);
    for index in 0..=6 {
        assert_eq!(tracker.keeps_up(), index > 0);
        hear(&tracker, TERM, index);
        advance(ms(400)).await;
    }
    for (applied, lag_ms, keeps_up) in [(0, 2400, false), (4, 800, false), (5, 400, true)] {
        tracker.record_applied(applied);
        assert_eq!(tracker.lag().time, ms(lag_ms));
        assert_eq!(tracker.lag().entries, 6 - applied);
        assert_eq!(tracker.keeps_up(), keeps_up);
    }
}

#[tokio::test(start_paused = true)]
async fn an_election_keeps_a_server_ready_but_a_partition_does_not() {
    for (silence_ms, stays_ready) in [(1000, true), (1400, false)] {
        let tracker = started_at(10);
        hear(&tracker, TERM, 10);
        advance(ms(silence_ms)).await;
        assert_eq!(tracker.has_contact(), stays_ready);
        hear(&tracker, TERM, 11);
        assert_eq!(tracker.keeps_up(), stays_ready);
    }
}

#[tokio::test(start_paused = true)]
async fn bulk_writes_wait_for_the_best_voter_that_responds() {
    let lag = |millis| Lag {
        time: ms(millis),
        ..Lag::default()
    };
    let followers = FollowerLags::new(ms(350));
    followers.record_leadership(Instant::now(), vec![1, 2, 3]);
    advance(ms(60_000)).await;
    let learner = 4;
    followers.record(learner, lag(0));
    followers.record(3, lag(60_000));
    for (best, delay_ms) in [(lag(100), 0), (lag(260), 10), (lag(30_000), 100)] {
        followers.record(2, best);
        assert_eq!(followers.write_delay(), ms(delay_ms), "{best:?}");
    }
    followers.forget(2);
    assert_eq!(followers.write_delay(), ms(100));
    advance(ms(350)).await;
    assert_eq!(followers.write_delay(), ms(0));
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_does_not_delay_its_first_writes() {
    let behind = Lag {
        time: ms(60_000),
        ..Lag::default()
    };
    let followers = FollowerLags::new(ms(350));
    followers.record_leadership(Instant::now(), vec![1, 2, 3]);
    for (step_ms, delay_ms) in [(100, 0), (160, 10), (2000, 100)] {
        advance(ms(step_ms)).await;
        followers.record(2, behind);
        assert_eq!(followers.write_delay(), ms(delay_ms));
    }
}

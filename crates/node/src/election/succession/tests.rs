use std::{collections::BTreeMap, sync::Arc};

use openraft::ServerState;
use quorid_net::named_server::NamedServer;
use quorid_storage::{RaftLogPosition, StoredRaftVote};
use tokio::time::advance;

use super::*;
use crate::{
    RaftTimingPreset,
    peer::wire,
    types::{RaftMember, RaftMembership, StoredMembership},
};

/// Raft metrics of server `id` while server 2 leads. Servers 1 to 3 are voters, and server 4 is a
/// learner.
fn metrics(id: u64) -> RaftServerMetrics<TypeConfig> {
    let member = |id: u64| {
        let server = NamedServer {
            name: format!("s{id}"),
            peer_address: format!("s{id}:7401"),
            client_address: format!("s{id}:7400"),
        };
        let level = Default::default();
        (id, RaftMember { server, level })
    };
    let members: BTreeMap<u64, RaftMember> = (1..=4).map(member).collect();
    let voters = BTreeSet::from([1, 2, 3]);
    let members = RaftMembership::new(vec![voters], members).expect("valid");
    let members = Arc::new(StoredMembership::new(None, members));
    RaftServerMetrics {
        id,
        vote: wire::vote(StoredRaftVote {
            term: 7,
            candidate: 2,
            committed: true,
        }),
        state: ServerState::Follower,
        current_leader: Some(2),
        last_leader_contact: None,
        membership_config: Arc::clone(&members),
        committed_membership_config: members,
    }
}

#[test]
fn followers_start_elections_in_the_order_of_their_ids() {
    for (id, turn) in [(1, 0), (3, 1)] {
        let leader = FollowedLeader::followed(&metrics(id)).expect("it follows s2");
        assert_eq!((leader.id, &*leader.name), (2, "s2"));
        assert_eq!(leader.address, "s2:7401");
        assert_eq!((leader.position, leader.successors), (turn, 2));
    }
}

#[test]
fn only_voters_with_a_current_leader_can_succeed_it() {
    let none = |metrics: &RaftServerMetrics<TypeConfig>| {
        assert_eq!(FollowedLeader::followed(metrics), None, "{metrics}");
    };
    // Only voters that follow the leader can succeed it: neither the leader itself (server 2) nor a
    // learner (server 4).
    none(&metrics(2));
    none(&metrics(4));
    // No server can succeed the leader while no leader is known or an election is running.
    let mut unled = metrics(1);
    unled.current_leader = None;
    none(&unled);
    let mut voting = metrics(1);
    voting.vote.committed = false;
    none(&voting);
}

#[test]
fn the_delay_between_elections_is_15_ms_and_two_round_trips_among_the_survivors() {
    let round_trips = RoundTrips::default();
    assert_eq!(election_delay(&round_trips, 3), Duration::from_millis(15));
    (0..10).for_each(|_| round_trips.record(2, Duration::from_millis(100)));
    assert_eq!(election_delay(&round_trips, 3), Duration::from_millis(215));
    assert_eq!(election_delay(&round_trips, 2), Duration::from_millis(15));
}

fn succession() -> Succession {
    Succession::new(RaftTimingPreset::Lan.timing(), Arc::default())
}

/// Whether a voter whose log ends at entry 10 grants a pre-vote that its engine would grant.
fn grants(voter: &Succession, is_later: bool, candidate_index: u64) -> bool {
    let log = |index| Some(wire::log_id(RaftLogPosition { term: 7, index }));
    let mut answer = VoteResponse::new(metrics(1).vote, log(10), true);
    voter.judge_pre_vote(is_later, log(candidate_index), &mut answer);
    answer.vote_granted
}

#[tokio::test(start_paused = true)]
async fn of_two_crossing_pre_votes_only_one_succeeds() {
    for (is_later, index, expected) in [(true, 10, false), (false, 10, true), (true, 11, true)] {
        let voter = succession();
        voter.turns.lock().claims_until = Some(Instant::now() + Duration::from_millis(350));
        assert_eq!(grants(&voter, is_later, index), expected);
        assert_eq!(voter.yields(), expected);

        advance(Duration::from_millis(350)).await;
        assert!(!voter.yields());
        assert!(
            grants(&voter, is_later, index),
            "a claim that has failed blocks nobody"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_with_a_backlog_lets_later_ones_with_the_same_log_go_first() {
    let round = Duration::from_millis(30);
    let end = || Instant::now() + Duration::from_millis(350);
    let ready = succession();
    assert_eq!(ready.claim(end(), true, round), Duration::ZERO);
    assert!(!grants(&ready, true, 10));

    let behind = succession();
    assert_eq!(behind.claim(end(), false, round), BACKLOG_DELAY);
    assert!(grants(&behind, true, 10));
    assert!(!grants(&behind, true, 9), "a shorter log cannot win");
    advance(BACKLOG_DELAY).await;
    assert!(!grants(&behind, true, 10), "its own turn has come");
}

#[tokio::test(start_paused = true)]
async fn an_election_gets_time_for_its_fsyncs() {
    let voter = succession();
    let mut vote = metrics(1).vote;
    for committed in [false, true] {
        vote.committed = committed;
        voter.last_vote.note(vote);
        voter
            .last_vote
            .record_persisted(&vote, Duration::from_millis(100));
        advance(Duration::from_millis(349)).await;
        assert_eq!(voter.awaits_result(), !committed);
        advance(Duration::from_millis(1)).await;
        assert!(!voter.awaits_result());
    }
}

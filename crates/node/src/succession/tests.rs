use std::{collections::BTreeMap, sync::Arc};

use openraft::ServerState;
use quorid_net::named_server::NamedServer;
use quorid_storage::StoredRaftVote;

use super::*;
use crate::{
    types::{RaftMember, RaftMembership, StoredMembership},
    wire,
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

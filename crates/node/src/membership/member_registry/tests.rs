use super::*;

fn member(id: u64) -> NamedServer {
    NamedServer {
        name: format!("s{id}"),
        peer_address: format!("s{id}:7401"),
        client_address: format!("s{id}:7400"),
    }
}

/// Creates the registry of a server that was started this number of times and whose log ends at
/// this index.
fn server(id: u64, starts: u64, index: u64) -> MemberRegistry {
    let marks: Vec<_> = (1..=starts).rev().map(|start| 100 * id + start).collect();
    started(id, &marks, (1, index))
}

/// Creates the registry of a server with these random numbers of its starts, the newest first. Its
/// log ends with a committed entry of this term and index.
fn started(id: u64, marks: &[u64], (term, index): (u64, u64)) -> MemberRegistry {
    let mut identity = ServerIdentity::default();
    identity.marks[..marks.len() - 1].copy_from_slice(&marks[1..]);
    let roll = MemberRegistry::new(marks[0], Some(&identity));
    roll.begin(OwnIdentity {
        cluster_id: "c".to_owned(),
        id,
        server: member(id),
        starts: marks.len() as u64,
        durable: Box::new(move || DurableProgress {
            term,
            entry_term: term,
            last_index: index,
            committed: index,
        }),
    });
    let members = [1, 2].map(|id| proto::Member {
        server_id: id,
        server: Some(wire::initial_server_message(&member(id))),
        acknowledged: None,
    });
    roll.update_from_peer(proto::Roll {
        index: 0,
        members: members.into(),
    });
    roll
}

#[test]
fn a_server_that_lost_entries_is_refused_only_after_a_restart() {
    let own = server(1, 1, 50);
    let says = |starts, index| server(2, starts, index).introduction(1);
    let cases = [
        (says(3, 20), true),
        // Two messages that a server sent in the same run arrive in reverse order.
        (says(3, 10), true),
        (says(4, 19), false),
        (says(4, 20), true),
        // A lower start count shows an older copy of the data directory, so the server is
        // refused although its log is longer.
        (says(3, 90), false),
    ];
    for (number, (who, admitted)) in cases.into_iter().enumerate() {
        let judged = own.admit(&who, "s2");
        assert_eq!(judged.is_ok(), admitted, "case {number}: {judged:?}");
    }
}

#[tokio::test]
async fn a_server_that_has_less_than_it_acknowledged_must_stop() {
    let (own, other) = (server(1, 2, 50), server(2, 1, 50));
    let newer = server(1, 3, 90).introduction(2);
    other.admit(&newer, "s1").expect("a member");
    let judged = own.admit(&other.introduction(1), "s2");
    assert_eq!(judged, Err(PeerRefusal::OwnDataLost));
    assert!(matches!(
        own.wait_membership_end().await,
        StartRefusal::DataLost { .. }
    ));
}

#[test]
fn an_older_copy_is_recognised_however_often_it_was_started() {
    let witness = server(1, 1, 50);
    witness
        .admit(&started(2, &[13, 12, 11], (1, 20)).introduction(1), "s2")
        .expect("a member");
    // The copy is from before the start with the number 13. Its log is as long as that of the
    // original.
    let copy = started(2, &[25, 24, 23, 12, 11], (1, 20));
    witness.update_from_peer(copy.message().expect("members"));
    assert!(witness.admit(&copy.introduction(1), "s2").is_err());
    assert_eq!(
        copy.admit(&witness.introduction(2), "s1"),
        Err(PeerRefusal::OwnDataLost)
    );
    let original = started(2, &[15, 14, 13, 12, 11], (1, 20));
    assert_eq!(witness.admit(&original.introduction(1), "s2"), Ok(()));
}

#[test]
fn a_copy_that_has_entries_of_a_later_term_stays_a_member() {
    let late_witness = server(1, 1, 50);
    late_witness
        .admit(&started(2, &[13, 12, 11], (1, 50)).introduction(1), "s2")
        .expect("a member");
    let copy = started(2, &[22, 11], (2, 30));
    assert_eq!(copy.admit(&late_witness.introduction(2), "s1"), Ok(()));
    for _ in 0..2 {
        assert_eq!(late_witness.admit(&copy.introduction(1), "s2"), Ok(()));
    }
    assert_eq!(copy.admit(&late_witness.introduction(2), "s1"), Ok(()));
}

#[test]
fn a_leader_does_not_take_reports_of_an_earlier_term_for_its_own() {
    let leader = started(1, &[1], (2, 30));
    leader.note_vote(2, 2);
    let original = started(2, &[13, 12, 11], (1, 50));
    let mut report = original.message().expect("members");
    report.members.retain(|member| member.server_id == 2);
    leader.update_from_peer(report);
    let copy = started(2, &[22, 11], (2, 30));
    assert_eq!(copy.admit(&leader.introduction(2), "s1"), Ok(()));
}

#[test]
fn a_vote_of_a_copy_does_not_count_as_one_of_its_original() {
    let witness = server(1, 1, 50);
    let original = started(2, &[13, 12, 11], (1, 20));
    assert_eq!(witness.admit(&original.introduction(1), "s2"), Ok(()));
    let copy = started(2, &[22, 11], (2, 30));
    // The report is from between the copy's vote and its first entry of that term.
    let mut report = copy.message().expect("members");
    report.members[1]
        .acknowledged
        .as_mut()
        .expect("its own")
        .committed_term = 1;
    witness.update_from_peer(report);
    assert_eq!(copy.admit(&witness.introduction(2), "s1"), Ok(()));
}

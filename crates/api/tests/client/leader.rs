//! Tests of how the client finds the leader and detects elections.

use std::{pin::pin, time::Duration};

use futures_util::{StreamExt, future::try_join_all};
use quorid_api::{
    AccountName, AddServerRequest, Client, ClientConfig, ClusterView, Error, NewAccount, Read,
    Reason, ReplaceServerRequest,
};
use tokio::time::Instant;
use tonic::Code;
use uuid::Uuid;

use crate::fake::{FakeCluster, FakeServerResponseOverride, address, refusal, view, within};

fn ana() -> NewAccount {
    NewAccount {
        login_name: "ana".to_owned(),
        ..NewAccount::default()
    }
}

#[tokio::test(start_paused = true)]
async fn the_leader_named_in_an_error_is_used_for_this_and_later_calls() {
    let fake = FakeCluster::start();
    fake.mute();
    let client = fake.client([1]);

    client.create_account(ana()).await.unwrap();
    client.create_account(ana()).await.unwrap();

    assert_eq!(fake.asked(), [1, 2, 2]);
    let calls = fake.calls();
    assert_eq!(calls[0].request_id, calls[1].request_id);
    assert_ne!(calls[1].request_id, calls[2].request_id);
}

#[tokio::test(start_paused = true)]
async fn the_servers_are_learned_and_kept_up_to_date() {
    let fake = FakeCluster::start();
    let client = fake.client([1]);
    assert_eq!(client.known_servers(), [address(1)]);

    client.cluster().await.unwrap();
    assert_eq!(client.known_servers(), [1, 2, 3].map(address));

    let mut views = pin!(client.watch_cluster());
    within(views.next()).await.unwrap();
    fake.view.send_replace(view(2, 4, [2, 4]));
    let newest = within(views.next()).await.unwrap();
    assert_eq!(newest.leader_id, 4);
    assert_eq!(client.known_servers(), [2, 4].map(address));
}

#[tokio::test(start_paused = true)]
async fn the_first_view_of_the_cluster_ends_no_try() {
    let fake = FakeCluster::start();
    fake.mute();
    fake.next(1, [FakeServerResponseOverride::Hang]);
    let client = fake.client([1]);

    let learn_and_elect = async {
        fake.saw(1).await;
        assert_eq!(client.cluster().await.unwrap().leader_id, 2);
        // The clock is paused, so this ends only when all other tasks are idle.
        tokio::time::sleep(Duration::from_millis(10)).await;
        assert_eq!(fake.asked(), [1]);
        fake.elect(2, 3);
        client.cluster().await.unwrap();
    };
    let (created, ()) = tokio::join!(client.create_account(ana()), learn_and_elect);

    created.unwrap();
    assert_eq!(fake.asked(), [1, 3]);
}

#[tokio::test(start_paused = true)]
async fn a_hanging_leader_is_abandoned_when_a_new_one_is_announced() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3);
    client.create_account(ana()).await.unwrap();
    let before = fake.calls().len();
    fake.next(2, [FakeServerResponseOverride::Hang]);

    let start = Instant::now();
    let call = client.create_account(ana());
    let election = async {
        fake.saw(before + 1).await;
        fake.elect(2, 3);
    };
    let (created, ()) = tokio::join!(call, election);

    created.unwrap();
    assert!(
        start.elapsed() < Duration::from_millis(100),
        "the client did not wait for a time-out"
    );
    let calls = fake.calls().split_off(before);
    assert_eq!([calls[0].server, calls[1].server], [2, 3]);
    assert_eq!(calls[0].request_id, calls[1].request_id);
}

/// A new client still watches for elections at the leader. In this test the leader is disconnected
/// and reports nothing.
#[tokio::test(start_paused = true)]
async fn a_new_client_learns_of_an_election_from_another_server_when_the_leader_is_cut_off() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    client.create_account(ana()).await.unwrap();
    let mut watched = fake.watched.subscribe();
    within(watched.wait_for(|id| *id == 2)).await.unwrap();
    fake.cut(2);
    fake.elect(2, 3);

    let start = Instant::now();
    client.create_account(ana()).await.unwrap();

    assert!(
        start.elapsed() < Duration::from_millis(500),
        "{:?}",
        start.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_was_cut_off_is_not_asked_again_when_the_next_one_is_not_ready() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3);
    client.create_account(ana()).await.unwrap();
    let before = fake.calls().len();
    fake.next(
        2,
        [
            FakeServerResponseOverride::Hang,
            FakeServerResponseOverride::Hang,
        ],
    );
    let not_ready = refusal(Code::Unavailable, "NOT_LEADER", &[("term", "2")]);
    fake.next(3, [FakeServerResponseOverride::Fail(not_ready)]);

    let start = Instant::now();
    let call = client.create_account(ana());
    let election = async {
        fake.saw(before + 1).await;
        // Simulate 300 ms in which the leader does not respond.
        tokio::time::sleep(Duration::from_millis(300)).await;
        fake.elect(2, 3);
    };
    let (created, ()) = tokio::join!(call, election);

    created.unwrap();
    assert!(
        start.elapsed() < Duration::from_millis(700),
        "the client did not wait for a time-out: {:?}",
        start.elapsed()
    );
    let calls = fake.calls().split_off(before);
    assert_eq!([calls[0].server, calls[1].server], [2, 3]);
    assert!(calls[1..].iter().all(|call| call.server != 2), "{calls:?}");
}

#[tokio::test(start_paused = true)]
async fn a_hanging_leader_is_abandoned_after_the_time_limit_for_one_try() {
    let fake = FakeCluster::start();
    let client = fake.client([2, 3]);
    fake.next(2, [FakeServerResponseOverride::Hang]);
    let start = Instant::now();

    client.create_account(ana()).await.unwrap();

    assert!(start.elapsed() >= Duration::from_secs(2));
    assert!(start.elapsed() < Duration::from_secs(3));
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_for_a_leader_go_on_as_soon_as_there_is_one() {
    let fake = FakeCluster::start();
    fake.elect(2, 0);
    let client = fake.client(1..=3);
    let calls = (0..20).map(|_| client.create_account(ana()));
    let election = async {
        fake.saw(20 * 3 * 8).await; // After eight rounds of tries, the pauses are long.
        // Let all calls reach their retry pause: with tokio's clock paused, this sleep ends only
        // when all tasks wait for a timer.
        tokio::time::sleep(Duration::from_millis(1)).await;
        fake.elect(3, 1);
        (Instant::now(), fake.calls().len())
    };

    let (created, (announced, before)) = tokio::join!(try_join_all(calls), election);

    created.unwrap();
    assert!(announced.elapsed() < Duration::from_millis(5));
    assert_eq!(
        fake.asked()[before..],
        [1; 20],
        "all calls went to the new leader at once"
    );
}

#[tokio::test(start_paused = true)]
async fn the_next_call_goes_straight_to_the_elected_leader() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3);
    client.create_account(ana()).await.unwrap();
    let before = fake.calls().len();
    let mut leaders = pin!(client.leader_changes());
    within(leaders.next()).await.unwrap();

    fake.elect(2, 3);
    assert_eq!(within(leaders.next()).await.unwrap().leader_id, 3);
    client.create_account(ana()).await.unwrap();

    assert_eq!(fake.asked()[before..], [3]);
}

#[tokio::test(start_paused = true)]
async fn leader_changes_continue_after_the_server_that_reports_them_has_failed() {
    let fake = FakeCluster::start();
    let client = fake.client([1]);
    let mut leaders = pin!(client.leader_changes());
    assert_eq!(within(leaders.next()).await.unwrap().leader_id, 2);

    for (lost, term, leader) in [(1, 2, 3), (2, 3, 3)] {
        fake.kill(lost);
        fake.elect(term, leader);
        let heard = within(leaders.next()).await.unwrap();
        assert_eq!((heard.term, heard.leader_id), (term, leader));
    }
}

#[tokio::test(start_paused = true)]
async fn elections_are_followed_through_a_server_that_is_not_the_leader() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    client.create_account(ana()).await.unwrap();
    let mut leaders = pin!(client.leader_changes());
    within(leaders.next()).await.unwrap();
    let mut watched = fake.watched.subscribe();
    within(watched.wait_for(|id| *id != 2)).await.unwrap();

    fake.cut(2);
    let start = Instant::now();
    fake.elect(2, 1);

    assert_eq!(within(leaders.next()).await.unwrap().leader_id, 1);
    assert!(start.elapsed() < Duration::from_millis(100));
}

/// A leader may be slow to respond, for example behind a firewall. Then the client must not reopen
/// its `WatchCluster` stream repeatedly.
#[tokio::test(start_paused = true)]
async fn a_client_that_reaches_the_leader_only_keeps_its_watch() {
    let fake = FakeCluster::start();
    fake.kill(1);
    fake.kill(3);
    let client = fake.client([2]);
    let mut watched = fake.watched.subscribe();
    client.create_account(ana()).await.unwrap();
    for _ in ["first watch", "watch after trying the other servers"] {
        within(watched.changed()).await.unwrap();
        assert_eq!(*watched.borrow_and_update(), 2);
    }
    fake.next(2, [FakeServerResponseOverride::Hang]);

    client.create_account(ana()).await.unwrap();

    assert!(
        !watched.has_changed().unwrap(),
        "the client reopened the watch"
    );
}

#[tokio::test(start_paused = true)]
async fn a_cut_leader_is_noticed_by_its_silence() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    client.create_account(ana()).await.unwrap();
    fake.cut(2);
    let start = Instant::now();

    let failed = client
        .server_status(&address(2), false, 0)
        .await
        .unwrap_err();

    assert!(failed.to_string().contains(&address(2)), "{failed}");
    assert!(
        start.elapsed() < Duration::from_secs(5),
        "{:?}",
        start.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn stopped_servers_are_skipped_at_once_and_unresponsive_ones_after_a_second() {
    let fake = FakeCluster::start();
    fake.kill(1);
    let start = Instant::now();
    fake.client(1..=3).create_account(ana()).await.unwrap();
    assert!(start.elapsed() < Duration::from_millis(5));

    fake.cut(3);
    let start = Instant::now();
    fake.client([3, 2]).create_account(ana()).await.unwrap();
    let elapsed = start.elapsed();
    assert!(elapsed >= Duration::from_secs(1) && elapsed < Duration::from_millis(1_100));
}

#[tokio::test(start_paused = true)]
async fn the_watch_ends_with_the_last_clone() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3);
    client.create_account(ana()).await.unwrap();
    let clone = client.clone();
    let mut views = Box::pin(client.watch_cluster());
    within(views.next()).await.unwrap();
    drop((client, views));
    clone.create_account(ana()).await.unwrap();
    assert_eq!(fake.view.receiver_count(), 1);

    drop(clone);
    within(fake.view.closed()).await;
}

#[tokio::test(start_paused = true)]
async fn stale_reads_are_distributed_over_the_running_servers() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3);
    let name = AccountName::Id(Uuid::nil());
    for _ in 0..30 {
        client.get_account(&name, Read::Stale).await.unwrap();
    }
    let asked = fake.asked();
    for id in 1..=3 {
        let count = asked.iter().filter(|asked| **asked == id).count();
        assert!(count >= 5, "server {id} got {count} of 30");
    }

    fake.kill(3);
    for _ in 0..30 {
        client.get_account(&name, Read::Stale).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_once_even_if_the_response_is_lost() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3);
    client.create_account(ana()).await.unwrap();
    let before = fake.calls().len();
    fake.next(2, [FakeServerResponseOverride::Hang]);

    let transfer = client.transfer_leadership(None);
    let election = async {
        fake.saw(before + 1).await;
        fake.elect(2, 3);
        fake.kill(2);
    };
    let (view, ()) = tokio::join!(transfer, election);

    assert_eq!(view.unwrap().leader_id, 3);
    assert_eq!(fake.asked()[before..], [2]);
}

#[tokio::test(start_paused = true)]
async fn a_membership_change_succeeds_if_a_try_without_response_made_it() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    fake.next(2, lost_and_refused(Code::NotFound, "SERVER_NOT_FOUND"));

    let removed = client.remove_server("server-3");
    let removal = async {
        fake.saw(1).await;
        fake.view.send_replace(view(1, 2, [1, 2]));
    };
    let (removed, ()) = tokio::join!(removed, removal);

    assert_eq!(removed.unwrap().servers.len(), 2);
    assert_eq!(tries_at_leader(&fake), 2);

    // The new server has the same name as the lost one, but a new id.
    fake.next(
        2,
        lost_and_refused(Code::FailedPrecondition, "SERVER_NOT_READY"),
    );
    let before = fake.calls().len();
    let replaced = client.replace_server(ReplaceServerRequest {
        server_name: "server-1".to_owned(),
        ..ReplaceServerRequest::default()
    });
    let replacement = async {
        fake.saw(before + 1).await;
        fake.view.send_modify(|view| view.servers[0].id = 4);
    };
    let (replaced, ()) = tokio::join!(replaced, replacement);

    assert_eq!(replaced.unwrap().servers[0].id, 4);
    assert_eq!(tries_at_leader(&fake), 4);
}

/// Fake server responses for two tries of a call: `OUTCOME_UNKNOWN`, then a refusal.
fn lost_and_refused(code: Code, reason: &str) -> [FakeServerResponseOverride; 2] {
    let lost = refusal(Code::Unavailable, "OUTCOME_UNKNOWN", &[]);
    [
        FakeServerResponseOverride::Fail(lost),
        FakeServerResponseOverride::Fail(refusal(code, reason, &[])),
    ]
}

fn tries_at_leader(fake: &FakeCluster) -> usize {
    let leader = fake.view.borrow().leader_id;
    fake.asked().into_iter().filter(|id| *id == leader).count()
}

#[tokio::test(start_paused = true)]
async fn a_refused_membership_change_is_not_reported_as_success() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);

    // No member of the cluster ever had the name `typo`.
    fake.next(2, lost_and_refused(Code::NotFound, "SERVER_NOT_FOUND"));
    let refused = client.remove_server("typo").await.unwrap_err();
    assert!(
        refused.to_string().contains("SERVER_NOT_FOUND"),
        "{refused}"
    );

    // Meanwhile, another admin has added a server with this name at another address.
    fake.next(2, lost_and_refused(Code::AlreadyExists, "SERVER_EXISTS"));
    let before = fake.calls().len();
    let added = client.add_server(AddServerRequest {
        server_name: "server-4".to_owned(),
        client_address: "elsewhere.test:7400".to_owned(),
        ..AddServerRequest::default()
    });
    let addition = async {
        fake.saw(before + 1).await;
        fake.view.send_replace(view(1, 2, 1..=4));
    };
    let (added, ()) = tokio::join!(added, addition);
    let refused = added.unwrap_err();
    assert!(refused.to_string().contains("SERVER_EXISTS"), "{refused}");
    assert_eq!(tries_at_leader(&fake), 4);
}

#[tokio::test(start_paused = true)]
async fn cluster_returns_the_newest_view_of_all_servers() {
    let newest = view(3, 3, [1, 3, 4]);
    let no_member = ClusterView::default();
    for outdated in [view(1, 2, 1..=3), view(3, 0, 1..=3), no_member.clone()] {
        let fake = FakeCluster::start();
        fake.run(4);
        fake.view.send_replace(newest.clone());
        fake.outdate(1, outdated);
        fake.kill(4);

        let shown = fake.client([1, 3]).cluster().await.unwrap();

        assert_eq!((shown.term, shown.leader_id), (3, 3));
        assert_eq!(shown.servers, newest.servers);
    }

    let fake = FakeCluster::start();
    fake.outdate(1, no_member);
    let failed = fake.client([1]).cluster().await.unwrap_err().to_string();
    assert!(failed.contains("not a member of a cluster yet"), "{failed}");
}

#[tokio::test(start_paused = true)]
async fn any_server_connects_only_to_the_configured_servers() {
    let fake = FakeCluster::start();
    let config = ClientConfig {
        any_server: true,
        ..fake.config([3])
    };
    let client = Client::new(config).unwrap();

    // Server 2 is the leader, and server 1 is the first follower.
    assert_eq!(client.cluster().await.unwrap().answered_by, 3);
    client.backup(Read::Stale).await.unwrap();
    client.server_status(&address(3), true, 0).await.unwrap();
    let other = address(1);
    let errors = [
        client.server_status(&other, true, 0).await.err(),
        client.send_test_mail(&other, "ana@example.org").await.err(),
    ];

    for error in errors {
        assert!(
            matches!(&error, Some(Error::Rejected(why)) if why.reason == Reason::InvalidServer),
            "{error:?}"
        );
    }
    assert_eq!(fake.asked(), [3, 3]);
}

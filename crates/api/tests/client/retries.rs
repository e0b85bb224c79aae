//! Tests of retries by the client library: the servers at which it retries, the duration, and
//! errors without a retry.

use std::{sync::Arc, time::Duration};

use quorid_api::{
    AccountName, Client, ClientConfig, DeleteAccount, Error, NewAccount, Obstacle, Password,
    PasswordChange, Read, UpdateAccount,
};
use tokio::time::Instant;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};
use uuid::Uuid;

use crate::fake::{FakeCluster, FakeServerResponseOverride, address, refusal, within};

fn ana() -> NewAccount {
    NewAccount {
        login_name: "ana".to_owned(),
        ..NewAccount::default()
    }
}

#[tokio::test(start_paused = true)]
async fn the_request_id_is_kept_over_retries() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    fake.next(
        2,
        [
            FakeServerResponseOverride::Fail(refusal(Code::Unavailable, "OUTCOME_UNKNOWN", &[])),
            FakeServerResponseOverride::Hang,
            FakeServerResponseOverride::Fail(refusal(Code::Unavailable, "NO_QUORUM", &[])),
            FakeServerResponseOverride::Fail(refusal(Code::ResourceExhausted, "BUSY", &[])),
            FakeServerResponseOverride::Fail(Status::unavailable("a proxy on the way")),
            FakeServerResponseOverride::Fail(Status::cancelled("Timeout expired")),
        ],
    );

    client.create_account(ana()).await.unwrap();

    let mut ids: Vec<_> = fake
        .calls()
        .into_iter()
        .map(|seen| seen.request_id)
        .collect();
    assert!(ids.len() >= 7, "{ids:?}");
    ids.dedup();
    let [id] = &ids[..] else { panic!("{ids:?}") };
    assert_eq!(id.parse::<Uuid>().unwrap().get_version_num(), 8);
}

#[tokio::test(start_paused = true)]
async fn an_error_with_malformed_details_is_returned_without_them() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    let mut headers = http::HeaderMap::new();
    let details = http::HeaderValue::from_static("no base64!");
    headers.insert("grpc-status-details-bin", details);
    let metadata = tonic::metadata::MetadataMap::from_headers(headers);
    let refusal = Status::with_metadata(Code::AlreadyExists, "taken", metadata);
    fake.next(2, [FakeServerResponseOverride::Fail(refusal)]);

    // `list_accounts` with a page size of 0 is a separate call. Only separate calls encode error
    // details as base64.
    let refused = client.list_accounts(0, "", Read::Linearizable).await;
    let Error::Rejected(rejected) = refused.unwrap_err() else {
        panic!("the server refused");
    };

    assert_eq!(
        (rejected.code, rejected.reason.as_str()),
        (Code::AlreadyExists, "")
    );
    assert_eq!(rejected.message, "taken");
}

#[tokio::test(start_paused = true)]
async fn a_given_request_id_is_used() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    let id = client.new_request_id();
    let name = AccountName::Login("ana".to_owned());

    let mut new = ana();
    new.request_id = Some(id);
    client.create_account(new).await.unwrap();
    let mut change = UpdateAccount::of(name.clone());
    change.request_id = Some(id);
    change.password = PasswordChange::Remove;
    change.real_name = Some("Ana Horvat".to_owned());
    let changed = client.update_account(change).await.unwrap();
    let mut removal = DeleteAccount::of(name);
    removal.request_id = Some(id);
    client.delete_account(removal).await.unwrap();

    assert_eq!(changed.name, "accounts/login:ana");
    assert_eq!(changed.etag, "real_name,password");
    for seen in fake.calls() {
        assert_eq!(seen.request_id, id.to_string(), "{seen:?}");
    }
}

/// Returns the revision at the beginning of a request id.
fn seen_in(request_id: &str) -> u64 {
    let (first, _) = request_id.parse::<Uuid>().unwrap().as_u64_pair();
    ((first >> 16) << 12) | (first & 0xfff)
}

#[tokio::test(start_paused = true)]
async fn the_first_change_and_one_after_a_pause_have_the_present_revision() {
    let fake = FakeCluster::start();
    let client = fake.client([1]);
    for revision in [10_000_000_000, 10_000_300_000] {
        fake.revision.send_replace(revision);
        let earlier = fake.calls().len();
        let unknown = refusal(Code::Unavailable, "OUTCOME_UNKNOWN", &[]);
        fake.next(2, [FakeServerResponseOverride::Fail(unknown)]);

        client.create_account(ana()).await.unwrap();

        let tries = fake.calls().split_off(earlier);
        assert!(tries.len() > 1);
        assert!(
            tries
                .iter()
                .all(|call| seen_in(&call.request_id) == revision),
            "{tries:?}"
        );
        tokio::time::advance(Duration::from_secs(60)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_fresh_id_has_the_present_revision() {
    let fake = FakeCluster::start();
    let client = fake.client([1]);
    for revision in [10_000_000_000, 10_000_300_000] {
        fake.revision.send_replace(revision);
        let id = client.fresh_request_id().await.unwrap();
        assert_eq!(seen_in(&id.to_string()), revision);
        tokio::time::advance(Duration::from_secs(60)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_with_an_outdated_revision_in_its_id_is_repeated_with_a_new_id() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    client.cluster().await.unwrap();
    fake.revision.send_replace(5_000_000);
    let expired = || refusal(Code::FailedPrecondition, "REQUEST_EXPIRED", &[]);
    fake.next(2, [FakeServerResponseOverride::Fail(expired())]);

    client.create_account(ana()).await.unwrap();

    let calls = fake.calls();
    let seen: Vec<_> = calls.iter().map(|call| seen_in(&call.request_id)).collect();
    assert_eq!(seen, [1, 5_000_000]);
    assert_eq!(seen_in(&client.new_request_id().to_string()), 5_000_000);

    // Simulate a directory that was restored from a backup, with a lower revision than the last one
    // that the client has seen.
    let metadata = [("revision", "1000")];
    let restored = refusal(Code::FailedPrecondition, "REQUEST_FROM_FUTURE", &metadata);
    fake.next(2, [FakeServerResponseOverride::Fail(restored)]);
    client.create_account(ana()).await.unwrap();
    let last = fake.calls().pop().unwrap();
    assert_eq!(seen_in(&last.request_id), 999);

    // The client generates only one new request id, so it does not retry forever at a server that
    // refuses every id.
    fake.next(
        2,
        [
            FakeServerResponseOverride::Fail(expired()),
            FakeServerResponseOverride::Fail(expired()),
        ],
    );
    let refused = client.create_account(ana()).await;
    assert!(matches!(refused, Err(Error::Rejected(no)) if no.reason.as_str() == "REQUEST_EXPIRED"));
}

#[tokio::test(start_paused = true)]
async fn a_request_that_may_have_been_executed_gets_no_new_id() {
    let fake = FakeCluster::start();
    let client = fake.client([2]);
    let expired = || {
        FakeServerResponseOverride::Fail(refusal(Code::FailedPrecondition, "REQUEST_EXPIRED", &[]))
    };
    let unknown =
        FakeServerResponseOverride::Fail(refusal(Code::Unavailable, "OUTCOME_UNKNOWN", &[]));
    fake.next(2, [unknown, expired()]);
    let refused = client.create_account(ana()).await;
    assert!(matches!(refused, Err(Error::Rejected(no)) if no.reason.as_str() == "REQUEST_EXPIRED"));
    assert_eq!(fake.calls().len(), 2);

    // The client does not replace an expired request id that the caller has chosen, because the
    // caller may have sent it before.
    fake.next(2, [expired()]);
    let mut given = ana();
    given.request_id = Some(client.new_request_id());
    let refused = client.create_account(given).await;
    assert!(matches!(refused, Err(Error::Rejected(no)) if no.reason.as_str() == "REQUEST_EXPIRED"));
    assert_eq!(fake.calls().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_busy_server_is_retried_after_a_pause() {
    let fake = FakeCluster::start();
    let busy = || FakeServerResponseOverride::Fail(refusal(Code::ResourceExhausted, "BUSY", &[]));
    fake.next(2, (0..4).map(|_| busy()));
    let start = Instant::now();

    fake.client([2, 1, 3]).create_account(ana()).await.unwrap();

    assert_eq!(fake.asked(), [2; 5]);
    assert!(start.elapsed() > Duration::from_millis(1));
    assert!(start.elapsed() < Duration::from_millis(200));
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_server_gets_no_try_before_the_time_that_it_names() {
    let fake = FakeCluster::start();
    let mut details = ErrorDetails::with_error_info("BUSY", "quorid", []);
    details.set_retry_info(Some(Duration::from_secs(1)));
    let overloaded = Status::with_error_details(Code::ResourceExhausted, "overloaded", details);
    fake.next(2, [FakeServerResponseOverride::Fail(overloaded)]);
    let start = Instant::now();

    fake.client([2, 1, 3]).create_account(ana()).await.unwrap();

    assert_eq!(fake.asked(), [2; 2]);
    assert!((1000..1600).contains(&start.elapsed().as_millis()));
}

#[tokio::test(start_paused = true)]
async fn a_refusal_is_final_and_reported_with_all_details() {
    let fake = FakeCluster::start();
    let client = fake.client([2, 1, 3]);
    for (code, reason) in [
        (Code::AlreadyExists, "LOGIN_NAME_TAKEN"),
        (Code::NotFound, "ACCOUNT_NOT_FOUND"),
        (Code::Aborted, "ETAG_MISMATCH"),
        (Code::Unauthenticated, "WRONG_PASSWORD"),
        (Code::PermissionDenied, "OPERATOR_NEEDED"),
        (Code::InvalidArgument, "INVALID_LOGIN_NAME"),
        (Code::ResourceExhausted, "INSUFFICIENT_STORAGE"),
        (Code::Aborted, "CHANGE_IN_PROGRESS"),
        (Code::Internal, "FAULT"),
    ] {
        let before = fake.calls().len();
        fake.next(
            2,
            [FakeServerResponseOverride::Fail(refusal(
                code,
                reason,
                &[("login_name", "ana")],
            ))],
        );
        let Err(Error::Rejected(rejected)) = client.create_account(ana()).await else {
            panic!("{reason} is no rejection");
        };
        assert_eq!(fake.calls().len(), before + 1, "{reason} was retried");
        assert_eq!((rejected.code, rejected.reason.as_str()), (code, reason));
        assert_eq!(rejected.to_string(), format!("refused: {reason}"));
        assert_eq!(rejected.metadata["login_name"], "ana");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_ends_at_its_deadline_with_an_error_that_lists_the_tries() {
    for (write, unknown) in [(true, true), (false, false)] {
        let fake = FakeCluster::start();
        for id in 1..=3 {
            fake.next(id, (0..100).map(|_| FakeServerResponseOverride::Hang));
        }
        let client = fake.client(1..=3).with_deadline(Duration::from_secs(7));
        let start = Instant::now();

        let failed = if write {
            client.create_account(ana()).await
        } else {
            let name = AccountName::Login("ana".to_owned());
            client.get_account(&name, Read::Linearizable).await
        };

        assert_eq!(start.elapsed().as_secs(), 7);
        let Err(Error::Unavailable(failed)) = failed else {
            panic!("{failed:?}");
        };
        assert_eq!(failed.outcome_unknown, unknown);
        assert_eq!(failed.tries.len(), 3);
        let text = failed.to_string();
        for part in [
            &*address(1),
            &*address(2),
            &*address(3),
            "7.0 s",
            "no answer in time",
        ] {
            assert!(text.contains(part), "{text}");
        }
        let header = &fake.calls()[0].headers["grpc-timeout"];
        assert!(
            header.starts_with("1999") || header.starts_with("2000"),
            "{header}"
        );
    }
}

/// In each case at least one server is down and another fails in another way. The client's error
/// must name the more important cause.
#[tokio::test(start_paused = true)]
async fn the_error_names_the_main_obstacle_whichever_server_was_tried_last() {
    let behind = || FakeServerResponseOverride::Fail(refusal(Code::Unavailable, "BEHIND", &[]));
    let hang = || FakeServerResponseOverride::Hang;
    let name = AccountName::Login("ana".to_owned());
    type OtherServersResponse<'a> = Option<&'a dyn Fn() -> FakeServerResponseOverride>;
    for (killed, leader, others, read, obstacle, told) in [
        (
            &[1][..],
            0,
            None as OtherServersResponse<'_>,
            Read::Linearizable,
            Obstacle::NoLeader,
            "no leader was elected",
        ),
        (
            &[1, 3],
            0,
            None,
            Read::Linearizable,
            Obstacle::NoMajority,
            "no majority",
        ),
        (
            &[1],
            1,
            None,
            Read::Linearizable,
            Obstacle::LeaderSilent,
            "the leader did not respond",
        ),
        (
            &[1],
            2,
            Some(&behind),
            Read::AtLeast(7),
            Obstacle::Behind,
            "refused: BEHIND",
        ),
        (
            &[1],
            2,
            Some(&hang),
            Read::Stale,
            Obstacle::Silent,
            "no answer in time",
        ),
        (
            &[1, 2, 3],
            2,
            None,
            Read::Stale,
            Obstacle::Unreachable,
            "no server could be reached",
        ),
    ] {
        let fake = FakeCluster::start();
        fake.elect(2, leader);
        let client = fake.client(1..=3).with_deadline(Duration::from_secs(5));
        client.cluster().await.unwrap();
        killed.iter().for_each(|id| fake.kill(*id));
        for id in 1..=3 {
            let next = others
                .into_iter()
                .flat_map(|next| (0..1_000).map(|_| next()));
            fake.next(id, next);
        }

        let Err(Error::Unavailable(failed)) = client.get_account(&name, read).await else {
            panic!("{obstacle}: no server can answer");
        };

        assert_eq!(failed.obstacle, obstacle, "{failed}");
        let text = failed.to_string();
        assert!(text.contains(told), "{text}");
        assert_eq!(failed.tries.len(), 3, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_try_that_the_deadline_cuts_short_does_not_hide_the_servers_answer() {
    let fake = FakeCluster::start();
    let client = fake.client(1..=3).with_deadline(Duration::from_secs(1));
    client.cluster().await.unwrap();
    (2..=3).for_each(|id| fake.kill(id));
    let no_quorum = FakeServerResponseOverride::Fail(refusal(Code::Unavailable, "NO_QUORUM", &[]));
    fake.next(1, [no_quorum, FakeServerResponseOverride::Hang]);

    let Err(Error::Unavailable(failed)) = client.create_account(ana()).await else {
        panic!("no server can answer");
    };

    assert_eq!(failed.obstacle, Obstacle::NoMajority, "{failed}");
    assert!(failed.outcome_unknown, "the last try got no answer");
}

#[tokio::test(start_paused = true)]
async fn a_delayed_call_reports_the_obstacle_and_continues() {
    let fake = FakeCluster::start();
    fake.elect(2, 0);
    (1..=3).step_by(2).for_each(|id| fake.kill(id));
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let mut config = fake.config(1..=3);
    config.on_delay = Some(Arc::new(move |why| tell.send(why.obstacle).unwrap()));
    let client = Client::new(config).unwrap();

    let create = client.create_account(ana());
    let repair = async {
        let why = within(told.recv()).await;
        (1..=3).step_by(2).for_each(|id| fake.run(id));
        fake.elect(3, 3);
        why
    };
    let (created, why) = tokio::join!(create, repair);

    created.unwrap();
    assert_eq!(why, Some(Obstacle::NoMajority));
    assert!(told.try_recv().is_err(), "the delay is reported once");
}

#[tokio::test(start_paused = true)]
async fn a_write_that_reached_no_server_was_not_made() {
    let fake = FakeCluster::start();
    (1..=3).for_each(|id| fake.kill(id));
    let client = fake.client(1..=3).with_deadline(Duration::from_secs(3));
    let Err(Error::Unavailable(failed)) = client.create_account(ana()).await else {
        panic!("no server is running");
    };
    assert!(!failed.outcome_unknown);
    assert!(failed.to_string().contains("cannot connect"), "{failed}");

    // If all servers answer `NOT_LEADER`, the client knows that the change was not made.
    let fake = FakeCluster::start();
    fake.elect(2, 0);
    let client = fake.client(1..=3).with_deadline(Duration::from_secs(3));
    let Err(Error::Unavailable(failed)) = client.create_account(ana()).await else {
        panic!("there is no leader");
    };
    assert!(!failed.outcome_unknown);
}

#[tokio::test(start_paused = true)]
async fn a_server_killed_during_a_write_leaves_its_outcome_unknown() {
    let fake = FakeCluster::start();
    fake.next(2, [FakeServerResponseOverride::Hang]);
    let client = fake.client([2]).with_deadline(Duration::from_secs(3));
    let killing = async {
        fake.saw(1).await;
        (1..=3).for_each(|id| fake.kill(id));
    };
    let (failed, ()) = tokio::join!(client.create_account(ana()), killing);
    let Err(Error::Unavailable(failed)) = failed else {
        panic!("all servers were killed");
    };
    assert!(failed.outcome_unknown);
}

#[test]
fn invalid_server_addresses_are_refused() {
    for servers in [vec![], vec!["127.0.0.1"], vec!["127.0.0.1:7400", "x:"]] {
        let refused = Client::new(ClientConfig::new(servers)).unwrap_err();
        assert!(matches!(refused, Error::InvalidServer(_)));
        assert!(
            refused.to_string().contains("is not a server address"),
            "{refused}"
        );
    }
}

#[test]
fn debug_output_contains_no_passwords() {
    let mut config = ClientConfig::new(["127.0.0.1:7400"]);
    config.credentials = Some(quorid_api::Credentials {
        login_name: "ana".to_owned(),
        password: Password::from("correct horse"),
    });
    let new = NewAccount {
        password: Some("correct horse".into()),
        ..ana()
    };
    let shown = format!(
        "{config:?} {new:?} {:?}",
        Client::new(config.clone()).unwrap()
    );
    assert!(!shown.contains("horse"), "{shown}");
}

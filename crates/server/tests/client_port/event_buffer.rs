//! Tests of events that wait at a server: their replication, the shutdown, and the files in which
//! they outlive a restart.

use std::{fs, path::PathBuf, time::Duration};

use prost::Message as _;
use quorid_api::proto::ListAccountsRequest;
use quorid_directory::{
    FeatureLevel, ObjectId,
    events::{Event, EventKind, LoginFailure},
};
use quorid_runtime::access::AccessMode;
use quorid_server::config::ServerSettings;
use quorid_service::{EventQuery, ReadConsistency};
use tokio::time::timeout;

use crate::{
    permissions::new_user,
    support::{TestServer, accounts, admin_caller, wait_until, with_login},
};

/// The file `recent-logins` of version 0.5.
#[derive(prost::Message)]
struct OldLogins {
    #[prost(message, repeated, tag = "1")]
    logins: Vec<OldLogin>,
}

#[derive(prost::Message)]
struct OldLogin {
    #[prost(uint64, tag = "1")]
    first_ms: u64,
    #[prost(uint64, tag = "2")]
    last_ms: u64,
    #[prost(uint64, tag = "3")]
    count: u64,
    #[prost(string, tag = "4")]
    address: String,
    #[prost(string, tag = "5")]
    way: String,
    #[prost(string, tag = "6")]
    interface: String,
    #[prost(bytes = "vec", tag = "7")]
    app: Vec<u8>,
    #[prost(string, tag = "8")]
    failure: String,
    #[prost(bytes = "vec", tag = "9")]
    account: Vec<u8>,
}

async fn create_ana(server: &TestServer) -> ObjectId {
    let mut admin = accounts(&server.connect_as_admin().await);
    let created = admin.create_account(new_user("ana", "secret")).await;
    let name = created.expect("created").into_inner().name;
    let id = name.strip_prefix("accounts/").expect("a resource name");
    id.parse().expect("an id")
}

async fn mistype(server: &TestServer) {
    let mut client = accounts(&server.connect_without_certificate().await);
    let request = with_login("ana:wrong", ListAccountsRequest::default());
    client.list_accounts(request).await.expect_err("denied");
}

/// The logins in the log, the oldest first.
async fn logins(server: &TestServer) -> Vec<Event> {
    let query = EventQuery {
        kinds: EventKind::LOGINS.to_vec(),
        ..EventQuery::default()
    };
    let caller = admin_caller();
    let events = server.server.service().events();
    let page = events.search(&caller, &query, None, 100, ReadConsistency::Stale);
    let found = page.await.expect("a page").value.events;
    found.into_iter().rev().map(|found| found.event).collect()
}

async fn wrong_passwords(server: &TestServer) -> u64 {
    let mut logins = logins(server).await;
    logins.retain(|event| event.failure == Some(LoginFailure::WrongPassword));
    logins.iter().map(|event| event.count).sum()
}

fn file(server: &TestServer, name: &str) -> PathBuf {
    let cluster = server.server.cluster().borrow().clone();
    let own = cluster.member(cluster.own_id).expect("a member");
    server.ca.dir.path().join(&own.server.name).join(name)
}

fn raise_at_once(settings: &mut ServerSettings) {
    settings.raise_level_after = Some("0s".to_owned());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_stops_replicates_its_events_first() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let saved = file(&server, "pending-events");
    mistype(&server).await;

    // Only a very slow machine needs the file, which the next start then replicates.
    let mut was_saved = false;
    let server = server.restarted(|_| was_saved = saved.exists()).await;

    server.server.service().cluster().wait_ready().await;
    if was_saved {
        server.wait_for_events().await;
    }
    assert_eq!(wrong_passwords(&server).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_events_of_a_follower_reach_the_others_although_it_stops() {
    let [leader, follower, _other] = TestServer::start_three(AccessMode::Closed).await;
    create_ana(&leader).await;
    mistype(&follower).await;

    follower.server.stop().await.expect("stopped");

    let is_recorded = async || wrong_passwords(&leader).await == 1;
    wait_until("the leader has the event", is_recorded).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_a_majority_saves_its_events_and_stops() {
    let [leader, follower, other] = TestServer::start_three(AccessMode::Closed).await;
    create_ana(&leader).await;
    let saved = file(&leader, "pending-events");
    follower.server.stop().await.expect("stopped");
    other.server.stop().await.expect("stopped");
    let backlog = quorid_service::Backlog {
        batches: Vec::new(),
        waiting: vec![Event::new(EventKind::Login, leader.server.service().time())],
    };
    leader.server.service().events().restore(backlog);

    let stop = timeout(Duration::from_secs(30), leader.server.stop());
    stop.await.expect("in time").expect("stopped");

    assert!(saved.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn events_wait_in_a_file_until_the_level_rises() {
    let server = TestServer::start_at_level(FeatureLevel::OLDEST_SERVED).await;
    create_ana(&server).await;
    let saved = file(&server, "pending-events");
    mistype(&server).await;

    let server = server.restarted(|_| assert!(saved.exists())).await;
    mistype(&server).await;
    let counts = server.server.service().events().buffer_counts();
    assert!(counts.waiting >= 2 && counts.batches == 0, "{counts:?}");
    let server = server.restarted_with(raise_at_once, |_| {}).await;

    wait_until("the file is removed", async || !saved.exists()).await;
    assert_eq!(wrong_passwords(&server).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_logins_of_the_previous_version_are_taken_over_once() {
    let server = TestServer::start_at_level(FeatureLevel::OLDEST_SERVED).await;
    let ana = create_ana(&server).await;
    let app = ObjectId::from_bytes([7; 16]);
    let now = server.server.service().time().0;
    let login = |age_ms: u64, count, app: &[u8], failure: &str| OldLogin {
        first_ms: now - age_ms - 500,
        last_ms: now - age_ms,
        count,
        address: "192.0.2.7".to_owned(),
        way: "password".to_owned(),
        interface: "web".to_owned(),
        app: app.to_vec(),
        failure: failure.to_owned(),
        account: ana.as_bytes().to_vec(),
    };
    let old = OldLogins {
        logins: vec![
            login(1_000, 3, app.as_bytes(), ""),
            login(2_000, 5, &[], "wrong_password"),
            login(3_000, 1, &[], "no_such_reason"),
        ],
    };
    let content = old.encode_to_vec();
    let path = file(&server, "recent-logins");
    let write = || fs::write(&path, &content).expect("written");
    let is_removed = async || !path.exists();

    let server = server.restarted(|_| write()).await;
    assert!(server.server.service().events().buffer_counts().waiting >= 8);
    // A rollback finds the file as it was.
    let is_unchanged = || assert_eq!(fs::read(&path).expect("a file"), content);
    let server = server
        .restarted_with(raise_at_once, |_| is_unchanged())
        .await;
    wait_until("the file is removed", &is_removed).await;

    let taken_over = logins(&server).await;
    let summary = |event: &Event| (event.kind, now - event.time.0, event.count, event.app);
    assert_eq!(
        taken_over.iter().map(summary).collect::<Vec<_>>(),
        [
            (EventKind::Login, 2_000, 5, None),
            (EventKind::AppLogin, 1_000, 3, Some(app))
        ]
    );
    assert_eq!(taken_over[0].account, Some(ana));
    assert_eq!(taken_over[0].address, "192.0.2.7".parse().ok());
    assert_eq!(taken_over[0].failure, Some(LoginFailure::WrongPassword));

    // A crash before the removal would have left the file.
    let server = server.restarted(|_| write()).await;
    wait_until("the file is removed again", &is_removed).await;
    assert_eq!(logins(&server).await, taken_over);
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_files_do_not_keep_a_server_from_recording() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let paths = ["pending-events", "recent-logins"].map(|name| file(&server, name));
    let damage = || {
        for path in &paths {
            fs::write(path, [0xff; 9]).expect("written");
        }
    };

    let server = server.restarted(|_| damage()).await;
    mistype(&server).await;

    server.wait_for_events().await;
    assert_eq!(wrong_passwords(&server).await, 1);
}

//! Tests of the gRPC service `Events`: who sees what, paging, long polls and bad input.

use std::time::Duration;

use prost_types::Timestamp;
use quorid_api::proto::{
    Account, AttributeEdit, CheckPasswordRequest, CreateTokenRequest, DeleteAccountRequest, Event,
    EventFilter, ListEventsRequest, ListEventsResponse, PurgeRequest, SearchEventsRequest,
    UpdateAccountRequest, attribute_edit::Action, deleted_client::DeletedClient,
    events_client::EventsClient, groups_client::GroupsClient, tokens_client::TokensClient,
};
use quorid_directory::FeatureLevel;
use quorid_runtime::access::AccessMode;
use tokio::time::timeout;
use tonic::{Code, Request, Status, transport::Channel};

use crate::{
    permissions::{fill, group, join, new_user},
    support::{TestServer, accounts, basic, metadata, refusal, wait_until},
};

fn of_user(username: &str) -> EventFilter {
    EventFilter {
        user: format!("accounts/login:{username}"),
        ..EventFilter::default()
    }
}

fn changes() -> EventFilter {
    EventFilter {
        r#type: vec!["change".to_owned()],
        ..EventFilter::default()
    }
}

fn changes_after(cursor: &str) -> ListEventsRequest {
    ListEventsRequest {
        after: cursor.to_owned(),
        filter: Some(changes()),
        ..ListEventsRequest::default()
    }
}

fn authorized<T>(authorization: Option<&str>, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(value) = authorization {
        let value = value.parse().expect("ASCII");
        request.metadata_mut().insert("authorization", value);
    }
    request
}

/// Returns the first page of a search.
async fn search(
    channel: &Channel,
    authorization: Option<&str>,
    filter: EventFilter,
) -> Result<Vec<Event>, Status> {
    let request = SearchEventsRequest {
        filter: Some(filter),
        ..SearchEventsRequest::default()
    };
    let mut client = EventsClient::new(channel.clone());
    let page = client.search_events(authorized(authorization, request));
    Ok(page.await?.into_inner().events)
}

async fn feed(
    channel: &Channel,
    authorization: Option<&str>,
    request: ListEventsRequest,
) -> Result<ListEventsResponse, Status> {
    let mut client = EventsClient::new(channel.clone());
    let page = client.list_events(authorized(authorization, request));
    Ok(page.await?.into_inner())
}

async fn create(admin: &Channel, username: &str) -> Account {
    let request = new_user(username, "secret");
    let created = accounts(admin).create_account(request).await;
    created.expect("created").into_inner()
}

async fn set(admin: &Channel, username: &str, attribute: &str, value: &str) {
    let request = UpdateAccountRequest {
        account: Some(Account {
            name: format!("accounts/login:{username}"),
            ..Account::default()
        }),
        edits: vec![AttributeEdit {
            attribute: attribute.to_owned(),
            action: Action::Replace.into(),
            values: vec![value.to_owned()],
        }],
        ..UpdateAccountRequest::default()
    };
    accounts(admin).update_account(request).await.expect("set");
}

/// Returns the `authorization` header of a new token with the read scope.
async fn read_token(admin: &Channel, username: &str) -> String {
    let request = CreateTokenRequest {
        account: format!("accounts/login:{username}"),
        scope: "read".to_owned(),
        label: "siem".to_owned(),
        ..CreateTokenRequest::default()
    };
    let token = TokensClient::new(admin.clone()).create_token(request).await;
    format!("Bearer {}", token.expect("created").into_inner().text)
}

/// Sends a wrong password, and waits for its event.
async fn fail_login(server: &TestServer, username: &str) {
    let request = CheckPasswordRequest {
        name: format!("accounts/login:{username}"),
        password: "wrong".to_owned(),
        read: None,
    };
    let stranger = server.connect_without_certificate().await;
    let checked = accounts(&stranger).check_password(request).await;
    checked.expect_err("a wrong password");
    let admin = server.connect_as_admin().await;
    wait_until("the failure is in the log", async || {
        let events = search(&admin, None, of_user(username)).await;
        let events = events.expect("found");
        events.iter().any(|event| event.reason == "wrong_password")
    })
    .await;
}

/// Starts a server with the accounts of [`fill`], and with the auditors audrey and gitea.
async fn with_roles() -> (TestServer, Channel) {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    fill(&admin).await;
    create(&admin, "audrey").await;
    let mut groups = GroupsClient::new(admin.clone());
    let created = groups.create_group(group("auditors", Some("auditor")));
    created.await.expect("created");
    for member in ["audrey", "gitea"] {
        let joined = groups.change_members(join("auditors", member)).await;
        joined.expect("joined");
    }
    (server, admin)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_reads_only_what_it_may() {
    let (server, admin) = with_roles().await;
    let token = read_token(&admin, "gitea").await;
    let help_desk_token = read_token(&admin, "hedy").await;
    set(&admin, "mona", "disabled", "true").await;

    let from_address = |filter| EventFilter {
        ip_address: "127.0.0.1".to_owned(),
        ..filter
    };
    let own_changes = EventFilter {
        r#type: changes().r#type,
        ..of_user("xena")
    };
    let filters = [
        ("all", EventFilter::default()),
        ("xena", of_user("xena")),
        ("otto", of_user("otto")),
        ("opal", of_user("opal")),
        ("changes", own_changes),
        ("address", from_address(EventFilter::default())),
        ("xena's-address", from_address(of_user("xena"))),
    ];
    let auditors = "all xena otto opal changes";
    let admins = "all xena otto opal changes address xena's-address";
    let channel = server.connect_without_certificate().await;
    for (who, authorization, allowed) in [
        ("stranger", None, ""),
        ("user", Some(basic("xena:secret")), "xena"),
        ("help desk", Some(basic("hedy:secret")), "xena otto"),
        ("help desk token", Some(help_desk_token), "xena otto"),
        ("auditor", Some(basic("audrey:secret")), auditors),
        ("read-only token", Some(token), auditors),
        ("admin", Some(basic("opal:secret")), admins),
        ("disabled user manager", Some(basic("mona:secret")), ""),
    ] {
        let authorization = authorization.as_deref();
        for (what, filter) in &filters {
            let request = ListEventsRequest {
                filter: Some(filter.clone()),
                ..ListEventsRequest::default()
            };
            let searched = search(&channel, authorization, filter.clone()).await;
            let followed = feed(&channel, authorization, request).await;
            let is_allowed = allowed.split(' ').any(|name| name == *what);
            for error in [searched.err(), followed.err()] {
                let code = error.as_ref().map(Status::code);
                if is_allowed {
                    assert_eq!(code, None, "{who}, {what}: {error:?}");
                } else {
                    assert!(
                        matches!(code, Some(Code::PermissionDenied | Code::Unauthenticated)),
                        "{who}, {what}: {error:?}"
                    );
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_names_the_roles_that_suffice_and_leaves_an_event() {
    let (server, admin) = with_roles().await;
    let channel = server.connect_without_certificate().await;
    let own_changes = EventFilter {
        r#type: changes().r#type,
        ..of_user("xena")
    };
    let from_address = EventFilter {
        ip_address: "127.0.0.1".to_owned(),
        ..EventFilter::default()
    };
    for (username, filter, role) in [
        ("hedy", EventFilter::default(), "auditor"),
        ("otto", of_user("xena"), "auditor"),
        ("xena", own_changes, "auditor"),
        ("audrey", from_address, "operator"),
    ] {
        let login = basic(&format!("{username}:secret"));
        let result = search(&channel, Some(&login), filter).await;
        assert_eq!(metadata(result)["role"], role, "{username}");
        wait_until("the denial is in the log", async || {
            let events = search(&admin, None, of_user(username)).await;
            let events = events.expect("found");
            events
                .iter()
                .any(|event| event.r#type == "denial" && event.username == username)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ip_addresses_and_changes_are_hidden_from_those_who_may_not_see_them() {
    let (server, _) = with_roles().await;
    fail_login(&server, "xena").await;
    let channel = server.connect_without_certificate().await;
    for (username, sees_address, sees_changes) in [
        ("opal", true, true),
        ("audrey", false, true),
        ("hedy", false, false),
        ("xena", true, false),
    ] {
        let login = basic(&format!("{username}:secret"));
        let events = search(&channel, Some(&login), of_user("xena")).await;
        let events = events.expect("found");
        let has_failure = events.iter().any(|event| event.reason == "wrong_password");
        assert!(has_failure, "{username}");
        let has_address = events.iter().any(|event| !event.ip_address.is_empty());
        assert_eq!(has_address, sees_address, "{username}");
        let has_change = events.iter().any(|event| event.r#type == "change");
        assert_eq!(has_change, sees_changes, "{username}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_add_up_to_the_same_events_in_both_directions() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    for username in ["ana", "ben", "cleo", "dan", "eve"] {
        create(&admin, username).await;
    }
    let mut all = search(&admin, None, changes()).await.expect("found");
    assert!(all.len() >= 5, "{all:?}");
    assert_eq!(all[0].target, "eve");

    let mut searched = Vec::new();
    let mut request = SearchEventsRequest {
        page_size: 2,
        filter: Some(changes()),
        ..SearchEventsRequest::default()
    };
    let mut client = EventsClient::new(admin.clone());
    loop {
        let page = client.search_events(request.clone()).await;
        let page = page.expect("found").into_inner();
        assert!(page.events.len() <= 2);
        searched.extend(page.events);
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    assert_eq!(searched, all);

    let mut followed = Vec::new();
    let mut request = ListEventsRequest {
        page_size: 2,
        ..changes_after("start")
    };
    loop {
        let page = feed(&admin, None, request.clone()).await.expect("read");
        assert!(page.events.len() <= 2);
        followed.extend(page.events);
        if !page.has_more {
            break;
        }
        request.after = page.cursor;
    }
    all.reverse();
    assert_eq!(followed, all);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_poll_from_now_gets_the_next_event_and_delays_no_other_list() {
    const POLLS: usize = 6;
    let (server, admin) = with_roles().await;
    let now = feed(&admin, None, changes_after("now")).await;
    let now = now.expect("read");
    assert_eq!((now.events.len(), now.has_more), (0, false));

    let channel = server.connect_without_certificate().await;
    let login = basic("audrey:secret");
    let request = ListEventsRequest {
        wait: Some(Duration::from_secs(30).try_into().expect("in range")),
        ..changes_after(&now.cursor)
    };
    let mut polls = Vec::new();
    for _ in 0..POLLS {
        let channel = channel.clone();
        let login = login.clone();
        let request = request.clone();
        let poll = async move { feed(&channel, Some(&login), request).await };
        polls.push(tokio::spawn(poll));
    }
    let other = feed(&channel, Some(&login), changes_after("start"));
    let other = timeout(Duration::from_secs(25), other).await;
    other.expect("in time").expect("read");

    create(&admin, "ana").await;
    for poll in polls {
        let page = poll.await.expect("joined").expect("read");
        let targets: Vec<_> = page.events.into_iter().map(|event| event.target).collect();
        assert_eq!(targets, ["ana"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_follow_a_rename_and_end_with_a_purge() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    let name = create(&admin, "ana").await.name;
    fail_login(&server, "ana").await;

    set(&admin, "ana", "login_name", "anna").await;
    let request = DeleteAccountRequest {
        name: name.clone(),
        ..DeleteAccountRequest::default()
    };
    let deleted = accounts(&admin).delete_account(request).await;
    deleted.expect("deleted");
    let events = search(&admin, None, of_user("anna")).await.expect("found");
    let login = events.iter().find(|event| event.r#type == "login");
    assert_eq!(login.expect("a login").username, "anna");

    let request = PurgeRequest {
        name: name.clone(),
        request_id: String::new(),
    };
    let purged = DeletedClient::new(admin.clone()).purge(request).await;
    purged.expect("purged");
    let filter = EventFilter {
        user: name,
        ..EventFilter::default()
    };
    let events = search(&admin, None, filter).await.expect("found");
    let left = events.iter().map(|event| (&*event.action, &*event.target));
    assert_eq!(left.collect::<Vec<_>>(), [("purge", "")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_names_the_invalid_field() {
    type Edit = fn(&mut ListEventsRequest, &mut EventFilter);
    fn at(seconds: i64) -> Timestamp {
        Timestamp { seconds, nanos: 0 }
    }
    fn lasting(seconds: i64) -> prost_types::Duration {
        prost_types::Duration { seconds, nanos: 0 }
    }
    let cases: [(&str, Edit); 12] = [
        ("after", |request, _| request.after = "4711".into()),
        ("after", |request, _| request.after = "99999999999-0".into()),
        ("after", |request, _| request.after = "999-0".into()),
        ("wait", |request, _| request.wait = Some(lasting(31))),
        ("wait", |request, _| request.wait = Some(lasting(-1))),
        ("user", |_, filter| filter.user = "ana".into()),
        ("app", |_, filter| filter.app = "a\nb".into()),
        ("type", |_, filter| filter.r#type = vec!["logon".into()]),
        ("outcome", |_, filter| filter.outcome = "ok".into()),
        ("ip_address", |_, filter| filter.ip_address = "host".into()),
        ("until", |_, filter| filter.until = Some(at(-1))),
        ("since", |_, filter| {
            filter.since = Some(at(2));
            filter.until = Some(at(1));
        }),
    ];
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    for (field, edit) in cases {
        let mut request = ListEventsRequest::default();
        let mut filter = EventFilter::default();
        edit(&mut request, &mut filter);
        request.filter = Some(filter);
        let result = timeout(Duration::from_secs(4), feed(&admin, None, request)).await;
        let result = result.expect("no wait for a revision");
        let code = result.as_ref().err().map(Status::code);
        assert_eq!(code, Some(Code::InvalidArgument), "{field}");
        assert_eq!(metadata(result)["field"], field);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn there_is_no_log_below_its_feature_level() {
    let server = TestServer::start_at_level(FeatureLevel(15)).await;
    let admin = server.connect_as_admin().await;
    let (code, reason) = refusal(search(&admin, None, changes()).await);
    assert_eq!(
        (code, &*reason),
        (Code::FailedPrecondition, "FEATURE_LEVEL")
    );
}

//! Tests of the events and audit lines that logins, tokens, denials and admin actions produce.

use futures_util::FutureExt as _;
use quorid_api::proto::{
    Account, AttributeEdit, CheckPasswordRequest, RevokeTokensRequest, UpdateAccountRequest,
    attribute_edit::Action, groups_client::GroupsClient, revoke_tokens_request::Tokens,
    tokens_client::TokensClient,
};
use quorid_directory::{
    ClientAddress, FeatureLevel, GroupName, ObjectSelector, PresentedToken, Username,
    events::{EventKind, Interface, LoginFailure, LoginWay},
};
use quorid_oidc::SecretFromOauthClient;
use quorid_service::{Caller, EventQuery, ReadConsistency, VisibleEvent};

use super::{
    apis::{Apis, BILLING},
    delegation::delegate,
    testbed::{CALLBACK, SsoTestAppCredentials, SsoTestbed, VERIFIER, encoded},
};
use crate::{
    permissions::group,
    support::{TestServer, accounts, admin_caller, basic, refusal, wait_until, with_login},
};

const ANA: &str = "accounts/login:ana";

/// The events of one kind, the newest first.
async fn events(testbed: &SsoTestbed, kind: EventKind) -> Vec<VisibleEvent> {
    let query = EventQuery {
        kinds: vec![kind],
        ..EventQuery::default()
    };
    let caller = admin_caller();
    let events = testbed.servers[0].server.service().events();
    let page = events.search(&caller, &query, None, 1_000, ReadConsistency::Linearizable);
    page.await.expect("a page").value.events
}

/// Waits for a matching event, and returns the newest one.
async fn event(
    testbed: &SsoTestbed,
    kind: EventKind,
    is_meant: impl Fn(&VisibleEvent) -> bool,
) -> VisibleEvent {
    let find = async || events(testbed, kind).await.into_iter().find(&is_meant);
    wait_until("the event is in the log", async || find().await.is_some()).await;
    find().await.expect("it stays")
}

async fn fail_login(testbed: &SsoTestbed, username: &str, password: &str) {
    let request = CheckPasswordRequest {
        name: format!("accounts/login:{username}"),
        password: password.to_owned(),
        read: None,
    };
    let stranger = testbed.servers[0].connect_without_certificate().await;
    refusal(accounts(&stranger).check_password(request).await);
}

/// Waits until everything that the server has buffered so far is in the log.
async fn flush(testbed: &SsoTestbed) {
    testbed.create_user("zoe").await;
    fail_login(testbed, "zoe", "wrong").await;
    event(testbed, EventKind::Login, |found| found.username == "zoe").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_and_an_app_login_are_one_event_and_one_line_each() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    flush(&testbed).await;

    let mut logins = events(&testbed, EventKind::Login).await;
    logins.retain(|login| login.username == "ana");
    let app_logins = events(&testbed, EventKind::AppLogin).await;
    let ([login], [app_login]) = (&logins[..], &app_logins[..]) else {
        panic!("{logins:?} {app_logins:?}");
    };
    assert_eq!([&app_login.username, &app_login.app], ["ana", "gitea"]);
    assert_eq!(app_login.event.method, Some(LoginWay::Password));
    let session = login.event.session.expect("a session");
    assert_eq!(app_login.event.session, Some(session));

    let lines = testbed.servers[0].audit().new_ones(&testbed.admin).await;
    let of_ana = lines
        .iter()
        .filter(|line| line["action"] == "login" && line["display_name"] == "ana");
    assert_eq!(of_ana.count(), 1, "{lines:?}");
    let opened = lines.iter().find(|line| line["action"] == "open_app");
    let opened = opened.expect("a line");
    let fields = ["actor_login_name", "app", "method", "interface"].map(|field| &opened[field]);
    assert_eq!(fields, ["ana", "gitea", "password", "web"]);
    assert_eq!(opened["session"], session.to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_login_has_the_address_of_the_browser_and_a_retry_adds_none() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let code = browser.open(&testbed.gitea.authorization(&[])).await.code();
    let app_server = Caller::new(ClientAddress::parse("192.0.2.7:4000").expect("an address"));
    let sso = testbed.servers[0].server.service().sso();
    let (issuer, _) = sso.current_issuer(&app_server).await.expect("keys");
    let app = sso.app("gitea").expect("readable").expect("an app");
    let verifier = SecretFromOauthClient::new(VERIFIER.to_owned());
    let code = sso.verify_code(&issuer, &app, &code, Some(CALLBACK), Some(&verifier));
    let code = code.expect("a code");

    testbed.servers[0].clock.stop();
    for _ in 0..2 {
        let redeemed = sso.redeem_code(&app_server, &issuer, &app, &code).await;
        redeemed.expect("a grant");
    }

    let logins = events(&testbed, EventKind::AppLogin).await;
    let addresses: Vec<_> = logins.iter().map(|login| login.event.address).collect();
    assert_eq!(addresses, [Some([127, 0, 0, 1].into())]);
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_are_buffered_while_no_command_derives_them() {
    let server = TestServer::start_at_level(FeatureLevel(FeatureLevel::EVENTS.0 - 1)).await;
    let mut testbed = SsoTestbed::with(vec![server]).await;
    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.gitea, &mut browser, &[]).await;

    let server = testbed.servers.remove(0).upgraded().await;
    testbed.servers.push(server);
    let cluster = testbed.servers[0].server.service().cluster();
    let raised = cluster.raise_level(&admin_caller(), None).await;
    raised.expect("raised");

    let is_ana = |found: &VisibleEvent| found.username == "ana";
    let login = event(&testbed, EventKind::Login, is_ana).await;
    let app_login = event(&testbed, EventKind::AppLogin, is_ana).await;
    assert_eq!([login.event.count, app_login.event.count], [1, 1]);
    assert_eq!(app_login.event.session, login.event.session);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_login_has_its_reason_and_no_typed_name() {
    let testbed = SsoTestbed::start().await;
    fail_login(&testbed, "ana", "wrong").await;
    testbed.set("ana", "disabled", "true").await;
    fail_login(&testbed, "ana", "sesame").await;
    fail_login(&testbed, "tr0ub4dor", "ana").await;

    for (username, failure) in [
        ("ana", LoginFailure::WrongPassword),
        ("ana", LoginFailure::Disabled),
        ("", LoginFailure::UnknownUser),
    ] {
        let is_meant = |found: &VisibleEvent| {
            found.username == username && found.event.failure == Some(failure)
        };
        let login = event(&testbed, EventKind::Login, is_meant).await;
        assert_eq!(login.event.interface, Some(Interface::Api));
        assert!(!format!("{login:?}").contains("tr0ub4dor"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_right_password_in_a_denied_change_is_a_login() {
    let testbed = SsoTestbed::start().await;
    let request = UpdateAccountRequest {
        account: Some(Account {
            name: ANA.to_owned(),
            ..Account::default()
        }),
        current_password: "sesame".to_owned(),
        edits: vec![AttributeEdit {
            attribute: "disabled".to_owned(),
            action: Action::Replace.into(),
            values: vec!["true".to_owned()],
        }],
        ..UpdateAccountRequest::default()
    };
    let stranger = testbed.servers[0].connect_without_certificate().await;
    refusal(accounts(&stranger).update_account(request).await);

    let login = event(&testbed, EventKind::Login, |found| found.username == "ana").await;
    assert_eq!((login.event.failure, login.event.count), (None, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_loses_access_before_the_code_is_redeemed_has_a_denied_app_login() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let code = browser.open(&testbed.gitea.authorization(&[])).await.code();
    testbed.set("ana", "disabled", "true").await;

    let (status, _) = testbed.gitea.redeem(testbed.http(), &code).await;

    assert_eq!(status, 400);
    let denied = event(&testbed, EventKind::AppLogin, |_| true).await;
    assert_eq!([&denied.username, &denied.app], ["ana", "gitea"]);
    assert_eq!(denied.event.failure, Some(LoginFailure::Disabled));
    assert_eq!(denied.event.address, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_m2m_token_is_counted_but_its_secret_only_once() {
    let apis = Apis::start().await;
    for _ in 0..3 {
        apis.machine_token(&[("resource", BILLING)]).await;
    }
    flush(&apis).await;

    let tokens = events(&apis, EventKind::Token).await;
    assert_eq!(tokens.iter().map(|token| token.event.count).sum::<u64>(), 3);
    for token in &tokens {
        let names = [&token.username, &token.app, &token.target];
        assert_eq!(names, ["reports", "reports", "billing"]);
        assert_eq!(token.event.action, "issue_token");
        assert_eq!(token.event.method, Some(LoginWay::ClientSecret));
    }
    let logins = events(&apis, EventKind::Login).await;
    let logins = logins.iter().filter(|login| login.username == "reports");
    assert_eq!(logins.map(|login| login.event.count).sum::<u64>(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_names_known_accounts_but_no_claimed_client() {
    let testbed = SsoTestbed::start().await;
    let stranger = SsoTestAppCredentials {
        client_id: "tr0ub4dor",
        secret: None,
    };
    let form = encoded(&[("grant_type", "client_credentials")]);
    let http = testbed.http();
    http.post_as(&stranger, "/oauth2/token", &form).await;
    let channel = testbed.servers[0].connect_without_certificate().await;
    let request = with_login("ana:sesame", group("friends", None));
    refusal(GroupsClient::new(channel).create_group(request).await);

    let of_user = event(&testbed, EventKind::Denial, |found| {
        found.event.action == "create"
    })
    .await;
    assert_eq!(of_user.username, "ana");
    assert_eq!(of_user.event.detail, "creating a group");
    let is_token = |found: &VisibleEvent| found.event.action == "issue_token";
    let of_client = event(&testbed, EventKind::Denial, is_token).await;
    assert_eq!((of_client.event.account, of_client.event.app), (None, None));
    assert!(!format!("{of_client:?}").contains("tr0ub4dor"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_is_an_admin_action_unless_the_history_has_it() {
    let testbed = SsoTestbed::start().await;
    testbed.browser_of_ana().await;
    let mut client = TokensClient::new(testbed.admin.clone());
    // The history records the client secret of the app, but not the session of the user.
    for account in ["accounts/login:gitea", ANA] {
        let request = RevokeTokensRequest {
            tokens: Some(Tokens::Account(account.to_owned())),
            ..RevokeTokensRequest::default()
        };
        client.revoke_tokens(request).await.expect("revoked");
    }

    let action = event(&testbed, EventKind::AdminAction, |found| {
        found.target == "ana"
    })
    .await;
    assert_eq!(action.event.action, "revoke_tokens");
    assert_eq!(action.event.admin, "root");
    assert_eq!(events(&testbed, EventKind::AdminAction).await.len(), 1);
}

/// Logs a user in, and returns a caller that needs no further check before its command is proposed.
async fn session_caller(testbed: &SsoTestbed, username: &str) -> Caller {
    let mut browser = testbed.browser();
    browser.log_in("/console/login", username).await.page();
    let cookie = browser.cookie.expect("a cookie");
    let (_, token) = cookie.split_once('=').expect("a value");
    let token = PresentedToken::parse(token).expect("a token");
    let stranger = Caller::new(ClientAddress::parse("192.0.2.7:4000").expect("an address"));
    let sessions = testbed.servers[0].server.service().sessions();
    let found = sessions.authenticate(&stranger, token).await;
    found.expect("readable").expect("a session").0
}

#[tokio::test]
async fn a_cancelled_request_is_an_admin_action_only_if_it_was_authorized() {
    let testbed = SsoTestbed::start().await;
    delegate(&testbed).await;
    let delegation = testbed.servers[0].server.service().delegation();
    let writers = || ObjectSelector::GroupName(GroupName::parse("writers").expect("a name"));
    let ben = || ObjectSelector::Username(Username::parse("ben").expect("a name"));
    let caller = session_caller(&testbed, "ben").await;
    let asked = delegation.request_membership(&caller, writers(), "docs".to_owned(), None);
    asked.await.expect("asked");
    let mut audit = testbed.servers[0].audit();

    // Only olga owns the group.
    for username in ["ana", "olga"] {
        let caller = session_caller(&testbed, username).await;
        let answer = delegation.answer_request(&caller, writers(), ben(), true, None);
        assert!(answer.now_or_never().is_none());
        let lines = audit
            .until(|line| line["action"] == "approve_request")
            .await;
        assert_eq!(lines.last().expect("a line")["outcome"], "unknown");
    }

    testbed.servers[0].wait_for_events().await;
    let mut actions = events(&testbed, EventKind::AdminAction).await;
    actions.retain(|found| found.event.action == "approve_request");
    let [action] = &actions[..] else {
        panic!("{actions:?}");
    };
    assert_eq!(action.username, "olga");
    assert_eq!(action.event.detail, "outcome unknown");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_at_an_apps_login_page_and_a_client_secret_name_the_app() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser();
    let (_, page) = browser.open(&testbed.gitea.authorization(&[])).await.page();
    let wrong = [("name", "ana"), ("password", "wrong")];
    browser.press(&page, "Log in", &wrong).await;
    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    flush(&testbed).await;

    let logins = events(&testbed, EventKind::Login).await;
    let mut found: Vec<_> = logins
        .iter()
        .map(|login| (&*login.username, login.event.failure, &*login.app))
        .collect();
    found.sort_unstable();
    let wrong = Some(LoginFailure::WrongPassword);
    let expected = [
        ("ana", None, ""),
        ("ana", wrong, "gitea"),
        ("gitea", None, "gitea"),
        ("zoe", wrong, ""),
    ];
    assert_eq!(found, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denied_search_is_named_after_what_was_read() {
    let testbed = SsoTestbed::start().await;
    let login = format!("Authorization: {}", basic("ana:sesame"));
    let server = &testbed.servers[0];
    server.get_with("/api/v1/events/search", &[&login]).await;

    let denial = event(&testbed, EventKind::Denial, |found| found.username == "ana").await;
    assert_eq!(
        [&denial.event.action, &denial.event.detail],
        ["read_events", ""]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_names_what_changed_but_no_value() {
    let testbed = SsoTestbed::start().await;
    for (attribute, value, expected) in [
        ("real_name", "Ana Lima-Reis", "account: full_name"),
        ("disabled", "true", "account: disabled"),
        ("disabled", "false", "account: enabled"),
    ] {
        testbed.set("ana", attribute, value).await;
        let change = event(&testbed, EventKind::Change, |found| found.target == "ana").await;
        assert_eq!(change.event.detail, expected);
    }
    testbed
        .create_group("auditors", Some("auditor"), "ana")
        .await;
    let changes = events(&testbed, EventKind::Change).await;
    for expected in [
        "settings: roles_need_second_factor",
        "group",
        "group: members",
    ] {
        let is_found = changes.iter().any(|change| change.event.detail == expected);
        assert!(is_found, "{expected}: {changes:?}");
    }
}

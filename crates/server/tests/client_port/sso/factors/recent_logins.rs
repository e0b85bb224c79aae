//! Tests of recent logins: their reasons by each interface, their replication, and the help desk's
//! view of sessions.

use quorid_api::proto::{
    CheckPasswordRequest, CountLoginsRequest, ListAllLoginsRequest, ListLoginsRequest,
    ListLoginsResponse, LoginHour, logins_client::LoginsClient,
};
use quorid_directory::{ClearTextPassword, ObjectSelector, PresentedToken, TokenSecret, Username};
use quorid_factors::TestAuthenticator;
use quorid_service::{LoginCredentials, ReadConsistency};
use serde_json::json;
use tonic::{Request, transport::Channel};

use super::{
    LOGIN, add_passkey, ana_with_totp, assert_logged_in, enter_code, passkey_options, second_page,
};
use crate::{
    ldap::client::LdapTestClient,
    sso::testbed::{ISSUER, SsoTestAppCredentials, SsoTestbed},
    support::{LDAP_BASE, TestServer, accounts, admin_caller, wait_until, with_login},
};

fn request(username: &str) -> ListLoginsRequest {
    ListLoginsRequest {
        account: format!("accounts/login:{username}"),
        read: None,
    }
}

async fn list(channel: &Channel, request: Request<ListLoginsRequest>) -> ListLoginsResponse {
    let mut client = LoginsClient::new(channel.clone());
    client
        .list_logins(request)
        .await
        .expect("listed")
        .into_inner()
}

/// Returns the entries of an account as sorted lines.
async fn lines(testbed: &SsoTestbed, username: &str) -> Vec<String> {
    let listed = list(&testbed.admin, Request::new(request(username))).await;
    assert_eq!(listed.missing_servers, [""; 0]);
    let lines = listed.logins.into_iter().map(|login| {
        let words = [
            login.interface,
            login.way,
            login.app,
            login.failure,
            login.count.to_string(),
        ];
        let words: Vec<_> = words.into_iter().filter(|word| !word.is_empty()).collect();
        words.join(" ")
    });
    let mut lines: Vec<_> = lines.collect();
    lines.sort();
    lines
}

/// Returns the numbers of successful and failed logins in the last 24 hours.
async fn totals(testbed: &SsoTestbed) -> (u64, u64) {
    let mut client = LoginsClient::new(testbed.admin.clone());
    let counted = client.count_logins(CountLoginsRequest {}).await;
    let hours = counted.expect("counted").into_inner().hours;
    assert_eq!(hours.len(), 24);
    let sum =
        |(succeeded, failed), hour: &LoginHour| (succeeded + hour.succeeded, failed + hour.failed);
    hours.iter().fold((0, 0), sum)
}

async fn bind(server: &TestServer, username: &str, password: &str) {
    let mut ldap = LdapTestClient::stranger(server).await;
    ldap.bind(&format!("uid={username},{LDAP_BASE}"), password)
        .await;
}

/// Moves the clock to the beginning of a day, so that equal logins of the test share an entry.
fn begin_day(testbed: &SsoTestbed) {
    let now_s = testbed.servers[0].server.service().time().0 / 1_000;
    testbed.pass_s(86_400 - now_s % 86_400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_password_has_its_real_reason_and_an_unknown_name_is_only_counted() {
    let testbed = SsoTestbed::start().await;
    let server = &testbed.servers[0];
    for (name, attribute, value, reason) in [
        ("dora", "disabled", "true", "disabled"),
        ("emil", "expires", "2020-01-01T00:00:00Z", "expired"),
        (
            "finn",
            "valid_from",
            "2999-01-01T00:00:00Z",
            "not_yet_valid",
        ),
    ] {
        testbed.create_user(name).await;
        testbed.set(name, attribute, value).await;
        bind(server, name, "sesame").await;
        let expected = format!("ldap password {reason} 1");
        assert_eq!(lines(&testbed, name).await, [expected]);
    }
    bind(server, "later", "sesame").await;
    testbed.create_user("later").await;
    assert_eq!(lines(&testbed, "later").await, [""; 0]);
    assert_eq!(totals(&testbed).await, (0, 4));

    testbed.pass_s(24 * 3_600);
    assert_eq!(totals(&testbed).await, (0, 0));
    assert_eq!(lines(&testbed, "dora").await.len(), 1);
    testbed.pass_s(6 * 24 * 3_600);
    assert_eq!(lines(&testbed, "dora").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_and_its_second_factor_are_one_login() {
    let (testbed, app, mut browser) = ana_with_totp(SsoTestbed::start().await).await;
    let mut device = TestAuthenticator::new([1; 32]);
    add_passkey(&mut browser, &mut device).await;

    let mut other = testbed.browser();
    let page = second_page(&mut other, LOGIN).await;
    enter_code(&mut other, &page, &app.wrong_code(&testbed)).await;
    let code = app.next_code(&testbed);
    assert_logged_in(enter_code(&mut other, &page, &code).await);
    enter_code(&mut testbed.browser(), &page, &code).await;

    for is_disabled in ["false", "true"] {
        testbed.set("ana", "disabled", is_disabled).await;
        let mut browser = testbed.browser();
        let (_, page) = browser.open(LOGIN).await.page();
        let response = device.assert(ISSUER, &passkey_options(&page));
        browser
            .press(&page, "Log in", &[("passkey", &response)])
            .await;
    }
    let expected = [
        "web passkey 1",
        "web passkey disabled 1",
        "web password 1",
        "web password_and_code 1",
        "web password_and_code factor_reused 1",
        "web password_and_code wrong_code 1",
    ];
    assert_eq!(lines(&testbed, "ana").await, expected);
    assert_eq!(totals(&testbed).await, (3, 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_by_apps_and_of_secrets_have_their_reasons() {
    let testbed = SsoTestbed::start().await;
    testbed.set("gitea", "subject", "mail").await;
    testbed.create_user("ben").await;
    let authorization = testbed.gitea.authorization(&[]);
    let (status, _) = testbed.browser().log_in(&authorization, "ben").await.page();
    assert_eq!(status, 403);
    let expected = ["web password 1", "web session Gitea no_mail_address 1"];
    assert_eq!(lines(&testbed, "ben").await, expected);

    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    assert_eq!(lines(&testbed, "gitea").await, ["web client_secret 1"]);
    let secret = testbed.gitea.secret.as_deref().expect("a secret");
    let id = PresentedToken::parse(secret).expect("a token").id;
    let forged = SsoTestAppCredentials {
        client_id: "gitea",
        secret: Some(TokenSecret::new([0; 32]).text(id).to_string()),
    };
    assert_eq!(forged.refresh(testbed.http(), &json!(secret)).await.0, 401);
    let expected = ["web client_secret 1", "web client_secret wrong_token 1"];
    assert_eq!(lines(&testbed, "gitea").await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_logins_of_all_servers_are_merged_and_outlive_a_server() {
    let mut testbed = SsoTestbed::start_three().await;
    begin_day(&testbed);
    for server in &testbed.servers {
        bind(server, "ana", "sesame").await;
        bind(server, "ana", "sesame").await;
    }
    let check = CheckPasswordRequest {
        name: "accounts/login:ana".to_owned(),
        password: "wrong".to_owned(),
        ..CheckPasswordRequest::default()
    };
    let second = testbed.servers[1].connect_without_certificate().await;
    accounts(&second)
        .check_password(check)
        .await
        .expect_err("wrong");
    let expected = ["api password wrong_password 1", "ldap password 6"];
    wait_until("all logins are replicated", async || {
        lines(&testbed, "ana").await == expected
    })
    .await;

    let third = testbed.servers.pop().expect("three");
    third.server.stop().await.expect("stopped");
    assert_eq!(lines(&testbed, "ana").await, expected);
    assert_eq!(totals(&testbed).await, (6, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_counts_once_before_during_and_after_its_replication() {
    let testbed = SsoTestbed::start().await;
    begin_day(&testbed);
    let events = testbed.servers[0].server.service().events();
    let stored = || events.extent().expect("read").count;
    for count in 1..=2 {
        let before = stored();
        bind(&testbed.servers[0], "ana", "wrong").await;
        wait_until("the failure is in the log", async || {
            let is_stored = stored() > before;
            let expected = format!("ldap password wrong_password {count}");
            assert_eq!(lines(&testbed, "ana").await, [expected]);
            assert_eq!(totals(&testbed).await, (0, count));
            is_stored
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_of_all_logins_have_each_login_once() {
    let testbed = SsoTestbed::start().await;
    let names = ["ben", "cleo", "dora"];
    for name in names {
        testbed.create_user(name).await;
        testbed.browser().log_in(LOGIN, name).await;
    }
    bind(&testbed.servers[0], "ana", "wrong").await;
    bind(&testbed.servers[0], "nobody", "wrong").await;
    let mut client = LoginsClient::new(testbed.admin.clone());
    for (only_failed, expected) in [
        (false, vec!["ana", "ben", "cleo", "dora"]),
        (true, vec!["ana"]),
    ] {
        let mut request = ListAllLoginsRequest {
            only_failed,
            page_size: 1,
            page_token: String::new(),
        };
        let mut listed = Vec::new();
        loop {
            let page = client.list_all_logins(request.clone()).await;
            let page = page.expect("listed").into_inner();
            listed.extend(page.logins.into_iter().map(|logins| logins.login_name));
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        listed.sort();
        assert_eq!(listed, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_help_desk_sees_no_addresses_and_ends_sessions_which_other_users_cannot() {
    let testbed = SsoTestbed::start().await;
    for name in ["hedy", "xena"] {
        testbed.create_user(name).await;
    }
    testbed
        .create_group("desk", Some("help_desk"), "hedy")
        .await;
    let mut browser = testbed.browser_of_ana().await;
    let offline = [("scope", "openid offline_access")];
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &offline).await;

    let channel = testbed.servers[0].connect_without_certificate().await;
    for (login, address) in [("ana:sesame", "127.0.0.1"), ("hedy:sesame", "")] {
        let listed = list(&channel, with_login(login, request("ana"))).await;
        assert_eq!(listed.logins[0].address, address);
    }

    let service = testbed.servers[0].server.service();
    let name = |name| Username::parse(name).expect("valid");
    let [hedy, xena] = ["hedy", "xena"].map(|username| {
        let password = ClearTextPassword::parse("sesame").expect("valid");
        let login = LoginCredentials::new(name(username), password);
        admin_caller().without_certificate().with_login(Some(login))
    });
    let named = ObjectSelector::Username(name("ana"));
    let ana = service
        .objects()
        .get(&hedy, &named, false, ReadConsistency::Stale)
        .await;
    let ana = ana.expect("found").value.shown.object.id;
    for caller in [&xena, &admin_caller().without_certificate()] {
        assert!(service.sessions().list(caller, &ana).await.is_err());
        assert!(service.sso().connected_apps_of(caller, &ana).await.is_err());
        assert!(service.sessions().revoke_all(caller, &ana).await.is_err());
    }
    let sessions = service.sessions().list(&hedy, &ana).await.expect("listed");
    assert_eq!(sessions[0].created.client.as_str(), "-");
    let apps = service.sso().connected_apps_of(&hedy, &ana).await;
    assert_eq!(apps.expect("listed")[0].0.login_name, "gitea");

    service
        .sessions()
        .revoke_all(&hedy, &ana)
        .await
        .expect("ended");
    assert!(
        service
            .sessions()
            .list(&hedy, &ana)
            .await
            .expect("listed")
            .is_empty()
    );
    let refreshed = testbed
        .gitea
        .refresh(testbed.http(), &tokens["refresh_token"]);
    assert_eq!(refreshed.await.1["error"], "invalid_grant");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_that_is_abandoned_at_mfa_has_an_audit_line_but_no_event() {
    let (testbed, _, _) = ana_with_totp(SsoTestbed::start().await).await;
    let mut audit = testbed.servers[0].audit();
    audit.new_ones(&testbed.admin).await;
    let before = lines(&testbed, "ana").await;

    second_page(&mut testbed.browser(), LOGIN).await;

    let mut written = audit.new_ones(&testbed.admin).await;
    written.retain(|line| line["action"] == "prompt_mfa" || line["action"] == "login");
    let [line] = &written[..] else {
        panic!("{written:?}");
    };
    let fields = ["action", "outcome", "display_name", "method"].map(|field| &line[field]);
    assert_eq!(fields, ["prompt_mfa", "done", "ana", "password"]);
    assert!(line["address"].is_string(), "{line}");
    testbed.servers[0].wait_for_events().await;
    assert_eq!(lines(&testbed, "ana").await, before);
}

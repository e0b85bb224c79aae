//! Tests of apps, groups and roles that require a second factor or a fresh login.

use ldap3_proto::proto::LdapResultCode;
use quorid_api::proto::{
    Attribute, CheckPasswordRequest, CreateGroupRequest, CreateTokenRequest, DeleteAccountRequest,
    Group, groups_client::GroupsClient, tokens_client::TokensClient,
};
use serde_json::{Value, json};
use tonic::Code;

use super::{
    LOGIN, TestTotpApp, ana_with_totp, assert_logged_in, assert_page, enter_code, second_page,
};
use crate::{
    ldap::client::{LdapTestClient, bind},
    permissions::join,
    sso::{
        browser::{SsoTestBrowser, between},
        testbed::{SsoTestbed, create, document, verified},
    },
    support::{accounts, basic, refusal},
};

const ANA: &str = "uid=ana,ou=people,dc=example,dc=org";

/// Puts ana into a group that has this flag.
async fn require_of_ana(testbed: &SsoTestbed, attribute: &str) {
    let mut groups = GroupsClient::new(testbed.admin.clone());
    let group = Group {
        group_name: "staff".to_owned(),
        attributes: vec![Attribute {
            name: attribute.to_owned(),
            values: vec!["true".to_owned()],
        }],
        ..Group::default()
    };
    let create = CreateGroupRequest {
        group: Some(group),
        ..CreateGroupRequest::default()
    };
    groups.create_group(create).await.expect("created");
    groups
        .change_members(join("staff", "ana"))
        .await
        .expect("joined");
}

/// Redeems a code of the app `gitea`, and returns the claims `acr` and `amr` of its ID token.
pub(super) async fn login_claims(testbed: &SsoTestbed, code: &str) -> Value {
    let (_, tokens) = testbed.gitea.redeem(testbed.http(), code).await;
    let (_, keys) = document(&testbed.http().get("/oauth2/jwks").await);
    let (_, claims) = verified(&tokens["id_token"], &keys).expect("a published key");
    json!([claims["acr"], claims["amr"]])
}

/// Adds an authenticator app on the page that asks for a second factor, and returns the code for
/// the app after it.
pub(super) async fn enrol_and_continue(
    testbed: &SsoTestbed,
    browser: &mut SsoTestBrowser,
    page: &str,
) -> String {
    let query = between(page, "href=\"/console/factors/totp", "\"").expect("a link");
    let (_, page) =
        TestTotpApp::add(testbed, browser, &format!("/console/factors/totp{query}")).await;
    let query = between(&page, "href=\"/oauth2/resume", "\"").expect("a way back to the app");
    browser.open(&format!("/oauth2/resume{query}")).await.code()
}

#[tokio::test]
async fn an_app_that_needs_a_second_factor_leads_through_the_enrolment() {
    for acr_values in ["", "mfa"] {
        let testbed = SsoTestbed::start().await;
        let mut browser = testbed.browser_of_ana().await;
        let code = browser.open(&testbed.gitea.authorization(&[])).await.code();
        assert_eq!(login_claims(&testbed, &code).await, json!(["pwd", ["pwd"]]));
        testbed.set("gitea", "needs_second_factor", "true").await;
        let acr = ("acr_values", acr_values);

        let silent = testbed.gitea.authorization(&[acr, ("prompt", "none")]);
        assert_eq!(browser.open(&silent).await.error(), "login_required");
        browser.open(&testbed.cli.authorization(&[])).await.code();

        let asked = browser.open(&testbed.gitea.authorization(&[acr])).await;
        let page = assert_page(
            asked,
            200,
            "The application requires multi-factor authentication",
        );
        let code = enrol_and_continue(&testbed, &mut browser, &page).await;
        let claims = login_claims(&testbed, &code).await;
        assert_eq!(claims, json!(["mfa", ["pwd", "otp", "mfa"]]));
    }
}

#[tokio::test]
async fn a_member_of_a_group_that_needs_a_second_factor_adds_one_before_anything_else() {
    let testbed = SsoTestbed::start().await;
    require_of_ana(&testbed, "needs_second_factor").await;
    let mut browser = testbed.browser();
    let needed = "Your account requires";

    let asked = browser
        .log_in(&testbed.gitea.authorization(&[]), "ana")
        .await;
    let page = assert_page(asked, 200, needed);
    for path in ["/console", "/console/accounts", "/console/password"] {
        assert_page(browser.open(path).await, 200, needed);
    }
    enrol_and_continue(&testbed, &mut browser, &page).await;
    let step_up = testbed.gitea.authorization(&[("acr_values", "mfa")]);
    assert_page(
        browser.open(&step_up).await,
        403,
        "requires a confirmed MFA method",
    );

    let (_, page) = browser.open("/console/password").await.page();
    let fields = [("password", "sesame"), ("new-password", "four more words")];
    let changed = browser.press(&page, "Change password", &fields).await;
    assert_page(changed, 200, "Confirm your identity");
}

#[tokio::test]
async fn programs_need_a_token_instead_of_the_password_of_a_user_who_needs_a_second_factor() {
    let (testbed, ..) = ana_with_totp(SsoTestbed::start().await).await;
    let server = &testbed.servers[0];
    let mut bound_earlier = LdapTestClient::stranger(server).await;
    assert_eq!(
        bound_earlier.bind(ANA, "sesame").await,
        LdapResultCode::Success
    );

    require_of_ana(&testbed, "needs_second_factor").await;

    let search = bound_earlier.search(ANA, "(objectClass=*)").await.result();
    assert_eq!(search.code, LdapResultCode::InvalidCredentials);
    let mut ldap = LdapTestClient::stranger(server).await;
    for (password, names_tokens) in [("sesame", true), ("wrong", false)] {
        let refused = ldap.ask(bind(ANA, password)).await;
        assert_eq!(refused.code, LdapResultCode::InvalidCredentials);
        assert_eq!(
            refused.message.contains("token"),
            names_tokens,
            "{refused:?}"
        );
    }
    let login = basic("ana:sesame");
    let headers = [("authorization", login.as_str())];
    let scim = testbed
        .http()
        .send("GET", "/scim/v2/Users", &headers, "")
        .await;
    assert!(
        scim.status() == 401 && scim.body().contains("MFA"),
        "{scim:?}"
    );
    let check = CheckPasswordRequest {
        name: "accounts/login:ana".to_owned(),
        password: "sesame".to_owned(),
        ..CheckPasswordRequest::default()
    };
    let checked = accounts(&testbed.admin).check_password(check).await;
    let needed = (Code::PermissionDenied, "SECOND_FACTOR_NEEDED".to_owned());
    assert_eq!(refusal(checked), needed);
    let delete = DeleteAccountRequest {
        name: "accounts/login:ana".to_owned(),
        current_password: "sesame".to_owned(),
        ..DeleteAccountRequest::default()
    };
    let stranger = server.connect_without_certificate().await;
    assert_eq!(
        refusal(accounts(&stranger).delete_account(delete).await),
        needed
    );

    let create = CreateTokenRequest {
        account: "accounts/login:ana".to_owned(),
        ..CreateTokenRequest::default()
    };
    let token = TokensClient::new(testbed.admin.clone())
        .create_token(create)
        .await;
    let token = token.expect("created").into_inner().text;
    assert_eq!(ldap.bind(ANA, &token).await, LdapResultCode::Success);
}

#[tokio::test]
async fn a_fresh_login_lasts_five_minutes_and_ignores_remembered_devices() {
    // The requirement is set on the app, on the API that it calls, or on a group of the user.
    for service in [Some("gitea"), Some("billing"), None] {
        let (testbed, app, _) = ana_with_totp(SsoTestbed::start().await).await;
        let api = [("api_address", "https://billing.example.org")];
        create(&testbed.admin, "service", "billing", &api).await;
        testbed.set("gitea", "calls_api", "billing").await;
        let (mut browser, gitea) = (testbed.browser(), testbed.gitea.authorization(&[]));
        let page = second_page(&mut browser, &gitea).await;
        let code = app.next_code(&testbed);
        let fields = [("code", code.as_str()), ("remember", "yes")];
        browser.press(&page, "Continue", &fields).await.code();
        match service {
            Some(name) => testbed.set(name, "needs_fresh_login", "true").await,
            None => require_of_ana(&testbed, "needs_fresh_login").await,
        }
        browser.open(&gitea).await.code();

        testbed.pass_s(5 * 60);
        let page = second_page(&mut browser, &gitea).await;
        assert!(!page.contains("Remember this device"), "{page}");
        enter_code(&mut browser, &page, &app.next_code(&testbed))
            .await
            .code();
    }
}

#[tokio::test]
async fn a_login_for_the_write_scope_of_the_admin_api_needs_reauthentication() {
    // A request that names the API and no scope gets both scopes.
    for write in [
        ("scope", "openid admin:write"),
        ("resource", "quorid:admin"),
    ] {
        let (testbed, app, _) = ana_with_totp(SsoTestbed::start().await).await;
        testbed.set("gitea", "calls_api", "quorid:admin").await;
        let mut browser = testbed.browser();
        let page = second_page(&mut browser, LOGIN).await;
        let code = app.next_code(&testbed);
        let fields = [("code", code.as_str()), ("remember", "yes")];
        assert_logged_in(browser.press(&page, "Continue", &fields).await);
        let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[write]).await;

        testbed.pass_s(5 * 60);
        let refresh = testbed
            .gitea
            .refresh(testbed.http(), &tokens["refresh_token"]);
        let (status, refreshed) = refresh.await;
        assert_eq!(status, 200, "{refreshed}");
        let read = testbed
            .gitea
            .authorization(&[("scope", "openid admin:read")]);
        browser.open(&read).await.code();

        let page = second_page(&mut browser, &testbed.gitea.authorization(&[write])).await;
        assert!(!page.contains("Remember this device"), "{page}");
        enter_code(&mut browser, &page, &app.next_code(&testbed))
            .await
            .code();
    }
}

#[tokio::test]
async fn a_step_up_needs_the_factor_itself_and_keeps_the_logins_to_other_apps() {
    let (testbed, app, _) = ana_with_totp(SsoTestbed::start().await).await;
    testbed.set("gitea", "needs_second_factor", "true").await;
    let mut browser = testbed.browser();
    let page = second_page(&mut browser, LOGIN).await;
    let code = app.next_code(&testbed);
    let fields = [("code", code.as_str()), ("remember", "yes")];
    assert_logged_in(browser.press(&page, "Continue", &fields).await);
    browser.cookie = None;
    assert_logged_in(browser.log_in(LOGIN, "ana").await);
    let (earlier_cookie, tokens) = (
        browser.cookie.clone(),
        testbed.tokens(&testbed.cli, &mut browser, &[]).await,
    );

    testbed.set("gitea", "acr_level", "fresh=mfa:300").await;
    let either = testbed.gitea.authorization(&[("acr_values", "fresh mfa")]);
    let code = browser.open(&either).await.code();
    assert_eq!(login_claims(&testbed, &code).await[0], "mfa");

    let step_up = testbed
        .gitea
        .authorization(&[("acr_values", "mfa"), ("max_age", "600")]);
    let page = second_page(&mut browser, &step_up).await;
    enter_code(&mut browser, &page, &app.next_code(&testbed))
        .await
        .code();

    assert_ne!(browser.cookie, earlier_cookie);
    assert_eq!(
        testbed.http().user_info(&tokens["access_token"]).await.0,
        200
    );
    let (_, console) = browser.open("/console").await.page();
    browser.press(&console, "Log out", &[]).await;
    assert_eq!(
        testbed.http().user_info(&tokens["access_token"]).await.0,
        401
    );
}

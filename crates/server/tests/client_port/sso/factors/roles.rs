//! Tests of the MFA that every role needs by default, in new and in upgraded directories.

use quorid_api::proto::{
    CreateTokenRequest, RaiseLevelRequest, groups_client::GroupsClient, tokens_client::TokensClient,
};
use quorid_directory::FeatureLevel;
use tonic::Code;

use super::{LOGIN, TestTotpApp, assert_page};
use crate::{
    permissions::{group, join},
    sso::testbed::{SsoTestHttpClient, SsoTestbed},
    support::{TestServer, cluster, refusal, with_login},
};

/// Makes ana an admin. Returns a token that she has created with her password, and one from an
/// admin.
async fn make_admin(bed: &SsoTestbed) -> [String; 2] {
    let request = || CreateTokenRequest {
        account: "accounts/login:ana".to_owned(),
        scope: "write".to_owned(),
        ..CreateTokenRequest::default()
    };
    let mut tokens = TokensClient::new(bed.servers[0].connect_without_certificate().await);
    let own = tokens.create_token(with_login("ana:sesame", request()));
    let own = own.await.expect("created");
    let mut tokens = TokensClient::new(bed.admin.clone());
    let given = tokens.create_token(request()).await.expect("created");
    let mut groups = GroupsClient::new(bed.admin.clone());
    let admins = group("admins", Some("operator"));
    groups.create_group(admins).await.expect("created");
    let joined = groups.change_members(join("admins", "ana")).await;
    joined.expect("joined");
    [own, given].map(|created| created.into_inner().text)
}

/// The password and the password-only token are denied, and the console leads to enrollment.
async fn assert_needs_mfa(bed: &SsoTestbed, [own, given]: &[String; 2]) {
    let mut groups = GroupsClient::new(bed.servers[0].connect_without_certificate().await);
    let create = |secret: &str| with_login(&format!("ana:{secret}"), group("new", Some("reader")));
    for secret in ["sesame", own] {
        assert_eq!(
            refusal(groups.create_group(create(secret)).await),
            (Code::PermissionDenied, "SECOND_FACTOR_NEEDED".to_owned())
        );
    }
    let mut browser = bed.browser();
    browser.log_in(LOGIN, "ana").await;
    let (_, page) = browser.open("/console/cluster").await.page();
    assert!(!page.contains("Invite a server"), "{page}");
    assert!(page.contains("/console/factors/totp"), "{page}");
    TestTotpApp::add(bed, &mut browser, "/console/factors/totp").await;
    assert_page(
        browser.open("/console/cluster").await,
        200,
        "Invite a server",
    );
    groups.create_group(create(given)).await.expect("created");
}

#[tokio::test]
async fn a_role_needs_mfa_without_any_setting() {
    let bed = SsoTestbed::start().await;
    let tokens = make_admin(&bed).await;
    assert_needs_mfa(&bed, &tokens).await;
}

#[tokio::test]
async fn an_upgrade_names_the_affected_admin_and_token_before_it_requires_mfa() {
    let server = TestServer::start_at_level(FeatureLevel(15)).await;
    let mut bed = SsoTestbed::with(vec![server]).await;
    let tokens = make_admin(&bed).await;
    let server = bed.servers.remove(0).upgraded().await;
    bed.admin = server.connect_as_admin().await;
    bed.http = vec![SsoTestHttpClient(server.connect_http().await)];
    bed.servers.push(server);

    let mut browser = bed.browser();
    browser.log_in(LOGIN, "ana").await;
    assert_page(
        browser.open("/console/cluster").await,
        200,
        "Invite a server",
    );
    let service = bed.servers[0].server.service();
    let effects = service.upgrade_effects().expect("read").expect("a level");
    let about_ana: Vec<_> = effects.iter().filter(|text| text.contains("ana")).collect();
    let [user, token] = about_ana[..] else {
        panic!("{effects:?}");
    };
    assert!(
        user.starts_with("ana has a role, so must set up MFA"),
        "{user}"
    );
    let id = tokens[0].split('_').nth(1).expect("an ID");
    assert!(
        token.contains(id) && token.contains("stops working"),
        "{token}"
    );

    let raised = cluster(&bed.admin)
        .raise_level(RaiseLevelRequest::default())
        .await;
    raised.expect("raised");
    assert_eq!(service.upgrade_effects().expect("read"), None);
    assert_needs_mfa(&bed, &tokens).await;
}

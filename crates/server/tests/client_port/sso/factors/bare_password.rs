//! Tests of what the password of a user with a second factor can do without that factor.

use ldap3_proto::proto::LdapResultCode;
use quorid_api::proto::{
    Account, AttributeEdit, CheckPasswordRequest, CreateTokenRequest, GetAccountRequest,
    GetSsoRequest, ResetFactorsRequest, UpdateAccountRequest, attribute_edit::Action,
    factors_client::FactorsClient, groups_client::GroupsClient, sso_client::SsoClient,
    tokens_client::TokensClient,
};
use tonic::{Code, Request};

use super::ana_with_totp;
use crate::{
    ldap::client::LdapTestClient,
    permissions::join,
    sso::{
        browser::{SsoTestBrowser, between},
        testbed::SsoTestbed,
    },
    support::{accounts, basic, refusal, with_login},
};

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB";

/// Starts a server with ben, and with the admin ana, who has a second factor. Also returns her
/// browser.
async fn start() -> (SsoTestbed, SsoTestBrowser) {
    let (testbed, _, browser) = ana_with_totp(SsoTestbed::start().await).await;
    testbed
        .create_group("admins", Some("operator"), "ana")
        .await;
    testbed.create_user("ben").await;
    (testbed, browser)
}

fn bare<T>(message: T) -> Request<T> {
    with_login("ana:sesame", message)
}

fn edit(name: &str, attribute: &str, value: &str) -> UpdateAccountRequest {
    UpdateAccountRequest {
        account: Some(Account {
            name: format!("accounts/login:{name}"),
            ..Account::default()
        }),
        edits: vec![AttributeEdit {
            attribute: attribute.to_owned(),
            action: Action::Replace.into(),
            values: vec![value.to_owned()],
        }],
        ..UpdateAccountRequest::default()
    }
}

fn get(name: &str) -> GetAccountRequest {
    GetAccountRequest {
        name: format!("accounts/login:{name}"),
        ..GetAccountRequest::default()
    }
}

#[tokio::test]
async fn a_bare_password_uses_no_role_and_creates_no_way_in() {
    let (testbed, _) = start().await;
    let channel = testbed.servers[0].connect_without_certificate().await;
    let token = |name| CreateTokenRequest {
        account: get(name).name,
        ..CreateTokenRequest::default()
    };
    let reset = ResetFactorsRequest {
        account: get("ben").name,
        ..ResetFactorsRequest::default()
    };
    let key = edit("ana", "ssh_public_key", KEY);
    let without_login = UpdateAccountRequest {
        current_password: "sesame".to_owned(),
        ..key.clone()
    };
    let (mut tokens, mut accounts) = (TokensClient::new(channel.clone()), accounts(&channel));
    let (mut groups, mut factors) = (
        GroupsClient::new(channel.clone()),
        FactorsClient::new(channel.clone()),
    );
    let refusals = [
        refusal(tokens.create_token(bare(token("ana"))).await.map(drop)),
        refusal(tokens.create_token(bare(token("ben"))).await.map(drop)),
        refusal(groups.change_members(bare(join("admins", "ben"))).await),
        refusal(factors.reset_factors(bare(reset)).await),
        refusal(
            SsoClient::new(channel)
                .get_sso(bare(GetSsoRequest {}))
                .await,
        ),
        refusal(accounts.update_account(bare(key)).await),
        refusal(accounts.update_account(without_login).await),
        refusal(
            accounts
                .update_account(bare(edit("ana", "mail", "x@example.org")))
                .await,
        ),
        refusal(
            accounts
                .update_account(bare(edit("ben", "locale", "de")))
                .await,
        ),
    ];
    for (row, (code, reason)) in refusals.into_iter().enumerate() {
        assert_eq!(
            (code, &*reason),
            (Code::PermissionDenied, "SECOND_FACTOR_NEEDED"),
            "{row}"
        );
    }

    testbed.set("ben", "employee_number", "7").await;
    let ben = accounts.get_account(bare(get("ben"))).await.expect("read");
    assert_eq!(ben.into_inner().attributes, []);
}

#[tokio::test]
async fn ldap_and_scim_accept_a_bare_password_but_not_its_role() {
    let (testbed, _) = start().await;
    let dn = |name| format!("uid={name},ou=people,dc=example,dc=org");
    let mut ldap = LdapTestClient::stranger(&testbed.servers[0]).await;
    assert_eq!(
        ldap.bind(&dn("ana"), "sesame").await,
        LdapResultCode::Success
    );
    let eve = [("objectClass", "inetOrgPerson"), ("cn", "Eve")];
    assert_eq!(
        ldap.add(&dn("eve"), &eve).await,
        LdapResultCode::InsufficentAccessRights
    );

    let login = basic("ana:sesame");
    let headers = [
        ("authorization", &*login),
        ("content-type", "application/scim+json"),
    ];
    let eve = r#"{"schemas":["urn:ietf:params:scim:schemas:core:2.0:User"],"userName":"eve","displayName":"Eve"}"#;
    let scim = testbed
        .http()
        .send("POST", "/scim/v2/Users", &headers, eve)
        .await;
    assert!(
        scim.status() == 403 && scim.body().contains("create a token"),
        "{scim:?}"
    );
}

#[tokio::test]
async fn a_bare_password_is_checked_and_changes_itself_and_the_profile() {
    let (testbed, _) = start().await;
    let mut accounts = accounts(&testbed.servers[0].connect_without_certificate().await);
    let change = UpdateAccountRequest {
        new_password: "four more words".to_owned(),
        ..edit("ana", "locale", "de")
    };
    accounts
        .update_account(bare(change))
        .await
        .expect("changed");
    let check = CheckPasswordRequest {
        name: get("ana").name,
        password: "four more words".to_owned(),
        ..CheckPasswordRequest::default()
    };
    accounts.check_password(check).await.expect("right");
}

#[tokio::test]
async fn a_token_from_the_console_has_the_role() {
    let (testbed, mut browser) = start().await;
    let ana = accounts(&testbed.admin).get_account(get("ana")).await;
    let path = format!(
        "/console/accounts/{}/tokens",
        ana.expect("read").into_inner().id
    );
    let (_, page) = browser.open(&path).await.page();
    let fields = [("scope", "write"), ("password", "sesame")];
    let (_, page) = browser.press(&page, "Create token", &fields).await.page();
    let token = between(&page, "data-copy=\"Token\">", "<").expect("a token");

    let mut groups = GroupsClient::new(testbed.servers[0].connect_without_certificate().await);
    let request = with_login(&format!("ana:{token}"), join("admins", "ben"));
    groups.change_members(request).await.expect("joined");
}

//! Tests of the account that a spelling of a name or an address leads to, on the pages for logins
//! and forgotten passwords.

use ldap3_proto::LdapResultCode;
use quorid_api::proto::{GetAccountRequest, RaiseLevelRequest};
use quorid_directory::FeatureLevel;
use quorid_runtime::access::AccessMode;

use crate::{
    brute_force::{check, create},
    ldap::client::LdapTestClient,
    support::{TestServer, accounts, admin_caller, change_setting, cluster, refusal, with_login},
};

#[tokio::test(flavor = "multi_thread")]
async fn after_an_upgrade_no_login_or_link_reaches_another_account() {
    let server = TestServer::start_at_level(FeatureLevel(12)).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    for (name, address) in [
        ("İsmail", "a@münchen.example"),
        ("ismail", "a@xn--mnchen-3ya.example"),
        ("İpek@example.org", "b@münchen.example"),
        ("ben", "ipek@example.org"),
    ] {
        create(&mut admin, name, &[("mail", address)]).await;
    }
    drop(admin);
    let server = server.upgraded().await;
    let mut cluster = cluster(&server.connect_as_admin().await);
    let raised = cluster.raise_level(RaiseLevelRequest::default()).await;
    raised.expect("raised");

    let (service, caller) = (server.server.service(), admin_caller());
    let resolve = async |typed: &str| {
        let name = service
            .authenticator()
            .resolve_username(&caller, typed)
            .await;
        name.expect("read").expect("a name").to_string()
    };
    for (typed, owner) in [
        ("a@MÜNCHEN.example", "İsmail"),
        ("a@xn--mnchen-3ya.example", "ismail"),
        ("b@xn--mnchen-3ya.example", "İpek@example.org"),
        ("ipek@example.org", "ben"),
    ] {
        assert_eq!(resolve(typed).await, owner.to_lowercase());
        let email = service
            .passwords()
            .create_reset_email(&caller, typed)
            .await
            .expect("read");
        assert_eq!(
            email.expect("a link").recipient.login_name,
            owner.to_lowercase()
        );
    }
    // Separate counts of wrong passwords would reveal that the address is unknown.
    assert_eq!(
        resolve("İ@münchen.example").await,
        resolve("i@xn--mnchen-3ya.example").await
    );
}

/// Starts a server whose users have the password `secret`. Only the aliases of ben and cleo are
/// not another user's username or email address.
async fn with_aliases() -> TestServer {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    create(
        &mut admin,
        "ana@corp.example",
        &[("mail", "ana@example.org")],
    )
    .await;
    for (name, alias) in [
        ("ben", r"CORP\bokri"),
        ("cleo", "Cleo.Diaz@corp.example"),
        ("dora", "ana@example.org"),
        ("emil", "ana@corp.example"),
    ] {
        create(&mut admin, name, &[("login_alias", alias)]).await;
    }
    server
}

fn get_ben(login: &str) -> tonic::Request<GetAccountRequest> {
    let request = GetAccountRequest {
        name: "accounts/login:ben".to_owned(),
        ..GetAccountRequest::default()
    };
    with_login(login, request)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_never_takes_a_login_from_a_username_or_an_email_address() {
    let server = with_aliases().await;
    let (service, caller) = (server.server.service(), admin_caller());
    let resolve = async |typed: &str| {
        let name = service
            .authenticator()
            .resolve_username(&caller, typed)
            .await;
        name.expect("read").expect("a name").to_string()
    };
    for (typed, owner) in [
        (r"corp\BOkri", "ben"),
        ("cleo.diaz@CORP.example", "cleo"),
        ("ana@example.org", "ana@corp.example"),
        ("ana@corp.example", "ana@corp.example"),
    ] {
        assert_eq!(resolve(typed).await, owner, "{typed}");
    }
    // An unknown name is counted like a known one, in all its spellings.
    assert_ne!(resolve(r"OTHER\bokri").await, "ben");
    assert_eq!(resolve(r"OTHER\bokri").await, resolve(r"other\BOKRI").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_logs_in_via_ldap_and_the_api() {
    let server = with_aliases().await;
    let mut ldap = LdapTestClient::stranger(&server).await;
    let mut api = accounts(&server.connect_without_certificate().await);
    for (name, logs_in) in [
        (r"corp\BOkri", true),
        ("cleo.diaz@corp.example", true),
        (r"OTHER\bokri", false),
        (r"CORP\ben", false),
        ("ana@example.org", false),
    ] {
        let bound = ldap.bind(name, "secret").await;
        assert_eq!(
            bound == LdapResultCode::Success,
            logs_in,
            "{name}: {bound:?}"
        );
        let read = api.get_account(get_ben(&format!("{name}:secret"))).await;
        assert_eq!(read.is_ok(), logs_in, "{name}: {read:?}");
        let checked = api.check_password(check(name, "secret")).await;
        assert_eq!(checked.is_ok(), logs_in, "{name}: {checked:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_username_and_its_aliases_share_one_lockout() {
    let server = with_aliases().await;
    change_setting(
        &server.connect_as_admin().await,
        "lockout_failures",
        Some(3),
    )
    .await;
    let mut api = accounts(&server.connect_without_certificate().await);
    for (login, reason) in [
        ("ben:first", "WRONG_PASSWORD"),
        (r"CORP\bokri:second", "WRONG_PASSWORD"),
        (r"corp\BOKRI:third", "WRONG_PASSWORD"),
        (r"CORP\bokri:secret", "TOO_MANY_FAILURES"),
        ("ben:secret", "TOO_MANY_FAILURES"),
    ] {
        assert_eq!(
            refusal(api.get_account(get_ben(login)).await).1,
            reason,
            "{login}"
        );
    }
}

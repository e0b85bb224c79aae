//! Tests of the day of the last login: the logins that store it, and the callers that see it.

use quorid_api::proto::{CheckPasswordRequest, GetAccountRequest, ListAccountsRequest};
use quorid_runtime::access::AccessMode;
use tonic::transport::Channel;

use crate::{
    console::log_in_as,
    ldap::client::LdapTestClient,
    permissions::fill,
    support::{LDAP_BASE, TestServer, accounts, wait_until, with_login},
};

/// The usernames of the accounts that a caller finds with a last login.
async fn logged_in(channel: &Channel, login: &str) -> String {
    let request = ListAccountsRequest {
        filter: "last_login>=2020-01-01".to_owned(),
        ..ListAccountsRequest::default()
    };
    let found = accounts(channel)
        .list_accounts(with_login(login, request))
        .await;
    let mut names: Vec<_> = found
        .expect("read")
        .into_inner()
        .accounts
        .into_iter()
        .map(|account| account.login_name)
        .collect();
    names.sort();
    names.join(" ")
}

/// Waits until the reader rita finds a last login for exactly these accounts. A slow server stores
/// it after its answer.
pub(crate) async fn wait_for_logins(channel: &Channel, names: &str) {
    let are_stored = async || logged_in(channel, "rita:secret").await == names;
    wait_until(&format!("the logins of {names} are stored"), are_stored).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_at_a_follower_are_stored_and_shown_to_staff_and_to_the_account_itself() {
    let [leader, follower, _other] = TestServer::start_three(AccessMode::Closed).await;
    fill(&leader.connect_as_admin().await).await;
    let channel = leader.connect_without_certificate().await;

    let mut ldap = LdapTestClient::stranger(&follower).await;
    ldap.bind(&format!("uid=opal,{LDAP_BASE}"), "wrong").await;
    ldap.bind(&format!("uid=otto,{LDAP_BASE}"), "secret").await;
    log_in_as(&follower, "hedy", "secret")
        .await
        .expect("logged in");
    let check = CheckPasswordRequest {
        name: "accounts/login:mona".to_owned(),
        password: "secret".to_owned(),
        ..CheckPasswordRequest::default()
    };
    accounts(&channel)
        .check_password(check)
        .await
        .expect("right");

    wait_for_logins(&channel, "hedy mona otto rita").await;
    assert_eq!(logged_in(&channel, "xena:secret").await, "");
    for (login, is_shown) in [
        ("rita:secret", true),
        ("otto:secret", true),
        ("xena:secret", false),
    ] {
        let otto = GetAccountRequest {
            name: "accounts/login:otto".to_owned(),
            with_groups: true,
            read: None,
        };
        let otto = accounts(&channel)
            .get_account(with_login(login, otto))
            .await;
        assert_eq!(
            otto.expect("read").into_inner().last_login_day.is_some(),
            is_shown,
            "{login}"
        );
        let list = ListAccountsRequest {
            filter: "login_name=otto".to_owned(),
            with_last_login: true,
            ..ListAccountsRequest::default()
        };
        let list = accounts(&channel)
            .list_accounts(with_login(login, list))
            .await;
        let list = list.expect("listed").into_inner();
        assert!(list.has_last_logins);
        let is_listed = list.accounts[0].last_login_day.is_some();
        assert_eq!(is_listed, is_shown, "{login}");
    }
}

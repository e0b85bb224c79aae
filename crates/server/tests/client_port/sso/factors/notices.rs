//! Tests of the emails about changed passwords, second factors and email addresses.

use ldap3_proto::proto::LdapResultCode;
use quorid_api::proto::{Account, UpdateAccountRequest};
use tokio::sync::mpsc::UnboundedReceiver;

use super::ana_with_totp;
use crate::{
    console::email,
    ldap::client::LdapTestClient,
    sso::{browser::between, testbed::SsoTestbed},
    support::{accounts, request_id},
};

/// Returns recipient and subject of the next email.
async fn next(emails: &mut UnboundedReceiver<String>) -> String {
    let email = email::next(emails).await;
    ["To: ", "Subject: "]
        .map(|name| between(&email, name, "\r").expect("a header"))
        .join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn each_change_of_a_factor_a_password_or_an_address_is_emailed_once() {
    let (server, mut emails) = email::with_notices().await;
    let (testbed, ..) = ana_with_totp(SsoTestbed::with(vec![server]).await).await;
    assert_eq!(
        next(&mut emails).await,
        "ana@example.org An MFA method was added to your account"
    );

    let change = UpdateAccountRequest {
        account: Some(Account {
            name: "accounts/login:ana".to_owned(),
            ..Account::default()
        }),
        new_password_hash: "{SSHA}yNaOGW68ARIlHlGbjhB1nr3Q4ubw8fLz9PX29w==".to_owned(),
        request_id: request_id(),
        ..UpdateAccountRequest::default()
    };
    let mut admin = accounts(&testbed.admin);
    admin.update_account(change.clone()).await.expect("set");
    assert_eq!(
        next(&mut emails).await,
        "ana@example.org Your password was changed"
    );

    // A retry, a new hash of the same password and other attributes are not emailed.
    admin.update_account(change).await.expect("repeated");
    let mut ldap = LdapTestClient::stranger(&testbed.servers[0]).await;
    let bound = ldap.bind("uid=ana,ou=people,dc=example,dc=org", "Initial pw ü1");
    assert_eq!(bound.await, LdapResultCode::Success);
    testbed.set("ana", "title", "Dr").await;

    // The SMTP server refuses the first attempt for this address.
    testbed.set("ana", "mail", "busy@example.org").await;
    let mut told = [next(&mut emails).await, next(&mut emails).await];
    told.sort();
    assert_eq!(
        told,
        ["ana", "busy"].map(|to| format!("{to}@example.org Your email address was changed"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_changes_do_not_flood_a_mailbox() {
    let (server, mut emails) = email::with_notices().await;
    let testbed = SsoTestbed::with(vec![server]).await;
    for to in ["lima", "ana", "lima", "ana", "lima", "last"] {
        testbed
            .set("ana", "mail", &format!("{to}@example.org"))
            .await;
    }
    let mut told = Vec::new();
    for _ in 0..7 {
        told.push(next(&mut emails).await);
    }
    let count = |to| told.iter().filter(|notice| notice.starts_with(to)).count();
    assert_eq!(["ana", "lima", "last"].map(count), [3, 3, 1]);
}

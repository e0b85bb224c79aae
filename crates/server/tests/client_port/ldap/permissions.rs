//! Tests of authorization over LDAP, which must follow the same rules as the gRPC API.

use ldap3_proto::proto::{LdapModifyType, LdapOp, LdapResultCode};
use quorid_runtime::access::AccessMode;

use super::client::LdapTestClient;
use crate::{
    permissions::{CALLERS, READERS, fill, is_hidden, privacy::set_visible_attributes},
    support::{LDAP_BASE, TestServer},
};

/// LDAP requests: operation, entry, attribute with its value, and the callers that are allowed. The
/// letters for callers are those of `CALLERS`.
const TABLE: &[(&str, &str, (&str, &str), &str)] = &[
    ("search", "uid=otto,ou=people", ("", ""), READERS),
    ("search", "cn=team,ou=groups", ("", ""), READERS),
    ("add", "uid=new{n},ou=people", ("cn", "New"), "oOm"),
    (
        "add",
        "uid=bot{n},ou=services",
        ("objectClass", "account"),
        "oOm",
    ),
    ("modify", "uid=otto,ou=people", ("title", "{n}"), "oOm"),
    ("modify", "uid=rita,ou=people", ("title", "{n}"), "oO"),
    (
        "modify",
        "uid=otto,ou=people",
        ("userPassword", "secret{n}"),
        "oOmh",
    ),
    (
        "modify",
        "uid=rita,ou=people",
        ("userPassword", "secret"),
        "oOr",
    ),
    ("add", "cn=new{n},ou=groups", ("description", "New"), "oOm"),
    (
        "join",
        "cn=team,ou=groups",
        ("member", "uid=doomed{n},ou=people,dc=example,dc=org"),
        "oOm",
    ),
    (
        "join",
        "cn=readers,ou=groups",
        ("member", "uid=doomed{n},ou=people,dc=example,dc=org"),
        "oO",
    ),
    ("delete", "cn=doomed{n},ou=groups", ("", ""), "oOm"),
    ("delete", "uid=doomed{n},ou=people", ("", ""), "oOm"),
];

#[tokio::test(flavor = "multi_thread")]
async fn every_request_is_allowed_as_in_the_table() {
    for visible in ["all", "none"] {
        walk_table(visible).await;
    }
}

/// Sends each request of the table as each caller, with this value of the setting
/// `visible_attributes`.
async fn walk_table(visible: &str) {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    fill(&admin).await;
    set_visible_attributes(&admin, visible).await;
    for (number, (column, login)) in CALLERS.into_iter().enumerate() {
        let mut client = match column {
            'o' => LdapTestClient::admin(&server).await,
            _ => LdapTestClient::stranger(&server).await,
        };
        for (operation, entry, (attribute, value), may) in TABLE {
            let told = |text: &str| text.replace("{n}", &number.to_string());
            let (dn, value) = (format!("{},{LDAP_BASE}", told(entry)), told(value));
            // Logs in again before each LDAP request, because a new password ends the earlier
            // login.
            if let Some((name, password)) = login.and_then(|login| login.split_once(':')) {
                let own = format!("uid={name},{LDAP_BASE}");
                let bound = client.bind(&own, password).await;
                assert_eq!(bound, LdapResultCode::Success, "{column}");
            }
            let change = (*attribute, value.as_str());
            let code = match *operation {
                "search" => {
                    let answer = client.search(&dn, "(objectClass=*)").await;
                    assert_eq!(answer.entries.len(), usize::from(may.contains(column)));
                    answer.result().code
                }
                "add" => client.add(&dn, &[change]).await,
                "modify" => {
                    client
                        .modify(&dn, &[(LdapModifyType::Replace, change)])
                        .await
                }
                "join" => client.modify(&dn, &[(LdapModifyType::Add, change)]).await,
                _ => client.ask(LdapOp::DelRequest(dn.clone())).await.code,
            };
            let expected = if may.contains(column) {
                LdapResultCode::Success
            } else if code == LdapResultCode::NoSuchObject && is_hidden(entry, column, visible) {
                continue;
            } else {
                LdapResultCode::InsufficentAccessRights
            };
            assert_eq!(code, expected, "{operation} {dn} {change:?} by {column}");
        }
    }
}

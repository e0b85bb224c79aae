//! Tests of the server as an author of changes, beside strangers on its host and an account with
//! its name.

use ldap3_proto::proto::{LdapOp, LdapSearchScope};
use quorid_api::proto::{
    AddTimedMembersRequest, GetGroupRequest, ListChangesRequest, changes_client::ChangesClient,
    groups_client::GroupsClient,
};
use quorid_directory::{ChangeMetadata, Username};
use quorid_runtime::access::AccessMode;
use serde_json::Value;

use super::testbed::SsoTestbed;
use crate::{
    changes::create_without_password,
    ldap::client::{LdapTestClient, search, values},
    support::{LDAP_BASE, TestServer},
};

const GROUP: &str = "groups/name:on-call";

/// Lets a membership of ana end, and returns the audit line of that. The user manager `server`
/// stays in the group.
async fn end_membership(testbed: &SsoTestbed) -> Value {
    testbed.create_user("server").await;
    testbed
        .create_group("on-call", Some("user_manager"), "server")
        .await;
    let request = AddTimedMembersRequest {
        name: GROUP.to_owned(),
        add: vec!["accounts/login:ana".to_owned()],
        seconds: 60,
        ..AddTimedMembersRequest::default()
    };
    let mut groups = GroupsClient::new(testbed.admin.clone());
    groups.add_timed_members(request).await.expect("added");
    testbed.pass_s(61);
    let mut audit = testbed.servers[0].audit();
    let mut lines = audit.until(|line| line["action"] == "pass_deadline").await;
    lines.pop().expect("the line")
}

/// Returns the author and the address of the newest change.
async fn last_author(testbed: &SsoTestbed) -> [String; 2] {
    let mut client = ChangesClient::new(testbed.admin.clone());
    let page = client.list_changes(ListChangesRequest::default()).await;
    let mut changes = page.expect("listed").into_inner().changes;
    let last = changes.pop().expect("a change");
    [last.actor, last.address]
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_ends_a_membership_and_has_no_address() {
    let testbed = SsoTestbed::start().await;

    let line = end_membership(&testbed).await;

    assert_eq!(line["actor"], "server");
    assert_eq!(line.get("address"), None);
    assert_eq!(last_author(&testbed).await, ["server", ""]);
    let request = GetGroupRequest {
        name: GROUP.to_owned(),
        ..GetGroupRequest::default()
    };
    let mut groups = GroupsClient::new(testbed.admin.clone());
    let group = groups.get_group(request).await.expect("found").into_inner();
    assert_eq!([group.update_actor, group.update_address], ["server", ""]);
    let mut ldap = LdapTestClient::admin(&testbed.servers[0]).await;
    let request = search(LDAP_BASE, LdapSearchScope::Subtree, "(cn=on-call)", &["+"]);
    let found = ldap
        .ask_with(LdapOp::SearchRequest(request), Vec::new())
        .await;
    assert_eq!(
        values(&found.entries[0], "modifiersName"),
        ["cn=server,ou=system,dc=example,dc=org"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_stranger_on_its_host_nor_an_account_passes_for_the_server() {
    let testbed = SsoTestbed::with(vec![TestServer::start(AccessMode::Open).await]).await;
    end_membership(&testbed).await;
    let stranger = testbed.servers[0].connect_without_certificate().await;

    create_without_password(&stranger, "intruder").await;

    let [actor, address] = last_author(&testbed).await;
    assert_eq!(actor, "anyone");
    assert!(address.starts_with("127.0.0.1:"), "{address}");
    assert!(Username::parse(ChangeMetadata::SERVER_LABEL).is_err());
    let mut browser = testbed.browser();
    browser.log_in("/console", "server").await.page();
    for (by, has_server, has_stranger) in [
        ("", true, true),
        ("the+server", true, false),
        ("server", false, false),
    ] {
        let (_, page) = browser
            .open(&format!("/console/changes?by={by}"))
            .await
            .page();
        assert_eq!(page.contains(">the server<"), has_server, "{by}: {page}");
        assert_eq!(page.contains(">anyone<"), has_stranger, "{by}: {page}");
    }
}

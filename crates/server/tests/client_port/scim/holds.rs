//! Tests of `active` beside other writers: a SCIM client adds and lifts only its own hold.

use quorid_api::proto::groups_client::GroupsClient;
use quorid_runtime::access::AccessMode;
use serde_json::json;

use super::{ScimTestClient, with_program};
use crate::{
    permissions::{group, join},
    support::TestServer,
};

const QUORID: &str = "urn:ietf:params:scim:schemas:extension:quorid:2.0:User";

#[tokio::test(flavor = "multi_thread")]
async fn a_client_lifts_only_its_own_hold_and_offboards_users_with_a_role() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let token = with_program(&servers).await;
    let mut okta = ScimTestClient::with_token(&servers, &token);
    let mut other = ScimTestClient::admin(&servers);
    let user = |active: bool| json!({"userName": "ana", "active": active});
    let ana = format!("/Users/{}", okta.made("/Users", user(false)).await);

    other.ask("PUT", &ana, user(false)).await;
    let mut stale = user(true);
    stale[QUORID] = json!({"holds": []});
    let kept = okta.ask("PUT", &ana, stale).await;
    assert_eq!((kept.status, &kept.body["active"]), (200, &json!(false)));
    assert!(kept.headers["warning"].contains("stays disabled"));
    assert_eq!(
        other.ask("PUT", &ana, user(true)).await.body["active"],
        true
    );

    let mut groups = GroupsClient::new(servers[0].connect_as_admin().await);
    let support = groups.create_group(group("support", Some("help_desk")));
    support.await.expect("created");
    let joined = groups.change_members(join("support", "ana")).await;
    joined.expect("joined");
    let leaver = json!({"userName": "ana", "active": false, "title": "Former"});
    let left = okta.ask("PUT", &ana, leaver).await;
    assert_eq!((left.status, &left.body["active"]), (200, &json!(false)));
    assert!(left.body["title"].is_null() && left.headers["warning"].contains("left out"));

    assert_eq!(okta.ask("PUT", &ana, user(true)).await.body["active"], true);
    assert_eq!(okta.ask("DELETE", &ana, json!(null)).await.status, 403);
    assert_eq!(okta.get(&ana).await.body["active"], false);
}

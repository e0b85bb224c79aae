//! Tests of the pages for joiners, movers and leavers.

use quorid_api::proto::groups_client::GroupsClient;
use quorid_runtime::access::AccessMode;

use super::{OWN, create_ana, hidden, log_in, set, status};
use crate::{
    rights::{group, join},
    support::TestServer,
};

async fn give_ana(server: &TestServer, role: &str) {
    let mut groups = GroupsClient::new(server.connect_as_operator().await);
    groups
        .create_group(group(role, Some(role)))
        .await
        .expect("made");
    groups
        .change_members(join(role, "ana"))
        .await
        .expect("joined");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_manager_saves_a_rule_after_its_preview() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    set(&server, "department", "Sales").await;
    give_ana(&server, "help_desk").await;
    let mut groups = GroupsClient::new(server.connect_as_operator().await);
    let sales = groups
        .create_group(group("sales", None))
        .await
        .expect("made");
    let address = format!("/console/groups/{}", sales.into_inner().id);
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = async || server.get_with(&address, &[&cookie]).await;
    let seal = hidden(&page().await, "seal").to_owned();
    let post = async |form: &str| {
        server
            .post(
                &format!("{address}/rule"),
                &[&cookie, OWN],
                &format!("seal={seal}&{form}"),
            )
            .await
    };
    let confirmed = "rule=department%3DSales&approve=0";
    assert_eq!(status(&post(confirmed).await), "403");

    give_ana(&server, "user_manager").await;
    assert!(page().await.contains(&format!("{address}/rule")));
    assert!(post("rule=phone%3D1").await.contains("cannot be in a rule"));
    assert!(post("rule=department%3DSales").await.contains("1: ana"));
    assert!(!page().await.contains("department=Sales"));
    assert_eq!(status(&post(confirmed).await), "303");
    assert!(page().await.contains("department=Sales"));
}

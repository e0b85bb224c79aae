//! Tests of the pages for joiners, movers and leavers.

use std::time::Duration;

use quorid_api::proto::{Account, CreateAccountRequest, groups_client::GroupsClient};
use quorid_runtime::access::AccessMode;
use tokio::time::timeout;

use super::{OWN, create_ana, email, hidden, log_in, set, status};
use crate::{
    permissions::{group, join},
    support::{TestServer, accounts},
};

pub(super) async fn give_ana(server: &TestServer, role: &str) {
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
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
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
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

#[tokio::test(flavor = "multi_thread")]
async fn an_inactive_user_gets_an_email_once_an_admin_has_approved_the_list() {
    let (server, mut emails) = email::with_notices().await;
    create_ana(&server).await;
    give_ana(&server, "user_manager").await;
    let admin = server.connect_as_admin().await;
    let ben = CreateAccountRequest {
        account: Some(Account {
            login_name: "ben".to_owned(),
            real_name: "Ben".to_owned(),
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    };
    accounts(&admin).create_account(ben).await.expect("created");
    crate::changes::set(&admin, "ben", "mail", "ben@example.org").await;
    server.clock.advance(Duration::from_hours(49));
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = async |query: &str| {
        server
            .get_with(&format!("/console/dormant{query}"), &[&cookie])
            .await
    };
    let trial = page("?days=1").await;
    assert!(
        trial.contains("Users: 1") && trial.contains("not warned"),
        "{trial}"
    );
    let save = async |limit: u8| {
        let form = format!(
            "seal={}&dormant_after=86400000&dormant_limit={limit}",
            hidden(&trial, "seal")
        );
        status(
            &server
                .post("/console/dormant", &[&cookie, OWN], &form)
                .await,
        )
        .to_owned()
    };
    assert_eq!(save(1).await, "403");

    give_ana(&server, "operator").await;
    assert_eq!(save(0).await, "303");
    assert!(page("").await.contains("no user is warned or disabled"));
    assert_eq!(save(1).await, "303");
    let warning = timeout(Duration::from_secs(120), emails.recv())
        .await
        .expect("in time")
        .expect("a mail");
    assert!(
        warning.contains("Hi Ben") && warning.contains("Log in before"),
        "{warning}"
    );
    assert!(!page("").await.contains("not warned"));
}

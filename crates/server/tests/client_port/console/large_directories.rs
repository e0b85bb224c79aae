//! Tests of the web console's pages whose cost must not grow with the directory.

use std::time::Duration;

use quorid_api::proto::groups_client::GroupsClient;
use quorid_runtime::access::AccessMode;
use tokio::{io::AsyncReadExt as _, time::timeout};

use super::{create_ana, log_in, set};
use crate::{
    changes::{create_without_password, large_changes},
    permissions::{group, join},
    support::TestServer,
};

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_changes_counts_further_members_and_shows_a_new_change() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    create_ana(&server).await;
    let mut groups = GroupsClient::new(admin.clone());
    groups
        .create_group(group("managers", Some("user_manager")))
        .await
        .expect("made");
    groups
        .change_members(join("managers", "ana"))
        .await
        .expect("joined");
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    large_changes(&admin, 41).await;

    let page = server.get_with("/console/changes", &[&cookie]).await;
    assert_eq!(page.matches("More membership changes: 180").count(), 40);
    assert!(page.len() < 100_000, "{} bytes", page.len());

    let request = format!(
        "GET /console/changes HTTP/1.1\r\nHost: localhost\r\n{cookie}\r\nAccept: text/event-stream\r\n\r\n"
    );
    let mut stream = server.begin_http(None, &request).await;
    let mut events = Vec::new();
    let mut read_until = async |text: &str| {
        while !String::from_utf8_lossy(&events).contains(text) {
            let read = timeout(Duration::from_secs(60), stream.read_buf(&mut events)).await;
            assert!(read.expect("in time").expect("it goes on") > 0);
        }
    };
    read_until("</html>").await;
    set(&server, "title", "Treasurer").await;
    read_until("Treasurer").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_family_name_is_found_on_the_first_page() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    // These accounts also match, and fill the first page of a search that reads all accounts.
    for number in 0..41 {
        create_without_password(&admin, &format!("casanova{number}")).await;
    }
    create_ana(&server).await;
    set(&server, "family_name", "Novak").await;
    let cookie = log_in(&server, "sesame").await.expect("logged in");

    let page = server
        .get_with("/console/accounts?q=nova", &[&cookie])
        .await;

    let (_, rows) = page.split_once("<tbody").expect("a table");
    assert!(rows.contains(">ana<"), "{rows}");
}

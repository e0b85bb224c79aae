//! Tests of what the web console says when servers are lost.

use std::time::Duration;

use quorid_api::proto::groups_client::GroupsClient;
use quorid_runtime::access::AccessMode;

use super::{create_ana, header, log_in, log_in_as, page_with, status};
use crate::{
    permissions::{group, join, new_user},
    support::{TestServer, accounts, wait_until},
};

const NO_MAJORITY: &str = "cannot reach a majority of the servers";

/// Logs in the admin ana and the user ben, and returns their session cookies.
async fn admin_and_user(server: &TestServer) -> (String, String) {
    create_ana(server).await;
    let admin = server.connect_as_admin().await;
    let request = new_user("ben", "secret");
    let created = accounts(&admin).create_account(request).await;
    created.expect("created");
    let mut groups = GroupsClient::new(admin);
    let created = groups.create_group(group("admins", Some("operator"))).await;
    created.expect("created");
    let joined = groups.change_members(join("admins", "ana")).await;
    joined.expect("joined");
    let ana = log_in(server, "sesame").await.expect("logged in");
    let ben = log_in_as(server, "ben", "secret").await.expect("logged in");
    (ana, ben)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_server_heads_the_list_of_what_needs_attention() {
    let [leader, _follower, lost] = TestServer::start_three(AccessMode::Closed).await;
    let (admin, _) = admin_and_user(&leader).await;
    lost.server.stop().await.expect("stopped");

    let page = page_with(&leader, "/console", &admin, "No response from").await;
    let (_, steps) = page.split_once("<ul class=\"steps\">").expect("a list");
    let (first, _) = steps.split_once("</li>").expect("an entry");
    assert!(first.contains("No response from"), "{page}");
    assert!(first.contains("class=\"bad\""), "{page}");
    assert!(first.contains("<strong><bdi>Server n"), "{page}");
    assert!(first.contains("<code>quorid cluster invite"), "{page}");
    assert!(page.contains("Not responding"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_a_majority_says_so_and_names_the_others_only_to_admins() {
    let [server, second, third] = TestServer::start_three(AccessMode::Closed).await;
    let (admin, user) = admin_and_user(&server).await;
    second.server.stop().await.expect("stopped");
    third.server.stop().await.expect("stopped");
    wait_until("the login page warns", async || {
        server.get("/console/login").await.contains(NO_MAJORITY)
    })
    .await;
    // A server that fails fast gives advice only once a floating IP would have moved.
    server.clock.advance(Duration::from_secs(10));

    let html = "Accept: text/html";
    for waiting in ["X-Nothing: said", "Quorid-If-Not-Ready: refuse"] {
        for (cookie, is_admin) in [(&admin, true), (&user, false)] {
            let page = server.get_with("/console", &[cookie, html, waiting]).await;
            assert_eq!(status(&page), "503", "{page}");
            assert!(page.contains(NO_MAJORITY), "{page}");
            assert_eq!(page.contains(" cannot reach n"), is_admin, "{page}");
            assert_eq!(page.contains("quorid recover"), is_admin, "{page}");
        }
    }
    let visitor = [html, "Quorid-If-Not-Ready: refuse", "Accept-Language: de"];
    let page = server.get_with("/console/login", &visitor).await;
    assert!(page.contains("die Mehrheit der Server nicht"), "{page}");
    assert_eq!(header(&page, "refresh"), "1");
    assert!(!header(&page, "content-security-policy").is_empty());
}

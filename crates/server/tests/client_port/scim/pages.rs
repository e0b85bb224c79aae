//! Tests of SCIM lists that are read page by page while the directory changes.

use quorid_api::proto::{RestoreRequest, deleted_client::DeletedClient};
use quorid_runtime::access::AccessMode;
use serde_json::{Value as Json, json};

use super::ScimTestClient;
use crate::support::TestServer;

/// Asserts the names on a page of two users, and the number of all users.
async fn assert_page(client: &mut ScimTestClient<'_>, start: usize, names: &str, total: usize) {
    let path = format!("/Users?count=2&startIndex={start}");
    assert_eq!(
        client.get(&path).await.body["totalResults"],
        total,
        "{path}"
    );
    assert_eq!(client.found(&path).await, names, "{path}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_index_counts_the_users_that_exist_now() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let user = |name: &str| json!({"userName": name, "displayName": name});
    let mut paths = Vec::new();
    for name in ["a", "b", "c", "d", "e", "f", "g"] {
        paths.push(format!(
            "/Users/{}",
            client.made("/Users", user(name)).await
        ));
    }
    assert_page(&mut client, 1, "a b", 7).await;

    client.made("/Users", user("h")).await;
    client
        .made("/Groups", json!({"displayName": "staff"}))
        .await;
    assert_page(&mut client, 3, "c d", 8).await;

    for deleted in [&paths[0], &paths[3], &paths[6]] {
        assert_eq!(client.ask("DELETE", deleted, Json::Null).await.status, 204);
    }
    assert_page(&mut client, 5, "h", 5).await;
    assert_page(&mut client, 3, "e f", 5).await;

    let restore = RestoreRequest {
        name: "accounts/login:a".to_owned(),
        ..RestoreRequest::default()
    };
    let mut deleted = DeletedClient::new(servers[0].connect_as_admin().await);
    deleted.restore(restore).await.expect("restored");
    assert_page(&mut client, 5, "f h", 6).await;
    assert_page(&mut client, 7, "", 6).await;
    assert_page(&mut client, 1, "a b", 6).await;
}

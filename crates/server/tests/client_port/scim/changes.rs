//! Tests of changes over SCIM: etags, and the errors of refused requests.

use quorid_runtime::access::AccessMode;
use serde_json::{Value as Json, json};

use super::{ScimTestClient, filled};
use crate::support::TestServer;

const PATCH: &str = "urn:ietf:params:scim:api:messages:2.0:PatchOp";

#[tokio::test(flavor = "multi_thread")]
async fn a_change_with_an_etag_needs_the_newest_one() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let [ana, ..] = filled(&mut client).await;
    let path = format!("/Users/{ana}");
    let before = client.get(&path).await;
    let etag = before.headers["etag"].clone();
    assert_eq!(before.body["meta"]["version"], etag.as_str());
    assert_eq!(
        before.body["meta"]["location"],
        format!("https://localhost/scim/v2{path}")
    );
    let asked = |name: &str, etag: &str| {
        format!("Content-Type: application/scim+json\r\n{name}: {etag}\r\n")
    };
    let same = client
        .send("GET", &path, &asked("If-None-Match", &etag), "")
        .await;
    assert_eq!((same.status, same.body), (304, Json::Null));

    let title = json!({"schemas": [PATCH], "Operations": [{"op": "add", "path": "title", "value": "Boss"}]});
    let known = asked("If-Match", &etag);
    let changed = client
        .send("PATCH", &path, &known, &title.to_string())
        .await;
    assert_eq!(
        (changed.status, &changed.body["title"]),
        (200, &json!("Boss"))
    );
    for method in ["PATCH", "DELETE"] {
        let refused = client.send(method, &path, &known, &title.to_string()).await;
        assert_eq!(refused.status, 412, "{method}");
    }
    let seen = client
        .send("GET", &path, &asked("If-None-Match", &etag), "")
        .await;
    assert_eq!(seen.status, 200);

    // Concurrent changes of a group must not lose members.
    let group = client.made("/Groups", json!({"displayName": "new"})).await;
    let mut ids = Vec::new();
    for number in 0..6 {
        let user = json!({"userName": format!("u{number}")});
        ids.push(client.made("/Users", user).await);
    }
    let adding = ids.iter().map(|id| {
        let mut client = ScimTestClient::admin(&servers);
        let path = format!("/Groups/{group}");
        let member = json!({"op": "add", "path": "members", "value": [{"value": id}]});
        let name = json!({"op": "replace", "path": "externalId", "value": id});
        async move {
            client
                .ask("PATCH", &path, json!({"Operations": [member, name]}))
                .await
        }
    });
    for added in futures_util::future::join_all(adding).await {
        assert_eq!(added.status, 200, "{}", added.body);
    }
    let group = client.get(&format!("/Groups/{group}")).await.body;
    assert_eq!(group["members"].as_array().map(Vec::len), Some(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_change_gets_its_scim_error_type_and_changes_nothing() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let [ana, _, staff, all] = filled(&mut client).await;
    let (user, group) = (format!("/Users/{ana}"), format!("/Groups/{staff}"));
    let before = (client.get(&user).await.body, client.get(&group).await.body);
    let operation = |operation: Json| json!({"Operations": [operation]});
    let nobody = "018bcfe5-687b-7000-8000-000000000000";
    for (method, path, body, status, kind) in [
        (
            "POST",
            "/Users",
            json!({"displayName": "Eve"}),
            400,
            "invalidValue",
        ),
        (
            "POST",
            "/Users",
            json!({"userName": "e v e"}),
            400,
            "invalidValue",
        ),
        (
            "POST",
            "/Users",
            json!({"userName": "ben"}),
            409,
            "uniqueness",
        ),
        (
            "POST",
            "/Groups",
            json!({"displayName": "new", "members": [{"value": nobody}]}),
            400,
            "invalidValue",
        ),
        (
            "PUT",
            &user,
            json!({"displayName": "Ana"}),
            400,
            "invalidValue",
        ),
        ("PATCH", &user, json!({}), 400, "invalidSyntax"),
        (
            "PATCH",
            &user,
            operation(json!({"op": "move", "path": "title"})),
            400,
            "invalidSyntax",
        ),
        (
            "PATCH",
            &user,
            operation(json!({"op": "remove"})),
            400,
            "noTarget",
        ),
        (
            "PATCH",
            &user,
            operation(json!({"op": "remove", "path": "userName"})),
            400,
            "mutability",
        ),
        (
            "PATCH",
            &user,
            operation(json!({"op": "replace", "path": "id", "value": "7"})),
            400,
            "mutability",
        ),
        (
            "PATCH",
            &user,
            operation(json!({"op": "add", "path": "colour", "value": "red"})),
            400,
            "invalidPath",
        ),
        (
            "PATCH",
            &user,
            operation(json!({"op": "add", "path": "emails[", "value": "x"})),
            400,
            "invalidPath",
        ),
        (
            "PATCH",
            &user,
            operation(
                json!({"op": "replace", "path": "emails[value eq \"x\"].value", "value": "y@example.org"}),
            ),
            400,
            "noTarget",
        ),
        // If the second operation of a SCIM patch fails, the first one is not applied either.
        (
            "PATCH",
            &group,
            operation(
                json!({"op": "replace", "value": {"displayName": "crew", "members": [{"value": all}]}}),
            ),
            400,
            "invalidValue",
        ),
    ] {
        let refused = client.ask(method, path, body.clone()).await;
        let seen = (refused.status, refused.body["scimType"].as_str());
        assert_eq!(
            seen,
            (status, Some(kind)),
            "{method} {path} {body}: {}",
            refused.body
        );
    }
    let broken = "Content-Type: application/scim+json\r\n";
    let refused = client
        .send("POST", "/Users", broken, "{\"userName\":")
        .await;
    assert_eq!(refused.body["scimType"], "invalidSyntax");
    // A form on another web site could make a browser send this request with the admin's
    // certificate, so the server refuses it.
    let form = client.send(
        "POST",
        "/Users",
        "Content-Type: text/plain\r\n",
        "{\"userName\":\"eve\"}",
    );
    assert_eq!(form.await.status, 415);
    for (method, path, status) in [
        ("POST", "/Bulk", 501),
        ("DELETE", "/Users", 405),
        ("POST", "/Schemas", 405),
        ("GET", "/Users/7", 404),
        ("GET", "/Nothing", 404),
    ] {
        let refused = client.ask(method, path, Json::Null).await;
        assert_eq!(refused.status, status, "{method} {path}");
        assert_eq!(refused.body["status"], status.to_string());
    }
    let long = json!({"userName": "eve", "title": "x".repeat(1024 * 1024)});
    assert_eq!(client.ask("POST", "/Users", long).await.status, 413);

    assert_eq!(client.found("/Groups").await, "staff all");
    let after = (client.get(&user).await.body, client.get(&group).await.body);
    assert_eq!(after.0, before.0);
    assert_eq!(
        (&after.1["displayName"], &after.1["members"]),
        (&before.1["displayName"], &before.1["members"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_about_one_member_leaves_the_others() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let [ana, ..] = filled(&mut client).await;
    let members = json!([{"value": ana}]);
    let group = json!({"displayName": "new", "members": members});
    let group = format!("/Groups/{}", client.made("/Groups", group).await);
    let one = format!("members[value eq \"{ana}\"]");
    for (operation, status) in [
        (json!({"op": "replace", "path": one, "value": []}), 400),
        (json!({"op": "remove", "path": "members.display"}), 200),
        (json!({"op": "remove", "path": "members", "value": []}), 200),
    ] {
        let asked = json!({"Operations": [operation]});
        let answer = client.ask("PATCH", &group, asked).await;
        assert_eq!(answer.status, status, "{operation}: {}", answer.body);
        let now = client.get(&group).await.body;
        assert_eq!(now["members"][0]["value"], ana.as_str(), "{operation}");
    }
    let emails: Vec<_> = (0..3_000).map(|i| format!("{i}@b.example")).collect();
    let many = json!({"Operations": [{"op": "add", "path": "emails", "value": emails}]});
    let refused = client.ask("PATCH", &format!("/Users/{ana}"), many).await;
    assert_eq!(refused.body["scimType"], "invalidValue", "{}", refused.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_is_sent_in_pieces_has_all_members_of_all_groups() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let mut ids = Vec::new();
    for number in 0..300 {
        let user = json!({"userName": format!("u{number}"), "displayName": "Somebody"});
        ids.push(client.made("/Users", user).await);
    }
    ids.sort();
    let members: Vec<_> = ids.iter().map(|id| json!({"value": id})).collect();
    for number in 0..10 {
        let group = json!({"displayName": format!("g{number}"), "members": members});
        client.made("/Groups", group).await;
    }
    let list = client.get("/Groups").await.body;
    assert!(list.to_string().len() > 256 << 10, "it fits in one piece");
    let groups = list["Resources"].as_array().expect("groups");
    assert_eq!((groups.len(), &list["itemsPerPage"]), (10, &json!(10)));
    for group in groups {
        let members = group["members"].as_array().expect("members").iter();
        assert!(members.map(|member| &member["value"]).eq(&ids));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_are_in_the_metrics_and_changes_in_the_audit_log() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let [ana, ..] = filled(&mut client).await;
    let title = json!({"Operations": [{"op": "add", "path": "title", "value": "Boss"}]});
    let changed = client.ask("PATCH", &format!("/Users/{ana}"), title).await;
    assert_eq!(changed.status, 200);
    let is_it = |line: &Json| line["action"] == "change" && line["id"] == ana.as_str();
    let noted = servers[0].audit().until(is_it).await;
    let noted = noted.last().expect("a line");
    assert_eq!(
        (&noted["actor"], &noted["attributes"]),
        (&json!("operator root"), &json!(["title"]))
    );
    let metrics = servers[0].get("/metrics").await;
    let counted = "quorid_requests_total{code=\"OK\",method=\"scim/patch\"} 1";
    assert!(metrics.contains(counted), "{metrics}");
}

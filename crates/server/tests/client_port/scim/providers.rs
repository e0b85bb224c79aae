//! Tests of unusual and invalid values that identity providers send by SCIM.

use quorid_runtime::access::AccessMode;
use serde_json::{Value as Json, json};

use super::{ScimTestClient, filtered};
use crate::support::TestServer;

const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";

fn replacing(changes: &[(&str, Json)]) -> Json {
    let operations = changes
        .iter()
        .map(|(path, value)| json!({"op": "replace", "path": path, "value": value}));
    json!({"Operations": operations.collect::<Json>()})
}

#[tokio::test(flavor = "multi_thread")]
async fn standard_spellings_are_normalised_and_other_invalid_values_left_out_by_name() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let user = json!({
        "userName": "ana",
        "phoneNumbers": [{"type": "work", "value": "tel:+1-201-555-0123;ext=4"}],
        "preferredLanguage": "da, en-gb;q=0.8, en;q=0.7",
        "timezone": "Pacific Standard Time",
    });
    let made = client.ask("POST", "/Users", user).await;
    assert_eq!(made.status, 201, "{}", made.body);
    let stored = [
        &made.body["phoneNumbers"][0]["value"],
        &made.body["preferredLanguage"],
        &made.body["timezone"],
    ];
    assert_eq!(
        stored,
        [&json!("+1-201-555-0123 x4"), &json!("da"), &Json::Null]
    );
    assert!(
        made.headers["warning"].contains("timezone"),
        "{:?}",
        made.headers
    );

    let manager = json!({"manager": {"value": "0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77"}});
    let ben = client
        .ask(
            "POST",
            "/Users",
            json!({"userName": "ben", ENTERPRISE: manager}),
        )
        .await;
    assert_eq!(ben.status, 201, "{}", ben.body);
    assert!(
        ben.headers["warning"].contains("manager"),
        "{:?}",
        ben.headers
    );

    let url = format!("/Users/{}", ben.body["id"].as_str().expect("an id"));
    for (given, expected) in [
        (["a@example.org", "b@example.org"], 2),
        (["c@example.org", "none"], 1),
    ] {
        let emails = given.map(|value| json!({"value": value}));
        let put = client
            .ask("PUT", &url, json!({"userName": "ben", "emails": emails}))
            .await;
        let stored = put.body["emails"].as_array().expect("addresses");
        assert_eq!(
            (stored.len(), &stored[0]["value"]),
            (expected, &json!(given[0]))
        );
    }

    // An invalid value does not keep a user in who has left, and does not remove the old value.
    let ana = format!("/Users/{}", made.body["id"].as_str().expect("an id"));
    let phone = ("phoneNumbers[type eq \"work\"].value", json!("none"));
    assert_eq!(
        client
            .ask("PATCH", &ana, replacing(std::slice::from_ref(&phone)))
            .await
            .status,
        400
    );
    let left = client
        .ask("PATCH", &ana, replacing(&[phone, ("active", json!(false))]))
        .await;
    assert_eq!((left.status, &left.body["active"]), (200, &json!(false)));
    assert_eq!(left.body["phoneNumbers"], made.body["phoneNumbers"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_derived_display_name_follows_the_names_and_a_chosen_one_stays() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let name = json!({"givenName": "Rosa", "familyName": "Quint"});
    let id = client
        .made("/Users", json!({"userName": "rosa", "name": name}))
        .await;
    for (path, value, expected) in [
        ("name.familyName", "Marsh", "Rosa Marsh"),
        ("displayName", "Dr. Marsh", "Dr. Marsh"),
        ("name.familyName", "Quint", "Dr. Marsh"),
    ] {
        let changed = client
            .ask(
                "PATCH",
                &format!("/Users/{id}"),
                replacing(&[(path, json!(value))]),
            )
            .await;
        assert_eq!(changed.body["displayName"], expected, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn guests_of_entra_id_and_groups_with_separators_are_provisioned() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let guest = "ana_example.com#EXT#@example.onmicrosoft.com";
    let id = client.made("/Users", json!({"userName": guest})).await;
    let found = client
        .found(&filtered("/Users", &format!("userName eq \"{guest}\"")))
        .await;
    assert_eq!(found, guest.to_lowercase());
    client
        .made(
            "/Groups",
            json!({"displayName": "R/D: Lisbon, Porto", "members": [{"value": id}]}),
        )
        .await;
    let found = client
        .found(&filtered("/Groups", &format!("members eq \"{id}\"")))
        .await;
    assert_eq!(found, "R/D: Lisbon, Porto");
}

#[tokio::test(flavor = "multi_thread")]
async fn generic_clients_get_what_the_standard_says() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    client
        .made(
            "/Users",
            json!({"userName": "ana", ENTERPRISE: {"department": "Sales"}}),
        )
        .await;
    client.made("/Users", json!({"userName": "ben"})).await;
    assert_eq!(
        client
            .found(&filtered("/Users", &format!("schemas eq \"{ENTERPRISE}\"")))
            .await,
        "ana"
    );
    assert_eq!(
        client
            .get(&filtered("/Schemas", "id eq \"x\""))
            .await
            .status,
        403
    );
    assert!(
        client
            .get("/Schemas")
            .await
            .body
            .to_string()
            .contains("\"user_manager\"")
    );
    let head = client.send("HEAD", "/Users", "", "").await;
    assert_eq!((head.status, head.body), (200, Json::Null));
    let empty = client.get("/Users?count=0&cursor=").await;
    let cursor = empty.body["nextCursor"].as_str().expect("a cursor");
    assert_eq!(
        client.found(&format!("/Users?cursor={cursor}")).await,
        "ana ben"
    );
}

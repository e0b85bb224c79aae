//! Tests of authorization over SCIM, which must follow the same rules as the gRPC API.

use std::collections::HashMap;

use quorid_runtime::access::AccessMode;
use serde_json::{Value as Json, json};

use super::{ScimTestClient, filled, filtered, with_program};
use crate::{
    permissions::{CALLERS, READERS, fill, is_hidden, privacy::set_visible_attributes},
    support::TestServer,
};

/// SCIM requests: method, path, body, and the callers that are allowed. The letters for callers are
/// those of `CALLERS`.
const TABLE: &[(&str, &str, &str, &str)] = &[
    ("GET", "/Users", "", READERS),
    ("GET", "/Users/{otto}", "", READERS),
    ("POST", "/Users", r#"{"userName": "new{n}"}"#, "oOm"),
    (
        "PUT",
        "/Users/{otto}",
        r#"{"userName": "otto", "title": "{n}"}"#,
        "oOm",
    ),
    ("PATCH", "/Users/{otto}", r#"{"title": "Boss {n}"}"#, "oOm"),
    (
        "PATCH",
        "/Users/{otto}",
        r#"{"password": "secret{n}"}"#,
        "oOmh",
    ),
    ("PATCH", "/Users/{rita}", r#"{"title": "Boss {n}"}"#, "oO"),
    ("PATCH", "/Users/{rita}", r#"{"password": "secret"}"#, "oOr"),
    ("GET", "/Groups", "", READERS),
    ("GET", "/Groups/{team}", "", READERS),
    ("POST", "/Groups", r#"{"displayName": "new {n}"}"#, "oOm"),
    (
        "PATCH",
        "/Groups/{team}",
        r#"{"members": [{"value": "{doomed}"}]}"#,
        "oOm",
    ),
    (
        "PATCH",
        "/Groups/{readers}",
        r#"{"members": [{"value": "{doomed}"}]}"#,
        "oO",
    ),
    ("DELETE", "/Groups/{doomed}", "", "oOm"),
    ("DELETE", "/Users/{doomed}", "", "oOm"),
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
    let servers = [TestServer::start(AccessMode::Closed).await];
    let channel = servers[0].connect_as_admin().await;
    fill(&channel).await;
    set_visible_attributes(&channel, visible).await;
    let mut admin = ScimTestClient::admin(&servers);
    for (number, (column, login)) in CALLERS.into_iter().enumerate() {
        let mut asking = match column {
            'o' => ScimTestClient::admin(&servers),
            _ => ScimTestClient::new(&servers, login),
        };
        let mut ids = HashMap::from([("{n}".to_owned(), number.to_string())]);
        for (path, by, names) in [
            ("/Users", "userName", ["otto", "rita", "doomed"]),
            ("/Groups", "displayName", ["team", "readers", "doomed"]),
        ] {
            for name in names {
                let own = match name {
                    "doomed" => format!("doomed{number}"),
                    name => name.to_owned(),
                };
                let found = admin
                    .get(&filtered(path, &format!("{by} eq \"{own}\"")))
                    .await;
                let id = found.body["Resources"][0]["id"].as_str().expect("an id");
                ids.insert(format!("{path}/{{{name}}}"), format!("{path}/{id}"));
                ids.entry(format!("{{{name}}}")).or_insert(id.to_owned());
            }
        }
        for (method, path, body, may) in TABLE {
            let told = |text: &str| {
                // Placeholders with a path, such as `/Users/{doomed}`, are replaced first, because
                // a user and a group can have the same name.
                let whole = ids.iter().filter(|(name, _)| name.starts_with('/'));
                let parts = ids.iter().filter(|(name, _)| !name.starts_with('/'));
                let all = whole.chain(parts);
                all.fold(text.to_owned(), |text, (name, id)| text.replace(name, id))
            };
            let body = match (*method, told(body)) {
                (_, body) if body.is_empty() => Json::Null,
                ("PATCH", body) => {
                    let value: Json = serde_json::from_str(&body).expect("JSON");
                    json!({"Operations": [{"op": "add", "value": value}]})
                }
                (_, body) => serde_json::from_str(&body).expect("JSON"),
            };
            let answer = asking.ask(method, &told(path), body).await;
            let expected = match (may.contains(column), column) {
                (true, _) => (200..300).contains(&answer.status),
                (false, 'a') => answer.status == 401,
                (false, _) if is_hidden(path, column, visible) => {
                    [403, 404].contains(&answer.status)
                }
                (false, _) => answer.status == 403,
            };
            assert!(
                expected,
                "{method} {path} by {column}: {} {}",
                answer.status, answer.body
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_logged_in_account_reads_and_changes_its_own_attributes() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut admin = ScimTestClient::admin(&servers);
    let [ana, ..] = filled(&mut admin).await;
    with_program(&servers).await;
    let mut stranger = ScimTestClient::new(&servers, None);
    let refused = stranger.get("/Users").await;
    assert_eq!(refused.status, 401);
    assert!(refused.headers["www-authenticate"].contains("Basic"));
    assert_eq!(
        stranger.get("/ServiceProviderConfig").await.body["bulk"]["supported"],
        false
    );

    let mut wrong = ScimTestClient::new(&servers, Some("ana:wrong"));
    assert_eq!(wrong.get("/Users").await.status, 401);
    let mut account = ScimTestClient::new(&servers, Some("ana:open millet"));
    // An account can change its own phone number and password. The new password is valid at once.
    let own = json!({"Operations": [{"op": "replace", "value": {
        "phoneNumbers": [{"value": "112"}], "password": "open barley",
    }}]});
    let changed = account.ask("PATCH", &format!("/Users/{ana}"), own).await;
    assert_eq!(
        (changed.status, &changed.body["phoneNumbers"][0]["value"]),
        (200, &json!("112"))
    );
    assert_eq!(account.get("/Users").await.status, 401);

    let mut program = ScimTestClient::new(&servers, Some("okta:open millet"));
    // A provisioning program sees only the external ids that it has set itself.
    let seen = program.get(&format!("/Users/{ana}")).await.body;
    assert_eq!(seen["externalId"], Json::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_does_not_depend_on_a_hidden_value() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let admin = servers[0].connect_as_admin().await;
    fill(&admin).await;
    crate::changes::set(&admin, "xena", "employee_number", "417").await;
    let mut otto = ScimTestClient::new(&servers, Some("otto:secret"));
    let number = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:employeeNumber";
    for guesses in [["sw \"4\"", "sw \"5\""], ["eq \"417\"", "eq \"418\""]] {
        let mut answers = Vec::new();
        for guess in guesses {
            let search = filtered(
                "/Users",
                &format!("userName eq \"opal\" or {number} {guess}"),
            );
            let answer = otto.get(&format!("{search}&count=1&cursor=")).await;
            assert_eq!(answer.body["itemsPerPage"], 1, "{}", answer.body);
            answers.push(answer.body);
        }
        assert_eq!(answers[0], answers[1], "{guesses:?}");
    }
}

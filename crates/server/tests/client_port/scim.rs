//! Tests of the SCIM interface with the requests that provisioning programs send.

mod changes;
mod holds;
mod pages;
mod permissions;
mod providers;

use std::collections::HashMap;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use quorid_api::proto::{
    Account, AddAttributeRequest, AttributeDefinition, CreateAccountRequest, CreateTokenRequest,
    groups_client::GroupsClient, schema_client::SchemaClient, tokens_client::TokensClient,
};
use quorid_net::tls::ServerTlsFilePaths;
use quorid_runtime::access::AccessMode;
use serde_json::{Value as Json, json};

use crate::{
    permissions::{group, join},
    support::{TestServer, accounts, basic},
};

/// A SCIM client that sends its requests to the servers of a cluster in turn.
pub(crate) struct ScimTestClient<'s> {
    servers: &'s [TestServer],
    asked: usize,
    files: Option<ServerTlsFilePaths>,
    /// Value of the `Authorization` header in SCIM requests, if there is one.
    authorization: Option<String>,
}

#[derive(Debug)]
pub(crate) struct ScimTestResponse {
    pub(crate) status: u16,
    pub(crate) headers: HashMap<String, String>,
    pub(crate) body: Json,
}

impl<'s> ScimTestClient<'s> {
    pub(crate) fn new(servers: &'s [TestServer], login: Option<&'static str>) -> Self {
        Self {
            servers,
            asked: 0,
            files: None,
            authorization: login.map(basic),
        }
    }

    fn with_token(servers: &'s [TestServer], token: &str) -> Self {
        Self {
            authorization: Some(format!("Bearer {token}")),
            ..Self::new(servers, None)
        }
    }

    pub(crate) fn admin(servers: &'s [TestServer]) -> Self {
        Self {
            files: Some(servers[0].ca.admin("root")),
            ..Self::new(servers, None)
        }
    }

    async fn send(
        &mut self,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> ScimTestResponse {
        let authorization = self.authorization.as_ref();
        let authorization =
            authorization.map(|authorization| format!("Authorization: {authorization}\r\n"));
        let length = body.len();
        let request = format!(
            "{method} /scim/v2{path} HTTP/1.0\r\nHost: localhost\r\nContent-Length: {length}\r\n{}{headers}\r\n{body}",
            authorization.unwrap_or_default()
        );
        self.asked += 1;
        let server = &self.servers[self.asked % self.servers.len()];
        let answer = server.http(self.files.as_ref(), &request).await;
        let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
        let mut lines = head.lines();
        let status = lines.next().and_then(|line| line.split(' ').nth(1));
        let headers = lines.filter_map(|line| line.split_once(": "));
        ScimTestResponse {
            status: status.expect("a status").parse().expect("a number"),
            headers: headers
                .map(|(name, value)| (name.to_lowercase(), value.to_owned()))
                .collect(),
            body: match body {
                "" => Json::Null,
                body => serde_json::from_str(body).unwrap_or_else(|_| panic!("no JSON: {body}")),
            },
        }
    }

    pub(crate) async fn ask(&mut self, method: &str, path: &str, body: Json) -> ScimTestResponse {
        let kind = "Content-Type: application/scim+json\r\n";
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        self.send(method, path, kind, &body).await
    }

    pub(crate) async fn get(&mut self, path: &str) -> ScimTestResponse {
        self.ask("GET", path, Json::Null).await
    }

    /// Returns the names of the users or groups that a SCIM search finds, in the order of the
    /// response.
    async fn found(&mut self, path: &str) -> String {
        let answer = self.get(path).await;
        assert_eq!(answer.status, 200, "{path}: {}", answer.body);
        let all = answer.body["Resources"].as_array().expect("a list").iter();
        let names = all.map(|resource| match resource["userName"].as_str() {
            Some(name) => name,
            None => resource["displayName"].as_str().expect("a name"),
        });
        names.collect::<Vec<_>>().join(" ")
    }

    /// Creates a SCIM user or group, and returns its id.
    async fn made(&mut self, path: &str, resource: Json) -> String {
        let made = self.ask("POST", path, resource).await;
        assert_eq!(made.status, 201, "{}", made.body);
        made.body["id"].as_str().expect("an id").to_owned()
    }
}

/// Returns the URL path of a SCIM search with a filter.
pub(crate) fn filtered(path: &str, filter: &str) -> String {
    let filter = utf8_percent_encode(filter, NON_ALPHANUMERIC);
    format!("{path}?filter={filter}")
}

/// Returns true if a JSON value contains all expected fields. An expected `null` means that the
/// field is missing.
fn has(whole: &Json, expected: &Json) -> bool {
    match (whole, expected) {
        (Json::Object(whole), Json::Object(expected)) => expected
            .iter()
            .all(|(name, part)| has(whole.get(name).unwrap_or(&Json::Null), part)),
        (Json::Array(whole), Json::Array(expected)) => {
            whole.len() == expected.len()
                && whole
                    .iter()
                    .zip(expected)
                    .all(|(whole, part)| has(whole, part))
        }
        (whole, expected) => whole == expected,
    }
}

/// Creates the service account `okta` with the role to manage users. Its password is `open millet`.
/// Returns a token of the account.
async fn with_program(servers: &[TestServer]) -> String {
    let channel = servers[0].connect_as_admin().await;
    let program = CreateAccountRequest {
        account: Some(Account {
            login_name: "okta".to_owned(),
            kind: "service".to_owned(),
            ..Account::default()
        }),
        password: "open millet".to_owned(),
        ..CreateAccountRequest::default()
    };
    let created = accounts(&channel).create_account(program).await;
    created.expect("created");
    let mut groups = GroupsClient::new(channel.clone());
    let managers = group("Provisioning", Some("user_manager"));
    groups.create_group(managers).await.expect("created");
    let joined = groups.change_members(join("Provisioning", "okta")).await;
    joined.expect("joined");
    let token = CreateTokenRequest {
        account: "accounts/login:okta".to_owned(),
        scope: "write".to_owned(),
        ..CreateTokenRequest::default()
    };
    let created = TokensClient::new(channel).create_token(token).await;
    created.expect("created").into_inner().text
}

/// Sends the SCIM requests in a text and checks the responses. A blank line separates the blocks.
/// The last line of a block has the expected response.
async fn tell(story: &str) {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    let token = with_program(&servers).await;
    let mut client = ScimTestClient::with_token(&servers, &token);
    let mut names: HashMap<String, String> = HashMap::new();
    let mut told = 0;
    for block in story.split("\n\n") {
        let lines = block.lines().filter(|line| !line.starts_with('#'));
        let mut text = lines.collect::<Vec<_>>().join("\n");
        if text.trim().is_empty() {
            continue;
        }
        for (name, id) in &names {
            text = text.replace(&format!("{{{name}}}"), id);
        }
        let (asked, expected) = text
            .trim()
            .rsplit_once('\n')
            .expect("a request and its answer");
        let (first, body) = asked.split_once('\n').unwrap_or((asked, ""));
        let (method, path) = first.split_once(' ').expect("a method and a path");
        let path = path.replace(' ', "%20").replace('"', "%22");
        let path = path.replace('[', "%5B").replace(']', "%5D");
        let kind = "Content-Type: application/scim+json; charset=utf-8\r\n";
        let answer = client.send(method, &path, kind, body).await;
        let (expected, name) = match expected.rsplit_once(" as ") {
            Some((expected, name)) => (expected, Some(name)),
            None => (expected, None),
        };
        if let Some(name) = name {
            let id = answer.body["id"].as_str().unwrap_or_default();
            names.insert(name.to_owned(), id.to_owned());
        }
        let mut expected = expected.to_owned();
        for (name, id) in &names {
            expected = expected.replace(&format!("{{{name}}}"), id);
        }
        let (status, whole) = expected.split_once(' ').unwrap_or((&expected, "{}"));
        let whole: Json = serde_json::from_str(whole).expect(&expected);
        assert!(
            answer.status.to_string() == status && (status == "204" || has(&answer.body, &whole)),
            "{first}\n{} {}\nexpected: {expected}",
            answer.status,
            answer.body
        );
        told += 1;
    }
    assert!(told > 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn entra_id_provisions_users_and_groups_at_any_server() {
    tell(include_str!("scim/entra_id.txt")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn okta_provisions_users_and_groups_at_any_server() {
    tell(include_str!("scim/okta.txt")).await;
}

/// Creates the SCIM users ana, with two email addresses, and ben, with ana as manager. Also creates
/// the group staff with both users, and the group all with staff. Returns their ids.
async fn filled(client: &mut ScimTestClient<'_>) -> [String; 4] {
    let ana = json!({
        "userName": "ana", "displayName": "Ana Lima", "password": "open millet", "externalId": "7",
        "emails": [{"value": "a@example.org"}, {"value": "ana@example.org", "primary": true}],
        "urn:ietf:params:scim:schemas:extension:quorid:2.0:User": {"posix_number": 70001},
    });
    let ana = client.made("/Users", ana).await;
    let ben = json!({
        "userName": "ben", "displayName": "Ben (Jr.)", "title": "Head of IT", "active": false,
        "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User": {"manager": {"value": ana}},
    });
    let ben = client.made("/Users", ben).await;
    let staff = json!({"displayName": "staff", "members": [{"value": ana}, {"value": ben}]});
    let staff = client.made("/Groups", staff).await;
    let all = json!({"displayName": "all", "members": [{"value": staff}]});
    let all = client.made("/Groups", all).await;
    [ana, ben, staff, all]
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_find_the_expected_resources_and_pages_have_all_of_them() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let mut client = ScimTestClient::admin(&servers);
    let [ana, _, staff, all] = filled(&mut client).await;
    for (path, filter, expected) in [
        ("/Users", "userName eq \"ANA\"".to_owned(), "ana"),
        ("/Users", format!("id eq \"{ana}\""), "ana"),
        ("/Users", "externalId eq \"7\"".to_owned(), "ana"),
        ("/Users", "externalId sw \"8\"".to_owned(), ""),
        ("/Users", "emails.value co \"EXAMPLE\"".to_owned(), "ana"),
        (
            "/Users",
            "emails[value ew \"org\" and type eq \"Work\"]".to_owned(),
            "ana",
        ),
        ("/Users", "emails[type eq \"home\"].value pr".to_owned(), ""),
        ("/Users", "emails[primary eq true]".to_owned(), "ana"),
        ("/Users", "active eq false".to_owned(), "ben"),
        (
            "/Users",
            "active ne false or title pr".to_owned(),
            "ana ben",
        ),
        ("/Users", "not (title sw \"head\")".to_owned(), "ana"),
        ("/Users", "displayName eq \"Ben (Jr.)\"".to_owned(), "ben"),
        ("/Users", "title eq null".to_owned(), "ana"),
        ("/Users", format!("groups.value eq \"{all}\""), "ana ben"),
        (
            "/Users",
            format!(
                "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager eq \"{ana}\""
            ),
            "ben",
        ),
        (
            "/Users",
            "urn:ietf:params:scim:schemas:extension:quorid:2.0:User:posix_number gt 70000"
                .to_owned(),
            "ana",
        ),
        (
            "/Users",
            "meta.created gt \"2020-01-01T00:00:00Z\"".to_owned(),
            "ana ben",
        ),
        (
            "/Users",
            "meta.lastModified lt \"2020-01-01T00:00:00Z\"".to_owned(),
            "",
        ),
        ("/Groups", format!("members eq \"{ana}\""), "staff"),
        (
            "/Groups",
            format!("members[value eq \"{ana}\"].value eq \"{ana}\""),
            "staff",
        ),
        (
            "/Groups",
            format!("members[value eq \"{staff}\"].value eq \"{ana}\""),
            "",
        ),
        (
            "/Groups",
            format!("members[type eq \"User\"].value eq \"{ana}\""),
            "staff",
        ),
        ("/Groups", format!("members[value eq \"{staff}\"]"), "all"),
    ] {
        let found = client.found(&filtered(path, &filter)).await;
        assert_eq!(found, expected, "{filter}");
    }
    for (comparison, expected) in [
        ("ge \"many\"", ""),
        ("le \"many\"", ""),
        ("gt -1", "ana"),
        ("le -1", ""),
    ] {
        let filter = format!(
            "urn:ietf:params:scim:schemas:extension:quorid:2.0:User:posix_number {comparison}"
        );
        let found = client.found(&filtered("/Users", &filter)).await;
        assert_eq!(found, expected, "{filter}");
    }
    for (filter, kind) in [
        ("userName eq ana", "invalidFilter"),
        ("emails[primary eq false]", "invalidFilter"),
        ("emails[primary ne true]", "invalidFilter"),
        ("emails.primary ne true", "invalidFilter"),
        ("emails[not (primary eq true)]", "invalidFilter"),
        ("groups[value eq \"a\"].value ne \"b\"", "invalidFilter"),
        (
            "groups[not (type eq \"direct\")].value eq \"a\"",
            "invalidFilter",
        ),
        ("colour eq \"red\"", "invalidFilter"),
        ("password eq \"open millet\"", "invalidFilter"),
    ] {
        let refused = client.get(&filtered("/Users", filter)).await;
        assert_eq!(
            (refused.status, &refused.body["scimType"]),
            (400, &json!(kind)),
            "{filter}"
        );
    }

    for (query, expected) in [
        ("sortBy=userName&sortOrder=descending", "ben ana"),
        ("sortBy=title", "ben ana"),
        ("startIndex=2&count=1", "ben"),
        ("startIndex=0&count=-1", ""),
    ] {
        assert_eq!(
            client.found(&format!("/Users?{query}")).await,
            expected,
            "{query}"
        );
    }
    let first = client.get("/Users?cursor&count=1").await.body;
    assert!(first["totalResults"].is_null(), "{first}");
    let next = first["nextCursor"].as_str().expect("there is more");
    let second = client
        .get(&format!("/Users?cursor={next}&count=1"))
        .await
        .body;
    assert_eq!(first["Resources"][0]["userName"], "ana");
    assert_eq!(second["Resources"][0]["userName"], "ben");
    let refused = client.get("/Users?cursor=x").await;
    assert_eq!(refused.body["scimType"], "invalidCursor");
    let search = json!({"filter": "title pr", "attributes": ["userName"], "count": 5});
    let found = client.ask("POST", "/Users/.search", search).await.body;
    let ben = &found["Resources"][0];
    assert_eq!(
        (&ben["userName"], &ben["title"]),
        (&json!("ben"), &Json::Null)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn attributes_of_the_site_are_in_an_extension_under_their_own_names() {
    const BADGE: &str = "urn:ietf:params:scim:schemas:extension:quorid:2.0:User:badge_number";
    let servers = [TestServer::start(AccessMode::Closed).await];
    let badge = AddAttributeRequest {
        attribute: Some(AttributeDefinition {
            name: "badge_number".to_owned(),
            kinds: vec!["account".to_owned()],
            syntax: "line".to_owned(),
            unique: true,
            ..AttributeDefinition::default()
        }),
        ..AddAttributeRequest::default()
    };
    let mut schema = SchemaClient::new(servers[0].connect_as_admin().await);
    schema.add_attribute(badge).await.expect("added");
    let mut client = ScimTestClient::admin(&servers);
    let schemas = client.get("/Schemas").await.body.to_string();
    assert!(schemas.contains("badge_number"), "{schemas}");
    let [ana, ben, ..] = filled(&mut client).await;
    let change = json!({"Operations": [{"op": "Add", "path": BADGE, "value": "A7"}]});
    let path = format!("/Users/{ana}");
    let changed = client.ask("PATCH", &path, change.clone()).await;
    let (extension, name) = BADGE.rsplit_once(':').expect("a schema");
    assert_eq!(changed.body[extension][name], "A7");
    let search = filtered("/Users", &format!("{BADGE} eq \"a7\""));
    assert_eq!(client.found(&search).await, "ana");
    let taken = client.ask("PATCH", &format!("/Users/{ben}"), change).await;
    assert_eq!(
        (taken.status, &taken.body["scimType"]),
        (409, &json!("uniqueness"))
    );
}

//! Tests of what migrated clients get, and of the restrictions that they keep.

use quorid_test_support::{
    app::{App, CALLBACK, decode, text},
    browser::{Browser, between, redirect},
    http::{Server, encode},
};
use serde_json::{Value, json};

use super::export::{CLIENT_SECRET, realm, user};
use crate::directory::CliTestCluster;

pub(super) fn app(client_id: &str) -> App {
    App(json!({"client_id": client_id, "client_secret": CLIENT_SECRET}))
}

/// A confidential client with these further members.
pub(super) fn client(client_id: &str, mut members: Value) -> Value {
    members["clientId"] = json!(client_id);
    for (key, usual) in [
        ("secret", json!(CLIENT_SECRET)),
        ("redirectUris", json!([CALLBACK])),
    ] {
        members
            .as_object_mut()
            .expect("an object")
            .entry(key)
            .or_insert(usual);
    }
    members
}

pub(super) fn mapper(kind: &str, mut config: Value) -> Value {
    config["access.token.claim"] = json!("true");
    json!({"name": kind, "protocolMapper": format!("oidc-{kind}-mapper"), "config": config})
}

/// A flow with a password, and then this step for everybody.
pub(super) fn flow(alias: &str, step: &str) -> Value {
    let steps = ["auth-username-password-form", step]
        .map(|name| json!({"authenticator": name, "requirement": "REQUIRED"}));
    json!({"id": alias, "alias": alias, "authenticationExecutions": steps})
}

/// The claims of the access token that a browser's session gets at an app.
pub(super) async fn claims(at: Server<'_>, browser: &mut Browser, app: &App) -> Option<Value> {
    let response = browser.open(at, &app.authorization()).await;
    redirect(&response).filter(|url| url.starts_with(CALLBACK) && url.contains("code="))?;
    access_claims(&app.redeem(at, &response).await)
}

pub(super) async fn machine_claims(at: Server<'_>, app: &App) -> Option<Value> {
    access_claims(
        &app.post(at, "/oauth2/token", &[("grant_type", "client_credentials")])
            .await,
    )
}

fn access_claims(tokens: &Value) -> Option<Value> {
    let [_, claims] = decode(tokens["access_token"].as_str()?);
    Some(claims)
}

impl CliTestCluster {
    /// The claims of the access token after a new login by password.
    pub(super) async fn claims_of(&self, username: &str, client_id: &str) -> Option<Value> {
        let at = Server(&self.cluster, 0);
        let mut browser = Browser::default();
        browser.log_in(at, username).await;
        claims(at, &mut browser, &app(client_id)).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn access_tokens_have_the_claims_of_keycloak_and_only_the_roles_in_scope() {
    let directory = CliTestCluster::with_sso().await;
    let mut realm = realm();
    realm["roles"] = json!({
        "realm": [{"name": "author", "composites": {"client": {"orders": ["read all"]}}}, {"name": "offline_access"}],
        "client": {"orders": [{"name": "read all"}, {"name": "write"}]},
    });
    let mappers = [
        mapper(
            "group-membership",
            json!({"claim.name": "teams", "full.path": "true"}),
        ),
        mapper(
            "usermodel-attribute",
            json!({"claim.name": "org.unit", "user.attribute": "costCenter"}),
        ),
        mapper(
            "hardcoded-claim",
            json!({"claim.name": "tier", "claim.value": "2", "jsonType.label": "int"}),
        ),
        mapper(
            "audience",
            json!({"included.custom.audience": "https://stock.example.org"}),
        ),
    ];
    realm["clients"] = json!([
        client(
            "Shop",
            json!({"protocolMappers": mappers, "attributes": {"access.token.lifespan": "120"}})
        ),
        client("narrow", json!({"fullScopeAllowed": false})),
        client("orders", json!({"bearerOnly": true})),
    ]);
    let mut users = [user("ana", 1), user("ben", 2)];
    users[0]["groups"] = json!(["/staff/writers"]);
    users[0]["attributes"] = json!({"costCenter": ["4711"]});
    directory.migrate_realm(&realm, &users, &[]);

    let ana = directory.claims_of("ana", "Shop").await.expect("a token");
    assert!(
        ana["realm_access"]["roles"]
            .as_array()
            .expect("roles")
            .contains(&json!("author")),
        "{ana}"
    );
    assert_eq!(
        ana["resource_access"]["orders"],
        json!({"roles": ["read all"]})
    );
    assert_eq!(ana["teams"], json!(["/staff/writers"]));
    assert_eq!(
        [&ana["org"]["unit"], &ana["tier"]],
        [&json!("4711"), &json!(2)]
    );
    assert_eq!(
        [&ana["sub"], &ana["azp"], &ana["typ"]],
        [text(&users[0], "id"), "Shop", "Bearer"]
    );
    assert_eq!(ana["preferred_username"], "ana");
    for audience in ["orders", "https://stock.example.org"] {
        assert!(
            ana["aud"]
                .as_array()
                .expect("a list")
                .contains(&json!(audience)),
            "{ana}"
        );
    }
    assert_eq!(
        ana["exp"].as_u64(),
        ana["iat"].as_u64().map(|issued| issued + 120)
    );

    for (name, client_id) in [("ben", "Shop"), ("ana", "narrow")] {
        let other = directory
            .claims_of(name, client_id)
            .await
            .expect("a token")
            .to_string();
        for part in ["\"author\"", "orders", "writers", "4711"] {
            assert!(!other.contains(part), "{name} at {client_id}: {other}");
        }
    }
    assert_eq!(directory.claims_of("ana", "orders").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_enabled_service_accounts_get_tokens_with_their_own_roles() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut realm = realm();
    let machine = |id| {
        client(
            id,
            json!({"serviceAccountsEnabled": true, "standardFlowEnabled": false}),
        )
    };
    let mut off = machine("off");
    off["enabled"] = json!(false);
    realm["clients"] = json!([
        machine("Robot"),
        machine("plain"),
        machine("barred"),
        off,
        client("wiki", json!({}))
    ]);
    let account = |id: &str, enabled: bool, roles: Value| {
        json!({"id": format!("id-of-{id}"), "username": format!("service-account-{id}"), "enabled": enabled,
            "serviceAccountClientId": id, "realmRoles": roles})
    };
    let users = [
        account("Robot", true, json!(["author"])),
        account("plain", true, json!([])),
        account("barred", false, json!(["author"])),
        account("off", true, json!(["author"])),
    ];
    let ended = directory.migrate_realm(&realm, &users, &[]);
    assert_eq!(ended.exit, 0, "{}", ended.text);

    let robot = machine_claims(at, &app("Robot")).await.expect("a token");
    assert_eq!([&robot["sub"], &robot["azp"]], ["id-of-Robot", "Robot"]);
    assert_eq!(robot["realm_access"], json!({"roles": ["author"]}));
    let plain = machine_claims(at, &app("plain")).await.expect("a token");
    assert!(!plain.to_string().contains("\"author\""), "{plain}");
    let stranger =
        App(json!({"client_id": "Robot", "client_secret": CLIENT_SECRET.to_lowercase()}));
    for refused in [app("barred"), app("off"), app("wiki"), stranger] {
        assert_eq!(machine_claims(at, &refused).await, None, "{}", refused.0);
    }

    assert_eq!(robot["email_verified"], false);

    let tokens = app("Robot")
        .post(at, "/oauth2/token", &[("grant_type", "client_credentials")])
        .await;
    let form = [("token", text(&tokens, "access_token"))];
    let found = app("wiki").post(at, "/oauth2/introspect", &form).await;
    assert_eq!(found["realm_access"], robot["realm_access"], "{found}");
    directory.succeed(&["disable", "robot"]);
    assert_eq!(
        app("wiki").post(at, "/oauth2/introspect", &form).await,
        json!({"active": false})
    );
    assert_eq!(machine_claims(at, &app("Robot")).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restriction_is_kept_and_an_unknown_one_closes_its_app() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut realm = realm();
    realm["authenticationFlows"] = json!([
        flow("codes", "auth-otp-form"),
        flow("custom", "restrict-client-auth")
    ]);
    let with = |id, key: &str, value: &str| client(id, json!({"attributes": {key: value}}));
    let with_flow = |id, alias| {
        client(
            id,
            json!({"authenticationFlowBindingOverrides": {"browser": alias}}),
        )
    };
    let closed = [
        with_flow("codes", "codes"),
        with_flow("custom", "custom"),
        with("level", "minimum.acr.value", "2"),
        with("expired", "client.secret.expiration.time", "1700000000"),
        with("pushed", "require.pushed.authorization.requests", "true"),
        with("bound", "dpop.bound.access.tokens", "true"),
        with("encrypted", "id.token.encrypted.response.alg", "RSA-OAEP"),
        with("novel", "a.setting.of.next.year", "true"),
        client("no-codes", json!({"standardFlowEnabled": false})),
    ];
    let open = [
        client("open", json!({})),
        with("pkce", "pkce.code.challenge.method", "S256"),
    ];
    realm["clients"] = json!([&closed[..], &open].concat());
    let users = [user("ben", 2)];
    let report = directory.migrate_realm(&realm, &users, &[]).text;
    for part in [
        "restrict-client-auth",
        "a.setting.of.next.year",
        "id.token.encrypted",
        "has expired",
    ] {
        assert!(report.contains(part), "{part}: {report}");
    }
    let mut browser = Browser::default();
    browser.log_in(at, "ben").await;
    for (clients, gets_in) in [(&closed[..], false), (&open, true)] {
        for id in clients.iter().map(|client| text(client, "clientId")) {
            assert_eq!(
                claims(at, &mut browser, &app(id)).await.is_some(),
                gets_in,
                "{id}"
            );
        }
    }
    for (id, gets_code) in [("open", true), ("pkce", false)] {
        let url = app(id).authorization();
        let (without_pkce, _) = url.split_once("&code_challenge").expect("a challenge");
        let target = redirect(&browser.open(at, without_pkce).await).unwrap_or_default();
        assert_eq!(target.contains("code="), gets_code, "{target}");
    }
    assert_eq!(
        app("open").device_codes(at).await["error"],
        "unauthorized_client"
    );

    // An admin's decision holds until Keycloak has another restriction.
    directory.follow_advice(&report, "a.setting.of.next.year");
    directory.migrate_realm(&realm, &users, &[]);
    assert!(claims(at, &mut browser, &app("novel")).await.is_some());
    realm["authenticationFlows"] = json!([flow("custom", "restrict-client-auth")]);
    realm["browserFlow"] = json!("custom");
    directory.migrate_realm(&realm, &users, &[]);
    for id in ["novel", "open"] {
        assert_eq!(claims(at, &mut browser, &app(id)).await, None, "{id}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_that_a_wildcard_took_is_listed_and_works_only_once_it_is_accepted() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut realm = realm();
    realm["clients"] = json!([client(
        "shop",
        json!({"redirectUris": ["https://app.example.org/*"]})
    )]);
    let users = [user("ana", 1), user("ben", 2)];
    directory.migrate_realm(&realm, &users, &[]);
    directory.succeed(&["group", "create", "operators", "--set", "role=operator"]);
    directory.succeed(&["group", "add", "operators", "ana"]);
    let listed = || {
        let shown = directory.succeed(&["app", "show", "shop", "--output", "json"]);
        serde_json::from_str::<Value>(&shown).expect("JSON")["tried_redirect_uris"].clone()
    };
    let mut browser = Browser::default();
    browser.log_in(at, "ben").await;
    let mut attempt = async |address: &str| {
        let query = encode(&[
            ("client_id", "shop"),
            ("response_type", "code"),
            ("scope", "openid"),
            ("redirect_uri", address),
        ]);
        let response = browser
            .open(at, &format!("/oauth2/authorize?{query}"))
            .await;
        assert_eq!(redirect(&response), None, "{address}");
    };
    for address in [
        CALLBACK,
        CALLBACK,
        "https://app.example.org.other.test/",
        "https://app.example.org/a/../b",
    ] {
        attempt(address).await;
    }
    assert_eq!(listed(), json!([CALLBACK]));
    for number in 0..20 {
        attempt(&format!("https://app.example.org/{number}")).await;
    }
    assert_eq!(listed().as_array().expect("a list").len(), 16);

    let mut admin = Browser::default();
    admin.log_in(at, "ana").await;
    let id = directory.lookup("shop")["id"].clone();
    let page = admin
        .open(
            at,
            &format!("/console/apps/{}", id.as_str().expect("an id")),
        )
        .await;
    assert!(between(page.body(), "has tried", "</table>").contains(CALLBACK));
    let accept = format!("Accept<span class=\"unseen\"> <bdi>{CALLBACK}</bdi></span>");
    admin.press(at, &page, &accept, &[]).await;
    assert!(directory.claims_of("ben", "shop").await.is_some());
    attempt("https://app.example.org/0").await;

    directory.migrate_realm(&realm, &users, &["--delete"]);
    assert!(directory.claims_of("ben", "shop").await.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saml_client_keeps_its_consumer_name_id_and_roles() {
    let directory = CliTestCluster::with_sso().await;
    let mut realm = realm();
    let attributes = json!({"saml_name_id_format": "email", "saml_assertion_consumer_url_post": "https://sp.example.org/acs"});
    realm["clients"] = json!([{"clientId": "https://sp.example.org", "protocol": "saml", "attributes": attributes}]);
    let mut users = [user("ana", 1), user("ben", 2)];
    users[0]["realmRoles"] = json!(["author"]);
    directory.migrate_realm(&realm, &users, &[]);
    let shown = directory.succeed(&["app", "show", "sp.example.org"]);
    assert!(shown.contains("https://sp.example.org/acs"), "{shown}");
    for (name, is_author) in [("ana", true), ("ben", false)] {
        let preview = directory.succeed(&["app", "preview", "sp.example.org", name]);
        assert!(
            preview.contains(&format!("{name}@example.org")),
            "{preview}"
        );
        assert_eq!(preview.contains("\"author\""), is_author, "{preview}");
    }
    assert_eq!(directory.claims_of("ana", "sp.example.org").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_step_hides_neither_a_second_factor_nor_a_later_change_of_its_flow() {
    let directory = CliTestCluster::with_sso().await;
    let mut realm = realm();
    let mut strict = flow("strict", "auth-otp-form");
    let limit = json!({"authenticator": "user-session-limits", "requirement": "REQUIRED", "authenticatorConfig": "limit"});
    strict["authenticationExecutions"]
        .as_array_mut()
        .expect("a list")
        .push(limit);
    realm["authenticationFlows"] = json!([strict]);
    realm["clients"] = json!([client(
        "wiki",
        json!({"authenticationFlowBindingOverrides": {"browser": "strict"}})
    )]);
    let users = [user("ben", 2)];
    let report = directory.migrate_realm(&realm, &users, &[]).text;
    directory.follow_advice(&report, "user-session-limits");
    assert_eq!(directory.claims_of("ben", "wiki").await, None);
    let is_disabled = || directory.lookup("wiki")["disabled"] == true;
    assert!(!is_disabled());
    realm["authenticatorConfig"] = json!([{"alias": "limit", "config": {"userRealmLimit": "1"}}]);
    directory.migrate_realm(&realm, &users, &[]);
    assert!(is_disabled());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offline_token_needs_its_role_at_each_refresh() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut users = [user("ana", 1), user("ben", 2)];
    users[0]["realmRoles"] = json!([]);
    users[1]["realmRoles"] = json!(["offline_access"]);
    directory.migrate_realm(&realm(), &users, &[]);
    let wiki = app("Team-Wiki");
    let mut browser = Browser::default();
    browser.log_in(at, "ben").await;
    let response = browser
        .open(
            at,
            &wiki
                .authorization()
                .replace("scope=", "scope=offline_access+"),
        )
        .await;
    let tokens = wiki.redeem(at, &response).await;
    assert!(text(&wiki.refresh(at, &tokens).await, "scope").contains("offline_access"));
    users[1]["realmRoles"] = json!([]);
    let ended = directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(ended.exit, 0, "{}", ended.text);
    assert_eq!(wiki.refresh(at, &tokens).await["error"], "invalid_grant");
}

//! Tests of what keycloak-js needs from a server, and of step-up by the names of a realm.

use quorid_test_support::{
    app::{App, CALLBACK, decode, text},
    browser::{Browser, redirect},
    http::{Server, encode, json},
};
use serde_json::{Value, json};

use super::{
    apps::{app, client},
    export::{realm, user},
};
use crate::directory::{CliTestCluster, words};

const ORIGIN: &str = "https://app.example.org";
const OPENID: &str = "/realms/office/protocol/openid-connect";

/// A cluster with the user ben, and a realm with these further members.
async fn migrated(members: Value) -> (CliTestCluster, String) {
    let directory = CliTestCluster::with_sso().await;
    let mut realm = realm();
    for (key, value) in members.as_object().expect("an object") {
        realm[key] = value.clone();
    }
    let report = directory.migrate_realm(&realm, &[user("ben", 2)], &[]).text;
    (directory, report)
}

async fn with_spa() -> (CliTestCluster, String) {
    let spa = json!({
        "clientId": "spa",
        "publicClient": true,
        "redirectUris": [CALLBACK, format!("{ORIGIN}/shop/*")],
        "webOrigins": ["https://cdn.example.org", "*"],
    });
    migrated(json!({"clients": [spa]})).await
}

fn spa() -> App {
    App(json!({"client_id": "spa", "client_secret": ""}))
}

/// The tokens that ben gets at Keycloak's path.
async fn log_in(at: Server<'_>, browser: &mut Browser) -> Value {
    browser.log_in(at, "ben").await;
    let url = spa().authorization();
    let url = url.replace("/oauth2/authorize", &format!("{OPENID}/auth"));
    spa().redeem(at, &browser.open(at, &url).await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_clients_origins_can_read_a_token_response_with_credentials() {
    let (directory, _) = with_spa().await;
    let at = Server(&directory.cluster, 0);
    let mut tokens = log_in(at, &mut Browser::default()).await;
    for (origin, is_own) in [
        (ORIGIN, true),
        ("https://cdn.example.org", true),
        ("https://app.example.org.evil.example", false),
        ("http://app.example.org", false),
        ("https://app.example.org:8443", false),
        ("null", false),
    ] {
        let [_, claims] = decode(text(&tokens, "refresh_token"));
        assert_eq!(claims["typ"], "Refresh");
        let form = [
            ("client_id", "spa"),
            ("grant_type", "refresh_token"),
            ("refresh_token", text(&tokens, "refresh_token")),
        ];
        let response = at
            .send(&format!("{OPENID}/token"), &[("origin", origin)], &form)
            .await;
        let header = |name| {
            response
                .headers()
                .get(name)
                .map(|value| value.to_str().unwrap())
        };
        let allowed = [
            header("access-control-allow-origin"),
            header("access-control-allow-credentials"),
        ];
        let expected = if is_own {
            [Some(origin), Some("true")]
        } else {
            [Some("*"), None]
        };
        assert_eq!(allowed, expected, "{origin}");
        tokens = json(&response);
    }

    let forged = format!("{}A", text(&tokens, "refresh_token"));
    let refused = spa().refresh(at, &json!({"refresh_token": forged})).await;
    assert_eq!(refused["error"], "invalid_grant");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_posted_refresh_token_ends_its_session_or_is_rejected() {
    let (directory, _) = with_spa().await;
    directory.succeed(&words(&format!(
        "app create other --public --everybody --redirect-uri {CALLBACK}"
    )));
    let at = Server(&directory.cluster, 0);
    let post = async |endpoint: &str, client: &str, field: &str, token: &str| {
        let form = [("client_id", client), (field, token)];
        let response = at.send(&format!("{OPENID}/{endpoint}"), &[], &form).await;
        response.status().as_u16()
    };
    for is_revoked in [false, true] {
        let mut browser = Browser::default();
        let tokens = log_in(at, &mut browser).await;
        let token = text(&tokens, "refresh_token");
        let mut has_session = async || {
            let page = browser.open(at, "/console").await;
            page.body().contains("/console/logout")
        };
        if is_revoked {
            assert_eq!(post("revoke", "spa", "token", token).await, 200);
        }
        for (client, sent) in [("spa", &*format!("{token}A")), ("other", token)] {
            assert_eq!(post("logout", client, "refresh_token", sent).await, 400);
            assert!(has_session().await, "{client}");
        }

        assert_eq!(post("logout", "spa", "refresh_token", token).await, 204);

        assert!(!has_session().await);
        assert_eq!(spa().refresh(at, &tokens).await["error"], "invalid_grant");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keycloaks_paths_exist_for_the_migrated_realm_and_tell_only_its_clients_of_the_session() {
    let (directory, _) = with_spa().await;
    let at = Server(&directory.cluster, 0);
    for (realm, status) in [("office", 200), ("other", 404)] {
        let path = format!("/realms/{realm}/protocol/openid-connect/certs");
        assert_eq!(at.send(&path, &[], &[]).await.status(), status);
    }
    for (site, answer) in [
        ("same-site", "\"supported"),
        ("cross-site", "\"unsupported"),
    ] {
        let path = format!("{OPENID}/3p-cookies/step1.html");
        let frame = at.send(&path, &[("sec-fetch-site", site)], &[]).await;
        assert!(frame.body().contains(answer) && !frame.headers().contains_key("x-frame-options"));
    }

    let mut browser = Browser::default();
    let tokens = log_in(at, &mut browser).await;
    let bearer = format!("Bearer {}", text(&tokens, "access_token"));
    let profile = at
        .send("/realms/office/account", &[("authorization", &bearer)], &[])
        .await;
    assert_eq!(json(&profile)["email"], "ben@example.org");
    let [_, claims] = decode(text(&tokens, "access_token"));
    let check = |origin, session| {
        let query = encode(&[
            ("client_id", "spa"),
            ("origin", origin),
            ("session", session),
        ]);
        format!("{OPENID}/login-status-iframe.html?{query}")
    };
    let session = text(&claims, "sid");
    for (origin, session, state) in [
        (ORIGIN, session, "unchanged"),
        (ORIGIN, "", "changed"),
        ("https://evil.example", session, "error"),
    ] {
        assert_eq!(
            browser.open(at, &check(origin, session)).await.body(),
            state
        );
    }
    browser.log_out(at).await;
    assert_eq!(
        browser.open(at, &check(ORIGIN, session)).await.body(),
        "changed"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn deep_links_need_the_admins_choice_and_pkce() {
    let (directory, report) = with_spa().await;
    let at = Server(&directory.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "ben").await;
    let page = format!("{ORIGIN}/shop/orders/17?tab=a#/lines");
    let with_uri = |uri: &str| encode(&[("redirect_uri", uri)]);
    let url = spa()
        .authorization()
        .replace(&with_uri(CALLBACK), &with_uri(&page));
    let url = format!("{url}&response_mode=fragment");
    assert_eq!(browser.open(at, &url).await.status(), 400);

    directory.follow_advice(&report, "can keep its deep links");
    let next = redirect(&browser.open(at, &url).await).expect("a redirect");
    assert!(next.starts_with(&format!("{page}&code=")), "{next}");
    let without_pkce = url.replace("code_challenge=", "other=");
    let next = redirect(&browser.open(at, &without_pkce).await).expect("a redirect");
    assert!(
        next.starts_with(&format!("{page}&error=invalid_request")),
        "{next}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_is_printed_that_would_widen_an_exact_redirect_uri() {
    let uris = [format!("{ORIGIN}/"), format!("{ORIGIN}/shop/*")];
    let spa = json!({"clientId": "spa", "publicClient": true, "redirectUris": uris});
    let (_, report) = migrated(json!({"clients": [spa]})).await;
    assert!(
        report.contains("cannot keep its deep links") && !report.contains("--redirect-uri"),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_level_of_the_realm_is_met_and_named_or_else_an_error() {
    let step = |name, config: &str| json!({"authenticator": name, "requirement": "REQUIRED", "authenticatorConfig": config});
    let inner = |alias, requirement| json!({"flowAlias": alias, "requirement": requirement});
    let flow = |alias, steps: Value| json!({"id": alias, "alias": alias, "authenticationExecutions": steps});
    let level = "conditional-level-of-authentication";
    let cookie = json!({"authenticator": "auth-cookie", "requirement": "ALTERNATIVE"});
    let (directory, _) = migrated(json!({
        "clients": [client("bank", json!({}))],
        "browserFlow": "levels",
        "attributes": {"acr.loa.map": r#"{"silver":1,"gold":2,"platinum":3}"#},
        "authenticatorConfig": [
            {"alias": "1", "config": {"loa-condition-level": "1", "loa-max-age": "36000"}},
            {"alias": "2", "config": {"loa-condition-level": "2", "loa-max-age": "600"}},
        ],
        "authenticationFlows": [
            flow("levels", json!([cookie, inner("forms", "ALTERNATIVE")])),
            flow("forms", json!([inner("first", "CONDITIONAL"), inner("second", "CONDITIONAL")])),
            flow("first", json!([step(level, "1"), step("auth-username-password-form", "")])),
            flow("second", json!([step(level, "2"), step("auth-otp-form", "")])),
        ],
    }))
    .await;
    assert_eq!(
        directory.lookup("bank")["attributes"]["acr_level"],
        json!([
            "1=pwd:36000",
            "2=mfa:600",
            "gold=mfa:600",
            "platinum=phr",
            "silver=pwd:36000"
        ])
    );
    let (at, bank) = (Server(&directory.cluster, 0), app("bank"));
    // The `acr` of the ID token and of a refreshed access token, or the error for the app.
    let outcome = async |browser: &mut Browser, parameter: (&str, &str)| {
        let url = format!(
            "{}&prompt=none&{}",
            bank.authorization(),
            encode(&[parameter])
        );
        let response = browser.open(at, &url).await;
        let next = redirect(&response).expect("a redirect");
        if let Some((_, error)) = next.split_once("error=") {
            return error.split('&').next().expect("a code").to_owned();
        }
        let tokens = bank.redeem(at, &response).await;
        let [_, id] = decode(text(&tokens, "id_token"));
        let [_, access] = decode(text(&bank.refresh(at, &tokens).await, "access_token"));
        assert_eq!(id["acr"], access["acr"]);
        text(&id, "acr").to_owned()
    };
    let essential =
        |name| json!({"id_token": {"acr": {"values": [name], "essential": true}}}).to_string();
    let [gold, unknown, pwd] = ["gold", "unknown", "pwd"].map(essential);
    let unmet = "unmet_authentication_requirements";
    let refeds = "https://refeds.org/profile/mfa";
    let table = [
        (("acr_values", "silver"), ["silver", "silver"]),
        (("acr_values", "gold"), ["login_required", "gold"]),
        (("acr_values", "gold silver"), ["silver", "gold"]),
        (("acr_values", "unknown gold"), ["login_required", "gold"]),
        (("acr_values", "unknown"), ["pwd", "mfa"]),
        (("acr_values", refeds), ["login_required", refeds]),
        (("acr_values", "platinum"), [unmet, unmet]),
        (("acr_values", "phr"), [unmet, unmet]),
        (("claims", &gold), ["login_required", "gold"]),
        (("claims", &pwd), ["pwd", "pwd"]),
        (
            ("acr_values", "https://refeds.org/profile/mfa pwd"),
            ["pwd", "mfa"],
        ),
        (("claims", &unknown), [unmet, unmet]),
    ];
    let mut browser = Browser::default();
    browser.log_in(at, "ben").await;
    for (parameter, [expected, _]) in table {
        assert_eq!(
            outcome(&mut browser, parameter).await,
            expected,
            "{parameter:?}"
        );
    }
    browser.add_totp([at, at]).await;
    // This makes the new factor count, although nobody has confirmed it.
    directory.succeed(&["modify", "bank", "--set", "needs_second_factor=true"]);
    for (parameter, [_, expected]) in table {
        assert_eq!(
            outcome(&mut browser, parameter).await,
            expected,
            "{parameter:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restrictions_that_are_defaults_in_keycloak_come_along() {
    let password =
        json!({"authenticator": "auth-username-password-form", "requirement": "REQUIRED"});
    let exempt = json!({"allow.token.introspection.without.audience.check": "true"});
    let (directory, report) = migrated(json!({
        "keycloakVersion": "27.0.0",
        "authenticationFlows": [{"id": "always", "alias": "always", "authenticationExecutions": [password]}],
        "clients": [
            client("canteen", json!({"fullScopeAllowed": false})),
            client("payroll", json!({})),
            client("gateway", json!({"attributes": exempt})),
            client("vault", json!({"authenticationFlowBindingOverrides": {"browser": "always"}})),
            client("urn:crm", json!({"protocol": "saml", "name": "crm"})),
        ],
    }))
    .await;
    assert!(
        report.contains("the export is from Keycloak 27.0"),
        "{report}"
    );
    let flag = |name, attribute| directory.lookup(name)["attributes"][attribute] == true;
    assert!(flag("vault", "needs_fresh_login") && !flag("canteen", "needs_fresh_login"));
    assert!(flag("urn-crm", "saml_strict"));

    let at = Server(&directory.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "ben").await;
    let response = browser.open(at, &app("canteen").authorization()).await;
    let tokens = app("canteen").redeem(at, &response).await;
    for (caller, is_active) in [("canteen", true), ("payroll", false), ("gateway", true)] {
        let form = [("token", text(&tokens, "access_token"))];
        let answer = app(caller).post(at, "/oauth2/introspect", &form).await;
        assert_eq!(answer["active"], is_active, "{caller}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn trusting_addresses_enables_nobody_who_had_to_verify_one() {
    let directory = CliTestCluster::with_sso().await;
    let mut users = [user("ben", 2), user("cleo", 3)];
    users[0]["emailVerified"] = json!(false);
    users[1]["emailVerified"] = json!(false);
    users[1]["requiredActions"] = json!(["VERIFY_EMAIL"]);
    directory.migrate_realm(&realm(), &users, &["--trust-emails"]);
    assert!(directory.password_suffices("ben").await);
    assert!(!directory.password_suffices("cleo").await);
}

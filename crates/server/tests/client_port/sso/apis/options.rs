//! Tokens that fit the app: roles, lifetimes, mapped claims, and several APIs in one login.

use serde_json::{Value, json};

use super::{Apis, BILLING, ORDERS, refresh};
use crate::support::change_setting;

const BOTH: [(&str, &str); 2] = [("resource", BILLING), ("resource", ORDERS)];

async fn set_limit(apis: &Apis, name: &str, minutes: u64) {
    change_setting(&apis.admin, name, Some(minutes * 60_000)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_gets_its_own_roles_and_the_strength_and_time_of_the_login() {
    let apis = Apis::start().await;
    let grants = [
        "billing:read",
        "billing:auditor",
        "orders:read",
        "orders:clerk",
        "gitea:admin",
    ];
    apis.replace_of_group("readers", "grants", &grants).await;
    let tokens = apis.log_in(&apis.gitea, &[("resource", ORDERS)]).await;
    let (_, id_token) = apis.verify(&tokens["id_token"]).await;
    apis.pass_s(100);
    let exchanged = apis.exchange(&apis.orders, &tokens, &[]).await;
    for (claims, role) in [
        (apis.claims(&tokens).await, "clerk"),
        (apis.introspect(&apis.orders, &tokens).await, "clerk"),
        (apis.claims(&exchanged).await, "auditor"),
        (
            apis.claims(&apis.log_in(&apis.gitea, &[]).await).await,
            "admin",
        ),
    ] {
        assert_eq!(
            [&claims["roles"], &claims["acr"]],
            [&json!([role]), &json!("pwd")]
        );
        assert!(claims["auth_time"].as_u64() >= id_token["auth_time"].as_u64());
    }
    assert_eq!(
        apis.claims(&exchanged).await["auth_time"],
        id_token["auth_time"]
    );
    let machine = apis
        .claims(&apis.machine_token(&[("resource", BILLING)]).await)
        .await;
    assert_eq!(
        [&machine["roles"], &machine["acr"]],
        [&json!(["auditor"]), &Value::Null]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shortest_lifetime_of_client_api_and_site_holds() {
    let apis = Apis::start().await;
    let lifetime_s =
        async || apis.machine_token(&[("resource", BILLING)]).await["expires_in"].clone();
    assert_eq!(lifetime_s().await, 600);
    apis.set("reports", "access_token_lifetime", "2h").await;
    assert_eq!(lifetime_s().await, 7_200);
    apis.set("billing", "access_token_lifetime", "1h").await;
    assert_eq!(lifetime_s().await, 3_600);
    set_limit(&apis, "access_token_limit", 20).await;
    assert_eq!(lifetime_s().await, 1_200);

    let offline = [("scope", "openid offline_access"), ("resource", BILLING)];
    for (limited, minutes) in [("cli", 30), ("billing", 20), ("", 10)] {
        match limited {
            "" => set_limit(&apis, "refresh_token_limit", minutes).await,
            service => {
                apis.set(service, "refresh_token_lifetime", &format!("{minutes}m"))
                    .await
            }
        }
        let tokens = apis.log_in(&apis.cli, &offline).await;
        apis.pass_s(minutes * 60 - 200);
        let tokens = refresh(&apis, &apis.cli, &tokens, &[]).await;
        // The clock also runs by itself.
        let left_s = tokens["expires_in"].as_u64().expect("a token");
        assert!((100..=200).contains(&left_s), "{limited}: {tokens}");
        apis.pass_s(200);
        assert_eq!(
            refresh(&apis, &apis.cli, &tokens, &[]).await["error"],
            "invalid_grant"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn claims_get_other_names_and_paths_but_replace_none_of_the_protocol() {
    let apis = Apis::start().await;
    apis.replace_of_group("writers", "grants", &["billing:write", "billing:boss"])
        .await;
    let of_api = [
        "realm_access.roles={roles}",
        "realm_access.roles=user",
        r"resource_access.a\.b.roles=ROLE_{roles}",
        "https://example.org/teams={groups}",
        "tenant=acme",
        "version=2",
        "text=\"2\"",
    ];
    apis.replace("billing", "mapped_claim", &of_api)
        .await
        .expect("changed");
    apis.set("gitea", "mapped_claim", "preferred_username={email}")
        .await;
    apis.set("gitea", "group_filter", "read*").await;
    let request = [("resource", BILLING), ("scope", "openid profile")];
    let tokens = apis.log_in(&apis.gitea, &request).await;

    let claims = apis.claims(&tokens).await;
    let expected = json!({
        "realm_access": {"roles": ["boss", "user"]},
        "resource_access": {"a.b": {"roles": ["ROLE_boss"]}},
        "https://example.org/teams": ["readers"],
        "tenant": "acme",
        "version": 2,
        "text": "2",
        "preferred_username": "ana",
    });
    for (name, value) in expected.as_object().expect("an object") {
        assert_eq!(&claims[name], value, "{name}");
    }
    let (_, id_token) = apis.verify(&tokens["id_token"]).await;
    assert_eq!(
        [&id_token["preferred_username"], &id_token["tenant"]],
        [&json!("ana@example.org"), &Value::Null]
    );
    apis.replace("ana", "mail", &[]).await.expect("changed");
    let (_, user) = apis.http().user_info(&tokens["access_token"]).await;
    assert_eq!(
        [&user["name"], &user["preferred_username"]],
        [&json!("Ana Lima"), &Value::Null]
    );

    for refused in [
        "sub={email}",
        "Aud=x",
        "cnf.jkt=x",
        "email={name}",
        "email_verified=true",
        "roles.a=b",
        "a..b=c",
        "a={b}{c}",
    ] {
        assert!(
            apis.replace("billing", "mapped_claim", &[refused])
                .await
                .is_err(),
            "{refused}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_login_serves_the_apis_that_it_named_and_that_the_user_has() {
    let apis = Apis::start().await;
    let app = &apis.gitea;
    let scope = ("scope", "openid billing:read read");
    let tokens = apis.log_in(app, &[BOTH[0], BOTH[1], scope]).await;
    assert_eq!(apis.claims(&tokens).await["aud"], BILLING);
    for (fields, audience, scope) in [
        (&[BOTH[1]][..], ORDERS, "openid read"),
        (&[BOTH[1], scope], ORDERS, "openid read"),
        (&[("scope", "openid read")], ORDERS, "openid read"),
        (&[BOTH[0]], BILLING, "openid billing:read"),
    ] {
        let claims = apis
            .claims(&refresh(&apis, app, &tokens, fields).await)
            .await;
        assert_eq!(
            [&claims["aud"], &claims["scope"]],
            [audience, scope],
            "{fields:?}"
        );
    }
    let wider = refresh(&apis, app, &tokens, &[BOTH[0], ("scope", "billing:write")]).await;
    assert_eq!(wider["error"], "invalid_scope");
    assert_eq!(
        refresh(&apis, app, &tokens, &BOTH).await["error"],
        "invalid_target"
    );
    let other = refresh(&apis, app, &tokens, &[BOTH[1], ("scope", "billing:read")]).await;
    assert_eq!(other["error"], "invalid_scope");
    let half = app.authorization(&[BOTH[0], BOTH[1], ("scope", "billing:read")]);
    assert_eq!(
        apis.browser_of_ana().await.open(&half).await.error(),
        "invalid_scope"
    );
    let only_billing = apis.log_in(app, &BOTH[..1]).await;
    assert_eq!(
        refresh(&apis, app, &only_billing, &BOTH[1..]).await["error"],
        "invalid_target"
    );

    apis.replace_of_group("readers", "grants", &["billing:read"])
        .await;
    assert_eq!(
        refresh(&apis, app, &tokens, &BOTH[1..]).await["error"],
        "invalid_target"
    );
    assert!(refresh(&apis, app, &tokens, &BOTH[..1]).await["access_token"].is_string());
    let reduced = apis.log_in(app, &[BOTH[1], BOTH[0]]).await;
    assert_eq!(apis.claims(&reduced).await["aud"], BILLING);
    apis.replace_of_group("readers", "grants", &["orders:read"])
        .await;
    assert_eq!(
        refresh(&apis, app, &reduced, &BOTH[1..]).await["error"],
        "invalid_target"
    );

    apis.create_user("ben").await;
    let (status, _) = apis
        .browser()
        .log_in(&app.authorization(&BOTH), "ben")
        .await
        .page();
    assert_eq!(status, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_api_of_a_login_gets_its_consent_and_its_second_factor() {
    let apis = Apis::start().await;
    let mut browser = apis.browser_of_ana().await;
    apis.tokens(&apis.gitea, &mut browser, &BOTH[..1]).await;
    apis.set("gitea", "asks_consent", "true").await;
    let (_, page) = browser.open(&apis.gitea.authorization(&BOTH)).await.page();
    assert!(
        page.contains("billing") && page.contains("orders"),
        "{page}"
    );

    apis.set("orders", "needs_second_factor", "true").await;
    let silent = apis
        .gitea
        .authorization(&[BOTH[0], BOTH[1], ("prompt", "none")]);
    assert_eq!(browser.open(&silent).await.error(), "login_required");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refresh_that_names_no_api_gets_one_that_the_user_still_has() {
    let apis = Apis::start().await;
    let app = &apis.gitea;
    let tokens = apis
        .log_in(app, &[BOTH[1], BOTH[0], ("scope", "read billing:read")])
        .await;
    apis.replace_of_group("readers", "grants", &["billing:read"])
        .await;
    let refreshed = refresh(&apis, app, &tokens, &[]).await;
    assert_eq!(apis.claims(&refreshed).await["aud"], BILLING);
    apis.replace_of_group("readers", "grants", &[]).await;
    assert_eq!(
        refresh(&apis, app, &tokens, &[]).await["error"],
        "invalid_target"
    );
}

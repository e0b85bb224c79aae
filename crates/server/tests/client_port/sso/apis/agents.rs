//! Clients that bring their own client id, or get one by registration.

use serde_json::{Value, json};

use super::{Apis, BILLING, CALLBACK, Client, document};

const DOCUMENT: &str = "https://agent.example.org/client.json";

async fn register(apis: &Apis, body: &str) -> (u16, Value) {
    document(
        &apis
            .http()
            .send("POST", "/oauth2/register", &[], body)
            .await,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_is_a_client_id_in_its_own_spelling_only() {
    let apis = Apis::start().await;
    apis.set("cli", "client_alias", "CloudDesktop").await;
    let named = |client_id| Client {
        client_id,
        secret: None,
    };
    for client_id in ["CloudDesktop", "cli"] {
        let tokens = apis.log_in(&named(client_id), &[]).await;
        assert_eq!(apis.verify(&tokens["id_token"]).await.1["aud"], client_id);
        assert_eq!(
            named(client_id)
                .refresh(apis.http(), &tokens["refresh_token"])
                .await
                .0,
            200
        );
    }
    for (client_id, part) in [("clouddesktop", "No app has"), (DOCUMENT, "--document")] {
        let (status, page) = apis
            .browser()
            .open(&named(client_id).authorization(&[]))
            .await
            .page();
        assert!(status == 400 && page.contains(part), "{page}");
    }
    assert!(
        apis.replace("gitea", "client_alias", &["CloudDesktop"])
            .await
            .is_err()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_needs_consent_at_each_login_which_shows_where_the_access_goes() {
    let apis = Apis::start().await;
    apis.set("cli", "client_alias", DOCUMENT).await;
    let agent = Client {
        client_id: DOCUMENT,
        secret: None,
    };
    let login = [("scope", "billing:read"), ("resource", BILLING)];
    let mut browser = apis.browser_of_ana().await;
    for _ in 0..2 {
        let (_, page) = browser.open(&agent.authorization(&login)).await.page();
        assert!(
            page.contains("Access is granted to") && page.contains("git.example.org"),
            "{page}"
        );
        let code = browser.press(&page, "Allow", &[]).await.code();
        let (_, tokens) = agent.redeem(apis.http(), &code).await;
        assert_eq!(
            apis.introspect(&apis.billing, &tokens).await["client_id"],
            DOCUMENT
        );
    }
    let silent = agent.authorization(&[("prompt", "none")]);
    assert_eq!(browser.open(&silent).await.error(), "consent_required");
    let (_, device) = apis
        .http()
        .post_as(&agent, "/oauth2/device", "scope=openid")
        .await;
    assert_eq!(device["error"], "unauthorized_client");
}

#[tokio::test(flavor = "multi_thread")]
async fn registration_hands_out_only_a_public_app_that_allows_it_and_has_all_redirect_uris() {
    let apis = Apis::start().await;
    let with =
        |uris: &[&str]| json!({ "redirect_uris": uris, "grant_types": ["unknown"] }).to_string();
    // Only a migrated client can be created with options that contradict each other.
    let confidential = [
        ("redirect_uri", CALLBACK),
        ("allows_registration", "true"),
        ("token_format", "keycloak"),
    ];
    super::create(&apis.admin, "service", "shop", &confidential).await;
    assert_eq!(
        register(&apis, &with(&[CALLBACK])).await.1["error"],
        "invalid_redirect_uri"
    );

    apis.set("cli", "allows_registration", "true").await;
    apis.set("cli", "redirect_uri", "http://127.0.0.1/callback")
        .await;
    let own = "http://127.0.0.1:5173/callback";
    let (status, client) = register(&apis, &with(&[own])).await;
    assert_eq!(status, 201, "{client}");
    assert_eq!(
        [
            &client["client_id"],
            &client["token_endpoint_auth_method"],
            &client["redirect_uris"][0]
        ],
        ["cli", "none", own]
    );
    assert_eq!(
        client["grant_types"],
        json!(["authorization_code", "refresh_token"])
    );
    apis.set("cli", "client_flow", "authorization_code").await;
    let (_, narrow) = register(&apis, &with(&[own])).await;
    assert_eq!(narrow["grant_types"], json!(["authorization_code"]));
    apis.replace("cli", "client_flow", &[])
        .await
        .expect("cleared");
    for (body, error) in [
        (
            with(&[own, "https://evil.example/callback"]),
            "invalid_redirect_uri",
        ),
        (with(&[]), "invalid_redirect_uri"),
        (format!("[[\"{own}\"]]"), "invalid_client_metadata"),
        (
            r#"{"redirect_uris":"x"}"#.to_owned(),
            "invalid_client_metadata",
        ),
    ] {
        let (status, answer) = register(&apis, &body).await;
        assert_eq!((status, &answer["error"]), (400, &json!(error)), "{body}");
    }
    let login = apis.cli.authorization(&[("redirect_uri", own)]);
    let (_, page) = apis.browser().log_in(&login, "ana").await.page();
    assert!(page.contains("An app on this device (127.0.0.1)"), "{page}");
    apis.set("cli", "disabled", "true").await;
    assert_eq!(register(&apis, &with(&[own])).await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_app_gets_the_alias_of_another_by_a_renaming() {
    // From level 14, the renaming itself is refused.
    let apis = Apis::at_level(13).await;
    apis.set("gitea", "client_alias", "cloud").await;
    apis.set("cli", "login_name", "cloud").await;
    for client_id in ["cloud", "CLOUD"] {
        let public = Client {
            client_id,
            secret: None,
        };
        let (_, answer) = apis
            .http()
            .post_as(&public, "/oauth2/device", "scope=openid")
            .await;
        assert_eq!(answer["error"], "invalid_client", "{client_id}");
    }
}

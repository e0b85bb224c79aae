//! Pushed authorization requests.

use serde_json::Value;

use super::{
    Apis, Client, SsoTestbed, encoded,
    proofs::{Key, post},
    text,
};
use crate::sso::browser::SsoTestBrowser;

const PUSH: &str = "/oauth2/par";

/// The path with which an app sends the browser after this answer.
fn authorization(app: &Client, pushed: &Value) -> String {
    let fields = [
        ("client_id", app.client_id),
        ("request_uri", text(&pushed["request_uri"])),
        ("state", "forged"),
    ];
    format!("/oauth2/authorize?{}", encoded(&fields))
}

async fn push(apis: &Apis, app: &Client, changes: &[(&str, &str)]) -> Value {
    post(apis, app, PUSH, &app.authorization_form(changes), &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pushed_request_works_once_for_its_app_at_any_server() {
    let apis = Apis::with(SsoTestbed::start_three().await).await;
    let app = &apis.gitea;
    apis.set("gitea", "needs_pushed_requests", "true").await;
    let mut browser = SsoTestBrowser::new(apis.http[1].clone());
    assert_eq!(
        browser.open(&app.authorization(&[])).await.error(),
        "invalid_request"
    );

    let pushed = push(&apis, app, &[]).await;
    assert_eq!(
        browser
            .open(&authorization(&apis.cli, &pushed))
            .await
            .page()
            .0,
        400
    );
    let answer = browser
        .log_in(&authorization(app, &pushed), "ana")
        .await
        .app();
    assert_eq!(answer["state"], "s&1");
    assert_eq!(app.redeem(&apis.http[2], &answer["code"]).await.0, 200);
    for server in &apis.http {
        let again = SsoTestBrowser::new(server.clone())
            .open(&authorization(app, &pushed))
            .await;
        assert_eq!(again.error(), "invalid_request_uri");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_is_checked_like_a_request_and_like_a_client() {
    let apis = Apis::start().await;
    let app = &apis.gitea;
    let mut browser = apis.browser_of_ana().await;
    let stranger = Client {
        secret: Some("wrong".to_owned()),
        ..app.clone()
    };
    let pushed = push(&apis, app, &[]).await;
    for (client, change, error) in [
        (&stranger, ("nonce", "n"), "invalid_client"),
        (app, ("client_id", "cli"), "invalid_request"),
        (
            app,
            ("redirect_uri", "https://other.example.org/"),
            "invalid_request",
        ),
        (
            app,
            ("request_uri", text(&pushed["request_uri"])),
            "invalid_request",
        ),
        (
            app,
            ("resource", "https://other.example.org"),
            "invalid_target",
        ),
        (&apis.cli, ("code_challenge", ""), "invalid_request"),
    ] {
        assert_eq!(
            push(&apis, client, &[change]).await["error"],
            error,
            "{change:?}"
        );
    }
    apis.pass_s(90);
    assert_eq!(
        browser.open(&authorization(app, &pushed)).await.error(),
        "invalid_request_uri"
    );

    let pushed = push(&apis, app, &[]).await;
    apis.set("gitea", "redirect_uri", "https://new.example.org/")
        .await;
    assert_eq!(
        browser.open(&authorization(app, &pushed)).await.page().0,
        400
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_proof_of_a_push_binds_its_code() {
    let apis = Apis::start().await;
    let app = &apis.cli;
    let [key, other] = [1, 2].map(Key::new);
    let proof = key.proof(&apis, PUSH);
    let form = app.authorization_form(&[("dpop_jkt", other.thumbprint())]);
    assert_eq!(
        post(&apis, app, PUSH, &form, &[&proof]).await["error"],
        "invalid_dpop_proof"
    );

    let pushed = post(&apis, app, PUSH, &app.authorization_form(&[]), &[&proof]).await;
    let code = apis
        .browser_of_ana()
        .await
        .open(&authorization(app, &pushed))
        .await
        .code();
    assert_eq!(
        app.redeem(apis.http(), &code).await.1["error"],
        "invalid_dpop_proof"
    );
}

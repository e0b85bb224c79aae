//! The ids in an access token prove nothing: `sid`, `grant_id` and `credential_id`.

use quorid_directory::TokenSecret;
use serde_json::{Value, json};

use super::{Apis, BILLING, Client, encoded, text};

/// Length of a token without a tag.
const UNTAGGED: usize = 72;

/// A well-formed token with this id and a made-up secret.
fn made_up(id: &Value, secret: u8) -> String {
    TokenSecret::new([secret; 32])
        .text(text(id).parse().expect("an id"))
        .to_string()
}

async fn rotate(apis: &Apis, token: &Value) -> Value {
    let (status, tokens) = apis.cli.refresh(apis.http(), token).await;
    assert_eq!(status, 200, "{tokens}");
    tokens["refresh_token"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_refresh_token_that_was_issued_revokes_its_grant() {
    // Apps still hold tokens without a tag, which releases before 0.4 issued.
    for copied_bytes in [97, UNTAGGED] {
        let apis = Apis::start().await;
        let tokens = apis.log_in(&apis.cli, &[]).await;
        let issued = text(&tokens["refresh_token"]);
        assert!(issued.len() > UNTAGGED);
        let first = json!(issued[..copied_bytes]);
        let forged = made_up(&apis.claims(&tokens).await["grant_id"], 0);
        let mut latest = first.clone();
        for tag in ["", "", &issued[UNTAGGED..]] {
            let forged = format!("{forged}{tag}");
            assert_eq!(apis.cli.refresh(apis.http(), &json!(forged)).await.0, 400);
            apis.http()
                .post_as(&apis.cli, "/oauth2/revoke", &encoded(&[("token", &forged)]))
                .await;
            latest = rotate(&apis, &latest).await;
        }
        for token in [first, latest] {
            assert_eq!(
                apis.cli.refresh(apis.http(), &token).await.0,
                400,
                "{copied_bytes} bytes"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_secrets_with_a_seen_id_hold_up_neither_the_user_nor_the_machine() {
    let apis = Apis::start().await;
    crate::sso::devices::allow_devices(&apis).await;
    let mut browser = apis.browser_of_ana().await;
    let tokens = apis.tokens(&apis.cli, &mut browser, &[]).await;
    let user = apis.claims(&tokens).await;
    let machine = apis
        .claims(&apis.machine_token(&[("resource", BILLING)]).await)
        .await;
    let (_, device) = apis
        .http()
        .post_as(&apis.cli, "/oauth2/device", "scope=openid")
        .await;
    let mut stranger = apis.browser();
    let (name, _) = browser
        .cookie
        .as_deref()
        .and_then(|cookie| cookie.split_once('='))
        .expect("a cookie");
    stranger.cookie = Some(format!("{name}={}", made_up(&user["sid"], 0)));
    let silent = apis.cli.authorization(&[("prompt", "none")]);
    assert_eq!(stranger.open(&silent).await.error(), "login_required");
    stranger.open("/oauth2/logout").await;
    for id in [&machine["credential_id"], &user["sid"]] {
        for guess in 0..10 {
            let client = Client {
                client_id: "reports",
                secret: Some(made_up(id, guess)),
            };
            assert_eq!(
                apis.request(&client, "client_credentials", &[]).await["error"],
                "invalid_client"
            );
        }
    }

    let page = format!("/device?user_code={}", text(&device["user_code"]));
    assert_eq!(browser.open(&page).await.page().0, 200);
    rotate(&apis, &tokens["refresh_token"]).await;
    assert!(apis.machine_token(&[("resource", BILLING)]).await["access_token"].is_string());
}

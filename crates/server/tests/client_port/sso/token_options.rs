//! Lifetime of ID tokens and signing algorithm, which each app can have for itself.

use serde_json::{Value, json};

use super::{
    back_channel::{listen, receive},
    testbed::{SsoTestbed, document, encoded, verified},
};

/// Verifies a token with the published keys. Returns its algorithm and its lifetime in minutes.
async fn algorithm_and_minutes(testbed: &SsoTestbed, token: &Value) -> (Value, u64) {
    let (_, keys) = document(&testbed.http().get("/oauth2/jwks").await);
    let (header, claims) = verified(token, &keys).expect("a published key");
    let seconds = |name| claims[name].as_u64().expect("a time");
    (
        header["alg"].clone(),
        (seconds("exp") - seconds("iat")) / 60,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn all_tokens_of_an_app_follow_its_options_and_those_of_others_do_not() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    testbed.set("gitea", "id_token_lifetime", "8h").await;
    testbed.set("gitea", "signing_algorithm", "ES256").await;
    let listener = listen(&testbed, "gitea").await;
    let mut browser = testbed.browser_of_ana().await;
    let first = testbed.tokens(gitea, &mut browser, &[]).await;
    let (_, renewed) = gitea.refresh(http, &first["refresh_token"]).await;
    let other = testbed.tokens(&testbed.cli, &mut browser, &[]).await;
    assert_eq!(http.user_info(&first["access_token"]).await.0, 200);
    let hint = first["id_token"].as_str().expect("an ID token");
    let path = format!("/oauth2/logout?{}", encoded(&[("id_token_hint", hint)]));
    browser.open(&path).await.page();
    let logout_token = receive(&listener, "200 OK").await;

    for (token, algorithm, minutes) in [
        (&first["id_token"], "ES256", 480),
        (&renewed["id_token"], "ES256", 480),
        (&first["access_token"], "ES256", 10),
        (&logout_token, "ES256", 2),
        (&other["id_token"], "RS256", 60),
        (&other["access_token"], "RS256", 10),
    ] {
        let found = algorithm_and_minutes(&testbed, token).await;
        assert_eq!(found, (json!(algorithm), minutes), "{token}");
    }
}

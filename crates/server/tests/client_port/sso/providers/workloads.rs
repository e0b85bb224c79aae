//! Workloads, which present a provider's token instead of a secret.

use quorid_api::proto::ProviderSettings;
use serde_json::{Value, json};

use super::{Site, mock, with};
use crate::sso::testbed::{
    ISSUER, SsoTestAppCredentials, create, create_secret, document, encoded,
};

const SUBJECT: &str = "system:serviceaccount:shop:Reports";

/// Adds the API `billing`, and two machines that call it. Only `reports` is the workload with
/// [`SUBJECT`].
async fn with_machines(site: &Site) -> SsoTestAppCredentials {
    create(
        &site.admin,
        "service",
        "billing",
        &[("api_address", "https://billing.example.org")],
    )
    .await;
    for (name, workload) in [
        ("reports", format!("acme:{SUBJECT}")),
        ("other", "acme:other".to_owned()),
    ] {
        create(
            &site.admin,
            "service",
            name,
            &[("calls_api", "billing"), ("workload", &workload)],
        )
        .await;
    }
    SsoTestAppCredentials {
        client_id: "billing",
        secret: Some(create_secret(&site.admin, "billing").await),
    }
}

fn claims(site: &Site) -> Value {
    json!({ "iss": site.acme.issuer, "sub": SUBJECT, "aud": [ISSUER], "exp": site.now_s() + 3_600 })
}

async fn request(site: &Site, client_id: &str, token: &str) -> (u16, Value) {
    let form = encoded(&[
        ("grant_type", "client_credentials"),
        ("client_id", client_id),
        (
            "client_assertion_type",
            "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        ),
        ("client_assertion", token),
    ]);
    document(
        &site
            .http()
            .send_once("POST", "/oauth2/token", &[], &form)
            .await,
    )
}

async fn status(site: &Site, key: u8) -> u16 {
    request(site, "reports", &mock::sign(key, None, &claims(site)))
        .await
        .0
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_exact_subject_gets_tokens_and_may_repeat_its_own() {
    let site = Site::start().await;
    with_machines(&site).await;
    let token = mock::sign(0, None, &claims(&site));
    for _ in 0..2 {
        assert_eq!(request(&site, "reports", &token).await.0, 200);
    }
    let changed = |changes| mock::sign(0, None, &with(claims(&site), changes));
    for (client_id, token, cause) in [
        ("other", token.clone(), "no workload with"),
        ("gitea", token.clone(), "no workload with"),
        ("", token, "must also send its client_id"),
        (
            "reports",
            changed(json!({ "sub": SUBJECT.to_lowercase() })),
            "no workload with",
        ),
        (
            "reports",
            changed(json!({ "sub": format!("{SUBJECT}2") })),
            "no workload with",
        ),
        (
            "reports",
            changed(json!({ "iss": "https://other.example" })),
            "no workload with",
        ),
        (
            "reports",
            changed(json!({ "aud": "https://kubernetes.default.svc" })),
            "only aud",
        ),
        ("reports", changed(json!({ "exp": null })), "no exp"),
        (
            "reports",
            mock::sign(9, None, &claims(&site)),
            "not signed by any key",
        ),
        (
            "reports",
            mock::sign(0, Some(json!({ "alg": "none" })), &claims(&site)),
            "algorithm",
        ),
    ] {
        let (_, answer) = request(&site, client_id, &token).await;
        assert!(
            answer["error"] == "invalid_client" && answer.to_string().contains(cause),
            "{cause}: {answer}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_ends_with_its_workload_its_provider_or_its_machine() {
    let site = Site::start().await;
    let billing = with_machines(&site).await;
    let workload = format!("acme:{SUBJECT}");
    for (account, attribute, off, on) in [
        ("reports", "workload", "acme:another", &*workload),
        ("acme", "disabled", "true", "false"),
        ("reports", "disabled", "true", "false"),
    ] {
        let (_, tokens) = request(&site, "reports", &mock::sign(0, None, &claims(&site))).await;
        let form = encoded(&[("token", tokens["access_token"].as_str().expect("a token"))]);
        let is_active = async || {
            site.http()
                .post_as(&billing, "/oauth2/introspect", &form)
                .await
                .1["active"]
                == true
        };
        assert!(is_active().await);
        site.set(account, attribute, off).await;
        assert!(
            !is_active().await && status(&site, 0).await != 200,
            "{account} {attribute}"
        );
        site.set(account, attribute, on).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_refreshed_hourly_and_outlast_an_outage_by_a_day() {
    let site = Site::start().await;
    with_machines(&site).await;
    assert_eq!(status(&site, 0).await, 200);
    site.acme.state().key = 1;
    site.pass_s(3_600);
    assert_ne!(status(&site, 0).await, 200);
    site.acme.state().is_down = true;
    site.pass_s(23 * 3_600);
    assert_eq!(status(&site, 1).await, 200);
    site.pass_s(3_600);
    assert_eq!(status(&site, 1).await, 503);
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_keys_need_no_request() {
    let site = Site::start().await;
    with_machines(&site).await;
    site.acme.state().is_down = true;
    let (name, issuer, keys) = (
        "acme".to_owned(),
        site.acme.issuer.clone(),
        format!("{:#}", site.acme.keys()),
    );
    let saved = site
        .save(
            ProviderSettings {
                name,
                issuer,
                keys,
                ..ProviderSettings::default()
            },
            "",
        )
        .await;
    assert_eq!(saved.expect("saved").state, "workloads_only");
    assert_eq!(status(&site, 0).await, 200);
    assert_ne!(status(&site, 1).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_issuer_of_workloads_does_not_get_the_preset_of_logins_at_github() {
    let site = Site::start().await;
    let settings = ProviderSettings {
        name: "github".to_owned(),
        preset: "github".to_owned(),
        issuer: site.acme.issuer.clone(),
        ..ProviderSettings::default()
    };
    let saved = site.save(settings, "").await.expect("saved");
    assert_eq!(saved.settings.expect("settings").preset, "oidc");
}

//! Client credentials.

use quorid_api::proto::{
    RevokeTokensRequest, revoke_tokens_request::Tokens, tokens_client::TokensClient,
};
use serde_json::json;

use super::{Apis, BILLING, Client, ISSUER, ORDERS, create_secret, encoded, text};

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_gets_the_scopes_that_it_asks_for_and_its_groups_grant() {
    let apis = Apis::start().await;
    for (fields, audience, scope) in [
        (&[("resource", BILLING)][..], BILLING, "billing:read"),
        (
            &[("resource", "https://Billing.example.org/")],
            BILLING,
            "billing:read",
        ),
        (&[("audience", "orders")], ORDERS, "read"),
        (
            &[("scope", "billing:read billing:write openid")],
            BILLING,
            "billing:read",
        ),
        (
            &[
                ("scope", "read"),
                ("resource", ORDERS),
                ("audience", "orders"),
            ],
            ORDERS,
            "read",
        ),
    ] {
        let tokens = apis.machine_token(fields).await;
        let claims = apis.claims(&tokens).await;
        assert_eq!(
            [&claims["aud"], &claims["scope"], &tokens["scope"]],
            [audience, scope, scope],
            "{fields:?}"
        );
        assert_eq!([&claims["iss"], &claims["client_id"]], [ISSUER, "reports"]);
        assert!(
            tokens
                .get("refresh_token")
                .or(tokens.get("id_token"))
                .is_none(),
            "{tokens}"
        );
    }
    let tokens = apis.machine_token(&[("resource", BILLING)]).await;
    let (header, _) = apis.verify(&tokens["access_token"]).await;
    assert_eq!([&header["typ"], &header["alg"]], ["at+jwt", "ES256"]);
    assert_eq!(apis.http().user_info(&tokens["access_token"]).await.0, 403);

    let mut audit = apis.servers[0].audit();
    let id = format!("token {}", text(&apis.claims(&tokens).await["jti"]));
    let line = audit
        .until(|line| line["added"][0] == *id)
        .await
        .pop()
        .unwrap();
    assert_eq!(
        [&line["action"], &line["actor_login_name"]],
        ["issue_token", "reports"]
    );
    let metrics = apis.servers[0].get("/metrics").await;
    assert!(
        metrics.contains(r#"{grant="client_credentials",result="ok"} 6"#),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_has_the_error_of_its_rfc_and_an_audit_line() {
    let apis = Apis::start().await;
    let stranger = Client {
        client_id: "nobody",
        ..apis.reports.clone()
    };
    let thief = Client {
        client_id: "reports",
        ..apis.billing.clone()
    };
    let billing = [("resource", BILLING)];
    let mut audit = apis.servers[0].audit();
    for (client, fields, error) in [
        (&stranger, &billing[..], "invalid_client"),
        (&thief, &billing, "invalid_client"),
        (&apis.cli, &billing, "unauthorized_client"),
        (&apis.billing, &billing, "unauthorized_client"),
        (&apis.orders, &billing, "invalid_scope"),
        (&apis.orders, &[("resource", ORDERS)], "invalid_target"),
        (&apis.reports, &[], "invalid_target"),
        (
            &apis.reports,
            &[("resource", "https://other.example.org")],
            "invalid_target",
        ),
        (
            &apis.reports,
            &[("resource", BILLING), ("resource", ORDERS)],
            "invalid_target",
        ),
        (
            &apis.reports,
            &[("resource", BILLING), ("audience", "orders")],
            "invalid_target",
        ),
        (
            &apis.reports,
            &[("scope", "read billing:read")],
            "invalid_target",
        ),
        (
            &apis.reports,
            &[("scope", "billing:read billing:delete")],
            "invalid_scope",
        ),
        (
            &apis.reports,
            &[("scope", "read"), ("resource", BILLING)],
            "invalid_scope",
        ),
        (
            &apis.reports,
            &[("scope", "billing:write")],
            "invalid_scope",
        ),
    ] {
        let answer = apis.request(client, "client_credentials", fields).await;
        assert_eq!(
            answer["error"], error,
            "{} {fields:?}: {answer}",
            client.client_id
        );
        let line = audit
            .until(|line| line["action"] == "issue_token")
            .await
            .pop()
            .unwrap();
        assert_eq!(
            [&line["outcome"], &line["actor_login_name"]],
            ["refused", client.client_id]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_machine_and_its_api_introspect_a_token() {
    let apis = Apis::start().await;
    let tokens = apis.machine_token(&[("resource", BILLING)]).await;
    for client in [&apis.billing, &apis.reports] {
        let answer = apis.introspect(client, &tokens).await;
        assert_eq!(
            [&answer["username"], &answer["aud"], &answer["scope"]],
            ["reports", BILLING, "billing:read"]
        );
    }
    apis.set(
        "billing",
        "redirect_uri",
        "https://billing.example.org/callback",
    )
    .await;
    apis.set("billing", "public_client", "true").await;
    let public = Client {
        client_id: "billing",
        secret: None,
    };
    for client in [&apis.orders, &apis.gitea, &apis.cli, &public] {
        assert_eq!(
            apis.introspect(client, &tokens).await,
            json!({ "active": false }),
            "{client:?}"
        );
    }
    let form = encoded(&[("token", text(&tokens["access_token"]))]);
    let (_, answer) = apis
        .http()
        .post_as(&apis.reports, "/oauth2/revoke", &form)
        .await;
    assert_eq!(answer["error"], "unsupported_token_type");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_ends_with_all_that_allowed_it() {
    let apis = Apis::start().await;
    let billing = [("resource", BILLING)];
    let tokens = apis.machine_token(&billing).await;
    let is_active = async |tokens| apis.introspect(&apis.reports, tokens).await["active"] == true;
    for (account, attribute, wrong, right) in [
        ("billing", "disabled", &["true"][..], &[][..]),
        (
            "billing",
            "api_scope",
            &["billing:write"],
            &["billing:read"],
        ),
        ("reports", "calls_api", &["orders"], &["billing"]),
    ] {
        assert!(is_active(&tokens).await);
        apis.replace(account, attribute, wrong).await.unwrap();
        assert!(!is_active(&tokens).await, "{attribute}");
        assert!(
            apis.machine_token(&billing).await["error"].is_string(),
            "{attribute}"
        );
        apis.replace(account, attribute, right).await.unwrap();
    }

    let disabled = crate::changes::set(&apis.admin, "reports", "disabled", "true").await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        false
    );
    assert_eq!(
        apis.machine_token(&billing).await["error"],
        "invalid_client"
    );
    apis.set("reports", "disabled", "false").await;
    let second = Client {
        client_id: "reports",
        secret: Some(create_secret(&apis.admin, "reports").await),
    };
    let later = apis.request(&second, "client_credentials", &billing).await;
    let claims = apis.claims(&tokens).await;
    assert!(claims["rev"].as_u64().unwrap() < disabled);
    assert!(apis.claims(&later).await["rev"].as_u64().unwrap() > disabled);

    let revoke = RevokeTokensRequest {
        tokens: Some(Tokens::TokenId(text(&claims["credential_id"]).to_owned())),
        ..RevokeTokensRequest::default()
    };
    TokensClient::new(apis.admin.clone())
        .revoke_tokens(revoke)
        .await
        .unwrap();
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        false
    );
    assert_eq!(apis.introspect(&apis.billing, &later).await["active"], true);
    apis.pass_s(600);
    assert_eq!(
        apis.introspect(&apis.billing, &later).await["active"],
        false
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_and_their_introspection_write_only_batches_of_events_to_the_log() {
    let apis = Apis::start().await;
    let before = apis.servers[0].entries_without_events().await;
    for _ in 0..20 {
        let received = apis.machine_token(&[("resource", ORDERS)]).await;
        let exchanged = apis.exchange(&apis.orders, &received, &[]).await;
        assert_eq!(
            apis.introspect(&apis.billing, &exchanged).await["active"],
            true
        );
    }
    // Each of the three secrets records the day of its use.
    assert!(apis.servers[0].entries_without_events().await <= before + 3);
}

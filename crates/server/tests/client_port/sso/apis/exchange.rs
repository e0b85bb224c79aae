//! Token exchange.

use serde_json::json;

use super::{Apis, BILLING, ORDERS, encoded, text};

#[tokio::test(flavor = "multi_thread")]
async fn an_exchange_keeps_subject_and_expiry_names_the_actor_and_ends_with_the_login() {
    let apis = Apis::start().await;
    let received = apis
        .log_in(&apis.gitea, &[("scope", "openid email read")])
        .await;
    apis.pass_s(100);
    let exchanged = apis
        .exchange(&apis.orders, &received, &[("resource", BILLING)])
        .await;
    let (old, new) = (apis.claims(&received).await, apis.claims(&exchanged).await);
    for name in ["sub", "exp", "grant_id", "email"] {
        assert!(
            !old[name].is_null() && new[name] == old[name],
            "{name}: {new}"
        );
    }
    assert_eq!(
        [&new["aud"], &new["scope"]],
        [BILLING, "email billing:read"]
    );
    assert_eq!(
        [&new["client_id"], &new["act"]["client_id"]],
        ["orders", "orders"]
    );
    assert_eq!(
        exchanged["issued_token_type"],
        "urn:ietf:params:oauth:token-type:access_token"
    );
    assert!(
        exchanged["expires_in"].as_u64().unwrap() <= 500
            && exchanged.get("refresh_token").is_none()
    );
    assert_eq!(
        apis.introspect(&apis.gitea, &exchanged).await["active"],
        false
    );

    for account in ["ana", "orders", "gitea"].into_iter().rev() {
        let received = apis.log_in(&apis.gitea, &[("scope", "openid read")]).await;
        let exchanged = apis.exchange(&apis.orders, &received, &[]).await;
        assert_eq!(
            apis.introspect(&apis.billing, &exchanged).await["act"],
            new["act"]
        );
        apis.set(account, "disabled", "true").await;
        assert_eq!(
            apis.introspect(&apis.billing, &exchanged).await["active"],
            false,
            "{account}"
        );
        assert!(
            apis.exchange(&apis.orders, &received, &[]).await["error"].is_string(),
            "{account}"
        );
        apis.set(account, "disabled", "false").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exchange_neither_widens_nor_takes_a_token_of_another_audience() {
    let apis = Apis::start().await;
    let flows = ["authorization_code", "refresh_token", "token_exchange"];
    apis.replace("gitea", "client_flow", &flows)
        .await
        .expect("set");
    let received = apis.log_in(&apis.gitea, &[("scope", "openid read")]).await;
    let of_billing = apis.log_in(&apis.gitea, &[("resource", BILLING)]).await;
    let plain = apis.log_in(&apis.gitea, &[]).await;
    let other = |name: &str| json!({ "access_token": received[name] });
    let refresh = [(
        "requested_token_type",
        "urn:ietf:params:oauth:token-type:refresh_token",
    )];
    let mut audit = apis.servers[0].audit();
    for (client, tokens, fields, error) in [
        // Ana may write at billing, but this token of hers is for reading.
        (
            &apis.orders,
            &received,
            &[("scope", "billing:write")][..],
            "invalid_scope",
        ),
        (
            &apis.orders,
            &received,
            &[("scope", "billing:read email")],
            "invalid_scope",
        ),
        (
            &apis.orders,
            &received,
            &[("scope", "offline_access")],
            "invalid_scope",
        ),
        (
            &apis.orders,
            &received,
            &[("resource", ORDERS)],
            "invalid_target",
        ),
        (&apis.orders, &of_billing, &[], "invalid_request"),
        (&apis.orders, &plain, &[], "invalid_request"),
        (&apis.orders, &other("id_token"), &[], "invalid_request"),
        (
            &apis.orders,
            &other("refresh_token"),
            &[],
            "invalid_request",
        ),
        (
            &apis.gitea,
            &received,
            &[("resource", BILLING)],
            "invalid_request",
        ),
        (&apis.billing, &of_billing, &[], "unauthorized_client"),
        (&apis.cli, &received, &[], "unauthorized_client"),
        (&apis.orders, &received, &refresh, "invalid_request"),
        (
            &apis.orders,
            &received,
            &[("actor_token", "x")],
            "invalid_request",
        ),
    ] {
        let answer = apis.exchange(client, tokens, fields).await;
        assert_eq!(
            answer["error"], error,
            "{} {fields:?}: {answer}",
            client.client_id
        );
        audit.until(|line| line["outcome"] == "refused").await;
    }

    let exchanged = apis.exchange(&apis.orders, &received, &[]).await;
    let form = encoded(&[("token", text(&exchanged["access_token"]))]);
    assert_eq!(
        apis.http()
            .post_as(&apis.orders, "/oauth2/revoke", &form)
            .await
            .0,
        400
    );
    apis.replace_of_group("readers", "grants", &["orders:read"])
        .await;
    assert_eq!(
        apis.exchange(&apis.orders, &received, &[]).await["error"],
        "invalid_scope"
    );
    apis.pass_s(600);
    assert_eq!(
        apis.exchange(&apis.orders, &received, &[]).await["error"],
        "invalid_request"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_of_exchanges_names_every_actor_and_is_bounded() {
    let apis = Apis::start().await;
    apis.set("billing", "calls_api", "orders").await;
    let mut tokens = apis.machine_token(&[("resource", ORDERS)]).await;
    for client in [&apis.orders, &apis.billing, &apis.orders, &apis.billing] {
        tokens = apis.exchange(client, &tokens, &[]).await;
    }
    let actor = &apis.claims(&tokens).await["act"];
    assert_eq!(
        [
            &actor["client_id"],
            &actor["act"]["act"]["act"]["client_id"]
        ],
        ["billing", "orders"]
    );
    assert_eq!(
        apis.exchange(&apis.orders, &tokens, &[]).await["error"],
        "invalid_request"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exchanged_token_has_no_access_and_no_group_that_its_source_lacks() {
    let apis = Apis::start().await;
    apis.set("orders", "group_filter", "read*").await;
    apis.set("billing", "group_filter", "*").await;
    let received = apis.log_in(&apis.gitea, &[("scope", "groups read")]).await;
    let exchanged = apis.exchange(&apis.orders, &received, &[]).await;
    assert_eq!(apis.claims(&exchanged).await["groups"], json!(["readers"]));
    let introspect = async || apis.introspect(&apis.billing, &exchanged).await;

    apis.set("gitea", "calls_api", "billing").await;
    assert_eq!(introspect().await["active"], false);
    apis.set("gitea", "calls_api", "orders").await;
    assert_eq!(introspect().await["active"], false);

    let received = apis.log_in(&apis.gitea, &[("scope", "groups read")]).await;
    let exchanged = apis.exchange(&apis.orders, &received, &[]).await;
    let introspect = async || apis.introspect(&apis.billing, &exchanged).await;
    assert_eq!(introspect().await["groups"], json!(["readers"]));
    apis.replace_of_group("readers", "grants", &["billing:read", "orders:write"])
        .await;
    assert_eq!(introspect().await["active"], false);
}

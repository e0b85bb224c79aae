//! Tokens end with what they rely on, stay ended, and their apps are told.

use quorid_api::proto::{CreateTokenRequest, tokens_client::TokensClient};

use super::{Apis, BILLING, Client};
use crate::sso::back_channel::{listen, receive};

const OFFLINE: [(&str, &str); 1] = [("scope", "openid offline_access billing:write")];

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_login_stays_ended_and_its_app_is_told_under_the_subject_that_it_knows() {
    let apis = Apis::start().await;
    let notices = listen(&apis, "gitea").await;
    apis.set("gitea", "subject", "mail").await;
    for (account, attribute, lost, regained) in [
        ("ana", "mail", "lima@example.org", "ana@example.org"),
        ("gitea", "subject", "id", "mail"),
        ("gitea", "calls_api", "orders", "billing"),
        ("gitea", "needs_second_factor", "true", "false"),
        ("billing", "open_to", "groups", "everybody"),
        ("billing", "disabled", "true", "false"),
    ] {
        let tokens = apis.log_in(&apis.gitea, &OFFLINE).await;
        for value in [lost, regained] {
            apis.set(account, attribute, value).await;
            let (_, answer) = apis
                .gitea
                .refresh(apis.http(), &tokens["refresh_token"])
                .await;
            assert_eq!(
                answer["error"], "invalid_grant",
                "{account}: {attribute}={value}"
            );
        }
        let (_, notice) = apis.verify(&receive(&notices, "200 OK").await).await;
        assert_eq!(notice["sub"], "ana@example.org");
        assert_eq!(notice["sid"], apis.claims(&tokens).await["sid"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_never_asks_is_told_of_a_lost_api_and_of_a_new_name() {
    let apis = Apis::start().await;
    let notices = listen(&apis, "gitea").await;
    apis.set("gitea", "subject", "login_name").await;
    apis.log_in(&apis.gitea, &OFFLINE).await;
    apis.leave("writers", "ana").await;
    assert_eq!(
        apis.verify(&receive(&notices, "200 OK").await).await.1["sub"],
        "ana"
    );
    apis.log_in(&apis.gitea, &[]).await;
    apis.set("ana", "login_name", "lima").await;
    assert_eq!(
        apis.verify(&receive(&notices, "200 OK").await).await.1["sub"],
        "ana"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_expire_with_the_account_the_client_an_actor_and_the_api() {
    let apis = Apis::start().await;
    for (account, ends_id_token) in [
        ("ana", true),
        ("gitea", true),
        ("orders", false),
        ("billing", false),
    ] {
        let end_s = apis.servers[0].server.service().time().0 / 1_000 + 300;
        let end = prost_types::Timestamp {
            seconds: end_s.cast_signed(),
            nanos: 0,
        };
        apis.set(account, "expires", &end.to_string()).await;
        let tokens = apis.log_in(&apis.gitea, &[("scope", "openid read")]).await;
        let exchanged = apis.exchange(&apis.orders, &tokens, &[]).await;
        assert_eq!(apis.claims(&exchanged).await["exp"], end_s, "{account}");
        assert_eq!(
            apis.verify(&tokens["id_token"]).await.1["exp"] == end_s,
            ends_id_token,
            "{account}"
        );
        apis.replace(account, "expires", &[])
            .await
            .expect("cleared");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_of_a_machine_expires_with_its_secret() {
    let apis = Apis::start().await;
    let request = CreateTokenRequest {
        account: "accounts/login:reports".to_owned(),
        purpose: "client_secret".to_owned(),
        lifetime_s: 300,
        ..CreateTokenRequest::default()
    };
    let created = TokensClient::new(apis.admin.clone())
        .create_token(request)
        .await;
    let machine = Client {
        client_id: "reports",
        secret: Some(created.expect("created").into_inner().text),
    };
    let token = apis
        .request(&machine, "client_credentials", &[("resource", BILLING)])
        .await;
    assert!(
        matches!(token["expires_in"].as_u64(), Some(1..=300)),
        "{token}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn losing_one_of_two_apis_does_not_log_the_user_out_of_the_app() {
    let apis = Apis::start().await;
    // It never answers, so a notice would stay stored.
    let _listener = listen(&apis, "gitea").await;
    let mut browser = apis.browser_of_ana().await;
    let billing = apis.tokens(&apis.gitea, &mut browser, &OFFLINE).await;
    let orders = apis
        .tokens(&apis.gitea, &mut browser, &[("scope", "read")])
        .await;
    for (group, tokens, notices) in [("writers", billing, 0), ("readers", orders, 1)] {
        apis.leave(group, "ana").await;
        assert_eq!(
            apis.gitea
                .refresh(apis.http(), &tokens["refresh_token"])
                .await
                .0,
            400
        );
        let stored = apis.servers[0]
            .server
            .service()
            .sso()
            .backchannel_logouts(None, 2);
        assert_eq!(stored.expect("read").len(), notices, "{group}");
    }
}

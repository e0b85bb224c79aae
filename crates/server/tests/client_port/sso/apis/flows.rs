//! The flows of a client, and its need for PKCE.

use super::{Apis, BILLING};
use crate::sso::forward_auth::{CALLBACK, PAGE, Visitor};

#[tokio::test(flavor = "multi_thread")]
async fn an_app_gets_no_token_without_a_user_unless_an_admin_allows_it() {
    let apis = Apis::start().await;
    apis.replace("billing", "api_scope", &[])
        .await
        .expect("cleared");
    let ask = || apis.request(&apis.gitea, "client_credentials", &[("resource", BILLING)]);
    assert_eq!(ask().await["error"], "unauthorized_client");
    apis.set("gitea", "client_flow", "client_credentials").await;
    assert_eq!(apis.claims(&ask().await).await["aud"], BILLING);
    let earlier = ask().await;
    apis.replace("gitea", "client_flow", &[])
        .await
        .expect("cleared");
    assert_eq!(
        apis.introspect(&apis.billing, &earlier).await["active"],
        false
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_is_refused_each_flow_that_it_does_not_list() {
    let apis = Apis::start().await;
    let mut browser = apis.browser_of_ana().await;
    let earlier = apis.log_in(&apis.gitea, &[("scope", "openid read")]).await;
    apis.set("gitea", "client_flow", "authorization_code").await;
    apis.set("orders", "client_flow", "client_credentials")
        .await;
    let tokens = apis
        .log_in(&apis.gitea, &[("scope", "openid offline_access")])
        .await;
    assert_eq!(tokens.get("refresh_token"), None);
    assert_eq!(tokens["scope"], "openid");
    for refused in [
        apis.gitea
            .refresh(apis.http(), &earlier["refresh_token"])
            .await
            .1,
        apis.http()
            .post_as(&apis.gitea, "/oauth2/device", "scope=openid")
            .await
            .1,
        apis.request(&apis.gitea, "client_credentials", &[("resource", BILLING)])
            .await,
        apis.exchange(&apis.orders, &earlier, &[]).await,
    ] {
        assert_eq!(refused["error"], "unauthorized_client", "{refused}");
    }
    assert_eq!(apis.http().user_info(&earlier["access_token"]).await.0, 200);
    apis.set("gitea", "client_flow", "device_code").await;
    assert_eq!(
        browser.open(&apis.gitea.authorization(&[])).await.error(),
        "unauthorized_client"
    );
    assert_eq!(apis.http().user_info(&earlier["access_token"]).await.0, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_with_a_secret_can_need_pkce_also_behind_a_proxy() {
    let apis = Apis::start().await;
    let mut browser = apis.browser_of_ana().await;
    let without = apis
        .gitea
        .authorization(&[("code_challenge", ""), ("code_challenge_method", "")]);
    let earlier = browser.open(&without).await.code();
    apis.set("gitea", "needs_pkce", "true").await;
    assert_eq!(browser.open(&without).await.error(), "invalid_request");
    let form = apis.gitea.redemption(&earlier, &[("code_verifier", "")]);
    assert_eq!(
        apis.http()
            .post_as(&apis.gitea, "/oauth2/token", &form)
            .await
            .1["error"],
        "invalid_grant"
    );
    apis.tokens(&apis.gitea, &mut browser, &[]).await;
    apis.set("gitea", "redirect_uri", CALLBACK).await;
    assert_eq!(Visitor::new(browser).log_in(PAGE).await, PAGE);
}

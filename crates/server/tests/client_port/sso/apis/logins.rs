//! Tokens for an API that an app gets by the login of a user.

use quorid_api::proto::{Account, UpdateAccountRequest};
use serde_json::{Value, json};

use super::{Apis, BILLING, ISSUER, ORDERS, accounts, encoded, refresh, text};

#[tokio::test(flavor = "multi_thread")]
async fn a_login_is_for_the_named_api_or_for_that_of_its_scopes_or_for_the_only_one() {
    let apis = Apis::start().await;
    let userinfo = format!("{ISSUER}/oauth2/userinfo");
    let mut browser = apis.browser_of_ana().await;
    for (app, parameters, audience, scope) in [
        (
            &apis.gitea,
            &[("resource", ORDERS)][..],
            ORDERS,
            "openid email read",
        ),
        (
            &apis.gitea,
            &[("scope", "billing:write billing:admin")],
            BILLING,
            "billing:write",
        ),
        (&apis.gitea, &[], &userinfo, "openid email"),
        (
            &apis.cli,
            &[("scope", "")],
            BILLING,
            "billing:read billing:write",
        ),
    ] {
        let tokens = apis.tokens(app, &mut browser, parameters).await;
        let claims = apis.claims(&tokens).await;
        assert_eq!(
            [&claims["aud"], &claims["scope"]],
            [audience, scope],
            "{parameters:?}"
        );
        assert_eq!(claims.get("rev").is_some(), audience != userinfo);
        let (status, _) = apis.http().user_info(&tokens["access_token"]).await;
        assert_eq!(status == 200, scope.contains("openid"), "{parameters:?}");
    }
    for (app, parameter, error) in [
        (
            &apis.gitea,
            ("resource", "https://other.example.org"),
            "invalid_target",
        ),
        (&apis.cli, ("resource", ORDERS), "invalid_target"),
        (&apis.cli, ("scope", "openid read"), "invalid_scope"),
        (&apis.gitea, ("scope", ""), "invalid_scope"),
    ] {
        assert_eq!(
            browser.open(&app.authorization(&[parameter])).await.error(),
            error,
            "{parameter:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_without_apis_may_send_any_scope_and_resource_but_not_a_registered_one() {
    let apis = Apis::start().await;
    apis.replace("gitea", "calls_api", &[]).await.unwrap();
    let unknown = [
        ("scope", "openid billing:read"),
        ("resource", "x"),
        ("resource", "y"),
        ("audience", "billing"),
    ];
    let tokens = apis.log_in(&apis.gitea, &unknown).await;
    let renewed = refresh(&apis, &apis.gitea, &tokens, &unknown).await;
    for tokens in [tokens, renewed] {
        let claims = apis.claims(&tokens).await;
        let names: Vec<_> = claims
            .as_object()
            .unwrap()
            .keys()
            .map(String::as_str)
            .collect();
        assert_eq!(
            names.join(" "),
            "acr aud auth_time client_id exp grant_id iat iss jti scope sid sub"
        );
        assert_eq!(claims["scope"], "openid");
        assert_eq!(
            apis.introspect(&apis.billing, &tokens).await["active"],
            false
        );
    }
    let registered = apis.gitea.authorization(&[("resource", BILLING)]);
    assert_eq!(
        apis.browser_of_ana().await.open(&registered).await.error(),
        "invalid_target"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_a_grant_logs_in_but_gets_no_token_for_the_api() {
    let apis = Apis::start().await;
    apis.create_user("ben").await;
    let mut ben = apis.browser();
    let named = [("resource", BILLING)];
    let (status, page) = ben
        .log_in(&apis.cli.authorization(&named), "ben")
        .await
        .page();
    assert!(
        status == 403 && page.contains("groups grants any of the requested scopes"),
        "{page}"
    );
    let silent = apis.cli.authorization(&[named[0], ("prompt", "none")]);
    assert_eq!(ben.open(&silent).await.error(), "access_denied");
    let tokens = apis.tokens(&apis.cli, &mut ben, &[]).await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        false
    );
    assert_eq!(
        refresh(&apis, &apis.cli, &tokens, &named).await["error"],
        "invalid_target"
    );

    apis.replace("billing", "api_scope", &[]).await.unwrap();
    let tokens = apis.tokens(&apis.cli, &mut ben, &named).await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["email"],
        Value::Null
    );
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["username"],
        "ben"
    );
    apis.replace_of_group("readers", "opens_app", &["billing"])
        .await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        false
    );
    assert_eq!(ben.open(&silent).await.error(), "access_denied");
}

#[tokio::test(flavor = "multi_thread")]
async fn scopes_follow_the_groups_but_never_exceed_those_of_the_login() {
    let apis = Apis::start().await;
    let tokens = apis
        .log_in(&apis.gitea, &[("scope", "email"), ("resource", BILLING)])
        .await;
    let renew = async |fields: &[_]| refresh(&apis, &apis.gitea, &tokens, fields).await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["email"],
        "ana@example.org"
    );
    assert_eq!(
        renew(&[("scope", "billing:read")]).await["scope"],
        "billing:read"
    );
    apis.replace_of_group("readers", "grants", &["billing:read", "billing:admin"])
        .await;
    assert_eq!(
        renew(&[]).await["scope"],
        "email billing:read billing:write"
    );
    assert_eq!(
        renew(&[("scope", "billing:admin")]).await["error"],
        "invalid_scope"
    );
    assert_eq!(
        renew(&[("resource", ORDERS)]).await["error"],
        "invalid_target"
    );

    apis.leave("writers", "ana").await;
    assert_eq!(renew(&[]).await["scope"], "email billing:read");
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["scope"],
        "email billing:read"
    );
    apis.leave("readers", "ana").await;
    assert_eq!(renew(&[]).await["error"], "invalid_grant");
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        false
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_for_another_api_uses_up_neither_code_nor_refresh_token() {
    let apis = Apis::start().await;
    apis.replace("cli", "calls_api", &["billing", "orders"])
        .await
        .unwrap();
    let login = apis.cli.authorization(&[("resource", BILLING)]);
    let code = apis.browser_of_ana().await.open(&login).await.code();
    let other = [("resource", ORDERS)];
    let (_, refused) = apis
        .http()
        .post_as(
            &apis.cli,
            "/oauth2/token",
            &apis.cli.redemption(&code, &other),
        )
        .await;
    assert_eq!(refused["error"], "invalid_target");
    apis.pass_s(11);
    let (_, tokens) = apis.cli.redeem(apis.http(), &code).await;
    assert_eq!(
        refresh(&apis, &apis.cli, &tokens, &other).await["error"],
        "invalid_target"
    );
    apis.pass_s(11);
    assert_eq!(
        apis.claims(&refresh(&apis, &apis.cli, &tokens, &[]).await)
            .await["aud"],
        BILLING
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn consent_is_for_one_api_and_its_scopes() {
    let apis = Apis::start().await;
    let mut browser = apis.browser_of_ana().await;
    apis.set("gitea", "asks_consent", "true").await;
    let login = |scope| apis.gitea.authorization(&[("scope", scope)]);
    let (_, page) = browser.open(&login("openid billing:read")).await.page();
    assert!(
        page.contains("Access to billing on your behalf: billing:read"),
        "{page}"
    );
    let code = browser.press(&page, "Allow", &[]).await.code();
    assert_eq!(apis.gitea.redeem(apis.http(), &code).await.0, 200);
    browser.open(&login("billing:read")).await.code();
    for scope in ["billing:write", "read"] {
        assert!(
            browser
                .open(&login(scope))
                .await
                .page()
                .1
                .contains("Allow Gitea?"),
            "{scope}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_that_needs_a_second_factor_refuses_a_login_by_password_but_no_machine() {
    let apis = Apis::start().await;
    let earlier = apis.log_in(&apis.gitea, &[("resource", BILLING)]).await;
    let received = apis.log_in(&apis.gitea, &[("resource", ORDERS)]).await;
    apis.set("billing", "needs_second_factor", "true").await;
    let silent = apis
        .gitea
        .authorization(&[("resource", BILLING), ("prompt", "none")]);
    assert_eq!(
        apis.browser_of_ana().await.open(&silent).await.error(),
        "login_required"
    );
    assert_eq!(
        apis.introspect(&apis.billing, &earlier).await["active"],
        false
    );
    assert_eq!(
        apis.exchange(&apis.orders, &received, &[]).await["error"],
        "invalid_target"
    );
    assert_eq!(
        apis.machine_token(&[("resource", BILLING)]).await["scope"],
        "billing:read"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_gets_a_token_for_the_api_that_the_user_has_seen() {
    let apis = Apis::start().await;
    crate::sso::devices::allow_devices(&apis).await;
    let begin = async |client, scope| {
        let form = encoded(&[("scope", scope)]);
        apis.http().post_as(client, "/oauth2/device", &form).await.1
    };
    let path = |codes: &Value| text(&codes["verification_uri_complete"]).replace(ISSUER, "");
    assert_eq!(begin(&apis.cli, "read").await["error"], "invalid_scope");
    assert_eq!(
        begin(&apis.reports, "read").await["error"],
        "unauthorized_client"
    );
    let mut browser = apis.browser_of_ana().await;
    let closed = begin(&apis.cli, "billing:admin").await;
    assert_eq!(browser.open(&path(&closed)).await.page().0, 403);

    let codes = begin(&apis.cli, "billing:write").await;
    let (_, page) = browser.open(&path(&codes)).await.page();
    assert!(page.contains("on your behalf: billing:write"), "{page}");
    browser.press(&page, "Log in", &[]).await.page();
    let poll = async |resource| {
        let fields = [
            ("device_code", text(&codes["device_code"])),
            ("resource", resource),
        ];
        apis.request(
            &apis.cli,
            "urn:ietf:params:oauth:grant-type:device_code",
            &fields,
        )
        .await
    };
    assert_eq!(poll(ORDERS).await["error"], "invalid_target");
    let tokens = poll(BILLING).await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["scope"],
        "billing:write"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_outlasts_an_api_that_it_did_not_ask_for() {
    let apis = Apis::start().await;
    let tokens = apis.log_in(&apis.cli, &[]).await;
    assert_eq!(apis.claims(&tokens).await["aud"], BILLING);
    apis.set("billing", "disabled", "true").await;
    assert_eq!(apis.http().user_info(&tokens["access_token"]).await.0, 200);
    assert_eq!(
        refresh(&apis, &apis.cli, &tokens, &[("resource", BILLING)]).await["error"],
        "invalid_target"
    );
    let renewed = refresh(&apis, &apis.cli, &tokens, &[]).await;
    assert_eq!(
        apis.claims(&renewed).await["aud"],
        format!("{ISSUER}/oauth2/userinfo")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refresh_token_shows_and_gives_only_the_granted_ones_of_its_scopes() {
    let apis = Apis::start().await;
    let tokens = apis
        .log_in(&apis.gitea, &[("scope", "billing:admin billing:read")])
        .await;
    let as_token = json!({ "access_token": tokens["refresh_token"] });
    assert_eq!(
        apis.introspect(&apis.gitea, &as_token).await["scope"],
        "billing:read"
    );
    assert_eq!(
        refresh(&apis, &apis.gitea, &tokens, &[("scope", "billing:admin")]).await["error"],
        "invalid_scope"
    );
    apis.leave("readers", "ana").await;
    assert_eq!(
        apis.introspect(&apis.gitea, &as_token).await["active"],
        false
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_for_a_machine_gives_none_of_its_scopes() {
    let apis = Apis::start().await;
    let password = UpdateAccountRequest {
        account: Some(Account {
            name: "accounts/login:reports".to_owned(),
            ..Account::default()
        }),
        new_password: "sesame".to_owned(),
        ..UpdateAccountRequest::default()
    };
    accounts(&apis.admin)
        .update_account(password)
        .await
        .expect("set");
    let login = apis.cli.authorization(&[("resource", BILLING)]);
    let (status, page) = apis.browser().log_in(&login, "reports").await.page();
    assert!(
        status == 403 && page.contains("only with its client secret"),
        "{page}"
    );
}

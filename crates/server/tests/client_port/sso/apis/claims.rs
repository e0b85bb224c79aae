//! The claims that an admin chooses for an app or an API, and their preview.

use quorid_directory::{ObjectSelector, Username};
use quorid_service::{Preview, PreviewRequest};
use serde_json::{Value, json};

use super::{Apis, BILLING, CALLBACK, text};
use crate::{
    sso::back_channel::{listen, receive},
    support::admin_caller,
};

async fn preview(apis: &Apis, app: &str, account: &str, resource: &str) -> Preview {
    let named = |name| ObjectSelector::Username(Username::parse(name).expect("a name"));
    let request = PreviewRequest {
        app: named(app),
        account: named(account),
        scope: String::new(),
        resource: resource.to_owned(),
    };
    let sso = apis.servers[0].server.service().sso();
    sso.preview(&admin_caller(), request)
        .await
        .expect("an operator")
        .value
}

#[tokio::test(flavor = "multi_thread")]
async fn each_service_gets_its_own_claims_as_the_preview_shows_them() {
    let apis = Apis::start().await;
    apis.replace_of_group(
        "writers",
        "grants",
        &["gitea:admin", "cli:user", "gitea2:x"],
    )
    .await;
    apis.set("ana", "department", "R&D").await;
    apis.set("ana", "employee_number", "7").await;
    for (service, attribute, values) in [
        (
            "gitea",
            "claim",
            &["dept=department", "phones=phone", "job=title"][..],
        ),
        ("gitea", "group_filter", &["WRI*s", "other"]),
        ("gitea", "subject", &["login_name"]),
        ("billing", "staff_claim", &["badge=employee_number"]),
        ("billing", "subject", &["mail"]),
        ("billing", "group_filter", &["*"]),
    ] {
        apis.replace(service, attribute, values).await.unwrap();
    }
    let all = [
        ("scope", "openid profile email phone groups"),
        ("resource", BILLING),
    ];
    let tokens = apis.log_in(&apis.gitea, &all).await;
    let (_, id_token) = apis.verify(&tokens["id_token"]).await;
    let (_, user) = apis.http().user_info(&tokens["access_token"]).await;
    let chosen = |claims: &Value| {
        json!(
            ["sub", "roles", "groups", "dept", "phones", "job", "badge"].map(|name| &claims[name])
        )
    };
    let of_app = json!([
        "ana",
        ["admin"],
        ["writers"],
        "R&D",
        ["+351 21 000 000"],
        null,
        null
    ]);
    assert_eq!([chosen(&id_token), chosen(&user)], [of_app.clone(), of_app]);
    let access_token = apis.claims(&tokens).await;
    let of_api = json!(["ana@example.org", null, ["writers"], null, null, null, "7"]);
    let introspected = apis.introspect(&apis.billing, &tokens).await;
    assert_eq!(
        [chosen(&access_token), chosen(&introspected)],
        [of_api.clone(), of_api]
    );
    assert!(
        text(&access_token["account_id"])
            .parse::<uuid::Uuid>()
            .is_ok()
    );

    let shown = preview(&apis, "gitea", "ana", BILLING).await;
    for (shown, real, varying) in [
        (
            shown.id_token,
            id_token,
            "acr amr at_hash auth_time azp exp iat jti nonce sid",
        ),
        (
            shown.access_token,
            access_token,
            "acr auth_time exp grant_id iat jti rev sid",
        ),
    ] {
        let mut real = real.as_object().unwrap().clone();
        real.retain(|name, _| !varying.split(' ').any(|claim| claim == name));
        assert_eq!(shown, Some(real));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_needs_a_free_name_an_attribute_and_a_choice_for_data_of_staff() {
    let apis = Apis::start().await;
    for (attribute, value, part) in [
        ("claim", "badge=employee_number", "use staff_claim"),
        ("staff_claim", "badge=badge_number", "no attribute"),
        ("staff_claim", "team=group_name", "no attribute"),
        ("claim", "roles=title", "not reserved"),
    ] {
        let refused = apis
            .replace("gitea", attribute, &[value])
            .await
            .expect_err(value);
        assert!(refused.message().contains(part), "{refused}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hints_and_backchannel_logouts_have_the_chosen_subject_and_nobody_logs_in_without_one() {
    let apis = Apis::start().await;
    apis.set("gitea", "subject", "mail").await;
    let listener = listen(&apis, "gitea").await;
    let mut browser = apis.browser_of_ana().await;
    let tokens = apis.tokens(&apis.gitea, &mut browser, &[]).await;
    let hint = [
        ("id_token_hint", text(&tokens["id_token"])),
        ("prompt", "none"),
    ];
    browser.open(&apis.gitea.authorization(&hint)).await.code();

    apis.create_user("ben").await;
    let (status, page) = apis
        .browser()
        .log_in(&apis.gitea.authorization(&[]), "ben")
        .await
        .page();
    assert!(status == 403 && page.contains("no email address"), "{page}");
    apis.set("ana", "disabled", "true").await;
    assert_eq!(
        apis.verify(&receive(&listener, "200 OK").await).await.1["sub"],
        "ana@example.org"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_says_why_there_are_no_tokens() {
    let apis = Apis::start().await;
    apis.create_user("ben").await;
    apis.create_user("gone").await;
    apis.set("gone", "disabled", "true").await;
    apis.replace_of_group("readers", "opens_app", &["cli"])
        .await;
    for (app, account, resource, part) in [
        ("cli", "ben", "", "not in any group that has access"),
        (
            "gitea",
            "ben",
            BILLING,
            "none of the account's groups grants",
        ),
        ("gitea", "gone", "", "gone is disabled"),
        ("gitea", "ana", "https://other.example.org", "no API"),
        ("billing", "ana", "", "no redirect URI"),
        ("cli", "cli", "", "public"),
    ] {
        let shown = preview(&apis, app, account, resource).await;
        assert!(
            shown
                .refusal
                .as_ref()
                .is_some_and(|refusal| refusal.contains(part)),
            "{app} {account}: {shown:?}"
        );
        assert_eq!(shown.access_token, None);
    }
    let machine = preview(&apis, "reports", "reports", BILLING).await;
    assert_eq!(machine.access_token.unwrap()["scope"], "billing:read");
    apis.set("billing", "needs_second_factor", "true").await;
    assert_eq!(
        preview(&apis, "cli", "ana", "").await.requirements,
        ["The login requires MFA."]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_ends_when_its_subject_would_change() {
    let apis = Apis::start().await;
    let by_id = apis.log_in(&apis.gitea, &[]).await;
    apis.set("gitea", "subject", "mail").await;
    let by_email = apis.log_in(&apis.gitea, &[]).await;
    assert_eq!(apis.http().user_info(&by_id["access_token"]).await.0, 401);
    assert_eq!(
        apis.http().user_info(&by_email["access_token"]).await.0,
        200
    );
    apis.set("ana", "mail", "root@example.org").await;
    assert_eq!(
        apis.http().user_info(&by_email["access_token"]).await.0,
        401
    );
    assert_eq!(
        apis.gitea
            .refresh(apis.http(), &by_email["refresh_token"])
            .await
            .0,
        400
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn scopes_are_no_roles_and_groups_are_only_in_tokens_of_an_api_with_a_filter() {
    let apis = Apis::start().await;
    apis.set("billing", "redirect_uri", CALLBACK).await;
    apis.replace_of_group("writers", "grants", &["billing:write", "billing:auditor"])
        .await;
    let tokens = apis.log_in(&apis.billing, &[]).await;
    assert_eq!(
        apis.verify(&tokens["id_token"]).await.1["roles"],
        json!(["auditor"])
    );

    let tokens = apis
        .log_in(&apis.gitea, &[("scope", "groups billing:read")])
        .await;
    assert_eq!(apis.claims(&tokens).await.get("groups"), None);
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["groups"],
        json!(["readers", "writers"])
    );
}

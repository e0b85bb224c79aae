//! Groups that follow the claims of a provider.

use quorid_api::proto::{
    AttributeEdit, UpdateGroupRequest, attribute_edit::Action, groups_client::GroupsClient,
};
use serde_json::{Value, json};
use tonic::Status;

use super::{BUTTON, LOGIN, Site, assert_is, assert_page, upstream_user, with};
use crate::{permissions::join, sso::browser::between};

pub(in crate::sso) async fn set(
    site: &Site,
    group: &str,
    attribute: &str,
    value: &str,
) -> Result<(), Status> {
    let edit = AttributeEdit {
        attribute: attribute.to_owned(),
        action: Action::Replace.into(),
        values: vec![value.to_owned()],
    };
    let request = UpdateGroupRequest {
        name: join(group, "").name,
        edits: vec![edit],
        ..UpdateGroupRequest::default()
    };
    GroupsClient::new(site.admin.clone())
        .update_group(request)
        .await
        .map(drop)
}

/// Logs ben in with this claim `groups`, and returns his groups here.
async fn groups_after(site: &Site, claim: Value) -> String {
    groups_with(site, json!({ "groups": claim })).await
}

async fn groups_with(site: &Site, claims: Value) -> String {
    let mut browser = site.browser();
    assert_is(
        site.log_in_at(&mut browser, LOGIN, &with(upstream_user("ben"), claims))
            .await,
        "ben",
    );
    let (_, page) = browser.open("/console/account").await.page();
    between(&page, "<dt>Groups</dt><dd><bdi>", "<").unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn members_follow_a_claim_unless_it_is_withheld() {
    let site = Site::start().await;
    for (group, claim) in [
        ("web", "acme:groups=Web"),
        ("sales", "acme:department=Sales"),
        ("foreign", "other:groups=Web"),
    ] {
        site.create_group(group, None, "ana").await;
        set(&site, group, "follows_claim", claim)
            .await
            .expect("set");
    }
    assert_eq!(groups_after(&site, json!(["web"])).await, "sales");
    assert_eq!(groups_after(&site, json!(["Web", "x"])).await, "sales, web");
    site.create_group("local", None, "ben").await;
    let withheld = json!({ "_claim_names": { "groups": "src1" } });
    assert_eq!(groups_with(&site, withheld).await, "local, sales, web");
    assert_eq!(groups_after(&site, Value::Null).await, "local, sales");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_claim_gives_a_role() {
    let site = Site::start().await;
    site.create_group("admins", Some("operator"), "ana").await;
    let refused = set(&site, "admins", "follows_claim", "acme:groups=admins")
        .await
        .expect_err("privileged");
    assert!(refused.message().contains("grants a role"), "{refused}");
    site.create_group("later", None, "ana").await;
    set(&site, "later", "follows_claim", "acme:groups=admins")
        .await
        .expect("set");
    assert_eq!(groups_after(&site, json!(["admins"])).await, "later");
    set(&site, "admins", "may_join", "later")
        .await
        .expect("set");
    assert_eq!(groups_after(&site, json!([])).await, "");
    assert_eq!(groups_after(&site, json!(["admins"])).await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_ends_sessions_grants_and_the_memberships_that_follow_claims() {
    let site = Site::start().await;
    let mut browser = site.linked_ana().await;
    site.change(|settings| settings.admits = vec!["groups=staff".to_owned()])
        .await;
    for (group, claim) in [("web", "acme:groups=web"), ("foreign", "other:groups=web")] {
        site.create_group(group, None, "ana").await;
        set(&site, group, "follows_claim", claim)
            .await
            .expect("set");
    }
    let tokens = site
        .tokens(
            &site.gitea,
            &mut browser,
            &[("scope", "openid offline_access")],
        )
        .await;

    let withheld = with(
        upstream_user("ana"),
        json!({ "_claim_names": { "groups": "src1" } }),
    );
    for claims in [withheld, upstream_user("eve")] {
        assert_page(site.log_in(&claims).await, 403, "not allowed to log in");
        assert_page(browser.open("/console/account").await, 200, "foreign, web");
        assert_eq!(site.http().user_info(&tokens["access_token"]).await.0, 200);
    }

    let left = with(upstream_user("ana"), json!({ "groups": ["web"] }));
    assert_page(site.log_in(&left).await, 403, "not allowed to log in");
    assert_page(browser.open("/console/account").await, 200, BUTTON);
    assert_eq!(
        site.gitea
            .refresh(site.http(), &tokens["refresh_token"])
            .await
            .0,
        400
    );
    let mut by_password = site.browser_of_ana().await;
    assert_page(
        by_password.open("/console/account").await,
        200,
        "<bdi>foreign<",
    );
}

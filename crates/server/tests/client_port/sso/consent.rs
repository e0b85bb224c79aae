//! Tests of a user's consent to give data to an app, and of apps that are restricted to the
//! members of a group.

use quorid_api::proto::{
    Attribute, CreateGroupRequest, GetAccountRequest, Group, groups_client::GroupsClient,
};

use super::{browser::between, testbed::SsoTestbed};
use crate::support::accounts;

#[tokio::test(flavor = "multi_thread")]
async fn a_user_is_asked_until_the_app_has_access_to_all_that_it_wants() {
    let testbed = SsoTestbed::start().await;
    let gitea = &testbed.gitea;
    let mut browser = testbed.browser_of_ana().await;
    testbed.set("gitea", "asks_consent", "true").await;
    let (_, page) = browser.open(&gitea.authorization(&[])).await.page();
    assert!(
        page.contains("Allow Gitea?") && page.contains("Your email address"),
        "{page}"
    );
    assert_eq!(
        browser.press(&page, "Cancel", &[]).await.error(),
        "access_denied"
    );
    let silent = gitea.authorization(&[("prompt", "none")]);
    assert_eq!(browser.open(&silent).await.error(), "consent_required");

    let code = browser.press(&page, "Allow", &[]).await.code();
    assert_eq!(gitea.redeem(testbed.http(), &code).await.0, 200);
    browser.open(&gitea.authorization(&[])).await.code();
    browser.open(&silent).await.code();
    for changes in [("scope", "openid email phone"), ("prompt", "consent")] {
        let (_, page) = browser.open(&gitea.authorization(&[changes])).await.page();
        assert!(page.contains("Allow Gitea?"), "{changes:?}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn consent_does_not_replace_the_login_that_an_app_demands() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let [consent, login] =
        ["consent", "login"].map(|prompt| testbed.gitea.authorization(&[("prompt", prompt)]));
    let (_, consent) = browser.open(&consent).await.page();
    let (_, login) = browser.open(&login).await.page();
    let request = |page: &str| between(page, "name=\"request\" value=\"", "\"").expect("a request");
    let allow = consent
        .split("<form ")
        .find(|form| form.contains(">Allow<"))
        .expect("a form");
    let forged = format!("<form {}", allow.replace(&request(allow), &request(&login)));
    let (_, page) = browser.press(&forged, "Allow", &[]).await.page();
    assert!(page.contains(">Log in</button>"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_of_the_groups_that_name_an_app_may_open_it() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let code = browser.open(&testbed.gitea.authorization(&[])).await.code();
    let request = GetAccountRequest {
        name: "accounts/login:gitea".to_owned(),
        ..GetAccountRequest::default()
    };
    let gitea = accounts(&testbed.admin)
        .get_account(request)
        .await
        .expect("found");
    let group = CreateGroupRequest {
        group: Some(Group {
            group_name: "engineers".to_owned(),
            attributes: vec![Attribute {
                name: "opens_app".to_owned(),
                values: vec![gitea.into_inner().id],
            }],
            ..Group::default()
        }),
        ..CreateGroupRequest::default()
    };
    let mut groups = GroupsClient::new(testbed.admin.clone());
    groups.create_group(group).await.expect("created");

    let (status, refused) = testbed.gitea.redeem(testbed.http(), &code).await;
    assert_eq!(
        (status, refused["error"].as_str()),
        (400, Some("invalid_grant"))
    );
    let silent = testbed.gitea.authorization(&[("prompt", "none")]);
    assert_eq!(browser.open(&silent).await.error(), "access_denied");
    let (status, page) = browser.open(&testbed.gitea.authorization(&[])).await.page();
    assert_eq!(status, 403);
    assert!(page.contains("ask your administrator"), "{page}");
    browser.open(&testbed.cli.authorization(&[])).await.code();

    groups
        .change_members(crate::permissions::join("engineers", "ana"))
        .await
        .expect("joined");
    browser.open(&silent).await.code();
}

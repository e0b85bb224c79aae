//! The four ways to a link, its removal, and those who get none.

use quorid_api::proto::{
    CreatePasswordLinkRequest, DeleteAccountRequest, RemoveProviderLinkRequest,
    providers_client::ProvidersClient, tokens_client::TokensClient,
};
use quorid_runtime::access::AccessMode;
use serde_json::json;

use super::{
    BUTTON, LINKS, LOGIN, Mock, Site, SsoTestbed, assert_is, assert_page, upstream_user, with,
};
use crate::{
    changes::create_without_password,
    support::{TestServer, accounts, with_login},
};

const NOT_LINKED: &str = "No account here is linked";

async fn password_link(site: &Site, username: &str) -> String {
    let request = CreatePasswordLinkRequest {
        account: format!("accounts/login:{username}"),
        ..CreatePasswordLinkRequest::default()
    };
    let created = TokensClient::new(site.admin.clone())
        .create_password_link(request)
        .await;
    let url = created.expect("created").into_inner().url;
    url[url.find("/console/").expect("a page of the console")..].to_owned()
}

fn deletion(username: &str) -> DeleteAccountRequest {
    DeleteAccountRequest {
        name: format!("accounts/login:{username}"),
        ..DeleteAccountRequest::default()
    }
}

/// CVE-2026-56666 of Zitadel.
#[tokio::test(flavor = "multi_thread")]
async fn an_equal_email_address_or_name_never_links() {
    let site = Site::start().await;
    site.set("ana", "mail", "lima@example.org").await;
    for name in ["ana", "lima", "LIMA"] {
        assert_page(
            site.log_in(&upstream_user(name)).await,
            409,
            "log in with another method and link",
        );
    }
    assert_page(
        site.log_in(&upstream_user("Root")).await,
        424,
        "a valid username can be derived",
    );
    site.change(|settings| settings.creates = false).await;
    assert_page(site.log_in(&upstream_user("lima")).await, 403, NOT_LINKED);
    assert_eq!(
        (
            site.values("ana", "provider_link").await.len(),
            site.account("lima").await
        ),
        (0, None)
    );
}

/// CVE-2025-64717 of Zitadel.
#[tokio::test(flavor = "multi_thread")]
async fn a_provider_that_is_disabled_meanwhile_neither_links_nor_logs_in() {
    let site = Site::start().await;
    site.linked_ana().await;
    let mut waiting = Vec::new();
    for name in ["ana", "ben"] {
        let mut browser = site.browser();
        let at_provider = site.depart(&mut browser, LOGIN).await;
        waiting.push((browser, site.approve(at_provider, &upstream_user(name))));
    }
    site.set("acme", "disabled", "true").await;
    for (mut browser, callback) in waiting {
        assert_page(
            browser.open(&callback).await,
            404,
            "currently unavailable here",
        );
    }
    assert_eq!(site.account("ben").await, None);
    assert!(!site.browser().open(LOGIN).await.page().1.contains(BUTTON));
    assert_page(
        site.browser().open("/login/provider/acme").await,
        404,
        "currently unavailable here",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_opens_one_account_for_one_subject_of_one_issuer() {
    let site = Site::start().await;
    site.change(|settings| settings.creates = false).await;
    site.linked_ana().await;
    assert_is(site.log_in(&upstream_user("ana")).await, "ana");
    assert_page(
        site.log_in(&with(upstream_user("ana"), json!({ "sub": "ID-ANA" })))
            .await,
        403,
        NOT_LINKED,
    );

    site.create_user("ben").await;
    let mut ben = site.browser();
    ben.log_in(LOGIN, "ben").await;
    assert_page(
        site.link(&mut ben, &upstream_user("ana")).await,
        409,
        "linked to another account here",
    );

    site.set("ana", "disabled", "true").await;
    assert_page(
        site.log_in(&upstream_user("ana")).await,
        403,
        "cannot log in to your account",
    );
    site.set("ana", "disabled", "false").await;

    let site = Site {
        acme: Mock::start().await,
        ..site
    };
    assert_eq!(
        site.change(|settings| settings.creates = false).await.links,
        0
    );
    assert_page(site.log_in(&upstream_user("ana")).await, 403, NOT_LINKED);
    site.linked_ana().await;
    assert_eq!(site.values("ana", "provider_link").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn linking_needs_a_recent_session_that_lasts_until_the_callback() {
    let site = Site::start().await;
    let mut browser = site.browser_of_ana().await;
    let (_, page) = browser.open(LINKS).await.page();
    assert_page(
        browser.press(&page, "Link", &[("seal", "forged")]).await,
        403,
        "",
    );
    let at_provider = browser.press(&page, "Link", &[]).await;
    browser.press(&page, "Log out", &[]).await;
    assert_page(
        browser
            .open(&site.approve(at_provider, &upstream_user("ana")))
            .await,
        403,
        "",
    );

    let mut browser = site.browser_of_ana().await;
    site.pass_s(30 * 60);
    let (_, page) = browser.open(LINKS).await.page();
    assert_page(
        browser.press(&page, "Link", &[]).await,
        200,
        "again, to confirm your identity",
    );
    assert_eq!(site.values("ana", "provider_link").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_link_links_a_newcomer_once_and_nobody_else() {
    let site = Site::start().await;
    create_without_password(&site.admin, "newcomer").await;
    let link = password_link(&site, "newcomer").await;
    let (mut first, mut second) = (site.browser(), site.browser());
    let (at_first, at_second) = (
        site.depart(&mut first, &link).await,
        site.depart(&mut second, &link).await,
    );
    let forged = site
        .http()
        .send(
            "GET",
            &format!("{link}?provider=acme"),
            &[("sec-fetch-site", "cross-site")],
            "",
        )
        .await;
    assert_eq!(forged.status(), 200);

    assert_is(
        first
            .open(&site.approve(at_first, &upstream_user("nina")))
            .await,
        "newcomer",
    );
    assert_page(
        second
            .open(&site.approve(at_second, &upstream_user("eve")))
            .await,
        403,
        "",
    );
    assert_page(site.browser().open(&link).await, 410, "");
    assert_eq!(site.account("eve").await, None);

    // A link would bypass the second factor of a user who can log in.
    let (link, mut browser) = (password_link(&site, "ana").await, site.browser());
    assert!(!browser.open(&link).await.page().1.contains(BUTTON));
    let at_provider = browser.open(&format!("{link}?provider=acme")).await;
    assert_page(
        browser
            .open(&site.approve(at_provider, &upstream_user("eve")))
            .await,
        403,
        "is not allowed to do this",
    );
    assert_eq!(site.values("ana", "provider_link").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_external_id_of_the_named_client_links_an_account_without_a_role() {
    let site = Site::start().await;
    site.change(|settings| (settings.creates, settings.links_by) = (false, "sub=okta".to_owned()))
        .await;
    for (name, id) in [
        ("ben", "okta:id-ben"),
        ("cleo", "other:id-cleo"),
        ("dora", "okta:ID-DORA"),
        ("boss", "okta:id-boss"),
    ] {
        site.create_user(name).await;
        site.set(name, "external_id", id).await;
    }
    site.create_group("help", Some("help_desk"), "boss").await;
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");
    for name in ["cleo", "dora", "boss"] {
        assert_page(site.log_in(&upstream_user(name)).await, 403, NOT_LINKED);
        assert_eq!(site.values(name, "provider_link").await, [""; 0]);
    }
    site.set("ben", "external_id", "okta:id-eve").await;
    assert_page(
        site.log_in(&upstream_user("eve")).await,
        403,
        "linked to a different account at this provider",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_keeps_the_last_way_in_and_the_help_desk_removes_it() {
    let site = Site::start().await;
    site.set("acme", "provider_allows_local_logins", "true")
        .await;
    let provider_id = site.change(|_| {}).await.id;
    let mut ben = site.browser();
    assert_is(
        site.log_in_at(&mut ben, LOGIN, &upstream_user("ben")).await,
        "ben",
    );
    let page = assert_page(ben.open(LINKS).await, 200, "ben@example.org");
    assert_page(
        ben.press(&page, "Unlink", &[]).await,
        409,
        "your last login method",
    );

    let request = RemoveProviderLinkRequest {
        account: "accounts/login:ben".to_owned(),
        provider_id,
    };
    let mut client = ProvidersClient::new(site.servers[0].connect_without_certificate().await);
    let refused = client
        .remove_provider_link(with_login("ana:sesame", request.clone()))
        .await;
    assert_eq!(
        refused.expect_err("no role").code(),
        tonic::Code::PermissionDenied
    );
    site.create_group("help", Some("help_desk"), "ana").await;
    client
        .remove_provider_link(with_login("ana:sesame", request))
        .await
        .expect("removed");
    assert_page(ben.open(LINKS).await, 200, BUTTON);
    assert_page(site.log_in(&upstream_user("ben")).await, 409, "already");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_password_makes_the_link_removable() {
    let site = Site::start().await;
    site.set("acme", "provider_allows_local_logins", "true")
        .await;
    let (mut ben, mut elsewhere) = (site.browser(), site.browser());
    for browser in [&mut ben, &mut elsewhere] {
        assert_is(
            site.log_in_at(browser, LOGIN, &upstream_user("ben")).await,
            "ben",
        );
    }
    let (_, page) = ben.open("/console/password").await.page();
    assert_is(
        ben.press(
            &page,
            "Set a password",
            &[("new-password", "four more words")],
        )
        .await,
        "ben",
    );
    let (_, page) = ben.open(LINKS).await.page();
    assert_page(
        ben.press(&page, "Unlink", &[]).await,
        200,
        "The link was removed",
    );
    assert_page(elsewhere.open(LINKS).await, 200, BUTTON);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_user_gets_no_new_account() {
    let site = Site::start().await;
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");
    accounts(&site.admin)
        .delete_account(deletion("ben"))
        .await
        .expect("deleted");
    let renamed = with(upstream_user("ben"), json!({ "email": "ben2@example.org" }));
    assert_page(
        site.log_in(&renamed).await,
        403,
        "cannot log in to your account",
    );
    assert_eq!(site.account("ben2").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_cannot_take_a_linked_account_in_an_open_directory() {
    let site =
        Site::with(SsoTestbed::with(vec![TestServer::start(AccessMode::Open).await]).await).await;
    let mut ben = site.browser();
    site.log_in_at(
        &mut ben,
        &site.gitea.authorization(&[]),
        &upstream_user("ben"),
    )
    .await
    .code();
    create_without_password(&site.admin, "unused").await;
    let mut stranger = accounts(&site.servers[0].connect_without_certificate().await);
    stranger
        .delete_account(deletion("unused"))
        .await
        .expect("open to anybody");
    stranger
        .delete_account(deletion("ben"))
        .await
        .expect_err("protected");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_of_a_bound_account_say_why_it_gets_no_password_and_no_keys() {
    const BOUND: &str = "provider that created it";
    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";
    let site = Site::start().await;
    let mut browser = site.browser();
    assert_is(
        site.log_in_at(&mut browser, LOGIN, &upstream_user("ubuntu"))
            .await,
        "ubuntu",
    );
    let (_, profile) = browser.open("/console/account").await.page();
    assert!(!profile.contains("/console/password"));
    assert_page(browser.open("/console/password").await, 403, BOUND);
    let page = assert_page(browser.open(LINKS).await, 200, BOUND);
    assert_page(browser.press(&page, "Unlink", &[]).await, 403, BOUND);

    let key = [("a-ssh_public_key", KEY)];
    let (_, page) = browser.open("/console/account/edit").await.page();
    assert_page(
        browser.press(&page, "Save", &key).await,
        403,
        "confirmed username",
    );
    site.set("ubuntu", "confirmed_login_name", "ubuntu").await;
    let (_, page) = browser.open("/console/account/edit").await.page();
    browser.press(&page, "Save", &key).await;
    assert_eq!(site.values("ubuntu", "ssh_public_key").await, [KEY]);
}

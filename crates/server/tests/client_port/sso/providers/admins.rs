//! Adding and changing providers, by the API and in the console.

use quorid_api::proto::{
    DeleteAccountRequest, ListProvidersRequest, ProviderSettings, SaveProviderRequest,
    providers_client::ProvidersClient,
};
use tonic::Code;

use super::{LOGIN, Mock, Site, SsoTestbed, assert_is, assert_page, mock, upstream_user};
use crate::support::{accounts, with_login};

#[tokio::test(flavor = "multi_thread")]
async fn settings_that_cannot_work_are_refused_and_store_nothing() {
    let site = Site {
        testbed: SsoTestbed::start().await,
        acme: Mock::start().await,
    };
    type Change = fn(&mut ProviderSettings);
    let changes: [(Change, &str); 9] = [
        (
            |settings| settings.issuer.push('/'),
            "use its exact spelling",
        ),
        (
            |settings| settings.issuer = "http://idp.example".to_owned(),
            "must begin with https://",
        ),
        (
            |settings| {
                settings
                    .issuer
                    .push_str("/.well-known/openid-configuration")
            },
            "the part of the URL before",
        ),
        (|settings| settings.admits.clear(), "needs a restriction"),
        (
            |settings| settings.admits = vec!["example.org".to_owned()],
            "provider_admits: ",
        ),
        (
            |settings| settings.links_by = "email=okta".to_owned(),
            "never linked",
        ),
        (
            |settings| settings.preset = "entra".to_owned(),
            "one tenant",
        ),
        (
            |settings| settings.name = "a/b".to_owned(),
            "the name of an identity provider",
        ),
        (
            |settings| settings.name = "ana".to_owned(),
            "already belongs",
        ),
    ];
    for (change, cause) in changes {
        let mut settings = site.settings();
        change(&mut settings);
        let refused = site.save(settings, mock::SECRET).await.expect_err(cause);
        assert!(refused.message().contains(cause), "{cause}: {refused}");
    }
    assert!(
        site.save(site.settings(), "")
            .await
            .expect_err("no secret")
            .message()
            .contains("secret is missing")
    );
    site.acme.state().is_down = true;
    assert!(
        site.save(site.settings(), mock::SECRET)
            .await
            .expect_err("down")
            .message()
            .contains(" failed: ")
    );
    assert_eq!(site.account("acme").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_issuer_never_gets_the_old_secret() {
    let site = Site::start().await;
    assert_ne!(site.change(|_| {}).await.secret_fingerprint, "");
    let other = Mock::start().await;
    // Without a client id, no new secret follows the change of issuer, as after an interruption.
    let mut settings = ProviderSettings {
        name: "acme".to_owned(),
        issuer: other.issuer.clone(),
        ..ProviderSettings::default()
    };
    let moved = site.save(settings.clone(), "").await.expect("saved");
    assert_eq!(moved.secret_fingerprint, "");

    settings.client_id = mock::CLIENT_ID.to_owned();
    let refused = site.save(settings, "").await.expect_err("no secret");
    assert!(refused.message().contains("secret is missing"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_manager_cannot_touch_a_provider() {
    let site = Site::start().await;
    site.create_group("managers", Some("user_manager"), "ana")
        .await;
    let channel = site.servers[0].connect_without_certificate().await;
    let mut providers = ProvidersClient::new(channel.clone());
    let save = SaveProviderRequest {
        settings: Some(site.settings()),
        client_secret: "other".to_owned(),
    };
    let delete = DeleteAccountRequest {
        name: "accounts/login:acme".to_owned(),
        ..DeleteAccountRequest::default()
    };
    let codes = [
        providers
            .save_provider(with_login("ana:sesame", save))
            .await
            .err(),
        providers
            .list_providers(with_login("ana:sesame", ListProvidersRequest::default()))
            .await
            .err(),
        accounts(&channel)
            .delete_account(with_login("ana:sesame", delete))
            .await
            .err(),
    ];
    assert_eq!(
        codes.map(|result| result.map(|status| status.code())),
        [Some(Code::PermissionDenied); 3]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_adds_tests_and_removes_a_provider_in_the_console() {
    let site = Site {
        testbed: SsoTestbed::start().await,
        acme: Mock::start().await,
    };
    site.create_group("admins", Some("operator"), "ana").await;
    let (mut audit, mut browser) = (site.servers[0].audit(), site.browser());
    let (_, list) = browser.log_in("/console/providers", "ana").await.page();
    let form = assert_page(
        browser.click(&list, "OpenID Connect").await,
        200,
        "https://id.example.org/login/callback/NAME",
    );
    let fields = |password, admits| {
        [
            ("name", "acme"),
            ("display_name", "Acme"),
            ("issuer", &*site.acme.issuer),
            ("client_id", mock::CLIENT_ID),
            ("client_secret", mock::SECRET),
            ("admits", admits),
            ("create_accounts", "yes"),
            ("password", password),
        ]
    };
    assert_page(
        browser
            .press(&form, "Add the provider", &fields("wrong", "a=b"))
            .await,
        403,
        "",
    );
    let again = assert_page(
        browser
            .press(&form, "Add the provider", &fields("sesame", ""))
            .await,
        422,
        "needs a restriction",
    );
    assert!(again.contains(mock::CLIENT_ID) && !again.contains("s3cret"));
    let added = browser
        .press(
            &form,
            "Add the provider",
            &fields("sesame", "email_domain=example.org\r\n"),
        )
        .await;
    let page = assert_page(added, 200, "The provider was saved");
    let mut ticked = fields("sesame", "email_domain=example.org").to_vec();
    ticked.extend([
        ("confirm_names", "yes"),
        ("trusted_amr", "hwk\r\n swk \r\n"),
    ]);
    let saved = assert_page(
        browser.press(&page, "Save", &ticked).await,
        200,
        "was saved",
    );
    assert_eq!(
        site.values("acme", "provider_trusted_amr").await,
        ["hwk", "swk"]
    );
    // An emptied input clears its setting, but an empty secret keeps the stored one.
    let mut cleared = ticked.clone();
    cleared.retain(|(name, _)| !["trusted_amr", "client_secret"].contains(name));
    assert_page(
        browser.press(&saved, "Save", &cleared).await,
        200,
        "was saved",
    );
    // A form that was opened before these changes does not overwrite them.
    assert_page(
        browser.press(&page, "Save", &ticked).await,
        409,
        "somebody else has saved changes",
    );
    assert!(site.values("acme", "provider_trusted_amr").await.is_empty());
    assert_page(
        browser.press(&page, "Test", &[]).await,
        200,
        "has read the provider",
    );
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");

    assert_eq!(site.values("ben", "confirmed_login_name").await, ["ben"]);
    let ben = site.account("ben").await.expect("created").id;
    let account = assert_page(
        browser.open(&format!("/console/accounts/{ben}")).await,
        200,
        "Linked accounts",
    );
    let (_, changes) = browser.open("/console/changes").await.page();
    let lines = audit.until(|line| line["action"] == "provider_login").await;
    assert!(!format!("{page}{changes}{lines:?}").contains("s3cret"));
    assert!(
        !browser
            .press(&account, "Unlink", &[])
            .await
            .page()
            .1
            .contains("Linked accounts")
    );

    assert_page(
        browser.press(&page, "Remove the provider", &[]).await,
        200,
        "The provider was removed",
    );
    assert!(
        !site
            .browser()
            .open(LOGIN)
            .await
            .page()
            .1
            .contains("Continue with")
    );
}

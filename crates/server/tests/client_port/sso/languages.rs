//! Tests of the language of pages and emails.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorid_api::proto::{
    ChangeSsoRequest, ResetFactorsRequest, factors_client::FactorsClient, sso_client::SsoClient,
};
use quorid_factors::TestAuthenticator;
use quorid_runtime::access::AccessMode;
use quorid_server::config::ServerSettings;
use serde_json::json;
use tokio::sync::mpsc::UnboundedReceiver;

use super::{
    browser::{SsoTestBrowser, between},
    factors::add_passkey,
    testbed::{SsoTestbed, document},
};
use crate::{
    console::email,
    support::{TestServer, request_id},
};

const ANA: [(&str, &str); 2] = [("name", "ana"), ("password", "sesame")];

fn language(page: &str) -> String {
    between(page, "<html lang=\"", "\" dir=\"ltr\"")
        .unwrap_or_else(|| panic!("no language: {page}"))
}

async fn language_at(browser: &mut SsoTestBrowser, path: &str) -> String {
    language(&browser.open(path).await.page().1)
}

/// Returns the target of the link with this text.
fn link(page: &str, text: &str) -> String {
    let (before, _) = page
        .split_once(&format!(">{text}</a>"))
        .unwrap_or_else(|| panic!("no link {text}: {page}"));
    let element = &before[before.rfind("<a ").expect("a link")..];
    between(element, "href=\"", "\"").expect("a target")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_app_decides_then_the_account_then_the_browser_then_the_setting() {
    let spanish = |settings: &mut ServerSettings| settings.language = Some("es".to_owned());
    let server = TestServer::start_changed(AccessMode::Closed, spanish).await;
    let testbed = SsoTestbed::with(vec![server]).await;
    testbed.set("ana", "locale", "pt-BR").await;
    let consent = |ui_locales| {
        testbed
            .gitea
            .authorization(&[("prompt", "consent"), ("ui_locales", ui_locales)])
    };
    let mut browser = testbed.browser();
    for (languages, expected) in [("", "es"), ("ja, *;q=0.5", "es"), ("en;q=0.8, de-AT", "de")] {
        browser.languages = languages;
        assert_eq!(language_at(&mut browser, &consent("se")).await, expected);
    }
    assert_eq!(language_at(&mut browser, &consent("se fr-CA")).await, "fr");

    // The account's language would tell a stranger that the account exists.
    let (_, page) = browser.open(&consent("se")).await.page();
    let wrong = [("name", "ana"), ("password", "wrong")];
    let (status, page) = browser.press(&page, "Anmelden", &wrong).await.page();
    assert!(
        status == 403 && page.contains("Benutzername oder Passwort ist falsch"),
        "{page}"
    );

    let (_, page) = browser.press(&page, "Anmelden", &ANA).await.page();
    assert!(
        language(&page) == "pt" && page.contains("Autorizar Gitea?"),
        "{page}"
    );
    assert_eq!(language_at(&mut browser, "/console/sessions").await, "pt");
    assert_eq!(language_at(&mut browser, &consent("fr")).await, "fr");
    testbed.set("ana", "locale", "mi-NZ").await;
    assert_eq!(language_at(&mut browser, "/console/sessions").await, "de");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_language_of_an_app_holds_through_its_login_and_nowhere_else() {
    let (server, mut emails) = email::with_notices().await;
    let testbed = SsoTestbed::with(vec![server]).await;
    testbed.set("gitea", "needs_second_factor", "true").await;
    let mut browser = testbed.browser();
    let start = testbed.gitea.authorization(&[("ui_locales", "de")]);
    let (_, login) = browser.open(&start).await.page();

    let mut forgetful = browser.clone();
    let (_, page) = forgetful
        .open(&link(&login, "Probleme bei der Anmeldung?"))
        .await
        .page();
    let (_, page) = forgetful
        .press(&page, "Link senden", &[("name", "ana")])
        .await
        .page();
    assert_eq!(language(&page), "de");
    let text = next_text(&mut emails).await;
    assert!(text.starts_with("Hallo Ana,"), "{text}");
    assert_eq!(language_at(&mut forgetful, email::link(&text)).await, "de");
    let mut elsewhere = testbed.browser();
    assert_eq!(language_at(&mut elsewhere, email::link(&text)).await, "en");

    let moment = browser.clone().send_form(&login, "Anmelden", &ANA).await;
    assert!(moment.body().contains("Einen Moment"), "{moment:?}");
    let (_, page) = browser.press(&login, "Anmelden", &ANA).await.page();
    let enrolment = link(&page, "Authenticator-App hinzufügen");
    let (_, page) = browser.open(&enrolment).await.page();
    assert!(link(&page, "In einer App auf diesem Gerät öffnen").starts_with("otpauth://totp/"));
    let (status, page) = browser
        .press(&page, "App hinzufügen", &[("code", "x")])
        .await
        .page();
    assert!(
        status == 403 && page.contains("Der Code ist falsch"),
        "{page}"
    );
    assert_eq!(language_at(&mut browser, "/console/factors").await, "en");

    // An enrolment needs a recent login.
    testbed.pass_s(20 * 60);
    let (_, page) = browser.open(&enrolment).await.page();
    assert!(page.contains("Bitte bestätigen Sie noch einmal"), "{page}");

    let (_, page) = browser.open("/oauth2/logout?ui_locales=fr").await.page();
    let (_, page) = browser.press(&page, "Se déconnecter", &[]).await.page();
    assert!(page.contains("Votre session est fermée"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn discovery_lists_the_languages_without_the_pseudo_language() {
    let testbed = SsoTestbed::start().await;
    let (_, found) = document(
        &testbed
            .http()
            .get("/.well-known/openid-configuration")
            .await,
    );
    assert_eq!(
        found["ui_locales_supported"],
        json!(["en", "de", "es", "fr", "pt"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn names_stay_text_in_every_language() {
    let testbed = SsoTestbed::start().await;
    testbed.set("gitea", "app_name", "<b>{ $app }=1+1").await;
    let mut browser = testbed.browser_of_ana().await;
    for tag in ["en", "de", "es", "fr", "pt", "en-XA"] {
        let path = testbed
            .gitea
            .authorization(&[("prompt", "consent"), ("ui_locales", tag)]);
        let (_, page) = browser.open(&path).await.page();
        assert_eq!(language(&page), tag);
        assert!(page.contains("&#60;b&#62;{ $app }=1+1"), "{page}");
        assert!(
            !page.contains("<b>") && !page.contains(['\u{2068}', '\u{2069}']),
            "{page}"
        );
    }
}

/// Returns the decoded text part of the next email.
async fn next_text(emails: &mut UnboundedReceiver<String>) -> String {
    let email = email::next(emails).await;
    let part = between(&email, "Content-Type: text/plain", "\r\n--").expect("a text part");
    let (head, body) = part.split_once("\r\n\r\n").expect("a body");
    let bytes = if head.contains("Encoding: base64") {
        STANDARD.decode(body.replace("\r\n", "")).expect("base64")
    } else if head.contains("Encoding: quoted-printable") {
        percent_encoding::percent_decode_str(&body.replace('%', "%25").replace('=', "%")).collect()
    } else {
        body.into()
    };
    String::from_utf8(bytes)
        .expect("text")
        .replace("\r\n", "\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn emails_have_the_language_of_the_account_and_name_the_site() {
    const SITE: &str = "<b>=1+1";
    let (server, mut emails) = email::with_notices().await;
    let testbed = SsoTestbed::with(vec![server]).await;
    let name = ChangeSsoRequest {
        name: Some(SITE.to_owned()),
        ..ChangeSsoRequest::default()
    };
    SsoClient::new(testbed.admin.clone())
        .change_sso(name)
        .await
        .expect("named");
    let mut browser = testbed.browser_of_ana().await;
    add_passkey(&mut browser, &mut TestAuthenticator::new([1; 32])).await;
    let text = next_text(&mut emails).await;
    assert!(text.contains(&format!("your account at {SITE}.")), "{text}");
    testbed.set("ana", "locale", "fr-CA").await;

    let mut stranger = testbed.browser();
    stranger.languages = "de";
    let (_, page) = stranger.open("/console/forgotten").await.page();
    stranger
        .press(&page, "Link senden", &[("name", "ana")])
        .await;
    let text = next_text(&mut emails).await;
    assert!(
        text.starts_with("Bonjour Ana,\n\nNous avons") && text.contains(SITE),
        "{text}"
    );
    assert_eq!(stranger.open(email::link(&text)).await.page().0, 200);

    let reset = ResetFactorsRequest {
        account: "accounts/login:ana".to_owned(),
        request_id: request_id(),
        reinvite: false,
    };
    FactorsClient::new(testbed.admin.clone())
        .reset_factors(reset)
        .await
        .expect("reset");
    let text = next_text(&mut emails).await;
    assert!(
        text.contains("Un administrateur a supprimé") && text.contains(SITE),
        "{text}"
    );

    testbed.set("ana", "mail", "lima@example.org").await;
    let text = next_text(&mut emails).await;
    assert!(
        text.contains("Votre adresse e-mail a été modifiée\n"),
        "{text}"
    );
    assert!(
        text.contains(SITE) && !text.contains(['\u{2068}', '\u{2069}']),
        "{text}"
    );
}

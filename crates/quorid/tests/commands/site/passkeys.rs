//! Tests of users whose passkeys are lost, or belong to a former name.

use quorid_api::{AccountName, proto::ResetFactorsRequest};
use quorid_factors::TestAuthenticator;
use quorid_test_support::{
    ISSUER,
    app::text,
    browser::{Browser, PASSWORD, between},
    http::Server,
};
use serde_json::json;

use super::words;
use crate::directory::{CliTestCluster, testbed};

const SET_PASSWORD: &str = "Set password and log in";

impl CliTestCluster {
    /// Creates a user who chooses a passkey at her first link. Returns the passkey, and the page
    /// after it.
    pub(crate) async fn add_user_with_passkey(
        &self,
        name: &str,
        options: &str,
    ) -> (TestAuthenticator, String) {
        self.succeed(&words(
            format!("create {name} Somebody {options}").trim_end(),
        ));
        self.choose_passkey(
            text(&self.json_of(&format!("password-link {name}")), "url"),
            name.as_bytes()[0],
        )
        .await
    }

    async fn choose_passkey(&self, link: &str, seed: u8) -> (TestAuthenticator, String) {
        let (at, mut browser) = (Server(&self.cluster, 0), Browser::default());
        let page = browser.open(at, path(link)).await;
        let mut device = TestAuthenticator::new([seed; 32]);
        let answer = device.register(
            ISSUER,
            &between(page.body(), "data-options=\"", "\"").replace("&#34;", "\""),
        );
        let page = page
            .map(|body| body.replace("<input type=\"hidden\" name=\"passkey\" value=\"\">", ""));
        let home = browser
            .press(at, &page, SET_PASSWORD, &[("passkey", &answer)])
            .await;
        assert!(browser.is_logged_in(at).await, "{home:?}");
        (device, home.into_body())
    }

    /// Sets a password by a link, as after an email for a forgotten one. Returns the next page.
    async fn set_password_by_link(&self, name: &str) -> String {
        let (at, mut browser) = (Server(&self.cluster, 0), Browser::default());
        let link = self.json_of(&format!("password-link {name}"));
        let page = browser.open(at, path(text(&link, "url"))).await;
        let next = browser
            .press(
                at,
                &page,
                SET_PASSWORD,
                &[("new-password", PASSWORD), ("again", PASSWORD)],
            )
            .await;
        assert!(!browser.is_logged_in(at).await);
        next.into_body()
    }
}

fn path(link: &str) -> &str {
    &link[link.find("/console/").expect("a link")..]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_passkey_has_a_way_back_that_a_link_alone_is_not() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.succeed(&words("sso modify --help-contact help@example.org"));
    let (mut lost, home) = directory.add_user_with_passkey("ana", "").await;
    assert!(home.contains("Add a backup login method"), "{home}");

    let page = directory.set_password_by_link("ana").await;
    assert!(!page.contains("name=\"code\""), "{page}");
    assert!(
        page.contains("Lost your passkey") && page.contains("mailto:help@example.org"),
        "{page}"
    );
    assert!(directory.passkey_suffices(Some("ana"), &mut lost).await);
    assert!(
        directory
            .errors_of("password-link ana")
            .1
            .contains("mfa reset ana --link")
    );

    let reset = directory.json_of("mfa reset ana --link");
    assert!(!directory.passkey_suffices(None, &mut lost).await);
    let page = Browser::default()
        .open(Server(&directory.cluster, 0), path(text(&reset, "url")))
        .await;
    assert!(page.body().contains(SET_PASSWORD), "{page:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_name_counts_whom_it_locks_out_and_invites_only_them_again() {
    let builder = testbed().servers(1).setting("access", "closed");
    let directory = CliTestCluster {
        cluster: builder.start().await.expect("a cluster"),
    };
    directory.set_up_sso();
    let (mut of_ana, _) = directory
        .add_user_with_passkey("ana", "--set mail=ana@example.org")
        .await;
    directory
        .add_user_with_passkey("ben", "--set mail=ben@example.org")
        .await;
    directory.set_password_by_link("ben").await;
    directory.add_user_with_passkey("cleo", "").await;
    directory
        .add_user_with_passkey("dora", "--set mail=dora@example.org")
        .await;
    directory.succeed(&words("disable dora"));
    directory.add_user("eva");
    directory
        .add_user_with_passkey("finn", "--set mail=finn@example.org")
        .await;
    directory.succeed(&words("modify finn --set expires=2020-01-01T00:00:00Z"));

    let rename = "sso init https://localhost --replace";
    assert_eq!(
        directory.json_of(&format!("{rename} --dry-run"))["locked_out"],
        json!(["ana", "ben", "cleo"])
    );
    assert_eq!(directory.json_of("sso show")["issuer"], ISSUER);
    let (exit, warnings) = directory.errors_of(rename);
    assert!(
        exit == Some(0) && warnings.contains("locks out 3 users: ana, ben, cleo"),
        "{warnings}"
    );
    assert!(
        directory
            .errors_of("sso reinvite --yes")
            .1
            .contains("need a mail server")
    );

    directory.succeed(&["sso", "init", ISSUER, "--replace"]);
    assert!(
        directory
            .errors_of("sso reinvite --yes")
            .1
            .contains("no users are locked out")
    );
    assert!(directory.passkey_suffices(None, &mut of_ana).await);

    directory.succeed(&words(rename));
    let email = directory.set_email().await;
    let (exit, errors) = directory.errors_of("sso reinvite --yes");
    assert_eq!(exit, Some(7), "{errors}");
    assert!(!directory.password_suffices("ben").await);
    assert!(directory.password_suffices("eva").await);
    for name in ["cleo", "dora", "finn"] {
        assert_eq!(
            directory.json_of(&format!("mfa list {name}"))["methods"][0]["host"],
            "id.example.org"
        );
    }
    email.wait_for(2).await;

    // Notices are sent in the order of their changes, so one about ben's password would precede
    // this one.
    directory.succeed(&words("modify dora --set mail=lima@example.org"));
    let emails = email.wait_for(4).await;
    let mut recipients: Vec<_> = emails.iter().map(|email| email.to.as_str()).collect();
    recipients.sort_unstable();
    assert_eq!(
        recipients,
        ["ana", "ben", "dora", "lima"].map(|name| format!("{name}@example.org"))
    );
    for moved in &emails[..2] {
        for part in [
            "Subject: Your localhost login has moved",
            "from id.example.org to localhost",
            "\nhttps://localhost/console/new-password/",
        ] {
            assert!(moved.text.contains(part), "{part} in {moved:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_of_passkeys_that_still_work_is_never_silent() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory
        .add_user_with_passkey("ana", "--set mail=ana@example.org")
        .await;
    directory.succeed(&words("sso init https://localhost --replace"));
    directory.succeed(&["sso", "init", ISSUER, "--replace"]);
    directory
        .add_user_with_passkey("ben", "--set mail=ben@example.org")
        .await;
    let email = directory.set_email().await;
    let client = directory.cluster.admin().expect("a client");
    for name in ["ana", "ben"] {
        let request = ResetFactorsRequest {
            account: AccountName::meant_by(name).to_string(),
            reinvite: true,
            ..ResetFactorsRequest::default()
        };
        let reset = client.call(request).await;
        assert!(reset.expect("reset").mail_sent, "{name}");
    }
    let emails = email.wait_for(2).await;
    assert!(
        emails
            .iter()
            .any(|email| email.text.contains("MFA methods were reset"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_invitations_are_resent_once_with_the_new_domain() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let email = directory.set_email().await;
    let invite = |name: &str| {
        directory.succeed(&words(&format!(
            "create {name} {name} --set mail={name}@example.org"
        )));
        directory.succeed(&["invitation", "send", name]);
    };
    invite("ana");
    invite("cancelled");
    directory.succeed(&words("invitation cancel cancelled"));

    let (_, preview) = directory.errors_of("sso init https://localhost --replace --dry-run");
    assert!(
        preview.contains("`quorid sso reinvite`: ana\n"),
        "{preview}"
    );
    directory.succeed(&words("sso init https://localhost --replace"));
    invite("later");
    assert_eq!(
        directory.json_of("sso reinvite --dry-run")["username"],
        "ana"
    );
    assert_eq!(
        directory.json_of("sso reinvite --yes"),
        json!({"username": "ana", "error": null})
    );
    let (_, note) = directory.errors_of("sso reinvite");
    assert!(
        note.contains("no invitations link to a previous domain"),
        "{note}"
    );

    let emails = email.wait_for(4).await;
    assert!(
        emails[2].text.contains("Subject: Set up your account"),
        "{emails:?}"
    );
    let resent = &emails[3];
    assert_eq!(resent.to, "ana@example.org");
    for part in [
        "has a new link",
        "\nhttps://localhost/console/new-password/",
    ] {
        assert!(resent.text.contains(part), "{part} in {resent:?}");
    }
}

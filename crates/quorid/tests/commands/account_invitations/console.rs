//! Invitations in the web console.

use quorid_test_support::{
    browser::{Browser, PASSWORD},
    http::{Response, Server},
    smtp::SmtpServer,
};

use super::{import, start, states, succeed};
use crate::directory::CliTestCluster;

const PAGE: &str = "/console/invitations";

/// Starts a cluster with the user manager `mona`, and with `xena`, who has no role.
async fn with_manager() -> (CliTestCluster, SmtpServer, Browser) {
    let (site, email) = start(1).await;
    for name in ["mona", "xena"] {
        site.succeed(&["create", name, &format!("--password={PASSWORD}")]);
    }
    succeed(&site, "group create managers --set role=user_manager");
    succeed(&site, "group add managers mona");
    let mut browser = Browser::default();
    browser.log_in(Server(&site.cluster, 0), "mona").await;
    (site, email, browser)
}

#[track_caller]
fn assert_has(page: &Response, text: &str) {
    assert!(page.body().contains(text), "no {text} in {page:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_invites_everybody_but_no_account_with_a_role_and_cancels() {
    let (site, email, mut browser) = with_manager().await;
    let at = Server(&site.cluster, 0);
    import(&site, (0..30).map(|i| format!("p{i}")));
    succeed(&site, "group add managers p0");
    let everybody = format!("{PAGE}?do=everybody");
    assert_has(&browser.open(at, PAGE).await, &everybody);
    let page = browser
        .open(at, &format!("{everybody}&confirmed=yes"))
        .await;
    assert_has(&page, "Skipped: has a role");
    assert_eq!(states(&site), [""; 0]);
    let page = browser.press(at, &page, "Send invitations", &[]).await;
    assert_has(&page, "29 invited. 1 skipped: has a role");
    assert_has(&page, "Next page");
    email.wait_for(29).await;

    // The button of a row also has the username, for screen readers.
    let page = page.map(|page| page.replacen(">Cancel<span", ">Cancel</button><span", 1));
    let page = browser.press(at, &page, "Cancel", &[]).await;
    assert_has(&page, "1 canceled.");
    let page = browser.open(at, &format!("{PAGE}?do=cancel")).await;
    let page = browser.press(at, &page, "Cancel invitations", &[]).await;
    assert_has(&page, "28 canceled.");
    assert_has(&page, "No pending invitations");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_and_selected_accounts_are_invited() {
    let (site, email, mut browser) = with_manager().await;
    let at = Server(&site.cluster, 0);
    let page = browser.open(at, "/console/accounts/new").await;
    let fields = [
        ("a-login_name", "ana"),
        ("a-real_name", "Ana"),
        ("a-mail", "ana@example.org"),
        ("invite", "yes"),
    ];
    let created = browser.press(at, &page, "Create", &fields).await;
    assert_has(&created, " to ana@example.org");
    assert_eq!(email.wait_for(1).await[0].to, "ana@example.org");

    import(&site, ["ben", "cleo", "dan"]);
    let id = |name| site.lookup(name)["id"].as_str().expect("an id").to_owned();
    let list = browser.open(at, "/console/accounts").await;
    let selected = [("do", "invite"), ("scope", "selected"), ("id", &id("ben"))];
    assert_has(
        &browser.press(at, &list, "Send invitation", &selected).await,
        "1 invited.",
    );
    let account = browser
        .open(at, &format!("/console/accounts/{}", id("cleo")))
        .await;
    let page = browser.press(at, &account, "Send invitation", &[]).await;
    assert_has(&page, " to cleo@example.org");
    let all = [("do", "invite"), ("scope", "all")];
    let page = browser.press(at, &list, "Send invitation", &all).await;
    let page = browser.press(at, &page, "Send invitations", &[]).await;
    assert_has(
        &page,
        "1 invited. 2 skipped: can already log in. 3 skipped: already invited.",
    );
    assert_eq!(email.wait_for(4).await.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_a_role_neither_reads_nor_changes_invitations() {
    let (site, _email, _) = with_manager().await;
    let at = Server(&site.cluster, 0);
    import(&site, ["ana"]);
    succeed(&site, "invitation send ana");
    let mut browser = Browser::default();
    browser.log_in(at, "xena").await;
    assert_eq!(browser.open(at, PAGE).await.status(), 403);
    let account = format!(
        "/console/accounts/{}",
        site.lookup("ana")["id"].as_str().expect("an id")
    );
    let page = browser.open(at, &account).await;
    assert!(!page.body().contains("Sent to"), "{page:?}");
    for to in [PAGE.to_owned(), format!("{account}/invitation")] {
        // The form for the logout has a valid seal.
        let form = page
            .clone()
            .map(|page| page.replace("/console/logout", &to));
        let fields = [("do", "cancel"), ("confirmed", "yes")];
        assert_eq!(
            browser.press(at, &form, "Log out", &fields).await.status(),
            403
        );
    }
    assert_eq!(states(&site), ["ana sent"]);
}

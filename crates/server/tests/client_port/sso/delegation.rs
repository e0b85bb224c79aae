//! Tests of a delegated group in the portal: a request, its answer, the review, and their emails.

use std::time::Duration;

use quorid_api::proto::{
    AccessQuery, Attribute, ListAccessRequest, groups_client::GroupsClient,
    reports_client::ReportsClient,
};
use quorid_directory::Time;
use quorid_outbound::email::MailTlsMode;
use tokio::{sync::mpsc::UnboundedReceiver, time::timeout};

use super::{
    browser::{SsoTestBrowser, between},
    testbed::{ISSUER, SsoTestbed, create},
};
use crate::{console::email::with_email, permissions::group};

const REQUESTS: &str = "/console/requests";
const APPS: &str = "/console/apps";
const OFFERED: &str = "Apps you can request";
const DAY_S: u64 = 24 * 60 * 60;

/// Lets the group `writers`, which olga owns, open the app. Returns the path of its page.
pub(super) async fn delegate(testbed: &SsoTestbed) -> String {
    // The SMTP server defers the first email to this address.
    create(
        &testbed.admin,
        "person",
        "olga",
        &[("mail", "busy@example.org")],
    )
    .await;
    create(
        &testbed.admin,
        "person",
        "ben",
        &[("mail", "ben@example.org")],
    )
    .await;
    let settings = [
        ("owned_by", "olga"),
        ("opens_app", "gitea"),
        ("takes_requests", "true"),
        ("review_period", "90d"),
    ];
    let mut writers = group("writers", None);
    writers.group.as_mut().expect("a group").attributes = settings
        .map(|(name, value)| Attribute {
            name: name.to_owned(),
            values: vec![value.to_owned()],
        })
        .to_vec();
    let created = GroupsClient::new(testbed.admin.clone())
        .create_group(writers)
        .await;
    format!("{REQUESTS}/{}", created.expect("created").into_inner().id)
}

async fn visit(testbed: &SsoTestbed, name: &str, path: &str) -> (SsoTestBrowser, String) {
    let mut browser = testbed.browser();
    let (_, page) = browser.log_in(path, name).await.page();
    (browser, page)
}

async fn ask(browser: &mut SsoTestBrowser, form: &str, reason: &str) -> (u16, String) {
    let group = between(form, "<option value=\"", "\"")
        .or_else(|| between(form, "name=\"group\" value=\"", "\""))
        .expect("a group");
    browser
        .press(
            form,
            "Send the request",
            &[("group", &group), ("reason", reason)],
        )
        .await
        .page()
}

async fn expect_email(emails: &mut UnboundedReceiver<String>, parts: &[&str]) {
    let email = timeout(Duration::from_secs(120), emails.recv())
        .await
        .expect("in time")
        .expect("a mail");
    let email = email.replace("=\r\n", "");
    assert!(parts.iter().all(|part| email.contains(part)), "{email}");
}

/// The value of the first member's box.
fn first_member(page: &str) -> String {
    between(page, "name=\"id\" value=\"", "\"").expect("a member")
}

#[tokio::test]
async fn disabling_or_deleting_an_owner_warns_about_their_groups() {
    let testbed = SsoTestbed::start().await;
    delegate(&testbed).await;
    let (mut mona, _) = super::console::staff(&testbed, "mona", "user_manager").await;
    for (name, is_owner) in [("olga", true), ("ben", false)] {
        let path = super::console::path_of(&mut mona, "accounts", name).await;
        for action in ["disable", "delete"] {
            let (_, page) = mona.open(&format!("{path}/{action}")).await.page();
            assert_eq!(page.contains("owns writers"), is_owner, "{page}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_asks_the_owner_approves_and_the_review_renews_or_ends_it() {
    let (server, mut emails) = with_email(MailTlsMode::Implicit).await;
    let testbed = SsoTestbed::with(vec![server]).await;
    let review = delegate(&testbed).await;
    let app = testbed.gitea.authorization(&[]);

    let (mut ben, refusal) = visit(&testbed, "ben", &app).await;
    let (_, form) = ben.click(&refusal, "Request access").await.page();
    assert_eq!(ask(&mut ben, &form, "<b>docs").await.0, 200);
    assert_eq!(ben.open(&app).await.page().0, 403);
    expect_email(
        &mut emails,
        &[
            "To: busy@",
            "requested access to Gitea (writers)",
            "Access duration: ",
            &format!("{ISSUER}{REQUESTS}"),
        ],
    )
    .await;

    let (mut olga, page) = visit(&testbed, "olga", REQUESTS).await;
    assert!(
        page.contains("&#60;b&#62;docs") && !page.contains("<b>"),
        "{page}"
    );
    let (_, page) = olga.press(&page, "Approve", &[]).await.page();
    expect_email(
        &mut emails,
        &["To: ben@", "was approved", "Access expires: "],
    )
    .await;
    ben.open(&app).await.code();
    let lines = testbed.servers[0]
        .audit()
        .until(|line| line["action"] == "approve_request")
        .await;
    assert!(
        lines
            .iter()
            .any(|line| line["action"] == "request_membership" && line["reason"] == "<b>docs")
    );
    let (_, page) = olga
        .click(&page.replace("<bdi>", ""), "writers")
        .await
        .page();
    assert_eq!(
        olga.press(&page, "Add", &[("member", "ana")])
            .await
            .page()
            .0,
        200
    );

    testbed.pass_s(80 * DAY_S);
    expect_email(&mut emails, &["To: busy@", "expiring soon: 2\r", &review]).await;
    let (mut olga, page) = visit(&testbed, "olga", &review).await;
    let (_, page) = olga
        .press(
            &page,
            "Apply",
            &[("do", "renew"), ("id", &first_member(&page))],
        )
        .await
        .page();
    assert_eq!(page.matches("expires soon").count(), 1, "{page}");

    testbed.pass_s(11 * DAY_S);
    testbed.browser().log_in(&app, "ana").await.code();
    assert_eq!(testbed.browser().log_in(&app, "ben").await.page().0, 403);
}

/// The day on which ana had last opened the app, in a report about `time`.
async fn last_opened(testbed: &SsoTestbed, time: Time) -> Option<Time> {
    let mut query = AccessQuery {
        account: "accounts/login:ana".to_owned(),
        resource: "accounts/login:gitea".to_owned(),
        ..AccessQuery::default()
    };
    query.time.get_or_insert_default().seconds = (time.0 / 1_000).cast_signed();
    let request = ListAccessRequest {
        query: Some(query),
        ..ListAccessRequest::default()
    };
    let mut client = ReportsClient::new(testbed.admin.clone());
    let report = client.list_access(request).await.expect("a report");
    let day = report.into_inner().entries[0].last_opened_day?;
    Some(Time(day.seconds.cast_unsigned() * 1_000))
}

#[tokio::test(flavor = "multi_thread")]
async fn reviews_and_past_reports_show_the_last_use_of_an_app() {
    let testbed = SsoTestbed::start().await;
    let review = delegate(&testbed).await;
    let (mut olga, page) = visit(&testbed, "olga", &review).await;
    for member in ["ana", "ben"] {
        olga.press(&page, "Add", &[("member", member)]).await;
    }
    let now = || testbed.servers[0].server.service().time();
    let app = testbed.gitea.authorization(&[]);
    // Each login is early on a day of its own, and is followed by two days without one.
    testbed.pass_s(DAY_S - now().0 / 1_000 % DAY_S);
    let mut times = vec![(now(), None)];
    testbed.pass_s(60);
    for _ in 0..2 {
        let code = testbed.browser().log_in(&app, "ana").await.code();
        assert_eq!(testbed.gitea.redeem(testbed.http(), &code).await.0, 200);
        let day = now().day();
        testbed.pass_s(2 * DAY_S);
        times.push((now(), Some(day)));
        testbed.pass_s(DAY_S);
    }
    for &(time, expected) in &times {
        assert_eq!(last_opened(&testbed, time).await, expected, "at {time}");
    }

    let (_, page) = visit(&testbed, "olga", &review).await;
    let latest = times[2].1.expect("a day").to_string();
    let (latest, _) = latest.split_once('T').expect("a date");
    assert!(page.contains("Last used"), "{page}");
    assert_eq!(page.matches(latest).count(), 1, "only ana: {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_requests_an_app_and_both_sides_see_its_name_and_the_duration() {
    const NAMED: &str = "&#60;b&#62;Git (writers)";
    let testbed = SsoTestbed::start().await;
    delegate(&testbed).await;
    testbed.set("gitea", "app_name", "<b>Git").await;
    testbed
        .set("gitea", "app_address", "https://git.example.org")
        .await;

    let (mut ben, apps) = visit(&testbed, "ben", APPS).await;
    let (_, form) = ben
        .click(&apps.replace("<bdi>", ""), "Request access")
        .await
        .page();
    let (status, form) = ask(&mut ben, &form, " ").await;
    assert!(
        status >= 400 && form.contains("Request access to &#60;b&#62;Git"),
        "{form}"
    );
    let (_, sent) = ask(&mut ben, &form, "docs").await;
    let (_, apps) = ben.open(APPS).await.page();
    assert!(
        apps.contains(">waiting<") && !apps.contains("Request access"),
        "{apps}"
    );

    let (mut olga, waiting) = visit(&testbed, "olga", REQUESTS).await;
    for page in [&form, &sent, &waiting] {
        assert!(
            page.contains(NAMED) && page.contains(">90 days<") && !page.contains("<b>"),
            "{page}"
        );
    }
    olga.press(&waiting, "Approve", &[]).await;
    let (_, apps) = ben.open(APPS).await.page();
    assert!(
        apps.contains("href=\"https://git.example.org") && !apps.contains(OFFERED),
        "{apps}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn only_active_apps_of_requestable_groups_are_offered() {
    let testbed = SsoTestbed::start().await;
    delegate(&testbed).await;
    let (mut ben, apps) = visit(&testbed, "ben", APPS).await;
    assert!(!apps.contains(OFFERED), "an app without a URL: {apps}");
    testbed
        .set("gitea", "app_address", "https://git.example.org")
        .await;
    let (_, apps) = ben.open(APPS).await.page();
    let id = between(&apps, "requests?app=", "\"").expect("an offer");
    let form = format!("{REQUESTS}?app={id}");

    testbed.set("gitea", "disabled", "true").await;
    for path in [APPS, REQUESTS, &form] {
        let (status, page) = ben.open(path).await.page();
        assert!(status == 200 && !page.contains("Gitea"), "{page}");
    }

    let app = [
        ("redirect_uri", "https://hr.example.org/in"),
        ("app_address", "https://hr.example.org"),
    ];
    create(&testbed.admin, "service", "severance", &app).await;
    let mut hidden = group("board", None);
    hidden.group.as_mut().expect("a group").attributes = vec![Attribute {
        name: "opens_app".to_owned(),
        values: vec!["severance".to_owned()],
    }];
    let mut groups = GroupsClient::new(testbed.admin.clone());
    groups.create_group(hidden).await.expect("created");
    for path in [APPS, REQUESTS] {
        let (_, page) = ben.open(path).await.page();
        assert!(
            !page.contains("severance") && !page.contains(">board"),
            "{page}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn others_see_no_request_and_a_refusal_lasts() {
    let testbed = SsoTestbed::start().await;
    let review = delegate(&testbed).await;
    let (mut ben, form) = visit(&testbed, "ben", REQUESTS).await;
    for reason in [" ", "two\nlines", &"x".repeat(257)] {
        let (status, page) = ask(&mut ben, &form, reason).await;
        assert!(
            status >= 400 && page.contains("one line of up to 256"),
            "{page}"
        );
    }
    let (_, page) = ask(&mut ben, &form, "secret plans").await;
    assert_eq!(
        ben.press(&page, "Withdraw", &[("do", "approve")])
            .await
            .page()
            .0,
        403
    );
    let (mut ana, page) = visit(&testbed, "ana", REQUESTS).await;
    assert!(!page.contains("secret plans"), "{page}");
    assert_eq!(ana.open(&review).await.page().0, 404);

    let (mut olga, page) = visit(&testbed, "olga", REQUESTS).await;
    assert_eq!(olga.press(&page, "Deny", &[]).await.page().0, 200);
    assert_eq!(olga.press(&page, "Approve", &[]).await.page().0, 403);
    ben.languages = "de";
    let (_, page) = ask(&mut ben, &form, "please").await;
    assert!(
        page.contains("abgelehnt") && page.contains("schon beantragt"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewal_from_an_old_page_brings_nobody_back() {
    let testbed = SsoTestbed::start().await;
    let review = delegate(&testbed).await;
    let (mut olga, page) = visit(&testbed, "olga", &review).await;
    for (name, status) in [("nobody", 422), ("olga", 403), ("ben", 200)] {
        assert_eq!(
            olga.press(&page, "Add", &[("member", name)]).await.page().0,
            status
        );
    }
    assert_eq!(testbed.browser().log_in(&review, "ben").await.page().0, 403);
    let (_, old) = olga.open(&review).await.page();
    for (action, expected) in [("remove", 200), ("renew", 409)] {
        let (status, page) = olga
            .press(
                &old,
                "Apply",
                &[("do", action), ("id", &first_member(&old))],
            )
            .await
            .page();
        assert!(
            status == expected && page.contains("has no members"),
            "{page}"
        );
    }
}

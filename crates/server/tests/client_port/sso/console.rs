//! Tests of the console's pages for the help desk and admins, in a directory with single sign-on.

use quorid_api::proto::{
    ChangeMembersRequest, DeleteAccountRequest, PreviewAccessRequest, ResetFactorsRequest,
    ValidateRequest, factors_client::FactorsClient, reports_client::ReportsClient,
    validate_request,
};

use super::{
    browser::{SsoTestBrowser, between},
    factors::TestTotpApp,
    testbed::SsoTestbed,
};
use crate::support::accounts;

/// Logs in a new user who has this role, and returns her start page.
pub(super) async fn staff(
    testbed: &SsoTestbed,
    name: &str,
    role: &str,
) -> (SsoTestBrowser, String) {
    testbed.create_user(name).await;
    testbed.create_group(role, Some(role), name).await;
    let mut browser = testbed.browser();
    let (_, home) = browser.log_in("/console", name).await.page();
    (browser, home)
}

async fn open(browser: &mut SsoTestBrowser, path: &str) -> String {
    let (status, page) = browser.open(path).await.page();
    assert_eq!(status, 200, "{path}: {page}");
    page
}

/// Returns the path of an account's or a group's page. `kind` is `accounts` or `groups`.
pub(super) async fn path_of(browser: &mut SsoTestBrowser, kind: &str, name: &str) -> String {
    let list = open(browser, &format!("/console/{kind}?q={name}")).await;
    let (before, _) = list.split_once(&format!("\"><bdi>{name}<")).expect("a row");
    before.rsplit('"').next().expect("a link").to_owned()
}

fn title(page: &str) -> String {
    between(page, "<h1><bdi>", "<").expect("a title")
}

fn section(page: &str, title: &str) -> String {
    let found = between(page, &format!("<h2><bdi>{title}<"), "</section>");
    found.unwrap_or_else(|| panic!("no section {title} in {page}"))
}

#[tokio::test]
async fn each_role_has_its_start_page() {
    let testbed = SsoTestbed::start().await;
    testbed
        .set("gitea", "app_address", "https://git.example.org")
        .await;
    let home = open(&mut testbed.browser_of_ana().await, "/console").await;
    assert!(
        home.contains("class=\"tiles\"") && home.contains("Gitea"),
        "{home}"
    );

    for (name, role, has_charts, has_checklist) in [
        ("hedy", "help_desk", false, false),
        ("mona", "user_manager", true, false),
        ("opal", "operator", true, true),
    ] {
        let (_, home) = staff(&testbed, name, role).await;
        assert_eq!(title(&home), "Dashboard");
        assert_eq!(home.contains("Last 7 days"), has_charts, "{role}");
        assert_eq!(
            home.contains("/console/events?type=logins"),
            has_charts,
            "{role}"
        );
        assert_eq!(home.contains("Finish setup"), has_checklist, "{role}");
    }
}

#[tokio::test]
async fn the_dashboard_counts_failures_and_names_what_is_missing() {
    let testbed = SsoTestbed::start().await;
    let mut guesser = testbed.browser();
    let login = open(&mut guesser, "/console").await;
    guesser
        .press(&login, "Log in", &[("name", "ana"), ("password", "wrong")])
        .await;

    let (_, home) = staff(&testbed, "opal", "operator").await;

    assert!(home.contains("<strong>1 successful, 1 failed<"), "{home}");
    assert!(home.contains("Running, without redundancy"), "{home}");
    let checklist = section(&home, "Needs attention") + &section(&home, "Finish setup");
    for (check, is_open) in [
        ("Email", true),
        ("Backups", true),
        ("Quorum", true),
        ("Admin recovery", true),
        ("Users", false),
        ("First app", false),
    ] {
        let title = format!("<strong><bdi>{check}<");
        assert_eq!(checklist.contains(&title), is_open, "{check}: {checklist}");
    }
    assert!(
        checklist.contains("Admins without a working recovery method: opal.<"),
        "{checklist}"
    );
}

#[tokio::test]
async fn the_help_desk_sees_why_a_login_failed_and_ends_all_sessions() {
    let testbed = SsoTestbed::start().await;
    let mut ana = testbed.browser_of_ana().await;
    let tokens = testbed.tokens(&testbed.gitea, &mut ana, &[]).await;
    let mut guesser = testbed.browser();
    let login = open(&mut guesser, "/console").await;
    guesser
        .press(&login, "Log in", &[("name", "ana"), ("password", "wrong")])
        .await;
    let (mut hedy, _) = staff(&testbed, "hedy", "help_desk").await;
    let path = path_of(&mut hedy, "accounts", "ana").await;

    let page = open(&mut hedy, &path).await;
    let logins = section(&page, "Recent logins");
    assert!(
        logins.contains("wrong password") && logins.contains("logged in"),
        "{logins}"
    );
    assert!(
        !page.contains("127.0.0.1"),
        "only operators see addresses: {page}"
    );
    assert!(section(&page, "Connected apps").contains("Gitea"));
    assert!(section(&page, "Sessions").contains("<tbody>"));
    assert_eq!(
        testbed.http().user_info(&tokens["access_token"]).await.0,
        200
    );

    let (_, page) = hedy.press(&page, "Revoke all sessions", &[]).await.page();
    assert!(!section(&page, "Sessions").contains("<tbody>"), "{page}");
    assert_eq!(title(&open(&mut ana, "/console").await), "Log in");
    assert_eq!(
        testbed.http().user_info(&tokens["access_token"]).await.0,
        401
    );
}

#[tokio::test]
async fn another_user_sees_no_logins_and_no_buttons() {
    let testbed = SsoTestbed::start().await;
    testbed.browser_of_ana().await;
    testbed.create_user("ben").await;
    let mut ben = testbed.browser();
    ben.log_in("/console", "ben").await;
    let path = path_of(&mut ben, "accounts", "ana").await;

    let page = open(&mut ben, &path).await;

    assert_eq!(title(&page), "Ana Lima");
    for hidden in [
        "Recent logins",
        "Login methods",
        "Connected apps",
        "ana@example.org",
        "class=\"links\"",
    ] {
        assert!(!page.contains(hidden), "{hidden} in {page}");
    }
}

#[tokio::test]
async fn buttons_disable_and_enable_an_account() {
    let testbed = SsoTestbed::start().await;
    let (mut mona, _) = staff(&testbed, "mona", "user_manager").await;
    let path = path_of(&mut mona, "accounts", "ana").await;
    let mut page = open(&mut mona, &format!("{path}/disable")).await;
    assert!(
        section(&page, "Effects on access").contains("gitea"),
        "{page}"
    );
    for (button, badge, is_let_in) in [
        ("Disable", "bad\">disabled", false),
        ("Enable", "good\">active", true),
    ] {
        (_, page) = mona.press(&page, button, &[]).await.page();
        assert!(page.contains(badge), "{page}");
        let (_, home) = testbed.browser().log_in("/console", "ana").await.page();
        assert_eq!(home.contains("/console/logout"), is_let_in, "{home}");
    }
    assert!(section(&open(&mut mona, &path).await, "Recent logins").contains("disabled"));
}

#[tokio::test]
async fn an_offboarding_needs_attention_until_its_tasks_are_done() {
    let testbed = SsoTestbed::start().await;
    let (mut mona, home) = staff(&testbed, "mona", "user_manager").await;
    let (mut hedy, _) = staff(&testbed, "hedy", "help_desk").await;
    let path = path_of(&mut mona, "accounts", "ana").await;
    assert!(section(&home, "Needs attention").contains("Nothing needs"));
    assert_eq!(hedy.open(&format!("{path}/disable")).await.page().0, 403);

    testbed.set("ana", "disabled", "true").await;

    let task = "Offboarding of ana";
    assert!(open(&mut mona, "/console").await.contains(task));
    assert!(!open(&mut hedy, "/console").await.contains(task));
    let mut page = open(&mut mona, &path).await;
    for warning in ["2 applications may still", "1 application may still"] {
        assert!(page.contains(warning), "{page}");
        (_, page) = mona.press(&page, "Mark as done", &[]).await.page();
        assert!(
            page.contains("data-tab=\"apps\">"),
            "the tab stays open: {page}"
        );
    }
    assert!(!page.contains("may still have"), "{page}");
    assert!(!open(&mut mona, "/console").await.contains(task));

    // A user who returns and leaves again has new tasks.
    for (disabled, is_open) in [("false", false), ("true", true), ("false", false)] {
        testbed.set("ana", "disabled", disabled).await;
        assert_eq!(open(&mut mona, "/console").await.contains(task), is_open);
    }
}

#[tokio::test]
async fn offboardings_that_the_dashboard_does_not_name_are_one_link_away() {
    let testbed = SsoTestbed::start().await;
    let (mut mona, _) = staff(&testbed, "mona", "user_manager").await;
    let (mut hedy, _) = staff(&testbed, "hedy", "help_desk").await;
    let names = ["carl", "dora", "emil", "fay"];
    for name in names {
        let home = open(&mut mona, "/console").await;
        assert!(!home.contains("Earlier offboardings"), "{home}");
        testbed.create_user(name).await;
        testbed.set(name, "disabled", "true").await;
    }

    let home = open(&mut mona, "/console").await;
    let (_, page) = mona.click(&home, "Show all").await.page();

    assert!(names.iter().all(|name| page.contains(name)), "{page}");
    assert_eq!(hedy.open("/console/offboardings").await.page().0, 403);
}

#[tokio::test]
async fn a_preview_keeps_a_manual_member_that_a_source_removes() {
    let testbed = SsoTestbed::start().await;
    testbed.create_user("carl").await;
    testbed
        .create_group("support", Some("help_desk"), "carl")
        .await;
    for (source, losing) in [("", 1), ("import:hr", 0)] {
        let removal = ChangeMembersRequest {
            name: "groups/name:support".to_owned(),
            remove: vec!["accounts/login:carl".to_owned()],
            source: source.to_owned(),
            ..ChangeMembersRequest::default()
        };
        let request = PreviewAccessRequest {
            changes: vec![ValidateRequest {
                request: Some(validate_request::Request::ChangeMembers(removal)),
            }],
            accounts_max: 0,
        };
        let mut reports = ReportsClient::new(testbed.admin.clone());
        let effects = reports.preview_access(request).await.expect("a preview");
        assert_eq!(effects.into_inner().losing, losing, "{source}");
    }
}

#[tokio::test]
async fn a_preview_stops_counting_at_its_limit() {
    let testbed = SsoTestbed::start().await;
    for name in ["carl", "dora", "emil"] {
        testbed.create_user(name).await;
    }
    let deletion = DeleteAccountRequest {
        name: "accounts/login:gitea".to_owned(),
        ..DeleteAccountRequest::default()
    };
    let losing = async |accounts_max| {
        let request = PreviewAccessRequest {
            changes: vec![ValidateRequest {
                request: Some(validate_request::Request::DeleteAccount(deletion.clone())),
            }],
            accounts_max,
        };
        let mut reports = ReportsClient::new(testbed.admin.clone());
        let effects = reports.preview_access(request).await;
        let effects = effects.expect("a preview").into_inner();
        (effects.losing, effects.partial)
    };

    let (all, is_partial) = losing(0).await;

    assert!(all >= 4 && !is_partial, "{all}");
    assert_eq!(losing(all as u32).await, (all, false));
    assert_eq!(losing(1).await, (2, true));
}

#[tokio::test]
async fn mfa_coverage_follows_enrolments_resets_and_deletions() {
    let testbed = SsoTestbed::start().await;
    let (mut hedy, _) = staff(&testbed, "hedy", "help_desk").await;
    testbed.create_user("carl").await;
    testbed.create_user("dora").await;
    let mut coverage = async || {
        let page = open(&mut hedy, "/console").await;
        let figure =
            |name| between(&page, &format!("{name}</small> <strong>"), "<").expect("a figure");
        let users: usize = figure("Users").parse().expect("a number");
        (users, figure("Users with MFA"))
    };
    let (users, none) = coverage().await;
    assert_eq!(none, "0%");
    let share = |part: usize, users: usize| (users, format!("{}%", part * 100 / users));

    for name in ["carl", "dora"] {
        let mut browser = testbed.browser();
        browser.log_in("/console", name).await.page();
        TestTotpApp::add(&testbed, &mut browser, "/console/factors/totp").await;
    }
    assert_eq!(coverage().await, share(2, users));

    let reset = ResetFactorsRequest {
        account: "accounts/login:carl".to_owned(),
        ..ResetFactorsRequest::default()
    };
    let mut factors = FactorsClient::new(testbed.admin.clone());
    factors.reset_factors(reset).await.expect("reset");
    assert_eq!(coverage().await, share(1, users));

    let delete = DeleteAccountRequest {
        name: "accounts/login:dora".to_owned(),
        ..DeleteAccountRequest::default()
    };
    let mut client = accounts(&testbed.admin);
    client.delete_account(delete).await.expect("deleted");
    assert_eq!(coverage().await, share(0, users - 1));
}

#[tokio::test]
async fn the_search_finds_applications_only_for_those_who_may_list_them() {
    let testbed = SsoTestbed::start().await;
    testbed.create_user("gitte").await;
    testbed.create_group("Digital", None, "gitte").await;
    for (name, role, finds_apps) in [("hedy", "help_desk", false), ("audrey", "auditor", true)] {
        let (mut browser, _) = staff(&testbed, name, role).await;
        let page = open(&mut browser, "/console/search?q=GIT").await;
        assert!(section(&page, "Users").contains(">gitte<"));
        assert!(section(&page, "Groups").contains(">Digital<"));
        assert_eq!(page.contains(">Gitea<"), finds_apps, "{page}");
        let page = open(&mut browser, "/console/search?q=%22%3E%3Cb%3E").await;
        assert!(
            page.contains("Nothing was found") && !page.contains("<b>"),
            "{page}"
        );
    }
}

#[tokio::test]
async fn boxes_change_only_what_was_touched() {
    let testbed = SsoTestbed::start().await;
    testbed.set("ana", "disabled", "false").await;
    testbed.create_group("desk", Some("help_desk"), "ana").await;
    let (mut opal, _) = staff(&testbed, "opal", "operator").await;
    let account = path_of(&mut opal, "accounts", "ana").await;
    let group = path_of(&mut opal, "groups", "desk").await;
    let cases: [(_, &[_], _); 6] = [
        (&account, &[], None),
        (
            &account,
            &[("a-disabled", "true")],
            Some("Disabled: true, before: false"),
        ),
        (&account, &[], Some("Disabled: no value, before: true")),
        (&group, &[("a-role", "help_desk")], None),
        (
            &group,
            &[("a-role", "reader"), ("a-role", "help_desk")],
            Some("Role: reader, help_desk, before: help_desk"),
        ),
        (&group, &[], Some("Role: no value")),
    ];
    for (path, ticked, change) in cases {
        let form = open(&mut opal, &format!("{path}/edit")).await;
        let (_, page) = opal.press(&form, "Save", ticked).await.page();
        assert_eq!(
            page.contains("role=\"status\""),
            change.is_some(),
            "{ticked:?}: {page}"
        );
        let history = open(&mut opal, &format!("{path}/history")).await;
        assert!(
            change.is_none_or(|change| history.contains(change)),
            "{change:?}: {history}"
        );
    }
}

#[tokio::test]
async fn a_role_is_given_to_a_new_group_and_taken_away() {
    let testbed = SsoTestbed::start().await;
    let (mut opal, _) = staff(&testbed, "opal", "operator").await;
    let mut ana = testbed.browser_of_ana().await;
    let roles = open(&mut opal, "/console/roles").await;
    assert!(!roles.contains("Remove role"), "the last operators keep it");

    let fields = [("role", "operator"), ("group", "Empty")];
    opal.press(&roles, "Assign role", &fields).await;
    let two = open(&mut opal, "/console/roles").await;
    let own = path_of(&mut opal, "groups", "operator").await;
    let own = [("remove", own.trim_start_matches("/console/groups/"))];
    assert_eq!(opal.press(&two, "Remove role", &own).await.page().0, 422);
    assert_eq!(opal.press(&two, "Remove role", &[]).await.page().0, 200);

    let fields = [("role", "user_manager"), ("group", "Personnel")];
    let (_, group) = opal.press(&roles, "Assign role", &fields).await.page();
    opal.press(&group, "Add", &[("add", "ana")]).await;
    assert_eq!(ana.open("/console/changes").await.page().0, 200);

    let roles = open(&mut opal, "/console/roles").await;
    assert!(section(&roles, "User manager").contains("Personnel"));
    opal.press(&roles, "Remove role", &[]).await;
    assert_eq!(ana.open("/console/changes").await.page().0, 403);
}

#[tokio::test]
async fn a_login_rule_names_whom_it_affects_before_it_holds() {
    let testbed = SsoTestbed::start().await;
    testbed.create_user("ben").await;
    testbed.create_group("staff", None, "ben").await;
    let (mut opal, _) = staff(&testbed, "opal", "operator").await;
    let must_add_factor = async || {
        let login = testbed
            .browser()
            .log_in(&testbed.gitea.authorization(&[]), "ben")
            .await;
        matches!(login, super::browser::TestBrowserRedirectEnd::Page { html, .. } if html.contains("/console/factors/totp"))
    };
    for (query, affected) in [
        ("scope=group&name=staff", &["ben"][..]),
        ("scope=app&name=gitea", &["ana", "ben", "opal"]),
    ] {
        let preview = open(&mut opal, &format!("/console/rules?{query}")).await;
        let users = section(&preview, "Affected users");
        let is_named = |name: &&str| users.contains(&format!("<bdi>{name}<"));
        assert_eq!(
            ["ana", "ben", "opal"]
                .into_iter()
                .filter(is_named)
                .collect::<Vec<_>>(),
            affected
        );
        assert!(!must_add_factor().await, "{query}");

        let (_, rules) = opal.press(&preview, "Require it", &[]).await.page();
        assert!(must_add_factor().await, "{query}");
        opal.press(&rules, "Remove", &[]).await;
    }
    assert!(!must_add_factor().await);
    let (status, _) = opal.open("/console/rules?scope=app&name=ana").await.page();
    assert_eq!(status, 404);

    let preview = open(&mut opal, "/console/rules?scope=roles").await;
    let (_, page) = opal.press(&preview, "Require it", &[]).await.page();
    assert!(
        page.contains("/console/factors/totp"),
        "it holds for the operator too: {page}"
    );
}

#[tokio::test]
async fn a_rule_for_everybody_holds_for_a_user_without_groups() {
    let testbed = SsoTestbed::start().await;
    let (mut opal, _) = staff(&testbed, "opal", "operator").await;
    let fresh = "/console/rules?scope=everybody&needs=fresh-login";
    assert_eq!(opal.open(fresh).await.page().0, 404);
    let preview = open(&mut opal, "/console/rules?scope=everybody").await;
    assert!(section(&preview, "Affected users").contains("<bdi>ana<"));

    opal.press(&preview, "Require it", &[]).await;

    let authorization = testbed.gitea.authorization(&[]);
    let (_, page) = testbed.browser().log_in(&authorization, "ana").await.page();
    assert!(page.contains("/console/factors/totp"), "{page}");
}

#[tokio::test]
async fn filters_find_a_change_behind_many_newer_ones() {
    let testbed = SsoTestbed::start().await;
    let (mut mona, _) = staff(&testbed, "mona", "user_manager").await;
    let path = path_of(&mut mona, "accounts", "ana").await;
    let form = open(&mut mona, &format!("{path}/edit")).await;
    mona.press(&form, "Save", &[("a-title", "Treasurer")]).await;
    testbed.pass_s(600);
    let between_both = testbed.servers[0].server.service().time();
    testbed.pass_s(1);
    for number in 0..45 {
        crate::changes::create_without_password(&testbed.admin, &format!("new{number}")).await;
    }
    let before = format!("before={between_both}");
    for (query, finds_title, finds_new) in [
        ("", false, true),
        ("by=mona", true, false),
        ("by=nobody", false, false),
        ("object=AN", true, false),
        ("kind=group", false, false),
        ("change=attributes", true, false),
        ("change=created&kind=person", false, true),
        (&before, true, false),
    ] {
        let page = open(&mut mona, &format!("/console/changes?{query}")).await;
        let found = (page.contains("Treasurer"), page.contains("new44"));
        assert_eq!(found, (finds_title, finds_new), "{query}");
    }
    let first = open(&mut mona, "/console/changes?kind=person").await;
    let older = between(&first, "href=\"/console/changes?", "\"").expect("a next page");
    let second = open(&mut mona, &format!("/console/changes?{older}")).await;
    assert!(
        first.contains(">new5<") && !second.contains(">new5<"),
        "{second}"
    );
    assert!(
        second.contains(">new4<") && second.contains("Treasurer"),
        "{second}"
    );
    assert!(
        !second.contains(">user_manager<"),
        "the filter stays: {second}"
    );
}

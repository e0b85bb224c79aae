//! Tests of the console's page *Events*, and of the logins on the pages of apps and users.

use quorid_api::proto::groups_client::GroupsClient;
use quorid_directory::FeatureLevel;
use quorid_runtime::access::AccessMode;

use super::{OWN, apps, header, log_in_as, page_with, status};
use crate::{
    permissions::{group, join, new_user},
    support::{TestServer, accounts, basic},
};

/// IP address of the tests' clients.
const ADDRESS: &str = "127.0.0.1";

/// Creates a user, gives them a role unless it is `None`, and returns their session cookie.
async fn log_in_new(server: &TestServer, name: &str, role: Option<&str>) -> String {
    let admin = server.connect_as_admin().await;
    let request = new_user(name, "secret");
    let created = accounts(&admin).create_account(request).await;
    created.expect("created");
    if let Some(role) = role {
        let mut groups = GroupsClient::new(admin);
        let group_name = format!("{role}s");
        let created = groups.create_group(group(&group_name, Some(role))).await;
        created.expect("created");
        let joined = groups.change_members(join(&group_name, name)).await;
        joined.expect("joined");
    }
    log_in_as(server, name, "secret").await.expect("logged in")
}

async fn search(server: &TestServer, cookie: &str, query: &str) -> String {
    let path = format!("/console/events?{query}");
    server.get_with(&path, &[cookie]).await
}

/// Number of events in the table of a page.
fn rows(page: &str) -> usize {
    page.matches("<td data-name=\"Event\">").count()
}

/// Returns the URL of the first link with this text.
fn link(page: &str, text: &str) -> Option<String> {
    let plain = page.replace("<bdi>", "");
    let (before, _) = plain.split_once(&format!("\">{text}<"))?;
    let (_, rest) = before.rsplit_once("href=\"")?;
    let url = rest.split('"').next()?;
    Some(url.replace("&#38;", "&").replace("&amp;", "&"))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_filter_narrows_the_events() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = log_in_new(&server, "opal", Some("operator")).await;
    log_in_new(&server, "ben", None).await;
    assert_eq!(log_in_as(&server, "ben", "wrong").await, None);
    let failures = "/console/events?user=ben&outcome=failure";
    page_with(&server, failures, &admin, "Reason: wrong password").await;
    let channel = server.connect_as_admin().await;
    crate::changes::set(&channel, "ben", "mail", "ben@example.org").await;

    for (query, expected) in [
        ("user=ben&type=login", 2),
        ("user=ben&type=logins&outcome=success", 1),
        ("user=ben&type=change", 2),
        ("user=ben%40example.org&type=login", 2),
        ("type=login&outcome=success", 2),
        ("user=ben&type=login&ip_address=127.0.0.1", 2),
        ("ip_address=192.0.2.7", 0),
        ("user=ben&type=login&from=2020-01-01&to=9999-12-31", 2),
        ("from=9000-01-01", 0),
        ("to=2020-01-01", 0),
    ] {
        let page = search(&server, &admin, query).await;
        assert_eq!(status(&page), "200", "{query}: {page}");
        assert_eq!(rows(&page), expected, "{query}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_link_to_their_user_and_their_change() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = log_in_new(&server, "opal", Some("operator")).await;
    log_in_new(&server, "ben", None).await;
    let page = search(&server, &admin, "user=ben").await;

    let url = link(&page, "ben").expect("a link to the user");
    let user = server.get_with(&url, &[&admin]).await;
    let back = link(&user, "Search all events");
    assert_eq!(back.as_deref(), Some("/console/events?user=ben"));

    let url = link(&page, "create account").expect("a link to the change");
    let changes = server.get_with(&url, &[&admin]).await;
    let first_row = changes.split("<tr>").nth(2).expect("a row");
    assert!(first_row.contains(">ben<"), "{changes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_input_is_kept_and_explained_at_its_field() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = log_in_new(&server, "opal", Some("operator")).await;
    for (field, value, others) in [
        ("user", "nobody", ""),
        ("user", "nobody@example.org", ""),
        ("user", "nobody", "&csv=yes"),
        ("app", "nothing", "&user=opal"),
        ("ip_address", "192.0.2", ""),
        ("from", "2026-02-30", ""),
        ("to", "2026-01-01", "&from=2026-01-02"),
    ] {
        let page = search(&server, &admin, &format!("{field}={value}{others}")).await;
        assert_eq!(status(&page), "422", "{page}");
        assert!(page.contains(&format!("id=\"{field}-error\"")), "{page}");
        assert_eq!(page.matches("aria-invalid").count(), 1, "{page}");
        assert!(page.contains(&format!("value=\"{value}\"")), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_and_the_export_have_each_match_once() {
    const GROUPS: usize = 85;
    let server = TestServer::start(AccessMode::Closed).await;
    let auditor = log_in_new(&server, "audrey", Some("auditor")).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    for number in 0..GROUPS {
        let request = group(&format!("team-{number}-x"), None);
        groups.create_group(request).await.expect("created");
    }

    let mut page = search(&server, &auditor, "type=change").await;
    let export = link(&page, "Export CSV").expect("a link");
    let mut pages = page.clone();
    while let Some(older) = link(&page, "Older events") {
        page = server.get_with(&older, &[&auditor]).await;
        pages += &page;
    }
    let file = server.get_with(&export, &[&auditor]).await;

    assert_eq!(header(&file, "content-type"), "text/csv; charset=utf-8");
    assert!(file.contains("\u{feff}id,time,type,"), "{file}");
    assert!(!file.contains(",login,"), "{file}");
    for number in 0..GROUPS {
        let name = format!("team-{number}-x");
        assert_eq!(pages.matches(&name).count(), 1, "{name} in {pages}");
        assert_eq!(file.matches(&name).count(), 1, "{name} in {file}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn markup_and_formulas_stay_text() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = log_in_new(&server, "opal", Some("operator")).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let created = groups.create_group(group("=1+1 <i>x", None)).await;
    created.expect("created");

    let page = search(&server, &admin, "").await;
    assert!(page.contains("=1+1 ") && !page.contains("<i>x"), "{page}");
    let file = search(&server, &admin, "csv=yes").await;
    assert!(file.contains(",'=1+1 <i>x,"), "{file}");
    let typed = search(&server, &admin, "user=%22%3E%3Ci%3Ey").await;
    assert_eq!(status(&typed), "422", "{typed}");
    assert!(!typed.contains("<i>y"), "{typed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn users_and_the_help_desk_cannot_search_or_export() {
    let server = TestServer::start(AccessMode::Closed).await;
    let user = log_in_new(&server, "ben", None).await;
    let help_desk = log_in_new(&server, "hedy", Some("help_desk")).await;
    for cookie in [&user, &help_desk] {
        for query in ["", "user=ben", "csv=yes", "user=ben&csv=yes"] {
            let page = search(&server, cookie, query).await;
            assert_eq!(status(&page), "403", "{query}: {page}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_admins_get_the_ip_addresses_of_others() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = log_in_new(&server, "opal", Some("operator")).await;
    let auditor = log_in_new(&server, "audrey", Some("auditor")).await;
    log_in_new(&server, "ben", None).await;

    for (cookie, is_admin) in [(&admin, true), (&auditor, false)] {
        let page = search(&server, cookie, "user=ben&type=login").await;
        assert_eq!(rows(&page), 1, "{page}");
        assert_eq!(page.contains(ADDRESS), is_admin, "{page}");
        assert_eq!(page.contains("name=\"ip_address\""), is_admin, "{page}");
        let file = search(&server, cookie, "user=ben&csv=yes").await;
        assert!(file.contains(",login,"), "{file}");
        assert_eq!(file.contains(ADDRESS), is_admin, "{file}");
        for query in ["ip_address=127.0.0.1", "ip_address=127.0.0.1&csv=yes"] {
            let found = search(&server, cookie, query).await;
            assert_eq!(status(&found), if is_admin { "200" } else { "403" });
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_shows_its_tokens_to_those_who_may_read_all_events() {
    let (server, admin, seal) = apps::start().await;
    let headers = [admin.as_str(), OWN];
    let api = "a-login_name=orders&a-api_address=https://api.example.org&scopes=read%3Dwriters";
    let form = format!("{api}&password=sesame&seal={seal}");
    server.post("/console/apps/new-api", &headers, &form).await;
    let machine = "a-login_name=robot&a-calls_api=orders&groups=writers";
    let form = format!("{machine}&password=sesame&seal={seal}");
    let created = server
        .post("/console/apps/new-machine", &headers, &form)
        .await;
    let secret = apps::copied(&created, "Client secret");
    let login = format!("Authorization: {}", basic(&format!("robot:{secret}")));
    let grant = "grant_type=client_credentials";
    let issued = server.post("/oauth2/token", &[&login], grant).await;
    assert_eq!(status(&issued), "200", "{issued}");

    let app = link(&created, "I have copied it").expect("a link to the app");
    let page = page_with(&server, &app, &admin, "token issued").await;
    let url = link(&page, "Search and export").expect("a link to the events");
    // The other event is the login with the client secret.
    assert_eq!(rows(&server.get_with(&url, &[&admin]).await), 2);

    let account = app.replace("/apps/", "/accounts/");
    for (name, role, expected) in [("audrey", "auditor", 2), ("hedy", "help_desk", 0)] {
        let cookie = log_in_new(&server, name, Some(role)).await;
        let page = server.get_with(&account, &[&cookie]).await;
        assert_eq!(status(&page), "200", "{page}");
        assert_eq!(rows(&page), expected, "{page}");
        assert_eq!(page.contains("/console/events?"), expected > 0, "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn before_the_upgrade_is_complete_the_page_says_when_events_begin() {
    let server = TestServer::start_at_level(FeatureLevel::OLDEST_SERVED).await;
    let auditor = log_in_new(&server, "audrey", Some("auditor")).await;
    let page = search(&server, &auditor, "").await;
    assert_eq!(status(&page), "200", "{page}");
    assert!(page.contains("feature level has risen to 16"), "{page}");
}

//! Tests of authorization in the web console, which must follow the same rules as the gRPC API.

use std::collections::BTreeMap;

use quorid_api::proto::{
    ListAccountsRequest, ListDeletedRequest, ListGroupsRequest, deleted_client::DeletedClient,
    deleted_object::Object, groups_client::GroupsClient,
};
use quorid_runtime::access::AccessMode;
use tonic::transport::Channel;

use super::{OWN, header, hidden, log_in_as, status};
use crate::{
    permissions::{CALLERS, READERS, fill, is_hidden, privacy::set_visible_attributes},
    support::{TestServer, accounts},
};

/// Requests to the web console: method, path, form, and the callers that are allowed. The letters
/// for callers are those of `CALLERS`. Admins with a certificate (`o`) are skipped, because the
/// console does not accept a certificate as a login.
const TABLE: &[(&str, &str, &str, &str)] = &[
    ("GET", "accounts", "", READERS),
    ("GET", "accounts/{otto}", "", READERS),
    (
        "POST",
        "accounts/new",
        "a-login_name=new{n}&a-real_name=New",
        "oOm",
    ),
    ("POST", "accounts/{otto}", "a-title=Boss+{n}", "oOm"),
    ("POST", "accounts/{rita}", "a-title=Boss+{n}", "oO"),
    (
        "POST",
        "accounts/{otto}/password",
        "new-password=secret{n}",
        "oOmh",
    ),
    ("POST", "accounts/{otto}/password-link", "", "oOmh"),
    ("POST", "accounts/{rita}/password-link", "", "oO"),
    ("GET", "accounts/{gitea}/tokens", "", "oOm"),
    ("POST", "accounts/{gitea}/tokens", "password=secret", "oOm"),
    ("POST", "accounts/{otto}/tokens", "password=secret", "oO"),
    ("GET", "accounts/{otto}/history", "", "oOm"),
    (
        "POST",
        "accounts/{doomed{n}}/groups",
        "add=doomed{n}",
        "oOm",
    ),
    ("POST", "accounts/{rita}/groups", "add=readers", "oO"),
    ("POST", "accounts/selection", "scope=all&do=export", "oOm"),
    (
        "POST",
        "accounts/selection",
        "scope=all&do=enable&list=q%3Dotto&confirmed=yes",
        "oOm",
    ),
    (
        "POST",
        "accounts/new",
        "kind=service&a-login_name=job{n}",
        "oOm",
    ),
    ("GET", "service-accounts", "", READERS),
    (
        "POST",
        "service-accounts/selection",
        "scope=all&do=export",
        "oOm",
    ),
    ("GET", "suggestions?kind=members&q=o", "", READERS),
    ("GET", "search?q=o", "", READERS),
    ("GET", "accounts/{otto}/disable", "", "oOm"),
    ("GET", "accounts/{rita}/disable", "", "oO"),
    ("GET", "account", "", READERS),
    ("GET", "account/edit", "", READERS),
    ("POST", "accounts/{otto}/sessions", "", "oOmh"),
    ("GET", "roles", "", "oO"),
    ("POST", "roles", "role=reader&group=roles+{n}", "oO"),
    ("GET", "rules?scope=roles", "", "oO"),
    ("POST", "rules", "scope=roles&waive=yes", "oO"),
    ("GET", "appearance", "", "oO"),
    ("GET", "mail", "", "oO"),
    ("POST", "mail", "to=ana@example.org", "oO"),
    ("GET", "sources", "", "oO"),
    ("GET", "new-source", "", "oO"),
    // A new source is paused, so nothing connects to this URL.
    (
        "POST",
        "new-source",
        "name=ad{n}&urls=ldaps://localhost:1&skip_test=yes&password=secret",
        "oO",
    ),
    ("GET", "sources/ad{n}", "", "oO"),
    ("POST", "sources/ad{n}", "do=pause", "oO"),
    ("GET", "sources/ad{n}/edit", "", "oO"),
    ("GET", "sources/ad{n}/sync", "", "oO"),
    ("GET", "sources/ad{n}/remove", "", "oO"),
    ("POST", "sources/ad{n}/remove", "password=secret", "oO"),
    ("GET", "access", "", READERS),
    ("GET", "requests", "", READERS),
    ("GET", "requests/{team}", "", "oOm"),
    ("POST", "requests/{team}", "do=add&member=otto", "oOm"),
    ("GET", "deliveries", "", "oO"),
    ("GET", "deliveries/new?protocol=scim", "", "oO"),
    ("GET", "deliveries/{hook}", "", "oO"),
    (
        "POST",
        "deliveries/{hook}",
        "protocol=webhook&do=pause",
        "oO",
    ),
    ("GET", "deliveries/{hook}/plan?protocol=webhook", "", "oO"),
    ("GET", "deliveries/{hook}/secret?protocol=webhook", "", "oO"),
    ("GET", "deliveries/{hook}/header", "", "oO"),
    ("GET", "accounts/{otto}/receipt", "", "oOm"),
    ("POST", "accounts/{otto}/receipt", "do=ask", "oOm"),
    ("GET", "providers", "", "oO"),
    ("GET", "links", "", READERS),
    (
        "POST",
        "accounts/{otto}/links",
        "provider=0199e0f2-7c3a-7b52-9a4e-0c5f3f1f2a10",
        "oOmh",
    ),
    (
        "POST",
        "accounts/{rita}/links",
        "provider=0199e0f2-7c3a-7b52-9a4e-0c5f3f1f2a10",
        "oOr",
    ),
    ("GET", "apps", "", READERS),
    ("GET", "apps/all", "", "oOm"),
    ("GET", "report", "", "oOm"),
    ("GET", "report?account=otto&csv=yes", "", "oOm"),
    ("GET", "events", "", "oOm"),
    ("GET", "events?user=otto&csv=yes", "", "oOm"),
    ("GET", "events?ip_address=192.0.2.7", "", "oO"),
    ("GET", "accounts/{otto}/delete", "", "oOm"),
    ("GET", "accounts/{rita}/delete", "", "oO"),
    ("GET", "apps/new", "", "oO"),
    (
        "POST",
        "apps/new",
        "access=all&a-login_name=app{n}&a-redirect_uri=https://app.example.org/{n}&password=secret",
        "oO",
    ),
    ("GET", "apps/new-api", "", "oO"),
    (
        "POST",
        "apps/new-api",
        "access=all&a-login_name=api{n}&a-api_address=https://api.example.org/{n}&password=secret",
        "oO",
    ),
    ("GET", "apps/new-machine", "", "oO"),
    (
        "POST",
        "apps/new-machine",
        "a-login_name=machine{n}&a-calls_api=api1&password=secret",
        "oO",
    ),
    ("GET", "apps/{gitea}", "", "oO"),
    ("GET", "apps/{gitea}/icon", "", "oO"),
    ("POST", "apps/{gitea}", "a-app_name=Gitea+{n}", "oO"),
    ("POST", "apps/{gitea}/groups", "add=team", "oO"),
    ("POST", "apps/{gitea}/secrets", "password=secret", "oO"),
    (
        "POST",
        "apps/{gitea}/redirect-uris",
        "add=https://git.example.org/{n}",
        "oO",
    ),
    (
        "POST",
        "apps/{gitea}/grants",
        "role=admin&role-group=doomed0",
        "oO",
    ),
    ("POST", "apps/{gitea}/preview", "person=xena", "oO"),
    ("GET", "groups", "", READERS),
    ("GET", "groups/{team}", "", READERS),
    ("POST", "groups/new", "a-group_name=new+{n}", "oOm"),
    ("POST", "groups/{team}", "a-description=Team+{n}", "oOm"),
    ("POST", "groups/{team}", "a-grants=gitea:role{n}", "oO"),
    ("POST", "groups/{readers}", "a-description=For+{n}", "oO"),
    (
        "POST",
        "groups/{team}/members",
        "add=account:doomed{n}",
        "oOm",
    ),
    (
        "POST",
        "groups/{readers}/members",
        "add=account:doomed{n}",
        "oO",
    ),
    ("POST", "groups/{doomed{n}}/delete", "", "oOm"),
    ("POST", "accounts/{doomed{n}}/delete", "", "oOm"),
    ("GET", "deleted", "", "oOm"),
    ("POST", "restore", "object=accounts/{gone{n}}", "oOm"),
    ("POST", "restore", "object=accounts/{reader{n}}", "oO"),
    ("GET", "changes", "", "oOm"),
    ("POST", "revert", "revision={purged{n}}", "oOm"),
    ("GET", "import", "", "oOm"),
    ("GET", "cluster", "", READERS),
    ("GET", "servers/n1/remove", "", "oO"),
    ("POST", "servers/n1/lead", "password=secret", "oO"),
    ("POST", "invite", "name=n9", "oO"),
    // This row comes last in the table, because a new password logs rita out of the console.
    (
        "POST",
        "accounts/{rita}/password",
        "new-password=secret",
        "oO",
    ),
];

/// Asks the server for all accounts and groups. Returns one map with the replacement of each
/// placeholder in `TABLE`, such as `accounts/{otto}`, and the etag of each object by its path.
async fn known(admin: &Channel) -> BTreeMap<String, String> {
    let (mut accounts, mut known) = (accounts(admin), BTreeMap::new());
    let listed = accounts.list_accounts(ListAccountsRequest::default()).await;
    let listed = listed.expect("listed").into_inner().accounts;
    let mut objects: Vec<_> = listed
        .into_iter()
        .map(|account| ("accounts", account.login_name, account.id, account.etag))
        .collect();
    let mut groups = GroupsClient::new(admin.clone());
    let listed = groups.list_groups(ListGroupsRequest::default()).await;
    let listed = listed.expect("listed").into_inner().groups.into_iter();
    objects.extend(listed.map(|group| ("groups", group.group_name, group.id, group.etag)));
    let mut deleted = DeletedClient::new(admin.clone());
    let listed = deleted.list_deleted(ListDeletedRequest::default()).await;
    for gone in listed.expect("listed").into_inner().objects {
        if let Some(Object::Account(account)) = gone.object {
            let revision = format!("revision={}", gone.revision);
            known.insert(format!("revision={{{}}}", account.login_name), revision);
            objects.push(("accounts", account.login_name, account.id, account.etag));
        }
    }
    let apps = objects.iter().filter(|(kind, ..)| *kind == "accounts");
    let apps: Vec<_> = apps
        .flat_map(|(_, name, id, version)| {
            ["apps", "deliveries"].map(|kind| (kind, name.clone(), id.clone(), version.clone()))
        })
        .collect();
    objects.extend(apps);
    for (kind, name, id, version) in objects {
        if kind == "groups" {
            known.insert(format!("requests/{{{name}}}"), format!("requests/{id}"));
        }
        let path = format!("{kind}/{id}");
        known.insert(path.clone(), version);
        known.insert(format!("{kind}/{{{name}}}"), path);
    }
    known
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_and_form_is_allowed_as_in_the_table() {
    for visible in ["all", "none"] {
        walk_table(visible).await;
    }
}

/// Sends each request of the table as each caller, with this value of the setting
/// `visible_attributes`.
async fn walk_table(visible: &str) {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    fill(&admin).await;
    set_visible_attributes(&admin, visible).await;
    for (number, (column, login)) in CALLERS.into_iter().enumerate().skip(1) {
        let (mut cookie, mut seal) = ("X-Nothing: said".to_owned(), String::new());
        if let Some((name, password)) = login.and_then(|login| login.split_once(':')) {
            let session = log_in_as(&server, name, password).await;
            cookie = session.expect("logged in");
            let page = server.get_with("/console", &[&cookie]).await;
            hidden(&page, "seal").clone_into(&mut seal);
        }
        let mut objects = known(&admin).await;
        for (method, path, form, may) in TABLE {
            let told = |text: &str| {
                let text = text.replace("{n}", &number.to_string());
                let mut names = objects.iter().filter(|(name, _)| name.contains('{'));
                let found = names.find(|(name, _)| text.contains(name.as_str()));
                found.map_or(text.clone(), |(name, path)| text.replace(name, path))
            };
            let is_hidden = is_hidden(path, column, visible);
            let (path, form) = (told(path), told(form));
            let answer = match *method {
                "GET" => {
                    let path = format!("/console/{path}");
                    server.get_with(&path, &[&cookie]).await
                }
                _ => {
                    let version = path.trim_end_matches("/delete");
                    let version = objects.get(version).map_or("", String::as_str);
                    let form = format!("{form}&seal={seal}&version={version}");
                    let path = format!("/console/{path}");
                    server.post(&path, &[&cookie, OWN], &form).await
                }
            };
            let to_login = header(&answer, "location").starts_with("/console/login");
            let expected = match (may.contains(column), *method) {
                (true, _) => ["200", "303"].contains(&status(&answer)) && !to_login,
                (false, "GET") if login.is_none() => to_login,
                (false, _) if is_hidden => ["403", "404"].contains(&status(&answer)),
                (false, _) => status(&answer) == "403",
            };
            assert!(expected, "{method} {path} {form} by {column}: {answer}");
            if *method != "GET" && may.contains(column) {
                objects = known(&admin).await;
            }
        }
    }
}

//! The rows that a request reads must not grow with the directory.

use std::{collections::BTreeMap, ops::Range};

use futures_util::{StreamExt as _, stream};
use ldap3_proto::proto::{LdapModifyType, LdapOp, LdapResultCode};
use quorid_api::proto::{
    ChangeMembersRequest, DeleteAccountRequest, DeleteGroupRequest, GetAccountRequest,
    GetGroupRequest, GetServerRequest, ListAccountsRequest, ListGroupsRequest,
    groups_client::GroupsClient,
};
use serde_json::json;

use super::{
    apis::{Apis, BILLING},
    browser::SsoTestBrowser,
    testbed::{SsoTestbed, create_secret, encoded},
};
use crate::{
    changes::create_without_password,
    ldap::client::LdapTestClient,
    permissions::{group, join},
    support::{LDAP_BASE, accounts, basic, cluster},
};

/// Numbers of users, each with a group of their own. The first is more than any page shows.
const SIZES: [usize; 2] = [210, 410];
/// Rows by which a request may differ without growing.
const TOLERANCE: u64 = 100;
/// Lists that take turns with other searches, because they sort all groups.
const SEARCHES: [&str; 2] = ["/console/groups", "/scim/v2/Groups"];
/// Reports about everybody: who has access, and who would lose an app that is open to all.
const REPORTS: [&str; 2] = ["/console/report", "/console/apps/{id}/delete"];
/// Shows up to 100 departures, and this test adds departures as it goes.
const OFFBOARDINGS: &str = "/console/offboardings";
/// Reads below `/api/v1` that return one object, or one page of a list.
const JSON_READS: [&str; 14] = [
    "/users?limit=10",
    "/users/p1",
    "/users/p1/access",
    "/users/p1/changes",
    "/users/p1/mfa",
    "/users/p1/sessions",
    "/users/p1/tokens",
    "/groups?limit=10",
    "/groups/team",
    "/groups/team/members",
    "/apps/gitea",
    "/apps/gitea/secrets",
    "/changes?limit=10",
    "/settings",
];

/// The fewest rows that each request has read. The leader's own tasks can only add to them.
#[derive(Default)]
struct Costs(BTreeMap<String, u64>);

impl Costs {
    async fn count<T>(
        &mut self,
        testbed: &SsoTestbed,
        name: &str,
        request: impl Future<Output = T>,
    ) -> T {
        let service = testbed.servers[0].server.service();
        let rows = || service.cluster().status().expect("a status").rows_read;
        let before = rows();
        let result = Box::pin(request).await;
        let read = rows() - before;
        let fewest = self.0.entry(name.to_owned()).or_insert(read);
        *fewest = read.min(*fewest);
        result
    }

    fn grown_since(&self, earlier: &Self) -> Vec<String> {
        let grown = self
            .0
            .iter()
            .filter(|(name, rows)| **rows > earlier.0[*name] + TOLERANCE);
        grown
            .map(|(name, rows)| format!("{name}: {} rows, then {rows}", earlier.0[name]))
            .collect()
    }
}

async fn add_users(testbed: &SsoTestbed, numbers: Range<usize>) {
    let add = async |number| {
        let name = format!("p{number}");
        create_without_password(&testbed.admin, &name).await;
        testbed.create_group(&name, None, &name).await;
    };
    stream::iter(numbers).for_each_concurrent(16, add).await;
}

async fn id_of(testbed: &SsoTestbed, username: &str) -> String {
    let request = GetAccountRequest {
        name: format!("accounts/login:{username}"),
        with_groups: true,
        ..GetAccountRequest::default()
    };
    accounts(&testbed.admin)
        .get_account(request)
        .await
        .expect("found")
        .into_inner()
        .id
}

/// Asks for every route outside the JSON API that has the method `GET`, as an admin.
async fn count_routes(
    testbed: &SsoTestbed,
    browser: &SsoTestBrowser,
    team: &str,
    costs: &mut Costs,
) {
    let user = id_of(testbed, "p1").await;
    let app = id_of(testbed, "gitea").await;
    let cookie = browser.cookies();
    let login = basic("ana:sesame");
    let mut answered = 0;
    let routes = quorid_server::routes::all()
        .filter(|(method, route)| *method == "GET" && !route.starts_with("/api/"));
    for (_, route) in routes {
        let id = if route.to_lowercase().contains("groups") {
            team
        } else if route.contains("apps") {
            &app
        } else {
            &user
        };
        let path = route
            .replace("{id}", id)
            .replace("{name}", "s1")
            .replace("{code}", "none");
        let headers = if route.starts_with("/scim") {
            [("authorization", &*login)]
        } else {
            [("cookie", &*cookie)]
        };
        let response = costs
            .count(
                testbed,
                &route,
                testbed.http().send_once("GET", &path, &headers, ""),
            )
            .await;
        answered += usize::from(response.status().is_success());
    }
    assert!(
        answered > 60,
        "only {answered} routes were open to the operator"
    );
}

async fn count_json_reads(testbed: &SsoTestbed, costs: &mut Costs) {
    let login = basic("ana:sesame");
    let headers = [("authorization", &*login)];
    for path in JSON_READS.map(|path| format!("/api/v1{path}")) {
        let request = testbed.http().send_once("GET", &path, &headers, "");
        let response = costs.count(testbed, &path, request).await;
        assert_eq!(response.status(), 200, "{path}: {}", response.body());
    }
}

/// Takes a user and a group through their lives.
async fn count_commands(testbed: &SsoTestbed, name: &str, costs: &mut Costs) {
    let mut groups = GroupsClient::new(testbed.admin.clone());
    let mut users = accounts(&testbed.admin);
    costs
        .count(testbed, "create", testbed.create_user(name))
        .await;
    costs.count(testbed, "lookup", id_of(testbed, name)).await;
    costs
        .count(testbed, "modify", testbed.set(name, "title", "Engineer"))
        .await;
    let created = costs
        .count(
            testbed,
            "group create",
            groups.create_group(group(name, None)),
        )
        .await
        .expect("created");
    costs
        .count(
            testbed,
            "group add",
            groups.change_members(join(name, name)),
        )
        .await
        .expect("added");
    let mut browser = testbed.browser();
    costs
        .count(
            testbed,
            "login",
            browser.log_in(&testbed.cli.authorization(&[]), name),
        )
        .await
        .code();
    let tokens = costs
        .count(
            testbed,
            "open an app",
            testbed.tokens(&testbed.cli, &mut browser, &[]),
        )
        .await;
    let refresh = testbed
        .cli
        .refresh(testbed.http(), &tokens["refresh_token"]);
    assert_eq!(costs.count(testbed, "refresh", refresh).await.0, 200);
    let access = &tokens["access_token"];
    let user_info = testbed.http().user_info(access);
    assert_eq!(costs.count(testbed, "userinfo", user_info).await.0, 200);
    let form = encoded(&[("token", access.as_str().expect("a token"))]);
    let introspection = testbed
        .http()
        .post_as(&testbed.gitea, "/oauth2/introspect", &form);
    assert_eq!(
        costs.count(testbed, "introspection", introspection).await.0,
        200
    );
    let login = basic("ana:sesame");
    let headers = [
        ("authorization", &*login),
        ("content-type", "application/scim+json"),
    ];
    let user = json!({"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": format!("{name}-scim")}).to_string();
    let provisioning = testbed
        .http()
        .send_once("POST", "/scim/v2/Users", &headers, &user);
    assert_eq!(
        costs
            .count(testbed, "SCIM create", provisioning)
            .await
            .status(),
        201
    );
    for path in [
        "/scim/v2/Users?count=0",
        "/scim/v2/Users?filter=userName%20eq%20%22p1%22",
    ] {
        let list = testbed.http().send_once("GET", path, &headers, "");
        assert_eq!(costs.count(testbed, path, list).await.status(), 200);
    }
    costs
        .count(testbed, "secret", create_secret(&testbed.admin, "gitea"))
        .await;
    let page = ListAccountsRequest {
        page_size: 20,
        ..ListAccountsRequest::default()
    };
    costs
        .count(testbed, "get accounts", users.list_accounts(page))
        .await
        .expect("listed");
    let page = ListGroupsRequest {
        page_size: 20,
        ..ListGroupsRequest::default()
    };
    costs
        .count(testbed, "get groups", groups.list_groups(page))
        .await
        .expect("listed");
    costs
        .count(
            testbed,
            "status",
            cluster(&testbed.admin).get_server(GetServerRequest::default()),
        )
        .await
        .expect("a status");
    costs
        .count(testbed, "disable", testbed.set(name, "disabled", "true"))
        .await;
    let joined = join(name, name);
    let leave = ChangeMembersRequest {
        name: joined.name,
        remove: joined.add,
        ..ChangeMembersRequest::default()
    };
    costs
        .count(testbed, "group remove", groups.change_members(leave))
        .await
        .expect("removed");
    let delete = DeleteGroupRequest {
        name: created.into_inner().name,
        ..DeleteGroupRequest::default()
    };
    costs
        .count(testbed, "group delete", groups.delete_group(delete))
        .await
        .expect("deleted");
    let delete = DeleteAccountRequest {
        name: format!("accounts/login:{name}"),
        ..DeleteAccountRequest::default()
    };
    costs
        .count(testbed, "delete", users.delete_account(delete))
        .await
        .expect("deleted");
}

async fn count_ldap(testbed: &SsoTestbed, name: &str, costs: &mut Costs) {
    let mut client = LdapTestClient::admin(&testbed.servers[0]).await;
    let user = format!("uid={name},ou=people,{LDAP_BASE}");
    let team = format!("cn=p2,ou=groups,{LDAP_BASE}");
    let email = format!("{name}@example.org");
    let attributes = [
        ("objectClass", "inetOrgPerson"),
        ("cn", "Some One"),
        ("mail", &email),
    ];
    let added = costs.count(testbed, "LDAP add", client.add(&user, &attributes));
    assert_eq!(added.await, LdapResultCode::Success);
    let title = [(LdapModifyType::Replace, ("title", "Engineer"))];
    let modified = costs.count(testbed, "LDAP modify", client.modify(&user, &title));
    assert_eq!(modified.await, LdapResultCode::Success);
    let member = [(LdapModifyType::Add, ("member", &*user))];
    let joined = costs.count(testbed, "LDAP add member", client.modify(&team, &member));
    assert_eq!(joined.await, LdapResultCode::Success);
    for (search, filter, expected) in [
        ("LDAP uid", format!("(uid={name})"), name),
        ("LDAP mail", format!("(mail={email})"), name),
        ("LDAP member", format!("(member={user})"), "p2"),
        (
            "LDAP memberOf",
            format!("(memberOf={team})"),
            &format!("{name} p2"),
        ),
    ] {
        assert_eq!(
            costs.count(testbed, search, client.found(&filter)).await,
            expected
        );
    }
    let deleted = costs.count(testbed, "LDAP delete", client.ask(LdapOp::DelRequest(user)));
    assert_eq!(deleted.await.code, LdapResultCode::Success);
    let ana = format!("uid=ana,ou=people,{LDAP_BASE}");
    let bound = costs.count(testbed, "LDAP bind", client.bind(&ana, "sesame"));
    assert_eq!(bound.await, LdapResultCode::Success);
}

/// Sends the forms of the console that take a user and a group through their lives.
async fn count_forms(
    testbed: &SsoTestbed,
    browser: &mut SsoTestBrowser,
    name: &str,
    costs: &mut Costs,
) {
    let user = [("a-login_name", name), ("a-real_name", "Some One")];
    let mut press = async |path: &str, button: &str, fields: &[(&str, &str)]| {
        let (_, page) = browser.open(path).await.page();
        let form = format!(
            "form {button} of {}",
            path.split('/').nth(2).expect("a list")
        );
        let sent = costs.count(testbed, &form, browser.send_form(&page, button, fields));
        let response = sent.await;
        assert!(response.status().as_u16() < 400, "{form}: {response:?}");
    };
    press("/console/accounts/new", "Create", &user).await;
    let account = format!("/console/accounts/{}", id_of(testbed, name).await);
    press(
        &format!("{account}/edit"),
        "Save",
        &[("a-title", "Engineer")],
    )
    .await;
    let team = format!("{name}-team");
    press("/console/groups/new", "Create", &[("a-group_name", &team)]).await;
    let request = GetGroupRequest {
        name: join(&team, name).name,
        ..GetGroupRequest::default()
    };
    let group = GroupsClient::new(testbed.admin.clone())
        .get_group(request)
        .await;
    let group = format!(
        "/console/groups/{}",
        group.expect("created").into_inner().id
    );
    press(&group, "Add", &[("add", name)]).await;
    press(&format!("{account}/disable"), "Disable", &[]).await;
    press(&account, "Enable", &[]).await;
}

/// Logs in a new user, because the pages of the admin read each of her own sessions and grants.
async fn count_api_tokens(apis: &Apis, name: &str, costs: &mut Costs) {
    let billing = [("resource", BILLING)];
    let own = costs.count(apis, "client credentials", apis.machine_token(&billing));
    assert!(own.await["access_token"].is_string());
    apis.create_user(name).await;
    GroupsClient::new(apis.admin.clone())
        .change_members(join("readers", name))
        .await
        .expect("added");
    let mut browser = apis.browser();
    let authorization = apis.gitea.authorization(&[]);
    browser.log_in(&authorization, name).await.code();
    let scope = [("scope", "openid read")];
    let received = apis.tokens(&apis.gitea, &mut browser, &scope).await;
    let exchanged = costs.count(
        apis,
        "exchange",
        apis.exchange(&apis.orders, &received, &billing),
    );
    assert!(exchanged.await["access_token"].is_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_searches_read_more_rows_in_a_larger_directory() {
    let testbed = Apis::start().await;
    testbed
        .create_group("admins", Some("operator"), "ana")
        .await;
    let team = GroupsClient::new(testbed.admin.clone())
        .create_group(group("team", None))
        .await;
    let team = team.expect("created").into_inner().id;
    GroupsClient::new(testbed.admin.clone())
        .change_members(join("team", "ana"))
        .await
        .expect("added");
    let mut browser = testbed.browser_of_ana().await;
    let mut costs = [Costs::default(), Costs::default()];
    for (users, costs) in [0..SIZES[0], SIZES[0]..SIZES[1]]
        .into_iter()
        .zip(&mut costs)
    {
        add_users(&testbed, users.clone()).await;
        for round in 0..6 {
            count_commands(&testbed, &format!("x{}-{round}", users.end), costs).await;
        }
        for round in 0..3 {
            count_routes(&testbed, &browser, &team, costs).await;
            count_json_reads(&testbed, costs).await;
            count_ldap(&testbed, &format!("l{}-{round}", users.end), costs).await;
            count_forms(
                &testbed,
                &mut browser,
                &format!("f{}-{round}", users.end),
                costs,
            )
            .await;
            count_api_tokens(&testbed, &format!("t{}-{round}", users.end), costs).await;
        }
    }
    let [small, mut large] = costs;
    for route in SEARCHES.into_iter().chain(REPORTS).chain([OFFBOARDINGS]) {
        large.0.remove(route).expect("a route");
    }
    assert!(
        small.0["get accounts"] > small.0["/healthz"] + 20,
        "rows are counted"
    );
    assert_eq!(large.grown_since(&small), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_reads_no_grants_of_other_apps() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let mut costs = [Costs::default(), Costs::default()];
    for (others, costs) in [0, 60].into_iter().zip(&mut costs) {
        for _ in 0..others {
            testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
        }
        for _ in 0..3 {
            costs
                .count(
                    &testbed,
                    "open an app",
                    testbed.tokens(&testbed.cli, &mut browser, &[]),
                )
                .await;
            costs
                .count(
                    &testbed,
                    "login",
                    testbed
                        .browser()
                        .log_in(&testbed.cli.authorization(&[]), "ana"),
                )
                .await
                .code();
        }
    }
    assert_eq!(costs[1].grown_since(&costs[0]), [""; 0]);
}

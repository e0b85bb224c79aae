//! Frequent requests stay within a budget of rows and allocations. Unlike times, these do not
//! depend on the machine.
//!
//! A budget is about a tenth above the cost. Raise it only if the benchmarks show that the change
//! is worth it.

use std::{alloc::System, env, process::Command};

use futures_util::{StreamExt as _, stream};
use ldap3_proto::proto::{LdapOp, LdapResultCode, LdapSearchScope};
use quorid_api::proto::{
    Account, Attribute, CreateAccountRequest, CreateTokenRequest, groups_client::GroupsClient,
    tokens_client::TokensClient,
};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

use super::{
    apis::{Apis, BILLING},
    testbed::create,
};
use crate::{
    changes::create_without_password,
    ldap::client::{LdapTestClient, search},
    permissions::join,
    support::{LDAP_BASE, accounts},
};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const USERS: usize = 300;
/// Number of tries, of which the cheapest counts. The server's own tasks can only add to the cost.
const TRIES: usize = 20;

/// Filters as applications send them, with the number of results and the budgets of rows and
/// allocations. `BASE` is the base DN, and `PERSON` the condition for that class.
const SEARCHES: [(&str, &str, usize, u64, usize); 16] = [
    ("Keycloak: login", "(&(uid=user77)PERSON)", 1, 12, 400),
    (
        "Nextcloud: login",
        "(&(|PERSON)(|(uid=user77@example.org)(|(mailPrimaryAddress=user77@example.org)(mail=user77@example.org))))",
        1,
        13,
        460,
    ),
    (
        "login with cn",
        "(&PERSON(|(uid=user7)(mail=user7)(cn=user7)))",
        1,
        11,
        450,
    ),
    (
        "login within a group",
        "(&(memberOf=cn=staff,ou=groups,BASE)(|(uid=user77)(mail=user77)))",
        1,
        16,
        460,
    ),
    (
        "login within a department",
        "(&(departmentNumber=Sales)(|(uid=user77)(mail=user77)))",
        1,
        12,
        420,
    ),
    (
        "GitLab: user by email",
        "(|(|(mail=user77@example.org)(email=user77@example.org))(userPrincipalName=user77@example.org))",
        1,
        12,
        430,
    ),
    (
        "Nextcloud: picker",
        "(&(|PERSON)(displayName=*)(|(displayName=ünal177)(displayName=ünal177*)))",
        1,
        11,
        460,
    ),
    (
        "picker within a group",
        "(&(memberOf=cn=staff,ou=groups,BASE)(|(cn=*lima177*)(mail=*lima177*)))",
        1,
        15,
        510,
    ),
    (
        "Keycloak: two words",
        "(&(|(uid=ünal*)(mail=ünal*)(cn=ünal*)(sn=ünal*))(|(uid=lima177*)(mail=lima177*)(cn=lima177*)(sn=lima177*))PERSON)",
        1,
        11,
        750,
    ),
    (
        "Keycloak: users by name",
        "(&(|(uid=user1)(uid=user2)(uid=user3))PERSON)",
        3,
        16,
        560,
    ),
    (
        "Nextcloud: group picker",
        "(&(|(objectClass=groupOfNames))(|(cn=sta)(cn=sta*)))",
        1,
        15,
        430,
    ),
    (
        "groups of a user",
        "(&(member=uid=user77,ou=people,BASE)(objectClass=groupOfNames))",
        1,
        15,
        410,
    ),
    (
        "members of a group",
        "(&(memberOf=cn=staff,ou=groups,BASE)PERSON)",
        USERS,
        1003,
        17_780,
    ),
    (
        "Keycloak: incremental sync",
        "(&(|(createTimestamp>=20770101120000.0Z)(modifyTimestamp>=20770101120000.0Z))PERSON)",
        0,
        10,
        360,
    ),
    (
        "SSSD: incremental sync",
        "(&(objectClass=posixAccount)(uid=*)(uidNumber=*)(gidNumber=*)(entryUSN>=9000)(!(entryUSN=9000)))",
        0,
        10,
        370,
    ),
    (
        "SSSD: sudo rules",
        "(&(objectClass=sudoRole)(|(&(!(sudoHost=*))(cn=defaults))(sudoHost=ALL)))",
        0,
        10,
        380,
    ),
];

/// Returns a complaint if a request exceeds its budget. Allocations include those of the test's
/// client.
async fn check(
    apis: &Apis,
    name: &str,
    (rows_max, allocations_max): (u64, usize),
    mut request: impl AsyncFnMut(usize),
) -> Option<String> {
    let service = apis.servers[0].server.service();
    let rows = || service.cluster().status().expect("a status").rows_read;
    let allocations = || ALLOCATOR.stats().allocations + ALLOCATOR.stats().reallocations;
    let mut least = (u64::MAX, usize::MAX);
    for number in 0..TRIES {
        let (rows_before, allocations_before) = (rows(), allocations());
        Box::pin(request(number)).await;
        least.1 = least.1.min(allocations() - allocations_before);
        least.0 = least.0.min(rows() - rows_before);
    }
    let (rows, allocations) = least;
    assert!(rows > 0 && allocations > 0, "{name} is counted");
    (rows > rows_max || allocations > allocations_max).then(|| {
        format!("{name}: {rows} of {rows_max} rows, {allocations} of {allocations_max} allocations")
    })
}

async fn add_users(apis: &Apis) {
    let add = async |number| {
        let name = format!("user{number}");
        let attribute = |(name, value): (&str, String)| Attribute {
            name: name.to_owned(),
            values: vec![value],
        };
        let attributes = [
            ("mail", format!("{name}@example.org")),
            ("department", "Sales".to_owned()),
        ];
        let request = CreateAccountRequest {
            account: Some(Account {
                login_name: name.clone(),
                real_name: format!("Ünal{number} Lima{number}"),
                attributes: attributes.map(attribute).into(),
                ..Account::default()
            }),
            ..CreateAccountRequest::default()
        };
        let created = accounts(&apis.admin).create_account(request).await;
        created.expect("created");
        if number == 0 {
            return apis.create_group("staff", None, &name).await;
        }
        let mut groups = GroupsClient::new(apis.admin.clone());
        let joined = groups.change_members(join("staff", &name)).await;
        joined.expect("added");
    };
    add(0).await;
    stream::iter(1..USERS).for_each_concurrent(16, add).await;
}

/// Runs the test in a process of its own, because `cargo test` runs others beside it. Returns false
/// in that process.
fn has_passed_alone(test: &str) -> bool {
    const ALONE: &str = "QUORID_TEST_ALONE";
    if env::var_os(ALONE).is_some() {
        return false;
    }
    let mut command = Command::new(env::current_exe().expect("this program"));
    let output = command.args(["--exact", test]).env(ALONE, "1").output();
    let report = String::from_utf8_lossy(&output.expect("it ran").stdout).into_owned();
    assert!(report.contains(" 1 passed"), "{report}");
    true
}

#[tokio::test(flavor = "multi_thread")]
async fn frequent_requests_stay_within_their_budgets() {
    if has_passed_alone("sso::budgets::frequent_requests_stay_within_their_budgets") {
        return;
    }
    let apis = Apis::start().await;
    add_users(&apis).await;
    create(&apis.admin, "service", "wiki", &[]).await;
    let request = CreateTokenRequest {
        account: "accounts/login:wiki".to_owned(),
        scope: "read".to_owned(),
        ..CreateTokenRequest::default()
    };
    let token = TokensClient::new(apis.admin.clone())
        .create_token(request)
        .await;
    let token = token.expect("created").into_inner().text;
    let mut client = LdapTestClient::stranger(&apis.servers[0]).await;
    let wiki = format!("uid=wiki,ou=services,{LDAP_BASE}");
    assert_eq!(client.bind(&wiki, &token).await, LdapResultCode::Success);

    let mut complaints = Vec::new();
    for (name, filter, results, rows, allocations) in SEARCHES {
        let filter = filter.replace("BASE", LDAP_BASE);
        let filter = filter.replace("PERSON", "(objectClass=inetOrgPerson)");
        let request = search(
            LDAP_BASE,
            LdapSearchScope::Subtree,
            &filter,
            &["uid", "cn", "mail"],
        );
        let find = async |_| {
            let answer = client
                .ask_with(LdapOp::SearchRequest(request.clone()), Vec::new())
                .await;
            assert_eq!(answer.entries.len(), results, "{name}");
            assert_eq!(answer.result().code, LdapResultCode::Success, "{name}");
        };
        complaints.extend(check(&apis, name, (rows, allocations), find).await);
    }
    let issue = async |_| {
        let answer = apis.machine_token(&[("resource", BILLING)]).await;
        assert!(answer["access_token"].is_string(), "{answer}");
    };
    complaints.extend(check(&apis, "ES256 token", (12, 330), issue).await);
    let add = async |number| {
        create_without_password(&apis.admin, &format!("new{number}")).await;
    };
    complaints.extend(check(&apis, "create", (30, 580), add).await);
    assert!(complaints.is_empty(), "{}", complaints.join("\n"));
}

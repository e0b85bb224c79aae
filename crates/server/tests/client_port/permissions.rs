//! Tests the authorization of every API call for every type of caller, in a directory without
//! anonymous access.

mod asking;
mod auditors;
pub(crate) mod privacy;

use std::{collections::BTreeSet, fs};

use quorid_api::proto::{
    Account, Attribute, AttributeEdit, ChangeMembersRequest, CreateAccountRequest,
    CreateGroupRequest, DeleteAccountRequest, GetAccountRequest, Group, ListAccountsRequest,
    UpdateAccountRequest, attribute_edit::Action, groups_client::GroupsClient,
};
use quorid_runtime::access::AccessMode;
use tonic::{Code, Status, transport::Channel};

use self::asking::{AuthorizationTestGrpcClient, TestGrpcCallMode};
use crate::{
    last_logins::wait_for_logins,
    support::{TestServer, accounts, change_setting, refusal, with_login},
};

/// Types of callers in the tests of authorization: the letter in the tables, and the login if there
/// is one.
pub(crate) const CALLERS: [(char, Option<&str>); 7] = [
    ('o', None), // The caller `o` is an admin with a certificate.
    ('O', Some("opal:secret")),
    ('m', Some("mona:secret")),
    ('h', Some("hedy:secret")),
    ('r', Some("rita:secret")),
    ('x', Some("xena:secret")),
    ('a', None), // The caller `a` has neither a login nor a certificate.
];

const EVERYBODY: &str = "oOmhrxa";
pub(crate) const READERS: &str = "oOmhrx";

/// Calls of the gRPC API, and the letters of the callers that may make them. A call with a JSON
/// route needs no row, because `tests/rest/permissions.py` covers every route.
const TABLE: &[(&str, &str)] = &[
    ("GetAccount", READERS),
    ("ListAccounts", READERS),
    ("CreateAccount", "oOm"),
    ("UpdateAccount", "oOm"),
    ("UpdateAccount a password", "oOmh"),
    ("UpdateAccount of somebody with a role", "oO"),
    ("DeleteAccount", "oOm"),
    ("CheckPassword", EVERYBODY),
    ("GetGroup", READERS),
    ("ListGroups", READERS),
    ("CreateGroup", "oOm"),
    ("CreateGroup with a role", "oO"),
    ("UpdateGroup", "oOm"),
    ("UpdateGroup that has a role", "oO"),
    ("DeleteGroup", "oOm"),
    ("ChangeMembers", "oOm"),
    ("ChangeMembers of a group that has a role", "oO"),
    ("AddTimedMembers", "oOm"),
    ("AddTimedMembers to a group that has a role", "oO"),
    ("ListMembers", READERS),
    ("ListMemberships", READERS),
    ("RequestMembership", READERS),
    ("WithdrawRequest", READERS),
    ("AnswerRequest", "oOm"),
    ("AnswerRequest for a group that has a role", "oO"),
    ("ListMembershipRequests", READERS),
    ("ListAttributes", READERS),
    ("AddAttribute", "oO"),
    ("CreateToken", "oOm"),
    ("CreateToken for a person", "oO"),
    ("CreateToken as a client secret", "oO"),
    ("CreatePasswordLink", "oOmh"),
    ("CreatePasswordLink for somebody with a role", "oOr"),
    ("SendInvitations", "oOmh"),
    ("CancelInvitations", "oOmh"),
    ("ListInvitations", "oOmh"),
    ("ListTokens", "oOm"),
    ("ListTokens of oneself", READERS),
    ("RevokeTokens", "oOmh"),
    ("ListFactors", "oOmhr"),
    ("ListFactors of oneself", READERS),
    ("ResetFactors", "oOmh"),
    ("ResetFactors of somebody with a role", "oO"),
    ("ListLogins", "oOmh"),
    ("ListLogins of oneself", READERS),
    ("ListLogins of somebody with a role", "oOmr"),
    ("CountLogins", "oOm"),
    ("ListAllLogins", "oOm"),
    ("ListAccess", "oOm"),
    ("ListAccess of one account", "oOmh"),
    ("ListAccess of one account in the past", "oOm"),
    ("ListAccessChanges", "oOm"),
    ("PreviewAccess", "oOm"),
    ("ListChanges", "oOm"),
    ("GetChange", "oOm"),
    ("ListHistory", "oOm"),
    ("ListHistory of oneself", "oOmhrx"),
    ("WatchChanges", "oOm"),
    ("RevertChange", "oOm"),
    ("ListDeleted", "oOm"),
    ("Restore", "oOm"),
    ("Restore of somebody with a role", "oO"),
    ("Purge", "oO"),
    ("ListReservedNames", "oOm"),
    ("FreeName", "oO"),
    ("GetCluster", EVERYBODY),
    ("WatchCluster", EVERYBODY),
    ("GetServer", EVERYBODY),
    ("GetServer with the digest", "oO"),
    ("AddServer", "oO"),
    ("RemoveServer", "oO"),
    ("ReplaceServer", "oO"),
    ("MoveServer", "oO"),
    ("TransferLeadership", "oO"),
    ("GetSettings of the cluster", READERS),
    ("ChangeSettings of the cluster", "oO"),
    ("RevokeCertificates of the cluster", "oO"),
    ("ListRevocations of the cluster", "oO"),
    ("RaiseLevel of the Cluster", "oO"),
    ("Backup", "oO"),
    ("SendTestMail", "oO"),
    ("GetCertificates", "oO"),
    ("ChangeCertificates", "oO"),
    ("RunChecks", "oO"),
    ("ListSources", "oO"),
    ("SetSource", "oO"),
    ("RecordFileSync", "oO"),
    ("SyncSource", "oO"),
    ("RemoveSource", "oO"),
    ("ListReceivers", "oO"),
    ("ControlReceiver", "oO"),
    ("TestReceiver", "oO"),
    ("PreviewDeliveries", "oO"),
    ("GetReceipt", "oOm"),
    ("TickOff", "oOm"),
    ("ListDormantAccounts", "oOm"),
    ("GetSso", "oO"),
    ("ChangeSso", "oO"),
    ("PreviewClaims", "oO"),
    ("GetSite", "oO"),
    ("ChangeSite", "oO"),
    ("SaveProvider", "oO"),
    ("ImportCredentials", "oO"),
    ("ImportClientSecret", "oO"),
    ("Hold an invitation", "oO"),
    ("Take an invitation", EVERYBODY),
];

/// Whether a request of a table names a group that the setting `visible_attributes` hides from the
/// caller. Such a request may fail because the group is not found. The caller `x` is only in the
/// group `team`.
pub(crate) fn is_hidden(target: &str, caller: char, visible: &str) -> bool {
    (caller, visible) == ('x', "none")
        && target.to_lowercase().contains("groups")
        && !target.contains("team")
}

pub(crate) fn new_user(username: &str, password: &str) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: password.to_owned(),
        ..CreateAccountRequest::default()
    }
}

pub(crate) fn group(name: &str, role: Option<&str>) -> CreateGroupRequest {
    let role = role.map(|role| Attribute {
        name: "role".to_owned(),
        values: vec![role.to_owned()],
    });
    CreateGroupRequest {
        group: Some(Group {
            group_name: name.to_owned(),
            attributes: role.into_iter().collect(),
            ..Group::default()
        }),
        ..CreateGroupRequest::default()
    }
}

fn edit(attribute: &str, value: &str) -> Vec<AttributeEdit> {
    vec![AttributeEdit {
        attribute: attribute.to_owned(),
        action: Action::Replace.into(),
        values: vec![value.to_owned()],
    }]
}

pub(crate) fn join(group: &str, member: &str) -> ChangeMembersRequest {
    ChangeMembersRequest {
        name: format!("groups/name:{group}"),
        add: vec![format!("accounts/login:{member}")],
        ..ChangeMembersRequest::default()
    }
}

/// Creates accounts with and without roles for the tests of authorization. Each caller gets
/// separate objects to delete.
pub(crate) async fn fill(admin: &Channel) {
    let mut users = accounts(admin);
    let mut groups = GroupsClient::new(admin.clone());
    for name in ["opal", "mona", "hedy", "rita", "otto", "xena"] {
        let made = users.create_account(new_user(name, "secret")).await;
        made.expect("made");
    }
    let mut service = new_user("gitea", "");
    if let Some(account) = &mut service.account {
        account.kind = "service".to_owned();
        account.real_name.clear();
    }
    let mut hook = service.clone();
    if let Some(account) = &mut hook.account {
        "hook".clone_into(&mut account.login_name);
        // Without a secret, nothing is sent there.
        account.attributes = vec![Attribute {
            name: "webhook_address".to_owned(),
            values: vec!["https://audit.example.org/hook".to_owned()],
        }];
    }
    for service in [service, hook] {
        users.create_account(service).await.expect("made");
    }
    for (name, role) in [
        ("operators", Some("operator")),
        ("managers", Some("user_manager")),
        ("desk", Some("help_desk")),
        ("readers", Some("reader")),
        ("team", None),
    ] {
        groups.create_group(group(name, role)).await.expect("made");
    }
    for (group, member) in [
        ("operators", "opal"),
        ("managers", "mona"),
        ("desk", "hedy"),
        ("readers", "rita"),
        ("team", "xena"),
    ] {
        let joined = groups.change_members(join(group, member)).await;
        joined.expect("joined");
    }
    for number in 0..2 * CALLERS.len() {
        let doomed = format!("doomed{number}");
        let made = users.create_account(new_user(&doomed, "secret")).await;
        made.expect("made");
        let made = groups.create_group(group(&doomed, None)).await;
        made.expect("made");
        fill_deleted(admin, number).await;
    }
}

/// Adds an app, and a user with an open line for it.
async fn add_leaver(admin: &Channel) {
    let app = [
        ("redirect_uri", "https://forum.example.org/"),
        ("open_to", "everybody"),
    ];
    for (name, kind, attributes) in [
        ("forum", "service", &app[..]),
        ("left", "person", &[("disabled", "true")]),
    ] {
        let mut request = new_user(name, "");
        if let Some(account) = &mut request.account {
            kind.clone_into(&mut account.kind);
            let attributes = attributes.iter().map(|&(name, value)| Attribute {
                name: name.to_owned(),
                values: vec![value.to_owned()],
            });
            account.attributes = attributes.collect();
            if kind == "service" {
                account.real_name.clear();
            }
        }
        accounts(admin).create_account(request).await.expect("made");
    }
}

/// Creates deleted accounts, one of which had a role, and a reserved username, for the tests of
/// authorization.
async fn fill_deleted(admin: &Channel, number: usize) {
    let mut users = accounts(admin);
    let mut groups = GroupsClient::new(admin.clone());
    for name in ["purged", "gone", "reader", "former"] {
        let name = format!("{name}{number}");
        let made = users.create_account(new_user(&name, "secret")).await;
        made.expect("made");
    }
    let joined = groups.change_members(join("readers", &format!("reader{number}")));
    joined.await.expect("joined");
    for name in ["purged", "gone", "reader"] {
        let request = DeleteAccountRequest {
            name: format!("accounts/login:{name}{number}"),
            ..DeleteAccountRequest::default()
        };
        users.delete_account(request).await.expect("deleted");
    }
    let renamed = UpdateAccountRequest {
        account: Some(Account {
            name: format!("accounts/login:former{number}"),
            ..Account::default()
        }),
        edits: edit("login_name", &format!("renamed{number}")),
        ..UpdateAccountRequest::default()
    };
    users.update_account(renamed).await.expect("renamed");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_call_is_allowed_as_in_the_table() {
    let server = TestServer::start(AccessMode::Closed).await;
    let (admin, stranger) = (
        server.connect_as_admin().await,
        server.connect_without_certificate().await,
    );
    fill(&admin).await;
    add_leaver(&admin).await;
    // One of the calls sets up single sign-on.
    change_setting(&admin, "roles_need_second_factor", Some(0)).await;
    let mut audit = server.audit();
    audit.new_ones(&admin).await;
    let ways = [TestGrpcCallMode::Single, TestGrpcCallMode::Streamed].into_iter();
    let ways = ways.flat_map(|how| {
        let asking = CALLERS.into_iter();
        asking.map(move |(column, login)| (how, column, login))
    });
    for (what, may) in TABLE {
        for (number, (how, column, login)) in ways.clone().enumerate() {
            let channel = if column == 'o' { &admin } else { &stranger };
            let asking = AuthorizationTestGrpcClient {
                channel: channel.clone(),
                login,
                how,
                number,
            };
            let result = asking.call(what).await;
            let noted = audit.new_ones(&admin).await;
            let code = result.as_ref().err().map(Status::code);
            let refused = matches!(code, Some(Code::PermissionDenied | Code::Unauthenticated));
            assert_eq!(
                refused,
                !may.contains(column),
                "{what} by {column}: {result:?}"
            );
            // This server has no SMTP server.
            if *what == "SendInvitations" && code == Some(Code::FailedPrecondition) {
                continue;
            }
            // Nor has it an LDAP source.
            if *what == "SyncSource" && code == Some(Code::FailedPrecondition) {
                continue;
            }
            // The provider has no issuer, so that the server contacts none.
            if *what == "SaveProvider" && code == Some(Code::FailedPrecondition) {
                continue;
            }
            // A call that the caller is allowed to make succeeds, or fails only because its object
            // does not exist.
            let missing = matches!(code, Some(Code::NotFound | Code::AlreadyExists));
            assert!(
                refused || code.is_none() || missing,
                "{what} by {column}: {result:?}"
            );
            let reads = [
                "Count",
                "Get",
                "List",
                "Take",
                "Watch",
                "CheckPassword",
                "Preview",
                "TestReceiver",
                "RunChecks",
                // The requests of this test are empty.
                "ChangeCertificates",
                "ChangeSite",
            ];
            if !refused && !reads.iter().any(|call| what.starts_with(call)) {
                let change = noted.iter().filter(|line| line["action"] != "login");
                let outcomes: Vec<_> = change.map(|line| &line["outcome"]).collect();
                let expected = if missing { "rejected" } else { "done" };
                assert_eq!(outcomes, [expected], "{what} by {column}: {noted:?}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_callers_with_the_right_to_change_groups_learn_that_a_group_is_missing() {
    let server = TestServer::start(AccessMode::Closed).await;
    fill(&server.connect_as_admin().await).await;
    server.wait_for_first_admin().await;
    let stranger = server.connect_without_certificate().await;
    let mut groups = GroupsClient::new(stranger.clone());
    let nowhere = || join("nowhere", "otto");
    let by_manager = groups
        .change_members(with_login("mona:secret", nowhere()))
        .await;
    let (code, reason) = refusal(by_manager);
    assert_eq!((code, reason.as_str()), (Code::NotFound, "GROUP_NOT_FOUND"));
    let mut is_denied = async || {
        let request = with_login("xena:secret", nowhere());
        let status = groups.change_members(request).await.expect_err("refused");
        assert_eq!(status.code(), Code::PermissionDenied);
    };
    // An account's first login of the day is a change too.
    is_denied().await;
    wait_for_logins(&stranger, "mona rita xena").await;
    // The denied request is not proposed to the cluster.
    let before = server.entries_without_events().await;
    is_denied().await;
    assert_eq!(server.entries_without_events().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn validation_needs_the_permissions_of_the_change_and_changes_nothing() {
    let server = TestServer::start(AccessMode::Closed).await;
    let (admin, stranger) = (
        server.connect_as_admin().await,
        server.connect_without_certificate().await,
    );
    fill(&admin).await;
    server.wait_for_first_admin().await;
    let before = server.entries_without_events().await;
    let is_change = |what: &str| {
        let mut changes = ["CreateAccount", "UpdateAccount", "DeleteAccount"]
            .into_iter()
            .chain(["CreateGroup", "UpdateGroup", "DeleteGroup", "ChangeMembers"]);
        changes.any(|prefix| what.starts_with(prefix))
    };
    for (what, may) in TABLE.iter().filter(|(what, _)| is_change(what)) {
        for (number, (column, login)) in CALLERS.into_iter().enumerate() {
            let channel = if column == 'o' { &admin } else { &stranger };
            let asking = AuthorizationTestGrpcClient {
                channel: channel.clone(),
                login,
                how: TestGrpcCallMode::Validated,
                number,
            };
            let result = asking.call(what).await;
            let is_allowed = may.contains(column);
            assert_eq!(result.is_ok(), is_allowed, "{what} by {column}: {result:?}");
        }
    }
    assert_eq!(server.entries_without_events().await, before);
}

#[test]
fn the_table_has_every_call_without_a_json_route() {
    let listed: BTreeSet<_> = TABLE
        .iter()
        .filter_map(|(what, _)| what.split(' ').next())
        .collect();
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../api/proto/quorid/v1");
    let protos: String = fs::read_dir(folder)
        .expect("a folder")
        .map(|entry| fs::read_to_string(entry.expect("an entry").path()).expect("a file"))
        .collect();
    let mut calls = BTreeSet::new();
    for definition in protos.split("\n  rpc ").skip(1) {
        let (call, _) = definition.split_once('(').expect("a request");
        calls.insert(call);
        let has_route = definition.contains("option (http)");
        // Every caller can open an `Exchange` stream and call `Validate`. The requests inside them
        // are authorized like single calls, so they use the same rows of the table.
        let is_envelope = ["Exchange", "Validate"].contains(&call);
        assert!(
            has_route || is_envelope || listed.contains(call),
            "{call} has no row"
        );
    }
    assert_eq!(listed.difference(&calls).next(), None, "no such call");
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_attributes_are_shown_to_staff_and_to_the_account_itself() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    fill(&admin).await;
    let numbered = UpdateAccountRequest {
        account: Some(Account {
            name: "accounts/login:otto".to_owned(),
            ..Account::default()
        }),
        edits: edit("employee_number", "E17"),
        ..UpdateAccountRequest::default()
    };
    let changed = accounts(&admin).update_account(numbered).await;
    changed.expect("changed");
    let stranger = server.connect_without_certificate().await;
    for (login, number, address) in [
        (None, true, true),
        (Some("opal:secret"), true, true),
        (Some("mona:secret"), true, false),
        (Some("hedy:secret"), true, false),
        (Some("rita:secret"), true, false),
        (Some("otto:secret"), true, true),
        (Some("xena:secret"), false, false),
    ] {
        let channel = if login.is_none() { &admin } else { &stranger };
        let asking = AuthorizationTestGrpcClient {
            channel: channel.clone(),
            login,
            how: TestGrpcCallMode::Single,
            number: 0,
        };
        let get = GetAccountRequest {
            name: "accounts/login:otto".to_owned(),
            ..GetAccountRequest::default()
        };
        let otto = accounts(channel).get_account(asking.by(get)).await;
        let otto = otto.expect("read").into_inner();
        let seen = otto
            .attributes
            .iter()
            .any(|attribute| attribute.name == "employee_number");
        assert_eq!(seen, number, "{login:?}");
        assert_eq!(!otto.create_address.is_empty(), address, "{login:?}");
        assert_eq!(!otto.update_address.is_empty(), address, "{login:?}");
        for filter in ["employee_number=E17", "real_name=* and employee_number=E*"] {
            let list = ListAccountsRequest {
                filter: filter.to_owned(),
                ..ListAccountsRequest::default()
            };
            let found = accounts(channel).list_accounts(asking.by(list)).await;
            let found = found.expect("read").into_inner().accounts;
            assert_eq!(found.len(), usize::from(number), "{login:?} {filter}");
        }
    }
}

//! Tests of the audit log: which lines a client's request produces.

use std::time::Duration;

use quorid_api::proto::{
    Account, AttributeEdit, CheckPasswordRequest, CreateAccountRequest, CreateGroupRequest, Group,
    UpdateAccountRequest, attribute_edit::Action, groups_client::GroupsClient,
};
use quorid_runtime::access::AccessMode;
use serde_json::{Value, json};
use tonic::{Code, Request};

use crate::support::{AuditLogTestReader, TestServer, accounts, refusal, with_login};

fn new_user(username: &str, password: &str) -> CreateAccountRequest {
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

fn check(username: &str, password: &str) -> CheckPasswordRequest {
    CheckPasswordRequest {
        name: format!("accounts/login:{username}"),
        password: password.to_owned(),
        read: None,
    }
}

/// Removes or replaces the fields of an audit line that differ in each run, and checks that they
/// exist.
fn steady(mut line: Value) -> Value {
    let fields = line.as_object_mut().expect("an object");
    for field in ["time", "server"] {
        assert!(fields.remove(field).is_some(), "{field} in {fields:?}");
    }
    let address = fields.remove("address").expect("an address");
    assert!(
        address
            .as_str()
            .is_some_and(|text| text.starts_with("127.0.0.1:"))
    );
    assert_eq!(fields.remove("interface"), Some("api".into()));
    for field in ["id", "revision", "request_id"] {
        if let Some(value) = fields.get_mut(field) {
            *value = "some".into();
        }
    }
    if let Some(actor) = fields.get_mut("actor")
        && actor
            .as_str()
            .is_some_and(|text| text.starts_with("account "))
    {
        *actor = "account some".into();
    }
    line
}

/// Returns the next audit log line with this action. Only lines about logins may precede it.
async fn next(audit: &mut AuditLogTestReader, action: &str) -> Value {
    let mut lines = audit.until(|line| line["action"] == action).await;
    let line = lines.pop().expect("the one that was meant");
    assert!(
        lines.iter().all(|line| line["action"] == "login"),
        "{lines:?}"
    );
    steady(line)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_log_has_the_actor_the_request_and_its_outcome() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut audit = server.audit();
    let first = audit.until(|line| line["action"] == "start").await;
    assert_eq!(first.len(), 1, "{first:?}");
    let mut admin = accounts(&server.connect_as_admin().await);
    let stranger = server.connect_without_certificate().await;
    let mut anyone = accounts(&stranger);

    let made = admin.create_account(new_user("ana", "my own secret")).await;
    made.expect("made");
    let expected = json!({
        "action": "create", "outcome": "done", "actor": "operator root", "kind": "account",
        "id": "some", "display_name": "ana", "attributes": ["login_name", "real_name"],
        "password": "set", "revision": "some", "request_id": "some",
    });
    assert_eq!(next(&mut audit, "create").await, expected);

    for (password, outcome) in [("hidden guess", "refused"), ("my own secret", "done")] {
        let checked = anyone.check_password(check("ana", password)).await;
        assert_eq!(checked.is_ok(), outcome == "done");
        let mut expected = json!({
            "action": "login", "outcome": outcome, "kind": "account", "id": "some", "display_name": "ana",
            "method": "password",
        });
        if outcome == "refused" {
            expected["failure"] = "wrong_password".into();
            expected["reason"] = "wrong password".into();
        }
        assert_eq!(next(&mut audit, "login").await, expected);
    }

    // The password was typed into the field for the username.
    refusal(anyone.check_password(check("top-secret", "ana")).await);
    let expected = json!({
        "action": "login", "outcome": "refused", "method": "password", "failure": "unknown_user",
        "reason": "unknown user",
    });
    assert_eq!(next(&mut audit, "login").await, expected);

    let group = CreateGroupRequest {
        group: Some(Group {
            group_name: "friends".to_owned(),
            ..Group::default()
        }),
        ..CreateGroupRequest::default()
    };
    let mut groups = GroupsClient::new(stranger);
    let (code, _) = refusal(
        groups
            .create_group(with_login("ana:my own secret", group))
            .await,
    );
    assert_eq!(code, Code::PermissionDenied);
    let expected = json!({
        "action": "create", "outcome": "refused", "actor": "account some", "actor_login_name": "ana",
        "kind": "group", "display_name": "friends",
        "reason": "creating a group: this is for user managers and admins only",
    });
    assert_eq!(next(&mut audit, "create").await, expected);

    let titled = UpdateAccountRequest {
        account: Some(Account {
            name: "accounts/login:ana".to_owned(),
            ..Account::default()
        }),
        edits: vec![AttributeEdit {
            attribute: "phone".to_owned(),
            action: Action::Replace.into(),
            values: vec!["+43 1 234".to_owned()],
        }],
        new_password: "another secret".to_owned(),
        ..UpdateAccountRequest::default()
    };
    let changed = anyone
        .update_account(with_login("ana:my own secret", titled))
        .await;
    changed.expect("changed");
    let expected = json!({
        "action": "change", "outcome": "done", "actor": "account some", "actor_login_name": "ana",
        "kind": "account", "id": "some", "display_name": "ana", "attributes": ["phone"],
        "password": "set", "revision": "some", "request_id": "some",
    });
    assert_eq!(next(&mut audit, "change").await, expected);

    let text = std::fs::read_to_string(server.ca.dir.path().join("audit.log")).expect("a file");
    for secret in ["secret", "guess", "$argon2", "+43"] {
        assert!(!text.contains(secret), "{secret} is in the audit log");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_whose_client_gave_up_is_in_the_audit_log() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut audit = server.audit();
    let channel = server.connect_as_admin().await;
    let mut admin = accounts(&channel);
    // A fast disk can complete a change even before the shortest deadline, so the test tries up to
    // 1,000 changes.
    for number in 0..1000 {
        let name = format!("ana{number}");
        let mut create = Request::new(new_user(&name, ""));
        create.set_timeout(Duration::from_nanos(1));
        if admin.create_account(create).await.is_ok() {
            continue;
        }
        let lines = audit.new_ones(&channel).await;
        // If the deadline of a request ended before the request reached the directory, there is no
        // audit log line.
        let is_unknown =
            |line: &Value| line["display_name"] == name && line["outcome"] == "unknown";
        if lines.iter().any(is_unknown) {
            return;
        }
    }
    panic!("every change finished before its client's deadline");
}

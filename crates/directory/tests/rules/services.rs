//! Tests of the rules for service accounts, with which programs log in.

use crate::support::{
    CommandExecutingTestDirectory, account_id, admin, by_group_name, by_login, change, create,
    create_group, delete, logged_in, members, set, verifier,
};
use crate::tokens::ask_at;
use quorid_directory::{
    Action, FeatureLevel, ObjectKind, Operation, Principal, Rejection, Role, SchemaViolation,
    StateView as _, Time, authorize,
    provisioning::{Control, ControlRequest, Destination, Protocol, TargetId},
};

pub(crate) fn create_service(id: u8, name: &str) -> Operation {
    Operation::Create {
        id: account_id(id),
        kind: ObjectKind::Service,
        edits: vec![set("login_name", name)],
        verifier: Some(verifier("salt")),
        members: Vec::new(),
    }
}

#[test]
fn a_service_logs_in_and_shares_the_names_of_users() {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create(1, "ana")).expect("created");
    log.run(create_service(2, "gitea")).expect("created");
    let password = log.revision;
    for operation in [create(3, "gitea"), create_service(3, "ana")] {
        let taken = log.run(operation);
        assert!(
            matches!(taken, Err(Rejection::ValueTaken { .. })),
            "{taken:?}"
        );
    }
    let titled = log.run(change(by_login("gitea"), vec![set("title", "Boss")]));
    assert!(matches!(
        titled,
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::Kind,
            ..
        })
    ));
    log.run(create_group(11, "bots")).expect("created");
    log.run(members("bots", vec![by_login("gitea")], vec![]))
        .expect("a member");
    let itself = logged_in(2, password);
    let key = change(by_login("gitea"), vec![set("login_name", "forgejo")]);
    log.run_as(&itself, key).expect("a name of its own");
    log.directory.assert_invariants();
}

#[test]
fn only_user_managers_create_services_and_unauthenticated_clients_cannot_change_them() {
    let mut log = CommandExecutingTestDirectory::new();
    let refused = log.run_as(&Principal::Unauthenticated, create_service(2, "gitea"));
    let role = Role::UserManager;
    assert_eq!(
        refused,
        Err(Rejection::NotPermitted {
            attribute: None,
            role
        })
    );
    let unguarded = Operation::Create {
        id: account_id(2),
        kind: ObjectKind::Service,
        edits: vec![set("login_name", "gitea")],
        verifier: None,
        members: Vec::new(),
    };
    let made = log.run(unguarded).expect("created").object;
    let action = Action::Delete(&made);
    let Ok(may) = authorize(&log.directory, Time(0), &Principal::Unauthenticated, action);
    assert_eq!(
        may,
        Err(Rejection::NotPermitted {
            attribute: None,
            role
        })
    );
}

#[test]
fn a_target_keeps_its_credential_only_at_the_same_origin() {
    use Protocol::{Scim, Webhook};
    for (protocol, attribute, url, is_kept) in [
        (Scim, "scim_address", "https://wiki.example/v2", true),
        (Scim, "scim_address", "https://wiki.example:8443/in", false),
        (Scim, "scim_address", "https://other.example/in", false),
        (Scim, "scim_token_address", "https://other.example", false),
        (Scim, "webhook_address", "https://other.example", true),
        (Webhook, "webhook_address", "https://wiki.example", true),
        (Webhook, "webhook_address", "https://other.example", false),
    ] {
        let mut log = CommandExecutingTestDirectory::new();
        log.run(create_service(1, "wiki")).expect("created");
        let urls = ["scim_address", "webhook_address"];
        let edits = urls.map(|name| set(name, "https://wiki.example/in")).into();
        log.run(change(by_login("wiki"), edits)).expect("added");
        let control = Operation::ControlTarget(ControlRequest {
            app: by_login("wiki"),
            protocol,
            control: match protocol {
                Scim => Control::SetSecret(vec![1]),
                Webhook => Control::SetHeader(vec![1]),
            },
            destination: None,
        });
        ask_at(&mut log, 1, admin(), control).result.expect("set");

        let edits = vec![set(attribute, url)];
        log.run(change(by_login("wiki"), edits)).expect("moved");

        let app = account_id(1);
        let Ok(target) = log
            .directory
            .provisioning_target(&TargetId { app, protocol });
        let target = target.expect("it stays");
        let has_credential = !target.secrets.is_empty() || !target.header.is_empty();
        assert_eq!(has_credential, is_kept, "{attribute}={url}");
    }
}

#[test]
fn a_credential_is_stored_only_for_the_origin_that_the_admin_saw() {
    use Protocol::{Scim, Webhook};
    for (protocol, attribute, url, is_stored) in [
        (Scim, "scim_address", "https://wiki.example/v2", true),
        (Scim, "scim_address", "https://other.example/in", false),
        (Scim, "scim_token_address", "https://other.example", false),
        (Scim, "webhook_address", "https://other.example", true),
        (Webhook, "scim_token_address", "https://other.example", true),
        (Webhook, "webhook_address", "https://other.example", false),
    ] {
        let mut log = CommandExecutingTestDirectory::new();
        log.run(create_service(1, "wiki")).expect("created");
        let urls = ["scim_address", "webhook_address"];
        let edits = urls.map(|name| set(name, "https://wiki.example/in")).into();
        log.run(change(by_login("wiki"), edits)).expect("added");
        let edits = vec![set(attribute, url)];
        log.run(change(by_login("wiki"), edits)).expect("moved");
        let control = Operation::ControlTarget(ControlRequest {
            app: by_login("wiki"),
            protocol,
            control: match protocol {
                Scim => Control::SetSecret(vec![1]),
                Webhook => Control::SetHeader(vec![1]),
            },
            destination: Some(Destination {
                url: "https://wiki.example/in".to_owned(),
                token_url: String::new(),
            }),
        });
        assert_eq!(control.required_level(), Some(FeatureLevel::SAFE_DEFAULTS));

        let result = ask_at(&mut log, 1, admin(), control).result;

        let app = account_id(1);
        let expected = (!is_stored).then_some(Rejection::DestinationChanged { account: app });
        assert_eq!(result.err(), expected, "{attribute}={url}");
        let Ok(target) = log
            .directory
            .provisioning_target(&TargetId { app, protocol });
        let target = target.expect("it stays");
        let has_credential = !target.secrets.is_empty() || !target.header.is_empty();
        assert_eq!(has_credential, is_stored, "{attribute}={url}");
    }
}

#[test]
fn only_admins_change_an_app_that_gets_deliveries() {
    let mut log = CommandExecutingTestDirectory::new();
    for operation in [
        create_service(1, "manager"),
        create_service(2, "wiki"),
        change(
            by_login("wiki"),
            vec![set("scim_address", "https://wiki.example.org/scim")],
        ),
        create_group(3, "managers"),
        change(by_group_name("managers"), vec![set("role", "user_manager")]),
        members("managers", vec![by_login("manager")], vec![]),
    ] {
        log.run(operation).expect("done");
    }
    for principal in [logged_in(1, 1), logged_in(2, 2)] {
        for operation in [
            delete(by_login("wiki")),
            change(by_login("wiki"), vec![set("disabled", "true")]),
        ] {
            let refused = log.run_as(&principal, operation);
            assert!(
                matches!(refused, Err(Rejection::NotPermitted { .. })),
                "{refused:?}"
            );
        }
    }
}

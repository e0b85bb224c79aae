//! Tests of the decision about access, and of what apps and clients state.

use quorid_directory::{
    AttributeEdit, DirectoryObject, EditAction, FeatureLevel, LoginMethod, ObjectKind,
    ObjectView as _, Operation, Rejection, Revision, SchemaViolation, Time, TimedMembers,
    access::{self, Admission, Applicant, Refusal, Target},
    client::{self, Flow},
    object_at_version,
};

use crate::{
    levels::log_at,
    support::{
        CommandExecutingTestDirectory as Log, START, account_id, admin, by_group_name, by_login,
        change, create, create_group, create_with_password, delete, logged_in, members, number,
        rename, restore, set, value,
    },
    tokens::ask_at,
};

const ANA: u8 = 1;
const WIKI: u8 = 2;
const STAFF: u8 = 3;
const TEAM: u8 = 4;
const HOUR_MS: u64 = 3_600_000;
const APP: (&str, &str) = ("redirect_uri", "https://app.example.org/");
const PROVIDER: (&str, &str) = ("provider_issuer", "https://id.example.com");

pub(crate) fn service(id: u8, name: &str, attributes: &[(&str, &str)]) -> Operation {
    let edits = attributes.iter().map(|(name, value)| set(name, value));
    Operation::Create {
        id: account_id(id),
        kind: ObjectKind::Service,
        edits: edits.chain([set("login_name", name)]).collect(),
        verifier: None,
        members: Vec::new(),
    }
}

fn edit(name: &str, (attribute, text): (&str, &str)) -> Operation {
    change(by_login(name), vec![set(attribute, text)])
}

fn opens_wiki(group: &str) -> Operation {
    change(by_group_name(group), vec![set("opens_app", "wiki")])
}

fn opens_nothing(group: &str) -> Operation {
    change(
        by_group_name(group),
        vec![AttributeEdit {
            attribute: number("opens_app"),
            action: EditAction::Clear,
        }],
    )
}

fn run_all(log: &mut Log, operations: impl IntoIterator<Item = Operation>) {
    for operation in operations {
        let outcome = ask_at(log, 0, admin(), operation.clone());
        assert!(outcome.result.is_ok(), "{operation:?}: {outcome:?}");
    }
}

/// Ana is in no group. `staff` opens `wiki` since revision 5.
fn site(level: FeatureLevel) -> Log {
    let mut log = log_at(level);
    run_all(
        &mut log,
        [
            create_with_password(ANA, "ana", "x"),
            service(WIKI, "wiki", &[APP]),
            create_group(STAFF, "staff"),
            create_group(TEAM, "team"),
            opens_wiki("staff"),
        ],
    );
    log
}

fn object(log: &Log, id: u8) -> DirectoryObject {
    let Ok(object) = log.directory.object(&account_id(id));
    object.expect("stored")
}

fn ana_at_wiki(log: &Log, ms: u64) -> Result<Admission, Refusal> {
    let now = Time(START + ms);
    let Ok(ana) = Applicant::read(&log.directory, object(log, ANA), now);
    let target = Target::App {
        app: &object(log, WIKI),
        flow: Flow::AuthorizationCode,
        login: LoginMethod::Password,
    };
    let Ok(decision) = access::decide(&log.directory, &ana, target, now);
    decision
}

fn violation(log: &mut Log, operation: Operation) -> SchemaViolation {
    match log.run(operation) {
        Err(Rejection::SchemaViolation { violation, .. }) => violation,
        other => panic!("{other:?}"),
    }
}

#[test]
fn no_way_of_losing_the_last_group_opens_an_app() {
    let wiki = || by_login("wiki");
    for steps in [
        vec![opens_nothing("staff")],
        vec![Operation::Revert {
            revision: Revision(5),
        }],
        vec![delete(wiki()), opens_nothing("staff"), restore(wiki())],
        vec![
            delete(wiki()),
            delete(by_group_name("staff")),
            restore(wiki()),
        ],
    ] {
        for (level, is_open) in [(13, true), (14, false)] {
            let mut log = site(FeatureLevel(level));
            run_all(&mut log, steps.clone());
            assert_eq!(
                ana_at_wiki(&log, 0).is_ok(),
                is_open,
                "level {level}: {steps:?}"
            );
        }
    }
}

#[test]
fn no_edit_of_a_service_opens_it_to_everybody_unless_it_says_so() {
    let clear = |attribute| {
        let (attribute, action) = (number(attribute), EditAction::Clear);
        change(by_login("wiki"), vec![AttributeEdit { attribute, action }])
    };
    let wiki = |attributes: &[_]| service(WIKI, "wiki", attributes);
    let scoped_api = [("api_address", "urn:wiki"), ("api_scope", "read")];
    for (steps, is_open_at_16) in [
        (vec![wiki(&[APP])], false),
        (vec![wiki(&[]), edit("wiki", APP)], false),
        (vec![wiki(&scoped_api), edit("wiki", APP)], false),
        (vec![wiki(&scoped_api), clear("api_scope")], false),
        (
            vec![wiki(&[APP, ("open_to", "groups")]), clear("open_to")],
            false,
        ),
        (vec![wiki(&[APP, ("open_to", "everybody")])], true),
    ] {
        for (level, is_open) in [(15, true), (16, is_open_at_16)] {
            let mut log = log_at(FeatureLevel(level));
            run_all(&mut log, steps.clone());
            let open_to = access::open_to(&log.directory, &object(&log, WIKI));
            let is_everybody = open_to == Ok(access::OpenTo::Everybody);
            assert_eq!(is_everybody, is_open, "level {level}: {steps:?}");
        }
    }
}

#[test]
fn an_app_that_was_open_before_level_16_stays_open_when_it_is_edited() {
    let mut log = log_at(FeatureLevel(15));
    run_all(
        &mut log,
        [
            create_with_password(ANA, "ana", "x"),
            service(WIKI, "wiki", &[APP]),
            Operation::RaiseLevel {
                to: FeatureLevel(16),
            },
            edit("wiki", ("redirect_uri", "https://wiki.example.org/")),
        ],
    );
    assert!(ana_at_wiki(&log, 0).is_ok());
}

#[test]
fn the_history_of_an_app_leads_through_its_closing() {
    let mut log = site(FeatureLevel(15));
    let before = object(&log, WIKI);
    run_all(&mut log, [opens_nothing("staff")]);
    let after = object(&log, WIKI);
    assert_eq!(after.text(number("open_to")), "groups");
    assert_eq!(
        object_at_version(&log.directory, after, before.version),
        Ok(Some(before))
    );
}

#[test]
fn only_an_admin_opens_an_app_to_everybody_and_a_new_group_restricts_it_again() {
    let mut log = site(FeatureLevel::SUPPORTED);
    run_all(
        &mut log,
        [
            change(by_group_name("team"), vec![set("role", "user_manager")]),
            members("team", vec![by_login("ana")], vec![]),
        ],
    );
    let open = || edit("wiki", ("open_to", "everybody"));
    ask_at(&mut log, 0, logged_in(ANA, 1), opens_nothing("staff"))
        .result
        .expect("closed");
    let refused = ask_at(&mut log, 0, logged_in(ANA, 1), open()).result;
    assert!(
        matches!(refused, Err(Rejection::NotPermitted { .. })),
        "{refused:?}"
    );
    assert_eq!(ana_at_wiki(&log, 0), Err(Refusal::NotInGroup));
    run_all(&mut log, [open()]);
    assert!(ana_at_wiki(&log, 0).is_ok());
    run_all(&mut log, [opens_wiki("staff")]);
    assert_eq!(ana_at_wiki(&log, 0), Err(Refusal::NotInGroup));
}

#[test]
fn undoing_the_opening_to_everybody_closes_an_app_whose_groups_have_left() {
    let mut log = site(FeatureLevel::SUPPORTED);
    run_all(
        &mut log,
        [
            edit("wiki", ("open_to", "everybody")),
            opens_nothing("staff"),
        ],
    );
    assert!(ana_at_wiki(&log, 0).is_ok());
    let revision = Revision(6);
    run_all(&mut log, [Operation::Revert { revision }]);
    assert_eq!(ana_at_wiki(&log, 0), Err(Refusal::NotInGroup));
}

#[test]
fn an_admission_has_the_path_that_lasts_longest_and_ends_with_its_first_role() {
    let mut log = site(FeatureLevel::SUPPORTED);
    let add = |group, member, hours: u64| {
        Operation::AddTimedMembers(TimedMembers {
            group: by_group_name(group),
            expected_version: None,
            members: vec![member],
            duration_ms: Some(hours * HOUR_MS),
            expires: None,
            reason: String::new(),
        })
    };
    run_all(
        &mut log,
        [
            add("staff", by_login("ana"), 1),
            add("team", by_login("ana"), 3),
            add("staff", by_group_name("team"), 4),
            create_group(5, "editors"),
            change(by_group_name("editors"), vec![set("grants", "wiki:editor")]),
            add("editors", by_login("ana"), 2),
        ],
    );
    for (hours, roles, until_hours) in [(0, &["editor"][..], 2), (2, &[], 3)] {
        let admission = ana_at_wiki(&log, hours * HOUR_MS).expect("admitted");
        assert_eq!(admission.paths, [[TEAM, STAFF].map(account_id)]);
        assert_eq!(admission.roles, roles);
        assert_eq!(admission.until, Time(START + until_hours * HOUR_MS));
    }
    assert_eq!(ana_at_wiki(&log, 3 * HOUR_MS), Err(Refusal::NotInGroup));
}

#[test]
fn a_client_id_names_one_client() {
    let alias = |id| edit("notes", ("client_alias", id));
    for (steps, refused) in [
        (vec![], alias("wiki")),
        (vec![alias("shop")], service(9, "shop", &[APP])),
        (
            vec![alias("shop"), service(9, "shop", &[])],
            edit("shop", APP),
        ),
        (vec![alias("shop")], rename(by_login("wiki"), "shop")),
        (
            vec![delete(by_login("wiki")), alias("wiki")],
            restore(by_login("wiki")),
        ),
    ] {
        for level in [13, 14] {
            let mut log = site(FeatureLevel(level));
            run_all(&mut log, [service(8, "notes", &[APP])]);
            run_all(&mut log, steps.clone());
            let result = log.run(refused.clone());
            assert_eq!(
                matches!(result, Err(Rejection::ValueTaken { .. })),
                level == 14,
                "{refused:?}: {result:?}"
            );
        }
    }
}

#[test]
fn a_provider_is_no_client_but_older_mixtures_can_be_changed() {
    let mut log = site(FeatureLevel(13));
    run_all(
        &mut log,
        [
            service(8, "gitlab", &[PROVIDER]),
            service(9, "both", &[PROVIDER, APP, ("client_alias", "wiki")]),
            Operation::RaiseLevel {
                to: FeatureLevel(14),
            },
            edit("both", ("app_name", "Both")),
            edit("wiki", ("app_name", "Wiki")),
        ],
    );
    for refused in [
        edit("gitlab", APP),
        edit("gitlab", ("api_address", "https://api.example.org")),
        edit("gitlab", ("calls_api", "wiki")),
        edit("wiki", PROVIDER),
        service(10, "new", &[PROVIDER, APP]),
    ] {
        assert_eq!(
            violation(&mut log, refused),
            SchemaViolation::ProviderAndClient
        );
    }
}

#[test]
fn a_former_subject_is_not_the_id_of_another_account() {
    let mut log = site(FeatureLevel::SUPPORTED);
    let subject = ("former_subject", &*account_id(ANA).to_string());
    run_all(&mut log, [create(8, "ben")]);
    assert!(matches!(
        log.run(edit("ben", subject)),
        Err(Rejection::ValueTaken { .. })
    ));
    run_all(&mut log, [edit("ana", subject)]);
}

#[test]
fn a_client_has_the_flows_that_are_allowed_and_for_which_it_is_equipped() {
    use Flow::{AuthorizationCode, ClientCredentials, DeviceCode, RefreshToken};
    let calls = ("calls_api", "wiki");
    let document = ("client_alias", "https://agent.example.org/client.json");
    let only_itself = ("client_flow", "client_credentials");
    for (attributes, flows) in [
        (&[APP, calls][..], &[AuthorizationCode, RefreshToken][..]),
        (&[APP, ("client_flow", "device_code")], &[DeviceCode]),
        (&[APP, calls, document], &[AuthorizationCode, RefreshToken]),
        (&[APP, calls, document, only_itself], &[ClientCredentials]),
        (&[calls, document], &[ClientCredentials]),
        (&[APP, calls, only_itself, ("public_client", "true")], &[]),
    ] {
        let mut log = site(FeatureLevel::SUPPORTED);
        run_all(&mut log, [service(8, "client", attributes)]);
        assert_eq!(
            client::flows(&object(&log, 8), FeatureLevel::SUPPORTED).collect::<Vec<_>>(),
            flows,
            "{attributes:?}"
        );
    }
}

#[test]
fn removing_the_last_flow_does_not_allow_all() {
    let mut log = site(FeatureLevel::SUPPORTED);
    let narrow = edit("wiki", ("client_flow", "device_code"));
    run_all(&mut log, [narrow]);
    let removal = AttributeEdit {
        attribute: number("client_flow"),
        action: EditAction::Remove(vec![value("client_flow", "device_code")]),
    };
    assert_eq!(
        violation(&mut log, change(by_login("wiki"), vec![removal])),
        SchemaViolation::NoFlowLeft
    );
}

#[test]
fn a_new_url_needs_tls_unless_it_is_local_or_the_app_allows_plain_http() {
    let mut log = site(FeatureLevel(15));
    let stored = ("redirect_uri", "http://old.example.org/back");
    run_all(
        &mut log,
        [
            edit("wiki", stored),
            Operation::RaiseLevel {
                to: FeatureLevel::SAFE_DEFAULTS,
            },
        ],
    );
    run_all(&mut log, [edit("wiki", ("app_name", "Wiki"))]);
    for attribute in ["redirect_uri", "scim_address", "webhook_address"] {
        for url in [
            "http://wiki.example.org/",
            "HTTP://10.0.0.1/",
            "http://localhost.example.org/",
            "http://127.example.org/",
        ] {
            let refused = violation(&mut log, edit("wiki", (attribute, url)));
            assert_eq!(refused, SchemaViolation::PlainHttp, "{attribute} {url}");
        }
        for url in [
            "http://localhost:8080/",
            "http://127.0.0.2/",
            "http://[::1]:80/",
        ] {
            run_all(&mut log, [edit("wiki", (attribute, url))]);
        }
    }
    run_all(
        &mut log,
        [
            edit("wiki", ("allows_plain_http", "true")),
            edit("wiki", stored),
        ],
    );
}

#[test]
fn an_upgrade_keeps_client_credentials_only_for_an_app_in_a_group() {
    let mut log = site(FeatureLevel(15));
    let calls = ("calls_api", "wiki");
    run_all(
        &mut log,
        [
            service(8, "portal", &[APP, calls]),
            service(9, "shop", &[APP, calls]),
            service(10, "reports", &[calls]),
            create_group(11, "machines"),
            members("machines", vec![by_login("shop")], vec![]),
        ],
    );
    let Ok(narrowings) = client::narrowings(&log.directory);
    let flows = |name| {
        let found = narrowings
            .iter()
            .find(|narrowing| narrowing.app.username() == name);
        found.map(|narrowing| (&narrowing.kept_flows[..], &narrowing.lost_flows[..]))
    };
    let (device, alone) = (Flow::DeviceCode, Flow::ClientCredentials);
    assert_eq!(flows("portal"), Some((&[][..], &[device, alone][..])));
    assert_eq!(flows("shop"), Some((&[alone][..], &[device][..])));
    assert_eq!(flows("reports"), None);
}

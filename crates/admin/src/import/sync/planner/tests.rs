//! Runs records against a model of the directory, without a server.

use quorid_api::Attribute;
use quorid_directory::Schema;
use quorid_formats::lines::InvalidImportLine;
use uuid::Uuid;

use super::*;
use crate::model::names::values;

const HR: &str = "managed_by=import:hr";

fn writer(mode: Mode) -> Writer {
    let id = match mode {
        Mode::Sync => "import:hr",
        Mode::Migration | Mode::Live => "ldap",
        Mode::Realm => "keycloak:office",
    };
    Writer {
        schema: Schema::builtin().clone(),
        source: Source {
            id: id.to_owned(),
            mode,
            adopts: false,
            skips_inactive: false,
        },
        supports_bookkeeping: false,
        deleted: HashMap::new(),
        origin: id.to_owned(),
        held_back: HashSet::new(),
    }
}

/// The attributes in a text such as `ana title=Boss expires=`.
fn attributes(text: &str) -> Vec<Attribute> {
    let pairs = text.split(' ').filter_map(|word| word.split_once('='));
    pairs
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| Attribute {
            name: name.to_owned(),
            values: vec![value.to_owned()],
        })
        .collect()
}

fn account(text: &str) -> Account {
    let name = text.split(' ').next().unwrap();
    Account {
        login_name: name.to_owned(),
        has_password: text.contains("+password"),
        create_actor: if text.contains("+stranger") {
            "anyone"
        } else {
            ""
        }
        .to_owned(),
        attributes: attributes(text),
        ..Account::default()
    }
}

fn record(text: &str) -> ParsedAccount {
    let emptied = text.split(' ').filter_map(|word| word.strip_suffix('='));
    ParsedAccount {
        login_name: text.split(' ').next().unwrap().to_owned(),
        has_derived_name: text.contains("+derived"),
        attributes: attributes(text),
        cleared: emptied.map(str::to_owned).collect(),
        ..ParsedAccount::default()
    }
}

/// Plans records against accounts, which get the ids 0, 1 and so on. `?` is an unreadable record.
fn plan(writer: Writer, accounts: &[&str], records: &[&str]) -> Planner {
    let mut snapshot = Snapshot::default();
    for (id, text) in (0..).zip(accounts) {
        let id = Uuid::from_u128(id).to_string();
        snapshot.insert(
            &writer,
            Account {
                id,
                ..account(text)
            },
        );
    }
    snapshot.deleted_keys.insert("deleted".to_owned());
    let mut planner = Planner::with(writer, snapshot);
    for (number, text) in (1..).zip(records) {
        let content = match *text {
            "?" => Err(InvalidImportLine::new("", "unreadable")),
            text => Ok(record(text)),
        };
        planner.add(ParsedImportLine {
            number,
            bytes: 0,
            content,
        });
    }
    planner
}

/// Describes the decision on the last row.
fn decision(planner: &Planner) -> &str {
    let row = planner.rows.last().unwrap();
    match (&row.action, row.account) {
        (Action::Keep(_), _) => "keep",
        (Action::Write(_) | Action::Reread, Some(_)) => "update",
        (Action::Write(_) | Action::Reread, None) => "create",
        (Action::Skip, _) => "skip",
        (Action::Reject(why) | Action::Restrict(_, why) | Action::Unreadable(why), _) => why,
    }
}

#[test]
fn a_record_gets_only_its_own_account() {
    let accounts = [
        &format!("ana employee_number=1 {HR} +password"),
        &format!("ben employee_number=2 {HR} disabled=true migrated_state=absent"),
        "cy",
        "dee +password",
        "eve +stranger",
        "fay +stranger confirmed_login_name=fay",
        "gus employee_number=3 +password",
    ];
    for (record, without_adopt, with_adopt) in [
        ("ana employee_number=1", "keep", "keep"),
        ("anna employee_number=1", "update", "update"),
        ("a.lima employee_number=1 +derived", "keep", "keep"),
        (" employee_number=1", "keep", "keep"),
        (" employee_number=9", "no username", "no username"),
        (
            "ana employee_number=9",
            "different employee",
            "different employee",
        ),
        ("ana employee_number=001", "leading zeros", "leading zeros"),
        ("ben employee_number=2", "update", "update"),
        ("zoe employee_number=2", "rename and enable", "update"),
        ("cy employee_number=9", "update", "update"),
        ("cy employee_number=9 +derived", "is taken", "is taken"),
        ("zoe +derived", "needs an employee", "needs an employee"),
        ("zoe employee_number=9 +derived", "create", "create"),
        ("dee", "the adopt option", "update"),
        ("gus employee_number=3", "the adopt option", "update"),
        ("eve", "no admin has confirmed", "no admin has confirmed"),
        ("fay", "update", "update"),
        ("zoe employee_number=9 disabled=true", "create", "create"),
        ("zoe employee_number=deleted disabled=true", "skip", "skip"),
        ("ana employee_number=deleted disabled=true", "skip", "skip"),
    ] {
        for (adopts, expected) in [(false, without_adopt), (true, with_adopt)] {
            let mut writer = writer(Mode::Sync);
            writer.source.adopts = adopts;
            let planner = plan(writer, &accounts, &[record]);
            let decision = decision(&planner);
            assert!(
                decision.contains(expected),
                "{record}, {adopts}: {decision}"
            );
        }
    }
    let first_run = plan(writer(Mode::Sync), &accounts[2..], &["dee"]);
    assert!(first_run.gains[&0].is_adopted);
}

#[test]
fn a_bad_row_spares_only_the_users_whose_row_it_may_be() {
    let ana = format!("ana employee_number=1 {HR}");
    let ben = format!("ben employee_number=2 {HR}");
    let left = "ana employee_number=1 disabled=true";
    let back = "ana employee_number=1 disabled=false";
    for (records, expected) in [
        (&[left][..], &["ana", "ben"][..]),
        (&[left, "?"], &["ana"]),
        (&[" title=Boss", left], &["ana"]),
        (&[" employee_number=9", left], &["ana", "ben"]),
        (&["ben employee_number=9", left], &["ana", "ben"]),
        (&["ben employee_number=002", left], &["ana"]),
        (&["a:b employee_number=1 disabled=true"], &["ana", "ben"]),
        (&["ana employee_number=1 expires=2020-01-01", "?"], &["ana"]),
        (&[left, left], &["ana", "ben"]),
        (&[left, back], &["ben"]),
        (&[back, left], &["ben"]),
        (&["ana employee_number=9 disabled=true"], &["ana", "ben"]),
    ] {
        let planner = plan(writer(Mode::Sync), &[&ana, &ben], records);
        let lockouts = planner.lockouts(&planner.absence());
        let names: Vec<_> = lockouts
            .iter()
            .map(|lockout| lockout.name.as_str())
            .collect();
        assert_eq!(names, expected, "{records:?}");
    }
}

#[test]
fn a_migration_matches_by_the_id_at_its_source() {
    let accounts = [
        "ana external_id=ldap:1",
        "ben external_id=okta:2 managed_by=import:hr",
    ];
    for (record, expected, missing) in [
        ("ana source_id=1", "keep", None),
        ("anna source_id=1", "update", None),
        ("ana source_id=9", "has a different", Some("ana")),
        ("ben source_id=2", "update", Some("ana")),
    ] {
        let planner = plan(writer(Mode::Migration), &accounts, &[record]);
        assert!(decision(&planner).contains(expected), "{record}");
        let lockouts: Vec<_> = planner
            .lockouts(&planner.absence())
            .into_iter()
            .map(|lockout| lockout.name)
            .collect();
        assert_eq!(lockouts, missing.as_slice(), "{record}");
    }
    let writer = writer(Mode::Migration);
    let mut ben = account(accounts[1]);
    sync(&writer, &mut ben, "ben source_id=2");
    assert_eq!(values(&ben.attributes, "external_id"), ["okta:2", "ldap:2"]);
}

/// Applies a record, and checks that it would change nothing the second time.
fn sync(writer: &Writer, account: &mut Account, text: &str) {
    let mut record = record(text);
    writer.prepare(&mut record);
    let edits = |account: &Account| match text {
        "missing" => writer.status_edits(account, &Status::missing()),
        _ => writer.diff(account, &record).edits,
    };
    account.attributes =
        status::predict(&writer.schema, &account.attributes, &edits(account)).into_owned();
    assert_eq!(edits(account), [], "{text}");
    let memory = values(&account.attributes, "migrated_state");
    assert!(memory.concat().len() <= 64, "{memory:?}");
}

/// Runs steps on an account of the source: records, `missing`, and edits that begin with `admin`.
fn run(writer: &Writer, steps: &[&str]) -> Account {
    let mut ana = account("ana");
    sync(writer, &mut ana, "ana expires=");
    for step in steps {
        match step
            .strip_prefix("admin ")
            .and_then(|edit| edit.split_once('='))
        {
            Some((name, _)) => {
                ana.attributes.retain(|attribute| attribute.name != name);
                ana.attributes.extend(attributes(step));
            }
            None => sync(writer, &mut ana, step),
        }
    }
    ana
}

#[test]
fn a_source_lifts_a_flag_without_a_hold_only_if_it_remembers_setting_it() {
    for (memory, is_disabled) in [
        ("admin migrated_state=inactive", false),
        ("admin migrated_state=", true),
    ] {
        let steps = ["admin disabled=true", memory, "ana disabled=false"];
        let ana = run(&writer(Mode::Sync), &steps);
        let bar = status::login_block(Schema::builtin(), &ana.attributes);
        assert_eq!(bar.is_some(), is_disabled, "{memory}");
    }
}

#[test]
fn a_source_adds_and_lifts_only_its_own_hold() {
    let (active, inactive) = ("ana disabled=false", "ana disabled=true");
    for (steps, holds) in [
        (&[inactive][..], &["import:hr"][..]),
        (&[inactive, active], &[]),
        (&[inactive, "ana"], &["import:hr"]),
        (&["missing", "ana"], &[]),
        (&["missing", active], &[]),
        (&[inactive, "missing", "ana"], &["import:hr"]),
        (&["missing", inactive, "ana"], &["import:hr"]),
        (
            &["admin holds=inactivity", "missing"],
            &["inactivity", "import:hr"],
        ),
        (
            &["admin holds=inactivity", inactive, active],
            &["inactivity"],
        ),
        (
            &["missing", "admin holds=scim:okta", active],
            &["scim:okta"],
        ),
    ] {
        let ana = run(&writer(Mode::Sync), steps);
        assert_eq!(values(&ana.attributes, "holds"), holds, "{steps:?}");
    }
}

#[test]
fn the_earlier_of_an_admins_end_and_the_sources_applies() {
    let (may, june, none) = (
        "ana expires=2030-05-01",
        "ana expires=2030-06-01",
        "ana expires=",
    );
    let admins_may = "admin expires=2030-05-01T00:00:00Z";
    let admins_july = "admin expires=2030-07-01T00:00:00Z";
    for (steps, expected) in [
        (&[may, none][..], ""),
        (&[may, june], "2030-06-01"),
        (&[may, "ana"], "2030-05-01"),
        (&[admins_may, none], "2030-05-01"),
        (&[admins_may, june], "2030-05-01"),
        (&[admins_may, may, none], "2030-05-01"),
        (&[june, admins_may, june, none], "2030-05-01"),
        (&[admins_july, may], "2030-05-01"),
        (&[admins_july, may, june, none], "2030-07-01"),
        (
            &[admins_july, "ana disabled=true expires=2030-05-01"],
            "2030-05-01",
        ),
        // An end from before the source remembered ends.
        (&[may, "admin migrated_state=", may, none], ""),
        (&[may, "admin migrated_state=", none], "2030-05-01"),
    ] {
        let ana = run(&writer(Mode::Sync), steps);
        let end = values(&ana.attributes, "expires").concat();
        assert_eq!(end.split('T').next(), Some(expected), "{steps:?}");
    }
}

#[test]
fn a_user_who_stays_locked_out_gets_a_warning() {
    for (restriction, record, expected) in [
        (
            "disabled=true",
            "ana disabled=false",
            Some("stays disabled"),
        ),
        (
            "disabled=true migrated_state=inactive",
            "ana disabled=true",
            None,
        ),
        (
            "expires=2020-01-01T00:00:00Z",
            "ana expires=",
            Some("did not set"),
        ),
        ("expires=2020-01-01T00:00:00Z", "ana", Some("no end date")),
        ("expires=2999-01-01T00:00:00Z", "ana", None),
    ] {
        let ana = format!("ana {HR} {restriction}");
        let planner = plan(writer(Mode::Sync), &[&ana], &[record]);
        assert_eq!(decision(&planner), "keep");
        let warning = planner.warnings.first().map(|(_, text)| text);
        assert_eq!(warning.is_some(), expected.is_some(), "{record}");
        assert!(
            warning
                .zip(expected)
                .is_none_or(|(text, part)| text.contains(part))
        );
    }
}

#[test]
fn an_unchanged_manager_needs_no_request_however_the_record_names_them() {
    let boss = "boss employee_number=1 mail=boss@example.org";
    let ana = format!("ana {HR} manager={}", Uuid::from_u128(0));
    let by_number = |number| format!("{}{number}", quorid_formats::account::BY_EMPLOYEE_NUMBER);
    for (manager, expected) in [
        (by_number(1), "keep"),
        ("Boss@example.org".to_owned(), "keep"),
        (by_number(2), "update"),
    ] {
        let mut planner = plan(writer(Mode::Sync), &[boss, &ana], &[]);
        let mut record = record("ana");
        record.attributes.push(Attribute {
            name: "manager".to_owned(),
            values: vec![manager],
        });
        planner.add(ParsedImportLine {
            number: 1,
            bytes: 0,
            content: Ok(record),
        });
        assert_eq!(decision(&planner), expected);
    }
}

//! Tests of custom attributes, which admins add to the schema.

use crate::levels::log_at;
use crate::support::{
    CommandExecutingTestDirectory, admin, by_group_name, by_login, change, command, create,
    create_group, request_at,
};
use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeProperties, AttributeValue, Definition,
    DirectoryLimit, Effect, FeatureLevel, InvalidAttributeDefinition, ObjectView as _, Operation,
    Principal, ReadAccess, Rejection, Schema, SchemaViolation, WriteAccess,
};

pub(crate) fn badge() -> AttributeProperties {
    AttributeProperties {
        name: "badge_number".to_owned(),
        accounts: true,
        groups: false,
        syntax: "line".to_owned(),
        values_max: 1,
        unique: true,
        indexed: false,
        changed_by: WriteAccess::Operator,
        read_by: ReadAccess::Staff,
    }
}

fn named(name: &str) -> AttributeProperties {
    AttributeProperties {
        name: name.to_owned(),
        ..badge()
    }
}

fn define(
    log: &mut CommandExecutingTestDirectory,
    principal: &Principal,
    properties: AttributeProperties,
) -> Result<(), Rejection> {
    let definition = Definition::new(properties).expect("a site may add it");
    let ms = log.revision + 1;
    let mut command = command(
        request_at(ms, 0),
        ms,
        Operation::DefineAttribute { definition },
    );
    command.principal = principal.clone();
    match log.execute(&command).result {
        Ok(Effect::Directory) => Ok(()),
        Ok(Effect::Object(_)) => panic!("no object was changed"),
        Err(rejection) => Err(rejection),
    }
}

fn set(number: u32, text: &str) -> AttributeEdit {
    AttributeEdit::set(
        AttributeNumber(number),
        AttributeValue::Text(text.to_owned()),
    )
}

#[test]
fn a_new_attribute_gets_the_next_number_and_is_validated_like_others() {
    let mut log = CommandExecutingTestDirectory::new();
    for (id, name) in [(1, "ana"), (2, "ben")] {
        log.run(create(id, name)).expect("created");
    }
    log.run(create_group(11, "staff")).expect("created");
    let early = log.run(change(by_login("ana"), vec![set(1000, "A7")]));
    assert!(matches!(
        early,
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::Unknown,
            ..
        })
    ));
    define(&mut log, &admin(), badge()).expect("added");
    define(&mut log, &admin(), named("skill")).expect("added");
    let numbers: Vec<_> = log
        .directory
        .schema()
        .custom_attributes()
        .iter()
        .map(|row| row.number.0)
        .collect();
    assert_eq!(numbers, [1000, 1001]);

    log.run(change(by_login("ana"), vec![set(1000, "A7")]))
        .expect("changed");
    let taken = log.run(change(by_login("ben"), vec![set(1000, "a7")]));
    let taken = taken.expect_err("ana has it").to_string();
    assert!(
        taken.starts_with("badge number `a7` already belongs to account"),
        "{taken}"
    );
    let group = log.run(change(by_group_name("staff"), vec![set(1000, "G")]));
    assert!(matches!(
        group,
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::Kind,
            ..
        })
    ));
    let unprivileged = log.run_as(
        &Principal::Unauthenticated,
        change(by_login("ben"), vec![set(1000, "B")]),
    );
    let unprivileged = unprivileged.expect_err("for operators").to_string();
    assert!(
        unprivileged.contains("badge number can be changed by admins only"),
        "{unprivileged}"
    );
    log.directory.assert_invariants();
}

#[test]
fn an_existing_attribute_name_and_too_many_attributes_are_refused() {
    let mut log = CommandExecutingTestDirectory::new();
    define(&mut log, &admin(), badge()).expect("added");
    for name in ["badge_number", "mail"] {
        let before = log.directory.schema().clone();
        let refused = define(&mut log, &admin(), named(name)).expect_err(name);
        let Rejection::AttributeExists { attribute } = refused else {
            panic!("{refused}");
        };
        assert_eq!(attribute.name, name);
        assert_eq!(*log.directory.schema(), before);
    }
    for number in 1..DirectoryLimit::SiteAttributes.max() {
        define(&mut log, &admin(), named(&format!("a{number}"))).expect("added");
    }
    let limit = DirectoryLimit::SiteAttributes;
    let refused = define(&mut log, &admin(), named("one_more"));
    assert_eq!(refused, Err(Rejection::LimitExceeded { limit }));
    assert_eq!(
        log.directory.schema().custom_attributes().len(),
        limit.max()
    );
}

#[test]
fn only_admins_add_attributes() {
    let mut log = CommandExecutingTestDirectory::new();
    let refused = define(&mut log, &Principal::Unauthenticated, badge());
    assert!(matches!(refused, Err(Rejection::NotPermitted { .. })));
    assert!(log.directory.schema().custom_attributes().is_empty());
}

#[test]
fn invalid_attribute_definitions_are_refused_with_the_reason() {
    let long = "a".repeat(64);
    for name in [
        "",
        "Badge",
        "1st",
        "_a",
        "badge-number",
        "b\u{e4}dge",
        long.as_str(),
    ] {
        let error = Definition::new(named(name)).expect_err(name);
        assert!(
            matches!(error, InvalidAttributeDefinition::Name { .. }),
            "{name}: {error}"
        );
    }
    for syntax in [
        "login_name",
        "real_name",
        "group_name",
        "role",
        "posix_number",
        "number",
        "",
    ] {
        let asked = AttributeProperties {
            syntax: syntax.to_owned(),
            ..badge()
        };
        let error = Definition::new(asked).expect_err(syntax);
        assert!(
            matches!(error, InvalidAttributeDefinition::Syntax { .. }),
            "{syntax}: {error}"
        );
    }
    for values_max in [0, 257] {
        let asked = AttributeProperties {
            values_max,
            ..badge()
        };
        assert_eq!(
            Definition::new(asked),
            Err(InvalidAttributeDefinition::ValuesMax { values_max })
        );
    }
    for (unique, indexed) in [(true, false), (false, true)] {
        let asked = AttributeProperties {
            syntax: "text".to_owned(),
            unique,
            indexed,
            ..badge()
        };
        assert_eq!(
            Definition::new(asked),
            Err(InvalidAttributeDefinition::TooLong { syntax: "text" })
        );
    }
    let asked = AttributeProperties {
        accounts: false,
        groups: false,
        ..badge()
    };
    assert_eq!(
        Definition::new(asked),
        Err(InvalidAttributeDefinition::Kinds)
    );
}

/// The names and LDAP names of the attributes of version 0.1.0. Never add one: a site may use it.
const RESERVED: &str = "login_name real_name given_name family_name mail phone title department employee_number locale \
    zone ssh_public_key description group_name posix_number home shell gecos disabled valid_from expires role manager \
    external_id locked_until uid cn displayname givenname sn telephonenumber departmentnumber employeenumber \
    preferredlanguage sshpublickey gidnumber uidnumber homedirectory loginshell";

#[test]
fn no_built_in_attribute_takes_or_hides_a_name_that_a_site_may_use() {
    for builtin in Schema::builtin().rows() {
        assert!(
            !builtin.name.starts_with("quorid_"),
            "{} has the prefix for yielded names",
            builtin.name
        );
        let names = builtin.ldap_names().chain([builtin.name.clone()]);
        let names = names.map(|name| name.to_lowercase().replace('-', "_"));
        for name in names.filter(|name| !RESERVED.split(' ').any(|reserved| reserved == name)) {
            let mut log = CommandExecutingTestDirectory::new();
            for name in [name, format!("quorid_{}", builtin.name)] {
                define(&mut log, &admin(), named(&name)).expect(&name);
                assert!(define(&mut log, &admin(), named(&name)).is_err());
            }
            let schema = log.directory.schema();
            let yielded = schema.by_builtin_name(&builtin.name).expect("built in");
            for row in schema.custom_attributes().iter().chain([yielded]) {
                assert_eq!(schema.by_name(&row.name), Ok(row));
                for name in row.ldap_names() {
                    assert!(schema.by_ldap_name(&name).eq([row]), "{name} is ambiguous");
                }
            }
        }
    }
}

#[test]
fn below_level_13_the_names_of_built_in_attributes_in_effect_are_refused() {
    for (level, is_free) in [(5, true), (8, false), (12, false), (13, true)] {
        let defined = define(
            &mut log_at(FeatureLevel(level)),
            &admin(),
            named("app_name"),
        );
        assert_eq!(defined.is_ok(), is_free, "level {level}");
    }
}

//! Tests of the typed view of apps: kinds, violations and the table of options.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    AttributeSyntax, AttributeValue, DirectoryObject, MAPPED_CLAIM, NEEDS_DPOP, ObjectKind,
    REFRESH_TOKEN_LIFETIME, SAML_SCOPE, Schema, Violation,
    app::{App, Kind},
    app_options::OPTIONS,
};

const APP: &str = "redirect_uri=https://a.example/";
const API: &str = "api_address=urn:a";
const MACHINE: &str = "calls_api=b";
const SAML: &str = "saml_entity=urn:a";
const PUBLIC: &str = "public_client=true";

fn service(assignments: &[&str]) -> DirectoryObject {
    let mut attributes = BTreeMap::<_, Vec<_>>::new();
    for assignment in assignments {
        let (name, value) = assignment.split_once('=').expect("NAME=VALUE");
        let row = Schema::builtin().by_name(name).expect("built in");
        attributes
            .entry(row.number)
            .or_default()
            .push(AttributeValue::Text(value.to_owned()));
    }
    DirectoryObject::draft_service(attributes)
}

#[test]
fn the_kind_follows_from_the_attributes() {
    let migrated = "token_format=keycloak";
    let cases: [(&[&str], Kind, &[Kind], bool); 7] = [
        (&[APP, MACHINE], Kind::App, &[Kind::App], true),
        (&[APP, API], Kind::App, &[Kind::App, Kind::Api], true),
        (&[API, MACHINE], Kind::Api, &[Kind::Api], true),
        (&[MACHINE], Kind::Machine, &[Kind::Machine], false),
        (&[migrated], Kind::Machine, &[Kind::Machine], true),
        (
            &[migrated, "redirect_pattern=*"],
            Kind::Machine,
            &[Kind::App],
            true,
        ),
        (&[], Kind::Machine, &[Kind::App], false),
    ];
    for (assignments, kind, kinds, is_audience) in cases {
        let service = service(assignments);
        let app = App::parse(&service);
        assert_eq!(app.kind, kind, "{assignments:?}");
        assert_eq!(app.kinds(), kinds, "{assignments:?}");
        assert_eq!(app.is_audience(), is_audience, "{assignments:?}");
        assert_eq!(app.is_client, !assignments.is_empty(), "{assignments:?}");
    }
}

#[test]
fn each_contradiction_is_a_violation() {
    let unknown_claim = Violation::UnknownClaim {
        attribute: MAPPED_CLAIM,
        claim: "dept".to_owned(),
    };
    let cases: &[(&[&str], Violation)] = &[
        (&[], Violation::NoKind),
        (&[APP, "api_scope=read"], Violation::ScopesWithoutApi),
        (
            &[APP, "saml_scope=a.example"],
            Violation::SamlOption(SAML_SCOPE),
        ),
        (
            &[APP, SAML, "needs_dpop=true"],
            Violation::OauthOption(NEEDS_DPOP),
        ),
        (&[APP, "mapped_claim=a={dept}"], unknown_claim),
        (&[API, PUBLIC], Violation::PublicWithoutLogin),
        (
            &[API, "needs_pushed_requests=true"],
            Violation::PushedWithoutLogin,
        ),
        (
            &[MACHINE, "refresh_token_lifetime=8h"],
            Violation::AudienceOption(REFRESH_TOKEN_LIFETIME),
        ),
        (&[APP, PUBLIC, "client_key=a"], Violation::PublicWithKey),
        (
            &[APP, PUBLIC, "client_keys_address=a"],
            Violation::PublicWithKey,
        ),
        (
            &[APP, PUBLIC, "workload=a:b"],
            Violation::PublicWithWorkload,
        ),
        (
            &[APP, "allows_registration=true"],
            Violation::RegistrationWithoutPublic,
        ),
    ];
    for (assignments, violation) in cases {
        let violations = App::parse(&service(assignments)).violations();
        assert_eq!(
            violations,
            std::slice::from_ref(violation),
            "{assignments:?}"
        );
    }
}

#[test]
fn consistent_options_are_no_violation() {
    let cases: &[&[&str]] = &[
        &[APP, API, "api_scope=read"],
        &[APP, PUBLIC, "allows_registration=true"],
        &[APP, "public_client=false", "client_key=a"],
        &[APP, "claim=dept=department", "mapped_claim=a={dept}"],
        &[APP, SAML, "needs_dpop=false", "signing_algorithm=ES256"],
        &["token_format=keycloak", PUBLIC],
    ];
    for assignments in cases {
        assert_eq!(
            App::parse(&service(assignments)).violations(),
            [],
            "{assignments:?}"
        );
    }
}

#[test]
fn a_change_adds_only_the_violations_that_the_client_did_not_have() {
    let key = "client_key=a";
    let cases: &[(&[&str], &[&str], &[Violation])] = &[
        (
            &[APP, key],
            &[APP, key, PUBLIC],
            &[Violation::PublicWithKey],
        ),
        (&[APP, key, PUBLIC], &[APP, key, PUBLIC, API], &[]),
        (
            &[key, PUBLIC],
            &[APP, key, PUBLIC],
            &[Violation::PublicWithKey],
        ),
        (&[APP], &[APP, SAML], &[Violation::SwitchedToSaml]),
        (&[], &[APP, SAML], &[]),
        (&[], &[], &[Violation::NoKind]),
    ];
    for (before, after, expected) in cases {
        let added = App::parse(&service(after)).added_violations(&App::parse(&service(before)));
        assert_eq!(added, *expected, "{before:?} to {after:?}");
    }
}

#[test]
fn the_table_of_options_matches_the_schema() {
    let mut attributes = BTreeSet::new();
    for option in OPTIONS {
        let row = Schema::builtin()
            .by_number(option.attribute)
            .expect("built in");
        assert!(attributes.insert(row.number), "{}", row.name);
        assert!(row.kinds.contains(&ObjectKind::Service), "{}", row.name);
        assert_eq!(
            option.choices.is_some(),
            row.syntax == AttributeSyntax::Flag,
            "{}",
            row.name
        );
    }
    let sections = OPTIONS.chunk_by(|first, second| first.section == second.section);
    let mut titles = BTreeSet::new();
    for section in sections {
        assert!(
            titles.insert(section[0].section.title()),
            "a section is split"
        );
    }
}

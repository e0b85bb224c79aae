//! Usernames that a stranger has chosen.

use quorid_directory::{
    DirectoryObject, NewTokenSpec, OauthAppGrant, Time,
    access::{self, Applicant, NameCheck, Target},
};

use super::*;
use crate::support::{create_token, delete, number, rename, restore, value};

const UNCONFIRMED: Result<(), Rejection> = Err(Rejection::Provider(Refusal::UnconfirmedName));

fn add_key(name: &str) -> Operation {
    modify(name, "ssh_public_key", KEY)
}

fn confirm(name: &str) -> Operation {
    modify(name, "confirmed_login_name", name)
}

#[test]
fn a_name_from_a_provider_gets_keys_once_a_manager_has_confirmed_it() {
    let mut log = directory();
    for operation in [
        delete(by_login("ben")),
        restore(by_login("ben")),
        rename(by_login("ben"), "ben"),
    ] {
        log.run(operation).expect("done");
    }
    let ben = ben(&mut log);
    assert!(run(&mut log, ben.clone(), confirm("ben")).is_err());
    assert_eq!(run(&mut log, ben.clone(), add_key("ben")), UNCONFIRMED);
    assert_eq!(run(&mut log, admin(), add_key("ben")), UNCONFIRMED);

    log.run(confirm("ben")).expect("confirmed");
    let revision = Revision(log.revision);
    assert_eq!(run(&mut log, ben.clone(), add_key("ben")), Ok(()));

    assert_eq!(
        run(&mut log, admin(), Operation::Revert { revision }),
        UNCONFIRMED
    );
    assert_eq!(
        run(&mut log, ben, rename(by_login("ben"), "ubuntu")),
        UNCONFIRMED
    );
    log.run(rename(by_login("ben"), "bo")).expect("renamed");
    let revision = Revision(log.revision);
    log.run(Operation::Revert { revision }).expect("undone");
}

#[test]
fn a_confirmation_passes_to_no_other_name() {
    let mut log = directory();
    let ben = ben(&mut log);
    log.run(confirm("ben")).expect("confirmed");
    run(&mut log, ben.clone(), rename(by_login("ben"), "ubuntu")).expect("renamed");
    assert_eq!(run(&mut log, ben.clone(), add_key("ubuntu")), UNCONFIRMED);

    run(&mut log, ben.clone(), rename(by_login("ubuntu"), "ben")).expect("renamed");
    let revision = Revision(log.revision);
    assert_eq!(run(&mut log, ben.clone(), add_key("ben")), Ok(()));
    assert_eq!(
        run(&mut log, ben, Operation::Revert { revision }),
        UNCONFIRMED
    );
}

#[test]
fn a_provider_may_confirm_the_names_of_its_new_accounts() {
    let mut log = directory();
    log.run(modify("acme", "provider_confirms_names", "true"))
        .expect("set");
    let step = create(&log, 9, "cleo");
    ask(&mut log, by(ACME), step).expect("created");
    assert_eq!(run(&mut log, admin(), add_key("cleo")), Ok(()));
    assert_eq!(run(&mut log, admin(), add_key("ben")), UNCONFIRMED);
}

#[test]
fn earlier_keys_stay_with_their_name() {
    let mut log = directory_at(FeatureLevel(13));
    let ben = ben(&mut log);
    assert_eq!(run(&mut log, ben.clone(), add_key("ben")), Ok(()));
    raise_level(&mut log);
    assert_eq!(
        run(&mut log, ben.clone(), modify("ben", "phone", "112")),
        Ok(())
    );
    assert_eq!(
        run(&mut log, ben, rename(by_login("ben"), "ubuntu")),
        UNCONFIRMED
    );
}

#[test]
fn a_stranger_in_an_open_directory_gets_no_keys() {
    for (level, expected) in [(13, Ok(())), (14, UNCONFIRMED)] {
        let mut log = log_at(FeatureLevel(level));
        let edits = [names("root", "Eve"), vec![set("ssh_public_key", KEY)]].concat();
        assert_eq!(
            run(&mut log, STRANGER, create_with(1, edits, None)),
            expected
        );

        let create = create_with(2, names("ubuntu", "Eve"), Some(verifier("a")));
        run(&mut log, STRANGER, create).expect("created");
        let eve = logged_in(2, log.revision);
        assert_eq!(run(&mut log, eve, add_key("ubuntu")), expected);

        log.run(create_with(3, names("ana", "Ana"), None))
            .expect("created");
        assert_eq!(run(&mut log, STRANGER, add_key("ana")), expected);
    }
}

#[test]
fn an_app_can_be_closed_to_unconfirmed_names() {
    const FLAG: &str = "needs_confirmed_name";
    let mut log = directory();
    for (step, refusal) in [
        (
            rename(by_login("ben"), "ben"),
            Some(access::Refusal::UnconfirmedName),
        ),
        (confirm("ben"), None),
    ] {
        log.run(step).expect("done");
        let ben = log
            .directory
            .objects()
            .values()
            .find(|account| account.username() == "ben");
        let Ok(ben) = Applicant::read(&log.directory, ben.expect("stored").clone(), Time(0));
        for (flag, refusal) in [("true", refusal), ("false", None)] {
            let app =
                DirectoryObject::draft_service([(number(FLAG), vec![value(FLAG, flag)])].into());
            let Ok(decision) =
                access::decide(&log.directory, &ben, Target::Provisioning(&app), Time(0));
            assert_eq!(decision.err(), refusal);
        }
    }
}

const WIKI: u8 = 8;
const FORWARD_AUTH: &str = "https://wiki.example.org/.quorid/callback";

fn create_app(log: &mut Log, id: u8, name: &str, attributes: &[(&str, &str)]) {
    let attributes = [
        &[("login_name", name), ("open_to", "everybody")],
        attributes,
    ]
    .concat();
    let create = Operation::Create {
        id: account_id(id),
        kind: ObjectKind::Service,
        edits: attributes
            .iter()
            .map(|(name, value)| set(name, value))
            .collect(),
        verifier: None,
        members: Vec::new(),
    };
    log.run(create).expect("created");
}

fn stored(log: &Log, id: u8) -> DirectoryObject {
    log.directory.objects()[&account_id(id)].clone()
}

fn admits_ben(log: &Log, target: Target<'_>) -> bool {
    let Ok(ben) = Applicant::read(&log.directory, stored(log, BEN), Time(0));
    let Ok(decision) = access::decide(&log.directory, &ben, target, Time(0));
    decision.err() != Some(access::Refusal::UnconfirmedName)
}

/// Opens the wiki in a session of ben.
fn open_wiki(log: &mut Log, session: &Principal, grant: u8) -> Result<(), Rejection> {
    let login = OauthAppGrant::new(
        account_id(WIKI),
        token_id(SESSION),
        "openid".to_owned(),
        Time(0),
    );
    let grant = NewTokenSpec {
        grant: Some(login),
        ..token(grant, TokenPurpose::Grant)
    };
    let name = stored(log, BEN).username().to_owned();
    run(log, session.clone(), create_token(by_login(&name), grant))
}

#[test]
fn an_unconfirmed_name_is_denied_where_it_is_the_identity() {
    let callback = ("redirect_uri", "https://wiki.example.org/callback");
    for (attributes, is_admitted) in [
        (&[callback][..], true),
        (&[("redirect_uri", FORWARD_AUTH)], false),
        (&[callback, ("subject", "login_name")], false),
        (
            &[
                callback,
                ("saml_entity", "urn:wiki"),
                ("saml_scope", "example.org"),
            ],
            false,
        ),
    ] {
        let mut log = directory();
        create_app(&mut log, WIKI, "wiki", attributes);
        let (session, wiki) = (ben(&mut log), stored(&log, WIKI));
        assert_eq!(
            open_wiki(&mut log, &session, 30).is_ok(),
            is_admitted,
            "{attributes:?}"
        );
        assert!(!admits_ben(&log, Target::Adoption(&wiki)));
        log.run(confirm("ben")).expect("confirmed");
        assert_eq!(open_wiki(&mut log, &session, 31), Ok(()), "{attributes:?}");
        assert!(admits_ben(&log, Target::Adoption(&wiki)));
    }
}

#[test]
fn a_name_from_an_address_in_the_providers_domain_opens_apps() {
    let mut log = directory();
    create_app(&mut log, WIKI, "wiki", &[("redirect_uri", FORWARD_AUTH)]);
    let wiki = stored(&log, WIKI);
    log.run(modify(
        "acme",
        "provider_admits",
        "email_domain=acme.example",
    ))
    .expect("set");
    for (email, is_admitted) in [
        ("ben@other.example", false),
        ("benjamin@acme.example", false),
        ("Ben@acme.example", true),
    ] {
        log.run(modify("ben", "mail", email)).expect("set");
        assert_eq!(
            admits_ben(&log, Target::Provisioning(&wiki)),
            is_admitted,
            "{email}"
        );
    }
}

#[test]
fn an_upgrade_keeps_an_opened_app_until_the_name_changes() {
    let mut log = directory_at(FeatureLevel(15));
    create_app(&mut log, WIKI, "wiki", &[("redirect_uri", FORWARD_AUTH)]);
    create_app(&mut log, 9, "shop", &[("redirect_uri", FORWARD_AUTH)]);
    let (wiki, shop) = (stored(&log, WIKI), stored(&log, 9));
    let session = ben(&mut log);
    assert_eq!(open_wiki(&mut log, &session, 30), Ok(()));
    assert!(admits_ben(&log, Target::Provisioning(&shop)));
    for (app, preview) in [(&wiki, NameCheck::Kept), (&shop, NameCheck::Denied)] {
        assert_eq!(
            access::check_name(&log.directory, app, &stored(&log, BEN)),
            Ok(preview)
        );
    }

    raise_level(&mut log);
    assert_eq!(open_wiki(&mut log, &session, 31), Ok(()));
    assert!(admits_ben(&log, Target::Provisioning(&wiki)));
    assert!(!admits_ben(&log, Target::Provisioning(&shop)));

    log.run(rename(by_login("ben"), "j.smith"))
        .expect("renamed");
    assert!(!admits_ben(&log, Target::Provisioning(&wiki)));
}

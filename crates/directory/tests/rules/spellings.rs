//! Tests of usernames and email addresses that have several spellings.

use quorid_directory::{
    AttributeEdit, EditAction, FeatureLevel, MAIL, Operation, Rejection, SearchFilter,
    StateChangeEvent, WildcardTextPattern,
};

use crate::{
    levels::log_at,
    support::{
        CommandExecutingTestDirectory as Log, account_id, by_login, change, command, create,
        delete, free_name, number, rename, request_at, restore, set, value,
    },
};

const UNICODE: &str = "ana@münchen.example";
const PUNYCODE: &str = "ana@xn--mnchen-3ya.example";

fn set_email(name: &str, address: &str) -> Operation {
    change(by_login(name), vec![set("mail", address)])
}

/// Number of the account that an operation changes; `None` if it is rejected.
fn target(log: &mut Log, operation: Operation) -> Option<u8> {
    Some(log.run(operation).ok()?.object.id.as_bytes()[0])
}

fn is_taken(log: &mut Log, operation: Operation) -> bool {
    matches!(log.run(operation), Err(Rejection::ValueTaken { holder, .. }) if holder == account_id(1))
}

/// Numbers of the accounts that a search finds.
fn search(log: &Log, attribute: &str, text: &str) -> Vec<u8> {
    matching(
        log,
        SearchFilter::equal(number(attribute), value(attribute, text)),
    )
}

fn matching(log: &Log, filter: SearchFilter) -> Vec<u8> {
    let Ok(filter) = filter.resolved(&log.directory);
    let objects = log.directory.objects().values();
    let found = objects.filter(|object| filter.matches(&log.directory, object) == Ok(true));
    found.map(|object| object.id.as_bytes()[0]).collect()
}

#[test]
fn a_name_has_one_owner_who_is_found_by_every_spelling() {
    let long = ("İi".repeat(20), "iİ".repeat(20));
    for (stored, typed) in [
        ("İsmail", "ismail"),
        ("ismail", "İsmail"),
        ("İsmail", "İSMAİL"),
        (&long.0, &long.1),
    ] {
        let log = &mut Log::new();
        log.run(create(1, stored)).expect("created");
        log.run(create(2, "ısmail")).expect("another letter");
        assert!(is_taken(log, create(3, typed)), "{typed}");
        assert!(is_taken(log, rename(by_login("ısmail"), typed)));
        assert_eq!(search(log, "login_name", typed), [1]);

        assert_eq!(target(log, delete(by_login(typed))), Some(1));
        assert!(is_taken(log, create(3, typed)));
        assert_eq!(target(log, restore(by_login(typed))), Some(1));

        assert_eq!(target(log, rename(by_login(typed), typed)), Some(1));
        assert_eq!(search(log, "login_name", stored), [1]);
        assert_eq!(target(log, rename(by_login(stored), "kaya")), Some(1));
        assert_eq!(target(log, delete(by_login(typed))), None);
        let freed = log.execute(&command(request_at(99, 1), 99, free_name(typed)));
        freed.result.expect("freed");
        log.run(create(3, typed)).expect("free in both spellings");
    }
}

#[test]
fn a_mailbox_has_one_owner_who_is_found_by_every_spelling() {
    let mixed = ("a@bücher.xn--mnchen-3ya.de", "A@XN--bcher-kva.MÜNCHEN.de");
    for (stored, typed) in [(UNICODE, PUNYCODE), (PUNYCODE, UNICODE), mixed] {
        let log = &mut Log::new();
        log.run(create(1, "ana")).expect("created");
        log.run(create(2, "ben")).expect("created");
        log.run(set_email("ana", stored)).expect("set");
        assert!(is_taken(log, set_email("ben", typed)), "{typed}");
        log.run(set_email("ben", "ana@munchen.example"))
            .expect("another domain");
        assert_eq!(search(log, "mail", typed), [1]);
        for text in ["münchen", "xn--mnchen-3ya"] {
            let (attribute, like) = (MAIL, WildcardTextPattern::new("", &[text], ""));
            assert_eq!(
                matching(log, SearchFilter::Like { attribute, like }),
                [1],
                "{text}"
            );
        }
        let removal = AttributeEdit {
            attribute: MAIL,
            action: EditAction::Remove(vec![value("mail", typed)]),
        };
        log.run(change(by_login("ana"), vec![removal]))
            .expect("removed");
        log.run(set_email("ben", typed)).expect("free");
    }
}

#[test]
fn owners_of_two_spellings_from_a_lower_level_keep_their_own() {
    let log = &mut log_at(FeatureLevel(12));
    let accounts = [(1, "İsmail", UNICODE), (2, "ismail", PUNYCODE)];
    for (id, name, address) in accounts {
        assert_eq!(target(log, delete(by_login(name))), None);
        log.run(create(id, name)).expect("created");
        log.run(set_email(name, address)).expect("set");
    }
    let to = FeatureLevel(13);
    log.directory.apply(&StateChangeEvent::LevelRaised { to });
    for (id, name, address) in accounts {
        assert_eq!(search(log, "login_name", name), [id]);
        assert_eq!(search(log, "mail", address), [id]);
        assert_eq!(
            target(log, set_email(name, &address.to_uppercase())),
            Some(id)
        );

        assert_eq!(target(log, delete(by_login(name))), Some(id));
        assert_eq!(target(log, delete(by_login(name))), None);
        assert!(search(log, "mail", address).is_empty());
        assert_eq!(target(log, restore(by_login(name))), Some(id));

        let other = format!("kaya{id}");
        assert_eq!(target(log, rename(by_login(name), &other)), Some(id));
        assert!(search(log, "login_name", name).is_empty());
        assert_eq!(target(log, rename(by_login(&other), name)), Some(id));
    }
    assert_eq!(target(log, delete(by_login("İSMAİL"))), None, "ambiguous");
    assert_eq!(target(log, create(3, "İSMAİL")), None);
}

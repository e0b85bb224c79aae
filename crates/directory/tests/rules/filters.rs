//! Tests of search filters: the objects that each filter matches.

use crate::support::{CommandExecutingTestDirectory, by_login, change, create, set};
use quorid_directory::{
    AttributeNumber, AttributeValue, DirectoryObject, InvalidSearchFilter, MemoryState, ObjectKind,
    Schema, SearchFilter, WildcardTextPattern,
};

fn parse(text: &str) -> Result<SearchFilter, InvalidSearchFilter> {
    SearchFilter::parse(Schema::builtin(), text)
}

/// Creates a directory with the accounts `ana` (Head of Sales), `ben` (in IT) and `cleo` (without
/// optional attributes).
fn directory() -> MemoryState {
    let mut log = CommandExecutingTestDirectory::new();
    for (id, name) in [(1, "ana"), (2, "ben"), (3, "cleo")] {
        log.run(create(id, name)).expect("created");
    }
    for (name, edits) in [
        (
            "ana",
            vec![
                set("title", "Head of Sales"),
                set("department", "Sales"),
                set("mail", "Ana.Lima@example.org"),
                set("posix_number", "70000"),
            ],
        ),
        (
            "ben",
            vec![set("department", "IT (\"core\")"), set("title", "Admin")],
        ),
    ] {
        log.run(change(by_login(name), edits)).expect("changed");
    }
    log.directory
}

/// Usernames of the accounts that match the filter.
fn found(filter: &SearchFilter, directory: &MemoryState) -> String {
    let objects = directory.objects().values();
    let found = objects.filter(|object| {
        let Ok(fits) = filter.matches(directory, object);
        fits
    });
    found
        .map(DirectoryObject::username)
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn filters_find_the_matching_accounts() {
    let directory = directory();
    for (text, expected) in [
        ("login_name=ana", "ana"),
        ("login_name=ANA", "ana"),
        ("mail=ana.lima@EXAMPLE.org", "ana"),
        ("department=sales", "ana"),
        ("title=head*", "ana"),
        ("title=\"Head of Sales\"", "ana"),
        ("department=\"IT (\\\"core\\\")\"", "ben"),
        ("posix_number=70000", "ana"),
        ("posix_number=7*", "ana"),
        ("title=*", "ana ben"),
        ("not title=*", "cleo"),
        ("not not title=*", "ana ben"),
        ("title=Admin or department=Sales", "ana ben"),
        ("title=Admin and department=Sales", ""),
        ("department=* and not (title=head* or mail=*)", "ben"),
        (
            "title=Admin or department=Sales and mail=none@example.org",
            "ben",
        ),
        ("  ( login_name = cleo )OR(title=Admin) ", "ben cleo"),
        ("real_name=\"*\"", ""),
    ] {
        let filter = parse(text).expect(text);
        assert_eq!(found(&filter, &directory), expected, "{text}");
    }
}

/// Tests conditions that only LDAP and SCIM filters have: parts of a text, ranges, and undefined
/// conditions.
#[test]
fn filters_support_text_parts_ranges_and_undefined_conditions() {
    let directory = directory();
    let number = |name: &str| -> AttributeNumber {
        let row = Schema::builtin().by_name(name);
        row.expect("there is one").number
    };
    let like = |begins, then: &[&str], ends| SearchFilter::Like {
        attribute: number("title"),
        like: WildcardTextPattern::new(begins, then, ends),
    };
    let between = |name, from, to| SearchFilter::Between {
        attribute: number(name),
        from,
        to,
    };
    let text = |text: &str| Some(AttributeValue::Text(text.to_owned()));
    let not = |filter| SearchFilter::Not(Box::new(filter));
    let nobody_knows = || SearchFilter::Undefined;
    for (filter, expected) in [
        (like("HEAD", &["of"], "sales"), "ana"),
        (like("", &["d", "a"], ""), "ana"),
        (like("", &["of", "head"], ""), ""),
        (like("admin", &[], "admin"), ""),
        (between("title", text("b"), None), "ana"),
        (between("title", text("ADMIN"), text("admin")), "ben"),
        (
            between("posix_number", Some(AttributeValue::Number(9)), None),
            "ana",
        ),
        (not(nobody_knows()), ""),
        (
            SearchFilter::Or(vec![nobody_knows(), parse("title=*").expect("valid")]),
            "ana ben",
        ),
        (
            not(SearchFilter::And(vec![
                nobody_knows(),
                SearchFilter::Or(vec![]),
            ])),
            "ana ben cleo",
        ),
        (
            not(SearchFilter::And(vec![
                nobody_knows(),
                SearchFilter::And(vec![]),
            ])),
            "",
        ),
        (SearchFilter::Kinds(ObjectKind::GROUPS), ""),
    ] {
        assert_eq!(found(&filter, &directory), expected, "{filter:?}");
    }
}

#[test]
fn invalid_filters_are_refused_with_the_position_of_the_error() {
    let deep = format!("{}title=*{}", "(".repeat(40), ")".repeat(40));
    for (text, part) in [
        ("", "position 1"),
        ("title", "position 6"),
        ("title=", "position 7"),
        ("title=a b", "position 9"),
        ("title=a and", "position 12"),
        ("(title=a", "position 9"),
        ("title=a)", "position 8"),
        ("title=a*b", "position 7"),
        ("title=\"a", "position 9"),
        ("title=\"a\\b\"", "position 9"),
        ("=a", "position 1"),
        ("e-mail=a", "`e-mail`"),
        ("mail=ana", "ana@example.org"),
        ("posix_number=x", "position 1"),
        (&deep, "nested more than 16"),
        (&"x".repeat(5_000), "5000 bytes"),
        (&vec!["title=*"; 33].join(" or "), "more than 32"),
    ] {
        let error = parse(text).expect_err(text).to_string();
        assert!(error.contains(part), "{text}: {error}");
    }
    assert!(matches!(
        parse("not"),
        Err(InvalidSearchFilter::Syntax { position: 4, .. })
    ));
}

#[test]
fn a_filter_with_a_unique_value_uses_the_unique_index() {
    let key = |text: &str| parse(text).expect(text).unique_key(Schema::builtin());
    assert!(key("mail=ana@example.org").is_some());
    assert_eq!(
        key("title=Boss and mail=ANA@example.org"),
        key("mail=ana@example.org")
    );
    for text in [
        "title=Boss",
        "mail=ana*",
        "not mail=ana@example.org",
        "mail=ana@example.org or title=Boss",
    ] {
        assert_eq!(key(text), None, "{text}");
    }
}

#[test]
fn a_full_name_is_found_by_its_compatibility_forms() {
    let mut log = CommandExecutingTestDirectory::new();
    for (id, name, full_name) in [(1, "ana", "Mª"), (2, "ben", "Ma"), (3, "cleo", "Mo")] {
        log.run(create(id, name)).expect("created");
        log.run(change(by_login(name), vec![set("real_name", full_name)]))
            .expect("changed");
    }
    for text in ["real_name=Mª", "real_name=Ma", "real_name=ma*"] {
        assert_eq!(
            found(&parse(text).expect("a filter"), &log.directory),
            "ana ben",
            "{text}"
        );
    }
}

/// Parses the value of an LDAP filter, with `*` as the wildcard.
fn ldap_pattern(text: &str) -> WildcardTextPattern {
    match text.split('*').collect::<Vec<_>>()[..] {
        [begins, ref then @ .., ends] => WildcardTextPattern::ldap_substrings(begins, then, ends),
        _ => WildcardTextPattern::ldap_equality(text),
    }
}

#[test]
fn ldap_prepares_values_and_patterns_alike() {
    for (pattern, value, expected) in [
        (" van  Berg ", "Van Berg", true),
        ("van berg", "van \u{a0}Berg", true),
        ("vanberg", "van Berg", false),
        ("van", "van Berg", false),
        ("one two", "one\ntwo", true),
        ("Mu\u{308}ller", "MÜLLER", true),
        ("Muller", "Müller", false),
        ("GROSS", "Groß", true),
        ("ΟΔΟΣ", "οδος", true),
        ("Ｍª", "ma", true),
        ("Ber\u{ad}ger", "Berger", true),
        ("O'Neill", "ONeill", false),
        (" Jan*", "Jan van Berg", true),
        ("*berg  ", "Jan van Berg", true),
        ("*n  van*", "Jan van Berg", true),
        ("Jan *", "Janet Berg", false),
        ("* erg", "Jan van Berg", false),
        ("jan * van * berg", "Jan van Berg", true),
        ("jan*an van*", "Jan van Berg", false),
        ("*Mu\u{308}ller*", "Jörg Müller", true),
        ("*Mu*", "Jörg Müller", false),
        ("*ΟΣ*", "Οδος Α", true),
    ] {
        assert_eq!(
            ldap_pattern(pattern).matches(value),
            expected,
            "{pattern:?} in {value:?}"
        );
    }
}

#[test]
fn search_box_ignores_accents_punctuation_and_word_order() {
    for (typed, value, expected) in [
        ("jose alvarez", "José Álvarez", true),
        ("Müller, Jörg", "Jörg Müller", true),
        ("Müller,Jörg", "Jorg Muller", true),
        ("Müller, Jana", "Jörg Müller", false),
        (
            "lukasz soren yilmaz gross",
            "Groß Yılmaz Søren Łukasz",
            true,
        ),
        ("e d c b a", "a b c d e", true),
        ("obrien", "Seán O’Brien", true),
        ("O´Brien", "Sean OBrien", true),
        ("anne-marie", "Anne Marie", true),
        ("annemarie", "Anne-Marie", true),
        ("ana", "Jan Adams", false),
        ("<ana.lima@example.org>", "ana.lima@example.org", true),
        ("ana.lima@example.org", "lima.ana@example.org", false),
        ("민준", "김민준", true),
        ("Ana - Lima", "Ana Lima", true),
        ("+", "R+D", true),
        ("+", "Sales", false),
    ] {
        let words = WildcardTextPattern::search_words(typed);
        assert!(!words.is_empty(), "{typed}");
        let is_found = words.iter().all(|word| word.matches(value));
        assert_eq!(is_found, expected, "{typed:?} in {value:?}");
    }
}

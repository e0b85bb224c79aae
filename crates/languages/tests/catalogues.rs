//! The catalogues agree with each other and with the source.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use fluent_syntax::{
    ast::{Entry, Expression, InlineExpression, Pattern, PatternElement},
    parser,
};
use quorid_languages::Language;

/// Names of the variables of each message, by id.
type Messages = BTreeMap<String, BTreeSet<String>>;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let below = |path: PathBuf| {
        if path.is_dir() {
            files(&path)
        } else {
            vec![path]
        }
    };
    paths.flat_map(below).collect()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("a text file")
}

fn catalogue(language: Language) -> Vec<PathBuf> {
    files(&root().join("catalogues").join(language.tag()))
}

fn topic(file: &Path) -> String {
    file.file_stem().expect("a name").display().to_string()
}

fn messages(language: Language) -> Messages {
    let mut messages = Messages::new();
    for file in catalogue(language) {
        let (text, place) = (read(&file), file.display());
        let resource = parser::parse(text.as_str());
        let resource = resource.unwrap_or_else(|(_, errors)| panic!("{place}: {errors:?}"));
        for entry in resource.body {
            let Entry::Message(message) = entry else {
                continue;
            };
            let id = message.id.name;
            let prefix = format!("{}-", topic(&file));
            assert!(id.starts_with(&prefix), "{place}: {id} lacks {prefix}");
            let names = variables(&message.value.expect("a value"));
            let earlier = messages.insert(id.to_owned(), names);
            assert_eq!(earlier, None, "{place}: {id} is there twice");
        }
    }
    messages
}

fn variables(pattern: &Pattern<&str>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for element in &pattern.elements {
        let inline = match element {
            PatternElement::TextElement { .. } => continue,
            PatternElement::Placeable { expression } => match expression {
                Expression::Inline(inline) => inline,
                Expression::Select { selector, variants } => {
                    names.extend(
                        variants
                            .iter()
                            .flat_map(|variant| variables(&variant.value)),
                    );
                    selector
                }
            },
        };
        if let InlineExpression::VariableReference { id } = inline {
            names.insert(id.name.to_owned());
        }
    }
    names
}

/// Returns the source and the templates of the crates that use the catalogues, without white space
/// and unit tests.
fn source() -> String {
    let folders = [
        "src",
        "../web/src",
        "../web/templates",
        "../outbound/src",
        "../frontend/src",
        "../admin/src",
    ];
    let files = folders
        .iter()
        .flat_map(|folder| files(&root().join(folder)));
    let mut source = String::new();
    for file in files.filter(|file| {
        file.extension()
            .is_some_and(|extension| extension == "rs" || extension == "html")
    }) {
        let text = read(&file);
        let code = text.split("#[cfg(test)]\nmod tests {").next();
        source.extend(code.unwrap_or_default().split_whitespace());
    }
    source
}

#[test]
fn every_translation_has_the_english_ids_and_variables() {
    let english = messages(Language::ENGLISH);
    assert!(english["time-days"].contains("count"));
    for language in Language::all() {
        let translated = messages(language);
        for id in english.keys().chain(translated.keys()) {
            assert_eq!(translated.get(id), english.get(id), "{language:?}: {id}");
        }
    }
}

#[test]
fn every_message_is_compiled_in_and_can_be_formatted() {
    for language in Language::all() {
        for (id, names) in messages(language) {
            let values: Vec<_> = names.iter().map(|name| (name.as_str(), "value")).collect();
            let id: &'static str = id.leak();
            assert_ne!(language.plural(id, 2, &values), id, "{language:?}");
        }
    }
    let folders = fs::read_dir(root().join("catalogues")).unwrap();
    assert_eq!(folders.count(), Language::all().count());
}

#[test]
fn every_translation_says_whether_it_is_reviewed() {
    for file in Language::all().skip(1).flat_map(catalogue) {
        let text = read(&file);
        let first = text.lines().next().unwrap_or_default();
        let is_marked = first.starts_with("### ") && first.contains("reviewed");
        assert!(is_marked, "{}", file.display());
    }
}

#[test]
fn every_message_is_used() {
    let source = source();
    let mut unused = messages(Language::ENGLISH);
    unused.retain(|id, _| !source.contains(&format!("\"{id}\"")));
    assert!(unused.is_empty(), "{:?}", unused.keys());
}

/// An id is a string literal of small words that begins with a topic, or the argument of a
/// language's method.
#[test]
fn every_id_in_the_source_has_a_message() {
    /// Literals that only look like ids.
    const OTHERS: [&str; 3] = ["logout-uri", "time-zone", "time-zones"];

    let (source, english) = (source(), messages(Language::ENGLISH));
    let topics = catalogue(Language::ENGLISH);
    let topics: Vec<_> = topics.iter().map(|name| topic(name) + "-").collect();
    let parts: Vec<_> = source.split('"').collect();
    let mut ids = BTreeSet::new();
    for pair in parts.windows(2) {
        let (before, literal) = (pair[0], pair[1]);
        let is_word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let has_topic = topics.iter().any(|topic| literal.starts_with(topic));
        let methods = ["language.text(", "language.format(", "language.plural("];
        let is_argument = methods.iter().any(|method| before.ends_with(method));
        let is_attribute = before.ends_with("class=") || before.ends_with("id=");
        if is_argument || has_topic && literal.chars().all(is_word) && !is_attribute {
            ids.insert(literal);
        }
    }
    assert!(ids.contains("time-days"));
    ids.retain(|id| !english.contains_key(*id) && !OTHERS.contains(id));
    assert!(ids.is_empty(), "{ids:?}");
}

#[test]
fn english_uses_the_standard_terms() {
    /// Each phrase to avoid, with the standard term for it.
    const TERMS: [(&str, &str); 14] = [
        ("login name", "username"),
        ("real name", "full name"),
        ("mail", "email"),
        ("operator", "admin"),
        ("person", "user"),
        ("people", "users"),
        ("second factor", "MFA"),
        ("refuse", "deny"),
        ("refused", "denied"),
        ("receiver", "SCIM target or webhook"),
        ("dormant", "inactive"),
        ("public name", "domain"),
        ("on each line", "per line"),
        ("link for a new password", "password reset link"),
    ];

    let mut found = Vec::new();
    for file in catalogue(Language::ENGLISH) {
        for line in read(&file).lines().filter(|line| !line.starts_with('#')) {
            // Message ids are not shown to users.
            let text = line.split_once(" =").map_or(line, |(_, text)| text);
            let words: Vec<_> = text.split(|c: char| !c.is_alphabetic()).collect();
            let words = format!(" {} ", words.join(" ").to_lowercase());
            for (old, standard) in TERMS {
                if words.contains(&format!(" {old} ")) || words.contains(&format!(" {old}s ")) {
                    found.push(format!("write \"{standard}\", not \"{old}\": {line}"));
                }
            }
        }
    }
    assert!(found.is_empty(), "{found:#?}");
}

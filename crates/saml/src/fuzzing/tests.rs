//! Tests that responses keep any text, and are in canonical form.

use std::{
    io::Write as _,
    process::{Command, Stdio},
};

use super::*;

/// Random texts of the characters that matter to XML.
fn texts(mut seed: u64) -> impl Iterator<Item = String> {
    let parts = [
        "<", ">", "&", "\"", "'", "\t", "\n", "\r", " ", "]]>", "&#xD;", "<!--", "a", "ü",
        "\u{85}", "\u{2028}", "\u{fffd}", "😀",
    ];
    let mut next = move || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::from(seed.to_be_bytes()[0])
    };
    std::iter::repeat_with(move || {
        (0..next() % 12)
            .map(|_| parts[next() % parts.len()])
            .collect()
    })
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("saml_messages", check, seeds);
}

#[test]
fn random_texts_pass_the_check() {
    texts(1).take(500).for_each(|text| check(text.as_bytes()));
    for forbidden in ["\0", "\u{b}", "\u{1f}", "\u{fffe}", "\u{ffff}"] {
        assert_eq!(response(forbidden), None);
    }
}

#[test]
#[expect(clippy::print_stderr, reason = "a skipped test says so")]
fn whatever_the_values_a_response_equals_its_canonical_form_by_libxml2() {
    let responses: String = texts(2)
        .take(500)
        .map(|text| response(&text).unwrap())
        .collect();
    let xml = format!("<all>{responses}</all>");
    let mut xmllint = Command::new("xmllint");
    let Ok(mut xmllint) = xmllint
        .args(["--exc-c14n", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
    else {
        return eprintln!("skipped: xmllint is not installed");
    };
    xmllint
        .stdin
        .take()
        .unwrap()
        .write_all(xml.as_bytes())
        .unwrap();
    assert!(xmllint.wait_with_output().unwrap().stdout == xml.as_bytes());
}

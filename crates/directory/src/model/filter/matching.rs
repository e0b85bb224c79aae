//! The forms in which LDAP and the console compare text.
//!
//! To *prepare* a text is the term of RFC 4518 for: remove invisible characters, fold case,
//! normalize to Unicode form KC, and drop insignificant spaces.
//!
//! | Comparison | Stored value | Search text |
//! | --- | --- | --- |
//! | LDAP equality | `prepare` | `prepare` |
//! | LDAP substrings | `padded` | `prepare_part` |
//! | Search box | `loose_spellings` | `unaccented` |
//!
//! The search box then applies `without_punctuation` to both.
//!
//! **Invariant:** these forms depend on Unicode tables, so they serve only searches. No stored key
//! and no replicated decision uses them.

use unicase::UniCase;
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

/// Prepares a text by RFC 4518, but keeps its case: without invisible characters, in Unicode form
/// KC, and with single spaces between its words.
pub fn normalize_text(text: &str) -> String {
    single_spaced(&normalized(text))
}

/// Prepares a text for `caseIgnoreMatch` (RFC 4518), with single spaces between its words.
///
/// No character is prohibited, so that a damaged value can still be found and corrected.
pub(super) fn prepare(text: &str) -> String {
    if is_single_spaced_ascii(text) {
        return text.to_ascii_lowercase();
    }
    single_spaced(&case_folded(text))
}

/// Whether [`prepare`] would return `prepared` for this text. Allocates nothing for the usual ASCII
/// text.
pub(super) fn prepares_to(text: &str, prepared: &str) -> bool {
    if is_single_spaced_ascii(text) {
        return text.eq_ignore_ascii_case(prepared);
    }
    prepare(text) == prepared
}

/// Prepares a value for a substring match. A space at each end marks the word boundary there.
pub(super) fn padded(text: &str) -> String {
    if !is_single_spaced_ascii(text) {
        return [" ", &prepare(text), " "].concat();
    }
    let mut padded = [" ", text, " "].concat();
    padded.make_ascii_lowercase();
    padded
}

/// Prepares a part of a substring pattern. Spaces at either end become one, which matches a word
/// boundary of a [`padded`] value.
pub(super) fn prepare_part(part: &str) -> String {
    let folded = case_folded(part);
    let words = single_spaced(&folded);
    let space_if = |has_space| if has_space { " " } else { "" };
    let before = space_if(folded.starts_with(' '));
    // A part of only spaces becomes a single one, which `before` already provides.
    let after = space_if(folded.ends_with(' ') && !words.is_empty());
    [before, &words, after].concat()
}

/// The spellings of a value that the console's search compares: without accents and apostrophes,
/// and also without hyphens if it has any.
pub(super) fn loose_spellings(text: &str) -> impl Iterator<Item = String> {
    let spelling = unaccented(text);
    let joined = spelling.contains('-').then(|| spelling.replace('-', ""));
    [spelling].into_iter().chain(joined)
}

/// Prepares a text, and removes its accents and apostrophes.
pub(super) fn unaccented(text: &str) -> String {
    // The acute accent is often typed as an apostrophe, and would normalize to a space.
    let prepared = prepare(&text.replace(['\'', '’', '‘', 'ʼ', 'ʻ', '`', '´'], ""));
    if prepared.is_ascii() {
        return prepared;
    }
    let mut letters = String::new();
    for letter in prepared.nfd().filter(|letter| !is_combining_mark(*letter)) {
        // Unicode does not decompose these letters.
        match letter {
            'æ' => letters.push_str("ae"),
            'œ' => letters.push_str("oe"),
            'þ' => letters.push_str("th"),
            'đ' | 'ð' => letters.push('d'),
            'ħ' => letters.push('h'),
            'ı' => letters.push('i'),
            'ł' => letters.push('l'),
            'ø' => letters.push('o'),
            '‐'..='—' => letters.push('-'),
            other => letters.push(other),
        }
    }
    letters.nfc().collect()
}

/// The runs of letters and digits in a text, separated by single spaces.
pub(super) fn without_punctuation(text: &str) -> String {
    single_spaced(&text.replace(|character: char| !character.is_alphanumeric(), " "))
}

/// Whether a text consists of words of visible ASCII with single spaces between them. Preparing
/// such a text changes only the case of its letters.
fn is_single_spaced_ascii(text: &str) -> bool {
    // Starting with a space rejects a leading space, and an empty text.
    let mut previous = b' ';
    for byte in text.bytes() {
        let is_single_space = byte == b' ' && previous != b' ';
        if !byte.is_ascii_graphic() && !is_single_space {
            return false;
        }
        previous = byte;
    }
    previous != b' '
}

fn case_folded(text: &str) -> String {
    let folded = UniCase::new(normalized(text)).to_folded_case();
    if folded.is_ascii() {
        return folded;
    }
    // Folding decomposes some letters.
    folded.nfkc().collect()
}

/// Maps and normalizes a text (RFC 4518, sections 2.2 and 2.3).
fn normalized(text: &str) -> String {
    let mapped = text.chars().filter_map(|character| {
        if character.is_whitespace() {
            return Some(' ');
        }
        (!maps_to_nothing(character)).then_some(character)
    });
    if text.is_ascii() {
        return mapped.collect();
    }
    mapped.nfkc().collect()
}

/// The list of RFC 4518, section 2.2.
fn maps_to_nothing(character: char) -> bool {
    character.is_control()
        || matches!(character,
            '\u{ad}' | '\u{34f}' | '\u{6dd}' | '\u{70f}' | '\u{1806}' | '\u{180b}'..='\u{180e}'
            | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2063}'
            | '\u{206a}'..='\u{206f}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffc}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0001}'
            | '\u{e0020}'..='\u{e007f}')
}

fn single_spaced(text: &str) -> String {
    text.split_ascii_whitespace().collect::<Vec<_>>().join(" ")
}

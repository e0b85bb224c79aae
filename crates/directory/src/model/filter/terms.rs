//! The terms that a search index can look for in place of a condition on text.
//!
//! Indexes only propose candidates, and the filter then decides. There are two kinds of index:
//!
//! - The in-memory search index has the [`searchable_texts`] of each object. A condition looks for
//!   its [`Term`]s there.
//! - The stored indexes have each value as a key, with only its ASCII letters in lower case. LDAP
//!   considers more texts equal, so a look-up can miss a value, such as one with two spaces in a
//!   row. The in-memory index also lists those values, the [`key_variants`]. A condition looks for
//!   its [`KeyTerm`] among them.
//!
//! **Invariant:** if a condition matches an object, each of its [`Term`]s is in one of the object's
//! [`searchable_texts`]. So an index of those texts misses no match.
//!
//! **Invariant:** if a condition matches an object that the stored indexes do not propose, one of
//! the object's [`key_variants`] matches the condition's [`KeyTerm`].

use super::{
    Comparison, SearchFilter, TextDerivation, WildcardTextPattern, ascii_prefix, full_name_nfkc,
    has_text_keys, lower, matching, merge_sigmas,
};
use crate::model::{
    object::DirectoryObject,
    schema::{AttributeNumber, Schema},
};

/// Text in lower case that a value must contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Term<'a> {
    /// The text; never empty.
    pub text: &'a str,
    /// The place of the text in the value.
    pub position: TermPosition,
}

impl<'a> Term<'a> {
    fn new(text: &'a str, position: TermPosition) -> Self {
        Self { text, position }
    }
}

/// The place where a value must contain a [`Term`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TermPosition {
    /// The term may be at any place.
    Anywhere,
    /// The value begins with the term.
    Start,
    /// The value equals the term.
    Whole,
}

/// A value or prefix that an LDAP condition may look up in a stored index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyTerm {
    /// The attribute that the condition compares.
    pub attribute: AttributeNumber,
    /// The text, prepared by RFC 4518.
    pub text: String,
    /// Whether `text` is a whole value, not a prefix.
    is_whole: bool,
}

impl KeyTerm {
    /// Whether one of [`key_variants`] equals this value, or begins with this prefix.
    pub fn matches(&self, attribute: AttributeNumber, variant: &str) -> bool {
        attribute == self.attribute
            && variant.starts_with(&self.text)
            && (!self.is_whole || variant.len() == self.text.len())
    }
}

impl SearchFilter {
    /// The terms of all conditions for which the stored indexes may miss objects: the LDAP patterns
    /// that can use such an index.
    pub fn key_terms(&self, schema: &Schema) -> Vec<KeyTerm> {
        if let Self::And(filters) | Self::Or(filters) = self {
            let terms = filters.iter().flat_map(|filter| filter.key_terms(schema));
            return terms.collect();
        }
        if let Self::Like { attribute, like } = self
            && like.comparison == Comparison::Ldap
            && (self.index_prefix(schema).is_some() || self.index_key(schema).is_some())
        {
            return vec![KeyTerm {
                attribute: *attribute,
                text: like.unpadded(&like.prefix).to_owned(),
                is_whole: like.is_whole,
            }];
        }
        Vec::new()
    }

    /// The attribute of an equality or a pattern, and the terms that it requires. `None` for other
    /// conditions.
    pub fn terms(&self) -> Option<(AttributeNumber, Vec<Term<'_>>)> {
        let (attribute, mut terms) = if let Self::Equal {
            attribute, folded, ..
        } = self
        {
            (attribute, vec![Term::new(folded, TermPosition::Whole)])
        } else if let Self::Like { attribute, like } = self {
            (attribute, pattern_terms(like)?)
        } else {
            return None;
        };
        terms.retain(|term| !term.text.is_empty());
        Some((*attribute, terms))
    }
}

/// The terms that a pattern requires of the stored text, including empty ones. `None` if the
/// pattern compares a text with an added prefix, which the index does not have.
fn pattern_terms(like: &WildcardTextPattern) -> Option<Vec<Term<'_>>> {
    // The pattern compares a derived text, but the index has the stored one. This is where the
    // pattern's prefix must be in the stored text.
    let prefix_position = match like.derivation {
        TextDerivation::Unchanged if like.is_whole => TermPosition::Whole,
        TextDerivation::Unchanged | TextDerivation::WithoutLastWord => TermPosition::Start,
        TextDerivation::LastWord => TermPosition::Anywhere,
        TextDerivation::WithPrefix(_) => return None,
    };
    let mut terms = vec![Term::new(like.unpadded(&like.prefix), prefix_position)];
    for part in like.middle.iter().chain([&like.suffix]) {
        if like.comparison == Comparison::Loose {
            // Split at spaces, because they stand for punctuation that the index still contains.
            let words = part.split(' ');
            terms.extend(words.map(|word| Term::new(word, TermPosition::Anywhere)));
        } else {
            terms.push(Term::new(like.unpadded(part), TermPosition::Anywhere));
        }
    }
    Some(terms)
}

/// All spellings of an attribute's values that filters compare, in lower case.
pub fn searchable_texts(
    schema: &Schema,
    object: &DirectoryObject,
    attribute: AttributeNumber,
) -> Vec<String> {
    let row = schema.by_number(attribute);
    let mut texts = Vec::new();
    // Adds a text in the form of each `Comparison`: `Case`, `CaseAndSigma`, `Ldap` and `Loose`.
    let mut add_forms = |text: &str| {
        let lower_case: String = lower(text).collect();
        let merged_sigmas = merge_sigmas(&lower_case);
        let forms = [lower_case, merged_sigmas, matching::prepare(text)];
        for form in forms.into_iter().chain(matching::loose_spellings(text)) {
            if !texts.contains(&form) {
                texts.push(form);
            }
        }
    };
    for value in object.values(attribute) {
        let stored = value.to_string();
        let nfkc = full_name_nfkc(attribute, &stored);
        for text in nfkc.into_iter().chain([stored]) {
            for respelled in row.iter().flat_map(|row| row.syntax.respell(&text)) {
                add_forms(&respelled);
            }
            add_forms(&text);
        }
    }
    texts
}

/// The indexed values of an object that an LDAP search would miss in the stored index, because
/// their key does not match the equivalent ASCII text or its prefix. They are prepared by RFC 4518.
pub fn key_variants(schema: &Schema, object: &DirectoryObject) -> Vec<(AttributeNumber, String)> {
    let mut variants = Vec::new();
    for row in schema.rows().iter().filter(|row| has_text_keys(row)) {
        for text in object.texts(row.number) {
            let key = text.to_ascii_lowercase();
            let prepared = matching::prepare(text);
            // The stored index is searched for a whole ASCII value, or for the ASCII start of a
            // text.
            let index_finds_it = if prepared.is_ascii() {
                key == prepared
            } else {
                key.starts_with(ascii_prefix(&prepared))
            };
            if !index_finds_it {
                variants.push((row.number, prepared));
            }
        }
    }
    variants
}

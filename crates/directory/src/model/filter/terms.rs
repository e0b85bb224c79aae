//! The terms that a search index can look for in place of a condition on text.
//!
//! **Invariant:** if a condition matches an object, each of its [`Term`]s is in one of the object's
//! [`searchable_texts`]. So an index of those texts misses no match.

use super::{DerivedAttributeTextRule, SearchFilter, lower, merge_sigmas, plain_form};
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

impl SearchFilter {
    /// The attribute of an equality or a pattern, and the terms that it requires. `None` for other
    /// conditions.
    pub fn terms(&self) -> Option<(AttributeNumber, Vec<Term<'_>>)> {
        let term = |text, position| Term { text, position };
        let (attribute, mut terms) = if let Self::Equal {
            attribute, folded, ..
        } = self
        {
            (attribute, vec![term(folded.as_str(), TermPosition::Whole)])
        } else if let Self::Like { attribute, like } = self {
            let position = match like.derivation {
                DerivedAttributeTextRule::Unchanged | DerivedAttributeTextRule::WithoutLastWord => {
                    TermPosition::Start
                }
                DerivedAttributeTextRule::LastWord => TermPosition::Anywhere,
                DerivedAttributeTextRule::WithPrefix(_) => return None,
            };
            let others = like.then.iter().chain([&like.ends]);
            let others = others.map(|part| term(part, TermPosition::Anywhere));
            (
                attribute,
                [term(&like.begins, position)]
                    .into_iter()
                    .chain(others)
                    .collect(),
            )
        } else {
            return None;
        };
        terms.retain(|term| !term.text.is_empty());
        Some((*attribute, terms))
    }
}

/// All spellings of an attribute's values that filters compare, in lower case.
pub fn searchable_texts(
    schema: &Schema,
    object: &DirectoryObject,
    attribute: AttributeNumber,
) -> Vec<String> {
    let row = schema.by_number(attribute);
    let mut texts = Vec::new();
    for value in object.values(attribute) {
        let stored = value.to_string();
        for form in plain_form(attribute, &stored).into_iter().chain([stored]) {
            let respelled = row.iter().flat_map(|row| row.syntax.respell(&form));
            texts.extend(respelled.map(|text| lower(&text).collect::<String>()));
            texts.push(lower(&form).collect());
        }
    }
    let with_final_sigma = texts.iter().filter(|text| text.contains('ς'));
    texts.extend(Vec::from_iter(
        with_final_sigma.map(|text| merge_sigmas(text)),
    ));
    texts.dedup();
    texts
}

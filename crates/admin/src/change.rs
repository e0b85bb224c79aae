//! The old and new values of one property in a plan.

use std::fmt;

use quorid_api::{Attribute, AttributeEdit, proto::PropertyChange};
use quorid_directory::Schema;
use serde::Serialize;

use crate::{
    json::terms::standard_value,
    model::names::{apply_edit, values},
};

/// Maximum number of old or new values to display.
const SHOWN_MAX: usize = 10;

/// A property that a plan changes. Both lists are empty if the values are secret, or only change
/// their order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// Name of the attribute, or a word such as `groups`, `members` or `secret`.
    pub name: String,
    /// The values that it loses.
    pub old: Vec<String>,
    /// The values that it gets.
    pub new: Vec<String>,
}

impl Change {
    /// Compares the values before and after, and leaves out those that stay.
    pub(crate) fn between(name: &str, before: &[String], after: &[String]) -> Self {
        let subtract = |list: &[String], excluded: &[String]| {
            let others = list.iter().filter(|value| !excluded.contains(value));
            others.cloned().collect()
        };
        Self {
            name: name.to_owned(),
            old: subtract(before, after),
            new: subtract(after, before),
        }
    }

    /// One change for each of the `stored` attributes that the edits affect.
    pub(crate) fn from_edits(stored: &[Attribute], edits: &[AttributeEdit]) -> Vec<Self> {
        let mut changes: Vec<Self> = Vec::new();
        for name in edits.iter().map(|edit| &edit.attribute) {
            if changes.iter().any(|change| change.name == *name) {
                continue;
            }
            let before = values(stored, name);
            let mut after = before.to_vec();
            for edit in edits.iter().filter(|edit| edit.attribute == *name) {
                apply_edit(&mut after, edit);
            }
            changes.push(Self::between(name, before, &after));
        }
        changes
    }

    /// The change as output shows it, such as with `email` for `mail` and `admin` for `operator`.
    #[must_use]
    pub fn with_standard_terms(&self) -> Self {
        let translate = |values: &[String]| {
            let values = values.iter().map(|value| standard_value(&self.name, value));
            values.map(str::to_owned).collect()
        };
        Self {
            name: Schema::standard_name(&self.name).to_owned(),
            old: translate(&self.old),
            new: translate(&self.new),
        }
    }

    /// A change whose values are not shown.
    pub(crate) fn without_values(name: &str) -> Self {
        Self::between(name, &[], &[])
    }
}

impl From<Change> for PropertyChange {
    fn from(change: Change) -> Self {
        let Change { name, old, new } = change.with_standard_terms();
        Self { name, old, new }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, old, new } = &self.with_standard_terms();
        let list = |values: &[String]| abbreviate(values, SHOWN_MAX);
        match (old.is_empty(), new.is_empty()) {
            (true, true) => write!(f, "{name}: changes"),
            (true, false) => write!(f, "{name}: adds {}", list(new)),
            (false, true) => write!(f, "{name}: removes {}", list(old)),
            (false, false) => write!(f, "{name}: {} -> {}", list(old), list(new)),
        }
    }
}

/// Joins the first `count_max` values with commas, and counts the rest.
#[must_use]
pub fn abbreviate<'a>(values: impl IntoIterator<Item = &'a String>, count_max: usize) -> String {
    let values: Vec<_> = values.into_iter().map(String::as_str).collect();
    match values.split_at_checked(count_max) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => values.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_shown_with_the_standard_terms() {
        for (name, value, expected) in [
            ("mail", "a@x.de", "email: adds a@x.de"),
            ("role", "operator", "role: adds admin"),
            ("title", "operator", "title: adds operator"),
        ] {
            let change = Change::between(name, &[], &[value.to_owned()]);
            assert_eq!(change.to_string(), expected);
        }
    }

    #[test]
    fn a_change_names_only_the_values_that_go_or_come() {
        let words = |text: &str| {
            text.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        for (before, after, expected) in [
            ("a", "b", "x: a -> b"),
            ("a", "a b", "x: adds b"),
            ("a b", "b", "x: removes a"),
            ("a b", "b a", "x: changes"),
            (
                "",
                "a b c d e f g h i j k l",
                "x: adds a, b, c, d, e, f, g, h, i, j and 2 more",
            ),
        ] {
            let change = Change::between("x", &words(before), &words(after));
            assert_eq!(change.to_string(), expected);
        }
    }
}

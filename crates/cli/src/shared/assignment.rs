//! Parses command-line options of the form `attribute=value`, which set attributes of accounts and
//! groups.

use std::collections::BTreeMap;

use clap::Args;
use quorid_api::{Attribute, AttributeEdit, Reason};

use super::errors::{Cause, CommandFailure};

/// Name and value of an attribute, parsed from an option such as `--set email=ana@example.org`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AttributeAssignment {
    pub(crate) attribute: String,
    pub(crate) value: String,
}

/// Splits `attribute=value` into the name and the value of an attribute. Only the servers check
/// whether the value is valid.
pub(crate) fn assignment(text: &str) -> Result<AttributeAssignment, String> {
    let (name, value) = text
        .split_once('=')
        .ok_or("the `=` is missing; write attribute=value, such as email=ana@example.org")?;
    Ok(AttributeAssignment {
        attribute: attribute_name(name)?,
        value: value.to_owned(),
    })
}

/// Parses the name of an attribute and replaces hyphens by underscores. Only the servers check
/// whether the attribute exists, because admins can add custom attributes to the schema.
pub(crate) fn attribute_name(text: &str) -> Result<String, String> {
    let text = text.trim();
    match text {
        "" => Err("no attribute name before the `=`; write email=ana@example.org".to_owned()),
        _ => Ok(text.replace('-', "_")),
    }
}

/// Whether a command-line argument looks like `attribute=value`, such as `email=ana@example.org`,
/// and not like a user's name.
pub(crate) fn looks_like_assignment(text: &str) -> bool {
    let name = text.split_once('=').map_or("", |(name, _)| name);
    let is_name_char =
        |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '_' | '-');
    name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(is_name_char)
}

/// Options that set attributes of a new account or group.
#[derive(Args, Debug)]
pub(crate) struct InitialAttributes {
    /// Set an attribute of the new account or group; may be repeated
    #[arg(long = "set", value_name = "ATTRIBUTE=VALUE", value_parser = assignment)]
    set: Vec<AttributeAssignment>,
    /// Assign the next free POSIX user or group ID (UID or GID)
    #[arg(long)]
    pub(crate) posix: bool,
}

impl InitialAttributes {
    pub(crate) fn values(self) -> Vec<Attribute> {
        let attribute = |given: AttributeAssignment| Attribute {
            name: given.attribute,
            values: vec![given.value],
        };
        self.set.into_iter().map(attribute).collect()
    }
}

/// Options that change attributes of an existing account or group.
#[derive(Args, Debug)]
pub(crate) struct AttributeChangeOptions {
    /// Replace all values of an attribute with this value; repeat the option to set multiple values
    #[arg(long, value_name = "ATTRIBUTE=VALUE", value_parser = assignment)]
    set: Vec<AttributeAssignment>,
    /// Add a value to an attribute, keeping its existing values
    #[arg(long, value_name = "ATTRIBUTE=VALUE", value_parser = assignment)]
    add: Vec<AttributeAssignment>,
    /// Remove a value from an attribute
    #[arg(long, value_name = "ATTRIBUTE=VALUE", value_parser = assignment)]
    remove: Vec<AttributeAssignment>,
    /// Remove all values of an attribute
    #[arg(long, value_name = "ATTRIBUTE", value_parser = attribute_name)]
    clear: Vec<String>,
    /// Assign the next free POSIX user or group ID (UID or GID), unless the account or group
    /// already has one
    #[arg(long)]
    posix: bool,
}

impl AttributeChangeOptions {
    /// Returns the attribute edits in the order in which they take effect: clear, replace, add,
    /// remove, then assign a POSIX number.
    pub(crate) fn edits(self) -> Vec<AttributeEdit> {
        let mut set = BTreeMap::<String, Vec<String>>::new();
        for AttributeAssignment { attribute, value } in self.set {
            set.entry(attribute).or_default().push(value);
        }
        let clear = self.clear.iter().map(|name| AttributeEdit::clear(name));
        let set = set
            .into_iter()
            .map(|(name, values)| AttributeEdit::replace(&name, values));
        let add = self.add.into_iter();
        let add =
            add.map(|assignment| AttributeEdit::add(&assignment.attribute, [assignment.value]));
        let remove = self.remove.into_iter();
        let remove = remove
            .map(|assignment| AttributeEdit::remove(&assignment.attribute, [assignment.value]));
        let posix = self.posix.then(|| AttributeEdit::assign("posix_number"));
        let edits = clear.chain(set).chain(add).chain(remove);
        edits.chain(posix).collect()
    }
}

/// Adds a hint if the edits were rejected and one has an empty value, as in `--set title=`.
pub(crate) fn suggest_clear(failure: CommandFailure, edits: &[AttributeEdit]) -> CommandFailure {
    let is_empty = |edit: &&AttributeEdit| edit.values.iter().any(|value| value.trim().is_empty());
    match edits.iter().find(is_empty) {
        Some(edit) if failure.cause == Cause::from(Reason::InvalidValue) => failure.hint(format!(
            "--clear {}, to remove the attribute",
            edit.attribute
        )),
        Some(_) | None => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_equals_sign_separates_name_and_value() {
        let parsed = assignment("employee-number=a=b").expect("an assignment");
        assert_eq!(parsed.attribute, "employee_number");
        assert_eq!(parsed.value, "a=b");
    }

    #[test]
    fn a_full_name_is_not_taken_for_an_assignment() {
        for (text, is_assignment) in [
            ("mail=ana@example.org", true),
            ("employee-number=", true),
            ("line2=x", true),
            ("Ana Lima", false),
            ("ana lima = ana", false),
            ("=ana", false),
        ] {
            assert_eq!(looks_like_assignment(text), is_assignment, "{text}");
        }
    }

    #[test]
    fn an_invalid_assignment_is_refused_with_an_example() {
        let error = assignment("mail").expect_err("no value");
        assert!(error.contains("email=ana@example.org"), "{error}");
        let error = assignment("=x").expect_err("no attribute");
        assert!(error.contains("email=ana@example.org"), "{error}");
    }
}

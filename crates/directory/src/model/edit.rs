//! Edits of attributes, as requests and log entries contain them.

use crate::model::{
    name::{FullName, GroupName, Username},
    schema::{AttributeNumber, GROUP_NAME, LOGIN_NAME, POSIX_NUMBER, REAL_NAME},
    value::AttributeValue,
};

/// A change of one attribute.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct AttributeEdit {
    /// The attribute to change.
    pub attribute: AttributeNumber,
    /// The change of the attribute's values.
    pub action: EditAction,
}

/// How an edit changes the values of an attribute.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum EditAction {
    /// Adds these values to the attribute.
    Add(Vec<AttributeValue>),
    /// Removes these values from the attribute.
    Remove(Vec<AttributeValue>),
    /// Replaces all values of the attribute by these values.
    Replace(Vec<AttributeValue>),
    /// Removes all values of the attribute.
    Clear,
    /// Assigns the next free POSIX number of the directory to the attribute, unless it has a value.
    Assign,
}

impl AttributeEdit {
    /// An edit that sets the username.
    pub fn username(name: &Username) -> Self {
        Self::set(LOGIN_NAME, AttributeValue::Text(name.as_str().to_owned()))
    }

    /// An edit that sets the full name.
    pub fn full_name(name: &FullName) -> Self {
        Self::set(REAL_NAME, AttributeValue::Text(name.as_str().to_owned()))
    }

    /// An edit that sets the name of a group.
    pub fn group_name(name: &GroupName) -> Self {
        Self::set(GROUP_NAME, AttributeValue::Text(name.as_str().to_owned()))
    }

    /// An edit that assigns the next free POSIX number, unless the object already has one.
    pub fn assign_posix_number() -> Self {
        Self {
            attribute: POSIX_NUMBER,
            action: EditAction::Assign,
        }
    }

    /// An edit that replaces all values of an attribute by a single one.
    pub fn set(attribute: AttributeNumber, value: AttributeValue) -> Self {
        Self {
            attribute,
            action: EditAction::Replace(vec![value]),
        }
    }
}

impl EditAction {
    /// The values that the edit adds, removes or sets.
    pub fn values(&self) -> &[AttributeValue] {
        match self {
            Self::Add(values) | Self::Remove(values) | Self::Replace(values) => values,
            Self::Clear | Self::Assign => &[],
        }
    }
}

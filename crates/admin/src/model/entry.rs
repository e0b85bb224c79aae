//! The entries of a configuration file, and their values.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Values by the names of their attributes.
pub type Attributes = BTreeMap<String, Values>;

// An entry of a file, with its place.
#[allow(
    missing_docs,
    reason = "doc comments would become part of the JSON Schema"
)]
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(inline))]
#[serde(transparent)]
pub struct Entry<T> {
    /// File, line and name, with which each error about the entry begins.
    #[serde(skip)]
    pub place: String,
    pub value: T,
}

impl<T> From<T> for Entry<T> {
    fn from(value: T) -> Self {
        Self {
            place: String::new(),
            value,
        }
    }
}

/// One value, or a list of them. An empty list removes an attribute.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a quoted string, a whole number, true, false, or a list of strings"
)]
#[allow(
    missing_docs,
    reason = "doc comments would become part of the JSON Schema"
)]
pub enum Values {
    Flag(bool),
    Number(u64),
    Text(String),
    List(Vec<String>),
}

impl Values {
    /// The values as the API takes them.
    pub fn texts(&self) -> Vec<String> {
        match self {
            Self::Flag(flag) => vec![flag.to_string()],
            Self::Number(number) => vec![number.to_string()],
            Self::Text(text) => vec![text.clone()],
            Self::List(texts) => texts.clone(),
        }
    }
}

/// `None` for the default value, so that a file omits its key.
pub(crate) fn non_default<T: Default + PartialEq>(value: T) -> Option<T> {
    (value != T::default()).then_some(value)
}

//! Entries of a file of configuration, and their values.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Values by the names of their attributes.
pub(crate) type Attributes = BTreeMap<String, Values>;

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(inline))]
#[serde(transparent)]
pub(crate) struct Entry<T> {
    /// File, line and name, with which each error about the entry begins.
    #[serde(skip)]
    pub(crate) place: String,
    pub(crate) value: T,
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
    expecting = "expected a text in quotes, a whole number, true, false, or a list of texts"
)]
pub(crate) enum Values {
    Flag(bool),
    Number(u64),
    Text(String),
    List(Vec<String>),
}

impl Values {
    pub(crate) fn texts(&self) -> Vec<String> {
        match self {
            Self::Flag(flag) => vec![flag.to_string()],
            Self::Number(number) => vec![number.to_string()],
            Self::Text(text) => vec![text.clone()],
            Self::List(texts) => texts.clone(),
        }
    }
}

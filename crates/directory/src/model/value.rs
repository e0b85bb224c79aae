//! Attribute values, normalised by the syntax of their attribute.

use std::fmt;

/// One value of an attribute. The attribute's [`AttributeSyntax`](crate::AttributeSyntax)
/// determines its type.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AttributeValue {
    /// A text value, normalised by the syntax of its attribute.
    Text(String),
    /// A numeric value: an unsigned integer, such as a POSIX number.
    Number(u64),
}

impl AttributeValue {
    /// The text of the attribute value; `None` for a number.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Number(_) => None,
        }
    }
}

/// Decodes the normalised value of a boolean attribute.
pub fn is_true(text: &str) -> bool {
    text == "true"
}

/// Formats the attribute value as users and programs read and write it.
impl fmt::Display for AttributeValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Number(number) => number.fmt(f),
        }
    }
}

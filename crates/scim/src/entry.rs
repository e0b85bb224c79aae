//! Conversion between JSON and attribute values for SCIM, and the typed entries of lists such as
//! `emails`.

use quorid_directory::{AttributeSyntax, AttributeValue, OPENS_APP, SchemaAttribute, is_true};
use serde_json::{Value as Json, json};

use super::{
    attribute_paths::{ScimResourceType, VALUE},
    filter::{CompareOp, Condition},
};

/// SCIM type of the first entry in a list such as `emails`. The directory belongs to an employer,
/// so a user's first address counts as the work address.
const FIRST_TYPE: &str = "work";
/// SCIM type of all entries after the first in a list such as `emails`.
const OTHER_TYPE: &str = "other";

/// Converts a JSON value, or the member `value` of a JSON object, to text. Some SCIM clients send
/// `"True"` instead of `true`, so both give the same text, apart from case.
pub(super) fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Null => String::new(),
        Json::Object(parts) => part(parts, VALUE).map(text).unwrap_or_default(),
        Json::Bool(_) | Json::Number(_) | Json::Array(_) => value.to_string(),
    }
}

/// Returns the entries of a JSON array. Any other value counts as a list with one entry.
pub(super) fn as_list(value: Option<&Json>) -> &[Json] {
    match value {
        Some(Json::Array(entries)) => entries,
        Some(entry) => std::slice::from_ref(entry),
        None => &[],
    }
}

/// Finds a member of a JSON object by its name, ignoring case.
pub(super) fn part<'j>(parts: &'j serde_json::Map<String, Json>, name: &str) -> Option<&'j Json> {
    let mut parts = parts.iter();
    let found = parts.find(|(key, _)| key.eq_ignore_ascii_case(name));
    found.map(|(_, value)| value)
}

/// Converts an attribute value to JSON for SCIM. `base` is the URL of the SCIM service, for
/// references to users.
pub(super) fn to_json(row: &SchemaAttribute, value: &AttributeValue, base: &str) -> Json {
    match (row.syntax, value) {
        (_, AttributeValue::Number(number)) => Json::from(*number),
        (AttributeSyntax::Flag, AttributeValue::Text(text)) => Json::from(is_true(text)),
        // Apps are not SCIM resources, so they have no URL.
        (AttributeSyntax::Reference, AttributeValue::Text(id)) if row.number == OPENS_APP => {
            json!({VALUE: id})
        }
        (AttributeSyntax::Reference, AttributeValue::Text(id)) => {
            json!({VALUE: id, "$ref": ScimResourceType::User.location(base, id)})
        }
        (_, AttributeValue::Text(text)) => Json::from(text.as_str()),
    }
}

/// Entry of a SCIM list such as `emails`. The directory stores only the values and their order. The
/// server derives `type` and `primary` from the position in the list.
#[derive(Debug, Clone, Copy)]
pub(super) struct ListEntry<'v> {
    pub(super) value: &'v str,
    pub(super) is_first: bool,
}

impl ListEntry<'_> {
    fn kind(&self) -> &'static str {
        if self.is_first {
            FIRST_TYPE
        } else {
            OTHER_TYPE
        }
    }

    pub(super) fn to_json(self) -> Json {
        let mut entry = json!({VALUE: self.value, "type": self.kind()});
        if self.is_first {
            entry["primary"] = true.into();
        }
        entry
    }

    /// Whether the list entry meets the condition of a SCIM path such as `emails[type eq "work"]`.
    pub(super) fn matches(&self, condition: &Condition) -> bool {
        match condition {
            Condition::And(all) => all.iter().all(|condition| self.matches(condition)),
            Condition::Or(any) => any.iter().any(|condition| self.matches(condition)),
            Condition::Not(condition) => !self.matches(condition),
            Condition::Present(path) => self.sub_attribute(&path.attribute).is_some(),
            Condition::Compared { path, op, value } => {
                let Some(actual) = self.sub_attribute(&path.attribute) else {
                    return *op == CompareOp::NotEqual;
                };
                let actual = actual.to_lowercase();
                let value = text(value).to_lowercase();
                match op {
                    CompareOp::Equal => actual == value,
                    CompareOp::NotEqual => actual != value,
                    CompareOp::Contains => actual.contains(&value),
                    CompareOp::StartsWith => actual.starts_with(&value),
                    CompareOp::EndsWith => actual.ends_with(&value),
                    CompareOp::Greater => actual > value,
                    CompareOp::GreaterOrEqual => actual >= value,
                    CompareOp::Less => actual < value,
                    CompareOp::LessOrEqual => actual <= value,
                }
            }
        }
    }

    fn sub_attribute(&self, part: &str) -> Option<&str> {
        match part.to_ascii_lowercase().as_str() {
            VALUE => Some(self.value),
            "type" => Some(self.kind()),
            "primary" => Some(if self.is_first { "true" } else { "false" }),
            _ => None,
        }
    }
}

/// Whether the directory stores an entry of a SCIM list such as `emails`. Entries of other types
/// than `work` and `other`, such as private addresses, are ignored unless they are marked as
/// primary.
pub(super) fn is_stored(entry: &Json) -> bool {
    let Json::Object(parts) = entry else {
        return true;
    };
    let kind = part(parts, "type").map(text).unwrap_or_default();
    is_primary(entry)
        || ["", FIRST_TYPE, OTHER_TYPE]
            .iter()
            .any(|known| known.eq_ignore_ascii_case(&kind))
}

/// Whether a list entry in a SCIM request is marked as primary.
pub(super) fn is_primary(entry: &Json) -> bool {
    let Json::Object(parts) = entry else {
        return false;
    };
    part(parts, "primary").is_some_and(|value| text(value).eq_ignore_ascii_case("true"))
}

/// Whether a condition concerns the type of list entries, as in `emails[type eq "work"]`.
pub(super) fn tests_type(condition: &Condition) -> bool {
    match condition {
        Condition::And(all) | Condition::Or(all) => all.iter().any(tests_type),
        Condition::Not(condition) => tests_type(condition),
        Condition::Present(path) | Condition::Compared { path, .. } => {
            path.attribute.eq_ignore_ascii_case("type")
        }
    }
}

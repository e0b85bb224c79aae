//! Flattens the nested JSON of HR systems into keys such as `work.title`, which presets name.

use serde_json::{Map, Value};

use super::json::JsonObjectMembers;

/// Replaces each nested object by its members, unless `is_skipped` accepts its path.
pub(crate) fn flatten(
    JsonObjectMembers(members): JsonObjectMembers,
    is_skipped: &impl Fn(&str) -> bool,
) -> JsonObjectMembers {
    let mut flat = Vec::new();
    let has = |key: &str| members.iter().any(|(other, _)| other == key);
    // In a record of the form `{"type", "attributes"}`, the keys of `attributes` get no prefix.
    let is_resource = has("type") && has("attributes");
    for (key, value) in members {
        let path = if is_resource && key == "attributes" {
            String::new()
        } else {
            key
        };
        add(&mut flat, path, value, is_skipped);
    }
    JsonObjectMembers(flat)
}

fn add(
    flat: &mut Vec<(String, Value)>,
    path: String,
    mut value: Value,
    is_skipped: &impl Fn(&str) -> bool,
) {
    if let Value::Object(object) = &mut value
        && !is_skipped(&path)
    {
        if let Some(content) = take_content(object) {
            return add(flat, path, content, is_skipped);
        }
        let separator = if path.is_empty() { "" } else { "." };
        for (key, value) in std::mem::take(object) {
            add(flat, format!("{path}{separator}{key}"), value, is_skipped);
        }
    } else {
        flat.push((path, value));
    }
}

/// Takes the content out of Personio's wrappers `{"label", "value"}` and `{"type", "attributes"}`.
fn take_content(object: &mut Map<String, Value>) -> Option<Value> {
    if object.contains_key("label") {
        object.remove("value")
    } else if object.contains_key("type") {
        object.remove("attributes")
    } else {
        None
    }
}

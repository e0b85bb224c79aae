//! Selection of the attributes in a SCIM response (RFC 7644, 3.9).

use serde_json::{Map, Value as Json};

use super::attribute_paths::{AttributePath, ScimResourceType};

/// SCIM attributes that every response has, whatever the client selects.
const ALWAYS: [&str; 2] = ["id", "schemas"];

/// Selection of the attributes that a SCIM response contains.
#[derive(Debug, Default)]
pub(super) struct ScimAttributeSelection {
    /// Attributes that the SCIM client requested, each as the JSON keys that lead to it, such as
    /// `["name", "givenName"]`. Empty if the client did not list any.
    only: Vec<Vec<String>>,
    /// Attributes that the SCIM client excluded, in the same form. Ignored unless `only` is empty.
    without: Vec<Vec<String>>,
}

impl ScimAttributeSelection {
    /// Parses the SCIM parameters `attributes` and `excludedAttributes`, which are lists separated
    /// by commas.
    pub(super) fn new(resource_type: ScimResourceType, only: &str, without: &str) -> Self {
        let read = |list: &str| {
            let names = list
                .split(',')
                .map(str::trim)
                .filter(|name| !name.is_empty());
            names
                .map(|name| json_keys(resource_type, AttributePath::plain(name)))
                .collect()
        };
        Self {
            only: read(only),
            without: read(without),
        }
    }

    /// Whether the SCIM response contains this core attribute or any part of it.
    pub(super) fn has(&self, attribute: &str) -> bool {
        let starts_with_attribute = |keys: &Vec<String>| keys[0].eq_ignore_ascii_case(attribute);
        if self.only.is_empty() {
            !self
                .without
                .iter()
                .any(|path| path.len() == 1 && starts_with_attribute(path))
        } else {
            self.only.iter().any(starts_with_attribute)
        }
    }

    /// Whether the SCIM client listed the attributes that the response should contain.
    pub(super) fn lists_attributes(&self) -> bool {
        !self.only.is_empty()
    }

    /// Removes the attributes that the SCIM client did not select from a resource.
    pub(super) fn trim(&self, attributes: &mut Map<String, Json>) {
        let always: Vec<_> = ALWAYS
            .iter()
            .filter_map(|name| attributes.remove_entry(*name))
            .collect();
        let keep = self.lists_attributes();
        let paths = if keep { &self.only } else { &self.without };
        let paths: Vec<_> = paths.iter().map(Vec::as_slice).collect();
        filter_attributes(attributes, &paths, keep);
        attributes.extend(always);
    }
}

/// Converts a SCIM attribute path to the JSON keys that lead to the attribute. A schema extension
/// is a JSON object under the name of its schema.
fn json_keys(resource_type: ScimResourceType, path: AttributePath) -> Vec<String> {
    let schema = path
        .schema
        .filter(|schema| !schema.eq_ignore_ascii_case(resource_type.core()));
    let attribute = Some(path.attribute).filter(|attribute| !attribute.is_empty());
    let mut keys: Vec<_> = schema
        .into_iter()
        .chain(attribute)
        .chain(path.sub)
        .collect();
    // `has` reads the first key of every path. The empty key matches no attribute.
    if keys.is_empty() {
        keys.push(String::new());
    }
    keys
}

/// Filters the attributes of a SCIM resource: keeps only the attributes in `named` if `keep` is
/// true, and otherwise removes them.
fn filter_attributes(attributes: &mut Map<String, Json>, named: &[&[String]], keep: bool) {
    attributes.retain(|name, value| {
        // Collect the rest of each path that leads into this attribute. A path that ends here
        // decides about the whole attribute.
        let mut deeper = Vec::new();
        for keys in named {
            if let [first, rest @ ..] = keys
                && first.eq_ignore_ascii_case(name)
            {
                if rest.is_empty() {
                    return keep;
                }
                deeper.push(rest);
            }
        }
        if deeper.is_empty() {
            return !keep;
        }
        match value {
            Json::Object(parts) => filter_attributes(parts, &deeper, keep),
            Json::Array(entries) => {
                for parts in entries.iter_mut().filter_map(Json::as_object_mut) {
                    filter_attributes(parts, &deeper, keep);
                }
            }
            Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => {}
        }
        true
    });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn attributes_are_selected_and_excluded() {
        const DEPARTMENT: &str =
            "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:department";
        const EXTENSION: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
        let whole = json!({
            "schemas": [], "id": "1", "title": "Boss",
            "emails": [{"value": "a@b", "type": "work"}],
            EXTENSION: {"department": "Sales", "employeeNumber": "7"},
        });
        for (only, without, expected) in [
            ("", "", whole.clone()),
            (
                "Emails.value, title",
                "",
                json!({"schemas": [], "id": "1", "title": "Boss", "emails": [{"value": "a@b"}]}),
            ),
            (
                DEPARTMENT,
                "",
                json!({"schemas": [], "id": "1", EXTENSION: {"department": "Sales"}}),
            ),
            (
                "",
                "id,emails.type,title,urn:ietf:params:scim:schemas:extension:enterprise:2.0:User",
                json!({"schemas": [], "id": "1", "emails": [{"value": "a@b"}]}),
            ),
        ] {
            let Json::Object(mut attributes) = whole.clone() else {
                panic!("no object");
            };
            ScimAttributeSelection::new(ScimResourceType::User, only, without)
                .trim(&mut attributes);
            assert_eq!(Json::Object(attributes), expected, "{only} / {without}");
        }
    }
}

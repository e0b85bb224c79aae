//! Replaces the stored names of roles, actors and attributes with the manual's terms. gRPC has the
//! stored ones.

use std::borrow::Cow;

use quorid_api::proto::json_rule::Term;
use quorid_directory::{ROLE, Role, Schema};

use super::{shape::Object, writer::Message};
use crate::model::names::default_name;

/// Translates one value of a field of `message`.
pub(super) fn translate<'a>(
    term: Term,
    text: &'a str,
    object: &Object,
    message: &Message<'_>,
) -> Cow<'a, str> {
    let sibling = |name: &str| object.field(name).map(|field| field.number);
    match term {
        Term::Unspecified => text.into(),
        Term::Actor => standard_actor(text),
        Term::Role => standard_role(text).into(),
        Term::Attribute => {
            if sibling("shadowed").is_some_and(|number| message.has(number)) {
                text.into()
            } else {
                Schema::standard_name(text).into()
            }
        }
        Term::AttributeValue => {
            let attribute = sibling("attribute").map_or("", |number| message.text(number));
            standard_changed_value(attribute, text).into()
        }
        Term::Certificates => {
            if sibling("name").is_some_and(|number| message.text(number) == "certificates") {
                standard_certificates(text).into()
            } else {
                text.into()
            }
        }
    }
}

/// Returns `admin olga` for `operator olga`, and other actors as they are.
pub fn standard_actor(actor: &str) -> Cow<'_, str> {
    match actor.strip_prefix("operator ") {
        Some(name) => format!("admin {name}").into(),
        None => actor.into(),
    }
}

/// Returns `admin` for `operator`, and other texts as they are.
pub fn standard_role(role: &str) -> &str {
    match Role::parse(role) {
        Some(role) => role.standard_name(),
        None => role,
    }
}

/// The form in which people see a value: the standard name of a role, or else the value itself.
pub fn standard_value<'a>(attribute: &str, value: &'a str) -> &'a str {
    if attribute == default_name(ROLE) {
        standard_role(value)
    } else {
        value
    }
}

/// Like [`standard_value`] for the history, where `settings` lists the site's changed settings.
pub fn standard_changed_value<'a>(attribute: &str, value: &'a str) -> &'a str {
    if attribute == "settings" && value == "mail" {
        "email"
    } else {
        standard_value(attribute, value)
    }
}

/// Returns `certificates of admin olga` for `certificates of operator olga`.
pub fn standard_certificates(name: &str) -> String {
    name.replacen("certificates of operator ", "certificates of admin ", 1)
}

#[cfg(test)]
mod tests {
    use quorid_api::proto::{AttributeChange, Change};
    use serde_json::json;

    use crate::json::to_value;

    #[test]
    fn only_a_revocation_has_its_holder_renamed() {
        for (name, expected) in [
            ("certificates", "certificates of admin olga"),
            ("groups/0199", "certificates of operator olga"),
        ] {
            let json = to_value(&Change {
                name: name.to_owned(),
                display_name: "certificates of operator olga".to_owned(),
                ..Change::default()
            });
            assert_eq!(json["display_name"], expected);
        }
    }

    #[test]
    fn a_change_has_the_standard_terms() {
        for (attribute, shadowed, value, expected_attribute, expected_value) in [
            ("mail", false, "a@x.de", "email", "a@x.de"),
            ("mail", true, "a@x.de", "mail", "a@x.de"),
            ("login_name", false, "operator", "username", "operator"),
            ("role", false, "operator", "role", "admin"),
            ("role", false, "reader", "role", "reader"),
            ("settings", false, "mail", "settings", "email"),
        ] {
            let json = to_value(&Change {
                actor: "operator olga".to_owned(),
                attributes: vec![AttributeChange {
                    attribute: attribute.to_owned(),
                    before: Vec::new(),
                    after: vec![value.to_owned()],
                    shadowed,
                }],
                ..Change::default()
            });
            assert_eq!(json["actor"], "admin olga");
            assert_eq!(
                json["attributes"],
                json!([{"attribute": expected_attribute, "before": [], "after": [expected_value]}])
            );
        }
    }
}

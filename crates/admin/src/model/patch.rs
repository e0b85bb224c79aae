//! Converts the fields of a typed resource to edits of attributes.
//!
//! **Invariant:** a value that the object already has causes no edit. A client can thus send a
//! response back, even if it has attributes that the client may not change.

use std::collections::BTreeMap;

use prost_types::{FieldMask, Struct};
use quorid_directory::{
    AttributeEdit, AttributeNumber, DISABLED, DirectoryObject, EditAction, HOLDS, Hold, MAIL, ROLE,
    Schema,
};
use quorid_service::PasswordChange;

use super::{attributes::from_struct, names::builtin_row};
use crate::{convert, json::terms::standard_role, status::RequestError};

/// The fields that a request gives a user, a service account or a group. `None` keeps a value.
#[derive(Default)]
pub(crate) struct Patch {
    /// Username, full name and group name, by their attributes.
    pub(crate) names: Vec<(AttributeNumber, Option<String>)>,
    pub(crate) email: Option<String>,
    pub(crate) disabled: Option<bool>,
    pub(crate) password: Option<String>,
    pub(crate) password_hash: Option<String>,
    pub(crate) attributes: Option<Struct>,
    pub(crate) assign_posix_number: Option<bool>,
    /// Names of the object's groups. A request can repeat them, but not change them.
    pub(crate) groups: Option<Vec<String>>,
    pub(crate) etag: String,
}

impl Patch {
    pub(crate) fn attribute_names(&self) -> Vec<&str> {
        let objects = self.attributes.iter();
        let names = objects.flat_map(|object| object.fields.keys());
        names.map(String::as_str).collect()
    }

    /// Removes the password and its hash, so that no copy of them stays here.
    pub(crate) fn take_password(&mut self) -> Result<PasswordChange, RequestError> {
        if self.password.is_none() && self.password_hash.is_none() {
            return Ok(PasswordChange::Keep);
        }
        let password = self.password.get_or_insert_default();
        let hash = self.password_hash.get_or_insert_default();
        if let Some(hash) = convert::password_hash(password, hash)? {
            return Ok(PasswordChange::SetVerifier(hash));
        }
        Ok(convert::password(password)?.map_or(PasswordChange::Remove, PasswordChange::Set))
    }

    /// Returns the edits for an object, or for a new one if `before` is `None`.
    pub(crate) fn edits(
        self,
        schema: &Schema,
        before: Option<&DirectoryObject>,
    ) -> Result<Vec<AttributeEdit>, RequestError> {
        let stored = |number| -> Vec<String> {
            let values = before.map_or(&[][..], |object| object.values(number));
            values.iter().map(ToString::to_string).collect()
        };
        let mut given = from_struct(schema, self.attributes.unwrap_or_default())?;
        given.retain(|(attribute, _)| !attribute.is_read_only());
        for (number, name) in self.names {
            given.extend(name.map(|name| (builtin_row(schema, number), vec![name])));
        }
        let mut wanted = BTreeMap::new();
        for (attribute, texts) in given {
            if (attribute.number == DISABLED && self.disabled.is_some())
                || wanted.insert(attribute.number, texts).is_some()
            {
                let name = &attribute.name;
                return Err(RequestError::Edit(format!(
                    "the request sets `{name}` twice; remove it from `attributes`"
                )));
            }
        }

        let stored_emails = stored(MAIL);
        if let Some(email) = self.email
            && email != stored_emails.first().map_or("", String::as_str)
        {
            check_email(schema, &email)?;
            set_primary(wanted.entry(MAIL).or_insert(stored_emails), email);
        }

        let lists_holds = wanted.get(&HOLDS).is_some_and(|holds| !holds.is_empty());
        let mut edits = Vec::new();
        for (number, texts) in wanted {
            // Compare before parsing: a value that the reader sees only in part is not valid.
            let stored = stored(number);
            let roles = stored.iter().map(|role| standard_role(role));
            let is_same =
                texts == stored || (number == ROLE && roles.eq(texts.iter().map(String::as_str)));
            if !is_same {
                edits.push(replace(schema, number, &texts)?);
            }
        }

        // An account that only a sync has disabled gets the manual hold too, unless the request
        // states its holds, as a response does.
        let holds = before.map(DirectoryObject::holds).unwrap_or_default();
        let is_held = holds.contains(&Hold::Manual) || (lists_holds && !holds.is_empty());
        match self.disabled {
            Some(true) if !is_held => edits.push(replace(schema, DISABLED, &["true".to_owned()])?),
            Some(false) if !holds.is_empty() => edits.push(replace(schema, DISABLED, &[])?),
            Some(_) | None => {}
        }
        if self.assign_posix_number == Some(true) {
            edits.push(AttributeEdit::assign_posix_number());
        }
        Ok(edits)
    }
}

/// Validates the field `email`, so that an error names it instead of the attribute.
fn check_email(schema: &Schema, email: &str) -> Result<(), RequestError> {
    if !email.is_empty()
        && let Err(RequestError::Value { why, .. }) = replace(schema, MAIL, &[email.to_owned()])
    {
        return Err(RequestError::Argument {
            field: "email",
            why,
        });
    }
    Ok(())
}

/// Replaces the first email address. An empty `primary` removes all of them.
fn set_primary(emails: &mut Vec<String>, primary: String) {
    if primary.is_empty() {
        emails.clear();
    } else if emails.contains(&primary) {
        // A secondary address moves to the front, and none is lost.
        emails.sort_by_key(|email| *email != primary);
    } else if let Some(first) = emails.first_mut() {
        *first = primary;
    } else {
        emails.push(primary);
    }
}

/// The edit that gives an attribute exactly these values.
fn replace(
    schema: &Schema,
    attribute: AttributeNumber,
    texts: &[String],
) -> Result<AttributeEdit, RequestError> {
    let action = if texts.is_empty() {
        EditAction::Clear
    } else {
        let row = schema.by_number(attribute);
        let row = row.expect("the attribute is built in or was found in this schema");
        let values = texts.iter().map(|text| convert::value(schema, row, text));
        EditAction::Replace(values.collect::<Result<_, _>>()?)
    };
    Ok(AttributeEdit { attribute, action })
}

/// Selects the fields of a message that a request sets. Without paths, it selects those that are
/// not empty (AIP-134).
#[derive(Default)]
pub(crate) struct Mask(Vec<String>);

impl Mask {
    /// Fails if the mask has a path that is not among `fields`.
    pub(crate) fn parse(mask: Option<FieldMask>, fields: &[&str]) -> Result<Self, RequestError> {
        let paths = mask.unwrap_or_default().paths;
        if !paths.iter().all(|path| fields.contains(&path.as_str())) {
            let fields = fields.join(", ");
            let why = format!("update_mask can contain only these fields: {fields}");
            return Err(RequestError::FieldMask(why));
        }
        Ok(Self(paths))
    }

    /// Returns the value of a field if the mask selects it.
    pub(crate) fn select<T: Default + PartialEq>(&self, field: &str, value: T) -> Option<T> {
        let is_selected = if self.0.is_empty() {
            value != T::default()
        } else {
            self.0.iter().any(|path| path == field)
        };
        is_selected.then_some(value)
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{AttributeValue, WEBHOOK_ADDRESS};

    use super::{super::attributes::to_struct, *};

    fn object(attributes: &[(AttributeNumber, &str)]) -> DirectoryObject {
        let value = |text: &str| vec![AttributeValue::Text(text.to_owned())];
        let attributes = attributes.iter();
        DirectoryObject::draft_service(
            attributes
                .map(|(number, text)| (*number, value(text)))
                .collect(),
        )
    }

    #[test]
    fn a_response_that_is_sent_back_causes_no_edit() {
        let schema = Schema::builtin();
        let before = object(&[
            (MAIL, "ana@example.org"),
            (DISABLED, "true"),
            (HOLDS, "import:hr"),
            (ROLE, "operator"),
            (WEBHOOK_ADDRESS, "https://example.org/#hidden"),
        ]);
        let shown = [MAIL, HOLDS, ROLE, WEBHOOK_ADDRESS]
            .map(|number| (builtin_row(schema, number), before.values(number)));
        let patch = Patch {
            email: Some("ana@example.org".to_owned()),
            disabled: Some(true),
            attributes: Some(to_struct(schema, shown)),
            ..Patch::default()
        };
        assert_eq!(patch.edits(schema, Some(&before)), Ok(Vec::new()));
    }

    #[test]
    fn disabling_a_user_whom_a_sync_has_disabled_adds_the_manual_hold() {
        let before = object(&[(DISABLED, "true"), (HOLDS, "import:hr")]);
        let patch = Patch {
            disabled: Some(true),
            ..Patch::default()
        };
        let edit = AttributeEdit::set(DISABLED, AttributeValue::Text("true".to_owned()));
        assert_eq!(
            patch.edits(Schema::builtin(), Some(&before)),
            Ok(vec![edit])
        );
    }

    #[test]
    fn a_request_that_disables_a_user_and_clears_the_holds_leaves_them_disabled() {
        let before = object(&[(DISABLED, "true"), (HOLDS, "import:hr")]);
        let null = prost_types::Value { kind: None };
        let patch = Patch {
            disabled: Some(true),
            attributes: Some(Struct {
                fields: [("holds".to_owned(), null)].into(),
            }),
            ..Patch::default()
        };
        let edits = patch.edits(Schema::builtin(), Some(&before)).unwrap();
        let disable = AttributeEdit::set(DISABLED, AttributeValue::Text("true".to_owned()));
        assert_eq!(edits.last(), Some(&disable));
    }

    #[test]
    fn a_new_primary_address_keeps_the_secondary_ones() {
        for (primary, expected) in [("c", &["c", "b"][..]), ("b", &["b", "a"]), ("", &[])] {
            let mut emails = vec!["a".to_owned(), "b".to_owned()];
            set_primary(&mut emails, primary.to_owned());
            assert_eq!(emails, expected);
        }
    }
}

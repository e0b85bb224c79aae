//! References between objects: attributes whose values are accounts, such as `manager`. Requests
//! name the account by username or id; objects store the id. Therefore, renaming or deleting an
//! account does not change the objects that refer to it.

use std::borrow::Cow;

use crate::{
    engine::{
        command::ObjectSelector, execute::ExecutionError, rejection::Rejection, view::StateView,
    },
    model::{
        edit::{AttributeEdit, EditAction},
        name::{GroupName, Username},
        object::{DirectoryObject, SchemaViolation},
        schema::{AttributeNumber, Schema, SchemaAttribute},
        syntax::{AttributeSyntax, referenced},
        value::AttributeValue,
    },
};

/// Replaces usernames in the edits of reference attributes by account ids. A reference that the
/// object already has is accepted even if its account was deleted, so that edits can keep or remove
/// it.
pub(crate) fn resolve<'e, V: StateView>(
    view: &V,
    object: &DirectoryObject,
    edits: &'e [AttributeEdit],
) -> Result<Cow<'e, [AttributeEdit]>, ExecutionError<V::Error>> {
    let schema = view.schema();
    if !edits
        .iter()
        .any(|edit| row(schema, edit.attribute).is_some())
    {
        return Ok(Cow::Borrowed(edits));
    }
    let resolved = edits.iter().map(|edit| {
        let values = |values: &[AttributeValue], must_exist| {
            let Some(row) = row(schema, edit.attribute) else {
                return Ok(values.to_vec());
            };
            let stored = object.values(edit.attribute);
            let values = values.iter().map(|value| {
                let found = if stored.contains(value) {
                    Some(value.clone())
                } else if row.syntax == AttributeSyntax::GroupReference {
                    referenced_group(view, value)?
                } else {
                    referenced_account(view, value)?
                };
                match found {
                    Some(id) => Ok(id),
                    None if must_exist && row.syntax == AttributeSyntax::GroupReference => {
                        Err(ExecutionError::Rejected(Rejection::SchemaViolation {
                            attribute: schema.name(row.number),
                            violation: SchemaViolation::NoSuchGroup,
                        }))
                    }
                    // Report a missing account only for a well-formed reference. The schema check
                    // rejects values of the wrong type or length later.
                    None if must_exist && row.syntax.accepts(value) => {
                        Err(ExecutionError::Rejected(Rejection::ReferenceInvalid {
                            attribute: schema.name(row.number),
                            value: value.clone(),
                        }))
                    }
                    None => Ok(value.clone()),
                }
            });
            values.collect::<Result<Vec<_>, _>>()
        };
        let action = match &edit.action {
            EditAction::Add(added) => EditAction::Add(values(added, true)?),
            EditAction::Remove(removed) => EditAction::Remove(values(removed, false)?),
            EditAction::Replace(replacing) => EditAction::Replace(values(replacing, true)?),
            EditAction::Clear => EditAction::Clear,
            EditAction::Assign => EditAction::Assign,
        };
        Ok(AttributeEdit {
            attribute: edit.attribute,
            action,
        })
    });
    resolved.collect::<Result<_, _>>().map(Cow::Owned)
}

/// Finds the account that a reference names, and returns its id as an attribute value; `None` if no
/// such account exists.
pub fn referenced_account<O: StateView>(
    objects: &O,
    value: &AttributeValue,
) -> Result<Option<AttributeValue>, O::Error> {
    let AttributeValue::Text(text) = value else {
        return Ok(None);
    };
    let selector = match referenced(value) {
        Some(id) => ObjectSelector::AccountId(id),
        None => match Username::from_stored(text.clone()) {
            Ok(name) => ObjectSelector::Username(name),
            Err(_) => return Ok(None),
        },
    };
    let found = selector.find_in(objects, |id| objects.object(id))?;
    Ok(found
        .ok()
        .map(|found| AttributeValue::Text(found.id.to_string())))
}

fn referenced_group<V: StateView>(
    view: &V,
    value: &AttributeValue,
) -> Result<Option<AttributeValue>, V::Error> {
    let by_name = || {
        GroupName::from_stored(value.to_string())
            .ok()
            .map(ObjectSelector::GroupName)
    };
    let Some(selector) = referenced(value)
        .map(ObjectSelector::GroupId)
        .or_else(by_name)
    else {
        return Ok(None);
    };
    let found = selector.find_in(view, |id| view.object(id))?;
    Ok(found
        .ok()
        .map(|object| AttributeValue::Text(object.id.to_string())))
}

fn row(schema: &Schema, number: AttributeNumber) -> Option<&SchemaAttribute> {
    let row = schema.by_number(number);
    row.filter(|row| row.syntax.is_reference())
}

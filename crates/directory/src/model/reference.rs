//! References between objects: attributes whose values are accounts or groups, such as `manager`.
//! Requests give a name or an id; objects store the id. Therefore, renaming or deleting an object
//! does not change those that refer to it.

use std::borrow::Cow;

use crate::{
    apps::admin_api,
    engine::{
        command::ObjectSelector,
        execute::{ExecutionError, reject, reject_violation},
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    model::{
        edit::{AttributeEdit, EditAction},
        name::{GroupName, Username},
        object::{DirectoryObject, SchemaViolation},
        schema::{CALLS_API, SchemaAttribute},
        syntax::{AttributeSyntax, referenced},
        value::AttributeValue,
    },
};

/// Replaces usernames and group names in the edits of reference attributes by ids. A reference that
/// the object already has is accepted even if its target was deleted, so that edits can keep or
/// remove it.
pub(crate) fn resolve<'e, V: StateView>(
    view: &V,
    object: &DirectoryObject,
    edits: &'e [AttributeEdit],
) -> Result<Cow<'e, [AttributeEdit]>, ExecutionError<V::Error>> {
    let mut resolved = Cow::Borrowed(edits);
    for (index, edit) in edits.iter().enumerate() {
        let row = view.schema().by_number(edit.attribute);
        let Some(row) = row.filter(|row| row.syntax.is_reference()) else {
            continue;
        };
        let is_removal = matches!(edit.action, EditAction::Remove(_));
        let (EditAction::Add(values) | EditAction::Remove(values) | EditAction::Replace(values)) =
            &mut resolved.to_mut()[index].action
        else {
            continue;
        };
        for value in values {
            if object.values(row.number).contains(value) {
                continue;
            }
            if row.number == CALLS_API
                && referenced(value) == Some(admin_api::ID)
                && view.level()? >= FeatureLevel::ADMIN_TOKENS
            {
                continue;
            }
            let id = if row.syntax == AttributeSyntax::GroupReference {
                referenced_group(view, value)?
            } else {
                referenced_account(view, value)?
            };
            match id {
                Some(id) => *value = id,
                // The object cannot have this reference, so removing it changes nothing.
                None if is_removal => {}
                None => reject_missing_target(view, row, value)?,
            }
        }
    }
    Ok(resolved)
}

/// Rejects a new reference whose target does not exist. The exception is an account reference of
/// the wrong type or length, which is left for the schema check to reject.
fn reject_missing_target<V: StateView>(
    view: &V,
    row: &SchemaAttribute,
    value: &AttributeValue,
) -> Result<(), ExecutionError<V::Error>> {
    if row.syntax == AttributeSyntax::GroupReference {
        return reject_violation(view.schema(), row.number, SchemaViolation::NoSuchGroup);
    }
    if !row.syntax.accepts(value) {
        return Ok(());
    }
    reject(Rejection::ReferenceInvalid {
        attribute: view.schema().name(row.number),
        value: value.clone(),
    })
}

/// Finds the account that a reference names, and returns its id as an attribute value; `None` if no
/// such account exists. A value that parses as an id is one; any other text is a username.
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
    find_id(objects, &selector)
}

fn referenced_group<V: StateView>(
    view: &V,
    value: &AttributeValue,
) -> Result<Option<AttributeValue>, V::Error> {
    let selector = match referenced(value) {
        Some(id) => ObjectSelector::GroupId(id),
        None => match GroupName::from_stored(value.to_string()) {
            Ok(name) => ObjectSelector::GroupName(name),
            Err(_) => return Ok(None),
        },
    };
    find_id(view, &selector)
}

/// The id of the selected object as an attribute value; `None` if it does not exist.
fn find_id<V: StateView>(
    view: &V,
    selector: &ObjectSelector,
) -> Result<Option<AttributeValue>, V::Error> {
    let object = selector.find_with_aliases(view, |id| view.object(id))?.ok();
    Ok(object.map(|object| AttributeValue::Text(object.id.to_string())))
}

//! Draft of a SCIM resource. Requested operations are applied to the draft one after the other.
//! Then only the differences from the stored object become edits.
//!
//! A `row` is the definition of one attribute in the directory's schema. A *descriptive* attribute,
//! such as a title or a phone number, neither identifies an account nor limits its logins. An
//! invalid value of such an attribute is *left out*: it is recorded in `left_out` instead of
//! failing the draft.

use std::collections::BTreeMap;

use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, ClearTextPassword, DISABLED,
    DirectoryObject, EditAction, FAMILY_NAME, GIVEN_NAME, LOGIN_NAME, REAL_NAME, Schema,
    SchemaAttribute, ValueError,
};
use quorid_service::{PasswordChange, Reader};
use serde_json::{Map, Value as Json};
use zeroize::Zeroizing;

use super::{
    active::is_read_only,
    attribute_paths::{
        AttributePath, ScimAttributePath, ScimResourceType, SelectedAttribute, VALUE,
    },
    entry::{ListEntry, as_list, is_primary, is_stored, tests_type, text},
    errors::ScimError,
    filter::{self, Condition},
    members::ScimMemberChanges,
};

/// Operation on an attribute of a SCIM resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PatchKind {
    Add,
    Replace,
    Remove,
}

/// How a request names an attribute.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PathOrigin {
    /// By the `path` of a PATCH operation. An unknown or read-only attribute is an error.
    Operation,
    /// By a key of a JSON object. An unknown or read-only attribute is ignored.
    Key,
}

/// SCIM user or group that a request creates or changes.
pub(super) struct ScimResourceDraft<'a> {
    schema: &'a Schema,
    resource_type: ScimResourceType,
    /// Name under which the external ids of this SCIM client are stored.
    client: &'a str,
    /// Stored account or group before the SCIM change. `None` for a new resource.
    before: Option<&'a DirectoryObject>,
    /// New values of the attributes that the SCIM request changes.
    values: BTreeMap<AttributeNumber, Vec<AttributeValue>>,
    password: PasswordChange,
    members: ScimMemberChanges,
    left_out: Vec<String>,
}

/// Differences between the draft of a SCIM resource and the stored object.
#[derive(Debug)]
pub(super) struct ScimDraftChanges {
    pub(super) edits: Vec<AttributeEdit>,
    /// The requested value of `active`, even if the user has it already.
    pub(super) is_active: Option<bool>,
    pub(super) password: PasswordChange,
    pub(super) members: ScimMemberChanges,
    /// For each invalid value of a descriptive attribute, its path and what is wrong. No edit has
    /// these values.
    pub(super) left_out: Vec<String>,
}

impl ScimDraftChanges {
    /// Leaves out descriptive references to accounts that do not exist, such as a manager who is
    /// provisioned later.
    pub(super) fn without_unknown_references(
        mut self,
        reader: &Reader,
        resource_type: ScimResourceType,
    ) -> Result<Self, ScimError> {
        let rows = resource_type.rows(reader.schema());
        for row in
            rows.filter(|row| row.syntax == AttributeSyntax::Reference && row.is_descriptive())
        {
            let edit = self.edits.iter().find(|edit| edit.attribute == row.number);
            if let Some([value]) = edit.map(|edit| edit.action.values())
                && reader.resolve_reference(value)?.is_none()
            {
                let scim_path = ScimAttributePath::for_attribute(row, resource_type);
                self.left_out
                    .push(format!("{scim_path}: no account has that username or id"));
                self.edits.retain(|edit| edit.attribute != row.number);
            }
        }
        Ok(self)
    }
}

impl<'a> ScimResourceDraft<'a> {
    pub(super) fn new(
        schema: &'a Schema,
        resource_type: ScimResourceType,
        client: &'a str,
        before: Option<&'a DirectoryObject>,
    ) -> Self {
        Self {
            schema,
            resource_type,
            client,
            before,
            values: BTreeMap::new(),
            password: PasswordChange::Keep,
            members: ScimMemberChanges::default(),
            left_out: Vec::new(),
        }
    }

    /// Applies the attributes of a SCIM resource to the draft. Attributes that are missing in the
    /// request keep their values, because clients send only attributes that they know.
    pub(super) fn apply_resource(
        &mut self,
        action: PatchKind,
        resource: &Map<String, Json>,
    ) -> Result<(), ScimError> {
        for (name, value) in resource {
            let path = if name.contains('[') {
                filter::path(name)?
            } else {
                AttributePath::plain(name)
            };
            self.apply(action, &path, Some(value), PathOrigin::Key)?;
        }
        Ok(())
    }

    /// Fails if a SCIM PUT request is missing a required attribute.
    pub(super) fn check_required(&self) -> Result<(), ScimError> {
        let is_missing = |row: &&SchemaAttribute| {
            is_required(row) && self.values.get(&row.number).is_none_or(Vec::is_empty)
        };
        match self.resource_type.rows(self.schema).find(is_missing) {
            Some(row) => {
                let scim_path = self.path_of(row);
                Err(ScimError::invalid_value(format!("{scim_path} is missing")))
            }
            None => Ok(()),
        }
    }

    /// Applies one operation to the attribute at a SCIM path. A JSON `null` counts as no value.
    pub(super) fn apply(
        &mut self,
        action: PatchKind,
        path: &AttributePath,
        value: Option<&Json>,
        origin: PathOrigin,
    ) -> Result<(), ScimError> {
        let value = value.filter(|value| !value.is_null());
        let Some(target) = SelectedAttribute::resolve(self.schema, self.resource_type, path) else {
            if origin == PathOrigin::Key {
                return Ok(());
            }
            return Err(ScimError::invalid_path(format!(
                "{}s have no {:?}; see /Schemas for their attributes",
                self.resource_type.name(),
                path.attribute
            )));
        };
        // For read-only attributes. Clients send them back as keys of a resource that they have
        // read, so only a PATCH path that names one is an error.
        let skip_or_reject = || {
            if origin == PathOrigin::Key {
                return Ok(());
            }
            let why = format!("{} is read-only", path.attribute);
            Err(ScimError::mutability(why))
        };
        match target {
            SelectedAttribute::NotStored => Ok(()),
            SelectedAttribute::Id
            | SelectedAttribute::Schemas
            | SelectedAttribute::Meta
            | SelectedAttribute::Groups => skip_or_reject(),
            SelectedAttribute::Row(row) if is_read_only(row) => skip_or_reject(),
            SelectedAttribute::Members => self.members.change(action, path, value),
            SelectedAttribute::Password => self.apply_password(action, value),
            SelectedAttribute::Active(row) => {
                let value = match (action, value) {
                    (PatchKind::Remove, _) | (_, None) => Vec::new(),
                    (_, Some(value)) => self.disabled_values(row, value)?,
                };
                self.values.insert(row.number, value);
                Ok(())
            }
            SelectedAttribute::ExternalId(row) => self.apply_external_id(action, row, value),
            SelectedAttribute::Row(row) => self.apply_to_row(action, row, path, value),
            // A fallback path, such as `locale`, never overrides a value that a client has chosen.
            SelectedAttribute::AlternativeOf(row) if self.is_unset_or_derived(row) => {
                self.apply_to_row(action, row, &AttributePath::plain(row.scim), value)
            }
            SelectedAttribute::AlternativeOf(_) => Ok(()),
            SelectedAttribute::Several(rows) => match (action, value) {
                (PatchKind::Remove, _) | (_, None) => {
                    for row in rows.into_iter().filter(|row| !is_read_only(row)) {
                        self.clear(action, row)?;
                    }
                    Ok(())
                }
                (_, Some(Json::Object(parts))) => parts.iter().try_for_each(|(name, value)| {
                    self.apply(action, &sub_path(path, name), Some(value), PathOrigin::Key)
                }),
                (_, Some(_)) => Err(ScimError::invalid_value(format!(
                    "{} has sub-attributes: send an object",
                    path.attribute
                ))),
            },
        }
    }

    /// Computes the differences between the draft of a SCIM resource and the stored object.
    pub(super) fn changes(mut self) -> Result<ScimDraftChanges, ScimError> {
        if self.resource_type == ScimResourceType::User {
            self.derive_full_name()?;
        }
        if self.before.is_none() {
            self.check_required()?;
        }
        let before = self.before;
        // `None` if the request does not mention `active`. A user without a value of `disabled` is
        // active.
        let is_active = self.values.get(&DISABLED).map(Vec::is_empty);
        let values = self.values.into_iter();
        let edits = values.filter_map(|(attribute, values)| {
            let stored = before.map_or(&[][..], |object| object.values(attribute));
            if stored == values {
                return None;
            }
            let action = if values.is_empty() {
                EditAction::Clear
            } else {
                EditAction::Replace(values)
            };
            Some(AttributeEdit { attribute, action })
        });
        Ok(ScimDraftChanges {
            edits: edits.collect(),
            is_active,
            password: self.password,
            members: self.members,
            left_out: self.left_out,
        })
    }

    /// Whether an attribute has no value that a client has chosen: it has none, or it is a full
    /// name that was derived.
    fn is_unset_or_derived(&self, row: &SchemaAttribute) -> bool {
        if self.values_of(row.number).is_empty() {
            return true;
        }
        // Only a full name can be derived, and one that this request sets was chosen.
        if row.number != REAL_NAME || self.values.contains_key(&REAL_NAME) {
            return false;
        }
        // The stored full name counts as derived if deriving it from the stored object gives the
        // same value.
        let derived = derived_full_name(|attribute| self.stored_values(attribute));
        derived.is_some_and(|name| {
            row.syntax.parse(&name).ok().as_slice() == self.stored_values(REAL_NAME)
        })
    }

    /// Derives the full name of a user who has none, or whose full name was derived before.
    fn derive_full_name(&mut self) -> Result<(), ScimError> {
        if let Some(row) = self.schema.by_number(REAL_NAME)
            && self.is_unset_or_derived(row)
            && let Some(name) = derived_full_name(|attribute| self.values_of(attribute))
        {
            let value = self.parse_value(row, &name)?;
            self.values.insert(row.number, vec![value]);
        }
        Ok(())
    }

    /// Parses a value. `None` if it is an invalid value of a descriptive attribute, which is
    /// recorded as left out.
    fn parse_lenient(
        &mut self,
        row: &SchemaAttribute,
        text: &str,
    ) -> Result<Option<AttributeValue>, ScimError> {
        let why = match self.parse(row, text) {
            Ok(value) => return Ok(Some(value)),
            Err(error) => format!("{}: {error}", self.path_of(row)),
        };
        if !row.is_descriptive() {
            return Err(ScimError::invalid_value(why));
        }
        self.left_out.push(why);
        Ok(None)
    }

    /// Where an attribute appears in the SCIM resource.
    fn path_of<'r>(&self, row: &'r SchemaAttribute) -> ScimAttributePath<'r> {
        ScimAttributePath::for_attribute(row, self.resource_type)
    }

    /// Values of an attribute in the draft, which are the stored ones unless it was changed.
    fn values_of(&self, attribute: AttributeNumber) -> &[AttributeValue] {
        match self.values.get(&attribute) {
            Some(values) => values,
            None => self.stored_values(attribute),
        }
    }

    fn stored_values(&self, attribute: AttributeNumber) -> &'a [AttributeValue] {
        self.before.map_or(&[], |object| object.values(attribute))
    }

    /// Parses a value. An invalid one is accepted if the object already has it, so that a client
    /// can send back what an earlier version stored.
    fn parse(&self, row: &SchemaAttribute, text: &str) -> Result<AttributeValue, ValueError> {
        let stored = self.stored_values(row.number);
        row.syntax
            .parse(text)
            .or_else(|error| error.or_stored_value(stored, text))
    }

    /// Like [`parse`](Self::parse), with a SCIM error that names the attribute.
    fn parse_value(&self, row: &SchemaAttribute, text: &str) -> Result<AttributeValue, ScimError> {
        self.parse(row, text)
            .map_err(|error| ScimError::invalid_value(format!("{}: {error}", self.path_of(row))))
    }

    fn clear(&mut self, action: PatchKind, row: &SchemaAttribute) -> Result<(), ScimError> {
        if is_required(row) {
            let scim_path = self.path_of(row);
            let why = format!("{scim_path} is required: it can be replaced, but not removed");
            return Err(match action {
                PatchKind::Remove => ScimError::mutability(why),
                PatchKind::Add | PatchKind::Replace => ScimError::invalid_value(why),
            });
        }
        self.values.insert(row.number, Vec::new());
        Ok(())
    }

    /// Converts a requested value of `active` to the values of `disabled`: none for an active user.
    fn disabled_values(
        &self,
        row: &SchemaAttribute,
        active: &Json,
    ) -> Result<Vec<AttributeValue>, ScimError> {
        match text(active).to_ascii_lowercase().as_str() {
            "true" => Ok(Vec::new()),
            "false" => Ok(vec![self.parse_value(row, "true")?]),
            _ => Err(ScimError::invalid_value("active must be true or false")),
        }
    }

    fn apply_password(&mut self, action: PatchKind, value: Option<&Json>) -> Result<(), ScimError> {
        self.password = match (action, value) {
            (PatchKind::Remove, _) => PasswordChange::Remove,
            (_, None) => return Ok(()),
            (_, Some(value)) => {
                let text = Zeroizing::new(text(value));
                let password = ClearTextPassword::parse(&text);
                let invalid = |error| ScimError::invalid_value(format!("password: {error}"));
                PasswordChange::Set(password.map_err(invalid)?)
            }
        };
        Ok(())
    }

    /// Changes the external id that this SCIM client has set. The external ids of other clients
    /// stay.
    fn apply_external_id(
        &mut self,
        action: PatchKind,
        row: &SchemaAttribute,
        value: Option<&Json>,
    ) -> Result<(), ScimError> {
        // External ids are stored as `CLIENT:ID`.
        let prefix = format!("{}:", self.client);
        let mut ids = self.values_of(row.number).to_vec();
        ids.retain(|id| !id.to_string().starts_with(&prefix));
        let id = value.map(text).filter(|id| !id.is_empty());
        if let (PatchKind::Add | PatchKind::Replace, Some(id)) = (action, id) {
            ids.push(self.parse_value(row, &(prefix + &id))?);
        }
        self.values.insert(row.number, ids);
        Ok(())
    }

    /// Applies an operation to one directory attribute. A blank value clears a single-valued one.
    fn apply_to_row(
        &mut self,
        action: PatchKind,
        row: &SchemaAttribute,
        path: &AttributePath,
        value: Option<&Json>,
    ) -> Result<(), ScimError> {
        if row.values_max > 1 {
            return self.apply_to_list(action, row, path, value);
        }
        // The SCIM sub-attribute `manager.displayName` is derived from the manager's account, so it
        // is ignored in requests.
        if row.syntax == AttributeSyntax::Reference && path.sub.is_some() && !path.is_sub(VALUE) {
            return Ok(());
        }
        let requested = match as_list(value) {
            [] => None,
            [value] => Some(value),
            _ => {
                let scim_path = self.path_of(row);
                let why = format!("{scim_path} is single-valued");
                return Err(ScimError::invalid_value(why));
            }
        };
        let requested = requested.map(text).filter(|text| !text.trim().is_empty());
        match (action, requested) {
            (PatchKind::Remove, _) | (_, None) => self.clear(action, row),
            (_, Some(requested)) => {
                if let Some(value) = self.parse_lenient(row, &requested)? {
                    self.values.insert(row.number, vec![value]);
                }
                Ok(())
            }
        }
    }

    /// Applies an operation to a multi-valued attribute. The first value of a list is its primary
    /// one, and two values are the same if the attribute's syntax gives them the same key.
    fn apply_to_list(
        &mut self,
        action: PatchKind,
        row: &SchemaAttribute,
        path: &AttributePath,
        value: Option<&Json>,
    ) -> Result<(), ScimError> {
        let mut current = self.values_of(row.number).to_vec();
        let left_out_before = self.left_out.len();
        let count_before = current.len();
        if let Some(condition) = &path.condition {
            self.apply_to_entries(action, row, path, condition, value, &mut current)?;
        } else {
            self.apply_to_whole_list(action, row, value, &mut current)?;
        }
        // Leaving out an invalid value must not delete the value that it was meant to replace. So
        // the old list is kept, unless the request replaces it as a whole and has valid values too.
        // SSH keys are never kept this way, because a replaced key must stop granting access.
        let has_left_out = self.left_out.len() > left_out_before;
        let is_shorter = current.len() < count_before;
        let has_valid_replacement = !current.is_empty() && path.condition.is_none();
        let keeps_old = has_left_out
            && is_shorter
            && !has_valid_replacement
            && row.syntax != AttributeSyntax::SshKey;
        if !keeps_old {
            self.values.insert(row.number, current);
        }
        Ok(())
    }

    /// Changes the list `current` for a SCIM path without a condition, such as `emails`.
    fn apply_to_whole_list(
        &mut self,
        action: PatchKind,
        row: &SchemaAttribute,
        value: Option<&Json>,
        current: &mut Vec<AttributeValue>,
    ) -> Result<(), ScimError> {
        let key = |value: &AttributeValue| row.syntax.key(value);
        let requested = self.parse_list(row, value)?;
        // The limit on the number of attribute values is checked first, because each value is then
        // compared with all others.
        if requested.len() > row.values_max || current.len() > row.values_max {
            let scim_path = self.path_of(row);
            let why = format!("{scim_path} can have at most {} values", row.values_max);
            return Err(ScimError::invalid_value(why));
        }
        match (action, value) {
            (PatchKind::Remove, Some(_)) => {
                current
                    .retain(|value| !requested.iter().any(|(other, _)| key(other) == key(value)));
                return Ok(());
            }
            // A removal without a value has nothing in `requested`, so the list stays empty.
            (PatchKind::Remove, None) | (PatchKind::Replace, _) => current.clear(),
            (PatchKind::Add, _) => {}
        }
        for (value, is_primary) in requested {
            let existing = current.iter().position(|other| key(other) == key(&value));
            match (existing, is_primary) {
                // Move the existing value to the front.
                (Some(at), true) => current[..=at].rotate_right(1),
                (Some(_), false) => {}
                (None, true) => current.insert(0, value),
                (None, false) => current.push(value),
            }
        }
        Ok(())
    }

    /// Returns the values that a SCIM request has for a list attribute. The flag tells whether the
    /// value is marked as primary.
    fn parse_list(
        &mut self,
        row: &SchemaAttribute,
        value: Option<&Json>,
    ) -> Result<Vec<(AttributeValue, bool)>, ScimError> {
        let is_typed = self.path_of(row).is_typed(row);
        let mut values = Vec::new();
        for entry in as_list(value) {
            let text = text(entry);
            // In a list such as `emails`, skip entries of a type other than `work` and `other`,
            // unless they are primary.
            if (!is_typed || is_stored(entry))
                && !text.trim().is_empty()
                && let Some(value) = self.parse_lenient(row, &text)?
            {
                values.push((value, is_primary(entry)));
            }
        }
        Ok(values)
    }

    /// Changes the list values that a SCIM path with a condition selects, as in
    /// `emails[type eq "work"].value`.
    fn apply_to_entries(
        &mut self,
        action: PatchKind,
        row: &SchemaAttribute,
        path: &AttributePath,
        condition: &Condition,
        value: Option<&Json>,
        current: &mut Vec<AttributeValue>,
    ) -> Result<(), ScimError> {
        let is_selected = |value: &AttributeValue, is_first| {
            let value = value.to_string();
            let entry = ListEntry {
                value: &value,
                is_first,
            };
            entry.matches(condition)
        };
        let selected: Vec<_> = (0..current.len())
            .filter(|&at| is_selected(&current[at], at == 0))
            .collect();
        // Only values and their order are stored. So setting `primary` moves the entry to the
        // front, and other sub-attributes, such as `type`, are ignored.
        if path.is_sub("primary") {
            let makes_primary = value.is_some_and(|value| text(value).eq_ignore_ascii_case("true"));
            if makes_primary && let Some(&at) = selected.first() {
                current[..=at].rotate_right(1);
            }
            return Ok(());
        }
        if path.sub.is_some() && !path.is_sub(VALUE) {
            return Ok(());
        }
        let new = match action {
            PatchKind::Remove => None,
            PatchKind::Add | PatchKind::Replace => {
                self.parse_list(row, value)?.pop().map(|(new, _)| new)
            }
        };
        let Some(&first) = selected.first() else {
            // No entry is selected: append the new value if it would meet the condition there.
            let Some(new) = new else { return Ok(()) };
            if is_selected(&new, current.is_empty()) {
                current.push(new);
                return Ok(());
            }
            // The condition may ask for a type that the new entry cannot have, such as `home`. Such
            // a value is ignored.
            if tests_type(condition) {
                return Ok(());
            }
            let why = format!("no entry of {} matches the path", self.path_of(row));
            return Err(ScimError::no_target(why));
        };
        // Remove the selected entries. The new value, if any, takes the place of the first of them.
        for &at in selected.iter().rev() {
            current.remove(at);
        }
        if let Some(new) = new {
            // Avoid a duplicate if an entry that was not selected has this value already.
            current.retain(|value| row.syntax.key(value) != row.syntax.key(&new));
            current.insert(first.min(current.len()), new);
        }
        Ok(())
    }
}

/// The given and family name of a user, or else the user name.
fn derived_full_name<'v>(
    values: impl Fn(AttributeNumber) -> &'v [AttributeValue],
) -> Option<String> {
    let text = |attribute| values(attribute).first().map(AttributeValue::to_string);
    let parts: Vec<_> = [GIVEN_NAME, FAMILY_NAME]
        .into_iter()
        .filter_map(text)
        .collect();
    if parts.is_empty() {
        text(LOGIN_NAME)
    } else {
        Some(parts.join(" "))
    }
}

/// Whether a SCIM request must have this attribute. The full name is not required, because the
/// server computes a missing one.
pub(super) fn is_required(row: &SchemaAttribute) -> bool {
    row.required && row.number != REAL_NAME
}

/// Creates the path for the key `name` of the JSON object that was sent for `path`. Under the path
/// `name`, the key `givenName` becomes a sub-attribute. Under a path that is only a schema URN,
/// whose `attribute` is empty, the key is an attribute of that schema.
fn sub_path(path: &AttributePath, name: &str) -> AttributePath {
    let mut part = AttributePath::plain(name);
    if part.schema.is_none() {
        part.schema.clone_from(&path.schema);
    }
    if !path.attribute.is_empty() {
        let name = std::mem::replace(&mut part.attribute, path.attribute.clone());
        part.sub = Some(name);
    }
    part
}

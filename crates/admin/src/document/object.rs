//! The desired state of a group or service account, and the requests that apply it.

use std::collections::{BTreeMap, BTreeSet};

use quorid_api::{Attribute, AttributeEdit, Client, Password};
use quorid_directory::{ObjectKind, Schema, SchemaAttribute, stored_claim};

use super::{
    directory::{Directory, Kind, StoredObject, builtin_name, is_allowed_in_attributes_table},
    members::Members,
};
use crate::{
    Change, Error, Result,
    model::entry::Attributes,
    reconcile::{Equality, Spec, Write},
};

/// Attributes that are kept unless the file sets them: an account may have been disabled in an
/// emergency, POSIX numbers own files, and `open_to` keeps a service restricted after its last
/// group is removed.
const KEPT: [&str; 3] = ["disabled", "posix_number", "open_to"];

/// A group or service account as a file or a migration describes it. A parameter `stored` is the
/// same object as the directory has it now, or `None` if it does not exist yet.
#[derive(Debug)]
pub(super) struct Object {
    pub(super) kind: Kind,
    pub(super) name: String,
    /// File and line of its entry, for error messages.
    pub(super) place: String,
    /// Checked values. An empty list removes the attribute.
    pub(super) attributes: BTreeMap<String, Vec<String>>,
    /// Whether the object loses the attributes that its entry omits, except those in `KEPT`.
    pub(super) removes_omitted: bool,
    /// Built-in names of the attributes that the entry sets outside its `attributes` table, such as
    /// an app's access token lifetime. They never count as omitted.
    pub(super) set_by_dedicated_keys: BTreeSet<&'static str>,
    pub(super) members: Members,
    pub(super) secret: Option<Password>,
}

/// A stored attribute that the object's entry leaves out.
pub(super) struct OmittedAttribute<'a> {
    pub(super) stored: &'a Attribute,
    /// Whether it keeps its values. Otherwise it is removed.
    pub(super) is_kept: bool,
}

impl Object {
    pub(super) fn new(kind: Kind, name: &str, place: &str) -> Self {
        Self {
            kind,
            name: name.trim().to_owned(),
            place: place.to_owned(),
            attributes: BTreeMap::new(),
            removes_omitted: false,
            set_by_dedicated_keys: BTreeSet::new(),
            members: Members::default(),
            secret: None,
        }
    }

    /// Checks and adds attributes. Fails for one that `is_allowed` rejects, for example because
    /// another key of the file sets it.
    pub(super) fn set_all(
        &mut self,
        schema: &Schema,
        attributes: &Attributes,
        is_allowed: impl Fn(&SchemaAttribute) -> bool,
    ) -> Result {
        for (name, values) in attributes {
            let definition = schema.by_name_or_alias(name).map_err(|_| {
                Error::input(format!("there is no attribute `{name}`")).hint("quorid schema list")
            })?;
            if !is_allowed(definition) {
                return Err(Error::input(format!(
                    "`{name}` cannot be set under attributes; it is set by another key or by the servers"
                )));
            }
            if *name != definition.name && attributes.contains_key(&*definition.name) {
                return Err(Error::input(format!(
                    "`{name}` and `{}` are the same attribute; remove one of them",
                    definition.name
                )));
            }
            let stored = |text: &String| stored_claim(schema, definition.number, text);
            let texts: Vec<_> = values.texts().iter().map(stored).collect();
            self.set(definition, &texts)?;
        }
        Ok(())
    }

    /// Validates the values of one attribute, and sets them in normal form without duplicates.
    pub(super) fn set(&mut self, definition: &SchemaAttribute, texts: &[String]) -> Result {
        let invalid = |why: String| Error::input(format!("{}: {why}", definition.name));
        let (kind, plural) = match self.kind {
            Kind::Group => (ObjectKind::Group, "groups"),
            Kind::Service => (ObjectKind::Service, "services"),
        };
        if !definition.kinds.contains(&kind) {
            return Err(invalid(format!("{plural} do not have this attribute")));
        }
        let mut values = Vec::new();
        for text in texts {
            let value = definition
                .syntax
                .parse(text)
                .map_err(|why| invalid(why.to_string()))?
                .to_string();
            if !values.contains(&value) {
                values.push(value);
            }
        }
        if values.len() > definition.values_max {
            return Err(invalid(format!(
                "it takes at most {} values",
                definition.values_max
            )));
        }
        self.attributes.insert(definition.name.to_string(), values);
        Ok(())
    }

    /// The error for a name that is taken by another object. `current_owner` manages that object,
    /// and is empty if it is unmanaged.
    pub(super) fn name_taken_error(&self, current_owner: &str, requested_owner: &str) -> Error {
        let command = match self.kind {
            Kind::Group => "quorid group modify",
            Kind::Service => "quorid service modify",
        };
        let holder = if current_owner.is_empty() {
            "an object that was created in Quorid".to_owned()
        } else {
            format!("an object that is managed by `{current_owner}`")
        };
        Error::input(format!("its name is taken by {holder}")).hint(format!(
            "another name for one of them; or, if they are the same: {command} '{}' --set 'managed_by={requested_owner}'",
            self.name
        ))
    }

    pub(super) fn stored<'a>(&self, directory: &'a Directory) -> Option<&'a StoredObject> {
        directory.get(self.kind, &self.name)
    }

    /// The stored attributes that the entry could have in its `attributes` table, but leaves out.
    pub(super) fn omitted<'a>(
        &'a self,
        schema: &'a Schema,
        stored: Option<&'a StoredObject>,
    ) -> impl Iterator<Item = OmittedAttribute<'a>> {
        let current = stored.into_iter().flat_map(|stored| &stored.attributes);
        current.filter_map(|stored| {
            let name = &stored.name;
            let definition = schema.by_name(name).ok()?;
            let builtin = builtin_name(definition);
            let is_set_by_entry =
                self.attributes.contains_key(name) || self.set_by_dedicated_keys.contains(builtin);
            if is_set_by_entry || !is_allowed_in_attributes_table(definition) {
                return None;
            }
            let is_unset = Equality::Normalized.holds(schema, stored, &[], &[]);
            let is_kept = !self.removes_omitted || KEPT.contains(&builtin);
            (!is_unset).then_some(OmittedAttribute { stored, is_kept })
        })
    }

    /// The edits of the attributes that differ, sorted by name.
    pub(super) fn edits(
        &self,
        schema: &Schema,
        stored: Option<&StoredObject>,
    ) -> Vec<AttributeEdit> {
        let mut attributes = self.attributes.clone();
        for omitted in self.omitted(schema, stored) {
            if !omitted.is_kept {
                attributes.insert(omitted.stored.name.clone(), Vec::new());
            }
        }
        let attributes: Vec<_> = attributes
            .into_iter()
            .map(|(name, values)| Attribute { name, values })
            .collect();
        let current = stored.map_or(&[][..], |stored| &stored.attributes);
        Spec::new(schema, Equality::Normalized, &attributes).edits(current, &[])
    }

    /// The old and new values of the attributes that differ.
    pub(super) fn describe(&self, schema: &Schema, stored: Option<&StoredObject>) -> Vec<Change> {
        let current = stored.map_or(&[][..], |stored| &stored.attributes);
        Change::from_edits(current, &self.edits(schema, stored))
    }

    /// [Sends](Self::send) all attributes that differ.
    pub(super) async fn apply(
        &self,
        client: &Client,
        schema: &Schema,
        stored: Option<&StoredObject>,
    ) -> Result {
        self.send(client, stored, self.edits(schema, stored)).await
    }

    /// Creates or changes the object in one request, which fails if somebody has changed it since
    /// it was read.
    pub(super) async fn send(
        &self,
        client: &Client,
        stored: Option<&StoredObject>,
        edits: Vec<AttributeEdit>,
    ) -> Result {
        let mut write = Write::new(&self.name, stored.map(|stored| stored.id.as_str()), edits);
        write.etag = stored.map(|stored| stored.etag.as_str());
        match self.kind {
            Kind::Group => write.send_group(client).await.map(drop),
            Kind::Service => write.send_service(client).await.map(drop),
        }
    }
}

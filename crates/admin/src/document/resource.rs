//! Entries of a file that have the keys of an API message.

use std::{fmt, marker::PhantomData, path::PathBuf};

use prost_types::FieldMask;
use quorid_api::{
    Password, Provider,
    proto::{self, BackupSettings, MailSettings, ui_rule::Source},
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error as _, MapAccess, Visitor},
    ser::SerializeMap as _,
};
use serde_json::{Map, Value};

use crate::{
    Change,
    json::{self, ApiMessage, shape::Object},
    model::entry::Attributes,
    patch,
};

/// A message that a file can have as a table.
pub trait Table: ApiMessage {
    /// Keys that every entry must have.
    const REQUIRED_KEYS: &[&str] = &["name"];
    /// Keys that are not fields of the message.
    const EXTRA_KEYS: &[&str] = &["secret_file"];
    /// Whether whitespace around a text is ignored.
    const TRIMS: bool = false;
}

impl Table for Provider {
    const EXTRA_KEYS: &[&str] = &["secret_file", "attributes"];
    const TRIMS: bool = true;
}

impl Table for proto::Source {
    const EXTRA_KEYS: &[&str] = &["secret_file", "ca_file"];
}

impl Table for MailSettings {
    const REQUIRED_KEYS: &[&str] = &["server", "from"];
}

impl Table for BackupSettings {
    const REQUIRED_KEYS: &[&str] = &[];
}

/// An entry with the writable fields of the message `M`. An omitted key means the field's default.
#[derive(Debug, Default)]
pub struct Resource<M> {
    /// The `name` of the message; empty if it has no such field.
    pub name: String,
    /// All keys except the [extra ones](Table::EXTRA_KEYS).
    pub message: M,
    /// File with the secret. Without one, the stored secret stays.
    pub secret_file: Option<PathBuf>,
    /// File with the CA of a source.
    pub ca_file: Option<PathBuf>,
    /// Further attributes of the service account.
    pub attributes: Attributes,
    /// The content of `secret_file`.
    pub secret: Option<Password>,
    /// The fields that the entry sets. `null` counts as omitted.
    pub(super) given: FieldMask,
    /// Whether omitted keys keep their stored values, as in an export of another cluster.
    pub(super) keeps_omitted: bool,
}

impl<M: Table> Resource<M> {
    pub(super) fn new(message: M) -> Self {
        Self {
            message,
            ..Self::default()
        }
    }

    /// Whether the entry sets this field of the message.
    pub(super) fn has(&self, field: &str) -> bool {
        self.given.paths.iter().any(|path| path == field)
    }

    /// Returns `base` with the fields that the entry sets.
    pub(super) fn merged_with(&self, base: &M) -> M {
        patch::merge(base, &self.message, Some(&self.given)).expect("`given` has fields of `M`")
    }
}

/// Returns a change for each writable field that differs, named by its key. Lists are compared as
/// sets.
pub(super) fn changes<M: ApiMessage>(old: &M, new: &M) -> Vec<Change> {
    let old = json::to_writable(old);
    let new = json::to_writable(new);
    let mut changes = Vec::new();
    for field in Object::for_message::<M>().keyed_fields() {
        let key = &field.key;
        let change = Change::between(key, &json::texts(&old[key]), &json::texts(&new[key]));
        if change.old.is_empty() && change.new.is_empty() {
            continue;
        }
        let source = field.ui.as_ref().map(|ui| ui.source());
        if source != Some(Source::File) {
            changes.push(change);
        } else if !is_same_json(&old[key], &new[key]) {
            // The content of a file is too long to show.
            changes.push(Change::without_values(key));
        }
    }
    changes
}

/// Whether two texts are JSON, and differ at most in formatting.
fn is_same_json(one: &Value, other: &Value) -> bool {
    let parse = |text: &Value| serde_json::from_str::<Value>(text.as_str()?).ok();
    parse(one).is_some_and(|one| Some(one) == parse(other))
}

/// Returns the `update_mask` that replaces all writable fields.
pub(super) fn full_mask<M: ApiMessage>() -> FieldMask {
    let object = Object::for_message::<M>().writable();
    let fields = object.keyed_fields().into_iter();
    FieldMask {
        paths: fields.map(|field| field.proto_name.clone()).collect(),
    }
}

impl<M: ApiMessage> Serialize for Resource<M> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let values = json::to_writable(&self.message);
        let mut map = out.serialize_map(None)?;
        if !self.name.is_empty() {
            map.serialize_entry("name", &self.name)?;
        }
        for field in Object::for_message::<M>().keyed_fields() {
            let value = &values[&field.key];
            if field.key != "name" && *value != 0 && !json::texts(value).is_empty() {
                map.serialize_entry(&field.key, value)?;
            }
        }
        if let Some(file) = &self.secret_file {
            map.serialize_entry("secret_file", file)?;
        }
        if let Some(file) = &self.ca_file {
            map.serialize_entry("ca_file", file)?;
        }
        if !self.attributes.is_empty() {
            map.serialize_entry("attributes", &self.attributes)?;
        }
        map.end()
    }
}

impl<'de, M: Table> Deserialize<'de> for Resource<M> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_map(ResourceVisitor(PhantomData))
    }
}

struct ResourceVisitor<M>(PhantomData<M>);

impl<'de, M: Table> Visitor<'de> for ResourceVisitor<M> {
    type Value = Resource<M>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Resource<M>, A::Error> {
        // Unlike the API, a file rejects read-only keys: `state = "disabled"` must not be ignored.
        let object = Object::for_message::<M>().writable();
        let fields = object.keyed_fields();
        let mut known: Vec<_> = fields.iter().map(|field| field.key.as_str()).collect();
        known.extend(M::EXTRA_KEYS.iter().copied());

        let mut entry = Resource::<M>::default();
        let mut members = Map::new();
        let mut seen = Vec::new();
        while let Some(key) = map.next_key::<String>()? {
            if !known.contains(&key.as_str()) {
                let known = known.join("`, `");
                let why = format!("unknown field `{key}`, expected one of `{known}`");
                return Err(A::Error::custom(why));
            }
            if seen.contains(&key) {
                return Err(A::Error::custom(format!("duplicate field `{key}`")));
            }
            seen.push(key.clone());
            if key == "secret_file" {
                entry.secret_file = map.next_value()?;
            } else if key == "ca_file" {
                entry.ca_file = map.next_value()?;
            } else if key == "attributes" {
                entry.attributes = map.next_value()?;
            } else {
                let mut value: Value = map.next_value()?;
                if M::TRIMS
                    && let Value::String(text) = &mut value
                {
                    *text = text.trim().to_owned();
                }
                members.insert(key, value);
            }
        }
        let has_value = |key: &str| members.get(key).is_some_and(|value| !value.is_null());
        let missing = M::REQUIRED_KEYS.iter().copied().find(|key| !has_value(key));
        let given = fields.iter().filter(|field| has_value(&field.key));
        entry.given.paths = given.map(|field| field.proto_name.clone()).collect();
        let name = members.get("name").and_then(Value::as_str);
        entry.name = name.unwrap_or_default().to_owned();
        (entry.message, _) = json::read::<M>(members).map_err(A::Error::custom)?;
        if let Some(key) = missing {
            return Err(A::Error::missing_field(key));
        }
        Ok(entry)
    }
}

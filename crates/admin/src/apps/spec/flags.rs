//! The boolean options of an app in a spec, in files and in JSON output.
//!
//! Their keys come from the table `app_options::flags`, so serde cannot derive them. With
//! `flatten`, an error would name the line of the entry and not that of the key. So [`AppSpec`] is
//! deserialized in three layers:
//!
//! - `SpecVisitor` runs the derived code on a `WithoutFlags`, and then adds the flags.
//! - `WithoutFlags` wraps the input map. It keeps the flags, and passes on the other entries.
//! - `KeySeed` reads one key, and tells which of the two it is.

use std::{collections::BTreeMap, fmt};

use quorid_directory::{
    AttributeNumber, DirectoryObject,
    app_options::{Protocols, flags},
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        self, DeserializeSeed, Error as _, MapAccess, Visitor,
        value::{MapAccessDeserializer, StrDeserializer},
    },
};

use super::AppSpec;

/// Values of boolean options. In a spec, an option without a value stays unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flags(BTreeMap<AttributeNumber, bool>);

impl Flags {
    /// The value of every flag of a service.
    pub fn read(service: &DirectoryObject) -> Self {
        flags()
            .map(|(option, _)| (option.attribute, service.is_set(option.attribute)))
            .collect()
    }

    /// The value of an option, if it has one.
    pub fn get(&self, attribute: AttributeNumber) -> Option<bool> {
        self.0.get(&attribute).copied()
    }

    /// Replaces the value of an option.
    pub fn set(&mut self, attribute: AttributeNumber, value: bool) {
        self.0.insert(attribute, value);
    }

    /// Sets an option unless it has a value.
    pub(crate) fn set_default(&mut self, attribute: AttributeNumber, value: bool) {
        self.0.entry(attribute).or_insert(value);
    }

    /// Keeps only the options that are `true`.
    pub(crate) fn retain_set(&mut self) {
        self.0.retain(|_, value| *value);
    }

    /// The attribute values for the options whose protocols match. `false` clears the attribute.
    pub(super) fn attributes(
        &self,
        matches: impl Fn(Protocols) -> bool,
    ) -> Vec<(&'static str, Vec<String>)> {
        let mut attributes = Vec::new();
        for (option, _) in flags().filter(|(option, _)| matches(option.protocols)) {
            match self.get(option.attribute) {
                Some(true) => attributes.push((option.name(), vec![true.to_string()])),
                Some(false) => attributes.push((option.name(), Vec::new())),
                None => {}
            }
        }
        attributes
    }
}

impl FromIterator<(AttributeNumber, bool)> for Flags {
    fn from_iter<I: IntoIterator<Item = (AttributeNumber, bool)>>(values: I) -> Self {
        Self(values.into_iter().collect())
    }
}

impl Serialize for Flags {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let entries =
            flags().filter_map(|(option, flag)| Some((flag.key, self.get(option.attribute)?)));
        serializer.collect_map(entries)
    }
}

impl Serialize for AppSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // This is not recursion: it calls the inherent function that `remote = "Self"` derives.
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for AppSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(SpecVisitor)
    }
}

struct SpecVisitor;

impl<'de> Visitor<'de> for SpecVisitor {
    type Value = AppSpec;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an app")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<AppSpec, A::Error> {
        let mut fields = WithoutFlags {
            map,
            flags: BTreeMap::new(),
        };
        // This calls the derived inherent function, not the trait method above.
        let mut spec = AppSpec::deserialize(MapAccessDeserializer::new(&mut fields))?;
        let values = fields.flags.into_iter();
        spec.flags = values
            .filter_map(|(attribute, value)| Some((attribute, value?)))
            .collect();
        Ok(spec)
    }
}

/// The entries of a map that are not flags.
struct WithoutFlags<A> {
    map: A,
    /// The flags that were skipped so far. `None` is `null` in JSON.
    flags: BTreeMap<AttributeNumber, Option<bool>>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for WithoutFlags<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        mut seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        loop {
            match self.map.next_key_seed(KeySeed(seed))? {
                None => return Ok(None),
                Some(Key::Field(field)) => return Ok(Some(field)),
                Some(Key::Flag {
                    attribute,
                    key,
                    unused_seed,
                }) => {
                    let value = self.map.next_value()?;
                    if self.flags.insert(attribute, value).is_some() {
                        return Err(A::Error::duplicate_field(key));
                    }
                    seed = unused_seed;
                }
            }
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}

/// Reads a key. One that is not a flag goes to `K`, the derived code's reader of field names.
struct KeySeed<K>(K);

enum Key<K, F> {
    Flag {
        attribute: AttributeNumber,
        key: &'static str,
        /// Reading a key consumes the seed. A flag does not use it, so it serves for the next key.
        unused_seed: K,
    },
    Field(F),
}

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for KeySeed<K> {
    type Value = Key<K, K::Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        let key = String::deserialize(deserializer)?;
        if let Some((option, flag)) = flags().find(|(_, flag)| flag.key == key) {
            return Ok(Key::Flag {
                attribute: option.attribute,
                key: flag.key,
                unused_seed: self.0,
            });
        }
        let field = self
            .0
            .deserialize(StrDeserializer::<de::value::Error>::new(&key));
        field.map(Key::Field).map_err(|unknown| {
            // Serde's message for an unknown key ends with the expected fields. Append the flags.
            let keys: Vec<_> = flags().map(|(_, flag)| format!("`{}`", flag.key)).collect();
            D::Error::custom(format!("{unknown}, {}", keys.join(", ")))
        })
    }
}

#[cfg(test)]
pub(super) fn add_to_schema(schema: &mut schemars::Schema) {
    let properties = schema
        .get_mut("properties")
        .expect("a struct has properties");
    for (_, flag) in flags() {
        properties[flag.key] =
            serde_json::json!({"description": flag.help, "type": ["boolean", "null"]});
    }
}

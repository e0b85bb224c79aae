//! Finds the keys of `quorid.toml` by probing the deserializer of its settings.

use std::cell::RefCell;

use quorid_server::config::ServerSettings;
use serde::{
    Deserialize, Deserializer,
    de::{
        Error as _, Visitor,
        value::{Error, StrDeserializer},
    },
    forward_to_deserialize_any,
};

/// Returns all keys, such as `tls.ca`.
pub(super) fn all() -> Vec<String> {
    below(&[])
}

fn below(path: &[&'static str]) -> Vec<String> {
    let found = RefCell::new(ExpectedConfigValueShape::Value);
    let explored = ServerSettings::deserialize(ConfigSchemaProbeDeserializer {
        path,
        found: &found,
    });
    assert!(explored.is_err(), "there is nothing to read");
    match found.into_inner() {
        ExpectedConfigValueShape::Value => vec![path.join(".")],
        ExpectedConfigValueShape::Table(fields) => fields
            .iter()
            .flat_map(|field| below(&[path, &[*field]].concat()))
            .collect(),
    }
}

/// The shape that a configuration type expects at a key.
enum ExpectedConfigValueShape {
    Value,
    Table(&'static [&'static str]),
}

/// Deserializer that finds out what a configuration type expects at a path of keys. It records the
/// result and then fails.
struct ConfigSchemaProbeDeserializer<'a> {
    path: &'a [&'static str],
    found: &'a RefCell<ExpectedConfigValueShape>,
}

impl ConfigSchemaProbeDeserializer<'_> {
    fn end<T>(&self, expected: ExpectedConfigValueShape) -> Result<T, Error> {
        assert!(self.path.is_empty(), "{:?} is in no table", self.path);
        self.found.replace(expected);
        Err(Error::custom("explored"))
    }
}

impl<'de> Deserializer<'de> for ConfigSchemaProbeDeserializer<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        self.end(ExpectedConfigValueShape::Value)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.path {
            [] => self.end(ExpectedConfigValueShape::Table(fields)),
            [key, path @ ..] => visitor.visit_map(SingleKeyConfigProbeTable {
                key: Some(key),
                value: ConfigSchemaProbeDeserializer { path, ..self },
            }),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct seq
        tuple tuple_struct map enum identifier ignored_any
    }
}

/// A configuration table with only one key, which is deserialized to find out what the
/// configuration type expects there.
struct SingleKeyConfigProbeTable<'a> {
    key: Option<&'static str>,
    value: ConfigSchemaProbeDeserializer<'a>,
}

impl<'de> serde::de::MapAccess<'de> for SingleKeyConfigProbeTable<'_> {
    type Error = Error;

    fn next_key_seed<K: serde::de::DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        let key = self.key.take().map(StrDeserializer::new);
        key.map(|key| seed.deserialize(key)).transpose()
    }

    fn next_value_seed<V: serde::de::DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, Error> {
        seed.deserialize(ConfigSchemaProbeDeserializer { ..self.value })
    }
}

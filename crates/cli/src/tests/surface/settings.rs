//! Describes all settings for the snapshot of the public interface: keys of the configuration files, environment
//! variables, and settings of the directory.

use std::{cell::RefCell, ffi::OsString};

use quorid_directory::DirectorySetting;
use quorid_server::config::ServerSettings;
use serde::{
    Deserialize, Deserializer,
    de::{
        Error as _, Visitor,
        value::{Error, StrDeserializer},
    },
    forward_to_deserialize_any,
};

use super::PublicApiSnapshotLines;
use crate::shared::{
    options::ConnectionOptions,
    settings::{ClientConfigFile, ResolvedCliClientSettings},
};

pub(super) fn facts(cli: &clap::Command) -> PublicApiSnapshotLines {
    let mut facts = PublicApiSnapshotLines::new();
    keys::<ServerSettings>("quorid.toml", &[], &mut facts);
    keys::<ClientConfigFile>("client.toml", &[], &mut facts);
    let directory = DirectorySetting::offered().map(|it| format!("directory {it}"));
    facts.extend(directory);
    let variables = variables_of(cli).into_iter().chain(variables_of_clients());
    // The filter for log lines has no other setting than the environment variable `QUORID_LOG`.
    let variables = variables.chain(["QUORID_LOG".to_owned()]);
    facts.extend(variables.map(|name| format!("environment {name}")));
    facts
}

fn variables_of(command: &clap::Command) -> Vec<String> {
    let own = command.get_arguments().filter_map(clap::Arg::get_env);
    let own = own.map(|name| name.to_string_lossy().into_owned());
    let inner = command.get_subcommands().flat_map(variables_of);
    own.chain(inner).collect()
}

/// Returns the names of the environment variables that a client reads if no setting is given.
fn variables_of_clients() -> Vec<String> {
    let asked = RefCell::new(Vec::new());
    let nothing_is_set = |name: &str| -> Option<OsString> {
        asked.borrow_mut().push(name.to_owned());
        None
    };
    let settings =
        ResolvedCliClientSettings::resolve(ConnectionOptions::default(), &nothing_is_set);
    settings.expect("every setting has a default");
    let mut asked = asked.into_inner();
    asked.retain(|name| name.starts_with("QUORID_"));
    assert!(!asked.is_empty());
    asked
}

/// Adds the keys that a configuration file of type `T` can have to the snapshot of the public interface, such as
/// `quorid.toml tls.ca`. If only certain values are allowed for a key, they are added too.
fn keys<T: for<'de> Deserialize<'de>>(
    file: &str,
    path: &[&'static str],
    facts: &mut PublicApiSnapshotLines,
) {
    let found = RefCell::new(ExpectedConfigValueShape::Value);
    let explored = T::deserialize(ConfigSchemaProbeDeserializer {
        path,
        found: &found,
    });
    assert!(explored.is_err(), "there is nothing to read");
    let name = path.join(".");
    match found.into_inner() {
        ExpectedConfigValueShape::Value => _ = facts.insert(format!("{file} {name}")),
        ExpectedConfigValueShape::OneOf(choices) => {
            facts.insert(format!("{file} {name}"));
            facts.extend(choices.iter().map(|it| format!("{file} {name} = {it}")));
        }
        ExpectedConfigValueShape::Table(fields) => {
            for field in fields {
                keys::<T>(file, &[path, &[*field]].concat(), facts);
            }
        }
    }
}

/// Value that a configuration type expects at a key: any value, one of several words, or a table.
enum ExpectedConfigValueShape {
    Value,
    OneOf(&'static [&'static str]),
    Table(&'static [&'static str]),
}

/// Deserializer that finds out what a configuration type expects at a path of keys. It records the result and then
/// fails.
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

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        choices: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Error> {
        self.end(ExpectedConfigValueShape::OneOf(choices))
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
        tuple tuple_struct map identifier ignored_any
    }
}

/// A configuration table with only one key, which is deserialized to find out what the configuration type expects
/// there.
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

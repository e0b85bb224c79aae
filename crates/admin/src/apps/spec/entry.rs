//! Reads an `[[app]]` entry, which has the keys of the message `App`.

use std::{fmt, sync::LazyLock};

use quorid_api::proto::App;
use quorid_directory::app_options::KEYS;
use serde::{
    Deserialize, Deserializer,
    de::{Error as _, MapAccess, Visitor},
};

use super::AppSpec;
use crate::{apps::groups::Grant, json::shape::Object};

/// All keys of an entry.
static KNOWN: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let mut keys = Vec::new();
    for field in &Object::cached::<App>().fields {
        if !field.rule.output && field.key != "document_content" {
            keys.push(field.key.as_str());
        }
    }
    keys.extend(["document_file", "secret_file", "secret_count"]);
    keys
});

/// A known key. It is checked while it is parsed, so that an error has the line of the key.
struct Key(&'static str);

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let key = String::deserialize(input)?;
        let known = KNOWN.iter().copied().find(|known| *known == key);
        known
            .map(Self)
            .ok_or_else(|| D::Error::unknown_field(&key, KNOWN.as_slice()))
    }
}

impl<'de> Deserialize<'de> for AppSpec {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_map(EntryVisitor)
    }
}

struct EntryVisitor;

impl<'de> Visitor<'de> for EntryVisitor {
    type Value = AppSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an app")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<AppSpec, A::Error> {
        let mut spec = AppSpec::default();
        let mut seen = Vec::new();
        while let Some(Key(key)) = map.next_key()? {
            if seen.contains(&key) {
                return Err(A::Error::duplicate_field(key));
            }
            seen.push(key);
            match key {
                "name" => spec.name = map.next_value()?,
                "preset" => spec.preset = map.next_value()?,
                "url" => spec.url = map.next_value()?,
                "redirect_uris" => spec.redirect_uris = read_list(&mut map)?,
                "logout_uris" => spec.logout_uris = read_list(&mut map)?,
                "logout_notice_address" => spec.logout_notice_address = map.next_value()?,
                "groups" => spec.groups = map.next_value()?,
                "everybody" => spec.everybody = map.next_value()?,
                "scopes" => spec.scopes = map.next_value::<Option<_>>()?.map(Grant::from_table),
                "roles" => spec.roles = map.next_value::<Option<_>>()?.map(Grant::from_table),
                "keys" => spec.keys = map.next_value()?,
                "document" => spec.document = map.next_value()?,
                "document_file" => spec.document_file = map.next_value()?,
                "metadata" => spec.metadata = map.next_value()?,
                "tenant" => spec.tenant = map.next_value()?,
                "secret_file" => spec.secret_file = map.next_value()?,
                "secret_count" => spec.secret_count = map.next_value()?,
                "attributes" => spec.attributes = map.next_value()?,
                _ => {
                    let attribute = KEYS
                        .iter()
                        .find_map(|&(name, attribute)| (name == key).then_some(attribute))
                        .expect("`KEYS` has the other fields of `App`");
                    spec.options.read_value(attribute, &mut map)?;
                }
            }
        }
        if !seen.contains(&"name") {
            return Err(A::Error::missing_field("name"));
        }
        Ok(spec)
    }
}

fn read_list<'de, A: MapAccess<'de>>(map: &mut A) -> Result<Vec<String>, A::Error> {
    Ok(map.next_value::<Option<_>>()?.unwrap_or_default())
}

//! The options of an app that set one attribute each. The table [`KEYS`] lists them.

use std::collections::BTreeMap;

use quorid_directory::{
    AttributeNumber, AttributeSyntax, DirectoryObject, OauthSyntax, Schema,
    app_options::{KEYS, OPTIONS, Protocols},
};
use serde::{Serialize, Serializer, de::MapAccess, ser::SerializeMap as _};

use super::{distinct, parse_attribute};
use crate::{
    Result,
    model::names::{builtin_row, is_set},
};

/// Requested values, as the texts that attributes have. An absent option stays unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options(BTreeMap<AttributeNumber, Vec<String>>);

/// The type of an option in a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Flag,
    Text,
    List,
    /// A table, whose entries are stored as `NAME=VALUE`.
    Table,
}

impl Form {
    fn for_attribute(attribute: AttributeNumber) -> Self {
        let row = builtin_row(Schema::builtin(), attribute);
        if row.syntax == AttributeSyntax::Flag {
            Self::Flag
        } else if row.syntax == AttributeSyntax::Oauth(OauthSyntax::Claim) {
            Self::Table
        } else if row.values_max > 1 {
            Self::List
        } else {
            Self::Text
        }
    }
}

impl Options {
    /// Returns the options of a stored app, except those that are empty or off.
    pub(crate) fn read(service: &DirectoryObject) -> Self {
        let mut options = Self::default();
        for &(_, attribute) in KEYS {
            let values: Vec<_> = service.texts(attribute).map(str::to_owned).collect();
            let is_off = Form::for_attribute(attribute) == Form::Flag && !is_set(&values);
            if !values.is_empty() && !is_off {
                options.set(attribute, values);
            }
        }
        options
    }

    pub(super) fn get(&self, attribute: AttributeNumber) -> Option<&[String]> {
        self.0.get(&attribute).map(Vec::as_slice)
    }

    pub(super) fn flag(&self, attribute: AttributeNumber) -> Option<bool> {
        self.get(attribute).map(is_set)
    }

    pub(crate) fn take(&mut self, attribute: AttributeNumber) -> Option<Vec<String>> {
        self.0.remove(&attribute)
    }

    pub(crate) fn set(&mut self, attribute: AttributeNumber, values: Vec<String>) {
        self.0.insert(attribute, values);
    }

    /// Gives an option a single value, unless it is requested already.
    pub(crate) fn set_default(&mut self, attribute: AttributeNumber, value: &impl ToString) {
        let entry = self.0.entry(attribute);
        entry.or_insert_with(|| vec![value.to_string()]);
    }

    /// Sets all absent boolean options to `false`.
    pub(crate) fn complete_flags(&mut self) {
        for &(_, attribute) in KEYS {
            if Form::for_attribute(attribute) == Form::Flag {
                self.set_default(attribute, &false);
            }
        }
    }

    /// Whether any of the options exists only for SAML apps.
    pub(super) fn has_saml(&self) -> bool {
        OPTIONS.iter().any(|option| {
            option.protocols == Protocols::Saml && self.0.contains_key(&option.attribute)
        })
    }

    /// Validates the values, and returns them by attribute name. `false` clears an attribute.
    pub(super) fn check(&self) -> Result<Vec<(&'static str, Vec<String>)>> {
        let mut attributes = Vec::new();
        let mut flags = Vec::new();
        for (&attribute, texts) in &self.0 {
            let row = builtin_row(Schema::builtin(), attribute);
            let name: &'static str = &row.name;
            if row.syntax == AttributeSyntax::Flag {
                let value = is_set(texts).then(|| true.to_string());
                flags.push((name, value.into_iter().collect()));
            } else {
                let values = texts
                    .iter()
                    .map(|text| parse_attribute(row.syntax, text, name));
                attributes.push((name, distinct(values.collect::<Result<_>>()?)));
            }
        }
        attributes.append(&mut flags);
        Ok(attributes)
    }

    /// Reads the next value of an entry as that of an option. `null` counts as omitted.
    pub(super) fn read_value<'de, A: MapAccess<'de>>(
        &mut self,
        attribute: AttributeNumber,
        entry: &mut A,
    ) -> Result<(), A::Error> {
        let values = match Form::for_attribute(attribute) {
            Form::Flag => {
                let flag: Option<bool> = entry.next_value()?;
                flag.map(|flag| vec![flag.to_string()])
            }
            Form::Text => entry.next_value::<Option<String>>()?.map(|text| vec![text]),
            Form::List => entry.next_value()?,
            Form::Table => {
                let table: Option<BTreeMap<String, String>> = entry.next_value()?;
                let pair = |(name, value): (String, String)| format!("{name}={value}");
                table.map(|table| table.into_iter().map(pair).collect())
            }
        };
        if let Some(values) = values {
            self.set(attribute, values);
        }
        Ok(())
    }
}

impl FromIterator<(AttributeNumber, Vec<String>)> for Options {
    fn from_iter<I: IntoIterator<Item = (AttributeNumber, Vec<String>)>>(values: I) -> Self {
        Self(values.into_iter().collect())
    }
}

impl Serialize for Options {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut map = out.serialize_map(None)?;
        for &(key, attribute) in KEYS {
            let Some(values) = self.get(attribute) else {
                continue;
            };
            match Form::for_attribute(attribute) {
                Form::Flag => map.serialize_entry(key, &is_set(values))?,
                Form::Text => map.serialize_entry(key, &values.first())?,
                Form::List => map.serialize_entry(key, values)?,
                Form::Table => map.serialize_entry(key, &Pairs(values))?,
            }
        }
        map.end()
    }
}

/// Serializes values of the form `NAME=VALUE` as a table, in their order.
struct Pairs<'a>(&'a [String]);

impl Serialize for Pairs<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(self.0.iter().filter_map(|pair| pair.split_once('=')))
    }
}

//! Names of built-in attributes in a cluster, where custom attributes may have taken the usual
//! ones.

use quorid_api::{Attribute, Client, Error as ApiError, Read};
use quorid_directory::{AttributeNumber, Schema, is_true};

use crate::Result;

/// The usual and the actual name of each built-in attribute for which they differ.
#[derive(Clone, Debug)]
pub struct Names(Vec<(&'static str, String)>);

impl Names {
    /// Reads the schema of the site.
    pub async fn read(client: &Client, read: Read) -> Result<Self, ApiError> {
        let rows = client.list_attributes(read).await?.into_iter();
        let renamed = rows.filter_map(|row| {
            let usual = &*Schema::builtin()
                .by_number(AttributeNumber(row.number))?
                .name;
            (usual != row.name).then_some((usual, row.name))
        });
        Ok(Self(renamed.collect()))
    }

    /// Name of a built-in attribute in requests and responses.
    pub fn actual<'a>(&'a self, usual: &'a str) -> &'a str {
        let found = self.0.iter().find(|(name, _)| *name == usual);
        found.map_or(usual, |(_, actual)| actual)
    }

    /// Like [`actual`](Self::actual), by the attribute's number.
    pub fn by_number(&self, number: AttributeNumber) -> &str {
        self.actual(usual_name(number))
    }

    /// Values of a built-in attribute in a response.
    pub fn values<'a>(&self, attributes: &'a [Attribute], number: AttributeNumber) -> &'a [String] {
        values(attributes, self.by_number(number))
    }

    /// Whether a built-in boolean attribute is set in a response.
    pub fn is_set(&self, attributes: &[Attribute], number: AttributeNumber) -> bool {
        is_set(self.values(attributes, number))
    }

    /// Gives the built-in attributes of a response their usual names, and drops custom attributes
    /// with these names.
    pub fn normalize(&self, attributes: &mut Vec<Attribute>) {
        for (usual, actual) in &self.0 {
            attributes.retain(|attribute| attribute.name != *usual);
            if let Some(attribute) = attributes
                .iter_mut()
                .find(|attribute| attribute.name == *actual)
            {
                attribute.name = (*usual).to_owned();
            }
        }
    }
}

/// The name that a built-in attribute has unless a custom one has taken it.
pub fn usual_name(number: AttributeNumber) -> &'static str {
    let row = Schema::builtin().by_number(number);
    &row.expect("the attribute is built in").name
}

/// Values of one attribute among those of an account or group.
pub fn values<'a>(attributes: &'a [Attribute], name: &str) -> &'a [String] {
    let found = attributes.iter().find(|attribute| attribute.name == name);
    found.map_or(&[], |attribute| &attribute.values)
}

/// Decodes the values of a boolean attribute. Without a value, it is not set.
pub fn is_set(values: &[String]) -> bool {
    values.first().is_some_and(|value| is_true(value))
}

//! Names and values of attributes in requests and responses.
//!
//! A built-in attribute has its default name, unless a custom attribute that is older has taken it.

use quorid_api::{
    Attribute, AttributeEdit, Client, Error as ApiError, Read, proto::attribute_edit::Action,
};
use quorid_directory::{AttributeNumber, AttributeSyntax, Schema, SchemaAttribute, is_true};

use crate::Result;

/// The default and the actual name of each built-in attribute for which they differ.
#[derive(Clone, Debug)]
pub struct Names(Vec<(&'static str, String)>);

impl Names {
    /// Reads the schema of the site.
    pub async fn read(client: &Client, read: Read) -> Result<Self, ApiError> {
        let rows = client.list_attributes(read).await?.into_iter();
        let renamed = rows.filter_map(|row| {
            let default = &*Schema::builtin()
                .by_number(AttributeNumber(row.number))?
                .name;
            (default != row.name).then_some((default, row.name))
        });
        Ok(Self(renamed.collect()))
    }

    /// Name of a built-in attribute in requests and responses.
    pub fn actual<'a>(&'a self, default: &'a str) -> &'a str {
        let found = self.0.iter().find(|(name, _)| *name == default);
        found.map_or(default, |(_, actual)| actual)
    }

    /// Like [`actual`](Self::actual), by the attribute's number.
    pub fn by_number(&self, number: AttributeNumber) -> &str {
        self.actual(default_name(number))
    }

    /// Values of a built-in attribute in a response.
    pub fn values<'a>(&self, attributes: &'a [Attribute], number: AttributeNumber) -> &'a [String] {
        values(attributes, self.by_number(number))
    }

    /// Whether a built-in boolean attribute is set in a response.
    pub fn is_set(&self, attributes: &[Attribute], number: AttributeNumber) -> bool {
        is_set(self.values(attributes, number))
    }

    /// Gives the built-in attributes of a response their default names, and drops custom attributes
    /// with these names.
    pub fn normalize(&self, attributes: &mut Vec<Attribute>) {
        for (default, actual) in &self.0 {
            attributes.retain(|attribute| attribute.name != *default);
            if let Some(attribute) = attributes
                .iter_mut()
                .find(|attribute| attribute.name == *actual)
            {
                attribute.name = (*default).to_owned();
            }
        }
    }
}

/// The name that a built-in attribute has unless a custom one has taken it.
pub fn default_name(number: AttributeNumber) -> &'static str {
    &builtin_row(Schema::builtin(), number).name
}

/// The definition of a built-in attribute, which every schema has.
pub(crate) fn builtin_row(schema: &Schema, number: AttributeNumber) -> &SchemaAttribute {
    schema.by_number(number).expect("the attribute is built in")
}

/// Normalizes the name of a group or a service for comparison.
pub(crate) fn name_key(name: &str) -> String {
    let normal = AttributeSyntax::GroupName.parse(name);
    normal
        .map_or_else(|_| name.to_owned(), |parsed| parsed.to_string())
        .to_ascii_lowercase()
}

pub(crate) fn has_attribute(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|attribute| attribute.name == name)
}

/// Creates an attribute with one value.
pub(crate) fn single_value(name: &str, value: &str) -> Attribute {
    Attribute {
        name: name.to_owned(),
        values: vec![value.to_owned()],
    }
}

/// Applies an edit to the values of its attribute. Ignores values that the server would assign.
pub(crate) fn apply_edit(values: &mut Vec<String>, edit: &AttributeEdit) {
    match edit.action() {
        Action::Add => values.extend_from_slice(&edit.values),
        Action::Remove => values.retain(|value| !edit.values.contains(value)),
        Action::Replace | Action::Clear => values.clone_from(&edit.values),
        Action::Assign | Action::Unspecified => {}
    }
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

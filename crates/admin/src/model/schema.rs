//! Custom attributes: their spec, and reading the schema that includes them.

use clap::{Args, ValueEnum};
use quorid_api::{AttributeDefinition, Client, Read};
use quorid_directory::{
    AttributeNumber, AttributeProperties, Definition, FeatureLevel, ReadAccess, Schema, WriteAccess,
};
use serde::{Deserialize, Serialize};

use crate::{Error, Result, model::names::builtin_row};

/// An attribute of the site.
#[derive(Args, Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Attribute"))]
#[serde(default, deny_unknown_fields)]
pub struct AttributeSpec {
    /// Name of the new attribute: up to 63 characters from a-z, 0-9 and _, starting with a letter
    name: String,
    /// Syntax of the attribute's values: line, text, mail, phone, language, zone, flag, time, path, gecos, ssh_key or
    /// reference
    #[arg(long, default_value = "line")]
    syntax: String,
    /// Maximum number of values per account or group
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    multi: u32,
    /// Require values to be unique across accounts and groups
    #[arg(long)]
    unique: bool,
    /// Index the attribute's values, so that searches do not scan all accounts
    #[arg(long)]
    index: bool,
    /// Object types that can have the attribute
    #[arg(long, value_enum, value_delimiter = ',', default_value = "accounts")]
    of: Vec<Holders>,
    /// Permission needed to change the attribute: owner, manager or admin
    #[arg(long, value_name = "WHO", default_value = "manager")]
    changed_by: String,
    /// Readers of the attribute in a closed directory: everyone (anyone who can log in) or staff
    #[arg(long, value_name = "WHO", default_value = "everyone")]
    read_by: String,
}

impl AttributeSpec {
    pub(crate) fn name(&self) -> &str {
        &self.name
    }
}

impl Default for AttributeSpec {
    fn default() -> Self {
        Self {
            name: String::new(),
            syntax: "line".to_owned(),
            multi: 1,
            unique: false,
            index: false,
            of: vec![Holders::Accounts],
            changed_by: "manager".to_owned(),
            read_by: "everyone".to_owned(),
        }
    }
}

impl From<&AttributeSpec> for AttributeDefinition {
    fn from(args: &AttributeSpec) -> Self {
        Self {
            kinds: args.of.iter().map(|of| of.kind().to_owned()).collect(),
            name: args.name.clone(),
            syntax: args.syntax.clone(),
            values_max: args.multi,
            unique: args.unique,
            indexed: args.index,
            changed_by: args.changed_by.clone(),
            read_by: args.read_by.clone(),
            ..Self::default()
        }
    }
}

impl From<AttributeDefinition> for AttributeSpec {
    fn from(row: AttributeDefinition) -> Self {
        let of = Holders::value_variants().iter().copied();
        Self {
            of: of
                .filter(|of| row.kinds.iter().any(|kind| kind == of.kind()))
                .collect(),
            name: row.name,
            syntax: row.syntax,
            multi: row.values_max,
            unique: row.unique,
            index: row.indexed,
            changed_by: row.changed_by,
            read_by: row.read_by,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "lowercase")]
enum Holders {
    Accounts,
    Groups,
}

impl Holders {
    fn kind(self) -> &'static str {
        match self {
            Self::Accounts => "account",
            Self::Groups => "group",
        }
    }
}

/// Reads the schema of the directory.
pub async fn read(client: &Client, read: Read) -> Result<Schema> {
    let rows = client.list_attributes(read).await?;
    let mut schema = Schema::default();
    for row in rows {
        let number = AttributeNumber(row.number);
        let last_number = schema.rows().last().map(|row| row.number);
        // The default schema already has the built-in attributes, and custom ones are appended in
        // the order of their numbers. Skip those whose definition only a newer version understands.
        if let Ok(definition) = definition(row)
            && number.is_custom()
            && last_number < Some(number)
        {
            schema = schema.with(definition.numbered(number));
        }
    }
    Ok(schema)
}

/// Reads the feature level, which says which attributes and commands the cluster has enabled.
pub async fn feature_level(client: &Client) -> Result<FeatureLevel> {
    let level = client.feature_level(Read::Linearizable).await?;
    Ok(level.map_or(FeatureLevel::OLDEST_SERVED, FeatureLevel))
}

/// Whether the feature level has a built-in attribute.
pub(crate) async fn supports(client: &Client, attribute: AttributeNumber) -> Result<bool> {
    Ok(builtin_row(Schema::builtin(), attribute).level <= feature_level(client).await?)
}

/// Checks the definition of a custom attribute.
pub fn definition(row: AttributeDefinition) -> Result<Definition> {
    let has = |kind: &str| row.kinds.iter().any(|other| other == kind);
    let properties = AttributeProperties {
        accounts: has("account"),
        groups: has("group"),
        name: row.name,
        syntax: row.syntax,
        values_max: row.values_max as usize,
        unique: row.unique,
        indexed: row.indexed,
        changed_by: WriteAccess::parse(&row.changed_by)
            .ok_or_else(|| Error::invalid("changed_by must be owner, manager or admin"))?,
        read_by: ReadAccess::parse(&row.read_by)
            .ok_or_else(|| Error::invalid("read_by must be everyone or staff"))?,
    };
    Definition::new(properties).map_err(|why| Error::invalid(why.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attribute_with_an_unknown_writer_is_left_out_without_an_error() {
        let row = |changed_by: &str| AttributeDefinition {
            name: "badge".to_owned(),
            kinds: vec!["account".to_owned()],
            syntax: "line".to_owned(),
            values_max: 1,
            changed_by: changed_by.to_owned(),
            read_by: "staff".to_owned(),
            ..AttributeDefinition::default()
        };
        assert!(definition(row("operator")).is_ok());
        assert!(definition(row("server")).is_err());
    }
}

//! `quorid schema`: lists the attributes that accounts and groups may have, and adds new attributes.

use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use quorid_api::{AttributeDefinition, NewAttribute, Read};
use quorid_directory::{
    AttributeNumber, AttributeProperties, Definition, ReadAccess, Schema, WriteAccess,
};
use quorid_lab::table::{TextColumn, TextTable};
use serde::{Deserialize, Serialize};

use crate::shared::{
    builtin::Names,
    consistency::ConsistencyOptions,
    context::Context,
    errors::CommandResult,
    options::ConnectionOptions,
    run::{ClientArgs, client},
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid schema create badge_number --unique --changed-by manager --read-by staff
  quorid schema create skill --multi 20 --index
  quorid schema create cost_center --of accounts,groups
  quorid account modify ana --set badge_number=4711

Once added, an attribute's definition cannot be changed or removed.";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid schema list
  quorid schema list --output json | jq -r 'select(.number >= 1000).name'";

#[derive(Debug, Subcommand)]
pub(crate) enum SchemaCliCommand {
    /// Adds an attribute that accounts or groups may have
    #[command(alias = "add", after_help = CREATE_EXAMPLES)]
    Create(ClientArgs<AddAttributeArgs>),
    /// Lists all attributes of accounts and groups with their properties
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ConsistencyOptions>),
}

/// An attribute of the site.
#[derive(Args, Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Attribute"))]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AddAttributeArgs {
    /// Name of the new attribute: up to 63 of the characters a-z, 0-9 and _, beginning with a letter
    name: String,
    /// Syntax of the attribute's values: line, text, mail, phone, language, zone, flag, time, path, gecos, ssh_key or
    /// reference
    #[arg(long, default_value = "line")]
    syntax: String,
    /// Maximum number of values of the attribute that one account or group may have
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    multi: u32,
    /// Do not let two accounts or groups have the same value of the attribute
    #[arg(long)]
    unique: bool,
    /// Index the attribute's values, so that searches do not read all accounts
    #[arg(long)]
    index: bool,
    /// Kinds of objects that may have the attribute
    #[arg(long, value_enum, value_delimiter = ',', default_value = "accounts")]
    of: Vec<AttributeObjectKindOption>,
    /// Accounts that may change the attribute: owner, manager or operator
    #[arg(long, value_name = "WHO", default_value = "manager")]
    changed_by: String,
    /// Accounts that may read the attribute in a closed directory: everyone who may log in, or staff
    #[arg(long, value_name = "WHO", default_value = "everyone")]
    read_by: String,
}

impl Default for AddAttributeArgs {
    fn default() -> Self {
        Self {
            name: String::new(),
            syntax: "line".to_owned(),
            multi: 1,
            unique: false,
            index: false,
            of: vec![AttributeObjectKindOption::Accounts],
            changed_by: "manager".to_owned(),
            read_by: "everyone".to_owned(),
        }
    }
}

impl From<&AddAttributeArgs> for AttributeDefinition {
    fn from(args: &AddAttributeArgs) -> Self {
        Self {
            kinds: args.of.iter().map(|it| it.kind().to_owned()).collect(),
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

impl From<AttributeDefinition> for AddAttributeArgs {
    fn from(row: AttributeDefinition) -> Self {
        let of = AttributeObjectKindOption::value_variants().iter().copied();
        Self {
            of: of
                .filter(|of| row.kinds.iter().any(|it| it == of.kind()))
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
enum AttributeObjectKindOption {
    Accounts,
    Groups,
}

impl AttributeObjectKindOption {
    fn kind(self) -> &'static str {
        match self {
            Self::Accounts => "account",
            Self::Groups => "group",
        }
    }
}

impl SchemaCliCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, c, add),
            Self::List(c) => client(outer, c, list),
        }
    }
}

async fn add(args: AddAttributeArgs, context: &Context) -> CommandResult {
    let new = NewAttribute {
        attribute: (&args).into(),
        request_id: None,
    };
    let added = context.client.add_attribute(new).await?;
    if Schema::builtin().by_name(&added.name).is_ok() {
        let names = Names::read(&context.client, Read::Session).await?;
        let (name, actual) = (&added.name, names.actual(&added.name));
        // Older servers do not have the built-in attribute.
        if name != actual {
            context.out.warn(&format!(
                "the built-in attribute {name} is now called {actual} in this directory; programs that mean it must use that name"
            ));
        }
    }
    let text = format!("added {} as number {}", added.name, added.number);
    context.show(&SchemaAttributeJson::of(&added), text)
}

/// Columns of `quorid schema list`.
const COLUMNS: &[TextColumn<AttributeDefinition>] = &[
    ("name", |it| it.name.clone()),
    ("number", |it| it.number.to_string()),
    ("of", |it| it.kinds.join(",")),
    ("syntax", |it| it.syntax.clone()),
    ("values", |it| match (it.values_max, it.required) {
        (1, true) => "1 (required)".to_owned(),
        (1, false) => "1".to_owned(),
        (most, _) => format!("up to {most}"),
    }),
    ("unique", |it| if it.unique { "yes" } else { "-" }.into()),
    ("index", |it| if it.indexed { "yes" } else { "-" }.into()),
    ("changed by", |it| it.changed_by.clone()),
    ("read by", |it| it.read_by.clone()),
];

async fn list(read: ConsistencyOptions, context: &Context) -> CommandResult {
    let read = read.read(context)?;
    let attributes = context.client.list_attributes(read).await?;
    if context.out.is_json() {
        for attribute in &attributes {
            context.out.json(&SchemaAttributeJson::of(attribute))?;
        }
        return context.out.flush();
    }
    let table = TextTable::of(&attributes, COLUMNS);
    context.out.line(table.to_string())
}

/// JSON output for one attribute of the schema. The fields have the same names as in the API.
#[derive(Serialize)]
struct SchemaAttributeJson<'a> {
    name: &'a str,
    number: u32,
    of: &'a [String],
    syntax: &'a str,
    bytes_max: u32,
    values_max: u32,
    required: bool,
    unique: bool,
    indexed: bool,
    changed_by: &'a str,
    read_by: &'a str,
}

impl<'a> SchemaAttributeJson<'a> {
    fn of(row: &'a AttributeDefinition) -> Self {
        Self {
            name: &row.name,
            number: row.number,
            of: &row.kinds,
            syntax: &row.syntax,
            bytes_max: row.bytes_max,
            values_max: row.values_max,
            required: row.required,
            unique: row.unique,
            indexed: row.indexed,
            changed_by: &row.changed_by,
            read_by: &row.read_by,
        }
    }
}

/// Requests the schema of the directory, which commands need to read and write files of accounts.
/// The schema is leaked, so that references to its attributes are `'static`.
pub(crate) async fn load_schema(context: &Context) -> CommandResult<&'static Schema> {
    read_schema(context, Read::Linearizable).await
}

/// Like [`load_schema`], with the given consistency.
pub(crate) async fn read_schema(context: &Context, read: Read) -> CommandResult<&'static Schema> {
    let rows = context.client.list_attributes(read).await?;
    let mut schema = Schema::default();
    for row in rows {
        let number = AttributeNumber(row.number);
        let last = schema.rows().last().map(|row| row.number);
        // An attribute is left out of the schema if only a newer version of the program understands its definition.
        if let Ok(definition) = definition(row)
            && number.is_site_attribute()
            && last < Some(number)
        {
            schema = schema.with(definition.numbered(number));
        }
    }
    Ok(Box::leak(Box::new(schema)))
}

/// Checks the definition of an attribute of the site.
pub(crate) fn definition(row: AttributeDefinition) -> Result<Definition, String> {
    let has = |kind: &str| row.kinds.iter().any(|it| it == kind);
    let properties = AttributeProperties {
        accounts: has("account"),
        groups: has("group"),
        name: row.name,
        syntax: row.syntax,
        values_max: row.values_max as usize,
        unique: row.unique,
        indexed: row.indexed,
        changed_by: WriteAccess::parse(&row.changed_by)
            .ok_or("changed_by is owner, manager or operator")?,
        read_by: ReadAccess::parse(&row.read_by).ok_or("read_by is everyone or staff")?,
    };
    Definition::new(properties).map_err(|why| why.to_string())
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

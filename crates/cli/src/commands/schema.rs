//! `quorid schema`: lists the attributes that accounts and groups may have, and adds new
//! attributes.

use std::process::ExitCode;

use clap::Subcommand;
use futures_util::stream;
use quorid_admin::{
    json::{Json, terms::standard_role},
    model::{names::Names, schema::AttributeSpec},
};
use quorid_api::{AttributeDefinition, Read, proto::AddAttributeRequest};
use quorid_directory::Schema;
use quorid_lab::table::TextColumn;

use crate::shared::{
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
  quorid user modify ana --set badge_number=4711

Once added, an attribute's definition cannot be changed or removed.";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid schema list
  quorid schema list --output json | jq -r 'select(.number >= 1000).name'";

#[derive(Debug, Subcommand)]
pub(crate) enum SchemaCliCommand {
    /// Adds an attribute that accounts or groups may have
    #[command(after_help = CREATE_EXAMPLES)]
    Create(ClientArgs<AttributeSpec>),
    /// Lists all account and group attributes with their properties
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ConsistencyOptions>),
}

impl SchemaCliCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, c, add),
            Self::List(c) => client(outer, c, list),
        }
    }
}

async fn add(args: AttributeSpec, context: &Context) -> CommandResult {
    let request = AddAttributeRequest {
        attribute: Some((&args).into()),
        ..AddAttributeRequest::default()
    };
    let added = context.client.call(request).await?;
    // The new attribute has the default name of a built-in one, which then gets another name.
    if Schema::builtin().by_name(&added.name).is_ok() {
        let names = Names::read(&context.client, Read::Session).await?;
        let name = &added.name;
        let actual = names.actual(&added.name);
        // A server of the previous release may not have the built-in attribute.
        if name != actual {
            context.out.warn(&format!(
                "the built-in attribute {name} is now called {actual} in this directory; clients must use that name \
                 to refer to it"
            ));
        }
    }
    let text = format!("added {} as number {}", added.name, added.number);
    context.show(&Json(&added), text)
}

/// Columns of `quorid schema list`.
const COLUMNS: &[TextColumn<AttributeDefinition>] = &[
    ("name", |row| {
        if row.shadowed {
            row.name.clone()
        } else {
            Schema::standard_name(&row.name).to_owned()
        }
    }),
    ("number", |row| row.number.to_string()),
    ("of", |row| row.kinds.join(",")),
    ("syntax", |row| row.syntax.clone()),
    ("values", |row| match (row.values_max, row.required) {
        (1, true) => "1 (required)".to_owned(),
        (1, false) => "1".to_owned(),
        (max, _) => format!("up to {max}"),
    }),
    ("unique", |row| if row.unique { "yes" } else { "-" }.into()),
    ("index", |row| if row.indexed { "yes" } else { "-" }.into()),
    ("changed by", |row| {
        standard_role(&row.changed_by).to_owned()
    }),
    ("read by", |row| row.read_by.clone()),
];

async fn list(read: ConsistencyOptions, context: &Context) -> CommandResult {
    let read = read.read(context)?;
    let attributes = context.client.list_attributes(read).await?;
    let attributes = stream::iter(attributes.into_iter().map(Ok));
    context.out.table(attributes, COLUMNS).await
}

/// Requests the schema of the directory, which commands need to read and write files of accounts.
/// The schema is leaked, so that references to its attributes are `'static`.
pub(crate) async fn load_schema(context: &Context) -> CommandResult<&'static Schema> {
    read_schema(context, Read::Linearizable).await
}

/// Like [`load_schema`], with the given consistency.
pub(crate) async fn read_schema(context: &Context, read: Read) -> CommandResult<&'static Schema> {
    let schema = quorid_admin::model::schema::read(&context.client, read).await?;
    Ok(Box::leak(Box::new(schema)))
}

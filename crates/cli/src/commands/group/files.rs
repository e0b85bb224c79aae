//! `quorid group export`: writes all groups with their members to a file. Also the examples of
//! `quorid group import`.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_directory::Schema;
use quorid_formats::{AccountFileFormat, groups::GroupField};

use crate::{
    commands::{
        export::{ExportFileOptions, with_members},
        schema,
    },
    shared::{
        context::Context,
        destination::{CliOutputDestination, csv_line, json_line},
        errors::{CommandFailure, CommandResult},
    },
};

pub(super) const EXPORT_EXAMPLES: &str = "\
Examples:
  quorid group export > groups.jsonl
  quorid group export --out groups.csv       the file appears when it is complete

Use `quorid export` to export accounts. Import the accounts before the groups, because members are identified by
username.";

pub(super) const IMPORT_EXAMPLES: &str = "\
Examples:
  quorid group import groups.jsonl
  quorid group import groups.csv
  quorid group import groups.csv --update --dry-run
  quorid group export | quorid group import - --servers other:7400 --ca other/ca.crt

Missing groups are created, and missing members are added. Nothing else changes without --update, so an import can be
repeated. With --dry-run, the servers validate each line and change nothing.

A CSV file begins with a header: group_name and, optionally, members, member_groups and attributes such as description.
Put multiple values on separate lines within one quoted field. A JSON file has one object per line, with group_name,
members, member_groups and attributes, or an array of such objects.

If anything is rejected, the rest is still imported and the exit code is 7.";

pub(super) async fn export(args: ExportFileOptions, context: &Context) -> CommandResult {
    let format = args.format(AccountFileFormat::Jsonl)?;
    let read = args.read.read(context)?;
    let schema = match format {
        AccountFileFormat::Csv => schema::load_schema(context).await?,
        // Each exported line names its attributes, so the custom attributes of the schema are not
        // needed.
        AccountFileFormat::Jsonl => Schema::builtin(),
        AccountFileFormat::Ldif => {
            let why = "groups cannot be exported alone as LDIF: an LDIF file contains accounts too";
            return Err(CommandFailure::usage(why).hint("quorid export"));
        }
    };
    let fields: Vec<_> = GroupField::all(schema).collect();
    let mut destination = CliOutputDestination::overwrite(args.out.as_deref()).await?;
    if format == AccountFileFormat::Csv {
        let names: Vec<_> = fields.iter().map(|field| field.name()).collect();
        destination.add(&csv_line(&names))?;
    }
    let mut groups = pin!(context.client.groups(read));
    let mut count = 0;
    while let Some(group) = groups.next().await {
        let Some(line) = with_members(group?, read, context).await? else {
            continue;
        };
        destination.add(&match format {
            AccountFileFormat::Csv => {
                let texts: Vec<_> = fields.iter().map(|field| field.text(&line)).collect();
                csv_line(&texts)
            }
            AccountFileFormat::Jsonl | AccountFileFormat::Ldif => json_line(&line)?,
        })?;
        count += 1;
    }
    if let Some(path) = destination.finish()? {
        let text = format!("exported {count} groups to {}", path.display());
        context.out.note(&text);
    }
    Ok(())
}

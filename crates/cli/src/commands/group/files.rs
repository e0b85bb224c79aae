//! `quorid group export`: writes all groups with their members to a file. Also the examples of
//! `quorid group import`.

use quorid_admin::export;
use quorid_formats::AccountFileFormat;

use crate::{
    commands::export::{ExportFileOptions, Output},
    shared::{context::Context, errors::CommandResult},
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
    let mut output = Output::open(args.out.as_deref(), context).await?;
    let count = export::groups(format, read, &context.client, &mut output).await?;
    output.finish(Some(format!("{count} groups")))
}

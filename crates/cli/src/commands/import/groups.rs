//! `quorid group import`: creates and updates groups from a file.

use clap::Args;
use quorid_admin::import::{Import, group_file::open_groups, report::Recorder};
use quorid_formats::columns::ImportColumnRules;

use super::{AccountFileFormat, report::ImportReporter, source};
use crate::{
    commands::schema,
    shared::{
        context::Context,
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    },
};

#[derive(Args, Debug)]
pub(crate) struct ImportGroupsArgs {
    #[command(flatten)]
    source: source::SourceArgs,
    /// Ignore this column or JSON key; can be repeated
    #[arg(long, value_name = "COLUMN")]
    ignore: Vec<String>,
    /// Ignore all unknown columns and JSON keys, except those that may mark an account as disabled
    /// or locked
    #[arg(long)]
    ignore_others: bool,
    /// Update the attributes of existing groups with the values in the file
    #[arg(long)]
    update: bool,
    /// Change nothing, and print what would be done for each line
    #[arg(long)]
    dry_run: bool,
}

/// Runs `quorid group import`.
pub(crate) async fn import_groups(args: ImportGroupsArgs, context: &Context) -> CommandResult {
    let (source, origin) = source::open(&args.source, AccountFileFormat::Jsonl)?;
    let schema = schema::load_schema(context).await?;
    let rules = ImportColumnRules::new(schema, Vec::new(), args.ignore, args.update);
    let rules = rules
        .map_err(CommandFailure::usage)?
        .ignoring_others(args.ignore_others);
    let lines = open_groups(source.input, source.format, rules.clone());
    let lines = lines.map_err(|error| error.context(&origin.name))?;
    let lines: Vec<_> = lines
        .collect::<Result<_, _>>()
        .or_failure(CommandFailure::usage, &origin.name)?;
    let import = Import {
        client: context.client(args.dry_run),
        schema: schema.clone(),
        // Groups are imported one at a time, because several lines may concern the same group, and
        // `auto` assigns POSIX numbers in the order of the file.
        in_flight: 1,
        update: args.update,
        creates_groups: true,
        skips_denied: false,
    };
    let report = ImportReporter::new(context.out, &origin, None, args.dry_run)?;
    let mut report = Recorder::new(report, &import);
    report.only_groups = true;
    report.ignored = rules.ignored_others();
    let result = import.run_group_lines(lines, &mut report).await;
    report.into_report().finish(&origin.name, result.err())
}

//! `quorid group import`: creates and updates groups from a file.

use clap::Args;
use quorid_admin::import::{
    Import,
    report::{GROUP, Recorder, Rejection, Report as _},
};
use quorid_formats::{
    columns::ImportColumnRules,
    entries::LdifGroup,
    groups::{GroupFileColumns, GroupImportFileReader},
};

use super::{AccountFileFormat, FilePosition, report::ImportReporter, source};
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
    let columns = GroupFileColumns(rules.clone());
    let lines = match source.format {
        AccountFileFormat::Csv => GroupImportFileReader::open_csv(source.input, &columns),
        AccountFileFormat::Jsonl => GroupImportFileReader::open_json(source.input, columns),
        AccountFileFormat::Ldif => {
            let why =
                "groups cannot be imported alone from LDIF: an LDIF file contains accounts too";
            return Err(CommandFailure::usage(why).hint("quorid import"));
        }
    };
    let lines = lines.or_failure(CommandFailure::usage, &origin.name)?;
    // Read the whole file first, so that no group is imported if reading fails.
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
    let mut groups = Vec::new();
    for line in lines {
        let position = FilePosition {
            line: line.number,
            bytes: line.bytes,
        };
        match line.content {
            // The importer takes groups in their LDIF form. The LDIF-only fields stay empty,
            // because `line` has the members by name.
            Ok(line) => groups.push(LdifGroup {
                sam_name: String::new(),
                key: String::new(),
                position,
                line,
                members: Vec::new(),
            }),
            Err(invalid) => {
                let name = format!("{GROUP}{}", invalid.login_name);
                report.rejected(position, Rejection::invalid(&name, invalid.message))?;
            }
        }
    }
    let result = import.run_groups(groups, &mut report).await;
    report.into_report().finish(&origin.name, result.err())
}

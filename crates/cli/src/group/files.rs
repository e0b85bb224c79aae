//! `quorid group export`: writes all groups with their members to a file. Also the examples of `quorid group import`.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_api::{Error, Group, GroupName, Read, Reason};
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat,
    groups::{GroupField, ParsedGroup},
};

use crate::{
    context::Context,
    destination::CliOutputDestination,
    errors::CommandFailure,
    export::{ExportFileCliOptions, csv_line, json_line},
    record, schema,
    terminal::escape,
};

pub(super) const EXPORT_EXAMPLES: &str = "\
Examples:
  quorid group export > groups.jsonl
  quorid group export --out groups.csv       the file appears when it is complete

Accounts are exported by `quorid export`. Import them first: members are named by their login names.";

pub(super) const IMPORT_EXAMPLES: &str = "\
Examples:
  quorid group import groups.jsonl
  quorid group import groups.csv
  quorid group import groups.csv --update --dry-run
  quorid group export | quorid group import - --servers other:7400 --ca other/ca.crt

Missing groups are created, and missing members are added. Nothing else changes without --update, so an import can be
repeated. With --dry-run, the servers validate each line and change nothing.

A CSV file begins with a header: group_name and, optionally, members, member_groups and attributes such as description.
Write several values on separate lines within one quoted field. A JSON file has one object per line, with group_name,
members, member_groups and attributes, or an array of such objects.

Exit code 7 if something was rejected; the rest is imported.";

pub(super) async fn export(
    args: ExportFileCliOptions,
    context: &Context,
) -> Result<(), CommandFailure> {
    let format = args.format(AccountFileFormat::Jsonl)?;
    let read = args.read.read(context)?;
    let schema = match format {
        AccountFileFormat::Csv => schema::load_schema(context).await?,
        // Each exported line names its attributes, so the custom attributes of the schema are not needed.
        AccountFileFormat::Jsonl => Schema::builtin(),
        AccountFileFormat::Ldif => {
            let why = "groups cannot be exported alone as LDIF: an LDIF file contains accounts too";
            return Err(CommandFailure::usage(why).hint("quorid export"));
        }
    };
    let fields: Vec<_> = GroupField::all(schema).collect();
    let mut to = CliOutputDestination::open(args.out.as_deref(), true).await?;
    if format == AccountFileFormat::Csv {
        let names: Vec<_> = fields.iter().map(|field| field.name()).collect();
        to.add(&csv_line(&names))?;
    }
    let mut groups = pin!(context.client.groups(read));
    let mut count = 0;
    while let Some(group) = groups.next().await {
        let Some(line) = with_members(group?, read, context).await? else {
            continue;
        };
        to.add(&match format {
            AccountFileFormat::Csv => {
                let texts: Vec<_> = fields.iter().map(|field| field.text(&line)).collect();
                args.csv_record(&texts)
            }
            AccountFileFormat::Jsonl | AccountFileFormat::Ldif => json_line(&line)?,
        })?;
        count += 1;
    }
    if let Some(path) = to.finish()? {
        let text = format!("exported {count} groups to {}", path.display());
        context.out.note(&text);
    }
    Ok(())
}

/// Reads the permanent members of a group: an import would make the others permanent too. None if the group was deleted
/// meanwhile.
pub(crate) async fn with_members(
    group: Group,
    read: Read,
    context: &Context,
) -> Result<Option<ParsedGroup>, CommandFailure> {
    let mut line = ParsedGroup {
        group_name: group.group_name,
        attributes: record::by_name(group.attributes),
        id: group.id.clone(),
        ..ParsedGroup::default()
    };
    let Ok(id) = group.id.parse() else {
        let why = format!(
            "a server gave a group the id `{}`, which is not a UUID",
            group.id
        );
        return Err(CommandFailure::fault(why));
    };
    let (mut members, mut timed) = (pin!(context.client.members(GroupName::Id(id), read)), 0);
    while let Some(member) = members.next().await {
        match member {
            Ok(member) if member.end_time.is_some() => timed += 1,
            Ok(member) if member.group_name.is_empty() => line.members.push(member.login_name),
            Ok(member) => line.member_groups.push(member.group_name),
            Err(Error::Rejected(why)) if why.reason == Reason::GroupNotFound => return Ok(None),
            Err(error) => return Err(error.into()),
        }
    }
    if timed > 0 {
        let name = escape(&line.group_name);
        context.out.warn(&format!(
            "{name}: {timed} memberships that end are left out; only a backup keeps them"
        ));
    }
    Ok(Some(line))
}

//! `quorid export`: writes all accounts to a file that can be imported again.

mod entries;
mod extras;
mod groups;
mod report;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    pin::pin,
};

use clap::{Args, ValueEnum};
use entries::{ExportCounts, LdifExporter};
use extras::{Cell, Extra, Extras};
use futures_util::TryStreamExt as _;
pub(crate) use groups::with_members;
use indicatif::ProgressBar;
use quorid_admin::document::export;
use quorid_api::{Attribute, Read};
use quorid_directory::Schema;
use quorid_formats::{AccountFileFormat, is_read_only_attribute};
use serde::Serialize;

use crate::{
    commands::schema,
    shared::{
        consistency::ConsistencyOptions,
        context::Context,
        destination::{CliOutputDestination, csv_line, json_line},
        errors::{CommandFailure, CommandResult},
        record::AccountRecord,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid export > accounts.csv
  quorid export --out accounts.jsonl         the file appears when it is complete
  quorid export --with groups,factors,last-login
  quorid export --report --out users.csv     for auditors
  quorid export --consistency stale          any server answers, not only the leader
  quorid export --out all.ldif --base dc=example,dc=org
  quorid export --format toml > quorid.toml  the configuration, for `quorid apply`

An LDIF export also contains the groups, and other LDAP servers can load it. Password hashes and MFA secrets
are not exported: only `quorid backup` saves them.";

/// Number of accounts whose last logins are requested at once.
const IN_FLIGHT: usize = 64;

/// An account as a line of JSON.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    record: AccountRecord,
    #[serde(flatten)]
    extras: BTreeMap<&'a str, Cell>,
}

/// Format of an exported file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ExportFormat {
    /// Comma-separated values (RFC 4180), with a header line
    Csv,
    /// One JSON object per line
    Jsonl,
    /// LDAP entries (RFC 2849) for accounts and groups
    Ldif,
    /// The configuration for `quorid apply`, without users
    Toml,
}

/// Options of the commands that export accounts or groups to a file.
#[derive(Args, Debug)]
pub(crate) struct ExportFileOptions {
    /// Format of the exported file [default: based on the extension of --out; standard output uses
    /// csv for accounts and jsonl for groups]
    #[arg(long, value_enum)]
    format: Option<ExportFormat>,
    /// Write the export to this file, device or pipe; `-` for standard output. An existing file is
    /// replaced only when the export is complete
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ExportAccountsArgs {
    /// Base DN of an LDIF export: all entries are placed under this DN
    #[arg(long, value_name = "DN", default_value = "dc=example,dc=org")]
    base: String,
    /// Additional CSV columns or JSON fields, separated by commas
    #[arg(long, value_enum, value_delimiter = ',', value_name = "EXTRA")]
    with: Vec<Extra>,
    /// Write a CSV report of the users for auditors, with status, MFA and all current memberships.
    /// The report cannot be imported
    #[arg(long, conflicts_with_all = ["with", "format"])]
    report: bool,
    #[command(flatten)]
    file: ExportFileOptions,
}

impl ExportFileOptions {
    /// Returns the format from `--format`, or else from the file extension, or else
    /// `default_format`. Fails for a spreadsheet extension such as `.xlsx`, because exports do not
    /// write spreadsheets.
    pub(crate) fn format(
        &self,
        default_format: AccountFileFormat,
    ) -> CommandResult<AccountFileFormat> {
        let out = self.out.as_deref();
        if self.format.is_none()
            && let Some(out) = out.filter(|path| is_spreadsheet(path))
        {
            let why = format!("`{}` would not be a valid spreadsheet", out.display());
            let csv = out.with_extension("csv");
            let hint = format!("--out {}, which spreadsheet apps can open", csv.display());
            return Err(CommandFailure::usage(why).hint(hint));
        }
        Ok(match self.format {
            Some(ExportFormat::Csv) => AccountFileFormat::Csv,
            Some(ExportFormat::Jsonl) => AccountFileFormat::Jsonl,
            Some(ExportFormat::Ldif) => AccountFileFormat::Ldif,
            // Only `quorid group export` gets here: `quorid export` checks `is_toml` first.
            Some(ExportFormat::Toml) => {
                let why = "a TOML export contains the whole configuration, not only groups";
                return Err(CommandFailure::usage(why).hint("quorid export --format toml"));
            }
            None => out
                .and_then(AccountFileFormat::from_path)
                .unwrap_or(default_format),
        })
    }

    /// Whether the configuration is to be exported. [`AccountFileFormat`] has no variant for that,
    /// so `quorid export` asks this before it calls [`format`](Self::format).
    fn is_toml(&self) -> bool {
        let extension = self.out.as_deref().and_then(Path::extension);
        match self.format {
            Some(format) => format == ExportFormat::Toml,
            None => extension.is_some_and(|extension| extension == "toml"),
        }
    }
}

fn is_spreadsheet(file: &Path) -> bool {
    let extension = file.extension().unwrap_or_default();
    ["xlsx", "xls", "ods"]
        .iter()
        .any(|known| extension.eq_ignore_ascii_case(known))
}

pub(crate) async fn run(args: ExportAccountsArgs, context: &Context) -> CommandResult {
    let ExportAccountsArgs {
        file,
        base,
        with,
        report,
    } = args;
    if report {
        if file.is_toml()
            || context.out.is_json()
            || file.format(AccountFileFormat::Csv)? != AccountFileFormat::Csv
        {
            return Err(CommandFailure::usage("--report writes only CSV"));
        }
        return report::write(file.out.as_deref(), file.read.read(context)?, context).await;
    }
    if !with.is_empty()
        && (file.is_toml() || file.format(AccountFileFormat::Csv)? == AccountFileFormat::Ldif)
    {
        let why = "--with applies only to CSV and JSON exports";
        return Err(CommandFailure::usage(why));
    }
    if file.is_toml() {
        return write_configuration(file.out.as_deref(), context).await;
    }
    let default_format = if context.out.is_json() {
        AccountFileFormat::Jsonl
    } else {
        AccountFileFormat::Csv
    };
    let format = file.format(default_format)?;
    let read = file.read.read(context)?;
    // CSV and LDIF read the schema linearizably, whatever `--consistency` says.
    let schema = match format {
        AccountFileFormat::Csv | AccountFileFormat::Ldif => schema::load_schema(context).await?,
        AccountFileFormat::Jsonl => schema::read_schema(context, read).await?,
    };
    if format == AccountFileFormat::Ldif {
        let exporter = LdifExporter::new(context, read, schema, &base)?;
        return write_ldif(file.out.as_deref(), exporter, context).await;
    }
    write_accounts(file.out.as_deref(), format, with, schema, read, context).await
}

/// Writes the configuration as TOML, for `quorid apply`.
async fn write_configuration(path: Option<&Path>, context: &Context) -> CommandResult {
    let text = export::export(&context.client).await?;
    let mut destination = CliOutputDestination::overwrite(path).await?;
    destination.add(text.as_bytes())?;
    destination.finish().map(drop)
}

async fn write_ldif(
    path: Option<&Path>,
    ldif: LdifExporter<'_>,
    context: &Context,
) -> CommandResult {
    let mut destination = CliOutputDestination::overwrite(path).await?;
    let ExportCounts { accounts, groups } = ldif.write(&mut destination).await?;
    if let Some(path) = destination.finish()? {
        let path = path.display();
        let text = format!("exported {accounts} accounts and {groups} groups to {path}");
        context.out.note(&text);
    }
    Ok(())
}

/// Writes all accounts as CSV or JSON Lines. `with` are the extra columns of `--with`.
async fn write_accounts(
    path: Option<&Path>,
    format: AccountFileFormat,
    with: Vec<Extra>,
    schema: &'static Schema,
    read: Read,
    context: &Context,
) -> CommandResult {
    let mut destination = CliOutputDestination::overwrite(path).await?;
    let is_csv = format == AccountFileFormat::Csv;
    let extras = &Extras::read(with, is_csv, schema, read, context).await?;
    let accounts = context
        .client
        .accounts(read)
        .map_ok(|account| async move { Ok((extras.cells(&account).await?, account)) });
    let mut accounts = pin!(accounts.try_buffered(IN_FLIGHT));
    let progress = ProgressBar::new_spinner();
    let mut count = 0;
    if is_csv {
        let mut columns = AccountRecord::columns(schema);
        columns.extend(extras.columns());
        destination.add(&csv_line(&columns))?;
    }
    while let Some((cells, mut account)) = accounts.try_next().await? {
        let is_exported = |attribute: &Attribute| !is_read_only_attribute(schema, &attribute.name);
        account.attributes.retain(is_exported);
        let record = AccountRecord::from(account);
        let line = if is_csv {
            let mut values = record.values(schema);
            values.extend(cells.into_iter().map(Cell::into_text));
            csv_line(&values)
        } else {
            let extras = extras.columns().zip(cells).collect();
            json_line(&Line { record, extras })?
        };
        destination.add(&line)?;
        count += 1;
        if count % 1_000 == 0 {
            progress.set_message(format!("{count} accounts"));
            progress.tick();
        }
    }
    let written = destination.finish()?;
    progress.finish_and_clear();
    if let Some(path) = written {
        let text = format!("exported {count} accounts to {}", path.display());
        context.out.note(&text);
    }
    Ok(())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;
    use crate::shared::record::tests::account;

    #[test]
    fn csv_quotes_values_and_marks_formulas() {
        let record = AccountRecord::from(account("=ana", "A \"B\", C"));
        let line = String::from_utf8(csv_line(&record.values(Schema::builtin()))).unwrap();
        assert!(
            line.starts_with("'=ana,\"A \"\"B\"\", C\",") && line.contains(",,0199,2026-"),
            "{line}"
        );
        assert!(line.contains(",true,7,"), "{line}");
    }

    #[test]
    fn json_is_one_line() {
        let line = json_line(&AccountRecord::from(account("ana", "A\nB"))).unwrap();
        assert_eq!(line.iter().filter(|byte| **byte == b'\n').count(), 1);
        assert!(line.ends_with(b"}\n"));
    }
}

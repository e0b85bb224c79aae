//! `quorid export`: writes all accounts to a file that can be imported again.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use indicatif::ProgressBar;
use quorid_admin::{
    document,
    export::{self, Counts, Extra, Sink},
};
use quorid_formats::AccountFileFormat;
use quorid_runtime::seams::{Clock as _, SystemClock};

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    destination::CliOutputDestination,
    errors::{CommandFailure, CommandResult},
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
    #[arg(long, value_name = "DN", default_value = export::DEFAULT_BASE)]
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
        let read = file.read.read(context)?;
        let mut output = Output::open(file.out.as_deref(), context).await?;
        export::report(SystemClock.now(), read, &context.client, &mut output).await?;
        return output.finish(None);
    }
    if !with.is_empty()
        && (file.is_toml() || file.format(AccountFileFormat::Csv)? == AccountFileFormat::Ldif)
    {
        let why = "--with applies only to CSV and JSON exports";
        return Err(CommandFailure::usage(why));
    }
    if file.is_toml() {
        let text = document::export::export(&context.client).await?;
        let mut output = Output::open(file.out.as_deref(), context).await?;
        output.add(text.as_bytes())?;
        return output.finish(None);
    }
    let default_format = if context.out.is_json() {
        AccountFileFormat::Jsonl
    } else {
        AccountFileFormat::Csv
    };
    let format = file.format(default_format)?;
    let read = file.read.read(context)?;
    let client = &context.client;
    let mut output = Output::open(file.out.as_deref(), context).await?;
    let summary = if format == AccountFileFormat::Ldif {
        let Counts { accounts, groups } = export::ldif(&base, read, client, &mut output).await?;
        format!("{accounts} accounts and {groups} groups")
    } else {
        let is_csv = format == AccountFileFormat::Csv;
        let count = export::accounts(is_csv, with, read, client, &mut output).await?;
        format!("{count} accounts")
    };
    output.finish(Some(summary))
}

/// The destination of an export, with a progress indicator.
pub(crate) struct Output<'a> {
    destination: CliOutputDestination,
    progress: ProgressBar,
    records: u64,
    context: &'a Context,
}

impl<'a> Output<'a> {
    pub(crate) async fn open(path: Option<&Path>, context: &'a Context) -> CommandResult<Self> {
        Ok(Self {
            destination: CliOutputDestination::overwrite(path).await?,
            progress: ProgressBar::new_spinner(),
            records: 0,
            context,
        })
    }

    /// Completes the export. `summary` says what a file contains, such as `3 groups`.
    pub(crate) fn finish(self, summary: Option<String>) -> CommandResult {
        let path = self.destination.finish()?;
        self.progress.finish_and_clear();
        if let Some((summary, path)) = summary.zip(path) {
            let text = format!("exported {summary} to {}", path.display());
            self.context.out.note(&text);
        }
        Ok(())
    }
}

impl Sink for Output<'_> {
    type Error = CommandFailure;

    fn add(&mut self, record: &[u8]) -> CommandResult {
        self.records += 1;
        if self.records.is_multiple_of(1_000) {
            self.progress
                .set_message(format!("{} records", self.records));
        }
        self.destination.add(record)
    }

    fn warn(&mut self, warning: &str) {
        self.context.out.warn(warning);
    }
}

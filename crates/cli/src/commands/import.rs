//! `quorid import`: creates and updates accounts from a file.

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod groups;
pub(crate) mod keycloak;
mod layout;
mod report;
pub(crate) mod source;
mod spool;
mod sync;

use std::path::PathBuf;

use clap::Args;
pub(crate) use groups::{ImportGroupsArgs, import_groups};
use quorid_admin::import::{Action, Import, Reader, report::Recorder};
use quorid_directory::Schema;
pub(crate) use quorid_formats::{AccountFileFormat, FilePosition, lines::AccountImportFileReader};
use quorid_formats::{
    ReadOptions,
    columns::{ImportColumnRules, mapping},
};
use quorid_lab::interrupted;
pub(crate) use report::ENTRIES;
use report::{ImportReporter, Noun};
pub(crate) use spool::EncryptedSpool;
pub(crate) use sync::source_name;

use crate::{
    commands::{
        invitation::{self, SendOptions},
        schema,
    },
    shared::{
        context::Context,
        destination::{CliOutputDestination, check_not_overwritten},
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid import samples/accounts.csv
  quorid import people.jsonl --rejected rejected.csv
  quorid import people.csv --ignore floor --ignore room
  quorid import people.csv --map Konto=login_name --map 'Voller Name=real_name'
  quorid import google-users.csv --ignore-others
  quorid import people.csv --map 'Hash=password_hash'
  quorid import people.csv --update          also changes existing accounts
  quorid import people.csv --update --dry-run
  quorid import people.csv --sync hr         also disables users who have left
  quorid import report.csv --sync hr --preset bamboohr --date-format mdy --time-zone America/Denver
  quorid import staff.csv --username '{given_name}.{family_name}' --map 'End Date=last_day'
  quorid import people.csv --invite          emails an invitation to each user
  quorid import slapcat.ldif --ignore jpegPhoto
  quorid import .htpasswd                    also reads Authelia user files, and JSON from Auth0 and Okta
  quorid export | quorid import - --servers other:7400 --ca other/ca.crt

A CSV file begins with a header that names the columns: login_name, real_name and, optionally, password and attributes
such as mail, in any order. Put multiple values of an attribute on separate lines within one quoted field. Commas,
semicolons or tabs separate the columns. A JSON file has one object per line, or an array of objects, with login_name,
real_name, password and attributes. A file needs --encoding unless it is UTF-8 or has a byte order mark.

Special columns:
  real_name                 full name; defaults to the given and family name, or the username
  posix_number              the POSIX user ID (UID), or auto for the next free one
  password_hash             argon2, bcrypt, yescrypt, pbkdf2, {SSHA} and the like
  totp_seed                 seed of an authenticator app, in base32
  former_subject            the sub claim at a previous identity server
  groups                    names separated by semicolons; missing groups are created
  active, Enabled, Status   whether the account can log in
  last_day                  last day of work; the account expires at the end of that day
  manager_number            employee number of the manager

Common column names such as E-mail and First Name are recognized. The read-only columns of an export are ignored, as
is second_factors, because MFA methods can be restored only from a backup. Any other column causes an error unless you
use --map, --ignore or --ignore-others. --map ignores case and surrounding spaces in column names. If a column's name
suggests that it controls who can log in, map it to active, disabled, expires or last_day, or skip it with --ignore,
which prints a warning. --ignore-others also skips columns such as subject and managed_by, unless --map names them or
the file is a Quorid export.

If a file has names and email addresses but no usernames, the email addresses become the usernames. --username takes a
template with {email}, {email_local}, {given_name}, {family_name} and {employee_number}; {given_name:1} is the first
letter of the given name.

An LDIF file contains the entries of an LDAP server. Its users are imported, and so are its groups with their members.
Other entries are ignored. Attributes use their LDAP names.

With --update, each line is matched to an account by its id, or else by its username. Empty fields do not change the
account, a password is set only if the account has none, and a disabled account is never enabled.

With --sync, the file is the source of truth for its users and for the groups in its groups column. Users missing from
a later file are disabled, and users are removed from groups that their line no longer lists. An empty or truncated
file changes nothing.

With --invite, the users in the file are invited as with `quorid invitation send`, after their groups are set.
Repeating an import does not email anyone twice. A dry run sends no invitations.

With --dry-run, the servers validate each line and change nothing. The command prints what an import would do, and
exits with the same code.

If a descriptive value, such as a phone number, is invalid, the account is imported without it. If lines are rejected
or values are left out, the rest is still imported and the exit code is 7.";

#[derive(Args, Debug)]
pub(crate) struct ImportAccountsArgs {
    #[command(flatten)]
    source: source::SourceArgs,
    #[command(flatten)]
    import_options: AccountImportOptions,
    #[command(flatten)]
    layout: layout::LayoutArgs,
    /// Update existing accounts with the values in the file
    #[arg(long)]
    update: bool,
    #[command(flatten)]
    sync: sync::SyncArgs,
    /// Email an invitation to each user in the file who cannot log in yet
    #[arg(long)]
    invite: bool,
    /// With --invite, exit as soon as the invitations are queued
    #[arg(long, requires = "invite")]
    no_wait: bool,
}

/// Options of the commands that import accounts, from a file or from an LDAP server.
#[derive(Args, Debug)]
pub(crate) struct AccountImportOptions {
    /// Number of accounts to create concurrently
    #[arg(long, value_name = "NUMBER", default_value_t = 64,
        value_parser = clap::value_parser!(u16).range(1..=4096))]
    in_flight: u16,
    /// Import COLUMN (a column, JSON key or LDAP attribute) as FIELD; may be given more than once
    #[arg(long = "map", value_name = "COLUMN=FIELD", value_parser = checked_mapping)]
    maps: Vec<String>,
    /// Ignore this column, JSON key or LDAP attribute; may be given more than once
    #[arg(long = "ignore", value_name = "COLUMN")]
    ignored: Vec<String>,
    /// Ignore all unknown columns, JSON keys and LDAP attributes, except those that may mark an
    /// account as disabled or locked
    #[arg(long)]
    ignore_others: bool,
    /// Change nothing, and print what would be done for each line
    #[arg(long)]
    dry_run: bool,
    /// Write rejected lines to this CSV file instead of standard error; `-` for standard output
    #[arg(long, value_name = "FILE")]
    rejected: Option<PathBuf>,
}

/// Description of an import's source, for messages and the progress bar.
pub(crate) struct SourceInfo {
    /// Name of the imported file or LDAP server in messages.
    pub(crate) name: String,
    /// Size of the imported file in bytes. None if it is unknown.
    pub(crate) bytes: Option<u64>,
    /// Name of an imported item in messages: a line of a file, or an entry of an LDAP server.
    pub(crate) unit: Noun,
}

impl AccountImportOptions {
    /// Returns the rules for reading the columns of the import file, from the options `--map` and
    /// `--ignore`. `update` says whether the import also changes existing accounts.
    pub(crate) fn columns(
        &self,
        schema: &'static Schema,
        update: bool,
    ) -> CommandResult<ImportColumnRules<'static>> {
        column_rules(schema, &self.read_options(), update)
    }

    /// Opens the file of `--rejected`, if that option is given.
    async fn open_rejected(&self) -> CommandResult<Option<CliOutputDestination>> {
        match &self.rejected {
            Some(path) => CliOutputDestination::overwrite(Some(path)).await.map(Some),
            None => Ok(None),
        }
    }

    fn read_options(&self) -> ReadOptions {
        ReadOptions {
            map: self.maps.clone(),
            ignore: self.ignored.clone(),
            ignore_others: self.ignore_others,
            ..ReadOptions::default()
        }
    }
}

fn checked_mapping(text: &str) -> Result<String, String> {
    mapping(text).map(|_| text.to_owned())
}

fn column_rules(
    schema: &'static Schema,
    options: &ReadOptions,
    update: bool,
) -> CommandResult<ImportColumnRules<'static>> {
    ImportColumnRules::with_options(schema, options, update)
        .map_err(|why| CommandFailure::usage(why).hint("quorid import --help"))
}

pub(crate) async fn run(args: ImportAccountsArgs, context: &Context) -> CommandResult {
    if let Some(rejected) = &args.import_options.rejected {
        check_not_overwritten(&args.source.file, rejected, "--rejected")?;
    }
    let (source, origin) = source::open(&args.source, AccountFileFormat::Csv)?;
    let options = args.layout.add_to(args.import_options.read_options());
    if source.format == AccountFileFormat::Ldif && options.describe_hr_export() {
        let name = &origin.name;
        let why = format!("{name} is LDIF, so the options for HR exports do not apply");
        return Err(CommandFailure::usage(why).hint("use --map and --ignore"));
    }
    if args.invite {
        invitation::check_possible(context).await?;
    }
    let schema = schema::load_schema(context).await?;
    let updates_existing = args.update || args.sync.sync.is_some();
    let columns = column_rules(schema, &options, updates_existing)?;
    let lines = AccountImportFileReader::open_with_storage(
        source.input,
        source.format,
        columns.clone(),
        EncryptedSpool::new(),
    )
    .or_failure(CommandFailure::usage, &origin.name)?;
    let invite = (args.invite && !args.import_options.dry_run).then_some(SendOptions {
        waits: !args.no_wait,
        ..SendOptions::default()
    });
    import_lines(
        lines,
        origin,
        args.import_options,
        &columns,
        invite,
        args.sync.action(),
        context,
    )
    .await
}

/// Imports all accounts of a source, then its groups, and prints the summary. With `invite`, it
/// invites the accounts.
pub(crate) async fn import_lines(
    lines: Reader<'static>,
    origin: SourceInfo,
    import_options: AccountImportOptions,
    columns: &ImportColumnRules<'static>,
    invite: Option<SendOptions>,
    action: Action,
    context: &Context,
) -> CommandResult {
    let rejected = import_options.open_rejected().await?;
    context.out.warn_all(columns.warnings());
    let import = Import {
        client: context.client(import_options.dry_run),
        schema: columns.schema.clone(),
        in_flight: import_options.in_flight.into(),
        update: columns.update,
        creates_groups: true,
        skips_denied: false,
    };
    let report = ImportReporter::new(context.out, &origin, rejected, import_options.dry_run)?;
    let mut report = Recorder::new(report, &import);
    // `Some` makes the report collect the accounts to invite.
    report.imported = invite.map(|_| Vec::new());
    let result = tokio::select! {
        result = Box::pin(import.run_file(lines, action, &mut report)) => result,
        () = interrupted() => Err(CommandFailure::interrupted()),
    };
    let mut report = report.into_report();
    report.ignored = columns.ignored_others();
    // Send invitations only if they were requested and the import ran to its end.
    let (Some(options), Some(accounts), Ok(())) = (invite, report.imported.take(), &result) else {
        return report.finish(&origin.name, result.err());
    };
    report.stop_clock();
    let invited = invitation::invite(&accounts, options, context).await;
    // Print the summary in any case. Of the failures, a failed request to invite comes first, then
    // the import's own, such as rejected lines, then emails that were not sent.
    let import_result = report.finish_with(&origin.name, None, invited.as_ref().ok());
    let invited = invited.map_err(|failure| failure.after("the accounts were imported"))?;
    import_result.and(invited.into_result())
}

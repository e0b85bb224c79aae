//! `quorid migrate keycloak`: copies a realm from the files of `kc.sh export`.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader},
    path::{Path, PathBuf},
    time::SystemTime,
};

use clap::Args;
use quorid_admin::{
    document::{difference::Difference, plan::Progress as _},
    import::{
        Import,
        keycloak::{Export, ExportFile, Observer, RealmMigration, RealmOptions},
        report::{Recorder, Report as _},
    },
};
use quorid_lab::interrupted;

use super::{
    AccountImportOptions, SourceInfo,
    report::{ImportReporter, LINES},
};
use crate::{
    commands::schema,
    shared::{
        context::Context,
        document::{Printer, show_planned},
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  kc.sh export --realm office --dir export   on the Keycloak host; Keycloak's console does not export users
  quorid migrate keycloak export --dry-run
  quorid migrate keycloak export --rejected report.csv
  quorid migrate keycloak export --keycloak-host id.example.org --trust-emails
  quorid migrate keycloak export --map costCenter=cost_center --delete

Users keep their passwords, MFA methods, identity provider links and IDs; groups and roles become groups, and clients
keep their IDs, secrets and claims. The report lists everything that is left out, and every user who is not migrated
in full.

You can repeat the migration until you switch to Quorid: each run picks up the changes in Keycloak. If users are
rejected or not migrated in full, the rest is still imported and the exit code is 7.";

#[derive(Args, Debug)]
pub(crate) struct KeycloakArgs {
    /// Directory or file written by `kc.sh export`
    path: PathBuf,
    #[command(flatten)]
    realm: RealmOptions,
    #[command(flatten)]
    options: AccountImportOptions,
}

pub(crate) async fn run(args: KeycloakArgs, context: &Context) -> CommandResult {
    let is_dry_run = args.options.dry_run;
    let schema = schema::load_schema(context).await?;
    // A migration can be repeated, so it always updates existing accounts.
    let update = true;
    let columns = args.options.columns(schema, update)?;
    let files = files(&args.path)?.into_iter().map(LocalFile).collect();
    let export = Export::open(quoted(&args.path), files, &args.realm, &columns)?;
    let origin = SourceInfo {
        name: quoted(&args.path),
        bytes: Some(export.bytes()),
        unit: LINES,
    };
    let file_ends = export.file_ends();
    let mut import = Import {
        // Do not use `context.client(dry_run)`, which also predicts the effects on access. The
        // realm's groups and clients do not exist in a dry run, so the prediction would be wrong.
        client: if is_dry_run {
            context.client.dry_run()
        } else {
            context.client.clone()
        },
        schema: schema.clone(),
        in_flight: usize::from(args.options.in_flight),
        update,
        creates_groups: true,
        skips_denied: false,
    };
    let mut printer = RealmPrinter {
        context,
        is_dry_run,
    };
    let migration = RealmMigration::new(export, args.realm, &import, &mut printer).await?;

    // Set up the report and migrate. The summary is printed even after an error or Ctrl-C.
    let rejected = args.options.open_rejected().await?;
    let mut report = ImportReporter::new(context.out, &origin, rejected, is_dry_run)?;
    report.hides_unchanged = true;
    report.files = file_ends;
    report.begin_sync();
    let mut report = Recorder::new(report, &import);
    let now = SystemTime::now();
    let result = tokio::select! {
        result = Box::pin(migration.run(&mut import, columns, now, &mut printer, &mut report)) => result,
        () = interrupted() => Err(CommandFailure::interrupted()),
    };
    report.into_report().finish(&origin.name, result.err())
}

/// Prints the results for groups, clients and identity providers.
struct RealmPrinter<'a> {
    context: &'a Context,
    is_dry_run: bool,
}

impl Observer for RealmPrinter<'_> {
    type Error = CommandFailure;

    const CLIENT_KIND: &'static str = "service";
    const SHOWS_HINTS: bool = true;

    fn done(&mut self, difference: &Difference) -> CommandResult {
        if self.is_dry_run {
            show_planned(difference, self.context)?;
            self.context.out.flush()
        } else {
            Printer(self.context).done(difference, None)
        }
    }

    fn warn(&mut self, warning: &str) {
        self.context.out.warn(warning);
    }

    fn note(&mut self, note: &str) {
        self.context.out.note(note);
    }
}

#[derive(Clone)]
struct LocalFile(PathBuf);

impl ExportFile for LocalFile {
    fn name(&self) -> String {
        quoted(&self.0)
    }

    fn bytes(&self) -> u64 {
        fs::metadata(&self.0).map_or(0, |metadata| metadata.len())
    }

    fn open(&self) -> io::Result<impl BufRead> {
        Ok(BufReader::with_capacity(64 << 10, File::open(&self.0)?))
    }
}

/// The file at `path`, or the JSON files in that directory. A pipe or device is rejected.
fn files(path: &Path) -> CommandResult<Vec<PathBuf>> {
    let error_prefix = format!("cannot read {}", quoted(path));
    let metadata = fs::metadata(path).or_failure(CommandFailure::input, &error_prefix)?;
    if metadata.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    if !metadata.is_dir() {
        return Err(CommandFailure::input(format!(
            "{error_prefix} more than once, and the migration needs several passes; save the export as a \
             file"
        )));
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path).or_failure(CommandFailure::input, &error_prefix)? {
        let entry = entry.or_failure(CommandFailure::input, &error_prefix)?;
        // macOS adds hidden files to archives.
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let file = entry.path();
        if !is_hidden && file.extension().unwrap_or_default() == "json" {
            files.push(file);
        }
    }
    // Shorter names first, so that `users-2` comes before `users-10`.
    files.sort_by_key(|file| (file.as_os_str().len(), file.clone()));
    Ok(files)
}

fn quoted(path: &Path) -> String {
    format!("`{}`", path.display())
}

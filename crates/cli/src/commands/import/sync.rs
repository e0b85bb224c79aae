//! `quorid import --sync`: its options, and the code that plans and applies a sync.

use std::{io::BufRead, panic::resume_unwind, time::Duration};

use clap::Args;
use quorid_admin::{
    Error,
    import::{
        Import,
        report::Recorder,
        sync::{Mode, Planner, Source},
    },
};
use quorid_directory::SourceSettings;
use tokio::{sync::oneshot, time::timeout};

use super::{AccountImportFileReader, report::ImportReporter, source::show_warnings};
use crate::shared::{errors::CommandResult, terminal::CliOutputWriter};

/// Time limit for storing the result. The sync may just have failed for lack of a leader.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

type Reader = AccountImportFileReader<'static, Box<dyn BufRead + Send>>;

#[derive(Args, Debug, Default)]
pub(crate) struct SyncOptions {
    /// Like --update, but also disable users who were in earlier files from this source and are
    /// missing from this one; SOURCE is a name such as hr
    #[arg(long, value_name = "SOURCE", value_parser = source_name)]
    pub(super) sync: Option<String>,
    /// With --sync, allow up to this many users to be disabled, be removed from a group or regain a
    /// role. Required if the sync affects more than two users and more than 10% of users, or if
    /// anyone would lose or regain a role
    #[arg(long, value_name = "NUMBER", requires = "sync")]
    approve: Option<usize>,
    /// With --sync, allow rows to take over existing accounts that have credentials. Also allows an
    /// account to be both renamed and enabled in one run, and users to swap usernames
    #[arg(long, requires = "sync")]
    adopt: bool,
    /// With --sync, do not create users who are inactive or whose end date has passed
    #[arg(long, requires = "sync")]
    skip_inactive: bool,
    // The source, if `quorid migrate` runs the sync.
    #[arg(skip)]
    migration: Option<Source>,
    // Whether an LDAP source refers to other servers, which may have the users who seem missing.
    #[arg(skip)]
    has_referrals: bool,
}

pub(crate) fn source_name(text: &str) -> Result<String, String> {
    SourceSettings::check_name(text)
        .map_err(|why| format!("{why}, as in: quorid import people.csv --sync hr"))
}

impl SyncOptions {
    /// The options with which `quorid migrate` runs the planner.
    pub(crate) fn for_migration(
        source: Source,
        approve: Option<usize>,
        has_referrals: bool,
    ) -> Self {
        Self {
            approve,
            has_referrals,
            migration: Some(source),
            ..Self::default()
        }
    }

    /// The source of a migration, or the one that `--sync` names.
    pub(super) fn source(&self) -> Option<Source> {
        if self.migration.is_some() {
            return self.migration.clone();
        }
        Some(Source {
            id: format!("import:{}", self.sync.as_ref()?),
            mode: Mode::Sync,
            adopts: self.adopt,
            skips_inactive: self.skip_inactive,
        })
    }
}

/// Syncs the directory with a file, or with the entries of a migration. For a file, the result is
/// recorded on the servers, so that they can detect when its syncs stop succeeding.
pub(super) async fn run(
    source: Source,
    options: &SyncOptions,
    lines: Reader,
    import: &Import,
    report: &mut Recorder<ImportReporter>,
    out: CliOutputWriter,
) -> CommandResult {
    let file_source = source.id.strip_prefix("import:").map(str::to_owned);
    let result = plan_and_apply(source, options, lines, import, report, out).await;
    if let Some(name) = file_source
        && !import.client.is_dry_run()
    {
        let run = report.source_run(result.as_ref().err());
        // Ignore a failure: the source is then reported as overdue.
        let _ = timeout(RECORD_TIMEOUT, import.client.record_file_sync(&name, run)).await;
    }
    result
}

async fn plan_and_apply(
    source: Source,
    options: &SyncOptions,
    mut lines: Reader,
    import: &Import,
    report: &mut Recorder<ImportReporter>,
    out: CliOutputWriter,
) -> CommandResult {
    let mode = source.mode;
    let mut planner = Planner::new(import, source).await?;
    planner.has_referrals = options.has_referrals;
    if mode == Mode::Migration {
        planner.read_groups(lines.remainder.take().unwrap_or_default());
    }
    // Read in a separate thread, so that Ctrl-C works even while standard input blocks. Nothing is
    // sent on the channel: `ended` completes when the thread drops `running`, even by a panic, so
    // `join` does not block the runtime.
    let (running, ended) = oneshot::channel::<()>();
    let reader = std::thread::spawn(move || {
        let _running = running;
        let read = match mode {
            Mode::Sync => planner.read_file(&mut lines),
            Mode::Migration | Mode::Live | Mode::Realm => lines.try_for_each(|line| {
                planner.add(line.map_err(|error| Error::input(error.to_string()))?);
                Ok(())
            }),
        };
        show_warnings(&lines.warnings, out);
        read.map(|()| planner)
    });
    let _ = ended.await;
    let planner = reader.join().unwrap_or_else(|panic| resume_unwind(panic))?;
    let plan = planner.finish(import, options.approve.unwrap_or(0)).await?;
    report.begin_sync();
    let outcome = plan.run(import, report).await?;
    report.end_sync(outcome);
    Ok(())
}

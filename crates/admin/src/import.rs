//! Imports accounts and groups.
//!
//! Concurrency is limited, and results are reported in line order. An existing account that already
//! matches its line counts as unchanged, so an interrupted import can be repeated.
//!
//! An import has three phases, so that lines may refer to each other in any order:
//!
//! 1. Accounts. A *line* is the record of one account in the file.
//! 2. *References* that had to wait: attributes such as `manager`, which name another account.
//! 3. Groups and memberships.

mod accounts;
mod calls;
mod derived_names;
mod difference;
mod file;
pub mod group_file;
mod groups;
pub mod keycloak;
mod ledger;
mod memberships;
mod pace;
mod references;
mod refusal;
pub mod report;
pub mod sync;
pub mod totals;
mod turns;
mod upload;

use std::{collections::HashSet, mem::take, pin::pin, sync::Arc};

use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use quorid_api::{Client, Reason};
use quorid_directory::Schema;
use quorid_formats::{
    FilePosition,
    account::ParsedAccount,
    entries::LdifRemainder,
    lines::{ImportReadError, InvalidImportLine, ParsedImportLine},
};

use self::{
    accounts::{AccountImporter, LineOutcome},
    memberships::Memberships,
    references::DeferredReferences,
    report::{Effect, ImportResult, Recorder, Rejection, Report},
    turns::UsernameLocks,
};
pub use self::{
    file::{Action, Input, Reader, SyncOptions},
    upload::{DumpOptions, Survey, Upload},
};
use crate::{Error, ErrorKind, Result};

/// Target and options of an import.
pub struct Import {
    /// Client of the directory. In a dry run, it only validates changes.
    pub client: Client,
    /// Schema of the directory.
    pub schema: Schema,
    /// Number of lines that are imported at the same time.
    pub in_flight: usize,
    /// Whether existing accounts and groups get the values of their lines.
    pub update: bool,
    /// Whether groups that do not exist are created. Otherwise they are left out, with their
    /// members.
    pub creates_groups: bool,
    /// Whether a permission error rejects only its line. Otherwise it stops the import.
    pub skips_denied: bool,
}

/// A line to import.
struct Task {
    line: ParsedImportLine,
    /// The line's effect, if the plan already knows it and no request is needed.
    known_effect: Option<Effect>,
}

impl Task {
    fn new(
        position: FilePosition,
        content: Result<ParsedAccount, InvalidImportLine>,
        known_effect: Option<Effect>,
    ) -> Self {
        let line = ParsedImportLine {
            number: position.line,
            bytes: position.bytes,
            content,
        };
        Self { line, known_effect }
    }
}

impl Import {
    /// Imports the accounts of a source, then their references and groups. `remainder` is what an
    /// LDIF source has besides accounts, such as its groups.
    async fn run<R: Report>(
        &self,
        lines: impl Stream<Item = Result<ParsedImportLine, ImportReadError>>,
        remainder: Option<LdifRemainder>,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let tasks = lines.map_ok(|line| Task {
            line,
            known_effect: None,
        });
        self.run_with(AccountImporter::new(self), tasks, remainder, report)
            .await?;
        Ok(())
    }

    /// Like [`run`](Self::run), with an importer that a sync may have set up. For a sync,
    /// returns the positions of the rejected lines.
    async fn run_with<R: Report>(
        &self,
        importer: AccountImporter,
        tasks: impl Stream<Item = Result<Task, ImportReadError>>,
        remainder: Option<LdifRemainder>,
        report: &mut Recorder<R>,
    ) -> Result<HashSet<FilePosition>, R::Error> {
        let importer = Arc::new(importer);
        let locks = UsernameLocks::new();
        let outcomes = tasks
            .map(|task| process(&locks, Arc::clone(&importer), task))
            .buffered(self.in_flight);
        // A file can have a million invalid lines, so they are kept only where they are needed.
        let keeps_rejected = remainder.is_some() || importer.is_sync();
        let (deferred, mut memberships) =
            report_lines(outcomes, &self.schema, keeps_rejected, report).await?;
        references::set_all(&importer, &locks, deferred, self.in_flight, report).await?;
        if let Some(mut remainder) = remainder {
            memberships
                .add_primary_groups(
                    &self.client,
                    remainder.primary_groups,
                    &mut remainder.ignored,
                )
                .await?;
            importer.leave_out_namesakes(&mut remainder.groups);
            report.begin_groups();
            report.report_ignored_items(remainder.ignored);
            self.run_groups(remainder.groups, report).await?;
        }
        let rejected = take(&mut memberships.rejected);
        memberships.import(self, report).await?;
        Ok(rejected)
    }
}

/// Reports the results of imported lines in the order of the file. Returns the references and
/// memberships of the lines, which are set when all accounts exist.
async fn report_lines<R: Report>(
    outcomes: impl Stream<Item = (FilePosition, LineOutcome)>,
    schema: &Schema,
    keeps_rejected: bool,
    report: &mut Recorder<R>,
) -> Result<(Vec<DeferredReferences>, Memberships), R::Error> {
    let mut outcomes = pin!(outcomes);
    let mut deferred = Vec::new();
    let mut memberships = Memberships::default();
    let mut deferred_usernames = HashSet::new();
    while let Some((position, outcome)) = outcomes.next().await {
        // The unchanged lines of a sync never wait, and would keep other tasks from running.
        tokio::task::coop::consume_budget().await;
        let (mut result, line, mut references) = match outcome {
            LineOutcome::Done(result, line, references) => (result, line, references),
            LineOutcome::Rejected(rejection) => {
                if keeps_rejected {
                    memberships.rejected.insert(position);
                }
                report.rejected(position, rejection)?;
                continue;
            }
            LineOutcome::Stopped(failure) => return Err(failure.into()),
        };
        let username = result.name.clone();
        report.accepted(&username);
        for warning in [result.warning.as_deref(), line.warning()]
            .into_iter()
            .flatten()
        {
            report.warn(position, &username, warning);
        }
        for message in line.left_out {
            report.left_out(position, &username, message)?;
        }
        memberships.add(position, &username, line.groups);
        // An earlier line for this account has deferred references. Defer this line's too, so that
        // the earlier ones do not overwrite them.
        if deferred_usernames.contains(&username) {
            let mut line_references = line.attributes;
            line_references.retain(|attribute| {
                difference::is_reference(schema, attribute) && !references.contains(attribute)
            });
            references.extend(line_references);
        }
        if references.is_empty() {
            report.record(position, result)?;
            continue;
        }
        let unreported = if result.effect == Effect::Created {
            for reference in &references {
                result.add_field(&reference.name);
            }
            report.record(position, result)?;
            None
        } else {
            // Whether an existing account changes is known only when its references are compared.
            Some(result)
        };
        deferred_usernames.insert(username.clone());
        deferred.push(DeferredReferences {
            position,
            login_name: username,
            references,
            unreported,
        });
    }
    Ok((deferred, memberships))
}

/// Imports one line. A line with a known effect needs no request.
async fn process(
    locks: &UsernameLocks,
    importer: Arc<AccountImporter>,
    task: Result<Task, ImportReadError>,
) -> (FilePosition, LineOutcome) {
    let Task { line, known_effect } = match task {
        Ok(task) => task,
        Err(error) => {
            let position = FilePosition {
                line: error.line,
                bytes: 0,
            };
            let kind = if error.is_truncated {
                ErrorKind::Truncated
            } else {
                ErrorKind::Unreadable
            };
            let failure = Error::new(kind, error.to_string());
            return (position, LineOutcome::Stopped(failure));
        }
    };
    let position = FilePosition {
        line: line.number,
        bytes: line.bytes,
    };
    let mut line = match line.content {
        Ok(line) => line,
        Err(invalid_line) => return (position, LineOutcome::Rejected(invalid_line.into())),
    };
    if let Some(why) = line.invalid_date {
        let rejection = Rejection {
            login_name: line.login_name,
            error: Error::refused(Reason::InvalidValue, why),
        };
        return (position, LineOutcome::Rejected(rejection));
    }
    if let Some(effect) = known_effect {
        let object = ImportResult::new(effect, line.login_name.clone(), Vec::new());
        let outcome = LineOutcome::Done(object, Box::new(line), Vec::new());
        return (position, outcome);
    }
    // Lines with the same username must not run concurrently.
    let _guard = locks.get(&line.login_name).lock().await;
    // A derived username (one that the file does not state) may be another user's, so an update
    // must identify the account by other values. In a sync, the planner has done that.
    if line.has_derived_name
        && importer.update
        && !importer.is_sync()
        && let Err(error) = derived_names::identify(&importer, &mut line).await
    {
        return (position, importer.failed(line.login_name, error));
    }
    // Spawn a task per line to use all cores.
    let task = tokio::spawn(async move { importer.import(line).await });
    let outcome = task.await.unwrap_or_else(|error| {
        let why = format!("a task failed: {error}");
        LineOutcome::Stopped(Error::new(ErrorKind::Fault, why))
    });
    (position, outcome)
}

//! Sends the changes of a plan: disable, add, remove.
//!
//! A *lockout* is the request that keeps one user from logging in. A *termination* is a lockout
//! that the source states explicitly, whereas a missing user's is inferred. *Losses* and *gains*
//! are the changes of access that the report lists. A *refusal* is the server's rejection of one
//! request, after which the run continues.
//!
//! A *row* is a user's record after matching. *Withdrawals* are values that are removed from
//! accounts before any record is written. A *dynamic group* gets its members from a rule.

use std::mem::{replace, take};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Read, Reason};
use quorid_directory::MANAGED_BY;
use quorid_formats::{account::ParsedAccount, lines::InvalidImportLine, without_hashes};

use super::{
    Mode, Plan, Writer,
    deletions::Deletions,
    plan::{DynamicLoss, Lockout},
    planner::{Action, Row},
    set,
    status::Status,
};
use crate::{
    Error, Result,
    import::{
        Import, Task,
        accounts::{ATTEMPTS_MAX, AccountImporter},
        report::{Effect, Loss, Recorder, Rejection, Report},
    },
    requests::account_update,
};

/// The result of a run that was not interrupted.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Number of leavers without an account who did not get one.
    pub skipped: usize,
    /// Number of users and groups whose gains await approval.
    pub held_back: usize,
    /// Why a part of a sync was not applied, and which part was.
    pub failure: Option<Error>,
}

impl Plan {
    /// Applies the plan. The users without a record are deleted last, if the source is to be the
    /// only one.
    pub async fn run<R: Report>(
        mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Outcome, R::Error> {
        let skipped = self.rows.iter();
        let skipped = skipped
            .filter(|row| matches!(row.action, Action::Skip))
            .count();
        let failure = match self.threshold_error.take() {
            Some(threshold_error) => Some(
                self.run_terminations(import, threshold_error, report)
                    .await?,
            ),
            None => self.run_all(import, report).await?,
        };
        // `approval` counts the losses and the gains that wait for another replica.
        let waiting_gains = if self.waiting.is_empty() {
            0
        } else {
            self.approval.saturating_sub(self.losses.len())
        };
        Ok(Outcome {
            skipped,
            held_back: self.writer.held_back.len() + waiting_gains,
            failure,
        })
    }

    /// Applies the whole plan, lockouts first. Returns the reason if a part was not applied.
    async fn run_all<R: Report>(
        &mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Option<Error>, R::Error> {
        let refusal = self.disable(import, report).await?;
        // An error in `written` is returned only after the losses are reported.
        let written = self.write(import, report).await;
        // After an interruption the removals from groups may not have happened, so only the
        // lockouts are reported.
        if written.is_err() {
            self.losses
                .values_mut()
                .for_each(|loss| loss.groups.clear());
        }
        self.report_losses(report)?;
        Ok(refusal.or(written?))
    }

    /// Applies everything except the lockouts. Returns the reason if a part was not applied.
    async fn write<R: Report>(
        &mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Option<Error>, R::Error> {
        let client = &import.client;
        // Values that move to another user must be free before any record is written.
        let refusal = self.withdraw(import, report).await?;
        let approval_error = self.hold_back_privileged(client).await?;
        let deletions = if self.deletes_missing {
            Deletions::find(client, &take(&mut self.listed_names)).await?
        } else {
            Deletions::default()
        };
        let released = &mut self.withdrawals.released;
        self.groups.save(import, &self.writer, released).await?;
        // Users join their new groups before their records take them out of a dynamic group, so
        // that they keep access to an app that both grant.
        self.add_movers(import).await?;
        let failure = refusal
            .or(self.invalid_row_error(client.is_dry_run()))
            .or(approval_error)
            .or(self.waiting_error());
        self.report_warnings_and_gains(report);
        let importer = self.importer(import);
        let tasks = self.rows.iter_mut().filter_map(task).map(Ok);
        let rejected = import
            .run_with(importer, stream::iter(tasks), None, report)
            .await?;
        // A user whose record was rejected has not left the dynamic groups after all.
        for DynamicLoss { row, name, groups } in take(&mut self.dynamic_losses) {
            if rejected.contains(&self.rows[row].position)
                && let Some(loss) = self.losses.get_mut(&name)
            {
                loss.groups.retain(|group| !groups.contains(group));
            }
        }
        // The remaining changes of members, which include the removals, and the deletions come
        // last.
        let refusal = self.change_members(import, &rejected, report).await?;
        self.groups.report(report)?;
        deletions.run(client, report).await?;
        Ok(refusal.or(failure))
    }

    /// Applies only the terminations of a plan that needs approval. A dry run lists the whole plan.
    pub(super) async fn run_terminations<R: Report>(
        &mut self,
        import: &Import,
        threshold_error: Error,
        report: &mut Recorder<R>,
    ) -> Result<Error, R::Error> {
        let is_dry_run = import.client.is_dry_run();
        // Only the lockouts are sent, so they replace the planned losses in the report.
        if !is_dry_run {
            let loss = || Loss {
                is_disabled: true,
                ..Loss::default()
            };
            self.losses = self
                .lockouts
                .iter()
                .map(|lockout| (lockout.name.clone(), loss()))
                .collect();
        }
        let refusal = self.disable(import, report).await?;
        self.report_losses(report)?;
        if is_dry_run {
            for (row, gain) in &self.gains {
                report.gains(&self.rows[*row].name, *gain)?;
            }
        }
        for row in &self.rows {
            if let Some(why) = row.problem() {
                report.rejected(row.position, Rejection::invalid(&row.name, why))?;
            }
        }
        let summary = match (self.lockouts.len(), is_dry_run) {
            (0, _) => "nothing was imported".to_owned(),
            (count, true) => format!("only the terminations ({count}) would be applied"),
            (count, false) => format!("only the terminations ({count}) were applied"),
        };
        Ok(match refusal {
            Some(refusal) => threshold_error.context(&refusal.message),
            None => threshold_error.context(&summary),
        })
    }

    /// Reports the losses. The run has already removed those that did not happen.
    pub(super) fn report_losses<R: Report>(
        &self,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let losses = self.losses.iter();
        let mut losses = losses.filter(|(_, loss)| loss.is_disabled || !loss.groups.is_empty());
        losses.try_for_each(|(name, loss)| report.loses(name, loss))
    }

    /// Reports the warnings, and the gains that follow if their rows are accepted.
    pub(super) fn report_warnings_and_gains<R: Report>(&self, report: &mut Recorder<R>) {
        for (row, text) in &self.warnings {
            report.warn(self.rows[*row].position, &self.rows[*row].name, text);
        }
        for (row, gain) in &self.gains {
            report.expect_gain(self.rows[*row].position, *gain);
        }
    }

    /// The error for the first bad row of a file. Other sources only count their bad records.
    fn invalid_row_error(&self, is_dry_run: bool) -> Option<Error> {
        if self.writer.source.mode != Mode::Sync {
            return None;
        }
        let mut rows = self.rows.iter();
        let (position, why) = rows.find_map(|row| Some((row.position, row.problem()?)))?;
        let verb = if is_dry_run { "would be" } else { "were" };
        let rest = if self.is_complete {
            "not all rows are valid"
        } else {
            "users who are missing from the source stay enabled until all rows can be matched"
        };
        let line = position.line;
        let why = without_hashes(why);
        let message = format!("the valid rows {verb} applied, but {rest}: line {line}: {why}");
        Some(Error::input(message))
    }

    /// The error for the gains that wait for another replica.
    fn waiting_error(&self) -> Option<Error> {
        let first = self.waiting.first()?;
        let (name, replica) = (&first.name, &first.doubts[0].replica);
        let why = format!(
            "{name} did not regain access that {replica} has revoked, because the replicas may not be in sync"
        );
        let hint = format!(
            "wait until {replica} answers and agrees, or add --approve {}",
            self.approval
        );
        Some(Error::input(why).hint(hint))
    }

    /// Creates the importer that writes the records. It takes state out of the plan, so call this
    /// after the lockouts and withdrawals are sent.
    pub(super) fn importer(&mut self, import: &Import) -> AccountImporter {
        let mut importer = AccountImporter::new(import);
        importer.privileged_rules = take(&mut self.privileged_rules);
        importer.released = take(&mut self.withdrawals.released);
        importer.writer = Some(self.writer.clone());
        importer
    }

    /// Locks out all leavers. Returns the server's first refusal, such as for the last admin.
    pub(super) async fn disable<R: Report>(
        &mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Option<Error>> {
        // With a closure that takes a reference, the compiler cannot prove that the run is `Send`.
        let results = stream::iter(0..self.lockouts.len())
            .map(|index| self.lock_out(import, &self.lockouts[index]));
        let results: Vec<_> = results.buffered(import.in_flight).try_collect().await?;
        let is_migration = self.writer.source.mode.is_migration();
        let mut refusal = None;
        for (lockout, result) in self.lockouts.iter().zip(results) {
            match (result, lockout.position) {
                (Ok(fields), Some(position)) => report.add_changed_fields(position, fields),
                (Ok(_), None) => {}
                (Err(error), _) => {
                    if let Some(loss) = self.losses.get_mut(&lockout.name) {
                        loss.is_disabled = false;
                    }
                    // A migration reports the user's record as rejected, if there is one.
                    if !is_migration || lockout.needs_approval {
                        refusal.get_or_insert(error);
                    }
                }
            }
        }
        Ok(refusal)
    }

    /// Locks out one user. Group rules can depend on `expires` and `valid_from`, so if setting
    /// those dates fails or might grant a role, the user is disabled instead until the full record
    /// is written.
    ///
    /// The outer error stops the run. The inner result has the changed fields, or the server's
    /// refusal.
    async fn lock_out(&self, import: &Import, lockout: &Lockout) -> Result<Result<Vec<String>>> {
        let mut result = self.restrict(import, lockout, &lockout.status).await;
        if result.is_err() {
            result = self
                .restrict(import, lockout, &lockout.status.disabled())
                .await;
        }
        match result.map_err(|error| error.context(&format!("cannot disable `{}`", lockout.name))) {
            Err(error) if error.stops_sync() => Err(error),
            result => Ok(result),
        }
    }

    /// Gives the account of `lockout` this status, and returns the changed fields. Tries again if
    /// the account changes between the read and the write.
    async fn restrict(
        &self,
        import: &Import,
        lockout: &Lockout,
        status: &Status,
    ) -> Result<Vec<String>> {
        let Writer { schema, source, .. } = &self.writer;
        let client = &import.client;
        let name = AccountName::Id(lockout.id);
        let mut tries = 0;
        loop {
            tries += 1;
            let account = client.get_account(&name, Read::Linearizable).await?;
            let mut edits = self.writer.status_edits(&account, status);
            edits.extend(lockout.marker_edit.clone());
            if edits.is_empty() {
                return Ok(Vec::new());
            }
            if lockout.adopts && source.mode == Mode::Sync {
                edits.push(set(schema, MANAGED_BY, &source.id));
            }
            let fields = self.writer.fields(&edits);
            let mut change = account_update(name.clone(), edits);
            change.etag = Some(account.etag);
            let result = match self.privileged_rules.check(client, schema, change).await {
                Ok(change) => client.update_account(change).await.map_err(Error::from),
                Err(error) => Err(error),
            };
            let is_stale = |error: &Error| error.is_rejection(&Reason::EtagMismatch);
            let should_retry = tries < ATTEMPTS_MAX && result.as_ref().is_err_and(is_stale);
            if !should_retry {
                return result.map(|_| fields);
            }
        }
    }
}

/// Takes the record out of a row. For an unchanged user, it contains only what the report needs.
fn task(row: &mut Row) -> Option<Task> {
    let known_effect = matches!(row.action, Action::Keep(_)).then_some(Effect::Unchanged);
    // `Reread` is only a placeholder for the action that is moved out.
    let content = match replace(&mut row.action, Action::Reread) {
        Action::Keep(left_out) => Ok(ParsedAccount {
            login_name: row.name.clone(),
            left_out,
            ..ParsedAccount::default()
        }),
        Action::Write(record) => Ok(ParsedAccount {
            groups: Vec::new(),
            ..*record
        }),
        Action::Reject(why) | Action::Restrict(_, why) | Action::Unreadable(why) => {
            Err(InvalidImportLine::new(&row.name, why))
        }
        Action::Reread | Action::Skip => return None,
    };
    Some(Task::new(row.position, content, known_effect))
}

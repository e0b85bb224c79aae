//! Sends the changes of a sync's plan: it locks users out first, then adds access, and removes
//! memberships last.
//!
//! A *lockout* is the request that keeps one user from logging in. It is a *termination* if the
//! source says that the user has left, rather than just no longer listing them.
//!
//! An `Err` interrupts the run. If the server only rejects one request, the run continues. A
//! rejected revocation is returned in [`Outcome::failure`]; other rejections go to the report.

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
    model::requests::account_update,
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
    /// Whether `failure` is only about invalid rows, and everything else was applied.
    pub has_only_invalid_rows: bool,
    /// The approval that a file needs, if it was not given.
    pub approval: Option<usize>,
}

/// The reasons why a run that was not interrupted has applied only a part of its plan.
#[derive(Default)]
struct Failures {
    /// The server rejected a lockout.
    lockout: Option<Error>,
    /// The server rejected a change that takes members out of a group, or a replica's marker.
    member_removal: Option<Error>,
    /// The server rejected the removal of attribute values.
    withdrawal: Option<Error>,
    invalid_row: Option<Error>,
    /// A user with a role stays locked out until an admin approves their return.
    returning_user: Option<Error>,
    /// New access waits until the source's LDAP servers agree.
    waiting_gain: Option<Error>,
}

impl Failures {
    fn has_only_invalid_rows(&self) -> bool {
        let others = [
            &self.lockout,
            &self.member_removal,
            &self.withdrawal,
            &self.returning_user,
            &self.waiting_gain,
        ];
        self.invalid_row.is_some() && others.into_iter().all(Option::is_none)
    }

    /// The one error that the run returns. Access that could not be revoked takes precedence.
    fn most_important(self) -> Option<Error> {
        self.lockout
            .or(self.member_removal)
            .or(self.withdrawal)
            .or(self.invalid_row)
            .or(self.returning_user)
            .or(self.waiting_gain)
    }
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
        let mut outcome = Outcome {
            skipped,
            ..Outcome::default()
        };
        if let Some(threshold_error) = self.threshold_error.take() {
            outcome.approval = Some(self.losses.len());
            let failure = self.run_terminations(import, threshold_error, report);
            outcome.failure = Some(failure.await?);
        } else {
            let failures = self.run_all(import, report).await?;
            if failures.returning_user.is_some() {
                outcome.approval = Some(self.losses.len() + self.returning.len());
            }
            outcome.has_only_invalid_rows = self.is_complete && failures.has_only_invalid_rows();
            outcome.failure = failures.most_important();
        }
        outcome.held_back = self.writer.held_back.len() + self.waiting_gain_count();
        Ok(outcome)
    }

    /// Number of users and groups whose new access waits until the source's LDAP servers agree.
    fn waiting_gain_count(&self) -> usize {
        if self.waiting.is_empty() {
            return 0;
        }
        // The report adds this to the losses, and that sum must reach `approval` to release the
        // gains. `waiting.len()` may not do so, because the losses were counted again since.
        self.approval.saturating_sub(self.losses.len())
    }

    /// Applies the whole plan, lockouts first. Returns the reasons if a part was not applied.
    async fn run_all<R: Report>(
        &mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Failures, R::Error> {
        let mut failures = Failures {
            lockout: self.disable(import, report).await?,
            ..Failures::default()
        };
        let written = self.write(import, &mut failures, report).await;
        // The lockouts have happened, so they are reported even after an interruption. The removals
        // from groups may not have, so they are then left out.
        if written.is_err() {
            for loss in self.losses.values_mut() {
                loss.groups.clear();
            }
        }
        self.report_losses(report)?;
        written?;
        Ok(failures)
    }

    /// Applies everything except the lockouts, and notes in `failures` what was not applied.
    async fn write<R: Report>(
        &mut self,
        import: &Import,
        failures: &mut Failures,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let client = &import.client;
        // Values that move to another user must be free before any record is written.
        failures.withdrawal = self.withdraw(import, report).await?;
        failures.returning_user = self.hold_back_privileged(client).await?;
        let deletions = if self.deletes_missing {
            Deletions::find(client, &take(&mut self.listed_names)).await?
        } else {
            Deletions::default()
        };
        // `released` lists the unique values that were freed for a new holder. Saving the groups
        // adds the names and POSIX numbers that they give up.
        let released = &mut self.withdrawals.released;
        self.groups.save(import, &self.writer, released).await?;
        // Users whose records take them out of a dynamic (rule-based) group join their new groups
        // first, so that they keep access to an app that both grant.
        self.add_movers(import).await?;
        failures.invalid_row = self.invalid_row_error(client.is_dry_run());
        failures.waiting_gain = self.waiting_error();
        self.report_warnings_and_gains(report);
        let importer = self.importer(import);
        let tasks = self.rows.iter_mut().filter_map(take_task).map(Ok);
        let rejected = import
            .run_with(importer, stream::iter(tasks), None, report)
            .await?;
        // A user whose record was rejected stays in their dynamic groups, so that is no loss.
        for DynamicLoss { row, name, groups } in take(&mut self.dynamic_losses) {
            if rejected.contains(&self.rows[row].position)
                && let Some(loss) = self.losses.get_mut(&name)
            {
                loss.groups.retain(|group| !groups.contains(group));
            }
        }
        // The removals from groups and the deletions come last.
        failures.member_removal = self.change_members(import, &rejected, report).await?;
        self.groups.report(report)?;
        deletions.run(client, report).await?;
        Ok(())
    }

    /// Applies only the terminations of a plan that exceeds the deletion threshold. The planner has
    /// left no others in `lockouts`. A dry run lists the whole plan, for the admin to review.
    ///
    /// Returns `threshold_error`, extended by what was applied, or by a lockout that was rejected.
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

    /// The error for access that one LDAP server (replica) of the source grants, but another has
    /// revoked. It names the first such user or group, and a server that has not agreed yet.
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

    /// Locks out all leavers. Returns the first rejection, such as for the last admin.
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
                    // A migration reports a termination as a part of the user's record, unless it
                    // is one that needs approval.
                    let is_reported_with_record = is_migration && !lockout.needs_approval;
                    if !is_reported_with_record {
                        refusal.get_or_insert(error);
                    }
                }
            }
        }
        Ok(refusal)
    }

    /// Locks out one user. If that fails, tries again by disabling them without setting any date:
    /// group rules can depend on `expires` and `valid_from`, and `write_status` rejects a date that
    /// would put the user in a privileged group.
    ///
    /// The outer error stops the run. The inner result has the changed fields, or the rejection.
    async fn lock_out(&self, import: &Import, lockout: &Lockout) -> Result<Result<Vec<String>>> {
        let mut result = self.write_status(import, lockout, &lockout.status).await;
        if result.is_err() {
            result = self
                .write_status(import, lockout, &lockout.status.disabled())
                .await;
        }
        match result.map_err(|error| error.context(&format!("cannot disable `{}`", lockout.name))) {
            Err(error) if error.stops_sync() => Err(error),
            result => Ok(result),
        }
    }

    /// Gives the account of `lockout` this status, and returns the changed fields. Tries again if
    /// the account changes between the read and the write.
    async fn write_status(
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
            // Notes which LDAP server has revoked the access, so that no lagging one restores it.
            edits.extend(lockout.marker_edit.clone());
            if edits.is_empty() {
                return Ok(Vec::new());
            }
            // A file takes over an account that it did not manage yet in the same request.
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
fn take_task(row: &mut Row) -> Option<Task> {
    // A task with a known effect is only reported, not sent.
    let known_effect = matches!(row.action, Action::Keep(_)).then_some(Effect::Unchanged);
    // `Reread` is only a placeholder for the action that is moved out.
    let content = match replace(&mut row.action, Action::Reread) {
        Action::Keep(left_out) => Ok(ParsedAccount {
            login_name: row.name.clone(),
            left_out,
            ..ParsedAccount::default()
        }),
        // Memberships are sent separately, by `change_members`.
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

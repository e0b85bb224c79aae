//! Sends the changes of a Keycloak realm's plan in two steps: `restrict` takes access away, and
//! then `write` creates and updates users. The caller changes groups and apps between the two.
//!
//! An `index` is that of an account in the snapshot of the directory, and a `row` is the number of
//! a user in the export. The snapshot also has the accounts that an earlier run has deleted, as
//! `restorable`, because their users may be back in the export.
//!
//! The attribute `migrated_state` has digests of a user as of the last run, by which this run
//! recognizes an unchanged user.

use futures_util::{Stream, StreamExt as _, stream};
use quorid_api::{AccountName, AttributeEdit, Client, DeleteAccount, Error as ApiError, HistoryOf};
use quorid_directory::{MAIL, MIGRATED_STATE};
use quorid_formats::{
    FilePosition,
    account::ParsedAccount,
    keycloak::{TranslatedUser, UserRules},
    lines::{ImportReadError, InvalidImportLine},
};

use super::{DELETED_STATE, RealmPlan, conflicts::Resolution};
use crate::{
    Error, Result,
    accounts::reserved,
    import::{
        Import, Task,
        accounts::MfaGroup,
        report::{Effect, NO_LINE, Recorder, Report},
        sync::{Outcome, set, status::Status, text},
    },
    model::requests::account_update,
};

impl RealmPlan {
    /// Disables the users whom Keycloak has disabled, and deletes or disables the missing ones.
    /// Then restores the users who are back in the export. They stay disabled until
    /// [`write`](Self::write).
    pub async fn restrict<R: Report>(
        &mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Outcome, R::Error> {
        // Too many users would lose access, so only those whom Keycloak has disabled are locked out
        // until an admin approves.
        if let Some(threshold_error) = self.plan.threshold_error.clone() {
            let approval = Some(self.plan.losses.len());
            let failure = self
                .plan
                .run_terminations(import, threshold_error, report)
                .await?;
            return Ok(Outcome {
                failure: Some(failure),
                approval,
                ..Outcome::default()
            });
        }
        let lockout_failure = self.plan.disable(import, report).await?;
        self.plan.report_losses(report)?;
        let withdrawal_failure = self.plan.withdraw(import, report).await?;
        if self.deletes {
            self.delete_missing(&import.client, report).await?;
        }
        for &index in &self.snapshot.restorable {
            if self.row_of[index].is_some() {
                let restored = self.restore(index, &import.client).await;
                restored.map_err(Error::from)?;
            }
        }
        // A returning user with a role needs approval. This is checked last, because a restored
        // user has their groups, and so their roles, only now.
        let approval_error = self.plan.hold_back_privileged(&import.client).await?;
        let approval = self.plan.losses.len() + self.plan.returning.len();
        Ok(Outcome {
            approval: approval_error.is_some().then_some(approval),
            held_back: self.plan.writer.held_back.len(),
            failure: lockout_failure.or(withdrawal_failure).or(approval_error),
            ..Outcome::default()
        })
    }

    async fn delete_missing<R: Report>(
        &self,
        client: &Client,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        for (name, index) in self.missing() {
            match self.delete(index, client).await.map_err(Error::from) {
                // An earlier run has already deleted and reported this account.
                Ok(()) if self.was_deleted(index) => {}
                Ok(()) => report.deleted(&name)?,
                Err(error) if error.concerns_one_object() => {
                    let why = format!("the account was not deleted: {error}");
                    report.left_out(NO_LINE, &name, why)?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Creates and updates the users, which `users` provides in the order of the plan's rows.
    /// Those who must set up MFA first join `mfa_group`, or are rejected if there is none.
    pub async fn write<R: Report>(
        &mut self,
        import: &Import,
        users: impl Stream<Item = (FilePosition, TranslatedUser)>,
        rules: &UserRules<'_>,
        mfa_group: Option<String>,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        self.plan.report_warnings_and_gains(report);
        let mut importer = self.plan.importer(import);
        importer.mfa_group = MfaGroup::Realm(mfa_group);
        let is_dry_run = import.client.is_dry_run();
        let tasks = users
            .zip(stream::iter(0..))
            .map(|((position, user), row)| self.task(row, position, user, rules, is_dry_run));
        self.rejected = import.run_with(importer, tasks, None, report).await?;
        Ok(())
    }

    /// Builds the task that creates or updates the user in `row`. Fails if this second reading of
    /// the export differs from the one that was planned.
    fn task(
        &self,
        row: usize,
        position: FilePosition,
        mut user: TranslatedUser,
        rules: &UserRules<'_>,
        is_dry_run: bool,
    ) -> Result<Task, ImportReadError> {
        let export_changed_error = || ImportReadError {
            line: position.line,
            message: "the export was changed during the migration".to_owned(),
            is_truncated: false,
        };
        let planned = self.plan.rows.get(row);
        let planned = planned
            .filter(|planned| planned.position == position)
            .ok_or_else(export_changed_error)?;
        if let Some(why) = planned.problem() {
            let invalid = InvalidImportLine::new(&user.account.login_name, why);
            return Ok(Task::new(position, Err(invalid), None));
        }
        let index = self.snapshot.by_subject.get(user.subject.trim()).copied();
        if planned.account.is_some() && planned.account != index {
            return Err(export_changed_error());
        }
        // If another user has the email address or the username, this one goes without it.
        let resolution = self.resolutions.get(&row);
        if let Some(why) = resolution.and_then(|resolution| resolution.email_error.as_ref()) {
            user.drop_email(why);
        }
        // A dry run has neither deleted nor restored anything, so it cannot validate a record that
        // depends on that. A task with a `known_effect` is reported without writing its record.
        let assumes_success = is_dry_run && self.depends_on_restrict(row, index);
        let writer = &self.plan.writer;
        let Some(index) = index else {
            let mut record = user.into_line(rules, None);
            writer.prepare(&mut record);
            writer.complete_new(&mut record);
            let known_effect = assumes_success.then_some(Effect::Created);
            return Ok(Task::new(position, Ok(record), known_effect));
        };
        let account = self.snapshot.account(index);
        if let Some(why) = resolution.and_then(|resolution| resolution.username_error.as_ref()) {
            user.keep_name(&account.login_name, why);
        }
        let stored_state = text(&writer.schema, &account.attributes, MIGRATED_STATE);
        let is_unchanged = stored_state == user.state();
        let mut record = ParsedAccount {
            id: Some(self.snapshot.entries[index].id),
            ..user.into_line(rules, Some(stored_state))
        };
        writer.prepare(&mut record);
        if record.login_name.is_empty() {
            record.login_name.clone_from(&account.login_name);
        }
        let status = writer.status(&record);
        let known_effect = if is_unchanged && writer.status_edits(&account, &status).is_empty() {
            Some(Effect::Unchanged)
        } else {
            assumes_success.then_some(Effect::Updated)
        };
        Ok(Task::new(position, Ok(record), known_effect))
    }

    /// Whether the user in `row` can be written only after [`restrict`](Self::restrict) has
    /// restored their account, or deleted another one whose username or email address they get.
    fn depends_on_restrict(&self, row: usize, index: Option<usize>) -> bool {
        // A conflict that is resolved without errors is a takeover.
        let takes_over = self.resolutions.get(&row) == Some(&Resolution::default());
        takes_over || index.is_some_and(|index| self.was_deleted(index))
    }

    /// Whether an earlier run has deleted this account.
    fn was_deleted(&self, index: usize) -> bool {
        self.snapshot.restorable.contains(&index)
    }

    /// The usernames and indexes of the accounts that came from this realm and are no longer in its
    /// export, sorted. One that is already deleted is included only if another user takes over its
    /// username or email address.
    fn missing(&self) -> Vec<(String, usize)> {
        let snapshot = &self.snapshot;
        let mut missing: Vec<_> = (0..snapshot.entries.len())
            .filter(|index| snapshot.entries[*index].is_claimed && self.row_of[*index].is_none())
            .filter(|index| !self.was_deleted(*index) || self.predecessors.contains(index))
            .map(|index| (snapshot.account(index).login_name, index))
            .collect();
        missing.sort();
        missing
    }

    /// Deletes an account. A deleted account keeps its username and email addresses, so a
    /// *predecessor*, whose values another user takes over, releases them first.
    async fn delete(&self, index: usize, client: &Client) -> Result<(), ApiError> {
        let writer = &self.plan.writer;
        let account = self.snapshot.account(index);
        let id = self.snapshot.entries[index].id;
        // A predecessor that is already deleted must be restored before it can be edited.
        if self.was_deleted(index) {
            if client.is_dry_run() {
                return Ok(());
            }
            self.restore(index, client).await?;
        }
        // Disable and mark the account first, so that a later run can recognize it, and it is still
        // disabled when it is restored.
        let edits = writer.status_edits(&account, &Status::missing());
        let mut change = account_update(AccountName::Id(id), edits);
        let state = set(&writer.schema, MIGRATED_STATE, DELETED_STATE);
        change.edits.push(state);
        let is_predecessor = self.predecessors.contains(&index);
        if is_predecessor {
            change.login_name = Some(format!("former-{}", id.simple()));
            let email = writer.schema.name(MAIL).name;
            change.edits.push(AttributeEdit::clear(&email));
        }
        client.update_account(change).await?;
        // After the rename, the old username is still reserved.
        if is_predecessor && !client.is_dry_run() {
            reserved::free(client, &account.login_name).await?;
        }
        let deletion = DeleteAccount::of(AccountName::Id(id));
        client.delete_account(deletion).await
    }

    async fn restore(&self, index: usize, client: &Client) -> Result<(), ApiError> {
        let account = AccountName::Id(self.snapshot.entries[index].id);
        client.restore(&HistoryOf::Account(account), None).await?;
        Ok(())
    }
}

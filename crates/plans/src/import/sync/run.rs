//! Sends the changes of a plan: disable, add, remove.

use std::mem::take;

use futures_util::{StreamExt as _, stream};
use quorid_api::{AccountName, Read, Reason, UpdateAccount};
use quorid_directory::MANAGED_BY;
use quorid_formats::{
    account::ParsedAccount, entries::LdifRemainder, lines::InvalidImportLine, without_hashes,
};

use super::{
    Mode, Plan, Writer,
    deletions::Deletions,
    plan::Exit,
    planner::{Action, Row},
    set,
    status::Status,
};
use crate::{
    Error, Result,
    import::{
        Import, Task,
        accounts::{AccountImporter, TRIES},
        report::{Effect, Loss, Recorder, Rejection, Report},
    },
};

/// The result of a run that nothing has interrupted.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Number of leavers without an account who did not get one.
    pub skipped: usize,
    /// Number of users with a role whose return awaits approval.
    pub held_back: usize,
    /// Why a part of a sync was not applied, and which part was.
    pub failure: Option<Error>,
}

impl Plan {
    /// Applies the plan. `others` has the groups of an LDAP source. If it is to be the only source,
    /// the users without a record are deleted last.
    pub async fn run<R: Report>(
        mut self,
        import: &Import,
        others: Option<LdifRemainder>,
        report: &mut Recorder<R>,
    ) -> Result<Outcome, R::Error> {
        let skipped = self.rows.iter();
        let skipped = skipped
            .filter(|row| matches!(row.action, Action::Skip))
            .count();
        let failure = match self.excess.take() {
            Some(excess) => Some(self.run_terminations(import, excess, report).await?),
            None => self.run_all(import, others, report).await?,
        };
        Ok(Outcome {
            skipped,
            held_back: self.writer.held_back.len(),
            failure,
        })
    }

    async fn run_all<R: Report>(
        &mut self,
        import: &Import,
        others: Option<LdifRemainder>,
        report: &mut Recorder<R>,
    ) -> Result<Option<Error>, R::Error> {
        let client = &import.client;
        self.report_losses(report)?;
        let refusal = self.disable(import).await?;
        let held_back = self.hold_back_privileged(client).await?;
        let deletions = if others.as_ref().is_some_and(|others| others.deletes_others) {
            Deletions::find(client, &take(&mut self.listed)).await?
        } else {
            Deletions::default()
        };
        self.members.add_early(client, self.writer.origin()).await?;
        // The others report a bad record as a rejected one.
        let bad_row = if self.writer.source.mode == Mode::Sync {
            self.bad_row(client.is_dry_run())
        } else {
            None
        };
        let failure = refusal.or(bad_row).or(held_back);
        self.announce(report);
        let importer = self.importer(import);
        let tasks = take(&mut self.rows).into_iter().filter_map(task).map(Ok);
        import
            .run_by(importer, stream::iter(tasks), others, report)
            .await?;
        self.members.remove(client, self.writer.origin()).await?;
        self.members.adopt_groups(client, &self.writer).await?;
        deletions.run(client, report).await?;
        Ok(failure)
    }

    /// Applies only the terminations of a plan that needs approval. A dry run lists the whole plan.
    pub(super) async fn run_terminations<R: Report>(
        &self,
        import: &Import,
        excess: Error,
        report: &mut Recorder<R>,
    ) -> Result<Error, R::Error> {
        let is_dry_run = import.client.is_dry_run();
        if is_dry_run {
            self.report_losses(report)?;
            for (row, gain) in &self.gains {
                report.gains(&self.rows[*row].name, *gain)?;
            }
        } else {
            let loss = Loss {
                is_disabled: true,
                ..Loss::default()
            };
            for exit in &self.exits {
                report.loses(&exit.name, &loss)?;
            }
        }
        let refusal = self.disable(import).await?;
        for row in &self.rows {
            if let Some(why) = row.problem() {
                report.rejected(row.position, Rejection::invalid(&row.name, why))?;
            }
        }
        let done = match (self.exits.len(), is_dry_run) {
            (0, _) => "nothing was imported".to_owned(),
            (count, true) => format!("only the terminations ({count}) would be applied"),
            (count, false) => format!("only the terminations ({count}) were applied"),
        };
        Ok(match refusal {
            Some(refusal) => excess.after(&refusal.message),
            None => excess.after(&done),
        })
    }

    pub(super) fn report_losses<R: Report>(
        &self,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        self.losses
            .iter()
            .try_for_each(|(name, loss)| report.loses(name, loss))
    }

    /// Reports the warnings, and the gains that follow if their rows are accepted.
    pub(super) fn announce<R: Report>(&self, report: &mut Recorder<R>) {
        for (row, text) in &self.warnings {
            report.warn(self.rows[*row].position, &self.rows[*row].name, text);
        }
        for (row, gain) in &self.gains {
            report.expect(self.rows[*row].position, *gain);
        }
    }

    /// The error for the first bad row.
    fn bad_row(&self, is_dry_run: bool) -> Option<Error> {
        let mut rows = self.rows.iter();
        let (position, why) = rows.find_map(|row| Some((row.position, row.problem()?)))?;
        let done = if is_dry_run { "would be" } else { "were" };
        let message = format!(
            "the valid rows {done} applied, but users who are missing from the source stay enabled \
             until all rows are valid: line {}: {}",
            position.line,
            without_hashes(why)
        );
        Some(Error::input(message))
    }

    pub(super) fn importer(&mut self, import: &Import) -> AccountImporter {
        let mut importer = AccountImporter::new(import);
        importer.closed_rules = take(&mut self.closed_rules);
        importer.writer = Some(self.writer.clone());
        for row in &self.rows {
            // Its name may belong to somebody else, who must not get its groups.
            if matches!(row.action, Action::Reject(_) | Action::Skip) {
                importer.add_namesake(&row.name);
            }
        }
        importer
    }

    /// Locks out all leavers. Returns the server's first refusal, such as for the last admin.
    pub(super) async fn disable(&self, import: &Import) -> Result<Option<Error>> {
        // With a closure that takes a reference, the compiler cannot prove that the run is `Send`.
        let results = stream::iter(0..self.exits.len())
            .map(|index| self.lock_out(import, &self.exits[index]));
        let mut results = results.buffered(import.in_flight).enumerate();
        let is_migration = self.writer.source.mode.is_migration();
        let mut refusal = None;
        while let Some((index, result)) = results.next().await {
            // A migration reports the user's record as rejected, if there is one.
            let is_reported = is_migration && !self.exits[index].needs_approval;
            match result {
                Err(error) if error.rejects_one_line(true) && is_reported => {}
                Err(error) if error.rejects_one_line(true) => refusal = refusal.or(Some(error)),
                result => result?,
            }
        }
        Ok(refusal)
    }

    /// Rules can name `expires` and `valid_from`. If these cannot be shown to give no role, the
    /// user is disabled instead, until the whole record is written.
    async fn lock_out(&self, import: &Import, exit: &Exit) -> Result {
        let mut result = self.restrict(import, exit, &exit.status).await;
        if result.is_err() {
            result = self.restrict(import, exit, &exit.status.disabled()).await;
        }
        result.map_err(|error| error.after(&format!("cannot disable `{}`", exit.name)))
    }

    async fn restrict(&self, import: &Import, exit: &Exit, status: &Status) -> Result {
        let Writer { schema, source, .. } = &self.writer;
        let client = &import.client;
        let name = AccountName::Id(exit.id);
        let mut tries = 0;
        loop {
            tries += 1;
            let account = client.get_account(&name, Read::Linearizable).await?;
            let mut edits = self.writer.status_edits(&account, status);
            if edits.is_empty() {
                return Ok(());
            }
            if exit.adopts && source.mode == Mode::Sync {
                edits.push(set(schema, MANAGED_BY, &source.id));
            }
            let change = UpdateAccount {
                etag: Some(account.etag),
                edits,
                ..UpdateAccount::of(name.clone())
            };
            let result = match self.closed_rules.check(client, schema, change).await {
                Ok(change) => client.update_account(change).await.map_err(Error::from),
                Err(error) => Err(error),
            };
            if tries == TRIES
                || !result
                    .as_ref()
                    .is_err_and(|error| error.is_rejection(&Reason::EtagMismatch))
            {
                return result.map(drop);
            }
        }
    }
}

/// A row as the importer takes it. That of an unchanged user has only what the report needs.
fn task(row: Row) -> Option<Task> {
    let known = matches!(row.action, Action::Keep(_)).then_some(Effect::Unchanged);
    let content = match row.action {
        Action::Keep(left_out) => Ok(ParsedAccount {
            login_name: row.name,
            groups: row.groups.into_vec(),
            left_out,
            ..ParsedAccount::default()
        }),
        Action::Write(record) => Ok(*record),
        Action::Reject(why) | Action::Unreadable(why) => {
            Err(InvalidImportLine::invalid(&row.name, why))
        }
        Action::Reread | Action::Skip => return None,
    };
    Some(Task::new(row.position, content, known))
}

//! Collects the results of an import for the API's response, in bounded memory.

use std::collections::BTreeSet;

use quorid_api::{
    AccountName, Reason,
    proto::{ImportCounts, ImportProblem, ImportReport, Plan, PlanItem, SourceRun},
};
use quorid_formats::{FilePosition, entries::IgnoredLdifItemCounts};

use super::wording::Wording;
use crate::{
    Change, Error, ErrorKind, Result,
    import::{
        Survey,
        report::{Effect, GROUP, Gain, ImportResult, Loss, Rejection, Report},
        sync::Outcome,
        totals::{Counts, Totals},
    },
    model::names::values,
    reconcile::difference::{Action, Difference},
    status::CallError,
};

/// Maximum number of entries in each list of the response.
const LISTED_MAX: usize = 1000;
/// Maximum number of rejections in the metadata of an error.
const REJECTIONS_IN_ERROR_MAX: usize = 5;

pub(super) struct Collector {
    wording: Wording,
    ignored_columns: Vec<String>,
    totals: Totals,
    members_added: u64,
    /// Names of the groups of a realm that users join or leave.
    realm_groups: BTreeSet<String>,
    /// The users who lose or regain access.
    access_changes: FirstEntries<PlanItem>,
    group_changes: FirstEntries<PlanItem>,
    user_changes: FirstEntries<PlanItem>,
    rejected: FirstEntries<ImportProblem>,
    left_out: FirstEntries<ImportProblem>,
    warnings: FirstEntries<String>,
    outcome: Outcome,
    /// The accounts of the accepted lines. `None` unless they are to be invited.
    pub(super) to_invite: Option<Vec<AccountName>>,
    pub(super) invited: u64,
}

impl Collector {
    pub(super) fn new(survey: Survey, invites: bool) -> Self {
        let mut warnings = FirstEntries::default();
        for warning in &survey.warnings {
            warnings.push(|| Wording::PLAIN.apply(warning));
        }
        Self {
            wording: Wording {
                hides_values: survey.has_passwords,
            },
            ignored_columns: survey.ignored,
            totals: Totals::default(),
            members_added: 0,
            realm_groups: BTreeSet::new(),
            access_changes: FirstEntries::default(),
            group_changes: FirstEntries::default(),
            user_changes: FirstEntries::default(),
            rejected: FirstEntries::default(),
            left_out: FirstEntries::default(),
            warnings,
            outcome: Outcome::default(),
            to_invite: invites.then(Vec::new),
            invited: 0,
        }
    }

    /// Counts each group of a realm once, although its own changes are in `items` and those of its
    /// members were collected here.
    pub(super) fn count_realm_groups(&mut self, items: &[PlanItem]) {
        let mut created = BTreeSet::new();
        for item in items.iter().filter(|item| item.kind == "group") {
            if item.action == Action::Create.verb() {
                created.insert(item.name.clone());
            } else if item.action != Action::Delete.verb() {
                self.realm_groups.insert(item.name.clone());
            }
        }
        let counts = self.totals.groups.get_or_insert_default();
        counts.created = created.len() as u64;
        counts.updated = self.realm_groups.difference(&created).count() as u64;
    }

    /// Builds the response. It is an error unless every valid line was applied, so that a script
    /// which checks only the status does not miss a leaver who stays enabled.
    pub(super) fn finish(
        mut self,
        abort_error: Option<Error>,
        is_dry_run: bool,
    ) -> Result<ImportReport, CallError> {
        let is_applied = self.outcome.has_only_invalid_rows;
        let sync_failure = self.outcome.failure.take().filter(|_| !is_applied);
        if let Some(error) = sync_failure {
            // The reason of a rejected step would suggest that the whole request had no effect.
            let error = Error::refused(Reason::ImportIncomplete, error.message);
            return Err(self.explain(error, is_dry_run));
        }
        if let Some(error) = abort_error {
            return Err(self.explain(error, is_dry_run));
        }
        let changes = [self.access_changes, self.group_changes, self.user_changes];
        let change_count: u64 = changes.iter().map(|changes| changes.count).sum();
        let items = changes.into_iter().flat_map(|changes| changes.entries);
        let items: Vec<_> = items.take(LISTED_MAX).collect();
        let mut warnings = self.warnings.entries;
        let omitted_warnings = self.warnings.count - warnings.len() as u64;
        if omitted_warnings > 0 {
            warnings.push(format!("and {omitted_warnings} more warnings"));
        }
        Ok(ImportReport {
            users: Some(counts(self.totals.accounts)),
            groups: Some(counts(self.totals.groups.unwrap_or_default())),
            members_added: self.members_added,
            losses: self.totals.losses.into(),
            skipped: self.totals.skipped as u64,
            invited: self.invited,
            deleted: self.totals.deleted,
            rejected_count: self.rejected.count,
            rejected: self.rejected.entries,
            left_out_count: self.left_out.count,
            left_out: self.left_out.entries,
            ignored_columns: self.ignored_columns,
            omitted_changes: change_count - items.len() as u64,
            plan: Some(Plan {
                items,
                warnings,
                ..Plan::default()
            }),
        })
    }

    /// Adds to an error how far the import got, and how to continue.
    fn explain(&self, mut error: Error, is_dry_run: bool) -> CallError {
        let context = if is_dry_run {
            "the import would be incomplete"
        } else {
            "the import is incomplete"
        };
        error.message = format!("{context}: {}", self.wording.apply(&error.message));
        let mut metadata = vec![
            ("summary", self.totals.to_string()),
            ("last_line", self.totals.last_line.to_string()),
        ];
        if let Some(count) = self.outcome.approval {
            error.message +=
                &format!("; review a dry run with approve={count}, then repeat it as a real run");
            metadata.push(("approve", count.to_string()));
        }
        let rejections = self.rejected.entries.iter().take(REJECTIONS_IN_ERROR_MAX);
        let rejections: Vec<_> = rejections
            .map(|problem| format!("line {}: {}", problem.line, problem.message))
            .collect();
        if !rejections.is_empty() {
            metadata.push(("rejections", rejections.join("\n")));
        }
        // The metadata of a failed step may quote its line.
        if let ErrorKind::Request(cause) = &mut error.kind
            && let quorid_api::Error::Rejected(rejected) = &mut **cause
            && self.wording.hides_values
        {
            rejected.metadata.clear();
        }
        CallError::from(error).with_metadata(metadata)
    }
}

impl Report for Collector {
    type Error = Error;

    fn done(&mut self, position: FilePosition, object: ImportResult) -> Result {
        self.totals.count(position.line, object.effect);
        self.members_added += object.members_added as u64;
        if object.member_summary.is_some() {
            let name = object.name.strip_prefix(GROUP);
            self.realm_groups.extend(name.map(str::to_owned));
        }
        let action = match object.effect {
            Effect::Created => Action::Create,
            Effect::Updated => Action::Change,
            Effect::Unchanged => return Ok(()),
        };
        let changes = if object.name.starts_with(GROUP) {
            &mut self.group_changes
        } else {
            &mut self.user_changes
        };
        changes.push(|| {
            let properties = object.fields.iter().map(|field| property(&object, field));
            item(action, &object.name, properties.collect())
        });
        Ok(())
    }

    fn rejected(&mut self, position: FilePosition, line: Rejection) -> Result {
        self.totals.reject(position.line);
        self.rejected.push(|| ImportProblem {
            line: position.line,
            name: self.wording.name(&line.login_name),
            reason: reason(&line.error).to_owned(),
            message: self.wording.apply(&line.error.message),
        });
        Ok(())
    }

    fn left_out(&mut self, position: FilePosition, name: &str, message: String) -> Result {
        self.left_out.push(|| ImportProblem {
            line: position.line,
            name: self.wording.name(name),
            reason: "VALUE_LEFT_OUT".to_owned(),
            message: self.wording.apply(&message),
        });
        Ok(())
    }

    fn warn(&mut self, position: FilePosition, _: &str, text: &str) {
        self.warnings
            .push(|| format!("line {}: {}", position.line, self.wording.apply(text)));
    }

    fn begin_groups(&mut self) {
        self.totals.groups.get_or_insert_default();
    }

    fn report_ignored_items(&mut self, counts: IgnoredLdifItemCounts) {
        for note in counts.notes() {
            self.warnings.push(|| self.wording.apply(&note));
        }
    }

    fn accepted(&mut self, username: &str) {
        if let Some(accounts) = &mut self.to_invite {
            accounts.push(AccountName::Login(username.to_owned()));
        }
    }

    fn deleted(&mut self, username: &str) -> Result {
        self.totals.deleted += 1;
        self.access_changes
            .push(|| item(Action::Delete, username, Vec::new()));
        Ok(())
    }

    fn loses(&mut self, username: &str, loss: &Loss) -> Result {
        self.totals.losses += 1;
        self.access_changes.push(|| {
            let mut changes = Vec::new();
            if loss.is_disabled {
                changes.push(flag("active", false));
            }
            if !loss.groups.is_empty() {
                changes.push(Change {
                    name: "groups".to_owned(),
                    old: loss.groups.iter().cloned().collect(),
                    new: Vec::new(),
                });
            }
            item(Action::Change, username, changes)
        });
        Ok(())
    }

    fn gains(&mut self, name: &str, gain: Gain) -> Result {
        self.access_changes.push(|| {
            let adopted = gain.is_adopted.then(|| flag("adopted", true));
            let enabled = gain.is_enabled.then(|| flag("active", true));
            item(
                Action::Change,
                name,
                adopted.into_iter().chain(enabled).collect(),
            )
        });
        Ok(())
    }

    fn end_sync(&mut self, outcome: Outcome) {
        self.totals.skipped = outcome.skipped;
        self.outcome = outcome;
    }

    fn source_run(&self, abort_error: Option<&Error>) -> SourceRun {
        let error = abort_error.or(self.outcome.failure.as_ref());
        let message = error.map(|error| self.wording.apply(&error.message));
        self.totals.source_run(message)
    }
}

/// The beginning of a list, with the number of all its entries.
#[derive(Default)]
struct FirstEntries<T> {
    entries: Vec<T>,
    count: u64,
}

impl<T> FirstEntries<T> {
    fn push(&mut self, entry: impl FnOnce() -> T) {
        self.count += 1;
        if self.entries.len() < LISTED_MAX {
            self.entries.push(entry());
        }
    }
}

/// `name` is a username, or a group's name with the prefix [`GROUP`].
fn item(action: Action, name: &str, changes: Vec<Change>) -> PlanItem {
    let group = name.strip_prefix(GROUP);
    let kind = if group.is_some() { "group" } else { "user" };
    let mut difference = Difference::one_sided(action, kind, group.unwrap_or(name));
    difference.changes = changes;
    PlanItem::from(&difference)
}

/// The new values come from the server's responses, which never have a password.
fn property(object: &ImportResult, field: &str) -> Change {
    let new = match field {
        "login_name" => vec![object.name.clone()],
        "real_name" => vec![object.real_name.clone()],
        "members" => object.new_members.clone(),
        _ => values(&object.attributes, field).to_vec(),
    };
    Change::between(field, &[], &new)
}

fn flag(name: &str, value: bool) -> Change {
    Change::between(name, &[(!value).to_string()], &[value.to_string()])
}

fn counts(counts: Counts) -> ImportCounts {
    ImportCounts {
        created: counts.created,
        updated: counts.updated,
        unchanged: counts.unchanged,
        rejected: counts.rejected,
    }
}

/// The reason of a rejected line, as `quorid import` prints it.
fn reason(error: &Error) -> &str {
    if let Some(rejected) = error.rejection() {
        return rejected.reason.as_str();
    }
    if let ErrorKind::NotFound(reason) | ErrorKind::Refused(reason) = &error.kind {
        return reason.as_str();
    }
    if matches!(error.kind, ErrorKind::KindDiffers) {
        return "KIND_DIFFERS";
    }
    "INVALID_LINE"
}

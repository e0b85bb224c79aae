//! Compares the records of a source with the directory, one at a time.

use std::collections::{BTreeMap, HashMap};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, Group, Read};
use quorid_directory::{AccountBar, LoginName};
use quorid_formats::{
    FilePosition, SERVICE, account::ParsedAccount, entries::normal_name, lines::ParsedImportLine,
};

use super::{
    Mode, Source, Writer,
    matching::{self, Match, SERVICE_ROW},
    privileges::Privileges,
    snapshot::Snapshot,
    status::{self, Status},
};
use crate::{
    Result,
    import::{Import, report::Gain},
};

/// Collects the records of a source. It keeps a whole record only if its user changes.
pub struct Planner {
    pub(super) writer: Writer,
    pub(super) snapshot: Snapshot,
    pub(super) groups: Vec<Group>,
    pub(super) privileges: Privileges,
    /// The users with a role, whom a live source never adopts.
    staff: Privileges,
    pub(super) rows: Vec<Row>,
    /// Whether the records decide the groups of their users.
    pub(super) has_groups: bool,
    /// Whether missing users may be at another server, so that any of them needs approval.
    pub has_referrals: bool,
    /// Whether a migration deletes the missing users instead of disabling them.
    pub deletes_missing: bool,
    /// The first row of each account, by its index in the snapshot.
    pub(super) row_of: Vec<Option<usize>>,
    /// The first row with each username.
    pub(super) names: HashMap<Box<str>, usize>,
    /// The first row with each key that is new to the directory.
    new_keys: HashMap<String, usize>,
    /// Explicit terminations by row. They apply even if the row is rejected.
    pub(super) terminations: BTreeMap<usize, Status>,
    /// Users who are enabled or adopted, by row.
    pub(super) gains: BTreeMap<usize, Gain>,
    /// Why a user keeps less access than the record grants, by row.
    pub(super) warnings: BTreeMap<usize, String>,
}

/// A record after matching.
pub(super) struct Row {
    pub(super) position: FilePosition,
    /// The username that the user is to have.
    pub(super) name: String,
    /// Index of the account in the snapshot.
    pub(super) account: Option<usize>,
    pub(super) groups: Box<[String]>,
    pub(super) action: Action,
}

pub(super) enum Action {
    /// The account is up to date. The messages name the record's invalid values.
    Keep(Vec<String>),
    Write(Box<ParsedAccount>),
    /// The record is accepted, and its reader provides it again during the run.
    Reread,
    /// The record is of a leaver without an account.
    Skip,
    Reject(String),
    /// The reader could not parse the record.
    Unreadable(String),
}

impl Row {
    pub(super) fn is_accepted(&self) -> bool {
        matches!(
            self.action,
            Action::Keep(_) | Action::Write(_) | Action::Reread
        )
    }

    pub(super) fn problem(&self) -> Option<&str> {
        match &self.action {
            Action::Reject(why) | Action::Unreadable(why) => Some(why),
            Action::Keep(_) | Action::Write(_) | Action::Reread | Action::Skip => None,
        }
    }
}

impl Planner {
    /// Reads the directory.
    pub async fn new(import: &Import, source: Source) -> Result<Self> {
        let client = &import.client;
        let writer = Writer::new(import, source).await?;
        let snapshot = Snapshot::read(client, &writer).await?;
        let mut planner = Self::with(writer, snapshot);
        let mode = planner.writer.source.mode;
        if mode.is_migration() {
            return Ok(planner);
        }
        planner.groups = client.groups(Read::Linearizable).try_collect().await?;
        let privileges = Privileges::read(client, &planner.groups).await?;
        if mode == Mode::Live {
            planner.staff = privileges;
            planner.has_groups = true;
        } else {
            planner.privileges = privileges;
        }
        Ok(planner)
    }

    fn with(writer: Writer, snapshot: Snapshot) -> Self {
        Self {
            row_of: vec![None; snapshot.entries.len()],
            writer,
            snapshot,
            groups: Vec::new(),
            privileges: Privileges::default(),
            staff: Privileges::default(),
            rows: Vec::new(),
            has_groups: false,
            has_referrals: false,
            deletes_missing: false,
            names: HashMap::new(),
            new_keys: HashMap::new(),
            terminations: BTreeMap::new(),
            gains: BTreeMap::new(),
            warnings: BTreeMap::new(),
        }
    }

    /// Compares the next record with the directory. Sends no request.
    pub fn add(&mut self, line: ParsedImportLine) {
        let mut row = Row {
            position: FilePosition {
                line: line.number,
                bytes: line.bytes,
            },
            name: String::new(),
            account: None,
            groups: Box::default(),
            action: Action::Skip,
        };
        row.action = match line.content {
            Ok(record) => self
                .compare(&mut row, record)
                .unwrap_or_else(Action::Reject),
            Err(bad) => {
                row.name = bad.login_name;
                Action::Unreadable(bad.message)
            }
        };
        self.rows.push(row);
    }

    /// Completes the row that is being added, and decides on its record.
    fn compare(&mut self, row: &mut Row, mut record: ParsedAccount) -> Result<Action, String> {
        row.name = normal_name(&record.login_name);
        row.groups = record.groups.as_slice().into();
        self.has_groups |= !record.groups.is_empty();
        if self.writer.source.mode != Mode::Migration && record.is_new_service() {
            return Err(SERVICE_ROW.to_owned());
        }
        self.writer.prepare(&mut record);
        let status = self.writer.status(&record);
        let key = self
            .writer
            .source
            .key(&self.writer.schema, &record.attributes);
        if self.writer.source.mode == Mode::Live && key.is_none() {
            return Err("its entry has no objectGUID, entryUUID or nsUniqueId".to_owned());
        }
        let found = matching::find(&self.snapshot, &self.writer, &record);
        if self.is_former(&row.name, key.as_deref(), &status, &found) {
            return Ok(Action::Skip);
        }
        let Some(found) = found? else {
            if row.name.is_empty() {
                return Err("it has no username, and no account matches it".to_owned());
            }
            self.check_unique(row, key, &record)?;
            self.privileges.check_new(&record.groups)?;
            self.writer.complete_new(&mut record);
            return Ok(Action::Write(Box::new(record)));
        };
        let account = &found.account;
        let had_derived_name = record.has_derived_name;
        if had_derived_name || row.name.is_empty() {
            row.name.clone_from(&account.login_name);
            record.login_name.clone_from(&account.login_name);
            record.has_derived_name = false;
        }
        record.id = Some(self.snapshot.entries[found.index].id);
        if record.service == Some(account.kind != SERVICE) {
            // The importer rejects the change of kind.
            self.row_of[found.index].get_or_insert(self.rows.len());
            return Ok(Action::Write(Box::new(record)));
        }
        let adoption = self.check_adoption(&found);
        if found.is_by_name {
            adoption.clone()?;
        }
        row.account = Some(found.index);
        self.register(&found, &status)?;
        self.check_unique(row, key, &record)?;
        for group in &record.groups {
            self.privileges.check_joining(&account.login_name, group)?;
        }
        adoption?;
        matching::keep_references(&self.snapshot, &self.writer.schema, account, &mut record);
        self.compare_values(&found, record, &status, had_derived_name)
    }

    /// Whether a record is of a leaver who has no account and is not to get one.
    fn is_former(
        &self,
        name: &str,
        key: Option<&str>,
        status: &Status,
        found: &Result<Option<Match>, String>,
    ) -> bool {
        let snapshot = &self.snapshot;
        let has_account = match found {
            Ok(found) => found.is_some(),
            // With a key that no account has, the error is about a namesake.
            Err(_) => key.is_none_or(|key| snapshot.by_key.contains_key(key)),
        };
        let is_deleted = key.is_some_and(|key| snapshot.deleted_keys.contains(key))
            || snapshot.deleted_names.contains(name);
        !has_account
            && (self.writer.source.skips_inactive || is_deleted)
            && status.has_left(&self.writer.schema)
    }

    fn check_adoption(&self, found: &Match) -> Result<(), String> {
        if self.snapshot.entries[found.index].is_claimed {
            return Ok(());
        }
        let name = &found.account.login_name;
        if self.staff.has_role(name) {
            return Err(format!(
                "the local account `{name}` has a role, so it must not depend on the source; rename it, or remove \
                 its role and sync once with --adopt"
            ));
        }
        // A live source replaces the password and may give a role, while API tokens stay unseen.
        if self.writer.source.mode == Mode::Live && !self.writer.source.adopts {
            return Err(format!(
                "the local account `{name}` exists; if it is the same user, sync once with --adopt"
            ));
        }
        if !self.snapshot.has_run
            || self.writer.source.adopts
            || !matching::has_credentials(&self.writer.schema, &found.account)
        {
            return Ok(());
        }
        Err(format!(
            "the account `{}` has credentials and does not come from this source; if it is the \
             same user, add --adopt",
            found.account.login_name
        ))
    }

    /// Ties the current row to its account, and notes its termination. Two rows of one user, as of
    /// a rehire, are both rejected, and terminate the user only if both say so.
    fn register(&mut self, found: &Match, status: &Status) -> Result<(), String> {
        let current = self.rows.len();
        let restriction = status.restriction(&self.writer.schema);
        let earlier = *self.row_of[found.index].get_or_insert(current);
        if earlier != current {
            if restriction.is_none() {
                self.terminations.remove(&earlier);
            }
            return Err(self.reject_duplicate(earlier, "user"));
        }
        if let Some(restriction) = restriction
            && self.is_loss(&found.account, &restriction)
        {
            self.terminations.insert(current, restriction);
        }
        Ok(())
    }

    /// Whether a restriction disables an account, or locks out one that can log in.
    fn is_loss(&self, account: &Account, restriction: &Status) -> bool {
        match status::bar(&self.writer.schema, &account.attributes) {
            None => true,
            Some(AccountBar::Disabled) => false,
            Some(AccountBar::Expired | AccountBar::NotYetValid) => restriction.presence.is_some(),
        }
    }

    /// Rejects an invalid username, and both rows that have the same username or new key.
    fn check_unique(
        &mut self,
        row: &Row,
        key: Option<String>,
        record: &ParsedAccount,
    ) -> Result<(), String> {
        // A realm resolves its conflicts itself, because it keeps one of the two users.
        if self.writer.source.mode == Mode::Realm {
            return Ok(());
        }
        // The server rejects a migration's invalid names, with a reason that scripts match on.
        if self.writer.source.mode == Mode::Sync {
            LoginName::parse(&record.login_name).map_err(|why| why.to_string())?;
        }
        let current = self.rows.len();
        let earlier = *self
            .names
            .entry(row.name.as_str().into())
            .or_insert(current);
        if earlier != current {
            let what = if record.has_derived_name {
                "derived username; give one of them a username"
            } else {
                "username"
            };
            return Err(self.reject_duplicate(earlier, what));
        }
        if let Some(key) = key.filter(|key| !self.snapshot.by_key.contains_key(key.as_str())) {
            let earlier = *self.new_keys.entry(key).or_insert(current);
            if earlier != current {
                return Err(self.reject_duplicate(earlier, self.writer.source.key_name()));
            }
        }
        Ok(())
    }

    /// Rejects an earlier row, and returns the reason for rejecting the current one.
    fn reject_duplicate(&mut self, earlier: usize, what: &str) -> String {
        let row = &mut self.rows[earlier];
        if row.is_accepted() {
            row.action = Action::Reject(format!("a later line has the same {what}"));
        }
        format!("line {} has the same {what}", row.position.line)
    }

    fn compare_values(
        &mut self,
        found: &Match,
        record: ParsedAccount,
        status: &Status,
        had_derived_name: bool,
    ) -> Result<Action, String> {
        let Writer { schema, source, .. } = &self.writer;
        let account = &found.account;
        let diff = self.writer.diff(account, &record);
        let after = status::after(schema, &account.attributes, &diff.edits);
        let gain = Gain {
            is_adopted: !source.has_claimed(schema, &account.attributes)
                && source.has_claimed(schema, &after),
            is_enabled: matches!(
                (
                    status::bar(schema, &account.attributes),
                    status::bar(schema, &after)
                ),
                (Some(_), None)
                    | (
                        Some(AccountBar::Disabled | AccountBar::Expired),
                        Some(AccountBar::NotYetValid)
                    )
            ),
        };
        // A reused key looks like this. A derived username never changes, but the full name does.
        let is_renamed = diff.login_name.is_some() || had_derived_name && diff.real_name.is_some();
        if gain.is_enabled && is_renamed && !source.adopts && source.mode != Mode::Live {
            return Err(format!(
                "it would rename and enable the account `{}`: was its {} reused? If this is the \
                 same user, add --adopt",
                account.login_name,
                source.key_name()
            ));
        }
        let current = self.rows.len();
        if gain != Gain::default() {
            self.gains.insert(current, gain);
        }
        if let Some(warning) = status.shortfall(schema, &after) {
            self.warnings.insert(current, warning);
        }
        if diff.fields().is_empty() && record.credentials.is_none() && !record.has_lost_factor {
            return Ok(Action::Keep(record.left_out));
        }
        Ok(Action::Write(Box::new(record)))
    }
}

#[cfg(test)]
mod tests;

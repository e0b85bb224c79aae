//! Compares the records of a source with the directory, one at a time.
//!
//! A *key* is the immutable id by which the source knows a user. An account is *claimed* if an
//! earlier run has tied it to the source, and the source *adopts* an existing account by claiming
//! it. A *termination* is a record that locks its user out. A *live* source is an LDAP server that
//! the leader syncs on a schedule.
//!
//! The *snapshot* has the accounts before the run. The source is a file in `Mode::Sync`, an LDAP
//! server that is being replaced in `Mode::Migration`, an LDAP server that is synced on a schedule
//! in `Mode::Live`, and a Keycloak export in `Mode::Realm`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, Attribute, Read};
use quorid_directory::{LoginBlock, Username};
use quorid_formats::{
    FilePosition, SERVICE,
    account::{ParsedAccount, left_out},
    entries::stored_username,
    lines::ParsedImportLine,
};
use uuid::Uuid;

use super::{
    Mode, Replica, Source, Writer,
    error::RecordError,
    file::TruncatedField,
    groups::Groups,
    matching::{self, Match},
    privileges::Privileges,
    snapshot::Snapshot,
    status::{self, Status},
};
use crate::{
    Result,
    import::{Import, difference::AccountDiff, report::Gain},
};

/// Collects the records of a source. It keeps a whole record only if its user changes.
pub struct Planner {
    pub(super) writer: Writer,
    pub(super) snapshot: Snapshot,
    pub(super) groups: Groups,
    /// The groups that grant a role, which a file must not add anyone to. Empty in other modes.
    pub(super) privileges: Privileges,
    /// For a live source, the groups that grant a role. It adopts neither them nor their members.
    pub(super) live_privileges: Privileges,
    pub(super) rows: Vec<Row>,
    /// Whether the records decide the groups of their users.
    pub(super) has_groups: bool,
    /// Whether missing users may be on another server, in which case disabling any of them needs
    /// approval.
    pub has_referrals: bool,
    /// Whether a migration deletes the missing users instead of disabling them.
    pub(super) deletes_missing: bool,
    /// The replica from which a live source was read.
    pub(crate) replica: Option<Replica>,
    /// The first row of each account, by its index in the snapshot.
    pub(super) row_of: Vec<Option<usize>>,
    /// The row that a value of a reference attribute, such as the manager, refers to. The key is a
    /// username, or for LDAP a [handle](Groups::handle).
    pub(super) reference_rows: HashMap<Box<str>, usize>,
    /// The first row with each key that is new to the directory.
    new_keys: HashMap<String, usize>,
    /// The accounts whose LDAP entries could not be parsed.
    pub(super) unreadable: HashSet<usize>,
    /// The index of the last row of a file without a final line break, and what its last field
    /// decides. That field may be cut off.
    pub(super) truncated: Option<(usize, TruncatedField)>,
    /// Explicit terminations by row. They apply even if the row is rejected.
    pub(super) terminations: BTreeMap<usize, Status>,
    /// Users who are enabled or adopted, by row.
    pub(super) gains: BTreeMap<usize, Gain>,
    /// Why a user keeps less access than the record grants, by row.
    pub(super) warnings: BTreeSet<(usize, String)>,
}

/// A record after matching.
pub(super) struct Row {
    pub(super) position: FilePosition,
    /// The username after the run.
    pub(super) name: String,
    /// Index of the account in the snapshot.
    pub(super) account: Option<usize>,
    /// Id of that account.
    pub(super) id: Option<Uuid>,
    /// Indexes of the user's groups.
    pub(super) groups: Box<[usize]>,
    /// Whether the record identifies its user, by a key or an explicit username.
    pub(super) is_identified: bool,
    /// Whether the record has the username of an account with another key.
    pub(super) is_successor: bool,
    /// Whether the record's user has left.
    pub(super) has_left: bool,
    pub(super) action: Action,
}

/// What the run does with a row.
pub(super) enum Action {
    /// The account is up to date. The messages name the record's invalid values.
    Keep(Vec<String>),
    /// The account is created or updated.
    Write(Box<ParsedAccount>),
    /// The record is accepted, and its reader provides it again during the run.
    Reread,
    /// The user has left and has no account.
    Skip,
    /// The record is rejected for this reason, and none of its values is written.
    Reject(String),
    /// The record is rejected for what it grants, and only takes access away. The record is `None`
    /// if the account already has its values.
    Restrict(Option<Box<ParsedAccount>>, String),
    /// The reader could not parse the record.
    Unreadable(String),
}

impl Action {
    /// The action for the record of an existing account.
    pub(super) fn for_change(record: ParsedAccount, diff: &AccountDiff) -> Self {
        if diff.fields().is_empty() && record.credentials.is_none() && !record.has_lost_factor {
            Self::Keep(record.left_out)
        } else {
            Self::Write(Box::new(record))
        }
    }

    /// Adds a message about a value that was dropped from an accepted record.
    pub(super) fn leave_out(&mut self, message: String) {
        if let Self::Keep(messages) = self {
            messages.push(message);
        } else if let Self::Write(record) = self {
            record.left_out.push(message);
        }
    }
}

impl Row {
    pub(super) fn is_accepted(&self) -> bool {
        matches!(
            self.action,
            Action::Keep(_) | Action::Write(_) | Action::Reread
        )
    }

    /// Why the row is rejected, if it is.
    pub(super) fn problem(&self) -> Option<&str> {
        match &self.action {
            Action::Reject(why) | Action::Restrict(_, why) | Action::Unreadable(why) => Some(why),
            Action::Keep(_) | Action::Write(_) | Action::Reread | Action::Skip => None,
        }
    }

    /// The record, if it differs from the account and can be written.
    pub(super) fn record(&self) -> Option<&ParsedAccount> {
        let Action::Write(record) = &self.action else {
            return None;
        };
        record.invalid_date.is_none().then_some(record)
    }

    /// The attributes of [`record`](Self::record); empty without one.
    pub(super) fn attributes(&self) -> &[Attribute] {
        self.record().map_or(&[], |record| &record.attributes)
    }

    /// Rejects an accepted row, but still applies its revocations.
    pub(super) fn restrict(&mut self, why: String) {
        let record = match std::mem::replace(&mut self.action, Action::Skip) {
            Action::Write(record) => Some(record),
            Action::Restrict(record, _) => record,
            Action::Keep(_)
            | Action::Reread
            | Action::Skip
            | Action::Reject(_)
            | Action::Unreadable(_) => None,
        };
        self.action = Action::Restrict(record, why);
    }

    /// Whether the row's group list is authoritative: the user leaves the groups that it omits.
    pub(super) fn lists_groups(&self) -> bool {
        self.is_accepted() || matches!(self.action, Action::Restrict(..))
    }
}

impl Planner {
    /// Reads the directory.
    pub async fn new(import: &Import, source: Source) -> Result<Self> {
        let client = &import.client;
        let mut writer = Writer::new(import, source).await?;
        let snapshot = Snapshot::read(client, &writer).await?;
        let deleted = snapshot.deleted_names.iter();
        writer.deleted = deleted
            .map(|(name, id)| (id.clone(), name.clone()))
            .collect();
        let mut planner = Self::with(writer, snapshot);
        let mode = planner.writer.source.mode;
        if mode == Mode::Realm {
            return Ok(planner);
        }
        let groups: Vec<_> = client.groups(Read::Linearizable).try_collect().await?;
        let snapshot = &planner.snapshot;
        let username = |id: Uuid| Some(snapshot.account(*snapshot.by_id.get(&id)?).login_name);
        if mode == Mode::Live {
            planner.live_privileges = Privileges::read(client, &groups, username).await?;
        } else if mode == Mode::Sync {
            planner.privileges = Privileges::read(client, &groups, username).await?;
        }
        planner.groups = Groups::new(groups, &planner.privileges);
        Ok(planner)
    }

    /// Creates a planner without any rows or groups.
    fn with(writer: Writer, snapshot: Snapshot) -> Self {
        Self {
            row_of: vec![None; snapshot.entries.len()],
            writer,
            snapshot,
            groups: Groups::default(),
            replica: None,
            privileges: Privileges::default(),
            live_privileges: Privileges::default(),
            rows: Vec::new(),
            has_groups: false,
            has_referrals: false,
            deletes_missing: false,
            reference_rows: HashMap::new(),
            new_keys: HashMap::new(),
            unreadable: HashSet::new(),
            truncated: None,
            terminations: BTreeMap::new(),
            gains: BTreeMap::new(),
            warnings: BTreeSet::new(),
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
            id: None,
            groups: Box::default(),
            is_identified: false,
            is_successor: false,
            has_left: false,
            action: Action::Skip,
        };
        row.action = match line.content {
            Ok(record) => self
                .compare(&mut row, record)
                .unwrap_or_else(|why| Action::Reject(why.to_string())),
            Err(invalid_line) => {
                let username = stored_username(&invalid_line.login_name);
                self.groups.note_unreadable(&username);
                // Find the account by its stored key, which has the form `PREFIX:ID`.
                let prefix = self.writer.source.key_prefix();
                let key = format!("{prefix}:{}", invalid_line.source_id);
                let account = self.snapshot.by_key.get(&*key.to_ascii_lowercase());
                self.unreadable.extend(account);
                row.name = invalid_line.login_name;
                Action::Unreadable(invalid_line.message)
            }
        };
        self.rows.push(row);
    }

    /// Completes the row that is being added, and decides on its record. The row is not in
    /// `self.rows` yet, so its index is `self.rows.len()`, here and in the functions below.
    fn compare(&mut self, row: &mut Row, mut record: ParsedAccount) -> Result<Action, RecordError> {
        row.name = stored_username(&record.login_name);
        let mode = self.writer.source.mode;
        let is_service_row = mode != Mode::Migration && record.is_new_service();
        self.writer.prepare(&mut record);
        let handle = self.groups.handle(row.position, &row.name);
        row.groups = self.groups.assign(&handle, &record);
        self.has_groups |= !record.groups.is_empty();
        if mode.is_ldap() {
            self.reference_rows.insert(handle.into(), self.rows.len());
        }
        let status = self.writer.status(&record);
        row.has_left = status.has_left(&self.writer.schema);
        let key = self.writer.key(&record.attributes);
        row.is_identified = key.is_some() || (!row.name.is_empty() && !record.has_derived_name);
        if is_service_row {
            return Err(RecordError::ServiceAccount);
        }
        if mode == Mode::Live && key.is_none() {
            return Err(RecordError::NoEntryId);
        }
        let matched = matching::find(&self.snapshot, &self.writer, &record);
        if row.has_left && self.is_skipped_leaver(&row.name, key.as_deref(), &matched) {
            return Ok(Action::Skip);
        }
        row.is_successor = matched.is_err() && self.is_successor(&row.name, key.as_deref());
        // Without a match, the record is a new user's.
        let Some(matched) = matched? else {
            if row.name.is_empty() {
                return Err(RecordError::NoUsername);
            }
            // The server rejects the invalid names of other sources, with a reason of its own.
            if mode == Mode::Sync {
                Username::parse(&record.login_name).map_err(RecordError::InvalidUsername)?;
            }
            self.check_new_key(key)?;
            if let Some(group) = self.privileged_groups(row, &record).next() {
                let group = group.clone();
                return Err(RecordError::PrivilegedNewAccount { group });
            }
            self.writer.complete_new(&mut record);
            return Ok(Action::Write(Box::new(record)));
        };
        self.compare_existing(row, record, &matched, key, &status)
    }

    /// The rest of [`compare`](Self::compare), for a record that has matched an account.
    fn compare_existing(
        &mut self,
        row: &mut Row,
        mut record: ParsedAccount,
        matched: &Match,
        key: Option<String>,
        status: &Status,
    ) -> Result<Action, RecordError> {
        let account = &matched.account;
        let had_derived_name = record.has_derived_name;
        settle_username(row, &mut record, account);
        record.id = Some(self.snapshot.entries[matched.index].id);
        // `record.service` states whether the account is a service account. The kind changes if
        // that is the opposite of what the account is now.
        let changes_kind = record.service == Some(account.kind != SERVICE);
        if changes_kind {
            // The importer rejects the change of kind.
            self.row_of[matched.index].get_or_insert(self.rows.len());
            return Ok(Action::Write(Box::new(record)));
        }
        // If only the username matches, a denied adoption ends here, before the row can affect the
        // account. Otherwise it is returned below, after `register` has recorded a termination.
        let adoption = self.check_adoption(matched);
        if matched.is_by_name {
            adoption.clone()?;
        }
        row.account = Some(matched.index);
        row.id = record.id;
        self.register(matched, status)?;
        self.check_new_key(key)?;
        // Other rows of a file may refer to a renamed user by the new username.
        if self.writer.source.mode == Mode::Sync && row.name != account.login_name {
            self.reference_rows
                .insert(row.name.as_str().into(), self.rows.len());
        }
        let join_check = self
            .privileged_groups(row, &record)
            .try_for_each(|group| self.privileges.check_joining(&account.login_name, group));
        matching::keep_references(&self.snapshot, &self.writer, account, &mut record);
        match (join_check, adoption) {
            (Ok(()), Ok(())) => self.compare_values(matched, record, status, had_derived_name),
            // A record that would join a privileged group is rejected, but still revokes access.
            (Err(why), Ok(())) => Ok(Action::Restrict(Some(Box::new(record)), why.to_string())),
            // The source must not adopt the account, so none of the record's values applies.
            (Err(why), Err(_)) | (Ok(()), Err(why)) => Err(why),
        }
    }

    /// The privileged groups that a record names, in its spelling.
    fn privileged_groups<'a>(
        &'a self,
        row: &'a Row,
        record: &'a ParsedAccount,
    ) -> impl Iterator<Item = &'a String> {
        // `row.groups` begins with the record's groups, in the same order.
        let groups = record.groups.iter().zip(&row.groups);
        groups
            .filter(|(_, index)| self.groups.list[**index].is_privileged)
            .map(|(name, _)| name)
    }

    /// Whether a record with a new key has the username of an account with another key.
    fn is_successor(&self, name: &str, key: Option<&str>) -> bool {
        let key = key.filter(|key| !self.snapshot.by_key.contains_key(*key));
        let (Some(key), Some(&index)) = (key, self.snapshot.by_name.get(name)) else {
            return false;
        };
        let account = self.snapshot.account(index);
        let stored = self.writer.key(&account.attributes);
        stored.is_some_and(|stored| !matching::is_same_number(key, &stored))
    }

    /// Whether a leaver has no account and must not get one.
    fn is_skipped_leaver(
        &self,
        name: &str,
        key: Option<&str>,
        matched: &Result<Option<Match>, RecordError>,
    ) -> bool {
        let snapshot = &self.snapshot;
        let has_account = match matched {
            Ok(matched) => matched.is_some(),
            // If no account has the key, the error is about another user with the same username.
            Err(_) => key.is_none_or(|key| snapshot.by_key.contains_key(key)),
        };
        let is_deleted = key.is_some_and(|key| snapshot.deleted_keys.contains(key))
            || snapshot.deleted_names.contains_key(name);
        !has_account && (self.writer.source.skips_inactive || is_deleted)
    }

    /// Fails if the account is not claimed yet, and the source must not adopt it.
    fn check_adoption(&self, matched: &Match) -> Result<(), RecordError> {
        if self.snapshot.entries[matched.index].is_claimed {
            return Ok(());
        }
        let name = &matched.account.login_name;
        if self.live_privileges.has_role(name) {
            return Err(RecordError::HasRole { name: name.clone() });
        }
        // Require `--adopt`: a live source replaces the password and may grant a role, and the
        // planner cannot see existing API tokens.
        if self.writer.source.mode == Mode::Live && !self.writer.source.adopts {
            return Err(RecordError::LocalAccount { name: name.clone() });
        }
        // The source's first run may adopt accounts that have credentials. A later run needs
        // `--adopt` for them.
        if !self.snapshot.has_run
            || self.writer.source.adopts
            || !matching::has_credentials(&self.writer.schema, &matched.account)
        {
            return Ok(());
        }
        Err(RecordError::HasCredentials { name: name.clone() })
    }

    /// Links the current row to its account, and records its termination. Two rows for one user are
    /// both rejected. In a file (a rehire, for example), they terminate the user only if both say
    /// so. For LDAP, one is enough: the server returns an entry twice if it changes during the
    /// read, and either copy may be the newer one.
    fn register(&mut self, matched: &Match, status: &Status) -> Result<(), RecordError> {
        let current = self.rows.len();
        let restriction = status.restriction(&self.writer.schema);
        let first_row = *self.row_of[matched.index].get_or_insert(current);
        // False if an earlier row was matched to the account but not linked to it, because it
        // changes the account's kind. Such a row cannot have a termination.
        let is_first_row_linked = self
            .rows
            .get(first_row)
            .is_none_or(|row| row.account.is_some());
        if first_row != current && !self.writer.source.mode.is_ldap() {
            // This is the user's second row in a file. It cancels the first row's termination,
            // unless it terminates too, or may have lost its status by being cut off.
            let may_be_cut_off = self.truncated == Some((current, TruncatedField::Access));
            if restriction.is_none() && !may_be_cut_off {
                self.terminations.remove(&first_row);
            }
        } else if let Some(restriction) = restriction
            && is_first_row_linked
            && self.is_loss(&matched.account, &restriction)
        {
            self.terminations.insert(first_row, restriction);
        }
        if first_row == current {
            return Ok(());
        }
        Err(self.reject_duplicate(first_row, "user"))
    }

    /// Whether a restriction disables an account, or locks out one that can log in.
    fn is_loss(&self, account: &Account, restriction: &Status) -> bool {
        match status::login_block(&self.writer.schema, &account.attributes) {
            None => true,
            Some(LoginBlock::Disabled) => false,
            // Another date takes nothing away, but disabling does: a restriction has a `presence`
            // only if it disables.
            Some(LoginBlock::Expired | LoginBlock::NotYetValid) => restriction.presence.is_some(),
        }
    }

    /// Rejects both rows that have the same new key.
    fn check_new_key(&mut self, key: Option<String>) -> Result<(), RecordError> {
        let Some(key) = key.filter(|key| !self.snapshot.by_key.contains_key(key.as_str())) else {
            return Ok(());
        };
        let current = self.rows.len();
        let earlier = *self.new_keys.entry(key).or_insert(current);
        if earlier == current {
            return Ok(());
        }
        Err(self.reject_duplicate(earlier, self.writer.source.key_name()))
    }

    /// Rejects an earlier row, and returns the reason for rejecting the current one.
    fn reject_duplicate(&mut self, earlier: usize, what: &'static str) -> RecordError {
        let row = &mut self.rows[earlier];
        if row.lists_groups() {
            row.action = Action::Reject(format!("a later line has the same {what}"));
        }
        RecordError::Duplicate {
            line: row.position.line,
            what,
        }
    }

    /// Decides whether a matched record must be written, and records its gain and its warning.
    fn compare_values(
        &mut self,
        matched: &Match,
        record: ParsedAccount,
        status: &Status,
        had_derived_name: bool,
    ) -> Result<Action, RecordError> {
        let Writer { schema, source, .. } = &self.writer;
        let account = &matched.account;
        let diff = self.writer.diff(account, &record);
        let after = status::predict(schema, &account.attributes, &diff.edits);
        let old_block = status::login_block(schema, &account.attributes);
        let gain = Gain {
            is_adopted: !source.has_claimed(schema, &account.attributes)
                && source.has_claimed(schema, &after),
            // Replacing a lockout with a future start date also counts as enabling.
            is_enabled: match status::login_block(schema, &after) {
                None => old_block.is_some(),
                Some(LoginBlock::NotYetValid) => {
                    matches!(old_block, Some(LoginBlock::Disabled | LoginBlock::Expired))
                }
                Some(LoginBlock::Disabled | LoginBlock::Expired) => false,
            },
        };
        // Enabling and renaming an account at once suggests a reused key. A derived username never
        // changes, so check the full name instead.
        let is_renamed =
            diff.login_name.is_some() || (had_derived_name && diff.real_name.is_some());
        if gain.is_enabled && is_renamed && !source.adopts && source.mode != Mode::Live {
            return Err(RecordError::ReusedKey {
                name: account.login_name.clone(),
                key_name: source.key_name(),
            });
        }
        let current = self.rows.len();
        if gain != Gain::default() {
            self.gains.insert(current, gain);
        }
        if let Some(warning) = status.access_warning(schema, &after) {
            self.warnings.insert((current, warning));
        }
        Ok(Action::for_change(record, &diff))
    }
}

/// Puts the account's current username into a row and its record, unless the record states a valid
/// one.
fn settle_username(row: &mut Row, record: &mut ParsedAccount, account: &Account) {
    let states_name = !record.has_derived_name && !row.name.is_empty();
    if states_name {
        if row.name == account.login_name {
            return;
        }
        match Username::parse(&record.login_name) {
            Ok(_) => return,
            Err(why) => record.left_out.push(left_out("login_name", &row.name, why)),
        }
    }
    row.name.clone_from(&account.login_name);
    record.login_name.clone_from(&account.login_name);
    record.has_derived_name = false;
}

#[cfg(test)]
mod tests;

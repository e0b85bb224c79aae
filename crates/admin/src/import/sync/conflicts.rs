//! Decides who gets a username or another unique value that several users want.
//!
//! A row is a user's record after matching. The *holder* of a value is the account that has it now.
//! To *release* a value is to remove it from its holder before any record is written. A *swap* is a
//! cycle of renames, in which each account takes the username of the next.
//!
//! An account keeps a value as long as the source still gives it that value. A free value goes to
//! the highest-ranked claim, regardless of record order. The other records are written without it.
//!
//! A variable `row` is an index into `Planner::rows`, and accounts are identified by their index in
//! the *snapshot*, which is the directory before the run. The source is a file in `Mode::Sync`, an
//! LDAP server that is being replaced in `Mode::Migration`, an LDAP server that is synced on a
//! schedule in `Mode::Live`, and a Keycloak export in `Mode::Realm`.

use std::{
    collections::{BTreeMap, HashMap},
    mem::replace,
};

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{AttributeSyntax, FeatureLevel, LOGIN_NAME, SchemaAttribute, is_posix_name};
use quorid_formats::{
    account::{BY_EMPLOYEE_NUMBER, POSIX_NUMBER_NAME, ParsedAccount, left_out},
    entries::stored_username,
};

use super::{
    Mode, Planner, Writer, groups::Numbers, interim_name, plan::Absence, planner::Action, status,
    withdrawals::Withdrawals,
};
use crate::{
    import::{
        difference::{is_reference, value_key},
        ledger::content_hash,
        refusal::{belongs_to, remove_values},
    },
    model::names::values,
};

pub(super) const NO_POSIX_NAME: &str = "the name is not a valid POSIX name";

/// Maps each row that wants an existing account's username to the index of that account.
pub(super) type Swaps = BTreeMap<usize, usize>;

/// Hashes a unique value. At worst, a collision causes a value to be dropped.
pub(super) fn claim_key(attribute: &SchemaAttribute, value: &str) -> Option<u64> {
    Some(content_hash((
        attribute.number,
        value_key(attribute, value)?,
    )))
}

impl Writer {
    /// The unique values among these attributes that a record can do without, each with its
    /// [`claim_key`] and its attribute.
    pub(super) fn unique_values<'a>(
        &'a self,
        attributes: &'a [Attribute],
    ) -> impl Iterator<Item = (u64, &'a SchemaAttribute, &'a str)> {
        let unique = attributes.iter().filter_map(|attribute| {
            let definition = self.schema.by_name(&attribute.name).ok()?;
            (definition.unique && self.is_optional(&definition.name))
                .then_some((definition, &attribute.values))
        });
        unique.flat_map(|(definition, values)| {
            let values = values.iter();
            values.filter_map(move |value| {
                Some((claim_key(definition, value)?, definition, value.as_str()))
            })
        })
    }
}

impl Planner {
    /// Drops the values that records cannot get, and releases those that move to another user.
    /// Usernames are released later, by `release_usernames`.
    pub(super) fn resolve_conflicts(
        &mut self,
        absence: &Absence,
        withdrawals: &mut Withdrawals,
    ) -> Swaps {
        // A realm has no records in memory, and resolves its conflicts itself.
        if self.writer.source.mode == Mode::Realm {
            return Swaps::new();
        }
        let swaps = self.assign_usernames();
        if self.writer.source.mode == Mode::Sync {
            self.retarget_references();
        }
        for row in 0..self.rows.len() {
            self.complete_record(row);
        }
        let numbers = self.groups.plan_numbers(&self.writer);
        let taken = self.assign_values(numbers, absence, withdrawals);
        self.groups.assign_numbers(taken);
        // A record that has lost values may now equal its account, so compare it again.
        for row in &mut self.rows {
            if let (Some(index), Some(_)) = (row.account, row.record())
                && let Action::Write(record) = replace(&mut row.action, Action::Skip)
            {
                let diff = self.writer.diff(&self.snapshot.account(index), &record);
                row.action = Action::for_change(*record, &diff);
            }
        }
        swaps
    }

    /// Points each username in `reference_rows` at the row that keeps or gets it, if any. So far,
    /// it pointed at a row that only wanted it.
    fn retarget_references(&mut self) {
        for (row_index, row) in self.rows.iter().enumerate() {
            let name = row.name.as_str();
            let is_holder =
                || row.account.is_some() && row.account.as_ref() == self.snapshot.by_name.get(name);
            if let Some(target) = self.reference_rows.get_mut(name)
                && (row.is_accepted() || is_holder())
            {
                *target = row_index;
            }
        }
    }

    /// Decides which rows get the usernames that they want, and returns those that need a swap.
    fn assign_usernames(&mut self) -> Swaps {
        // The rows that want a username which their account does not have, by that username.
        let mut claims = BTreeMap::<_, Vec<_>>::new();
        for (row_index, row) in self.rows.iter().enumerate() {
            let holder = self.snapshot.by_name.get(row.name.as_str()).copied();
            if row.record().is_some() && (row.account.is_none() || holder != row.account) {
                let key = AttributeSyntax::LoginName.fold(&row.name);
                claims.entry(key).or_default().push(row_index);
            }
        }
        // The best-ranked row wins. It is a takeover if it renames an account to a name in use.
        let mut takeovers = Swaps::new();
        for mut rows in claims.into_values() {
            if rows.len() > 1 {
                rows.sort_by_cached_key(|row| self.rank_for_username(*row));
                self.reject_namesakes(&rows);
            }
            let winner = &self.rows[rows[0]];
            if let Some(&holder) = self.snapshot.by_name.get(winner.name.as_str())
                && winner.account.is_some()
            {
                takeovers.insert(rows[0], holder);
            }
        }
        // A takeover is allowed only as part of a swap, and only with `--adopt`.
        let mut swaps = Swaps::new();
        for (&row, &holder) in &takeovers {
            let why = belongs_to(&self.rows[row].name);
            if !self.is_swap(&takeovers, row) {
                self.keep_username(row, &why);
            } else if self.writer.source.adopts {
                swaps.insert(row, holder);
            } else {
                let why = format!(
                    "{why}, and apps may know them by it; to swap usernames, sync once with \
                     the adopt option"
                );
                self.keep_username(row, &why);
            }
        }
        swaps
    }

    /// Releases the usernames of each swap, unless one of its rows was rejected in the meantime.
    pub(super) fn release_usernames(&mut self, swaps: &Swaps, withdrawals: &mut Withdrawals) {
        for (&row, &holder) in swaps {
            let name = self.rows[row].name.clone();
            if self.is_swap(swaps, row) {
                let id = self.snapshot.entries[holder].id;
                let attribute = self.writer.schema.name(LOGIN_NAME).name;
                let edit = AttributeEdit::replace(&attribute, [interim_name(&id.to_string())]);
                withdrawals.release(self, holder, edit).username = Some(name);
            } else {
                self.keep_username(row, &belongs_to(&name));
            }
        }
    }

    /// Sort key: rows with an account come before new ones, and current users before leavers.
    /// The user's key at the source breaks ties, so that record order does not.
    fn rank_for_username(&self, row: usize) -> impl Ord + use<> {
        let row = &self.rows[row];
        let key = self.writer.key(row.attributes());
        (row.account.is_none(), row.has_left, key)
    }

    /// Denies a username to all but the first of the rows that want it, which are sorted by rank.
    /// A row with an account keeps its old username, and a new user is rejected.
    fn reject_namesakes(&mut self, rows: &[usize]) {
        let is_file = self.writer.source.mode == Mode::Sync;
        let for_first = self.namesake_message(rows[1]);
        let for_others = self.namesake_message(rows[0]);
        // In a file, even the first row is rejected if it is a new user: an invitation or a later
        // row could refer to either user.
        if is_file && self.rows[rows[0]].account.is_none() {
            self.rows[rows[0]].action = Action::Reject(for_first);
        }
        for &row in &rows[1..] {
            if self.rows[row].account.is_some() {
                self.keep_username(row, &for_others);
            } else {
                self.rows[row].action = Action::Reject(for_others.clone());
            }
        }
    }

    /// Tells a row that the row `other` wants the same username.
    fn namesake_message(&self, other: usize) -> String {
        let other = &self.rows[other];
        let line = other.position.line;
        match (other.account, other.record()) {
            (Some(index), _) => {
                let name = self.snapshot.account(index).login_name;
                format!("`{name}` is renamed to the same username")
            }
            (None, Some(record)) if record.has_derived_name => {
                format!("line {line} has the same derived username; give one of them a username")
            }
            (None, _) if self.writer.source.mode == Mode::Sync => {
                format!("line {line} has the same username")
            }
            (None, record) => format!(
                "the entry of {} has the same username; rename one of them",
                record.map(ParsedAccount::new_full_name).unwrap_or_default()
            ),
        }
    }

    /// Whether the username that a row wants is freed by a cycle of renames.
    fn is_swap(&self, takeovers: &Swaps, start: usize) -> bool {
        let is_written = |row: &usize| self.rows[*row].record().is_some();
        // Go from a row to the row of the account that holds the username it wants. In a swap, this
        // leads back to `start`. `take` ends a chain that runs into another cycle.
        let next = |row: &usize| self.row_of[*takeovers.get(row)?].filter(is_written);
        let chain = std::iter::successors(next(&start), next);
        chain.take(takeovers.len()).any(|row| row == start)
    }

    /// Cancels the rename of a row's account, and reports `why`.
    fn keep_username(&mut self, row: usize, why: &str) {
        let row = &mut self.rows[row];
        if let (Some(index), Action::Write(record)) = (row.account, &mut row.action) {
            record.left_out.push(left_out("login_name", &row.name, why));
            row.name = self.snapshot.account(index).login_name;
            record.login_name.clone_from(&row.name);
        }
    }

    /// Adapts a record to the final usernames: drops the POSIX number if the user's name is not a
    /// valid POSIX name, and resolves references to other users.
    fn complete_record(&mut self, row: usize) {
        // `Reread` is only a placeholder while the action is borrowed.
        let mut action = replace(&mut self.rows[row].action, Action::Reread);
        if let Action::Write(record) | Action::Restrict(Some(record), _) = &mut action {
            if !is_posix_name(&self.rows[row].name, FeatureLevel::SUPPORTED) {
                let mut numbers =
                    remove_values(&mut record.attributes, POSIX_NUMBER_NAME, |_| true);
                // A request for the next free number is dropped and reported too.
                if std::mem::take(&mut record.assign_posix_number) {
                    numbers.push("auto".to_owned());
                }
                for number in &numbers {
                    let message = left_out(POSIX_NUMBER_NAME, number, NO_POSIX_NAME);
                    record.left_out.push(message);
                }
            }
            record.attributes.retain_mut(|attribute| {
                if is_reference(&self.writer.schema, attribute) {
                    self.resolve_source_references(attribute, &mut record.left_out);
                }
                !attribute.values.is_empty()
            });
        }
        self.rows[row].action = action;
    }

    /// Resolves references to the source's users, regardless of who has their usernames in Quorid.
    fn resolve_source_references(&self, attribute: &mut Attribute, messages: &mut Vec<String>) {
        attribute.values.retain_mut(|value| {
            // A reference by employee number becomes the id of the account that has it.
            let key = value
                .strip_prefix(BY_EMPLOYEE_NUMBER)
                .map(str::to_ascii_lowercase);
            if let Some(&index) = key.and_then(|key| self.snapshot.by_key.get(key.as_str())) {
                *value = self.snapshot.entries[index].id.to_string();
            }
            // A value that names no row stays as it is. Otherwise it becomes the id of the row's
            // account, or the username of a new one.
            let Some(&target) = self.reference_rows.get(stored_username(value).as_str()) else {
                return true;
            };
            let target = &self.rows[target];
            *value = target
                .id
                .map_or_else(|| target.name.clone(), |id| id.to_string());
            let exists = target.id.is_some() || target.is_accepted();
            if !exists {
                messages.push(left_out(&attribute.name, value, "there is no such account"));
            }
            exists
        });
    }

    /// Assigns the unique values of the changed records. Returns the POSIX numbers that groups want
    /// but cannot get, each with the reason.
    fn assign_values(
        &mut self,
        numbers: Numbers,
        absence: &Absence,
        withdrawals: &mut Withdrawals,
    ) -> HashMap<u64, String> {
        let claims = self.ranked_claims();
        let mut winners = HashMap::new();
        for &(key, row) in &claims {
            winners.entry(key).or_insert(row);
        }
        let is_requested = |key: &u64| winners.contains_key(key) || numbers.requested.contains(key);
        let kept = if claims.is_empty() && numbers.requested.is_empty() {
            HashMap::new()
        } else {
            self.settle_holders(is_requested, absence, withdrawals)
        };
        // Current holders come first, then groups that keep their POSIX numbers, then the winners.
        let why_taken = |planner: &Self, key: u64| match (kept.get(&key), numbers.kept.get(&key)) {
            (Some(holders), _) => Some(belongs_to(&planner.final_name(holders[0]))),
            (None, Some(why)) => Some(why.clone()),
            (None, None) => Some(belongs_to(&planner.rows[*winners.get(&key)?].name)),
        };
        for (key, row) in claims {
            let gets_value = match kept.get(&key) {
                Some(holders) => self.rows[row]
                    .account
                    .is_some_and(|own| holders.contains(&own)),
                None => winners[&key] == row && !numbers.kept.contains_key(&key),
            };
            if !gets_value && let Some(why) = why_taken(self, key) {
                self.leave_out(row, key, &why);
            }
        }
        let keys = numbers.requested.iter();
        keys.filter_map(|key| Some((*key, why_taken(self, *key)?)))
            .collect()
    }

    /// The [`claim_key`] of each unique value in a changed record, with the row that wants it. The
    /// claims to one value are sorted by rank, best first.
    fn ranked_claims(&self) -> Vec<(u64, usize)> {
        let mut claims = Vec::new();
        for (row_index, row) in self.rows.iter().enumerate() {
            let wanted = self.writer.unique_values(row.attributes());
            claims.extend(wanted.map(|(key, ..)| (key, row_index)));
        }
        let rank = |row: usize| {
            let row = &self.rows[row];
            // The shorter name is usually the everyday account: `jsmith`, not `adm-jsmith`.
            (row.has_left, row.name.len(), &row.name)
        };
        claims.sort_unstable_by(|(key, row), (other_key, other_row)| {
            key.cmp(other_key)
                .then_with(|| rank(*row).cmp(&rank(*other_row)))
        });
        claims
    }

    /// Releases the requested values that their holders give up. Returns the others by their
    /// [`claim_key`], each with the indexes of its holders. There can be several, because two
    /// accounts can hold different spellings of one value.
    fn settle_holders(
        &self,
        is_requested: impl Fn(&u64) -> bool,
        absence: &Absence,
        withdrawals: &mut Withdrawals,
    ) -> HashMap<u64, Vec<usize>> {
        let mut kept = HashMap::<_, Vec<_>>::new();
        for (index, entry) in self.snapshot.entries.iter().enumerate() {
            if !entry.claim_keys.iter().any(&is_requested) {
                continue;
            }
            let account = self.snapshot.account(index);
            let held = self.writer.unique_values(&account.attributes);
            for (key, attribute, value) in held.filter(|(key, ..)| is_requested(key)) {
                if self.releases_value(index, &account, attribute, key, absence) {
                    let edit = AttributeEdit::remove(&attribute.name, [value.to_owned()]);
                    withdrawals.release(self, index, edit);
                } else {
                    kept.entry(key).or_default().push(index);
                }
            }
        }
        kept
    }

    /// Whether the account at `index` gives up the value with this [`claim_key`], because the
    /// source no longer has it. An account without a row does so only if its user has left the
    /// source, and the source has written the attribute.
    fn releases_value(
        &self,
        index: usize,
        account: &Account,
        attribute: &SchemaAttribute,
        key: u64,
        absence: &Absence,
    ) -> bool {
        let Some(row) = self.row_of[index] else {
            let owned = self.writer.owned_names(&account.attributes);
            // A `never_reused` value stays: a leaver's POSIX number may still own files.
            return self.is_missing(absence, index)
                && !self.unreadable.contains(&index)
                && owned.is_some_and(|owned| owned.contains(&&*attribute.name))
                && !attribute.never_reused;
        };
        let (Action::Write(record) | Action::Restrict(Some(record), _)) = &self.rows[row].action
        else {
            return false;
        };
        let edits = self.writer.diff(account, record).edits;
        let after = status::apply_edits(&account.attributes, &edits);
        let mut remaining = values(&after, &attribute.name).iter();
        remaining.all(|value| claim_key(attribute, value) != Some(key))
    }

    /// Drops the value with this [`claim_key`] from a row's record, and reports `why`.
    fn leave_out(&mut self, row: usize, key: u64, why: &str) {
        let Action::Write(record) = &mut self.rows[row].action else {
            return;
        };
        record.attributes.retain_mut(|Attribute { name, values }| {
            if let Ok(attribute) = self.writer.schema.by_name(name) {
                let lost = values.extract_if(.., |value| claim_key(attribute, value) == Some(key));
                record
                    .left_out
                    .extend(lost.map(|value| left_out(name, &value, why)));
            }
            !values.is_empty()
        });
    }

    /// The username that an account has after the run.
    fn final_name(&self, index: usize) -> String {
        match self.row_of[index].map(|row| &self.rows[row]) {
            Some(row) if row.is_accepted() => row.name.clone(),
            Some(_) | None => self.snapshot.account(index).login_name,
        }
    }
}

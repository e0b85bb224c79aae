//! Decides who gets a username or another unique value that several users want.
//!
//! An account keeps a value while its source has it. A free value goes to the best claim, by a
//! ranking that does not depend on the order of the records. The others are written without it.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    mem::replace,
};

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{AttributeSyntax, FeatureLevel, LOGIN_NAME, SchemaAttribute, is_posix_name};
use quorid_formats::{
    account::{POSIX_NUMBER_NAME, ParsedAccount, left_out},
    entries::normal_name,
};

use super::{
    Mode, Planner, interim_name, plan::Absence, planner::Action, status, withdrawals::Withdrawals,
};
use crate::{
    import::{
        difference::{is_reference, value_key},
        ledger::content_hash,
        refusal::{belongs_to, remove_values},
    },
    names::values,
};

pub(super) const NO_POSIX_NAME: &str = "the name is not a valid POSIX name";

/// A unique value as a hash. A collision only leaves a value out.
pub(super) fn claim_key(row: &SchemaAttribute, value: &str) -> Option<u64> {
    Some(content_hash((row.number, value_key(row, value)?)))
}

impl Planner {
    /// Leaves out what the records cannot have, and releases the values that pass to another user.
    pub(super) fn resolve_conflicts(&mut self, absence: &Absence, withdrawals: &mut Withdrawals) {
        // A realm has no records in memory, and resolves its conflicts itself.
        if self.writer.source.mode == Mode::Realm {
            return;
        }
        self.assign_usernames(withdrawals);
        for row in 0..self.rows.len() {
            self.complete_record(row);
        }
        let winners = self.assign_values(absence, withdrawals);
        let rows = &self.rows;
        self.groups.assign_numbers(&self.writer.schema, |key| {
            winners.get(&key).map(|row| rows[*row].name.as_str())
        });
        for row in &mut self.rows {
            if let (Some(index), Some(_)) = (row.account, row.record())
                && let Action::Write(record) = replace(&mut row.action, Action::Skip)
            {
                let diff = self.writer.diff(&self.snapshot.account(index), &record);
                row.action = Action::for_change(*record, &diff);
            }
        }
    }

    fn assign_usernames(&mut self, withdrawals: &mut Withdrawals) {
        let mut claims = BTreeMap::<_, Vec<_>>::new();
        for (index, row) in self.rows.iter().enumerate() {
            let holder = self.snapshot.by_name.get(row.name.as_str()).copied();
            if row.record().is_some() && (row.account.is_none() || holder != row.account) {
                let key = AttributeSyntax::LoginName.fold(&row.name);
                claims.entry(key).or_default().push(index);
            }
        }
        // The rows that want the username of an account, each with that account.
        let mut takeovers = BTreeMap::new();
        for mut rows in claims.into_values() {
            if rows.len() > 1 {
                rows.sort_by_cached_key(|row| self.rank_for_username(*row));
                self.reject_namesakes(&rows);
            }
            let first = &self.rows[rows[0]];
            if let Some(&holder) = self.snapshot.by_name.get(first.name.as_str())
                && first.account.is_some()
            {
                takeovers.insert(rows[0], holder);
            }
        }
        for (&row, &holder) in &takeovers {
            let name = self.rows[row].name.clone();
            if !self.is_swap(&takeovers, row) {
                self.keep_username(row, &belongs_to(&name));
            } else if self.writer.source.adopts {
                let id = self.snapshot.entries[holder].id;
                let attribute = self.writer.schema.name(LOGIN_NAME).name;
                let edit = AttributeEdit::replace(&attribute, [interim_name(&id.to_string())]);
                withdrawals.release(self, holder, edit).username = Some(name);
            } else {
                let why = format!(
                    "{}, and apps may know them by it; to swap usernames, sync once with --adopt",
                    belongs_to(&name)
                );
                self.keep_username(row, &why);
            }
        }
    }

    /// Linked entries come before new ones, and users before leavers.
    fn rank_for_username(&self, row: usize) -> impl Ord + use<> {
        let row = &self.rows[row];
        let attributes = row.record().map_or(&[][..], |record| &record.attributes);
        let key = self.writer.source.key(&self.writer.schema, attributes);
        (row.account.is_none(), row.has_left, key)
    }

    /// Denies a username to all but the first of the rows that want it.
    fn reject_namesakes(&mut self, rows: &[usize]) {
        let is_file = self.writer.source.mode == Mode::Sync;
        let why = |planner: &Self, other: usize| {
            let other = &planner.rows[other];
            match (other.account, other.record()) {
                (Some(index), _) => format!(
                    "`{}` is renamed to the same username",
                    planner.snapshot.account(index).login_name
                ),
                (None, Some(record)) if record.has_derived_name => format!(
                    "line {} has the same derived username; give one of them a username",
                    other.position.line
                ),
                (None, _) if is_file => {
                    format!("line {} has the same username", other.position.line)
                }
                (None, record) => format!(
                    "the entry of {} has the same username; rename one of them",
                    record.map(ParsedAccount::new_real_name).unwrap_or_default()
                ),
            }
        };
        let (for_first, for_others) = (why(self, rows[1]), why(self, rows[0]));
        // Nothing shows which of two new employees an invitation or a later row would mean.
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

    /// Whether the username that a row wants comes free in a circle of renames.
    fn is_swap(&self, takeovers: &BTreeMap<usize, usize>, start: usize) -> bool {
        let next = |row: &usize| self.row_of[*takeovers.get(row)?];
        let chain = std::iter::successors(next(&start), next);
        chain.take(takeovers.len()).any(|row| row == start)
    }

    fn keep_username(&mut self, row: usize, why: &str) {
        let row = &mut self.rows[row];
        if let (Some(index), Action::Write(record)) = (row.account, &mut row.action) {
            record.left_out.push(left_out("login_name", &row.name, why));
            row.name = self.snapshot.account(index).login_name;
            record.login_name.clone_from(&row.name);
        }
    }

    /// Adapts a record to the final usernames: its own, and those in its references.
    fn complete_record(&mut self, row: usize) {
        let mut action = replace(&mut self.rows[row].action, Action::Reread);
        if let Action::Write(record) | Action::Restrict(Some(record), _) = &mut action {
            if !is_posix_name(&self.rows[row].name, FeatureLevel::SUPPORTED) {
                let mut numbers =
                    remove_values(&mut record.attributes, POSIX_NUMBER_NAME, |_| true);
                numbers.extend(
                    std::mem::take(&mut record.assign_posix_number).then(|| "auto".to_owned()),
                );
                let messages = numbers
                    .iter()
                    .map(|number| left_out(POSIX_NUMBER_NAME, number, NO_POSIX_NAME));
                record.left_out.extend(messages);
            }
            record.attributes.retain_mut(|attribute| {
                if is_reference(&self.writer.schema, attribute) {
                    self.follow_references(attribute, &mut record.left_out);
                }
                !attribute.values.is_empty()
            });
        }
        self.rows[row].action = action;
    }

    /// Makes references mean the users of the source, whoever has their usernames in Quorid.
    fn follow_references(&self, attribute: &mut Attribute, messages: &mut Vec<String>) {
        attribute.values.retain_mut(|value| {
            let Some(&target) = self.names.get(normal_name(value).as_str()) else {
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

    /// Returns the row that gets each unique value of the changed records.
    fn assign_values(
        &mut self,
        absence: &Absence,
        withdrawals: &mut Withdrawals,
    ) -> HashMap<u64, usize> {
        let mut claims = Vec::new();
        for (index, row) in self.rows.iter().enumerate() {
            let attributes = row.record().map_or(&[][..], |record| &record.attributes);
            claims.extend(self.unique_values(attributes).map(|(key, ..)| (key, index)));
        }
        let rank = |row: usize| {
            let row = &self.rows[row];
            // Of `jsmith` and `adm-jsmith`, the shorter name is usually the everyday account.
            (row.has_left, row.name.len(), &row.name)
        };
        claims.sort_unstable_by(|a, b| a.0.cmp(&b.0).then_with(|| rank(a.1).cmp(&rank(b.1))));
        let mut winners = HashMap::new();
        for &(key, row) in &claims {
            winners.entry(key).or_insert(row);
        }
        // The values that stay with their accounts, each with the account's index.
        let mut kept = HashMap::new();
        for index in (0..self.snapshot.entries.len()).filter(|_| !claims.is_empty()) {
            let account = self.snapshot.account(index);
            for (key, attribute, value) in self.unique_values(&account.attributes) {
                if !winners.contains_key(&key) {
                    continue;
                }
                if self.gives_up(index, &account, attribute, key, absence) {
                    let edit = AttributeEdit::remove(&attribute.name, [value.to_owned()]);
                    withdrawals.release(self, index, edit);
                } else {
                    kept.entry(key).or_insert_with(BTreeSet::new).insert(index);
                }
            }
        }
        winners.retain(|key, _| !kept.contains_key(key));
        for (key, row) in claims {
            let holder = match (kept.get(&key), winners.get(&key)) {
                (Some(holders), _)
                    if self.rows[row]
                        .account
                        .is_some_and(|own| holders.contains(&own)) =>
                {
                    continue;
                }
                (Some(holders), _) => {
                    self.final_name(*holders.first().expect("a holder was added"))
                }
                (None, Some(&winner)) if winner != row => self.rows[winner].name.clone(),
                (None, _) => continue,
            };
            self.leave_out(row, key, &belongs_to(&holder));
        }
        winners
    }

    /// The optional unique values among these attributes, each with its key and its attribute.
    fn unique_values<'a>(
        &'a self,
        attributes: &'a [Attribute],
    ) -> impl Iterator<Item = (u64, &'a SchemaAttribute, &'a str)> {
        let rows = attributes.iter().filter_map(|attribute| {
            let row = self.writer.schema.by_name(&attribute.name).ok()?;
            (row.unique && self.writer.is_optional(&row.name)).then_some((row, &attribute.values))
        });
        rows.flat_map(|(row, values)| {
            let values = values.iter();
            values.filter_map(move |value| Some((claim_key(row, value)?, row, value.as_str())))
        })
    }

    /// Whether the source no longer has this value of an account.
    fn gives_up(
        &self,
        index: usize,
        account: &Account,
        attribute: &SchemaAttribute,
        key: u64,
        absence: &Absence,
    ) -> bool {
        if attribute.never_reused {
            return false;
        }
        let Some(row) = self.row_of[index] else {
            let owned = self.writer.owned(&account.attributes).unwrap_or_default();
            return self.is_missing(absence, index) && owned.contains(&&*attribute.name);
        };
        let (Action::Write(record) | Action::Restrict(Some(record), _)) = &self.rows[row].action
        else {
            return false;
        };
        let after = status::edited(
            &account.attributes,
            &self.writer.diff(account, record).edits,
        );
        let mut wanted = values(&after, &attribute.name).iter();
        wanted.all(|value| claim_key(attribute, value) != Some(key))
    }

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

//! Values that are removed from accounts before any record is written: those that move to another
//! user, and those that a rejected record no longer has.
//!
//! A *withdrawal* is the request that makes these edits to one account. An `index` is that of the
//! account in the snapshot of the directory.
//!
//! A *record* is a user as the source has it, and a *row* is a record after matching. An account is
//! *claimed* if an earlier run has tied it to the source. A *live* source is an LDAP server that
//! the leader syncs on a schedule. A *dynamic group* gets its members from a rule.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use quorid_api::{AccountName, Attribute, AttributeEdit, Client, HistoryOf, Read, UpdateAccount};
use quorid_directory::{
    AttributeSyntax, LOGIN_NAME, MemberRule, SOURCE_PASSWORD_TIME, Schema, SchemaAttribute,
};
use quorid_formats::{FilePosition, account::ParsedAccount};
use uuid::Uuid;

use super::{Mode, Plan, Planner, plan::Rules, planner::Action, status};
use crate::{
    Error, Result,
    accounts::reserved,
    import::{
        Import,
        difference::value_key,
        refusal::ReleasedValues,
        report::{Recorder, Report},
    },
    model::names::values,
};

/// Number of recent changes per account that are searched for the author of a value.
const HISTORY_MAX: u32 = 1000;
const SSH_KEY: &str = "ssh_public_key";

/// The changes, by the index of their account in the snapshot.
#[derive(Default)]
pub(super) struct Withdrawals {
    accounts: BTreeMap<usize, Withdrawal>,
    /// The attribute name and account id of each value that moves to another user.
    pub(super) released: ReleasedValues,
}

pub(super) struct Withdrawal {
    id: Uuid,
    name: String,
    /// Position of the user's record, if the source has one.
    position: Option<FilePosition>,
    edits: Vec<AttributeEdit>,
    /// A username that the edits give up, and that must not stay reserved.
    pub(super) username: Option<String>,
}

impl Withdrawals {
    pub(super) fn add(
        &mut self,
        planner: &Planner,
        index: usize,
        edit: AttributeEdit,
    ) -> &mut Withdrawal {
        let withdrawal = self.accounts.entry(index).or_insert_with(|| Withdrawal {
            id: planner.snapshot.entries[index].id,
            name: planner.snapshot.account(index).login_name,
            position: planner.row_of[index].map(|row| planner.rows[row].position),
            edits: Vec::new(),
            username: None,
        });
        withdrawal.edits.push(edit);
        withdrawal
    }

    /// Like [`add`](Self::add), for a value that another user gets.
    pub(super) fn release(
        &mut self,
        planner: &Planner,
        index: usize,
        edit: AttributeEdit,
    ) -> &mut Withdrawal {
        let id = planner.snapshot.entries[index].id;
        self.released
            .insert((edit.attribute.clone(), id.to_string()));
        self.add(planner, index, edit)
    }

    pub(super) fn has(&self, index: usize) -> bool {
        self.accounts.contains_key(&index)
    }
}

/// Whether this attribute can grant access other than through dynamic groups.
pub(super) fn grants_access(definition: &SchemaAttribute) -> bool {
    definition.unique
        || definition.syntax == AttributeSyntax::SshKey
        || definition.number.is_custom()
}

/// The attributes of `from` with the values that `to` does not have.
pub(super) fn lost_values<'s>(
    schema: &'s Schema,
    from: &[Attribute],
    to: &[Attribute],
) -> Vec<(&'s SchemaAttribute, Vec<String>)> {
    let attributes = from.iter().filter_map(|attribute| {
        let definition = schema.by_name(&attribute.name).ok()?;
        let kept = values(to, &attribute.name).iter();
        let kept: Vec<_> = kept.map(|value| value_key(definition, value)).collect();
        let mut lost = attribute.values.clone();
        lost.retain(|value| !kept.contains(&value_key(definition, value)));
        (!lost.is_empty()).then_some((definition, lost))
    });
    attributes.collect()
}

impl Planner {
    /// For each rejected record, removes the values that it no longer has from its account. Adds
    /// the dynamic groups that the user leaves to `dynamic_losses`.
    pub(super) fn restrict_rejected(
        &self,
        rules: &Rules,
        dynamic_losses: &mut BTreeMap<usize, BTreeSet<String>>,
        withdrawals: &mut Withdrawals,
    ) {
        // `record()` is `None` if a row's record cannot be written. The row still has it if it was
        // rejected for what it grants (`Restrict`), or has an invalid date (`Write`).
        for row in self.rows.iter().filter(|row| row.record().is_none()) {
            let (Some(index), Action::Write(record) | Action::Restrict(Some(record), _)) =
                (row.account, &row.action)
            else {
                continue;
            };
            // These losses assumed that the whole record is written, so they are computed again.
            dynamic_losses.remove(&index);
            if !self.snapshot.entries[index].is_claimed {
                continue;
            }
            let (edits, groups) = self.restriction(index, record, rules);
            for edit in edits {
                withdrawals.add(self, index, edit);
            }
            if !groups.is_empty() {
                dynamic_losses.insert(index, groups);
            }
        }
    }

    /// The part of a record that only takes access away, and the dynamic groups that its user
    /// leaves.
    fn restriction(
        &self,
        index: usize,
        record: &ParsedAccount,
        rules: &Rules,
    ) -> (Vec<AttributeEdit>, BTreeSet<String>) {
        let schema = &self.writer.schema;
        let (account, after) = self.before_and_after(index, record);
        let before = &account.attributes;
        let mut edits = Vec::new();
        // Removals of values that group rules can depend on. They are applied all or none.
        let mut rule_edits = Vec::new();
        // Whether one of those values also grants access by itself.
        let mut revokes_directly = false;
        for (definition, lost) in lost_values(schema, before, &after) {
            let edit = AttributeEdit::remove(&definition.name, lost);
            // The server learns from a new value of this time that the password has changed at the
            // source, so it is replaced instead of removed.
            if definition.number == SOURCE_PASSWORD_TIME {
                let time = values(&after, &definition.name).to_vec();
                edits.push(AttributeEdit::replace(&definition.name, time));
            } else if !self.writer.is_optional(&definition.name) {
                continue;
            } else if MemberRule::may_name(definition) {
                rule_edits.push(edit);
                revokes_directly |= grants_access(definition);
            } else if grants_access(definition) {
                edits.push(edit);
            }
        }
        let reduced = status::apply_edits(before, &rule_edits);
        let groups_left = rules.groups_left(schema, before, &reduced);
        // A rule with `not` matches a user without the value, so a removal can be a gain.
        let joins_group = !rules.groups_left(schema, &reduced, before).is_empty();
        let revokes_access = revokes_directly || !groups_left.is_empty();
        if joins_group || !revokes_access {
            return (edits, BTreeSet::new());
        }
        edits.extend(rule_edits);
        (edits, groups_left)
    }

    /// Withdraws the values that an LDAP source no longer has, from accounts that it wrote before
    /// `source_attributes` began to record which attributes are the source's.
    ///
    /// Only an account's history shows who wrote such a value. A live source appears there under
    /// its own name. A migration appears as the admin who ran it, so it withdraws nothing. For
    /// both, SSH keys of unknown origin cause a warning.
    pub(super) async fn withdraw_unrecorded(
        &mut self,
        client: &Client,
        withdrawals: &mut Withdrawals,
    ) -> Result {
        let writer = &self.writer;
        if !writer.source.mode.is_ldap() || !writer.supports_bookkeeping {
            return Ok(());
        }
        let source_actor = format!("operator source:{}", writer.source.key_prefix());
        for (row_index, row) in self.rows.iter().enumerate() {
            let (Some(index), Some(record)) = (row.account, row.record()) else {
                continue;
            };
            let account = self.snapshot.account(index);
            let is_recorded = writer.owned_names(&account.attributes).is_some();
            if is_recorded || !self.snapshot.entries[index].is_claimed {
                continue;
            }
            // The optional attributes that the account has, and the record does not.
            let mut unlisted = account.attributes;
            unlisted.retain(|other| {
                writer.is_optional(&other.name)
                    && values(&record.attributes, &other.name).is_empty()
            });
            if unlisted.is_empty() {
                continue;
            }
            // For a migration the history stays empty, so that no value has a known author.
            let mut history = Vec::new();
            if writer.source.mode == Mode::Live {
                let object = HistoryOf::Account(AccountName::meant_by(&account.id));
                let page = client.list_history(&object, HISTORY_MAX, "", Read::Linearizable);
                history = page.await?.changes;
            }
            for Attribute { name, mut values } in unlisted {
                // The actors whose changes left the attribute with this value.
                let authors = |value: &String| {
                    let changes = history.iter().filter(|change| {
                        let mut edits = change.attributes.iter();
                        edits.any(|edit| edit.attribute == name && edit.after.contains(value))
                    });
                    changes.map(|change| &change.actor).collect::<Vec<_>>()
                };
                if name == SSH_KEY && values.iter().any(|value| authors(value).is_empty()) {
                    self.warnings.insert((row_index, format!(
                        "the user has SSH keys that their entry does not have; if an earlier sync added them, clear \
                         the {SSH_KEY} attribute"
                    )));
                }
                values.retain(|value| authors(value).contains(&&source_actor));
                if !values.is_empty() {
                    withdrawals.add(self, index, AttributeEdit::remove(&name, values));
                }
            }
        }
        Ok(())
    }
}

impl Plan {
    /// Sends the withdrawals. Returns the server's first refusal.
    pub(super) async fn withdraw<R: Report>(
        &self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<Option<Error>> {
        let withdrawals: Vec<_> = self.withdrawals.accounts.values().collect();
        let results = stream::iter(0..withdrawals.len())
            .map(|withdrawal_index| self.send(&import.client, withdrawals[withdrawal_index]));
        let mut results = results.buffered(import.in_flight).enumerate();
        let mut refusal = None;
        while let Some((withdrawal_index, result)) = results.next().await {
            let withdrawal = withdrawals[withdrawal_index];
            match (result, withdrawal.position) {
                (Ok(()), Some(position)) => {
                    report.add_changed_fields(position, self.writer.fields(&withdrawal.edits))
                }
                (Ok(()), None) => {}
                (Err(error), _) if error.stops_sync() => return Err(error),
                (Err(error), _) => {
                    let context = format!("cannot remove values of `{}`", withdrawal.name);
                    refusal.get_or_insert(error.context(&context));
                }
            }
        }
        Ok(refusal)
    }

    /// Sends one withdrawal. A username that moves to another user is planned as an edit of
    /// `login_name`, which the API takes as a field of its own.
    async fn send(&self, client: &Client, withdrawal: &Withdrawal) -> Result {
        let schema = &self.writer.schema;
        let mut change = UpdateAccount::of(AccountName::Id(withdrawal.id));
        for edit in withdrawal.edits.iter().cloned() {
            if edit.attribute == schema.name(LOGIN_NAME).name {
                // A dry run cannot complete a swap of usernames, so it keeps using the old one.
                if !client.is_dry_run() {
                    change.login_name = edit.values.into_iter().next();
                }
            } else {
                change.edits.push(edit);
            }
        }
        if change.login_name.is_none() && change.edits.is_empty() {
            return Ok(());
        }
        let change = self.privileged_rules.check(client, schema, change).await?;
        client.update_account(change).await?;
        if !client.is_dry_run()
            && let Some(username) = &withdrawal.username
        {
            reserved::free(client, username).await?;
        }
        Ok(())
    }
}

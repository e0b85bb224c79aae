//! Comparison of the stored state with the in-memory model of `quorid_directory`, for tests and
//! simulations.
//!
//! Lookups in the model cannot fail, so their results are unpacked with a plain `let Ok(..)`.

use quorid_directory::{
    DirectoryHistoryReader as _, DirectorySetting, KeyQueue, MemoryState, ObjectView as _,
    StateView as _,
};
use quorid_storage::{Fault, StateTableReader as _};

use super::{deadline, keys};
use crate::{
    ReadView,
    accounts::{account_invitation, last_login},
    authentication::token,
    groups::{delegation, member, staged},
    history::{change, expirations, redaction, tombstone},
    model::index,
    provisioning::{self, checklist},
};

/// Why a comparison with the model has stopped.
enum Mismatch {
    Difference(&'static str),
    Unreadable(Fault),
}

impl From<Fault> for Mismatch {
    fn from(fault: Fault) -> Self {
        Self::Unreadable(fault)
    }
}

fn ensure(matches: bool, difference: &'static str) -> Result<(), Mismatch> {
    if !matches {
        return Err(Mismatch::Difference(difference));
    }
    Ok(())
}

impl ReadView {
    /// Describes the first difference between the stored state and the in-memory model; `None` if
    /// they are equal. If a table has another number of rows, the description is its name.
    pub fn difference(&self, model: &MemoryState) -> Result<Option<&'static str>, Fault> {
        match self.compare(model) {
            Ok(()) => Ok(None),
            Err(Mismatch::Difference(description)) => Ok(Some(description)),
            Err(Mismatch::Unreadable(fault)) => Err(fault),
        }
    }

    fn compare(&self, model: &MemoryState) -> Result<(), Mismatch> {
        // The numbers of rows come first. The later checks mostly look up what the model has, and
        // would not notice additional stored rows.
        let (accounts, groups) = self.count_accounts_and_groups()?;
        let matches = accounts + groups == model.objects().len() as u64;
        ensure(matches, "the number of objects differs")?;
        let objects = model.objects().values();
        let model_accounts = objects.filter(|object| object.kind.is_account()).count();
        let matches = accounts == model_accounts as u64;
        ensure(matches, "the number of accounts differs")?;
        let row_counts = [
            (&member::TABLE.raw, model.memberships().len()),
            (&member::GROUPS_OF, model.memberships().len()),
            (&token::TABLE.raw, model.tokens().len()),
            (&token::OF_ACCOUNT, model.tokens().len()),
            (&account_invitation::TABLE.raw, model.invitations().len()),
            (&tombstone::TABLE.raw, model.tombstones().len()),
            (&tombstone::FORMER.raw, model.all_former_memberships().len()),
            (&expirations::RESERVED.raw, model.reserved().len()),
            (&expirations::TABLE.raw, model.expiries().len()),
            (&change::MENTIONS, model.all_mentions().len()),
            (&redaction::TABLE.raw, model.deferred_redactions().len()),
            (&last_login::TABLE.raw, model.last_logins().len()),
            (&staged::MEMBERS, model.staged_member_count()),
            (&deadline::ENDS.raw, model.ends().len()),
            (&provisioning::COPIES, model.copies().len()),
            (&checklist::TABLE.raw, model.checklists().len()),
            (&delegation::NOTICES.raw, model.group_notices().len()),
        ];
        for (table, expected) in row_counts {
            let matches = self.rows().count(table)? == expected as u64;
            ensure(matches, table.name)?;
        }
        for id in model.objects().keys().chain(model.tombstones().keys()) {
            let Ok(requests) = model.membership_requests(id);
            let matches = self.membership_requests(id)? == requests;
            ensure(matches, "the membership requests differ")?;
        }
        ensure(self.schema() == model.schema(), "the schema differs")?;
        let Ok(next) = model.next_number();
        let matches = self.next_number()? == next;
        ensure(matches, "the POSIX ID counter differs")?;
        for setting in DirectorySetting::ALL {
            let Ok(value) = model.setting(setting);
            ensure(self.setting(setting)? == value, "a setting differs")?;
        }
        let matches = self.revoked()? == *model.revoked();
        ensure(matches, "the revoked certificates differ")?;
        for (account, invitation) in model.invitations() {
            let matches = self.invitation(account)?.as_ref() == Some(invitation);
            ensure(matches, "an invitation differs")?;
        }
        let Ok(deadlines) = model.deadlines(usize::MAX);
        let matches = self.deadlines(usize::MAX)? == deadlines;
        ensure(matches, "the deadlines differ")?;
        let targets = self.provisioning_targets()?;
        let matches = targets.iter().eq(model.provisioning_targets());
        ensure(matches, "the receivers differ")?;
        for ((since, item), copy) in model.copies() {
            let matches = self.copies_of(*since, &item.object)?.get(item) == Some(copy);
            let difference = "the record of an object provisioned to a SCIM target differs";
            ensure(matches, difference)?;
        }
        for (id, token) in model.tokens() {
            let matches = self.token(id)?.as_ref() == Some(token);
            ensure(matches, "a token differs")?;
            let Ok(tokens) = model.tokens_at(&token.account, token.app());
            let matches = self.tokens_at(&token.account, token.app())? == tokens;
            ensure(matches, "the tokens for an app differ")?;
        }
        for (account, checklist) in model.checklists() {
            let matches = self.checklist(account)?.as_ref() == Some(checklist);
            ensure(matches, "a checklist differs")?;
        }
        for (account, day) in model.last_logins() {
            let matches = self.last_login(account)? == Some(*day);
            ensure(matches, "a last login differs")?;
        }
        let Ok(sso) = model.sso_configuration();
        let Ok(epoch) = model.login_epoch();
        let matches = self.sso_configuration()? == sso && self.login_epoch()? == epoch;
        ensure(matches, "the single sign-on configuration differs")?;
        let logouts = self.backchannel_logouts(None, usize::MAX)?;
        let matches = logouts.iter().eq(model.backchannel_logouts());
        ensure(matches, "the back-channel logout notifications differ")?;
        let assertions = crate::apps::assertion::list(self.rows(), None, usize::MAX)?;
        let matches = assertions.iter().eq(model.assertions());
        ensure(matches, "the used assertions differ")?;
        let Ok(notifications) = model.notifications();
        let matches = self.notifications()? == notifications;
        ensure(matches, "the state of notifications differs")?;
        let Ok(level) = model.level();
        ensure(self.level()? == level, "the feature level differs")?;
        let Ok(changes) = model.staged_changes();
        let matches = self.staged_changes()? == changes;
        ensure(matches, "the staged changes differ")?;
        for change in changes {
            let Ok(members) = model.staged_members(change.id, usize::MAX);
            let matches = self.staged_members(change.id, usize::MAX)? == members;
            ensure(matches, "the members of a staged change differ")?;
        }
        let memberships = model.current_memberships();
        for (id, object) in model.objects() {
            let matches = self.object(id)?.as_ref() == Some(object);
            ensure(matches, "an object differs")?;
            let Ok(groups) = model.groups_of(id);
            let matches = self.groups_of(id)? == groups;
            ensure(matches, "the groups of an object differ")?;
            let members = self.members_step(id, None, usize::MAX)?.members;
            let expected = memberships.iter().filter(|row| row.group == *id);
            let matches = members.iter().eq(expected);
            ensure(matches, "the members of a group differ")?;
            let matches = self.verifier(id)?.as_ref() == model.verifiers().get(id);
            ensure(matches, "a password hash differs")?;
        }
        let mut indexed = 0;
        for (id, object) in model.objects() {
            for key in object.index_keys(model.schema()) {
                indexed += 1;
                let matches = self.indexed(&key)?.contains(id);
                ensure(matches, "an object is missing from the index")?;
            }
        }
        let matches = self.rows().count(&index::TABLE)? == indexed;
        ensure(matches, "the number of index rows differs")?;
        for (key, id) in model.unique() {
            let matches = self.unique_value_owner(key)? == Some(*id);
            ensure(matches, "the holder of a unique value differs")?;
        }
        self.compare_deleted(model)?;
        for (request, outcome) in model.outcomes() {
            let matches = self.outcome(request)?.as_ref() == Some(outcome);
            ensure(matches, "an outcome differs")?;
        }
        for queue in [KeyQueue::Privileged, KeyQueue::Ordinary] {
            let stored = keys::table(queue).all(self.rows())?;
            let expected = model.queued_keys(queue).map(|key| key.request);
            ensure(expected.eq(stored), "the queued idempotency keys differ")?;
        }
        self.compare_history(model)
    }

    fn compare_deleted(&self, model: &MemoryState) -> Result<(), Mismatch> {
        let Ok(suspended) = model.suspended_groups();
        let matches = self.suspended_groups()? == suspended;
        ensure(matches, "the groups with suspended memberships differ")?;
        for (id, tombstone) in model.tombstones() {
            let matches = self.tombstone(id)?.as_ref() == Some(tombstone);
            ensure(matches, "a deleted object differs")?;
            let Ok(former) = model.former_memberships(id);
            let matches = self.former_memberships(id)? == former;
            ensure(matches, "the former groups of a deleted object differ")?;
        }
        for (reserved, until) in model.reserved() {
            let matches = self.reserved_until(reserved)? == Some(*until);
            ensure(matches, "the expiry time of a reservation differs")?;
        }
        let expirations = self.next_expirations(usize::MAX)?;
        let matches = expirations.iter().eq(model.expiries());
        let difference = "the expiry times of tombstones and reservations differ";
        ensure(matches, difference)?;
        Ok(())
    }

    fn compare_history(&self, model: &MemoryState) -> Result<(), Mismatch> {
        let Ok(bytes) = model.changes_bytes();
        let matches = self.count_changes()? == (model.changes().len() as u64, bytes);
        ensure(matches, "the number or the size of the changes differs")?;
        let matches = self.changes_floor()? == model.changes_floor();
        let difference = "the revision up to which changes were deleted differs";
        ensure(matches, difference)?;
        for (revision, record) in model.changes() {
            // `recorded` applies deferred redactions, so the stored record is compared as well.
            let Ok(redacted) = model.recorded(*revision);
            let stored = change::TABLE.get(self.rows(), revision)?;
            let matches = self.recorded(*revision)? == redacted && stored.as_ref() == Some(record);
            ensure(matches, "a change differs")?;
        }
        for (id, revision) in model.all_mentions() {
            let before = Some(quorid_directory::Revision(revision.0 + 1));
            let matches = self.mentions(id, before, 1)? == [*revision];
            ensure(matches, "a mention is missing")?;
        }
        Ok(())
    }
}

//! Comparison of the stored state with the in-memory model of `quorid_directory`, for tests and
//! simulations.

use quorid_directory::{
    DirectoryHistoryReader as _, DirectorySetting, MemoryState, ObjectView as _, StateView as _,
};
use quorid_storage::{Fault, StateTableReader as _};

use super::deadline;
use crate::{
    ReadView,
    accounts::{account_invitation, last_login},
    authentication::token,
    groups::{member, staged},
    history::{change, expirations, redaction, tombstone},
    model::index,
    provisioning::{self, checklist},
};

impl ReadView {
    /// Describes the first difference between the stored state and the in-memory model; `None` if
    /// they are equal. If a table has another number of rows, the description is its name.
    pub fn difference(&self, model: &MemoryState) -> Result<Option<&'static str>, Fault> {
        let (accounts, groups) = self.count_accounts_and_groups()?;
        if accounts + groups != model.objects().len() as u64 {
            return Ok(Some("the number of objects differs"));
        }
        if accounts
            != model
                .objects()
                .values()
                .filter(|object| object.kind.is_account())
                .count() as u64
        {
            return Ok(Some("the number of accounts differs"));
        }
        let row_counts = [
            (&member::TABLE, model.memberships().len()),
            (&member::GROUPS_OF, model.memberships().len()),
            (&token::TABLE, model.tokens().len()),
            (&token::OF_ACCOUNT, model.tokens().len()),
            (&account_invitation::TABLE, model.invitations().len()),
            (&tombstone::TABLE, model.tombstones().len()),
            (&tombstone::FORMER, model.all_former().len()),
            (&expirations::RESERVED, model.reserved().len()),
            (&expirations::TABLE, model.all_due().len()),
            (&change::MENTIONS, model.all_mentions().len()),
            (&redaction::TABLE, model.deferred_redactions().len()),
            (&last_login::TABLE, model.last_logins().len()),
            (&staged::MEMBERS, model.staged_member_count()),
            (&deadline::ENDS, model.ends().len()),
            (&provisioning::COPIES, model.copies().len()),
            (&checklist::TABLE, model.checklists().len()),
            (
                &crate::groups::delegation::NOTICES,
                model.group_notices().len(),
            ),
        ];
        for (table, expected) in row_counts {
            if self.rows().count(table)? != expected as u64 {
                return Ok(Some(table.name));
            }
        }
        for id in model.objects().keys().chain(model.tombstones().keys()) {
            let Ok(requests) = model.membership_requests(id);
            if self.membership_requests(id)? != requests {
                return Ok(Some("the membership requests differ"));
            }
        }
        if self.schema() != model.schema() {
            return Ok(Some("the schema differs"));
        }
        let Ok(next) = model.next_number();
        if self.next_number()? != next {
            return Ok(Some("the POSIX ID counter differs"));
        }
        for setting in DirectorySetting::ALL {
            let Ok(value) = model.setting(setting);
            if self.setting(setting)? != value {
                return Ok(Some("a setting differs"));
            }
        }
        if self.revoked()? != *model.revoked() {
            return Ok(Some("the revoked certificates differ"));
        }
        for (account, invitation) in model.invitations() {
            if self.invitation(account)?.as_ref() != Some(invitation) {
                return Ok(Some("an invitation differs"));
            }
        }
        let Ok(deadlines) = model.deadlines(usize::MAX);
        if self.deadlines(usize::MAX)? != deadlines {
            return Ok(Some("the deadlines differ"));
        }
        if !self
            .provisioning_targets()?
            .iter()
            .eq(model.provisioning_targets())
        {
            return Ok(Some("the receivers differ"));
        }
        for ((since, item), copy) in model.copies() {
            if self.copies_of(*since, &item.object)?.get(item) != Some(copy) {
                return Ok(Some(
                    "the record of an object provisioned to a SCIM target differs",
                ));
            }
        }
        for (id, token) in model.tokens() {
            if self.token(id)?.as_ref() != Some(token) {
                return Ok(Some("a token differs"));
            }
            if Ok(self.tokens_at(&token.account, token.app())?)
                != model.tokens_at(&token.account, token.app())
            {
                return Ok(Some("the tokens for an app differ"));
            }
        }
        for (account, checklist) in model.checklists() {
            if self.checklist(account)?.as_ref() != Some(checklist) {
                return Ok(Some("a checklist differs"));
            }
        }
        for (account, day) in model.last_logins() {
            if self.last_login(account)? != Some(*day) {
                return Ok(Some("a last login differs"));
            }
        }
        let Ok(sso) = model.sso_configuration();
        let Ok(epoch) = model.login_epoch();
        if self.sso_configuration()? != sso || self.login_epoch()? != epoch {
            return Ok(Some("the single sign-on configuration differs"));
        }
        if !self
            .backchannel_logouts(None, usize::MAX)?
            .iter()
            .eq(model.backchannel_logouts())
        {
            return Ok(Some("the back-channel logout notifications differ"));
        }
        let assertions = crate::apps::assertion::list(self.rows(), None, usize::MAX)?;
        if !assertions.iter().eq(model.assertions()) {
            return Ok(Some("the used assertions differ"));
        }
        let Ok(level) = model.level();
        if self.level()? != level {
            return Ok(Some("the feature level differs"));
        }
        let Ok(changes) = model.staged_changes();
        if self.staged_changes()? != changes {
            return Ok(Some("the staged changes differ"));
        }
        for change in changes {
            let Ok(members) = model.staged_members(change.id, usize::MAX);
            if self.staged_members(change.id, usize::MAX)? != members {
                return Ok(Some("the members of a staged change differ"));
            }
        }
        let memberships = model.current_memberships();
        for (id, object) in model.objects() {
            if self.object(id)?.as_ref() != Some(object) {
                return Ok(Some("an object differs"));
            }
            let Ok(groups) = model.groups_of(id);
            if self.groups_of(id)? != groups {
                return Ok(Some("the groups of an object differ"));
            }
            let members = self.members_step(id, None, usize::MAX)?.members;
            if !members.iter().eq(memberships
                .iter()
                .filter(|membership| membership.group == *id))
            {
                return Ok(Some("the members of a group differ"));
            }
            if self.verifier(id)?.as_ref() != model.verifiers().get(id) {
                return Ok(Some("a password hash differs"));
            }
        }
        let mut indexed = 0;
        for (id, object) in model.objects() {
            for key in object.index_keys(model.schema()) {
                indexed += 1;
                if !self.indexed(&key)?.contains(id) {
                    return Ok(Some("an object is missing from the index"));
                }
            }
        }
        if self.rows().count(&index::TABLE)? != indexed {
            return Ok(Some("the number of index rows differs"));
        }
        for (key, id) in model.unique() {
            if self.unique_value_owner(key)? != Some(*id) {
                return Ok(Some("the holder of a unique value differs"));
            }
        }
        if let Some(difference) = self.difference_of_deleted(model)? {
            return Ok(Some(difference));
        }
        for (request, outcome) in model.outcomes() {
            if self.outcome(request)?.as_ref() != Some(outcome) {
                return Ok(Some("an outcome differs"));
            }
        }
        self.difference_of_history(model)
    }

    fn difference_of_deleted(&self, model: &MemoryState) -> Result<Option<&'static str>, Fault> {
        let Ok(suspended) = model.suspended_groups();
        if self.suspended_groups()? != suspended {
            return Ok(Some("the groups with suspended memberships differ"));
        }
        for (id, tombstone) in model.tombstones() {
            if self.tombstone(id)?.as_ref() != Some(tombstone) {
                return Ok(Some("a deleted object differs"));
            }
            let Ok(former) = model.former_memberships(id);
            if self.former_memberships(id)? != former {
                return Ok(Some("the former groups of a deleted object differ"));
            }
        }
        for (reserved, until) in model.reserved() {
            if self.reserved_until(reserved)? != Some(*until) {
                return Ok(Some("the expiry time of a reservation differs"));
            }
        }
        let expirations = self.next_expirations(usize::MAX)?;
        if !expirations.iter().eq(model.all_due()) {
            return Ok(Some(
                "the expiry times of tombstones and reservations differ",
            ));
        }
        Ok(None)
    }

    fn difference_of_history(&self, model: &MemoryState) -> Result<Option<&'static str>, Fault> {
        let Ok(bytes) = model.changes_bytes();
        if self.count_changes()? != (model.changes().len() as u64, bytes) {
            return Ok(Some("the number or the size of the changes differs"));
        }
        if self.changes_floor()? != model.changes_floor() {
            return Ok(Some(
                "the revision up to which changes were deleted differs",
            ));
        }
        for (revision, record) in model.changes() {
            let Ok(shown) = model.recorded(*revision);
            let stored = change::find(self.rows(), *revision)?;
            if self.recorded(*revision)? != shown || stored.as_ref() != Some(record) {
                return Ok(Some("a change differs"));
            }
        }
        for (id, revision) in model.all_mentions() {
            let before = Some(quorid_directory::Revision(revision.0 + 1));
            if self.mentions(id, before, 1)? != [*revision] {
                return Ok(Some("a mention is missing"));
            }
        }
        Ok(None)
    }
}

//! Lookups of objects and of their history, which are the same in a read view and in a write batch.

use quorid_directory::{
    AccountToken, CLAIMED_ATTRIBUTES, DirectoryHistoryReader, DirectoryObject, DirectorySetting,
    FeatureLevel, GroupMembership, HistoryRecord, ObjectId, ObjectKind, ObjectView, Revision,
    Schema, SearchKey, Time, TokenId, Tombstone, UniqueValueKey,
};
use quorid_storage::{Fault, StateTableReader as _};

use super::single_values;
use crate::{
    ReadView, StateWriteBatch,
    accounts::last_login,
    authentication::token,
    groups::member,
    history::{change, tombstone},
    model::{index, object, unique},
};

/// Implements each listed method by the function or table method after `=`, which gets the rows of
/// the state and the method's arguments.
macro_rules! table_lookups {
    ($($method:ident($($name:ident: $type:ty),*) -> $result:ty = $($path:ident)::+ $(.$call:ident)?;)*) => {$(
        fn $method(&self, $($name: $type),*) -> Result<$result, Fault> {
            $($path)::+ $(.$call)? (self.rows(), $($name),*)
        }
    )*};
}
pub(crate) use table_lookups;

/// Implements `ObjectView` and `DirectoryHistoryReader` for a type that has a field `schema` and
/// the methods `rows`, `level` and `direct_groups`.
macro_rules! implement_readers {
    ($Type:ty) => {
        impl ObjectView for $Type {
            type Error = Fault;

            fn schema(&self) -> &Schema {
                &self.schema
            }

            fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
                self.direct_groups(member)
            }

            fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
                member::of_kind(self.rows(), group, ObjectKind::Group, usize::MAX)
            }

            fn checklist_line(
                &self,
                account: &ObjectId,
                app: &ObjectId,
            ) -> Result<Option<quorid_directory::provisioning::Line>, Fault> {
                let checklist = $crate::provisioning::checklist::TABLE.get(self.rows(), account)?;
                Ok(checklist.and_then(|checklist| checklist.line(app).cloned()))
            }

            fn level(&self) -> Result<FeatureLevel, Fault> {
                Self::level(self)
            }

            fn has_sso(&self) -> Result<bool, Fault> {
                Ok(crate::apps::sso::version(self.rows())?.is_some())
            }

            fn login_epoch(&self) -> Result<Revision, Fault> {
                Ok(Revision(self.rows().number(single_values::LOGIN_EPOCH)?))
            }

            table_lookups! {
                object(id: &ObjectId) -> Option<DirectoryObject> = object::find;
                unique_value_owner(key: &UniqueValueKey) -> Option<ObjectId> = unique::TABLE.get;
                tombstone(id: &ObjectId) -> Option<Tombstone> = tombstone::TABLE.get;
                former_memberships(deleted_id: &ObjectId) -> Vec<GroupMembership> = tombstone::former;
                indexed(key: &SearchKey) -> Vec<ObjectId> = index::all;
                stored_setting(setting: DirectorySetting) -> Option<u64> = single_values::setting;
                last_login(account: &ObjectId) -> Option<Time> = last_login::TABLE.get;
                token(id: &TokenId) -> Option<AccountToken> = token::TABLE.get;
            }
        }

        impl DirectoryHistoryReader for $Type {
            fn recorded(&self, revision: Revision) -> Result<Option<HistoryRecord>, Fault> {
                let stored = change::TABLE.get(self.rows(), &revision)?;
                let redacted = stored
                    .map(|record| $crate::history::redaction::apply_deferred(self.rows(), record));
                redacted.transpose()
            }

            table_lookups! {
                mentions(id: &ObjectId, before: Option<Revision>, limit: usize) -> Vec<Revision>
                    = change::mentions;
            }
        }
    };
}

implement_readers!(ReadView);
implement_readers!(StateWriteBatch<'_, '_>);

/// Uncached group lookups. A batch changes groups, so it cannot use a view's group cache.
impl StateWriteBatch<'_, '_> {
    fn direct_groups(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
        member::groups_of(self.rows(), member)
    }

    /// The values of each of the [`CLAIMED_ATTRIBUTES`], the attributes of a group that can appear
    /// in token claims. All are empty if the group does not exist.
    pub(super) fn group_texts(&self, group: &ObjectId) -> Result<[Vec<String>; 4], Fault> {
        let texts = object::texts_of(self.rows(), group, CLAIMED_ATTRIBUTES)?;
        Ok(texts.unwrap_or_default())
    }
}

/// The methods of `StateView` that only read tables, for a type with the methods `rows` and
/// `group_texts`. The other methods differ, because a write batch has caches for them. The caller
/// imports the types and modules that are named here.
macro_rules! uncached_lookups {
    () => {
        fn staged_members(
            &self,
            change: StagedChangeId,
            limit: usize,
        ) -> Result<Vec<GroupMemberChange>, Fault> {
            staged::members(self.rows(), change, None, limit)
        }

        fn has_membership_ends(&self) -> Result<bool, Fault> {
            Ok(self.rows().count(&$crate::engine::deadline::ENDS.raw)? > 0)
        }

        fn claimed_texts(&self, group: &ObjectId) -> Result<[Vec<String>; 4], Fault> {
            self.group_texts(group)
        }

        fn first_copies(&self, since: Revision, limit: usize) -> Result<Vec<Item>, Fault> {
            $crate::provisioning::items(self.rows(), since, None, limit)
        }

        fn has_unique_prefix(&self, prefix: &UniqueValueKey) -> Result<bool, Fault> {
            Ok(!$crate::model::unique::holders_with_prefix(self.rows(), prefix, 1)?.is_empty())
        }

        fn assertions_after(
            &self,
            id: &TokenId,
            limit: usize,
        ) -> Result<Vec<quorid_directory::Assertion>, Fault> {
            $crate::apps::assertion::list(self.rows(), Some(id), limit)
        }

        fn timed_requests_floor(&self) -> Result<Time, Fault> {
            Ok(Time(self.rows().number(TIMED_REQUESTS_FLOOR)?))
        }

        $crate::engine::lookups::table_lookups! {
            stored_change(revision: Revision) -> Option<quorid_directory::ChangeRecord>
                = change::object_record;
            suspended_groups() -> Vec<ObjectId> = member::suspended_groups;
            first_deferred_redaction() -> Option<(ObjectId, Revision)>
                = $crate::history::redaction::first;
            staged_changes() -> Vec<StagedChange> = staged::TABLE.all;
            staged_member(change: StagedChangeId, kind: ObjectKind, member: &ObjectId)
                -> Option<GroupMemberChange> = staged::member;
            is_member(membership: &GroupMembership) -> bool = member::TABLE.contains;
            members(group: &ObjectId, kind: ObjectKind, limit: usize) -> Vec<ObjectId>
                = member::of_kind;
            membership_end(group: &ObjectId, member: &ObjectId) -> Option<Time>
                = $crate::engine::deadline::end;
            stored_origins(group: &ObjectId, member: &ObjectId) -> Vec<quorid_directory::Origin>
                = $crate::groups::origins::find;
            deadlines(limit: usize) -> Vec<quorid_directory::Deadline>
                = $crate::engine::deadline::first;
            account_ids() -> Vec<ObjectId> = $crate::model::object::account_ids;
            objects_after(id: &ObjectId, limit: usize) -> Vec<quorid_directory::DirectoryObject>
                = $crate::model::object::TABLE.values_after;
            provisioning_target(id: &TargetId) -> Option<ProvisioningTarget> = $crate::provisioning::TABLE.get;
            membership_requests(id: &ObjectId) -> Vec<quorid_directory::delegation::Request>
                = $crate::groups::delegation::requests;
            checklist(account: &ObjectId) -> Option<quorid_directory::provisioning::Checklist>
                = $crate::provisioning::checklist::TABLE.get;
            copies_of(since: Revision, object: &ObjectId) -> BTreeMap<Item, RemoteCopy>
                = $crate::provisioning::copies_of;
            verifier(id: &ObjectId) -> Option<StoredHash> = verifier::TABLE.get;
            tokens_of(account: &ObjectId) -> Vec<AccountToken> = token::of_account;
            tokens_at(account: &ObjectId, app: Option<&ObjectId>) -> Vec<AccountToken>
                = $crate::authentication::tokens_by_app::find;
            tokens_after(id: &TokenId, limit: usize) -> Vec<AccountToken> = token::TABLE.values_after;
            sweep_cursor() -> Option<quorid_directory::SweepCursor>
                = $crate::engine::single_values::sweep_cursor;
            invitation(account: &ObjectId) -> Option<quorid_directory::AccountInvitation>
                = $crate::accounts::account_invitation::TABLE.get;
            reserved_until(reserved: &UsernameReservation) -> Option<Time>
                = expirations::RESERVED.get;
            reserved_of(owner: &ObjectId) -> Vec<(UniqueValueKey, Time)> = expirations::reserved_of;
            revoked_until(holder: &HolderName) -> Option<Time> = revocation::TABLE.get;
            source(name: &str) -> Option<quorid_directory::SyncSource> = $crate::sources::TABLE.get;
            sources() -> Vec<quorid_directory::SyncSource> = $crate::sources::TABLE.all;
            certificates() -> quorid_directory::Certificates = $crate::site::certificates;
            notifications() -> quorid_directory::notifications::State = $crate::notifications::get;
            sso_configuration() -> Option<SsoConfiguration> = sso::configuration;
            backchannel_logout(session: &TokenId, app: &ObjectId)
                -> Option<quorid_directory::BackchannelLogout> = sso::find_notice;
            assertion(id: &TokenId) -> Option<quorid_directory::Assertion>
                = $crate::apps::assertion::find;
            outcome(request: &RequestId) -> Option<CommandOutcome> = outcome::find;
            key_count(queue: quorid_directory::KeyQueue) -> u64 = $crate::engine::keys::count;
            oldest_key(queue: quorid_directory::KeyQueue) -> Option<quorid_directory::QueuedKey>
                = $crate::engine::keys::oldest;
            oldest_timed_outcomes(limit: usize) -> Vec<RequestId> = outcome::oldest_timed;
        }
    };
}
pub(crate) use uncached_lookups;

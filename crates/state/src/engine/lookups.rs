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

/// Implements the readers for a type that has a field `schema` and the methods `rows`, `level` and `direct_groups`.
macro_rules! implement_readers {
    ($Type:ty) => {
        impl ObjectView for $Type {
            type Error = Fault;

            fn schema(&self) -> &Schema {
                &self.schema
            }

            fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, Fault> {
                object::find(self.rows(), id)
            }

            fn unique_value_owner(&self, key: &UniqueValueKey) -> Result<Option<ObjectId>, Fault> {
                unique::find(self.rows(), key)
            }

            fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
                self.direct_groups(member)
            }

            fn tombstone(&self, id: &ObjectId) -> Result<Option<Tombstone>, Fault> {
                tombstone::find(self.rows(), id)
            }

            fn former_memberships(&self, gone: &ObjectId) -> Result<Vec<GroupMembership>, Fault> {
                tombstone::former(self.rows(), gone)
            }

            fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
                member::of_kind(self.rows(), group, ObjectKind::Group, usize::MAX)
            }

            fn indexed(&self, key: &SearchKey) -> Result<Vec<ObjectId>, Fault> {
                index::all(self.rows(), key)
            }

            fn checklist_line(
                &self,
                account: &ObjectId,
                app: &ObjectId,
            ) -> Result<Option<quorid_directory::provisioning::Line>, Fault> {
                let checklist = $crate::provisioning::checklist::find(self.rows(), account)?;
                Ok(checklist.and_then(|checklist| checklist.line(app).cloned()))
            }

            fn stored_setting(&self, setting: DirectorySetting) -> Result<Option<u64>, Fault> {
                single_values::setting(self.rows(), setting)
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

            fn last_login(&self, account: &ObjectId) -> Result<Option<Time>, Fault> {
                last_login::find(self.rows(), account)
            }

            fn token(&self, id: &TokenId) -> Result<Option<AccountToken>, Fault> {
                token::find(self.rows(), id)
            }
        }

        impl DirectoryHistoryReader for $Type {
            fn recorded(&self, revision: Revision) -> Result<Option<HistoryRecord>, Fault> {
                let stored = change::find(self.rows(), revision)?;
                let shown = stored.map(|it| $crate::history::redaction::shown(self.rows(), it));
                shown.transpose()
            }

            fn mentions(
                &self,
                id: &ObjectId,
                before: Option<Revision>,
                limit: usize,
            ) -> Result<Vec<Revision>, Fault> {
                change::mentions(self.rows(), id, before, limit)
            }
        }
    };
}

implement_readers!(ReadView);
implement_readers!(StateWriteBatch<'_, '_>);

/// A batch changes groups, so it cannot use the cache that a view has for these.
impl StateWriteBatch<'_, '_> {
    fn direct_groups(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
        member::groups_of(self.rows(), member)
    }

    pub(super) fn group_texts(&self, group: &ObjectId) -> Result<[Vec<String>; 4], Fault> {
        let texts = object::texts_of(self.rows(), group, CLAIMED_ATTRIBUTES)?;
        Ok(texts.unwrap_or_default())
    }
}

/// The methods of `StateView` that only read tables, for a type with the methods `rows` and `group_texts`. The other methods
/// differ, because a write batch has caches for them. The caller imports the types and modules that are named here.
macro_rules! uncached_lookups {
    () => {
        fn suspended_groups(&self) -> Result<Vec<ObjectId>, Fault> {
            member::suspended_groups(self.rows())
        }

        fn first_deferred_redaction(&self) -> Result<Option<(ObjectId, Revision)>, Fault> {
            $crate::history::redaction::first(self.rows())
        }

        fn stored_change(
            &self,
            revision: Revision,
        ) -> Result<Option<quorid_directory::ChangeRecord>, Fault> {
            Ok(change::find(self.rows(), revision)?.and_then(|it| it.into_object()))
        }

        fn staged_changes(&self) -> Result<Vec<StagedChange>, Fault> {
            staged::all(self.rows())
        }

        fn staged_member(
            &self,
            change: StagedChangeId,
            kind: ObjectKind,
            member: &ObjectId,
        ) -> Result<Option<GroupMemberChange>, Fault> {
            staged::member(self.rows(), change, kind, member)
        }

        fn staged_members(
            &self,
            change: StagedChangeId,
            limit: usize,
        ) -> Result<Vec<GroupMemberChange>, Fault> {
            staged::members(self.rows(), change, None, limit)
        }

        fn is_member(&self, membership: &GroupMembership) -> Result<bool, Fault> {
            member::is_member(self.rows(), membership)
        }

        fn members(
            &self,
            group: &ObjectId,
            kind: ObjectKind,
            limit: usize,
        ) -> Result<Vec<ObjectId>, Fault> {
            member::of_kind(self.rows(), group, kind, limit)
        }

        fn membership_end(
            &self,
            group: &ObjectId,
            member: &ObjectId,
        ) -> Result<Option<Time>, Fault> {
            $crate::engine::deadline::end(self.rows(), group, member)
        }

        fn stored_origins(
            &self,
            group: &ObjectId,
            member: &ObjectId,
        ) -> Result<Vec<quorid_directory::Origin>, Fault> {
            $crate::groups::origins::find(self.rows(), group, member)
        }

        fn has_membership_ends(&self) -> Result<bool, Fault> {
            Ok(self.rows().count(&$crate::engine::deadline::ENDS)? > 0)
        }

        fn claimed_texts(&self, group: &ObjectId) -> Result<[Vec<String>; 4], Fault> {
            self.group_texts(group)
        }

        fn deadlines(&self, limit: usize) -> Result<Vec<quorid_directory::Deadline>, Fault> {
            $crate::engine::deadline::first(self.rows(), limit)
        }

        fn account_ids(&self) -> Result<Vec<ObjectId>, Fault> {
            $crate::model::object::account_ids(self.rows())
        }

        fn objects_after(
            &self,
            id: &ObjectId,
            limit: usize,
        ) -> Result<Vec<quorid_directory::DirectoryObject>, Fault> {
            $crate::model::object::after(self.rows(), id, limit)
        }

        fn receiver(&self, id: &ReceiverId) -> Result<Option<Receiver>, Fault> {
            $crate::provisioning::receiver(self.rows(), id)
        }

        fn membership_requests(
            &self,
            id: &ObjectId,
        ) -> Result<Vec<quorid_directory::delegation::Request>, Fault> {
            $crate::groups::delegation::requests(self.rows(), id)
        }

        fn checklist(
            &self,
            account: &ObjectId,
        ) -> Result<Option<quorid_directory::provisioning::Checklist>, Fault> {
            $crate::provisioning::checklist::find(self.rows(), account)
        }

        fn copies_of(
            &self,
            since: Revision,
            object: &ObjectId,
        ) -> Result<BTreeMap<Item, RemoteCopy>, Fault> {
            $crate::provisioning::copies_of(self.rows(), since, object)
        }

        fn first_copies(&self, since: Revision, limit: usize) -> Result<Vec<Item>, Fault> {
            $crate::provisioning::items(self.rows(), since, None, limit)
        }

        fn verifier(&self, id: &ObjectId) -> Result<Option<StoredHash>, Fault> {
            verifier::find(self.rows(), id)
        }

        fn tokens_of(&self, account: &ObjectId) -> Result<Vec<AccountToken>, Fault> {
            token::of_account(self.rows(), account)
        }

        fn tokens_at(
            &self,
            account: &ObjectId,
            app: Option<&ObjectId>,
        ) -> Result<Vec<AccountToken>, Fault> {
            $crate::authentication::tokens_by_app::find(self.rows(), account, app)
        }

        fn tokens_after(&self, id: &TokenId, limit: usize) -> Result<Vec<AccountToken>, Fault> {
            token::after(self.rows(), id, limit)
        }

        fn sweep_cursor(&self) -> Result<Option<quorid_directory::SweepCursor>, Fault> {
            $crate::engine::single_values::sweep_cursor(self.rows())
        }

        fn invitation(
            &self,
            account: &ObjectId,
        ) -> Result<Option<quorid_directory::AccountInvitation>, Fault> {
            $crate::accounts::account_invitation::find(self.rows(), account)
        }

        fn has_unique_prefix(&self, prefix: &UniqueValueKey) -> Result<bool, Fault> {
            Ok(!$crate::model::unique::holders_with_prefix(self.rows(), prefix, 1)?.is_empty())
        }

        fn reserved_until(&self, reserved: &LoginNameReservation) -> Result<Option<Time>, Fault> {
            expirations::reserved_until(self.rows(), reserved)
        }

        fn reserved_of(&self, owner: &ObjectId) -> Result<Vec<(UniqueValueKey, Time)>, Fault> {
            expirations::reserved_of(self.rows(), owner)
        }

        fn revoked_until(&self, holder: &HolderName) -> Result<Option<Time>, Fault> {
            revocation::until(self.rows(), holder)
        }

        fn source(&self, name: &str) -> Result<Option<quorid_directory::SyncSource>, Fault> {
            $crate::sources::find(self.rows(), name)
        }

        fn sources(&self) -> Result<Vec<quorid_directory::SyncSource>, Fault> {
            $crate::sources::all(self.rows())
        }

        fn certificates(&self) -> Result<quorid_directory::Certificates, Fault> {
            $crate::site::certificates(self.rows())
        }

        fn sso_configuration(&self) -> Result<Option<SsoConfiguration>, Fault> {
            sso::configuration(self.rows())
        }

        fn logout_notice(
            &self,
            session: &TokenId,
            app: &ObjectId,
        ) -> Result<Option<quorid_directory::LogoutNotice>, Fault> {
            sso::find_notice(self.rows(), session, app)
        }

        fn assertion(&self, id: &TokenId) -> Result<Option<quorid_directory::Assertion>, Fault> {
            $crate::apps::assertion::find(self.rows(), id)
        }

        fn assertions_after(
            &self,
            id: &TokenId,
            limit: usize,
        ) -> Result<Vec<quorid_directory::Assertion>, Fault> {
            $crate::apps::assertion::list(self.rows(), Some(id), limit)
        }

        fn outcome(&self, request: &RequestId) -> Result<Option<CommandOutcome>, Fault> {
            outcome::find(self.rows(), request)
        }

        fn oldest_timed_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Fault> {
            outcome::oldest_timed(self.rows(), limit)
        }

        fn timed_requests_floor(&self) -> Result<Time, Fault> {
            Ok(Time(self.rows().number(TIMED_REQUESTS_FLOOR)?))
        }
    };
}
pub(crate) use uncached_lookups;

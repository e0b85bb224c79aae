//! Traits for read access to the directory's state, which the rules need.
//!
//! Three terms recur. The memberships of a deleted large group are *suspended*: stored, but without
//! effect. A *staged* change collects more members than one command can carry, and takes effect
//! when it is committed. A *copy* is the known state of a user, group or membership at a SCIM
//! target.

use std::collections::BTreeMap;

use crate::{
    accounts::account_invitation::AccountInvitation,
    apps::{
        assertion::Assertion,
        grant::SweepCursor,
        sso::{BackchannelLogout, SsoConfiguration},
    },
    authentication::{
        revocation::HolderName,
        token::{AccountToken, TokenId},
    },
    engine::{deadline::Deadline, event::CommandOutcome, level::FeatureLevel},
    groups::{
        delegation::Request,
        members::GroupMembership,
        rule_set::RuleSet,
        staged::{StagedChange, StagedChangeId},
    },
    history::{
        change_record::{ChangeRecord, GroupMemberChange},
        deleted::{Expiry, Tombstone, UsernameReservation},
        keys::{KeyQueue, QueuedKey},
        versions::DirectoryHistoryReader,
    },
    model::{
        Revision, StoredHash, Time,
        id::{ObjectId, RequestId},
        object::{DirectoryObject, ObjectKind, SearchKey, UniqueValueKey},
        schema::{AttributeNumber, GRANTS, GROUP_NAME, GROUP_PATH, SHARED_ROLE, Schema},
    },
    provisioning::{Checklist, Item, Line, ProvisioningTarget, RemoteCopy, TargetId},
    site::settings::DirectorySetting,
};

/// The attributes of groups that can appear in token claims.
pub const CLAIMED_ATTRIBUTES: [AttributeNumber; 4] = [GROUP_NAME, GRANTS, SHARED_ROLE, GROUP_PATH];

/// Read access to the objects, groups and tokens in the directory's state.
pub trait ObjectView {
    /// Error type for failures to read the state.
    type Error;

    /// The schema in this state, including custom attributes, which admins have added.
    fn schema(&self) -> &Schema;

    /// The object with this id; `None` if it does not exist or was deleted.
    fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, Self::Error>;

    /// Id of the object to which a unique value is assigned. The object may be deleted, or the last
    /// owner of a reserved username.
    fn unique_value_owner(&self, key: &UniqueValueKey) -> Result<Option<ObjectId>, Self::Error>;

    /// Ids of the groups that have this object as a direct member, in ascending order. Suspended
    /// memberships do not count, and the staged members of committed changes do.
    fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Self::Error>;

    /// The tombstone of a deleted object; `None` if the object exists or cannot be restored.
    fn tombstone(&self, id: &ObjectId) -> Result<Option<Tombstone>, Self::Error>;

    /// Group memberships that ended when this object was deleted and that a restore of it would add
    /// again, in ascending order.
    fn former_memberships(&self, deleted: &ObjectId) -> Result<Vec<GroupMembership>, Self::Error>;

    /// Ids of the groups that are direct members of this group, in ascending order.
    fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, Self::Error>;

    /// Ids of the objects with this value of an indexed attribute, in ascending order.
    fn indexed(&self, key: &SearchKey) -> Result<Vec<ObjectId>, Self::Error>;

    /// The token with this id; `None` if it does not exist.
    fn token(&self, id: &TokenId) -> Result<Option<AccountToken>, Self::Error>;

    /// Revision at which an admin last replaced the keys of single sign-on, or 0. Sessions and
    /// grants are valid only in the epoch in which they began.
    fn login_epoch(&self) -> Result<Revision, Self::Error>;

    /// Start of the day (UTC) of an account's last login; `None` if none is recorded.
    fn last_login(&self, account: &ObjectId) -> Result<Option<Time>, Self::Error>;

    /// Whether single sign-on is set up.
    fn has_sso(&self) -> Result<bool, Self::Error>;

    /// The entry for an app in a user's offboarding checklist, which records their use of the app.
    fn checklist_line(
        &self,
        account: &ObjectId,
        app: &ObjectId,
    ) -> Result<Option<Line>, Self::Error>;

    /// Feature level of the directory.
    fn level(&self) -> Result<FeatureLevel, Self::Error>;

    /// Value of a directory setting, or its default if the setting was never changed.
    fn setting(&self, setting: DirectorySetting) -> Result<u64, Self::Error> {
        match self.stored_setting(setting)? {
            Some(value) => Ok(value),
            None if DirectorySetting::ON_SINCE_SAFE_DEFAULTS.contains(&setting) => {
                Ok(setting.default_at(self.level()?))
            }
            None => Ok(setting.default_value()),
        }
    }

    /// Value of a directory setting; `None` if it was never set, or was reset.
    fn stored_setting(&self, setting: DirectorySetting) -> Result<Option<u64>, Self::Error>;
}

/// Read access to the directory's state for [`decide`](crate::decide()). All earlier commands must
/// have been applied to the state.
pub trait StateView: DirectoryHistoryReader {
    /// Ids of the deleted groups whose memberships are suspended, in ascending order. `is_member`
    /// and `members` find these memberships.
    fn suspended_groups(&self) -> Result<Vec<ObjectId>, Self::Error>;

    /// The purged object with the lowest id whose history is not redacted completely, and the
    /// revision at which its redaction continues.
    fn first_deferred_redaction(&self) -> Result<Option<(ObjectId, Revision)>, Self::Error>;

    /// The record of an object's change as it is stored, even if its redaction is deferred.
    fn stored_change(&self, revision: Revision) -> Result<Option<ChangeRecord>, Self::Error>;

    /// All staged changes, in the order of their ids. Usually there are none.
    fn staged_changes(&self) -> Result<Vec<StagedChange>, Self::Error>;

    /// Whether a staged change adds or removes this account; `None` if it does neither.
    fn staged_member(
        &self,
        change: StagedChangeId,
        kind: ObjectKind,
        member: &ObjectId,
    ) -> Result<Option<GroupMemberChange>, Self::Error>;

    /// The first members of a staged change, in the order of kind and id, at most `limit`.
    fn staged_members(
        &self,
        change: StagedChangeId,
        limit: usize,
    ) -> Result<Vec<GroupMemberChange>, Self::Error>;

    /// Whether this direct membership is stored. Staged members do not count.
    fn is_member(&self, membership: &GroupMembership) -> Result<bool, Self::Error>;

    /// Ids of a group's direct members of one kind (users, services or groups), in ascending order,
    /// at most `limit`. Staged members do not count.
    fn members(
        &self,
        group: &ObjectId,
        kind: ObjectKind,
        limit: usize,
    ) -> Result<Vec<ObjectId>, Self::Error>;

    /// Time at which a direct membership expires; `None` if it is permanent, or does not exist.
    fn membership_end(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Option<Time>, Self::Error>;

    /// The stored reasons why a direct membership exists; empty if it was only added manually.
    fn stored_origins(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Vec<crate::Origin>, Self::Error>;

    /// Whether any membership may have an expiry. If not, callers can skip the lookup for each
    /// membership. `true` is always a safe answer.
    fn has_membership_ends(&self) -> Result<bool, Self::Error> {
        Ok(true)
    }

    /// The values of a group that can appear in token claims: those of [`CLAIMED_ATTRIBUTES`], in
    /// this order.
    fn claimed_texts(&self, group: &ObjectId) -> Result<[Vec<String>; 4], Self::Error> {
        Ok(claimed_texts(self.object(group)?.as_ref()))
    }

    /// The rules of all groups.
    fn rules(&self) -> Result<RuleSet, Self::Error> {
        RuleSet::read(self)
    }

    /// The first deadlines, in ascending order, at most `limit`.
    fn deadlines(&self, limit: usize) -> Result<Vec<Deadline>, Self::Error>;

    /// The ids of all accounts, in ascending order.
    fn account_ids(&self) -> Result<Vec<ObjectId>, Self::Error>;

    /// The objects with the next higher ids, in ascending order, at most `limit`.
    fn objects_after(
        &self,
        id: &ObjectId,
        limit: usize,
    ) -> Result<Vec<DirectoryObject>, Self::Error>;

    /// The provisioning state of an app; `None` if it has no URL for the protocol.
    fn provisioning_target(&self, id: &TargetId)
    -> Result<Option<ProvisioningTarget>, Self::Error>;

    /// The copies of an object and of its memberships at the SCIM target that was added at
    /// `target_revision`.
    fn copies_of(
        &self,
        target_revision: Revision,
        object: &ObjectId,
    ) -> Result<BTreeMap<Item, RemoteCopy>, Self::Error>;

    /// The first items that have a copy at the SCIM target that was added at `target_revision`, in
    /// ascending order, at most `limit`.
    fn first_copies(
        &self,
        target_revision: Revision,
        limit: usize,
    ) -> Result<Vec<Item>, Self::Error>;

    /// The apps in which a user may have an account; `None` if none is recorded.
    fn checklist(&self, account: &ObjectId) -> Result<Option<Checklist>, Self::Error>;

    /// All requests for membership of a user, or the open ones for a group, in the order of their
    /// keys.
    fn membership_requests(&self, id: &ObjectId) -> Result<Vec<Request>, Self::Error>;

    /// The password hash of an account; `None` if the account has no password.
    fn verifier(&self, id: &ObjectId) -> Result<Option<StoredHash>, Self::Error>;

    /// All tokens of an account, in the order of their token ids.
    fn tokens_of(&self, account: &ObjectId) -> Result<Vec<AccountToken>, Self::Error>;

    /// The grants of an account at one app, in the order of their ids. Without an app, its tokens
    /// that are not grants.
    fn tokens_at(
        &self,
        account: &ObjectId,
        app: Option<&ObjectId>,
    ) -> Result<Vec<AccountToken>, Self::Error>;

    /// The tokens of all accounts with the next higher ids, in ascending order, at most `limit`.
    fn tokens_after(&self, id: &TokenId, limit: usize) -> Result<Vec<AccountToken>, Self::Error>;

    /// The stored progress of the search for stale logins.
    fn sweep_cursor(&self) -> Result<Option<SweepCursor>, Self::Error>;

    /// The invitation of an account; `None` if it has none.
    fn invitation(&self, account: &ObjectId) -> Result<Option<AccountInvitation>, Self::Error>;

    /// Whether the index of unique values has a key that begins with this one, or equals it.
    fn has_unique_prefix(&self, prefix: &UniqueValueKey) -> Result<bool, Self::Error>;

    /// Lowest POSIX number that the counter may assign next.
    fn next_number(&self) -> Result<u64, Self::Error>;

    /// Time at which the reservation of a username ends; `None` if the name is not reserved.
    fn reserved_until(&self, reserved: &UsernameReservation) -> Result<Option<Time>, Self::Error>;

    /// The former usernames that are reserved for this account, each with the time at which its
    /// reservation ends.
    fn reserved_of(&self, owner: &ObjectId) -> Result<Vec<(UniqueValueKey, Time)>, Self::Error>;

    /// The tombstones and username reservations that expire first, in the order of their times, at
    /// most `limit`.
    fn next_expirations(&self, limit: usize) -> Result<Vec<Expiry>, Self::Error>;

    /// Issue time up to which certificates of this holder are revoked; `None` if none were revoked.
    fn revoked_until(&self, holder: &HolderName) -> Result<Option<Time>, Self::Error>;

    /// Configuration of single sign-on; `None` if it was never set up.
    fn sso_configuration(&self) -> Result<Option<SsoConfiguration>, Self::Error>;

    /// The source of users with this name.
    fn source(&self, name: &str) -> Result<Option<crate::SyncSource>, Self::Error>;

    /// All sources of users, in the order of their names.
    fn sources(&self) -> Result<Vec<crate::SyncSource>, Self::Error>;

    /// The cluster's certificates.
    fn certificates(&self) -> Result<crate::Certificates, Self::Error>;

    /// The state of the notifications to admins.
    fn notifications(&self) -> Result<crate::notifications::State, Self::Error>;

    /// The back-channel logout that is stored for this session and this app.
    fn backchannel_logout(
        &self,
        session: &TokenId,
        app: &ObjectId,
    ) -> Result<Option<BackchannelLogout>, Self::Error>;

    /// The used client assertion with this id. It may have expired.
    fn assertion(&self, id: &TokenId) -> Result<Option<Assertion>, Self::Error>;

    /// The used client assertions with the next higher ids, in ascending order, at most `limit`.
    fn assertions_after(&self, id: &TokenId, limit: usize) -> Result<Vec<Assertion>, Self::Error>;

    /// The stored outcome of a request; `None` if it has none. An idempotency key is found only
    /// if it is [scoped](RequestId::scoped_to) to its client.
    fn outcome(&self, request: &RequestId) -> Result<Option<CommandOutcome>, Self::Error>;

    /// The lowest request ids that have a stored outcome, in ascending order, at most `limit`.
    /// Idempotency keys are left out.
    fn oldest_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Self::Error>;

    /// Number of stored outcomes of requests, without those of idempotency keys.
    fn outcome_count(&self) -> Result<u64, Self::Error>;

    /// Number of idempotency keys in a queue.
    fn key_count(&self, queue: KeyQueue) -> Result<u64, Self::Error>;

    /// The first idempotency key of a queue.
    fn oldest_key(&self, queue: KeyQueue) -> Result<Option<QueuedKey>, Self::Error>;

    /// The lowest request ids of UUID version 7 that have a stored outcome, in ascending order, at
    /// most `limit`.
    fn oldest_timed_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Self::Error>;

    /// Time up to which outcomes of requests with ids of UUID version 7 may have been removed; 0 if
    /// none were removed.
    fn timed_requests_floor(&self) -> Result<Time, Self::Error>;

    /// Total size of the stored history records in bytes, as
    /// [`ChangeRecord::bytes`](crate::ChangeRecord::bytes) computes it.
    fn changes_bytes(&self) -> Result<u64, Self::Error>;

    /// Summaries of the oldest stored history records, in ascending order, at most `limit`.
    fn oldest_changes(&self, limit: usize) -> Result<Vec<HistoryRecordSummary>, Self::Error>;

    /// The directory's clock, which follows the times of commands; 0 before the first command.
    fn clock(&self) -> Result<Time, Self::Error>;
}

/// Revision, time and size of a history record. They determine whether the record is due for
/// removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistoryRecordSummary {
    /// Revision of the recorded change.
    pub revision: Revision,
    /// Time of the recorded change.
    pub time: Time,
    /// Size of the history record in bytes.
    pub bytes: u64,
}

/// The values of [`CLAIMED_ATTRIBUTES`] of a group.
pub(crate) fn claimed_texts(group: Option<&DirectoryObject>) -> [Vec<String>; 4] {
    let texts = |attribute| group.iter().flat_map(move |group| group.texts(attribute));
    CLAIMED_ATTRIBUTES.map(|attribute| texts(attribute).map(str::to_owned).collect())
}

/// Implements methods of a view by delegating to an inner view.
macro_rules! forward {
    (|$outer:ident| $inner:expr; $($method:ident($($name:ident: $type:ty),*) -> $result:ty;)*) => {$(
        fn $method(&self, $($name: $type),*) -> Result<$result, Self::Error> {
            let $outer = self;
            $inner.$method($($name),*)
        }
    )*};
}
pub(crate) use forward;

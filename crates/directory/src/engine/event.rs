//! Results of commands: the outcome for the client and the events to store.

use crate::{
    accounts::account_invitation::AccountInvitation,
    apps::{
        assertion::Assertion,
        grant::SweepCursor,
        sso::{BackchannelLogout, SsoConfiguration},
    },
    authentication::{
        revocation::HolderRevocation,
        token::{AccountToken, TokenId},
    },
    engine::{
        command::RequestFingerprint, deadline::Deadline, level::FeatureLevel, rejection::Rejection,
    },
    groups::{
        delegation::{Notice, Request, RequestKey},
        members::GroupMembership,
        staged::{StagedChange, StagedChangeId},
    },
    history::{
        change_record::GroupMemberChange,
        deleted::{Tombstone, UsernameReservation},
        keys::QueuedKey,
        recorded::HistoryRecord,
    },
    model::{
        Revision, StoredHash, Time,
        id::{ObjectId, RequestId},
        object::{DirectoryObject, ObjectKind, UniqueValueKey},
        schema::SchemaAttribute,
    },
    provisioning::{Checklist, Item, ProvisioningTarget, RemoteCopy, TargetId},
    site::settings::SettingChange,
};

/// Effect of a command that was not rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(
    clippy::large_enum_variant,
    reason = "nearly all are objects, and one is moved a few times only"
)]
pub enum Effect {
    /// The command created, changed or deleted an object.
    Object(ObjectChangeSummary),
    /// The command changed no single object: it concerned the directory as a whole, such as its
    /// schema or settings, or data without a history, such as sessions.
    Directory,
}

/// Summary of an object change, as stored outcomes contain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectChangeSummary {
    /// Whether the object was created, changed, deleted, restored or purged.
    pub change_kind: ObjectChangeKind,
    /// Whether the object is a user, a service or a group.
    pub kind: ObjectKind,
    /// Id of the account or group that the command changed.
    pub id: ObjectId,
    /// Version of the object after the change; for a deletion, its last version before it.
    pub version: Revision,
}

impl ObjectChangeSummary {
    /// Summary of a change. `object` is the changed object, or a deleted object as it was before
    /// the deletion.
    pub(crate) fn new(change_kind: ObjectChangeKind, object: &DirectoryObject) -> Self {
        Self {
            change_kind,
            kind: object.kind,
            id: object.id,
            version: object.version,
        }
    }
}

/// How a command changed an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectChangeKind {
    /// The command created the object.
    Created,
    /// The command changed the object, or the object already had the requested values.
    Changed,
    /// The command deleted the object.
    Deleted,
    /// The command restored the object after its deletion.
    Restored,
    /// The command erased a deleted object, which can no longer be restored.
    Purged,
}

/// The answer to a command: its outcome and the object that it changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandReply {
    /// The outcome of the command, which is stored for retries.
    pub outcome: CommandOutcome,
    /// The object after the change, or as it was before its deletion. Only the answer to the first
    /// execution contains it; for a retry,
    /// [`object_in_first_answer`](crate::object_in_first_answer) reconstructs it.
    pub object: Option<DirectoryObject>,
}

/// The stored result of a command. Every retry of the request gets this outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandOutcome {
    /// Fingerprint of the request. It distinguishes a retry from a different request with the same
    /// request id.
    pub fingerprint: RequestFingerprint,
    /// Revision at which the command was first executed.
    pub revision: Revision,
    /// The effect of the command, or the reason for its rejection.
    pub result: Result<Effect, Rejection>,
}

/// A change of the stored state: one row with its index rows. Events are applied in the order in
/// which a command returns them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateChangeEvent {
    /// Stores a new or changed account or group.
    ObjectStored(DirectoryObject),
    /// Removes an account or a group.
    ObjectRemoved {
        /// Id of the account or group to remove.
        id: ObjectId,
    },
    /// Stores the tombstone of a deleted object.
    TombstoneStored(Box<Tombstone>),
    /// Removes the tombstone of a deleted object because the object was restored or erased, or
    /// because the tombstone expired.
    TombstoneRemoved {
        /// Id of the deleted object.
        id: ObjectId,
    },
    /// Stores a group membership that ended because the group or the member was deleted.
    FormerMembershipStored {
        /// Id of the deleted object: the group or the member.
        deleted_id: ObjectId,
        /// The group membership that ended with the deletion.
        membership: GroupMembership,
    },
    /// Removes a stored former group membership because it was restored or can no longer be
    /// restored.
    FormerMembershipRemoved {
        /// Id of the object whose deletion ended the membership: the group or the member.
        deleted_id: ObjectId,
        /// The former group membership to remove.
        membership: GroupMembership,
    },
    /// Suspends the memberships of the accounts in a large group that is deleted. They stay stored,
    /// but have no effect.
    MembershipsSuspended {
        /// Id of the deleted group.
        group: ObjectId,
    },
    /// Ends the suspension of a group's memberships, because the group was restored or none of them
    /// is left.
    SuspensionEnded {
        /// Id of the group whose memberships were suspended.
        group: ObjectId,
    },
    /// Stores a new or updated staged change: a membership change that is too large for one
    /// command, and has no effect until it is committed.
    StagedChangeStored(StagedChange),
    /// Removes a staged change that has no members left.
    StagedChangeRemoved {
        /// Id of the staged change.
        change: StagedChangeId,
    },
    /// Stores an account that a staged change adds to its group or removes from it.
    StagedMemberStored {
        /// Id of the staged change.
        change: StagedChangeId,
        /// The account, and whether it is added.
        member: GroupMemberChange,
    },
    /// Removes an account from a staged change.
    StagedMemberRemoved {
        /// Id of the staged change.
        change: StagedChangeId,
        /// The account as it was staged.
        member: GroupMemberChange,
    },
    /// Marks a purged object whose names and values are not yet erased (redacted) from all history
    /// records, or updates the progress. Later commands continue the work.
    RedactionDeferred {
        /// Id of the purged object.
        object: ObjectId,
        /// Revision of its newest record that may still have names and values.
        next: Revision,
    },
    /// Removes the mark of a purged object whose history is redacted completely.
    RedactionEnded {
        /// Id of the purged object.
        object: ObjectId,
    },
    /// Reserves a username for the account that had it last.
    NameReserved {
        /// The username to reserve, and its last owner.
        reservation: UsernameReservation,
        /// Time at which the reservation of the username ends.
        until: Time,
    },
    /// Removes the reservation of a username because it expired or the former owner has the name
    /// again.
    ReservationEnded {
        /// The username that is no longer reserved, and its last owner.
        reservation: UsernameReservation,
    },
    /// Assigns a unique value to an object.
    UniqueValueAssigned {
        /// The unique value, such as a username.
        key: UniqueValueKey,
        /// Id of the object that has the unique value.
        holder: ObjectId,
    },
    /// Removes a unique value from the index of unique values, so that any object can get it.
    UniqueValueFreed {
        /// The unique value, such as a username.
        key: UniqueValueKey,
    },
    /// Stores the password verifier of an account.
    VerifierStored {
        /// Id of the account to which the password hash belongs.
        id: ObjectId,
        /// The password hash to store.
        verifier: StoredHash,
    },
    /// Removes the password verifier of an account.
    VerifierRemoved {
        /// Id of the account to which the password hash belongs.
        id: ObjectId,
    },
    /// Stores a new or changed invitation.
    InvitationStored(Box<AccountInvitation>),
    /// Removes an invitation because it was cancelled or its account is deleted.
    InvitationRemoved {
        /// Id of the invited account.
        account: ObjectId,
    },
    /// Stores a new token, or a token with a new time of last use.
    TokenStored(Box<AccountToken>),
    /// Removes a token because it was revoked, expired or replaced.
    TokenRemoved {
        /// Id of the token to remove.
        id: TokenId,
    },
    /// Stores the day of an account's last login.
    LastLoginStored {
        /// Id of the account that has logged in.
        account: ObjectId,
        /// Start of the day, in UTC.
        day: Time,
    },
    /// Removes the last login of an account that is deleted.
    LastLoginRemoved {
        /// Id of the deleted account.
        account: ObjectId,
    },
    /// Adds a member to a group.
    MemberAdded(GroupMembership),
    /// Removes a member from a group.
    MemberRemoved(GroupMembership),
    /// Sets or removes the expiry of a membership, together with its deadline.
    MembershipEndSet {
        /// The membership. It may be a former one of a deleted object.
        membership: GroupMembership,
        /// The new expiry. `None` removes the stored one, if there is one.
        end: Option<Time>,
    },
    /// Replaces the stored origins of a membership: the reasons why the member is in the group.
    OriginsSet {
        /// The membership. It may have ended.
        membership: GroupMembership,
        /// The new origins. An empty list removes the stored ones, if there are any.
        origins: Vec<crate::Origin>,
    },
    /// Stores a deadline, unless it already exists.
    DeadlineStored(Deadline),
    /// Removes a deadline, if it is stored.
    DeadlineRemoved(Deadline),
    /// Stores a request for membership. An earlier one with its key must have been removed.
    MembershipRequestStored(Request),
    /// Removes a request for membership.
    MembershipRequestRemoved(RequestKey),
    /// Queues an email about a delegated group, unless it is already queued.
    GroupNoticeStored(Notice),
    /// Removes an email about a delegated group from the queue, if it is there.
    GroupNoticeRemoved(Notice),
    /// Stores a new or changed provisioning target.
    TargetStored(Box<ProvisioningTarget>),
    /// Removes a target, if it is stored.
    TargetRemoved(TargetId),
    /// Stores or removes a copy: the known state of a user, group or membership at a SCIM target.
    CopySet {
        /// Revision that added the target.
        target_revision: Revision,
        /// The user, group or membership.
        item: Item,
        /// `None` removes the stored copy, if there is one.
        copy: Option<RemoteCopy>,
    },
    /// Stores or removes a user's offboarding checklist: the apps in which they may have an
    /// account.
    ChecklistSet {
        /// Id of the user, who may be deleted.
        account: ObjectId,
        /// `None` removes the stored list.
        checklist: Option<Checklist>,
    },
    /// Adds an attribute to the schema.
    AttributeDefined(SchemaAttribute),
    /// Adds the record of a change to the history.
    ChangeRecorded {
        /// Revision of the command that made the change.
        revision: Revision,
        /// The history record of the change.
        record: Box<HistoryRecord>,
    },
    /// Removes names and values from a history record because the object in it was erased.
    ChangeRedacted {
        /// Whether the record of a group keeps the attributes that gave its members permissions.
        keeps_permissions: bool,
        /// Revision of the history record.
        revision: Revision,
    },
    /// Removes the oldest record from the history.
    ChangeForgotten {
        /// Revision of the history record.
        revision: Revision,
    },
    /// Advances the counter for POSIX numbers.
    NumberCounterAdvanced {
        /// Next POSIX number that the counter may assign. It is higher than before.
        next: u64,
    },
    /// Changes a setting of the directory.
    SettingChanged(SettingChange),
    /// Revokes more certificates of a holder: those issued up to a later time than before.
    Revoked(HolderRevocation),
    /// Stores the configuration of single sign-on.
    SsoConfigured(Box<SsoConfiguration>),
    /// Replaces the cluster's certificates.
    CertificatesStored(Box<crate::Certificates>),
    /// Replaces the state of notifications.
    NotificationsStored(Box<crate::notifications::State>),
    /// Stores or removes a source of users.
    SourceSet {
        /// Name of the source.
        name: String,
        /// `None` removes it.
        source: Option<Box<crate::SyncSource>>,
    },
    /// Stores a new login epoch, which ends all sessions and grants.
    LoginEpochBegun(Revision),
    /// Stores the progress of the search for stale logins.
    SweepCursorStored(SweepCursor),
    /// Stores a back-channel logout, which tells an app that a user's session has ended.
    BackchannelLogoutStored(BackchannelLogout),
    /// Removes a back-channel logout that was delivered to its app or cannot be delivered.
    BackchannelLogoutRemoved {
        /// Id of the ended session that the back-channel logout reports.
        session: TokenId,
        /// Id of the app to which the back-channel logout is addressed.
        app: ObjectId,
    },
    /// Stores a client assertion that was used.
    AssertionStored(Assertion),
    /// Removes a client assertion that has expired.
    AssertionRemoved {
        /// Id of the assertion.
        id: TokenId,
    },
    /// Raises the feature level of the directory.
    LevelRaised {
        /// The new feature level of the directory. It is higher than before.
        to: FeatureLevel,
    },
    /// Stores the outcome of a request, so that retries get it.
    OutcomeRecorded {
        /// Id of the request to which the outcome belongs.
        request: RequestId,
        /// The outcome that every retry of the request gets.
        outcome: CommandOutcome,
    },
    /// Removes the stored outcome of a request. From then on, retries of the request are rejected,
    /// or count as new if it has an idempotency key.
    OutcomeForgotten {
        /// Id of the request to which the outcome belongs.
        request: RequestId,
    },
    /// Appends an idempotency key to its queue.
    KeyQueued(QueuedKey),
    /// Removes the oldest idempotency key from its queue.
    KeyDequeued(QueuedKey),
    /// Raises the time up to which requests with ids of UUID version 7 are rejected as expired.
    TimedRequestsFloorRaised {
        /// New cut-off time, later than the previous one. Requests whose ids contain an earlier
        /// time are rejected as expired.
        floor: Time,
    },
    /// Sets the directory's clock, which follows the times of commands.
    ClockSet {
        /// The new time of the directory's clock. It is later than before, unless the clock was far
        /// ahead.
        now: Time,
    },
}

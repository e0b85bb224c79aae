//! What the rules of all operations share, and the rules that create, change and delete objects.
//!
//! A *verifier* is a password hash. A *tombstone* keeps a deleted object so that it can be
//! restored. Calls of `is_planted` switch on deliberate bugs for the simulation; in a release build
//! they are always false.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    accounts::{
        holds::{check_last_admin, migrate_hold},
        login_alias::check_username,
        name_confirmation::{check_ssh_keys, confirm_rename},
    },
    apps::{
        access::{check_apps_of_deleted, keep_edited_app_closed},
        claim::check_former_subject,
        client,
        sso::backchannel_logouts,
    },
    authentication::{
        factor::has_second_factor,
        remedies::Remedy,
        token::{AccountToken, TokenPurpose, end_tokens},
    },
    engine::{
        command::{GroupMemberEdits, HashChange, MembersOnlyChange, ObjectSelector, Principal},
        event::{ObjectChangeKind, StateChangeEvent},
        level::FeatureLevel,
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    groups::{
        delegation::{self, Term},
        members::{
            DirectoryLimit, GroupMemberChanges, GroupMembership, change_members, check_limit,
            check_nested_groups,
        },
        origins::Origin,
        staged::prepare_deletion,
        suspended::is_large_group,
    },
    history::{
        change_record::ChangeRecord,
        deleted::{
            Ownership, end_own_reservation, find_owner, free_or_reserve, free_unique_values,
        },
        recorded::{DirectoryRecord, DirectoryWideChange, HistoryRecord},
        retention::Retention,
    },
    model::{
        ChangeMetadata, Revision, StoredHash, Time,
        edit::AttributeEdit,
        id::ObjectId,
        numbers::{advance_counter, next_number},
        object::{DirectoryObject, ObjectKind, SchemaViolation, time_value},
        reference::resolve,
        schema::{AttributeNumber, LOCKED_UNTIL, LOGIN_NAME, MAIL, POSIX_NUMBER, Schema},
        spelling::{respell_removals, stored_spellings},
        value::AttributeValue,
    },
    permissions::{Action, check_permissions, vouched_after},
    providers,
    sources::{check_local_password, hash_for_link},
};

/// Reason why an operation was not executed: a rule forbids it, or the state could not be read.
pub(crate) enum ExecutionError<E> {
    /// A rule forbids the operation.
    Rejected(Rejection),
    /// Reading the state failed with this error.
    ReadFailed(E),
}

/// Lets `?` convert errors from reading the state. Rejections have no such conversion: each is
/// constructed where its rule is checked.
impl<E> From<E> for ExecutionError<E> {
    fn from(error: E) -> Self {
        Self::ReadFailed(error)
    }
}

/// Returns the error for an operation that a rule forbids.
pub(crate) fn reject<T, E>(rejection: Rejection) -> Result<T, ExecutionError<E>> {
    Err(ExecutionError::Rejected(rejection))
}

/// Rejects an operation because of a rule that concerns this attribute.
pub(crate) fn reject_violation<T, E>(
    schema: &Schema,
    attribute: AttributeNumber,
    violation: SchemaViolation,
) -> Result<T, ExecutionError<E>> {
    reject(Rejection::SchemaViolation {
        attribute: schema.name(attribute),
        violation,
    })
}

/// Rejects an operation on an object that is not of the `expected` kind.
pub(crate) fn reject_kind<T, E>(
    object: &DirectoryObject,
    expected: ObjectKind,
) -> Result<T, ExecutionError<E>> {
    reject(Rejection::WrongKind {
        id: object.id,
        expected,
        actual: object.kind,
    })
}

/// The result of an accepted operation.
pub(crate) struct Execution {
    /// How the operation changed an object, and the object afterwards, or as it was before its
    /// deletion. `None` if the operation concerns the directory as a whole.
    pub(crate) object: Option<(ObjectChangeKind, DirectoryObject)>,
    /// Record of the operation for the history. `None` if nothing changed.
    pub(crate) record: Option<Box<HistoryRecord>>,
    pub(crate) events: Vec<StateChangeEvent>,
}

impl Execution {
    /// The result of an operation that changed an object as `record` describes.
    pub(crate) fn object(
        object: DirectoryObject,
        record: ChangeRecord,
        events: Vec<StateChangeEvent>,
    ) -> Self {
        Self {
            object: Some((record.change_kind, object)),
            record: Some(Box::new(HistoryRecord::Object(record))),
            events,
        }
    }

    /// The history record, if the operation has changed an object.
    pub(crate) fn record_mut(&mut self) -> Option<&mut ChangeRecord> {
        match self.record.as_deref_mut()? {
            HistoryRecord::Object(record) => Some(record),
            HistoryRecord::Directory(_) => None,
        }
    }

    /// The result of an operation that changes nothing because the object already has the requested
    /// values.
    pub(crate) fn unchanged(object: DirectoryObject) -> Self {
        Self {
            object: Some((ObjectChangeKind::Changed, object)),
            record: None,
            events: Vec::new(),
        }
    }
}

/// The execution of one command's operation. The rules of each operation are a method, in the file
/// of their subject.
pub(crate) struct OperationExecution<'a, V> {
    /// The state before the command.
    pub(crate) view: &'a V,
    /// Revision of the command.
    pub(crate) revision: Revision,
    /// Time, author and client address of the command.
    pub(crate) stamp: ChangeMetadata,
    pub(crate) principal: &'a Principal,
    pub(crate) retention: &'a Retention,
}

/// The result of a rule on a state of the type `V`: by default, the changes of an operation.
pub(crate) type RuleResult<V, T = Execution> = Result<T, ExecutionError<<V as ObjectView>::Error>>;

impl<V: StateView> OperationExecution<'_, V> {
    /// Creates an account or a group, if the client is permitted to.
    pub(crate) fn create_object(
        self,
        id: ObjectId,
        kind: ObjectKind,
        edits: &[AttributeEdit],
        verifier: Option<&StoredHash>,
        members: &[ObjectSelector],
    ) -> RuleResult<V> {
        let view = self.view;
        self.authorize(Action::Create(kind, edits))?;
        let mut object = self.new_object(id, kind);
        object.password_version = verifier.map(|_| self.revision);
        object.is_vouched = vouched_after(view, self.principal, &object)?;
        create(view, object, edits, verifier.cloned(), members)
    }

    /// Changes an account or a group, if the client is permitted to. `members_only` is set if the
    /// request changes nothing but the members of a group.
    pub(crate) fn change_object(
        self,
        target: &ObjectSelector,
        expected_version: Option<Revision>,
        edits: &[AttributeEdit],
        verifier: &HashChange,
        members: Option<&GroupMemberEdits>,
        members_only: Option<MembersOnlyChange<'_>>,
    ) -> RuleResult<V> {
        let view = self.view;
        let before = find(view, target)?;
        // A group's owner may change its members without a role, under the rules for
        // owners. This operation has neither a duration nor a reason for the memberships.
        if let Some(change) = members_only
            && self.acts_as_owner(&before)?
        {
            check_version(&before, expected_version)?;
            return self.change_as_owner(before, change.members, Term::Default, "");
        }
        // Members have a permission of their own. A change of both members and other data
        // needs both permissions.
        if members_only.is_none() {
            self.authorize(Action::Change(&before, edits, verifier.into()))?;
        }
        if members.is_some() {
            self.authorize(Action::ChangeMembers(&before))?;
        }
        check_version(&before, expected_version)?;
        if matches!(verifier, HashChange::Set(_) | HashChange::Remove) {
            check_local_password(view, &before)?;
        }
        check_last_admin(view, self.stamp.time, self.principal, &before, edits)?;
        // These two may add edits that the client could not make itself, so they must
        // follow the checks of permissions.
        let edits = confirm_rename(view, self.principal, &before, edits)?;
        let edits = migrate_hold(view, &before, &edits)?;
        let changes = ObjectEdits {
            edits: &edits,
            verifier,
            members,
            ends: &NO_ENDS,
            origin: &Origin::Manual,
            password_by: matches!(verifier, HashChange::Set(_)).then_some(self.principal),
        };
        self.change(before, &changes)
    }

    /// Locks an account until the given time.
    pub(crate) fn lock(self, account: ObjectId, until: Time) -> RuleResult<V> {
        let before = find_account(self.view, account)?;
        if before.is_locked(until) {
            // No change: the current lock ends later than the new one.
            return Ok(Execution::unchanged(before));
        }
        let edits = [AttributeEdit::set(LOCKED_UNTIL, time_value(until))];
        self.change(before, &ObjectEdits::attributes(&edits))
    }

    /// An object that this command creates, still without attributes.
    pub(crate) fn new_object(&self, id: ObjectId, kind: ObjectKind) -> DirectoryObject {
        DirectoryObject::empty(id, kind, self.revision, self.stamp.clone())
    }

    /// Deletes an object with its memberships, password and tokens. Unless the directory keeps no
    /// deleted objects, a tombstone allows a restore and keeps the object's unique values taken.
    pub(crate) fn delete(self, object: DirectoryObject) -> RuleResult<V> {
        let view = self.view;
        let stamp = &self.stamp;
        check_apps_of_deleted(view, &object)?;
        check_nested_groups(view, &object, self.retention.deleted_subgroups_max)?;
        let id = object.id;
        let mut events = Vec::new();
        // Take the object out of staged membership changes. That yields the groups which it has
        // already left, but without a history record so far.
        let unrecorded_groups = prepare_deletion(view, &object, &mut events)?;
        events.push(StateChangeEvent::ObjectRemoved { id });
        let tombstone = self.tombstone(&object)?;

        // A large group has too many memberships to end in one command. Those of its accounts are
        // suspended instead: they stay stored, but have no effect.
        let is_large = is_large_group(view, &object, self.retention.ended_memberships_max)?;
        let suspends_memberships = is_large && !is_planted(PlantedBug::SuspensionForgotten);
        if suspends_memberships {
            events.push(StateChangeEvent::MembershipsSuspended { group: id });
        }
        let ended = self.memberships_of_deleted(&object, is_large, unrecorded_groups)?;
        let mut memberships = ended.memberships;
        // Remember the memberships, so that a restore can bring them back.
        if tombstone.is_some() {
            for &membership in &memberships {
                events.push(StateChangeEvent::FormerMembershipStored {
                    deleted_id: id,
                    membership,
                });
            }
        }
        for &membership in &memberships {
            events.push(StateChangeEvent::MemberRemoved(membership));
        }
        events.extend(ended.events);
        match tombstone {
            Some(tombstone) => events.push(StateChangeEvent::TombstoneStored(Box::new(tombstone))),
            None => events.extend(free_unique_values(view, stamp.time, stamp.time, &object)?),
        }
        if object.password_version.is_some() {
            events.push(StateChangeEvent::VerifierRemoved { id });
        }
        if view.last_login(&id)?.is_some() {
            events.push(StateChangeEvent::LastLoginRemoved { account: id });
        }
        let tokens = view.tokens_of(&id)?;
        events.extend(backchannel_logouts(view, stamp.time, &id, &tokens)?);
        events.extend(tokens.iter().map(AccountToken::removal));
        let mut record = ChangeRecord::for_deletion(self.stamp, &object, ended.groups);
        // Keep the group's last members in the record, for reports on past access.
        if object.kind == ObjectKind::Group
            && !is_large
            && view.level()? >= FeatureLevel::LASTING_REPORTS
        {
            memberships.retain(|membership| membership.group == id);
            let removals = memberships.into_iter().map(GroupMembership::removal);
            record.last_members = Some(removals.collect());
        }
        Ok(Execution::object(object, record, events))
    }

    /// Rejects the operation unless the client is permitted to perform `action`.
    pub(crate) fn check_permissions(
        &self,
        action: Action<'_>,
    ) -> Result<(), ExecutionError<V::Error>> {
        check_permissions(self.view, self.stamp.time, self.principal, action)
    }

    /// Like [`check_permissions`](Self::check_permissions), but the simulation can plant a bug that
    /// skips the check.
    pub(crate) fn authorize(&self, action: Action<'_>) -> RuleResult<V, ()> {
        if is_planted(PlantedBug::RightOutlives) {
            return Ok(());
        }
        self.check_permissions(action)
    }

    /// The result of an operation that has no effect.
    pub(crate) fn no_change(self) -> Execution {
        self.without_record(Vec::new())
    }

    /// The result of an operation that changes no object and gets no record in the history.
    pub(crate) fn without_record(self, events: Vec<StateChangeEvent>) -> Execution {
        self.directory_result(None, events)
    }

    /// The result of an operation on the directory as a whole. `change` is `None` if the history
    /// gets no record.
    pub(crate) fn directory_result(
        self,
        change: Option<DirectoryWideChange>,
        events: Vec<StateChangeEvent>,
    ) -> Execution {
        let stamp = self.stamp;
        let record = change.map(|change| DirectoryRecord { stamp, change });
        Execution {
            object: None,
            record: record.map(|record| Box::new(HistoryRecord::Directory(record))),
            events,
        }
    }
}

/// Creates an account or a group from the new `object` and its attribute edits, password hash and
/// members. The caller must have checked the permissions.
pub(crate) fn create<V: StateView>(
    view: &V,
    mut object: DirectoryObject,
    edits: &[AttributeEdit],
    verifier: Option<StoredHash>,
    members: &[ObjectSelector],
) -> RuleResult<V> {
    let next_posix_number = next_number(view, &object, edits)?;
    edit(view, &mut object, edits, next_posix_number.as_ref())?;
    check_ssh_keys(view, &object.created.actor, None, &object)?;
    check_username(view, &object.created.actor, None, &object)?;
    // If an LDAP source checks the user's password, store a hash that no password matches.
    let source_hash = hash_for_link(None, &object, object.version);
    if source_hash.is_some() {
        object.password_version = Some(object.version);
    }
    let verifier = source_hash.or(verifier);
    let id = object.id;
    let mut events = vec![StateChangeEvent::ObjectStored(object.clone())];
    events.extend(advance_counter(view, &object, next_posix_number.as_ref())?);
    events.extend(unique_value_events(view, None, &object)?);
    events.extend(verifier.map(|verifier| StateChangeEvent::VerifierStored { id, verifier }));
    let members = change_members(view, &object, members, &[], &NO_ENDS, &Origin::Manual)?;
    events.extend(members.events);
    let record = ChangeRecord {
        members: members.changes,
        ..ChangeRecord::between(None, &object)
    };
    Ok(Execution::object(object, record, events))
}

/// The value of [`ObjectEdits::ends`] that sets no expiry time.
static NO_ENDS: BTreeMap<ObjectId, Option<Time>> = BTreeMap::new();

/// Requested changes of one object.
pub(crate) struct ObjectEdits<'a> {
    pub(crate) edits: &'a [AttributeEdit],
    pub(crate) verifier: &'a HashChange,
    /// Requested changes of a group's members. `None` leaves the members as they are.
    pub(crate) members: Option<&'a GroupMemberEdits>,
    /// Expiry times of added members, or `None` for a permanent membership. Other members keep
    /// their expiry.
    pub(crate) ends: &'a BTreeMap<ObjectId, Option<Time>>,
    /// On whose behalf the members are added and removed, such as a source or a manual change.
    pub(crate) origin: &'a Origin,
    /// The client that sets a new password, or a first passkey in its place.
    pub(crate) password_by: Option<&'a Principal>,
}

impl<'a> ObjectEdits<'a> {
    /// Edits of attributes only.
    pub(crate) fn attributes(edits: &'a [AttributeEdit]) -> Self {
        Self {
            edits,
            verifier: &HashChange::Keep,
            members: None,
            ends: &NO_ENDS,
            origin: &Origin::Manual,
            password_by: None,
        }
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Changes attributes, verifier and members of an object. Its version and stamp change only if
    /// something differs.
    pub(crate) fn change(
        self,
        before: DirectoryObject,
        changes: &ObjectEdits<'_>,
    ) -> RuleResult<V> {
        let view = self.view;
        let revision = self.revision;
        let stamp = self.stamp;
        let edits = changes.edits;
        let hash_change = changes.verifier;
        let id = before.id;

        // Compute the object, its password hash and its members after the change.
        let old_verifier = stored_hash(view, &before)?;
        let verifier = match hash_change {
            HashChange::Keep => old_verifier.clone(),
            HashChange::Set(verifier) | HashChange::Rehash(verifier) => Some(verifier.clone()),
            HashChange::Remove => None,
        };
        let mut after = before.clone();
        let next_posix_number = next_number(view, &before, edits)?;
        edit(view, &mut after, edits, next_posix_number.as_ref())?;
        check_ssh_keys(view, &stamp.actor, Some(&before), &after)?;
        check_username(view, &stamp.actor, Some(&before), &after)?;
        // If the change links the user to an LDAP source, or shows a new password there, a hash
        // that matches no password replaces the stored one.
        let verifier = hash_for_link(Some(&before), &after, revision).or(verifier);
        // A rename must not move the default home directory, so store the old one explicitly.
        if let Some(home) = before.preserve_home(&after, edits)
            && view.level()? >= FeatureLevel::RENAME_KEEPS_HOME
        {
            edit(view, &mut after, &[home], None)?;
        }
        if matches!(hash_change, HashChange::Set(_)) {
            // A new password unlocks the account, because the wrong guesses were aimed at the old
            // password.
            after.attributes.remove(&LOCKED_UNTIL);
        }
        let members = match changes.members {
            Some(GroupMemberEdits { add, remove }) => {
                change_members(view, &after, add, remove, changes.ends, changes.origin)?
            }
            None => GroupMemberChanges::default(),
        };
        // A new hash of the same password changes nothing for the account: sessions that were
        // opened with it stay valid, and the history has no record.
        let is_rehash = matches!(hash_change, HashChange::Rehash(_));
        let keeps_password = is_rehash
            && old_verifier.is_some()
            && view.level()? >= FeatureLevel::REHASH_KEEPS_VERSION;
        let verifier_changed = verifier != old_verifier;
        let keeps_members = members.changes.is_empty() && members.ends.is_empty();
        let needs_password_version = verifier_changed && !keeps_password;
        if after == before && keeps_members && !needs_password_version {
            // The object keeps its version. At most a new hash of the same password is stored.
            let stored = if verifier_changed { verifier } else { None };
            let stored = stored.map(|verifier| StateChangeEvent::VerifierStored { id, verifier });
            return Ok(Execution {
                // The origins of memberships can change without a new version of the group.
                events: stored.into_iter().chain(members.events).collect(),
                ..Execution::unchanged(before)
            });
        }

        // Something differs, so the object gets a new version.
        after.set_version(revision, stamp);
        if needs_password_version {
            after.password_version = verifier.as_ref().map(|_| revision);
        }
        // A first passkey, added with a reset link, has the effects of a new password.
        let is_new_password = verifier_changed && !is_rehash;
        let is_first_factor = has_second_factor(&after) && !has_second_factor(&before);
        let credential_changed = is_new_password || is_first_factor;
        // Record whether an unauthenticated client or someone trusted has set the credential.
        if credential_changed && let Some(principal) = changes.password_by {
            after.is_vouched = vouched_after(view, principal, &before)?;
        }
        if is_planted(PlantedBug::UuidChanges) {
            let stamped = after.id.uuid().as_u128() ^ u128::from(revision.0);
            after.id = ObjectId::from_bytes(stamped.to_be_bytes());
        }
        let mut events = vec![StateChangeEvent::ObjectStored(after.clone())];
        if before.values(POSIX_NUMBER) != after.values(POSIX_NUMBER) {
            events.extend(advance_counter(view, &after, next_posix_number.as_ref())?);
        }
        events.extend(unique_value_events(view, Some(&before), &after)?);
        events.extend(members.events);
        if verifier_changed {
            events.push(match verifier {
                Some(verifier) => StateChangeEvent::VerifierStored { id, verifier },
                None => StateChangeEvent::VerifierRemoved { id },
            });
        }

        let credential = if !credential_changed {
            CredentialChange::Unchanged
        } else if is_own_session(view, changes.password_by, &id)? {
            CredentialChange::InOwnSession
        } else {
            CredentialChange::Elsewhere
        };
        events.extend(revocations_for_change(view, &before, &after, credential)?);
        let record = ChangeRecord {
            members: members.changes,
            ends: members.ends,
            ..ChangeRecord::between(Some(&before), &after)
        };
        Ok(Execution::object(after, record, events))
    }
}

/// Whether a change sets or removes the password or adds a first MFA method, and where it was made.
#[derive(Clone, Copy)]
enum CredentialChange {
    Unchanged,
    /// The user has set a first credential in their own session.
    InOwnSession,
    /// Any other change of the credential, such as by an admin or with a password reset link.
    Elsewhere,
}

/// The events that revoke the sessions and tokens which a change of an object invalidates. A
/// [`Remedy`] revokes the credentials that its table lists for that kind of change.
fn revocations_for_change<V: StateView>(
    view: &V,
    before: &DirectoryObject,
    after: &DirectoryObject,
    credential: CredentialChange,
) -> RuleResult<V, Vec<StateChangeEvent>> {
    let id = before.id;
    let now = after.changed.time;
    let loses_email = before
        .values(MAIL)
        .iter()
        .any(|email| !after.has_address(email));
    let mut events = Vec::new();
    match credential {
        CredentialChange::Elsewhere => {
            events.extend(Remedy::PasswordChanged.apply(view, now, &id, None)?);
        }
        CredentialChange::InOwnSession | CredentialChange::Unchanged if !after.may_log_in(now) => {
            events.extend(Remedy::Disabled.apply(view, now, &id, None)?);
        }
        // Revoke only the reset links, which were issued while the account had no password.
        CredentialChange::InOwnSession => events.extend(end_tokens(view, now, &id, |token| {
            token.purpose == TokenPurpose::PasswordLink
        })?),
        CredentialChange::Unchanged => {
            if loses_email && view.level()? >= FeatureLevel::LINKS_END_WITH_ADDRESS {
                events.extend(Remedy::EmailRemoved.apply(view, now, &id, None)?);
            }
        }
    }
    // Below level 16, `Remedy::PasswordChanged` keeps API tokens. They are revoked only here,
    // when a trusted password replaces one that an unauthenticated client has set.
    if (before.is_vouched, after.is_vouched) == (Some(false), Some(true))
        && view.level()? < FeatureLevel::SAFE_DEFAULTS
    {
        events.extend(end_tokens(view, now, &id, |token| {
            token.purpose == TokenPurpose::Program
        })?);
    }
    Ok(events)
}

/// Whether the password is being set in a session of the same account. That is only possible for a
/// first password, so no session depends on an older one.
fn is_own_session<V: StateView>(
    view: &V,
    principal: Option<&Principal>,
    account: &ObjectId,
) -> Result<bool, V::Error> {
    let Some(principal) = principal else {
        return Ok(false);
    };
    let token = principal.token(view)?;
    Ok(token
        .is_some_and(|token| token.purpose == TokenPurpose::Session && token.account == *account))
}

/// Applies attribute edits to `object`, and checks the result against the schema and the rules for
/// providers, group owners and apps.
fn edit<V: StateView>(
    view: &V,
    object: &mut DirectoryObject,
    edits: &[AttributeEdit],
    next_posix_number: Option<&AttributeValue>,
) -> Result<(), ExecutionError<V::Error>> {
    // Replace the names in references to other objects by ids.
    let mut edits = resolve(view, object, edits)?;
    let level = view.level()?;
    if level >= FeatureLevel::SPELLINGS {
        respell_removals(view.schema(), object, &mut edits);
    }
    let former_name = object.text(LOGIN_NAME).to_owned();
    let former_service = (object.kind == ObjectKind::Service).then(|| object.clone());
    if let Err((attribute, violation)) =
        object.edit(view.schema(), level, &edits, next_posix_number)
    {
        return reject_violation(view.schema(), attribute, violation);
    }
    providers::check_edits(view, &former_name, object, &edits)?;
    delegation::check_cycle(view, object, &edits)?;
    if let Some(before) = &former_service {
        client::check_change(view, Some(before), object)?;
        crate::admin_api::check_address(view, before, object)?;
        keep_edited_app_closed(view, before, object)?;
    }
    check_former_subject(view, object, &edits)?;
    check_limit(DirectoryLimit::ObjectBytes, object.attribute_bytes())
}

/// The events that free or reserve the unique values that an object no longer has, and that assign
/// its new ones.
pub(crate) fn unique_value_events<V: StateView>(
    view: &V,
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
) -> Result<Vec<StateChangeEvent>, ExecutionError<V::Error>> {
    let schema = view.schema();
    let now = after.changed.time;
    // Begin with all earlier unique values. The loop removes those that the object keeps.
    let mut released: BTreeSet<_> = before
        .into_iter()
        .flat_map(|object| object.unique_keys(schema))
        .map(|(key, _)| key)
        .collect();
    let mut assignments = Vec::new();
    // The number of its own reserved former usernames that the object takes back.
    let mut reclaimed = 0;
    for (key, value) in after.unique_keys(schema) {
        if released.remove(&key) {
            // The object had this unique value before the change, so no other object can own it.
            continue;
        }
        let renamed = before.is_some() && key.attribute == LOGIN_NAME;
        let ownership = if renamed && is_planted(PlantedBug::RenameSkipsUniqueness) {
            Ownership::Nobody
        } else {
            find_owner(view, now, after, &key)?
        };
        if matches!(ownership, Ownership::Same) {
            // The value is still assigned to this object, for example as its reserved former
            // username, so it takes the value back.
            let reservation_end = end_own_reservation(view, after, &key)?;
            reclaimed += reservation_end.iter().count();
            assignments.extend(reservation_end);
            continue;
        }
        // No other object may own the value, in this or any equivalent spelling.
        let spellings = stored_spellings(view, &key)?.into_iter();
        let spelling_owners =
            spellings.map(|(text, _)| find_owner(view, now, after, &key.with(&text)));
        for ownership in [Ok(ownership)].into_iter().chain(spelling_owners) {
            match ownership? {
                Ownership::Nobody | Ownership::Same => {}
                // The value is free once these events have removed an obsolete claim to it.
                Ownership::Ended(events) => assignments.extend(events),
                Ownership::Other {
                    id,
                    kind,
                    ownership: reason,
                } => {
                    return reject(Rejection::ValueTaken {
                        attribute: schema.name(key.attribute),
                        value: value.clone(),
                        kind,
                        holder: id,
                        ownership: reason,
                    });
                }
            }
        }
        let holder = after.id;
        assignments.push(StateChangeEvent::UniqueValueAssigned { key, holder });
    }
    let mut events = Vec::new();
    released.retain(|key| !key.is_never_reused(schema));
    for key in released {
        events.push(free_or_reserve(view, now, after, key, reclaimed)?);
    }
    events.extend(assignments);
    Ok(events)
}

/// The password hash of an object. The table of hashes is read only if the object has a password.
pub(crate) fn stored_hash<V: StateView>(
    view: &V,
    object: &DirectoryObject,
) -> Result<Option<StoredHash>, V::Error> {
    match object.password_version {
        Some(_) => view.verifier(&object.id),
        None => Ok(None),
    }
}

/// Finds the object that a request names, or returns a rejection.
pub(crate) fn find<V: StateView>(
    view: &V,
    selector: &ObjectSelector,
) -> Result<DirectoryObject, ExecutionError<V::Error>> {
    let found = selector.find_with_aliases(view, |id| view.object(id))?;
    found.map_err(ExecutionError::Rejected)
}

/// Finds the account with this id, or returns a rejection.
pub(crate) fn find_account<V: StateView>(view: &V, id: ObjectId) -> RuleResult<V, DirectoryObject> {
    find(view, &ObjectSelector::AccountId(id))
}

/// Rejects a request that expects another version of the object. Call this only after the check of
/// permissions, because the rejection reveals the version.
pub(crate) fn check_version<E>(
    object: &DirectoryObject,
    expected: Option<Revision>,
) -> Result<(), ExecutionError<E>> {
    match expected {
        Some(expected) if expected != object.version => reject(Rejection::VersionMismatch {
            account: object.id,
            expected,
            actual: object.version,
        }),
        Some(_) | None => Ok(()),
    }
}

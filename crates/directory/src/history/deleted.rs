//! Deleted objects and former usernames.
//!
//! A deleted object leaves a tombstone for a limited time. Until the tombstone expires, no other
//! object can get the unique values of the deleted one, and the object can be restored with its id,
//! password, MFA methods, groups and POSIX number. An admin can erase it earlier. A username that
//! an account gives up also stays reserved for that account for a limited time, so that a new owner
//! is not mistaken for the former one. Both periods are measured by the timestamps of commands, and
//! later commands remove expired tombstones and reservations.
//!
//! To *purge* a deleted object is to erase it. Its *former memberships* are those that ended with
//! its deletion; they are stored so that a restore can bring them back.

use crate::{
    apps::client,
    authentication::{factor::has_second_factor, token::AccountToken},
    engine::{
        command::ObjectSelector,
        event::{ObjectChangeKind, StateChangeEvent},
        execute::{Execution, ExecutionError, OperationExecution, RuleResult, reject, stored_hash},
        level::FeatureLevel,
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    groups::{
        members::{AddedMemberships, DirectoryLimit, MemberValidator, check_limit, touch_group},
        suspended::rejoin_deleted_group,
    },
    history::{
        change_record::{ChangeRecord, ChangedGroup},
        recorded::DirectoryWideChange,
        redaction::begin_redaction,
        versions::{last_record_of_deleted, placeholder_object},
    },
    model::{
        ChangeMetadata, Revision, StoredHash, Time,
        id::ObjectId,
        name::Username,
        object::{DirectoryObject, ObjectKind, UniqueValueKey},
        schema::{DORMANCY_DEADLINE, LOGIN_NAME, MEMBER_RULE, PASSWORD_SOURCE, SECOND_FACTORS},
        spelling::aliases,
    },
    providers::has_link,
    site::settings::DirectorySetting,
    sources::unmatched_hash,
};

/// The data that is stored of a deleted object, so that it can be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tombstone {
    /// The object as it was before its deletion.
    pub object: DirectoryObject,
    /// Password hash of the deleted account; a restored account gets it back.
    pub verifier: Option<StoredHash>,
    /// MFA methods of the deleted user, from feature level 16.
    pub factors: Vec<AccountToken>,
    /// Time, author and client address of the deletion.
    pub deletion: ChangeMetadata,
    /// Revision of the command that deleted the object.
    pub revision: Revision,
    /// Time until which the deleted object can be restored.
    pub until: Time,
}

/// A username that is reserved for the account that had it last.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UsernameReservation {
    /// Id of the account that had the username last. The account may have been deleted.
    pub owner: ObjectId,
    /// The reserved username, as a key of the index of unique values.
    pub key: UniqueValueKey,
}

/// A tombstone of a deleted object or a reservation of a username, with the time at which it
/// expires.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Expiry {
    /// Time at which the tombstone or the reservation expires.
    pub time: Time,
    /// The tombstone or the username reservation that expires.
    pub item: ExpiringItem,
}

/// Stored data that expires: the tombstone of a deleted object or the reservation of a username.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ExpiringItem {
    /// The tombstone of the object with this id.
    Tombstone(ObjectId),
    /// The reservation of a former username.
    Reservation(UsernameReservation),
}

/// Maximum number of expired tombstones and reservations that one command removes, so that no
/// command is slow. A maximum of one would never reduce a backlog.
const EXPIRED_MAX: usize = 2;

impl<V: StateView> OperationExecution<'_, V> {
    /// Creates the tombstone of an object that is being deleted. `None` if the directory keeps no
    /// deleted objects.
    pub(crate) fn tombstone(
        &self,
        object: &DirectoryObject,
    ) -> Result<Option<Tombstone>, V::Error> {
        let view = self.view;
        let kept_ms = view.setting(DirectorySetting::Tombstones)?;
        if kept_ms == 0 {
            return Ok(None);
        }
        let verifier = stored_hash(view, object)?;
        let mut factors = Vec::new();
        if has_second_factor(object) && view.level()? >= FeatureLevel::SAFE_DEFAULTS {
            factors = view.tokens_at(&object.id, None)?;
            factors.retain(|token| token.second_factor().is_some());
        }
        Ok(Some(Tombstone {
            object: object.clone(),
            verifier,
            factors,
            deletion: self.stamp.clone(),
            revision: self.revision,
            until: self.stamp.time.after(kept_ms),
        }))
    }
}

/// Events that free the unique values of an object that can no longer be restored. Its username
/// stays reserved for a period that began with the deletion.
pub(crate) fn free_unique_values<V: StateView>(
    view: &V,
    now: Time,
    deleted_at: Time,
    object: &DirectoryObject,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let schema = view.schema();
    let mut events = Vec::new();
    for (key, _) in object.unique_keys(schema) {
        if key.is_never_reused(schema) {
            continue;
        }
        let reserved_until = reserved_until(view, &key, deleted_at)?.filter(|until| *until > now);
        events.push(match reserved_until {
            Some(until) => StateChangeEvent::NameReserved {
                reservation: UsernameReservation {
                    owner: object.id,
                    key,
                },
                until,
            },
            None => StateChangeEvent::UniqueValueFreed { key },
        });
    }
    Ok(events)
}

/// Time until which a unique value stays reserved after an object gave it up at `released_at`;
/// `None` if the value is free at once.
fn reserved_until<V: StateView>(
    view: &V,
    key: &UniqueValueKey,
    released_at: Time,
) -> Result<Option<Time>, V::Error> {
    if key.attribute != LOGIN_NAME {
        return Ok(None);
    }
    let ms = view.setting(DirectorySetting::ReservedNames)?;
    Ok((ms > 0).then(|| released_at.after(ms)))
}

/// The event that frees or reserves a unique value that an existing object gives up. `reclaimed` is
/// the number of reserved names that the same change assigns to the object again; they do not count
/// towards the limit of reserved names.
pub(crate) fn free_or_reserve<V: StateView>(
    view: &V,
    now: Time,
    object: &DirectoryObject,
    key: UniqueValueKey,
    reclaimed: usize,
) -> Result<StateChangeEvent, ExecutionError<V::Error>> {
    let Some(until) = reserved_until(view, &key, now)? else {
        return Ok(StateChangeEvent::UniqueValueFreed { key });
    };
    let owner = object.id;
    let reserved_count = view.reserved_of(&owner)?.len();
    check_limit(
        DirectoryLimit::ReservedNames,
        (reserved_count + 1).saturating_sub(reclaimed),
    )?;
    let reservation = UsernameReservation { owner, key };
    Ok(StateChangeEvent::NameReserved { reservation, until })
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Restores a deleted object with its password, its MFA methods and its group memberships.
    pub(crate) fn restore(self, tombstone: Tombstone) -> RuleResult<V> {
        let mut object = tombstone.object;
        client::check_change(self.view, None, &object)?;
        let id = object.id;
        object.set_version(self.revision, self.stamp.clone());
        let mut verifier = tombstone.verifier;
        // A tombstone written below feature level 16 has no MFA methods, even if the account's
        // attribute lists some.
        let has_lost_factors =
            tombstone.factors.is_empty() && object.attributes.contains_key(&SECOND_FACTORS);
        if has_lost_factors {
            object.attributes.remove(&SECOND_FACTORS);
        }
        if has_lost_factors && self.view.level()? >= FeatureLevel::SAFE_DEFAULTS {
            // Replace the password with a hash that matches none, so that the account cannot log in
            // without MFA.
            verifier = Some(unmatched_hash(self.revision));
            object.password_version = Some(self.revision);
            // An identity provider or an LDAP source would let the user in without that password,
            // so also disable the account until an admin enables it.
            if has_link(&object) || object.has(PASSWORD_SOURCE) {
                object.hold_manually();
            }
        }
        // The user could not respond to an inactivity warning while deleted.
        object.attributes.remove(&DORMANCY_DEADLINE);
        let mut events = vec![
            StateChangeEvent::ObjectStored(object.clone()),
            StateChangeEvent::TombstoneRemoved { id },
        ];
        events.extend(verifier.map(|verifier| StateChangeEvent::VerifierStored { id, verifier }));
        events.extend(tombstone.factors.into_iter().map(AccountToken::into_event));
        let groups = self.restore_memberships(&id, &mut events)?;
        // The accounts of a large group were only hidden (`groups/suspended.rs`).
        if self.view.suspended_groups()?.contains(&id) {
            events.push(StateChangeEvent::SuspensionEnded { group: id });
        }
        let record = ChangeRecord {
            previous: Some(tombstone.revision),
            change_kind: ObjectChangeKind::Restored,
            groups,
            ..ChangeRecord::between(None, &object)
        };
        Ok(Execution::object(object, record, events))
    }

    /// Erases a deleted object: its tombstone, its reserved usernames, and all names and values in
    /// its history.
    pub(crate) fn purge(self, target: &ObjectSelector) -> RuleResult<V> {
        let view = self.view;
        let (object, deletion, mut events) = match target.find_deleted(view)? {
            Ok(tombstone) => {
                let events = erase_tombstone(view, &tombstone.object)?;
                (tombstone.object, tombstone.revision, events)
            }
            // The object has no tombstone, but the history may still have its names and values.
            Err(Rejection::NotDeleted { .. }) if view.level()? >= FeatureLevel::SAFE_DEFAULTS => {
                let (object, deletion) = find_in_history(view, target)?;
                (object, deletion, Vec::new())
            }
            Err(rejection) => return reject(rejection),
        };
        let id = object.id;
        for (key, _) in view.reserved_of(&id)? {
            events.extend(end_reservation(UsernameReservation { owner: id, key }));
        }
        events.extend(begin_redaction(self.retention, view, id, deletion)?);
        let record = ChangeRecord::for_purge(self.stamp, &object, deletion);
        let erased = placeholder_object(id, object.kind, object.version);
        Ok(Execution::object(erased, record, events))
    }

    /// Ends the reservation of a username, so that any account can have it.
    pub(crate) fn free_name(self, name: &Username) -> RuleResult<V> {
        let key = UniqueValueKey::username(name);
        let exact_spelling = self.view.unique_value_owner(&key)?;
        let exact_spelling = exact_spelling.map(|owner| (name.to_string(), owner));
        let mut change = None;
        let mut events = Vec::new();
        // The name may be reserved in the given spelling or in an equivalent one (`aliases`).
        for (text, owner) in exact_spelling.into_iter().chain(aliases(self.view, &key)?) {
            let key = key.with(&text);
            let reserved = UsernameReservation { owner, key };
            if self.view.reserved_until(&reserved)?.is_some() {
                change = Some(DirectoryWideChange::NameFreed { owner });
                events.extend(end_reservation(reserved));
            }
        }
        if change.is_none() {
            return reject(Rejection::NotReserved { name: name.clone() });
        }
        Ok(self.directory_result(change, events))
    }
}

/// Events that remove the tombstone of a purged object, and free its unique values.
fn erase_tombstone<V: StateView>(
    view: &V,
    object: &DirectoryObject,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let schema = view.schema();
    let mut events = vec![StateChangeEvent::TombstoneRemoved { id: object.id }];
    remove_former_memberships(view, object.id, &mut events)?;
    let keys = object.unique_keys(schema).map(|(key, _)| key);
    let freed = keys.filter(|key| !key.is_never_reused(schema));
    events.extend(freed.map(|key| StateChangeEvent::UniqueValueFreed { key }));
    Ok(events)
}

fn remove_former_memberships<V: StateView>(
    view: &V,
    deleted_id: ObjectId,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    for membership in view.former_memberships(&deleted_id)? {
        events.push(StateChangeEvent::FormerMembershipRemoved {
            deleted_id,
            membership,
        });
    }
    Ok(())
}

/// Id of a deleted object that remains only in the history, if the selector still names it.
pub fn id_in_history<V: StateView>(
    view: &V,
    target: &ObjectSelector,
) -> Result<Option<ObjectId>, V::Error> {
    match find_in_history(view, target) {
        Ok((object, _)) => Ok(Some(object.id)),
        Err(ExecutionError::Rejected(_)) => Ok(None),
        Err(ExecutionError::ReadFailed(error)) => Err(error),
    }
}

/// Finds a deleted object that remains only in the history, and the revision of its deletion. It
/// can be found by username while that name is reserved.
fn find_in_history<V: StateView>(
    view: &V,
    target: &ObjectSelector,
) -> Result<(DirectoryObject, Revision), ExecutionError<V::Error>> {
    // `find_with_aliases` resolves the selector to an id, and returns only the object that the
    // closure loads. So the closure passes the revision out through this variable.
    let mut deletion = None;
    let found = target.find_with_aliases(view, |id| {
        // The deletion record remains after a restore, so check the current state first.
        if view.object(id)?.is_some() || view.tombstone(id)?.is_some() {
            return Ok(None);
        }
        let Some((revision, record)) = last_record_of_deleted(view, id)? else {
            return Ok(None);
        };
        deletion = Some(revision);
        Ok(record.last_state())
    })?;
    match (found, deletion) {
        (Ok(object), Some(deletion)) => Ok((object, deletion)),
        (Err(rejection @ Rejection::WrongKind { .. }), _) => reject(rejection),
        (Ok(_) | Err(_), _) => reject(Rejection::NotDeleted {
            object: target.clone(),
        }),
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Adds events that restore the memberships which ended when an object was deleted, and returns
    /// the groups that it rejoins. If the other side of a membership is deleted too, its tombstone
    /// gets the membership, so that restoring that object restores the membership.
    fn restore_memberships(
        &self,
        restored_id: &ObjectId,
        events: &mut Vec<StateChangeEvent>,
    ) -> RuleResult<V, Vec<ChangedGroup>> {
        let view = self.view;
        let mut groups = Vec::new();
        let mut restored = Vec::new();
        let mut added = AddedMemberships::default();
        for membership in view.former_memberships(restored_id)? {
            let other = if membership.group == *restored_id {
                membership.member
            } else {
                membership.group
            };
            events.push(StateChangeEvent::FormerMembershipRemoved {
                deleted_id: *restored_id,
                membership,
            });
            if let Some(other) = view.object(&other)? {
                // The group's current rule decides whether a restored user joins.
                if membership.kind == ObjectKind::User && other.has(MEMBER_RULE) {
                    events.push(membership.clear_end());
                    continue;
                }
                added.add(&membership);
                restored.push(membership);
                if membership.member == *restored_id {
                    groups.push(touch_group(other, self.revision, &self.stamp, events));
                }
            } else if view.tombstone(&other)?.is_some() {
                // The other side is deleted too, so the membership waits for its restore.
                if membership.group == other {
                    let former_max = self.retention.ended_memberships_max;
                    events.extend(rejoin_deleted_group(view, membership, former_max)?);
                } else {
                    events.push(StateChangeEvent::FormerMembershipStored {
                        deleted_id: other,
                        membership,
                    });
                }
            }
        }
        // Check cycles and limits only now, when `added` has all memberships that return. They are
        // sorted by group, and each group needs a validator of its own.
        for memberships in restored.chunk_by(|a, b| a.group == b.group) {
            let mut validator = MemberValidator::for_restore(view, memberships[0].group, &added);
            for membership in memberships {
                validator.check_member(membership)?;
            }
        }
        events.extend(restored.into_iter().map(StateChangeEvent::MemberAdded));
        Ok(groups)
    }
}

/// The events that end the reservation of a username, and free the name.
pub(crate) fn end_reservation(reservation: UsernameReservation) -> [StateChangeEvent; 2] {
    let key = reservation.key.clone();
    [
        StateChangeEvent::ReservationEnded { reservation },
        StateChangeEvent::UniqueValueFreed { key },
    ]
}

/// Adds events that remove some expired tombstones and reservations, except those that the current
/// command already ends.
pub(crate) fn remove_expired<V: StateView>(
    view: &V,
    now: Time,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    // Usually no tombstone or reservation has expired, so first read only the one that expires
    // next.
    if view.next_expirations(1)?.iter().all(|due| due.time > now) {
        return Ok(());
    }
    // Below `PUNCTUAL_EXPIRY`, an expired tombstone is left to a later command if this command
    // gives its object a membership.
    let membership_delays_expiry = view.level()? < FeatureLevel::PUNCTUAL_EXPIRY;
    for due in view.next_expirations(EXPIRED_MAX)? {
        let should_skip = |event| {
            removes_item(event, &due.item)
                || (membership_delays_expiry && adds_membership(event, &due.item))
        };
        if due.time > now || events.iter().any(should_skip) {
            continue;
        }
        match due.item {
            ExpiringItem::Reservation(reserved) => events.extend(end_reservation(reserved)),
            ExpiringItem::Tombstone(id) => expire_tombstone(view, now, id, events)?,
        }
    }
    Ok(())
}

/// Adds the events that remove an expired tombstone and what is stored with it. `events` has the
/// events of the current command; those that conflict with the removal are dropped.
fn expire_tombstone<V: StateView>(
    view: &V,
    now: Time,
    id: ObjectId,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    let Some(tombstone) = view.tombstone(&id)? else {
        return Ok(());
    };
    // The object can no longer be restored, so drop the former memberships that this command would
    // give it. A suspended membership that the command adds is removed later, with the others of
    // its group.
    events.retain(|event| !stores_former_membership(event, &id));
    events.push(StateChangeEvent::TombstoneRemoved { id });
    // The object's offboarding checklist goes too, even if this command has just updated it.
    events.retain(|event| !sets_checklist(event, &id));
    events.extend(crate::provisioning::forget_checklist(view, id)?);
    // This command may already remove some former memberships because they expired. Drop those
    // events, so that none is removed twice.
    events.retain(|event| !removes_former_membership(event, &id));
    remove_former_memberships(view, id, events)?;
    let freed = free_unique_values(view, now, tombstone.deletion.time, &tombstone.object)?;
    events.extend(freed);
    Ok(())
}

fn removes_item(event: &StateChangeEvent, item: &ExpiringItem) -> bool {
    match (event, item) {
        (StateChangeEvent::TombstoneRemoved { id }, ExpiringItem::Tombstone(expiring)) => {
            id == expiring
        }
        (
            StateChangeEvent::ReservationEnded { reservation },
            ExpiringItem::Reservation(expiring),
        ) => reservation == expiring,
        _ => false,
    }
}

/// Whether the event gives a deleted object a former or a suspended membership.
fn adds_membership(event: &StateChangeEvent, item: &ExpiringItem) -> bool {
    let ExpiringItem::Tombstone(id) = item else {
        return false;
    };
    stores_former_membership(event, id)
        || matches!(event, StateChangeEvent::MemberAdded(membership) if membership.group == *id)
}

fn sets_checklist(event: &StateChangeEvent, id: &ObjectId) -> bool {
    matches!(event, StateChangeEvent::ChecklistSet { account, .. } if account == id)
}

fn stores_former_membership(event: &StateChangeEvent, id: &ObjectId) -> bool {
    matches!(event, StateChangeEvent::FormerMembershipStored { deleted_id, .. } if deleted_id == id)
}

fn removes_former_membership(event: &StateChangeEvent, id: &ObjectId) -> bool {
    matches!(event, StateChangeEvent::FormerMembershipRemoved { deleted_id, .. } if deleted_id == id)
}

/// Current owner of a unique value that a command wants to assign to an object.
pub(crate) enum Ownership {
    /// No object has the unique value.
    Nobody,
    /// The unique value already belongs to the object that requests it, or that object was its last
    /// owner.
    Same,
    /// The unique value is free once these events are applied: its reservation has expired, or it
    /// is a POSIX number that no object has any more.
    Ended(Vec<StateChangeEvent>),
    /// Another object has the unique value or has it reserved.
    Other {
        /// Id of the object that has the unique value.
        id: ObjectId,
        /// Whether the object that has the unique value is a user, a service or a group.
        kind: ObjectKind,
        /// Whether the value's owner exists, was deleted, or only has the value reserved.
        ownership: OwnershipReason,
    },
}

/// Reason why another object owns a unique value: it has the value, was deleted with it, or has it
/// reserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OwnershipReason {
    /// The owner exists and has the unique value.
    Current,
    /// The owner was deleted with this unique value and can be restored.
    Deleted,
    /// The owner gave up the unique value, which stays reserved for it until this time.
    Reserved(Time),
}

/// Determines whether an object can get a unique value, or which object owns the value.
pub(crate) fn find_owner<V: StateView>(
    view: &V,
    now: Time,
    object: &DirectoryObject,
    key: &UniqueValueKey,
) -> Result<Ownership, V::Error> {
    let Some(id) = view.unique_value_owner(key)? else {
        return Ok(Ownership::Nobody);
    };
    if id == object.id {
        return Ok(Ownership::Same);
    }
    let schema = view.schema();
    let has_key = |holder: &DirectoryObject| holder.unique_keys(schema).any(|(own, _)| own == *key);
    let owned_by_other = |kind, ownership| Ownership::Other {
        id,
        kind,
        ownership,
    };
    let free = || {
        Ownership::Ended(vec![StateChangeEvent::UniqueValueFreed {
            key: key.clone(),
        }])
    };
    // The index names another owner. It may have the value now, have it in its tombstone, or have
    // it reserved.
    let existing = view.object(&id)?;
    if let Some(holder) = existing.as_ref().filter(|holder| has_key(holder)) {
        return Ok(owned_by_other(holder.kind, OwnershipReason::Current));
    }
    let tombstone = view.tombstone(&id)?;
    if let Some(tombstone) = tombstone.filter(|tombstone| has_key(&tombstone.object)) {
        if is_planted(PlantedBug::TombstoneFreesName) {
            return Ok(free());
        }
        let kind = tombstone.object.kind;
        return Ok(owned_by_other(kind, OwnershipReason::Deleted));
    }
    let reserved = UsernameReservation {
        owner: id,
        key: key.clone(),
    };
    Ok(match view.reserved_until(&reserved)? {
        Some(until) if until > now => {
            // The former owner may be gone. Then report the kind of the object that asks.
            let kind = existing.map_or(object.kind, |holder| holder.kind);
            owned_by_other(kind, OwnershipReason::Reserved(until))
        }
        Some(_) => Ownership::Ended(end_reservation(reserved).to_vec()),
        // The index keeps a released POSIX number only so that it is not assigned automatically
        // again.
        None if key.is_never_reused(schema) => free(),
        // Nothing explains the index entry. It still blocks the value.
        None => owned_by_other(object.kind, OwnershipReason::Current),
    })
}

/// The event that ends the reservation of a unique value when its former owner gets the value
/// again. `None` if the value was not reserved.
pub(crate) fn end_own_reservation<V: StateView>(
    view: &V,
    object: &DirectoryObject,
    key: &UniqueValueKey,
) -> Result<Option<StateChangeEvent>, V::Error> {
    let reservation = UsernameReservation {
        owner: object.id,
        key: key.clone(),
    };
    let until = view.reserved_until(&reservation)?;
    Ok(until.map(|_| StateChangeEvent::ReservationEnded { reservation }))
}

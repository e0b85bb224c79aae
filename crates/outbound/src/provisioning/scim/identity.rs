//! Identifies the resources of a user or a group at a target, and brings them up to date.
//!
//! A resource is an object's own if its id is stored, if it has the object's id as `externalId`, or
//! if it has a name that was free when its creation was sent. One that only has the name is a
//! *namesake*, and is changed only with `scim_adopts`.
//!
//! An object's *copy* is the stored record of what the target has for it. To *adopt* a namesake is
//! to manage it from now on.

use http::StatusCode;
use quorid_directory::{
    ObjectId,
    provisioning::{DesiredState, Observation, RemoteCopy, ScimUser, Step},
};
use quorid_service::Fault;

use super::{
    forms::Update,
    remote::Kind,
    resource::{Attribute, Edit, Resource, digests, is_targets_choice, user_values},
    round::Sender,
    search::{Filter, Lookup},
};
use crate::provisioning::{
    failure::{Blame, Failure},
    worker::Stop,
};

/// Maximum number of resources of one object that are looked at.
const DUPLICATES_MAX: usize = 8;

/// Reason why an object was not sent.
pub(super) enum Error {
    Failed(Failure),
    Stopped(Stop),
}

impl Error {
    /// Nests the two kinds of error, so that `?` passes on a [`Stop`] and leaves a [`Failure`] for
    /// the caller to handle.
    pub(super) fn split<T>(result: Result<T, Self>) -> Result<Result<T, Failure>, Stop> {
        match result {
            Ok(value) => Ok(Ok(value)),
            Err(Self::Failed(failure)) => Ok(Err(failure)),
            Err(Self::Stopped(stop)) => Err(stop),
        }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<Stop> for Error {
    fn from(stop: Stop) -> Self {
        Self::Stopped(stop)
    }
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        Self::Stopped(fault.into())
    }
}

/// A user or a group that the target should have.
#[derive(Clone, Copy)]
pub(super) struct Desired<'a> {
    pub(super) object: ObjectId,
    pub(super) kind: Kind,
    pub(super) name: &'a str,
    /// `None` for a group.
    pub(super) local_user: Option<&'a ScimUser>,
}

impl Desired<'_> {
    pub(super) fn values(&self, current: Option<&Resource>) -> Vec<Edit> {
        match self.local_user {
            Some(local_user) => user_values(local_user, current),
            None => vec![Attribute::DisplayName.to(self.name)],
        }
    }

    /// The values for a second attempt, if the target has rejected a user without a family name.
    /// Several targets require one, so the display name is used for it.
    pub(super) fn with_family_name<T>(
        &self,
        values: &[Edit],
        sent: &Result<T, Failure>,
    ) -> Option<Vec<Edit>> {
        if !matches!(sent, Err(failure) if failure.blame == Blame::Object) {
            return None;
        }
        let at = values
            .iter()
            .position(|edit| *edit == Attribute::FamilyName.to(""))?;
        let mut values = values.to_vec();
        values[at].value.clone_from(&self.local_user?.display_name);
        Some(values)
    }

    /// Whether Quorid created the resource, although its id is not stored: it has the object's id
    /// as `externalId`, or it has the claimed name and looks like what was sent.
    fn owns(&self, resource: &Resource, copy: &RemoteCopy) -> bool {
        let shown_name = resource.get(Attribute::DisplayName);
        // A user looks as sent if it has the email address or, without any address, no other
        // display name. A group has nothing but its name to compare.
        let is_as_sent =
            self.local_user
                .is_none_or(|local_user| match resource.addresses().next() {
                    Some(_) => resource.has_address(&local_user.mail),
                    None => shown_name.is_empty() || shown_name == local_user.display_name,
                });
        resource.belongs_to(self.object) || (is_claimed(self.kind, resource, copy) && is_as_sent)
    }

    /// The searches that find the resource if it cannot be read by id.
    pub(super) fn filters(&self) -> [Filter<'_>; 2] {
        [Filter::ExternalId(self.object), Filter::Name(self.name)]
    }
}

impl Sender<'_> {
    /// Sends a user or a group. Updates `copy` with everything learned, even on failure.
    pub(super) async fn send_object(
        &mut self,
        step: &Step,
        copy: &mut RemoteCopy,
    ) -> Result<(), Error> {
        let object = step.item.object;
        // A copy with a retry time had an earlier request, which may have arrived late and created
        // a second resource.
        let is_repetition = step
            .copy
            .as_ref()
            .is_some_and(|copy| copy.retry_at.is_some());
        let desired = match &step.desired_state {
            DesiredState::User(local_user) if local_user.user_name.is_empty() => {
                let why = "the user has no email address, which the app uses as the username";
                return Err(Failure::object(why).into());
            }
            DesiredState::User(local_user) => Desired {
                object,
                kind: Kind::User,
                name: &local_user.user_name,
                local_user: Some(local_user),
            },
            DesiredState::Group(name) => Desired {
                object,
                kind: Kind::Group,
                name,
                local_user: None,
            },
            DesiredState::Inactive { names, is_admitted } => {
                // Namesakes are deactivated only for a user who would have access if they could
                // log in, or whose creation conflicted. Otherwise anybody could deactivate an
                // account at the target by choosing its username.
                let adopts =
                    self.remote.options.adopts_existing && (*is_admitted || copy.has_conflict);
                return self
                    .deprovision(object, names, adopts, copy, is_repetition)
                    .await;
            }
            DesiredState::Purged if self.remote.options.deletes_purged => {
                return self.delete(object, copy).await;
            }
            // The target keeps purged users, so their accounts are only deactivated.
            DesiredState::Purged if !copy.is_group && (is_repetition || !step.is_confirmed()) => {
                copy.forget_others();
                return self
                    .deprovision(object, &[], /* adopts */ false, copy, is_repetition)
                    .await;
            }
            DesiredState::Purged
            | DesiredState::Unmanaged
            | DesiredState::Member(..)
            | DesiredState::NoMember => {
                return Ok(());
            }
        };
        self.create_or_update(desired, step, copy, is_repetition)
            .await
    }

    /// Updates the object's own resource, or creates one. `is_repetition` means that an earlier
    /// request may have arrived late, so the target is also searched for duplicates.
    async fn create_or_update(
        &mut self,
        desired: Desired<'_>,
        step: &Step,
        copy: &mut RemoteCopy,
        is_repetition: bool,
    ) -> Result<(), Error> {
        let object = desired.object;
        // Find the object's own resources: first by the stored id, and then by `externalId`.
        let mut own = Vec::new();
        let mut vanished_id = None;
        if !copy.id.is_empty() {
            let id = copy.id.clone();
            let filters = desired.filters();
            match self.remote.lookup(desired.kind, &id, &filters).await? {
                // The stored id now belongs to another object, whose resource must not be changed.
                Lookup::Found(resource)
                    if self.is_reassigned(desired.kind, object, &resource)? => {}
                Lookup::Found(resource) => own.push(resource),
                Lookup::Absent => {}
                // Update the resource without reading it. A 404 means that it is missing, provided
                // that the target itself still responds to `probe`.
                Lookup::Unreadable => match self.update_resource(desired, &id, None, copy).await {
                    Err(failure) if failure.is(StatusCode::NOT_FOUND) => {
                        self.remote.probe(desired.kind).await?;
                        vanished_id = (desired.kind == Kind::User).then_some(id);
                    }
                    changed => return Ok(changed?),
                },
            }
        }
        if own.is_empty() || is_repetition {
            let mut by_external_id = self.find_by_external_id(desired.kind, object).await?;
            by_external_id.retain(|resource| own.iter().all(|known| known.id != resource.id));
            own.extend(by_external_id);
        }
        // Without an own resource, create or adopt one. Otherwise update the first, and deactivate
        // a user's duplicates.
        let mut own = own.into_iter();
        let Some(first) = own.next() else {
            let result = self.create_or_adopt(desired, step, copy).await;
            // The account may only be hidden, so its id is remembered for deprovisioning.
            if let Some(id) = vanished_id.filter(|id| *id != copy.id) {
                copy.record(Observation::Unlisted(&id));
            }
            return result;
        };
        self.update_resource(desired, &first.id.clone(), Some(first), copy)
            .await?;
        if desired.kind == Kind::User {
            for duplicate in own {
                self.deactivate(&duplicate.id.clone(), Some(duplicate), &desired.filters())
                    .await?;
            }
        }
        Ok(())
    }

    /// The resources with an object's id as `externalId`.
    pub(super) async fn find_by_external_id(
        &mut self,
        kind: Kind,
        object: ObjectId,
    ) -> Result<Vec<Resource>, Failure> {
        let found = self.remote.search(kind, Filter::ExternalId(object)).await?;
        let mut by_external_id = found.unwrap_or_default();
        by_external_id.truncate(DUPLICATES_MAX);
        Ok(by_external_id)
    }

    /// Gives the resource `id` the object's attributes, and stores that id in `copy`. `current` is
    /// the resource as it was read; `None` if it cannot be read.
    pub(super) async fn update_resource(
        &mut self,
        desired: Desired<'_>,
        id: &str,
        current: Option<Resource>,
        copy: &mut RemoteCopy,
    ) -> Result<(), Failure> {
        let mut values = desired.values(current.as_ref());
        let is_newly_linked = copy.id != id;
        // Send `externalId` if the resource cannot be read, or is newly linked and does not have
        // it yet.
        let needs_external_id = current
            .as_ref()
            .is_none_or(|current| is_newly_linked && !current.belongs_to(desired.object));
        if needs_external_id {
            values.push(Attribute::ExternalId.to(desired.object));
        }
        if is_newly_linked {
            let is_created = current
                .as_ref()
                .is_some_and(|current| desired.owns(current, copy));
            link_resource(copy, id, is_created);
            if let Some(current) = &current {
                copy.record(Observation::Names(&current.names()));
            }
        }
        let sent_digests = desired.local_user.map(|_| digests(&values));
        if desired.local_user.is_some()
            && let Some(current) = current.as_ref()
        {
            values.retain(|edit| !is_targets_choice(edit, current, copy));
        }
        let unmanaged_before = copy.unmanaged_bits;
        // Mark these attributes as managed before the request: even if it fails, the target may
        // have their values afterwards.
        copy.unmanaged_bits &= !bits(values.iter().filter(|edit| !edit.value.is_empty()));
        let filters = desired.filters();
        let update = |values| Update {
            kind: desired.kind,
            id,
            current: current.clone(),
            values,
            unmanaged_bits: unmanaged_before,
            filters: &filters,
        };
        let mut updated = self.remote.update(update(&values)).await;
        let retry_values = desired.with_family_name(&values, &updated);
        if let Some(values) = &retry_values {
            copy.unmanaged_bits &= !Attribute::FamilyName.bit();
            updated = self.remote.update(update(values)).await;
        }
        let ignored = updated?;
        copy.sent_digests = sent_digests.unwrap_or_default();
        let values = retry_values.as_ref().unwrap_or(&values);
        // Attributes that the target has ignored, or that are empty here, are left to it.
        copy.unmanaged_bits |= ignored | bits(values.iter().filter(|edit| edit.value.is_empty()));
        Ok(())
    }

    /// The resource among namesakes that is the object's own, or that may be adopted.
    pub(super) fn own_or_adoptable(
        &self,
        desired: Desired<'_>,
        namesakes: Vec<Resource>,
        copy: &RemoteCopy,
    ) -> Result<Option<Resource>, Stop> {
        let mut adoptable = None;
        for resource in namesakes {
            if self.belongs_to_other(desired.object, &resource)? {
                continue;
            }
            if desired.owns(&resource, copy) {
                return Ok(Some(resource));
            }
            if self.remote.options.adopts_existing && resource.is_active() {
                adoptable.get_or_insert(resource);
            }
        }
        Ok(adoptable)
    }

    /// Whether the target has given a stored id to another object, as it may after a restore of its
    /// own.
    pub(super) fn is_reassigned(
        &self,
        kind: Kind,
        object: ObjectId,
        resource: &Resource,
    ) -> Result<bool, Stop> {
        // Check a group only if it has an `externalId`. Otherwise two groups with the same stored
        // id would each conclude that it belongs to the other.
        let has_external_id = !resource.get(Attribute::ExternalId).is_empty();
        Ok((kind == Kind::User || has_external_id) && self.belongs_to_other(object, resource)?)
    }

    /// Whether a resource belongs to another user or group of the directory.
    pub(super) fn belongs_to_other(
        &self,
        object: ObjectId,
        resource: &Resource,
    ) -> Result<bool, Stop> {
        let view = self.worker.view()?;
        if let Ok(other) = resource.get(Attribute::ExternalId).parse::<ObjectId>()
            && view.copy(&other)?.is_some()
        {
            return Ok(other != object);
        }
        // `externalId` names no known object. Look for one whose copy has this resource's id, among
        // all groups or among the users with one of its names.
        let is_group = resource.get(Attribute::UserName).is_empty();
        let mut others = if is_group { view.groups()? } else { Vec::new() };
        for name in resource.names() {
            let users = view.find_users(&name)?;
            others.extend(users.into_iter().map(|user| user.id));
        }
        for other in others.into_iter().filter(|other| *other != object) {
            if view
                .copy(&other)?
                .is_some_and(|copy| copy.id == resource.id)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The target's users with one of these names or addresses. `own_name`, unless empty, is a
    /// username that no other user can have, so it is not searched for as a username. `is_expected`
    /// means that a match was seen before.
    pub(super) async fn find_by_names(
        &mut self,
        names: &[String],
        own_name: &str,
        is_expected: bool,
    ) -> Result<Vec<Resource>, Failure> {
        let mut found = Vec::new();
        for name in names {
            if !name.eq_ignore_ascii_case(own_name) {
                found.extend(self.remote.find_by_name(Kind::User, name).await?);
            }
            if name.contains('@') {
                found.extend(self.remote.find_by_address(name, is_expected).await?);
            }
        }
        Ok(found)
    }
}

/// Whether a resource has the name under which a creation with an unknown outcome was sent.
/// Somebody else may have made it.
pub(super) fn is_claimed(kind: Kind, resource: &Resource, copy: &RemoteCopy) -> bool {
    !copy.claimed_name.is_empty()
        && resource.has_name(kind, &copy.claimed_name)
        && resource.get(Attribute::ExternalId).is_empty()
}

/// Makes `id` the resource that `copy` describes. Unless Quorid created it, all its attributes
/// start as unmanaged.
pub(super) fn link_resource(copy: &mut RemoteCopy, id: &str, is_created: bool) {
    if copy.namesake == id {
        copy.namesake.clear();
    }
    id.clone_into(&mut copy.id);
    copy.claimed_name.clear();
    copy.other_ids.retain(|other| other != id);
    copy.sent_digests.clear();
    copy.unmanaged_bits = if is_created { 0 } else { u32::MAX };
}

/// The set of attributes that the edits change, with one bit for each.
pub(super) fn bits<'a>(edits: impl Iterator<Item = &'a Edit>) -> u32 {
    edits.fold(0, |bits, edit| bits | edit.attribute.bit())
}

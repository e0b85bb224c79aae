//! Reconstructs earlier versions of objects by undoing later changes in a copy of the current
//! version.

use std::collections::BTreeMap;

use crate::{
    engine::{
        event::{ObjectChangeKind, ObjectChangeSummary},
        view::ObjectView,
    },
    history::{
        change_record::{ChangeRecord, PasswordEffect},
        recorded::HistoryRecord,
    },
    model::{
        ChangeAuthor, ChangeMetadata, ClientAddress, Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{AttributeNumber, OPEN_TO},
        value::AttributeValue,
    },
};

/// Maximum number of records that one command searches in the history of an object.
const SEARCHED_CHANGES_MAX: usize = 1_000;

/// Read access to the history of the directory's changes.
pub trait DirectoryHistoryReader: ObjectView {
    /// The history record of the change with this revision; `None` if nothing changed at the
    /// revision, or if the record has expired. The records of a purged object are redacted.
    fn recorded(&self, revision: Revision) -> Result<Option<HistoryRecord>, Self::Error>;

    /// The history record of an object's change with this revision. `None` also if the change
    /// concerned the directory as a whole.
    fn change(&self, revision: Revision) -> Result<Option<ChangeRecord>, Self::Error> {
        let recorded = self.recorded(revision)?;
        Ok(recorded.and_then(HistoryRecord::into_object))
    }

    /// Revisions of changes that belong to an object's history although they gave it no new
    /// version: changes of groups that it joined or left, and its own deletion. The newest revision
    /// comes first. With `before`, only earlier revisions are returned, at most `limit`.
    fn mentions(
        &self,
        id: &ObjectId,
        before: Option<Revision>,
        limit: usize,
    ) -> Result<Vec<Revision>, Self::Error>;
}

/// Maximum number of changes of an object that the server undoes to answer a retry. More changes
/// are rare while the outcome of the request is stored, and the client should not wait longer.
const UNDONE_MAX: usize = 1_000;

/// Reconstructs the object as the first answer to a request contained it, to answer a retry. If the
/// history no longer has all later changes, returns the current object, or the last version of a
/// deleted one. If that is unknown too, returns an object with only the id, kind and version from
/// the outcome.
pub fn object_in_first_answer<H: DirectoryHistoryReader>(
    history: &H,
    change: &ObjectChangeSummary,
) -> Result<DirectoryObject, H::Error> {
    let current = match history.object(&change.id)? {
        Some(object) => Some(object),
        None => {
            last_record_of_deleted(history, &change.id)?.and_then(|(_, record)| record.last_state())
        }
    };
    let original = match current.clone() {
        Some(object) => object_at_version(history, object, change.version)?,
        None => None,
    };
    let placeholder = || placeholder_object(change.id, change.kind, change.version);
    Ok(original.or(current).unwrap_or_else(placeholder))
}

/// The object as it was at an earlier version; `None` if the history no longer has all later
/// changes, or if there are too many to undo (`UNDONE_MAX`).
pub fn object_at_version<H: DirectoryHistoryReader>(
    history: &H,
    mut object: DirectoryObject,
    version: Revision,
) -> Result<Option<DirectoryObject>, H::Error> {
    for _ in 0..UNDONE_MAX {
        if object.version == version {
            return Ok(Some(object));
        }
        let Some(record) = history.change(object.version)? else {
            return Ok(None);
        };
        let Some(previous) = record.previous_version(&object.id) else {
            return Ok(None);
        };
        // The earlier record is needed only for the time and author of the earlier version.
        let Some(previous_record) = history.change(previous)? else {
            return Ok(None);
        };
        undo(&mut object, &record);
        object.set_version(previous, previous_record.stamp);
    }
    Ok(None)
}

/// History record of an object's deletion or purge, with its revision. `None` if the object never
/// existed or the history no longer has the record.
pub fn last_record_of_deleted<H: DirectoryHistoryReader>(
    history: &H,
    id: &ObjectId,
) -> Result<Option<(Revision, ChangeRecord)>, H::Error> {
    // The newest history record of a deleted object is that of its deletion or purge, because no
    // later change can concern the object.
    let Some(revision) = history.mentions(id, None, 1)?.pop() else {
        return Ok(None);
    };
    let record = history.change(revision)?;
    let own_record = record.filter(|record| record.id == *id);
    Ok(own_record.map(|record| (revision, record)))
}

/// The attributes and the password version that the object with this id had before a change; `None`
/// if it did not exist. `after` is the object after that change. An object that was purged has no
/// attributes.
pub(crate) fn object_before(
    id: &ObjectId,
    after: Option<DirectoryObject>,
    record: &ChangeRecord,
) -> Option<DirectoryObject> {
    if record.id == *id && record.change_kind == ObjectChangeKind::Deleted {
        let purged = || placeholder_object(record.id, record.kind, Revision(0));
        return Some(record.last_state().unwrap_or_else(purged));
    }
    // The object did not exist before its own creation, restore or purge.
    if record.id == *id && record.change_kind != ObjectChangeKind::Changed {
        return None;
    }
    let mut object = after?;
    undo(&mut object, record);
    Some(object)
}

/// Resets the attributes and the password version of an object to those before the recorded change.
fn undo(object: &mut DirectoryObject, record: &ChangeRecord) {
    if record.id != object.id {
        // The record is of another object. It has changed this object's attributes only if this is
        // an app whose `open_to` it set; a group that lost or regained a member has kept them.
        if let Some(closed) = record.closed_app(&object.id) {
            object.set_values(OPEN_TO, closed.before.clone());
        }
        return;
    }
    for (number, change) in &record.attributes {
        object.set_values(*number, change.before.clone());
    }
    object.is_vouched = record.was_vouched;
    object.password_version = match record.password {
        PasswordEffect::Kept => object.password_version,
        PasswordEffect::Set { before } => before,
        PasswordEffect::Removed { before } => Some(before),
    };
}

impl ChangeRecord {
    /// The object as it was before the recorded change deleted it; `None` if the change was no
    /// deletion, or if a purge has removed the creation metadata (`origin`) from the record.
    pub fn last_state(&self) -> Option<DirectoryObject> {
        let origin = self.origin.as_deref()?;
        let version = self.previous?;
        let mut object =
            DirectoryObject::empty(self.id, self.kind, version, origin.created.clone());
        object.changed = origin.changed.clone();
        undo(&mut object, self);
        Some(object)
    }
}

/// An object without attributes, for a change whose object is no longer in the history.
pub(crate) fn placeholder_object(
    id: ObjectId,
    kind: ObjectKind,
    version: Revision,
) -> DirectoryObject {
    let stamp = ChangeMetadata {
        time: Time(0),
        actor: ChangeAuthor::Unauthenticated,
        client: ClientAddress::unknown(),
    };
    DirectoryObject::empty(id, kind, version, stamp)
}

impl DirectoryObject {
    /// A service that is not stored, for evaluating rules against these attributes.
    pub fn draft_service(attributes: BTreeMap<AttributeNumber, Vec<AttributeValue>>) -> Self {
        Self {
            attributes,
            ..placeholder_object(ObjectId::MIN, ObjectKind::Service, Revision(0))
        }
    }

    /// Username of an account, or name of a group.
    pub fn name(&self) -> &str {
        match self.kind {
            ObjectKind::User | ObjectKind::Service => self.username(),
            ObjectKind::Group => self.group_name(),
        }
    }
}

/// The newest change of an object after `after` that matches; `None` if the history no longer has
/// it, or if it is more than [`SEARCHED_CHANGES_MAX`] changes ago.
pub(crate) fn last_change_where<H: DirectoryHistoryReader>(
    history: &H,
    after: Revision,
    object: &DirectoryObject,
    matches: impl Fn(&ChangeRecord) -> bool,
) -> Result<Option<(Revision, ChangeRecord)>, H::Error> {
    let mut version = Some(object.version);
    for _ in 0..SEARCHED_CHANGES_MAX {
        let Some(revision) = version.filter(|version| *version > after) else {
            break;
        };
        let Some(record) = history.change(revision)? else {
            break;
        };
        if matches(&record) {
            return Ok(Some((revision, record)));
        }
        version = record.previous_version(&object.id);
    }
    Ok(None)
}

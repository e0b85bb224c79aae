//! Redaction: removes the names and values of a purged object from its history records. A *purge*
//! erases a deleted object for good.
//!
//! Redacting a long history in one command would take too long. So the purge rewrites only its
//! newest records, and marks the object. Readers get all records of a marked object in redacted
//! form. Each later command rewrites a few more.

use crate::{
    engine::{event::StateChangeEvent, level::FeatureLevel, view::StateView},
    history::retention::Retention,
    model::{Revision, id::ObjectId},
};

/// Size of the history records that one command reads besides its own work, in bytes. It is small,
/// because hundreds of commands may share one transaction.
const CONTINUED_BYTES_MAX: u64 = 4096;

/// The events with which a purge redacts the history of an object, whose newest record has the
/// revision `newest`.
pub(crate) fn begin_redaction<V: StateView>(
    retention: &Retention,
    view: &V,
    object: ObjectId,
    newest: Revision,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let bytes_max = if view.level()? < FeatureLevel::DEFERRED_REDACTION {
        u64::MAX
    } else {
        retention.redacted_bytes_max
    };
    let mut events = Vec::new();
    let next = redact(view, object, newest, bytes_max, &mut events)?;
    events.extend(next.map(|next| StateChangeEvent::RedactionDeferred { object, next }));
    Ok(events)
}

/// Adds events that redact some more records of a marked object, and unmark it once all are
/// redacted.
pub(crate) fn continue_redaction<V: StateView>(
    view: &V,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    if let Some((object, from)) = view.first_deferred_redaction()? {
        let next = redact(view, object, from, CONTINUED_BYTES_MAX, events)?;
        events.push(match next {
            Some(next) => StateChangeEvent::RedactionDeferred { object, next },
            None => StateChangeEvent::RedactionEnded { object },
        });
    }
    Ok(())
}

/// Adds events that redact the records of an object from the revision `from` backwards, until more
/// than `bytes_max` were read. Returns the revision of the next record, if one may be left.
fn redact<V: StateView>(
    view: &V,
    object: ObjectId,
    from: Revision,
    bytes_max: u64,
    events: &mut Vec<StateChangeEvent>,
) -> Result<Option<Revision>, V::Error> {
    let keeps_permissions = view.level()? >= FeatureLevel::LASTING_REPORTS;
    let mut next = Some(from);
    let mut bytes = 0;
    while let Some(revision) = next
        && bytes <= bytes_max
    {
        let Some(record) = view.stored_change(revision)? else {
            return Ok(None);
        };
        bytes += record.bytes();
        next = record.previous_version(&object);
        // The chain also has records of other objects that gave this one a new version, such as the
        // deletion of a member. Those are not redacted.
        if record.id == object && !record.is_redacted() {
            events.push(StateChangeEvent::ChangeRedacted {
                revision,
                keeps_permissions,
            });
        }
    }
    Ok(next)
}

//! The *touched* objects: those whose deprovisioning status may have changed in the latest
//! revisions.
//!
//! The history has no record of a checklist or of a SCIM target's answer, so this list is in
//! memory.

use std::collections::{BTreeSet, VecDeque};

use parking_lot::Mutex;
use quorid_directory::{ObjectId, Revision, StateChangeEvent};

use crate::ReadView;

/// Maximum number of entries. Each has 24 bytes.
const ENTRIES_MAX: usize = 20_000;

#[derive(Debug, Default)]
pub(crate) struct Touched(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    /// Entries of this revision and earlier ones may have been dropped.
    dropped_until: Revision,
    objects: VecDeque<(Revision, ObjectId)>,
}

/// The object whose deprovisioning status an event may change. A checklist counts only if its user
/// has left, and a copy is what is known about an object at a SCIM target.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "few events concern a departure"
)]
pub(crate) fn subject(event: &StateChangeEvent) -> Option<ObjectId> {
    match event {
        StateChangeEvent::ChecklistSet {
            account,
            checklist: Some(checklist),
        } => checklist.departure.map(|_| *account),
        StateChangeEvent::CopySet { item, .. } => Some(item.object),
        StateChangeEvent::ObjectStored(object) => Some(object.id),
        StateChangeEvent::ObjectRemoved { id } => Some(*id),
        StateChangeEvent::MemberAdded(membership) | StateChangeEvent::MemberRemoved(membership) => {
            Some(membership.member)
        }
        _ => None,
    }
}

impl Touched {
    /// Records the objects that a write batch has touched. Call it before any reader can see the
    /// batch.
    pub(crate) fn add(&self, revision: Revision, objects: &[ObjectId]) {
        let mut entries = self.0.lock();
        for id in objects {
            if entries.objects.len() == ENTRIES_MAX
                && let Some((forgotten, _)) = entries.objects.pop_front()
            {
                entries.dropped_until = forgotten;
            }
            entries.objects.push_back((revision, *id));
        }
    }

    /// Forgets everything up to a revision, at which a snapshot replaces the state.
    pub(crate) fn reset(&self, dropped_until: Revision) {
        *self.0.lock() = Entries {
            dropped_until,
            objects: VecDeque::new(),
        };
    }

    fn after(&self, revision: Revision) -> Option<BTreeSet<ObjectId>> {
        let entries = self.0.lock();
        let newest = entries.objects.iter().rev();
        let newer = newest.take_while(|(at, _)| *at > revision);
        let is_complete = entries.dropped_until <= revision;
        is_complete.then(|| newer.map(|(_, id)| *id).collect())
    }
}

impl ReadView {
    /// A superset of the users whose checklist, accounts in apps, attributes or groups have changed
    /// after `revision`. `None` if too much has changed since. The list does not survive a restart,
    /// so `revision` must be one that this process has read.
    #[must_use]
    pub fn touched_after(&self, revision: Revision) -> Option<BTreeSet<ObjectId>> {
        self.touched.after(revision)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_list_is_never_returned() {
        let [ana, ben] = [1, 2].map(|byte| crate::field::object_id(&[byte; 16]).unwrap());
        let touched = Touched::default();
        touched.add(Revision(5), &[ana]);
        touched.add(Revision(6), &[ben]);
        assert_eq!(touched.after(Revision(4)), Some([ana, ben].into()));
        assert_eq!(touched.after(Revision(5)), Some([ben].into()));

        touched.add(Revision(7), &vec![ben; ENTRIES_MAX - 1]);
        assert_eq!(touched.after(Revision(4)), None);
        assert_eq!(touched.after(Revision(5)), Some([ben].into()));

        touched.reset(Revision(9));
        assert_eq!(touched.after(Revision(8)), None);
        assert_eq!(touched.after(Revision(9)), Some([].into()));
    }
}

//! Memberships at earlier revisions.
//!
//! The state of a membership is one `Time`: its expiry, [`Time::NEVER`] if it is permanent, or
//! [`ABSENT`] if it does not exist.
//!
//! Normally, the first record about a membership after a revision tells its state at that revision.
//! There are two gaps: the deletion of a group does not list its members as changes, and no
//! deletion records when memberships expire. These are filled from earlier records, and from the
//! memberships that restoring the deleted object would bring back.
//!
//! The *end* of a membership is its expiry. The *start* is the revision after which the timeline
//! indexes the history, and `present` is the current state.

use std::collections::{BTreeMap, BTreeSet};

use super::{Deletion, Timeline, equal_range};
use crate::{
    engine::{event::ObjectChangeKind, view::StateView},
    groups::{members::all_groups_of, staged::StagedChangePhase},
    history::change_record::ChangeRecord,
    model::{Revision, Time, id::ObjectId, object::ObjectKind},
};

/// The expiry that stands for a nonexistent membership. A permanent one has [`Time::NEVER`].
pub(super) const ABSENT: Time = Time(0);

/// The changes of memberships.
#[derive(Default)]
pub(super) struct Events {
    /// Sorted by member, group and revision, once `complete` has run.
    all: Vec<Event>,
    /// Positions in `all`, sorted by group.
    by_group: Vec<u32>,
    /// The expiries of the `Timed` steps. Stored separately to keep events small, as most have no
    /// expiry.
    ends: Vec<Expiries>,
    /// The members that are groups.
    groups: BTreeSet<ObjectId>,
}

struct Event {
    member: ObjectId,
    group: ObjectId,
    revision: Revision,
    step: Step,
}

#[derive(Clone, Copy)]
enum Step {
    Added,
    Removed,
    /// The change involves an expiry. The number is a position in [`Events::ends`].
    Timed(u32),
    /// The member was deleted.
    Deleted,
    /// A restore has brought the membership back, or would do so.
    Restored,
}

/// The expiry of a membership before and after a change.
#[derive(Clone, Copy)]
struct Expiries {
    before: Time,
    after: Time,
}

/// One version of an object.
struct Version {
    revision: Revision,
    /// The time of the change, if it restored the object after a deletion.
    restored_at: Option<Time>,
}

impl Events {
    pub(super) fn bytes(&self) -> usize {
        size_of_val(self.all.as_slice())
    }

    /// Adds the membership changes of a record whose member and group satisfy `is_selected`.
    pub(super) fn add(
        &mut self,
        revision: Revision,
        record: &ChangeRecord,
        is_selected: impl Fn(&ObjectId, &ObjectId) -> bool,
    ) {
        let untimed_step = |is_added| if is_added { Step::Added } else { Step::Removed };
        let mut steps = BTreeMap::new();
        for change in &record.members {
            self.note_kind(change.member, change.kind);
            steps.insert((change.member, record.id), untimed_step(change.added));
        }
        for change in &record.ends {
            // A change with an expiry replaces the plain addition or removal of that member. A side
            // without an expiry is absent or permanent, as the replaced step says; if there is
            // none, it is permanent.
            let timed = Step::Timed(self.ends.len() as u32);
            let untimed = steps.insert((change.member, record.id), timed);
            let implied = untimed.and_then(|step| self.recorded_expiries(step));
            let before = implied.map_or(Time::NEVER, |ends| ends.before);
            let after = implied.map_or(Time::NEVER, |ends| ends.after);
            self.ends.push(Expiries {
                before: change.before.unwrap_or(before),
                after: change.after.unwrap_or(after),
            });
        }
        // The groups that the changed object itself joined or left: by its deletion, by its
        // restore, or else by the groups' rules.
        for change in &record.groups {
            self.note_kind(record.id, record.kind);
            let step = match record.change_kind {
                _ if change.joined_by_rule => Step::Added,
                ObjectChangeKind::Deleted => Step::Deleted,
                ObjectChangeKind::Restored => Step::Restored,
                ObjectChangeKind::Created
                | ObjectChangeKind::Changed
                | ObjectChangeKind::Purged => Step::Removed,
            };
            steps.insert((record.id, change.group), step);
        }
        for ((member, group), step) in steps {
            if is_selected(&member, &group) {
                self.all.push(Event {
                    member,
                    group,
                    revision,
                    step,
                });
            }
        }
    }

    /// Adds all that is known of the memberships of deleted objects, and sorts the events.
    pub(super) fn complete<V: StateView>(
        &mut self,
        view: &V,
        start: Revision,
        deletions: &mut BTreeMap<ObjectId, Deletion>,
    ) -> Result<(), V::Error> {
        // Collect the revisions of the records about each deleted object: those that mention it,
        // and the chain of its own versions.
        let mut related_revisions = BTreeSet::new();
        for (id, deletion) in deletions.iter_mut() {
            related_revisions.extend(view.mentions(id, None, usize::MAX)?);
            self.add_restorable(view, id)?;
            let mut next = deletion.revisions.first().copied();
            while let Some(revision) = next
                && let Some(record) = view.change(revision)?
            {
                related_revisions.insert(revision);
                next = record.previous_version(id);
            }
            // A complete chain ends at the object's creation, which has no previous version.
            let is_history_incomplete = next.is_some();
            let is_unrestorable = view.object(id)?.is_none() && view.tombstone(id)?.is_none();
            let last_members = deletion.last_members.take();
            if is_unrestorable {
                // The state no longer has the members. They are known only from the list in the
                // deletion record, or from a complete history.
                deletion.lacks_members = deletion.kind == ObjectKind::Group
                    && is_history_incomplete
                    && last_members.is_none();
                for last in last_members.into_iter().flatten() {
                    self.add_at_deletion(last.member, last.kind, *id);
                }
            }
        }
        // Records after `start` are in the index already. Add the earlier ones.
        for &revision in related_revisions.range(..=start) {
            if let Some(record) = view.change(revision)? {
                self.add(revision, &record, |member, group| {
                    deletions.contains_key(member) || deletions.contains_key(group)
                });
            }
        }
        self.all
            .sort_unstable_by_key(|event| (event.member, event.group, event.revision));
        self.by_group = (0..self.all.len() as u32).collect();
        self.by_group
            .sort_unstable_by_key(|at| self.all[*at as usize].group);
        Ok(())
    }

    /// Adds the memberships that restoring a deleted object would bring back. A *suspended* group
    /// is deleted, but its accounts are still stored as its members, so those are added too.
    fn add_restorable<V: StateView>(
        &mut self,
        view: &V,
        deleted: &ObjectId,
    ) -> Result<(), V::Error> {
        for former in view.former_memberships(deleted)? {
            self.add_at_deletion(former.member, former.kind, former.group);
        }
        if view.suspended_groups()?.contains(deleted) {
            for member in direct_accounts(view, deleted)? {
                self.add_at_deletion(member, ObjectKind::User, *deleted);
            }
        }
        Ok(())
    }

    /// Remembers a member if it is a group, because events do not store the kind.
    fn note_kind(&mut self, member: ObjectId, kind: ObjectKind) {
        if kind == ObjectKind::Group {
            self.groups.insert(member);
        }
    }

    /// Adds a membership that existed when its member or its group was deleted. It is modelled as a
    /// restore at the highest revision, so that it sorts after all real events.
    fn add_at_deletion(&mut self, member: ObjectId, kind: ObjectKind, group: ObjectId) {
        self.note_kind(member, kind);
        self.all.push(Event {
            member,
            group,
            revision: Revision(u64::MAX),
            step: Step::Restored,
        });
    }

    /// The expiry before and after a step, if its record gives them.
    fn recorded_expiries(&self, step: Step) -> Option<Expiries> {
        let (before, after) = match step {
            Step::Added => (ABSENT, Time::NEVER),
            Step::Removed => (Time::NEVER, ABSENT),
            Step::Timed(at) => return Some(self.ends[at as usize]),
            Step::Deleted | Step::Restored => return None,
        };
        Some(Expiries { before, after })
    }

    fn for_member(&self, member: &ObjectId) -> &[Event] {
        equal_range(&self.all, member, |event| event.member)
    }

    fn for_group(&self, group: &ObjectId) -> impl Iterator<Item = &Event> {
        let event = |at: &u32| &self.all[*at as usize];
        equal_range(&self.by_group, group, |at| event(at).group)
            .iter()
            .map(event)
    }
}

impl<V: StateView> Timeline<'_, V> {
    /// The expiry that a membership had after `revision`, at which both the member and the group
    /// existed: [`ABSENT`] if there was no such membership. `None` if it has not changed since, so
    /// that the present state applies.
    pub(super) fn former_end(
        &self,
        member: &ObjectId,
        group: &ObjectId,
        revision: Revision,
    ) -> Result<Option<Time>, V::Error> {
        let index = &self.index.memberships;
        let events = equal_range(index.for_member(member), group, |event| event.group);
        let (earlier, later) =
            events.split_at(events.partition_point(|event| event.revision <= revision));
        let end_before = |event: &Event| Some(index.recorded_expiries(event.step)?.before);
        let end_after = |event: &Event| Some(index.recorded_expiries(event.step)?.after);
        // For an event that shows that the membership existed, but not its expiry: take the expiry
        // from the nearest record that gives one, or else from the present.
        let nearest_end = || -> Result<Time, V::Error> {
            let recorded = earlier.iter().rev().find_map(end_after);
            let recorded = recorded.or_else(|| later.iter().find_map(end_before));
            let end = recorded.or(self.present.membership_end(group, member)?);
            Ok(end.filter(|end| *end != ABSENT).unwrap_or(Time::NEVER))
        };

        let mut deletions = self
            .deletions()
            .get(group)
            .into_iter()
            .flat_map(|deletion| &deletion.revisions);
        // Whether the group was deleted after `revision` and before the next event. Such a deletion
        // has removed the membership without a record, so only earlier events give its state.
        let is_group_deleted_first = deletions.any(|deleted| {
            revision < *deleted && later.first().is_none_or(|next| *deleted < next.revision)
        });
        if is_group_deleted_first && let Some(last) = earlier.last() {
            // The last earlier event applies, unless a restore has since dropped the membership,
            // which leaves no record either.
            if self.was_restored_without_group(last, revision)? {
                return Ok(Some(ABSENT));
            }
            let end = end_after(last).map_or_else(nearest_end, Ok)?;
            if self.expired_while_deleted(last, end, revision)? {
                return Ok(Some(ABSENT));
            }
            return Ok(Some(end));
        }

        // Otherwise the next event tells the state before it.
        let Some(next) = later.first() else {
            return Ok(None);
        };
        // A membership that the next event brings back did not exist at `revision`, unless the
        // group was deleted only after that.
        if matches!(next.step, Step::Restored) && !is_group_deleted_first {
            return Ok(Some(ABSENT));
        }
        end_before(next).map_or_else(nearest_end, Ok).map(Some)
    }

    /// Whether the member or its deleted group was restored after the membership had expired,
    /// between `last` and `until`. A restore does not bring such a membership back, and no record
    /// shows its removal.
    fn expired_while_deleted(
        &self,
        last: &Event,
        end: Time,
        until: Revision,
    ) -> Result<bool, V::Error> {
        // If the group was last deleted before the expiry, all earlier restores were in time.
        if end == ABSENT || self.deletions()[&last.group].time < end {
            return Ok(false);
        }
        for id in [&last.member, &last.group] {
            for version in self.versions_after(id, last.revision)? {
                let is_late_restore = version.restored_at.is_some_and(|time| time >= end);
                if version.revision <= until && is_late_restore {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether an account was restored between `last` and `until` without rejoining its group,
    /// although the group existed. This happens if the group has a membership rule.
    fn was_restored_without_group(&self, last: &Event, until: Revision) -> Result<bool, V::Error> {
        if self.index.memberships.groups.contains(&last.member) {
            return Ok(false);
        }
        for version in self.versions_after(&last.member, last.revision)? {
            if version.restored_at.is_none() || version.revision > until {
                continue;
            }
            // The group existed then if its next version, the oldest listed, is not a restore.
            let group_versions = self.versions_after(&last.group, version.revision)?;
            let next = group_versions.last();
            if next.is_some_and(|next| next.restored_at.is_none()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The versions of an object after a revision, the newest first.
    fn versions_after(&self, id: &ObjectId, after: Revision) -> Result<Vec<Version>, V::Error> {
        let mut next = match self.present.object(id)? {
            Some(object) => Some(object.version),
            None => self
                .deletions()
                .get(id)
                .and_then(|deletion| deletion.revisions.last().copied()),
        };
        let mut versions = Vec::new();
        while let Some(revision) = next.filter(|revision| *revision > after)
            && let Some(record) = self.present.change(revision)?
        {
            let is_restoration =
                record.id == *id && record.change_kind == ObjectChangeKind::Restored;
            versions.push(Version {
                revision,
                restored_at: is_restoration.then_some(record.stamp.time),
            });
            next = record.previous_version(id);
        }
        Ok(versions)
    }

    /// The groups that any record names together with this member. May contain duplicates.
    pub(super) fn recorded_groups(&self, member: &ObjectId) -> impl Iterator<Item = ObjectId> {
        self.index
            .memberships
            .for_member(member)
            .iter()
            .map(|event| event.group)
    }

    /// The revisions at which an object has joined or left groups.
    pub(in crate::apps::access) fn membership_changes(
        &self,
        member: &ObjectId,
    ) -> impl Iterator<Item = Revision> {
        self.index
            .memberships
            .for_member(member)
            .iter()
            .map(|event| event.revision)
    }

    /// A superset of the groups that have contained an object since the start, at any depth.
    pub(in crate::apps::access) fn outer_groups(
        &self,
        member: &ObjectId,
    ) -> Result<Vec<ObjectId>, V::Error> {
        all_groups_of(member, |id| {
            let mut groups: Vec<_> = self.recorded_groups(id).collect();
            groups.extend(self.present_groups(id)?.keys());
            Ok(groups)
        })
    }

    /// A superset of the groups that have been direct members of this one since the start.
    pub(super) fn subgroups(&self, group: &ObjectId) -> Result<BTreeSet<ObjectId>, V::Error> {
        let index = &self.index.memberships;
        let recorded = index
            .for_group(group)
            .map(|event| event.member)
            .filter(|member| index.groups.contains(member));
        Ok(recorded.chain(self.present.nested_groups(group)?).collect())
    }

    /// A superset of the accounts that were in these groups between the start and `until`, at any
    /// depth.
    pub(in crate::apps::access) fn accounts_within(
        &self,
        mut groups: Vec<ObjectId>,
        until: Revision,
    ) -> Result<BTreeSet<ObjectId>, V::Error> {
        let index = &self.index.memberships;
        let mut accounts = BTreeSet::new();
        let mut visited = BTreeSet::new();
        while let Some(group) = groups.pop() {
            if !visited.insert(group) {
                continue;
            }
            groups.extend(self.subgroups(&group)?);
            accounts.extend(direct_accounts(self.present, &group)?);
            let is_account = |event: &&Event| !index.groups.contains(&event.member);
            for event in index.for_group(&group).filter(is_account) {
                // A member whose event comes after `until` counts only if it may have been in the
                // group before: the group was deleted, which hides its members, or the membership
                // is not known to have been absent at the start.
                if event.revision <= until
                    || self.deletions().contains_key(&group)
                    || self.former_end(&event.member, &group, self.start)? != Some(ABSENT)
                {
                    accounts.insert(event.member);
                }
            }
        }
        Ok(accounts)
    }
}

/// The accounts that are direct members of a group. A large change of members is stored in steps,
/// so the accounts of a committed but unfinished change are included.
fn direct_accounts<V: StateView>(view: &V, group: &ObjectId) -> Result<Vec<ObjectId>, V::Error> {
    let mut accounts = Vec::new();
    for &kind in ObjectKind::ACCOUNTS {
        accounts.extend(view.members(group, kind, usize::MAX)?);
    }
    for change in view.staged_changes()? {
        if change.group == *group && change.phase == StagedChangePhase::Committed {
            let staged = view.staged_members(change.id, usize::MAX)?;
            accounts.extend(staged.iter().map(|staged| staged.member));
        }
    }
    Ok(accounts)
}

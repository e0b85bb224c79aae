//! The directory at earlier revisions: the present with the later records of the history undone.
//!
//! One pass over the records makes an index of revisions and memberships. Objects are reconstructed
//! when they are read.

mod memberships;
mod moment;

use std::collections::{BTreeMap, BTreeSet};

use self::memberships::Events;
pub use self::moment::Moment;
pub(super) use self::moment::purged_name;
use crate::{
    apps::access::report::Obstacle,
    engine::{
        command::ObjectSelector, event::ObjectChangeKind, level::FeatureLevel, view::StateView,
    },
    history::{
        change_record::{ChangeRecord, GroupMemberChange},
        recorded::{DirectoryWideChange, HistoryRecord, SettingDiff},
    },
    model::{
        Revision, Time,
        id::ObjectId,
        object::{ObjectKind, SearchKey},
        schema::OPENS_APP,
        syntax::referenced,
    },
};

/// An index of the history records after a starting revision.
#[derive(Default)]
pub struct Index {
    /// Each object with the revisions that changed it. For a service, this includes changes of
    /// which groups are assigned to it. Changes of a group's members alone are left out.
    edits: Vec<(ObjectId, Revision)>,
    memberships: Events,
    /// For each attribute value, the groups that had it before a change. The search index of the
    /// present may no longer find them by it.
    former_values: BTreeMap<SearchKey, BTreeSet<ObjectId>>,
    /// The services that the records changed. `Timeline::new` adds the present apps and APIs.
    services: BTreeSet<ObjectId>,
    deletions: BTreeMap<ObjectId, Deletion>,
    /// The changes of settings, in the order of their revisions.
    settings: Vec<(Revision, SettingDiff)>,
    /// Each revision that raised the feature level, with the level before it.
    levels: Vec<(Revision, FeatureLevel)>,
}

/// An object that was deleted. It may have been restored since.
pub(super) struct Deletion {
    pub(super) kind: ObjectKind,
    /// Empty if the object was purged.
    pub(super) name: String,
    /// Time of the last deletion.
    pub(super) time: Time,
    /// Whether a purge has also erased what this group gave access to. The record of its deletion
    /// then has no `origin`.
    pub(super) lacks_permissions: bool,
    /// The members that the last deletion has recorded.
    last_members: Option<Vec<GroupMemberChange>>,
    /// Whether some former members of this group are in neither the state nor the history. Set by
    /// `Events::complete`.
    pub(super) lacks_members: bool,
    /// The revisions of all its deletions in the index, in ascending order.
    revisions: Vec<Revision>,
}

impl Deletion {
    pub(super) fn is_purged(&self) -> bool {
        self.name.is_empty()
    }

    /// The reason why a report that needs this purged object is impossible.
    pub(super) fn obstacle(&self, id: ObjectId) -> Obstacle {
        Obstacle::Purged {
            kind: self.kind,
            id,
            deleted: self.time,
        }
    }
}

impl Index {
    /// Adds a record. Records must be added in the order of their revisions.
    pub fn add(&mut self, revision: Revision, record: &HistoryRecord) {
        match record {
            HistoryRecord::Object(record) => self.add_change(revision, record),
            HistoryRecord::Directory(record) => match &record.change {
                DirectoryWideChange::Settings(changes) => {
                    self.settings
                        .extend(changes.iter().map(|change| (revision, *change)));
                }
                DirectoryWideChange::LevelRaised { before, .. } => {
                    self.levels.push((revision, *before))
                }
                DirectoryWideChange::AttributeDefined(_)
                | DirectoryWideChange::NameFreed { .. }
                | DirectoryWideChange::Revoked(_)
                | DirectoryWideChange::Restored(_)
                | DirectoryWideChange::SsoConfigured { .. } => {}
            },
        }
    }

    /// Approximate size in memory.
    pub fn bytes(&self) -> usize {
        size_of_val(self.edits.as_slice()) + self.memberships.bytes()
    }

    fn add_change(&mut self, revision: Revision, record: &ChangeRecord) {
        self.memberships
            .add(revision, record, |_member, _group| true);
        let changes_only_members = !record.kind.is_account()
            && record.change_kind == ObjectChangeKind::Changed
            && record.attributes.is_empty();
        if !changes_only_members {
            self.edits.push((record.id, revision));
        }
        // A change of a group's `opens_app` also counts as an edit of the apps that it names, and
        // of those that it restricted to their groups.
        let apps = record.attributes.get(&OPENS_APP).into_iter();
        let listed = apps
            .flat_map(|apps| apps.before.iter().chain(&apps.after))
            .filter_map(referenced);
        let closed = record.closed_apps.iter().map(|closed| closed.app);
        self.edits
            .extend(listed.chain(closed).map(|app| (app, revision)));
        match record.kind {
            ObjectKind::User => {}
            ObjectKind::Service => self.services.extend([record.id]),
            ObjectKind::Group => {
                for (attribute, change) in &record.attributes {
                    for value in &change.before {
                        self.former_values
                            .entry(SearchKey::new(*attribute, value))
                            .or_default()
                            .insert(record.id);
                    }
                }
            }
        }
        if record.change_kind == ObjectChangeKind::Deleted {
            // An object can be deleted again after a restore. Keep the earlier revisions.
            let earlier = self.deletions.remove(&record.id);
            let mut revisions = earlier.map(|earlier| earlier.revisions).unwrap_or_default();
            revisions.push(revision);
            let deletion = Deletion {
                kind: record.kind,
                name: record.name.clone(),
                time: record.stamp.time,
                lacks_permissions: record.origin.is_none(),
                last_members: record.last_members.clone(),
                lacks_members: false,
                revisions,
            };
            self.deletions.insert(record.id, deletion);
        }
    }
}

/// The states of the directory from one revision to the present.
pub struct Timeline<'a, V> {
    pub(super) present: &'a V,
    /// Whether unauthenticated clients may create accounts. The history is then consulted to find
    /// the accounts that such clients control.
    pub(super) is_open: bool,
    start: Revision,
    index: Index,
    cache: moment::Cache,
}

/// The facts about the present that a [`StateView`] does not give.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The ids of at least all apps and APIs.
    pub services: BTreeSet<ObjectId>,
    /// Whether clients without a login may create accounts.
    pub is_open: bool,
}

impl<'a, V: StateView> Timeline<'a, V> {
    /// `index` must have all records after `start`.
    pub fn new(
        present: &'a V,
        setup: Setup,
        start: Revision,
        mut index: Index,
    ) -> Result<Self, V::Error> {
        index.edits.sort_unstable();
        index.edits.dedup();
        index.services.extend(setup.services);
        index
            .memberships
            .complete(present, start, &mut index.deletions)?;
        Ok(Self {
            present,
            is_open: setup.is_open,
            start,
            index,
            cache: moment::Cache::default(),
        })
    }

    /// The state after `revision`, evaluated at `time`. The revision must not be before the start.
    pub fn at(&self, revision: Revision, time: Time) -> Moment<'_, V> {
        assert!(
            revision >= self.start,
            "the index is missing the changes after {revision}"
        );
        Moment {
            timeline: self,
            revision,
            time,
        }
    }

    /// The objects that a name may mean: its present holder first, then those that were deleted
    /// with it.
    pub(super) fn ids_by_name(&self, selector: &ObjectSelector) -> Result<Vec<ObjectId>, V::Error> {
        let name = match selector {
            ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id) => return Ok(vec![*id]),
            ObjectSelector::Username(name) => name.to_string(),
            ObjectSelector::GroupName(name) => name.to_string(),
        };
        let holder = selector.find_with_aliases(self.present, |id| self.present.object(id))?;
        let deleted = self
            .deletions()
            .iter()
            .filter(|(_, deletion)| deletion.name.eq_ignore_ascii_case(&name));
        Ok(holder
            .iter()
            .map(|holder| holder.id)
            .chain(deleted.map(|(id, _)| *id))
            .collect())
    }

    pub(super) fn deletions(&self) -> &BTreeMap<ObjectId, Deletion> {
        &self.index.deletions
    }

    /// A superset of the services that have been apps or APIs since the start.
    pub(super) fn services(&self) -> &BTreeSet<ObjectId> {
        &self.index.services
    }

    /// All accounts that have existed since the start.
    pub(super) fn accounts(&self) -> Result<BTreeSet<ObjectId>, V::Error> {
        let deleted = self
            .deletions()
            .iter()
            .filter(|(_, deletion)| deletion.kind.is_account());
        let present = self.present.account_ids()?;
        Ok(deleted.map(|(id, _)| *id).chain(present).collect())
    }

    /// The revisions that have changed an object since the start, in ascending order.
    pub(super) fn edits(&self, id: &ObjectId) -> impl DoubleEndedIterator<Item = Revision> {
        equal_range(&self.index.edits, id, |(object, _)| *object)
            .iter()
            .map(|(_, revision)| *revision)
    }

    /// The revisions that have raised the feature level.
    pub(super) fn level_raises(&self) -> impl Iterator<Item = Revision> {
        self.index.levels.iter().map(|(revision, _)| *revision)
    }
}

/// The items of a sorted slice that have this key.
fn equal_range<'a, T, K: Ord>(items: &'a [T], target: &K, key: impl Fn(&T) -> K) -> &'a [T] {
    let rest = &items[items.partition_point(|item| key(item) < *target)..];
    &rest[..rest.partition_point(|item| key(item) == *target)]
}

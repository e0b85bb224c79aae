//! The directory at one point of a timeline, as a view for the decision about access.
//!
//! A `Timeline` is an index of the history. A [`Moment`] starts from `present`, the current state,
//! and undoes the changes after its revision. The *end* of a membership is its expiry.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::{Timeline, memberships::ABSENT};
use crate::{
    apps::access::Memberships,
    authentication::token::{AccountToken, TokenId},
    engine::{
        level::FeatureLevel,
        view::{ObjectView, StateView, claimed_texts, forward},
    },
    groups::members::GroupMembership,
    history::{deleted::Tombstone, versions::object_before},
    model::{
        Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SearchKey, UniqueValueKey},
        schema::{GROUP_NAME, Schema},
        value::AttributeValue,
    },
    provisioning::Line,
    site::settings::DirectorySetting,
};

/// Number of entries at which a [`Memo`] is cleared.
const MEMO_MAX: usize = 16_384;

/// The direct groups of an object, each with the end of the membership.
type Groups = Rc<BTreeMap<ObjectId, Time>>;

/// A view in which objects, memberships, settings and the feature level are as of one revision.
/// Everything else is as it is now, and the search index contains only groups. An account that was
/// purged later has no attributes, and a purged group has only its permissions.
pub struct Moment<'a, V> {
    pub(in crate::apps::access) timeline: &'a Timeline<'a, V>,
    pub(in crate::apps::access) revision: Revision,
    pub(in crate::apps::access) time: Time,
}

impl<V> Clone for Moment<'_, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V> Copy for Moment<'_, V> {}

/// Caches lookups, because a report reads the same groups for each of their members.
#[derive(Default)]
pub(super) struct Cache {
    /// Keyed by the id and the revision of the next change, so that all moments between two changes
    /// share one entry.
    objects: Memo<(ObjectId, Option<Revision>), Option<Rc<DirectoryObject>>>,
    present_groups: Memo<ObjectId, Groups>,
    groups: Memo<(ObjectId, Revision), Groups>,
    nested: Memo<(ObjectId, Revision), Vec<ObjectId>>,
    indexed: Memo<(SearchKey, Revision), Vec<ObjectId>>,
}

/// A cache of bounded size for the results of one lookup.
struct Memo<K, T>(RefCell<BTreeMap<K, T>>);

impl<K, T> Default for Memo<K, T> {
    fn default() -> Self {
        Self(RefCell::default())
    }
}

impl<K: Ord, T: Clone> Memo<K, T> {
    /// Returns the cached value, or calls `read` and caches its result. The map is not borrowed
    /// during `read`, which may use the cache too.
    fn get<E>(&self, key: K, read: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        if let Some(known) = self.0.borrow().get(&key) {
            return Ok(known.clone());
        }
        let value = read()?;
        let mut entries = self.0.borrow_mut();
        if entries.len() == MEMO_MAX {
            entries.clear();
        }
        entries.insert(key, value.clone());
        Ok(value)
    }
}

impl<V: StateView> Timeline<'_, V> {
    pub(super) fn present_groups(&self, member: &ObjectId) -> Result<Groups, V::Error> {
        self.cache.present_groups.get(*member, || {
            let mut groups = BTreeMap::new();
            for group in self.present.groups_of(member)? {
                let end = self.present.membership_end(&group, member)?;
                groups.insert(group, end.unwrap_or(Time::NEVER));
            }
            Ok(Rc::new(groups))
        })
    }
}

impl<V: StateView> Moment<'_, V> {
    /// Reconstructs an object as of this moment, by undoing its later changes, the newest first.
    /// The result is not cached.
    pub(in crate::apps::access) fn read(
        &self,
        id: &ObjectId,
    ) -> Result<Option<DirectoryObject>, V::Error> {
        let present = self.timeline.present;
        let mut object = present.object(id)?;
        let edits = self.timeline.edits(id).rev();
        for revision in edits.take_while(|revision| *revision > self.revision) {
            let record = present
                .change(revision)?
                .expect("the index was made from this state");
            object = object_before(id, object, &record);
        }
        // A purged group has no name, so it gets a placeholder.
        if let Some(group) = &mut object
            && group.kind == ObjectKind::Group
        {
            let name = || vec![AttributeValue::Text(purged_name(id))];
            group.attributes.entry(GROUP_NAME).or_insert_with(name);
        }
        Ok(object)
    }

    /// Like [`read`](Self::read), for a group or a service, which many accounts share.
    pub(in crate::apps::access) fn cached(
        &self,
        id: &ObjectId,
    ) -> Result<Option<Rc<DirectoryObject>>, V::Error> {
        let next_change = self
            .timeline
            .edits(id)
            .find(|revision| *revision > self.revision);
        self.timeline
            .cache
            .objects
            .get((*id, next_change), || Ok(self.read(id)?.map(Rc::new)))
    }

    /// The direct groups of a member. As in the stored state, an expired membership is included
    /// until the leader removes it.
    fn groups(&self, member: &ObjectId) -> Result<Groups, V::Error> {
        let timeline = self.timeline;
        timeline.cache.groups.get((*member, self.revision), || {
            let present = timeline.present_groups(member)?;
            let mut groups = BTreeMap::new();
            let mut candidates: BTreeSet<_> = timeline.recorded_groups(member).collect();
            candidates.extend(present.keys());
            for group in candidates {
                // `former_end` is `None` if the membership has not changed since this moment.
                let end = match timeline.former_end(member, &group, self.revision)? {
                    Some(end) => (end != ABSENT).then_some(end),
                    None => present.get(&group).copied(),
                };
                // Leave out a group that did not exist at this moment.
                if let Some(end) = end
                    && self.cached(&group)?.is_some()
                {
                    groups.insert(group, end);
                }
            }
            Ok(Rc::new(groups))
        })
    }
}

impl<V: StateView> ObjectView for Moment<'_, V> {
    type Error = V::Error;

    fn schema(&self) -> &Schema {
        self.timeline.present.schema()
    }

    fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, V::Error> {
        Ok(self.cached(id)?.as_deref().cloned())
    }

    fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, V::Error> {
        Ok(self.groups(member)?.keys().copied().collect())
    }

    fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, V::Error> {
        self.timeline.cache.nested.get((*group, self.revision), || {
            let mut nested = Vec::new();
            for member in self.timeline.subgroups(group)? {
                if self.cached(&member)?.is_some() && self.groups(&member)?.contains_key(group) {
                    nested.push(member);
                }
            }
            Ok(nested)
        })
    }

    fn indexed(&self, key: &SearchKey) -> Result<Vec<ObjectId>, V::Error> {
        let timeline = self.timeline;
        let cache = &timeline.cache.indexed;
        let has_key = |value: &AttributeValue| SearchKey::new(key.attribute, value) == *key;
        cache.get((key.clone(), self.revision), || {
            // Check the objects that have the value now, and those that had it earlier.
            let former = timeline.index.former_values.get(key);
            let mut candidates = former.cloned().unwrap_or_default();
            candidates.extend(timeline.present.indexed(key)?);
            let mut groups = Vec::new();
            for id in candidates {
                if let Some(group) = self.cached(&id)?
                    && group.kind == ObjectKind::Group
                    && group.values(key.attribute).iter().any(has_key)
                {
                    groups.push(id);
                }
            }
            Ok(groups)
        })
    }

    fn level(&self) -> Result<FeatureLevel, V::Error> {
        // The first later raise tells the level at this moment. Without one, the level is
        // unchanged.
        let mut raises = self.timeline.index.levels.iter();
        match raises.find(|(revision, _)| *revision > self.revision) {
            Some((_, before)) => Ok(*before),
            None => self.timeline.present.level(),
        }
    }

    fn stored_setting(&self, setting: DirectorySetting) -> Result<Option<u64>, V::Error> {
        // The first later change of the setting tells its value at this moment.
        let mut changes = self.timeline.index.settings.iter();
        match changes
            .find(|(revision, change)| *revision > self.revision && change.setting == setting)
        {
            Some((_, change)) => Ok(Some(change.before)),
            None => self.timeline.present.stored_setting(setting),
        }
    }

    forward! { |moment| moment.timeline.present;
        unique_value_owner(key: &UniqueValueKey) -> Option<ObjectId>;
        tombstone(id: &ObjectId) -> Option<Tombstone>;
        former_memberships(deleted: &ObjectId) -> Vec<GroupMembership>;
        token(id: &TokenId) -> Option<AccountToken>;
        checklist_line(account: &ObjectId, app: &ObjectId) -> Option<Line>;
        login_epoch() -> Revision;
        has_sso() -> bool;
        last_login(account: &ObjectId) -> Option<Time>;
    }
}

impl<V: StateView> Memberships for Moment<'_, V> {
    fn has_ends(&self) -> Result<bool, V::Error> {
        // Whether any membership had an expiry at this moment is not tracked, so assume it.
        Ok(true)
    }

    fn end(&self, group: &ObjectId, member: &ObjectId) -> Result<Option<Time>, V::Error> {
        let end = self.groups(member)?.get(group).copied();
        Ok(end.filter(|end| *end != Time::NEVER))
    }

    fn claims(&self, group: &ObjectId) -> Result<[Vec<String>; 4], V::Error> {
        Ok(claimed_texts(self.cached(group)?.as_deref()))
    }
}

/// The name of a purged group in reports.
pub(in crate::apps::access) fn purged_name(group: &ObjectId) -> String {
    format!("(purged group {group})")
}

//! Cache of the texts and parents of groups, shared by the readers of one view. User listings,
//! logins and tokens need the same groups repeatedly.

use std::collections::HashMap;

use parking_lot::Mutex;
use quorid_directory::{CLAIMED_ATTRIBUTES, ObjectId};
use quorid_storage::Fault;

use super::member;
use crate::{ReadView, model::object};

/// Size above which nothing more is cached. That is enough for about 8,000 groups.
const BYTES_MAX: usize = 2 << 20;

/// The values of each of the [`CLAIMED_ATTRIBUTES`], the attributes of a group that can appear in
/// token claims. The first attribute is the name.
type Texts = [Vec<String>; 4];

#[derive(Debug, Default)]
pub(crate) struct GroupCache(Mutex<Groups>);

#[derive(Debug, Default)]
struct Groups {
    by_id: HashMap<ObjectId, Group>,
    bytes: usize,
}

/// Each part is `None` until it is first needed.
#[derive(Debug, Default)]
struct Group {
    /// The groups that have this group as a direct member.
    parents: Option<Vec<ObjectId>>,
    texts: Option<Texts>,
}

impl Groups {
    /// Creates an empty entry for a group, unless it has one or the cache is full.
    fn add(&mut self, id: ObjectId) {
        if self.bytes < BYTES_MAX {
            self.by_id.entry(id).or_insert_with(|| {
                self.bytes += size_of::<(ObjectId, Group)>();
                Group::default()
            });
        }
    }

    /// Calls `fill` on the entry of a group, and adds `bytes` to the size of the cache. Does
    /// nothing if the id has no entry or the cache is full.
    fn fill(&mut self, id: &ObjectId, bytes: usize, fill: impl FnOnce(&mut Group)) {
        if self.bytes < BYTES_MAX
            && let Some(group) = self.by_id.get_mut(id)
        {
            self.bytes += bytes;
            fill(group);
        }
    }
}

impl ReadView {
    /// Like [`all_groups_of`](Self::all_groups_of), with the name of each group.
    pub fn named_groups_of(&self, member: &ObjectId) -> Result<Vec<(ObjectId, String)>, Fault> {
        let mut groups = Vec::new();
        for id in self.all_groups_of(member)? {
            let name = self.with_texts(&id, |[name, ..]| name.first().cloned())?;
            groups.extend(name.map(|name| (id, name)));
        }
        Ok(groups)
    }

    /// The groups that have the object as a direct member. The result is cached only if the object
    /// is known to be a group, because an earlier call has returned it.
    pub(crate) fn direct_groups(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
        if let Some(group) = self.group_cache.0.lock().by_id.get(member)
            && let Some(parents) = &group.parents
        {
            return Ok(parents.clone());
        }
        let parents = member::groups_of(self.rows(), member)?;
        let cache = &mut *self.group_cache.0.lock();
        cache.fill(member, size_of_val(&*parents), |group| {
            group.parents = Some(parents.clone());
        });
        // Only the parents get entries: they are certainly groups, while `member` may be a user. So
        // a list of users does not fill the cache, and `fill` above does nothing for a user.
        for parent in &parents {
            cache.add(*parent);
        }
        Ok(parents)
    }

    pub(crate) fn group_texts(&self, group: &ObjectId) -> Result<Texts, Fault> {
        self.with_texts(group, Texts::clone)
    }

    /// Calls `read` with the texts of a group, from the cache if possible. All texts are empty if
    /// the group does not exist.
    fn with_texts<T>(&self, id: &ObjectId, read: impl FnOnce(&Texts) -> T) -> Result<T, Fault> {
        if let Some(group) = self.group_cache.0.lock().by_id.get(id)
            && let Some(texts) = &group.texts
        {
            return Ok(read(texts));
        }
        let texts = object::texts_of(self.rows(), id, CLAIMED_ATTRIBUTES)?.unwrap_or_default();
        let result = read(&texts);
        let values = texts.iter().flatten();
        // A non-empty `Vec` allocates room for at least four values.
        let bytes = values
            .map(|text| 4 * size_of::<String>() + text.len())
            .sum();
        let mut cache = self.group_cache.0.lock();
        cache.fill(id, bytes, |group| group.texts = Some(texts));
        Ok(result)
    }
}

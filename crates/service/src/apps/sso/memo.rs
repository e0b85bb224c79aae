//! Results of reading the state, kept until it changes.
//!
//! A proxy or an API asks about the same user with each request of a page. The state is the same
//! for all readers of one revision, so its rows need to be decoded only once for it.
//!
//! **Invariant:** a value is used only for the revision at which it was read. The caller must check
//! anything that depends on the time.

use std::{borrow::Borrow, collections::HashMap, hash::Hash};

use parking_lot::Mutex;
use quorid_directory::Revision;

/// Maximum number of values. A grant takes a few KiB.
const VALUES_MAX: usize = 512;

/// A cache whose values were all read at one revision.
pub(super) struct Memo<K, V>(Mutex<(Revision, HashMap<K, V>)>);

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Hash + Eq, V: Clone> Memo<K, V> {
    pub(super) fn get<Q: Hash + Eq + ?Sized>(&self, revision: Revision, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (cached_revision, values) = &*self.0.lock();
        if *cached_revision != revision {
            return None;
        }
        values.get(key).cloned()
    }

    pub(super) fn put(&self, revision: Revision, key: K, value: V) {
        let (cached_revision, values) = &mut *self.0.lock();
        if *cached_revision != revision || values.len() >= VALUES_MAX {
            values.clear();
            *cached_revision = revision;
        }
        values.insert(key, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_found_only_at_its_revision_and_in_bounded_memory() {
        let memo = Memo::default();
        memo.put(Revision(5), 0, "new");
        memo.put(Revision(4), 1, "of a slow reader");
        for (revision, key, value) in [
            (4, 1, Some("of a slow reader")),
            (5, 1, None),
            (3, 1, None),
            (4, 0, None),
        ] {
            assert_eq!(memo.get(Revision(revision), &key), value);
        }
        (0..2 * VALUES_MAX).for_each(|key| memo.put(Revision(6), key, ""));
        assert!(memo.0.lock().1.len() <= VALUES_MAX);
    }
}

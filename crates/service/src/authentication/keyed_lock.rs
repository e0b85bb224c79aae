//! Lock with keys: tasks with the same key wait for each other, in the order of their arrival.
//! Tasks with different keys do not wait for each other.

use parking_lot::Mutex;

use std::{collections::HashMap, hash::Hash, sync::Arc};

type SharedPerKeyMutex = Arc<tokio::sync::Mutex<()>>;

pub(crate) struct KeyedLock<K>(Mutex<HashMap<K, SharedPerKeyMutex>>);

impl<K> Default for KeyedLock<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

/// Reference to the lock of one key. The lock is removed from the map with its last reference.
pub(crate) struct KeyedLockEntry<'a, K: Hash + Eq> {
    locks: &'a KeyedLock<K>,
    key: K,
    mutex: SharedPerKeyMutex,
}

impl<K: Hash + Eq + Copy> KeyedLock<K> {
    pub(crate) fn entry(&self, key: K) -> KeyedLockEntry<'_, K> {
        KeyedLockEntry {
            locks: self,
            key,
            mutex: Arc::clone(self.0.lock().entry(key).or_default()),
        }
    }
}

impl<K: Hash + Eq> KeyedLockEntry<'_, K> {
    /// Waits until no other task holds the lock of this key.
    pub(crate) async fn acquire(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.mutex.lock().await
    }
}

impl<K: Hash + Eq> Drop for KeyedLockEntry<'_, K> {
    fn drop(&mut self) {
        let mut locks = self.locks.0.lock();
        // Only two references to the lock remain, that of the map and the one being dropped, so no
        // other task needs the lock.
        if Arc::strong_count(&self.mutex) <= 2 {
            locks.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt as _, poll};

    use super::*;

    #[tokio::test]
    async fn the_same_key_waits_and_its_lock_is_removed_after_the_last_use() {
        let locks = KeyedLock::default();
        let first = locks.entry(1);
        let turn = first.acquire().await;
        let second = locks.entry(1);
        let mut waits = second.acquire().boxed();
        assert!(poll!(&mut waits).is_pending());
        assert!(locks.entry(2).acquire().now_or_never().is_some());
        drop(turn);
        drop(first);
        drop(waits.await);
        assert_eq!(locks.0.lock().len(), 1);
        drop(second);
        assert_eq!(locks.0.lock().len(), 0);
    }
}

//! An ordered map of rows whose clones share memory until one of them changes.
//!
//! Rows are packed contiguously into leaves. The persistent maps in libraries allocate each key
//! separately, so only half as many rows would fit.

use std::{ops::Range, sync::Arc};

/// Memory of one leaf, in bytes.
pub(crate) const LEAF_BYTES: usize = 4096;
/// Maximum number of rows in a leaf. So many fit if they have at most 43 bytes on average.
const LEAF_ROWS: usize = 80;
/// Size of the keys and values in a full leaf, in bytes.
const CONTENT_BYTES: usize = LEAF_BYTES - LEAF_ROWS * size_of::<Slot>();
/// Maximum size of a row's key and value, in bytes. It is small enough that after a leaf is split,
/// either half has room for another row.
pub(crate) const ROW_BYTES_MAX: usize = CONTENT_BYTES / 4;

/// Number of a table, and a key in it.
pub(crate) type RowKey<'a> = (u32, &'a [u8]);
/// A key with its value.
pub(crate) type Row<'a> = (RowKey<'a>, &'a [u8]);

/// Rows of several tables in the order of their keys.
#[derive(Clone, Default)]
pub(crate) struct RowMap {
    /// No leaf is empty.
    leaves: Arc<Vec<Entry>>,
}

/// A leaf in the map's sorted list of leaves.
#[derive(Clone)]
struct Entry {
    /// The [`prefix`] of the leaf's first key. A search that read each leaf would spend its time on
    /// cache misses.
    prefix: u128,
    leaf: Arc<Leaf>,
}

struct Leaf {
    /// Sorted by key.
    slots: Vec<Slot>,
    /// Keys and values in the order of their insertion. Those of removed rows stay until the leaf
    /// is full.
    content: Vec<u8>,
}

/// A row's table, and the offsets of its key, its value and its end in `Leaf::content`.
#[derive(Clone, Copy)]
struct Slot {
    table: u16,
    key: u16,
    value: u16,
    end: u16,
}

impl RowMap {
    pub(crate) fn is_empty(&self) -> bool {
        self.leaves.is_empty()
    }

    /// Memory of the map, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.leaves.len() * LEAF_BYTES
    }

    pub(crate) fn get(&self, key: RowKey<'_>) -> Option<&[u8]> {
        let leaf = &self.leaves.get(self.leaf_for(key))?.leaf;
        let at = leaf.find(key).ok()?;
        Some(leaf.row(leaf.slots[at]).1)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Row<'_>> {
        self.leaves.iter().flat_map(|entry| entry.leaf.rows(0))
    }

    /// The rows of a table whose keys follow `after`, or all its rows.
    pub(crate) fn of_table<'a>(
        &'a self,
        table: u32,
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = Row<'a>> + use<'a> {
        let start = (table, after.unwrap_or_default());
        let mut leaves = self.leaves[self.leaf_for(start)..]
            .iter()
            .map(|entry| &entry.leaf);
        // Only the first leaf can begin before `start`. A row whose key equals `after` is skipped.
        let first = leaves.next().map(|leaf| match leaf.find(start) {
            Ok(at) if after.is_some() => leaf.rows(at + 1),
            Ok(at) | Err(at) => leaf.rows(at),
        });
        let rows = first.into_iter().chain(leaves.map(|leaf| leaf.rows(0)));
        rows.flatten().take_while(move |(key, _)| key.0 == table)
    }

    /// Inserts a row, or replaces the one with this key.
    ///
    /// # Panics
    ///
    /// If the row is larger than [`ROW_BYTES_MAX`].
    pub(crate) fn insert(&mut self, key: RowKey<'_>, value: &[u8]) {
        let bytes = key.1.len() + value.len();
        assert!(bytes <= ROW_BYTES_MAX);
        let mut index = self.leaf_for(key);
        let Some(Entry { leaf, .. }) = self.leaves.get(index) else {
            // The map is empty, so this row begins its first leaf.
            return self.replace(0..0, [Leaf::from_sorted([(key, value)])]);
        };
        if leaf.has_no_room_for(bytes) {
            self.replace(index..index + 1, leaf.split());
            index = self.leaf_for(key);
        }
        self.change(index, |leaf| {
            let slot = leaf.append((key, value));
            match leaf.find(key) {
                Ok(at) => leaf.slots[at] = slot,
                Err(at) => leaf.slots.insert(at, slot),
            }
        });
    }

    pub(crate) fn remove(&mut self, key: RowKey<'_>) {
        let index = self.leaf_for(key);
        if let Some(Ok(at)) = self.leaves.get(index).map(|entry| entry.leaf.find(key)) {
            self.change(index, |leaf| {
                leaf.slots.remove(at);
            });
        }
    }

    /// Removes the first row after a key, with those that follow it in its leaf, and returns them.
    pub(crate) fn take_after(&mut self, key: RowKey<'_>) -> Self {
        let mut taken = Self::default();
        let mut leaves = self.leaves.iter().enumerate().skip(self.leaf_for(key));
        // Find the first leaf with a row after `key`. `kept` is the number of its rows up to `key`.
        let next = leaves.find_map(|(index, Entry { leaf, .. })| {
            let kept = leaf.slots.partition_point(|slot| leaf.row(*slot).0 <= key);
            (kept < leaf.slots.len()).then(|| (index, kept, Leaf::from_sorted(leaf.rows(kept))))
        });
        if let Some((index, kept, rest)) = next {
            taken.replace(0..0, [rest]);
            self.change(index, |leaf| leaf.slots.truncate(kept));
        }
        taken
    }

    /// Index of the leaf that has a key or would get it; 0 if the map is empty.
    fn leaf_for(&self, key: RowKey<'_>) -> usize {
        let key_prefix = prefix(key);
        let before = self.leaves.partition_point(|entry| {
            entry.prefix < key_prefix
                || (entry.prefix == key_prefix && entry.leaf.first_key() <= key)
        });
        before.saturating_sub(1)
    }

    /// Edits a leaf, after copying it if a clone of the map shares it. Removes it if it becomes
    /// empty.
    fn change(&mut self, index: usize, change: impl FnOnce(&mut Leaf)) {
        let leaves = Arc::make_mut(&mut self.leaves);
        let entry = &mut leaves[index];
        change(Arc::make_mut(&mut entry.leaf));
        if entry.leaf.slots.is_empty() {
            leaves.remove(index);
        } else {
            entry.prefix = prefix(entry.leaf.first_key());
        }
    }

    /// Replaces the leaves at the indexes `old` by those of `new` that are not empty.
    fn replace(&mut self, old: Range<usize>, new: impl IntoIterator<Item = Leaf>) {
        let new = new.into_iter().filter(|leaf| !leaf.slots.is_empty());
        let entries = new.map(|leaf| Entry {
            prefix: prefix(leaf.first_key()),
            leaf: Arc::new(leaf),
        });
        Arc::make_mut(&mut self.leaves).splice(old, entries);
    }
}

/// The table and the first bytes of a key as a number. A lower key never has a higher number.
fn prefix((table, key): RowKey<'_>) -> u128 {
    let mut bytes = [0; 16];
    let length = key.len().min(15);
    bytes[0] = u8::try_from(table).expect("a state has few tables");
    bytes[1..1 + length].copy_from_slice(&key[..length]);
    u128::from_be_bytes(bytes)
}

impl Leaf {
    fn empty() -> Self {
        Self {
            slots: Vec::with_capacity(LEAF_ROWS),
            content: Vec::with_capacity(CONTENT_BYTES),
        }
    }

    fn from_sorted<'a>(sorted: impl IntoIterator<Item = Row<'a>>) -> Self {
        let mut leaf = Self::empty();
        for row in sorted {
            let slot = leaf.append(row);
            leaf.slots.push(slot);
        }
        leaf
    }

    fn row(&self, slot: Slot) -> Row<'_> {
        let [key, value, end] = [slot.key, slot.value, slot.end].map(usize::from);
        let key = (slot.table.into(), &self.content[key..value]);
        (key, &self.content[value..end])
    }

    fn rows(&self, from: usize) -> impl Iterator<Item = Row<'_>> {
        self.slots[from..].iter().map(|slot| self.row(*slot))
    }

    fn first_key(&self) -> RowKey<'_> {
        self.row(self.slots[0]).0
    }

    /// Position of the slot with this key, or as `Err`, the position at which it would be inserted.
    fn find(&self, key: RowKey<'_>) -> Result<usize, usize> {
        self.slots
            .binary_search_by(|slot| self.row(*slot).0.cmp(&key))
    }

    fn has_no_room_for(&self, bytes: usize) -> bool {
        self.slots.len() == LEAF_ROWS || self.content.len() + bytes > CONTENT_BYTES
    }

    /// Divides the rows between two new leaves. This drops the bytes of removed rows, so the first
    /// leaf may get all rows, and the second none.
    fn split(&self) -> [Self; 2] {
        let at = self.split_point();
        [
            Self::from_sorted(self.rows(0).take(at)),
            Self::from_sorted(self.rows(at)),
        ]
    }

    /// Number of rows for the first leaf of a split, such that both have room for another row.
    fn split_point(&self) -> usize {
        // If the leaf is only out of slots, any half of the rows leaves enough bytes free.
        if self.slots.len() == LEAF_ROWS && self.content.len() + ROW_BYTES_MAX <= CONTENT_BYTES {
            return LEAF_ROWS / 2;
        }
        // Otherwise the first leaf takes rows until it is half full, and keeps a slot free.
        let mut bytes = 0;
        let in_first = self.slots.iter().take(LEAF_ROWS - 1).take_while(|slot| {
            let is_in_first_half = bytes < CONTENT_BYTES / 2;
            bytes += usize::from(slot.end - slot.key);
            is_in_first_half
        });
        in_first.count()
    }

    /// Adds a row's bytes to `content`. The caller inserts the returned slot into `slots`.
    fn append(&mut self, ((table, key), value): Row<'_>) -> Slot {
        let offset = |content: &[u8]| u16::try_from(content.len()).expect("a leaf is small");
        let key_at = offset(&self.content);
        self.content.extend_from_slice(key);
        let value_at = offset(&self.content);
        self.content.extend_from_slice(value);
        Slot {
            table: u16::try_from(table).expect("a state has few tables"),
            key: key_at,
            value: value_at,
            end: offset(&self.content),
        }
    }
}

/// A derived clone would have no spare capacity, and the next row would double its memory.
impl Clone for Leaf {
    fn clone(&self) -> Self {
        let mut leaf = Self::empty();
        leaf.slots.extend_from_slice(&self.slots);
        leaf.content.extend_from_slice(&self.content);
        leaf
    }
}

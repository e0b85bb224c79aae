//! A Bloom filter of the keys of a *scattered* table, which is one whose new keys fall at random
//! places. Without the filter, inserting each new key would require reading a random page.
//!
//! A filter exists only in memory, and only write batches use it. Startup does not build it: each
//! insertion also scans a few rows, and the filter excludes nothing until the whole table has been
//! scanned.
//!
//! **Invariant:** a filter has every key up to the position of its scan. A rollback may bring back
//! keys that the scan did not see, so a batch that fails drops all filters.

use twox_hash::XxHash3_64;

use super::{Fault, table::RowVisitor};

/// Number of keys per 64-bit word in a full filter. Its false positive rate is then about 3 %.
const KEYS_PER_WORD: usize = 8;
/// Factor by which a table can grow before its filter is replaced.
const GROWTH: usize = 4;
const BITS_PER_KEY: u32 = 5;
/// Number of rows up to which all tables get the same, smallest filter.
const ROWS_MIN: usize = 256;
/// Number of rows that are scanned for each insertion. They fill about half a page.
const SCANNED_PER_INSERTION: usize = 32;
/// Maximum number of rows that one batch scans.
const SCANNED_MAX: usize = 4096;

/// The filters of a database, in the order of the tables. A scattered table gets one at its first
/// insertion.
pub(crate) type KeyFilters = Vec<Option<KeyFilter>>;

pub(crate) struct KeyFilter {
    /// All bits of a key are in one word, so a lookup has one cache miss.
    words: Vec<u64>,
    /// Number of further insertions before the filter should be replaced.
    room: usize,
    /// `None` once the filter has all keys.
    scan: Option<Scan>,
}

/// Progress of the scan that adds the table's existing keys to the filter.
#[derive(Default)]
struct Scan {
    /// The last key that was scanned; `None` at the beginning.
    after: Option<Vec<u8>>,
    /// Number of rows that the next call of `continue_scan` reads.
    due: usize,
}

impl KeyFilter {
    /// Creates an empty filter for a table with this number of rows. If `bytes_max` limits its
    /// size, it has more false positives.
    pub(crate) fn new(rows: u64, bytes_max: usize) -> Self {
        let rows = (rows as usize).max(ROWS_MIN);
        let words = (GROWTH * rows / KEYS_PER_WORD).min(bytes_max / size_of::<u64>());
        Self {
            words: vec![0; words.max(1)],
            room: (GROWTH - 1) * rows,
            scan: Some(Scan::default()),
        }
    }

    /// Whether this key is certainly not in the table.
    pub(crate) fn excludes(&self, key: &[u8]) -> bool {
        let (index, bits) = self.locate(key);
        self.scan.is_none() && self.words[index] & bits != bits
    }

    pub(crate) fn is_full(&self) -> bool {
        self.room == 0
    }

    /// Records the insertion of a row.
    pub(crate) fn insert(&mut self, key: &[u8]) {
        self.set_bits(key);
        self.room = self.room.saturating_sub(1);
        if let Some(scan) = &mut self.scan {
            scan.due = SCANNED_MAX.min(scan.due + SCANNED_PER_INSERTION);
        }
    }

    /// Scans the next `due` rows of the table and adds their keys. `scan_table` visits the rows
    /// after a key.
    pub(crate) fn continue_scan(
        &mut self,
        scan_table: impl FnOnce(Option<&[u8]>, &mut RowVisitor<'_>) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        // The scan is put back only if it stops at its limit. If the table ends first, `self.scan`
        // stays `None`, which marks the filter as complete.
        let Some(Scan { after, mut due }) = self.scan.take_if(|scan| scan.due > 0) else {
            return Ok(());
        };
        scan_table(after.as_deref(), &mut |key, _| {
            self.set_bits(key);
            due -= 1;
            if due == 0 {
                let after = Some(key.to_vec());
                self.scan = Some(Scan { after, due });
            }
            Ok(due > 0)
        })
    }

    fn set_bits(&mut self, key: &[u8]) {
        let (index, bits) = self.locate(key);
        self.words[index] |= bits;
    }

    /// The index of a key's word, and its bits in that word.
    fn locate(&self, key: &[u8]) -> (usize, u64) {
        let hash = XxHash3_64::oneshot(key);
        // Each group of 6 low bits of the hash selects a bit, and the high half selects the word.
        let bits = (0..BITS_PER_KEY).fold(0, |bits, n| bits | 1 << ((hash >> (6 * n)) % 64));
        ((hash >> 32) as usize % self.words.len(), bits)
    }
}

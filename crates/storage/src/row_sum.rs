//! The row sum: a checksum over all rows of the state, which is updated with each change. Servers
//! compare it to find differences between their states.

use std::{collections::VecDeque, fmt};

use twox_hash::{XxHash3_64, XxHash3_128};

use super::{Fault, IntoStorageFault as _, rows::StateTableReader, table::StateTable};

/// Name under which the state stores the checksum over all rows. The value has 16 bytes,
/// big-endian.
pub(crate) const SUM: &str = "row_sum";

/// Sum of the hashes of all rows in the state, independent of their order. It detects accidental
/// differences only: an attacker could construct two states with the same sum.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct StateRowHashSum(u128);

impl StateRowHashSum {
    /// Adds the hash of a row to the checksum over all rows.
    pub(crate) fn add(&mut self, row_hash: u128) {
        self.0 = self.0.wrapping_add(row_hash);
    }

    /// Subtracts the hash of a removed row from the checksum over all rows.
    pub(crate) fn subtract(&mut self, row_hash: u128) {
        self.0 = self.0.wrapping_sub(row_hash);
    }

    /// The checksum over all rows in its stored and transmitted format: 16 bytes, big-endian.
    #[must_use]
    pub fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    /// Decodes a checksum over all rows from its 16 bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Fault> {
        let bytes: Result<[u8; 16], _> = bytes.try_into();
        let bytes = bytes.or_fault("reading a row checksum")?;
        Ok(Self(u128::from_be_bytes(bytes)))
    }
}

impl fmt::Debug for StateRowHashSum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Formats the checksum over all rows as 32 hexadecimal digits.
impl fmt::Display for StateRowHashSum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Hash of a table row, which is added to the checksum over all rows.
pub(crate) fn hash_row(table: &StateTable, key: &[u8], value: &[u8]) -> u128 {
    // Seeding makes the hash depend on the table, the key and the value, without joining them in a
    // buffer.
    let seed = XxHash3_64::oneshot_with_seed(u64::from(table.number), key);
    XxHash3_128::oneshot_with_seed(seed, value)
}

/// Reads the stored checksum over all rows. If none is stored, returns that of an empty state.
pub(crate) fn stored(rows: &impl StateTableReader) -> Result<StateRowHashSum, Fault> {
    Ok(rows
        .value(SUM, StateRowHashSum::from_bytes)?
        .unwrap_or_default())
}

/// Number of applied log entries for which the checksum over all rows is kept in memory.
const RECENT_SUMS_MAX: usize = 8192;

/// The checksum over all rows of the state after each of the last applied log entries, for
/// comparison with other servers. Each item is an entry's index and the sum, in log order.
#[derive(Debug, Default)]
pub(crate) struct RecentSums(VecDeque<(u64, StateRowHashSum)>);

impl RecentSums {
    /// Adds the checksums over all rows after further log entries, in the order of the log. The
    /// oldest checksums are dropped.
    pub(crate) fn extend(&mut self, sums: impl IntoIterator<Item = (u64, StateRowHashSum)>) {
        self.0.extend(sums);
        let excess = self.0.len().saturating_sub(RECENT_SUMS_MAX);
        self.0.drain(..excess);
    }

    /// Forgets all checksums, and starts again with the `sum` of a state that was just opened or
    /// installed. `applied_index` is its last log entry; without one, nothing is kept.
    pub(crate) fn restart(&mut self, applied_index: Option<u64>, sum: StateRowHashSum) {
        self.0.clear();
        self.0.extend(applied_index.map(|index| (index, sum)));
    }

    /// The checksum after the log entry with this index, if it is still kept.
    pub(crate) fn at(&self, index: u64) -> Option<StateRowHashSum> {
        let found = self.0.binary_search_by_key(&index, |(index, _)| *index);
        found.ok().map(|position| self.0[position].1)
    }

    pub(crate) fn last(&self) -> Option<(u64, StateRowHashSum)> {
        self.0.back().copied()
    }
}

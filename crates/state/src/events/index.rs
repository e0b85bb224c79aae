//! The index of a segment says which of its blocks may have events with a *term*: an object, an IP
//! address, or a kind with an outcome. It is written once, when the segment is complete.
//!
//! An index of single events would change a page for each event, and be larger than the events.

use std::net::IpAddr;

use quorid_directory::{
    ObjectId, Time,
    events::{Event, EventFilter, EventKind, Outcome},
};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};
use twox_hash::XxHash3_64;

use super::read_block;
use crate::{
    field::{ensure_valid, missing},
    table,
};

/// Number of blocks in a segment: one for each bit of [`Candidates`].
pub(super) const SEGMENT_BLOCKS: u64 = 64;
/// Number of rows among which a segment's terms are divided.
const BUCKETS: u8 = 16;
/// The row of a segment that has its earliest and latest time, in 8 bytes each.
const TIMES: u8 = BUCKETS;

/// Key: number of the segment (8 bytes, big-endian) and of the row (1 byte). The value of a bucket
/// is a sorted list of entries: a term's fingerprint (2 bytes) and a block that has it (1 byte).
pub(crate) const TABLE: StateTable = table(52, "event_index", |_, key, value| {
    let is_valid = match key {
        [_, _, _, _, _, _, _, _, TIMES] => value.len() == 16,
        [_, _, _, _, _, _, _, _, ..TIMES] => value.len().is_multiple_of(3),
        _ => false,
    };
    ensure_valid(is_valid, "a row of the event index is malformed")
});

/// A set of blocks in a segment, with a bit for each.
pub(super) type Candidates = u64;

/// The hash of a term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term {
    bucket: u8,
    fingerprint: [u8; 2],
}

impl Term {
    fn new(seed: u64, bytes: &[u8]) -> Self {
        let [bucket, high, low, ..] = XxHash3_64::oneshot_with_seed(seed, bytes).to_be_bytes();
        Self {
            bucket: bucket % BUCKETS,
            fingerprint: [high, low],
        }
    }

    pub(super) fn object(id: ObjectId) -> Self {
        Self::new(0, id.as_bytes())
    }

    fn address(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(v4) => Self::new(1, &v4.octets()),
            IpAddr::V6(v6) => Self::new(1, &v6.octets()),
        }
    }

    fn class(kind: EventKind, outcome: Outcome) -> Self {
        let seed = match outcome {
            Outcome::Success => 2,
            Outcome::Failure => 3,
        };
        Self::new(seed, kind.as_str().as_bytes())
    }

    fn all(event: &Event) -> impl Iterator<Item = Self> {
        let objects = [event.account, event.app, event.target].into_iter();
        let terms = objects.flatten().map(Self::object);
        let class = Self::class(event.kind, event.outcome());
        terms.chain(event.address.map(Self::address)).chain([class])
    }

    /// The blocks of a complete segment that may have this term.
    pub(super) fn candidates(
        self,
        rows: &impl StateTableReader,
        segment: u64,
    ) -> Result<Candidates, Fault> {
        read(rows, segment, self.bucket, |bucket| {
            let (entries, _) = bucket.as_chunks::<3>();
            let first = entries.partition_point(|entry| entry[..2] < self.fingerprint[..]);
            let own = entries[first..].iter();
            let own = own.take_while(|entry| entry[..2] == self.fingerprint);
            Ok(own.fold(0, |blocks, entry| blocks | bit(entry[2].into())))
        })
    }
}

/// The bit of a block in the [`Candidates`] of its segment.
pub(super) const fn bit(block: u64) -> Candidates {
    1 << (block % SEGMENT_BLOCKS)
}

/// The blocks of a complete segment that may have events for a filter.
pub(super) fn candidates(
    rows: &impl StateTableReader,
    segment: u64,
    filter: &EventFilter,
) -> Result<Candidates, Fault> {
    if filter.since.is_some() || filter.until.is_some() {
        let times = read(rows, segment, TIMES, |times| {
            let bytes = times.try_into().or_fault("reading the event index")?;
            Ok(u128::from_be_bytes(bytes))
        })?;
        if !filter.overlaps(Time((times >> 64) as u64), Time(times as u64)) {
            return Ok(0);
        }
    }
    let mut blocks = Candidates::MAX;
    let objects = filter.account.into_iter().chain(filter.app);
    for term in objects
        .map(Term::object)
        .chain(filter.address.map(Term::address))
    {
        if blocks != 0 {
            blocks &= term.candidates(rows, segment)?;
        }
    }
    if blocks != 0 && (!filter.kinds.is_empty() || filter.outcome.is_some()) {
        let mut allowed = 0;
        for &kind in EventKind::ALL {
            for outcome in [Outcome::Success, Outcome::Failure] {
                if filter.allows(kind, outcome) {
                    allowed |= Term::class(kind, outcome).candidates(rows, segment)?;
                }
            }
        }
        blocks &= allowed;
    }
    Ok(blocks)
}

/// Writes the index of a segment that has become complete, and returns its size. Its blocks before
/// `first_block` were already removed.
pub(super) fn build(
    batch: &mut TableWriteBatch<'_>,
    segment: u64,
    first_block: u64,
) -> Result<u64, Fault> {
    let mut buckets = vec![Vec::new(); BUCKETS.into()];
    let mut earliest = Time::NEVER;
    let mut latest = Time(0);
    let start = segment * SEGMENT_BLOCKS;
    for number in start.max(first_block)..start + SEGMENT_BLOCKS {
        let (block, _) = read_block(batch, number)?;
        for (_, event) in &block.events {
            earliest = earliest.min(event.time);
            latest = latest.max(event.time);
            for term in Term::all(event) {
                let [high, low] = term.fingerprint;
                let entry = u32::from_be_bytes([0, high, low, (number - start) as u8]);
                buckets[usize::from(term.bucket)].push(entry);
            }
        }
    }
    let values = buckets.into_iter().map(|mut entries| {
        entries.sort_unstable();
        entries.dedup();
        let entries = entries.into_iter().map(u32::to_be_bytes);
        entries.flat_map(|[_, entry @ ..]| entry).collect()
    });
    let times = [earliest.0.to_be_bytes(), latest.0.to_be_bytes()].concat();
    let mut bytes = 0;
    for (row, value) in (0..=TIMES).zip(values.chain([times])) {
        batch.insert(&TABLE, &key(segment, row), &value)?;
        bytes += value.len() as u64;
    }
    Ok(bytes)
}

/// Removes the index of a segment, and returns its size.
pub(super) fn remove(batch: &mut TableWriteBatch<'_>, segment: u64) -> Result<u64, Fault> {
    let mut bytes = 0;
    for row in 0..=TIMES {
        bytes += read(batch, segment, row, |value| Ok(value.len() as u64))?;
        batch.remove(&TABLE, &key(segment, row))?;
    }
    Ok(bytes)
}

fn read<T>(
    rows: &impl StateTableReader,
    segment: u64,
    row: u8,
    decode: impl FnOnce(&[u8]) -> Result<T, Fault>,
) -> Result<T, Fault> {
    let value = rows.get(&TABLE, &key(segment, row), decode)?;
    value.ok_or_else(|| missing("the index of events"))
}

fn key(segment: u64, row: u8) -> [u8; 9] {
    let mut key = [row; 9];
    key[..8].copy_from_slice(&segment.to_be_bytes());
    key
}

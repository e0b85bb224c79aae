//! The event log on disk.
//!
//! Each command adds its events as one row of `NEW`. When enough have gathered, they are *sealed*:
//! packed into numbered *blocks* of about 16 KiB (`block.rs`). Each *segment* of 64 blocks gets an
//! index (`index.rs`). Old events leave at the other end.
//!
//! A purge only marks its object. Readers omit the events of marked objects at once, and later
//! commands rewrite the blocks.
//!
//! **Invariant:** the rows depend on the commands alone. They are not compressed by a library,
//! whose output could differ between two versions in one cluster.

mod block;
pub(crate) mod index;
mod read;
mod write;

use prost::Message as _;
use quorid_directory::{
    ObjectId, Revision, Time,
    events::{EventId, Step},
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use self::block::Block;
pub(crate) use self::write::Writer;
pub use self::{
    block::{decode_events, encode_events},
    read::{EventLogExtent, EventPage, EventRange},
};
use crate::{
    codec::{ProtobufFieldCodec, load, stored_struct},
    field::{ensure_valid, inconsistent, missing, object_id},
    proto, table,
    typed_table::Table,
};

/// Events that are not sealed yet. Key: revision of the last one (8 bytes, big-endian). Value: an
/// `EventBlock`.
pub(crate) const NEW: StateTable = table(50, "new_events", |_, key, value| {
    let is_valid = number(key)? == Block::decode(value)?.last.revision.0;
    ensure_valid(is_valid, "events are stored under another revision")
});

/// Sealed events. Key: number of the block (8 bytes, big-endian). Value: an `EventBlock`.
pub(crate) const BLOCKS: StateTable = StateTable {
    check_whole,
    ..table(51, "event_blocks", |_, key, value| {
        number(key)?;
        Block::decode(value).map(drop)
    })
};

/// Purged objects that may still have events. Value: number of the block at which their erasure
/// continues (8 bytes, big-endian).
pub(crate) const PURGED: Table<ObjectId, u64> =
    Table::new(53, "purged_events", number, |_, key, value| {
        object_id(key)?;
        number(value).map(drop)
    });

/// Name of the single value that has the [`Head`].
const HEAD: &str = "event_log";

/// The extent of the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Head {
    /// Number of the oldest block.
    first_block: u64,
    /// Number that the next block gets.
    next_block: u64,
    /// Number of sealed events.
    sealed: u64,
    /// Number of events in `NEW`.
    unsealed: u64,
    /// Size of the blocks and their indexes.
    bytes: u64,
    /// Id of the last event that was removed for its age or for the size limit.
    floor: EventId,
    /// Id of the last event that was sealed.
    last_sealed: EventId,
    /// Id of the last event that was recorded.
    last: EventId,
}

impl Head {
    fn read(rows: &impl StateTableReader) -> Result<Self, Fault> {
        let head = rows.value(HEAD, |bytes| {
            load(proto::EventLog::decode(bytes).or_fault("reading the event log")?)
        })?;
        Ok(head.unwrap_or_default())
    }

    fn write(&self, batch: &mut TableWriteBatch<'_>) -> Result<(), Fault> {
        batch.set_value(HEAD, &self.store().encode_to_vec())
    }
}

fn number(bytes: &[u8]) -> Result<u64, Fault> {
    let bytes = bytes.try_into().or_fault("reading the event log")?;
    Ok(u64::from_be_bytes(bytes))
}

/// Reads a block, and its stored size.
fn read_block(rows: &impl StateTableReader, number: u64) -> Result<(Block, u64), Fault> {
    let read = |bytes: &[u8]| Ok((Block::decode(bytes)?, bytes.len() as u64));
    let block = rows.get(&BLOCKS, &number.to_be_bytes(), read)?;
    block.ok_or_else(|| missing("a block of events"))
}

/// Time of the event at the start of the log.
fn oldest_time(rows: &impl StateTableReader) -> Result<Option<Time>, Fault> {
    let mut oldest = None;
    for table in [&BLOCKS, &NEW] {
        if oldest.is_none() {
            rows.scan(table, None, |_, value| {
                let block = Block::decode(value)?;
                oldest = block.events.first().map(|(_, event)| event.time);
                Ok(oldest.is_none())
            })?;
        }
    }
    Ok(oldest)
}

fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let head = Head::read(view)?;
    let mut next = head.first_block;
    let mut sealed = 0;
    let mut bytes = 0;
    view.scan(&BLOCKS, None, |key, value| {
        if number(key)? != next {
            return inconsistent("a block of events is missing");
        }
        next += 1;
        sealed += Block::decode(value)?.events.len() as u64;
        bytes += value.len() as u64;
        Ok(true)
    })?;
    view.scan(&index::TABLE, None, |_, value| {
        bytes += value.len() as u64;
        Ok(true)
    })?;
    let mut unsealed = 0;
    view.scan(&NEW, None, |_, value| {
        unsealed += Block::decode(value)?.events.len() as u64;
        Ok(true)
    })?;
    if (next, sealed, unsealed, bytes) != (head.next_block, head.sealed, head.unsealed, head.bytes)
    {
        return inconsistent("the events differ from their counters");
    }
    Ok(())
}

stored_struct! { Head as EventLog { first_block, next_block, sealed, unsealed, bytes, floor, last_sealed, last } }
stored_struct! { EventId as EventId, required as "event id" { revision, index } }

impl ProtobufFieldCodec<proto::EventStep> for Step {
    fn store(&self) -> proto::EventStep {
        use proto::event_step::Step as Stored;
        let step = match self {
            Self::Record(events) => Stored::Record(encode_events(events)),
            Self::Tidy { expires } => Stored::Tidy(*expires),
        };
        proto::EventStep { step: Some(step) }
    }

    fn load(message: proto::EventStep) -> Result<Self, Fault> {
        use proto::event_step::Step as Stored;
        Ok(match message.step.ok_or_else(|| missing("event step"))? {
            Stored::Record(bytes) => Self::Record(decode_events(&bytes)?),
            Stored::Tidy(expires) => Self::Tidy { expires },
        })
    }
}

/// The key of `NEW` that precedes the rows with events of this revision and later ones.
fn key_before(revision: Revision) -> [u8; 8] {
    revision.0.saturating_sub(1).to_be_bytes()
}

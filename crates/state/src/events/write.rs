//! Appends, seals, expires and erases events. The work of one command is bounded.

use std::collections::BTreeSet;

use quorid_directory::{
    DirectorySetting, ObjectId, Revision, Time,
    events::{Event, EventId, EventKind, LogUpdate},
};
use quorid_storage::{Fault, StateTableReader, TableWriteBatch};

use super::{
    BLOCKS, Head, NEW, PURGED,
    block::{Block, Packer},
    index::{self, SEGMENT_BLOCKS, Term},
    number, oldest_time, read_block,
};
use crate::{
    engine::single_values, field::object_id, history::tombstone, model::object, scan::first_rows,
};

/// Number of new events at which they are sealed.
const SEAL_AT: u64 = 1_024;
/// Maximum number of blocks that one command removes or rewrites for one reason.
const BLOCKS_MAX: usize = 64;
/// Maximum number of purged objects that one command works on.
const PURGED_MAX: usize = 64;
/// Number of segments and blocks after which a command stops to look for events to erase.
const ERASURE_READS_MAX: usize = 128;

/// Applies the updates of one write batch to the log.
#[derive(Default)]
pub(crate) struct Writer {
    /// `None` until the first update.
    head: Option<Head>,
}

impl Writer {
    /// Applies the update of the command at `revision`. `now` is the directory's clock.
    pub(crate) fn apply(
        &mut self,
        batch: &mut TableWriteBatch<'_>,
        revision: Revision,
        now: Time,
        update: LogUpdate,
    ) -> Result<(), Fault> {
        if update == LogUpdate::default() {
            return Ok(());
        }
        let head = match &mut self.head {
            Some(head) => head,
            empty => empty.insert(Head::read(batch)?),
        };
        let mut log = Log { batch, head };
        if let Some(object) = update.purged {
            PURGED.put(log.batch, &object, &log.head.first_block)?;
        }
        log.append(revision, update.events)?;
        if let Some(expires) = update.tidy {
            log.erase()?;
            log.limit_size()?;
            if expires {
                log.expire(now)?;
            }
        }
        Ok(())
    }

    pub(crate) fn finish(self, batch: &mut TableWriteBatch<'_>) -> Result<(), Fault> {
        self.head.map_or(Ok(()), |head| head.write(batch))
    }
}

struct Log<'a, 't> {
    batch: &'a mut TableWriteBatch<'t>,
    head: &'a mut Head,
}

impl Log<'_, '_> {
    fn append(&mut self, revision: Revision, mut events: Vec<Event>) -> Result<(), Fault> {
        // An event may have waited at its server during a purge. A change never waits.
        for event in &mut events {
            if event.kind == EventKind::Change {
                continue;
            }
            if self.is_gone(event.account)? {
                event.anonymize();
            }
            if self.is_gone(event.target)? {
                event.target = None;
            }
        }
        let ids = (0..).map(|index| EventId { revision, index });
        let events: Vec<_> = ids.zip(events).collect();
        let Some(&(last, _)) = events.last() else {
            return Ok(());
        };
        self.head.last = last;
        if self.head.unsealed + (events.len() as u64) < SEAL_AT {
            return self.put_new(events);
        }
        let mut all = self.take_new()?;
        all.extend(events);
        self.seal(all)?;
        self.limit_size()
    }

    /// Whether an id is given, and belongs to no object that exists or can be restored.
    fn is_gone(&self, id: Option<ObjectId>) -> Result<bool, Fault> {
        let Some(id) = id else {
            return Ok(false);
        };
        Ok(!object::TABLE.contains(self.batch, &id)?
            && !tombstone::TABLE.contains(self.batch, &id)?)
    }

    fn put_new(&mut self, events: Vec<(EventId, Event)>) -> Result<(), Fault> {
        let Some(&(last, _)) = events.last() else {
            return Ok(());
        };
        self.head.unsealed += events.len() as u64;
        let value = Block { events, last }.encode();
        self.batch
            .insert(&NEW, &last.revision.0.to_be_bytes(), &value)
    }

    fn take_new(&mut self) -> Result<Vec<(EventId, Event)>, Fault> {
        let decode = |_: &[u8], value: &[u8]| Block::decode(value);
        let mut events = Vec::new();
        for block in first_rows(self.batch, &NEW, None, usize::MAX, decode)? {
            let key = block.last.revision.0.to_be_bytes();
            self.batch.remove(&NEW, &key)?;
            events.extend(block.events);
        }
        self.head.unsealed = 0;
        Ok(events)
    }

    /// Packs events into blocks. If some are left after a full block, they stay unsealed.
    fn seal(&mut self, mut events: Vec<(EventId, Event)>) -> Result<(), Fault> {
        let mut sealed = 0;
        let mut packer = Packer::default();
        for (position, (id, event)) in events.iter().enumerate() {
            packer.push(*id, event);
            let count = position + 1;
            let is_only_block = sealed == 0 && count == events.len();
            if packer.is_full() || is_only_block {
                let value = std::mem::take(&mut packer).finish(*id);
                self.put_block(&value, *id)?;
                sealed = count;
            }
        }
        self.head.sealed += sealed as u64;
        self.put_new(events.split_off(sealed))
    }

    fn put_block(&mut self, value: &[u8], last: EventId) -> Result<(), Fault> {
        let number = self.head.next_block;
        self.batch.insert(&BLOCKS, &number.to_be_bytes(), value)?;
        self.head.next_block += 1;
        self.head.bytes += value.len() as u64;
        self.head.last_sealed = last;
        if self.head.next_block.is_multiple_of(SEGMENT_BLOCKS) {
            let segment = number / SEGMENT_BLOCKS;
            self.head.bytes += index::build(self.batch, segment, self.head.first_block)?;
        }
        Ok(())
    }

    /// Changes the events of a block. `change` returns whether it has changed any.
    fn rewrite(
        &mut self,
        number: u64,
        change: impl FnOnce(&TableWriteBatch<'_>, &mut Block) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        let (mut block, bytes) = read_block(self.batch, number)?;
        let count = block.events.len() as u64;
        if !change(self.batch, &mut block)? {
            return Ok(());
        }
        let value = block.encode();
        self.head.sealed = self.head.sealed - count + block.events.len() as u64;
        self.head.bytes = self.head.bytes - bytes + value.len() as u64;
        self.batch.insert(&BLOCKS, &number.to_be_bytes(), &value)
    }

    fn remove_first_block(&mut self) -> Result<(), Fault> {
        let number = self.head.first_block;
        let (block, bytes) = read_block(self.batch, number)?;
        self.batch.remove(&BLOCKS, &number.to_be_bytes())?;
        self.head.first_block += 1;
        self.head.sealed -= block.events.len() as u64;
        self.head.bytes -= bytes;
        self.head.floor = block.last;
        if self.head.first_block.is_multiple_of(SEGMENT_BLOCKS) {
            self.head.bytes -= index::remove(self.batch, number / SEGMENT_BLOCKS)?;
        }
        Ok(())
    }

    fn has_blocks(&self) -> bool {
        self.head.first_block < self.head.next_block
    }

    fn limit_size(&mut self) -> Result<(), Fault> {
        let bytes_max = setting(self.batch, DirectorySetting::EventsBytes)?;
        for _ in 0..BLOCKS_MAX {
            if self.head.bytes > bytes_max && self.has_blocks() {
                self.remove_first_block()?;
            }
        }
        Ok(())
    }

    /// Removes the events at the start of the log that exceed the age limit.
    fn expire(&mut self, now: Time) -> Result<(), Fault> {
        let age_max = setting(self.batch, DirectorySetting::Events)?;
        let oldest_kept = Time(now.0.saturating_sub(age_max));
        let count_expired = |events: &[(EventId, Event)]| {
            let events = events.iter();
            events
                .take_while(|(_, event)| event.time < oldest_kept)
                .count()
        };
        for _ in 0..BLOCKS_MAX {
            if oldest_time(self.batch)?.is_none_or(|time| time >= oldest_kept) {
                break;
            }
            if !self.has_blocks() {
                let mut events = self.take_new()?;
                let kept = events.split_off(count_expired(&events));
                self.head.floor = events.last().map_or(self.head.floor, |(id, _)| *id);
                return self.put_new(kept);
            }
            let (first, _) = read_block(self.batch, self.head.first_block)?;
            let expired = count_expired(&first.events);
            if expired == first.events.len() {
                self.remove_first_block()?;
            } else {
                // The block is not empty, so it has the oldest event, which has expired.
                self.head.floor = first.events[expired - 1].0;
                self.rewrite(self.head.first_block, |_, block| {
                    block.events.drain(..expired);
                    Ok(true)
                })?;
            }
        }
        Ok(())
    }

    /// Continues to erase the events of purged objects.
    fn erase(&mut self) -> Result<(), Fault> {
        let decode = |key: &[u8], value: &[u8]| Ok((object_id(key)?, number(value)?));
        let mut blocks = BTreeSet::new();
        let mut reads = 0;
        let mut progress = Vec::new();
        for (object, from) in first_rows(self.batch, &PURGED.raw, None, PURGED_MAX, decode)? {
            let mut next = from.max(self.head.first_block);
            while next < self.head.next_block && reads + blocks.len() < ERASURE_READS_MAX {
                let segment = next / SEGMENT_BLOCKS;
                let end = (segment + 1) * SEGMENT_BLOCKS;
                let candidates = if end <= self.head.next_block {
                    reads += 1;
                    Term::object(object).candidates(self.batch, segment)?
                } else {
                    index::Candidates::MAX
                };
                let end = end.min(self.head.next_block);
                blocks.extend((next..end).filter(|block| candidates & index::bit(*block) != 0));
                next = end;
            }
            progress.push((object, next));
        }
        for number in blocks {
            self.rewrite(number, |rows, block| omit_purged(rows, &mut block.events))?;
        }
        if progress
            .iter()
            .any(|(_, next)| *next == self.head.next_block)
        {
            let mut events = self.take_new()?;
            omit_purged(self.batch, &mut events)?;
            self.put_new(events)?;
        }
        for (object, next) in progress {
            if next == self.head.next_block {
                PURGED.remove(self.batch, &object)?;
            } else {
                PURGED.put(self.batch, &object, &next)?;
            }
        }
        Ok(())
    }
}

/// Applies the purges whose erasure is not complete. Returns whether any concerns the events.
pub(super) fn omit_purged(
    rows: &impl StateTableReader,
    events: &mut Vec<(EventId, Event)>,
) -> Result<bool, Fault> {
    if rows.count(&PURGED.raw)? == 0 {
        return Ok(false);
    }
    let named = events
        .iter()
        .map(|(_, event)| [event.account, event.target]);
    let named: BTreeSet<ObjectId> = named.flatten().flatten().collect();
    let mut purged = BTreeSet::new();
    for id in named {
        if PURGED.contains(rows, &id)? {
            purged.insert(id);
        }
    }
    events.retain_mut(|(_, event)| event.erase(|id| purged.contains(id)));
    Ok(!purged.is_empty())
}

pub(super) fn setting(rows: &impl StateTableReader, name: DirectorySetting) -> Result<u64, Fault> {
    Ok(single_values::setting(rows, name)?.unwrap_or(name.default_value()))
}

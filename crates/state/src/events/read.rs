//! Searches the log, in either direction.

use std::ops::Range;

use quorid_directory::{
    DirectorySetting, Time,
    events::{Event, EventFilter, EventId},
};
use quorid_storage::{Fault, StateReadView, StateTableReader as _};

use super::{
    Head, NEW, PURGED,
    block::Block,
    index::{self, Candidates, SEGMENT_BLOCKS},
    key_before, oldest_time, read_block,
    write::{omit_purged, setting},
};
use crate::ReadView;

/// Number of examined events after which a page ends, even if it is not full.
const EXAMINED_MAX: usize = 100_000;
/// Time for which an expired event may stay, so that a quiet cluster rarely writes to remove one.
const EXPIRY_DELAY_MS: u64 = 60 * 60 * 1_000;

/// The part of the log that a search reads, and its direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventRange {
    /// The events after this position, the oldest first.
    After(EventId),
    /// The events before this position, the newest first.
    Before(EventId),
}

/// The result of one step of a search.
#[derive(Debug)]
pub struct EventPage {
    /// The matching events, in the order of the search.
    pub events: Vec<(EventId, Event)>,
    /// The rest of the range. After a complete search towards new events, it has those to come.
    pub rest: EventRange,
    /// Whether the search has reached the end of the log.
    pub is_complete: bool,
}

/// The size and the ends of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EventLogExtent {
    /// Number of events.
    pub count: u64,
    /// Size that counts towards the setting `events_bytes`.
    pub bytes: u64,
    /// Time of the first event; `None` if there is none.
    pub oldest: Option<Time>,
    /// Id of the last event that was removed for its age or for the size limit; `0-0` if none was.
    pub floor: EventId,
    /// Id of the last event that was recorded; `0-0` if none was.
    pub last: EventId,
}

impl ReadView {
    /// Returns up to `limit` matching events, at least one if the limit is 0. The work is bounded,
    /// so a page may be short or empty although the search is not complete.
    pub fn events(
        &self,
        filter: &EventFilter,
        range: EventRange,
        limit: usize,
    ) -> Result<EventPage, Fault> {
        let rows = self.rows();
        let mut search = Search {
            rows,
            head: Head::read(rows)?,
            filter,
            limit: limit.max(1),
            examined: 0,
            page: EventPage {
                events: Vec::new(),
                rest: range,
                is_complete: false,
            },
        };
        search.page.is_complete = match range {
            EventRange::After(position) => search.forward(position)?,
            EventRange::Before(position) => search.backward(position)?,
        };
        Ok(search.page)
    }

    /// The size and the ends of the event log.
    pub fn event_log(&self) -> Result<EventLogExtent, Fault> {
        let head = Head::read(self.rows())?;
        Ok(EventLogExtent {
            count: head.sealed + head.unsealed,
            bytes: head.bytes,
            oldest: oldest_time(self.rows())?,
            floor: head.floor,
            last: head.last,
        })
    }

    /// The fields `floor` and `last` of [`event_log`](Self::event_log), without reading a block.
    pub fn event_ids(&self) -> Result<(EventId, EventId), Fault> {
        let head = Head::read(self.rows())?;
        Ok((head.floor, head.last))
    }

    /// Whether the log has events of purged accounts, exceeds its size, or has events that are too
    /// old at the time `now`, if that is given.
    pub fn events_need_tidying(&self, now: Option<Time>) -> Result<bool, Fault> {
        let rows = self.rows();
        let head = Head::read(rows)?;
        let is_too_large = head.bytes > setting(rows, DirectorySetting::EventsBytes)?;
        if rows.count(&PURGED.raw)? > 0 || (is_too_large && head.first_block < head.next_block) {
            return Ok(true);
        }
        let kept_ms = setting(rows, DirectorySetting::Events)? + EXPIRY_DELAY_MS;
        let ages = oldest_time(rows)?.zip(now);
        Ok(ages.is_some_and(|(oldest, now)| oldest.after(kept_ms) < now))
    }
}

/// A running search. Its methods return false when the page has ended.
struct Search<'a> {
    rows: &'a StateReadView,
    head: Head,
    filter: &'a EventFilter,
    limit: usize,
    examined: usize,
    page: EventPage,
}

impl Search<'_> {
    fn forward(&mut self, after: EventId) -> Result<bool, Fault> {
        let blocks = self.first_block_after(after)?..self.head.next_block;
        if !self.visit_blocks(blocks)? {
            return Ok(false);
        }
        let rows = self.rows;
        let mut continues = true;
        rows.scan(&NEW, Some(&key_before(after.revision)), |_, value| {
            continues = self.visit(Block::decode(value)?)?;
            Ok(continues)
        })?;
        if continues {
            self.page.rest = EventRange::After(after.max(self.head.last));
        }
        Ok(continues)
    }

    fn backward(&mut self, before: EventId) -> Result<bool, Fault> {
        if before > self.head.last_sealed {
            let mut new = Block::default();
            self.rows.scan(&NEW, None, |_, value| {
                new.events.extend(Block::decode(value)?.events);
                Ok(true)
            })?;
            if !self.visit(new)? {
                return Ok(false);
            }
        }
        let end = (self.first_block_after(before)? + 1).min(self.head.next_block);
        self.visit_blocks((self.head.first_block..end).rev())
    }

    /// Number of the first block that ends after a position.
    fn first_block_after(&self, position: EventId) -> Result<u64, Fault> {
        if position >= self.head.last_sealed {
            return Ok(self.head.next_block);
        }
        let Range { mut start, mut end } = self.head.first_block..self.head.next_block;
        while start < end {
            let middle = start.midpoint(end);
            if read_block(self.rows, middle)?.0.last > position {
                end = middle;
            } else {
                start = middle + 1;
            }
        }
        Ok(start)
    }

    fn visit_blocks(&mut self, numbers: impl Iterator<Item = u64>) -> Result<bool, Fault> {
        let mut known_segment = None;
        let mut candidates = 0;
        for number in numbers {
            let segment = number / SEGMENT_BLOCKS;
            if known_segment.replace(segment) != Some(segment) {
                let has_index = segment < self.head.next_block / SEGMENT_BLOCKS;
                candidates = if has_index {
                    index::candidates(self.rows, segment, self.filter)?
                } else {
                    Candidates::MAX
                };
            }
            if candidates & index::bit(number) != 0
                && !self.visit(read_block(self.rows, number)?.0)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn visit(&mut self, mut block: Block) -> Result<bool, Fault> {
        omit_purged(self.rows, &mut block.events)?;
        if let EventRange::Before(_) = self.page.rest {
            block.events.reverse();
        }
        for (id, event) in block.events {
            let rest = match self.page.rest {
                EventRange::After(position) if id > position => EventRange::After(id),
                EventRange::Before(position) if id < position => EventRange::Before(id),
                EventRange::After(_) | EventRange::Before(_) => continue,
            };
            let matches = self.filter.matches(&event);
            // A full page ends only before another match, so that the last page is not empty.
            if self.examined == EXAMINED_MAX || (matches && self.page.events.len() == self.limit) {
                return Ok(false);
            }
            self.examined += 1;
            self.page.rest = rest;
            if matches {
                self.page.events.push((id, event));
            }
        }
        Ok(true)
    }
}

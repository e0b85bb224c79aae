//! Index in memory for searches by parts of names, and for changes since a time or revision.
//!
//! The index has a row for each object, with its names and the time of its last change. The rows
//! are sorted by id, in blocks of up to 64 (`block.rs`). A Bloom filter of each row's texts, its
//! *signature*, rules out most rows cheaply. The index also lists *variants*: values that LDAP
//! considers equal to a text, but that the stored indexes have under another key.
//!
//! A search reads the index in steps of bounded work. [`SearchIndex::step`] first applies recent
//! writes (`catch_up`), then indexes more objects if it has to (`fill`), and then collects the
//! candidates.
//!
//! The index is derived from the objects, and is not part of the storage format or the digest. The
//! first search that needs it builds it instead of scanning, so it costs nothing at startup or on
//! servers without searches. Writes only record the changed ids, and the next search reads those
//! objects.
//!
//! **Invariant:** the index only proposes candidates, and misses no match at the reader's revision.
//! It reflects the newest reader's revision, so for an older reader it adds the objects that have
//! changed since. A reader that is too old for that falls back to a scan.

mod block;
mod prefilter;
mod signatures;
mod variants;

use std::collections::VecDeque;

use parking_lot::RwLock;
use quorid_directory::{KeyTerm, ObjectId, ObjectView as _, Revision};
use quorid_storage::Fault;
use tracing::warn;

pub use self::prefilter::Prefilter;
use self::{
    block::{Block, ROWS_MAX, Row},
    prefilter::{SPAN_BLOCKS, Span},
    signatures::Signatures,
    variants::Variants,
};
use super::{object, search_source::sorted_set};
use crate::engine::read_view::ReadView;

/// Number of changed objects that are remembered for older readers.
const RECENT_MAX: usize = 4_096;
/// Work after which a step ends. Each condition that is checked for a [`Span`] of blocks counts as
/// 1, and so does each row whose texts are compared. That takes about 0.2 ms.
const WORK_MAX: usize = 4_096;
/// Number of candidates after which a step ends.
const CANDIDATES_MAX: usize = 256;
/// Maximum number of pending changes that are applied while a search is planned. If there are more,
/// the planning does without the index.
const FEW_CHANGES: usize = 16;
/// An id that sorts before those of all objects.
const BEFORE_ALL: ObjectId = ObjectId::from_bytes([0; 16]);
/// A revision that no reader reaches. As `oldest_served`, it disables the index.
const NEVER: Revision = Revision(u64::MAX);

#[derive(Debug)]
pub(crate) struct SearchIndex {
    /// Above this size, the index is dropped until the next start or snapshot.
    bytes_max: usize,
    content: RwLock<Content>,
}

#[derive(Debug, Default)]
struct Content {
    /// In the order of their ids.
    blocks: Vec<Block>,
    signatures: Signatures,
    variants: Variants,
    /// Size of the blocks, without their signatures.
    block_bytes: usize,
    extent: Extent,
    /// The last changed objects, each with the last revision of its batch, the oldest first. Their
    /// rows may be too new for an older reader, who therefore gets them as extra candidates.
    recent: VecDeque<(Revision, ObjectId)>,
    /// The changes that are not applied to the blocks yet, in the same form as `recent`.
    pending: VecDeque<(Revision, ObjectId)>,
    /// The oldest revision whose readers may use the index. For older ones, `recent` is incomplete.
    oldest_served: Revision,
}

/// Which objects have been indexed so far.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// No search has needed the index, so writes skip it.
    #[default]
    Unused,
    /// The objects up to this id, and those that were written since the first use.
    Until(ObjectId),
    All,
}

/// The candidates in a range of ids.
pub(crate) struct Step {
    pub(crate) ids: Vec<ObjectId>,
    /// The end of the range; `None` if it has no end.
    pub(crate) until: Option<ObjectId>,
}

impl SearchIndex {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            content: RwLock::default(),
        }
    }

    /// Empties the index. Only readers at `oldest_served` or later may use it; with `None`, none.
    pub(crate) fn reset(&self, oldest_served: Option<Revision>) {
        *self.content.write() = Content::empty(oldest_served.unwrap_or(NEVER));
    }

    /// Records the objects that a write batch has changed. Call it before any reader can see the
    /// batch.
    pub(crate) fn update(&self, revision: Revision, changed: &[ObjectId]) {
        if changed.is_empty() {
            return;
        }
        let mut content = self.content.write();
        // If more changes are pending than the index has rows, rebuilding it is no more work than
        // applying them.
        let is_outdated = content.pending.len() > content.blocks.len() * ROWS_MAX + RECENT_MAX;
        // A batch that recorded no log position has the revision `NEVER`. No reader can tell
        // whether its view has that batch, so the index is emptied, and that revision disables it.
        if is_outdated || revision == NEVER {
            *content = Content::empty(revision);
        }
        // An unused index does not record changes, so it can never serve readers from before this
        // batch.
        if content.extent == Extent::Unused {
            content.oldest_served = content.oldest_served.max(revision);
            return;
        }
        for id in changed {
            content.pending.push_back((revision, *id));
            content.recent.push_back((revision, *id));
            if content.recent.len() > RECENT_MAX
                && let Some((forgotten, _)) = content.recent.pop_front()
            {
                content.oldest_served = content.oldest_served.max(forgotten);
            }
        }
    }

    /// Returns the next candidates after the id `after`, or `None` if the search has to scan there.
    /// It reads at most `reads_max` objects to update the index, and as many to fill it.
    pub(crate) fn step(
        &self,
        view: &ReadView,
        prefilter: &Prefilter,
        after: Option<ObjectId>,
        reads_max: usize,
    ) -> Result<Option<Step>, Fault> {
        let revision = view.revision()?;
        let after = after.unwrap_or(BEFORE_ALL);
        // If changes are still pending, return an empty step, so that the next page applies more.
        if !self.catch_up(view, revision, reads_max)? {
            return Ok(Some(Step {
                ids: Vec::new(),
                until: Some(after),
            }));
        }
        let extent = self.content.read().extent;
        if !extent.extends_past(after) {
            self.fill(view, revision, reads_max)?;
        }
        let content = self.content.read();
        let is_usable = revision >= content.oldest_served && content.extent.extends_past(after);
        Ok(is_usable.then(|| content.candidates(prefilter, after, revision)))
    }

    /// Returns all candidates of a view, if the index is complete and one step finds them.
    pub(crate) fn all_if_few(
        &self,
        view: &ReadView,
        prefilter: &Prefilter,
    ) -> Result<Option<Vec<ObjectId>>, Fault> {
        let step = self.read_if_complete(view, |content, revision| {
            content.candidates(prefilter, BEFORE_ALL, revision)
        })?;
        Ok(step
            .filter(|step| step.until.is_none())
            .map(|step| step.ids))
    }

    /// Returns the candidates that the stored indexes miss for these terms, in no order. `None` if
    /// the index is incomplete, or not usable for this view.
    pub(crate) fn variant_holders(
        &self,
        view: &ReadView,
        terms: &[KeyTerm],
    ) -> Result<Option<Vec<ObjectId>>, Fault> {
        self.read_if_complete(view, |content, revision| {
            let holders = content.variants.holders(terms);
            holders.chain(content.changed_since(revision)).collect()
        })
    }

    /// Reads the index if it has all objects of a view, after applying at most a few changes.
    fn read_if_complete<T>(
        &self,
        view: &ReadView,
        read: impl FnOnce(&Content, Revision) -> T,
    ) -> Result<Option<T>, Fault> {
        let revision = view.revision()?;
        let is_current = self.catch_up(view, revision, FEW_CHANGES)?;
        let content = self.content.read();
        let is_usable =
            is_current && revision >= content.oldest_served && content.extent == Extent::All;
        Ok(is_usable.then(|| read(&content, revision)))
    }

    /// Applies up to `limit` of the pending changes that the view has. Returns false if more of
    /// them are left, so that the reader cannot use the blocks yet. True does not mean that the
    /// index serves this reader: the caller also checks `oldest_served`.
    fn catch_up(&self, view: &ReadView, revision: Revision, limit: usize) -> Result<bool, Fault> {
        let content = self.content.read();
        let due = content
            .pending
            .iter()
            .take_while(|(changed_at, _)| *changed_at <= revision);
        let due: Vec<_> = due.take(limit).copied().collect();
        // A reader that is too old scans anyway.
        if due.is_empty() || revision < content.oldest_served {
            return Ok(true);
        }
        // Writes and other searches continue while the objects are read.
        drop(content);
        // A deleted object has no row, and its `None` removes the old one.
        let mut rows = Vec::new();
        for (_, id) in &due {
            let object = object::find(view.rows(), id)?;
            rows.push(object.map(|object| Row::new(view.schema(), &object)));
        }
        let mut content = self.content.write();
        for (change @ (_, id), row) in due.iter().zip(rows) {
            // Another search may have applied it meanwhile.
            if content.pending.front() == Some(change) {
                content.pending.pop_front();
                content.set(id, row);
            }
        }
        if content.pending.is_empty() {
            content.pending.shrink_to(RECENT_MAX);
        }
        self.enforce_limit(&mut content);
        let next = content.pending.front();
        Ok(next.is_none_or(|(changed_at, _)| *changed_at > revision))
    }

    /// Extends the index by the next `limit` objects of the view, in the order of their ids.
    fn fill(&self, view: &ReadView, revision: Revision, limit: usize) -> Result<(), Fault> {
        let mut content = self.content.write();
        if revision < content.oldest_served {
            return Ok(());
        }
        if content.extent == Extent::Unused {
            content.extent = Extent::Until(BEFORE_ALL);
        }
        let Extent::Until(from) = content.extent else {
            return Ok(());
        };
        drop(content);
        let objects = object::TABLE.values_after(view.rows(), &from, limit)?;
        let rows: Vec<_> = objects
            .iter()
            .map(|object| Row::new(view.schema(), object))
            .collect();

        let mut content = self.content.write();
        // While the lock was released, the index may have been reset or filled by another search.
        if revision < content.oldest_served || content.extent != Extent::Until(from) {
            return Ok(());
        }
        // An object that has changed after this view gets its row from `catch_up`. The row read
        // here is outdated, and must not overwrite that one.
        let newer: Vec<_> = content.changed_since(revision).collect();
        content.extent = match objects.last() {
            Some(last) if objects.len() == limit => Extent::Until(last.id),
            Some(_) | None => Extent::All,
        };
        for (object, row) in objects.iter().zip(rows) {
            if !newer.contains(&object.id) {
                content.set(&object.id, Some(row));
            }
        }
        self.enforce_limit(&mut content);
        Ok(())
    }

    fn enforce_limit(&self, content: &mut Content) {
        if content.bytes() > self.bytes_max {
            *content = Content::empty(NEVER);
            warn!(
                event = "search_index_dropped",
                "the search index exceeds {} MiB, so searches scan all users; raise cache_bytes \
                 and restart this server",
                self.bytes_max >> 20
            );
        }
    }

    /// Size of the index in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.content.read().bytes()
    }
}

impl Extent {
    fn extends_past(self, id: ObjectId) -> bool {
        match self {
            Self::Unused => false,
            Self::Until(end) => id < end,
            Self::All => true,
        }
    }
}

impl Content {
    fn empty(oldest_served: Revision) -> Self {
        Self {
            oldest_served,
            ..Self::default()
        }
    }

    fn bytes(&self) -> usize {
        self.block_bytes + self.blocks.len() * Signatures::BYTES_PER_BLOCK + self.variants.bytes()
    }

    /// Stores or removes the row of an object.
    fn set(&mut self, id: &ObjectId, row: Option<Row>) {
        self.variants
            .set(*id, row.as_ref().map_or(&[], |row| &row.variants));
        // A row is replaced by removing the old one, if any, and inserting the new one. `at` is the
        // position of the block in the index, and `position` that of the row in the block.
        let at = self.blocks.partition_point(|block| block.last_id() < *id);
        if let Some(block) = self.blocks.get_mut(at)
            && let Ok(position) = block.ids().binary_search(id)
        {
            self.block_bytes -= block.bytes();
            block.remove(position);
            self.block_bytes += block.bytes();
            self.signatures.remove(at, position);
            // An empty block is kept if the new row is about to be inserted into it.
            if row.is_none() && block.ids().is_empty() {
                self.blocks.remove(at);
                self.signatures.remove_block(at);
            }
        }
        let Some(row) = row else { return };
        let at = self.make_room(at, id);
        let block = &mut self.blocks[at];
        let position = block.ids().partition_point(|other| other < id);
        self.block_bytes -= block.bytes();
        block.insert(position, *id, &row);
        self.block_bytes += block.bytes();
        self.signatures.insert(at, position, &row.signature);
    }

    /// Returns the position of a block with room for `id`, whose sort position is in block `at` or
    /// after the last block. Splits or adds a block if needed.
    fn make_room(&mut self, at: usize, id: &ObjectId) -> usize {
        match self.blocks.get_mut(at) {
            Some(block) if block.is_full() => {
                let upper = block.split_off(ROWS_MAX / 2);
                let is_upper = *id > block.last_id();
                self.blocks.insert(at + 1, upper);
                self.signatures.split(at, ROWS_MAX / 2);
                if is_upper { at + 1 } else { at }
            }
            Some(_) => at,
            None => {
                // New ids are the highest, so a full block at the end is not split.
                if self.blocks.last().is_none_or(Block::is_full) {
                    self.blocks.push(Block::default());
                    self.signatures.push();
                }
                self.blocks.len() - 1
            }
        }
    }

    /// The objects that have changed after `revision`. Incomplete if it precedes `oldest_served`.
    fn changed_since(&self, revision: Revision) -> impl Iterator<Item = ObjectId> {
        let newer = self.recent.iter().rev();
        newer.map_while(move |(changed_at, id)| (*changed_at > revision).then_some(*id))
    }

    /// Computes one step: the ids after `after` that may match for a reader at `revision`.
    fn candidates(&self, prefilter: &Prefilter, after: ObjectId, revision: Revision) -> Step {
        let scanned = self.scan_blocks(prefilter, after);
        let indexed_until = match self.extent {
            Extent::Until(end) => Some(end),
            Extent::Unused | Extent::All => None,
        };
        // The step ends where the scan has stopped or the index ends, whichever is first.
        let until = scanned.until.into_iter().chain(indexed_until).min();
        let mut ids = scanned.ids;
        // The blocks cannot rule out objects with a matching variant, nor objects whose rows may be
        // newer than the reader.
        ids.extend(self.variants.holders(&prefilter.key_terms));
        ids.extend(self.changed_since(revision));
        ids.retain(|id| *id > after && until.is_none_or(|end| *id <= end));
        let ids = sorted_set(ids);
        Step { ids, until }
    }

    /// Collects the ids that pass the prefilter, until [`CANDIDATES_MAX`] or [`WORK_MAX`] is
    /// reached. It checks whole blocks, so the first ids may precede `after`.
    fn scan_blocks(&self, prefilter: &Prefilter, after: ObjectId) -> Step {
        let mut ids = Vec::new();
        let mut work = 0;
        let first_block = self
            .blocks
            .partition_point(|block| block.last_id() <= after);
        for first in (first_block..self.blocks.len()).step_by(SPAN_BLOCKS) {
            let span = Span {
                first,
                blocks: &self.blocks[first..self.blocks.len().min(first + SPAN_BLOCKS)],
                signatures: &self.signatures,
            };
            let selected = prefilter.select(&span, &mut work);
            for (at, rows) in (first..).zip(&selected[..span.blocks.len()]) {
                let block = &self.blocks[at];
                ids.extend(block::positions(*rows).map(|row| block.ids()[row]));
                // The work for a span is done at once, so `WORK_MAX` ends a step only between
                // spans.
                let is_last_of_span = at + 1 == first + SPAN_BLOCKS;
                let is_enough =
                    ids.len() >= CANDIDATES_MAX || (is_last_of_span && work >= WORK_MAX);
                if is_enough && at + 1 < self.blocks.len() {
                    let until = Some(block.last_id());
                    return Step { ids, until };
                }
            }
        }
        Step { ids, until: None }
    }
}

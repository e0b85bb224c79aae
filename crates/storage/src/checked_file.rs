//! A file of blocks with checksums, which every read of a block verifies.
//!
//! The *content* is the file as the database sees it. Its first block is also called the *head*.
//! On disk, the content is laid out like this:
//!
//! ```text
//! | 4 copies of block 0 | checksums | blocks 1 to 1024 | checksums | blocks 1025 to 2048 | ...
//! ```
//!
//! A disk may return other bytes than were written. The `redb` database does not check its pages:
//! with a flipped bit, it could miss existing accounts. So each block of 4 KiB has a checksum,
//! which is stored apart from the block. Reading a block with a wrong checksum fails.
//!
//! The file begins with copies of the content's first block, in which the database stores the
//! locations of all other data. Only this block is overwritten in place. So there are four copies:
//! two of the last version and two of the version before. A power cut damages at most one pair, and
//! a flipped bit at most one copy of a pair. After the copies, the file consists of groups: a block
//! of checksums, followed by the blocks that these checksums cover.
//!
//! The database overwrites no other block that its last commit needs. So the stored checksums of
//! these blocks do not change either, and a power cut during a write cannot damage them. Blocks
//! that were written after the last sync may differ from their checksums after a power cut. The
//! database writes these blocks again before it reads them.
//!
//! **Invariant:** every block that is read from the state file is compared with its checksum.
//!
//! **Invariant:** new content of the first block is written only after all earlier blocks and their
//! checksums are on disk, whichever way `redb` commits. See docs/decisions/storage.md.

use std::{collections::BTreeSet, io};

use parking_lot::{Mutex, RwLock};
use rustix::io::Errno;

use super::{
    damage::DamageReporter,
    planted::{PlantedStorageBug, is_planted},
    state_file::RandomAccessStateFile,
};

/// Size of a block in bytes. Each block has one checksum. The database reads and writes pages of
/// this size or of multiples of it.
pub(crate) const BLOCK: usize = 4096;
/// Number of content blocks whose checksums fill one block. These blocks form a block group.
const GROUP: u64 = (BLOCK / SUM_BYTES) as u64;
const SUM_BYTES: usize = size_of::<u32>();
/// Number of copies of the first content block that a file with checksums stores: two of each of
/// its last two versions.
const HEADS: u64 = 4;
/// Number of versions of the first block that are stored, each as a pair of copies.
const PAIRS: u64 = 2;
/// Number of bytes that are stored of the first content block. The database uses 320 of them.
const HEAD_BYTES: usize = 1024;
/// The first bytes of each copy of the first content block. They identify the file format.
const MAGIC: [u8; 16] = *b"quorid state   1";

/// A file whose blocks have checksums. Offsets count the bytes of the content, without the
/// checksums.
#[derive(Debug)]
pub(crate) struct ChecksummedFile {
    file: Box<dyn RandomAccessStateFile>,
    damage: DamageReporter,
    head: Mutex<Head>,
    sums: RwLock<Checksums>,
    /// Whether one version of the first content block is unreadable, so that the other version may
    /// be outdated.
    may_be_outdated: bool,
}

/// The first content block, with its changes that are not written yet.
#[derive(Debug)]
struct Head {
    /// The block as of the last call of `sync_data`. Only this version is ever written.
    committed: FirstBlock,
    /// Content that was written since that call.
    uncommitted: Option<[u8; HEAD_BYTES]>,
    /// Whether `coalesce_syncs` is running, so that `sync_data` postpones its work.
    is_coalescing: bool,
    /// Whether `sync_data` was called, and `finish_sync` has yet to sync the disk.
    is_sync_pending: bool,
}

impl Head {
    fn content(&self) -> [u8; HEAD_BYTES] {
        self.uncommitted.unwrap_or(self.committed.content)
    }
}

/// The first content block of a file with checksums, and the metadata that is stored with it.
#[derive(Debug)]
struct FirstBlock {
    content: [u8; HEAD_BYTES],
    /// Number of blocks in the file's content, including the first block.
    blocks: u64,
    /// Version of the first content block. It increases with each write of the block.
    version: u64,
    /// Whether the first content block has changed since it was last written to the file.
    changed: bool,
}

/// Checksums of all blocks of the file, in memory.
#[derive(Debug, Default)]
struct Checksums {
    /// Checksum of each block; 0 for a block that was never written. The item for the first block
    /// is unused.
    by_block: Vec<u32>,
    /// Groups of blocks whose checksums have changed since they were last written to the file.
    changed: BTreeSet<u64>,
}

impl ChecksummedFile {
    /// Opens a file of blocks with checksums. Reads the first block and all checksums. An empty
    /// file is treated as new.
    pub(crate) fn open(
        file: Box<dyn RandomAccessStateFile>,
        damage: DamageReporter,
    ) -> io::Result<Self> {
        let damaged = |why: &str| damage.report(format!("the state file: {why}"));
        let size = file.size()?;
        let mut head = FirstBlock::empty();
        let mut may_be_outdated = false;
        let mut sums = Checksums::default();
        if size > 0 {
            (head, may_be_outdated) = read_head(&*file, size, damaged)?;
            let blocks = blocks_in_file(size).ok_or_else(|| {
                damaged(&format!("{size} bytes are not a whole number of blocks"))
            })?;
            if blocks < head.blocks {
                let expected = file_size(head.blocks);
                let why =
                    format!("it is truncated: it has {size} bytes, but should have {expected}");
                return Err(damaged(&why));
            }
            // The file may be longer than its first block states, because `set_size` extends it
            // before it writes that block, and cuts it afterwards.
            head.blocks = blocks;
            sums.by_block = read_sums(&*file, blocks)?;
        }
        Ok(Self {
            file,
            damage,
            head: Mutex::new(Head {
                committed: head,
                uncommitted: None,
                is_coalescing: false,
                is_sync_pending: false,
            }),
            sums: RwLock::new(sums),
            may_be_outdated,
        })
    }

    /// Whether both copies of one version of the first block were unreadable when the file was
    /// opened.
    ///
    /// Usually a power cut has damaged the newer version, and the older one is valid. But if the
    /// newer version was damaged later, blocks that the older one refers to may have been
    /// overwritten since, with correct checksums. So the caller must check the whole database.
    pub(crate) fn may_be_outdated(&self) -> bool {
        self.may_be_outdated
    }

    /// Runs `work`, and postpones each `sync_data` in it until a block other than the first is
    /// written, `set_size` is called, or `work` ends. Syncs between which only the first block
    /// changes thus become one, and a two-phase commit takes two syncs of the disk, not three.
    pub(crate) fn coalesce_syncs<T>(&self, work: impl FnOnce() -> T) -> io::Result<T> {
        // Always true, unless a simulation has switched on this deliberate bug.
        self.head.lock().is_coalescing = !is_planted(PlantedStorageBug::HeadOvertakesBlocks);
        let result = work();
        let mut head = self.head.lock();
        head.is_coalescing = false;
        self.finish_sync(&mut head)?;
        Ok(result)
    }

    /// Performs the pending sync, if there is one.
    fn finish_sync(&self, head: &mut Head) -> io::Result<()> {
        if !std::mem::take(&mut head.is_sync_pending) {
            return Ok(());
        }
        let has_new_blocks = self.write_checksums()?;
        // The new first block refers to the new blocks, so they must be on disk before it is
        // written. `is_planted` is true only if a simulation has switched on this deliberate bug.
        if has_new_blocks
            && head.committed.changed
            && !is_planted(PlantedStorageBug::HeadOvertakesBlocks)
        {
            self.file.sync_data()?;
        }
        self.write_head(&mut head.committed)?;
        self.file.sync_data()
    }

    /// Reads consecutive whole blocks, whose checksums are stored in the same block, and verifies
    /// them.
    fn read_blocks(&self, first: u64, out: &mut [u8]) -> io::Result<()> {
        self.file
            .read(block_offset(first), out)
            .map_err(|error| self.unreadable(first, error))?;
        let sums = self.sums.read();
        for (block, bytes) in (first..).zip(out.as_chunks::<BLOCK>().0) {
            let expected = sums.get(block).ok_or_else(beyond_the_end)?;
            let is_intact = match expected {
                0 => bytes.iter().all(|byte| *byte == 0),
                sum => sum == block_checksum(block, bytes),
            };
            if !is_intact && !is_planted(PlantedStorageBug::ChecksumNotCompared) {
                let offset = block_offset(block);
                let why = format!(
                    "the state file: the data at byte {offset} is not what was written there"
                );
                return Err(self.damage.report(why));
            }
        }
        Ok(())
    }

    /// Reports a block that the disk cannot read as damage, because a retry would fail too.
    fn unreadable(&self, block: u64, error: io::Error) -> io::Error {
        if error.raw_os_error() != Some(Errno::IO.raw_os_error()) {
            return error;
        }
        let offset = block_offset(block);
        let why = format!("the state file: the data at byte {offset} cannot be read: {error}");
        self.damage.report(why)
    }

    /// Writes consecutive whole blocks, whose checksums are stored in the same block, and updates
    /// the checksums in memory.
    fn write_blocks(&self, first: u64, data: &[u8]) -> io::Result<()> {
        self.file.write(block_offset(first), data)?;
        let mut sums = self.sums.write();
        sums.changed.insert(group_of(first));
        for (block, bytes) in (first..).zip(data.as_chunks::<BLOCK>().0) {
            let sum = sums.get_mut(block).ok_or_else(beyond_the_end)?;
            *sum = block_checksum(block, bytes);
        }
        Ok(())
    }

    /// Writes all checksums that have changed, and returns whether there were any.
    fn write_checksums(&self) -> io::Result<bool> {
        let groups = std::mem::take(&mut self.sums.write().changed);
        for &group in &groups {
            let bytes = self.sums.read().bytes_of(group);
            self.file.write(checksums_offset(group), &bytes)?;
        }
        Ok(!groups.is_empty())
    }

    /// Writes the first block if it has changed.
    fn write_head(&self, head: &mut FirstBlock) -> io::Result<()> {
        if head.changed {
            head.changed = false;
            head.version += 1;
            let bytes = head.encode();
            // Overwrite the older version of the first block. Its two copies are not next to each
            // other, so that a single fault does not damage both.
            let pair = head.version % PAIRS;
            for copy in [pair, pair + PAIRS] {
                self.file.write(copy * BLOCK as u64, &bytes)?;
            }
        }
        Ok(())
    }
}

impl RandomAccessStateFile for ChecksummedFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.head.lock().committed.blocks * BLOCK as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        for IoRange { block, skip, range } in io_ranges(offset, out.len()) {
            let out = &mut out[range];
            if block == 0 {
                let content = self.head.lock().content();
                // Only `HEAD_BYTES` of the first block are stored. The rest reads as zeros.
                for (at, byte) in (skip..).zip(out) {
                    *byte = content.get(at).copied().unwrap_or(0);
                }
            } else if out.len().is_multiple_of(BLOCK) {
                self.read_blocks(block, out)?;
            } else {
                let mut whole = [0; BLOCK];
                self.read_blocks(block, &mut whole)?;
                out.copy_from_slice(&whole[skip..skip + out.len()]);
            }
        }
        Ok(())
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        if !size.is_multiple_of(BLOCK as u64) {
            let why = format!("{size} bytes are not a whole number of blocks");
            return Err(io::Error::other(why));
        }
        let blocks = size / BLOCK as u64;
        let mut head = self.head.lock();
        self.finish_sync(&mut head)?;
        let head = &mut head.committed;
        let shrinks = blocks < head.blocks;
        if blocks > head.blocks {
            // Extend the file on disk before the first block contains the new size. Otherwise a
            // power cut could leave a file that is shorter than its first block states.
            self.file.set_size(file_size(blocks))?;
            // Include the checksums in this sync, so that the next sync can write the first block
            // without an extra sync before it.
            self.write_checksums()?;
            self.file.sync_data()?;
        }
        if blocks != head.blocks {
            head.blocks = blocks;
            head.changed = true;
        }
        let mut sums = self.sums.write();
        sums.by_block
            .resize(usize::try_from(blocks).map_err(io::Error::other)?, 0);
        if shrinks {
            // Remove the checksums of blocks beyond the new end of the file. Otherwise blocks that
            // are written there later would be compared with them.
            if blocks > 1 {
                // The last remaining group is written again. Later ones are cut off as a whole.
                let last = group_of(blocks - 1);
                sums.changed.retain(|group| *group < last);
                sums.changed.insert(last);
            } else {
                // The first block belongs to no group.
                sums.changed.clear();
            }
            drop(sums);
            self.write_checksums()?;
            // The first block must state the new size on disk before the file is cut. Otherwise the
            // file would look truncated after a power cut.
            self.write_head(head)?;
            self.file.sync_data()?;
            self.file.set_size(file_size(blocks))?;
        }
        Ok(())
    }

    /// Commits the writes to the first block, and syncs unless `coalesce_syncs` postpones that.
    fn sync_data(&self) -> io::Result<()> {
        let mut head = self.head.lock();
        if let Some(content) = head.uncommitted.take() {
            head.committed.content = content;
            head.committed.changed = true;
        }
        head.is_sync_pending = true;
        if head.is_coalescing {
            return Ok(());
        }
        self.finish_sync(&mut head)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut head = self.head.lock();
        for IoRange { block, skip, range } in io_ranges(offset, data.len()) {
            let data = &data[range];
            if block == 0 {
                let mut content = head.content();
                let place = content.get_mut(skip..skip + data.len()).ok_or_else(|| {
                    io::Error::other(format!("the first block takes {HEAD_BYTES} bytes"))
                })?;
                place.copy_from_slice(data);
                head.uncommitted = Some(content);
                continue;
            }
            // Finish a postponed sync first. This write may reuse a block that the commit on disk
            // still needs, and that only the postponed commit frees.
            self.finish_sync(&mut head)?;
            if data.len().is_multiple_of(BLOCK) {
                self.write_blocks(block, data)?;
            } else {
                let mut whole = [0; BLOCK];
                self.read_blocks(block, &mut whole)?;
                whole[skip..skip + data.len()].copy_from_slice(data);
                self.write_blocks(block, &whole)?;
            }
        }
        Ok(())
    }

    fn close(&self) -> io::Result<()> {
        self.file.close()
    }
}

impl FirstBlock {
    fn empty() -> Self {
        Self {
            content: [0; HEAD_BYTES],
            blocks: 0,
            version: 0,
            changed: false,
        }
    }

    /// Encodes the first block: magic, version and number of blocks (8 bytes each, big-endian),
    /// content, zeros, and a checksum of the bytes before it (4 bytes).
    fn encode(&self) -> [u8; BLOCK] {
        let mut bytes = [0; BLOCK];
        let mut at = 0;
        let version = self.version.to_be_bytes();
        let blocks = self.blocks.to_be_bytes();
        for part in [&MAGIC[..], &version, &blocks, &self.content] {
            bytes[at..at + part.len()].copy_from_slice(part);
            at += part.len();
        }
        let sum = crc32fast::hash(&bytes[..BLOCK - SUM_BYTES]);
        bytes[BLOCK - SUM_BYTES..].copy_from_slice(&sum.to_be_bytes());
        bytes
    }

    /// Decodes a copy of the file's first block. `None` if the copy is damaged.
    fn decode(bytes: &[u8; BLOCK]) -> Option<Self> {
        let (rest, sum) = bytes.split_last_chunk::<SUM_BYTES>()?;
        if crc32fast::hash(rest) != u32::from_be_bytes(*sum) {
            return None;
        }
        let (magic, rest) = rest.split_first_chunk::<{ MAGIC.len() }>()?;
        let (version, rest) = rest.split_first_chunk()?;
        let (blocks, rest) = rest.split_first_chunk()?;
        let content = rest.first_chunk()?;
        (*magic == MAGIC).then(|| Self {
            content: *content,
            blocks: u64::from_be_bytes(*blocks),
            version: u64::from_be_bytes(*version),
            changed: false,
        })
    }
}

impl Checksums {
    fn get(&self, block: u64) -> Option<u32> {
        self.by_block.get(usize::try_from(block).ok()?).copied()
    }

    fn get_mut(&mut self, block: u64) -> Option<&mut u32> {
        self.by_block.get_mut(usize::try_from(block).ok()?)
    }

    /// The block of checksums of a group, as it is stored.
    fn bytes_of(&self, group: u64) -> [u8; BLOCK] {
        let mut bytes = [0; BLOCK];
        for (block, place) in (group_start(group)..).zip(bytes.as_chunks_mut::<SUM_BYTES>().0) {
            let sum = self.get(block).unwrap_or(0);
            *place = sum.to_be_bytes();
        }
        bytes
    }
}

/// Reads the newest valid version of the file's first block. The flag is true if the other version
/// is unreadable. `damaged` reports the reason why no copy is valid.
fn read_head(
    file: &dyn RandomAccessStateFile,
    size: u64,
    damaged: impl Fn(&str) -> io::Error,
) -> io::Result<(FirstBlock, bool)> {
    if size < HEADS * BLOCK as u64 {
        return Err(damaged("it is truncated within its first blocks"));
    }
    let mut newest: Option<FirstBlock> = None;
    // Even versions are stored in one pair of copies, and odd versions in the other.
    let mut readable_pairs = BTreeSet::new();
    let mut read_error = None;
    for copy in 0..HEADS {
        let mut bytes = [0; BLOCK];
        if let Err(error) = file.read(copy * BLOCK as u64, &mut bytes) {
            read_error = Some(error);
            continue;
        }
        if let Some(head) = FirstBlock::decode(&bytes) {
            readable_pairs.insert(head.version % PAIRS);
            if newest
                .as_ref()
                .is_none_or(|newest| newest.version < head.version)
            {
                newest = Some(head);
            }
        }
    }
    match (newest, read_error) {
        (Some(head), _) => Ok((head, readable_pairs.len() as u64 != PAIRS)),
        (None, Some(error)) => Err(error),
        (None, None) => Err(damaged("all copies of its first block are damaged")),
    }
}

fn read_sums(file: &dyn RandomAccessStateFile, blocks: u64) -> io::Result<Vec<u32>> {
    let count = usize::try_from(blocks).map_err(io::Error::other)?;
    let mut sums = Vec::with_capacity(count);
    // Placeholder for the checksum of the first block, which is stored in several copies with their
    // own checksums.
    sums.push(0);
    let mut group = 0;
    while sums.len() < count {
        let mut bytes = [0; BLOCK];
        file.read(checksums_offset(group), &mut bytes)?;
        let left = count - sums.len();
        let of_group = bytes.as_chunks::<SUM_BYTES>().0.iter().take(left);
        sums.extend(of_group.map(|sum| u32::from_be_bytes(*sum)));
        group += 1;
    }
    Ok(sums)
}

/// Part of a file read or write: either whole blocks that share a block of checksums, or a part of
/// one block.
struct IoRange {
    block: u64,
    /// Offset at which this part of a read or write begins, relative to the start of the part's
    /// first block.
    skip: usize,
    /// Range of the caller's buffer that this part of the read or write covers.
    range: std::ops::Range<usize>,
}

fn io_ranges(offset: u64, len: usize) -> impl Iterator<Item = IoRange> {
    let mut done = 0;
    std::iter::from_fn(move || {
        if done == len {
            return None;
        }
        let at = offset + done as u64;
        let block = at / BLOCK as u64;
        let skip = usize::try_from(at % BLOCK as u64).unwrap_or(0);
        let left = len - done;
        // The first block and partial blocks each get a range of their own. Whole blocks are joined
        // up to the end of their group, where a block of checksums interrupts them in the file.
        let take = if block == 0 || skip > 0 || left < BLOCK {
            left.min(BLOCK - skip)
        } else {
            let in_group = usize::try_from(group_start(group_of(block) + 1) - block).unwrap_or(1);
            in_group.min(left / BLOCK) * BLOCK
        };
        let range = done..done + take;
        done += take;
        Some(IoRange { block, skip, range })
    })
}

/// Checksum of a block; it is never 0. The checksum covers the block's number too, so that blocks
/// which were swapped on disk are detected.
fn block_checksum(block: u64, bytes: &[u8]) -> u32 {
    let mut hash = crc32fast::Hasher::new();
    hash.update(&block.to_be_bytes());
    hash.update(bytes);
    hash.finalize().max(1)
}

/// Number of the block group (blocks that share a block of checksums) to which a block belongs. The
/// file's first block belongs to no group.
fn group_of(block: u64) -> u64 {
    (block - 1) / GROUP
}

/// Number of the first content block in a block group.
fn group_start(group: u64) -> u64 {
    group * GROUP + 1
}

/// File offset of the block that stores the checksums of a group of blocks.
fn checksums_offset(group: u64) -> u64 {
    (HEADS + group * (GROUP + 1)) * BLOCK as u64
}

/// Offset of a content block in the file. It is not valid for the first block, which has several
/// copies.
fn block_offset(block: u64) -> u64 {
    // Before it are the copies of the first block, `group + 1` blocks of checksums, and `block - 1`
    // other content blocks.
    (HEADS + group_of(block) + block) * BLOCK as u64
}

/// Size in bytes of a file with this number of content blocks.
fn file_size(blocks: u64) -> u64 {
    match blocks {
        0 => 0,
        1 => HEADS * BLOCK as u64,
        more => block_offset(more - 1) + BLOCK as u64,
    }
}

/// Number of content blocks in a file of this size; `None` if no file can have this size.
fn blocks_in_file(size: u64) -> Option<u64> {
    let body_bytes = size.checked_sub(HEADS * BLOCK as u64)?;
    let body_blocks = body_bytes
        .is_multiple_of(BLOCK as u64)
        .then_some(body_bytes / BLOCK as u64)?;
    // Add the first block, and subtract the block of checksums with which each group begins.
    let blocks = 1 + body_blocks - body_blocks.div_ceil(GROUP + 1);
    (file_size(blocks) == size).then_some(blocks)
}

fn beyond_the_end() -> io::Error {
    io::Error::new(
        io::ErrorKind::UnexpectedEof,
        "beyond the end of the state file",
    )
}

#[cfg(test)]
pub(crate) mod tests;

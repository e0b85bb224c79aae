//! Folder of the real log files, and a model of the log data that a power cut leaves.
//!
//! The Raft log writes real files. The model observes their lengths at each acknowledged flush and
//! at the power cut. From these it builds a folder that a real disk could have left. It relies on
//! these properties of the log and of file systems:
//!
//! - The log only appends. Its files are pieces of one byte sequence, and each is named after its
//!   offset there. So one offset tells how much was written, and another one how much was synced.
//! - The last file has zeros after its records. The log cuts them off before it begins the next
//!   file, and when it is closed.
//! - Data that was synced before an acknowledgement survives. Later changes of a file's length and
//!   later writes may be lost, by sectors of 512 bytes and in any order. A lost sector reads as
//!   zeros, because file systems do not reveal old content of a block. (With `data=writeback`, ext4
//!   does. Then only the checksums of the records protect the log.)
//! - The log syncs a file before it writes to the next one. So a file is complete if the next one
//!   has data.
//! - The sync mark is not synced itself. A power cut leaves an earlier one, or none.
//! - The name of a new file is synced before anything is written to it.
//! - Old files are removed, the oldest first, after the record that allows it was synced. The
//!   removals are synced before the next flush is acknowledged. Until then, a power cut may undo
//!   some of them, the latest ones first, because journals of file systems keep the order of
//!   changes in a folder.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    ops::Range,
    path::{Path, PathBuf},
};

use tempfile::TempDir;

use quorid_history::chance::SeededRandomGenerator;

use super::page_cache;
use crate::{disk::SECTOR_BYTES, mutant::SimInjectedBug};

/// Folder in which the simulation creates the log files. On Linux it is in memory, which is fast
/// enough for thousands of folders.
const MEMORY: &str = "/dev/shm";

/// Name of the Raft log's folder within a server's data directory.
pub(super) const LOG: &str = "log";
/// Name of the file in that folder which says how far the log is synced.
const SYNC_MARK: &str = "synced";

/// Files of the Raft log by their byte offset in it.
type RaftLogFilesByOffset = BTreeMap<u64, PathBuf>;

pub(super) struct PowerCutSimulatingLogFolder {
    root: TempDir,
    chance: SeededRandomGenerator,
    /// Number of simulated power cuts so far. The names of the folders with log files contain it.
    image: u64,
    /// Offsets of the log files that existed since the last power cut. Hard links keep the files'
    /// content when the log removes them.
    seen: BTreeSet<u64>,
    /// Byte offset up to which the Raft log is synced.
    synced: u64,
    /// Byte offset in the Raft log at which the last file ended at that sync, with its zeros.
    allocated: u64,
    /// Byte offset at which the Raft log began at the last acknowledged flush. Files before it were
    /// being removed then.
    begins: u64,
    /// Byte offset in the Raft log before which the removal of all files is durable.
    gone: u64,
    /// Content of the sync mark at each acknowledged flush since the last power cut, after an empty
    /// one.
    marks: Vec<Vec<u8>>,
    /// Whether the page cache has records that the disk lacks, until the log is opened.
    pub(super) has_stale_cache: bool,
    pub(super) lost: SimRaftLogDataLossCounts,
}

/// Data of the Raft log that simulated power cuts have lost.
#[derive(Default, Clone, Copy)]
pub(super) struct SimRaftLogDataLossCounts {
    pub(super) bytes: u64,
    /// Number of power cuts that left a torn write in the Raft log: data after a lost sector, or
    /// only a part of a sector.
    pub(super) torn: u64,
    /// Number of removed log files that a power cut restored.
    pub(super) files_back: u64,
}

/// Creates a temporary directory, in memory if possible.
pub(super) fn scratch_directory() -> io::Result<TempDir> {
    if Path::new(MEMORY).is_dir() {
        TempDir::new_in(MEMORY)
    } else {
        TempDir::new()
    }
}

impl PowerCutSimulatingLogFolder {
    pub(super) fn new(chance: SeededRandomGenerator) -> io::Result<Self> {
        let root = scratch_directory()?;
        let folder = Self {
            root,
            chance,
            image: 0,
            seen: BTreeSet::new(),
            synced: 0,
            allocated: 0,
            begins: 0,
            gone: 0,
            marks: vec![Vec::new()],
            has_stale_cache: false,
            lost: SimRaftLogDataLossCounts::default(),
        };
        fs::create_dir_all(folder.log())?;
        fs::create_dir(folder.removed())?;
        Ok(folder)
    }

    /// Returns the data directory, with the Raft log as the last power cut left it.
    pub(super) fn data_directory(&self) -> PathBuf {
        self.root.path().join(format!("data-{}", self.image))
    }

    fn log(&self) -> PathBuf {
        self.data_directory().join(LOG)
    }

    /// Returns the folder with hard links to all log files that existed since the last power cut.
    fn removed(&self) -> PathBuf {
        self.root.path().join(format!("seen-{}", self.image))
    }

    /// Creates hard links to new log files, so that the content of the files survives their
    /// removal. Call this before any operation that may remove log files.
    pub(super) fn look(&mut self) -> io::Result<()> {
        let removed = self.removed();
        for (place, path) in files(&self.log())? {
            if self.seen.insert(place) {
                fs::hard_link(&path, removed.join(path.file_name().unwrap_or_default()))?;
            }
        }
        Ok(())
    }

    /// Registers that the Raft log was opened. Its whole content is durable then, and a power cut
    /// cannot restore truncated files.
    pub(super) fn opened(&mut self, log_bytes: u64) -> io::Result<()> {
        let last = files(&self.log())?.keys().next_back().copied();
        for (place, path) in files(&self.removed())? {
            if last.is_none_or(|last| place > last) {
                fs::remove_file(path)?;
                self.seen.remove(&place);
            }
        }
        self.has_stale_cache = false;
        self.acknowledged(log_bytes, true)
    }

    /// Registers that a flush of the Raft log was acknowledged. The log must not have written
    /// anything since. `log_bytes` is its length at the start of the flush. `really` is false if a
    /// planted bug acknowledged the flush without a sync.
    pub(super) fn acknowledged(&mut self, log_bytes: u64, really: bool) -> io::Result<()> {
        self.look()?;
        let files = files(&self.log())?;
        let (end, allocated) = ends(&files)?;
        if really {
            (self.synced, self.allocated) = (end, allocated);
            self.marks.push(fs::read(self.log().join(SYNC_MARK))?);
        }
        self.gone = self.begins;
        // The last record may end with zeros, which `end` does not count.
        let first = files.range(end.saturating_sub(log_bytes)..).next();
        self.begins = first.map_or(0, |(place, _)| *place);
        match files.keys().next() {
            Some(place) if *place < self.gone => Err(io::Error::other(format!(
                "the log file at offset {place} was not removed, although the log begins at {}",
                self.gone
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Replaces the log files by files that a power cut could have left. The Raft log must be
    /// closed, so that the files contain all its writes. `log_bytes` is its length. Sometimes the
    /// cause is a failed sync instead, which loses the same sectors and keeps them in the page
    /// cache.
    pub(super) fn cut(&mut self, log_bytes: u64) -> io::Result<()> {
        self.look()?;
        let left = files(&self.log())?;
        left.values().try_for_each(|path| page_cache::evict(path))?;
        let (_, end) = ends(&left)?;
        let mut all = files(&self.removed())?;
        all.retain(|place, _| *place >= self.gone);
        let (synced, written_to) = if self.remove_some(&mut all, end - log_bytes) {
            (end, end)
        } else {
            self.choose(&all, end)
        };
        let mut image = BTreeMap::new();
        let mut torn = false;
        let mut cached = Vec::new();
        for (place, path) in all {
            let mut bytes = fs::read(&path)?;
            let within = |upto: u64| {
                usize::try_from(upto.saturating_sub(place)).map(|upto| upto.min(bytes.len()))
            };
            let (Ok(synced), Ok(written)) = (within(synced), within(written_to)) else {
                return Err(io::Error::other("a file of the log is too long"));
            };
            if written == 0 && self.chance.percent(50) {
                // The power cut happened before this log file and all later ones were created.
                break;
            }
            let is_last = place + bytes.len() as u64 >= written_to;
            let (is_complete, length) = (synced == bytes.len(), bytes.len());
            cached = bytes[..written].to_vec();
            torn |= self.tear(&mut bytes, synced..written);
            if is_last && !(is_complete && self.chance.percent(50)) {
                if bytes.len() < length {
                    // Only the length of a file can end within a sector.
                    bytes.truncate((bytes.len() / SECTOR_BYTES * SECTOR_BYTES).max(synced));
                }
                self.add_zeros(&mut bytes, place);
            }
            image.insert(place, bytes);
        }
        let kept = image
            .iter()
            .map(|(place, bytes)| place + without_zeros(bytes))
            .max();
        self.lost.bytes += end.saturating_sub(kept.unwrap_or(0));
        self.lost.torn += u64::from(torn);
        self.replace(&image)?;
        if let Some((place, stored)) = image.last_key_value()
            && stored.len() >= cached.len()
            && !stored.starts_with(&cached)
            && self.chance.percent(50)
        {
            page_cache::keep(&self.log().join(name(*place)), &cached)?;
            self.has_stale_cache = true;
        }
        (self.synced, self.allocated) = (0, 0);
        Ok(())
    }

    /// Removes the log files whose deletion survives the simulated power cut; the other deleted
    /// files reappear. Returns true if one of these deletions proves that all written log data had
    /// been synced.
    fn remove_some(&mut self, all: &mut RaftLogFilesByOffset, begins: u64) -> bool {
        let candidates: Vec<u64> = all.range(..begins).map(|(place, _)| *place).collect();
        let count = self.chance.in_range(0..=candidates.len() as u64);
        let mut needs_sync = false;
        for (place, index) in candidates.into_iter().zip(0..) {
            if index < count {
                needs_sync |= place >= self.begins;
                all.remove(&place);
            } else {
                self.lost.files_back += 1;
            }
        }
        needs_sync
    }

    /// Chooses the byte offsets up to which the Raft log was synced and written at the moment of
    /// the power cut.
    fn choose(&mut self, all: &RaftLogFilesByOffset, end: u64) -> (u64, u64) {
        let mut synced = self.synced.min(end);
        if SimInjectedBug::FlushedEntryLost.is_planted() && self.chance.percent(30) {
            synced = synced.saturating_sub(60);
            return (synced, synced);
        }
        let written = match self.chance.in_range(0..=5) {
            0 => synced,
            1 | 2 => self.chance.in_range(synced..=end),
            _ => end,
        };
        if let Some((begun, _)) = all.range(..written).next_back() {
            synced = synced.max(*begun);
        }
        (synced, written)
    }

    /// Removes random sectors of unsynced data from a log file, and sometimes shortens the file.
    /// Returns true if data remains behind a lost part.
    fn tear(&mut self, bytes: &mut Vec<u8>, unsynced: Range<usize>) -> bool {
        let Range { start, end } = unsynced;
        let length = match self.chance.in_range(0..=3) {
            0 => {
                let length = self.chance.in_range(start as u64..=end as u64);
                usize::try_from(length).unwrap_or(end)
            }
            _ => end,
        };
        bytes.truncate(length);
        let lost_percent = *self.chance.choose(&[0, 10, 50, 90, 100]);
        let (mut lost, mut kept) = (false, false);
        let mut at = start;
        while at < length {
            let next = length.min((at / SECTOR_BYTES + 1) * SECTOR_BYTES);
            if self.chance.percent(lost_percent) {
                bytes[at..next].fill(0);
                lost = true;
            } else {
                kept = true;
            }
            at = next;
        }
        kept && (lost || length < end)
    }

    /// Adds the zeros that were synced after the records of the last log file, and sometimes
    /// further ones.
    fn add_zeros(&mut self, bytes: &mut Vec<u8>, place: u64) {
        let synced = usize::try_from(self.allocated.saturating_sub(place)).unwrap_or(0);
        let further = *self.chance.choose(&[0, 0, 3, 100, SECTOR_BYTES, 5000]);
        bytes.resize(bytes.len().max(synced) + further, 0);
    }

    /// Replaces all files in the log folder by those in `image`.
    fn replace(&mut self, image: &BTreeMap<u64, Vec<u8>>) -> io::Result<()> {
        fs::remove_dir_all(self.data_directory())?;
        fs::remove_dir_all(self.removed())?;
        self.image += 1;
        self.seen.clear();
        (self.begins, self.gone) = (0, 0);
        fs::create_dir_all(self.log())?;
        fs::create_dir(self.removed())?;
        for (place, bytes) in image {
            fs::write(self.log().join(name(*place)), bytes)?;
        }
        let age = *self.chance.choose(&[1, 1, 2, 5, usize::MAX]);
        let mark = &self.marks[self.marks.len().saturating_sub(age)];
        fs::write(self.log().join(SYNC_MARK), mark)?;
        self.marks.truncate(1);
        Ok(())
    }

    /// Reads the content of all log files, by their offset in the log.
    pub(super) fn contents(&self) -> io::Result<BTreeMap<u64, Vec<u8>>> {
        let files = files(&self.log())?.into_iter();
        files
            .map(|(place, path)| Ok((place, fs::read(path)?)))
            .collect()
    }

    /// Simulates a power cut while the Raft log was being opened. `before` is the content of the
    /// log files before that. Only a part of the changes that the opening made survives.
    pub(super) fn cut_opening(&mut self, before: &BTreeMap<u64, Vec<u8>>) -> io::Result<()> {
        let after = self.contents()?;
        let mut image = before.clone();
        // Opening the Raft log cuts off an incomplete record at its end, starting with the last
        // file. Each step is synced before the next.
        for (place, bytes) in before.iter().rev() {
            match after.get(place) {
                Some(now) if now.len() >= bytes.len() => break,
                Some(_) | None if self.chance.percent(50) => break,
                Some(now) => drop(image.insert(*place, now.clone())),
                // Removing old files is the last step of opening the Raft log. The simulated power
                // cut happens before that step.
                None if after.keys().next().is_some_and(|first| place < first) => break,
                None => drop(image.remove(place)),
            }
        }
        self.replace(&image)
    }
}

pub(super) fn files(folder: &Path) -> io::Result<RaftLogFilesByOffset> {
    let mut files = RaftLogFilesByOffset::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if let Some(place) = place(&path) {
            files.insert(place, path);
        }
    }
    Ok(files)
}

/// Returns the log offset in a file name: `r-00_000_000_000_000_012_345.wal` begins at byte 12,345
/// of the log.
fn place(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?;
    let digits = name.strip_prefix("r-")?.strip_suffix(".wal")?;
    digits.replace('_', "").parse().ok()
}

/// Returns the name of the log file that begins at a byte offset of the log.
fn name(place: u64) -> String {
    let digits = format!("{place:020}");
    let (head, groups) = digits.split_at(2);
    let mut name = format!("r-{head}");
    for group in groups.as_bytes().chunks(3) {
        name.push('_');
        name.extend(group.iter().copied().map(char::from));
    }
    name + ".wal"
}

/// Returns the log offsets at which the written data ends, without and with the zeros at its end.
/// The last log file may still be empty.
fn ends(files: &RaftLogFilesByOffset) -> io::Result<(u64, u64)> {
    for (place, path) in files.iter().rev() {
        let bytes = fs::read(path)?;
        if !bytes.is_empty() {
            return Ok((place + without_zeros(&bytes), place + bytes.len() as u64));
        }
    }
    Ok((0, 0))
}

/// Returns the length of a file's content without the zeros at its end.
pub(super) fn without_zeros(bytes: &[u8]) -> u64 {
    let last = bytes.iter().rposition(|byte| *byte != 0);
    last.map_or(0, |last| last as u64 + 1)
}

//! Read-only access to a data directory. Damage that a server would repair at startup stays
//! unchanged.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;

use super::{
    damage::is_wrong_data,
    disk::{self, DataDirError, Disk, ServerIdentity},
    log::{DurableRaftLog, LogOptions, RaftLogPosition},
    page_cache,
    state_file::{OnDiskStateFile, RandomAccessStateFile},
    store::STATE,
    wal::{
        files,
        reader::{self, RaftLogFilesSummary},
        tail::LogTail,
    },
};

/// Read-only access to the data directory of a stopped server. The server cannot start while this
/// value exists.
///
/// As a [`Disk`], it keeps writes to a state file in memory and ignores all other changes.
/// `open_log` fails, because opening the log repairs it; [`log`](Self::log) only reads.
#[derive(Debug)]
pub struct ReadOnlyDataDirectory {
    path: PathBuf,
    /// Path of the state file.
    state: PathBuf,
    _lock: Option<File>,
}

impl ReadOnlyDataDirectory {
    /// Locks an existing data directory for read-only access.
    pub fn open(path: &Path) -> Result<Self, DataDirError> {
        let directory = Self::open_damaged(path)?;
        disk::check_identity(path)?;
        Ok(directory)
    }

    /// Like [`open`](Self::open), but accepts a damaged identity.
    pub fn open_damaged(path: &Path) -> Result<Self, DataDirError> {
        let lock = disk::lock_existing(path)?;
        // Only an identity file with invalid content is tolerated; any other error is returned.
        match disk::check_identity(path) {
            Err(DataDirError::Io { error, .. }) if is_wrong_data(&error) => {}
            checked => checked?,
        }
        Ok(Self {
            path: path.to_owned(),
            state: path.join(STATE),
            _lock: Some(lock),
        })
    }

    /// Gives access to a state file that was renamed because it is damaged or differs from the
    /// majority. Takes no lock, so a server may run in the data directory that contains the file.
    #[must_use]
    pub fn with_state_file(file: &Path) -> Self {
        Self {
            path: file.with_file_name(""),
            state: file.to_owned(),
            _lock: None,
        }
    }

    /// Evicts the log and the state from the page cache, so that they are read from the disk.
    pub fn evict(&self) {
        let log = files::list(&self.path.join(disk::LOG)).unwrap_or_default();
        for path in log.iter().map(|(_, path)| path).chain([&self.state]) {
            // Errors are ignored here, because the later read of the file reports them.
            let _ = File::open(path).and_then(|file| page_cache::evict(&file, None));
        }
    }

    /// Reads the entries of the Raft log after a checkpoint, also if the log is damaged.
    pub fn log_after(&self, checkpoint: Option<RaftLogPosition>) -> io::Result<LogTail> {
        LogTail::read(&self.path.join(disk::LOG), checkpoint)
    }

    /// Reads every record of the Raft log and returns a summary.
    pub fn log(&self) -> io::Result<RaftLogFilesSummary> {
        reader::read_each(&self.path.join(disk::LOG), |_, _, _| Ok(()))
    }
}

impl Disk for ReadOnlyDataDirectory {
    fn open_log(&self, _: &LogOptions) -> io::Result<Arc<dyn DurableRaftLog>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn open_state(&self, name: &str, empty: bool) -> io::Result<Box<dyn RandomAccessStateFile>> {
        let path = match name {
            STATE => self.state.clone(),
            _ => self.path.join(name),
        };
        // A file that is missing, or that the caller wants emptied, has nothing below the overlay.
        let original = match File::open(path) {
            Ok(_) if empty => None,
            Ok(file) => Some(file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        Ok(Box::new(CopyOnWriteStateFile::over(original)?))
    }

    fn rename(&self, _: &str, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn remove_all(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn identity(&self) -> io::Result<Option<ServerIdentity>> {
        disk::read_identity(&self.path)
    }

    fn save_identity(&self, _: &ServerIdentity) -> io::Result<()> {
        Ok(())
    }

    fn cluster_secrets(&self) -> io::Result<Vec<[u8; 32]>> {
        disk::read_cluster_secrets(&self.path)
    }

    fn save_cluster_secrets(&self, _: &[[u8; 32]]) -> io::Result<()> {
        Ok(())
    }

    fn state_bytes(&self) -> u64 {
        0
    }

    fn free_bytes(&self) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    fn check_not_replaced(&self) -> io::Result<()> {
        Ok(())
    }
}

/// A state file that stays unchanged on disk: changes since it was opened are kept in memory.
#[derive(Debug)]
pub(super) struct CopyOnWriteStateFile {
    original: Option<OnDiskStateFile>,
    overlay: Mutex<ChangedFileBlocks>,
}

#[derive(Debug)]
struct ChangedFileBlocks {
    size: u64,
    /// Changed blocks of the file, by block number.
    blocks: BTreeMap<u64, [u8; BLOCK]>,
}

/// Size of a file block in bytes. If a part of a block changes, the whole block is kept in memory.
const BLOCK: usize = 4096;

impl CopyOnWriteStateFile {
    /// Opens a state file whose changes stay in memory. `original` is the file on disk; with
    /// `None`, the content is empty at first.
    pub(super) fn over(original: Option<File>) -> io::Result<Self> {
        let original = original.map(OnDiskStateFile::new).transpose()?;
        let size = original.as_ref().map_or(Ok(0), |file| file.size())?;
        Ok(Self {
            original,
            overlay: Mutex::new(ChangedFileBlocks {
                size,
                blocks: BTreeMap::new(),
            }),
        })
    }

    /// Reads from the original file below the overlay. Bytes after the end of the file are zeros.
    fn read_original(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        out.fill(0);
        let Some(original) = &self.original else {
            return Ok(());
        };
        let available = original.size()?.saturating_sub(offset);
        let count =
            usize::try_from(available).map_or(out.len(), |available| available.min(out.len()));
        original.read(offset, &mut out[..count])
    }
}

/// Splits a range of bytes into blocks. Each item is a block's number and the range within the
/// block.
fn block_ranges(offset: u64, len: usize) -> impl Iterator<Item = (u64, std::ops::Range<usize>)> {
    let mut bytes_done = 0;
    std::iter::from_fn(move || {
        let at = offset + bytes_done as u64;
        let from = (at % BLOCK as u64) as usize;
        let to = BLOCK.min(from + (len - bytes_done));
        bytes_done += to - from;
        // The range is empty once all `len` bytes are covered.
        (from < to).then_some((at / BLOCK as u64, from..to))
    })
}

impl RandomAccessStateFile for CopyOnWriteStateFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.overlay.lock().size)
    }

    fn read(&self, offset: u64, mut out: &mut [u8]) -> io::Result<()> {
        let overlay = self.overlay.lock();
        if offset + out.len() as u64 > overlay.size {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.read_original(offset, out)?;
        for (block, range) in block_ranges(offset, out.len()) {
            let (part, rest) = out.split_at_mut(range.len());
            if let Some(bytes) = overlay.blocks.get(&block) {
                part.copy_from_slice(&bytes[range]);
            }
            out = rest;
        }
        Ok(())
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.overlay.lock().size = size;
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, mut data: &[u8]) -> io::Result<()> {
        let mut overlay = self.overlay.lock();
        for (block, range) in block_ranges(offset, data.len()) {
            let (part, rest) = data.split_at(range.len());
            let bytes = match overlay.blocks.get_mut(&block) {
                Some(bytes) => bytes,
                None => {
                    let mut bytes = [0; BLOCK];
                    self.read_original(block * BLOCK as u64, &mut bytes)?;
                    overlay.blocks.entry(block).or_insert(bytes)
                }
            };
            bytes[range].copy_from_slice(part);
            data = rest;
        }
        Ok(())
    }
}

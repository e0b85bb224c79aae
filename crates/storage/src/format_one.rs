//! Read access to data directories of format version 1. Their content is never changed.
//!
//! The state in such a directory is a plain `redb` file. It has no separate checksums for its
//! blocks.

use std::{
    collections::BTreeSet,
    fs::File,
    io,
    path::{Path, PathBuf},
};

use redb::{Builder, Database};

use super::{
    Fault, IntoStorageFault as _,
    database::RedbFileBackend,
    deferred::RowMap,
    disk::{self, DataDirError, LOCK, LOG},
    inspect::CopyOnWriteStateFile,
    log::{LogPayload, RaftLogPosition},
    state_file::RandomAccessStateFile as _,
    store::STATE,
    table::StateTableDefinitions,
    view::StateReadView,
    wal::{reader, record::LogRecord},
};

/// Format version of the data directories that this module reads.
const VERSION: u32 = 1;

/// Size of the database's page cache, in bytes.
const CACHE_BYTES: usize = 16 << 20;

/// Hint for the admin: what to restore instead of a data directory that is unusable.
const OTHER_COPY: &str =
    "another copy of it, or the data directory of another server of its cluster";
/// Hint for the admin: how to get the unapplied commands of the log into the state.
const START_ONCE: &str = "start the servers of its cluster once more with the version of quorid that they ran, stop \
    them with SIGTERM, and run this again";

/// A data directory of format version 1 whose server was stopped regularly, so that its state has
/// every change in its log.
pub struct FormatV1DataDirectory {
    path: PathBuf,
    /// Open lock file of the data directory. `None` for a copy of a directory that was made without
    /// the lock file.
    lock: Option<File>,
    applied: RaftLogPosition,
    view: StateReadView,
    /// Open database of the directory's state, from which the read view reads.
    _database: Database,
}

impl FormatV1DataDirectory {
    /// Opens the data directory of a stopped server. Reads the complete log and state, and verifies
    /// their checksums. `tables` are the tables of the state that the caller reads, beginning with
    /// the table of single values.
    pub fn open(path: &Path, tables: StateTableDefinitions) -> Result<Self, DataDirError> {
        check_version(path)?;
        let lock = lock(path)?;
        let state = open_state(path).map_err(unreadable(path, "read its state"))?;
        let view = StateReadView::with_deferred(&state, RowMap::default(), tables);
        let view = view.map_err(unreadable(path, "read its state"))?;
        let applied = check_log(path, &view)?;
        Ok(Self {
            path: path.to_owned(),
            lock,
            applied,
            view,
            _database: state,
        })
    }

    /// Read view of the rows in the directory's state.
    #[must_use]
    pub fn rows(&self) -> &StateReadView {
        &self.view
    }

    /// Position of the last log entry whose effect the rows of the state contain.
    #[must_use]
    pub fn applied(&self) -> RaftLogPosition {
        self.applied
    }

    /// Releases the lock of the data directory, so that its content can be replaced.
    pub fn unlock(&mut self) {
        self.lock = None;
    }

    /// Creates the error for invalid rows in a data directory of format version 1.
    #[must_use]
    pub fn unreadable(&self, fault: Fault) -> DataDirError {
        unreadable(&self.path, "read its accounts")(fault)
    }
}

/// Error for a part of the data directory that cannot be read.
fn unreadable<E: Into<io::Error>>(
    path: &Path,
    action: &'static str,
) -> impl FnOnce(E) -> DataDirError {
    move |why| {
        let why = why.into();
        let remedy = if why.kind() == io::ErrorKind::PermissionDenied {
            "run this as the user who ran the server, or as root"
        } else {
            OTHER_COPY
        };
        DataDirError::io(path, action, why, remedy)
    }
}

fn check_version(path: &Path) -> Result<(), DataDirError> {
    let identity = disk::read_identity(path).map_err(unreadable(path, "read its identity"))?;
    let Some(identity) = identity else {
        let path = path.display().to_string();
        return Err(DataDirError::Foreign { path });
    };
    let version = identity.format_version;
    if version == VERSION {
        return Ok(());
    }
    let why =
        format!("it has format version {version}, but only version {VERSION} can be restored");
    let remedy = "start a server with it, then take a backup and restore that: quorid backup FILE";
    let error = io::Error::other(why);
    Err(DataDirError::io(path, "restore it", error, remedy))
}

fn lock(path: &Path) -> Result<Option<File>, DataDirError> {
    match File::open(path.join(LOCK)) {
        Ok(lock) => {
            disk::lock_directory(path, &lock)?;
            Ok(Some(lock))
        }
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(why) => Err(unreadable(path, "open its lock file")(why)),
    }
}

/// Opens the state of the data directory and verifies all checksums. `redb` repairs a state that
/// was not closed properly; `CopyOnWriteStateFile` keeps these writes in memory, so the file does
/// not change.
fn open_state(path: &Path) -> io::Result<Database> {
    let file = File::open(path.join(STATE));
    let file = file.map_err(|error| io::Error::new(error.kind(), format!("{STATE}: {error}")))?;
    let file = CopyOnWriteStateFile::over(Some(file))?;
    if file.size()? == 0 {
        let why = format!("{STATE} is empty");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let opened = Builder::new()
        .set_cache_size(CACHE_BYTES)
        .set_check_integrity_on_open(true)
        .create_with_backend(RedbFileBackend::new(file));
    Ok(opened.or_fault(STATE)?)
}

/// Returns the position of the last log entry that was applied to the state. Refuses a log with
/// commands that were not applied; a killed server leaves such a log.
fn check_log(path: &Path, state: &StateReadView) -> Result<RaftLogPosition, DataDirError> {
    let applied = state
        .applied()
        .map_err(unreadable(path, "read its state"))?;
    let Some(applied) = applied else {
        let why = io::Error::other("its server never joined a cluster");
        return Err(DataDirError::io(path, "restore it", why, OTHER_COPY));
    };
    let mut unapplied = BTreeSet::new();
    let log = reader::read_each(&path.join(LOG), |_, _, record| {
        match record {
            // Only unapplied log entries with commands are a problem, because only they change
            // accounts. The last server to stop may have other entries that it could not commit.
            LogRecord::Entry(at, LogPayload::Command(_)) if at.index > applied.index => {
                unapplied.insert(at.index);
            }
            LogRecord::TruncatedAfter(last) => {
                // Forget the entries after `last`, which this record removes from the log.
                unapplied.split_off(&last.map_or(0, |at| at.index + 1));
            }
            LogRecord::Entry(..)
            | LogRecord::Vote(_)
            | LogRecord::Committed(_)
            | LogRecord::Purged(_)
            | LogRecord::Summary { .. } => {}
        }
        Ok(())
    });
    let log = log.map_err(unreadable(path, "read its log"))?;
    let refused = |why: &str, remedy| {
        let why = io::Error::new(io::ErrorKind::InvalidData, why);
        Err(DataDirError::io(path, "restore it", why, remedy))
    };
    if log.last < Some(applied) || log.purged > Some(applied) {
        let why = "its log does not match its state: log files are missing, or date from a different time";
        return refused(why, OTHER_COPY);
    }
    if !unapplied.is_empty() {
        let count = unapplied.len();
        let why = format!(
            "its server was killed, and its state is missing changes that are in its log ({count})"
        );
        return refused(&why, START_ONCE);
    }
    Ok(applied)
}

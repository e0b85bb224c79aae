//! The thread that writes the log. All flushes that wait share one sync.
//!
//! The last file is filled with zeros ahead of its records. A sync then writes only data, and not
//! also the file's size and block map. A file is cut to its records before the next one is created,
//! and when the log is closed.
//!
//! After each sync, the thread updates the *sync mark*, a separate file with the offset up to which
//! the log is on disk.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use super::{
    files::LogFile,
    sync_mark::{self, SyncMark},
};
use crate::{
    disk, fsync,
    log::{RaftLogFlushCallback, RaftLogSummary},
};

/// Zeros are written in pieces of this size. After a larger write, Linux keeps the range as one
/// unit of its page cache, and every later sync has to walk through all of it.
const PAGE_BYTES: u64 = 4096;

/// Time without a flush after which the sync mark is synced itself.
const MARK_SYNC_DELAY: Duration = Duration::from_secs(1);

/// Records that must reach the disk, and files to remove after that.
#[derive(Default)]
pub(super) struct LogFlush {
    /// Encoded records in order, each run with its file.
    records: Vec<(Arc<LogFile>, Vec<u8>)>,
    /// Summary of the log with these records.
    pub(super) summary: RaftLogSummary,
    pub(super) obsolete_files: Vec<Arc<LogFile>>,
}

impl LogFlush {
    /// The buffer for further records of this file.
    pub(super) fn buffer_of(&mut self, file: &Arc<LogFile>) -> &mut Vec<u8> {
        let last = self.records.last();
        if last.is_none_or(|(last, _)| last.start != file.start) {
            self.records.push((Arc::clone(file), Vec::new()));
        }
        &mut self.records.last_mut().expect("one was added").1
    }

    fn merge(&mut self, mut later: Self) {
        for (file, bytes) in later.records {
            self.buffer_of(&file).extend(bytes);
        }
        self.summary = later.summary;
        self.obsolete_files.append(&mut later.obsolete_files);
    }
}

/// Handle of the writer thread. Dropping it waits until the thread has written everything.
pub(super) struct LogWriter {
    /// The queue and the thread; `None` only while the handle is dropped.
    running: Option<(LogFlushQueue, JoinHandle<()>)>,
    progress: Arc<LogWriterProgress>,
}

type LogFlushQueue = mpsc::Sender<(LogFlush, RaftLogFlushCallback)>;

struct LogWriterProgress {
    /// Offset in the log before which all bytes are on disk.
    synced: AtomicU64,
    /// The first error. The thread does not touch the disk after it.
    error: OnceLock<io::Error>,
}

impl LogWriterProgress {
    fn check(&self) -> io::Result<()> {
        match self.error.get() {
            Some(error) => Err(io::Error::new(error.kind(), error.to_string())),
            None => Ok(()),
        }
    }

    /// Runs `work` unless there was an error, and stores its error. `doing` describes the work.
    fn run_unless_failed(&self, doing: &str, work: impl FnOnce() -> io::Result<()>) {
        if self.error.get().is_none()
            && let Err(error) = work()
        {
            self.error
                .get_or_init(|| io::Error::new(error.kind(), format!("{doing}: {error}")));
        }
    }
}

impl LogWriter {
    /// Starts the thread for a synced log whose last file ends at `mark`, without zeros. Creates
    /// that file if it is new.
    pub(super) fn start(
        file: Arc<LogFile>,
        mark: SyncMark,
        preallocated_bytes: u64,
    ) -> io::Result<Self> {
        file.create()?;
        let mark_file = sync_mark::open(file.folder())?;
        // An earlier process may have been killed before it had synced the name of a new file.
        disk::sync(file.folder())?;
        mark.write(&mark_file)?;
        let end = mark.offset;
        let progress = Arc::new(LogWriterProgress {
            synced: AtomicU64::new(end),
            error: OnceLock::new(),
        });
        let length = end - file.start;
        let last = LastLogFile {
            file,
            length,
            allocated: length,
            preallocated_bytes,
        };
        let (queue, flushes) = mpsc::channel();
        let shared = Arc::clone(&progress);
        let thread = thread::Builder::new()
            .name("log-writer".to_owned())
            .spawn(move || run(last, &mark_file, &flushes, &shared))?;
        Ok(Self {
            running: Some((queue, thread)),
            progress,
        })
    }

    /// Queues a flush. `done` runs when its records are on disk, or with the first error of the
    /// log.
    pub(super) fn send(&self, flush: LogFlush, done: RaftLogFlushCallback) -> io::Result<()> {
        match &self.running {
            Some((queue, _)) if queue.send((flush, done)).is_ok() => Ok(()),
            Some(_) | None => Err(io::Error::other(
                "the thread that writes the log has stopped",
            )),
        }
    }

    /// Fails with the first error of the log, if there was one.
    pub(super) fn check(&self) -> io::Result<()> {
        self.progress.check()
    }

    /// Offset in the log before which all bytes are on disk.
    pub(super) fn synced(&self) -> u64 {
        self.progress.synced.load(Ordering::Acquire)
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        if let Some((queue, thread)) = self.running.take() {
            drop(queue);
            // A panic of the thread was printed when it happened.
            let _ = thread.join();
        }
    }
}

/// The writer thread. It ends when the queue is closed and empty.
fn run(
    mut last: LastLogFile,
    mark_file: &File,
    flushes: &mpsc::Receiver<(LogFlush, RaftLogFlushCallback)>,
    progress: &LogWriterProgress,
) {
    let wait_for_flush = || {
        if let Ok(flush) = flushes.recv_timeout(MARK_SYNC_DELAY) {
            return Ok(flush);
        }
        // The log is idle or closing, so there is time to sync the mark itself.
        progress.run_unless_failed("syncing the log's mark", || fsync::sync_data(mark_file));
        flushes.recv()
    };
    while let Ok((mut flush, done)) = wait_for_flush() {
        let mut callbacks = vec![done];
        for (later, done) in flushes.try_iter() {
            flush.merge(later);
            callbacks.push(done);
        }
        // The order matters: the mark must never be ahead of the synced records, the callbacks
        // acknowledge only after both are written, and files are removed only after the record that
        // purges them is on disk.
        progress.run_unless_failed("writing the last log file", || {
            let offset = last.write_and_sync(flush.records)?;
            let summary = flush.summary;
            progress.synced.store(offset, Ordering::Release);
            SyncMark { offset, summary }.write(mark_file)
        });
        for done in callbacks {
            done(progress.check());
        }
        progress.run_unless_failed("removing an old log file", || remove(&flush.obsolete_files));
    }
    // If this fails, the next start removes the zeros.
    progress.run_unless_failed("closing the last log file", || last.close());
}

/// Removes files, the oldest first. The record that makes them obsolete is on disk.
fn remove(files: &[Arc<LogFile>]) -> io::Result<()> {
    for file in files {
        disk::remove_file(&file.path)?;
    }
    files
        .first()
        .map_or(Ok(()), |file| disk::sync(file.folder()))
}

/// The file to which records are added.
struct LastLogFile {
    file: Arc<LogFile>,
    /// Size of the file's records in bytes.
    length: u64,
    /// Size of the file, with the zeros after the records.
    allocated: u64,
    /// The file grows in steps of this size.
    preallocated_bytes: u64,
}

impl LastLogFile {
    /// Writes and syncs the records, and creates new files as needed. Returns the offset up to
    /// which the log is on disk.
    fn write_and_sync(&mut self, records: Vec<(Arc<LogFile>, Vec<u8>)>) -> io::Result<u64> {
        let has_records = !records.is_empty();
        for (file, bytes) in records {
            if file.start != self.file.start {
                self.close()?;
                file.create()?;
                self.file = file;
                self.length = 0;
                self.allocated = 0;
            }
            self.file.handle()?.write_all_at(&bytes, self.length)?;
            self.length += bytes.len() as u64;
        }
        if has_records {
            match self.preallocate() {
                // Ignore a full disk: the records themselves were written, and one of them may
                // allow old files to be removed.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
                done => done?,
            }
            fsync::sync_data(self.file.handle()?)?;
        }
        Ok(self.file.start + self.length)
    }

    /// Writes zeros after the records up to a multiple of `preallocated_bytes`, one page at a time.
    fn preallocate(&mut self) -> io::Result<()> {
        self.allocated = self.allocated.max(self.length);
        let target = self.length.next_multiple_of(self.preallocated_bytes);
        while self.allocated < target {
            let page_end = (self.allocated + 1).next_multiple_of(PAGE_BYTES);
            let end = target.min(page_end);
            let zeros = &[0; PAGE_BYTES as usize][..(end - self.allocated) as usize];
            self.file.handle()?.write_all_at(zeros, self.allocated)?;
            self.allocated = end;
        }
        Ok(())
    }

    /// Removes the zeros after the records, and syncs the file.
    fn close(&self) -> io::Result<()> {
        let handle = self.file.handle()?;
        handle.set_len(self.length)?;
        fsync::sync_all(handle)
    }
}

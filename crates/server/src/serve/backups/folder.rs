//! The directory of scheduled backups. It may be a network share that stops answering, so every use
//! of it runs in the thread pool and has a time limit.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt as _, stream::BoxStream};
use quorid_api::proto::BackupPart;
use quorid_node::HistoryChecksum;
use quorid_runtime::{
    atomic_file::{AtomicFileWriter, PARTIAL},
    seams::Executor,
};
use quorid_storage::Fault;
use tokio::{sync::Mutex, time::timeout};

use super::{Result, ScheduledBackupFailure};
use crate::backup::{BackupPublicKey, BackupWriter, check};

/// Time limit for listing the directory, and for writing one part of a backup.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for syncing a whole backup and reading it back.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// Lets [`AtomicFileWriter::create`] replace an existing file.
const REPLACE: bool = true;

/// The file systems of network shares, by `statfs(2)`: NFS, SMB, CIFS, SMB2 and Ceph.
const NETWORK_FILE_SYSTEMS: [u32; 5] = [0x6969, 0x517b, 0xff53_4d42, 0xfe53_4d42, 0x00c3_6400];

/// The directory of scheduled backups.
pub(super) struct Folder {
    path: PathBuf,
    threads: Arc<dyn Executor>,
    /// Writing fails once the disk has less free space.
    free_bytes_min: u64,
    /// Locked while a thread uses the directory. A hung thread cannot be cancelled, so this keeps
    /// more threads from piling up behind it.
    in_use: Arc<Mutex<()>>,
}

/// A backup that is about to be written.
pub(super) struct NewBackup {
    pub(super) recipients: Vec<BackupPublicKey>,
    /// Checksum by which a server recognizes the file as part of its own history. It is stored only
    /// in the header of an encrypted file.
    pub(super) history: Option<HistoryChecksum>,
    pub(super) parts: BoxStream<'static, std::result::Result<BackupPart, Fault>>,
}

/// A partly written backup file. Dropping it removes the file, which must also happen in the thread
/// pool.
struct Unfinished {
    /// `None` before the file is created, and while a step in the pool uses the writer.
    writer: Option<BackupWriter<AtomicFileWriter>>,
    threads: Arc<dyn Executor>,
}

impl Unfinished {
    fn take(&mut self) -> BackupWriter<AtomicFileWriter> {
        self.writer.take().expect("each step puts the writer back")
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let Some(writer) = self.writer.take() {
            self.threads.run(Box::new(move || drop(writer)));
        }
    }
}

impl Folder {
    pub(super) fn new(path: PathBuf, threads: Arc<dyn Executor>, free_bytes_min: u64) -> Self {
        Self {
            path,
            threads,
            free_bytes_min,
            in_use: Arc::default(),
        }
    }

    pub(super) fn subfolder(&self, name: &str) -> Self {
        let threads = Arc::clone(&self.threads);
        Self::new(self.path.join(name), threads, self.free_bytes_min)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the directory is known to be a network share.
    pub(super) async fn is_share(&self) -> bool {
        let stats = self.step(|path| Ok(rustix::fs::statfs(path)?)).await;
        stats.is_ok_and(|stats| {
            NETWORK_FILE_SYSTEMS
                .iter()
                .any(|share| i128::from(*share) == i128::from(stats.f_type))
        })
    }

    pub(super) async fn create(&self) -> Result<()> {
        self.step(|path| DirBuilder::new().recursive(true).mode(0o700).create(path))
            .await
    }

    /// Returns the names of the entries. A directory that does not exist has none.
    pub(super) async fn names(&self) -> Result<Vec<String>> {
        self.step(|path| match fs::read_dir(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            entries => entries?
                .map(|entry| Ok(entry?.file_name().display().to_string()))
                .collect(),
        })
        .await
    }

    /// Returns name and size of the regular files among `names`.
    pub(super) async fn sizes(&self, names: Vec<String>) -> Result<Vec<(String, u64)>> {
        self.step(move |path| {
            let mut files = Vec::new();
            for name in names {
                match fs::symlink_metadata(path.join(&name)) {
                    Ok(file) if file.is_file() => files.push((name, file.len())),
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    // Not a regular file, or removed since it was listed.
                    Ok(_) | Err(_) => {}
                }
            }
            Ok(files)
        })
        .await
    }

    /// Removes the partial files among `names` that no process writes any more. `is_own` gets the
    /// name that the finished file would have. Failed removals are retried next time.
    pub(super) async fn remove_unfinished(&self, names: &[String], is_own: impl Fn(&str) -> bool) {
        let unfinished = names.iter().filter_map(|name| name.strip_suffix(PARTIAL));
        let own = unfinished.filter(|name| is_own(name)).map(str::to_owned);
        for name in own.collect::<Vec<_>>() {
            // Opening and dropping a writer removes the partial file. Opening fails if another
            // writer has locked the file, so a file that is being written stays.
            let remove = move |path: &Path| {
                drop(AtomicFileWriter::create(&path.join(name), REPLACE));
                Ok(())
            };
            let _ = self.step(remove).await;
        }
    }

    /// Writes and syncs a small file.
    pub(super) async fn put(&self, name: String, content: Vec<u8>) -> Result<()> {
        let free_bytes_min = self.free_bytes_min;
        self.step(move |path| {
            check_space(path, free_bytes_min)?;
            let mut file =
                AtomicFileWriter::create(&path.join(name), REPLACE).map_err(io::Error::other)?;
            file.write_all(&content)?;
            file.put_in_place()
        })
        .await
    }

    pub(super) async fn remove(&self, names: Vec<String>) -> Result<()> {
        self.step(move |path| {
            names
                .iter()
                .try_for_each(|name| fs::remove_file(path.join(name)))
        })
        .await
    }

    /// Reads up to `bytes` of a file.
    pub(super) async fn read(&self, name: &str, offset: u64, bytes: usize) -> Result<Vec<u8>> {
        let name = name.to_owned();
        self.step(move |path| read(&path.join(name), offset, bytes))
            .await
    }

    /// Writes a backup and verifies the file. Returns its size in bytes.
    pub(super) async fn write(&self, name: &str, mut backup: NewBackup) -> Result<u64> {
        let path = self.path.join(name);
        let mut file = Unfinished {
            writer: None,
            threads: Arc::clone(&self.threads),
        };
        // `keys` can decrypt the new file, which its verification needs.
        let begin = move || {
            let created = AtomicFileWriter::create(&path, REPLACE)?;
            let (writer, keys) =
                BackupWriter::with_history(created, &backup.recipients, backup.history)?;
            file.writer = Some(writer);
            Ok((file, keys))
        };
        let (mut file, keys) = self.run(STEP_TIMEOUT, begin).await?;
        let free_bytes_min = self.free_bytes_min;
        while let Some(part) = backup.parts.next().await.transpose()? {
            // `file` moves into the pool for each part, and comes back. After an error, the writer
            // is dropped there, which removes the partial file.
            let append = move |path: &Path| {
                let mut writer = file.take();
                check_space(path, free_bytes_min)?;
                writer.write(&part)?;
                file.writer = Some(writer);
                Ok(file)
            };
            file = self.step(append).await?;
        }
        // The file gets its final name only after it was read back and verified.
        let finish = move || {
            let mut written = file.take().finish()?;
            let content = written.read_back()?;
            let bytes = content.metadata()?.len();
            check(content, &keys)?;
            written.put_in_place()?;
            Ok(bytes)
        };
        self.run(CHECK_TIMEOUT, finish).await
    }

    /// Runs `work` on the directory's path, within [`STEP_TIMEOUT`].
    async fn step<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let path = self.path.clone();
        self.run(STEP_TIMEOUT, move || {
            work(&path).map_err(|error| ScheduledBackupFailure::Directory {
                path: path.display().to_string(),
                error,
            })
        })
        .await
    }

    /// Runs `work` in the thread pool. Fails at once if earlier work still uses the directory.
    /// After `limit`, the caller gets an error, but the work runs on and keeps the lock.
    async fn run<T: Send + 'static>(
        &self,
        limit: Duration,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let guard = Arc::clone(&self.in_use)
            .try_lock_owned()
            .map_err(|_| self.unresponsive_error())?;
        let work = move || {
            let _guard = guard;
            work()
        };
        let done = timeout(limit, self.threads.run_in_pool(work)).await;
        done.map_err(|_| self.unresponsive_error())??
    }

    fn unresponsive_error(&self) -> ScheduledBackupFailure {
        ScheduledBackupFailure::Unresponsive(self.path.clone())
    }
}

fn check_space(folder: &Path, free_bytes_min: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(folder)?;
    if disk.f_bavail.saturating_mul(disk.f_frsize) < free_bytes_min {
        return Err(io::Error::other("its disk is nearly full"));
    }
    Ok(())
}

fn read(path: &Path, offset: u64, bytes: usize) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut content = Vec::new();
    file.take(bytes as u64).read_to_end(&mut content)?;
    Ok(content)
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use quorid_runtime::seams::CallerThreadExecutor;
    use tokio::runtime::Handle;

    use super::*;

    /// A pool whose work hangs until the test runs it.
    struct Held(std::sync::mpsc::Sender<Box<dyn FnOnce() + Send>>);

    impl Executor for Held {
        fn run(&self, work: Box<dyn FnOnce() + Send>) {
            self.0.send(work).unwrap();
        }

        fn connection_runtime(&self) -> Handle {
            Handle::current()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_directory_that_hangs_takes_one_thread_and_fails_until_it_answers() {
        let share = tempfile::tempdir().unwrap();
        let (sender, held) = std::sync::mpsc::channel();
        let folder = Folder::new(share.path().join("backups"), Arc::new(Held(sender)), 0);
        for _ in 0..3 {
            assert!(matches!(
                folder.create().await,
                Err(ScheduledBackupFailure::Unresponsive(_))
            ));
        }
        held.try_recv().unwrap()();
        assert!(held.try_recv().is_err());

        let (created, ()) =
            tokio::join!(biased; folder.create(), async { held.try_recv().unwrap()() });
        created.unwrap();
    }

    #[tokio::test]
    async fn a_backup_that_would_use_the_reserve_fails_and_leaves_nothing() {
        let place = tempfile::tempdir().unwrap();
        let threads = Arc::new(CallerThreadExecutor);
        let folder = Folder::new(place.path().to_owned(), threads, u64::MAX);
        let backup = NewBackup {
            recipients: Vec::new(),
            history: None,
            parts: stream::iter([Ok(BackupPart::default())]).boxed(),
        };
        let error = folder.write("a.backup", backup).await.unwrap_err();
        assert!(error.to_string().contains("nearly full"), "{error}");
        assert_eq!(folder.names().await.unwrap(), [""; 0]);
    }

    #[tokio::test]
    async fn only_own_partial_files_without_a_writer_are_removed() {
        let place = tempfile::tempdir().unwrap();
        let folder = Folder::new(place.path().to_owned(), Arc::new(CallerThreadExecutor), 0);
        for name in ["own-1", "own-1.partial", "other.partial"] {
            fs::write(place.path().join(name), "content").unwrap();
        }
        let _writer = AtomicFileWriter::create(&place.path().join("own-2"), REPLACE).unwrap();
        let names = folder.names().await.unwrap();
        let is_own = |name: &str| name.starts_with("own");
        folder.remove_unfinished(&names, is_own).await;
        let mut left = folder.names().await.unwrap();
        left.sort();
        assert_eq!(left, ["other.partial", "own-1", "own-2.partial"]);
    }
}

//! Records what a power cut at each sync could leave of a real directory tree.
//!
//! - A file's content is durable once the file is synced. Later writes are lost by blocks or
//!   sectors, in any order.
//! - A new, changed or removed name is durable once its directory is synced. A rename is atomic, so
//!   a sync of either directory is enough. Later changes of names are all kept or all lost.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::{self, File, Metadata},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

use quorid_history::chance::SeededRandomGenerator;

use crate::disk::SECTOR_BYTES;

/// Size of the copies of the state's first block, and of the checksums that follow them.
const HEADER_BYTES: usize = 20 << 10;

static RECORDER: Mutex<Option<Recorder>> = Mutex::new(None);

type Inode = u64;

/// A directory tree in memory.
#[derive(Clone, Default)]
pub(super) struct Image {
    root: Inode,
    /// The entries of each directory.
    names: BTreeMap<(Inode, OsString), Inode>,
    /// Contents of the files. All other inodes are directories.
    files: BTreeMap<Inode, Vec<u8>>,
}

/// The states of a directory tree around one operation.
pub(super) struct Recording {
    pub(super) before: Image,
    /// Outcomes of a power cut during each sync: random ones without and with the unsynced names,
    /// and one that keeps only the headers of the files.
    pub(super) cuts: Vec<[Image; 3]>,
    /// The synced part of `after`.
    pub(super) durable: Image,
    pub(super) after: Image,
}

struct Recorder {
    root: PathBuf,
    chance: SeededRandomGenerator,
    /// Open handles keep inode numbers from being reused.
    handles: BTreeMap<Inode, File>,
    durable: Image,
    cuts: Vec<io::Result<[Image; 3]>>,
}

/// Runs an operation on the tree at `root`. Only one recording can run at a time.
pub(super) fn record(
    root: &Path,
    chance: SeededRandomGenerator,
    operation: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<Recording> {
    quorid_storage::observe_syncs(|file| {
        if let Some(recorder) = &mut *active() {
            let cuts = recorder.sync(file);
            recorder.cuts.push(cuts);
        }
    });
    let mut recorder = Recorder {
        root: root.to_owned(),
        chance,
        handles: BTreeMap::new(),
        durable: Image::default(),
        cuts: Vec::new(),
    };
    let before = recorder.scan()?;
    recorder.durable = before.clone();
    *active() = Some(recorder);
    let result = operation();
    let mut recorder = active().take().expect("it was set above");
    result?;
    Ok(Recording {
        before,
        after: recorder.scan()?,
        durable: recorder.durable,
        cuts: recorder.cuts.into_iter().collect::<io::Result<_>>()?,
    })
}

fn active() -> MutexGuard<'static, Option<Recorder>> {
    RECORDER.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Recorder {
    /// Returns the outcomes of a power cut during a sync, and then completes the sync.
    fn sync(&mut self, file: &Metadata) -> io::Result<[Image; 3]> {
        let mut current = self.scan()?;
        for inode in current.files.keys() {
            self.durable.files.entry(*inode).or_default();
        }
        let mut cuts = [
            self.cut(&current),
            self.cut(&current),
            self.keep_headers(&current),
        ];
        cuts[1].names.clone_from(&current.names);
        match current.files.remove(&file.ino()) {
            Some(content) => {
                self.durable.files.insert(file.ino(), content);
            }
            None => self.durable.sync_names(file.ino(), current),
        }
        Ok(cuts)
    }

    fn cut(&mut self, current: &Image) -> Image {
        let mut image = self.durable.clone();
        for (inode, written) in &current.files {
            let content = image.files.entry(*inode).or_default();
            if content == written {
                continue;
            }
            let kept_percent = *self.chance.choose(&[0, 30, 70, 95]);
            let unit = *self.chance.choose(&[SECTOR_BYTES, 8 * SECTOR_BYTES]);
            if self.chance.percent(kept_percent) {
                content.resize(written.len(), 0);
            }
            for (old, new) in content.chunks_mut(unit).zip(written.chunks(unit)) {
                if self.chance.percent(kept_percent) {
                    let length = old.len().min(new.len());
                    old[..length].copy_from_slice(&new[..length]);
                }
            }
        }
        image
    }

    /// The worst order of writes: a header reaches the disk, and nothing that it refers to.
    fn keep_headers(&self, current: &Image) -> Image {
        let mut image = self.durable.clone();
        for (inode, written) in &current.files {
            let content = image.files.entry(*inode).or_default();
            let length = HEADER_BYTES.min(content.len()).min(written.len());
            content[..length].copy_from_slice(&written[..length]);
        }
        image
    }

    fn scan(&mut self) -> io::Result<Image> {
        let root = fs::metadata(&self.root)?.ino();
        let mut image = Image {
            root,
            ..Image::default()
        };
        let mut directories = vec![(root, self.root.clone())];
        while let Some((parent, path)) = directories.pop() {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let mut file = match File::open(entry.path()) {
                    // The log syncs on its own thread, while the operation continues.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    opened => opened?,
                };
                let metadata = file.metadata()?;
                let inode = metadata.ino();
                image.names.insert((parent, entry.file_name()), inode);
                if metadata.is_dir() {
                    directories.push((inode, entry.path()));
                } else {
                    let mut content = Vec::new();
                    file.read_to_end(&mut content)?;
                    image.files.insert(inode, content);
                }
                self.handles.insert(inode, file);
            }
        }
        Ok(image)
    }
}

impl Image {
    /// Takes over the current names of everything that is or was in a directory.
    fn sync_names(&mut self, directory: Inode, mut current: Self) {
        let names = self.names.iter().chain(&current.names);
        let synced: Vec<Inode> = names
            .filter(|((parent, _), _)| *parent == directory)
            .map(|(_, inode)| *inode)
            .collect();
        self.names.retain(|_, inode| !synced.contains(inode));
        current.names.retain(|_, inode| synced.contains(inode));
        self.names.append(&mut current.names);
    }

    /// Writes the tree into an empty directory.
    pub(super) fn unpack(&self, root: &Path) -> io::Result<()> {
        let mut directories = vec![(self.root, root.to_owned())];
        while let Some((directory, path)) = directories.pop() {
            for ((_, name), inode) in self
                .names
                .iter()
                .filter(|((parent, _), _)| *parent == directory)
            {
                let path = path.join(name);
                if let Some(content) = self.files.get(inode) {
                    fs::write(path, content)?;
                } else {
                    fs::create_dir(&path)?;
                    directories.push((*inode, path));
                }
            }
        }
        Ok(())
    }
}

//! An in-memory disk, fast enough to create thousands of states a second.

use std::{collections::BTreeSet, io, sync::Arc};

use parking_lot::Mutex;
use redb::{StorageBackend as _, backends::InMemoryBackend};

use crate::{Disk, DurableRaftLog, LogOptions, RandomAccessStateFile, ServerIdentity};

/// An in-memory disk that stores only the names of its files. The content of a file is lost when it
/// is closed.
#[derive(Debug, Default)]
pub struct InMemoryFuzzDisk(Mutex<BTreeSet<String>>);

impl InMemoryFuzzDisk {
    /// The names of all files on the disk, in order.
    pub fn names(&self) -> Vec<String> {
        self.0.lock().iter().cloned().collect()
    }
}

impl Disk for InMemoryFuzzDisk {
    fn open_log(&self, _: &LogOptions) -> io::Result<Arc<dyn DurableRaftLog>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn open_state(&self, name: &str, _empty: bool) -> io::Result<Box<dyn RandomAccessStateFile>> {
        assert!(
            self.0.lock().insert(name.to_owned()),
            "{name} is opened once"
        );
        Ok(Box::new(InMemoryFuzzFile(InMemoryBackend::new())))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut names = self.0.lock();
        assert!(names.remove(from), "{from} is there");
        names.insert(to.to_owned());
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.lock().remove(name);
        Ok(())
    }

    fn remove_all(&self, beginning: &str) -> io::Result<()> {
        self.0.lock().retain(|name| !name.starts_with(beginning));
        Ok(())
    }

    fn identity(&self) -> io::Result<Option<ServerIdentity>> {
        Ok(None)
    }

    fn save_identity(&self, _: &ServerIdentity) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn cluster_secrets(&self) -> io::Result<Vec<[u8; 32]>> {
        Ok(Vec::new())
    }

    fn save_cluster_secrets(&self, _: &[[u8; 32]]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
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

#[derive(Debug)]
struct InMemoryFuzzFile(InMemoryBackend);

impl RandomAccessStateFile for InMemoryFuzzFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.0.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        Ok(self.0.read(offset, out)?)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        Ok(self.0.set_len(size)?)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        Ok(self.0.write(offset, data)?)
    }
}

//! The file interface that the state's database uses. A simulation implements it differently.

use std::{
    fmt,
    fs::{File, Metadata},
    io,
};

use redb::{StorageBackend as _, backends::FileBackend};

use crate::fsync;

/// A file that can be read, written and synced at any offset.
pub trait RandomAccessStateFile: fmt::Debug + Send + Sync + 'static {
    /// Size of the file in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Fills `out` with the bytes of the file from `offset` on. Fails if the file ends before `out`
    /// is full.
    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()>;
    /// Changes the size of the file. Added bytes are zeros.
    fn set_size(&self, size: u64) -> io::Result<()>;
    /// Syncs the file: all earlier writes are on disk when this returns.
    fn sync_data(&self) -> io::Result<()>;
    /// Writes `data` to the file at `offset`.
    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()>;
    /// Closes the file. This is called once, after all other calls.
    fn close(&self) -> io::Result<()> {
        Ok(())
    }
}

/// A file in a data directory on a real disk.
#[derive(Debug)]
pub(crate) struct OnDiskStateFile {
    backend: FileBackend,
    /// Identifies the file, which `backend` does not expose.
    metadata: Metadata,
}

impl OnDiskStateFile {
    pub(crate) fn new(file: File) -> io::Result<Self> {
        Ok(Self {
            metadata: file.metadata()?,
            backend: FileBackend::new(file),
        })
    }
}

impl RandomAccessStateFile for OnDiskStateFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.backend.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        Ok(self.backend.read(offset, out)?)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        Ok(self.backend.set_len(size)?)
    }

    fn sync_data(&self) -> io::Result<()> {
        fsync::announce(|| Ok(self.metadata.clone()));
        Ok(self.backend.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        Ok(self.backend.write(offset, data)?)
    }

    fn close(&self) -> io::Result<()> {
        Ok(self.backend.close()?)
    }
}

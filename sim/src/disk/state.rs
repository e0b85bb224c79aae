//! State file of a server on the simulated disk. A power cut can lose unsynced writes, completely
//! or by sectors.

use std::{collections::BTreeMap, fmt, io};

use quorid_storage::RandomAccessStateFile;

use super::SimDisk;
use quorid_history::chance::SeededRandomGenerator;

use crate::mutant::SimInjectedBug;

/// Size in bytes of a disk sector, which is written completely or not at all.
pub(crate) const SECTOR_BYTES: usize = 512;

#[derive(Clone, Default)]
pub(super) struct SimDiskFile {
    durable: Vec<u8>,
    current: Vec<u8>,
    /// Writes to the file and changes of its size since the last sync.
    pending: Vec<SimUnsyncedFileChange>,
    /// Bits of the file that are read inverted, as a mask for each byte offset, until the byte is
    /// written again.
    flipped: BTreeMap<usize, u8>,
}

#[derive(Clone)]
enum SimUnsyncedFileChange {
    Write { offset: usize, data: Vec<u8> },
    SetLen(usize),
}

impl SimDiskFile {
    pub(super) fn len(&self) -> u64 {
        self.current.len() as u64
    }

    /// Flips one bit of the file, so that it is read inverted.
    pub(super) fn flip(&mut self, at: usize, bit: u8) {
        *self.flipped.entry(at).or_default() ^= 1 << bit;
    }

    /// Undoes all bit flips in the file.
    pub(super) fn mend(&mut self) {
        self.flipped.clear();
    }

    pub(super) fn is_whole(&self) -> bool {
        self.flipped.is_empty()
    }

    fn sync(&mut self) {
        for pending in self.pending.drain(..) {
            pending.apply(&mut self.durable);
        }
    }

    /// Cuts the power. Each unsynced write to the file survives completely, in part (some of its
    /// sectors), or not at all, independently of the others. Returns the numbers of lost and of
    /// torn writes.
    pub(super) fn cut(&mut self, chance: &mut SeededRandomGenerator) -> (u64, u64) {
        let (mut lost, mut torn) = (0, 0);
        // Share of the unsynced writes that survive the power cut, in percent. Disks differ: some
        // lose every unsynced write, others very few.
        let kept = *chance.choose(&[0, 30, 70, 95]);
        for pending in std::mem::take(&mut self.pending) {
            if chance.percent(kept) {
                pending.apply(&mut self.durable);
                continue;
            }
            match pending {
                SimUnsyncedFileChange::Write { offset, data } if chance.percent(30) => {
                    torn += 1;
                    for (index, sector) in data.chunks(SECTOR_BYTES).enumerate() {
                        if chance.percent(50) {
                            let offset = offset + index * SECTOR_BYTES;
                            write(&mut self.durable, offset, sector);
                        }
                    }
                }
                SimUnsyncedFileChange::Write { .. } | SimUnsyncedFileChange::SetLen(_) => lost += 1,
            }
        }
        self.current.clone_from(&self.durable);
        (lost, torn)
    }
}

impl SimUnsyncedFileChange {
    fn apply(&self, to: &mut Vec<u8>) {
        match self {
            Self::Write { offset, data } => write(to, *offset, data),
            Self::SetLen(len) => to.resize(*len, 0),
        }
    }
}

fn write(to: &mut Vec<u8>, offset: usize, data: &[u8]) {
    let end = offset + data.len();
    if to.len() < end {
        to.resize(end, 0);
    }
    to[offset..end].copy_from_slice(data);
}

/// An open state file on the simulated disk.
pub(super) struct OpenSimStateFile {
    disk: SimDisk,
    power: u64,
    file: u64,
}

impl OpenSimStateFile {
    pub(super) fn new(disk: SimDisk, power: u64, file: u64) -> Self {
        Self { disk, power, file }
    }

    fn with<T>(
        &self,
        counts: bool,
        work: impl FnOnce(&mut SimDiskFile) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut platter = self.disk.lock();
        if counts {
            platter.operate(self.power)?;
            platter.take_space()?;
        }
        platter.check(self.power)?;
        // A file that was replaced by another one stays readable for a process that still has it
        // open.
        work(platter.stored.files.entry(self.file).or_default())
    }
}

impl fmt::Debug for OpenSimStateFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("OpenStateFile").field(&self.file).finish()
    }
}

fn place(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(io::Error::other)
}

impl RandomAccessStateFile for OpenSimStateFile {
    fn size(&self) -> io::Result<u64> {
        self.with(false, |file| Ok(file.len()))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let offset = place(offset)?;
        self.with(false, |file| {
            let bytes = file.current.get(offset..offset + out.len());
            let bytes = bytes.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
            out.copy_from_slice(bytes);
            for (at, bits) in file.flipped.range(offset..offset + out.len()) {
                out[at - offset] ^= bits;
            }
            Ok(())
        })
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        let len = place(size)?;
        self.with(true, |file| {
            file.current.resize(len, 0);
            file.pending.push(SimUnsyncedFileChange::SetLen(len));
            Ok(())
        })
    }

    fn sync_data(&self) -> io::Result<()> {
        self.with(true, |file| {
            if !SimInjectedBug::StateNotSynced.is_planted() {
                file.sync();
            }
            Ok(())
        })
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let offset = place(offset)?;
        self.with(true, |file| {
            write(&mut file.current, offset, data);
            let written = offset..offset + data.len();
            file.flipped.retain(|at, _| !written.contains(at));
            let data = data.to_vec();
            file.pending
                .push(SimUnsyncedFileChange::Write { offset, data });
            Ok(())
        })
    }
}

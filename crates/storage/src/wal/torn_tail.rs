//! Repairs the end of the Raft log after a power cut: removes half-written records, which were
//! never acknowledged.
//!
//! A disk writes sectors of 512 bytes, each one completely or not at all, in any order. Data that
//! was written but not synced before a power cut may be complete, missing, or have gaps of zeros.
//! docs/decisions/storage.md explains the rule that decides which records are removed.

use std::{
    fs::{self, OpenOptions},
    io,
    ops::Range,
    path::Path,
};

use bytes::{Bytes, BytesMut};

use super::{
    files,
    reader::LogFileContent,
    record::{HEAD_BYTES_MAX, LogRecord, TYPE_BYTES, UnreadableLogRecord},
};
use crate::{disk, fsync, log::LogOptions};

/// Size of a disk sector in bytes. A disk writes a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

/// Cuts the log in `folder` off at the offset `end`. Bytes other than zeros are kept in a file of
/// their own first.
pub(super) fn cut(folder: &Path, end: u64) -> io::Result<()> {
    // From the newest file on, remove those that begin at or after `end`, and shorten the one that
    // has the last valid byte.
    for (start, path) in files::list(folder)?.into_iter().rev() {
        let file = LogFileContent::read(start, &path)?;
        let valid_bytes = end.saturating_sub(start) as usize;
        file.save_tail(valid_bytes, folder)?;
        if valid_bytes > 0 {
            return file.shorten(valid_bytes);
        }
        fs::remove_file(&path)?;
        disk::sync(folder)?;
    }
    Ok(())
}

impl LogFileContent {
    /// Checks that the unreadable record at the offset `at` of this file is *torn*, that is, half
    /// written by a power cut. Fails if a power cut does not explain the damage, or if the record
    /// had been synced. `synced` is the offset in the whole log up to which it is known to be on
    /// disk.
    pub(super) fn check_is_torn(
        &self,
        at: usize,
        damage: &UnreadableLogRecord,
        synced: u64,
    ) -> io::Result<()> {
        let UnreadableLogRecord { read_to, error } = damage;
        let is_before_sync_mark = self.start + (at as u64) < synced;
        if is_before_sync_mark || self.later_record_proves_sync(at) {
            let why = format!("it was on the disk already: {error}");
            return Err(self.damage_at(at, &why));
        }
        // Only preallocated zeros follow, so the log simply ends here.
        if at >= self.zeros_from {
            return Ok(());
        }
        // The sectors that the decoder has read, without those that follow the written data.
        let sectors = at / SECTOR_BYTES..self.written_end().min(*read_to).div_ceil(SECTOR_BYTES);
        let looks_torn = self.is_cut_off(at, damage) || self.has_unwritten_sector(at, sectors);
        if looks_torn && !self.has_flipped_bit(at) {
            return Ok(());
        }
        let why = format!("a power failure cannot explain the damage: {error}");
        Err(self.damage_at(at, &why))
    }

    /// Whether the unreadable record at this offset is the last one, and its end was never written.
    fn is_cut_off(&self, at: usize, damage: &UnreadableLogRecord) -> bool {
        let passes_end_of_file = damage.error.kind() == io::ErrorKind::UnexpectedEof;
        let enters_zero_sector = damage.read_to > self.written_end();
        // The preallocated zeros may also begin within a sector, if its page reached the disk while
        // the record was being copied into it. Decoding must then have read at least four of them,
        // because fewer could be the real end of a checksum.
        let ends_in_zeros = damage.read_to >= self.zeros_from + size_of::<u32>();
        let is_incomplete = passes_end_of_file || enters_zero_sector || ends_in_zeros;
        is_incomplete && self.records_after(at).next().is_none()
    }

    /// Offset in the file at which the last sector with anything but zeros ends.
    fn written_end(&self) -> usize {
        self.zeros_from.next_multiple_of(SECTOR_BYTES)
    }

    /// Whether the record at this offset becomes valid if one bit of its head (all that precedes
    /// the payload) is flipped. A flipped bit in the type, length or a flag can make a record seem
    /// longer, so that it looks cut off. Bits in a sector that may be unwritten do not count.
    fn has_flipped_bit(&self, at: usize) -> bool {
        let flip = |bytes: Bytes, bit: usize| {
            let mut bytes = BytesMut::from(bytes);
            bytes[bit / 8] ^= 1 << (bit % 8);
            bytes.freeze()
        };
        let mut bytes = self.bytes.slice(at..);
        for bit in 0..bytes.len().min(HEAD_BYTES_MAX) * 8 {
            bytes = flip(bytes, bit);
            if LogRecord::decode(&bytes, 0).is_ok() {
                let sector = (at + bit / 8) / SECTOR_BYTES;
                return !self.has_unwritten_sector(at, sector..sector + 1);
            }
            // Flip the bit back before trying the next one.
            bytes = flip(bytes, bit);
        }
        false
    }

    /// Number of bytes from this offset on, without the zeros at the end. The zeros count only if
    /// they are too many to be preallocated space.
    pub(super) fn written_bytes_from(&self, at: usize) -> usize {
        let zeros = self.bytes.len() - self.zeros_from.max(at);
        if zeros as u64 > LogOptions::default().preallocated_bytes {
            self.bytes.len() - at
        } else {
            self.zeros_from.saturating_sub(at)
        }
    }

    /// Whether a later log record contains a synced position beyond this offset. Then the log
    /// record at this offset had been on disk.
    fn later_record_proves_sync(&self, at: usize) -> bool {
        let offset = self.start + at as u64;
        self.records_after(at).any(
            |(_, record)| matches!(record, LogRecord::Summary { synced, .. } if synced > Some(offset)),
        )
    }

    /// Whether one of these sectors was never written: its bytes from the damaged record at the
    /// offset `at` on are all zero. The first bytes of a record type are always zero, so they alone
    /// prove nothing.
    fn has_unwritten_sector(&self, at: usize, mut sectors: Range<usize>) -> bool {
        sectors.any(|sector| {
            let from = at.max(sector * SECTOR_BYTES);
            let to = self.bytes.len().min((sector + 1) * SECTOR_BYTES);
            let has_only_type_prefix = from == at && to - from < TYPE_BYTES;
            !has_only_type_prefix && self.bytes[from..to].iter().all(|byte| *byte == 0)
        })
    }

    fn shorten(&self, valid_bytes: usize) -> io::Result<()> {
        if valid_bytes == self.bytes.len() {
            return Ok(());
        }
        let file = OpenOptions::new().write(true).open(&self.path)?;
        file.set_len(valid_bytes as u64)?;
        fsync::sync_all(&file)
    }

    /// Copies the written bytes from this offset on to another file in `folder`, and reports that
    /// they are cut off.
    fn save_tail(&self, offset: usize, folder: &Path) -> io::Result<()> {
        let bytes = self.written_bytes_from(offset);
        if bytes == 0 {
            // No warning is needed for space that was allocated but never written.
            return Ok(());
        }
        let content = &self.bytes[offset..offset + bytes];
        // A later power cut may tear other bytes at the same offset.
        let checksum = crc32fast::hash(content);
        let name = format!("cut-{}-{checksum:08x}", self.start + offset as u64);
        disk::write_file(folder, &name, content)?;
        let copy = folder.join(name);
        let file = self.path.display();
        let kept = copy.display();
        tracing::warn!(
            event = "log_tail_cut",
            %file,
            offset,
            bytes,
            %kept,
            "removed {bytes} bytes from the end of the log ({file}, from byte {offset}) that were \
             partially written because of a power failure, a crash or a failed sync; they are kept \
             in {kept}"
        );
        Ok(())
    }
}

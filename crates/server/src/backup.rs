//! Backups of the directory (accounts, groups and all other records), as a stream of messages and
//! as a file.
//!
//! A backup file contains the messages that a server streams, compressed with zstd and, if
//! recipients are given, encrypted with age. So `age --decrypt` and `zstd --decompress` can read
//! the file too. The format is described in docs/decisions/backups.md.

pub mod archive;
mod encryption;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub(crate) mod header;
pub mod names;
mod reader;
pub(crate) mod segment;
mod writer;

pub use quorid_formats::backup_key::BackupPublicKey;

pub use self::{
    encryption::{BackupDecryptionKeys, seal},
    reader::{BackupFileError, BackupReader, VerifiedBackupSummary, check},
    writer::BackupWriter,
};

/// First bytes of a backup file after decryption and decompression.
const MAGIC: &[u8; 16] = b"quorid backup\n\0\x01";

/// Maximum size of one part of a backup file, in bytes. A part has several rows, and its last row
/// may be as large as the largest request. The reader refuses larger parts before it allocates
/// memory for them.
const PART_BYTES_MAX: u32 = 8 << 20;

#[cfg(test)]
pub(crate) mod tests;

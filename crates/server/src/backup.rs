//! Backups of the directory (accounts, groups and all other records), as a stream of messages and
//! as a file.
//!
//! A backup file contains the messages that a server streams, compressed with zstd and, if
//! recipients are given, encrypted with age. So `age --decrypt` and `zstd --decompress` can read
//! the file too. The format is described in docs/decisions/backups.md.

mod encryption;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod reader;
mod writer;

use futures_util::{Stream, StreamExt as _, future, stream};
use quorid_api::proto::{
    BackupHead, BackupPart, BackupRows, BackupSecret, BackupTail, backup_part::Part,
};
use quorid_storage::{Fault, ROW_FORMATS, SnapshotChunk, SnapshotRowCountAndChecksum};

pub use self::{
    encryption::{BackupDecryptionKeys, BackupPublicKey, InvalidBackupPublicKey},
    reader::{BackupFileError, BackupReader, VerifiedBackupSummary, check},
    writer::BackupWriter,
};
use crate::node::StateBackupReader;

/// First bytes of a backup file after decryption and decompression.
const MAGIC: &[u8; 16] = b"quorid backup\n\0\x01";

/// Maximum size of one part of a backup file, in bytes. A part has several rows, and its last row
/// may be as large as the largest request. The reader refuses larger parts before it allocates
/// memory for them.
const PART_BYTES_MAX: u32 = 8 << 20;

/// Converts a backup into a stream of messages. The stream ends after an error.
pub fn parts(
    backup: StateBackupReader,
) -> impl Stream<Item = Result<BackupPart, Fault>> + Send + 'static {
    let part = |part| BackupPart { part: Some(part) };
    let about = &backup.about;
    let secret = backup.secret.as_ref().map(|secret| BackupSecret {
        value: secret.expose().to_vec(),
    });
    let head = BackupHead {
        format_version: ROW_FORMATS.newest,
        cluster_id: about.cluster_id.clone(),
        server: about.server.clone(),
        revision: about.revision.0,
        level: about.level.0,
        time_ms: about.time.0,
        accounts: about.accounts,
        groups: about.groups,
        cluster_secret: secret,
    };
    let rest = stream::unfold(Some(backup), move |backup| async move {
        let mut backup = backup?;
        match backup.next().await {
            Ok(Some(chunk)) => Some((Ok(part(Part::Rows(rows_of(chunk)))), Some(backup))),
            Ok(None) => {
                let SnapshotRowCountAndChecksum { rows, crc32 } = backup.totals();
                let tail = BackupTail { rows, crc32 };
                Some((Ok(part(Part::Tail(tail))), None))
            }
            Err(fault) => Some((Err(fault), None)),
        }
    });
    stream::once(future::ready(Ok(part(Part::Head(head))))).chain(rest)
}

fn rows_of(chunk: SnapshotChunk) -> BackupRows {
    BackupRows {
        table: chunk.table,
        keys: chunk.keys,
        values: chunk.values,
        crc32: chunk.crc32,
    }
}

fn chunk_of(rows: BackupRows) -> SnapshotChunk {
    SnapshotChunk {
        table: rows.table,
        keys: rows.keys,
        values: rows.values,
        crc32: rows.crc32,
    }
}

#[cfg(test)]
mod tests;

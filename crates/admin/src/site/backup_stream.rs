//! A backup as the messages of the API. A backup file has the same messages.

use futures_util::{Stream, StreamExt as _, future, stream};
use quorid_api::proto::{
    BackupHead, BackupPart, BackupRows, BackupSecret, BackupTail, backup_part::Part,
};
use quorid_service::{Fault, ROW_FORMATS, SnapshotChunk, SnapshotTotals, StateBackupReader};

/// Converts a backup into a stream of messages: a head, the rows in chunks, and a tail with their
/// number and checksum. The stream ends after an error.
pub fn parts(
    backup: StateBackupReader,
) -> impl Stream<Item = Result<BackupPart, Fault>> + Send + 'static {
    let part = |part| BackupPart { part: Some(part) };
    let metadata = &backup.metadata;
    let secret = backup.secret.as_ref().map(|secret| BackupSecret {
        value: secret.expose().to_vec(),
    });
    let head = BackupHead {
        format_version: ROW_FORMATS.newest,
        cluster_id: metadata.cluster_id.clone(),
        server: metadata.server.clone(),
        revision: metadata.revision.0,
        level: metadata.level.0,
        time_ms: metadata.time.0,
        accounts: metadata.accounts,
        groups: metadata.groups,
        cluster_secret: secret,
    };
    let rest = stream::unfold(Some(backup), move |backup| async move {
        let mut backup = backup?;
        match backup.next().await {
            Ok(Some(chunk)) => Some((Ok(part(Part::Rows(rows_of(chunk)))), Some(backup))),
            Ok(None) => {
                let SnapshotTotals { rows, crc32 } = backup.totals();
                let tail = BackupTail { rows, crc32 };
                Some((Ok(part(Part::Tail(tail))), None))
            }
            Err(fault) => Some((Err(fault), None)),
        }
    });
    stream::once(future::ready(Ok(part(Part::Head(head))))).chain(rest)
}

/// Converts rows of the state to a message.
#[must_use]
pub fn rows_of(chunk: SnapshotChunk) -> BackupRows {
    BackupRows {
        table: chunk.table,
        keys: chunk.keys,
        values: chunk.values,
        crc32: chunk.crc32,
    }
}

/// Converts a message to rows of the state.
#[must_use]
pub fn chunk_of(rows: BackupRows) -> SnapshotChunk {
    SnapshotChunk {
        table: rows.table,
        keys: rows.keys,
        values: rows.values,
        crc32: rows.crc32,
    }
}

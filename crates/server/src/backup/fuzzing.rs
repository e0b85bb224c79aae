//! Fuzz target for backup files. The first input byte selects whether the rest is a complete backup
//! file, the uncompressed content of one, or that of a log segment. The rest is also parsed as a
//! file name.

use std::{io::Write as _, sync::Arc};

use prost::Message as _;
use quorid_admin::site::backup_stream::rows_of;
use quorid_api::proto::{BackupHead, BackupPart, BackupTail, backup_part::Part};
use quorid_directory::{
    AttributeEdit, FeatureLevel, FullName, ObjectId, ObjectKind, Operation, Time, Username,
};
use quorid_node::{AppliedEntries, apply_entries};
use quorid_state::{DirectoryStore, encode_command, fuzzing::log_entries::command};
use quorid_storage::{
    LogPayload, ROW_FORMATS, RaftLogPosition, SnapshotTotals, StateStoreOptions,
    fuzzing::InMemoryFuzzDisk,
};

use super::{
    BackupDecryptionKeys, BackupReader, MAGIC, check as check_backup,
    names::{Backup, SegmentName},
    segment::{self, Segment},
};

/// Bit of the first byte of a fuzz input: the rest is the uncompressed content of a backup file.
const WITHIN: u8 = 1;
/// Bit of the first byte of a fuzz input: the rest is the uncompressed content of a log segment.
const SEGMENT: u8 = 2;

/// Checks one fuzz input: a backup that passes the verification can be restored with the same
/// digest, or is refused because of its rows.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    if let Ok(name) = str::from_utf8(bytes) {
        let _ = (Backup::from_name(name, 0), SegmentName::parse(name, "", 0));
    }
    if kind & SEGMENT != 0 {
        return replay(bytes);
    }
    let file = match kind & WITHIN {
        0 => bytes.to_vec(),
        _ => compressed(MAGIC, bytes),
    };
    let keys = BackupDecryptionKeys::default();
    let Ok(found) = check_backup(&*file, &keys) else {
        return;
    };
    let state = empty();
    let mut loader = state.loader().expect("room");
    let mut reader = BackupReader::open(&*file, &keys).expect("it was read before");
    while let Some(chunk) = reader.next_chunk().expect("it was read before") {
        if loader.add(&chunk).is_err() {
            return;
        }
    }
    let Ok(loaded) = loader.finish(found.totals) else {
        return;
    };
    state
        .install(loaded)
        .expect("a loaded state can be installed");
    let digest = state.read().and_then(|view| view.digest_text());
    assert_eq!(digest.expect("all of it can be read"), found.digest);
}

/// A segment is applied or rejected, without a panic.
fn replay(content: &[u8]) {
    let file = compressed(segment::MAGIC, content);
    if let Ok(segment) = Segment::open(&*file, &BackupDecryptionKeys::default()) {
        // A restore replays only the indexes that follow its state.
        let entries = segment.entries().zip(1..);
        let entries: Vec<_> = entries
            .map(|((at, payload), index)| (RaftLogPosition { index, ..at }, payload))
            .collect();
        drop(apply_entries(&empty(), &entries));
    }
}

fn compressed(magic: &[u8], content: &[u8]) -> Vec<u8> {
    const MEMORY: &str = "memory takes what is written to it";
    let mut encoder = zstd::Encoder::new(Vec::new(), 1).expect(MEMORY);
    encoder.write_all(magic).expect(MEMORY);
    encoder.write_all(content).expect(MEMORY);
    encoder.finish().expect(MEMORY)
}

fn empty() -> DirectoryStore {
    let disk = Arc::new(InMemoryFuzzDisk::default());
    DirectoryStore::open(disk, StateStoreOptions::default()).expect("a state")
}

/// Returns valid initial inputs for the fuzzer: backups of an empty and of a filled state,
/// compressed and uncompressed.
pub fn seeds() -> Vec<Vec<u8>> {
    let filled = empty();
    let mut entries = Vec::new();
    for (index, name) in (1..).zip(["ana", "ben"]) {
        let create = Operation::Create {
            id: ObjectId::from_bytes([index; 16]),
            kind: ObjectKind::User,
            edits: vec![
                AttributeEdit::username(&Username::parse(name).expect("a login name")),
                AttributeEdit::full_name(&FullName::parse("Some One").expect("a real name")),
            ],
            verifier: None,
            members: Vec::new(),
        };
        let index = u64::from(index);
        let create = encode_command(&command(index, create));
        let created =
            filled.write(|state| state.command(RaftLogPosition { term: 1, index }, &create));
        created.expect("a valid command");
        entries.push((
            RaftLogPosition { term: 1, index },
            LogPayload::Command(create.into()),
        ));
    }
    let applied = AppliedEntries {
        entries,
        is_complete: true,
        sum: None,
        history: None,
        secrets: Vec::new(),
    };
    let segment = Segment::new(String::new(), applied, None).encode_to_vec();
    let names = [
        Backup::new(Time(0), 2, "quorid-0199e0f2.2-").name,
        SegmentName::format("", 1, 2, Time(0)),
    ];
    let of_each = [empty(), filled].into_iter().flat_map(|state| {
        let content = content_of(&state);
        let file = compressed(MAGIC, &content);
        [
            [&[WITHIN], &content[..]].concat(),
            [&[0], &file[..]].concat(),
        ]
    });
    of_each
        .chain([[&[SEGMENT], &segment[..]].concat()])
        .chain(names.map(|name| [&[0], name.as_bytes()].concat()))
        .collect()
}

fn content_of(state: &DirectoryStore) -> Vec<u8> {
    let mut reader = state.snapshot().expect("a snapshot");
    let mut parts = vec![Part::Head(BackupHead {
        format_version: ROW_FORMATS.newest,
        revision: reader.position().applied.map_or(0, |at| at.index),
        level: FeatureLevel::SUPPORTED.0,
        ..BackupHead::default()
    })];
    while let Some(chunk) = reader.next_chunk().expect("a chunk") {
        parts.push(Part::Rows(rows_of(chunk)));
    }
    let SnapshotTotals { rows, crc32 } = reader.totals();
    parts.push(Part::Tail(BackupTail { rows, crc32 }));
    let parts = parts.into_iter().map(|part| {
        let part = BackupPart { part: Some(part) }.encode_to_vec();
        let length = u32::try_from(part.len()).expect("a small part");
        [&length.to_be_bytes()[..], &part].concat()
    });
    parts.collect::<Vec<_>>().concat()
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("backups", check, seeds);
}

//! Tests with complete, truncated, damaged, forged and malicious backup files.

use std::{
    io::{self, Read, Write as _},
    sync::Arc,
};

use age::secrecy::ExposeSecret as _;
use quorid_admin::site::backup_stream::rows_of;
use quorid_api::proto::{BackupHead, BackupPart, BackupSecret, BackupTail, backup_part::Part};
use quorid_directory::{
    AttributeEdit, ClientAddress, Command, CommonName, FeatureLevel, FullName, ObjectId,
    ObjectKind, Operation, Principal, RequestId, Revision, StoredHash, Time, Username,
};
use quorid_net::named_server::NamedServer;
use quorid_state::{DirectoryStore, encode_command};
use quorid_storage::{
    DataDirectory, Disk as _, ROW_FORMATS, RaftLogPosition, SnapshotChunk, SnapshotTotals,
    SnapshotTotalsBuilder, StateStoreOptions,
};
use tempfile::TempDir;

use super::*;
use crate::{recover::recover, restore::restore};

/// Creates a directory state with this number of accounts.
pub(crate) fn filled(folder: &TempDir, accounts: u64) -> DirectoryStore {
    let disk = DataDirectory::open(&folder.path().join("data")).expect("a data directory");
    let state =
        DirectoryStore::open(Arc::new(disk), StateStoreOptions::default()).expect("a state");
    for number in 1..=accounts {
        let at = RaftLogPosition {
            term: 1,
            index: number,
        };
        let reply = state.write(|changes| changes.command(at, &creation(number)));
        assert!(reply.expect("written").outcome.result.is_ok(), "{number}");
    }
    state
}

/// The time of a [`creation`]: a second after the one before.
pub(crate) fn time_of(number: u64) -> Time {
    Time(1_800_000_000_000 + number * 1000)
}

/// The encoded command that creates the account with this number.
pub(crate) fn creation(number: u64) -> Vec<u8> {
    let username = Username::parse(&format!("name{number}")).expect("valid");
    encode_command(&Command {
        request: RequestId::new(Revision(0), number),
        time: time_of(number),
        client: ClientAddress::parse("192.0.2.1:40000").expect("valid"),
        principal: Principal::Admin(CommonName::from_certificate("olga")),
        operation: Operation::Create {
            id: ObjectId::new(uuid::Uuid::from_u128(number.into())),
            kind: ObjectKind::User,
            edits: vec![
                AttributeEdit::username(&username),
                AttributeEdit::full_name(&FullName::parse("Some One").expect("valid")),
            ],
            verifier: Some(StoredHash::parse("$argon2id$v=19$x$y").expect("valid")),
            members: Vec::new(),
        },
    })
}

fn part(part: Part) -> BackupPart {
    BackupPart { part: Some(part) }
}

/// Creates all parts of a backup of this directory state.
pub(crate) fn parts_of(state: &DirectoryStore) -> Vec<BackupPart> {
    let mut reader = state.snapshot().expect("a snapshot");
    let mut parts = vec![part(Part::Head(BackupHead {
        format_version: ROW_FORMATS.newest,
        revision: reader.position().applied.map_or(0, |at| at.index),
        level: FeatureLevel::SUPPORTED.0,
        ..BackupHead::default()
    }))];
    while let Some(chunk) = reader.next_chunk().expect("a chunk") {
        parts.push(part(Part::Rows(rows_of(chunk))));
    }
    let SnapshotTotals { rows, crc32 } = reader.totals();
    parts.push(part(Part::Tail(BackupTail { rows, crc32 })));
    parts
}

pub(crate) fn written(
    parts: &[BackupPart],
    recipients: &[BackupPublicKey],
) -> (Vec<u8>, BackupDecryptionKeys) {
    let (mut writer, keys) = BackupWriter::new(Vec::new(), recipients).expect("begun");
    for part in parts {
        writer.write(part).expect("written");
    }
    (writer.finish().expect("finished"), keys)
}

fn refused(file: &[u8]) -> BackupFileError {
    check(file, &BackupDecryptionKeys::default()).expect_err("refused")
}

#[test]
fn a_backup_has_the_digest_of_its_state() {
    let folder = TempDir::new().expect("a folder");
    let state = filled(&folder, 300);
    let (file, _) = written(&parts_of(&state), &[]);
    let checked = check(&*file, &BackupDecryptionKeys::default()).expect("whole");
    let view = state.read().expect("a view");
    assert_eq!(checked.digest, view.digest_text().expect("a digest"));
    assert_eq!(checked.head.revision, 300);
    assert!(checked.bytes > 300 * 100, "{checked:?}");
}

#[test]
fn an_encrypted_backup_can_be_read_by_its_recipients_and_for_the_verification() {
    let folder = TempDir::new().expect("a folder");
    let parts = parts_of(&filled(&folder, 3));
    #[allow(deprecated, reason = "people have such keys")]
    let classic = age::x25519::Identity::generate();
    let newer = age::pq::Identity::generate();
    for (public, secret) in [
        (classic.to_public().to_string(), classic.to_string()),
        (newer.to_public().to_string(), newer.to_string()),
    ] {
        let recipient: BackupPublicKey = public.parse().expect("a recipient");
        assert_eq!(recipient.to_string(), public);
        let (file, own) = written(&parts, &[recipient]);
        assert!(file.starts_with(b"age-encryption.org/v1\n"));
        check(&*file, &own).expect("whole");
        assert!(matches!(refused(&file), BackupFileError::Encrypted));
        let (_, of_another) = written(
            &parts,
            &[
                "age1lvyvwawkr0mcnnnncaghunadrqkmuf9e6507x9y920xxpp866cnql7dp2z"
                    .parse()
                    .expect("a recipient"),
            ],
        );
        let error = check(&*file, &of_another).expect_err("for others");
        assert!(matches!(error, BackupFileError::OtherKeys), "{error}");

        let path = folder.path().join("key");
        std::fs::write(
            &path,
            format!("# made by a test\n{}\n", secret.expose_secret()),
        )
        .expect("written");
        let mut keys = BackupDecryptionKeys::default();
        keys.add_file(&path).expect("a key");
        check(&*file, &keys).expect("whole");
        // Truncates the backup file at many positions, including the boundary between two age
        // chunks.
        for length in (0..file.len()).step_by(file.len() / 40 + 1) {
            let error = check(&file[..length], &keys).expect_err("cut off");
            assert!(
                !matches!(error, BackupFileError::Io(_)),
                "{length}: {error}"
            );
        }
    }
    let secret = "AGE-SECRET-KEY-1GQ9778VQXMMJVE8SK7J6VT8UJ4HDQAJUVSFCWCM02D8GEWQ72PVQ2Y5J33";
    let error = secret.parse::<BackupPublicKey>().expect_err("a secret");
    assert!(!error.to_string().contains("GQ9778"), "{error}");
}

#[test]
fn only_an_encrypted_backup_contains_the_cluster_secret() {
    let folder = TempDir::new().expect("a folder");
    let mut parts = parts_of(&filled(&folder, 3));
    let Some(Part::Head(head)) = &mut parts[0].part else {
        panic!("the head is the first part");
    };
    let secret = [7; 32];
    head.cluster_secret = Some(BackupSecret {
        value: secret.into(),
    });
    let shown = format!("{head:?}");
    assert!(shown.contains("BackupSecret(..)"), "{shown}");

    let recipient = age::pq::Identity::generate().to_public().to_string();
    let recipient: BackupPublicKey = recipient.parse().expect("a recipient");
    for (recipients, expected) in [(vec![recipient], Some(secret)), (Vec::new(), None)] {
        let (file, keys) = written(&parts, &recipients);
        let found = check(&*file, &keys).expect("whole");
        assert_eq!(found.cluster_secret(), expected);
        let path = folder.path().join("backup");
        std::fs::write(&path, file).expect("written");
        let data = folder
            .path()
            .join("restored")
            .join(recipients.len().to_string());
        restore(&path, &keys, &data, server(), &Default::default()).expect("restored");
        let secrets = || {
            let directory = DataDirectory::open(&data).expect("a data directory");
            directory.cluster_secrets().expect("read")
        };
        assert_eq!(secrets(), expected.into_iter().collect::<Vec<_>>());
        // `quorid recover` rewrites the data directory, but must keep the cluster secrets.
        recover(&data, false, Time(0)).expect("recovered");
        assert_eq!(secrets(), expected.into_iter().collect::<Vec<_>>());
    }
}

fn server() -> NamedServer {
    NamedServer {
        name: "s1".to_owned(),
        client_address: "s1:7400".to_owned(),
        peer_address: "s1:7401".to_owned(),
    }
}

#[test]
fn a_truncated_backup_is_refused() {
    let folder = TempDir::new().expect("a folder");
    let (file, _) = written(&parts_of(&filled(&folder, 100)), &[]);
    for length in (0..file.len()).step_by(7).chain([file.len() - 1]) {
        let error = refused(&file[..length]);
        let expected = match length {
            0..4 => matches!(error, BackupFileError::Foreign),
            _ => matches!(error, BackupFileError::Truncated),
        };
        assert!(expected, "{length} of {}: {error}", file.len());
    }
    let longer = [&file[..], b"x"].concat();
    assert!(matches!(refused(&longer), BackupFileError::Damaged(_)));
}

#[test]
fn a_flipped_bit_is_detected() {
    let folder = TempDir::new().expect("a folder");
    let (file, _) = written(&parts_of(&filled(&folder, 100)), &[]);
    for at in (0..file.len()).step_by(11) {
        let mut flipped = file.clone();
        flipped[at] ^= 1 << (at % 8);
        // A changed bit in the zstd header may have no effect, for example in the window size. Then
        // the content of the backup must be unchanged.
        if let Ok(checked) = check(&*flipped, &BackupDecryptionKeys::default()) {
            assert_eq!(
                Some(checked),
                check(&*file, &BackupDecryptionKeys::default()).ok(),
                "{at}"
            );
            assert!(at < 16, "byte {at}");
        }
    }
}

#[test]
fn parts_that_are_swapped_missing_or_of_another_backup_are_refused() {
    let folder = TempDir::new().expect("a folder");
    let good = parts_of(&filled(&folder, 100));
    let last = good.len() - 1;
    let without = |at: usize| {
        let mut parts = good.clone();
        parts.remove(at);
        parts
    };
    let mut swapped = good.clone();
    swapped.swap(1, 2);
    let twice = [&good[..2], &good[1..]].concat();
    let other = TempDir::new().expect("a folder");
    let other = parts_of(&filled(&other, 101));
    let mixed = [&good[..last], &other[last..]].concat();
    // Rows of a backup that have valid checksums, but a content that no server writes.
    let mut forged = good.clone();
    let mut totals = SnapshotTotalsBuilder::default();
    for part in &mut forged {
        if let Some(Part::Rows(rows)) = &mut part.part {
            if rows.table > 1 {
                let bytes = rows.values[0].iter().map(|byte| byte ^ 1);
                rows.values[0] = bytes.collect::<Vec<u8>>().into();
            }
            let chunk = SnapshotChunk::new(rows.table, rows.keys.clone(), rows.values.clone());
            totals.add(&chunk);
            *rows = rows_of(chunk);
        }
    }
    let SnapshotTotals { rows, crc32 } = totals.get();
    forged[last] = part(Part::Tail(BackupTail { rows, crc32 }));
    for (what, parts) in [
        ("no head", without(0)),
        ("rows missing", without(2)),
        ("no tail", without(last)),
        ("swapped", swapped),
        ("twice", twice),
        ("mixed", mixed),
        ("forged", forged),
    ] {
        let error = refused(&written(&parts, &[]).0);
        let expected = matches!(
            error,
            BackupFileError::Damaged(_) | BackupFileError::Truncated
        );
        assert!(expected, "{what}: {error}");
    }
}

#[test]
fn other_versions_and_other_files_are_told_apart() {
    let head = |format_version, level| {
        let head = BackupHead {
            format_version,
            level,
            ..BackupHead::default()
        };
        refused(&written(&[part(Part::Head(head))], &[]).0)
    };
    let error = head(ROW_FORMATS.newest + 1, 1);
    assert!(matches!(error, BackupFileError::Format { .. }), "{error}");
    let error = head(ROW_FORMATS.newest, FeatureLevel::SUPPORTED.0 + 1);
    assert!(matches!(error, BackupFileError::Level { .. }), "{error}");
    let text = zstd::encode_all(&b"some text that is long enough"[..], 1).expect("compressed");
    for other in [&text[..], b"login_name,real_name\n", b""] {
        let error = refused(other);
        assert!(matches!(error, BackupFileError::Foreign), "{error}");
    }
}

/// Large lengths and highly compressed content must be refused before they use memory or time.
#[test]
fn malicious_lengths_and_compression_are_refused_early() {
    let compressed = |content: &mut dyn Read| {
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).expect("begun");
        encoder.write_all(MAGIC).expect("written");
        io::copy(content, &mut encoder).expect("written");
        encoder.finish().expect("finished")
    };
    // An endless sequence of empty backup parts: each length of four zero bytes is one part.
    let zeros = compressed(&mut io::repeat(0).take(1 << 24));
    assert!(zeros.len() < 1 << 12, "{} bytes", zeros.len());
    assert!(matches!(refused(&zeros), BackupFileError::Damaged(_)));
    // A backup part that claims a length of 4 GiB.
    let long = compressed(&mut io::repeat(0xff).take(1 << 20));
    let error = refused(&long);
    assert!(
        error.to_string().contains("a part of 4294967295 bytes"),
        "{error}"
    );
    // A backup part that claims the maximum length and has no content.
    let length = PART_BYTES_MAX.to_be_bytes();
    assert!(matches!(
        refused(&compressed(&mut &length[..])),
        BackupFileError::Truncated
    ));
    // A zstd window for which the decompressor would need 128 MiB.
    let mut wide = zstd::Encoder::new(Vec::new(), 1).expect("begun");
    wide.window_log(27).expect("set");
    wide.write_all(MAGIC).expect("written");
    io::copy(&mut io::repeat(1).take(1 << 20), &mut wide).expect("written");
    let error = refused(&wide.finish().expect("finished"));
    assert!(matches!(error, BackupFileError::Damaged(_)), "{error}");
}

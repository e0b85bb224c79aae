//! Cuts the power at every sync of each operation that writes a data directory.
//!
//! After a cut, the directory must open with its content from before or after the operation. Once
//! the operation has returned, only the latter is allowed.

use std::{
    fs::{self, File},
    path::Path,
    sync::Arc,
};

use anyhow::{Context as _, Result, ensure};
use quorid_api::proto::{BackupHead, BackupPart, BackupRows, BackupTail, backup_part::Part};
use quorid_directory::{FeatureLevel, Time};
use quorid_history::{chance::SeededRandomGenerator, report::TestRunReport};
use quorid_net::named_server::NamedServer;
use quorid_server::{
    backup::{BackupDecryptionKeys, BackupWriter},
    first_server::begin_cluster,
    recover::recover,
    restore::restore,
};
use quorid_state::DirectoryStore;
use quorid_storage::{
    DataDirectory, Disk as _, LogOptions, ROW_FORMATS, RaftLogPosition, RaftLogSummary,
    ServerIdentity, SnapshotTotals, StateStore, StateStoreOptions,
};

use super::{
    commands::RandomRaftLogEntryGenerator,
    crash_images::{Image, record},
    log_folder::scratch_directory,
    machine::apply,
};

/// Path of the data directory in the recorded tree. Its parent does not exist at first either.
const DATA: &str = "lib/data";
/// Number of log entries in a checkpoint.
const ENTRIES: u64 = 40;

/// The content of a data directory after a start.
#[derive(Debug, PartialEq)]
struct Content {
    identity: Option<ServerIdentity>,
    secrets: Vec<[u8; 32]>,
    log: RaftLogSummary,
    applied: Option<RaftLogPosition>,
    digest: String,
    /// Which of the parts that a replacement must preserve are there.
    replaced: [bool; 3],
}

/// Takes a data directory through its life. Returns the first violation as an error.
pub(super) fn run(seed: u64, report: &mut TestRunReport) -> Result<()> {
    let root = scratch_directory()?;
    let data = root.path().join(DATA);
    let mut check = |name: &str, operation: &dyn Fn() -> Result<()>| {
        let chance = SeededRandomGenerator::new(seed, name);
        let syncs = cut_each_sync(root.path(), chance, operation).context(name.to_owned())?;
        report.add(&format!("syncs cut: {name}"), syncs as u64);
        anyhow::Ok(())
    };
    let open = || DataDirectory::open(&data).map(Arc::new);
    let open_state = |compact_below_free_bytes| {
        let options = StateStoreOptions {
            compact_below_free_bytes,
            ..StateStoreOptions::default()
        };
        anyhow::Ok(DirectoryStore::open(open()?, options)?)
    };

    check("init", &|| Ok(begin_cluster(&data, "s1").map(drop)?))?;
    check("first start", &|| {
        open()?.open_log(&LogOptions::default())?;
        open_state(0).map(drop)
    })?;
    let mut commands =
        RandomRaftLogEntryGenerator::new(SeededRandomGenerator::new(seed, "commands"));
    for first in [0, ENTRIES] {
        let entries: Vec<_> = (first..first + ENTRIES)
            .map(|index| (RaftLogPosition { term: 1, index }, commands.payload(index)))
            .collect();
        check("start, checkpoint and shutdown", &|| {
            let state = open_state(0)?;
            apply(&state, &entries)?;
            Ok(state.checkpoint().map(drop)?)
        })?;
    }
    check("compaction", &|| {
        let before = open()?.state_bytes();
        ensure!(
            open_state(u64::MAX)?.disk_bytes() < before,
            "the file has not shrunk"
        );
        Ok(())
    })?;

    let backups = scratch_directory()?;
    let backup = backups.path().join("backup");
    write_backup(&open_state(0)?, &backup)?;
    check("state set aside", &|| {
        Ok(StateStore::rename_damaged_state(&*open()?)?)
    })?;
    fs::remove_dir_all(&data)?;
    check("restore", &|| {
        let server = NamedServer {
            name: "s1".to_owned(),
            peer_address: "s1.test:7500".to_owned(),
            client_address: "s1.test:7400".to_owned(),
        };
        restore(
            &backup,
            &BackupDecryptionKeys::default(),
            &data,
            server,
            &Default::default(),
        )?;
        Ok(())
    })?;
    check("identity", &|| {
        let directory = open()?;
        let mut identity = directory.identity()?.context("no identity")?;
        identity.starts += 1;
        Ok(directory.save_identity(&identity)?)
    })?;
    let save_secret = |byte| Ok(open()?.save_cluster_secrets(&[[byte; 32]])?);
    check("secrets", &|| save_secret(1))?;
    check("secrets", &|| save_secret(2))?;
    fs::write(data.join("cluster-secrets"), "damaged")?;
    check("secrets", &|| save_secret(3))?;
    check("recover", &|| Ok(recover(&data, false, Time(0)).map(drop)?))?;
    check("state set aside", &|| {
        Ok(StateStore::rename_differing_state(&*open()?).map(drop)?)
    })
}

/// Returns the number of syncs of the operation.
fn cut_each_sync(
    root: &Path,
    chance: SeededRandomGenerator,
    operation: &dyn Fn() -> Result<()>,
) -> Result<usize> {
    let recording = record(root, chance, operation)?;
    let before = start_from(&recording.before)?;
    let after = start_from(&recording.after)?;
    for (sync, images) in (1..).zip(&recording.cuts) {
        for image in images {
            let found = start_from(image).with_context(|| format!("cut at sync {sync}"))?;
            ensure!(
                found == before || found == after,
                "a cut at sync {sync} leaves {found:?}"
            );
        }
    }
    let found = start_from(&recording.durable).context("cut after the end")?;
    ensure!(found == after, "a cut after the end leaves {found:?}");
    Ok(recording.cuts.len())
}

/// Opens a data directory as a server does, and reads all rows.
fn start_from(image: &Image) -> Result<Content> {
    let root = scratch_directory()?;
    image.unpack(root.path())?;
    let data = root.path().join(DATA);
    let directory = Arc::new(DataDirectory::open(&data)?);
    let log = directory.open_log(&LogOptions::default())?.state();
    let state = DirectoryStore::open(directory.clone(), StateStoreOptions::default())?;
    Ok(Content {
        identity: directory.identity()?,
        // A server treats a damaged file like a missing one.
        secrets: directory.cluster_secrets().unwrap_or_default(),
        log,
        applied: state.durable().applied,
        digest: state.read()?.digest_text()?,
        replaced: ["log", "state.redb", "identity.json"]
            .map(|name| data.join("replaced").join(name).exists()),
    })
}

fn write_backup(state: &DirectoryStore, path: &Path) -> Result<()> {
    let mut reader = state.snapshot()?;
    let (mut writer, _) = BackupWriter::new(File::create(path)?, &[])?;
    let mut write = |part| writer.write(&BackupPart { part: Some(part) });
    write(Part::Head(BackupHead {
        format_version: ROW_FORMATS.newest,
        revision: reader.position().applied.map_or(0, |at| at.index),
        level: FeatureLevel::SUPPORTED.0,
        ..BackupHead::default()
    }))?;
    while let Some(chunk) = reader.next_chunk()? {
        write(Part::Rows(BackupRows {
            table: chunk.table,
            keys: chunk.keys,
            values: chunk.values,
            crc32: chunk.crc32,
        }))?;
    }
    let SnapshotTotals { rows, crc32 } = reader.totals();
    write(Part::Tail(BackupTail { rows, crc32 }))?;
    writer.finish()?;
    Ok(())
}

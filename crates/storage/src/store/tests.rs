use std::future::Future as _;

use tempfile::TempDir;

use super::*;
use crate::{
    DataDirectory, RaftLogPosition, StateTable, TableDigestCoverage, TableKeyValueTypes,
    rows::StateTableReader as _,
};

pub(crate) const SINGLE: StateTable = StateTable {
    number: 1,
    name: "single_values",
    shape: TableKeyValueTypes::TextToBytes,
    is_scattered: false,
    digested: TableDigestCoverage::Numbers {
        always: &[],
        once_set: &[],
    },
    check_row: |_, _, _| Ok(()),
    check_whole: |_| Ok(()),
};
pub(crate) const ROWS: StateTable = StateTable {
    number: 2,
    name: "rows",
    shape: TableKeyValueTypes::BytesToBytes,
    digested: TableDigestCoverage::Rows,
    ..SINGLE
};
const TABLES: StateTableDefinitions = &[&SINGLE, &ROWS];

fn open(folder: &TempDir) -> StateStore {
    open_with(folder, StateStoreOptions::default())
}

fn open_with(folder: &TempDir, options: StateStoreOptions) -> StateStore {
    let disk = DataDirectory::open(&folder.path().join("data")).expect("a data directory");
    StateStore::open(Arc::new(disk), TABLES, options).expect("a state")
}

fn put(store: &StateStore, index: u64) {
    store
        .write(|batch| {
            batch.insert(&ROWS, &index.to_be_bytes(), b"row")?;
            batch.record_applied(RaftLogPosition { term: 1, index });
            Ok(())
        })
        .expect("written");
}

fn fail(store: &StateStore) -> Fault {
    let failed = store.write(|batch| {
        batch.insert(&ROWS, b"never", b"row")?;
        Err::<(), _>(Fault::new("testing", "it fails"))
    });
    failed.expect_err("a fault")
}

/// Log index of the state and number of its rows, as a reader sees them.
fn seen(store: &StateStore) -> (u64, u64) {
    let view = store.view().expect("a view");
    let mut rows = 0;
    let counted = view.scan(&ROWS, None, |_, _| {
        rows += 1;
        Ok(true)
    });
    counted.expect("counted");
    let applied = view.applied().expect("a position");
    (applied.map_or(0, |at| at.index), rows)
}

#[test]
fn a_reader_sees_all_earlier_batches() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    let before = store.view().expect("a view");
    // Write more batches than fit into one transaction.
    let many = u64::from(OPEN_BATCHES_MAX) + 10;
    (1..=many).for_each(|index| put(&store, index));
    assert_eq!(seen(&store), (many, many));
    assert_eq!(before.applied().expect("a position"), None);
    for index in many + 1..many + 10 {
        put(&store, index);
        assert_eq!(seen(&store), (index, index));
    }
}

#[test]
fn a_checkpoint_includes_batches_that_were_never_read() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    (1..=5).for_each(|index| put(&store, index));
    let durable = store.checkpoint().expect("a checkpoint");
    assert_eq!(durable.applied.map(|at| at.index), Some(5));
    (6..=7).for_each(|index| put(&store, index));
    assert_eq!(seen(&store), (7, 7));
    (8..=9).for_each(|index| put(&store, index));
    drop(store);
    let (applied, rows) = seen(&open(&folder));
    assert!(applied >= 5 && applied == rows, "{rows} rows at {applied}");
}

#[test]
fn a_failed_batch_changes_nothing() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    put(&store, 1);
    assert_eq!(seen(&store), (1, 1));
    assert_eq!(fail(&store).to_string(), "testing: it fails");
    assert_eq!(seen(&store), (1, 1));
    put(&store, 2);
    assert_eq!(seen(&store), (2, 2));
}

/// A failed batch also rolls back earlier batches in its transaction. These were already
/// acknowledged, so reads must fail instead of showing an older state.
#[test]
fn after_a_failed_batch_lost_earlier_ones_nothing_can_be_read() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    put(&store, 1);
    store.checkpoint().expect("a checkpoint");
    (2..=3).for_each(|index| put(&store, index));
    assert_eq!(fail(&store).to_string(), "testing: it fails");
    for result in [
        store.view().map(drop),
        store.write(|_| Ok(())),
        store.checkpoint().map(drop),
        store.snapshot().map(drop),
    ] {
        let fault = result.expect_err("a fault").to_string();
        assert!(fault.contains("changes were lost"), "{fault}");
        assert!(fault.contains("testing: it fails"), "{fault}");
    }
    drop(store);
    assert_eq!(seen(&open(&folder)), (1, 1));
}

/// Whether the store has reported damage in the state.
fn is_damaged(store: &StateStore) -> bool {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    std::pin::pin!(store.damaged())
        .poll(&mut context)
        .is_ready()
}

#[test]
fn damage_in_another_file_is_not_reported_for_the_state() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    put(&store, 1);
    let snapshot = || {
        let mut reader = store.snapshot().expect("a snapshot");
        let mut loader = store.loader().expect("a loader");
        while let Some(chunk) = reader.next_chunk().expect("read") {
            loader.add(&chunk).expect("added");
        }
        (loader, reader.totals())
    };
    let (loader, totals) = snapshot();
    let before = store.database();
    loader
        .database
        .damage
        .report("while it is received".to_owned());
    assert!(!is_damaged(&store));
    store
        .install(loader.finish(totals).expect("whole"))
        .expect("installed");
    before.damage.report("once it was replaced".to_owned());
    assert!(!is_damaged(&store));
    store.database().damage.report("of the state".to_owned());
    assert!(is_damaged(&store));
}

#[test]
fn a_reader_outlasts_the_installation_of_a_snapshot() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    put(&store, 1);
    store.checkpoint().expect("a checkpoint");
    drop(store);
    // Nothing is cached now, so the reader needs the file.
    let store = open(&folder);
    let mut reader = store.snapshot().expect("a snapshot");
    let empty = store.loader().expect("a loader");
    let empty = empty.finish(SnapshotTotals::default()).expect("whole");
    store.install(empty).expect("installed");
    while reader.next_chunk().expect("the old state").is_some() {}
    assert!(reader.totals().rows > 0);

    assert_eq!(store.replaced.lock().len(), 1);
    drop(reader);
    store.checkpoint().expect("a checkpoint");
    assert_eq!(store.replaced.lock().len(), 0);
}

#[test]
fn opening_the_state_on_a_nearly_full_disk_returns_unused_space() {
    const ROWS_MADE: u64 = 2000;
    const KEPT: u64 = 10;
    let folder = TempDir::new().expect("folder");
    let changed = |store: &StateStore, index, change: &dyn Fn(&mut TableWriteBatch<'_>, u64)| {
        let written = store.write(|batch| {
            (KEPT..ROWS_MADE).for_each(|row| change(batch, row));
            batch.record_applied(RaftLogPosition { term: 1, index });
            Ok(())
        });
        written.expect("written");
        store.checkpoint().expect("a checkpoint");
    };
    let store = open(&folder);
    (1..=KEPT).for_each(|index| put(&store, index));
    changed(&store, KEPT + 1, &|batch, row| {
        let key = (row + 1000).to_be_bytes();
        batch.insert(&ROWS, &key, &[7; 1000]).expect("inserted");
    });
    changed(&store, KEPT + 2, &|batch, row| {
        let key = (row + 1000).to_be_bytes();
        batch.remove(&ROWS, &key).expect("removed");
    });
    let (full, before) = (store.disk_bytes(), seen(&store));
    drop(store);

    let store = open(&folder);
    // `redb` itself may cut free pages off the end of the file.
    assert!(store.disk_bytes() > full / 4 * 3, "there is space enough");
    drop(store);
    let options = StateStoreOptions {
        compact_below_free_bytes: u64::MAX,
        ..StateStoreOptions::default()
    };
    let store = open_with(&folder, options);
    assert!(store.disk_bytes() < full / 4, "{full} bytes before");
    assert_eq!(seen(&store), before);
    put(&store, KEPT + 3);
    assert_eq!(seen(&store), (KEPT + 3, KEPT + 1));
}

#[test]
fn batches_are_written_and_read_while_a_checkpoint_waits_for_the_disk() {
    let folder = TempDir::new().expect("folder");
    let store = open(&folder);
    let file = || std::fs::read(folder.path().join("data").join(STATE)).expect("the file");
    put(&store, 1);
    let before = file();
    let pending = store.begin_checkpoint().expect("begun");
    put(&store, 2);
    assert_eq!(seen(&store), (2, 2));
    assert!(file() == before && store.durable().applied.is_none());
    store.finish_checkpoint(pending).expect("finished");
    assert_eq!(store.durable().applied.map(|at| at.index), Some(1));
    assert!(file() != before);
}

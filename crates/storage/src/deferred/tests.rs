use std::{collections::BTreeMap, sync::Arc};

use redb::ReadableDatabase as _;
use tempfile::TempDir;

use super::*;
use crate::{
    DataDirectory, StateReadView, StateStore, StateStoreOptions, StateTable, StateTableDefinitions,
    StateTableReader,
    store::tests::{ROWS, SINGLE},
};

const NAMES: StateTable = StateTable {
    is_scattered: true,
    ..ROWS
};
const OTHERS: StateTable = StateTable {
    number: 3,
    name: "others",
    ..NAMES
};
const TABLES: StateTableDefinitions = &[&SINGLE, &NAMES, &OTHERS];
const CACHE_BYTES: usize = 16 * LEAF_BYTES;

type Model = BTreeMap<(u32, Vec<u8>), Vec<u8>>;

fn open(folder: &TempDir) -> StateStore {
    let disk = DataDirectory::open(&folder.path().join("data")).unwrap();
    let options = StateStoreOptions {
        cache_bytes: CACHE_BYTES,
        ..StateStoreOptions::default()
    };
    StateStore::open(Arc::new(disk), TABLES, options).unwrap()
}

/// A number below `bound` that depends only on the calls before.
fn draw(seed: &mut u64, bound: u64) -> u64 {
    *seed = twox_hash::XxHash3_128::oneshot(&seed.to_be_bytes()) as u64;
    *seed % bound
}

/// Inserts, replaces and removes some rows, with keys from empty to too long for deferring.
fn change(store: &StateStore, model: &mut Model, seed: &mut u64, defers: bool) {
    let written = store.write(|batch| {
        if defers {
            batch.allow_deferring();
        }
        for _ in 0..draw(seed, 40) {
            let table = TABLES[1 + draw(seed, 2) as usize];
            let number = draw(seed, 3000) as usize;
            let repeats = if number.is_multiple_of(20) {
                number / 10
            } else {
                1
            };
            let key = number.to_string().repeat(repeats).into_bytes();
            if draw(seed, 3) == 0 {
                batch.remove(table, &key)?;
                model.remove(&(table.number, key));
            } else {
                let value = vec![*seed as u8; draw(seed, 30) as usize];
                batch.insert(table, &key, &value)?;
                assert_eq!(
                    batch.get(table, &key, |bytes| Ok(bytes.to_vec()))?.unwrap(),
                    value
                );
                model.insert((table.number, key), value);
            }
        }
        Ok(())
    });
    written.unwrap();
}

fn assert_shows(view: &StateReadView, model: &Model) {
    assert_reads(view, model);
    // This compares the rows with their stored checksum.
    view.digest().unwrap();
}

fn assert_reads(view: &impl StateTableReader, model: &Model) {
    for table in &TABLES[1..] {
        let all = model.iter().filter(|(key, _)| key.0 == table.number);
        let all: Vec<_> = all
            .map(|(key, value)| (key.1.clone(), value.clone()))
            .collect();
        let scan = |after: Option<&[u8]>, limit: usize| {
            let mut rows = Vec::new();
            let scanned = view.scan(table, after, |key, value| {
                rows.push((key.to_vec(), value.to_vec()));
                Ok(rows.len() < limit)
            });
            scanned.unwrap();
            rows
        };
        assert_eq!(scan(None, usize::MAX), all);
        assert_eq!(view.count(table).unwrap(), all.len() as u64);
        for rows in all.windows(4).step_by(37) {
            assert_eq!(scan(Some(&rows[0].0), 3), rows[1..]);
        }
        for (key, value) in &all {
            assert_eq!(
                view.get(table, key, |found| Ok(found == value)).unwrap(),
                Some(true)
            );
        }
    }
}

fn assert_batch_reads(store: &StateStore, model: &Model) {
    let read = store.write(|batch| {
        assert_reads(batch, model);
        Ok(())
    });
    read.unwrap();
}

#[test]
fn deferred_rows_read_like_stored_ones_also_in_old_views_and_after_restarts() {
    let (folder, mut model, mut seed) = (TempDir::new().unwrap(), Model::new(), 1);
    let mut store = open(&folder);
    let mut restarts_with_deferred_rows = 0;
    for round in 0..60 {
        let old = (store.view().unwrap(), model.clone());
        for _ in 0..draw(&mut seed, 20) {
            change(&store, &mut model, &mut seed, round % 10 != 9);
        }
        assert_batch_reads(&store, &model);
        assert_shows(&store.view().unwrap(), &model);
        assert_shows(&old.0, &old.1);
        drop(old);
        // Closing the database makes committed batches durable too.
        if round % 2 == 0 {
            store.checkpoint().unwrap();
        }
        if round % 3 == 0 {
            drop(store);
            store = open(&folder);
            let view = store.view().unwrap();
            restarts_with_deferred_rows += usize::from(!view.deferred().is_empty());
            assert_shows(&view, &model);
        }
    }
    assert!(restarts_with_deferred_rows > 15);
}

#[test]
fn a_failed_batch_leaves_the_deferred_rows_as_they_were_and_no_filter() {
    let folder = TempDir::new().unwrap();
    let store = open(&folder);
    let mut model = Model::new();
    for numbers in [0..10, 10..20] {
        insert_numbers(&store, &mut model, numbers);
        store.view().unwrap();
    }
    let failed = store.write(|batch| {
        assert!(!batch.deferred().is_empty() && batch.filter(&NAMES).is_some());
        batch.allow_deferring();
        batch.insert(&NAMES, b"never", b"row")?;
        assert!(batch.deferred().get((NAMES.number, b"never")).is_some());
        Err::<(), _>(Fault::new("testing", "it fails"))
    });
    assert!(failed.is_err());
    assert!(store.database().filters.lock().is_empty());
    store.checkpoint().unwrap();
    assert_shows(&store.view().unwrap(), &model);
}

/// Number of changes in each record of the journal after a checkpoint; `None` if there is no
/// journal.
fn records(store: &StateStore) -> Option<Vec<usize>> {
    store.checkpoint().unwrap();
    let reading = store.database().begin_read().unwrap();
    let journal = reading.open_table(JOURNAL).ok()?;
    let records = journal.iter().unwrap();
    let records = records.map(|record| decode(record.unwrap().1.value()).unwrap());
    Some(records.map(|record| record.changes.len()).collect())
}

#[test]
fn memory_and_journal_are_bounded_and_the_journal_exists_only_while_rows_are_deferred() {
    let (folder, mut model, mut seed) = (TempDir::new().unwrap(), Model::new(), 2);
    let store = open(&folder);
    (0..20).for_each(|_| change(&store, &mut model, &mut seed, false));
    assert_eq!(records(&store), None);
    for number in 0..20_000_u32 {
        let key = number.reverse_bits().to_be_bytes();
        let written = store.write(|batch| {
            batch.allow_deferring();
            batch.insert(&NAMES, &key, &[0; 40])?;
            assert!(batch.deferred().bytes() <= CACHE_BYTES / 2);
            Ok(())
        });
        written.unwrap();
        model.insert((NAMES.number, key.to_vec()), vec![0; 40]);
    }
    // Eight leaves have at most 640 rows. A checkpoint keeps only these, and joins their records.
    let joined = records(&store).unwrap();
    assert!(matches!(joined[..], [100..=640]), "{joined:?}");
    assert!(store.has_deferred_rows());
    assert!((0..10).any(|_| records(&store).is_none()));
    assert!(!store.has_deferred_rows());
    assert_shows(&store.view().unwrap(), &model);
}

#[test]
fn rows_in_a_tail_read_like_stored_ones() {
    let folder = TempDir::new().unwrap();
    let store = open(&folder);
    let mut model = Model::new();
    let mut seed = 3;
    let mut longest_tail = 0;
    for round in 0..120 {
        let written = store.write(|batch| {
            batch.allow_deferring();
            for _ in 0..draw(&mut seed, 40) {
                // Like request ids, the keys ascend only roughly.
                let key = (10 * round + draw(&mut seed, 30)).to_be_bytes().to_vec();
                if draw(&mut seed, 4) == 0 {
                    batch.remove(&NAMES, &key)?;
                    model.remove(&(NAMES.number, key));
                } else {
                    let value = vec![seed as u8; draw(&mut seed, 1000) as usize];
                    let replaced = batch.replace(&NAMES, &key, &value)?;
                    assert_eq!(replaced, model.insert((NAMES.number, key), value));
                }
            }
            longest_tail = longest_tail.max(batch.tail(&NAMES).map_or(0, |tail| tail.len()));
            Ok(())
        });
        written.unwrap();
        assert_batch_reads(&store, &model);
        if round % 40 >= 35 {
            assert_shows(&store.view().unwrap(), &model);
        }
    }
    assert!((40..130).contains(&longest_tail), "{longest_tail}");
    store.checkpoint().unwrap();
    drop(store);
    assert_shows(&open(&folder).view().unwrap(), &model);
}

/// Inserts rows with scattered keys, ten in a batch.
fn insert_numbers(store: &StateStore, model: &mut Model, numbers: std::ops::Range<u32>) {
    for numbers in numbers.collect::<Vec<_>>().chunks(10) {
        let written = store.write(|batch| {
            batch.allow_deferring();
            for number in numbers {
                let key = number.reverse_bits().to_be_bytes();
                batch.insert(&NAMES, &key, &[])?;
                model.insert((NAMES.number, key.to_vec()), Vec::new());
            }
            Ok(())
        });
        written.unwrap();
    }
}

/// Number of keys that the filter excludes, among 1,000 absent ones.
fn excluded_keys(store: &StateStore) -> usize {
    let counted = store.write(|batch| {
        let keys = (0..1000_u64).map(u64::to_be_bytes);
        let filter = batch.filter(&NAMES).unwrap();
        Ok(keys.filter(|key| filter.excludes(key)).count())
    });
    counted.unwrap()
}

#[test]
fn a_filter_hides_no_row_while_it_is_built_or_replaced() {
    let folder = TempDir::new().unwrap();
    let mut model = Model::new();
    let store = open(&folder);
    insert_numbers(&store, &mut model, 0..1500);
    store.checkpoint().unwrap();
    drop(store);

    let store = open(&folder);
    for (numbers, is_complete) in [
        (1500..1520, false),
        (1520..6000, true),
        (6000..6020, false),
        (6020..6300, true),
    ] {
        insert_numbers(&store, &mut model, numbers);
        let expected = if is_complete { 940..=1000 } else { 0..=0 };
        assert!(expected.contains(&excluded_keys(&store)));
        assert_batch_reads(&store, &model);
    }
}

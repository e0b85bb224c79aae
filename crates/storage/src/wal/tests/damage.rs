//! Tests of damage in records that were acknowledged.

use std::path::PathBuf;

use super::{super::tail::LogTail, *};

const VOTE: StoredRaftVote = StoredRaftVote {
    term: 2,
    candidate: 1,
    committed: false,
};

fn at(term: u64, index: u64) -> RaftLogPosition {
    RaftLogPosition { term, index }
}

fn open(folder: &TempDir) -> io::Result<FileBackedRaftLog> {
    let options = LogOptions {
        file_bytes: 2000,
        // Thousands of syncs would make these tests slow.
        sync_and_evict: |_| Ok(()),
        ..LogOptions::default()
    };
    FileBackedRaftLog::open(folder.path(), &options)
}

/// A closed log with `count` entries, each of a flush of its own, and what `more` adds.
fn log_with(count: u64, more: impl FnOnce(&FileBackedRaftLog)) -> TempDir {
    let folder = TempDir::new().expect("folder");
    let log = open(&folder).expect("a log");
    (0..count).for_each(|index| append(&log, index, 1));
    more(&log);
    folder
}

fn paths(folder: &TempDir) -> Vec<PathBuf> {
    let files = files::list(folder.path()).expect("listed");
    files.into_iter().map(|(_, path)| path).collect()
}

/// All records with their offsets in the log.
fn records(folder: &TempDir) -> Vec<(Range<usize>, LogRecord)> {
    let mut records = Vec::new();
    let read = reader::read_each(folder.path(), |_, bytes, record| {
        records.push((bytes.start as usize..bytes.end as usize, record.clone()));
        Ok(())
    });
    read.expect("a whole log");
    records
}

/// Flips a bit of the byte at this offset of the log.
fn flip(folder: &TempDir, offset: usize, bit: usize) {
    let files = files::list(folder.path()).expect("listed");
    let found = files.iter().rfind(|(start, _)| *start <= offset as u64);
    let (start, path) = found.expect("a file");
    let file = crate::disk::private().open(path).expect("opened");
    let (mut byte, at) = ([0], offset as u64 - start);
    file.read_exact_at(&mut byte, at).expect("read");
    file.write_all_at(&[byte[0] ^ 1 << bit], at)
        .expect("written");
}

/// Whether a start refuses the log as damaged. The reader of `quorid check` must agree, and no file
/// may change.
fn is_refused(folder: &TempDir) -> bool {
    let content = || {
        paths(folder)
            .iter()
            .map(|path| fs::read(path).expect("read"))
            .collect::<Vec<_>>()
    };
    let before = content();
    let checked = reader::read_each(folder.path(), |_, _, _| Ok(()));
    let opened = open(folder);
    assert_eq!(checked.is_err(), opened.is_err());
    opened.is_err_and(|error| error.kind() == io::ErrorKind::InvalidData) && content() == before
}

#[test]
fn every_flipped_bit_of_the_last_two_records_is_refused() {
    let endings: [fn(&FileBackedRaftLog); 7] = [
        |log| append(log, 3, 2),
        |log| append(log, 3, 1),
        |log| log.save_vote(VOTE, Box::new(drop)).expect("a vote"),
        |log| log.save_committed(at(1, 2)).expect("committed"),
        |log| log.truncate(2, Box::new(drop)).expect("truncated"),
        |log| log.purge(at(1, 0), Box::new(drop)).expect("purged"),
        // A summary only.
        |log| append(log, 3, 0),
    ];
    let (mut refused, mut like_a_power_cut) = (0, 0);
    for (n, ending) in endings.into_iter().enumerate() {
        for (has_mark, zeros) in [(true, 600), (false, 0), (false, 600)] {
            let folder = log_with(3, ending);
            let (path, records) = (&paths(&folder)[0], records(&folder));
            let [.., (first, _), (second, _)] = &records[..] else {
                panic!("too few records");
            };
            let file = crate::disk::private().open(path).expect("opened");
            file.set_len(second.end as u64 + zeros).expect("extended");
            if !has_mark {
                lose_sync_mark(path);
            }
            // The last record begins 11 bytes before the end of a sector in some of these logs.
            let head = second.start..sector(second.start).end.min(second.end);
            for bit in first.start * 8..second.end * 8 {
                flip(&folder, bit / 8, bit % 8);
                let zeroes_head = head.contains(&(bit / 8))
                    && fs::read(path).expect("read")[head.clone()]
                        .iter()
                        .all(|byte| *byte == 0);
                if zeroes_head && !has_mark {
                    // An unwritten sector gives the same bytes. Only the mark tells the two apart.
                    like_a_power_cut += 1;
                } else {
                    assert!(is_refused(&folder), "{n}, {has_mark}, {zeros}: bit {bit}");
                    refused += 1;
                }
                flip(&folder, bit / 8, bit % 8);
            }
            assert!(!is_refused(&folder));
        }
    }
    assert_eq!((refused, like_a_power_cut), (23_734, 2));
}

#[test]
fn acknowledged_records_that_are_zeroed_or_cut_off_are_refused() {
    let folder = log_with(5, |_| ());
    let path = &paths(&folder)[0];
    let whole = fs::read(path).expect("read");
    let file = crate::disk::private().open(path).expect("opened");
    for kept in (0..whole.len() as u64).rev() {
        for length in [kept, 4096] {
            file.set_len(length).expect("resized");
            assert!(is_refused(&folder), "{kept} bytes of {length}");
        }
    }
}

#[test]
fn a_log_without_any_one_of_its_files_is_refused() {
    let folder = log_with(40, |_| ());
    let aside = folder.path().join("aside");
    assert!(paths(&folder).len() > 3);
    for path in paths(&folder) {
        fs::rename(&path, &aside).expect("moved");
        assert!(is_refused(&folder), "{}", path.display());
        fs::rename(&aside, &path).expect("moved back");
    }
}

#[test]
fn a_damaged_or_outdated_sync_mark_is_harmless() {
    let folder = log_with(3, |_| ());
    let path = folder.path().join(sync_mark::NAME);
    let outdated = fs::read(&path).expect("a mark");
    append(&open(&folder).expect("a log"), 3, 2);
    for mark in [outdated, vec![0xff; 100], Vec::new()] {
        fs::write(&path, mark).expect("written");
        assert_eq!(open(&folder).expect("a log").state().last, Some(at(1, 4)));
    }
}

#[test]
fn torn_bytes_are_kept_in_a_file() {
    let folder = log_with(3, |_| ());
    let path = &paths(&folder)[0];
    let whole = fs::read(path).expect("read");
    let (position, payload) = entries(3, 1).remove(0);
    let mut record = Vec::new();
    let encoded = LogRecord::Entry(position, payload).encode(&mut record);
    encoded.expect("encoded");
    for torn in [&record[..50], &record[..60]] {
        fs::write(path, [&whole, torn, &[0; 1000]].concat()).expect("written");
        assert_eq!(open(&folder).expect("a log").state().last, Some(at(1, 2)));
    }
    let files = fs::read_dir(folder.path()).expect("listed").flatten();
    let mut kept: Vec<_> = files
        .filter(|file| file.file_name().to_string_lossy().starts_with("cut-"))
        .map(|file| fs::read(file.path()).expect("read"))
        .collect();
    kept.sort();
    assert_eq!(kept, [&record[..50], &record[..60]]);
}

#[test]
fn only_a_damaged_entry_after_the_checkpoint_shortens_the_tail() {
    let folder = log_with(30, |log| log.save_committed(at(1, 29)).expect("committed"));
    for (bytes, record) in records(&folder) {
        for offset in [bytes.start + 3, bytes.start + 23, bytes.end - 1] {
            let offset = offset.min(bytes.end - 1);
            flip(&folder, offset, 2);
            for checkpoint in [19, 29] {
                let end = if let LogRecord::Entry(at, _) = record
                    && at.index > checkpoint
                {
                    at.index
                } else {
                    30
                };
                let tail = LogTail::read(folder.path(), Some(at(1, checkpoint))).expect("read");
                assert_eq!(tail.entries, entries(checkpoint + 1, end - checkpoint - 1));
                assert_eq!(tail.gap.is_some(), end < 30, "{record:?}");
                assert_eq!(tail.summary.last, Some(at(1, 29)));
            }
            flip(&folder, offset, 2);
        }
    }
}

#[test]
fn the_tail_never_joins_replaced_entries_to_those_of_a_later_leader() {
    let folder = log_with(4, |log| {
        log.truncate(3, Box::new(drop)).expect("truncated");
        let later = [3, 4].map(|index| (at(2, index), LogPayload::Blank));
        log.append(later.into(), Box::new(drop)).expect("appended");
    });
    let tail = || LogTail::read(folder.path(), Some(at(1, 1))).expect("read");
    let positions: Vec<_> = tail().entries.iter().map(|(at, _)| *at).collect();
    assert_eq!(positions, [at(1, 2), at(2, 3), at(2, 4)]);
    let mut records = records(&folder);
    records.pop();
    let is_earlier = |(_, record): &(_, _)| !matches!(record, LogRecord::TruncatedAfter(_));
    for (bytes, _) in records.into_iter().skip_while(is_earlier) {
        flip(&folder, bytes.end - 1, 0);
    }
    assert!(tail().gap.is_some() && tail().last() < Some(at(2, 0)));
}

#[test]
fn the_scrub_reports_a_damaged_file_until_a_purge_removes_it() {
    let damages: [fn(&Path); 3] = [
        |path| fs::remove_file(path).expect("removed"),
        |path| fs::write(path, "").expect("emptied"),
        |path| fs::write(path, [0; 4000]).expect("zeroed"),
    ];
    for (damage, file) in damages
        .into_iter()
        .flat_map(|damage| [(damage, 0), (damage, 1), (damage, 2)])
    {
        let folder = log_with(28, |_| ());
        let (log, paths) = (open(&folder).expect("a log"), paths(&folder));
        assert_eq!(paths.len(), 3);
        let pass = || (0..4).find_map(|_| log.scrub().expect("scrubbed"));
        assert!(pass().is_none());
        damage(&paths[file]);
        assert_eq!(pass().expect("found").file, paths[file]);
        append(&log, 28, 2);
        let last = pass().expect("found again").last.expect("an entry");
        log.purge(last, Box::new(drop)).expect("purged");
        assert!(pass().is_none());
        drop(log);
        let kept = open(&folder).expect("a whole log").read(0, u64::MAX);
        assert_eq!(
            kept.expect("read"),
            entries(last.index + 1, 29 - last.index)
        );
    }
}

//! Tests of the log on a real disk, also with damaged files.

mod damage;

use std::{
    env,
    fs::{self, OpenOptions},
    io::{Seek as _, SeekFrom, Write as _},
    os::unix::fs::FileExt as _,
    sync::mpsc,
};

use tempfile::TempDir;

use bytes::Bytes;

use super::*;
use crate::{limited_process, tests::disk};

pub(crate) fn entries(from: u64, count: u64) -> Vec<(RaftLogPosition, LogPayload)> {
    (from..from + count)
        .map(|index| {
            (
                RaftLogPosition { term: 1, index },
                LogPayload::Command(Bytes::from(vec![b'x'; 100])),
            )
        })
        .collect()
}

pub(crate) fn append(log: &dyn DurableRaftLog, from: u64, count: u64) {
    let (done, flushed) = mpsc::channel();
    log.append(
        entries(from, count),
        Box::new(move |result| drop(done.send(result))),
    )
    .expect("appended");
    flushed.recv().expect("told").expect("flushed");
}

pub(crate) fn last_log_file(data: &Path) -> std::path::PathBuf {
    let mut files: Vec<_> = fs::read_dir(data.join("log"))
        .expect("the log's folder")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "wal"))
        .collect();
    files.sort();
    files.pop().expect("a file of the log")
}

#[test]
fn a_log_with_a_torn_tail_keeps_every_whole_entry() {
    for cut in [1, 7, 50, 99, 130] {
        let folder = TempDir::new().expect("folder");
        {
            let disk = disk(&folder);
            append(
                &*disk.open_log(&LogOptions::default()).expect("a log"),
                0,
                10,
            );
        }
        let path = last_log_file(&folder.path().join("data"));
        let file = OpenOptions::new()
            .write(true)
            .open(&path)
            .expect("the file");
        let length = file.metadata().expect("its length").len();
        file.set_len(length - cut).expect("cut");
        lose_sync_mark(&path);
        let disk = disk(&folder);
        let log = disk
            .open_log(&LogOptions::default())
            .expect("a torn tail is no damage");
        let kept = log.read(0, u64::MAX).expect("read");
        assert!(
            (8..10).contains(&kept.len()),
            "cut {cut}: {} entries",
            kept.len()
        );
        let next = log.state().last.map_or(0, |last| last.index + 1);
        append(&*log, next, 3);
    }
}

#[test]
fn a_log_that_was_damaged_in_the_middle_is_not_opened() {
    let folder = TempDir::new().expect("folder");
    {
        let disk = disk(&folder);
        append(
            &*disk.open_log(&LogOptions::default()).expect("a log"),
            0,
            10,
        );
    }
    let path = last_log_file(&folder.path().join("data"));
    let mut file = OpenOptions::new()
        .write(true)
        .open(&path)
        .expect("the file");
    file.seek(SeekFrom::Start(300)).expect("seek");
    file.write_all(&[0xff; 8]).expect("write");
    drop(file);
    let disk = disk(&folder);
    assert!(disk.open_log(&LogOptions::default()).is_err());
}

/// Writes a Raft log with `write`. Returns the path and the content of its last file.
fn written_log(
    folder: &TempDir,
    write: impl FnOnce(&dyn DurableRaftLog),
) -> (std::path::PathBuf, Vec<u8>) {
    {
        let disk = disk(folder);
        write(&*disk.open_log(&LogOptions::default()).expect("a log"));
    }
    let path = last_log_file(&folder.path().join("data"));
    let bytes = fs::read(&path).expect("the file");
    (path, bytes)
}

/// Removes the sync mark beside a log file. After a power cut, it may say nothing about the last
/// records.
fn lose_sync_mark(path: &Path) {
    crate::disk::remove_file(&path.with_file_name(sync_mark::NAME)).expect("removed");
}

/// Replaces the content of the last log file, opens the log as after a power cut, and returns its
/// number of entries.
fn reopened(folder: &TempDir, path: &Path, bytes: &[u8]) -> io::Result<usize> {
    fs::write(path, bytes).expect("written");
    lose_sync_mark(path);
    let log = disk(folder).open_log(&LogOptions::default())?;
    Ok(log.read(0, u64::MAX)?.len())
}

/// The byte range of the disk sector that contains this offset.
fn sector(at: usize) -> Range<usize> {
    let begin = at / 512 * 512;
    begin..begin + 512
}

#[test]
fn a_log_whose_tail_lost_sectors_keeps_every_entry_before_them() {
    let folder = TempDir::new().expect("folder");
    // Write the log with a single append. Otherwise a later log record would prove that the first
    // entries had been synced.
    let (path, written) = written_log(&folder, |log| append(log, 0, 20));
    for at in (512..written.len()).step_by(512) {
        let mut torn = written.clone();
        let lost = at..sector(at).end.min(written.len());
        torn[lost].fill(0);
        let kept = reopened(&folder, &path, &torn).expect("a torn tail is no damage");
        // Each log entry has 133 bytes on disk. The file begins with a summary of 18 bytes.
        let whole = (at - 18) / 133;
        assert!(
            (whole - 1..=whole).contains(&kept),
            "sector at {at}: {kept} entries of {whole}"
        );
        let again = reopened(&folder, &path, &fs::read(&path).expect("read"));
        assert_eq!(again.expect("opens again"), kept);
    }
}

#[test]
fn a_log_that_lost_a_sector_which_was_on_the_disk_is_not_opened() {
    let folder = TempDir::new().expect("folder");
    let (path, mut written) = written_log(&folder, |log| {
        append(log, 0, 20);
        append(log, 20, 1);
    });
    written[512..1024].fill(0);
    let error = reopened(&folder, &path, &written).expect_err("refused");
    assert!(
        error.to_string().contains("was on the disk already"),
        "{error}"
    );
    assert_eq!(
        fs::read(&path).expect("read"),
        written,
        "nothing was cut off"
    );
}

#[test]
fn a_log_whose_last_entry_was_damaged_is_not_opened() {
    let folder = TempDir::new().expect("folder");
    let (path, written) = written_log(&folder, |log| append(log, 0, 20));
    for back in [1, 20, 60, 100] {
        let mut damaged = written.clone();
        let at = damaged.len() - back;
        damaged[at] ^= 0x10;
        let error = reopened(&folder, &path, &damaged).expect_err("refused");
        assert!(error.to_string().contains("a power failure"), "{error}");
    }
}

#[test]
fn a_log_with_entries_behind_a_damaged_length_is_not_opened() {
    let folder = TempDir::new().expect("folder");
    let (path, mut written) = written_log(&folder, |log| append(log, 0, 20));
    let payload = written
        .windows(100)
        .position(|bytes| bytes == [b'x'; 100])
        .expect("a payload");
    // Change the second byte of the log entry's length field. The entry then seems to end far
    // beyond the end of the log file.
    written[payload - 3] = 0x10;
    let error = reopened(&folder, &path, &written).expect_err("refused");
    assert!(error.to_string().contains("a power failure"), "{error}");
}

#[test]
fn opening_the_log_syncs_what_an_earlier_process_wrote() {
    let folder = TempDir::new().expect("folder");
    let (path, before) = written_log(&folder, |log| append(log, 0, 3));
    let (_, after) = written_log(&folder, |log| append(log, 3, 1));
    // When the Raft log is reopened, its first new record states that all earlier data is synced.
    let note = [&[1], before.len().to_be_bytes().as_slice()].concat();
    let found = after[before.len()..].windows(9).any(|bytes| bytes == note);
    assert!(found, "{}", path.display());
}

#[test]
fn the_log_takes_one_encoding_of_each_value_only() {
    let is_decoded = |parts: &[&[u8]]| {
        let fields = parts.concat();
        let checksum = u64::from(crc32fast::hash(&fields)).to_be_bytes();
        LogRecord::decode(&[&fields[..], &checksum].concat().into(), 0).is_ok()
    };
    for (committed, is_valid) in [(0, true), (1, true), (2, false)] {
        assert_eq!(is_decoded(&[&[0; 20], &[committed]]), is_valid);
    }
    let blank = |rest: &[u8]| is_decoded(&[&[0, 0, 0, 1], &[0; 17], rest]);
    assert!(blank(&[0, 0, 0, 0]));
    assert!(!blank(&[0, 0, 0, 1, 7]));
}

#[test]
fn the_last_file_grows_in_steps_and_is_cut_when_the_log_is_closed() {
    let folder = TempDir::new().expect("folder");
    let options = LogOptions::default();
    let log = disk(&folder).open_log(&options).expect("a log");
    let path = last_log_file(&folder.path().join("data"));
    let length = || fs::metadata(&path).expect("the file").len();
    for index in 0..10 {
        append(&*log, index, 1);
        assert_eq!(length(), options.preallocated_bytes);
    }
    let (records, as_killed) = (log.disk_bytes(), fs::read(&path).expect("read"));
    let summary = reader::read_each(path.parent().expect("a folder"), |_, _, _| Ok(()));
    assert_eq!(summary.expect("zeros are no damage").torn, 0);
    drop(log);
    assert_eq!(length(), records);
    assert_eq!(reopened(&folder, &path, &as_killed).expect("opened"), 10);
}

#[test]
fn zeros_after_the_records_do_not_make_damage_look_like_a_power_cut() {
    let folder = TempDir::new().expect("folder");
    let (path, written) = written_log(&folder, |log| append(log, 0, 20));
    let payload = written.windows(100).position(|bytes| bytes == [b'x'; 100]);
    // The length of the first entry, which then ends among the zeros, and a byte of the last entry.
    for at in [payload.expect("a payload") - 2, written.len() - 20] {
        let mut damaged = written.clone();
        damaged[at] ^= 0x20;
        damaged.resize(64 << 10, 0);
        let error = reopened(&folder, &path, &damaged).expect_err("refused");
        assert!(error.to_string().contains("a power failure"), "{error}");
    }
}

#[test]
fn a_record_that_ends_in_the_zeros_is_cut_off() {
    let folder = TempDir::new().expect("folder");
    let (path, written) = written_log(&folder, |log| append(log, 0, 20));
    for missing in 4..100 {
        let mut torn = written[..written.len() - missing].to_vec();
        torn.resize(64 << 10, 0);
        reopened(&folder, &path, &torn).expect("opened");
    }
}

#[test]
fn entries_are_read_from_several_files_and_purged_files_are_removed() {
    let folder = TempDir::new().expect("folder");
    let options = LogOptions {
        cache_bytes: 500,
        file_bytes: 1000,
        ..LogOptions::default()
    };
    let indexes = |log: &dyn DurableRaftLog, from, to| -> Vec<u64> {
        let entries = log.read(from, to).expect("read");
        entries.iter().map(|(at, _)| at.index).collect()
    };
    let log = disk(&folder).open_log(&options).expect("a log");
    (0..10).for_each(|run| append(&*log, run * 5, 5));
    assert_eq!(indexes(&*log, 3, 48), (3..48).collect::<Vec<_>>());
    let files = || files::list(&folder.path().join("data/log")).expect("listed");
    let before = files().len();
    log.truncate(40, Box::new(drop)).expect("truncated");
    let upto = RaftLogPosition { term: 1, index: 19 };
    log.purge(upto, Box::new(drop)).expect("purged");
    assert_eq!(indexes(&*log, 0, u64::MAX), (20..40).collect::<Vec<_>>());
    drop(log);
    assert!(files().len() < before && files()[0].0 > 0);
    let log = disk(&folder).open_log(&options).expect("a log");
    append(&*log, 40, 1);
    assert_eq!(indexes(&*log, 0, u64::MAX), (20..41).collect::<Vec<_>>());
}

#[test]
fn appends_do_not_wait_for_the_disk_when_they_need_new_files() {
    let folder = TempDir::new().expect("folder");
    let options = LogOptions {
        cache_bytes: 1,
        file_bytes: 1000,
        ..LogOptions::default()
    };
    let log = disk(&folder).open_log(&options).expect("a log");
    let (resume, paused) = mpsc::channel::<()>();
    let (is_blocked, blocked) = mpsc::channel();
    let block = move |_| {
        is_blocked.send(()).expect("the test waits");
        paused.recv().expect_err("the test only drops its end");
    };
    log.append(entries(0, 1), Box::new(block)).expect("queued");
    blocked.recv().expect("the writer thread is blocked");
    for index in 1..2000 {
        log.append(entries(index, 1), Box::new(drop))
            .expect("queued");
    }
    let files = || files::list(&folder.path().join("data/log")).expect("listed");
    assert_eq!(files().len(), 1);
    assert_eq!(log.read(1, u64::MAX).expect("read").len(), 1999);
    drop(resume);
    append(&*log, 2000, 1);
    assert!(files().len() > 200);
}

#[test]
fn records_that_contradict_the_log_are_refused_and_change_nothing() {
    let folder = TempDir::new().expect("folder");
    let options = LogOptions::default();
    let log = disk(&folder).open_log(&options).expect("a log");
    let vote = |term, candidate| {
        let committed = false;
        let vote = StoredRaftVote {
            term,
            candidate,
            committed,
        };
        log.save_vote(vote, Box::new(drop))
    };
    vote(2, 1).expect("a first vote");
    append(&*log, 0, 5);
    let committed = RaftLogPosition { term: 1, index: 3 };
    log.save_committed(committed).expect("recorded");
    let before = log.state();
    assert!(vote(2, 3).is_err() && vote(1, 1).is_err());
    for index in [4, 6] {
        assert!(log.append(entries(index, 1), Box::new(drop)).is_err());
    }
    assert!(log.truncate(3, Box::new(drop)).is_err());
    assert_eq!(log.state(), before);
}

/// Environment variable that tells a test that it runs in a process with a limited file size.
const IS_LIMITED: &str = "QUORID_TEST_FILE_BYTES";

#[test]
fn after_a_failed_write_all_writes_fail_with_its_error() {
    if env::var(IS_LIMITED).is_err() {
        // A limit of the file size, in blocks of 1 KiB at most, has the effect of a full disk.
        return limited_process::passes(
            "trap '' XFSZ; ulimit -f 3000",
            module_path!(),
            "after_a_failed_write_all_writes_fail_with_its_error",
            (IS_LIMITED, "1"),
        );
    }
    let folder = TempDir::new().expect("folder");
    let options = LogOptions::default();
    let log = disk(&folder).open_log(&options).expect("a log");
    append(&*log, 0, 1);
    let (done, flushed) = mpsc::channel();
    let done = Box::new(move |result| drop(done.send(result)));
    log.append(entries(1, 25_000), done).expect("queued");
    let first = flushed.recv().expect("told").expect_err("no space");
    assert!(first.to_string().contains("File too large"), "{first}");
    let later = log.append(entries(25_001, 1), Box::new(drop));
    assert_eq!(later.expect_err("refused").to_string(), first.to_string());
}

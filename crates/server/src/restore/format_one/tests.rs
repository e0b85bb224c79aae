//! Tests of restoring a data directory of format version 1: an intact one, damaged ones, and one
//! with names that the current version refuses.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::PathBuf,
    sync::{Arc, mpsc},
};

use bytes::Bytes;
use quorid_directory::{ObjectView as _, StateView as _};
use quorid_state::DirectoryStore;
use quorid_storage::{
    DataDirError, DataDirectory, Disk as _, LogOptions, LogPayload, StateStoreOptions,
};
use serde_json::Value as Json;
use tempfile::TempDir;

use super::*;
use crate::backup::BackupDecryptionKeys;

const IDENTITY: &str = include_str!("../../../tests/format_one/identity.json");
const STATE: &[u8] = include_bytes!("../../../tests/format_one/state.redb.zst");
const LOG: &[u8] = include_bytes!("../../../tests/format_one/log.wal.zst");
/// Accounts in the test directory of format version 1, as a server of that version exported them,
/// and their password hashes.
const ACCOUNTS: &[u8] = include_bytes!("../../../tests/format_one/accounts.jsonl.zst");
const IDENTITY_FILE: &str = "identity.json";
const STATE_FILE: &str = "state.redb";
const LOG_FILE: &str = "log/r-00_000_000_000_000_000_000.wal";

fn decompressed(file: &[u8]) -> Vec<u8> {
    zstd::decode_all(file).expect("compressed")
}

/// A temporary folder that contains `old`, the data directory of a server of format version 1 that
/// was shut down normally.
struct FormatV1TestDataDirectory(TempDir);

impl FormatV1TestDataDirectory {
    fn new() -> Self {
        let stopped = Self(tempfile::tempdir().expect("a folder"));
        let old = stopped.old();
        fs::create_dir_all(old.join("log")).expect("made");
        stopped.write(IDENTITY_FILE, IDENTITY.as_bytes());
        stopped.write(STATE_FILE, &decompressed(STATE));
        stopped.write(LOG_FILE, &decompressed(LOG));
        stopped.write("lock", &[]);
        stopped
    }

    fn old(&self) -> PathBuf {
        self.0.path().join("old")
    }

    fn new_directory(&self) -> PathBuf {
        self.0.path().join("new")
    }

    fn restore_to(&self, directory: &Path) -> Result<BackupRestoreSummary, BackupRestoreError> {
        let server = NamedServer {
            name: "s1".to_owned(),
            client_address: "127.0.0.1:7400".to_owned(),
            peer_address: "127.0.0.1:7401".to_owned(),
        };
        super::super::restore(
            &self.old(),
            &BackupDecryptionKeys::default(),
            directory,
            server,
            &Default::default(),
        )
    }

    fn files(&self) -> BTreeMap<&'static str, Vec<u8>> {
        let names = [IDENTITY_FILE, STATE_FILE, LOG_FILE, "lock"];
        let read = |name| fs::read(self.old().join(name)).expect("a file");
        names.into_iter().map(|name| (name, read(name))).collect()
    }

    fn write(&self, name: &str, content: &[u8]) {
        fs::write(self.old().join(name), content).expect("written");
    }

    /// Removes a file or a folder from the data directory of format version 1.
    fn remove(&self, name: &str) {
        let path = self.old().join(name);
        if path.is_dir() {
            fs::remove_dir_all(path).expect("removed")
        } else {
            fs::remove_file(path).expect("removed")
        }
    }

    fn cut(&self, name: &str, bytes: u64) {
        let file = File::options().write(true).open(self.old().join(name));
        file.expect("a file").set_len(bytes).expect("cut");
    }

    fn set_version_8(&self) {
        let other = IDENTITY.replace(r#""format_version": 1"#, r#""format_version": 8"#);
        assert_ne!(other, IDENTITY);
        self.write(IDENTITY_FILE, other.as_bytes());
    }

    fn append_changes(&self) {
        for change in [&b"one"[..], b"another"] {
            self.append(LogPayload::Command(Bytes::from_static(change)));
        }
    }

    /// Appends an entry to the log of the stopped server, but not to its state. Log entries of
    /// format version 1 are framed like those of today.
    fn append(&self, payload: LogPayload) {
        let (old, other) = (self.old().join("log"), self.0.path().join("other"));
        let disk = DataDirectory::open(&other).expect("opened");
        fs::remove_dir_all(other.join("log")).expect("removed");
        fs::rename(&old, other.join("log")).expect("moved");
        let log = disk.open_log(&LogOptions::default()).expect("a log");
        let last = log.state().last.expect("an entry");
        let next = RaftLogPosition {
            index: last.index + 1,
            ..last
        };
        let (tell, told) = mpsc::channel();
        let done = Box::new(move |result| drop(tell.send(result)));
        log.append(vec![(next, payload)], done).expect("appended");
        told.recv().expect("an answer").expect("on the disk");
        drop(log);
        fs::rename(other.join("log"), &old).expect("moved");
    }
}

fn parsed(time: &str) -> Time {
    let time: prost_types::Timestamp = time.parse().expect("a time");
    let ms = time.seconds * 1000 + i64::from(time.nanos) / 1_000_000;
    Time(ms.try_into().expect("after 1970"))
}

fn opened(directory: &Path) -> DirectoryStore {
    let disk = DataDirectory::open(directory).expect("a data directory");
    DirectoryStore::open(Arc::new(disk), StateStoreOptions::default()).expect("a state")
}

#[test]
fn every_account_keeps_id_names_hash_times_addresses_and_version() {
    let stopped = FormatV1TestDataDirectory::new();
    let before = stopped.files();
    let restored = stopped
        .restore_to(&stopped.new_directory())
        .expect("restored");
    assert!(stopped.files() == before, "the old directory was changed");
    assert_eq!(
        (restored.content.accounts, restored.content.revision),
        (302, 351)
    );
    assert_eq!(
        (restored.replaced, restored.noncanonical),
        (None, Vec::new())
    );

    let old = FormatV1DataDirectory::open(&stopped.old(), TABLES).expect("opened");
    let state = opened(&stopped.new_directory());
    let view = state.read().expect("a view");
    view.check().expect("whole");
    assert_eq!(
        view.last_time().expect("a time").0,
        old.rows().number(CLOCK).expect("a number")
    );
    // The new cluster skips many revisions, because the old cluster may have used some that the
    // data directory does not have.
    assert!(view.revision().expect("a revision").0 > 1_000_000_000);

    let expected = String::from_utf8(decompressed(ACCOUNTS)).expect("text");
    let (mut accounts, mut passwords) = (0, 0);
    for line in expected.lines() {
        let expected: Json = serde_json::from_str(line).expect("JSON");
        let text = |name: &str| expected[name].as_str().unwrap_or_default().to_owned();
        let id: ObjectId = text("id").parse().expect("an id");
        let account = view.object(&id).expect("read").expect("it is there");
        let found = (account.username(), account.text(REAL_NAME));
        assert_eq!(
            found,
            (text("login_name").as_str(), text("real_name").as_str())
        );
        for (stamp, time, address) in [
            (&account.created, "create_time", "create_address"),
            (&account.changed, "update_time", "update_address"),
        ] {
            let found = (stamp.time, stamp.client.as_str());
            assert_eq!(found, (parsed(&text(time)), text(address).as_str()));
        }
        assert_eq!(format!("{:x}", account.version.0), text("etag"));
        let verifier = view.verifier(&id).expect("read");
        let verifier = verifier.map_or(String::new(), |verifier| verifier.as_str().to_owned());
        assert_eq!(verifier, text("password_hash"));
        passwords += u64::from(!verifier.is_empty());
        accounts += 1;
    }
    assert_eq!((accounts, passwords), (302, 35));
}

#[test]
fn a_directory_can_be_replaced_by_the_new_one_and_its_files_are_kept() {
    let stopped = FormatV1TestDataDirectory::new();
    let before = stopped.files();
    // A copy of the data directory without the lock file can be restored, too.
    stopped.remove("lock");
    let restored = stopped.restore_to(&stopped.old()).expect("restored");
    let kept = restored.replaced.expect("the old files");
    for (name, content) in before.iter().filter(|(name, _)| **name != "lock") {
        assert!(
            fs::read(kept.join(name)).expect("a file") == *content,
            "{name}"
        );
    }
    let state = opened(&stopped.old());
    let counts = state.read().expect("a view").count_accounts_and_groups();
    assert_eq!(counts.expect("counted"), (302, 0));
}

#[test]
fn what_is_no_whole_directory_of_a_stopped_server_changes_nothing() {
    type DataDirectoryDamage = fn(&FormatV1TestDataDirectory);
    let cases: [(&str, DataDirectoryDamage, &str); 11] = [
        (
            "no identity",
            |directory| directory.remove(IDENTITY_FILE),
            "is not the data directory of a server",
        ),
        (
            "a later version",
            FormatV1TestDataDirectory::set_version_8,
            "it has format version 8",
        ),
        (
            "no state",
            |directory| directory.remove(STATE_FILE),
            "state.redb: No such file",
        ),
        (
            "an empty state",
            |directory| directory.cut(STATE_FILE, 0),
            "state.redb is empty",
        ),
        (
            "a short state",
            |directory| directory.cut(STATE_FILE, 300_000),
            "cannot read its state",
        ),
        (
            "another file",
            |directory| directory.write(STATE_FILE, &[7; 9000]),
            "cannot read its state",
        ),
        (
            "no log",
            |directory| directory.remove("log"),
            "its log does not match its state",
        ),
        (
            "an empty log",
            |directory| directory.remove(LOG_FILE),
            "its log does not match its state",
        ),
        (
            "a short log",
            |directory| directory.cut(LOG_FILE, 30_000),
            "its log does not match its state",
        ),
        (
            "a damaged log",
            |directory| directory.write(LOG_FILE, &[7; 9000]),
            "cannot read its log",
        ),
        (
            "a killed server",
            FormatV1TestDataDirectory::append_changes,
            "its server was killed",
        ),
    ];
    for (what, spoil, reason) in cases {
        let stopped = FormatV1TestDataDirectory::new();
        spoil(&stopped);
        let refused = stopped
            .restore_to(&stopped.new_directory())
            .expect_err(what);
        assert!(refused.to_string().contains(reason), "{what}: {refused}");
        assert!(refused.hint().is_some(), "{what}");
        assert!(!stopped.new_directory().exists(), "{what}");
    }
}

#[test]
fn a_directory_in_use_is_refused() {
    let stopped = FormatV1TestDataDirectory::new();
    let lock = File::open(stopped.old().join("lock")).expect("a file");
    lock.lock().expect("locked");
    let refused = stopped
        .restore_to(&stopped.new_directory())
        .expect_err("in use");
    assert!(
        matches!(
            refused,
            BackupRestoreError::Directory(DataDirError::Locked { .. })
        ),
        "{refused}"
    );
}

/// When a cluster is shut down, the last running server becomes the leader. No other server
/// acknowledges the first log entry of its term, so this entry is not in the state.
#[test]
fn an_entry_that_changes_no_account_may_be_in_the_log_only() {
    let stopped = FormatV1TestDataDirectory::new();
    stopped.append(LogPayload::Blank);
    let restored = stopped
        .restore_to(&stopped.new_directory())
        .expect("restored");
    assert_eq!(restored.content.accounts, 302);
}

#[test]
fn a_changed_byte_is_found_or_was_not_in_use() {
    let stopped = FormatV1TestDataDirectory::new();
    let rows = || -> Result<Vec<_>, DataDirError> {
        let old = FormatV1DataDirectory::open(&stopped.old(), TABLES)?;
        let mut rows = Vec::new();
        let read = old.rows().scan(&super::ACCOUNTS, None, |key, row| {
            rows.push((key.to_vec(), row.to_vec()));
            Ok(true)
        });
        read.map(|()| rows).map_err(|fault| old.unreadable(fault))
    };
    let whole = rows().expect("whole");
    let mut state = decompressed(STATE);
    let (mut refused, mut same) = (0, 0);
    for at in (0..state.len()).step_by(4093) {
        state[at] ^= 0x10;
        stopped.write(STATE_FILE, &state);
        state[at] ^= 0x10;
        match rows() {
            Ok(rows) => {
                assert!(rows == whole, "byte {at}");
                same += 1;
            }
            Err(_) => refused += 1,
        }
    }
    assert!(
        refused > 0 && same > 0,
        "{refused} refused, {same} the same"
    );
}

/// Accounts of format version 1 as table rows in memory, by key.
struct FormatV1TestAccountRows(BTreeMap<Vec<u8>, Vec<u8>>);

impl FormatV1TestAccountRows {
    fn named(names: &[&str]) -> Self {
        let row = |(number, username): (usize, &&str)| {
            let id = (number as u128 + 1).to_be_bytes().to_vec();
            let stamp = FormatV1ChangeMetadata {
                time_ms: 1_800_000_000_000,
                client: "192.0.2.1:40000".to_owned(),
            };
            let row = FormatV1Account {
                id: id.clone(),
                login_name: (*username).to_owned(),
                real_name: "Ana".to_owned(),
                created: Some(stamp.clone()),
                changed: Some(stamp),
                version: number as u64 + 1,
                ..FormatV1Account::default()
            };
            (id, row.encode_to_vec())
        };
        Self(names.iter().enumerate().map(row).collect())
    }
}

impl StateTableReader for FormatV1TestAccountRows {
    fn tables(&self) -> StateTableDefinitions {
        TABLES
    }

    fn get<T>(
        &self,
        _: &StateTable,
        _: &[u8],
        _: impl FnOnce(&[u8]) -> Result<T, Fault>,
    ) -> Result<Option<T>, Fault> {
        Ok(None)
    }

    fn scan(
        &self,
        _: &StateTable,
        _: Option<&[u8]>,
        mut row: impl FnMut(&[u8], &[u8]) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        for (key, value) in &self.0 {
            if !row(key, value)? {
                break;
            }
        }
        Ok(())
    }

    fn count(&self, _: &StateTable) -> Result<u64, Fault> {
        Ok(self.0.len() as u64)
    }
}

#[test]
fn names_that_are_refused_today_are_kept_as_they_are() {
    let names = ["ana", "Ana", "a,b", "ben"];
    let rows = FormatV1TestAccountRows::named(&names);
    let found = check(&rows).expect("whole");
    let unreachable = found
        .unreachable
        .iter()
        .map(|account| account.login_name.as_str());
    assert_eq!(unreachable.collect::<Vec<_>>(), ["Ana", "a,b"]);

    let folder = tempfile::tempdir().expect("a folder");
    let state = opened(folder.path());
    let last = RaftLogPosition { term: 1, index: 9 };
    state
        .write(|changes| copy(&rows, last, changes))
        .expect("copied");
    let view = state.read().expect("a view");
    view.check().expect("whole");
    for (number, name) in names.iter().enumerate() {
        let id = ObjectId::from_bytes((number as u128 + 1).to_be_bytes());
        let account = view.object(&id).expect("read").expect("it is there");
        assert_eq!(account.username(), *name);
    }
}

#[test]
fn two_accounts_of_one_name_are_both_named() {
    let fault =
        check(&FormatV1TestAccountRows::named(&["ana", "ben", "ana"])).expect_err("the same name");
    let expected = "00000000-0000-0000-0000-000000000001 and 00000000-0000-0000-0000-000000000003 have the same username, `ana`";
    assert!(fault.to_string().contains(expected), "{fault}");
}

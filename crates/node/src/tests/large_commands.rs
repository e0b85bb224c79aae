//! Tests of logs with large commands.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use futures_util::{TryStreamExt as _, stream};
use openraft::{
    EntryPayload, RaftLogReader as _,
    storage::{IOFlushed, RaftLogStorage as _, RaftStateMachine as _},
};
use quorid_directory::{
    AttributeEdit, AttributeValue, Command, CommonName, EditAction, FeatureLevel, GroupName,
    ObjectId, ObjectKind, ObjectSelector, Operation, Principal, REAL_NAME, Username,
};
use quorid_runtime::seams::Executor;
use quorid_state::{DirectoryStore, encode_command};
use quorid_storage::{DataDirectory, RaftLogPosition, StateStoreOptions};
use tempfile::TempDir;
use tokio::runtime::Handle;

use super::harness::{TestCluster, create, wait};
use crate::{
    peer::{network::MESSAGE_BYTES_MAX, wire},
    replication::state_machine::StateMachine,
    types::{EncodedLogCommand, RaftEntry},
};

/// A command that is rejected, but only after it was replicated.
pub(super) fn command_of_size(bytes: usize) -> Command {
    let mut command = create(0);
    if let Operation::Create { edits, .. } = &mut command.operation {
        edits.push(AttributeEdit {
            attribute: REAL_NAME,
            action: EditAction::Replace(vec![AttributeValue::Text("x".repeat(bytes))]),
        });
    }
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_follower_catches_up_with_more_bytes_than_fit_into_one_message() {
    const COMMAND_BYTES: usize = 1 << 20;
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let absent = (cluster.leader().await.0 + 1) % 3;
    cluster.kill(absent);
    let mut last = None;
    for _ in 0..=MESSAGE_BYTES_MAX / COMMAND_BYTES {
        last = Some(
            cluster
                .propose(command_of_size(COMMAND_BYTES))
                .await
                .revision,
        );
    }

    cluster.start(&[absent]).await;
    let node = &cluster.running[&absent].node;
    let has_all = || (Some(node.applied()) >= last).then_some(());
    wait("the follower's last entry", has_all).await;
    assert_eq!(node.parts().store.durable().received, None, "by the log");
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_are_read_in_pieces_of_limited_size() {
    let folder = TempDir::new().expect("a temporary folder");
    let (mut log, _state) = super::open(&folder);
    let kibibytes = [400, 400, 400, 2_000, 1, 1];
    let entries = (0..).zip(kibibytes).map(|(index, size)| RaftEntry {
        log_id: wire::log_id(RaftLogPosition { term: 1, index }),
        payload: EntryPayload::Normal(EncodedLogCommand(vec![0; size << 10].into())),
    });
    let entries: Vec<_> = entries.collect();
    let appended = log.append(entries.clone(), IOFlushed::noop()).await;
    appended.expect("appended");
    let indexes = |entries: Vec<RaftEntry>| {
        entries
            .iter()
            .map(|entry| entry.log_id.index)
            .collect::<Vec<_>>()
    };

    for (start, expected) in [(0, &[0, 1][..]), (2, &[2]), (3, &[3]), (4, &[4, 5])] {
        let piece = log.limited_get_log_entries(start, 6).await.expect("read");
        assert_eq!(indexes(piece), expected);
    }
    let all = log.entries_stream(1..5).await.try_collect().await;
    let backlog: Vec<_> = all.expect("read");
    let sizes = backlog
        .iter()
        .map(|entry| wire::payload(entry.clone()).1.bytes().len());
    assert_eq!(sizes.collect::<Vec<_>>(), [0, 0, 0, 1 << 10]);
    for (entry, expected) in backlog.into_iter().zip(&entries[1..]) {
        assert_eq!(log.load_command(entry).await.expect("read"), *expected);
    }
}

#[tokio::test]
async fn small_commands_that_change_many_rows_are_applied_in_several_batches() {
    const ACCOUNTS: u64 = 100;
    const GROUPS: u64 = 30;
    let folder = TempDir::new().expect("a temporary folder");
    let disk = DataDirectory::open(&folder.path().join("data")).expect("a data directory");
    let store = DirectoryStore::open(Arc::new(disk), StateStoreOptions::default());
    let store = Arc::new(store.expect("a state"));
    let first = RaftLogPosition { term: 1, index: 0 };
    let written = store.write(|state| state.membership(first, &[], 1, FeatureLevel::SUPPORTED));
    written.expect("written");
    let threads = Arc::new(CountedBatches::default());
    let level = FeatureLevel::SUPPORTED;
    let mut machine = StateMachine::new(
        None,
        Arc::clone(&store),
        threads.clone(),
        Default::default(),
        level,
        crate::reads::read_lease::Leases::new(Arc::new(quorid_runtime::seams::SystemClock)),
    );
    let group = |number: u64| ObjectId::from_bytes(u128::from(number).to_be_bytes());
    let account = |number| {
        ObjectSelector::Username(Username::parse(&format!("name{number}")).expect("valid"))
    };
    let creations = (1..=GROUPS).map(|number| Operation::Create {
        id: group(number),
        kind: ObjectKind::Group,
        edits: vec![AttributeEdit::group_name(
            &GroupName::parse(&format!("group{number}")).expect("valid"),
        )],
        verifier: None,
        members: (0..ACCOUNTS).map(account).collect(),
    });
    let deletions = (1..=GROUPS).map(|number| Operation::Delete {
        target: ObjectSelector::GroupId(group(number)),
        expected_version: None,
    });
    let accounts = (0..ACCOUNTS).map(|number| create(number).operation);
    let mut operations = accounts.chain(creations).chain(deletions);
    let mut entries = |indexes: Range<u64>| {
        let entries = indexes.zip(&mut operations).map(|(index, operation)| {
            let principal = Principal::Admin(CommonName::from_certificate("olga"));
            let command = encode_command(&Command {
                principal,
                operation,
                ..create(0)
            });
            let log_id = wire::log_id(RaftLogPosition { term: 1, index });
            let payload = EntryPayload::Normal(EncodedLogCommand(command.into()));
            Ok((RaftEntry { log_id, payload }, None))
        });
        stream::iter(entries.collect::<Vec<_>>())
    };
    let groups = || {
        store
            .read()
            .and_then(|view| view.count_accounts_and_groups())
            .expect("read")
            .1
    };
    let created = 1 + ACCOUNTS + GROUPS;
    machine.apply(entries(1..created)).await.expect("applied");
    assert_eq!(groups(), GROUPS);

    threads.0.store(0, Ordering::Relaxed);
    machine
        .apply(entries(created..created + GROUPS))
        .await
        .expect("applied");
    let batches = threads.0.load(Ordering::Relaxed);
    assert!((2..GROUPS).contains(&batches), "{batches} batches");
    assert_eq!(groups(), 0);
}

/// Counts the batches that are handed to the thread for commands.
#[derive(Default)]
struct CountedBatches(AtomicU64);

impl Executor for CountedBatches {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    fn run_apply(&self, work: Box<dyn FnOnce() + Send>) {
        self.0.fetch_add(1, Ordering::Relaxed);
        work();
    }

    fn connection_runtime(&self) -> Handle {
        Handle::current()
    }
}

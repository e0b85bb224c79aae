//! Fuzz target for snapshots that another server sends. The input is a byte of flags and the parts
//! of a snapshot, each with its length before it.

use std::{cell::Cell, sync::Arc};

use futures_util::FutureExt as _;
use openraft::storage::RaftStateMachine as _;
use prost::Message as _;
use quorid_corpus::sequence;
use quorid_directory::{
    AttributeEdit, Command, DirectoryObject, FeatureLevel, FullName, GroupMemberEdits, GroupName,
    HashChange, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation, Username,
};
use quorid_runtime::seams::CallerThreadExecutor;
use quorid_state::{
    DirectoryStore, SearchCandidateSource, SearchPageLimits, encode_command,
    fuzzing::{add_rows, log_entries::command},
};
use quorid_storage::{
    RaftLogPosition, SnapshotChunk, SnapshotReader, SnapshotTotals, SnapshotTotalsBuilder,
    StateRowHashSum, StateStoreOptions, StoredRaftVote,
    fuzzing::{InMemoryFuzzDisk, is_sum},
};
use tonic::Status;

use super::peer_messages::{membership, snapshot_head_of};
use crate::{
    peer::wire::{
        self,
        proto::{SnapshotPart, SnapshotTail, snapshot_part::Part},
    },
    replication::{checkpoints::SyncedIndex, state_machine::StateMachine},
    snapshot::SnapshotReceiver,
    types::{RaftSnapshot, StoredMembership},
};

/// Flag in the first byte of a fuzz input: the fuzz target corrects the checksums of the snapshot.
/// Without this, it would test few invalid rows, which a malicious server could send with correct
/// checksums.
const MEND: u8 = 1;
/// Highest request id of the commands in the initial fuzz inputs. Commands that run after a
/// snapshot was loaded use higher ids.
const SEEDED: u64 = 4;

/// Checks that a received snapshot either is valid and replaces the directory's state completely,
/// or leaves the state unchanged. No other files may remain on the disk.
pub fn check(data: &[u8]) {
    let Some((flags, bytes)) = data.split_first() else {
        return;
    };
    let mut parts: Vec<Part> = sequence::<SnapshotPart>(bytes)
        .into_iter()
        .map_while(|part| part.part)
        .collect();
    if flags & MEND != 0 {
        mend(&mut parts);
    }
    let receiver = RECEIVER.take().unwrap_or_else(FuzzedSnapshotReceiver::new);
    let received = receive(&receiver.store, parts);
    let refused = received.is_err();
    if let Ok(snapshot) = received {
        install(&receiver.store, snapshot);
    }
    assert_eq!(receiver.disk.names(), ["state.redb"]);
    if refused {
        assert_eq!(digest(&receiver.store), receiver.digest);
        RECEIVER.set(Some(receiver));
    }
}

thread_local! {
    /// The server that received the snapshot of the previous fuzz input. It is used again if that
    /// input did not change its state.
    static RECEIVER: Cell<Option<FuzzedSnapshotReceiver>> = const { Cell::new(None) };
}

/// A server that receives a snapshot.
struct FuzzedSnapshotReceiver {
    disk: Arc<InMemoryFuzzDisk>,
    store: Arc<DirectoryStore>,
    digest: [u8; 32],
}

impl FuzzedSnapshotReceiver {
    fn new() -> Self {
        let disk = Arc::new(InMemoryFuzzDisk::default());
        let store = filled_store(&disk);
        let digest = digest(&store);
        Self {
            disk,
            store,
            digest,
        }
    }
}

fn digest(store: &DirectoryStore) -> [u8; 32] {
    let view = store.read().expect("a view");
    view.digest().expect("all of it can be read")
}

fn receive(store: &DirectoryStore, parts: Vec<Part>) -> Result<RaftSnapshot, Status> {
    let mut parts = parts.into_iter();
    let ended = || Status::data_loss("the snapshot ended");
    let Some(Part::Head(head)) = parts.next() else {
        return Err(ended());
    };
    let mut receiver = SnapshotReceiver::begin(store, FeatureLevel::SUPPORTED, head)?;
    loop {
        match parts.next() {
            Some(Part::Chunk(chunk)) => receiver.add(chunk)?,
            Some(Part::Tail(tail)) => return receiver.finish(tail).map(|(_, snapshot)| snapshot),
            Some(Part::Head(_)) | None => return Err(ended()),
        }
    }
}

fn mend(parts: &mut [Part]) {
    let mut sum = StateRowHashSum::default();
    for part in &*parts {
        if let Part::Chunk(chunk) = part {
            let rows = chunk.keys.iter().zip(&chunk.values);
            add_rows(
                &mut sum,
                chunk.table,
                rows.map(|(key, value)| (&**key, &**value)),
            );
        }
    }
    let mut totals = SnapshotTotalsBuilder::default();
    for part in parts {
        match part {
            Part::Head(_) => {}
            Part::Chunk(chunk) => {
                for (key, value) in chunk.keys.iter().zip(&mut chunk.values) {
                    if chunk.table == 1 && is_sum(key) {
                        *value = sum.to_bytes().to_vec().into();
                    }
                }
                let mended =
                    SnapshotChunk::new(chunk.table, chunk.keys.clone(), chunk.values.clone());
                totals.add(&mended);
                chunk.crc32 = mended.crc32;
            }
            Part::Tail(tail) => {
                let SnapshotTotals { rows, crc32 } = totals.get();
                *tail = SnapshotTail { rows, crc32 };
            }
        }
    }
}

/// Installs a snapshot as the Raft engine does, and checks that the new state can be read, changed
/// and sent.
fn install(store: &Arc<DirectoryStore>, snapshot: RaftSnapshot) {
    let flushed = SyncedIndex::default();
    flushed.note(Some(u64::MAX));
    let threads = Arc::new(CallerThreadExecutor);
    let mut state = StateMachine::new(
        None,
        Arc::clone(store),
        threads,
        flushed,
        FeatureLevel::SUPPORTED,
        crate::reads::read_lease::Leases::new(Arc::new(quorid_runtime::seams::SystemClock)),
    );
    state
        .install_snapshot(&snapshot.meta, snapshot.snapshot)
        .now_or_never()
        .expect("nothing to wait for")
        .expect("it was taken in");
    let (last, membership) = state
        .applied_state()
        .now_or_never()
        .expect("nothing to wait for")
        .expect("a position");
    assert_eq!(last, snapshot.meta.last_log_id);
    assert_eq!(membership, snapshot.meta.last_membership);

    let view = store.read().expect("a view");
    view.digest().expect("all of it can be read");
    view.server_id_max().expect("a number");
    let is_account = |object: &DirectoryObject| Ok(object.kind.is_account());
    let accounts = view.objects(
        &SearchCandidateSource::All,
        None,
        SearchPageLimits::ALL,
        is_account,
    );
    let accounts = accounts.expect("accounts").0;
    let groups = view.groups(None, usize::MAX, usize::MAX, |_| true);
    let groups = groups.expect("groups").0;
    let accounts_and_groups = || accounts.iter().chain(&groups);
    let counted = view.count_accounts_and_groups().expect("numbers");
    assert_eq!(counted, (accounts.len() as u64, groups.len() as u64));
    let mut at = RaftLogPosition {
        term: u64::MAX,
        index: view.revision().expect("a revision").0,
    };
    for object in accounts_and_groups() {
        for (key, _) in object.unique_keys(view.schema()) {
            assert_eq!(
                view.unique_value_owner(&key).expect("a unique value"),
                Some(object.id)
            );
        }
        let found = view.object(&object.id).expect("an object");
        assert_eq!(found.as_ref(), Some(object));
        view.all_groups_of(&object.id)
            .expect("an end of the search");
        view.members_step(&object.id, None, usize::MAX)
            .expect("members");
    }
    send_on(store);

    let ids = accounts_and_groups().map(|object| match object.kind {
        ObjectKind::User | ObjectKind::Service => ObjectSelector::AccountId(object.id),
        ObjectKind::Group => ObjectSelector::GroupId(object.id),
    });
    let names = ["ana", "ben"].map(|name| ObjectSelector::Username(username(name)));
    let selectors = ids.chain(names);
    let result = store.write(|state| {
        for (number, target) in (1..).zip(selectors) {
            at.index = at.index.saturating_add(1);
            let removal = Operation::Delete {
                target,
                expected_version: None,
            };
            state.command(at, &encode_command(&command(SEEDED + number, removal)))?;
        }
        Ok(())
    });
    result.expect("accounts can be removed");
}

/// Checks that another server can load the directory's state as a snapshot.
fn send_on(store: &DirectoryStore) {
    let mut reader = store.snapshot().expect("a snapshot");
    let mut loader = store.loader().expect("a loader");
    while let Some(chunk) = reader.next_chunk().expect("a chunk") {
        loader.add(&chunk).expect("what was taken in is given out");
    }
    let loaded = loader.finish(reader.totals()).expect("all of it");
    let (loaded, sent) = (loaded.position(), reader.position());
    assert_eq!(loaded.applied, sent.applied);
    assert_eq!(loaded.membership, sent.membership);
}

fn username(text: &str) -> Username {
    Username::parse(text).expect("a login name")
}

fn group_name(text: &str) -> GroupName {
    GroupName::parse(text).expect("a group's name")
}

fn create(id: u8, name: &str) -> Operation {
    Operation::Create {
        id: ObjectId::from_bytes([id; 16]),
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&username(name)),
            AttributeEdit::full_name(&FullName::parse("Some One").expect("a real name")),
        ],
        verifier: None,
        members: Vec::new(),
    }
}

/// Creates a directory state with one account.
fn filled_store(disk: &Arc<InMemoryFuzzDisk>) -> Arc<DirectoryStore> {
    let disk: Arc<InMemoryFuzzDisk> = Arc::clone(disk);
    let store = DirectoryStore::open(disk, StateStoreOptions::default()).expect("a state");
    apply(&store, 1, &[command(1, create(1, "ana"))]);
    Arc::new(store)
}

fn apply(store: &DirectoryStore, first: u64, commands: &[Command]) {
    let result = store.write(|state| {
        for (index, command) in (first..).zip(commands) {
            state.command(RaftLogPosition { term: 1, index }, &encode_command(command))?;
        }
        Ok(())
    });
    result.expect("commands of ours");
}

/// Initial inputs for the fuzzer: snapshots of valid states, as one server sends them to another.
pub fn seeds() -> Vec<Vec<u8>> {
    let disk = Arc::new(InMemoryFuzzDisk::default());
    let store = filled_store(&disk);
    let rename = Operation::Change {
        target: ObjectSelector::Username(username("ben")),
        expected_version: None,
        edits: vec![AttributeEdit::username(&username("νίκος"))],
        verifier: HashChange::Keep,
        members: None,
    };
    let group = |id, name| Operation::Create {
        id: ObjectId::from_bytes([id; 16]),
        kind: ObjectKind::Group,
        edits: vec![AttributeEdit::group_name(&group_name(name))],
        verifier: None,
        members: Vec::new(),
    };
    let members = Operation::Change {
        target: ObjectSelector::GroupName(group_name("staff")),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits {
            add: vec![
                ObjectSelector::Username(username("ana")),
                ObjectSelector::GroupName(group_name("dev")),
            ],
            remove: Vec::new(),
        }),
    };
    let commands = [
        command(2, create(2, "ben")),
        command(3, rename),
        command(4, create(3, "ana")),
        command(5, group(4, "staff")),
        command(6, group(5, "dev")),
        command(7, members),
    ];
    apply(&store, 2, &commands);
    let position = RaftLogPosition { term: 1, index: 8 };
    let stored = StoredMembership::new(Some(wire::log_id(position)), membership());
    store
        .write(|state| {
            let bytes = wire::encode_stored_membership(&stored);
            state.membership(position, &bytes, 4, FeatureLevel::SUPPORTED)
        })
        .expect("a membership");
    let empty = DirectoryStore::open(
        Arc::new(InMemoryFuzzDisk::default()),
        StateStoreOptions::default(),
    );
    [empty.expect("a state").snapshot(), store.snapshot()]
        .into_iter()
        .flat_map(|reader| {
            let sent = sent(reader.expect("a snapshot"));
            [0, MEND].map(|flags| [&[flags], sent.as_slice()].concat())
        })
        .collect()
}

fn sent(mut reader: SnapshotReader) -> Vec<u8> {
    let vote = wire::vote(StoredRaftVote {
        term: 1,
        candidate: 1,
        committed: true,
    });
    let last = reader.position().applied.unwrap_or_default();
    let mut parts = vec![Part::Head(snapshot_head_of(vote, wire::log_id(last)))];
    while let Some(chunk) = reader.next_chunk().expect("a chunk") {
        parts.push(Part::Chunk(chunk.into()));
    }
    let SnapshotTotals { rows, crc32 } = reader.totals();
    parts.push(Part::Tail(SnapshotTail { rows, crc32 }));
    parts
        .into_iter()
        .flat_map(|part| SnapshotPart { part: Some(part) }.encode_length_delimited_to_vec())
        .collect()
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("snapshots", check, seeds);
}

//! Tests of loading snapshots that are valid, damaged, or have rows that no server writes.

use bytes::Bytes;
use quorid_directory::{
    AttributeEdit, AttributeProperties, AttributeValue, ChangeRecord, Definition,
    DirectoryHistoryReader as _, DirectoryObject, GroupMemberEdits, HashChange, HistoryRecord,
    ObjectId, ObjectSelector, ObjectView as _, Operation, Revision, Schema, Tombstone,
};
use quorid_storage::{
    Fault, RaftLogPosition, SnapshotChunk, SnapshotReadyToInstall, SnapshotTotals,
    SnapshotTotalsBuilder, StateStore, StateTable,
};
use tempfile::TempDir;

use super::{
    command, create, create_group, create_token, define, definition, filled, object_id, store,
    username,
};
use crate::{
    DirectoryStore,
    authentication::{token, verifier},
    codec, encode_command,
    engine::{outcome, single_values},
    groups::member,
    history::{change, expirations, tombstone},
    model::{index, object, schema, unique},
    proto,
};

pub(super) fn chunks(store: &StateStore) -> (Vec<SnapshotChunk>, SnapshotTotals) {
    let mut reader = store.snapshot().expect("a snapshot");
    let mut chunks = Vec::new();
    while let Some(chunk) = reader.next_chunk().expect("a chunk") {
        chunks.push(chunk);
    }
    (chunks, reader.totals())
}

pub(super) fn load(
    store: &StateStore,
    chunks: &[SnapshotChunk],
    totals: SnapshotTotals,
) -> Result<SnapshotReadyToInstall, Fault> {
    let mut loader = store.loader()?;
    for chunk in chunks {
        loader.add(chunk)?;
    }
    loader.finish(totals)
}

#[test]
fn a_snapshot_carries_the_whole_state_and_survives_a_restart() {
    let (from, to) = (
        TempDir::new().expect("folder"),
        TempDir::new().expect("folder"),
    );
    let sender = filled(&from, 99);
    let at = RaftLogPosition {
        term: 1,
        index: 100,
    };
    let define = encode_command(&command(100, define(1)));
    let defined = sender.write(|state| state.command(at, &define));
    defined.expect("written");
    let (chunks, totals) = chunks(&sender);
    let digest = sender.read().expect("view").digest().expect("digest");
    {
        let receiver = filled(&to, 3);
        let loaded = load(&receiver, &chunks, totals).expect("loaded");
        receiver.install(loaded).expect("installed");
        assert_eq!(
            receiver.read().expect("view").digest().expect("digest"),
            digest
        );
        assert_eq!(receiver.schema(), sender.schema());
        assert_eq!(receiver.schema().custom_attributes().len(), 1);
    }
    let receiver = store(&to);
    let view = receiver.read().expect("view");
    assert_eq!(view.digest().expect("digest"), digest);
    assert_eq!(view.revision().expect("revision"), Revision(100));
}

#[test]
fn a_damaged_snapshot_is_refused_and_the_state_is_unchanged() {
    let (from, to) = (
        TempDir::new().expect("folder"),
        TempDir::new().expect("folder"),
    );
    let (good, totals) = chunks(&filled(&from, 50));
    let receiver = filled(&to, 3);
    let before = receiver.read().expect("view").digest().expect("digest");

    let mut flipped = good.clone();
    let value = flipped
        .last_mut()
        .and_then(|chunk| chunk.values.first_mut())
        .expect("a row");
    let mut bytes = value.to_vec();
    bytes[0] ^= 1;
    *value = Bytes::from(bytes);
    let missing = good[..good.len() - 1].to_vec();
    let mut reversed = good.clone();
    reversed.reverse();
    let mut unknown = good.clone();
    unknown[0].table = 99;

    for (what, chunks) in [
        ("flipped", flipped),
        ("missing", missing),
        ("reversed", reversed),
        ("unknown", unknown),
    ] {
        assert!(load(&receiver, &chunks, totals).is_err(), "{what}");
    }
    assert_eq!(
        receiver.read().expect("view").digest().expect("digest"),
        before
    );
}

/// Creates a directory state with three accounts, a group that has the first account as a member,
/// an account that was deleted while it was in the group, and a reserved username that the third
/// account had earlier.
fn with_a_group(folder: &TempDir) -> DirectoryStore {
    let store = filled(folder, 3);
    let join = Operation::Change {
        target: ObjectSelector::GroupId(object_id(50)),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits {
            add: vec![ObjectSelector::AccountId(object_id(0))],
            remove: Vec::new(),
        }),
    };
    store
        .write(|state| {
            let titled = Operation::Change {
                target: ObjectSelector::AccountId(object_id(1)),
                expected_version: None,
                edits: vec![AttributeEdit::set(
                    Schema::builtin().by_name("title").expect("there").number,
                    AttributeValue::Text("Boss".to_owned()),
                )],
                verifier: HashChange::Keep,
                members: None,
            };
            let group = || ObjectSelector::GroupId(object_id(50));
            let joins = Operation::Change {
                target: group(),
                expected_version: None,
                edits: Vec::new(),
                verifier: HashChange::Keep,
                members: Some(GroupMemberEdits {
                    add: vec![ObjectSelector::AccountId(object_id(60))],
                    remove: Vec::new(),
                }),
            };
            let delete = Operation::Delete {
                target: ObjectSelector::AccountId(object_id(60)),
                expected_version: None,
            };
            let rename = Operation::Change {
                target: ObjectSelector::AccountId(object_id(2)),
                expected_version: None,
                edits: vec![AttributeEdit::username(&username(61))],
                verifier: HashChange::Keep,
                members: None,
            };
            let operations = [
                create_group(50, 1),
                join,
                define(0),
                define(1),
                titled,
                create(60, 60, true),
                joins,
                delete,
                rename,
                create_token(0, 1),
            ];
            for (index, operation) in (4..).zip(operations) {
                let command = encode_command(&command(index, operation));
                state.command(RaftLogPosition { term: 1, index }, &command)?;
            }
            Ok(())
        })
        .expect("written");
    store
}

/// Invalid change of the first row of a table in a snapshot: description of the error, table, new
/// key, new value. `None` keeps the key or value.
type InvalidSnapshotRowTestCase = (&'static str, StateTable, Option<Bytes>, Option<Bytes>);

fn junk() -> Option<Bytes> {
    Some(Bytes::from_static(b"junk"))
}

fn no_id() -> Option<Bytes> {
    Some(Bytes::from_static(&[0; 16]))
}

fn broken_objects(first: &DirectoryObject) -> [InvalidSnapshotRowTestCase; 6] {
    let number = |name| {
        Schema::builtin()
            .by_name(name)
            .expect("an attribute")
            .number
    };
    let without = |name| {
        let mut object = first.clone();
        object.attributes.remove(&number(name));
        Some(Bytes::from(object::encode(&object)))
    };
    let with = |name, text: &str| {
        let mut object = first.clone();
        let values = vec![AttributeValue::Text(text.to_owned())];
        object.attributes.insert(number(name), values);
        Some(Bytes::from(object::encode(&object)))
    };
    let (nameless, empty) = (without("login_name"), with("login_name", ""));
    let long = with("title", &"x".repeat(257));
    let by_name = with("manager", "ana");
    [
        ("unreadable object", object::TABLE.raw, None, junk()),
        ("object without names", object::TABLE.raw, None, nameless),
        ("object with an empty name", object::TABLE.raw, None, empty),
        ("object with a long title", object::TABLE.raw, None, long),
        (
            "object that refers by a name",
            object::TABLE.raw,
            None,
            by_name,
        ),
        ("object of another id", object::TABLE.raw, no_id(), None),
    ]
}

fn broken_attributes() -> [InvalidSnapshotRowTestCase; 3] {
    let builtin = Some(Bytes::copy_from_slice(&5_u32.to_be_bytes()));
    let second = Definition::new(AttributeProperties {
        name: "site_1".to_owned(),
        ..definition(0).properties()
    });
    let second = second.expect("a site may add it").properties();
    let second = Bytes::from(codec::encode_as::<proto::AttributeRow>(&second));
    [
        ("unreadable attribute", schema::TABLE, None, junk()),
        (
            "attribute of a built-in number",
            schema::TABLE,
            builtin,
            None,
        ),
        (
            "two attributes of one name",
            schema::TABLE,
            None,
            Some(second),
        ),
    ]
}

fn broken_others() -> [InvalidSnapshotRowTestCase; 8] {
    let other = Some(Bytes::copy_from_slice(object_id(99).as_bytes()));
    let another = Some(Bytes::from_static(b"a"));
    [
        ("unreadable outcome", outcome::TABLE.raw, None, junk()),
        ("outcome of no request", outcome::TABLE.raw, no_id(), None),
        ("unique value of no object", unique::TABLE.raw, None, other),
        ("unique value of another", unique::TABLE.raw, another, None),
        ("unreadable verifier", verifier::TABLE.raw, None, junk()),
        ("verifier of no account", verifier::TABLE.raw, no_id(), None),
        ("index of no object", index::TABLE, no_id(), None),
        ("position", single_values::TABLE, None, junk()),
    ]
}

fn broken_memberships() -> [InvalidSnapshotRowTestCase; 4] {
    let key = |group: u8, kind: u8, member: u8| {
        let (group, member) = (object_id(group), object_id(member));
        let parts = [group.as_bytes().as_slice(), &[kind], member.as_bytes()];
        Some(Bytes::from(parts.concat()))
    };
    let of = |member: ObjectId, group: ObjectId| {
        let parts = [*member.as_bytes(), *group.as_bytes()];
        Some(Bytes::from(parts.concat()))
    };
    let (no_group, as_group) = (key(98, 1, 0), key(50, 2, 0));
    let not_in_it = of(object_id(1), object_id(50));
    [
        ("member of no group", member::TABLE.raw, no_group, None),
        (
            "account as a member group",
            member::TABLE.raw,
            as_group,
            None,
        ),
        ("membership with a value", member::TABLE.raw, None, junk()),
        (
            "group without its member",
            member::GROUPS_OF,
            not_in_it,
            None,
        ),
    ]
}

/// Returns corruptions of the first row of each history table in a snapshot. The first history
/// record is the creation of the first account, and the first row of `mentions` belongs to the
/// member of the group.
fn broken_changes(sender: &DirectoryStore) -> [InvalidSnapshotRowTestCase; 6] {
    let view = sender.read().expect("a view");
    let first = view.change(Revision(1)).expect("read").expect("a change");
    let longer = ChangeRecord {
        name: "x".repeat(100),
        ..first.clone()
    };
    let of_another = ChangeRecord {
        id: object_id(99),
        ..first
    };
    let encoded = |record: &ChangeRecord| {
        Some(Bytes::from(change::encode(&HistoryRecord::Object(
            record.clone(),
        ))))
    };
    let not_in_it = Some(Bytes::from(
        [object_id(1).as_bytes().as_slice(), &[0xff; 8]].concat(),
    ));
    let (longer, of_another) = (encoded(&longer), encoded(&of_another));
    [
        ("unreadable change", change::TABLE.raw, None, junk()),
        ("change of no revision", change::TABLE.raw, junk(), None),
        (
            "change that was counted shorter",
            change::TABLE.raw,
            None,
            longer,
        ),
        ("change of another", change::TABLE.raw, None, of_another),
        ("change of nobody", change::MENTIONS, not_in_it, None),
        ("mention with a value", change::MENTIONS, None, junk()),
    ]
}

fn broken_deleted(sender: &DirectoryStore) -> [InvalidSnapshotRowTestCase; 13] {
    let view = sender.read().expect("a view");
    let found = view.tombstone(&object_id(60)).expect("read");
    let gone = found.expect("a tombstone");
    let encoded = |tombstone: &Tombstone| Some(Bytes::from(tombstone::encode(tombstone)));
    let with = |change: &dyn Fn(&mut Tombstone)| {
        let mut changed = gone.clone();
        change(&mut changed);
        encoded(&changed)
    };
    let there = with(&|tombstone| tombstone.object.id = object_id(0));
    let no_verifier = with(&|tombstone| tombstone.verifier = None);
    let nameless = with(&|tombstone| tombstone.object.attributes.clear());
    let later = with(&|tombstone| tombstone.until.0 += 1);
    let of_another = with(&|tombstone| {
        let name = vec![AttributeValue::Text("name0".to_owned())];
        tombstone
            .object
            .attributes
            .insert(quorid_directory::LOGIN_NAME, name);
    });
    let id = |number| Some(Bytes::copy_from_slice(object_id(number).as_bytes()));
    let time = Some(Bytes::copy_from_slice(&7_u64.to_be_bytes()));
    let of_nobody = Some(Bytes::from(
        [object_id(0).as_bytes().as_slice(), &[0, 0, 0, 1], b"name0"].concat(),
    ));
    [
        ("unreadable tombstone", tombstone::TABLE.raw, None, junk()),
        (
            "tombstone of another id",
            tombstone::TABLE.raw,
            id(61),
            None,
        ),
        ("deleted and there", tombstone::TABLE.raw, id(0), there),
        (
            "deleted without verifier",
            tombstone::TABLE.raw,
            None,
            no_verifier,
        ),
        (
            "deleted without names",
            tombstone::TABLE.raw,
            None,
            nameless,
        ),
        (
            "deleted with another's name",
            tombstone::TABLE.raw,
            None,
            of_another,
        ),
        (
            "deleted until another time",
            tombstone::TABLE.raw,
            None,
            later,
        ),
        ("former of nobody", tombstone::FORMER.raw, junk(), None),
        ("former with a value", tombstone::FORMER.raw, None, junk()),
        (
            "unreadable reservation",
            expirations::RESERVED.raw,
            None,
            junk(),
        ),
        (
            "reserved until another time",
            expirations::RESERVED.raw,
            None,
            time,
        ),
        (
            "reserved and had",
            expirations::RESERVED.raw,
            of_nobody,
            None,
        ),
        ("due of nothing", expirations::TABLE.raw, junk(), None),
    ]
}

fn broken_tokens() -> [InvalidSnapshotRowTestCase; 4] {
    let of_another = [object_id(1).as_bytes().as_slice(), &[1; 8]].concat();
    let of_another = Some(Bytes::from(of_another));
    [
        ("unreadable token", token::TABLE.raw, None, junk()),
        ("token of another id", token::TABLE.raw, no_id(), None),
        ("token of another", token::OF_ACCOUNT, of_another, None),
        ("token with a value", token::OF_ACCOUNT, None, junk()),
    ]
}

#[test]
fn a_snapshot_with_invalid_rows_is_refused() {
    let (from, to) = (
        TempDir::new().expect("folder"),
        TempDir::new().expect("folder"),
    );
    let sender = with_a_group(&from);
    let (good, _) = chunks(&sender);
    let receiver = filled(&to, 1);
    let before = receiver.read().expect("view").digest().expect("digest");
    let first = sender.read().expect("view").object(&object_id(0));
    let first = first.expect("read").expect("an object");
    let broken = broken_objects(&first).into_iter().chain(broken_others());
    let broken = broken.chain(broken_memberships());
    let broken = broken.chain(broken_attributes()).chain(broken_tokens());
    let broken = broken.chain(broken_deleted(&sender));
    for (what, table, key, value) in broken.chain(broken_changes(&sender)) {
        let bad = good.iter().map(|chunk| {
            let (mut keys, mut values) = (chunk.keys.clone(), chunk.values.clone());
            if chunk.table == table.number {
                if let Some(key) = &key {
                    keys[0].clone_from(key);
                }
                if let Some(value) = &value {
                    values[0].clone_from(value);
                }
            }
            SnapshotChunk::new(chunk.table, keys, values)
        });
        assert!(load_all(&receiver, bad).is_err(), "{what}");
    }
    for table in [
        unique::TABLE.raw,
        index::TABLE,
        verifier::TABLE.raw,
        member::GROUPS_OF,
        tombstone::TABLE.raw,
        expirations::RESERVED.raw,
        expirations::TABLE.raw,
        change::TABLE.raw,
        change::MENTIONS,
        token::TABLE.raw,
        token::OF_ACCOUNT,
    ] {
        let without = good.iter().filter(|chunk| chunk.table != table.number);
        let loaded = load_all(&receiver, without.cloned());
        assert!(loaded.is_err(), "{}", table.name);
    }
    load_all(&receiver, good).expect("a good snapshot");
    assert_eq!(
        receiver.read().expect("view").digest().expect("digest"),
        before
    );
}

/// Loads the chunks of a snapshot, with totals that match the chunks.
pub(super) fn load_all(
    store: &StateStore,
    chunks: impl IntoIterator<Item = SnapshotChunk>,
) -> Result<SnapshotReadyToInstall, Fault> {
    let mut totals = SnapshotTotalsBuilder::default();
    let chunks: Vec<SnapshotChunk> = chunks
        .into_iter()
        .inspect(|chunk| totals.add(chunk))
        .collect();
    load(store, &chunks, totals.get())
}

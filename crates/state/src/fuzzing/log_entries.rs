//! Fuzz target for the encoding of stored records: log entries, commands, objects, outcomes and
//! changes. The first byte of the input selects the kind of record.

use std::{fmt::Debug, sync::Arc};

use bytes::Bytes;
use prost::Message as _;
use quorid_directory::{
    AttributeEdit, AttributeValue, ClientAddress, Command, CommandReply, CommonName, EditAction,
    FeatureLevel, FullName, HashChange, MemoryState, ObjectId, ObjectKind, ObjectSelector,
    Operation, Principal, RequestId, Revision, Schema, StoredHash, Time, Username,
    events::{Event, EventKind, Step},
    notifications::{NewAdmin, News, Notice, Problem, State, Update},
};
use quorid_storage::{
    Fault, RaftLogPosition, StateStoreOptions,
    fuzzing::{InMemoryFuzzDisk, records},
};

use super::{api_commands, factor_commands};
use crate::{
    DirectoryStore, decode_command, encode_command,
    engine::{command::PartlyDecodedLogCommand, outcome},
    history::change,
    model::object,
};

/// Maximum number of commands in one fuzz input. Longer inputs reach no new code.
const COMMANDS_MAX: usize = 64;
/// Time before the first command of an initial input, in ms of Unix time.
pub(super) const BEGINNING_MS: u64 = 1_800_000_000_000;

/// Checks that each record that can be decoded is encoded to an equal record, and that commands
/// have the same valid result in the in-memory model and on disk.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    match kind % 8 {
        record @ 0..records::KINDS => records::check(record, bytes),
        4 => same_value(bytes, object::decode, object::encode),
        5 => same_value(bytes, outcome::decode, outcome::encode),
        6 => same_value(bytes, change::decode, change::encode),
        _ => commands(bytes),
    }
}

fn same_value<T: Debug + PartialEq>(
    bytes: &[u8],
    decode: impl Fn(&[u8]) -> Result<T, Fault>,
    encode: impl Fn(&T) -> Vec<u8>,
) {
    if let Ok(value) = decode(bytes) {
        assert_eq!(decode(&encode(&value)).expect("an encoding of ours"), value);
    }
}

/// Checks a sequence of encoded commands, each with its length before it.
fn commands(mut bytes: &[u8]) {
    let mut commands = Vec::new();
    while let Ok(command) = Bytes::decode_length_delimited(&mut bytes) {
        commands.push(command);
        if bytes.is_empty() || commands.len() == COMMANDS_MAX {
            break;
        }
    }
    let decoded: Vec<(Bytes, Command)> = commands
        .into_iter()
        .filter(|bytes| is_supported(bytes))
        .filter_map(|bytes| decode_command(&bytes).ok().map(|command| (bytes, command)))
        .collect();
    let mut memory = MemoryState::new();
    let mut expected: Vec<CommandReply> = Vec::new();
    for (revision, (bytes, command)) in (1..).zip(&decoded) {
        same_value(bytes, decode_command, encode_command);
        expected.push(memory.execute(Revision(revision), command));
        memory.assert_invariants();
    }
    if expected.is_empty() {
        return;
    }
    let disk = Arc::new(InMemoryFuzzDisk::default());
    let store = DirectoryStore::open(disk, StateStoreOptions::default()).expect("a state");
    let outcomes = store.write(|state| {
        (1..)
            .zip(&decoded)
            .map(|(index, (bytes, _))| state.command(RaftLogPosition { term: 1, index }, bytes))
            .collect::<Result<Vec<_>, _>>()
    });
    assert_eq!(outcomes.expect("commands that can be decoded"), expected);
    let view = store.read().expect("a view");
    assert_eq!(
        view.difference(&memory).expect("rows that can be read"),
        None
    );
}

/// Whether an encoded command states a feature level that this version supports. The store refuses
/// others by that level, which the model does not see.
fn is_supported(command: &[u8]) -> bool {
    PartlyDecodedLogCommand::read(command)
        .is_ok_and(|command| command.level() <= FeatureLevel::SUPPORTED)
}

/// Initial inputs for the fuzzer: log entries, and the commands, objects, outcomes and changes that
/// they contain.
pub fn seeds() -> Vec<Vec<u8>> {
    let name = |text: &str| Username::parse(text).expect("a login name");
    let full_name = || FullName::parse("Some One").expect("a real name");
    let verifier = || StoredHash::parse("$argon2id$v=19$m=8,t=1,p=1$c2FsdA$aGFzaA").expect("valid");
    let id = |number: u8| ObjectId::from_bytes([number; 16]);
    let phone = |action: fn(Vec<AttributeValue>) -> EditAction| AttributeEdit {
        attribute: Schema::builtin()
            .by_name("phone")
            .expect("an attribute")
            .number,
        action: action(vec![AttributeValue::Text("+351 21".to_owned())]),
    };
    let create = |number: u8, text: &str, with_password: bool| Operation::Create {
        id: id(number),
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&name(text)),
            AttributeEdit::full_name(&full_name()),
            phone(EditAction::Add),
        ],
        verifier: with_password.then(verifier),
        members: Vec::new(),
    };
    let change = |target, edits, verifier| Operation::Change {
        target,
        expected_version: Some(Revision(1)),
        edits,
        verifier,
        members: None,
    };
    let delete = |target| Operation::Delete {
        target,
        expected_version: None,
    };
    let by_name = |text| ObjectSelector::Username(name(text));
    let login = Event {
        account: Some(id(3)),
        ..Event::new(EventKind::Login, Time(BEGINNING_MS))
    };
    let operations = [
        create(1, "ana", true),
        create(2, "ANA", false),
        change(
            by_name("ana"),
            vec![
                AttributeEdit::username(&name("νίκος")),
                phone(EditAction::Replace),
            ],
            HashChange::Keep,
        ),
        change(
            ObjectSelector::AccountId(id(1)),
            vec![phone(EditAction::Remove)],
            HashChange::Set(verifier()),
        ),
        create(3, "ben", false),
        change(
            ObjectSelector::AccountId(id(1)),
            vec![phone(|_| EditAction::Clear)],
            HashChange::Remove,
        ),
        delete(by_name("νίκος")),
        delete(by_name("ben")),
        Operation::Events(Step::Record(vec![login])),
        Operation::Purge {
            target: by_name("ben"),
        },
        Operation::Events(Step::Tidy { expires: true }),
        Operation::Notify(Box::new(notification())),
    ];
    let commands: Vec<Command> = (1..)
        .zip(operations)
        .map(|(number, operation)| command(number, operation))
        .collect();
    let sequences = [
        commands,
        factor_commands::commands(),
        api_commands::commands(),
    ];
    sequences
        .iter()
        .flat_map(|sequence| seeds_of(sequence))
        .collect()
}

/// The first update of the state of notifications, with every kind of news.
fn notification() -> Update {
    let id = |number: u8| ObjectId::from_bytes([number; 16]);
    let problem = |server: &str| Problem {
        check: "quorum".to_owned(),
        subject: server.to_owned(),
        summary: format!("server {server} is not responding"),
        fix: "start it".to_owned(),
    };
    let state = State {
        version: Revision(0),
        problems: vec![problem("s1")],
        admins: vec![id(1), id(3)],
        admins_revision: Some(Revision(5)),
        digest_day: Time(BEGINNING_MS).day(),
        unsent: vec![Notice {
            time: Time(BEGINNING_MS),
            news: News::Failed(problem("s1")),
        }],
        witnesses: vec![id(1)],
        witnesses_revision: Revision(4),
    };
    let admin = NewAdmin {
        account: id(3),
        by_account: Some(id(1)),
        by_admin: "olga".to_owned(),
    };
    Update {
        state,
        news: vec![
            News::Recovered(problem("s1")),
            News::Failed(problem("s2")),
            News::AdminAdded(admin),
        ],
        is_emailed: true,
    }
}

/// Returns fuzz inputs with a sequence of commands, and with the objects, outcomes and changes that
/// it produces.
fn seeds_of(commands: &[Command]) -> Vec<Vec<u8>> {
    let mut memory = MemoryState::new();
    let replies: Vec<CommandReply> = (1..)
        .zip(commands)
        .map(|(revision, command)| memory.execute(Revision(revision), command))
        .collect();
    let accounts = replies.iter().filter_map(|reply| reply.object.as_ref());
    let records = memory.changes().values();
    let sequence: Vec<u8> = commands
        .iter()
        .flat_map(|command| Bytes::from(encode_command(command)).encode_length_delimited_to_vec())
        .collect();

    let mut seeds = records::seeds(encode_command(&commands[0]));
    seeds.push([&[7], sequence.as_slice()].concat());
    seeds.extend(accounts.map(|account| [vec![4], object::encode(account)].concat()));
    let outcomes = replies.iter().map(|reply| &reply.outcome);
    seeds.extend(outcomes.map(|outcome| [vec![5], outcome::encode(outcome)].concat()));
    seeds.extend(records.map(|record| [vec![6], change::encode(record)].concat()));
    seeds
}

/// Creates a command whose request id and time are derived from `number`.
pub fn command(number: u64, operation: Operation) -> Command {
    let time = Time(BEGINNING_MS + number);
    Command {
        request: RequestId::new(Revision(0), number),
        time,
        client: ClientAddress::parse("192.0.2.1:40000").expect("an address"),
        principal: Principal::Admin(CommonName::from_certificate("olga")),
        operation,
    }
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("log_entries", check, seeds);
}

#[test]
fn a_notification_is_decoded_as_it_was_encoded() {
    let command = command(1, Operation::Notify(Box::new(notification())));
    let decoded = decode_command(&encode_command(&command));
    assert_eq!(decoded.expect("an encoding of ours"), command);
}

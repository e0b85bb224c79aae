//! Tests that compare the directory's state on disk with the in-memory model.

mod event_log;
mod keys;
mod levels;
mod lifecycle;
mod search_index;
mod snapshots;
mod staged;
mod suspended;

use std::{fs, os::unix::fs::MetadataExt as _, sync::Arc};

use proptest::prelude::*;
use quorid_directory::{
    AccessOrigin, AdminAccess, AttributeEdit, AttributeNumber, AttributeProperties, AttributeValue,
    CALLS_API, ClientAddress, Command, CommonName, Definition, DirectorySetting, EditAction,
    FullName, GroupMemberEdits, GroupName, HashChange, HolderName, HolderRevocation, MemoryState,
    NewAdminToken, NewTokenSpec, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation,
    Principal, ReadAccess, RequestId, Revision, Schema, SearchFilter, SettingChange, StoredHash,
    Time, TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSecretDigest, TokenSelector,
    Username, WriteAccess, admin_api,
};
use quorid_storage::{
    DataDirectory, Disk, RaftLogPosition, StateStoreOptions, StateTableReader as _,
};
use tempfile::TempDir;
use uuid::Uuid;

use super::*;

const NOW_MS: u64 = 1_800_000_000_000;

fn disk(folder: &TempDir) -> Arc<dyn Disk> {
    Arc::new(DataDirectory::open(&folder.path().join("data")).expect("a data directory"))
}

fn store(folder: &TempDir) -> DirectoryStore {
    DirectoryStore::open(disk(folder), StateStoreOptions::default()).expect("a state")
}

fn request(number: u64) -> RequestId {
    RequestId::new(Revision(0), number)
}

/// Like [`command`], but every third number gives an idempotency key.
fn random_command(number: u8, principal: Principal, operation: Operation) -> Command {
    let mut command = command(u64::from(number), operation);
    command.principal = principal;
    if number.is_multiple_of(3) {
        command.request = RequestId::from_key(&number.to_string()).expect("a key");
    }
    command
}

fn object_id(number: u8) -> ObjectId {
    ObjectId::new(Uuid::from_u128(u128::from(number) + 1))
}

fn username(number: u8) -> Username {
    Username::parse(&format!("name{number}")).expect("valid")
}

fn admin() -> Principal {
    Principal::Admin(CommonName::from_certificate("olga"))
}

fn command(number: u64, operation: Operation) -> Command {
    Command {
        request: request(number),
        time: Time(NOW_MS + number),
        client: ClientAddress::parse("192.0.2.1:40000").expect("valid"),
        principal: admin(),
        operation,
    }
}

fn create(id: u8, name: u8, verifier: bool) -> Operation {
    Operation::Create {
        id: object_id(id),
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&username(name)),
            AttributeEdit::full_name(&FullName::parse("Some One").expect("valid")),
        ],
        verifier: verifier.then(|| StoredHash::parse("$argon2id$v=19$x$y").expect("valid")),
        members: Vec::new(),
    }
}

fn group_name(name: u8) -> GroupName {
    GroupName::parse(&format!("group {name}")).expect("valid")
}

fn create_group(id: u8, name: u8) -> Operation {
    Operation::Create {
        id: object_id(id),
        kind: ObjectKind::Group,
        edits: vec![AttributeEdit::group_name(&group_name(name))],
        verifier: None,
        members: Vec::new(),
    }
}

fn definition(number: u32) -> Definition {
    let definition = Definition::new(AttributeProperties {
        name: format!("site_{number}"),
        accounts: true,
        groups: number.is_multiple_of(2),
        syntax: "line".to_owned(),
        values_max: 2,
        unique: number == 0,
        indexed: number == 1,
        changed_by: WriteAccess::Manager,
        read_by: ReadAccess::Everyone,
    });
    definition.expect("a site may add it")
}

fn define(number: u32) -> Operation {
    let definition = definition(number);
    Operation::DefineAttribute { definition }
}

/// Operation that creates an API token for the account with this id. Some tokens expire after 5 ms.
fn create_token(id: u8, number: u8) -> Operation {
    Operation::CreateToken {
        account: ObjectSelector::AccountId(object_id(id)),
        token: NewTokenSpec {
            id: TokenId::from_bytes([number; 8]),
            digest: TokenSecretDigest::from_bytes([number; 32]),
            purpose: match number % 3 {
                0 => TokenPurpose::PasswordLink,
                _ => TokenPurpose::Program,
            },
            scope: TokenScope::Write,
            label: TokenLabel::parse("web1").expect("valid"),
            lifetime_ms: number.is_multiple_of(2).then_some(5),
            grant: None,
            api: None,
        },
    }
}

/// Number of the id and username of the M2M app that may call the admin API.
const ADMIN_CLIENT: u8 = 6;

fn create_admin_client() -> Operation {
    Operation::Create {
        id: object_id(ADMIN_CLIENT),
        kind: ObjectKind::Service,
        edits: vec![
            AttributeEdit::username(&username(ADMIN_CLIENT)),
            AttributeEdit::set(CALLS_API, AttributeValue::Text(admin_api::ID.to_string())),
        ],
        verifier: None,
        members: Vec::new(),
    }
}

/// Operation that stores an admin access token. Some tokens name a login that does not exist.
fn issue_admin_token(id: u8, number: u8) -> Operation {
    let origin = match number {
        0 => AccessOrigin::Grant(TokenId::from_bytes([1; 8])),
        _ => AccessOrigin::Credential("key".to_owned()),
    };
    Operation::IssueAdminToken(Box::new(NewAdminToken {
        id: TokenId::from_bytes([number; 8]),
        digest: TokenSecretDigest::from_bytes([number; 32]),
        account: object_id(id),
        scope: TokenScope::Write,
        expires: Time(NOW_MS + 14 * u64::from(number)),
        access: AdminAccess {
            client: object_id(ADMIN_CLIENT),
            origin,
        },
    }))
}

fn some(
    selector: impl Strategy<Value = ObjectSelector>,
) -> impl Strategy<Value = Vec<ObjectSelector>> {
    proptest::collection::vec(selector, 0..3)
}

/// Random edits of attributes that are unique, have several values, or refer to other objects.
fn edits() -> impl Strategy<Value = Vec<AttributeEdit>> {
    let number = |name| {
        Schema::builtin()
            .by_name(name)
            .expect("an attribute")
            .number
    };
    let email = |n: u8| AttributeValue::Text(format!("{n}@example.org"));
    let edit = prop_oneof![
        (0_u8..6).prop_map(|name| AttributeEdit::username(&username(name))),
        (0_u8..4, 0_u8..4, 0_u8..4).prop_map(move |(action, one, other)| {
            let values = vec![email(one), email(other)];
            let action = match action {
                0 => EditAction::Add(values),
                1 => EditAction::Remove(values),
                2 => EditAction::Replace(values),
                _ => EditAction::Clear,
            };
            let attribute = number("mail");
            AttributeEdit { attribute, action }
        }),
        (0_u8..6).prop_map(move |name| {
            let name = username(name).as_str().to_owned();
            AttributeEdit::set(number("manager"), AttributeValue::Text(name))
        }),
        (0_u8..3).prop_map(move |value| {
            AttributeEdit::set(
                number("title"),
                AttributeValue::Text(format!("Title {value}")),
            )
        }),
        (1000_u32..1003, 0_u8..3).prop_map(|(number, value)| {
            AttributeEdit::set(
                AttributeNumber(number),
                AttributeValue::Text(format!("value {value}")),
            )
        }),
    ];
    proptest::collection::vec(edit, 0..3)
}

/// Random operations with few different names and ids, so that conflicts are frequent.
fn operations() -> impl Strategy<Value = Vec<(u8, Principal, Operation)>> {
    let selector = prop_oneof![
        (0_u8..6).prop_map(|id| ObjectSelector::AccountId(object_id(id))),
        (0_u8..6).prop_map(|name| ObjectSelector::Username(username(name))),
        (0_u8..6).prop_map(|id| ObjectSelector::GroupId(object_id(id))),
        (0_u8..4).prop_map(|name| ObjectSelector::GroupName(group_name(name))),
    ];
    let principal = prop_oneof![
        6 => Just(admin()),
        1 => Just(Principal::Unauthenticated),
        2 => (0_u8..6, 0_u64..40).prop_map(|(id, at)| Principal::Account {
            id: object_id(id),
            password: Revision(at),
        }),
        1 => (0_u8..6, 0_u8..6).prop_map(|(token, id)| Principal::Token {
            id: TokenId::from_bytes([token; 8]),
            account: object_id(id),
        }),
    ];
    let version = prop_oneof![4 => Just(None), 1 => (1_u64..40).prop_map(|v| Some(Revision(v)))];
    let operation = prop_oneof![
            3 => (0_u8..6, 0_u8..6, any::<bool>()).prop_map(|(id, name, v)| create(id, name, v)),
            2 => (selector.clone(), version.clone(), edits(), 0..4)
                .prop_map(|(target, expected_version, edits, verifier)| Operation::Change {
                    target,
                    expected_version,
                    edits,
                    verifier: match verifier {
                        0 => HashChange::Keep,
                        1 => HashChange::Remove,
                        2 => HashChange::Rehash(StoredHash::parse("$argon2id$v=19$y$y").expect("ok")),
                        _ => HashChange::Set(StoredHash::parse("$argon2id$v=19$z$z").expect("ok")),
                    }, members: None,
    }),
            1 => (selector.clone(), version.clone())
                .prop_map(|(target, expected_version)| Operation::Delete {
                    target,
                    expected_version,
                }),
            1 => (0_u32..3).prop_map(define),
            2 => selector.clone().prop_map(|target| Operation::Restore { target }),
            1 => selector.clone().prop_map(|target| Operation::Purge { target }),
            1 => (0_u8..6).prop_map(|name| Operation::FreeName { name: username(name) }),
            1 => (0_usize..2, proptest::sample::select(&[0, 3, 8][..])).prop_map(|(which, ms)| {
                let which = [DirectorySetting::Tombstones, DirectorySetting::ReservedNames][which];
                Operation::Configure(vec![SettingChange::new(which, Some(ms)).expect("taken")])
            }),
            1 => (0_u64..9).prop_map(|until| Operation::Revoke(HolderRevocation {
                holder: HolderName::Server(CommonName::from_certificate("n1")),
                issued_until: Time(until),
            })),
            1 => (0_u8..6, 0_u64..9).prop_map(|(id, seconds)| Operation::Lock {
                account: object_id(id),
                until: Time(NOW_MS + seconds * 1_000),
            }),
            2 => (0_u8..6, 0_u8..6).prop_map(|(id, number)| create_token(id, number)),
            1 => (0_u8..6).prop_map(|number| Operation::RevokeTokens {
                tokens: TokenSelector::Id(TokenId::from_bytes([number; 8])),
            }),
            1 => (0_u8..6).prop_map(|id| Operation::RevokeTokens {
                tokens: TokenSelector::AllOfAccount(ObjectSelector::AccountId(object_id(id))),
            }),
            1 => (0_u8..6).prop_map(|id| Operation::RevokeTokens {
                tokens: TokenSelector::LoginsOfAccount(ObjectSelector::AccountId(object_id(id))),
            }),
            2 => Just(create_admin_client()),
            3 => (0..=ADMIN_CLIENT, 0_u8..6).prop_map(|(id, number)| issue_admin_token(id, number)),
            1 => (0_u8..6).prop_map(|number| Operation::NoteTokenUse {
                token: TokenId::from_bytes([number; 8]),
            }),
            2 => (0_u8..6, 0_u8..4).prop_map(|(id, name)| create_group(id, name)),
            2 => (0_u64..40).prop_map(|revision| Operation::Revert {
                revision: Revision(revision),
            }),
            3 => (0_u8..4, version, some(selector.clone()), some(selector)).prop_map(
                |(name, expected_version, add, remove)| Operation::Change {
                    target: ObjectSelector::GroupName(group_name(name)),
                    expected_version,
                    edits: Vec::new(), verifier: HashChange::Keep, members: Some(GroupMemberEdits { add, remove }),},
            ),
        ];
    // The request id is derived from a number below 30, so that some requests are repeated.
    proptest::collection::vec((0_u8..30, principal, operation), 1..40)
}

#[test]
fn an_admin_token_is_stored_as_in_the_model_and_passes_the_checks_of_a_snapshot() {
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    let mut model = MemoryState::new();
    let retention = quorid_directory::Retention::STANDARD;
    let operations = [create_admin_client(), issue_admin_token(ADMIN_CLIENT, 5)];
    for (index, operation) in (1..).zip(operations) {
        let command = command(index, operation);
        suspended::write_with(&retention, &store, &mut model, index, &command);
    }
    let view = store.read().expect("a view");
    let stored = view.token(&TokenId::from_bytes([5; 8])).expect("read");
    assert!(stored.is_some_and(|token| token.access.is_some()));
    assert_eq!(view.difference(&model).expect("read"), None);
    snapshots::load_all(&store, snapshots::chunks(&store).0).expect("a valid snapshot");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn redb_and_the_in_memory_model_have_the_same_state(
        operations in operations(),
        batches in proptest::collection::vec(1_usize..8, 1..40),
    ) {
        let folder = TempDir::new().expect("a temporary folder");
        let store = store(&folder);
        let mut memory = MemoryState::new();
        let mut commands = (1..).zip(operations).map(|(index, (number, principal, operation))| {
            let command = random_command(number, principal, operation);
            (RaftLogPosition { term: 1, index }, command)
        });
        for size in batches.into_iter().cycle() {
            let batch: Vec<_> = commands.by_ref().take(size).collect();
            if batch.is_empty() {
                break;
            }
            let outcomes = store.write(|state| {
                batch.iter().map(|(at, command)| state.command(*at, &encode_command(command))).collect()
            });
            let outcomes: Vec<_> = outcomes.expect("written");
            for ((at, command), outcome) in batch.iter().zip(outcomes) {
                prop_assert_eq!(memory.execute(Revision(at.index), command), outcome);
            }
        }
        let view = store.read().expect("a view");
        prop_assert_eq!(view.difference(&memory).expect("read"), None);
        prop_assert_eq!(unique_rows(&store), memory.unique().len() as u64);
        // Checks that another server can load this state as a snapshot. Loading checks every row.
        let taken = snapshots::load_all(&store, snapshots::chunks(&store).0);
        prop_assert!(taken.is_ok(), "{:?}", taken.err());
    }

    #[test]
    fn a_decoded_command_equals_the_encoded_one(operations in operations()) {
        for (number, principal, operation) in operations {
            let command = random_command(number, principal, operation);
            prop_assert_eq!(decode_command(&encode_command(&command)).expect("read"), command);
        }
    }

    #[test]
    fn invalid_bytes_of_a_command_are_a_fault_and_no_panic(bytes: Vec<u8>) {
        drop(decode_command(&bytes));
    }
}

fn unique_rows(store: &DirectoryStore) -> u64 {
    let view = store.view().expect("a view");
    view.count(&unique::TABLE.raw).expect("counted")
}

/// Creates a directory state with this number of accounts. Every second account has a password.
fn filled(folder: &TempDir, accounts: u8) -> DirectoryStore {
    let store = store(folder);
    store
        .write(|state| {
            for number in 0..accounts {
                let at = RaftLogPosition {
                    term: 1,
                    index: u64::from(number) + 1,
                };
                let create = command(u64::from(number), create(number, number, number % 2 == 0));
                state.command(at, &encode_command(&create))?;
            }
            Ok(())
        })
        .expect("written");
    store
}

#[test]
fn a_search_by_an_indexed_value_reads_only_objects_that_have_it() {
    let folder = TempDir::new().expect("folder");
    let store = store(&folder);
    let title = Schema::builtin()
        .by_name("title")
        .expect("an attribute")
        .number;
    let titled = |id: u8, text: &str| Operation::Change {
        target: ObjectSelector::AccountId(object_id(id)),
        expected_version: None,
        edits: vec![AttributeEdit::set(
            title,
            AttributeValue::Text(text.to_owned()),
        )],
        verifier: HashChange::Keep,
        members: None,
    };
    let accounts = (0..60).map(|number| create(number, number, false));
    let titles = (0..60).map(|number| {
        titled(
            number,
            ["Admin", "Administrator", "admin"][usize::from(number % 3)],
        )
    });
    let gone = Operation::Delete {
        target: ObjectSelector::AccountId(object_id(0)),
        expected_version: None,
    };
    let others = [titled(3, "Boss"), gone];
    store
        .write(|state| {
            for (index, operation) in (1..).zip(accounts.chain(titles).chain(others)) {
                let at = RaftLogPosition { term: 1, index };
                state.command(at, &encode_command(&command(index, operation)))?;
            }
            Ok(())
        })
        .expect("written");
    let view = store.read().expect("a view");
    let filter = |text| SearchFilter::parse(view.schema(), text).expect("a condition");
    let boss = filter("login_name=* and title=BOSS");
    let indexed = view
        .plan_search(&mut boss.clone(), &|_| true)
        .expect("read");
    assert!(matches!(indexed, SearchCandidateSource::Indexed(_)));
    let one = SearchPageLimits {
        objects_read: 1,
        ..SearchPageLimits::ALL
    };
    let fits = |object: &quorid_directory::DirectoryObject| boss.matches(&view, object);
    let (found, next) = view.objects(&indexed, None, one, fits).expect("read");
    let ids: Vec<_> = found.iter().map(|object| object.id).collect();
    assert_eq!((ids, next), (vec![object_id(3)], None));
    let (found, next) = view
        .objects(&SearchCandidateSource::All, None, one, fits)
        .expect("read");
    assert!(
        found.is_empty() && next.is_some(),
        "without the index, one object is not enough"
    );

    let titled = view
        .plan_search(&mut filter("title=*"), &|_| true)
        .expect("read");
    let SearchCandidateSource::Ids(titled) = titled else {
        panic!("the index also finds the objects that have any title");
    };
    assert!(titled.contains(&object_id(3)) && !titled.contains(&object_id(0)));

    let admins = view
        .plan_search(&mut filter("title=Admin"), &|_| true)
        .expect("read");
    let (mut seen, mut after) = (Vec::new(), None);
    let pages = SearchPageLimits {
        objects: 7,
        ..SearchPageLimits::ALL
    };
    loop {
        let page = view.objects(&admins, after, pages, |_| Ok(true));
        let (found, next) = page.expect("read");
        seen.extend(found.iter().map(|object| object.id));
        match next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    let expected = (0..60).filter(|number| number % 3 != 1 && ![0, 3].contains(number));
    assert_eq!(seen, expected.map(object_id).collect::<Vec<_>>());
    for text in [
        "title=École",
        "title=Admin*",
        "not title=Admin",
        "title=Admin or title=Boss",
        "mail=a@b.c",
    ] {
        assert_eq!(filter(text).index_key(view.schema()), None, "{text}");
    }
}

#[test]
fn a_search_for_a_prefix_reads_few_objects_and_finds_the_same_as_a_search_of_all() {
    let folder = TempDir::new().expect("folder");
    let store = store(&folder);
    let family_name = Schema::builtin()
        .by_name("family_name")
        .expect("built in")
        .number;
    let names = [
        "Nov",
        "Novak",
        "novakova",
        "NOVÁK",
        "Nowak",
        "No",
        "Ko",
        "Novikov",
        "NOVİKOV",
        "Aalto",
        "Zimmermann-Novak",
    ];
    let operations = (0..).zip(names).flat_map(|(number, name)| {
        let named = Operation::Change {
            target: ObjectSelector::AccountId(object_id(number)),
            expected_version: None,
            edits: vec![AttributeEdit::set(
                family_name,
                AttributeValue::Text(name.to_owned()),
            )],
            verifier: HashChange::Keep,
            members: None,
        };
        [create(number, number, false), named]
    });
    let written = store.write(|state| {
        for (index, operation) in (1..).zip(operations) {
            let at = RaftLogPosition { term: 1, index };
            state.command(at, &encode_command(&command(index, operation)))?;
        }
        Ok(())
    });
    written.expect("written");
    let view = store.read().expect("a view");
    for (text, read, results) in [
        ("family_name=nov*", 6, 6),
        ("family_name=NOVAK*", 2, 2),
        ("family_name=nová*", 6, 1),
        ("family_name=novi*", 6, 2),
        ("family_name=x*", 0, 0),
        ("login_name=Name1*", 2, 2),
        ("api_address=*", 0, 0),
        ("login_name=name1* or family_name=z*", 2, 2),
    ] {
        let filter = SearchFilter::parse(view.schema(), text).expect("a condition");
        let search = |source: &SearchCandidateSource| {
            let page = view.objects(source, None, SearchPageLimits::ALL, |object| {
                filter.matches(&view, object)
            });
            page.expect("read").0
        };
        let source = view
            .plan_search(&mut filter.clone(), &|_| true)
            .expect("read");
        assert!(
            matches!(&source, SearchCandidateSource::Ids(ids) if ids.len() == read),
            "{text}: {source:?}"
        );
        assert_eq!(
            search(&source),
            search(&SearchCandidateSource::All),
            "{text}"
        );
        assert_eq!(search(&source).len(), results, "{text}");
    }
}

#[test]
fn a_read_transaction_has_the_schema_of_its_revision() {
    let folder = TempDir::new().expect("folder");
    let names = |schema: &Schema| -> Vec<String> {
        let rows = schema.custom_attributes().iter();
        rows.map(|row| row.name.to_string()).collect()
    };
    let run = |store: &DirectoryStore, index: u64, operation| {
        let at = RaftLogPosition { term: 1, index };
        store.write(|state| state.command(at, &encode_command(&command(index, operation))))
    };
    {
        let store = store(&folder);
        run(&store, 1, define(0)).expect("written");
        let before = store.read().expect("a view");
        let failed = store.write(|state| {
            let at = RaftLogPosition { term: 1, index: 2 };
            state.command(at, &encode_command(&command(2, define(1))))?;
            Err::<(), _>(Fault::new("testing", "the batch fails"))
        });
        assert!(failed.is_err());
        assert_eq!(
            names(&store.schema()),
            ["site_0"],
            "nothing of a batch that failed"
        );
        run(&store, 3, define(2)).expect("written");
        assert_eq!(names(before.schema()), ["site_0"]);
        assert_eq!(
            names(store.read().expect("a view").schema()),
            ["site_0", "site_2"]
        );
        store.checkpoint().expect("a checkpoint");
    }
    assert_eq!(names(&store(&folder).schema()), ["site_0", "site_2"]);
}

#[test]
fn a_state_is_at_its_last_checkpoint_after_a_restart() {
    let folder = TempDir::new().expect("folder");
    {
        let store = filled(&folder, 5);
        let durable = store.checkpoint().expect("a checkpoint");
        assert_eq!(durable.applied, Some(RaftLogPosition { term: 1, index: 5 }));
    }
    let store = store(&folder);
    assert_eq!(
        store.durable().applied,
        Some(RaftLogPosition { term: 1, index: 5 })
    );
    assert_eq!(
        store.read().expect("view").count_accounts().expect("count"),
        5
    );
}

#[test]
fn a_new_state_file_gets_its_name_when_it_is_complete() {
    let folder = TempDir::new().expect("folder");
    let disk = disk(&folder);
    drop(disk.open_state("state.redb", false).expect("a file"));
    let inode =
        |name| fs::metadata(folder.path().join("data").join(name)).map(|metadata| metadata.ino());
    let empty = inode("state.redb").expect("a file");
    let store =
        DirectoryStore::open(Arc::clone(&disk), StateStoreOptions::default()).expect("a state");
    assert_ne!(
        inode("state.redb").expect("a file"),
        empty,
        "written in place"
    );
    assert_eq!(
        store.read().expect("view").count_accounts().expect("count"),
        0
    );
}

#[test]
fn a_read_after_a_change_sees_the_change() {
    let folder = TempDir::new().expect("folder");
    let store = filled(&folder, 5);
    assert_eq!(
        store.read().expect("view").count_accounts().expect("count"),
        5
    );
    let late = command(99, create(99, 99, false));
    let at = RaftLogPosition { term: 1, index: 6 };
    store
        .write(|state| state.command(at, &encode_command(&late)))
        .expect("written");
    assert_eq!(
        store.read().expect("view").count_accounts().expect("count"),
        6
    );
}

#[test]
fn the_members_of_a_group_are_collected_only_up_to_a_limit() {
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    let group_with = |id: u8, with: Vec<ObjectSelector>| {
        let mut operation = create_group(id, id);
        if let Operation::Create { members, .. } = &mut operation {
            *members = with;
        }
        operation
    };
    let account = |id| ObjectSelector::AccountId(object_id(id));
    let inner = ObjectSelector::GroupId(object_id(2));
    let operations = [
        create(0, 0, false),
        create(1, 1, false),
        group_with(2, vec![account(0)]),
        group_with(3, vec![account(1), inner]),
    ];
    for (index, operation) in (1..).zip(operations) {
        let at = RaftLogPosition { term: 1, index };
        let command = encode_command(&command(index, operation));
        let applied = store.write(|state| state.command(at, &command));
        applied.expect("written").outcome.result.expect("created");
    }
    let view = store.read().expect("a view");
    let members = |limit| view.members_at_any_depth(&object_id(3), limit);
    let all = [0, 1, 2].map(object_id).to_vec();
    assert_eq!(members(3).expect("read"), Some(all));
    assert_eq!(members(2).expect("read"), None);
}

/// A row in the middle of a table makes the next checkpoint write a page for this row alone.
#[test]
fn a_create_inserts_in_the_middle_only_of_the_index_of_names() {
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    let create_and_list_keys = |id: u8, name: u8| {
        let index = u64::from(id) + 1;
        let command = Command {
            // Clients begin a request id with the last revision that they have seen.
            request: RequestId::new(Revision(index - 1), u64::MAX - index),
            ..command(index, create(id, name, true))
        };
        let at = RaftLogPosition { term: 1, index };
        let applied = store.write(|state| state.command(at, &encode_command(&command)));
        applied.expect("written").outcome.result.expect("created");
        let view = store.view().expect("a view");
        let keys = |table| scan::first_rows(&*view, table, None, 10, |key, _| Ok(key.to_vec()));
        // The first table has a fixed number of rows.
        TABLES[1..]
            .iter()
            .map(|table| keys(table).expect("read"))
            .collect::<Vec<_>>()
    };
    let before = create_and_list_keys(0, 9);
    let after = create_and_list_keys(1, 1);
    let tables = TABLES[1..].iter().zip(before.iter().zip(&after));
    let changed = tables.filter(|(_, (before, after))| before != after);
    let is_appended =
        changed.map(|(table, (before, after))| (table.name, after.starts_with(before)));
    assert_eq!(
        is_appended.collect::<Vec<_>>(),
        [
            ("objects", true),
            ("unique", false),
            ("verifiers", true),
            ("changes", true),
            ("outcomes", true),
            ("new_events", true)
        ]
    );
}

#[test]
fn the_pages_of_a_search_have_every_match_once() {
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    store
        .write(|state| {
            for number in 0..20_u8 {
                let at = RaftLogPosition {
                    term: 1,
                    index: u64::from(number) + 1,
                };
                let operation = match number % 4 {
                    3 => create_group(number, number),
                    _ => create(number, number, false),
                };
                state.command(at, &encode_command(&command(at.index, operation)))?;
            }
            Ok(())
        })
        .expect("written");
    let view = store.read().expect("a view");
    let number = |object: &quorid_directory::DirectoryObject| object.id.as_bytes()[15] - 1;
    let even = |object: &quorid_directory::DirectoryObject| Ok(number(object).is_multiple_of(2));
    for stretch in [
        SearchPageLimits {
            objects_read: 3,
            ..SearchPageLimits::ALL
        },
        SearchPageLimits {
            objects: 2,
            ..SearchPageLimits::ALL
        },
        SearchPageLimits {
            bytes: 1,
            ..SearchPageLimits::ALL
        },
        SearchPageLimits {
            bytes_read: 1,
            ..SearchPageLimits::ALL
        },
        SearchPageLimits::ALL,
    ] {
        let (mut found, mut after) = (Vec::new(), None);
        loop {
            let (objects, next) = view
                .objects(&SearchCandidateSource::All, after, stretch, even)
                .expect("read");
            assert!(objects.len() <= stretch.objects);
            found.extend(objects.iter().map(number));
            match next {
                Some(next) => after = Some(next),
                None => break,
            }
        }
        assert_eq!(found, [0, 2, 4, 6, 8, 10, 12, 14, 16, 18], "{stretch:?}");
    }
}

#[test]
fn from_level_14_the_groups_that_new_members_have_do_not_limit_their_number() {
    let folder = tempfile::tempdir().expect("a folder");
    let store = filled(&folder, 200);
    let users: Vec<_> = (0..200)
        .map(object_id)
        .map(ObjectSelector::AccountId)
        .collect();
    let group_id = |number: u64| ObjectId::new(Uuid::from_u128(number.into()));
    let create = |index: u64, members| {
        let name = GroupName::parse(&format!("g{index}")).expect("valid");
        let group = Operation::Create {
            id: group_id(index),
            kind: ObjectKind::Group,
            edits: vec![AttributeEdit::group_name(&name)],
            verifier: None,
            members,
        };
        let reply = store.write(|state| {
            state.command(
                RaftLogPosition { term: 1, index },
                &encode_command(&command(index, group)),
            )
        });
        reply.expect("written").outcome.result.map(drop)
    };
    create(1_000, users.clone()).expect("created");
    // Each of 25 groups above the first one is in the same 25 others: 651 memberships above each
    // user.
    for index in 1_001..=1_050 {
        let inner = if index <= 1_025 {
            1_000..=1_000
        } else {
            1_001..=1_025
        };
        create(
            index,
            inner.map(group_id).map(ObjectSelector::GroupId).collect(),
        )
        .expect("created");
    }
    let before = store.rows_read();
    assert_eq!(create(1_051, users.clone()), Ok(()));
    assert!(store.rows_read() - before < 200 * 20);

    let older = quorid_directory::StateChangeEvent::LevelRaised {
        to: FeatureLevel(13),
    };
    store.write(|state| state.record(&older)).expect("written");
    let limit = quorid_directory::DirectoryLimit::MembershipsLookedAt;
    assert_eq!(
        create(1_052, users),
        Err(quorid_directory::Rejection::LimitExceeded { limit })
    );
}

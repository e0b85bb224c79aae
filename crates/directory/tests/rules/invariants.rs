//! Property tests: random sequences of commands never violate the invariants of the directory.

use std::collections::{BTreeMap, BTreeSet};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, admin, by_group_name, changed, command,
    create_token, free_name, keep, logged_in, login, names, new_token, number, request_at,
    request_seen, request_timed, revoke_tokens, set, token_id, value, verifier, with_token,
};
use proptest::prelude::*;
use quorid_directory::{
    AttributeEdit, Command, CommandOutcome, EditAction, Effect, GroupMemberEdits, HashChange,
    MemoryState, NewTokenSpec, ObjectChangeKind, ObjectId, ObjectKind, ObjectSelector, Operation,
    Principal, Rejection, RequestId, Retention, Revision, StateChangeEvent, StateView, Time,
    TokenPurpose, TokenScope,
};

const NAMES: [&str; 6] = ["ana", "ANA", "ben", "josé", "JOSE\u{301}", "νίκος"];

const GROUPS: [&str; 4] = ["staff", "Staff", "dev", "ops"];

/// Low retention limits, so that the commands of a test remove many outcomes and history records.
const SMALL: Retention = Retention {
    window: 6,
    behind_max_ms: 10,
    forgotten_max: 2,
    outcomes_max: 10,
    later_keys_max: 3,
    ahead_max_ms: 10,
    history_ms: 100,
    history_bytes: 1500,
    ended_memberships_max: 0,
    redacted_bytes_max: 0,
    deleted_subgroups_max: 2,
    settled_members_max: 1,
};

fn selectors() -> impl Strategy<Value = ObjectSelector> {
    prop_oneof![
        3 => (0..40_u8).prop_map(|number| ObjectSelector::AccountId(account_id(number))),
        3 => prop::sample::select(&NAMES[..]).prop_map(|name| ObjectSelector::Username(login(name))),
        1 => groups(),
    ]
}

fn groups() -> impl Strategy<Value = ObjectSelector> {
    prop_oneof![
        1 => (0..40_u8).prop_map(|number| ObjectSelector::GroupId(account_id(number))),
        3 => prop::sample::select(&GROUPS[..]).prop_map(by_group_name),
    ]
}

fn principals() -> impl Strategy<Value = Principal> {
    prop_oneof![
        6 => Just(admin()),
        1 => Just(Principal::Unauthenticated),
        2 => (0..40_u8, 0..40_u64).prop_map(|(account, password)| logged_in(account, password)),
        1 => (0..40_u8, 0..40_u8).prop_map(|(token, account)| with_token(token, account)),
    ]
}

fn verifier_changes() -> impl Strategy<Value = HashChange> {
    prop_oneof![
        Just(HashChange::Keep),
        "[xy]".prop_map(|salt| HashChange::Set(verifier(&salt))),
        "[xy]".prop_map(|salt| HashChange::Rehash(verifier(&salt))),
        Just(HashChange::Remove),
    ]
}

fn versions() -> impl Strategy<Value = Option<Revision>> {
    prop::option::weighted(0.2, (0..40_u64).prop_map(Revision))
}

/// Generates random edits of every kind, for required, unique and multi-valued attributes and for
/// references.
fn edits() -> impl Strategy<Value = AttributeEdit> {
    let named = |name: &'static str, texts: &'static [&'static str]| {
        let values = prop::sample::subsequence(texts, 1..=texts.len().min(2));
        (
            Just(number(name)),
            values.prop_map(move |texts| {
                texts
                    .into_iter()
                    .map(|text| value(name, text))
                    .collect::<Vec<_>>()
            }),
        )
    };
    let attribute = prop_oneof![
        named("login_name", &NAMES),
        named("real_name", &["A", "B"]),
        named(
            "mail",
            &[
                "a@example.org",
                "A@Example.org",
                "b@example.org",
                "c@example.org"
            ]
        ),
        named("title", &["A", "B"]),
        named(
            "manager",
            &["ana", "ben", "01010101-0101-0101-0101-010101010101"]
        ),
        named("group_name", &GROUPS),
        named("description", &["A", "B"]),
        named("posix_number", &["65536", "65537", "500"]),
        named("role", &["user_manager", "help_desk", "operator"]),
    ];
    (attribute, 0..8_u8).prop_map(|((attribute, values), action)| AttributeEdit {
        attribute,
        action: match action {
            0 => EditAction::Clear,
            1 => EditAction::Remove(values),
            7 => EditAction::Assign,
            2 | 3 => EditAction::Add(values),
            _ => EditAction::Replace(values),
        },
    })
}

/// Generates random operations. `commands` sets the ids of new accounts and tokens later.
fn operations() -> impl Strategy<Value = Operation> {
    let name = prop::sample::select(&NAMES[..]);
    let more = || prop::collection::vec(edits(), 0..3);
    let create = (name, "[AB]", more(), prop::option::of("[xy]")).prop_map(
        |(username, full_name, more, salt)| Operation::Create {
            id: account_id(0),
            kind: ObjectKind::User,
            edits: [names(username, &full_name), more].concat(),
            verifier: salt.map(|salt| verifier(&salt)),
            members: Vec::new(),
        },
    );
    let change = (selectors(), versions(), more(), verifier_changes()).prop_map(
        |(target, expected_version, edits, verifier)| Operation::Change {
            target,
            expected_version,
            edits,
            verifier,
            members: None,
        },
    );
    let delete =
        (selectors(), versions()).prop_map(|(target, expected_version)| Operation::Delete {
            target,
            expected_version,
        });
    let some = || prop::collection::vec(selectors(), 0..3);
    let create_group =
        (prop::sample::select(&GROUPS[..]), some()).prop_map(|(name, members)| Operation::Create {
            id: account_id(0),
            kind: ObjectKind::Group,
            edits: vec![set("group_name", name)],
            verifier: None,
            members,
        });
    let described = prop::option::of("[xy]");
    let members = (groups(), versions(), some(), some(), described).prop_map(
        |(target, expected_version, add, remove, described)| Operation::Change {
            target,
            expected_version,
            edits: described
                .map(|text| set("description", &text))
                .into_iter()
                .collect(),
            verifier: HashChange::Keep,
            members: Some(GroupMemberEdits { add, remove }),
        },
    );
    let revert = (0..40_u64).prop_map(|revision| Operation::Revert {
        revision: Revision(revision),
    });
    let gone = (selectors(), 0..4_u8).prop_map(|(target, purged)| match purged {
        0 => Operation::Purge { target },
        _ => Operation::Restore { target },
    });
    let freed = prop::sample::select(&NAMES[..]).prop_map(free_name);
    let created = (selectors(), prop::option::of(0..60_u64), 0..4_u8).prop_map(
        |(account, lifetime_ms, purpose)| {
            let token = NewTokenSpec {
                purpose: match purpose {
                    0 => TokenPurpose::Session,
                    1 => TokenPurpose::PasswordLink,
                    2 => TokenPurpose::ClientSecret,
                    _ => TokenPurpose::Program,
                },
                lifetime_ms,
                ..new_token(0, TokenScope::Write)
            };
            create_token(account, token)
        },
    );
    let revoked = (selectors(), prop::option::of(0..40_u8))
        .prop_map(|(account, which)| revoke_tokens(account, which));
    let used = (0..40_u8).prop_map(|token| Operation::NoteTokenUse {
        token: token_id(token),
    });
    prop_oneof![
        3 => create,
        3 => change,
        2 => delete,
        2 => create_group,
        4 => members,
        2 => revert,
        3 => gone,
        1 => freed,
        3 => created,
        1 => revoked,
        1 => used,
    ]
}

/// Generates settings that keep deleted objects and former usernames for no time, for a few
/// commands, or for the whole test.
fn kept() -> impl Strategy<Value = Operation> {
    let ms = || prop::sample::select(&[0, 15, 60, 1_000][..]);
    (ms(), ms()).prop_map(|(tombstones, names)| Operation::Configure(keep(tombstones, names)))
}

/// Generates commands with unusual times and request ids. The clocks of leaders and clients jump.
/// Some clients have seen only old revisions, or revisions that do not exist. Some request ids
/// contain times, and some are used twice.
fn commands() -> impl Strategy<Value = Vec<Command>> {
    let one = (
        (principals(), operations()),
        0..20_u64,
        0..12_u64,
        0..4_u8,
        (prop::bool::weighted(0.2), prop::bool::weighted(0.3)),
    );
    (kept(), prop::collection::vec(one, 1..40)).prop_map(|(kept, parts)| {
        let mut commands = vec![command(request_at(0, 9), 0, kept)];
        for (index, (asked, leader, behind, salt, (retry, timed))) in parts.into_iter().enumerate()
        {
            let (principal, mut operation) = asked;
            let ms = 4 * index as u64;
            let number = u8::try_from(index).expect("few") + 1;
            if let Operation::Create { id, .. } = &mut operation {
                *id = account_id(number);
            }
            if let Operation::CreateToken { token, .. } = &mut operation {
                token.id = token_id(number);
            }
            // Request ids contain a revision that the client has seen. The command with this index
            // gets the revision `index + 2`, so most request ids contain a recent revision.
            let seen = (index as u64 + 3).saturating_sub(behind);
            let request = if timed {
                request_timed(ms + 30 - 4 * behind.min(7), salt)
            } else {
                request_seen(seen, salt)
            };
            let new = Command {
                principal,
                ..command(request, ms + leader, operation)
            };
            match commands.get(index / 2) {
                Some(earlier) if retry => {
                    let again = Command {
                        time: new.time,
                        ..earlier.clone()
                    };
                    commands.push(again);
                }
                _ => commands.push(new),
            }
        }
        commands
    })
}

/// Checks that the outcome of a command matches its events.
fn assert_told_truly(outcome: &CommandOutcome, events: &[StateChangeEvent]) {
    if matches!(outcome.result, Ok(Effect::Directory)) {
        let objects = |event: &StateChangeEvent| {
            matches!(
                event,
                StateChangeEvent::ObjectStored(_) | StateChangeEvent::ObjectRemoved { .. }
            )
        };
        assert!(
            !events.iter().any(objects),
            "{events:?} was answered with {outcome:?}"
        );
        return;
    }
    let mut stored = events.iter().filter_map(|event| match event {
        StateChangeEvent::ObjectStored(object) => Some((object.id, Some(object))),
        StateChangeEvent::ObjectRemoved { id } => Some((*id, None)),
        StateChangeEvent::UniqueValueAssigned { .. }
        | StateChangeEvent::UniqueValueFreed { .. }
        | StateChangeEvent::TombstoneStored(_)
        | StateChangeEvent::TombstoneRemoved { .. }
        | StateChangeEvent::FormerMembershipStored { .. }
        | StateChangeEvent::FormerMembershipRemoved { .. }
        | StateChangeEvent::MembershipsSuspended { .. }
        | StateChangeEvent::SuspensionEnded { .. }
        | StateChangeEvent::StagedChangeStored(_)
        | StateChangeEvent::StagedChangeRemoved { .. }
        | StateChangeEvent::StagedMemberStored { .. }
        | StateChangeEvent::StagedMemberRemoved { .. }
        | StateChangeEvent::NameReserved { .. }
        | StateChangeEvent::ReservationEnded { .. }
        | StateChangeEvent::ChangeRedacted { .. }
        | StateChangeEvent::RedactionDeferred { .. }
        | StateChangeEvent::RedactionEnded { .. }
        | StateChangeEvent::MemberAdded(_)
        | StateChangeEvent::MemberRemoved(_)
        | StateChangeEvent::AttributeDefined(_)
        | StateChangeEvent::NumberCounterAdvanced { .. }
        | StateChangeEvent::SettingChanged(_)
        | StateChangeEvent::Revoked(_)
        | StateChangeEvent::LevelRaised { .. }
        | StateChangeEvent::VerifierStored { .. }
        | StateChangeEvent::VerifierRemoved { .. }
        | StateChangeEvent::InvitationStored(_)
        | StateChangeEvent::InvitationRemoved { .. }
        | StateChangeEvent::TokenStored(_)
        | StateChangeEvent::TokenRemoved { .. }
        | StateChangeEvent::OutcomeRecorded { .. }
        | StateChangeEvent::ChangeRecorded { .. }
        | StateChangeEvent::ChangeForgotten { .. }
        | StateChangeEvent::OutcomeForgotten { .. }
        | StateChangeEvent::KeyQueued(_)
        | StateChangeEvent::KeyDequeued(_)
        | StateChangeEvent::TimedRequestsFloorRaised { .. }
        | StateChangeEvent::LastLoginStored { .. }
        | StateChangeEvent::LastLoginRemoved { .. }
        | StateChangeEvent::MembershipEndSet { .. }
        | StateChangeEvent::OriginsSet { .. }
        | StateChangeEvent::DeadlineStored(_)
        | StateChangeEvent::DeadlineRemoved(_)
        | StateChangeEvent::TargetStored(_)
        | StateChangeEvent::TargetRemoved(_)
        | StateChangeEvent::CopySet { .. }
        | StateChangeEvent::MembershipRequestStored(_)
        | StateChangeEvent::MembershipRequestRemoved(_)
        | StateChangeEvent::GroupNoticeStored(_)
        | StateChangeEvent::GroupNoticeRemoved(_)
        | StateChangeEvent::ChecklistSet { .. }
        | StateChangeEvent::SsoConfigured(_)
        | StateChangeEvent::CertificatesStored(_)
        | StateChangeEvent::NotificationsStored(_)
        | StateChangeEvent::SourceSet { .. }
        | StateChangeEvent::LoginEpochBegun(_)
        | StateChangeEvent::SweepCursorStored(_)
        | StateChangeEvent::BackchannelLogoutStored(_)
        | StateChangeEvent::BackchannelLogoutRemoved { .. }
        | StateChangeEvent::AssertionStored(_)
        | StateChangeEvent::AssertionRemoved { .. }
        | StateChangeEvent::ClockSet { .. } => None,
    });
    let done = stored.next();
    let restored =
        |event: &StateChangeEvent| matches!(event, StateChangeEvent::TombstoneRemoved { .. });
    let moves = matches!(done, Some((_, None))) || events.iter().any(restored);
    for (_, other) in stored {
        let is_group = other.is_some_and(|object| object.kind == ObjectKind::Group);
        assert!(
            moves && is_group,
            "only groups that lost or got a member besides"
        );
    }
    match (done, &changed(outcome.clone())) {
        (Some((_, Some(object))), Ok(change)) => {
            assert_ne!(change.change_kind, ObjectChangeKind::Deleted);
            let told = (change.id, change.kind, change.version);
            assert_eq!((object.id, object.kind, object.version), told);
        }
        (Some((id, None)), Ok(change)) => {
            assert_eq!(
                (change.change_kind, change.id),
                (ObjectChangeKind::Deleted, id)
            );
        }
        (None, Ok(change)) => {
            // The object already had the requested values, or the command erased an object that was
            // deleted earlier.
            assert!(
                [ObjectChangeKind::Changed, ObjectChangeKind::Purged].contains(&change.change_kind)
            );
        }
        (None, Err(_)) => {
            let changes = events.iter().any(|event| {
                matches!(
                    event,
                    StateChangeEvent::UniqueValueAssigned { .. }
                        | StateChangeEvent::VerifierStored { .. }
                )
            });
            assert!(!changes, "{events:?} was answered with {outcome:?}");
        }
        (Some(done), Err(told)) => panic!("{done:?} was answered with {told:?}"),
    }
}

fn is_about_requests(rejection: &Rejection) -> bool {
    matches!(
        rejection,
        Rejection::RequestExpired { .. }
            | Rejection::TimedRequestExpired { .. }
            | Rejection::RequestReused { .. }
            | Rejection::RequestFromFuture { .. }
            | Rejection::TimedRequestFromFuture { .. }
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(500) })]

    #[test]
    fn random_commands_violate_no_invariant(commands in commands()) {
        let mut log = CommandExecutingTestDirectory::with(SMALL);
        let mut ever: BTreeMap<ObjectId, Time> = BTreeMap::new();
        let mut gone: BTreeSet<ObjectId> = BTreeSet::new();
        for command in &commands {
            let before = log.directory.clone();
            let outcome = log.execute(command);
            log.directory.assert_invariants();
            if before.outcomes().contains_key(&command.request) {
                prop_assert_eq!(log.directory.objects(), before.objects());
                prop_assert_eq!(log.directory.outcomes(), before.outcomes());
            } else {
                assert_told_truly(&outcome, &log.events);
                prop_assert!(outcome.revision == Revision(log.revision));
            }
            // An account never changes its id, and the id of an erased account never appears again.
            for (id, account) in log.directory.objects() {
                prop_assert!(!gone.contains(id) || before.tombstones().contains_key(id));
                let created = ever.entry(*id).or_insert(account.created.time);
                prop_assert_eq!(*created, account.created.time);
            }
            gone.retain(|id| !log.directory.objects().contains_key(id));
            gone.extend(ever.keys().filter(|id| !log.directory.objects().contains_key(id)));
            // The directory's clock shows the time of the last command, or a slightly later time.
            let Ok(now) = log.directory.clock();
            prop_assert!(now >= command.time);
            prop_assert!(now.0 - command.time.0 <= SMALL.behind_max_ms);
        }
    }

    #[test]
    fn no_request_is_executed_twice(commands in commands()) {
        let mut log = CommandExecutingTestDirectory::with(SMALL);
        let mut executed: BTreeSet<RequestId> = BTreeSet::new();
        for command in &commands {
            log.execute(command);
            for event in &log.events {
                if let StateChangeEvent::OutcomeRecorded { request, .. } = event {
                    prop_assert!(executed.insert(*request), "{} twice", request);
                }
            }
        }
    }

    #[test]
    fn same_command_again_changes_nothing(commands in commands()) {
        let mut log = CommandExecutingTestDirectory::with(SMALL);
        for command in &commands {
            let first = log.execute(command);
            // Skip requests that were rejected because their id contains a future revision or time:
            // a retry may be executed once that revision or time is reached.
            if let Err(
                Rejection::RequestFromFuture { .. } | Rejection::TimedRequestFromFuture { .. },
            ) = &first.result
            {
                continue;
            }
            let before = log.directory.clone();
            let again = log.execute(command);
            prop_assert_eq!(&log.events, &[]);
            prop_assert_eq!(&log.directory, &before);
            let forgotten = !before.outcomes().contains_key(&command.request);
            let refused = again.result.as_ref().is_err_and(is_about_requests);
            prop_assert!(refused || forgotten || again == first);
        }
    }

    #[test]
    fn stored_outcomes_hardly_exceed_the_limits(commands in commands()) {
        let mut log = CommandExecutingTestDirectory::with(SMALL);
        for command in &commands {
            log.execute(command);
            let count = log.directory.outcomes().len() as u64;
            prop_assert!(count <= SMALL.window + 1 + SMALL.outcomes_max);
            let forgotten = log.events.iter();
            let forgotten = forgotten.filter(|event| matches!(event, StateChangeEvent::OutcomeForgotten { .. }));
            // One command may remove the maximum number of outcomes twice: for request ids with
            // revisions, and for request ids with times.
            prop_assert!(forgotten.count() <= 2 * SMALL.forgotten_max);
        }
        prop_assert!(log.directory.clock() >= Ok(Time(START)));
    }

    #[test]
    fn state_is_the_same_from_commands_and_from_events(commands in commands()) {
        let mut log = CommandExecutingTestDirectory::with(SMALL);
        let mut copy = MemoryState::new();
        for command in &commands {
            log.execute(command);
            for event in &log.events {
                copy.apply(event);
            }
        }
        prop_assert_eq!(copy, log.directory);
    }
}

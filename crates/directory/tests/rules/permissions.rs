//! Tests of permissions: every kind of client with every operation on every kind of object.

use std::{cell::Cell, collections::BTreeSet, convert::Infallible};

use quorid_directory::{
    AccountToken, ChangeAuthor, Command, DirectoryLimit, DirectoryObject, DirectorySetting,
    GroupMemberEdits, GroupMembership, HashChange, MemoryState, NewTokenSpec, ObjectId, ObjectKind,
    ObjectSelector, ObjectView, Operation, Principal, Rejection, Revision, Role, Schema, SearchKey,
    StateChangeEvent, TokenId, TokenPurpose, TokenScope, Tombstone, UniqueValueKey, all_groups_of,
    roles_of,
};

use crate::support::{
    CommandExecutingTestDirectory, TestCommandObjectChange, account_id, admin, by_group_name,
    by_login, change, change_verifier, command, create, create_token, create_with_password, delete,
    free_name, logged_in, members, names, new_token, purge, request_at, restore, revoke_tokens,
    set, verifier, with_token,
};

/// The kinds of clients in the permissions table, each with its letter.
const ASKING: &[(char, &str)] = &[
    ('o', "an operator, by certificate"),
    ('O', "an account with the role operator"),
    ('m', "a user manager"),
    ('h', "somebody of the help desk"),
    ('r', "a reader"),
    ('s', "the account itself"),
    ('x', "another account"),
    ('a', "anyone"),
];

/// Creates a directory for the permissions table. The accounts `opal`, `mona`, `hedy` and `rita`
/// have a role each, `mona` through a nested group. The accounts `otto` and `xena` have no role.
/// The accounts `open` and `inez` have no password, and `inez` has a role through a nested group.
fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    for (id, name) in (1..).zip(["opal", "mona", "hedy", "rita", "otto", "xena"]) {
        log.run(create_with_password(id, name, "x")).expect("made");
    }
    log.run(create(7, "open")).expect("made");
    log.run(create(8, "inez")).expect("made");
    for (id, name, role) in [
        (11, "operators", Some(Role::Operator)),
        (12, "managers", Some(Role::UserManager)),
        (13, "desk", Some(Role::HelpDesk)),
        (14, "readers", Some(Role::Reader)),
        (15, "team", None),
        (16, "inner", None),
    ] {
        let mut edits = vec![set("group_name", name)];
        edits.extend(role.map(|role| set("role", role.as_str())));
        log.run(create_object(id, ObjectKind::Group, edits))
            .expect("made");
    }
    for (group, member) in [
        ("operators", by_login("opal")),
        ("managers", by_group_name("inner")),
        ("inner", by_login("mona")),
        ("inner", by_login("inez")),
        ("desk", by_login("hedy")),
        ("readers", by_login("rita")),
        ("team", by_login("otto")),
    ] {
        log.run(members(group, vec![member], vec![])).expect("made");
    }
    let username = vec![set("login_name", "gitea")];
    log.run(create_object(10, ObjectKind::Service, username))
        .expect("made");
    for id in 1..=6 {
        for (number, scope) in [(id, TokenScope::Write), (id + 100, TokenScope::Read)] {
            let account = ObjectSelector::AccountId(account_id(id));
            log.run(create_token(account, new_token(number, scope)))
                .expect("created");
        }
    }
    log
}

fn create_object(
    id: u8,
    kind: ObjectKind,
    edits: Vec<quorid_directory::AttributeEdit>,
) -> Operation {
    Operation::Create {
        id: account_id(id),
        kind,
        edits,
        verifier: None,
        members: Vec::new(),
    }
}

/// The client that a letter in the permissions table stands for. The letter `s` stands for the
/// target account itself, which has the number `itself`.
fn principal(column: char, itself: Option<u8>) -> Option<Principal> {
    let account = |id: u8| logged_in(id, id.into());
    Some(match column {
        'o' => admin(),
        'O' => account(1),
        'm' => account(2),
        'h' => account(3),
        'r' => account(4),
        's' => account(itself?),
        'x' => account(6),
        _ => Principal::Unauthenticated,
    })
}

fn user(name: &str, more: &[(&str, &str)]) -> Operation {
    let more = more.iter().map(|(name, text)| set(name, text));
    let edits = names(name, "New").into_iter().chain(more).collect();
    create_object(20, ObjectKind::User, edits)
}

fn group(more: &[(&str, &str)]) -> Operation {
    let more = more.iter().map(|(name, text)| set(name, text));
    let edits = [set("group_name", "new")].into_iter().chain(more);
    create_object(20, ObjectKind::Group, edits.collect())
}

fn password_link() -> NewTokenSpec {
    NewTokenSpec {
        purpose: TokenPurpose::PasswordLink,
        ..new_token(200, TokenScope::Write)
    }
}

fn new_password() -> HashChange {
    HashChange::Set(verifier("y"))
}

/// A row of the permissions table: name of the operation, number of the target account if it can
/// log in, the operation, and the letters of the clients that can do it.
type AuthorizationTestCase = (&'static str, Option<u8>, Operation, &'static str);

fn edit(target: &ObjectSelector, name: &str, text: &str) -> Operation {
    change(target.clone(), vec![set(name, text)])
}

fn rows_of_new_objects() -> Vec<AuthorizationTestCase> {
    vec![
        ("make an account", None, user("new", &[]), "oOma"),
        (
            "make one with a mail address",
            None,
            user("new", &[("mail", "new@example.org")]),
            "oOm",
        ),
        (
            "make one with a number",
            None,
            user("new", &[("posix_number", "70000")]),
            "oO",
        ),
        ("make a group", None, group(&[]), "oOm"),
        (
            "make a group with a role",
            None,
            group(&[("role", "reader")]),
            "oO",
        ),
    ]
}

/// Rows of the permissions table for accounts without a role and with one, each with and without a
/// password.
fn rows_of_accounts() -> Vec<AuthorizationTestCase> {
    let mut table = Vec::new();
    for (name, itself, may) in [
        ("otto", Some(5), ["oOms", "oOms", "oOm", "oOmhs", "oOms"]),
        ("open", None, ["oOma", "oOma", "oOm", "oOmha", "oOma"]),
        ("rita", Some(4), ["oOrs", "oO", "oO", "oOrs", "oOrs"]),
        ("mona", Some(2), ["oOms", "oO", "oO", "oOms", "oOms"]),
        ("inez", None, ["oO", "oO", "oO", "oO", "oO"]),
    ] {
        let target = by_login(name);
        let [owners, username, managers, password, all] = may;
        table.extend([
            ("phone", itself, edit(&target, "phone", "112"), owners),
            (
                "login name",
                itself,
                edit(&target, "login_name", "renamed"),
                username,
            ),
            ("title", itself, edit(&target, "title", "Dr"), managers),
            (
                "disabled",
                itself,
                edit(&target, "disabled", "true"),
                managers,
            ),
            (
                "number",
                itself,
                edit(&target, "posix_number", "70000"),
                "oO",
            ),
            (
                "new password",
                itself,
                change_verifier(target.clone(), new_password()),
                password,
            ),
            (
                "link for a new password",
                itself,
                create_token(target.clone(), password_link()),
                password,
            ),
            (
                "no password",
                itself,
                change_verifier(target.clone(), HashChange::Remove),
                all,
            ),
            (
                "nothing",
                itself,
                change_verifier(target.clone(), HashChange::Keep),
                all,
            ),
            ("deletion", itself, delete(target), all),
        ]);
    }
    table
}

/// Rows of the permissions table for tokens of a service, of users without a role and of a user
/// with a role.
fn rows_of_tokens() -> Vec<AuthorizationTestCase> {
    let mut table = Vec::new();
    for (name, itself, creates, revokes) in [
        ("gitea", None, "oOm", "oOmh"),
        ("otto", Some(5), "oOs", "oOmhs"),
        ("open", None, "oO", "oOmh"),
        ("rita", Some(4), "oOrs", "oOrs"),
    ] {
        let target = by_login(name);
        let created = create_token(target.clone(), new_token(200, TokenScope::Read));
        let revoked = revoke_tokens(target, None);
        table.extend([
            ("token created", itself, created, creates),
            ("tokens revoked", itself, revoked, revokes),
        ]);
    }
    table
}

/// Rows of the permissions table for a group with a role, a group inside it, and a group without a
/// role.
fn rows_of_groups() -> Vec<AuthorizationTestCase> {
    let mut table = Vec::new();
    for (name, may) in [("managers", "oO"), ("inner", "oO"), ("team", "oOm")] {
        let target = by_group_name(name);
        table.extend([
            (
                "group's name",
                None,
                edit(&target, "group_name", "renamed"),
                may,
            ),
            (
                "group's description",
                None,
                edit(&target, "description", "x"),
                may,
            ),
            ("group's role", None, edit(&target, "role", "reader"), "oO"),
            (
                "group's number",
                None,
                edit(&target, "posix_number", "70000"),
                "oO",
            ),
            (
                "member added",
                None,
                members(name, vec![by_login("xena")], vec![]),
                may,
            ),
            (
                "member removed",
                None,
                members(name, vec![], vec![by_login("otto")]),
                may,
            ),
            ("group's deletion", None, delete(target), may),
        ]);
    }
    table
}

/// Deleted objects with and without a role, and with and without a password. Each has the letters
/// of the clients that can restore it.
fn rows_of_deleted_objects() -> Vec<(ObjectSelector, &'static str)> {
    vec![
        (by_login("otto"), "oOm"),
        (by_login("open"), "oOma"),
        (by_login("rita"), "oO"),
        (by_login("inez"), "oO"),
        (by_group_name("readers"), "oO"),
        (by_group_name("inner"), "oO"),
        (by_group_name("team"), "oOm"),
    ]
}

#[test]
fn everybody_may_do_what_the_table_says_and_nothing_else() {
    check(rows(), log);
    for (target, may) in rows_of_deleted_objects() {
        let restore = restore(target.clone());
        let purge = purge(target.clone());
        let table = [
            ("restore", None, restore, may),
            ("purge", None, purge, "oO"),
        ];
        check(table.to_vec(), || {
            let mut log = log();
            log.run(delete(target.clone())).expect("deleted");
            log
        });
    }
    let table = vec![("free a name", None, free_name("otto"), "oO")];
    check(table, || {
        let mut log = log();
        log.run(edit(&by_login("otto"), "login_name", "otto2"))
            .expect("renamed");
        log
    });
}

fn rows() -> Vec<AuthorizationTestCase> {
    let tables = [
        rows_of_new_objects(),
        rows_of_accounts(),
        rows_of_tokens(),
        rows_of_groups(),
    ];
    tables.concat()
}

/// Whether no token allows this operation. With a token, an account can neither create tokens, nor
/// change its own password, nor delete itself.
fn is_for_no_token(operation: &Operation, account: usize) -> bool {
    let names = ["opal", "mona", "hedy", "rita", "otto", "xena"];
    let itself = by_login(names[account - 1]);
    if let Operation::Change {
        target, verifier, ..
    } = operation
    {
        return *target == itself && *verifier != HashChange::Keep;
    }
    // With a token, a client can create password reset links only for other accounts. Only an admin
    // can create API tokens, and only for a service account.
    let is_admin = account == 1;
    if let Operation::CreateToken { account, token } = operation {
        if is_admin && token.purpose == TokenPurpose::Program && *account == by_login("gitea") {
            return false;
        }
        return token.purpose != TokenPurpose::PasswordLink || *account == itself;
    }
    matches!(operation, Operation::Delete { target, .. } if *target == itself)
}

#[test]
fn a_token_allows_what_its_account_and_its_scope_allow() {
    let mut compared = 0;
    for (what, _, operation, _) in rows() {
        for account in 1..=6 {
            let try_as = |principal: Principal| log().run_as(&principal, operation.clone());
            let context = format!("account {account}: {what} ({operation:?})");
            let by_reader = try_as(with_token(account + 100, account));
            let out_of_scope = matches!(by_reader, Err(Rejection::OutOfScope { .. }));
            assert!(out_of_scope, "{context}: {by_reader:?}");
            let by_token = try_as(with_token(account, account));
            if is_for_no_token(&operation, account.into()) {
                let needed = None;
                assert_eq!(by_token, Err(Rejection::OutOfScope { needed }), "{context}");
                continue;
            }
            let by_password = try_as(logged_in(account, account.into()));
            assert_eq!(by_token, by_password, "{context}");
            compared += 1;
        }
    }
    assert!(compared > 300, "{compared}");
}

fn is_deleted(log: &CommandExecutingTestDirectory, principal: &Principal) -> bool {
    matches!(principal, Principal::Account { id, .. } if log.directory.tombstones().contains_key(id))
}

fn check(table: Vec<AuthorizationTestCase>, log: impl Fn() -> CommandExecutingTestDirectory) {
    for (what, itself, operation, may) in table {
        for (column, who) in ASKING {
            let Some(principal) = principal(*column, itself) else {
                continue;
            };
            let mut log = log();
            if is_deleted(&log, &principal) {
                continue;
            }
            let before = log.directory.objects().clone();
            let ms = log.revision + 1;
            let command = Command {
                principal,
                ..command(request_at(ms, 0), ms, operation.clone())
            };
            let result = log.execute(&command).result;
            let context = format!("{who}: {what} ({operation:?})");
            match result {
                Ok(_) => assert!(may.contains(*column), "{context}: was allowed"),
                Err(Rejection::NotPermitted { .. } | Rejection::PasswordNeeded { .. }) => {
                    assert!(!may.contains(*column), "{context}: was refused");
                    assert_eq!(*log.directory.objects(), before, "{context}");
                }
                Err(other) => panic!("{context}: {other}"),
            }
        }
    }
}

/// A directory that counts the group memberships that the rules read from it.
struct ReadCountingTestDirectory<'d> {
    directory: &'d MemoryState,
    read: Cell<usize>,
}

impl ReadCountingTestDirectory<'_> {
    fn count(&self, ids: Vec<ObjectId>) -> Vec<ObjectId> {
        self.read.set(self.read.get() + 1 + ids.len());
        ids
    }
}

impl ObjectView for ReadCountingTestDirectory<'_> {
    type Error = Infallible;

    fn schema(&self) -> &Schema {
        self.directory.schema()
    }

    fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, Infallible> {
        self.directory.object(id)
    }

    fn unique_value_owner(&self, key: &UniqueValueKey) -> Result<Option<ObjectId>, Infallible> {
        self.directory.unique_value_owner(key)
    }

    fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Infallible> {
        Ok(self.count(self.directory.groups_of(member)?))
    }

    fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, Infallible> {
        Ok(self.count(self.directory.nested_groups(group)?))
    }

    fn indexed(&self, key: &SearchKey) -> Result<Vec<ObjectId>, Infallible> {
        Ok(self.count(self.directory.indexed(key)?))
    }

    fn stored_setting(&self, setting: DirectorySetting) -> Result<Option<u64>, Infallible> {
        self.directory.stored_setting(setting)
    }

    fn has_sso(&self) -> Result<bool, Infallible> {
        self.directory.has_sso()
    }

    fn level(&self) -> Result<quorid_directory::FeatureLevel, Infallible> {
        Ok(quorid_directory::FeatureLevel::SUPPORTED)
    }

    fn checklist_line(
        &self,
        account: &ObjectId,
        app: &ObjectId,
    ) -> Result<Option<quorid_directory::provisioning::Line>, Infallible> {
        self.directory.checklist_line(account, app)
    }

    fn login_epoch(&self) -> Result<Revision, Infallible> {
        self.directory.login_epoch()
    }

    fn last_login(&self, account: &ObjectId) -> Result<Option<quorid_directory::Time>, Infallible> {
        self.directory.last_login(account)
    }

    fn token(&self, id: &TokenId) -> Result<Option<AccountToken>, Infallible> {
        self.directory.token(id)
    }

    fn tombstone(&self, id: &ObjectId) -> Result<Option<Tombstone>, Infallible> {
        self.directory.tombstone(id)
    }

    fn former_memberships(&self, gone: &ObjectId) -> Result<Vec<GroupMembership>, Infallible> {
        self.directory.former_memberships(gone)
    }
}

/// Creates a directory in which the account `ana` is in 11 groups, each of which is in 100 other
/// groups.
fn in_many_groups() -> CommandExecutingTestDirectory {
    let mut log = log();
    log.run(create(9, "ana")).expect("made");
    let group = |log: &mut CommandExecutingTestDirectory, number: u16, member: ObjectSelector| {
        let mut id = [9; 16];
        id[..2].copy_from_slice(&number.to_be_bytes());
        let made = Operation::Create {
            id: ObjectId::from_bytes(id),
            kind: ObjectKind::Group,
            edits: vec![set("group_name", &format!("g{number}"))],
            verifier: None,
            members: Vec::new(),
        };
        log.run(made).expect("made");
        let joined = members(&format!("g{number}"), vec![member], vec![]);
        log.run(joined).expect("joined");
    };
    for near in 0..11 {
        group(&mut log, near * 101, by_login("ana"));
    }
    for near in 0..11 {
        for far in 1..=100 {
            let member = by_group_name(&format!("g{}", near * 101));
            group(&mut log, near * 101 + far, member);
        }
    }
    log
}

#[test]
fn roles_of_a_member_of_many_groups_are_found_with_few_reads() {
    let mut log = in_many_groups();
    let ana = account_id(9);
    let roles = |log: &CommandExecutingTestDirectory| {
        let counting = ReadCountingTestDirectory {
            directory: &log.directory,
            read: Cell::new(0),
        };
        let Ok(roles) = roles_of(&counting, &ana);
        let read = counting.read.get();
        assert!(read < 2 * DirectoryLimit::GroupsOfOne.max() + 100, "{read}");
        roles
    };
    let Ok(all) = all_groups_of(&ana, |id| log.directory.groups_of(id));
    assert_eq!(all.len(), 1111);
    assert_eq!(roles(&log), BTreeSet::new());
    for (group, role) in [("g0", "reader"), ("g1110", "help_desk")] {
        log.run(edit(&by_group_name(group), "role", role))
            .expect("given");
    }
    assert_eq!(roles(&log), BTreeSet::from([Role::Reader, Role::HelpDesk]));
    let outer = members("operators", vec![by_group_name("g606")], vec![]);
    log.run(outer).expect("joined");
    let three = BTreeSet::from([Role::Reader, Role::HelpDesk, Role::Operator]);
    assert_eq!(roles(&log), three);
}

#[test]
fn a_refusal_for_missing_permissions_reveals_no_version_and_stores_no_outcome() {
    let mut log = log();
    let expected_version = Some(Revision(999));
    let (target, group) = (by_login("otto"), by_group_name("operators"));
    for operation in [
        Operation::Change {
            target: target.clone(),
            expected_version,
            edits: vec![set("real_name", "X")],
            verifier: HashChange::Keep,
            members: None,
        },
        Operation::Delete {
            target,
            expected_version,
        },
        Operation::Change {
            target: group,
            expected_version,
            edits: Vec::new(),
            verifier: HashChange::Keep,
            members: Some(GroupMemberEdits {
                add: vec![by_login("xena")],
                remove: Vec::new(),
            }),
        },
    ] {
        for unprivileged in [logged_in(6, 6), Principal::Unauthenticated] {
            let refused = log
                .run_as(&unprivileged, operation.clone())
                .expect_err("no right");
            let told = matches!(
                refused,
                Rejection::NotPermitted { .. } | Rejection::PasswordNeeded { .. }
            );
            assert!(told, "{operation:?}: {refused}");
            let kept = log.events.iter();
            let mut kept =
                kept.filter(|event| matches!(event, StateChangeEvent::OutcomeRecorded { .. }));
            assert_eq!(kept.next(), None);
        }
        let told = log.run(operation).expect_err("another version");
        assert!(matches!(told, Rejection::VersionMismatch { .. }), "{told}");
    }
}

#[test]
fn a_refusal_names_the_attribute_and_the_needed_role() {
    let refused = |principal: &Principal, operation| {
        let result = log().run_as(principal, operation);
        result.expect_err("refused").to_string()
    };
    let title = change(by_login("otto"), vec![set("title", "Dr")]);
    let of_help_desk = refused(&logged_in(3, 3), title.clone());
    assert!(
        of_help_desk.contains("title can be changed by user managers and admins only"),
        "{of_help_desk}"
    );
    let of_privileged = change(by_login("mona"), vec![set("title", "Dr")]);
    let of_manager = refused(&logged_in(2, 2), of_privileged);
    assert!(
        of_manager.contains("title can be changed by user managers and admins only"),
        "{of_manager}"
    );
    let of_other = refused(&logged_in(6, 6), title);
    assert!(
        of_other.contains("this is for user managers and admins only"),
        "{of_other}"
    );
}

#[test]
fn a_revoked_right_has_no_effect_on_later_changes() {
    let title = || change(by_login("otto"), vec![set("title", "Dr")]);
    let mona = logged_in(2, 2);
    for taken in [
        members("inner", vec![], vec![by_login("mona")]),
        members("managers", vec![], vec![by_group_name("inner")]),
        change(by_group_name("managers"), vec![set("role", "reader")]),
        delete(by_group_name("managers")),
        change(by_login("mona"), vec![set("disabled", "true")]),
        change_verifier(by_login("mona"), new_password()),
        delete(by_login("mona")),
    ] {
        let mut log = log();
        log.run_as(&mona, title()).expect("may");
        log.run(taken.clone()).expect("taken away");
        let other = change(by_login("otto"), vec![set("title", "Prof")]);
        let refused = log.run_as(&mona, other).expect_err("may not any more");
        assert!(
            matches!(
                refused,
                Rejection::NotPermitted { .. } | Rejection::PasswordChanged { .. }
            ),
            "{taken:?}: {refused}"
        );
    }
}

#[test]
fn objects_say_who_made_and_changed_them() {
    let mut log = log();
    let changed = |change: TestCommandObjectChange| {
        (change.object.created.actor, change.object.changed.actor)
    };
    let by_manager = log.run_as(&logged_in(2, 2), user("new", &[]));
    let mona = ChangeAuthor::Account(account_id(2));
    assert_eq!(
        changed(by_manager.expect("made")),
        (mona.clone(), mona.clone())
    );
    let by_admin = log.run(change(by_login("new"), vec![set("title", "Dr")]));
    let olga = admin().actor();
    assert_eq!(changed(by_admin.expect("changed")), (mona, olga.clone()));
    let nothing = log.run_as(
        &logged_in(2, 2),
        change(by_login("new"), vec![set("title", "Dr")]),
    );
    let nothing = nothing.expect("nothing to change");
    assert_eq!(nothing.object.changed.actor, olga);
    assert!(nothing.object.version < Revision(log.revision));
}

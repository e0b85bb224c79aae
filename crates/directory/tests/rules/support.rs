//! Test support: short functions that build commands, and an in-memory directory that executes
//! them.

use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeValue, ClientAddress, Command, CommandOutcome,
    CommonName, DirectoryObject, DirectorySetting, Effect, GroupMemberEdits, GroupName, HashChange,
    Impact, LOGIN_NAME, MemoryState, NewTokenSpec, ObjectChangeKind, ObjectChangeSummary, ObjectId,
    ObjectKind, ObjectSelector, Operation, Principal, REAL_NAME, Rejection, RequestId, Retention,
    Revision, Schema, SettingChange, StateChangeEvent, StoredHash, Time, TokenId, TokenLabel,
    TokenPurpose, TokenScope, TokenSecretDigest, TokenSelector, UniqueValueKey, Username,
    decide_with,
};

/// Time at which the tests begin, in Unix milliseconds.
pub(crate) const START: u64 = 1_700_000_000_000;

pub(crate) fn account_id(number: u8) -> ObjectId {
    ObjectId::from_bytes([number; 16])
}

/// Id of a request from a client that has seen no revision yet. Each pair of arguments gives a
/// different id.
pub(crate) fn request_at(ms: u64, salt: u8) -> RequestId {
    RequestId::new(Revision(0), (ms << 10) | u64::from(salt))
}

/// Id of a request from a client that has seen this revision. `salt` distinguishes requests with
/// the same revision.
pub(crate) fn request_seen(revision: u64, salt: u8) -> RequestId {
    RequestId::new(Revision(revision), u64::from(salt))
}

/// Request id that is a UUID of version 7. The client's clock showed `START + ms`.
pub(crate) fn request_timed(ms: u64, salt: u8) -> RequestId {
    let uuid = uuid::Builder::from_unix_timestamp_millis(START + ms, &[salt; 10]);
    RequestId::from_uuid(uuid.into_uuid()).expect("a request id")
}

pub(crate) fn login(text: &str) -> Username {
    Username::parse(text).expect("a login name")
}

/// Parses a text as a value of the attribute with this name.
pub(crate) fn value(name: &str, text: &str) -> AttributeValue {
    let row = Schema::builtin().by_name(name);
    let syntax = row.expect("an attribute").syntax;
    syntax.parse(text).expect("a value")
}

pub(crate) fn number(name: &str) -> AttributeNumber {
    let row = Schema::builtin().by_name(name);
    row.expect("an attribute").number
}

/// An edit that replaces all values of an attribute by a single one.
pub(crate) fn set(name: &str, text: &str) -> AttributeEdit {
    AttributeEdit::set(number(name), value(name, text))
}

pub(crate) fn verifier(salt: &str) -> StoredHash {
    StoredHash::parse(&format!("$argon2id${salt}")).expect("a verifier")
}

pub(crate) fn by_login(text: &str) -> ObjectSelector {
    ObjectSelector::Username(login(text))
}

pub(crate) fn by_group_name(text: &str) -> ObjectSelector {
    ObjectSelector::GroupName(GroupName::parse(text).expect("a group's name"))
}

pub(crate) fn create_group(id: u8, name: &str) -> Operation {
    Operation::Create {
        id: account_id(id),
        kind: ObjectKind::Group,
        edits: vec![set("group_name", name)],
        verifier: None,
        members: Vec::new(),
    }
}

pub(crate) fn members(
    group: &str,
    add: Vec<ObjectSelector>,
    remove: Vec<ObjectSelector>,
) -> Operation {
    Operation::Change {
        target: by_group_name(group),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits { add, remove }),
    }
}

pub(crate) fn create(id: u8, name: &str) -> Operation {
    create_with(id, names(name, "Someone"), None)
}

pub(crate) fn create_with_password(id: u8, name: &str, salt: &str) -> Operation {
    let names = names(name, "Someone");
    create_with(id, names, Some(verifier(salt)))
}

pub(crate) fn create_with(
    id: u8,
    edits: Vec<AttributeEdit>,
    verifier: Option<StoredHash>,
) -> Operation {
    Operation::Create {
        id: account_id(id),
        kind: ObjectKind::User,
        edits,
        verifier,
        members: Vec::new(),
    }
}

/// Edits that set the required attributes of a user: username and full name.
pub(crate) fn names(username: &str, full_name: &str) -> Vec<AttributeEdit> {
    vec![
        AttributeEdit::set(LOGIN_NAME, value("login_name", username)),
        AttributeEdit::set(REAL_NAME, value("real_name", full_name)),
    ]
}

pub(crate) fn change(target: ObjectSelector, edits: Vec<AttributeEdit>) -> Operation {
    Operation::Change {
        target,
        expected_version: None,
        edits,
        verifier: HashChange::Keep,
        members: None,
    }
}

pub(crate) fn rename(target: ObjectSelector, to: &str) -> Operation {
    change(target, vec![set("login_name", to)])
}

pub(crate) fn set_full_name(
    target: ObjectSelector,
    expected_version: Option<u64>,
    to: &str,
) -> Operation {
    Operation::Change {
        target,
        expected_version: expected_version.map(Revision),
        edits: vec![set("real_name", to)],
        verifier: HashChange::Keep,
        members: None,
    }
}

pub(crate) fn change_verifier(target: ObjectSelector, verifier: HashChange) -> Operation {
    Operation::Change {
        target,
        expected_version: None,
        edits: Vec::new(),
        verifier,
        members: None,
    }
}

pub(crate) fn delete(target: ObjectSelector) -> Operation {
    Operation::Delete {
        target,
        expected_version: None,
    }
}

pub(crate) fn restore(target: ObjectSelector) -> Operation {
    Operation::Restore { target }
}

pub(crate) fn purge(target: ObjectSelector) -> Operation {
    Operation::Purge { target }
}

pub(crate) fn free_name(name: &str) -> Operation {
    let name = login(name);
    Operation::FreeName { name }
}

pub(crate) fn token_id(number: u8) -> TokenId {
    TokenId::from_bytes([number; 8])
}

/// Properties of a new token for a program, without an expiry time.
pub(crate) fn new_token(number: u8, scope: TokenScope) -> NewTokenSpec {
    NewTokenSpec {
        id: token_id(number),
        digest: TokenSecretDigest::from_bytes([number; 32]),
        purpose: TokenPurpose::Program,
        scope,
        label: TokenLabel::parse(&format!("token {number}")).expect("a label"),
        lifetime_ms: None,
        grant: None,
        api: None,
    }
}

pub(crate) fn create_token(account: ObjectSelector, token: NewTokenSpec) -> Operation {
    Operation::CreateToken { account, token }
}

pub(crate) fn revoke_tokens(account: ObjectSelector, number: Option<u8>) -> Operation {
    let tokens = match number {
        Some(number) => TokenSelector::Id(token_id(number)),
        None => TokenSelector::AllOfAccount(account),
    };
    Operation::RevokeTokens { tokens }
}

/// A client that presents a token. `number` and `account` determine the ids of the token and of its
/// account.
pub(crate) fn with_token(number: u8, account: u8) -> Principal {
    Principal::Token {
        id: token_id(number),
        account: account_id(account),
    }
}

/// Settings that determine how long deleted objects can be restored and former usernames are
/// reserved.
pub(crate) fn keep(tombstones_ms: u64, reserved_names_ms: u64) -> Vec<SettingChange> {
    let settings = [
        (DirectorySetting::Tombstones, tombstones_ms),
        (DirectorySetting::ReservedNames, reserved_names_ms),
    ];
    let change = |(setting, ms)| SettingChange::new(setting, Some(ms)).expect("within bounds");
    settings.map(change).to_vec()
}

pub(crate) fn admin() -> Principal {
    Principal::Admin(CommonName::from_certificate("olga"))
}

/// A client that has logged in to an account. `password` is the revision that set the account's
/// password.
pub(crate) fn logged_in(account: u8, password: u64) -> Principal {
    Principal::Account {
        id: account_id(account),
        password: Revision(password),
    }
}

/// Creates a command from an admin's request.
pub(crate) fn command(request: RequestId, ms: u64, operation: Operation) -> Command {
    Command {
        principal: admin(),
        request,
        time: Time(START + ms),
        client: ClientAddress::parse("192.0.2.1").expect("an address"),
        operation,
    }
}

/// The change of an object in a command's outcome. Panics if the command changed no object.
pub(crate) fn changed(outcome: CommandOutcome) -> Result<ObjectChangeSummary, Rejection> {
    outcome.result.map(|accepted| match accepted {
        Effect::Object(change) => change,
        Effect::Directory => panic!("no object was changed"),
    })
}

/// The result of an accepted command: how it changed an object, and the object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TestCommandObjectChange {
    pub(crate) done: ObjectChangeKind,
    pub(crate) object: DirectoryObject,
}

/// An in-memory directory that executes commands as if they came from the Raft log.
pub(crate) struct CommandExecutingTestDirectory {
    pub(crate) directory: MemoryState,
    pub(crate) retention: Retention,
    pub(crate) revision: u64,
    /// The object that the last command changed. `None` if that command was a retry or was
    /// rejected.
    pub(crate) object: Option<DirectoryObject>,
    /// Events of the last command.
    pub(crate) events: Vec<StateChangeEvent>,
    /// Impact of the last command.
    pub(crate) impact: Impact,
}

impl CommandExecutingTestDirectory {
    pub(crate) fn new() -> Self {
        Self::with(Retention::STANDARD)
    }

    pub(crate) fn with(retention: Retention) -> Self {
        Self {
            directory: MemoryState::new(),
            retention,
            revision: 0,
            object: None,
            events: Vec::new(),
            impact: Impact::Answer,
        }
    }

    /// Changes the settings of the test's directory so that it keeps neither deleted objects nor
    /// former usernames.
    pub(crate) fn that_keeps_nothing(mut self) -> Self {
        for change in keep(0, 0) {
            self.directory
                .apply(&StateChangeEvent::SettingChanged(change));
        }
        self
    }

    pub(crate) fn execute(&mut self, command: &Command) -> CommandOutcome {
        self.revision += 1;
        let revision = Revision(self.revision);
        let Ok(decision) = decide_with(&self.retention, &self.directory, revision, command);
        let Ok(impact) = Impact::classify(&self.directory, command, &decision);
        self.impact = impact;
        for event in &decision.events {
            self.directory.apply(event);
        }
        self.events = decision.events;
        self.object = decision.object;
        decision.outcome
    }

    /// Executes a new request of an admin, 1 ms after the previous request.
    pub(crate) fn run(
        &mut self,
        operation: Operation,
    ) -> Result<TestCommandObjectChange, Rejection> {
        self.run_as(&admin(), operation)
    }

    /// Executes a new request of this client, 1 ms after the previous request.
    pub(crate) fn run_as(
        &mut self,
        principal: &Principal,
        operation: Operation,
    ) -> Result<TestCommandObjectChange, Rejection> {
        let ms = self.revision + 1;
        let command = Command {
            principal: principal.clone(),
            ..command(request_at(ms, 0), ms, operation)
        };
        self.made(&command)
    }

    /// Executes a command and returns how it changed an object, and the object.
    pub(crate) fn made(&mut self, command: &Command) -> Result<TestCommandObjectChange, Rejection> {
        let change = changed(self.execute(command))?;
        let object = self.object.clone().expect("a new request");
        assert_eq!(
            (change.kind, change.id, change.version),
            (object.kind, object.id, object.version)
        );
        Ok(TestCommandObjectChange {
            done: change.change_kind,
            object,
        })
    }

    pub(crate) fn usernames(&self) -> Vec<(&str, ObjectId)> {
        let unique = self.directory.unique().iter();
        let has = |unique: &UniqueValueKey, id| {
            let object = self.directory.objects().get(id);
            object.is_some_and(|object| object.username().as_bytes() == unique.key)
        };
        unique
            .filter(|(unique, id)| unique.attribute == LOGIN_NAME && has(unique, id))
            .map(|(unique, id)| (str::from_utf8(&unique.key).expect("text"), *id))
            .collect()
    }
}

//! Encodes and decodes the commands in Raft log entries.

use prost::Message as _;
use quorid_directory::{
    AttributeEdit, Command, EditAction, FeatureLevel, GroupMemberEdits, HashChange, Operation,
    Principal, SettingChange, Time, TokenSelector,
    client::{AddressKind, TriedAddress},
};
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::{
    codec::{ProtobufFieldCodec, load, stored, stored_oneof, stored_struct},
    field::missing,
    proto,
};

/// Encodes a command for a Raft log entry, for a directory of any level.
pub fn encode_command(command: &Command) -> Vec<u8> {
    encode_command_for(command, FeatureLevel::BASE)
}

/// Encodes a command with the feature level that a directory must have to execute it: its
/// `required_level`, or `default_level` if it has none. The command that raises the
/// level is valid at every level.
pub fn encode_command_for(command: &Command, default_level: FeatureLevel) -> Vec<u8> {
    let default_level = if matches!(command.operation, Operation::RaiseLevel { .. }) {
        FeatureLevel::BASE
    } else {
        default_level
    };
    let level = command.required_level().unwrap_or(default_level);
    // An `Operation::Change` of nothing but members is stored as the message `Members`. The `load`
    // arms of `Operation` below turn it back into a `Change`.
    let operation = match command.operation.as_members_only() {
        Some(change) => Some(proto::command::Operation::Members(proto::ChangeMembers {
            group: change.group.store(),
            expected_version: change.expected_version.store(),
            add: change.members.add.store(),
            remove: change.members.remove.store(),
        })),
        None => command.operation.store(),
    };
    proto::Command {
        request_id: command.request.store(),
        time_ms: command.time.store(),
        client: command.client.store(),
        principal: command.principal.store(),
        operation,
        level: level.store(),
    }
    .encode_to_vec()
}

/// A command of a Raft log entry, of which only the feature level and the time were interpreted.
/// The command may come from a server with a newer feature level.
pub struct PartlyDecodedLogCommand(proto::Command);

impl PartlyDecodedLogCommand {
    /// Reads an encoded command from a Raft log entry, without decoding the operation.
    pub fn read(bytes: &[u8]) -> Result<Self, Fault> {
        let message = proto::Command::decode(bytes).or_fault("reading a stored command")?;
        Ok(Self(message))
    }

    /// The feature level that the directory must have to execute this command.
    pub fn level(&self) -> FeatureLevel {
        // Protobuf reads a missing level as 0.
        FeatureLevel(self.0.level).max(FeatureLevel::BASE)
    }

    /// The time at which the leader received this command, by its clock.
    pub fn time(&self) -> Time {
        Time(self.0.time_ms)
    }

    /// Checks that a server whose highest feature level is `supported` can apply the encoded
    /// command without a fault. A command above that level passes undecoded: applying it reads only
    /// its level and time, and rejects it.
    pub fn check(bytes: &[u8], supported: FeatureLevel) -> Result<(), Fault> {
        let command = Self::read(bytes)?;
        if command.level() > supported {
            return Ok(());
        }
        command.decode().map(drop)
    }

    /// Decodes the whole command. Returns a fault if this version does not know the command's
    /// content.
    pub fn decode(self) -> Result<Command, Fault> {
        Ok(Command {
            operation: load(self.0.operation)?,
            request: load(self.0.request_id)?,
            time: load(self.0.time_ms)?,
            client: load(self.0.client)?,
            principal: load(self.0.principal)?,
        })
    }
}

/// Reads and decodes the command of a Raft log entry.
pub fn decode_command(bytes: &[u8]) -> Result<Command, Fault> {
    PartlyDecodedLogCommand::read(bytes)?.decode()
}

stored_struct! { TriedAddress as TriedAddress { app as app_id, kind as logout, address } }

stored! {
    AddressKind as bool:
        |kind| *kind == AddressKind::Logout, |logout| Ok(if logout { Self::Logout } else { Self::Login });
}

// Each row has the Rust variant on the left and the stored one on the right. Operations that do not
// map one to one are in `store` and `load` at the end. A `verifier` is a password hash.
stored_oneof! {
    Operation as command::Operation, required as "command.operation" {
        Create { id, kind, edits, verifier, members } => Create(proto::Create { id, kind, edits, verifier, members }),
        Change { target, expected_version, edits, verifier, members } =>
            Change(proto::ChangeObject { target, expected_version, edits, verifier, members }),
        StageMembers { step, members } => StageMembers(proto::StageMembers { step, members }),
        CommitStaged(commit) => CommitStaged(commit),
        FinishStaged { change } => FinishStaged(change),
        Delete { target, expected_version } => Delete(proto::Delete { target, expected_version }),
        Lock { account, until } => Lock(proto::Lock { account_id: account, until_ms: until }),
        Restore { target } => Restore(target),
        Purge { target } => Purge(target),
        FreeName { name } => FreeName(name),
        Configure(changes) => Configure(proto::Configure { changes }),
        Revert { revision } => Revert(proto::Revert { revision }),
        DefineAttribute { definition } => DefineAttribute(definition),
        Revoke(revocation) => Revoke(revocation),
        Invitations(step) => Invitations(step),
        AddTimedMembers(timed) => AddTimedMembers(timed),
        ChangeSourceMembers(request) => ChangeSourceMembers(request),
        Join(joining) => Join(joining),
        Delegation(step) => Delegation(step),
        RunDueTask => PassDeadline(proto::Nothing {}),
        ControlTarget(request) => ControlReceiver(request),
        ReportDeliveries(report) => ReportDeliveries(report),
        RecheckTargets(question) => AskReceivers(question),
        MarkDone(tick) => TickOff(tick),
        NoteRejectedUrl(tried) => ListAddress(tried),
        NoteTokenUse { token } => NoteTokenUse(token),
        NoteLogin { account } => NoteLogin(account),
        DeleteUnusedInvitation { account } => DeleteUnusedInvitation(account),
        HandleInactivity { account } => FollowDormancy(account),
        ReplaceRefreshToken { grant, presented, next } =>
            ReplaceRefreshToken(proto::ReplaceRefreshToken { grant, presented, next }),
        RedeemGrant { grant } => RedeemGrant(grant),
        ReleaseGrant { grant } => ReleaseGrant(grant),
        EndStaleLogins { account } => EndStaleLogins(account),
        NoteSweep(cursor) => NoteSweep(cursor),
        RecordRequest(fingerprint) => RecordRequest(fingerprint),
        Events(step) => Events(step),
        Notify(update) => Notify(update),
        UseAssertion(assertion) => UseAssertion(assertion),
        IssueAdminToken(token) => IssueAdminToken(token),
        ConfigureSso(sso) => ConfigureSso(sso),
        ConfigureCertificates(all) => ConfigureCertificates(all),
        Source(step) => Source(step),
        ForgetBackchannelLogouts(keys) => ForgetLogoutNotices(proto::ForgetLogoutNotices { keys }),
        LogIn(login) => LogIn(login),
        CountWrongCode { factor } => CountWrongCode(factor),
        AddFactors(factors) => AddFactors(proto::AddFactors { factors }),
        AddFirstPasskey(first) => AddFirstPasskey(first),
        RemoveFactors { account, factor } => RemoveFactors(proto::RemoveFactors { account, factor }),
        Import(import) => Import(import),
        Provider(step) => Provider(step),
        RaiseLevel { to } => RaiseLevel(proto::RaiseLevel { to }),
    }
    store {
        Self::CreateToken { account, token } => {
            Stored::CreateToken(proto::CreateToken { account: account.store(), ..token.store() })
        }
        Self::RevokeTokens { tokens: TokenSelector::Id(id) } => Stored::RevokeToken(id.store()),
        Self::RevokeTokens { tokens: TokenSelector::AllOfAccount(account) } => Stored::RevokeTokensOf(account.store()),
        Self::RevokeTokens { tokens: TokenSelector::LoginsOfAccount(account) } => Stored::RevokeLoginsOf(account.store()),
    }
    load {
        Stored::CreateToken(mut stored) => Self::CreateToken { account: load(stored.account.take())?, token: load(stored)? },
        Stored::RevokeToken(id) => Self::RevokeTokens { tokens: TokenSelector::Id(load(id)?) },
        Stored::RevokeTokensOf(account) => Self::RevokeTokens { tokens: TokenSelector::AllOfAccount(load(account)?) },
        Stored::RevokeLoginsOf(account) => Self::RevokeTokens { tokens: TokenSelector::LoginsOfAccount(load(account)?) },
        Stored::Members(stored) => Self::Change {
            target: load(stored.group)?,
            expected_version: load(stored.expected_version)?,
            edits: Vec::new(),
            verifier: HashChange::Keep,
            members: Some(GroupMemberEdits { add: load(stored.add)?, remove: load(stored.remove)? }),
        },
    }
}

stored_oneof! {
    Principal as principal::Principal in Principal.principal, required as "principal" {
        Unauthenticated => Anyone(proto::Nothing {}),
        Admin(name) => Operator(name),
        Account { id, password } => Account(proto::PrincipalAccount { id, password }),
        Token { id, account } => Token(proto::PrincipalToken { id, account }),
    }
}

stored_struct! { GroupMemberEdits as MemberEdits, required as "members" { add, remove } }

stored! {
    SettingChange as proto::SettingChange:
        |change| proto::SettingChange { setting: change.setting().store(), value: change.value() },
        |field| Self::new(load(field.setting)?, field.value).or_fault("reading a stored settings \
            change");
}

/// A change of the password hash. `Keep` is stored as no message.
impl ProtobufFieldCodec<Option<proto::VerifierChange>> for HashChange {
    fn store(&self) -> Option<proto::VerifierChange> {
        use proto::verifier_change::Change as Stored;
        let change = Some(match self {
            Self::Keep => return None,
            Self::Set(verifier) => Stored::Set(verifier.store()),
            Self::Rehash(verifier) => Stored::Renew(verifier.store()),
            Self::Remove => Stored::Remove(proto::Nothing {}),
        });
        Some(proto::VerifierChange { change })
    }

    fn load(message: Option<proto::VerifierChange>) -> Result<Self, Fault> {
        use proto::verifier_change::Change as Stored;
        Ok(match message.and_then(|message| message.change) {
            None => Self::Keep,
            Some(Stored::Set(text)) => Self::Set(load(text)?),
            Some(Stored::Renew(text)) => Self::Rehash(load(text)?),
            Some(Stored::Remove(_)) => Self::Remove,
        })
    }
}

impl ProtobufFieldCodec<proto::Edit> for AttributeEdit {
    fn store(&self) -> proto::Edit {
        use proto::edit::Action;
        let (action, values) = match &self.action {
            EditAction::Add(values) => (Action::Add, values.store()),
            EditAction::Remove(values) => (Action::Remove, values.store()),
            EditAction::Replace(values) => (Action::Replace, values.store()),
            EditAction::Clear => (Action::Clear, Vec::new()),
            EditAction::Assign => (Action::Assign, Vec::new()),
        };
        proto::Edit {
            attribute: self.attribute.store(),
            action: action.into(),
            values,
        }
    }

    fn load(message: proto::Edit) -> Result<Self, Fault> {
        use proto::edit::Action;
        const READING: &str = "reading a stored edit";
        let action = match Action::try_from(message.action).or_fault(READING)? {
            Action::Add => EditAction::Add(load(message.values)?),
            Action::Remove => EditAction::Remove(load(message.values)?),
            Action::Replace => EditAction::Replace(load(message.values)?),
            Action::Clear if message.values.is_empty() => EditAction::Clear,
            Action::Assign if message.values.is_empty() => EditAction::Assign,
            Action::Clear | Action::Assign => {
                let why = "it has values, but its action takes none";
                return Err(Fault::new(READING, why));
            }
            Action::Unspecified => return Err(missing("edit.action")),
        };
        let attribute = load(message.attribute)?;
        Ok(Self { attribute, action })
    }
}

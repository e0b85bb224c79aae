//! Reasons why the rules of the directory reject a command.

use crate::{
    authentication::token::{TokenId, TokenScope},
    engine::{command::ObjectSelector, level::FeatureLevel},
    groups::{delegation, members::DirectoryLimit, staged::StagedChangeId},
    history::{deleted::OwnershipReason, revert::Irreversible},
    model::{
        Revision, Time,
        id::{ObjectId, RequestId},
        name::Username,
        object::{ObjectKind, SchemaViolation},
        schema::AttributeLabel,
        value::AttributeValue,
    },
    permissions::Role,
    providers,
};

/// Reason why a command was rejected. The command was well-formed, but a rule forbids it in the
/// current state. It changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// Another object has or reserves the requested value of a unique attribute.
    #[error(
        "{attribute} `{value}` {} {kind} {holder}{}; choose another one",
        match ownership {
            OwnershipReason::Current => "already belongs to",
            OwnershipReason::Deleted => "belongs to",
            OwnershipReason::Reserved(_) => "is reserved for",
        },
        match ownership {
            OwnershipReason::Current => "",
            OwnershipReason::Deleted => ", which is deleted and can be restored",
            OwnershipReason::Reserved(_) => ", which last used it",
        }
    )]
    ValueTaken {
        /// The unique attribute, such as the username.
        attribute: AttributeLabel,
        /// The requested value, which another object has.
        value: AttributeValue,
        /// Whether the object that has the requested unique value is a user, a service or a group.
        kind: ObjectKind,
        /// Id of the object that has the requested unique value.
        holder: ObjectId,
        /// Whether the value's owner exists, was deleted, or only has the value reserved.
        ownership: OwnershipReason,
    },
    /// The schema does not allow the requested change.
    #[error("{}", violation.describe(attribute))]
    SchemaViolation {
        /// The attribute that would violate the schema.
        attribute: AttributeLabel,
        /// The rule of the schema that the change violates.
        violation: SchemaViolation,
    },
    /// A reference names an account that does not exist, or an object that is not an account.
    #[error(
        "{attribute} cannot be `{value}`: no account has that username or ID; specify an existing account"
    )]
    ReferenceInvalid {
        /// The attribute that refers to an account.
        attribute: AttributeLabel,
        /// The requested username or account id, which no account has.
        value: AttributeValue,
    },
    /// The schema already has an attribute with the name of the new one.
    #[error("attribute `{}` already exists; choose another name", attribute.name)]
    AttributeExists {
        /// The existing attribute with the same name.
        attribute: AttributeLabel,
    },
    /// The client is not permitted to perform the operation.
    #[error(
        "{} {role} only",
        match attribute {
            Some(attribute) => format!("{attribute} can be changed by"),
            None => "this is for".to_owned(),
        }
    )]
    NotPermitted {
        /// The attribute that the client may not change; `None` if the whole operation is not
        /// allowed.
        attribute: Option<AttributeLabel>,
        /// The lowest role that is permitted to perform the operation.
        role: Role,
    },
    /// No object has the requested id or name.
    #[error("no {object}; it may have been renamed or deleted")]
    NotFound {
        /// The id or name by which the request selects the object.
        object: ObjectSelector,
    },
    /// No deleted object with the requested id or name can be restored.
    #[error(
        "no deleted {object} can be restored; either it was not deleted, or the restore period has expired"
    )]
    NotDeleted {
        /// The id or name by which the request selects the deleted object.
        object: ObjectSelector,
    },
    /// The username to free is not reserved: an account has it, or it is free already.
    #[error(
        "username `{name}` is not reserved: either it is available, or it belongs to an account \
         (possibly a deleted account that can be restored)"
    )]
    NotReserved {
        /// The username that the request wants to free.
        name: Username,
    },
    /// A source to create has the name of another one.
    #[error("the source `{name}` already exists")]
    SourceExists {
        /// Name of the source.
        name: String,
    },
    /// A source has been changed or removed since the client read it.
    #[error("the source `{name}` has changed since it was read; read it again before you retry")]
    SourceChanged {
        /// Name of the source.
        name: String,
    },
    /// The requested id belongs to an object of another kind, for example to a group instead of an
    /// account.
    #[error("{id} is the ID of {}, but the request requires the ID of {}", indefinite(*actual), indefinite(*expected))]
    WrongKind {
        /// The object id that the request contains.
        id: ObjectId,
        /// The kind of object that the operation needs.
        expected: ObjectKind,
        /// The kind of the object that has the requested id.
        actual: ObjectKind,
    },
    /// The group would become a member of itself, directly or through other groups.
    #[error(
        "group {member} cannot be a member of group {group}, because that group would become a member of itself"
    )]
    GroupCycle {
        /// The group to which the request adds a member.
        group: ObjectId,
        /// The group that the request adds as a member.
        member: ObjectId,
    },
    /// The history has no record of the change to undo.
    #[error(
        "the history has no change at revision {revision}: nothing was changed then, or the change is too old"
    )]
    NoChange {
        /// Revision of the change that the request wants to undo.
        revision: Revision,
    },
    /// A change cannot be undone because a later one changed the same values.
    #[error(
        "the change at revision {revision} was not undone: {}{kind} {id} was changed since{}; check its history and \
         set the values manually",
        match attribute {
            Some(attribute) => format!("{attribute} of "),
            None => String::new(),
        },
        match later {
            Some(later) => format!(", at revision {later}"),
            None => String::new(),
        }
    )]
    ChangedSince {
        /// Revision of the change that the request wants to undo.
        revision: Revision,
        /// Id of the object that the change concerned.
        id: ObjectId,
        /// Whether the object is a user, a service or a group.
        kind: ObjectKind,
        /// The attribute that a later change touched; `None` if the later change concerned members
        /// or the whole object.
        attribute: Option<AttributeLabel>,
        /// Revision of the later change that prevents the undo, if it is known.
        later: Option<Revision>,
    },
    /// Changes of this kind can never be undone.
    #[error("the change at revision {revision} cannot be undone: {why}")]
    NotReversible {
        /// Revision of the change that the request wants to undo.
        revision: Revision,
        /// Reason why changes of this kind cannot be undone.
        why: Irreversible,
    },
    /// The command would exceed a limit of the directory.
    #[error("{limit}")]
    LimitExceeded {
        /// The limit of the directory that the command would exceed.
        limit: DirectoryLimit,
    },
    /// An earlier change of the group's members was too large for one command. It is committed, but
    /// later commands are still storing (settling) its memberships.
    #[error(
        "a large membership change in group {group} is still in progress; try again in a few seconds"
    )]
    MembersNotSettled {
        /// Id of the group.
        group: ObjectId,
        /// Id of the committed change.
        change: StagedChangeId,
    },
    /// A membership change that is too large for one command cannot continue: too many such changes
    /// are running, or this one was abandoned.
    #[error(
        "the members of group {group} were not changed: too many large changes are running, or this one was \
         interrupted; try again in a minute"
    )]
    StagingFailed {
        /// Id of the group.
        group: ObjectId,
    },
    /// The object has changed since the client read it.
    #[error(
        "{account} has etag {}, not {}: it has changed since it was read; read it again before you retry",
        actual.etag(),
        expected.etag()
    )]
    VersionMismatch {
        /// Id of the changed object. Despite the field's name, it may be a group.
        account: ObjectId,
        /// The version of the object that the client expected.
        expected: Revision,
        /// The current version of the object.
        actual: Revision,
    },
    /// A secret is for a URL that the identity provider or the provisioning target no longer has.
    #[error(
        "the secret was not stored, because the URL of {account} has changed; check the URL before you retry"
    )]
    DestinationChanged {
        /// Id of the service account of the provider or the app.
        account: ObjectId,
    },
    /// The account has a password, and the client did not log in with it. Also returned to users
    /// who would be locked out by removing their last passkey.
    #[error("account {account} is protected by a password; provide its password")]
    PasswordNeeded {
        /// Id of the account that the password protects.
        account: ObjectId,
    },
    /// The account's password was changed or removed after the server had checked it, or the
    /// account is now disabled, expired or not valid yet.
    #[error(
        "the password of account {account} has changed, or the account was disabled; provide the new password"
    )]
    PasswordChanged {
        /// Id of the account whose password changed.
        account: ObjectId,
    },
    /// No token has the requested id.
    #[error("the account has no token {token}; it may have been revoked already")]
    TokenNotFound {
        /// The token id that the request contains.
        token: TokenId,
    },
    /// The client's token was revoked or has expired since the server checked it.
    #[error("token {token} was revoked or has expired, or its account was disabled")]
    TokenEnded {
        /// Id of the token that is no longer valid.
        token: TokenId,
    },
    /// The scope of the client's token does not allow the operation.
    #[error(
        "{}",
        match needed {
            Some(scope) => format!("this requires a token with the scope `{scope}`; this token's scope is insufficient"),
            None => "your login or token does not allow this operation; use the web console, an admin certificate, \
                or the password of an account that has no MFA".to_owned(),
        }
    )]
    OutOfScope {
        /// The lowest token scope that allows the operation; `None` if no scope does.
        needed: Option<TokenScope>,
    },
    /// The account has no access to the app, or the app was disabled.
    #[error(
        "the account has no access to the app {app}: none of its groups is assigned to the app, or the app was \
         disabled"
    )]
    AppNotOpen {
        /// Id of the app, which is a service account.
        app: ObjectId,
    },
    /// The client logged in with a password alone, and the operation needs a second factor.
    #[error(
        "this requires a login with MFA; log in again with MFA, or add an MFA method to the account in the web console"
    )]
    SecondFactorNeeded {
        /// Id of the account that needs a second factor.
        account: ObjectId,
    },
    /// A user tried to change their own second factors without a recent login in a browser.
    #[error(
        "users can change their own MFA methods only in the web console, shortly after logging in; log in there again"
    )]
    FreshLoginNeeded {
        /// Id of the account whose second factors were not changed.
        account: ObjectId,
    },
    /// The one-time code or the passkey's signature was used before, or the second factor was
    /// removed.
    #[error(
        "this code or passkey login was already used or is no longer valid; try again with a new one"
    )]
    FactorRefused {
        /// Id of the token that stores the second factor.
        token: TokenId,
    },
    /// One-time codes of the account are locked after too many wrong ones.
    #[error(
        "too many wrong codes, so codes are blocked until {until}; use a passkey or a recovery code"
    )]
    CodesLocked {
        /// Time at which one-time codes are accepted again.
        until: Time,
    },
    /// A step that concerns a provider or a link is rejected.
    #[error(transparent)]
    Provider(providers::Refusal),
    /// A request for membership, its answer, or a change by a group's owner is rejected.
    #[error(transparent)]
    Delegation(delegation::Refusal),
    /// The command needs a higher feature level than the directory has.
    #[error(
        "this needs feature level {needed}, but the directory is at level {current}; an admin can raise the level once \
         all servers support it"
    )]
    FeatureLevel {
        /// The feature level that the command needs.
        needed: FeatureLevel,
        /// The current feature level of the directory.
        current: FeatureLevel,
    },
    /// The requested feature level is below the current one.
    #[error("the directory is at feature level {current}, which cannot be lowered to {to}")]
    LevelTooLow {
        /// The feature level that the request asks for.
        to: FeatureLevel,
        /// The current feature level of the directory.
        current: FeatureLevel,
    },
    /// The request is so old that its outcome may have been removed, so the server cannot tell
    /// whether it was executed.
    #[error(
        "the request ID dates from revision {seen}, and outcomes of requests made before revision \
         {oldest} are no longer kept: the request may or may not have been executed; check the \
         account, then send a new request if needed"
    )]
    RequestExpired {
        /// The revision at the beginning of the request id: the highest one that the client had
        /// seen.
        seen: Revision,
        /// Lowest revision that a request id may begin with. Outcomes of requests with lower ones
        /// may have been removed.
        oldest: Revision,
    },
    /// The request is so old that its outcome may have been removed, and its id contains a time
    /// (UUID version 7) instead of a revision.
    #[error(
        "the request was made at {time}, and outcomes of requests made up to {floor} are no longer \
         kept: the request may or may not have been executed; check the account, then send a new \
         request if needed (if this happens to new requests, correct the client's clock)"
    )]
    TimedRequestExpired {
        /// Time in the request id, from the client's clock.
        time: Time,
        /// Time up to which outcomes of requests may have been removed.
        floor: Time,
    },
    /// A different request with the same request id was executed before.
    #[error("{}", describe_reuse(request))]
    RequestReused {
        /// The request id that two different requests have.
        request: RequestId,
    },
    /// The request id contains a revision that this directory has not reached. The client used
    /// another directory before, or this one before it was restored from a backup.
    #[error(
        "the request ID dates from revision {seen}, but this directory is at revision {revision}, \
         so the request was made for another directory; nothing was done: send a new request"
    )]
    RequestFromFuture {
        /// The revision at the beginning of the request id: the highest one that the client had
        /// seen.
        seen: Revision,
        /// Revision at which this directory rejected the request.
        revision: Revision,
    },
    /// The request id contains a time in the future, so the client's clock is wrong.
    #[error(
        "the request was made at {time}, but the server's time is {now}; nothing was done: correct the client's \
         clock and send a new request"
    )]
    TimedRequestFromFuture {
        /// Time in the request id, from the client's clock.
        time: Time,
        /// Current time on the directory's clock.
        now: Time,
    },
}

/// Category of a [`Rejection`], from which LDAP, SCIM and the web console choose their status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RejectionClass {
    /// Another object has a value that must be unique.
    Duplicate,
    /// The change does not match the schema or the kind of the object.
    Schema,
    /// The change violates a constraint between objects, or a limit.
    Constraint,
    /// The caller's credentials are missing or no longer valid.
    Unauthenticated,
    /// The caller is not allowed to do this.
    Forbidden,
    /// The object or token does not exist.
    NotFound,
    /// The object has changed since the revision that the request is based on.
    Conflict,
    /// A large membership change is in progress. A retry may succeed.
    Busy,
    /// Another precondition fails, such as one on the feature level, the history or the request ID.
    Precondition,
}

impl Rejection {
    /// Returns the category of this rejection.
    #[must_use]
    pub fn class(&self) -> RejectionClass {
        match self {
            Self::ValueTaken { .. } | Self::SourceExists { .. } => RejectionClass::Duplicate,
            Self::SchemaViolation { .. } | Self::WrongKind { .. } => RejectionClass::Schema,
            Self::ReferenceInvalid { .. }
            | Self::GroupCycle { .. }
            | Self::LimitExceeded { .. } => RejectionClass::Constraint,
            Self::PasswordNeeded { .. }
            | Self::PasswordChanged { .. }
            | Self::TokenEnded { .. } => RejectionClass::Unauthenticated,
            Self::NotPermitted { .. }
            | Self::OutOfScope { .. }
            | Self::AppNotOpen { .. }
            | Self::SecondFactorNeeded { .. }
            | Self::FreshLoginNeeded { .. }
            | Self::FactorRefused { .. }
            | Self::CodesLocked { .. }
            | Self::Provider(_)
            | Self::Delegation(_) => RejectionClass::Forbidden,
            Self::NotFound { .. } | Self::NotDeleted { .. } | Self::TokenNotFound { .. } => {
                RejectionClass::NotFound
            }
            Self::VersionMismatch { .. }
            | Self::DestinationChanged { .. }
            | Self::SourceChanged { .. }
            | Self::ChangedSince { .. } => RejectionClass::Conflict,
            Self::MembersNotSettled { .. } | Self::StagingFailed { .. } => RejectionClass::Busy,
            Self::AttributeExists { .. }
            | Self::NotReserved { .. }
            | Self::NoChange { .. }
            | Self::NotReversible { .. }
            | Self::FeatureLevel { .. }
            | Self::LevelTooLow { .. }
            | Self::RequestExpired { .. }
            | Self::TimedRequestExpired { .. }
            | Self::RequestReused { .. }
            | Self::RequestFromFuture { .. }
            | Self::TimedRequestFromFuture { .. } => RejectionClass::Precondition,
        }
    }

    /// Whether a retry of the rejected request could succeed, because a permission was missing, the
    /// feature level was too low, or a staged change was in progress. The outcome of such a request
    /// is not stored, so that a retry is executed.
    ///
    /// Independent of [`Self::class`], so that changing a class cannot affect log replay.
    pub(crate) fn may_succeed_later(&self) -> bool {
        match self {
            Self::PasswordNeeded { .. }
            | Self::PasswordChanged { .. }
            | Self::TokenEnded { .. }
            | Self::OutOfScope { .. }
            | Self::NotPermitted { .. }
            | Self::AppNotOpen { .. }
            | Self::SecondFactorNeeded { .. }
            | Self::FreshLoginNeeded { .. }
            | Self::MembersNotSettled { .. }
            | Self::StagingFailed { .. }
            | Self::FeatureLevel { .. } => true,
            Self::ValueTaken { .. }
            | Self::SchemaViolation { .. }
            | Self::ReferenceInvalid { .. }
            | Self::AttributeExists { .. }
            | Self::NotFound { .. }
            | Self::NotDeleted { .. }
            | Self::TokenNotFound { .. }
            | Self::FactorRefused { .. }
            | Self::CodesLocked { .. }
            | Self::Provider(_)
            | Self::Delegation(_)
            | Self::NotReserved { .. }
            | Self::SourceExists { .. }
            | Self::SourceChanged { .. }
            | Self::DestinationChanged { .. }
            | Self::WrongKind { .. }
            | Self::GroupCycle { .. }
            | Self::NoChange { .. }
            | Self::ChangedSince { .. }
            | Self::NotReversible { .. }
            | Self::LimitExceeded { .. }
            | Self::LevelTooLow { .. }
            | Self::VersionMismatch { .. }
            | Self::RequestExpired { .. }
            | Self::TimedRequestExpired { .. }
            | Self::RequestReused { .. }
            | Self::RequestFromFuture { .. }
            | Self::TimedRequestFromFuture { .. } => false,
        }
    }
}

/// Name of an object kind with its indefinite article, for error messages.
fn indefinite(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::User => "an account",
        ObjectKind::Group => "a group",
        ObjectKind::Service => "a service account",
    }
}

fn describe_reuse(request: &RequestId) -> String {
    if request.is_key() {
        return "the idempotency key was already used for a different request, or for one whose \
            secret cannot be shown or compared again; nothing was done this time: check the result \
            of that request, or use a new key"
            .to_owned();
    }
    format!(
        "request ID {request} was already used for a different request; nothing was done: retry \
         with a new request ID"
    )
}

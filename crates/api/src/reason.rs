//! Reasons for which servers refuse requests. Callers can match on them.

use std::fmt;

macro_rules! reasons {
    ($($(#[$doc:meta])+ $reason:ident = $text:literal,)+) => {
        /// Reason why a server refused a request. docs/reference/api.md lists the gRPC code and the
        /// metadata of each reason.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Reason {
            $($(#[$doc])+ $reason,)+
            /// The error has no reason. It comes from a proxy or from this library, or the server
            /// does not have the requested method.
            Unstated,
            /// A reason that this version of the library does not know.
            Other(String),
        }

        impl Reason {
            /// All reasons that this version of the library knows.
            pub const KNOWN: &[Self] = &[$(Self::$reason,)+];

            /// Text of the reason in error responses, such as `LOGIN_NAME_TAKEN`; empty if the
            /// response had no reason.
            #[must_use]
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$reason => $text,)+
                    Self::Unstated => "",
                    Self::Other(text) => text,
                }
            }
        }

        impl From<&str> for Reason {
            fn from(text: &str) -> Self {
                match text {
                    $($text => Self::$reason,)+
                    "" => Self::Unstated,
                    text => Self::Other(text.to_owned()),
                }
            }
        }
    };
}

reasons! {
    /// The username belongs to another account or is reserved.
    LoginNameTaken = "LOGIN_NAME_TAKEN",
    /// Another account or group has the requested value of a unique attribute.
    ValueTaken = "VALUE_TAKEN",
    /// No account has the requested id or username.
    AccountNotFound = "ACCOUNT_NOT_FOUND",
    /// No group has the requested id or name.
    GroupNotFound = "GROUP_NOT_FOUND",
    /// No deleted account or group with the requested id or name can be restored.
    DeletedNotFound = "DELETED_NOT_FOUND",
    /// No token has the requested id.
    TokenNotFound = "TOKEN_NOT_FOUND",
    /// The user has no invitation.
    InvitationNotFound = "INVITATION_NOT_FOUND",
    /// The username to free is not reserved.
    NotReserved = "NOT_RESERVED",
    /// The history has no change with the requested revision.
    ChangeNotFound = "CHANGE_NOT_FOUND",
    /// The requested changes are no longer stored in the history.
    ChangesGone = "CHANGES_GONE",
    /// The change cannot be reverted because a later one has changed the same data.
    ChangedSince = "CHANGED_SINCE",
    /// Changes of this kind cannot be reverted, for example changes of passwords.
    NotReversible = "NOT_REVERSIBLE",
    /// The requested id belongs to a group although an account is required, or the other way round.
    WrongKind = "WRONG_KIND",
    /// The group would become a member of itself through other groups.
    GroupCycle = "GROUP_CYCLE",
    /// The request would exceed a limit, such as the number of tokens of an account.
    LimitExceeded = "LIMIT_EXCEEDED",
    /// A sync was applied only in part, for example because it needs approval.
    ImportIncomplete = "IMPORT_INCOMPLETE",
    /// The request needs a higher feature level than the directory has.
    FeatureLevel = "FEATURE_LEVEL",
    /// The feature level of the directory cannot be lowered.
    LevelTooLow = "LEVEL_TOO_LOW",
    /// The account or group was changed after the client read it.
    EtagMismatch = "ETAG_MISMATCH",
    /// Reading the directory requires a login or an admin's certificate, or the header
    /// `authorization` is malformed.
    LoginNeeded = "LOGIN_NEEDED",
    /// The request needs the password of the account.
    PasswordNeeded = "PASSWORD_NEEDED",
    /// The password is wrong, or the account may not log in. In a closed directory, an account that
    /// does not exist gives this reason too.
    WrongPassword = "WRONG_PASSWORD",
    /// The client's token is invalid, expired or revoked, or its account is disabled, expired or
    /// not valid yet.
    WrongToken = "WRONG_TOKEN",
    /// The scope of the client's token does not allow this request.
    OutOfScope = "OUT_OF_SCOPE",
    /// The account needs a second factor, so its password alone is not enough. A token works instead.
    SecondFactorNeeded = "SECOND_FACTOR_NEEDED",
    /// The request needs an admin, or a login with a role.
    OperatorNeeded = "OPERATOR_NEEDED",
    /// The client's certificate was revoked.
    CertificateRevoked = "CERTIFICATE_REVOKED",
    /// The account has no role that allows this request.
    NotPermitted = "NOT_PERMITTED",
    /// The request id is too old, so the server cannot determine whether the request was already
    /// executed.
    RequestExpired = "REQUEST_EXPIRED",
    /// The request id was already used for a different change, or for creating a secret that cannot
    /// be shown again.
    RequestReused = "REQUEST_REUSED",
    /// The request id begins with a revision that the directory has not reached, for example after
    /// a restore from a backup.
    RequestFromFuture = "REQUEST_FROM_FUTURE",
    /// The username has an invalid form.
    InvalidLoginName = "INVALID_LOGIN_NAME",
    /// The full name has an invalid form.
    InvalidRealName = "INVALID_REAL_NAME",
    /// No attribute has the requested name.
    UnknownAttribute = "UNKNOWN_ATTRIBUTE",
    /// The requested value is not valid for the attribute.
    InvalidValue = "INVALID_VALUE",
    /// An attribute with the requested name already exists.
    AttributeExists = "ATTRIBUTE_EXISTS",
    /// A custom attribute cannot have the requested name, syntax or number of values.
    InvalidAttribute = "INVALID_ATTRIBUTE",
    /// The request would remove the last value of a required attribute, give an attribute too many
    /// values, change a read-only one, or combine a POSIX number with a name that is not valid on
    /// POSIX systems.
    SchemaViolation = "SCHEMA_VIOLATION",
    /// The requested value of the attribute refers to an account that does not exist.
    ReferenceInvalid = "REFERENCE_INVALID",
    /// The search filter is invalid.
    InvalidFilter = "INVALID_FILTER",
    /// The password is missing, too long or contains a control character.
    InvalidPassword = "INVALID_PASSWORD",
    /// The new password is too short or easy to guess.
    WeakPassword = "WEAK_PASSWORD",
    /// The password hash is malformed, too costly to verify, or of an unknown scheme.
    InvalidPasswordHash = "INVALID_PASSWORD_HASH",
    /// The request does not name the account as `accounts/...`, or the id in the name is not a
    /// UUID.
    InvalidAccountName = "INVALID_ACCOUNT_NAME",
    /// The request does not name the group as `groups/...`, the id in the name is not a UUID, or
    /// the group name has an invalid form.
    InvalidGroupName = "INVALID_GROUP_NAME",
    /// The token id does not consist of 16 hexadecimal digits.
    InvalidTokenId = "INVALID_TOKEN_ID",
    /// The request id is not a UUID of version 8 or 7.
    InvalidRequestId = "INVALID_REQUEST_ID",
    /// The page token does not come from this directory.
    InvalidPageToken = "INVALID_PAGE_TOKEN",
    /// The page size is negative.
    InvalidPageSize = "INVALID_PAGE_SIZE",
    /// The field mask contains an unknown field, or the request changes nothing.
    InvalidFieldMask = "INVALID_FIELD_MASK",
    /// The etag does not come from this directory.
    InvalidEtag = "INVALID_ETAG",
    /// The requested read consistency is unknown.
    InvalidReadOptions = "INVALID_READ_OPTIONS",
    /// The setting does not exist, or the requested value is not valid for it.
    InvalidSetting = "INVALID_SETTING",
    /// The name or address of a server is missing or malformed.
    InvalidServer = "INVALID_SERVER",
    /// The name of a certificate's holder is missing or invalid.
    InvalidCertificateHolder = "INVALID_CERTIFICATE_HOLDER",
    /// The request message cannot be decoded or is too long.
    InvalidMessage = "INVALID_MESSAGE",
    /// The server has too many requests or passwords to process. The client should retry after a
    /// pause.
    Busy = "BUSY",
    /// The server did not check the password, because there were too many wrong ones for the
    /// account or from the client's address.
    TooManyFailures = "TOO_MANY_FAILURES",
    /// The servers have too little disk space to create accounts or groups or to add members.
    InsufficientStorage = "INSUFFICIENT_STORAGE",
    /// The server is not the leader. The metadata of the error names the leader if it is known.
    NotLeader = "NOT_LEADER",
    /// The leader cannot reach a majority of the servers, or the server is still starting.
    NoQuorum = "NO_QUORUM",
    /// The requested change may or may not have been made. A retry with the same request id returns
    /// the outcome.
    OutcomeUnknown = "OUTCOME_UNKNOWN",
    /// The server has not yet applied the requested revision.
    Behind = "BEHIND",
    /// The server is shutting down.
    ShuttingDown = "SHUTTING_DOWN",
    /// The time limit of the call was exceeded. A requested change may or may not have been made.
    DeadlineExceeded = "DEADLINE_EXCEEDED",
    /// Another change of the cluster's membership, or of the configuration of single sign-on, is in
    /// progress.
    ChangeInProgress = "CHANGE_IN_PROGRESS",
    /// No member of the cluster has the requested server name.
    ServerNotFound = "SERVER_NOT_FOUND",
    /// A member of the cluster already has the requested server name.
    ServerExists = "SERVER_EXISTS",
    /// No source of users has the requested name.
    SourceNotFound = "SOURCE_NOT_FOUND",
    /// A source of users already has the requested name.
    SourceExists = "SOURCE_EXISTS",
    /// The app has no provisioning target for the requested protocol.
    TargetNotFound = "TARGET_NOT_FOUND",
    /// The app already has a provisioning target for the requested protocol.
    TargetExists = "TARGET_EXISTS",
    /// No SAML key has the requested ID.
    KeyNotFound = "KEY_NOT_FOUND",
    /// The server cannot be added or removed at present. The error message explains why.
    ServerNotReady = "SERVER_NOT_READY",
    /// A backup was requested with the cluster secret, and no server that responds has it.
    SecretMissing = "SECRET_MISSING",
    /// The LDAP source that checks the password cannot be reached.
    SourceUnavailable = "SOURCE_UNAVAILABLE",
    /// A server does not support the requested feature level, or does not respond.
    LevelNotSupported = "LEVEL_NOT_SUPPORTED",
    /// The disk of the server failed, or the server has a bug.
    Fault = "FAULT",
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = include_str!("../../../docs/reference/api.md");

    #[test]
    fn the_reference_lists_every_reason_and_no_other() {
        let (_, table) = PAGE.split_once("| reason |").expect("the table of reasons");
        let listed: Vec<_> = table
            .lines()
            .skip(2)
            .map_while(|row| row.strip_prefix("| `")?.split_once('`'))
            .map(|(reason, _)| Reason::from(reason))
            .collect();
        assert_eq!(listed, Reason::KNOWN);
    }

    #[test]
    fn a_reason_is_read_as_it_is_written_even_if_it_is_unknown() {
        let newer = [Reason::Other("NEWER".to_owned()), Reason::Unstated];
        for reason in Reason::KNOWN.iter().chain(&newer) {
            assert_eq!(Reason::from(reason.as_str()), *reason);
        }
    }
}

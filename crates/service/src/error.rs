//! Errors of all operations that the service offers to the front ends.

use std::{sync::Arc, time::Duration};

use quorid_directory::{Rejection, Revision, TokenId};
use quorid_node::{BackupError, DiskShortage, MembershipError, ServerUnavailable};
use quorid_passwords::PasswordHashingError;
use quorid_runtime::{access::AccessDenied, admission::Overloaded};
use quorid_storage::Fault;

/// Reason why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    /// A rule of the directory forbids the request. Every server would give the same answer.
    #[error("{rejection}")]
    Rejected {
        /// Rule that forbids the request.
        rejection: Rejection,
        /// Revision of the directory against which the server checked the request.
        revision: Revision,
    },
    /// The client is not authenticated or does not have the permission for the request.
    #[error(transparent)]
    Denied(#[from] AccessDenied),
    /// The password was not checked, because there were too many wrong passwords before.
    #[error(
        "too many wrong passwords for this account or from this IP address; try again in {} s",
        wait.as_secs() + 1
    )]
    TooManyFailures {
        /// Time until the server checks a password again, after too many wrong ones.
        wait: Duration,
    },
    /// The password could not be checked or hashed. If the queue for hashing is full, the client
    /// may retry.
    #[error(transparent)]
    Password(#[from] PasswordHashingError),
    /// The server cannot execute the request now, or only another server can.
    #[error(transparent)]
    Unavailable(#[from] ServerUnavailable),
    /// Too many changes wait for the log. Nothing was changed.
    #[error(transparent)]
    Overloaded(#[from] Overloaded),
    /// The requested change of the cluster's members is not possible.
    #[error(transparent)]
    Membership(#[from] MembershipError),
    /// The requested changes have been deleted from the change history.
    #[error(
        "changes after revision {since} were requested, but those up to revision {floor} are no \
         longer kept; read the directory again, then request the changes after the revision that \
         the read returns"
    )]
    ChangesGone {
        /// Revision after which the client wants to read changes.
        since: Revision,
        /// Last revision whose change has been deleted from the history.
        floor: Revision,
    },
    /// Too many clients already subscribe to changes of the directory at this server.
    #[error(
        "{most} clients are already watching changes on this server; use another server, or try again later"
    )]
    TooManyWatchers {
        /// Maximum number of clients that may subscribe to changes of the directory at one server.
        most: usize,
    },
    /// Too few servers have free disk space for more data.
    #[error("the servers do not have enough disk space for new accounts, groups and members{}", if *in_detail {
        format!(": {shortage}")
    } else {
        String::new()
    })]
    InsufficientStorage {
        /// Whether the client may see which servers lack disk space, with paths and sizes.
        in_detail: bool,
        /// Servers without enough free disk space.
        shortage: Arc<DiskShortage>,
    },
    /// No change was made at the requested revision.
    #[error("nothing was changed at revision {revision}")]
    NoChange {
        /// Revision whose change the client requested.
        revision: Revision,
    },
    /// A request that creates a token is a retry, and does not have the first attempt's secret.
    #[error(
        "an earlier attempt of this request has succeeded, and its secret cannot be shown again; \
         nothing more was created: if the secret is lost, revoke it and send a new request"
    )]
    AlreadyCreated {
        /// The token of the first attempt, if the history still has its creation.
        token: Option<TokenId>,
    },
    /// A backup must have the cluster secret, and no server that answers has it.
    #[error("{}", BackupError::SecretMissing)]
    SecretMissing,
    /// The keys of single sign-on were just replaced, and the new cluster secret has not reached
    /// this server.
    #[error("this server is still waiting for the single sign-on keys")]
    KeysPending,
    /// The password was not checked, because the LDAP source of the user does not answer.
    #[error("the directory that checks this password cannot be reached; try again later")]
    SourceUnavailable,
    /// A disk failed, or the server has a bug.
    #[error("internal error on this server: {0}; see its log for details")]
    Fault(#[from] Fault),
}

impl From<BackupError> for ServiceError {
    fn from(error: BackupError) -> Self {
        match error {
            BackupError::SecretMissing => Self::SecretMissing,
            BackupError::Fault(fault) => Self::Fault(fault),
        }
    }
}

impl ServiceError {
    /// Whether the request failed because the scope of the client's token does not allow the
    /// action. Then the request fails even if unauthenticated clients could execute the action.
    pub(super) fn is_out_of_scope(&self) -> bool {
        let Self::Rejected { rejection, .. } = self else {
            return false;
        };
        matches!(rejection, Rejection::OutOfScope { .. })
    }

    /// Creates the error for a request that a rule rejected. `revision` is the revision of the
    /// state that the rule checked.
    #[must_use]
    #[allow(clippy::wildcard_enum_match_arm, reason = "others need no conversion")]
    pub fn rejected(rejection: Rejection, revision: Revision) -> Self {
        // The client gets the same errors about passwords and tokens whether the service layer or
        // the state machine detects them.
        match rejection {
            Rejection::PasswordNeeded { .. } => Self::Denied(AccessDenied::PasswordNeeded),
            Rejection::PasswordChanged { .. } => Self::Denied(AccessDenied::PasswordChanged),
            Rejection::TokenEnded { .. } => Self::Denied(AccessDenied::WrongToken),
            _ => Self::Rejected {
                rejection,
                revision,
            },
        }
    }
}

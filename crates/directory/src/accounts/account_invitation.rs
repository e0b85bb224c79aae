//! Invitations of users who cannot log in yet. An invitation is a password reset link that the
//! leader emails. It is valid for a week. `invitation.rs` is about the links for new admins
//! instead.
//!
//! A client requests an invitation. The leader then issues a link, emails it, and reports the
//! result. A new leader that finds no report issues another link. The earlier one stays valid, so
//! it does not matter which email a user opens.
//!
//! **Invariant:** a link's secret exists only in the leader's memory and in the email. The inviter
//! counts as the creator of a link, and their permission is checked again when the link is stored.

mod rules;

use std::fmt;

pub(crate) use rules::follow_account;
pub use rules::{cancellation_obstacle, invitation_obstacle};
use strum::IntoStaticStr;

use crate::{
    authentication::token::{TokenId, TokenSecretDigest},
    engine::command::ObjectSelector,
    model::{ChangeMetadata, Revision, Time, id::ObjectId},
};

/// The invitation of an account. An account has at most one, which is removed with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountInvitation {
    /// Id of the invited account.
    pub account: ObjectId,
    /// Email address at the time of the request. The email is sent only to this address.
    pub address: String,
    /// Time, author and client address of the request. The links count as made by this author.
    pub requested: ChangeMetadata,
    /// Revision of the request.
    pub revision: Revision,
    /// Links that may have been emailed, the oldest first. They may have expired or been revoked.
    pub links: Vec<TokenId>,
    /// Progress of the invitation.
    pub state: InvitationState,
}

impl AccountInvitation {
    /// Validity of a link, in ms.
    pub const LIFETIME_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
    /// Maximum number of accounts in one command.
    pub const BATCH_MAX: usize = 500;
    /// Maximum number of valid links. A further one replaces the oldest.
    pub const LINKS_MAX: usize = 4;
    /// Number of emails with an unknown outcome after which no more are sent, because each of them
    /// may have arrived (RFC 1047).
    pub const UNKNOWN_MAX: usize = 3;
}

/// Progress of an invitation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InvitationState {
    /// The email is in the queue.
    Waiting,
    /// The SMTP server has not accepted the email, so it will be retried.
    Deferred {
        /// Time of the last attempt.
        time: Time,
        /// Error of the last attempt.
        reason: String,
    },
    /// The SMTP server has accepted the email.
    Sent {
        /// Time of the delivery to the SMTP server.
        time: Time,
        /// Time at which the link in the email expires.
        expires: Time,
    },
    /// The invitation failed before it was accepted.
    Failed {
        /// Time of the failure.
        time: Time,
        /// Cause of the failure.
        reason: InvitationFailure,
    },
    /// The user has accepted the invitation: the account has got a password or a passkey.
    Answered {
        /// Time of that change.
        time: Time,
        /// Revision of that change.
        revision: Revision,
    },
}

impl InvitationState {
    /// The state without its details.
    pub fn stage(&self) -> InvitationStage {
        match self {
            Self::Waiting => InvitationStage::Waiting,
            Self::Deferred { .. } => InvitationStage::Deferred,
            Self::Sent { .. } => InvitationStage::Sent,
            Self::Failed { .. } => InvitationStage::Failed,
            Self::Answered { .. } => InvitationStage::Answered,
        }
    }
}

/// An [`InvitationState`] without its details. Invitations are counted and listed by it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[allow(missing_docs, reason = "the states have the same names")]
#[strum(serialize_all = "snake_case")]
pub enum InvitationStage {
    Waiting,
    Deferred,
    Sent,
    Failed,
    Answered,
}

impl InvitationStage {
    /// Stages of invitations whose email is still to be sent.
    pub const QUEUED: [Self; 2] = [Self::Waiting, Self::Deferred];
    /// Stages of invitations that have not been accepted.
    pub const UNANSWERED: [Self; 4] = [Self::Waiting, Self::Deferred, Self::Sent, Self::Failed];

    /// Name of the stage in the API and in metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Finds one of the [`UNANSWERED`](Self::UNANSWERED) stages by its name.
    pub fn parse_unanswered(name: &str) -> Option<Self> {
        Self::UNANSWERED
            .into_iter()
            .find(|stage| stage.as_str() == name)
    }
}

/// Reason why an invitation failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InvitationFailure {
    /// The SMTP server has refused the address, or has confirmed none of several emails. The text
    /// says which.
    Refused(String),
    /// The account was disabled or has expired.
    Inactive,
    /// The account's email address was changed or removed.
    AddressLost,
    /// The author of the request may no longer set the account's password.
    NotPermitted,
    /// The email was still in the queue of a backup that was restored.
    Restored,
}

impl fmt::Display for InvitationFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Refused(error) => error,
            Self::Inactive => "the account was disabled or has expired",
            Self::AddressLost => "the email address was changed or removed",
            Self::NotPermitted => {
                "the inviter no longer has permission to set this user's password"
            }
            Self::Restored => "a backup was restored before the email was sent",
        })
    }
}

/// Reason why a request leaves out an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum InvitationObstacle {
    /// There is no such account.
    NotFound,
    /// The account is a service.
    NotPerson,
    /// The account has a password or a passkey.
    CanLogIn,
    /// The account is disabled, expired or not valid yet.
    Inactive,
    /// The account has no email address.
    NoAddress,
    /// The client may not set the account's password.
    NotPermitted,
    /// The email is in the queue, or was sent and no resend was requested.
    AlreadyInvited,
    /// The account has no invitation to cancel.
    NotInvited,
}

impl InvitationObstacle {
    /// All obstacles.
    pub const ALL: [Self; 8] = [
        Self::NotFound,
        Self::NotPerson,
        Self::CanLogIn,
        Self::Inactive,
        Self::NoAddress,
        Self::NotPermitted,
        Self::AlreadyInvited,
        Self::NotInvited,
    ];

    /// Name of the obstacle in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl fmt::Display for InvitationObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotFound => "no such account",
            Self::NotPerson => "not a user",
            Self::CanLogIn => "can already log in",
            Self::Inactive => "disabled, expired or not valid yet",
            Self::NoAddress => "no email address",
            Self::NotPermitted => {
                "has a role or is bound to an identity provider, so only an admin can invite them"
            }
            Self::AlreadyInvited => "already invited",
            Self::NotInvited => "no pending invitation",
        })
    }
}

/// A change of up to [`AccountInvitation::BATCH_MAX`] invitations. Accounts to which it does not
/// apply are left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InvitationStep {
    /// Puts invitations into the queue.
    Request {
        /// The accounts to invite.
        accounts: Vec<ObjectSelector>,
        /// Whether accounts that were sent an email get another one.
        resend: bool,
    },
    /// Removes invitations that have not been accepted, and revokes their links.
    Cancel(Vec<ObjectSelector>),
    /// Stores a link for each of these queued invitations. Only servers propose this step; clients
    /// cannot.
    Issue(Vec<InvitationLink>),
    /// Stores the results of emails. Only servers propose this step; clients cannot.
    Report(Vec<InvitationDelivery>),
}

/// A link that the leader is about to email.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvitationLink {
    /// Id of the invited account.
    pub account: ObjectId,
    /// Id of the link's token.
    pub id: TokenId,
    /// Digest of the link's secret.
    pub digest: TokenSecretDigest,
}

/// An attempt to email a link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvitationDelivery {
    /// Id of the invited account.
    pub account: ObjectId,
    /// Id of the link's token.
    pub link: TokenId,
    /// Result of the attempt.
    pub outcome: DeliveryOutcome,
}

/// Result of an attempt to email a link, with the error as human-readable text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeliveryOutcome {
    /// The SMTP server has accepted the email.
    Accepted,
    /// The SMTP server has refused the address.
    Refused(String),
    /// The email was not delivered, and a later attempt may succeed.
    Deferred(String),
    /// The SMTP server received the message but did not respond. The email may have arrived.
    /// Attempts are limited by [`AccountInvitation::UNKNOWN_MAX`].
    Unknown(String),
}

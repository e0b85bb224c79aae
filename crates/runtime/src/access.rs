//! Access mode of the directory: permissions that unauthenticated clients have in addition to the
//! rules of `quorid_directory::authorize`. The table of these permissions is in
//! docs/reference/configuration.md.

use serde::Deserialize;

/// Access mode of the directory: whether clients without a login may read and change it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum AccessMode {
    /// Closed directory: reading requires a login or an admin certificate. Accounts are created by
    /// admins and user managers.
    #[default]
    Closed,
    /// Open directory: unauthenticated clients may read accounts and groups, create users, and
    /// change or delete users who have no password.
    Open,
}

impl std::fmt::Display for AccessMode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Closed => "closed",
            Self::Open => "open",
        })
    }
}

impl AccessMode {
    /// Returns true if unauthenticated clients may read the directory, and so learn whether an
    /// account exists.
    #[must_use]
    pub fn anonymous_can_read(self) -> bool {
        self == Self::Open
    }

    /// Returns true if unauthenticated clients may create accounts, and change accounts that have
    /// no password.
    #[must_use]
    pub fn anonymous_can_write(self) -> bool {
        self == Self::Open
    }

    /// Returns true if an account without a role may change its own username. This is the default
    /// of the setting `self_rename`.
    #[must_use]
    pub fn owners_rename(self) -> bool {
        self == Self::Open
    }
}

/// Reason why the server denies a client access to the directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    /// A client without a login made a request that needs one, such as a read in a closed directory
    /// or any call of the JSON API.
    #[error("this request requires a login or an admin certificate")]
    LoginNeeded,
    /// The `authorization` header of the request cannot be parsed.
    #[error(
        "the authorization header must be `Basic` followed by the base64 of `username:password`, or `Bearer` \
         followed by a token"
    )]
    MalformedLogin,
    /// The client lacks the right that the operation needs. Admins have it.
    #[error("{what} requires an admin certificate")]
    AdminNeeded {
        /// Name of the refused operation, as the subject of the error message.
        what: &'static str,
    },
    /// A search found nothing, and could find no other user because it needs a hidden attribute.
    #[error(
        "you cannot search other users by `{attribute}`, because the visible_attributes setting hides it from users \
         without a role"
    )]
    /// A search found nothing, and cannot match other users because it filters on an attribute that
    /// is hidden from the client.
    HiddenAttribute {
        /// Name of the first hidden attribute.
        attribute: String,
        /// The value of `visible_attributes` that would allow the search, and keep everything that
        /// is visible now.
        needed: quorid_directory::VisibleAttributes,
    },
    /// The client's certificate was revoked after the client had connected with it.
    #[error("the certificate used for this connection was revoked")]
    CertificateRevoked,
    /// The account has a password, and the request to change or delete it did not include that
    /// password.
    #[error("changing or removing this account requires its password")]
    PasswordNeeded,
    /// The login failed because the password is wrong or the account cannot log in now. A closed
    /// directory also returns this if there is no such account.
    #[error("the password is wrong, or the account does not exist or cannot log in right now")]
    WrongPassword,
    /// The password is right, but the LDAP source that checks it demands a new one.
    #[error(
        "the password has expired or must be changed; change it in your organization's directory, \
         and then log in with the new one"
    )]
    PasswordExpired,
    /// The password is right, but the user needs a second factor, for which this interface cannot
    /// ask.
    #[error(
        "this account requires MFA, so its password alone is not accepted here; create a token in the web console, \
         and use it instead of the password"
    )]
    SecondFactorNeeded,
    /// The token is valid, but a password alone has created it, and its user needs MFA.
    #[error(
        "this account requires MFA, and the token was created without it; log in to the web console, \
         and create a new token there"
    )]
    PasswordOnlyToken,
    /// Users can delete their own account only in an open directory.
    #[error("you cannot delete your own account; ask a user manager or another admin")]
    OwnDeletion,
    /// The password is right, but the user has a second factor, without which this action is
    /// refused.
    #[error(
        "this account has MFA enabled, so its password alone is not enough for this action; use \
         the web console, or create a token there and use it instead of the password"
    )]
    BarePassword,
    /// The API token does not exist, has expired, was revoked or belongs to another account, or the
    /// token's account cannot log in now.
    #[error("the token is invalid or no longer valid, or its account cannot log in right now")]
    WrongToken,
    /// The account got a new password after the server had checked the old one and before the
    /// change was made.
    #[error(
        "the account's password was changed while this request was in progress; use the new one"
    )]
    PasswordChanged,
}

//! Reasons why an app gets no tokens.

use quorid_oidc::OauthError;
use quorid_storage::Fault;

use crate::ServiceError;

/// Reason why an app gets no tokens. No message contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum GrantError {
    /// The authorization code cannot be decrypted, has expired, or does not fit the app's request.
    #[error(transparent)]
    InvalidCode(OauthError),
    /// An id within the authorization code cannot be read.
    #[error("the authorization code is damaged")]
    DamagedCode,
    /// The authorization code is valid, but leads to no grant.
    #[error("the authorization code is refused: {0}")]
    Code(GrantRefusal),
    /// The refresh token leads to no grant.
    #[error("the refresh token is refused: {0}")]
    RefreshToken(GrantRefusal),
    /// The app asks for no scope, or for one that the person has not allowed.
    #[error("the scopes are not among those of the grant")]
    Scopes,
    /// The device code cannot be decrypted, or was issued to another app.
    #[error("the device code is not valid")]
    InvalidDeviceCode,
    /// The device code is valid, but leads to no grant.
    #[error("the device code is refused: {0}")]
    DeviceCode(GrantRefusal),
    /// Nobody has approved or refused the device's login yet.
    #[error("the login of the device is pending")]
    Pending,
    /// The device polls more often than allowed.
    #[error("the device polls too often")]
    TooSoon,
    /// A person has refused the device's login.
    #[error("the person has refused the login of the device")]
    Denied,
    /// The server could not execute the request.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

/// Reason why a code or a refresh token leads to no grant. It is for the log; apps do not learn it.
#[derive(Debug, thiserror::Error)]
pub enum GrantRefusal {
    /// The text is no token.
    #[error("it is malformed")]
    Malformed,
    /// The grant does not exist, or the person or the app may no longer log in.
    #[error("its grant has ended")]
    Ended,
    /// The grant belongs to another app.
    #[error("it belongs to another app")]
    OtherApp,
    /// The secret is not the grant's current one.
    #[error("its secret is wrong or was replaced")]
    WrongSecret,
    /// The code was redeemed before, and the time for a retry is over.
    #[error("it was used before")]
    Reused,
    /// The login of the device is over.
    #[error("it has expired or is used up")]
    Expired,
    /// The rules have refused the command.
    #[error(transparent)]
    Rules(Box<ServiceError>),
}

impl GrantError {
    /// Converts the error of a proposal. `refused` is the variant for a refusal by the rules.
    pub(super) fn of_proposal(error: ServiceError, refused: fn(GrantRefusal) -> Self) -> Self {
        if matches!(
            error,
            ServiceError::Rejected { .. } | ServiceError::Denied(_)
        ) {
            refused(GrantRefusal::Rules(Box::new(error)))
        } else {
            Self::Failed(error)
        }
    }
}

impl From<Fault> for GrantError {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

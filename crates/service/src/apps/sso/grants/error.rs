//! Reasons why a client gets no tokens or data.

use quorid_directory::{
    AccountToken, InvalidGrant, LoginMethod, OauthAppGrant, ObjectId, TokenId, access::Refusal,
    client::FlowRefusal,
};
use quorid_oidc::OauthError;
use quorid_storage::Fault;

use crate::ServiceError;

/// Reason why a client gets no tokens or data. No message contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum GrantError {
    /// The protocol refuses a code, an assertion or a parameter.
    #[error(transparent)]
    Protocol(#[from] OauthError),
    /// No enabled client has the client id.
    #[error("no enabled app, API or M2M app has this client id")]
    UnknownClient,
    /// The client secret is not one of this client.
    #[error("the client secret is wrong or was revoked")]
    WrongSecret {
        /// Username of the client.
        app: String,
    },
    /// The client assertion is valid, but was already used.
    #[error("the client_assertion was already used; sign a new one with another jti")]
    ReplayedAssertion,
    /// The client, its API or its token needs a proof of possession.
    #[error("the request needs a DPoP proof")]
    NoProof,
    /// The code or the refresh token is bound to another key than the request has proved.
    #[error("the grant is bound to a different key than the DPoP proof")]
    OtherKey,
    /// The pushed request has expired or was already used.
    #[error("the request_uri has expired or was already used; push the request again")]
    UsedRequest,
    /// The client may not use the grant type.
    #[error(transparent)]
    Flow(#[from] FlowRefusal),
    /// The request names something that is not among the client's APIs.
    #[error("the client has no API `{0}` in its calls_api list")]
    UnknownTarget(String),
    /// The request matches none or several of the client's APIs.
    #[error("a token can be issued for only one API; specify it with the resource parameter")]
    NoTarget,
    /// The request names another API than its login did.
    #[error(
        "the login was not for this API, or the user has no access to it; start a new login with the API as a resource"
    )]
    OtherTarget,
    /// The API does not have a requested scope.
    #[error("the API has no scope `{0}`")]
    UnknownScope(String),
    /// The login request names several APIs and some scopes, but no scope of this API.
    #[error("the request names the API `{0}`, but none of its scopes")]
    NoScopeOf(String),
    /// A login would give the app neither data nor an API.
    #[error("the request has no known scope. Add openid to the app's scopes")]
    NoKnownScope,
    /// The M2M application, or the subject of an exchange, has no access to the API.
    #[error("access to the API is denied: {0}")]
    Api(#[from] Refusal),
    /// The token that an API wants to exchange cannot be exchanged.
    #[error("the subject_token was rejected: {0}")]
    SubjectToken(GrantRefusal),
    /// An exchange would give more than its subject token has.
    #[error(
        "a token exchange can only grant a scope if the subject_token has a scope with the \
        same name"
    )]
    Widened,
    /// The token has no stored record, so it cannot be revoked on its own.
    #[error(
        "this token cannot be revoked on its own: for an M2M token, revoke the secret or key; for an exchanged \
         token, revoke the original token"
    )]
    NotRevocable,
    /// A client wants to revoke the valid token of another one (RFC 7009, section 2.1).
    #[error("the token was issued to another client")]
    OtherClient,
    /// The token is for an API alone, not for the userinfo endpoint.
    #[error("the access token is for an API, and does not have the openid scope")]
    NoOpenid,
    /// The access token is signed, but its access has ended.
    #[error("the user has logged out, or no longer has access to this app")]
    AccessEnded,
    /// An id within the authorization code cannot be read.
    #[error("the authorization code is malformed")]
    DamagedCode,
    /// The authorization code is valid, but leads to no grant.
    #[error("the authorization code was rejected: {0}")]
    Code(GrantRefusal),
    /// The refresh token leads to no grant.
    #[error("the refresh token was rejected: {0}")]
    RefreshToken(GrantRefusal),
    /// The app asks for no scope, or for one that the user has not allowed.
    #[error("the requested scopes are not part of the grant")]
    Scopes,
    /// The device code cannot be decrypted, or was issued to another app.
    #[error("the device code is not valid")]
    InvalidDeviceCode,
    /// The device code is valid, but leads to no grant.
    #[error("the device code was rejected: {0}")]
    DeviceCode(GrantRefusal),
    /// Nobody has approved or refused the device's login yet.
    #[error("the device login is pending")]
    Pending,
    /// The device polls more often than allowed.
    #[error("the device is polling too often")]
    TooSoon,
    /// A user has refused the device's login.
    #[error("the user denied the device login")]
    Denied,
    /// The server could not execute the request.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

/// Reason why a code or a token leads to no access. It is for the logs; only an API that exchanges
/// a token learns it.
#[derive(Debug, thiserror::Error)]
pub enum GrantRefusal {
    /// The text is not a token.
    #[error("it is malformed")]
    Malformed,
    /// The text is not an access token of this issuer, or has expired.
    #[error("it is not a valid access token, or has expired")]
    Invalid,
    /// The token is for another API.
    #[error("it is addressed to another audience")]
    OtherAudience,
    /// The token is bound to a key, and the client has no credential.
    #[error("it is bound to a key, so a public app cannot introspect it")]
    Bound,
    /// The token is the result of too many exchanges.
    #[error("it was exchanged too many times")]
    TooManyActors,
    /// The user has no access to the app, or to the grant's API.
    #[error("{refusal}")]
    NoAccess {
        /// The user who has logged in.
        user: ObjectId,
        /// The app that asks for tokens.
        app: ObjectId,
        /// The browser session of the login.
        session: TokenId,
        /// The sign-in method, unless it is no longer known.
        method: Option<LoginMethod>,
        /// The reason for the denial.
        refusal: Refusal,
    },
    /// The grant is invalid.
    #[error(transparent)]
    Grant(#[from] InvalidGrant),
    /// The access that an access token gave has ended.
    #[error("its access was revoked or has expired")]
    Ended,
    /// The grant has `offline_access`, and the user no longer may have that scope.
    #[error("the user no longer has the role for offline access")]
    NotOffline,
    /// The grant belongs to another app.
    #[error("it belongs to another app")]
    OtherApp,
    /// The secret is not the grant's current one.
    #[error("its secret is wrong or was replaced")]
    WrongSecret,
    /// The code was redeemed before, and the time for a retry is over.
    #[error("it was already used")]
    Reused,
    /// The code is from before its app began to need PKCE.
    #[error("its authorization request had no code_challenge")]
    NoChallenge,
    /// The device's login has expired or was already redeemed.
    #[error("it has expired or was already used")]
    Expired,
    /// The state machine rejected the command.
    #[error(transparent)]
    Rules(Box<ServiceError>),
}

impl GrantRefusal {
    /// The refusal for a stored grant whose user has no access.
    pub(super) fn no_access(token: &AccountToken, grant: &OauthAppGrant, refusal: Refusal) -> Self {
        Self::NoAccess {
            user: token.account,
            app: grant.app,
            session: grant.session,
            method: Some(token.login),
            refusal,
        }
    }
}

impl GrantError {
    /// Converts the error of a proposal. `refused` is the variant for a refusal by the rules.
    pub(in crate::apps::sso) fn from_proposal(
        error: ServiceError,
        refused: fn(GrantRefusal) -> Self,
    ) -> Self {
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

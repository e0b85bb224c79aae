//! Grants: the access that an app gets when a user logs in to it. A grant is stored as an
//! [`AccountToken`] of the user, whose field `grant` has an [`OauthAppGrant`].
//!
//! ```text
//! Approved ──> Redeemed ──> Rotated ─┐      each of the three ──> Revoked, Expired or Evicted
//!                              ^─────┘
//! ```
//!
//! The grant of a device begins as `Approved`. That of an authorization code begins as `Redeemed`,
//! because no server stores a code. Nothing leads out of the last three states. `rules` has the
//! steps that an app takes, `validity` checks a grant, and `logins` revokes grants and notifies
//! their apps.
//!
//! Below feature level 13, every stored grant is `Redeemed`, and one that ends is removed.
//!
//! **Invariant:** the access of an app, a *grant*, never leaves a final state. No session is
//! removed without a back-channel logout for each app that got a grant in it. See
//! docs/decisions/sso.md.

mod logins;
mod rules;
mod sweep;
mod validity;

use crate::{
    apps::api::ApiAccess,
    authentication::token::{AccountToken, TokenId, TokenSecretDigest},
    model::{Time, id::ObjectId},
};

pub(crate) use logins::Logins;
pub use logins::has_stale_logins;
pub use sweep::{AffectedAccounts, SweepCursor, affected_accounts};
pub use validity::{InvalidGrant, ValidGrant, check_grant, is_grant_valid};

/// Time in which an app may repeat a request with a code or a refresh token that it has already
/// used, in ms. It may have lost the response.
const RETRY_MS: u64 = 10_000;

/// State of a grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GrantState {
    /// A user has allowed the login of a device, which has not fetched its tokens yet.
    Approved,
    /// The app has its first refresh token.
    Redeemed,
    /// The app has replaced its refresh token.
    Rotated,
    /// The grant was revoked, or the user no longer has access to the app.
    Revoked,
    /// The session has timed out, or the grant was not used in time.
    Expired,
    /// Newer grants of the same app and user have taken its place.
    Evicted,
}

impl GrantState {
    /// Whether the grant no longer gives access. It is stored only because the app may still have a
    /// session of its own.
    pub const fn is_final(self) -> bool {
        match self {
            Self::Approved | Self::Redeemed | Self::Rotated => false,
            Self::Revoked | Self::Expired | Self::Evicted => true,
        }
    }
}

/// An OAuth grant: the access to a user's data that an app received when the user logged in to
/// it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthAppGrant {
    /// Id of the app, which is a service account.
    pub app: ObjectId,
    /// Id of the browser session in which the user logged in to the app.
    pub session: TokenId,
    /// Names of the OAuth scopes that the app was granted, separated by spaces.
    pub scopes: String,
    /// Time at which the user logged in, for the claim `auth_time`.
    pub logged_in: Time,
    /// Digest of the app's previous refresh token. The app presents that token again if the
    /// response with the current token was lost.
    pub previous_digest: Option<TokenSecretDigest>,
    /// State of the grant.
    pub state: GrantState,
    /// Time of the last change of state or rotation; `None` if there was none.
    pub changed_at: Option<Time>,
    /// Id of the pending login of a device, which the grant uses up.
    pub device: Option<TokenId>,
    /// The claim `sub` at the login, unless it is the account's id. The rules set it. It must not
    /// change within a login (OpenID Connect Core, section 12.2).
    pub subject: Option<String>,
    /// The APIs of the login in addition to the main one in [`AccountToken::api`]. The login stays
    /// valid without access to them.
    pub additional_apis: Vec<ApiAccess>,
    /// The claim `acr`: the authentication level that the app has requested and received; empty for
    /// none.
    pub acr: String,
    /// Whether a SAML app has got a transient `NameID`.
    pub is_transient: bool,
    /// Whether the `SessionIndex` that a SAML app has got also names the session.
    pub indexes_session: bool,
}

impl OauthAppGrant {
    /// Maximum length in bytes of the list of OAuth scopes in a grant.
    pub const SCOPES_BYTES_MAX: usize = 256;
    /// Scope with which an app keeps its access after the user's session has ended (OpenID Connect
    /// Core, section 11).
    const OFFLINE: &str = "offline_access";
    /// Time in which a user can approve the login of a device, and then the device can fetch its
    /// tokens, in ms.
    pub const DEVICE_CODE_MS: u64 = 10 * 60 * 1_000;

    /// Creates the grant for an authorization code.
    pub const fn new(app: ObjectId, session: TokenId, scopes: String, logged_in: Time) -> Self {
        Self {
            app,
            session,
            scopes,
            logged_in,
            previous_digest: None,
            state: GrantState::Redeemed,
            changed_at: None,
            device: None,
            subject: None,
            additional_apis: Vec::new(),
            acr: String::new(),
            is_transient: false,
            indexes_session: false,
        }
    }

    /// Turns a new grant into the approval of a device's pending login.
    #[must_use]
    pub fn for_device(self, pending: TokenId) -> Self {
        Self {
            state: GrantState::Approved,
            device: Some(pending),
            ..self
        }
    }

    /// Changes the state, unless it is final.
    fn enter(&mut self, state: GrantState, now: Time) {
        if !self.state.is_final() {
            self.state = state;
            self.changed_at = Some(now);
        }
    }

    /// Whether the app keeps its access after the user's session has ended.
    pub fn outlives_session(&self) -> bool {
        self.scopes.split(' ').any(|scope| scope == Self::OFFLINE)
    }
}

impl AccountToken {
    /// The app of a grant; `None` for other tokens.
    pub fn app(&self) -> Option<&ObjectId> {
        self.grant.as_ref().map(|grant| &grant.app)
    }

    /// The APIs of a login, the main one first.
    pub fn apis(&self) -> impl Iterator<Item = &ApiAccess> + Clone {
        let additional = self.grant.iter().flat_map(|grant| &grant.additional_apis);
        self.api.iter().chain(additional)
    }

    /// Whether the token is a grant in a final state.
    pub fn is_ended_grant(&self) -> bool {
        self.grant
            .as_ref()
            .is_some_and(|grant| grant.state.is_final())
    }

    /// Whether the token is a grant that entered `state` so recently that the app may repeat the
    /// request which led there.
    pub fn allows_retry(&self, state: GrantState, now: Time) -> bool {
        self.grant.as_ref().is_some_and(|grant| {
            let since = grant.changed_at.unwrap_or(self.created.time);
            grant.state == state && now <= since.after(RETRY_MS)
        })
    }
}

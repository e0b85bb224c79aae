//! Tokens. A token is a secret with which a client acts for an account without the account's
//! password. Applications use API tokens to log in, sessions of the web console are tokens, and
//! password reset links contain one. Apps that use single sign-on prove their identity with a
//! token, and get one for each login of a user, called a *grant*. Second factors and a few other
//! secrets are stored as tokens too: see [`TokenPurpose`].
//!
//! The secret has 256 random bits. The directory stores only its digest. A fast hash is enough for
//! the digest, because the secret cannot be guessed. A client with a token has the permissions of
//! the token's account, as far as the token's scope allows.

mod admin_access;
mod creator;
mod origin;
mod rules;
mod text;

use std::{fmt, str::FromStr};

pub use admin_access::{AccessOrigin, AdminAccess, NewAdminToken};
pub use creator::Creator;
pub(crate) use rules::{
    continues_session, end_tokens, find_tokens, revocation_events, revokes_itself,
};
use strum::{Display, IntoStaticStr};
pub use text::{PresentedToken, TokenSecret};

use crate::{
    apps::{
        api::ApiAccess,
        grant::{GrantState, OauthAppGrant},
    },
    authentication::factor::{FactorCredential, LoginMethod, SecondFactorKind},
    engine::{event::StateChangeEvent, view::ObjectView},
    model::{
        ChangeMetadata, Revision, Time,
        id::ObjectId,
        syntax::{AttributeSyntax, ValueError},
    },
};

/// Id of a token: eight random bytes, independent of the token's secret. Its text form has 16
/// hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TokenId([u8; 8]);

impl TokenId {
    /// Converts 8 bytes to a token id.
    pub const fn from_bytes(bytes: [u8; 8]) -> Self {
        Self(bytes)
    }

    /// The 8 bytes of the token id. Token ids are ordered by these bytes.
    pub const fn as_bytes(&self) -> &[u8; 8] {
        &self.0
    }
}

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

impl FromStr for TokenId {
    type Err = InvalidTokenId;

    fn from_str(text: &str) -> Result<Self, InvalidTokenId> {
        if text.len() != 16 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(InvalidTokenId);
        }
        let number = u64::from_str_radix(text, 16).map_err(|_| InvalidTokenId)?;
        Ok(Self(number.to_be_bytes()))
    }
}

/// Error for a text that is not a token id. The error message does not contain the text, because it
/// may be a complete token with its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this is not a token ID: an ID has 16 hexadecimal digits, such as 3f9c2a7b1d0e4c55")]
pub struct InvalidTokenId;

/// SHA-256 digest of a token's secret. The `Debug` output does not contain it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct TokenSecretDigest([u8; 32]);

impl TokenSecretDigest {
    /// Converts the 32 stored bytes of a token's digest.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The 32 bytes of the token's digest.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for TokenSecretDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenDigest(..)")
    }
}

/// Purpose of a token. Each interface accepts only tokens for its own purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum TokenPurpose {
    /// An API token, with which an application logs in instead of a password.
    Program,
    /// A browser sends the token as its session cookie after a login at the web console.
    Session,
    /// A password reset link contains the token. The link can set the account's password once.
    PasswordLink,
    /// An app proves its identity with the token when it uses single sign-on.
    ClientSecret,
    /// An app received the token when the account's owner logged in to it. The app uses it as its
    /// OAuth refresh token.
    Grant,
    /// The token is a pending OAuth device login: a device without a browser waits for a user to
    /// approve it elsewhere. The token belongs to the device's app, and its label has the requested
    /// scopes. A recorded use of the token means that the user has denied the login.
    DeviceLogin,
    /// The token stores a second factor of a user. It is used only for logins in a browser.
    #[strum(transparent)]
    SecondFactor(SecondFactorKind),
    /// A browser sends the token as a cookie, so that a login with the password needs no second
    /// factor.
    RememberedDevice,
    /// The token stores the directory's encrypted client secret at a provider. No client can
    /// present it.
    ProviderSecret,
    /// An OAuth access token for the admin API. Its secret is the whole signed text.
    AdminAccess,
}

impl TokenPurpose {
    /// Whether the token stands for a user's login: in a browser, or to an app.
    pub(crate) const fn is_login(self) -> bool {
        matches!(self, Self::Session | Self::Grant)
    }

    /// Name of the token purpose in stored data and in output.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Operations that a token allows. Each scope includes the scopes before it.
///
/// The `strum` names are stored, so they must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Display, IntoStaticStr)]
pub enum TokenScope {
    /// The token allows reading all data that its account can read. This is enough for an
    /// application that checks users' passwords.
    #[strum(serialize = "read")]
    Read,
    /// The token allows every operation of its account, except those that would prolong its own
    /// access, such as setting the account's password.
    #[strum(serialize = "write")]
    Write,
}

impl TokenScope {
    /// All token scopes.
    pub const ALL: [Self; 2] = [Self::Read, Self::Write];

    /// Name of the token scope in the API and on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Finds a token scope by its name.
    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|scope| scope.as_str() == word)
    }
}

/// Description of a token that users see: one line of up to 64 bytes, or an empty text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct TokenLabel(String);

impl TokenLabel {
    /// Maximum length of a token's description in bytes.
    pub const BYTES_MAX: usize = 64;

    /// Checks and normalises the description of a token. An empty text is valid.
    pub fn parse(text: &str) -> Result<Self, ValueError> {
        let bytes_max = Self::BYTES_MAX;
        match text {
            "" => Ok(Self::default()),
            text => Ok(Self(AttributeSyntax::Line { bytes_max }.normal(text)?)),
        }
    }

    /// Loads a stored token description; `None` if it is too long or has control characters. It is
    /// not normalised again, because the Unicode tables may have changed.
    pub fn from_stored(text: String) -> Option<Self> {
        let is_valid = text.len() <= Self::BYTES_MAX && !text.contains(char::is_control);
        is_valid.then_some(Self(text))
    }

    /// The description of the token as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// A token in the form in which the directory stores it, without the secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountToken {
    /// Id of the token. It never changes.
    pub id: TokenId,
    /// Id of the account that owns the token.
    pub account: ObjectId,
    /// Purpose of the token, such as API access, a session or a password reset.
    pub purpose: TokenPurpose,
    /// Operations that the token allows.
    pub scope: TokenScope,
    /// Description of the token that users see.
    pub label: TokenLabel,
    /// Digest of the token's secret. It is compared with the digest of the token that a client
    /// presents.
    pub digest: TokenSecretDigest,
    /// Time, author and client address of the token's creation.
    pub created: ChangeMetadata,
    /// Time from which the token is invalid; `None` if it never expires.
    pub expires: Option<Time>,
    /// Time of the token's last use; `None` if it was never used. The time is rounded down to the
    /// day (UTC); for a session, a second factor or a remembered device, to five minutes.
    pub used_at: Option<Time>,
    /// Idle time-out of a browser session, in ms. `None` for other tokens, and for sessions that
    /// began before feature level 8.
    pub idle_max_ms: Option<u64>,
    /// The app, session and OAuth scopes for which this token was issued. `None` unless the token's
    /// purpose is `Grant`.
    pub grant: Option<OauthAppGrant>,
    /// The API of a grant or of a device's pending login; `None` if it has none.
    pub api: Option<ApiAccess>,
    /// How the user logged in, for a session and for the access that an app got in it. `Password`
    /// for other tokens.
    pub login: LoginMethod,
    /// Data with which servers verify a second factor, or the encrypted secret of a provider. Other
    /// tokens have none.
    pub credential: Option<FactorCredential>,
    /// The [login epoch](ObjectView::login_epoch) in which a session, a grant or an admin access
    /// token began; 0 for other tokens.
    pub epoch: Revision,
    /// Whether an admin or an MFA login created a user's API token. `None` for other tokens, and
    /// below feature level 16.
    pub is_trusted: Option<bool>,
    /// The identity provider whose login led to a session, a grant or an API token.
    pub provider: Option<ObjectId>,
    /// The client and origin of an admin access token; `None` for other tokens.
    pub access: Option<AdminAccess>,
    /// The credential that created an API token or a client secret. `None` for other tokens, and
    /// for those from below feature level 16.
    pub creator: Option<Creator>,
}

impl AccountToken {
    /// Idle time-out in ms for browser sessions whose token stores none.
    pub const IDLE_MAX_MS: u64 = 60 * 60 * 1_000;
    /// Time without use after which an app loses its access to a user's data, in ms.
    const GRANT_IDLE_MAX_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
    /// Resolution of `used_at` for sessions, second factors and remembered devices, in ms.
    const USE_RESOLUTION_MS: u64 = 5 * 60 * 1_000;

    /// A read-only token without a label, an expiry, or any data that only some purposes have.
    pub(crate) fn new(
        id: TokenId,
        digest: TokenSecretDigest,
        purpose: TokenPurpose,
        account: ObjectId,
        created: ChangeMetadata,
    ) -> Self {
        Self {
            id,
            account,
            purpose,
            scope: TokenScope::Read,
            label: TokenLabel::default(),
            digest,
            created,
            expires: None,
            used_at: None,
            idle_max_ms: None,
            grant: None,
            api: None,
            login: LoginMethod::Password,
            credential: None,
            epoch: Revision(0),
            is_trusted: None,
            provider: None,
            access: None,
            creator: None,
        }
    }

    /// The event that stores this token.
    pub(crate) fn into_event(self) -> StateChangeEvent {
        StateChangeEvent::TokenStored(Box::new(self))
    }

    /// The event that removes this token.
    pub(crate) fn removal(&self) -> StateChangeEvent {
        StateChangeEvent::TokenRemoved { id: self.id }
    }

    /// Kind of the second factor that the token stores; `None` for other tokens.
    pub fn second_factor(&self) -> Option<SecondFactorKind> {
        let TokenPurpose::SecondFactor(kind) = self.purpose else {
            return None;
        };
        Some(kind)
    }

    /// Whether the token is invalid for a wider set of reasons than in
    /// [`is_expired`](Self::is_expired): it has expired, is a login from before the keys of single
    /// sign-on were replaced, or came from an identity provider that is now disabled or deleted.
    /// An admin access token also ends with its client, and with its login or client secret.
    pub fn has_ended<O: ObjectView>(&self, objects: &O, now: Time) -> Result<bool, O::Error> {
        Ok(self.is_expired(now)
            || (self.purpose.is_login() && self.epoch != objects.login_epoch()?)
            || self.has_lost_provider(objects, now)?
            || self.has_lost_access(objects, now)?)
    }

    /// Whether a session is over for good: it has exceeded its lifetime or belongs to an earlier
    /// login epoch. Unlike [`is_expired`](Self::is_expired), this ignores the idle time-out,
    /// because a new login can continue an idle session.
    pub fn is_finished(&self, epoch: Revision, now: Time) -> bool {
        self.epoch != epoch || self.expires.is_some_and(|end| end <= now)
    }

    /// Whether the token is the login of a device that waits for a user's answer.
    pub fn is_pending_login(&self, now: Time) -> bool {
        self.purpose == TokenPurpose::DeviceLogin && self.used_at.is_none() && !self.is_expired(now)
    }

    /// Time of the last stored use or rotation of the refresh token, or else of the creation.
    pub(crate) fn last_use(&self) -> Time {
        let last_use = self.created.time.max(self.used_at.unwrap_or_default());
        match &self.grant {
            Some(grant) if grant.state == GrantState::Rotated => {
                last_use.max(grant.changed_at.unwrap_or_default())
            }
            Some(_) | None => last_use,
        }
    }

    /// Whether the token has expired. Sessions and grants also expire when they are unused for too
    /// long.
    pub fn is_expired(&self, now: Time) -> bool {
        self.end() <= now
    }

    /// The time at which the token expires unless it is used, or [`Time::NEVER`].
    pub fn end(&self) -> Time {
        let last = self.last_use();
        let state = self.grant.as_ref().map(|grant| grant.state);
        let idle_expiry = match self.purpose {
            TokenPurpose::Program
            | TokenPurpose::PasswordLink
            | TokenPurpose::ClientSecret
            | TokenPurpose::DeviceLogin
            | TokenPurpose::SecondFactor(_)
            | TokenPurpose::RememberedDevice
            | TokenPurpose::AdminAccess
            | TokenPurpose::ProviderSecret => Time::NEVER,
            TokenPurpose::Session => last.after(self.idle_max_ms.unwrap_or(Self::IDLE_MAX_MS)),
            // The device has not fetched its tokens yet, and must do so before its code expires.
            TokenPurpose::Grant if state == Some(GrantState::Approved) => {
                last.after(OauthAppGrant::DEVICE_CODE_MS)
            }
            TokenPurpose::Grant => last.after(Self::GRANT_IDLE_MAX_MS),
        };
        idle_expiry.min(self.expires.unwrap_or(Time::NEVER))
    }

    /// Whether a use of the token at this time must be stored. That is so if the rounded time is
    /// later than the stored time of last use.
    pub fn should_store_use(&self, now: Time) -> bool {
        self.used_at < Some(self.rounded_use_time(now))
    }

    /// Whether a server should propose a command that stores this use. Unlike
    /// [`should_store_use`](Self::should_store_use), which decides when that command is applied,
    /// this counts the creation of a session as a use.
    pub fn should_propose_use(&self, now: Time) -> bool {
        self.should_store_use(now)
            && (self.purpose != TokenPurpose::Session
                || self.created.time < self.rounded_use_time(now))
    }

    /// Rounds the time of a token's use down to the resolution with which it is stored: a day, or
    /// five minutes for a session, a second factor or a remembered device.
    pub(crate) fn rounded_use_time(&self, now: Time) -> Time {
        match self.purpose {
            TokenPurpose::Program
            | TokenPurpose::PasswordLink
            | TokenPurpose::ClientSecret
            | TokenPurpose::Grant
            | TokenPurpose::DeviceLogin
            | TokenPurpose::AdminAccess
            | TokenPurpose::ProviderSecret => now.day(),
            TokenPurpose::Session
            | TokenPurpose::SecondFactor(_)
            | TokenPurpose::RememberedDevice => Time(now.0 - now.0 % Self::USE_RESOLUTION_MS),
        }
    }
}

/// Properties of a token to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewTokenSpec {
    /// Id of the new token. A server generated it at random.
    pub id: TokenId,
    /// SHA-256 digest of the new token's secret.
    pub digest: TokenSecretDigest,
    /// Purpose of the new token, such as API access, a session or a password reset.
    pub purpose: TokenPurpose,
    /// Operations that the new token allows.
    pub scope: TokenScope,
    /// Description of the new token that users see.
    pub label: TokenLabel,
    /// Time for which the new token is valid, in ms; `None` if it never expires.
    pub lifetime_ms: Option<u64>,
    /// The app, session and OAuth scopes for which the new token is issued. `None` unless the
    /// token's purpose is `Grant`.
    pub grant: Option<OauthAppGrant>,
    /// The API of a grant or of a device's pending login; `None` if it has none.
    pub api: Option<ApiAccess>,
}

impl NewTokenSpec {
    /// The token with these properties, without what the rules add from the directory's state.
    pub fn to_token(&self, account: ObjectId, created: ChangeMetadata) -> AccountToken {
        let now = created.time;
        AccountToken {
            scope: self.scope,
            label: self.label.clone(),
            expires: self.lifetime_ms.map(|lifetime| now.after(lifetime)),
            grant: self.grant.clone(),
            api: self.api.clone(),
            ..AccountToken::new(self.id, self.digest, self.purpose, account, created)
        }
    }
}

/// A token that was created or revoked, as a history record contains it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenEffect {
    /// Id of the created or revoked token.
    pub id: TokenId,
    /// Purpose of the created or revoked token.
    pub purpose: TokenPurpose,
    /// Description of the created or revoked token that users see.
    pub label: TokenLabel,
    /// Whether the token was created. Otherwise it was revoked.
    pub created: bool,
}

impl TokenEffect {
    pub(crate) fn creation(token: &AccountToken) -> Self {
        Self {
            id: token.id,
            purpose: token.purpose,
            label: token.label.clone(),
            created: true,
        }
    }

    pub(crate) fn revocation(token: &AccountToken) -> Self {
        Self {
            created: false,
            ..Self::creation(token)
        }
    }
}

//! Second factors of users: passkeys, authenticator apps (TOTP) and recovery codes.
//!
//! A factor is stored as a token of its account. The server that receives a code or a passkey's
//! signature verifies it. The rules here decide everything on which servers must agree: that each
//! code and signature is accepted once, how many wrong codes an account gets, and who adds and
//! removes factors.
//!
//! Two kinds of link occur here. A *password link* is a password reset link or an invitation. A
//! [`Link`] connects a user to their account at an identity provider.

mod enrolment;
mod first_passkey;
mod import;
mod login;
mod requirements;

pub(crate) use enrolment::check_own_change;
pub use enrolment::{check_factor_change, has_confirmed_factor};
pub use first_passkey::{has_credential, is_newcomer};
pub(crate) use first_passkey::{has_passkey, is_passwordless_session};
pub use import::{Import, ImportedAccount, ImportedCredentials};
pub use requirements::{LoginRequirement, has_second_factor};
use strum::IntoStaticStr;

use crate::{
    authentication::token::{NewTokenSpec, TokenId, TokenLabel, TokenSecretDigest},
    model::{Time, edit::AttributeEdit, id::ObjectId},
    providers::Link,
};

/// Kind of a second factor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum SecondFactorKind {
    /// A passkey or a security key (WebAuthn).
    Passkey,
    /// An authenticator app, which shows one-time codes (TOTP, RFC 6238).
    Totp,
    /// A code that replaces the other factors for one login.
    RecoveryCode,
}

impl SecondFactorKind {
    /// Name of the kind of second factor in the API and in output.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Stored data with which servers verify a second factor, and refuse its replay.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FactorCredential {
    /// Public key of a passkey, or the seed of an authenticator app, encrypted with the cluster
    /// secret. Empty for a recovery code, which is verified by its digest.
    pub verifier: Vec<u8>,
    /// Lowest [`SecondFactorProof::step`] that is still accepted.
    pub next_step: u64,
    /// Signature counter that a passkey reported last.
    pub sign_count: u32,
    /// Whether a passkey may be copied to several devices. Then its signature counter may fall.
    pub is_synced: bool,
    /// Number of wrong one-time codes since the last right one.
    pub wrong_codes: u32,
    /// Time until which no one-time code is accepted, after too many wrong ones.
    pub locked_until: Option<Time>,
    /// Whether a passkey or an authenticator app was added with only the password, so that someone
    /// who stole the password may have added it.
    pub is_unconfirmed: bool,
}

impl FactorCredential {
    /// Maximum size of a passkey's public key or an encrypted seed, in bytes.
    pub const VERIFIER_BYTES_MAX: usize = 4096;

    /// Time until which one-time codes are refused; `None` if they are accepted now.
    pub fn active_lock(&self, now: Time) -> Option<Time> {
        self.locked_until.filter(|until| now < *until)
    }
}

/// Second factor that a user adds to their account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSecondFactor {
    /// Random id of the token that stores the factor.
    pub id: TokenId,
    /// Whether the factor is a passkey, an authenticator app or a recovery code.
    pub kind: SecondFactorKind,
    /// Name that the user gave the factor.
    pub label: TokenLabel,
    /// Digest of a recovery code, of a passkey's credential id, or of an encrypted seed.
    pub digest: TokenSecretDigest,
    /// Data with which servers verify the factor at a login.
    pub credential: FactorCredential,
}

/// Passkey that a user chooses at a password link, instead of a first password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstPasskey {
    /// Changes of attributes that the user makes with it, such as the names of a new admin.
    pub edits: Vec<AttributeEdit>,
    /// The passkey, which a server has verified.
    pub passkey: NewSecondFactor,
    /// The session that begins with it.
    pub session: NewTokenSpec,
}

/// Second factor or remembered device that a server has verified at a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecondFactorProof {
    /// Id of the token that stores the factor or the remembered device.
    pub token: TokenId,
    /// Value by which a replay is detected: the time step of a one-time code, or the revision at
    /// which the challenge for a passkey was issued. 0 for recovery codes and remembered devices.
    pub step: u64,
    /// Signature counter that a passkey reported; 0 for other factors.
    pub sign_count: u32,
}

/// Login in a browser with a second factor, or with a passkey alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecondFactorLogin {
    /// Id of the user who logs in.
    pub account: ObjectId,
    /// The factor that a server has verified for this login.
    pub proof: SecondFactorProof,
    /// The session that the login begins.
    pub session: NewTokenSpec,
    /// Token by which the browser skips the second factor at later logins; `None` if the user did
    /// not ask for that.
    pub device: Option<NewTokenSpec>,
    /// Whether the browser has also used a password link, which a stolen password alone does not
    /// give. A login with a factor then clears [`FactorCredential::is_unconfirmed`] on all of them.
    pub confirms: bool,
    /// The user's link to the identity provider at which they logged in instead of giving a
    /// password. If it is set, the command's principal is that provider.
    pub link: Option<Link>,
}

/// How a user proved their identity at the login that began a session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LoginMethod {
    /// The user gave only a password.
    #[default]
    Password,
    /// The user gave a password, in a browser in which they had used a second factor earlier.
    RememberedDevice,
    /// The user gave a password and this second factor.
    PasswordAnd(SecondFactorKind),
    /// The user used only a passkey, which verified them by a PIN or a fingerprint.
    Passkey,
    /// The user only logged in at a provider.
    Provider(ProviderLogin),
    /// The user logged in at a provider, in a browser in which they had used a second factor
    /// earlier.
    ProviderOnRememberedDevice,
    /// The user logged in at a provider, and gave this second factor.
    ProviderAnd(SecondFactorKind),
}

/// The facts that a provider has reported about a login.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ProviderLogin {
    /// Whether the user has just proved their identity there. Otherwise an old session may have
    /// sufficed.
    pub is_fresh: bool,
    /// Whether the user used a second factor there that is in the provider's
    /// `provider_trusted_amr`.
    pub is_trusted: bool,
}

impl LoginMethod {
    /// Whether the login satisfies a requirement for a second factor.
    pub fn is_multi_factor(self) -> bool {
        self.is_trusted() || !matches!(self, Self::Password | Self::Provider(_))
    }

    /// Whether the user passed MFA at an identity provider, with a method that this directory
    /// trusts instead of its own second factors.
    pub fn is_trusted(self) -> bool {
        matches!(self, Self::Provider(login) if login.is_trusted)
    }

    /// Whether the user may have logged in without authenticating, because an identity provider
    /// remembered them. Such a login never counts as re-authentication.
    pub fn is_silent(self) -> bool {
        self == Self::ProviderOnRememberedDevice
            || matches!(self, Self::Provider(login) if !login.is_fresh)
    }

    /// Whether the user used a second factor of this directory at this very login.
    pub fn used_factor(self) -> bool {
        matches!(
            self,
            Self::PasswordAnd(_) | Self::Passkey | Self::ProviderAnd(_)
        )
    }

    /// Whether the user skipped the second factor because the browser was remembered.
    pub fn is_remembered(self) -> bool {
        matches!(
            self,
            Self::RememberedDevice | Self::ProviderOnRememberedDevice
        )
    }

    /// Whether the user logged in at an identity provider instead of giving a password.
    pub fn is_by_provider(self) -> bool {
        matches!(
            self,
            Self::Provider(_) | Self::ProviderOnRememberedDevice | Self::ProviderAnd(_)
        )
    }
}

//! The table of which events revoke which credentials of a user.
//!
//! **Invariant:** a rule that revokes credentials names its [`Remedy`], and selects no tokens
//! itself. SECURITY.md is generated from [`Remedy::fate`], and a test runs every cell against a
//! server.
//!
//! The table is [`Remedy::fate`]: each pair of a [`Remedy`] (the event) and a [`Credential`] has a
//! [`Fate`].

use strum::VariantArray;

use super::token::{AccountToken, TokenId, TokenPurpose, end_tokens};
use crate::{
    engine::{event::StateChangeEvent, level::FeatureLevel, view::StateView},
    model::{Time, id::ObjectId, object::ObjectKind},
};

/// Something that lets its holder act as a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, VariantArray)]
pub enum Credential {
    /// A browser's session cookie.
    Session,
    /// The access and refresh tokens of an app, which depend on a session. They include its access
    /// tokens for the admin API.
    AppLogin,
    /// The cookie of an app behind a reverse proxy.
    ForwardAuth,
    /// A refresh token that outlives its session.
    OfflineToken,
    /// The cookie with which a browser skips MFA.
    RememberedDevice,
    /// An API token that the user created with a password alone.
    PasswordToken,
    /// An API token that an admin created, or the user after MFA.
    TrustedToken,
    /// A password reset link or an invitation.
    Link,
    /// An LDAP connection that has bound with the password.
    Bind,
    /// A passkey, an authenticator app or a recovery code.
    MfaMethod,
    /// A public SSH key.
    SshKey,
}

/// An event after which somebody may have to lose access to an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, VariantArray)]
pub enum Remedy {
    /// The password is changed, reset or removed, here or at an LDAP source.
    PasswordChanged,
    /// The user gets a first MFA method.
    MfaAdded,
    /// An MFA method is removed or replaced, or all of them are reset.
    MfaRemoved,
    /// MFA becomes required for the user.
    MfaRequired,
    /// The user gets a role, and so needs MFA.
    RoleGained,
    /// One of the user's email addresses is removed.
    EmailRemoved,
    /// All sessions and tokens are revoked.
    Revoked,
    /// The user is disabled or expires.
    Disabled,
    /// The user is deleted, and may be restored.
    Deleted,
    /// The link to an identity provider is removed.
    ProviderUnlinked,
    /// A linked identity provider no longer admits the user.
    ProviderDenied,
    /// The identity provider of a login is disabled or deleted.
    ProviderDisabled,
    /// The keys of single sign-on are replaced.
    Rekeyed,
    /// The cluster is restored from a backup, or recovered from one server.
    Restored,
}

/// The effect of a remedy on a credential, with the reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// The credential no longer works.
    Ends(&'static str),
    /// The credential works as before.
    Stays(&'static str),
    /// A user cannot have the credential when the event happens.
    Absent,
}

impl Remedy {
    /// All remedies.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Looks up one cell of the table.
    pub const fn fate(self, credential: Credential) -> Fate {
        use Credential::{
            AppLogin, Bind, ForwardAuth, Link, MfaMethod, OfflineToken, PasswordToken,
            RememberedDevice, Session, SshKey, TrustedToken,
        };
        use Fate::{Absent, Ends, Stays};

        const STAYS_LISTED: Fate = Stays("the account lists them, so review them after a break-in");
        const STAYS_SAME_PASSWORD: Fate = Stays("the password is the same");
        const STAYS_NO_BYPASS: Fate = Stays("they do not bypass MFA");
        match self {
            Self::PasswordChanged => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken | Link | Bind => {
                    Ends("someone else may have known the old password")
                }
                MfaMethod | SshKey => STAYS_LISTED,
            },
            Self::MfaAdded => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | PasswordToken => Ends(
                    "they rest on the password alone; only the browser that adds the method stays logged in",
                ),
                TrustedToken => Stays("an admin created them"),
                Link => STAYS_NO_BYPASS,
                Bind => Stays("LDAP cannot prompt for MFA, so the password keeps limited access"),
                SshKey => STAYS_LISTED,
                RememberedDevice | MfaMethod => Absent,
            },
            Self::MfaRemoved => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | TrustedToken | MfaMethod => Ends(
                    "the method may have been stolen; a user who removes one method keeps the others, and stays logged in",
                ),
                Link => Stays("the user may need one to log in again"),
                Bind => STAYS_SAME_PASSWORD,
                SshKey => STAYS_LISTED,
                PasswordToken => Absent,
            },
            Self::MfaRequired => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | PasswordToken | Bind => {
                    Ends("those that rest on the password alone are denied while MFA is required")
                }
                RememberedDevice | TrustedToken | MfaMethod => Stays("they meet the requirement"),
                Link => STAYS_NO_BYPASS,
                SshKey => STAYS_LISTED,
            },
            Self::RoleGained => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | PasswordToken | Bind => {
                    Ends("a role requires MFA, so those that rest on the password alone are denied")
                }
                Link => Ends(
                    "the help desk must not get the role; links from an admin or the user stay",
                ),
                RememberedDevice | TrustedToken | MfaMethod => Stays("they meet the requirement"),
                SshKey => STAYS_LISTED,
            },
            Self::EmailRemoved => match credential {
                Link => Ends("they may have been sent to that address"),
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken | Bind | MfaMethod | SshKey => {
                    Stays("they do not depend on a mailbox")
                }
            },
            Self::Revoked => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken | Link => Ends("any of them may have been stolen"),
                Bind => STAYS_SAME_PASSWORD,
                MfaMethod | SshKey => STAYS_LISTED,
            },
            Self::Disabled => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken | Link => {
                    Ends("enabling the user must not bring them back")
                }
                Bind | MfaMethod | SshKey => {
                    Stays("they are denied meanwhile, and let a user who returns log in as before")
                }
            },
            Self::Deleted => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken | Link => {
                    Ends("restoring the user must not bring them back")
                }
                Bind | MfaMethod | SshKey => {
                    Stays("they are denied meanwhile, and a restored user is protected as before")
                }
            },
            Self::ProviderUnlinked => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken => Ends(
                    "someone else may hold the external account; a user who removes the link stays logged in",
                ),
                Link => Stays("the user may need one to log in again"),
                Bind => STAYS_SAME_PASSWORD,
                MfaMethod | SshKey => STAYS_LISTED,
            },
            Self::ProviderDenied => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice
                | PasswordToken | TrustedToken | Link => {
                    Ends("the user may have left the organization")
                }
                Bind => STAYS_SAME_PASSWORD,
                MfaMethod => STAYS_LISTED,
                SshKey => Stays("only a user whom that provider created loses them"),
            },
            Self::ProviderDisabled => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken => {
                    Ends("the provider may have been broken into; logins by other methods stay")
                }
                PasswordToken | TrustedToken => Stays(
                    "they end only if a login via that provider replaced the password for creating them",
                ),
                RememberedDevice | Link | Bind | MfaMethod | SshKey => {
                    Stays("they do not depend on the provider")
                }
            },
            Self::Rekeyed => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken => {
                    Ends("the old keys could forge a login")
                }
                RememberedDevice | PasswordToken | TrustedToken | Link | Bind | MfaMethod
                | SshKey => Stays("the old keys cannot forge them"),
            },
            Self::Restored => match credential {
                Session | AppLogin | ForwardAuth | OfflineToken | RememberedDevice | Link
                | Bind => Ends("they may have been revoked or used after the restored point"),
                PasswordToken | TrustedToken => Stays(
                    "scripts must keep working; revocations that are later in the log archive are repeated",
                ),
                MfaMethod | SshKey => Stays("users must be able to log in again"),
            },
        }
    }

    /// The event, as the manual names it.
    pub const fn title(self) -> &'static str {
        match self {
            Self::PasswordChanged => "The password is changed or reset, here or at an LDAP source",
            Self::MfaAdded => "The first MFA method is added",
            Self::MfaRemoved => "MFA is reset, or a method is removed or replaced",
            Self::MfaRequired => "MFA becomes required",
            Self::RoleGained => "The user gets a role",
            Self::EmailRemoved => "An email address is removed",
            Self::Revoked => "All sessions and tokens are revoked",
            Self::Disabled => "The user is disabled or expires, and is enabled again",
            Self::Deleted => "The user is deleted, and is restored",
            Self::ProviderUnlinked => "An identity provider is unlinked",
            Self::ProviderDenied => "A linked identity provider no longer admits the user",
            Self::ProviderDisabled => "The identity provider of a login is disabled or deleted",
            Self::Rekeyed => "The keys are replaced with `quorid sso rekey`",
            Self::Restored => "The cluster is restored or recovered",
        }
    }

    /// Whether this event removes a stored token.
    fn revokes(self, token: &AccountToken, level: FeatureLevel) -> bool {
        // `Absent` counts as revoked, in case such a token exists after all.
        let revokes = |credential| !matches!(self.fate(credential), Fate::Stays(_));
        match token.purpose {
            TokenPurpose::Session => revokes(Credential::Session),
            TokenPurpose::Grant => match &token.grant {
                Some(grant) if grant.outlives_session() => revokes(Credential::OfflineToken),
                Some(_) | None => revokes(Credential::AppLogin),
            },
            TokenPurpose::RememberedDevice => revokes(Credential::RememberedDevice),
            TokenPurpose::PasswordLink => revokes(Credential::Link),
            TokenPurpose::Program if level < FeatureLevel::SAFE_DEFAULTS => false,
            TokenPurpose::Program if token.is_trusted == Some(true) => {
                revokes(Credential::TrustedToken)
            }
            TokenPurpose::Program => revokes(Credential::PasswordToken),
            // The rules for MFA methods remove these tokens themselves, because they must also
            // update the account.
            TokenPurpose::SecondFactor(_) => false,
            // Also in a kept session, and for an M2M app: a valid client gets a new one at once.
            TokenPurpose::AdminAccess => revokes(Credential::AppLogin),
            // These belong to service accounts.
            TokenPurpose::ClientSecret
            | TokenPurpose::DeviceLogin
            | TokenPurpose::ProviderSecret => false,
        }
    }

    /// Returns the events that revoke the account's credentials for this remedy and notify its
    /// apps. `kept_session` and its app logins stay valid, as do the API tokens of a service
    /// account.
    pub fn apply<V: StateView>(
        self,
        view: &V,
        now: Time,
        account: &ObjectId,
        kept_session: Option<TokenId>,
    ) -> Result<Vec<StateChangeEvent>, V::Error> {
        let level = view.level()?;
        let is_user = view
            .object(account)?
            .is_some_and(|account| account.kind == ObjectKind::User);
        end_tokens(view, now, account, |token| {
            let session = token.grant.as_ref().map_or(token.id, |grant| grant.session);
            Some(session) != kept_session
                && (is_user || token.purpose != TokenPurpose::Program)
                && self.revokes(token, level)
        })
    }
}

impl Credential {
    /// All credentials.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The credential, as the manual names it.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Session => "sessions",
            Self::AppLogin => "app logins",
            Self::ForwardAuth => "forward auth cookies",
            Self::OfflineToken => "offline tokens",
            Self::RememberedDevice => "remembered devices",
            Self::PasswordToken => "password-only API tokens",
            Self::TrustedToken => "trusted API tokens",
            Self::Link => "reset links and invitations",
            Self::Bind => "open LDAP binds",
            Self::MfaMethod => "MFA methods",
            Self::SshKey => "SSH keys",
        }
    }
}

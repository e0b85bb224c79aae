//! Upstream identity providers: their settings, logins via them, account links, and workload
//! identities.
//!
//! `quorid_oidc::provider` makes and verifies the messages, and the rules in
//! `quorid_directory::providers` decide which account a verified user gets. Only this module
//! decrypts a provider's secret.
//!
//! The browser carries a login attempt in an encrypted cookie.
//!
//! A provider is stored as a service account, with its settings as attributes. A *link* connects a
//! user to their account at a provider. A *workload* is an M2M application that presents a
//! provider's token instead of a client secret.

mod accounts;
mod client_keys;
mod links;
mod login;
mod remote;
mod settings;
mod workloads;

use std::sync::Arc;

use quorid_directory::{
    AccountToken, DirectoryObject, ObjectSelector, ObjectView as _, Operation, PROVIDER_ISSUER,
    Principal, Rejection, StateView as _, TokenPurpose, Username,
    providers::{Refusal, Step, is_provider},
};
pub use quorid_oidc::provider::{Error as ProtocolError, Preset, Quirk, Settings};
use quorid_oidc::{OauthError, OauthErrorCode};
use quorid_state::ReadView;
use quorid_storage::Fault;

pub(crate) use self::remote::Remote;
pub use self::{
    links::ShownLink,
    login::{Attempt, Intent, Outcome, ProviderRedirect},
    settings::{SaveOptions, State, Status, check_settings, untestable_reason},
};
use crate::{Caller, DirectoryService, Issuer, SecondFactorError, ServiceError};

/// Path at the issuer below which each provider has its redirect URI. With a shared URI, a provider
/// could pass off another one's response as its own (RFC 9700, section 4.4).
const CALLBACK_PATH: &str = "/login/callback";
/// Maximum number of providers that are listed.
const PROVIDERS_MAX: usize = 1_000;
/// Purpose under which the secrets of providers are encrypted.
const SECRET: &str = "provider secret";

/// The service's operations for other providers.
#[derive(Clone, Copy)]
pub struct Providers<'a> {
    service: &'a DirectoryService,
}

/// Reason why a request that concerns a provider has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No provider has the name, or it does not accept logins.
    #[error("there is no such identity provider, or it is disabled")]
    Unknown,
    /// A setting, or an answer of the provider, is refused.
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
    /// A request to the provider has failed.
    #[error("{0}")]
    Unreachable(String),
    /// The rules refuse the link or the account.
    #[error(transparent)]
    Refused(Refusal),
    /// Another account has the username or email address that the new account would get.
    #[error(
        "another account has the {0}; that account's owner must log in with another method and \
         link the two accounts"
    )]
    NameTaken(String),
    /// The account at the provider is linked to another user.
    #[error("this external account is linked to another account")]
    LinkTaken,
    /// The provider has not verified the email address of a user who would get an account.
    #[error("the identity provider has not verified the email address, so no account was created")]
    Unverified,
    /// The MFA step of the login failed, or single sign-on is not ready. Never wraps a
    /// [`ServiceError`].
    #[error(transparent)]
    SecondFactor(SecondFactorError),
    /// The request failed for a reason that is not specific to providers.
    #[error(transparent)]
    Service(ServiceError),
}

impl Error {
    /// Whether the step that denied the login has recorded that, with the user.
    pub(crate) fn has_login_event(&self) -> bool {
        matches!(
            self,
            Self::Protocol(ProtocolError::NotAdmitted(_)) | Self::Refused(Refusal::AccountInactive)
        )
    }

    /// The error for a client whose credential, which `what` names, was not verified.
    fn for_client(&self, what: &str) -> OauthError {
        let code = if matches!(self, Self::Unreachable(_)) {
            OauthErrorCode::TemporarilyUnavailable
        } else {
            OauthErrorCode::InvalidClient
        };
        OauthError::new(code, &format!("{what} was rejected: {self}."))
    }
}

impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        if let ServiceError::Rejected {
            rejection: Rejection::Provider(why),
            ..
        } = error
        {
            return Self::Refused(why);
        }
        Self::Service(error)
    }
}

impl From<SecondFactorError> for Error {
    fn from(error: SecondFactorError) -> Self {
        if let SecondFactorError::Failed(error) = error {
            return error.into();
        }
        Self::SecondFactor(error)
    }
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        Self::Service(fault.into())
    }
}

/// A provider that the login page offers.
#[derive(Debug)]
pub struct Offer {
    /// Username of the provider.
    pub name: String,
    /// Name that users see.
    pub label: String,
}

/// A provider as it is stored.
struct Provider {
    account: DirectoryObject,
    settings: Settings,
    /// The token with its encrypted secret.
    secret: Option<AccountToken>,
}

impl Provider {
    fn read(view: &ReadView, account: DirectoryObject) -> Result<Self, Fault> {
        let secret = view
            .tokens_of(&account.id)?
            .into_iter()
            .find(|token| token.purpose == TokenPurpose::ProviderSecret);
        Ok(Self {
            settings: settings::from_account(&account),
            account,
            secret,
        })
    }

    fn find(view: &ReadView, name: &str) -> Result<Option<Self>, Fault> {
        let Ok(name) = Username::parse(name) else {
            return Ok(None);
        };
        let account = view
            .find(&ObjectSelector::Username(name))?
            .ok()
            .filter(is_provider);
        account.map(|account| Self::read(view, account)).transpose()
    }

    /// All providers, in the order in which they were added.
    fn all(view: &ReadView) -> Result<Vec<Self>, Fault> {
        let mut ids = view.holders_with_prefix(PROVIDER_ISSUER, "", PROVIDERS_MAX)?;
        ids.sort_unstable();
        let accounts = ids.iter().filter_map(|id| view.object(id).transpose());
        accounts.map(|account| Self::read(view, account?)).collect()
    }

    fn label(&self) -> &str {
        match self.settings.label.as_str() {
            "" => &self.settings.name,
            label => label,
        }
    }

    fn secret(&self) -> Result<&AccountToken, Error> {
        self.secret.as_ref().ok_or(Error::Unknown)
    }

    /// The principal of the commands for which the provider vouches.
    fn principal(&self) -> Result<Principal, Error> {
        Ok(Principal::Token {
            id: self.secret()?.id,
            account: self.account.id,
        })
    }
}

impl DirectoryService {
    /// Returns the operations for other providers.
    #[must_use]
    pub fn providers(&self) -> Providers<'_> {
        Providers { service: self }
    }
}

impl Providers<'_> {
    /// The providers that the login page offers, read from this server's state without a barrier.
    pub fn offers(self) -> Result<Vec<Offer>, ServiceError> {
        let all = Provider::all(&self.service.node.read()?)?;
        let mut offers = Vec::new();
        for provider in all {
            if self.state(&provider) == State::Active {
                offers.push(Offer {
                    label: provider.label().to_owned(),
                    name: provider.settings.name,
                });
            }
        }
        Ok(offers)
    }

    /// The URI that the provider with this name must have as Quorid's redirect URI.
    pub fn redirect_uri(self, name: &str) -> Result<String, Error> {
        Ok(redirect_uri(self.issuer()?.url.as_str(), name))
    }

    fn issuer(self) -> Result<Arc<Issuer>, Error> {
        match self.service.factors().issuer() {
            Err(SecondFactorError::NotSetUp) => invalid(
                "identity providers need single sign-on; set that up first with: quorid sso init",
            ),
            other => Ok(other?),
        }
    }

    async fn propose(
        self,
        caller: &Caller,
        principal: Principal,
        step: Step,
    ) -> Result<(), ServiceError> {
        let operation = Operation::Provider(Box::new(step));
        self.service.check_growth(caller, None, &operation).await?;
        self.service.submit(caller, principal, operation).await?;
        Ok(())
    }
}

/// The redirect URI of a provider, at a site with this issuer.
#[must_use]
pub fn redirect_uri(issuer: &str, provider: &str) -> String {
    format!("{issuer}{CALLBACK_PATH}/{provider}")
}

fn invalid<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(ProtocolError::Invalid(why.into()).into())
}

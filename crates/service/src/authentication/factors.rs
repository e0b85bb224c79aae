//! Second factors: logins with them, and adding, listing and removing them.
//!
//! `quorid_factors` verifies codes and signatures, and the replicated rules accept each of them
//! once. No server stores a login or an enrolment that is in progress: the browser carries it
//! encrypted, so any server can continue it.

mod confirmation;
mod enrolment;
mod first_passkey;
mod import;
mod login;
mod provider;
mod sealed;

use quorid_directory::{
    AccountToken, Action, DirectoryObject, DirectorySetting, LoginRequirement, LoginSupport,
    ObjectId, ObjectSelector, ObjectView as _, Operation, Principal, Rejection, RequestId, Role,
    StateView as _, Time, TokenId, TokenPurpose, WorkingMethods, cli_client::find_client,
};
use quorid_factors::PasskeyError;
use quorid_runtime::access::AccessDenied;
use quorid_storage::Fault;
use tracing::info;

pub(crate) use self::provider::ProviderIdentity;
pub use self::{
    enrolment::{RecoveryCodeTexts, TotpEnrolment},
    import::{ForeignCredentials, ImportError, ImportTarget},
    login::{
        BrowserStateAtLogin, NewBrowserSession, PasskeyPrompt, PasswordLoginOutcome,
        SecondFactorAnswer, SecondFactorPrompt,
    },
};
use super::bare_password::usable_roles;
use crate::{
    AtRevision, Caller, DirectoryService, LoginFailure, LoginWay, ReadConsistency, Recipient,
    ServiceError, SessionUser, SsoApp, model::objects::or_rejected,
};

/// Reason why a login with a second factor, or the enrolment of one, failed.
#[derive(Debug, thiserror::Error)]
pub enum SecondFactorError {
    /// The one-time code or recovery code is wrong.
    #[error(
        "the code is wrong; enter the one that your app shows now, and check the clock on that device"
    )]
    WrongCode,
    /// No cluster secret decrypts the seed of the authenticator app, because the cluster was
    /// restored without it.
    #[error(
        "codes from your authenticator app no longer work here; use a recovery code or a passkey, then add the app \
         again"
    )]
    SeedLost,
    /// The encrypted state that the browser sent is damaged or too old, or the account's password
    /// has changed since.
    #[error("this page was open for too long; try again")]
    Expired,
    /// The passkey belongs to no account, or to another one than the password.
    #[error(
        "this passkey is not known here, or its account cannot log in; the passkey may have been removed"
    )]
    UnknownPasskey,
    /// The response of the passkey is not valid.
    #[error(transparent)]
    Passkey(#[from] PasskeyError),
    /// Single sign-on was never set up, so there is no cluster secret, and no host name for
    /// passkeys.
    #[error("MFA requires single sign-on, which an admin can set up with: quorid sso init")]
    NotSetUp,
    /// This server has not received the cluster secret yet.
    #[error(
        "this server is still waiting for the single sign-on keys; try again in a moment, and if that does not help, \
         ask an admin to run: quorid sso show"
    )]
    SecretMissing,
    /// The request failed for a reason that does not concern second factors alone.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl From<Fault> for SecondFactorError {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

/// Second factors and remembered devices of one account.
#[derive(Debug)]
pub struct AccountSecondFactors {
    /// Username of the account that has these second factors.
    pub login_name: String,
    /// Passkeys, the authenticator app and unused recovery codes, the oldest first.
    pub factors: Vec<AccountToken>,
    /// Browsers that need no second factor, the oldest first.
    pub devices: Vec<AccountToken>,
    /// Whether a group or a role of the account requires a second factor.
    pub is_required: bool,
    /// Time until which one-time codes are refused, after too many wrong ones; `None` if they are
    /// accepted now.
    pub codes_locked_until: Option<Time>,
}

/// Account whose second factors a request has reset.
#[derive(Debug)]
pub struct SecondFactorReset {
    /// Id of the account whose second factors were reset.
    pub account: ObjectId,
    /// Owner of the account.
    pub owner: Recipient,
    /// Whether the account had a second factor before the reset.
    pub had_factors: bool,
    /// Whether an earlier request with the same idempotency key has made the reset.
    pub is_keyed_retry: bool,
}

/// The service's operations for second factors and the logins in a browser.
#[derive(Clone, Copy)]
pub struct Factors<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for second factors and the logins in a browser.
    #[must_use]
    pub fn factors(&self) -> Factors<'_> {
        Factors { service: self }
    }
}

impl Factors<'_> {
    /// Finds an account whose sign-in methods the client may see: its own, or any if it has a role.
    pub(crate) async fn readable_account(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        consistency: ReadConsistency,
    ) -> Result<DirectoryObject, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        // A client with an admin's certificate needs neither a login nor a role.
        let reader = match caller.admin {
            Some(_) => None,
            None => Some(self.service.authenticator().authenticate(caller).await?),
        };
        let view = self.service.node.read()?;
        let account = or_rejected(&view, view.find(selector)?)?;
        if let Some(reader) = reader
            && reader.account() != Some(account.id)
            && usable_roles(caller, &view, &reader)?.is_empty()
        {
            let rejection = Rejection::NotPermitted {
                attribute: None,
                role: Role::Reader,
            };
            return or_rejected(&view, Err(rejection));
        }
        Ok(account)
    }

    /// Lists the second factors of an account, for its owner and for clients with a role.
    pub async fn list(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<AccountSecondFactors>, ServiceError> {
        let account = self.readable_account(caller, selector, consistency).await?;
        let view = self.service.node.read()?;
        let mut tokens = view.tokens_at(&account.id, None)?;
        tokens.sort_by_key(|token| token.created.time);
        let is_factor = |token: &AccountToken| token.second_factor().is_some();
        let (factors, other_tokens): (Vec<_>, Vec<_>) = tokens.into_iter().partition(is_factor);
        let remembered_ms = view.setting(DirectorySetting::RememberedDevices)?;
        let devices = other_tokens
            .into_iter()
            .filter(|token| self.is_remembered(token, remembered_ms))
            .collect();
        let now = self.service.clock.now();
        let codes_locked_until = factors
            .iter()
            .find_map(|factor| factor.credential.as_ref()?.active_lock(now));
        let value = AccountSecondFactors {
            codes_locked_until,
            login_name: account.username().to_owned(),
            factors,
            devices,
            is_required: LoginRequirement::SecondFactor.applies_to(&view, &account.id)?,
        };
        AtRevision::read_from(&view, value)
    }

    /// Returns the login and recovery methods that work for a user. The caller must authorize.
    pub fn working_methods(
        self,
        user: &ObjectId,
        sends_email: bool,
    ) -> Result<WorkingMethods, ServiceError> {
        // Passkeys need single sign-on, with an issuer that can be a WebAuthn relying party.
        let issuer = self
            .issuer()
            .ok()
            .filter(|issuer| issuer.relying_party().is_ok());
        let support = LoginSupport {
            passkey_host: issuer.as_ref().map(|issuer| issuer.url.host()),
            sends_email,
        };
        let view = self.service.node.read()?;
        let user = or_rejected(&view, view.find(&ObjectSelector::AccountId(*user))?)?;
        let now = self.service.clock.now();
        Ok(WorkingMethods::read(&view, now, &user, support)?)
    }

    /// Whether a token is a remembered device that is still valid. `remembered_ms` is the current
    /// setting, which an admin may have shortened since the token was created.
    fn is_remembered(self, token: &AccountToken, remembered_ms: u64) -> bool {
        let now = self.service.clock.now();
        token.purpose == TokenPurpose::RememberedDevice
            && !token.is_expired(now)
            && now < token.created.time.after(remembered_ms)
    }

    /// Removes one of the second factors of the user who is logged in.
    pub async fn remove_own(self, caller: &Caller, factor: TokenId) -> Result<(), ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        let operation = Operation::RemoveFactors {
            account: ObjectSelector::AccountId(account),
            factor: Some(factor),
        };
        self.service.submit(caller, principal, operation).await?;
        Ok(())
    }

    /// Removes all second factors and remembered devices of an account, and ends its sessions.
    pub async fn reset(
        self,
        caller: &Caller,
        selector: ObjectSelector,
        request: Option<RequestId>,
    ) -> Result<AtRevision<SecondFactorReset>, ServiceError> {
        const WHAT: &str = "resetting MFA";
        self.service.refresh_permissions(caller).await?;
        let found = self.service.node.read()?.find(&selector)?;
        let action = found.as_ref().ok().map(Action::ChangeFactors);
        let principal = self
            .service
            .permissions()
            .authorize_for_account(caller, action, WHAT)
            .await?;
        let by = principal.actor();
        let operation = Operation::RemoveFactors {
            account: selector,
            factor: None,
        };
        self.service.check_before_proposal(caller, request).await?;
        let is_keyed_retry = self.service.is_key_used(caller, request).await?;
        let proposed = self.service.propose(caller, principal, request, operation);
        let AtRevision { value, revision } = proposed.await?;
        let account = value.object;
        // The reset changes the account only if it had factors. An account's version is the
        // revision of its last change.
        let had_factors = if caller.dry_run {
            // `revision` is the one that the dry run has read, and a change would come after it.
            account.version > revision
        } else {
            // `revision` is that of this command.
            account.version == revision
        };
        let username = account.username();
        if had_factors && !caller.dry_run && !is_keyed_retry {
            info!(event = "factors_reset", login_name = username, %by, "{by} reset MFA for {username:?}");
        }
        let value = SecondFactorReset {
            account: account.id,
            owner: Recipient::new(&account),
            had_factors,
            is_keyed_retry,
        };
        Ok(AtRevision { value, revision })
    }

    /// Returns a requirement of the app or the user that the user's login does not meet.
    pub fn unmet_login_requirement(
        self,
        app: &SsoApp,
        user: &SessionUser,
    ) -> Result<Option<LoginRequirement>, ServiceError> {
        let view = self.service.node.read()?;
        let fresh_ms = view.setting(DirectorySetting::FreshLogin)?;
        // A login is never fresh if a remembered device replaced the second factor, or if it was
        // silent: an identity provider may have accepted an old session.
        let is_fresh = self.service.clock.now() < user.logged_in.after(fresh_ms)
            && !user.login.is_remembered()
            && !user.login.is_silent();
        // This comes before the lookup, because no object is stored for the admin API.
        if app.needs_fresh_login && !is_fresh {
            return Ok(Some(LoginRequirement::FreshLogin));
        }
        let Some(app) = find_client(&view, &app.id)? else {
            return Ok(None);
        };
        for (requirement, is_met) in [
            (LoginRequirement::FreshLogin, is_fresh),
            (LoginRequirement::SecondFactor, user.login.is_multi_factor()),
        ] {
            if !is_met && requirement.applies_at_app(&view, &user.account.id, &app)? {
                return Ok(Some(requirement));
            }
        }
        Ok(None)
    }

    /// Refuses the correct password of a user who needs a second factor, unless the interface asks
    /// for one.
    pub(crate) fn check_password_is_enough(
        self,
        caller: &Caller,
        principal: &Principal,
    ) -> Result<(), ServiceError> {
        let Principal::Account { id, .. } = principal else {
            return Ok(());
        };
        if caller.checks_second_factor
            || !LoginRequirement::SecondFactor.applies_to(&self.service.node.read()?, id)?
        {
            return Ok(());
        }
        let denial = AccessDenied::SecondFactorNeeded;
        Err(match self.service.node.read()?.object(id)? {
            Some(account) => self.deny_without_mfa(caller, &account, LoginWay::Password, denial),
            None => denial.into(),
        })
    }

    /// Records that a valid password or token was denied because its user needs MFA.
    pub(crate) fn deny_without_mfa(
        self,
        caller: &Caller,
        user: &DirectoryObject,
        way: LoginWay,
        denial: AccessDenied,
    ) -> ServiceError {
        let failure = LoginFailure::SecondFactorNeeded;
        let logins = self.service.logins();
        logins.record_denial(caller, Some(user.id), way, failure, &denial.to_string());
        denial.into()
    }
}

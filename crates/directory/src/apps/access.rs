//! Decides whether an account has access to an app or an API.
//!
//! **Invariant:** logins, tokens, introspection, provisioning, previews and reports all ask
//! [`decide`], and have no rule of their own.
//!
//! **Invariant:** a stored or signed list of scopes is only an upper bound. [`decide`] reduces it
//! at each use.
//!
//! `check_grant` adds the facts of a stored grant to this decision. For a client migrated from
//! Keycloak, `entitlements.rs` then computes scopes, roles and audiences, but has no say in who has
//! access. A new input of the decision needs its case in `grant/sweep.rs` and in `report.rs`.
//!
//! A *service* is the service account that represents an app or an API. An *M2M app* (machine to
//! machine) gets tokens in its own name, without a user. The *applicant* is the account that wants
//! access, with its memberships. A *stranger* is an unauthenticated client that may control an
//! account, because it created the account or set its password.

mod applicant;
pub mod entitlements;
mod names;
mod opening;
pub mod report;
pub mod timeline;

use std::collections::BTreeMap;

use crate::{
    apps::{
        admin_api,
        api::{called_apis, grants_scope},
        app::is_api,
        claim::Subject,
        client::{Flow, FlowRefusal, has_own_tokens},
    },
    authentication::factor::{LoginMethod, LoginRequirement},
    engine::view::ObjectView,
    model::{
        Time,
        id::ObjectId,
        object::{DirectoryObject, LoginBlock, ObjectKind},
        schema::API_SCOPE,
    },
};

pub use applicant::{Applicant, Memberships};
pub use names::{NameCheck, check_name, identifies_by_name};
pub use opening::{EVERYBODY, GROUPS, OpenTo, is_unrestricted, open_to};
pub(crate) use opening::{
    assigned_groups, check_apps_of_deleted, keep_apps_closed, keep_edited_app_closed,
};

/// A login method that satisfies every MFA requirement. Callers pass it if the actual method is
/// checked later or does not matter.
pub const STRONGEST_LOGIN: LoginMethod = LoginMethod::Passkey;

/// The service that an account wants to use, and how it requests access.
#[derive(Debug, Clone, Copy)]
pub enum Target<'a> {
    /// A login to an app.
    App {
        /// The app's service account.
        app: &'a DirectoryObject,
        /// The flow of the login. SAML and proxies count as an authorization code.
        flow: Flow,
        /// How the user has authenticated.
        login: LoginMethod,
    },
    /// A token for an API.
    Api {
        /// Audience of the token.
        api: &'a DirectoryObject,
        /// Service that gets the token.
        client: &'a DirectoryObject,
        /// The flow by which it gets the token.
        flow: Flow,
        /// How the user has authenticated; `None` for an M2M app.
        login: Option<LoginMethod>,
        /// The scopes that the token may have at most.
        scopes: &'a [String],
    },
    /// An M2M app's own token in Keycloak's format, which names no API. The groups that are
    /// assigned to the service restrict only users.
    Machine,
    /// An active user at the SCIM target of this service. Disabling the service deactivates nobody
    /// there.
    Provisioning(&'a DirectoryObject),
    /// Like `Provisioning`, for a first provisioning that may take over an account of the same
    /// username.
    Adoption(&'a DirectoryObject),
}

/// The access that an account has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admission {
    /// For each group that admits the account, the chain of groups that leads to it and lasts
    /// longest. A chain begins with a direct group. There is none if the target is open to
    /// everybody.
    pub paths: Vec<Vec<ObjectId>>,
    /// The account's roles in an app or at an API, in order.
    pub roles: Vec<String>,
    /// The account's scopes at an API, among the requested ones.
    pub scopes: Vec<String>,
    /// Whether a login needs a second factor.
    pub needs_factor: bool,
    /// The earliest known expiry of anything that the admission relies on, or [`Time::NEVER`].
    pub until: Time,
}

/// Reason why an account is denied access.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The account may not log in anywhere. For provisioning, this also means that all other checks
    /// have passed.
    #[error("the account is disabled, has expired or is not valid yet")]
    Blocked(LoginBlock),
    /// The app, or the client of the API, is disabled.
    #[error("the app is disabled, has expired or is not valid yet")]
    ClientDisabled,
    /// The client may not use the flow.
    #[error(transparent)]
    Flow(#[from] FlowRefusal),
    /// The API is not among those of the client.
    #[error("the API is not listed in the client's calls_api")]
    NotCalled,
    /// The API is disabled or has expired.
    #[error("the API is disabled")]
    ApiDisabled,
    /// An unauthenticated client has created the account or set its password.
    #[error("the account was created, or its password was set, without authentication")]
    Stranger,
    /// The target is open to its groups, and the account is in none of them.
    #[error("the account is not in any group that has access to the app or API")]
    NotInGroup,
    /// The target knows users by their email address, and the account has none.
    #[error("the account has no email address, which the app uses to identify users")]
    NoSubject,
    /// The target trusts usernames, and the user has chosen theirs.
    #[error("the username was chosen by the user and has not been confirmed by a user manager")]
    UnconfirmedName,
    /// A service has logged in with a password, which the help desk can set.
    #[error("a service account can get API tokens only with its client secret or key")]
    NoUser,
    /// The login had no second factor.
    #[error("the app or API requires a login with MFA")]
    SecondFactor,
    /// The API has scopes, and the account has none of the requested ones.
    #[error("none of the account's groups grants any of the requested scopes")]
    NoScope,
}

/// Decides whether an account has access at this time. The outer error means that the state could
/// not be read.
pub fn decide<O: ObjectView>(
    view: &O,
    applicant: &Applicant,
    target: Target<'_>,
    now: Time,
) -> Result<Result<Admission, Refusal>, O::Error> {
    let mfa = LoginRequirement::SecondFactor;
    let (service, needs_factor) = match target {
        Target::App { app, .. } => (app, mfa.applies_at_app(view, &applicant.account.id, app)?),
        Target::Api { api, login, .. } => (api, login.is_some() && mfa.is_set_by(api)),
        Target::Machine => (&applicant.account, false),
        Target::Provisioning(app) | Target::Adoption(app) => (app, false),
    };
    let flow_check = match target {
        Target::App {
            app: client, flow, ..
        }
        | Target::Api { client, flow, .. } => flow.check_in(view, client)?,
        Target::Machine => Flow::ClientCredentials.check_in(view, service)?,
        Target::Provisioning(_) | Target::Adoption(_) => Ok(()),
    };
    let may_adopt = matches!(target, Target::Adoption(_));
    let inputs = Inputs {
        applicant,
        service,
        open_to: open_to(view, service)?,
        is_name_denied: names::is_denied(view, service, &applicant.account, may_adopt)?,
        flow_check,
        needs_factor,
        now,
    };
    Ok(inputs.evaluate(target))
}

/// Everything that [`decide`] has read from the state, so that the checks themselves cannot fail to
/// read.
struct Inputs<'a> {
    applicant: &'a Applicant,
    /// The app or API whose groups and settings apply. For `Target::Machine`, the applicant itself.
    service: &'a DirectoryObject,
    open_to: OpenTo,
    /// Whether the service denies the account because its username is unconfirmed.
    is_name_denied: bool,
    /// Whether the client may use the requested flow.
    flow_check: Result<(), FlowRefusal>,
    needs_factor: bool,
    now: Time,
}

impl Inputs<'_> {
    /// Runs the checks for the target. Their order decides which refusal is reported.
    fn evaluate(&self, target: Target<'_>) -> Result<Admission, Refusal> {
        match target {
            Target::App { app, login, .. } => {
                self.check_client_and_account(app)?;
                let mut admission = self.admit()?;
                self.check_login(login)?;
                self.add_roles(&mut admission);
                admission.end_by(app.expires());
                Ok(admission)
            }
            Target::Api {
                api,
                client,
                flow,
                login,
                scopes,
            } => {
                self.check_client_and_account(client)?;
                let is_called = is_api(api) && called_apis(client).any(|id| id == api.id);
                require(is_called, Refusal::NotCalled)?;
                require(api.may_log_in(self.now), Refusal::ApiDisabled)?;
                // An API must not turn the tokens that it receives into its callers' roles.
                let is_admin_api = api.id == admin_api::ID;
                if is_admin_api && flow == Flow::TokenExchange {
                    return Err(FlowRefusal::NotAllowed(flow).into());
                }
                let mut admission = self.admit()?;
                // Without a login, an M2M app is asking in its own name.
                if let Some(login) = login {
                    let is_user = self.applicant.account.kind == ObjectKind::User;
                    require(is_user, Refusal::NoUser)?;
                    self.check_login(login)?;
                }
                if is_admin_api {
                    admission.scopes = admin_scopes(api, scopes)?;
                } else {
                    self.add_scopes(&mut admission, scopes)?;
                    self.add_roles(&mut admission);
                }
                admission.end_by(api.expires().min(client.expires()));
                Ok(admission)
            }
            Target::Machine => {
                self.check_client_and_account(self.service)?;
                // Without tokens of its own, a client must name an API that it calls.
                require(has_own_tokens(self.service), Refusal::NotCalled)?;
                require(!self.applicant.is_stranger, Refusal::Stranger)?;
                let mut admission = Admission::UNLIMITED;
                self.add_roles(&mut admission);
                admission.end_by(self.service.expires());
                Ok(admission)
            }
            Target::Provisioning(_) | Target::Adoption(_) => {
                // The account is checked last, so that `Refusal::Blocked` means that it would
                // otherwise be provisioned.
                let admission = self.admit()?;
                self.check_account()?;
                Ok(admission)
            }
        }
    }

    fn check_account(&self) -> Result<(), Refusal> {
        let block = self.applicant.account.login_block(self.now);
        block.map_or(Ok(()), |block| Err(Refusal::Blocked(block)))
    }

    /// Checks that both the client and the account may log in, and that the client may use the
    /// flow.
    fn check_client_and_account(&self, client: &DirectoryObject) -> Result<(), Refusal> {
        require(client.may_log_in(self.now), Refusal::ClientDisabled)?;
        self.check_account()?;
        Ok(self.flow_check?)
    }

    fn check_login(&self, login: LoginMethod) -> Result<(), Refusal> {
        let is_strong_enough = !self.needs_factor || login.is_multi_factor();
        require(is_strong_enough, Refusal::SecondFactor)
    }

    /// Applies the rules that all targets but `Machine` share: the account is not controlled by an
    /// unauthenticated client, is in a required group, and has a usable email address or username.
    fn admit(&self) -> Result<Admission, Refusal> {
        let account = &self.applicant.account;
        require(!self.applicant.is_stranger, Refusal::Stranger)?;
        let mut admission = Admission {
            needs_factor: self.needs_factor,
            until: account.expires(),
            ..Admission::UNLIMITED
        };
        if let OpenTo::Groups(groups) = &self.open_to {
            admission.require_membership(self.applicant, groups)?;
        }
        // The *subject* is the value by which the service identifies its users.
        let is_email_missing = Subject::chosen_by(self.service) == Subject::Email
            && Subject::Email.value_for(account).is_none();
        require(!is_email_missing, Refusal::NoSubject)?;
        require(!self.is_name_denied, Refusal::UnconfirmedName)?;
        Ok(admission)
    }

    /// Adds the account's roles, each valid until the last membership that grants it expires.
    /// Grants of API scopes are not roles.
    fn add_roles(&self, admission: &mut Admission) {
        let service = self.service;
        let mut roles = BTreeMap::new();
        for (name, until) in self.applicant.grants_at(service) {
            let mut scopes = service.texts(API_SCOPE);
            let is_scope = scopes.any(|scope| grants_scope(service, name, scope));
            if !is_scope {
                let latest_expiry = roles.entry(name).or_insert(until);
                *latest_expiry = until.max(*latest_expiry);
            }
        }
        for (role, until) in roles {
            admission.roles.push(role.to_owned());
            admission.end_by(until);
        }
    }

    /// Adds the requested scopes that the account's groups grant. At least one is required, unless
    /// the API has no scopes.
    fn add_scopes(&self, admission: &mut Admission, requested: &[String]) -> Result<(), Refusal> {
        let api = self.service;
        let granted: Vec<_> = self.applicant.grants_at(api).collect();
        let is_requested = |scope: &&str| requested.iter().any(|requested| requested == scope);
        for scope in api.texts(API_SCOPE).filter(is_requested) {
            let grants = granted
                .iter()
                .filter(|(name, _)| grants_scope(api, name, scope));
            if let Some(latest_expiry) = grants.map(|(_, until)| *until).max() {
                admission.scopes.push(scope.to_owned());
                admission.end_by(latest_expiry);
            }
        }
        if api.has(API_SCOPE) && admission.scopes.is_empty() {
            return Err(Refusal::NoScope);
        }
        Ok(())
    }
}

impl Admission {
    /// An admission that never expires and has no roles or scopes. Others are built from it.
    pub(crate) const UNLIMITED: Self = Self {
        paths: Vec::new(),
        roles: Vec::new(),
        scopes: Vec::new(),
        needs_factor: false,
        until: Time::NEVER,
    };

    /// Requires membership in one of `groups`, which must be sorted. Records the paths to them, and
    /// limits the admission to the membership that lasts longest.
    fn require_membership(
        &mut self,
        applicant: &Applicant,
        groups: &[ObjectId],
    ) -> Result<(), Refusal> {
        let memberships = applicant.memberships_in(groups);
        let expiries = memberships.clone().map(|membership| membership.until);
        let latest_expiry = expiries.max().ok_or(Refusal::NotInGroup)?;
        self.end_by(latest_expiry);
        self.paths = memberships
            .map(|membership| applicant.path(membership))
            .collect();
        Ok(())
    }

    /// Shortens the admission, so that it expires at `end` at the latest.
    fn end_by(&mut self, end: Time) {
        self.until = self.until.min(end);
    }
}

/// The requested scopes of the admin API. No group has to grant them, because they only limit the
/// permissions that the account has anyway.
fn admin_scopes(api: &DirectoryObject, requested: &[String]) -> Result<Vec<String>, Refusal> {
    let mut scopes: Vec<_> = api.texts(API_SCOPE).map(str::to_owned).collect();
    scopes.retain(|scope| requested.contains(scope));
    require(!scopes.is_empty(), Refusal::NoScope)?;
    Ok(scopes)
}

fn require(condition: bool, otherwise: Refusal) -> Result<(), Refusal> {
    if condition { Ok(()) } else { Err(otherwise) }
}

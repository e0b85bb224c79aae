//! APIs, and the scopes that an account has at one.
//!
//! An API is a service account with an `api_address`. A client names its APIs in `calls_api`, and groups give their
//! members scopes by `grants`.
//!
//! **Invariant:** a stored or signed list of scopes is only an upper bound. [`ApiCall::scopes`] decides anew each time
//! that a token is issued, introspected or exchanged.

use std::collections::BTreeSet;

use crate::factor::{LoginMethod, LoginRequirement};
use crate::id::ObjectId;
use crate::model::Time;
use crate::object::{DirectoryObject, ObjectKind};
use crate::schema::{API_ADDRESS, API_SCOPE, CALLS_API};
use crate::sso::{AppRefusal, app_refusal, is_app};
use crate::syntax::referenced;
use crate::view::ObjectView;

/// The API of a login, and the scopes that the app may have there at most.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiAccess {
    /// Id of the API's service account.
    pub api: ObjectId,
    /// Names of the scopes, as the API has them.
    pub scopes: Vec<String>,
    /// Whether the app did not ask for the API, so that the login goes on without it.
    pub is_optional: bool,
}

impl ApiAccess {
    /// Maximum number of scopes of an API.
    pub const SCOPES_MAX: usize = 64;
}

/// Reason why a client gets no token for an API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ApiRefusal {
    /// The API is not among those of the client.
    #[error("the client does not have the API in its calls_api")]
    NotCalled,
    /// The API is disabled or has expired.
    #[error("the API is disabled")]
    Disabled,
    /// The account may not open the API, by the rules for apps.
    #[error(transparent)]
    NotOpen(AppRefusal),
    /// A service has logged in with a password, which the help desk can set.
    #[error("a service gets tokens for an API only by its client secret or key")]
    NoPerson,
    /// The API needs a second factor, which the login did not have.
    #[error("the API needs a login with a second factor")]
    SecondFactor,
    /// The API has scopes, and the account has none of the wanted ones.
    #[error("no group of the account grants one of the scopes")]
    NoScope,
}

/// A client's wish to call an API for an account: a person who has logged in, or a machine.
#[derive(Debug, Clone, Copy)]
pub struct ApiCall<'a> {
    /// Service that gets the token.
    pub client: &'a DirectoryObject,
    /// Audience of the token.
    pub api: &'a DirectoryObject,
    /// Subject of the token.
    pub account: &'a DirectoryObject,
    /// Values of `grants` of all groups of the account, also of indirect ones.
    pub grants: &'a [String],
    /// How the person has logged in; `None` for a machine.
    pub login: Option<LoginMethod>,
}

impl ApiCall<'_> {
    /// The wanted scopes that the API has and the account's groups grant. An API without scopes needs no grant.
    pub fn scopes<O: ObjectView>(
        self,
        objects: &O,
        now: Time,
        wanted: &[String],
    ) -> Result<Result<Vec<String>, ApiRefusal>, O::Error> {
        if !is_api(self.api) || !called_apis(self.client).any(|it| it == self.api.id) {
            return Ok(Err(ApiRefusal::NotCalled));
        }
        if !self.api.may_log_in(now) {
            return Ok(Err(ApiRefusal::Disabled));
        }
        if let Some(refusal) = app_refusal(objects, self.api, self.account)? {
            return Ok(Err(ApiRefusal::NotOpen(refusal)));
        }
        if self.login.is_some() && self.account.kind != ObjectKind::Person {
            return Ok(Err(ApiRefusal::NoPerson));
        }
        let is_weak = self.login.is_some_and(|it| !it.is_multi_factor());
        if is_weak && LoginRequirement::SecondFactor.is_set_by(self.api) {
            return Ok(Err(ApiRefusal::SecondFactor));
        }
        let granted: Vec<_> = granted_names(self.grants, self.api).collect();
        let is_granted = |scope: &&str| {
            granted
                .iter()
                .any(|name| grants_scope(self.api, name, scope))
        };
        let scopes = self
            .api
            .texts(API_SCOPE)
            .filter(|it| wanted.iter().any(|wanted| wanted == it));
        let scopes: Vec<_> = scopes.filter(is_granted).map(str::to_owned).collect();
        if scopes.is_empty() && !self.api.values(API_SCOPE).is_empty() {
            return Ok(Err(ApiRefusal::NoScope));
        }
        Ok(Ok(scopes))
    }
}

/// Whether an object is an API: a service account that is the audience of access tokens.
pub fn is_api(object: &DirectoryObject) -> bool {
    object.kind == ObjectKind::Service && !object.values(API_ADDRESS).is_empty()
}

/// Whether an object is an app, an API or a machine, and so may use the endpoints of OAuth.
pub fn is_oauth_client(object: &DirectoryObject) -> bool {
    is_app(object) || is_api(object) || !object.values(CALLS_API).is_empty()
}

/// Ids of the APIs for which a client may get tokens. They may have been deleted.
pub fn called_apis(client: &DirectoryObject) -> impl Iterator<Item = ObjectId> {
    client.values(CALLS_API).iter().filter_map(referenced)
}

/// The value of `grants` that gives a scope of an API, or a role in an app.
pub fn grant_value(service: &str, name: &str) -> String {
    format!("{service}:{}", short_scope(service, name))
}

/// The roles that values of `grants` give in an app. If it is an API too, its scopes are no roles.
pub fn granted_roles<'a>(grants: &'a [String], app: &'a DirectoryObject) -> BTreeSet<&'a str> {
    let is_scope = |name: &str| {
        app.texts(API_SCOPE)
            .any(|scope| grants_scope(app, name, scope))
    };
    granted_names(grants, app)
        .filter(|name| !is_scope(name))
        .collect()
}

/// The scopes or roles that values of `grants` give at a service. One may occur twice.
fn granted_names<'a>(
    grants: &'a [String],
    service: &'a DirectoryObject,
) -> impl Iterator<Item = &'a str> {
    let name = service.login_name();
    grants
        .iter()
        .filter_map(move |grant| grant.strip_prefix(name)?.strip_prefix(':'))
}

fn grants_scope(api: &DirectoryObject, granted: &str, scope: &str) -> bool {
    granted == scope || granted == short_scope(api.login_name(), scope)
}

/// The scopes of the API `to` for which the API `from` may exchange a token that has `held`.
///
/// A scope leads only to one of the same name, so that a token for reading never becomes one for writing.
pub fn exchangeable_scopes(
    from: &DirectoryObject,
    held: &[String],
    to: &DirectoryObject,
) -> Vec<String> {
    let (own, other) = (from.login_name(), to.login_name());
    let held: Vec<_> = held
        .iter()
        .map(|it| short_scope(other, short_scope(own, it)))
        .collect();
    let is_held = |scope: &&str| held.contains(&short_scope(other, scope));
    to.texts(API_SCOPE)
        .filter(is_held)
        .map(str::to_owned)
        .collect()
}

/// A scope without the name of its API, if it begins with that: `read` for `billing:read`.
fn short_scope<'a>(api: &str, scope: &'a str) -> &'a str {
    let rest = scope.strip_prefix(api).and_then(|it| it.strip_prefix(':'));
    rest.filter(|it| !it.is_empty()).unwrap_or(scope)
}

//! Chooses the API and the scopes that a request asks for (RFC 8707).
//!
//! **Invariant:** a client without `calls_api` may send any `resource` and any scope, and
//! they are ignored. The exception is a request whose only target is the address of a registered
//! API, which is rejected.
//!
//! An *API* is a service account that is the audience of access tokens. A client's attribute
//! `calls_api` lists the APIs for which it may get tokens. A *target* is a value of the request's
//! parameters `resource` and `audience`.

use quorid_directory::{
    API_ADDRESS, API_SCOPE, ApiAccess, CALLS_API, DirectoryObject, IDENTITY_SCOPES, LoginMethod,
    LoginRequirement, ObjectId, ObjectSelector, Time, TokenScope, Username,
    access::{self, Refusal, Target},
    admin_api::{self, find_api},
    called_apis,
    client::{Flow, has_keycloak_format},
    is_api,
};
use quorid_oidc::{ApiRequest, AuthorizationRequest, ChosenApi, OauthAuthorizationRequest};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{GrantError, Sso, SsoApp, apps::to_sso_app, keycloak::ScopeRequest, profile::Profile};
use crate::ServiceError;

/// An API with some of its scopes: those requested or, after `grant_scopes`, those granted.
#[derive(Debug)]
pub(super) struct ScopedApi {
    pub(super) api: DirectoryObject,
    pub(super) scopes: Vec<String>,
    /// The account's roles at the API, once the access is decided.
    pub(super) roles: Vec<String>,
    /// The earliest known expiry of the access, once it is decided.
    pub(super) until: Time,
}

/// A client that asks for a token for an account: a user who has logged in, or an M2M application.
#[derive(Clone, Copy)]
pub(super) struct ApiCall<'a> {
    pub(super) client: &'a DirectoryObject,
    pub(super) flow: Flow,
    pub(super) profile: &'a Profile,
    pub(super) login: Option<LoginMethod>,
}

impl ScopedApi {
    pub(super) fn new(api: DirectoryObject, scopes: Vec<String>) -> Self {
        Self {
            api,
            scopes,
            roles: Vec::new(),
            until: Time::NEVER,
        }
    }

    /// Defaults to all scopes of the API if the request names none.
    pub(super) fn or_all_scopes(mut self) -> Self {
        if self.scopes.is_empty() {
            self.scopes
                .extend(self.api.texts(API_SCOPE).map(str::to_owned));
        }
        self
    }
}

/// The API that an app will call for a user who logs in.
#[derive(Debug)]
pub struct LoginApi {
    /// The API's service account.
    pub api: SsoApp,
    /// The scopes that the user allows by the login. Tokens have those of them that the user's
    /// groups grant.
    pub scopes: Vec<String>,
    /// Whether the login also works if the user has no access to this API.
    pub(super) is_optional: bool,
}

impl LoginApi {
    pub(super) fn new(chosen: &ChosenApi, granted: ScopedApi) -> Self {
        let mut api = to_sso_app(granted.api);
        api.needs_fresh_login |= allows_admin_writes(chosen);
        Self {
            api,
            // An empty list means that the request named no scopes. Otherwise keep all that it
            // named, even those not granted now: apps repeat their first request at each refresh.
            scopes: if chosen.scopes.is_empty() {
                granted.scopes
            } else {
                chosen.scopes.clone()
            },
            is_optional: chosen.is_optional,
        }
    }

    /// Converts this to the form that a grant stores.
    pub(super) fn access(&self) -> ApiAccess {
        ApiAccess {
            api: self.api.id,
            scopes: self.scopes.clone(),
            is_optional: self.is_optional,
        }
    }
}

/// Whether a login asks for the write scope of the admin API. That needs re-authentication: the
/// token can create lasting credentials, which a stolen session must not be able to do.
fn allows_admin_writes(chosen: &ChosenApi) -> bool {
    if chosen.id.parse() != Ok(admin_api::ID) {
        return false;
    }
    // A request without scopes gets all of them.
    chosen.scopes.is_empty() || admin_api::token_scope(&chosen.scopes) == TokenScope::Write
}

/// Converts the API of a request or a code to the form in which it is stored.
pub(super) fn stored_access(chosen: &ChosenApi) -> Option<ApiAccess> {
    Some(ApiAccess {
        api: chosen.id.parse().ok()?,
        scopes: chosen.scopes.clone(),
        is_optional: chosen.is_optional,
    })
}

impl Sso<'_> {
    /// Chooses the API for a login that an app begins. Fails if the app may not use the flow, or
    /// would get neither identity claims nor an API.
    pub(super) fn choose_login_api(
        self,
        app: &SsoApp,
        flow: Flow,
        request: &ApiRequest,
    ) -> Result<Option<ChosenApi>, GrantError> {
        flow.check_in(&self.service.node.read()?, &app.account)??;
        let has_identity =
            !request.identity_scopes().is_empty() || has_keycloak_format(&app.account);
        let Some(chosen) = choose_api(&self.service.node.read()?, &app.account, request)? else {
            return if has_identity {
                Ok(None)
            } else {
                Err(GrantError::NoKnownScope)
            };
        };
        let has_target = matches!(&request.targets, Ok(targets) if !targets.is_empty());
        let is_requested = has_target || !chosen.scopes.is_empty();
        // An ordinary login must not hand out the user's roles.
        if chosen.api.id == admin_api::ID && !is_requested {
            return if has_identity {
                Ok(None)
            } else {
                Err(GrantError::NoKnownScope)
            };
        }
        Ok(Some(ChosenApi {
            id: chosen.api.id.to_string(),
            // If the API was chosen only because it is the app's only one, a user without access to
            // it can still log in.
            is_optional: has_identity && !is_requested,
            scopes: chosen.scopes,
        }))
    }

    /// Like [`choose_login_api`](Self::choose_login_api) for a login in a browser, whose request
    /// may name several APIs. Reads the parameters in `sent`, and stores the chosen scopes and APIs
    /// in `request`.
    pub(super) fn choose_login_apis(
        self,
        app: &SsoApp,
        sent: &OauthAuthorizationRequest,
        request: &mut AuthorizationRequest,
    ) -> Result<(), GrantError> {
        let flow = Flow::AuthorizationCode;
        flow.check_in(&self.service.node.read()?, &app.account)??;
        // The levels are the authentication strengths that `acr_values` names.
        app.apply_levels(request)?;
        let requested = ScopeRequest::new(app, &sent.api());
        requested.check_length()?;
        request.scopes = requested.identity;
        request.optional_scopes = requested.optional;
        let api_request = requested.api_request;
        let apis = named_apis(&self.service.node.read()?, &app.account, &api_request)?;
        if apis.len() < 2 {
            request.api = self.choose_login_api(app, flow, &api_request)?;
            return Ok(());
        }
        let scopes = known_scopes(&api_request, &apis)?;
        // Reject an API none of whose scopes was requested: its empty list would mean all scopes.
        let has_no_requested_scope = |api: &&DirectoryObject| {
            !scopes.is_empty()
                && !api.values(API_SCOPE).is_empty()
                && !scopes.iter().any(|scope| has_scope(api, scope))
        };
        if let Some(api) = apis.iter().find(has_no_requested_scope) {
            return Err(GrantError::NoScopeOf(api.username().to_owned()));
        }
        let mut chosen = apis.iter().map(|api| ChosenApi {
            id: api.id.to_string(),
            scopes: scopes
                .iter()
                .filter(|scope| has_scope(api, scope))
                .cloned()
                .collect(),
            is_optional: false,
        });
        // The first API is stored apart from the additional ones.
        request.api = chosen.next();
        request.further_apis = chosen.collect();
        Ok(())
    }

    /// Whether the app, or an API that the request asks for, requires re-authentication.
    pub fn needs_fresh_login(
        self,
        app: &SsoApp,
        request: &AuthorizationRequest,
    ) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        for chosen in request.api.iter().chain(&request.further_apis) {
            let api = chosen
                .id
                .parse()
                .map_or(Ok(None), |id| find_api(&view, &id))?;
            if allows_admin_writes(chosen)
                || api.is_some_and(|api| LoginRequirement::FreshLogin.is_set_by(&api))
            {
                return Ok(true);
            }
        }
        Ok(app.needs_fresh_login)
    }

    /// Decides the user's access to the API that was chosen when the login began. Returns none if
    /// no API was chosen, or if an optional one is denied.
    pub(super) fn login_api(
        self,
        view: &ReadView,
        call: ApiCall<'_>,
        chosen: Option<&ChosenApi>,
    ) -> Result<Result<Option<ScopedApi>, Refusal>, Fault> {
        let Some(chosen) = chosen else {
            return Ok(Ok(None));
        };
        let api = chosen
            .id
            .parse()
            .map_or(Ok(None), |id| find_api(view, &id))?;
        let granted = match api {
            Some(api) => {
                let requested = ScopedApi::new(api, chosen.scopes.clone()).or_all_scopes();
                self.grant_scopes(view, call, requested)?
            }
            // A deleted API is treated like one that is not in the client's `calls_api`.
            None => Err(Refusal::NotCalled),
        };
        Ok(if chosen.is_optional {
            Ok(granted.ok())
        } else {
            granted.map(Some)
        })
    }

    /// Reduces the requested scopes to those that the account has now.
    pub(super) fn grant_scopes(
        self,
        view: &ReadView,
        call: ApiCall<'_>,
        requested: ScopedApi,
    ) -> Result<Result<ScopedApi, Refusal>, Fault> {
        let target = Target::Api {
            api: &requested.api,
            client: call.client,
            flow: call.flow,
            login: call.login,
            scopes: &requested.scopes,
        };
        let now = self.service.clock.now();
        let decision = access::decide(view, &call.profile.applicant, target, now)?;
        Ok(decision.map(|admission| ScopedApi {
            api: requested.api,
            scopes: admission.scopes,
            roles: admission.roles,
            until: admission.until,
        }))
    }

    /// Returns the name of an API or an app for display; `None` if it was deleted.
    pub fn api_name(self, id: &ObjectId) -> Result<Option<String>, ServiceError> {
        let api = find_api(&self.service.node.read()?, id)?;
        Ok(api.map(|api| to_sso_app(api).registration.name))
    }
}

/// Returns the API that the request names. Failing that, returns the API that has the requested
/// scopes, or else the client's only API.
pub(super) fn choose_api(
    view: &ReadView,
    client: &DirectoryObject,
    request: &ApiRequest,
) -> Result<Option<ScopedApi>, GrantError> {
    // This comes first, so that even a client without `calls_api` is rejected if it names a
    // registered API.
    let named = named_api(view, client, request)?;
    if client.values(CALLS_API).is_empty() {
        return Ok(None);
    }
    let mut candidates: Vec<_> = named.into_iter().collect();
    if candidates.is_empty() {
        for id in called_apis(client) {
            candidates.extend(find_api(view, &id)?.filter(is_api));
        }
    }
    let scopes = known_scopes(request, &candidates)?;
    candidates.retain(|api| scopes.iter().all(|scope| has_scope(api, scope)));
    // Exactly one API must remain. If not, a request without API scopes gets no API, and any other
    // is rejected.
    match <[_; 1]>::try_from(candidates) {
        Ok([api]) => Ok(Some(ScopedApi::new(api, scopes))),
        Err(_) if scopes.is_empty() => Ok(None),
        Err(_) => Err(GrantError::NoTarget),
    }
}

/// Returns the requested API scopes. Fails if one of them belongs to none of `apis`.
fn known_scopes(request: &ApiRequest, apis: &[DirectoryObject]) -> Result<Vec<String>, GrantError> {
    let scopes = api_scopes(request);
    for scope in &scopes {
        if !apis.iter().any(|api| has_scope(api, scope)) {
            return Err(GrantError::UnknownScope(scope.clone()));
        }
    }
    Ok(scopes)
}

fn has_scope(api: &DirectoryObject, scope: &str) -> bool {
    api.texts(API_SCOPE).any(|own| own == scope)
}

/// Returns the API that a request for one token names. `NoTarget` is also the error for a request
/// that names several.
pub(super) fn named_api(
    view: &ReadView,
    client: &DirectoryObject,
    request: &ApiRequest,
) -> Result<Option<DirectoryObject>, GrantError> {
    let mut apis = named_apis(view, client, request)?;
    if apis.len() > 1 {
        return Err(GrantError::NoTarget);
    }
    Ok(apis.pop())
}

/// Returns the APIs that a request names by URL or by name. Each must be in the client's
/// `calls_api`.
fn named_apis(
    view: &ReadView,
    client: &DirectoryObject,
    request: &ApiRequest,
) -> Result<Vec<DirectoryObject>, GrantError> {
    // For a client without `calls_api`, invalid and unknown targets are ignored, and so is a list
    // of several. A single target that is the URL of an API still fails below.
    let calls_apis = !client.values(CALLS_API).is_empty();
    let targets = match &request.targets {
        Ok(targets) if calls_apis || targets.len() == 1 => targets.as_slice(),
        Err(error) if calls_apis => return Err(error.clone().into()),
        Ok(_) | Err(_) => &[],
    };
    let mut apis: Vec<DirectoryObject> = Vec::new();
    for target in targets {
        // A target is the URL of an API, or else the username of its service account.
        let by_url = if admin_api::is_audience(view, target)? {
            Some(admin_api::service())
        } else {
            view.holder_of(API_ADDRESS, target)?
        };
        let api = match by_url {
            Some(api) => Some(api),
            None if !calls_apis => continue,
            None if target == admin_api::NAME => Some(admin_api::service()),
            None => match Username::parse(target) {
                Ok(name) => view.find(&ObjectSelector::Username(name))?.ok(),
                Err(_) => None,
            },
        };
        let api = api.filter(|api| is_api(api) && called_apis(client).any(|id| id == api.id));
        let api = api.ok_or_else(|| GrantError::UnknownTarget(target.clone()))?;
        if apis.iter().all(|earlier| earlier.id != api.id) {
            apis.push(api);
        }
    }
    Ok(apis)
}

/// The requested scopes that are not those of OpenID Connect, each once.
pub(super) fn api_scopes(request: &ApiRequest) -> Vec<String> {
    let mut scopes = request.scopes.clone();
    scopes.retain(|scope| !IDENTITY_SCOPES.contains(&scope.as_str()));
    scopes.sort();
    scopes.dedup();
    scopes
}

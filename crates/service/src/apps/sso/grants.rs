//! Grants: the access of an app to a user's data. Each grant type has a module, including the two
//! that store no grant.
//!
//! A stored *grant* is a token record of the user. It stands for one login to one app, and its
//! secret is that of the refresh token. An *API* is the audience of an access token, and is also
//! called its *target*.

pub(super) mod authorization_code;
mod client_credentials;
pub(super) mod device;
pub(super) mod error;
mod refresh_token;
pub(super) mod saml;
mod token_exchange;

use std::sync::Arc;

use quorid_directory::{
    AccountToken, ApiAccess, DirectoryObject, InvalidGrant, NewTokenSpec, OauthAppGrant, ObjectId,
    ObjectSelector, ObjectView as _, Operation, Principal, Rejection, RequestId, StateView as _,
    TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSecret, ValidGrant, access::Refusal,
    admin_api::find_api, check_grant, client::Flow, lifetime,
};
use quorid_oidc::{
    ApiRequest, OauthGrantToRedeem, OauthScopeSet, OauthTokenResponse, OidcUserClaims,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use quorid_storage::Fault;

use self::error::{GrantError, GrantRefusal};
use super::{
    AuthenticatedClient, CurrentIssuer, LoginApi, LoginRefusal, Sso, SsoApp,
    apis::{ApiCall, ScopedApi, api_scopes, named_api},
    apps::to_sso_app,
    keycloak::{self, ScopeRequest},
    profile::Profile,
};
use crate::{Caller, ServiceError};

/// Valid OAuth grant of an app, with the current data of the user who logged in.
#[derive(Debug)]
pub struct ActiveGrant {
    /// Token record under which the directory stores the OAuth grant.
    pub token: AccountToken,
    /// Details of the user's login that created the OAuth grant.
    pub grant: OauthAppGrant,
    /// Result of the validity check: the user's session, and their current access to the app.
    pub(super) valid: ValidGrant,
    pub(super) app: Arc<DirectoryObject>,
    pub(super) profile: Arc<Profile>,
    /// The data of the user, as the app gets it.
    pub user: OidcUserClaims,
}

/// An app with its valid grants of one user.
type ConnectedApp = (SsoApp, Vec<Arc<ActiveGrant>>);

impl Sso<'_> {
    /// Answers a request for tokens.
    pub async fn issue_tokens(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        grant: OauthGrantToRedeem,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let app = &client.app;
        // The first `?` is for a failed read, the second for a flow that the app may not use.
        flow_of(&grant).check_in(&self.service.node.read()?, &app.account)??;
        client.check_proof_for(&app.account)?;
        // The first three flows redeem a stored grant, and share the signing below. They box
        // the futures that can propose a command, which are large and which most requests skip.
        let (redeemed, api) = match grant {
            OauthGrantToRedeem::AuthorizationCode {
                code,
                redirect_uri,
                verifier,
            } => {
                let redirect_uri = redirect_uri.as_deref();
                let code =
                    self.verify_code(issuer, app, code.expose(), redirect_uri, verifier.as_ref())?;
                self.redeem_code_for_client(caller, issuer, client, code, request)
                    .await?
            }
            OauthGrantToRedeem::RefreshToken { token, scopes } => {
                let request = &ScopeRequest::new(app, request).api_request;
                self.redeem_refresh_token(caller, issuer, client, token, scopes, request)
                    .await?
            }
            OauthGrantToRedeem::DeviceCode { code } => {
                let redeemed =
                    Box::pin(self.redeem_device_code(caller, issuer, client, &code, request))
                        .await?;
                let target = redeemed.active.token.api.as_ref();
                let api =
                    self.api_of_grant(&redeemed.active, target, None, GrantError::DeviceCode)?;
                (redeemed, api)
            }
            OauthGrantToRedeem::ClientCredentials => {
                return self
                    .issue_machine_token(caller, issuer, client, request)
                    .await;
            }
            OauthGrantToRedeem::TokenExchange {
                subject_token,
                issued_type,
            } => {
                let response = self
                    .exchange_token(caller, issuer, client, subject_token.expose(), request)
                    .await?;
                return Ok(OauthTokenResponse {
                    issued_type: Some(issued_type),
                    ..response
                });
            }
        };
        self.sign_tokens(caller, issuer, client, redeemed, api)
            .await
    }

    /// Chooses among the APIs of a login: the one that the request names, else the first that has
    /// the requested scopes, else the first. Fails if that API requires a DPoP proof and there is
    /// none, so that the request does not consume its code or token.
    fn choose_target<'a>(
        self,
        client: &AuthenticatedClient,
        request: &ApiRequest,
        mut allowed: impl Iterator<Item = &'a ApiAccess> + Clone,
    ) -> Result<Option<&'a ApiAccess>, GrantError> {
        let view = self.service.node.read()?;
        let chosen = match named_api(&view, &client.app.account, request)? {
            Some(api) => {
                let access = allowed.find(|access| access.api == api.id);
                Some(access.ok_or(GrantError::OtherTarget)?)
            }
            None => {
                let scopes = api_scopes(request);
                let has_scopes =
                    |access: &&ApiAccess| scopes.iter().all(|scope| access.scopes.contains(scope));
                allowed.clone().find(has_scopes).or(allowed.next())
            }
        };
        if let Some(access) = chosen
            && let Some(api) = find_api(&view, &access.api)?
        {
            client.check_proof_for(&api)?;
        }
        Ok(chosen)
    }

    /// Fails if a request names an API, when the token that it gets is for none.
    fn check_names_no_api(
        self,
        client: &AuthenticatedClient,
        request: &ApiRequest,
    ) -> Result<(), GrantError> {
        // With no allowed APIs, `choose_target` rejects any API that the request names.
        self.choose_target(client, request, [].into_iter())
            .map(drop)
    }

    /// Proposes a command that uses up a code, a refresh token or an assertion. `refused` builds
    /// the error if the rules reject it.
    pub(super) async fn use_up(
        self,
        caller: &Caller,
        operation: Operation,
        refused: fn(GrantRefusal) -> GrantError,
    ) -> Result<(), GrantError> {
        let result = self
            .service
            .submit(caller, Principal::Unauthenticated, operation)
            .await;
        result
            .map(drop)
            .map_err(|error| GrantError::from_proposal(error, refused))
    }

    /// Returns the token record of a new grant, with the time for which its tokens can be
    /// refreshed.
    fn refreshable_grant(
        self,
        app: &SsoApp,
        (id, secret): (TokenId, &TokenSecret),
        grant: OauthAppGrant,
        api: Option<ApiAccess>,
    ) -> Result<NewTokenSpec, Fault> {
        let view = self.service.node.read()?;
        let mut apis = Vec::new();
        for access in api.iter().chain(&grant.additional_apis) {
            apis.extend(find_api(&view, &access.api)?);
        }
        // The lifetime depends on the settings of the app and of all APIs of the grant.
        let services: Vec<_> = apis.iter().chain([&*app.account]).collect();
        let lifetime_ms = lifetime::refresh_token_ms(&view, &services, grant.outlives_session())?;
        Ok(NewTokenSpec {
            lifetime_ms,
            api,
            ..grant_token(app, id, secret, grant)
        })
    }

    /// Stores a grant for the user of a session, and reads it back.
    async fn store_grant(
        self,
        caller: &Caller,
        app: &SsoApp,
        (session, user): (TokenId, ObjectId),
        request: Option<RequestId>,
        token: NewTokenSpec,
    ) -> Result<Arc<ActiveGrant>, GrantError> {
        let id = token.id;
        let principal = Principal::Token {
            id: session,
            account: user,
        };
        let account = ObjectSelector::AccountId(user);
        let operation = Operation::CreateToken { account, token };
        let before = self.service.node.written();
        let proposed = self
            .service
            .propose_any(caller, principal, request, operation)
            .await;
        let is_retry = match proposed {
            Ok(accepted) => accepted.revision <= before,
            Err(error) => {
                return Err(match self.denied_access(app, (session, user), &error)? {
                    Some(refusal) => GrantError::Code(refusal),
                    None => GrantError::from_proposal(error, GrantError::Code),
                });
            }
        };
        let active = self.find_grant(&id).await?;
        let active = active.map_err(|invalid| GrantError::Code(invalid.into()))?;
        if !is_retry {
            let logins = self.service.logins();
            logins.app_opened(caller, (session, user), active.token.login, app.id);
        }
        Ok(active)
    }

    /// Finds out why the rules have rejected a new grant, which their rejection does not tell.
    /// Returns none unless the user has no access.
    fn denied_access(
        self,
        app: &SsoApp,
        (session, user): (TokenId, ObjectId),
        error: &ServiceError,
    ) -> Result<Option<GrantRefusal>, Fault> {
        let rejection = if let ServiceError::Rejected { rejection, .. } = error {
            Some(rejection)
        } else if let ServiceError::Denied(_) = error {
            // The session has ended, perhaps because the user was disabled.
            None
        } else {
            return Ok(None);
        };
        let view = self.service.node.read()?;
        let Some(account) = view.object(&user)? else {
            return Ok(None);
        };
        let profile = self.profile(&view, account)?;
        let refusal =
            match self.decide_login(&view, app, Flow::AuthorizationCode, None, &profile)? {
                Err(LoginRefusal::App(refusal) | LoginRefusal::Api(refusal)) => refusal,
                Ok(_) if matches!(rejection, Some(Rejection::SecondFactorNeeded { .. })) => {
                    Refusal::SecondFactor
                }
                // The app admits the user, so the API of the login does not.
                Ok(_) if matches!(rejection, Some(Rejection::AppNotOpen { .. })) => {
                    Refusal::NoScope
                }
                Ok(_) => return Ok(None),
            };
        Ok(Some(GrantRefusal::NoAccess {
            user,
            app: app.id,
            session,
            method: view.token(&session)?.map(|session| session.login),
            refusal,
        }))
    }

    /// Decides which scopes the user still has at one API of a grant.
    ///
    /// - `allowed` is that API, with the scopes that the login allowed.
    /// - `narrowed` replaces those scopes, if a refresh names the ones that it wants.
    /// - `refused` builds the error that rejects the code or the refresh token itself.
    ///
    /// Returns `None` if the token will be for no API: `allowed` is `None`, or the user has no
    /// access to an API that the login does not need.
    pub(super) fn api_of_grant(
        self,
        active: &ActiveGrant,
        allowed: Option<&ApiAccess>,
        narrowed: Option<Vec<String>>,
        refused: fn(GrantRefusal) -> GrantError,
    ) -> Result<Option<ScopedApi>, GrantError> {
        let Some(allowed) = allowed else {
            return Ok(None);
        };
        let view = self.service.node.read()?;
        let is_narrowed = narrowed.is_some();
        let scopes = narrowed.unwrap_or_else(|| allowed.scopes.clone());
        let granted = match find_api(&view, &allowed.api)? {
            Some(api) => {
                let call = ApiCall {
                    client: &active.app,
                    flow: active.valid.flow,
                    profile: &active.profile,
                    login: Some(active.token.login),
                };
                self.grant_scopes(&view, call, ScopedApi::new(api, scopes))?
            }
            None => Err(Refusal::NotCalled),
        };
        match granted {
            Ok(api) => Ok(Some(api)),
            // Only the requested scopes are denied. Do not use `refused`, which would reject the
            // refresh token itself.
            Err(why @ Refusal::NoScope) if is_narrowed => Err(why.into()),
            // The login also works without this API.
            Err(_) if allowed.is_optional && !is_narrowed => Ok(None),
            // Deny only this API, because the grant may still be valid for its other APIs.
            Err(_) if !active.grant.additional_apis.is_empty() => Err(GrantError::OtherTarget),
            Err(why) => {
                let refusal = GrantRefusal::no_access(&active.token, &active.grant, why);
                Err(refused(refusal))
            }
        }
    }

    /// Finds a valid grant for a client that presents one of its tokens. The caller must have
    /// passed a read barrier.
    ///
    /// A grant that has lost its access is revoked before this returns, so that no later change can
    /// make it valid again.
    pub(super) async fn find_grant(
        self,
        id: &TokenId,
    ) -> Result<Result<Arc<ActiveGrant>, InvalidGrant>, ServiceError> {
        let checked = self.look_up_grant(id).await?;
        if checked.as_ref().is_err_and(|invalid| invalid.is_loss()) {
            Box::pin(self.end_lost_grant(id)).await?;
        }
        Ok(checked)
    }

    /// Like [`find_grant`](Self::find_grant), but the caller must end a lost grant.
    async fn look_up_grant(
        self,
        id: &TokenId,
    ) -> Result<Result<Arc<ActiveGrant>, InvalidGrant>, ServiceError> {
        let find = || Ok(self.active_grant(&self.service.node.read()?, id)?);
        self.service.find_login(find, Result::is_ok).await
    }

    /// Records that an app has used its OAuth grant. This counts as activity of the user's
    /// session, so that the session does not expire while the app is in use.
    pub fn record_grant_use(self, caller: &Caller, active: &ActiveGrant) {
        let used = [Some(&active.token), active.valid.session.as_ref()];
        let now = self.service.clock.now();
        for token in used.into_iter().flatten() {
            if token.should_propose_use(now) && !token.is_expired(now) {
                self.service.authenticator().propose_use(caller, token.id);
            }
        }
    }

    /// Whether the app has access to all of these scopes already, so that the user need not consent
    /// again.
    pub async fn has_consented(
        self,
        app: &SsoApp,
        user: &ObjectId,
        scopes: OauthScopeSet,
        apis: &[LoginApi],
    ) -> Result<bool, ServiceError> {
        let find = || self.has_grant_with(app, user, scopes, apis);
        self.service.find_login(find, |has_grant| *has_grant).await
    }

    fn has_grant_with(
        self,
        app: &SsoApp,
        user: &ObjectId,
        scopes: OauthScopeSet,
        apis: &[LoginApi],
    ) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        for token in view.tokens_at(user, Some(&app.id))? {
            let grant = token.grant.as_ref();
            let has_scopes =
                grant.is_some_and(|grant| scopes.is_subset(OauthScopeSet::parse(&grant.scopes)));
            let has_apis = apis.iter().all(|api| allows_api(&token, api));
            if has_scopes && has_apis && self.active_grant(&view, &token.id)?.is_ok() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the apps that have access to the data of the requesting user, each with its grants.
    pub async fn connected_apps(self, caller: &Caller) -> Result<Vec<ConnectedApp>, ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        self.apps_with_grants(&account)
    }

    /// Like [`connected_apps`](Self::connected_apps), for any account whose logins the client may
    /// read.
    pub async fn connected_apps_of(
        self,
        caller: &Caller,
        account: &ObjectId,
    ) -> Result<Vec<ConnectedApp>, ServiceError> {
        let selector = ObjectSelector::AccountId(*account);
        self.service.logins().authorize(caller, &selector).await?;
        self.apps_with_grants(account)
    }

    pub(crate) fn apps_with_grants(
        self,
        account: &ObjectId,
    ) -> Result<Vec<ConnectedApp>, ServiceError> {
        let view = self.service.node.read()?;
        let mut apps: Vec<ConnectedApp> = Vec::new();
        for token in view.tokens_of(account)? {
            let Ok(active) = self.active_grant(&view, &token.id)? else {
                continue;
            };
            match apps.iter_mut().find(|(app, _)| app.id == active.grant.app) {
                Some((_, grants)) => grants.push(active),
                None => apps.push((to_sso_app(active.valid.app.clone()), vec![active])),
            }
        }
        apps.sort_by(|(a, _), (b, _)| a.registration.name.cmp(&b.registration.name));
        Ok(apps)
    }

    /// Reads a grant and checks that it is still valid. A valid result is cached until the revision
    /// changes, or until the passing of time could end the grant (`certain_until`).
    pub(super) fn active_grant(
        self,
        view: &ReadView,
        id: &TokenId,
    ) -> Result<Result<Arc<ActiveGrant>, InvalidGrant>, Fault> {
        let cache = &self.service.sso.grants;
        let revision = view.revision()?;
        let now = self.service.clock.now();
        if let Some(active) = cache.get(revision, id)
            && now < active.valid.certain_until
        {
            return Ok(Ok(active));
        }
        let Some(token) = view.token(id)? else {
            return Ok(Err(InvalidGrant::Ended));
        };
        let Some((grant, user)) = token.grant.clone().zip(view.object(&token.account)?) else {
            return Ok(Err(InvalidGrant::Ended));
        };
        let profile = self.profile(view, user)?;
        let valid = match check_grant(view, &profile.applicant, &token, now)? {
            Ok(valid) => valid,
            Err(invalid) => return Ok(Err(invalid)),
        };
        let scopes = keycloak::split_scopes(&grant.scopes);
        let active = Arc::new(ActiveGrant {
            user: profile.for_app(&valid.app, &valid.admission.roles, &scopes),
            app: Arc::new(valid.app.clone()),
            profile: Arc::new(profile),
            token,
            grant,
            valid,
        });
        cache.put(revision, *id, Arc::clone(&active));
        Ok(Ok(active))
    }
}

/// Whether a stored grant includes an API with all the requested scopes.
fn allows_api(grant: &AccountToken, requested: &LoginApi) -> bool {
    let LoginApi { api, scopes, .. } = requested;
    let allowed = grant.apis().find(|access| access.api == api.id);
    allowed.is_some_and(|allowed| scopes.iter().all(|scope| allowed.scopes.contains(scope)))
}

const fn flow_of(grant: &OauthGrantToRedeem) -> Flow {
    match grant {
        OauthGrantToRedeem::AuthorizationCode { .. } => Flow::AuthorizationCode,
        OauthGrantToRedeem::RefreshToken { .. } => Flow::RefreshToken,
        OauthGrantToRedeem::DeviceCode { .. } => Flow::DeviceCode,
        OauthGrantToRedeem::ClientCredentials => Flow::ClientCredentials,
        OauthGrantToRedeem::TokenExchange { .. } => Flow::TokenExchange,
    }
}

/// Returns the token record of a new grant, without an API or an expiry. `secret` is that of its
/// refresh token.
fn grant_token(
    app: &SsoApp,
    id: TokenId,
    secret: &TokenSecret,
    grant: OauthAppGrant,
) -> NewTokenSpec {
    NewTokenSpec {
        id,
        digest: secret.digest(),
        purpose: TokenPurpose::Grant,
        scope: TokenScope::Read,
        label: TokenLabel::parse(&app.login_name).unwrap_or_default(),
        lifetime_ms: None,
        grant: Some(grant),
        api: None,
    }
}

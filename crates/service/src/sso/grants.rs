//! Grants: the access of an app to a person's data. Each way to get tokens has a module, also the two
//! that store no grant.

pub(super) mod authorization_code;
mod client_credentials;
pub(super) mod device;
pub(super) mod error;
mod refresh_token;
pub(super) mod saml;
mod token_exchange;

use std::sync::Arc;

use quorid_directory::{
    AccountToken, ApiAccess, ApiRefusal, DirectoryObject, FeatureLevel, GrantParties, NewTokenSpec,
    OauthAppGrant, ObjectId, ObjectSelector, ObjectView as _, Operation, StateView as _, TokenId,
    TokenLabel, TokenPurpose, TokenScope, TokenSecret, grant_parties, is_grant_valid,
};
use quorid_oidc::{
    ApiRequest, OauthGrantToRedeem, OauthScopeSet, OauthTokenResponse, OidcUserClaims,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use quorid_storage::Fault;

use self::error::{GrantError, GrantRefusal};
use super::{
    AuthenticatedClient, Issuer, LoginApi, Sso, SsoApp,
    apis::{ScopedApi, named_api, stored_access},
    apps::to_sso_app,
    profile::Profile,
};
use crate::{Caller, ServiceError};

/// Valid OAuth grant of an app, with the current data of the person who logged in.
#[derive(Debug)]
pub struct ActiveGrant {
    /// Token record under which the directory stores the OAuth grant.
    pub token: AccountToken,
    /// Details of the person's login that created the OAuth grant.
    pub grant: OauthAppGrant,
    parties: GrantParties,
    pub(super) app: Arc<DirectoryObject>,
    pub(super) profile: Arc<Profile>,
    /// The data of the person, as the app gets it.
    pub user: OidcUserClaims,
}

/// An app with its valid grants of one person.
type ConnectedApp = (SsoApp, Vec<Arc<ActiveGrant>>);

impl Sso<'_> {
    /// Answers a request for tokens. The client must have been authenticated behind a read barrier.
    pub async fn issue_tokens(
        self,
        caller: &Caller,
        sso: &Issuer,
        client: &AuthenticatedClient,
        grant: OauthGrantToRedeem,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let app = &client.app;
        // The futures that can propose a command are large, and most requests need none of them.
        let (redeemed, api) = match grant {
            OauthGrantToRedeem::AuthorizationCode {
                code,
                redirect_uri,
                verifier,
            } => {
                let code = self.verify_code(
                    sso,
                    app,
                    code.expose(),
                    redirect_uri.as_deref(),
                    verifier.as_ref(),
                )?;
                self.check_target(
                    app,
                    request,
                    code.api.as_ref().and_then(stored_access).as_ref(),
                )?;
                let redeemed = Box::pin(self.redeem_code(caller, sso, app, &code)).await?;
                let api = self.api_of_grant(&redeemed.active, None, GrantError::Code)?;
                (redeemed, api)
            }
            OauthGrantToRedeem::RefreshToken { token, scopes } => {
                self.redeem_refresh_token(caller, sso, app, token, scopes, request)
                    .await?
            }
            OauthGrantToRedeem::DeviceCode { code } => {
                let redeemed = Box::pin(self.redeem_device_code(caller, sso, app, &code)).await?;
                self.check_target(app, request, redeemed.active.token.api.as_ref())?;
                let api = self.api_of_grant(&redeemed.active, None, GrantError::DeviceCode)?;
                (redeemed, api)
            }
            OauthGrantToRedeem::ClientCredentials => {
                return self.issue_machine_token(caller, sso, client, request);
            }
            OauthGrantToRedeem::TokenExchange {
                subject_token,
                issued_type,
            } => {
                let response =
                    self.exchange_token(caller, sso, client, subject_token.expose(), request)?;
                return Ok(OauthTokenResponse {
                    issued_type: Some(issued_type),
                    ..response
                });
            }
        };
        Ok(self.sign_tokens(sso, client, redeemed, api))
    }

    /// Refuses a request that names another API than the one of its login.
    fn check_target(
        self,
        app: &SsoApp,
        request: &ApiRequest,
        allowed: Option<&ApiAccess>,
    ) -> Result<(), GrantError> {
        let named = named_api(&self.service.node.read()?, &app.account, request)?;
        if named.is_some_and(|api| Some(api.id) != allowed.map(|it| it.api)) {
            return Err(GrantError::OtherTarget);
        }
        Ok(())
    }

    /// Returns the API of a grant with the scopes that the person has there now: of those that the login allowed, or of
    /// the `narrowed` ones. `refused` is the variant for a person without access.
    pub(super) fn api_of_grant(
        self,
        active: &ActiveGrant,
        narrowed: Option<Vec<String>>,
        refused: fn(GrantRefusal) -> GrantError,
    ) -> Result<Option<ScopedApi>, GrantError> {
        let Some(allowed) = &active.token.api else {
            return Ok(None);
        };
        let (view, is_narrowed) = (self.service.node.read()?, narrowed.is_some());
        let scopes = narrowed.unwrap_or_else(|| allowed.scopes.clone());
        let granted = match view.object(&allowed.api)? {
            Some(api) => self.grant_scopes(
                &view,
                &active.app,
                &active.profile,
                Some(active.token.login),
                ScopedApi { api, scopes },
            )?,
            None => Err(ApiRefusal::NotCalled),
        };
        match granted {
            Ok(api) => Ok(Some(api)),
            // The refresh token is still good for its other scopes.
            Err(why @ ApiRefusal::NoScope) if is_narrowed => Err(why.into()),
            Err(_) if allowed.is_optional && !is_narrowed => Ok(None),
            Err(why) => Err(refused(GrantRefusal::Api(why))),
        }
    }

    /// Finds an OAuth grant by its id. Returns none if the grant has ended, or if the person or the
    /// app may no longer log in. The caller must have passed a read barrier.
    pub(super) fn grant(self, id: &TokenId) -> Result<Option<Arc<ActiveGrant>>, ServiceError> {
        self.active_grant(&self.service.node.read()?, id)
    }

    /// Records that an app has used its OAuth grant. This counts as activity of the person's
    /// session, so that the session does not expire while the app is in use.
    pub fn grant_used(self, caller: &Caller, active: &ActiveGrant) {
        let used = [Some(&active.token), active.parties.session.as_ref()];
        let now = self.service.clock.now();
        for token in used.into_iter().flatten() {
            if token.should_store_use(now) && !token.is_expired(now) {
                self.service.propose_use(caller, token.id);
            }
        }
    }

    /// Whether the app has access to all of these scopes already, so that the person need not consent again.
    pub fn has_consented(
        self,
        app: &SsoApp,
        person: &ObjectId,
        scopes: OauthScopeSet,
        api: Option<&LoginApi>,
    ) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        for token in view.tokens_of(person)? {
            let grant = token.grant.as_ref().filter(|it| it.app == app.id);
            let has_scopes =
                grant.is_some_and(|it| scopes.is_subset(OauthScopeSet::parse(&it.scopes)));
            let has_api = api.is_none_or(|wanted| {
                let allowed = token.api.as_ref().filter(|it| it.api == wanted.api.id);
                allowed.is_some_and(|allowed| {
                    wanted.scopes.iter().all(|it| allowed.scopes.contains(it))
                })
            });
            if has_scopes && has_api && is_grant_valid(&view, &token, now)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the apps that have access to the data of the requesting person, each with its grants.
    pub async fn connected_apps(self, caller: &Caller) -> Result<Vec<ConnectedApp>, ServiceError> {
        let principal = self.service.authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        self.apps_with_grants(&account)
    }

    /// Like [`connected_apps`](Self::connected_apps), for any account whose logins the client may read.
    pub async fn connected_apps_of(
        self,
        caller: &Caller,
        account: &ObjectId,
    ) -> Result<Vec<ConnectedApp>, ServiceError> {
        let named = ObjectSelector::AccountId(*account);
        self.service.logins().authorize(caller, &named).await?;
        self.apps_with_grants(account)
    }

    fn apps_with_grants(self, account: &ObjectId) -> Result<Vec<ConnectedApp>, ServiceError> {
        let view = self.service.node.read()?;
        let mut apps: Vec<ConnectedApp> = Vec::new();
        for token in view.tokens_of(account)? {
            let Some(active) = self.active_grant(&view, &token.id)? else {
                continue;
            };
            match apps.iter_mut().find(|(app, _)| app.id == active.grant.app) {
                Some((_, grants)) => grants.push(active),
                None => apps.push((to_sso_app(active.parties.app.clone()), vec![active])),
            }
        }
        apps.sort_by(|(a, _), (b, _)| a.registration.name.cmp(&b.registration.name));
        Ok(apps)
    }

    pub(super) fn has_grant_states(self) -> Result<bool, Fault> {
        Ok(self.service.node.read()?.level()? >= FeatureLevel::GRANT_STATES)
    }

    pub(super) fn active_grant(
        self,
        view: &ReadView,
        id: &TokenId,
    ) -> Result<Option<Arc<ActiveGrant>>, ServiceError> {
        let (memo, revision, now) = (
            &self.service.sso.grants,
            view.revision()?,
            self.service.clock.now(),
        );
        if let Some(active) = memo.get(revision, id) {
            return Ok(Some(active).filter(|it| it.parties.are_active(&it.token, now)));
        }
        let Some(token) = view.token(id)? else {
            return Ok(None);
        };
        let Some((grant, parties)) = token.grant.clone().zip(grant_parties(view, &token, now)?)
        else {
            return Ok(None);
        };
        if self.distrusts(view, &parties.person)? {
            return Ok(None);
        }
        let profile = Profile::read(view, parties.person.clone())?;
        let active = Arc::new(ActiveGrant {
            user: profile.for_app(&parties.app),
            app: Arc::new(parties.app.clone()),
            profile: Arc::new(profile),
            token,
            grant,
            parties,
        });
        memo.put(revision, *id, Arc::clone(&active));
        Ok(Some(active))
    }
}

/// Returns the operation that stores a new grant. `secret` is that of its refresh token.
fn create_grant(
    account: ObjectId,
    app: &SsoApp,
    id: TokenId,
    secret: &TokenSecret,
    grant: OauthAppGrant,
    api: Option<ApiAccess>,
) -> Operation {
    let token = NewTokenSpec {
        id,
        digest: secret.digest(),
        purpose: TokenPurpose::Grant,
        scope: TokenScope::Read,
        label: TokenLabel::parse(&app.login_name).unwrap_or_default(),
        lifetime_ms: None,
        grant: Some(grant),
        api,
    };
    let account = ObjectSelector::AccountId(account);
    Operation::CreateToken { account, token }
}

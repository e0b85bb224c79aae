//! Grants: the access of an app to a person's data. Each way to get tokens has a module, also the two
//! that store no grant.

pub(super) mod authorization_code;
mod client_credentials;
pub(super) mod device;
pub(super) mod error;
mod refresh_token;
mod token_exchange;

use quorid_directory::{
    AccountToken, ApiAccess, DirectoryObject, FeatureLevel, NewTokenSpec, OauthAppGrant, ObjectId,
    ObjectSelector, ObjectView as _, Operation, StateView as _, TokenId, TokenLabel, TokenPurpose,
    TokenScope, TokenSecret, grant_parties, is_grant_valid,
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
    pub(super) app: DirectoryObject,
    pub(super) profile: Profile,
}

impl ActiveGrant {
    /// The data of the person, as the app gets it.
    #[must_use]
    pub fn user(&self) -> OidcUserClaims {
        self.profile.for_app(&self.app)
    }
}

impl Sso<'_> {
    /// Answers a request for tokens. The caller must have passed a read barrier before it authenticated the client.
    pub async fn issue_tokens(
        self,
        caller: &Caller,
        sso: &Issuer,
        client: &AuthenticatedClient,
        grant: OauthGrantToRedeem,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let app = &client.app;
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
                let redeemed = self.redeem_code(caller, sso, app, &code).await?;
                let api = self.api_of_grant(&redeemed.active, None, GrantError::Code)?;
                (redeemed, api)
            }
            OauthGrantToRedeem::RefreshToken { token, scopes } => {
                self.redeem_refresh_token(caller, sso, app, token, scopes, request)
                    .await?
            }
            OauthGrantToRedeem::DeviceCode { code } => {
                let redeemed = self.redeem_device_code(caller, sso, app, &code).await?;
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
    fn api_of_grant(
        self,
        active: &ActiveGrant,
        narrowed: Option<Vec<String>>,
        refused: fn(GrantRefusal) -> GrantError,
    ) -> Result<Option<ScopedApi>, GrantError> {
        let Some(allowed) = &active.token.api else {
            return Ok(None);
        };
        let view = self.service.node.read()?;
        let wanted = ScopedApi {
            api: view
                .object(&allowed.api)?
                .ok_or(refused(GrantRefusal::Ended))?,
            scopes: narrowed.unwrap_or_else(|| allowed.scopes.clone()),
        };
        let granted = self.grant_scopes(
            &view,
            &active.app,
            &active.profile,
            Some(active.token.login),
            wanted,
        )?;
        granted
            .map(Some)
            .map_err(|why| refused(GrantRefusal::Api(why)))
    }

    /// Finds an OAuth grant by its id. Returns none if the grant has ended, or if the person or the
    /// app may no longer log in. The caller must have passed a read barrier.
    pub(super) fn grant(self, id: &TokenId) -> Result<Option<ActiveGrant>, ServiceError> {
        self.active_grant(&self.service.node.read()?, id)
    }

    /// Records that an app has used its OAuth grant. This counts as activity of the person's
    /// session, so that the session does not expire while the app is in use.
    pub fn grant_used(self, caller: &Caller, active: &ActiveGrant) -> Result<(), Fault> {
        let session = self.service.node.read()?.token(&active.grant.session)?;
        let used = [Some(&active.token), session.as_ref()];
        let now = self.service.clock.now();
        for token in used.into_iter().flatten() {
            if token.should_store_use(now) && !token.is_expired(now) {
                self.service.propose_use(caller, token.id);
            }
        }
        Ok(())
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
    pub async fn connected_apps(
        self,
        caller: &Caller,
    ) -> Result<Vec<(SsoApp, Vec<ActiveGrant>)>, ServiceError> {
        let principal = self.service.authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        let view = self.service.node.read()?;
        let mut apps: Vec<(SsoApp, Vec<ActiveGrant>)> = Vec::new();
        for token in view.tokens_of(&account)? {
            let Some(active) = self.active_grant(&view, &token.id)? else {
                continue;
            };
            match apps.iter_mut().find(|(app, _)| app.id == active.grant.app) {
                Some((_, grants)) => grants.push(active),
                None => apps.push((to_sso_app(active.app.clone()), vec![active])),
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
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        let Some(token) = view.token(id)? else {
            return Ok(None);
        };
        let parties = grant_parties(view, &token, self.service.clock.now())?;
        let (Some(grant), Some((app, person))) = (token.grant.clone(), parties) else {
            return Ok(None);
        };
        if self.distrusts(view, &person)? {
            return Ok(None);
        }
        let profile = Profile::read(view, person)?;
        Ok(Some(ActiveGrant {
            token,
            grant,
            app,
            profile,
        }))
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

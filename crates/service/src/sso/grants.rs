//! Grants: the access of an app to a person's data. Each way to get tokens for one has a module.

pub(super) mod authorization_code;
pub(super) mod device;
pub(super) mod error;
mod refresh_token;

use quorid_directory::{
    AccountToken, DirectoryObject, FeatureLevel, NewTokenSpec, OauthAppGrant, ObjectId,
    ObjectSelector, ObjectView as _, Operation, StateView as _, TokenId, TokenLabel, TokenPurpose,
    TokenScope, TokenSecret, is_grant_valid,
};
use quorid_oidc::{OauthGrantToRedeem, OauthTokenResponse, OidcUserClaims};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use quorid_storage::Fault;

use self::error::GrantError;
use super::{Issuer, Sso, SsoApp, apps::to_sso_app};
use crate::{Caller, ServiceError};

/// Valid OAuth grant of an app, with the current data of the person who logged in.
#[derive(Debug)]
pub struct ActiveGrant {
    /// Token record under which the directory stores the OAuth grant.
    pub token: AccountToken,
    /// Details of the person's login that created the OAuth grant.
    pub grant: OauthAppGrant,
    /// Data of the person, for the claims in tokens.
    pub user: OidcUserClaims,
}

impl Sso<'_> {
    /// Exchanges a code or a refresh token for new tokens. The caller must have passed a read barrier, and authenticated
    /// the app.
    pub async fn issue_tokens(
        self,
        caller: &Caller,
        sso: &Issuer,
        app: &SsoApp,
        grant: OauthGrantToRedeem,
    ) -> Result<OauthTokenResponse, GrantError> {
        let redeemed = match grant {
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
                self.redeem_code(caller, sso, app, &code).await?
            }
            OauthGrantToRedeem::RefreshToken { token, scopes } => {
                self.redeem_refresh_token(caller, sso, app, token, scopes)
                    .await?
            }
            OauthGrantToRedeem::DeviceCode { code } => {
                self.redeem_device_code(caller, sso, app, &code).await?
            }
        };
        Ok(self.sign_tokens(sso, app, redeemed))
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
        wants: impl Fn(&str) -> bool,
    ) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        for token in view.tokens_of(person)? {
            let grant = token.grant.as_ref().filter(|it| it.app == app.id);
            if grant.is_some_and(|it| wants(&it.scopes)) && is_grant_valid(&view, &token, now)? {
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
                None => {
                    let app = view.object(&active.grant.app)?;
                    apps.extend(app.map(|app| (to_sso_app(&app), vec![active])));
                }
            }
        }
        apps.sort_by(|(a, _), (b, _)| a.registration.name.cmp(&b.registration.name));
        Ok(apps)
    }

    pub(super) fn has_grant_states(self) -> Result<bool, Fault> {
        Ok(self.service.node.read()?.level()? >= FeatureLevel::GRANT_STATES)
    }

    fn active_grant(
        self,
        view: &ReadView,
        id: &TokenId,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        let Some(token) = view.token(id)? else {
            return Ok(None);
        };
        let person = view.object(&token.account)?;
        let (Some(grant), Some(person)) = (token.grant.clone(), person) else {
            return Ok(None);
        };
        if !is_grant_valid(view, &token, self.service.clock.now())?
            || self.distrusts(view, &person)?
        {
            return Ok(None);
        }
        let user = self.user_claims(view, &person)?;
        Ok(Some(ActiveGrant { token, grant, user }))
    }

    /// Returns the data of a person for the claims in tokens.
    fn user_claims(
        self,
        view: &ReadView,
        person: &DirectoryObject,
    ) -> Result<OidcUserClaims, Fault> {
        let text = |name: &str| {
            let row = view.schema().by_usual_name(name)?;
            Some(person.values(row.number).first()?.to_string())
        };
        Ok(OidcUserClaims {
            sub: person.id.to_string(),
            preferred_username: person.login_name().to_owned(),
            name: text("real_name"),
            given_name: text("given_name"),
            family_name: text("family_name"),
            email: text("mail"),
            phone_number: text("phone"),
            locale: text("locale"),
            zoneinfo: text("zone"),
            groups: view.all_group_names_of(&person.id)?,
            updated_at: Some(person.changed.time.0 / 1_000),
        })
    }
}

/// Returns the operation that stores a new grant. `secret` is that of its refresh token.
fn create_grant(
    account: ObjectId,
    app: &SsoApp,
    id: TokenId,
    secret: &TokenSecret,
    grant: OauthAppGrant,
) -> Operation {
    let token = NewTokenSpec {
        id,
        digest: secret.digest(),
        purpose: TokenPurpose::Grant,
        scope: TokenScope::Read,
        label: TokenLabel::parse(&app.registration.client_id).unwrap_or_default(),
        lifetime_ms: None,
        grant: Some(grant),
    };
    let account = ObjectSelector::AccountId(account);
    Operation::CreateToken { account, token }
}

//! The access that a token gives: decided before the token is signed, and again whenever it is presented.

use quorid_directory::{API_ADDRESS, DirectoryObject, LoginMethod, ObjectId, ObjectView as _};
use quorid_oidc::{
    Actor, ApiClaims, OauthAccessTokenClaims, OauthScopeSet, OidcIssuerUrl, TokenOrigin,
};
use quorid_state::ReadView;
use serde_json::{Map, Value};

use super::{ActiveGrant, AuthenticatedClient, Sso, apis::ScopedApi, profile::Profile};
use crate::ServiceError;

/// The access of a client to an API or to the userinfo endpoint, for one account.
#[derive(Debug)]
pub(super) struct Access {
    /// The person, or the machine.
    pub(super) profile: Profile,
    /// The app to which the person has logged in, or the machine.
    pub(super) app: DirectoryObject,
    /// How the person has logged in; `None` for a machine.
    pub(super) login: Option<LoginMethod>,
    pub(super) session: Option<String>,
    pub(super) origin: TokenOrigin,
    /// Scopes of OpenID Connect.
    pub(super) scopes: OauthScopeSet,
    pub(super) api: Option<ScopedApi>,
    pub(super) actor: Option<Actor>,
}

impl Access {
    pub(super) fn of_grant(
        active: ActiveGrant,
        scopes: OauthScopeSet,
        api: Option<ScopedApi>,
    ) -> Self {
        Self {
            profile: active.profile,
            app: active.app,
            login: Some(active.token.login),
            session: Some(active.grant.session.to_string()),
            origin: TokenOrigin::Grant(active.token.id.to_string()),
            scopes,
            api,
            actor: None,
        }
    }

    /// The access of a machine before its API is decided.
    pub(super) fn of_machine(profile: Profile, credential: String) -> Self {
        Self {
            app: profile.account.clone(),
            profile,
            login: None,
            session: None,
            origin: TokenOrigin::Credential(credential),
            scopes: OauthScopeSet::default(),
            api: None,
            actor: None,
        }
    }

    /// The service for which the token is meant, and whose options it follows.
    pub(super) fn receiver(&self) -> &DirectoryObject {
        self.api.as_ref().map_or(&self.app, |it| &it.api)
    }

    /// Whether this client has got the token.
    pub(super) fn is_held_by(&self, client: &ObjectId) -> bool {
        match &self.actor {
            Some(actor) => actor.sub.parse() == Ok(*client),
            None => self.app.id == *client,
        }
    }

    /// Whether this client is the token's API. Anybody can pose as a public one.
    pub(super) fn is_addressed_to(&self, client: &AuthenticatedClient) -> bool {
        client.credential.is_some()
            && self
                .api
                .as_ref()
                .is_some_and(|it| it.api.id == client.app.id)
    }

    /// The data of the account that the receiver gets.
    pub(super) fn account_claims(&self) -> Map<String, Value> {
        let user = match &self.api {
            Some(scoped) => self.profile.for_api(&scoped.api, &self.app),
            None => self.profile.for_app(&self.app),
        };
        user.claims(&self.scopes)
    }

    /// All that a token with these claims has. Only one for an API has data of its account.
    pub(super) fn signed_claims(
        &self,
        issuer: &OidcIssuerUrl,
        claims: &OauthAccessTokenClaims,
    ) -> Map<String, Value> {
        let mut all = claims.claims(issuer);
        if self.api.is_some() {
            for (name, value) in self.account_claims() {
                all.entry(name).or_insert(value);
            }
        }
        all
    }

    /// The claims of a token for this client. Its id and its times are still to be set.
    pub(super) fn token_claims(&self, client: &AuthenticatedClient) -> OauthAccessTokenClaims {
        OauthAccessTokenClaims {
            client_id: client.app.registration.client_id.clone(),
            subject: self.profile.subject(self.receiver()),
            account_id: self.profile.account.id.to_string(),
            scopes: self.scopes,
            session_id: self.session.clone(),
            origin: self.origin.clone(),
            api: self.api.as_ref().map(|it| ApiClaims {
                audience: it.api.text(API_ADDRESS).to_owned(),
                scopes: it.scopes.clone(),
                revision: client.revision.0,
                actor: self.actor.clone(),
            }),
            id: String::new(),
            issued_at_ms: 0,
            expires_at_ms: 0,
        }
    }
}

impl Sso<'_> {
    /// Returns the access that a verified token gives now, which may have fewer scopes than the token. Returns none if its
    /// grant or credential has ended, or if its account, its client, an actor or its API may no longer take part.
    pub(super) fn access_of(
        self,
        view: &ReadView,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Option<Access>, ServiceError> {
        let Some(mut access) = self.access_by_origin(view, claims)? else {
            return Ok(None);
        };
        let Some(signed) = &claims.api else {
            return Ok(Some(access));
        };
        let mut last_actor = None;
        for actor in signed.actor.iter().flat_map(Actor::chain) {
            let Some(actor) = self.enabled_account(view, &actor.sub)? else {
                return Ok(None);
            };
            last_actor.get_or_insert(actor);
        }
        let Some(api) = view.holder_of(API_ADDRESS, &signed.audience)? else {
            return Ok(None);
        };
        let client = last_actor.as_ref().unwrap_or(&access.app);
        let wanted = ScopedApi {
            api,
            scopes: signed.scopes.clone(),
        };
        access.api = self
            .grant_scopes(view, client, &access.profile, access.login, wanted)?
            .ok();
        access.actor.clone_from(&signed.actor);
        Ok(access.api.is_some().then_some(access))
    }

    fn access_by_origin(
        self,
        view: &ReadView,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Option<Access>, ServiceError> {
        match &claims.origin {
            TokenOrigin::Grant(id) => {
                let active = id
                    .parse()
                    .map_or(Ok(None), |id| self.active_grant(view, &id))?;
                Ok(active.map(|it| Access::of_grant(it, claims.scopes, None)))
            }
            TokenOrigin::Credential(id) => match self.enabled_account(view, &claims.account_id)? {
                Some(machine) if self.has_credential(view, &machine, id)? => Ok(Some(
                    Access::of_machine(Profile::read(view, machine)?, id.clone()),
                )),
                Some(_) | None => Ok(None),
            },
        }
    }

    fn enabled_account(
        self,
        view: &ReadView,
        id: &str,
    ) -> Result<Option<DirectoryObject>, ServiceError> {
        let account = id.parse().map_or(Ok(None), |id| view.object(&id))?;
        Ok(account.filter(|it| self.service.may_log_in(it)))
    }
}

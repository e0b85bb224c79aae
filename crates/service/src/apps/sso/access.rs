//! The access that a token gives: decided before the token is signed, and again whenever it is
//! presented.
//!
//! A token's *origin* is the grant of a user's login, or the credential of a machine-to-machine
//! (M2M) application. An API can exchange a token that it has received for a token to another API
//! (RFC 8693), and is then an *actor* of the new token. Each step from the app to an API, or from
//! one API to the next, is a *hop*.

use std::sync::Arc;

use quorid_directory::{
    API_ADDRESS, AccountToken, DirectoryObject, GROUP_FILTER, LoginMethod, MAPPED_CLAIM, ObjectId,
    ObjectView as _, Time,
    access::{self, Refusal, Target},
    admin_api,
    client::Flow,
    exchangeable_scopes,
};
use quorid_oidc::{
    Actor, ApiClaims, Authentication, OauthAccessTokenClaims, OauthScope, OauthScopeSet,
    OidcIssuerUrl, OidcUserClaims, TokenOrigin,
};
use quorid_state::ReadView;
use quorid_storage::Fault;
use serde_json::{Map, Value};

use super::{
    ActiveGrant, AuthenticatedClient, Issuer, Sso,
    admin_tokens::has_admin_audience,
    apis::{ApiCall, ScopedApi},
    keycloak,
    profile::Profile,
};
use crate::ServiceError;

/// The access of a client to an API or to the userinfo endpoint, for one account.
#[derive(Debug)]
pub(super) struct Access {
    /// The user, or the M2M application.
    pub(super) profile: Arc<Profile>,
    /// The app to which the user has logged in, or the M2M application.
    pub(super) app: Arc<DirectoryObject>,
    /// How the user has logged in; `None` for an M2M application.
    pub(super) login: Option<LoginMethod>,
    /// The flow by which the app got its token.
    pub(super) flow: Flow,
    /// The earliest known expiry of the login or credential, and of the tokens that were exchanged
    /// for this one. `api` has an expiry of its own; `earliest_expiry` combines both.
    pub(super) until: Time,
    /// The account's roles at the app. Those at the API are in `api`.
    pub(super) roles: Vec<String>,
    /// Id of the user's browser session; `None` for an M2M application.
    pub(super) session: Option<String>,
    /// The claims about the login, for a new token.
    pub(super) authentication: Option<Authentication>,
    pub(super) origin: TokenOrigin,
    /// Scopes of OpenID Connect.
    pub(super) scopes: OauthScopeSet,
    /// All requested scopes. They select among the client's optional scopes.
    pub(super) requested_scopes: Vec<String>,
    /// The API that the token is for, with the granted scopes; `None` if it is for no API.
    pub(super) api: Option<ScopedApi>,
    /// The claim `act`: the API that made the last exchange, with the earlier ones nested in it.
    pub(super) actor: Option<Actor>,
    /// The accounts of all actors, the earliest first.
    pub(super) actors: Vec<DirectoryObject>,
}

impl Access {
    /// The access of a login before its API is decided.
    pub(super) fn from_grant(active: &ActiveGrant, scopes: OauthScopeSet) -> Self {
        let admission = &active.valid.admission;
        let mut until = admission.until.min(expiry(&active.token));
        if let Some(session) = &active.valid.session
            && !active.grant.outlives_session()
        {
            until = until.min(expiry(session));
        }
        Self {
            profile: Arc::clone(&active.profile),
            app: Arc::clone(&active.app),
            login: Some(active.token.login),
            flow: active.valid.flow,
            until,
            roles: admission.roles.clone(),
            session: Some(active.grant.session.to_string()),
            authentication: None,
            origin: TokenOrigin::Grant(active.token.id.to_string()),
            scopes,
            requested_scopes: keycloak::split_scopes(&active.grant.scopes),
            api: None,
            actor: None,
            actors: Vec::new(),
        }
    }

    /// The access of an M2M application before its API is decided.
    pub(super) fn from_machine(profile: Profile, credential: String) -> Self {
        Self {
            app: Arc::new(profile.account().clone()),
            profile: Arc::new(profile),
            login: None,
            flow: Flow::ClientCredentials,
            until: Time::NEVER,
            roles: Vec::new(),
            session: None,
            authentication: None,
            origin: TokenOrigin::Credential(credential),
            scopes: OauthScopeSet::default(),
            requested_scopes: Vec::new(),
            api: None,
            actor: None,
            actors: Vec::new(),
        }
    }

    /// The token's audience: the API, or else the app. Its settings apply to the token.
    pub(super) fn audience(&self) -> &DirectoryObject {
        self.api.as_ref().map_or(&*self.app, |scoped| &scoped.api)
    }

    /// The earlier of `until` and the expiry of the access to the API. No token may outlive it.
    pub(super) fn earliest_expiry(&self) -> Time {
        self.api
            .as_ref()
            .map_or(self.until, |scoped| scoped.until.min(self.until))
    }

    /// The call by which the app requests its first token for an API.
    pub(super) fn first_call(&self) -> ApiCall<'_> {
        ApiCall {
            client: &self.app,
            flow: self.flow,
            profile: &self.profile,
            login: self.login,
        }
    }

    /// The call by which the API `client` exchanges a token that has this access.
    pub(super) fn exchange_by<'a>(&'a self, client: &'a DirectoryObject) -> ApiCall<'a> {
        ApiCall {
            client,
            flow: Flow::TokenExchange,
            ..self.first_call()
        }
    }

    /// Whether the token was issued to this client: the last actor, or else the app.
    pub(super) fn is_held_by(&self, client: &ObjectId) -> bool {
        match &self.actor {
            Some(actor) => actor.sub.parse() == Ok(*client),
            None => self.app.id == *client,
        }
    }

    /// Whether this client is the token's API. A public client, which has no credential, never is,
    /// because anybody can impersonate it.
    pub(super) fn is_addressed_to(&self, client: &AuthenticatedClient) -> bool {
        client.credential.is_some()
            && self
                .api
                .as_ref()
                .is_some_and(|scoped| scoped.api.id == client.app.id)
    }

    /// The account's data as the app gets it.
    pub(super) fn user_data_for_app(&self) -> OidcUserClaims {
        self.profile
            .for_app(&self.app, &self.roles, &self.requested_scopes)
    }

    /// The account's data as the token's audience gets it.
    fn user_data_for_audience(&self) -> OidcUserClaims {
        match &self.api {
            Some(scoped) => {
                // The app and the actors have held a token of this chain, so their group filters
                // apply too.
                let readers = self.actors.iter().chain([&*self.app]);
                self.profile.for_api(&scoped.api, &scoped.roles, readers)
            }
            None => self.user_data_for_app(),
        }
    }

    /// The account's claims for the token's audience, as userinfo and introspection return them.
    pub(super) fn account_claims_for_audience(&self) -> Map<String, Value> {
        self.user_data_for_audience().claims(&self.scopes)
    }

    /// The claims that APIs get for a token in Keycloak's format. The app's roles are omitted,
    /// because an API would mistake them for its own.
    pub(super) fn keycloak_account_claims(&self) -> Map<String, Value> {
        let mut user = self.user_data_for_audience();
        // `chosen` holds the custom claims that an admin has configured.
        user.chosen.remove("roles");
        // Hundreds of groups would not fit into a header.
        user.claims(&without(self.scopes, OauthScope::Groups))
    }

    /// The account's claims that are embedded in the access token, and the earliest expiry of a
    /// membership in the groups that they name.
    pub(super) fn embedded_account_claims(&self) -> (Map<String, Value>, Time) {
        if self.is_keycloak() {
            return (
                self.keycloak_account_claims(),
                self.profile.applicant.earliest_membership_expiry(),
            );
        }
        // A token for the userinfo endpoint needs no claims if there are no roles or mapped claims.
        if self.api.is_none() && self.roles.is_empty() && self.app.values(MAPPED_CLAIM).is_empty() {
            return (Map::new(), Time::NEVER);
        }
        let mut user = self.user_data_for_audience();
        let scopes = match &self.api {
            // A token for the userinfo endpoint carries only the claims that apps use for
            // authorization. `chosen` holds the custom claims that an admin has configured.
            None => {
                user.chosen.retain(|name, _| name == "roles");
                OauthScopeSet::default()
            }
            // Without a filter, there may be hundreds of groups, which would not fit into a header.
            Some(scoped) if scoped.api.values(GROUP_FILTER).is_empty() => {
                without(self.scopes, OauthScope::Groups)
            }
            Some(_) => self.scopes,
        };
        let claimed_until = self.profile.claimed_until(user.claimed_groups(scopes));
        (user.claims(&scopes), claimed_until)
    }

    /// The protocol's claims of a token for this client, such as its subject, audience and scopes.
    /// The caller must set the id and the timestamps.
    pub(super) fn protocol_claims(
        &self,
        view: &ReadView,
        issuer: &OidcIssuerUrl,
        client: &AuthenticatedClient,
    ) -> Result<OauthAccessTokenClaims, Fault> {
        Ok(OauthAccessTokenClaims {
            client_id: client.app.registration.client_id.clone(),
            subject: self.profile.subject(self.audience()),
            account_id: self.profile.account().id.to_string(),
            scopes: self.scopes,
            session_id: self.session.clone(),
            origin: self.origin.clone(),
            api: self.api.as_ref().map(|scoped| ApiClaims {
                audience: admin_api::audience(issuer.as_str(), scoped.api.text(API_ADDRESS)),
                scopes: scoped.scopes.clone(),
                revision: client.revision.0,
                actor: self.actor.clone(),
            }),
            keycloak: self.keycloak_claims(view)?,
            authentication: self.authentication.clone(),
            key: client.proof_key.clone(),
            id: String::new(),
            issued_at_ms: 0,
            expires_at_ms: 0,
        })
    }
}

impl Sso<'_> {
    /// Returns the access that a verified token gives now, which may have fewer scopes than the
    /// token. Returns none if its grant or credential has ended, or if its account, its client, an
    /// actor or its API is no longer allowed.
    pub(super) async fn current_access(
        self,
        issuer: &Issuer,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Option<Access>, ServiceError> {
        let Some(mut access) = self.access_by_origin(claims).await? else {
            return Ok(None);
        };
        let Some(api_claims) = &claims.api else {
            return Ok(Some(access));
        };
        let view = &self.service.node.read()?;
        // The claim lists the latest actor first, and `actors` the earliest.
        for actor in api_claims.actor.iter().flat_map(Actor::chain) {
            let Some(actor) = find_account(view, &actor.sub)? else {
                return Ok(None);
            };
            access.actors.insert(0, actor);
        }
        let api = if has_admin_audience(issuer, claims) {
            let stored = self.stored_admin_token(view, claims)?;
            stored.map(|_| admin_api::service())
        } else {
            view.holder_of(API_ADDRESS, &api_claims.audience)?
        };
        let Some(api) = api else {
            return Ok(None);
        };
        // An API can choose the username or the email address as its `sub`. If that value or that
        // choice has changed since the token was signed, its `sub` no longer names this account.
        if access.profile.subject(&api) != claims.subject {
            return Ok(None);
        }

        // Follow the chain from the app through each actor to the API. Each actor was the audience
        // of an earlier token. Check each hop again, so that no token outlives the one it was
        // exchanged for.
        let mut previous: Option<ScopedApi> = None;
        for actor in &access.actors {
            let decision = self.check_hop(view, &access, previous.as_ref(), actor.clone(), None)?;
            let Ok(granted) = decision else {
                return Ok(None);
            };
            access.until = access.until.min(granted.until);
            previous = Some(granted);
        }
        // The last hop leads to the token's own API, and grants at most the token's scopes.
        let scope_limit = Some(api_claims.scopes.as_slice());
        let Ok(granted) = self.check_hop(view, &access, previous.as_ref(), api, scope_limit)?
        else {
            return Ok(None);
        };
        Ok(Some(Access {
            until: access.until.min(granted.until),
            api: Some(granted),
            actor: api_claims.actor.clone(),
            ..access
        }))
    }

    /// Decides the scopes that a token for `api` would get now. Without `previous`, the app asks
    /// for all scopes of `api`. Otherwise the API `previous` exchanges its token, and asks for the
    /// scopes that this token allows. Scopes outside `scope_limit` are not asked for.
    fn check_hop(
        self,
        view: &ReadView,
        access: &Access,
        previous: Option<&ScopedApi>,
        api: DirectoryObject,
        scope_limit: Option<&[String]>,
    ) -> Result<Result<ScopedApi, Refusal>, Fault> {
        let (call, mut requested) = match previous {
            Some(previous) => {
                let scopes = exchangeable_scopes(&previous.api, &previous.scopes, &api);
                (
                    access.exchange_by(&previous.api),
                    ScopedApi::new(api, scopes),
                )
            }
            None => (
                access.first_call(),
                ScopedApi::new(api, Vec::new()).or_all_scopes(),
            ),
        };
        if let Some(limit) = scope_limit {
            requested.scopes.retain(|scope| limit.contains(scope));
        }
        self.grant_scopes(view, call, requested)
    }

    /// Returns the access that a token's grant or credential gives, without an API; none if it has
    /// ended or is now denied.
    pub(super) async fn access_by_origin(
        self,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Option<Access>, ServiceError> {
        match &claims.origin {
            TokenOrigin::Grant(id) => {
                let Ok(id) = id.parse() else {
                    return Ok(None);
                };
                let active = self.find_grant(&id).await?.ok();
                Ok(active.map(|active| Access::from_grant(&active, claims.scopes)))
            }
            TokenOrigin::Credential(credential) => {
                let view = &self.service.node.read()?;
                let machine = match find_account(view, &claims.account_id)? {
                    Some(machine) if self.has_credential(view, &machine, credential)? => machine,
                    Some(_) | None => return Ok(None),
                };
                let access = Access::from_machine(self.profile(view, machine)?, credential.clone());
                // A token for an API is decided by the checks of its hops, in `current_access`.
                if claims.api.is_some() {
                    return Ok(Some(access));
                }
                let access = Access {
                    scopes: claims.scopes,
                    requested_scopes: keycloak::split_scopes(&claims.scope()),
                    ..access
                };
                Ok(self.admit_machine(view, access)?.ok())
            }
        }
    }

    /// Decides the access of an M2M application that names no API.
    pub(super) fn admit_machine(
        self,
        view: &ReadView,
        access: Access,
    ) -> Result<Result<Access, Refusal>, Fault> {
        let now = self.service.clock.now();
        let decision = access::decide(view, &access.profile.applicant, Target::Machine, now)?;
        Ok(decision.map(|admission| Access {
            until: access.until.min(admission.until),
            roles: admission.roles,
            ..access
        }))
    }
}

/// The fixed expiry of a token. Unlike an idle timeout, no use of the token can postpone it.
pub(super) fn expiry(token: &AccountToken) -> Time {
    token.expires.unwrap_or(Time::NEVER)
}

/// Removes one scope from a set.
pub(super) fn without(scopes: OauthScopeSet, removed: OauthScope) -> OauthScopeSet {
    scopes.iter().filter(|scope| *scope != removed).collect()
}

/// Reads the account with an id from a token; `None` if the id is malformed.
pub(super) fn find_account(view: &ReadView, id: &str) -> Result<Option<DirectoryObject>, Fault> {
    id.parse().map_or(Ok(None), |id| view.object(&id))
}

//! The scopes, audiences and origins of a client whose tokens have Keycloak's format.
//!
//! A client's *assigned* scopes are those in its attributes `default_scope` and `optional_scope`. A
//! *custom* scope is one that OpenID Connect does not define.

use quorid_directory::{
    API_ADDRESS, AttributeNumber, DEFAULT_SCOPE, DirectoryObject, INTROSPECTS_OWN_AUDIENCE,
    KEYCLOAK_SOURCE, MANAGED_BY, OPTIONAL_SCOPE, OauthAppGrant, ObjectId, ObjectView as _,
    TOKEN_FORMAT, WEB_ORIGIN,
    access::entitlements::{Entitlements, split_condition},
    client::has_keycloak_format,
};
use quorid_oidc::{
    ApiRequest, KeycloakClaims, OauthError, OauthErrorCode, OauthScope, OauthScopeSet, origin_of,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{
    AuthenticatedClient, GrantError, Sso, SsoApp,
    access::{Access, without},
    profile::Profile,
};

/// Maximum number of clients that are read to find a realm.
const CLIENTS_MAX: usize = 1_000;

/// The scopes of a request, classified by what they mean for its client.
pub(super) struct ScopeRequest {
    /// The OpenID Connect scopes, including the client's defaults. In Keycloak's format, a client
    /// gets only the scopes assigned to it.
    pub(super) identity: OauthScopeSet,
    /// The requested custom scopes that are in the client's `optional_scope`.
    pub(super) optional: Vec<String>,
    /// The request without the client's assigned custom scopes, which name no API.
    pub(super) api_request: ApiRequest,
}

impl ScopeRequest {
    pub(super) fn new(app: &SsoApp, request: &ApiRequest) -> Self {
        if !has_keycloak_format(&app.account) {
            return Self {
                identity: app.registration.possible_scopes(request.identity_scopes()),
                optional: Vec::new(),
                api_request: request.clone(),
            };
        }
        let defaults = || scope_names(&app.account, DEFAULT_SCOPE);
        let optionals = || scope_names(&app.account, OPTIONAL_SCOPE);
        let is_assigned = |scope: &str| defaults().chain(optionals()).any(|name| name == scope);

        let mut optional = request.scopes.clone();
        optional.retain(|scope| is_custom(scope) && optionals().any(|name| name == scope));
        optional.sort();
        optional.dedup();

        // Assigned custom scopes belong to the client, so they must not select an API.
        let mut api_request = request.clone();
        api_request
            .scopes
            .retain(|scope| !(is_custom(scope) && is_assigned(scope)));

        // The identity scopes are those that are both requested and assigned, plus three defaults.
        // Other defaults would release more data than Keycloak's scopes of the same names.
        let unrequested = defaults().flat_map(|name| OauthScopeSet::parse(name).iter());
        let unrequested = unrequested.filter(|scope| {
            [OauthScope::Profile, OauthScope::Email, OauthScope::Phone].contains(scope)
        });
        let is_permitted =
            |scope: &OauthScope| *scope == OauthScope::Openid || is_assigned(scope.as_str());
        let requested = request.identity_scopes().iter().filter(is_permitted);
        let identity = requested.chain(unrequested).collect();
        Self {
            identity: app.registration.possible_scopes(identity),
            optional,
            api_request,
        }
    }

    /// Fails if the scopes are too long to be stored in a grant.
    pub(super) fn check_length(&self) -> Result<(), GrantError> {
        let limit = OauthAppGrant::SCOPES_BYTES_MAX;
        if join_scopes(self.identity, &self.optional).len() > limit {
            let text = format!("The scopes exceed {limit} bytes.");
            return Err(OauthError::new(OauthErrorCode::InvalidScope, &text).into());
        }
        Ok(())
    }
}

impl SsoApp {
    /// Whether scripts of this origin may send token requests with credentials, as keycloak-js
    /// does. An app opts in with Keycloak's format or with any `web_origin`. The origins of its
    /// redirect URIs are then allowed too.
    #[must_use]
    pub fn has_web_origin(&self, origin: &str) -> bool {
        let web_origins = || self.account.texts(WEB_ORIGIN);
        if !has_keycloak_format(&self.account) && web_origins().next().is_none() {
            return false;
        }
        let redirect_uris = self.registration.redirect_uris.iter().map(String::as_str);
        let mut urls = redirect_uris.chain(web_origins());
        urls.any(|url| origin_of(url).as_deref() == Some(origin))
    }
}

impl Sso<'_> {
    /// Whether Keycloak's URL paths are served for a realm. They are if a client with a token
    /// format was migrated from this realm, or got its format without a migration.
    pub fn has_realm(self, realm: &str) -> Result<bool, Fault> {
        let view = self.service.node.read()?;
        let is_in_realm = |client: &DirectoryObject| {
            let migrated_from = client.text(MANAGED_BY).strip_prefix(KEYCLOAK_SOURCE);
            migrated_from.is_none_or(|name| name == realm)
        };
        // Try one client before reading many, because the first nearly always matches. The empty
        // prefix selects every client that has a token format.
        for limit in [1, CLIENTS_MAX] {
            for id in view.holders_with_prefix(TOKEN_FORMAT, "", limit)? {
                if view.object(&id)?.is_some_and(|client| is_in_realm(&client)) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The scopes that a new grant stores. In Keycloak's format, `offline_access` must be one of
    /// the client's scopes.
    pub(super) fn scopes_of_grant(
        self,
        app: &SsoApp,
        user: &ObjectId,
        mut identity: OauthScopeSet,
        optional: &[String],
    ) -> Result<String, Fault> {
        let offline = OauthScope::OfflineAccess;
        if identity.contains(offline) && has_keycloak_format(&app.account) {
            let view = self.service.node.read()?;
            let is_allowed = match view.object(user)? {
                Some(user) => may_be_offline(&self.profile(&view, user)?, &app.account),
                None => false,
            };
            if !is_allowed {
                identity = without(identity, offline);
            }
        }
        Ok(join_scopes(identity, optional))
    }
}

impl Access {
    /// Whether the token has Keycloak's format.
    pub(super) fn is_keycloak(&self) -> bool {
        self.api.is_none() && has_keycloak_format(&self.app)
    }

    /// The audiences and scopes that the token has now, if it has Keycloak's format.
    pub(super) fn keycloak_claims(&self, view: &ReadView) -> Result<Option<KeycloakClaims>, Fault> {
        if !self.is_keycloak() {
            return Ok(None);
        }
        let entitlements =
            Entitlements::new(&self.profile.applicant, &self.app, &self.requested_scopes);
        let mut audiences = Vec::new();
        for audience in entitlements.audiences {
            // Leave out an audience that is a registered API, because a token for it requires the
            // access check of that API.
            if view.holder_of(API_ADDRESS, &audience)?.is_none() {
                audiences.push(audience);
            }
        }
        // Leave out the OpenID Connect scopes, which the request has already determined, and names
        // with a space, which would read as several scopes.
        let scopes = entitlements.scopes.into_iter();
        let scopes = scopes.filter(|name| !name.contains(' ') && is_custom(name));
        Ok(Some(KeycloakClaims {
            audiences,
            scopes: scopes.collect(),
        }))
    }
}

/// Whether an account may have `offline_access` at a client. In Keycloak's format, that usually
/// needs a role.
pub(super) fn may_be_offline(profile: &Profile, client: &DirectoryObject) -> bool {
    let offline = OauthScope::OfflineAccess.as_str();
    !has_keycloak_format(client)
        || Entitlements::new(&profile.applicant, client, &[offline.to_owned()])
            .scopes
            .contains(offline)
}

/// Splits the space-separated scopes of a grant or a token.
pub(super) fn split_scopes(scopes: &str) -> Vec<String> {
    scopes.split_whitespace().map(str::to_owned).collect()
}

/// Whether a client may introspect a token in Keycloak's format that has these audiences. Before
/// Keycloak 26.6.2, every client with a secret could.
pub(super) fn may_introspect(client: &AuthenticatedClient, audiences: &[String]) -> bool {
    let account = &client.app.account;
    let client_id = &client.app.registration.client_id;
    client.credential.is_some()
        && has_keycloak_format(account)
        && (!account.is_set(INTROSPECTS_OWN_AUDIENCE) || audiences.contains(client_id))
}

/// The scopes in a client's attribute, without the `[condition]` with which a value may begin.
fn scope_names(client: &DirectoryObject, attribute: AttributeNumber) -> impl Iterator<Item = &str> {
    let values = client.texts(attribute);
    values.map(|value| split_condition(value).1)
}

fn is_custom(scope: &str) -> bool {
    OauthScopeSet::parse(scope).is_empty()
}

fn join_scopes(identity: OauthScopeSet, optional: &[String]) -> String {
    let names = identity.iter().map(OauthScope::as_str);
    let mut names: Vec<&str> = names.collect();
    names.extend(optional.iter().map(String::as_str));
    names.join(" ")
}

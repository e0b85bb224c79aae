//! Clients of OAuth, and the flows that each may use.
//!
//! A client is a service account. Its attributes determine its kinds, and it can have several:
//!
//! - An *app* has a redirect URI, so users can log in to it.
//! - An *agent* is an app that represents third-party clients; see [`is_agent`].
//! - An *API* accepts access tokens.
//! - An *M2M app*, or *machine*, gets tokens in its own name.
//!
//! A *migrated* client was imported from Keycloak.

mod rules;
mod tried;
mod upgrade;

pub use rules::is_plain_http;
pub(crate) use rules::{check_change, check_removed_flows};
use strum::{Display, IntoStaticStr};
pub use tried::{AddressKind, TriedAddress};
pub use upgrade::{Narrowing, narrowings};

use crate::{
    apps::app::{is_api, is_app, is_public, uses_saml},
    engine::{level::FeatureLevel, view::ObjectView},
    model::{
        object::DirectoryObject,
        schema::{
            ALLOWS_REGISTRATION, CALLS_API, CLIENT_ALIAS, CLIENT_FLOW, NEEDS_PKCE, PKCE_OPTIONAL,
            REDIRECT_PATTERN, TOKEN_FORMAT,
        },
    },
    providers::is_provider,
};

/// Value of `token_format` for the access tokens of Keycloak.
pub const KEYCLOAK: &str = "keycloak";

/// A way in which a client gets tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Flow {
    /// A user logs in with a browser.
    AuthorizationCode,
    /// The client renews the tokens of a login.
    RefreshToken,
    /// A user approves the login of a device.
    DeviceCode,
    /// The client acts in its own name.
    ClientCredentials,
    /// An API trades a token for one to another API.
    TokenExchange,
}

/// Reason why a client may not use a flow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FlowRefusal {
    /// The flow needs a client that users log in to.
    #[error("users cannot log in to the client, because it has no redirect URI")]
    NoApp,
    /// An agent is identified only by its redirect URIs, and the device flow uses none.
    #[error(
        "a client that uses a metadata document or dynamic registration must use a redirect URI"
    )]
    AgentOnDevice,
    /// The flow needs a client with a credential and an API to call.
    #[error("the client is public, or has no API in its calls_api")]
    NoMachine,
    /// An admin has not allowed the flow.
    #[error("the client is not allowed to use the {0} flow")]
    NotAllowed(Flow),
}

impl Flow {
    /// All flows.
    pub const ALL: [Self; 5] = [
        Self::AuthorizationCode,
        Self::RefreshToken,
        Self::DeviceCode,
        Self::ClientCredentials,
        Self::TokenExchange,
    ];

    /// The flows of an app that does not list any.
    pub const BROWSER_FLOWS: [Self; 2] = [Self::AuthorizationCode, Self::RefreshToken];

    /// Name of the flow in `client_flow`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The flow by which users log in to an app: the authorization code flow, unless the app may
    /// use only the device flow.
    pub fn for_login(app: &DirectoryObject) -> Self {
        [Self::AuthorizationCode, Self::DeviceCode]
            .into_iter()
            .find(|flow| flow.check(app, FeatureLevel::SUPPORTED).is_ok())
            .unwrap_or(Self::AuthorizationCode)
    }

    /// Whether an app gets refresh tokens, which is the same at every feature level.
    pub fn may_refresh(app: &DirectoryObject) -> bool {
        Self::RefreshToken
            .check(app, FeatureLevel::SUPPORTED)
            .is_ok()
    }

    /// Checks that a client may use this flow: it is set up for the flow, and an admin or the
    /// defaults of this feature level allow it.
    pub fn check(self, client: &DirectoryObject, level: FeatureLevel) -> Result<(), FlowRefusal> {
        self.check_prerequisites(client)?;
        // A SAML app always has the defaults, whatever `client_flow` lists.
        let is_allowed = if client.has(CLIENT_FLOW) && !uses_saml(client) {
            self.is_listed(client)
        } else {
            self.is_default(client, level)
        };
        if !is_allowed {
            return Err(FlowRefusal::NotAllowed(self));
        }
        Ok(())
    }

    /// Checks that a client has the attributes without which this flow cannot work.
    fn check_prerequisites(self, client: &DirectoryObject) -> Result<(), FlowRefusal> {
        match self {
            Self::AuthorizationCode | Self::RefreshToken | Self::DeviceCode => {
                if !is_app(client) {
                    return Err(FlowRefusal::NoApp);
                }
                if self == Self::DeviceCode && is_agent(client) {
                    return Err(FlowRefusal::AgentOnDevice);
                }
            }
            Self::ClientCredentials | Self::TokenExchange => {
                // A token needs an audience: an API, or else the client itself.
                let has_audience = client.has(CALLS_API)
                    || (self == Self::ClientCredentials && has_own_tokens(client));
                if is_public(client) || !has_audience {
                    return Err(FlowRefusal::NoMachine);
                }
            }
        }
        Ok(())
    }

    /// Like [`check`](Self::check), at the directory's feature level. The outer error is a failure
    /// to read that level.
    ///
    /// A flow that the newest level allows is allowed at every level, so the level is read only
    /// after a denial.
    pub fn check_in<O: ObjectView>(
        self,
        view: &O,
        client: &DirectoryObject,
    ) -> Result<Result<(), FlowRefusal>, O::Error> {
        if self.check(client, FeatureLevel::SUPPORTED).is_ok() {
            return Ok(Ok(()));
        }
        Ok(self.check(client, view.level()?))
    }

    fn is_listed(self, client: &DirectoryObject) -> bool {
        client.texts(CLIENT_FLOW).any(|name| name == self.as_str())
    }

    /// Whether a client that lists no flows may use this one.
    fn is_default(self, client: &DirectoryObject, level: FeatureLevel) -> bool {
        if level < FeatureLevel::SAFE_DEFAULTS {
            // Everything is allowed, except client credentials for an agent.
            return self != Self::ClientCredentials || !is_agent(client);
        }
        // An app has only the browser flows. Other clients are not restricted.
        !is_app(client) || Self::BROWSER_FLOWS.contains(&self)
    }
}

/// The flows by which a client can get tokens. Only an API has tokens to exchange, and a SAML app
/// gets none.
pub fn flows(client: &DirectoryObject, level: FeatureLevel) -> impl Iterator<Item = Flow> {
    Flow::ALL.into_iter().filter(move |flow| {
        !uses_saml(client)
            && flow.check(client, level).is_ok()
            && (*flow != Flow::TokenExchange || is_api(client))
    })
}

/// The names of a service's kinds. A service from below feature level 14 may be both an identity
/// provider and a client.
pub fn kinds(service: &DirectoryObject) -> impl Iterator<Item = &'static str> {
    // A service that only calls APIs is an M2M app even if the flow is denied to it.
    let only_calls = service.has(CALLS_API) && !is_app(service) && !is_api(service);
    let machine_flow = Flow::ClientCredentials.check(service, FeatureLevel::SUPPORTED);
    let kinds = [
        ("app", is_app(service) || awaits_redirect_uri(service)),
        ("agent", is_agent(service)),
        ("api", is_api(service)),
        ("machine", only_calls || machine_flow.is_ok()),
        ("provider", is_provider(service)),
    ];
    kinds
        .into_iter()
        .filter_map(|(name, applies)| applies.then_some(name))
}

/// Whether an app's logins need PKCE (RFC 7636).
pub fn needs_pkce(app: &DirectoryObject) -> bool {
    (is_public(app) && !app.is_set(PKCE_OPTIONAL)) || app.is_set(NEEDS_PKCE)
}

/// Whether a client's access tokens without an API have Keycloak's form.
pub fn has_keycloak_format(client: &DirectoryObject) -> bool {
    client.text(TOKEN_FORMAT) == KEYCLOAK
}

/// Whether a client can use the client credentials flow without naming an API, as in Keycloak. It
/// must have Keycloak's token format, and list the flow explicitly.
pub fn has_own_tokens(client: &DirectoryObject) -> bool {
    has_keycloak_format(client) && Flow::ClientCredentials.is_listed(client)
}

/// Whether a migrated client has only wildcard patterns for redirect URIs. It becomes an app once
/// it gets its first exact redirect URI.
pub fn awaits_redirect_uri(client: &DirectoryObject) -> bool {
    !is_app(client) && client.has(REDIRECT_PATTERN)
}

/// The client id by which a service knows itself: its first alias, or its username.
pub fn primary_id(client: &DirectoryObject) -> &str {
    client
        .texts(CLIENT_ALIAS)
        .next()
        .unwrap_or(client.username())
}

/// Whether an app represents third-party clients: one of its client ids is the URL of a client
/// metadata document, or it allows dynamic client registration.
pub fn is_agent(app: &DirectoryObject) -> bool {
    let has_document = app
        .texts(CLIENT_ALIAS)
        .any(|alias| alias.starts_with("https://"));
    is_app(app) && (has_document || app.is_set(ALLOWS_REGISTRATION))
}

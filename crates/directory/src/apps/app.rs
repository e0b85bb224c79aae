//! The typed view of a service account that is an app, an API or an M2M app.
//!
//! The kind of a service is not stored. It follows from its attributes, and only this module
//! infers it. Token requests need one fact at a time, so they call the predicates that
//! [`App::parse`] is built on.
//!
//! An *M2M app* (machine to machine) calls APIs in its own name, without a user.

use super::client::{awaits_redirect_uri, has_keycloak_format};
use crate::{
    API_ADDRESS, API_SCOPE, AttributeNumber, AttributeSyntax, CALLS_API, CLIENT_KEY,
    CLIENT_KEYS_ADDRESS, DirectoryObject, ObjectKind, PUBLIC_CLIENT, REDIRECT_URI, SAML_ENTITY,
    Schema, WORKLOAD,
};

/// The role of a service in single sign-on. An app can also be an API, and both can call APIs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Users log in to it.
    App,
    /// It accepts access tokens.
    Api,
    /// It calls APIs on its own behalf.
    Machine,
}

impl Kind {
    /// The name within a sentence.
    pub fn name(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Api => "API",
            Self::Machine => "M2M app",
        }
    }

    /// The name in a heading or a table cell.
    pub fn title(self) -> &'static str {
        match self {
            Self::App => "App",
            Self::Api => "API",
            Self::Machine => "M2M app",
        }
    }
}

/// The protocol that a service uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// OAuth 2, including OpenID Connect.
    Oauth,
    /// SAML 2.
    Saml,
}

/// A service account, parsed as an app, an API or an M2M app.
#[derive(Debug, Clone, Copy)]
pub struct App<'a> {
    pub(super) service: &'a DirectoryObject,
    /// The main role: `App` if users can log in to it, else `Api` if it is one, else `Machine`.
    pub kind: Kind,
    /// The protocol of its requests.
    pub protocol: Protocol,
    /// Whether it is set up as an app, an API or an M2M app. A plain service account is not,
    /// although its `kind` is `Machine`.
    pub is_client: bool,
    /// Whether it accepts access tokens, as an app may do too.
    pub is_api: bool,
    /// Whether the options for logins apply. A client that was migrated from Keycloak has them
    /// before it gets its first redirect URI.
    pub has_login_options: bool,
    /// Whether it is a public client, which does not authenticate.
    pub is_public: bool,
    /// Whether it has client keys, either stored or published at a URL.
    pub has_key: bool,
    /// Whether it can authenticate with the token of a workload.
    pub has_workload: bool,
}

impl<'a> App<'a> {
    /// Parses any service account, including one with [violations](Self::violations).
    pub fn parse(service: &'a DirectoryObject) -> Self {
        let is_api = is_api(service);
        let kind = if is_app(service) {
            Kind::App
        } else if is_api {
            Kind::Api
        } else {
            Kind::Machine
        };
        Self {
            service,
            kind,
            protocol: if uses_saml(service) {
                Protocol::Saml
            } else {
                Protocol::Oauth
            },
            is_client: is_oauth_client(service),
            is_api,
            has_login_options: kind == Kind::App || has_keycloak_format(service),
            is_public: is_public(service),
            has_key: service.has(CLIENT_KEY) || service.has(CLIENT_KEYS_ADDRESS),
            has_workload: service.has(WORKLOAD),
        }
    }

    /// The kinds whose options an admin can edit: at least one. A plain service account, and
    /// a migrated client that still needs its first exact redirect URI, count as apps.
    pub fn kinds(&self) -> &'static [Kind] {
        match self.kind {
            Kind::App if self.is_api => &[Kind::App, Kind::Api],
            Kind::App => &[Kind::App],
            Kind::Api => &[Kind::Api],
            Kind::Machine if !self.is_client || awaits_redirect_uri(self.service) => &[Kind::App],
            Kind::Machine => &[Kind::Machine],
        }
    }

    /// Whether tokens are issued for it, so that it can have groups, roles and claims.
    pub fn is_audience(&self) -> bool {
        self.has_login_options || self.is_api
    }

    /// Whether it is an API without logins whose tokens require a granted scope.
    pub fn needs_scope(&self) -> bool {
        self.kind == Kind::Api && self.has(API_SCOPE)
    }

    /// Whether a client secret is its only way to authenticate.
    pub fn needs_secret(&self) -> bool {
        self.protocol == Protocol::Oauth && !self.is_public && !self.has_key && !self.has_workload
    }

    /// Whether a built-in attribute has a value. A flag that is `false` counts as absent.
    pub(super) fn has(&self, attribute: AttributeNumber) -> bool {
        let definition = Schema::builtin().by_number(attribute);
        if definition.is_some_and(|definition| definition.syntax == AttributeSyntax::Flag) {
            self.service.is_set(attribute)
        } else {
            self.service.has(attribute)
        }
    }
}

/// Whether an object is an app: a service account that users can log in to.
pub fn is_app(object: &DirectoryObject) -> bool {
    object.kind == ObjectKind::Service && object.has(REDIRECT_URI)
}

/// Suffix of the redirect URIs of an app that uses forward authentication.
pub const PROXY_CALLBACK: &str = "/.quorid/callback";

/// Whether users can log in to an app only through a proxy that uses forward authentication.
pub fn is_behind_proxy(app: &DirectoryObject) -> bool {
    let mut redirect_uris = app.texts(REDIRECT_URI);
    is_app(app) && redirect_uris.all(|uri| uri.ends_with(PROXY_CALLBACK))
}

/// Whether an object is an API: a service account that is the audience of access tokens.
pub fn is_api(object: &DirectoryObject) -> bool {
    object.kind == ObjectKind::Service && object.has(API_ADDRESS)
}

/// Whether an object is an app, an API or an M2M app, and so may use the OAuth endpoints.
pub fn is_oauth_client(object: &DirectoryObject) -> bool {
    is_app(object) || is_api(object) || object.has(CALLS_API) || has_keycloak_format(object)
}

pub(super) fn is_public(client: &DirectoryObject) -> bool {
    client.is_set(PUBLIC_CLIENT)
}

/// Whether a service uses SAML instead of OAuth.
pub fn uses_saml(service: &DirectoryObject) -> bool {
    service.has(SAML_ENTITY)
}

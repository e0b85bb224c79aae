use crate::{OauthScope, OauthScopeSet, redirect_uri::is_below, redirect_uri_matches};

/// Registration of an app (an OAuth client): an application to which users log in with single
/// sign-on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OidcAppRegistration {
    /// Client id of the app, which is the username of its service account, or an alias.
    pub client_id: String,
    /// Name of the app that users see.
    pub name: String,
    /// Registered redirect URIs: the URLs to which authorization responses may be sent.
    pub redirect_uris: Vec<String>,
    /// Addresses to which a browser may return after a logout (`post_logout_redirect_uri`).
    pub logout_uris: Vec<String>,
    /// Whether an HTTPS redirect URI that ends with a slash also matches the paths below it.
    pub allows_path_wildcards: bool,
    /// Whether the app is a public OAuth client, which runs on its users' devices. Such an app has
    /// no client secret.
    pub is_public: bool,
    /// Whether the app must use PKCE (RFC 7636).
    pub needs_pkce: bool,
    /// Whether the app gets refresh tokens.
    pub may_refresh: bool,
    /// Whether users must give consent before the app receives their data.
    pub asks_consent: bool,
}

impl OidcAppRegistration {
    /// Whether a URL matches one of the registered redirect URIs.
    pub(crate) fn has_redirect_uri(&self, url: &str) -> bool {
        let mut registered = self.redirect_uris.iter();
        registered.any(|uri| redirect_uri_matches(uri, url))
    }

    /// Whether a URL is a *page* of the app: a subpath of a registered redirect URI. Always false
    /// unless the app `allows_path_wildcards`.
    pub(crate) fn has_page(&self, url: &str) -> bool {
        self.allows_path_wildcards && self.redirect_uris.iter().any(|base| is_below(base, url))
    }

    /// Returns the requested scopes that the app can get. `offline_access` asks for a refresh
    /// token.
    pub fn possible_scopes(&self, requested: OauthScopeSet) -> OauthScopeSet {
        let is_possible =
            |scope: &OauthScope| self.may_refresh || *scope != OauthScope::OfflineAccess;
        requested.iter().filter(is_possible).collect()
    }
}

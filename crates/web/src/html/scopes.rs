//! OAuth scopes, as pages explain them to users.

use quorid_languages::Language;
use quorid_oidc::OauthScope;

/// Describes the data that an app gets by a scope.
pub(crate) fn describe(language: Language, scope: OauthScope) -> &'static str {
    language.text(match scope {
        OauthScope::Openid => "consent-openid",
        OauthScope::Profile => "consent-profile",
        OauthScope::Email => "consent-email",
        OauthScope::Phone => "consent-phone",
        OauthScope::Groups => "consent-groups",
        OauthScope::OfflineAccess => "consent-offline",
    })
}

/// Describes what an app may do at an API.
pub(crate) fn describe_api(language: Language, name: &str, scopes: &[String]) -> String {
    let id = if scopes.is_empty() {
        "consent-api"
    } else {
        "consent-api-scopes"
    };
    language.format(id, &[("api", name), ("scopes", &scopes.join(", "))])
}

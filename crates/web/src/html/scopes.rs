//! OAuth scopes, as pages explain them to users.

use quorid_directory::cli_client;
use quorid_languages::Language;
use quorid_oidc::OauthScope;
use quorid_service::SsoApp;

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

/// Describes what an app gets if the user allows its request for these scopes.
pub(crate) fn describe_request(
    language: Language,
    app: &SsoApp,
    scopes: impl Iterator<Item = OauthScope>,
) -> Vec<&'static str> {
    if app.id != cli_client::ID {
        return scopes.map(|scope| describe(language, scope)).collect();
    }
    // The text of `offline_access` does not apply, because this login expires by itself.
    let others = scopes.filter(|scope| *scope != OauthScope::OfflineAccess);
    let mut texts = vec![language.text("consent-cli")];
    texts.extend(others.map(|scope| describe(language, scope)));
    texts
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

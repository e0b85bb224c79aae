//! OAuth scopes, as pages explain them to people.

use quorid_oidc::OauthScope;

/// Describes the data that an app gets by a scope.
pub(crate) fn describe(scope: OauthScope) -> &'static str {
    match scope {
        OauthScope::Openid => "Who you are at this organisation",
        OauthScope::Profile => "Your name, login name, language and time zone",
        OauthScope::Email => "Your mail address",
        OauthScope::Phone => "Your phone number",
        OauthScope::Groups => "The groups that you are in",
        OauthScope::OfflineAccess => {
            "Access to this data until you end it, also when you are logged out"
        }
    }
}

/// Describes what an app may do at an API.
pub(crate) fn describe_api(name: &str, scopes: &[String]) -> String {
    if scopes.is_empty() {
        format!("Access to {name} in your name")
    } else {
        format!("Access to {name} in your name: {}", scopes.join(", "))
    }
}

//! URL paths of the web console, and the page or form for each path.

use quorid_frontend::route_table::{HttpHandlersByMethod, HttpRouteTable};

use super::{
    factors::SecondFactorRoute,
    members::{WebConsoleClusterAction, WebConsoleClusterPage},
};

/// Page or form that answers requests to a URL path of the web console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WebConsoleRoute {
    Style,
    Script,
    LogIn,
    LogOut,
    /// Form with which a visitor who forgot the password requests a link by mail.
    Forgotten,
    /// Form for a new password, which a password link opens.
    PasswordLink,
    OwnAccount,
    OwnPassword,
    ChangeOwnPassword,
    Sessions,
    EndSessions,
    Factors(SecondFactorRoute),
    /// Apps that the visitor may open, and those that have access to the visitor's data.
    OwnApps,
    EndAppAccess,
    AllApps,
    NewApp,
    CreateApp,
    Search,
    /// Action on the accounts that are selected in a list.
    Selection,
    /// Names that begin with a text, for the script's suggestions.
    Suggestions,
    Appearance,
    New,
    Create,
    Import,
    Deleted,
    Restore,
    Changes,
    Revert,
    Cluster(WebConsoleClusterPage),
    /// Page or form of the account or group that the URL path names.
    Object(WebConsoleObjectRoute),
}

/// Pages and forms that the web console has for one account or group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WebConsoleObjectRoute {
    Show,
    Change,
    ChangeMembers,
    /// Adds an account to a group, or removes it from one.
    ChangeGroups,
    SetPassword,
    CreatePasswordLink,
    ResetFactors,
    Tokens,
    ChangeTokens,
    Delete,
    History,
    ChangeClientSecrets,
    ChangeAppGroups,
    AllowRedirectUri,
}

/// Routes of the web console. Browsers read pages by `GET`, and send forms by `POST`.
pub(super) const ROUTES: HttpRouteTable<WebConsoleRoute> = HttpRouteTable(&[
    ("", &[("GET", WebConsoleRoute::OwnAccount)]),
    ("style.css", &[("GET", WebConsoleRoute::Style)]),
    ("script.js", &[("GET", WebConsoleRoute::Script)]),
    (
        "login",
        &[
            ("GET", WebConsoleRoute::LogIn),
            ("POST", WebConsoleRoute::LogIn),
        ],
    ),
    ("logout", &[("POST", WebConsoleRoute::LogOut)]),
    (
        "forgotten",
        &[
            ("GET", WebConsoleRoute::Forgotten),
            ("POST", WebConsoleRoute::Forgotten),
        ],
    ),
    ("new-password", PASSWORD_LINK),
    ("new-password/{code}", PASSWORD_LINK),
    ("welcome", PASSWORD_LINK),
    ("welcome/{code}", PASSWORD_LINK),
    (
        "password",
        &[
            ("GET", WebConsoleRoute::OwnPassword),
            ("POST", WebConsoleRoute::ChangeOwnPassword),
        ],
    ),
    (
        "sessions",
        &[
            ("GET", WebConsoleRoute::Sessions),
            ("POST", WebConsoleRoute::EndSessions),
        ],
    ),
    (
        "apps",
        &[
            ("GET", WebConsoleRoute::OwnApps),
            ("POST", WebConsoleRoute::EndAppAccess),
        ],
    ),
    (
        "factors",
        &[("GET", WebConsoleRoute::Factors(SecondFactorRoute::Overview))],
    ),
    ("factors/totp", &[("GET", ADD_TOTP), ("POST", ADD_TOTP)]),
    (
        "factors/passkey",
        &[("GET", ADD_PASSKEY), ("POST", ADD_PASSKEY)],
    ),
    (
        "factors/remove",
        &[("POST", WebConsoleRoute::Factors(SecondFactorRoute::Remove))],
    ),
    (
        "factors/recovery-codes",
        &[(
            "POST",
            WebConsoleRoute::Factors(SecondFactorRoute::RenewRecoveryCodes),
        )],
    ),
    (
        "factors/forget-device",
        &[(
            "POST",
            WebConsoleRoute::Factors(SecondFactorRoute::ForgetDevice),
        )],
    ),
    ("apps/all", &[("GET", WebConsoleRoute::AllApps)]),
    (
        "apps/new",
        &[
            ("GET", WebConsoleRoute::NewApp),
            ("POST", WebConsoleRoute::CreateApp),
        ],
    ),
    ("apps/{id}", OBJECT),
    (
        "apps/{id}/secrets",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::ChangeClientSecrets),
        )],
    ),
    (
        "apps/{id}/groups",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::ChangeAppGroups),
        )],
    ),
    (
        "apps/{id}/redirect-uris",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::AllowRedirectUri),
        )],
    ),
    ("apps/{id}/delete", DELETE),
    ("accounts", &[("GET", WebConsoleRoute::Search)]),
    ("accounts/new", NEW),
    (
        "accounts/selection",
        &[("POST", WebConsoleRoute::Selection)],
    ),
    (
        "accounts/{id}/groups",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::ChangeGroups),
        )],
    ),
    ("accounts/{id}", OBJECT),
    (
        "accounts/{id}/password",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::SetPassword),
        )],
    ),
    (
        "accounts/{id}/password-link",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::CreatePasswordLink),
        )],
    ),
    (
        "accounts/{id}/tokens",
        &[
            (
                "GET",
                WebConsoleRoute::Object(WebConsoleObjectRoute::Tokens),
            ),
            (
                "POST",
                WebConsoleRoute::Object(WebConsoleObjectRoute::ChangeTokens),
            ),
        ],
    ),
    (
        "accounts/{id}/factors",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::ResetFactors),
        )],
    ),
    ("accounts/{id}/delete", DELETE),
    ("accounts/{id}/history", HISTORY),
    ("groups", &[("GET", WebConsoleRoute::Search)]),
    ("groups/new", NEW),
    ("groups/{id}", OBJECT),
    (
        "groups/{id}/members",
        &[(
            "POST",
            WebConsoleRoute::Object(WebConsoleObjectRoute::ChangeMembers),
        )],
    ),
    ("groups/{id}/delete", DELETE),
    ("groups/{id}/history", HISTORY),
    (
        "import",
        &[
            ("GET", WebConsoleRoute::Import),
            ("POST", WebConsoleRoute::Import),
        ],
    ),
    ("suggestions", &[("GET", WebConsoleRoute::Suggestions)]),
    (
        "appearance",
        &[
            ("GET", WebConsoleRoute::Appearance),
            ("POST", WebConsoleRoute::Appearance),
        ],
    ),
    ("deleted", &[("GET", WebConsoleRoute::Deleted)]),
    ("restore", &[("POST", WebConsoleRoute::Restore)]),
    ("changes", &[("GET", WebConsoleRoute::Changes)]),
    ("revert", &[("POST", WebConsoleRoute::Revert)]),
    (
        "cluster",
        &[(
            "GET",
            WebConsoleRoute::Cluster(WebConsoleClusterPage::Overview),
        )],
    ),
    (
        "elections",
        &[(
            "GET",
            WebConsoleRoute::Cluster(WebConsoleClusterPage::Elections),
        )],
    ),
    (
        "invite",
        &[
            (
                "GET",
                WebConsoleRoute::Cluster(WebConsoleClusterPage::Invite),
            ),
            (
                "POST",
                WebConsoleRoute::Cluster(WebConsoleClusterPage::Invite),
            ),
        ],
    ),
    (
        "servers/{name}",
        &[(
            "GET",
            WebConsoleRoute::Cluster(WebConsoleClusterPage::Server),
        )],
    ),
    (
        "servers/{name}/lead",
        &[
            (
                "GET",
                WebConsoleRoute::Cluster(WebConsoleClusterPage::Change(
                    WebConsoleClusterAction::Lead,
                )),
            ),
            (
                "POST",
                WebConsoleRoute::Cluster(WebConsoleClusterPage::Change(
                    WebConsoleClusterAction::Lead,
                )),
            ),
        ],
    ),
    (
        "servers/{name}/remove",
        &[
            (
                "GET",
                WebConsoleRoute::Cluster(WebConsoleClusterPage::Change(
                    WebConsoleClusterAction::Remove,
                )),
            ),
            (
                "POST",
                WebConsoleRoute::Cluster(WebConsoleClusterPage::Change(
                    WebConsoleClusterAction::Remove,
                )),
            ),
        ],
    ),
]);

const PASSWORD_LINK: HttpHandlersByMethod<WebConsoleRoute> = &[
    ("GET", WebConsoleRoute::PasswordLink),
    ("POST", WebConsoleRoute::PasswordLink),
];
const NEW: HttpHandlersByMethod<WebConsoleRoute> = &[
    ("GET", WebConsoleRoute::New),
    ("POST", WebConsoleRoute::Create),
];
const OBJECT: HttpHandlersByMethod<WebConsoleRoute> = &[
    ("GET", WebConsoleRoute::Object(WebConsoleObjectRoute::Show)),
    (
        "POST",
        WebConsoleRoute::Object(WebConsoleObjectRoute::Change),
    ),
];
const ADD_TOTP: WebConsoleRoute = WebConsoleRoute::Factors(SecondFactorRoute::AddTotp);
const ADD_PASSKEY: WebConsoleRoute = WebConsoleRoute::Factors(SecondFactorRoute::AddPasskey);
const DELETE: HttpHandlersByMethod<WebConsoleRoute> = &[(
    "POST",
    WebConsoleRoute::Object(WebConsoleObjectRoute::Delete),
)];
const HISTORY: HttpHandlersByMethod<WebConsoleRoute> = &[(
    "GET",
    WebConsoleRoute::Object(WebConsoleObjectRoute::History),
)];

/// Finds the route of a URL path, given without `/console/`. Also returns the id, name or code that
/// the path contains.
pub(super) fn find(is_form: bool, path: &str) -> Option<(WebConsoleRoute, &str)> {
    let method = if is_form { "POST" } else { "GET" };
    let steps: Vec<_> = path.split('/').collect();
    ROUTES.find(method, &steps).ok()
}

#[cfg(test)]
mod tests {
    use quorid_frontend::links::{NEW_PASSWORD, WELCOME};

    use super::*;

    #[test]
    fn links_for_a_new_password_are_told_from_pages_by_a_whole_step() {
        for (path, expected) in [
            (NEW_PASSWORD, true),
            ("new-password/quorid_1", true),
            (WELCOME, true),
            ("welcome/quorid_1", true),
            ("new-passwords", false),
            ("accounts/welcome", false),
            ("", false),
        ] {
            let route = find(false, path).map(|(route, _)| route);
            assert_eq!(
                route == Some(WebConsoleRoute::PasswordLink),
                expected,
                "{path}"
            );
        }
    }
}

//! URL paths of the web console, and the page or form for each path.

use quorid_frontend::route_table::{HttpHandlersByMethod, HttpRouteTable};

use super::{
    apps::Kind,
    deliveries::DeliveryRoute,
    factors::SecondFactorRoute,
    members::{WebConsoleClusterAction, WebConsoleClusterPage},
    providers::ProviderRoute,
};

/// Page or form that answers requests to a URL path of the web console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    Style,
    Script,
    LogIn,
    LogOut,
    /// Form with which a visitor who forgot the password requests a link by mail.
    Forgotten,
    /// Form for a new password, which a password link opens.
    PasswordLink,
    /// Start page, which is one of the next two or the visitor's apps.
    Home,
    Overview,
    Profile,
    EditProfile,
    ChangeProfile,
    Roles,
    ChangeRoles,
    Requirements,
    ChangeRequirements,
    OwnPassword,
    ChangeOwnPassword,
    Sessions,
    EndSessions,
    Factors(SecondFactorRoute),
    /// Apps that the visitor may open, and those that have access to the visitor's data.
    OwnApps,
    EndAppAccess,
    AllApps,
    AppIcon,
    NewApp(Kind),
    CreateApp(Kind),
    Search,
    /// Action on the accounts that are selected in a list.
    Selection,
    /// Names that begin with a text, for the script's suggestions.
    Suggestions,
    Appearance,
    Mail,
    New,
    Create,
    Import,
    /// Invitations of accounts by mail.
    Invitations,
    Deliveries(DeliveryRoute),
    /// Groups that the visitor may join for a while.
    Access,
    Providers(ProviderRoute),
    /// The links of the visitor to providers.
    OwnLinks,
    Deleted,
    Restore,
    Changes,
    Revert,
    Cluster(WebConsoleClusterPage),
    /// Page or form of the account or group that the URL path names.
    Object(ObjectRoute),
}

/// Pages and forms that the web console has for one account or group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ObjectRoute {
    Show,
    Edit,
    Change,
    /// Page with the forms for a password link and for a new password.
    Password,
    /// Question before the second factors are reset.
    AskReset,
    EndSessions,
    ChangeMembers,
    /// Adds an account to a group, or removes it from one.
    ChangeGroups,
    SetPassword,
    CreatePasswordLink,
    /// Invites an account by mail, or cancels its invitation.
    Invite,
    ResetFactors,
    /// Removes a link to a provider.
    Unlink,
    Tokens,
    ChangeTokens,
    Delete,
    History,
    ChangeClientSecrets,
    ChangeAppGroups,
    AllowRedirectUri,
    /// Changes the groups that grant a scope or a role.
    ChangeGrants,
    PreviewClaims,
}

/// Routes of the web console. Browsers read pages by `GET`, and send forms by `POST`.
pub(super) const ROUTES: HttpRouteTable<Route> = HttpRouteTable(&[
    ("", &[("GET", Route::Home)]),
    (
        "account",
        &[("GET", Route::Profile), ("POST", Route::ChangeProfile)],
    ),
    ("account/edit", &[("GET", Route::EditProfile)]),
    (
        "roles",
        &[("GET", Route::Roles), ("POST", Route::ChangeRoles)],
    ),
    (
        "rules",
        &[
            ("GET", Route::Requirements),
            ("POST", Route::ChangeRequirements),
        ],
    ),
    ("style.css", &[("GET", Route::Style)]),
    ("script.js", &[("GET", Route::Script)]),
    ("login", &[("GET", Route::LogIn), ("POST", Route::LogIn)]),
    ("logout", &[("POST", Route::LogOut)]),
    (
        "forgotten",
        &[("GET", Route::Forgotten), ("POST", Route::Forgotten)],
    ),
    ("new-password", PASSWORD_LINK),
    ("new-password/{code}", PASSWORD_LINK),
    ("welcome", PASSWORD_LINK),
    ("welcome/{code}", PASSWORD_LINK),
    (
        "password",
        &[
            ("GET", Route::OwnPassword),
            ("POST", Route::ChangeOwnPassword),
        ],
    ),
    (
        "sessions",
        &[("GET", Route::Sessions), ("POST", Route::EndSessions)],
    ),
    (
        "apps",
        &[("GET", Route::OwnApps), ("POST", Route::EndAppAccess)],
    ),
    (
        "factors",
        &[("GET", Route::Factors(SecondFactorRoute::Overview))],
    ),
    ("factors/totp", &[("GET", ADD_TOTP), ("POST", ADD_TOTP)]),
    (
        "factors/passkey",
        &[("GET", ADD_PASSKEY), ("POST", ADD_PASSKEY)],
    ),
    (
        "factors/remove",
        &[("POST", Route::Factors(SecondFactorRoute::Remove))],
    ),
    (
        "factors/recovery-codes",
        &[(
            "POST",
            Route::Factors(SecondFactorRoute::RenewRecoveryCodes),
        )],
    ),
    (
        "factors/forget-device",
        &[("POST", Route::Factors(SecondFactorRoute::ForgetDevice))],
    ),
    ("apps/all", &[("GET", Route::AllApps)]),
    (
        "apps/new",
        &[
            ("GET", Route::NewApp(Kind::App)),
            ("POST", Route::CreateApp(Kind::App)),
        ],
    ),
    (
        "apps/new-api",
        &[
            ("GET", Route::NewApp(Kind::Api)),
            ("POST", Route::CreateApp(Kind::Api)),
        ],
    ),
    (
        "apps/new-machine",
        &[
            ("GET", Route::NewApp(Kind::Machine)),
            ("POST", Route::CreateApp(Kind::Machine)),
        ],
    ),
    ("apps/{id}", OBJECT),
    (
        "apps/{id}/secrets",
        &[("POST", Route::Object(ObjectRoute::ChangeClientSecrets))],
    ),
    (
        "apps/{id}/groups",
        &[("POST", Route::Object(ObjectRoute::ChangeAppGroups))],
    ),
    (
        "apps/{id}/redirect-uris",
        &[("POST", Route::Object(ObjectRoute::AllowRedirectUri))],
    ),
    (
        "apps/{id}/grants",
        &[("POST", Route::Object(ObjectRoute::ChangeGrants))],
    ),
    (
        "apps/{id}/preview",
        &[("POST", Route::Object(ObjectRoute::PreviewClaims))],
    ),
    (
        "apps/{id}/icon",
        &[("GET", Route::AppIcon), ("POST", Route::AppIcon)],
    ),
    ("apps/{id}/delete", DELETE),
    ("accounts", &[("GET", Route::Search)]),
    ("accounts/new", NEW),
    ("accounts/selection", &[("POST", Route::Selection)]),
    (
        "accounts/{id}/groups",
        &[("POST", Route::Object(ObjectRoute::ChangeGroups))],
    ),
    ("accounts/{id}", OBJECT),
    (
        "accounts/{id}/password",
        &[
            ("GET", Route::Object(ObjectRoute::Password)),
            ("POST", Route::Object(ObjectRoute::SetPassword)),
        ],
    ),
    (
        "accounts/{id}/password-link",
        &[("POST", Route::Object(ObjectRoute::CreatePasswordLink))],
    ),
    (
        "accounts/{id}/tokens",
        &[
            ("GET", Route::Object(ObjectRoute::Tokens)),
            ("POST", Route::Object(ObjectRoute::ChangeTokens)),
        ],
    ),
    (
        "accounts/{id}/factors",
        &[
            ("GET", Route::Object(ObjectRoute::AskReset)),
            ("POST", Route::Object(ObjectRoute::ResetFactors)),
        ],
    ),
    (
        "accounts/{id}/invitation",
        &[("POST", Route::Object(ObjectRoute::Invite))],
    ),
    (
        "accounts/{id}/links",
        &[("POST", Route::Object(ObjectRoute::Unlink))],
    ),
    ("accounts/{id}/delete", DELETE),
    ("accounts/{id}/history", HISTORY),
    ("accounts/{id}/edit", EDIT),
    (
        "accounts/{id}/sessions",
        &[("POST", Route::Object(ObjectRoute::EndSessions))],
    ),
    ("groups", &[("GET", Route::Search)]),
    ("groups/new", NEW),
    ("groups/{id}", OBJECT),
    (
        "groups/{id}/members",
        &[("POST", Route::Object(ObjectRoute::ChangeMembers))],
    ),
    ("groups/{id}/delete", DELETE),
    ("groups/{id}/history", HISTORY),
    ("groups/{id}/edit", EDIT),
    ("import", &[("GET", Route::Import), ("POST", Route::Import)]),
    (
        "invitations",
        &[("GET", Route::Invitations), ("POST", Route::Invitations)],
    ),
    (
        "deliveries",
        &[("GET", Route::Deliveries(DeliveryRoute::List))],
    ),
    (
        "deliveries/new",
        &[("GET", NEW_RECEIVER), ("POST", NEW_RECEIVER)],
    ),
    (
        "deliveries/{id}",
        &[("GET", RECEIVERS), ("POST", RECEIVERS)],
    ),
    (
        "deliveries/{id}/secret",
        &[("GET", RECEIVER_SECRET), ("POST", RECEIVER_SECRET)],
    ),
    (
        "deliveries/{id}/plan",
        &[("GET", Route::Deliveries(DeliveryRoute::Plan))],
    ),
    ("access", &[("GET", Route::Access), ("POST", Route::Access)]),
    (
        "providers",
        &[("GET", Route::Providers(ProviderRoute::List))],
    ),
    ("providers/{name}", &[("GET", PROVIDER), ("POST", PROVIDER)]),
    (
        "new-provider",
        &[("GET", NEW_PROVIDER), ("POST", NEW_PROVIDER)],
    ),
    (
        "links",
        &[("GET", Route::OwnLinks), ("POST", Route::OwnLinks)],
    ),
    ("suggestions", &[("GET", Route::Suggestions)]),
    (
        "appearance",
        &[("GET", Route::Appearance), ("POST", Route::Appearance)],
    ),
    ("mail", &[("GET", Route::Mail), ("POST", Route::Mail)]),
    ("deleted", &[("GET", Route::Deleted)]),
    ("restore", &[("POST", Route::Restore)]),
    ("changes", &[("GET", Route::Changes)]),
    ("revert", &[("POST", Route::Revert)]),
    (
        "cluster",
        &[("GET", Route::Cluster(WebConsoleClusterPage::Overview))],
    ),
    (
        "elections",
        &[("GET", Route::Cluster(WebConsoleClusterPage::Elections))],
    ),
    (
        "invite",
        &[
            ("GET", Route::Cluster(WebConsoleClusterPage::Invite)),
            ("POST", Route::Cluster(WebConsoleClusterPage::Invite)),
        ],
    ),
    (
        "servers/{name}",
        &[("GET", Route::Cluster(WebConsoleClusterPage::Server))],
    ),
    (
        "servers/{name}/lead",
        &[
            (
                "GET",
                Route::Cluster(WebConsoleClusterPage::Change(WebConsoleClusterAction::Lead)),
            ),
            (
                "POST",
                Route::Cluster(WebConsoleClusterPage::Change(WebConsoleClusterAction::Lead)),
            ),
        ],
    ),
    (
        "servers/{name}/remove",
        &[
            (
                "GET",
                Route::Cluster(WebConsoleClusterPage::Change(
                    WebConsoleClusterAction::Remove,
                )),
            ),
            (
                "POST",
                Route::Cluster(WebConsoleClusterPage::Change(
                    WebConsoleClusterAction::Remove,
                )),
            ),
        ],
    ),
]);

const PASSWORD_LINK: HttpHandlersByMethod<Route> =
    &[("GET", Route::PasswordLink), ("POST", Route::PasswordLink)];
const NEW: HttpHandlersByMethod<Route> = &[("GET", Route::New), ("POST", Route::Create)];
const OBJECT: HttpHandlersByMethod<Route> = &[
    ("GET", Route::Object(ObjectRoute::Show)),
    ("POST", Route::Object(ObjectRoute::Change)),
];
const NEW_RECEIVER: Route = Route::Deliveries(DeliveryRoute::New);
const RECEIVERS: Route = Route::Deliveries(DeliveryRoute::App);
const RECEIVER_SECRET: Route = Route::Deliveries(DeliveryRoute::Secret);
const PROVIDER: Route = Route::Providers(ProviderRoute::One);
const NEW_PROVIDER: Route = Route::Providers(ProviderRoute::New);
const ADD_TOTP: Route = Route::Factors(SecondFactorRoute::AddTotp);
const ADD_PASSKEY: Route = Route::Factors(SecondFactorRoute::AddPasskey);
const DELETE: HttpHandlersByMethod<Route> = &[("POST", Route::Object(ObjectRoute::Delete))];
const EDIT: HttpHandlersByMethod<Route> = &[("GET", Route::Object(ObjectRoute::Edit))];
const HISTORY: HttpHandlersByMethod<Route> = &[("GET", Route::Object(ObjectRoute::History))];

/// Finds the route of a URL path, given without `/console/`. Also returns the id, name or code that
/// the path contains.
pub(super) fn find(is_form: bool, path: &str) -> Option<(Route, &str)> {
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
            assert_eq!(route == Some(Route::PasswordLink), expected, "{path}");
        }
    }
}

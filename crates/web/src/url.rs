//! The URL paths to which links, forms and redirects lead. A reverse proxy's prefix is no part of them.

use std::fmt::{self, Display};

use quorid_directory::{ObjectId, ObjectKind};
use quorid_frontend::links::{NEW_PASSWORD, WELCOME};
use quorid_oidc::{DEVICE_PAGE_PATH, LOGOUT_PATH};

/// Path of the web console. All its pages are below it.
pub(crate) const CONSOLE: &str = "/console";

/// Path of a page, a form or a file.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Url<'a> {
    /// Start page of the console, which depends on the visitor's role.
    Console,
    /// The page *My account*.
    Profile,
    EditProfile,
    Roles,
    /// The page *Login rules*.
    Requirements,
    Style,
    Script,
    ConsoleLogin,
    ConsoleLogout,
    Forgotten,
    /// Form that a link for a new password opens.
    NewPassword,
    Welcome,
    OwnPassword,
    Sessions,
    Factors,
    AddTotp,
    AddPasskey,
    RemoveFactor,
    RecoveryCodes,
    ForgetDevice,
    OwnApps,
    AllApps,
    NewApp,
    NewApi,
    NewMachine,
    Accounts,
    NewAccount,
    /// Action on the accounts that are selected in a list.
    Selection,
    /// Invitations of accounts by mail.
    Invitations,
    Deliveries,
    NewReceiver,
    /// The receivers of an app.
    Receivers(ObjectId),
    ReceiverSecret(ObjectId),
    ReceiverPlan(ObjectId),
    /// The page *Temporary access*.
    Access,
    Providers,
    NewProvider,
    Provider(&'a str),
    /// The page *Linked accounts*.
    OwnLinks,
    /// Form that removes a link of an account.
    LinksOf(ObjectId),
    Groups,
    NewGroup,
    Import,
    Appearance,
    Mail,
    Deleted,
    Restore,
    Changes,
    Revert,
    Cluster,
    Elections,
    Invite,
    /// Login page for apps and devices.
    Login,
    /// Begins a login at the provider with this name.
    ProviderLogin(&'a str),
    Logo,
    /// Image on the tile of the app that the query names.
    Icon,
    Color,
    /// Continues an authorization request after the login.
    Resume,
    Consent,
    /// Logout that an app begins.
    Logout,
    /// Page on which a person allows the login of a device.
    Device,
    Object(Object),
    History(Object),
    /// Form with the attributes of an account or a group.
    Edit(Object),
    /// Form that ends all sessions of an account.
    SessionsOf(ObjectId),
    Delete(Object),
    /// Form for the groups that contain an account, or that open an app.
    GroupsOf(Object),
    SetPassword(ObjectId),
    /// Form that creates a link for a new password.
    PasswordLink(ObjectId),
    /// Form that invites an account by mail, or cancels its invitation.
    Invitation(ObjectId),
    ResetFactors(ObjectId),
    Tokens(ObjectId),
    Members(ObjectId),
    Secrets(ObjectId),
    RedirectUris(ObjectId),
    /// Form for the icon of an app.
    SetIcon(ObjectId),
    /// Form for the groups that grant the scopes of an API or the roles of an app.
    Grants(ObjectId),
    /// Form that shows the claims that somebody would get.
    Preview(ObjectId),
    Server(&'a str),
    LeadServer(&'a str),
    RemoveServer(&'a str),
}

/// Object that has pages in the console. An app also has those of its service account.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Object {
    Account(ObjectId),
    Group(ObjectId),
    App(ObjectId),
}

impl Url<'_> {
    /// Appends a query that is already encoded.
    pub(crate) fn with_query(self, query: impl Display) -> String {
        format!("{self}?{query}")
    }

    /// Appends the keyword by which the page reports a successful action.
    pub(crate) fn done(self, keyword: &str) -> String {
        format!("{self}?done={keyword}")
    }

    /// Returns the whole URL at the server with this `host:port`.
    pub(crate) fn at(self, address: &str) -> String {
        format!("https://{address}{self}")
    }
}

impl Display for Url<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Console => f.write_str(CONSOLE),
            Self::Profile => write!(f, "{CONSOLE}/account"),
            Self::EditProfile => write!(f, "{CONSOLE}/account/edit"),
            Self::Roles => write!(f, "{CONSOLE}/roles"),
            Self::Requirements => write!(f, "{CONSOLE}/rules"),
            Self::Style => write!(f, "{CONSOLE}/style.css"),
            Self::Script => write!(f, "{CONSOLE}/script.js"),
            Self::ConsoleLogin => write!(f, "{CONSOLE}/login"),
            Self::ConsoleLogout => write!(f, "{CONSOLE}/logout"),
            Self::Forgotten => write!(f, "{CONSOLE}/forgotten"),
            Self::NewPassword => write!(f, "{CONSOLE}/{NEW_PASSWORD}"),
            Self::Welcome => write!(f, "{CONSOLE}/{WELCOME}"),
            Self::OwnPassword => write!(f, "{CONSOLE}/password"),
            Self::Sessions => write!(f, "{CONSOLE}/sessions"),
            Self::Factors => write!(f, "{CONSOLE}/factors"),
            Self::AddTotp => write!(f, "{CONSOLE}/factors/totp"),
            Self::AddPasskey => write!(f, "{CONSOLE}/factors/passkey"),
            Self::RemoveFactor => write!(f, "{CONSOLE}/factors/remove"),
            Self::RecoveryCodes => write!(f, "{CONSOLE}/factors/recovery-codes"),
            Self::ForgetDevice => write!(f, "{CONSOLE}/factors/forget-device"),
            Self::OwnApps => write!(f, "{CONSOLE}/apps"),
            Self::AllApps => write!(f, "{CONSOLE}/apps/all"),
            Self::NewApp => write!(f, "{CONSOLE}/apps/new"),
            Self::NewApi => write!(f, "{CONSOLE}/apps/new-api"),
            Self::NewMachine => write!(f, "{CONSOLE}/apps/new-machine"),
            Self::Accounts => write!(f, "{CONSOLE}/accounts"),
            Self::NewAccount => write!(f, "{CONSOLE}/accounts/new"),
            Self::Selection => write!(f, "{CONSOLE}/accounts/selection"),
            Self::Groups => write!(f, "{CONSOLE}/groups"),
            Self::NewGroup => write!(f, "{CONSOLE}/groups/new"),
            Self::Import => write!(f, "{CONSOLE}/import"),
            Self::Appearance => write!(f, "{CONSOLE}/appearance"),
            Self::Mail => write!(f, "{CONSOLE}/mail"),
            Self::Deleted => write!(f, "{CONSOLE}/deleted"),
            Self::Restore => write!(f, "{CONSOLE}/restore"),
            Self::Changes => write!(f, "{CONSOLE}/changes"),
            Self::Revert => write!(f, "{CONSOLE}/revert"),
            Self::Cluster => write!(f, "{CONSOLE}/cluster"),
            Self::Elections => write!(f, "{CONSOLE}/elections"),
            Self::Invite => write!(f, "{CONSOLE}/invite"),
            Self::Login => write!(f, "/login"),
            Self::Logo => write!(f, "/login/logo"),
            Self::Icon => write!(f, "/login/icon"),
            Self::Color => write!(f, "/login/color.css"),
            Self::Resume => write!(f, "/oauth2/resume"),
            Self::Consent => write!(f, "/oauth2/consent"),
            Self::Logout => f.write_str(LOGOUT_PATH),
            Self::Device => f.write_str(DEVICE_PAGE_PATH),
            Self::Object(object) => write!(f, "{object}"),
            Self::History(object) => write!(f, "{object}/history"),
            Self::Edit(object) => write!(f, "{object}/edit"),
            Self::SessionsOf(id) => write!(f, "{CONSOLE}/accounts/{id}/sessions"),
            Self::Delete(object) => write!(f, "{object}/delete"),
            Self::GroupsOf(object) => write!(f, "{object}/groups"),
            Self::SetPassword(id) => write!(f, "{CONSOLE}/accounts/{id}/password"),
            Self::PasswordLink(id) => write!(f, "{CONSOLE}/accounts/{id}/password-link"),
            Self::Invitations => write!(f, "{CONSOLE}/invitations"),
            Self::Deliveries => write!(f, "{CONSOLE}/deliveries"),
            Self::NewReceiver => write!(f, "{CONSOLE}/deliveries/new"),
            Self::Receivers(id) => write!(f, "{CONSOLE}/deliveries/{id}"),
            Self::ReceiverSecret(id) => write!(f, "{CONSOLE}/deliveries/{id}/secret"),
            Self::ReceiverPlan(id) => write!(f, "{CONSOLE}/deliveries/{id}/plan"),
            Self::Access => write!(f, "{CONSOLE}/access"),
            Self::Providers => write!(f, "{CONSOLE}/providers"),
            Self::NewProvider => write!(f, "{CONSOLE}/new-provider"),
            Self::Provider(name) => write!(f, "{CONSOLE}/providers/{name}"),
            Self::OwnLinks => write!(f, "{CONSOLE}/links"),
            Self::LinksOf(id) => write!(f, "{CONSOLE}/accounts/{id}/links"),
            Self::ProviderLogin(name) => write!(f, "/login/provider/{name}"),
            Self::Invitation(id) => write!(f, "{CONSOLE}/accounts/{id}/invitation"),
            Self::ResetFactors(id) => write!(f, "{CONSOLE}/accounts/{id}/factors"),
            Self::Tokens(id) => write!(f, "{CONSOLE}/accounts/{id}/tokens"),
            Self::Members(id) => write!(f, "{CONSOLE}/groups/{id}/members"),
            Self::Secrets(id) => write!(f, "{CONSOLE}/apps/{id}/secrets"),
            Self::RedirectUris(id) => write!(f, "{CONSOLE}/apps/{id}/redirect-uris"),
            Self::SetIcon(id) => write!(f, "{CONSOLE}/apps/{id}/icon"),
            Self::Grants(id) => write!(f, "{CONSOLE}/apps/{id}/grants"),
            Self::Preview(id) => write!(f, "{CONSOLE}/apps/{id}/preview"),
            Self::Server(name) => write!(f, "{CONSOLE}/servers/{name}"),
            Self::LeadServer(name) => write!(f, "{CONSOLE}/servers/{name}/lead"),
            Self::RemoveServer(name) => write!(f, "{CONSOLE}/servers/{name}/remove"),
        }
    }
}

impl From<Url<'_>> for String {
    fn from(url: Url<'_>) -> Self {
        url.to_string()
    }
}

impl Object {
    pub(crate) fn of(kind: ObjectKind, id: ObjectId) -> Self {
        match kind {
            ObjectKind::Person | ObjectKind::Service => Self::Account(id),
            ObjectKind::Group => Self::Group(id),
        }
    }
}

impl Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account(id) => write!(f, "{CONSOLE}/accounts/{id}"),
            Self::Group(id) => write!(f, "{CONSOLE}/groups/{id}"),
            Self::App(id) => write!(f, "{CONSOLE}/apps/{id}"),
        }
    }
}

/// Returns a path without its leading `/console/`.
pub(crate) fn below_console(path: &str) -> &str {
    path.trim_start_matches(&format!("{CONSOLE}/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares with the patterns of the routes, because `accounts/{id}` would also match a misspelled `accounts/new`.
    #[test]
    fn every_url_has_a_route() {
        let routes: Vec<_> = crate::routes().map(|(_, path)| path).collect();
        let (id, name) = (ObjectId::from_bytes([1; 16]), "{name}");
        let (account, group, app) = (Object::Account(id), Object::Group(id), Object::App(id));
        for url in [
            Url::Console,
            Url::Profile,
            Url::EditProfile,
            Url::Roles,
            Url::Requirements,
            Url::Style,
            Url::Script,
            Url::ConsoleLogin,
            Url::ConsoleLogout,
            Url::Forgotten,
            Url::NewPassword,
            Url::Welcome,
            Url::OwnPassword,
            Url::Sessions,
            Url::Factors,
            Url::AddTotp,
            Url::AddPasskey,
            Url::RemoveFactor,
            Url::RecoveryCodes,
            Url::ForgetDevice,
            Url::OwnApps,
            Url::AllApps,
            Url::NewApp,
            Url::NewApi,
            Url::NewMachine,
            Url::Accounts,
            Url::NewAccount,
            Url::Selection,
            Url::Groups,
            Url::NewGroup,
            Url::Import,
            Url::Appearance,
            Url::Deliveries,
            Url::NewReceiver,
            Url::Receivers(id),
            Url::ReceiverSecret(id),
            Url::ReceiverPlan(id),
            Url::Access,
            Url::Providers,
            Url::NewProvider,
            Url::Provider(name),
            Url::OwnLinks,
            Url::LinksOf(id),
            Url::ProviderLogin(name),
            Url::Mail,
            Url::Deleted,
            Url::Restore,
            Url::Changes,
            Url::Revert,
            Url::Cluster,
            Url::Elections,
            Url::Invite,
            Url::Login,
            Url::Logo,
            Url::Icon,
            Url::Color,
            Url::Resume,
            Url::Consent,
            Url::Logout,
            Url::Device,
            Url::Object(account),
            Url::Object(group),
            Url::Object(app),
            Url::History(account),
            Url::History(group),
            Url::Edit(account),
            Url::Edit(group),
            Url::SessionsOf(id),
            Url::Delete(account),
            Url::Delete(group),
            Url::Delete(app),
            Url::GroupsOf(account),
            Url::GroupsOf(app),
            Url::SetPassword(id),
            Url::PasswordLink(id),
            Url::Invitations,
            Url::Invitation(id),
            Url::ResetFactors(id),
            Url::Tokens(id),
            Url::Members(id),
            Url::Secrets(id),
            Url::RedirectUris(id),
            Url::SetIcon(id),
            Url::Grants(id),
            Url::Preview(id),
            Url::Server(name),
            Url::LeadServer(name),
            Url::RemoveServer(name),
        ] {
            let pattern = url.to_string().replace(&id.to_string(), "{id}");
            assert!(routes.contains(&pattern), "{url:?}: {pattern}");
        }
    }
}

//! The URL paths to which links, forms and redirects lead. A reverse proxy's prefix is not part of
//! them.

use std::fmt::{self, Display};

use quorid_directory::ObjectId;
use quorid_oidc::{DEVICE_PAGE_PATH, LOGOUT_PATH};

/// Path of the web console. All its pages are below it.
pub(crate) const CONSOLE: &str = "/console";

/// Declares [`Url`], and [`Path`] for the part of it that is below [`CONSOLE`].
macro_rules! urls {
    (
        console { $($(#[$meta:meta])* $name:ident $(($field:ident: $type:ty))? = $path:literal,)* }
        others { $($(#[$other_meta:meta])* $other:ident $(($other_field:ident: $other_type:ty))? = $other_path:literal,)* }
    ) => {
        /// Path of a page, a form or a file.
        #[derive(Debug, Clone, Copy)]
        pub(crate) enum Url<'a> {
            $($(#[$meta])* $name $(($type))?,)*
            $($(#[$other_meta])* $other $(($other_type))?,)*
        }

        /// A [`Url`] of the console without its id or name. The route table constructs every
        /// variant, so the compiler reports a path without a route as dead code.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Path {
            $($name,)*
        }

        impl Path {
            /// The path without `/console/`, such as `accounts/{id}`.
            pub(crate) const fn pattern(self) -> &'static str {
                match self {
                    $(Self::$name => $path,)*
                }
            }
        }

        impl Display for Url<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$name $(($field))? => {
                        f.write_str(CONSOLE)?;
                        if Path::$name != Path::Console {
                            f.write_str("/")?;
                        }
                        write!(f, $path)
                    })*
                    $(Self::$other $(($other_field))? => write!(f, $other_path),)*
                }
            }
        }
    };
}

urls! {
    console {
        /// Start page of the console, which depends on the visitor's role.
        Console = "",
        /// The page *My account*.
        Profile = "account",
        EditProfile = "account/edit",
        /// Results of the search in the top bar.
        Search = "search",
        Roles = "roles",
        /// The page *Authentication policies*.
        Requirements = "rules",
        Style = "style.css",
        Script = "script.js",
        ConsoleLogin = "login",
        ConsoleLogout = "logout",
        /// The page *Can't log in?*, and its form for a reset email.
        Forgotten = "forgotten",
        /// Form that a password reset link opens.
        NewPassword = "new-password",
        Welcome = "welcome",
        OwnPassword = "password",
        /// The page *Requests and reviews*.
        Requests = "requests",
        /// The members of a group, for its owners.
        Review(id: ObjectId) = "requests/{id}",
        Sessions = "sessions",
        Factors = "factors",
        AddTotp = "factors/totp",
        AddPasskey = "factors/passkey",
        RemoveFactor = "factors/remove",
        RecoveryCodes = "factors/recovery-codes",
        ForgetDevice = "factors/forget-device",
        OwnApps = "apps",
        AllApps = "apps/all",
        NewApp = "apps/new",
        NewApi = "apps/new-api",
        NewMachine = "apps/new-machine",
        /// The page *Users*.
        Accounts = "accounts",
        NewAccount = "accounts/new",
        /// Action on the accounts that are selected in a list.
        Selection = "accounts/selection",
        ServiceAccounts = "service-accounts",
        ServiceAccountSelection = "service-accounts/selection",
        /// Invitations of accounts by email.
        Invitations = "invitations",
        Provisioning = "deliveries",
        NewTarget = "deliveries/new",
        /// The targets of an app.
        Targets(id: ObjectId) = "deliveries/{id}",
        TargetSecret(id: ObjectId) = "deliveries/{id}/secret",
        TargetPlan(id: ObjectId) = "deliveries/{id}/plan",
        TargetHeader(id: ObjectId) = "deliveries/{id}/header",
        /// The page *Temporary access*.
        Access = "access",
        Providers = "providers",
        NewProvider = "new-provider",
        Provider(name: &'a str) = "providers/{name}",
        /// The page *Linked accounts*.
        OwnLinks = "links",
        /// Form that removes a link of an account.
        LinksOf(id: ObjectId) = "accounts/{id}/links",
        Groups = "groups",
        NewGroup = "groups/new",
        Import = "import",
        Appearance = "appearance",
        Domain = "public-name",
        Inactive = "dormant",
        /// The users who have left and have open tasks.
        Offboardings = "offboardings",
        Email = "mail",
        /// Form for the site's SMTP server.
        SmtpServer = "mail/server",
        Backups = "backups",
        BackupSettings = "backups/settings",
        Sources = "sources",
        NewSource = "new-source",
        Source(name: &'a str) = "sources/{name}",
        EditSource(name: &'a str) = "sources/{name}/edit",
        SyncSource(name: &'a str) = "sources/{name}/sync",
        RemoveSource(name: &'a str) = "sources/{name}/remove",
        Deleted = "deleted",
        Restore = "restore",
        /// The page *Access report*.
        Report = "report",
        Events = "events",
        Changes = "changes",
        Revert = "revert",
        Cluster = "cluster",
        Elections = "elections",
        Invite = "invite",
        /// The deprovisioning status of an account, which may be deleted.
        Deprovisioning(id: ObjectId) = "accounts/{id}/receipt",
        /// Form that revokes all sessions of an account.
        SessionsOf(id: ObjectId) = "accounts/{id}/sessions",
        SetPassword(id: ObjectId) = "accounts/{id}/password",
        /// Form that creates a password reset link.
        PasswordLink(id: ObjectId) = "accounts/{id}/password-link",
        /// Form that invites an account by email, or cancels its invitation.
        Invitation(id: ObjectId) = "accounts/{id}/invitation",
        ResetFactors(id: ObjectId) = "accounts/{id}/factors",
        Tokens(id: ObjectId) = "accounts/{id}/tokens",
        Members(id: ObjectId) = "groups/{id}/members",
        Secrets(id: ObjectId) = "apps/{id}/secrets",
        RedirectUris(id: ObjectId) = "apps/{id}/redirect-uris",
        /// Form for the icon of an app.
        SetIcon(id: ObjectId) = "apps/{id}/icon",
        /// Form for the groups that grant the scopes of an API or the roles of an app.
        Grants(id: ObjectId) = "apps/{id}/grants",
        /// Form that shows the claims that somebody would get.
        Preview(id: ObjectId) = "apps/{id}/preview",
        Server(name: &'a str) = "servers/{name}",
        LeadServer(name: &'a str) = "servers/{name}/lead",
        RemoveServer(name: &'a str) = "servers/{name}/remove",
        /// Names that begin with a text, for the script.
        #[expect(dead_code, reason = "the script has this address")]
        Suggestions = "suggestions",
        #[expect(dead_code, reason = "links are made outside of this crate")]
        NewPasswordWith(code: &'a str) = "new-password/{code}",
        #[expect(dead_code, reason = "links are made outside of this crate")]
        WelcomeWith(code: &'a str) = "welcome/{code}",
        Account(id: ObjectId) = "accounts/{id}",
        EditAccount(id: ObjectId) = "accounts/{id}/edit",
        AccountHistory(id: ObjectId) = "accounts/{id}/history",
        /// Page that shows the effects before an account is disabled.
        DisableAccount(id: ObjectId) = "accounts/{id}/disable",
        DeleteAccount(id: ObjectId) = "accounts/{id}/delete",
        /// Form for the groups that contain an account.
        GroupsOf(id: ObjectId) = "accounts/{id}/groups",
        Group(id: ObjectId) = "groups/{id}",
        EditGroup(id: ObjectId) = "groups/{id}/edit",
        GroupHistory(id: ObjectId) = "groups/{id}/history",
        GroupRule(id: ObjectId) = "groups/{id}/rule",
        DeleteGroup(id: ObjectId) = "groups/{id}/delete",
        /// An app also has the pages of its service account.
        App(id: ObjectId) = "apps/{id}",
        /// Form for the groups that are assigned to an app.
        AppGroups(id: ObjectId) = "apps/{id}/groups",
        DeleteApp(id: ObjectId) = "apps/{id}/delete",
    }
    others {
        /// Login page for apps and devices.
        Login = "/login",
        /// Begins a login at the provider with this name.
        ProviderLogin(name: &'a str) = "/login/provider/{name}",
        Logo = "/login/logo",
        /// Image on the tile of the app that the query names.
        Icon = "/login/icon",
        Color = "/login/color.css",
        /// Continues an authorization request after the login.
        Resume = "/oauth2/resume",
        Consent = "/oauth2/consent",
        /// Logout that an app begins.
        Logout = "{LOGOUT_PATH}",
        /// Logout messages of SAML apps.
        SamlLogout = "/saml/slo",
        /// Page on which a user allows the login of a device.
        Device = "{DEVICE_PAGE_PATH}",
    }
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

impl From<Url<'_>> for String {
    fn from(url: Url<'_>) -> Self {
        url.to_string()
    }
}

/// Encodes pairs of name and value as the query of a URL.
pub(crate) fn encode_query(parameters: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(parameters).finish()
}

/// Returns a path without its leading `/console/`.
pub(crate) fn below_console(path: &str) -> &str {
    path.trim_start_matches(&format!("{CONSOLE}/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pages_for_logins_have_routes() {
        let routes: Vec<_> = crate::routes().map(|(_, path)| path).collect();
        for url in [
            Url::Login,
            Url::ProviderLogin("{name}"),
            Url::Logo,
            Url::Icon,
            Url::Color,
            Url::Resume,
            Url::Consent,
            Url::Logout,
            Url::Device,
        ] {
            assert!(routes.contains(&url.to_string()), "{url}");
        }
    }
}

//! The options of apps, APIs and M2M apps: one row for each attribute that admins set on them.
//!
//! The rules and the console's forms read [`OPTIONS`]. Files and the API also read [`KEYS`].
//!
//! To add an option, give it a row in `model/schema/builtin.rs`, a row in both tables here, and a
//! field with `ui` in `apps.proto`. Then run `make surface reference`.

use super::app::{Kind, Protocol};
use crate::model::schema::{
    ACCESS_TOKEN_LIFETIME, ACR_LEVEL, ALLOWS_ENDPOINT_AUDIENCE, ALLOWS_PATH_WILDCARDS,
    ALLOWS_PLAIN_HTTP, ALLOWS_REGISTRATION, API_ADDRESS, API_SCOPE, APP_ADDRESS, APP_NAME,
    ASKS_CONSENT, AttributeNumber, CALLS_API, CLAIM, CLIENT_ALIAS, CLIENT_FLOW, CLIENT_KEY,
    CLIENT_KEYS_ADDRESS, DISABLED, GROUP_FILTER, ID_TOKEN_LIFETIME, LOGIN_NAME,
    LOGOUT_NOTICE_ADDRESS, LOGOUT_URI, MAPPED_CLAIM, NEEDS_CONFIRMED_NAME, NEEDS_DPOP,
    NEEDS_FRESH_LOGIN, NEEDS_PKCE, NEEDS_PUSHED_REQUESTS, NEEDS_SECOND_FACTOR, PUBLIC_CLIENT,
    REDIRECT_URI, REFRESH_TOKEN_LIFETIME, SAML_APP_KEY, SAML_ATTRIBUTE, SAML_CONSUMER_INDEX,
    SAML_ENTITY, SAML_KEY, SAML_LOGOUT_POST, SAML_LOGOUT_URL, SAML_RELAY_STATE,
    SAML_REQUESTED_ATTRIBUTE, SAML_SCOPE, SAML_STRICT, SIGNING_ALGORITHM, STAFF_CLAIM, SUBJECT,
    Schema,
    Section::{self, Access, Api, Credentials, Flows, Login, Name, Saml, Tokens},
    WEB_ORIGIN, WORKLOAD,
};

/// An attribute that admins set on an app, an API or an M2M app.
#[derive(Debug, Clone, Copy)]
pub struct AppOption {
    /// The attribute that stores it. The schema has its name and syntax.
    pub attribute: AttributeNumber,
    /// The kinds of service (app, API, M2M app) whose form in the console shows it.
    pub kinds: &'static [Kind],
    /// The protocols that it applies to.
    pub protocols: Protocols,
    /// Its section in the form.
    pub section: Section,
    /// Label of its form field.
    pub label: &'static str,
    /// Hint below its form field. If this is empty, the field has the hint of its syntax.
    pub hint: &'static str,
    /// Labels for `false` and `true`, if it is boolean.
    pub choices: Option<[&'static str; 2]>,
}

impl AppOption {
    /// The built-in name of its attribute.
    pub fn name(&self) -> &'static str {
        let row = Schema::builtin().by_number(self.attribute);
        &row.expect("the attribute is built in").name
    }
}

/// The keys of `[[app]]` that set one attribute each, in the order of an export. They are also
/// fields of the message `App`. Their types follow from the schema.
pub const KEYS: &[(&str, AttributeNumber)] = &[
    ("flows", CLIENT_FLOW),
    ("path_wildcards", ALLOWS_PATH_WILDCARDS),
    ("plain_http", ALLOWS_PLAIN_HTTP),
    ("public", PUBLIC_CLIENT),
    ("consent", ASKS_CONSENT),
    ("registration", ALLOWS_REGISTRATION),
    ("saml_strict", SAML_STRICT),
    ("pkce", NEEDS_PKCE),
    ("dpop", NEEDS_DPOP),
    ("pushed_requests", NEEDS_PUSHED_REQUESTS),
    ("endpoint_audience", ALLOWS_ENDPOINT_AUDIENCE),
    ("display_name", APP_NAME),
    ("id_token_lifetime", ID_TOKEN_LIFETIME),
    ("access_token_lifetime", ACCESS_TOKEN_LIFETIME),
    ("refresh_token_lifetime", REFRESH_TOKEN_LIFETIME),
    ("signing_algorithm", SIGNING_ALGORITHM),
    ("api", API_ADDRESS),
    ("calls", CALLS_API),
    ("keys_url", CLIENT_KEYS_ADDRESS),
    ("workloads", WORKLOAD),
    ("claims", CLAIM),
    ("staff_claims", STAFF_CLAIM),
    ("mapped_claims", MAPPED_CLAIM),
    ("group_filter", GROUP_FILTER),
    ("subject", SUBJECT),
    ("client_ids", CLIENT_ALIAS),
    ("saml_entity", SAML_ENTITY),
    ("saml_attributes", SAML_ATTRIBUTE),
    ("saml_key", SAML_KEY),
    ("saml_scope", SAML_SCOPE),
    ("saml_relay_state", SAML_RELAY_STATE),
];

/// The protocols that an option applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocols {
    /// Both OAuth and SAML.
    Any,
    /// Only OAuth. Setting it on a SAML app is rejected.
    Oauth,
    /// Only OAuth. A SAML app may have it, but it has no effect there.
    IgnoredBySaml,
    /// Only SAML. Setting it on an OAuth client is rejected.
    Saml,
}

impl Protocols {
    /// Whether the option has an effect with this protocol.
    pub fn contains(self, protocol: Protocol) -> bool {
        match self {
            Self::Any => true,
            Self::Oauth | Self::IgnoredBySaml => protocol == Protocol::Oauth,
            Self::Saml => protocol == Protocol::Saml,
        }
    }
}

const ALL: &[Kind] = &[Kind::App, Kind::Api, Kind::Machine];
const APPS: &[Kind] = &[Kind::App];
const APIS: &[Kind] = &[Kind::Api];
/// The kinds that tokens are issued for.
const AUDIENCES: &[Kind] = &[Kind::App, Kind::Api];

/// All options, in the order of the form. The rows of a section are adjacent.
pub const OPTIONS: &[AppOption] = &[
    option(APP_NAME, ALL, Name, "Name").hint("The name that users see, such as Gitea."),
    option(LOGIN_NAME, ALL, Name, "Client ID").hint(
        "A short name such as gitea. This name is used in the app's settings and to give \
             groups access.",
    ),
    oauth_option(CLIENT_ALIAS, ALL, Name, "Additional client IDs").hint(
        "Enter the app's built-in client ID or the URL of its metadata document. One per line.",
    ),
    option(APP_ADDRESS, APPS, Login, "Start page")
        .hint("Where users open the app, such as https://git.example.org/."),
    option(REDIRECT_URI, APPS, Login, "Redirect URIs").hint(
        "Where users return after login. The app's documentation may call this a callback \
             URL. One per line.",
    ),
    oauth_option(ALLOWS_PATH_WILDCARDS, APPS, Login, "Redirect URI matching")
        .hint(
            "For deep links in single-page apps. Applies to HTTPS URIs that end with a slash, \
             and requires PKCE. Any page under these URIs can then receive the authorization \
             code.",
        )
        .choices("exact", "also the paths below them"),
    option(ALLOWS_PLAIN_HTTP, APPS, Login, "URLs without TLS")
        .hint(
            "Applies to new redirect URIs, SCIM targets and webhooks. Without TLS, others on the \
             network can read codes and tokens.",
        )
        .choices("only on loopback", "allowed: the network is private"),
    oauth_option(WEB_ORIGIN, APPS, Login, "Web origins").hint(
        "Origins whose scripts may send token requests with credentials, in addition to the \
             origins of the redirect URIs. One per line.",
    ),
    option(ACR_LEVEL, APPS, Login, "Authentication levels").hint(
        "Level names that the app can request for step-up authentication, such as gold=mfa \
             or gold=phr:300. One per line.",
    ),
    oauth_option(PUBLIC_CLIENT, APPS, Login, "Client type").choices(
        "confidential: runs on a server, with a client secret",
        "public: browser, mobile or desktop app, without a secret",
    ),
    option(ASKS_CONSENT, APPS, Login, "Require consent").choices("off", "on"),
    option(
        ALLOWS_REGISTRATION,
        APPS,
        Login,
        "Dynamically registered clients",
    )
    .protocols(Protocols::IgnoredBySaml)
    .hint(
        "For public clients, such as MCP clients. They must use this app's redirect URIs, \
             and every user is asked for consent.",
    )
    .choices("cannot use this app", "get this app's client ID"),
    option(LOGOUT_URI, APPS, Login, "Post-logout redirect URIs")
        .protocols(Protocols::IgnoredBySaml)
        .hint("Where users return after logout. One per line."),
    option(
        LOGOUT_NOTICE_ADDRESS,
        APPS,
        Login,
        "Back-channel logout URL",
    )
    .protocols(Protocols::IgnoredBySaml)
    .hint("The app is notified at this URL when a session ends."),
    saml_option(SAML_ENTITY, "Entity ID of the app")
        .hint("The redirect URIs serve as its assertion consumer service (ACS) URLs."),
    saml_option(SAML_ATTRIBUTE, "Attributes").hint(
        "One per line, such as mail={email}. If empty, the app gets the standard claims \
             under their own names.",
    ),
    saml_option(SAML_REQUESTED_ATTRIBUTE, "Well-known attributes")
        .hint("Additional attribute names, such as urn:oid:2.5.4.42. One per line."),
    saml_option(SAML_SCOPE, "Scope")
        .hint("Your domain. If set, the app gets eduPersonPrincipalName and subject-id."),
    saml_option(SAML_CONSUMER_INDEX, "ACS indexes")
        .hint("One per line, such as 1=https://wiki.example.org/acs."),
    saml_option(SAML_RELAY_STATE, "RelayState").hint("For logins that start on the My apps page."),
    saml_option(SAML_STRICT, "Unsupported parts of a request")
        .choices("are ignored", "deny the login"),
    saml_option(SAML_KEY, "Signing key")
        .hint("The key ID to use during key rotation. If empty, the oldest key is used."),
    saml_option(SAML_LOGOUT_URL, "Logout URL").hint(
        "The app's SingleLogoutService URL. If responses go to a different URL, enter that \
             URL on a second line.",
    ),
    saml_option(SAML_LOGOUT_POST, "Logout binding").choices("HTTP-Redirect", "HTTP-POST"),
    saml_option(SAML_APP_KEY, "Public keys of the app").hint(
        "Used to verify the app's logout requests. Without a key, users confirm each logout.",
    ),
    oauth_option(API_ADDRESS, APIS, Api, "URL")
        .hint("The audience of the API's tokens, such as https://billing.example.org."),
    option(API_SCOPE, APIS, Api, "Scopes")
        .hint("The scope names that clients request, such as billing:read. One per line."),
    oauth_option(CALLS_API, ALL, Tokens, "Allowed APIs")
        .hint("Client IDs of the APIs that this app can get tokens for, one per line."),
    option(SUBJECT, AUDIENCES, Tokens, "Subject (sub claim)").hint(
        "Apps identify users by this claim, so they treat a user whose subject changes as a \
             new user. Only the ID never changes.",
    ),
    option(CLAIM, AUDIENCES, Tokens, "Additional claims")
        .hint("CLAIM=ATTRIBUTE, such as dept=department. One per line."),
    option(STAFF_CLAIM, AUDIENCES, Tokens, "Staff-only claims").hint(
        "CLAIM=ATTRIBUTE, including attributes that only staff can read, such as \
             number=employee_number. The app receives these values.",
    ),
    oauth_option(
        MAPPED_CLAIM,
        AUDIENCES,
        Tokens,
        "Renamed and constant claims",
    )
    .hint("One per line, such as realm_access.roles={roles} or tenant=acme."),
    option(GROUP_FILTER, AUDIENCES, Tokens, "Group filter").hint(
        "Patterns such as git-*, one per line. The groups claim includes only matching \
             names. Without a pattern, it includes all groups.",
    ),
    option(ID_TOKEN_LIFETIME, APPS, Tokens, "ID token lifetime")
        .hint("From 1m to 24h, such as 8h. The default is one hour."),
    oauth_option(ACCESS_TOKEN_LIFETIME, ALL, Tokens, "Access token lifetime")
        .hint("From 1m to 24h. The default is ten minutes."),
    oauth_option(
        REFRESH_TOKEN_LIFETIME,
        AUDIENCES,
        Tokens,
        "Refresh token lifetime",
    )
    .hint(
        "Counted from the login, such as 8h or 90d. The refresh_token_limit setting, 90 days \
             by default, applies in any case.",
    ),
    option(SIGNING_ALGORITHM, AUDIENCES, Tokens, "Signing algorithm")
        .protocols(Protocols::IgnoredBySaml)
        .hint(
            "Every app accepts RS256. Some apps accept ES256 only after you configure them for it.",
        ),
    oauth_option(CLIENT_FLOW, ALL, Flows, "Flows").hint(
        "If none are selected, an app with a redirect URI has only browser login and refresh \
             tokens.",
    ),
    oauth_option(NEEDS_PKCE, APPS, Flows, "PKCE")
        .choices("required only without a client secret", "required"),
    oauth_option(NEEDS_DPOP, ALL, Flows, "Key-bound tokens (DPoP)").choices("possible", "required"),
    oauth_option(NEEDS_PUSHED_REQUESTS, APPS, Flows, "Pushed requests (PAR)")
        .choices("possible", "required"),
    oauth_option(CLIENT_KEY, ALL, Credentials, "Public keys").hint(
        "RSA or P-256 keys for private_key_jwt, which replaces the client secret. Paste PEM \
             blocks that begin with -----BEGIN PUBLIC KEY-----.",
    ),
    oauth_option(CLIENT_KEYS_ADDRESS, ALL, Credentials, "JWKS URL")
        .hint("The client's jwks_uri. The servers fetch its keys and follow key rotation."),
    oauth_option(
        ALLOWS_ENDPOINT_AUDIENCE,
        ALL,
        Credentials,
        "Client assertion audience",
    )
    .choices(
        "the issuer",
        "also the token endpoint: another server that the client uses could impersonate the \
             client",
    ),
    oauth_option(WORKLOAD, ALL, Credentials, "Workloads").hint(
        "An identity provider and one exact subject, such as \
             k8s:system:serviceaccount:shop:billing. The client can then authenticate with that \
             subject's tokens instead of a client secret.",
    ),
    option(NEEDS_SECOND_FACTOR, AUDIENCES, Access, "MFA")
        .choices("not required by this app", "required"),
    option(NEEDS_FRESH_LOGIN, APPS, Access, "Re-authentication")
        .choices("not required by this app", "required"),
    option(
        NEEDS_CONFIRMED_NAME,
        AUDIENCES,
        Access,
        "Usernames chosen at an identity provider",
    )
    .choices(
        "allowed unless the username is the identity",
        "allowed once confirmed",
    ),
    option(DISABLED, ALL, Access, "Status").choices("active", "disabled: no logins and no tokens"),
];

const fn option(
    attribute: AttributeNumber,
    kinds: &'static [Kind],
    section: Section,
    label: &'static str,
) -> AppOption {
    AppOption {
        attribute,
        kinds,
        protocols: Protocols::Any,
        section,
        label,
        hint: "",
        choices: None,
    }
}

/// An option that a SAML app must not have.
const fn oauth_option(
    attribute: AttributeNumber,
    kinds: &'static [Kind],
    section: Section,
    label: &'static str,
) -> AppOption {
    option(attribute, kinds, section, label).protocols(Protocols::Oauth)
}

/// An option that only SAML apps can have.
const fn saml_option(attribute: AttributeNumber, label: &'static str) -> AppOption {
    option(attribute, APPS, Saml, label).protocols(Protocols::Saml)
}

/// Setters for the rows of [`OPTIONS`].
impl AppOption {
    const fn protocols(self, protocols: Protocols) -> Self {
        Self { protocols, ..self }
    }

    const fn hint(self, hint: &'static str) -> Self {
        Self { hint, ..self }
    }

    const fn choices(self, off: &'static str, on: &'static str) -> Self {
        Self {
            choices: Some([off, on]),
            ..self
        }
    }
}

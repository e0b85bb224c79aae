//! The built-in attributes and their numbers.
//!
//! To add an attribute, add a row here. Storage, the API, the command line, import and export read
//! this table and name no attributes themselves. A site may have taken the new name, so other code
//! finds the attribute by its number or by
//! [`Schema::by_builtin_name`](super::Schema::by_builtin_name).
//!
//! A *provider* is an upstream identity provider, and a *source* is an HR file or an LDAP server
//! that users are synced from.

use std::borrow::Cow;

use super::{AttributeNumber, ReadAccess, SchemaAttribute, WriteAccess};
use crate::{
    accounts::holds::HOLDS_MAX,
    apps::{
        api::ApiAccess,
        client::{Flow, TriedAddress},
    },
    engine::level::FeatureLevel,
    model::{
        object::ObjectKind,
        syntax::{
            AttributeSyntax::{
                self, Flag, Oauth, RedirectUri, Reference, Time, TokenLifetime, WebAddress,
            },
            OauthSyntax,
        },
    },
    permissions::Role,
};

/// Defines a constant with the number of each row, and `rows`.
macro_rules! attributes {
    ($(
        $(#[$doc:meta])*
        $name:ident = $constructor:ident($number:literal, $($argument:expr),+)
            $(.$setter:ident($($value:expr)?))*;
    )+) => {
        $(
            $(#[$doc])*
            pub const $name: AttributeNumber = AttributeNumber($number);
        )+

        /// The built-in attributes, in the order of their numbers.
        pub(super) fn rows() -> Vec<SchemaAttribute> {
            vec![$($constructor($number, $($argument),+)$(.$setter($($value)?))*),+]
        }
    };
}

// Each row starts from one of the constructors below, which take the number and the name. `owners`
// (the account itself), `managers` and `admins` say who may change the attribute. The other
// constructors add defaults for one feature, such as its feature level. *Staff* are admins and
// accounts with a role; an account can also read its own `staff_only` attributes.
attributes! {
    /// The username of an account.
    LOGIN_NAME = owners(1, "login_name", AttributeSyntax::LoginName)
        .kinds(ObjectKind::ACCOUNTS).required().unique().ldap(&["uid"]).scim("userName");
    /// The display name of a user.
    REAL_NAME = owners(2, "real_name", AttributeSyntax::RealName)
        .required().ldap(&["cn", "displayName"]).scim("displayName");
    /// The given name of a user.
    GIVEN_NAME = managers(3, "given_name", line(128)).ldap(&["givenName"]).scim("name.givenName");
    /// The family name of a user.
    FAMILY_NAME = managers(4, "family_name", line(128))
        .indexed().ldap(&["sn"]).scim("name.familyName");
    /// The email addresses of an account. Password reset links are sent to the first address.
    MAIL = managers(5, "mail", AttributeSyntax::Mail)
        .kinds(ObjectKind::ACCOUNTS).values_max(16).unique().ldap(&["mail"]).scim("emails");
    /// The phone numbers of a user.
    PHONE = owners(6, "phone", AttributeSyntax::Phone)
        .values_max(16).ldap(&["telephoneNumber"]).scim("phoneNumbers");
    /// The job title of a user.
    TITLE = managers(7, "title", line(256)).indexed().ldap(&["title"]).scim("title");
    /// The department of a user.
    DEPARTMENT = managers(8, "department", line(256))
        .indexed()
        .ldap(&["departmentNumber"])
        .scim("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:department");
    /// The ID of a user in the HR system.
    EMPLOYEE_NUMBER = managers(9, "employee_number", line(64))
        .unique()
        .staff_only()
        .ldap(&["employeeNumber"])
        .scim("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:employeeNumber");
    /// The language of a user.
    LOCALE = owners(10, "locale", AttributeSyntax::Language)
        .ldap(&["preferredLanguage"]).scim("preferredLanguage");
    /// The time zone of a user.
    ZONE = owners(11, "zone", AttributeSyntax::Zone).scim("timezone");
    /// The public SSH keys of an account.
    SSH_PUBLIC_KEY = owners(12, "ssh_public_key", AttributeSyntax::SshKey)
        .kinds(ObjectKind::ACCOUNTS).values_max(64).ldap(&["sshPublicKey"]);
    /// The description of an account or a group.
    DESCRIPTION = managers(13, "description", text(4096))
        .kinds(ObjectKind::ALL).ldap(&["description"]);
    /// The name of a group.
    GROUP_NAME = managers(14, "group_name", AttributeSyntax::GroupName)
        .kinds(ObjectKind::GROUPS).required().unique().ldap(&["cn"]).scim("displayName");
    /// The POSIX number of an account or a group. For an account, it is both the user id and the
    /// group id.
    POSIX_NUMBER = admins(15, "posix_number", AttributeSyntax::PosixNumber)
        .kinds(ObjectKind::ALL).unique().never_reused().ldap(&["gidNumber", "uidNumber"]);
    /// The home directory of an account.
    HOME = managers(16, "home", AttributeSyntax::Path)
        .kinds(ObjectKind::ACCOUNTS).ldap(&["homeDirectory"]);
    /// The login shell of an account.
    SHELL = managers(17, "shell", AttributeSyntax::Path)
        .kinds(ObjectKind::ACCOUNTS).ldap(&["loginShell"]);
    /// The comment in an account's passwd entry.
    GECOS = managers(18, "gecos", AttributeSyntax::Gecos)
        .kinds(ObjectKind::ACCOUNTS).ldap(&["gecos"]);
    /// Disables an account. A disabled account cannot log in. SCIM's `active` has the opposite
    /// value: an account is active if it is not disabled.
    DISABLED = managers(19, "disabled", Flag).kinds(ObjectKind::ACCOUNTS).scim("active");
    /// The time from which an account can log in.
    VALID_FROM = managers(20, "valid_from", Time).kinds(ObjectKind::ACCOUNTS);
    /// The time from which an account can no longer log in.
    EXPIRES = managers(21, "expires", Time).kinds(ObjectKind::ACCOUNTS);
    /// The roles that a group grants to its members.
    ROLE = admins(22, "role", AttributeSyntax::Role)
        .kinds(ObjectKind::GROUPS).values_max(Role::ALL.len()).indexed();
    /// The account that an account reports to.
    MANAGER = managers(23, "manager", Reference)
        .kinds(ObjectKind::ACCOUNTS)
        .indexed()
        .level(FeatureLevel::REFERENCES)
        .ldap(&["manager"])
        .scim("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager");
    /// The ids that SCIM clients have given an object.
    EXTERNAL_ID = managers(24, "external_id", line(256))
        .kinds(ObjectKind::ALL)
        .values_max(16)
        .unique()
        .level(FeatureLevel::SERVICES)
        .scim("externalId");
    /// The time at which the lock of an account ends. Accounts are locked after too many wrong
    /// passwords.
    LOCKED_UNTIL = managers(25, "locked_until", Time)
        .kinds(ObjectKind::ACCOUNTS).level(FeatureLevel::LOCKS);
    /// An app's redirect URIs, to which a browser may return after a login. A service account with
    /// a redirect URI is an app. The index spares a list of apps from reading all accounts.
    REDIRECT_URI = app_row(26, "redirect_uri", RedirectUri).values_max(32).indexed();
    /// The addresses to which a browser may return after a logout from an app.
    LOGOUT_URI = app_row(27, "logout_uri", RedirectUri).values_max(32);
    /// The address at which an app receives back-channel logouts.
    LOGOUT_NOTICE_ADDRESS = app_row(28, "logout_notice_address", WebAddress);
    /// The start page of an app.
    APP_ADDRESS = app_row(29, "app_address", WebAddress);
    /// Marks an app as a public OAuth client, which has no client secret.
    PUBLIC_CLIENT = app_row(30, "public_client", Flag);
    /// Makes an app ask for a user's consent before it gets their data.
    ASKS_CONSENT = app_row(31, "asks_consent", Flag);
    /// For groups: the apps to which the group's members may log in.
    OPENS_APP = managers(32, "opens_app", Reference)
        .kinds(ObjectKind::GROUPS).values_max(256).indexed().level(FeatureLevel::SSO);
    /// The name of an app that users see, such as `Gitea`.
    APP_NAME = app_row(33, "app_name", line(64));
    /// The time for which the ID tokens of an app are valid.
    ID_TOKEN_LIFETIME = app_row(34, "id_token_lifetime", TokenLifetime)
        .level(FeatureLevel::APP_TOKEN_OPTIONS);
    /// The algorithm that signs the tokens of an app.
    SIGNING_ALGORITHM = app_row(35, "signing_algorithm", AttributeSyntax::SigningAlgorithm)
        .level(FeatureLevel::APP_TOKEN_OPTIONS);
    /// Lists the kinds of second factors that a user has.
    SECOND_FACTORS = owners(36, "second_factors", line(16))
        .values_max(2)
        .indexed()
        .level(FeatureLevel::SECOND_FACTORS)
        .changed_by(WriteAccess::Server)
        .staff_only();
    /// Makes an app or a group require a second factor.
    NEEDS_SECOND_FACTOR = login_requirement(37, "needs_second_factor");
    /// Makes an app or a group require a fresh login.
    NEEDS_FRESH_LOGIN = login_requirement(38, "needs_fresh_login");
    /// The audience of an API. A service account with one is an API.
    API_ADDRESS = client_row(39, "api_address", Oauth(OauthSyntax::ApiAddress)).unique();
    /// The scopes that an API has.
    API_SCOPE = client_row(40, "api_scope", Oauth(OauthSyntax::Scope))
        .values_max(ApiAccess::SCOPES_MAX);
    /// The APIs for which a service may get tokens.
    CALLS_API = client_row(41, "calls_api", Reference).values_max(64).indexed();
    /// For groups: the scopes of APIs and the roles in apps that the group's members have.
    GRANTS = client_row(42, "grants", Oauth(OauthSyntax::Grant))
        .values_max(256).kinds(ObjectKind::GROUPS).indexed();
    /// Copies attributes of accounts into the tokens of an app or an API.
    CLAIM = client_row(43, "claim", Oauth(OauthSyntax::Claim)).values_max(32);
    /// Like [`CLAIM`], but it may also copy attributes that only staff read.
    STAFF_CLAIM = client_row(44, "staff_claim", Oauth(OauthSyntax::Claim)).values_max(32);
    /// The patterns of the group names that appear in the tokens of an app or an API.
    GROUP_FILTER = client_row(45, "group_filter", line(128)).values_max(32);
    /// Chooses the claim `sub` for an app or an API.
    SUBJECT = client_row(46, "subject", Oauth(OauthSyntax::Subject));
    /// Additional client ids of a service.
    CLIENT_ALIAS = client_row(47, "client_alias", Oauth(OauthSyntax::ClientId))
        .values_max(8).unique();
    /// The public keys that verify the client assertions of a service.
    CLIENT_KEY = client_row(48, "client_key", Oauth(OauthSyntax::PublicKey)).values_max(8);
    /// Lets dynamic client registration hand out the client id of a public app.
    ALLOWS_REGISTRATION = client_row(49, "allows_registration", Flag).indexed();
    /// The base URL of an app's SCIM server.
    SCIM_ADDRESS = target_row(50, "scim_address", WebAddress);
    /// Lets provisioning take over an app's users and groups with equal names.
    SCIM_ADOPTS = target_row(51, "scim_adopts", Flag);
    /// Lets provisioning delete an app's users and groups after a purge.
    SCIM_DELETES = target_row(52, "scim_deletes", Flag);
    /// The URL at which an app gets every change.
    WEBHOOK_ADDRESS = target_row(53, "webhook_address", WebAddress);
    /// For groups: the groups whose members may join it for a while.
    MAY_JOIN = join_row(54, "may_join", AttributeSyntax::GroupReference).values_max(16).indexed();
    /// For groups: the longest time for which users may join it.
    LONGEST_MEMBERSHIP = join_row(55, "longest_membership", TokenLifetime);
    /// The entity id of an app that uses SAML instead of OpenID Connect.
    SAML_ENTITY = client_row(56, "saml_entity", Oauth(OauthSyntax::ClientId)).unique();
    /// The names and values of the attributes that a SAML app gets.
    SAML_ATTRIBUTE = client_row(57, "saml_attribute", Oauth(OauthSyntax::SamlAttribute))
        .values_max(32);
    /// The id of the key that signs for a SAML app.
    SAML_KEY = client_row(58, "saml_key", line(16));
    /// The issuer of a provider. A service account with one is a provider.
    PROVIDER_ISSUER = provider_row(59, "provider_issuer", WebAddress).indexed();
    /// The preset of a provider.
    PROVIDER_PRESET = provider_row(60, "provider_preset", Oauth(OauthSyntax::ProviderPreset));
    /// This directory's client id at a provider.
    PROVIDER_CLIENT_ID = provider_row(61, "provider_client_id", Oauth(OauthSyntax::ClientId));
    /// Additional scopes to request from a provider.
    PROVIDER_SCOPE = provider_row(62, "provider_scope", Oauth(OauthSyntax::ClientId))
        .values_max(16);
    /// The claims that a user needs for a login via a provider.
    PROVIDER_ADMITS = provider_row(63, "provider_admits", Oauth(OauthSyntax::ClaimValue))
        .values_max(64);
    /// Lets a provider create accounts.
    PROVIDER_CREATES = provider_row(64, "provider_creates", Flag);
    /// The claim of a provider that equals the external ids of a SCIM client.
    PROVIDER_LINKS_BY = provider_row(65, "provider_links_by", Oauth(OauthSyntax::LinkingClaim));
    /// The values of a provider's claim `amr` that count as a second factor.
    PROVIDER_TRUSTED_AMR = provider_row(66, "provider_trusted_amr", line(128)).values_max(8);
    /// The public keys of a provider that the servers cannot reach.
    PROVIDER_KEYS = provider_row(67, "provider_keys", text(16_384));
    /// A user's links to accounts at providers.
    PROVIDER_LINK = provider_row(68, "provider_link", Oauth(OauthSyntax::Link))
        .values_max(16).kinds(ObjectKind::USERS).unique().changed_by(WriteAccess::Server);
    /// For groups: the providers' claims by which users join and leave the group when they log in.
    FOLLOWS_CLAIM = provider_row(69, "follows_claim", Oauth(OauthSyntax::ProviderClaim))
        .values_max(16).kinds(ObjectKind::GROUPS).indexed();
    /// The subjects at providers whose tokens replace a service's client secret.
    WORKLOAD = provider_row(70, "workload", Oauth(OauthSyntax::Workload)).values_max(16);
    /// The `sub` that a user had at an earlier identity server.
    FORMER_SUBJECT = import_row(71, "former_subject", 255).unique();
    /// The file or the migration that owns an object.
    MANAGED_BY = import_row(72, "managed_by", 128).kinds(ObjectKind::ALL);
    /// Lets a migration notice what has changed at its source.
    MIGRATED_STATE = import_row(73, "migrated_state", 64);
    /// Opens an app or an API to everybody, or to its groups.
    OPEN_TO = restriction(74, "open_to", Oauth(OauthSyntax::OpenTo));
    /// The flows that a client may use.
    CLIENT_FLOW = restriction(75, "client_flow", Oauth(OauthSyntax::Flow))
        .values_max(Flow::ALL.len());
    /// Requires PKCE of an app with a secret.
    NEEDS_PKCE = restriction(76, "needs_pkce", Flag);
    /// Lets the accounts which a provider has created log in without it.
    PROVIDER_ALLOWS_LOCAL_LOGINS = provider_permission(77, "provider_allows_local_logins");
    /// Admits the guests of a tenant of Entra ID.
    PROVIDER_ALLOWS_GUESTS = provider_permission(78, "provider_allows_guests");
    /// Confirms the usernames of a provider's new accounts.
    PROVIDER_CONFIRMS_NAMES = provider_permission(79, "provider_confirms_names");
    /// The username that a manager has confirmed.
    CONFIRMED_LOGIN_NAME = managers(80, "confirmed_login_name", line(256))
        .level(FeatureLevel::CONFIRMED_NAMES).staff_only();
    /// Closes an app or an API to accounts whose self-chosen name is not confirmed.
    NEEDS_CONFIRMED_NAME = restriction(81, "needs_confirmed_name", Flag);
    /// Chooses the `userName` at an app's SCIM server.
    SCIM_USER_NAME = scim_option(82, "scim_user_name", Oauth(OauthSyntax::ScimUserName));
    /// The features that an app's SCIM server does not support.
    SCIM_LACKS = scim_option(83, "scim_lacks", Oauth(OauthSyntax::ScimFeature)).values_max(16);
    /// Applies the deletion threshold to mass creation at an app.
    SCIM_BRAKES_CREATION = scim_option(84, "scim_brakes_creation", Flag);
    /// The URL at which provisioning gets access tokens for an app's SCIM server.
    SCIM_TOKEN_ADDRESS = scim_option(85, "scim_token_address", WebAddress);
    /// The client id to use at [`SCIM_TOKEN_ADDRESS`].
    SCIM_CLIENT_ID = scim_option(86, "scim_client_id", Oauth(OauthSyntax::ClientId));
    /// The scopes to request at [`SCIM_TOKEN_ADDRESS`].
    SCIM_SCOPE = scim_option(87, "scim_scope", Oauth(OauthSyntax::ClientId)).values_max(16);
    /// Rejects a SAML app's requests if they cannot be satisfied.
    SAML_STRICT = app_option(88, "saml_strict", Flag);
    /// The indexes of a SAML app's consumers.
    SAML_CONSUMER_INDEX = app_option(89, "saml_consumer_index", Oauth(OauthSyntax::SamlConsumer))
        .values_max(32);
    /// The well-known attributes that a SAML app gets beside its others.
    SAML_REQUESTED_ATTRIBUTE =
        app_option(90, "saml_requested_attribute", Oauth(OauthSyntax::ClientId))
        .values_max(64);
    /// The domain of a SAML app's scoped attributes.
    SAML_SCOPE = app_option(91, "saml_scope", Oauth(OauthSyntax::SamlScope));
    /// The `RelayState` of a login that a SAML app has not asked for.
    SAML_RELAY_STATE = app_option(92, "saml_relay_state", line(2048));
    /// The ways in which a provider differs from others.
    PROVIDER_QUIRK = provider_row(93, "provider_quirk", Oauth(OauthSyntax::ProviderQuirk))
        .values_max(8).level(FeatureLevel::APP_OPTIONS);
    /// The time for which the access tokens of a client or an API are valid.
    ACCESS_TOKEN_LIFETIME = app_option(94, "access_token_lifetime", TokenLifetime);
    /// The time after a login for which its tokens can be refreshed.
    REFRESH_TOKEN_LIFETIME =
        app_option(95, "refresh_token_lifetime", Oauth(OauthSyntax::RefreshLifetime));
    /// Claims with other names, nested ones, and constants.
    MAPPED_CLAIM = app_option(96, "mapped_claim", Oauth(OauthSyntax::MappedClaim)).values_max(128);
    /// The URL at which a client publishes its keys.
    CLIENT_KEYS_ADDRESS = app_option(97, "client_keys_address", Oauth(OauthSyntax::SecureAddress));
    /// Accepts an endpoint as the audience of a client's assertions.
    ALLOWS_ENDPOINT_AUDIENCE = app_option(98, "allows_endpoint_audience", Flag);
    /// Requires tokens of a client, or for an API, to be bound to a key.
    NEEDS_DPOP = app_option(99, "needs_dpop", Flag);
    /// Requires an app to push its authorization requests.
    NEEDS_PUSHED_REQUESTS = app_option(100, "needs_pushed_requests", Flag);
    /// Gives a client the access tokens of another identity server.
    TOKEN_FORMAT = migrated(101, "token_format", Oauth(OauthSyntax::TokenFormat)).indexed();
    /// The shared roles ([`SHARED_ROLE`]) that appear in a client's tokens.
    ROLE_FILTER = migrated(102, "role_filter", Oauth(OauthSyntax::Verbatim)).values_max(256);
    /// The shared roles that everybody has at a client.
    FIXED_ROLE = migrated(103, "fixed_role", Oauth(OauthSyntax::Verbatim)).values_max(64);
    /// The scopes that a client gets without asking.
    DEFAULT_SCOPE = migrated(104, "default_scope", Oauth(OauthSyntax::Verbatim)).values_max(128);
    /// The scopes that a client gets if it asks.
    OPTIONAL_SCOPE = migrated(105, "optional_scope", Oauth(OauthSyntax::Verbatim)).values_max(128);
    /// The audiences of a client's access tokens.
    TOKEN_AUDIENCE = migrated(106, "token_audience", Oauth(OauthSyntax::Verbatim)).values_max(64);
    /// The patterns of redirect URIs that an earlier identity server accepted.
    REDIRECT_PATTERN = migrated(107, "redirect_pattern", Oauth(OauthSyntax::Verbatim))
        .values_max(64);
    /// Like [`REDIRECT_PATTERN`], for the addresses after a logout.
    LOGOUT_PATTERN = migrated(108, "logout_pattern", Oauth(OauthSyntax::Verbatim)).values_max(64);
    /// The rejected redirect URIs that a pattern matches.
    TRIED_REDIRECT_URI = tried_addresses(109, "tried_redirect_uri");
    /// Like [`TRIED_REDIRECT_URI`], for the addresses after a logout.
    TRIED_LOGOUT_URI = tried_addresses(110, "tried_logout_uri");
    /// Lets a public app log users in without PKCE.
    PKCE_OPTIONAL = migrated(111, "pkce_optional", Flag);
    /// Replaces [`REFRESH_TOKEN_LIFETIME`] for logins with `offline_access`.
    OFFLINE_TOKEN_LIFETIME =
        migrated(112, "offline_token_lifetime", Oauth(OauthSyntax::RefreshLifetime));
    /// The `sub` that an M2M app had at an earlier identity server.
    MACHINE_SUBJECT = migrated(113, "machine_subject", line(255)).unique();
    /// For groups: a role of its members that can appear in any client's tokens.
    SHARED_ROLE = migrated(114, "shared_role", Oauth(OauthSyntax::Verbatim))
        .kinds(ObjectKind::GROUPS);
    /// For groups: the path at an earlier identity server.
    GROUP_PATH = migrated(115, "group_path", Oauth(OauthSyntax::Verbatim))
        .kinds(ObjectKind::GROUPS);
    /// The id that a group or a service has at the source of a migration.
    SOURCE_ID = migration_state(116, "source_id", Oauth(OauthSyntax::Verbatim));
    /// Digests of the values that the last migration has set.
    MIGRATED_VALUES = migration_state(117, "migrated_values", text(16_384));
    /// For groups: the accounts that own it.
    OWNED_BY = delegation_row(118, "owned_by", Reference).values_max(16).indexed();
    /// For groups: the groups whose members own it.
    OWNED_BY_GROUP = delegation_row(119, "owned_by_group", AttributeSyntax::GroupReference)
        .values_max(16).indexed().staff_only();
    /// Lets users ask for membership of a group.
    TAKES_REQUESTS = delegation_row(120, "takes_requests", Flag).indexed();
    /// For groups: the length of the memberships that owners give.
    REVIEW_PERIOD = delegation_row(121, "review_period", Oauth(OauthSyntax::RefreshLifetime));
    /// The rule that decides which users are in a group.
    MEMBER_RULE = managers(122, "member_rule", line(1024))
        .kinds(ObjectKind::GROUPS).level(FeatureLevel::LIFECYCLE).staff_only();
    /// The time at which an inactive account is disabled.
    DORMANCY_DEADLINE = owners(123, "dormancy_deadline", Time)
        .indexed().level(FeatureLevel::LIFECYCLE).changed_by(WriteAccess::Server).staff_only();
    /// Exempts a user from being disabled as inactive.
    NEVER_DORMANT = managers(124, "never_dormant", Flag)
        .level(FeatureLevel::LIFECYCLE).staff_only();
    /// Lists why a user is disabled.
    HOLDS = managers(125, "holds", line(320))
        .values_max(HOLDS_MAX).level(FeatureLevel::HOLDS).staff_only();
    /// Links a user to the entry which checks the password: `SOURCE:ID`.
    PASSWORD_SOURCE = admins(126, "password_source", line(256))
        .unique().level(FeatureLevel::SOURCES).staff_only();
    /// Lets an app's redirect URIs match the paths below them.
    ALLOWS_PATH_WILDCARDS = step_up_option(127, "allows_path_wildcards", Flag);
    /// Lists additional origins whose scripts may send credentials for an app.
    WEB_ORIGIN = step_up_option(128, "web_origin", RedirectUri).values_max(32);
    /// Names the levels of authentication that an app can request.
    ACR_LEVEL = step_up_option(129, "acr_level", Oauth(OauthSyntax::AcrLevel)).values_max(32);
    /// A SAML app's logout endpoint, and then its endpoint for responses.
    SAML_LOGOUT_URL = step_up_option(130, "saml_logout_url", RedirectUri).values_max(2);
    /// Says that a SAML app's logout endpoint has the binding HTTP-POST.
    SAML_LOGOUT_POST = step_up_option(131, "saml_logout_post", Flag);
    /// The public keys that verify a SAML app's logout requests.
    SAML_APP_KEY = step_up_option(132, "saml_app_key", Oauth(OauthSyntax::PublicKey)).values_max(4);
    /// Limits a Keycloak client's introspection to tokens for its audience.
    INTROSPECTS_OWN_AUDIENCE = step_up_option(133, "introspects_own_audience", Flag);
    /// The time of the last password change, as a user's source writes it.
    SOURCE_PASSWORD_TIME = admins(134, "source_password_time", line(64))
        .level(FeatureLevel::SAFE_DEFAULTS).staff_only();
    /// Lets a service have `http://` URLs on hosts other than loopback.
    ALLOWS_PLAIN_HTTP = app_option(135, "allows_plain_http", Flag)
        .level(FeatureLevel::SAFE_DEFAULTS);
    /// The other names that a user logs in with, such as a UPN.
    LOGIN_ALIAS = admins(136, "login_alias", line(256))
        .values_max(4).unique().level(FeatureLevel::SAFE_DEFAULTS).staff_only();
    /// Lists, for each source, the attributes that it has written.
    SOURCE_ATTRIBUTES = sync_state(137, "source_attributes", 8192);
    /// Lists the LDAP replicas which have reported a loss of access.
    SOURCE_REVOCATIONS = sync_state(138, "source_revocations", 512);
    /// The types of events that an app's webhook gets in addition to changes.
    WEBHOOK_EVENTS = target_row(139, "webhook_events", Oauth(OauthSyntax::EventType))
        .values_max(16).level(FeatureLevel::EVENTS);
}

/// An attribute in which syncs keep their state for an account or a group. Only staff read it.
fn sync_state(number: u32, name: &'static str, bytes_max: usize) -> SchemaAttribute {
    admins(number, name, line(bytes_max))
        .kinds(ObjectKind::ALL)
        .values_max(16)
        .level(FeatureLevel::SAFE_DEFAULTS)
        .staff_only()
}

/// An option of apps that needs feature level 15.
fn step_up_option(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_option(number, name, syntax).level(FeatureLevel::STEP_UP)
}

/// An attribute by which a service behaves as it did at another identity server.
fn migrated(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_row(number, name, syntax).level(FeatureLevel::MIGRATIONS)
}

/// A list of URLs from unauthenticated requests. Only staff read it.
fn tried_addresses(number: u32, name: &'static str) -> SchemaAttribute {
    migrated(number, name, RedirectUri)
        .values_max(TriedAddress::LISTED_MAX)
        .staff_only()
}

/// An attribute in which a migration keeps its state for a group or a service. Only staff read it.
fn migration_state(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    migrated(number, name, syntax)
        .kinds(&[ObjectKind::Group, ObjectKind::Service])
        .staff_only()
}

/// An option of apps, APIs and M2M apps that needs feature level 14.
fn app_option(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_row(number, name, syntax).level(FeatureLevel::APP_OPTIONS)
}

/// An option of a SCIM target that needs feature level 14.
fn scim_option(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    target_row(number, name, syntax).level(FeatureLevel::EVIDENCE)
}

/// An attribute that restricts an app, an API or an M2M app.
fn restriction(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_row(number, name, syntax).level(FeatureLevel::STATED_ACCESS)
}

/// An attribute that says where an object comes from. Only staff read it.
fn import_row(number: u32, name: &'static str, bytes_max: usize) -> SchemaAttribute {
    admins(number, name, line(bytes_max))
        .kinds(ObjectKind::USERS)
        .level(FeatureLevel::IMPORTS)
        .staff_only()
}

/// An attribute that decides who can log in via an identity provider. Only staff read it.
fn provider_row(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_row(number, name, syntax)
        .level(FeatureLevel::PROVIDERS)
        .staff_only()
}

/// A flag that lifts a restriction of a provider.
fn provider_permission(number: u32, name: &'static str) -> SchemaAttribute {
    provider_row(number, name, Flag).level(FeatureLevel::BOUND_ACCOUNTS)
}

/// An attribute of SCIM targets and webhook endpoints. Only staff read it, because some URLs
/// contain a key.
fn target_row(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_row(number, name, syntax)
        .level(FeatureLevel::DELIVERIES)
        .staff_only()
}

/// An attribute for the owners, requests and reviews of a group.
fn delegation_row(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    managers(number, name, syntax)
        .kinds(ObjectKind::GROUPS)
        .level(FeatureLevel::DELEGATION)
}

/// An attribute of groups that users may join. Only staff read it, because it names other groups.
fn join_row(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    admins(number, name, syntax)
        .kinds(ObjectKind::GROUPS)
        .level(FeatureLevel::DEADLINES)
        .staff_only()
}

/// An attribute of apps, APIs and M2M apps that decides which tokens they get.
fn client_row(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    app_row(number, name, syntax).level(FeatureLevel::APIS)
}

/// A flag by which an app or a group sets a requirement for logins.
fn login_requirement(number: u32, name: &'static str) -> SchemaAttribute {
    admins(number, name, Flag)
        .kinds(&[ObjectKind::Group, ObjectKind::Service])
        .indexed()
        .level(FeatureLevel::SECOND_FACTORS)
}

/// A single-valued attribute of users that the account's owner, user managers and admins can
/// change.
pub(super) fn owners(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        number: AttributeNumber(number),
        level: FeatureLevel::BASE,
        name: Cow::Borrowed(name),
        ldap: &[],
        scim: "",
        kinds: ObjectKind::USERS,
        required: false,
        syntax,
        values_max: 1,
        unique: false,
        indexed: false,
        never_reused: false,
        changed_by: WriteAccess::Owner,
        read_by: ReadAccess::Everyone,
    }
}

/// A single-valued attribute of users that only user managers and admins can change.
fn managers(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    owners(number, name, syntax).changed_by(WriteAccess::Manager)
}

/// A single-valued attribute of users that only admins can change.
fn admins(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    owners(number, name, syntax).changed_by(WriteAccess::Operator)
}

/// A single-valued attribute of apps, that is, of service accounts that use single sign-on. Only
/// admins can change it, because it decides where users' logins are sent.
fn app_row(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    admins(number, name, syntax)
        .kinds(ObjectKind::SERVICES)
        .level(FeatureLevel::SSO)
}

fn line(bytes_max: usize) -> AttributeSyntax {
    AttributeSyntax::Line { bytes_max }
}

fn text(bytes_max: usize) -> AttributeSyntax {
    AttributeSyntax::Text { bytes_max }
}

/// Setters for the rows of this table.
impl SchemaAttribute {
    fn level(self, level: FeatureLevel) -> Self {
        Self { level, ..self }
    }

    fn kinds(self, kinds: &'static [ObjectKind]) -> Self {
        Self { kinds, ..self }
    }

    fn values_max(self, values_max: usize) -> Self {
        Self { values_max, ..self }
    }

    fn ldap(self, ldap: &'static [&'static str]) -> Self {
        Self { ldap, ..self }
    }

    fn scim(self, scim: &'static str) -> Self {
        Self { scim, ..self }
    }

    fn changed_by(self, changed_by: WriteAccess) -> Self {
        Self { changed_by, ..self }
    }

    fn staff_only(self) -> Self {
        Self {
            read_by: ReadAccess::Staff,
            ..self
        }
    }

    fn required(self) -> Self {
        Self {
            required: true,
            ..self
        }
    }

    fn unique(self) -> Self {
        Self {
            unique: true,
            ..self
        }
    }

    fn indexed(self) -> Self {
        Self {
            indexed: true,
            ..self
        }
    }

    fn never_reused(self) -> Self {
        Self {
            never_reused: true,
            ..self
        }
    }
}

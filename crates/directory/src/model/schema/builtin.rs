//! The built-in attributes.
//!
//! To add an attribute, add a row here. Storage, the API, the command line, import and export read
//! this table and name no attributes themselves. A site may have taken the new name, so other code
//! finds the attribute by its number or by
//! [`Schema::by_builtin_name`](super::Schema::by_builtin_name).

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

/// The built-in attributes, in the order of their numbers. Each row starts from one of the
/// constructors below, which take the number and the name. `owners` (the account itself),
/// `managers` and `admins` say who may change the attribute. The other constructors add defaults
/// for one feature, such as its feature level. *Staff* are admins and accounts with a role; an
/// account can also read its own `staff_only` attributes.
pub(super) fn rows() -> Vec<SchemaAttribute> {
    vec![
        owners(1, "login_name", AttributeSyntax::LoginName)
            .kinds(ObjectKind::ACCOUNTS)
            .required()
            .unique()
            .ldap(&["uid"])
            .scim("userName"),
        owners(2, "real_name", AttributeSyntax::RealName)
            .required()
            .ldap(&["cn", "displayName"])
            .scim("displayName"),
        managers(3, "given_name", line(128))
            .ldap(&["givenName"])
            .scim("name.givenName"),
        managers(4, "family_name", line(128))
            .indexed()
            .ldap(&["sn"])
            .scim("name.familyName"),
        managers(5, "mail", AttributeSyntax::Mail)
            .kinds(ObjectKind::ACCOUNTS)
            .values_max(16)
            .unique()
            .ldap(&["mail"])
            .scim("emails"),
        owners(6, "phone", AttributeSyntax::Phone)
            .values_max(16)
            .ldap(&["telephoneNumber"])
            .scim("phoneNumbers"),
        managers(7, "title", line(256))
            .indexed()
            .ldap(&["title"])
            .scim("title"),
        managers(8, "department", line(256))
            .indexed()
            .ldap(&["departmentNumber"])
            .scim("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:department"),
        managers(9, "employee_number", line(64))
            .unique()
            .staff_only()
            .ldap(&["employeeNumber"])
            .scim("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:employeeNumber"),
        owners(10, "locale", AttributeSyntax::Language)
            .ldap(&["preferredLanguage"])
            .scim("preferredLanguage"),
        owners(11, "zone", AttributeSyntax::Zone).scim("timezone"),
        owners(12, "ssh_public_key", AttributeSyntax::SshKey)
            .kinds(ObjectKind::ACCOUNTS)
            .values_max(64)
            .ldap(&["sshPublicKey"]),
        managers(13, "description", text(4096))
            .kinds(ObjectKind::ALL)
            .ldap(&["description"]),
        managers(14, "group_name", AttributeSyntax::GroupName)
            .kinds(ObjectKind::GROUPS)
            .required()
            .unique()
            .ldap(&["cn"])
            .scim("displayName"),
        admins(15, "posix_number", AttributeSyntax::PosixNumber)
            .kinds(ObjectKind::ALL)
            .unique()
            .never_reused()
            .ldap(&["gidNumber", "uidNumber"]),
        managers(16, "home", AttributeSyntax::Path)
            .kinds(ObjectKind::ACCOUNTS)
            .ldap(&["homeDirectory"]),
        managers(17, "shell", AttributeSyntax::Path)
            .kinds(ObjectKind::ACCOUNTS)
            .ldap(&["loginShell"]),
        managers(18, "gecos", AttributeSyntax::Gecos)
            .kinds(ObjectKind::ACCOUNTS)
            .ldap(&["gecos"]),
        // SCIM's `active` has the opposite value: an account is active if it is not disabled.
        managers(19, "disabled", Flag)
            .kinds(ObjectKind::ACCOUNTS)
            .scim("active"),
        managers(20, "valid_from", Time).kinds(ObjectKind::ACCOUNTS),
        managers(21, "expires", Time).kinds(ObjectKind::ACCOUNTS),
        admins(22, "role", AttributeSyntax::Role)
            .kinds(ObjectKind::GROUPS)
            .values_max(Role::ALL.len())
            .indexed(),
        managers(23, "manager", Reference)
            .kinds(ObjectKind::ACCOUNTS)
            .indexed()
            .level(FeatureLevel::REFERENCES)
            .ldap(&["manager"])
            .scim("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager"),
        managers(24, "external_id", line(256))
            .kinds(ObjectKind::ALL)
            .values_max(16)
            .unique()
            .level(FeatureLevel::SERVICES)
            .scim("externalId"),
        managers(25, "locked_until", Time)
            .kinds(ObjectKind::ACCOUNTS)
            .level(FeatureLevel::LOCKS),
        // Redirect URIs are indexed, so that listing the apps does not read all accounts.
        app_row(26, "redirect_uri", RedirectUri)
            .values_max(32)
            .indexed(),
        app_row(27, "logout_uri", RedirectUri).values_max(32),
        app_row(28, "logout_notice_address", WebAddress),
        app_row(29, "app_address", WebAddress),
        app_row(30, "public_client", Flag),
        app_row(31, "asks_consent", Flag),
        managers(32, "opens_app", Reference)
            .kinds(ObjectKind::GROUPS)
            .values_max(256)
            .indexed()
            .level(FeatureLevel::SSO),
        app_row(33, "app_name", line(64)),
        app_row(34, "id_token_lifetime", TokenLifetime).level(FeatureLevel::APP_TOKEN_OPTIONS),
        app_row(35, "signing_algorithm", AttributeSyntax::SigningAlgorithm)
            .level(FeatureLevel::APP_TOKEN_OPTIONS),
        owners(36, "second_factors", line(16))
            .values_max(2)
            .indexed()
            .level(FeatureLevel::SECOND_FACTORS)
            .changed_by(WriteAccess::Server)
            .staff_only(),
        login_requirement(37, "needs_second_factor"),
        login_requirement(38, "needs_fresh_login"),
        client_row(39, "api_address", Oauth(OauthSyntax::ApiAddress)).unique(),
        client_row(40, "api_scope", Oauth(OauthSyntax::Scope)).values_max(ApiAccess::SCOPES_MAX),
        client_row(41, "calls_api", Reference)
            .values_max(64)
            .indexed(),
        client_row(42, "grants", Oauth(OauthSyntax::Grant))
            .values_max(256)
            .kinds(ObjectKind::GROUPS)
            .indexed(),
        client_row(43, "claim", Oauth(OauthSyntax::Claim)).values_max(32),
        client_row(44, "staff_claim", Oauth(OauthSyntax::Claim)).values_max(32),
        client_row(45, "group_filter", line(128)).values_max(32),
        client_row(46, "subject", Oauth(OauthSyntax::Subject)),
        client_row(47, "client_alias", Oauth(OauthSyntax::ClientId))
            .values_max(8)
            .unique(),
        client_row(48, "client_key", Oauth(OauthSyntax::PublicKey)).values_max(8),
        client_row(49, "allows_registration", Flag).indexed(),
        target_row(50, "scim_address", WebAddress),
        target_row(51, "scim_adopts", Flag),
        target_row(52, "scim_deletes", Flag),
        target_row(53, "webhook_address", WebAddress),
        join_row(54, "may_join", AttributeSyntax::GroupReference)
            .values_max(16)
            .indexed(),
        join_row(55, "longest_membership", TokenLifetime),
        client_row(56, "saml_entity", Oauth(OauthSyntax::ClientId)).unique(),
        client_row(57, "saml_attribute", Oauth(OauthSyntax::SamlAttribute)).values_max(32),
        client_row(58, "saml_key", line(16)),
        provider_row(59, "provider_issuer", WebAddress).indexed(),
        provider_row(60, "provider_preset", Oauth(OauthSyntax::ProviderPreset)),
        provider_row(61, "provider_client_id", Oauth(OauthSyntax::ClientId)),
        provider_row(62, "provider_scope", Oauth(OauthSyntax::ClientId)).values_max(16),
        provider_row(63, "provider_admits", Oauth(OauthSyntax::ClaimValue)).values_max(64),
        provider_row(64, "provider_creates", Flag),
        provider_row(65, "provider_links_by", Oauth(OauthSyntax::LinkingClaim)),
        provider_row(66, "provider_trusted_amr", line(128)).values_max(8),
        provider_row(67, "provider_keys", text(16_384)),
        provider_row(68, "provider_link", Oauth(OauthSyntax::Link))
            .values_max(16)
            .kinds(ObjectKind::USERS)
            .unique()
            .changed_by(WriteAccess::Server),
        provider_row(69, "follows_claim", Oauth(OauthSyntax::ProviderClaim))
            .values_max(16)
            .kinds(ObjectKind::GROUPS)
            .indexed(),
        provider_row(70, "workload", Oauth(OauthSyntax::Workload)).values_max(16),
        import_row(71, "former_subject", 255).unique(),
        import_row(72, "managed_by", 128).kinds(ObjectKind::ALL),
        import_row(73, "migrated_state", 64),
        restriction(74, "open_to", Oauth(OauthSyntax::OpenTo)),
        restriction(75, "client_flow", Oauth(OauthSyntax::Flow)).values_max(Flow::ALL.len()),
        restriction(76, "needs_pkce", Flag),
        provider_permission(77, "provider_allows_local_logins"),
        provider_permission(78, "provider_allows_guests"),
        provider_permission(79, "provider_confirms_names"),
        managers(80, "confirmed_login_name", line(256))
            .level(FeatureLevel::CONFIRMED_NAMES)
            .staff_only(),
        restriction(81, "needs_confirmed_name", Flag),
        scim_option(82, "scim_user_name", Oauth(OauthSyntax::ScimUserName)),
        scim_option(83, "scim_lacks", Oauth(OauthSyntax::ScimFeature)).values_max(16),
        scim_option(84, "scim_brakes_creation", Flag),
        scim_option(85, "scim_token_address", WebAddress),
        scim_option(86, "scim_client_id", Oauth(OauthSyntax::ClientId)),
        scim_option(87, "scim_scope", Oauth(OauthSyntax::ClientId)).values_max(16),
        app_option(88, "saml_strict", Flag),
        app_option(89, "saml_consumer_index", Oauth(OauthSyntax::SamlConsumer)).values_max(32),
        app_option(90, "saml_requested_attribute", Oauth(OauthSyntax::ClientId)).values_max(64),
        app_option(91, "saml_scope", Oauth(OauthSyntax::SamlScope)),
        app_option(92, "saml_relay_state", line(2048)),
        provider_row(93, "provider_quirk", Oauth(OauthSyntax::ProviderQuirk))
            .values_max(8)
            .level(FeatureLevel::APP_OPTIONS),
        app_option(94, "access_token_lifetime", TokenLifetime),
        app_option(
            95,
            "refresh_token_lifetime",
            Oauth(OauthSyntax::RefreshLifetime),
        ),
        app_option(96, "mapped_claim", Oauth(OauthSyntax::MappedClaim)).values_max(128),
        app_option(97, "client_keys_address", Oauth(OauthSyntax::SecureAddress)),
        app_option(98, "allows_endpoint_audience", Flag),
        app_option(99, "needs_dpop", Flag),
        app_option(100, "needs_pushed_requests", Flag),
        migrated(101, "token_format", Oauth(OauthSyntax::TokenFormat)).indexed(),
        migrated(102, "role_filter", Oauth(OauthSyntax::Verbatim)).values_max(256),
        migrated(103, "fixed_role", Oauth(OauthSyntax::Verbatim)).values_max(64),
        migrated(104, "default_scope", Oauth(OauthSyntax::Verbatim)).values_max(128),
        migrated(105, "optional_scope", Oauth(OauthSyntax::Verbatim)).values_max(128),
        migrated(106, "token_audience", Oauth(OauthSyntax::Verbatim)).values_max(64),
        migrated(107, "redirect_pattern", Oauth(OauthSyntax::Verbatim)).values_max(64),
        migrated(108, "logout_pattern", Oauth(OauthSyntax::Verbatim)).values_max(64),
        tried_addresses(109, "tried_redirect_uri"),
        tried_addresses(110, "tried_logout_uri"),
        migrated(111, "pkce_optional", Flag),
        migrated(
            112,
            "offline_token_lifetime",
            Oauth(OauthSyntax::RefreshLifetime),
        ),
        migrated(113, "machine_subject", line(255)).unique(),
        migrated(114, "shared_role", Oauth(OauthSyntax::Verbatim)).kinds(ObjectKind::GROUPS),
        migrated(115, "group_path", Oauth(OauthSyntax::Verbatim)).kinds(ObjectKind::GROUPS),
        migration_state(116, "source_id", Oauth(OauthSyntax::Verbatim)),
        migration_state(117, "migrated_values", text(16_384)),
        delegation_row(118, "owned_by", Reference)
            .values_max(16)
            .indexed(),
        delegation_row(119, "owned_by_group", AttributeSyntax::GroupReference)
            .values_max(16)
            .indexed()
            .staff_only(),
        delegation_row(120, "takes_requests", Flag).indexed(),
        delegation_row(121, "review_period", Oauth(OauthSyntax::RefreshLifetime)),
        managers(122, "member_rule", line(1024))
            .kinds(ObjectKind::GROUPS)
            .level(FeatureLevel::LIFECYCLE)
            .staff_only(),
        owners(123, "dormancy_deadline", Time)
            .indexed()
            .level(FeatureLevel::LIFECYCLE)
            .changed_by(WriteAccess::Server)
            .staff_only(),
        managers(124, "never_dormant", Flag)
            .level(FeatureLevel::LIFECYCLE)
            .staff_only(),
        managers(125, "holds", line(320))
            .values_max(HOLDS_MAX)
            .level(FeatureLevel::HOLDS)
            .staff_only(),
        admins(126, "password_source", line(256))
            .unique()
            .level(FeatureLevel::SOURCES)
            .staff_only(),
        step_up_option(127, "allows_path_wildcards", Flag),
        step_up_option(128, "web_origin", RedirectUri).values_max(32),
        step_up_option(129, "acr_level", Oauth(OauthSyntax::AcrLevel)).values_max(32),
        step_up_option(130, "saml_logout_url", RedirectUri).values_max(2),
        step_up_option(131, "saml_logout_post", Flag),
        step_up_option(132, "saml_app_key", Oauth(OauthSyntax::PublicKey)).values_max(4),
        step_up_option(133, "introspects_own_audience", Flag),
        admins(134, "source_password_time", line(64))
            .level(FeatureLevel::SAFE_DEFAULTS)
            .staff_only(),
        app_option(135, "allows_plain_http", Flag).level(FeatureLevel::SAFE_DEFAULTS),
        admins(136, "login_alias", line(256))
            .values_max(4)
            .unique()
            .level(FeatureLevel::SAFE_DEFAULTS)
            .staff_only(),
        sync_state(137, "source_attributes", 8192),
        sync_state(138, "source_revocations", 512),
    ]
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

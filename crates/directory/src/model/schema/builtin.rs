//! The built-in attributes.
//!
//! To add an attribute, add a row here. Storage, the API, the command line, import and export read this table and name
//! no attributes themselves. A site may have taken the new name, so other code finds the attribute by its number or by
//! [`Schema::by_usual_name`](super::Schema::by_usual_name).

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
        syntax::{AttributeSyntax, OauthSyntax},
    },
    permissions::Role,
};

/// The built-in attributes, in the order of their numbers.
pub(super) fn rows() -> Vec<SchemaAttribute> {
    use AttributeSyntax::Oauth;
    vec![
        SchemaAttribute {
            kinds: ObjectKind::ACCOUNTS,
            required: true,
            unique: true,
            ldap: &["uid"],
            scim: "userName",
            ..owners(1, "login_name", AttributeSyntax::LoginName)
        },
        SchemaAttribute {
            required: true,
            ldap: &["cn", "displayName"],
            scim: "displayName",
            ..owners(2, "real_name", AttributeSyntax::RealName)
        },
        SchemaAttribute {
            ldap: &["givenName"],
            scim: "name.givenName",
            ..managers(3, "given_name", AttributeSyntax::Line { bytes_max: 128 })
        },
        SchemaAttribute {
            indexed: true,
            ldap: &["sn"],
            scim: "name.familyName",
            ..managers(4, "family_name", AttributeSyntax::Line { bytes_max: 128 })
        },
        SchemaAttribute {
            kinds: ObjectKind::ACCOUNTS,
            values_max: 16,
            unique: true,
            ldap: &["mail"],
            scim: "emails",
            ..managers(5, "mail", AttributeSyntax::Mail)
        },
        SchemaAttribute {
            values_max: 16,
            ldap: &["telephoneNumber"],
            scim: "phoneNumbers",
            ..owners(6, "phone", AttributeSyntax::Phone)
        },
        SchemaAttribute {
            indexed: true,
            ldap: &["title"],
            scim: "title",
            ..managers(7, "title", AttributeSyntax::Line { bytes_max: 256 })
        },
        SchemaAttribute {
            indexed: true,
            ldap: &["departmentNumber"],
            scim: "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:department",
            ..managers(8, "department", AttributeSyntax::Line { bytes_max: 256 })
        },
        SchemaAttribute {
            unique: true,
            read_by: ReadAccess::Staff,
            ldap: &["employeeNumber"],
            scim: "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:employeeNumber",
            ..managers(
                9,
                "employee_number",
                AttributeSyntax::Line { bytes_max: 64 },
            )
        },
        SchemaAttribute {
            ldap: &["preferredLanguage"],
            scim: "preferredLanguage",
            ..owners(10, "locale", AttributeSyntax::Language)
        },
        SchemaAttribute {
            scim: "timezone",
            ..owners(11, "zone", AttributeSyntax::Zone)
        },
        SchemaAttribute {
            kinds: ObjectKind::ACCOUNTS,
            values_max: 64,
            ldap: &["sshPublicKey"],
            ..owners(12, "ssh_public_key", AttributeSyntax::SshKey)
        },
        SchemaAttribute {
            kinds: ObjectKind::ALL,
            ldap: &["description"],
            ..managers(13, "description", AttributeSyntax::Text { bytes_max: 4096 })
        },
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            required: true,
            unique: true,
            ldap: &["cn"],
            scim: "displayName",
            ..managers(14, "group_name", AttributeSyntax::GroupName)
        },
        SchemaAttribute {
            kinds: ObjectKind::ALL,
            unique: true,
            never_reused: true,
            ldap: &["gidNumber", "uidNumber"],
            ..operators(15, "posix_number", AttributeSyntax::PosixNumber)
        },
        SchemaAttribute {
            ldap: &["homeDirectory"],
            ..of_accounts(managers(16, "home", AttributeSyntax::Path))
        },
        SchemaAttribute {
            ldap: &["loginShell"],
            ..of_accounts(managers(17, "shell", AttributeSyntax::Path))
        },
        SchemaAttribute {
            ldap: &["gecos"],
            ..of_accounts(managers(18, "gecos", AttributeSyntax::Gecos))
        },
        SchemaAttribute {
            // SCIM's `active` has the opposite value: an account is active if it is not disabled.
            scim: "active",
            ..of_accounts(managers(19, "disabled", AttributeSyntax::Flag))
        },
        of_accounts(managers(20, "valid_from", AttributeSyntax::Time)),
        of_accounts(managers(21, "expires", AttributeSyntax::Time)),
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            values_max: Role::ALL.len(),
            indexed: true,
            ..operators(22, "role", AttributeSyntax::Role)
        },
        SchemaAttribute {
            indexed: true,
            level: FeatureLevel::REFERENCES,
            ldap: &["manager"],
            scim: "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager",
            ..of_accounts(managers(23, "manager", AttributeSyntax::Reference))
        },
        SchemaAttribute {
            kinds: ObjectKind::ALL,
            values_max: 16,
            unique: true,
            level: FeatureLevel::SERVICES,
            scim: "externalId",
            ..managers(24, "external_id", AttributeSyntax::Line { bytes_max: 256 })
        },
        SchemaAttribute {
            level: FeatureLevel::LOCKS,
            ..of_accounts(managers(25, "locked_until", AttributeSyntax::Time))
        },
        SchemaAttribute {
            values_max: 32,
            // Redirect URIs are indexed, so that listing the apps does not read all accounts.
            indexed: true,
            ..of_apps(26, "redirect_uri", AttributeSyntax::RedirectUri)
        },
        SchemaAttribute {
            values_max: 32,
            ..of_apps(27, "logout_uri", AttributeSyntax::RedirectUri)
        },
        of_apps(28, "logout_notice_address", AttributeSyntax::WebAddress),
        of_apps(29, "app_address", AttributeSyntax::WebAddress),
        of_apps(30, "public_client", AttributeSyntax::Flag),
        of_apps(31, "asks_consent", AttributeSyntax::Flag),
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            values_max: 256,
            indexed: true,
            level: FeatureLevel::SSO,
            ..managers(32, "opens_app", AttributeSyntax::Reference)
        },
        of_apps(33, "app_name", AttributeSyntax::Line { bytes_max: 64 }),
        SchemaAttribute {
            level: FeatureLevel::APP_TOKEN_OPTIONS,
            ..of_apps(34, "id_token_lifetime", AttributeSyntax::TokenLifetime)
        },
        SchemaAttribute {
            level: FeatureLevel::APP_TOKEN_OPTIONS,
            ..of_apps(35, "signing_algorithm", AttributeSyntax::SigningAlgorithm)
        },
        SchemaAttribute {
            values_max: 2,
            indexed: true,
            level: FeatureLevel::SECOND_FACTORS,
            changed_by: WriteAccess::Server,
            read_by: ReadAccess::Staff,
            ..owners(
                36,
                "second_factors",
                AttributeSyntax::Line { bytes_max: 16 },
            )
        },
        login_requirement(37, "needs_second_factor"),
        login_requirement(38, "needs_fresh_login"),
        SchemaAttribute {
            unique: true,
            ..of_clients(39, "api_address", Oauth(OauthSyntax::ApiAddress), 1)
        },
        of_clients(
            40,
            "api_scope",
            Oauth(OauthSyntax::Scope),
            ApiAccess::SCOPES_MAX,
        ),
        SchemaAttribute {
            indexed: true,
            ..of_clients(41, "calls_api", AttributeSyntax::Reference, 64)
        },
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            indexed: true,
            ..of_clients(42, "grants", Oauth(OauthSyntax::Grant), 256)
        },
        of_clients(43, "claim", Oauth(OauthSyntax::Claim), 32),
        of_clients(44, "staff_claim", Oauth(OauthSyntax::Claim), 32),
        of_clients(
            45,
            "group_filter",
            AttributeSyntax::Line { bytes_max: 128 },
            32,
        ),
        of_clients(46, "subject", Oauth(OauthSyntax::Subject), 1),
        SchemaAttribute {
            unique: true,
            ..of_clients(47, "client_alias", Oauth(OauthSyntax::ClientId), 8)
        },
        of_clients(48, "client_key", Oauth(OauthSyntax::PublicKey), 8),
        SchemaAttribute {
            indexed: true,
            ..of_clients(49, "allows_registration", AttributeSyntax::Flag, 1)
        },
        of_receivers(50, "scim_address", AttributeSyntax::WebAddress),
        of_receivers(51, "scim_adopts", AttributeSyntax::Flag),
        of_receivers(52, "scim_deletes", AttributeSyntax::Flag),
        of_receivers(53, "webhook_address", AttributeSyntax::WebAddress),
        SchemaAttribute {
            values_max: 16,
            indexed: true,
            ..of_joinable_groups(54, "may_join", AttributeSyntax::GroupReference)
        },
        of_joinable_groups(55, "longest_membership", AttributeSyntax::TokenLifetime),
        SchemaAttribute {
            unique: true,
            ..of_clients(56, "saml_entity", Oauth(OauthSyntax::ClientId), 1)
        },
        of_clients(57, "saml_attribute", Oauth(OauthSyntax::SamlAttribute), 32),
        of_clients(58, "saml_key", AttributeSyntax::Line { bytes_max: 16 }, 1),
        SchemaAttribute {
            indexed: true,
            ..of_providers(59, "provider_issuer", AttributeSyntax::WebAddress, 1)
        },
        of_providers(60, "provider_preset", Oauth(OauthSyntax::ProviderPreset), 1),
        of_providers(61, "provider_client_id", Oauth(OauthSyntax::ClientId), 1),
        of_providers(62, "provider_scope", Oauth(OauthSyntax::ClientId), 16),
        of_providers(63, "provider_admits", Oauth(OauthSyntax::ClaimValue), 64),
        of_providers(64, "provider_creates", AttributeSyntax::Flag, 1),
        of_providers(65, "provider_links_by", Oauth(OauthSyntax::LinkingClaim), 1),
        of_providers(
            66,
            "provider_trusted_amr",
            AttributeSyntax::Line { bytes_max: 128 },
            8,
        ),
        of_providers(
            67,
            "provider_keys",
            AttributeSyntax::Text { bytes_max: 16_384 },
            1,
        ),
        SchemaAttribute {
            kinds: ObjectKind::PERSONS,
            unique: true,
            changed_by: WriteAccess::Server,
            ..of_providers(68, "provider_link", Oauth(OauthSyntax::Link), 16)
        },
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            indexed: true,
            ..of_providers(69, "follows_claim", Oauth(OauthSyntax::ProviderClaim), 16)
        },
        of_providers(70, "workload", Oauth(OauthSyntax::Workload), 16),
        SchemaAttribute {
            unique: true,
            ..of_imports(71, "former_subject", 255)
        },
        SchemaAttribute {
            kinds: ObjectKind::ALL,
            ..of_imports(72, "managed_by", 128)
        },
        of_imports(73, "migrated_state", 64),
        restriction(74, "open_to", Oauth(OauthSyntax::OpenTo)),
        SchemaAttribute {
            values_max: Flow::ALL.len(),
            ..restriction(75, "client_flow", Oauth(OauthSyntax::Flow))
        },
        restriction(76, "needs_pkce", AttributeSyntax::Flag),
        provider_permission(77, "provider_allows_local_logins"),
        provider_permission(78, "provider_allows_guests"),
        provider_permission(79, "provider_confirms_names"),
        SchemaAttribute {
            level: FeatureLevel::CONFIRMED_NAMES,
            read_by: ReadAccess::Staff,
            ..managers(
                80,
                "confirmed_login_name",
                AttributeSyntax::Line { bytes_max: 256 },
            )
        },
        restriction(81, "needs_confirmed_name", AttributeSyntax::Flag),
        scim_option(82, "scim_user_name", Oauth(OauthSyntax::ScimUserName), 1),
        scim_option(83, "scim_lacks", Oauth(OauthSyntax::ScimFeature), 16),
        scim_option(84, "scim_brakes_creation", AttributeSyntax::Flag, 1),
        scim_option(85, "scim_token_address", AttributeSyntax::WebAddress, 1),
        scim_option(86, "scim_client_id", Oauth(OauthSyntax::ClientId), 1),
        scim_option(87, "scim_scope", Oauth(OauthSyntax::ClientId), 16),
        app_option(88, "saml_strict", AttributeSyntax::Flag, 1),
        app_option(
            89,
            "saml_consumer_index",
            Oauth(OauthSyntax::SamlConsumer),
            32,
        ),
        app_option(
            90,
            "saml_requested_attribute",
            Oauth(OauthSyntax::ClientId),
            64,
        ),
        app_option(91, "saml_scope", Oauth(OauthSyntax::SamlScope), 1),
        app_option(
            92,
            "saml_relay_state",
            AttributeSyntax::Line { bytes_max: 2048 },
            1,
        ),
        SchemaAttribute {
            level: FeatureLevel::APP_OPTIONS,
            ..of_providers(93, "provider_quirk", Oauth(OauthSyntax::ProviderQuirk), 8)
        },
        app_option(
            94,
            "access_token_lifetime",
            AttributeSyntax::TokenLifetime,
            1,
        ),
        app_option(
            95,
            "refresh_token_lifetime",
            Oauth(OauthSyntax::RefreshLifetime),
            1,
        ),
        app_option(96, "mapped_claim", Oauth(OauthSyntax::MappedClaim), 128),
        app_option(
            97,
            "client_keys_address",
            Oauth(OauthSyntax::SecureAddress),
            1,
        ),
        app_option(98, "allows_endpoint_audience", AttributeSyntax::Flag, 1),
        app_option(99, "needs_dpop", AttributeSyntax::Flag, 1),
        app_option(100, "needs_pushed_requests", AttributeSyntax::Flag, 1),
        SchemaAttribute {
            indexed: true,
            ..migrated(101, "token_format", Oauth(OauthSyntax::TokenFormat), 1)
        },
        migrated(102, "role_filter", Oauth(OauthSyntax::Verbatim), 256),
        migrated(103, "fixed_role", Oauth(OauthSyntax::Verbatim), 64),
        migrated(104, "default_scope", Oauth(OauthSyntax::Verbatim), 128),
        migrated(105, "optional_scope", Oauth(OauthSyntax::Verbatim), 128),
        migrated(106, "token_audience", Oauth(OauthSyntax::Verbatim), 64),
        migrated(107, "redirect_pattern", Oauth(OauthSyntax::Verbatim), 64),
        migrated(108, "logout_pattern", Oauth(OauthSyntax::Verbatim), 64),
        tried_addresses(109, "tried_redirect_uri"),
        tried_addresses(110, "tried_logout_uri"),
        migrated(111, "pkce_optional", AttributeSyntax::Flag, 1),
        migrated(
            112,
            "offline_token_lifetime",
            Oauth(OauthSyntax::RefreshLifetime),
            1,
        ),
        SchemaAttribute {
            unique: true,
            ..migrated(
                113,
                "machine_subject",
                AttributeSyntax::Line { bytes_max: 255 },
                1,
            )
        },
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            ..migrated(114, "shared_role", Oauth(OauthSyntax::Verbatim), 1)
        },
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            ..migrated(115, "group_path", Oauth(OauthSyntax::Verbatim), 1)
        },
        migration_state(116, "source_id", Oauth(OauthSyntax::Verbatim)),
        migration_state(
            117,
            "migrated_values",
            AttributeSyntax::Text { bytes_max: 16_384 },
        ),
        SchemaAttribute {
            values_max: 16,
            indexed: true,
            ..of_delegated_groups(118, "owned_by", AttributeSyntax::Reference)
        },
        SchemaAttribute {
            values_max: 16,
            indexed: true,
            read_by: ReadAccess::Staff,
            ..of_delegated_groups(119, "owned_by_group", AttributeSyntax::GroupReference)
        },
        SchemaAttribute {
            indexed: true,
            ..of_delegated_groups(120, "takes_requests", AttributeSyntax::Flag)
        },
        of_delegated_groups(121, "review_period", Oauth(OauthSyntax::RefreshLifetime)),
        SchemaAttribute {
            kinds: ObjectKind::GROUPS,
            level: FeatureLevel::LIFECYCLE,
            read_by: ReadAccess::Staff,
            ..managers(
                122,
                "member_rule",
                AttributeSyntax::Line { bytes_max: 1024 },
            )
        },
        SchemaAttribute {
            indexed: true,
            level: FeatureLevel::LIFECYCLE,
            changed_by: WriteAccess::Server,
            read_by: ReadAccess::Staff,
            ..owners(123, "dormancy_deadline", AttributeSyntax::Time)
        },
        SchemaAttribute {
            level: FeatureLevel::LIFECYCLE,
            read_by: ReadAccess::Staff,
            ..managers(124, "never_dormant", AttributeSyntax::Flag)
        },
        SchemaAttribute {
            values_max: HOLDS_MAX,
            level: FeatureLevel::HOLDS,
            read_by: ReadAccess::Staff,
            ..managers(125, "holds", AttributeSyntax::Line { bytes_max: 320 })
        },
        SchemaAttribute {
            unique: true,
            level: FeatureLevel::SOURCES,
            read_by: ReadAccess::Staff,
            ..operators(
                126,
                "password_source",
                AttributeSyntax::Line { bytes_max: 256 },
            )
        },
        step_up_option(127, "allows_path_wildcards", AttributeSyntax::Flag, 1),
        step_up_option(128, "web_origin", AttributeSyntax::RedirectUri, 32),
        step_up_option(129, "acr_level", Oauth(OauthSyntax::AcrLevel), 32),
        step_up_option(130, "saml_logout_url", AttributeSyntax::RedirectUri, 2),
        step_up_option(131, "saml_logout_post", AttributeSyntax::Flag, 1),
        step_up_option(132, "saml_app_key", Oauth(OauthSyntax::PublicKey), 4),
        step_up_option(133, "introspects_own_audience", AttributeSyntax::Flag, 1),
        SchemaAttribute {
            level: FeatureLevel::SAFE_DEFAULTS,
            read_by: ReadAccess::Staff,
            ..operators(
                134,
                "source_password_time",
                AttributeSyntax::Line { bytes_max: 64 },
            )
        },
        SchemaAttribute {
            level: FeatureLevel::SAFE_DEFAULTS,
            ..app_option(135, "allows_plain_http", AttributeSyntax::Flag, 1)
        },
        SchemaAttribute {
            values_max: 4,
            unique: true,
            level: FeatureLevel::SAFE_DEFAULTS,
            read_by: ReadAccess::Staff,
            ..operators(136, "login_alias", AttributeSyntax::Line { bytes_max: 256 })
        },
        sync_state(137, "source_attributes", 8192),
        sync_state(138, "source_revocations", 512),
    ]
}

/// An attribute in which syncs keep their state for an account or a group. Only staff read it.
fn sync_state(number: u32, name: &'static str, bytes_max: usize) -> SchemaAttribute {
    SchemaAttribute {
        kinds: ObjectKind::ALL,
        values_max: 16,
        level: FeatureLevel::SAFE_DEFAULTS,
        read_by: ReadAccess::Staff,
        ..operators(number, name, AttributeSyntax::Line { bytes_max })
    }
}

/// An option of apps that needs feature level 15.
fn step_up_option(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
    values_max: usize,
) -> SchemaAttribute {
    SchemaAttribute {
        level: FeatureLevel::STEP_UP,
        ..app_option(number, name, syntax, values_max)
    }
}

/// An attribute by which a service behaves as it did at another identity server.
fn migrated(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
    values_max: usize,
) -> SchemaAttribute {
    SchemaAttribute {
        values_max,
        level: FeatureLevel::MIGRATIONS,
        ..of_apps(number, name, syntax)
    }
}

/// A list of addresses from strangers' requests. Only staff read it.
fn tried_addresses(number: u32, name: &'static str) -> SchemaAttribute {
    SchemaAttribute {
        read_by: ReadAccess::Staff,
        ..migrated(
            number,
            name,
            AttributeSyntax::RedirectUri,
            TriedAddress::LISTED_MAX,
        )
    }
}

/// An attribute in which a migration keeps its state for a group or a service. Only staff read it.
fn migration_state(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        kinds: &[ObjectKind::Group, ObjectKind::Service],
        read_by: ReadAccess::Staff,
        ..migrated(number, name, syntax, 1)
    }
}

/// An option of apps, APIs and machines that needs feature level 14.
fn app_option(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
    values_max: usize,
) -> SchemaAttribute {
    SchemaAttribute {
        values_max,
        level: FeatureLevel::APP_OPTIONS,
        ..of_apps(number, name, syntax)
    }
}

/// An option of a SCIM receiver that needs feature level 14.
fn scim_option(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
    values_max: usize,
) -> SchemaAttribute {
    SchemaAttribute {
        values_max,
        level: FeatureLevel::EVIDENCE,
        ..of_receivers(number, name, syntax)
    }
}

/// An attribute that restricts an app, an API or a machine.
fn restriction(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        level: FeatureLevel::STATED_ACCESS,
        ..of_apps(number, name, syntax)
    }
}

/// An attribute that says where an object comes from. Only staff read it.
fn of_imports(number: u32, name: &'static str, bytes_max: usize) -> SchemaAttribute {
    SchemaAttribute {
        kinds: ObjectKind::PERSONS,
        level: FeatureLevel::IMPORTS,
        read_by: ReadAccess::Staff,
        ..operators(number, name, AttributeSyntax::Line { bytes_max })
    }
}

/// An attribute that decides who gets in by a provider. Only staff read it.
fn of_providers(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
    values_max: usize,
) -> SchemaAttribute {
    SchemaAttribute {
        values_max,
        level: FeatureLevel::PROVIDERS,
        read_by: ReadAccess::Staff,
        ..of_apps(number, name, syntax)
    }
}

/// A flag that lifts a restriction of a provider.
fn provider_permission(number: u32, name: &'static str) -> SchemaAttribute {
    SchemaAttribute {
        level: FeatureLevel::BOUND_ACCOUNTS,
        ..of_providers(number, name, AttributeSyntax::Flag, 1)
    }
}

/// An attribute of apps that get deliveries. Only staff read it, because some URLs contain a key.
fn of_receivers(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        level: FeatureLevel::DELIVERIES,
        read_by: ReadAccess::Staff,
        ..of_apps(number, name, syntax)
    }
}

/// An attribute for the owners, requests and reviews of a group.
fn of_delegated_groups(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
) -> SchemaAttribute {
    SchemaAttribute {
        kinds: ObjectKind::GROUPS,
        level: FeatureLevel::DELEGATION,
        ..managers(number, name, syntax)
    }
}

/// An attribute of groups that people may join. Only staff read it, because it names other groups.
fn of_joinable_groups(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        kinds: ObjectKind::GROUPS,
        level: FeatureLevel::DEADLINES,
        read_by: ReadAccess::Staff,
        ..operators(number, name, syntax)
    }
}

/// An attribute of apps, APIs and machines that decides which tokens they get.
fn of_clients(
    number: u32,
    name: &'static str,
    syntax: AttributeSyntax,
    values_max: usize,
) -> SchemaAttribute {
    SchemaAttribute {
        values_max,
        level: FeatureLevel::APIS,
        ..of_apps(number, name, syntax)
    }
}

/// A flag by which an app or a group sets a requirement for logins.
fn login_requirement(number: u32, name: &'static str) -> SchemaAttribute {
    SchemaAttribute {
        kinds: &[ObjectKind::Group, ObjectKind::Service],
        indexed: true,
        level: FeatureLevel::SECOND_FACTORS,
        ..operators(number, name, AttributeSyntax::Flag)
    }
}

/// A single-valued attribute of persons that the account's owner, user managers and operators can change.
pub(super) fn owners(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        number: AttributeNumber(number),
        level: FeatureLevel::BASE,
        name: Cow::Borrowed(name),
        ldap: &[],
        scim: "",
        kinds: ObjectKind::PERSONS,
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

/// A single-valued attribute of persons that only user managers and operators can change.
fn managers(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        changed_by: WriteAccess::Manager,
        ..owners(number, name, syntax)
    }
}

/// Extends an attribute of persons to all accounts, that is, to services too.
fn of_accounts(row: SchemaAttribute) -> SchemaAttribute {
    SchemaAttribute {
        kinds: ObjectKind::ACCOUNTS,
        ..row
    }
}

/// A single-valued attribute of persons that only operators can change.
fn operators(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        changed_by: WriteAccess::Operator,
        ..owners(number, name, syntax)
    }
}

/// A single-valued attribute of apps, that is, of service accounts that use single sign-on. Only operators can change it,
/// because it decides where people's logins are sent.
fn of_apps(number: u32, name: &'static str, syntax: AttributeSyntax) -> SchemaAttribute {
    SchemaAttribute {
        kinds: ObjectKind::SERVICES,
        level: FeatureLevel::SSO,
        ..operators(number, name, syntax)
    }
}

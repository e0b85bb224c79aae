//! Syntaxes for APIs, their scopes, and the claims and credentials of OAuth clients. Despite its
//! name, this module also has those for SAML apps, SCIM targets and upstream identity providers.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use strum::{IntoStaticStr, VariantArray};

use super::{
    AttributeSyntax, ValueError, app_tokens, check_chars, check_length, check_shape, provider, uri,
};
use crate::{
    apps::levels::Level,
    apps::{
        access::{EVERYBODY, GROUPS, entitlements::split_condition},
        claim::{Subject, claim_path},
        client::{Flow, KEYCLOAK},
    },
    model::{name::Username, schema::Schema},
    provisioning::{Feature, Subscription, UserName},
};

// Descriptions of valid values, which follow "expected" in error messages.
const API_ADDRESS: &str = "a URI such as https://billing.example.org, without `#` or `*`";
const SCOPE: &str = "a name such as billing:read, without spaces, `=`, `\"` and `\\`";
const NON_OIDC_SCOPE: &str = "a name that is not an OpenID Connect scope, such as billing:read";
const GRANT: &str = "an API and its scope, or an app and its role, such as billing:read";
const CLAIM: &str = "a claim and an attribute, such as badge=employee_number";
const UNRESERVED_CLAIM: &str = "a claim name that is not reserved, such as badge or mail";
const SAML_ATTRIBUTE: &str =
    "a name and a value with at most one claim in braces, such as mail={email}";
const MAPPED_CLAIM: &str = "a name of up to 8 parts, and a value with at most one claim in braces, such as realm_access.roles={roles}";
const MAPPABLE_CLAIM: &str = "a claim name that is not reserved, or one of preferred_username, name, given_name, \
    family_name, groups and roles";
const FLOW: &str =
    "authorization_code, refresh_token, device_code, client_credentials or token_exchange";
const SCIM_FEATURE: &str = "groups, patch, put, read, external_id_filter, name_filter, mail_filter, active_path, \
    user_paths, group_path, pathless_patch, member_filter or member_list";
const EVENT_TYPE: &str = "login, app_login, token, denial, admin_action, admin_added, check_failed, \
    check_recovered or gap";
const ACR_LEVEL: &str = "a name, `=`, and pwd, mfa or phr, optionally with the maximum age of the login in seconds, \
    such as gold=mfa:300. The name must not be a built-in one";
const CLIENT_ID: &str = "a client ID of ASCII characters without spaces";
const PUBLIC_KEY: &str = "an RSA (2,048 to 8,192 bits) or P-256 public key in PEM format, as printed by `openssl \
    pkey -in key.pem -pubout`";
const NOT_PRIVATE: &str =
    "the public key, never the private one: `openssl pkey -in key.pem -pubout` prints it";

/// Scopes that clients of OpenID Connect send, and that no API can have.
pub const IDENTITY_SCOPES: [&str; 8] = [
    "openid",
    "profile",
    "email",
    "phone",
    "address",
    "groups",
    "roles",
    "offline_access",
];

/// Claims that a standard or Quorid gives a meaning, separated by spaces.
const RESERVED_CLAIMS: &str = "iss sub aud exp nbf iat jti typ azp nonce at_hash c_hash s_hash acr amr auth_time sid \
    events client_id scope scp act may_act cnf authorization_details rev grant_id credential_id account_id roles groups \
    entitlements active token_type username name given_name family_name preferred_username email email_verified \
    phone_number phone_number_verified address locale zoneinfo updated_at sub_jwk _claim_names _claim_sources";

/// The reserved claims that only describe a user, so a mapping may replace them. `email` is
/// excluded, because `email_verified` vouches for it.
const REPLACEABLE_CLAIMS: [&str; 6] = [
    "preferred_username",
    "name",
    "given_name",
    "family_name",
    "groups",
    "roles",
];
/// Maximum number of parts in the name of a nested claim.
const PATH_MAX: usize = 8;

/// Prefix of the `SubjectPublicKeyInfo` of a P-256 key with an uncompressed point (RFC 5480).
const P256_PREFIX: &[u8] =
    b"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00\x04";
/// Algorithm identifier of an RSA key (RFC 3279).
const RSA_ALGORITHM: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";

/// Syntax of an attribute for single sign-on or provisioning. A *provider* is an upstream identity
/// provider; it is stored as a service account, so it has a username.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum OauthSyntax {
    /// The audience of an API: an absolute URI without a fragment (RFC 8707, section 2).
    ApiAddress,
    /// A scope of an API.
    Scope,
    /// The username of a service, a colon, and a scope or a role.
    Grant,
    /// The name of a claim, `=`, and the name of an attribute.
    Claim,
    /// The name of a [`Subject`].
    Subject,
    /// A client id. Its case matters.
    ClientId,
    /// A public key, stored as the base64 of its `SubjectPublicKeyInfo`.
    PublicKey,
    /// The name of an attribute in SAML, `=`, and its value, which may have one claim in braces.
    SamlAttribute,
    /// The name of a preset for providers.
    ProviderPreset,
    /// The name of a provider's claim, `=`, and a value.
    ClaimValue,
    /// The name of a provider's claim, `=`, and the name of a SCIM client. At a login, the claim's
    /// value selects the user to whom that client has given it as external id.
    LinkingClaim,
    /// The username of a provider, a colon, and a [`ClaimValue`](Self::ClaimValue).
    ProviderClaim,
    /// A program that authenticates with a token of an identity provider: the username of the
    /// provider, a colon, and the token's subject. Its case matters.
    Workload,
    /// A [`Link`](crate::providers::Link).
    #[strum(serialize = "provider_link")]
    Link,
    /// The name of a [`Flow`].
    Flow,
    /// Who has access to an app: `everybody` or `groups`.
    OpenTo,
    /// The name of a [`UserName`].
    ScimUserName,
    /// The name of a [`Feature`].
    ScimFeature,
    /// A SAML assertion consumer service (ACS): its index, `=`, and its URL.
    SamlConsumer,
    /// A domain, in lower case.
    SamlScope,
    /// A way in which an identity provider differs from others, such as `no_userinfo`.
    ProviderQuirk,
    /// Minutes, hours or days, up to ten years.
    RefreshLifetime,
    /// The path of a claim, `=`, and its value, which may have one claim in braces.
    MappedClaim,
    /// A URL with `https`.
    SecureAddress,
    /// `keycloak`.
    TokenFormat,
    /// A line whose case and spelling matter.
    Verbatim,
    /// A [`Level`] of authentication.
    AcrLevel,
    /// A type of events that a webhook can have a [`Subscription`] to.
    EventType,
}

impl OauthSyntax {
    pub(super) const fn bytes_max(self) -> usize {
        match self {
            Self::Subject
            | Self::ProviderPreset
            | Self::OpenTo
            | Self::ScimUserName
            | Self::TokenFormat
            | Self::RefreshLifetime => 16,
            Self::Scope
            | Self::Flow
            | Self::ScimFeature
            | Self::ProviderQuirk
            | Self::EventType => 64,
            Self::ApiAddress
            | Self::Grant
            | Self::Claim
            | Self::ClientId
            | Self::SamlAttribute
            | Self::MappedClaim
            | Self::ClaimValue
            | Self::LinkingClaim
            | Self::ProviderClaim
            | Self::Workload
            | Self::Verbatim
            | Self::AcrLevel
            | Self::Link => 512,
            Self::SamlScope => 127,
            Self::PublicKey | Self::SamlConsumer | Self::SecureAddress => 2048,
        }
    }

    /// Normalises the text of a value, or returns the reason why it is invalid.
    pub(super) fn normal(self, text: &str) -> Result<String, ValueError> {
        let text = super::invisible::trim(text);
        if self == Self::PublicKey {
            check_shape(!text.contains("PRIVATE KEY"), NOT_PRIVATE)?;
        }
        check_length(text, self.bytes_max())?;
        let accept_if = |is_valid: bool, expected: &'static str| {
            check_shape(is_valid, expected).map(|()| text.to_owned())
        };
        match self {
            Self::ApiAddress => uri::absolute(text, API_ADDRESS),
            Self::Scope => {
                check_chars(text, SCOPE, is_scope_character)?;
                accept_if(!IDENTITY_SCOPES.contains(&text), NON_OIDC_SCOPE)
            }
            Self::Grant => grant(text),
            Self::Claim => {
                check_chars(text, CLAIM, |c| c.is_ascii_graphic())?;
                let (name, attribute) = text.split_once('=').unwrap_or_default();
                check_shape(!name.is_empty() && !attribute.is_empty(), CLAIM)?;
                accept_if(!is_reserved(name), UNRESERVED_CLAIM)
            }
            Self::Subject => {
                let name = Schema::builtin().stored_name(text);
                let expected = "id, email, username or former_subject";
                check_shape(Subject::parse(name).is_some(), expected)?;
                Ok(name.to_owned())
            }
            Self::ClientId => {
                check_chars(text, CLIENT_ID, |c| c.is_ascii_graphic())?;
                Ok(text.to_owned())
            }
            Self::OpenTo => accept_if([EVERYBODY, GROUPS].contains(&text), "everybody or groups"),
            Self::Flow => accept_if(Flow::ALL.map(Flow::as_str).contains(&text), FLOW),
            Self::ScimUserName => {
                let name = Schema::builtin().stored_name(text);
                check_shape(name.parse::<UserName>().is_ok(), "username or email")?;
                Ok(name.to_owned())
            }
            Self::ScimFeature => accept_if(text.parse::<Feature>().is_ok(), SCIM_FEATURE),
            Self::EventType => accept_if(Subscription::parse_kind(text).is_some(), EVENT_TYPE),
            Self::SamlConsumer => saml_consumer(text),
            Self::SamlScope => {
                let is_domain = text.starts_with(|c: char| c.is_ascii_alphanumeric())
                    && text
                        .bytes()
                        .all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
                check_shape(is_domain, "a domain, such as example.org")?;
                Ok(text.to_ascii_lowercase())
            }
            Self::RefreshLifetime => app_tokens::refresh_lifetime(text),
            Self::MappedClaim => mapped_claim(text),
            Self::TokenFormat => accept_if(text == KEYCLOAK, KEYCLOAK),
            Self::AcrLevel => accept_if(Level::parse(text).is_some(), ACR_LEVEL),
            Self::Verbatim => {
                check_chars(text, "one line of text", |c| !c.is_control())?;
                Ok(text.to_owned())
            }
            Self::SecureAddress => {
                let address = AttributeSyntax::WebAddress.normal(text)?;
                let expected = "a URL that begins with https://";
                check_shape(address.starts_with("https://"), expected)?;
                Ok(address)
            }
            Self::PublicKey => public_key(text),
            Self::ProviderPreset => provider::preset(text),
            Self::ProviderQuirk => provider::quirk(text),
            Self::ClaimValue => provider::claim_value(text),
            Self::LinkingClaim => provider::linking_claim(text),
            Self::ProviderClaim => provider::provider_claim(text),
            Self::Workload => provider::workload(text),
            Self::Link => provider::link(text),
            Self::SamlAttribute => {
                check_chars(text, SAML_ATTRIBUTE, |c| c == ' ' || c.is_ascii_graphic())?;
                accept_if(is_template(text), SAML_ATTRIBUTE)
            }
        }
    }

    /// Comparison key of a value: the text itself, with two exceptions. A link loses its label,
    /// which is only for display. The address of an API gets a lower-case scheme and host, and
    /// loses a path that is only `/`, because clients differ in how they write these.
    pub(super) fn key(self, text: &str) -> Vec<u8> {
        if self == Self::Link {
            let without_label = text.split(' ').next().unwrap_or_default();
            return without_label.into();
        }
        if self == Self::ApiAddress
            && let Some((scheme, rest)) = text.split_once("://")
        {
            let (host, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
            let origin = format!("{scheme}://{host}").to_ascii_lowercase();
            let path = if path == "/" { "" } else { path };
            return (origin + path).into_bytes();
        }
        text.into()
    }
}

/// Parses `service:name`, where the name is one of the service's scopes or roles.
fn grant(text: &str) -> Result<String, ValueError> {
    let (service, name) = text.split_once(':').unwrap_or_default();
    let has_valid_length = (1..=OauthSyntax::Scope.bytes_max()).contains(&name.len());
    check_shape(has_valid_length, GRANT)?;
    check_shape(name.chars().all(is_scope_character), GRANT)?;
    Ok(format!("{}:{name}", Username::parse(service)?.as_str()))
}

/// Parses `index=URL`.
fn saml_consumer(text: &str) -> Result<String, ValueError> {
    let (index, address) = text.split_once('=').unwrap_or_default();
    let expected = "an index and an ACS URL, such as 1=https://wiki.example.org/acs";
    let index: u16 = index.parse().or(Err(ValueError::Shape { expected }))?;
    let address = AttributeSyntax::RedirectUri.normal(address)?;
    Ok(format!("{index}={address}"))
}

/// Parses `[condition]name=value`, where the condition is optional. Dots in the name separate the
/// parts of a nested claim.
fn mapped_claim(text: &str) -> Result<String, ValueError> {
    check_chars(text, MAPPED_CLAIM, |c| !c.is_control())?;
    let (_condition, claim) = split_condition(text);
    let (name, _value) = claim.split_once('=').unwrap_or_default();
    let path = claim_path(name);
    let is_path = name.bytes().all(|byte| byte.is_ascii_graphic())
        && path.len() <= PATH_MAX
        && !path.iter().any(String::is_empty);
    check_shape(is_path && is_template(claim), MAPPED_CLAIM)?;
    // A few reserved claims can be replaced, but only as a whole: `roles` is allowed, while
    // `roles.admin` is not.
    let top_level_claim = &path[0];
    let is_mappable = !is_reserved(top_level_claim) || REPLACEABLE_CLAIMS.contains(&name);
    check_shape(is_mappable, MAPPABLE_CLAIM)?;
    Ok(text.to_owned())
}

/// Whether a claim name is reserved. Ignores case, as some libraries do.
fn is_reserved(claim: &str) -> bool {
    RESERVED_CLAIMS
        .split(' ')
        .any(|name| name.eq_ignore_ascii_case(claim))
}

/// Whether a text has a name, `=`, and a value with at most one claim in braces.
fn is_template(text: &str) -> bool {
    let (name, value) = text.split_once('=').unwrap_or_default();
    let braces: String = text.matches(['{', '}']).collect();
    !name.is_empty()
        && !name.contains(['{', '}'])
        && !value.is_empty()
        && ["", "{}"].contains(&braces.as_str())
}

/// The characters of RFC 6749, section 3.3, except `=`, which follows a scope on the command line.
fn is_scope_character(c: char) -> bool {
    c.is_ascii_graphic() && !"\"\\=".contains(c)
}

/// Checks a public key in PEM or bare base64, and returns the base64 without white space. Only the
/// outline of its DER is checked, not the numbers in it.
fn public_key(text: &str) -> Result<String, ValueError> {
    let armoured = text.strip_prefix("-----BEGIN PUBLIC KEY-----");
    let body = armoured.and_then(|rest| rest.strip_suffix("-----END PUBLIC KEY-----"));
    let body: String = body.unwrap_or(text).split_ascii_whitespace().collect();
    let der = BASE64_STANDARD.decode(&body).unwrap_or_default();
    let is_p256 = der.len() == 91 && der.starts_with(P256_PREFIX);
    check_shape(is_p256 || is_rsa_key(&der), PUBLIC_KEY)?;
    Ok(body)
}

/// Whether `der` has the outline of the `SubjectPublicKeyInfo` of an RSA key of 2,048 to 8,192
/// bits.
fn is_rsa_key(der: &[u8]) -> bool {
    // 0x30 begins a sequence, and 0x82 says that its length is in the next two bytes.
    let Some((&[0x30, 0x82, high, low], content)) = der.split_first_chunk() else {
        return false;
    };
    let length = usize::from(u16::from_be_bytes([high, low]));
    let has_allowed_size = (288..=1060).contains(&length);
    length == content.len() && has_allowed_size && content.starts_with(RSA_ALGORITHM)
}

#[cfg(test)]
mod tests {
    use super::OauthSyntax::{ApiAddress, Claim, ClientId, Grant, PublicKey, Scope, Subject};

    const KEY: [&str; 2] = [
        "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEf83OJ3D2xF1Bg8vub9tLe1gHMzV7",
        "6e8Tus9uPHvRVEXH8UTNG72bfocs3+257rn0s2ldbqkLJK2KRiMohYjlrQ==",
    ];

    #[test]
    fn values_have_one_normal_form_or_are_refused() {
        let pem = format!(
            "\u{feff}-----BEGIN PUBLIC KEY-----\r\n{}\r\n-----END PUBLIC KEY-----\r\n",
            KEY.join("\r\n")
        );
        let key = KEY.concat();
        for (syntax, text, expected) in [
            (
                ApiAddress,
                " https://Billing.example.org/",
                Ok("https://Billing.example.org/"),
            ),
            (ApiAddress, "urn:example:billing", Ok("urn:example:billing")),
            (ApiAddress, "billing", Err("https://billing")),
            (
                ApiAddress,
                "https://billing.example.org#a",
                Err("position 28"),
            ),
            (Scope, "billing:read", Ok("billing:read")),
            (Scope, "read write", Err("position 5")),
            (Scope, "openid", Err("OpenID Connect")),
            (Grant, "Billing:Read:all", Ok("billing:Read:all")),
            (Grant, "billing", Err("billing:read")),
            (Grant, "billing:", Err("billing:read")),
            (
                Claim,
                "https://example.org/badge=title",
                Ok("https://example.org/badge=title"),
            ),
            (Claim, "badge", Err("badge=employee_number")),
            (Claim, "sub=mail", Err("not reserved")),
            (Claim, "Email=phone", Err("not reserved")),
            (Subject, "mail", Ok("mail")),
            (Subject, "phone", Err("username")),
            (ClientId, "CloudDesktop", Ok("CloudDesktop")),
            (ClientId, "a b", Err("position 2")),
            (PublicKey, &pem, Ok(key.as_str())),
            (PublicKey, KEY[0], Err("P-256")),
            (
                PublicKey,
                "-----BEGIN EC PRIVATE KEY-----",
                Err("never the private"),
            ),
        ] {
            match (syntax.normal(text), expected) {
                (Ok(normal), Ok(expected)) => {
                    assert_eq!(normal, expected);
                    assert_eq!(syntax.normal(&normal), Ok(normal));
                }
                (Err(error), Err(part)) => {
                    assert!(error.to_string().contains(part), "{text}: {error}")
                }
                (found, _) => panic!("{text}: {found:?}"),
            }
        }
    }

    #[test]
    fn addresses_of_apis_differ_only_by_what_a_client_cannot_normalise() {
        for (one, other, are_equal) in [
            ("https://a.example", "HTTPS://A.example/", true),
            ("https://a.example/mcp", "https://a.example/MCP", false),
            ("https://a.example/mcp", "https://a.example/mcp/", false),
            ("https://a.example", "https://a.example:8443", false),
        ] {
            assert_eq!(
                ApiAddress.key(one) == ApiAddress.key(other),
                are_equal,
                "{other}"
            );
        }
    }
}

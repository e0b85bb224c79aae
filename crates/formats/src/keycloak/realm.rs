//! The parts of Keycloak's JSON that a migration reads. They have no `Debug`, because they hold
//! secrets.

use std::collections::BTreeMap;

use serde::{
    Deserialize,
    de::{IgnoredAny, MapAccess},
};
use serde_json::{Map, Value};

use super::{credentials::Credential, record::digest};

pub(super) const OIDC: &str = "openid-connect";
pub(super) const SAML: &str = "saml";

/// A realm without its users.
#[derive(Default)]
pub struct Realm {
    /// Name of the realm.
    pub name: String,
    pub(super) groups: Vec<Group>,
    pub(super) roles: Roles,
    pub(super) clients: Vec<Client>,
    pub(super) providers: Vec<Provider>,
    /// Number of users whose data is in another directory.
    pub(super) federated_users: usize,
    /// All other members of the realm's JSON object.
    pub(super) rest: Map<String, Value>,
}

impl Realm {
    /// The version of Keycloak that wrote the export; zeros if it is not stated.
    pub(super) fn version(&self) -> [u32; 3] {
        let mut parts = text(&self.rest, "keycloakVersion").split(['.', '-']);
        [(); 3].map(|()| parts.next().and_then(|part| part.parse().ok()).unwrap_or(0))
    }

    /// Reads the value of one member.
    pub(super) fn read<'de, A: MapAccess<'de>>(
        &mut self,
        key: String,
        map: &mut A,
    ) -> Result<(), A::Error> {
        match key.as_str() {
            "realm" => self.name = map.next_value()?,
            "groups" => self.groups = map.next_value()?,
            "roles" => self.roles = map.next_value()?,
            "clients" => self.clients = map.next_value()?,
            "identityProviders" => self.providers = map.next_value()?,
            "federatedUsers" => self.federated_users = map.next_value::<Vec<IgnoredAny>>()?.len(),
            _ => drop(self.rest.insert(key, map.next_value()?)),
        }
        Ok(())
    }

    /// Whether this is only the wrapper object of a file that contains nothing but users.
    pub fn is_users_only(&self) -> bool {
        self.rest.is_empty() && self.clients.is_empty() && self.groups.is_empty()
    }

    /// The RP ID of security keys or of passkeys; `None` if it was the host of Keycloak, which is
    /// not in the export.
    pub fn relying_party(&self, is_passwordless: bool) -> Option<&str> {
        let key = if is_passwordless {
            "webAuthnPolicyPasswordlessRpId"
        } else {
            "webAuthnPolicyRpId"
        };
        Some(text(&self.rest, key)).filter(|value| !value.is_empty())
    }

    /// A member that is a boolean.
    pub(super) fn flag(&self, key: &str) -> Option<bool> {
        self.rest.get(key)?.as_bool()
    }

    /// The member `inner` of the member `outer`.
    pub(super) fn nested(&self, outer: &str, inner: &str) -> Option<&Value> {
        self.rest.get(outer)?.get(inner)
    }

    /// A number of seconds, if it is positive.
    pub(super) fn seconds(&self, key: &str) -> Option<u64> {
        self.rest.get(key)?.as_u64().filter(|seconds| *seconds > 0)
    }

    /// Whether the export is of a version before 4.6, whose tokens had their roles without mappers.
    pub(super) fn is_before_role_mappers(&self) -> bool {
        let mut numbers = text(&self.rest, "keycloakVersion")
            .split('.')
            .map(str::parse::<u32>);
        matches!((numbers.next(), numbers.next()), (Some(Ok(major)), Some(Ok(minor))) if (major, minor) < (4, 6))
    }

    /// The ID by which later runs recognize an object: its Keycloak `id`, if that is valid.
    /// Otherwise, as in handwritten files, it is derived from `kind`, the realm's name and `name`.
    pub(super) fn source_id(&self, id: Option<&str>, kind: &str, name: &str) -> String {
        match id.filter(|id| {
            (1..=128).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic())
        }) {
            Some(id) => id.to_owned(),
            None => format!("{kind}:{}", digest(&[&self.name, name], 16)),
        }
    }

    /// The elements of a member that is a list.
    pub(super) fn list(&self, key: &str) -> impl Iterator<Item = &Value> {
        list(self.rest.get(key))
    }
}

/// The elements of a value that is a list.
pub(super) fn list(value: Option<&Value>) -> impl Iterator<Item = &Value> {
    value.and_then(Value::as_array).into_iter().flatten()
}

/// The texts in a value that is a list.
pub(super) fn texts(value: Option<&Value>) -> impl Iterator<Item = &str> {
    list(value).filter_map(Value::as_str)
}

/// The text of a member; empty if there is none.
pub(super) fn text<'a>(map: &'a Map<String, Value>, key: &str) -> &'a str {
    map.get(key).and_then(Value::as_str).unwrap_or_default()
}

/// Returns `text`, or `fallback` if it is empty.
pub(super) fn or_fallback<'a>(text: &'a str, fallback: &'a str) -> &'a str {
    if text.is_empty() { fallback } else { text }
}

/// Whether a text only stands for a secret: asterisks, or a variable that Keycloak replaces when it
/// imports the file.
pub(super) fn is_placeholder(secret: &str) -> bool {
    secret == "**********" || (secret.starts_with("${") && secret.ends_with('}'))
}

/// A user of a realm.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct User {
    /// The id, which was the claim `sub`. Only files that were written by hand lack it.
    pub id: String,
    /// The username.
    pub username: String,
    pub(super) enabled: bool,
    pub(super) first_name: Option<String>,
    pub(super) last_name: Option<String>,
    pub(super) email: Option<String>,
    pub(super) email_verified: bool,
    pub(super) attributes: Map<String, Value>,
    pub(super) credentials: Vec<Credential>,
    pub(super) required_actions: Vec<String>,
    pub(super) federated_identities: Vec<Link>,
    pub(super) federation_link: Option<String>,
    pub(super) service_account_client_id: Option<String>,
    pub(super) groups: Vec<String>,
    pub(super) realm_roles: Vec<String>,
    pub(super) client_roles: BTreeMap<String, Vec<String>>,
    /// The client roles in exports before version 1.2.
    pub(super) application_roles: BTreeMap<String, Vec<String>>,
}

impl User {
    /// Whether this is a regular user, not a client's service account.
    pub fn is_user(&self) -> bool {
        self.service_account_client_id.is_none()
    }

    /// Whether the user must complete this action at the next login.
    pub(super) fn requires(&self, action: &str) -> bool {
        self.required_actions.iter().any(|own| own == action)
    }
}

/// A user's identity at an upstream identity provider.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Link {
    pub(super) identity_provider: String,
    pub(super) user_id: String,
    pub(super) user_name: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Group {
    pub(super) id: Option<String>,
    pub(super) name: String,
    pub(super) path: Option<String>,
    pub(super) description: Option<String>,
    pub(super) attributes: Map<String, Value>,
    pub(super) realm_roles: Vec<String>,
    pub(super) client_roles: BTreeMap<String, Vec<String>>,
    pub(super) sub_groups: Vec<Group>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Roles {
    pub(super) realm: Vec<Role>,
    pub(super) client: BTreeMap<String, Vec<Role>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Role {
    pub(super) id: Option<String>,
    pub(super) name: String,
    pub(super) description: Option<String>,
    pub(super) composites: Composites,
}

/// The roles that the holders of a role have too.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Composites {
    pub(super) realm: Vec<String>,
    pub(super) client: BTreeMap<String, Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Client {
    pub(super) client_id: String,
    pub(super) secret: String,
    pub(super) redirect_uris: Vec<String>,
    pub(super) attributes: Map<String, Value>,
    #[serde(flatten)]
    pub(super) rest: Map<String, Value>,
}

impl Client {
    /// A boolean member, or `default` if it is absent.
    pub(super) fn flag_or(&self, key: &str, default: bool) -> bool {
        match self.rest.get(key) {
            Some(Value::Bool(flag)) => *flag,
            Some(Value::String(text)) if !text.is_empty() => text.eq_ignore_ascii_case("true"),
            Some(_) | None => default,
        }
    }

    /// An attribute as Keycloak reads it, which turns numbers and booleans into texts. Empty if it
    /// is absent.
    pub(super) fn attribute(&self, key: &str) -> String {
        match self.attributes.get(key) {
            Some(Value::String(text)) => text.trim().to_owned(),
            Some(Value::Null) | None => String::new(),
            Some(other) => other.to_string(),
        }
    }

    /// Whether an attribute is `true`.
    pub(super) fn has(&self, key: &str) -> bool {
        self.attribute(key).eq_ignore_ascii_case("true")
    }

    /// An attribute that is a number of seconds, if it is positive.
    pub(super) fn seconds(&self, key: &str) -> Option<u64> {
        self.attribute(key)
            .parse()
            .ok()
            .filter(|seconds| *seconds > 0)
    }

    pub(super) fn protocol(&self) -> &str {
        match text(&self.rest, "protocol") {
            "" => OIDC,
            protocol => protocol,
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Provider {
    pub(super) alias: String,
    pub(super) internal_id: Option<String>,
    pub(super) display_name: Option<String>,
    pub(super) provider_id: String,
    pub(super) enabled: Option<bool>,
    pub(super) link_only: bool,
    pub(super) post_broker_login_flow_alias: Option<String>,
    pub(super) config: Map<String, Value>,
}

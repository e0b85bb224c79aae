//! The roles of a realm, with their composites.
//!
//! A *composite* role includes other roles. Keycloak's *own* roles are the built-in ones that it
//! gives to users by default (see `is_own`).

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::access::entitlements::Role;
use serde_json::Value;

use super::{
    Realm, Survey, User, clients,
    realm::{self, list, texts},
};

/// Roles that Keycloak gives to everybody, beside those of the client `account`.
const DEFAULT_REALM_ROLES: [&str; 2] = ["offline_access", "uma_authorization"];
const DEFAULT_PREFIX: &str = "default-roles-";

pub(super) struct Roles<'a> {
    realm: &'a Realm,
    /// Each role, with its definition unless only a user names it.
    all: BTreeMap<Role, Option<&'a realm::Role>>,
    /// Keycloak's own roles that every user has. They need no group, which would cost a membership
    /// for each user.
    pub(super) common: BTreeSet<Role>,
}

impl<'a> Roles<'a> {
    pub(super) fn new(realm: &'a Realm, survey: &Survey) -> Self {
        let of_realm = realm.roles.realm.iter().map(|role| (None, role));
        let of_clients = realm
            .roles
            .client
            .iter()
            .filter(|(id, _)| !id.is_empty())
            .flat_map(|(id, roles)| roles.iter().map(move |role| (Some(id.as_str()), role)));
        let mut roles = Self {
            realm,
            all: of_realm
                .chain(of_clients)
                .map(|(client, role)| (named(client, &role.name), Some(role)))
                .collect(),
            common: BTreeSet::new(),
        };
        // Keycloak's import creates the roles that a user names.
        for role in roles.expand(survey.roles.iter().cloned()) {
            roles.all.entry(role).or_default();
        }
        // `own_roles` has each distinct set of own roles that some user has directly. Their
        // intersection, with composites, is what every user has.
        let assigned = survey
            .own_roles
            .iter()
            .map(|assigned| roles.expand(assigned.iter().cloned()));
        roles.common = assigned
            .reduce(|one, other| one.intersection(&other).cloned().collect())
            .unwrap_or_default();
        roles.common.retain(is_own);
        roles
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Role, Option<&'a realm::Role>)> {
        self.all
            .iter()
            .map(|(role, definition)| (role, *definition))
    }

    pub(super) fn has(&self, role: &Role) -> bool {
        self.all.contains_key(role)
    }

    /// The role that a new user gets.
    pub(super) fn default(&self) -> Role {
        let realm_name = self.realm.name.to_lowercase();
        named(None, &format!("{DEFAULT_PREFIX}{realm_name}"))
    }

    /// The roles that a composite role directly includes.
    pub(super) fn composites(&self, role: &Role) -> Vec<Role> {
        if let Some(Some(definition)) = self.all.get(role) {
            return listed(&definition.composites.realm, &definition.composites.client).collect();
        }
        // The export does not define this role, so use Keycloak's defaults.
        let account = |name| named(Some("account"), name);
        if *role == self.default() {
            let of_realm = DEFAULT_REALM_ROLES.map(|name| named(None, name));
            let of_account = [account("view-profile"), account("manage-account")];
            [of_realm, of_account].concat()
        } else if *role == account("manage-account") {
            vec![account("manage-account-links")]
        } else {
            Vec::new()
        }
    }

    /// These roles with their composites, at any depth.
    pub(super) fn expand(&self, roles: impl Iterator<Item = Role>) -> BTreeSet<Role> {
        let mut next: Vec<_> = roles.collect();
        let mut all = BTreeSet::new();
        while let Some(role) = next.pop() {
            if !all.contains(&role) {
                next.extend(self.composites(&role));
                all.insert(role);
            }
        }
        all
    }

    /// Whether a role administers Keycloak, and is therefore left out. That is every role of a
    /// built-in client except those for ordinary users, and two realm roles of `master`.
    pub(super) fn administers(&self, role: &Role) -> bool {
        match role.client.as_deref() {
            Some(client) => clients::is_built_in(self.realm, client) && !is_own(role),
            None => {
                self.realm.name == "master"
                    && ["admin", "create-realm"].contains(&role.name.as_str())
            }
        }
    }

    /// The roles that the realm's scope mappings assign to a client or a client scope, with their
    /// composites. `key` is `"client"` or `"clientScope"`, and `name` says which one.
    pub(super) fn mapped_to(&self, key: &str, name: &str) -> BTreeSet<Role> {
        let mut roles = Vec::new();
        let mut add = |owner: Option<&str>, mappings: Option<&Value>| {
            for mapping in list(mappings).filter(|mapping| mapping[key] == name) {
                roles.extend(texts(mapping.get("roles")).map(|role| named(owner, role)));
            }
        };
        // Despite their names, `scopeMappings` has the realm roles, and `clientScopeMappings` has
        // the client roles, by the client that owns them.
        add(None, self.realm.rest.get("scopeMappings"));
        if let Some(Value::Object(owners)) = self.realm.rest.get("clientScopeMappings") {
            for (client_id, mappings) in owners {
                add(Some(client_id), Some(mappings));
            }
        }
        self.expand(roles.into_iter())
    }
}

/// Whether Keycloak assigns this role to its users by default.
pub(super) fn is_own(role: &Role) -> bool {
    match role.client.as_deref() {
        Some(client) => ["account", "broker"].contains(&client),
        None => {
            DEFAULT_REALM_ROLES.contains(&role.name.as_str())
                || role.name.starts_with(DEFAULT_PREFIX)
        }
    }
}

/// The role with this name of `client`, or of the realm if that is `None`.
pub(super) fn named(client: Option<&str>, name: &str) -> Role {
    Role {
        client: client.map(str::to_owned),
        name: name.to_owned(),
    }
}

/// The roles that a user has directly.
pub(super) fn direct_roles(user: &User) -> impl Iterator<Item = Role> {
    listed(&user.realm_roles, &user.client_roles).chain(listed(&[], &user.application_roles))
}

/// Converts Keycloak's lists of realm role names and of client role names to roles.
pub(super) fn listed<'a>(
    of_realm: &'a [String],
    of_clients: &'a BTreeMap<String, Vec<String>>,
) -> impl Iterator<Item = Role> + 'a {
    // A role of a client without an id must not be mistaken for a realm role.
    let of_clients = of_clients.iter().filter(|(id, _)| !id.is_empty());
    let of_clients =
        of_clients.flat_map(|(id, names)| names.iter().map(|name| named(Some(id), name)));
    of_realm
        .iter()
        .map(|name| named(None, name))
        .chain(of_clients)
}

//! The facts about a realm's users that its translation needs.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
};

use quorid_directory::access::entitlements::Role;

use super::{User, roles};
use crate::entries::stored_username;

/// A summary of a realm's users, which is collected before the realm is translated. It keeps only a
/// hash of each username, so that large realms fit into memory.
#[derive(Default)]
pub struct Survey {
    names: HashSet<u64>,
    /// Number of users, without service accounts.
    pub user_count: usize,
    /// Whether any user has a security key, and whether any has a passkey.
    pub passkey_kinds: [bool; 2],
    /// The users that stand for clients, by their client ids.
    pub(super) service_accounts: BTreeMap<String, User>,
    /// Names of the attributes that anybody has.
    pub(super) attributes: BTreeSet<String>,
    /// The roles that anybody has directly.
    pub(super) roles: BTreeSet<Role>,
    /// Each set of Keycloak's own roles that somebody has directly.
    pub(super) own_roles: BTreeSet<BTreeSet<Role>>,
}

impl Survey {
    /// Counts a user.
    pub fn add(&mut self, user: User) {
        let mut assigned: BTreeSet<_> = roles::direct_roles(&user).collect();
        self.roles.extend(assigned.iter().cloned());
        assigned.retain(roles::is_own);
        self.own_roles.insert(assigned);
        if let Some(client) = user.service_account_client_id.clone() {
            self.service_accounts.insert(client, user);
            return;
        }
        self.user_count += 1;
        self.names.insert(hash(&stored_username(&user.username)));
        self.add_passkeys(user.passkey_kinds());
        self.attributes
            .extend(user.attributes.into_iter().map(|(name, _)| name));
    }

    /// Counts the users of another file.
    pub fn merge(&mut self, other: Self) {
        self.user_count += other.user_count;
        self.names.extend(other.names);
        self.add_passkeys(other.passkey_kinds);
        self.service_accounts.extend(other.service_accounts);
        self.attributes.extend(other.attributes);
        self.roles.extend(other.roles);
        self.own_roles.extend(other.own_roles);
    }

    pub(super) fn has_user(&self, username: &str) -> bool {
        self.names.contains(&hash(username))
    }

    fn add_passkeys(&mut self, kinds: [bool; 2]) {
        self.passkey_kinds = [0, 1].map(|at| self.passkey_kinds[at] || kinds[at]);
    }
}

fn hash(username: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(username)
}

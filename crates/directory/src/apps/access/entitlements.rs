//! The scopes, shared roles and audiences that an account has in the tokens of a client, by
//! Keycloak's rules.
//!
//! A group gives its members at most one *shared role*: `/NAME` for what Keycloak calls a realm
//! role, or `CLIENT/NAME` for a client role. A role in `grants` is for one app only, whereas a
//! shared role is disclosed to every client whose `role_filter` lists it.
//!
//! A value of a client's attributes may begin with a condition in brackets: `[CONDITION]VALUE`.
//! For a scope, the condition is a role that the account must have. For any other value, it is a
//! scope that the token must have.

use std::collections::BTreeSet;

use super::Applicant;
use crate::{
    apps::client::primary_id,
    model::{
        object::DirectoryObject,
        schema::{DEFAULT_SCOPE, FIXED_ROLE, OPTIONAL_SCOPE, ROLE_FILTER, TOKEN_AUDIENCE},
    },
};

/// Value of `role_filter` for all roles.
pub const ALL_ROLES: &str = "*";
/// Value of `token_audience` for the other clients whose roles a token has.
pub const ROLE_OWNERS: &str = "{role_owners}";

/// The content of a token for one account at one client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entitlements {
    /// The client's default scopes and the requested optional ones, as far as the account's roles
    /// allow them.
    pub scopes: BTreeSet<String>,
    /// The shared roles that are disclosed to the client.
    pub roles: BTreeSet<Role>,
    /// The claim `aud`.
    pub audiences: BTreeSet<String>,
}

/// A shared role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Role {
    /// Id of the client to which it belongs; `None` for a role of the whole site.
    pub client: Option<String>,
    /// Its name in tokens.
    pub name: String,
}

impl Entitlements {
    /// Computes the entitlements of an account that has access to the client. `requested` has the
    /// scopes of the request.
    pub fn new(applicant: &Applicant, client: &DirectoryObject, requested: &[String]) -> Self {
        // The order matters: roles depend on the scopes, and audiences on the scopes and the roles.
        let own_roles = applicant.shared_roles();
        let has_role = |role: &str| own_roles.iter().any(|own| own == role);
        let optional = applicable_values(client.texts(OPTIONAL_SCOPE), has_role)
            .filter(|scope| requested.iter().any(|requested| requested == scope));
        let scopes: BTreeSet<_> = applicable_values(client.texts(DEFAULT_SCOPE), has_role)
            .chain(optional)
            .map(str::to_owned)
            .collect();

        // The account's roles that pass the filter, and the fixed ones, which it need not have.
        let has_scope = |scope: &str| scopes.contains(scope);
        let filter: Vec<_> = applicable_values(client.texts(ROLE_FILTER), has_scope).collect();
        let passes_filter = |role: &&str| filter.contains(&ALL_ROLES) || filter.contains(role);
        let roles: BTreeSet<_> = own_roles
            .iter()
            .map(String::as_str)
            .filter(passes_filter)
            .chain(applicable_values(client.texts(FIXED_ROLE), has_scope))
            .filter_map(Role::parse)
            .collect();

        let mut audiences: BTreeSet<_> = applicable_values(client.texts(TOKEN_AUDIENCE), has_scope)
            .map(str::to_owned)
            .collect();
        // Replace the placeholder with the other clients to which the token's roles belong.
        if audiences.remove(ROLE_OWNERS) {
            let owners = roles.iter().filter_map(|role| role.client.clone());
            audiences.extend(owners.filter(|id| id != primary_id(client)));
        }
        Self {
            scopes,
            roles,
            audiences,
        }
    }

    /// Computes the entitlements for a request with all optional scopes.
    pub(super) fn widest(applicant: &Applicant, client: &DirectoryObject) -> Self {
        // Only strip the conditions here. `new` checks them.
        let optional = applicable_values(client.texts(OPTIONAL_SCOPE), |_| true);
        let requested: Vec<_> = optional.map(str::to_owned).collect();
        Self::new(applicant, client, &requested)
    }

    /// The values that have no condition, or whose scope is granted, without their conditions.
    pub fn select<'a>(
        &self,
        values: impl Iterator<Item = &'a str>,
    ) -> impl Iterator<Item = &'a str> {
        applicable_values(values, |scope| self.scopes.contains(scope))
    }
}

impl Role {
    /// Parses a value of `shared_role`.
    pub fn parse(text: &str) -> Option<Self> {
        let (client, name) = text.split_once('/')?;
        Some(Self {
            client: (!client.is_empty()).then(|| unescape(client)),
            name: name.to_owned(),
        })
    }

    /// The value of `shared_role`.
    pub fn text(&self) -> String {
        let client = self.client.as_deref().unwrap_or_default();
        format!("{}/{}", escape(client), self.name)
    }
}

/// Prepares a client id or the name of a group for a text in which `/` separates the parts.
pub fn escape(name: &str) -> String {
    name.replace('%', "%25")
        .replace('/', "%2F")
        .replace('[', "%5B")
}

/// The reverse of [`escape`].
pub fn unescape(text: &str) -> String {
    text.replace("%5B", "[")
        .replace("%2F", "/")
        .replace("%25", "%")
}

/// Splits a value into its condition, if it has one, and the rest.
pub fn split_condition(text: &str) -> (Option<&str>, &str) {
    let parts = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    parts.map_or((None, text), |(condition, value)| (Some(condition), value))
}

/// Returns the values that have no condition, or whose condition holds.
fn applicable_values<'a>(
    values: impl Iterator<Item = &'a str>,
    is_met: impl Fn(&str) -> bool,
) -> impl Iterator<Item = &'a str> {
    values
        .map(split_condition)
        .filter(move |(condition, _)| condition.is_none_or(&is_met))
        .map(|(_, value)| value)
}

//! Groups and roles of a realm. A role becomes a group with that `shared_role`, and whoever has the
//! role becomes a member.
//!
//! `shared_role` is the attribute that gives a group's members a Keycloak role in their tokens. The
//! `Survey` summarizes all users of the export, such as the roles that any of them has.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorid_directory::{
    AttributeSyntax, DESCRIPTION, GRANTS, GROUP_PATH, GroupName, NEEDS_SECOND_FACTOR, OauthSyntax,
    ROLE_FILTER, SHARED_ROLE, Schema,
    access::entitlements::{ALL_ROLES, Role, escape},
    grant_value,
};

use super::{
    Client, Realm, Record, Survey, User, realm,
    roles::{self, Roles},
};

/// A group, or a role.
#[derive(Debug, Default)]
pub struct Group {
    /// Its id, name and attributes.
    pub record: Record,
    /// Indexes of the groups whose members belong to it too.
    pub member_groups: Vec<usize>,
    /// Indexes of the clients whose service accounts are members.
    pub member_clients: Vec<usize>,
    /// For a role: the index of each client that sees it in its `roles` claim, with the role's
    /// name.
    pub grants: Vec<(usize, String)>,
}

/// The groups of a realm. All indexes of groups, such as those in `by_path`, refer to `all`.
#[derive(Default)]
pub(super) struct Groups {
    /// The last group holds the users who must enroll in MFA.
    pub(super) all: Vec<Group>,
    /// Source IDs of Keycloak's built-in roles that need no group, because every user or no user
    /// has them.
    pub(super) spare_roles: HashSet<String>,
    by_path: HashMap<String, usize>,
    by_role: BTreeMap<Role, usize>,
    /// Roles that administer Keycloak.
    admin_roles: BTreeSet<Role>,
    /// The names of all groups, in lower case.
    names: HashSet<String>,
}

impl Groups {
    pub(super) fn new(
        realm: &Realm,
        roles: &Roles<'_>,
        clients: &[Client],
        survey: &Survey,
    ) -> Self {
        let mut groups = Self::default();
        groups.add_roles(realm, roles, clients, survey);
        let mut name_counts = HashMap::new();
        count_names(&realm.groups, &mut name_counts);
        groups.add_groups(realm, &realm.groups, None, &name_counts);
        groups.add_service_accounts(roles, clients, survey);
        // This group must be added last: `Site::factor_group` relies on its position.
        let name = format!("{}: needs a second factor", realm.name);
        let index = groups.add(realm.source_id(None, "factor", ""), &name, &name, None);
        groups.all[index].record.put_flag(NEEDS_SECOND_FACTOR, true);
        groups
    }

    /// Adds the service accounts of clients to their groups. One that is not in the export gets the
    /// realm's default role.
    fn add_service_accounts(&mut self, roles: &Roles<'_>, clients: &[Client], survey: &Survey) {
        for (index, client) in clients.iter().enumerate() {
            if !client.is_machine {
                continue;
            }
            let groups = match survey.service_accounts.get(&client.record.source_name) {
                // Remarks are reported only for regular users.
                Some(user) => self.indexes_for(user, &mut Vec::new()),
                None => {
                    let default_group = self.by_role.get(&roles.default());
                    default_group.into_iter().copied().collect()
                }
            };
            for group in groups {
                self.all[group].member_clients.push(index);
            }
        }
    }

    /// Adds a group, and returns its index. Its name gets a number if another group has the same
    /// name, ignoring case.
    fn add(
        &mut self,
        source_id: String,
        source_name: &str,
        name: &str,
        description: Option<&str>,
    ) -> usize {
        let valid =
            GroupName::parse(name).map_or_else(|_| "group".to_owned(), |name| name.to_string());
        let free = numbered(&valid)
            .find(|name| self.names.insert(name.to_ascii_lowercase()))
            .expect("the numbers do not end");
        let mut record = Record::new(source_id, source_name, free);
        // A description such as `${role_admin}` is a key for Keycloak's translations.
        let description = description
            .filter(|text| !text.starts_with("${"))
            .unwrap_or_default();
        if record.try_put(DESCRIPTION, description).is_err() {
            record.note("loses its description, which is too long or contains control characters");
        }
        if record.name != name {
            record.note(format!("corresponds to `{name}` in Keycloak"));
        }
        self.all.push(Group {
            record,
            ..Group::default()
        });
        self.all.len() - 1
    }

    /// Adds a group for each role, except for admin roles and `spare_roles`. Then nests the groups
    /// of composite roles in those of the roles that they include.
    fn add_roles(&mut self, realm: &Realm, roles: &Roles<'_>, clients: &[Client], survey: &Survey) {
        let mut assigned: Vec<_> = survey.roles.iter().cloned().collect();
        collect_roles(&realm.groups, &mut assigned);
        let assigned = roles.expand(assigned.into_iter());
        for (role, definition) in roles.iter() {
            if roles.administers(role) {
                self.admin_roles.insert(role.clone());
                continue;
            }
            let id = definition.and_then(|definition| definition.id.as_deref());
            let source_id = realm.source_id(id, "role", &role.text());
            if is_spare(role, roles, &assigned) {
                self.spare_roles.insert(source_id);
                continue;
            }
            let name = role_group_name(role, clients);
            let description = definition.and_then(|definition| definition.description.as_deref());
            let index = self.add(source_id, &role.text(), &name, description);
            self.all[index].record.put(SHARED_ROLE, &role.text());
            if !roles::is_own(role) {
                self.all[index].grants = grants(role, roles, clients);
            }
            self.by_role.insert(role.clone(), index);
        }
        for (role, holder) in self.by_role.clone() {
            self.assign_roles(holder, roles.composites(&role).into_iter());
        }
    }

    /// Gives roles to the members of the group at index `holder`, by making it a member of each
    /// role's group.
    fn assign_roles(&mut self, holder: usize, roles: impl Iterator<Item = Role>) {
        for role in roles {
            if self.admin_roles.contains(&role) {
                self.all[holder]
                    .record
                    .note("had admin permissions in Keycloak, but has no role here");
            }
            if let Some(&group) = self.by_role.get(&role).filter(|group| **group != holder) {
                self.all[group].member_groups.push(holder);
            }
        }
    }

    /// Adds groups with their subgroups. A group keeps its name, unless `name_counts` shows that
    /// another one has it too. Then it is named by its path.
    fn add_groups(
        &mut self,
        realm: &Realm,
        groups: &[realm::Group],
        parent: Option<&Parent>,
        name_counts: &HashMap<String, usize>,
    ) {
        for group in groups {
            let parent_path = parent.map_or("", |parent| &parent.path);
            let path = group
                .path
                .clone()
                .unwrap_or_else(|| format!("{parent_path}/{}", group.name));
            let name = if name_counts[&group.name.to_ascii_lowercase()] == 1 {
                &group.name
            } else {
                path.trim_start_matches('/')
            };
            let escaped_parent = parent.map_or("", |parent| &parent.escaped);
            let escaped = format!("{escaped_parent}/{}", escape(&group.name));
            let source_id = realm.source_id(group.id.as_deref(), "group", &escaped);
            let index = self.add(source_id, &group.name, name, group.description.as_deref());
            self.all[index].record.put(GROUP_PATH, &escaped);
            if !group.attributes.is_empty() {
                self.all[index]
                    .record
                    .note("loses its attributes, so they will not appear in its members' claims");
            }
            if let Some(parent) = parent {
                self.all[parent.index].member_groups.push(index);
            }
            let direct_roles = roles::listed(&group.realm_roles, &group.client_roles);
            self.assign_roles(index, direct_roles);
            self.by_path
                .insert(path.trim_start_matches('/').to_owned(), index);
            let parent = Parent {
                index,
                path,
                escaped,
            };
            self.add_groups(realm, &group.sub_groups, Some(&parent), name_counts);
        }
    }

    /// The indexes of a user's groups and roles, in ascending order.
    pub(super) fn indexes_for(&self, user: &User, remarks: &mut Vec<String>) -> Vec<usize> {
        let mut groups = Vec::new();
        for path in &user.groups {
            match self.by_path.get(path.trim_start_matches('/')) {
                Some(group) => groups.push(*group),
                None => remarks.push(format!(
                    "a membership was left out: the realm has no group `{path}`"
                )),
            }
        }
        let mut administers = false;
        for role in roles::direct_roles(user) {
            administers |= self.admin_roles.contains(&role);
            groups.extend(self.by_role.get(&role));
        }
        if administers {
            remarks.push("the Keycloak admin roles were left out".to_owned());
        }
        groups.sort_unstable();
        groups.dedup();
        groups
    }
}

/// The group above some subgroups.
struct Parent {
    index: usize,
    /// Its path in Keycloak, by which users name their groups.
    path: String,
    /// Its value of `group_path`: the path with each name escaped.
    escaped: String,
}

/// Whether a role needs no group: it is built in (`is_own`), all users or none have it, and it
/// includes no custom role. `assigned` has the roles of all users and groups, with composites.
fn is_spare(role: &Role, roles: &Roles<'_>, assigned: &BTreeSet<Role>) -> bool {
    let is_held_by_all_or_none = roles.common.contains(role) || !assigned.contains(role);
    if !roles::is_own(role) || !is_held_by_all_or_none {
        return false;
    }
    let included = roles.expand([role.clone()].into_iter());
    included.iter().all(roles::is_own)
}

/// `role:NAME` for a realm role, and `role:CLIENT:NAME` for a client role. `CLIENT` is the client's
/// name in Quorid, or its client ID if it is not migrated.
fn role_group_name(role: &Role, clients: &[Client]) -> String {
    let Some(id) = &role.client else {
        return format!("role:{}", role.name);
    };
    let mut records = clients.iter().map(|client| &client.record);
    let owner = records.find(|record| record.source_name == *id);
    let owner_name = owner.map_or(id, |record| &record.name);
    format!("role:{owner_name}:{}", role.name)
}

/// Candidate names for a group: `name`, then `name (2)`, `name (3)` and so on.
pub fn numbered(name: &str) -> impl Iterator<Item = String> {
    let short: String = name.chars().take(30).collect();
    [name.to_owned()]
        .into_iter()
        .chain((2..).map(move |number| format!("{short} ({number})")))
}

fn count_names(groups: &[realm::Group], name_counts: &mut HashMap<String, usize>) {
    for group in groups {
        *name_counts
            .entry(group.name.to_ascii_lowercase())
            .or_default() += 1;
        count_names(&group.sub_groups, name_counts);
    }
}

/// Adds the roles that are assigned to these groups and their subgroups to `roles`.
fn collect_roles(groups: &[realm::Group], roles: &mut Vec<Role>) {
    for group in groups {
        roles.extend(roles::listed(&group.realm_roles, &group.client_roles));
        collect_roles(&group.sub_groups, roles);
    }
}

/// The clients that see a role in their claim `roles`, provided that its name is valid in a value
/// of `grants`.
fn grants(role: &Role, roles: &Roles<'_>, clients: &[Client]) -> Vec<(usize, String)> {
    let can_see_role = |client: &Client| {
        let id = &client.record.source_name;
        let filter = client.record.values(ROLE_FILTER);
        match &role.client {
            Some(owner) => owner == id,
            // Realm and client roles share one claim, so the realm role would be mistaken for the
            // client role of the same name.
            None if roles.has(&roles::named(Some(id), &role.name)) => false,
            None => filter == [ALL_ROLES] || filter.contains(&role.text()),
        }
    };
    // The value `CLIENT:ROLE` must be stored unchanged, but `grant_value` may shorten the role's
    // name, and the parser may normalize it.
    let is_valid = |client: &Client| {
        let value = format!("{}:{}", client.record.name, role.name);
        let parsed = AttributeSyntax::Oauth(OauthSyntax::Grant).parse(&value);
        grant_value(&client.record.name, &role.name) == value
            && parsed.is_ok_and(|parsed| parsed.to_string() == value)
    };
    let limit = Schema::builtin()
        .by_number(GRANTS)
        .expect("it is built in")
        .values_max;
    let matching_clients = clients
        .iter()
        .enumerate()
        .filter(|(_, client)| can_see_role(client) && is_valid(client));
    matching_clients
        .map(|(index, _)| (index, role.name.clone()))
        .take(limit)
        .collect()
}

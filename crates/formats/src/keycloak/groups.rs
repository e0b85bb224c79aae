//! Groups and roles of a realm. A role becomes a group that grants it, and whoever has the role becomes a member.

use std::collections::{BTreeMap, HashMap, HashSet};

use quorid_directory::{AttributeSyntax, GroupName, OauthSyntax, Schema, grant_value};

use super::{
    Client, Realm, User, clients,
    realm::{self, Role},
};

/// Roles that only Keycloak itself looks at.
const OWN_ROLES: [&str; 3] = ["offline_access", "uma_authorization", "uma_protection"];

/// A group, or a role.
#[derive(Debug, Default)]
pub struct Group {
    /// Its name here.
    pub name: String,
    /// Its description; may be empty.
    pub description: String,
    /// Names of the groups whose members belong to it too.
    pub member_groups: Vec<String>,
    /// Values of the attribute `grants`; `None` unless it is a role.
    pub grants: Option<Vec<String>>,
}

/// A role: the id of its client, which is empty for the realm, and its name.
type RoleKey = (String, String);

#[derive(Default)]
pub(super) struct Groups {
    pub(super) all: Vec<Group>,
    by_path: HashMap<String, usize>,
    /// `None` for a role that is left out.
    by_role: HashMap<RoleKey, Option<usize>>,
    /// Roles that administer Keycloak.
    administrators: HashSet<RoleKey>,
    /// The names of all groups, in lower case.
    names: HashSet<String>,
}

impl Groups {
    pub(super) fn new(realm: &Realm, clients: &[Client], notes: &mut Vec<String>) -> Self {
        let mut groups = Self::default();
        groups.add_roles(realm, clients, notes);
        let mut counts = HashMap::new();
        count_names(&realm.groups, &mut counts);
        groups.add_groups(&realm.groups, ("", None), &counts, notes);
        groups
    }

    /// Adds a group. It gets a number if another one has its name in any case.
    fn add(&mut self, name: &str, description: Option<&str>, notes: &mut Vec<String>) -> usize {
        let valid = GroupName::parse(name).map_or_else(|_| "group".to_owned(), |it| it.to_string());
        let short: String = valid.chars().take(30).collect();
        let mut candidates = [valid]
            .into_iter()
            .chain((2..).map(|number| format!("{short} ({number})")));
        let free = candidates
            .find(|it| self.names.insert(it.to_ascii_lowercase()))
            .expect("the numbers do not end");
        notes.extend((free != name).then(|| format!("the group `{name}` is called `{free}`")));
        let syntax = Schema::builtin()
            .by_name("description")
            .expect("it is built in")
            .syntax;
        let description =
            description.filter(|it| !it.starts_with("${") && syntax.parse(it).is_ok());
        self.all.push(Group {
            name: free,
            description: description.unwrap_or_default().to_owned(),
            ..Group::default()
        });
        self.all.len() - 1
    }

    fn nest(&mut self, inner: usize, outer: usize) {
        let name = self.all[inner].name.clone();
        self.all[outer].member_groups.push(name);
    }

    fn add_roles(&mut self, realm: &Realm, clients: &[Client], notes: &mut Vec<String>) {
        let of_clients = realm
            .roles
            .client
            .iter()
            .flat_map(|(id, all)| all.iter().map(move |it| (id.as_str(), it)));
        let roles: Vec<(&str, &Role)> = realm
            .roles
            .realm
            .iter()
            .map(|it| ("", it))
            .chain(of_clients)
            .collect();
        let is_own = |client: &str, name: &str| {
            clients::is_own(realm, client)
                || OWN_ROLES.contains(&name)
                || client.is_empty()
                    && realm.name == "master"
                    && ["admin", "create-realm"].contains(&name)
        };
        for (client, role) in &roles {
            let key = ((*client).to_owned(), role.name.clone());
            // Everybody has the default role. It matters only if it leads to a role of the site.
            let is_default = client.is_empty() && role.name.starts_with("default-roles-");
            if is_own(client, &role.name)
                || is_default
                    && role_keys(&role.composites.realm, &role.composites.client)
                        .all(|it| is_own(&it.0, &it.1))
            {
                if !["account", "broker"].contains(client)
                    && !OWN_ROLES.contains(&role.name.as_str())
                    && !is_default
                {
                    self.administrators.insert(key.clone());
                }
                self.by_role.insert(key, None);
                continue;
            }
            let app = clients
                .iter()
                .find(|it| it.id == *client)
                .map_or(*client, |it| &it.name);
            let name = if client.is_empty() {
                format!("role:{}", role.name)
            } else {
                format!("role:{app}:{}", role.name)
            };
            let index = self.add(&name, role.description.as_deref(), notes);
            self.all[index].grants = Some(if is_default {
                Vec::new()
            } else {
                grants(realm, clients, &key, notes)
            });
            self.by_role.insert(key, Some(index));
        }
        for (client, role) in roles {
            if let Some(holder) = self.by_role[&(client.to_owned(), role.name.clone())] {
                self.give_roles(
                    holder,
                    role_keys(&role.composites.realm, &role.composites.client),
                    notes,
                );
            }
        }
    }

    fn give_roles(
        &mut self,
        holder: usize,
        roles: impl Iterator<Item = RoleKey>,
        notes: &mut Vec<String>,
    ) {
        let mut administers = false;
        for key in roles {
            administers |= self.administrators.contains(&key);
            if let Some(Some(role)) = self.by_role.get(&key) {
                self.nest(holder, *role);
            }
        }
        notes.extend(administers.then(|| {
            format!(
                "the group `{}` has administered Keycloak, and has no role here",
                self.all[holder].name
            )
        }));
    }

    /// A group keeps its name, unless another one has it too. Then it is named by its path.
    fn add_groups(
        &mut self,
        groups: &[realm::Group],
        (above, parent): (&str, Option<usize>),
        counts: &HashMap<String, usize>,
        notes: &mut Vec<String>,
    ) {
        for group in groups {
            let path = group
                .path
                .clone()
                .unwrap_or_else(|| format!("{above}/{}", group.name));
            let name = if counts[&group.name.to_ascii_lowercase()] == 1 {
                &group.name
            } else {
                path.trim_start_matches('/')
            };
            let index = self.add(name, group.description.as_deref(), notes);
            notes.extend(
                (!group.attributes.is_empty())
                    .then(|| format!("the group `{name}` loses its attributes")),
            );
            if let Some(parent) = parent {
                self.nest(index, parent);
            }
            self.give_roles(
                index,
                role_keys(&group.realm_roles, &group.client_roles),
                notes,
            );
            self.add_groups(&group.sub_groups, (&path, Some(index)), counts, notes);
            self.by_path
                .insert(path.trim_start_matches('/').to_owned(), index);
        }
    }

    pub(super) fn of(&self, user: &User, remarks: &mut Vec<String>) -> Result<Vec<usize>, String> {
        let find = |path: &String| {
            self.by_path
                .get(path.trim_start_matches('/'))
                .copied()
                .ok_or_else(|| format!("the realm has no group `{path}`"))
        };
        let mut groups = user
            .groups
            .iter()
            .map(find)
            .collect::<Result<Vec<_>, _>>()?;
        let mut administers = false;
        for key in role_keys(&user.realm_roles, &user.client_roles) {
            administers |= self.administrators.contains(&key);
            match self.by_role.get(&key) {
                Some(group) => groups.extend(group),
                None if key.1.starts_with("default-roles-")
                    || OWN_ROLES.contains(&key.1.as_str())
                    || key.0 == "account" => {}
                None => remarks.push(format!(
                    "the role `{}` was left out: the realm does not define it",
                    key.1
                )),
            }
        }
        remarks.extend(
            administers.then(|| "the roles that administer Keycloak were left out".to_owned()),
        );
        groups.sort_unstable();
        groups.dedup();
        Ok(groups)
    }
}

fn count_names(groups: &[realm::Group], counts: &mut HashMap<String, usize>) {
    for group in groups {
        *counts.entry(group.name.to_ascii_lowercase()).or_default() += 1;
        count_names(&group.sub_groups, counts);
    }
}

fn role_keys<'a>(
    of_realm: &'a [String],
    of_clients: &'a BTreeMap<String, Vec<String>>,
) -> impl Iterator<Item = RoleKey> + 'a {
    let of_clients = of_clients
        .iter()
        .flat_map(|(id, all)| all.iter().map(|it| (id.clone(), it.clone())));
    of_realm
        .iter()
        .map(|it| (String::new(), it.clone()))
        .chain(of_clients)
}

/// The grants by which apps see a role in their claim `roles`.
fn grants(
    realm: &Realm,
    clients: &[Client],
    (owner, role): &RoleKey,
    notes: &mut Vec<String>,
) -> Vec<String> {
    let learns = |it: &&Client| {
        if owner.is_empty() {
            it.realm_roles.as_ref().is_none_or(|all| all.contains(role))
        } else {
            it.id == *owner
        }
    };
    let most = Schema::builtin()
        .by_name("grants")
        .expect("it is built in")
        .values_max;
    let mut grants = Vec::new();
    for client in clients.iter().filter(learns) {
        let value = grant_value(&client.name, role);
        let mut own = realm.roles.client.get(&client.id).into_iter().flatten();
        let why = match AttributeSyntax::Oauth(OauthSyntax::Grant).parse(&value) {
            // One claim has both kinds here, so the realm's role would pass for the client's.
            _ if owner.is_empty() && own.any(|it| it.name == *role) => {
                "it has a role of the same name".to_owned()
            }
            Ok(_) if grants.len() == most => "too many clients get it".to_owned(),
            Ok(_) => {
                grants.push(value);
                continue;
            }
            Err(why) => why.to_string(),
        };
        notes.push(format!(
            "the client `{}` does not get the role `{role}`: {why}",
            client.id
        ));
    }
    grants
}

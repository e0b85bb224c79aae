//! A small realm, its export, and what Keycloak gives to whom. Comments name the classes of
//! Keycloak 26 with each rule.
//!
//! Each record has a number, which is its id. Names are few, so that they pass from one record to
//! another.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{
    apps::{client, flow, mapper},
    export::user,
};

pub(super) type Ids = BTreeSet<u32>;

#[derive(Clone, Debug, Default)]
pub(super) struct Realm {
    pub(super) roles: BTreeMap<u32, Role>,
    pub(super) groups: BTreeMap<u32, Group>,
    pub(super) clients: BTreeMap<u32, Client>,
    pub(super) users: BTreeMap<u32, User>,
    pub(super) flow: Flow,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Role {
    pub(super) name: &'static str,
    pub(super) client: Option<u32>,
    pub(super) composites: Ids,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    pub(super) name: &'static str,
    pub(super) parent: Option<u32>,
    pub(super) roles: Ids,
}

#[derive(Clone, Debug, Default)]
pub(super) struct User {
    pub(super) name: &'static str,
    pub(super) is_disabled: bool,
    pub(super) groups: Ids,
    pub(super) roles: Ids,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Client {
    pub(super) name: &'static str,
    pub(super) is_disabled: bool,
    pub(super) lacks_logins: bool,
    /// Its scope mappings; `None` with `fullScopeAllowed`.
    pub(super) scope: Option<Ids>,
    pub(super) flow: Option<Flow>,
    pub(super) service_account: Option<User>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Flow {
    #[default]
    Password,
    Code,
    /// Denies those who lack the realm role `admin`.
    Admins,
}

/// The claims of an access token that give permissions. A role of a client has that client's name.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) subject: String,
    pub(super) roles: BTreeSet<(Option<String>, String)>,
    pub(super) groups: BTreeSet<String>,
}

pub(super) fn subject(id: u32) -> String {
    user("", id)["id"].as_str().expect("an id").to_owned()
}

/// A client keeps its secret when it is renamed.
pub(super) fn secret(id: u32) -> String {
    format!("Vq3hT8xLw2ZpR6mKc9JdB4nYs7Fg{id:04}")
}

impl Realm {
    /// The token for a user who has only a password (`AuthorizationEndpointChecker`,
    /// `AuthenticationFlowResolver`).
    pub(super) fn login(&self, user_id: u32, client_id: u32) -> Option<Token> {
        let user = &self.users[&user_id];
        let client = &self.clients[&client_id];
        let is_admin = |role: &Role| role.client.is_none() && role.name == "admin";
        let passes = match self.flow_of(client) {
            Flow::Password => true,
            Flow::Code => false,
            // `ConditionalRoleAuthenticator` is false for a role that does not exist, even if
            // negated.
            Flow::Admins => {
                !self.roles.values().any(is_admin)
                    || self.held(user).iter().any(|id| is_admin(&self.roles[id]))
            }
        };
        (passes && !client.lacks_logins).then(|| self.token(user_id, user, client_id))?
    }

    /// The token of a client for itself (`ClientCredentialsGrantType`).
    pub(super) fn machine(&self, client_id: u32) -> Option<Token> {
        self.token(
            client_id,
            self.clients[&client_id].service_account.as_ref()?,
            client_id,
        )
    }

    pub(super) fn flow_of(&self, client: &Client) -> Flow {
        client.flow.unwrap_or(self.flow)
    }

    /// The groups of a user, and all above them.
    pub(super) fn within(&self, user: &User) -> Ids {
        user.groups
            .iter()
            .flat_map(|id| self.ancestry(*id))
            .collect()
    }

    pub(super) fn ancestry(&self, group: u32) -> impl Iterator<Item = u32> {
        std::iter::successors(Some(group), |id| self.groups[id].parent)
    }

    /// `TokenManager.getAccess`, and `GroupMembershipMapper`, which names only direct groups.
    fn token(&self, user_id: u32, user: &User, client_id: u32) -> Option<Token> {
        let client = &self.clients[&client_id];
        let mut roles = self.held(user);
        if let Some(scope) = &client.scope {
            let own = self
                .roles
                .iter()
                .filter(|(_, role)| role.client == Some(client_id));
            roles = &roles & &self.expand(own.map(|(id, _)| *id).chain(scope.iter().copied()));
        }
        let named = |role: &Role| {
            (
                role.client.map(|id| self.clients[&id].name.to_owned()),
                role.name.to_owned(),
            )
        };
        (!user.is_disabled && !client.is_disabled).then(|| Token {
            subject: subject(user_id),
            roles: roles.iter().map(|id| named(&self.roles[id])).collect(),
            groups: user.groups.iter().map(|id| self.path(*id)).collect(),
        })
    }

    /// `RoleUtils.getDeepUserRoleMappings`.
    fn held(&self, user: &User) -> Ids {
        let of_groups = self
            .within(user)
            .into_iter()
            .flat_map(|id| &self.groups[&id].roles);
        self.expand(of_groups.chain(&user.roles).copied())
    }

    fn expand(&self, roles: impl Iterator<Item = u32>) -> Ids {
        let mut next: Vec<_> = roles.collect();
        let mut all = Ids::new();
        while let Some(id) = next.pop() {
            if all.insert(id) {
                next.extend(&self.roles[&id].composites);
            }
        }
        all
    }

    fn path(&self, group: u32) -> String {
        self.ancestry(group).fold(String::new(), |below, id| {
            format!("/{}{below}", self.groups[&id].name)
        })
    }

    /// The files of `kc.sh export`: the realm and its users.
    pub(super) fn export(&self) -> (Value, Vec<Value>) {
        let condition = json!({"authenticator": "conditional-user-role", "requirement": "REQUIRED", "authenticatorConfig": "lacks"});
        let mut denial = flow("denial", "deny-access-authenticator");
        denial["authenticationExecutions"][0] = condition;
        let mut admins = flow("Admins", "");
        admins["authenticationExecutions"][1] =
            json!({"flowAlias": "denial", "requirement": "CONDITIONAL"});
        let mut realm = json!({
            "realm": "office",
            "enabled": true,
            "browserFlow": format!("{:?}", self.flow),
            "authenticationFlows": [flow("Password", "allow-access-authenticator"), flow("Code", "auth-otp-form"), admins, denial],
            "authenticatorConfig": [{"alias": "lacks", "config": {"condUserRole": "admin", "negate": "true"}}],
            "groups": self.export_groups(None),
            "roles": {"realm": self.export_roles(None), "client": {}},
            "clients": [],
            "scopeMappings": [],
        });
        let mut users: Vec<_> = self
            .users
            .iter()
            .map(|(id, user)| self.export_user(*id, user))
            .collect();
        for (id, source) in &self.clients {
            realm["roles"]["client"][source.name] = self.export_roles(Some(*id));
            let overrides = source
                .flow
                .map_or(json!({}), |flow| json!({"browser": format!("{flow:?}")}));
            let members = json!({
                "id": format!("client-{id}"),
                "secret": secret(*id),
                "enabled": !source.is_disabled,
                "standardFlowEnabled": !source.lacks_logins,
                "fullScopeAllowed": source.scope.is_none(),
                "serviceAccountsEnabled": source.service_account.is_some(),
                "authenticationFlowBindingOverrides": overrides,
                "protocolMappers": [mapper("group-membership", json!({"claim.name": "groups", "full.path": "true"}))],
            });
            push(&mut realm["clients"], client(source.name, members));
            for role in source.scope.iter().flatten().map(|id| &self.roles[id]) {
                let mappings = match role.client {
                    Some(owner) => &mut realm["clientScopeMappings"][self.clients[&owner].name],
                    None => &mut realm["scopeMappings"],
                };
                push(
                    mappings,
                    json!({"client": source.name, "roles": [role.name]}),
                );
            }
            users.extend(source.service_account.iter().map(|account| {
                let mut account = self.export_user(*id, account);
                account["username"] = json!(format!("service-account-{}", source.name));
                account["email"] = json!(format!("service-account-{id}@placeholder.org"));
                account["serviceAccountClientId"] = json!(source.name);
                account
            }));
        }
        (realm, users)
    }

    fn export_user(&self, id: u32, source: &User) -> Value {
        let mut user = user(source.name, id);
        user["enabled"] = json!(!source.is_disabled);
        user["groups"] = source.groups.iter().map(|id| self.path(*id)).collect();
        let [of_realm, of_clients] = self.role_names(&source.roles);
        user["realmRoles"] = of_realm;
        user["clientRoles"] = of_clients;
        user
    }

    fn export_groups(&self, parent: Option<u32>) -> Value {
        let groups = self
            .groups
            .iter()
            .filter(|(_, group)| group.parent == parent);
        groups
            .map(|(id, group)| {
                let [of_realm, of_clients] = self.role_names(&group.roles);
                json!({"id": format!("group-{id}"), "name": group.name, "path": self.path(*id), "realmRoles": of_realm,
                    "clientRoles": of_clients, "subGroups": self.export_groups(Some(*id))})
            })
            .collect()
    }

    fn export_roles(&self, client: Option<u32>) -> Value {
        let roles = self.roles.iter().filter(|(_, role)| role.client == client);
        roles
            .map(|(id, role)| {
                let [of_realm, of_clients] = self.role_names(&role.composites);
                json!({"id": format!("role-{id}"), "name": role.name, "composites": {"realm": of_realm, "client": of_clients}})
            })
            .collect()
    }

    /// The names of the realm's roles, and those of each client's.
    fn role_names(&self, ids: &Ids) -> [Value; 2] {
        let mut of_realm = json!([]);
        let mut of_clients = json!({});
        for role in ids.iter().map(|id| &self.roles[id]) {
            let names = match role.client {
                Some(owner) => &mut of_clients[self.clients[&owner].name],
                None => &mut of_realm,
            };
            push(names, json!(role.name));
        }
        [of_realm, of_clients]
    }
}

fn push(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(list) => list.push(item),
        None => *list = json!([item]),
    }
}

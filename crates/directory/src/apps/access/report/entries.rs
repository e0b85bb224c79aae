//! The access of one account at one moment: [`decide`] for each app, and for each path to an API.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use strum::IntoStaticStr;

use super::Scope;
use crate::{
    apps::{
        access::{
            Admission, Applicant, OpenTo, Refusal, STRONGEST_LOGIN, Target, decide,
            entitlements::Entitlements,
            open_to,
            timeline::{Moment, purged_name},
        },
        api::{called_apis, exchangeable_scopes},
        app::{is_api, is_app},
        client::Flow,
    },
    authentication::factor::{LoginRequirement, has_second_factor},
    engine::view::StateView,
    model::{
        Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{API_SCOPE, MAY_JOIN, OWNED_BY, OWNED_BY_GROUP, REAL_NAME},
    },
    permissions::{Role, is_held_by_stranger, own_roles},
};

/// The access of an account to one resource. Names are as of the reported moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The user or the M2M app.
    pub holder: Holder,
    /// The resource to which it has access.
    pub resource: Resource,
    /// The access, or the reason why it is denied.
    pub decision: Result<Admission, Refusal>,
    /// The names of the groups in [`Admission::paths`].
    pub paths: Vec<Vec<String>>,
    /// The names of the clients by which the account reaches an API.
    pub clients: BTreeSet<String>,
    /// The day on which the user last opened the app. In a report about the past, the caller adds
    /// it from the event log.
    pub last_opened: Option<Time>,
    /// The accounts and groups that own a group of the paths, or may join it on their own.
    pub owners: BTreeSet<String>,
}

/// An account in a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    /// Its id.
    pub id: ObjectId,
    /// A user or a service.
    pub kind: ObjectKind,
    /// Its username.
    pub login_name: String,
    /// Empty for a service.
    pub real_name: String,
    /// Whether it has a passkey or an authenticator app.
    pub has_factor: bool,
}

/// An app, API, role or group to which accounts have access.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resource {
    /// Its kind. A service that is an app and an API counts as both.
    pub kind: ResourceKind,
    /// `None` for a role.
    pub id: Option<ObjectId>,
    /// Its name.
    pub name: String,
}

/// The kinds of resources in a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ResourceKind {
    /// Users log in to it.
    App,
    /// It accepts access tokens.
    Api,
    /// A [`Role`] in the directory itself.
    Role,
    /// The membership in a group, at any depth.
    Group,
}

impl Resource {
    fn new(kind: ResourceKind, object: &DirectoryObject) -> Self {
        Self {
            kind,
            id: Some(object.id),
            name: object.name().to_owned(),
        }
    }

    fn role(name: &str) -> Self {
        Self {
            kind: ResourceKind::Role,
            id: None,
            name: name.to_owned(),
        }
    }

    /// Whether both are the same resource, which may have been renamed. Roles have no id, and are
    /// compared by name.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.kind == other.kind
            && self.id == other.id
            && (self.id.is_some() || self.name == other.name)
    }
}

/// The apps and APIs that a report needs, as of one moment, each with the accounts that it is open
/// to. It computes the entries of any account at that moment.
pub(super) struct Catalog<'a, V> {
    pub(super) moment: Moment<'a, V>,
    scope: Scope,
    services: BTreeMap<ObjectId, (Rc<DirectoryObject>, OpenTo)>,
}

/// A client and the flow by which it gets tokens for an account.
#[derive(Clone)]
struct Call<'a> {
    client: &'a DirectoryObject,
    flow: Flow,
    /// The account's access to the client itself. It limits the expiry of the client's tokens, and
    /// their scopes in a token exchange.
    client_access: Admission,
}

impl<'a, V: StateView> Catalog<'a, V> {
    /// `ids` must include the clients of the APIs in the scope.
    pub(super) fn new(
        moment: Moment<'a, V>,
        scope: Scope,
        ids: &BTreeSet<ObjectId>,
    ) -> Result<Self, V::Error> {
        let mut services = BTreeMap::new();
        for id in ids {
            if let Some(service) = moment.cached(id)? {
                let open_to = open_to(&moment, &service)?;
                services.insert(*id, (service, open_to));
            }
        }
        Ok(Self {
            moment,
            scope,
            services,
        })
    }

    /// The entries of an account, without the services that are not assigned to it.
    pub(super) fn assigned_entries(&self, account: &ObjectId) -> Result<Vec<Entry>, V::Error> {
        let with_unassigned = false;
        self.entries(account, with_unassigned)
    }

    /// The entries of an account. With `with_unassigned`, includes services that are not assigned
    /// to any of its groups.
    pub(super) fn entries(
        &self,
        account: &ObjectId,
        with_unassigned: bool,
    ) -> Result<Vec<Entry>, V::Error> {
        let timeline = self.moment.timeline;
        // `account` may be a group: the record of a changed expiry does not give the member's kind.
        let object = self.moment.read(account)?;
        let Some(account) = object.filter(|object| object.kind.is_account()) else {
            return Ok(Vec::new());
        };
        let mut applicant = Applicant::read(&self.moment, account, self.moment.time)?;
        // If anyone may create accounts (`is_open`), also search the history for signs that an
        // unauthenticated client controls this one.
        applicant.is_stranger |=
            timeline.is_open && is_held_by_stranger(timeline.present, &applicant.account)?;
        let mut entries = self.service_entries(&applicant, with_unassigned)?;
        match self.scope {
            Scope::All => entries.extend(self.role_entries(&applicant)?),
            Scope::Service(id) => entries.retain(|entry| entry.resource.id == Some(id)),
            Scope::Group(id) => {
                if let Some(group) = self.moment.cached(&id)? {
                    let resource = Resource::new(ResourceKind::Group, &group);
                    entries.extend(self.membership_entry(&applicant, resource, &[id])?);
                }
            }
        }
        Ok(entries)
    }

    /// The entry of a privileged account that has no role at this moment.
    pub(super) fn potential_role_entry(
        &self,
        account: &ObjectId,
    ) -> Result<Option<Entry>, V::Error> {
        let resource = Resource::role("(may join or owns a privileged group)");
        let account = self
            .moment
            .read(account)?
            .filter(|account| account.may_log_in(self.moment.time));
        account
            .map(|account| self.entry(&account, resource, Ok(Admission::UNLIMITED)))
            .transpose()
    }

    /// The entries for apps, followed by those for APIs.
    fn service_entries(
        &self,
        applicant: &Applicant,
        with_unassigned: bool,
    ) -> Result<Vec<Entry>, V::Error> {
        let account = &applicant.account;
        let is_user = account.kind == ObjectKind::User;
        let mut entries = Vec::new();
        // Collect the ways in which tokens for APIs can be requested: by the account itself as an
        // M2M app, and by each app that the user can log in to.
        let mut calls = vec![Call {
            client: account,
            flow: Flow::ClientCredentials,
            client_access: Admission::UNLIMITED,
        }];
        let mut apis = Vec::new();
        for (service, open_to) in self.services.values() {
            // Skip a service that is restricted to groups which the account is not in.
            if !with_unassigned
                && *open_to != OpenTo::Everybody
                && applicant.memberships_in(open_to.groups()).next().is_none()
            {
                continue;
            }
            if is_api(service) {
                apis.push(service);
            }
            // The rest is about logins to apps. A service account without a password cannot get
            // a session.
            if !is_app(service) || (!is_user && account.password_version.is_none()) {
                continue;
            }
            let flow = Flow::for_login(service);
            let decision = self.decide_login(applicant, service, flow)?;
            if is_user && let Ok(client_access) = decision.clone() {
                calls.push(Call {
                    client: service,
                    flow,
                    client_access,
                });
            }
            let resource = Resource::new(ResourceKind::App, service);
            entries.push(self.entry(account, resource, decision)?);
        }
        // An API without an entry is called by none of those clients.
        let mut api_entries = self.api_entries(applicant, calls)?;
        for api in apis {
            if let Some(entry) = api_entries.remove(&api.id) {
                entries.push(entry);
            } else if with_unassigned || is_user {
                let refusal = account
                    .login_block(self.moment.time)
                    .map_or(Refusal::NotCalled, Refusal::Blocked);
                let resource = Resource::new(ResourceKind::Api, api);
                entries.push(self.entry(account, resource, Err(refusal))?);
            }
        }
        Ok(entries)
    }

    /// Decides the access to an app, assuming the strongest login method.
    fn decide_login(
        &self,
        applicant: &Applicant,
        app: &DirectoryObject,
        flow: Flow,
    ) -> Result<Result<Admission, Refusal>, V::Error> {
        let login = STRONGEST_LOGIN;
        let target = Target::App { app, flow, login };
        let mut decision = decide(&self.moment, applicant, target, self.moment.time)?;
        if let Ok(admission) = &mut decision {
            // Add the roles that a client from Keycloak would get with all optional scopes.
            let roles = Entitlements::widest(applicant, app).roles;
            admission.roles.extend(roles.iter().map(|role| role.text()));
        }
        Ok(decision)
    }

    /// Decides the access to each API that the clients in `calls` call, and then to each API for
    /// which those APIs can exchange their tokens, and so on. All ways to one API are merged into
    /// one entry.
    fn api_entries<'c>(
        &'c self,
        applicant: &Applicant,
        mut calls: Vec<Call<'c>>,
    ) -> Result<BTreeMap<ObjectId, Entry>, V::Error> {
        let login = (applicant.account.kind == ObjectKind::User).then_some(STRONGEST_LOGIN);
        let mut entries = BTreeMap::<ObjectId, Entry>::new();
        let mut seen_tokens = BTreeSet::new();
        while let Some(call) = calls.pop() {
            let Call { client, flow, .. } = call;
            let client_access = call.client_access;
            for (api, _) in called_apis(client).filter_map(|id| self.services.get(&id)) {
                let scopes = if flow == Flow::TokenExchange {
                    exchangeable_scopes(client, &client_access.scopes, api)
                } else {
                    api.texts(API_SCOPE).map(str::to_owned).collect()
                };
                let target = Target::Api {
                    api,
                    client,
                    flow,
                    login,
                    scopes: &scopes,
                };
                let mut decision = decide(&self.moment, applicant, target, self.moment.time)?;
                if let Ok(admission) = &mut decision {
                    admission.end_by(client_access.until);
                    admission.needs_factor |= client_access.needs_factor;
                    // APIs may call each other in a cycle, so follow each distinct token once.
                    let scopes = admission.scopes.clone();
                    let token = (api.id, scopes, admission.until, admission.needs_factor);
                    if seen_tokens.insert(token) {
                        calls.push(Call {
                            client: api,
                            flow: Flow::TokenExchange,
                            client_access: admission.clone(),
                        });
                    }
                }
                let resource = Resource::new(ResourceKind::Api, api);
                let mut entry = self.entry(&applicant.account, resource, decision)?;
                if entry.decision.is_ok() {
                    entry.clients.insert(client.name().to_owned());
                }
                if let Some(other) = entries.remove(&api.id) {
                    entry.merge(other);
                }
                entries.insert(api.id, entry);
            }
        }
        Ok(entries)
    }

    fn role_entries(&self, applicant: &Applicant) -> Result<Vec<Entry>, V::Error> {
        let mut groups_by_role = BTreeMap::<Role, Vec<ObjectId>>::new();
        for id in applicant.group_ids().collect::<BTreeSet<_>>() {
            let group = self.moment.cached(&id)?;
            for role in group.as_deref().into_iter().flat_map(own_roles) {
                groups_by_role.entry(role).or_default().push(id);
            }
        }
        let mut entries = Vec::new();
        for (role, groups) in groups_by_role {
            let resource = Resource::role(role.as_str());
            entries.extend(self.membership_entry(applicant, resource, &groups)?);
        }
        Ok(entries)
    }

    /// The entry for a resource that membership in any of `groups` grants by itself.
    fn membership_entry(
        &self,
        applicant: &Applicant,
        resource: Resource,
        groups: &[ObjectId],
    ) -> Result<Option<Entry>, V::Error> {
        let account = &applicant.account;
        let mut admission = Admission {
            until: account.expires(),
            ..Admission::UNLIMITED
        };
        if admission.require_membership(applicant, groups).is_err() {
            return Ok(None);
        }
        admission.needs_factor =
            LoginRequirement::SecondFactor.applies_to(&self.moment, &account.id)?;
        // Build the entry from the admission first, so that a blocked account keeps its paths.
        let mut entry = self.entry(account, resource, Ok(admission))?;
        if let Some(block) = account.login_block(self.moment.time) {
            entry.decision = Err(Refusal::Blocked(block));
        }
        Ok(Some(entry))
    }

    /// Describes everyone besides admins who can add members to a group.
    fn owners(&self, group: &DirectoryObject) -> Result<Vec<String>, V::Error> {
        let mut owners = Vec::new();
        for (attribute, verb) in [
            (OWNED_BY, "owns"),
            (OWNED_BY_GROUP, "owns"),
            (MAY_JOIN, "may join"),
        ] {
            for id in group.referenced_ids(attribute) {
                if let Some(owner) = self.moment.cached(&id)? {
                    // A purged group already has a placeholder name; a purged account has none.
                    let name = match (owner.kind, owner.name()) {
                        (ObjectKind::Group, name) if name == purged_name(&id) => name.to_owned(),
                        (ObjectKind::Group, name) => format!("group:{name}"),
                        (ObjectKind::User | ObjectKind::Service, "") => {
                            format!("(purged account {id})")
                        }
                        (ObjectKind::User | ObjectKind::Service, name) => name.to_owned(),
                    };
                    owners.push(format!("{name} {verb} {}", group.name()));
                }
            }
        }
        Ok(owners)
    }

    /// Builds an entry from a decision, with the names and owners of the groups in its paths.
    fn entry(
        &self,
        account: &DirectoryObject,
        resource: Resource,
        mut decision: Result<Admission, Refusal>,
    ) -> Result<Entry, V::Error> {
        let mut paths = Vec::new();
        let mut owners = BTreeSet::new();
        if let Ok(admission) = &mut decision {
            admission.scopes.sort();
            for path in &admission.paths {
                let mut names = Vec::new();
                for id in path {
                    if let Some(group) = self.moment.cached(id)? {
                        names.push(group.name().to_owned());
                        owners.extend(self.owners(&group)?);
                    }
                }
                paths.push(names);
            }
        }
        let holder = Holder {
            id: account.id,
            kind: account.kind,
            login_name: account.username().to_owned(),
            real_name: account.text(REAL_NAME).to_owned(),
            has_factor: has_second_factor(account),
        };
        Ok(Entry {
            holder,
            resource,
            decision,
            paths,
            clients: BTreeSet::new(),
            last_opened: None,
            owners,
        })
    }
}

impl Entry {
    /// Merges in another way to the same API. The result is the widest access that either gives.
    fn merge(&mut self, other: Self) {
        let Ok(own) = &mut self.decision else {
            *self = other;
            return;
        };
        if let Ok(other_admission) = other.decision {
            own.scopes.extend(other_admission.scopes);
            own.scopes.sort();
            own.scopes.dedup();
            own.until = own.until.max(other_admission.until);
            own.needs_factor &= other_admission.needs_factor;
            self.clients.extend(other.clients);
        }
    }
}

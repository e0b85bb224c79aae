//! Who gets in, according to docs/reference/access.md and apis.md. The model uses no code of the
//! product.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::Step;

/// An account or a group, by the name that it had first.
pub(super) type Key = &'static str;

/// Ana has a password. The provider has created Ben.
pub(super) const USERS: [Key; 2] = ["ana", "ben"];
/// `gitea` is also behind a proxy, `portal` and `agent` ask for an API, and `crm` uses SAML.
pub(super) const APPS: [Key; 4] = ["gitea", "portal", "agent", "crm"];
/// `orders` exchanges its tokens for those of `billing`.
pub(super) const APIS: [Key; 2] = ["orders", "billing"];
/// Clients that ask for client credentials, with their API.
pub(super) const MACHINES: [(Key, Key); 2] = [("reports", "orders"), ("agent", "billing")];
/// A group joins only later ones, so there is no cycle. `guests` follows a claim of the provider.
pub(super) const GROUPS: [Key; 4] = ["guests", "team", "staff", "admins"];
/// Scopes of both APIs.
pub(super) const SCOPES: [&str; 2] = ["read", "write"];
pub(super) const NEVER: u64 = u64::MAX;

/// The API and the scopes for which the logins of an app ask.
pub(super) fn asked_api(app: Key) -> Option<(Key, &'static [&'static str])> {
    match app {
        "portal" => Some(("orders", &SCOPES)),
        "agent" => Some(("billing", &["write"])),
        _ => None,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    Id(Key),
    Text(&'static str),
}

/// Access to an app or an API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Access {
    pub(super) subject: Subject,
    /// Roles, and scopes at an API, in order.
    pub(super) permissions: Vec<&'static str>,
    pub(super) until_s: u64,
}

#[derive(Debug, Clone)]
pub(super) struct Login {
    pub(super) app: Access,
    pub(super) api: Option<Access>,
}

/// An access token for an API.
#[derive(Debug, Clone)]
pub(super) struct Token {
    pub(super) account: Key,
    pub(super) client: Key,
    pub(super) api: Key,
    pub(super) origin: Origin,
    pub(super) access: Access,
}

#[derive(Debug, Clone)]
pub(super) enum Origin {
    /// A login, with the subject that its app knows.
    Login(Subject),
    Secret,
    Exchange(Box<Token>),
}

/// The directory. Times count from the start of the test.
#[derive(Debug, Clone, Default)]
pub(super) struct Model {
    pub(super) now_s: u64,
    attributes: BTreeMap<(Key, &'static str), Vec<&'static str>>,
    expiries: BTreeMap<Key, u64>,
    /// End of each membership, by group and member.
    memberships: BTreeMap<(Key, Key), u64>,
    deleted: BTreeSet<Key>,
    /// Whether the provider has refused Ben's last login.
    is_ben_refused: bool,
}

/// Decisions.
impl Model {
    /// What a user gets who is logged in and opens an app.
    pub(super) fn preview(&self, user: Key, app: Key) -> Option<Login> {
        if !self.has_flow(app, "authorization_code") {
            return None;
        }
        let access = self.access(user, app, None)?;
        let mut api = None;
        if let Some((asked, scopes)) = asked_api(app) {
            api = Some(self.call(user, app, asked, scopes)?.limit(access.until_s));
        }
        Some(Login { app: access, api })
    }

    pub(super) fn login(&self, user: Key, app: Key) -> Option<Login> {
        self.preview(user, app).filter(|_| self.has_session(user))
    }

    /// Whether a login goes on that was valid before the last step.
    pub(super) fn keeps_login(&self, user: Key, app: Key, subject: Subject) -> bool {
        self.login(user, app)
            .is_some_and(|login| login.app.subject == subject)
    }

    pub(super) fn client_credentials(
        &self,
        client: Key,
        api: Key,
        scopes: &[&str],
    ) -> Option<Access> {
        self.call(client, client, api, scopes)
            .filter(|_| self.has_flow(client, "client_credentials"))
    }

    /// The present access of a token that was issued before the last step.
    pub(super) fn introspect(&self, token: &Token) -> Option<Access> {
        self.remaining(token)
            .filter(|access| access.subject == token.access.subject)
    }

    /// The access that the audience of an active token gets for it at another API.
    pub(super) fn exchange(&self, token: &Token, api: Key, scopes: &[&str]) -> Option<Access> {
        let mut held = self
            .remaining(token)
            .filter(|_| self.has_flow(token.api, "token_exchange"))?;
        held.permissions.retain(|scope| scopes.contains(scope));
        Some(
            self.call(token.account, token.api, api, &held.permissions)?
                .limit(held.until_s),
        )
    }

    fn remaining(&self, token: &Token) -> Option<Access> {
        let scopes = &token.access.permissions;
        let access = match &token.origin {
            Origin::Login(subject) => {
                let login = self
                    .login(token.account, token.client)
                    .filter(|login| login.app.subject == *subject)?;
                self.call(token.account, token.client, token.api, scopes)?
                    .limit(login.app.until_s)
            }
            Origin::Secret => self.client_credentials(token.client, token.api, scopes)?,
            Origin::Exchange(source) => self.exchange(source, token.api, scopes)?,
        };
        (self.now_s < token.access.until_s).then(|| access.limit(token.access.until_s))
    }

    /// Whether a local user is an active user at the SCIM target of an app.
    pub(super) fn is_delivered(&self, user: Key, app: Key) -> bool {
        self.is_active(user)
            && self.open_until(&self.groups(user), app).is_some()
            && self.subject(user, app).is_some()
    }

    /// Whether a step that was just taken may give an account access. A change of a group concerns
    /// only its members.
    pub(super) fn concerns(&self, step: &Step, account: Key) -> bool {
        let is_within = |key| key == account || self.groups(account).contains_key(key);
        match *step {
            Step::Set(key, ..) | Step::Restore(key) => !GROUPS.contains(&key) || is_within(key),
            Step::Join { member, .. } => is_within(member),
            Step::Expire(..) => true,
            Step::ProviderAdmits { .. } => account == "ben",
            Step::Undo(ref opposite) => self.concerns(opposite, account),
            Step::Leave { .. } | Step::Delete(_) | Step::ProviderRefuses | Step::Pass(_) => false,
        }
    }

    /// The access of a client to an API, apart from its flows.
    pub(super) fn call(
        &self,
        account: Key,
        client: Key,
        api: Key,
        scopes: &[&str],
    ) -> Option<Access> {
        if !self.is_active(client) || !self.values(client, "calls_api").contains(&api) {
            return None;
        }
        let access = self.access(account, api, Some(scopes))?;
        let has_scope = access
            .permissions
            .iter()
            .any(|right| SCOPES.contains(right));
        has_scope.then(|| access.limit(self.expiry(client)))
    }

    /// The time at which a new access token of a client ends at the latest. `audience` is its API,
    /// or the client itself.
    pub(super) fn token_end_s(&self, client: Key, audience: Key) -> u64 {
        let chosen = [client, audience]
            .into_iter()
            .flat_map(|service| self.values(service, "access_token_lifetime"));
        let minutes = chosen
            .map(|text| text.trim_end_matches('m').parse::<u64>().expect("minutes"))
            .min();
        self.now_s + 60 * minutes.unwrap_or(10)
    }

    /// The access to one service, with all roles, and with the wanted scopes or with all.
    pub(super) fn access(
        &self,
        account: Key,
        service: Key,
        wanted: Option<&[&str]>,
    ) -> Option<Access> {
        if !self.is_active(account) || !self.is_active(service) {
            return None;
        }
        let groups = self.groups(account);
        let open_until = self.open_until(&groups, service)?;
        let name = self.name(service);
        let mut permissions = BTreeMap::new();
        for (group, end) in groups {
            for grant in self.values(group, "grants") {
                let (target, right) = grant.split_once(':').expect("a grant");
                let is_wanted =
                    !SCOPES.contains(&right) || wanted.is_none_or(|wanted| wanted.contains(&right));
                if target == name && is_wanted {
                    let last = permissions.entry(right).or_insert(end);
                    *last = end.max(*last);
                }
            }
        }
        let until_s = open_until
            .min(self.expiry(account))
            .min(self.expiry(service));
        Some(Access {
            subject: self.subject(account, service)?,
            until_s: permissions.values().copied().fold(until_s, u64::min),
            permissions: permissions.into_keys().collect(),
        })
    }

    fn open_until(&self, groups: &BTreeMap<Key, u64>, service: Key) -> Option<u64> {
        if self.is_open_to_everybody(service) {
            return Some(NEVER);
        }
        self.opening_groups(service)
            .iter()
            .filter_map(|group| groups.get(group).copied())
            .max()
    }

    /// The direct and indirect groups of an account, each with the end of the longest-lasting path
    /// to it.
    pub(super) fn groups(&self, account: Key) -> BTreeMap<Key, u64> {
        let mut reached = BTreeMap::from([(account, NEVER)]);
        for group in GROUPS.into_iter().filter(|group| self.exists(group)) {
            let ends = reached
                .iter()
                .filter_map(|(member, end)| Some(self.membership(group, member)?.min(*end)));
            if let Some(end) = ends.max() {
                reached.insert(group, end);
            }
        }
        reached.remove(account);
        reached
    }

    fn subject(&self, account: Key, service: Key) -> Option<Subject> {
        match self.values(service, "subject") {
            _ if !USERS.contains(&account) => Some(Subject::Id(account)),
            ["mail"] => self
                .values(account, "mail")
                .first()
                .copied()
                .map(Subject::Text),
            ["login_name"] => Some(Subject::Text(self.name(account))),
            _ => Some(Subject::Id(account)),
        }
    }

    pub(super) fn has_flow(&self, client: Key, flow: &str) -> bool {
        match self.values(client, "client_flow") {
            _ if client == "crm" => true,
            [] if ["gitea", "portal", "agent"].contains(&client) => {
                ["authorization_code", "refresh_token"].contains(&flow)
            }
            [] => true,
            flows => flows.contains(&flow),
        }
    }

    pub(super) fn has_session(&self, user: Key) -> bool {
        self.is_active(user) && !(user == "ben" && self.is_ben_refused)
    }

    fn is_active(&self, account: Key) -> bool {
        self.exists(account)
            && self.values(account, "disabled").is_empty()
            && self.now_s < self.expiry(account)
    }

    pub(super) fn opening_groups(&self, service: Key) -> Vec<Key> {
        let opens =
            |group: &Key| self.exists(group) && self.values(group, "opens_app").contains(&service);
        GROUPS.into_iter().filter(opens).collect()
    }

    pub(super) fn is_open_to_everybody(&self, service: Key) -> bool {
        self.values(service, "open_to") != ["groups"]
    }

    pub(super) fn exists(&self, key: Key) -> bool {
        !self.deleted.contains(key)
    }

    pub(super) fn name(&self, key: Key) -> &'static str {
        self.values(key, name_attribute(key))
            .first()
            .copied()
            .unwrap_or(key)
    }

    pub(super) fn expiry(&self, account: Key) -> u64 {
        self.expiries.get(account).copied().unwrap_or(NEVER)
    }

    pub(super) fn membership(&self, group: Key, member: Key) -> Option<u64> {
        self.memberships.get(&(group, member)).copied()
    }

    pub(super) fn values(&self, key: Key, attribute: &'static str) -> &[&'static str] {
        self.attributes
            .get(&(key, attribute))
            .map_or(&[], Vec::as_slice)
    }
}

/// Changes.
impl Model {
    pub(super) fn apply(&mut self, step: &Step) {
        if self.refuses(step) {
            return;
        }
        match *step {
            Step::Set(key, attribute, ref values) => {
                let old = self
                    .attributes
                    .insert((key, attribute), values.clone())
                    .unwrap_or_default();
                if attribute == "opens_app" {
                    for service in values.iter().filter(|service| !old.contains(service)) {
                        self.attributes.insert((service, "open_to"), vec!["groups"]);
                    }
                }
            }
            Step::Expire(account, end_s) => {
                self.expiries.insert(account, end_s.unwrap_or(NEVER));
            }
            Step::Join {
                group,
                member,
                end_s,
            } => {
                self.memberships
                    .insert((group, member), end_s.unwrap_or(NEVER));
            }
            Step::Leave { group, member } => {
                self.memberships.remove(&(group, member));
            }
            Step::Delete(key) => {
                self.deleted.insert(key);
            }
            Step::Restore(key) => {
                self.deleted.remove(key);
            }
            Step::ProviderAdmits { has_claim } => {
                self.is_ben_refused = false;
                self.follow_claim(has_claim);
            }
            Step::ProviderRefuses => {
                self.is_ben_refused = true;
                self.follow_claim(false);
            }
            Step::Pass(seconds) => {
                self.now_s += seconds;
                self.memberships.retain(|_, end_s| self.now_s < *end_s);
            }
            Step::Undo(ref opposite) => self.apply(opposite),
        }
    }

    fn follow_claim(&mut self, has_claim: bool) {
        if !self.exists("guests") {
            return;
        }
        if has_claim {
            self.memberships.entry(("guests", "ben")).or_insert(NEVER);
        } else {
            self.memberships.remove(&("guests", "ben"));
        }
    }

    /// Whether the server must refuse a step: the only group of a service cannot be deleted.
    pub(super) fn refuses(&self, step: &Step) -> bool {
        let Step::Delete(key) = *step else {
            return false;
        };
        self.values(key, "opens_app").iter().any(|service| {
            self.exists(service)
                && !self.is_open_to_everybody(service)
                && self.opening_groups(service) == [key]
        })
    }

    /// Whether a step is worth trying: it would change something, and its objects exist.
    pub(super) fn allows(&self, step: &Step) -> bool {
        match *step {
            // A SAML app rejects the options of OAuth.
            Step::Set("crm", "client_flow" | "access_token_lifetime" | "mapped_claim", _) => false,
            Step::Set(key, _, ref values) => {
                self.opposite(step).as_ref() != Some(step)
                    && self.exists(key)
                    && values.iter().all(|value| self.exists(value))
            }
            Step::Expire(account, end_s) => {
                self.exists(account) && self.expiry(account) != end_s.unwrap_or(NEVER)
            }
            Step::Join {
                group,
                member,
                end_s,
            } => {
                self.exists(group)
                    && self.exists(member)
                    && self.membership(group, member) != end_s.or(Some(NEVER))
            }
            Step::Leave { group, member } => {
                self.exists(group)
                    && self.exists(member)
                    && self.membership(group, member).is_some()
            }
            Step::Delete(key) => self.exists(key),
            Step::Restore(key) => !self.exists(key),
            Step::ProviderAdmits { has_claim } => {
                self.is_active("ben")
                    && (self.is_ben_refused
                        || has_claim != self.membership("guests", "ben").is_some())
            }
            Step::ProviderRefuses => self.has_session("ben"),
            Step::Pass(_) => true,
            Step::Undo(ref opposite) => self.allows(opposite),
        }
    }

    /// The effect of undoing a step right after it, if the test undoes such steps.
    pub(super) fn opposite(&self, step: &Step) -> Option<Step> {
        let finite = |end_s| (end_s != NEVER).then_some(end_s);
        match *step {
            Step::Set(key, attribute, _) => {
                let old = match attribute {
                    "login_name" | "group_name" => vec![self.name(key)],
                    "open_to" if self.is_open_to_everybody(key) => vec!["everybody"],
                    _ => self.values(key, attribute).to_vec(),
                };
                Some(Step::Set(key, attribute, old))
            }
            Step::Expire(account, _) => Some(Step::Expire(account, finite(self.expiry(account)))),
            Step::Join { group, member, .. } => self
                .membership(group, member)
                .is_none()
                .then_some(Step::Leave { group, member }),
            Step::Leave { group, member } => Some(Step::Join {
                group,
                member,
                end_s: finite(self.membership(group, member)?),
            }),
            Step::Delete(key) => Some(Step::Restore(key)),
            Step::Restore(_)
            | Step::ProviderAdmits { .. }
            | Step::ProviderRefuses
            | Step::Pass(_)
            | Step::Undo(_) => None,
        }
    }
}

impl Access {
    pub(super) fn limit(mut self, end_s: u64) -> Self {
        self.until_s = self.until_s.min(end_s);
        self
    }
}

pub(super) fn name_attribute(key: Key) -> &'static str {
    if GROUPS.contains(&key) {
        "group_name"
    } else {
        "login_name"
    }
}

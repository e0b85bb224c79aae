//! Plans the group changes for an app: which groups have access, and which grant its scopes and
//! roles.

use std::collections::{BTreeMap, BTreeSet};

use quorid_api::{AttributeEdit, Client, Group, GroupName, Read, UpdateGroup};
use quorid_directory::{
    access::{EVERYBODY, OpenTo},
    app::App,
    grant_value,
};

use super::{PlannedNames, attributes::StoredApp};
use crate::{
    Change, Error, Result,
    apps::{
        attribute::{API_SCOPE, GRANTS, OPEN_TO, OPENS_APP},
        groups::AppGroups,
        spec::CheckedSpec,
        stored::{is_client, to_service, values},
    },
    model::{names::Names, requests::group_update},
};

/// Values of the group attribute `grants`, by the id of their group. Each value is a scope or a
/// role, in the form `APP:NAME`.
type GrantsByGroup = BTreeMap<String, BTreeSet<String>>;

/// Planned changes of groups. Groups are named by their ids.
#[derive(Debug, Default)]
pub(super) struct GroupChanges {
    /// Groups whose members get access to the app.
    opened: Vec<String>,
    /// Groups whose members lose access to the app.
    closed: Vec<String>,
    /// Scopes and roles that groups gain.
    granted: GrantsByGroup,
    /// Scopes and roles that groups lose.
    revoked: GrantsByGroup,
    /// Whether the app is restricted now, and is to be opened to everybody.
    pub(super) opens_to_all: bool,
    /// Whether everyone has access to the app after the changes.
    pub(super) everybody: bool,
    /// Names of all groups whose members have access to the app after the changes. Empty if
    /// everyone has access.
    pub(super) open_to: Vec<String>,
    /// Old and new values of `groups` and `grants`, as far as they change.
    pub(super) changes: Vec<Change>,
    /// Warnings about roles that become scopes.
    pub(super) warnings: Vec<String>,
}

/// The groups that a request names, by the name in the request.
type NamedGroups<'a> = BTreeMap<&'a str, Group>;

impl GroupChanges {
    /// Compares the requested groups, scopes and roles with the stored ones in `access`. Fails if a
    /// group neither exists nor is planned.
    pub(super) async fn new(
        spec: &CheckedSpec,
        stored: StoredApp<'_>,
        after: &App<'_>,
        access: &AppGroups,
        planned: &PlannedNames,
        client: &Client,
    ) -> Result<Self> {
        let grants = spec.scopes.iter().chain(&spec.roles).flatten();
        let mut names: BTreeSet<_> = spec.groups.iter().flatten().collect();
        names.extend(grants.flat_map(|grant| &grant.groups));
        let mut by_name = NamedGroups::new();
        for name in names {
            by_name.insert(name, find_group(name, planned, client).await?);
        }
        let mut changes = Self::default();
        changes.compare_access(spec, stored, access, &by_name);
        changes.describe_access(stored, access);
        // A request for both is accepted only if the app already has both.
        let changes_access = changes.opens_to_all || !changes.opened.is_empty();
        if spec.everybody && spec.has_groups() && changes_access {
            return Err(Error::invalid(
                "an app can be assigned to everyone or to groups, not both",
            )
            .with_field("groups"));
        }
        let is_new_app = after.is_audience()
            && !App::parse(&to_service(stored.account)).is_audience()
            && !planned.restored.contains_key(&spec.name);
        changes.compare_grants(spec, stored, is_new_app, access, &by_name);
        Ok(changes)
    }

    /// Finds the groups that gain and lose access, and who has access afterwards.
    fn compare_access(
        &mut self,
        spec: &CheckedSpec,
        stored: StoredApp<'_>,
        access: &AppGroups,
        by_name: &NamedGroups<'_>,
    ) {
        let requested = spec
            .groups
            .iter()
            .flatten()
            .map(|name| &by_name[name.as_str()]);
        let adds = stored.adds_to(spec, "groups");
        let replaces_groups = spec.everybody || replaces(spec.groups.as_deref(), adds);
        let mut seen_ids = BTreeSet::new();
        for group in access.groups_of(&stored.account.id) {
            seen_ids.insert(&group.id);
            if replaces_groups && !requested.clone().any(|other| other.id == group.id) {
                self.closed.push(group.id.clone());
            } else {
                self.open_to.push(group.group_name.clone());
            }
        }
        for group in requested.filter(|group| seen_ids.insert(&group.id)) {
            self.opened.push(group.id.clone());
            self.open_to.push(group.group_name.clone());
        }
        self.opens_to_all = spec.everybody && access.open_to(stored.account) != OpenTo::Everybody;
        // The attribute `open_to` has at most one value: everybody, or groups.
        let setting = stored.after(spec, OPEN_TO).concat();
        self.everybody =
            spec.everybody || OpenTo::new(&setting, self.open_to.clone()) == OpenTo::Everybody;
        if self.everybody {
            self.open_to.clear();
        }
    }

    /// Records who has access before and after, for output.
    fn describe_access(&mut self, stored: StoredApp<'_>, access: &AppGroups) {
        if !self.opens_to_all && self.opened.is_empty() && self.closed.is_empty() {
            return;
        }
        let everybody = vec![EVERYBODY.to_owned()];
        let before = match access.open_to(stored.account) {
            OpenTo::Everybody if is_client(stored.account) => everybody.clone(),
            // Nobody had access to a service that is not a client yet.
            OpenTo::Everybody => Vec::new(),
            OpenTo::Groups(groups) => groups,
        };
        let after = if self.everybody {
            &everybody
        } else {
            &self.open_to
        };
        self.changes.push(Change::between("groups", &before, after));
    }

    /// Finds the scopes and roles that groups gain and lose.
    ///
    /// Grants refer to an app by name. A new app does not inherit the grants of an earlier app with
    /// the same name, whether that was purged, expired or renamed.
    fn compare_grants(
        &mut self,
        spec: &CheckedSpec,
        stored: StoredApp<'_>,
        is_new_app: bool,
        access: &AppGroups,
        by_name: &NamedGroups<'_>,
    ) {
        let value_of = |name: &String| grant_value(&spec.name, name);
        let mut change = Change::without_values(GRANTS);
        // The requested grants: `(group id, value)` with the group's name. The stored ones are
        // removed below, which leaves those to add.
        let mut missing = BTreeMap::new();
        for grant in spec.scopes.iter().chain(&spec.roles).flatten() {
            for group in grant.groups.iter().map(|name| &by_name[name.as_str()]) {
                missing.insert((group.id.clone(), value_of(&grant.name)), &group.group_name);
            }
        }
        let old_scopes: BTreeSet<_> = values(stored.account, API_SCOPE)
            .iter()
            .map(value_of)
            .collect();
        let new_scopes: BTreeSet<_> = spec.values(API_SCOPE).iter().map(value_of).collect();
        for (group, value) in access.granted(&spec.name) {
            let grant = (group.id.clone(), value.to_owned());
            if missing.remove(&grant).is_some() {
                continue;
            }
            // The request does not have this stored grant. It is a role unless it is a scope.
            let was_scope = old_scopes.contains(value);
            let is_scope = new_scopes.contains(value);
            let is_replaced = if was_scope || is_scope {
                replaces(spec.scopes.as_deref(), stored.adds_to(spec, "scopes"))
            } else {
                replaces(spec.roles.as_deref(), stored.adds_to(spec, "roles"))
            };
            if is_new_app || is_replaced {
                let revoked = self.revoked.entry(group.id.clone()).or_default();
                revoked.insert(value.to_owned());
                change.old.push(format!("{value}={}", group.group_name));
            } else if is_scope && !was_scope {
                // The grant stays, and from now on gives its group a scope.
                let group = &group.group_name;
                let app = &spec.name;
                self.warnings.push(format!(
                    "the group `{group}` already has grants={value}, which now applies to `{app}`"
                ));
            }
        }
        for ((group, value), group_name) in missing {
            change.new.push(format!("{value}={group_name}"));
            self.granted.entry(group).or_default().insert(value);
        }
        if !self.granted.is_empty() || !self.revoked.is_empty() {
            self.changes.push(change);
        }
    }

    /// Ids of the groups that change. An id can occur more than once.
    pub(super) fn ids(&self) -> impl Iterator<Item = &String> {
        self.opened
            .iter()
            .chain(&self.closed)
            .chain(self.granted.keys())
            .chain(self.revoked.keys())
    }

    /// Whether no group changes, and the app is not opened to everybody.
    pub(super) fn is_empty(&self) -> bool {
        !self.opens_to_all && self.ids().next().is_none()
    }

    /// Takes back the grants and the access that groups got for a new app.
    pub(super) fn undo(&self, app_id: &str, names: &Names) -> Vec<UpdateGroup> {
        let mut updates = grant_updates(&self.granted, AttributeEdit::remove, names);
        for group in &self.opened {
            let edit = AttributeEdit::remove(names.actual(OPENS_APP), [app_id.to_owned()]);
            updates.push(update(group, edit));
        }
        updates
    }

    /// Requests that give groups the scopes and roles that other groups lose. They precede the
    /// [`revocations`](Self::revocations); otherwise a member of both groups would lose a session
    /// that needs such a scope.
    pub(super) fn moved_grants(&self, names: &Names) -> Vec<UpdateGroup> {
        let mut moved = self.granted.clone();
        moved.retain(|group, values| {
            values.retain(|value| self.revoked.values().any(|revoked| revoked.contains(value)));
            // A user who is about to lose access to the app must not gain a grant first.
            let members_keep_access = self.closed.is_empty() || self.opened.contains(group);
            !values.is_empty() && members_keep_access
        });
        grant_updates(&moved, AttributeEdit::add, names)
    }

    /// Takes scopes and roles from groups.
    pub(super) fn revocations(&self, names: &Names) -> Vec<UpdateGroup> {
        grant_updates(&self.revoked, AttributeEdit::remove, names)
    }

    /// Changes who has access to the app. Additions come first, so that nobody is locked out in
    /// between.
    pub(super) fn access(&self, app_id: &str, names: &Names) -> Vec<UpdateGroup> {
        let attribute = names.actual(OPENS_APP);
        let id = || [app_id.to_owned()];
        let open = |group: &String| update(group, AttributeEdit::add(attribute, id()));
        let close = |group: &String| update(group, AttributeEdit::remove(attribute, id()));
        let opened = self.opened.iter().map(open);
        opened.chain(self.closed.iter().map(close)).collect()
    }

    /// Gives scopes and roles to groups.
    pub(super) fn grants(&self, names: &Names) -> Vec<UpdateGroup> {
        grant_updates(&self.granted, AttributeEdit::add, names)
    }
}

/// Finds a group by the name that it has after the command, which may create or rename it.
async fn find_group(name: &str, planned: &PlannedNames, client: &Client) -> Result<Group> {
    let key = name.to_ascii_lowercase();
    if planned.groups.contains(&key) {
        // The group has no id yet, but requests take a name wherever they take an id.
        return Ok(Group {
            id: name.to_owned(),
            group_name: name.to_owned(),
            ..Group::default()
        });
    }
    let selector = GroupName::meant_by(planned.renamed.get(&key).map_or(name, String::as_str));
    Ok(client.get_group(&selector, Read::Linearizable).await?)
}

/// One request for each group. `edit` either adds or removes the group's values.
fn grant_updates(
    grants: &GrantsByGroup,
    edit: impl Fn(&str, BTreeSet<String>) -> AttributeEdit,
    names: &Names,
) -> Vec<UpdateGroup> {
    let attribute = names.actual(GRANTS);
    grants
        .iter()
        .map(|(group, values)| update(group, edit(attribute, values.clone())))
        .collect()
}

fn update(group: &str, edit: AttributeEdit) -> UpdateGroup {
    group_update(GroupName::meant_by(group), vec![edit])
}

/// Whether a requested list replaces the stored one.
fn replaces<T>(requested: Option<&[T]>, adds: bool) -> bool {
    requested.is_some_and(|list| !adds || list.is_empty())
}

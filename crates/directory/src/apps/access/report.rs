//! Access reports: who has access at a given moment, who gained or lost it during a period, and who
//! would gain or lose it through a planned change.
//!
//! **Invariant:** a report has no rule of its own. It asks [`decide`](super::decide) over another
//! view.
//!
//! A report is computed account by account, so that its caller can stop after any of them.
//!
//! A `Timeline` indexes the history after a revision in one pass. It gives a [`Moment`], a view of
//! the directory, for each later revision. A `Draft` is a view of the present as it would be after
//! some planned commands. A *purge* erases the data of a deleted object, also from the history.
//!
//! **Invariant:** the history can undo every input of `access::decide`. A new one needs its case in
//! `timeline.rs`, `draft.rs` and `report/changes.rs`.

mod changes;
mod effects;
mod entries;

use std::collections::BTreeSet;

pub use self::changes::{Cause, Change, Direction};
pub use self::effects::effects;
use self::entries::Catalog;
pub use self::entries::{Entry, Holder, Resource, ResourceKind};
use super::{
    OpenTo, open_to,
    timeline::{Moment, purged_name},
};
use crate::{
    apps::app::{is_api, is_app},
    engine::{
        command::ObjectSelector,
        view::{ObjectView as _, StateView},
    },
    model::{
        Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{GRANTS, NEEDS_SECOND_FACTOR, OPENS_APP, ROLE, SHARED_ROLE},
    },
    permissions::is_privileged,
};

/// The subject of a report.
#[derive(Debug, Clone, Default)]
pub struct Query {
    /// The only account; `None` for all.
    pub account: Option<ObjectSelector>,
    /// The only app, API or group; `None` for all apps, APIs and roles.
    pub resource: Option<ObjectSelector>,
    /// Whether denials are listed. Reports about a group, or about one account at one service,
    /// always list them.
    pub with_refused: bool,
    /// Lists only accounts that have a role, or can get one.
    pub only_privileged: bool,
    /// Whether changes include extensions of time-limited access.
    pub with_renewals: bool,
    /// Lists only apps that their user has not opened on this day or later.
    pub unused_since: Option<Time>,
    /// Whether the report is about the present, for which the days of last use are known.
    pub is_present: bool,
}

/// Reason why there is no report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// No such object is known. A purge removes the name too.
    Missing(ObjectSelector),
    /// The object with this name exists now, but did not exist during the period.
    Absent(String),
    /// The account with this name is neither an app nor an API.
    NoService(String),
    /// An object that the report needs was purged. Reports from its deletion on are possible.
    Purged {
        /// Its kind.
        kind: ObjectKind,
        /// Its id.
        id: ObjectId,
        /// Time of its deletion.
        deleted: Time,
    },
    /// A group that the report needs is older than the history, and can no longer be restored.
    MembersUnknown {
        /// Its name.
        group: String,
        /// Time of its deletion.
        deleted: Time,
    },
}

/// The resources that a report covers: all of them, one app or API, or one group. This is not an
/// OAuth scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    All,
    Service(ObjectId),
    Group(ObjectId),
}

/// Two moments of a timeline, which may be equal.
struct Period<'a, V> {
    first: Moment<'a, V>,
    last: Moment<'a, V>,
}

/// A query over a period.
pub struct Report<'a, V> {
    query: Query,
    period: Period<'a, V>,
    account: Option<ObjectId>,
    scope: Scope,
    /// The services on which the scope depends.
    services: BTreeSet<ObjectId>,
    /// The `services` as they were at the first moment.
    catalog: Catalog<'a, V>,
}

/// The accounts that a report must examine.
#[derive(Debug)]
pub struct Candidates {
    /// A superset of the accounts that have an entry or a change in the report.
    pub accounts: BTreeSet<ObjectId>,
    /// Accounts and services that may belong in the report, and whose attributes were purged.
    pub purged: Vec<ObjectId>,
}

impl<'a, V: StateView> Report<'a, V> {
    /// Resolves a query for the period between two moments of one timeline. For a single moment,
    /// both are equal. The outer error means that the state could not be read.
    pub fn new(
        query: Query,
        first: Moment<'a, V>,
        last: Moment<'a, V>,
    ) -> Result<Result<Self, Obstacle>, V::Error> {
        let period = Period { first, last };
        // Each selector resolves to the versions that its object had during the period, or to an
        // empty list if the query has no such selector.
        let find = |selector: Option<&ObjectSelector>| {
            selector.map_or(Ok(Ok(Vec::new())), |selector| period.find(selector))
        };
        let found_account = find(query.account.as_ref())?;
        let found_resource = find(query.resource.as_ref())?;
        let (account_versions, resource_versions) = match (found_account, found_resource) {
            (Ok(account), Ok(resource)) => (account, resource),
            (Err(obstacle), _) | (_, Err(obstacle)) => return Ok(Err(obstacle)),
        };
        let account = account_versions.first().map(|account| account.id);
        // A report about an API needs all services, because any of them may be its client.
        let (scope, services) = match resource_versions.last() {
            None => (Scope::All, first.timeline.services().clone()),
            Some(group) if group.kind == ObjectKind::Group => {
                (Scope::Group(group.id), BTreeSet::new())
            }
            Some(api) if resource_versions.iter().any(is_api) => {
                (Scope::Service(api.id), first.timeline.services().clone())
            }
            Some(app) if resource_versions.iter().any(is_app) => {
                (Scope::Service(app.id), BTreeSet::from([app.id]))
            }
            Some(other) => return Ok(Err(Obstacle::NoService(other.name().to_owned()))),
        };
        let catalog = Catalog::new(first, scope, &services)?;
        let report = Self {
            query,
            period,
            account,
            scope,
            services,
            catalog,
        };
        if let Some(obstacle) = report.deleted_group_obstacle(&resource_versions)? {
            return Ok(Err(obstacle));
        }
        Ok(Ok(report))
    }

    /// Finds the accounts to examine.
    pub fn candidates(&self) -> Result<Candidates, V::Error> {
        let timeline = self.period.first.timeline;
        let admitted = match self.scope {
            Scope::All => OpenTo::Everybody,
            Scope::Service(id) => self.period.open_to(&id)?,
            Scope::Group(id) => OpenTo::Groups(vec![id]),
        };
        let mut accounts = match (self.account, &admitted) {
            (Some(account), _) => BTreeSet::from([account]),
            (None, OpenTo::Everybody) => timeline.accounts()?,
            (None, OpenTo::Groups(groups)) => {
                timeline.accounts_within(groups.clone(), self.period.last.revision)?
            }
        };
        let mut purged = Vec::new();
        for (id, deletion) in timeline.deletions() {
            if !deletion.is_purged() {
                continue;
            }
            // A purged account cannot be examined, so it moves from `accounts` to `purged`.
            let was_candidate = accounts.remove(id);
            if (was_candidate || self.services.contains(id)) && self.period.has_object(id)? {
                purged.push(*id);
            }
        }
        Ok(Candidates { accounts, purged })
    }

    /// The entries of an account at the first moment.
    pub fn entries(&self, account: &ObjectId) -> Result<Vec<Entry>, V::Error> {
        if self.query.only_privileged && !is_privileged(&self.period.first, account)? {
            return Ok(Vec::new());
        }
        let with_refused = match self.scope {
            Scope::All => self.query.with_refused,
            Scope::Service(_) => self.query.with_refused || self.account.is_some(),
            Scope::Group(_) => true,
        };
        // Services that none of the account's groups has access to are listed only in a report
        // about one account.
        let with_unassigned = with_refused && self.account.is_some();
        let mut entries = self.catalog.entries(account, with_unassigned)?;
        let is_role = |entry: &Entry| entry.resource.kind == ResourceKind::Role;
        // An account without a role is privileged because it may join or owns a privileged group.
        // Add an entry that says so.
        if self.query.only_privileged && self.scope == Scope::All && !entries.iter().any(is_role) {
            entries.extend(self.catalog.potential_role_entry(account)?);
        }
        entries.retain(|entry| with_refused || entry.decision.is_ok());
        let is_user_at_app = |entry: &Entry| {
            entry.resource.kind == ResourceKind::App && entry.holder.kind == ObjectKind::User
        };
        // The offboarding checklist of a user records the day on which they last opened each app.
        if self.query.is_present
            && let Some(checklist) = self.period.first.timeline.present.checklist(account)?
        {
            for entry in entries.iter_mut().filter(|entry| is_user_at_app(entry)) {
                let line = entry.resource.id.and_then(|app| checklist.line(&app));
                entry.last_opened = line.and_then(|line| line.last_opened);
            }
        }
        if let Some(since) = self.query.unused_since {
            // `None`, for an app that was never opened, is less than any day.
            entries.retain(|entry| is_user_at_app(entry) && entry.last_opened < Some(since.day()));
        }
        Ok(entries)
    }

    /// Finds the most recently deleted group that the report depends on and whose attributes or
    /// members are no longer known.
    fn deleted_group_obstacle(
        &self,
        resource: &[DirectoryObject],
    ) -> Result<Option<Obstacle>, V::Error> {
        let timeline = self.period.first.timeline;
        let mut groups: Vec<_> = timeline
            .deletions()
            .iter()
            .filter(|(_, deletion)| deletion.kind == ObjectKind::Group)
            .collect();
        groups.sort_by_key(|(_, deletion)| deletion.time);
        for (&id, deletion) in groups.into_iter().rev() {
            if !self.period.has_object(&id)? {
                continue;
            }
            if deletion.lacks_permissions {
                return Ok(Some(deletion.obstacle(id)));
            }
            if deletion.lacks_members && self.needs_members(id, resource)? {
                let group = if deletion.is_purged() {
                    purged_name(&id)
                } else {
                    deletion.name.clone()
                };
                let deleted = deletion.time;
                return Ok(Some(Obstacle::MembersUnknown { group, deleted }));
            }
        }
        Ok(None)
    }

    /// Whether the report depends on any version of a group, or of one that contains it.
    fn needs_members(&self, id: ObjectId, resource: &[DirectoryObject]) -> Result<bool, V::Error> {
        let timeline = self.period.first.timeline;
        for group in timeline.outer_groups(&id)?.iter().chain([&id]) {
            for version in self.period.versions(group)? {
                if self.depends_on(&version, resource) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether membership in `group` can affect this report. `resource` has the versions of the
    /// queried resource, and is empty if the report covers all.
    fn depends_on(&self, group: &DirectoryObject, resource: &[DirectoryObject]) -> bool {
        // A value of `grants` begins with the name of a service. For an API, the grants at all
        // services count, because any of them may be its client.
        let is_about = |name: &str| {
            resource.is_empty()
                || resource
                    .iter()
                    .any(|service| is_api(service) || service.name() == name)
        };
        let mut apps = group.referenced_ids(OPENS_APP);
        let mut grants = group.texts(GRANTS).filter_map(|text| text.split_once(':'));
        self.scope == Scope::Group(group.id)
            || group.has(ROLE)
            || group.has(SHARED_ROLE)
            || group.has(NEEDS_SECOND_FACTOR)
            || apps.any(|app| self.services.contains(&app))
            || grants.any(|(service, _)| is_about(service))
    }
}

impl<'a, V: StateView> Period<'a, V> {
    /// The first moment, and those after each change of an object.
    fn moments(&self, id: &ObjectId) -> Vec<Moment<'a, V>> {
        let mut moments = vec![self.first];
        for revision in self.first.timeline.edits(id) {
            if revision <= self.last.revision {
                moments.push(Moment {
                    revision,
                    ..self.first
                });
            }
        }
        moments
    }

    /// The versions of an object during the period, the oldest first. Empty if it did not exist
    /// then.
    fn versions(&self, id: &ObjectId) -> Result<Vec<DirectoryObject>, V::Error> {
        self.moments(id)
            .iter()
            .filter_map(|moment| moment.object(id).transpose())
            .collect()
    }

    /// Whether an object existed at any time in the period.
    fn has_object(&self, id: &ObjectId) -> Result<bool, V::Error> {
        Ok(!self.versions(id)?.is_empty())
    }

    /// The versions of the object that a selector means, at least one.
    fn find(
        &self,
        selector: &ObjectSelector,
    ) -> Result<Result<Vec<DirectoryObject>, Obstacle>, V::Error> {
        let timeline = self.first.timeline;
        for id in timeline.ids_by_name(selector)? {
            if let Some(deletion) = timeline.deletions().get(&id)
                && deletion.lacks_permissions
            {
                return Ok(Err(deletion.obstacle(id)));
            }
            // An account and a group may have had the same name, so check the kind too.
            let versions = self.versions(&id)?;
            if versions
                .iter()
                .any(|object| object.kind.is_account() == selector.kind().is_account())
            {
                return Ok(Ok(versions));
            }
        }
        // Nothing matched during the period. The present tells which obstacle to report.
        let present = timeline.present;
        let obstacle = match selector.find_with_aliases(present, |id| present.object(id))? {
            Ok(object) => Obstacle::Absent(object.name().to_owned()),
            Err(_) => Obstacle::Missing(selector.clone()),
        };
        Ok(Err(obstacle))
    }

    /// Everyone that a service was open to at any time in the period.
    fn open_to(&self, id: &ObjectId) -> Result<OpenTo, V::Error> {
        let mut groups = Vec::new();
        for moment in self.moments(id) {
            if let Some(service) = moment.cached(id)?
                && (is_app(&service) || is_api(&service))
            {
                match open_to(&moment, &service)? {
                    OpenTo::Everybody => return Ok(OpenTo::Everybody),
                    OpenTo::Groups(assigned) => groups.extend(assigned),
                }
            }
        }
        Ok(OpenTo::Groups(groups))
    }
}

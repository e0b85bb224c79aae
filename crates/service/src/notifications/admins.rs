//! Finds the accounts that have become admins.
//!
//! A comparison of the present admins with the stored ones covers every way to get the role. The
//! history adds the author, and the grants that have ended before the comparison.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    AttributeValue, ChangeAuthor, ChangeRecord, DISABLED, DirectoryHistoryReader as _, EXPIRES,
    MAIL, ObjectId, ObjectKind, ObjectView as _, ROLE, Revision, Role, StateView as _, Time,
    VALID_FROM, groups_with_role,
    notifications::{NewAdmin, News, Update},
    object_at_version,
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::Notifications;
use crate::{Recipient, SCAN_STEP_MAX, ServiceError, model::objects::object_or_deleted};

/// Maximum number of admins that are tracked.
const ADMINS_MAX: usize = 2_000;
/// Maximum number of earlier admins who are told of a grant.
const WITNESSES_MAX: usize = 200;
/// The first look at the admins reports only those who got the role within this time.
const RECENT_MS: u64 = 60_000;
const ACCOUNT_KINDS: [ObjectKind; 2] = [ObjectKind::User, ObjectKind::Service];

/// The position in the history up to which this server has looked for new admins.
#[derive(Debug)]
pub struct AdminCursor {
    revision: Revision,
    /// The groups whose members were admins at `revision`; `None` until this server has looked.
    groups: Option<BTreeSet<ObjectId>>,
}

impl AdminCursor {
    /// Skips the changes up to a revision.
    #[must_use]
    pub fn at(revision: Revision) -> Self {
        let groups = None;
        Self { revision, groups }
    }

    /// The last revision that needs no further look.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }
}

/// The grants of the admin role in a part of the history.
struct Grants {
    /// Earlier changes are ignored.
    since: Time,
    /// The groups whose members are admins after the last record that was read.
    groups: BTreeSet<ObjectId>,
    /// The accounts that got the role, each with the author of that change.
    authors: BTreeMap<ObjectId, ChangeAuthor>,
}

impl Notifications<'_> {
    /// Reports the accounts that have become admins after the cursor, and advances it. Reads no
    /// object unless the history has a new record. `is_emailed` tells whether email is set up.
    pub async fn report_new_admins(
        self,
        cursor: &mut AdminCursor,
        is_emailed: impl FnOnce() -> bool,
    ) -> Result<(), ServiceError> {
        let node = &self.service.node;
        let has_looked = cursor.groups.is_some();
        let last_change = node.read()?.last_change_until(node.written())?;
        if has_looked && last_change <= Some(cursor.revision) {
            return Ok(());
        }
        let mut state = self.stored()?;
        // An empty set of admins is not stored, so that a new cluster writes nothing.
        let is_first = state.admins_revision.is_none() && !has_looked;
        let start = cursor
            .revision
            .max(state.admins_revision.unwrap_or_default());
        let since = if is_first {
            Time(self.service.time().0.saturating_sub(RECENT_MS))
        } else {
            Time::default()
        };
        let groups = match &cursor.groups {
            Some(groups) => groups.clone(),
            None => admin_groups(&node.read()?)?,
        };
        let mut grants = Grants {
            since,
            groups,
            authors: BTreeMap::new(),
        };
        let (admins, next) = self.read_history(&mut grants, start).await?;

        let mut added: BTreeSet<_> = grants.authors.keys().copied().collect();
        if !is_first {
            added.extend(&admins);
        }
        added.retain(|account| state.admins.binary_search(account).is_err());
        let news: Vec<_> = added.iter().map(|account| grants.news(*account)).collect();
        let admins: Vec<_> = admins.into_iter().collect();
        if !news.is_empty() || admins != state.admins {
            state.set_admins(admins, start, next.revision);
            let is_emailed = is_emailed();
            let update = Update {
                state,
                news,
                is_emailed,
            };
            self.update(update).await?;
            if self.stored()?.admins_revision != Some(next.revision) {
                return Ok(());
            }
        }
        *cursor = next;
        Ok(())
    }

    /// Returns the users who were admins before the unsent grants, with the email addresses that
    /// they had then.
    pub fn witnesses(self) -> Result<Vec<(ObjectId, Recipient)>, ServiceError> {
        let view = self.service.node.read()?;
        let state = view.notifications()?;
        let mut witnesses = Vec::new();
        if !state.has_unsent_grant() {
            return Ok(witnesses);
        }
        for id in state.witnesses {
            if witnesses.len() < WITNESSES_MAX
                && let Some(recipient) = recipient_at(&view, &id, state.witnesses_revision)?
            {
                witnesses.push((id, recipient));
            }
        }
        Ok(witnesses)
    }

    /// Reads the history after a revision to its end. Returns the admins and the cursor there.
    async fn read_history(
        self,
        grants: &mut Grants,
        mut after: Revision,
    ) -> Result<(BTreeSet<ObjectId>, AdminCursor), ServiceError> {
        loop {
            {
                let view = self.service.node.read()?;
                let mut remaining = SCAN_STEP_MAX;
                view.changes(after, |revision, record| {
                    if let Some(record) = record.object() {
                        grants.follow(&view, revision, record)?;
                    }
                    after = revision;
                    remaining -= 1;
                    Ok(remaining > 0)
                })?;
                if remaining > 0 {
                    let groups = admin_groups(&view)?;
                    let admins = active_members(&view, &groups, self.service.time())?;
                    let cursor = AdminCursor {
                        revision: view.revision()?,
                        groups: Some(groups),
                    };
                    return Ok((admins, cursor));
                }
            }
            turn(&SEARCHES, None).await;
        }
    }
}

impl Grants {
    /// Notes the accounts to which a change gave the role. The members of a group that gets the
    /// role are read from the present state, which is about a second newer than the record.
    fn follow(
        &mut self,
        view: &ReadView,
        revision: Revision,
        record: &ChangeRecord,
    ) -> Result<(), Fault> {
        let time = record.stamp.time;
        if time < self.since {
            return Ok(());
        }
        // The accounts and groups that got the role, and the groups that may have lost it.
        let mut gained = Vec::new();
        let mut lost = Vec::new();
        if let Some(roles) = record.attributes.get(&ROLE) {
            let role = AttributeValue::Text(Role::Operator.as_str().to_owned());
            match (roles.before.contains(&role), roles.after.contains(&role)) {
                (false, true) => gained.push((record.kind, record.id)),
                (true, false) => lost.push(record.id),
                (true, true) | (false, false) => {}
            }
        }
        // The record that gives a group the role may add members too, as when it creates the group.
        if self.groups.contains(&record.id) || !gained.is_empty() {
            for change in &record.members {
                if change.added {
                    gained.push((change.kind, change.member));
                } else if change.kind == ObjectKind::Group {
                    lost.push(change.member);
                }
            }
        }
        let has_joined = record
            .own_memberships()
            .any(|(group, is_joined)| is_joined && self.groups.contains(&group));
        if has_joined || self.may_enable_admin(view, record)? {
            gained.push((record.kind, record.id));
        }

        if !lost.is_empty() {
            let present = admin_groups(view)?;
            for group in with_nested(view, lost)?.difference(&present) {
                self.groups.remove(group);
            }
        }
        for (kind, id) in gained {
            let mut accounts = BTreeSet::from([id]);
            if kind == ObjectKind::Group {
                let groups = with_nested(view, vec![id])?;
                accounts = members(view, &groups)?;
                self.groups.extend(groups);
            }
            for account in accounts {
                if self.authors.len() < ADMINS_MAX && could_log_in(view, &account, revision, time)?
                {
                    // The first author stays, or a new admin could hide it with a second grant.
                    let author = || record.stamp.actor.clone();
                    self.authors.entry(account).or_insert_with(author);
                }
            }
        }
        Ok(())
    }

    /// Whether a change concerns the validity of a member of an admin group who could not log in.
    fn may_enable_admin(&self, view: &ReadView, record: &ChangeRecord) -> Result<bool, Fault> {
        let changes_validity = [DISABLED, EXPIRES, VALID_FROM]
            .iter()
            .any(|attribute| record.attributes.contains_key(attribute));
        let Some(previous) = record.previous else {
            return Ok(false);
        };
        if !changes_validity {
            return Ok(false);
        }
        let groups = view.groups_of(&record.id)?;
        Ok(groups.iter().any(|group| self.groups.contains(group))
            && !could_log_in(view, &record.id, previous, record.stamp.time)?)
    }

    fn news(&self, account: ObjectId) -> News {
        let mut admin = NewAdmin {
            account,
            by_account: None,
            by_admin: String::new(),
        };
        match self.authors.get(&account) {
            Some(ChangeAuthor::Account(id)) => admin.by_account = Some(*id),
            Some(ChangeAuthor::Admin(name)) => admin.by_admin = name.to_string(),
            Some(ChangeAuthor::Unauthenticated) | None => {}
        }
        News::AdminAdded(admin)
    }
}

/// Whether an account, as it was at a revision, was allowed to log in at a time.
fn could_log_in(
    view: &ReadView,
    id: &ObjectId,
    revision: Revision,
    time: Time,
) -> Result<bool, Fault> {
    let Some(account) = object_or_deleted(view, id)? else {
        // Only a purge removes a deleted account that fast, and it must not hide a grant.
        return Ok(true);
    };
    let mut version = account.version;
    while version > revision
        && let Some(previous) = view.change(version)?.and_then(|record| record.previous)
    {
        version = previous;
    }
    let earlier = object_at_version(view, account.clone(), version)?;
    Ok(earlier.unwrap_or(account).may_log_in(time))
}

/// A user with the email address that they had at a revision; `None` if they had none.
fn recipient_at(
    view: &ReadView,
    id: &ObjectId,
    revision: Revision,
) -> Result<Option<Recipient>, Fault> {
    let account = object_or_deleted(view, id)?;
    let Some(user) = account.filter(|account| account.kind == ObjectKind::User) else {
        return Ok(None);
    };
    let mut recipient = Recipient::new(&user);
    // `object_at_version` would fail if the user's last earlier change has left the history.
    let mut version = user.version;
    while version > revision
        && let Some(record) = view.change(version)?
    {
        if let Some(addresses) = record.attributes.get(&MAIL) {
            let address = addresses.before.first();
            recipient.address = address.map(ToString::to_string).unwrap_or_default();
        }
        version = record.previous.unwrap_or_default();
    }
    Ok((!recipient.address.is_empty()).then_some(recipient))
}

/// The groups whose direct members are admins.
fn admin_groups(view: &ReadView) -> Result<BTreeSet<ObjectId>, Fault> {
    with_nested(view, groups_with_role(view, Role::Operator)?)
}

fn with_nested(view: &ReadView, mut pending: Vec<ObjectId>) -> Result<BTreeSet<ObjectId>, Fault> {
    let mut groups = BTreeSet::new();
    while let Some(group) = pending.pop() {
        if groups.insert(group) {
            pending.extend(view.nested_groups(&group)?);
        }
    }
    Ok(groups)
}

/// The accounts that are direct members of these groups, at most [`ADMINS_MAX`].
fn members(view: &ReadView, groups: &BTreeSet<ObjectId>) -> Result<BTreeSet<ObjectId>, Fault> {
    let mut accounts = BTreeSet::new();
    for group in groups {
        for kind in ACCOUNT_KINDS {
            if accounts.len() < ADMINS_MAX {
                accounts.extend(view.members(group, kind, ADMINS_MAX - accounts.len())?);
            }
        }
    }
    Ok(accounts)
}

fn active_members(
    view: &ReadView,
    groups: &BTreeSet<ObjectId>,
    now: Time,
) -> Result<BTreeSet<ObjectId>, Fault> {
    let mut active = BTreeSet::new();
    for id in members(view, groups)? {
        if view
            .object(&id)?
            .is_some_and(|account| account.may_log_in(now))
        {
            active.insert(id);
        }
    }
    Ok(active)
}

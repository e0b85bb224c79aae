//! Finds the accounts whose logins a change may have invalidated. The leader visits them
//! afterwards, because that is too much work for one command.
//!
//! **Invariant:** [`affected_accounts`] covers changes to everything that
//! [`check_grant`](super::check_grant) reads.
//!
//! A login is a session or an app's grant. It is *stale* if it is still stored although it is no
//! longer valid.

use crate::{
    engine::{event::ObjectChangeKind, view::ObjectView},
    history::{
        change_record::ChangeRecord,
        recorded::{DirectoryWideChange, HistoryRecord},
    },
    model::{
        Revision, Time,
        id::ObjectId,
        object::ObjectKind,
        schema::{GRANTS, OPENS_APP, TRIED_LOGOUT_URI, TRIED_REDIRECT_URI},
    },
};

/// Progress of the leader's search, from which the next leader continues. A change that affects
/// everybody needs a *pass*: a visit to every account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SweepCursor {
    /// All accounts and groups affected by changes up to this revision have been visited.
    pub revision: Revision,
    /// Number of passes over all accounts that these changes still need, including the running one.
    pub passes: u32,
    /// Account after which the running pass continues.
    pub account: ObjectId,
    /// Time at which the last pass ended.
    pub last_pass_end: Time,
}

/// Accounts that may have stale logins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AffectedAccounts {
    /// One account.
    Account(ObjectId),
    /// The members of a group at any depth, including suspended ones.
    Members(ObjectId),
    /// All accounts.
    Everybody,
}

impl AffectedAccounts {
    /// The accounts that a group member represents: the account itself, or all members of a nested
    /// group.
    pub fn member(kind: ObjectKind, id: ObjectId) -> Self {
        if kind.is_account() {
            Self::Account(id)
        } else {
            Self::Members(id)
        }
    }
}

/// Returns the accounts that the change at `revision` affects. The view may be of a later revision.
pub fn affected_accounts<O: ObjectView>(
    view: &O,
    revision: Revision,
    record: &HistoryRecord,
) -> Result<Vec<AffectedAccounts>, O::Error> {
    let affects_everybody = match record {
        HistoryRecord::Object(record) => match record.kind {
            ObjectKind::Group => return affected_by_group(view, record),
            // No login can depend on a new account yet.
            ObjectKind::User | ObjectKind::Service
                if record.change_kind == ObjectChangeKind::Created =>
            {
                false
            }
            ObjectKind::User => return Ok(vec![AffectedAccounts::Account(record.id)]),
            ObjectKind::Service => may_affect_users(record),
        },
        HistoryRecord::Directory(record) => match record.change {
            DirectoryWideChange::Settings(_) | DirectoryWideChange::LevelRaised { .. } => true,
            // Only a change that began a new login epoch (a replacement of the keys) ends logins.
            DirectoryWideChange::SsoConfigured { .. } => view.login_epoch()? == revision,
            DirectoryWideChange::AttributeDefined(_)
            | DirectoryWideChange::NameFreed { .. }
            | DirectoryWideChange::Restored(_)
            | DirectoryWideChange::Revoked(_) => false,
        },
    };
    let everybody = affects_everybody.then_some(AffectedAccounts::Everybody);
    Ok(everybody.into_iter().collect())
}

/// Whether the change of a service may end logins. A service may be an app, an API or an identity
/// provider, so every change may, with two exceptions.
fn may_affect_users(record: &ChangeRecord) -> bool {
    if record.attributes.is_empty() {
        // The first is a change of only its secrets, which are stored as tokens.
        let changes_secrets = !record.tokens.is_empty();
        return !changes_secrets;
    }
    // The second is a change of only its lists of rejected URLs, which just inform admins.
    let rejected_urls = [TRIED_REDIRECT_URI, TRIED_LOGOUT_URI];
    let mut changed = record.attributes.keys();
    changed.any(|attribute| !rejected_urls.contains(attribute))
}

/// Returns the accounts that the change of a group affects. That includes added members, who lose
/// their logins if the group requires MFA.
fn affected_by_group<O: ObjectView>(
    view: &O,
    record: &ChangeRecord,
) -> Result<Vec<AffectedAccounts>, O::Error> {
    let members = record
        .members
        .iter()
        .map(|change| AffectedAccounts::member(change.kind, change.member));
    let mut affected: Vec<_> = members.collect();
    if !record.attributes.is_empty() {
        affected.push(AffectedAccounts::Members(record.id));
    }
    // `OPENS_APP` lists the apps to which the group is assigned. Assigning an app to its first
    // group denies access to all users outside that group.
    let apps = record.attributes.get(&OPENS_APP);
    let lists_new_app =
        apps.is_some_and(|apps| apps.after.iter().any(|app| !apps.before.contains(app)));
    let is_deleted = record.change_kind == ObjectChangeKind::Deleted;
    // After a purge, the record no longer tells what access the group gave, or to whom.
    let is_erased = record.is_redacted() || (is_deleted && view.tombstone(&record.id)?.is_none());
    // The timed memberships of a deleted group end without a record, so its list of members may be
    // incomplete by now. That matters if it gave access: by its apps, by its `grants`, or as a
    // member of other groups.
    let gave_access =
        apps.is_some() || record.attributes.contains_key(&GRANTS) || !record.groups.is_empty();
    if lists_new_app || is_erased || (is_deleted && gave_access) {
        affected.push(AffectedAccounts::Everybody);
    }
    if is_deleted {
        let former = view.former_memberships(&record.id)?.into_iter();
        affected.extend(
            former.map(|membership| AffectedAccounts::member(membership.kind, membership.member)),
        );
    }
    Ok(affected)
}

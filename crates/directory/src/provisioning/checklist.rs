//! The offboarding checklist: the apps in which a user may have an account or a session. When the
//! user leaves, each app must confirm the deprovisioning, or be marked as done.
//!
//! The list has one *line* for each app. It is stored because its sources do not last: logins
//! expire, and users who leave are removed from their groups.

use super::consequences::may_affect_login;
use crate::{
    apps::cli_client,
    engine::{
        event::{ObjectChangeKind, StateChangeEvent},
        execute::{OperationExecution, RuleResult, find_account},
        level::FeatureLevel,
        view::StateView,
    },
    groups::timed_members::reached_groups,
    history::change_record::ChangeRecord,
    model::{
        ChangeMetadata, Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, LoginBlock, ObjectKind},
        schema::{CONFIRMED_LOGIN_NAME, LOGIN_NAME, OPENS_APP},
    },
    permissions::Action,
};

/// Maximum number of lines. Beyond it, a new line replaces the oldest.
const LINES_MAX: usize = 1_000;

/// The stored list of one user.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checklist {
    /// The change by which the user has left; `None` while they may log in.
    pub departure: Option<Departure>,
    /// At most one line for each app.
    pub lines: Vec<Line>,
}

/// The change that has disabled or deleted a user, or has recorded their expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Departure {
    /// Its revision. An answer of an app is evidence only if it is newer.
    pub revision: Revision,
    /// Its time.
    pub time: Time,
}

/// An app of a [`Checklist`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// The app's service account.
    pub app: ObjectId,
    /// Whether a login of the user to the app is known.
    pub has_login: bool,
    /// Whether the user is denied access while their username is unconfirmed, if the app identifies
    /// users by name.
    ///
    /// That rule began with `FeatureLevel::SAFE_DEFAULTS`. A user who logged in to the app before
    /// then is exempt (`has_login` without `checks_name`) until they are renamed. See
    /// `apps/access/names.rs`.
    pub checks_name: bool,
    /// Start of the last day (UTC) on which the user logged in to the app, or the app refreshed
    /// their tokens.
    pub last_opened: Option<Time>,
    /// Author and time of marking the line as done.
    pub done_mark: Option<ChangeMetadata>,
}

/// A request to mark a line as done for a user who has left. It changes nothing for any other
/// account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoneMark {
    /// The user, who may be deleted.
    pub account: ObjectId,
    /// The app.
    pub app: ObjectId,
    /// `false` opens the line again.
    pub is_done: bool,
}

impl Checklist {
    /// The line of an app.
    pub fn line(&self, app: &ObjectId) -> Option<&Line> {
        self.lines.iter().find(|line| line.app == *app)
    }

    /// Returns the line of an app, which is added if it is missing.
    pub fn add(&mut self, app: ObjectId) -> &mut Line {
        if let Some(at) = self.lines.iter().position(|line| line.app == app) {
            return &mut self.lines[at];
        }
        if self.lines.len() == LINES_MAX {
            self.lines.remove(0);
        }
        self.lines.push_mut(Line {
            app,
            has_login: false,
            checks_name: false,
            last_opened: None,
            done_mark: None,
        })
    }

    /// Adds the apps of the user's stored logins, and those that are assigned to the user's groups.
    pub fn add_current_apps<V: StateView>(
        &mut self,
        view: &V,
        user: &ObjectId,
        now: Time,
    ) -> Result<(), V::Error> {
        for token in view.tokens_of(user)? {
            if let Some(app) = token.app() {
                self.add(*app).has_login = true;
            }
        }
        for reach in reached_groups(view, user, now)? {
            if let Some(group) = view.object(&reach.group)? {
                for app in group.referenced_ids(OPENS_APP) {
                    self.add(app);
                }
            }
        }
        Ok(())
    }

    fn into_event(self, account: ObjectId) -> StateChangeEvent {
        StateChangeEvent::ChecklistSet {
            account,
            checklist: Some(self),
        }
    }
}

/// Whether an account that is not deleted is a user who has left.
pub fn has_left(account: &DirectoryObject, now: Time) -> bool {
    account.kind == ObjectKind::User
        && matches!(
            account.login_block(now),
            Some(LoginBlock::Disabled | LoginBlock::Expired)
        )
}

/// The event that records an app in a user's list, at the first use of each day.
pub(crate) fn note_login<V: StateView>(
    view: &V,
    account: &DirectoryObject,
    app: ObjectId,
    now: Time,
) -> Result<Option<StateChangeEvent>, V::Error> {
    if account.kind != ObjectKind::User || view.level()? < FeatureLevel::EVIDENCE {
        return Ok(None);
    }
    // The command line keeps no account or session that would need offboarding.
    if app == cli_client::ID {
        return Ok(None);
    }
    let mut checklist = view.checklist(&account.id)?.unwrap_or_default();
    let line = checklist.add(app);
    if !line.has_login {
        line.checks_name = view.level()? >= FeatureLevel::SAFE_DEFAULTS;
    }
    line.has_login = true;
    let today = now.day();
    if line.last_opened == Some(today) {
        return Ok(None);
    }
    line.last_opened = Some(today);
    Ok(Some(checklist.into_event(account.id)))
}

/// The event that removes the list of an account that can no longer be restored.
pub(crate) fn forget<V: StateView>(
    view: &V,
    account: ObjectId,
) -> Result<Option<StateChangeEvent>, V::Error> {
    let removal = StateChangeEvent::ChecklistSet {
        account,
        checklist: None,
    };
    Ok(view.checklist(&account)?.map(|_| removal))
}

/// The event that records a user's departure and apps, or reopens the lines of one who returns.
/// `events` are those of the change.
pub(crate) fn follow_departure<V: StateView>(
    view: &V,
    revision: Revision,
    record: &ChangeRecord,
    account: &DirectoryObject,
    events: &[StateChangeEvent],
) -> Result<Option<StateChangeEvent>, V::Error> {
    if account.kind != ObjectKind::User || view.level()? < FeatureLevel::EVIDENCE {
        return Ok(None);
    }
    let time = record.stamp.time;
    let stores_tombstone = |event: &StateChangeEvent| {
        matches!(event, StateChangeEvent::TombstoneStored(stored)
        if stored.object.id == account.id)
    };
    let has_departed = match record.change_kind {
        // A deleted user who can still be restored has a tombstone, and keeps the checklist.
        ObjectChangeKind::Deleted if events.iter().any(stores_tombstone) => true,
        ObjectChangeKind::Deleted | ObjectChangeKind::Purged => return forget(view, account.id),
        ObjectChangeKind::Restored => has_left(account, time),
        ObjectChangeKind::Changed if may_affect_login(record) => has_left(account, time),
        ObjectChangeKind::Created | ObjectChangeKind::Changed => return Ok(None),
    };
    let before = view.checklist(&account.id)?.unwrap_or_default();
    let mut checklist = before.clone();
    if !has_departed {
        checklist.departure = None;
        for line in &mut checklist.lines {
            line.done_mark = None;
        }
    } else if checklist.departure.is_none() {
        checklist.departure = Some(Departure { revision, time });
        checklist.add_current_apps(view, &account.id, time)?;
    }
    Ok((checklist != before).then(|| checklist.into_event(account.id)))
}

/// The event that sets [`Line::checks_name`] on all lines of a renamed user, because only the old
/// username was exempt from confirmation. `events` are those of the change.
pub(crate) fn follow_rename<V: StateView>(
    view: &V,
    record: &ChangeRecord,
    events: &[StateChangeEvent],
) -> Result<Option<StateChangeEvent>, V::Error> {
    // A change of the confirmed username counts as a rename too.
    let is_renamed = record.kind == ObjectKind::User
        && record.change_kind == ObjectChangeKind::Changed
        && [LOGIN_NAME, CONFIRMED_LOGIN_NAME]
            .iter()
            .any(|name| record.attributes.contains_key(name));
    if !is_renamed || view.level()? < FeatureLevel::SAFE_DEFAULTS {
        return Ok(None);
    }
    // `view` does not show `events` yet, and they may contain a newer checklist.
    let mut current = view.checklist(&record.id)?;
    for event in events {
        if let StateChangeEvent::ChecklistSet { account, checklist } = event
            && *account == record.id
        {
            current.clone_from(checklist);
        }
    }
    Ok(current.map(|mut checklist| {
        for line in &mut checklist.lines {
            line.checks_name = true;
        }
        checklist.into_event(record.id)
    }))
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Marks a line as done, or reopens it. Requires permission to delete or restore the user.
    pub(crate) fn mark_done(self, mark: &DoneMark) -> RuleResult<V> {
        let has_departed = match self.view.tombstone(&mark.account)? {
            Some(tombstone) => {
                self.check_permissions(Action::Restore(&tombstone.object))?;
                tombstone.object.kind == ObjectKind::User
            }
            None => {
                let account = find_account(self.view, mark.account)?;
                self.check_permissions(Action::Delete(&account))?;
                has_left(&account, self.stamp.time)
            }
        };
        let mut checklist = self.view.checklist(&mark.account)?.unwrap_or_default();
        checklist.add(mark.app).done_mark = mark.is_done.then(|| self.stamp.clone());
        // The mark is stored only for a user who has left.
        let event = has_departed.then(|| checklist.into_event(mark.account));
        Ok(self.without_record(event.into_iter().collect()))
    }
}

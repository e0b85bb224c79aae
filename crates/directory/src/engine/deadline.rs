//! Scheduled tasks, indexed by the time at which they are due.
//!
//! The leader proposes a command when the first deadline has passed. So the expiry of a membership
//! is an ordinary change, and no reader needs a clock.

use crate::{
    apps::grant::Logins,
    authentication::{
        remedies::Remedy,
        token::{AccountToken, TokenId, TokenPurpose},
    },
    engine::{
        event::StateChangeEvent,
        execute::{Execution, OperationExecution, RuleResult},
        level::FeatureLevel,
        view::StateView,
    },
    groups::{
        delegation::{self, RequestKey},
        members::GroupMembership,
        ruled_groups::RulePass,
    },
    history::change_record::ChangeRecord,
    model::{
        Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, unix_ms},
        schema::{AttributeNumber, EXPIRES, VALID_FROM},
        value::AttributeValue,
    },
};

/// Maximum number of rows that one command ends, reads or removes.
const STEP_ROWS: usize = 256;
/// The attributes that limit the period in which an account can log in.
const VALIDITY: [AttributeNumber; 2] = [VALID_FROM, EXPIRES];

/// A task, and the time from which it is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deadline {
    /// Time on the directory's clock.
    pub time: Time,
    /// The work that is due then.
    pub task: DueTask,
}

/// The work of a [`Deadline`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DueTask {
    /// Removes a member from a group.
    EndMembership(GroupMembership),
    /// Records that `valid_from` or `expires` of this account has passed.
    PassValidity(ObjectId),
    /// Adds the deadlines of the accounts after this id, which were stored below the feature level
    /// of deadlines.
    ScheduleAccounts(ObjectId),
    /// Removes the copies (the stored knowledge of remote users, groups and memberships) of a SCIM
    /// target that was removed. The target is identified by the revision that added it.
    ForgetCopies(Revision),
    /// Removes this session at the end of its lifetime, and notifies its apps.
    EndSession(TokenId),
    /// Goes through the tokens after this id: schedules the expiry of sessions, and upgrades tokens
    /// of every purpose to the current feature level.
    ScheduleSessions(TokenId),
    /// Removes this request for membership.
    ExpireRequest(RequestKey),
    /// Reminds the owners of this group to review its members.
    RemindOwners(ObjectId),
    /// Applies the membership rule of a group to the next batch of users.
    ApplyRule(RulePass),
}

impl DueTask {
    pub(crate) fn at(self, time: Time) -> Deadline {
        Deadline { time, task: self }
    }

    /// The group whose membership this task ends.
    pub fn group(self) -> Option<ObjectId> {
        match self {
            Self::EndMembership(membership) => Some(membership.group),
            Self::PassValidity(_)
            | Self::ScheduleAccounts(_)
            | Self::ForgetCopies(_)
            | Self::ExpireRequest(_)
            | Self::RemindOwners(_)
            | Self::ApplyRule(_)
            | Self::EndSession(_)
            | Self::ScheduleSessions(_) => None,
        }
    }
}

/// The events that keep the deadlines of an account consistent with a change of `valid_from` or
/// `expires`.
pub(crate) fn follow_validity(
    record: &ChangeRecord,
    account: &DirectoryObject,
) -> Vec<StateChangeEvent> {
    let changed = VALIDITY
        .iter()
        .filter_map(|attribute| record.attributes.get(attribute));
    let old_deadlines = changed
        .clone()
        .flat_map(|change| deadlines(record.id, &change.before));
    let mut events: Vec<_> = old_deadlines
        .map(StateChangeEvent::DeadlineRemoved)
        .collect();
    // After a deletion, `account` still has its last values, which must not be scheduled again.
    // Only the record of a deletion has an `origin`.
    let is_deletion = record.origin.is_some();
    if changed.count() > 0 && !is_deletion {
        // Schedule both attributes even if only one changed: if their times were equal, they shared
        // a deadline that is removed above.
        events.extend(schedule(account, record.stamp.time));
    }
    events
}

/// The deadlines for the times in `values`, which are those of `valid_from` or `expires`.
fn deadlines(account: ObjectId, values: &[AttributeValue]) -> impl Iterator<Item = Deadline> {
    let times = values.iter().filter_map(|value| unix_ms(value.as_text()?));
    times.map(move |ms| DueTask::PassValidity(account).at(Time(ms)))
}

/// The events that store an account's deadlines for `valid_from` and `expires`, unless they have
/// passed.
fn schedule(account: &DirectoryObject, now: Time) -> impl Iterator<Item = StateChangeEvent> {
    let all = VALIDITY
        .into_iter()
        .flat_map(|attribute| deadlines(account.id, account.values(attribute)));
    all.filter(move |deadline| deadline.time > now)
        .map(StateChangeEvent::DeadlineStored)
}

/// The end of a session's lifetime; `None` for other tokens.
pub(crate) fn session_deadline(token: &AccountToken) -> Option<Deadline> {
    if token.purpose != TokenPurpose::Session {
        return None;
    }
    Some(DueTask::EndSession(token.id).at(token.expires?))
}

/// One step of [`DueTask::ScheduleSessions`]: schedules the expiry of the sessions among the next
/// tokens after `after`, and converts these tokens to the form that `level` stores. From
/// `SAFE_DEFAULTS` on, it also removes the API tokens that disabled or expired users have kept.
pub(crate) fn upgrade_tokens<V: StateView>(
    view: &V,
    now: Time,
    after: &TokenId,
    level: FeatureLevel,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let tokens = view.tokens_after(after, STEP_ROWS)?;
    // If the batch is full, more tokens may follow.
    let next_step = tokens
        .get(STEP_ROWS - 1)
        .map(|last| DueTask::ScheduleSessions(last.id).at(now));
    // Schedule sessions that have already expired for `now`. With their past times they would sort
    // first, and delay the expiry of memberships that are due.
    let expiries = tokens
        .iter()
        .filter_map(session_deadline)
        .map(|end| end.task.at(end.time.max(now)));
    let deadlines = expiries
        .chain(next_step)
        .map(StateChangeEvent::DeadlineStored);
    let mut events: Vec<_> = deadlines.collect();
    if level >= FeatureLevel::SAFE_DEFAULTS {
        for token in &tokens {
            if token.belongs_to_leaver(view, now)? {
                events.push(token.removal());
                continue;
            }
            events.extend(token.upgraded(view, now)?.map(AccountToken::into_event));
        }
    }
    Ok(events)
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Does the task of the first deadline, if it is due. Memberships of one group that expire
    /// together share a command.
    pub(crate) fn pass_deadline(self) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let is_due = |deadline: &Deadline| deadline.time <= now;
        let Some(first) = view.deadlines(1)?.pop().filter(is_due) else {
            return Ok(self.no_change());
        };
        let mut events = vec![StateChangeEvent::DeadlineRemoved(first)];
        // The rest of a long task waits behind the deadlines that have passed meanwhile.
        let requeue = |task: DueTask| StateChangeEvent::DeadlineStored(task.at(now));
        match first.task {
            DueTask::EndMembership(GroupMembership { group, .. }) => {
                let mut expired = Vec::new();
                for deadline in view.deadlines(STEP_ROWS)?.into_iter().take_while(is_due) {
                    if let DueTask::EndMembership(membership) = deadline.task
                        && membership.group == group
                    {
                        expired.push(membership);
                    }
                }
                // `events` is not needed: ending a membership also removes its deadline.
                return self.end_memberships(group, &expired);
            }
            DueTask::PassValidity(account) => {
                if let Some(account) = view.object(&account)? {
                    return self.pass_validity(account, events);
                }
            }
            DueTask::ScheduleAccounts(after) => {
                let objects = view.objects_after(&after, STEP_ROWS)?;
                events.extend(objects.iter().flat_map(|object| schedule(object, now)));
                // If the batch is full, more objects may follow.
                let last = objects.get(STEP_ROWS - 1);
                events.extend(last.map(|last| requeue(DueTask::ScheduleAccounts(last.id))));
            }
            DueTask::EndSession(id) => {
                // This ends all expired sessions and grants of the account, not just this one.
                if let Some(session) = view.token(&id)? {
                    let mut logins = Logins::for_account(view, now, &session.account)?;
                    logins.expire(view.login_epoch()?);
                    events.extend(logins.into_events()?);
                }
            }
            DueTask::ScheduleSessions(after) => {
                events.extend(upgrade_tokens(view, now, &after, view.level()?)?);
            }
            DueTask::ExpireRequest(key) => events.extend(delegation::expire(view, key)?),
            DueTask::RemindOwners(group) => events.extend(delegation::remind(view, now, group)?),
            DueTask::ApplyRule(pass) => return self.apply_rule(pass, events),
            DueTask::ForgetCopies(target_revision) => {
                let items = view.first_copies(target_revision, STEP_ROWS)?;
                events.extend((items.len() == STEP_ROWS).then(|| requeue(first.task)));
                let forget = |item| StateChangeEvent::CopySet {
                    target_revision,
                    item,
                    copy: None,
                };
                events.extend(items.into_iter().map(forget));
            }
        }
        Ok(self.without_record(events))
    }

    /// Gives an account a new version with the same attributes, so that readers of the history
    /// learn that it has become valid or has expired. Expiry revokes the same credentials as
    /// disabling the account.
    fn pass_validity(
        self,
        before: DirectoryObject,
        mut events: Vec<StateChangeEvent>,
    ) -> RuleResult<V> {
        let mut after = before.clone();
        let now = self.stamp.time;
        after.set_version(self.revision, self.stamp);
        events.push(StateChangeEvent::ObjectStored(after.clone()));
        let has_expired = unix_ms(after.text(EXPIRES)).is_some_and(|ms| ms <= now.0);
        if has_expired {
            events.extend(Remedy::Disabled.apply(self.view, now, &after.id, None)?);
        }
        let reason = if has_expired {
            "the account has expired"
        } else {
            "the account has become valid"
        };
        let record = ChangeRecord {
            reason: reason.to_owned(),
            ..ChangeRecord::between(Some(&before), &after)
        };
        Ok(Execution::object(after, record, events))
    }
}

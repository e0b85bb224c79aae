//! Requests for membership. A closed request is kept for a while, to show the decision and to limit
//! how often a user can ask.

use std::collections::BTreeMap;

use strum::IntoStaticStr;

use super::{Authority, Notice, Refusal, Review, Term, authority, refuse};
use crate::{
    apps::{
        access::{OpenTo, open_to},
        app::is_app,
    },
    engine::{
        command::{GroupMemberEdits, ObjectSelector},
        deadline::{Deadline, DueTask},
        event::{ObjectChangeKind, StateChangeEvent},
        execute::{ExecutionError, OperationExecution, RuleResult, find, find_account, reject},
        view::{ObjectView, StateView},
    },
    groups::timed_members::REASON_BYTES_MAX,
    history::change_record::ChangeRecord,
    model::{
        DAY_MS, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SearchKey},
        schema::{OPENS_APP, TAKES_REQUESTS},
    },
    permissions::{Action, PasswordAction, is_held_by_stranger},
};

/// Time for which a request is kept after it was made or closed.
const LIFETIME_MS: u64 = 14 * DAY_MS;
/// Maximum number of one user's requests that [count](Request::counts_toward_limit).
const REQUESTS_PER_USER_MAX: usize = 10;
/// Maximum number of open requests for one group.
const REQUESTS_PER_GROUP_MAX: usize = 500;

/// Identifies a request: a user has at most one for each group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestKey {
    /// The user who asks.
    pub account: ObjectId,
    /// The requested group.
    pub group: ObjectId,
}

/// A user's request to become a member of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The user and the group.
    pub key: RequestKey,
    /// The reason that the user gave.
    pub reason: String,
    /// Whether and how it was closed.
    pub state: RequestState,
    /// Time at which it got that state.
    pub time: Time,
}

/// The progress of a [`Request`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum RequestState {
    /// The request is pending.
    Open,
    /// The user has become a member.
    Approved,
    /// The request was denied.
    Refused,
    /// The user has withdrawn the request.
    Withdrawn,
}

impl Request {
    /// Time at which the request is removed.
    pub fn expires(&self) -> Time {
        self.time.after(LIFETIME_MS)
    }

    /// Whether the request can be answered.
    pub fn is_open(&self, now: Time) -> bool {
        self.state == RequestState::Open && now < self.expires()
    }

    /// Whether the request counts against the user's limits. Denied and withdrawn requests count
    /// for a day, so that repeated requests cannot flood the owners.
    fn counts_toward_limit(&self, now: Time) -> bool {
        match self.state {
            RequestState::Open => self.is_open(now),
            RequestState::Approved => false,
            RequestState::Refused | RequestState::Withdrawn => now < self.time.after(DAY_MS),
        }
    }

    fn deadline(&self) -> Deadline {
        DueTask::ExpireRequest(self.key).at(self.expires())
    }

    /// The events that store the request, schedule its removal, and queue the email about it.
    fn store(self) -> Vec<StateChangeEvent> {
        let notice = match self.state {
            RequestState::Open => Some(Notice::Asked(self.key)),
            RequestState::Approved | RequestState::Refused => Some(Notice::Answered(self.key)),
            RequestState::Withdrawn => None,
        };
        let mut events = vec![
            StateChangeEvent::DeadlineStored(self.deadline()),
            StateChangeEvent::MembershipRequestStored(self),
        ];
        events.extend(notice.map(StateChangeEvent::GroupNoticeStored));
        events
    }

    /// The events that remove the request, its deadline and its unsent emails.
    fn remove(&self) -> Vec<StateChangeEvent> {
        vec![
            StateChangeEvent::DeadlineRemoved(self.deadline()),
            StateChangeEvent::MembershipRequestRemoved(self.key),
            StateChangeEvent::GroupNoticeRemoved(Notice::Asked(self.key)),
            StateChangeEvent::GroupNoticeRemoved(Notice::Answered(self.key)),
        ]
    }

    /// The events that replace the open request by a closed one, with its own deadline and email.
    fn close(mut self, state: RequestState, time: Time) -> Vec<StateChangeEvent> {
        let mut events = self.remove();
        self.state = state;
        self.time = time;
        events.extend(self.store());
        events
    }
}

impl RequestKey {
    /// The stored request, in any state.
    pub fn find<V: StateView>(self, view: &V) -> Result<Option<Request>, V::Error> {
        Ok(view
            .membership_requests(&self.account)?
            .into_iter()
            .find(|request| request.key == self))
    }
}

/// The groups that accept requests.
pub fn requestable_groups<O: ObjectView>(view: &O) -> Result<Vec<ObjectId>, O::Error> {
    view.indexed(&SearchKey::for_text(TAKES_REQUESTS, "true"))
}

/// The active apps that a request for this group gives access to.
///
/// Apps of the groups that contain this one are left out, because users may not see those groups.
/// Apps that are open to everybody are left out too.
pub fn offered_apps<O: ObjectView>(
    view: &O,
    now: Time,
    group: &DirectoryObject,
) -> Result<Vec<DirectoryObject>, O::Error> {
    let mut apps = Vec::new();
    for id in group.referenced_ids(OPENS_APP) {
        if let Some(app) = view.object(&id)?
            && is_app(&app)
            && app.may_log_in(now)
            && open_to(view, &app)? != OpenTo::Everybody
        {
            apps.push(app);
        }
    }
    Ok(apps)
}

/// Whether an account can request memberships and have its requests approved. It must be a user who
/// can log in, and must not be *held by a stranger*: created or claimed by an unauthenticated
/// client, without a manager replacing its password since.
pub fn may_request<V: StateView>(
    view: &V,
    now: Time,
    account: &DirectoryObject,
) -> Result<bool, V::Error> {
    Ok(account.kind == ObjectKind::User
        && account.may_log_in(now)
        && !is_held_by_stranger(view, account)?)
}

/// Whether users can request this group.
pub fn takes_requests(group: &DirectoryObject) -> bool {
    group.is_set(TAKES_REQUESTS)
}

impl<V: StateView> OperationExecution<'_, V> {
    pub(super) fn ask_for_membership(self, group: &ObjectSelector, reason: &str) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let key = self.authorize_own_request(group)?;
        if reason.is_empty() || reason.len() > REASON_BYTES_MAX {
            return refuse(Refusal::ReasonNeeded);
        }
        if view.groups_of(&key.account)?.contains(&key.group) {
            return refuse(Refusal::AlreadyMember);
        }
        let own_requests = view.membership_requests(&key.account)?;
        let earlier = own_requests.iter().find(|request| request.key == key);
        if earlier.is_some_and(|earlier| earlier.counts_toward_limit(now)) {
            return refuse(Refusal::AlreadyAsked);
        }
        let is_counted = |request: &&Request| request.counts_toward_limit(now);
        // For a group, `membership_requests` returns only the open requests.
        if own_requests.iter().filter(is_counted).count() >= REQUESTS_PER_USER_MAX
            || view.membership_requests(&key.group)?.len() >= REQUESTS_PER_GROUP_MAX
        {
            return refuse(Refusal::TooManyRequests);
        }
        let request = Request {
            key,
            reason: reason.to_owned(),
            state: RequestState::Open,
            time: now,
        };
        let mut events = earlier.map(Request::remove).unwrap_or_default();
        events.extend(request.store());
        Ok(self.without_record(events))
    }

    pub(super) fn withdraw_request(self, group: &ObjectSelector) -> RuleResult<V> {
        let request = self.find_open_request(self.authorize_own_request(group)?)?;
        let events = request.close(RequestState::Withdrawn, self.stamp.time);
        Ok(self.without_record(events))
    }

    /// Approves or denies the open request of `account`. The client must own the group, or have a
    /// role that can change its members.
    pub(super) fn answer_request(
        self,
        group: &ObjectSelector,
        account: &ObjectSelector,
        approves: bool,
    ) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let group = match group.find_with_aliases(view, |id| view.object(id))? {
            Ok(group) => group,
            Err(missing) => {
                // Clients that cannot create groups must not learn which groups exist.
                self.check_permissions(Action::Create(ObjectKind::Group, &[]))?;
                return reject(missing);
            }
        };
        let authority =
            authority(view, now, self.principal, &group)?.map_err(ExecutionError::Rejected)?;
        let user = find(view, account)?;
        let request = self.find_open_request(RequestKey {
            account: user.id,
            group: group.id,
        })?;
        if !approves {
            return Ok(self.without_record(request.close(RequestState::Refused, now)));
        }
        if self.principal.account() == Some(user.id) {
            return refuse(Refusal::OwnMembership);
        }
        if !may_request(view, now, &user)? {
            return refuse(Refusal::NotRequestable);
        }
        // A user who is already a member keeps that membership as it is.
        if view.groups_of(&user.id)?.contains(&group.id) {
            return Ok(self.without_record(request.close(RequestState::Approved, now)));
        }
        // Adding the member also closes the request: see `follow` below.
        let members = GroupMemberEdits {
            add: vec![account.clone()],
            remove: Vec::new(),
        };
        match authority {
            Authority::Owner => {
                self.change_as_owner(group, &members, Term::Default, &request.reason)
            }
            Authority::Role => {
                // As with an owner's approval, the membership lasts for the group's review period,
                // if it has one.
                let end = Review::for_group(&group).map(|review| now.after(review.period_ms));
                let ends = BTreeMap::from([(user.id, end)]);
                self.change_timed(group, &members, &ends, &request.reason)
            }
        }
    }

    /// Checks that the client may ask for this group, and returns the key of its request. A missing
    /// group and one that takes no requests get the same error, so that users cannot learn which
    /// groups exist.
    fn authorize_own_request(
        &self,
        group: &ObjectSelector,
    ) -> Result<RequestKey, ExecutionError<V::Error>> {
        let view = self.view;
        let Some(account) = self.principal.account() else {
            return refuse(Refusal::NotRequestable);
        };
        let user = find_account(view, account)?;
        // A request needs the same permission as an edit of the own account.
        self.check_permissions(Action::Change(&user, &[], PasswordAction::Keep))?;
        match group.find_with_aliases(view, |id| view.object(id))? {
            Ok(group) if takes_requests(&group) && may_request(view, self.stamp.time, &user)? => {
                Ok(RequestKey {
                    account,
                    group: group.id,
                })
            }
            Ok(_) | Err(_) => refuse(Refusal::NotRequestable),
        }
    }

    fn find_open_request(&self, key: RequestKey) -> Result<Request, ExecutionError<V::Error>> {
        match key.find(self.view)? {
            Some(request) if request.is_open(self.stamp.time) => Ok(request),
            Some(_) | None => refuse(Refusal::NoRequest),
        }
    }
}

/// Removes an expired request.
pub(crate) fn expire<V: StateView>(
    view: &V,
    key: RequestKey,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let request = key.find(view)?;
    Ok(request.as_ref().map(Request::remove).unwrap_or_default())
}

/// The events that update requests after `record` has changed `object`. A deleted user or group
/// loses its requests, and so does a group that no longer accepts any. The request of a new member
/// counts as approved, however the member was added.
pub(super) fn follow<V: StateView>(
    view: &V,
    record: &ChangeRecord,
    object: &DirectoryObject,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let stopped_accepting =
        record.attributes.contains_key(&TAKES_REQUESTS) && !takes_requests(object);
    if record.change_kind == ObjectChangeKind::Deleted || stopped_accepting {
        let requests = view.membership_requests(&object.id)?;
        return Ok(requests.iter().flat_map(Request::remove).collect());
    }
    let mut events = Vec::new();
    if takes_requests(object) && !record.members.is_empty() {
        for request in view.membership_requests(&object.id)? {
            let mut added = record.members.iter().filter(|change| change.added);
            if added.any(|change| change.member == request.key.account) {
                events.extend(request.close(RequestState::Approved, record.stamp.time));
            }
        }
    }
    Ok(events)
}

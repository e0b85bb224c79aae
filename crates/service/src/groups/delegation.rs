//! Delegated groups: requests for membership, and what owners see of their groups.
//!
//! The *owners* of a group may change its members without having a role. If a group has *reviews*,
//! the memberships that owners give expire, and are *due for review* shortly before that. A
//! *privileged* group is one through which its members have or can get a role.
//!
//! A [`Request`] is a user's request for membership. A parameter `request` of type [`RequestId`] is
//! unrelated: it identifies a call, so that a retry is not executed twice.

mod emails;

use std::collections::BTreeMap;

use quorid_directory::{
    Action, AttributeValue, DESCRIPTION, DirectoryObject, GroupMembership, OPENS_APP, ObjectId,
    ObjectKind, ObjectSelector, ObjectView as _, Operation, Principal, REAL_NAME, RequestId,
    Revision, SearchKey, StateView as _, Time,
    delegation::{self, Authority, Request, Review, Step},
    is_privileged,
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::ReadView;
use quorid_storage::Fault;

pub use self::emails::{GroupEmail, Topic};
use crate::{
    AtRevision, Caller, DirectoryService, ReadConsistency, ServiceError, SsoApp,
    apps::sso::to_sso_app,
    model::objects::{find_existing, or_rejected},
};

/// Maximum number of members on a page. The first page may add as many that are due for review.
const MEMBERS_MAX: usize = 250;

/// A request with the names of its user and its group.
#[derive(Debug)]
pub struct ShownRequest {
    /// The stored request.
    pub request: Request,
    /// Name of the requested group.
    pub group_name: String,
    /// Username of the user.
    pub login_name: String,
    /// Full name of the user.
    pub real_name: String,
    /// Whether the request is open and somebody else's, and the client may change the group's
    /// members.
    pub may_answer: bool,
}

/// A group as shown to its owners and to users who can request it.
#[derive(Debug)]
pub struct GroupSummary {
    /// Id of the group.
    pub id: ObjectId,
    /// Name of the group.
    pub name: String,
    /// Its attribute `description`; may be empty.
    pub description: String,
}

/// The access that a user gets if their request for a group is approved.
#[derive(Debug)]
pub struct Offer {
    /// The apps that the group gives access to, sorted by name.
    pub apps: Vec<SsoApp>,
    /// Length of the membership; `None` if it does not expire.
    pub duration_ms: Option<u64>,
}

impl Offer {
    /// Names what is requested: the group's apps and the group, or only the group.
    pub fn title(offer: Option<&Self>, group_name: &str) -> String {
        let apps = offer.iter().flat_map(|offer| &offer.apps);
        let apps: Vec<_> = apps.map(|app| app.registration.name.as_str()).collect();
        if apps.is_empty() {
            group_name.to_owned()
        } else {
            format!("{} ({group_name})", apps.join(", "))
        }
    }
}

/// A page of a group's members, for somebody who may change them.
#[derive(Debug)]
pub struct Roster {
    /// The group.
    pub group: GroupSummary,
    /// Version of the group.
    pub version: Revision,
    /// `None` if the group has no reviews.
    pub review: Option<Review>,
    /// Whether the client may change the members. The owners of a privileged group may not.
    pub may_change: bool,
    /// Whether the group gives access to any app.
    pub has_apps: bool,
    /// Members that are due for review, then the others, each by name.
    pub members: Vec<RosterEntry>,
    /// The member after which the next page begins.
    pub next: Option<(ObjectKind, ObjectId)>,
}

/// A direct member of a group.
#[derive(Debug)]
pub struct RosterEntry {
    /// Id of the member.
    pub id: ObjectId,
    /// User, service or group.
    pub kind: ObjectKind,
    /// Username, or name of a group.
    pub name: String,
    /// Full name of a user.
    pub real_name: String,
    /// `None` if the membership is permanent.
    pub end: Option<Time>,
    /// Whether the membership is due for review.
    pub is_due: bool,
    /// The last day (UTC) on which the user opened one of the group's apps, if any is recorded.
    pub last_used: Option<Time>,
}

/// The service's operations for group owners and membership requests.
#[derive(Clone, Copy)]
pub struct Delegation<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for group owners and membership requests.
    #[must_use]
    pub fn delegation(&self) -> Delegation<'_> {
        Delegation { service: self }
    }
}

impl Delegation<'_> {
    /// Asks to add the client to a group.
    pub async fn request_membership(
        self,
        caller: &Caller,
        group: ObjectSelector,
        reason: String,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        self.propose_delegation(caller, Step::Ask { group, reason }, request)
            .await
    }

    /// Withdraws the client's open request for a group.
    pub async fn withdraw_request(
        self,
        caller: &Caller,
        group: ObjectSelector,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        self.propose_delegation(caller, Step::Withdraw(group), request)
            .await
    }

    /// Approves or denies a user's open request.
    pub async fn answer_request(
        self,
        caller: &Caller,
        group: ObjectSelector,
        account: ObjectSelector,
        approves: bool,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        let step = Step::Answer {
            group,
            account,
            approves,
        };
        self.propose_delegation(caller, step, request).await
    }

    async fn propose_delegation(
        self,
        caller: &Caller,
        step: Step,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let principal = self.admin_or_account(caller).await?;
        let operation = Operation::Delegation(step);
        self.service
            .check_growth(caller, request, &operation)
            .await?;
        Ok(self
            .service
            .propose_any(caller, principal, request, operation)
            .await?
            .answer(()))
    }

    async fn admin_or_account(self, caller: &Caller) -> Result<Principal, ServiceError> {
        match &caller.admin {
            Some(name) => Ok(Principal::Admin(name.clone())),
            None => self.service.authenticator().authenticate(caller).await,
        }
    }

    /// The client's own requests, then the open ones for the groups that it owns, the oldest first.
    /// A client that may read the audit log gets all open requests.
    pub async fn membership_requests(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<Vec<ShownRequest>>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let principal = self.admin_or_account(caller).await?;
        turn(&SEARCHES, caller.source()).await;
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let own_id = principal.account();
        let mut shown = Vec::new();
        let mut owned_groups = Vec::new();
        if let Some(own_id) = &own_id {
            for request in view.membership_requests(own_id)? {
                let may_answer = false;
                shown.extend(show(&view, request, may_answer)?);
            }
            owned_groups.extend(delegation::owned_groups(&view, own_id)?);
        }
        let permissions = self.service.permissions();
        let audit_log_access =
            permissions.check_permission(caller, &view, &principal, Action::ReadHistory(None));
        let groups = if audit_log_access.is_ok() {
            delegation::requestable_groups(&view)?
        } else {
            owned_groups
        };
        for id in groups {
            // `membership_requests` takes the id of a user, as above, or that of a group. The
            // client's own requests are in `shown` already.
            let mut requests = view.membership_requests(&id)?;
            requests.retain(|request| Some(request.key.account) != own_id);
            if !requests.is_empty()
                && let Some(group) = view.object(&id)?
            {
                let may_answer = delegation::authority(&view, now, &principal, &group)?.is_ok();
                for request in requests {
                    shown.extend(show(&view, request, may_answer)?);
                }
            }
        }
        shown.retain(|shown| now < shown.request.expires());
        // `false` sorts first, so the client's own requests precede the others.
        shown.sort_by_key(|shown| {
            let is_other_user = Some(shown.request.key.account) != own_id;
            (is_other_user, shown.request.time)
        });
        AtRevision::read_from(&view, shown)
    }

    /// Whether any group takes requests, or this account owns one.
    pub fn has_delegated_groups(self, account: &ObjectId) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        Ok(!delegation::requestable_groups(&view)?.is_empty()
            || !delegation::owned_groups(&view, account)?.is_empty())
    }

    /// The groups that an account owns, by name.
    pub fn owned_groups(self, account: &ObjectId) -> Result<Vec<GroupSummary>, ServiceError> {
        let view = self.service.node.read()?;
        Ok(summaries(&view, delegation::owned_groups(&view, account)?)?)
    }

    /// The groups that a user can ask for, by name. With `app`, only those that name it in
    /// `opens_app`.
    pub fn requestable_groups(
        self,
        user: &DirectoryObject,
        app: Option<&ObjectId>,
    ) -> Result<Vec<GroupSummary>, ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        if !delegation::may_request(&view, now, user)? {
            return Ok(Vec::new());
        }
        let own_groups = view.groups_of(&user.id)?;
        let mut ids = delegation::requestable_groups(&view)?;
        ids.retain(|id| own_groups.binary_search(id).is_err());
        if let Some(app) = app {
            let value = AttributeValue::Text(app.to_string());
            let app_groups = view.indexed(&SearchKey::new(OPENS_APP, &value))?;
            ids.retain(|id| app_groups.binary_search(id).is_ok());
        }
        Ok(summaries(&view, ids)?)
    }

    /// The terms of a group request, which every user may know. `None` if the group takes no
    /// requests.
    pub fn offer(self, group: &ObjectId) -> Result<Option<Offer>, ServiceError> {
        let view = self.service.node.read()?;
        let Some(group) = view.object(group)?.filter(delegation::takes_requests) else {
            return Ok(None);
        };
        let apps = delegation::offered_apps(&view, self.service.clock.now(), &group)?;
        let mut apps: Vec<_> = apps.into_iter().map(to_sso_app).collect();
        apps.sort_by_cached_key(|app| app.registration.name.to_lowercase());
        Ok(Some(Offer {
            apps,
            duration_ms: Review::for_group(&group).map(|review| review.period_ms),
        }))
    }

    /// A page of a group's members in this server's state. The first page also has the members that
    /// are due for review.
    pub async fn roster(
        self,
        caller: &Caller,
        group: ObjectId,
        after: Option<(ObjectKind, ObjectId)>,
    ) -> Result<Roster, ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        turn(&SEARCHES, caller.source()).await;
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let visibility = self
            .service
            .permissions()
            .visibility(caller, &view, &principal)?;
        let group = find_existing(&view, &visibility, &ObjectSelector::GroupId(group))?;
        // Only owners, and clients whose role lets them change the members, get the roster.
        let authority = delegation::authority(&view, now, &principal, &group)?;
        let authority = or_rejected(&view, authority)?;
        let review = Review::for_group(&group);
        let after = after.map(|(kind, member)| GroupMembership {
            group: group.id,
            kind,
            member,
        });
        let page = view.members_step(&group.id, after.as_ref(), MEMBERS_MAX)?;
        // A map, so that a member that is both on this page and due for review is listed once.
        let mut expiries = BTreeMap::new();
        for GroupMembership { member, .. } in page.members {
            expiries.insert(member, view.membership_end(&group.id, &member)?);
        }
        if after.is_none() {
            let due = due_members(&view, now, &group)?
                .into_iter()
                .take(MEMBERS_MAX);
            expiries.extend(due.map(|(end, member)| (member, Some(end))));
        }
        let apps = delegation::offered_apps(&view, now, &group)?;
        let mut members = Vec::new();
        for (id, end) in expiries {
            let last_used = last_used(&view, &id, &apps)?;
            let is_due =
                matches!((review, end), (Some(review), Some(end)) if review.is_due(end, now));
            members.extend(view.object(&id)?.map(|member| RosterEntry {
                id,
                kind: member.kind,
                name: member.name().to_owned(),
                real_name: member.text(REAL_NAME).to_owned(),
                end,
                is_due,
                last_used,
            }));
        }
        // `false` sorts first, so the members that are due precede the others.
        members.sort_by_cached_key(|member| (!member.is_due, member.name.to_lowercase()));
        Ok(Roster {
            group: summary(&group),
            version: group.version,
            review,
            may_change: authority == Authority::Role || !is_privileged(&view, &group.id)?,
            has_apps: !apps.is_empty(),
            members,
            next: page.next.map(|last| (last.kind, last.member)),
        })
    }
}

/// The last day on which a user opened one of these apps.
fn last_used(
    view: &ReadView,
    user: &ObjectId,
    apps: &[DirectoryObject],
) -> Result<Option<Time>, Fault> {
    if apps.is_empty() {
        return Ok(None);
    }
    let checklist = view.checklist(user)?.unwrap_or_default();
    let days = apps
        .iter()
        .filter_map(|app| checklist.line(&app.id)?.last_opened);
    Ok(days.max())
}

/// The members that are due for review, with their expiry times, the earliest first.
fn due_members(
    view: &ReadView,
    now: Time,
    group: &DirectoryObject,
) -> Result<Vec<(Time, ObjectId)>, Fault> {
    let Some(review) = Review::for_group(group) else {
        return Ok(Vec::new());
    };
    let mut due = Vec::new();
    for (end, member) in view.membership_ends(&group.id)? {
        if now < end && review.is_due(end, now) && view.groups_of(&member)?.contains(&group.id) {
            due.push((end, member));
        }
    }
    due.sort_unstable();
    Ok(due)
}

/// Adds the names to a request. `None` if its group or its user was deleted.
fn show(
    view: &ReadView,
    request: Request,
    may_answer: bool,
) -> Result<Option<ShownRequest>, Fault> {
    let group = view.object(&request.key.group)?;
    let user = view.object(&request.key.account)?;
    Ok(group.zip(user).map(|(group, user)| ShownRequest {
        request,
        group_name: group.group_name().to_owned(),
        login_name: user.username().to_owned(),
        real_name: user.text(REAL_NAME).to_owned(),
        may_answer,
    }))
}

fn summaries(
    view: &ReadView,
    ids: impl IntoIterator<Item = ObjectId>,
) -> Result<Vec<GroupSummary>, Fault> {
    let mut groups = Vec::new();
    for id in ids {
        groups.extend(view.object(&id)?.as_ref().map(summary));
    }
    groups.sort_by_cached_key(|group| group.name.to_lowercase());
    Ok(groups)
}

fn summary(group: &DirectoryObject) -> GroupSummary {
    GroupSummary {
        id: group.id,
        name: group.group_name().to_owned(),
        description: group.text(DESCRIPTION).to_owned(),
    }
}

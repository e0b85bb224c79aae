//! Groups: clients read those that are visible to them; admins and user managers change them.

pub mod delegation;
pub(crate) mod memberships;
pub(crate) mod staged_members;
pub(crate) mod timed_members;

use quorid_directory::{
    Action, AttributeSyntax, AttributeValue, DirectoryObject, GROUP_NAME, GroupMemberEdits,
    GroupMembership, HashChange, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation,
    Origin, PasswordAction, Principal, RequestId, SourceMembers, Time, UniqueValueKey,
    delegation::{Authority, authority},
};
use quorid_runtime::turns::{SEARCHES, turn};

use super::{
    AtRevision, Caller, ChangeRequest, DeleteRequest, DirectoryService, ListPage, PAGE_BYTES_MAX,
    ReadConsistency, ServiceError, VisibleObject,
    engine::{audit::Attempt, keys::KeyedRequest},
    model::objects::find_existing,
};

/// Member of a group.
#[derive(Debug)]
pub struct GroupMember {
    /// Kind of the group's member: user, service or group.
    pub kind: ObjectKind,
    /// Object id of the group's member.
    pub id: ObjectId,
    /// Username of the member if it is an account, or group name if it is a group.
    pub name: String,
    /// Expiry of the membership; `None` if it is permanent.
    pub end: Option<Time>,
    /// Why the member is in the group; empty unless the client has a role.
    pub origins: Vec<Origin>,
}

/// The service's operations for groups and their members.
#[derive(Clone, Copy)]
pub struct Groups<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for groups and their members.
    #[must_use]
    pub fn groups(&self) -> Groups<'_> {
        Groups { service: self }
    }
}

impl Groups<'_> {
    /// Changes the attributes and members of a group.
    pub(super) async fn modify(
        self,
        caller: &Caller,
        change: ChangeRequest,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let target = change.target.clone();
        let operation = Operation::Change {
            target: change.target,
            expected_version: change.expected_version,
            edits: change.edits,
            verifier: HashChange::Keep,
            members: change.members,
        };
        let authorized = self.authorize_group_change(caller, &target, &operation);
        let principal = authorized.await?;
        self.service
            .check_growth(caller, change.request, &operation)
            .await?;
        self.propose_with_members(caller, principal, change.request, operation)
            .await
    }

    /// Adds members on behalf of a sync source, such as an HR file or an LDAP server. Removes a
    /// member only if nothing but this source has added it.
    pub async fn change_source_members(
        self,
        caller: &Caller,
        members: SourceMembers,
        request: Option<RequestId>,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let group = members.group.clone();
        let operation = Operation::ChangeSourceMembers(members);
        self.propose_for_group(caller, &group, request, operation)
            .await
    }

    /// Authorizes and proposes a change of members as one command, without [`staged_members`].
    async fn propose_for_group(
        self,
        caller: &Caller,
        group: &ObjectSelector,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        self.service.check_before_proposal(caller, request).await?;
        let principal = self
            .authorize_group_change(caller, group, &operation)
            .await?;
        self.service
            .check_growth(caller, request, &operation)
            .await?;
        self.service
            .propose(caller, principal, request, operation)
            .await
    }

    /// Deletes a group. Returns its last version.
    pub(super) async fn delete(
        self,
        caller: &Caller,
        removal: DeleteRequest,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let operation = Operation::Delete {
            target: removal.target.clone(),
            expected_version: removal.expected_version,
        };
        let authorized = self.authorize_group_change(caller, &removal.target, &operation);
        let principal = authorized.await?;
        self.propose_when_settled(caller, principal, removal.request, operation)
            .await
    }

    /// Authorizes a client to change or delete a group.
    ///
    /// If the group does not exist, the command is still proposed, so that the error comes from the
    /// Raft log. But only clients that may create such a group can propose the command.
    pub(super) async fn authorize_group_change(
        self,
        caller: &Caller,
        target: &ObjectSelector,
        operation: &Operation,
    ) -> Result<Principal, ServiceError> {
        const WHAT: &str = "changing a group";
        let permissions = self.service.permissions();
        // Without an account, only an admin certificate is accepted.
        if !caller.has_login() {
            return permissions.authorize_admin(caller, WHAT).await;
        }
        self.service.read_barrier(caller).await?;
        let principal = self.service.authenticator().authenticate(caller).await?;
        let view = self.service.node.read()?;
        let visibility = permissions.visibility(caller, &view, &principal)?;
        let found = visibility.find(&view, target)?;
        let actions = match &found {
            Ok(group) => group_actions(group, operation),
            // The group is missing or hidden from the client.
            Err(_) => vec![Action::Create(ObjectKind::Group, &[])],
        };
        for action in actions {
            // An owner may change members without a role, so the check below would deny it. The
            // state machine checks which changes the owner may make.
            if let Action::ChangeMembers(group) = action
                && authority(&view, self.service.clock.now(), &principal, group)?
                    == Ok(Authority::Owner)
            {
                continue;
            }
            let permission = permissions.check_permission(caller, &view, &principal, action);
            let attempt = || Attempt::action(action, WHAT);
            self.service
                .audit()
                .record_refusal(caller, Some(&principal), attempt, permission)?;
        }
        Ok(principal)
    }

    /// Proposes to create or change a group, together with its members.
    pub(super) async fn propose_with_members(
        self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        mut operation: Operation,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        if self.needs_staging(request, &operation)? {
            let keyed = request.map(|key| KeyedRequest {
                key,
                fingerprint: operation.fingerprint(),
            });
            let members = take_members(&mut operation);
            // Box this rarely used future, so that it does not enlarge the future of every
            // creation.
            let staged = self.propose_staged_once(caller, principal, keyed, operation, members);
            return Box::pin(staged).await;
        }
        self.service
            .propose(caller, principal, request, operation)
            .await
    }

    /// Returns up to `limit` groups that follow the group `after`. Groups are sorted by name.
    pub async fn list(
        self,
        caller: &Caller,
        after: Option<UniqueValueKey>,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ListPage<VisibleObject, UniqueValueKey>>, ServiceError> {
        let (view, visibility) = self.service.authorize_reader(caller, consistency).await?;
        turn(&SEARCHES, caller.source()).await;
        let (groups, more) = view.groups(after.as_ref(), limit, PAGE_BYTES_MAX, |id| {
            visibility.shows_object(ObjectKind::Group, id)
        })?;
        let groups: Vec<_> = groups
            .into_iter()
            .map(|group| visibility.show(group).with_references(&view))
            .collect::<Result<_, _>>()?;
        // The cursor of the next page is the key of the last group in the index of names.
        let page = ListPage::new(groups, more, |last| {
            let name = AttributeValue::Text(last.object.group_name().to_owned());
            UniqueValueKey {
                attribute: GROUP_NAME,
                key: AttributeSyntax::GroupName.key(&name),
            }
        });
        AtRevision::read_from(&view, page)
    }

    /// Returns up to `limit` direct members of a group that follow the member `after`, sorted by
    /// kind and id. Unless `only` is empty, other members are left out.
    pub async fn members(
        self,
        caller: &Caller,
        group: &ObjectSelector,
        only: &[ObjectSelector],
        after: Option<(ObjectKind, ObjectId)>,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ListPage<GroupMember, (ObjectKind, ObjectId)>>, ServiceError> {
        let reader = self.service.objects().reader(caller, consistency).await?;
        let view = &reader.view;
        let group = find_existing(view, &reader.visibility, group)?;
        let after = after.map(|(kind, member)| GroupMembership {
            group: group.id,
            kind,
            member,
        });
        let (memberships, more) = if only.is_empty() {
            reader.members_page(&group.id, after, limit).await?
        } else {
            let mut memberships = Self::members_among(&reader, &group.id, only).await?;
            memberships.retain(|membership| Some(*membership) > after);
            let more = memberships.len() > limit;
            memberships.truncate(limit);
            (memberships, more)
        };
        let mut members = Vec::with_capacity(memberships.len());
        for membership in memberships {
            let object = view.object(&membership.member)?;
            let end = reader.membership_end(&group.id, &membership.member)?;
            let origins = reader.origins(&group.id, membership.kind, &membership.member)?;
            members.extend(object.map(|object| GroupMember {
                kind: object.kind,
                id: object.id,
                name: object.name().to_owned(),
                end,
                origins,
            }));
        }
        let page = ListPage::new(members, more, |last| (last.kind, last.id));
        AtRevision::read_from(view, page)
    }
}

/// Removes the members from an operation that creates or changes a group, and returns them.
fn take_members(operation: &mut Operation) -> GroupMemberEdits {
    if let Operation::Create { members, .. } = operation {
        return GroupMemberEdits {
            add: std::mem::take(members),
            remove: Vec::new(),
        };
    }
    if let Operation::Change { members, .. } = operation {
        return members.take().unwrap_or_default();
    }
    GroupMemberEdits::default()
}

/// Returns the actions for which a client must be authorized to execute this operation on an
/// existing group.
fn group_actions<'a>(group: &'a DirectoryObject, operation: &'a Operation) -> Vec<Action<'a>> {
    if matches!(operation, Operation::Delete { .. }) {
        return vec![Action::Delete(group)];
    }
    let Operation::Change { edits, members, .. } = operation else {
        // The other operations change only members: those with an expiry, or those of a source.
        return vec![Action::ChangeMembers(group)];
    };
    let mut actions = Vec::new();
    let changes_only_members = operation.as_members_only().is_some();
    if !changes_only_members {
        actions.push(Action::Change(group, edits, PasswordAction::Keep));
    }
    if members.is_some() {
        actions.push(Action::ChangeMembers(group));
    }
    actions
}

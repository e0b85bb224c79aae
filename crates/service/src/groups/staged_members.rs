//! Changes of more members than one command should write. They are staged by several commands, and
//! committed at once.
//!
//! A few bytes of SCIM or LDAP can replace all members of a group. As one command, that would block
//! all other commands, and would crash a server with little memory at every start.
//!
//! A staged change has three phases:
//!
//! - While it is *open*, each command (a *step*) stores some accounts as staged members, which have
//!   no effect yet.
//! - One command *commits* it. From then on, readers see the whole change.
//! - Further commands *settle* it: they move the staged members into the stored memberships.

use quorid_directory::{
    DirectoryLimit, GroupMemberEdits, ObjectSelector, ObjectView as _, Operation, Principal,
    Rejection, RequestId, StagedChange, StagedChangeCommit, StagedChangeId, StagedChangePhase,
    StagedChangeStep, StateView as _,
};
use quorid_node::IfNotLeader;
use quorid_runtime::turns::{SEARCHES, turn};
use tracing::{debug, info};

use crate::{AtRevision, Caller, Groups, ServiceError, VisibleObject, engine::keys::KeyedRequest};

/// Maximum number of members that are added and removed without staging. Members that are groups
/// are never staged, so this also limits how many of them one change may have.
const UNSTAGED_MEMBERS_MAX: usize = DirectoryLimit::SubgroupsChangedAtOnce.max();
/// Maximum number of members that one command stages.
const STEP_MEMBERS: usize = 1_000;
/// A change is staged if its new members already have more than this many memberships in total.
const UNSTAGED_MEMBERSHIPS_MAX: usize = DirectoryLimit::MembershipsLookedAt.max();
/// Number of existing memberships that one staging command should check.
const STEP_MEMBERSHIPS: usize = UNSTAGED_MEMBERSHIPS_MAX / 4;
/// Number of new members that are sampled to estimate their existing memberships.
const SAMPLE_SIZE: usize = 16;
/// Time without a step after which the leader treats an open change as interrupted, in ms.
const OPEN_IDLE_MAX_MS: u64 = 60_000;

impl Groups<'_> {
    /// Whether the members of an operation are staged. Those of a request with a UUID never are,
    /// because it identifies one command. Only the API has such ids, and it limits the size of its
    /// requests. An idempotency key identifies the commit.
    pub(crate) fn needs_staging(
        self,
        request: Option<RequestId>,
        operation: &Operation,
    ) -> Result<bool, ServiceError> {
        if request.is_some_and(|request| !request.is_key()) {
            return Ok(false);
        }
        let (added, removed) = added_and_removed(operation);
        if added.len() + removed.len() > UNSTAGED_MEMBERS_MAX {
            return Ok(true);
        }
        let existing_memberships = added.len() * self.groups_per_member(added)?;
        Ok(existing_memberships > UNSTAGED_MEMBERSHIPS_MAX)
    }

    /// Estimates in how many groups each of these new members is already. Returns 0 without
    /// reading if they are too few to exceed [`UNSTAGED_MEMBERSHIPS_MAX`], even if each is in as
    /// many groups as it can be.
    fn groups_per_member(self, added: &[ObjectSelector]) -> Result<usize, ServiceError> {
        if added.len() * DirectoryLimit::GroupsOfOne.max() <= UNSTAGED_MEMBERSHIPS_MAX {
            return Ok(0);
        }
        let view = self.service.node.read()?;
        let mut groups = 0;
        let evenly_spaced = added.iter().step_by(added.len() / SAMPLE_SIZE);
        for selector in evenly_spaced.take(SAMPLE_SIZE) {
            // Only accounts are staged.
            if selector.kind().is_account()
                && let Ok(member) = view.find(selector)?
            {
                groups += view.all_groups_of(&member.id)?.len();
            }
        }
        Ok(groups / SAMPLE_SIZE)
    }

    /// Runs [`propose_staged`](Self::propose_staged), unless an earlier attempt of the request has
    /// been committed.
    pub(crate) async fn propose_staged_once(
        self,
        caller: &Caller,
        principal: Principal,
        keyed: Option<KeyedRequest>,
        without_members: Operation,
        members: GroupMemberEdits,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let first_response = || match keyed {
            Some(keyed) => self.service.first_response(caller, &principal, keyed),
            None => Ok(None),
        };
        if let Some(response) = first_response()? {
            return Ok(response);
        }
        let result = self
            .propose_staged(caller, principal.clone(), keyed, without_members, members)
            .await;
        // An attempt that was applied meanwhile has taken the group's name or changed its version.
        if matches!(result, Err(ServiceError::Rejected { .. }))
            && let Some(response) = first_response()?
        {
            return Ok(response);
        }
        result
    }

    /// Stages `members`, commits them with the creation or change of their group, and settles them.
    async fn propose_staged(
        self,
        caller: &Caller,
        principal: Principal,
        keyed: Option<KeyedRequest>,
        without_members: Operation,
        members: GroupMemberEdits,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let (accounts, subgroups) = split_by_kind(members);
        if subgroups.add.len() + subgroups.remove.len() > UNSTAGED_MEMBERS_MAX {
            let limit = DirectoryLimit::SubgroupsChangedAtOnce;
            return Err(ServiceError::rejected(
                Rejection::LimitExceeded { limit },
                self.service.node.applied(),
            ));
        }
        // Try the operation without its members as a dry run, even for a real request. That gives
        // the id of the group, and rejects most invalid requests before anything is staged.
        let trial = Caller {
            dry_run: true,
            ..caller.clone()
        };
        let checked =
            self.service
                .propose(&trial, principal.clone(), None, without_members.clone());
        let step = StagedChangeStep {
            change: StagedChangeId(u64::from_be_bytes(self.service.random_bytes())),
            group: checked.await?.value.object.id,
            earlier_steps: 0,
        };
        // The more groups the new members are in already, the fewer of them one step adds.
        let additions_per_step = STEP_MEMBERSHIPS / self.groups_per_member(&accounts.add)?.max(1);
        let batches = batches_of(accounts, additions_per_step.clamp(1, STEP_MEMBERS));
        let commit = commit_of(step, without_members, subgroups, keyed);
        let key = keyed.map(|keyed| keyed.key);
        let committed = self
            .stage_and_commit(caller, &principal, key, batches, commit)
            .await;
        // A dry run has staged nothing. After `Unavailable`, the commit may or may not be applied,
        // so `finish_interrupted_changes` cleans up later.
        if caller.dry_run || matches!(committed, Err(ServiceError::Unavailable(_))) {
            return committed;
        }
        // Settle the members if the commit has succeeded, and discard them if it has not.
        if let Err(error) = self.finish_staged(caller.if_not_leader, step.change).await {
            debug!("the leader finishes a staged change later: {error}");
        }
        // Settling has given the group a later version, which the client needs for its next change.
        let committed = committed?;
        let view = self.service.node.read()?;
        match view.object(&step.group)? {
            Some(group) => {
                AtRevision::read_from(&view, self.service.show_changed(caller, &principal, group)?)
            }
            None => Ok(committed),
        }
    }

    /// Stages each batch with a command of its own, then proposes `commit`. `commit.step` counts
    /// the steps meanwhile, so that each command states how many have preceded it.
    async fn stage_and_commit(
        self,
        caller: &Caller,
        principal: &Principal,
        key: Option<RequestId>,
        batches: Vec<GroupMemberEdits>,
        mut commit: StagedChangeCommit,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        for members in batches {
            turn(&SEARCHES, caller.source()).await;
            let step = commit.step;
            let stage = Operation::StageMembers { step, members };
            self.service
                .execute(caller, principal.clone(), None, stage)
                .await?;
            // A dry run stores nothing, so each of its steps is the first.
            if !caller.dry_run {
                commit.step.earlier_steps += 1;
            }
        }
        // A dry run has no staged change to commit, so it validates the equivalent plain operation.
        let operation = if caller.dry_run {
            commit.operation()
        } else {
            Operation::CommitStaged(commit)
        };
        self.propose_when_settled(caller, principal.clone(), key, operation)
            .await
    }

    /// Proposes an operation. If it is rejected because an earlier staged change of its group is
    /// not settled yet, settles that change and proposes the operation again.
    pub(crate) async fn propose_when_settled(
        self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        loop {
            match self
                .service
                .propose(caller, principal.clone(), request, operation.clone())
                .await
            {
                Err(ServiceError::Rejected {
                    rejection: Rejection::MembersNotSettled { change, .. },
                    ..
                }) if !caller.dry_run => self.finish_staged(caller.if_not_leader, change).await?,
                result => return result,
            }
        }
    }

    /// Settles all members of a committed change, or discards those of an open one.
    async fn finish_staged(
        self,
        if_not_leader: IfNotLeader,
        change: StagedChangeId,
    ) -> Result<(), ServiceError> {
        let node = &self.service.node;
        let is_this = |staged: &StagedChange| staged.id == change;
        // Each command handles only some of the members. The last one removes the change.
        while node.read()?.staged_changes()?.iter().any(is_this) {
            let command = self.service.own_command(Operation::FinishStaged { change });
            self.service.propose_command(if_not_leader, command).await?;
        }
        Ok(())
    }

    /// Finishes the staged changes that a lost connection or a lost server may have left. Fails
    /// unless this server is the Raft leader.
    pub(crate) async fn finish_interrupted_changes(self) -> Result<(), ServiceError> {
        let changes = self.service.node.read()?.staged_changes()?;
        for change in changes {
            let group = change.group;
            if matches!(change.phase, StagedChangePhase::Open { .. }) {
                let idle_ms = self.service.clock.now().0.abs_diff(change.stamp.time.0);
                if idle_ms <= OPEN_IDLE_MAX_MS {
                    continue;
                }
                info!(event = "staged_change_abandoned", %group, "discarding an interrupted \
                    membership change for group {group}");
            }
            self.finish_staged(IfNotLeader::Refuse, change.id).await?;
        }
        Ok(())
    }
}

/// The members that an operation adds, and those that it removes.
fn added_and_removed(operation: &Operation) -> (&[ObjectSelector], &[ObjectSelector]) {
    if let Operation::Create { members, .. } = operation {
        return (members, &[]);
    }
    if let Operation::Change {
        members: Some(members),
        ..
    } = operation
    {
        return (&members.add, &members.remove);
    }
    (&[], &[])
}

/// Divides members into accounts and groups.
fn split_by_kind(members: GroupMemberEdits) -> (GroupMemberEdits, GroupMemberEdits) {
    let is_account = |member: &ObjectSelector| member.kind().is_account();
    let (add, add_groups) = members.add.into_iter().partition(is_account);
    let (remove, remove_groups) = members.remove.into_iter().partition(is_account);
    let groups = GroupMemberEdits {
        add: add_groups,
        remove: remove_groups,
    };
    (GroupMemberEdits { add, remove }, groups)
}

/// Divides accounts into one list for each command. Removals are last, so that they override
/// additions.
fn batches_of(accounts: GroupMemberEdits, additions_max: usize) -> Vec<GroupMemberEdits> {
    let step = |add, remove| GroupMemberEdits { add, remove };
    let additions = accounts
        .add
        .chunks(additions_max)
        .map(|chunk| step(chunk.to_vec(), Vec::new()));
    let removals = accounts
        .remove
        .chunks(STEP_MEMBERS)
        .map(|chunk| step(Vec::new(), chunk.to_vec()));
    additions.chain(removals).collect()
}

/// The commit that creates or changes a group as `operation` does.
fn commit_of(
    step: StagedChangeStep,
    operation: Operation,
    subgroups: GroupMemberEdits,
    keyed: Option<KeyedRequest>,
) -> StagedChangeCommit {
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "only creations and changes have members"
    )]
    let (creates_group, expected_version, edits) = match operation {
        Operation::Create { edits, .. } => (true, None, edits),
        Operation::Change {
            expected_version,
            edits,
            ..
        } => (false, expected_version, edits),
        other => unreachable!("{other:?} has no members"),
    };
    StagedChangeCommit {
        step,
        creates_group,
        expected_version,
        edits,
        subgroups,
        fingerprint: keyed.map(|keyed| keyed.fingerprint),
    }
}

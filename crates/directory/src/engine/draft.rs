//! The directory as it would be after some commands. Nothing is stored.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::{
    AccountInvitation, AccountToken, Assertion, BackchannelLogout, ChangeRecord, Command,
    CommandOutcome, Deadline, DirectoryHistoryReader, DirectoryObject, DirectorySetting, DueTask,
    Expiry, FeatureLevel, GroupMemberChange, GroupMembership, HistoryRecord, HistoryRecordSummary,
    HolderName, LazyRules, ObjectId, ObjectKind, ObjectView, Operation, Rejection, RequestId,
    Revision, RuleSet, Schema, SearchKey, SsoConfiguration, StagedChange, StagedChangeId,
    StateChangeEvent, StateView, StoredHash, SweepCursor, Time, TokenId, Tombstone, UniqueValueKey,
    UsernameReservation,
    engine::{decide::decide, view::forward},
    groups::delegation,
    provisioning::{Checklist, Item, Line, ProvisioningTarget, RemoteCopy, TargetId},
};

const MAX_ID: ObjectId = ObjectId::from_bytes([u8::MAX; 16]);

/// An overlay on a state that overrides objects, unique values and memberships. Everything else,
/// such as tokens, tombstones and the history, is read from the base, so a draft cannot preview
/// restores or settings.
pub struct Draft<'a, V> {
    base: &'a V,
    /// The changed objects; `None` for a deleted one.
    objects: BTreeMap<ObjectId, Option<DirectoryObject>>,
    /// The ids in `objects`, by indexed value. Entries for earlier values are never removed, so
    /// `indexed` checks each object again.
    index: BTreeMap<SearchKey, BTreeSet<ObjectId>>,
    /// The changed owners of unique values; `None` for a value that was freed.
    owners: BTreeMap<UniqueValueKey, Option<ObjectId>>,
    /// The changed memberships: `true` if one was added, `false` if it was removed.
    memberships: BTreeMap<GroupMembership, bool>,
    /// A copy of `memberships`, keyed by member and group, to look up the groups of a member.
    groups: BTreeMap<(ObjectId, ObjectId), bool>,
    /// The changed expiry times of memberships, by member and group; `None` for a permanent one.
    ends: BTreeMap<(ObjectId, ObjectId), Option<Time>>,
    /// The memberships in `ends`, including those that became permanent.
    timed: BTreeSet<GroupMembership>,
    /// The changed origins of memberships (the reasons why they exist), by member and group.
    origins: BTreeMap<(ObjectId, ObjectId), Vec<crate::Origin>>,
    /// Pending steps of applying new group rules.
    rule_passes: BTreeSet<Deadline>,
    /// Cache of the membership rules of all groups.
    rules: LazyRules,
}

impl<'a, V: StateView> Draft<'a, V> {
    /// A draft without changes.
    pub fn new(base: &'a V) -> Self {
        Self {
            base,
            objects: BTreeMap::new(),
            index: BTreeMap::new(),
            owners: BTreeMap::new(),
            memberships: BTreeMap::new(),
            groups: BTreeMap::new(),
            ends: BTreeMap::new(),
            timed: BTreeSet::new(),
            origins: BTreeMap::new(),
            rule_passes: BTreeSet::new(),
            rules: LazyRules::default(),
        }
    }

    /// Adds the changes of a command, unless the rules reject it. A group's new rule is applied to
    /// all users before this returns. The outer error is that of a failed read.
    pub fn execute(
        &mut self,
        revision: Revision,
        command: &Command,
    ) -> Result<Result<(), Rejection>, V::Error> {
        let mut result = self.execute_one(revision, command)?;
        while result.is_ok() && !self.rule_passes.is_empty() {
            // Do what the leader would do: each `RunDueTask` applies a rule to the next users.
            let step = Command {
                operation: Operation::RunDueTask,
                ..command.clone()
            };
            result = self.execute_one(revision, &step)?;
        }
        Ok(result)
    }

    fn execute_one(
        &mut self,
        revision: Revision,
        command: &Command,
    ) -> Result<Result<(), Rejection>, V::Error> {
        let decision = decide(self, revision, command)?;
        for event in decision.events {
            self.apply(event);
        }
        Ok(decision.outcome.result.map(drop))
    }

    pub(crate) fn base(&self) -> &'a V {
        self.base
    }

    pub(crate) fn changed_objects(&self) -> &BTreeMap<ObjectId, Option<DirectoryObject>> {
        &self.objects
    }

    /// The memberships that were added or removed, or whose expiry changed. One may occur twice.
    pub(crate) fn changed_memberships(&self) -> impl Iterator<Item = &GroupMembership> {
        self.memberships.keys().chain(&self.timed)
    }

    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "other events do not bear on access"
    )]
    fn apply(&mut self, event: StateChangeEvent) {
        self.rules.follow(&event);
        match event {
            StateChangeEvent::ObjectStored(object) => {
                for key in object.index_keys(self.base.schema()) {
                    self.index.entry(key).or_default().insert(object.id);
                }
                self.objects.insert(object.id, Some(object));
            }
            StateChangeEvent::ObjectRemoved { id } => {
                self.objects.insert(id, None);
            }
            StateChangeEvent::UniqueValueAssigned { key, holder } => {
                self.owners.insert(key, Some(holder));
            }
            StateChangeEvent::UniqueValueFreed { key } => {
                self.owners.insert(key, None);
            }
            StateChangeEvent::MemberAdded(membership) => self.set_membership(membership, true),
            StateChangeEvent::MemberRemoved(membership) => self.set_membership(membership, false),
            StateChangeEvent::MembershipEndSet { membership, end } => {
                self.ends.insert((membership.member, membership.group), end);
                self.timed.insert(membership);
            }
            StateChangeEvent::OriginsSet {
                membership,
                origins,
            } => {
                self.origins
                    .insert((membership.member, membership.group), origins);
            }
            StateChangeEvent::DeadlineStored(deadline)
                if matches!(deadline.task, DueTask::ApplyRule(_)) =>
            {
                self.rule_passes.insert(deadline);
            }
            StateChangeEvent::DeadlineRemoved(deadline) => {
                self.rule_passes.remove(&deadline);
            }
            _ => {}
        }
    }

    fn set_membership(&mut self, membership: GroupMembership, exists: bool) {
        self.memberships.insert(membership, exists);
        self.groups
            .insert((membership.member, membership.group), exists);
    }
}

/// Applies `changes` to the `stored` ids: `true` adds an id, and `false` removes it. The result is
/// in ascending order.
fn patched(
    stored: Vec<ObjectId>,
    changes: impl Iterator<Item = (ObjectId, bool)>,
) -> impl Iterator<Item = ObjectId> {
    let mut ids: BTreeMap<_, _> = stored.into_iter().map(|id| (id, true)).collect();
    ids.extend(changes);
    ids.into_iter()
        .filter_map(|(id, exists)| exists.then_some(id))
}

impl<V: StateView> ObjectView for Draft<'_, V> {
    type Error = V::Error;

    fn schema(&self) -> &Schema {
        self.base.schema()
    }

    fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, V::Error> {
        match self.objects.get(id) {
            Some(object) => Ok(object.clone()),
            None => self.base.object(id),
        }
    }

    fn unique_value_owner(&self, key: &UniqueValueKey) -> Result<Option<ObjectId>, V::Error> {
        match self.owners.get(key) {
            Some(&changed) => Ok(changed),
            None => self.base.unique_value_owner(key),
        }
    }

    fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, V::Error> {
        let changes = self
            .groups
            .range((*member, ObjectId::MIN)..=(*member, MAX_ID));
        let groups = patched(
            self.base.groups_of(member)?,
            changes.map(|((_, group), exists)| (*group, *exists)),
        );
        // The deletion of a large group leaves its memberships stored, so filter out the groups
        // that this draft has deleted.
        let is_deleted = |group: &ObjectId| self.objects.get(group).is_some_and(Option::is_none);
        Ok(groups.filter(|group| !is_deleted(group)).collect())
    }

    fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, V::Error> {
        self.members(group, ObjectKind::Group, usize::MAX)
    }

    fn indexed(&self, key: &SearchKey) -> Result<Vec<ObjectId>, V::Error> {
        let mut ids = self.index.get(key).cloned().unwrap_or_default();
        ids.extend(self.base.indexed(key)?);
        let has_key = |object: &DirectoryObject| object.index_keys(self.schema()).contains(key);
        ids.retain(|id| match self.objects.get(id) {
            Some(Some(changed)) => has_key(changed),
            // The draft has deleted the object.
            Some(None) => false,
            // The object is unchanged, so the index of the base is right.
            None => true,
        });
        Ok(ids.into_iter().collect())
    }

    forward! { |draft| draft.base;
        has_sso() -> bool;
        tombstone(id: &ObjectId) -> Option<Tombstone>;
        former_memberships(deleted: &ObjectId) -> Vec<GroupMembership>;
        token(id: &TokenId) -> Option<AccountToken>;
        login_epoch() -> Revision;
        checklist_line(account: &ObjectId, app: &ObjectId) -> Option<Line>;
        last_login(account: &ObjectId) -> Option<Time>;
        level() -> FeatureLevel;
        stored_setting(setting: DirectorySetting) -> Option<u64>;
    }
}

impl<V: StateView> DirectoryHistoryReader for Draft<'_, V> {
    forward! { |draft| draft.base;
        recorded(revision: Revision) -> Option<HistoryRecord>;
        mentions(id: &ObjectId, before: Option<Revision>, limit: usize) -> Vec<Revision>;
    }
}

impl<V: StateView> StateView for Draft<'_, V> {
    fn rules(&self) -> Result<RuleSet, V::Error> {
        self.rules.get_or_read(self)
    }

    fn is_member(&self, membership: &GroupMembership) -> Result<bool, V::Error> {
        match self.memberships.get(membership) {
            Some(&changed) => Ok(changed),
            None => self.base.is_member(membership),
        }
    }

    fn members(
        &self,
        group: &ObjectId,
        kind: ObjectKind,
        limit: usize,
    ) -> Result<Vec<ObjectId>, V::Error> {
        let bound = |member| GroupMembership {
            group: *group,
            kind,
            member,
        };
        let changes = self.memberships.range(bound(ObjectId::MIN)..=bound(MAX_ID));
        // Each change may remove a stored member, so read that many more to still reach `limit`.
        let stored =
            self.base
                .members(group, kind, limit.saturating_add(changes.clone().count()))?;
        let changes = changes.map(|(membership, exists)| (membership.member, *exists));
        Ok(patched(stored, changes).take(limit).collect())
    }

    fn membership_end(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Option<Time>, V::Error> {
        match self.ends.get(&(*member, *group)) {
            Some(&changed) => Ok(changed),
            None => self.base.membership_end(group, member),
        }
    }

    fn stored_origins(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Vec<crate::Origin>, V::Error> {
        let changed = self.origins.get(&(*member, *group)).cloned();
        changed.map_or_else(|| self.base.stored_origins(group, member), Ok)
    }

    /// Hides the deadlines of the base, so that `RunDueTask` only applies the draft's own rules.
    fn deadlines(&self, limit: usize) -> Result<Vec<Deadline>, V::Error> {
        Ok(self.rule_passes.iter().take(limit).copied().collect())
    }

    fn account_ids(&self) -> Result<Vec<ObjectId>, V::Error> {
        let mut ids = self.base.account_ids()?;
        ids.retain(|id| !self.objects.contains_key(id));
        for object in self.objects.values().flatten() {
            if object.kind.is_account() {
                ids.push(object.id);
            }
        }
        ids.sort();
        Ok(ids)
    }

    fn objects_after(&self, id: &ObjectId, limit: usize) -> Result<Vec<DirectoryObject>, V::Error> {
        let changes = self.objects.range((Bound::Excluded(id), Bound::Unbounded));
        // Each change may delete a stored object, so read that many more to still reach `limit`.
        let stored = self
            .base
            .objects_after(id, limit.saturating_add(changes.clone().count()))?;
        let mut objects: BTreeMap<_, _> = stored
            .into_iter()
            .map(|object| (object.id, Some(object)))
            .collect();
        objects.extend(changes.map(|(id, object)| (*id, object.clone())));
        Ok(objects.into_values().flatten().take(limit).collect())
    }

    forward! { |draft| draft.base;
        suspended_groups() -> Vec<ObjectId>;
        first_deferred_redaction() -> Option<(ObjectId, Revision)>;
        stored_change(revision: Revision) -> Option<ChangeRecord>;
        staged_changes() -> Vec<StagedChange>;
        staged_member(change: StagedChangeId, kind: ObjectKind, member: &ObjectId) -> Option<GroupMemberChange>;
        staged_members(change: StagedChangeId, limit: usize) -> Vec<GroupMemberChange>;
        membership_requests(id: &ObjectId) -> Vec<delegation::Request>;
        provisioning_target(id: &TargetId) -> Option<ProvisioningTarget>;
        copies_of(target_revision: Revision, object: &ObjectId) -> BTreeMap<Item, RemoteCopy>;
        first_copies(target_revision: Revision, limit: usize) -> Vec<Item>;
        checklist(account: &ObjectId) -> Option<Checklist>;
        verifier(id: &ObjectId) -> Option<StoredHash>;
        tokens_of(account: &ObjectId) -> Vec<AccountToken>;
        tokens_at(account: &ObjectId, app: Option<&ObjectId>) -> Vec<AccountToken>;
        tokens_after(id: &TokenId, limit: usize) -> Vec<AccountToken>;
        sweep_cursor() -> Option<SweepCursor>;
        invitation(account: &ObjectId) -> Option<AccountInvitation>;
        has_unique_prefix(prefix: &UniqueValueKey) -> bool;
        next_number() -> u64;
        reserved_until(reserved: &UsernameReservation) -> Option<Time>;
        reserved_of(owner: &ObjectId) -> Vec<(UniqueValueKey, Time)>;
        next_expirations(limit: usize) -> Vec<Expiry>;
        revoked_until(holder: &HolderName) -> Option<Time>;
        sso_configuration() -> Option<SsoConfiguration>;
        certificates() -> crate::Certificates;
        notifications() -> crate::notifications::State;
        source(name: &str) -> Option<crate::SyncSource>;
        sources() -> Vec<crate::SyncSource>;
        backchannel_logout(session: &TokenId, app: &ObjectId) -> Option<BackchannelLogout>;
        assertion(id: &TokenId) -> Option<Assertion>;
        assertions_after(id: &TokenId, limit: usize) -> Vec<Assertion>;
        outcome(request: &RequestId) -> Option<CommandOutcome>;
        oldest_outcomes(limit: usize) -> Vec<RequestId>;
        outcome_count() -> u64;
        key_count(queue: crate::KeyQueue) -> u64;
        oldest_key(queue: crate::KeyQueue) -> Option<crate::QueuedKey>;
        oldest_timed_outcomes(limit: usize) -> Vec<RequestId>;
        timed_requests_floor() -> Time;
        changes_bytes() -> u64;
        oldest_changes(limit: usize) -> Vec<HistoryRecordSummary>;
        clock() -> Time;
    }
}

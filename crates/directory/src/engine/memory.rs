//! In-memory implementation of the directory state. Tests compare the stored state with it.

mod timed;
mod whole;

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    fmt::Debug,
};

use crate::{
    accounts::account_invitation::AccountInvitation,
    apps::{
        assertion::Assertion,
        grant::SweepCursor,
        sso::{BackchannelLogout, SsoConfiguration},
    },
    authentication::{
        revocation::HolderName,
        token::{AccountToken, TokenId},
    },
    engine::{
        command::Command,
        deadline::Deadline,
        decide::decide,
        event::{CommandOutcome, CommandReply, StateChangeEvent},
        level::FeatureLevel,
        view::{HistoryRecordSummary, ObjectView, StateView},
    },
    groups::{
        delegation::{Notice, Request, RequestKey, RequestState},
        members::GroupMembership,
        staged::{StagedChange, StagedChangeId, StagedChangePhase},
    },
    history::{
        change_record::{ChangeRecord, GroupMemberChange},
        deleted::{ExpiringItem, Expiry, Tombstone, UsernameReservation},
        keys::{KeyQueue, QueuedKey},
        recorded::HistoryRecord,
        versions::DirectoryHistoryReader,
    },
    model::{
        Revision, StoredHash, Time,
        id::{ObjectId, RequestEpoch, RequestId},
        object::{DirectoryObject, ObjectKind, SearchKey, UniqueValueKey},
        schema::Schema,
    },
    provisioning::{Checklist, Item, Line, ProvisioningTarget, RemoteCopy, TargetId},
    site::settings::DirectorySetting,
};

/// The complete state of a directory, in maps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryState {
    schema: Schema,
    objects: BTreeMap<ObjectId, DirectoryObject>,
    /// The owner of each unique value, such as a username.
    unique: BTreeMap<UniqueValueKey, ObjectId>,
    /// Password hashes.
    verifiers: BTreeMap<ObjectId, StoredHash>,
    tokens: BTreeMap<TokenId, AccountToken>,
    last_logins: BTreeMap<ObjectId, Time>,
    checklists: BTreeMap<ObjectId, Checklist>,
    membership_requests: BTreeMap<RequestKey, Request>,
    group_notices: BTreeSet<Notice>,
    memberships: BTreeSet<GroupMembership>,
    /// Deleted large groups whose memberships are still stored, but have no effect.
    suspended: BTreeSet<ObjectId>,
    /// Expiry times of memberships, by group and member.
    ends: BTreeMap<(ObjectId, ObjectId), Time>,
    /// The reasons why memberships exist, by group and member.
    origins: BTreeMap<(ObjectId, ObjectId), Vec<crate::Origin>>,
    deadlines: BTreeSet<Deadline>,
    targets: BTreeMap<TargetId, ProvisioningTarget>,
    /// The known state of items at SCIM targets. A target is identified by the revision that added
    /// it.
    copies: BTreeMap<(Revision, Item), RemoteCopy>,
    /// Membership changes that are too large for one command.
    staged_changes: BTreeMap<StagedChangeId, StagedChange>,
    staged_members: BTreeMap<(StagedChangeId, ObjectKind, ObjectId), GroupMemberChange>,
    /// Purged objects whose history is still being redacted, each with the next revision to redact.
    deferred_redactions: BTreeMap<ObjectId, Revision>,
    tombstones: BTreeMap<ObjectId, Tombstone>,
    /// The memberships that ended with a deletion, each after the id of the deleted object.
    former_memberships: BTreeSet<(ObjectId, GroupMembership)>,
    reserved: BTreeMap<UsernameReservation, Time>,
    expiries: BTreeSet<Expiry>,
    outcomes: BTreeMap<RequestId, CommandOutcome>,
    queued_keys: BTreeMap<(KeyQueue, Revision), RequestId>,
    /// Only rises. Request ids that carry a time are checked against it, because the outcomes of
    /// older ones may have been removed.
    timed_requests_floor: Time,
    /// The history.
    changes: BTreeMap<Revision, HistoryRecord>,
    /// Changes that belong to an object's history although they gave it no new version.
    mentions: BTreeSet<(ObjectId, Revision)>,
    changes_bytes: u64,
    /// Highest revision whose record was removed from the history.
    changes_floor: Revision,
    /// The counter from which POSIX numbers are assigned.
    next_number: u64,
    settings: BTreeMap<DirectorySetting, u64>,
    /// For each holder of revoked certificates, the issue time up to which they are revoked.
    revoked: BTreeMap<HolderName, Time>,
    sso: Option<SsoConfiguration>,
    certificates: crate::Certificates,
    notifications: crate::notifications::State,
    sources: BTreeMap<String, crate::SyncSource>,
    invitations: BTreeMap<ObjectId, AccountInvitation>,
    login_epoch: Revision,
    sweep_cursor: Option<SweepCursor>,
    backchannel_logouts: BTreeMap<(TokenId, ObjectId), BackchannelLogout>,
    assertions: BTreeMap<TokenId, Assertion>,
    level: FeatureLevel,
    clock: Time,
}

impl MemoryState {
    /// Creates an empty directory with the highest feature level.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty directory with the given feature level.
    pub fn at_level(level: FeatureLevel) -> Self {
        Self {
            level,
            ..Self::default()
        }
    }

    /// The day of each account's last login.
    pub fn last_logins(&self) -> &BTreeMap<ObjectId, Time> {
        &self.last_logins
    }

    /// Executes a command, applies its events to the state and returns the answer for the client.
    pub fn execute(&mut self, revision: Revision, command: &Command) -> CommandReply {
        let Ok(decision) = decide(self, revision, command);
        for event in &decision.events {
            self.apply(event);
        }
        decision.reply()
    }

    /// Applies an event to the in-memory state.
    ///
    /// # Panics
    /// If the event does not match the state, because it was computed from another state.
    pub fn apply(&mut self, event: &StateChangeEvent) {
        match event {
            StateChangeEvent::ObjectStored(object) => {
                self.objects.insert(object.id, object.clone());
            }
            StateChangeEvent::ObjectRemoved { id } => remove_existing(&mut self.objects, id),
            StateChangeEvent::UniqueValueAssigned { key, holder } => {
                insert_new(&mut self.unique, key.clone(), *holder);
            }
            StateChangeEvent::UniqueValueFreed { key } => remove_existing(&mut self.unique, key),
            StateChangeEvent::VerifierStored { id, verifier } => {
                self.verifiers.insert(*id, verifier.clone());
            }
            StateChangeEvent::VerifierRemoved { id } => remove_existing(&mut self.verifiers, id),
            StateChangeEvent::TokenStored(token) => {
                self.tokens.insert(token.id, (**token).clone());
            }
            StateChangeEvent::TokenRemoved { id } => remove_existing(&mut self.tokens, id),
            StateChangeEvent::LastLoginStored { account, day } => {
                self.last_logins.insert(*account, *day);
            }
            StateChangeEvent::LastLoginRemoved { account } => {
                remove_existing(&mut self.last_logins, account)
            }
            StateChangeEvent::MemberAdded(membership) => {
                let is_new = self.memberships.insert(*membership);
                assert!(is_new, "{membership:?} is there already");
            }
            StateChangeEvent::MemberRemoved(membership) => {
                let existed = self.memberships.remove(membership);
                assert!(existed, "no {membership:?} to remove");
            }
            StateChangeEvent::MembershipEndSet { membership, end } => {
                self.set_end(*membership, *end)
            }
            StateChangeEvent::OriginsSet {
                membership,
                origins,
            } => {
                let key = (membership.group, membership.member);
                let origins = (!origins.is_empty()).then(|| origins.clone());
                set_or_remove(&mut self.origins, key, origins);
            }
            StateChangeEvent::DeadlineStored(deadline) => drop(self.deadlines.insert(*deadline)),
            StateChangeEvent::DeadlineRemoved(deadline) => drop(self.deadlines.remove(deadline)),
            StateChangeEvent::TargetStored(target) => {
                drop(self.targets.insert(target.id, (**target).clone()))
            }
            StateChangeEvent::TargetRemoved(id) => drop(self.targets.remove(id)),
            StateChangeEvent::CopySet {
                target_revision,
                item,
                copy,
            } => set_or_remove(&mut self.copies, (*target_revision, *item), copy.clone()),
            StateChangeEvent::MembershipRequestStored(request) => {
                insert_new(&mut self.membership_requests, request.key, request.clone());
            }
            StateChangeEvent::MembershipRequestRemoved(key) => {
                drop(self.membership_requests.remove(key))
            }
            StateChangeEvent::GroupNoticeStored(notice) => {
                self.group_notices.insert(*notice);
            }
            StateChangeEvent::GroupNoticeRemoved(notice) => {
                self.group_notices.remove(notice);
            }
            StateChangeEvent::ChecklistSet { account, checklist } => {
                set_or_remove(&mut self.checklists, *account, checklist.clone())
            }
            StateChangeEvent::TombstoneStored(tombstone) => {
                let id = tombstone.object.id;
                insert_new(&mut self.tombstones, id, (**tombstone).clone());
                self.add_expiry(tombstone.until, ExpiringItem::Tombstone(id));
            }
            StateChangeEvent::TombstoneRemoved { id } => {
                let tombstone = self.tombstones.remove(id).expect("a tombstone to remove");
                self.remove_expiry(tombstone.until, ExpiringItem::Tombstone(*id));
            }
            StateChangeEvent::FormerMembershipStored {
                deleted_id,
                membership,
            } => {
                let is_new = self.former_memberships.insert((*deleted_id, *membership));
                assert!(is_new, "{membership:?} ended before");
            }
            StateChangeEvent::FormerMembershipRemoved {
                deleted_id,
                membership,
            } => {
                let existed = self.former_memberships.remove(&(*deleted_id, *membership));
                assert!(existed, "no {membership:?} that ended with {deleted_id}");
            }
            StateChangeEvent::MembershipsSuspended { group } => {
                let is_new = self.suspended.insert(*group);
                assert!(is_new, "{group} is suspended already");
            }
            StateChangeEvent::SuspensionEnded { group } => {
                assert!(self.suspended.remove(group), "{group} is not suspended");
            }
            StateChangeEvent::StagedChangeStored(change) => {
                self.staged_changes.insert(change.id, change.clone());
            }
            StateChangeEvent::StagedChangeRemoved { change } => {
                remove_existing(&mut self.staged_changes, change)
            }
            StateChangeEvent::StagedMemberStored { change, member } => {
                self.staged_members
                    .insert((*change, member.kind, member.member), *member);
            }
            StateChangeEvent::StagedMemberRemoved { change, member } => {
                let before = self
                    .staged_members
                    .remove(&(*change, member.kind, member.member));
                assert_eq!(before, Some(*member), "a staged member to remove");
            }
            StateChangeEvent::RedactionDeferred { object, next } => {
                self.deferred_redactions.insert(*object, *next);
            }
            StateChangeEvent::RedactionEnded { object } => {
                remove_existing(&mut self.deferred_redactions, object)
            }
            StateChangeEvent::NameReserved { reservation, until } => {
                insert_new(&mut self.reserved, reservation.clone(), *until);
                self.add_expiry(*until, ExpiringItem::Reservation(reservation.clone()));
            }
            StateChangeEvent::ReservationEnded { reservation } => {
                let until = self.reserved.remove(reservation);
                let time = until.expect("a reservation to end");
                self.remove_expiry(time, ExpiringItem::Reservation(reservation.clone()));
            }
            StateChangeEvent::AttributeDefined(row) => self.schema = self.schema.with(row.clone()),
            StateChangeEvent::ChangeRecorded { revision, record } => {
                self.record_change(*revision, record)
            }
            StateChangeEvent::ChangeRedacted {
                revision,
                keeps_permissions,
            } => {
                let recorded = self.changes.get_mut(revision);
                let recorded = recorded.expect("a change to redact");
                self.changes_bytes -= recorded.bytes();
                let record = recorded.object().expect("it is of an object");
                *recorded = HistoryRecord::Object(record.redacted(*keeps_permissions));
                self.changes_bytes += recorded.bytes();
            }
            StateChangeEvent::ChangeForgotten { revision } => self.forget_change(*revision),
            StateChangeEvent::NumberCounterAdvanced { next } => {
                assert!(*next > self.next_number, "numbers are only counted up");
                self.next_number = *next;
            }
            StateChangeEvent::SettingChanged(change) => {
                set_or_remove(&mut self.settings, change.setting(), change.value());
            }
            StateChangeEvent::Revoked(revocation) => {
                let until = revocation.issued_until;
                let before = self.revoked.insert(revocation.holder.clone(), until);
                assert!(before < Some(until), "more are revoked, never less");
            }
            StateChangeEvent::InvitationStored(invitation) => {
                self.invitations
                    .insert(invitation.account, (**invitation).clone());
            }
            StateChangeEvent::InvitationRemoved { account } => {
                remove_existing(&mut self.invitations, account)
            }
            StateChangeEvent::SsoConfigured(sso) => self.sso = Some((**sso).clone()),
            StateChangeEvent::CertificatesStored(all) => self.certificates = (**all).clone(),
            StateChangeEvent::NotificationsStored(state) => self.notifications = (**state).clone(),
            StateChangeEvent::SourceSet { name, source } => {
                set_or_remove(&mut self.sources, name.clone(), source.as_deref().cloned())
            }
            StateChangeEvent::LoginEpochBegun(epoch) => self.login_epoch = *epoch,
            StateChangeEvent::SweepCursorStored(cursor) => self.sweep_cursor = Some(*cursor),
            StateChangeEvent::AssertionStored(assertion) => {
                self.assertions.insert(assertion.id, *assertion);
            }
            StateChangeEvent::AssertionRemoved { id } => remove_existing(&mut self.assertions, id),
            StateChangeEvent::BackchannelLogoutStored(notice) => {
                let key = (notice.session, notice.app);
                self.backchannel_logouts.insert(key, notice.clone());
            }
            StateChangeEvent::BackchannelLogoutRemoved { session, app } => {
                remove_existing(&mut self.backchannel_logouts, &(*session, *app))
            }
            StateChangeEvent::LevelRaised { to } => {
                assert!(*to > self.level, "the level only rises");
                self.level = *to;
            }
            StateChangeEvent::OutcomeRecorded { request, outcome } => {
                insert_new(&mut self.outcomes, *request, outcome.clone());
            }
            StateChangeEvent::OutcomeForgotten { request } => {
                remove_existing(&mut self.outcomes, request)
            }
            StateChangeEvent::KeyQueued(key) => {
                insert_new(
                    &mut self.queued_keys,
                    (key.queue, key.revision),
                    key.request,
                );
            }
            StateChangeEvent::KeyDequeued(key) => {
                remove_existing(&mut self.queued_keys, &(key.queue, key.revision));
            }
            StateChangeEvent::TimedRequestsFloorRaised { floor } => {
                assert!(*floor > self.timed_requests_floor, "the floor only rises");
                self.timed_requests_floor = *floor;
            }
            StateChangeEvent::ClockSet { now } => self.clock = *now,
        }
    }

    fn add_expiry(&mut self, time: Time, item: ExpiringItem) {
        self.expiries.insert(Expiry { time, item });
    }

    fn remove_expiry(&mut self, time: Time, item: ExpiringItem) {
        let expiry = Expiry { time, item };
        assert!(self.expiries.remove(&expiry), "it would have ended");
    }

    fn record_change(&mut self, revision: Revision, record: &HistoryRecord) {
        let last = self.changes.last_key_value();
        assert!(last.is_none_or(|(last, _)| *last < revision), "in order");
        self.changes_bytes += record.bytes();
        let mentions = record.mentions().map(|id| (id, revision));
        self.mentions.extend(mentions);
        self.changes.insert(revision, record.clone());
    }

    fn forget_change(&mut self, revision: Revision) {
        let oldest = self.changes.pop_first();
        let (oldest, record) = oldest.expect("a change to forget");
        assert_eq!(oldest, revision, "the oldest change is forgotten first");
        self.changes_bytes -= record.bytes();
        self.changes_floor = revision;
        for id in record.mentions() {
            self.mentions.remove(&(id, revision));
        }
    }

    /// All stored history records, by revision.
    pub fn changes(&self) -> &BTreeMap<Revision, HistoryRecord> {
        &self.changes
    }

    /// Changes that belong to an object's history although they gave it no new version, as pairs of
    /// object id and revision.
    pub fn all_mentions(&self) -> &BTreeSet<(ObjectId, Revision)> {
        &self.mentions
    }

    /// Highest revision whose record was removed from the history; 0 if none was removed.
    pub fn changes_floor(&self) -> Revision {
        self.changes_floor
    }

    /// All invitations, by account.
    pub fn invitations(&self) -> &BTreeMap<ObjectId, AccountInvitation> {
        &self.invitations
    }

    /// For each holder of revoked certificates, the issue time up to which they are revoked.
    pub fn revoked(&self) -> &BTreeMap<HolderName, Time> {
        &self.revoked
    }

    /// All stored client assertions, in the order of their ids.
    pub fn assertions(&self) -> impl Iterator<Item = &Assertion> {
        self.assertions.values()
    }

    /// All stored back-channel logouts, which tell apps that a user's session has ended.
    pub fn backchannel_logouts(&self) -> impl Iterator<Item = &BackchannelLogout> {
        self.backchannel_logouts.values()
    }

    /// All existing accounts and groups, by id.
    pub fn objects(&self) -> &BTreeMap<ObjectId, DirectoryObject> {
        &self.objects
    }

    /// The owner of each unique value, such as a username.
    pub fn unique(&self) -> &BTreeMap<UniqueValueKey, ObjectId> {
        &self.unique
    }

    /// The password hash of each account that has a password.
    pub fn verifiers(&self) -> &BTreeMap<ObjectId, StoredHash> {
        &self.verifiers
    }

    /// All tokens of all accounts, by token id.
    pub fn tokens(&self) -> &BTreeMap<TokenId, AccountToken> {
        &self.tokens
    }

    /// The group memberships as readers see them: without suspended ones, and with the additions
    /// and removals of committed staged changes.
    pub fn current_memberships(&self) -> BTreeSet<GroupMembership> {
        self.current_memberships_where(|_| true)
    }

    fn current_memberships_where(
        &self,
        is_selected: impl Fn(&GroupMembership) -> bool,
    ) -> BTreeSet<GroupMembership> {
        let stored = self.memberships.iter().copied().filter(&is_selected);
        let mut current: BTreeSet<_> = stored
            .filter(|membership| !self.suspended.contains(&membership.group))
            .collect();
        for (&(change, kind, member), staged) in &self.staged_members {
            let StagedChange { group, phase, .. } = self.staged_changes[&change];
            let membership = GroupMembership {
                group,
                kind,
                member,
            };
            if phase == StagedChangePhase::Committed && is_selected(&membership) {
                if staged.added {
                    current.insert(membership)
                } else {
                    current.remove(&membership)
                };
            }
        }
        current
    }

    /// Number of members in all staged changes.
    pub fn staged_member_count(&self) -> usize {
        self.staged_members.len()
    }

    /// All stored group memberships, including suspended ones.
    pub fn memberships(&self) -> &BTreeSet<GroupMembership> {
        &self.memberships
    }

    /// The purged objects whose redaction is deferred, each with the revision at which it
    /// continues.
    pub fn deferred_redactions(&self) -> &BTreeMap<ObjectId, Revision> {
        &self.deferred_redactions
    }

    /// The tombstones of deleted objects that can be restored.
    pub fn tombstones(&self) -> &BTreeMap<ObjectId, Tombstone> {
        &self.tombstones
    }

    /// Group memberships that ended with the deletion of an object, each with the id of that
    /// object.
    pub fn all_former_memberships(&self) -> &BTreeSet<(ObjectId, GroupMembership)> {
        &self.former_memberships
    }

    /// Reserved former usernames, each with the time at which its reservation ends.
    pub fn reserved(&self) -> &BTreeMap<UsernameReservation, Time> {
        &self.reserved
    }

    /// Tombstones and username reservations, in the order in which they expire.
    pub fn expiries(&self) -> &BTreeSet<Expiry> {
        &self.expiries
    }

    /// Stored outcomes of requests, by request id.
    pub fn outcomes(&self) -> &BTreeMap<RequestId, CommandOutcome> {
        &self.outcomes
    }

    /// The idempotency keys of a queue, the oldest first.
    pub fn queued_keys(&self, queue: KeyQueue) -> impl Iterator<Item = QueuedKey> {
        let all = (queue, Revision(0))..=(queue, Revision(u64::MAX));
        let keys = self.queued_keys.range(all);
        keys.map(|(&(queue, revision), &request)| QueuedKey {
            queue,
            revision,
            request,
        })
    }
}

/// Inserts an entry, and panics if its key exists.
#[track_caller]
fn insert_new<K: Ord + Debug, T>(map: &mut BTreeMap<K, T>, key: K, value: T) {
    assert!(!map.contains_key(&key), "{key:?} is stored already");
    map.insert(key, value);
}

/// Removes an entry, and panics if it is missing.
#[track_caller]
fn remove_existing<K: Ord + Debug, T>(map: &mut BTreeMap<K, T>, key: &K) {
    assert!(map.remove(key).is_some(), "no {key:?} to remove");
}

fn set_or_remove<K: Ord, T>(map: &mut BTreeMap<K, T>, key: K, value: Option<T>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}

impl ObjectView for MemoryState {
    type Error = Infallible;

    fn schema(&self) -> &Schema {
        &self.schema
    }

    fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, Infallible> {
        Ok(self.objects.get(id).cloned())
    }

    fn unique_value_owner(&self, key: &UniqueValueKey) -> Result<Option<ObjectId>, Infallible> {
        Ok(self.unique.get(key).copied())
    }

    fn groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Infallible> {
        let memberships = self.current_memberships_where(|membership| membership.member == *member);
        Ok(memberships
            .iter()
            .map(|membership| membership.group)
            .collect())
    }

    fn tombstone(&self, id: &ObjectId) -> Result<Option<Tombstone>, Infallible> {
        Ok(self.tombstones.get(id).cloned())
    }

    fn former_memberships(&self, id: &ObjectId) -> Result<Vec<GroupMembership>, Infallible> {
        let matching = self
            .former_memberships
            .iter()
            .filter(|(deleted, _)| deleted == id);
        Ok(matching.map(|(_, membership)| *membership).collect())
    }

    fn nested_groups(&self, group: &ObjectId) -> Result<Vec<ObjectId>, Infallible> {
        self.members(group, ObjectKind::Group, usize::MAX)
    }

    fn indexed(&self, key: &SearchKey) -> Result<Vec<ObjectId>, Infallible> {
        let has_key = |object: &&DirectoryObject| object.index_keys(&self.schema).contains(key);
        let objects = self.objects.values().filter(has_key);
        Ok(objects.map(|object| object.id).collect())
    }

    fn stored_setting(&self, setting: DirectorySetting) -> Result<Option<u64>, Infallible> {
        Ok(self.settings.get(&setting).copied())
    }

    fn has_sso(&self) -> Result<bool, Infallible> {
        Ok(self.sso_configuration()?.is_some())
    }

    fn level(&self) -> Result<FeatureLevel, Infallible> {
        Ok(self.level)
    }

    fn checklist_line(
        &self,
        account: &ObjectId,
        app: &ObjectId,
    ) -> Result<Option<Line>, Infallible> {
        let checklist = self.checklists.get(account);
        Ok(checklist.and_then(|list| list.line(app)).cloned())
    }

    fn login_epoch(&self) -> Result<Revision, Infallible> {
        Ok(self.login_epoch)
    }

    fn last_login(&self, account: &ObjectId) -> Result<Option<Time>, Infallible> {
        Ok(self.last_logins.get(account).copied())
    }

    fn token(&self, id: &TokenId) -> Result<Option<AccountToken>, Infallible> {
        Ok(self.tokens.get(id).cloned())
    }
}

impl DirectoryHistoryReader for MemoryState {
    fn recorded(&self, revision: Revision) -> Result<Option<HistoryRecord>, Infallible> {
        let stored = self.changes.get(&revision);
        // The records of a purged object are redacted over several commands. Readers already get
        // them redacted, with `keeps_permissions`.
        if let Some(HistoryRecord::Object(record)) = stored
            && self.deferred_redactions.contains_key(&record.id)
        {
            return Ok(Some(HistoryRecord::Object(record.redacted(true))));
        }
        Ok(stored.cloned())
    }

    fn mentions(
        &self,
        id: &ObjectId,
        before: Option<Revision>,
        limit: usize,
    ) -> Result<Vec<Revision>, Infallible> {
        let before = before.unwrap_or(Revision(u64::MAX));
        let range = self.mentions.range((*id, Revision(0))..(*id, before));
        let revisions = range.rev().map(|(_, revision)| *revision);
        Ok(revisions.take(limit).collect())
    }
}

impl StateView for MemoryState {
    fn suspended_groups(&self) -> Result<Vec<ObjectId>, Infallible> {
        Ok(self.suspended.iter().copied().collect())
    }

    fn first_deferred_redaction(&self) -> Result<Option<(ObjectId, Revision)>, Infallible> {
        let first = self.deferred_redactions.first_key_value();
        Ok(first.map(|(object, next)| (*object, *next)))
    }

    fn stored_change(&self, revision: Revision) -> Result<Option<ChangeRecord>, Infallible> {
        let stored = self.changes.get(&revision);
        Ok(stored.and_then(HistoryRecord::object).cloned())
    }

    fn staged_changes(&self) -> Result<Vec<StagedChange>, Infallible> {
        Ok(self.staged_changes.values().cloned().collect())
    }

    fn staged_member(
        &self,
        change: StagedChangeId,
        kind: ObjectKind,
        member: &ObjectId,
    ) -> Result<Option<GroupMemberChange>, Infallible> {
        Ok(self.staged_members.get(&(change, kind, *member)).copied())
    }

    fn staged_members(
        &self,
        change: StagedChangeId,
        limit: usize,
    ) -> Result<Vec<GroupMemberChange>, Infallible> {
        let matching = self
            .staged_members
            .iter()
            .filter(|((id, _, _), _)| *id == change);
        Ok(matching.map(|(_, member)| *member).take(limit).collect())
    }

    fn is_member(&self, membership: &GroupMembership) -> Result<bool, Infallible> {
        Ok(self.memberships.contains(membership))
    }

    fn members(
        &self,
        group: &ObjectId,
        kind: ObjectKind,
        limit: usize,
    ) -> Result<Vec<ObjectId>, Infallible> {
        let of_kind =
            |membership: &&GroupMembership| membership.group == *group && membership.kind == kind;
        let matching = self.memberships.iter().filter(of_kind);
        let members = matching.map(|membership| membership.member);
        Ok(members.take(limit).collect())
    }

    fn membership_end(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Option<Time>, Infallible> {
        Ok(self.ends.get(&(*group, *member)).copied())
    }

    fn stored_origins(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Vec<crate::Origin>, Infallible> {
        let stored = self.origins.get(&(*group, *member));
        Ok(stored.cloned().unwrap_or_default())
    }

    fn deadlines(&self, limit: usize) -> Result<Vec<Deadline>, Infallible> {
        Ok(self.deadlines.iter().take(limit).copied().collect())
    }

    fn account_ids(&self) -> Result<Vec<ObjectId>, Self::Error> {
        let accounts = self
            .objects
            .values()
            .filter(|object| object.kind.is_account());
        Ok(accounts.map(|account| account.id).collect())
    }

    fn objects_after(
        &self,
        id: &ObjectId,
        limit: usize,
    ) -> Result<Vec<DirectoryObject>, Infallible> {
        let later = self.objects.range(id..).filter(|(other, _)| *other != id);
        Ok(later
            .map(|(_, object)| object.clone())
            .take(limit)
            .collect())
    }

    fn membership_requests(&self, id: &ObjectId) -> Result<Vec<Request>, Infallible> {
        // `id` is an account, which gets all its requests, or a group, which gets the open ones.
        let requests = self.membership_requests.values().filter(|request| {
            request.key.account == *id
                || (request.key.group == *id && request.state == RequestState::Open)
        });
        Ok(requests.cloned().collect())
    }

    fn checklist(&self, account: &ObjectId) -> Result<Option<Checklist>, Infallible> {
        Ok(self.checklists.get(account).cloned())
    }

    fn provisioning_target(&self, id: &TargetId) -> Result<Option<ProvisioningTarget>, Infallible> {
        Ok(self.targets.get(id).cloned())
    }

    fn copies_of(
        &self,
        target_revision: Revision,
        object: &ObjectId,
    ) -> Result<BTreeMap<Item, RemoteCopy>, Infallible> {
        let later = self.copies.range((target_revision, Item::from(*object))..);
        let own = later
            .take_while(|((added, item), _)| *added == target_revision && item.object == *object);
        Ok(own.map(|((_, item), copy)| (*item, copy.clone())).collect())
    }

    fn first_copies(
        &self,
        target_revision: Revision,
        limit: usize,
    ) -> Result<Vec<Item>, Infallible> {
        let matching = self
            .copies
            .keys()
            .filter(|(added, _)| *added == target_revision);
        Ok(matching.map(|(_, item)| *item).take(limit).collect())
    }

    fn verifier(&self, id: &ObjectId) -> Result<Option<StoredHash>, Infallible> {
        Ok(self.verifiers.get(id).cloned())
    }

    fn tokens_of(&self, account: &ObjectId) -> Result<Vec<AccountToken>, Infallible> {
        let matching = self
            .tokens
            .values()
            .filter(|token| token.account == *account);
        Ok(matching.cloned().collect())
    }

    fn tokens_at(
        &self,
        account: &ObjectId,
        app: Option<&ObjectId>,
    ) -> Result<Vec<AccountToken>, Infallible> {
        let mut tokens = self.tokens_of(account)?;
        tokens.retain(|token| token.app() == app);
        Ok(tokens)
    }

    fn tokens_after(&self, id: &TokenId, limit: usize) -> Result<Vec<AccountToken>, Infallible> {
        let later = self.tokens.values().filter(|token| token.id > *id);
        Ok(later.take(limit).cloned().collect())
    }

    fn sweep_cursor(&self) -> Result<Option<SweepCursor>, Infallible> {
        Ok(self.sweep_cursor)
    }

    fn next_number(&self) -> Result<u64, Infallible> {
        Ok(self.next_number)
    }

    fn reserved_until(&self, reserved: &UsernameReservation) -> Result<Option<Time>, Infallible> {
        Ok(self.reserved.get(reserved).copied())
    }

    fn reserved_of(&self, owner: &ObjectId) -> Result<Vec<(UniqueValueKey, Time)>, Infallible> {
        let matching = self
            .reserved
            .iter()
            .filter(|(reserved, _)| reserved.owner == *owner);
        Ok(matching
            .map(|(reserved, until)| (reserved.key.clone(), *until))
            .collect())
    }

    fn next_expirations(&self, limit: usize) -> Result<Vec<Expiry>, Infallible> {
        Ok(self.expiries.iter().take(limit).cloned().collect())
    }

    fn revoked_until(&self, holder: &HolderName) -> Result<Option<Time>, Infallible> {
        Ok(self.revoked.get(holder).copied())
    }

    fn source(&self, name: &str) -> Result<Option<crate::SyncSource>, Infallible> {
        Ok(self.sources.get(name).cloned())
    }

    fn sources(&self) -> Result<Vec<crate::SyncSource>, Infallible> {
        Ok(self.sources.values().cloned().collect())
    }

    fn certificates(&self) -> Result<crate::Certificates, Infallible> {
        Ok(self.certificates.clone())
    }

    fn notifications(&self) -> Result<crate::notifications::State, Infallible> {
        Ok(self.notifications.clone())
    }

    fn sso_configuration(&self) -> Result<Option<SsoConfiguration>, Infallible> {
        Ok(self.sso.clone())
    }

    fn backchannel_logout(
        &self,
        session: &TokenId,
        app: &ObjectId,
    ) -> Result<Option<BackchannelLogout>, Infallible> {
        Ok(self.backchannel_logouts.get(&(*session, *app)).cloned())
    }

    fn assertion(&self, id: &TokenId) -> Result<Option<Assertion>, Infallible> {
        Ok(self.assertions.get(id).copied())
    }

    fn assertions_after(&self, id: &TokenId, limit: usize) -> Result<Vec<Assertion>, Infallible> {
        let later = self
            .assertions
            .range(id..)
            .filter(|(other, _)| *other != id);
        Ok(later.map(|(_, assertion)| *assertion).take(limit).collect())
    }

    fn invitation(&self, account: &ObjectId) -> Result<Option<AccountInvitation>, Infallible> {
        Ok(self.invitations.get(account).cloned())
    }

    fn has_unique_prefix(&self, prefix: &UniqueValueKey) -> Result<bool, Infallible> {
        let next = self.unique.range(prefix..).next();
        Ok(next.is_some_and(|(unique, _)| {
            unique.attribute == prefix.attribute && unique.key.starts_with(&prefix.key)
        }))
    }

    fn outcome(&self, request: &RequestId) -> Result<Option<CommandOutcome>, Infallible> {
        Ok(self.outcomes.get(request).cloned())
    }

    fn oldest_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Infallible> {
        let ids = self.outcomes.keys().filter(|id| !id.is_key());
        Ok(ids.take(limit).copied().collect())
    }

    fn outcome_count(&self) -> Result<u64, Infallible> {
        Ok((self.outcomes.len() - self.queued_keys.len()) as u64)
    }

    fn key_count(&self, queue: KeyQueue) -> Result<u64, Infallible> {
        Ok(self.queued_keys(queue).count() as u64)
    }

    fn oldest_key(&self, queue: KeyQueue) -> Result<Option<QueuedKey>, Infallible> {
        Ok(self.queued_keys(queue).next())
    }

    fn oldest_timed_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Infallible> {
        let timed = |id: &&RequestId| matches!(id.made_at(), RequestEpoch::Time(_));
        let ids = self.outcomes.keys().filter(timed);
        Ok(ids.take(limit).copied().collect())
    }

    fn timed_requests_floor(&self) -> Result<Time, Infallible> {
        Ok(self.timed_requests_floor)
    }

    fn changes_bytes(&self) -> Result<u64, Infallible> {
        Ok(self.changes_bytes)
    }

    fn oldest_changes(&self, limit: usize) -> Result<Vec<HistoryRecordSummary>, Infallible> {
        let oldest = self.changes.iter().take(limit);
        Ok(oldest
            .map(|(revision, record)| HistoryRecordSummary {
                revision: *revision,
                time: record.stamp().time,
                bytes: record.bytes(),
            })
            .collect())
    }

    fn clock(&self) -> Result<Time, Infallible> {
        Ok(self.clock)
    }
}

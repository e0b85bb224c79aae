//! Executes the commands of several log entries and stores their effects, all in one write
//! transaction.
//!
//! For each command, [`decide`] reads the batch as a [`StateView`] and returns events, and `record`
//! stores each event. Values that change often, such as the clock, stay in memory until `finish`.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use quorid_directory::{
    AccountToken, CommandOutcome, CommandReply, Expiry, FeatureLevel, GroupMemberChange,
    GroupMembership, HistoryRecordSummary, HolderName, Impact, LazyRules, ObjectId, ObjectKind,
    RequestId, Revision, RuleSet, Schema, SsoConfiguration, StagedChange, StagedChangeId,
    StateChangeEvent, StateView, StoredHash, Time, TokenId, UniqueValueKey, UsernameReservation,
    decide,
    events::LogUpdate,
    provisioning::{Item, ProvisioningTarget, RemoteCopy, TargetId},
    reject_above_level,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, RaftLogPosition, StateTableReader as _, TableWriteBatch,
};

use super::{
    command::PartlyDecodedLogCommand,
    deadline, keys,
    lookups::uncached_lookups,
    outcome,
    single_values::{
        self, CHANGES_BYTES, CHANGES_FLOOR, CLOCK, LEVEL, NEXT_NUMBER, SERVER_ID_MAX,
        TIMED_REQUESTS_FLOOR,
    },
};
use crate::{
    accounts::{account_invitation, last_login},
    apps::{assertion, sso},
    authentication::{revocation, token, tokens_by_app, verifier},
    events,
    groups::{delegation, member, rule_cache::RuleCache, staged},
    history::{change, expirations, redaction, tombstone},
    model::{counts, object, schema, search_index::SearchIndex, unique},
    provisioning::{
        self, checklist,
        touched::{self, Touched},
    },
};

/// A write transaction for several log entries. Keeps the stored values that commands need in
/// memory.
pub struct StateWriteBatch<'b, 't> {
    batch: &'b mut TableWriteBatch<'t>,
    pub(crate) schema: Schema,
    /// True if this write batch has changed the schema.
    schema_changed: bool,
    /// True if this write batch has revoked certificates.
    has_revoked: bool,
    /// Fingerprint of the cluster secret, if this write batch has configured single sign-on.
    current_secret: Option<[u8; 16]>,
    clock: Time,
    /// The next POSIX number to assign.
    next_number: u64,
    /// True if this write batch has changed the next POSIX number. Few batches do.
    next_number_changed: bool,
    level: FeatureLevel,
    /// True if this write batch has raised the feature level of the directory.
    level_changed: bool,
    /// The duration of read leases; `None` if the setting has never been stored.
    read_lease: Option<Duration>,
    /// Number of groups that this write batch has added, less those that it has removed.
    added_groups: i64,
    outcomes: Outcomes,
    history: HistoryExtent,
    event_log: events::Writer,
    next_expiry: NextExpiry,
    /// The groups' membership rules, read on first use and again after an event outdates them.
    rules: LazyRules,
    /// Keeps `rules` between batches, under the checksum of the state that they belong to.
    rule_cache: RuleCache,
    /// The objects that this write batch has stored or removed, for the search index.
    changed_objects: Vec<ObjectId>,
    /// The revision of the last log entry that this write batch has applied.
    revision: Option<Revision>,
    /// The objects whose deprovisioning status this write batch may have changed.
    touched: Vec<ObjectId>,
}

/// What a write batch knows about the stored outcomes of commands. An outcome is kept so that a
/// retry gets the same answer.
struct Outcomes {
    count: u64,
    /// The oldest request ids that have an outcome, in order, read ahead as a cache.
    oldest: VecDeque<RequestId>,
    /// Number of request ids that the next prefetch reads. The first prefetch is small, because
    /// many batches have one command.
    to_prefetch: usize,
}

impl Outcomes {
    /// Whether the cache has the `limit` oldest request ids, or all of them if there are fewer.
    fn has_cached(&self, limit: usize) -> bool {
        self.oldest.len() >= limit || self.oldest.len() as u64 == self.count
    }

    fn add(&mut self, request: &RequestId) {
        self.count += 1;
        // An id that sorts before the last cached one would leave a gap in the cache.
        if self.oldest.back().is_some_and(|last| request < last) {
            self.oldest.clear();
        }
    }

    fn remove(&mut self, request: &RequestId) {
        self.count -= 1;
        if self.oldest.front() == Some(request) {
            self.oldest.pop_front();
        } else {
            self.oldest.clear();
        }
    }
}

/// Cache of the tombstone or reserved value that expires first.
enum NextExpiry {
    /// Not read yet, or outdated by an event.
    Unknown,
    NothingExpires,
    Known(Expiry),
}

/// The size and the start of the change history, as a write batch has changed them.
struct HistoryExtent {
    bytes: u64,
    /// The revision up to which all records of changes were deleted.
    floor: Revision,
    /// True if the write batch has changed the total size of the history, or the revision up to
    /// which the history was deleted.
    changed: bool,
    /// True if the write batch has deleted the record of a change because the record was too old or
    /// the history too large.
    has_deleted: bool,
    /// The oldest records of changes, read ahead as a cache.
    oldest: VecDeque<HistoryRecordSummary>,
}

/// Maximum number of rows that a write batch prefetches from the oldest outcomes, and from the
/// oldest history records.
const PREFETCH_MAX: usize = 64;
/// Number of cached request ids below which a write batch reads ahead again.
const CACHED_OUTCOMES_MIN: usize = 8;

/// Values that a write batch has changed and that must be copied to the caches of the directory's
/// state.
pub(crate) struct StateCacheUpdates {
    pub(crate) schema: Option<Schema>,
    pub(crate) revoked: Option<BTreeMap<HolderName, Time>>,
    pub(crate) current_secret: Option<[u8; 16]>,
}

impl<'b, 't> StateWriteBatch<'b, 't> {
    pub(crate) fn begin(
        batch: &'b mut TableWriteBatch<'t>,
        schema: Schema,
        rule_cache: RuleCache,
    ) -> Result<Self, Fault> {
        let level = single_values::level(batch)?;
        // From this level, storage may collect new index rows and merge them into their tables
        // later. Readers notice no difference.
        if level >= FeatureLevel::DEFERRED_ROWS {
            batch.allow_deferring();
        }
        Ok(Self {
            schema,
            schema_changed: false,
            has_revoked: false,
            current_secret: None,
            clock: Time(batch.number(CLOCK)?),
            next_number: batch.number(NEXT_NUMBER)?,
            next_number_changed: false,
            level,
            level_changed: false,
            read_lease: single_values::read_lease(batch)?,
            added_groups: 0,
            event_log: events::Writer::default(),
            next_expiry: NextExpiry::Unknown,
            rules: LazyRules::new(rule_cache.get(batch.sum())),
            rule_cache,
            changed_objects: Vec::new(),
            revision: None,
            touched: Vec::new(),
            outcomes: Outcomes {
                count: batch.count(&outcome::TABLE.raw)?,
                oldest: VecDeque::new(),
                to_prefetch: CACHED_OUTCOMES_MIN,
            },
            history: HistoryExtent {
                bytes: batch.number(CHANGES_BYTES)?,
                floor: Revision(batch.number(CHANGES_FLOOR)?),
                changed: false,
                has_deleted: false,
                oldest: VecDeque::new(),
            },
            batch,
        })
    }

    /// The feature level of the directory, after the commands of this batch.
    pub fn level(&self) -> Result<FeatureLevel, Fault> {
        Ok(self.level)
    }

    /// The length of read leases, after the commands of this batch.
    #[must_use]
    pub fn read_lease(&self) -> Duration {
        self.read_lease.unwrap_or_default()
    }

    pub(crate) fn rows(&self) -> &TableWriteBatch<'t> {
        self.batch
    }

    /// Number of insertions and removals of rows so far.
    #[must_use]
    pub fn changed_rows(&self) -> usize {
        self.batch.changed_rows()
    }

    /// Executes an encoded command of the Raft log entry at this position, and stores its effects.
    /// If the request was already executed, returns the outcome of the first execution.
    pub fn command(&mut self, at: RaftLogPosition, command: &[u8]) -> Result<CommandReply, Fault> {
        Ok(self.command_with_impact(at, command)?.0)
    }

    /// Like [`command`](Self::command). Also returns the command's impact: whether it may change
    /// what other servers answer under a read lease. That is always `Impact::Change` if the
    /// directory has never had read leases.
    pub fn command_with_impact(
        &mut self,
        at: RaftLogPosition,
        command: &[u8],
    ) -> Result<(CommandReply, Impact), Fault> {
        // The size of the applied commands determines when the next checkpoint is due.
        self.batch.command_bytes(command.len() as u64);
        self.prefetch()?;
        let command = PartlyDecodedLogCommand::read(command)?;
        let revision = Revision(at.index);
        let mut impact = Impact::Change;
        // A command that needs a higher feature level may have fields that this server does not
        // know. So only its level and time are read, and it is rejected.
        let mut decoded = None;
        let decision = if command.level() > self.level {
            reject_above_level(&*self, revision, command.time(), command.level())?
        } else {
            let command = decoded.insert(command.decode()?);
            let decision = decide(&*self, revision, command)?;
            if self.read_lease.is_some() {
                impact = Impact::classify(&*self, command, &decision)?;
            }
            decision
        };
        for event in &decision.events {
            self.record(event)?;
        }
        if let Some(command) = decoded
            && self.level >= FeatureLevel::EVENTS
        {
            let update = LogUpdate::derive(command, &decision, self.clock);
            self.event_log
                .apply(self.batch, revision, self.clock, update)?;
        }
        self.applied(at);
        Ok((decision.reply(), impact))
    }

    /// Stores the outcome of a command a second time, under a request id that no client used.
    /// Simulations use this planted bug to test their checks.
    pub fn plant_outcome(&mut self, command: &[u8]) -> Result<(), Fault> {
        let request = PartlyDecodedLogCommand::read(command)?.decode()?.request;
        let other = uuid::Uuid::from_u128(request.uuid().as_u128() ^ 1);
        let other = RequestId::from_uuid(other).or_fault("planting a bug")?;
        match outcome::TABLE.get(self.batch, &request)? {
            Some(outcome) => outcome::TABLE.put(self.batch, &other, &outcome),
            None => Ok(()),
        }
    }

    /// Stores an encoded cluster membership, whose highest server id is `server_id_max`. The first
    /// membership of a directory also sets its feature level to `level`.
    pub fn membership(
        &mut self,
        at: RaftLogPosition,
        membership: &[u8],
        server_id_max: u64,
        level: FeatureLevel,
    ) -> Result<(), Fault> {
        self.batch.membership(membership)?;
        // Only the first membership sets the level. The stored level is 0 until `finish` stores it,
        // so an earlier membership in this batch shows only in `level_changed`.
        if self.batch.number(LEVEL)? == 0 && !self.level_changed {
            self.level = level;
            self.level_changed = true;
        }
        let max = self.batch.number(SERVER_ID_MAX)?.max(server_id_max);
        self.batch.set_number(SERVER_ID_MAX, max)?;
        self.applied(at);
        Ok(())
    }

    /// Records that the revisions between `after` and `before` are skipped, because the directory
    /// was restored from a copy. A client that followed the changes of the earlier directory may
    /// have received other changes with these revisions.
    pub fn skip_revisions(&mut self, after: Revision, before: Revision) -> Result<(), Fault> {
        single_values::add_skipped_revisions(self.batch, after, before)
    }

    /// Records a restore from a backup. Whether it is a drill takes effect when the state is next
    /// opened.
    pub fn add_restore(&mut self, restore: quorid_directory::Restore) -> Result<(), Fault> {
        single_values::add_restore(self.batch, restore)
    }

    /// Records that the change history of all objects begins after this revision, and that earlier
    /// changes are not stored.
    pub fn begin_history(&mut self, after: Revision) {
        self.history.floor = after;
        self.history.changed = true;
    }

    /// Records that the write batch has the effects of all log entries up to this position.
    pub fn applied(&mut self, at: RaftLogPosition) {
        self.revision = Some(Revision(at.index));
        self.batch.record_applied(at);
    }

    /// Stores the effect of one event, such as a created object. [`command`](Self::command) calls
    /// this for all events of a command.
    pub fn record(&mut self, event: &StateChangeEvent) -> Result<(), Fault> {
        // `follow` drops the cached rules if the event makes them outdated.
        self.rules.follow(event);
        self.touched.extend(touched::subject(event));
        match event {
            StateChangeEvent::ObjectStored(object) => {
                self.changed_objects.push(object.id);
                let is_new = object::put(self.batch, &self.schema, object)?;
                if is_new && object.kind == ObjectKind::Group {
                    self.added_groups += 1;
                }
                Ok(())
            }
            StateChangeEvent::ObjectRemoved { id } => {
                self.changed_objects.push(*id);
                let removed = object::remove(self.batch, &self.schema, id)?;
                if removed.is_some_and(|object| object.kind == ObjectKind::Group) {
                    self.added_groups -= 1;
                }
                Ok(())
            }
            StateChangeEvent::UniqueValueAssigned { key, holder } => {
                unique::TABLE.put(self.batch, key, holder)
            }
            StateChangeEvent::UniqueValueFreed { key } => unique::TABLE.remove(self.batch, key),
            StateChangeEvent::VerifierStored { id, verifier } => {
                verifier::TABLE.put(self.batch, id, verifier)
            }
            StateChangeEvent::VerifierRemoved { id } => verifier::TABLE.remove(self.batch, id),
            StateChangeEvent::InvitationStored(invitation) => {
                account_invitation::put(self.batch, invitation)
            }
            StateChangeEvent::InvitationRemoved { account } => {
                account_invitation::remove(self.batch, account)
            }
            StateChangeEvent::TokenStored(token) => {
                token::put(self.batch, token)?;
                if self.level >= FeatureLevel::BOUNDED_WORK {
                    tokens_by_app::put(self.batch, token)?;
                }
                Ok(())
            }
            StateChangeEvent::SweepCursorStored(cursor) => {
                single_values::put_sweep_cursor(self.batch, cursor)
            }
            StateChangeEvent::TokenRemoved { id } => token::remove(self.batch, id),
            StateChangeEvent::LastLoginStored { account, day } => {
                last_login::TABLE.put(self.batch, account, day)
            }
            StateChangeEvent::LastLoginRemoved { account } => {
                last_login::TABLE.remove(self.batch, account)
            }
            StateChangeEvent::MemberAdded(membership) => member::put(self.batch, membership),
            StateChangeEvent::MemberRemoved(membership) => member::remove(self.batch, membership),
            StateChangeEvent::MembershipEndSet { membership, end } => {
                deadline::set_end(self.batch, membership, *end)
            }
            StateChangeEvent::OriginsSet {
                membership,
                origins,
            } => crate::groups::origins::set(self.batch, membership, origins),
            StateChangeEvent::DeadlineStored(deadline) => {
                deadline::TABLE.insert(self.batch, deadline)
            }
            StateChangeEvent::DeadlineRemoved(deadline) => {
                deadline::TABLE.remove(self.batch, deadline)
            }
            StateChangeEvent::TargetStored(target) => {
                provisioning::TABLE.put(self.batch, &target.id, target)
            }
            StateChangeEvent::TargetRemoved(id) => provisioning::TABLE.remove(self.batch, id),
            StateChangeEvent::CopySet {
                target_revision,
                item,
                copy,
            } => provisioning::set_copy(self.batch, *target_revision, item, copy.as_ref()),
            StateChangeEvent::MembershipRequestStored(request) => {
                delegation::insert(self.batch, request)
            }
            StateChangeEvent::MembershipRequestRemoved(key) => delegation::remove(self.batch, key),
            StateChangeEvent::GroupNoticeStored(notice) => {
                delegation::NOTICES.insert(self.batch, notice)
            }
            StateChangeEvent::GroupNoticeRemoved(notice) => {
                delegation::NOTICES.remove(self.batch, notice)
            }
            StateChangeEvent::ChecklistSet { account, checklist } => match checklist {
                Some(checklist) => checklist::TABLE.put(self.batch, account, checklist),
                None => checklist::TABLE.remove(self.batch, account),
            },
            StateChangeEvent::MembershipsSuspended { group } => {
                member::SUSPENDED.insert(self.batch, group)
            }
            StateChangeEvent::SuspensionEnded { group } => {
                member::SUSPENDED.remove(self.batch, group)
            }
            StateChangeEvent::StagedChangeStored(change) => {
                staged::TABLE.put(self.batch, &change.id, change)
            }
            StateChangeEvent::StagedChangeRemoved { change } => {
                staged::TABLE.remove(self.batch, change)
            }
            StateChangeEvent::StagedMemberStored { change, member } => {
                staged::put_member(self.batch, *change, member)
            }
            StateChangeEvent::StagedMemberRemoved { change, member } => {
                staged::remove_member(self.batch, *change, member)
            }
            StateChangeEvent::TombstoneStored(tombstone) => {
                self.next_expiry = NextExpiry::Unknown;
                tombstone::put(self.batch, tombstone)
            }
            StateChangeEvent::TombstoneRemoved { id } => {
                self.next_expiry = NextExpiry::Unknown;
                tombstone::remove(self.batch, id)
            }
            StateChangeEvent::FormerMembershipStored {
                deleted_id,
                membership,
            } => tombstone::FORMER.insert(self.batch, &(*deleted_id, *membership)),
            StateChangeEvent::FormerMembershipRemoved {
                deleted_id,
                membership,
            } => tombstone::FORMER.remove(self.batch, &(*deleted_id, *membership)),
            StateChangeEvent::NameReserved { reservation, until } => {
                self.next_expiry = NextExpiry::Unknown;
                expirations::reserve(self.batch, reservation, *until)
            }
            StateChangeEvent::ReservationEnded { reservation } => {
                self.next_expiry = NextExpiry::Unknown;
                expirations::end_reservation(self.batch, reservation)
            }
            StateChangeEvent::AttributeDefined(row) => {
                self.schema = self.schema.with(row.clone());
                self.schema_changed = true;
                schema::put(self.batch, row)
            }
            StateChangeEvent::ChangeRecorded { revision, record } => {
                change::put(self.batch, *revision, record)?;
                self.history.bytes += record.bytes();
                self.history.changed = true;
                Ok(())
            }
            StateChangeEvent::ChangeRedacted {
                revision,
                keeps_permissions,
            } => {
                self.history.bytes -= change::redact(self.batch, *revision, *keeps_permissions)?;
                self.history.changed = true;
                // The cached sizes of the oldest records of changes may be wrong now, so the cache
                // is cleared.
                self.history.oldest.clear();
                Ok(())
            }
            StateChangeEvent::RedactionDeferred { object, next } => {
                redaction::TABLE.put(self.batch, object, next)
            }
            StateChangeEvent::RedactionEnded { object } => {
                redaction::TABLE.remove(self.batch, object)
            }
            StateChangeEvent::ChangeForgotten { revision } => self.remove_history_record(*revision),
            StateChangeEvent::NumberCounterAdvanced { next } => {
                self.next_number = *next;
                self.next_number_changed = true;
                Ok(())
            }
            StateChangeEvent::SettingChanged(change) => {
                single_values::put_setting(self.batch, change)?;
                self.read_lease = single_values::read_lease(self.batch)?;
                Ok(())
            }
            StateChangeEvent::Revoked(revocation) => {
                self.has_revoked = true;
                revocation::TABLE.put(self.batch, &revocation.holder, &revocation.issued_until)
            }
            StateChangeEvent::SsoConfigured(config) => {
                self.current_secret = Some(config.secret);
                sso::put(self.batch, config)
            }
            StateChangeEvent::SourceSet { name, source } => match source {
                Some(source) => crate::sources::TABLE.put(self.batch, name, source),
                None => crate::sources::TABLE.remove(self.batch, name),
            },
            StateChangeEvent::CertificatesStored(all) => crate::site::put(self.batch, all),
            StateChangeEvent::NotificationsStored(state) => {
                crate::notifications::put(self.batch, state)
            }
            StateChangeEvent::LoginEpochBegun(epoch) => {
                self.batch.set_number(single_values::LOGIN_EPOCH, epoch.0)
            }
            StateChangeEvent::BackchannelLogoutStored(notice) => {
                sso::put_notice(self.batch, notice)
            }
            StateChangeEvent::BackchannelLogoutRemoved { session, app } => self
                .batch
                .remove(&sso::NOTICES, &sso::notice_key(session, app)),
            StateChangeEvent::AssertionStored(assertion) => assertion::put(self.batch, assertion),
            StateChangeEvent::AssertionRemoved { id } => {
                self.batch.remove(&assertion::TABLE, id.as_bytes())
            }
            StateChangeEvent::LevelRaised { to } => {
                self.level = *to;
                self.level_changed = true;
                Ok(())
            }
            StateChangeEvent::KeyQueued(key) => {
                keys::table(key.queue).put(self.batch, &key.revision, &key.request)
            }
            StateChangeEvent::KeyDequeued(key) => {
                keys::table(key.queue).remove(self.batch, &key.revision)
            }
            StateChangeEvent::OutcomeRecorded { request, outcome } if request.is_key() => {
                keys::OUTCOMES.put(self.batch, request, outcome)
            }
            StateChangeEvent::OutcomeForgotten { request } if request.is_key() => {
                keys::OUTCOMES.remove(self.batch, request)
            }
            StateChangeEvent::OutcomeRecorded { request, outcome } => {
                outcome::TABLE.put(self.batch, request, outcome)?;
                self.outcomes.add(request);
                Ok(())
            }
            StateChangeEvent::OutcomeForgotten { request } => {
                outcome::TABLE.remove(self.batch, request)?;
                self.outcomes.remove(request);
                Ok(())
            }
            StateChangeEvent::TimedRequestsFloorRaised { floor } => {
                self.batch.set_number(TIMED_REQUESTS_FLOOR, floor.0)
            }
            StateChangeEvent::ClockSet { now } => {
                self.clock = *now;
                Ok(())
            }
        }
    }

    /// Fills the caches of the oldest outcomes, the next expiry and the oldest changes. [`decide`]
    /// reads them to find what it must delete, but has only shared access and cannot fill them.
    fn prefetch(&mut self) -> Result<(), Fault> {
        if !self.outcomes.has_cached(CACHED_OUTCOMES_MIN) {
            self.outcomes.oldest = outcome::oldest(self.batch, self.outcomes.to_prefetch)?.into();
            self.outcomes.to_prefetch = PREFETCH_MAX;
        }
        if matches!(self.next_expiry, NextExpiry::Unknown) {
            let first = expirations::first(self.batch, 1)?.pop();
            self.next_expiry = first.map_or(NextExpiry::NothingExpires, NextExpiry::Known);
        }
        if self.history.oldest.is_empty() {
            // Reading the oldest record of the change history is enough to see whether it must be
            // deleted. After the first deletion, more deletions are likely, so more records are
            // read ahead.
            let limit = if self.history.has_deleted {
                PREFETCH_MAX
            } else {
                1
            };
            self.history.oldest = change::oldest(self.batch, limit)?.into();
        }
        Ok(())
    }

    /// Deletes the oldest record of the history, which is the one at `revision`.
    fn remove_history_record(&mut self, revision: Revision) -> Result<(), Fault> {
        self.history.bytes -= change::remove(self.batch, revision)?;
        self.history.floor = revision;
        self.history.changed = true;
        self.history.has_deleted = true;
        let first = self.history.oldest.pop_front();
        assert!(first.is_none_or(|first| first.revision == revision));
        Ok(())
    }

    /// Writes the clock and the changed counters to the transaction, and returns new values for the
    /// caches of the directory's state.
    pub(crate) fn finish(
        mut self,
        search_index: &SearchIndex,
        touched: &Touched,
    ) -> Result<StateCacheUpdates, Fault> {
        self.changed_objects.sort_unstable();
        self.changed_objects.dedup();
        // If no log position was recorded, no reader can tell whether its view has these changes.
        // The highest revision makes them count as newer than every view.
        let revision = self.revision.unwrap_or(Revision(u64::MAX));
        search_index.update(revision, &self.changed_objects);
        touched.add(revision, &self.touched);
        self.batch.set_number(CLOCK, self.clock.0)?;
        self.event_log.finish(self.batch)?;
        if self.next_number_changed {
            self.batch.set_number(NEXT_NUMBER, self.next_number)?;
        }
        if self.level_changed {
            self.batch.set_number(LEVEL, u64::from(self.level.0))?;
        }
        // The number of groups is stored from this level on, so the batch that reaches the level
        // must store it even if it has added no group.
        let stores_group_count = self.level >= FeatureLevel::BOUNDED_WORK;
        if stores_group_count && (self.level_changed || self.added_groups != 0) {
            counts::update(self.batch, self.added_groups)?;
        }
        if self.history.changed {
            self.batch.set_number(CHANGES_BYTES, self.history.bytes)?;
            self.batch.set_number(CHANGES_FLOOR, self.history.floor.0)?;
        }
        if let Some(rules) = self.rules.into_known() {
            self.rule_cache.set(self.batch.sum(), rules);
        }
        let revoked = self.has_revoked.then(|| revocation::all(self.batch));
        Ok(StateCacheUpdates {
            schema: self.schema_changed.then_some(self.schema),
            revoked: revoked.transpose()?,
            current_secret: self.current_secret,
        })
    }
}

impl StateView for StateWriteBatch<'_, '_> {
    // The lookups that only read tables. Those below answer from this batch's memory if they can.
    uncached_lookups!();

    fn rules(&self) -> Result<RuleSet, Fault> {
        self.rules.get_or_read(self)
    }

    fn next_number(&self) -> Result<u64, Fault> {
        Ok(self.next_number)
    }

    fn next_expirations(&self, limit: usize) -> Result<Vec<Expiry>, Fault> {
        match &self.next_expiry {
            NextExpiry::NothingExpires => Ok(Vec::new()),
            NextExpiry::Known(first) if limit == 1 => Ok(vec![first.clone()]),
            NextExpiry::Known(_) | NextExpiry::Unknown => expirations::first(self.batch, limit),
        }
    }

    fn oldest_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Fault> {
        if self.outcomes.has_cached(limit) {
            return Ok(self.outcomes.oldest.iter().copied().take(limit).collect());
        }
        outcome::oldest(self.batch, limit)
    }

    fn outcome_count(&self) -> Result<u64, Fault> {
        Ok(self.outcomes.count)
    }

    fn changes_bytes(&self) -> Result<u64, Fault> {
        Ok(self.history.bytes)
    }

    fn oldest_changes(&self, limit: usize) -> Result<Vec<HistoryRecordSummary>, Fault> {
        let cached = &self.history.oldest;
        if cached.len() >= limit {
            return Ok(cached.iter().copied().take(limit).collect());
        }
        change::oldest(self.batch, limit)
    }

    fn clock(&self) -> Result<Time, Fault> {
        Ok(self.clock)
    }
}

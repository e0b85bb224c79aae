//! Replays the committed log, and keeps the state of every account and group at every revision.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    CommandReply, DirectoryObject, Effect, FeatureLevel, GroupMembership, HistoryRecord,
    MemoryState, ObjectChangeKind, ObjectChangeSummary, ObjectId, Rejection, RequestId, Revision,
    StateChangeEvent, TokenId, UniqueValueKey, decide,
};
use quorid_state::{decode_command, level_of_membership};
use quorid_storage::LogPayload;

use super::{CommittedLogCheckReport, CommittedRaftLog, kept::DeletedObjectRetentionModel, shown};
use crate::{
    linearizability::UnacknowledgedChangeEffect,
    operation::{RecordedClientOperation, TestClientRequest, TestRequestAccountSelector},
    worker::PASSWORDS,
};

/// State and history of the directory, computed from the committed log.
#[derive(Default)]
pub(super) struct DirectoryModelFromCommittedLog {
    pub(super) model: MemoryState,
    /// Outcomes of the commands in the log, by request id. A retried request can have several
    /// outcomes, of which the directory stores only one for later retries.
    pub(super) outcomes: BTreeMap<RequestId, Vec<ModelCommandOutcome>>,
    /// Requests whose outcome the directory recorded, so that a retry gets the same answer.
    pub(super) recorded: BTreeSet<RequestId>,
    /// Password of each account over time, by revision. `None` if no test client set it.
    pub(super) passwords: BTreeMap<ObjectId, ValuesByRevision<&'static str>>,
    /// Password that each request sets, by the id of the request.
    passwords_by_request: BTreeMap<RequestId, &'static str>,
    /// Feature level of the directory over time, by revision.
    pub(super) levels: ValuesByRevision<FeatureLevel>,
    /// Number of times that each request changed the directory. More than one is a violation.
    pub(super) change_counts: BTreeMap<RequestId, u64>,
    /// Account or group that has each unique value over time, by revision.
    pub(super) unique: BTreeMap<UniqueValueKey, ValuesByRevision<ObjectId>>,
    pub(super) objects: BTreeMap<ObjectId, ValuesByRevision<DirectoryObject>>,
    /// Current memberships of accounts and groups in groups.
    pub(super) memberships: BTreeSet<GroupMembership>,
    /// Members of each group over time, by the id of the group.
    pub(super) members: BTreeMap<ObjectId, ValuesByRevision<BTreeSet<ObjectId>>>,
    /// Deleted accounts and groups that can be restored, and reserved usernames.
    pub(super) retention: DeletedObjectRetentionModel,
    /// Account or group that each POSIX number was assigned to, including deleted ones.
    pub(super) numbers: BTreeMap<u64, ObjectId>,
    /// For each browser session, the id of the OAuth grant that an app got through it. The grant
    /// may have ended.
    pub(super) app_logins: BTreeMap<TokenId, TokenId>,
    /// Session that each one-time code began, by the id of its authenticator app and its time step.
    pub(super) sessions_by_code: BTreeMap<(TokenId, u64), TokenId>,
    /// Ids of all client assertions that were accepted, including those that the directory has
    /// removed.
    pub(super) used_assertions: BTreeSet<TokenId>,
    /// All change records of the directory by revision, in their original form, including discarded
    /// ones.
    pub(super) changes: BTreeMap<u64, HistoryRecord>,
    /// Redacted change records: the revision of the change, and the log index at which its record
    /// was redacted. A redacted record shows only that there was a change.
    pub(super) redacted: BTreeMap<u64, u64>,
    /// Discarded change records: the revision of the change, and the log index at which its record
    /// was discarded.
    pub(super) forgotten: BTreeMap<u64, u64>,
    /// Index of the last replayed log entry.
    pub(super) last: u64,
}

/// Outcome of a directory command in the replay of the committed log.
#[derive(Debug)]
pub(super) struct ModelCommandOutcome {
    pub(super) revision: Revision,
    /// Account or group that the command changed. `None` if the command changed the directory as a
    /// whole.
    pub(super) result: Result<Option<ModelObjectChange>, Rejection>,
}

/// An account or group after a change, and the kind of the change.
#[derive(Debug)]
pub(super) struct ModelObjectChange {
    pub(super) done: ObjectChangeKind,
    pub(super) object: DirectoryObject,
}

impl ModelCommandOutcome {
    fn from_reply(reply: CommandReply) -> Self {
        let CommandReply { outcome, object } = reply;
        Self {
            revision: outcome.revision,
            result: outcome.result.map(|accepted| match (accepted, object) {
                (Effect::Object(ObjectChangeSummary { change_kind, .. }), Some(object)) => {
                    Some(ModelObjectChange {
                        done: change_kind,
                        object,
                    })
                }
                (Effect::Object(_) | Effect::Directory, _) => None,
            }),
        }
    }
}

/// Values over time, each with the first revision at which it holds. It holds until the revision of
/// the next element. `None` means that there is no value.
pub(super) type ValuesByRevision<T> = Vec<(u64, Option<T>)>;

/// Returns the value that held at a revision of the directory, from a list of values over time.
pub(super) fn as_of<T>(timeline: Option<&ValuesByRevision<T>>, revision: u64) -> Option<&T> {
    let timeline = timeline?;
    let upto = timeline.partition_point(|(index, _)| *index <= revision);
    timeline[..upto].last()?.1.as_ref()
}

impl DirectoryModelFromCommittedLog {
    pub(super) fn replay(
        log: &CommittedRaftLog,
        operations: &[RecordedClientOperation],
        checked: &mut CommittedLogCheckReport,
    ) -> Option<Self> {
        let mut replay = Self {
            passwords_by_request: operations.iter().filter_map(password_set_by).collect(),
            ..Self::default()
        };
        for ((&index, (_, payload)), expected) in log.iter().zip(0..) {
            if index != expected {
                let why =
                    format!("log entry {expected} is missing: no server was seen to commit it");
                checked.violations.push(why);
                return None;
            }
            replay.last = index;
            let bytes = match payload {
                LogPayload::Command(bytes) => bytes,
                LogPayload::Membership(bytes) if index == 0 => {
                    let level = level_of_membership(bytes).ok()?;
                    replay.model = MemoryState::at_level(level);
                    replay.levels.push((index, Some(level)));
                    continue;
                }
                LogPayload::Blank | LogPayload::Membership(_) => continue,
            };
            checked.commands += 1;
            let command = match decode_command(bytes) {
                Ok(command) => command,
                Err(fault) => {
                    let why =
                        format!("committed entry {index} cannot be decoded as a command: {fault}");
                    checked.violations.push(why);
                    return None;
                }
            };
            let request = command.request;
            let Ok(decision) = decide(&replay.model, Revision(index), &command);
            if let Some(why) = replay.find_unauthorized_change(&command, &decision.outcome) {
                checked.violations.push(format!("entry {index}: {why}"));
            }
            if let Some(why) = replay.record_code_use(&command.operation, &decision.events) {
                checked.violations.push(format!("entry {index}: {why}"));
            }
            if let Some(why) = replay.record_assertion_use(&command.operation, &decision.events) {
                checked.violations.push(format!("entry {index}: {why}"));
            }
            replay
                .retention
                .begin(&command, decision.outcome.result.is_err());
            for event in &decision.events {
                if let Some(why) = replay.find_broken_rule(event) {
                    // The replay stops at a log entry that breaks a rule, because everything after
                    // it would be wrong too.
                    checked.violations.push(format!("entry {index}: {why}"));
                    return None;
                }
                replay.model.apply(event);
                replay.note(index, request, event);
            }
            let changes = |event: &StateChangeEvent| {
                matches!(
                    event,
                    StateChangeEvent::ObjectStored(_)
                        | StateChangeEvent::ObjectRemoved { .. }
                        | StateChangeEvent::ChangeRecorded { .. }
                        | StateChangeEvent::AttributeDefined(_)
                )
            };
            if decision.events.iter().any(changes) {
                *replay.change_counts.entry(request).or_default() += 1;
            }
            if let Some(why) = replay.find_incomplete_change(&decision.events) {
                checked.violations.push(format!("entry {index}: {why}"));
                return None;
            }
            if let Some(why) = Self::find_wrong_records(&decision.events) {
                checked.violations.push(format!("entry {index}: {why}"));
            }
            for event in &decision.events {
                if let StateChangeEvent::BackchannelLogoutRemoved { session, .. } = event {
                    checked.forgotten_notices.push(session.to_string());
                } else if let StateChangeEvent::MembershipsSuspended { .. } = event {
                    checked.suspensions += 1;
                }
            }
            let outcomes = replay.outcomes.entry(request).or_default();
            let is_told = |told: &ModelCommandOutcome| told.revision == decision.outcome.revision;
            if !outcomes.iter().any(is_told) {
                outcomes.push(ModelCommandOutcome::from_reply(decision.reply()));
            }
        }
        for (request, times) in &replay.change_counts {
            if *times > 1 {
                let why = format!("request {} was executed {times} times", request.uuid());
                checked.violations.push(why);
            }
        }
        Some(replay)
    }

    fn note(&mut self, index: u64, request: RequestId, event: &StateChangeEvent) {
        self.retention.note(event);
        let mut object = |id: ObjectId, now: Option<&DirectoryObject>| {
            let timeline = self.objects.entry(id).or_default();
            timeline.push((index, now.cloned()));
        };
        let mut unique = |key: &UniqueValueKey, holder| {
            let timeline = self.unique.entry(key.clone()).or_default();
            timeline.push((index, holder));
        };
        match event {
            StateChangeEvent::ObjectStored(now) => {
                object(now.id, Some(now));
                self.note_numbers(now);
            }
            StateChangeEvent::ObjectRemoved { id } => object(*id, None),
            StateChangeEvent::UniqueValueAssigned { key, holder } => unique(key, Some(*holder)),
            StateChangeEvent::UniqueValueFreed { key } => unique(key, None),
            StateChangeEvent::LevelRaised { to } => self.levels.push((index, Some(*to))),
            StateChangeEvent::OutcomeRecorded { request, .. } => {
                self.recorded.insert(*request);
            }
            StateChangeEvent::MemberAdded(membership) => self.note_member(index, *membership, true),
            StateChangeEvent::MemberRemoved(membership) => {
                self.note_member(index, *membership, false)
            }
            StateChangeEvent::VerifierStored { id, .. } => {
                let password = self.passwords_by_request.get(&request).copied();
                self.passwords
                    .entry(*id)
                    .or_default()
                    .push((index, password));
            }
            StateChangeEvent::VerifierRemoved { id } => {
                self.passwords.entry(*id).or_default().push((index, None));
            }
            StateChangeEvent::ChangeRecorded { revision, record } => {
                self.changes
                    .insert(revision.0, HistoryRecord::clone(record));
            }
            StateChangeEvent::ChangeForgotten { revision } => {
                self.forgotten.insert(revision.0, index);
            }
            StateChangeEvent::ChangeRedacted { revision, .. } => {
                self.redacted.entry(revision.0).or_insert(index);
            }
            StateChangeEvent::RedactionDeferred { object, .. } => {
                for (revision, record) in &self.changes {
                    if record.object().is_some_and(|record| record.id == *object) {
                        self.redacted.entry(*revision).or_insert(index);
                    }
                }
            }
            StateChangeEvent::TokenStored(token) => {
                if let Some(login) = &token.grant {
                    self.app_logins.insert(login.session, token.id);
                }
            }
            StateChangeEvent::NumberCounterAdvanced { .. }
            | StateChangeEvent::MembershipEndSet { .. }
            | StateChangeEvent::OriginsSet { .. }
            | StateChangeEvent::DeadlineStored(_)
            | StateChangeEvent::DeadlineRemoved(_)
            | StateChangeEvent::TargetStored(_)
            | StateChangeEvent::TargetRemoved(_)
            | StateChangeEvent::CopySet { .. }
            | StateChangeEvent::MembershipRequestStored(_)
            | StateChangeEvent::MembershipRequestRemoved(_)
            | StateChangeEvent::GroupNoticeStored(_)
            | StateChangeEvent::GroupNoticeRemoved(_)
            | StateChangeEvent::ChecklistSet { .. }
            | StateChangeEvent::InvitationStored(_)
            | StateChangeEvent::InvitationRemoved { .. }
            | StateChangeEvent::SsoConfigured(_)
            | StateChangeEvent::CertificatesStored(_)
            | StateChangeEvent::NotificationsStored(_)
            | StateChangeEvent::SourceSet { .. }
            | StateChangeEvent::LoginEpochBegun(_)
            | StateChangeEvent::SweepCursorStored(_)
            | StateChangeEvent::BackchannelLogoutStored(_)
            | StateChangeEvent::BackchannelLogoutRemoved { .. }
            | StateChangeEvent::AssertionStored(_)
            | StateChangeEvent::AssertionRemoved { .. }
            | StateChangeEvent::LastLoginStored { .. }
            | StateChangeEvent::LastLoginRemoved { .. }
            | StateChangeEvent::TokenRemoved { .. }
            | StateChangeEvent::TombstoneStored(_)
            | StateChangeEvent::TombstoneRemoved { .. }
            | StateChangeEvent::FormerMembershipStored { .. }
            | StateChangeEvent::FormerMembershipRemoved { .. }
            | StateChangeEvent::MembershipsSuspended { .. }
            | StateChangeEvent::SuspensionEnded { .. }
            | StateChangeEvent::StagedChangeStored(_)
            | StateChangeEvent::StagedChangeRemoved { .. }
            | StateChangeEvent::StagedMemberStored { .. }
            | StateChangeEvent::StagedMemberRemoved { .. }
            | StateChangeEvent::RedactionEnded { .. }
            | StateChangeEvent::NameReserved { .. }
            | StateChangeEvent::ReservationEnded { .. }
            | StateChangeEvent::SettingChanged(_)
            | StateChangeEvent::Revoked(_)
            | StateChangeEvent::AttributeDefined(_)
            | StateChangeEvent::OutcomeForgotten { .. }
            | StateChangeEvent::KeyQueued(_)
            | StateChangeEvent::KeyDequeued(_)
            | StateChangeEvent::TimedRequestsFloorRaised { .. }
            | StateChangeEvent::ClockSet { .. } => {}
        }
    }

    /// Returns the content of an account at a revision of the directory.
    pub(super) fn at(
        &self,
        which: &TestRequestAccountSelector,
        revision: u64,
    ) -> Option<&DirectoryObject> {
        let id = match which {
            TestRequestAccountSelector::Id(id) => id.parse::<ObjectId>().ok()?,
            TestRequestAccountSelector::Name(name) => {
                let key = UniqueValueKey::username(&name.login_name);
                *as_of(self.unique.get(&key), revision)?
            }
        };
        let object = as_of(self.objects.get(&id), revision);
        // The index of usernames can still map a reserved name to its last owner, which has another
        // name now.
        object.filter(|object| match which {
            TestRequestAccountSelector::Id(_) => true,
            TestRequestAccountSelector::Name(name) => object.username() == name.login_name.as_str(),
        })
    }

    /// Returns the effect of a request on an account. `None` if the request changed no account.
    pub(super) fn effect(&self, request: RequestId) -> Option<UnacknowledgedChangeEffect> {
        self.change_counts.get(&request)?;
        let mut told = self.outcomes.get(&request)?.iter();
        match &told.find(|told| told.result.is_ok())?.result {
            Ok(Some(change)) => Some(match change.done {
                ObjectChangeKind::Created
                | ObjectChangeKind::Changed
                | ObjectChangeKind::Restored => {
                    UnacknowledgedChangeEffect::Account(shown(&change.object))
                }
                ObjectChangeKind::Deleted | ObjectChangeKind::Purged => {
                    UnacknowledgedChangeEffect::Deleted(change.object.id.to_string())
                }
            }),
            Ok(None) | Err(_) => None,
        }
    }
}

/// Returns the password that a client operation sets, with the id of the request.
fn password_set_by(operation: &RecordedClientOperation) -> Option<(RequestId, &'static str)> {
    match &operation.request {
        TestClientRequest::Create { request, .. } => Some((*request, PASSWORDS[0])),
        TestClientRequest::SetPassword {
            request, password, ..
        } => Some((*request, password)),
        TestClientRequest::Rename { .. }
        | TestClientRequest::Delete { .. }
        | TestClientRequest::Edit { .. }
        | TestClientRequest::CreateGroup { .. }
        | TestClientRequest::DeleteGroup { .. }
        | TestClientRequest::ChangeMember { .. }
        | TestClientRequest::ListMembers { .. }
        | TestClientRequest::DefineAttribute { .. }
        | TestClientRequest::Restore { .. }
        | TestClientRequest::Purge { .. }
        | TestClientRequest::FreeName { .. }
        | TestClientRequest::ChangeRetention { .. }
        | TestClientRequest::RaiseLevel
        | TestClientRequest::LogIn { .. }
        | TestClientRequest::LookUp { .. } => None,
    }
}

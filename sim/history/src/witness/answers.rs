//! Compares the answers to test clients with the replay of the committed log.

use quorid_api::Reason;
use quorid_directory::{
    FeatureLevel, ObjectChangeKind, POSIX_NUMBER, REAL_NAME, RequestId, Revision,
};

use super::{
    groups::has,
    reasons::reason,
    replay::{DirectoryModelFromCommittedLog, ModelCommandOutcome, ModelObjectChange, as_of},
    shown,
};
use crate::operation::{
    RecordedClientOperation, TestClientReadConsistency, TestClientRequest, TestClientResponse,
    TestRequestAccountSelector,
};

impl DirectoryModelFromCommittedLog {
    /// Checks that the replayed log explains the answer to a request. `floor` is the highest
    /// revision that any client had received before the request.
    pub(super) fn explains(
        &self,
        operation: &RecordedClientOperation,
        floor: u64,
    ) -> Result<(), String> {
        if let Some(revision) = operation.answer.revision()
            && revision > operation.committed
        {
            return Err("the answer's revision was not committed yet".to_owned());
        }
        match &operation.request {
            TestClientRequest::LookUp { account, freshness } => {
                self.explains_look(account, *freshness, &operation.answer, floor)
            }
            TestClientRequest::LogIn { account, freshness } => {
                self.explains_login(account, *freshness, operation, floor)
            }
            TestClientRequest::ListMembers { group, freshness } => {
                self.explains_members(group, *freshness, &operation.answer, floor)
            }
            TestClientRequest::RaiseLevel => self.explains_level(&operation.answer, floor),
            TestClientRequest::Create { request, .. }
            | TestClientRequest::DefineAttribute { request, .. }
            | TestClientRequest::Restore { request, .. }
            | TestClientRequest::Purge { request, .. }
            | TestClientRequest::FreeName { request, .. }
            | TestClientRequest::ChangeRetention { request, .. }
            | TestClientRequest::Rename { request, .. }
            | TestClientRequest::Edit { request, .. }
            | TestClientRequest::SetPassword { request, .. }
            | TestClientRequest::CreateGroup { request, .. }
            | TestClientRequest::DeleteGroup { request, .. }
            | TestClientRequest::ChangeMember { request, .. }
            | TestClientRequest::Delete { request, .. } => {
                self.explains_change(*request, operation, floor)
            }
        }
    }

    pub(super) fn explains_look(
        &self,
        which: &TestRequestAccountSelector,
        freshness: TestClientReadConsistency,
        answer: &TestClientResponse,
        floor: u64,
    ) -> Result<(), String> {
        let (found, revision) = match answer {
            TestClientResponse::Account { account, revision } => (Some(account), *revision),
            TestClientResponse::Rejected { reason, revision }
                if *reason == Reason::AccountNotFound =>
            {
                (None, *revision)
            }
            TestClientResponse::Rejected { reason, .. } => {
                return Err(format!("unexpected reason {reason}"));
            }
            TestClientResponse::Deleted { .. }
            | TestClientResponse::Members { .. }
            | TestClientResponse::Directory { .. }
            | TestClientResponse::Level { .. } => {
                return Err("a look-up got an answer of another type".to_owned());
            }
            TestClientResponse::Unavailable { .. } => return Ok(()),
        };
        is_fresh(freshness, revision, floor)?;
        let expected = self.at(which, revision).map(shown);
        if found != expected.as_ref() {
            return Err(format!("at revision {revision} the log has {expected:?}"));
        }
        Ok(())
    }

    /// Whether the log has purged an object up to this revision. A retry then gets its outcome
    /// without the values.
    fn was_purged(&self, id: &str, revision: u64) -> bool {
        let mut records = self
            .changes
            .range(..=revision)
            .filter_map(|(_, record)| record.object());
        records.any(|record| {
            record.change_kind == ObjectChangeKind::Purged && record.id.to_string() == id
        })
    }

    fn explains_change(
        &self,
        request: RequestId,
        operation: &RecordedClientOperation,
        floor: u64,
    ) -> Result<(), String> {
        let outcomes = self.outcomes.get(&request).map_or(&[][..], Vec::as_slice);
        let acted = self.change_counts.contains_key(&request);
        let answered = match &operation.answer {
            TestClientResponse::Rejected { reason, .. }
                if self.explains_refusal(operation, reason, outcomes, floor) =>
            {
                return Ok(());
            }
            TestClientResponse::Unavailable { unknown: false } if acted => {
                return Err(
                    "the client was told that the change was not made, but the log has it"
                        .to_owned(),
                );
            }
            TestClientResponse::Unavailable { .. } => return Ok(()),
            TestClientResponse::Rejected { .. } if outcomes.is_empty() => {
                return Err("the request was rejected, but is not in the log".to_owned());
            }
            answered @ (TestClientResponse::Account { .. }
            | TestClientResponse::Deleted { .. }
            | TestClientResponse::Members { .. }
            | TestClientResponse::Directory { .. }
            | TestClientResponse::Level { .. }
            | TestClientResponse::Rejected { .. }) => answered,
        };
        if outcomes.is_empty() {
            return Err("an acknowledged change is lost".to_owned());
        }
        // The answer to a change of settings lists all settings, which the server reads after the
        // change. So the answer's revision can be later than that of the change.
        let reads_after = matches!(operation.request, TestClientRequest::ChangeRetention { .. })
            && matches!(answered, TestClientResponse::Directory { .. });
        let is_told = |outcome: &&ModelCommandOutcome| {
            if reads_after {
                Some(outcome.revision.0) <= answered.revision()
            } else {
                Some(outcome.revision.0) == answered.revision()
            }
        };
        // An earlier attempt may have had a rejection that is not stored for retries.
        let Some(outcome) = outcomes.iter().rfind(is_told) else {
            return Err(format!(
                "no outcome in the log has the answer's revision: {outcomes:?}"
            ));
        };
        let Revision(revision) = outcome.revision;
        let as_answered = match (answered, &outcome.result) {
            (TestClientResponse::Account { account, .. }, Ok(Some(made))) => {
                let there = !matches!(
                    made.done,
                    ObjectChangeKind::Deleted | ObjectChangeKind::Purged
                );
                let made = shown(&made.object);
                there
                    && (*account == made
                        || *account == made.erased()
                            && self.was_purged(&made.id, operation.committed)
                        || account.is_part_of(&made) && self.lost_all_roles(operation, revision))
            }
            (TestClientResponse::Deleted { .. }, Ok(Some(change))) => {
                matches!(
                    change.done,
                    ObjectChangeKind::Deleted | ObjectChangeKind::Purged
                )
            }
            (TestClientResponse::Directory { .. }, Ok(None)) => true,
            (TestClientResponse::Rejected { reason, .. }, Err(rejection)) => {
                *reason == self::reason(rejection)
            }
            _ => false,
        };
        if !as_answered {
            return Err(format!(
                "the answer differs from the outcome in the log: {outcome:?}"
            ));
        }
        if let Ok(Some(change)) = &outcome.result {
            self.is_what_was_asked(&operation.request, change, revision)?;
        }
        if revision <= floor {
            return Err(format!(
                "the change has revision {revision}, but clients had received {floor} before the request"
            ));
        }
        Ok(())
    }
}

impl DirectoryModelFromCommittedLog {
    /// Checks the answer to a request to raise the feature level. The log must have the reported
    /// level at the answer's revision.
    fn explains_level(&self, answer: &TestClientResponse, floor: u64) -> Result<(), String> {
        match answer {
            TestClientResponse::Level { level, revision } => {
                is_fresh(TestClientReadConsistency::Linearizable, *revision, floor)?;
                let was = as_of(Some(&self.levels), *revision);
                let why = || format!("at revision {revision} the level was {was:?}");
                (was == Some(&FeatureLevel(*level)))
                    .then_some(())
                    .ok_or_else(why)
            }
            // The server may reject a new feature level at any time: another server is older or not
            // reachable, or another change of the cluster's membership or feature level is in
            // progress.
            TestClientResponse::Rejected {
                reason: Reason::LevelNotSupported | Reason::ChangeInProgress,
                ..
            }
            | TestClientResponse::Unavailable { .. } => Ok(()),
            TestClientResponse::Account { .. }
            | TestClientResponse::Members { .. }
            | TestClientResponse::Deleted { .. }
            | TestClientResponse::Directory { .. }
            | TestClientResponse::Rejected { .. } => Err(
                "the request to raise the feature level got an answer of another type".to_owned(),
            ),
        }
    }

    /// Checks that the change which the log has at `revision` is the one that the client requested,
    /// of the right object.
    fn is_what_was_asked(
        &self,
        asked: &TestClientRequest,
        change: &ModelObjectChange,
        revision: u64,
    ) -> Result<(), String> {
        let object = &change.object;
        let (which, made) = match (asked, change.done) {
            (
                TestClientRequest::Create {
                    login_name: username,
                    real_name: full_name,
                    numbered,
                    ..
                },
                ObjectChangeKind::Created,
            ) => {
                let named = object.username() == username.login_name.as_str();
                let numbered = object.values(POSIX_NUMBER).is_empty() != *numbered;
                (
                    None,
                    named && numbered && object.text(REAL_NAME) == full_name,
                )
            }
            (TestClientRequest::Rename { account, to, .. }, ObjectChangeKind::Changed) => {
                (Some(account), object.username() == to.login_name.as_str())
            }
            (TestClientRequest::SetPassword { account, .. }, ObjectChangeKind::Changed) => {
                (Some(account), object.password_version.is_some())
            }
            (TestClientRequest::Delete { account, .. }, ObjectChangeKind::Deleted) => {
                (Some(account), true)
            }
            // A restored account did not exist just before the change, so it is identified by its
            // state after the change.
            (TestClientRequest::Restore { account, .. }, ObjectChangeKind::Restored) => (
                None,
                match account {
                    TestRequestAccountSelector::Id(id) => object.id.to_string() == *id,
                    TestRequestAccountSelector::Name(name) => {
                        object.username() == name.login_name.as_str()
                    }
                },
            ),
            (TestClientRequest::Purge { account, .. }, ObjectChangeKind::Purged) => (
                None,
                match account {
                    TestRequestAccountSelector::Id(id) => object.id.to_string() == *id,
                    TestRequestAccountSelector::Name(_) => object.attributes.is_empty(),
                },
            ),
            (
                TestClientRequest::Edit {
                    account,
                    attribute,
                    value,
                    ..
                },
                ObjectChangeKind::Changed,
            ) => (Some(account), has(object, attribute, value.as_deref())),
            (asked, _) => (None, self.is_group_as_asked(asked, change, revision)),
        };
        let named = which.is_none_or(|which| {
            let before = self.at(which, revision.saturating_sub(1));
            before.map(|before| before.id) == Some(object.id)
        });
        if made && named {
            Ok(())
        } else {
            Err(format!(
                "the log has another change than the requested one: {change:?}"
            ))
        }
    }
}

/// Checks that the revision of an answer is high enough for the requested read consistency.
pub(super) fn is_fresh(
    freshness: TestClientReadConsistency,
    revision: u64,
    floor: u64,
) -> Result<(), String> {
    let needed = match freshness {
        TestClientReadConsistency::Linearizable => floor,
        TestClientReadConsistency::AtLeast(revision) => revision,
        TestClientReadConsistency::Stale => 0,
    };
    if revision < needed {
        return Err(format!("stale answer: it must include revision {needed}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorid_directory::Rejection;

    use super::*;

    #[test]
    fn a_retried_settings_change_is_compared_with_its_last_attempt() {
        let request = RequestId::new(Revision(0), 1);
        let rejected = ModelCommandOutcome {
            revision: Revision(3),
            result: Err(Rejection::FeatureLevel {
                needed: FeatureLevel(14),
                current: FeatureLevel(1),
            }),
        };
        let accepted = ModelCommandOutcome {
            revision: Revision(5),
            result: Ok(None),
        };
        let mut model = DirectoryModelFromCommittedLog::default();
        model.outcomes.insert(request, vec![rejected, accepted]);
        let success_at = |revision| RecordedClientOperation {
            client: String::new(),
            login: None,
            request: TestClientRequest::ChangeRetention {
                request,
                tombstones_ms: 1,
                names_ms: 1,
            },
            cell: 0,
            called_at: 1,
            returned_at: 2,
            returned_ms: 2,
            committed: 6,
            answer: TestClientResponse::Directory { revision },
        };

        assert_eq!(model.explains(&success_at(6), 0), Ok(()));
        assert!(model.explains(&success_at(4), 0).is_err());
    }
}

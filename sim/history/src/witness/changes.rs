//! Checks the change records of the directory: each change has exactly one, and each subscriber of
//! the change stream receives every record once, in order.

use std::{
    collections::BTreeMap,
    iter,
    ops::Bound::{Excluded, Included, Unbounded},
};

use quorid_api::{
    AttributeChange, Change,
    proto::{self, EndChange, MemberChange, TokenChange, change},
};
use quorid_directory::{
    AttributeValue, ChangeRecord, DirectoryRecord, DirectoryWideChange, HistoryRecord,
    ObjectChangeKind, ObjectId, ObjectKind, ObjectView as _, PasswordEffect, Schema,
    StateChangeEvent,
};

use super::replay::DirectoryModelFromCommittedLog;
use crate::follower::{ChangesReceivedBySubscriber, TestSubscriberChangeSequence};

impl DirectoryModelFromCommittedLog {
    /// Checks that a command which changes something stores exactly one change record, and that
    /// other commands store none. Returns a description of the violation.
    pub(super) fn find_wrong_records(events: &[StateChangeEvent]) -> Option<String> {
        let changes = |event: &StateChangeEvent| {
            matches!(
                event,
                StateChangeEvent::ObjectStored(_)
                    | StateChangeEvent::ObjectRemoved { .. }
                    | StateChangeEvent::AttributeDefined(_)
                    | StateChangeEvent::Revoked(_)
                    | StateChangeEvent::SsoConfigured(_)
                    | StateChangeEvent::LevelRaised { .. }
            )
        };
        let records: Vec<&HistoryRecord> = events.iter().filter_map(recorded).collect();
        let holds = match (events.iter().any(changes), &records[..]) {
            (true, [_]) | (false, []) => true,
            (false, [HistoryRecord::Object(record)]) => {
                record.change_kind == ObjectChangeKind::Purged
            }
            (false, [HistoryRecord::Directory(record)]) => match record.change {
                DirectoryWideChange::Settings(_) | DirectoryWideChange::NameFreed { .. } => true,
                DirectoryWideChange::AttributeDefined(_)
                | DirectoryWideChange::Revoked(_)
                | DirectoryWideChange::Restored(_)
                | DirectoryWideChange::SsoConfigured { .. }
                | DirectoryWideChange::LevelRaised { .. } => false,
            },
            (_, _) => false,
        };
        (!holds).then(|| format!("wrong change records {records:?} for the events {events:?}"))
    }

    /// Checks that a subscriber of the change stream received exactly the changes that the
    /// committed log has.
    pub(super) fn explains_followed(
        &self,
        followed: &ChangesReceivedBySubscriber,
    ) -> Result<(), String> {
        let mut stretches = followed.sequences.iter();
        let explained = stretches.try_for_each(|stretch| self.explains_stretch(stretch));
        explained.map_err(|why| format!("subscriber {} of the change stream: {why}", followed.name))
    }

    fn explains_stretch(&self, stretch: &TestSubscriberChangeSequence) -> Result<(), String> {
        let mut upto = stretch.since;
        // Revision of the last change of each account or group that the subscriber has received.
        let mut versions: BTreeMap<ObjectId, u64> = BTreeMap::new();
        for (number, given) in stretch.batches.iter().enumerate() {
            let (changes, revision) = (&given.batch.changes, given.batch.revision);
            if revision < upto {
                return Err(format!(
                    "a message is complete up to revision {upto}, the next one only up to {revision}"
                ));
            }
            if revision > given.committed {
                return Err(format!(
                    "it received revision {revision}, which was not committed yet"
                ));
            }
            let first = changes
                .first()
                .map_or(revision + 1, |change| change.revision);
            // A subscriber that asks for all kept changes does not get changes whose records were
            // already discarded.
            let is_gone = |revision: u64| {
                let gone = self.forgotten.get(&revision);
                gone.is_some_and(|at| *at <= given.committed)
            };
            let from_the_oldest = number == 0 && stretch.since == 0;
            let mut expected = self
                .changes
                .range((Excluded(upto), Included(revision)))
                .skip_while(|(at, _)| from_the_oldest && **at < first && is_gone(**at));
            for change in changes {
                let next = expected.next();
                let Some((at, record)) = next.filter(|(at, _)| **at == change.revision) else {
                    let next = next.map(|(at, _)| at);
                    return Err(format!(
                        "after revision {upto} it received {change:?}, but the next change has revision {next:?}"
                    ));
                };
                let schema = self.model.schema();
                let given_as = without_present_names(change);
                let told = expected_change(*at, record, schema);
                // If the account or group was erased before the subscriber received the change, the
                // server may send the change record in redacted form.
                let redacted = self.redacted.get(at).filter(|at| **at <= given.committed);
                let is_redacted = |record: &ChangeRecord| {
                    let forms = [false, true].map(|keeps_permissions| {
                        HistoryRecord::Object(record.redacted(keeps_permissions))
                    });
                    forms
                        .iter()
                        .any(|form| given_as == expected_change(*at, form, schema))
                };
                if given_as != told && !redacted.and(record.object()).is_some_and(is_redacted) {
                    return Err(format!("it received {change:?} instead of {told:?}"));
                }
                if let Some(record) = record.object() {
                    self.is_next_of_its_objects(stretch.since, *at, record, &mut versions)?;
                }
            }
            if let Some((left_out, _)) = expected.next() {
                return Err(format!(
                    "the message is complete up to revision {revision}, but lacks the change of revision {left_out}"
                ));
            }
            upto = revision;
        }
        let is_gone = |committed| {
            let mut later = self.forgotten.range((Excluded(upto), Unbounded));
            later.any(|(_, at)| *at <= committed)
        };
        match stretch.gone {
            Some(committed) if !is_gone(committed) => Err(format!(
                "the server answered that changes after revision {upto} are discarded, but they are kept"
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that the change records of an account or group form a chain: each names the revision
    /// of the previous change.
    fn is_next_of_its_objects(
        &self,
        since: u64,
        revision: u64,
        record: &ChangeRecord,
        versions: &mut BTreeMap<ObjectId, u64>,
    ) -> Result<(), String> {
        let own = iter::once((record.id, record.previous));
        let left = record.groups.iter();
        let left = left.map(|left| (left.group, Some(left.previous)));
        for (id, previous) in own.chain(left) {
            let previous = previous.map(|previous| previous.0);
            let holds = match versions.insert(id, revision) {
                Some(last) => previous == Some(last),
                // The subscriber received no earlier change of this account or group. The previous
                // change is older than the subscription, or its record was discarded.
                None => previous.is_none_or(|previous| {
                    previous <= since || self.forgotten.contains_key(&previous)
                }),
            };
            if !holds {
                return Err(format!(
                    "the change of revision {revision} names {previous:?} as the previous change of {id}"
                ));
            }
        }
        Ok(())
    }
}

fn recorded(event: &StateChangeEvent) -> Option<&HistoryRecord> {
    let StateChangeEvent::ChangeRecorded { record, .. } = event else {
        return None;
    };
    Some(record)
}

/// Converts a change record into the message that a subscriber of the change stream receives.
/// Current names of other objects are left out.
fn expected_change(revision: u64, recorded: &HistoryRecord, schema: &Schema) -> Change {
    match recorded {
        HistoryRecord::Object(record) => told_of_object(revision, record, schema),
        HistoryRecord::Directory(record) => told_of_directory(revision, record),
    }
}

fn told_of_directory(revision: u64, record: &DirectoryRecord) -> Change {
    let value = |attribute: &str, before: Option<String>, after: Option<String>| AttributeChange {
        attribute: attribute.to_owned(),
        before: before.into_iter().collect(),
        after: after.into_iter().collect(),
        shadowed: false,
    };
    let some = |number: u64| Some(number.to_string());
    let (name, display_name, done, attributes) = match &record.change {
        DirectoryWideChange::Restored(_) => unreachable!("no command records a restore"),
        DirectoryWideChange::Settings(settings) => (
            "settings".to_owned(),
            "settings".to_owned(),
            change::Done::Changed,
            settings
                .iter()
                .map(|setting| {
                    value(
                        setting.setting.as_str(),
                        some(setting.before),
                        some(setting.after),
                    )
                })
                .collect(),
        ),
        DirectoryWideChange::AttributeDefined(attribute) => (
            format!("schema/{}", attribute.name),
            attribute.name.to_string(),
            change::Done::Created,
            vec![value("number", None, some(attribute.number.0.into()))],
        ),
        DirectoryWideChange::LevelRaised { before, after } => (
            "level".to_owned(),
            "feature level".to_owned(),
            change::Done::Changed,
            vec![value("level", some(before.0.into()), some(after.0.into()))],
        ),
        DirectoryWideChange::NameFreed { owner } => (
            "reserved_names".to_owned(),
            "reserved name".to_owned(),
            change::Done::Deleted,
            vec![value("owner", Some(format!("accounts/{owner}")), None)],
        ),
        DirectoryWideChange::Revoked(revocation) => (
            "certificates".to_owned(),
            format!("certificates of {}", revocation.holder),
            change::Done::Deleted,
            vec![value(
                "issued_until",
                None,
                Some(revocation.issued_until.to_string()),
            )],
        ),
        DirectoryWideChange::SsoConfigured {
            issuer,
            keys,
            settings: _,
        } => (
            "sso".to_owned(),
            "single sign-on".to_owned(),
            change::Done::Changed,
            vec![
                value("issuer", None, Some(issuer.clone())),
                value("signing_keys", None, some(*keys as u64)),
            ],
        ),
    };
    Change {
        revision,
        actor: record.stamp.author(),
        address: record
            .stamp
            .address()
            .map(ToString::to_string)
            .unwrap_or_default(),
        kind: proto::ObjectKind::Directory.into(),
        done: done.into(),
        name,
        display_name,
        attributes,
        password: change::Password::Kept.into(),
        ..Change::default()
    }
}

fn told_of_object(revision: u64, record: &ChangeRecord, schema: &Schema) -> Change {
    let groups: Vec<String> = record
        .groups
        .iter()
        .map(|membership| format!("groups/{}", membership.group))
        .collect();
    let (groups_left, groups_joined) = match record.change_kind {
        ObjectChangeKind::Restored => (Vec::new(), groups),
        ObjectChangeKind::Created
        | ObjectChangeKind::Changed
        | ObjectChangeKind::Deleted
        | ObjectChangeKind::Purged => (groups, Vec::new()),
    };
    let name = |kind, id: &ObjectId| match kind {
        ObjectKind::User | ObjectKind::Service => format!("accounts/{id}"),
        ObjectKind::Group => format!("groups/{id}"),
    };
    let kind = |kind| match kind {
        ObjectKind::User => proto::ObjectKind::User,
        ObjectKind::Service => proto::ObjectKind::ServiceAccount,
        ObjectKind::Group => proto::ObjectKind::Group,
    };
    let texts = |values: &[AttributeValue]| values.iter().map(ToString::to_string).collect();
    Change {
        groups: Vec::new(),
        revision,
        time: None,
        actor: record.stamp.author(),
        address: record
            .stamp
            .address()
            .map(ToString::to_string)
            .unwrap_or_default(),
        done: match record.change_kind {
            ObjectChangeKind::Created => change::Done::Created,
            ObjectChangeKind::Changed => change::Done::Changed,
            ObjectChangeKind::Deleted => change::Done::Deleted,
            ObjectChangeKind::Restored => change::Done::Restored,
            ObjectChangeKind::Purged => change::Done::Purged,
        }
        .into(),
        kind: kind(record.kind).into(),
        name: name(record.kind, &record.id),
        id: record.id.to_string(),
        display_name: record.name.clone(),
        attributes: record
            .attributes
            .iter()
            .map(|(number, values)| AttributeChange {
                attribute: schema.name(*number).name.to_string(),
                before: texts(&values.before),
                after: texts(&values.after),
                shadowed: schema.is_shadowed(&schema.name(*number).name),
            })
            .collect(),
        password: match record.password {
            PasswordEffect::Kept => change::Password::Kept,
            PasswordEffect::Set { .. } => change::Password::Set,
            PasswordEffect::Removed { .. } => change::Password::Removed,
        }
        .into(),
        members: record
            .members
            .iter()
            .map(|member| MemberChange {
                name: name(member.kind, &member.member),
                id: member.member.to_string(),
                display_name: String::new(),
                added: member.added,
                kind: kind(member.kind).into(),
            })
            .collect(),
        groups_left,
        groups_joined,
        tokens: record
            .tokens
            .iter()
            .map(|token| TokenChange {
                id: token.id.to_string(),
                label: token.label.as_str().to_owned(),
                created: token.created,
                purpose: token.purpose.as_str().to_owned(),
            })
            .collect(),
        reverts: record.reverts.map_or(0, |reverted| reverted.0),
        actor_login_name: String::new(),
        ends: record
            .ends
            .iter()
            .map(|end| EndChange {
                id: end.member.to_string(),
                ..EndChange::default()
            })
            .collect(),
        reason: record.reason.clone(),
    }
}

/// Clears the fields of a change message that depend on the time of the request, such as the
/// current names of other objects.
fn without_present_names(change: &Change) -> Change {
    let mut change = change.clone();
    change.time = None;
    change.actor_login_name.clear();
    change.groups.clear();
    for member in &mut change.members {
        member.display_name.clear();
    }
    for end in &mut change.ends {
        (end.display_name, end.before, end.after) = Default::default();
    }
    change
}

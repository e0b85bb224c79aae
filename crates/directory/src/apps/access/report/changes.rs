//! Gains and losses of access, and their causes in the history.
//!
//! An [`Entry`] is the access of one account to one resource at one moment. Changes are found by
//! comparing an account's entries before and after each history record that can affect them.

use std::collections::BTreeSet;

use strum::IntoStaticStr;

use super::{Catalog, Entry, Holder, Report, Resource, ResourceKind};
use crate::{
    apps::access::timeline::Moment,
    engine::view::StateView,
    history::{change_record::ChangeRecord, recorded::HistoryRecord},
    model::{ChangeAuthor, ChangeMetadata, Revision, Time, id::ObjectId, schema::MEMBER_RULE},
    permissions::is_privileged,
};

/// Maximum number of a group's records that are read to find the author of its rule.
const RULE_RECORDS_MAX: usize = 2_000;

/// The difference between two entries of an account for the same resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The user or the M2M app.
    pub holder: Holder,
    /// The resource to which its access has changed.
    pub resource: Resource,
    /// Whether the access has begun or ended.
    pub direction: Direction,
    /// New roles and scopes.
    pub gained: Vec<String>,
    /// Former roles and scopes.
    pub lost: Vec<String>,
    /// The chains of nested groups that give the access, by name: after the change, or before a
    /// loss.
    pub paths: Vec<Vec<String>>,
    /// The earliest known end of the access after the change, or before a loss.
    pub until: Time,
    /// `None` for a change that is only planned.
    pub cause: Option<Cause>,
}

impl Change {
    /// A change of an entry's access that concerns no roles or scopes.
    fn new(entry: &Entry, direction: Direction, cause: Option<&Cause>) -> Self {
        Self {
            holder: entry.holder.clone(),
            resource: entry.resource.clone(),
            direction,
            gained: Vec::new(),
            lost: Vec::new(),
            paths: entry.paths.clone(),
            until: expiry(entry).unwrap_or(Time::NEVER),
            cause: cause.cloned(),
        }
    }

    /// Whether the account gets anything.
    pub fn is_gain(&self) -> bool {
        self.direction == Direction::Gained || !self.gained.is_empty()
    }

    /// Whether the account loses anything.
    pub fn is_loss(&self) -> bool {
        self.direction == Direction::Lost || !self.lost.is_empty()
    }
}

/// The kinds of changes of access.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Direction {
    /// The access begins.
    Gained,
    /// The access ends.
    Lost,
    /// The access stays, with other roles or scopes.
    Changed,
    /// The access stays, with a later end.
    Renewed,
}

/// The origin of a change of access.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// A membership has ended, or an account has become valid or has expired, by this time.
    Time(Time),
    /// A record of the history.
    Record {
        /// Its revision.
        revision: Revision,
        /// Its time and author.
        stamp: ChangeMetadata,
        /// The username that the author had then; empty if it is no account, or was purged.
        author_name: String,
        /// The author's reason; usually empty.
        reason: String,
    },
}

impl<V: StateView> Report<'_, V> {
    /// The changes of an account's access in the period, in order.
    pub fn changes(&self, account: &ObjectId) -> Result<Vec<Change>, V::Error> {
        let timeline = self.period.first.timeline;
        // Computes the access of the account at a moment.
        let entries_at =
            |moment| Catalog::new(moment, self.scope, &self.services)?.assigned_entries(account);
        let mut previous_entries = self.catalog.assigned_entries(account)?;
        let mut changes = Vec::new();
        // Compute the access after each relevant record, and compare it with the access before.
        for revision in self.revisions(account)? {
            let record = timeline
                .present
                .recorded(revision)?
                .expect("the index was made from this state");
            let time = record.stamp().time;
            // The state just before the record, but at the record's time. It differs from the
            // moment after the record only by the record's own effect.
            let before = timeline.at(Revision(revision.0 - 1), time);
            let after_record = entries_at(Moment { revision, ..before })?;
            let unattributed = self.differences(&previous_entries, &after_record, None);
            if !unattributed.is_empty() {
                // Split the differences by cause: first the expiries and other effects of time
                // since the previous record, then what this record's author did.
                let before_record = entries_at(before)?;
                let by_time = Cause::Time(time);
                changes.extend(compare(&previous_entries, &before_record, Some(&by_time)));
                let by_record = self.record_cause(revision, record, before)?;
                changes.extend(self.differences(&before_record, &after_record, Some(&by_record)));
            }
            previous_entries = after_record;
        }
        // Add the effects of time between the last record and the end of the period.
        let last = self.period.last;
        let by_time = Cause::Time(last.time);
        let last_entries = entries_at(last)?;
        changes.extend(compare(&previous_entries, &last_entries, Some(&by_time)));
        // With `only_privileged`, omit an account that was privileged at neither end of the period,
        // unless one of its roles changed in between.
        let concerns_role = |change: &Change| change.resource.kind == ResourceKind::Role;
        if self.query.only_privileged
            && !changes.iter().any(concerns_role)
            && !is_privileged(&self.period.first, account)?
            && !is_privileged(&last, account)?
        {
            changes.clear();
        }
        Ok(changes)
    }

    /// Like [`compare`], with renewals if the query asks for them.
    fn differences(&self, before: &[Entry], after: &[Entry], cause: Option<&Cause>) -> Vec<Change> {
        let mut changes = compare(before, after, cause);
        if self.query.with_renewals {
            changes.extend(renewals(before, after, cause));
        }
        changes
    }

    /// Describes the record at `revision` as a cause. Its author is named as of `before`.
    fn record_cause(
        &self,
        revision: Revision,
        record: HistoryRecord,
        before: Moment<'_, V>,
    ) -> Result<Cause, V::Error> {
        let mut stamp = record.stamp().clone();
        let record = record.into_object();
        // If the server applied a group's membership rule, attribute the change to whoever set the
        // rule.
        if let Some(step) = record.as_ref().filter(|record| record.is_rule_step()) {
            stamp.actor = self.rule_author(step)?.unwrap_or(stamp.actor);
        }
        let author = match &stamp.actor {
            ChangeAuthor::Account(id) => before.cached(id)?,
            ChangeAuthor::Admin(_) | ChangeAuthor::Unauthenticated => None,
        };
        let author_name = author.map(|author| author.name().to_owned());
        Ok(Cause::Record {
            revision,
            stamp,
            author_name: author_name.unwrap_or_default(),
            reason: record.map(|record| record.reason).unwrap_or_default(),
        })
    }

    /// Who last set the membership rule that the server applied in the record `step`. `None` if the
    /// group's recent history does not show it.
    fn rule_author(&self, step: &ChangeRecord) -> Result<Option<ChangeAuthor>, V::Error> {
        let history = self.period.first.timeline.present;
        let mut next = step.previous;
        for _ in 0..RULE_RECORDS_MAX {
            let Some(revision) = next else { break };
            let Some(record) = history.change(revision)? else {
                break;
            };
            if record.id == step.id && record.attributes.contains_key(&MEMBER_RULE) {
                return Ok(Some(record.stamp.actor));
            }
            next = record.previous_version(&step.id);
        }
        Ok(None)
    }

    /// The revisions in the period that have changed anything which decisions about this account
    /// read.
    fn revisions(&self, account: &ObjectId) -> Result<BTreeSet<Revision>, V::Error> {
        let timeline = self.period.first.timeline;
        let mut revisions: BTreeSet<_> = timeline.level_raises().collect();
        for id in timeline.outer_groups(account)?.iter().chain([account]) {
            revisions.extend(timeline.edits(id).chain(timeline.membership_changes(id)));
        }
        for id in &self.services {
            revisions.extend(timeline.edits(id));
        }
        revisions.retain(|revision| {
            self.period.first.revision < *revision && *revision <= self.period.last.revision
        });
        Ok(revisions)
    }
}

/// The differences between two lists of one account's entries. Changed paths and expiries are
/// ignored.
pub(super) fn compare(before: &[Entry], after: &[Entry], cause: Option<&Cause>) -> Vec<Change> {
    let change =
        |entry: &Entry, direction, old: &BTreeSet<String>, new: &BTreeSet<String>| Change {
            gained: new.difference(old).cloned().collect(),
            lost: old.difference(new).cloned().collect(),
            ..Change::new(entry, direction, cause)
        };
    // `None` if there is no access: the resource has no entry, or its entry is a denial.
    let permissions_in = |entries: &[Entry], resource| {
        entries
            .iter()
            .find(|entry| entry.resource.is_same(resource))
            .and_then(permissions)
    };
    let none = BTreeSet::new();
    let mut changes = Vec::new();
    for entry in before {
        if let (Some(old), None) = (permissions(entry), permissions_in(after, &entry.resource)) {
            changes.push(change(entry, Direction::Lost, &old, &none));
        }
    }
    for entry in after {
        match (permissions_in(before, &entry.resource), permissions(entry)) {
            (None, Some(new)) => changes.push(change(entry, Direction::Gained, &none, &new)),
            (Some(old), Some(new)) if old != new => {
                changes.push(change(entry, Direction::Changed, &old, &new))
            }
            _ => {}
        }
    }
    changes
}

/// The entries whose access ends later than before, and is otherwise the same.
fn renewals(before: &[Entry], after: &[Entry], cause: Option<&Cause>) -> Vec<Change> {
    let renewal = |entry: &Entry| {
        let old = before
            .iter()
            .find(|old| old.resource.is_same(&entry.resource))?;
        let until = expiry(entry)?;
        let is_renewed = until > expiry(old)? && permissions(old) == permissions(entry);
        is_renewed.then(|| Change::new(entry, Direction::Renewed, cause))
    };
    after.iter().filter_map(renewal).collect()
}

/// The expiry of an entry's access; `None` if access is denied.
fn expiry(entry: &Entry) -> Option<Time> {
    Some(entry.decision.as_ref().ok()?.until)
}

/// The roles and scopes of an entry; `None` if access is denied.
fn permissions(entry: &Entry) -> Option<BTreeSet<String>> {
    let admission = entry.decision.as_ref().ok()?;
    let names = admission.roles.iter().chain(&admission.scopes);
    Some(names.cloned().collect())
}

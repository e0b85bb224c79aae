//! Gains and losses of access, and their causes in the history.

use std::collections::BTreeSet;

use strum::IntoStaticStr;

use super::{Catalog, Entry, Holder, Report, Resource};
use crate::{
    apps::access::timeline::Moment,
    engine::view::StateView,
    model::{ChangeAuthor, ChangeMetadata, Revision, Time, id::ObjectId},
};

/// The difference between two entries of an account for the same thing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The person or the machine.
    pub holder: Holder,
    /// The thing to which its access has changed.
    pub resource: Resource,
    /// Whether the access has begun or ended.
    pub direction: Direction,
    /// New roles and scopes.
    pub gained: Vec<String>,
    /// Former roles and scopes.
    pub lost: Vec<String>,
    /// The paths after the change, or before a loss.
    pub paths: Vec<Vec<String>>,
    /// `None` for a change that is only planned.
    pub cause: Option<Cause>,
}

impl Change {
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
        /// The login name that the author had then; empty if it is no account, or was purged.
        author_name: String,
        /// The author's reason; usually empty.
        reason: String,
    },
}

impl<V: StateView> Report<'_, V> {
    /// The changes of an account's access in the period, in order.
    pub fn changes(&self, account: &ObjectId) -> Result<Vec<Change>, V::Error> {
        let timeline = self.period.first.timeline;
        let entries =
            |moment| Catalog::new(moment, self.scope, &self.services)?.entries(account, false);
        let mut known = self.catalog.entries(account, false)?;
        let mut changes = Vec::new();
        for revision in self.revisions(account)? {
            let record = timeline
                .present
                .recorded(revision)?
                .expect("the index was made from this state");
            let stamp = record.stamp().clone();
            let before = timeline.at(Revision(revision.0 - 1), stamp.time);
            let after = entries(Moment { revision, ..before })?;
            if !compare(&known, &after, None).is_empty() {
                // The author is not to blame for what time has done since the last record.
                let between = entries(before)?;
                changes.extend(compare(&known, &between, Some(&Cause::Time(stamp.time))));
                let author = match &stamp.actor {
                    ChangeAuthor::Account(id) => before.shared(id)?,
                    ChangeAuthor::Operator(_) | ChangeAuthor::Unauthenticated => None,
                };
                let cause = Cause::Record {
                    revision,
                    stamp,
                    author_name: author
                        .map(|author| author.name().to_owned())
                        .unwrap_or_default(),
                    reason: record
                        .into_object()
                        .map(|record| record.reason)
                        .unwrap_or_default(),
                };
                changes.extend(compare(&between, &after, Some(&cause)));
            }
            known = after;
        }
        let last = self.period.last;
        changes.extend(compare(
            &known,
            &entries(last)?,
            Some(&Cause::Time(last.time)),
        ));
        Ok(changes)
    }

    /// The revisions in the period that have changed anything which decisions about this account read.
    fn revisions(&self, account: &ObjectId) -> Result<BTreeSet<Revision>, V::Error> {
        let timeline = self.period.first.timeline;
        let mut revisions = BTreeSet::from_iter(timeline.raises());
        for id in timeline.groups_around(account)?.iter().chain([account]) {
            revisions.extend(timeline.edits(id).chain(timeline.moves(id)));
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

/// The differences between two lists of one account's entries. Other paths or ends are none.
pub(super) fn compare(before: &[Entry], after: &[Entry], cause: Option<&Cause>) -> Vec<Change> {
    let change =
        |entry: &Entry, direction, old: &BTreeSet<String>, new: &BTreeSet<String>| Change {
            holder: entry.holder.clone(),
            resource: entry.resource.clone(),
            direction,
            gained: new.difference(old).cloned().collect(),
            lost: old.difference(new).cloned().collect(),
            paths: entry.paths.clone(),
            cause: cause.cloned(),
        };
    let rights_in = |entries: &[Entry], resource| {
        entries
            .iter()
            .find(|entry| entry.resource.is(resource))
            .and_then(rights)
    };
    let none = BTreeSet::new();
    let mut changes = Vec::new();
    for entry in before {
        if let (Some(old), None) = (rights(entry), rights_in(after, &entry.resource)) {
            changes.push(change(entry, Direction::Lost, &old, &none));
        }
    }
    for entry in after {
        match (rights_in(before, &entry.resource), rights(entry)) {
            (None, Some(new)) => changes.push(change(entry, Direction::Gained, &none, &new)),
            (Some(old), Some(new)) if old != new => {
                changes.push(change(entry, Direction::Changed, &old, &new))
            }
            _ => {}
        }
    }
    changes
}

/// The roles and scopes of an entry; `None` for a refusal.
fn rights(entry: &Entry) -> Option<BTreeSet<String>> {
    let admission = entry.decision.as_ref().ok()?;
    Some(
        admission
            .roles
            .iter()
            .chain(&admission.scopes)
            .cloned()
            .collect(),
    )
}

//! Pages of search results that a client selects by their index, as SCIM's `startIndex` does.
//!
//! Finding such a page and the number of all results takes a search from the first object to the
//! last. For a client that reads all accounts page by page, the total time would grow with the
//! square of their number. So the server remembers where recent pages of unfiltered lists have
//! ended, and corrects these positions by the history of changes.

use std::collections::VecDeque;

use parking_lot::Mutex;
use quorid_directory::{
    AttributeNumber, ChangeRecord, ObjectChangeKind, ObjectId, ObjectKind, Revision, SearchFilter,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{Reader, RunningDirectorySearch};
use crate::ServiceError;

/// Number of page ends in lists of accounts or groups that a server remembers.
const POSITIONS_MAX: usize = 64;
/// Maximum size of the changes by which a position is corrected, in bytes as stored.
const CHANGES_BYTES_MAX: u64 = 1024 * 1024;

/// The ends of the pages that clients have read last, the newest first.
#[derive(Debug, Default)]
pub(crate) struct RecentListPositions(Mutex<VecDeque<ListPosition>>);

/// A list whose length can be kept up to date from the change history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct List {
    kinds: &'static [ObjectKind],
    /// Attribute that each object of the list has.
    required: Option<AttributeNumber>,
}

/// Position in a list, in the order of its ids.
#[derive(Debug, Clone, Copy)]
struct ListPosition {
    list: List,
    /// Id after which the list continues.
    after: ObjectId,
    /// Revision at which `objects_before` and `total` were counted.
    revision: Revision,
    /// Number of objects whose id is `after` or lower.
    objects_before: usize,
    /// Number of all objects in the list.
    total: usize,
}

impl Reader {
    /// Counts all users, or those who have an attribute. The first call reads all users; later
    /// calls only read recent changes.
    pub async fn count_users(
        &self,
        required: Option<AttributeNumber>,
    ) -> Result<usize, ServiceError> {
        let kinds = ObjectKind::USERS;
        let mut conditions = vec![SearchFilter::Kinds(kinds)];
        conditions.extend(required.map(|attribute| SearchFilter::Present { attribute }));
        let search = self.search(SearchFilter::And(conditions), None).await?;
        // Cached counts are shared between clients, so use them only if this client may see the
        // attribute.
        let list = required
            .is_none_or(|attribute| self.shows_of_users(attribute))
            .then_some(List { kinds, required });
        // Ask for an empty page, because only the total is needed.
        let (_, total) = self.page_and_total(list, search, 0, 0).await?;
        Ok(total)
    }

    /// Returns the ids of up to `limit` results of a new search after the first `skip`, and the
    /// number of all results.
    pub async fn page_by_index(
        &self,
        search: RunningDirectorySearch,
        skip: usize,
        limit: usize,
    ) -> Result<(Vec<ObjectId>, usize), ServiceError> {
        let list = only_kinds(&search.filter).map(|kinds| List {
            kinds,
            required: None,
        });
        self.page_and_total(list, search, skip, limit).await
    }

    /// Like [`page_by_index`](Self::page_by_index). `list` is the key of the remembered positions;
    /// `None` if the positions of this search cannot be remembered.
    async fn page_and_total(
        &self,
        list: Option<List>,
        mut search: RunningDirectorySearch,
        skip: usize,
        limit: usize,
    ) -> Result<(Vec<ObjectId>, usize), ServiceError> {
        // Start at the nearest remembered position. Changes since then may have moved it past
        // `skip`, which makes it unusable.
        let cached = match list.and_then(|list| self.positions.nearest(list, skip, self.revision)) {
            Some(cached) => cached
                .advance_to(&self.view)?
                .filter(|position| position.objects_before <= skip),
            None => None,
        };
        search.after = cached.map(|position| position.after);
        let mut ids = Vec::new();
        // Number of objects from the start of the list up to where the search is.
        let mut counted = cached.map_or(0, |position| position.objects_before);
        // A cached position has the total, so the search stops when the page is full. Without one,
        // it continues to the end to count all results.
        while !search.has_ended() && (cached.is_none() || ids.len() < limit) {
            let remaining = match cached {
                Some(_) => skip.saturating_add(limit) - counted,
                None => usize::MAX,
            };
            for object in self.next(&mut search, remaining).await? {
                counted += 1;
                if counted > skip && ids.len() < limit {
                    ids.push(object.id);
                }
            }
        }
        let total = cached.map_or(counted, |position| position.total);
        if let Some(list) = list {
            // Also remember the start of the list, because apps ask for the first page or the total
            // again and again, to test their connection.
            let start = ListPosition {
                list,
                after: ObjectId::from_bytes([0; 16]),
                revision: self.revision,
                objects_before: 0,
                total,
            };
            self.positions.remember(start);
            if let Some(&after) = ids.last() {
                let objects_before = skip + ids.len();
                self.positions.remember(ListPosition {
                    after,
                    objects_before,
                    ..start
                });
            }
        }
        Ok((ids, total))
    }
}

/// The kinds of objects that a filter selects, if it has no other condition.
fn only_kinds(filter: &SearchFilter) -> Option<&'static [ObjectKind]> {
    if let SearchFilter::And(all) = filter
        && let [SearchFilter::Kinds(kinds)] = all.as_slice()
    {
        return Some(kinds);
    }
    None
}

impl RecentListPositions {
    /// Returns the last position in a list that follows at most `skip` objects, and is not newer
    /// than `revision`.
    fn nearest(&self, list: List, skip: usize, revision: Revision) -> Option<ListPosition> {
        let all = self.0.lock();
        let usable = all.iter().filter(|position| {
            position.list == list
                && position.objects_before <= skip
                && position.revision <= revision
        });
        usable
            .max_by_key(|position| (position.objects_before, position.revision))
            .copied()
    }

    fn remember(&self, position: ListPosition) {
        let mut all = self.0.lock();
        all.retain(|older| older.list != position.list || older.after != position.after);
        all.push_front(position);
        all.truncate(POSITIONS_MAX);
    }
}

impl List {
    /// Returns 1 if an object joins the list with this change, -1 if it leaves, and otherwise 0.
    /// `None` if the history cannot tell.
    fn growth(self, record: &ChangeRecord) -> Option<isize> {
        let Some(attribute) = self.required else {
            return Some(match record.change_kind {
                ObjectChangeKind::Created | ObjectChangeKind::Restored => 1,
                ObjectChangeKind::Deleted => -1,
                ObjectChangeKind::Changed | ObjectChangeKind::Purged => 0,
            });
        };
        // A purge erases the values in earlier records, so they can no longer be counted.
        if record.change_kind == ObjectChangeKind::Purged {
            return None;
        }
        let Some(values) = record.attributes.get(&attribute) else {
            return Some(0);
        };
        Some(match (values.before.is_empty(), values.after.is_empty()) {
            (true, false) => 1,  // The attribute gets its first value.
            (false, true) => -1, // It loses its last value.
            (true, true) | (false, false) => 0,
        })
    }
}

impl ListPosition {
    /// Returns this position with the numbers at the revision of `view`. `None` if there were too
    /// many changes since, or the history no longer has all of them.
    fn advance_to(mut self, view: &ReadView) -> Result<Option<Self>, Fault> {
        if view.changes_floor()? > self.revision {
            return Ok(None);
        }
        let mut bytes = 0;
        let mut is_growth_known = true;
        // The callback returns whether to continue.
        view.changes(self.revision, |_, record| {
            if let Some(record) = record.object()
                && self.list.kinds.contains(&record.kind)
            {
                let Some(added) = self.list.growth(record) else {
                    is_growth_known = false;
                    return Ok(false);
                };
                self.total = self.total.saturating_add_signed(added);
                if record.id <= self.after {
                    self.objects_before = self.objects_before.saturating_add_signed(added);
                }
            }
            bytes += record.bytes();
            Ok(bytes <= CHANGES_BYTES_MAX)
        })?;
        self.revision = view.revision()?;
        Ok((is_growth_known && bytes <= CHANGES_BYTES_MAX).then_some(self))
    }
}

//! Finds the objects on one page of a list. In a large directory, a search without an index may
//! stop early, so that the page loads quickly.

use std::{cmp::Ordering, time::Duration};

use quorid_directory::{
    AttributeNumber, DirectoryObject, FAMILY_NAME, GROUP_NAME, LOGIN_NAME, MAIL, ObjectId,
    ObjectKind, SearchFilter, Username,
};
use quorid_service::{Reader, RunningDirectorySearch, ServiceError};
use tokio::time::Instant;

use super::{ListKind, columns::ListColumn, query::ListQuery};

/// Time after which the search for a page ends, unless the visitor wants a complete one.
const SEARCH_TIME_MAX: Duration = Duration::from_millis(25);
/// Number of objects that a search examines in any case, so that a small directory has only
/// complete results.
const EXAMINED_MIN: usize = 1_000;
const FIRST_ID: ObjectId = ObjectId::from_bytes([0; 16]);
/// Sorts after every id, so that a position with it is past all objects with its key.
const LAST_ID: ObjectId = ObjectId::from_bytes([0xff; 16]);

/// The objects on a page of a list.
#[derive(Default)]
pub(crate) struct ListPage {
    pub(crate) objects: Vec<DirectoryObject>,
    /// Position after which the list continues. `None` at its end.
    pub(super) next: Option<ListPosition>,
    /// Whether the time limit was reached before the page was complete.
    pub(crate) is_unfinished: bool,
}

/// Position in a list: the sort key and the id of an object. A list that is not sorted by a
/// column has an empty key, and continues in the order of ids.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ListPosition {
    pub(super) key: String,
    pub(super) id: ObjectId,
}

/// Finds up to `limit` objects of some kinds by a part of their name, the best matches first.
pub(crate) async fn by_text(
    reader: &Reader,
    kinds: &[ObjectKind],
    text: &str,
    limit: usize,
) -> Result<Vec<DirectoryObject>, ServiceError> {
    let query = ListQuery {
        kind: if kinds == ObjectKind::GROUPS {
            ListKind::Groups
        } else {
            ListKind::Users
        },
        includes_all_accounts: kinds == ObjectKind::ACCOUNTS,
        text: text.to_owned(),
        ..ListQuery::default()
    };
    match query.filter(reader)? {
        Some(filter) => Ok(find(reader, &query, filter, None, limit).await?.objects),
        None => Ok(Vec::new()),
    }
}

/// Finds the first accounts that match a filter, in the order of their usernames.
pub(crate) async fn by_filter(
    reader: &Reader,
    filter: SearchFilter,
    limit: usize,
) -> Result<ListPage, ServiceError> {
    let query = ListQuery {
        includes_all_accounts: true,
        ..ListQuery::default()
    };
    find(reader, &query, filter, None, limit).await
}

/// Finds up to `limit` objects of a list that follow the position `after`. `filter` is that of the
/// query.
pub(super) async fn find(
    reader: &Reader,
    query: &ListQuery,
    filter: SearchFilter,
    after: Option<ListPosition>,
    limit: usize,
) -> Result<ListPage, ServiceError> {
    // A search returns objects in the order of their ids. It can resume at the id of `after` only
    // if the list has that order too, and not that of a column.
    let after_id = match &after {
        Some(position) if query.sorted_by().is_none() => Some(position.id),
        Some(_) | None => None,
    };
    let search = reader.search(filter, after_id).await?;
    // A list in the order of usernames can follow their index, and stop at a full page. That pays
    // only if no other index narrows the search (`is_scan`). The index is read only forwards, and
    // service accounts are so few among the usernames that the search index finds them sooner.
    let follows_usernames =
        search.is_scan() && !query.is_descending && query.kind != ListKind::ServiceAccounts;
    let scan = ListScan {
        reader,
        query,
        search,
        limit,
        deadline: (!query.is_complete).then(|| Instant::now() + SEARCH_TIME_MAX),
    };
    match query.sorted_by() {
        None => scan.by_relevance(after.is_none()).await,
        Some(ListColumn::Username) if follows_usernames => scan.by_username(after).await,
        Some(column) => scan.by_column(column, after).await,
    }
}

/// The search for one page of a list, with a method for each order of the list.
struct ListScan<'a> {
    reader: &'a Reader,
    query: &'a ListQuery,
    search: RunningDirectorySearch,
    limit: usize,
    /// `None` for a complete search.
    deadline: Option<Instant>,
}

impl ListScan<'_> {
    /// Whether objects are left to examine, and the search may go on: until its deadline, but at
    /// least for [`EXAMINED_MIN`] objects.
    fn should_continue(&self) -> bool {
        let has_time = self
            .deadline
            .is_none_or(|deadline| Instant::now() < deadline);
        !self.search.has_ended() && (has_time || self.search.examined() < EXAMINED_MIN)
    }

    /// Lists the objects whose names begin with the text, and then the other matches in the order
    /// of their ids. The search index finds them quickly, so the deadline does not apply.
    async fn by_relevance(mut self, is_first_page: bool) -> Result<ListPage, ServiceError> {
        let mut objects = Vec::new();
        for (attribute, prefix) in self.prefixes() {
            let found = self
                .reader
                .find_by_prefix(&self.search, attribute, &prefix, self.limit)?;
            self.add_new(&mut objects, found);
        }
        // Only the first page shows the prefix matches. Every page needs their ids, to skip them
        // when the search below finds them again.
        let by_prefix: Vec<_> = objects.iter().map(|object| object.id).collect();
        if !is_first_page {
            objects.clear();
        }
        while objects.len() < self.limit && !self.search.has_ended() {
            let mut found = self
                .reader
                .next(&mut self.search, self.limit - objects.len())
                .await?;
            found.retain(|object| !by_prefix.contains(&object.id));
            self.add_new(&mut objects, found);
        }
        // If prefix matches have filled the page, the search has not started, so the next page
        // starts it from the first id.
        let next = (!self.search.has_ended()).then(|| ListPosition {
            key: String::new(),
            id: self.search.after().unwrap_or(FIRST_ID),
        });
        Ok(ListPage {
            objects,
            next,
            is_unfinished: false,
        })
    }

    /// The prefixes to look up in the indexes: the text as a name and as an email address, and its
    /// last word as a family name.
    fn prefixes(&self) -> Vec<(AttributeNumber, String)> {
        let text = &self.query.text;
        if self.query.lists_groups() {
            return vec![(GROUP_NAME, text.clone())];
        }
        let name =
            Username::parse(text).map_or_else(|_| text.clone(), |name| name.as_str().to_owned());
        let last_word = text.rsplit(' ').next().unwrap_or(text);
        vec![
            (LOGIN_NAME, name),
            (MAIL, text.clone()),
            (FAMILY_NAME, last_word.to_owned()),
        ]
    }

    /// Appends the objects of `found` that belong to the list and are not in `objects` yet, up to
    /// the limit.
    fn add_new(&self, objects: &mut Vec<DirectoryObject>, found: Vec<DirectoryObject>) {
        for object in found {
            let is_new = objects.iter().all(|known| known.id != object.id);
            if is_new && objects.len() < self.limit && self.query.accepts(self.reader, &object) {
                objects.push(object);
            }
        }
    }

    /// Follows the index of usernames, and stops when the page is full.
    async fn by_username(mut self, after: Option<ListPosition>) -> Result<ListPage, ServiceError> {
        let mut objects = Vec::new();
        // `next_by_username` advances this to the last username that it has examined.
        let mut last_examined = after.map(|cursor| cursor.key).unwrap_or_default();
        // Read beyond `limit`, to tell whether there is a next page.
        while objects.len() <= self.limit && self.should_continue() {
            let found = self
                .reader
                .next_by_username(&mut self.search, &mut last_examined)
                .await?;
            objects.extend(
                found
                    .into_iter()
                    .filter(|object| self.query.accepts(self.reader, object)),
            );
        }
        let is_full = objects.len() > self.limit;
        objects.truncate(self.limit);
        // After a full page, continue at its last row. Otherwise all matches up to `last_examined`
        // are on this page, so continue there.
        let key = match objects.last() {
            Some(last) if is_full => last.username().to_owned(),
            Some(_) | None => last_examined,
        };
        let has_more = is_full || !self.search.has_ended();
        Ok(ListPage {
            next: has_more.then_some(ListPosition { key, id: LAST_ID }),
            is_unfinished: has_more && objects.len() < self.limit,
            objects,
        })
    }

    /// Scans all matches, and keeps those that sort first. An unfinished page has no `next`,
    /// because unscanned objects could belong on it.
    async fn by_column(
        mut self,
        column: ListColumn,
        after: Option<ListPosition>,
    ) -> Result<ListPage, ServiceError> {
        let is_descending = self.query.is_descending;
        let compare = |one: &ListPosition, other: &ListPosition| {
            if is_descending {
                other.cmp(one)
            } else {
                one.cmp(other)
            }
        };
        // The objects that sort first so far, in order. One more than `limit` is kept, to tell
        // whether there is a next page.
        let mut best: Vec<(ListPosition, DirectoryObject)> = Vec::new();
        while self.should_continue() {
            for object in self.reader.next(&mut self.search, usize::MAX).await? {
                let position = ListPosition {
                    key: column.key(self.reader, &object)?,
                    id: object.id,
                };
                let is_after_cursor = after
                    .as_ref()
                    .is_none_or(|after| compare(&position, after) == Ordering::Greater);
                let rank =
                    best.partition_point(|(known, _)| compare(known, &position) == Ordering::Less);
                let is_among_best = rank <= self.limit;
                if is_after_cursor && is_among_best && self.query.accepts(self.reader, &object) {
                    // If `best` is full, its last object makes room.
                    best.truncate(self.limit);
                    best.insert(rank, (position, object));
                }
            }
        }
        let has_more = best.len() > self.limit && self.search.has_ended();
        best.truncate(self.limit);
        let next = match best.last() {
            Some((position, _)) if has_more => Some(position.clone()),
            Some(_) | None => None,
        };
        Ok(ListPage {
            next,
            objects: best.into_iter().map(|(_, object)| object).collect(),
            is_unfinished: !self.search.has_ended(),
        })
    }
}

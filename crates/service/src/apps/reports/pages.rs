//! Finds the period of a report in the history, and computes one page of it.

use std::ops::Bound;

use quorid_directory::{
    ObjectId, Rejection, Revision, StateView as _, Time,
    access::{
        report::{Cause, Change, Entry, Holder, Obstacle, Query, Report},
        timeline::{Index, Setup, Timeline},
    },
};
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::Instant;

use super::{Cursor, Error, Page, Point, Request, TIME_LIMIT, last_use};
use crate::{
    ServiceError,
    history::changes::{check_since, last_before},
};

/// Soft limit of a page's size: once it is reached, no more accounts are added. gRPC libraries
/// accept messages of 4 MiB.
const BYTES_MAX: usize = 3 << 20;
/// Like [`BYTES_MAX`], for a report about the present. It is lower because encoding a page delays
/// logins on the same thread. Pages about the past stay large, because each reads the history
/// again.
const PRESENT_BYTES_MAX: usize = 768 << 10;
/// Maximum size of the index of a period. It is enough for five million changes of members.
const INDEX_BYTES_MAX: usize = 256 << 20;

/// A row of a report.
pub(super) trait Row: Sized + Send + 'static {
    /// Approximate size in a response: the lengths of the texts, plus rough constants for ids,
    /// times and framing.
    fn bytes(&self) -> usize;

    /// Adds the facts that the history does not have to a page about a past time.
    fn complete(_rows: &mut [Self], _view: &ReadView, _time: Time) -> Result<(), Fault> {
        Ok(())
    }
}

impl Row for Entry {
    fn bytes(&self) -> usize {
        let permissions = self
            .decision
            .iter()
            .flat_map(|admission| admission.roles.iter().chain(&admission.scopes));
        let refusal_bytes = if self.decision.is_ok() { 0 } else { 100 };
        let texts = self.paths.iter().flatten().chain(permissions);
        let texts = texts.chain(&self.clients).chain([&self.resource.name]);
        refusal_bytes + row_bytes(&self.holder, texts)
    }

    fn complete(rows: &mut [Self], view: &ReadView, time: Time) -> Result<(), Fault> {
        last_use::fill(rows, view, time)
    }
}

impl Row for Change {
    fn bytes(&self) -> usize {
        let cause_bytes = match &self.cause {
            Some(Cause::Record {
                author_name,
                reason,
                ..
            }) => 80 + author_name.len() + reason.len(),
            Some(Cause::Time(_)) | None => 40,
        };
        let texts = self.paths.iter().flatten().chain([&self.resource.name]);
        cause_bytes + row_bytes(&self.holder, texts.chain(&self.gained).chain(&self.lost))
    }
}

/// Approximate size of a row with these texts.
fn row_bytes<'a>(holder: &'a Holder, texts: impl Iterator<Item = &'a String>) -> usize {
    120 + texts
        .chain([&holder.login_name, &holder.real_name])
        .map(|text| text.len() + 3)
        .sum::<usize>()
}

/// Computes one page. With `since`, the report covers a period; otherwise its start and end are the
/// same point. `rows` computes the rows of one account.
pub(super) fn read<T: Row>(
    view: &ReadView,
    setup: Setup,
    now: Time,
    request: Request,
    since: Option<Time>,
    rows: fn(&Report<'_, ReadView>, &ObjectId) -> Result<Vec<T>, Fault>,
) -> Result<Page<T>, Error> {
    let end = end_point(view, &request, now)?;
    let start = since.map_or(Ok(end), |since| start_point(view, since, end))?;
    let index = index_changes(view, start.revision)?;
    let timeline = Timeline::new(view, setup, start.revision, index)?;
    let query = Query {
        is_present: request.time.is_none(),
        ..request.query
    };
    let report = Report::new(
        query,
        timeline.at(start.revision, start.time),
        timeline.at(end.revision, end.time),
    )?;
    let revision = view.revision()?;
    let report = report.map_err(|obstacle| obstacle_error(obstacle, revision))?;
    let mut candidates = report.candidates()?;

    let is_about_past = request.time.is_some() || since.is_some();
    let mut restores = view.restores()?;
    restores.retain(|restore| is_about_past && restore.overlaps(start.time, end.time));
    // Only the first page lists purged accounts and restores.
    if request.cursor.is_some() {
        candidates.purged.clear();
        restores.clear();
    }
    let mut page = Page {
        rows: Vec::new(),
        purged: candidates.purged,
        restores,
        point: end,
        next: None,
    };

    let after = request
        .cursor
        .map_or(Bound::Unbounded, |cursor| Bound::Excluded(cursor.after));
    let mut accounts = candidates.accounts.range((after, Bound::Unbounded));
    let bytes_max = if is_about_past {
        BYTES_MAX
    } else {
        PRESENT_BYTES_MAX
    };
    let started = Instant::now();
    // The estimate begins with the ids of the purged objects, at about 40 bytes each.
    let mut size = 40 * page.purged.len();
    while let Some(&account) = accounts.next() {
        let account_rows = rows(&report, &account)?;
        size += account_rows.iter().map(Row::bytes).sum::<usize>();
        page.rows.extend(account_rows);
        if page.rows.len() >= request.rows || size >= bytes_max || started.elapsed() > TIME_LIMIT {
            // The page is full. It gets a cursor only if another account follows.
            page.next = accounts.next().map(|_| Cursor {
                point: end,
                after: account,
            });
            break;
        }
    }
    if request.time.is_some() {
        T::complete(&mut page.rows, view, end.time)?;
    }
    Ok(page)
}

/// Returns the point of a report, or the end of its period.
fn end_point(view: &ReadView, request: &Request, now: Time) -> Result<Point, Error> {
    if let Some(cursor) = request.cursor {
        return Ok(cursor.point);
    }
    let Some(time) = request.time else {
        if request.revision.is_some() {
            let why = "a revision must be specified together with its time";
            return Err(Error::Invalid(why.to_owned()));
        }
        return Ok(Point {
            revision: view.revision()?,
            time: now,
        });
    };
    // Only days are compared, so a later time of today is accepted.
    if time.day() > now.day() {
        return Err(Error::Invalid(format!("{time} is in the future")));
    }
    if let Some(revision) = request.revision {
        return Ok(Point { revision, time });
    }
    // `time.after(1)` is 1 ms later, so that changes made at `time` itself count.
    let Some(revision) = last_change_before(view, time.after(1))? else {
        return Err(before_history_error(view, time)?);
    };
    Ok(Point {
        revision,
        time: time.min(now),
    })
}

/// Returns the point just before the period that begins at `since`. If the history was never
/// pruned, the period may begin before the directory was created.
fn start_point(view: &ReadView, since: Time, end: Point) -> Result<Point, Error> {
    if since > end.time {
        return Err(Error::Invalid(format!(
            "the period begins at {since}, after its end at {}",
            end.time
        )));
    }
    let revision = match last_change_before(view, since)? {
        Some(revision) => revision.min(end.revision),
        // A floor above 0 means that the history was pruned.
        None if view.changes_floor()?.0 > 0 => return Err(before_history_error(view, since)?),
        None => Revision(0),
    };
    Ok(Point {
        revision,
        time: Time(since.0.saturating_sub(1)),
    })
}

/// The revision of the last change in the history before `time`. Not every revision has a change,
/// so this can be lower than the last revision before `time`.
fn last_change_before(view: &ReadView, time: Time) -> Result<Option<Revision>, Fault> {
    view.last_change_until(last_before(view, time, view.revision()?)?)
}

/// Builds the error for a time that the history does not reach. That needs a read, which can fail.
fn before_history_error(view: &ReadView, time: Time) -> Result<Error, Fault> {
    Ok(Error::Unknown(match view.oldest_changes(1)?.first() {
        Some(oldest) => format!(
            "{time} is before the start of the history at {}",
            oldest.time
        ),
        None => format!("{time} is before the start of the history, which is empty"),
    }))
}

/// Indexes the changes after a revision, from which past states are reconstructed. Fails if some
/// of them are no longer in the history, or if the index grows too large.
fn index_changes(view: &ReadView, after: Revision) -> Result<Index, Error> {
    check_since(view, after, view.changes_floor()?)?;
    let mut index = Index::default();
    view.changes(after, |revision, record| {
        index.add(revision, &record);
        Ok(index.bytes() <= INDEX_BYTES_MAX)
    })?;
    if index.bytes() > INDEX_BYTES_MAX {
        return Err(Error::Unknown(
            "too much has changed since then for one report; choose a later time".to_owned(),
        ));
    }
    Ok(index)
}

fn obstacle_error(obstacle: Obstacle, revision: Revision) -> Error {
    match obstacle {
        Obstacle::Missing(object) => {
            ServiceError::rejected(Rejection::NotFound { object }, revision).into()
        }
        Obstacle::Absent(name) => Error::Unknown(format!("`{name}` did not exist at that time")),
        Obstacle::NoService(name) => {
            Error::Invalid(format!("`{name}` is neither an app nor an API"))
        }
        Obstacle::Purged { kind, id, deleted } => Error::Unknown(format!(
            "the {kind} {id} was purged, so its effect on access before its deletion at {deleted} is not known"
        )),
        Obstacle::MembersUnknown { group, deleted } => Error::Unknown(format!(
            "the members of the group `{group}` before its deletion at {deleted} are not known: the group predates \
             the history and can no longer be restored"
        )),
    }
}

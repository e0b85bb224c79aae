//! Search in the changes of the whole directory, from newer to older ones.

use std::time::Duration;

use quorid_directory::{DirectoryHistoryReader as _, HistoryRecord, Revision, Time};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::Instant;

use super::{
    ChangeHistoryVisibility, ChangePageLimits, VisibleChange, client_view, yield_if_large,
};
use crate::{AtRevision, Caller, History, LOOKED_AT_MAX, ReadConsistency, ServiceError};

/// Time after which a search that need not be complete stops.
const SEARCH_TIME: Duration = Duration::from_millis(15);
/// Number of members in a change that take about as long to read as a small change.
const MEMBERS_PER_CHANGE: usize = 10;

/// The changes that a client looks for.
#[derive(Clone, Copy)]
pub struct ChangeSearch<'a> {
    /// Newest revision to examine.
    pub until: Option<Revision>,
    /// Time before which the changes were made.
    pub before: Option<Time>,
    /// Condition that the changes meet.
    pub matches: &'a (dyn Fn(&HistoryRecord) -> bool + Sync),
    /// Whether the search goes on until the page is full, however long that takes.
    pub is_complete: bool,
}

impl ChangeSearch<'_> {
    /// The newest changes, without a condition.
    pub const ALL: Self = Self {
        until: None,
        before: None,
        matches: &|_| true,
        is_complete: true,
    };
}

/// Page of the result of a [`ChangeSearch`].
#[derive(Debug)]
pub struct FoundChanges {
    /// The changes, the newest first.
    pub changes: Vec<VisibleChange>,
    /// Value of [`ChangeSearch::until`] for the next page. `None` if there are no older changes.
    pub next: Option<Revision>,
}

impl History<'_> {
    /// Returns the latest changes that this server has applied and that match. A page that is not
    /// full although it has a successor has run out of time.
    pub async fn latest_changes(
        self,
        caller: &Caller,
        limits: ChangePageLimits,
        search: ChangeSearch<'_>,
    ) -> Result<AtRevision<FoundChanges>, ServiceError> {
        self.service
            .wait_until_fresh(caller, ReadConsistency::Stale)
            .await?;
        let principal = self.authorize_changes(caller, None).await?;
        let view = self.service.node.read()?;
        let visibility = ChangeHistoryVisibility {
            member_names: limits.member_names,
            ..self.change_visibility(caller, &view, &principal)?
        };
        let newest = view.revision()?;
        let mut until = search.until.map_or(newest, |until| until.min(newest));
        if let Some(time) = search.before {
            until = last_before(&view, time, until)?;
        }
        let (mut changes, mut examined, began) = (Vec::new(), 0, Instant::now());
        let floor = view.changes_floor()?;
        let mut restores = view.restores()?;
        restores.retain(|restore| {
            restore.revision > floor && search.before.is_none_or(|time| restore.time < time)
        });
        let last_until = |until| {
            let revisions = restores.iter().map(|restore| restore.revision);
            let restore = revisions.filter(|revision| *revision <= until).max();
            Ok::<_, Fault>(view.last_change_until(until)?.max(restore))
        };
        let mut next = last_until(until)?;
        while let Some(revision) = next
            && changes.len() < limits.changes
        {
            let restore = restores.iter().find(|restore| restore.revision == revision);
            if let Some(record) = view
                .recorded(revision)?
                .or(restore.map(|restore| restore.record()))
            {
                yield_if_large(&record, caller.source()).await;
                examined += record
                    .object()
                    .map_or(0, |change| change.members.len() / MEMBERS_PER_CHANGE);
                if (search.matches)(&record) {
                    changes.push(client_view(&view, visibility, revision, record)?);
                }
            }
            next = last_until(Revision(revision.0 - 1))?;
            examined += 1;
            if examined >= LOOKED_AT_MAX {
                examined = 0;
                if !search.is_complete && began.elapsed() > SEARCH_TIME {
                    break;
                }
                turn(&SEARCHES, caller.source()).await;
            }
        }
        AtRevision::read_from(&view, FoundChanges { changes, next })
    }
}

/// Finds by bisection the last revision up to `until` whose changes were made before a time. The
/// times come from the clocks of several servers, so the border is as exact as those.
pub(crate) fn last_before(view: &ReadView, time: Time, until: Revision) -> Result<Revision, Fault> {
    let (mut low, mut high) = (0, until.0);
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        let last = view.last_change_until(Revision(middle))?;
        let record = last
            .map(|revision| view.recorded(revision))
            .transpose()?
            .flatten();
        if record.is_none_or(|record| record.stamp().time < time) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    Ok(Revision(low))
}

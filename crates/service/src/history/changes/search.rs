//! Search in the changes of the whole directory, from newer to older ones.

use std::time::Duration;

use quorid_directory::{DirectoryHistoryReader as _, HistoryRecord, Revision, Time};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::Instant;

use super::{
    ChangeHistoryVisibility, ChangePageLimits, PAGE_BYTES_MAX, VisibleChange, client_view,
    yield_if_large,
};
use crate::{AtRevision, Caller, History, ReadConsistency, SCAN_STEP_MAX, ServiceError};

/// Time limit of a search, unless [`ChangeSearch::is_complete`] is set.
const TIME_LIMIT: Duration = Duration::from_millis(15);
/// Reading this many members of a change costs about as much as reading one small change.
const MEMBERS_PER_CHANGE: usize = 10;

/// Criteria for a search in the audit log.
#[derive(Clone, Copy)]
pub struct ChangeSearch<'a> {
    /// Newest revision to examine.
    pub until: Option<Revision>,
    /// Only changes made before this time match.
    pub before: Option<Time>,
    /// Filter that a change must pass.
    pub matches: &'a (dyn Fn(&HistoryRecord) -> bool + Sync),
    /// Whether the search continues until the page is full, however long that takes.
    pub is_complete: bool,
    /// Whether the page ends early if its changes are too large for one message of the API.
    pub fits_message: bool,
}

impl ChangeSearch<'_> {
    /// The newest changes, without a condition.
    pub const ALL: Self = Self {
        until: None,
        before: None,
        matches: &|_| true,
        is_complete: true,
        fits_message: false,
    };
}

/// Page of the result of a [`ChangeSearch`].
#[derive(Debug)]
pub struct ChangeSearchPage {
    /// The changes, the newest first.
    pub changes: Vec<VisibleChange>,
    /// Value of [`ChangeSearch::until`] for the next page. `None` if there are no older changes.
    pub next: Option<Revision>,
}

impl History<'_> {
    /// Returns the latest matching changes that this server has applied. If the time limit is
    /// reached, the page may be short although `next` is set.
    pub async fn latest_changes(
        self,
        caller: &Caller,
        limits: ChangePageLimits,
        search: ChangeSearch<'_>,
    ) -> Result<AtRevision<ChangeSearchPage>, ServiceError> {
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
        let started = Instant::now();
        let mut changes = Vec::new();
        let mut bytes = 0;
        // The changes up to this revision were deleted from the history.
        let floor = view.changes_floor()?;
        // Restores are stored apart from the changes, so merge them in by revision.
        let mut restores = view.restores()?;
        restores.retain(|restore| {
            restore.revision > floor && search.before.is_none_or(|time| restore.time < time)
        });
        // The latest revision up to `until` that has a change or a restore.
        let latest_revision_up_to = |until| {
            let revisions = restores.iter().map(|restore| restore.revision);
            let restore = revisions.filter(|revision| *revision <= until).max();
            Ok::<_, Fault>(view.last_change_until(until)?.max(restore))
        };
        // The work since other requests could last run: one for each change, and more for its
        // members.
        let mut cost_since_yield = 0;
        // The next revision to examine. When the loop ends, the next page starts there.
        let mut next = latest_revision_up_to(until)?;
        while let Some(revision) = next
            && changes.len() < limits.changes
            && (!search.fits_message || bytes <= PAGE_BYTES_MAX)
        {
            let restore = restores.iter().find(|restore| restore.revision == revision);
            let restore_record = restore.map(|restore| restore.record());
            if let Some(record) = view.recorded(revision)?.or(restore_record) {
                yield_if_large(&record, caller.source()).await;
                cost_since_yield += record
                    .object()
                    .map_or(0, |change| change.members.len() / MEMBERS_PER_CHANGE);
                if (search.matches)(&record) {
                    bytes += record.bytes();
                    changes.push(client_view(&view, visibility, revision, record)?);
                }
            }
            next = latest_revision_up_to(Revision(revision.0 - 1))?;
            cost_since_yield += 1;
            if cost_since_yield >= SCAN_STEP_MAX {
                cost_since_yield = 0;
                if !search.is_complete && started.elapsed() > TIME_LIMIT {
                    break;
                }
                turn(&SEARCHES, caller.source()).await;
            }
        }
        AtRevision::read_from(&view, ChangeSearchPage { changes, next })
    }
}

/// Binary-searches for the last revision up to `until` that was made before `time`. Timestamps come
/// from several servers, so the result is only as exact as their clocks.
pub(crate) fn last_before(view: &ReadView, time: Time, until: Revision) -> Result<Revision, Fault> {
    let mut low = 0;
    let mut high = until.0;
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        // Not every revision has a change, so take the time of the last one up to `middle`. If
        // there is none, `middle` counts as before `time`.
        let last = view.last_change_until(Revision(middle))?;
        let record = match last {
            Some(revision) => view.recorded(revision)?,
            None => None,
        };
        if record.is_none_or(|record| record.stamp().time < time) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    Ok(Revision(low))
}

//! Limits on how long outcomes of requests and the history are kept.
//!
//! The *outcome* of a request is stored so that a retry gets the same answer, instead of being
//! executed again. A request id begins with the highest revision that its client had seen. Old
//! clients send *timed* ids (UUID version 7), which begin with a time instead. A request whose
//! outcome may have been removed is rejected as expired. Idempotency keys have their own rules,
//! in [`keys`](super::keys).

use crate::{
    engine::{
        event::StateChangeEvent,
        rejection::Rejection,
        view::{HistoryRecordSummary, StateView},
    },
    groups::members::DirectoryLimit,
    model::{
        Revision, Time,
        id::{RequestEpoch, RequestId},
    },
    site::settings::DirectorySetting,
};

/// Limits on stored outcomes of requests and on the history. They determine the content of the
/// replicated state, so all servers of a cluster need the same limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// Number of revisions for which the outcome of a request is kept, counted from the revision in
    /// the request's id.
    pub window: u64,
    /// How far a leader's clock may be behind the directory's clock, in ms. Within this limit, the
    /// directory's clock stops until the leader's clock has caught up. Beyond the limit, the
    /// directory's clock is set back, because it must have been wrong.
    pub behind_max_ms: u64,
    /// Maximum number of outcomes, and also of history records, that one command removes, so that
    /// no command is slow. A maximum of one would never reduce a backlog.
    pub forgotten_max: usize,
    /// Maximum number of stored outcomes. Above it, the oldest outcomes of requests with timed ids
    /// are removed.
    pub outcomes_max: u64,
    /// Number of later keys in its queue for which an idempotency key is remembered.
    pub later_keys_max: u64,
    /// How far the time in a timed request id may be ahead of the directory's clock, in ms.
    pub ahead_max_ms: u64,
    /// Maximum age of history records in ms. The directory's settings can only lower it.
    pub history_ms: u64,
    /// Maximum total size of the history records in bytes. The directory's settings can only lower
    /// it.
    pub history_bytes: u64,
    /// Maximum number of accounts whose memberships end with the deletion of their group. Those of
    /// a larger group are *suspended*: hidden at once, and removed when the group can no longer be
    /// restored.
    pub ended_memberships_max: usize,
    /// Size of the history records after which a purge leaves the rest of an object's history to
    /// later commands, in bytes.
    pub redacted_bytes_max: u64,
    /// Maximum number of groups that a group may have as direct members when it is deleted.
    pub deleted_subgroups_max: usize,
    /// Maximum number of members of a large (*staged*) change that one command stores or discards.
    /// It is also the number of objects to which one command applies a group's rule.
    pub settled_members_max: usize,
}

impl Retention {
    /// The retention limits that [`decide`](crate::decide()) uses. Outcomes are kept for 262,144
    /// revisions. Only the settings of the directory limit the history.
    pub const STANDARD: Self = Self {
        window: 262_144,
        behind_max_ms: 10_000,
        forgotten_max: 4,
        outcomes_max: 2 * 262_144,
        later_keys_max: 262_144,
        ahead_max_ms: 300_000,
        history_ms: u64::MAX,
        history_bytes: u64::MAX,
        ended_memberships_max: 1_000,
        redacted_bytes_max: 256 << 10,
        deleted_subgroups_max: DirectoryLimit::SubgroupsOfDeleted.max(),
        settled_members_max: 1_000,
    };

    /// Lowest revision with which the id of an acceptable request can begin. Outcomes of older
    /// requests may have been removed.
    fn oldest_accepted(&self, revision: Revision) -> Revision {
        Revision(revision.0.saturating_sub(self.window))
    }

    /// Checks the age of a request that has no stored outcome, before it is executed at `revision`.
    /// `seen` is the revision at the beginning of the request id: the highest one that the client
    /// had seen.
    pub fn check_revision(&self, seen: Revision, revision: Revision) -> Result<(), Rejection> {
        let oldest = self.oldest_accepted(revision);
        if seen < oldest {
            return Err(Rejection::RequestExpired { seen, oldest });
        }
        if seen >= revision {
            return Err(Rejection::RequestFromFuture { seen, revision });
        }
        Ok(())
    }

    /// Checks the age of a request whose id contains a time (UUID version 7). `floor` is the time
    /// up to which outcomes may have been removed.
    pub(crate) fn check_time(&self, time: Time, floor: Time, now: Time) -> Result<(), Rejection> {
        let floor = floor.max(RequestId::EARLIEST);
        if time <= floor {
            return Err(Rejection::TimedRequestExpired { time, floor });
        }
        if time > now.after(self.ahead_max_ms) {
            return Err(Rejection::TimedRequestFromFuture { time, now });
        }
        Ok(())
    }
}

/// Removes expired outcomes of requests. Retries of these requests would be rejected as expired
/// anyway.
pub(crate) fn forget_outcomes<V: StateView>(
    retention: &Retention,
    view: &V,
    revision: Revision,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    let oldest_kept = retention.oldest_accepted(revision);
    let is_expired = |request: &RequestId| match request.made_at() {
        RequestEpoch::Revision(seen) => seen < oldest_kept,
        // See `forget_timed_outcomes` and `remember_key`.
        RequestEpoch::Time(_) | RequestEpoch::Key => false,
    };
    // Usually no outcome of a request has expired, so only the oldest one is read first.
    if !view.oldest_outcomes(1)?.iter().any(is_expired) {
        return Ok(());
    }
    let oldest = view.oldest_outcomes(retention.forgotten_max)?;
    let due = oldest.into_iter().filter(is_expired);
    events.extend(due.map(|request| StateChangeEvent::OutcomeForgotten { request }));
    Ok(())
}

/// Removes the oldest outcomes of requests with timed ids if too many outcomes are stored. It also
/// raises the `floor` of [`Retention::check_time`] to the newest removed id, so that a retry is
/// rejected instead of being executed again. This runs for every request with a timed id, so the
/// number of outcomes stays close to the limit.
pub(crate) fn forget_timed_outcomes<V: StateView>(
    retention: &Retention,
    view: &V,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    // The 1 is the outcome of the current request, which is not stored yet.
    let surplus = (view.outcome_count()? + 1).saturating_sub(retention.outcomes_max);
    if surplus == 0 {
        return Ok(());
    }
    let surplus = usize::try_from(surplus).unwrap_or(usize::MAX);
    let floor = view.timed_requests_floor()?;
    let mut new_floor = floor;
    for request in view.oldest_timed_outcomes(surplus.min(retention.forgotten_max))? {
        if let RequestEpoch::Time(time) = request.made_at() {
            new_floor = new_floor.max(time);
        }
        events.push(StateChangeEvent::OutcomeForgotten { request });
    }
    if new_floor > floor {
        events.push(StateChangeEvent::TimedRequestsFloorRaised { floor: new_floor });
    }
    Ok(())
}

/// Removes the oldest history records if they are too old or too large in total. The total includes
/// the record of the current command, which is not stored yet.
pub(crate) fn forget_changes<V: StateView>(
    retention: &Retention,
    view: &V,
    now: Time,
    new_record_bytes: u64,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    let age_max = view
        .setting(DirectorySetting::History)?
        .min(retention.history_ms);
    let bytes_max = view.setting(DirectorySetting::HistoryBytes)?;
    let bytes_max = bytes_max.min(retention.history_bytes);
    let oldest_kept = Time(now.0.saturating_sub(age_max));
    let mut total_bytes = view.changes_bytes()? + new_record_bytes;
    let must_remove = |change: &HistoryRecordSummary, total_bytes| {
        total_bytes > bytes_max || change.time < oldest_kept
    };
    // Usually no history record has to be removed, so only the oldest one is read first.
    let oldest = view.oldest_changes(1)?;
    if !oldest.iter().any(|change| must_remove(change, total_bytes)) {
        return Ok(());
    }
    for change in view.oldest_changes(retention.forgotten_max)? {
        if !must_remove(&change, total_bytes) {
            break;
        }
        let revision = change.revision;
        events.push(StateChangeEvent::ChangeForgotten { revision });
        total_bytes -= change.bytes;
    }
    Ok(())
}

//! The lag of the followers as the leader knows it, and the back-pressure that results from it.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{CURRENT_MAX, Lag};

/// Longest delay of one bulk write. Writes are slowed rather than stopped, because after a
/// failover the only other voter may need seconds to catch up.
const DELAY_MAX: Duration = Duration::from_millis(100);
/// The delay is the lag above [`CURRENT_MAX`], divided by this number. A delay of a few
/// milliseconds lets an equally fast follower catch up.
const LAG_PER_DELAY: u32 = 16;

/// The followers' latest heartbeat responses.
pub(crate) struct FollowerLags {
    /// Age at which a response no longer counts.
    lease: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    voters: Vec<u64>,
    /// Time at which this server last became the leader.
    elected: Option<Instant>,
    responses: BTreeMap<u64, (Instant, Lag)>,
}

impl FollowerLags {
    pub(crate) fn new(lease: Duration) -> Self {
        Self {
            lease,
            state: Mutex::default(),
        }
    }

    pub(crate) fn record_leadership(&self, elected: Instant, voters: Vec<u64>) {
        let mut state = self.state.lock();
        state.elected = Some(elected);
        state.voters = voters;
    }

    pub(crate) fn record(&self, follower: u64, lag: Lag) {
        self.state
            .lock()
            .responses
            .insert(follower, (Instant::now(), lag));
    }

    /// Drops the response of a follower that has become unreachable.
    pub(crate) fn forget(&self, follower: u64) {
        self.state.lock().responses.remove(&follower);
    }

    /// The other voters that respond, with their lag.
    pub(crate) fn voters(&self) -> Vec<(u64, Lag)> {
        let state = self.state.lock();
        let recent = |id: &u64| {
            let (time, lag) = state.responses.get(id)?;
            (time.elapsed() < self.lease).then_some((*id, *lag))
        };
        state.voters.iter().filter_map(recent).collect()
    }

    /// The delay of a bulk write. It depends on the voter with the least lag, so a single slow
    /// follower delays nothing. Lag from before the election does not count, because the delay
    /// would prolong the failover.
    pub(crate) fn write_delay(&self) -> Duration {
        let Some(elected) = self.state.lock().elected else {
            return Duration::ZERO;
        };
        let times = self.voters().into_iter().map(|(_, lag)| lag.time);
        let lag = times.min().unwrap_or_default().min(elected.elapsed());
        (lag.saturating_sub(CURRENT_MAX) / LAG_PER_DELAY).min(DELAY_MAX)
    }
}

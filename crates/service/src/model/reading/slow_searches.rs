//! Counts and logs searches that cannot use an index.

use std::sync::atomic::{AtomicU64, Ordering};

use quorid_directory::SearchFilter;
use quorid_net::ports::LineLimit;
use quorid_state::SearchCandidateSource;
use tokio::time::Instant;
use tracing::warn;

use super::{Reader, RunningDirectorySearch};
use crate::{Objects, ServiceError};

/// Number of objects without a match that a search reads before it counts as slow. That takes about
/// 50 ms.
pub(super) const MISSES_MAX: usize = 10_000;
/// Maximum number of characters that the log shows of a filter's shape.
const SHAPE_MAX: usize = 500;

#[derive(Default)]
pub(crate) struct SlowSearches {
    count: AtomicU64,
    lines: LineLimit,
}

impl Objects<'_> {
    /// Number of slow searches since the server started.
    #[must_use]
    pub fn slow_searches(self) -> u64 {
        self.state.slow_searches.count.load(Ordering::Relaxed)
    }
}

impl Reader {
    /// Extrapolates from the first page whether the whole scan is slow. Each page is a separate
    /// search, and may stay below the limit.
    pub(super) fn report_if_pages_are_slow(
        &self,
        search: &RunningDirectorySearch,
    ) -> Result<(), ServiceError> {
        // Nothing to extrapolate if the search has ended, is no full scan, or was reported already.
        if search.has_ended
            || search.source != SearchCandidateSource::All
            || search.misses >= MISSES_MAX
        {
            return Ok(());
        }
        let expected_misses =
            search.misses as u64 * self.view.count_accounts()? / search.examined.max(1) as u64;
        if expected_misses >= MISSES_MAX as u64 {
            self.report_slow(&search.filter)?;
        }
        Ok(())
    }

    pub(super) fn report_slow(&self, filter: &SearchFilter) -> Result<(), ServiceError> {
        self.slow_searches.count.fetch_add(1, Ordering::Relaxed);
        if let Some(left_out) = self.slow_searches.lines.admit(Instant::now()) {
            let account = self.own_username()?;
            let account = account.as_deref().unwrap_or("a client");
            let address = self.address.without_port();
            let shape: String = filter
                .shape(self.schema())
                .chars()
                .take(SHAPE_MAX)
                .collect();
            warn!(
                event = "slow_search",
                account,
                address,
                shape,
                "slow search by {account} from {address} scanned at least {MISSES_MAX} entries \
                 that do not match: {shape}{left_out}"
            );
        }
        Ok(())
    }
}

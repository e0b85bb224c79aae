//! Time limits for the attempts of one call. They grow, so that a slow server or link only delays
//! the call. Each server begins with the configured limit, which keeps failover fast.

use std::time::Duration;

use tokio::time::Instant;

use crate::{
    Endpoint,
    transport::failure::{CallTryFailure, Interruption},
};

/// The limits of one call at each server.
pub(crate) struct AttemptLimits {
    initial: Duration,
    /// Servers at which an attempt was interrupted.
    extended: Vec<ExtendedLimit>,
}

struct ExtendedLimit {
    server: Endpoint,
    timeout: Duration,
    disconnected_at: Option<Instant>,
}

/// The limits of one attempt.
#[derive(Clone, Copy)]
pub(crate) struct Attempt {
    pub(crate) until: Instant,
    /// When the previous attempt at this server lost its connection. A ping may have timed out
    /// because it was queued behind a large request, so this attempt suspends the pings.
    pub(crate) disconnected_at: Option<Instant>,
}

impl AttemptLimits {
    pub(crate) fn new(initial: Duration) -> Self {
        Self {
            initial,
            extended: Vec::new(),
        }
    }

    /// Returns the limits of an attempt that begins now.
    pub(crate) fn next(&self, server: &Endpoint, deadline: Instant) -> Attempt {
        let now = Instant::now();
        let remaining = deadline.saturating_duration_since(now);
        let extended = self.extended.iter().find(|limit| limit.server == *server);
        let timeout = match extended {
            None => self.initial.min(remaining),
            // If this attempt timed out, the rest would be too short for a longer attempt, so give
            // this one all the remaining time.
            Some(limit) if limit.timeout >= remaining / 2 => remaining,
            Some(limit) => limit.timeout,
        };
        Attempt {
            until: now + timeout,
            disconnected_at: extended.and_then(|limit| limit.disconnected_at),
        }
    }

    /// Whether an attempt at this server was interrupted, so that its limit has been doubled.
    pub(crate) fn is_extended(&self, server: &Endpoint) -> bool {
        self.extended.iter().any(|limit| limit.server == *server)
    }

    /// Doubles the server's limit if the attempt might have succeeded with more time.
    pub(crate) fn record(&mut self, server: &Endpoint, failure: &CallTryFailure) {
        let Some(cause) = failure.interruption() else {
            return;
        };
        let index = self
            .extended
            .iter()
            .position(|limit| limit.server == *server);
        let timeout = index.map_or(self.initial, |index| {
            self.extended.swap_remove(index).timeout
        });
        self.extended.push(ExtendedLimit {
            server: server.clone(),
            timeout: timeout.saturating_mul(2),
            disconnected_at: (cause == Interruption::Disconnect).then(Instant::now),
        });
    }
}

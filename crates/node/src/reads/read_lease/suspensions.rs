//! Suspends the leases of holders that keep delaying changes. All times are arguments.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

/// The longest suspension, and the time without a delay after which earlier ones are forgotten.
const SUSPENSION_MAX: Duration = Duration::from_secs(10 * 60);
/// The first suspension lasts this many lease lengths, and each later one is longer by the same
/// factor.
const GROWTH: u32 = 4;

/// The recent delays by server id.
#[derive(Default)]
pub(super) struct Suspensions(BTreeMap<u64, Record>);

struct Record {
    /// End of the last delay, or of the suspension that followed it.
    until: Instant,
    next_suspension: Duration,
}

impl Suspensions {
    pub(super) fn is_suspended(&self, server: u64, now: Instant) -> bool {
        self.0.get(&server).is_some_and(|record| now < record.until)
    }

    /// Records that a change has waited too long for a holder. Returns the length of the
    /// suspension, if one begins. The first delay causes no suspension, because every crash causes
    /// one delay.
    pub(super) fn record_delay(
        &mut self,
        server: u64,
        began: Instant,
        now: Instant,
        lease: Duration,
    ) -> Option<Duration> {
        self.0
            .retain(|_, record| now < record.until + SUSPENSION_MAX);
        let record = self.0.entry(server).or_insert(Record {
            until: now,
            next_suspension: lease * GROWTH,
        });
        // Changes that waited for the same stall count once. This also skips the first delay, whose
        // new record has `until: now`.
        if began <= record.until {
            return None;
        }
        let suspension = record.next_suspension.max(lease);
        record.until = now + suspension;
        record.next_suspension = (suspension * GROWTH).min(SUSPENSION_MAX);
        Some(suspension)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suspensions_begin_with_the_second_stall_and_grow_until_the_holder_recovers() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut suspensions = Suspensions::default();
        let stalls = [
            (0, None),
            (0, None),
            (2, Some(8)),
            (12, Some(32)),
            (50, Some(128)),
            (200, Some(512)),
            (800, Some(600)),
            (2100, None),
        ];
        for (began, expected) in stalls {
            let now = began + 1;
            let suspension =
                suspensions.record_delay(2, at(began), at(now), Duration::from_secs(2));
            assert_eq!(suspension, expected.map(Duration::from_secs), "{began}");
            assert_eq!(suspensions.is_suspended(2, at(now)), expected.is_some());
            assert!(!suspensions.is_suspended(2, at(now + expected.unwrap_or(0))));
            assert!(!suspensions.is_suspended(3, at(now)));
        }
    }
}

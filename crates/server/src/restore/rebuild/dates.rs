//! Decides whether the dates in an archive can be trusted to place a time between two revisions.
//!
//! The dates come from the servers' clocks. A wrong clock can be detected only after it is
//! corrected, when dates appear out of order.
//!
//! A *point* is a revision with its date. The name of each backup and log segment has one. A
//! *lineage* is the backups and segments of one history, and the *target* is the time to restore.

use std::ops::RangeInclusive;

use quorid_directory::Time;

use crate::backup::{archive::Lineage, names::Point};

/// Tolerated clock skew between servers.
const TOLERANCE_MS: u64 = 5000;

/// The dates in the file names of a lineage, evaluated for one target time.
pub(super) struct Dates {
    target: Time,
    /// Range of plausible dates. All others are before the start of the archive, or in the future.
    credible: RangeInclusive<Time>,
    /// The points in the file names, sorted by revision.
    named_points: Vec<Point>,
}

impl Dates {
    /// `now` is the time of the restoring host. It is ignored if it is before the target.
    pub(super) fn new(lineage: &Lineage, target: Time, now: Time) -> Self {
        let latest = if now >= target { now } else { Time(u64::MAX) };
        let mut times = lineage.backups.iter().map(|backup| backup.time);
        // The archive starts at its first backup that is not dated in the future.
        let earliest = times.find(|time| *time <= latest).unwrap_or_default();
        let credible = Time(earliest.0.saturating_sub(TOLERANCE_MS))..=latest.after(TOLERANCE_MS);
        let start = lineage.start().revision;
        let mut named_points: Vec<_> = lineage
            .points()
            .filter(|point| point.revision >= start && point.time.0 > 0)
            .collect();
        named_points.sort();
        Self {
            target,
            credible,
            named_points,
        }
    }

    pub(super) fn is_credible(&self, time: Time) -> bool {
        self.credible.contains(&time)
    }

    /// The last point that was archived well before the target. All commands up to that point
    /// happened before the target, regardless of their dates.
    pub(super) fn floor(&self) -> Point {
        let is_before = |point: &&Point| {
            self.is_credible(point.time) && point.time.after(TOLERANCE_MS) <= self.target
        };
        let last = self.named_points.iter().rfind(is_before);
        last.copied().unwrap_or_default()
    }

    /// Whether the date of `point` can be trusted: later file names show no sign of a wrong clock.
    pub(super) fn is_trusted(&self, point: Point) -> bool {
        self.end_of_doubt(&[point]).is_none()
    }

    /// The revisions that may lie on either side of the target, for a replay that has stopped.
    /// `None` if the dates leave no doubt.
    ///
    /// `applied` holds the points of the replay's backup and of the commands that it applied after
    /// [`Self::floor`]. `unapplied` holds the remaining commands of the segment in which it
    /// stopped, then the end of that segment. It is empty if no command remained.
    pub(super) fn ambiguous_revisions(
        &self,
        applied: &[Point],
        unapplied: &[Point],
    ) -> Option<RangeInclusive<u64>> {
        let floor = self.floor();
        // `last` is the last point that counts as before the target. `before` collects all known
        // points up to there, in the order of their revisions.
        let last = floor.max(*applied.last()?);
        let is_earlier = |point: &&Point| point.revision < last.revision || **point == floor;
        let earlier = self.named_points.iter().filter(is_earlier);
        let mut before: Vec<_> = earlier.chain(applied).copied().collect();
        before.sort();
        let last_certain = self.last_before_wrong_date(&before).unwrap_or(last);
        let first = last_certain.revision + 1;
        // The doubt ends at `last`, unless a later reset of the clock shows that unapplied commands
        // may be before the target too.
        let end = self.end_of_doubt(unapplied).unwrap_or(last.revision);
        (first <= end).then_some(first..=end)
    }

    /// Looks for a date that contradicts the assumption that all `points` precede the target.
    /// Returns the point before it, or the first point if that has the date itself.
    fn last_before_wrong_date(&self, points: &[Point]) -> Option<Point> {
        let is_late = |point: &Point| {
            self.is_credible(point.time) && point.time > self.target.after(TOLERANCE_MS)
        };
        let first_late = points.iter().position(is_late);
        // Dates from before the start of the archive matter only if no later point corrects them.
        let is_recent = |point: &Point| point.time >= *self.credible.start();
        let too_old_from = points.iter().rposition(is_recent).map(|index| index + 1);
        let too_old_from = too_old_from.filter(|index| *index < points.len());
        let first_wrong = first_late.or(too_old_from)?;
        Some(points[first_wrong.saturating_sub(1)])
    }

    /// Checks whether the clock was ahead at the first point in `unapplied`, which may then really
    /// be older than the target. Returns the last revision to which that doubt extends, if any.
    ///
    /// The evidence is a later date that steps back, because the clock was corrected, or else that
    /// the first point is dated in the future.
    fn end_of_doubt(&self, unapplied: &[Point]) -> Option<u64> {
        // `next` is the first command that the replay would leave out.
        let next = *unapplied.first()?;
        let read_until = unapplied.last()?.revision;
        let named_later = self
            .named_points
            .iter()
            .filter(|point| point.revision > read_until);
        let mut later: Vec<_> = unapplied.iter().chain(named_later).copied().collect();
        later.retain(|point| point.time >= *self.credible.start());
        let mut forward_steps = Vec::new();
        let mut previous = next;
        for point in &later {
            // A later revision with a date before that of `next` shows that the clock was set back.
            if point.time.after(TOLERANCE_MS) < next.time {
                return Some(previous.revision);
            }
            forward_steps.push(point.time.0.saturating_sub(previous.time.0));
            let step_back = previous.time.0.saturating_sub(point.time.0);
            // If the clock jumped forward after `next` by about as much (within 5%), this step back
            // only corrects that jump, and the date of `next` is not affected.
            let matches_step_back =
                |step: &u64| step.abs_diff(step_back) <= step_back / 20 + TOLERANCE_MS;
            // Otherwise the clock may have been ahead by `step_back` at `next` already. Then any
            // date up to `doubtful_until` may really be before the target.
            let doubtful_until = self.target.after(step_back + TOLERANCE_MS);
            let is_unexplained_reset =
                step_back > TOLERANCE_MS && !forward_steps.iter().any(matches_step_back);
            if is_unexplained_reset && next.time <= doubtful_until {
                // The doubt ends at the first date that is after the target even on such a clock,
                // and at the latest just before the step back.
                let first_safe = later.iter().find(|point| point.time > doubtful_until);
                let first_safe = first_safe.unwrap_or(&previous);
                return Some(first_safe.revision.min(previous.revision));
            }
            previous = *point;
        }
        // No step back was found, but a date in the future must still come from a wrong clock.
        (next.time > *self.credible.end()).then_some(previous.revision.max(next.revision))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3600;

    /// Each revision has a command with this date in seconds. The target is second 10,000.
    fn ambiguous_revisions(seconds: &[u64]) -> Option<RangeInclusive<u64>> {
        let point = |(revision, second): (u64, &u64)| Point {
            revision,
            time: Time(second * 1000),
        };
        let points: Vec<_> = (1..).zip(seconds).map(point).collect();
        let dates = Dates {
            target: Time(10_000_000),
            credible: Time(5_000_000)..=Time(50_000_000),
            named_points: Vec::new(),
        };
        let cut = points.iter().rposition(|at| at.time <= dates.target);
        let (applied, rest) = points.split_at(cut.unwrap() + 1);
        dates.ambiguous_revisions(applied, rest)
    }

    #[test]
    fn only_disorder_around_the_target_is_doubt() {
        for (seconds, expected) in [
            (&[9_000, 9_990, 10_010, 10_020][..], None),
            // Two servers differ a little.
            (&[9_000, 10_002, 9_999, 10_004, 10_001], None),
            // The clock was wrong for a moment, before or after the target.
            (&[9_000, 99_000, 9_990, 10_010], None),
            (&[9_000, 1_000, 9_990, 10_010], None),
            (&[9_000, 10_010, 10_020 + HOUR, 10_030], None),
            // It showed the target twice.
            (&[9_000, 9_100 + HOUR, 9_990, 10_010], Some(2..=3)),
            // It was ahead when the target passed.
            (&[9_000, 9_990 + HOUR, 10_010], Some(2..=2)),
            (&[9_000, 99_000, 99_010], Some(2..=3)),
            // It was behind then.
            (&[9_000, 1_000, 1_010, 10_020], Some(2..=3)),
            // It was ahead for a long time.
            (
                &[9_990, 10_010, 12_000, 14_000, 16_000, 16_010 - HOUR],
                Some(2..=4),
            ),
            // An idle night does not explain the correction, which matters only near the target.
            (&[9_000, 10_300, 11_000, 45_000, 44_400], Some(2..=3)),
            (&[9_000, 11_000, 45_000, 44_400], None),
        ] {
            assert_eq!(ambiguous_revisions(seconds), expected, "{seconds:?}");
        }
    }

    #[test]
    fn the_dates_between_the_backup_and_the_floor_count() {
        let point = |revision, second: u64| Point {
            revision,
            time: Time(second * 1000),
        };
        let backup = point(100, 6_000);
        let dates = |later: &[Point]| Dates {
            target: Time(10_000_000),
            credible: Time(5_000_000)..=Time(50_000_000),
            named_points: [&[backup, point(5000, 9_000)], later].concat(),
        };
        assert_eq!(dates(&[]).ambiguous_revisions(&[backup], &[]), None);

        let twice = dates(&[point(5010, 10_060), point(5011, 8_000)]);
        assert_eq!(twice.ambiguous_revisions(&[backup], &[]), Some(5001..=5011));

        let ahead = point(5001, 99_000);
        let dates = dates(&[ahead]);
        assert_eq!(
            dates.ambiguous_revisions(&[backup], &[ahead]),
            Some(5001..=5001)
        );
        assert!(!dates.is_trusted(ahead));
    }
}

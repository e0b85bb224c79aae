//! The names of scheduled backups and log segments, and the choice of backups to remove.

use std::{fmt, time::Duration};

use quorid_directory::Time;

const ENDING: &str = ".backup";
const SEGMENT_ENDING: &str = ".log";
/// Ending of the empty object that marks a backup in a bucket as read back.
pub(crate) const MARK: &str = ".checked";
/// The folder of the log segments, beside the backups. Each writer has a subfolder, so that new
/// segments leave its modification time alone, and the newest entry of a directory is a backup.
pub(crate) const LOG_FOLDER: &str = "log";
/// The beginning of all names. The cluster ID follows it.
pub(crate) const PREFIX: &str = "quorid-";
/// Number of characters of the cluster ID in a name.
pub(crate) const ID_CHARS: usize = 8;

/// The timeline of a cluster whose data was never rolled back. Names leave it out.
pub const FIRST_TIMELINE: u32 = 1;

/// The source of a backup or a segment, as the beginning of its name says.
pub(crate) struct Origin<'a> {
    /// The first characters of the cluster ID.
    pub(crate) cluster: &'a str,
    /// A rollback reuses revisions, so the files after it belong to the next timeline.
    pub(crate) timeline: u32,
    /// All of the name that the files of one writer share.
    pub(crate) beginning: &'a str,
}

impl<'a> Origin<'a> {
    pub(crate) fn of_backup(name: &'a str) -> Option<Self> {
        Self::before_fields(name, 2)
    }

    pub(crate) fn of_segment(name: &'a str) -> Option<Self> {
        Self::before_fields(name, 3)
    }

    /// Whether a cluster gives such names in a bucket. A copy from a directory has a server in it.
    pub(crate) fn is_bucket(&self) -> bool {
        self.beginning == beginning(self.cluster, self.timeline, None)
    }

    fn before_fields(name: &'a str, fields: usize) -> Option<Self> {
        let (label, _) = name.strip_prefix(PREFIX)?.split_once('-')?;
        let (cluster, timeline) = match label.split_once('.') {
            Some((cluster, timeline)) => (cluster, timeline.parse().ok()?),
            None => (label, FIRST_TIMELINE),
        };
        let is_id = cluster.len() == ID_CHARS && cluster.bytes().all(|c| c.is_ascii_hexdigit());
        let (dash, _) = name.rmatch_indices('-').nth(fields - 1)?;
        (is_id && timeline >= FIRST_TIMELINE).then_some(Self {
            cluster,
            timeline,
            beginning: &name[..=dash],
        })
    }
}

/// The beginning of the names that a writer gives. Only names in a directory have a server.
pub(crate) fn beginning(cluster: &str, timeline: u32, server: Option<&str>) -> String {
    let server = server.map_or_else(String::new, |server| format!("{server}-"));
    match timeline {
        FIRST_TIMELINE => format!("{PREFIX}{cluster}-{server}"),
        _ => format!("{PREFIX}{cluster}.{timeline}-{server}"),
    }
}

/// A scheduled backup that was read back. Backups sort by their place in the cluster's history,
/// because a wrong clock can give them any time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Made {
    /// Grows with each rollback.
    pub timeline: u32,
    /// Its last revision.
    pub revision: u64,
    /// The time at which the backup began.
    pub time: Time,
    /// The name of its file or object.
    pub name: String,
    /// Its size.
    pub bytes: u64,
}

impl Made {
    /// Names a new backup.
    pub(crate) fn at(time: Time, revision: u64, beginning: &str) -> Self {
        let name = format!("{beginning}{}-{revision}{ENDING}", compact(time));
        Self {
            timeline: Origin::of_backup(&name).map_or(FIRST_TIMELINE, |origin| origin.timeline),
            revision,
            time,
            name,
            bytes: 0,
        }
    }

    /// Recognizes a scheduled backup by its name. Other files are never removed.
    pub(crate) fn named(name: &str, bytes: u64) -> Option<(Origin<'_>, Self)> {
        let origin = Origin::of_backup(name)?;
        let (time, revision) = parse(name, origin.beginning)?;
        let made = Self {
            timeline: origin.timeline,
            revision,
            time,
            name: name.to_owned(),
            bytes,
        };
        Some((origin, made))
    }
}

/// The name of a log segment: its last and first revision, and its time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentName {
    pub(crate) first: u64,
    pub(crate) last: u64,
    /// The log up to its end has every change that was acknowledged before this time.
    pub(crate) time: Time,
    /// The path from the folder of the backups.
    pub(crate) path: String,
    pub(crate) bytes: u64,
}

impl SegmentName {
    /// Names a new segment. Names sort by their last revision, so that a listing can skip old ones.
    pub(crate) fn format(beginning: &str, first: u64, last: u64, time: Time) -> String {
        let start = Self::start(beginning, last);
        format!("{start}-{first}-{}{SEGMENT_ENDING}", compact(time))
    }

    pub(crate) fn point(&self) -> Point {
        Point {
            revision: self.last,
            time: self.time,
        }
    }

    pub(crate) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// The folder of the segments whose names have this beginning.
    pub(crate) fn folder(beginning: &str) -> String {
        format!("{LOG_FOLDER}/{}", beginning.trim_end_matches('-'))
    }

    /// The text after which the segments sort that end at this revision or later.
    pub(crate) fn start(beginning: &str, last: u64) -> String {
        format!("{beginning}{last:019}")
    }

    /// Recognizes a segment whose name has this beginning.
    pub(crate) fn parse(name: &str, beginning: &str, bytes: u64) -> Option<Self> {
        let rest = name.strip_prefix(beginning)?.strip_suffix(SEGMENT_ENDING)?;
        let (last, rest) = rest.split_once('-')?;
        let (first, time) = rest.split_once('-')?;
        let segment = Self {
            first: first.parse().ok()?,
            last: last.parse().ok()?,
            time: parse_compact(time)?,
            path: format!("{}/{name}", Self::folder(beginning)),
            bytes,
        };
        let is_exact = Self::format(beginning, segment.first, segment.last, segment.time) == name;
        (is_exact && (1..=segment.last).contains(&segment.first)).then_some(segment)
    }
}

/// A state that can be restored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    /// The last revision.
    pub revision: u64,
    /// The state has every change that was acknowledged before this time.
    pub time: Time,
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "revision {} ({})", self.revision, self.time)
    }
}

impl Made {
    /// The state in this backup.
    #[must_use]
    pub fn point(&self) -> Point {
        Point {
            revision: self.revision,
            time: self.time,
        }
    }
}

/// Follows segments from a point until the first gap. They must be sorted by their first revision.
pub(crate) fn reach(mut point: Point, segments: &[SegmentName]) -> Point {
    for segment in segments {
        if segment.first - 1 > point.revision {
            break;
        }
        point = point.max(segment.point());
    }
    point
}

/// Chooses the backups to remove from a list that has the oldest first.
///
/// One of two that are close together goes first, so that a few requested ones do not displace the
/// last week. The newest stays. The first backup after a rollback displaces none, because the older
/// ones are the only copy of the changes that were rolled back.
pub(crate) fn surplus(mut made: Vec<Made>, keep: usize, every: Duration) -> Vec<Made> {
    if matches!(&made[..], [.., before, last] if before.timeline != last.timeline) {
        return Vec::new();
    }
    let is_early = |before: &Made, after: &Made| {
        before.timeline == after.timeline
            && Duration::from_millis(after.time.0.abs_diff(before.time.0)) < every / 2
    };
    let mut surplus = Vec::new();
    while made.len() > keep.max(1) {
        let early = (1..made.len() - 1).find(|at| is_early(&made[at - 1], &made[*at]));
        // The early one may bridge a gap in the log, so it stays if a long period follows it.
        let lesser = early.map(|at| at - usize::from(!is_early(&made[at], &made[at + 1])));
        surplus.push(made.remove(lesser.unwrap_or(0)));
    }
    surplus
}

/// Formats a time for the names of backup files, without `-` and `:`, as in `20261218T150000Z`.
fn compact(time: Time) -> String {
    let seconds = i64::try_from(time.0 / 1000).unwrap_or(i64::MAX);
    let text = prost_types::Timestamp { seconds, nanos: 0 }.to_string();
    text.replace(['-', ':'], "")
}

/// Returns time and revision in the name of a backup file, or none if the name is not that of a
/// scheduled backup.
fn parse(name: &str, beginning: &str) -> Option<(Time, u64)> {
    let rest = name.strip_prefix(beginning)?.strip_suffix(ENDING)?;
    let (time, revision) = rest.split_once('-')?;
    is_number(revision).then_some((parse_compact(time)?, revision.parse().ok()?))
}

fn parse_compact(text: &str) -> Option<Time> {
    let (date, hour) = text.strip_suffix('Z')?.split_once('T')?;
    if !is_number(date) || !is_number(hour) {
        return None;
    }
    let ([year, month, day], [hour, minute, second]) = (
        [date.get(..4)?, date.get(4..6)?, date.get(6..)?],
        [hour.get(..2)?, hour.get(2..4)?, hour.get(4..)?],
    );
    let time = format!("{year}-{month}-{day}T{hour}:{minute}:{second}Z");
    let time: prost_types::Timestamp = time.parse().ok()?;
    let time = Time(u64::try_from(time.seconds).ok()? * 1000);
    // Only the exact time format of [`compact`] is accepted, so that similar names of other files
    // are ignored.
    (compact(time) == text).then_some(time)
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_a_server_gives_are_its_backups() {
        let beginning = "quorid-0199e0f2-s1-";
        let time = Time(1_797_606_000_000);
        assert_eq!(compact(time), "20261218T150000Z");
        let own = format!("{beginning}{}-4711.backup", compact(time));
        assert_eq!(parse(&own, beginning), Some((time, 4711)));
        for other in [
            "quorid-0199e0f2-s2-20261218T150000Z-4711.backup",
            "quorid-0299e0f2-s1-20261218T150000Z-4711.backup",
            "quorid-0199e0f2-s1-20261218T150000Z-4711.backup.partial",
            "quorid-0199e0f2-s1-20261218T150000Z-4711-kept.backup",
            "quorid-0199e0f2-s1-20261218T150000Z-.backup",
            "quorid-0199e0f2-s1-20261318T150000Z-4711.backup",
            "quorid-0199e0f2-s1-2026121T8150000Z-4711.backup",
            "quorid-0199e0f2-s1-before-upgrade.backup",
            "quorid-0199e0f2-s1-.backup",
            "monday.backup",
        ] {
            assert_eq!(parse(other, beginning), None, "{other}");
        }
    }

    #[test]
    fn a_name_tells_the_timeline() {
        for (timeline, server, expected) in [
            (1, Some("s-1"), "quorid-0199e0f2-s-1-"),
            (2, Some("s.1"), "quorid-0199e0f2.2-s.1-"),
            (12, None, "quorid-0199e0f2.12-"),
        ] {
            assert_eq!(beginning("0199e0f2", timeline, server), expected);
            let name = Made::at(Time(0), 7, expected).name;
            let (origin, made) = Made::named(&name, 0).unwrap();
            assert_eq!((origin.cluster, origin.beginning), ("0199e0f2", expected));
            assert_eq!((made.timeline, made.revision), (timeline, 7));
            assert_eq!(origin.is_bucket(), server.is_none());
        }
    }

    #[test]
    fn the_first_backup_after_a_rollback_displaces_none() {
        let old = Made::at(Time(0), 90, "quorid-0199e0f2-");
        let [first, second] = [5, 6].map(|at| Made::at(Time(at), at, "quorid-0199e0f2.2-"));
        let every = Duration::from_secs(3600);
        assert_eq!(surplus(vec![old.clone(), first.clone()], 1, every), []);
        assert_eq!(surplus(vec![old.clone(), first, second], 2, every), [old]);
    }

    #[test]
    fn segments_reach_up_to_the_first_gap_and_may_overlap() {
        for (ranges, expected) in [
            (&[][..], 10),
            (&[(1, 5), (6, 12), (13, 20)], 20),
            (&[(11, 30), (12, 15), (25, 31)], 31),
            (&[(11, 12), (14, 20)], 12),
            (&[(12, 20)], 10),
        ] {
            let segments: Vec<_> = ranges
                .iter()
                .map(|(first, last)| {
                    let name = SegmentName::format("q-", *first, *last, Time(last * 1000));
                    SegmentName::parse(&name, "q-", 0).unwrap()
                })
                .collect();
            let base = Made::at(Time(10_000), 10, "").point();
            let end = reach(base, &segments);
            assert_eq!(
                (end.revision, end.time),
                (expected, Time(expected * 1000)),
                "{ranges:?}"
            );
        }
    }

    #[test]
    fn backups_between_the_regular_ones_go_before_the_oldest() {
        for (hours, expected) in [
            (&[0, 24, 48][..], &[][..]),
            (&[0, 24, 48, 72], &[0]),
            (&[0, 24, 25, 26, 27], &[25, 26]),
            (&[0, 24, 48, 49], &[0]),
            (&[0, 24, 25, 49], &[24]),
        ] {
            let made = hours.iter().map(|hour| Made {
                time: Time(hour * 3_600_000),
                ..Made::at(Time(0), 1, "")
            });
            let surplus = surplus(made.collect(), 3, Duration::from_secs(24 * 3600));
            let surplus: Vec<_> = surplus.iter().map(|made| made.time.0 / 3_600_000).collect();
            assert_eq!(surplus, expected, "{hours:?}");
        }
    }
}

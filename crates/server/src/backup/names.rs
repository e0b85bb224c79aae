//! The names of scheduled backups and log segments, and the choice of backups to remove.
//!
//! A log *segment* is a file with consecutive Raft log entries. The names have these forms:
//!
//! - backup: `{name_prefix}TIME-REVISION.backup`
//! - segment: `{name_prefix}LAST-FIRST-TIME.log`
//!
//! The `name_prefix` is `quorid-CLUSTER[.TIMELINE]-[SERVER-]`. It identifies the *writer*: one
//! server in a directory, or the whole cluster in a bucket. A new *timeline* begins when the
//! cluster's data is rolled back.

use std::{fmt, time::Duration};

use quorid_directory::Time;

const BACKUP_SUFFIX: &str = ".backup";
const SEGMENT_SUFFIX: &str = ".log";
/// Suffix of the empty object that marks a backup in a bucket as verified.
pub(crate) const VERIFIED_SUFFIX: &str = ".checked";
/// The folder for log segments, next to the backups. Each writer has a subfolder, so that new
/// segments do not update this folder's modification time and the newest entry in the backup
/// directory is always a backup.
pub(crate) const LOG_FOLDER: &str = "log";
/// Prefix of all file names. The cluster ID follows it.
pub(crate) const PREFIX: &str = "quorid-";
/// Number of characters of the cluster ID in a name.
pub(crate) const ID_CHARS: usize = 8;

/// The timeline of a cluster whose data was never rolled back. Names leave it out.
pub const FIRST_TIMELINE: u32 = 1;

/// Where a backup or segment comes from, according to the prefix of its name.
pub(crate) struct Origin<'a> {
    /// The first characters of the cluster ID.
    pub(crate) cluster: &'a str,
    /// A rollback reuses revisions, so the files after it belong to the next timeline.
    pub(crate) timeline: u32,
    /// The name prefix shared by all files of one writer.
    pub(crate) name_prefix: &'a str,
}

impl<'a> Origin<'a> {
    pub(crate) fn of_backup(name: &'a str) -> Option<Self> {
        Self::from_name(name, /* trailing_fields */ 2)
    }

    pub(crate) fn of_segment(name: &'a str) -> Option<Self> {
        Self::from_name(name, /* trailing_fields */ 3)
    }

    /// Whether the name has the form used in buckets. Names in a directory also include the server.
    pub(crate) fn is_bucket(&self) -> bool {
        self.name_prefix == name_prefix(self.cluster, self.timeline, None)
    }

    /// `trailing_fields` is the number of dash-separated fields after the writer's prefix.
    fn from_name(name: &'a str, trailing_fields: usize) -> Option<Self> {
        // `label` is `CLUSTER[.TIMELINE]`.
        let (label, _) = name.strip_prefix(PREFIX)?.split_once('-')?;
        let (cluster, timeline) = match label.split_once('.') {
            Some((cluster, timeline)) => (cluster, timeline.parse().ok()?),
            None => (label, FIRST_TIMELINE),
        };
        let is_id = cluster.len() == ID_CHARS && cluster.bytes().all(|c| c.is_ascii_hexdigit());
        // A server's name can contain dashes, so the end of the prefix is found from the right.
        let (dash, _) = name.rmatch_indices('-').nth(trailing_fields - 1)?;
        (is_id && timeline >= FIRST_TIMELINE).then_some(Self {
            cluster,
            timeline,
            name_prefix: &name[..=dash],
        })
    }
}

/// Returns the prefix of a writer's file names. Only names in a directory include a server.
pub(crate) fn name_prefix(cluster: &str, timeline: u32, server: Option<&str>) -> String {
    let server = server.map_or_else(String::new, |server| format!("{server}-"));
    match timeline {
        FIRST_TIMELINE => format!("{PREFIX}{cluster}-{server}"),
        _ => format!("{PREFIX}{cluster}.{timeline}-{server}"),
    }
}

/// A verified scheduled backup. Backups sort by their position in the cluster's history rather than
/// by time, because the clock may have been wrong.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Backup {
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

impl Backup {
    /// Names a new backup. Its timeline is read from `name_prefix`, and `bytes` is 0.
    pub(crate) fn new(time: Time, revision: u64, name_prefix: &str) -> Self {
        let name = format!("{name_prefix}{}-{revision}{BACKUP_SUFFIX}", compact(time));
        Self {
            timeline: Origin::of_backup(&name).map_or(FIRST_TIMELINE, |origin| origin.timeline),
            revision,
            time,
            name,
            bytes: 0,
        }
    }

    /// The state in this backup.
    #[must_use]
    pub fn point(&self) -> Point {
        Point {
            revision: self.revision,
            time: self.time,
        }
    }

    /// Recognizes a scheduled backup by its name. Other files are never removed.
    pub(crate) fn from_name(name: &str, bytes: u64) -> Option<(Origin<'_>, Self)> {
        let origin = Origin::of_backup(name)?;
        let (time, revision) = parse(name, origin.name_prefix)?;
        let backup = Self {
            timeline: origin.timeline,
            revision,
            time,
            name: name.to_owned(),
            bytes,
        };
        Some((origin, backup))
    }
}

/// The name of a log segment: its last and first revision, and its time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentName {
    pub(crate) first: u64,
    pub(crate) last: u64,
    /// Every change acknowledged before this time is in this segment or an earlier one.
    pub(crate) time: Time,
    /// Path relative to the backup folder.
    pub(crate) path: String,
    pub(crate) bytes: u64,
}

impl SegmentName {
    /// Names a new segment. Names sort by their last revision, so that a listing can skip old ones.
    pub(crate) fn format(name_prefix: &str, first: u64, last: u64, time: Time) -> String {
        let start = Self::start(name_prefix, last);
        format!("{start}-{first}-{}{SEGMENT_SUFFIX}", compact(time))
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

    /// The folder of the segments whose names have this prefix.
    pub(crate) fn folder(name_prefix: &str) -> String {
        format!("{LOG_FOLDER}/{}", name_prefix.trim_end_matches('-'))
    }

    /// Start-after key for listing the segments that end at revision `last` or later.
    pub(crate) fn start(name_prefix: &str, last: u64) -> String {
        format!("{name_prefix}{last:019}")
    }

    /// Recognizes a segment whose name has this prefix.
    pub(crate) fn parse(name: &str, name_prefix: &str, bytes: u64) -> Option<Self> {
        let rest = name
            .strip_prefix(name_prefix)?
            .strip_suffix(SEGMENT_SUFFIX)?;
        let (last, rest) = rest.split_once('-')?;
        let (first, time) = rest.split_once('-')?;
        let segment = Self {
            first: first.parse().ok()?,
            last: last.parse().ok()?,
            time: parse_compact(time)?,
            path: format!("{}/{name}", Self::folder(name_prefix)),
            bytes,
        };
        // Accept only the exact name that `format` gives, and a range that is not empty and begins
        // at revision 1 or later. `reach` relies on the latter.
        let is_canonical =
            Self::format(name_prefix, segment.first, segment.last, segment.time) == name;
        (is_canonical && (1..=segment.last).contains(&segment.first)).then_some(segment)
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

/// Returns the latest point reachable from `point` without a gap. `segments` must be sorted by
/// their first revision.
pub(crate) fn reach(mut point: Point, segments: &[SegmentName]) -> Point {
    for segment in segments {
        // Revisions are missing between `point` and this segment.
        if segment.first - 1 > point.revision {
            break;
        }
        // Segments can overlap, so this one may end before `point`. Points compare by revision
        // first.
        point = point.max(segment.point());
    }
    point
}

/// Chooses the backups to remove so that `keep` remain. `backups` has the oldest first, and `every`
/// is the interval of the schedule.
///
/// If two backups are less than half an interval apart, one of them is pruned first, so that a few
/// on-demand backups do not displace last week's. Otherwise the oldest is. The newest is always
/// kept. Nothing is pruned for the first backup after a rollback, because the older backups are the
/// only copy of the rolled-back changes.
pub(crate) fn backups_to_prune(
    mut backups: Vec<Backup>,
    keep: usize,
    every: Duration,
) -> Vec<Backup> {
    // The newest backup is the first of its timeline.
    if matches!(&backups[..], [.., before, last] if before.timeline != last.timeline) {
        return Vec::new();
    }
    let mut to_prune = Vec::new();
    while backups.len() > keep.max(1) {
        let index = next_to_prune(&backups, every);
        to_prune.push(backups.remove(index));
    }
    to_prune
}

/// Returns the index of the backup to remove first. `backups` has at least two, the oldest first.
fn next_to_prune(backups: &[Backup], every: Duration) -> usize {
    let are_close = |before: &Backup, after: &Backup| {
        before.timeline == after.timeline
            && Duration::from_millis(after.time.0.abs_diff(before.time.0)) < every / 2
    };
    // Find the first backup, other than the newest, that came soon after its predecessor.
    match (1..backups.len() - 1).find(|&i| are_close(&backups[i - 1], &backups[i])) {
        // It is close to both neighbors, so it adds the least.
        Some(i) if are_close(&backups[i], &backups[i + 1]) => i,
        // It is the later of a close pair, and may have been made to bridge a gap in the log. So
        // the earlier one goes.
        Some(i) => i - 1,
        // There is no such backup, so the oldest goes.
        None => 0,
    }
}

/// Formats a time for the names of backup files, without `-` and `:`, as in `20261218T150000Z`.
fn compact(time: Time) -> String {
    let seconds = i64::try_from(time.0 / 1000).unwrap_or(i64::MAX);
    let text = prost_types::Timestamp { seconds, nanos: 0 }.to_string();
    text.replace(['-', ':'], "")
}

/// Returns time and revision in the name of a backup file, or none if the name is not that of a
/// scheduled backup.
fn parse(name: &str, name_prefix: &str) -> Option<(Time, u64)> {
    let rest = name
        .strip_prefix(name_prefix)?
        .strip_suffix(BACKUP_SUFFIX)?;
    let (time, revision) = rest.split_once('-')?;
    is_number(revision).then_some((parse_compact(time)?, revision.parse().ok()?))
}

fn parse_compact(text: &str) -> Option<Time> {
    let (date, clock) = text.strip_suffix('Z')?.split_once('T')?;
    if !is_number(date) || !is_number(clock) {
        return None;
    }
    let [year, month, day] = [date.get(..4)?, date.get(4..6)?, date.get(6..)?];
    let [hour, minute, second] = [clock.get(..2)?, clock.get(2..4)?, clock.get(4..)?];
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
        let name_prefix = "quorid-0199e0f2-s1-";
        let time = Time(1_797_606_000_000);
        assert_eq!(compact(time), "20261218T150000Z");
        let own = format!("{name_prefix}{}-4711.backup", compact(time));
        assert_eq!(parse(&own, name_prefix), Some((time, 4711)));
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
            assert_eq!(parse(other, name_prefix), None, "{other}");
        }
    }

    #[test]
    fn a_name_tells_the_timeline() {
        for (timeline, server, expected) in [
            (1, Some("s-1"), "quorid-0199e0f2-s-1-"),
            (2, Some("s.1"), "quorid-0199e0f2.2-s.1-"),
            (12, None, "quorid-0199e0f2.12-"),
        ] {
            assert_eq!(name_prefix("0199e0f2", timeline, server), expected);
            let name = Backup::new(Time(0), 7, expected).name;
            let (origin, backup) = Backup::from_name(&name, 0).unwrap();
            assert_eq!((origin.cluster, origin.name_prefix), ("0199e0f2", expected));
            assert_eq!((backup.timeline, backup.revision), (timeline, 7));
            assert_eq!(origin.is_bucket(), server.is_none());
        }
    }

    #[test]
    fn the_first_backup_after_a_rollback_displaces_none() {
        let old = Backup::new(Time(0), 90, "quorid-0199e0f2-");
        let [first, second] = [5, 6].map(|at| Backup::new(Time(at), at, "quorid-0199e0f2.2-"));
        let every = Duration::from_secs(3600);
        assert_eq!(
            backups_to_prune(vec![old.clone(), first.clone()], 1, every),
            []
        );
        assert_eq!(
            backups_to_prune(vec![old.clone(), first, second], 2, every),
            [old]
        );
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
            let base = Backup::new(Time(10_000), 10, "").point();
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
            let backup = hours.iter().map(|hour| Backup {
                time: Time(hour * 3_600_000),
                ..Backup::new(Time(0), 1, "")
            });
            let backups_to_prune =
                backups_to_prune(backup.collect(), 3, Duration::from_secs(24 * 3600));
            let backups_to_prune: Vec<_> = backups_to_prune
                .iter()
                .map(|backup| backup.time.0 / 3_600_000)
                .collect();
            assert_eq!(backups_to_prune, expected, "{hours:?}");
        }
    }
}

//! Point-in-time recovery: loads a backup from an archive, and replays the log after it.
//!
//! **Invariant:** a rebuild reaches its target, or fails and names the last good point.
//!
//! An *archive* is a directory or a bucket with backups and log *segments*, which are files of
//! consecutive Raft log entries. A *point* is a revision with its time. Times come from the
//! servers' clocks, which may have been wrong, so `Dates` checks them if the target is a time.

mod dates;

use std::{
    fmt, fs, io,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorid_api::proto::{BackupHead, BackupSecret};
use quorid_directory::{FeatureLevel, PlantedBug, StateView as _, Time, is_planted};
use quorid_net::named_server::NamedServer;
use quorid_node::apply_entries;
use quorid_oidc::ClusterSecret;
use quorid_outbound::bucket;
use quorid_state::DirectoryStore;
use quorid_storage::{
    DataDirectory, DataDirectoryReplacement, Fault, IntoStorageFault as _, read_identity,
};

use self::dates::Dates;
use super::{
    BackupRestoreError, BackupRestoreSummary, CHECKING_DIRECTORY, LaterRevocations, RestoreOptions,
    check_no_server, check_server, in_use_error, install, open_state,
};
use crate::backup::{
    BackupDecryptionKeys, BackupFileError, BackupReader, VerifiedBackupSummary,
    archive::{Archive, Lineage},
    names::{Backup, Point, SegmentName},
    segment::{Segment, command_time, last_command_time},
};

/// The folder in the data directory in which the state is rebuilt.
pub const FOLDER: &str = "rebuild";
/// Size of the replayed commands after which the state is written to disk, which bounds memory.
const CHECKPOINT_BYTES: usize = 16 << 20;
/// The most by which a time in a file name is too early: it is truncated to whole seconds.
const NAME_ROUNDING_MS: u64 = 999;

/// The point to restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebuildTarget {
    /// The end of the archive.
    Latest,
    /// Up to and including this revision.
    Revision(u64),
    /// The changes up to this time.
    Time(Time),
}

/// A step of a rebuild.
#[derive(Debug)]
pub enum Progress<'a> {
    /// The rebuild begins with this backup.
    Loading(&'a Backup),
    /// Number of rows loaded from the backup so far.
    Loaded(u64),
    /// The backup cannot be used, so an earlier one is tried.
    Skipped(&'a Backup, &'a BackupFileError),
    /// The bucket is unavailable, so the rebuild waits for it.
    Waiting(&'a bucket::Error),
    /// The state has reached this point.
    Replayed(Point),
    /// The target is reached, and the rest of the archive is searched for revocations.
    ReadingRest,
}

/// Reason why a rebuild has not reached its target.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    /// The target is before the oldest backup.
    #[error("{0} is before the oldest backup, which is at {1}")]
    TooEarly(RebuildTarget, Point),
    /// The target is after the last segment.
    #[error("{0} is after the end of the archive; the last good point is {1}")]
    TooLate(RebuildTarget, Point),
    /// No backup can be used. Holds the name and error of the newest one.
    #[error("`{0}` cannot be restored: {1}")]
    Backup(String, BackupFileError),
    /// The log does not lead to the target.
    #[error("{why}; the last good point is {good}")]
    Gap {
        /// The missing or unusable part.
        why: String,
        /// The latest point before it that can be restored.
        good: Point,
        /// Whether another backup key would open that part.
        needs_key: bool,
    },
    /// A file cannot be read right now, but is not known to be missing or damaged.
    #[error("cannot read `{0}`: {1}")]
    Unavailable(String, io::Error),
    /// The revisions around the target have timestamps from a wrong clock.
    #[error(
        "a server's clock was wrong, so revisions {} to {} may be from before or after {until}",
        revisions.start(), revisions.end()
    )]
    Undated {
        /// The target.
        until: RebuildTarget,
        /// The revisions in doubt.
        revisions: RangeInclusive<u64>,
    },
    /// The data directory cannot be used.
    #[error(transparent)]
    Restore(#[from] BackupRestoreError),
}

/// A rebuilt state that waits in [`FOLDER`]. Dropping it removes that folder.
pub struct RebuiltState {
    /// The content of the state.
    pub summary: VerifiedBackupSummary,
    /// The backup from which the replay began.
    pub base: Backup,
    /// What the archive revokes after the restored point.
    pub revocations: LaterRevocations,
    scratch: Scratch,
}

/// Guard for the folder [`FOLDER`] in `directory`, which it removes when it is dropped.
struct Scratch {
    directory: PathBuf,
    /// Whether the data directory did not exist before.
    is_new: bool,
}

/// Parameters of a rebuild.
pub struct Rebuild<'a> {
    /// The source.
    pub archive: &'a Archive,
    /// The backups and segments of the cluster to restore.
    pub lineage: &'a Lineage,
    /// The backup keys.
    pub keys: &'a BackupDecryptionKeys,
    /// The target.
    pub until: RebuildTarget,
    /// The current time. Later dates in the archive come from a wrong clock.
    pub now: Time,
    /// Called for each step.
    pub progress: &'a dyn Fn(Progress<'_>),
}

/// A state during the replay.
struct Replay<'a> {
    state: &'a DirectoryStore,
    /// The head of the backup, with the latest cluster secret.
    head: BackupHead,
    /// The point that the state has reached.
    point: Point,
    /// The last point at which the state's checksum matched the cluster's.
    verified: Point,
    /// Size of the entries that were applied since the last checkpoint.
    unwritten_bytes: usize,
    /// If the target is a time: commands up to this revision are known to precede it, so they are
    /// applied regardless of their time. See [`Dates::floor`].
    floor_revision: u64,
    /// If the target is a time: the points of the backup and of the commands applied after
    /// `floor_revision`.
    applied: Vec<Point>,
    /// If the target is a time: the known points after the last applied entry.
    unapplied: Vec<Point>,
}

impl Rebuild<'_> {
    /// Rebuilds the state inside a data directory, whose other content stays as it is.
    pub fn run(&self, directory: &Path) -> Result<RebuiltState, RebuildError> {
        let end = self.lineage.end();
        // The time in a file name is truncated, so the archive may reach a little further.
        let end_rounded_up = Point {
            time: end.time.after(NAME_ROUNDING_MS),
            ..end
        };
        if !self.until.is_reached(end_rounded_up, end) {
            return Err(RebuildError::TooLate(self.until, end));
        }
        let (scratch, state) = Scratch::open(directory)?;
        let (base, head) = self.load_best(&state)?;
        let mut replay = Replay::new(&state, head);
        let dates = self.dates();
        replay.floor_revision = dates.as_ref().map_or(0, |dates| dates.floor().revision);
        self.replay(&mut replay)?;
        // If a wrong clock leaves it open which revisions precede the target, the admin must
        // decide.
        if let Some(revisions) =
            dates.and_then(|dates| dates.ambiguous_revisions(&replay.applied, &replay.unapplied))
        {
            let until = self.until;
            return Err(RebuildError::Undated { until, revisions });
        }
        let summary = replay.finish()?;
        // If the archive continues, find what it revokes later, so that this stays revoked.
        let revocations = if summary.head.revision < end.revision {
            self.later_revocations(&state, &directory.join(FOLDER))?
        } else {
            LaterRevocations::default()
        };
        Ok(RebuiltState {
            summary,
            base: base.clone(),
            revocations,
            scratch,
        })
    }

    /// Returns the checker for the archive's dates; `None` unless the target is a time.
    fn dates(&self) -> Option<Dates> {
        match self.until {
            // A deliberate bug that only the simulation switches on, to prove that it finds it.
            RebuildTarget::Time(_) if is_planted(PlantedBug::RestoreTrustsDates) => None,
            RebuildTarget::Time(time) => Some(Dates::new(self.lineage, time, self.now)),
            RebuildTarget::Latest | RebuildTarget::Revision(_) => None,
        }
    }

    /// Rebuilds the latest state too, inside `folder`, and compares it with the restored one. A gap
    /// is no error here, because it may be the reason for the earlier target.
    fn later_revocations(
        &self,
        restored: &DirectoryStore,
        folder: &Path,
    ) -> Result<LaterRevocations, RebuildError> {
        (self.progress)(Progress::ReadingRest);
        let latest = Rebuild {
            until: RebuildTarget::Latest,
            progress: &|step| {
                if matches!(step, Progress::Waiting(_)) {
                    (self.progress)(step);
                }
            },
            ..*self
        };
        let (_scratch, state) = Scratch::open(folder)?;
        let replayed = latest
            .load_best(&state)
            .and_then(|(_, head)| latest.replay(&mut Replay::new(&state, head)));
        // An unreadable file or a local error still fails the rebuild. Any other error is only
        // noted, and the state is compared as far as the replay got.
        let gap = match replayed {
            Err(error @ (RebuildError::Unavailable(..) | RebuildError::Restore(_))) => {
                return Err(error);
            }
            Err(error) => Some(error.to_string()),
            Ok(()) => None,
        };
        let restored = restored.read()?;
        let later = state.read()?;
        let mut revocations = LaterRevocations::default();
        if later.revision()? > restored.revision()? {
            revocations = LaterRevocations::between(&restored, &later, later.last_time()?)?;
        }
        revocations.gap = gap;
        Ok(revocations)
    }

    /// Loads the newest usable backup that is not past the target. Damaged and missing backups are
    /// skipped; if no other is left, the error is that of the newest one.
    fn load_best(&self, state: &DirectoryStore) -> Result<(&Backup, BackupHead), RebuildError> {
        let mut first_error = None;
        let dates = self.dates();
        let is_credible = |time| dates.as_ref().is_none_or(|dates| dates.is_credible(time));
        let backups = self.lineage.backups.iter().rev();
        let backups = backups.filter(|backup| is_credible(backup.time));
        for backup in backups.filter(|backup| self.until.includes(backup.point())) {
            (self.progress)(Progress::Loading(backup));
            match self.load(backup, state) {
                // A backup can include changes made shortly after the time in its name, so check
                // its last change too, unless that has an implausible date.
                Ok((head, last_change))
                    if self.until.includes(last_change) || !is_credible(last_change.time) =>
                {
                    return Ok((backup, head));
                }
                // The backup is past the target after all, so try an earlier one.
                Ok(_) => {}
                Err(BackupFileError::Io(error)) if !is_missing(&error) => {
                    return Err(RebuildError::Unavailable(backup.name.clone(), error));
                }
                Err(error) => {
                    (self.progress)(Progress::Skipped(backup, &error));
                    first_error.get_or_insert(RebuildError::Backup(backup.name.clone(), error));
                }
            }
        }
        let start = self.lineage.start();
        Err(first_error.unwrap_or(RebuildError::TooEarly(self.until, start)))
    }

    /// Replaces `state` with the content of a backup. Returns the backup's head, and its revision
    /// with the time of its last change.
    fn load(
        &self,
        backup: &Backup,
        state: &DirectoryStore,
    ) -> Result<(BackupHead, Point), BackupFileError> {
        let on_retry = |error: &_| (self.progress)(Progress::Waiting(error));
        let file = self.archive.open(&backup.name, backup.bytes, &on_retry);
        let mut reader = BackupReader::open(file.map_err(BackupFileError::Io)?, self.keys)?;
        if !reader.head.cluster_id.starts_with(&self.lineage.cluster) {
            return Err(misnamed());
        }
        let mut loader = state.loader()?;
        let mut rows = 0;
        while let Some(chunk) = reader.next_chunk()? {
            loader.add(&chunk)?;
            rows += chunk.keys.len() as u64;
            (self.progress)(Progress::Loaded(rows));
        }
        state.install(loader.finish(reader.totals())?)?;
        let view = state.read()?;
        let revision = view.revision()?.0;
        if revision != backup.revision || revision != reader.head.revision {
            return Err(misnamed());
        }
        let time = view.last_time()?;
        Ok((reader.head, Point { revision, time }))
    }

    /// Applies one segment after the other, until the state has reached the target.
    fn replay(&self, replay: &mut Replay<'_>) -> Result<(), RebuildError> {
        let end = self.lineage.end();
        let mut upcoming = self.lineage.segments.iter().peekable();
        // Segments that contain the next revision. Those of different servers or leaders can
        // overlap.
        let mut candidates = Vec::new();
        loop {
            (self.progress)(Progress::Replayed(replay.point));
            let revision = replay.point.revision;
            // A later backup that still has this revision proves that nothing changed in between,
            // so the state is also that of the backup's time.
            let backups = self.lineage.backups.iter();
            for backup in backups.filter(|backup| backup.revision == revision) {
                replay.point.time = replay.point.time.max(backup.time);
            }
            let is_reached = self.until.is_reached(replay.point, end);
            // If the target is a time, continue: the next segment may still have earlier commands.
            if is_reached && !matches!(self.until, RebuildTarget::Time(_)) {
                return Ok(());
            }
            candidates.extend(std::iter::from_fn(|| {
                upcoming.next_if(|segment| segment.first <= revision + 1)
            }));
            candidates.retain(|segment| segment.last > revision);
            // Prefer the segment that reaches furthest.
            candidates.sort_by_key(|segment| std::cmp::Reverse(segment.last));
            let obstacle = match self.read_any(&candidates, replay) {
                Ok(Some(segment)) => {
                    replay.apply(&segment, self.until)?;
                    let is_target_inside_segment = replay.point.revision != segment.last();
                    if is_target_inside_segment {
                        replay.adopt_target_time(self.until);
                        return Ok(());
                    }
                    continue;
                }
                Ok(None) if revision >= end.revision => {
                    RebuildError::TooLate(self.until, replay.point)
                }
                Ok(None) => RebuildError::Gap {
                    why: format!("the archive has no log for revision {}", revision + 1),
                    good: replay.point,
                    needs_key: false,
                },
                Err(gap @ RebuildError::Gap { .. }) => gap,
                Err(unavailable) => return Err(unavailable),
            };
            // The replay cannot continue. If it had reached a target time and only went on to look
            // for earlier commands, that is fine, provided that none can be missing.
            if is_reached && self.can_stop_at(replay.point) {
                replay.adopt_target_time(self.until);
                return Ok(());
            }
            return Err(obstacle);
        }
    }

    /// Whether a replay that cannot get past `point` has missed nothing before the target: all
    /// later segments must end after the target, and show no sign of a wrong clock.
    fn can_stop_at(&self, point: Point) -> bool {
        let ends_before_target = |segment: &SegmentName| {
            let end = Point {
                time: segment.time.after(NAME_ROUNDING_MS),
                ..segment.point()
            };
            segment.last > point.revision && self.until.includes(end)
        };
        !self.lineage.segments.iter().any(ends_before_target)
            && self.dates().is_none_or(|dates| dates.is_trusted(point))
    }

    /// Reads the first usable segment among `candidates`; `None` if there are no candidates. If
    /// none is usable, the error is a gap that describes the first failure.
    fn read_any(
        &self,
        candidates: &[&SegmentName],
        replay: &Replay<'_>,
    ) -> Result<Option<Segment>, RebuildError> {
        let on_retry = |error: &_| (self.progress)(Progress::Waiting(error));
        let mut first_error = None;
        for name in candidates {
            let path = &name.path;
            let file = self.archive.open(path, name.bytes, &on_retry);
            let opened = file
                .map_err(BackupFileError::Io)
                .and_then(|file| Segment::open(file, self.keys));
            let needs_key = matches!(opened, Err(BackupFileError::OtherKeys));
            let why = match opened {
                Ok(segment) if segment.cluster_id != replay.head.cluster_id => {
                    "it belongs to another cluster".to_owned()
                }
                Ok(segment) if (segment.first, segment.last()) != (name.first, name.last) => {
                    misnamed().to_string()
                }
                Ok(segment) => return Ok(Some(segment)),
                Err(BackupFileError::Io(error)) if !is_missing(&error) => {
                    return Err(RebuildError::Unavailable(path.clone(), error));
                }
                Err(BackupFileError::Foreign) => {
                    "it is damaged, or not a log segment that this version can read".to_owned()
                }
                Err(error) => error.to_string(),
            };
            first_error.get_or_insert(RebuildError::Gap {
                why: format!("`{path}` cannot be replayed: {why}"),
                good: replay.point,
                needs_key,
            });
        }
        first_error.map_or(Ok(None), Err)
    }
}

fn is_missing(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound
}

fn misnamed() -> BackupFileError {
    BackupFileError::damaged("its content does not match its name")
}

impl<'a> Replay<'a> {
    fn new(state: &'a DirectoryStore, head: BackupHead) -> Self {
        let point = Point {
            revision: head.revision,
            time: Time(head.time_ms),
        };
        Self {
            state,
            head,
            point,
            verified: point,
            unwritten_bytes: 0,
            floor_revision: 0,
            applied: vec![point],
            unapplied: Vec::new(),
        }
    }

    /// Applies the new entries of a segment, up to the target, and moves `point` past them.
    fn apply(&mut self, segment: &Segment, until: RebuildTarget) -> Result<(), RebuildError> {
        let last = match until {
            RebuildTarget::Latest => None,
            RebuildTarget::Revision(revision) => Some(revision),
            RebuildTarget::Time(time) => self.split_at_time(time, segment),
        };
        let entries: Vec<_> = segment
            .entries()
            .filter(|(at, _)| at.index > self.point.revision)
            .filter(|(at, _)| last.is_none_or(|last| at.index <= last))
            .collect();
        apply_entries(self.state, &entries).map_err(|fault| {
            // A full or failed disk on this host says nothing about the segment.
            let is_local_failure = fault.is_final() && !fault.is_damage();
            if is_local_failure {
                fault.into()
            } else {
                self.gap_error(segment, fault)
            }
        })?;
        let level = self.state.level();
        let found = level.map_err(|fault| self.gap_error(segment, fault))?;
        if found > FeatureLevel::SUPPORTED {
            return Err(self.gap_error(segment, BackupFileError::Level { found }));
        }
        self.unwritten_bytes += entries
            .iter()
            .map(|(_, payload)| payload.bytes().len())
            .sum::<usize>();
        if self.unwritten_bytes >= CHECKPOINT_BYTES {
            self.state.checkpoint()?;
            self.unwritten_bytes = 0;
        }
        let revision = entries
            .last()
            .map_or(self.point.revision, |(at, _)| at.index);
        // The segment's checksum describes the state after its last entry, so it can be compared
        // only if the segment was applied to its end.
        let is_complete = revision == segment.last();
        let has_checksum = is_complete && !segment.sum.is_empty();
        if has_checksum && !self.matches_checksum(segment) {
            let why = "the result differs from the state that the cluster had";
            return Err(self.gap_error(segment, why));
        }
        self.update_secret(segment);
        let time = if is_complete {
            Some(Time(segment.time_ms))
        } else {
            last_command_time(&entries)
        };
        // A segment without a known time has the time 0. The previous time is kept then.
        self.point = Point {
            revision,
            time: time.filter(|time| time.0 > 0).unwrap_or(self.point.time),
        };
        if has_checksum {
            self.verified = self.point;
        }
        Ok(())
    }

    /// Whether the state after the last entry of `segment` equals the one that the cluster had.
    fn matches_checksum(&self, segment: &Segment) -> bool {
        let sum = self.state.sum_at(segment.last());
        sum.is_some_and(|sum| sum.to_bytes() == *segment.sum)
    }

    /// The error for a segment that cannot be applied. The cause may lie in any entry since the
    /// last matching checksum, so the last good point is `verified`, not `point`.
    fn gap_error(&self, segment: &Segment, why: impl fmt::Display) -> RebuildError {
        RebuildError::Gap {
            why: format!(
                "revisions {} to {} cannot be replayed: {why}",
                segment.first,
                segment.last()
            ),
            good: self.verified,
            needs_key: false,
        }
    }

    /// Splits the commands of `segment` after the last one that is not dated after `target`.
    /// Records the first part in `applied` and the second in `unapplied`, for the later check of
    /// the dates.
    ///
    /// Returns the revision just before the second part; `None` if that part is empty, so that the
    /// whole segment is to be applied.
    fn split_at_time(&mut self, target: Time, segment: &Segment) -> Option<u64> {
        let last_certain = self.point.revision.max(self.floor_revision);
        let mut commands: Vec<_> = segment
            .entries()
            .filter(|(at, _)| at.index > last_certain)
            .filter_map(|(at, payload)| {
                Some(Point {
                    revision: at.index,
                    time: command_time(&payload)?,
                })
            })
            .collect();
        // The first branch is a deliberate bug for the simulation: it stops at the first later
        // date.
        let count_to_apply = if is_planted(PlantedBug::RestoreTrustsDates) {
            commands.iter().take_while(|at| at.time <= target).count()
        } else {
            let last = commands.iter().rposition(|at| at.time <= target);
            last.map_or(0, |last| last + 1)
        };
        self.unapplied = commands.split_off(count_to_apply);
        self.applied.extend(commands);
        let next = *self.unapplied.first()?;
        // The time of the segment itself is one more date by which a wrong clock can show.
        self.unapplied.push(Point {
            revision: segment.last(),
            time: Time(segment.time_ms),
        });
        Some(next.revision - 1)
    }

    /// If the target is a time, makes it the time of the restored point.
    fn adopt_target_time(&mut self, until: RebuildTarget) {
        if let RebuildTarget::Time(time) = until {
            self.point.time = time;
        }
    }

    /// Switches to the cluster secret that the state now refers to, if the segment has it.
    fn update_secret(&mut self, segment: &Segment) {
        let current = *self.state.current_secret().borrow();
        let is_current = |secret: &&BackupSecret| {
            let value = <[u8; 32]>::try_from(secret.value.as_slice());
            value.is_ok_and(|value| Some(ClusterSecret::new(value).fingerprint()) == current)
        };
        let mut known = self.head.cluster_secret.iter().chain(&segment.secrets);
        self.head.cluster_secret = known.find(is_current).cloned();
    }

    fn finish(self) -> Result<VerifiedBackupSummary, Fault> {
        self.state.checkpoint()?;
        let view = self.state.read()?;
        let (accounts, groups) = view.count_accounts_and_groups()?;
        let head = BackupHead {
            revision: self.point.revision,
            time_ms: self.point.time.0,
            level: view.level()?.0,
            accounts,
            groups,
            ..self.head
        };
        Ok(VerifiedBackupSummary::new(
            head,
            view.sso_configuration()?,
            view.certificates()?,
            view.digest_text()?,
        ))
    }
}

impl RebuildTarget {
    /// Whether `point` is at or before the target.
    fn includes(self, point: Point) -> bool {
        match self {
            Self::Latest => true,
            Self::Revision(revision) => point.revision <= revision,
            Self::Time(time) => point.time <= time,
        }
    }

    /// Whether `point` is at or after the target. `end` is the end of the archive.
    fn is_reached(self, point: Point, end: Point) -> bool {
        match self {
            Self::Latest => point.revision >= end.revision,
            Self::Revision(revision) => point.revision >= revision,
            Self::Time(time) => point.time >= time,
        }
    }
}

impl fmt::Display for RebuildTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latest => f.write_str("the latest point"),
            Self::Revision(revision) => write!(f, "revision {revision}"),
            Self::Time(time) => time.fmt(f),
        }
    }
}

impl From<Fault> for RebuildError {
    fn from(fault: Fault) -> Self {
        Self::Restore(BackupRestoreError::Fault(fault))
    }
}

impl RebuildError {
    /// The next steps for the admin, the best one first.
    #[must_use]
    pub fn hints(&self) -> Vec<String> {
        const IDLE: &str = "omit --until to restore to the latest point; the archive of an idle \
            cluster ends at its last change";
        const KEY: &str = "a second --identity, with the backup key that replaced this one";
        const AGAIN: &str = "the same command again, once the file can be read; if it never can, \
            restore from a copy of the archive without it";
        match self {
            Self::TooEarly(_, start) => vec![format!("--until {}", start.revision)],
            Self::TooLate(..) => vec![IDLE.to_owned()],
            Self::Backup(_, error) => error.hint().map(str::to_owned).into_iter().collect(),
            Self::Gap {
                good, needs_key, ..
            } => {
                let accept = format!(
                    "--until {}, which accepts the loss of later changes",
                    good.revision
                );
                if *needs_key {
                    vec![KEY.to_owned(), accept]
                } else {
                    vec![accept]
                }
            }
            Self::Unavailable(..) => vec![AGAIN.to_owned()],
            Self::Undated { revisions, .. } => vec![
                format!("--until {}, which includes them", revisions.end()),
                format!("--until {}, which leaves them out", revisions.start() - 1),
            ],
            Self::Restore(error) => error.hint().map(str::to_owned).into_iter().collect(),
        }
    }
}

impl RebuiltState {
    /// Creates a new single-server cluster from the rebuilt state.
    pub fn install(
        &self,
        server: NamedServer,
        options: &RestoreOptions,
    ) -> Result<BackupRestoreSummary, BackupRestoreError> {
        check_server(&server)?;
        let directory = &self.scratch.directory;
        let replacement = DataDirectoryReplacement::begin(directory)?;
        check_no_server(directory, &replacement)?;
        let scratch = directory.join(FOLDER);
        let moved = replacement
            .move_state_from(&scratch)
            .and_then(|()| fs::remove_dir_all(&scratch));
        moved.or_fault("moving the rebuilt state")?;
        // The rows are already in place, so only the later revocations remain to be applied.
        let load = |state: &DirectoryStore| Ok(self.revocations.repeat(state)?);
        install(directory, replacement, server, options, &self.summary, load)
    }
}

impl Scratch {
    /// Creates an empty state in [`FOLDER`]. Fails if `directory` belongs to a server.
    fn open(directory: &Path) -> Result<(Self, DirectoryStore), BackupRestoreError> {
        if let Some(identity) = read_identity(directory).or_fault(CHECKING_DIRECTORY)? {
            return Err(in_use_error(directory, identity));
        }
        let is_new = !directory.exists();
        let path = directory.join(FOLDER);
        // Opening locks the folder, so this fails while another rebuild runs. Only after this check
        // is it safe to create the guard and to remove the leftovers of an interrupted rebuild.
        drop(DataDirectory::open(&path)?);
        let scratch = Self {
            directory: directory.to_owned(),
            is_new,
        };
        fs::remove_dir_all(&path).or_fault("removing an earlier rebuild")?;
        let state = open_state(Arc::new(DataDirectory::open(&path)?))?;
        Ok((scratch, state))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // If this fails, the next rebuild removes the folder.
        let _: io::Result<()> = fs::remove_dir_all(self.directory.join(FOLDER));
        if self.is_new {
            // This removes only an empty directory.
            let _ = fs::remove_dir(&self.directory);
        }
    }
}

#[cfg(test)]
mod tests;

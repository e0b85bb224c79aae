//! Continuous archiving: copies applied log entries to a place, in encrypted segments.
//!
//! **Invariant:** the log is the only queue. Archiving delays neither writes nor truncation, and a
//! full backup bridges the entries that were truncated before they were archived.
//!
//! **Invariant:** the reported time advances only while the segments continue a backup of this
//! server's history without a gap.
//!
//! A *place* is the backup directory or the bucket. A *segment* is a file with consecutive log
//! entries. A *timeline* numbers the files of one history; a rollback begins the next one.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use quorid_api::proto::ArchiveStatus;
use quorid_directory::{Revision, Time};
use quorid_frontend::{Frontend, backups::PlaceKind};
use quorid_node::{Epoch, HistoryChecksum};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::{
    BUCKET_LIST_INTERVAL, Job, Place, PlaceState, Result, ScheduledBackupTask, TICK, read_barrier,
    segments::SegmentStore,
    survey::{Ancestry, file_at},
};
use crate::backup::{
    names::{Backup, Point, SegmentName, reach},
    segment::{ENTRY_BYTES, Segment},
};

/// Interval between uploads. With a failover, a change is archived within 15 s.
const UPLOAD_EVERY: Duration = Duration::from_secs(8);
/// With this many pending entries, upload immediately, before the log is truncated.
const PENDING_ENTRIES_MAX: u64 = 50_000;
/// Pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// Interval between scans of a directory, and of a bucket while a gap is open. Scans detect lost
/// segments, and when an outage of the place starts or ends.
const SCAN_EVERY: Duration = Duration::from_secs(30);
/// Time for which a stopping server tries to archive the rest of its log.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
const GAP_ERROR: &str =
    "it is waiting for a full backup, because the log was truncated before it was archived";

/// The progress of archiving, since the destination or the keys last changed.
struct Archiver {
    job: Job,
    timeline: u32,
    /// The point after which the next segment begins; `None` until the place has a backup that
    /// segments can continue.
    end: Option<Point>,
    /// The latest point that a restore reaches, which is the one reported. It is behind `end` while
    /// a gap is open, and ahead of it while the segments catch up with a newer backup.
    recoverable: Point,
    /// The revision after which the segments resume, while no backup bridges the gap before it.
    gap: Option<u64>,
    /// The value of [`PlaceState::backup_count`] at the last scan.
    backups_at_scan: u64,
    next_scan: Instant,
    next_upload: Instant,
    /// Whether the last step failed.
    has_failed: bool,
    /// Whether a full backup was requested, because there is none for the segments to continue.
    awaits_backup: bool,
    /// A stopping server may have no majority, so it skips the read barrier that confirms that its
    /// log is complete.
    is_stopping: bool,
    /// The reason why archiving is interrupted, if it is.
    error: Option<String>,
    /// The segments of `timeline`; `None` until the first scan.
    store: Option<SegmentStore>,
}

/// When the archiver should take its next step.
#[derive(PartialEq)]
enum Next {
    Now,
    AfterPause,
}

impl ScheduledBackupTask {
    /// Archives the log in one place, whenever this server is responsible for that.
    pub(super) async fn archive(&self, state: &PlaceState) {
        let kind = state.kind;
        let folder = self.folder(state);
        let mut archiver: Option<Archiver> = None;
        let mut known_epoch = None;
        while let Some(frontend) = self.frontend.upgrade() {
            let current_job = self.archive_job(kind, &frontend);
            let epoch = current_job.as_ref().map(|(_, epoch)| *epoch);
            if known_epoch.is_some() && epoch.is_some() && epoch != known_epoch {
                // Request a full backup, so that the newest backup has the current keys and feature
                // level without a log replay.
                state.request_backup(self.node.written().0);
            }
            known_epoch = epoch;
            // Discard the progress if this server no longer archives, or if the place or the keys
            // have changed.
            archiver.take_if(|archiver| {
                current_job
                    .as_ref()
                    .is_none_or(|(job, _)| !job.has_same_destination(&archiver.job))
            });
            let mut pause = TICK;
            if let Some((job, _)) = current_job {
                state.was_used.store(true, Ordering::Relaxed);
                let archiver = archiver.get_or_insert_with(|| Archiver::new(job.clone()));
                let place = self.place(&frontend, &folder, &job, state);
                // Entries that follow a change of keys must not be encrypted to the old ones.
                let is_current = || {
                    self.archive_job(kind, &frontend)
                        .is_some_and(|(latest, _)| latest.has_same_destination(&job))
                };
                frontend.note_archive(kind, Some(archiver.status()));
                let result = Box::pin(archiver.step(&place, is_current)).await;
                pause = archiver.record(result, &place);
            }
            frontend.note_archive(kind, archiver.as_ref().map(Archiver::status));
            drop(frontend);
            sleep(pause).await;
        }
    }

    /// Archives what a stopping server has applied. It does so even if it no longer leads, because
    /// its successor may be stopping too.
    pub(super) async fn archive_rest(&self, frontend: &Frontend, state: &PlaceState) {
        let job = self.settings(state.kind, frontend);
        let Some(job) = job.filter(|job| job.is_archiving) else {
            return;
        };
        let folder = self.folder(state);
        let place = self.place(frontend, &folder, &job, state);
        let mut archiver = Archiver {
            is_stopping: true,
            ..Archiver::new(job.clone())
        };
        let is_current = || {
            self.settings(state.kind, frontend)
                .is_some_and(|latest| latest.has_same_destination(&job))
        };
        let written = self.node.written().0;
        let archived = async {
            while Box::pin(archiver.step(&place, is_current)).await? == Next::Now {}
            Result::Ok(())
        };
        let error = match timeout(STOP_TIMEOUT, archived).await {
            Ok(Ok(())) if archiver.recoverable.revision >= written => return,
            Ok(Ok(())) => "it has no backup that the log continues".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "it took too long".to_owned(),
        };
        let location = place.location();
        warn!(event = "archive_failed", %location, %error, "the last changes may be missing in {location}: {error}");
    }

    /// Returns the job and the current epoch, if this server archives to the place now. The epoch
    /// changes with the feature level and the cluster secret.
    fn archive_job(&self, kind: PlaceKind, frontend: &Frontend) -> Option<(Job, Epoch)> {
        let job = self.job(kind, frontend).filter(|job| job.is_archiving)?;
        Some((job, self.node.archive_epoch().ok()??))
    }
}

impl Job {
    /// Whether both jobs write to the same place and encrypt to the same keys.
    fn has_same_destination(&self, other: &Self) -> bool {
        self.bucket == other.bucket && self.recipients == other.recipients
    }
}

impl Archiver {
    fn new(job: Job) -> Self {
        Self {
            job,
            timeline: 0,
            end: None,
            recoverable: Point::default(),
            gap: None,
            backups_at_scan: 0,
            next_scan: Instant::now(),
            next_upload: Instant::now(),
            has_failed: false,
            awaits_backup: false,
            is_stopping: false,
            error: None,
            store: None,
        }
    }

    /// Uploads at most one segment. `is_current` says whether the place and the keys of the job are
    /// still in effect.
    async fn step(&mut self, place: &Place<'_>, is_current: impl Fn() -> bool) -> Result<Next> {
        let backup_count = place.state.backup_count.load(Ordering::Relaxed);
        if self.next_scan <= Instant::now() || backup_count != self.backups_at_scan {
            self.scan(place).await?;
            self.backups_at_scan = backup_count;
        }
        let Some(end) = self.end else {
            return Ok(Next::AfterPause);
        };
        let now = place.frontend.clock.now();
        let pending_entries = place.node.written().0.saturating_sub(end.revision);
        // Everything is archived. While the server is ready, the recoverable time advances without
        // an upload.
        if pending_entries == 0 {
            if place.node.check_ready().is_ok() {
                self.advance(end.revision, now);
            }
            return Ok(Next::AfterPause);
        }
        if self.next_upload > Instant::now() && pending_entries < PENDING_ENTRIES_MAX {
            return Ok(Next::AfterPause);
        }
        let started = Instant::now();
        // Another writer may have added segments: an earlier leader, or this same process before
        // its VM was reverted to a snapshot. Then scan again, which checks whose history they have.
        let first_unchecked = place.own_revision(self.timeline) + 1;
        if !self.store().list(first_unchecked).await?.is_empty() {
            self.next_scan = started;
            return Ok(Next::Now);
        }
        // `now` is read before the barrier. If the barrier succeeds, this server has applied every
        // change that was acknowledged before `now`. If the segment then includes all applied
        // entries, the archive is complete up to `now`, so that becomes the segment's date.
        let now = place.frontend.clock.now();
        let is_confirmed = !self.is_stopping && read_barrier(place.node).await.is_ok();
        let applied = place
            .node
            .applied_entries(Revision(end.revision), ENTRY_BYTES)
            .await?;
        // `None` means that the log was truncated after `end`, which leaves a gap.
        let Some(applied) = applied else {
            self.skip_gap(place);
            return Ok(Next::AfterPause);
        };
        if applied.entries.is_empty() || !is_current() {
            return Ok(Next::AfterPause);
        }
        let is_complete = applied.is_complete;
        let history = applied.history;
        let cluster_id = place.node.cluster().borrow().cluster_id.clone();
        let confirmed_at = (is_confirmed && is_complete).then_some(now);
        let mut segment = Segment::new(cluster_id, applied, confirmed_at);
        // A segment's date is never in the future, and otherwise not before that of the last one.
        segment.time_ms = segment.time_ms.max(end.time.0).min(now.0);
        self.upload(place, segment, history).await?;
        if !is_complete {
            // The remaining entries did not fit into this segment.
            return Ok(Next::Now);
        }
        self.next_upload = started + UPLOAD_EVERY;
        Ok(Next::AfterPause)
    }

    /// Finds the end of the segments that continue the newest backup. Uploads resume there, which
    /// also replaces missing segments.
    async fn scan(&mut self, place: &Place<'_>) -> Result<()> {
        let survey = place.survey().await?;
        if survey.timeline != self.timeline {
            if self.has_failed {
                // The last step failed, so the full backup task may have failed in this place too,
                // and be waiting to retry. It must see this timeline without that delay.
                place.state.wake_backup_task();
            }
            self.store = Some(SegmentStore::new(place, survey.timeline)?);
            self.timeline = survey.timeline;
            self.end = None;
            self.gap = None;
        }
        let backups = if survey.may_have_diverged {
            None
        } else {
            survey.current().split_last()
        };
        // `base` is the newest backup. Without one that can be continued, wait for a full backup.
        let Some((base, earlier)) = backups else {
            // Wake the full backup task once, not at every scan. It detects an empty place by
            // itself.
            if !survey.backups.is_empty() && !self.awaits_backup {
                self.awaits_backup = true;
                place.state.wake_backup_task();
            }
            self.end = None;
            self.recoverable = Point::default();
            self.next_scan = Instant::now() + RETRY_AFTER;
            return Ok(());
        };
        self.awaits_backup = false;
        let recoverable = recoverable_point(place, base, &survey.segments);
        let end = if survey.segments.is_empty() {
            self.resume_point(place, recoverable, earlier).await?
        } else {
            recoverable
        };
        self.recoverable = recoverable;
        // A gap closes once a backup reaches it. Until then, uploads continue after the gap.
        self.gap.take_if(|gap| *gap <= recoverable.revision);
        if self.gap.is_none() || self.end.is_none() {
            self.end = Some(end);
        }
        // Listing a day's segments takes many requests to a bucket.
        let is_costly = self.job.bucket.is_some() && self.gap.is_none();
        let pause = if is_costly {
            BUCKET_LIST_INTERVAL
        } else {
            SCAN_EVERY
        };
        self.next_scan = Instant::now() + pause;
        Ok(())
    }

    /// Returns where uploads resume if no segment reaches the newest backup, which is at `newest`.
    /// That is where the older segments end, if known, so that the `earlier` backups can be
    /// replayed without a gap too.
    async fn resume_point(
        &self,
        place: &Place<'_>,
        newest: Point,
        earlier: &[Backup],
    ) -> Result<Point> {
        let older_end = match (self.end, earlier.last()) {
            (None, Some(previous)) => self.own_log_end(place, previous).await?,
            (end, _) => end,
        };
        Ok(older_end.map_or(newest, |end| newest.min(end)))
    }

    /// The end of the segments after `backup`, if it belongs to this server's history. Files from
    /// before an upgrade cannot prove that, but are accepted, because the reported recovery point
    /// is based on a later backup.
    async fn own_log_end(&self, place: &Place<'_>, backup: &Backup) -> Result<Option<Point>> {
        let segments = self.store().list(backup.revision).await?;
        let end = reach(backup.point(), &segments);
        let path = file_at(end.revision, backup, &segments);
        let ancestry = place.ancestry(end.revision, &path).await?;
        Ok(matches!(ancestry, Ancestry::Own | Ancestry::NoChecksum).then_some(end))
    }

    /// Resumes at a backup that bridges the gap. Without one, requests a full backup and resumes
    /// at the current revision, so that a slow backup does not cause the next gap.
    fn skip_gap(&mut self, place: &Place<'_>) {
        if self
            .end
            .is_some_and(|end| end.revision < self.recoverable.revision)
        {
            self.end = Some(self.recoverable);
            return;
        }
        let revision = place.node.written().0;
        self.gap = Some(revision);
        self.next_scan = Instant::now();
        // The time of `end` only keeps the next segment from being dated earlier. No segment ends
        // here, so there is no such limit.
        self.end = Some(Point {
            revision,
            time: Time(0),
        });
        place.state.request_backup(revision);
    }

    /// Encrypts and stores a segment, and moves `end` past it.
    async fn upload(
        &mut self,
        place: &Place<'_>,
        segment: Segment,
        history: Option<HistoryChecksum>,
    ) -> Result<()> {
        let last = segment.last();
        let time = Time(segment.time_ms);
        let name =
            SegmentName::format(&place.name_prefix(self.timeline), segment.first, last, time);
        let recipients = self.job.recipients.clone();
        let threads = Arc::clone(&place.frontend.threads);
        let sealed = threads
            .run_in_pool(move || segment.seal(&recipients, history))
            .await??;
        self.store().put(name, sealed).await?;
        place.mark_own(self.timeline, last);
        self.advance(last, time);
        Ok(())
    }

    /// Moves `end` forward. `recoverable` follows unless a gap is open, or the segments have not
    /// caught up with it yet.
    fn advance(&mut self, revision: u64, time: Time) {
        let point = Point { revision, time };
        self.end = Some(point);
        if self.gap.is_none() && revision >= self.recoverable.revision {
            self.recoverable = point;
        }
    }

    fn store(&self) -> &SegmentStore {
        self.store.as_ref().expect("the first scan opens the store")
    }

    /// Records the result of a `step`, and logs when archiving is interrupted or resumes. Returns
    /// the pause before the next step.
    fn record(&mut self, result: Result<Next>, place: &Place<'_>) -> Duration {
        // After an outage of the place, the full backup task may be waiting to retry.
        let needs_backup = self.gap.is_some() || self.end.is_none();
        let works_again = self.has_failed && result.is_ok();
        if works_again && needs_backup {
            place.state.wake_backup_task();
        }
        self.has_failed = result.is_err();
        let gap_error = self.gap.is_some().then(|| GAP_ERROR.to_owned());
        let (error, pause) = match result {
            Ok(Next::Now) => (gap_error, Duration::ZERO),
            Ok(Next::AfterPause) => (gap_error, TICK),
            Err(error) => (Some(error.to_string()), RETRY_AFTER),
        };
        let location = place.location();
        if error.is_none() && self.error.is_some() {
            info!(event = "archive_resumed", %location, "archiving to {location} has resumed");
        } else if error != self.error
            && let Some(error) = &error
        {
            warn!(event = "archive_failed", %location, %error, "archiving to {location} is interrupted: {error}");
        }
        self.error = error;
        pause
    }

    fn status(&self) -> ArchiveStatus {
        ArchiveStatus {
            recoverable_time_ms: self.recoverable.time.0,
            revision: self.recoverable.revision,
            error: self.error.clone().unwrap_or_default(),
        }
    }
}

/// Returns the latest point that a restore reaches from the backup `base` through `segments`.
fn recoverable_point(place: &Place<'_>, base: &Backup, segments: &[SegmentName]) -> Point {
    let mut point = reach(base.point(), segments);
    // A file may be dated in the future by a wrong clock. Then report the time of the backup
    // instead, or no time if that is in the future too.
    let mut times = [point.time, base.time].into_iter();
    let plausible = times.find(|time| place.is_plausible(*time));
    point.time = plausible.unwrap_or_default();
    point
}

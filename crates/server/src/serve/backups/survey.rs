//! Finds out what a place holds, and whether this server may continue it.
//!
//! **Invariant:** a timeline gets another file only if its last one is part of this server's
//! history, or if the new file is a full backup of a later revision.
//!
//! A *place* is the backup directory or the bucket. A *timeline* numbers the files of one history.
//! After a rollback of the cluster's data, the same revisions stand for other changes, so the next
//! timeline begins. A checksum in each file's header tells the histories apart.

use std::sync::atomic::Ordering;

use quorid_directory::{PlantedBug, Revision, is_planted};
use tracing::warn;

use super::{Listing, Place, Result, ScheduledBackupFailure, read_barrier, segments::SegmentStore};
use crate::backup::{
    header,
    names::{Backup, FIRST_TIMELINE, SegmentName},
};

/// The content of a place.
#[derive(Default)]
pub(super) struct Survey {
    /// The timeline in which this server writes.
    pub(super) timeline: u32,
    /// This writer's backups of all timelines, the oldest first.
    pub(super) backups: Vec<Backup>,
    /// The segments from the timeline's newest backup on, sorted by their first revision.
    pub(super) segments: Vec<SegmentName>,
    /// Whether the last file of the timeline may be from a different history. A full backup
    /// resolves that.
    pub(super) may_have_diverged: bool,
}

/// The last revision that is known to be this server's own, in one timeline of one place.
#[derive(Default)]
pub(super) struct OwnHistory {
    location: String,
    timeline: u32,
    revision: u64,
}

/// How a file relates to this server's history.
pub(super) enum Ancestry {
    /// The file has the same history as this server.
    Own,
    /// The cluster's data was rolled back after the file was written.
    Abandoned,
    /// The file has no history checksum, like files from version 0.5.
    NoChecksum,
    /// The log has been truncated, so the file cannot be compared with it.
    Unknown,
}

impl Survey {
    /// The backups of the current timeline, the oldest first.
    pub(super) fn current(&self) -> &[Backup] {
        let earlier = |backup: &Backup| backup.timeline < self.timeline;
        &self.backups[self.backups.partition_point(earlier)..]
    }
}

impl Place<'_> {
    /// Lists the place. Begins the next timeline if the cluster has abandoned the last one.
    pub(super) async fn survey(&self) -> Result<Survey> {
        let Listing { own, others } = self.list().await?;
        let timelines = own.iter().chain(&others).map(|backup| backup.timeline);
        // Continue the highest timeline that has a backup, or that this process has begun.
        let begun = self.state.timeline.load(Ordering::Relaxed);
        let timeline = timelines.fold(begun.max(FIRST_TIMELINE), u32::max);
        let mut survey = Survey {
            timeline,
            backups: own,
            ..Survey::default()
        };
        // Find the timeline's last file and the revision at which it ends.
        let (revision, path) = if let Some(base) = survey.current().last().cloned() {
            let store = SegmentStore::new(self, timeline)?;
            survey.segments = store.list(base.revision).await?;
            let ends = survey.segments.iter().map(|segment| segment.last);
            let revision = ends.fold(base.revision, u64::max);
            (revision, file_at(revision, &base, &survey.segments))
        } else if let Some(other) = others.last().filter(|backup| backup.timeline == timeline) {
            // Servers that share a directory share its timelines, because a restore merges them.
            (other.revision, other.name.clone())
        } else {
            // The timeline has no backup yet, so there is nothing to compare.
            return Ok(survey);
        };
        // Compare that file with the log, unless its revision is already known to be this server's.
        if revision <= self.own_revision(timeline) {
            return Ok(survey);
        }
        match self.ancestry(revision, &path).await? {
            Ancestry::Own => self.mark_own(timeline, revision),
            Ancestry::NoChecksum | Ancestry::Unknown => survey.may_have_diverged = true,
            Ancestry::Abandoned => {
                survey.timeline = timeline.saturating_add(1);
                survey.segments.clear();
                self.begin_timeline(survey.timeline, &path);
            }
        }
        Ok(survey)
    }

    /// Compares a file that ends at this revision with this server's log.
    pub(super) async fn ancestry(&self, revision: u64, path: &str) -> Result<Ancestry> {
        // The file is ahead of this server. If it still is after a read barrier, the server was not
        // just lagging: the cluster has lost those revisions.
        if revision > self.node.written().0 {
            let barrier = read_barrier(self.node).await;
            barrier.map_err(ScheduledBackupFailure::Stale)?;
            if revision > self.node.written().0 {
                return Ok(Ancestry::Abandoned);
            }
        }
        // A deliberate bug that only the simulation switches on, to prove that it finds it.
        if is_planted(PlantedBug::ArchiveTrustsRevisions) {
            return Ok(Ancestry::Own);
        }
        let Some(own) = self.node.history_at(Revision(revision)).await? else {
            return Ok(Ancestry::Unknown);
        };
        Ok(match header::history_in(&self.read_header(path).await?) {
            Some(checksum) if checksum == own => Ancestry::Own,
            Some(_) => Ancestry::Abandoned,
            None => Ancestry::NoChecksum,
        })
    }

    /// The revision up to which a timeline is known to have this server's history; 0 if nothing is
    /// known about this timeline at the place's current location.
    pub(super) fn own_revision(&self, timeline: u32) -> u64 {
        let own_history = self.state.own_history.lock();
        let applies = own_history.timeline == timeline && own_history.location == self.location();
        if applies { own_history.revision } else { 0 }
    }

    /// Remembers that a timeline has this server's history up to `revision`, so that later surveys
    /// need not compare its files again.
    pub(super) fn mark_own(&self, timeline: u32, revision: u64) {
        let revision = revision.max(self.own_revision(timeline));
        *self.state.own_history.lock() = OwnHistory {
            location: self.location(),
            timeline,
            revision,
        };
    }

    /// Switches to `timeline`, because the file `abandoned` is from before a rollback. Both tasks
    /// of the place may find that out, and only the first one logs it.
    fn begin_timeline(&self, timeline: u32, abandoned: &str) {
        if self.state.timeline.fetch_max(timeline, Ordering::Relaxed) < timeline {
            let location = self.location();
            warn!(event = "backup_timeline", %location, timeline, "the cluster's data was rolled \
                back: it lacks changes that {abandoned} has; the backups in {location} continue \
                in timeline {timeline}, beginning with a full one");
        }
    }
}

/// The path of the backup or segment that ends at this revision.
pub(super) fn file_at(revision: u64, base: &Backup, segments: &[SegmentName]) -> String {
    match segments.iter().find(|segment| segment.last == revision) {
        Some(segment) if revision > base.revision => segment.path.clone(),
        Some(_) | None => base.name.clone(),
    }
}

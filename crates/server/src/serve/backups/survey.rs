//! Finds out what a place holds, and whether this server may continue it.
//!
//! **Invariant:** a timeline gets another file only if its last one is part of this server's
//! history, or if the new file is a full backup of a later revision.

use std::sync::atomic::Ordering;

use quorid_directory::{PlantedBug, Revision, is_planted};
use tracing::warn;

use super::{Place, Result, ScheduledBackupFailure, read_barrier, segments::SegmentStore};
use crate::backup::{
    header,
    names::{FIRST_TIMELINE, Made, SegmentName},
};

/// The content of a place.
#[derive(Default)]
pub(super) struct Survey {
    /// The timeline in which this server writes.
    pub(super) timeline: u32,
    /// This writer's backups of all timelines, the oldest first.
    pub(super) backups: Vec<Made>,
    /// The segments from the timeline's newest backup on, sorted by their first revision.
    pub(super) segments: Vec<SegmentName>,
    /// Whether the timeline may end in another history. A full backup settles that.
    pub(super) is_doubtful: bool,
}

/// The last revision that is known to be this server's own, in one timeline of one place.
#[derive(Default)]
pub(super) struct Proven {
    location: String,
    timeline: u32,
    revision: u64,
}

/// How a file relates to this server's history.
pub(super) enum Kinship {
    Own,
    /// The cluster's data was rolled back after the file was written.
    Abandoned,
    /// The file names no history, as those of version 0.5 do.
    Unnamed,
    /// The log was truncated since.
    Unknown,
}

impl Survey {
    /// The backups of the current timeline, the oldest first.
    pub(super) fn current(&self) -> &[Made] {
        let earlier = |made: &Made| made.timeline < self.timeline;
        &self.backups[self.backups.partition_point(earlier)..]
    }
}

impl Place<'_> {
    /// Lists the place. Begins the next timeline if the cluster has abandoned the last one.
    pub(super) async fn survey(&self) -> Result<Survey> {
        let (backups, of_others) = self.list().await?;
        let listed = backups.iter().chain(&of_others).map(|made| made.timeline);
        let least = self.link.timeline.load(Ordering::Relaxed);
        let timeline = listed.fold(least.max(FIRST_TIMELINE), u32::max);
        let mut survey = Survey {
            timeline,
            backups,
            ..Survey::default()
        };
        let (revision, path) = if let Some(base) = survey.current().last().cloned() {
            let store = SegmentStore::new(self, timeline)?;
            survey.segments = store.list(base.revision).await?;
            let ends = survey.segments.iter().map(|segment| segment.last);
            let revision = ends.fold(base.revision, u64::max);
            (revision, file_at(revision, &base, &survey.segments))
        } else if let Some(other) = of_others.last().filter(|made| made.timeline == timeline) {
            // Servers that share a directory share its timelines, because a restore merges them.
            (other.revision, other.name.clone())
        } else {
            return Ok(survey);
        };
        if revision <= self.proven(timeline) {
            return Ok(survey);
        }
        match self.kinship(revision, &path).await? {
            Kinship::Own => self.prove(timeline, revision),
            Kinship::Unnamed | Kinship::Unknown => survey.is_doubtful = true,
            Kinship::Abandoned => {
                survey.timeline = timeline.saturating_add(1);
                survey.segments.clear();
                self.begin_timeline(survey.timeline, &path);
            }
        }
        Ok(survey)
    }

    /// Compares a file that ends at this revision with this server's log.
    pub(super) async fn kinship(&self, revision: u64, path: &str) -> Result<Kinship> {
        if revision > self.node.written().0 {
            let barrier = read_barrier(self.node).await;
            barrier.map_err(ScheduledBackupFailure::Stale)?;
            if revision > self.node.written().0 {
                return Ok(Kinship::Abandoned);
            }
        }
        if is_planted(PlantedBug::ArchiveTrustsRevisions) {
            return Ok(Kinship::Own);
        }
        let Some(own) = self.node.history_at(Revision(revision)).await? else {
            return Ok(Kinship::Unknown);
        };
        Ok(match header::history_in(&self.read_header(path).await?) {
            Some(named) if named == own => Kinship::Own,
            Some(_) => Kinship::Abandoned,
            None => Kinship::Unnamed,
        })
    }

    /// The revision up to which a timeline is known to have this server's history.
    pub(super) fn proven(&self, timeline: u32) -> u64 {
        let proven = self.link.proven.lock();
        let applies = proven.timeline == timeline && proven.location == self.location();
        if applies { proven.revision } else { 0 }
    }

    pub(super) fn prove(&self, timeline: u32, revision: u64) {
        let revision = revision.max(self.proven(timeline));
        *self.link.proven.lock() = Proven {
            location: self.location(),
            timeline,
            revision,
        };
    }

    fn begin_timeline(&self, timeline: u32, abandoned: &str) {
        if self.link.timeline.fetch_max(timeline, Ordering::Relaxed) < timeline {
            let location = self.location();
            warn!(event = "backup_timeline", %location, timeline, "the cluster's data was rolled \
                back: it lacks changes that {abandoned} has; the backups in {location} continue \
                in timeline {timeline}, beginning with a full one");
        }
    }
}

/// The path of the backup or segment that ends at this revision.
pub(super) fn file_at(revision: u64, base: &Made, segments: &[SegmentName]) -> String {
    match segments.iter().find(|segment| segment.last == revision) {
        Some(segment) if revision > base.revision => segment.path.clone(),
        Some(_) | None => base.name.clone(),
    }
}

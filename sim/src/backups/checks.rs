//! Restores from the bucket with the real code, and compares the result with the committed log.

use std::sync::Arc;

use anyhow::Context as _;
use quorid_api::proto::BackupPlace;
use quorid_directory::Time;
use quorid_history::chance::SeededRandomGenerator;
use quorid_node::apply_entries;
use quorid_server::{
    backup::{
        BackupDecryptionKeys,
        archive::{Archive, Lineage},
    },
    restore::rebuild::{Rebuild, RebuildError, RebuildTarget},
};
use quorid_state::DirectoryStore;
use quorid_storage::{RaftLogPosition, StateStoreOptions};
use tempfile::TempDir;

use super::{KEEP, SECOND_MS, bucket::Bucket};
use crate::{disk::SimDisk, observer::SimulationRunRecorder, trace::note};

/// Names of the report's counters. None of them may be 0 after simulating many seeds.
pub(crate) const FIGURES: [&str; 4] = [CLAIMS, AFTER_REVERT, TO_TIME, REFUSED];
const CLAIMS: &str = "backups: reported revisions restored";
const AFTER_REVERT: &str = "backups: of those, in a later timeline";
const TO_TIME: &str = "backups: restores to a time";
const REFUSED: &str = "backups: restores to a time refused for a wrong clock";

/// Age of the last backup from which the schedule has failed. It is twice the interval.
const BACKUP_AGE_MAX_MS: u64 = 125 * SECOND_MS;
/// Lag of the archive from which it has failed, if there are no faults.
const LAG_MAX_MS: u64 = 30 * SECOND_MS;

/// A server's report that a restore reaches this point.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    revision: u64,
    time_ms: u64,
}

pub(super) struct Checker {
    keys: BackupDecryptionKeys,
    observer: SimulationRunRecorder,
    chance: SeededRandomGenerator,
    /// True time at which the clocks were last wrong; 0 if they never were.
    clocks_wrong_ms: u64,
    last_claim: Claim,
}

/// The content of the bucket at one moment.
struct BucketCopy {
    folder: TempDir,
    archive: Archive,
    lineages: Vec<Lineage>,
    now: Time,
}

impl Claim {
    pub(super) fn from_place(place: &BackupPlace) -> Option<Self> {
        let archive = place.archive.clone().unwrap_or_default();
        let revision = place.revision.max(archive.revision);
        let time_ms = place.time_ms.max(archive.recoverable_time_ms);
        (revision > 0).then_some(Self { revision, time_ms })
    }
}

impl Checker {
    pub(super) fn new(
        seed: u64,
        key: &str,
        observer: &SimulationRunRecorder,
    ) -> anyhow::Result<Self> {
        let mut keys = BackupDecryptionKeys::default();
        keys.add_text(key)?;
        Ok(Self {
            keys,
            observer: observer.clone(),
            chance: SeededRandomGenerator::new(seed, "restores"),
            clocks_wrong_ms: 0,
            last_claim: Claim::default(),
        })
    }

    pub(super) fn clocks_wrong_until(&mut self, time_ms: u64) {
        self.clocks_wrong_ms = time_ms;
    }

    /// Restores the claimed revision, and a random time before the claimed one. `acknowledged` has
    /// the true time and the revision of each change.
    pub(super) fn check(
        &mut self,
        claim: Claim,
        bucket: &Bucket,
        acknowledged: &[(u64, u64)],
        now_ms: u64,
    ) -> anyhow::Result<()> {
        note!("restores {claim:?}");
        self.last_claim = claim;
        let copy = BucketCopy::read(bucket, now_ms)?;
        // A backup that is newer than the report may have displaced the one that it rests on.
        let newest = copy.current()?.backups.last();
        let until =
            RebuildTarget::Revision(claim.revision.max(newest.map_or(0, |made| made.revision)));
        if let Err(error) = self.restore(&copy, until)? {
            let why = format!("{until} is reported as recoverable, but is not: {error}");
            self.observer.saw_violation(why);
        }
        self.observer.count(CLAIMS);
        if copy.lineages.len() > 1 {
            self.observer.count(AFTER_REVERT);
        }

        // No archive can tell that a clock is wrong before it has seen the correction.
        let first_ms = copy.current()?.start().time.0.min(now_ms) + 2 * SECOND_MS;
        let first_ms = first_ms.max(now_ms - 300 * SECOND_MS);
        let last_ms = copy.current()?.end().time.0;
        if !(self.clocks_wrong_ms.max(first_ms)..=now_ms).contains(&last_ms) {
            return Ok(());
        }
        let time = Time(self.chance.in_range(first_ms..=last_ms));
        let before = acknowledged.iter().rfind(|(at_ms, _)| *at_ms < time.0);
        let wanted = before.map_or(0, |(_, revision)| *revision);
        match self.restore(&copy, RebuildTarget::Time(time))? {
            Ok(revision) if revision >= wanted => self.observer.count(TO_TIME),
            Ok(revision) => self.observer.saw_violation(format!(
                "a restore to {time} ends at revision {revision}, but {wanted} was acknowledged earlier"
            )),
            Err(RebuildError::Undated { .. }) if self.clocks_wrong_ms > 0 => {
                self.observer.count(REFUSED);
            }
            Err(RebuildError::TooEarly(..)) if self.clocks_wrong_ms > 0 => {}
            // Some seeds truncate the log before it is archived.
            Err(RebuildError::Gap { .. }) if copy.current()?.windows().len() > 1 => {}
            Err(RebuildError::Gap { good, .. }) if good.revision >= claim.revision => {}
            Err(error) => {
                let why = format!("a restore to {time} fails without a cause: {error}");
                self.observer.saw_violation(why);
            }
        }
        Ok(())
    }

    /// After the faults, backups, archiving and retention must go on.
    pub(super) fn check_schedule(&self, bucket: &Bucket, now_ms: u64) -> anyhow::Result<()> {
        let age_ms = now_ms - bucket.last_backup_ms();
        if age_ms > BACKUP_AGE_MAX_MS {
            let why = format!("no backup was made for {age_ms} ms");
            self.observer.saw_violation(why);
        }
        if now_ms.abs_diff(self.last_claim.time_ms) > LAG_MAX_MS {
            let why = format!("the archive has stopped at {:?}", self.last_claim);
            self.observer.saw_violation(why);
        }
        let lineages = BucketCopy::read(bucket, now_ms)?.lineages;
        let backups: usize = lineages.iter().map(|lineage| lineage.backups.len()).sum();
        // One more exists until the oldest is removed.
        if backups > KEEP as usize + 1 {
            let why = format!("the bucket keeps {backups} backups");
            self.observer.saw_violation(why);
        }
        Ok(())
    }

    /// Returns the restored revision. It is a violation if the cluster had another state there.
    fn restore(
        &self,
        copy: &BucketCopy,
        until: RebuildTarget,
    ) -> anyhow::Result<Result<u64, RebuildError>> {
        let rebuild = Rebuild {
            archive: &copy.archive,
            lineage: copy.current()?,
            keys: &self.keys,
            until,
            now: copy.now,
            progress: &|_| {},
        };
        let summary = match rebuild.run(&copy.folder.path().join("restored")) {
            Ok(rebuilt) => rebuilt.summary.clone(),
            Err(error) => return Ok(Err(error)),
        };
        let revision = summary.head.revision;
        if summary.digest != self.digest_at(revision)? {
            let why = format!("a restore to {until} gives a state that the cluster does not have");
            self.observer.saw_violation(why);
        }
        Ok(Ok(revision))
    }

    /// Applies the committed log to an empty state.
    fn digest_at(&self, revision: u64) -> anyhow::Result<String> {
        let seen = self.observer.lock();
        let entries: Vec<_> = seen
            .committed
            .range(..=revision)
            .map(|(&index, (term, payload))| {
                (RaftLogPosition { term: *term, index }, payload.clone())
            })
            .collect();
        drop(seen);
        let chance = SeededRandomGenerator::new(0, "reference");
        let disk = SimDisk::new("reference", chance, SimulationRunRecorder::default());
        let state = DirectoryStore::open(Arc::new(disk.power_on()), StateStoreOptions::default())?;
        apply_entries(&state, &entries)?;
        Ok(state.read()?.digest_text()?)
    }
}

impl BucketCopy {
    fn read(bucket: &Bucket, now_ms: u64) -> anyhow::Result<Self> {
        let folder = crate::certificates::temporary_folder()?;
        bucket.copy_to(folder.path())?;
        let archive = Archive::directory(folder.path());
        Ok(Self {
            lineages: archive.lineages()?,
            folder,
            archive,
            now: Time(now_ms),
        })
    }

    /// The lineage that a restore chooses.
    fn current(&self) -> anyhow::Result<&Lineage> {
        let current = self.lineages.iter().find(|lineage| !lineage.is_abandoned);
        current.context("a revision is reported as recoverable, but the bucket has no backup")
    }
}

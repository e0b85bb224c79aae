//! Scheduled backups: each server backs up to its directory, and the leader to the site's bucket.
//! The log is archived beside them.

mod archiver;
mod bucket;
mod folder;
mod segments;

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Weak, atomic::Ordering},
    time::Duration,
};

use quorid_api::proto::{ArchiveStatus, BackupPlace, StoredBackup};
use quorid_directory::{BackupSchedule, Bucket, Time};
use quorid_frontend::{
    Frontend,
    backups::{LACKS_SECRET, PlaceKind},
};
use quorid_grpc::backup::parts;
use quorid_node::{
    BackupError, Freshness, IfNotLeader, RaftNode, ServerUnavailable, secrets::ADVICE,
};
use quorid_runtime::atomic_file::AtomicFileError;
use quorid_storage::Fault;
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use self::{archiver::Link, bucket::BucketStore, folder::Folder, segments::SegmentStore};
use crate::{
    backup::{
        BackupFileError, BackupPublicKey,
        names::{self, ID_CHARS, Made, PREFIX},
    },
    config::ScheduledBackupSettings,
};

/// Pause before a failed scheduled backup is repeated, unless the next one is due earlier. Also the interval at which
/// the bucket is listed.
const AGAIN: Duration = Duration::from_secs(10 * 60);
/// Interval at which the server checks whether a backup is due. A single long timer would be wrong
/// after the clock was set or the machine was suspended.
const LOOK: Duration = Duration::from_secs(30);
/// Interval at which the server checks whether the settings or the leader have changed.
const TICK: Duration = Duration::from_secs(1);
/// Number of backups that a place reports.
const REPORTED_MAX: usize = 50;

/// Task that makes the scheduled backups of this server.
pub(super) struct ScheduledBackupTask {
    pub(super) node: RaftNode,
    pub(super) frontend: Weak<Frontend>,
    /// Settings of the configuration file.
    pub(super) own: Option<ScheduledBackupSettings>,
    /// Directory for the file that is being sent to the bucket.
    pub(super) spool: PathBuf,
    pub(super) disk_reserve_bytes: u64,
}

/// The settings in effect for one place.
#[derive(Clone, PartialEq)]
struct Job {
    /// `None` for the directory.
    bucket: Option<Bucket>,
    every_minutes: u32,
    keep: u32,
    recipients: Vec<BackupPublicKey>,
    /// A backup of an earlier revision is outdated.
    due: u64,
    has_sso: bool,
    /// Whether the log is archived beside the backups.
    archives: bool,
}

/// State of a place at this server, since its job last changed.
#[derive(Default)]
struct Progress {
    /// The oldest is first.
    made: Vec<Made>,
    last_try: Option<Time>,
    next_look: Option<Instant>,
    is_remote: bool,
    error: String,
}

/// Reason why a scheduled backup failed.
#[derive(Debug, thiserror::Error)]
enum ScheduledBackupFailure {
    #[error("cannot use directory {path}: {error}")]
    Directory { path: String, error: io::Error },
    #[error("the directory {0} is not responding")]
    Hangs(PathBuf),
    #[error("cannot use the bucket: {0}")]
    Bucket(#[from] quorid_outbound::bucket::Error),
    #[error("the bucket's secret cannot be decrypted; try: quorid backup set --secret-file FILE")]
    BucketSecret,
    #[error(transparent)]
    File(#[from] AtomicFileError),
    #[error("cannot write it: {0}")]
    Io(#[from] io::Error),
    #[error("the written backup file is not valid: {0}")]
    Unsound(#[from] BackupFileError),
    #[error("{}; try: {}", BackupError::SecretMissing, ADVICE)]
    SecretMissing,
    #[error(
        "it has revision {0}, which this cluster has not reached, so the cluster's data was rolled back; move the \
         backups and their `log` folder elsewhere"
    )]
    RolledBack(u64),
    #[error(transparent)]
    Fault(#[from] Fault),
}

type Result<T> = std::result::Result<T, ScheduledBackupFailure>;

impl ScheduledBackupTask {
    /// Makes scheduled backups until the server stops.
    pub(super) async fn run(self) {
        let directory = async {
            if let Some(own) = &self.own {
                self.serve(PlaceKind::Directory, &own.directory).await;
            }
        };
        tokio::join!(directory, self.serve(PlaceKind::Bucket, &self.spool));
    }

    /// Backs up and archives side by side, because a full backup can take minutes.
    async fn serve(&self, kind: PlaceKind, path: &Path) {
        let link = Link::default();
        tokio::join!(
            self.follow(kind, path, &link),
            self.archive(kind, path, &link)
        );
    }

    async fn follow(&self, kind: PlaceKind, path: &Path, link: &Link) {
        let folder = Folder::new(path.to_owned(), self.node.threads());
        let current_job = |frontend: &Frontend| {
            let job = self.job(kind, frontend)?;
            let due = job.due.max(link.due.load(Ordering::Relaxed));
            Some(Job { due, ..job })
        };
        let mut known = None;
        let mut known_recoveries = 0;
        let mut progress = Progress::default();
        while let Some(frontend) = self.frontend.upgrade() {
            let mut job = current_job(&frontend);
            if let (Some(job), None) = (&job, &known) {
                // The first look can take long, and `quorid backup now` must know of the place meanwhile.
                let pending = BackupPlace {
                    tried_revision: 0,
                    ..self.place(&frontend, &folder, job).report(&progress)
                };
                frontend.note_backups(kind, Some(pending));
            }
            let recoveries = link.recoveries.load(Ordering::Relaxed);
            if std::mem::replace(&mut known_recoveries, recoveries) != recoveries {
                progress.last_try = None;
                progress.next_look = None;
            }
            let is_time = progress.next_look.is_none_or(|next| next <= Instant::now());
            let mut barrier = None;
            if job.is_some() && (is_time || job != known) {
                // A backup must be as recent as its date, and so must the keys that encrypt it.
                barrier = Some(read_barrier(&self.node).await);
                job = current_job(&frontend);
            }
            if job != known {
                progress = Progress::default();
                known = job;
            }
            match (&known, barrier) {
                (Some(job), Some(barrier)) => {
                    let place = self.place(&frontend, &folder, job);
                    let is_made = Box::pin(place.look(&mut progress, barrier.err())).await;
                    frontend.note_backups(kind, Some(place.report(&progress)));
                    if is_made {
                        link.made.fetch_add(1, Ordering::Relaxed);
                        Box::pin(place.remove_old_segments()).await;
                    }
                }
                (Some(_), None) => {}
                (None, _) => frontend.note_backups(kind, None),
            }
            drop(frontend);
            sleep(TICK).await;
        }
    }

    fn place<'a>(&'a self, frontend: &'a Frontend, folder: &'a Folder, job: &'a Job) -> Place<'a> {
        Place {
            node: &self.node,
            disk_reserve_bytes: self.disk_reserve_bytes,
            frontend,
            folder,
            job,
        }
    }

    /// Combines the configuration file with the site's settings. `None` if this server has nothing to do there.
    fn job(&self, kind: PlaceKind, frontend: &Frontend) -> Option<Job> {
        if kind == PlaceKind::Bucket && !self.node.cluster().borrow().leads() {
            return None;
        }
        // The directory may be a share that production uses too.
        if frontend.service.cluster().is_drill() {
            return None;
        }
        let site = frontend.service.sso().site().ok()?;
        let certificates = frontend.service.certificates().stored().ok()?;
        let has_sso = site.is_some();
        let site = site.unwrap_or_default();
        let schedule = site.backups;
        let or = |value, default| if value == 0 { default } else { value };
        let mut job = Job {
            bucket: None,
            every_minutes: or(schedule.every_minutes, BackupSchedule::EVERY_MINUTES),
            keep: or(schedule.keep, BackupSchedule::KEEP),
            recipients: schedule
                .recipients
                .iter()
                .flat_map(|key| key.parse())
                .collect(),
            due: site
                .backup_due
                .unwrap_or_default()
                .max(certificates.backup_due)
                .0,
            has_sso,
            archives: self.node.archive_epoch().ok()?.is_some(),
        };
        if kind == PlaceKind::Bucket {
            job.bucket = Some(schedule.bucket.filter(|_| !job.recipients.is_empty())?);
            return Some(job);
        }
        let own = self.own.as_ref()?;
        job.every_minutes = own.every_minutes.unwrap_or(job.every_minutes);
        job.keep = own.keep.unwrap_or(job.keep);
        if !own.recipients.is_empty() {
            job.recipients.clone_from(&own.recipients);
        } else if job.recipients.is_empty() {
            job.recipients.clone_from(&own.fallback_recipients);
        }
        job.archives &= !job.recipients.is_empty();
        Some(job)
    }
}

async fn read_barrier(node: &RaftNode) -> std::result::Result<(), ServerUnavailable> {
    node.read_barrier_anywhere(IfNotLeader::Forward, Freshness::Committed)
        .await
}

/// A directory or the bucket, with its settings.
struct Place<'a> {
    node: &'a RaftNode,
    disk_reserve_bytes: u64,
    frontend: &'a Frontend,
    /// For the bucket, the spool.
    folder: &'a Folder,
    job: &'a Job,
}

impl Place<'_> {
    /// Makes a backup if one is due. `stale` is the error of the read barrier, if it failed.
    /// Returns whether it has made one.
    async fn look(&self, progress: &mut Progress, stale: Option<ServerUnavailable>) -> bool {
        let now = self.frontend.clock.now();
        let since = |time: Time| Duration::from_millis(now.0.saturating_sub(time.0));
        match self.list().await {
            Ok(made) => progress.made = made,
            Err(ScheduledBackupFailure::Directory { .. }) => progress.made.clear(),
            // A place that does not answer still has its backups, so none becomes due earlier.
            Err(_) => {}
        }
        let is_due = |last: &Made| since(last.time) >= self.every() || last.revision < self.job.due;
        let may_try = progress
            .last_try
            .is_none_or(|at| since(at) >= AGAIN.min(self.every()));
        let mut is_made = false;
        if progress.made.last().is_none_or(is_due) && may_try {
            if let Some(why) = stale {
                let error = format!("postponed, because this server may be out of date: {why}");
                if progress.error.is_empty() {
                    warn!(
                        event = "backup_postponed",
                        "the scheduled backup is {error}"
                    );
                }
                progress.error = error;
                return false;
            }
            progress.last_try = Some(now);
            is_made = self.make_one(now, progress).await;
        }
        progress.is_remote = self.job.bucket.is_some() || self.folder.is_share().await;
        let pause = if self.job.bucket.is_some() {
            AGAIN
        } else {
            LOOK
        };
        progress.next_look = Some(Instant::now() + pause.min(self.every()));
        is_made
    }

    async fn make_one(&self, now: Time, progress: &mut Progress) -> bool {
        let made = match self.make(now).await {
            Ok(made) => made,
            Err(error) => {
                self.frontend.metrics.backups_failed.inc();
                progress.error = error.to_string();
                error!(event = "backup_failed", %error, "the scheduled backup failed: {error}");
                return false;
            }
        };
        let file = format!("{}/{}", self.location().trim_end_matches('/'), made.name);
        let Made {
            revision, bytes, ..
        } = made;
        info!(event = "backup_made", %file, revision, bytes, "created and verified a backup of \
            revision {revision}: {file}");
        if self.lacks_secret(&made) {
            warn!(event = "backup_incomplete", %file, "the backup {file}: {LACKS_SECRET}; try: quorid backup set --new-key");
        }
        progress.error.clear();
        progress.made.push(made);
        match self.remove_old().await {
            Ok(kept) if !kept.is_empty() => progress.made = kept,
            Ok(_) => {}
            Err(error) => {
                warn!(event = "backup_kept", %error, "cannot remove an old backup: {error}");
            }
        }
        true
    }

    /// Makes one backup, and reads it back.
    async fn make(&self, now: Time) -> Result<Made> {
        self.folder.create().await?;
        let bucket = self.bucket()?;
        if let Some(bucket) = &bucket {
            bucket.clean_up(&self.beginning()).await?;
        }
        let recipients = self.job.recipients.clone();
        let is_encrypted = !recipients.is_empty();
        if self.job.archives {
            // Scripts take the newest entry of the directory for the last backup, so the folder
            // comes first. The archiver reports a failure.
            let _ = SegmentStore::new(self)?.create().await;
        }
        let backup = self.node.backup(now, is_encrypted).await;
        let backup = backup.map_err(|error| match error {
            BackupError::SecretMissing => ScheduledBackupFailure::SecretMissing,
            BackupError::Fault(fault) => fault.into(),
        })?;
        let made = Made::at(now, backup.about.revision.0, &self.beginning());
        let bytes = match bucket {
            Some(bucket) => bucket.write(&made.name, recipients, parts(backup)).await?,
            None => {
                self.folder
                    .write(&made.name, recipients, parts(backup))
                    .await?
            }
        };
        Ok(Made {
            bytes,
            is_encrypted,
            ..made
        })
    }

    /// Returns the backups, the oldest first. Those that a wrong clock has dated in the future do not count.
    async fn list(&self) -> Result<Vec<Made>> {
        self.list_until(self.latest_plausible_time()).await
    }

    fn latest_plausible_time(&self) -> Time {
        // The clock of the last leader may have been a little ahead.
        self.frontend.clock.now().after(60_000)
    }

    async fn list_until(&self, until: Time) -> Result<Vec<Made>> {
        match self.bucket()? {
            Some(bucket) => bucket.list(&self.beginning(), until).await,
            None => self.folder.list(self.beginning(), until).await,
        }
    }

    /// Returns the backups that are left.
    async fn remove_old(&self) -> Result<Vec<Made>> {
        let surplus = names::surplus(self.list().await?, self.job.keep as usize, self.every());
        let names = surplus.into_iter().map(|made| made.name).collect();
        match self.bucket()? {
            Some(bucket) => bucket.remove(names).await?,
            None => self.folder.remove(names).await?,
        }
        self.list().await
    }

    /// Removes the segments before the oldest backup, also if archiving is off now.
    async fn remove_old_segments(&self) {
        let removed = async {
            // Backups that seem to be from the future are kept, so they keep their log too.
            let kept = self.list_until(Time(u64::MAX)).await?;
            let oldest = kept.iter().map(|made| made.revision).min();
            SegmentStore::new(self)?
                .remove_until(oldest.unwrap_or_default())
                .await
        };
        if let Err(error) = removed.await {
            warn!(event = "backup_kept", %error, "cannot remove old log segments: {error}");
        }
    }

    fn bucket(&self) -> Result<Option<BucketStore<'_>>> {
        let settings = self.job.bucket.as_ref();
        settings
            .map(|settings| BucketStore::new(settings, self.frontend, self.folder))
            .transpose()
    }

    fn report(&self, progress: &Progress) -> BackupPlace {
        let last = progress.made.last();
        let newest = &progress.made[progress.made.len().saturating_sub(REPORTED_MAX)..];
        let backups = newest.iter().map(|made| StoredBackup {
            name: made.name.clone(),
            time_ms: made.time.0,
            revision: made.revision,
            bytes: made.bytes,
        });
        BackupPlace {
            server: self.frontend.name.clone(),
            location: self.location(),
            is_remote: progress.is_remote,
            every_minutes: self.job.every_minutes,
            recipients: self
                .job
                .recipients
                .iter()
                .map(ToString::to_string)
                .collect(),
            time_ms: last.map_or(0, |last| last.time.0),
            revision: last.map_or(0, |last| last.revision),
            bytes: last.map_or(0, |last| last.bytes),
            lacks_secret: last.is_some_and(|last| self.lacks_secret(last)),
            error: progress.error.clone(),
            tried_revision: self.job.due,
            archive: self.job.archives.then(ArchiveStatus::default),
            backups: backups.collect(),
        }
    }

    fn lacks_secret(&self, made: &Made) -> bool {
        self.job.has_sso && !made.is_encrypted
    }

    fn every(&self) -> Duration {
        Duration::from_secs(u64::from(self.job.every_minutes) * 60)
    }

    fn location(&self) -> String {
        let bucket = self.job.bucket.as_ref();
        bucket.map_or_else(
            || self.folder.path().display().to_string(),
            |bucket| bucket.url.clone(),
        )
    }

    /// Prefix of the names of the backups: the cluster id and, in a directory, the name of this server.
    fn beginning(&self) -> String {
        let id: String = self
            .node
            .cluster()
            .borrow()
            .cluster_id
            .chars()
            .take(ID_CHARS)
            .collect();
        match self.job.bucket {
            Some(_) => format!("{PREFIX}{id}-"),
            None => format!("{PREFIX}{id}-{}-", self.frontend.name),
        }
    }
}

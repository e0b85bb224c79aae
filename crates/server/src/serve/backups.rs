//! Scheduled backups: each server backs up to its directory, and the leader to the site's bucket.
//! The log is archived beside them.
//!
//! The directory and the bucket are each called a *place*. Two tasks serve a place: one makes full
//! backups, and the archiver copies the log.
//!
//! The log is archived in *segments*, files with consecutive log entries. A *timeline* numbers the
//! files of one history: if the cluster's data is rolled back, for example to a VM snapshot, the
//! next timeline begins. A *survey* lists a place and compares it with this server's history.
//!
//! The *site's* settings are stored in the cluster and apply to all its servers.

mod archiver;
mod bucket;
mod folder;
mod segments;
mod survey;

use std::{
    io,
    path::PathBuf,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{
    StreamExt as _,
    future::{join, join_all},
};
use parking_lot::Mutex;
use quorid_admin::site::backup_stream::parts;
use quorid_api::proto::{ArchiveStatus, BackupPlace, StoredBackup};
use quorid_directory::{BackupSchedule, Bucket, PlantedBug, Time, is_planted};
use quorid_frontend::{
    Frontend,
    backups::{LACKS_SECRET, PlaceKind},
};
use quorid_node::{
    BackupError, Freshness, IfNotLeader, RaftNode, ServerUnavailable, secrets::ADVICE,
};
use quorid_runtime::atomic_file::AtomicFileError;
use quorid_storage::Fault;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};
use tracing::{error, info, warn};

use self::{
    bucket::BucketStore,
    folder::{Folder, NewBackup},
    segments::SegmentStore,
    survey::{OwnHistory, Survey},
};
use crate::{
    backup::{
        BackupFileError, BackupPublicKey,
        header::{self, AGE},
        names::{self, Backup, FIRST_TIMELINE, ID_CHARS, Origin, PREFIX},
    },
    config::{ScheduledBackupSettings, ValidatedServerConfig},
};

/// Delay before a failed scheduled backup is retried, unless the next one is due earlier.
const RETRY_DELAY: Duration = Duration::from_secs(10 * 60);
/// Interval at which the bucket is listed. It is long, because a listing takes many requests.
const BUCKET_LIST_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Interval at which the server checks whether a backup is due. A single long timer would be wrong
/// after the clock was set or the host was suspended.
const DUE_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// Interval at which the server checks whether the settings or the leader have changed.
const TICK: Duration = Duration::from_secs(1);
/// Maximum number of backups in the status report of a place.
const REPORTED_MAX: usize = 50;
/// Number of earlier timelines that are searched for old segments. The limit is needed because a
/// stray file name can contain any timeline number.
const PRUNED_TIMELINES_MAX: u32 = 100;

/// The scheduled backups of a running server.
pub(super) struct ScheduledBackups {
    task: Arc<ScheduledBackupTask>,
    running: JoinHandle<()>,
}

/// What the tasks of all places share.
struct ScheduledBackupTask {
    node: RaftNode,
    frontend: Weak<Frontend>,
    /// Settings of the configuration file.
    file_settings: Option<ScheduledBackupSettings>,
    /// Free space that backups and segments leave on their disk.
    free_bytes_min: u64,
    places: Vec<PlaceState>,
}

/// State shared by the two tasks of a place: the full backup task and the archiver.
struct PlaceState {
    kind: PlaceKind,
    /// The backup directory or, for the bucket, the spool directory for uploads.
    path: PathBuf,
    /// The archiver needs a backup of at least this revision.
    due_revision: AtomicU64,
    /// Incremented by the archiver to request an immediate check, even after a failed backup.
    wakeups: AtomicU64,
    /// Number of backups that this process has made.
    backup_count: AtomicU64,
    /// The timeline that this process has begun, or 0. Earlier timelines are abandoned, even if
    /// this one has no file yet.
    timeline: AtomicU32,
    /// How far the place is known to hold this server's history.
    own_history: Mutex<OwnHistory>,
    /// Whether this process has been responsible for the place.
    was_used: AtomicBool,
}

/// The settings in effect for one place.
#[derive(Clone, PartialEq)]
struct Job {
    /// `None` for the directory.
    bucket: Option<Bucket>,
    every_minutes: u32,
    keep: u32,
    /// The public keys to which the files are encrypted; empty for unencrypted backups.
    recipients: Vec<BackupPublicKey>,
    /// A backup of an earlier revision is outdated.
    due_revision: u64,
    /// Whether single sign-on is set up, so that there is a cluster secret to back up.
    has_sso: bool,
    /// Whether the log is archived beside the backups.
    is_archiving: bool,
}

/// State of a place at this server, since its job last changed.
#[derive(Default)]
struct Progress {
    survey: Survey,
    /// When the last backup was made. Like the other times here, it is monotonic, so that a wrong
    /// clock cannot delay a backup.
    made_at: Option<Instant>,
    failed_at: Option<Instant>,
    next_check: Option<Instant>,
    /// Whether the place is the bucket or a network share.
    is_remote: bool,
    /// Whether the last backup lacks the cluster secret, although there is one.
    lacks_secret: bool,
    /// Why the last attempt failed or was postponed, if it was.
    error: Option<String>,
}

/// Reason why a scheduled backup failed.
#[derive(Debug, thiserror::Error)]
enum ScheduledBackupFailure {
    #[error("cannot use directory {path}: {error}")]
    Directory { path: String, error: io::Error },
    #[error("the directory {0} is not responding")]
    Unresponsive(PathBuf),
    #[error("cannot use the bucket: {0}")]
    Bucket(#[from] quorid_outbound::bucket::Error),
    #[error("the bucket's secret cannot be decrypted; try: quorid backup set --secret-file FILE")]
    BucketSecret,
    #[error(transparent)]
    File(#[from] AtomicFileError),
    #[error("cannot write it: {0}")]
    Io(#[from] io::Error),
    #[error("the written backup file is not valid: {0}")]
    Invalid(#[from] BackupFileError),
    #[error("{}; try: {}", BackupError::SecretMissing, ADVICE)]
    SecretMissing,
    #[error("postponed, because this server may be out of date: {0}")]
    Stale(ServerUnavailable),
    #[error(transparent)]
    Fault(#[from] Fault),
}

type Result<T> = std::result::Result<T, ScheduledBackupFailure>;

impl ScheduledBackups {
    /// Makes scheduled backups until the server stops.
    pub(super) fn start(
        node: &RaftNode,
        frontend: &Arc<Frontend>,
        config: &ValidatedServerConfig,
    ) -> Self {
        let file_settings = config.backup.clone();
        let directory = file_settings
            .iter()
            .map(|file| PlaceState::new(PlaceKind::Directory, file.directory.clone()));
        let bucket = PlaceState::new(PlaceKind::Bucket, config.data_dir.join("upload"));
        let task = Arc::new(ScheduledBackupTask {
            node: node.clone(),
            frontend: Arc::downgrade(frontend),
            places: directory.chain([bucket]).collect(),
            file_settings,
            // The place may share its disk with the data, whose writes stop at the reserve.
            free_bytes_min: config.disk_reserve_bytes.saturating_mul(2),
        });
        let runtime = frontend.threads.connection_runtime();
        let running = runtime.spawn(Arc::clone(&task).run());
        Self { task, running }
    }

    /// Abandons running backups. The returned future archives the rest of the log; await it once
    /// the server acknowledges no more changes.
    pub(super) fn stop(&self) -> impl Future<Output = ()> + use<> {
        self.running.abort();
        let task = Arc::clone(&self.task);
        let frontend = task.frontend.upgrade();
        let leads = task.node.cluster().borrow().leads();
        async move {
            let Some(frontend) = frontend else { return };
            // The caller's thread runs consensus, so it must not read the state.
            let runtime = frontend.threads.connection_runtime();
            let archived = runtime.spawn(async move {
                let places = task.places.iter();
                let used_places =
                    places.filter(|state| leads || state.was_used.load(Ordering::Relaxed));
                join_all(used_places.map(|state| task.archive_rest(&frontend, state))).await;
            });
            drop(archived.await);
        }
    }
}

impl PlaceState {
    fn new(kind: PlaceKind, path: PathBuf) -> Self {
        Self {
            kind,
            path,
            due_revision: AtomicU64::default(),
            wakeups: AtomicU64::default(),
            backup_count: AtomicU64::default(),
            timeline: AtomicU32::default(),
            own_history: Mutex::default(),
            was_used: AtomicBool::default(),
        }
    }

    /// Makes the full backup task check at its next tick whether a backup is due, even if it is
    /// waiting to retry.
    fn wake_backup_task(&self) {
        self.wakeups.fetch_add(1, Ordering::Relaxed);
    }

    /// Makes a full backup due, until there is one of at least this revision.
    fn request_backup(&self, revision: u64) {
        self.due_revision.fetch_max(revision, Ordering::Relaxed);
    }
}

impl ScheduledBackupTask {
    /// Runs backups and archiving concurrently, because a full backup can take minutes.
    async fn run(self: Arc<Self>) {
        let serve = |state| join(self.make_backups(state), self.archive(state));
        join_all(self.places.iter().map(serve)).await;
    }

    /// Makes the full backups of one place when they are due, until the server stops.
    async fn make_backups(&self, state: &PlaceState) {
        let kind = state.kind;
        let folder = self.folder(state);
        if kind == PlaceKind::Bucket {
            bucket::clear_spool(&folder).await;
        }
        // Reads the current settings, and adds the archiver's request for a backup.
        let read_job = |frontend: &Frontend| {
            let mut job = self.job(kind, frontend)?;
            let requested = state.due_revision.load(Ordering::Relaxed);
            job.due_revision = job.due_revision.max(requested);
            Some(job)
        };
        // The job to which `progress` belongs.
        let mut active_job: Option<Job> = None;
        let mut known_wakeups = 0;
        let mut progress = Progress::default();
        while let Some(frontend) = self.frontend.upgrade() {
            let mut job = read_job(&frontend);
            if active_job.is_none()
                && let Some(job) = &job
            {
                // Report a new place before its first check, which can take a long time, because
                // `quorid backup now` must already know about it.
                let pending = BackupPlace {
                    // No backup has been attempted yet.
                    tried_revision: 0,
                    ..self.place(&frontend, &folder, job, state).report(&progress)
                };
                frontend.note_backups(kind, Some(pending));
            }
            // A new wakeup from the archiver cancels both the retry delay and the wait for the next
            // check.
            let wakeups = state.wakeups.load(Ordering::Relaxed);
            if wakeups != known_wakeups {
                known_wakeups = wakeups;
                progress.failed_at = None;
                progress.next_check = None;
            }
            let is_check_due = progress
                .next_check
                .is_none_or(|next| next <= Instant::now());
            // The result of the read barrier; `None` if no check is due.
            let mut barrier = None;
            if job.is_some() && (is_check_due || job != active_job) {
                // Catch up with the cluster, so that a backup has every change up to its date. That
                // may bring new settings, such as the keys that encrypt it, so read them again.
                barrier = Some(read_barrier(&self.node).await);
                job = read_job(&frontend);
            }
            if job != active_job {
                progress = Progress::default();
                active_job = job;
            }
            match (&active_job, barrier) {
                (Some(job), Some(barrier)) => {
                    let place = self.place(&frontend, &folder, job, state);
                    let is_created =
                        Box::pin(place.back_up_if_due(&mut progress, barrier.err())).await;
                    frontend.note_backups(kind, Some(place.report(&progress)));
                    if is_created {
                        state.backup_count.fetch_add(1, Ordering::Relaxed);
                        Box::pin(place.remove_old_segments(&progress.survey)).await;
                    }
                }
                // No check is due, so the last report stands.
                (Some(_), None) => {}
                (None, _) => frontend.note_backups(kind, None),
            }
            // Do not keep the frontend alive while sleeping: the loop ends when it is gone.
            drop(frontend);
            sleep(TICK).await;
        }
    }

    fn folder(&self, state: &PlaceState) -> Folder {
        Folder::new(state.path.clone(), self.node.threads(), self.free_bytes_min)
    }

    fn place<'a>(
        &'a self,
        frontend: &'a Frontend,
        folder: &'a Folder,
        job: &'a Job,
        state: &'a PlaceState,
    ) -> Place<'a> {
        Place {
            node: &self.node,
            frontend,
            folder,
            job,
            state,
        }
    }

    /// Returns the place's [`settings`](Self::settings) if this server is responsible for it now.
    /// Only the leader is responsible for the bucket.
    fn job(&self, kind: PlaceKind, frontend: &Frontend) -> Option<Job> {
        if kind == PlaceKind::Bucket && !self.node.cluster().borrow().leads() {
            return None;
        }
        self.settings(kind, frontend)
    }

    /// Combines the configuration file with the site's settings. `None` if there is no such place.
    fn settings(&self, kind: PlaceKind, frontend: &Frontend) -> Option<Job> {
        // A restore drill, which tests a backup on a separate cluster, makes no backups: its
        // directory may be a share that production uses too.
        if frontend.service.cluster().is_drill() {
            return None;
        }
        let site = frontend.service.sso().site().ok()?;
        let certificates = frontend.service.certificates().stored().ok()?;
        let has_sso = site.is_some();
        let site = site.unwrap_or_default();
        let schedule = site.backups;
        let nonzero_or = |value, default| if value == 0 { default } else { value };
        let mut job = Job {
            bucket: None,
            every_minutes: nonzero_or(schedule.every_minutes, BackupSchedule::EVERY_MINUTES),
            keep: nonzero_or(schedule.keep, BackupSchedule::KEEP),
            recipients: schedule
                .recipients
                .iter()
                .flat_map(|key| key.parse())
                .collect(),
            due_revision: site
                .backup_due
                .unwrap_or_default()
                .max(certificates.backup_due)
                .0,
            has_sso,
            is_archiving: self.node.archive_epoch().ok()?.is_some(),
        };
        if kind == PlaceKind::Bucket {
            // Only encrypted backups go to the bucket.
            if job.recipients.is_empty() {
                return None;
            }
            job.bucket = Some(schedule.bucket?);
            return Some(job);
        }
        // For the directory, the configuration file overrides the site's settings.
        let file = self.file_settings.as_ref()?;
        job.every_minutes = file.every_minutes.unwrap_or(job.every_minutes);
        job.keep = file.keep.unwrap_or(job.keep);
        if !file.recipients.is_empty() {
            job.recipients.clone_from(&file.recipients);
        } else if job.recipients.is_empty() {
            job.recipients.clone_from(&file.fallback_recipients);
        }
        // Segments are always encrypted.
        job.is_archiving &= !job.recipients.is_empty();
        Some(job)
    }
}

async fn read_barrier(node: &RaftNode) -> std::result::Result<(), ServerUnavailable> {
    node.read_barrier_anywhere(IfNotLeader::Forward, Freshness::Committed)
        .await
}

/// The cluster's backups in a place, the oldest first.
#[derive(Default)]
struct Listing {
    /// The backups of this writer.
    own: Vec<Backup>,
    /// The backups of other servers that share the directory.
    others: Vec<Backup>,
}

/// A directory or the bucket, with its settings.
struct Place<'a> {
    node: &'a RaftNode,
    frontend: &'a Frontend,
    /// For the bucket, the spool.
    folder: &'a Folder,
    job: &'a Job,
    state: &'a PlaceState,
}

impl Place<'_> {
    /// Makes a backup if one is due. `barrier_error` is the error of the read barrier, if it
    /// failed. Returns whether a backup was created.
    async fn back_up_if_due(
        &self,
        progress: &mut Progress,
        barrier_error: Option<ServerUnavailable>,
    ) -> bool {
        let survey_error = self.update_survey(progress).await.err();
        // Either error rules out a backup now, and that of the barrier takes precedence. It is
        // reported only if a backup is due.
        let stale = barrier_error.map(ScheduledBackupFailure::Stale);
        let blocker = stale.or(survey_error);
        let retry_delay = RETRY_DELAY.min(self.interval());
        let may_try = progress
            .failed_at
            .is_none_or(|at| at.elapsed() >= retry_delay);
        let mut is_created = false;
        let is_due = self.is_due(progress);
        if !is_due && blocker.is_none() {
            // The place is reachable and has a recent backup, so an earlier error is obsolete.
            progress.failed_at = None;
            progress.error = None;
        }
        if is_due && may_try {
            // A stale server postpones the backup. That is not a failure, so no retry delay starts.
            // `next_check` is not moved either, so the next tick tries again.
            let result = match blocker {
                Some(error @ ScheduledBackupFailure::Stale(_)) => {
                    if progress.error.is_none() {
                        warn!(
                            event = "backup_postponed",
                            "the scheduled backup is {error}"
                        );
                    }
                    progress.error = Some(error.to_string());
                    return false;
                }
                Some(error) => Err(error),
                None => self.create_backup(progress.survey.timeline).await,
            };
            is_created = self.finish_attempt(result, progress).await;
        }
        progress.is_remote = self.job.bucket.is_some() || self.folder.is_share().await;
        if let Some(last) = self.latest_backup(&progress.survey) {
            progress.lacks_secret = self.lacks_secret(last).await;
        }
        let pause = if self.job.bucket.is_some() {
            BUCKET_LIST_INTERVAL
        } else {
            DUE_CHECK_INTERVAL
        };
        progress.next_check = Some(Instant::now() + pause.min(self.interval()));
        is_created
    }

    /// Surveys the place, and stores the result in `progress`.
    async fn update_survey(&self, progress: &mut Progress) -> Result<()> {
        let survey = self.survey().await;
        // Only an I/O error of the directory discards the last survey. An unresponsive place still
        // has its backups, and forgetting them would make a backup due early.
        if matches!(survey, Err(ScheduledBackupFailure::Directory { .. })) {
            progress.survey = Survey::default();
        }
        progress.survey = survey?;
        Ok(())
    }

    /// Whether there is no backup, or the latest is too old or before `due_revision`. Its age is
    /// also measured with a monotonic timer, because the wall clock may have been set back.
    fn is_due(&self, progress: &Progress) -> bool {
        let Some(last) = self.latest_backup(&progress.survey) else {
            return true;
        };
        let now = self.frontend.clock.now();
        let age_by_date = Duration::from_millis(now.0.saturating_sub(last.time.0));
        let age_by_timer = match progress.made_at {
            Some(made_at) if !is_planted(PlantedBug::ScheduleTrustsDates) => made_at.elapsed(),
            Some(_) | None => Duration::ZERO,
        };
        age_by_date.max(age_by_timer) >= self.interval() || last.revision < self.job.due_revision
    }

    /// The newest backup of the current timeline, ignoring those dated in the future by a wrong
    /// clock.
    fn latest_backup<'s>(&self, survey: &'s Survey) -> Option<&'s Backup> {
        // Without archiving, backups may be unencrypted and then have no history checksum, so a
        // possible divergence only counts while archiving.
        if survey.may_have_diverged && self.job.is_archiving {
            return None;
        }
        let mut newest_first = survey.current().iter().rev();
        newest_first.find(|backup| {
            self.is_plausible(backup.time) || is_planted(PlantedBug::ScheduleTrustsDates)
        })
    }

    /// Whether a date is not in the future. A minute is tolerated, because the clock of the last
    /// leader may have been a little ahead.
    fn is_plausible(&self, time: Time) -> bool {
        time <= self.frontend.clock.now().after(60_000)
    }

    /// Logs the outcome of an attempt, and stores it in `progress`. After a success, removes old
    /// backups and returns true.
    async fn finish_attempt(&self, result: Result<Backup>, progress: &mut Progress) -> bool {
        let backup = match result {
            Ok(backup) => backup,
            Err(error) => {
                self.frontend.metrics.backups_failed.inc();
                progress.failed_at = Some(Instant::now());
                progress.error = Some(error.to_string());
                error!(event = "backup_failed", %error, "the scheduled backup failed: {error}");
                return false;
            }
        };
        let file = format!("{}/{}", self.location().trim_end_matches('/'), backup.name);
        let Backup {
            revision, bytes, ..
        } = backup;
        info!(event = "backup_made", %file, revision, bytes, "created and verified a backup of \
            revision {revision}: {file}");
        if self.lacks_secret(&backup).await {
            warn!(event = "backup_incomplete", %file, "the backup {file}: {LACKS_SECRET}; try: quorid backup set --new-key");
        }
        self.mark_own(backup.timeline, revision);
        progress.made_at = Some(Instant::now());
        progress.failed_at = None;
        progress.error = None;
        progress.survey.may_have_diverged = false;
        progress.survey.backups.push(backup);
        match self.remove_old().await {
            Ok(kept) if !kept.is_empty() => progress.survey.backups = kept,
            Ok(_) => {}
            Err(error) => {
                warn!(event = "backup_kept", %error, "cannot remove an old backup: {error}");
            }
        }
        true
    }

    /// Creates and verifies one backup.
    async fn create_backup(&self, timeline: u32) -> Result<Backup> {
        self.folder.create().await?;
        let name_prefix = self.name_prefix(timeline);
        let bucket = self.bucket()?;
        if let Some(bucket) = &bucket {
            bucket.clean_up(&self.cluster_prefix()).await?;
        }
        let recipients = self.job.recipients.clone();
        if self.job.is_archiving {
            // Create the segment folder first, because scripts treat the newest directory entry as
            // the latest backup. If this fails, the archiver reports it.
            let _ = SegmentStore::new(self, timeline)?.create().await;
        }
        let now = self.frontend.clock.now();
        let backup = self.node.backup(now, !recipients.is_empty()).await;
        let backup = backup.map_err(|error| match error {
            BackupError::SecretMissing => ScheduledBackupFailure::SecretMissing,
            BackupError::Fault(fault) => fault.into(),
        })?;
        let revision = backup.metadata.revision;
        let created = Backup::new(now, revision.0, &name_prefix);
        let new = NewBackup {
            recipients,
            history: self.node.history_at(revision).await?,
            parts: parts(backup).boxed(),
        };
        let bytes = match bucket {
            Some(bucket) => bucket.write(&created.name, new).await?,
            None => self.folder.write(&created.name, new).await?,
        };
        Ok(Backup { bytes, ..created })
    }

    /// Lists the cluster's backups. Also removes partial files left by a killed process.
    async fn list(&self) -> Result<Listing> {
        let files = if let Some(bucket) = self.bucket()? {
            bucket.list(&self.cluster_prefix()).await?
        } else {
            let names = self.folder.names().await?;
            let is_own = |name: &str| {
                Backup::from_name(name, 0).is_some_and(|(origin, _)| self.owns(&origin))
            };
            self.folder.remove_unfinished(&names, is_own).await;
            self.folder.sizes(names).await?
        };
        let cluster = self.cluster();
        let mut all: Vec<_> = files
            .iter()
            .filter_map(|(name, bytes)| Backup::from_name(name, *bytes))
            .filter(|(origin, _)| origin.cluster == cluster)
            .collect();
        // Of two backups of one revision, the one with a future date sorts first, so that the other
        // counts as the newer one.
        all.sort_by_key(|(_, backup)| {
            let is_plausible = self.is_plausible(backup.time);
            (backup.timeline, backup.revision, is_plausible, backup.time)
        });
        let mut listing = Listing::default();
        for (origin, backup) in all {
            if self.owns(&origin) {
                listing.own.push(backup);
            } else {
                listing.others.push(backup);
            }
        }
        Ok(listing)
    }

    /// Whether a file name says that the file is from this server or, in the bucket, from any
    /// leader of this cluster.
    fn owns(&self, origin: &Origin<'_>) -> bool {
        origin.name_prefix == self.name_prefix(origin.timeline)
    }

    /// Reads the first bytes of a backup or a segment.
    async fn read_header(&self, path: &str) -> Result<Vec<u8>> {
        match self.bucket()? {
            Some(bucket) => bucket.read_header(path).await,
            None => self.folder.read(path, 0, header::BYTES_MAX).await,
        }
    }

    /// Prunes old backups and returns the remaining ones.
    async fn remove_old(&self) -> Result<Vec<Backup>> {
        let old = names::backups_to_prune(
            self.list().await?.own,
            self.job.keep as usize,
            self.interval(),
        );
        let names = old.into_iter().map(|backup| backup.name).collect();
        match self.bucket()? {
            Some(bucket) => bucket.remove(names).await?,
            None => self.folder.remove(names).await?,
        }
        Ok(self.list().await?.own)
    }

    /// Removes the segments before the oldest backup of each timeline, also if archiving is off
    /// now.
    async fn remove_old_segments(&self, survey: &Survey) {
        let removed = async {
            let kept = self.list().await?.own;
            let newest = kept.last().map_or(0, |backup| backup.timeline);
            let first_timeline = survey.timeline.saturating_sub(PRUNED_TIMELINES_MAX);
            for timeline in first_timeline.max(FIRST_TIMELINE)..=newest.min(survey.timeline) {
                let oldest = kept.iter().find(|backup| backup.timeline == timeline);
                SegmentStore::new(self, timeline)?
                    // Without a backup, a timeline cannot be restored, so all its segments go.
                    .remove_until(oldest.map_or(u64::MAX, |backup| backup.revision))
                    .await?;
            }
            Result::Ok(())
        };
        if let Err(error) = removed.await {
            warn!(event = "backup_kept", %error, "cannot remove old log segments: {error}");
        }
    }

    /// Returns a client for the bucket; `None` if this place is the directory.
    fn bucket(&self) -> Result<Option<BucketStore<'_>>> {
        let settings = self.job.bucket.as_ref();
        settings
            .map(|settings| BucketStore::new(settings, self.frontend, self.folder))
            .transpose()
    }

    fn report(&self, progress: &Progress) -> BackupPlace {
        let last = self.latest_backup(&progress.survey);
        let all = &progress.survey.backups;
        let newest = &all[all.len().saturating_sub(REPORTED_MAX)..];
        let backups = newest.iter().map(|backup| StoredBackup {
            name: backup.name.clone(),
            time_ms: backup.time.0,
            revision: backup.revision,
            bytes: backup.bytes,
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
            lacks_secret: last.is_some() && progress.lacks_secret,
            error: progress.error.clone().unwrap_or_default(),
            tried_revision: self.job.due_revision,
            archive: self.job.is_archiving.then(ArchiveStatus::default),
            backups: backups.collect(),
        }
    }

    /// Whether a backup omits the cluster secret, which only encrypted backups contain. An
    /// encrypted file begins with `AGE`, and those in the bucket are always encrypted.
    async fn lacks_secret(&self, backup: &Backup) -> bool {
        if !self.job.has_sso || self.job.bucket.is_some() {
            return false;
        }
        let magic = self.folder.read(&backup.name, 0, AGE.len()).await;
        magic.is_ok_and(|magic| magic != AGE)
    }

    fn interval(&self) -> Duration {
        Duration::from_secs(u64::from(self.job.every_minutes) * 60)
    }

    fn location(&self) -> String {
        let bucket = self.job.bucket.as_ref();
        bucket.map_or_else(
            || self.folder.path().display().to_string(),
            |bucket| bucket.url.clone(),
        )
    }

    /// The shortened cluster ID used in file names.
    fn cluster(&self) -> String {
        let cluster = self.node.cluster();
        let id = &cluster.borrow().cluster_id;
        id.chars().take(ID_CHARS).collect()
    }

    /// The name prefix of all backups of this cluster.
    fn cluster_prefix(&self) -> String {
        format!("{PREFIX}{}", self.cluster())
    }

    /// The name prefix of this server's files in a timeline.
    fn name_prefix(&self, timeline: u32) -> String {
        let server = self.job.bucket.is_none().then_some(&*self.frontend.name);
        names::name_prefix(&self.cluster(), timeline, server)
    }
}

//! Restores from a bucket or a directory of scheduled backups, for `restore` and `init`.
//!
//! An *archive* is such a location, with its backups and archived Raft log. A *lineage* is one
//! history in it, identified by a cluster ID and a timeline number. A restore starts a new cluster.
//! A rollback of the cluster's data starts a new *timeline*, and the earlier ones are then
//! *abandoned*.

use std::{
    cell::Cell,
    path::Path,
    time::{Duration, Instant},
};

use clap::Args;
use indicatif::{HumanBytes, HumanCount, ProgressBar};
use quorid_admin::json::terms::standard_actor;
use quorid_directory::Time;
use quorid_runtime::seams::{Clock as _, SystemClock};
use quorid_server::{
    backup::{
        BackupDecryptionKeys,
        archive::{Archive, Lineage},
        names::Point,
    },
    restore::{
        LaterRevocations,
        rebuild::{Progress, Rebuild, RebuildError, RebuildTarget, RebuiltState},
    },
};

use crate::{
    commands::access,
    shared::{
        bucket::BucketOptions,
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        terminal::CliOutputWriter,
    },
};

/// Interval between lines of progress where there is no terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Args, Debug, Default)]
pub(crate) struct ArchiveOptions {
    /// Restore the state at this time, such as 2027-01-04T09:30:00Z, or at this revision [default:
    /// the latest point]
    #[arg(long, value_name = "TIME|REVISION", value_parser = parse_until)]
    until: Option<RebuildTarget>,
    /// Cluster to restore if the location holds backups of several clusters; `quorid backup list`
    /// shows them
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    #[command(flatten)]
    bucket: BucketOptions,
}

/// The backups of one cluster in a bucket or a directory.
pub(crate) struct ClusterArchive {
    archive: Archive,
    lineage: Lineage,
    /// The labels of the cluster's timelines before a rollback.
    earlier_timelines: Vec<String>,
    until: RebuildTarget,
}

/// Opens a bucket or a directory, and lists its content.
pub(super) fn open(
    location: &str,
    options: &BucketOptions,
) -> CommandResult<(Archive, Vec<Lineage>)> {
    if location.starts_with("s3://") {
        return Err(
            CommandFailure::usage("specify the bucket by its HTTPS URL, not by s3://").hint(
                "https://BUCKET.s3.REGION.amazonaws.com/FOLDER, or https://ENDPOINT/BUCKET/FOLDER",
            ),
        );
    }
    let archive = if is_url(location) {
        Archive::bucket(options.client(location)?).or_failure(CommandFailure::io, "cannot start")?
    } else if options.are_given() {
        return Err(
            CommandFailure::usage(format!("`{location}` is not the URL of a bucket"))
                .hint("a URL such as https://s3.example.org/backups/quorid"),
        );
    } else {
        Archive::directory(Path::new(location))
    };
    let lineages = archive.lineages();
    let lineages =
        lineages.or_failure(CommandFailure::input, format!("cannot list `{location}`"))?;
    Ok((archive, lineages))
}

pub(crate) fn without_backups(location: &str) -> CommandFailure {
    CommandFailure::input(format!("`{location}` has no scheduled backups"))
        .hint("the directory with the .backup files, or the bucket's URL including its folder")
}

fn is_url(location: &str) -> bool {
    location.contains("://") && !Path::new(location).exists()
}

impl ArchiveOptions {
    pub(crate) fn are_given(&self) -> bool {
        self.until.is_some() || self.cluster.is_some() || self.bucket.are_given()
    }

    /// Selects the lineage to restore. Returns `None` for a backup file or a directory without
    /// backups.
    pub(crate) fn choose(&self, location: &Path) -> CommandResult<Option<ClusterArchive>> {
        let text = location.to_string_lossy();
        if !is_url(&text) && !location.is_dir() {
            if self.are_given() {
                return Err(CommandFailure::usage(format!(
                    "`{text}` is neither a bucket URL nor a directory"
                ))
                .hint("the bucket or directory that contains the backups and their `log` folder"));
            }
            return Ok(None);
        }
        let (archive, mut lineages) = open(&text, &self.bucket)?;
        if lineages.is_empty() {
            return if is_url(&text) || self.are_given() {
                Err(without_backups(&text))
            } else {
                Ok(None)
            };
        }
        let describe = |lineage: &Lineage| {
            let period = format!("from {} to {}", lineage.start(), lineage.end());
            format!("--cluster {}    {period}", lineage.label())
        };
        let choices: Vec<_> = lineages.iter().map(describe).collect();
        let abandoned: Vec<_> = lineages
            .iter()
            .filter(|lineage| lineage.is_abandoned)
            .map(Lineage::label)
            .collect();
        let requested = self.cluster.as_deref().map(str::to_ascii_lowercase);
        lineages.retain(|lineage| is_selected(lineage, requested.as_deref()));
        if lineages.len() > 1 {
            let why = format!(
                "`{text}` has backups of {} clusters, because each restore creates a new one; \
                 choose one to restore (the newest is last)",
                lineages.len()
            );
            return Err(CommandFailure::usage(why).hints(choices));
        }
        let Some(lineage) = lineages.pop() else {
            let why = format!("`{text}` has no backups of that cluster");
            return Err(CommandFailure::usage(why).hints(choices));
        };
        // If the latest timeline was chosen, keep the cluster's others to suggest them.
        let earlier_timelines = abandoned
            .into_iter()
            .filter(|label| !lineage.is_abandoned && label.starts_with(&lineage.cluster))
            .collect();
        Ok(Some(ClusterArchive {
            archive,
            lineage,
            earlier_timelines,
            until: self.until.unwrap_or(RebuildTarget::Latest),
        }))
    }
}

/// Whether `--cluster`, in lowercase, selects this lineage. `ID.TIMELINE` selects any timeline.
/// Otherwise only the latest timeline of a cluster counts.
fn is_selected(lineage: &Lineage, requested: Option<&str>) -> bool {
    match requested {
        Some(label) if label.contains('.') => {
            label == format!("{}.{}", lineage.cluster, lineage.timeline)
        }
        // `lineage.cluster` has only the first characters of the ID.
        Some(id) => !lineage.is_abandoned && id.starts_with(&lineage.cluster),
        None => !lineage.is_abandoned,
    }
}

impl ClusterArchive {
    /// Rebuilds the state inside a data directory. Shows the progress, and then what is lost.
    pub(crate) fn rebuild(
        &self,
        keys: &BackupDecryptionKeys,
        directory: &Path,
        out: CliOutputWriter,
    ) -> CommandResult<RebuiltState> {
        let archive_end = self.lineage.end();
        let spinner = ProgressBar::new_spinner();
        let last_progress = Cell::new(Instant::now());
        let last_wait_warning = Cell::new(None::<Instant>);
        // Without a terminal, the spinner is hidden, so print a line at intervals instead.
        let show = |text: String| {
            if spinner.is_hidden() && last_progress.get().elapsed() >= PROGRESS_INTERVAL {
                last_progress.set(Instant::now());
                out.note(&text);
            }
            spinner.set_message(text);
            spinner.tick();
        };
        let progress = |step: Progress<'_>| match step {
            Progress::Loading(backup) => {
                let text = format!("loading {} ({})", backup.name, HumanBytes(backup.bytes));
                spinner.suspend(|| out.note(&text));
            }
            Progress::Skipped(backup, why) => {
                spinner.suspend(|| out.warn(&format!("skipping {}: {why}", backup.name)))
            }
            Progress::Waiting(why) => {
                let last_warning = last_wait_warning.get();
                if last_warning.is_none_or(|time| time.elapsed() >= PROGRESS_INTERVAL) {
                    last_wait_warning.set(Some(Instant::now()));
                    spinner.suspend(|| out.warn(&format!("waiting for the bucket: {why}")));
                }
            }
            Progress::ReadingRest => {
                show("searching the rest of the archive for revocations".to_owned())
            }
            Progress::Loaded(rows) => show(format!("loaded {} rows", HumanCount(rows))),
            Progress::Replayed(point) => show(format!(
                "replayed up to {point}; the archive ends at revision {}",
                archive_end.revision
            )),
        };
        let rebuild = Rebuild {
            archive: &self.archive,
            lineage: &self.lineage,
            keys,
            until: self.until,
            now: SystemClock.now(),
            progress: &progress,
        };
        let rebuilt = rebuild.run(directory);
        spinner.finish_and_clear();
        let rebuilt = rebuilt.map_err(|error| self.failure(&error))?;
        self.report(&rebuilt, out);
        warn_of_other_keys(&rebuilt, keys, out);
        Ok(rebuilt)
    }

    /// Reports the point that the rebuild has reached, and what it has left out.
    fn report(&self, rebuilt: &RebuiltState, out: CliOutputWriter) {
        let archive_end = self.lineage.end();
        let head = &rebuilt.summary.head;
        let point = Point {
            revision: head.revision,
            time: Time(head.time_ms),
        };
        out.note(&format!(
            "rebuilt cluster {} at {point}, from its backup of revision {}",
            self.lineage.label(),
            rebuilt.base.revision,
        ));
        out.note(&if point.revision < archive_end.revision {
            format!(
                "changes after {} were not restored, although the archive continues to {archive_end}",
                point.time
            )
        } else {
            format!(
                "the archive ends at {}, so any later changes are lost; if the cluster was idle, \
                 there were none",
                point.time
            )
        });
        for label in &self.earlier_timelines {
            out.note(&format!(
                "--cluster {label} has an earlier timeline, with changes that a rollback undid"
            ));
        }
        report_later_revocations(&rebuilt.revocations, out);
        if !self.lineage.has_log() {
            out.warn(
                "this location has no archived log for the cluster, so only the backup was restored",
            );
        }
    }

    fn failure(&self, error: &RebuildError) -> CommandFailure {
        if matches!(error, RebuildError::Unavailable(..)) {
            return CommandFailure::io(error.to_string()).hints(error.hints());
        }
        let mut failure = CommandFailure::usage(error.to_string());
        if matches!(error, RebuildError::TooEarly(..)) {
            for label in self.earlier_timelines.iter().rev() {
                failure = failure.hint(format!(
                    "--cluster {label}, which has the history before a rollback"
                ));
            }
        }
        failure.hints(error.hints())
    }
}

/// Warns if the admin has given a key that is not among the restored settings' backup keys. Those
/// are the keys of the restore point, and may have been replaced since.
fn warn_of_other_keys(rebuilt: &RebuiltState, keys: &BackupDecryptionKeys, out: CliOutputWriter) {
    let recipients = &rebuilt.summary.recipients;
    let mut given_keys = keys.public.iter().map(ToString::to_string);
    if !recipients.is_empty() && given_keys.any(|key| !recipients.contains(&key)) {
        out.warn(&format!(
            "new backups are encrypted to the key that was in use at the restore point ({}); \
             if that key has since been replaced, run: quorid backup set --new-key",
            recipients.join(", ")
        ));
    }
}

fn parse_until(text: &str) -> Result<RebuildTarget, &'static str> {
    const EXPECTED: &str =
        "expected a revision, or a time such as 2027-01-04T09:30:00Z or 2027-01-04T10:30:00+01:00";
    if let Ok(revision) = text.parse() {
        return Ok(RebuildTarget::Revision(revision));
    }
    let time = access::parse_end(text).map_err(|_| EXPECTED)?;
    let ms = time.seconds.saturating_mul(1000) + i64::from(time.nanos / 1_000_000);
    Ok(RebuildTarget::Time(Time(
        u64::try_from(ms).map_err(|_| EXPECTED)?,
    )))
}

/// Reports which later revocations stay in effect, and which the admin must review.
fn report_later_revocations(later: &LaterRevocations, out: CliOutputWriter) {
    for (id, account) in &later.tokens {
        out.note(&format!(
            "token {id} of {account} was revoked later, and stays revoked"
        ));
    }
    for revocation in &later.certificates {
        let holder = standard_actor(&revocation.holder.to_string()).into_owned();
        out.note(&format!(
            "certificates of {holder} were revoked later, and stay revoked"
        ));
    }
    if !later.accounts.is_empty() {
        out.warn(&format!(
            "these accounts were disabled or deleted later, and can log in again: {}; to keep one \
             out: quorid user disable NAME",
            later.accounts.join(", ")
        ));
    }
    if let Some(gap) = &later.gap {
        out.warn(&format!("later revocations may be missing: {gap}"));
    }
}

//! State of the scheduled backups, and whether they would survive the loss of a host.
//!
//! A *place* is a destination for backups. Its *archive* is the continuous copy of the Raft log
//! that allows point-in-time recovery. A backup is *complete* if it includes the cluster secret,
//! which only encrypted backups do.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use quorid_api::proto::{ArchiveStatus, BackupPlace};
use quorid_directory::Time;
use strum::IntoStaticStr;

use crate::Frontend;

/// The consequence of a backup without the cluster secret.
pub const LACKS_SECRET: &str = "it is not encrypted, so it does not include the cluster secret: after a restore, \
    neither app logins nor authenticator apps work";

/// Maximum lag of the archive before it is reported as a problem. The alert has the same limit.
const ARCHIVE_LAG_MAX_MS: u64 = 5 * 60_000;
/// What [`Frontend::backup_gap`] returns in a restore drill: a test restore that is cut off from
/// external systems.
pub const DRILL: &str = "this is a restore drill, which makes no scheduled backups";
/// The result of [`Frontend::backup_gap`] if all scheduled backups are overdue.
pub(crate) const NO_RECENT_BACKUP: &str = "there is no recent backup";

/// A place for scheduled backups. A server has at most one of each kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum PlaceKind {
    /// A directory that the configuration file names.
    Directory,
    /// The S3 bucket in the cluster's settings. Only the leader writes to it.
    Bucket,
}

/// State of the places in which this server makes backups.
#[derive(Default)]
pub struct BackupPlaces {
    places: Mutex<BTreeMap<PlaceKind, BackupPlace>>,
    archives: Mutex<BTreeMap<PlaceKind, ArchiveStatus>>,
}

impl BackupPlaces {
    /// Returns each place, with the latest state of its archive filled in.
    pub(crate) fn all(&self) -> BTreeMap<PlaceKind, BackupPlace> {
        let mut places = self.places.lock().clone();
        for (kind, place) in &mut places {
            if let Some(status) = self.archives.lock().get(kind) {
                place.archive = Some(status.clone());
            }
        }
        places
    }
}

/// The time up to which a restore from this place has every change; 0 if it has no backup.
#[must_use]
pub fn recoverable_time_ms(place: &BackupPlace) -> u64 {
    let archived = place
        .archive
        .as_ref()
        .map(|archive| archive.recoverable_time_ms);
    place.time_ms.max(archived.unwrap_or_default())
}

/// Says why a place's archive does not work.
#[must_use]
pub fn archive_problem(place: &BackupPlace, now: Time) -> Option<String> {
    let archive = place.archive.as_ref()?;
    if !archive.error.is_empty() {
        return Some(format!("archiving is interrupted: {}", archive.error));
    }
    let until = Time(archive.recoverable_time_ms);
    // `after` adds a duration to a time.
    let is_behind = until.0 > 0 && until.after(ARCHIVE_LAG_MAX_MS) < now;
    is_behind.then(|| format!("archiving is behind: changes since {until} are not archived"))
}

impl Frontend {
    /// Says why these backups would not suffice after the loss of a host. `None` if they would.
    #[must_use]
    pub fn backup_gap(&self, places: &[BackupPlace]) -> Option<&'static str> {
        if self.service.cluster().is_drill() {
            return Some(DRILL);
        }
        gap(places, self.clock.now())
    }

    /// Records the state of a place's archive, or that this server no longer writes it.
    pub fn note_archive(&self, kind: PlaceKind, status: Option<ArchiveStatus>) {
        let gauges = &self.metrics.recoverable_time;
        let labels = [<&str>::from(kind)];
        let mut archives = self.backups.archives.lock();
        if let Some(status) = status {
            let seconds = status.recoverable_time_ms / 1000;
            gauges.with_label_values(&labels).set(seconds.cast_signed());
            archives.insert(kind, status);
        } else if archives.remove(&kind).is_some() {
            drop(gauges.remove_label_values(&labels));
        }
    }

    /// Records the state of a place, or that this server no longer uses it.
    pub fn note_backups(&self, kind: PlaceKind, place: Option<BackupPlace>) {
        let mut places = self.backups.places.lock();
        match place {
            Some(place) => places.insert(kind, place),
            None => places.remove(&kind),
        };
        // The time of the newest backup among the qualifying places, in Unix seconds; 0 if none.
        let newest = |qualifies: fn(&BackupPlace) -> bool| {
            let times = places
                .values()
                .filter(|place| qualifies(place))
                .map(|place| place.time_ms / 1000);
            times.max().unwrap_or_default().cast_signed()
        };
        let metrics = &self.metrics;
        metrics
            .complete_backup_time
            .set(newest(|place| !place.lacks_secret));
        metrics
            .remote_backup_time
            .set(newest(|place| !place.lacks_secret && place.is_remote));
        if let Some(place) = places.get(&PlaceKind::Directory)
            && place.time_ms > 0
        {
            metrics
                .backup_time
                .set((place.time_ms / 1000).cast_signed());
            metrics.backup_bytes.set(place.bytes.cast_signed());
        }
    }
}

/// Says why the backups would not survive the loss of a host. That takes a complete backup that is
/// younger than two of its intervals, and is either remote or made by more than one server.
fn gap(places: &[BackupPlace], now: Time) -> Option<&'static str> {
    let is_recent = |place: &&BackupPlace| {
        let interval_ms = 60_000 * u64::from(place.every_minutes);
        let has_backup = place.time_ms > 0;
        has_backup && now.0.saturating_sub(place.time_ms) < 2 * interval_ms
    };
    let recent: Vec<_> = places.iter().filter(is_recent).collect();
    let complete: Vec<_> = recent.iter().filter(|place| !place.lacks_secret).collect();
    let servers: BTreeSet<_> = complete.iter().map(|place| &place.server).collect();
    if places.is_empty() {
        Some("no server makes scheduled backups")
    } else if recent.is_empty() {
        Some(NO_RECENT_BACKUP)
    } else if complete.is_empty() {
        Some(
            "the backups are not encrypted, so they do not include the keys for single sign-on and authenticator apps",
        )
    } else if servers.len() == 1 && !complete.iter().any(|place| place.is_remote) {
        Some(
            "the backups that include the keys are all stored on one server's host, and would be \
             lost if that host fails",
        )
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time(10 * 60_000);

    fn place(server: &str) -> BackupPlace {
        BackupPlace {
            server: server.to_owned(),
            every_minutes: 1,
            time_ms: NOW.0 - 1,
            ..BackupPlace::default()
        }
    }

    #[test]
    fn backups_suffice_if_they_are_recent_complete_and_not_on_one_machine() {
        let remote = || BackupPlace {
            is_remote: true,
            ..place("s1")
        };
        let old = BackupPlace {
            time_ms: NOW.0 - 120_000,
            ..remote()
        };
        let plain = BackupPlace {
            lacks_secret: true,
            ..remote()
        };
        for (places, expected) in [
            (vec![], Some("no server")),
            (vec![old.clone()], Some("no recent")),
            (vec![plain.clone()], Some("not encrypted")),
            (vec![place("s1")], Some("one server")),
            (vec![place("s1"), old, plain], Some("one server")),
            (vec![place("s1"), place("s2")], None),
            (vec![remote()], None),
        ] {
            let gap = gap(&places, NOW);
            assert_eq!(gap.is_some(), expected.is_some(), "{places:?}");
            assert!(
                gap.zip(expected)
                    .is_none_or(|(gap, part)| gap.contains(part)),
                "{gap:?}"
            );
        }
    }
}

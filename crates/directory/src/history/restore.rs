//! Restores of the directory from a backup, and the periods that they lost.

use crate::{
    history::recorded::{DirectoryRecord, DirectoryWideChange, HistoryRecord},
    model::{ChangeAuthor, ChangeMetadata, ClientAddress, Revision, Time},
};

/// A restore from a backup. It is stored apart from the change records, so that a restored
/// directory keeps the digest of its backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Restore {
    /// The first revision of the new cluster.
    pub revision: Revision,
    /// The restored point in time. Changes between it and `time` are unknown.
    pub lost_since: Time,
    /// The time of the restore.
    pub time: Time,
    /// Whether the new cluster is a drill, which opens no outgoing connections.
    pub is_drill: bool,
}

impl Restore {
    /// Whether the period from `start` to `end` overlaps the one whose changes the restore lost,
    /// from `lost_since` to `time`.
    pub fn overlaps(&self, start: Time, end: Time) -> bool {
        self.lost_since < self.time && start < self.time && end > self.lost_since
    }

    /// The restore as the history shows it.
    pub fn record(self) -> HistoryRecord {
        HistoryRecord::Directory(DirectoryRecord {
            stamp: ChangeMetadata {
                time: self.time,
                actor: ChangeAuthor::Unauthenticated,
                client: ClientAddress::server(),
            },
            change: DirectoryWideChange::Restored(self),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_restored_point_and_the_time_after_the_restore_are_known() {
        let restore = Restore {
            revision: Revision(1),
            lost_since: Time(10),
            time: Time(20),
            is_drill: false,
        };
        for (start, end, overlaps) in [
            (0, 10, false),
            (11, 11, true),
            (0, 30, true),
            (19, 30, true),
            (20, 30, false),
        ] {
            assert_eq!(
                restore.overlaps(Time(start), Time(end)),
                overlaps,
                "{start} to {end}"
            );
        }
    }
}

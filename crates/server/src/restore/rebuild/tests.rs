use quorid_api::proto::backup_part::Part;
use quorid_node::AppliedEntries;
use quorid_storage::{LogPayload, RaftLogPosition};
use tempfile::TempDir;

use super::*;
use crate::backup::{
    BackupPublicKey,
    tests::{creation, filled, parts_of, time_of, written},
};

const CLUSTER: &str = "0199e0f2-own";
const BEGINNING: &str = "quorid-0199e0f2-s1-";

/// An archive of a cluster that creates an account at each revision. It has backups of revisions
/// 5 and 15, and a segment for each ten revisions up to 40.
struct Fixture {
    folder: TempDir,
    state: DirectoryStore,
    recipient: BackupPublicKey,
    keys: BackupDecryptionKeys,
    /// By revision, from 1.
    digests: Vec<String>,
}

impl Fixture {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        let (recipient, key) = BackupPublicKey::generate();
        let mut keys = BackupDecryptionKeys::default();
        keys.add_text(&key).unwrap();
        let mut fixture = Self {
            state: filled(&folder, 0),
            folder,
            recipient,
            keys,
            digests: Vec::new(),
        };
        fs::create_dir_all(fixture.path(&SegmentName::folder(BEGINNING))).unwrap();
        for revision in 1..=40 {
            apply_entries(&fixture.state, &[entry(revision, revision)]).unwrap();
            fixture
                .digests
                .push(fixture.state.read().unwrap().digest_text().unwrap());
            if [5, 15].contains(&revision) {
                fixture.write_backup(revision);
            }
        }
        for last in [10, 20, 30, 40] {
            fixture.write_segment(fixture.segment(last - 9, last, 0));
        }
        fixture
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn backup_path(&self, revision: u64) -> PathBuf {
        self.path(&Backup::new(time_of(revision), revision, BEGINNING).name)
    }

    fn segment_path(&self, first: u64, last: u64) -> PathBuf {
        let name = SegmentName::format(BEGINNING, first, last, time_of(last));
        self.path(&SegmentName::folder(BEGINNING)).join(name)
    }

    fn write_backup(&self, revision: u64) {
        let mut parts = parts_of(&self.state);
        if let Some(Part::Head(head)) = &mut parts[0].part {
            head.cluster_id = CLUSTER.to_owned();
            head.time_ms = time_of(revision).0;
        }
        let (file, _) = written(&parts, std::slice::from_ref(&self.recipient));
        fs::write(self.backup_path(revision), file).unwrap();
    }

    /// With an `offset`, the segment has other commands than the cluster had.
    fn segment(&self, first: u64, last: u64, offset: u64) -> Segment {
        let applied = AppliedEntries {
            entries: (first..=last)
                .map(|index| entry(index, index + offset))
                .collect(),
            is_complete: true,
            sum: self.state.sum_at(last),
            history: None,
            secrets: Vec::new(),
        };
        Segment::new(CLUSTER.to_owned(), applied, Some(time_of(last)))
    }

    fn write_segment(&self, segment: Segment) {
        let sealed = segment
            .seal(std::slice::from_ref(&self.recipient), None)
            .unwrap();
        fs::write(self.segment_path(segment.first, segment.last()), sealed).unwrap();
    }

    /// Returns the revision of the backup and the restored one, after comparing the digest.
    fn rebuild(&self, until: RebuildTarget) -> Result<(u64, u64), RebuildError> {
        let archive = Archive::directory(self.folder.path());
        let directory = self.path("restored");
        let rebuild = Rebuild {
            archive: &archive,
            lineage: &archive.lineages().unwrap()[0],
            keys: &self.keys,
            until,
            now: time_of(1000),
            progress: &|_| {},
        };
        let revisions = rebuild.run(&directory).map(|rebuilt| {
            let revision = rebuilt.summary.head.revision;
            assert_eq!(rebuilt.summary.digest, self.digests[revision as usize - 1]);
            (rebuilt.base.revision, revision)
        });
        assert!(
            !directory.exists(),
            "a rebuild that is not installed leaves nothing"
        );
        revisions
    }

    /// Expects the replay to stop after this revision, which can then be restored.
    fn assert_stops(&self, revision: u64, cause: &str) {
        for until in [
            RebuildTarget::Latest,
            RebuildTarget::Revision(40),
            RebuildTarget::Time(time_of(40)),
        ] {
            let error = self.rebuild(until).unwrap_err();
            let text = error.to_string();
            assert!(text.contains(cause), "{text}");
            assert!(
                text.contains(&format!("the last good point is revision {revision} ")),
                "{text}"
            );
        }
        assert_eq!(
            self.rebuild(RebuildTarget::Revision(revision)).unwrap().1,
            revision
        );
    }
}

fn entry(index: u64, account: u64) -> (RaftLogPosition, LogPayload) {
    (
        RaftLogPosition { term: 1, index },
        LogPayload::Command(creation(account).into()),
    )
}

#[test]
fn any_point_is_rebuilt_from_the_newest_backup_before_it() {
    let fixture = Fixture::new();
    for (until, expected) in [
        (RebuildTarget::Latest, (15, 40)),
        (RebuildTarget::Revision(5), (5, 5)),
        (RebuildTarget::Revision(14), (5, 14)),
        (RebuildTarget::Revision(15), (15, 15)),
        (RebuildTarget::Revision(30), (15, 30)),
        (RebuildTarget::Time(time_of(12)), (5, 12)),
        (RebuildTarget::Time(time_of(20).after(999)), (15, 20)),
        (RebuildTarget::Time(time_of(40)), (15, 40)),
    ] {
        assert_eq!(fixture.rebuild(until).unwrap(), expected, "{until}");
    }
}

#[test]
fn a_point_outside_the_archive_is_rejected_with_the_nearest_one() {
    let fixture = Fixture::new();
    for (until, nearest) in [
        (
            RebuildTarget::Revision(4),
            "oldest backup, which is at revision 5 ",
        ),
        (
            RebuildTarget::Time(time_of(4)),
            "oldest backup, which is at revision 5 ",
        ),
        (
            RebuildTarget::Revision(41),
            "last good point is revision 40 ",
        ),
        (
            RebuildTarget::Time(time_of(40).after(1)),
            "last good point is revision 40 ",
        ),
        (
            RebuildTarget::Time(time_of(99)),
            "last good point is revision 40 ",
        ),
    ] {
        let error = fixture.rebuild(until).unwrap_err().to_string();
        assert!(error.contains(nearest), "{until}: {error}");
    }
}

#[test]
fn a_missing_or_truncated_segment_is_never_skipped() {
    let fixture = Fixture::new();
    let path = fixture.segment_path(21, 30);
    let whole = fs::read(&path).unwrap();
    for length in [whole.len() - 1, whole.len() / 2, 0] {
        fs::write(&path, &whole[..length]).unwrap();
        fixture.assert_stops(20, "cannot be replayed");
    }
    fs::remove_file(path).unwrap();
    fixture.assert_stops(20, "no log for revision 21");
}

#[test]
fn reordered_segments_are_rejected() {
    let fixture = Fixture::new();
    let paths = [fixture.segment_path(21, 30), fixture.segment_path(31, 40)];
    let contents = paths.each_ref().map(|path| fs::read(path).unwrap());
    fs::write(&paths[0], &contents[1]).unwrap();
    fs::write(&paths[1], &contents[0]).unwrap();
    fixture.assert_stops(20, "does not match its name");
}

#[test]
fn a_segment_of_another_cluster_history_or_key_is_rejected() {
    let fixture = Fixture::new();
    let mut foreign = fixture.segment(21, 30, 0);
    foreign.cluster_id = "0199e0f2-other".to_owned();
    fixture.write_segment(foreign);
    fixture.assert_stops(20, "belongs to another cluster");

    let sealed = fixture
        .segment(21, 30, 0)
        .seal(&[BackupPublicKey::generate().0], None);
    fs::write(fixture.segment_path(21, 30), sealed.unwrap()).unwrap();
    fixture.assert_stops(20, "none of the provided keys");
    let hints = fixture.rebuild(RebuildTarget::Latest).unwrap_err().hints();
    assert!(hints[0].contains("--identity"), "{hints:?}");

    fixture.write_segment(fixture.segment(21, 30, 100));
    let error = fixture
        .rebuild(RebuildTarget::Latest)
        .unwrap_err()
        .to_string();
    assert!(
        error.contains(
            "differs from the state that the cluster had; the last good point is revision 20 "
        ),
        "{error}"
    );
}

#[test]
fn an_earlier_backup_or_overlapping_segments_replace_damaged_ones() {
    let fixture = Fixture::new();
    fs::write(fixture.backup_path(15), "damaged").unwrap();
    fs::write(fixture.segment_path(21, 30), "damaged").unwrap();
    fixture.write_segment(fixture.segment(18, 25, 0));
    fixture.write_segment(fixture.segment(26, 33, 0));
    assert_eq!(fixture.rebuild(RebuildTarget::Latest).unwrap(), (5, 40));
}

#[test]
fn an_earlier_backup_without_its_log_does_not_replace_a_damaged_one() {
    let fixture = Fixture::new();
    fs::remove_dir_all(fixture.path("log")).unwrap();
    assert_eq!(fixture.rebuild(RebuildTarget::Latest).unwrap(), (15, 15));
    fs::write(fixture.backup_path(15), "damaged").unwrap();
    let error = fixture.rebuild(RebuildTarget::Latest).unwrap_err();
    assert_eq!(
        error.hints(),
        ["--until 5, which accepts the loss of later changes"]
    );
}

#[test]
fn a_wrong_key_restores_nothing() {
    let mut fixture = Fixture::new();
    fixture.keys = BackupDecryptionKeys::default();
    fixture
        .keys
        .add_text(&BackupPublicKey::generate().1)
        .unwrap();
    let error = fixture.rebuild(RebuildTarget::Latest).unwrap_err();
    assert!(
        matches!(error, RebuildError::Backup(_, BackupFileError::OtherKeys)),
        "{error}"
    );
}

#[test]
fn a_segment_that_a_wrong_clock_has_dated_hides_no_later_gap() {
    let fixture = Fixture::new();
    let mut segment = fixture.segment(11, 20, 0);
    segment.time_ms = time_of(9_999).0;
    fixture.write_segment(fixture.segment(31, 35, 0));
    fs::remove_file(fixture.segment_path(21, 30)).unwrap();
    fs::remove_file(fixture.segment_path(11, 20)).unwrap();
    fixture.write_segment(segment);
    fixture.assert_stops(20, "no log for revision 21");
}

#[test]
fn a_file_that_cannot_be_read_now_is_no_reason_to_give_up_changes() {
    for is_backup in [false, true] {
        let fixture = Fixture::new();
        let archive = Archive::directory(fixture.folder.path());
        let lineage = archive.lineages().unwrap().remove(0);
        let path = if is_backup {
            fixture.backup_path(15)
        } else {
            fixture.segment_path(31, 40)
        };
        fs::remove_file(&path).unwrap();
        fs::create_dir(&path).unwrap();
        // The earlier target needs the file too, for the revocations that it may have.
        for until in [RebuildTarget::Latest, RebuildTarget::Revision(12)] {
            let rebuild = Rebuild {
                archive: &archive,
                lineage: &lineage,
                keys: &fixture.keys,
                until,
                now: time_of(1000),
                progress: &|_| {},
            };
            let error = rebuild.run(&fixture.path("restored")).err().unwrap();
            assert!(matches!(error, RebuildError::Unavailable(..)), "{error}");
            assert!(!error.hints().concat().contains("--until"));
        }
    }
}

#[test]
fn a_backup_from_a_clock_that_was_behind_is_no_base_for_an_earlier_time() {
    let fixture = Fixture::new();
    fixture.write_backup(40);
    let ancient = Backup::new(Time(1000), 40, BEGINNING).name;
    fs::rename(fixture.backup_path(40), fixture.path(&ancient)).unwrap();
    assert_eq!(
        fixture.rebuild(RebuildTarget::Time(time_of(25))).unwrap(),
        (15, 25)
    );
    assert_eq!(fixture.rebuild(RebuildTarget::Latest).unwrap(), (40, 40));
}

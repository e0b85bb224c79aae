//! Tests of commands that need a higher feature level than the directory has.

use prost::Message as _;
use quorid_directory::{CommandOutcome, FeatureLevel, Rejection, RequestFingerprint};

use super::*;
use crate::{first_level, level_of_membership, proto};

const NEWER: FeatureLevel = FeatureLevel(FeatureLevel::SUPPORTED.0 + 1);

fn at(index: u64) -> RaftLogPosition {
    RaftLogPosition { term: 1, index }
}

fn membership(levels: &[u32]) -> Vec<u8> {
    let members = levels.iter().map(|level| proto::Member {
        level: *level,
        ..proto::Member::default()
    });
    proto::Membership {
        members: members.collect(),
        ..proto::Membership::default()
    }
    .encode_to_vec()
}

#[test]
fn a_directory_begins_at_the_level_that_all_its_first_members_support() {
    for (levels, expected) in [
        (&[2, 2, 2][..], 2),
        (&[2, 1, 2], 1),
        (&[3, 2], 2),
        // A server whose version has no feature levels yet reports level 0.
        (&[2, 0], 1),
        (&[], 1),
    ] {
        let level = level_of_membership(&membership(levels)).expect("read");
        assert_eq!(level, FeatureLevel(expected), "{levels:?}");
        assert_eq!(level, first_level(levels.iter().copied().map(FeatureLevel)));
    }
}

#[test]
fn the_first_membership_sets_the_level_and_no_later_one_does() {
    let folder = TempDir::new().expect("a folder");
    let store = store(&folder);
    for (index, level) in [(0, FeatureLevel::BASE), (1, FeatureLevel::SUPPORTED)] {
        store
            .write(|state| state.membership(at(index), b"", 1, level))
            .expect("written");
        assert_eq!(store.level().expect("read"), FeatureLevel::BASE);
    }
}

#[test]
fn a_command_above_the_feature_level_is_refused_and_changes_nothing() {
    let folder = TempDir::new().expect("a folder");
    let store = store(&folder);
    store
        .write(|state| {
            state.membership(at(0), b"", 1, FeatureLevel::SUPPORTED)?;
            state.command(at(1), &encode_command(&command(1, create(1, 1, true))))
        })
        .expect("written");
    let before = store.read().expect("a view");
    // A command that has the directory's current time, and an operation that this version does not
    // know.
    let mut newer = proto::Command {
        time_ms: NOW_MS + 1,
        level: NEWER.0,
        ..proto::Command::default()
    }
    .encode_to_vec();
    newer.extend([0xfa, 0x3e, 2, 8, 1]); // Protobuf field 1007, with a value of two bytes.
    let outcome = store.write(|state| state.command(at(2), &newer));
    let (needed, current) = (NEWER, FeatureLevel::SUPPORTED);
    assert_eq!(
        outcome.expect("no fault").outcome,
        CommandOutcome {
            fingerprint: RequestFingerprint::from_bytes([0; 16]),
            revision: Revision(2),
            result: Err(Rejection::FeatureLevel { needed, current }),
        }
    );
    let after = store.read().expect("a view");
    let digest = |view: &ReadView| view.digest().expect("a digest");
    assert_eq!(digest(&after), digest(&before));
    assert_eq!(after.revision().expect("read"), Revision(2));
}

//! Compares facts with a file of `compatibility/surface/`, and records new ones.

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
};

/// Facts about one part of the interface.
pub type PublicApiSnapshotLines = BTreeSet<String>;

/// Name of an environment variable. If it is set, the tests add new parts of the public interface
/// to the snapshots.
const RECORD: &str = "UPDATE_SURFACE";

/// Compares the present public interface with a snapshot. `advice` says what breaks if a line is
/// missing, and how to avoid that.
#[track_caller]
pub fn assert_kept(file: &str, present: &PublicApiSnapshotLines, advice: &str) {
    let path = path(file);
    let is_recording = env::var_os(RECORD).is_some();
    let recorded = match fs::read_to_string(&path) {
        Ok(text) => text.lines().map(str::to_owned).collect(),
        Err(_) if is_recording => PublicApiSnapshotLines::new(),
        Err(error) => panic!("{}: {error}", path.display()),
    };
    let PublicApiSnapshotDiff { vanished, added } = compare(&recorded, present);
    if is_recording && !added.is_empty() {
        let all: PublicApiSnapshotLines = recorded.union(present).cloned().collect();
        fs::write(&path, lines(&all, "")).expect("the snapshot can be written");
    }
    assert!(
        vanished.is_empty(),
        "\ncompatibility/surface/{file}: released versions have these, and this one does not:\n\n{}\n{advice}\n",
        lines(&vanished, "    "),
    );
    assert!(
        is_recording || added.is_empty(),
        "\ncompatibility/surface/{file}: these are new and not recorded, so that no later check would protect them:\n\n\
         {}\nRecord them, and commit the file:\n\n    {RECORD}=1 cargo test --workspace --lib --test commands surface\n",
        lines(&added, "    "),
    );
}

/// The lines of a snapshot.
pub fn recorded(file: &str) -> PublicApiSnapshotLines {
    let text = fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"));
    text.lines().map(str::to_owned).collect()
}

fn path(file: &str) -> PathBuf {
    let snapshots = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../../compatibility/surface");
    snapshots.join(file)
}

#[derive(Debug, PartialEq, Eq)]
struct PublicApiSnapshotDiff {
    vanished: PublicApiSnapshotLines,
    added: PublicApiSnapshotLines,
}

/// Compares the recorded snapshot of the public interface with the current interface. A protobuf
/// field may be missing if the current interface has the line `<message> <number> reserved` for it.
fn compare(
    recorded: &PublicApiSnapshotLines,
    present: &PublicApiSnapshotLines,
) -> PublicApiSnapshotDiff {
    let is_reserved = |fact: &String| {
        let mut words = fact.splitn(3, ' ');
        let number = words.next().zip(words.next());
        number.is_some_and(|(message, number)| {
            present.contains(&format!("{message} {number} reserved"))
        })
    };
    let vanished = recorded.difference(present);
    PublicApiSnapshotDiff {
        vanished: vanished
            .filter(|fact| !is_reserved(fact))
            .cloned()
            .collect(),
        added: present.difference(recorded).cloned().collect(),
    }
}

fn lines(facts: &PublicApiSnapshotLines, indent: &str) -> String {
    facts
        .iter()
        .map(|fact| format!("{indent}{fact}\n"))
        .collect()
}

#[test]
fn vanished_changed_and_new_facts_are_told_apart() {
    let facts = |lines: &[&str]| {
        lines
            .iter()
            .map(|&line| line.to_owned())
            .collect::<PublicApiSnapshotLines>()
    };
    let recorded = facts(&["M 1 a string", "M 2 b string", "M 3 c string"]);
    let present = facts(&[
        "M 1 a bytes",
        "M 2 reserved",
        "M 3 c string",
        "M 4 d string",
    ]);
    let expected = PublicApiSnapshotDiff {
        vanished: facts(&["M 1 a string"]),
        added: facts(&["M 1 a bytes", "M 2 reserved", "M 4 d string"]),
    };
    assert_eq!(compare(&recorded, &present), expected);
}

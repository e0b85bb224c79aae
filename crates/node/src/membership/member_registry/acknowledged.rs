//! Compares the data that a server reports to have on disk with the data that it acknowledged
//! earlier.

use quorid_directory::{PlantedBug, is_planted};
use quorid_storage::{ExpectedProgress, StartMarks};

use crate::peer::wire::proto;

/// A *mark* is the random number that a server draws at each start. This value stands for none.
const UNKNOWN_MARK: u64 = 0;

/// Describes the acknowledged data that is missing on a server's disk; `None` if nothing is
/// missing. `known` is the progress that the server has acknowledged, `reported` is the progress
/// that it reports now, and `last_index` is the end of its log.
pub(super) fn missing_data(
    known: &ExpectedProgress,
    reported: &ExpectedProgress,
    last_index: u64,
) -> Option<String> {
    if is_planted(PlantedBug::OldCopyAdmitted) || supersedes(reported, known) {
        return None;
    }
    if reported.starts < known.starts {
        Some(format!(
            "the cluster has seen it start {} times, but it reports {} starts",
            known.starts, reported.starts
        ))
    } else if has_other_start(reported, known) {
        Some(format!(
            "start number {} was made by another process using its data directory",
            known.starts
        ))
    } else if reported.term < known.term {
        Some(format!(
            "it voted in term {}, but has no record of any vote after term {}",
            known.term, reported.term
        ))
    } else if last_index < known.index {
        Some(format!(
            "it acknowledged log entry {}, but its log now ends at entry {last_index}",
            known.index
        ))
    } else {
        None
    }
}

/// Whether `reported` has a log entry from a later term than the last one recorded in `earlier`.
/// The server then has everything that the entry's leader has from those terms (Raft, section 5.3),
/// so it does not matter any more what it lost.
///
/// Despite its name, `committed_term` is the term of a stored entry. `term` is that of a vote.
pub(super) fn supersedes(reported: &ExpectedProgress, earlier: &ExpectedProgress) -> bool {
    reported.committed_term > earlier.term
}

/// Whether a report has a lower term than is known, or a lower index and no entry of a later term.
pub(super) fn is_behind(reported: &ExpectedProgress, known: &ExpectedProgress) -> bool {
    reported.term < known.term || (reported.index < known.index && !supersedes(reported, known))
}

/// Whether `reported` and `known` have different random marks for the same start number, which
/// means that two processes ran from copies of one data directory.
pub(super) fn has_other_start(reported: &ExpectedProgress, known: &ExpectedProgress) -> bool {
    // Both sequences begin with the latest start.
    let start_numbers = (0..=reported.starts).rev();
    let marks = [reported.mark].into_iter().chain(reported.earlier_marks);
    let conflicts = |(start, mark): (u64, u64)| {
        start == known.starts && mark != UNKNOWN_MARK && mark != known.mark
    };
    known.mark != UNKNOWN_MARK && start_numbers.zip(marks).any(conflicts)
}

pub(super) fn acknowledged_message(progress: &ExpectedProgress) -> proto::Acknowledged {
    proto::Acknowledged {
        starts: progress.starts,
        mark: progress.mark,
        earlier_marks: progress
            .earlier_marks
            .into_iter()
            .take_while(|mark| *mark != UNKNOWN_MARK)
            .collect(),
        committed_term: progress.committed_term,
        term: progress.term,
        index: progress.index,
    }
}

pub(super) fn acknowledged_from(message: Option<&proto::Acknowledged>) -> ExpectedProgress {
    let Some(message) = message else {
        return ExpectedProgress::default();
    };
    let mark = |at: usize| {
        message
            .earlier_marks
            .get(at)
            .copied()
            .unwrap_or(UNKNOWN_MARK)
    };
    let earlier_marks: StartMarks = std::array::from_fn(mark);
    ExpectedProgress {
        starts: message.starts,
        mark: message.mark,
        earlier_marks,
        committed_term: message.committed_term,
        term: message.term,
        index: message.index,
    }
}

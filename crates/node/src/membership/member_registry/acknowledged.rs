//! Compares the data that a server reports to have on disk with the data that it acknowledged
//! earlier.

use quorid_directory::{PlantedBug, is_planted};
use quorid_storage::{ExpectedProgress, StartMarks};

use crate::peer::wire::proto;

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
    let other_start = has_other_start(reported, known);
    if reported.starts < known.starts {
        Some(format!(
            "the cluster has seen it start {} times, but it reports {} starts",
            known.starts, reported.starts
        ))
    } else if other_start {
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
    // Pairs the number of each start with its mark, the latest start first. 0 is an unknown mark.
    let mut marks = (0..=reported.starts)
        .rev()
        .zip([reported.mark].into_iter().chain(reported.earlier_marks));
    known.mark != 0
        && marks.any(|(start, mark)| start == known.starts && mark != 0 && mark != known.mark)
}

pub(super) fn acknowledged_message(progress: &ExpectedProgress) -> proto::Acknowledged {
    proto::Acknowledged {
        starts: progress.starts,
        mark: progress.mark,
        earlier_marks: progress
            .earlier_marks
            .into_iter()
            .take_while(|mark| *mark != 0)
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
    let mark = |at: usize| message.earlier_marks.get(at).copied().unwrap_or(0);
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

//! List of the lines of an import file that were rejected.

use quorid_formats::without_hashes;

use super::page::SHOWN_MAX;
use crate::html::problem;

/// Line of an import file that was rejected.
pub(super) struct RejectedImportLine {
    pub(super) line: u64,
    pub(super) name: String,
    pub(super) why: String,
}

impl RejectedImportLine {
    /// Redacts password hashes in the name and the message: if columns are shifted, any value may
    /// be a hash.
    pub(super) fn new(line: u64, name: &str, message: &str) -> Self {
        Self {
            line,
            name: without_hashes(name),
            why: problem::sentence(&without_hashes(message)),
        }
    }
}

/// Lines of an import file that were rejected. Only the first ones are stored, because the error
/// messages for a whole file could need more memory than the file.
#[derive(Default)]
pub(super) struct RejectedImportLines {
    count: usize,
    first: Vec<RejectedImportLine>,
}

impl RejectedImportLines {
    /// Counts a line, and keeps it if it is among the `SHOWN_MAX` lowest line numbers. Lines may
    /// arrive in any order.
    pub(super) fn push(&mut self, rejected: RejectedImportLine) {
        self.count += 1;
        let index = self
            .first
            .partition_point(|rejection| rejection.line <= rejected.line);
        if index < SHOWN_MAX {
            self.first.truncate(SHOWN_MAX - 1);
            self.first.insert(index, rejected);
        }
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// First rejected lines of an import file, in the order of the file.
    pub(super) fn first(&self) -> &[RejectedImportLine] {
        &self.first
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_rejected_lines_are_stored_but_all_are_counted() {
        let mut rejections = RejectedImportLines::default();
        for line in (1..=500).rev().chain(501..=1000) {
            rejections.push(RejectedImportLine {
                line,
                name: String::new(),
                why: String::new(),
            });
        }
        assert_eq!(rejections.count(), 1000);
        let lines: Vec<_> = rejections
            .first()
            .iter()
            .map(|rejection| rejection.line)
            .collect();
        assert_eq!(lines, (1..=SHOWN_MAX as u64).collect::<Vec<_>>());
    }
}

//! Results of the tour of `quorid demo` as JSON, for diagrams and comparisons: `quorid demo --tour
//! --record`.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
    time::{Duration, SystemTime},
};

use serde::Serialize;
use serde_json::{Map, Value};

use super::narrator::TimelineEvent;
use crate::error::{IoErrorContextExt as _, LabError, LabResult};

/// Results of the tour of `quorid demo`, which may be incomplete after an error.
#[derive(Debug, Serialize)]
pub(super) struct TourResults {
    version: &'static str,
    /// Build profile of the program: `dev` or `release`.
    build: &'static str,
    /// Date on which the tour of `quorid demo` ran, in UTC.
    date: String,
    cores: usize,
    /// Where the servers of the tour run: `process` (on the local machine), `host` or `container`.
    what: String,
    /// Names of the servers in the cluster of the tour.
    servers: Vec<String>,
    /// Duration of the tour of `quorid demo` in seconds.
    seconds: f64,
    /// Whether the tour of `quorid demo` was complete and all its checks held. False if there were
    /// no checks.
    held: bool,
    chapters: Vec<ChapterResults>,
}

/// Results of one chapter in the tour of `quorid demo`.
#[derive(Debug, Default, Serialize)]
pub(super) struct ChapterResults {
    /// Identifier of the chapter in the tour of `quorid demo`, such as `leader_killed`. It stays
    /// the same if the title changes.
    pub(super) name: &'static str,
    pub(super) title: String,
    /// Time lines of events that the chapter of the tour shows. Each is in the order of time and
    /// has its own beginning.
    pub(super) timelines: Vec<Vec<TimelineEvent>>,
    /// Times at which clients received the acknowledgements of their account creations, in ms since
    /// the beginning of the chapter's first time line, in order.
    pub(super) acknowledged_ms: Vec<f64>,
    /// Figures that the chapter of the tour shows, by name. A name ends with the unit.
    figures: Map<String, Value>,
    pub(super) checks: Vec<CheckResult>,
}

/// Result of a check in the tour of `quorid demo`: the claim, whether it held, and a figure as
/// evidence.
#[derive(Debug, Serialize)]
pub(super) struct CheckResult {
    pub(super) claim: String,
    pub(super) held: bool,
    pub(super) figure: String,
}

impl ChapterResults {
    pub(super) fn new(name: &'static str, title: &str) -> Self {
        Self {
            name,
            title: title.to_owned(),
            ..Self::default()
        }
    }

    pub(super) fn figures(&mut self, figures: Value) {
        if let Value::Object(more) = figures {
            self.figures.extend(more);
        }
    }
}

impl TourResults {
    pub(super) fn new(
        what: &str,
        servers: Vec<String>,
        chapters: Vec<ChapterResults>,
        took: Duration,
        complete: bool,
    ) -> Self {
        let checks: Vec<_> = chapters
            .iter()
            .flat_map(|chapter| &chapter.checks)
            .collect();
        let held = complete && !checks.is_empty() && checks.iter().all(|check| check.held);
        Self {
            version: env!("CARGO_PKG_VERSION"),
            build: build(),
            date: today(),
            cores: cores(),
            what: what.to_owned(),
            servers,
            seconds: took.as_secs_f64(),
            held,
            chapters,
        }
    }

    pub(super) fn save(&self, file: &Path) -> LabResult {
        let text = serde_json::to_string_pretty(self);
        let text =
            text.map_err(|error| LabError::fault(format!("no JSON of the record: {error}")))?;
        write(file, &text)
    }
}

/// Writes text to a file, or to standard output if the path is `-`.
pub(super) fn write(file: &Path, text: &str) -> LabResult {
    if file == Path::new("-") {
        return writeln!(io::stdout().lock(), "{text}").map_err(LabError::Output);
    }
    let text = format!("{text}\n");
    fs::write(file, text).or_fail(format_args!("cannot write {}", file.display()))
}

/// Build profile of this program: `dev` or `release`.
pub(super) fn build() -> &'static str {
    if cfg!(debug_assertions) {
        "dev"
    } else {
        "release"
    }
}

/// Current date in UTC, such as `2026-11-22`.
pub(super) fn today() -> String {
    prost_types::Timestamp::from(SystemTime::now()).to_string()[..10].to_owned()
}

/// Number of processors that this process can use; 0 if unknown.
pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(0, usize::from)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_incomplete_tour_or_one_with_a_failed_check_does_not_hold() {
        let cases = [
            (true, true, true),
            (false, true, false),
            (true, false, false),
        ];
        for (held, complete, expected) in cases {
            let mut chapter = ChapterResults::new("one", "One");
            chapter.figures(json!({"pause_ms": 7}));
            chapter.figures(json!({"term": 2}));
            for held in [true, held] {
                chapter.checks.push(CheckResult {
                    claim: "a".to_owned(),
                    held,
                    figure: "1".to_owned(),
                });
            }
            let record =
                TourResults::new("host", Vec::new(), vec![chapter], Duration::ZERO, complete);
            let record = serde_json::to_value(&record).expect("written");
            assert_eq!(record["held"], expected);
            let figures = &record["chapters"][0]["figures"];
            assert_eq!(*figures, json!({"pause_ms": 7, "term": 2}));
        }
    }

    #[test]
    fn a_tour_without_checks_does_not_hold() {
        let record = TourResults::new("host", Vec::new(), Vec::new(), Duration::ZERO, true);
        assert!(!record.held);
    }
}

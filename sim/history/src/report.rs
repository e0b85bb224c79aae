//! Counters and violations of one test run, and their sums over many runs.

use std::{collections::BTreeMap, fmt, fs, io, path::Path};

use crate::operation::{RecordedClientOperation, TestClientResponse};

/// Names of two counters in the report: the number of all client operations, and of those that
/// changed something.
const OPERATIONS: &str = "operations";
const CHANGING: &str = "operations that changed something";
/// Minimum share of client operations that change something, in percent. With fewer changes, the
/// checks of a test run prove little.
const CHANGING_MIN: u64 = 15;

/// Counters and violations of one test run, or the sums of many runs.
#[derive(Debug, Clone, Default)]
pub struct TestRunReport {
    /// Hash of the event trace, to compare two simulations with the same seed. Empty for sums of
    /// several runs and for tests of real servers.
    pub hash: String,
    /// Descriptions of the defects that the checks found.
    pub violations: Vec<String>,
    /// Counters of the test run, by name.
    pub figures: BTreeMap<String, u64>,
    /// For each change of leader, the time in ms during which no write was acknowledged.
    pub gaps: Vec<u64>,
}

impl TestRunReport {
    /// Adds a number to a counter of the report.
    pub fn add(&mut self, figure: &str, more: u64) {
        *self.figures.entry(figure.to_owned()).or_default() += more;
    }

    /// Returns the value of a counter in the report, or 0 if there is no such counter.
    pub fn figure(&self, figure: &str) -> u64 {
        self.figures.get(figure).copied().unwrap_or(0)
    }

    /// Counts client operations by type and result. For each election time in `new_leaders_ms`,
    /// also records the length of the gap in acknowledged writes around the election. Times are in
    /// ms on the clock of the operations.
    pub fn count(&mut self, operations: &[RecordedClientOperation], new_leaders_ms: &[u64]) {
        let mut acknowledged = Vec::new();
        for operation in operations {
            let (asked, answer) = (operation.request.kind(), operation.answer.kind());
            let by = operation.login.map_or("", |_| " with a login");
            self.add(OPERATIONS, 1);
            self.add(&format!("operation{by}: {asked}: {answer}"), 1);
            let look_up = operation.request.request().is_none();
            if let (
                false,
                TestClientResponse::Account { .. } | TestClientResponse::Deleted { .. },
            ) = (look_up, &operation.answer)
            {
                acknowledged.push(operation.returned_ms);
            }
        }
        acknowledged.sort_unstable();
        let mut pauses: Vec<(u64, u64)> = new_leaders_ms
            .iter()
            .filter_map(|leader_ms| {
                let after = acknowledged.partition_point(|ms| ms < leader_ms);
                let last = acknowledged[..after].last()?;
                Some((*last, *acknowledged.get(after)?))
            })
            .collect();
        pauses.sort_unstable();
        pauses.dedup();
        self.gaps
            .extend(pauses.into_iter().map(|(from, to)| to - from));
    }

    /// Adds to the number of client operations that changed something.
    pub fn count_changing(&mut self, operations: u64) {
        self.add(CHANGING, operations);
    }

    /// Adds a violation to the report if too few client operations changed something. Call this
    /// only for the sum of many runs: in a single run whose servers were mostly down, the few
    /// operations can all be reads. With other violations, the check is skipped, because the count
    /// is then incomplete.
    pub fn require_changes(&mut self) {
        let (changing, all) = (self.figure(CHANGING), self.figure(OPERATIONS));
        if self.violations.is_empty() && changing * 100 < all * CHANGING_MIN {
            let why = format!(
                "only {changing} of {all} operations changed anything, but at least {CHANGING_MIN} % must"
            );
            self.violations.push(why);
        }
    }

    /// Adds the counters of another report, and its gaps in acknowledged writes at leader changes.
    /// Violations are not copied.
    pub fn merge(&mut self, other: &Self) {
        for (figure, more) in &other.figures {
            self.add(figure, *more);
        }
        self.gaps.extend(&other.gaps);
    }

    /// Parses the text form of a report, which [`Display`](fmt::Display) writes.
    pub fn parse(text: &str) -> Self {
        let mut report = Self::default();
        for line in text.lines() {
            if let Some(hash) = line.strip_prefix("trace ") {
                hash.clone_into(&mut report.hash);
            } else if let Some(violation) = line.strip_prefix("VIOLATION ") {
                report.violations.push(violation.to_owned());
            } else if let Some(gaps) = line.strip_prefix("gaps ") {
                let gaps = gaps.split_whitespace();
                report
                    .gaps
                    .extend(gaps.filter_map(|gap| gap.parse::<u64>().ok()));
            } else if let Some((value, figure)) = line.trim_start().split_once("  ")
                && let Ok(value) = value.parse()
            {
                report.add(figure, value);
            }
        }
        report
    }

    /// Writes the report as a Markdown table to a file. Does nothing if `file` is `None`.
    pub fn save(&self, file: Option<&Path>) -> io::Result<()> {
        let Some(file) = file else { return Ok(()) };
        fs::write(file, self.table()).map_err(|error| {
            let what = format!("cannot write the report {}: {error}", file.display());
            io::Error::new(error.kind(), what)
        })
    }

    /// Formats the report as a Markdown table. The gaps in acknowledged writes at leader changes
    /// are shown as percentiles.
    pub fn table(&self) -> String {
        let mut rows: Vec<(&str, String)> = self
            .figures
            .iter()
            .map(|(figure, value)| (figure.as_str(), value.to_string()))
            .collect();
        for (name, per_mille) in [
            ("gap in acknowledged changes at a failover, p50, ms", 500),
            ("gap in acknowledged changes at a failover, p99, ms", 990),
            ("gap in acknowledged changes at a failover, worst, ms", 1000),
        ] {
            if let Some(gap) = percentile(&self.gaps, per_mille) {
                rows.push((name, gap.to_string()));
            }
        }
        rows.push(("violations", self.violations.len().to_string()));
        let mut table = "| figure | value |\n| --- | ---: |\n".to_owned();
        for (figure, value) in rows {
            table.push_str(&format!("| {figure} | {value} |\n"));
        }
        table
    }
}

/// Shortens the description of a violation to one line of at most 600 characters, because it may
/// contain a long history.
pub fn shortened(violation: &str) -> String {
    let line = violation.split_whitespace().collect::<Vec<_>>().join(" ");
    line.chars().take(600).collect()
}

/// Returns the percentile of the values for `per_mille` thousandths: 990 gives the 99th. `None` if
/// there are no values.
fn percentile(values: &[u64], per_mille: usize) -> Option<u64> {
    let mut sorted = values.to_vec();
    sorted.sort_unstable();
    let rank = (sorted.len() * per_mille).div_ceil(1000);
    sorted.get(rank.checked_sub(1)?).copied()
}

impl fmt::Display for TestRunReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (figure, value) in &self.figures {
            writeln!(f, "{value:>10}  {figure}")?;
        }
        if !self.gaps.is_empty() {
            write!(f, "gaps")?;
            for gap in &self.gaps {
                write!(f, " {gap}")?;
            }
            writeln!(f)?;
        }
        if !self.hash.is_empty() {
            writeln!(f, "trace {}", self.hash)?;
        }
        for violation in &self.violations {
            writeln!(f, "VIOLATION {}", violation.replace('\n', " "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_that_change_too_little_are_a_violation() {
        for (changing, fine) in [(149, false), (150, true)] {
            let mut report = TestRunReport::default();
            report.add(OPERATIONS, 1_000);
            report.count_changing(changing);
            report.require_changes();
            assert_eq!(report.violations.is_empty(), fine, "{changing}");
        }
    }
}

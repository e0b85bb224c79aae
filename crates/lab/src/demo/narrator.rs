//! Output of the tour of `quorid demo`: chapters, paragraphs, facts, time lines, and checks with
//! their figures.

use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};

use super::record::{ChapterResults, CheckResult};
use crate::{
    error::{LabError, LabResult},
    terminal::{BAD, GOOD, Printer, STRONG, escape},
};

/// Maximum width of the demo's output in columns. It fits every terminal, and is enough for a table
/// of three servers.
const WIDTH: usize = 80;
const INDENT: &str = "   ";
/// Additional indentation of the continuation lines of a wrapped text.
const HANGING: &str = "     ";

/// An event on a time line in the tour of `quorid demo`.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct TimelineEvent {
    /// Time of the event, in ms since the beginning of the time line.
    pub(super) ms: i64,
    /// Source of the event: the name of a server, `client` or `tour`.
    pub(super) who: String,
    /// Type of the event: the `event` field of a server's log, such as `elected`, or `kill`,
    /// `heard` and so on.
    pub(super) event: String,
    /// Description of the event for the reader.
    pub(super) what: String,
    /// Raft term in which the event happened, if it has one.
    pub(super) term: Option<u64>,
    /// Name of the server that informed a client about the event, if any.
    pub(super) told_by: Option<String>,
}

/// Prints the tour of `quorid demo` and collects its results. With JSON output, it prints only the
/// summary.
pub(super) struct Narrator {
    out: Printer,
    chapters: Vec<ChapterResults>,
    /// Whether the last printed line was empty. Two empty lines in a row are not printed.
    last_line_was_empty: bool,
}

impl Narrator {
    pub(super) fn new(out: Printer) -> Self {
        Self {
            out,
            chapters: Vec::new(),
            last_line_was_empty: false,
        }
    }

    pub(super) fn title(&mut self, title: &str) -> LabResult {
        self.line(&format!("{STRONG}{title}{STRONG:#}"))
    }

    /// Begins a chapter in the tour of `quorid demo`. `name` identifies the chapter in the JSON
    /// results, even if the title changes.
    pub(super) fn chapter(&mut self, name: &'static str, title: &str) -> LabResult {
        self.chapters.push(ChapterResults::new(name, title));
        let number = self.chapters.len();
        self.line("")?;
        self.line(&format!("{STRONG}{number}  {title}{STRONG:#}"))?;
        self.line("")
    }

    /// Prints a paragraph of text, wrapped to the line length.
    pub(super) fn say(&mut self, text: &str) -> LabResult {
        self.line("")?;
        for line in wrap(text, WIDTH - INDENT.len()) {
            self.line(&format!("{INDENT}{line}"))?;
        }
        Ok(())
    }

    /// Prints names and values in two aligned columns.
    pub(super) fn facts(&mut self, facts: &[(&str, String)]) -> LabResult {
        let width = facts.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
        self.line("")?;
        for (name, value) in facts {
            self.lines(&hanging_indent(&format!("{INDENT}{name:<width$}  "), value))?;
        }
        self.line("")
    }

    /// Prints the events of a time line, sorted by time.
    pub(super) fn timeline(&mut self, mut events: Vec<TimelineEvent>) -> LabResult {
        events.sort_by_key(|event| event.ms);
        let width = events.iter().map(|event| event.who.len()).max();
        let width = width.unwrap_or(0);
        self.line("")?;
        for TimelineEvent { ms, who, what, .. } in &events {
            let prefix = format!("{INDENT}{:>8}  {who:<width$}  ", format!("{ms:+} ms"));
            self.lines(&hanging_indent(&prefix, what))?;
        }
        self.current_chapter().timelines.push(events);
        self.line("")
    }

    /// Prints a command line and its output.
    pub(super) fn command(&mut self, line: &str, output: &str) -> LabResult {
        self.line("")?;
        for line in wrap_if_too_long(&format!("$ {line}")) {
            self.line(&format!("{STRONG}{line}{STRONG:#}"))?;
        }
        for line in output.lines() {
            self.lines(&wrap_if_too_long(line))?;
        }
        self.line("")
    }

    /// Prints whether a check of the demo tour has passed, with a measured figure as evidence, and
    /// records the result.
    pub(super) fn check(
        &mut self,
        held: bool,
        claim: impl Into<String>,
        figure: impl Into<String>,
    ) -> LabResult {
        let check = CheckResult {
            claim: claim.into(),
            held,
            figure: figure.into(),
        };
        let claim = format!("{}:", check.claim);
        self.lines(&verdict(held, &claim, 1, &check.figure))?;
        self.current_chapter().checks.push(check);
        Ok(())
    }

    /// Adds figures of the current chapter to the JSON results of the tour. `figures` is a JSON
    /// object.
    pub(super) fn figures(&mut self, figures: Value) {
        self.current_chapter().figures(figures);
    }

    /// Records the times at which account creations were acknowledged, in ms since the beginning of
    /// the first time line in this chapter.
    pub(super) fn acknowledged(&mut self, ms: impl Iterator<Item = f64>) {
        self.current_chapter().acknowledged_ms.extend(ms);
    }

    /// Removes and returns the results that the demo tour's chapters have recorded so far.
    pub(super) fn take_chapters(&mut self) -> Vec<ChapterResults> {
        std::mem::take(&mut self.chapters)
    }

    /// Prints the results of all checks again. Fails if a check failed, or if there was none.
    pub(super) fn finish(&mut self, took: Duration) -> LabResult {
        let checks = || self.chapters.iter().flat_map(|chapter| &chapter.checks);
        let count = checks().count();
        let failed = checks().filter(|check| !check.held);
        let claims: Vec<_> = failed.map(|check| check.claim.clone()).collect();
        let all_held = checks().all(|check| check.held) && count > 0;
        if self.out.json {
            self.out.write_json(&json!({
                "held": all_held,
                "seconds": took.as_secs_f64(),
                "checks": checks().collect::<Vec<_>>(),
            }))?;
        }
        // With JSON output, `line` prints nothing.
        self.line("")?;
        self.title(&format!("Summary, after {:.1} s", took.as_secs_f64()))?;
        self.lines(&summary(&self.chapters))?;
        self.line("")?;
        if all_held {
            return self.line(&format!("{INDENT}{GOOD}All {count} checks passed.{GOOD:#}"));
        }
        Err(LabError::ChecksFailed { claims, count })
    }

    fn lines(&mut self, lines: &[String]) -> LabResult {
        lines.iter().try_for_each(|line| self.line(line))
    }

    /// The current chapter of the tour, to which results are added.
    fn current_chapter(&mut self) -> &mut ChapterResults {
        let chapter = self.chapters.last_mut();
        chapter.expect("a tour begins a chapter before it tells anything in it")
    }

    fn line(&mut self, text: &str) -> LabResult {
        if self.out.json || (text.is_empty() && self.last_line_was_empty) {
            return Ok(());
        }
        self.last_line_was_empty = text.is_empty();
        self.out.line(text)
    }
}

/// Lines of the tour's summary: the title and the checks of each chapter. The figures of all checks
/// are in one column.
fn summary(chapters: &[ChapterResults]) -> Vec<String> {
    let checks = || chapters.iter().flat_map(|chapter| &chapter.checks);
    let longest_claim = checks().map(|check| check.claim.chars().count()).max();
    let figure_column = longest_claim.unwrap_or(0) + 2;
    let mut lines = Vec::new();
    for chapter in chapters {
        lines.extend([String::new(), format!("{INDENT}{}", chapter.title)]);
        for check in &chapter.checks {
            let space = figure_column - check.claim.chars().count();
            lines.extend(verdict(check.held, &check.claim, space, &check.figure));
        }
    }
    lines
}

/// Formats the result of a check on one line, with `space` spaces between the claim and the figure.
/// If that line would be too long, the figure goes below the claim.
fn verdict(held: bool, claim: &str, space: usize, figure: &str) -> Vec<String> {
    let (word, style) = if held { ("ok", GOOD) } else { ("FAILED", BAD) };
    let prefix = format!("{INDENT}{word:<6}  ");
    let continuation = " ".repeat(prefix.len());
    let width = prefix.len() + claim.chars().count() + space + figure.chars().count();
    let mut lines = if width <= WIDTH {
        let gap = " ".repeat(space);
        vec![format!("{prefix}{}{gap}{}", escape(claim), escape(figure))]
    } else {
        [
            hanging_indent(&prefix, claim),
            hanging_indent(&continuation, figure),
        ]
        .concat()
    };
    // Add the color last, because its escape sequences must not count toward the width.
    lines[0] = lines[0].replacen(word, &format!("{style}{word}{style:#}"), 1);
    lines
}

/// Wraps a command line or a line of its output only if it is too long, so that tables stay intact.
fn wrap_if_too_long(line: &str) -> Vec<String> {
    let line = escape(line);
    let max_width = WIDTH - INDENT.len();
    if line.chars().count() <= max_width {
        return vec![format!("{INDENT}{line}")];
    }
    // `wrap` collapses repeated spaces, which may align the line with others. So only the rest of
    // the line goes through it.
    let (first, rest) = split_to_fit(&line, max_width);
    let mut lines = vec![format!("{INDENT}{}", first.trim_end())];
    let rest = wrap(rest, max_width - HANGING.len());
    lines.extend(rest.iter().map(|line| format!("{INDENT}{HANGING}{line}")));
    lines
}

/// Splits a line at the last space that leaves at most `width` characters before it, and that is
/// not part of the indentation. If there is no such space, the second part is empty.
fn split_to_fit(line: &str, width: usize) -> (&str, &str) {
    // `head` has one character more than fits, because that one may be the space.
    let end = line.char_indices().nth(width + 1);
    let head = end.map_or(line, |(end, _)| &line[..end]);
    let last_space = head.rfind(' ').filter(|at| !head[..*at].trim().is_empty());
    line.split_at(last_space.unwrap_or(line.len()))
}

/// Formats text after a prefix. Continuation lines are indented.
fn hanging_indent(prefix: &str, text: &str) -> Vec<String> {
    let continuation = format!("{}{HANGING}", " ".repeat(prefix.chars().count()));
    let lines = wrap(&escape(text), WIDTH - continuation.len());
    let lines = lines.iter().enumerate();
    lines
        .map(|(number, line)| format!("{}{line}", if number == 0 { prefix } else { &continuation }))
        .collect()
}

/// Wraps text at spaces, so that no line is longer than `width` if possible.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            Some(_) | None => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Formats a duration in whole milliseconds.
pub(super) fn ms(duration: Duration) -> String {
    format!("{} ms", duration.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_is_wrapped_at_words() {
        assert_eq!(wrap("ab cd ef", 5), ["ab cd", "ef"]);
        assert_eq!(wrap("abcdefg h", 3), ["abcdefg", "h"]);
        assert_eq!(wrap(" ", 3), Vec::<String>::new());
    }

    #[test]
    fn a_long_figure_stands_below_its_claim_and_no_line_is_too_long() {
        let short = verdict(true, "it holds:", 1, "7 ms");
        assert_eq!(short.len(), 1);
        assert!(short[0].ends_with("it holds: 7 ms"), "{short:?}");
        let figure = "of 5649: s1 has 5649, s2 has 5649, s3 has 5649";
        let long = verdict(true, &"word ".repeat(20), 2, &[figure; 3].join(", "));
        assert!(long.len() > 3, "{long:?}");
        let colours = format!("{GOOD}{GOOD:#}").len();
        assert!(long[0].chars().count() <= WIDTH + colours);
        assert!(long[1..].iter().all(|line| line.chars().count() <= WIDTH));
        assert!(long[2].starts_with(&format!("{INDENT}        of 5649:")));
    }

    #[test]
    fn command_output_is_wrapped_only_if_it_is_too_long() {
        let table = "SERVER  ROLE      TERM";
        assert_eq!(wrap_if_too_long(table), [format!("{INDENT}{table}")]);
        let broken = wrap_if_too_long(&"no account of this name; ".repeat(6));
        assert!(broken.len() > 1);
        assert!(broken.iter().all(|line| line.chars().count() <= WIDTH));
        assert!(broken[1].starts_with(&format!("{INDENT}{HANGING}")));
        let aligned = format!("created     {}", "at noon ".repeat(10));
        assert!(wrap_if_too_long(&aligned)[0].starts_with(&format!("{INDENT}created     at noon")));
    }

    #[test]
    fn a_tour_succeeds_only_if_every_check_held() {
        let narrator = || {
            let mut narrator = Narrator::new(Printer { json: true });
            narrator.chapter("one", "One").expect("written");
            narrator
        };
        let mut good = narrator();
        good.check(true, "a", "1").expect("written");
        assert!(good.finish(Duration::ZERO).is_ok());
        let mut bad = narrator();
        bad.check(true, "a", "1").expect("written");
        bad.check(false, "b", "2").expect("written");
        let failure = bad.finish(Duration::ZERO).expect_err("failed");
        assert_eq!(failure.to_string(), "1 of 2 checks failed: b");
        assert!(narrator().finish(Duration::ZERO).is_err());
    }
}

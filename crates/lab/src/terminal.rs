//! Output to terminals: text styles, escaping of control characters, and JSON.

use std::{
    borrow::Cow,
    io::{self, Write as _},
};

use anstyle::{AnsiColor, Style};
pub use quorid_runtime::terminal::{acts_on_terminals, escape_json};
use serde::Serialize;

use crate::error::{LabError, LabResult};

/// Bold terminal text, for emphasis.
pub const STRONG: Style = Style::new().bold();
/// Text style for successful checks.
pub const GOOD: Style = AnsiColor::Green.on_default().bold();
/// Text style for failed checks.
pub const BAD: Style = AnsiColor::Red.on_default().bold();

/// Output settings of a command: results and notes are written for people or as JSON.
#[derive(Clone, Copy, Debug)]
pub struct Printer {
    /// Whether results are written as JSON.
    pub json: bool,
}

impl Printer {
    /// Writes a line of text to standard output. The caller must escape control characters in it.
    pub fn line(self, text: impl AsRef<str>) -> LabResult {
        let mut out = anstream::stdout().lock();
        writeln!(out, "{}", text.as_ref()).map_err(LabError::Output)
    }

    /// Writes a value as one line of JSON to standard output.
    pub fn write_json(self, value: &impl Serialize) -> LabResult {
        let mut out = io::stdout().lock();
        writeln!(out, "{}", to_json(value)?).map_err(LabError::Output)
    }

    /// Writes a note for people to standard error. Does nothing with JSON output.
    pub fn note(self, message: &str) {
        if !self.json {
            // If standard error is closed, the failed write cannot be reported anywhere.
            let _ = writeln!(anstream::stderr().lock(), "{}", escape(message));
        }
    }
}

/// Formats a value as one line of JSON that is safe to print on a terminal.
pub fn to_json(value: &impl Serialize) -> LabResult<String> {
    let text = serde_json::to_string(value)
        .map_err(|error| LabError::fault(format!("cannot write the result as JSON: {error}")))?;
    Ok(escape_json(text))
}

/// Escapes characters that a terminal would interpret, or that would change how the text appears,
/// as `\u{..}`.
pub fn escape(text: &str) -> Cow<'_, str> {
    if !text.chars().any(acts_on_terminals) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if acts_on_terminals(c) {
            escaped.extend(c.escape_unicode());
        } else {
            escaped.push(c);
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;

    #[test]
    fn names_of_all_scripts_are_left_as_they_are() {
        for name in ["ana", "Åsa Öberg", "山田 太郎", "محمد", "O'Brien"] {
            assert_eq!(escape(name), name);
        }
    }

    #[test]
    fn characters_that_terminals_interpret_are_escaped() {
        assert_eq!(escape("a\u{1b}[31mb"), "a\\u{1b}[31mb");
        assert_eq!(escape("a\nb\rc\td"), "a\\u{a}b\\u{d}c\\u{9}d");
        assert_eq!(escape("\u{9b}2J\u{7f}"), "\\u{9b}2J\\u{7f}");
        assert_eq!(escape("gnp.\u{202e}exe"), "gnp.\\u{202e}exe");
    }

    #[test]
    fn json_stays_json_and_keeps_the_data() {
        let text = to_json(&"a\u{9b}\u{202e}\u{1b}b").unwrap();
        assert_eq!(text, r#""a\u009b\u202e\u001bb""#);
        let back: String = serde_json::from_str(&text).unwrap();
        assert_eq!(back, "a\u{9b}\u{202e}\u{1b}b");
    }
}

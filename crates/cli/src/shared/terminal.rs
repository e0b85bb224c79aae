//! Output on the terminal: text or JSON, with or without colours, and without control characters.

use std::{
    io::{self, Write as _},
    path::Path,
    pin::pin,
};

use anstyle::{AnsiColor, Style};
use clap::ValueEnum;
use futures_util::{Stream, TryStreamExt as _};
use prost::{Message, Name};
use quorid_admin::json::{self, Json};
use quorid_api::Error;
use quorid_lab::{
    LabError,
    table::{TextColumn, TextTable},
    terminal::{BAD, Printer, escape_json},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    password::can_ask,
};

pub(crate) use quorid_lab::terminal::{STRONG, escape, to_json};

/// Format of a command's results and errors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum CliOutputFormat {
    /// Write human-readable text.
    #[default]
    Text,
    /// Write JSON for scripts, with errors as JSON on standard error.
    Json,
}

/// When the output has colours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ColorMode {
    /// Use colors on a terminal, unless NO_COLOR is set.
    #[default]
    Auto,
    /// Use colors in files and pipes too.
    Always,
    /// Do not use colors.
    Never,
}

impl ColorMode {
    /// Applies this choice of colours to all output of the process.
    pub(crate) fn apply(self) {
        let choice = match self {
            Self::Auto => anstream::ColorChoice::Auto,
            Self::Always => anstream::ColorChoice::Always,
            Self::Never => anstream::ColorChoice::Never,
        };
        choice.write_global();
    }
}

const WARNING: Style = AnsiColor::Yellow.on_default().bold();

/// Prints results, warnings and errors in the chosen format.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CliOutputWriter {
    /// Format of the output: text or JSON.
    pub(crate) format: CliOutputFormat,
}

impl CliOutputWriter {
    /// Whether the output is JSON.
    pub(crate) fn is_json(self) -> bool {
        self.format == CliOutputFormat::Json
    }

    /// The printer that does the writing, which is shared with `quorid demo`.
    pub(crate) fn screen(self) -> Printer {
        Printer {
            json: self.is_json(),
        }
    }

    /// Prints a line of text to standard output. Control characters in `text` must have been
    /// escaped before.
    pub(crate) fn line(self, text: impl AsRef<str>) -> CommandResult {
        Ok(self.screen().line(text)?)
    }

    /// Prints a value as one line of JSON to standard output.
    pub(crate) fn json(self, value: &impl Serialize) -> CommandResult {
        Ok(self.screen().write_json(value)?)
    }

    /// Prints a result in the chosen format: `json` as one line of JSON, or else `text`.
    pub(crate) fn result(self, json: &impl Serialize, text: impl AsRef<str>) -> CommandResult {
        match self.format {
            CliOutputFormat::Json => self.json(json),
            CliOutputFormat::Text => self.line(text),
        }
    }

    /// Prints each item of a list as it arrives: as one line of JSON, or else as its `text`.
    pub(crate) async fn list<T: Serialize>(
        self,
        items: impl Stream<Item = Result<T, Error>>,
        text: impl Fn(&T) -> String,
    ) -> CommandResult {
        let mut items = pin!(items);
        while let Some(item) = items.try_next().await? {
            match self.format {
                CliOutputFormat::Json => self.json(&item)?,
                CliOutputFormat::Text => self.line(text(&item))?,
            }
        }
        self.flush()
    }

    /// Prints each message of a list as one line of JSON as it arrives, or else all as a table.
    pub(crate) async fn table<M: Message + Name + 'static>(
        self,
        items: impl Stream<Item = Result<M, Error>>,
        columns: &[TextColumn<M>],
    ) -> CommandResult {
        if self.is_json() {
            let items = items.map_ok(|item| json::to_value(&item));
            return self.list(items, |_| String::new()).await;
        }
        let items: Vec<_> = items.try_collect().await?;
        self.line(TextTable::from_items(&items, columns).to_string())
    }

    /// Prints messages of the API: each as one line of JSON, or else as a table of these JSON keys.
    pub(crate) fn messages<M: Message + Name + 'static>(
        self,
        items: &[M],
        keys: &[&str],
    ) -> CommandResult {
        if self.is_json() {
            items.iter().try_for_each(|item| self.json(&Json(item)))?;
            return self.flush();
        }
        let headings: Vec<_> = keys.iter().map(|key| key.replace('_', " ")).collect();
        let mut table = TextTable::new(&headings.iter().map(String::as_str).collect::<Vec<_>>());
        for item in items.iter().map(json::to_value) {
            table.row(keys.iter().map(|key| cell(&item[key])));
        }
        self.line(table.to_string())
    }

    /// Prints one of several records: as one line of JSON, or else as its `text`, with an empty
    /// line between two records.
    pub(crate) fn record<T: Serialize>(
        self,
        is_first: bool,
        record: &T,
        text: impl FnOnce() -> String,
    ) -> CommandResult {
        match self.format {
            CliOutputFormat::Json => self.json(record),
            CliOutputFormat::Text if is_first => self.line(text()),
            CliOutputFormat::Text => self.line(format!("\n{}", text())),
        }
    }

    /// Writes all buffered output to standard output.
    pub(crate) fn flush(self) -> CommandResult {
        io::stdout().flush().map_err(stdout_failed)
    }

    /// Prints a warning to standard error.
    pub(crate) fn warn(self, message: &str) {
        let text = format!("{WARNING}warning:{WARNING:#} {}", escape(message));
        self.print_to_stderr(&json!({"warning": message}), &text);
    }

    pub(crate) fn warn_all(self, warnings: impl IntoIterator<Item = impl AsRef<str>>) {
        for warning in warnings {
            self.warn(warning.as_ref());
        }
    }

    /// Prints a note to standard error, unless the output is JSON.
    pub(crate) fn note(self, message: &str) {
        self.screen().note(message);
    }

    /// Prints to standard error why the command failed.
    pub(crate) fn failure(self, failure: &CommandFailure) {
        let text = format!("{BAD}error:{BAD:#} {}", failure.to_text());
        self.print_to_stderr(&failure.to_json(), &text);
    }

    fn print_to_stderr(self, json: &Value, text: &str) {
        let line = match self.format {
            CliOutputFormat::Text => text,
            CliOutputFormat::Json => &escape_json(json.to_string()),
        };
        // If standard error is closed, the line cannot be shown, so the error is ignored.
        let _ = writeln!(anstream::stderr().lock(), "{line}");
    }
}

fn cell(json: &Value) -> String {
    match json {
        Value::Null => String::new(),
        Value::Bool(flag) => if *flag { "yes" } else { "no" }.to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(cell).collect::<Vec<_>>().join(", "),
        Value::Number(_) | Value::Object(_) => json.to_string(),
    }
}

/// Formats a path for the terminal, with control characters escaped.
pub(crate) fn escape_path(path: &Path) -> String {
    escape(&path.to_string_lossy()).into_owned()
}

/// Joins texts into lines for the terminal, with control characters escaped.
pub(crate) fn escape_lines<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    let lines: Vec<_> = texts.into_iter().map(|text| escape(text)).collect();
    lines.join("\n")
}

/// Prints a prompt on the terminal and reads one line. None if either fails.
pub(crate) fn read_answer(prompt: &str) -> Option<String> {
    write!(io::stderr(), "{prompt}").ok()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).ok()?;
    Some(answer.trim().to_owned())
}

/// Asks a question on the terminal. Returns true only if the answer is `y` or `yes`.
pub(crate) fn ask_yes_no(question: &str) -> bool {
    let answer = read_answer(&format!("{} [y/N] ", escape(question)));
    answer.is_some_and(|answer| ["y", "yes"].contains(&answer.to_lowercase().as_str()))
}

/// Asks a question on the terminal. Fails with the message `refusal` if the user does not agree, or
/// if there is no terminal.
pub(crate) async fn confirm(question: String, refusal: &str) -> CommandResult {
    // Wait for the answer on another thread, so that Ctrl-C still ends the command.
    let answer = spawn_blocking(move || can_ask() && ask_yes_no(&question)).await;
    require_confirmation(answer.or_failure(CommandFailure::fault, "asking")?, refusal)
}

/// Fails with the message `refusal` unless the user has confirmed a change.
pub(crate) fn require_confirmation(is_confirmed: bool, refusal: &str) -> CommandResult {
    if is_confirmed {
        Ok(())
    } else {
        Err(CommandFailure::usage(refusal).hint("--yes, to confirm without a prompt"))
    }
}

/// Failure of a command that cannot write to standard output.
pub(crate) fn stdout_failed(error: io::Error) -> CommandFailure {
    LabError::Output(error).into()
}

//! The formatting of times and of two-column text that all commands share.

use prost::{Message, Name};
use prost_types::Timestamp;
use quorid_admin::json::{self, shape::Object};
pub(crate) use quorid_admin::{
    document::authors::author,
    export::record::{by_name, day, time},
};
use quorid_runtime::seams::{Clock as _, SystemClock};
use serde_json::Value;

use crate::shared::terminal::{STRONG, escape};

/// Formats a time in ms since 1970 in the same way as a timestamp of the API.
pub(crate) fn time_of_ms(ms: u64) -> String {
    let seconds = ms / 1000;
    let ms = ms % 1000;
    time(Some(Timestamp {
        seconds: i64::try_from(seconds).unwrap_or(i64::MAX),
        nanos: i32::try_from(ms * 1_000_000).unwrap_or_default(),
    }))
}

/// Like [`time_of_ms`], but `None` for 0, which the API uses for a missing time.
pub(crate) fn optional_time(ms: u64) -> Option<String> {
    (ms > 0).then(|| time_of_ms(ms))
}

/// Formats a time in seconds since 1970 in the same way as a timestamp of the API.
pub(crate) fn time_of_seconds(seconds: impl TryInto<i64>) -> String {
    let seconds = seconds.try_into().unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }.to_string()
}

/// Returns `text`, or `fallback` if the text is empty.
pub(crate) fn if_empty<'a>(text: &'a str, fallback: &'a str) -> &'a str {
    if text.is_empty() { fallback } else { text }
}

/// Returns `text` after `prefix`, or an empty string if the text is empty.
pub(crate) fn prefixed(prefix: &str, text: &str) -> String {
    match text {
        "" => String::new(),
        text => format!("{prefix}{text}"),
    }
}

/// Appends a remark in parentheses to a text, unless the remark is empty.
pub(crate) fn with_remark(text: &str, remark: &str) -> String {
    match remark {
        "" => text.to_owned(),
        remark => format!("{text} ({remark})"),
    }
}

pub(crate) fn yes_or_no(flag: bool) -> &'static str {
    if flag { "yes" } else { "no" }
}

/// Returns the current time, in milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    SystemClock.now().0
}

/// Text output as rows of a name and a value, which are printed in two columns.
#[derive(Default)]
pub(crate) struct Fields(Vec<(String, String)>);

impl Fields {
    /// Returns a row for each value of a message, named as in JSON. Omits what is empty, zero or
    /// `false`, the etag, and the keys in `omitted`.
    pub(crate) fn from_message<M: Message + Name + 'static>(message: &M, omitted: &[&str]) -> Self {
        let json = json::to_value(message);
        let mut rows = Self::default();
        for field in Object::for_message::<M>().keyed_fields() {
            if field.key != "etag" && !omitted.contains(&field.key.as_str()) {
                rows.push_json(&field.key.replace('_', " "), "", &json[&field.key]);
            }
        }
        rows
    }

    fn push_json(&mut self, name: &str, prefix: &str, json: &Value) {
        match json {
            Value::Null | Value::Bool(false) => {}
            Value::Number(number) if number.as_u64() == Some(0) => {}
            Value::Number(number) => self.push(name, &format!("{prefix}{number}")),
            Value::Bool(true) => self.push(name, &format!("{prefix}yes")),
            Value::String(text) => self.push(name, &format!("{prefix}{text}")),
            Value::Array(items) => {
                for item in items {
                    self.push_json(name, prefix, item);
                }
            }
            Value::Object(members) => {
                for (key, member) in members {
                    self.push_json(name, &format!("{prefix}{key}="), member);
                }
            }
        }
    }

    /// Adds a row, unless the value is empty, such as the id that a new object would have in a dry
    /// run.
    pub(crate) fn push(&mut self, name: &str, value: &str) {
        if !value.is_empty() {
            self.0.push((name.to_owned(), value.to_owned()));
        }
    }

    /// Adds a row with the given name to the text output for each value.
    pub(crate) fn all<'a>(&mut self, name: &str, values: impl IntoIterator<Item = &'a String>) {
        for value in values {
            self.push(name, value);
        }
    }

    /// Adds a row if `condition` is true.
    pub(crate) fn push_if(&mut self, condition: bool, name: &str, value: &str) {
        if condition {
            self.push(name, value);
        }
    }

    pub(crate) fn to_text(&self) -> String {
        let widths = self.0.iter().map(|(name, _)| escape(name).len());
        let width = widths.max().unwrap_or(0);
        let lines = self.0.iter().map(|(name, value)| {
            format!(
                "{STRONG}{:<width$}{STRONG:#}  {}",
                escape(name),
                escape(value)
            )
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}

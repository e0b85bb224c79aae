//! Parses and formats setting values in human-readable form, such as `30d`.

use std::time::Duration;

use quorid_api::Setting;
use quorid_directory::VisibleAttributes;

use crate::{Error, Result};

/// Parses the value of one setting.
pub fn parse(name: &str, text: &str, known: &[Setting]) -> Result<u64> {
    let found = known.iter().find(|setting| setting.name == name);
    let setting = found.ok_or_else(|| unknown(name, known))?;
    let (value, example) = match setting.unit.as_str() {
        "ms" => (milliseconds(text), "a duration such as 30d, 12h or 0s"),
        "bytes" => (text.parse().ok(), "a whole number of bytes"),
        "categories" => {
            let parsed = text.parse::<VisibleAttributes>();
            (
                Some(
                    parsed
                        .map_err(|why| Error::invalid(format!("{name}: {why}")))?
                        .0,
                ),
                "",
            )
        }
        _ => (text.parse().ok(), "a whole number"),
    };
    value.ok_or_else(|| {
        Error::invalid(format!(
            "`{text}` is not a valid value for {name}: use {example}"
        ))
    })
}

fn unknown(name: &str, known: &[Setting]) -> Error {
    let known: Vec<_> = known.iter().map(|setting| setting.name.as_str()).collect();
    let known = known.join(", ");
    Error::invalid(format!(
        "there is no setting `{name}`; valid settings: {known}"
    ))
}

fn milliseconds(text: &str) -> Option<u64> {
    let span = humantime::parse_duration(text).ok()?;
    u64::try_from(span.as_millis()).ok()
}

/// Formats the value of a setting with its unit.
pub fn shown(setting: &Setting, value: u64) -> String {
    match setting.unit.as_str() {
        "ms" => span(value),
        "categories" => VisibleAttributes(value).to_string(),
        _ => value.to_string(),
    }
}

/// Formats a duration, in days if it is a whole number of days. `humantime` would print months and
/// years, whose lengths vary.
pub fn span(ms: u64) -> String {
    const DAY_MS: u64 = 24 * 3_600 * 1_000;
    match (ms / DAY_MS, ms % DAY_MS) {
        (days @ 1.., 0) => format!("{days}d"),
        _ => humantime::format_duration(Duration::from_millis(ms)).to_string(),
    }
}

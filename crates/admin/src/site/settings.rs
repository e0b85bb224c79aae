//! Parses and formats setting values in human-readable form, such as `30d`.

use std::time::Duration;

use quorid_api::Setting;
use quorid_directory::VisibleAttributes;

use crate::{Error, Result};

/// Parses the value of one setting.
pub fn parse(name: &str, text: &str, settings: &[Setting]) -> Result<u64> {
    let matching = settings.iter().find(|setting| setting.name == name);
    let setting = matching.ok_or_else(|| unknown(name, settings))?;
    let invalid = |example: &str| {
        Error::invalid(format!(
            "`{text}` is not a valid value for {name}: use {example}"
        ))
    };
    match setting.unit.as_str() {
        "ms" => milliseconds(text).ok_or_else(|| invalid("a duration such as 30d, 12h or 0s")),
        "bytes" => text.parse().map_err(|_| invalid("a whole number of bytes")),
        "categories" => match text.parse::<VisibleAttributes>() {
            Ok(VisibleAttributes(bits)) => Ok(bits),
            Err(why) => Err(Error::invalid(format!("{name}: {why}"))),
        },
        _ => text.parse().map_err(|_| invalid("a whole number")),
    }
}

fn unknown(name: &str, settings: &[Setting]) -> Error {
    let names = settings.iter().map(|setting| setting.name.as_str());
    let names = names.collect::<Vec<_>>().join(", ");
    Error::invalid(format!(
        "there is no setting `{name}`; valid settings: {names}"
    ))
}

fn milliseconds(text: &str) -> Option<u64> {
    let span = humantime::parse_duration(text).ok()?;
    u64::try_from(span.as_millis()).ok()
}

/// Formats the value of a setting with its unit.
pub fn format_value(setting: &Setting, value: u64) -> String {
    match setting.unit.as_str() {
        "ms" => format_duration(value),
        "categories" => VisibleAttributes(value).to_string(),
        _ => value.to_string(),
    }
}

/// Formats a duration, in days if it is a whole number of days. `humantime` would print months and
/// years, whose lengths vary.
pub fn format_duration(ms: u64) -> String {
    const DAY_MS: u64 = 24 * 3_600 * 1_000;
    match (ms / DAY_MS, ms % DAY_MS) {
        (days @ 1.., 0) => format!("{days}d"),
        _ => humantime::format_duration(Duration::from_millis(ms)).to_string(),
    }
}

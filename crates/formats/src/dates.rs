//! Dates as HR systems and spreadsheets write them.

use clap::ValueEnum;
use jiff::{
    civil::{Date, Time},
    fmt::strtime,
    tz::{Offset, TimeZone},
};
use serde::{Deserialize, Serialize};

const NOT_A_DATE: &str = "is not a date; write it like 2026-12-31";
const RFC_3339: &str = "%Y-%m-%dT%H:%M:%SZ";

/// Order of day, month and year in the dates of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DateFormat {
    /// Day first: 31/12/2026
    Dmy,
    /// Month first: 12/31/2026
    Mdy,
    /// Year first: 26/12/31
    Ymd,
}

/// What a date marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Boundary {
    /// Access begins then.
    Start,
    /// Access ends then. A date without a time means the start of that day.
    End,
    /// Access ends when this day is over.
    LastDay,
}

/// Date format and time zone of a file. The default guesses no format, and uses UTC.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calendar {
    pub(crate) format: Option<DateFormat>,
    pub(crate) zone: Option<TimeZone>,
}

impl Calendar {
    /// Converts a date to RFC 3339 in UTC. `None` for an empty date such as `0000-00-00`. The error
    /// completes a sentence about the text, as [`NOT_A_DATE`] does.
    pub(crate) fn convert(
        &self,
        text: &str,
        boundary: Boundary,
    ) -> Result<Option<String>, &'static str> {
        let text = text.trim();
        // Some systems write zeros for a missing date, as in `0000-00-00` or `00/00/0000`.
        let is_zero = text.starts_with("00") && text.chars().all(|c| "0-/.: TZ".contains(c));
        if is_zero || text.is_empty() {
            return Ok(None);
        }
        if text.len() == 5 && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err("looks like a spreadsheet date serial number; format the column as dates");
        }
        let (parts, rest) = split_date(text).ok_or(NOT_A_DATE)?;
        let is_dotted = text[parts[0].len()..].starts_with('.');
        let date = self.read_date(parts, is_dotted)?;
        let (time, offset) = time_of_day(rest).ok_or(NOT_A_DATE)?;
        let local = date.to_datetime(time.unwrap_or_default());
        // Times before 1970 cannot be stored. Such a start is long past, so 1970 serves as well.
        match date.year() {
            ..1970 if boundary == Boundary::Start => return Ok(Some("1970-01-01".to_owned())),
            ..1970 => return Err("is before 1970; leave the field empty if there is no date"),
            // This year means that there is no end, and has no room for an offset or another day.
            9999 => return Ok(Some(local.strftime(RFC_3339).to_string())),
            _ => {}
        }
        // A last day at 00:00 means the whole day, so access ends at the next midnight. Many
        // systems write days like that, with the UTC offset of their own servers.
        let is_whole_last_day = boundary == Boundary::LastDay && local.time() == Time::midnight();
        let explicit_zone = offset.map(TimeZone::fixed);
        // For a whole day, the file's time zone takes precedence over an offset in the text. For an
        // exact time, the offset does.
        let zone = if is_whole_last_day || time.is_none() {
            self.zone.clone().or(explicit_zone)
        } else {
            explicit_zone.or_else(|| self.zone.clone())
        };
        let local = if is_whole_last_day {
            local.tomorrow().map_err(|_| NOT_A_DATE)?
        } else {
            local
        };
        let instant = zone.unwrap_or(TimeZone::UTC).to_timestamp(local);
        let instant = instant
            .map_err(|_| NOT_A_DATE)?
            .max(jiff::Timestamp::UNIX_EPOCH);
        Ok(Some(instant.strftime(RFC_3339).to_string()))
    }

    /// Decides which of three parts is the day, the month and the year. `is_dotted` means a date
    /// such as `31.12.2026`, which by convention has the day first.
    fn read_date(&self, parts: [&str; 3], is_dotted: bool) -> Result<Date, &'static str> {
        use DateFormat::{Dmy, Mdy, Ymd};
        let [first, second, third] = parts;
        let is_word = |part: &str| part.starts_with(char::is_alphabetic);
        let read = |format| match format {
            Dmy => build_date(third, second, first),
            Mdy => build_date(third, first, second),
            Ymd => build_date(first, second, third),
        };
        // A month's name or a leading four-digit year shows the order.
        if is_word(first) {
            return read(Mdy).ok_or(NOT_A_DATE);
        }
        if first.len() == 4 {
            return read(Ymd).ok_or(NOT_A_DATE);
        }
        if is_word(second) && self.format != Some(Ymd) {
            return read(Dmy).ok_or(NOT_A_DATE);
        }
        if let Some(format) = self.format {
            return read(format).ok_or("does not match --date-format");
        }
        // Without `--date-format`, only an unambiguous date is accepted.
        if third.len() == 2 {
            return Err("has a two-digit year; add --date-format dmy, mdy or ymd");
        }
        if is_dotted {
            return read(Dmy).ok_or(NOT_A_DATE);
        }
        match (read(Dmy), read(Mdy)) {
            (Some(day_first), Some(month_first)) if day_first != month_first => {
                Err("is ambiguous; add --date-format dmy (day first) or mdy (month first)")
            }
            (day_first, month_first) => day_first.or(month_first).ok_or(NOT_A_DATE),
        }
    }
}

/// Splits a text into the three numbers or words of its date, and the rest.
fn split_date(text: &str) -> Option<([&str; 3], &str)> {
    // A date without separators, such as `20261231`.
    if text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(([&text[..4], &text[4..6], &text[6..]], ""));
    }
    let mut parts = [""; 3];
    let mut rest = text;
    for (index, part) in parts.iter_mut().enumerate() {
        if index > 0 {
            rest = rest.trim_start_matches(['-', '/', '.', ',', ' ']);
        }
        // A part ends at a separator, or where digits and letters meet, as in `31Dec2026`.
        let is_number = rest.starts_with(|c: char| c.is_ascii_digit());
        let end =
            rest.find(|c: char| !c.is_ascii_alphanumeric() || c.is_ascii_digit() != is_number);
        (*part, rest) = rest.split_at(end.unwrap_or(rest.len()));
    }
    parts
        .iter()
        .all(|part| !part.is_empty())
        .then_some((parts, rest))
}

/// Builds a date from its parts. The year has two or four digits, and the month is a number or an
/// English name.
fn build_date(year: &str, month: &str, day: &str) -> Option<Date> {
    let year_format = match year.len() {
        4 => "%Y",
        2 => "%y",
        _ => return None,
    };
    // `%b` knows September only as `sep`.
    let text = format!("{year} {month} {day}")
        .to_ascii_lowercase()
        .replace("sept ", "sep ");
    let parse =
        |month_format| Date::strptime(format!("{year_format} {month_format} %d"), &text).ok();
    ["%m", "%b", "%B"].into_iter().find_map(parse)
}

/// Parses what follows a date, such as `T18:00:00+01:00` or `6:00 PM`. The time and the UTC
/// offset are each optional; the outer `None` means that the text is invalid.
fn time_of_day(text: &str) -> Option<(Option<Time>, Option<Offset>)> {
    let mut text = text
        .trim_start_matches(['T', ',', ' '])
        .to_ascii_uppercase();
    for utc in ["Z", "UTC", "GMT"] {
        text = text.replace(utc, "+0000");
    }
    let clocks = ["", "%H:%M:%S%.f", "%H:%M", "%I:%M:%S%.f %p", "%I:%M %p"];
    let mut formats = clocks
        .iter()
        .flat_map(|clock| ["", " %z", " %:z"].map(|zone| format!("{clock}{zone}")));
    let parsed = formats.find_map(|format| strtime::parse(format, &text).ok())?;
    let time = parsed.hour().and_then(|_| parsed.to_time().ok());
    Some((time, parsed.offset()))
}

#[cfg(test)]
mod tests {
    use super::{Boundary::*, DateFormat::*, *};

    #[test]
    fn dates_are_read_unless_they_are_ambiguous() {
        for (format, text, expected) in [
            (None, "2026-12-18", Ok("2026-12-18T00:00:00Z")),
            (None, "2026/1/2 8:05", Ok("2026-01-02T08:05:00Z")),
            (None, "20261218", Ok("2026-12-18T00:00:00Z")),
            (None, "01.02.2026", Ok("2026-02-01T00:00:00Z")),
            (None, "12/18/2026 6:30:00 PM", Ok("2026-12-18T18:30:00Z")),
            (None, "12/18/2026 12:00 AM", Ok("2026-12-18T00:00:00Z")),
            (None, "31/03/2027", Ok("2027-03-31T00:00:00Z")),
            (None, "3/3/2027", Ok("2027-03-03T00:00:00Z")),
            (None, "1-Feb-26", Ok("2026-02-01T00:00:00Z")),
            (None, "1 Sept 2026 6:00PM UTC", Ok("2026-09-01T18:00:00Z")),
            (
                None,
                "2026-12-18 18:00:00 -0130",
                Ok("2026-12-18T19:30:00Z"),
            ),
            (None, "February 1, 2026", Ok("2026-02-01T00:00:00Z")),
            (
                None,
                "2026-12-18T18:00:00.250+01:00",
                Ok("2026-12-18T17:00:00Z"),
            ),
            (None, "9999-12-31T23:59:59Z", Ok("9999-12-31T23:59:59Z")),
            (Some(Dmy), "01/02/26", Ok("2026-02-01T00:00:00Z")),
            (Some(Mdy), "01/02/2026", Ok("2026-01-02T00:00:00Z")),
            (Some(Mdy), "2026-02-01", Ok("2026-02-01T00:00:00Z")),
            (Some(Ymd), "26/02/01", Ok("2026-02-01T00:00:00Z")),
            (None, "01/02/2026", Err("--date-format")),
            (None, "01-02-2026 10:00:00.5", Err("--date-format")),
            (None, "31.12.26", Err("--date-format")),
            (Some(Mdy), "31/03/2027", Err("does not match --date-format")),
            (None, "46374", Err("format the column")),
            (None, "1899-12-30", Err("before 1970")),
            (None, "2026-02-30", Err("not a date")),
            (None, "2026-12-18 or later", Err("not a date")),
            (None, "2026-12-18 10:00 PST", Err("not a date")),
            (None, "2026-12-18 é", Err("not a date")),
            (None, "Dec 2026", Err("not a date")),
            (None, "0", Err("not a date")),
        ] {
            let calendar = Calendar { format, zone: None };
            match (calendar.convert(text, End), expected) {
                (Ok(Some(time)), Ok(expected)) => assert_eq!(time, expected, "{text}"),
                (Err(why), Err(part)) => assert!(why.contains(part), "{text}: {why}"),
                (other, _) => panic!("{text}: {other:?}"),
            }
        }
    }

    #[test]
    fn zeros_are_no_date() {
        for text in ["0000-00-00", "00/00/0000", "0000-00-00 00:00:00"] {
            assert_eq!(Calendar::default().convert(text, LastDay), Ok(None));
        }
    }

    #[test]
    fn last_day_ends_at_local_midnight() {
        const LOS_ANGELES: Option<&str> = Some("America/Los_Angeles");
        for (zone, boundary, text, expected) in [
            (None, LastDay, "2026-12-31", "2027-01-01T00:00:00Z"),
            (LOS_ANGELES, LastDay, "2026-12-18", "2026-12-19T08:00:00Z"),
            // Daylight saving time ends on this day, which has 25 hours.
            (LOS_ANGELES, LastDay, "2026-11-01", "2026-11-02T08:00:00Z"),
            (LOS_ANGELES, Start, "2026-11-01", "2026-11-01T07:00:00Z"),
            (
                LOS_ANGELES,
                LastDay,
                "2026-12-18T00:00:00Z",
                "2026-12-19T08:00:00Z",
            ),
            (
                LOS_ANGELES,
                LastDay,
                "2026-12-18 17:00",
                "2026-12-19T01:00:00Z",
            ),
            (
                LOS_ANGELES,
                End,
                "2026-12-18T00:00:00Z",
                "2026-12-18T00:00:00Z",
            ),
            (
                None,
                LastDay,
                "2026-12-18T00:00:00+01:00",
                "2026-12-18T23:00:00Z",
            ),
            (None, LastDay, "2026-12-18-08:00", "2026-12-19T08:00:00Z"),
            (LOS_ANGELES, LastDay, "9999-12-31", "9999-12-31T00:00:00Z"),
            (None, Start, "1968-05-01", "1970-01-01"),
        ] {
            let zone = zone.map(|name| TimeZone::get(name).unwrap());
            let time = Calendar { format: None, zone }.convert(text, boundary);
            assert_eq!(time, Ok(Some(expected.to_owned())), "{text}");
        }
    }
}

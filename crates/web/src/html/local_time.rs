//! Times in the visitor's time zone: on pages, and in the pickers of forms.
//!
//! A time has three forms here:
//!
//! - `Time`: milliseconds since the Unix epoch.
//! - The value of a directory attribute: a text with an offset, such as `2026-12-31T18:00:00Z`.
//! - The value of a picker, an HTML input of the type `datetime-local`: a text without an offset,
//!   such as `2026-12-31T19:00`.

use jiff::{
    Timestamp,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use quorid_directory::Time;
use quorid_languages::Language;

/// The time zone in which a visitor of the web console reads and enters times.
#[derive(Debug, Clone)]
pub(crate) struct VisitorTimeZone(TimeZone);

impl VisitorTimeZone {
    pub(crate) const UTC: Self = Self(TimeZone::UTC);

    /// The first of these time zones that exists, such as `Europe/Lisbon`; UTC if none does.
    pub(crate) fn first_known<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut zones = names
            .into_iter()
            .filter_map(|name| TimeZone::get(name).ok());
        zones
            .find(|zone| !zone.is_unknown())
            .map_or(Self::UTC, Self)
    }

    pub(crate) fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// Formats a time with a precision of seconds, such as `2026-12-31 19:00:00 CET`.
    pub(crate) fn format(&self, time: Time) -> String {
        self.format_in(Language::ENGLISH, time)
    }

    /// Like [`format`](Self::format), with the date as a language writes it.
    pub(crate) fn format_in(&self, language: Language, time: Time) -> String {
        let timestamp = i64::try_from(time.0)
            .ok()
            .and_then(|ms| Timestamp::from_millisecond(ms).ok());
        timestamp.map_or_else(
            || time.to_string(),
            |timestamp| self.format_timestamp(language, timestamp),
        )
    }

    /// The English abbreviation of a time's weekday, such as `Mon`.
    pub(crate) fn weekday(&self, time: Time) -> String {
        let ms = i64::try_from(time.0).unwrap_or_default();
        let timestamp = Timestamp::from_millisecond(ms).unwrap_or_default();
        timestamp
            .to_zoned_datetime(self.0.clone())
            .strftime("%a")
            .to_string()
    }

    /// Like [`format`](Self::format), for the value of an attribute.
    pub(crate) fn format_value(&self, value: &str) -> String {
        value.parse().map_or_else(
            |_| value.to_owned(),
            |timestamp| self.format_timestamp(Language::ENGLISH, timestamp),
        )
    }

    fn format_timestamp(&self, language: Language, timestamp: Timestamp) -> String {
        let local = timestamp.to_zoned_datetime(self.0.clone());
        let date = language.date(local.year(), local.month(), local.day());
        format!("{date} {}", local.strftime("%H:%M:%S %Z"))
    }

    /// Converts the value of an attribute to that of a picker. Seconds are omitted if they are 0,
    /// as browsers do. A text that is not a time stays as it is.
    pub(crate) fn to_picker(&self, value: &str) -> String {
        // The directory can store times about a day beyond the range of `Timestamp`. These stand
        // for never, and are shown in UTC, without conversion.
        let local = match value.parse::<Timestamp>() {
            Ok(timestamp) => Some(self.0.to_datetime(timestamp)),
            Err(_) => value.trim_end_matches('Z').parse::<DateTime>().ok(),
        };
        match local {
            Some(local) if local.second() == 0 => local.strftime("%Y-%m-%dT%H:%M").to_string(),
            Some(local) => local.strftime("%Y-%m-%dT%H:%M:%S").to_string(),
            None => value.to_owned(),
        }
    }

    /// The first moment of a day, limited to the range of `Time`.
    pub(crate) fn start_of(&self, day: Date) -> Time {
        match self.0.to_timestamp(day.into()) {
            Ok(timestamp) => Time(timestamp.as_millisecond().try_into().unwrap_or(0)),
            Err(_) if day.year() < 0 => Time(0),
            Err(_) => Time::NEVER,
        }
    }

    /// Converts the value of a picker to a time. `None` if it is empty or invalid.
    pub(crate) fn picker_to_time(&self, text: &str) -> Option<Time> {
        let timestamp: Timestamp = self.picker_to_value(text).parse().ok()?;
        Some(Time(timestamp.as_millisecond().try_into().unwrap_or(0)))
    }

    /// Converts the value of a picker to that of an attribute. A text that already has an offset,
    /// or is not a time, stays as it is.
    pub(crate) fn picker_to_value(&self, text: &str) -> String {
        if text.parse::<Timestamp>().is_ok() {
            return text.to_owned();
        }
        let local = text.parse::<DateTime>().ok();
        let timestamp = local.and_then(|datetime| self.0.to_timestamp(datetime).ok());
        timestamp.map_or_else(|| text.to_owned(), |timestamp| timestamp.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pickers_follow_the_offset_of_their_own_date() {
        let berlin =
            VisitorTimeZone::first_known(["", "Mars/Olympus", "Europe/Berlin", "Asia/Tokyo"]);
        for (stored, picked) in [
            ("2026-12-31T18:00:00Z", "2026-12-31T19:00"),
            ("2027-07-01T18:00:30Z", "2027-07-01T20:00:30"),
            ("", ""),
        ] {
            assert_eq!(berlin.to_picker(stored), picked);
            assert_eq!(berlin.picker_to_value(picked), stored);
        }
        assert_eq!(
            berlin.to_picker("9999-12-31T23:59:59Z"),
            "9999-12-31T23:59:59"
        );
        for own in ["2026-12-31T18:00:00Z", "2026-12-31T18:00:00+09:00", "soon"] {
            assert_eq!(berlin.picker_to_value(own), own);
        }
    }

    #[test]
    fn a_day_begins_at_midnight_in_the_zone() {
        let tokyo = VisitorTimeZone::first_known(["Asia/Tokyo"]);
        let start = |day: &str| tokyo.start_of(day.parse().expect("a date"));
        assert_eq!(tokyo.format(start("2027-01-01")), "2027-01-01 00:00:00 JST");
        assert_eq!(start("1900-01-01"), Time(0));
        assert!(start("9999-12-31") > start("9999-01-01"));
    }

    #[test]
    fn times_name_their_zone() {
        let time = Time(1_798_740_000_999);
        assert_eq!(
            VisitorTimeZone::first_known(["x"]).format(time),
            "2026-12-31 18:00:00 UTC"
        );
        assert_eq!(
            VisitorTimeZone::first_known(["Asia/Tokyo"]).format(time),
            "2027-01-01 03:00:00 JST"
        );
        let german = Language::find("de").unwrap();
        assert_eq!(
            VisitorTimeZone::UTC.format_in(german, time),
            "31.12.2026 18:00:00 UTC"
        );
    }
}

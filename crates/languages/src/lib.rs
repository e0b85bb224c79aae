//! The texts of pages and emails in several languages, and the choice of a language.
//!
//! Messages are [Fluent](https://projectfluent.org) files in `catalogues/`, one for each language
//! and topic. Results are plain text: a page escapes them after formatting.
//!
//! This crate is internal: its public items may change in any version.

mod catalogues;
mod negotiation;
mod pseudo;

use std::fmt;

use fluent_bundle::FluentArgs;

use self::catalogues::{Catalogue, SOURCES};
pub use self::negotiation::Preferences;

/// Language of a page or an email. The default is English.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub struct Language {
    /// Position in [`SOURCES`].
    index: usize,
}

impl Language {
    /// The language of the original texts, and of every message that is missing from a translation.
    pub const ENGLISH: Self = Self { index: 0 };
    /// English with an accent on every letter, so that untranslated text stands out.
    const PSEUDO: Self = Self {
        index: SOURCES.len() - 1,
    };

    /// Returns all languages except the pseudo-language, English first.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..Self::PSEUDO.index).map(|index| Self { index })
    }

    /// Finds the language for a tag of RFC 5646, whatever its region: `de-AT` gives German. The
    /// pseudo-language is found by its whole tag only.
    #[must_use]
    pub fn find(tag: &str) -> Option<Self> {
        if tag.eq_ignore_ascii_case(Self::PSEUDO.tag()) {
            return Some(Self::PSEUDO);
        }
        let primary = tag.split('-').next()?;
        Self::all().find(|language| language.tag().eq_ignore_ascii_case(primary))
    }

    /// Tag of RFC 5646, for the HTML attribute `lang`.
    #[must_use]
    pub fn tag(self) -> &'static str {
        SOURCES[self.index].tag
    }

    /// Value of the HTML attribute `dir`.
    #[must_use]
    pub fn direction(self) -> &'static str {
        SOURCES[self.index].direction
    }

    /// Returns a message without variables. An unknown `id` is a bug: a debug build panics, and a
    /// release build returns the id.
    #[must_use]
    pub fn text(self, id: &'static str) -> &'static str {
        let text = self.catalogue().text(id);
        debug_assert!(text.is_some(), "`{id}` is no message without variables");
        text.unwrap_or(id)
    }

    /// Formats a message with the names and values of its variables.
    #[must_use]
    pub fn format(self, id: &'static str, values: &[(&str, &str)]) -> String {
        self.message(id, &values.iter().copied().collect())
    }

    /// Formats a message whose wording depends on the number `$count`.
    #[must_use]
    pub fn plural(self, id: &'static str, count: u64, values: &[(&str, &str)]) -> String {
        let mut values: FluentArgs<'_> = values.iter().copied().collect();
        values.set("count", count);
        self.message(id, &values)
    }

    /// Formats a duration in the largest unit that divides it evenly, such as `90 minutes` or `12
    /// hours`.
    #[must_use]
    pub fn duration(self, ms: u64) -> String {
        let minutes = (ms / 60_000).max(1);
        let (id, count) = match minutes {
            _ if minutes.is_multiple_of(24 * 60) => ("time-days", minutes / (24 * 60)),
            _ if minutes.is_multiple_of(60) => ("time-hours", minutes / 60),
            _ => ("time-minutes", minutes),
        };
        self.plural(id, count, &[])
    }

    /// Formats a date in digits, such as `2026-12-31` or `31.12.2026`.
    #[must_use]
    pub fn date(self, year: i16, month: i8, day: i8) -> String {
        let year = format!("{year:04}");
        let month = format!("{month:02}");
        let day = format!("{day:02}");
        self.format(
            "time-date",
            &[("year", &year), ("month", &month), ("day", &day)],
        )
    }

    fn message(self, id: &'static str, values: &FluentArgs<'_>) -> String {
        let text = self.catalogue().format(id, values);
        debug_assert!(text.is_some(), "`{id}` is no message with {values:?}");
        text.unwrap_or_else(|| id.to_owned())
    }

    fn catalogue(self) -> &'static Catalogue {
        Catalogue::get(self.index)
    }
}

impl fmt::Debug for Language {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.tag())
    }
}

#[cfg(test)]
mod tests {
    use super::Language;

    #[test]
    fn durations_have_the_largest_unit_that_fits() {
        for (tag, minutes, expected) in [
            ("en", 0, "1 minute"),
            ("en", 10, "10 minutes"),
            ("en", 60, "1 hour"),
            ("en", 90, "90 minutes"),
            ("en", 12 * 60, "12 hours"),
            ("en", 24 * 60, "1 day"),
            ("en", 30 * 24 * 60, "30 days"),
            ("de", 24 * 60, "1 Tag"),
            ("de", 7 * 24 * 60, "7 Tage"),
            ("es", 2 * 60, "2 horas"),
            ("fr", 60, "1 heure"),
            ("pt", 5, "5 minutos"),
            ("en-XA", 2 * 24 * 60, "2 ðáýš"),
        ] {
            let language = Language::find(tag).unwrap();
            assert_eq!(language.duration(minutes * 60_000), expected);
        }
    }
}

//! The content of an email, apart from its layout.

use quorid_directory::Time;
use quorid_languages::Language;

use super::time;
use crate::one_line;

const MINUTE_MS: u64 = 60 * 1_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// An email, whose parts appear in the order of the fields.
///
/// All texts are plain. Their line breaks are removed, so that a user-chosen name cannot inject a
/// line.
#[derive(Debug, Clone)]
pub struct Email {
    pub(super) language: Language,
    /// The subject line, which is also the heading.
    pub(super) subject: String,
    pub(super) greeting: Option<String>,
    /// An admin's own message, which keeps its lines.
    pub(super) message: Option<String>,
    pub(super) paragraphs: Vec<String>,
    pub(super) facts: Vec<Fact>,
    pub(super) button: Option<Button>,
    pub(super) notes: Vec<String>,
}

/// A row in the email's table of details.
#[derive(Debug, Clone)]
pub(super) struct Fact {
    pub(super) label: &'static str,
    pub(super) value: String,
}

#[derive(Debug, Clone)]
pub(super) struct Button {
    pub(super) label: &'static str,
    pub(super) url: String,
}

impl Email {
    /// Begins an email.
    #[must_use]
    pub fn new(language: Language, subject: &str) -> Self {
        Self {
            language,
            subject: one_line(subject),
            greeting: None,
            message: None,
            paragraphs: Vec::new(),
            facts: Vec::new(),
            button: None,
            notes: Vec::new(),
        }
    }

    /// Greets the recipient by name.
    #[must_use]
    pub fn greet(mut self, name: &str) -> Self {
        let greeting = self.language.format("email-greeting", &[("name", name)]);
        self.greeting = Some(one_line(&greeting));
        self
    }

    /// Adds a paragraph.
    #[must_use]
    pub fn paragraph(mut self, text: &str) -> Self {
        self.paragraphs.push(prose(text));
        self
    }

    /// Adds a row to the table of details.
    #[must_use]
    pub fn fact(mut self, label: &'static str, value: &str) -> Self {
        let value = one_line(value);
        self.facts.push(Fact { label, value });
        self
    }

    /// Adds a row with a time to the table of details.
    pub(super) fn time_fact(self, label: &'static str, value: Time) -> Self {
        let value = time(self.language, value);
        self.fact(label, &value)
    }

    /// Sets the only button.
    #[must_use]
    pub fn button(mut self, label: &'static str, url: &str) -> Self {
        let url = url.to_owned();
        self.button = Some(Button { label, url });
        self
    }

    /// Adds small print below the button.
    #[must_use]
    pub fn note(mut self, text: &str) -> Self {
        self.notes.push(one_line(text));
        self
    }

    /// Notes that the button's link works once, and for how long.
    #[must_use]
    pub fn expiry(self, expires: Time, left_ms: u64) -> Self {
        let language = self.language;
        let values = [
            ("duration", &*language.duration(round(left_ms))),
            ("time", &time(language, expires)),
        ];
        self.note(&language.format("email-expiry", &values))
    }
}

/// Joins text into one line, and removes the doubled period of a sentence that ends with a name
/// such as `Acme Inc.`.
pub(super) fn prose(text: &str) -> String {
    let line = one_line(text) + " ";
    line.replace(".. ", ". ").trim_end().to_owned()
}

/// Rounds a link's remaining lifetime to days, hours or minutes. The link was created a moment
/// before its email, which should still say "7 days" and not "6 days and 23 hours".
fn round(ms: u64) -> u64 {
    let unit = if ms >= 2 * DAY_MS {
        DAY_MS
    } else if ms >= 2 * HOUR_MS {
        HOUR_MS
    } else {
        MINUTE_MS
    };
    (ms + unit / 2) / unit * unit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_a_period_ends_a_sentence() {
        assert_eq!(
            prose("At Acme Inc.. From Acme Inc.."),
            "At Acme Inc. From Acme Inc."
        );
    }

    #[test]
    fn an_expiry_has_a_round_duration_and_a_date_in_words() {
        for (tag, left_ms, expected) in [
            (
                "en",
                7 * DAY_MS - 900,
                "in 7 days (November 14, 2023 at 22:13 UTC)",
            ),
            ("en", DAY_MS - 900, "in 1 day ("),
            ("en", HOUR_MS - 900, "in 1 hour ("),
            ("en", HOUR_MS - 71_000, "in 59 minutes ("),
            (
                "de",
                7 * DAY_MS,
                "7 Tage gültig (bis 14. November 2023 um 22:13 UTC)",
            ),
        ] {
            let email = Email::new(Language::find(tag).unwrap(), "");
            let notes = email.expiry(Time(1_700_000_000_000), left_ms).notes;
            assert!(notes[0].contains(expected), "{notes:?}");
        }
    }
}

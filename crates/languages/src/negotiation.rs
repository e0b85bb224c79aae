//! Choice of the language for a request.

use crate::Language;

/// Maximum number of entries of `Accept-Language` that are read.
const RANGES_MAX: usize = 32;

/// Language preferences, highest priority first. Each may be empty.
#[derive(Debug, Default, Clone, Copy)]
pub struct Preferences<'a> {
    /// An app's parameter `ui_locales`: tags with spaces between them (OpenID Connect Core, section
    /// 3.1.2.1).
    pub ui_locales: &'a str,
    /// The account's attribute `locale`.
    pub account: &'a str,
    /// The header `Accept-Language` (RFC 9110, section 12.5.4).
    pub browser: &'a str,
}

impl Preferences<'_> {
    /// Returns the first language that has a catalogue.
    #[must_use]
    pub fn choose(self) -> Option<Language> {
        let mut tags = self.ui_locales.split(' ').chain([self.account]);
        tags.find_map(Language::find)
            .or_else(|| best_accepted(self.browser))
    }
}

/// Returns the supported language with the highest weight in an `Accept-Language` header, or the
/// first of those that tie.
fn best_accepted(header: &str) -> Option<Language> {
    let weighted = header.split(',').take(RANGES_MAX).filter_map(|range| {
        let (tag, weight) = range.split_once(';').unwrap_or((range, "q=1"));
        let weight = weight.trim().strip_prefix(['q', 'Q'])?.strip_prefix('=')?;
        let weight: f32 = weight.parse().ok()?;
        let language = Language::find(tag.trim())?;
        (weight > 0.0 && weight <= 1.0).then_some((language, weight))
    });
    // This is `min_by` in reverse order, because `max_by` would return the last of equal weights.
    let best = weighted.min_by(|(_, a), (_, b)| b.total_cmp(a));
    best.map(|(language, _)| language)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(ui_locales: &str, account: &str, browser: &str) -> &'static str {
        let preferences = Preferences {
            ui_locales,
            account,
            browser,
        };
        preferences.choose().map_or("none", Language::tag)
    }

    #[test]
    fn the_app_comes_before_the_account_and_the_account_before_the_browser() {
        for (ui_locales, account, browser, expected) in [
            ("fr", "de", "es", "fr"),
            ("se fr-CA de", "de", "es", "fr"),
            ("se", "de-AT", "es", "de"),
            ("", "en-GB", "es", "en"),
            ("", "mi-NZ", "es", "es"),
            ("se", "mi-NZ", "ja", "none"),
            ("", "", "", "none"),
        ] {
            assert_eq!(chosen(ui_locales, account, browser), expected);
        }
    }

    #[test]
    fn the_browsers_weights_decide() {
        for (header, expected) in [
            ("pt-BR,pt;q=0.9,en;q=0.8", "pt"),
            ("en;q=0.5, DE-ch ; Q=0.7", "de"),
            ("ja, fr;q=0.1", "fr"),
            ("es, fr", "es"),
            ("de;q=0", "none"),
            ("de;q=NaN, es;q=2, pt;q=, en;x, fr;q=0.001", "fr"),
            ("*", "none"),
            ("deu, d, -de,;,", "none"),
        ] {
            assert_eq!(chosen("", "", header), expected, "{header}");
        }
    }

    #[test]
    fn the_pseudo_language_needs_its_whole_tag() {
        assert_eq!(chosen("", "", "en-xa"), "en-XA");
        for header in ["en", "en-US", "en-XB", "en-XA-x-a"] {
            assert_eq!(chosen("", "", header), "en", "{header}");
        }
        assert!(Language::all().all(|language| language.tag() != "en-XA"));
    }
}

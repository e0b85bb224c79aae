//! Text patterns, and the rules by which they compare text.

use super::{TextDerivation, lower, matching, merge_sigmas};

/// Maximum number of words that a search box compares. More would hardly narrow the result.
const WORDS_MAX: usize = 8;

/// A text pattern with wildcards: a prefix, middle parts in a given order, and a suffix. They are
/// in the form in which the pattern compares text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WildcardTextPattern {
    /// Applied to a stored value before it is compared.
    pub(super) derivation: TextDerivation,
    /// The text before the first wildcard; the whole text if `is_whole`.
    pub(super) prefix: String,
    pub(super) middle: Vec<String>,
    pub(super) suffix: String,
    /// Whether the pattern has no wildcards, so that no other text may follow its prefix.
    pub(super) is_whole: bool,
    pub(super) comparison: Comparison,
}

/// The differences that a pattern ignores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    /// Upper and lower case.
    Case,
    /// Case, and `ς` counts as `σ`. Only searches use this: the patterns that select groups for
    /// token claims use `Case`, so that their results do not change.
    CaseAndSigma,
    /// Case, Unicode forms and insignificant spaces (RFC 4518).
    Ldap,
    /// Accents, punctuation, and all differences that LDAP ignores.
    Loose,
}

impl WildcardTextPattern {
    /// A pattern for texts that begin with `prefix`, contain the parts of `middle` in order, and
    /// end with `suffix`. An empty string matches any text. It ignores only case.
    pub fn new(prefix: &str, middle: &[&str], suffix: &str) -> Self {
        let folded = |text: &str| lower(text).collect();
        Self {
            derivation: TextDerivation::Unchanged,
            prefix: folded(prefix),
            middle: middle.iter().map(|text| folded(text)).collect(),
            suffix: folded(suffix),
            is_whole: false,
            comparison: Comparison::Case,
        }
    }

    /// The pattern `*`, which matches any text.
    pub(super) fn any() -> Self {
        Self::new("", &[], "")
    }

    /// A pattern that matches only this text, in upper or lower case.
    pub fn exactly(text: &str) -> Self {
        Self {
            is_whole: true,
            ..Self::new(text, &[], "")
        }
    }

    /// LDAP's `caseIgnoreMatch`, which compares texts after preparing them by RFC 4518.
    pub fn ldap_equality(text: &str) -> Self {
        Self {
            prefix: matching::prepare(text),
            comparison: Comparison::Ldap,
            ..Self::exactly("")
        }
    }

    /// LDAP's `caseIgnoreSubstringsMatch`, with the arguments of [`new`](Self::new).
    pub fn ldap_substrings(prefix: &str, middle: &[&str], suffix: &str) -> Self {
        let mut pattern = Self::any();
        pattern.comparison = Comparison::Ldap;
        if !prefix.is_empty() {
            // The value is compared with a space at each end, so the prefix and suffix get one too.
            pattern.prefix = matching::prepare_part(&format!(" {prefix}"));
        }
        pattern.middle = middle.iter().copied().map(matching::prepare_part).collect();
        if !suffix.is_empty() {
            pattern.suffix = matching::prepare_part(&format!("{suffix} "));
        }
        pattern
    }

    /// A pattern for each word in a search box. It matches texts that contain the word, whatever
    /// their case, accents and punctuation. A text that has only punctuation is taken literally.
    pub fn search_words(text: &str) -> Vec<Self> {
        let unaccented = matching::unaccented(text);
        let patterns: Vec<_> = unaccented
            .split([' ', ',', ';'])
            .map(matching::without_punctuation)
            .filter(|word| !word.is_empty())
            .take(WORDS_MAX)
            .map(|word| Self {
                middle: vec![word],
                comparison: Comparison::Loose,
                ..Self::any()
            })
            .collect();
        if patterns.is_empty() && !text.trim().is_empty() {
            return vec![Self::new("", &[text.trim()], "")];
        }
        patterns
    }

    /// Returns this pattern, changed to match a text that is derived from the stored attribute,
    /// such as its last word, instead of the stored text.
    pub fn derived_by(self, derivation: TextDerivation) -> Self {
        Self { derivation, ..self }
    }

    /// The prepared text, if this pattern is an [LDAP equality](Self::ldap_equality) on the stored
    /// text, not on a derived one.
    pub(super) fn as_ldap_equality(&self) -> Option<&str> {
        let is_equality = self.is_whole
            && self.comparison == Comparison::Ldap
            && self.derivation == TextDerivation::Unchanged;
        is_equality.then_some(self.prefix.as_str())
    }

    /// A copy of this pattern in which `σ` and `ς`, the lower-case forms of `Σ`, match each other.
    /// `None` if the pattern has no sigma, or its comparison is not [`Comparison::Case`].
    pub(super) fn merging_sigmas(&self) -> Option<Self> {
        let mut parts = self.middle.iter().chain([&self.prefix, &self.suffix]);
        let has_sigma = parts.any(|part| part.contains(['σ', 'ς']));
        (has_sigma && self.comparison == Comparison::Case).then(|| Self {
            prefix: merge_sigmas(&self.prefix),
            middle: self.middle.iter().map(|part| merge_sigmas(part)).collect(),
            suffix: merge_sigmas(&self.suffix),
            comparison: Comparison::CaseAndSigma,
            ..*self
        })
    }

    /// Whether the text that an interface shows for this attribute value matches this pattern.
    pub fn matches(&self, text: &str) -> bool {
        let text = self.derivation.apply(text);
        let lower_case = || lower(&text).collect::<String>();
        match self.comparison {
            Comparison::Case => self.matches_form(&lower_case()),
            Comparison::CaseAndSigma => self.matches_form(&merge_sigmas(&lower_case())),
            Comparison::Ldap if self.is_whole => matching::prepares_to(&text, &self.prefix),
            Comparison::Ldap => self.matches_form(&matching::padded(&text)),
            Comparison::Loose => matching::loose_spellings(&text)
                .any(|spelling| self.matches_form(&matching::without_punctuation(&spelling))),
        }
    }

    /// Matches a text that is in the same form as the pattern's parts.
    fn matches_form(&self, text: &str) -> bool {
        if self.is_whole {
            return text == self.prefix;
        }
        if !text.starts_with(&self.prefix) {
            return false;
        }
        let mut rest = &text[self.consumed_by(&self.prefix)..];
        for part in &self.middle {
            let Some(start) = rest.find(part.as_str()) else {
                return false;
            };
            rest = &rest[start + self.consumed_by(part)..];
        }
        rest.ends_with(&self.suffix)
    }

    /// Number of bytes that a part takes from the text. In LDAP, one space can both end a part and
    /// begin the next.
    fn consumed_by(&self, part: &str) -> usize {
        if self.comparison == Comparison::Ldap {
            part.trim_end().len()
        } else {
            part.len()
        }
    }

    /// A part of this pattern in the form that an index has: without the spaces that an LDAP
    /// pattern adds to mark word boundaries.
    pub(super) fn unpadded<'p>(&self, part: &'p str) -> &'p str {
        if self.comparison == Comparison::Ldap {
            part.trim()
        } else {
            part
        }
    }
}

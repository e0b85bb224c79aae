//! The pseudo-language: English with an accent on every letter. On a page in this language, text
//! without accents is missing from the catalogues, and so cannot be translated.

use std::borrow::Cow;

/// Tag that Android and Chromium use for accented English. `XA` is a region for private use.
pub(crate) const TAG: &str = "en-XA";

const LOWERCASE: &str = "áƀçðéƒĝĥíĵķĺɱñóþǫŕšţúṽŵẋýž";
const UPPERCASE: &str = "ÁƁÇÐÉƑĜĤÍĴĶĹṀÑÓÞǪŔŠŢÚṼŴẊÝŽ";

/// Replaces every ASCII letter by a similar one outside of ASCII.
pub(crate) fn accented(text: &str) -> Cow<'_, str> {
    let replace = |c: char| {
        let replacement = match c {
            'a'..='z' => LOWERCASE.chars().nth(c as usize - 'a' as usize),
            'A'..='Z' => UPPERCASE.chars().nth(c as usize - 'A' as usize),
            _ => None,
        };
        replacement.unwrap_or(c)
    };
    text.chars().map(replace).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_letter_is_replaced() {
        let letters: String = ('a'..='z').chain('A'..='Z').collect();
        assert_eq!(accented(&letters), format!("{LOWERCASE}{UPPERCASE}"));
        assert!(!accented(&letters).chars().any(|c| c.is_ascii()));
    }
}

//! Characters that readers cannot see. They get into values when users paste text from documents
//! and web pages.

use super::ValueError;
use crate::model::value::AttributeValue;

/// Earlier versions accepted invisible characters and U+FFFD, so a directory may still store such
/// values. These methods let clients refer to them, although they no longer parse.
impl ValueError {
    /// Returns the text as a value to search for if it was rejected only for such a character,
    /// otherwise this error.
    pub fn or_search_value(self, text: &str) -> Result<AttributeValue, Self> {
        if matches!(self, Self::Invisible { .. } | Self::Damaged { .. }) {
            Ok(AttributeValue::Text(text.trim().to_owned()))
        } else {
            Err(self)
        }
    }

    /// Returns the stored value that equals the rejected text, otherwise this error. So clients can
    /// send a value back, or delete it.
    pub fn or_stored_value(
        self,
        stored: &[AttributeValue],
        text: &str,
    ) -> Result<AttributeValue, Self> {
        stored
            .iter()
            .find(|value| value.as_text() == Some(text))
            .cloned()
            .ok_or(self)
    }
}

/// Whether a character has no glyph and no effect on the shape of its neighbours: the soft hyphen,
/// marks for the writing direction, spaces without width, fillers, the byte order mark, and tags.
fn is_invisible(character: char) -> bool {
    matches!(
        character,
        '\u{ad}'
            | '\u{34f}'
            | '\u{61c}'
            | '\u{115f}'..='\u{1160}'
            | '\u{180e}'
            | '\u{200b}'
            | '\u{200e}'..='\u{200f}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}'
            | '\u{3164}'
            | '\u{feff}'
            | '\u{ffa0}'
            | '\u{e0000}'..='\u{e007f}'
    )
}

/// Whether a character changes the shape of the one before it. Persian, Indic scripts and emoji
/// need these.
fn is_joiner_or_selector(character: char) -> bool {
    matches!(character, '\u{200c}' | '\u{200d}' | '\u{fe00}'..='\u{fe0f}')
}

/// Removes white space and invisible characters from both ends of a text.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || is_invisible(c))
}

/// Rejects a name that would look like another one because of an invisible character or an unusual
/// space.
pub(super) fn check_visible(name: String) -> Result<String, ValueError> {
    let mut previous: Option<char> = None;
    for (index, character) in name.chars().enumerate() {
        // The ideographic space is wider than the plain one, and usual in Chinese and Japanese.
        let is_odd_space = character.is_whitespace() && !matches!(character, ' ' | '\u{3000}');
        // A joiner or selector does nothing after an ASCII character or at the start of the name.
        let has_no_effect =
            is_joiner_or_selector(character) && previous.is_none_or(|c| c.is_ascii());
        if is_invisible(character) || is_odd_space || has_no_effect {
            return Err(ValueError::Invisible {
                code_point: character.into(),
                position: index + 1,
            });
        }
        previous = Some(character);
    }
    Ok(name)
}

/// Rejects a text with the replacement character, which only a failed conversion leaves.
pub(super) fn check_undamaged(text: &str) -> Result<(), ValueError> {
    match text.split_once(char::REPLACEMENT_CHARACTER) {
        None => Ok(()),
        Some((before, _)) => Err(ValueError::Damaged {
            position: before.chars().count() + 1,
        }),
    }
}

#[cfg(test)]
mod tests {
    use crate::{AttributeSyntax, AttributeValue};

    #[test]
    fn a_stored_value_that_would_be_refused_can_be_found_and_sent_back() {
        for text in ["Head\u{a0}office", "Caf\u{fffd}"] {
            let error = || AttributeSyntax::GroupName.parse(text).expect_err(text);
            let stored = AttributeValue::Text(text.to_owned());
            assert_eq!(error().or_search_value(text).as_ref(), Ok(&stored));
            assert_eq!(
                error().or_stored_value(std::slice::from_ref(&stored), text),
                Ok(stored)
            );
            assert_eq!(error().or_stored_value(&[], text), Err(error()));
        }
    }
}

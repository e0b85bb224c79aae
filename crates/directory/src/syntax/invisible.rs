//! Characters that readers cannot see. They get into values when people paste text from documents and web pages.

use super::InvalidAttributeValue;

/// Whether a character has no glyph and no effect on the shape of its neighbours: the soft hyphen, marks for the
/// writing direction, spaces without width, fillers, the byte order mark, and tags.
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

/// Whether a character changes the shape of the one before it. Persian, Indic scripts and emoji need these.
fn is_joiner_or_selector(character: char) -> bool {
    matches!(character, '\u{200c}' | '\u{200d}' | '\u{fe00}'..='\u{fe0f}')
}

/// Removes white space and invisible characters from both ends of a text.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|it: char| it.is_whitespace() || is_invisible(it))
}

/// Refuses a name that would look like another one because of an invisible character or an unusual space.
pub(super) fn check_visible(name: String) -> Result<String, InvalidAttributeValue> {
    let mut before = ' ';
    for (index, character) in name.chars().enumerate() {
        // The ideographic space is wider than the plain one, and usual in Chinese and Japanese.
        let is_odd_space = character.is_whitespace() && !matches!(character, ' ' | '\u{3000}');
        let has_no_effect = is_joiner_or_selector(character) && before.is_ascii();
        if is_invisible(character) || is_odd_space || has_no_effect {
            return Err(InvalidAttributeValue::Invisible {
                code_point: character.into(),
                position: index + 1,
            });
        }
        before = character;
    }
    Ok(name)
}

/// Refuses a text with the replacement character, which only a failed conversion leaves.
pub(super) fn check_undamaged(text: &str) -> Result<(), InvalidAttributeValue> {
    match text.split_once(char::REPLACEMENT_CHARACTER) {
        None => Ok(()),
        Some((before, _)) => Err(InvalidAttributeValue::Damaged {
            position: before.chars().count() + 1,
        }),
    }
}

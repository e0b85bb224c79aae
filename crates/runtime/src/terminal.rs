//! Characters that are unsafe to print on a terminal.

/// Escapes the characters that a terminal would interpret and that JSON itself does not escape.
/// They occur only within strings, so the result is valid JSON.
#[must_use]
pub fn escape_json(json: String) -> String {
    if !json.chars().any(acts_on_terminals) {
        return json;
    }
    json.chars()
        .map(|c| {
            if acts_on_terminals(c) {
                format!("\\u{:04x}", u32::from(c))
            } else {
                c.to_string()
            }
        })
        .collect()
}

/// Whether a terminal interprets this character or changes how the text around it appears: control
/// characters, marks and overrides for the writing direction, line and paragraph separators, and
/// the byte order mark.
#[must_use]
pub fn acts_on_terminals(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

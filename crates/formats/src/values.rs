//! Values as spreadsheets and other systems write them into files.

use quorid_directory::{AttributeSyntax, SchemaAttribute, Time};

use super::dates::{Boundary, Calendar};

/// Words for true and false, in lower case. Spreadsheets translate `TRUE` and `FALSE` into the
/// language of their user.
const TRUE: [&str; 15] = [
    "true",
    "yes",
    "y",
    "1",
    "wahr",
    "ja",
    "vrai",
    "oui",
    "verdadero",
    "sí",
    "verdadeiro",
    "sim",
    "vero",
    "waar",
    "prawda",
];
const FALSE: [&str; 14] = [
    "false", "no", "n", "0", "falsch", "nein", "faux", "non", "falso", "não", "onwaar", "nee",
    "fałsz", "nie",
];
/// Leading characters that make a spreadsheet treat a cell as a formula.
const FORMULA_PREFIXES: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// Converts a value to the spelling that servers accept. A value that has no such spelling is only
/// trimmed.
pub(super) fn normalize(attribute: &SchemaAttribute, text: &str) -> String {
    let text = text.trim();
    let converted = if attribute.syntax == AttributeSyntax::Flag {
        flag(text).map(|flag| flag.to_string())
    } else if attribute.syntax == AttributeSyntax::Time && attribute.syntax.parse(text).is_err() {
        let time = Calendar::default().convert(text, Boundary::End);
        time.ok().flatten()
    } else {
        None
    };
    converted.unwrap_or_else(|| text.to_owned())
}

/// Prefixes a cell with an apostrophe if a spreadsheet would treat it as a formula. An import
/// removes the apostrophe.
#[must_use]
pub fn with_text_mark(cell: &str) -> String {
    if cell.trim_start_matches('\'').starts_with(FORMULA_PREFIXES) {
        format!("'{cell}")
    } else {
        cell.to_owned()
    }
}

/// Removes what makes a spreadsheet keep a cell as text: the apostrophe before `=1+1`, or the
/// formula `="007"`.
pub(super) fn without_text_mark(cell: &str) -> &str {
    let marked = cell.strip_prefix('\'');
    let marked = marked.filter(|rest| rest.trim_start_matches('\'').starts_with(FORMULA_PREFIXES));
    let formula = || {
        cell.strip_prefix("=\"")?
            .strip_suffix('"')
            .filter(|inner| !inner.contains('"'))
    };
    marked.or_else(formula).unwrap_or(cell)
}

pub(super) fn flag(text: &str) -> Option<bool> {
    let word = text.trim().to_lowercase();
    let is_true = TRUE.contains(&word.as_str());
    (is_true || FALSE.contains(&word.as_str())).then_some(is_true)
}

/// Whether `userAccountControl` of Active Directory has the flag `ACCOUNTDISABLE`.
pub(super) fn is_disabled_by_account_control(text: &str) -> Result<bool, String> {
    const ACCOUNT_DISABLE: i64 = 2;
    let flags = text.trim().parse::<i64>();
    let flags = flags.map_err(|_| format!("userAccountControl `{text}` is not a number"))?;
    Ok(flags & ACCOUNT_DISABLE != 0)
}

/// Converts `accountExpires` of Active Directory, in units of 100 ns since 1601. `None` if the
/// account never expires.
pub(super) fn account_expires(text: &str) -> Result<Option<String>, String> {
    const MS_FROM_1601_TO_1970: u64 = 11_644_473_600_000;
    /// The end of the year 9999. Active Directory writes 0 or the highest number for "never".
    const NEVER_MS: u64 = 253_402_300_799_000;
    let ticks = text.trim().parse::<u64>();
    let ticks = ticks.map_err(|_| format!("accountExpires `{text}` is not a whole number"))?;
    let ms = (ticks / 10_000).saturating_sub(MS_FROM_1601_TO_1970);
    Ok((ticks > 0 && ms < NEVER_MS).then(|| Time(ms).to_string()))
}

/// Formats a line of CSV, with values escaped so that spreadsheets do not run them as formulas.
pub fn csv_line(values: &[impl AsRef<str>]) -> Vec<u8> {
    const MEMORY: &str = "memory takes what is written to it";
    let mut writer = csv::Writer::from_writer(Vec::new());
    let cells = values.iter().map(|value| with_text_mark(value.as_ref()));
    writer.write_record(cells).expect(MEMORY);
    writer.into_inner().expect(MEMORY)
}

#[cfg(test)]
mod tests {
    use quorid_directory::Schema;

    use super::*;

    #[test]
    fn spellings_of_spreadsheets_are_converted_unless_they_are_ambiguous() {
        for (name, text, expected) in [
            ("disabled", "WAHR", "true"),
            ("disabled", " Faux", "false"),
            ("disabled", "perhaps", "perhaps"),
            ("expires", "31.12.2026", "2026-12-31T00:00:00Z"),
            ("expires", "2026/1/2 8:05", "2026-01-02T08:05:00Z"),
            ("expires", "01/02/2026", "01/02/2026"),
            ("expires", "31.12.26", "31.12.26"),
            ("title", " '=1 ", "'=1"),
        ] {
            let attribute = Schema::builtin().by_name(name).expect("an attribute");
            assert_eq!(normalize(attribute, text), expected, "{text}");
        }
    }

    #[test]
    fn marked_cells_are_no_formulas_and_are_read_as_they_were() {
        for cell in ["=1+1", "+351", "-1", "@x", "'=1", "=\"a\"", "'t", "Ana"] {
            let marked = with_text_mark(cell);
            assert!(!marked.starts_with(FORMULA_PREFIXES), "{cell}");
            assert_eq!(without_text_mark(&marked), cell);
        }
        assert_eq!(without_text_mark("=\"007\""), "007");
    }
}

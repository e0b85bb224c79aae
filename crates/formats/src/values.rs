//! Values as spreadsheets and other programs write them into files.

use quorid_directory::{AttributeSyntax, SchemaAttribute, Time};

use super::column_names::loosely;

/// Words for true and false, in lower case. Spreadsheets translate `TRUE` and `FALSE` into the language of their user.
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
/// Words of a status column for accounts that may log in, and for those that may not. People whom Okta only asks
/// for a new password may log in.
const ACTIVE: [&str; 7] = [
    "active",
    "enabled",
    "passwordexpired",
    "passwordreset",
    "pendinguseraction",
    "provisioned",
    "recovery",
];
const INACTIVE: [&str; 15] = [
    "archived",
    "banned",
    "blocked",
    "closed",
    "deactivated",
    "deleted",
    "deprovisioned",
    "disabled",
    "expired",
    "inactive",
    "locked",
    "lockedout",
    "staged",
    "suspended",
    "terminated",
];
/// Characters with which a spreadsheet takes a cell for a formula.
const FORMULA: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// Converts a value to the spelling that servers accept. A value that has no such spelling is only trimmed.
pub(super) fn usual(attribute: &SchemaAttribute, text: &str) -> String {
    let text = text.trim();
    let converted = if attribute.syntax == AttributeSyntax::Flag {
        flag(text).map(|it| it.to_string())
    } else {
        time(text).filter(|_| attribute.syntax == AttributeSyntax::Time)
    };
    converted.unwrap_or_else(|| text.to_owned())
}

/// Marks a cell as text, by an apostrophe, if a spreadsheet would take it for a formula. An import removes the mark.
#[must_use]
pub fn with_text_mark(cell: &str) -> String {
    if cell.trim_start_matches('\'').starts_with(FORMULA) {
        format!("'{cell}")
    } else {
        cell.to_owned()
    }
}

/// Removes what makes a spreadsheet keep a cell as text: the apostrophe before `=1+1`, or the formula `="007"`.
pub(super) fn without_text_mark(cell: &str) -> &str {
    let marked = cell.strip_prefix('\'');
    let marked = marked.filter(|it| it.trim_start_matches('\'').starts_with(FORMULA));
    let formula = || {
        cell.strip_prefix("=\"")?
            .strip_suffix('"')
            .filter(|it| !it.contains('"'))
    };
    marked.or_else(formula).unwrap_or(cell)
}

fn flag(text: &str) -> Option<bool> {
    let word = text.trim().to_lowercase();
    let is_true = TRUE.contains(&word.as_str());
    (is_true || FALSE.contains(&word.as_str())).then_some(is_true)
}

/// Converts `31.12.2026`, `2026/12/31` and either with a time such as `18:00`, in UTC. `01/02/2026` is not converted,
/// because countries disagree on which number is the month.
fn time(text: &str) -> Option<String> {
    let (day, time) = text.split_once(' ').unwrap_or((text, "0:0"));
    let numbers = |text: &str, separators: &[char]| -> Option<Vec<u16>> {
        text.split(separators).map(|it| it.parse().ok()).collect()
    };
    let (year, month, day) = match (
        numbers(day, &['.']).as_deref(),
        numbers(day, &['-', '/']).as_deref(),
    ) {
        (Some(&[day, month, year @ 1000..=9999]), _)
        | (_, Some(&[year @ 1000..=9999, month, day])) => (year, month, day),
        _ => return None,
    };
    let (hour, minute, second) = match *numbers(time, &[':'])? {
        [hour, minute] => (hour, minute, 0),
        [hour, minute, second] => (hour, minute, second),
        _ => return None,
    };
    Some(format!(
        "{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z"
    ))
}

/// Parses a value of a column such as `active` or `Status`.
pub(super) fn is_active(text: &str) -> Result<bool, String> {
    let word = loosely(text);
    let is_active = ACTIVE.contains(&word.as_str());
    let by_status = (is_active || INACTIVE.contains(&word.as_str())).then_some(is_active);
    by_status.or_else(|| flag(text)).ok_or_else(|| {
        format!("`{text}` does not say whether the account is active; use true or false")
    })
}

/// Whether `userAccountControl` of Active Directory has the flag `ACCOUNTDISABLE`.
pub(super) fn is_disabled_by_account_control(text: &str) -> Result<bool, String> {
    const ACCOUNT_DISABLE: i64 = 2;
    let flags = text.trim().parse::<i64>();
    let flags = flags.map_err(|_| format!("userAccountControl `{text}` is not a number"))?;
    Ok(flags & ACCOUNT_DISABLE != 0)
}

/// Converts `accountExpires` of Active Directory, in units of 100 ns since 1601. `None` if the account never expires.
pub(super) fn account_expires(text: &str) -> Result<Option<String>, String> {
    const MS_FROM_1601_TO_1970: u64 = 11_644_473_600_000;
    /// The end of the year 9999. Active Directory writes 0 or the highest number for "never".
    const NEVER_MS: u64 = 253_402_300_799_000;
    let ticks = text.trim().parse::<u64>();
    let ticks = ticks.map_err(|_| format!("accountExpires `{text}` is not a whole number"))?;
    let ms = (ticks / 10_000).saturating_sub(MS_FROM_1601_TO_1970);
    Ok((ticks > 0 && ms < NEVER_MS).then(|| Time(ms).to_string()))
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
            assert_eq!(usual(attribute, text), expected, "{text}");
        }
    }

    #[test]
    fn marked_cells_are_no_formulas_and_are_read_as_they_were() {
        for cell in ["=1+1", "+351", "-1", "@x", "'=1", "=\"a\"", "'t", "Ana"] {
            let marked = with_text_mark(cell);
            assert!(!marked.starts_with(FORMULA), "{cell}");
            assert_eq!(without_text_mark(&marked), cell);
        }
        assert_eq!(without_text_mark("=\"007\""), "007");
    }
}

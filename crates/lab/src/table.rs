//! Tables in plain text, without ruled lines and with two spaces between columns.

use std::fmt;

use comfy_table::{ContentArrangement, presets};

use crate::terminal::escape;

/// Header of a column, and the function that returns its cell for an item.
pub type TextColumn<T> = (&'static str, fn(&T) -> String);

/// A text table with a header row.
pub struct TextTable(comfy_table::Table);

impl TextTable {
    /// Creates an empty table whose header has these column names.
    pub fn new(columns: &[&str]) -> Self {
        let mut table = comfy_table::Table::new();
        // Table cells are not wrapped, so that tools such as `awk` can read the table. A terminal
        // wraps long lines itself.
        table
            .load_style(presets::NOTHING)
            .set_content_arrangement(ContentArrangement::Disabled)
            .set_header(columns.iter().map(|name| name.to_uppercase()));
        for column in table.column_iter_mut() {
            column.set_padding((0, 2));
        }
        Self(table)
    }

    /// Creates a table with one row for each item.
    pub fn from_items<T>(items: &[T], columns: &[TextColumn<T>]) -> Self {
        let (headers, cells): (Vec<_>, Vec<_>) = columns.iter().copied().unzip();
        let mut table = Self::new(&headers);
        for item in items {
            table.row(cells.iter().map(|cell| cell(item)));
        }
        table
    }

    /// Adds a row to the table. Control characters in the cells are escaped.
    pub fn row(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) {
        let cells = cells
            .into_iter()
            .map(|cell| escape(cell.as_ref()).into_owned());
        self.0.add_row(cells.collect::<Vec<_>>());
    }
}

impl fmt::Display for TextTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<_> = self
            .0
            .lines()
            .map(|line| line.trim_end().to_owned())
            .collect();
        f.write_str(&lines.join("\n"))
    }
}

/// Formats a size for people, such as `512 B` or `1.5 MiB`.
// The crate `bytesize` is not used, because it formats 1048575 as `1024.0 KiB` and uses units
// beyond TiB.
pub fn bytes(bytes: u64) -> String {
    const UNITS: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];
    if bytes < 1_024 {
        return format!("{bytes} B");
    }
    let mut value = bytes as f64 / 1_024.0;
    let mut unit = 0;
    // From 1023.95 on, a value would be rounded to `1024.0`, so it gets the next unit.
    while value >= 1_023.95 && unit + 1 < UNITS.len() {
        value /= 1_024.0;
        unit += 1;
    }
    format!("{value:.1} {}", UNITS[unit])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = TextTable::new(&["a", "name"]);
        table.row(["1", "x"]);
        table.row(["333", ""]);
        table.row(["", "山田"]);
        assert_eq!(table.to_string(), "A    NAME\n1    x\n333\n     山田");
    }

    #[test]
    fn bytes_have_one_decimal_and_a_unit() {
        for (number, text) in [
            (0, "0 B"),
            (1_023, "1023 B"),
            (1_536, "1.5 KiB"),
            (1_048_575, "1.0 MiB"),
            (5 << 30, "5.0 GiB"),
            (9_000 << 40, "9000.0 TiB"),
        ] {
            assert_eq!(bytes(number), text);
        }
    }
}

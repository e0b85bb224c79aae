//! Detection of the separator and line end of a CSV file, which differ between countries and programs.

/// Separator and line end of a CSV file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CsvDialect {
    /// Byte between two fields of a CSV file.
    pub(super) separator: u8,
    /// Last byte of a line end in the CSV file. Files of old Macs have a carriage return only.
    pub(super) line_end: u8,
    /// Whether spaces follow each separator, as in `login_name, real_name`. They belong to no field.
    pub(super) has_padding: bool,
}

/// Maximum number of lines before the header of a CSV file, such as titles and empty rows.
pub(super) const TITLE_LINES_MAX: usize = 10;

impl CsvDialect {
    /// Detects the dialect from the beginning of a CSV file. A first line such as `sep=;` names the separator.
    /// Otherwise it is the most frequent one of the first line that has several values.
    pub(super) fn of(text: &[u8]) -> Self {
        let lines = || lines(text).take(TITLE_LINES_MAX + 1).map(|(line, _)| line);
        let first = lines().next().unwrap_or_default();
        let header = lines()
            .find(|line| has_several_values(line))
            .unwrap_or(first);
        let separator = named_separator(first).unwrap_or_else(|| usual_separator(header));
        let mut after_first = cells(header, separator).skip(1).peekable();
        Self {
            separator,
            line_end: first_line(text).map_or(b'\n', |(_, line_end)| line_end),
            has_padding: after_first.peek().is_some()
                && after_first.all(|cell| cell.starts_with(b" ")),
        }
    }

    /// Whether the beginning of a file is long enough to detect its dialect.
    pub(super) fn is_decided_by(text: &[u8]) -> bool {
        let mut complete = lines(text)
            .take_while(|(_, is_complete)| *is_complete)
            .enumerate();
        complete.any(|(index, (line, _))| index == TITLE_LINES_MAX || has_several_values(line))
    }
}

/// Returns the lines of a CSV text without their ends, and whether each has its end.
fn lines(mut text: &[u8]) -> impl Iterator<Item = (&[u8], bool)> {
    std::iter::from_fn(move || {
        let Some((length, _)) = first_line(text) else {
            return (!text.is_empty()).then(|| (std::mem::take(&mut text), false));
        };
        let (line, rest) = text.split_at(length);
        text = rest.strip_prefix(b"\r\n").unwrap_or(&rest[1..]);
        Some((line, true))
    })
}

/// Splits a line at the separators that are not in quotes.
fn cells(line: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let mut quoted = false;
    line.split(move |byte| {
        quoted ^= *byte == b'"';
        !quoted && *byte == separator
    })
}

fn has_several_values(line: &[u8]) -> bool {
    let values = cells(line, usual_separator(line)).filter(|it| !it.trim_ascii().is_empty());
    !line.starts_with(b"#") && values.count() > 1
}

/// Returns the length of the first line of a CSV file and the last byte of its line end. `None` if `text` does not
/// contain the whole line.
fn first_line(text: &[u8]) -> Option<(usize, u8)> {
    let mut quoted = false;
    let end = text.iter().position(|byte| {
        quoted ^= *byte == b'"';
        !quoted && matches!(byte, b'\n' | b'\r')
    })?;
    match (text[end], text.get(end + 1)) {
        (b'\r', None) => None,
        (b'\r', Some(next)) if *next != b'\n' => Some((end, b'\r')),
        _ => Some((end, b'\n')),
    }
}

fn named_separator(line: &[u8]) -> Option<u8> {
    match line.split_at_checked(4)? {
        (name, [separator]) if name.eq_ignore_ascii_case(b"sep=") => Some(*separator),
        _ => None,
    }
}

fn usual_separator(line: &[u8]) -> u8 {
    let count = |separator: u8| cells(line, separator).count();
    let mut most = b',';
    for other in *b";\t|" {
        if count(other) > count(most) {
            most = other;
        }
    }
    most
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separator_and_line_end_are_detected_in_the_first_line() {
        for (text, separator, line_end) in [
            ("", b',', b'\n'),
            ("login_name", b',', b'\n'),
            ("login_name,real_name\na;b;c;d", b',', b'\n'),
            ("login_name;real_name\r\na,b,c,d", b';', b'\n'),
            ("login_name\treal_name\r", b'\t', b'\n'),
            ("login_name;real_name\ra;b", b';', b'\r'),
            ("sep=;\r\nlogin_name;real_name", b';', b'\n'),
            ("SEP=|\nlogin_name|real_name", b'|', b'\n'),
            ("Staff\r\n\r\n# a, b\r\na;b\r\n", b';', b'\n'),
            ("sep=\t\n", b'\t', b'\n'),
            ("\"a;b;\nc\",real_name\n", b',', b'\n'),
            ("login_name,real_name,mail;phone\n", b',', b'\n'),
        ] {
            let dialect = CsvDialect {
                separator,
                line_end,
                has_padding: false,
            };
            assert_eq!(CsvDialect::of(text.as_bytes()), dialect, "{text:?}");
        }
    }
}

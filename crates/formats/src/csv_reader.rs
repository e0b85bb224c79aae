//! Reads CSV with the `csv` crate, and adds what an import needs: the separator, line numbers, a
//! size limit, and errors for wrong quotes, which that crate accepts.

use std::io::{self, BufRead as _, Read};

use super::{
    lines::{ImportLineLengthLimit, ImportReadError, SKIPPED_BYTES_MAX},
    text::TextDecodingReader,
};

/// Maximum number of lines before the header, such as titles and empty rows.
pub(super) const TITLE_LINES_MAX: usize = 10;

const MISQUOTED: &str = "a closing quote is followed by something other than a separator";

pub(super) struct CsvRecord {
    /// Number of the line in which the record begins, from 1.
    pub(super) line: u64,
    /// The cells of the record, or the message for one that is misquoted or too long.
    pub(super) fields: Result<Vec<Vec<u8>>, &'static str>,
    /// Whether the file ends without a line break after this record.
    pub(super) at_end: bool,
}

pub(super) struct CsvReader<R> {
    parser: csv::Reader<LineFeeder<R>>,
    separator: u8,
    limit: ImportLineLengthLimit,
}

impl<R: Read> CsvReader<R> {
    /// Detects the separator from the file's header, and creates the reader. `is_column` says
    /// whether a text is a known column name, by which the header is recognized.
    pub(super) fn open(
        mut input: TextDecodingReader<R>,
        limit: ImportLineLengthLimit,
        is_column: impl Fn(&str) -> bool,
    ) -> io::Result<Self> {
        // Read ahead until a complete line has at least two known column names.
        let has_header = |text: &[u8]| {
            let whole_lines = &text[..text.iter().rposition(is_break).unwrap_or(0)];
            let (_, known_columns) = best_separator(whole_lines, &is_column);
            known_columns > 1
        };
        let (separator, _) = best_separator(input.ahead_until(has_header)?, &is_column);
        let feeder = LineFeeder {
            input,
            record: Vec::new(),
            bytes_max: limit.bytes + SKIPPED_BYTES_MAX,
            first_line: 1,
            line: 1,
            previous: b'\n',
            at_end: false,
        };
        let parser = parser(separator).from_reader(feeder);
        Ok(Self {
            parser,
            separator,
            limit,
        })
    }

    pub(super) fn input(&self) -> &TextDecodingReader<R> {
        &self.parser.get_ref().input
    }

    /// Returns the next record, or `None` at the end of the file. Empty lines are skipped.
    pub(super) fn next_record(&mut self) -> Result<Option<CsvRecord>, ImportReadError> {
        self.parser.get_mut().record.clear();
        let mut fields = csv::ByteRecord::new();
        let read = self.parser.read_byte_record(&mut fields);
        let feeder = self.parser.get_ref();
        let line = feeder.first_line;
        if !read.map_err(|error| ImportReadError::io(line, &error.into()))? {
            return Ok(None);
        }
        let is_valid = is_well_quoted(&feeder.record, &fields)
            || parse_without_spaces(&feeder.record, self.separator, &mut fields);
        // A line break in a misquoted record means that the parser has treated the following rows,
        // or the end of the file, as part of a field. No later row can be trusted.
        if !is_valid && fields.as_slice().iter().any(is_break) {
            let why = "a quote is opened here and never closed: is the file cut off?";
            return Err(ImportReadError::truncated(line, why));
        }
        // The raw record includes one byte of its line break, which does not count.
        let is_too_long = feeder.record.len() > self.limit.bytes + 1;
        let fields = if !is_valid {
            Err(MISQUOTED)
        } else if is_too_long {
            Err(self.limit.exceeded)
        } else {
            Ok(fields.iter().map(<[u8]>::to_vec).collect())
        };
        let at_end = feeder.at_end;
        Ok(Some(CsvRecord {
            line,
            fields,
            at_end,
        }))
    }
}

fn parser(separator: u8) -> csv::ReaderBuilder {
    let mut builder = csv::ReaderBuilder::new();
    builder
        .delimiter(separator)
        .has_headers(false)
        .flexible(true);
    builder
}

/// The separator that yields the most column names in one of the first rows, and their number.
/// Without any, it is the one that yields the most fields.
fn best_separator(text: &[u8], is_column: &impl Fn(&str) -> bool) -> (u8, usize) {
    // A row scores the pair (known column names, fields), and a separator that of its best row.
    let score = |separator: u8| {
        let rows = parser(separator).from_reader(text).into_byte_records();
        let scores = rows.flatten().take(TITLE_LINES_MAX + 1).map(|row| {
            let is_known = |name: &&[u8]| is_column(String::from_utf8_lossy(name).trim());
            (row.iter().filter(is_known).count(), row.len())
        });
        (scores.max().unwrap_or_default(), separator)
    };
    // On a tie, the last separator wins.
    let best = b"|\t;,"
        .map(score)
        .into_iter()
        .max_by_key(|(score, _)| *score);
    let ((columns, _), separator) = best.expect("there are separators");
    (separator, columns)
}

/// Whether each parsed field appears in `text`, the raw record, either unchanged or quoted as RFC
/// 4180 requires. Anything else means that the parser has tolerated a wrong quote.
fn is_well_quoted(mut text: &[u8], fields: &csv::ByteRecord) -> bool {
    for field in fields {
        let mut length = field.len();
        if text.starts_with(b"\"") {
            // Quote the parsed field again, with its inner quotes doubled, and compare.
            let parts: Vec<_> = field.split(|byte| *byte == b'"').collect();
            let quoted = [b"\"", &*parts.join(&b"\"\""[..]), b"\""].concat();
            if !text.starts_with(&quoted) {
                return false;
            }
            length = quoted.len();
        } else if field.trim_ascii_start().starts_with(b"\"") {
            // A space precedes the opening quote, so the parser took the quotes for text.
            return false;
        }
        // Skip the field and its separator.
        text = text.get(length + 1..).unwrap_or_default();
    }
    true
}

/// Parses a misquoted record into `fields` again, without the spaces that people often type around
/// quotes. Returns whether it is then well quoted.
fn parse_without_spaces(record: &[u8], separator: u8, fields: &mut csv::ByteRecord) -> bool {
    let text = without_spaces_around_quotes(record, separator);
    let mut reader = parser(separator).from_reader(&*text);
    reader.read_byte_record(fields).is_ok() && is_well_quoted(&text, fields)
}

/// Repairs a row that was typed as `ana, "Lima, Ana"`.
fn without_spaces_around_quotes(record: &[u8], separator: u8) -> Vec<u8> {
    let is_boundary = |byte: &u8| *byte == separator || is_break(byte);
    let is_text = |byte: &u8| *byte != b' ';
    let mut parts: Vec<_> = record.split(|byte| *byte == b'"').collect();
    // Every other part is outside the quotes.
    for part in parts.iter_mut().step_by(2) {
        // Drop the spaces between a closing quote and the next separator or line break.
        let start = part.iter().position(is_text).unwrap_or(part.len());
        if part.get(start).is_none_or(is_boundary) {
            *part = &part[start..];
        }
        // Drop the spaces between a separator and an opening quote.
        if let Some(last) = part.iter().rposition(is_text)
            && is_boundary(&part[last])
        {
            *part = &part[..=last];
        }
    }
    parts.join(&b'"')
}

fn is_break(byte: &u8) -> bool {
    matches!(byte, b'\r' | b'\n')
}

/// Gives the parser at most one line at a time. The parser reads only when it needs more, so the
/// text since its last record is exactly its next record.
struct LineFeeder<R> {
    input: TextDecodingReader<R>,
    /// The raw text that the parser has got for the current record.
    record: Vec<u8>,
    /// Size of a record at which the whole file is rejected. It is far above the limit for one
    /// record, so that the reader can skip a record that is merely too long.
    bytes_max: usize,
    /// Number of the line in which the current record begins.
    first_line: u64,
    /// Number of the next line. Unlike that of `input`, it also counts a lone carriage return.
    line: u64,
    /// The last byte that the parser has got.
    previous: u8,
    /// Whether the last line break was missing, and has been added.
    at_end: bool,
}

impl<R: Read> Read for LineFeeder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.record.is_empty() {
            self.first_line = self.line;
        }
        if self.record.len() > self.bytes_max {
            let why = "this row does not end: is a quote left open, or is the file not CSV?";
            return Err(io::Error::other(why));
        }
        let ahead = self.input.fill_buf()?;
        let mut next_line = ahead.split_inclusive(is_break).next().unwrap_or_default();
        let mut length = next_line.read(buffer)?;
        self.input.consume(length);
        // At the end of the file, add a missing line break.
        if length == 0 && !is_break(&self.previous) {
            self.at_end = true;
            length = b"\n".as_slice().read(buffer)?;
        }
        let text = &buffer[..length];
        // Empty lines before a record are not part of it.
        if !self.record.is_empty() || !text.iter().all(is_break) {
            self.record.extend_from_slice(text);
        }
        if let Some(&last) = text.last() {
            // A CRLF arrives in two reads, and its CR has already counted the line.
            let ends_crlf = self.previous == b'\r' && text == b"\n";
            if is_break(&last) && !ends_crlf {
                self.line += 1;
            }
            self.previous = last;
        }
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lines::ACCOUNT_LINE;

    /// Each record as its line and its fields, or as its error.
    fn read(input: impl Read) -> Vec<String> {
        let input = TextDecodingReader::open(input).unwrap();
        let mut reader = CsvReader::open(input, ACCOUNT_LINE, |name| name == "a").unwrap();
        let mut records = Vec::new();
        loop {
            match reader.next_record() {
                Ok(Some(CsvRecord { line, fields, .. })) => records.push(match fields {
                    Ok(fields) => {
                        format!("{line} {}", str::from_utf8(&fields.join(&b'/')).unwrap())
                    }
                    Err(why) => format!("{line} {why}"),
                }),
                Ok(None) => return records,
                Err(error) => return [records, vec![error.to_string()]].concat(),
            }
        }
    }

    #[test]
    fn records_have_their_fields_and_the_number_of_their_first_line() {
        for (text, expected) in [
            ("a,b", &["1 a/b"][..]),
            (" \"a\" , \" b,c\" \n", &["1 a/ b,c"]),
            ("\"a,b\",\"c\"\"d\",\"\",e\"f\r\n", &["1 a,b/c\"d//e\"f"]),
            (
                "a,b\n\n\r\n\"c\r\nd\",e\nf,g",
                &["1 a/b", "4 c\r\nd/e", "6 f/g"],
            ),
            ("a\tb\rc,;\td\r", &["1 a/b", "2 c,;/d"]),
            ("Staff, all, 2026\na;b\n", &["1 Staff, all, 2026", "2 a/b"]),
            ("sep=|\nx|y|z\n", &["1 sep=/", "2 x/y/z"]),
        ] {
            assert_eq!(read(text.as_bytes()), expected, "{text:?}");
        }
    }

    #[test]
    fn record_after_an_invalid_one_is_read() {
        let long = "x".repeat(ACCOUNT_LINE.bytes + 1);
        for (row, why) in [("\"b\"c,d", "quote"), (&long, "65,536")] {
            let records = read(format!("a,b\n{row}\nd,e").as_bytes());
            assert!(records[1].contains(why), "{}", records[1]);
            assert_eq!(records[2], "3 d/e");
        }
    }

    #[test]
    fn unclosed_quote_ends_the_file() {
        for rest in [
            "c,\"d",
            "c,\"d\"\"",
            "c,\"d\ne,f\n",
            "c,\"d\ne,\"f\"\ng,h\n",
        ] {
            let records = read(format!("a,b\n{rest}").as_bytes());
            assert_eq!(records.len(), 2, "{rest:?}");
            assert!(records[1].starts_with("line 2: a quote"), "{records:?}");
        }
        let endless = read(b"a,b\n\"".chain(io::repeat(b'x')));
        assert!(endless[1].contains("does not end"), "{endless:?}");
    }
}

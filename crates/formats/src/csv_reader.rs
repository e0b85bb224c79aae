//! Reader for CSV files (RFC 4180) with the separators and line ends that spreadsheets write. It detects a truncated
//! file.
//!
//! The `csv` crate reads an unclosed quote as one long last field, which would hide that an import file is truncated.
//! This reader limits the length of a record, so that an unclosed quote cannot
//! exhaust the memory.

use std::io::{self, BufRead};

use super::{
    dialect::CsvDialect,
    encoding::CellDecoder,
    lines::{ImportLineLengthLimit, SKIPPED_BYTES_MAX},
    text::{TextDecodingReader, next_byte},
};

/// Record of a CSV file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CsvRecord {
    /// Line number at which the CSV record begins, from 1.
    pub(super) line: u64,
    /// Fields of the CSV record, or its syntax error.
    pub(super) fields: Result<Vec<Vec<u8>>, &'static str>,
    /// Whether the CSV file ended before the line end of this record.
    pub(super) at_end: bool,
}

impl CsvRecord {
    /// Whether all fields of the CSV record are empty, or the record is the end of a block of code in Markdown.
    pub(super) fn has_no_value(&self) -> bool {
        let fields = self.fields.as_ref();
        let is_empty = |field: &Vec<u8>| field.trim_ascii().is_empty();
        fields.is_ok_and(|fields| fields.iter().all(is_empty) || fields == &[b"```"])
    }
}

/// Error after which no further CSV record can be read.
#[derive(Debug)]
pub(super) enum CsvReadError {
    /// A quoted CSV field that begins in `line` has no closing quote, or is too long.
    OpenQuote { line: u64, too_long: bool },
    /// The operating system could not read the CSV file, or the file has no line ends.
    Io { line: u64, error: io::Error },
}

pub(super) struct CsvReader<R> {
    input: TextDecodingReader<R>,
    dialect: CsvDialect,
    line: u64,
    /// Maximum length of a CSV record.
    limit: ImportLineLengthLimit,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CsvParserState {
    FieldStart,
    Plain,
    Quoted,
    /// State after a quote in a quoted CSV field. The quote is the end of the field, or the first half of an escaped
    /// quote.
    QuoteInQuoted,
    /// State after an error in the CSV record. The rest of its line is skipped.
    Skip,
}

impl<R: BufRead> CsvReader<R> {
    /// Creates a CSV reader. Detects the separator and the line end from the first lines of the file.
    pub(super) fn open(
        mut input: TextDecodingReader<R>,
        limit: ImportLineLengthLimit,
    ) -> io::Result<Self> {
        let ahead = input.ahead_until(CsvDialect::is_decided_by)?;
        Ok(Self {
            dialect: CsvDialect::of(ahead),
            input,
            line: 1,
            limit,
        })
    }

    /// Number of bytes of the CSV file that were read.
    pub(super) fn bytes(&self) -> u64 {
        self.input.position()
    }

    /// Returns the next CSV record, or `None` at the end of the file. Empty lines are skipped.
    pub(super) fn next_record(&mut self) -> Result<Option<CsvRecord>, CsvReadError> {
        let mut record = self.next_raw_record()?;
        if let Some(CsvRecord {
            fields: Ok(fields), ..
        }) = &mut record
        {
            for cell in fields {
                self.input.cells.decode(cell);
            }
        }
        Ok(record)
    }

    /// Whether a cell so far was read as Windows-1252, although nobody has named that encoding.
    pub(super) fn has_guessed_encoding(&self) -> bool {
        self.input.cells == CellDecoder::Guessed
    }

    fn next_raw_record(&mut self) -> Result<Option<CsvRecord>, CsvReadError> {
        let mut record = PartialCsvRecord::new(self.line, self.dialect);
        let mut skipped = 0;
        loop {
            let Some(byte) = self.next_byte()? else {
                return match record.state {
                    CsvParserState::Quoted => Err(CsvReadError::OpenQuote {
                        line: record.quote_line,
                        too_long: false,
                    }),
                    CsvParserState::FieldStart if record.is_empty() => Ok(None),
                    CsvParserState::FieldStart
                    | CsvParserState::Plain
                    | CsvParserState::QuoteInQuoted
                    | CsvParserState::Skip => Ok(Some(record.finish(true))),
                };
            };
            let ends_line = byte == self.dialect.line_end;
            if ends_line {
                self.line += 1;
            }
            if ends_line && record.state != CsvParserState::Quoted {
                if record.is_blank() {
                    record = PartialCsvRecord::new(self.line, self.dialect);
                    continue;
                }
                return Ok(Some(record.finish(false)));
            }
            record.push(byte, self.line);
            if record.length > self.limit.bytes {
                if record.state == CsvParserState::Quoted {
                    return Err(CsvReadError::OpenQuote {
                        line: record.quote_line,
                        too_long: true,
                    });
                }
                skipped += record.length;
                if skipped > SKIPPED_BYTES_MAX {
                    let error = io::Error::other(
                        "no line break was found for this line, so the \
                        file is not CSV",
                    );
                    return Err(CsvReadError::Io {
                        line: record.line,
                        error,
                    });
                }
                record.fail(self.limit.exceeded);
            }
        }
    }

    fn next_byte(&mut self) -> Result<Option<u8>, CsvReadError> {
        let line = self.line;
        next_byte(&mut self.input).map_err(|error| CsvReadError::Io { line, error })
    }
}

/// CSV record of which a part has been read.
struct PartialCsvRecord {
    line: u64,
    dialect: CsvDialect,
    state: CsvParserState,
    quote_line: u64,
    /// Whether white space has followed the last quote, which therefore ended the field.
    is_closed: bool,
    fields: Vec<Vec<u8>>,
    field: Vec<u8>,
    error: Option<&'static str>,
    length: usize,
}

impl PartialCsvRecord {
    fn new(line: u64, dialect: CsvDialect) -> Self {
        Self {
            line,
            dialect,
            state: CsvParserState::FieldStart,
            quote_line: line,
            is_closed: false,
            fields: Vec::new(),
            field: Vec::new(),
            error: None,
            length: 0,
        }
    }

    fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Whether the line of the CSV record is empty, apart from a carriage return.
    fn is_blank(&self) -> bool {
        self.fields.is_empty()
            && self.state != CsvParserState::QuoteInQuoted
            && (self.field.is_empty() || self.field == b"\r")
            && self.error.is_none()
    }

    fn push(&mut self, byte: u8, line: u64) {
        self.length += 1;
        match (self.state, byte) {
            (CsvParserState::FieldStart, b' ') if self.dialect.has_padding => {}
            // People put spaces before the opening quote.
            (CsvParserState::FieldStart | CsvParserState::Plain, b'"')
                if self.field.iter().all(|it| *it == b' ') =>
            {
                self.field.clear();
                self.state = CsvParserState::Quoted;
                self.quote_line = line;
            }
            (
                CsvParserState::FieldStart | CsvParserState::Plain | CsvParserState::QuoteInQuoted,
                byte,
            ) if byte == self.dialect.separator => {
                self.end_field();
            }
            (CsvParserState::FieldStart | CsvParserState::Plain, byte) => {
                self.state = CsvParserState::Plain;
                self.field.push(byte);
            }
            (CsvParserState::Quoted, b'"') => self.state = CsvParserState::QuoteInQuoted,
            (CsvParserState::Quoted, byte) => self.field.push(byte),
            (CsvParserState::QuoteInQuoted, b'"') if !self.is_closed => {
                self.state = CsvParserState::Quoted;
                self.field.push(b'"');
            }
            // Spaces after the closing quote, and the carriage return of the line end CR LF, belong to no CSV field.
            (CsvParserState::QuoteInQuoted, b' ' | b'\r') => self.is_closed = true,
            (CsvParserState::QuoteInQuoted, _) => {
                self.fail("a closing quote is followed by something other than a separator");
            }
            (CsvParserState::Skip, _) => {}
        }
    }

    fn end_field(&mut self) {
        self.fields.push(std::mem::take(&mut self.field));
        (self.state, self.is_closed) = (CsvParserState::FieldStart, false);
    }

    fn fail(&mut self, error: &'static str) {
        self.error.get_or_insert(error);
        self.state = CsvParserState::Skip;
        self.length = 1;
        self.field.clear();
    }

    fn finish(mut self, at_end: bool) -> CsvRecord {
        if self.state == CsvParserState::Plain && self.field.last() == Some(&b'\r') {
            self.field.pop();
        }
        self.end_field();
        CsvRecord {
            line: self.line,
            fields: self.error.map_or(Ok(self.fields), Err),
            at_end,
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;
    use crate::lines::ACCOUNT_LINE;

    const LIMIT: ImportLineLengthLimit = ImportLineLengthLimit {
        bytes: 256,
        ..ACCOUNT_LINE
    };

    fn open(text: &str) -> CsvReader<io::BufReader<&[u8]>> {
        // A buffer of one byte tests every possible boundary between two reads of the CSV file.
        let input = io::BufReader::with_capacity(1, text.as_bytes());
        CsvReader::open(TextDecodingReader::open(input).unwrap(), LIMIT).unwrap()
    }

    fn read(text: &str) -> Vec<(u64, Result<Vec<String>, &'static str>)> {
        let mut reader = open(text);
        let mut records = Vec::new();
        while let Some(record) = reader.next_record().unwrap() {
            let fields = record.fields.map(|fields| {
                fields
                    .into_iter()
                    .map(|field| String::from_utf8(field).unwrap())
                    .collect()
            });
            records.push((record.line, fields));
        }
        assert_eq!(reader.bytes(), text.len() as u64);
        records
    }

    fn good(line: u64, fields: &[&str]) -> (u64, Result<Vec<String>, &'static str>) {
        (
            line,
            Ok(fields.iter().map(|field| (*field).to_owned()).collect()),
        )
    }

    #[test]
    fn fields_are_kept_exactly() {
        for (text, fields) in [
            ("a,b", &["a", "b"][..]),
            ("a,b\n", &["a", "b"]),
            ("a,b\r\n", &["a", "b"]),
            ("\"a\",\"b\"\r\n", &["a", "b"]),
            ("\"a,b\",\"c\"\"d\"", &["a,b", "c\"d"]),
            (",", &["", ""]),
            ("\"\",", &["", ""]),
            (" a ,b ", &[" a ", "b "]),
            ("a,  b, \"c,d\" ", &["a", "b", "c,d"]),
            ("a,b, \"c\"", &["a", "b", "c"]),
            ("=1+1,@x", &["=1+1", "@x"]),
            ("a\"b,c", &["a\"b", "c"]),
            ("\"\"", &[""]),
            ("\"a\rb\",c", &["a\rb", "c"]),
        ] {
            assert_eq!(read(text), [good(1, fields)], "{text:?}");
        }
    }

    #[test]
    fn records_have_the_number_of_their_first_line() {
        assert_eq!(
            read("a,b\n\n\r\n\"c\nd\",e\nf,g"),
            [
                good(1, &["a", "b"]),
                good(4, &["c\nd", "e"]),
                good(6, &["f", "g"])
            ]
        );
    }

    #[test]
    fn separator_and_line_end_of_the_first_line_apply_to_all() {
        for (text, second) in [
            ("a;b\r\nc,\r;d\r\n", ["c,\r", "d"]),
            ("a\tb\nc,\r;\td", ["c,\r;", "d"]),
            ("a,b\rc;,\"d\re\"\r", ["c;", "d\re"]),
        ] {
            assert_eq!(read(text), [good(1, &["a", "b"]), good(2, &second)]);
        }
    }

    #[test]
    fn record_after_an_invalid_one_is_read() {
        let records = read("\"a\"b,c\nd,e\n");
        assert!(records[0].1.is_err());
        assert_eq!(records[1], good(2, &["d", "e"]));
        let long = format!("{}\nd,e", "x".repeat(LIMIT.bytes * 3));
        let records = read(&long);
        assert!(records[0].1.as_ref().unwrap_err().contains("65,536"));
        assert_eq!(records[1], good(2, &["d", "e"]));
    }

    #[test]
    fn unclosed_quote_reports_its_line() {
        for (text, expected) in [("a,b\nc,\"d\ne,f\n", 2), ("\"", 1), ("a\n\"b\"\"", 2)] {
            let mut reader = open(text);
            let error = loop {
                match reader.next_record() {
                    Ok(Some(_)) => {}
                    Ok(None) => panic!("{text:?} was read to its end"),
                    Err(error) => break error,
                }
            };
            let CsvReadError::OpenQuote { line, too_long } = error else {
                panic!("{error:?}");
            };
            assert_eq!((line, too_long), (expected, false), "{text:?}");
        }
    }

    #[test]
    fn an_input_without_end_and_line_ends_is_refused() {
        let input = TextDecodingReader::open(io::BufReader::new(io::repeat(b'x'))).unwrap();
        let error = CsvReader::open(input, ACCOUNT_LINE).unwrap().next_record();
        assert!(matches!(error, Err(CsvReadError::Io { line: 1, .. })));
    }

    #[test]
    fn length_of_an_unclosed_quote_is_limited() {
        let text = format!("a,\"{}", "x\n".repeat(LIMIT.bytes));
        let mut reader = open(&text);
        let error = reader.next_record().unwrap_err();
        assert!(matches!(
            error,
            CsvReadError::OpenQuote {
                line: 1,
                too_long: true
            }
        ));
    }

    #[test]
    fn last_record_reports_a_missing_line_end() {
        let mut reader = open("a\nb");
        assert!(!reader.next_record().unwrap().unwrap().at_end);
        assert!(reader.next_record().unwrap().unwrap().at_end);
        assert!(reader.next_record().unwrap().is_none());
    }
}

//! Reader for the accounts or groups of an import file of any format.

use std::io::{self, BufRead, Read as _};

use super::{
    AccountFileFormat, FilePosition,
    account::ParsedAccount,
    array_reader::{self, JsonFileShape},
    columns::ImportColumnRules,
    csv_reader::{CsvReader, CsvRecord, TITLE_LINES_MAX},
    encoding::UNDECODABLE,
    entries::{
        ImportBlockStorage, ImportBlocksInMemory, LdifContent, LdifImportConverter, LdifRemainder,
    },
    foreign, json,
    ldif::{LdifReader, LdifRecord},
    text::{CARRIAGE_RETURNS, TextDecodingReader},
};

const UNTERMINATED: &str =
    "the file ends without a line break; check that its last entry is complete";
/// First words of the rows in which spreadsheets and reports add up their columns.
const TOTALS: [&str; 9] = [
    "total",
    "totals",
    "subtotal",
    "grand",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "gesamtergebnis",
];
const EMPTY: &str = "it is empty: did the export fail?";
/// How many more bytes the reader skips to find the end of a line that is too long. After that, it
/// gives up on the whole file.
pub(super) const SKIPPED_BYTES_MAX: usize = 4 << 20;

/// Maximum length of a CSV record, of a line with a JSON object, or of an element of a JSON array
/// in an import file.
#[derive(Clone, Copy, Debug)]
pub struct ImportLineLengthLimit {
    pub(super) bytes: usize,
    /// Error message for a line that exceeds the maximum length.
    pub(super) exceeded: &'static str,
}

/// Maximum length of a line with an account in an import file.
pub(super) const ACCOUNT_LINE: ImportLineLengthLimit = ImportLineLengthLimit {
    bytes: 64 * 1024,
    exceeded: "the line is longer than 65,536 bytes",
};

/// Parses the lines of an import file into objects of one type: accounts or groups.
pub trait ImportLineParser: Clone {
    /// Account or group that is parsed from one line of an import file.
    type Line;
    /// A line whose fields are still being added.
    type Draft: Default;
    /// Field of an account or group to which a column of the import file maps.
    type Field: Copy;
    /// Maximum length of a line in the import file.
    const LIMIT: ImportLineLengthLimit;
    /// Keys under which the exports of other systems have their array of objects, in lower case.
    const ARRAY_KEYS: &'static [&'static str];
    /// Whether a row such as `Total,,,2003` is skipped. Not for groups, which may have that name.
    const SKIPS_TOTALS: bool = false;

    /// Interprets the header of a CSV file. Errors name unknown, duplicate and missing columns.
    fn of_header(&self, cells: &[String]) -> Result<CsvHeader<Self::Field>, String>;

    /// Whether the parser recognizes this column name. A CSV line without any recognized name is a
    /// title, not the header.
    fn knows(&self, column: &str) -> bool;

    /// Whether a field says who must not log in. Lines of a CSV file with such a column must have
    /// all fields, because a missing one moves the others.
    fn limits_logins(_field: Self::Field) -> bool {
        false
    }

    /// Whether a column has secrets, even if it is ignored. Lines of a CSV file with such a column
    /// must have all fields, because a missing one moves the secret to a readable attribute.
    fn is_secret(&self, _column: &str) -> bool {
        false
    }

    /// The field that stores the values of `field`, if that is another one.
    fn stored_field(&self, field: Self::Field) -> Self::Field {
        field
    }

    /// Returns the values of a field in a CSV cell. A field with several values has one on each
    /// line of the cell.
    fn values_in(field: Self::Field, cell: &str) -> Vec<String>;

    /// Adds the values of a field to the account or group that is being parsed.
    fn put(
        &self,
        line: &mut Self::Draft,
        field: Self::Field,
        values: Vec<String>,
    ) -> Result<(), String>;

    /// Validates a parsed account or group after its last field was added.
    fn finish_line(&self, line: Self::Draft, has_name_column: bool) -> Result<Self::Line, String>;

    /// Decides on a parsed line whose name could not be derived. `None` for any other line.
    /// `columns` has the names of a CSV file's columns, by field.
    fn review(
        &self,
        _line: &mut Self::Line,
        _columns: &[(Self::Field, String)],
    ) -> Option<Verdict> {
        None
    }

    /// Parses an account or group from a JSON object. The outer `Result` reports JSON syntax
    /// errors, the inner one invalid content.
    fn of_json(&self, text: &[u8]) -> serde_json::Result<Result<Self::Line, InvalidImportLine>>;
}

/// The decision on a line without a name, with the message for the user.
pub enum Verdict {
    /// The line is imported, with a warning.
    Warn(String),
    /// The line counts as absent from the file.
    Skip(String),
    /// The line is invalid.
    Reject(String),
}

/// Splits a CSV cell into values without surrounding white space. Empty values are left out.
pub(super) fn split_cell(cell: &str, separators: &[char]) -> Vec<String> {
    let values = cell.split(separators).map(str::trim);
    values
        .filter(|value| !value.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Header of a CSV import file: the fields that its columns provide.
#[derive(Debug)]
pub struct CsvHeader<F> {
    /// Number of columns in the CSV file.
    pub(super) count: usize,
    /// Account or group fields that the CSV file provides, each with its column index, in column
    /// order.
    pub(super) fields: Vec<(F, usize)>,
    /// Indexes of CSV columns without a name. Such columns come from separators at the end of each
    /// line and must be empty.
    pub(super) unnamed: Vec<usize>,
    /// Index of the column with the username or the group name.
    pub(super) name: Option<usize>,
}

/// Account or group of an import file, with its position in the file.
#[derive(Debug)]
pub struct ParsedImportLine<L = ParsedAccount> {
    /// Line number in the import file, from 1, including the header.
    pub number: u64,
    /// Position in the import file at which this line ends, in bytes.
    pub bytes: u64,
    /// Account or group in the line of the import file, or the error of the line.
    pub content: Result<L, InvalidImportLine>,
}

/// Invalid line of an import file.
#[derive(Debug, PartialEq, Eq)]
pub struct InvalidImportLine {
    /// Username or group name in the invalid line. Empty if it could not be read.
    pub login_name: String,
    /// Description of the error in the line of the import file.
    pub message: String,
    /// The immutable ID of an entry that a sync reads. Empty for other lines.
    pub source_id: String,
}

impl InvalidImportLine {
    /// Creates the error for an invalid line of an import file. `username` is empty if it could not
    /// be read.
    pub fn new(username: &str, message: impl Into<String>) -> Self {
        Self {
            login_name: username.to_owned(),
            message: message.into(),
            source_id: String::new(),
        }
    }
}

/// Error after which the rest of an import file cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ImportReadError {
    /// Number of the line where reading the import file ended.
    pub line: u64,
    /// Whether the import file is truncated. If not, the operating system could not read it.
    pub is_truncated: bool,
    /// The cause.
    pub message: String,
}

impl ImportReadError {
    pub(super) fn truncated(line: u64, message: impl Into<String>) -> Self {
        Self {
            line,
            is_truncated: true,
            message: message.into(),
        }
    }

    pub(super) fn io(line: u64, error: &io::Error) -> Self {
        Self {
            line,
            is_truncated: false,
            message: format!("cannot be read: {error}"),
        }
    }
}

/// Iterator over the accounts of an import file.
pub type AccountImportFileReader<'s, R> = ImportFileReader<R, ImportColumnRules<'s>>;

/// Iterator over the accounts or groups of an import file. It ends after the last line, or after an
/// error that makes the rest of the file unreadable.
pub struct ImportFileReader<R, C: ImportLineParser> {
    format: FormatReader<R, C>,
    ended: bool,
    /// Whether a CSV file counts as cut off if any line is missing fields, and not only its last.
    pub is_strict: bool,
    /// The last field of the latest CSV line, if no line break ends it, so that it may be cut off.
    pub unterminated: Option<C::Field>,
    /// Line numbers and messages about the lines so far that were skipped, or need attention.
    pub warnings: Vec<(u64, String)>,
    /// The names of a CSV file's columns, by field.
    column_names: Vec<(C::Field, String)>,
    /// Groups and numbers of ignored entries in an LDIF file. `None` for other formats.
    pub remainder: Option<LdifRemainder>,
}

enum FormatReader<R, C: ImportLineParser> {
    Csv {
        reader: Box<CsvReader<R>>,
        header: CsvHeader<C::Field>,
        /// Cells of the header, which are repeated in a file that was concatenated from several.
        raw_header: Vec<Vec<u8>>,
        /// Whether a column has passwords, password hashes or TOTP seeds.
        has_secrets: bool,
        parser: C,
    },
    Jsonl {
        input: TextDecodingReader<R>,
        parser: C,
    },
    /// A JSON array. `is_in_object` says whether an object wraps it, as in `{"users": [...]}`.
    Array {
        input: TextDecodingReader<R>,
        is_in_object: bool,
        parser: C,
    },
    /// Accounts of a file that was read whole when it was opened: LDIF, whose entries refer to each
    /// other, htpasswd or Authelia.
    Entries(BoxedImportLines<C::Line>),
}

type BoxedImportLines<L> =
    Box<dyn Iterator<Item = Result<ParsedImportLine<L>, ImportReadError>> + Send>;

impl<R, C: ImportLineParser> ImportFileReader<R, C> {
    fn new(format: FormatReader<R, C>) -> Self {
        Self {
            format,
            ended: false,
            is_strict: false,
            unterminated: None,
            warnings: Vec::new(),
            column_names: Vec::new(),
            remainder: None,
        }
    }
}

impl<R> AccountImportFileReader<'_, R> {
    /// Creates an iterator over the accounts of an LDIF file whose entries were all read.
    pub fn from_ldif(content: LdifContent) -> Self {
        let lines = Box::new(content.accounts.into_lines());
        Self {
            remainder: Some(content.remainder),
            ..Self::new(FormatReader::Entries(lines))
        }
    }
}

impl<'s, R: BufRead> AccountImportFileReader<'s, R> {
    /// Opens an import file. Reads the header of a CSV file, and all entries of an LDIF file into
    /// memory.
    pub fn open(
        input: TextDecodingReader<R>,
        format: AccountFileFormat,
        columns: ImportColumnRules<'s>,
    ) -> Result<Self, String> {
        let storage = Box::<ImportBlocksInMemory>::default();
        Self::open_with_storage(input, format, columns, storage)
    }

    /// Opens an import file like [`open`](Self::open), but keeps the accounts of an LDIF file in
    /// `storage`.
    pub fn open_with_storage(
        mut input: TextDecodingReader<R>,
        format: AccountFileFormat,
        columns: ImportColumnRules<'s>,
        storage: Box<dyn ImportBlockStorage>,
    ) -> Result<Self, String> {
        match format {
            // Files of htpasswd and Authelia have no extension of their own, and so arrive as CSV.
            AccountFileFormat::Csv if let Some(kind) = foreign::Kind::detect(&mut input)? => {
                let lines = kind.read(input, &columns)?.into_iter().map(Ok);
                Ok(Self::new(FormatReader::Entries(Box::new(lines))))
            }
            AccountFileFormat::Csv => Self::open_csv(input, &columns),
            AccountFileFormat::Jsonl => Self::open_json(input, columns),
            AccountFileFormat::Ldif => {
                read_entries(input, LdifImportConverter::new(columns, storage)).map(Self::from_ldif)
            }
        }
    }
}

impl<R: BufRead, C: ImportLineParser> ImportFileReader<R, C> {
    /// Opens a CSV file and reads its header.
    pub fn open_csv(input: TextDecodingReader<R>, parser: &C) -> Result<Self, String> {
        let (reader, raw_header, _) = read_header(input, parser)?;
        // Fail if the header is not valid in the encoding of the file.
        reader.input().decoded(&raw_header.concat())?;
        let texts = trimmed(&raw_header);
        let header = parser
            .of_header(&texts)
            .map_err(|why| foreign::without_hashes(&why))?;
        let fields = header.fields.iter();
        Ok(Self {
            column_names: fields
                .map(|(field, index)| (*field, texts[*index].clone()))
                .collect(),
            ..Self::new(FormatReader::Csv {
                reader: Box::new(reader),
                header,
                raw_header,
                has_secrets: texts.iter().any(|column| parser.is_secret(column)),
                parser: parser.clone(),
            })
        })
    }

    /// Opens a JSON file. Detects whether it has one object on each line, an array of objects, or
    /// an object with such an array.
    pub fn open_json(mut input: TextDecodingReader<R>, parser: C) -> Result<Self, String> {
        reject_utf16(&mut input)?;
        let failed = |error: io::Error| error.to_string();
        let is_array_key = |key: &str| C::ARRAY_KEYS.contains(&key) && !parser.knows(key);
        let ahead = input.ahead_until(|ahead| JsonFileShape::detect(ahead, is_array_key).is_some());
        let ahead = ahead.map_err(failed)?;
        if let Some(JsonFileShape::Array {
            offset,
            is_in_object,
        }) = JsonFileShape::detect(ahead, is_array_key)
        {
            // Skip to just after the opening bracket.
            input.consume(offset + 1);
            return Ok(Self::new(FormatReader::Array {
                input,
                is_in_object,
                parser,
            }));
        }
        if foreign::is_realm(ahead) {
            return Err(format!(
                "{}it cannot be imported here, because too much data precedes its users",
                foreign::KEYCLOAK
            ));
        }
        match ahead.trim_ascii_start().split(|byte| *byte == b'\n').next() {
            Some([]) | None => return Err(EMPTY.to_owned()),
            Some(line) if line.trim_ascii() == b"{" => {
                return Err(
                    "its first object spans several lines; write each object on one line with `jq -c .`, or with `jq \
                     -c '.users[]'` if the users are in a nested array"
                        .to_owned(),
                );
            }
            Some(_) => {}
        }
        Ok(Self::new(FormatReader::Jsonl { input, parser }))
    }

    /// The fields that the columns of a CSV file are stored in, such as `expires` for `last_day`.
    /// Other files have none.
    pub fn header_fields(&self) -> Vec<C::Field> {
        let FormatReader::Csv { header, parser, .. } = &self.format else {
            return Vec::new();
        };
        let fields = header.fields.iter();
        fields
            .map(|(field, _)| parser.stored_field(*field))
            .collect()
    }
}

impl<R: BufRead, C: ImportLineParser> Iterator for ImportFileReader<R, C> {
    type Item = Result<ParsedImportLine<C::Line>, ImportReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.ended {
            let next = self.next_line();
            // Both an error and the end of the file are final.
            self.ended = !matches!(next, Ok(Some(_)));
            let Ok(Some(mut line)) = next else {
                return next.transpose();
            };
            match self.review(&mut line) {
                None => {}
                Some(Verdict::Warn(message)) => self.warnings.push((line.number, message)),
                Some(Verdict::Reject(why)) => line.content = Err(InvalidImportLine::new("", why)),
                Some(Verdict::Skip(message)) => {
                    self.warnings.push((line.number, message));
                    continue;
                }
            }
            return Some(Ok(line));
        }
        None
    }
}

impl<R: BufRead, C: ImportLineParser> ImportFileReader<R, C> {
    fn next_line(&mut self) -> Result<Option<ParsedImportLine<C::Line>>, ImportReadError> {
        match &mut self.format {
            FormatReader::Csv {
                reader,
                header,
                raw_header,
                has_secrets,
                parser,
            } => {
                let Some(record) = next_row::<R, C>(reader, raw_header, &mut self.warnings)? else {
                    return Ok(None);
                };
                check_complete(&record, header.count, self.is_strict)?;
                // Without a final line break, the value in the last column may be cut off.
                let last = header.fields.last();
                let last = last.filter(|(_, index)| record.at_end && index + 1 == header.count);
                self.unterminated = last.map(|(field, _)| *field);
                Ok(Some(ParsedImportLine {
                    number: record.line,
                    bytes: reader.input().position(),
                    content: csv_line(
                        record,
                        reader.input(),
                        raw_header,
                        header,
                        *has_secrets,
                        parser,
                    ),
                }))
            }
            FormatReader::Jsonl { input, parser } => next_json(input, parser),
            FormatReader::Array {
                input,
                is_in_object,
                parser,
            } => next_element(input, *is_in_object, parser),
            FormatReader::Entries(lines) => lines.next().transpose(),
        }
    }

    /// Asks the parser for its verdict on a valid CSV or JSON line.
    fn review(&self, line: &mut ParsedImportLine<C::Line>) -> Option<Verdict> {
        match &self.format {
            FormatReader::Csv { parser, .. }
            | FormatReader::Jsonl { parser, .. }
            | FormatReader::Array { parser, .. } => {
                parser.review(line.content.as_mut().ok()?, &self.column_names)
            }
            FormatReader::Entries(_) => None,
        }
    }
}

/// Returns the column names of a CSV file with accounts, each with its value in the first record.
pub fn csv_columns(
    mut input: TextDecodingReader<impl BufRead>,
    columns: &ImportColumnRules<'_>,
) -> Result<Vec<(String, String)>, String> {
    if foreign::Kind::detect(&mut input)?.is_some() {
        return Ok(Vec::new());
    }
    let (mut reader, names, following) = read_header(input, columns)?;
    reader.input().decoded(&names.concat())?;
    let first = following
        .or_else(|| reader.next_record().ok()??.fields.ok())
        .unwrap_or_default();
    let mut values = trimmed(&first).into_iter();
    let column = |name: String| {
        let value = values.next().unwrap_or_default();
        (
            foreign::without_hashes(&name),
            foreign::without_hashes(&value),
        )
    };
    Ok(trimmed(&names).into_iter().map(column).collect())
}

/// Rejects UTF-16 without a byte order mark, whose ASCII characters are valid UTF-8 with NULs.
fn reject_utf16(input: &mut TextDecodingReader<impl BufRead>) -> Result<(), String> {
    let start = input.peek(2).map_err(|error| error.to_string())?;
    if start.iter().take(2).any(|byte| *byte == 0) {
        return Err(UNDECODABLE.to_owned());
    }
    Ok(())
}

/// Reads a whole LDIF file, and converts its entries to accounts and groups.
pub fn read_entries<R: BufRead>(
    mut input: TextDecodingReader<R>,
    mut entries: LdifImportConverter<'_>,
) -> Result<LdifContent, String> {
    reject_utf16(&mut input)?;
    let mut reader = LdifReader::new(input);
    let mut is_empty = true;
    while let Some(LdifRecord { line, content }) =
        reader.next_record().map_err(|error| error.to_string())?
    {
        let bytes = reader.input().position();
        entries.add(FilePosition { line, bytes }, content);
        is_empty = false;
    }
    if is_empty {
        return Err(EMPTY.to_owned());
    }
    let mut content = entries.finish()?;
    content.remainder.warning = reader.unterminated().map(|line| (line, UNTERMINATED));
    Ok(content)
}

/// The cells of a CSV record.
type CsvCells = Vec<Vec<u8>>;

/// Finds the CSV header: the first record with a known column name. Titles, empty rows and lines
/// such as `version:v1.0` or `#TYPE` may precede it. If no record qualifies, falls back to the
/// first one with several filled cells. Returns the reader, the header and, after a fallback, the
/// following record if the search has already consumed it.
fn read_header<R: BufRead, C: ImportLineParser>(
    mut input: TextDecodingReader<R>,
    parser: &C,
) -> Result<(CsvReader<R>, CsvCells, Option<CsvCells>), String> {
    reject_utf16(&mut input)?;
    let is_column = |name: &str| !name.is_empty() && parser.knows(name);
    let mut reader =
        CsvReader::open(input, C::LIMIT, is_column).map_err(|error| error.to_string())?;
    let mut skipped: Vec<CsvCells> = Vec::new();
    while skipped.len() <= TITLE_LINES_MAX {
        let Some(record) = reader.next_record().map_err(|error| error.to_string())? else {
            break;
        };
        let cells = record
            .fields
            .map_err(|error| format!("line {}: {error}", record.line))?;
        let names = trimmed(&cells);
        let known = names.iter().filter(|name| is_column(name)).count();
        // A title or a value may be a word that also names a column, such as `Groups` or `active`.
        // So a record with a single cell, or with one known name and no more cells than a skipped
        // record, counts as the header only if it parses as one.
        let width = filled_cells(&cells);
        let is_widest = skipped.iter().all(|other| filled_cells(other) < width);
        let may_be_data = width == 1 || (known == 1 && !is_widest);
        if known > 0 && (!may_be_data || parser.of_header(&names).is_ok()) {
            return Ok((reader, cells, None));
        }
        skipped.push(cells);
    }
    // No record qualifies as the header. Take the first with several cells, or else the very first.
    let header_index = skipped.iter().position(|cells| filled_cells(cells) > 1);
    let mut records = skipped.into_iter().skip(header_index.unwrap_or(0));
    let header = records
        .next()
        .ok_or("the file ends before its header line")?;
    Ok((reader, header, records.next()))
}

fn is_blank(cells: &[Vec<u8>]) -> bool {
    cells.iter().all(|cell| cell.trim_ascii().is_empty())
}

/// Number of cells that are not blank.
fn filled_cells(cells: &[Vec<u8>]) -> usize {
    let filled = cells.iter().filter(|cell| !cell.trim_ascii().is_empty());
    filled.count()
}

fn trimmed(cells: &[Vec<u8>]) -> Vec<String> {
    let texts = cells.iter().map(|cell| String::from_utf8_lossy(cell));
    texts.map(|text| text.trim().to_owned()).collect()
}

/// Returns the next CSV record that is neither empty, the header again, nor a total.
fn next_row<R: BufRead, C: ImportLineParser>(
    reader: &mut CsvReader<R>,
    raw_header: &[Vec<u8>],
    warnings: &mut Vec<(u64, String)>,
) -> Result<Option<CsvRecord>, ImportReadError> {
    while let Some(record) = reader.next_record()? {
        match &record.fields {
            Ok(cells) if cells == raw_header || is_blank(cells) => {}
            // The end of a code block that was copied from Markdown.
            Ok(cells) if cells == &[b"```"] => {}
            Ok(cells) if C::SKIPS_TOTALS && raw_header.len() > 1 && is_total(cells) => {
                warnings.push((
                    record.line,
                    "skipped, because it is a row of totals".to_owned(),
                ));
            }
            Ok(_) | Err(_) => return Ok(Some(record)),
        }
    }
    Ok(None)
}

/// Whether a row has a label such as `Total`, and no other words.
fn is_total(cells: &[Vec<u8>]) -> bool {
    let texts = cells.iter().map(|cell| String::from_utf8_lossy(cell));
    let mut labels = texts.filter(|text| text.contains(char::is_alphabetic));
    let (Some(label), None) = (labels.next(), labels.next()) else {
        return false;
    };
    let word = label.trim().split([' ', ':']).next().unwrap_or_default();
    TOTALS.iter().any(|total| word.eq_ignore_ascii_case(total))
}

/// Fails if a record with fewer than `count` fields shows that the file is cut off. That holds for
/// a last line without a line break, and with `is_strict` for any line.
fn check_complete(
    record: &CsvRecord,
    count: usize,
    is_strict: bool,
) -> Result<(), ImportReadError> {
    let found = record.fields.as_ref().map_or(count, Vec::len);
    let needs_all_fields = record.at_end || is_strict;
    if found >= count || !needs_all_fields {
        return Ok(());
    }
    let why = if record.at_end {
        format!(
            "the file ends in the middle of this line, after {found} of {count} fields: is it cut off?"
        )
    } else {
        format!("this line has {found} of {count} fields: is it cut off?")
    };
    Err(ImportReadError::truncated(record.line, why))
}

/// Converts a CSV record to an account or group. `raw_header` has the untrimmed header cells.
fn csv_line<C: ImportLineParser>(
    record: CsvRecord,
    input: &TextDecodingReader<impl BufRead>,
    raw_header: &[Vec<u8>],
    header: &CsvHeader<C::Field>,
    has_secrets: bool,
    parser: &C,
) -> Result<C::Line, InvalidImportLine> {
    let mut fields = record
        .fields
        .map_err(|error| InvalidImportLine::new("", error))?;
    if has_secrets && fields.len() < header.count {
        let why = format!(
            "{} fields instead of {}; add separators for the empty fields, because one of the \
             columns has passwords or other secrets",
            fields.len(),
            header.count
        );
        // The error has no username, because a secret may have moved to its column.
        return Err(InvalidImportLine::new("", why));
    }
    let name = header.name.and_then(|index| fields.get(index));
    let name = name.map(|field| String::from_utf8_lossy(field).into_owned());
    let bad =
        |message: String| InvalidImportLine::new(name.as_deref().unwrap_or_default(), message);
    check_field_count::<C>(&fields, header).map_err(bad)?;
    // Spreadsheets and users leave out the empty cells at the end of a row.
    fields.resize(header.count, Vec::new());
    let has_value = |index: &&usize| !fields[**index].trim_ascii().is_empty();
    if let Some(index) = header.unnamed.iter().find(has_value) {
        return Err(bad(format!(
            "field {} has a value, but its column has no name; name the column, or skip it with --ignore ''",
            index + 1
        )));
    }
    let mut line = C::Draft::default();
    for (field, index) in &header.fields {
        let mut text = input
            .decoded(&fields[*index])
            .map_err(|why| bad(why.to_owned()))?;
        // After a header such as `login_name, password`, the space is no part of the password.
        if raw_header[*index].starts_with(b" ") {
            text = text.trim_start_matches(' ');
        }
        if !text.trim().is_empty() {
            parser
                .put(&mut line, *field, C::values_in(*field, text))
                .map_err(bad)?;
        }
    }
    parser.finish_line(line, header.name.is_some()).map_err(bad)
}

/// Fails if the number of fields in a record suggests that its values are in the wrong columns.
fn check_field_count<C: ImportLineParser>(
    fields: &[Vec<u8>],
    header: &CsvHeader<C::Field>,
) -> Result<(), String> {
    let found = fields.len();
    let expected = header.count;
    let mut surplus = fields.iter().skip(expected);
    if surplus.any(|field| !field.trim_ascii().is_empty()) {
        return Err(format!(
            "{found} fields instead of {expected}; a field that contains a separator needs quotes"
        ));
    }
    let limits_logins = |(field, _): &(C::Field, usize)| C::limits_logins(*field);
    if found < expected && header.fields.iter().any(limits_logins) {
        return Err(format!(
            "{found} fields instead of {expected}; add separators for the empty fields, because one of the columns controls who \
             can log in"
        ));
    }
    Ok(())
}

/// Reads the next line of a JSON Lines file that is not blank.
fn next_json<R: BufRead, C: ImportLineParser>(
    input: &mut TextDecodingReader<R>,
    parser: &C,
) -> Result<Option<ParsedImportLine<C::Line>>, ImportReadError> {
    let limit = C::LIMIT;
    loop {
        let line = input.line();
        let mut text = Vec::new();
        let read_error = |error: io::Error| ImportReadError::io(line, &error);
        let length = (&mut *input)
            .take(limit.bytes as u64 + 1)
            .read_until(b'\n', &mut text)
            .map_err(read_error)?;
        if length == 0 {
            return Ok(None);
        }
        let has_line_break = text.last() == Some(&b'\n');
        let content = if !has_line_break && length > limit.bytes {
            // The line is too long. Skip the rest of it, so that the next line can be read.
            let mut rest = (&mut *input).take(SKIPPED_BYTES_MAX as u64 + 1);
            if rest.skip_until(b'\n').map_err(read_error)? > SKIPPED_BYTES_MAX {
                let why = "no line break was found for this line, so the file is not in JSON Lines \
                    format";
                return Err(read_error(io::Error::other(why)));
            }
            Err(InvalidImportLine::new("", limit.exceeded))
        } else if text.trim_ascii().is_empty() {
            continue;
        } else if let Err(why) = input.decoded(&text)
            && text.trim_ascii_end().ends_with(b"}")
        {
            // A complete object has a wrong encoding. A line without its closing brace may be cut
            // off inside a character instead, which the JSON parser reports below.
            Err(InvalidImportLine::new("", why))
        } else {
            match parser.of_json(&text) {
                Ok(content) => content,
                // With CR as the line end, several objects were read as one line.
                Err(_) if text.trim_ascii_end().contains(&b'\r') => {
                    Err(InvalidImportLine::new("", CARRIAGE_RETURNS))
                }
                Err(error) if error.is_eof() && !has_line_break => {
                    return Err(ImportReadError::truncated(
                        line,
                        format!(
                            "the file ends in the middle of this line ({error}): is it cut off?"
                        ),
                    ));
                }
                Err(error) => Err(json::bad_line(&error, line)),
            }
        };
        return Ok(Some(ParsedImportLine {
            number: line,
            bytes: input.position(),
            content,
        }));
    }
}

/// Reads the next element of a JSON array.
fn next_element<R: BufRead, C: ImportLineParser>(
    input: &mut TextDecodingReader<R>,
    is_in_object: bool,
    parser: &C,
) -> Result<Option<ParsedImportLine<C::Line>>, ImportReadError> {
    let bytes_max = C::LIMIT.bytes + SKIPPED_BYTES_MAX;
    let Some((number, text)) = array_reader::next_element(input, is_in_object, bytes_max)? else {
        return Ok(None);
    };
    let content = if text.len() > C::LIMIT.bytes {
        Err(InvalidImportLine::new("", C::LIMIT.exceeded))
    } else if let Err(why) = input.decoded(&text) {
        Err(InvalidImportLine::new("", why))
    } else {
        let parsed = parser.of_json(&text);
        parsed.unwrap_or_else(|error| Err(json::bad_line(&error, number)))
    };
    Ok(Some(ParsedImportLine {
        number,
        bytes: input.position(),
        content,
    }))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests;

#[cfg(test)]
mod hr_tests;

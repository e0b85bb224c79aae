//! Reader for LDIF files that yields one entry at a time.
//!
//! Exports of Quorid have two special comments. `HAS` (`# quorid-has: `) precedes an attribute that
//! other LDAP servers do not know; it is read like any other. `LACKS` (`# quorid-lacks: `) names an
//! attribute that was written only because other servers require it; it is dropped.

use std::io::{self, BufRead, Read as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{HAS, LACKS, LdifEntry};
use crate::{
    encoding::UNDECODABLE, ldap::PERMANENT_LOCK, may_limit_logins, text::CARRIAGE_RETURNS,
};

/// Maximum length in bytes of an LDIF line with its continuation lines. The limit is high because
/// entries may contain pictures.
const LINE_BYTES_MAX: usize = 16 << 20;

/// Record of an LDIF file: the lines between two empty lines.
#[derive(Debug, PartialEq, Eq)]
pub struct LdifRecord {
    /// Line number at which the LDIF record begins, from 1.
    pub line: u64,
    /// Entry in the LDIF record, or the syntax error of the record.
    pub content: Result<LdifEntry, String>,
}

/// Error after which no further LDIF record can be read.
#[derive(Debug, thiserror::Error)]
pub enum LdifReadError {
    /// The last line of the LDIF file has no line end, and is incomplete.
    #[error(
        "line {line}: the file ends in the middle of this line: is it cut off? If not, add a line break"
    )]
    CutOff { line: u64 },
    /// The lines of the LDIF file end with a carriage return alone.
    #[error("line {line}: {CARRIAGE_RETURNS}")]
    CarriageReturns { line: u64 },
    /// A line of the LDIF file exceeds the maximum length.
    #[error("line {line}: it is longer than 16 MiB: is this an LDIF file?")]
    TooLong { line: u64 },
    /// The operating system could not read the LDIF file.
    #[error("line {line}: cannot be read: {error}")]
    Io { line: u64, error: io::Error },
}

/// Reader for the entries of an LDIF file.
pub struct LdifReader<R> {
    input: R,
    /// Number of lines of the LDIF file that were read.
    line: u64,
    /// The `dn:` line of the next record, with its number, if no empty line preceded it and it was
    /// therefore read with the previous record.
    ahead: Option<(u64, Vec<u8>)>,
    /// Number of the file's last line, if it has text but no line end.
    unterminated: Option<u64>,
}

impl<R: BufRead> LdifReader<R> {
    /// Creates a reader at the beginning of an LDIF file.
    pub fn new(input: R) -> Self {
        Self {
            input,
            line: 0,
            ahead: None,
            unterminated: None,
        }
    }

    /// Input from which the LDIF file is read.
    pub fn input(&self) -> &R {
        &self.input
    }

    /// Number of the file's last line, if that has been read and has text but no line end. Its
    /// value may be cut off.
    pub fn unterminated(&self) -> Option<u64> {
        self.unterminated
    }

    /// Returns the next LDIF record, or `None` at the end of the file.
    pub fn next_record(&mut self) -> Result<Option<LdifRecord>, LdifReadError> {
        let mut record: Option<PartialLdifRecord> = None;
        loop {
            let (number, line) = match self.ahead.take() {
                Some((number, line)) => (number, Some(line)),
                None => (self.line + 1, self.next_line()?),
            };
            let is_end_of_file = line.is_none();
            let Some(line) = line.filter(|line| !line.is_empty()) else {
                // An empty line or the end of the file ends the current record, if there is one.
                match record.take() {
                    // `ldapsearch` ends its output with the search result, which is not an entry.
                    Some(record) if record.is_search_result => {}
                    Some(record) => return Ok(Some(record.finish())),
                    None if is_end_of_file => return Ok(None),
                    None => {}
                }
                continue;
            };
            // A `dn:` line begins the next record, even if no empty line precedes it.
            if record.is_some() && strip_prefix_ignore_case(&line, "dn:").is_some() {
                self.ahead = Some((number, line));
                return Ok(record.map(PartialLdifRecord::finish));
            }
            match &mut record {
                Some(record) => record.add_line(number, &line),
                None if is_comment_or_version(&line) => {}
                None => record = Some(PartialLdifRecord::new(number, &line)),
            }
        }
    }

    /// Returns the next line of the LDIF file, joined with its continuation lines. `None` at the
    /// end of the file.
    fn next_line(&mut self) -> Result<Option<Vec<u8>>, LdifReadError> {
        let mut line = Vec::new();
        // Find the first line with text. An empty line is returned, since it ends a record. One
        // with only white space, as editors leave them, is skipped: if it was meant to end a
        // record, the next `dn:` line does that.
        while line.trim_ascii().is_empty() {
            line.clear();
            if !self.append_line(&mut line)? {
                return Ok(None);
            }
            if line.is_empty() {
                return Ok(Some(line));
            }
        }
        // Append the continuation lines. Blank ones count only if more of the value follows them.
        let mut text_end = line.len();
        while self.is_continued()? {
            // Skip the space that marks the continuation.
            self.input.consume(1);
            let before = line.len();
            self.append_line(&mut line)?;
            if !line[before..].trim_ascii().is_empty() {
                text_end = line.len();
            }
        }
        line.truncate(text_end);
        if let Some(number) = self.unterminated
            && is_incomplete(&line)
        {
            return Err(LdifReadError::CutOff { line: number });
        }
        Ok(Some(line))
    }

    /// Appends the rest of the current LDIF line to `line`, without the line end. Returns false at
    /// the end of the file.
    fn append_line(&mut self, line: &mut Vec<u8>) -> Result<bool, LdifReadError> {
        let number = self.line + 1;
        let before = line.len();
        // Allow one byte more than the limit, to detect a line that exceeds it.
        let bytes_left = LINE_BYTES_MAX.saturating_sub(before) as u64 + 1;
        let read = (&mut self.input).take(bytes_left).read_until(b'\n', line);
        let read = read.map_err(|error| self.failed(error))?;
        if read == 0 && before == 0 {
            return Ok(false);
        }
        if read == 0 {
            // The file ends after the space that announces the rest of a folded line.
            return Err(LdifReadError::CutOff { line: number });
        }
        // Without a line feed, either the limit or the end of the file was reached.
        if line.pop_if(|last| *last == b'\n').is_none() {
            if line.len() > LINE_BYTES_MAX {
                return Err(LdifReadError::TooLong { line: number });
            }
            if line.trim_ascii_end().contains(&b'\r') {
                return Err(LdifReadError::CarriageReturns { line: number });
            }
            self.unterminated = (!line[before..].trim_ascii().is_empty()).then_some(number);
        }
        // Remove the CR of a CRLF, but only from the part that this call has read.
        if line.len() > before {
            line.pop_if(|last| *last == b'\r');
        }
        self.line = number;
        Ok(true)
    }

    /// Whether the next line of the LDIF file begins with a space and so continues the current
    /// line.
    fn is_continued(&mut self) -> Result<bool, LdifReadError> {
        loop {
            match self.input.fill_buf() {
                Ok(ahead) => return Ok(ahead.first() == Some(&b' ')),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(self.failed(error)),
            }
        }
    }

    fn failed(&self, error: io::Error) -> LdifReadError {
        let line = self.line + 1;
        LdifReadError::Io { line, error }
    }
}

/// Whether a file that ends with this line, without a line end, is evidently cut off.
fn is_incomplete(line: &[u8]) -> bool {
    let line = strip_prefix_ignore_case(line, HAS).unwrap_or(line);
    if line.starts_with(b"#") || line == b"-" {
        return false;
    }
    let Ok((name, value)) = attribute(line) else {
        return true;
    };
    let ends_inside_character =
        str::from_utf8(line).is_err_and(|error| error.error_len().is_none());
    value.is_empty()
        || name.eq_ignore_ascii_case("dn")
        || ends_inside_character
        || is_truncated_lock(&name, &value)
}

/// Whether an attribute has only the beginning of a value that locks an account. For example,
/// `nsAccountLock: tr` would be imported as an enabled account.
fn is_truncated_lock(name: &str, value: &[u8]) -> bool {
    // `0` is the start of `PERMANENT_LOCK`, but a complete value of the other lock attributes.
    if value == b"0" && !name.eq_ignore_ascii_case("pwdAccountLockedTime") {
        return false;
    }
    let is_truncated_from = |whole: &&str| {
        let part = whole.as_bytes().get(..value.len());
        value.len() < whole.len() && part.is_some_and(|part| part.eq_ignore_ascii_case(value))
    };
    may_limit_logins(name) && ["true", PERMANENT_LOCK].iter().any(is_truncated_from)
}

/// Whether the LDIF line is a comment or the LDIF version.
fn is_comment_or_version(line: &[u8]) -> bool {
    line.starts_with(b"#") || strip_prefix_ignore_case(line, "version:").is_some()
}

/// Returns the rest of an LDIF line after a prefix, ignoring case. `None` if the line does not
/// begin with the prefix.
fn strip_prefix_ignore_case<'l>(line: &'l [u8], prefix: &str) -> Option<&'l [u8]> {
    let (first, rest) = line.split_at_checked(prefix.len())?;
    first
        .eq_ignore_ascii_case(prefix.as_bytes())
        .then_some(rest)
}

/// LDIF record of which a part has been read.
struct PartialLdifRecord {
    line: u64,
    entry: LdifEntry,
    /// Attributes that `# quorid-lacks:` comments mark as placeholders. `finish` removes them.
    lacks: Vec<String>,
    /// First syntax error in the LDIF record.
    first_error: Option<String>,
    /// Whether this is the search result with which `ldapsearch` ends its output.
    is_search_result: bool,
}

impl PartialLdifRecord {
    fn new(number: u64, first: &[u8]) -> Self {
        let mut record = Self {
            line: number,
            entry: LdifEntry::default(),
            lacks: Vec::new(),
            first_error: None,
            is_search_result: strip_prefix_ignore_case(first, "search:").is_some(),
        };
        match attribute(first) {
            Ok((name, dn)) if name.eq_ignore_ascii_case("dn") => match String::from_utf8(dn) {
                Ok(dn) => record.entry.dn = dn,
                Err(_) => record.first_error = Some("its name is not valid UTF-8".to_owned()),
            },
            Ok(_) => {
                record.first_error =
                    Some("an entry must begin with its name, as in `dn: `".to_owned())
            }
            Err(why) => record.first_error = Some(why),
        }
        record
    }

    fn add_line(&mut self, number: u64, line: &[u8]) {
        if let Some(name) = strip_prefix_ignore_case(line, LACKS) {
            self.lacks.push(String::from_utf8_lossy(name).into_owned());
            return;
        }
        let line = match strip_prefix_ignore_case(line, HAS) {
            Some(line) => line,
            None if line.starts_with(b"#") => return,
            None => line,
        };
        let added = attribute(line).and_then(|(name, value)| self.add(&name, value));
        if let Err(why) = added {
            let why = format!("line {number}: {why}");
            self.first_error.get_or_insert(why);
        }
    }

    /// Adds an attribute to the entry. A `changetype` or `control` right after the DN marks a
    /// change record (RFC 2849), of which only `changetype: add` is accepted.
    fn add(&mut self, name: &str, value: Vec<u8>) -> Result<(), String> {
        let is_first = self.entry.attributes.is_empty();
        if is_first && name.eq_ignore_ascii_case("changetype") {
            return if value.eq_ignore_ascii_case(b"add") {
                Ok(())
            } else {
                Err(format!(
                    "it is a change record of type `{}`; only complete entries are supported",
                    String::from_utf8_lossy(&value).escape_debug()
                ))
            };
        }
        if is_first && name.eq_ignore_ascii_case("control") {
            return Err(
                "it is a change record with a control; only complete entries are supported"
                    .to_owned(),
            );
        }
        self.entry.add(name, value);
        Ok(())
    }

    fn finish(mut self) -> LdifRecord {
        let lacks = |name: &String| {
            self.lacks
                .iter()
                .any(|lacking| lacking.eq_ignore_ascii_case(name))
        };
        self.entry.attributes.retain(|(name, _)| !lacks(name));
        LdifRecord {
            line: self.line,
            content: match self.first_error {
                Some(why) => Err(why),
                None => Ok(self.entry),
            },
        }
    }
}

/// Parses an LDIF line to the name and value of an attribute.
fn attribute(line: &[u8]) -> Result<(String, Vec<u8>), String> {
    let line = str::from_utf8(line).map_err(|_| UNDECODABLE)?;
    let (name, rest) = line
        .split_once(':')
        .ok_or("it has no `:` between a name and a value")?;
    let is_name_byte = |byte: &u8| byte.is_ascii_alphanumeric() || b"-.;_".contains(byte);
    if name.contains(";range=") {
        return Err(format!(
            "`{}` has only some values, because Active Directory returns at most 1,500; import the members from the \
             `groups` column of a CSV file",
            name.escape_debug()
        ));
    }
    if name.is_empty() || !name.as_bytes().iter().all(is_name_byte) {
        return Err(format!(
            "`{}` is not a valid attribute name",
            name.escape_debug()
        ));
    }
    let rest = rest.as_bytes();
    let value = match rest.first() {
        Some(b'<') => {
            return Err(format!(
                "{name} is a reference to a URL, which is not supported; give the value itself"
            ));
        }
        Some(b':') => STANDARD
            .decode(rest[1..].trim_ascii())
            .map_err(|_| format!("the value of {name} is not valid base64"))?,
        Some(_) | None => {
            let spaces = rest.iter().take_while(|byte| **byte == b' ').count();
            // Trailing spaces are dropped, because a value that really ends with one is written in
            // base64 (RFC 2849, note 8). A password keeps them, as does a final escaped space.
            if name.eq_ignore_ascii_case("userPassword") || rest.ends_with(b"\\ ") {
                rest[spaces..].to_vec()
            } else {
                rest[spaces..].trim_ascii_end().to_vec()
            }
        }
    };
    Ok((name.to_owned(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    type LdifRecordContent = (u64, Result<LdifEntry, String>);

    /// Reads an LDIF text. Returns the line number and content of each record, and the error that
    /// ended the reading, if any.
    fn read(text: &[u8]) -> (Vec<LdifRecordContent>, Option<String>) {
        let mut reader = LdifReader::new(text);
        let mut records = Vec::new();
        loop {
            match reader.next_record() {
                Ok(Some(LdifRecord { line, content })) => records.push((line, content)),
                Ok(None) => return (records, None),
                Err(error) => return (records, Some(error.to_string())),
            }
        }
    }

    fn entry(dn: &str, attributes: &[(&str, &str)]) -> LdifEntry {
        let attributes = attributes.iter();
        LdifEntry {
            dn: dn.to_owned(),
            attributes: attributes
                .map(|(name, value)| ((*name).to_owned(), value.as_bytes().to_vec()))
                .collect(),
        }
    }

    #[test]
    fn common_spellings_of_ldif_are_read() {
        let ana = entry(
            "uid=ana,dc=org",
            &[("cn", "Ana Lima"), ("mail", "a@example.org")],
        );
        for (text, line) in [
            ("dn: uid=ana,dc=org\ncn: Ana Lima\nmail: a@example.org\n", 1),
            (
                "version: 1\r\ndn:uid=ana,dc=org\r\ncn:: QW5hIExpbWE=\r\nmail:   a@example.org\r\n\r\n",
                2,
            ),
            (
                "# a\n  comment\n\n\nDN: uid=ana,\n dc=org\nchangetype: add\ncn: Ana\n  Lima\n# b\nmail: a@exam\n ple.or\n g\n",
                5,
            ),
            (
                "dn: uid=ana,dc=org\ncn;lang-pt: Ana Lima\nmail: a@example.org\n\n# result\nsearch: 2\nresult: 0 Success\n\n# numEntries: 1\n",
                1,
            ),
            (
                "dn: uid=ana,dc=org\nsn: Lima\n# quorid-lacks: sn\ncn: Ana Lima\n# quorid-has: mail: a@example.org\n",
                1,
            ),
        ] {
            let expected = (vec![(line, Ok(ana.clone()))], None);
            assert_eq!(read(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn entries_stay_apart_and_whole_after_an_editor() {
        let expected = [entry("dc=a", &[("cn", "A")]), entry("dc=b", &[("cn", "B")])];
        for between in ["\n \n", "\r\n  \t\r\n", "\n\t\n", " \n\n \n", "\n"] {
            let (records, error) =
                read(format!("dn: dc=a\ncn: A{between}dn: dc=b \ncn: B\n").as_bytes());
            let entries: Vec<_> = records
                .into_iter()
                .map(|(_, entry)| entry.expect("an entry"))
                .collect();
            assert_eq!(
                (entries.as_slice(), error),
                (&expected[..], None),
                "{between:?}"
            );
        }
    }

    #[test]
    fn entry_after_an_invalid_one_is_read() {
        for (first_error, part) in [
            ("cn: Ana\n", "must begin with its name"),
            ("dn: dc=a\ncn\n", "line 2: it has no `:`"),
            ("dn: dc=a\ncn:: x\n", "not valid base64"),
            (
                "dn: dc=a\njpegPhoto:< file:///etc/shadow\n",
                "give the value itself",
            ),
            (
                "dn: dc=a\nchangetype: modify\nadd: cn\ncn: x\n-\n",
                "type `modify`",
            ),
            ("dn: dc=a\nc n: x\n", "`c n` is not a valid attribute name"),
            (" dn: dc=a\n", "is not a valid attribute name"),
            ("dn:: /w==\n", "UTF-8"),
        ] {
            let text = format!("{first_error}\ndn: dc=b\n");
            let (records, error) = read(text.as_bytes());
            assert_eq!(error, None);
            let [(1, Err(why)), (_, Ok(next))] = records.as_slice() else {
                panic!("{records:?}");
            };
            assert!(why.contains(part), "{why}");
            assert_eq!(next.dn, "dc=b");
        }
    }

    #[test]
    fn a_whole_last_line_needs_no_line_break() {
        for end in [
            "cn: A",
            "cn: A\r",
            "cn:: QQ==",
            "cn: A\n b",
            "cn: A\n# end",
            "cn: A\n  ",
            "accountExpires: 0",
        ] {
            let (records, error) = read(format!("dn: dc=a\n{end}").as_bytes());
            assert!(
                matches!((&records[..], error), ([(1, Ok(_))], None)),
                "{end}"
            );
            assert_eq!(records, read(format!("dn: dc=a\n{end}\n").as_bytes()).0);
        }
    }

    #[test]
    fn truncated_file_is_an_error() {
        for end in [
            &b""[..],
            b"\ncn: x\n ",
            b"\nobjectCl",
            b"\ncn: ",
            b"\ncn:: QW5hI",
            b"\ncn: Jos\xc3",
            b"\nnsAccountLock: TR",
            b"\npwdAccountLockedTime: 0000",
            b"\n# quorid-has: disab",
        ] {
            let (records, error) = read(&[b"dn: dc=a\n\ndn: dc=b", end].concat());
            assert_eq!(records.len(), 1, "{}", end.escape_ascii());
            assert!(error.is_some_and(|why| why.contains("cut off")));
        }
    }
}

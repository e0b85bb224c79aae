//! Reads a text file as UTF-8: by its byte order mark, by a given encoding, or as it is.

use std::io::{self, BufRead, Read};

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use crate::encoding::{Encoding, UNDECODABLE};

/// Number of bytes that are read at once, and that are inspected to detect the format of a file.
const CHUNK_BYTES: usize = 64 * 1024;
/// Maximum size of a text that is read as a whole, such as a configuration or a key.
const WHOLE_TEXT_BYTES_MAX: usize = 4 << 20;

/// Reason why a file with the line ends of classic Mac OS is refused.
pub(super) const CARRIAGE_RETURNS: &str =
    "the lines end with only a carriage return; save the file with LF or CRLF line endings";

const SPREADSHEET: &str = "it is a spreadsheet or an archive, not a text file; save the sheet as CSV, and import that file";
/// First bytes of files that are not text, with advice for the user.
const BINARY_SIGNATURES: [(&[u8], &str); 3] = [
    (b"PK\x03", SPREADSHEET),
    (b"\xd0\xcf\x11", SPREADSHEET),
    (
        b"\x1f\x8b",
        "it is compressed; unpack it first, as in `gunzip -c FILE | quorid import -`",
    ),
];

/// Text file that is decoded while it is read. The text can be inspected before it is read.
pub struct TextDecodingReader<R> {
    input: DecodeReaderBytes<R, Vec<u8>>,
    /// Whether the caller named an encoding.
    has_encoding: bool,
    /// Decoded text, of which the caller has read the first `consumed` bytes.
    buffer: Vec<u8>,
    consumed: usize,
    bytes: u64,
    line: u64,
}

impl<R: Read> TextDecodingReader<R> {
    /// Opens a file in UTF-8, or one with a byte order mark.
    pub fn open(input: R) -> Result<Self, String> {
        Self::open_as(input, None)
    }

    /// Opens a file in the given encoding, unless it has a byte order mark. If the file is not
    /// text, the error advises the user what to do with it.
    pub fn open_as(input: R, encoding: Option<Encoding>) -> Result<Self, String> {
        let input = DecodeReaderBytesBuilder::new()
            .encoding(encoding.map(|Encoding(encoding)| encoding))
            .bom_override(true)
            .strip_bom(true)
            .utf8_passthru(encoding.is_none())
            .build(input);
        let mut text = Self {
            input,
            has_encoding: encoding.is_some(),
            buffer: Vec::new(),
            consumed: 0,
            bytes: 0,
            line: 1,
        };
        let start = text
            .peek(3)
            .map_err(|error| format!("cannot be read: {error}"))?;
        match BINARY_SIGNATURES
            .iter()
            .find(|(magic, _)| start.starts_with(magic))
        {
            Some((_, advice)) => Err((*advice).to_owned()),
            None => Ok(text),
        }
    }

    /// Number of bytes that the caller has read, in UTF-8.
    pub fn position(&self) -> u64 {
        self.bytes
    }

    /// Number of the line in which the caller is, from 1.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// Checks that a part of the text is valid. With an explicit encoding, the decoder has replaced
    /// invalid bytes with U+FFFD, so that character counts as invalid.
    pub(super) fn decoded<'t>(&self, text: &'t [u8]) -> Result<&'t str, &'static str> {
        match str::from_utf8(text) {
            Ok(text) if !(self.has_encoding && text.contains('\u{fffd}')) => Ok(text),
            Ok(_) | Err(_) => Err(UNDECODABLE),
        }
    }

    /// Returns the next text without consuming it: at least `bytes`, unless the file ends before.
    pub(super) fn peek(&mut self, bytes: usize) -> io::Result<&[u8]> {
        while self.ahead().len() < bytes && self.read_more()? {}
        Ok(self.ahead())
    }

    /// Returns the next text without consuming it. Reads ahead until `is_enough` accepts the text
    /// or it reaches 64 KiB.
    pub fn ahead_until(&mut self, is_enough: impl Fn(&[u8]) -> bool) -> io::Result<&[u8]> {
        while !is_enough(self.ahead()) && self.ahead().len() < CHUNK_BYTES && self.read_more()? {}
        Ok(self.ahead())
    }

    fn ahead(&self) -> &[u8] {
        &self.buffer[self.consumed..]
    }

    /// Drops the consumed text from `buffer`, and appends a chunk. Returns false at the end of the
    /// file.
    fn read_more(&mut self) -> io::Result<bool> {
        self.buffer.drain(..std::mem::take(&mut self.consumed));
        let mut chunk = [0; CHUNK_BYTES];
        let length = loop {
            match self.input.read(&mut chunk) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read?,
            }
        };
        self.buffer.extend_from_slice(&chunk[..length]);
        Ok(length > 0)
    }
}

impl<R: Read> BufRead for TextDecodingReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.peek(1)
    }

    fn consume(&mut self, length: usize) {
        let breaks = self.ahead()[..length].iter().filter(|byte| **byte == b'\n');
        self.line += breaks.count() as u64;
        self.bytes += length as u64;
        self.consumed += length;
    }
}

impl<R: Read> Read for TextDecodingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

/// Reads a short text in UTF-8, or with a byte order mark as Notepad and PowerShell write it.
pub fn read_text(input: impl Read) -> io::Result<String> {
    let text = TextDecodingReader::open(input).map_err(io::Error::other)?;
    let bytes = read_short(text)?;
    let invalid = |offset: usize| {
        let line = bytes[..offset].split(|byte| *byte == b'\n').count();
        let why = format!("line {line} is not valid UTF-8; save the file as UTF-8");
        io::Error::new(io::ErrorKind::InvalidData, why)
    };
    let text = str::from_utf8(&bytes).map_err(|error| invalid(error.valid_up_to()))?;
    // UTF-16 without a byte order mark would otherwise become a wrong password.
    match text.find('\0') {
        Some(offset) => Err(invalid(offset)),
        None => Ok(text.to_owned()),
    }
}

/// Reads a file that users write by hand, and that is therefore short.
pub(super) fn read_short(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input
        .take(WHOLE_TEXT_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() > WHOLE_TEXT_BYTES_MAX {
        let why = format!(
            "it is larger than {} MiB: is it the right file?",
            WHOLE_TEXT_BYTES_MAX >> 20
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(file: &[u8], encoding: Option<&str>) -> Result<String, String> {
        let encoding = encoding.map(|name| name.parse().expect("an encoding"));
        let mut text = TextDecodingReader::open_as(file, encoding)?;
        let bytes = read_short(&mut text).expect("read");
        Ok(text.decoded(&bytes)?.to_owned())
    }

    #[test]
    fn text_is_decoded_by_its_byte_order_mark_or_the_given_encoding() {
        for (file, encoding) in [
            ("Jiří".as_bytes(), None),
            ("\u{feff}Jiří".as_bytes(), None),
            ("\u{feff}Jiří".as_bytes(), Some("windows-1252")),
            (b"\xff\xfeJ\0i\0\x59\x01\xed\0", None),
            (b"\xfe\xff\0J\0i\x01\x59\0\xed", Some("windows-1252")),
            (b"J\0i\0\x59\x01\xed\0", Some("utf-16le")),
            (b"Ji\xf8\xed", Some("windows-1250")),
        ] {
            assert_eq!(read(file, encoding).as_deref(), Ok("Jiří"), "{file:?}");
        }
    }

    #[test]
    fn other_files_are_rejected_with_advice() {
        for (file, encoding, advice) in [
            (&b"Ji\xf8\xed"[..], None, "--encoding"),
            (b"\xef\xbb\xbfJi\xf8\xed", None, "--encoding"),
            (b"Ji\xf8\xed", Some("utf-8"), "--encoding"),
            (b"PK\x03\x04...", None, "save the sheet as CSV"),
            (b"\xd0\xcf\x11\xe0", None, "save the sheet as CSV"),
            (b"\x1f\x8b\x08", None, "gunzip"),
        ] {
            let error = read(file, encoding).expect_err("rejected");
            assert!(error.contains(advice), "{error}");
        }
        assert!(read_text(&b"p\0w\0"[..]).is_err());
    }
}

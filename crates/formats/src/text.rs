//! Decoder that converts a text file from UTF-8 or UTF-16 to UTF-8.

use std::io::{self, BufRead, Read};

use crate::encoding::{CellDecoder, Encoding};

/// Maximum number of bytes of a text file that can be inspected before they are read.
const AHEAD_BYTES_MAX: usize = 64 * 1024;
/// Number of bytes at the beginning of a file that identify the file type.
const SIGNATURE_BYTES: u64 = 3;
/// Replacement for an invalid UTF-16 character. The replacement is not valid UTF-8 either, so the line is rejected
/// instead of imported with a changed name.
const NO_CHARACTER: u8 = 0xff;

/// Reason why a file with the line ends of classic Mac OS is refused.
pub(super) const CARRIAGE_RETURNS: &str =
    "the lines end with only a carriage return; save the file with LF or CRLF line endings";

const SPREADSHEET: &str = "it is a spreadsheet or an archive, not a text file; save the sheet as CSV, and import that file";
/// First bytes of files that are not text, with advice for the user.
const FOREIGN: [(&[u8], &str); 3] = [
    (b"PK\x03", SPREADSHEET),
    (b"\xd0\xcf\x11", SPREADSHEET),
    (
        b"\x1f\x8b",
        "it is compressed; unpack it first, as in `gunzip -c FILE | quorid import -`",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TextEncoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

/// Text file that is decoded while it is read. The beginning of the text can be inspected before it is read.
pub struct TextDecodingReader<R> {
    input: R,
    encoding: TextEncoding,
    /// Converts the cells of a CSV file that may be in an older encoding. Their bytes pass this reader unchanged.
    pub(super) cells: CellDecoder,
    /// Bytes of the text file that were read but not decoded yet: an incomplete character at the end of the last read.
    raw: Vec<u8>,
    /// Decoded text of the text file. The caller has read the first `consumed` bytes.
    decoded: Vec<u8>,
    consumed: usize,
    bytes: u64,
}

impl<R: BufRead> TextDecodingReader<R> {
    /// Detects the encoding of a text file and skips the byte order mark. If the file is not text, the error advises
    /// the user what to do with it.
    pub fn open(mut input: R) -> Result<Self, String> {
        let mut raw = Vec::new();
        // A pipe can deliver single bytes, so one call of `read` would not be enough for the file's signature.
        let read = (&mut input).take(SIGNATURE_BYTES).read_to_end(&mut raw);
        read.map_err(|error| format!("cannot be read: {error}"))?;
        if let Some((_, what)) = FOREIGN.iter().find(|(begins, _)| raw.starts_with(begins)) {
            return Err((*what).to_owned());
        }
        let (encoding, mark) = match raw.as_slice() {
            [0xef, 0xbb, 0xbf, ..] => (TextEncoding::Utf8, 3),
            [0xff, 0xfe, ..] => (TextEncoding::Utf16Le, 2),
            [0xfe, 0xff, ..] => (TextEncoding::Utf16Be, 2),
            // These patterns match UTF-16 without a byte order mark. Import files begin with an ASCII character, which
            // has one zero byte in UTF-16.
            [1..=255, 0, ..] => (TextEncoding::Utf16Le, 0),
            [0, 1..=255, ..] => (TextEncoding::Utf16Be, 0),
            _ => (TextEncoding::Utf8, 0),
        };
        let is_unicode = mark > 0 || encoding != TextEncoding::Utf8;
        let mut text = Self {
            input,
            cells: if is_unicode {
                CellDecoder::UNICODE
            } else {
                CellDecoder::Undecided
            },
            encoding,
            raw: raw.split_off(mark),
            decoded: Vec::new(),
            consumed: 0,
            bytes: mark as u64,
        };
        text.decode(false);
        Ok(text)
    }

    /// Whether the first bytes of the file show that it is Unicode.
    pub fn is_unicode(&self) -> bool {
        self.cells == CellDecoder::UNICODE
    }

    /// Sets the encoding of a CSV file, unless its first bytes show that it is Unicode.
    #[must_use]
    pub fn with_encoding(mut self, encoding: Option<Encoding>) -> Self {
        if let (Some(encoding), CellDecoder::Undecided) = (encoding, self.cells) {
            self.cells = CellDecoder::Known(encoding);
        }
        self
    }

    /// Number of bytes of the text file that the caller has read, in the encoding of the file.
    pub fn position(&self) -> u64 {
        self.bytes
    }

    /// Returns the next part of the text file without consuming it. Decodes more of the file until `is_enough` returns
    /// true for the text, at most 64 KiB.
    pub fn ahead_until(&mut self, is_enough: impl Fn(&[u8]) -> bool) -> io::Result<&[u8]> {
        while !is_enough(self.ahead()) && self.ahead().len() < AHEAD_BYTES_MAX && self.read_on()? {}
        Ok(self.ahead())
    }

    fn ahead(&self) -> &[u8] {
        &self.decoded[self.consumed..]
    }

    /// Decodes more of the text file, at least one character. Returns false at the end of the file.
    fn read_on(&mut self) -> io::Result<bool> {
        let before = self.decoded.len();
        while self.decoded.len() == before {
            let length = match self.input.fill_buf() {
                Ok(piece) => {
                    self.raw.extend_from_slice(piece);
                    piece.len()
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            self.input.consume(length);
            self.decode(length == 0);
            if length == 0 {
                break;
            }
        }
        Ok(self.decoded.len() > before)
    }

    fn decode(&mut self, at_end: bool) {
        let unit = match self.encoding {
            TextEncoding::Utf8 => return self.decoded.append(&mut self.raw),
            TextEncoding::Utf16Le => u16::from_le_bytes,
            TextEncoding::Utf16Be => u16::from_be_bytes,
        };
        let (pairs, _) = self.raw.as_chunks::<2>();
        let mut units: Vec<_> = pairs.iter().map(|pair| unit(*pair)).collect();
        if !at_end {
            // The last UTF-16 unit is the first half of a surrogate pair, whose second half follows in the next read.
            units.pop_if(|last| (0xd800..0xdc00).contains(last));
        }
        self.raw.drain(..units.len() * 2);
        for character in char::decode_utf16(units) {
            match character {
                Ok(character) => {
                    let mut bytes = [0; 4];
                    let character = character.encode_utf8(&mut bytes);
                    self.decoded.extend_from_slice(character.as_bytes());
                }
                Err(_) => self.decoded.push(NO_CHARACTER),
            }
        }
        if at_end && !self.raw.is_empty() {
            self.raw.clear();
            self.decoded.push(NO_CHARACTER);
        }
    }
}

/// Maximum size of a text that is read as a whole, such as a configuration or a key.
const WHOLE_TEXT_BYTES_MAX: usize = 4 << 20;

/// Reads a short text in UTF-8 or UTF-16, as Notepad and PowerShell write it, without its byte order mark.
pub fn read_text(input: impl Read) -> io::Result<String> {
    let text = TextDecodingReader::open(io::BufReader::new(input)).map_err(io::Error::other)?;
    let mut bytes = Vec::new();
    text.take(WHOLE_TEXT_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() > WHOLE_TEXT_BYTES_MAX {
        let why = format!(
            "it is larger than {} MiB: is it the right file?",
            WHOLE_TEXT_BYTES_MAX >> 20
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    String::from_utf8(bytes).map_err(|error| {
        let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = before.split(|byte| *byte == b'\n').count();
        let why = format!("line {line} is not valid UTF-8; save the file as UTF-8");
        io::Error::new(io::ErrorKind::InvalidData, why)
    })
}

impl<R: BufRead> BufRead for TextDecodingReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.ahead().is_empty() {
            self.decoded.clear();
            self.consumed = 0;
            self.read_on()?;
        }
        Ok(self.ahead())
    }

    fn consume(&mut self, length: usize) {
        let read = &self.ahead()[..length];
        self.bytes += match self.encoding {
            TextEncoding::Utf8 => length as u64,
            TextEncoding::Utf16Le | TextEncoding::Utf16Be => {
                read.iter().copied().map(bytes_in_utf16).sum()
            }
        };
        self.consumed += length;
    }
}

impl<R: BufRead> Read for TextDecodingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

/// Number of bytes of a character in UTF-16, given the first byte of the character's UTF-8 form. Returns 0 for
/// continuation bytes.
fn bytes_in_utf16(byte: u8) -> u64 {
    match byte {
        0x80..=0xbf => 0,
        0xf0..=0xf4 => 4,
        _ => 2,
    }
}

/// Reads one byte of a file. `None` at the end of the file.
pub(super) fn next_byte(input: &mut impl BufRead) -> io::Result<Option<u8>> {
    let byte = loop {
        match input.fill_buf() {
            Ok(buffer) => break buffer.first().copied(),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    };
    if byte.is_some() {
        input.consume(1);
    }
    Ok(byte)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a text as UTF-16 without a byte order mark. `little` selects little-endian.
    fn utf16(text: &str, little: bool) -> Vec<u8> {
        let units = text.encode_utf16();
        units
            .flat_map(|unit| {
                if little {
                    unit.to_le_bytes()
                } else {
                    unit.to_be_bytes()
                }
            })
            .collect()
    }

    #[test]
    fn text_is_decoded_in_every_encoding_and_buffer_size() {
        const TEXT: &str = "login_name,real_name\r\nzoe.u,Zo\u{eb} \u{20ac}\u{1f600}\r\n";
        for (name, file) in [
            ("plain", TEXT.as_bytes().to_vec()),
            ("marked", format!("\u{feff}{TEXT}").into_bytes()),
            ("little", utf16(&format!("\u{feff}{TEXT}"), true)),
            ("big", utf16(&format!("\u{feff}{TEXT}"), false)),
            ("little, not marked", utf16(TEXT, true)),
            ("big, not marked", utf16(TEXT, false)),
        ] {
            for piece in [1, 2, 3, 5, 1000] {
                let input = io::BufReader::with_capacity(piece, file.as_slice());
                let mut text = TextDecodingReader::open(input).expect(name);
                let ahead = text.ahead_until(|ahead| ahead.contains(&b'\n'));
                assert!(
                    ahead
                        .expect("read")
                        .starts_with(b"login_name,real_name\r\n")
                );
                let mut read = String::new();
                text.read_to_string(&mut read).expect("UTF-8");
                assert_eq!(read, TEXT, "{name}, pieces of {piece}");
                assert_eq!(text.position(), file.len() as u64, "{name}");
            }
        }
    }

    #[test]
    fn incomplete_utf16_character_becomes_invalid_utf8() {
        let half = [utf16("a", true), vec![0x00, 0xd8], utf16("b", true)].concat();
        let cut_off = [utf16("ab", true), vec![b'c']].concat();
        for (file, expected) in [(half, &b"a\xffb"[..]), (cut_off, b"ab\xff")] {
            let mut text = TextDecodingReader::open(file.as_slice()).expect("text");
            let mut read = Vec::new();
            text.read_to_end(&mut read).expect("read");
            assert_eq!(read, expected);
        }
    }

    #[test]
    fn files_that_are_not_text_are_refused_with_advice() {
        for (begins, part) in [
            (&b"PK\x03\x04..."[..], "save the sheet as CSV"),
            (b"\xd0\xcf\x11\xe0", "save the sheet as CSV"),
            (b"\x1f\x8b\x08", "gunzip"),
        ] {
            let error = TextDecodingReader::open(begins).err().expect("refused");
            assert!(error.contains(part), "{error}");
        }
    }
}

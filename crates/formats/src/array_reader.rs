//! Reader for a JSON array that yields one element at a time, so that the array may be larger than the memory.

use std::io::{self, BufRead, Read as _};

use super::text::next_byte;

/// Arrangement of the objects in a JSON file.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum JsonFileShape {
    /// The objects are the elements of the array that begins at this offset: the whole file, or a member of its object.
    Array { offset: usize },
    /// The objects follow each other.
    Lines,
}

impl JsonFileShape {
    /// Detects the shape from the beginning of a file. `None` if that is too short to tell. `is_array_key` gets a key in
    /// lower case, and says whether an object may have the array under it.
    pub(super) fn of(text: &[u8], is_array_key: impl Fn(&str) -> bool) -> Option<Self> {
        let mut first = PartialJsonElement::default();
        // The key of the present member, which is the last text directly within the first object.
        let mut key = Vec::new();
        for (offset, byte) in text.iter().copied().enumerate() {
            match (first.depth, first.in_string, byte) {
                (0, _, b'[') => return Some(Self::Array { offset }),
                (0, _, byte) if byte != b'{' && !byte.is_ascii_whitespace() => {
                    return Some(Self::Lines);
                }
                (1, false, b'}') => return Some(Self::Lines),
                (1, false, b':') if key == b"login_name" => return Some(Self::Lines),
                (1, false, b'"') => key.clear(),
                (1, true, byte) if byte != b'"' => key.push(byte.to_ascii_lowercase()),
                (1, false, b'[')
                    if str::from_utf8(&key).is_ok_and(&is_array_key)
                        && *text[offset + 1..].trim_ascii_start().first()? == b'{' =>
                {
                    return Some(Self::Array { offset });
                }
                _ => {}
            }
            first.enter(byte);
        }
        None
    }
}

/// Element of a JSON array, as JSON text.
pub(super) struct JsonArrayElement {
    /// Line number in the JSON file at which the array element begins, from 1.
    pub(super) line: u64,
    /// JSON text of the array element. `None` if the text exceeds the maximum length.
    pub(super) text: Option<Vec<u8>>,
}

/// Error after which no further element of a JSON array can be read.
#[derive(Debug)]
pub(super) enum JsonArrayReadError {
    /// The file ends before the closing bracket of the JSON array.
    CutOff {
        /// Line number at which the incomplete array element begins.
        line: u64,
    },
    /// Another object or array follows the one that was read, such as the next page of an export.
    MoreFollows {
        /// Line number at which the other object or array begins.
        line: u64,
    },
    /// The operating system could not read the JSON file.
    Io {
        /// Line number at which reading the JSON file failed.
        line: u64,
        /// Error with which the operating system refused to read the JSON file.
        error: io::Error,
    },
}

/// Reader for the elements of a JSON array.
pub(super) struct JsonArrayReader<R> {
    input: R,
    line: u64,
    element_bytes_max: usize,
    ended: bool,
    /// The object that has the array, if there is one.
    around: PartialJsonElement,
}

impl<R: BufRead> JsonArrayReader<R> {
    /// Starts to read a JSON array. Its `[` is at `offset`. Elements of more than `element_bytes_max` bytes are
    /// skipped.
    pub(super) fn open(mut input: R, offset: usize, element_bytes_max: usize) -> io::Result<Self> {
        let mut before = Vec::new();
        (&mut input)
            .take(offset as u64 + 1)
            .read_to_end(&mut before)?;
        let lines = before.iter().filter(|byte| **byte == b'\n').count();
        let mut around = PartialJsonElement::default();
        before
            .iter()
            .take(offset)
            .for_each(|byte| around.enter(*byte));
        Ok(Self {
            around,
            input,
            line: 1 + lines as u64,
            element_bytes_max,
            ended: false,
        })
    }

    /// Input from which the JSON array is read.
    pub(super) fn input(&self) -> &R {
        &self.input
    }

    /// Returns the next element of the JSON array, or `None` after the closing bracket.
    pub(super) fn next_element(&mut self) -> Result<Option<JsonArrayElement>, JsonArrayReadError> {
        let mut element = PartialJsonElement::default();
        while !self.ended {
            let line = self.line;
            let Some(byte) = self.next_byte()? else {
                let line = element.line.unwrap_or(line);
                return Err(JsonArrayReadError::CutOff { line });
            };
            if element.may_end() && matches!(byte, b',' | b']') {
                self.ended = byte == b']';
                if let Some(line) = element.line {
                    let fits = element.text.len() <= self.element_bytes_max;
                    return Ok(Some(JsonArrayElement {
                        line,
                        text: fits.then_some(element.text),
                    }));
                }
                continue;
            }
            if element.line.is_some() || !byte.is_ascii_whitespace() {
                element.line.get_or_insert(line);
                element.enter(byte);
                if element.text.len() <= self.element_bytes_max {
                    element.text.push(byte);
                }
            }
        }
        while let Some(byte) = self.next_byte()? {
            if self.around.may_end() && matches!(byte, b'{' | b'[') {
                return Err(JsonArrayReadError::MoreFollows { line: self.line });
            }
            self.around.enter(byte);
        }
        Ok(None)
    }

    fn next_byte(&mut self) -> Result<Option<u8>, JsonArrayReadError> {
        let line = self.line;
        let byte =
            next_byte(&mut self.input).map_err(|error| JsonArrayReadError::Io { line, error })?;
        self.line += u64::from(byte == Some(b'\n'));
        Ok(byte)
    }
}

/// Element of a JSON array of which a part has been read.
#[derive(Default)]
struct PartialJsonElement {
    /// Line number at which the array element begins. `None` until its first character was read.
    line: Option<u64>,
    text: Vec<u8>,
    /// Number of brackets and braces in the JSON element that are still open.
    depth: usize,
    in_string: bool,
    /// Whether the previous character of the JSON text was a backslash that escapes the next one.
    escaped: bool,
}

impl PartialJsonElement {
    fn may_end(&self) -> bool {
        self.depth == 0 && !self.in_string
    }

    fn enter(&mut self, byte: u8) {
        if self.in_string {
            self.in_string = byte != b'"' || self.escaped;
            self.escaped = byte == b'\\' && !self.escaped;
            return;
        }
        match byte {
            b'"' => self.in_string = true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads all elements of a JSON array as pairs of line number and text. The second value is the line where an
    /// incomplete array ends.
    fn read(text: &str) -> (Vec<(u64, Option<String>)>, Option<u64>) {
        let mut reader =
            JsonArrayReader::open(text.as_bytes(), text.find('[').expect("an array"), 20)
                .expect("opened");
        let mut elements = Vec::new();
        loop {
            match reader.next_element() {
                Ok(Some(JsonArrayElement { line, text })) => {
                    let text = text.map(|text| String::from_utf8(text).expect("text"));
                    elements.push((line, text));
                }
                Ok(None) => return (elements, None),
                Err(
                    JsonArrayReadError::CutOff { line } | JsonArrayReadError::MoreFollows { line },
                ) => return (elements, Some(line)),
                Err(JsonArrayReadError::Io { error, .. }) => panic!("{error}"),
            }
        }
    }

    #[test]
    fn elements_with_brackets_and_commas_are_separated() {
        for (text, expected) in [
            ("[]", &[][..]),
            ("\n[ ]\n", &[]),
            ("[{\"a\":[1,2]},3]", &[(1, "{\"a\":[1,2]}"), (1, "3")]),
            (
                "\n[\n{\"a\":\n1},\n{}\n]",
                &[(3, "{\"a\":\n1}"), (5, "{}\n")],
            ),
            (
                "[\"],\\\"}\",\"\\\\\",]",
                &[(1, "\"],\\\"}\""), (1, "\"\\\\\"")],
            ),
            ("[{}},{}]", &[(1, "{}}"), (1, "{}")]),
        ] {
            let expected = expected
                .iter()
                .map(|(line, text)| (*line, Some((*text).to_owned())));
            assert_eq!(read(text), (expected.collect(), None), "{text:?}");
        }
    }

    #[test]
    fn element_after_a_too_long_one_is_read() {
        let (elements, cut_off) = read(&format!("[\"{}\",1]", "x".repeat(100)));
        assert_eq!(elements, [(1, None), (1, Some("1".to_owned()))]);
        assert_eq!(cut_off, None);
    }

    #[test]
    fn truncated_array_reports_its_line() {
        for (text, count, line) in [
            ("[", 0, 1),
            ("[1,\n{\"a\":\n", 1, 2),
            ("[1,\n\"2,3]\n", 1, 2),
        ] {
            let (elements, cut_off) = read(text);
            assert_eq!((elements.len(), cut_off), (count, Some(line)), "{text:?}");
        }
    }
}

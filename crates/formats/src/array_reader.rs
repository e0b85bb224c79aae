//! Reads a JSON array one element at a time, so that the array may be larger than the memory.

use std::io::{self, BufRead as _, Read};

use serde::{Deserialize, de::IgnoredAny};
use serde_json::Deserializer;

use super::{json, lines::ImportReadError, text::TextDecodingReader};

const CUT_OFF: &str = "the file ends before the array is closed: is it cut off?";

/// Arrangement of the objects in a JSON file.
pub(super) enum JsonFileShape {
    /// The objects are the elements of the array whose `[` is at `offset`. With `is_in_object`, the
    /// array is wrapped, as in `{"users": [...]}`.
    Array { offset: usize, is_in_object: bool },
    /// The objects follow each other.
    Lines,
}

impl JsonFileShape {
    /// Detects the shape from the beginning of a file. `None` if that is too short to tell.
    /// `is_array_key` says whether an object may have the array under a key, given in lower case.
    pub(super) fn detect(text: &[u8], is_array_key: impl Fn(&str) -> bool) -> Option<Self> {
        let array_at = |rest: &[u8], is_in_object| Self::Array {
            offset: text.len() - rest.len(),
            is_in_object,
        };
        let mut rest = text.trim_ascii_start();
        if rest.starts_with(b"[") {
            return Some(array_at(rest, /* is_in_object */ false));
        }
        // The first object is either a record or a wrapper of the array, so look at its members.
        // Each iteration begins at the `{` or `,` before a member. `get(1..)` skips the `:`.
        // Where the text runs out, the result is `None`. Invalid JSON counts as `Lines`.
        let shape_after = |error: serde_json::Error| (!error.is_eof()).then_some(Self::Lines);
        while matches!(rest.first()?, b'{' | b',') {
            let (key, value) = match split_value::<String>(&rest[1..]) {
                Ok((key, rest)) => (
                    key.to_lowercase(),
                    rest.trim_ascii_start().get(1..)?.trim_ascii_start(),
                ),
                Err(error) => return shape_after(error),
            };
            // An object with a username is a record, whatever arrays it has.
            if key == "login_name" {
                break;
            }
            if is_array_key(&key)
                && let Some(elements) = value.strip_prefix(b"[")
                && *elements.trim_ascii_start().first()? == b'{'
            {
                return Some(array_at(value, /* is_in_object */ true));
            }
            rest = match split_value::<IgnoredAny>(value) {
                Ok((_, rest)) => rest.trim_ascii_start(),
                Err(error) => return shape_after(error),
            };
        }
        Some(Self::Lines)
    }
}

/// Parses the first value in a text, and returns it with the rest of the text.
fn split_value<'t, T: Deserialize<'t>>(text: &'t [u8]) -> serde_json::Result<(T, &'t [u8])> {
    let mut values = Deserializer::from_slice(text).into_iter();
    // Without a value, `from_slice` provides the error.
    let value = values
        .next()
        .unwrap_or_else(|| serde_json::from_slice(text))?;
    Ok((value, &text[values.byte_offset()..]))
}

/// Returns the line and the text of the next element, or `None` after the closing bracket. The
/// input must be past the opening bracket. An element larger than `bytes_max` is a fatal error.
pub(super) fn next_element(
    input: &mut TextDecodingReader<impl Read>,
    is_in_object: bool,
    bytes_max: usize,
) -> Result<Option<(u64, Vec<u8>)>, ImportReadError> {
    // The length of the element is unknown, so the look-ahead doubles until it parses.
    let mut peek_bytes = 1;
    loop {
        let line = input.line();
        let text = input
            .peek(peek_bytes)
            .map_err(|error| ImportReadError::io(line, &error))?;
        match text.first() {
            None => return Err(ImportReadError::truncated(line, CUT_OFF)),
            Some(b']') => return check_end(input, is_in_object).map(|()| None),
            Some(b',' | b' ' | b'\t' | b'\r' | b'\n') => {
                input.consume(1);
                continue;
            }
            Some(_) => {}
        }
        let unreadable = |why: String| ImportReadError::io(line, &io::Error::other(why));
        match split_value::<IgnoredAny>(text) {
            // An object is complete at its `}`. Another value that fills the look-ahead, such as a
            // number, may continue after it.
            Ok((_, rest)) if !rest.is_empty() || text.starts_with(b"{") => {
                let element = text[..text.len() - rest.len()].to_vec();
                input.consume(element.len());
                return Ok(Some((line, element)));
            }
            Err(error) if !error.is_eof() => {
                return Err(unreadable(json::bad_line(&error, line).message));
            }
            Ok(_) | Err(_) => {}
        }
        // The element is incomplete. `peek` returns less than requested only at the file's end.
        if text.len() < peek_bytes {
            return Err(ImportReadError::truncated(line, CUT_OFF));
        }
        if text.len() > bytes_max {
            let why = "the object that begins here does not end";
            return Err(unreadable(why.to_owned()));
        }
        peek_bytes = 2 * text.len();
    }
}

/// Checks that only the rest of the enclosing object follows the array. The input is at its `]`.
fn check_end(
    input: &mut TextDecodingReader<impl Read>,
    is_in_object: bool,
) -> Result<(), ImportReadError> {
    // Put back a minimal beginning, so that the rest of the file parses as one JSON document.
    let start: &[u8] = if is_in_object { b"{\"\":[" } else { b"[" };
    let why = match serde_json::from_reader(start.chain(&mut *input)) {
        Ok(IgnoredAny) => return Ok(()),
        Err(error) if error.is_io() => {
            return Err(ImportReadError::io(input.line(), &error.into()));
        }
        Err(error) if error.is_eof() => "the file ends before its object is closed: is it cut off?",
        Err(_) => {
            "another array or object, or invalid JSON, follows the first array; only that was \
             read, so correct the file, or import the rest separately"
        }
    };
    Err(ImportReadError::truncated(input.line(), why))
}

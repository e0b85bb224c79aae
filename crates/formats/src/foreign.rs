//! The files of other servers: htpasswd, Authelia's users, and the JSON objects of Auth0, Okta and
//! Keycloak.
//!
//! Each account becomes a JSON object with the usual keys, so `--map` and `--ignore` work as for
//! any other file.

mod authelia;
mod htpasswd;
mod objects;

use std::io::BufRead;

use quorid_passwords::{import_hash, is_hash};
use serde_json::Value;

pub(super) use self::objects::{KEYCLOAK, is_realm, rewrite};
use crate::{
    columns::ImportColumnRules,
    json::{self, JsonObjectMembers},
    lines::{InvalidImportLine, ParsedImportLine},
    text::{TextDecodingReader, read_short},
};

/// Length from which a word may be a hash, and not just the name of its scheme.
const HASH_CHARS_MIN: usize = 24;

/// A format that has no header.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    Htpasswd,
    Authelia,
}

/// The line number of an account in such a file, and the account as a JSON object.
type Entry = (u64, Result<JsonObjectMembers, InvalidImportLine>);

impl Kind {
    /// Detects the format by the first line with content.
    pub(super) fn detect(
        input: &mut TextDecodingReader<impl BufRead>,
    ) -> Result<Option<Self>, String> {
        let ahead = input.ahead_until(|bytes| {
            first_line(bytes).is_some_and(|line| line.last().is_some_and(is_break))
        });
        let line = first_line(ahead.map_err(|error| error.to_string())?).unwrap_or_default();
        let line = String::from_utf8_lossy(line);
        let key = line.split('#').next().unwrap_or_default().trim();
        Ok(if key.replace(['"', '\''], "") == "users:" {
            Some(Self::Authelia)
        } else {
            htpasswd::is_entry(line.trim()).then_some(Self::Htpasswd)
        })
    }

    /// Reads all accounts. Users write these files by hand, so they are small.
    pub(super) fn read(
        self,
        mut input: TextDecodingReader<impl BufRead>,
        columns: &ImportColumnRules<'_>,
    ) -> Result<Vec<ParsedImportLine>, String> {
        let bytes = read_short(&mut input).map_err(|error| error.to_string())?;
        let text = input.decoded(&bytes)?;
        let entries = match self {
            Self::Htpasswd => htpasswd::read(text),
            Self::Authelia => authelia::read(text)?,
        };
        let count = entries.len();
        let convert = |(index, (number, members)): (usize, Entry)| {
            let mut content = members.and_then(|members| json::line(members, columns));
            if let Ok(account) = &mut content
                && let Some(Err(why)) = account.password_hash.as_deref().map(import_hash)
            {
                account.password_hash = None;
                account.left_out.push(format!(
                    "the password was left out, so invite this user: {why}"
                ));
            }
            ParsedImportLine {
                number,
                // The parsers report no byte offsets, so the position is an estimate.
                bytes: (text.len() * (index + 1) / count) as u64,
                content,
            }
        };
        Ok(entries.into_iter().enumerate().map(convert).collect())
    }
}

/// The first line that is not blank, a comment, a YAML directive or `---`, with its line break.
fn first_line(text: &[u8]) -> Option<&[u8]> {
    let has_content = |line: &&[u8]| !matches!(line.trim_ascii(), [] | [b'#' | b'%', ..] | b"---");
    text.split_inclusive(is_break).find(has_content)
}

fn is_break(byte: &u8) -> bool {
    b"\r\n".contains(byte)
}

/// Builds a key and value of a JSON object.
fn member(key: &str, value: impl Into<Value>) -> (String, Value) {
    (key.to_owned(), value.into())
}

/// Hides the password hashes in a message that quotes a file.
#[must_use]
pub fn without_hashes(message: &str) -> String {
    let is_delimiter = |c: char| c.is_whitespace() || "`'\":;".contains(c);
    let hide = |part: &str| {
        let word = part.trim_end_matches(is_delimiter);
        // In CSV, the commas between Argon2's parameters split the hash into columns. The last one
        // ends with `$SALT$DIGEST`, and 22 characters of base64 are a digest of 16 bytes.
        let has_digest = word.matches('$').count() >= 2
            && word
                .rsplit('$')
                .next()
                .is_some_and(|digest| digest.len() >= 22);
        if has_digest || (word.len() >= HASH_CHARS_MIN && is_hash(word)) {
            format!("[a hash]{}", &part[word.len()..])
        } else {
            part.to_owned()
        }
    };
    message.split_inclusive(is_delimiter).map(hide).collect()
}

//! Reading and writing of files with accounts and groups, for import and export: CSV, JSON and
//! LDIF, and the files of other servers. `quorid import` and the web console use the same parsers.
//!
//! The parsers for import files need only the schema of the directory. An invalid line yields an
//! error with its line number, and the parser continues with the next line.
//!
//! This crate is internal: its public items may change in any version.

pub mod account;
mod array_reader;
pub mod backup_key;
mod column_names;
pub mod columns;
mod csv_reader;
mod dates;
pub mod encoding;
pub mod entries;
mod foreign;
pub mod groups;
mod json;
pub mod keycloak;
mod late_attributes;
pub mod ldap;
pub mod ldif;
pub mod lines;
mod nested;
mod options;
mod presets;
mod row;
mod status;
pub mod text;
mod username;
mod values;

use std::io::{self, BufRead};

use clap::ValueEnum;
use quorid_directory::{Schema, SchemaAttribute};
use uuid::Uuid;

pub use self::column_names::may_limit_logins;
pub use self::dates::DateFormat;
pub use self::foreign::without_hashes;
pub use self::late_attributes::is_appended;
pub use self::options::ReadOptions;
pub use self::presets::Preset;
use self::text::TextDecodingReader;
pub use self::values::{csv_line, with_text_mark};

/// Columns of an exported file that servers compute, so an import ignores them. `password` is not
/// among them, because exports do not contain it.
pub const COMPUTED_COLUMNS: [&str; 9] = [
    "id",
    "create_time",
    "create_address",
    "create_actor",
    "update_time",
    "update_address",
    "update_actor",
    "has_password",
    "etag",
];

/// Column that an export has on request. An import ignores it.
pub const LAST_LOGIN_DAY: &str = "last_login_day";
/// Name of the exported column with the memberships that expire. An import skips it.
pub const EXPIRING_GROUPS: &str = "expiring_groups";

/// Name of the column with the kind of the account in import files. An empty value means a user.
pub const KIND: &str = "kind";
/// Value for people in the column `kind` of import files.
pub const USER: &str = "person";
/// Value for service accounts in the column `kind` of import files.
pub const SERVICE: &str = "service";

/// Attributes that clients can give to accounts. Each of them is a column of an exported file.
pub fn attributes(schema: &Schema) -> impl Iterator<Item = &SchemaAttribute> {
    let of_accounts = |row: &&SchemaAttribute| row.kinds.iter().any(|kind| kind.is_account());
    let writable = schema.rows().iter().filter(|row| !row.is_read_only());
    writable.filter(of_accounts)
}

/// Whether a column or key of a file names an attribute that only the servers change, such as
/// `second_factors`. Exports leave such an attribute out, and imports ignore it.
pub fn is_read_only_attribute(schema: &Schema, name: &str) -> bool {
    let mut read_only = schema.rows().iter().filter(|row| row.is_read_only());
    read_only.any(|row| row.name.eq_ignore_ascii_case(name.trim()))
}

/// Format of a file with accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum AccountFileFormat {
    /// Comma-separated values by RFC 4180, with a header line; an import also reads semicolons or
    /// tabs as separators
    Csv,
    /// One JSON object on each line; an import also reads an array of objects
    Jsonl,
    /// Entries of an LDAP server by RFC 2849: accounts and groups
    Ldif,
}

impl AccountFileFormat {
    /// Detects the format of an import file from its extension: `.csv`; `.jsonl`, `.ndjson` and
    /// `.json`; `.ldif`, `.ldf` and `.ldi`.
    #[must_use]
    pub fn from_path(path: &std::path::Path) -> Option<Self> {
        let extension = path.extension()?.to_str()?.to_ascii_lowercase();
        match extension.as_str() {
            "csv" => Some(Self::Csv),
            "jsonl" | "ndjson" | "json" => Some(Self::Jsonl),
            "ldif" | "ldf" | "ldi" => Some(Self::Ldif),
            _ => None,
        }
    }
}

/// Position in an import file: line number and byte offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FilePosition {
    /// Line number in the import file, from 1.
    pub line: u64,
    /// Position in the import file at which this line ends, in bytes.
    pub bytes: u64,
}

/// Detects the format of an import file by its first characters: `{` or `[` for JSON, `dn:` for
/// LDIF, anything else for CSV. `None` if the file has no text.
pub fn detect_format(
    input: &mut TextDecodingReader<impl BufRead>,
) -> io::Result<Option<AccountFileFormat>> {
    let ahead = input.ahead_until(|ahead| first_content_line(ahead).is_some())?;
    if ahead.trim_ascii_start().is_empty() {
        return Ok(None);
    }
    let first = first_content_line(ahead).unwrap_or_else(|| ahead.trim_ascii_start());
    Ok(Some(match first {
        [b'{' | b'[', ..] => AccountFileFormat::Jsonl,
        [b'd' | b'D', b'n' | b'N', b':', ..] => AccountFileFormat::Ldif,
        _ => AccountFileFormat::Csv,
    }))
}

/// Returns the first line of an import file that is neither empty, a comment nor the LDIF version.
/// `None` if `ahead` is too short to decide that.
fn first_content_line(ahead: &[u8]) -> Option<&[u8]> {
    let mut lines = ahead.split_inclusive(|byte| *byte == b'\n');
    let is_skipped_line = |line: &&[u8]| {
        let text = line.trim_ascii();
        text.is_empty()
            || text.starts_with(b"#")
            || [&b"version: 1"[..], b"version:1"].contains(&text)
    };
    let first = lines.find(|line| !is_skipped_line(line))?;
    let is_enough = first.ends_with(b"\n") || first.trim_ascii_start().len() > b"version: 1".len();
    is_enough.then(|| first.trim_ascii_start())
}

/// Parses a UUID in its hyphenated form. Other forms of UUIDs, such as those with braces, are
/// refused because they are mostly typing errors.
pub fn parse_uuid(text: &str) -> Result<Uuid, String> {
    let example = "an account's UUID looks like 0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77";
    if text.len() != 36 {
        return Err(format!(
            "{} characters instead of 36; {example}",
            text.chars().count()
        ));
    }
    Uuid::try_parse(text).map_err(|error| format!("{error}; {example}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_is_detected_by_the_first_characters() {
        for (text, expected) in [
            ("", None),
            (" \n", None),
            ("{}", Some(AccountFileFormat::Jsonl)),
            ("\n [\n", Some(AccountFileFormat::Jsonl)),
            (
                "login_name,real_name\nana,Ana\n",
                Some(AccountFileFormat::Csv),
            ),
            ("id", Some(AccountFileFormat::Csv)),
            (
                "version:v1.0\nlogin_name,real_name\n",
                Some(AccountFileFormat::Csv),
            ),
            ("version: 1\n\ndn: dc=org\n", Some(AccountFileFormat::Ldif)),
            ("# a\n\n# b\nDN:: ZGM9b3Jn\n", Some(AccountFileFormat::Ldif)),
            ("dn: dc=org", Some(AccountFileFormat::Ldif)),
        ] {
            let mut input = TextDecodingReader::open(text.as_bytes()).expect("text");
            assert_eq!(
                detect_format(&mut input).expect("read"),
                expected,
                "{text:?}"
            );
        }
    }

    #[test]
    fn only_hyphenated_uuids_are_accepted() {
        assert!(parse_uuid("0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77").is_ok());
        assert!(parse_uuid("0198F3A2-7C41-7D60-8A55-0D2F6B1C9E77").is_ok());
        for text in [
            "",
            "ana",
            "0198f3a27c417d608a550d2f6b1c9e77",
            "{0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77}",
            "0198f3a2-7c41-7d60-8a55-0d2f6b1c9e7",
            "0198f3a2-7c41-7d60-8a55-0d2f6b1c9e7g",
            "0198f3a2-7c41-7d60-8a55-0d2f6b1c9e777",
        ] {
            let error = parse_uuid(text).expect_err(text);
            assert!(error.contains("looks like"), "{text}: {error}");
        }
    }
}

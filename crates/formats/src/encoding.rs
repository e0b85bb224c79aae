//! The encodings that `--encoding` can name.

use std::{fmt, str::FromStr};

/// Message for text that does not decode. Nothing in a file names a legacy code page, and a wrong
/// guess would change users' names.
pub const UNDECODABLE: &str = "the text is not valid UTF-8, or not in the specified encoding; \
    save the file as UTF-8, or specify its --encoding, such as windows-1252 or utf-16le";

/// Encoding of a text file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(pub(super) &'static encoding_rs::Encoding);

impl Encoding {
    /// Names of the usual encodings other than UTF-8, each with the computers or languages that use
    /// it.
    pub const COMMON: [(&str, &str); 11] = [
        ("windows-1252", "Western European"),
        ("windows-1250", "Central European"),
        ("windows-1251", "Cyrillic"),
        ("windows-1253", "Greek"),
        ("windows-1254", "Turkish"),
        ("windows-1257", "Baltic"),
        ("macintosh", "Western European, on a Mac"),
        ("Shift_JIS", "Japanese"),
        ("GBK", "Simplified Chinese"),
        ("EUC-KR", "Korean"),
        ("UTF-16LE", "all languages"),
    ];
}

impl FromStr for Encoding {
    type Err = String;

    /// Accepts the names of the WHATWG Encoding Standard.
    fn from_str(name: &str) -> Result<Self, String> {
        let encoding = encoding_rs::Encoding::for_label_no_replacement(name.as_bytes());
        encoding.map(Self).ok_or_else(|| {
            let usual = Self::COMMON.map(|(name, _)| name).join(", ");
            format!("use an encoding such as {usual}")
        })
    }
}

impl fmt::Display for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())
    }
}

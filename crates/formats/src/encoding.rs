//! The encodings in which spreadsheets save CSV without a byte order mark.
//!
//! Nothing in such a file names its encoding. Windows-1252 is assumed for a cell that is not UTF-8 and looks like a
//! Western language. Other encodings must be named, because a wrong guess would change people's names.

use std::{fmt, str::FromStr};

use encoding_rs::{UTF_8, WINDOWS_1252};

/// Characters beyond ASCII, apart from letters, that Western text has.
const WESTERN_SIGNS: &str = "\u{a0}\u{ad}‘’‚“”„«»–—…•·´°§€©®™";
/// Longest run of characters beyond ASCII in Western text. Other scripts have whole words of them.
const WESTERN_RUN_MAX: usize = 3;

/// Encoding of a CSV file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(&'static encoding_rs::Encoding);

impl Encoding {
    /// Names of the usual encodings, each with the computers or languages that use it.
    pub const USUAL: [(&str, &str); 11] = [
        ("UTF-8", "all languages"),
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
    ];
}

impl FromStr for Encoding {
    type Err = String;

    /// Accepts the names of the WHATWG Encoding Standard, except those in which separators are not ASCII.
    fn from_str(name: &str) -> Result<Self, String> {
        let encoding = encoding_rs::Encoding::for_label(name.as_bytes());
        encoding
            .filter(|encoding| encoding.is_ascii_compatible())
            .map(Self)
            .ok_or_else(|| {
                let usual = Self::USUAL.map(|(name, _)| name).join(", ");
                format!("use an encoding such as {usual}; UTF-16 is detected automatically")
            })
    }
}

impl fmt::Display for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())
    }
}

/// Converts the cells of one file to UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CellDecoder {
    /// The user has named the encoding, or the file has shown that it is not Windows-1252.
    Known(Encoding),
    /// All cells so far are ASCII.
    Undecided,
    /// Windows-1252 is assumed.
    Guessed,
}

impl CellDecoder {
    pub(super) const UNICODE: Self = Self::Known(Encoding(UTF_8));

    /// Converts a cell. One that cannot be converted keeps its bytes, so that its line is rejected.
    pub(super) fn decode(&mut self, cell: &mut Vec<u8>) {
        if cell.is_ascii() || *self == Self::UNICODE {
            return;
        }
        let text = match *self {
            Self::Known(Encoding(encoding)) => {
                encoding.decode_without_bom_handling_and_without_replacement(cell)
            }
            Self::Undecided | Self::Guessed => {
                // A file that was joined from two may have both encodings.
                let is_utf8 = str::from_utf8(cell).is_ok();
                let text = WINDOWS_1252.decode_without_bom_handling(cell).0;
                let text = (!is_utf8 && is_western(&text)).then_some(text);
                if *self == Self::Undecided {
                    *self = if text.is_some() {
                        Self::Guessed
                    } else {
                        Self::UNICODE
                    };
                }
                text
            }
        };
        if let Some(text) = text {
            *cell = text.into_owned().into_bytes();
        }
    }
}

fn is_western(text: &str) -> bool {
    let is_usual =
        |sign: char| sign.is_ascii() || sign.is_alphabetic() || WESTERN_SIGNS.contains(sign);
    let mut runs = text.split(|sign: char| sign.is_ascii());
    text.chars().all(is_usual)
        && text.contains(|sign: char| sign.is_ascii_alphabetic())
        && runs.all(|run| run.chars().count() <= WESTERN_RUN_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saved(text: &str, encoding: &str) -> Vec<u8> {
        let Encoding(encoding) = encoding.parse().expect("an encoding");
        let (bytes, _, is_lossy) = encoding.encode(text);
        assert!(!is_lossy, "{text}");
        bytes.into_owned()
    }

    fn read(decoder: &mut CellDecoder, mut cell: Vec<u8>) -> Option<String> {
        decoder.decode(&mut cell);
        String::from_utf8(cell).ok()
    }

    #[test]
    fn western_names_are_read_without_an_option() {
        for name in [
            "Jörg Weiß",
            "João Conceição",
            "Þórður Æsir",
            "Seán O’Brien",
            "Väinö Hämäläinen",
        ] {
            let mut decoder = CellDecoder::Undecided;
            assert_eq!(
                read(&mut decoder, saved(name, "cp1252")).as_deref(),
                Some(name)
            );
            assert_eq!(decoder, CellDecoder::Guessed);
        }
    }

    #[test]
    fn other_scripts_are_read_only_if_their_encoding_is_named() {
        for (name, encoding) in [
            ("Иван Петров", "windows-1251"),
            ("Ян Ли", "windows-1251"),
            ("Łukasz Wałęsa", "windows-1250"),
            ("Γιώργος", "windows-1253"),
            ("山田 太郎", "Shift_JIS"),
            ("王伟", "GBK"),
        ] {
            let cell = saved(name, encoding);
            assert_eq!(
                read(&mut CellDecoder::Undecided, cell.clone()),
                None,
                "{name}"
            );
            let mut decoder = CellDecoder::Known(encoding.parse().expect("an encoding"));
            assert_eq!(read(&mut decoder, cell).as_deref(), Some(name));
        }
    }

    #[test]
    fn the_first_cell_beyond_ascii_decides_and_utf8_always_stays() {
        let western = saved("Jörg", "windows-1252");
        for first in [Vec::from("Jörg"), saved("Иван", "windows-1251")] {
            let mut decoder = CellDecoder::Undecided;
            read(&mut decoder, first);
            assert_eq!(read(&mut decoder, western.clone()), None);
        }
        let mut decoder = CellDecoder::Undecided;
        for cell in [western.clone(), Vec::from("Jörg"), western] {
            assert_eq!(read(&mut decoder, cell).as_deref(), Some("Jörg"));
        }
    }

    #[test]
    fn the_usual_names_are_accepted_and_utf16_is_not() {
        for (name, _) in Encoding::USUAL {
            assert_eq!(name.parse::<Encoding>().expect("known").to_string(), name);
        }
        assert!("utf-16".parse::<Encoding>().is_err());
    }
}

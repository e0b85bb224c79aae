//! Parsers for the syntaxes that a site can choose for its custom attributes. Built-in attributes
//! use them too. Each parser returns the normalised text.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

use super::{AttributeSyntax, ValueError, check_chars, check_length, check_shape};
use crate::model::{id::ObjectId, name::Username, value::AttributeValue};

const FLAG: &str = "true or false";
const TIME: &str = "a time in UTC such as 2026-12-31T18:00:00Z, or a date such as 2026-12-31";
const PATH: &str = "an absolute path such as /home/ana, without `:`";
const GECOS: &str = "printable ASCII without `:`";
const MAIL: &str = "an email address such as ana@example.org";
const PHONE: &str = "a telephone number such as +351 21 000 0000";
/// Texts that stand between a telephone number and its extension.
const EXTENSION_MARKS: [&str; 6] = ["extension", "ext.", "ext=", "ext", "x", "#"];
const LANGUAGE: &str = "a language tag such as pt-BR";
const ZONE: &str = "a time zone such as Europe/Lisbon";
const REFERENCE: &str = "the username or ID of an account";
const SSH_KEY: &str = "a public key such as `ssh-ed25519 AAAA... ana@laptop`, without options";

/// Parses an email address: a Mailbox of RFC 5321 without quoted strings and address literals, but
/// with the letters of RFC 6531. The domain is checked after its conversion to lower case, which
/// may change its length and characters.
pub(super) fn email(text: &str) -> Result<String, ValueError> {
    let text = match text.rsplit_once('@') {
        Some((local, domain)) => format!("{local}@{}", domain.to_lowercase().nfc()),
        None => return Err(ValueError::Shape { expected: MAIL }),
    };
    check_length(&text, AttributeSyntax::Mail.bytes_max())?;
    // Indic scripts and Thai write vowels and tones as combining marks.
    let is_letter = |c: char| c.is_alphanumeric() || is_combining_mark(c);
    let is_allowed = |c: char| is_letter(c) || "!#$%&'*+-/=?^_`{|}~.@".contains(c);
    check_chars(&text, MAIL, is_allowed)?;
    let (local, domain) = text.rsplit_once('@').unwrap_or_default();
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.chars().all(|c| is_letter(c) || c == '-')
            && !label.starts_with(|c| c == '-' || is_combining_mark(c))
            && !label.ends_with('-')
    };
    let has_empty_atom = local.split('.').any(str::is_empty);
    let is_local_valid = local.len() <= 64 && !has_empty_atom && !local.contains('@');
    check_shape(is_local_valid && domain.split('.').all(is_label), MAIL)?;
    Ok(text)
}

pub(super) fn flag(text: &str) -> Result<String, ValueError> {
    let text = text.to_ascii_lowercase();
    check_shape(["true", "false"].contains(&text.as_str()), FLAG)?;
    Ok(text)
}

/// Parses a time in UTC. A date without a time means the start of that day.
pub(super) fn time(text: &str) -> Result<String, ValueError> {
    let timestamp = if text.len() == "YYYY-MM-DD".len() {
        format!("{text}T00:00:00Z")
    } else {
        text.to_owned()
    };
    match humantime::parse_rfc3339(&timestamp) {
        Ok(time) => Ok(humantime::format_rfc3339_seconds(time).to_string()),
        Err(_) => Err(ValueError::Shape { expected: TIME }),
    }
}

pub(super) fn path(text: String) -> Result<String, ValueError> {
    check_chars(&text, PATH, |c| c != ':')?;
    check_shape(text.starts_with('/'), PATH)?;
    Ok(text)
}

pub(super) fn gecos(text: String) -> Result<String, ValueError> {
    check_chars(&text, GECOS, |c| {
        (c.is_ascii_graphic() || c == ' ') && c != ':'
    })?;
    Ok(text)
}

/// Parses a telephone number, also as a `tel:` URI (RFC 3966). An extension is stored as ` x12`,
/// however it is written.
pub(super) fn phone(text: String) -> Result<String, ValueError> {
    // Pasted numbers may have typographic dashes and spaces.
    let ascii = text.chars().map(|c| match c {
        '\u{2010}'..='\u{2015}' => '-',
        c if c.is_whitespace() => ' ',
        c => c.to_ascii_lowercase(),
    });
    let text: String = ascii.collect();
    let text = text.strip_prefix("tel:").unwrap_or(&text).trim_start();
    let (number, extension) = split_extension(text);
    check_chars(number, PHONE, |c| {
        c.is_ascii_digit() || "+ -.()/".contains(c)
    })?;
    let digits = number.chars().filter(char::is_ascii_digit).count();
    let is_plus_only_first = number.rfind('+').is_none_or(|position| position == 0);
    check_shape(digits >= 2 && is_plus_only_first, PHONE)?;
    let normal = match extension {
        None => number.to_owned(),
        Some(extension) => format!("{number} x{extension}"),
    };
    check_length(&normal, AttributeSyntax::Phone.bytes_max())?;
    Ok(normal)
}

/// Splits a telephone number in lower case into the number and the digits of its extension, if it
/// has one.
fn split_extension(text: &str) -> (&str, Option<&str>) {
    let before_digits = text.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = &text[before_digits.len()..];
    let before_mark = EXTENSION_MARKS
        .iter()
        .find_map(|mark| before_digits.trim_end().strip_suffix(mark));
    match before_mark {
        Some(number) if !digits.is_empty() => {
            (number.trim_end_matches([' ', ',', ';']), Some(digits))
        }
        Some(_) | None => (text, None),
    }
}

/// Returns the language with the highest weight in a list such as `da, en;q=0.8`, which SCIM sends
/// (RFC 7643, 4.1.1).
fn most_preferred(list: &str) -> &str {
    let weighted = list.split(',').map(|item| {
        let (language, weight) = item.split_once(';').unwrap_or((item, "q=1"));
        let weight = weight.trim().strip_prefix("q=");
        let weight = weight.and_then(|weight| weight.parse::<f32>().ok());
        (language.trim(), weight.unwrap_or_default())
    });
    // `max_by` returns the last of several equal weights, so the list is read backwards.
    let best = weighted.rev().max_by(|(_, a), (_, b)| a.total_cmp(b));
    best.map_or(list, |(language, _)| language)
}

/// Parses a language tag and applies the case conventions of RFC 5646, section 2.1.1: `pt-BR`,
/// `zh-Hant-TW`. Also accepts a POSIX locale such as `pt_BR.UTF-8`, and a list of languages.
pub(super) fn language(text: &str) -> Result<String, ValueError> {
    let text = most_preferred(text);
    let text = text.split_once('.').map_or(text, |(locale, _)| locale);
    check_length(text, AttributeSyntax::Language.bytes_max())?;
    let text = &text.replace('_', "-");
    check_chars(text, LANGUAGE, |c| c.is_ascii_alphanumeric() || c == '-')?;
    let mut subtags = text.split('-');
    let first = subtags.next().unwrap_or_default().to_ascii_lowercase();
    let is_alphabetic = first.chars().all(|c| c.is_ascii_alphabetic());
    check_shape((2..=8).contains(&first.len()) && is_alphabetic, LANGUAGE)?;
    let mut tag = first;
    for subtag in subtags {
        check_shape((1..=8).contains(&subtag.len()), LANGUAGE)?;
        let lower = subtag.to_ascii_lowercase();
        let alphabetic = lower.chars().all(|c| c.is_ascii_alphabetic());
        tag.push('-');
        // Two letters are a region (`BR`), and four are a script (`Hant`).
        match lower.len() {
            2 if alphabetic => tag.push_str(&lower.to_ascii_uppercase()),
            4 if alphabetic => {
                tag.push_str(&lower[..1].to_ascii_uppercase());
                tag.push_str(&lower[1..]);
            }
            _ => tag.push_str(&lower),
        }
    }
    Ok(tag)
}

pub(super) fn zone(text: String) -> Result<String, ValueError> {
    check_chars(&text, ZONE, |c| {
        c.is_ascii_alphanumeric() || "_+-/".contains(c)
    })?;
    let starts_with_letter = |part: &str| part.starts_with(|c: char| c.is_ascii_alphabetic());
    check_shape(text.split('/').all(starts_with_letter), ZONE)?;
    Ok(text)
}

/// Parses an SSH public key. The key data begins with the key type (RFC 4253, section 6.6), which
/// must match the key type before the data.
pub(super) fn ssh_key(text: String) -> Result<String, ValueError> {
    let mut fields = text.split_ascii_whitespace();
    let key_type = fields.next().unwrap_or_default();
    let key = fields.next().unwrap_or_default();
    let blob = STANDARD.decode(key).unwrap_or_default();
    let has_same_type = embedded_key_type(&blob) == Some(key_type.as_bytes());
    check_shape(!key_type.is_empty() && has_same_type, SSH_KEY)?;
    Ok(text)
}

/// The key type at the start of SSH key data, where it follows its length in four bytes.
fn embedded_key_type(blob: &[u8]) -> Option<&[u8]> {
    let (length, rest) = blob.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    rest.get(..length)
}

/// Parses the id or the username of an account. The two cannot be confused, because a UUID is not a
/// valid username.
pub(super) fn reference(text: &str) -> Result<String, ValueError> {
    let text = text.trim();
    check_length(text, AttributeSyntax::Reference.bytes_max())?;
    if text == crate::admin_api::NAME {
        return Ok(crate::admin_api::ID.to_string());
    }
    match (text.parse::<ObjectId>(), Username::parse(text)) {
        (Ok(id), _) => Ok(id.to_string()),
        (Err(_), Ok(name)) => Ok(name.as_str().to_owned()),
        (Err(_), Err(_)) => Err(ValueError::Shape {
            expected: REFERENCE,
        }),
    }
}

/// The id of the account or group in a stored reference; `None` if the value is not an id in its
/// normalised form.
pub(crate) fn referenced(value: &AttributeValue) -> Option<ObjectId> {
    let text = value.as_text()?;
    let id: ObjectId = text.parse().ok()?;
    (id.to_string() == text).then_some(id)
}

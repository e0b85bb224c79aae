//! Syntaxes of attribute values. A syntax parses text into a value; `Display` converts the value
//! back to text.

mod app_tokens;
mod invisible;
mod oauth;
mod of_site;
mod provider;
mod uri;

use std::ops::RangeInclusive;

pub use app_tokens::{DEFAULT_ID_TOKEN_LIFETIME_MS, duration_ms, token_lifetime_ms};
use app_tokens::{signing_algorithm, token_lifetime};
pub use oauth::{IDENTITY_SCOPES, OauthSyntax};
pub(crate) use of_site::referenced;
use of_site::{email, flag, gecos, language, path, phone, reference, ssh_key, time, zone};
use strum::{IntoStaticStr, VariantArray as _};
use unicode_normalization::UnicodeNormalization as _;
use uri::{redirect_uri, web_address};

use crate::{
    model::{
        id::ObjectId,
        invalid_name::{InvalidNameReason, NameKind},
        name::{FullName, Username},
        profile::within_bounds,
        value::AttributeValue,
    },
    permissions::Role,
};

/// The syntax of an attribute. It determines valid values, and when two values are equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum AttributeSyntax {
    /// A username: see [`Username`].
    LoginName,
    /// A display name: see [`FullName`].
    RealName,
    /// A group name: see [`GroupName`](crate::GroupName).
    GroupName,
    /// One line of text in Unicode form C, without white space at either end. Comparisons ignore
    /// the case of ASCII letters.
    Line {
        /// Maximum length of an attribute value in bytes.
        bytes_max: usize,
    },
    /// Text like a [`Line`](Self::Line), but with line breaks and tabs allowed.
    Text {
        /// Maximum length of an attribute value in bytes.
        bytes_max: usize,
    },
    /// An email address. The domain is stored in lower case, the part before `@` unchanged.
    /// Comparisons ignore the case of ASCII letters.
    Mail,
    /// A telephone number: digits, an optional `+` at the beginning, spaces and `-.()/`, and an
    /// optional extension such as ` x12`.
    Phone,
    /// A language tag (BCP 47), such as `pt-BR`.
    Language,
    /// A name from the IANA time zone database, such as `Europe/Lisbon`.
    Zone,
    /// A user id or group id of POSIX systems, from 1 to 4,294,967,294.
    PosixNumber,
    /// A boolean: `true` or `false`.
    Flag,
    /// The name of a [`Role`](crate::Role), such as `help_desk`.
    Role,
    /// A time in UTC with a resolution of one second (RFC 3339), such as `2026-12-31T18:00:00Z`.
    Time,
    /// An absolute path on a POSIX system.
    Path,
    /// The comment field (GECOS) of a POSIX passwd file: printable ASCII without `:`.
    Gecos,
    /// A line of an `authorized_keys` file without options: key type, key, comment.
    SshKey,
    /// A reference to an account, stored as the account's id. A request can contain the username
    /// instead; the state machine replaces it by the id when it applies the command.
    Reference,
    /// Like [`Reference`](Self::Reference), for a group: its id, or in a request its name.
    GroupReference,
    /// The address to which a browser returns from a login page: a URI without fragment and
    /// wildcards. Apps on phones and desktops may use a scheme of their own.
    RedirectUri,
    /// The address of a web page or endpoint: a [`RedirectUri`](Self::RedirectUri) with the scheme
    /// `https` or `http`.
    WebAddress,
    /// The lifetime of a token in minutes or hours, from `1m` to `24h`.
    TokenLifetime,
    /// The algorithm that signs tokens (RFC 7518): `RS256` or `ES256`.
    SigningAlgorithm,
    /// A value for single sign-on, identity providers or provisioning, not only for OAuth.
    #[strum(transparent)]
    Oauth(OauthSyntax),
}

/// Error for a text that is not a valid value of an attribute. The error messages do not contain
/// the text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    /// The text is not a valid username or full name.
    #[error(transparent)]
    Name(#[from] InvalidNameReason),
    /// The text is empty, which is not a valid value of an attribute.
    #[error("it is empty; to remove the value, clear the attribute")]
    Empty,
    /// The text is too long for a value of the attribute.
    #[error("it is {bytes} bytes long; the maximum is {bytes_max}")]
    TooLong {
        /// Length of the rejected text in bytes.
        bytes: usize,
        /// Maximum length of an attribute value in bytes.
        bytes_max: usize,
    },
    /// The text contains a character that the attribute's syntax does not allow.
    #[error("the character at position {position} is not allowed; expected {expected}")]
    Character {
        /// Position of the invalid character in the text, counted from 1.
        position: usize,
        /// Description of a valid attribute value, with an example.
        expected: &'static str,
    },
    /// The text contains a character that readers cannot see, so the value would look like another
    /// one.
    #[error("it has the invisible character U+{code_point:04X} at position {position}; remove it")]
    Invisible {
        /// Unicode code point of the invisible character.
        code_point: u32,
        /// Position of the invisible character in the text, counted from 1.
        position: usize,
    },
    /// The text contains U+FFFD, which programs write in place of a character that they could not
    /// decode.
    #[error(
        "the character at position {position} is U+FFFD, which replaces a letter that was lost \
         when the text was converted; enter the letter again"
    )]
    Damaged {
        /// Position of the replacement character in the text, counted from 1.
        position: usize,
    },
    /// The text does not have the form that the attribute's syntax requires.
    #[error("the value is not valid; expected {expected}")]
    Shape {
        /// Description of a valid attribute value, with an example.
        expected: &'static str,
    },
}

/// Valid POSIX numbers. 0 is the user id of root, and 4,294,967,295 (-1) means "no id" in system
/// calls.
const POSIX_NUMBERS: RangeInclusive<u64> = 1..=4_294_967_294;

// Descriptions of valid values, for `expected` in a `ValueError`.
const POSIX_NUMBER: &str = "a number from 1 to 4294967294";
const ROLE: &str = "one of reader, auditor, help_desk, user_manager, admin";
const LINE: &str = "a single line of text";
const TEXT: &str = "text without control characters";
const GROUP_NAME: &str = "a name such as `Head office` that is not a UUID";

impl AttributeSyntax {
    /// The syntaxes that custom attributes can have. The other syntaxes are for built-in attributes
    /// only, because the directory's code depends on their meaning.
    pub fn for_custom_attributes() -> impl Iterator<Item = Self> {
        [
            Self::Line { bytes_max: 256 },
            Self::Text { bytes_max: 4096 },
            Self::Mail,
            Self::Phone,
            Self::Language,
            Self::Zone,
            Self::Flag,
            Self::Time,
            Self::Path,
            Self::Gecos,
            Self::SshKey,
            Self::Reference,
        ]
        .into_iter()
    }

    /// Name of the syntax, such as `line`. It does not include the maximum length.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Finds a syntax by its name. `bytes_max` is the maximum length of a value for `line` and
    /// `text`.
    pub fn from_name(name: &str, bytes_max: usize) -> Option<Self> {
        let bounded = [Self::Line { bytes_max }, Self::Text { bytes_max }];
        let others = [
            Self::LoginName,
            Self::RealName,
            Self::GroupName,
            Self::GroupReference,
            Self::PosixNumber,
            Self::Role,
            Self::RedirectUri,
            Self::WebAddress,
            Self::TokenLifetime,
            Self::SigningAlgorithm,
        ];
        // The first match wins, so `bounded` must precede the custom attributes' syntaxes, which
        // include `line` and `text` with fixed lengths.
        let mut all = bounded
            .into_iter()
            .chain(others)
            .chain(OauthSyntax::VARIANTS.iter().copied().map(Self::Oauth))
            .chain(Self::for_custom_attributes());
        all.find(|syntax| syntax.name() == name)
    }

    /// Parses a text into a normalised attribute value. Parsing the text of that value again
    /// returns the same value.
    pub fn parse(self, text: &str) -> Result<AttributeValue, ValueError> {
        if self == Self::PosixNumber {
            posix_number(text).map(AttributeValue::Number)
        } else {
            self.normal(text).map(AttributeValue::Text)
        }
    }

    /// Normalises the text of an attribute value, or returns the reason why it is invalid.
    pub(crate) fn normal(self, text: &str) -> Result<String, ValueError> {
        // `Username::parse` has its own error for an invalid character.
        if self != Self::LoginName {
            invisible::check_undamaged(text)?;
        }
        let line = || self.normalize_line(invisible::trim(text));
        Ok(match self {
            Self::LoginName => Username::parse(text)?.as_str().to_owned(),
            Self::RealName => FullName::parse(invisible::trim(text))?.as_str().to_owned(),
            Self::GroupName => invisible::check_visible(group_name(text)?)?,
            Self::Line { .. } => line()?,
            Self::Text { bytes_max } => normalize(text, bytes_max, TEXT, |c| {
                !c.is_control() || matches!(c, '\n' | '\t')
            })?,
            Self::Mail => email(&line()?)?,
            Self::Phone => phone(line()?)?,
            Self::Language => language(invisible::trim(text))?,
            Self::Zone => zone(line()?)?,
            Self::PosixNumber => posix_number(text)?.to_string(),
            Self::Flag => flag(&line()?)?,
            Self::Role => role(&line()?)?,
            Self::Time => time(&line()?)?,
            Self::Path => path(line()?)?,
            Self::Gecos => gecos(line()?)?,
            Self::SshKey => ssh_key(line()?)?,
            Self::Reference => reference(text)?,
            Self::GroupReference => match text.trim().parse::<ObjectId>() {
                Ok(id) => id.to_string(),
                Err(_) => group_name(text)?,
            },
            Self::RedirectUri => redirect_uri(text)?,
            Self::WebAddress => web_address(text)?,
            Self::TokenLifetime => token_lifetime(&line()?)?,
            Self::SigningAlgorithm => signing_algorithm(&line()?)?,
            Self::Oauth(syntax) => syntax.normal(text)?,
        })
    }

    /// Normalises a value that has one line.
    fn normalize_line(self, text: &str) -> Result<String, ValueError> {
        normalize(text, self.bytes_max(), LINE, |c| !c.is_control())
    }

    /// Maximum length in bytes of a value with this syntax.
    pub fn bytes_max(self) -> usize {
        match self {
            Self::LoginName | Self::Reference => NameKind::Login.bytes_max(),
            Self::RealName => NameKind::Real.bytes_max(),
            Self::GroupName | Self::GroupReference => 128,
            Self::Line { bytes_max } | Self::Text { bytes_max } => bytes_max,
            Self::Mail => 254,
            Self::Phone | Self::Zone => 64,
            // The size of the `u64`, not of its decimal text.
            Self::PosixNumber => 8,
            Self::Flag => 5,
            Self::Role | Self::Time => 32,
            Self::Path | Self::RedirectUri | Self::WebAddress => 1024,
            Self::TokenLifetime | Self::SigningAlgorithm => 16,
            Self::Gecos => 255,
            Self::Language => 35,
            Self::SshKey => 8192,
            Self::Oauth(syntax) => syntax.bytes_max(),
        }
    }

    /// Whether an attribute value has the right type and length. That is enough for values from the
    /// log: a server parsed them before it proposed the command, perhaps by the rules of another
    /// program version.
    pub fn accepts(self, value: &AttributeValue) -> bool {
        match (self, value) {
            (Self::PosixNumber, AttributeValue::Number(number)) => POSIX_NUMBERS.contains(number),
            (Self::PosixNumber, AttributeValue::Text(_)) | (_, AttributeValue::Number(_)) => false,
            (Self::LoginName | Self::Reference, AttributeValue::Text(text)) => {
                within_bounds(NameKind::Login, text).is_ok()
            }
            (Self::RealName, AttributeValue::Text(text)) => {
                within_bounds(NameKind::Real, text).is_ok()
            }
            (_, AttributeValue::Text(text)) => self.within_bounds(text).is_ok(),
        }
    }

    /// Whether an object can store the attribute value. This is stricter than
    /// [`accepts`](Self::accepts): a reference must be an id, not a name.
    pub(crate) fn can_store(self, value: &AttributeValue) -> bool {
        self.accepts(value) && (!self.is_reference() || referenced(value).is_some())
    }

    /// Whether the values are ids of accounts or groups.
    pub fn is_reference(self) -> bool {
        matches!(self, Self::Reference | Self::GroupReference)
    }

    /// Checks the length of an attribute value's text.
    pub(crate) fn within_bounds(self, text: &str) -> Result<(), ValueError> {
        check_length(text, self.bytes_max())
    }

    /// Whether the [key](Self::key) of a value is its text with all ASCII letters in lower case.
    pub(crate) fn has_lower_case_keys(self) -> bool {
        // Usernames are stored in lower case.
        self == Self::LoginName || self.ignores_case()
    }

    /// Whether values that differ only in the case of ASCII letters are equal. Stored keys depend
    /// on this, so the match is exhaustive: each new syntax has to decide. An OAuth syntax computes
    /// its own key instead.
    fn ignores_case(self) -> bool {
        match self {
            Self::GroupName | Self::Line { .. } | Self::Text { .. } | Self::Mail => true,
            Self::LoginName
            | Self::RealName
            | Self::Phone
            | Self::Language
            | Self::Zone
            | Self::PosixNumber
            | Self::Flag
            | Self::Role
            | Self::Time
            | Self::Path
            | Self::Gecos
            | Self::SshKey
            | Self::Reference
            | Self::GroupReference
            | Self::RedirectUri
            | Self::WebAddress
            | Self::TokenLifetime
            | Self::SigningAlgorithm
            | Self::Oauth(_) => false,
        }
    }

    /// Comparison key of an attribute value: values with the same key are equal. The key ignores
    /// the case of ASCII letters only, because all servers need the same keys, whatever their
    /// Unicode tables.
    pub fn key(self, value: &AttributeValue) -> Vec<u8> {
        match (self, value) {
            (_, AttributeValue::Number(number)) => number.to_be_bytes().to_vec(),
            (Self::Oauth(syntax), AttributeValue::Text(text)) => syntax.key(text),
            (_, AttributeValue::Text(text)) if self.ignores_case() => {
                text.to_ascii_lowercase().into_bytes()
            }
            (_, AttributeValue::Text(text)) => text.clone().into_bytes(),
        }
    }
}

/// Trims an attribute value, converts it to Unicode form C, and checks its length and characters.
fn normalize(
    text: &str,
    bytes_max: usize,
    expected: &'static str,
    is_allowed: impl Fn(char) -> bool,
) -> Result<String, ValueError> {
    let text = text.trim();
    // Reject very long text before normalising it: Unicode form C never shortens a text to less
    // than a quarter.
    check_length(text, bytes_max.saturating_mul(4))?;
    let text: String = if text.is_ascii() {
        text.to_owned()
    } else {
        text.nfc().collect()
    };
    check_length(&text, bytes_max)?;
    check_chars(&text, expected, is_allowed)?;
    Ok(text)
}

fn check_length(text: &str, bytes_max: usize) -> Result<(), ValueError> {
    match text.len() {
        0 => Err(ValueError::Empty),
        bytes if bytes <= bytes_max => Ok(()),
        bytes => Err(ValueError::TooLong { bytes, bytes_max }),
    }
}

/// Returns an error with the position of the first character in `text` for which `is_allowed` is
/// false.
fn check_chars(
    text: &str,
    expected: &'static str,
    is_allowed: impl Fn(char) -> bool,
) -> Result<(), ValueError> {
    match text.chars().position(|c| !is_allowed(c)) {
        None => Ok(()),
        Some(index) => Err(ValueError::Character {
            position: index + 1,
            expected,
        }),
    }
}

/// Returns an error that describes the `expected` form, unless `is_valid`.
fn check_shape(is_valid: bool, expected: &'static str) -> Result<(), ValueError> {
    if !is_valid {
        return Err(ValueError::Shape { expected });
    }
    Ok(())
}

fn posix_number(text: &str) -> Result<u64, ValueError> {
    let text = text.trim();
    check_length(text, 10)?;
    check_chars(text, POSIX_NUMBER, |c| c.is_ascii_digit())?;
    // Ten digits always fit into a `u64`, so the default is never used.
    let number = text.parse().unwrap_or_default();
    check_shape(POSIX_NUMBERS.contains(&number), POSIX_NUMBER)?;
    Ok(number)
}

fn role(text: &str) -> Result<String, ValueError> {
    let by_standard_name = || {
        Role::ALL
            .into_iter()
            .find(|role| role.standard_name() == text)
    };
    match Role::parse(text).or_else(by_standard_name) {
        Some(role) => Ok(role.as_str().to_owned()),
        None => Err(ValueError::Shape { expected: ROLE }),
    }
}

/// Normalises a group name. Invisible characters are accepted here, so that a group whose stored
/// name has one can be found and renamed.
pub(crate) fn group_name(text: &str) -> Result<String, ValueError> {
    let text = AttributeSyntax::GroupName.normalize_line(text)?;
    check_shape(text.parse::<ObjectId>().is_err(), GROUP_NAME)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";

    #[test]
    fn values_have_one_normal_form() {
        let line = AttributeSyntax::Line { bytes_max: 20 };
        for (syntax, text, normal) in [
            (AttributeSyntax::LoginName, "Ana", "ana"),
            (AttributeSyntax::RealName, " Ana  Lima ", "Ana Lima"),
            (AttributeSyntax::GroupName, " Head office ", "Head office"),
            (AttributeSyntax::GroupName, "a/b: c, d", "a/b: c, d"),
            (
                AttributeSyntax::GroupName,
                "می\u{200c}خواهم",
                "می\u{200c}خواهم",
            ),
            (line, "  Head of IT ", "Head of IT"),
            (line, "\u{feff}Head \u{200b}", "Head"),
            (AttributeSyntax::RealName, "\u{200e}Ana\u{200b}", "Ana"),
            (
                AttributeSyntax::Mail,
                "संपर्क@डाटामेल.भारत",
                "संपर्क@डाटामेल.भारत",
            ),
            (AttributeSyntax::Mail, "ผู้ใช้@ตัวอย่าง.ไทย", "ผู้ใช้@ตัวอย่าง.ไทย"),
            (
                AttributeSyntax::Phone,
                "tel:+1-201-555-0123",
                "+1-201-555-0123",
            ),
            (AttributeSyntax::Phone, "TEL:+1-201;ext=12", "+1-201 x12"),
            (AttributeSyntax::Phone, "+1 201, Ext. 12", "+1 201 x12"),
            (AttributeSyntax::Phone, "555-0100X1234", "555-0100 x1234"),
            (
                AttributeSyntax::Phone,
                "\u{202a}+1\u{a0}201\u{2011}5\u{202c}",
                "+1 201-5",
            ),
            (AttributeSyntax::Language, "en_us", "en-US"),
            (AttributeSyntax::Language, "de_DE.UTF-8", "de-DE"),
            (
                AttributeSyntax::Language,
                "da, en-gb;q=0.8, en;q=0.7, de;q=0.5, fr;q=0.1",
                "da",
            ),
            (AttributeSyntax::Language, "en;q=0.7, pt-br", "pt-BR"),
            (AttributeSyntax::PosixNumber, " 0070000", "70000"),
            (AttributeSyntax::Flag, "TRUE", "true"),
            (AttributeSyntax::Role, "help_desk", "help_desk"),
            (AttributeSyntax::Role, "admin", "operator"),
            (AttributeSyntax::Time, "2026-12-31", "2026-12-31T00:00:00Z"),
            (
                AttributeSyntax::Time,
                "2026-12-31T18:00:00.5Z",
                "2026-12-31T18:00:00Z",
            ),
            (AttributeSyntax::Path, "/bin/sh", "/bin/sh"),
            (AttributeSyntax::Gecos, "Ana Lima,,", "Ana Lima,,"),
            (line, "Joa\u{303}o", "Jo\u{e3}o"),
            (
                AttributeSyntax::Text { bytes_max: 20 },
                "one\ntwo\n",
                "one\ntwo",
            ),
            (
                AttributeSyntax::Mail,
                "Ana.Lima+a@Example.ORG",
                "Ana.Lima+a@example.org",
            ),
            (
                AttributeSyntax::Mail,
                "jo\u{e3}o@exemplo.pt",
                "jo\u{e3}o@exemplo.pt",
            ),
            (AttributeSyntax::Mail, "root@localhost", "root@localhost"),
            (
                AttributeSyntax::Mail,
                "ana@\u{c9}COLE.example",
                "ana@\u{e9}cole.example",
            ),
            (
                AttributeSyntax::Phone,
                "+351 (21) 000-00.00/1",
                "+351 (21) 000-00.00/1",
            ),
            (AttributeSyntax::Language, "PT-br", "pt-BR"),
            (AttributeSyntax::Language, "zh-hANT-tw", "zh-Hant-TW"),
            (
                AttributeSyntax::Zone,
                "America/Argentina/Ushuaia",
                "America/Argentina/Ushuaia",
            ),
            (AttributeSyntax::Zone, "Etc/GMT+1", "Etc/GMT+1"),
            (
                AttributeSyntax::SshKey,
                &format!("{KEY} ana@laptop"),
                &format!("{KEY} ana@laptop"),
            ),
            (AttributeSyntax::Reference, " Ana", "ana"),
            (
                AttributeSyntax::Reference,
                "01890A5D-AC96-774B-BCCE-B302099A8057",
                "01890a5d-ac96-774b-bcce-b302099a8057",
            ),
        ] {
            let value = syntax.parse(text).expect(text);
            assert_eq!(value.to_string(), normal, "{text:?}");
            assert_eq!(syntax.parse(normal), Ok(value.clone()), "{normal:?} again");
            assert!(syntax.accepts(&value), "{text:?}");
        }
    }

    #[test]
    fn invalid_values_are_refused_with_an_example_of_a_valid_one() {
        let line = AttributeSyntax::Line { bytes_max: 20 };
        for (syntax, text, part) in [
            (AttributeSyntax::LoginName, "a b", "a space"),
            (
                AttributeSyntax::GroupName,
                "staff\u{200b}",
                "U+200B at position 6",
            ),
            (
                AttributeSyntax::GroupName,
                "st\u{200d}aff",
                "U+200D at position 3",
            ),
            (
                AttributeSyntax::GroupName,
                "Head\u{a0}office",
                "U+00A0 at position 5",
            ),
            (
                AttributeSyntax::RealName,
                "Jos\u{fffd}",
                "position 4 is U+FFFD",
            ),
            (
                AttributeSyntax::GroupName,
                "01890a5d-ac96-774b-bcce-b302099a8057",
                "not a UUID",
            ),
            (AttributeSyntax::PosixNumber, "0", "from 1"),
            (AttributeSyntax::PosixNumber, "4294967295", "from 1"),
            (AttributeSyntax::PosixNumber, "-1", "position 1"),
            (AttributeSyntax::PosixNumber, "99999999999", "11 bytes"),
            (AttributeSyntax::Flag, "yes", "true or false"),
            (AttributeSyntax::Role, "root", "one of reader"),
            (AttributeSyntax::Time, "2026-13-31", "in UTC"),
            (AttributeSyntax::Time, "2026-12-31T18:00:00+01:00", "in UTC"),
            (AttributeSyntax::Time, "tomorrow!!", "in UTC"),
            (AttributeSyntax::Path, "bin/sh", "absolute"),
            (AttributeSyntax::Path, "/a:b", "position 3"),
            (AttributeSyntax::Gecos, "Jo\u{e3}o", "position 3"),
            (line, "", "empty"),
            (line, "   ", "empty"),
            (
                line,
                "123456789012345678901",
                "21 bytes long; the maximum is 20",
            ),
            (line, "one\ntwo", "position 4"),
            (
                AttributeSyntax::Text { bytes_max: 20 },
                "a\u{1b}[2J",
                "position 2",
            ),
            (AttributeSyntax::Mail, "ana", "ana@example.org"),
            (AttributeSyntax::Mail, "@example.org", "ana@example.org"),
            (AttributeSyntax::Mail, "ana@", "ana@example.org"),
            (
                AttributeSyntax::Mail,
                "ana@b@example.org",
                "ana@example.org",
            ),
            (AttributeSyntax::Mail, "a..b@example.org", "ana@example.org"),
            (
                AttributeSyntax::Mail,
                "ana@\u{94d}a.example",
                "ana@example.org",
            ),
            (AttributeSyntax::Mail, "ana@-example.org", "ana@example.org"),
            (AttributeSyntax::Mail, "ana lima@example.org", "position 4"),
            (AttributeSyntax::Phone, "+", "telephone"),
            (AttributeSyntax::Phone, "+351x", "position 5"),
            (AttributeSyntax::Language, "p", "pt-BR"),
            (AttributeSyntax::Language, "pt--BR", "pt-BR"),
            (AttributeSyntax::Language, "pt BR", "position 3"),
            (AttributeSyntax::Zone, "Europe//Lisbon", "Europe/Lisbon"),
            (AttributeSyntax::SshKey, "ssh-rsa AAAA", "without options"),
            (AttributeSyntax::Reference, "a b", "username or ID"),
            (AttributeSyntax::Reference, "", "empty"),
            (
                AttributeSyntax::SshKey,
                &format!("command=\"x\" {KEY}"),
                "without options",
            ),
        ] {
            let error = syntax.parse(text).expect_err(text).to_string();
            assert!(error.contains(part), "{text:?}: {error}");
        }
    }

    #[test]
    fn an_email_address_that_is_longer_in_lower_case_is_within_its_bound_or_refused() {
        // This email address is too long only in lower case: U+023A has two bytes, its lower case
        // three.
        let long = format!(
            "{}@{}",
            "a".repeat(64),
            ["\u{23a}".repeat(21).as_str(); 4].join(".")
        );
        assert!(long.len() < AttributeSyntax::Mail.bytes_max());
        let error = AttributeSyntax::Mail
            .parse(&long)
            .expect_err("too long")
            .to_string();
        assert!(error.contains("the maximum is 254"), "{error}");
    }

    #[test]
    fn values_that_differ_in_case_only_are_the_same_email_but_not_the_same_key() {
        let email =
            |text| AttributeSyntax::Mail.key(&AttributeSyntax::Mail.parse(text).expect("mail"));
        assert_eq!(email("Ana@example.org"), email("ana@EXAMPLE.org"));
        assert_ne!(email("ana@example.org"), email("ben@example.org"));
    }
}

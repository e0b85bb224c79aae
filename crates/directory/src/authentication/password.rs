//! Clear-text passwords, as clients send them, and the rules for the strength of new ones.

use std::{fmt, sync::LazyLock};

use precis_core::profile::PrecisFastInvocation;
use precis_profiles::OpaqueString;
use zeroize::Zeroizing;

use crate::model::profile::{compose_hangul, rejected_character, until_stable};

/// A clear-text password: 1 to 1,024 bytes, normalised by the profile OpaqueString (RFC 8265). Case
/// and spaces are significant. The `Debug` output does not contain the password, and its memory is
/// wiped when it is dropped. (Temporary copies on the heap from normalising are not wiped.)
#[derive(Clone, PartialEq, Eq)]
pub struct ClearTextPassword {
    /// The normalised password. At a login, the typed text if it cannot be normalised.
    normal: Zeroizing<String>,
    /// The password as it was typed at a login, if that differs from `normal`.
    typed: Option<Zeroizing<String>>,
}

impl ClearTextPassword {
    /// Maximum length of a normalised password in bytes.
    pub const BYTES_MAX: usize = 1024;

    /// Maximum length of a password in bytes before it is normalised, which may shorten it.
    const INPUT_BYTES_MAX: usize = 4 * Self::BYTES_MAX;

    /// Normalises a clear-text password, or returns the reason why the text is not one. The
    /// strength is not checked, because an old password must stay valid under newer rules.
    pub fn parse(text: &str) -> Result<Self, MalformedPasswordReason> {
        if text.len() > Self::INPUT_BYTES_MAX {
            return Err(MalformedPasswordReason::TooLong { bytes: text.len() });
        }
        if let Some(index) = text.chars().position(char::is_control) {
            let position = index + 1;
            return Err(MalformedPasswordReason::Character { position });
        }
        let normal = until_stable(text, enforce)?.ok_or(MalformedPasswordReason::Unstable)?;
        let normal = Zeroizing::new(normal);
        if normal.len() > Self::BYTES_MAX {
            let bytes = normal.len();
            return Err(MalformedPasswordReason::TooLong { bytes });
        }
        Ok(Self {
            normal,
            typed: None,
        })
    }

    /// Parses the password of a login, and also keeps it as it was typed, because an imported hash
    /// may have been computed from that text. It may have characters that are not allowed in a new
    /// password, such as the variation selector of an emoji.
    pub fn parse_login(text: &str) -> Result<Self, MalformedPasswordReason> {
        let typed = Zeroizing::new(text.to_owned());
        let is_plain_text = text.len() <= Self::BYTES_MAX && !text.contains(char::is_control);
        match Self::parse(text) {
            Ok(Self { normal, .. }) => Ok(Self {
                typed: (normal != typed).then_some(typed),
                normal,
            }),
            // The text cannot be normalised, but an imported hash may match it, so the typed text
            // takes the place of the normalised one.
            Err(_) if is_plain_text && !text.is_empty() => Ok(Self {
                normal: typed,
                typed: None,
            }),
            Err(why) => Err(why),
        }
    }

    /// Checks that a new password is hard to guess (NIST SP 800-63B-4, 3.1.1.2). There are no rules
    /// about kinds of characters.
    pub fn check_strength(
        &self,
        chars_min: usize,
        context: &PasswordContext<'_>,
    ) -> Result<(), WeakPasswordReason> {
        self.check_long_and_uncommon(chars_min)?;
        for email in &context.emails {
            if fold_case(&self.normal).contains(fold_case(email).as_str()) {
                return Err(WeakPasswordReason::Email);
            }
        }
        for username in &context.usernames {
            self.check_without_username(username)?;
            if self.spells(username) {
                return Err(WeakPasswordReason::Username);
            }
        }
        if context.full_names.iter().any(|name| self.spells(name)) {
            return Err(WeakPasswordReason::FullName);
        }
        if self.spells(context.site_name) || self.spells("quorid") {
            return Err(WeakPasswordReason::SiteName);
        }
        self.check_not_predictable()
    }

    fn check_long_and_uncommon(&self, chars_min: usize) -> Result<(), WeakPasswordReason> {
        let chars = self.normal.chars().count();
        if chars < chars_min {
            return Err(WeakPasswordReason::Short { chars_min });
        }
        let lower_case = Zeroizing::new(self.normal.to_lowercase());
        match COMMON.binary_search(&lower_case.as_str()) {
            Ok(_) => Err(WeakPasswordReason::Common),
            Err(_) => Ok(()),
        }
    }

    /// Rejects a new password that equals the account's username in any case, or contains a
    /// username of at least four characters. Shorter names occur in many good passwords by chance.
    fn check_without_username(&self, username: &str) -> Result<(), WeakPasswordReason> {
        let password = fold_case(&self.normal);
        let name = fold_case(username);
        let is_long = username.chars().count() >= CONTAINED_NAME_CHARS_MIN;
        if password == name || (is_long && password.contains(name.as_str())) {
            Err(WeakPasswordReason::Username)
        } else {
            Ok(())
        }
    }

    /// Whether the letters of the password spell `name`, once or repeatedly. Case and all other
    /// characters are ignored, so `Ana1ana2` spells `ana`.
    fn spells(&self, name: &str) -> bool {
        let password = letters(&self.normal);
        let name = letters(name);
        !name.is_empty() && repeated_unit(&password) == repeated_unit(&name)
    }

    /// Rejects a new password that reaches its length in an expected way (NIST SP 800-63B-4,
    /// 3.1.1.2). Few common passwords are long, so a list of them alone would refuse almost nothing
    /// at a high minimum length.
    ///
    /// The whole password is compared: it repeats a short text, follows the alphabet or the
    /// keyboard, or has no other letters than those of a common password.
    fn check_not_predictable(&self) -> Result<(), WeakPasswordReason> {
        let password = fold_case(&self.normal);
        let letters = letters(&self.normal);
        let is_common = |text: &str| COMMON.binary_search(&text).is_ok();
        let unit = repeated_unit(&password);
        let repeats_weak_unit = unit.len() < password.len()
            && (unit.chars().count() < REPEATED_UNIT_CHARS_MIN || is_common(unit));
        let is_sequence = |sequence: &&str| follows_sequence(&password, sequence);
        let spells_common_password = is_common(repeated_unit(&letters));
        if repeats_weak_unit || SEQUENCES.iter().any(is_sequence) || spells_common_password {
            Err(WeakPasswordReason::Predictable)
        } else {
            Ok(())
        }
    }

    /// The password as clear text, for hashing and checking only.
    pub fn expose(&self) -> &str {
        &self.normal
    }

    /// The texts that a stored hash may have been computed from: the normalised password, and the
    /// typed one if it differs.
    pub fn spellings(&self) -> impl Iterator<Item = &str> {
        let spellings = [&self.normal].into_iter().chain(&self.typed);
        spellings.map(|text| text.as_str())
    }

    /// The password as it was typed, for checking only.
    pub fn as_typed(&self) -> &str {
        self.typed.as_ref().unwrap_or(&self.normal)
    }
}

impl fmt::Debug for ClearTextPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(..)")
    }
}

/// Names that an attacker tries first for an account.
#[derive(Debug, Default)]
pub struct PasswordContext<'a> {
    /// The usernames before and after the change.
    pub usernames: Vec<&'a str>,
    /// The full names before and after the change.
    pub full_names: Vec<&'a str>,
    /// The email addresses before and after the change.
    pub emails: Vec<&'a str>,
    /// The name on the login page; empty if there is none.
    pub site_name: &'a str,
}

/// The most common passwords of at least eight characters, sorted and in lower case. They are from
/// Django's list, which is based on leaked passwords.
static COMMON: LazyLock<Vec<&str>> =
    LazyLock::new(|| include_str!("common_passwords.txt").lines().collect());

/// Minimum length of a username that a password must not contain, in characters.
const CONTAINED_NAME_CHARS_MIN: usize = 4;
/// Minimum length of a text that a password may consist of by repetition, in characters.
const REPEATED_UNIT_CHARS_MIN: usize = 8;
/// Orders of characters that users type to reach a minimum password length.
const SEQUENCES: [&str; 4] = [
    "0123456789",
    "abcdefghijklmnopqrstuvwxyz",
    "qwertyuiopasdfghjklzxcvbnm",
    "qwertzuiopasdfghjklyxcvbnm",
];

/// Converts a text for comparisons without case. Upper case comes first, so that `ß` equals `ss`
/// and `ς` equals `σ`.
fn fold_case(text: &str) -> Zeroizing<String> {
    let upper = text.chars().flat_map(char::to_uppercase);
    Zeroizing::new(upper.flat_map(char::to_lowercase).collect())
}

/// The letters of a text, for comparisons without case.
fn letters(text: &str) -> Zeroizing<String> {
    let mut letters = fold_case(text);
    letters.retain(char::is_alphabetic);
    letters
}

/// Returns the shortest prefix of a text that the rest repeats at least once, such as `abc` of
/// `abcabcab`. Returns the whole text if there is none.
fn repeated_unit(text: &str) -> &str {
    let ends = text.char_indices().skip(1).map(|(end, _)| end);
    let mut ends = ends.take_while(|end| 2 * end <= text.len());
    // The text repeats its first `end` bytes if it equals itself shifted by that many.
    let end = ends.find(|end| text.starts_with(&text[*end..]));
    &text[..end.unwrap_or(text.len())]
}

/// Whether a whole password follows a sequence of characters, forwards or backwards. The sequence
/// may wrap around.
fn follows_sequence(password: &str, sequence: &str) -> bool {
    // One more round for the remainder of the division, and one because it may begin anywhere.
    let forwards = sequence.repeat(password.len() / sequence.len() + 2);
    let backwards: String = forwards.chars().rev().collect();
    forwards.contains(password) || backwards.contains(password)
}

/// Reason why a new password is too easy to guess. The error messages contain no part of the
/// password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WeakPasswordReason {
    /// The new password is too short.
    #[error("the new password is too short: it must have at least {chars_min} characters")]
    Short {
        /// Minimum number of characters of a new password.
        chars_min: usize,
    },
    /// The new password is one of the most common ones.
    #[error(
        "the new password is one of the most common passwords and is easy to guess; choose another, such as four \
         random words"
    )]
    Common,
    /// The new password equals or contains the username of its account.
    #[error(
        "the new password contains the username and is easy to guess; choose another, such as four random words"
    )]
    Username,
    /// The new password is the full name of its account.
    #[error(
        "the new password is the user's name and is easy to guess; choose another, such as four random words"
    )]
    FullName,
    /// The new password contains an email address of its account.
    #[error(
        "the new password contains the email address and is easy to guess; choose another, such as four random words"
    )]
    Email,
    /// The new password is the name of the site or of the product.
    #[error(
        "the new password is the name of this site and is easy to guess; choose another, such as four random words"
    )]
    SiteName,
    /// The new password is a repetition, a sequence, or an expected word with digits and signs.
    #[error(
        "the new password is a repetition, a sequence, or a common word with digits, and is easy to guess; choose \
         another, such as four random words"
    )]
    Predictable,
}

/// Reason why a text is not a valid password. The error messages contain no part of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedPasswordReason {
    /// The password is empty.
    #[error(
        "the password is empty; it must be 1 to {} bytes long",
        ClearTextPassword::BYTES_MAX
    )]
    Empty,
    /// The password is too long.
    #[error(
        "the password is {bytes} bytes long; the maximum is {}",
        ClearTextPassword::BYTES_MAX
    )]
    TooLong {
        /// Length of the password in bytes.
        bytes: usize,
    },
    /// The password contains a character that is not allowed.
    #[error(
        "the password has a control character, or an unassigned or invisible Unicode character, at position \
         {position}; use visible characters and spaces"
    )]
    Character {
        /// Position of the invalid character in the password, counted from 1.
        position: usize,
    },
    /// The password changes each time it is normalised (RFC 8264, section 7).
    #[error("the password has no stable Unicode normalization; use fewer unusual characters")]
    Unstable,
}

/// Normalises a text once with the profile OpaqueString.
fn enforce(text: &str) -> Result<String, MalformedPasswordReason> {
    let composed = compose_hangul(text);
    let error = match OpaqueString::enforce(composed.as_ref()) {
        Ok(normal) => return Ok(normal.into_owned()),
        Err(error) => error,
    };
    match rejected_character(&composed, error) {
        Some(info) => Err(MalformedPasswordReason::Character {
            position: info.position + 1,
        }),
        // The profile has only one rule about the text as a whole: it must not be empty.
        None => Err(MalformedPasswordReason::Empty),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strength(text: &str) -> Result<(), WeakPasswordReason> {
        ClearTextPassword::parse(text)
            .expect("a password")
            .check_long_and_uncommon(8)
    }

    #[test]
    fn common_passwords_are_in_order_in_lower_case_and_eight_characters_long() {
        assert!(COMMON.is_sorted() && COMMON.len() > 8_000);
        for password in COMMON.iter() {
            assert!(password.chars().count() >= 8, "{password}");
            assert_eq!(password.to_lowercase(), *password);
        }
    }

    #[test]
    fn a_password_is_weak_if_it_is_the_username_or_contains_a_long_one() {
        for (username, text, is_weak) in [
            ("ana", "ANA", true),
            ("ana", "banana bread", false),
            ("olga", "four words of OLGA!", true),
            ("olga", "four words of olg a", false),
            ("jos\u{e9}", "JOSE\u{301} and friends", true),
            ("νίκος", "ΝΊΚΟΣandfriends", true),
            ("strauß", "JOHANN STRAUSS", true),
            ("\u{e9}\u{e9}\u{e9}", "\u{e9}\u{e9}\u{e9} is short", false),
        ] {
            let password = ClearTextPassword::parse(text).expect("a password");
            let expected = is_weak.then_some(WeakPasswordReason::Username);
            let checked = password.check_without_username(username);
            assert_eq!(checked.err(), expected, "{text}");
        }
    }

    #[test]
    fn a_password_is_predictable_only_as_a_whole() {
        for (text, is_weak) in [
            ("aaaaaaaaaaaaaaa", true),
            ("\u{e9}x1\u{e9}x1\u{e9}x1\u{e9}x1\u{e9}x1\u{e9}", true),
            ("Password1password1", true),
            ("123456789012345", true),
            ("ponmlkjihgfedcba", true),
            ("QWERTYUIOPASDFGH", true),
            ("password-2026-12-31", true),
            ("correct horse battery", false),
            ("730591846203957", false),
        ] {
            let password = ClearTextPassword::parse(text).expect("a password");
            let expected = is_weak.then_some(WeakPasswordReason::Predictable);
            let checked = password.check_not_predictable();
            assert_eq!(checked.err(), expected, "{text}");
        }
    }

    #[test]
    fn a_password_is_weak_if_it_is_a_name_of_its_user_or_site() {
        use WeakPasswordReason::{Email, FullName, SiteName, Username};
        let context = PasswordContext {
            usernames: vec!["ana"],
            full_names: vec!["Ana Lima"],
            emails: vec!["al@example.org"],
            site_name: "Acme Tools",
        };
        for (text, expected) in [
            ("ana.19840612.ana", Err(Username)),
            ("AnaLima 1984-06-12", Err(FullName)),
            ("I am AL@example.org", Err(Email)),
            ("acme-tools-2026!", Err(SiteName)),
            ("Quorid 2026 Quorid!", Err(SiteName)),
            ("my password for quorid", Ok(())),
            ("Acme Tools has a blue door", Ok(())),
            ("730591846203957", Ok(())),
        ] {
            let password = ClearTextPassword::parse(text).expect("a password");
            assert_eq!(password.check_strength(15, &context), expected, "{text}");
        }
    }

    #[test]
    fn short_and_common_passwords_are_weak_in_any_case() {
        let short = Err(WeakPasswordReason::Short { chars_min: 8 });
        for (text, expected) in [
            ("1234567", short),
            // Seven characters in 14 bytes are too short: the minimum password length counts
            // characters.
            ("\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}", short),
            ("password", Err(WeakPasswordReason::Common)),
            ("PassWord1", Err(WeakPasswordReason::Common)),
            ("\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}\u{e9}", Ok(())),
            ("open sesame", Ok(())),
        ] {
            assert_eq!(strength(text), expected, "{text}");
        }
    }
}

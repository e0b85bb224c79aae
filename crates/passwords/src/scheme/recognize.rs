//! Distinguishes hashes from clear-text passwords in files that have both in the same field.

use super::{has_hash_scheme, import_hash};

/// Length of the shortest digest, 128 bits, in base64.
const DIGEST_CHARS_MIN: usize = 22;

/// Whether a text is a password hash that names its scheme, supported or not. A password such as
/// `$6$econd` is not.
#[must_use]
pub fn is_hash(text: &str) -> bool {
    // `/etc/shadow` has `!` before the hash of a locked account.
    let text = text.trim().trim_start_matches('!');
    // Nextcloud and Drupal put a version before the hash.
    let mut versions = ["1|", "2|", "3|", "U"].into_iter();
    let unversioned = versions
        .find_map(|version| text.strip_prefix(version))
        .unwrap_or(text);
    // PostgreSQL and MediaWiki.
    let has_known_prefix = ["SCRAM-SHA-256$", ":pbkdf2:"]
        .iter()
        .any(|prefix| text.starts_with(prefix));
    // A generated password may begin like `{A}`, so the scheme needs at least three characters,
    // which puts the closing brace after index 3.
    let has_braces = has_hash_scheme(text) && text.find('}').is_some_and(|end| end > 3);
    has_braces || has_known_prefix || has_crypt_form(unversioned) || import_hash(text).is_ok()
}

/// Whether a text has the form of an MD5 or SHA digest without a scheme, in hexadecimal or base64.
#[must_use]
pub fn is_bare_digest(text: &str) -> bool {
    const DIGEST_BYTES: [usize; 6] = [16, 20, 28, 32, 48, 64];
    let text = text.trim();
    // The prefixes of MySQL, SQL Server and PostgreSQL.
    let mut prefixes = ["*", "0x", "\\x"].into_iter();
    let hex = prefixes
        .find_map(|prefix| text.strip_prefix(prefix))
        .unwrap_or(text);
    let is_hex = hex.bytes().all(|byte| byte.is_ascii_hexdigit());
    let base64 = text.trim_end_matches('=');
    let is_base64 = text.len().is_multiple_of(4)
        && base64
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(&byte));
    // Hexadecimal takes two characters for a byte, and unpadded base64 four for three bytes.
    DIGEST_BYTES.into_iter().any(|bytes| {
        (is_hex && hex.len() == 2 * bytes) || (is_base64 && base64.len() == (4 * bytes).div_ceil(3))
    })
}

/// Whether a text has the form `$scheme$...$digest`, or `scheme$...$digest` as in Django.
fn has_crypt_form(text: &str) -> bool {
    const NAMES: [&str; 7] = [
        "argon2", "bcrypt", "crypt", "md5", "pbkdf2", "scrypt", "sha",
    ];
    let consists_of = |text: &str, punctuation: &str| {
        text.chars()
            .all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
    };
    let Some((head, digest)) = text.rsplit_once('$') else {
        return false;
    };
    (head.starts_with('$') || NAMES.iter().any(|name| head.starts_with(name)))
        && consists_of(head, "./+=-_$,:")
        && consists_of(digest, "./+=-_")
        && digest.len() >= DIGEST_CHARS_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_recognized_by_their_length_and_alphabet() {
        for (text, is_digest) in [
            ("5f4dcc3b5aa765d61d8327deb882cf99", true),
            (" 5BAA61E4C9B93F3F0682250B6CF8331B7EE68FD8 ", true),
            ("*2470C0C06DEE42FD1618BB99005ADCA2EC9D1E19", true),
            ("X03MO1qnZdYdgyfeuILPmQ==", true),
            ("W6ph5Mm5Pz8GgiULbPgzG37mj9g=", true),
            ("5f4dcc3b5aa765d61d83", false),
            ("correcthorsebatterysta", false),
            ("correct horse battery stapled up", false),
        ] {
            assert_eq!(is_bare_digest(text), is_digest, "{text}");
        }
    }
}

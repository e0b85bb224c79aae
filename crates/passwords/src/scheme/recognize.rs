//! Tells hashes from clear-text passwords in files that have both under one name.

use super::{given_hash, has_hash_scheme};

/// Length of the shortest digest, 128 bits, in base64.
const DIGEST_CHARS_MIN: usize = 22;

/// Whether a text is a password hash that names its scheme, supported or not. A password such as `$6$econd` is none.
#[must_use]
pub fn is_hash(text: &str) -> bool {
    // `/etc/shadow` has `!` before the hash of a locked account.
    let text = text.trim().trim_start_matches('!');
    // Nextcloud and Drupal put a version before the hash.
    let mut versions = ["1|", "2|", "3|", "U"].into_iter();
    let unversioned = versions
        .find_map(|it| text.strip_prefix(it))
        .unwrap_or(text);
    // PostgreSQL and MediaWiki.
    let is_named = ["SCRAM-SHA-256$", ":pbkdf2:"]
        .iter()
        .any(|it| text.starts_with(it));
    // A generated password may begin like `{A}`.
    let has_braces = has_hash_scheme(text) && text.find('}') > Some(3);
    has_braces || is_named || has_crypt_form(unversioned) || given_hash(text).is_ok()
}

/// Whether a text has the form `$scheme$...$digest`, or `scheme$...$digest` as in Django.
fn has_crypt_form(text: &str) -> bool {
    const NAMES: [&str; 7] = [
        "argon2", "bcrypt", "crypt", "md5", "pbkdf2", "scrypt", "sha",
    ];
    let consists_of = |text: &str, signs: &str| {
        text.chars()
            .all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
    };
    let Some((head, digest)) = text.rsplit_once('$') else {
        return false;
    };
    (head.starts_with('$') || NAMES.iter().any(|name| head.starts_with(name)))
        && consists_of(head, "./+=-_$,:")
        && consists_of(digest, "./+=-_")
        && digest.len() >= DIGEST_CHARS_MIN
}

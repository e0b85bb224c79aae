//! Converts the password hashes of Django, which begin with the name of their scheme, to the
//! formats that are stored.

use base64::Engine as _;

use super::{ANY_BASE64, SchemeSyntax, UnsupportedHash};

const DJANGO: SchemeSyntax = SchemeSyntax {
    scheme: "Django",
    example: "pbkdf2_sha256$600000$SALT$HASH or scrypt$16384$SALT$8$1$HASH",
};

/// Returns the stored form of a hash of Django. `None` if the text does not begin like one.
pub(super) fn convert(text: &str) -> Result<Option<String>, UnsupportedHash> {
    let parts: Vec<_> = text.split('$').collect();
    // Django uses the salt's text as is, whereas the stored formats have it in base64.
    let encoded = |salt: &str| ANY_BASE64.encode(salt);
    Ok(Some(match parts.as_slice() {
        ["pbkdf2_sha256", iterations, salt, hash] => {
            format!("$pbkdf2-sha256${iterations}${}${hash}", encoded(salt))
        }
        ["scrypt", n, salt, r, p, hash] => {
            let n: u64 = DJANGO.number(n)?;
            if !n.is_power_of_two() {
                return Err(DJANGO.malformed());
            }
            format!(
                "$scrypt$ln={},r={r},p={p}${}${hash}",
                n.ilog2(),
                encoded(salt)
            )
        }
        ["argon2", rest @ ..] | ["bcrypt", "", rest @ ..] => format!("${}", rest.join("$")),
        ["bcrypt_sha256", "", rest @ ..] => format!("$bcrypt_sha256${}", rest.join("$")),
        [
            "pbkdf2_sha256" | "scrypt" | "bcrypt" | "bcrypt_sha256",
            _,
            ..,
        ] => {
            return Err(DJANGO.malformed());
        }
        _ => return Ok(None),
    }))
}

//! Login on devices without a browser (RFC 8628): the device shows a code, which a user types on
//! another device.

use serde_json::{Value, json};

use crate::{DEVICE_PAGE_PATH, OidcIssuerUrl, SecretFromOauthClient};

const CODE_LETTERS: usize = 8;
/// Letters of the user codes for device logins. Without vowels, no code spells a word (RFC 8628,
/// section 6.1).
const ALPHABET: &[u8; 20] = b"BCDFGHJKLMNPQRSTVWXZ";

/// Code of eight consonants that a device shows, such as `BCDF-GHJK`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct DeviceLoginUserCode(String);

/// Error for a text that is not a user code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a code has eight letters and no vowels, such as BCDF-GHJK")]
pub struct InvalidDeviceLoginUserCode;

impl DeviceLoginUserCode {
    /// Creates a user code from 128 random bits, far more than needed, so that the modulo bias is
    /// negligible.
    pub fn from_random(bytes: [u8; 16]) -> Self {
        let mut number = u128::from_be_bytes(bytes);
        let letters = std::iter::repeat_with(|| {
            let letter = ALPHABET[(number % 20) as usize];
            number /= 20;
            char::from(letter)
        });
        Self(letters.take(CODE_LETTERS).collect())
    }

    /// Parses what a user typed: in upper or lower case, with spaces and hyphens anywhere or
    /// nowhere.
    pub fn parse(text: &str) -> Result<Self, InvalidDeviceLoginUserCode> {
        let is_separator =
            |character: char| character.is_whitespace() || "-–—‐‑−".contains(character);
        // Reading one letter beyond the length of a user code suffices to detect input that is too
        // long.
        let letters = text.chars().filter(|character| !is_separator(*character));
        let letters: String = letters
            .take(CODE_LETTERS + 1)
            .map(|letter| letter.to_ascii_uppercase())
            .collect();
        let is_valid = letters.len() == CODE_LETTERS
            && letters.bytes().all(|letter| ALPHABET.contains(&letter));
        is_valid
            .then_some(Self(letters))
            .ok_or(InvalidDeviceLoginUserCode)
    }

    /// The eight letters of the user code without a hyphen, for storage and look-ups.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Display for DeviceLoginUserCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (start, end) = self.0.split_at(CODE_LETTERS / 2);
        write!(f, "{start}-{end}")
    }
}

impl std::fmt::Debug for DeviceLoginUserCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UserCode(..)")
    }
}

/// JSON body of a device authorization response (RFC 8628). Its `interval` is the minimum time
/// between two polls of the token endpoint.
pub fn device_authorization_response(
    issuer: &OidcIssuerUrl,
    device_code: &SecretFromOauthClient,
    user_code: &DeviceLoginUserCode,
    expires_in_s: u64,
    interval_s: u64,
) -> Value {
    let page = issuer.url(DEVICE_PAGE_PATH);
    json!({
        "device_code": device_code.expose(),
        "user_code": user_code.to_string(),
        "verification_uri_complete": format!("{page}?user_code={user_code}"),
        "verification_uri": page,
        "expires_in": expires_in_s,
        "interval": interval_s,
    })
}

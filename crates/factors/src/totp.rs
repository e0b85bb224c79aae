//! Time-based one-time codes (RFC 6238) with the parameters that every authenticator app supports:
//! SHA-1, six digits and steps of 30 seconds.

use std::fmt;

use data_encoding::BASE32_NOPAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use subtle::ConstantTimeEq as _;
use totp_rs::{Algorithm, Builder, Secret};
use zeroize::Zeroizing;

use crate::{in_groups_of_four, typed};

const DIGITS: u8 = 6;
const STEP_S: u64 = 30;
const STEP_MS: u64 = STEP_S * 1000;

/// Characters that are escaped in a URI: all except the unreserved ones (RFC 3986, section 2.3).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// Secret that the server shares with an authenticator app. It is wiped on drop, and `Debug` hides
/// it.
#[derive(Clone)]
pub struct TotpSeed(Zeroizing<Vec<u8>>);

impl TotpSeed {
    /// Creates a seed from random bytes.
    pub fn new(bytes: [u8; 20]) -> Self {
        // The inner `Zeroizing` wipes the array once it is copied to the heap.
        Self(Zeroizing::new(Zeroizing::new(bytes).to_vec()))
    }

    /// Reads a stored or imported seed; `None` unless it has 10 to 64 bytes, as those of other
    /// servers do.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        (10..=64)
            .contains(&bytes.len())
            .then(|| Self(Zeroizing::new(bytes.to_vec())))
    }

    /// Reads a seed in base32, in any case, and with or without spaces and padding.
    pub fn parse(text: &str) -> Option<Self> {
        let letters = Zeroizing::new(text.replace([' ', '='], "").to_ascii_uppercase());
        let mut lenient = BASE32_NOPAD.specification();
        lenient.check_trailing_bits = false;
        let bytes = lenient.encoding().ok()?.decode(letters.as_bytes()).ok()?;
        Self::from_bytes(&Zeroizing::new(bytes))
    }

    /// The secret bytes of the seed, for the caller to encrypt and store.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }

    /// The seed in base32 and in groups of four characters, for a user to type into an
    /// authenticator app.
    pub fn text(&self) -> Zeroizing<String> {
        in_groups_of_four(&self.base32(), ' ')
    }

    /// The `otpauth://` URI that an authenticator app reads from a QR code. Colons in the names
    /// become spaces, because apps split the label at a colon even if it is escaped.
    pub fn uri(&self, organisation: &str, username: &str) -> Zeroizing<String> {
        let escape = |name: &str| utf8_percent_encode(&name.replace(':', " "), ESCAPED).to_string();
        let organisation = escape(organisation);
        let username = escape(username);
        let (label, issuer) = if organisation.is_empty() {
            (username, String::new())
        } else {
            let label = format!("{organisation}:{username}");
            (label, format!("&issuer={organisation}"))
        };
        let head = format!("otpauth://totp/{label}?secret=");
        let tail = format!("{issuer}&algorithm=SHA1&digits={DIGITS}&period={STEP_S}");
        // `concat` allocates once, so it leaves no copy of the seed in freed memory.
        Zeroizing::new([head.as_str(), &self.base32(), &tail].concat())
    }

    /// Returns the latest time step whose code is `code`, among the step of the Unix time `now_ms`
    /// and its two neighbours. Spaces are ignored, and codes are compared in constant time. The
    /// caller must reject a step that is not later than the last accepted one (RFC 6238, section
    /// 5.2).
    pub fn matching_step(&self, code: &str, now_ms: u64) -> Option<u64> {
        let typed = digits(code)?;
        let current = now_ms / STEP_MS;
        let steps = current.saturating_sub(1)..=current + 1;
        let matches = |step: &u64| self.code_of_step(*step).as_bytes().ct_eq(&typed).into();
        // `max` visits every step, so the duration does not show which one matched.
        steps.filter(matches).max()
    }

    /// The code that an authenticator app shows at the Unix time `now_ms`.
    pub fn code_at(&self, now_ms: u64) -> String {
        self.code_of_step(now_ms / STEP_MS)
    }

    fn code_of_step(&self, step: u64) -> String {
        // The library requires at least 16 bytes. Padding does not change the code, because HMAC
        // pads a short key with zeros anyway. The constructors allow no seed of more than 64 bytes.
        let mut key = Zeroizing::new([0; 64]);
        key[..self.0.len()].copy_from_slice(&self.0);
        let totp = Builder::new()
            .with_algorithm(Algorithm::SHA1)
            .with_digits(DIGITS)
            .with_step_duration(STEP_S)
            .with_secret(Secret::from(key.to_vec()))
            .build()
            .expect("512 bits and six digits are valid by RFC 6238");
        totp.generate(step * STEP_S).to_string()
    }

    fn base32(&self) -> Zeroizing<String> {
        Zeroizing::new(BASE32_NOPAD.encode(self.expose()))
    }
}

impl fmt::Debug for TotpSeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TotpSeed(..)")
    }
}

/// Returns true if the text has the form of a TOTP code: six digits of any script. Spaces are
/// ignored.
pub fn is_totp_code(text: &str) -> bool {
    digits(text).is_some()
}

/// Returns the ASCII digits of a typed TOTP code, or `None` if the text has another form.
/// `typed::characters` has already converted the digits of other scripts to ASCII.
fn digits(text: &str) -> Option<[u8; DIGITS as usize]> {
    let mut characters = typed::characters(text);
    let mut digits = [0; DIGITS as usize];
    for digit in &mut digits {
        *digit = characters.next().filter(char::is_ascii_digit)? as u8;
    }
    characters.next().is_none().then_some(digits)
}

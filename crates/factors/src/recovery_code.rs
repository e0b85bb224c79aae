//! Recovery codes, which a user types in place of a lost second factor.

use std::fmt;

use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::{in_groups_of_four, typed};

/// Douglas Crockford's base32 alphabet. It omits i, l, o and u, so that no two characters look
/// alike.
const ALPHABET: &str = "0123456789abcdefghjkmnpqrstvwxyz";
const CHARACTERS: usize = 16;

/// Recovery code of 80 random bits. It is wiped on drop, and `Debug` hides it.
#[derive(Clone)]
pub struct RecoveryCode(Zeroizing<[u8; 10]>);

impl RecoveryCode {
    /// Creates a code from random bytes.
    pub fn new(bytes: [u8; 10]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// Parses a typed code. Case, spaces and hyphens are ignored; `o` is read as `0`, `i` and `l`
    /// as `1`, `u` as `v`.
    pub fn parse(text: &str) -> Option<Self> {
        // Word processors replace hyphens with the dashes from U+2010 to U+2015.
        let is_separator = |c: char| matches!(c, '-' | '\u{2010}'..='\u{2015}');
        let mut characters = typed::characters(text).filter(|c| !is_separator(*c));
        let mut bits = Zeroizing::new(0_u128);
        for _ in 0..CHARACTERS {
            let character = match characters.next()?.to_ascii_lowercase() {
                'o' => '0',
                'i' | 'l' => '1',
                'u' => 'v',
                other => other,
            };
            *bits = (*bits << 5) | ALPHABET.find(character)? as u128;
        }
        let bytes = Zeroizing::new(bits.to_be_bytes());
        let code = Self::new(*bytes.last_chunk()?);
        characters.next().is_none().then_some(code)
    }

    /// The code as `xxxx-xxxx-xxxx-xxxx`.
    pub fn text(&self) -> Zeroizing<String> {
        let append = |bits: u128, byte: &u8| (bits << 8) | u128::from(*byte);
        let bits = Zeroizing::new(self.0.iter().fold(0, append));
        let mut text = Zeroizing::new(String::with_capacity(CHARACTERS));
        for position in (0..CHARACTERS).rev() {
            let value = (*bits >> (5 * position)) & 31;
            text.push(ALPHABET.as_bytes()[value as usize].into());
        }
        in_groups_of_four(&text, '-')
    }

    /// The SHA-256 digest that is stored in place of the code. The account id is its salt, so that
    /// a guess against stolen digests tests the codes of one account only.
    pub fn digest(&self, account: &[u8; 16]) -> [u8; 32] {
        Sha256::new()
            .chain_update(b"quorid recovery code\0")
            .chain_update(account)
            .chain_update(self.0.as_slice())
            .finalize()
            .into()
    }
}

impl fmt::Debug for RecoveryCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RecoveryCode(..)")
    }
}

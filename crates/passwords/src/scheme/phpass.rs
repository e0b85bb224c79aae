//! Portable hashes of the PHP library phpass: `$P$` of WordPress before 6.8 and `$H$` of phpBB,
//! which repeat MD5, and `$S$` of Drupal 7 to 10.0, which repeats SHA-512.

use base64ct::{Base64ShaCrypt, Encoding as _};
use md5::Md5;
use sha2::Sha512;

use super::{SchemeSyntax, UnsupportedHash, digest, is_crypt_base64, same};

/// Maximum cost of an accepted hash. The number of rounds is 2 to the power of the cost.
const COST_MAX: u64 = 20;
const SALT_CHARS: usize = 8;
/// Digits of the cost, which is one character.
const COST_DIGITS: &str = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";

const PHPASS: SchemeSyntax = SchemeSyntax {
    scheme: "phpass",
    example: "$P$ or $H$ followed by 31 characters, or $S$ followed by 52 (letters, digits, `.` \
        and `/`)",
};

/// Hash function of one round, which gets the previous result and the password.
type RoundFunction = fn([&[u8]; 2]) -> Vec<u8>;

/// Hash of phpass, parsed.
pub(crate) struct PhpassHash<'t> {
    function: RoundFunction,
    cost: usize,
    salt: &'t str,
    hash: &'t str,
}

impl<'t> PhpassHash<'t> {
    /// Parses a hash that is given as its id, such as `P`, and the text after its second `$`.
    pub(super) fn parse(id: &str, rest: &'t str) -> Result<Self, UnsupportedHash> {
        let (function, hash_chars): (RoundFunction, _) = match id {
            // Drupal truncates the hash.
            "S" => (digest::<Sha512>, 43),
            _ => (digest::<Md5>, 22),
        };
        if rest.len() != 1 + SALT_CHARS + hash_chars || !is_crypt_base64(rest) {
            return Err(PHPASS.malformed());
        }
        let (cost, rest) = rest.split_at(1);
        let cost = COST_DIGITS.find(cost).ok_or_else(|| PHPASS.malformed())?;
        PHPASS.bounded("cost", cost as u64, COST_MAX)?;
        let (salt, hash) = rest.split_at(SALT_CHARS);
        Ok(Self {
            function,
            cost,
            salt,
            hash,
        })
    }

    pub(super) fn verify(&self, password: &[u8]) -> bool {
        let mut computed = (self.function)([self.salt.as_bytes(), password]);
        for _ in 0..1_u32 << self.cost {
            computed = (self.function)([&computed, password]);
        }
        let computed = Base64ShaCrypt::encode_string(&computed);
        same(
            &computed.as_bytes()[..self.hash.len()],
            self.hash.as_bytes(),
        )
    }
}

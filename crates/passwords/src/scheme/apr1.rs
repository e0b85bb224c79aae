//! `$apr1$`, the default of `htpasswd`: md5-crypt with Apache's prefix.

use base64ct::{Base64ShaCrypt, Encoding as _};
use md5::{Digest as _, Md5};

use super::{SchemeSyntax, UnsupportedHash, is_crypt_base64, same};

const SALT_BYTES_MAX: usize = 8;
const HASH_CHARS: usize = 22;
const ROUNDS: usize = 1_000;
/// Order in which the bytes of the digest are encoded.
const ORDER: [usize; 16] = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11];

const APR1: SchemeSyntax = SchemeSyntax {
    scheme: "apr1",
    example: "$apr1$SALT$HASH, where HASH has 22 characters",
};

/// Hash of `htpasswd`, parsed.
pub(crate) struct Apr1Hash<'t> {
    salt: &'t str,
    hash: &'t str,
}

impl<'t> Apr1Hash<'t> {
    /// Parses the text after `$apr1$`.
    pub(super) fn parse(rest: &'t str) -> Result<Self, UnsupportedHash> {
        let (salt, hash) = rest.split_once('$').ok_or_else(|| APR1.malformed())?;
        if salt.len() > SALT_BYTES_MAX || hash.len() != HASH_CHARS || !is_crypt_base64(hash) {
            return Err(APR1.malformed());
        }
        Ok(Self { salt, hash })
    }

    /// Whether the password matches. The steps and their constants are those of md5-crypt.
    pub(super) fn verify(&self, password: &[u8]) -> bool {
        let salt = self.salt.as_bytes();
        let mixed = Md5::new_with_prefix(password)
            .chain_update(salt)
            .chain_update(password)
            .finalize();
        let mut first = Md5::new_with_prefix(password)
            .chain_update("$apr1$")
            .chain_update(salt);
        for chunk in password.chunks(mixed.len()) {
            first.update(&mixed[..chunk.len()]);
        }
        let mut length = password.len();
        while length > 0 {
            first.update(if length % 2 == 1 { [0] } else { [password[0]] });
            length /= 2;
        }
        let mut digest = first.finalize();
        for round in 0..ROUNDS {
            let (begin, end) = if round % 2 == 1 {
                (password, &digest[..])
            } else {
                (&digest[..], password)
            };
            let mut next = Md5::new_with_prefix(begin);
            if round % 3 != 0 {
                next.update(salt);
            }
            if round % 7 != 0 {
                next.update(password);
            }
            digest = next.chain_update(end).finalize();
        }
        let computed = Base64ShaCrypt::encode_string(&ORDER.map(|at| digest[at]));
        same(computed.as_bytes(), self.hash.as_bytes())
    }
}

//! The text form of tokens. Its fixed prefix lets secret scanners find tokens in files.
//!
//! The text consists of `quorid_`, the token id (16 hexadecimal digits), `_`, and the secret (32
//! bytes) with a checksum (4 bytes) in base64url: 72 characters in all.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::{TokenId, TokenSecretDigest};
use crate::model::id::ObjectId;

const PREFIX: &str = "quorid_";
const SECRET_BYTES: usize = 32;
const CHECKSUM_BYTES: usize = 4;

/// The 32 random bytes that make up a token's secret. They are wiped from memory after use, and the
/// `Debug` output does not contain them.
#[derive(Clone)]
pub struct TokenSecret(Zeroizing<[u8; SECRET_BYTES]>);

impl TokenSecret {
    /// Creates a token secret from 32 bytes, which must be random.
    pub fn new(bytes: [u8; SECRET_BYTES]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// Digest of the token's secret, which the directory stores instead of the secret.
    pub fn digest(&self) -> TokenSecretDigest {
        TokenSecretDigest::from_bytes(Sha256::digest(*self.0).into())
    }

    /// The complete text of the token, which the client receives.
    pub fn text(&self, id: TokenId) -> Zeroizing<String> {
        let content = Zeroizing::new([&self.0[..], &self.checksum(id)].concat());
        let encoded = Zeroizing::new(BASE64_URL_SAFE_NO_PAD.encode(&*content));
        Zeroizing::new(format!("{PREFIX}{id}_{}", *encoded))
    }

    /// Checksum of the token's id and secret. It detects an incomplete copy of a token without a
    /// look-up in the directory.
    fn checksum(&self, id: TokenId) -> [u8; CHECKSUM_BYTES] {
        let hash = Sha256::new_with_prefix(id.as_bytes()).chain_update(*self.0);
        let hash = hash.finalize();
        std::array::from_fn(|byte| hash[byte])
    }
}

impl std::fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TokenSecret(..)")
    }
}

/// A token that a client has presented: the id in it, and the digest of the secret in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PresentedToken {
    /// Id in the presented token. The secret has not been checked yet.
    pub id: TokenId,
    /// Digest of the secret in the presented token.
    pub digest: TokenSecretDigest,
}

impl PresentedToken {
    /// Shortest client secret that an admin may choose. Its digest is fast to compute, so it must
    /// be hard to guess.
    pub const CHOSEN_CHARS_MIN: usize = 32;

    /// Whether an admin may choose this text as a client secret.
    pub fn can_be_chosen(secret: &str) -> bool {
        secret.len() >= Self::CHOSEN_CHARS_MIN && Self::can_be_imported(secret)
    }

    /// Whether this text can be stored as a client secret at all: 1 to 512 visible ASCII
    /// characters. Unlike [`can_be_chosen`](Self::can_be_chosen), this accepts short secrets.
    pub fn can_be_imported(secret: &str) -> bool {
        (1..=512).contains(&secret.len()) && secret.bytes().all(|byte| byte.is_ascii_graphic())
    }

    /// Derives the token id and the digest for a client secret that an admin has chosen for an app,
    /// because such a secret contains no id. Imported secrets get theirs in the same way, so this
    /// returns `None` only if [`can_be_imported`](Self::can_be_imported) rejects the text.
    pub fn from_chosen_secret(app: &ObjectId, secret: &str) -> Option<Self> {
        let derive = |purpose: &str| {
            Sha256::new_with_prefix(purpose)
                .chain_update(app.as_bytes())
                .chain_update(secret)
                .finalize()
        };
        Self::can_be_imported(secret).then(|| {
            let id = derive("chosen id");
            Self {
                id: TokenId::from_bytes(std::array::from_fn(|at| id[at])),
                digest: TokenSecretDigest::from_bytes(derive("chosen secret").into()),
            }
        })
    }

    /// Parses the text of a token. Returns `None` if it is incomplete or its checksum is wrong.
    pub fn parse(text: &str) -> Option<Self> {
        let (id, encoded) = text.strip_prefix(PREFIX)?.split_once('_')?;
        let id: TokenId = id.parse().ok()?;
        let bytes = Zeroizing::new(BASE64_URL_SAFE_NO_PAD.decode(encoded).ok()?);
        let (secret, checksum) = bytes.split_first_chunk()?;
        let secret = TokenSecret::new(*secret);
        (secret.checksum(id) == *checksum).then(|| Self {
            id,
            digest: secret.digest(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_text_of_a_token_is_parsed() {
        let id = TokenId::from_bytes([0, 1, 2, 3, 4, 5, 0xfe, 0xff]);
        let secret = TokenSecret::new([7; SECRET_BYTES]);
        let text = secret.text(id);
        assert_eq!(text.len(), 72);
        assert!(text.starts_with("quorid_000102030405feff_"), "{}", *text);
        let digest = secret.digest();
        assert_eq!(
            PresentedToken::parse(&text),
            Some(PresentedToken { id, digest })
        );
        for at in 0..text.len() {
            let mut changed = text.as_bytes().to_vec();
            changed[at] = if changed[at] == b'1' { b'2' } else { b'1' };
            let changed = String::from_utf8(changed).expect("ASCII");
            assert_eq!(PresentedToken::parse(&changed), None, "{changed}");
            assert_eq!(PresentedToken::parse(&text[..at]), None, "{at}");
        }
        assert_eq!(PresentedToken::parse(&format!("{}A", *text)), None);
    }
}

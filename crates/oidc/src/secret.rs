//! The secret that all servers of a cluster share, and encryption with keys that are derived from
//! it.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    hmac,
};
use zeroize::Zeroizing;

const SALT_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
/// Longest sealed text that is decrypted, in bytes. Authorization requests are the longest ones:
/// with an ID token, and with control characters that JSON escapes, they have up to 100 KiB.
const SEALED_TEXT_BYTES_MAX: usize = 256 * 1024;

/// Secret of 32 random bytes that every server of a cluster has. It is wiped from memory after use,
/// and its `Debug` output does not contain it.
#[derive(Clone)]
pub struct ClusterSecret(Zeroizing<[u8; 32]>);

/// Use of a key that is derived from the cluster secret. Keys for different uses are independent,
/// even if all other inputs are the same.
#[derive(Clone, Copy)]
enum DerivedKeyPurpose {
    Derivation = 0,
    Fingerprint = 1,
    Salt = 2,
    Encryption = 3,
}

impl ClusterSecret {
    /// Creates a cluster secret from 32 bytes, which must be random.
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// The 32 bytes of the secret, for the file in which a server keeps it.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }

    /// Identifier of the secret that does not reveal it. Servers compare fingerprints to find out
    /// whether they have the same secret.
    pub fn fingerprint(&self) -> [u8; 16] {
        let mac = self.mac(DerivedKeyPurpose::Fingerprint, &[]);
        std::array::from_fn(|byte| mac[byte])
    }

    /// Derives 32 secret bytes from a purpose and an input. The same arguments always give the same
    /// bytes.
    pub fn derive(&self, purpose: &str, input: &[u8]) -> Zeroizing<[u8; 32]> {
        self.mac(DerivedKeyPurpose::Derivation, &[purpose.as_bytes(), input])
    }

    /// Encrypts a content into a text of letters, digits, `-` and `_`, which [`Self::open`] reads
    /// with the same purpose. The salt should be random; see [`Self::wrap`].
    pub fn seal(&self, purpose: &str, salt: [u8; 32], content: &[u8]) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(self.wrap(purpose, salt, content))
    }

    /// Decrypts a text of [`Self::seal`]. Returns `None` if the text was changed, or was encrypted
    /// for another purpose or with another secret.
    pub fn open(&self, purpose: &str, text: &str) -> Option<Zeroizing<Vec<u8>>> {
        if text.len() > SEALED_TEXT_BYTES_MAX {
            return None;
        }
        self.unwrap_bytes(purpose, &BASE64_URL_SAFE_NO_PAD.decode(text).ok()?)
    }

    /// Encrypts a content, such as a private key, into bytes that [`Self::unwrap_bytes`] reads with
    /// the same purpose.
    ///
    /// The same salt and content give the same bytes. A salt that repeats with another content is
    /// safe, because each message has a key that depends on the content too.
    pub fn wrap(&self, purpose: &str, salt: [u8; 32], content: &[u8]) -> Vec<u8> {
        let salt = self.mac(
            DerivedKeyPurpose::Salt,
            &[purpose.as_bytes(), &salt, content],
        );
        let mut bytes = Vec::with_capacity(SALT_BYTES + content.len() + TAG_BYTES);
        bytes.extend_from_slice(&*salt);
        bytes.extend_from_slice(content);
        let tag = self
            .message_key(purpose, &*salt)
            .seal_in_place_separate_tag(only_nonce(), Aad::empty(), &mut bytes[SALT_BYTES..])
            .expect("ChaCha20-Poly1305 encrypts up to 256 GiB");
        bytes.extend_from_slice(tag.as_ref());
        bytes
    }

    /// Decrypts the bytes of [`Self::wrap`]. Returns `None` if they were changed, or were encrypted
    /// for another purpose or with another secret.
    pub fn unwrap_bytes(&self, purpose: &str, bytes: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let (salt, encrypted) = bytes.split_at_checked(SALT_BYTES)?;
        let mut content = Zeroizing::new(encrypted.to_vec());
        let key = self.message_key(purpose, salt);
        let length = key
            .open_in_place(only_nonce(), Aad::empty(), &mut content)
            .ok()?
            .len();
        content.truncate(length);
        Some(content)
    }

    fn message_key(&self, purpose: &str, salt: &[u8]) -> LessSafeKey {
        let key = self.mac(DerivedKeyPurpose::Encryption, &[purpose.as_bytes(), salt]);
        let key = UnboundKey::new(&CHACHA20_POLY1305, &*key);
        LessSafeKey::new(key.expect("a key of ChaCha20-Poly1305 has 32 bytes"))
    }

    /// HMAC-SHA256 of `parts`, keyed with the cluster secret. Each part is prefixed with its
    /// length, so that different lists of parts never give the same HMAC input.
    fn mac(&self, key_use: DerivedKeyPurpose, parts: &[&[u8]]) -> Zeroizing<[u8; 32]> {
        let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &*self.0));
        context.update(&[key_use as u8]);
        for part in parts {
            context.update(&(part.len() as u64).to_be_bytes());
            context.update(part);
        }
        let tag = context.sign();
        Zeroizing::new(std::array::from_fn(|byte| tag.as_ref()[byte]))
    }
}

/// The constant nonce for encryption. A constant is safe because each message has its own key.
fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

impl std::fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ClusterSecret(..)")
    }
}

//! Fingerprints of the secrets that servers never return.

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

/// A short digest with which an admin can check which secret the servers have for a provider or a
/// target.
#[must_use]
pub fn secret_fingerprint(secret: &[u8]) -> String {
    HEXLOWER.encode(
        &Sha256::new_with_prefix("quorid fingerprint")
            .chain_update(secret)
            .finalize()[..6],
    )
}

/// Replaces the fingerprint of a secret, against which a read-only token could test guesses
/// offline. The result still shows whether a secret is stored.
pub fn hide_fingerprint(fingerprint: &mut String) {
    if !fingerprint.is_empty() {
        "hidden".clone_into(fingerprint);
    }
}

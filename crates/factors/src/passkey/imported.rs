//! Passkeys that another server has registered. They work only if it had the same RP ID.

use super::{
    PasskeyError, RegisteredPasskey, cbor::CborMap, public_key::PasskeyPublicKey,
    response::storable_transports, sha256, stored::StoredPasskey,
};

/// A passkey as another server exports it.
#[derive(Debug, Clone, Copy)]
pub struct ImportedPasskey<'a> {
    /// The credential id.
    pub id: &'a [u8],
    /// The public key, as a COSE key.
    pub public_key: &'a [u8],
    /// The user handle that the authenticator has stored.
    pub user_handle: &'a [u8],
    /// Transports over which a browser can reach the authenticator.
    pub transports: &'a [String],
    /// The last signature counter.
    pub sign_count: u32,
    /// Whether the other server allowed login with this passkey alone. Otherwise it stays a second
    /// factor.
    pub is_passwordless: bool,
}

impl ImportedPasskey<'_> {
    /// Checks the passkey, and returns its record.
    pub fn register(self) -> Result<RegisteredPasskey, PasskeyError> {
        // The lengths that WebAuthn allows for credential ids and user handles (sections 4 and
        // 5.4.3).
        if !(1..=1023).contains(&self.id.len()) || !(1..=64).contains(&self.user_handle.len()) {
            return Err(PasskeyError::InvalidRecord);
        }
        let key =
            CborMap::decode(self.public_key).and_then(|[key]| PasskeyPublicKey::from_cose(&key));
        let passkey = StoredPasskey {
            user_handle: self.user_handle.to_vec(),
            is_backup_eligible: None,
            needs_password: !self.is_passwordless,
            id: self.id.to_vec(),
            transports: storable_transports(self.transports.to_vec()),
            public_key: key.ok_or(PasskeyError::UnsupportedKey)?,
        };
        Ok(RegisteredPasskey {
            id_digest: sha256(self.id),
            stored: passkey.encode(),
            sign_count: self.sign_count,
            is_synced: false,
        })
    }
}

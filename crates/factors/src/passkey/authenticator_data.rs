//! Authenticator data: the binary statement of an authenticator (WebAuthn, section 6.1).

use super::{PasskeyError, cbor::CborMap, public_key::PasskeyPublicKey, read_array, read_field};

const USER_PRESENT: u8 = 1 << 0;
const USER_VERIFIED: u8 = 1 << 2;
const BACKUP_ELIGIBLE: u8 = 1 << 3;
const BACKED_UP: u8 = 1 << 4;
const HAS_CREDENTIAL: u8 = 1 << 6;
const HAS_EXTENSIONS: u8 = 1 << 7;

/// Longest credential id (WebAuthn, section 7.1).
const ID_BYTES_MAX: usize = 1023;

const MALFORMED: PasskeyError = PasskeyError::MalformedResponse("authenticator data");

/// Parsed authenticator data. Outputs of extensions are ignored.
pub(super) struct PasskeyAuthenticatorData<'a> {
    pub(super) rp_id_hash: [u8; 32],
    flags: u8,
    pub(super) sign_count: u32,
    /// Credential id and COSE key. Only a registration has them.
    credential: Option<(&'a [u8], CborMap)>,
}

impl<'a> PasskeyAuthenticatorData<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Result<Self, PasskeyError> {
        Self::decode(bytes).ok_or(MALFORMED)
    }

    fn decode(mut bytes: &'a [u8]) -> Option<Self> {
        let rp_id_hash = read_array(&mut bytes)?;
        let [flags] = read_array(&mut bytes)?;
        let sign_count = u32::from_be_bytes(read_array(&mut bytes)?);
        // A credential cannot be backed up unless it is eligible for backups.
        if flags & BACKED_UP != 0 && flags & BACKUP_ELIGIBLE == 0 {
            return None;
        }
        let id = if flags & HAS_CREDENTIAL == 0 {
            None
        } else {
            let _aaguid: [u8; 16] = read_array(&mut bytes)?;
            Some(read_field(&mut bytes).filter(|id| (1..=ID_BYTES_MAX).contains(&id.len()))?)
        };
        // The rest is CBOR: a credential's key and then the extensions, each only if flagged.
        let credential = match (id, flags & HAS_EXTENSIONS != 0) {
            (Some(id), true) => CborMap::decode(bytes).map(|[key, _extensions]| Some((id, key))),
            (Some(id), false) => CborMap::decode(bytes).map(|[key]| Some((id, key))),
            (None, true) => CborMap::decode(bytes).map(|[_extensions]| None),
            (None, false) => bytes.is_empty().then_some(None),
        }?;
        Some(Self {
            rp_id_hash,
            flags,
            sign_count,
            credential,
        })
    }

    /// Returns the credential id and the public key of a registration.
    pub(super) fn new_credential(&self) -> Result<(&'a [u8], PasskeyPublicKey), PasskeyError> {
        let (id, key) = self.credential.as_ref().ok_or(MALFORMED)?;
        let key = PasskeyPublicKey::from_cose(key).ok_or(PasskeyError::UnsupportedKey)?;
        Ok((id, key))
    }

    pub(super) fn is_user_present(&self) -> bool {
        self.flags & USER_PRESENT != 0
    }

    pub(super) fn is_user_verified(&self) -> bool {
        self.flags & USER_VERIFIED != 0
    }

    pub(super) fn is_backup_eligible(&self) -> bool {
        self.flags & BACKUP_ELIGIBLE != 0
    }
}

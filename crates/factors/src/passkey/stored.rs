//! The stored record of a passkey. Records are kept for years, so a new layout needs a new version
//! byte, and every earlier layout must stay readable.
//!
//! A *field* is a length as a big-endian `u16`, followed by that many bytes.
//!
//! | size | content of version 1 |
//! | --- | --- |
//! | 1 | version: 1 |
//! | 16 | user handle |
//! | 1 | 1 if backup eligible; otherwise 0, or 2 if the user was not verified at the registration |
//! | field | credential id |
//! | field | transports, separated by commas |
//! | 1 | algorithm: 1 for ES256, 2 for Ed25519, 3 for RS256 |
//! | field | ES256: uncompressed SEC 1 point. Ed25519: public key. RS256: big-endian modulus |
//! | field | RS256 only: big-endian exponent |
//!
//! Version 2 is for imported passkeys. Its user handle is a field. The byte after it is 3, or 4 if
//! the passkey is only a second factor: other servers do not export the backup eligibility.

use super::{public_key::PasskeyPublicKey, read_array, read_field};

const RECORD_BYTES_MAX: usize = 4096;

/// Decoded form of [`RegisteredPasskey::stored`](super::RegisteredPasskey::stored).
pub(super) struct StoredPasskey {
    pub(super) user_handle: Vec<u8>,
    /// `None` for an imported passkey.
    pub(super) is_backup_eligible: Option<bool>,
    /// Whether the passkey is only a second factor, and never replaces the password.
    pub(super) needs_password: bool,
    pub(super) id: Vec<u8>,
    /// Transports over which a browser can reach the authenticator, such as `usb`.
    pub(super) transports: Vec<String>,
    pub(super) public_key: PasskeyPublicKey,
}

impl StoredPasskey {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut record = Vec::new();
        // The table at the top of this module explains the numbers. Only an imported passkey has no
        // backup eligibility, and gets version 2.
        if let Some(is_backup_eligible) = self.is_backup_eligible {
            record.push(1);
            record.extend(&self.user_handle);
            // At most one of the two is true, so this is 0, 1 or 2.
            record.push(u8::from(is_backup_eligible) | u8::from(self.needs_password) << 1);
        } else {
            record.push(2);
            write_field(&mut record, &self.user_handle);
            record.push(3 + u8::from(self.needs_password));
        }
        write_field(&mut record, &self.id);
        write_field(&mut record, self.transports.join(",").as_bytes());
        let (algorithm, parts): (u8, &[&[u8]]) = match &self.public_key {
            PasskeyPublicKey::Es256(point) => (1, &[point]),
            PasskeyPublicKey::Ed25519(key) => (2, &[key]),
            PasskeyPublicKey::Rs256 { modulus, exponent } => (3, &[modulus, exponent]),
        };
        record.push(algorithm);
        for part in parts {
            write_field(&mut record, part);
        }
        assert!(
            record.len() <= RECORD_BYTES_MAX,
            "parsing limits each field"
        );
        record
    }

    pub(super) fn decode(mut record: &[u8]) -> Option<Self> {
        let rest = &mut record;
        let [version] = read_array(rest)?;
        let user_handle = if version == 1 {
            rest.split_off(..16)?
        } else {
            read_field(rest)?
        };
        let (is_backup_eligible, needs_password) = match (version, read_array(rest)?) {
            (1, [0]) => (Some(false), false),
            (1, [1]) => (Some(true), false),
            (1, [2]) => (Some(false), true),
            (2, [3]) => (None, false),
            (2, [4]) => (None, true),
            _ => return None,
        };
        let id = read_field(rest)?.to_vec();
        let transports = str::from_utf8(read_field(rest)?).ok()?;
        let public_key = match read_array(rest)? {
            [1] => PasskeyPublicKey::Es256(read_field(rest)?.try_into().ok()?),
            [2] => PasskeyPublicKey::Ed25519(read_field(rest)?.try_into().ok()?),
            [3] => PasskeyPublicKey::Rs256 {
                modulus: read_field(rest)?.to_vec(),
                exponent: read_field(rest)?.to_vec(),
            },
            _ => return None,
        };
        rest.is_empty().then(|| Self {
            user_handle: user_handle.to_vec(),
            is_backup_eligible,
            needs_password,
            id,
            transports: transports.split_terminator(',').map(Into::into).collect(),
            public_key,
        })
    }
}

fn write_field(record: &mut Vec<u8>, content: &[u8]) {
    let length = u16::try_from(content.len()).expect("parsing limits each field");
    record.extend(length.to_be_bytes());
    record.extend(content);
}

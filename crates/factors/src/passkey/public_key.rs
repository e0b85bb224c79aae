//! Public keys of passkeys. `ring` verifies their signatures.

use cbor4ii::core::Value;
use ring::signature::{
    ECDSA_P256_SHA256_ASN1, ED25519, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents,
    UnparsedPublicKey,
};

use super::cbor::CborMap;

// COSE identifiers of algorithms, key types and curves (RFC 9053, RFC 8230, RFC 8812).
const ES256: i128 = -7;
const EDDSA: i128 = -8;
const RS256: i128 = -257;
const KEY_TYPE_OKP: i128 = 1;
const KEY_TYPE_EC2: i128 = 2;
const KEY_TYPE_RSA: i128 = 3;
const CURVE_P256: i128 = 1;
const CURVE_ED25519: i128 = 6;

// Labels in a COSE key. The meaning of a negative label depends on the key type.
const KEY_TYPE: &Value = &Value::Integer(1);
const ALGORITHM: &Value = &Value::Integer(3);
const CURVE: &Value = &Value::Integer(-1);
const X: &Value = &Value::Integer(-2);
const Y: &Value = &Value::Integer(-3);
const MODULUS: &Value = &Value::Integer(-1);
const EXPONENT: &Value = &Value::Integer(-2);

/// COSE algorithms that a registration offers, in order of preference. Some versions of Windows
/// Hello have only RS256.
pub(super) const ALGORITHMS: [i128; 3] = [ES256, EDDSA, RS256];

/// Public key of a passkey.
pub(super) enum PasskeyPublicKey {
    /// Point on P-256 in the uncompressed form of SEC 1.
    Es256([u8; 65]),
    Ed25519([u8; 32]),
    /// Both numbers are big-endian, without leading zeros.
    Rs256 {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
}

impl PasskeyPublicKey {
    /// Reads a COSE key (RFC 9052, section 7). Returns `None` if it is invalid or its algorithm is
    /// not offered.
    pub(super) fn from_cose(key: &CborMap) -> Option<Self> {
        match (key.integer(ALGORITHM)?, key.integer(KEY_TYPE)?) {
            (ES256, KEY_TYPE_EC2) if key.integer(CURVE)? == CURVE_P256 => {
                Self::es256(key.bytes(X)?.try_into().ok()?, key.bytes(Y)?)
            }
            (EDDSA, KEY_TYPE_OKP) if key.integer(CURVE)? == CURVE_ED25519 => {
                Some(Self::Ed25519(key.bytes(X)?.try_into().ok()?))
            }
            (RS256, KEY_TYPE_RSA) => Self::rs256(key.bytes(MODULUS)?, key.bytes(EXPONENT)?),
            _ => None,
        }
    }

    /// Returns an ES256 key if the point is on the curve. `ring` would check this only at the first
    /// login.
    fn es256(x: &[u8; 32], y: &[u8]) -> Option<Self> {
        // The prefix 4 marks an uncompressed point.
        let point = [[4].as_slice(), x, y].concat();
        p256::PublicKey::from_sec1_bytes(&point).ok()?;
        Some(Self::Es256(point.try_into().ok()?))
    }

    /// Returns an RS256 key if its numbers are within the limits that `ring` applies at each login.
    fn rs256(modulus: &[u8], exponent: &[u8]) -> Option<Self> {
        let without_leading_zeros = |number: &[u8]| -> Vec<u8> {
            let digits = number.iter().copied();
            digits.skip_while(|byte| *byte == 0).collect()
        };
        // A valid RSA modulus and exponent are both odd, so an even number yields `None`.
        let bit_length_if_odd = |number: &[u8]| {
            let bits = 8 * number.len() - number.first()?.leading_zeros() as usize;
            (number.last()? % 2 == 1).then_some(bits)
        };
        let modulus = without_leading_zeros(modulus);
        let exponent = without_leading_zeros(exponent);
        let is_valid = (2048..=8192).contains(&bit_length_if_odd(&modulus)?)
            && (2..=33).contains(&bit_length_if_odd(&exponent)?);
        is_valid.then_some(Self::Rs256 { modulus, exponent })
    }

    /// Returns true if the private key signed the message. Signature formats are those of WebAuthn,
    /// section 6.5.5.
    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        let result = match self {
            Self::Es256(point) => {
                UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point).verify(message, signature)
            }
            Self::Ed25519(key) => UnparsedPublicKey::new(&ED25519, key).verify(message, signature),
            Self::Rs256 { modulus, exponent } => {
                let key = RsaPublicKeyComponents {
                    n: modulus,
                    e: exponent,
                };
                key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature)
            }
        };
        result.is_ok()
    }
}

//! Keys that sign tokens, and the public keys by which apps verify them.

use std::convert::Infallible;

use base64::{
    Engine as _,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD},
};
use p256::{
    ecdsa::{Signature, signature::Signer as _},
    elliptic_curve::Generate as _,
    pkcs8::{DecodePrivateKey as _, DecodePublicKey as _, EncodePrivateKey as _},
};
use ring::{rand::SystemRandom, signature};
use rsa::{
    rand_core::{TryCryptoRng, TryRng},
    traits::PublicKeyParts as _,
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

const RSA_BITS: usize = 2048;
/// Sizes of an RSA modulus for which `ring` verifies signatures, in bytes.
const RSA_MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;
const P256_COORDINATE_BYTES: usize = 32;
/// First byte of a stored RSA public key.
const RSA_TAG: u8 = 1;
/// First byte of a stored P-256 public key.
const P256_TAG: u8 = 2;

/// Algorithm of a signature (RFC 7518).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum JwtSigningAlgorithm {
    /// RSA with 2048 bits and SHA-256. Every app supports it, and some support nothing else.
    #[default]
    Rs256,
    /// ECDSA with the curve P-256 and SHA-256. Its signatures are shorter.
    Es256,
}

impl JwtSigningAlgorithm {
    /// All signing algorithms. The first one is the default.
    pub const ALL: [Self; 2] = [Self::Rs256, Self::Es256];

    /// Name of the algorithm, such as `RS256`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Rs256 => "RS256",
            Self::Es256 => "ES256",
        }
    }

    /// Finds a signing algorithm by its name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|algorithm| algorithm.as_str() == name)
    }
}

/// Source of random bytes for the crates of RustCrypto.
struct RustCryptoRngAdapter<'a>(&'a mut dyn FnMut(&mut [u8]));

impl TryRng for RustCryptoRngAdapter<'_> {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        let mut bytes = [0; 4];
        (self.0)(&mut bytes);
        Ok(u32::from_le_bytes(bytes))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let mut bytes = [0; 8];
        (self.0)(&mut bytes);
        Ok(u64::from_le_bytes(bytes))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        (self.0)(bytes);
        Ok(())
    }
}

impl TryCryptoRng for RustCryptoRngAdapter<'_> {}

/// Generates a private key in PKCS#8 form. `fill` must fill its argument with new random bytes at
/// each call. An RSA key takes up to some seconds of processor time.
pub fn generate_key(
    algorithm: JwtSigningAlgorithm,
    fill: &mut dyn FnMut(&mut [u8]),
) -> Zeroizing<Vec<u8>> {
    let mut random = RustCryptoRngAdapter(fill);
    let document = match algorithm {
        // `ring` cannot generate RSA keys. The crate `rsa` must not be used for anything else: its
        // signatures and decryption once leaked keys by their timing (RUSTSEC-2023-0071), so `ring`
        // signs.
        JwtSigningAlgorithm::Rs256 => rsa::PrivateKey::new(&mut random, RSA_BITS)
            .and_then(|key| Ok(key.to_pkcs8_der()?))
            .expect("random primes make a valid key"),
        JwtSigningAlgorithm::Es256 => p256::SecretKey::generate_from_rng(&mut random)
            .to_pkcs8_der()
            .expect("a P-256 key has a PKCS#8 form"),
    };
    document.to_bytes()
}

enum PrivateKey {
    Rsa(Box<ring::rsa::KeyPair>),
    P256(Box<signature::EcdsaKeyPair>),
    /// A key that signs with [`SignatureNonces::Repeatable`].
    RepeatableP256(p256::ecdsa::SigningKey),
}

/// Source of the nonces of ES256 signatures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignatureNonces {
    /// The operating system, from which `ring` draws them.
    Random,
    /// The key and the message (RFC 6979), so that a simulation repeats. The crate `p256` signs,
    /// several times more slowly.
    Repeatable,
}

/// Private key that signs tokens. Its `Debug` output contains the id of its public key only. `ring`
/// does not wipe it from memory after use.
pub struct JwtSigningKey {
    private: PrivateKey,
    public: JwtVerificationKey,
}

/// Error for a private key that cannot be read or does not belong to the algorithm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the signing key is corrupt or does not match the algorithm {}", .0.as_str())]
pub struct InvalidJwtSigningKey(JwtSigningAlgorithm);

impl JwtSigningKey {
    /// Reads a private key in PKCS#8 form.
    pub fn from_pkcs8(
        algorithm: JwtSigningAlgorithm,
        bytes: &[u8],
        nonces: SignatureNonces,
    ) -> Result<Self, InvalidJwtSigningKey> {
        let invalid = InvalidJwtSigningKey(algorithm);
        let (private, key) = match algorithm {
            JwtSigningAlgorithm::Rs256 => {
                let pair = ring::rsa::KeyPair::from_pkcs8(bytes).map_err(|_| invalid)?;
                let parts = ring::rsa::PublicKeyComponents::<Vec<u8>>::from(pair.public());
                let key = PublicKey::Rsa {
                    modulus: parts.n,
                    exponent: parts.e,
                };
                (PrivateKey::Rsa(Box::new(pair)), key)
            }
            JwtSigningAlgorithm::Es256 => {
                // `p256` always parses the key. `nonces` decides whether it or `ring` signs.
                let parsed = p256::ecdsa::SigningKey::from_pkcs8_der(bytes).map_err(|_| invalid)?;
                let point = parsed.verifying_key().to_sec1_point(/* compress */ false);
                let key = PublicKey::from_point(point.as_bytes());
                let private = match nonces {
                    SignatureNonces::Repeatable => PrivateKey::RepeatableP256(parsed),
                    SignatureNonces::Random => {
                        let pair = signature::EcdsaKeyPair::from_private_key_and_public_key(
                            &signature::ECDSA_P256_SHA256_FIXED_SIGNING,
                            &Zeroizing::new(parsed.to_bytes()),
                            point.as_bytes(),
                            &SystemRandom::new(),
                        );
                        PrivateKey::P256(Box::new(pair.map_err(|_| invalid)?))
                    }
                };
                (private, key.ok_or(invalid)?)
            }
        };
        Ok(Self {
            private,
            public: JwtVerificationKey::new(key),
        })
    }

    /// Public key by which apps verify the signatures.
    pub fn public(&self) -> &JwtVerificationKey {
        &self.public
    }

    /// Signs any message.
    pub fn signature(&self, message: &[u8]) -> Vec<u8> {
        match &self.private {
            PrivateKey::Rsa(pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                // The padding of RS256 is not random, so `ring` draws no random bytes here.
                let random = SystemRandom::new();
                let padding = &signature::RSA_PKCS1_SHA256;
                pair.sign(padding, &random, message, &mut signature)
                    .expect("the buffer is as long as the modulus");
                signature
            }
            PrivateKey::P256(pair) => {
                let signature = pair.sign(&SystemRandom::new(), message);
                signature
                    .expect("the operating system has random bytes")
                    .as_ref()
                    .to_vec()
            }
            PrivateKey::RepeatableP256(key) => {
                let signature: Signature = key.sign(message);
                signature.to_bytes().to_vec()
            }
        }
    }
}

impl std::fmt::Debug for JwtSigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SigningKey({})", self.public.id)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum PublicKey {
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    P256 {
        x: [u8; P256_COORDINATE_BYTES],
        y: [u8; P256_COORDINATE_BYTES],
    },
}

impl PublicKey {
    const UNCOMPRESSED_POINT: u8 = 4;

    /// Reads a P-256 point in the uncompressed form of SEC 1: the byte 4, then `x` and `y`.
    fn from_point(bytes: &[u8]) -> Option<Self> {
        let (form, coordinates) = bytes.split_first()?;
        let (x, y) = coordinates.split_at_checked(P256_COORDINATE_BYTES)?;
        let (x, y) = (x.try_into().ok()?, y.try_into().ok()?);
        (*form == Self::UNCOMPRESSED_POINT).then_some(Self::P256 { x, y })
    }

    fn to_point(x: &[u8], y: &[u8]) -> Vec<u8> {
        [&[Self::UNCOMPRESSED_POINT], x, y].concat()
    }
}

/// Public key by which apps verify tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JwtVerificationKey {
    id: String,
    key: PublicKey,
}

impl JwtVerificationKey {
    fn new(key: PublicKey) -> Self {
        let id = match &key {
            PublicKey::Rsa { modulus, exponent } => rsa_thumbprint(modulus, exponent),
            PublicKey::P256 { x, y } => ec_thumbprint("P-256", x, y),
        };
        Self { id, key }
    }

    /// Reads the base64 of a `SubjectPublicKeyInfo`. Returns `None` unless it is a key of RSA or
    /// P-256.
    pub fn from_spki(base64: &str) -> Option<Self> {
        let der = BASE64_STANDARD.decode(base64).ok()?;
        if let Ok(key) = p256::ecdsa::VerifyingKey::from_public_key_der(&der) {
            return PublicKey::from_point(key.to_sec1_point(/* compress */ false).as_bytes())
                .map(Self::new);
        }
        let key = rsa::PublicKey::from_public_key_der(&der).ok()?;
        let (modulus, exponent) = (key.n_bytes().into_vec(), key.e_bytes().into_vec());
        RSA_MODULUS_BYTES
            .contains(&modulus.len())
            .then(|| Self::new(PublicKey::Rsa { modulus, exponent }))
    }

    /// Id of the key, which tokens name: its thumbprint by RFC 7638.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Algorithm of the signatures that the key verifies.
    pub fn algorithm(&self) -> JwtSigningAlgorithm {
        match self.key {
            PublicKey::Rsa { .. } => JwtSigningAlgorithm::Rs256,
            PublicKey::P256 { .. } => JwtSigningAlgorithm::Es256,
        }
    }

    /// JSON Web Key (RFC 7517).
    pub fn to_jwk(&self) -> Value {
        let encode = |bytes: &[u8]| BASE64_URL_SAFE_NO_PAD.encode(bytes);
        let mut jwk = match &self.key {
            PublicKey::Rsa { modulus, exponent } => {
                json!({ "kty": "RSA", "n": encode(modulus), "e": encode(exponent) })
            }
            PublicKey::P256 { x, y } => {
                json!({ "kty": "EC", "crv": "P-256", "x": encode(x), "y": encode(y) })
            }
        };
        jwk["kid"] = json!(self.id);
        jwk["alg"] = json!(self.algorithm().as_str());
        jwk["use"] = json!("sig");
        jwk
    }

    /// Compact form for storage:
    ///
    /// - RSA: the tag 1, a byte with the length of the exponent, the exponent, the modulus.
    /// - P-256: the tag 2, the uncompressed point.
    pub fn to_bytes(&self) -> Vec<u8> {
        match &self.key {
            PublicKey::Rsa { modulus, exponent } => {
                let length = u8::try_from(exponent.len()).expect("the exponent has up to 5 bytes");
                [&[RSA_TAG, length], &exponent[..], modulus].concat()
            }
            PublicKey::P256 { x, y } => [&[P256_TAG], &PublicKey::to_point(x, y)[..]].concat(),
        }
    }

    /// Reads the bytes of [`Self::to_bytes`]. Returns `None` if they are not a public key.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let key = match bytes.split_first()? {
            (&RSA_TAG, rest) => {
                let (length, rest) = rest.split_first()?;
                let (exponent, modulus) = rest.split_at_checked(usize::from(*length))?;
                // Both numbers are big-endian, and must have no leading zero byte.
                let is_valid = (1..=5).contains(&exponent.len())
                    && RSA_MODULUS_BYTES.contains(&modulus.len())
                    && exponent[0] != 0
                    && modulus[0] != 0;
                is_valid.then(|| PublicKey::Rsa {
                    modulus: modulus.to_vec(),
                    exponent: exponent.to_vec(),
                })?
            }
            (&P256_TAG, point) => PublicKey::from_point(point)?,
            _ => return None,
        };
        Some(Self::new(key))
    }

    /// Whether this key has made the signature of a message.
    pub fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        match &self.key {
            PublicKey::Rsa { .. } => self.verifies_rsa(RsaHash::Sha256, message, signature),
            PublicKey::P256 { x, y } => {
                let point = PublicKey::to_point(x, y);
                signature::UnparsedPublicKey::new(&signature::ECDSA_P256_SHA256_FIXED, point)
                    .verify(message, signature)
                    .is_ok()
            }
        }
    }

    /// Whether this is an RSA key that has made the PKCS #1 v1.5 signature of a message.
    pub fn verifies_rsa(&self, hash: RsaHash, message: &[u8], signature: &[u8]) -> bool {
        let PublicKey::Rsa { modulus, exponent } = &self.key else {
            return false;
        };
        let padding = match hash {
            RsaHash::Sha256 => &signature::RSA_PKCS1_2048_8192_SHA256,
            RsaHash::Sha384 => &signature::RSA_PKCS1_2048_8192_SHA384,
            RsaHash::Sha512 => &signature::RSA_PKCS1_2048_8192_SHA512,
        };
        let key = signature::RsaPublicKeyComponents {
            n: modulus,
            e: exponent,
        };
        key.verify(padding, message, signature).is_ok()
    }
}

pub(crate) fn rsa_thumbprint(modulus: &[u8], exponent: &[u8]) -> String {
    let n = BASE64_URL_SAFE_NO_PAD.encode(modulus);
    let e = BASE64_URL_SAFE_NO_PAD.encode(exponent);
    thumbprint(&format!(r#"{{"e":"{e}","kty":"RSA","n":"{n}"}}"#))
}

pub(crate) fn ec_thumbprint(curve: &str, x: &[u8], y: &[u8]) -> String {
    let x = BASE64_URL_SAFE_NO_PAD.encode(x);
    let y = BASE64_URL_SAFE_NO_PAD.encode(y);
    let jwk = format!(r#"{{"crv":"{curve}","kty":"EC","x":"{x}","y":"{y}"}}"#);
    thumbprint(&jwk)
}

/// The thumbprint of a JSON Web Key, whose members must be in alphabetical order and without spaces
/// (RFC 7638, section 3).
pub(crate) fn thumbprint(jwk: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(jwk))
}

/// The hash function of an RSA signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RsaHash {
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
}

/// JSON Web Key Set: the document at [`crate::JWKS_PATH`].
pub fn key_set(keys: &[JwtVerificationKey]) -> Value {
    json!({ "keys": keys.iter().map(JwtVerificationKey::to_jwk).collect::<Vec<_>>() })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLAIMS: &str = concat!(
        "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFt",
        "cGxlLmNvbS9pc19yb290Ijp0cnVlfQ",
    );

    fn decode(text: &str) -> Vec<u8> {
        BASE64_URL_SAFE_NO_PAD.decode(text).unwrap()
    }

    fn rsa(modulus: &str) -> JwtVerificationKey {
        JwtVerificationKey::new(PublicKey::Rsa {
            modulus: decode(modulus),
            exponent: decode("AQAB"),
        })
    }

    #[test]
    fn the_signatures_of_rfc_7515_are_valid() {
        let rsa = rsa(concat!(
            "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4d4QlL-",
            "yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-bSf63kpaSHSXndS5z5rexMdbBYUsLA9e-",
            "KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9kG4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_",
            "h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ",
        ));
        let p256 = JwtVerificationKey::new(PublicKey::P256 {
            x: decode("f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU")
                .try_into()
                .unwrap(),
            y: decode("x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0")
                .try_into()
                .unwrap(),
        });
        let rsa_signature = concat!(
            "cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuHIm4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9",
            "uJdbF9CUAr7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_nZLgrnbyTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K0GarZRmB",
            "_eSN9383LcOLn6_dO--xi12jzDwusC-eOkHWEsqtFZESc6BfI7noOPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rq",
            "Vt5AXLIhWkWywlVmtVrBp0igcN_IoypGlUPQGe77Rw",
        );
        let p256_signature = "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";
        for (key, header, signature) in [
            (&rsa, "eyJhbGciOiJSUzI1NiJ9", rsa_signature),
            (&p256, "eyJhbGciOiJFUzI1NiJ9", p256_signature),
        ] {
            let message = format!("{header}.{CLAIMS}");
            let mut signature = decode(signature);
            assert!(
                key.verifies(message.as_bytes(), &signature),
                "{:?}",
                key.algorithm()
            );
            signature[7] ^= 1;
            assert!(
                !key.verifies(message.as_bytes(), &signature),
                "{:?}",
                key.algorithm()
            );
        }
    }

    #[test]
    fn the_id_of_a_key_is_its_thumbprint_of_rfc_7638() {
        let key = rsa(concat!(
            "0vx7agoebGcQSuuPiLJXZptN9nndrQmbXEps2aiAFbWhM78LhWx4cbbfAAtVT86zwu1RK7aPFFxuhDR1L6tSoc_BJECPebWKRXjB",
            "ZCiFV4n3oknjhMstn64tZ_2W-5JsGY4Hc5n9yBXArwl93lqt7_RN5w6Cf0h4QyQ5v-65YGjQR0_FDW2QvzqY368QQMicAtaSqzs8",
            "KJZgnYb9c7d0zgdAZHzu6qMQvRL5hajrn1n91CbOpbISD08qNLyrdkt-bFTWhAI4vMQFh6WeZu0fM4lFd2NcRwr3XPksINHaQ-G_",
            "xBniIqbw0Ls1jF44-csFCur-kEgU8awapJzKnqDKgw",
        ));
        assert_eq!(key.id(), "NzbLsXh8uDCcd-6MNwXF4W_7noWXFZAfHkxZsRGC9Xs");
    }
}

//! The public keys of a provider or a client (RFC 7517). Unlike Quorid's own, they have ids of any
//! form, and more algorithms.

use base64::{
    Engine as _,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD},
};
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

use super::{Claims, Error, invalid, object, quoted, text};
use crate::{
    jwt::Jwt,
    keys::{ec_thumbprint, rsa_thumbprint, thumbprint},
};

/// Maximum number of keys that are tried for one token. A token without a `kid` matches every key.
const KEYS_MAX: usize = 32;
/// The accepted algorithms. Excludes `none`, and HMAC, whose key would be the client secret or a
/// public key.
pub(crate) const ALGORITHMS: [&str; 10] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA", "Ed25519",
];

/// The keys that sign the tokens of a provider or a client.
#[derive(Debug, Clone, Default)]
pub struct KeySet(Vec<Key>);

#[derive(Debug, Clone)]
pub(crate) struct Key {
    /// The member `kid`. A key without one is tried for every token.
    id: Option<String>,
    /// The member `alg`, which restricts the key to one algorithm.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug, Clone)]
enum Material {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    /// An uncompressed point (SEC 1): the byte 4, then `x` and `y`. `P384` has the same form.
    P256(Vec<u8>),
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

impl KeySet {
    /// Reads a JSON Web Key Set. Keys of other types or uses are skipped.
    pub fn parse(json: &[u8]) -> Result<Self, Error> {
        let document = object(json, "the key set")?;
        let listed = document
            .get("keys")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter_map(Value::as_object);
        // Only a private key has the member `d`.
        if listed.clone().any(|key| key.contains_key("d")) {
            return invalid("the key set contains a private key; only public keys are allowed");
        }
        let keys: Vec<_> = listed.filter_map(Key::parse).collect();
        if keys.is_empty() {
            return invalid("the key set has no RSA, P-256, P-384 or Ed25519 signing key");
        }
        Ok(Self(keys))
    }

    /// The keys that can sign by RS256 or ES256, each as the base64 of its `SubjectPublicKeyInfo`.
    pub fn to_spki(&self) -> Vec<String> {
        self.0
            .iter()
            .filter_map(Key::to_spki)
            .map(|der| BASE64_STANDARD.encode(der))
            .collect()
    }

    /// Verifies the signature of a token, and returns its claims.
    pub(crate) fn verify(&self, jwt: &Jwt<'_>) -> Result<Claims, Error> {
        let algorithm = jwt.algorithm();
        if !ALGORITHMS.contains(&algorithm) {
            return invalid(format!(
                "the token uses the algorithm {}; sign it with RS256 or ES256",
                quoted(algorithm)
            ));
        }
        let mut candidates = self.0.iter().filter(|key| match (&key.id, jwt.key_id()) {
            (Some(id), Some(named)) => id == named,
            (None, _) | (_, None) => true,
        });
        if candidates.clone().count() > KEYS_MAX {
            return invalid(format!(
                "the token matches more than {KEYS_MAX} keys; it needs a kid that tells them apart"
            ));
        }
        let is_signer = |key: &Key| {
            jwt.verify_with(|message, signature| key.verifies(algorithm, message, signature))
        };
        if !candidates.any(is_signer) {
            return Err(Error::UnknownKey);
        }
        jwt.claims()
            .map_or_else(|| invalid("the token's claims are not a JSON object"), Ok)
    }
}

impl Key {
    /// Reads a JSON Web Key. Returns `None` unless it is a signing key of a supported type.
    pub(crate) fn parse(key: &Claims) -> Option<Self> {
        // SPIFFE bundles have the use `jwt-svid`.
        if !["", "sig", "jwt-svid"].contains(&text(key, "use")) {
            return None;
        }
        let member = |name| Some(text(key, name)).filter(|value| !value.is_empty());
        let bytes = |name| {
            BASE64_URL_SAFE_NO_PAD
                .decode(text(key, name).trim_end_matches('='))
                .ok()
                .filter(|bytes| !bytes.is_empty())
        };
        // Some libraries prepend a zero byte for the sign.
        let number = |name| {
            let big_endian = bytes(name)?.into_iter();
            Some(big_endian.skip_while(|byte| *byte == 0).collect())
        };
        // Builds an uncompressed point. Some libraries leave out the leading zeros of a coordinate,
        // so each is padded to `width` bytes.
        let point = |width: usize| {
            let x = bytes("x")?;
            let y = bytes("y")?;
            let zeros = |number: &[u8]| Some(vec![0; width.checked_sub(number.len())?]);
            Some([vec![4], zeros(&x)?, x, zeros(&y)?, y].concat())
        };
        let material = match (text(key, "kty"), text(key, "crv")) {
            ("RSA", _) => Material::Rsa(RsaPublicKeyComponents {
                n: number("n")?,
                e: number("e")?,
            }),
            ("EC", "P-256") => Material::P256(point(32)?),
            ("EC", "P-384") => Material::P384(point(48)?),
            ("OKP", "Ed25519") => Material::Ed25519(bytes("x")?),
            _ => return None,
        };
        Some(Self {
            id: member("kid").map(str::to_owned),
            algorithm: member("alg").map(str::to_owned),
            material,
        })
    }

    /// The thumbprint by RFC 7638.
    pub(crate) fn thumbprint(&self) -> String {
        let point_thumbprint = |curve: &str, point: &[u8]| {
            let coordinates = &point[1..];
            let (x, y) = coordinates.split_at(coordinates.len() / 2);
            ec_thumbprint(curve, x, y)
        };
        match &self.material {
            Material::Rsa(key) => rsa_thumbprint(&key.n, &key.e),
            Material::P256(point) => point_thumbprint("P-256", point),
            Material::P384(point) => point_thumbprint("P-384", point),
            Material::Ed25519(x) => {
                let x = BASE64_URL_SAFE_NO_PAD.encode(x);
                thumbprint(&format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{x}"}}"#))
            }
        }
    }

    /// The `SubjectPublicKeyInfo` in DER; `None` unless the key is for RS256 or ES256.
    fn to_spki(&self) -> Option<Vec<u8>> {
        // DER tags.
        const INTEGER: u8 = 0x02;
        const BIT_STRING: u8 = 0x03;
        const SEQUENCE: u8 = 0x30;
        // The object identifiers of RFC 3279 and RFC 5480.
        const RSA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";
        const P256: &[u8] =
            b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
        // DER integers are signed, so a number whose top bit is set needs a leading zero.
        let integer = |number: &[u8]| {
            let sign: &[u8] = if number.first().is_some_and(|first| *first >= 0x80) {
                &[0]
            } else {
                &[]
            };
            der(INTEGER, &[sign, number])
        };
        let (algorithm, key) = match (&self.material, self.algorithm.as_deref()) {
            (Material::Rsa(key), None | Some("RS256")) => {
                (RSA, der(SEQUENCE, &[&integer(&key.n)?, &integer(&key.e)?])?)
            }
            (Material::P256(point), None | Some("ES256")) => (P256, point.clone()),
            _ => return None,
        };
        let algorithm = der(SEQUENCE, &[algorithm])?;
        // The first byte of a bit string counts its unused bits.
        let key = der(BIT_STRING, &[&[0], &key])?;
        der(SEQUENCE, &[&algorithm, &key])
    }

    /// Verifies a signature. The token names the algorithm, which must match the key.
    pub(crate) fn verifies(&self, algorithm: &str, message: &[u8], signed: &[u8]) -> bool {
        if self.algorithm.as_ref().is_some_and(|own| own != algorithm) {
            return false;
        }
        let by_rsa = |key: &RsaPublicKeyComponents<Vec<u8>>, padding| {
            key.verify(padding, message, signed).is_ok()
        };
        let by_curve = |key: &[u8], curve: &'static dyn VerificationAlgorithm| {
            UnparsedPublicKey::new(curve, key)
                .verify(message, signed)
                .is_ok()
        };
        match (&self.material, algorithm) {
            (Material::Rsa(key), "RS256") => by_rsa(key, &signature::RSA_PKCS1_2048_8192_SHA256),
            (Material::Rsa(key), "RS384") => by_rsa(key, &signature::RSA_PKCS1_2048_8192_SHA384),
            (Material::Rsa(key), "RS512") => by_rsa(key, &signature::RSA_PKCS1_2048_8192_SHA512),
            (Material::Rsa(key), "PS256") => by_rsa(key, &signature::RSA_PSS_2048_8192_SHA256),
            (Material::Rsa(key), "PS384") => by_rsa(key, &signature::RSA_PSS_2048_8192_SHA384),
            (Material::Rsa(key), "PS512") => by_rsa(key, &signature::RSA_PSS_2048_8192_SHA512),
            (Material::P256(key), "ES256") => by_curve(key, &signature::ECDSA_P256_SHA256_FIXED),
            (Material::P384(key), "ES384") => by_curve(key, &signature::ECDSA_P384_SHA384_FIXED),
            (Material::Ed25519(key), "EdDSA" | "Ed25519") => by_curve(key, &signature::ED25519),
            _ => false,
        }
    }
}

/// Encodes a DER value from its tag and the concatenated `parts`. Returns `None` if they have 64
/// KiB or more.
fn der(tag: u8, parts: &[&[u8]]) -> Option<Vec<u8>> {
    let content = parts.concat();
    // A length from 128 is preceded by 0x80 plus the number of its bytes.
    let head = match u16::try_from(content.len()).ok()?.to_be_bytes() {
        [0, low @ ..0x80] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    Some([head, content].concat())
}

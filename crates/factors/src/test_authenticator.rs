//! A browser and an authenticator in software, for tests.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use p256::ecdsa::{Signature, SigningKey, signature::Signer as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

/// Authenticator with one ES256 passkey, which is derived from a seed. A clone behaves like a
/// copied key.
///
/// It answers every request, including those that a browser would refuse, so that tests reach the
/// server's checks.
#[derive(Debug, Clone)]
pub struct TestAuthenticator {
    /// Whether responses claim user verification (flag UV). Initially true.
    pub verifies_user: bool,
    /// Whether the passkey is synced (flags BE and BS). Initially false.
    pub is_backup_eligible: bool,
    /// Whether each login increments `sign_count`. Initially true.
    pub counts: bool,
    /// Signature counter of the last response. Initially 0.
    pub sign_count: u32,
    key: SigningKey,
    id: [u8; 32],
    /// User handle of the last registration, in base64url.
    user_handle: Option<String>,
}

impl TestAuthenticator {
    /// Creates an authenticator. Equal seeds give the same key and credential id.
    pub fn new(seed: [u8; 32]) -> Self {
        let derive = |label: &str| {
            Sha256::new()
                .chain_update(label)
                .chain_update(seed)
                .finalize()
        };
        Self {
            verifies_user: true,
            is_backup_eligible: false,
            counts: true,
            sign_count: 0,
            key: SigningKey::from_slice(&derive("key"))
                .expect("only one digest in 2^32 is not a P-256 key"),
            id: derive("id").into(),
            user_handle: None,
        }
    }

    /// Returns the response of a browser at `origin` to the options of a registration. Panics if
    /// they are invalid.
    pub fn register(&mut self, origin: &str, options: &str) -> String {
        let options: Value = serde_json::from_str(options).expect("the options are JSON");
        self.user_handle = Some(text(&options, "/user/id").to_owned());
        let point = self.key.verifying_key().to_sec1_point(/* compress */ false);
        let (x, y) = point.as_bytes()[1..].split_at(32);

        let mut data =
            self.authenticator_data(text(&options, "/rp/id"), /* has_credential */ true);
        // An AAGUID of zeros, and the length of the credential id.
        data.extend([0; 16]);
        data.extend(32_u16.to_be_bytes());
        data.extend(self.id);
        // The COSE key in CBOR: {1: 2, 3: -7, -1: 1, -2: x, -3: y}.
        data.extend(b"\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20");
        data.extend(x);
        data.extend(b"\x22\x58\x20");
        data.extend(y);

        // The attestation object in CBOR: {"fmt": "none", "attStmt": {}, "authData": data}.
        let mut object = b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58".to_vec();
        object.push(u8::try_from(data.len()).expect("the authenticator data has 164 bytes"));
        object.extend(data);
        self.credential(&json!({
            "clientDataJSON": URL_SAFE_NO_PAD.encode(client_data("webauthn.create", origin, &options)),
            "attestationObject": URL_SAFE_NO_PAD.encode(object),
            "transports": ["internal"],
        }))
    }

    /// Returns the response of a browser at `origin` to the options of a login. Panics if they are
    /// invalid.
    pub fn assert(&mut self, origin: &str, options: &str) -> String {
        let options: Value = serde_json::from_str(options).expect("the options are JSON");
        self.sign_count = self.sign_count.saturating_add(self.counts.into());
        let data =
            self.authenticator_data(text(&options, "/rpId"), /* has_credential */ false);
        let client_data = client_data("webauthn.get", origin, &options);
        let message = [data.as_slice(), &Sha256::digest(&client_data)].concat();
        let signature: Signature = self.key.sign(&message);
        self.credential(&json!({
            "clientDataJSON": URL_SAFE_NO_PAD.encode(client_data),
            "authenticatorData": URL_SAFE_NO_PAD.encode(data),
            "signature": URL_SAFE_NO_PAD.encode(signature.to_der()),
            "userHandle": self.user_handle,
        }))
    }

    /// Returns the RP ID hash, the flags and the counter (WebAuthn, section 6.1).
    fn authenticator_data(&self, rp_id: &str, has_credential: bool) -> Vec<u8> {
        let user_present = 0x01;
        let user_verified = if self.verifies_user { 0x04 } else { 0 };
        let backup = if self.is_backup_eligible { 0x18 } else { 0 };
        let credential = if has_credential { 0x40 } else { 0 };
        let mut data = Sha256::digest(rp_id).to_vec();
        data.push(user_present | user_verified | backup | credential);
        data.extend(self.sign_count.to_be_bytes());
        data
    }

    fn credential(&self, response: &Value) -> String {
        let id = URL_SAFE_NO_PAD.encode(self.id);
        let credential = json!({
            "id": id,
            "rawId": id,
            "type": "public-key",
            "response": response,
            "clientExtensionResults": {},
        });
        credential.to_string()
    }
}

fn client_data(operation: &str, origin: &str, options: &Value) -> String {
    let challenge = text(options, "/challenge");
    json!({"type": operation, "challenge": challenge, "origin": origin, "crossOrigin": false})
        .to_string()
}

fn text<'a>(options: &'a Value, pointer: &str) -> &'a str {
    let member = options.pointer(pointer).and_then(Value::as_str);
    member.unwrap_or_else(|| panic!("the options lack {pointer}"))
}

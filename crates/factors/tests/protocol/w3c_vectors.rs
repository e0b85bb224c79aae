//! The test vectors of W3C Web Authentication Level 3. `w3c_vectors.json` names their source and
//! licence.

use quorid_factors::{PasskeyError, RegisteredPasskey};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::support::{ANA, base64url, edit, finish_login, hex, relying_party};

/// Registration and login with one credential.
struct W3cTestVector(Value);

impl W3cTestVector {
    fn named(name: &str) -> Self {
        let file: Value = serde_json::from_str(include_str!("w3c_vectors.json")).unwrap();
        Self(file["vectors"][name].clone())
    }

    fn bytes(&self, ceremony: &str, name: &str) -> Vec<u8> {
        hex(self.0[ceremony][name].as_str().unwrap())
    }

    fn id(&self) -> Vec<u8> {
        self.bytes("registration", "credential_id")
    }

    fn challenge(&self, ceremony: &str) -> [u8; 32] {
        self.bytes(ceremony, "challenge").try_into().unwrap()
    }

    /// Adds the named values of the vector to `response`, and wraps it as a browser does.
    fn response(&self, ceremony: &str, names: &[&str], mut response: Value) -> String {
        for name in names {
            response[name] = base64url(self.bytes(ceremony, name)).into();
        }
        json!({"id": base64url(self.id()), "type": "public-key", "response": response}).to_string()
    }

    fn registration(&self) -> String {
        let names = ["clientDataJSON", "attestationObject"];
        self.response(
            "registration",
            &names,
            json!({"transports": ["nfc", "usb"]}),
        )
    }

    fn assertion(&self) -> String {
        let names = ["clientDataJSON", "authenticatorData", "signature"];
        self.response("authentication", &names, json!({}))
    }

    fn register(&self, response: &str) -> Result<RegisteredPasskey, PasskeyError> {
        let (party, challenge) = (relying_party(), self.challenge("registration"));
        let request = party.begin_registration(&ANA, &[], challenge)?;
        party.finish_registration(&request.state, response)
    }

    fn log_in(&self, response: &str, stored: &[u8]) -> Result<u32, PasskeyError> {
        let challenge = self.challenge("authentication");
        let request = relying_party().begin_login(&[stored], challenge)?;
        finish_login(&request.state, response, stored)
    }
}

#[test]
fn credentials_with_offered_algorithms_register_and_log_in() {
    for name in [
        "none-es256",
        "none-es256-long-credential-id",
        "packed-self-es256",
        "packed-es256",
        "packed-rs256",
        "packed-eddsa",
        "tpm-es256",
        "android-key-es256",
        "apple-es256",
        "fido-u2f-es256",
    ] {
        let vector = W3cTestVector::named(name);
        let passkey = vector.register(&vector.registration()).expect(name);
        assert_eq!(passkey.id_digest, *Sha256::digest(vector.id()), "{name}");
        assert_eq!(
            vector.log_in(&vector.assertion(), &passkey.stored),
            Ok(0),
            "{name}"
        );

        let forged = edit(&vector.assertion(), "signature", |bytes| bytes[20] ^= 1);
        let refusal = vector.log_in(&forged, &passkey.stored);
        assert_eq!(refusal, Err(PasskeyError::WrongSignature), "{name}");
    }
}

#[test]
fn other_algorithms_and_frames_do_not_register() {
    for (name, error) in [
        ("packed-es384", PasskeyError::UnsupportedKey),
        ("packed-ed448", PasskeyError::UnsupportedKey),
        ("none-es256-crossOrigin", PasskeyError::CrossOrigin),
        ("none-es256-topOrigin", PasskeyError::CrossOrigin),
    ] {
        let vector = W3cTestVector::named(name);
        assert_eq!(
            vector.register(&vector.registration()),
            Err(error),
            "{name}"
        );
    }
}

#[test]
fn a_login_in_a_frame_is_refused() {
    for name in ["none-es256-crossOrigin", "none-es256-topOrigin"] {
        // A registration without attestation has no signature, so the test can remove the frame
        // from it.
        let vector = W3cTestVector::named(name);
        let registration = edit(&vector.registration(), "clientDataJSON", |bytes| {
            let mut data: Value = serde_json::from_slice(bytes).unwrap();
            (data["crossOrigin"], data["topOrigin"]) = (json!(false), Value::Null);
            *bytes = data.to_string().into_bytes();
        });
        let stored = vector.register(&registration).unwrap().stored;

        let refusal = vector.log_in(&vector.assertion(), &stored);
        assert_eq!(refusal, Err(PasskeyError::CrossOrigin), "{name}");
    }
}

/// Clusters keep such records for years, so the fixture must never change.
#[test]
fn stored_records_of_version_1_are_written_and_read() {
    let fixture = include_str!("stored_version_1.txt");
    assert_eq!(fixture.lines().count(), 3);
    for line in fixture.lines() {
        let (name, record) = line.split_once(' ').unwrap();
        let (vector, record) = (W3cTestVector::named(name), hex(record));
        assert_eq!(
            vector.register(&vector.registration()).unwrap().stored,
            record,
            "{name}"
        );
        assert_eq!(vector.log_in(&vector.assertion(), &record), Ok(0), "{name}");
    }
}

#[test]
fn no_damage_to_a_registration_causes_a_panic() {
    for name in ["none-es256", "packed-rs256", "packed-eddsa"] {
        let vector = W3cTestVector::named(name);
        let response = vector.registration();
        for at in 0..vector.bytes("registration", "attestationObject").len() {
            let short = edit(&response, "attestationObject", |bytes| bytes.truncate(at));
            assert!(vector.register(&short).is_err(), "{name}, {at} bytes");
            // In CBOR these begin a zero, a string and a map with 64-bit lengths, and an array
            // without a length.
            for byte in [0x00, 0x5b, 0xbb, 0x9f] {
                let _ = vector.register(&edit(&response, "attestationObject", |bytes| {
                    bytes[at] = byte
                }));
            }
        }
    }
}

//! Fuzz target `passkey_responses`: everything that browsers send for passkeys, and the records
//! that servers keep.
//!
//! Base64 would hide the binary parts of a response from the fuzzer. So an input can also be one
//! decoded part, which replaces that part of a valid response.

use std::sync::LazyLock;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use serde_json::Value;

use super::{
    PasskeyAssertion, PasskeyOwner, RelyingParty, authenticator_data::PasskeyAuthenticatorData,
    response::RegistrationResponse, sha256, state::PasskeyCeremonyState, stored::StoredPasskey,
};
use crate::TestAuthenticator;

const ISSUER: &str = "https://id.example.org";

// The first byte of a fuzz input, which selects the decoder.
const REGISTRATION_JSON: u8 = 0;
const LOGIN_JSON: u8 = 1;
const ATTESTATION_OBJECT: u8 = 2;
const AUTHENTICATOR_DATA: u8 = 3;
const CLIENT_DATA: u8 = 4;
const SIGNATURE: u8 = 5;
const STORED_RECORD: u8 = 6;
const CEREMONY_STATE: u8 = 7;

static VALID: LazyLock<ValidPasskeyMessages> = LazyLock::new(ValidPasskeyMessages::new);

/// Runs one fuzz input. Its first byte selects the decoder for the other bytes.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    match kind % (CEREMONY_STATE + 1) {
        REGISTRATION_JSON => check_registration(&String::from_utf8_lossy(bytes)),
        LOGIN_JSON => check_login(&String::from_utf8_lossy(bytes)),
        ATTESTATION_OBJECT => {
            check_registration(&with_part(&VALID.registration, "attestationObject", bytes));
        }
        AUTHENTICATOR_DATA => {
            check_registration(&registration_with(bytes));
            check_login(&with_part(&VALID.login, "authenticatorData", bytes));
        }
        CLIENT_DATA => {
            check_registration(&with_part(&VALID.registration, "clientDataJSON", bytes));
            check_login(&with_part(&VALID.login, "clientDataJSON", bytes));
        }
        SIGNATURE => check_login(&with_part(&VALID.login, "signature", bytes)),
        STORED_RECORD => check_record(bytes),
        _ => {
            if let Some(state) = PasskeyCeremonyState::decode(bytes) {
                assert_eq!(state.encode(), bytes);
            }
        }
    }
}

/// Checks that the record of an accepted passkey can be read again, and is encoded to the same
/// bytes.
fn check_registration(response: &str) {
    let state = &VALID.registration_state;
    if let Ok(passkey) = VALID.party.finish_registration(state, response) {
        let decoded = StoredPasskey::decode(&passkey.stored).expect("a record of ours");
        assert_eq!(decoded.encode(), passkey.stored);
        assert_eq!(sha256(&decoded.id), passkey.id_digest);
        check_record(&passkey.stored);
    }
}

/// Checks that a login is accepted only with the data that the passkey has signed.
fn check_login(response: &str) {
    if let Ok(assertion) = PasskeyAssertion::parse(response)
        && VALID.accepts(&assertion, &VALID.stored)
    {
        let signed = &VALID.assertion;
        assert_eq!(assertion.id, signed.id);
        assert_eq!(assertion.user_handle, signed.user_handle);
        assert_eq!(assertion.client_data, signed.client_data);
        assert_eq!(assertion.authenticator_data, signed.authenticator_data);
    }
}

/// Checks that each readable record can be offered to a browser, and that no other record accepts a
/// login.
fn check_record(record: &[u8]) {
    let is_readable = StoredPasskey::decode(record).is_some();
    let offered = VALID.party.begin_login(&[record], [3; 32]);
    assert_eq!(offered.is_ok(), is_readable);
    assert!(!VALID.accepts(&VALID.assertion, record) || is_readable);
}

/// Returns a JSON response in which one binary part is replaced.
fn with_part(response: &Value, name: &str, bytes: &[u8]) -> String {
    let mut response = response.clone();
    response["response"][name] = URL_SAFE_NO_PAD.encode(bytes).into();
    response.to_string()
}

/// Returns the JSON response of a registration with this authenticator data, and with the
/// credential id in that data.
fn registration_with(authenticator_data: &[u8]) -> String {
    let mut response = VALID.registration.clone();
    let parsed = PasskeyAuthenticatorData::parse(authenticator_data);
    if let Ok((id, _)) = parsed.and_then(|data| data.new_credential()) {
        response["id"] = URL_SAFE_NO_PAD.encode(id).into();
    }
    let object = attestation_object(authenticator_data);
    with_part(&response, "attestationObject", &object)
}

/// Encodes `{"fmt": "none", "authData": authenticator_data}` in CBOR.
fn attestation_object(authenticator_data: &[u8]) -> Vec<u8> {
    let head = b"\xa2\x63fmt\x64none\x68authData\x5b";
    let length = (authenticator_data.len() as u64).to_be_bytes();
    [head.as_slice(), &length, authenticator_data].concat()
}

/// Messages of one valid registration of a passkey and of one valid login with it, parts of which
/// fuzz inputs replace.
struct ValidPasskeyMessages {
    party: RelyingParty,
    registration_state: Vec<u8>,
    registration: Value,
    stored: Vec<u8>,
    login_state: Vec<u8>,
    login: Value,
    /// The response `login`, parsed.
    assertion: PasskeyAssertion,
}

impl ValidPasskeyMessages {
    fn new() -> Self {
        let party = RelyingParty::new(ISSUER, "Example").expect("a valid issuer");
        let owner = PasskeyOwner {
            id: [7; 16],
            login_name: "ana",
            display_name: "Ana",
        };
        let mut device = TestAuthenticator::new([1; 32]);
        let creation = party.begin_registration(&owner, &[], [2; 32]);
        let creation = creation.expect("no record is read");
        let registration = device.register(ISSUER, &creation.options);
        let passkey = party.finish_registration(&creation.state, &registration);
        let request = party.begin_login(&[], [3; 32]).expect("no record is read");
        let login = device.assert(ISSUER, &request.options);
        let messages = Self {
            party,
            registration_state: creation.state,
            registration: serde_json::from_str(&registration).expect("the response is JSON"),
            stored: passkey.expect("a valid registration").stored,
            login_state: request.state,
            login: serde_json::from_str(&login).expect("the response is JSON"),
            assertion: PasskeyAssertion::parse(&login).expect("a valid response"),
        };
        assert!(messages.accepts(&messages.assertion, &messages.stored));
        messages
    }

    fn accepts(&self, assertion: &PasskeyAssertion, record: &[u8]) -> bool {
        let verified = self
            .party
            .finish_login(&self.login_state, assertion, record);
        verified.is_ok()
    }
}

/// Valid inputs, from which the fuzzer starts.
pub fn seeds() -> Vec<Vec<u8>> {
    let json = VALID.registration.to_string();
    let registration = RegistrationResponse::parse(&json).expect("a valid response");
    let es256 = registration.authenticator_data;
    // The COSE key follows the RP ID hash, the flags, the counter, the AAGUID and the credential id
    // with its length.
    let head = &es256[..32 + 1 + 4 + 16 + 2 + registration.id.len()];
    // {1: 1, 3: -8, -1: 6, -2: x}
    let ed25519 = [head, b"\xa4\x01\x01\x03\x27\x20\x06\x21\x58\x20", &[9; 32]].concat();
    // {1: 3, 3: -257, -2: exponent, -1: modulus}
    let rsa_key = b"\xa4\x01\x03\x03\x39\x01\x00\x21\x43\x01\x00\x01\x20\x59\x01\x00";
    let rs256 = [head, rsa_key, &[0xff; 256]].concat();
    // The highest flag announces outputs of extensions, here {"credProtect": 2}.
    let mut with_extension = [es256.as_slice(), b"\xa1\x6bcredProtect\x02"].concat();
    with_extension[32] |= 0x80;

    let login = VALID.assertion.clone();
    let mut seeds = vec![
        (REGISTRATION_JSON, json.into_bytes()),
        (LOGIN_JSON, VALID.login.to_string().into_bytes()),
        (ATTESTATION_OBJECT, attestation_object(&es256)),
        (AUTHENTICATOR_DATA, login.authenticator_data),
        (CLIENT_DATA, registration.client_data),
        (CLIENT_DATA, login.client_data),
        (SIGNATURE, login.signature),
        (CEREMONY_STATE, VALID.registration_state.clone()),
        (CEREMONY_STATE, VALID.login_state.clone()),
    ];
    for data in [es256, ed25519, rs256, with_extension] {
        let (state, response) = (&VALID.registration_state, registration_with(&data));
        let passkey = VALID.party.finish_registration(state, &response);
        seeds.push((STORED_RECORD, passkey.expect("a valid key").stored));
        seeds.push((AUTHENTICATOR_DATA, data));
    }
    let with_kind = |(kind, bytes)| [vec![kind], bytes].concat();
    seeds.into_iter().map(with_kind).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_corpus_passes() {
        quorid_corpus::replay("passkey_responses", check, seeds);
    }

    /// A simple fuzzer for ordinary test runs: cuts each seed off at each position, and changes
    /// each byte. libFuzzer is more thorough, but only `make fuzz` runs it.
    #[test]
    fn changed_responses_cause_no_panic() {
        for seed in seeds() {
            check(&seed);
            for position in 1..seed.len() {
                check(&seed[..position]);
                let mut changed = seed.clone();
                changed[position] ^= 1 << (position % 8);
                check(&changed);
            }
        }
    }
}

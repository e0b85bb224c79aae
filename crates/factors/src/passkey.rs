//! Passkeys: the relying party of W3C Web Authentication Level 3. Section numbers refer to that
//! specification.
//!
//! Registration and login each have two steps. `begin_*` returns options for the browser and a
//! state; `finish_*` checks the browser's response against that state.

mod authenticator_data;
mod cbor;
mod error;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod imported;
mod origin;
mod public_key;
mod response;
mod state;
mod stored;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use self::{
    authenticator_data::PasskeyAuthenticatorData,
    origin::WebOrigin,
    response::{PasskeyClientData, RegistrationResponse},
    state::{PasskeyCeremonyKind, PasskeyCeremonyState},
    stored::StoredPasskey,
};
pub use self::{error::PasskeyError, imported::ImportedPasskey, response::PasskeyAssertion};

/// Time that the browser gives a user to use an authenticator. It is the default that section 15.1
/// recommends.
const TIMEOUT_MS: u32 = 300_000;

/// The identity server as the website for which passkeys are registered.
#[derive(Debug, Clone)]
pub struct RelyingParty {
    origin: WebOrigin,
    name: String,
}

/// Account for which a passkey is registered.
#[derive(Debug, Clone, Copy)]
pub struct PasskeyOwner<'a> {
    /// Account id. The authenticator stores it as the user handle.
    pub id: [u8; 16],
    /// Username, which the browser shows in its list of passkeys.
    pub login_name: &'a str,
    /// Full name of the user. If it is empty, the username is used.
    pub display_name: &'a str,
}

/// Result of the first step of a registration or login.
#[derive(Debug, Clone)]
pub struct PasskeyChallenge {
    /// JSON for the browser: `PublicKeyCredentialCreationOptionsJSON` or
    /// `PublicKeyCredentialRequestOptionsJSON`.
    pub options: String,
    /// Input of the second step: at most 49 bytes, and 32 for each listed passkey. The caller must
    /// protect it against changes, let it expire, and accept it only once.
    pub state: Vec<u8>,
}

/// Passkey whose registration passed all checks. The caller must reject it if any account has its
/// `id_digest`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisteredPasskey {
    /// SHA-256 of the credential id.
    pub id_digest: [u8; 32],
    /// Record that later logins need. It has at most 4096 bytes, begins with a version byte and
    /// contains no secret.
    pub stored: Vec<u8>,
    /// Signature counter of the authenticator, or 0 if it has none.
    pub sign_count: u32,
    /// True if the passkey can be copied to other devices (backup eligibility).
    pub is_synced: bool,
}

/// Result of a login with a passkey that passed all checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerifiedPasskeyAssertion {
    /// Signature counter of the authenticator, or 0 if it has none. The caller compares it with the
    /// previous one.
    pub sign_count: u32,
}

impl RelyingParty {
    /// Creates the relying party of an issuer such as `https://id.example.org`. Its host is the RP
    /// ID and must not be an IP address. Only responses from this origin are accepted; for
    /// `localhost`, the port may differ.
    pub fn new(issuer: &str, name: &str) -> Result<Self, PasskeyError> {
        Ok(Self {
            origin: WebOrigin::parse(issuer)?,
            name: name.to_owned(),
        })
    }

    /// Begins a registration with a challenge of random bytes. `existing` has the `stored`
    /// values of the account's passkeys, so that no authenticator is registered twice.
    pub fn begin_registration(
        &self,
        user: &PasskeyOwner<'_>,
        existing: &[&[u8]],
        challenge: [u8; 32],
    ) -> Result<PasskeyChallenge, PasskeyError> {
        self.registration(user, existing, challenge, /* is_passwordless */ false)
    }

    /// Like [`begin_registration`](Self::begin_registration), for an account without a password.
    /// The passkey must work alone, so the authenticator must store it and verify its user.
    pub fn begin_passwordless_registration(
        &self,
        user: &PasskeyOwner<'_>,
        existing: &[&[u8]],
        challenge: [u8; 32],
    ) -> Result<PasskeyChallenge, PasskeyError> {
        self.registration(user, existing, challenge, /* is_passwordless */ true)
    }

    /// Builds the browser's options and the state for both kinds of registration.
    fn registration(
        &self,
        user: &PasskeyOwner<'_>,
        existing: &[&[u8]],
        challenge: [u8; 32],
        is_passwordless: bool,
    ) -> Result<PasskeyChallenge, PasskeyError> {
        let (descriptors, id_digests) = describe(existing)?;
        // `preferred` also admits security keys that have no PIN and no storage for credentials.
        let requirement = if is_passwordless {
            "required"
        } else {
            "preferred"
        };
        let display_name = match user.display_name {
            "" => user.login_name,
            name => name,
        };
        let algorithms = public_key::ALGORITHMS.map(|id| json!({"type": "public-key", "alg": id}));
        let options = json!({
            "rp": {"id": self.origin.host(), "name": self.name},
            "user": {
                "id": URL_SAFE_NO_PAD.encode(user.id),
                "name": user.login_name,
                "displayName": display_name,
            },
            "challenge": URL_SAFE_NO_PAD.encode(challenge),
            "pubKeyCredParams": algorithms,
            "timeout": TIMEOUT_MS,
            "excludeCredentials": descriptors,
            "authenticatorSelection": {
                "residentKey": requirement,
                "requireResidentKey": is_passwordless,
                "userVerification": requirement,
            },
            "attestation": "none",
        });
        let state = PasskeyCeremonyState {
            ceremony: PasskeyCeremonyKind::Registration {
                owner: user.id,
                is_passwordless,
            },
            challenge,
            id_digests,
        };
        Ok(PasskeyChallenge {
            options: options.to_string(),
            state: state.encode(),
        })
    }

    /// Checks a new passkey (section 7.1). `response` is the JSON of
    /// `PublicKeyCredential.toJSON()`.
    ///
    /// An attestation statement is ignored: none is requested, and no decision depends on the
    /// authenticator's model.
    pub fn finish_registration(
        &self,
        state: &[u8],
        response: &str,
    ) -> Result<RegisteredPasskey, PasskeyError> {
        let state = PasskeyCeremonyState::decode(state).ok_or(PasskeyError::InvalidState)?;
        let PasskeyCeremonyKind::Registration {
            owner,
            is_passwordless,
        } = state.ceremony
        else {
            return Err(PasskeyError::InvalidState);
        };
        let response = RegistrationResponse::parse(response)?;
        self.check_client_data(&response.client_data, "webauthn.create", &state)?;
        let data = PasskeyAuthenticatorData::parse(&response.authenticator_data)?;
        self.check_authenticator_data(&data)?;
        if is_passwordless && !data.is_user_verified() {
            return Err(PasskeyError::UserNotVerified);
        }
        let (id, public_key) = data.new_credential()?;
        if id != response.id {
            return Err(PasskeyError::MalformedResponse("credential id"));
        }
        let id_digest = sha256(id);
        if state.id_digests.contains(&id_digest) {
            return Err(PasskeyError::AlreadyRegistered);
        }
        let passkey = StoredPasskey {
            user_handle: owner.to_vec(),
            is_backup_eligible: Some(data.is_backup_eligible()),
            // A security key without a PIN stays a second factor: anyone who finds it can set a
            // PIN, so later user verification proves nothing. Such a key is recognized by being
            // neither synced (backup eligible) nor able to verify its user now.
            needs_password: !data.is_backup_eligible() && !data.is_user_verified(),
            id: response.id,
            transports: response.transports,
            public_key,
        };
        Ok(RegisteredPasskey {
            id_digest,
            stored: passkey.encode(),
            sign_count: data.sign_count,
            is_synced: data.is_backup_eligible(),
        })
    }

    /// Begins a login with a challenge of random bytes.
    ///
    /// If `allowed` is empty, the passkey is the only factor: the browser offers all discoverable
    /// passkeys, and user verification is required. Otherwise the passkey is a second factor:
    /// `allowed` has the `stored` values of the account's passkeys, and the user's presence is
    /// enough.
    pub fn begin_login(
        &self,
        allowed: &[&[u8]],
        challenge: [u8; 32],
    ) -> Result<PasskeyChallenge, PasskeyError> {
        let (descriptors, id_digests) = describe(allowed)?;
        let (ceremony, user_verification) = match allowed {
            [] => (PasskeyCeremonyKind::PasswordlessLogin, "required"),
            _ => (PasskeyCeremonyKind::SecondFactorLogin, "discouraged"),
        };
        let options = json!({
            "challenge": URL_SAFE_NO_PAD.encode(challenge),
            "timeout": TIMEOUT_MS,
            "rpId": self.origin.host(),
            "allowCredentials": descriptors,
            "userVerification": user_verification,
        });
        let state = PasskeyCeremonyState {
            ceremony,
            challenge,
            id_digests,
        };
        Ok(PasskeyChallenge {
            options: options.to_string(),
            state: state.encode(),
        })
    }

    /// Checks a login with a passkey (section 7.2), except for the signature counter. `stored` is
    /// the record that the caller found by [`PasskeyAssertion::id_digest`].
    pub fn finish_login(
        &self,
        state: &[u8],
        assertion: &PasskeyAssertion,
        stored: &[u8],
    ) -> Result<VerifiedPasskeyAssertion, PasskeyError> {
        let state = PasskeyCeremonyState::decode(state).ok_or(PasskeyError::InvalidState)?;
        let is_passwordless = match state.ceremony {
            PasskeyCeremonyKind::PasswordlessLogin => true,
            PasskeyCeremonyKind::SecondFactorLogin => false,
            PasskeyCeremonyKind::Registration { .. } => return Err(PasskeyError::InvalidState),
        };
        let passkey = StoredPasskey::decode(stored).ok_or(PasskeyError::InvalidRecord)?;
        // A passwordless login lists no passkeys in advance, because the user is not known yet.
        let is_allowed = is_passwordless || state.id_digests.contains(&assertion.id_digest());
        if assertion.id != passkey.id || !is_allowed {
            return Err(PasskeyError::WrongPasskey);
        }
        // A security key without storage returns no user handle. It can only be a second factor.
        let must_match_owner = is_passwordless || !assertion.user_handle.is_empty();
        if must_match_owner && assertion.user_handle != passkey.user_handle {
            return Err(PasskeyError::WrongOwner);
        }
        self.check_client_data(&assertion.client_data, "webauthn.get", &state)?;
        let data = PasskeyAuthenticatorData::parse(&assertion.authenticator_data)?;
        self.check_authenticator_data(&data)?;
        if is_passwordless && (passkey.needs_password || !data.is_user_verified()) {
            return Err(PasskeyError::UserNotVerified);
        }
        let client_data_hash = sha256(&assertion.client_data);
        let message = [assertion.authenticator_data.as_slice(), &client_data_hash].concat();
        if !passkey.public_key.verifies(&message, &assertion.signature) {
            return Err(PasskeyError::WrongSignature);
        }
        // Backup eligibility is fixed when a passkey is created. A record may not have it.
        if passkey
            .is_backup_eligible
            .is_some_and(|is_eligible| is_eligible != data.is_backup_eligible())
        {
            return Err(PasskeyError::BackupEligibilityChanged);
        }
        Ok(VerifiedPasskeyAssertion {
            sign_count: data.sign_count,
        })
    }

    /// Checks the operation, challenge and origin in the client data.
    fn check_client_data(
        &self,
        json: &[u8],
        expected_type: &str,
        state: &PasskeyCeremonyState,
    ) -> Result<(), PasskeyError> {
        let data = PasskeyClientData::parse(json)?;
        if data.r#type != expected_type {
            return Err(PasskeyError::WrongType);
        }
        if data.challenge != URL_SAFE_NO_PAD.encode(state.challenge) {
            return Err(PasskeyError::WrongChallenge);
        }
        if !self.origin.accepts(&data.origin) {
            let expected = self.origin.to_string();
            return Err(PasskeyError::WrongOrigin { expected });
        }
        if data.cross_origin == Some(true) || data.top_origin.is_some() {
            return Err(PasskeyError::CrossOrigin);
        }
        Ok(())
    }

    /// Checks the parts of the authenticator data that registration and login have in common.
    fn check_authenticator_data(
        &self,
        data: &PasskeyAuthenticatorData<'_>,
    ) -> Result<(), PasskeyError> {
        if data.rp_id_hash != sha256(self.origin.host().as_bytes()) {
            return Err(PasskeyError::WrongRelyingParty);
        }
        if !data.is_user_present() {
            return Err(PasskeyError::UserNotPresent);
        }
        Ok(())
    }
}

/// Returns the descriptors of stored passkeys for the browser (section 5.8.3), and the digests of
/// their ids.
fn describe(records: &[&[u8]]) -> Result<(Vec<Value>, Vec<[u8; 32]>), PasskeyError> {
    let describe_one = |record: &&[u8]| {
        let passkey = StoredPasskey::decode(record).ok_or(PasskeyError::InvalidRecord)?;
        let id = URL_SAFE_NO_PAD.encode(&passkey.id);
        let mut descriptor = json!({"type": "public-key", "id": id});
        if !passkey.transports.is_empty() {
            descriptor["transports"] = json!(passkey.transports);
        }
        Ok((descriptor, sha256(&passkey.id)))
    };
    records.iter().map(describe_one).collect()
}

fn sha256(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

// The submodules share the following two functions to decode binary formats.

/// Removes the first `N` bytes from a slice and returns them, or `None` if the slice is shorter.
fn read_array<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

/// Removes a field from the start of a slice and returns its content. A field begins with its
/// length as a big-endian `u16`.
fn read_field<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = u16::from_be_bytes(read_array(bytes)?);
    bytes.split_off(..usize::from(length))
}

//! Responses of the browser, in the JSON form of `PublicKeyCredential.toJSON()` (WebAuthn, section
//! 5.1).

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, general_purpose::NO_PAD},
};
use cbor4ii::core::Value;
use serde::{Deserialize, de::DeserializeOwned};

use super::{PasskeyError, cbor::CborMap, sha256};

/// Longest response. It leaves room for an attestation with a chain of certificates.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;
const TRANSPORTS_MAX: usize = 8;
const TRANSPORT_BYTES_MAX: usize = 32;

/// Base64url with optional padding, for scripts and browser extensions that build the JSON
/// themselves.
const BASE64URL: GeneralPurpose = GeneralPurpose::new(
    &alphabet::URL_SAFE,
    NO_PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The browser's response to a login challenge. It is not verified until
/// [`RelyingParty::finish_login`](super::RelyingParty::finish_login) accepts it.
#[derive(Debug, Clone)]
pub struct PasskeyAssertion {
    pub(super) id: Vec<u8>,
    /// Empty if the authenticator returned no user handle.
    pub(super) user_handle: Vec<u8>,
    pub(super) client_data: Vec<u8>,
    pub(super) authenticator_data: Vec<u8>,
    pub(super) signature: Vec<u8>,
}

impl PasskeyAssertion {
    /// Parses the JSON of `PublicKeyCredential.toJSON()`.
    pub fn parse(response: &str) -> Result<Self, PasskeyError> {
        let (id, fields) = parse_credential::<PasskeyAssertionJson>(response)?;
        Ok(Self {
            id,
            user_handle: decode(&fields.user_handle.unwrap_or_default(), "user handle")?,
            client_data: decode(&fields.client_data, "client data")?,
            authenticator_data: decode(&fields.authenticator_data, "authenticator data")?,
            signature: decode(&fields.signature, "signature")?,
        })
    }

    /// SHA-256 of the credential id, by which the caller finds the stored passkey.
    pub fn id_digest(&self) -> [u8; 32] {
        sha256(&self.id)
    }

    /// Account id that the response claims. A passkey that is not discoverable may return none.
    pub fn user(&self) -> Option<[u8; 16]> {
        self.user_handle.as_slice().try_into().ok()
    }

    /// The user handle as text. For an imported passkey, it is the user's id at the earlier server.
    pub fn imported_user_id(&self) -> Option<&str> {
        str::from_utf8(&self.user_handle).ok()
    }
}

/// The browser's response to a registration challenge.
pub(super) struct RegistrationResponse {
    pub(super) id: Vec<u8>,
    pub(super) client_data: Vec<u8>,
    pub(super) authenticator_data: Vec<u8>,
    pub(super) transports: Vec<String>,
}

impl RegistrationResponse {
    pub(super) fn parse(response: &str) -> Result<Self, PasskeyError> {
        let (id, fields) = parse_credential::<PasskeyAttestationJson>(response)?;
        let object = decode(&fields.attestation_object, "attestation object")?;
        let authenticator_data = CborMap::decode(&object)
            .and_then(|[object]| Some(object.bytes(&Value::Text("authData".into()))?.to_vec()))
            .ok_or(PasskeyError::MalformedResponse("attestation object"))?;
        let transports = storable_transports(fields.transports.unwrap_or_default());
        Ok(Self {
            id,
            client_data: decode(&fields.client_data, "client data")?,
            authenticator_data,
            transports,
        })
    }
}

/// Drops the malformed and the surplus transports, which bounds the size of the stored record.
/// Unknown names are kept, because browsers add new ones.
pub(super) fn storable_transports(mut transports: Vec<String>) -> Vec<String> {
    transports.retain(|name| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
        (1..=TRANSPORT_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed)
    });
    transports.truncate(TRANSPORTS_MAX);
    transports
}

/// The browser's statement of what was requested, and by which page (WebAuthn, section 5.8.1).
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PasskeyClientData {
    pub(super) r#type: String,
    pub(super) challenge: String,
    pub(super) origin: String,
    pub(super) cross_origin: Option<bool>,
    pub(super) top_origin: Option<String>,
}

impl PasskeyClientData {
    pub(super) fn parse(json: &[u8]) -> Result<Self, PasskeyError> {
        // The specification's "UTF-8 decode" removes a byte order mark.
        let json = json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json);
        serde_json::from_slice(json).map_err(|_| PasskeyError::MalformedResponse("client data"))
    }
}

#[derive(Deserialize)]
struct PasskeyCredentialJson<Fields> {
    id: String,
    r#type: String,
    response: Fields,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PasskeyAttestationJson {
    #[serde(rename = "clientDataJSON")]
    client_data: String,
    attestation_object: String,
    transports: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PasskeyAssertionJson {
    #[serde(rename = "clientDataJSON")]
    client_data: String,
    authenticator_data: String,
    signature: String,
    user_handle: Option<String>,
}

/// Returns the credential id and the member `response` of a `PublicKeyCredential`.
fn parse_credential<Fields: DeserializeOwned>(
    json: &str,
) -> Result<(Vec<u8>, Fields), PasskeyError> {
    if json.len() > RESPONSE_BYTES_MAX {
        return Err(PasskeyError::MalformedResponse("length"));
    }
    let credential: PasskeyCredentialJson<Fields> =
        serde_json::from_str(json).map_err(|_| PasskeyError::MalformedResponse("JSON"))?;
    if credential.r#type != "public-key" {
        return Err(PasskeyError::MalformedResponse("credential type"));
    }
    Ok((
        decode(&credential.id, "credential id")?,
        credential.response,
    ))
}

fn decode(base64url: &str, part: &'static str) -> Result<Vec<u8>, PasskeyError> {
    let bytes = BASE64URL.decode(base64url);
    bytes.map_err(|_| PasskeyError::MalformedResponse(part))
}

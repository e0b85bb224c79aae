//! Authentication of an app at the endpoints that it calls itself.

use base64::{
    Engine as _,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use percent_encoding::percent_decode_str;
use zeroize::Zeroizing;

use crate::{
    ClientAssertion, OauthError, OidcAppRegistration, SecretFromOauthClient,
    assertion::JWT_BEARER,
    error::{invalid_client, invalid_request},
    parameters::{OauthRequestParameters, ParameterSpec, TOKEN_BYTES_MAX, WORD_BYTES_MAX},
};

/// Base64 with or without padding, because some clients leave it out.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Maximum length of an app's `Authorization` header in bytes: client id and secret,
/// percent-encoded (3 bytes for each byte) and then in base64.
const HEADER_BYTES_MAX: usize = 16 + 2 * WORD_BYTES_MAX * 3 * 4 / 3;

/// Parameters for the authentication of an app.
pub(crate) const CLIENT_PARAMETERS: [ParameterSpec; 4] = [
    ("client_id", WORD_BYTES_MAX),
    ("client_secret", WORD_BYTES_MAX),
    ("client_assertion_type", WORD_BYTES_MAX),
    ("client_assertion", TOKEN_BYTES_MAX),
];

/// Client id that an app sent, with its secret or its assertion. Neither is verified yet.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct OauthClientCredentials {
    /// Client id of the app.
    pub client_id: String,
    /// Client secret, which public apps do not have.
    pub secret: Option<SecretFromOauthClient>,
    /// The secret of a `Basic` header before percent-decoding, if that has changed it. Either may
    /// be the right one.
    pub verbatim_secret: Option<SecretFromOauthClient>,
    /// A JWT that the app has signed, in place of a secret.
    pub assertion: Option<ClientAssertion>,
}

impl OauthClientCredentials {
    /// Reads the credentials from the header `Authorization` or from the form of a request, but not
    /// from both (RFC 6749, section 2.3).
    pub(crate) fn parse(
        authorization_header: Option<&str>,
        form: &OauthRequestParameters,
    ) -> Result<Self, OauthError> {
        if let Some(assertion) = form.secret("client_assertion")? {
            if authorization_header.is_some() || form.has("client_secret") {
                return Err(invalid_client(
                    "The request has both a client secret and a client_assertion. Send only one.",
                ));
            }
            return Self::from_assertion(assertion, form);
        }
        let form_id = form.text("client_id")?;
        let form_secret = form.secret("client_secret")?;
        let Some(header) = authorization_header else {
            let client_id =
                form_id.ok_or_else(|| invalid_client("The request has no client id."))?;
            return Ok(Self {
                client_id,
                secret: form_secret,
                verbatim_secret: None,
                assertion: None,
            });
        };
        let client = Self::from_header(header)?;
        if form_secret.is_some() {
            let text = "The client secret is in both the header and the form. Send it only once.";
            return Err(invalid_request(text));
        }
        if form_id.is_some_and(|id| id != client.client_id) {
            let text = "The client ids in the header and in the form differ.";
            return Err(invalid_request(text));
        }
        Ok(client)
    }

    fn from_assertion(
        text: SecretFromOauthClient,
        form: &OauthRequestParameters,
    ) -> Result<Self, OauthError> {
        if form.get("client_assertion_type")? != Some(JWT_BEARER) {
            return Err(invalid_client(&format!(
                "The client_assertion_type must be {JWT_BEARER}"
            )));
        }
        let (assertion, subject) = ClientAssertion::parse(text)?;
        // An app that signs its own assertion puts its client id into `sub`. A workload, such as a
        // CI job, sends a token from an identity provider instead. There `sub` names the workload,
        // so the client id must come from the form.
        let client_id = match (form.text("client_id")?, assertion.workload()) {
            (Some(id), Some(_)) => id,
            (None, Some(_)) => {
                return Err(invalid_client(
                    "Both iss and sub of the client_assertion must be the client id. A workload must also send its \
                     client_id.",
                ));
            }
            (Some(id), None) if id != subject => {
                return Err(invalid_client(
                    "The client_id does not match the sub of the client_assertion. The iss of a workload token must \
                     be a URL.",
                ));
            }
            (_, None) => subject,
        };
        Ok(Self {
            client_id,
            secret: None,
            verbatim_secret: None,
            assertion: Some(assertion),
        })
    }

    fn from_header(header: &str) -> Result<Self, OauthError> {
        let invalid = || invalid_client("The Authorization header has no valid Basic credentials.");
        if header.len() > HEADER_BYTES_MAX {
            return Err(invalid());
        }
        let (scheme, encoded) = header.trim().split_once(' ').ok_or_else(invalid)?;
        if !scheme.eq_ignore_ascii_case("Basic") {
            return Err(invalid());
        }
        let decoded = Zeroizing::new(BASE64.decode(encoded.trim()).map_err(|_| invalid())?);
        let text = std::str::from_utf8(&decoded).map_err(|_| invalid())?;
        let (client_id, verbatim) = text.split_once(':').ok_or_else(invalid)?;
        // RFC 6749 requires client id and secret to be form-encoded, but many clients send them as
        // they are. No id or secret has a space, so `+` stands for itself. A secret that an admin
        // has chosen may contain `%`, so both the decoded and the verbatim form are kept.
        let client_id = percent_decode_str(client_id).decode_utf8();
        let client_id = client_id.map_err(|_| invalid())?.into_owned();
        if client_id.is_empty() {
            return Err(invalid());
        }
        let secret = percent_decode_str(verbatim).decode_utf8_lossy();
        let secret = SecretFromOauthClient::new(secret.into_owned());
        let verbatim_secret =
            (secret.expose() != verbatim).then(|| SecretFromOauthClient::new(verbatim.to_owned()));
        Ok(Self {
            client_id,
            secret: Some(secret).filter(|secret| !secret.expose().is_empty()),
            verbatim_secret,
            assertion: None,
        })
    }

    /// Returns the client secret that the caller must verify, or `None` for a public app, which has
    /// none. Fails with `invalid_client` if a confidential app sent no secret.
    pub fn secret_for(
        &self,
        app: &OidcAppRegistration,
    ) -> Result<Option<&SecretFromOauthClient>, OauthError> {
        match (&self.secret, app.is_public) {
            (_, true) => Ok(None),
            (Some(secret), false) => Ok(Some(secret)),
            (None, false) => Err(invalid_client("The client secret is missing.")),
        }
    }
}

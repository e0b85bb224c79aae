//! The authorization request, with which a login at an app begins.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use strum::IntoStaticStr;

use crate::{
    ApiRequest, ChosenApi, ClusterSecret, InvalidOauthCodeReason, OauthError, OauthErrorCode,
    OauthRedirectTarget, OauthResponseMode, OauthScopeSet, OidcAppRegistration, PkceCodeChallenge,
    ProofKey,
    api::API_PARAMETERS,
    claims::{PASSWORD_ACR, SECOND_FACTOR_ACR},
    closest_redirect_uri,
    error::invalid_request,
    first_difference,
    parameters::{
        OauthRequestParameters, ParameterSpec, REFUSED, TOKEN_BYTES_MAX, URI_BYTES_MAX,
        WORD_BYTES_MAX,
    },
    pushed,
};

/// Maximum length of the OAuth parameter `state`, in bytes. The value is echoed in a redirect, and
/// web servers limit headers to 8 KiB.
pub const STATE_BYTES_MAX: usize = 4096;

/// The parameters of an authorization request, each with its maximum length in bytes.
const PARAMETERS: &[ParameterSpec] = &[
    ("client_id", WORD_BYTES_MAX),
    ("redirect_uri", URI_BYTES_MAX),
    ("response_type", WORD_BYTES_MAX),
    ("response_mode", WORD_BYTES_MAX),
    ("state", STATE_BYTES_MAX),
    ("nonce", WORD_BYTES_MAX),
    ("prompt", WORD_BYTES_MAX),
    ("max_age", WORD_BYTES_MAX),
    ("login_hint", WORD_BYTES_MAX),
    ("id_token_hint", TOKEN_BYTES_MAX),
    ("ui_locales", WORD_BYTES_MAX),
    ("acr_values", WORD_BYTES_MAX),
    ("claims", TOKEN_BYTES_MAX),
    ("code_challenge", WORD_BYTES_MAX),
    ("code_challenge_method", WORD_BYTES_MAX),
    ("request", REFUSED),
    ("dpop_jkt", WORD_BYTES_MAX),
    ("request_uri", 2 * TOKEN_BYTES_MAX),
    ("registration", REFUSED),
];

/// Value of the OpenID Connect parameter `prompt`, with which an app requires or forbids user
/// interaction during a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum OidcPromptParameter {
    /// The user must not be shown a login or consent page. If one is needed, the app gets an error.
    None,
    /// The user must log in again, even with a valid session.
    Login,
    /// The user must be asked for consent again, even if it was given before.
    Consent,
    /// The user must be offered the choice of another account to log in with.
    SelectAccount,
}

impl OidcPromptParameter {
    /// All values of the OpenID Connect parameter `prompt`.
    pub const ALL: [Self; 4] = [Self::None, Self::Login, Self::Consent, Self::SelectAccount];

    /// Name of the prompt in requests.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Authorization request as it was received. Before [`Self::check`], nothing in it can be trusted.
pub struct OauthAuthorizationRequest {
    client_id: String,
    parameters: OauthRequestParameters,
}

/// Authorization request that matches the registration of its app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AuthorizationRequest {
    /// Client id of the app.
    pub client_id: String,
    /// Where and how the authorization response is sent to the app.
    pub target: OauthRedirectTarget,
    /// Whether the request named its redirect URI. If so, the token request must repeat it.
    pub has_redirect_uri: bool,
    /// Requested scopes of OpenID Connect.
    pub scopes: OauthScopeSet,
    /// The requested scopes that the app lists in its `optional_scope` attribute. Empty until the
    /// caller of [`OauthAuthorizationRequest::check`] fills it in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub optional_scopes: Vec<String>,
    /// The API for the access token. `None` until the caller of `check` selects it from
    /// [`OauthAuthorizationRequest::api`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<ChosenApi>,
    /// The other APIs, if the request names several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_apis: Vec<ChosenApi>,
    /// The app's OpenID Connect `nonce`, which is copied into the ID token.
    pub nonce: Option<String>,
    /// Values of the parameter `prompt`, with which the app requires or forbids user interaction.
    pub prompt: Vec<OidcPromptParameter>,
    /// Longest time since the user last logged in, in seconds.
    pub max_age_s: Option<u64>,
    /// Username or email address for the login page.
    pub login_hint: Option<String>,
    /// ID token of the user whom the app expects. It is not verified; see
    /// [`crate::IdTokenHintClaims`].
    pub id_token_hint: Option<String>,
    /// Language tags in the order of preference.
    pub ui_locales: Vec<String>,
    /// Authentication strengths that the app requests (`acr_values`), in the order of preference.
    pub acr_values: Vec<String>,
    /// Whether the request fails unless one of the `acr_values` is known.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_acr_essential: bool,
    /// The requested authentication levels (values of `acr`) that are defined for the app. Empty
    /// until the caller of `check` fills it in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub levels: Vec<String>,
    /// PKCE challenge, which a public app always has.
    pub code_challenge: Option<PkceCodeChallenge>,
    /// The key whose DPoP proof is required to redeem the code (RFC 9449, section 10).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof_key: Option<ProofKey>,
    /// Additional fields of a SAML request. Its login takes the same steps, but ends in an
    /// assertion instead of a code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saml: Option<SamlLogin>,
}

/// The parts of a SAML request that OpenID Connect does not have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SamlLogin {
    /// Id of the app's request; `None` if the user has begun the login.
    pub request_id: Option<String>,
    /// Authentication contexts that the app accepts.
    pub contexts: Vec<String>,
    /// Whether the app gets a transient `NameID`.
    #[serde(default)]
    pub is_transient: bool,
    /// Name of the user whom the app expects.
    pub subject: Option<String>,
}

impl AuthorizationRequest {
    /// A login by SAML whose response is posted to a registered consumer, together with the relay
    /// state.
    pub fn for_saml(
        client_id: String,
        consumer: String,
        relay_state: Option<String>,
        saml: SamlLogin,
    ) -> Self {
        Self {
            client_id,
            target: OauthRedirectTarget::new(consumer, OauthResponseMode::FormPost, relay_state),
            has_redirect_uri: true,
            scopes: OauthScopeSet::parse("openid profile email groups"),
            optional_scopes: Vec::new(),
            api: None,
            further_apis: Vec::new(),
            nonce: None,
            prompt: Vec::new(),
            max_age_s: None,
            login_hint: saml.subject.clone(),
            id_token_hint: None,
            ui_locales: Vec::new(),
            acr_values: Vec::new(),
            is_acr_essential: false,
            levels: Vec::new(),
            code_challenge: None,
            proof_key: None,
            saml: Some(saml),
        }
    }

    /// Whether the app's registration, which may have changed since the request arrived, still
    /// allows it. A subpath of a redirect URI (`has_page`) is allowed only with PKCE. SAML has no
    /// PKCE, so it is exempt from `needs_pkce`.
    pub fn is_allowed_by(&self, app: &OidcAppRegistration) -> bool {
        let uri = &self.target.redirect_uri;
        let has_pkce = self.code_challenge.is_some();
        let is_uri_allowed = app.has_redirect_uri(uri) || (has_pkce && app.has_page(uri));
        let meets_pkce_rule = !app.needs_pkce || has_pkce || self.saml.is_some();
        is_uri_allowed && meets_pkce_rule
    }

    /// Makes the login need a second factor.
    pub fn require_second_factor(&mut self) {
        self.acr_values = vec![SECOND_FACTOR_ACR.to_owned()];
    }

    /// Whether the app asks for a login with a second factor, and names no weaker one that it
    /// accepts too.
    pub fn wants_second_factor(&self) -> bool {
        let names = |acr| self.acr_values.iter().any(|value| value == acr);
        names(SECOND_FACTOR_ACR) && !names(PASSWORD_ACR)
    }

    /// Whether the app asks for a recent login with a second factor (step-up), for which no
    /// remembered device counts.
    pub fn wants_fresh_second_factor(&self) -> bool {
        self.wants_recent_login() && self.wants_second_factor()
    }

    /// Whether the app has sent `max_age` or `prompt=login`.
    pub fn wants_recent_login(&self) -> bool {
        self.max_age_s.is_some() || self.prompt.contains(&OidcPromptParameter::Login)
    }
}

/// Error in an authorization request. The variant decides whether the user or the app gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OauthAuthorizationError {
    /// The user sees an error page, because the request's redirect URI could belong to an attacker.
    Page(NonRedirectableError),
    /// The error is sent to the app at its redirect URI.
    Redirect {
        /// Where and how the error response is sent to the app.
        target: OauthRedirectTarget,
        /// OAuth error that is sent to the app.
        error: OauthError,
    },
}

/// Error in an authorization request that is shown on a page, because no trusted redirect URI is
/// known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NonRedirectableError {
    /// The client id is missing.
    #[error("the request has no client_id")]
    MissingClientId,
    /// The client id or redirect URI is repeated or too long.
    #[error("{}", .0.description())]
    InvalidParameter(OauthError),
    /// There is no app with this client id.
    #[error("no app has the client id `{client_id}`")]
    UnknownClient {
        /// Client id in the request.
        client_id: String,
    },
    /// The reference to a pushed request is not from this cluster, or is that of another app.
    #[error("the request_uri was not issued to this app (invalid_request_uri)")]
    UnknownRequestUri,
    /// The request has no redirect URI, which is only allowed if the app has registered exactly
    /// one.
    #[error("the request has no redirect_uri")]
    MissingRedirectUri,
    /// The redirect URI is not registered for the app.
    #[error("the redirect URI `{sent}` is not registered for the app")]
    UnregisteredRedirectUri {
        /// Redirect URI in the request.
        sent: String,
        /// The registered redirect URI that is most similar to the requested one. Only admins
        /// may see it.
        closest: Option<String>,
    },
}

impl NonRedirectableError {
    /// A sentence for admins: the first difference between the redirect URI and the most similar
    /// registered one.
    pub fn difference(&self) -> Option<String> {
        match self {
            Self::UnregisteredRedirectUri { sent: uri, closest } => closest
                .as_ref()
                .map(|closest| first_difference(closest, uri)),
            Self::MissingClientId
            | Self::InvalidParameter(_)
            | Self::UnknownClient { .. }
            | Self::UnknownRequestUri
            | Self::MissingRedirectUri => None,
        }
    }
}

impl OauthAuthorizationRequest {
    /// Reads the parameters of a request. Only the client id is checked here, because the caller
    /// needs it to find the app.
    pub fn parse<'a>(
        pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, NonRedirectableError> {
        // The client id is filled in once the parameters have been read.
        let mut request = Self::for_client(String::new(), pairs);
        let client_id = request
            .parameters
            .text("client_id")
            .map_err(NonRedirectableError::InvalidParameter)?;
        request.client_id = client_id.ok_or(NonRedirectableError::MissingClientId)?;
        Ok(request)
    }

    /// Like [`Self::parse`], if the client id is known already.
    pub(crate) fn for_client<'a>(
        client_id: String,
        pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Self {
        let parameters =
            OauthRequestParameters::read(pairs, &[&API_PARAMETERS, PARAMETERS].concat());
        Self {
            client_id,
            parameters,
        }
    }

    /// The `request_uri`, if it refers to a pushed authorization request (RFC 9126). That request
    /// then replaces all other parameters.
    pub fn pushed_uri(&self) -> Option<&str> {
        let uri = self.parameters.get("request_uri").ok()??;
        uri.starts_with(pushed::URN).then_some(uri)
    }

    /// Client id in the request. The app may not exist.
    pub fn client_id(&self) -> &str {
        &self.client_id
    }

    /// The API and the scopes that the request names.
    pub fn api(&self) -> ApiRequest {
        ApiRequest::read(&self.parameters)
    }

    /// Compares the request with the registration of its app. Until the redirect URI is known to be
    /// the app's, an error is shown on a page. Later errors are sent to that URI.
    pub fn check(
        &self,
        app: &OidcAppRegistration,
    ) -> Result<AuthorizationRequest, OauthAuthorizationError> {
        let uri = self.parameters.text("redirect_uri");
        let uri = uri.map_err(|error| {
            OauthAuthorizationError::Page(NonRedirectableError::InvalidParameter(error))
        })?;
        let has_redirect_uri = uri.is_some();
        let redirect_uri = self
            .redirect_uri(app, uri)
            .map_err(OauthAuthorizationError::Page)?;
        // Every error response to the app needs `response_mode` and `state`. If one of them is
        // invalid itself, `target` gets a default for it, so that this error can be sent too.
        let mode = self.response_mode();
        let state = self.parameters.text("state");
        // `redirect_uri` has been accepted, so unless it is registered itself, it is a *page*: a
        // subpath of a registered URI.
        let is_page = !app.has_redirect_uri(&redirect_uri);
        let mut target = OauthRedirectTarget::new(
            redirect_uri,
            *mode.as_ref().unwrap_or(&OauthResponseMode::Query),
            state.as_ref().ok().cloned().flatten(),
        );
        target.is_page = is_page;
        let checked = match (state, mode) {
            (Err(error), _) | (Ok(_), Err(error)) => Err(error),
            (Ok(_), Ok(_)) => self.check_parameters(app, target.clone(), has_redirect_uri),
        };
        checked.map_err(|error| OauthAuthorizationError::Redirect { target, error })
    }

    /// Returns the URI for the response: `uri` if the app's registration allows it, or the app's
    /// only redirect URI if the request names none.
    fn redirect_uri(
        &self,
        app: &OidcAppRegistration,
        uri: Option<String>,
    ) -> Result<String, NonRedirectableError> {
        if self.client_id != app.client_id {
            return Err(NonRedirectableError::UnknownClient {
                client_id: self.client_id.clone(),
            });
        }
        let Some(uri) = uri else {
            return match &app.redirect_uris[..] {
                [only] => Ok(only.clone()),
                _ => Err(NonRedirectableError::MissingRedirectUri),
            };
        };
        if app.has_redirect_uri(&uri) || app.has_page(&uri) {
            return Ok(uri);
        }
        let closest = closest_redirect_uri(&app.redirect_uris, &uri).map(str::to_owned);
        Err(NonRedirectableError::UnregisteredRedirectUri { sent: uri, closest })
    }

    fn response_mode(&self) -> Result<OauthResponseMode, OauthError> {
        if let Some(name) = self.parameters.get("response_mode")? {
            let text = "The response_mode must be query, fragment or form_post.";
            return OauthResponseMode::parse(name).ok_or_else(|| invalid_request(text));
        }
        // An app that requests a token directly (the unsupported implicit flow) expects the error
        // in the URL fragment.
        match self.parameters.get("response_type")? {
            Some(kind) if kind.contains("token") => Ok(OauthResponseMode::Fragment),
            Some(_) | None => Ok(OauthResponseMode::Query),
        }
    }

    fn check_parameters(
        &self,
        app: &OidcAppRegistration,
        target: OauthRedirectTarget,
        has_redirect_uri: bool,
    ) -> Result<AuthorizationRequest, OauthError> {
        let parameters = &self.parameters;
        for (name, code) in [
            ("request", OauthErrorCode::RequestNotSupported),
            ("request_uri", OauthErrorCode::RequestUriNotSupported),
            ("registration", OauthErrorCode::RegistrationNotSupported),
        ] {
            if parameters.has(name) {
                let text = format!("The parameter {name} is not supported.");
                return Err(OauthError::new(code, &text));
            }
        }
        match parameters.get("response_type")? {
            Some("code") => {}
            Some(_) => {
                let text = "The response_type must be code.";
                return Err(OauthError::new(
                    OauthErrorCode::UnsupportedResponseType,
                    text,
                ));
            }
            None => return Err(invalid_request("The response_type parameter is missing.")),
        }
        let scopes = OauthScopeSet::parse(parameters.get("scope")?.unwrap_or_default());
        let code_challenge = self.code_challenge(app)?;
        if target.is_page && code_challenge.is_none() {
            return Err(invalid_request(
                "A redirect URI that is a subpath of a registered one requires a code_challenge (PKCE).",
            ));
        }
        let (acr_values, is_acr_essential) = match self.claimed_acr() {
            Some(claimed) => claimed,
            None => (self.parameters.words("acr_values")?, false),
        };
        Ok(AuthorizationRequest {
            client_id: self.client_id.clone(),
            target,
            has_redirect_uri,
            scopes: app.possible_scopes(scopes),
            optional_scopes: Vec::new(),
            api: None,
            further_apis: Vec::new(),
            nonce: parameters.text("nonce")?,
            prompt: self.prompt()?,
            max_age_s: self.max_age_s()?,
            login_hint: parameters.text("login_hint")?,
            id_token_hint: parameters.text("id_token_hint")?,
            ui_locales: self.parameters.words("ui_locales")?,
            acr_values,
            is_acr_essential,
            levels: Vec::new(),
            code_challenge,
            // Ignore an invalid thumbprint, as earlier versions did: it cannot belong to any key
            // that DPoP accepts here.
            proof_key: parameters
                .get("dpop_jkt")
                .ok()
                .flatten()
                .and_then(|thumbprint| ProofKey::parse(thumbprint.trim_end_matches('='))),
            saml: None,
        })
    }

    /// The values that the parameter `claims` requests for `acr`, and whether one is essential
    /// (OpenID Connect Core, section 5.5.1.1). The rest of that parameter is ignored.
    fn claimed_acr(&self) -> Option<(Vec<String>, bool)> {
        let claims: Value = serde_json::from_str(self.parameters.get("claims").ok()??).ok()?;
        let acr = &claims["id_token"]["acr"];
        let is_essential = acr["essential"] == true;
        // Values that are not essential must not replace the parameter `acr_values`.
        if !is_essential && self.parameters.has("acr_values") {
            return None;
        }
        // The request may have a list, `values`, or a single `value`.
        let values = acr["values"].as_array().into_iter().flatten();
        let values = values.chain([&acr["value"]]).filter_map(Value::as_str);
        let values: Vec<_> = values.map(str::to_owned).collect();
        (!values.is_empty()).then_some((values, is_essential))
    }

    fn prompt(&self) -> Result<Vec<OidcPromptParameter>, OauthError> {
        let parse = |name: &String| {
            OidcPromptParameter::ALL
                .into_iter()
                .find(|prompt| prompt.as_str() == name)
        };
        let names = self.parameters.words("prompt")?;
        let prompt: Option<Vec<_>> = names.iter().map(parse).collect();
        let prompt = prompt.ok_or_else(|| {
            invalid_request("The prompt must be none, login, consent or select_account.")
        })?;
        if prompt.contains(&OidcPromptParameter::None) && prompt.len() > 1 {
            return Err(invalid_request(
                "The prompt value none cannot be combined with other values.",
            ));
        }
        Ok(prompt)
    }

    fn max_age_s(&self) -> Result<Option<u64>, OauthError> {
        let Some(text) = self.parameters.get("max_age")? else {
            return Ok(None);
        };
        match text.parse() {
            Ok(seconds) if !text.starts_with('+') => Ok(Some(seconds)),
            _ => Err(invalid_request("The max_age must be a number of seconds.")),
        }
    }

    fn code_challenge(
        &self,
        app: &OidcAppRegistration,
    ) -> Result<Option<PkceCodeChallenge>, OauthError> {
        let Some(challenge) = self.parameters.get("code_challenge")? else {
            if !app.needs_pkce {
                return Ok(None);
            }
            return Err(invalid_request(if app.is_public {
                "The app has no client secret, so it must send a code_challenge (PKCE)."
            } else {
                "This app must send a code_challenge (PKCE)."
            }));
        };
        if self.parameters.get("code_challenge_method")? != Some("S256") {
            return Err(invalid_request("The code_challenge_method must be S256."));
        }
        let challenge = PkceCodeChallenge::parse(challenge);
        challenge.map(Some).ok_or_else(|| {
            invalid_request(
                "The code_challenge must be a SHA-256 digest in base64url: 43 characters.",
            )
        })
    }
}

/// Authorization request that waits for the user to log in. The login page contains it in sealed
/// form, so that any server can continue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingAuthorization {
    /// The app's validated authorization request.
    pub request: AuthorizationRequest,
    /// Time at which the request arrived, in ms since 1970.
    pub received_at_ms: u64,
}

impl PendingAuthorization {
    /// Time in ms after which an app has probably forgotten its authorization request.
    const STALE_AFTER_MS: u64 = 60 * 60 * 1_000;
    const PURPOSE: &str = "authorization request";

    /// Encrypts the request into text for a URL or a form.
    pub fn seal(&self, secret: &ClusterSecret, salt: [u8; 32]) -> String {
        crate::code::seal_json(secret, Self::PURPOSE, salt, self)
    }

    /// Decrypts a request of any age, because a login page may stay open for days. A stale request
    /// counts as an hour old, so that an older login is not mistaken for one that was made for this
    /// request.
    pub fn open(
        secret: &ClusterSecret,
        text: &str,
        now_ms: u64,
    ) -> Result<Self, InvalidOauthCodeReason> {
        let mut pending: Self = crate::code::open_json(secret, Self::PURPOSE, text)?;
        let oldest_ms = now_ms.saturating_sub(Self::STALE_AFTER_MS);
        pending.received_at_ms = pending.received_at_ms.max(oldest_ms);
        Ok(pending)
    }

    /// Whether the app has probably forgotten the request.
    pub fn is_stale(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.received_at_ms) >= Self::STALE_AFTER_MS
    }

    /// Whether the user's last login is recent enough for the app's `prompt` and `max_age`.
    ///
    /// A login after the request arrived is always accepted; otherwise `max_age=0` would loop.
    /// `prompt=select_account` also needs a new login, because accounts are chosen on the login
    /// page.
    pub fn accepts_login(&self, authenticated_at_ms: u64, now_ms: u64) -> bool {
        if authenticated_at_ms >= self.received_at_ms {
            return true;
        }
        let prompt = &self.request.prompt;
        if prompt.contains(&OidcPromptParameter::Login)
            || prompt.contains(&OidcPromptParameter::SelectAccount)
        {
            return false;
        }
        let age_ms = now_ms.saturating_sub(authenticated_at_ms);
        let is_recent = |max_age_s: u64| age_ms <= max_age_s.saturating_mul(1_000);
        self.request.max_age_s.is_none_or(is_recent)
    }
}

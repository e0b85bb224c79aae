//! The authorization code flow at a provider, with PKCE (OpenID Connect Core 1.0, section 3.1; RFC
//! 9700).
//!
//! A *provider* is an upstream identity provider, of which this server is a client. A *quirk* is a
//! known way in which a provider differs from others.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::{
    AuthMethod, Claims, Error, Identity, KeySet, Metadata, Preset, Quirk, Request, Settings,
    invalid, object, quoted, text, token,
};
use crate::jwt::{Jwt, audiences};

/// One attempt to log in at a provider. The browser carries it, encrypted.
#[derive(Clone, Serialize, Deserialize)]
pub struct Login {
    /// Random text from which state, nonce and PKCE verifier derive.
    seed: String,
    began_ms: u64,
    /// Whether the provider must ask for the user's credentials again.
    pub is_fresh: bool,
    /// Whether the user wants another account than the one that is logged in there.
    #[serde(default)]
    pub chooses_account: bool,
}

/// The tokens for a code. They are discarded after the login.
pub struct Tokens {
    id: Zeroizing<String>,
    access: Zeroizing<String>,
}

impl Login {
    /// Begins an attempt.
    pub fn new(random: [u8; 32], now_ms: u64, is_fresh: bool) -> Self {
        Self {
            seed: BASE64_URL_SAFE_NO_PAD.encode(random),
            began_ms: now_ms,
            is_fresh,
            chooses_account: false,
        }
    }

    /// Time at which the attempt began, in ms since 1970.
    pub fn began_ms(&self) -> u64 {
        self.began_ms
    }

    /// The parameter `state`: 43 letters, digits, `-` and `_`.
    pub fn state(&self) -> String {
        self.derive("state")
    }

    /// Derives the attempt's `state`, `nonce` or `verifier`, as `purpose` says, from its seed.
    pub(super) fn derive(&self, purpose: &str) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(
            Sha256::new_with_prefix(purpose)
                .chain_update(&self.seed)
                .finalize(),
        )
    }

    /// The URL to which the browser goes. `callback` is the redirect URI.
    pub fn authorization_url(
        &self,
        settings: &Settings,
        metadata: &Metadata,
        callback: &str,
    ) -> String {
        let challenge = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(self.derive("verifier")));
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.extend_pairs([
            ("response_type", "code"),
            ("client_id", &settings.client_id),
            ("redirect_uri", callback),
            ("scope", &settings.all_scopes().join(" ")),
            ("state", &self.state()),
            ("nonce", &self.derive("nonce")),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ]);
        query.extend_pairs(self.prompt_parameters(settings));
        if settings.has(Quirk::FormPost) {
            query.append_pair("response_mode", "form_post");
        }
        let separator = if metadata.authorization.contains('?') {
            '&'
        } else {
            '?'
        };
        format!("{}{separator}{}", metadata.authorization, query.finish())
    }

    /// The parameters that keep the provider from silently reusing its session, if this attempt
    /// needs any.
    fn prompt_parameters(&self, settings: &Settings) -> &'static [(&'static str, &'static str)] {
        if self.is_fresh && supports_reauthentication(settings) {
            // With `max_age`, the provider must send `auth_time`. Vault refuses 0.
            return &[("prompt", "login"), ("max_age", "60")];
        }
        if !self.is_fresh && !self.chooses_account {
            return &[];
        }
        // The user wants another account, or the provider cannot re-authenticate, and its account
        // chooser is the closest substitute.
        if matches!(
            settings.preset,
            Preset::Google | Preset::Entra | Preset::Github
        ) {
            &[("prompt", "select_account")]
        } else {
            // Other providers ignore `select_account`, or refuse it.
            &[("prompt", "login")]
        }
    }

    /// Reads the code in the query of the callback. The caller has found this attempt by the
    /// query's `state`.
    pub fn code(
        settings: &Settings,
        metadata: &Metadata,
        query: &[u8],
    ) -> Result<Zeroizing<String>, Error> {
        let mut response = Claims::new();
        for (name, value) in form_urlencoded::parse(query) {
            if response.insert(name.to_string(), value.into()).is_some() {
                return invalid(format!(
                    "the identity provider's response has the parameter {} twice",
                    quoted(&name)
                ));
            }
        }
        let issuer = text(&response, "iss");
        if response.contains_key("iss") && !settings.is_issuer(issuer) {
            return invalid(format!(
                "the response is from the issuer {}, not `{}`",
                quoted(issuer),
                settings.issuer
            ));
        }
        // `text` is empty for a missing parameter. A provider that announces `iss` in its responses
        // (`names_issuer`, RFC 9207) must send it with a code.
        match (text(&response, "error"), text(&response, "code")) {
            ("", _) if metadata.names_issuer && issuer.is_empty() => {
                invalid("the response is missing the iss parameter")
            }
            ("", "") => invalid("the identity provider's response has no code"),
            ("", code) => Ok(Zeroizing::new(code.to_owned())),
            ("access_denied", _) => Err(Error::Denied(description(&response))),
            (error, _) => invalid(format!(
                "the identity provider returned {}{}; check that provider_client_id and provider_scope match this \
                 site's registration there",
                quoted(error),
                description(&response)
            )),
        }
    }

    /// The request that redeems a code.
    pub fn token_request(
        &self,
        settings: &Settings,
        metadata: &Metadata,
        callback: &str,
        secret: &str,
        code: &str,
    ) -> Request {
        let fields = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", callback),
            ("code_verifier", &self.derive("verifier")),
        ];
        let method = if metadata.posts_secret {
            AuthMethod::Post
        } else {
            AuthMethod::Basic
        };
        Request::token(
            &metadata.token,
            &fields,
            &settings.client_id,
            secret,
            method,
        )
    }

    /// Verifies the ID token, and returns its claims (OpenID Connect Core 1.0, section 3.1.3.7).
    pub fn verify(
        &self,
        settings: &Settings,
        keys: &KeySet,
        tokens: &Tokens,
        now_ms: u64,
    ) -> Result<Claims, Error> {
        let Some(jwt) = Jwt::split(&tokens.id) else {
            return invalid(
                "the identity provider sent no signed ID token; in its settings, allow the openid \
                 scope and turn off ID token encryption",
            );
        };
        let accepted_types = ["JWT", "JOSE", "id_token+jwt"];
        let claims = token::verify(&jwt, &accepted_types, settings, keys, now_ms)?;
        let audiences = audiences(&claims);
        let client = settings.client_id.as_str();
        // A token may have several audiences only if its authorized party (`azp`) is this client.
        let is_for_client = match claims.get("azp") {
            Some(party) => party == client && audiences.iter().any(|audience| audience == client),
            None => audiences == [client],
        };
        if !is_for_client {
            return invalid(format!("the ID token is not for the client id `{client}`"));
        }
        if text(&claims, "nonce") != self.derive("nonce") {
            return invalid("the ID token's nonce is missing or belongs to another login");
        }
        Ok(claims)
    }

    /// Whether the user has authenticated since this attempt began, or is assumed to have because
    /// the provider reports no time.
    pub fn was_fresh(&self, settings: &Settings, identity: &Identity) -> bool {
        let auth_time = identity.text("auth_time");
        let is_recent =
            |time_s: f64| time_s + token::CLOCK_SKEW_S >= self.began_ms as f64 / 1_000.0;
        if auth_time.parse().is_ok_and(is_recent) {
            return true;
        }
        // Some providers do not report the time: Google, GitHub, Glewlwyd (which sends 0), and
        // those with the `no_auth_time` quirk. For them, it is enough that we asked for
        // re-authentication.
        let may_be_missing = auth_time.is_empty() && settings.has(Quirk::NoAuthTime);
        let is_time_unknown =
            !supports_reauthentication(settings) || auth_time == "0" || may_be_missing;
        self.is_fresh && is_time_unknown
    }
}

impl Tokens {
    /// Parses the response of the token endpoint. GitHub reports errors with the status 200.
    pub fn parse(status: u16, json: &[u8]) -> Result<Self, Error> {
        let response = serde_json::from_slice(json).unwrap_or_default();
        let secret = |name| Zeroizing::new(text(&response, name).to_owned());
        match (status, text(&response, "error")) {
            (_, "invalid_grant" | "bad_verification_code" | "invalid_code") => {
                Err(Error::CodeRefused(description(&response)))
            }
            (401, _)
            | (_, "invalid_client" | "unauthorized_client" | "incorrect_client_credentials") => {
                invalid(format!(
                    "the identity provider rejected the client id or its secret{}; the secret may have expired",
                    description(&response)
                ))
            }
            (200, "") => Ok(Self {
                id: secret("id_token"),
                access: secret("access_token"),
            }),
            (_, "") => invalid(format!(
                "the identity provider's token endpoint returned status {status}"
            )),
            (_, error) => invalid(format!(
                "the identity provider's token endpoint returned {}{}",
                quoted(error),
                description(&response)
            )),
        }
    }

    /// The request for the claims that an ID token need not have; `None` if there is no endpoint
    /// for them.
    pub fn userinfo_request(&self, metadata: &Metadata) -> Option<Request> {
        (!metadata.userinfo.is_empty()).then(|| self.request(metadata.userinfo.clone()))
    }

    /// Adds the claims of the userinfo response to those of the ID token, which take precedence.
    pub fn add_userinfo(claims: &mut Claims, json: &[u8]) -> Result<(), Error> {
        let mut userinfo = object(json, "the userinfo response, which must not be signed,")?;
        if userinfo.get("sub") != claims.get("sub") {
            return invalid("the subject of the userinfo response does not match the ID token");
        }
        // `email_verified` must describe the address that is kept: that of the ID token if it has
        // one, and otherwise that of userinfo.
        if !claims.contains_key("email") {
            claims.remove("email_verified");
        } else if userinfo.get("email") != claims.get("email") {
            userinfo.remove("email_verified");
        }
        // Some providers let users add claims to their profile, which userinfo returns. So `amr`
        // and `auth_time` count only in the ID token. A name such as `realm_access.roles` is
        // dropped if the ID token has `realm_access`, because `Identity` flattens objects to such
        // names and would merge the values.
        let is_nested_in_id_token = |name: &str| {
            name.split_once('.')
                .is_some_and(|(outer, _)| claims.contains_key(outer))
        };
        userinfo.retain(|name, _| {
            !["amr", "auth_time"].contains(&name.as_str()) && !is_nested_in_id_token(name)
        });
        for (name, value) in userinfo {
            claims.entry(name).or_insert(value);
        }
        Ok(())
    }

    /// A GET request that presents the access token.
    pub(super) fn request(&self, url: String) -> Request {
        Request {
            authorization: Some(Zeroizing::new(format!("Bearer {}", *self.access))),
            ..Request::get(url)
        }
    }
}

/// Whether the provider can be asked to re-authenticate the user. Google and GitHub cannot.
fn supports_reauthentication(settings: &Settings) -> bool {
    !matches!(settings.preset, Preset::Google | Preset::Github)
}

/// The `error_description` in parentheses, to append to a message; empty if there is none.
fn description(response: &Claims) -> String {
    match text(response, "error_description") {
        "" => String::new(),
        text => format!(" ({})", quoted(text)),
    }
}

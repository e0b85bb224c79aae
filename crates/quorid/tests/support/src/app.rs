//! An app that logs users in by OpenID Connect.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde_json::Value;

use crate::{
    browser::destination,
    http::{Fields, Response, Server, encode, json},
};

/// Redirect URI of all apps.
pub const CALLBACK: &str = "https://app.example.org/callback";
const SCOPES: &str = "openid profile email phone groups";
/// PKCE verifier and its challenge, from RFC 7636, appendix B.
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

/// An app, with the settings that `quorid app create` has printed as JSON.
pub struct App(pub Value);

impl App {
    /// Path at which a browser begins a login.
    pub fn authorization(&self) -> String {
        let query = encode(&[
            ("client_id", text(&self.0, "client_id")),
            ("redirect_uri", CALLBACK),
            ("response_type", "code"),
            ("scope", SCOPES),
            ("nonce", "n"),
            ("code_challenge", CHALLENGE),
            ("code_challenge_method", "S256"),
        ]);
        format!("/oauth2/authorize?{query}")
    }

    /// Exchanges the code in the browser's last response for tokens.
    pub async fn redeem(&self, at: Server<'_>, response: &Response) -> Value {
        let url = destination(response);
        let (_, query) = url.split_once('?').expect("a query");
        let code = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "code");
        let (_, code) = code.unwrap_or_else(|| panic!("no code in {url}"));
        let form = [
            ("grant_type", "authorization_code"),
            ("code", &code),
            ("redirect_uri", CALLBACK),
            ("code_verifier", VERIFIER),
        ];
        self.post(at, "/oauth2/token", &form).await
    }

    /// Returns the next tokens, or the error.
    pub async fn refresh(&self, at: Server<'_>, tokens: &Value) -> Value {
        let token = text(tokens, "refresh_token");
        let form = [("grant_type", "refresh_token"), ("refresh_token", token)];
        self.post(at, "/oauth2/token", &form).await
    }

    /// Asks for the codes of a login on a device.
    pub async fn device_codes(&self, at: Server<'_>) -> Value {
        self.post(at, "/oauth2/device", &[("scope", SCOPES)]).await
    }

    /// Asks for the tokens of a login on a device.
    pub async fn poll(&self, at: Server<'_>, codes: &Value) -> Value {
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:device_code"),
            ("device_code", text(codes, "device_code")),
        ];
        self.post(at, "/oauth2/token", &form).await
    }

    /// Sends a form with the app's credentials.
    pub async fn post(&self, at: Server<'_>, path: &str, form: Fields<'_>) -> Value {
        let credentials = ["client_id", "client_secret"].map(|name| (name, text(&self.0, name)));
        let mut form = [form, &credentials].concat();
        form.retain(|(_, value)| !value.is_empty());
        json(&at.send(path, &[], &form).await)
    }
}

/// Returns the claims that the access token gets, or the error.
pub async fn user_info(at: Server<'_>, tokens: &Value) -> Value {
    let bearer = format!("Bearer {}", text(tokens, "access_token"));
    let headers = [("authorization", &*bearer)];
    json(&at.send("/oauth2/userinfo", &headers, &[]).await)
}

/// Returns the header and the claims of a token, without verifying it.
pub fn decode(token: &str) -> [Value; 2] {
    let mut parts = token.split('.');
    [(); 2].map(|()| {
        let part = BASE64_URL_SAFE_NO_PAD.decode(parts.next().expect("a part"));
        serde_json::from_slice(&part.expect("base64url")).expect("JSON")
    })
}

/// Returns the string under a key, which must be there.
pub fn text<'a>(object: &'a Value, key: &str) -> &'a str {
    object[key]
        .as_str()
        .unwrap_or_else(|| panic!("no {key} in {object}"))
}

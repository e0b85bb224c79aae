//! The discovery document of a provider (OpenID Connect Discovery 1.0).

use serde_json::Value;

use super::{
    Error, Preset, Quirk, Request, Settings, invalid, object, quoted, settings::is_protected, text,
};

/// The endpoints of a provider. Those that it does not have are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Metadata {
    pub(super) authorization: String,
    pub(super) token: String,
    pub(super) userinfo: String,
    /// URL of the [`KeySet`](super::KeySet).
    pub keys: String,
    /// Whether the client secret goes into the form, instead of a header.
    pub(super) posts_secret: bool,
    /// Whether every authorization response has the parameter `iss` (RFC 9207).
    pub(super) names_issuer: bool,
}

impl Metadata {
    /// The request for the document.
    pub fn request(settings: &Settings) -> Request {
        Request::get(format!(
            "{}/.well-known/openid-configuration",
            settings.base()
        ))
    }

    /// Reads the document, and checks that it is that of the configured issuer.
    pub fn parse(settings: &Settings, json: &[u8]) -> Result<Self, Error> {
        let document = object(json, "the discovery document")?;
        let issuer = text(&document, "issuer");
        if issuer != settings.issuer {
            return invalid(format!(
                "the identity provider reports its issuer as {}, not `{}`; use its exact spelling",
                quoted(issuer),
                settings.issuer
            ));
        }
        let endpoint = |name, is_needed| match text(&document, name) {
            "" if is_needed => invalid(format!("the discovery document has no {name}")),
            "" => Ok(String::new()),
            // Plain HTTP is allowed only on this host, and only if the issuer uses it too: a remote
            // provider must not direct requests to a local port.
            url if is_protected(url)
                && (url.starts_with("https:") || issuer.starts_with("http:")) =>
            {
                Ok(url.to_owned())
            }
            url => invalid(format!(
                "the identity provider's {name} {} does not use TLS",
                quoted(url)
            )),
        };
        let methods = document
            .get("token_endpoint_auth_methods_supported")
            .and_then(Value::as_array);
        let supports =
            |method: &str| methods.is_some_and(|all| all.iter().any(|other| other == method));
        // A provider without a client id only issues tokens to workloads. No user logs in there, so
        // only its keys are needed.
        let has_logins = !settings.client_id.is_empty();
        let login_endpoint = |name, is_needed| {
            if has_logins {
                endpoint(name, is_needed)
            } else {
                Ok(String::new())
            }
        };
        let is_plain = matches!(settings.preset, Preset::Oidc | Preset::Gitlab);
        let prefers_basic = is_plain && supports("client_secret_basic");
        Ok(Self {
            authorization: login_endpoint("authorization_endpoint", true)?,
            token: login_endpoint("token_endpoint", true)?,
            // Google and Entra ID have all claims in the ID token.
            userinfo: if is_plain && !settings.has(Quirk::NoUserinfo) {
                login_endpoint("userinfo_endpoint", false)?
            } else {
                String::new()
            },
            keys: endpoint("jwks_uri", true)?,
            posts_secret: supports("client_secret_post") && !prefers_basic,
            names_issuer: document.get("authorization_response_iss_parameter_supported")
                == Some(&Value::Bool(true)),
        })
    }
}

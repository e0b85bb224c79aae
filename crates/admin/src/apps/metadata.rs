//! Client ID metadata documents: JSON at an https URL, which is also the client id. MCP clients use
//! them.
//!
//! The command line copies a document for an admin. Servers never fetch one, so that its owner
//! cannot add redirect URIs later.

use std::{
    collections::{BTreeSet, HashSet},
    path::PathBuf,
};

use http::Uri;
use quorid_directory::{AttributeSyntax, OauthSyntax, client::is_plain_http};
use quorid_formats::text::read_text;
use serde_json::{Map, Value};

use super::keys;
use crate::{Error, Files, Result};

/// Where a document is read from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// Address of the document, which is also the client id.
    pub url: String,
    /// Copy to read instead of the URL.
    pub file: Option<PathBuf>,
}

/// The parts of a document that an app gets.
#[derive(Debug, PartialEq, Eq)]
pub struct Document {
    /// `client_name`, not validated: the admin may give another one.
    pub name: Option<String>,
    /// Valid, distinct, and at least one.
    pub redirect_uris: Vec<String>,
    /// The keys of a client that authenticates with `private_key_jwt`.
    pub keys: Option<Keys>,
}

/// The keys that a document names.
#[derive(Debug, PartialEq, Eq)]
pub enum Keys {
    /// Those of `jwks`, as values of `client_key`.
    Listed(Vec<String>),
    /// The `jwks_uri`.
    Published(String),
}

/// Reason why a document is rejected.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DocumentError {
    /// The document is not JSON of the expected shape.
    #[error("it is not a JSON object: {0}")]
    Json(String),
    /// Its client id differs from its URL.
    #[error("its client_id does not match its URL")]
    ClientId,
    /// It has a client secret.
    #[error("it contains a client secret, which anyone can read there")]
    Secret,
    /// It authenticates with a key, but neither the document nor the admin provides one.
    #[error("its token_endpoint_auth_method is private_key_jwt, which needs the client's key")]
    NeedsKey,
    /// Its listed keys cannot be used.
    #[error("its jwks: {0}")]
    Keys(String),
    /// Its key URL would make the servers contact another host.
    #[error("its jwks_uri is not an https URL on the same host")]
    ForeignKeys,
    /// It authenticates with a method that is not supported.
    #[error("its token_endpoint_auth_method is neither none nor private_key_jwt")]
    Method,
    /// It has no redirect URI.
    #[error("its redirect_uris are not a list of one or more URIs")]
    NoRedirectUris,
    /// One of its redirect URIs is invalid.
    #[error("entry {position} of its redirect_uris: {why}")]
    RedirectUri {
        /// Its position in the list, starting at 1.
        position: usize,
        /// Why it is invalid.
        why: String,
    },
    /// A redirect URI has no TLS.
    #[error("its redirect URI {0} needs https: only a loopback address may use http")]
    Unencrypted(String),
}

impl Source {
    /// Checks that `url` can be the client id of a document.
    pub fn new(url: &str, file: Option<PathBuf>) -> Result<Self> {
        let is_valid = |syntax: AttributeSyntax| {
            syntax
                .parse(url)
                .is_ok_and(|parsed| parsed.to_string() == url)
        };
        let has_plain_path = url.parse::<Uri>().is_ok_and(|uri| {
            let is_dots = |segment: &str| segment == "." || segment == "..";
            uri.path() != "/" && !uri.path().split('/').any(is_dots)
        });
        if url.starts_with("https://")
            && is_valid(AttributeSyntax::WebAddress)
            && is_valid(AttributeSyntax::Oauth(OauthSyntax::ClientId))
            && has_plain_path
        {
            let url = url.to_owned();
            return Ok(Self { url, file });
        }
        let why = format!(
            "`{url}` cannot be the URL of a metadata document: it needs https and a path, and \
             cannot contain a username, `#` or `..`"
        );
        Err(Error::invalid(why).hint("--document https://app.example.org/client.json"))
    }

    fn context(&self) -> String {
        format!("cannot use the metadata document {}", self.url)
    }

    /// Fetches the document's text from its URL.
    pub async fn fetch(&self, files: &dyn Files) -> Result<String> {
        let context = self.context();
        let body = files.fetch(&self.url).await;
        let body = body.map_err(|error| error.context(&context))?;
        read_text(body.as_slice()).map_err(|why| Error::input(format!("{context}: {why}")))
    }

    /// Fetches or reads the document. `has_key` tells whether the app gets or has a client key.
    pub async fn read(&self, has_key: bool, files: &dyn Files) -> Result<Document> {
        let context = self.context();
        let text = match &self.file {
            Some(file) => files
                .read(file)
                .map_err(|why| Error::input(format!("cannot read `{}`: {why}", file.display())))?,
            None => self.fetch(files).await?,
        };
        Document::parse(&self.url, &text, has_key).map_err(|why| {
            let needs_key = [DocumentError::NeedsKey, DocumentError::ForeignKeys].contains(&why);
            let hint = needs_key.then_some("--client-key public.pem, or --client-keys-url URL");
            Error::input(format!("{context}: {why}")).hints(hint)
        })
    }
}

impl Document {
    /// Parses the document that was found at `url`. Ignores all fields that it does not need, such
    /// as `grant_types`. `has_key` tells whether the app gets or has a client key from elsewhere.
    pub fn parse(url: &str, text: &str, has_key: bool) -> Result<Self, DocumentError> {
        let fields: Map<String, Value> =
            serde_json::from_str(text).map_err(|why| DocumentError::Json(why.to_string()))?;
        let field = |name: &str| fields.get(name).filter(|value| !value.is_null());
        if field("client_id").and_then(Value::as_str) != Some(url) {
            return Err(DocumentError::ClientId);
        }
        if field("client_secret").is_some() {
            return Err(DocumentError::Secret);
        }
        // `Some(None)` is a method that is not a string.
        let keys = match field("token_endpoint_auth_method").map(Value::as_str) {
            None | Some(Some("none")) => None,
            Some(Some("private_key_jwt")) => {
                // An app that has a key keeps it, so unusable keys in the document are not an
                // error. The empty list makes the plan warn that the document's keys differ from
                // the app's.
                match Keys::parse(url, field("jwks"), field("jwks_uri")) {
                    Err(DocumentError::Keys(_)) if has_key => Some(Keys::Listed(Vec::new())),
                    Err(_) if has_key => None,
                    keys => Some(keys?),
                }
            }
            Some(_) => return Err(DocumentError::Method),
        };
        let redirect_uris = parse_redirect_uris(field("redirect_uris"))?;
        let name = field("client_name").and_then(Value::as_str);
        Ok(Self {
            name: name.map(str::to_owned),
            redirect_uris,
            keys,
        })
    }
}

/// Validates a document's `redirect_uris`, and removes duplicates.
fn parse_redirect_uris(list: Option<&Value>) -> Result<Vec<String>, DocumentError> {
    let uris = list.and_then(Value::as_array);
    let uris = uris.filter(|uris| !uris.is_empty());
    let mut redirect_uris = Vec::new();
    let mut seen = HashSet::new();
    for (position, uri) in (1..).zip(uris.ok_or(DocumentError::NoRedirectUris)?) {
        let uri = uri.as_str().ok_or(DocumentError::NoRedirectUris)?;
        let uri = AttributeSyntax::RedirectUri.parse(uri).map_err(|why| {
            let why = why.to_string();
            DocumentError::RedirectUri { position, why }
        })?;
        let uri = uri.to_string();
        if is_plain_http(&uri) {
            return Err(DocumentError::Unencrypted(uri));
        }
        if seen.insert(uri.clone()) {
            redirect_uris.push(uri);
        }
    }
    Ok(redirect_uris)
}

impl Keys {
    /// Uses `jwks_uri` if there is one, and otherwise `jwks`. `url` is that of the document.
    fn parse(
        url: &str,
        jwks: Option<&Value>,
        jwks_uri: Option<&Value>,
    ) -> Result<Self, DocumentError> {
        let Some(jwks_uri) = jwks_uri else {
            let jwks = jwks.ok_or(DocumentError::NeedsKey)?;
            return keys::parse_key_set(&jwks.to_string())
                .map(Self::Listed)
                .map_err(|error| DocumentError::Keys(error.message));
        };
        let authority = |url: &str| url.parse::<Uri>().ok()?.authority().cloned();
        let syntax = AttributeSyntax::Oauth(OauthSyntax::SecureAddress);
        let address = jwks_uri.as_str().and_then(|text| syntax.parse(text).ok());
        let address = address
            .map(|address| address.to_string())
            .filter(|address| authority(address) == authority(url));
        address
            .map(Self::Published)
            .ok_or(DocumentError::ForeignKeys)
    }
}

/// The distinct hosts of the redirect URIs. A native app's custom scheme counts as its host, as in
/// `editor:`.
pub fn redirect_hosts(uris: &[String]) -> Vec<String> {
    let host = |uri: &String| {
        let uri = uri.to_ascii_lowercase();
        let (scheme, rest) = uri.split_once(':').unwrap_or_default();
        if !["http", "https"].contains(&scheme) {
            return format!("{scheme}:");
        }
        let authority = rest.trim_start_matches('/').split(['/', '?']).next();
        authority.unwrap_or_default().to_owned()
    };
    let hosts: BTreeSet<_> = uris.iter().map(host).collect();
    hosts.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const URL: &str = "https://assistant.example.org/client.json";
    const CALLBACK: &str = "http://127.0.0.1/callback";

    fn parse(key: &str, value: Value, has_key: bool) -> Result<Document, DocumentError> {
        let mut document =
            json!({"client_id": URL, "client_name": "Assistant", "redirect_uris": [CALLBACK]});
        document[key] = value;
        Document::parse(URL, &document.to_string(), has_key)
    }

    #[test]
    fn name_and_redirect_uris_are_copied_and_the_rest_is_ignored() {
        let method = "token_endpoint_auth_method";
        for (key, value, has_key) in [
            ("grant_types", json!(["implicit", "urn:example"]), false),
            ("logo_uri", json!({"any": 1}), false),
            ("redirect_uris", json!([CALLBACK, CALLBACK]), false),
            (method, json!("none"), false),
            (method, json!(null), false),
            (method, json!("private_key_jwt"), true),
        ] {
            let expected = Document {
                name: Some("Assistant".to_owned()),
                redirect_uris: vec![CALLBACK.to_owned()],
                keys: None,
            };
            assert_eq!(parse(key, value, has_key), Ok(expected), "{key}");
        }
    }

    #[test]
    fn a_document_of_another_client_or_with_a_secret_is_refused() {
        use DocumentError::{ClientId, Method, NeedsKey, NoRedirectUris, Secret};
        let method = "token_endpoint_auth_method";
        for (key, value, has_key, expected) in [
            ("client_id", json!(format!("{URL}/")), false, ClientId),
            ("client_id", json!(null), false, ClientId),
            ("client_secret", json!("s"), false, Secret),
            ("client_secret", json!("s"), true, Secret),
            (method, json!("private_key_jwt"), false, NeedsKey),
            (method, json!("client_secret_basic"), true, Method),
            (method, json!(["none"]), false, Method),
            ("redirect_uris", json!([]), false, NoRedirectUris),
            ("redirect_uris", json!(CALLBACK), false, NoRedirectUris),
            ("redirect_uris", json!([1]), false, NoRedirectUris),
        ] {
            assert_eq!(parse(key, value, has_key), Err(expected), "{key}");
        }
        let script = parse("redirect_uris", json!([CALLBACK, "javascript:x"]), false);
        assert!(matches!(
            script,
            Err(DocumentError::RedirectUri { position: 2, .. })
        ));
        let page = Document::parse(URL, "<html>", false);
        assert!(matches!(page, Err(DocumentError::Json(_))));
    }

    #[test]
    fn only_a_loopback_redirect_uri_may_use_http() {
        for (uri, is_refused) in [
            ("http://localhost:8000/callback", false),
            ("http://[::1]:8000", false),
            ("https://a.example.org/callback", false),
            ("editor://a.example.org/callback", false),
            ("http://a.example.org/callback", true),
            ("HTTP://a.example.org/callback", true),
            ("http://localhost.example.org/", true),
            ("http://127.0.0.1.example.org/", true),
            ("http://192.0.2.1/", true),
        ] {
            let expected = is_refused.then(|| DocumentError::Unencrypted(uri.to_owned()));
            let document = parse("redirect_uris", json!([CALLBACK, uri]), false);
            assert_eq!(document.err(), expected, "{uri}");
        }
    }

    #[test]
    fn a_url_needs_https_and_a_path() {
        assert!(Source::new(URL, None).is_ok());
        for url in [
            "http://assistant.example.org/client.json",
            "https://assistant.example.org",
            "https://assistant.example.org/",
            "https://assistant.example.org/a/../client.json",
            "https://assistant.example.org/client.json#a",
            "https://ana@assistant.example.org/client.json",
            "client.json",
        ] {
            assert!(Source::new(url, None).is_err(), "{url}");
        }
    }

    #[test]
    fn each_redirect_host_is_named_once() {
        let uris = [
            "https://A.example.org/x",
            "https://a.example.org?y=https://b.example.org/",
            "http://[::1]:8000/",
            "editor://a.example.org/callback",
        ];
        let hosts = redirect_hosts(&uris.map(str::to_owned));
        assert_eq!(hosts, ["[::1]:8000", "a.example.org", "editor:"]);
    }
}

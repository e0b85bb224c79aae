//! Client ID metadata documents: JSON at an https URL, which is also the client id. MCP clients use them.
//!
//! The command line copies a document for an operator. Servers never fetch one, so that its owner cannot add redirect
//! URIs later.

use std::{
    collections::{BTreeSet, HashSet},
    env,
    fs::File,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use http::{Request, Uri, header};
use quorid_api::pem;
use quorid_directory::{AttributeSyntax, OauthSyntax};
use quorid_formats::text::read_text;
use quorid_presets::PUBLIC_AUTHORITIES;
use quorid_runtime::{http_client::Client, seams::TcpNetwork};
use serde_json::{Map, Value};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto::ring};

use crate::shared::errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _};

const FILE_HINT: &str = "--document-file FILE, with a copy of the document";

/// Where a document is read from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) url: String,
    /// Copy to read instead of the URL.
    pub(crate) file: Option<PathBuf>,
}

/// The parts of a document that an app gets.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Document {
    /// `client_name`, not validated: the operator may give another one.
    pub(crate) name: Option<String>,
    /// Valid, distinct, and at least one.
    pub(crate) redirect_uris: Vec<String>,
}

/// Reason why a document is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DocumentError {
    #[error("it is not a JSON object: {0}")]
    Json(String),
    #[error("its client_id is not its URL")]
    ClientId,
    #[error("it has a client secret, which everybody can read there")]
    Secret,
    #[error("its token_endpoint_auth_method is private_key_jwt, which needs the client's key")]
    NeedsKey,
    #[error("its token_endpoint_auth_method is neither none nor private_key_jwt")]
    Method,
    #[error("its redirect_uris are not a list of one or more addresses")]
    NoRedirectUris,
    #[error("entry {position} of its redirect_uris: {why}")]
    RedirectUri { position: usize, why: String },
    #[error("its redirect URI {0} needs https: only a loopback address may use http")]
    Unencrypted(String),
}

impl Source {
    /// Checks that `url` can be the client id of a document.
    pub(crate) fn new(url: &str, file: Option<PathBuf>) -> CommandResult<Self> {
        let is_valid =
            |syntax: AttributeSyntax| syntax.parse(url).is_ok_and(|it| it.to_string() == url);
        let has_plain_path = url.parse::<Uri>().is_ok_and(|uri| {
            uri.path() != "/" && !uri.path().split('/').any(|it| [".", ".."].contains(&it))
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
            "`{url}` cannot be the URL of a metadata document: it needs https and a path, and no user, `#` or `..`"
        );
        Err(CommandFailure::usage(why).hint("--document https://app.example.org/client.json"))
    }

    /// Fetches or reads the document. `has_key` tells whether the app gets or has a client key.
    pub(crate) async fn read(&self, has_key: bool) -> CommandResult<Document> {
        let doing = format!("cannot use the metadata document {}", self.url);
        let text = match &self.file {
            Some(file) => File::open(file).and_then(read_text).or_failure(
                CommandFailure::input,
                format!("cannot read `{}`", file.display()),
            )?,
            None => {
                let body = self.fetch().await.map_err(|it| it.after(&doing))?;
                read_text(body.as_slice()).or_failure(CommandFailure::input, &doing)?
            }
        };
        Document::parse(&self.url, &text, has_key).map_err(|why| {
            let hint = (why == DocumentError::NeedsKey).then_some("--client-key public.pem");
            CommandFailure::input(format!("{doing}: {why}")).hints(hint)
        })
    }

    async fn fetch(&self) -> CommandResult<Vec<u8>> {
        let client = Client::new(Arc::new(TcpNetwork), Some(tls()?));
        let request = Request::get(&self.url)
            .header(header::ACCEPT, "application/json")
            .header(header::USER_AGENT, "quorid");
        let body = async { client.send(request, Bytes::new()).await?.bytes().await };
        body.await.map_err(|why| {
            CommandFailure::unavailable(Cause::Unreachable, why.to_string()).hint(FILE_HINT)
        })
    }
}

/// Trusts the authorities of the system, or those in the file that `SSL_CERT_FILE` names.
fn tls() -> CommandResult<Arc<ClientConfig>> {
    let file = env::var_os("SSL_CERT_FILE").unwrap_or_else(|| PUBLIC_AUTHORITIES.into());
    let authorities = pem::authorities(Path::new(&file)).map_err(|why| {
        CommandFailure::usage(why.to_string())
            .hint("the environment variable SSL_CERT_FILE, with the authorities to trust")
            .hint(FILE_HINT)
    })?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities);
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports TLS 1.2 and 1.3")
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}

impl Document {
    /// Parses the document that was found at `url`. Ignores all keys that it does not need, such as `grant_types`.
    pub(crate) fn parse(url: &str, text: &str, has_key: bool) -> Result<Self, DocumentError> {
        let fields: Map<String, Value> =
            serde_json::from_str(text).map_err(|why| DocumentError::Json(why.to_string()))?;
        let field = |name: &str| fields.get(name).filter(|it| !it.is_null());
        if field("client_id").and_then(Value::as_str) != Some(url) {
            return Err(DocumentError::ClientId);
        }
        if field("client_secret").is_some() {
            return Err(DocumentError::Secret);
        }
        match field("token_endpoint_auth_method").map(Value::as_str) {
            None | Some(Some("none")) => {}
            Some(Some("private_key_jwt")) if has_key => {}
            Some(Some("private_key_jwt")) => return Err(DocumentError::NeedsKey),
            Some(_) => return Err(DocumentError::Method),
        }
        let listed = field("redirect_uris").and_then(Value::as_array);
        let listed = listed.filter(|it| !it.is_empty());
        let mut redirect_uris = Vec::new();
        let mut seen = HashSet::new();
        for (position, uri) in (1..).zip(listed.ok_or(DocumentError::NoRedirectUris)?) {
            let uri = uri.as_str().ok_or(DocumentError::NoRedirectUris)?;
            let uri = AttributeSyntax::RedirectUri.parse(uri).map_err(|why| {
                let why = why.to_string();
                DocumentError::RedirectUri { position, why }
            })?;
            let uri = uri.to_string();
            if is_remote_http(&uri) {
                return Err(DocumentError::Unencrypted(uri));
            }
            if seen.insert(uri.clone()) {
                redirect_uris.push(uri);
            }
        }
        let name = field("client_name").and_then(Value::as_str);
        Ok(Self {
            name: name.map(str::to_owned),
            redirect_uris,
        })
    }
}

/// Whether a redirect URI would send codes over the network without TLS (RFC 9700, section 2.6).
fn is_remote_http(uri: &str) -> bool {
    let is_loopback = |host: &str| {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host == "localhost" || address.is_ok_and(|address| address.is_loopback())
    };
    let uri = uri.to_ascii_lowercase();
    let parsed = uri.parse::<Uri>();
    uri.starts_with("http:") && !parsed.is_ok_and(|uri| uri.host().is_some_and(is_loopback))
}

/// The distinct hosts to which redirect URIs lead. A program's own scheme stands for its host, as in `editor:`.
pub(crate) fn redirect_hosts(uris: &[String]) -> Vec<String> {
    let host = |uri: &String| {
        let uri = uri.to_ascii_lowercase();
        let (scheme, rest) = uri.split_once(':').unwrap_or_default();
        if !["http", "https"].contains(&scheme) {
            return format!("{scheme}:");
        }
        let authority = rest.trim_start_matches('/').split(['/', '?']).next();
        authority.unwrap_or_default().to_owned()
    };
    Vec::from_iter(uris.iter().map(host).collect::<BTreeSet<_>>())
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

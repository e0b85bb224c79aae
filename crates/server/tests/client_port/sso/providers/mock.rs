//! A provider of OpenID Connect that tests can make misbehave. It also answers as GitHub.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex, MutexGuard},
};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use quorid_oidc::{JwtSigningAlgorithm, JwtSigningKey, SignatureNonces, generate_key, key_set};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use super::with;
use crate::{
    sso::testbed::{ISSUER, encoded},
    support::basic,
};

pub(super) const CLIENT_ID: &str = "quorid-at-acme";
pub(super) const SECRET: &str = "s3cret+with/signs";

pub(super) struct Mock {
    pub(super) issuer: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    /// Seed of the published key, which signs.
    pub(super) key: u8,
    /// Header of the tokens, instead of the right one.
    pub(super) header: Option<Value>,
    /// Whether connections are closed without an answer.
    pub(super) is_down: bool,
    /// Whether the userinfo endpoint refuses every token, as that of AD FS does.
    pub(super) refuses_userinfo: bool,
    /// Number of requests for the keys.
    pub(super) key_fetches: usize,
    /// The PKCE challenge and the claims of each code that is not redeemed yet.
    codes: HashMap<String, (String, Value)>,
    /// The claims of each access token.
    tokens: HashMap<String, Value>,
}

impl Mock {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let state = Arc::<Mutex<State>>::default();
        let mock = Self {
            issuer: issuer.clone(),
            state: Arc::clone(&state),
        };
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let _ = serve(stream, &issuer, &state).await;
            }
        });
        mock
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    /// Answers an authorization request. Returns the path of the callback.
    pub(super) fn approve(
        &self,
        request: &BTreeMap<String, String>,
        claims: &Value,
        now_s: u64,
    ) -> String {
        assert_eq!(
            (&*request["client_id"], &*request["code_challenge_method"]),
            (CLIENT_ID, "S256")
        );
        let usual = json!({ "iss": self.issuer, "aud": CLIENT_ID, "nonce": request["nonce"], "auth_time": now_s, "iat": now_s, "exp": now_s + 300 });
        let code = format!("code-{}", request["state"]);
        self.state().codes.insert(
            code.clone(),
            (
                request["code_challenge"].clone(),
                with(usual, claims.clone()),
            ),
        );
        let query = encoded(&[("code", &code), ("state", &request["state"])]);
        format!(
            "{}?{query}",
            request["redirect_uri"]
                .strip_prefix(ISSUER)
                .expect("at the issuer")
        )
    }

    pub(super) fn keys(&self) -> Value {
        self.state().keys()
    }
}

impl State {
    fn keys(&self) -> Value {
        key_set(&[key(self.key).public().clone()])
    }

    pub(super) fn sign(&self, claims: &Value) -> String {
        sign(self.key, self.header.clone(), claims)
    }

    fn answer(
        &mut self,
        issuer: &str,
        path: &str,
        authorization: &str,
        form: &HashMap<String, String>,
    ) -> (u16, Value) {
        let field = |name: &str| form.get(name).map_or("", String::as_str);
        let claims = authorization
            .strip_prefix("Bearer ")
            .and_then(|token| self.tokens.get(token))
            .cloned()
            .unwrap_or_default();
        let has_secret = authorization == basic(&format!("{CLIENT_ID}:s3cret%2Bwith%2Fsigns"))
            || field("client_secret") == SECRET;
        let document = match path {
            _ if let Some(tenant) = path.strip_suffix("/.well-known/openid-configuration") => {
                json!({
                    "issuer": format!("{issuer}{tenant}"),
                    "authorization_endpoint": format!("{issuer}/authorize"),
                    "token_endpoint": format!("{issuer}/token"),
                    "userinfo_endpoint": format!("{issuer}/userinfo"),
                    "jwks_uri": format!("{issuer}/keys"),
                })
            }
            "/keys" => {
                self.key_fetches += 1;
                self.keys()
            }
            "/token" | "/login/oauth/access_token" if !has_secret => {
                return (401, json!({ "error": "invalid_client" }));
            }
            "/token" | "/login/oauth/access_token" => {
                let challenge = BASE64_URL_SAFE_NO_PAD
                    .encode(digest(&SHA256, field("code_verifier").as_bytes()));
                let Some((_, claims)) = self
                    .codes
                    .remove(field("code"))
                    .filter(|issued| issued.0 == challenge)
                else {
                    return (400, json!({ "error": "invalid_grant" }));
                };
                self.tokens.insert(field("code").to_owned(), claims.clone());
                json!({ "id_token": self.sign(&claims), "access_token": field("code") })
            }
            "/userinfo" if self.refuses_userinfo => return (401, Value::Null),
            "/userinfo" => json!({ "sub": claims["sub"], "department": "Sales" }),
            "/api/v3/user" => claims["user"].clone(),
            "/api/v3/user/emails" => claims["emails"].clone(),
            "/api/v3/user/orgs" => claims["orgs"].clone(),
            _ => return (404, Value::Null),
        };
        (200, document)
    }
}

fn key(seed: u8) -> JwtSigningKey {
    let pkcs8 = generate_key(JwtSigningAlgorithm::Es256, &mut |bytes| {
        bytes.fill(seed + 1)
    });
    JwtSigningKey::from_pkcs8(JwtSigningAlgorithm::Es256, &pkcs8, SignatureNonces::Random)
        .expect("a key")
}

/// Signs the claims that are not null with the key of this seed.
pub(super) fn sign(seed: u8, header: Option<Value>, claims: &Value) -> String {
    let (key, mut claims) = (key(seed), claims.as_object().expect("an object").clone());
    claims.retain(|_, value| !value.is_null());
    let header = header.unwrap_or(json!({ "alg": "ES256", "kid": key.public().id() }));
    let signed = [header, claims.into()]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".");
    format!(
        "{signed}.{}",
        BASE64_URL_SAFE_NO_PAD.encode(key.signature(signed.as_bytes()))
    )
}

async fn serve(mut stream: TcpStream, issuer: &str, state: &Mutex<State>) -> std::io::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    let header = |name: &str| {
        head.lines()
            .find_map(|line| line.strip_prefix(name))
            .unwrap_or_default()
    };
    let mut body = vec![0; header("content-length: ").parse().unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    let (path, form) = (
        head.split([' ', '?']).nth(1).unwrap_or_default(),
        form_urlencoded::parse(&body).into_owned().collect(),
    );
    let (status, document) = match &mut *state.lock().expect("no panic") {
        state if state.is_down => return Ok(()),
        state => state.answer(issuer, path, header("authorization: "), &form),
    };
    let body = document.to_string();
    stream
        .write_all(
            format!(
                "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            )
            .as_bytes(),
        )
        .await
}

//! Tokens that are bound to a key (DPoP).

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use quorid_oidc::{
    JwtSigningAlgorithm, JwtSigningKey, OidcIssuerUrl, ProofKey, ProofTarget, SignatureNonces,
    generate_key,
};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::{Apis, BILLING, Client, ISSUER, SsoTestbed, document, encoded, refresh, text};
use crate::{sso::providers::with, support::basic};

const TOKEN: &str = "/oauth2/token";
const USERINFO: &str = "/oauth2/userinfo";

pub(super) struct Key(JwtSigningKey);

impl Key {
    pub(super) fn new(seed: u8) -> Self {
        let algorithm = JwtSigningAlgorithm::Es256;
        let pkcs8 = generate_key(algorithm, &mut |bytes| bytes.fill(seed));
        Self(JwtSigningKey::from_pkcs8(algorithm, &pkcs8, SignatureNonces::Random).expect("a key"))
    }

    pub(super) fn thumbprint(&self) -> &str {
        self.0.public().id()
    }

    /// A proof for a POST to this path, with changes of its header and its claims.
    fn changed_proof(&self, apis: &Apis, path: &str, header: Value, claims: Value) -> String {
        let now_s = apis.servers[0].server.service().time().0 / 1_000;
        let header = with(
            json!({"typ": "dpop+jwt", "alg": "ES256", "jwk": self.0.public().to_jwk()}),
            header,
        );
        let claims = with(
            json!({"jti": "1", "htm": "POST", "htu": format!("{ISSUER}{path}"), "iat": now_s}),
            claims,
        );
        let signed = [header, claims]
            .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        format!(
            "{signed}.{}",
            BASE64_URL_SAFE_NO_PAD.encode(self.0.signature(signed.as_bytes()))
        )
    }

    pub(super) fn proof(&self, apis: &Apis, path: &str) -> String {
        self.changed_proof(apis, path, json!({}), json!({}))
    }
}

/// Sends a form of a client with these proofs, and returns the answer.
pub(super) async fn post(
    apis: &Apis,
    client: &Client,
    path: &str,
    form: &str,
    proofs: &[&str],
) -> Value {
    let login = basic(&format!(
        "{}:{}",
        client.client_id,
        client.secret.as_deref().unwrap_or_default()
    ));
    let mut headers = vec![("authorization", login.as_str())];
    headers.extend(proofs.iter().map(|proof| ("dpop", *proof)));
    document(&apis.http().send("POST", path, &headers, form).await).1
}

async fn log_in(apis: &Apis, app: &Client, key: &Key) -> Value {
    let code = apis
        .browser_of_ana()
        .await
        .open(&app.authorization(&[]))
        .await
        .code();
    post(
        apis,
        app,
        TOKEN,
        &app.redemption(&code, &[]),
        &[&key.proof(apis, TOKEN)],
    )
    .await
}

async fn refresh_by(apis: &Apis, app: &Client, tokens: &Value, key: &Key) -> Value {
    let form = encoded(&[
        ("grant_type", "refresh_token"),
        ("refresh_token", text(&tokens["refresh_token"])),
    ]);
    post(apis, app, TOKEN, &form, &[&key.proof(apis, TOKEN)]).await
}

async fn machine_token(apis: &Apis, proofs: &[&str]) -> Value {
    let form = encoded(&[("grant_type", "client_credentials"), ("resource", BILLING)]);
    post(apis, &apis.reports, TOKEN, &form, proofs).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proof_holds_for_exactly_a_minute_before_and_after_its_time() {
    let apis = Apis::start().await;
    let proof = Key::new(1).changed_proof(&apis, TOKEN, json!({}), json!({"iat": 1_000}));
    let issuer = OidcIssuerUrl::parse(ISSUER).expect("an issuer");
    for (now_ms, holds) in [
        (939_999, false),
        (940_000, true),
        (1_060_000, true),
        (1_060_001, false),
    ] {
        let target = ProofTarget {
            method: "POST",
            path: TOKEN,
            access_token: None,
        };
        let verified = ProofKey::verify(&[proof.as_bytes()], &issuer, target, now_ms);
        assert_eq!(verified.is_ok(), holds, "{now_ms}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_fresh_proof_for_this_request_binds_a_token() {
    let apis = Apis::start().await;
    let key = Key::new(1);
    let now_s = apis.servers[0].server.service().time().0 / 1_000;
    for claims in [
        json!({}),
        json!({"htu": "HTTPS://ID.example.org:443/oauth2/token?a#b"}),
        json!({"iat": now_s - 20}),
    ] {
        let tokens = machine_token(
            &apis,
            &[&key.changed_proof(&apis, TOKEN, json!({}), claims)],
        )
        .await;
        for claims in [
            apis.claims(&tokens).await,
            apis.introspect(&apis.billing, &tokens).await,
        ] {
            assert_eq!(claims["cnf"], json!({"jkt": key.thumbprint()}));
        }
        assert_eq!(tokens["token_type"], "DPoP");
    }
    let private = with(key.0.public().to_jwk(), json!({"d": "AA"}));
    for (header, claims, cause) in [
        (json!({}), json!({"htm": "GET"}), "htm"),
        (
            json!({}),
            json!({"htu": format!("{ISSUER}{USERINFO}")}),
            "htu",
        ),
        (
            json!({}),
            json!({"htu": format!("{ISSUER}.example.net{TOKEN}")}),
            "htu",
        ),
        (json!({}), json!({"iat": now_s - 62}), "60 seconds"),
        (json!({}), json!({"iat": now_s + 300}), "60 seconds"),
        (json!({}), json!({"jti": null}), "jti"),
        (json!({}), json!({"jti": "a".repeat(9_000)}), "8192 bytes"),
        (json!({"typ": "JWT"}), json!({}), "dpop+jwt"),
        (json!({"alg": "none"}), json!({}), "not signed"),
        (
            json!({"jwk": Key::new(2).0.public().to_jwk()}),
            json!({}),
            "not signed",
        ),
        (json!({"jwk": private}), json!({}), "public key"),
    ] {
        let answer =
            machine_token(&apis, &[&key.changed_proof(&apis, TOKEN, header, claims)]).await;
        assert_eq!(answer["error"], "invalid_dpop_proof", "{cause}");
        assert!(
            text(&answer["error_description"]).contains(cause),
            "{cause}: {answer}"
        );
    }
    let proof = key.proof(&apis, TOKEN);
    assert_eq!(
        machine_token(&apis, &[&proof, &proof]).await["error"],
        "invalid_dpop_proof"
    );

    for service in ["reports", "billing"] {
        assert_eq!(machine_token(&apis, &[]).await["token_type"], "Bearer");
        apis.set(service, "needs_dpop", "true").await;
        assert_eq!(
            machine_token(&apis, &[]).await["error"],
            "invalid_dpop_proof"
        );
        assert_eq!(machine_token(&apis, &[&proof]).await["token_type"], "DPoP");
        apis.set(service, "needs_dpop", "false").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn userinfo_takes_a_bound_token_only_with_the_proof_of_its_key_at_any_server() {
    let apis = Apis::with(SsoTestbed::start_three().await).await;
    let key = Key::new(1);
    let bound = log_in(&apis, &apis.gitea, &key).await;
    let bound = text(&bound["access_token"]);
    let unbound = apis.log_in(&apis.gitea, &[]).await;
    let unbound = text(&unbound["access_token"]);
    let proof = |key: &Key, token: &str| {
        let claims = json!({"htm": "GET", "ath": BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, token.as_bytes()))});
        key.changed_proof(&apis, USERINFO, json!({}), claims)
    };
    for (scheme, token, proof, error) in [
        ("DPoP", bound, proof(&key, bound), None),
        ("Bearer", bound, proof(&key, bound), Some("invalid_token")),
        (
            "DPoP",
            bound,
            proof(&Key::new(2), bound),
            Some("invalid_token"),
        ),
        (
            "DPoP",
            bound,
            proof(&key, unbound),
            Some("invalid_dpop_proof"),
        ),
        ("DPoP", bound, String::new(), Some("invalid_dpop_proof")),
        ("DPoP", unbound, proof(&key, unbound), Some("invalid_token")),
    ] {
        let headers = [
            ("authorization", &*format!("{scheme} {token}")),
            ("dpop", &proof),
        ];
        let response = apis.http[2].send("GET", USERINFO, &headers, "").await;
        let (status, answer) = document(&response);
        assert_eq!(
            (status, answer["error"].as_str()),
            (error.map_or(200, |_| 401), error),
            "{answer}"
        );
        let challenge = response.headers().get("www-authenticate");
        assert_eq!(
            challenge.is_some_and(|text| text.as_bytes().starts_with(b"DPoP ")),
            error.is_some()
        );
    }

    apis.set("ana", "disabled", "true").await;
    let headers = [
        ("authorization", &*format!("DPoP {bound}")),
        ("dpop", &proof(&key, bound)),
    ];
    let response = apis.http[2].send("GET", USERINFO, &headers, "").await;
    assert!(
        response.headers()["www-authenticate"]
            .as_bytes()
            .starts_with(b"DPoP ")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stolen_refresh_token_of_a_public_app_neither_works_nor_ends_the_login() {
    let apis = Apis::start().await;
    let [key, thief] = [1, 2].map(Key::new);
    let first = log_in(&apis, &apis.cli, &key).await;
    let second = refresh_by(&apis, &apis.cli, &first, &key).await;
    let retry = refresh_by(&apis, &apis.cli, &first, &key).await;
    assert_eq!(
        text(&retry["refresh_token"]),
        text(&second["refresh_token"])
    );
    apis.pass_s(30);
    for tokens in [&first, &second] {
        assert_eq!(
            refresh_by(&apis, &apis.cli, tokens, &thief).await["error"],
            "invalid_grant"
        );
        assert_eq!(
            refresh(&apis, &apis.cli, tokens, &[]).await["error"],
            "invalid_dpop_proof"
        );
    }
    assert_eq!(
        refresh_by(&apis, &apis.cli, &second, &key).await["token_type"],
        "DPoP"
    );

    // An app with a secret may change its key (RFC 9449, section 5).
    let tokens = log_in(&apis, &apis.gitea, &key).await;
    assert_eq!(
        refresh_by(&apis, &apis.gitea, &tokens, &thief).await["token_type"],
        "DPoP"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_is_bound_by_the_thumbprint_in_its_request() {
    let apis = Apis::start().await;
    let [key, thief] = [1, 2].map(Key::new);
    let request = apis.cli.authorization(&[("dpop_jkt", key.thumbprint())]);
    let form = apis.cli.redemption(
        &apis.browser_of_ana().await.open(&request).await.code(),
        &[],
    );
    assert_eq!(
        post(&apis, &apis.cli, TOKEN, &form, &[]).await["error"],
        "invalid_dpop_proof"
    );
    assert_eq!(
        post(
            &apis,
            &apis.cli,
            TOKEN,
            &form,
            &[&thief.proof(&apis, TOKEN)]
        )
        .await["error"],
        "invalid_grant"
    );
    assert_eq!(
        post(&apis, &apis.cli, TOKEN, &form, &[&key.proof(&apis, TOKEN)]).await["token_type"],
        "DPoP"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_retry_nor_an_introspection_gets_around_the_key_of_a_public_app() {
    let apis = Apis::start().await;
    let app = &apis.cli;
    let [key, thief] = [1, 2].map(|seed| Key::new(seed).proof(&apis, TOKEN));
    let code = apis
        .browser_of_ana()
        .await
        .open(&app.authorization(&[]))
        .await
        .code();
    let form = app.redemption(&code, &[]);
    let tokens = post(&apis, app, TOKEN, &form, &[&key]).await;

    for proofs in [&[][..], &[thief.as_str()]] {
        assert_eq!(
            post(&apis, app, TOKEN, &form, proofs).await["error"],
            "invalid_grant"
        );
    }
    let retry = post(&apis, app, TOKEN, &form, &[&key]).await;
    assert_eq!(
        text(&retry["refresh_token"]),
        text(&tokens["refresh_token"])
    );
    assert_eq!(
        apis.introspect(app, &tokens).await,
        json!({"active": false})
    );
    let refresh_token = json!({"access_token": tokens["refresh_token"]});
    assert_eq!(
        apis.introspect(app, &refresh_token).await,
        json!({"active": false})
    );
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        true
    );
}

//! Fuzz target `sso_requests`: everything that browsers, apps, machines and providers send for
//! single sign-on.

use std::sync::LazyLock;

use base64::{
    Engine as _,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD},
};
use serde_json::{Map, Value, json};

use crate::{
    ACCESS_TOKEN_TYPE, ApiRequest, AuthorizationCode, AuthorizationResponse, ClusterSecret,
    DeviceAuthorizationRequest, DeviceLoginUserCode, JwtSigningAlgorithm, JwtSigningKey,
    JwtVerificationKey, OauthAccessTokenClaims, OauthAuthorizationError, OauthAuthorizationRequest,
    OauthGrantToRedeem, OauthRedirectTarget, OauthTokenRequest, OidcAppRegistration, OidcIssuerUrl,
    OidcLogoutRequest, PendingAuthorization, ProofKey, ProofTarget, PushedRequest,
    PushedSubmission, RegistrationRequest, SignatureNonces, TOKEN_PATH, TokenSubmission,
    assertion::JWT_BEARER, bearer_token, closest_redirect_uri, first_difference, generate_key,
    provider, redirect_uri_matches, token::TOKEN_EXCHANGE_GRANT, verify,
};

pub(crate) const NOW_MS: u64 = 1_800_000_000_000;
const ISSUER: &str = "https://id.example.org";
const REDIRECT_URIS: [&str; 3] = [
    "https://a.example/cb?x=1",
    "http://localhost:8000/cb",
    "app.immich:///oauth-callback",
];

/// Key that signs fuzzed JWTs, so that the checks behind the signature are reached.
pub(crate) static KEY: LazyLock<JwtSigningKey> = LazyLock::new(|| signing_key(1));
static OTHER_KEY: LazyLock<JwtSigningKey> = LazyLock::new(|| signing_key(2));

/// Runs one fuzz input. Its first byte selects the decoder. The other bytes are one text, or two
/// texts with a line feed between them.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    let text = String::from_utf8_lossy(bytes);
    let (first, second) = text.split_once('\n').unwrap_or((&text, ""));
    match kind % 16 {
        0 => check_authorization(bytes),
        1 => {
            let form = || form_urlencoded::parse(second.as_bytes());
            let header = Some(first).filter(|header| !header.is_empty());
            check_token_request(header, second.as_bytes());
            let _ = TokenSubmission::parse(header, form());
            let _ = DeviceAuthorizationRequest::parse(header, form());
            let _ = bearer_token(header, form());
        }
        2 => check_logout(bytes),
        3 => check_secrets(&text, bytes),
        4 => {
            if let Ok(code) = DeviceLoginUserCode::parse(&text) {
                assert_eq!(DeviceLoginUserCode::parse(&code.to_string()), Ok(code));
            }
        }
        5 => {
            if let Ok(issuer) = OidcIssuerUrl::parse(&text) {
                assert_eq!(issuer.as_str(), text);
                assert!(text[8..].starts_with(issuer.host()));
            }
        }
        6 => {
            assert_eq!(
                redirect_uri_matches(first, second),
                redirect_uri_matches(second, first)
            );
            assert!(!first_difference(first, second).is_empty());
            assert!(closest_redirect_uri(&[first.to_owned()], second).is_some());
        }
        7 => {
            if let Some(key) = JwtVerificationKey::from_bytes(bytes) {
                assert_eq!(key.to_bytes(), bytes);
            }
            for algorithm in JwtSigningAlgorithm::ALL {
                let _ = JwtSigningKey::from_pkcs8(algorithm, bytes, SignatureNonces::Random);
            }
        }
        8 => check_assertion(first, second),
        9 => check_access_token(&text),
        10 => check_registration(bytes),
        11 => check_client_key(bytes),
        12 => provider::fuzzing::check_token(first, second),
        13 => provider::fuzzing::check_documents(bytes),
        14 => check_proof(first, second),
        _ => check_pushed_request(&text),
    }
}

pub(crate) fn issuer() -> OidcIssuerUrl {
    OidcIssuerUrl::parse(ISSUER).expect("a valid issuer")
}

fn signing_key(byte: u8) -> JwtSigningKey {
    let algorithm = JwtSigningAlgorithm::Es256;
    let private = generate_key(algorithm, &mut |bytes| bytes.fill(byte));
    JwtSigningKey::from_pkcs8(algorithm, &private, SignatureNonces::Random).expect("a valid key")
}

/// Returns a JWT with a valid signature of [`KEY`]. Header and claims need not be JSON.
pub(crate) fn sign(header: &str, claims: &str) -> String {
    let signed = [header, claims]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let signature = BASE64_URL_SAFE_NO_PAD.encode(KEY.signature(signed.as_bytes()));
    format!("{signed}.{signature}")
}

fn app() -> OidcAppRegistration {
    OidcAppRegistration {
        client_id: "a".to_owned(),
        name: "A".to_owned(),
        redirect_uris: REDIRECT_URIS.map(str::to_owned).to_vec(),
        allows_path_wildcards: false,
        logout_uris: REDIRECT_URIS.map(str::to_owned).to_vec(),
        is_public: false,
        needs_pkce: false,
        may_refresh: true,
        asks_consent: false,
    }
}

/// Checks that the browser is sent to a registered address, and that the address fits into a
/// header.
fn check_target(target: &OauthRedirectTarget) {
    let is_registered = |uri: &&str| redirect_uri_matches(uri, &target.redirect_uri);
    assert!(REDIRECT_URIS.iter().any(is_registered), "{target:?}");
    match target.success(&issuer(), "code") {
        AuthorizationResponse::Redirect { location } => check_location(&location),
        AuthorizationResponse::FormPost { action, .. } => {
            assert_eq!(action, target.redirect_uri)
        }
    }
}

fn check_location(location: &str) {
    assert!(
        location.bytes().all(|byte| byte.is_ascii_graphic()),
        "{location}"
    );
}

fn check_authorization(bytes: &[u8]) {
    let Ok(request) = OauthAuthorizationRequest::parse(form_urlencoded::parse(bytes)) else {
        return;
    };
    check_api(&request.api(), bytes);
    match request.check(&app()) {
        Ok(request) => {
            check_target(&request.target);
            let secret = ClusterSecret::new([1; 32]);
            let pending = PendingAuthorization {
                request,
                received_at_ms: NOW_MS,
            };
            let sealed = pending.seal(&secret, [2; 32]);
            assert_eq!(
                PendingAuthorization::open(&secret, &sealed, NOW_MS),
                Ok(pending)
            );
        }
        Err(OauthAuthorizationError::Page(fault)) => {
            let _ = (fault.to_string(), fault.difference());
        }
        Err(OauthAuthorizationError::Redirect { target, .. }) => check_target(&target),
    }
}

/// The values of a parameter in a form. An empty one counts as omitted.
fn values(form: &[u8], name: &str) -> Vec<String> {
    let pairs =
        form_urlencoded::parse(form).filter(|(has, value)| has == name && !value.is_empty());
    pairs.map(|(_, value)| value.into_owned()).collect()
}

/// Checks that no `resource` or `audience` of a form is dropped, and that no scope is made up.
fn check_api(api: &ApiRequest, form: &[u8]) {
    if let Ok(targets) = &api.targets {
        assert_eq!(
            *targets,
            [values(form, "resource"), values(form, "audience")].concat()
        );
    }
    let sent = values(form, "scope").join(" ");
    for scope in &api.scopes {
        assert!(!scope.is_empty() && sent.split(' ').any(|word| word == scope));
    }
}

fn check_token_request(header: Option<&str>, form: &[u8]) {
    let Ok(request) = OauthTokenRequest::parse(header, form_urlencoded::parse(form)) else {
        return;
    };
    assert!(!request.client.client_id.is_empty());
    check_api(&request.api, form);
    if let Some(assertion) = &request.client.assertion {
        assert!(header.is_none() && values(form, "client_secret").is_empty());
        let keys = [OTHER_KEY.public().clone()];
        assert!(assertion.signed_with(&keys).is_err());
    }
    if let OauthGrantToRedeem::TokenExchange {
        subject_token,
        issued_type,
    } = &request.grant
    {
        assert_eq!(values(form, "subject_token"), [subject_token.expose()]);
        assert!(values(form, "actor_token").is_empty());
        assert!(
            values(form, "requested_token_type")
                .iter()
                .all(|value| value == issued_type)
        );
    }
}

fn assertion_form(assertion: &str) -> String {
    format!(
        "grant_type=client_credentials&client_assertion_type={JWT_BEARER}&client_assertion={assertion}"
    )
}

/// Checks that a signed client assertion is accepted only for this issuer, from its client, and for
/// about an hour.
fn check_assertion(header: &str, claims: &str) {
    let form = assertion_form(&sign(header, claims));
    let Ok(request) = OauthTokenRequest::parse(None, form_urlencoded::parse(form.as_bytes()))
    else {
        return;
    };
    let assertion = request.client.assertion.expect("the form has an assertion");
    let keys = [OTHER_KEY.public().clone(), KEY.public().clone()];
    let Ok((signed, key)) = assertion.signed_with(&keys) else {
        return;
    };
    assert_eq!(key, KEY.public());
    let Ok(verified) = signed.verify(&issuer(), false, NOW_MS) else {
        return;
    };
    assert!((NOW_MS..=NOW_MS + 61 * 60_000).contains(&verified.expires_at_ms));
    let claims: Value = serde_json::from_str(claims).expect("accepted claims are JSON");
    assert_eq!(claims["iss"], request.client.client_id);
    assert_eq!(claims["sub"], request.client.client_id);
    assert!(claims["aud"] == ISSUER || claims["aud"] == json!([ISSUER]));
    assert!(!verified.id.is_empty() && claims["jti"] == verified.id);
    // The verifier skips unknown members, also those that a map cannot hold, such as 1e999.
    if let Ok(header) = serde_json::from_str::<Map<String, Value>>(header) {
        let header = Value::Object(header);
        assert_eq!(header["alg"], "ES256");
        assert!(header["crit"].is_null() && header["typ"] != ACCESS_TOKEN_TYPE);
    }
}

/// Checks that a proof is accepted only for its request, and names the key that has signed it.
fn check_proof(header: &str, claims: &str) {
    let target = ProofTarget {
        method: "POST",
        path: TOKEN_PATH,
        access_token: None,
    };
    let verify = |proof: &str| ProofKey::verify(&[proof.as_bytes()], &issuer(), target, NOW_MS);
    let _ = verify(header);
    let Ok(key) = verify(&sign(header, claims)) else {
        return;
    };
    assert_eq!(key.expect("there is a proof").as_str(), KEY.public().id());
    let claims: Value = serde_json::from_str(claims).expect("accepted claims are JSON");
    assert_eq!(claims["htm"], "POST");
    assert!(
        claims["htu"]
            .as_str()
            .is_some_and(|url| url.contains(TOKEN_PATH))
    );
}

/// Checks that a pushed request comes back from its `request_uri` as it went in, and that no other
/// text is one.
fn check_pushed_request(form: &str) {
    let secret = ClusterSecret::new([7; 32]);
    assert_eq!(PushedRequest::open(&secret, form), None);
    let submission = PushedSubmission::parse(None, form_urlencoded::parse(form.as_bytes()));
    let Some(request) = submission
        .ok()
        .and_then(|pushed| pushed.request.check(&app()).ok())
    else {
        return;
    };
    let pushed = PushedRequest {
        id: String::new(),
        expires_at_ms: NOW_MS,
        request,
    };
    let response = pushed.response(&secret, [0; 32]);
    let uri = response["request_uri"].as_str().expect("a text");
    assert_eq!(PushedRequest::open(&secret, uri), Some(pushed));
}

fn proof_seeds() -> Vec<(u8, String)> {
    let header = json!({"typ": "dpop+jwt", "alg": "ES256", "jwk": KEY.public().to_jwk()});
    let claims =
        json!({"jti": "1", "htm": "POST", "htu": issuer().url(TOKEN_PATH), "iat": NOW_MS / 1_000});
    let requests = login_seeds().into_iter().filter(|(kind, _)| *kind == 0);
    requests
        .map(|(_, form)| (15, form))
        .chain([(14, format!("{header}\n{claims}"))])
        .collect()
}

fn verify_access_token(claims: &str) -> Option<OauthAccessTokenClaims> {
    let header = json!({ "alg": "ES256", "kid": KEY.public().id(), "typ": ACCESS_TOKEN_TYPE });
    let token = sign(&header.to_string(), claims);
    OauthAccessTokenClaims::verify(&token, &issuer(), &[KEY.public().clone()]).ok()
}

/// Checks that the claims of an accepted access token are of this issuer, and mean the same when
/// they are signed again.
fn check_access_token(claims: &str) {
    let Some(token) = verify_access_token(claims) else {
        return;
    };
    let sent: Value = serde_json::from_str(claims).expect("accepted claims are JSON");
    let written = Value::Object(token.claims(&issuer()));
    for name in ["iss", "sub", "aud", "client_id", "rev", "exp"] {
        assert_eq!(written[name], sent[name], "{name}");
    }
    assert_eq!(verify_access_token(&written.to_string()), Some(token));
}

/// Checks that a registration gets a public app only, and no redirect URI that the app lacks.
fn check_registration(body: &[u8]) {
    let Ok(request) = RegistrationRequest::parse(body) else {
        return;
    };
    let public = OidcAppRegistration {
        client_id: "public".to_owned(),
        is_public: true,
        needs_pkce: true,
        ..app()
    };
    let apps = [app(), public];
    let Ok(chosen) = request.choose(apps.iter()) else {
        return;
    };
    let response = request.response(chosen);
    assert_eq!(response["client_id"], "public");
    let uris = response["redirect_uris"].as_array().expect("a list");
    assert!(!uris.is_empty());
    for uri in uris {
        let uri = uri.as_str().expect("a text");
        assert!(
            REDIRECT_URIS
                .iter()
                .any(|registered| redirect_uri_matches(registered, uri)),
            "{uri}"
        );
    }
}

/// Checks that an accepted `SubjectPublicKeyInfo` is a well-formed key, which does not verify a
/// made-up signature.
fn check_client_key(der: &[u8]) {
    if let Some(key) = JwtVerificationKey::from_spki(&BASE64_STANDARD.encode(der)) {
        assert!(!key.verifies(b"message", &[7; 64]) && !key.verifies(b"message", &[7; 256]));
        assert_eq!(JwtVerificationKey::from_bytes(&key.to_bytes()), Some(key));
    }
}

fn check_logout(bytes: &[u8]) {
    if let Ok(request) = OidcLogoutRequest::parse(form_urlencoded::parse(bytes))
        && let Some(location) = request.location(&app())
    {
        check_location(&location);
    }
}

/// Checks that fuzz input is never accepted as an encrypted or signed value.
fn check_secrets(text: &str, bytes: &[u8]) {
    let secret = ClusterSecret::new([1; 32]);
    assert!(AuthorizationCode::open(&secret, text, NOW_MS).is_err());
    assert!(secret.unwrap_bytes("key", bytes).is_none());
    let point = [&[2, 4], &[7; 64][..]].concat();
    let key = JwtVerificationKey::from_bytes(&point).expect("the form of a P-256 key");
    assert_eq!(verify(text, "JWT", &[key]), None);
}

/// Valid inputs, from which the fuzzer starts.
pub fn seeds() -> Vec<Vec<u8>> {
    let texts = login_seeds()
        .into_iter()
        .chain(api_seeds())
        .chain(proof_seeds())
        .chain(provider::fuzzing::seeds());
    let texts = texts.map(|(kind, text)| [&[kind], text.as_bytes()].concat());
    texts
        .chain(client_keys().map(|der| [&[11], &der[..]].concat()))
        .collect()
}

fn login_seeds() -> Vec<(u8, String)> {
    let challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
    let request =
        "client_id=a&response_type=code&scope=openid+email&state=s&nonce=n&prompt=login&max_age=5";
    vec![
        (0, format!("{request}&redirect_uri=http%3A%2F%2Flocalhost%3A1%2Fcb&response_mode=form_post")),
        (0, format!("{request}&redirect_uri=https%3A%2F%2Fa.example%2Fcb%3Fx%3D1")),
        (
            0,
            format!(
                "{request}&redirect_uri=app.immich%3A%2F%2F%2Foauth-callback&code_challenge={challenge}\
                 &code_challenge_method=S256&ui_locales=de&acr_values=mfa&login_hint=ana&response_mode=fragment"
            ),
        ),
        (1, "Basic YTpi\ngrant_type=authorization_code&code=c&redirect_uri=u&code_verifier=v".to_owned()),
        (1, "\nclient_id=a&client_secret=b&grant_type=refresh_token&refresh_token=r&scope=email".to_owned()),
        (1, "Basic YTpi\ntoken=t&token_type_hint=access_token".to_owned()),
        (1, "Bearer t\naccess_token=t".to_owned()),
        (
            1,
            "\nclient_id=a&grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Adevice_code&device_code=d"
                .to_owned(),
        ),
        (2, "post_logout_redirect_uri=https%3A%2F%2Fa.example%2Fcb%3Fx%3D1&state=s&id_token_hint=t".to_owned()),
        (3, "eyJhbGciOiJFUzI1NiIsImtpZCI6IiIsInR5cCI6IkpXVCJ9.e30.AAAA".to_owned()),
        (4, "bcdf-ghjk".to_owned()),
        (5, "https://id.example.org:8443".to_owned()),
        (6, "https://a.example:1/cb?x\nhttp://[::1]:5/cb/".to_owned()),
        (7, format!("\u{2}\u{4}{}", "a".repeat(64))),
    ]
}

fn api_seeds() -> Vec<(u8, String)> {
    let api = "scope=openid+billing:read&resource=https://b.example&audience=b";
    let urn = "urn:ietf:params:oauth:token-type";
    let exchange = format!(
        "grant_type={TOKEN_EXCHANGE_GRANT}&subject_token=t&subject_token_type={urn}:access_token\
         &requested_token_type={urn}:jwt&actor_token="
    );
    let now_s = NOW_MS / 1_000;
    let plain = json!({ "iss": "a", "sub": "a", "aud": ISSUER, "jti": "j", "exp": now_s + 60 });
    let full = json!({
        "iss": "a", "sub": "a", "aud": [ISSUER], "jti": "j", "iat": now_s, "nbf": 1.5, "exp": now_s + 3_600,
    });
    let header = r#"{"alg":"ES256"}"#;
    let full_header = r#"{"alg":"ES256","kid":"k","typ":"client-authentication+jwt","crit":null}"#;
    let of_user = json!({
        "iss": ISSUER, "sub": "ana@example.org", "account_id": "1", "aud": issuer().url(crate::USERINFO_PATH),
        "client_id": "a", "scope": "openid email", "sid": "s", "grant_id": "g", "jti": "j", "iat": 1, "exp": 2,
    });
    let exchanged = json!({
        "iss": ISSUER, "sub": "1", "aud": "https://b.example", "client_id": "a", "scope": "email billing:read",
        "credential_id": "c", "rev": 7, "jti": "j", "iat": 1, "exp": 2,
        "act": { "sub": "2", "client_id": "b", "act": { "sub": "3", "client_id": "c" } },
    });
    let registration = json!({
        "client_name": "A", "redirect_uris": ["http://localhost:1/cb", REDIRECT_URIS[2]],
    });
    vec![
        (
            0,
            format!("client_id=a&response_type=code&redirect_uri=http://localhost:1/cb&{api}"),
        ),
        (
            1,
            format!("Basic YTpi\ngrant_type=client_credentials&{api}"),
        ),
        (1, format!("Basic YTpi\n{exchange}&{api}")),
        (
            1,
            format!(
                "\nclient_id=a&{}",
                assertion_form(&sign(header, &plain.to_string()))
            ),
        ),
        (8, format!("{header}\n{plain}")),
        (8, format!("{full_header}\n{full}")),
        (9, of_user.to_string()),
        (9, exchanged.to_string()),
        (10, registration.to_string()),
    ]
}

/// A P-256 key and an RSA key, each as a `SubjectPublicKeyInfo`.
fn client_keys() -> [Vec<u8>; 2] {
    let decode = |text| BASE64_STANDARD.decode(text).expect("base64");
    let p256 = decode("MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgA=");
    let rsa = decode("MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA");
    [
        [&p256[..], &KEY.public().to_bytes()[1..]].concat(),
        [&rsa[..], &[0xc5; 256], &[2, 3, 1, 0, 1]].concat(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_corpus_passes() {
        quorid_corpus::replay("sso_requests", check, seeds);
    }

    /// A seed that is refused would leave the checks of its decoder unreached.
    #[test]
    fn the_seeds_for_apis_are_accepted() {
        for (kind, text) in api_seeds() {
            let (first, second) = text.split_once('\n').unwrap_or_default();
            let request = |header, form: &str| {
                OauthTokenRequest::parse(header, form_urlencoded::parse(form.as_bytes()))
            };
            let is_accepted = match kind {
                0 => OauthAuthorizationRequest::parse(form_urlencoded::parse(text.as_bytes()))
                    .is_ok_and(|request| {
                        request.check(&app()).is_ok() && request.api().targets.is_ok()
                    }),
                1 => request(Some(first).filter(|first| !first.is_empty()), second).is_ok(),
                8 => {
                    let client = request(None, &assertion_form(&sign(first, second)))
                        .unwrap()
                        .client;
                    let keys = [KEY.public().clone()];
                    let (signed, _) = client.assertion.unwrap().signed_with(&keys).unwrap();
                    signed.verify(&issuer(), false, NOW_MS).is_ok()
                }
                9 => verify_access_token(&text).is_some(),
                _ => RegistrationRequest::parse(text.as_bytes()).is_ok(),
            };
            assert!(is_accepted, "{text}");
        }
        for der in client_keys() {
            assert!(JwtVerificationKey::from_spki(&BASE64_STANDARD.encode(der)).is_some());
        }
    }

    /// A simple fuzzer for ordinary test runs: replaces, removes or repeats bytes at pseudo-random
    /// positions. libFuzzer is more thorough, but only `make fuzz` runs it.
    #[test]
    fn changed_requests_cause_no_panic() {
        let mut random = 1_u64;
        let mut next = |limit: usize| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (random >> 33) as usize % limit
        };
        for seed in seeds() {
            check(&seed);
            for _ in 0..500 {
                let mut input = seed.clone();
                for _ in 0..=next(4) {
                    let (start, length) = (1 + next(input.len() - 1), next(9));
                    let end = input.len().min(start + length);
                    match next(3) {
                        0 => input[start] = b"\0\n%&=+-./:?#[]@\"\\\xff9aZ"[next(20)],
                        1 if end - start < input.len() - 2 => drop(input.drain(start..end)),
                        _ => input.extend_from_within(start..end),
                    }
                }
                check(&input);
            }
        }
    }
}

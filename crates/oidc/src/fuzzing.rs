//! Fuzz target `sso_requests`: everything that browsers and apps send for single sign-on.

use crate::{
    AuthorizationCode, AuthorizationResponse, ClusterSecret, DeviceAuthorizationRequest,
    DeviceLoginUserCode, JwtSigningAlgorithm, JwtSigningKey, JwtVerificationKey,
    OauthAuthorizationError, OauthAuthorizationRequest, OauthRedirectTarget, OauthTokenRequest,
    OidcAppRegistration, OidcIssuerUrl, OidcLogoutRequest, PendingAuthorization, SignatureNonces,
    TokenSubmission, bearer_token, closest_redirect_uri, first_difference, redirect_uri_matches,
    verify,
};

const NOW_MS: u64 = 1_800_000_000_000;
const REDIRECT_URIS: [&str; 3] = [
    "https://a.example/cb?x=1",
    "http://localhost:8000/cb",
    "app.immich:///oauth-callback",
];

/// Runs one fuzz input. Its first byte selects the decoder. The other bytes are one text, or two
/// texts with a line feed between them.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    let text = String::from_utf8_lossy(bytes);
    let (first, second) = text.split_once('\n').unwrap_or((&text, ""));
    match kind % 8 {
        0 => check_authorization(bytes),
        1 => {
            let form = || form_urlencoded::parse(second.as_bytes());
            let header = Some(first).filter(|header| !header.is_empty());
            if let Ok(request) = OauthTokenRequest::parse(header, form()) {
                assert!(!request.client.client_id.is_empty());
            }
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
        _ => {
            if let Some(key) = JwtVerificationKey::from_bytes(bytes) {
                assert_eq!(key.to_bytes(), bytes);
            }
            for algorithm in JwtSigningAlgorithm::ALL {
                let _ = JwtSigningKey::from_pkcs8(algorithm, bytes, SignatureNonces::Random);
            }
        }
    }
}

fn app() -> OidcAppRegistration {
    OidcAppRegistration {
        client_id: "a".to_owned(),
        name: "A".to_owned(),
        redirect_uris: REDIRECT_URIS.map(str::to_owned).to_vec(),
        logout_uris: REDIRECT_URIS.map(str::to_owned).to_vec(),
        is_public: false,
        asks_consent: false,
    }
}

/// Checks that the browser is sent to a registered address, and that the address fits into a header.
fn check_target(target: &OauthRedirectTarget) {
    let is_registered = |uri: &&str| redirect_uri_matches(uri, &target.redirect_uri);
    assert!(REDIRECT_URIS.iter().any(is_registered), "{target:?}");
    let issuer = OidcIssuerUrl::parse("https://id.example.org").expect("a valid issuer");
    match target.success(&issuer, "code") {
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
    let challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
    let request =
        "client_id=a&response_type=code&scope=openid+email&state=s&nonce=n&prompt=login&max_age=5";
    [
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
    .map(|(kind, text)| [&[kind], text.as_bytes()].concat())
    .to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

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

//! An app, an issuer, keys and requests that several tests use.

use std::{borrow::Cow, sync::LazyLock};

use quorid_oidc::{
    AuthorizationRequest, ClusterSecret, JwtSigningAlgorithm, JwtSigningKey,
    OauthAuthorizationRequest, OidcAppRegistration, OidcIssuerUrl, SignatureNonces, generate_key,
};

pub(crate) const NOW_MS: u64 = 1_800_000_000_000;
pub(crate) const CALLBACK: &str = "https://grafana.example.org/login/generic_oauth";
/// Verifier and challenge of RFC 7636, appendix B.
pub(crate) const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
pub(crate) const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

pub(crate) type TestParameterNameAndValue = (Cow<'static, str>, Cow<'static, str>);

pub(crate) fn pairs(pairs: &[(&str, &str)]) -> std::vec::IntoIter<TestParameterNameAndValue> {
    let owned = |(name, value): &(&str, &str)| {
        (
            Cow::Owned((*name).to_owned()),
            Cow::Owned((*value).to_owned()),
        )
    };
    pairs.iter().map(owned).collect::<Vec<_>>().into_iter()
}

pub(crate) fn issuer() -> OidcIssuerUrl {
    OidcIssuerUrl::parse("https://id.example.org").expect("valid")
}

pub(crate) fn secret() -> ClusterSecret {
    ClusterSecret::new([7; 32])
}

pub(crate) fn app() -> OidcAppRegistration {
    OidcAppRegistration {
        client_id: "grafana".to_owned(),
        name: "Grafana".to_owned(),
        redirect_uris: vec![CALLBACK.to_owned()],
        allows_path_wildcards: false,
        logout_uris: vec!["https://grafana.example.org/".to_owned()],
        is_public: false,
        needs_pkce: false,
        may_refresh: true,
        asks_consent: false,
    }
}

pub(crate) fn public_app() -> OidcAppRegistration {
    OidcAppRegistration {
        is_public: true,
        needs_pkce: true,
        ..app()
    }
}

/// Returns the parameters of a valid authorization request, overridden by `changes`. An empty value
/// removes a parameter.
pub(crate) fn request_pairs(
    changes: &[(&str, &str)],
) -> std::vec::IntoIter<TestParameterNameAndValue> {
    let valid = [
        ("client_id", "grafana"),
        ("redirect_uri", CALLBACK),
        ("response_type", "code"),
        ("scope", "openid email"),
        ("state", "s&1"),
    ];
    let unchanged = valid
        .iter()
        .filter(|(name, _)| !changes.iter().any(|(changed, _)| changed == name));
    pairs(&unchanged.chain(changes).copied().collect::<Vec<_>>())
}

pub(crate) fn valid_request(changes: &[(&str, &str)]) -> AuthorizationRequest {
    let request =
        OauthAuthorizationRequest::parse(request_pairs(changes)).expect("has a client id");
    request.check(&app()).expect("valid")
}

/// Deterministic pseudo-random byte generator for tests.
pub(crate) fn byte_source() -> impl FnMut(&mut [u8]) {
    let secret = secret();
    let mut count = 0_u64;
    move |bytes| {
        for chunk in bytes.chunks_mut(32) {
            count += 1;
            let block = secret.derive("test", &count.to_be_bytes());
            chunk.copy_from_slice(&block[..chunk.len()]);
        }
    }
}

pub(crate) fn new_key(algorithm: JwtSigningAlgorithm) -> JwtSigningKey {
    let bytes = generate_key(algorithm, &mut byte_source());
    JwtSigningKey::from_pkcs8(algorithm, &bytes, SignatureNonces::Random).expect("a new key")
}

pub(crate) static KEY: LazyLock<JwtSigningKey> =
    LazyLock::new(|| new_key(JwtSigningAlgorithm::Es256));

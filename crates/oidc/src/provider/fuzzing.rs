//! The part of the fuzz target `sso_requests` for all that a provider sends.

use serde_json::{Value, json};

use super::{
    Identity, KeySet, Login, Metadata, Preset, Settings, Tokens, WorkloadToken, github,
    settings::is_protected,
};
use crate::{
    fuzzing::{KEY, NOW_MS, issuer, sign},
    key_set,
};

pub(super) const ISSUER: &str = "https://idp.example/11111111-2222-3333-4444-555555555555/v2.0";

pub(super) fn settings(preset: Preset) -> Settings {
    Settings {
        preset,
        issuer: ISSUER.to_owned(),
        client_id: "quorid".to_owned(),
        admits: vec!["email_domain=example.org".to_owned()],
        ..Settings::default()
    }
}

pub(super) fn login() -> Login {
    Login::new([7; 32], NOW_MS, true)
}

pub(super) fn keys() -> KeySet {
    KeySet::parse(key_set(&[KEY.public().clone()]).to_string().as_bytes()).expect("a valid key")
}

pub(super) fn tokens(id_token: &str) -> Tokens {
    Tokens::parse(200, json!({ "id_token": id_token }).to_string().as_bytes())
        .expect("a valid answer")
}

pub(super) fn claims() -> Value {
    json!({
        "iss": ISSUER, "aud": "quorid", "sub": "s", "exp": NOW_MS / 1_000 + 60, "iat": NOW_MS / 1_000,
        "nonce": login().derive("nonce"), "email": "ana@example.org", "email_verified": true, "amr": ["mfa"],
        "tid": "11111111-2222-3333-4444-555555555555", "oid": "o", "realm": { "roles": ["a", 1] },
    })
}

/// Signs any header and claims, so that the checks behind the signature are reached.
pub(crate) fn check_token(header: &str, claims: &str) {
    let (token, keys) = (sign(header, claims), keys());
    let settings = settings(Preset::Oidc);
    // Text that the key has not signed is never accepted.
    assert!(
        login()
            .verify(&settings, &keys, &tokens(header), NOW_MS)
            .is_err()
    );
    if let Ok(claims) = login().verify(&settings, &keys, &tokens(&token), NOW_MS) {
        let header: Value = serde_json::from_str(header).expect("a verified header is JSON");
        assert!(header["alg"] == "ES256" || header[0] == "ES256");
        assert!(claims["iss"] == ISSUER && claims["nonce"] == login().derive("nonce"));
        assert!(
            claims["aud"] == "quorid"
                || claims["aud"]
                    .as_array()
                    .is_some_and(|audiences| audiences.contains(&json!("quorid")))
        );
        assert!(
            claims["exp"]
                .as_f64()
                .is_some_and(|exp| exp + 60.0 > (NOW_MS / 1_000) as f64)
        );
    }
    if let Some(workload) = WorkloadToken::parse(&token)
        && workload.verify(&settings, &keys, &issuer(), NOW_MS).is_ok()
    {
        assert!(workload.issuer == ISSUER);
    }
}

/// Reads one text as each kind of document.
pub(crate) fn check_documents(bytes: &[u8]) {
    if let Ok(keys) = KeySet::parse(bytes) {
        for algorithm in ["RS256", "PS512", "ES384", "EdDSA"] {
            let token = sign(
                &json!({ "alg": algorithm }).to_string(),
                &claims().to_string(),
            );
            let _ = login().verify(&settings(Preset::Oidc), &keys, &tokens(&token), NOW_MS);
        }
    }
    let _ = Tokens::parse(200, bytes);
    for settings in [Preset::Oidc, Preset::Entra, Preset::Github].map(settings) {
        let metadata = Metadata::parse(&settings, bytes);
        if let Ok(metadata) = &metadata {
            let url = login().authorization_url(&settings, metadata, "https://id.example.org/cb");
            assert!(
                [&url, &metadata.token, &metadata.keys]
                    .iter()
                    .all(|url| url.starts_with("https://") && is_protected(url))
            );
        }
        let _ = Login::code(&settings, &metadata.unwrap_or_default(), bytes);
        let answers: Vec<_> = bytes
            .split(|byte| *byte == b'\n')
            .map(<[u8]>::to_vec)
            .collect();
        let mut merged = serde_json::from_slice(&answers[0]).unwrap_or_default();
        let _ = Tokens::add_userinfo(&mut merged, answers.last().map_or(&[], Vec::as_slice));
        for claims in github::claims(&settings, &answers)
            .into_iter()
            .chain([merged])
        {
            if let Ok(identity) = Identity::new(&settings, &claims)
                && identity.check_admitted(&settings).is_ok()
            {
                assert!(
                    identity
                        .mail
                        .is_some_and(|email| email.to_ascii_lowercase().ends_with("@example.org"))
                );
            }
        }
    }
}

pub(crate) fn seeds() -> Vec<(u8, String)> {
    let mut workload = claims();
    workload["aud"] = json!([issuer().as_str()]);
    let metadata = json!({
        "issuer": ISSUER, "authorization_endpoint": "https://idp.example/a?p=1", "token_endpoint": "https://idp.example/t",
        "jwks_uri": "https://idp.example:443/k", "token_endpoint_auth_methods_supported": ["client_secret_post"],
    });
    let keys = json!({ "keys": [
        KEY.public().to_jwk(),
        { "kty": "RSA", "n": "_".repeat(344), "e": "AQAB" },
        { "kty": "OKP", "crv": "Ed25519", "x": "A".repeat(43) },
    ] });
    let address = r#"[{"email":"ana@example.org","verified":true,"primary":true}]"#;
    vec![
        (
            12,
            format!("{{\"alg\":\"ES256\",\"typ\":\"JWT\"}}\n{}", claims()),
        ),
        (12, format!("{{\"alg\":\"ES256\"}}\n{workload}")),
        (13, metadata.to_string()),
        (13, keys.to_string()),
        (13, format!("{0}\n{0}", claims())),
        (
            13,
            format!("{{\"id\":1,\"login\":\"ana\"}}\n{address}\n[{{\"login\":\"Acme\"}}]"),
        ),
        (
            13,
            "code=c&state=s&iss=i&error=access_denied&error_description=d".to_owned(),
        ),
    ]
}

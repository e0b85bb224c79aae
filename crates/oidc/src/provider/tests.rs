//! Tests of the tokens, documents and settings of providers.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::{
    hmac,
    rand::SystemRandom,
    signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _},
};
use serde_json::{Value, json};

use super::{
    fuzzing::{ISSUER, claims, keys, login, settings, tokens},
    settings::is_protected,
    *,
};
use crate::{
    JwtSigningAlgorithm, JwtSigningKey, SignatureNonces,
    fuzzing::{KEY, NOW_MS, issuer, sign},
    generate_key,
};

const HEADER: &str = r#"{"alg":"ES256"}"#;
const NOW_S: u64 = NOW_MS / 1_000;

/// Valid claims with some changes. `null` removes a claim.
fn changed(changes: &Value) -> Claims {
    let mut claims = claims().as_object().unwrap().clone();
    claims.extend(changes.as_object().unwrap().clone());
    claims.retain(|_, value| !value.is_null());
    claims
}

fn signed(changes: &Value) -> String {
    sign(HEADER, &json!(changed(changes)).to_string())
}

fn verify(keys: &KeySet, token: &str) -> Result<(), String> {
    let verified = login().verify(&settings(Preset::Oidc), keys, &tokens(token), NOW_MS);
    verified.map(drop).map_err(|why| why.to_string())
}

fn base64(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn token(header: &Value, signature: impl FnOnce(&[u8]) -> Vec<u8>) -> String {
    let text = format!(
        "{}.{}",
        base64(header.to_string()),
        base64(claims().to_string())
    );
    format!("{text}.{}", base64(signature(text.as_bytes())))
}

#[test]
fn an_id_token_is_for_this_issuer_client_login_and_time() {
    for accepted in [
        json!({}),
        json!({"aud": ["quorid"]}),
        json!({"aud": ["api", "quorid"], "azp": "quorid"}),
    ] {
        assert_eq!(verify(&keys(), &signed(&accepted)), Ok(()), "{accepted}");
    }
    for (changes, cause) in [
        (json!({"iss": format!("{ISSUER}/")}), "has the issuer"),
        (json!({"iss": null}), "has the issuer"),
        (json!({"aud": "other"}), "not for the client id"),
        (json!({"aud": ["quorid", "other"]}), "not for the client id"),
        (json!({"azp": "other"}), "not for the client id"),
        (
            json!({"aud": "other", "azp": "quorid"}),
            "not for the client id",
        ),
        (json!({"nonce": "other"}), "nonce"),
        (json!({"nonce": null}), "nonce"),
        (json!({"exp": NOW_S - 60}), "expired"),
        (json!({"exp": null}), "expired"),
        (json!({"nbf": NOW_S + 61}), "not valid yet"),
    ] {
        let error = verify(&keys(), &signed(&changes)).unwrap_err();
        assert!(error.contains(cause), "{changes}: {error}");
    }
}

#[test]
fn the_header_cannot_choose_a_weaker_check() {
    let public = hmac::Key::new(
        hmac::HMAC_SHA256,
        KEY.public().to_jwk().to_string().as_bytes(),
    );
    let by_key = |header: Value| token(&header, |text| KEY.signature(text));
    for (token, cause) in [
        (
            token(&json!({"alg": "none"}), |_| Vec::new()),
            "algorithm `none`",
        ),
        (
            token(&json!({"alg": "HS256"}), |text| {
                hmac::sign(&public, text).as_ref().to_vec()
            }),
            "algorithm `HS256`",
        ),
        (
            token(&json!({"alg": "ES256"}), |_| vec![0; 64]),
            "not signed by any key",
        ),
        (by_key(json!({"alg": "RS256"})), "not signed by any key"),
        (
            by_key(json!({"alg": "ES256", "kid": "other"})),
            "not signed by any key",
        ),
        (
            by_key(json!({"alg": "ES256", "crit": ["x"]})),
            "not signed by any key",
        ),
        (
            by_key(json!({"alg": "ES256", "typ": "logout+jwt"})),
            "another purpose",
        ),
        (
            by_key(json!({"alg": "ES256", "typ": "at+jwt"})),
            "another purpose",
        ),
        (String::new(), "no signed ID token"),
    ] {
        let error = verify(&keys(), &token).unwrap_err();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}

#[test]
fn every_algorithm_verifies_with_its_key_only() {
    let random = SystemRandom::new();
    let pkcs8 = generate_key(JwtSigningAlgorithm::Rs256, &mut |bytes| {
        ring::rand::SecureRandom::fill(&random, bytes).unwrap()
    });
    let mut rsa_key =
        JwtSigningKey::from_pkcs8(JwtSigningAlgorithm::Rs256, &pkcs8, SignatureNonces::Random)
            .unwrap()
            .public()
            .to_jwk();
    rsa_key.as_object_mut().unwrap().remove("alg");
    let rsa = ring::rsa::KeyPair::from_pkcs8(&pkcs8).unwrap();
    let curve = &signature::ECDSA_P384_SHA384_FIXED_SIGNING;
    let p384 = EcdsaKeyPair::from_pkcs8(
        curve,
        EcdsaKeyPair::generate_pkcs8(curve, &random)
            .unwrap()
            .as_ref(),
        &random,
    )
    .unwrap();
    let (x, y) = p384.public_key().as_ref()[1..].split_at(48);
    let ed25519 = Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap();
    let set = json!({"keys": [
        {"kty": "oct", "k": "AA"},
        rsa_key,
        {"kty": "EC", "crv": "P-384", "x": base64(x), "y": base64(y)},
        {"kty": "OKP", "crv": "Ed25519", "x": base64(ed25519.public_key())},
    ]});
    let set = KeySet::parse(set.to_string().as_bytes()).unwrap();
    let by_rsa = |algorithm, padding: &'static dyn signature::RsaEncoding| {
        token(&json!({"alg": algorithm}), |text| {
            let mut signature = vec![0; 256];
            rsa.sign(padding, &random, text, &mut signature).unwrap();
            signature
        })
    };
    for token in [
        by_rsa("RS256", &signature::RSA_PKCS1_SHA256),
        by_rsa("RS384", &signature::RSA_PKCS1_SHA384),
        by_rsa("RS512", &signature::RSA_PKCS1_SHA512),
        by_rsa("PS256", &signature::RSA_PSS_SHA256),
        by_rsa("PS384", &signature::RSA_PSS_SHA384),
        by_rsa("PS512", &signature::RSA_PSS_SHA512),
        token(&json!({"alg": "ES384"}), |text| {
            p384.sign(&random, text).unwrap().as_ref().to_vec()
        }),
        token(&json!({"alg": "EdDSA"}), |text| {
            ed25519.sign(text).as_ref().to_vec()
        }),
    ] {
        assert_eq!(verify(&set, &token), Ok(()), "{token}");
        assert!(verify(&keys(), &token).is_err());
    }
}

#[test]
fn a_workload_needs_this_issuer_as_its_only_audience_and_a_short_life() {
    let own = issuer();
    let verify = |changes: Value| {
        let token = signed(&changes);
        WorkloadToken::parse(&token)
            .unwrap()
            .verify(&settings(Preset::Oidc), &keys(), &own, NOW_MS)
            .is_ok()
    };
    assert!(verify(json!({"aud": [own.as_str()]})));
    assert!(!verify(json!({"aud": "https://kubernetes.default.svc"})));
    assert!(!verify(json!({"aud": [own.as_str(), "vault"]})));
    assert!(!verify(
        json!({"aud": own.as_str(), "exp": NOW_S + 2 * 86_400})
    ));
    assert!(!verify(json!({"aud": own.as_str(), "exp": NOW_S - 61})));
}

fn admits(settings: &Settings, changes: &Value) -> bool {
    Identity::new(settings, &changed(changes))
        .and_then(|identity| identity.check_admitted(settings))
        .is_ok()
}

#[test]
fn only_a_verified_address_has_a_domain() {
    let settings = settings(Preset::Oidc);
    assert!(admits(
        &settings,
        &json!({"email": "ana@Example.ORG", "email_verified": "true"})
    ));
    for refused in [
        json!({"email_verified": false}),
        json!({"email_verified": "false"}),
        json!({"email_verified": null}),
        json!({"email": "ana@example.org.evil.example"}),
        json!({"email": "ana@evil.example@example.org"}),
        json!({"email": "ana@evil.example", "email_domain": "example.org"}),
    ] {
        assert!(!admits(&settings, &refused), "{refused}");
    }
}

#[test]
fn each_admitted_claim_needs_one_of_its_values() {
    let admitted = ["realm.roles=a", "groups=x", "groups=y"]
        .map(str::to_owned)
        .to_vec();
    let settings = Settings {
        admits: admitted,
        ..settings(Preset::Oidc)
    };
    assert!(admits(&settings, &json!({"groups": ["y", "z"]})));
    assert!(!admits(&settings, &json!({"groups": ["Y"]})));
    assert!(!admits(&settings, &json!({})));
    assert!(!admits(&settings, &json!({"groups": "x", "realm": null})));
}

#[test]
fn google_is_restricted_by_hd_and_has_two_forms_of_its_issuer() {
    let mut google = Settings {
        preset: Preset::Google,
        client_id: "quorid".to_owned(),
        admits: vec![Preset::Google.domain("Example.org")],
        ..Settings::default()
    };
    google.complete();
    assert!(admits(&google, &json!({"hd": "example.org"})));
    assert!(!admits(&google, &json!({"email": "ana@example.org"})));
    assert!(
        google.is_issuer("accounts.google.com") && google.is_issuer("https://accounts.google.com")
    );
    assert!(!settings(Preset::Oidc).is_issuer(&ISSUER[8..]));
    google.admits = vec!["email_domain=example.org".to_owned()];
    assert!(google.check().is_err());
}

#[test]
fn entra_has_one_tenant_and_its_addresses_count_only_with_xms_edov() {
    for tenant in [
        "common",
        "organizations",
        "consumers",
        "example.onmicrosoft.com",
    ] {
        let issuer = Preset::tenant_issuer(tenant);
        assert!(
            Settings {
                issuer,
                ..settings(Preset::Entra)
            }
            .check()
            .is_err(),
            "{tenant}"
        );
    }
    let issuer = Preset::tenant_issuer("9188040d-6c67-4c5b-b112-36a304b66dad");
    let mut personal = Settings {
        issuer,
        admits: Vec::new(),
        creates: true,
        ..settings(Preset::Entra)
    };
    personal.complete();
    assert!(
        personal.check().is_err(),
        "everybody is in the tenant of personal accounts"
    );
    let identity = |changes| Identity::new(&settings(Preset::Entra), &changed(&changes));
    let plain = identity(json!({})).unwrap();
    assert_eq!((plain.subject.as_str(), plain.mail), ("o", None));
    assert!(identity(json!({"xms_edov": true})).unwrap().mail.is_some());
    assert!(identity(json!({"tid": "99999999-2222-3333-4444-555555555555"})).is_err());
}

#[test]
fn github_has_a_numeric_subject_and_only_verified_addresses() {
    let settings = settings(Preset::Github);
    let identity = |addresses: Value| {
        let user = json!({"id": 7, "login": "ana", "name": null, "email": "boss@example.org"});
        let answers = [user, addresses, json!([{"login": "Acme"}])]
            .map(|value| value.to_string().into_bytes());
        Identity::new(&settings, &github::claims(&settings, &answers).unwrap()).unwrap()
    };
    let private = json!({"email": "ana@home.example", "verified": true, "primary": true});
    let both = identity(json!([private, {"email": "ana@example.org", "verified": true}]));
    assert_eq!(
        (both.subject.as_str(), both.mail.as_deref()),
        ("7", Some("ana@example.org"))
    );
    assert!(both.has("organisation", "acme"));
    let claimed = identity(json!([{"email": "boss@example.org", "verified": false}, private]));
    assert_eq!(claimed.mail.as_deref(), Some("ana@home.example"));
    assert!(settings.is_issuer(&format!("{ISSUER}/login/oauth")));
}

#[test]
fn userinfo_changes_neither_the_subject_nor_what_is_verified() {
    let merged = |token: Value, more: Value| {
        let mut claims = changed(&token);
        Tokens::add_userinfo(&mut claims, more.to_string().as_bytes())?;
        Identity::new(&settings(Preset::Oidc), &claims)
    };
    let other =
        json!({"sub": "s", "email": "b@example.org", "email_verified": true, "amr": ["otp"]});
    assert!(merged(json!({}), json!({"sub": "t"})).is_err());
    assert_eq!(
        merged(json!({"email_verified": null}), other.clone())
            .unwrap()
            .mail,
        None
    );
    assert_eq!(
        merged(
            json!({"email": null}),
            json!({"sub": "s", "email": "b@example.org"})
        )
        .unwrap()
        .mail,
        None
    );
    let added = merged(json!({"email": null, "amr": null}), other).unwrap();
    assert_eq!(
        (added.mail.as_deref(), added.values("amr")),
        (Some("b@example.org"), None)
    );
}

#[test]
fn secrets_travel_only_by_tls_or_on_this_machine() {
    for url in [
        "https://idp.example",
        "http://localhost:1/a",
        "http://127.0.0.1",
        "http://[::1]:80/",
    ] {
        assert!(is_protected(url), "{url}");
    }
    for url in [
        "http://idp.example",
        "http://localhost.evil.example",
        "http://127.0.0.1@evil.example",
        "javascript:1",
        "https://",
    ] {
        assert!(!is_protected(url), "{url}");
    }
    let document = |issuer: &str, token: &str| {
        let json = json!({"issuer": issuer, "authorization_endpoint": ISSUER, "jwks_uri": ISSUER, "token_endpoint": token});
        Metadata::parse(&settings(Preset::Oidc), json.to_string().as_bytes())
    };
    assert!(document(ISSUER, ISSUER).is_ok());
    assert!(document(ISSUER, "http://127.0.0.1:1/").is_err());
    assert!(document("https://other.example", ISSUER).is_err());
}

#[test]
fn a_response_of_another_issuer_gives_no_code() {
    let code = |names_issuer, query: &str| {
        let metadata = Metadata {
            names_issuer,
            ..Metadata::default()
        };
        Login::code(&settings(Preset::Oidc), &metadata, query.as_bytes()).is_ok()
    };
    assert!(code(false, "code=c") && code(true, &format!("code=c&iss={ISSUER}")));
    assert!(!code(true, "code=c") && !code(false, "code=c&iss=https://other.example"));
    assert!(!code(false, "code=c&code=d") && !code(false, "code=c&error=server_error"));
}

#[test]
fn the_issuer_corrects_the_preset() {
    use Preset::{Github, Google, Oidc};
    for (given, issuer, client_id, expected) in [
        (Oidc, "https://accounts.google.com", "id", Google),
        (Oidc, "https://accounts.google.com.example", "id", Oidc),
        (
            Github,
            "https://token.actions.githubusercontent.com",
            "",
            Oidc,
        ),
        (Github, "https://git.example/_services/token", "", Oidc),
        (Github, "https://git.example", "id", Github),
    ] {
        let mut settings = Settings {
            issuer: issuer.to_owned(),
            client_id: client_id.to_owned(),
            ..settings(given)
        };
        settings.complete();
        assert_eq!(settings.preset, expected, "{issuer}");
        assert_eq!(settings.admits, [expected.domain("example.org")]);
    }
}

#[test]
fn entra_with_the_plain_preset_keeps_its_subjects_and_has_guests() {
    let mut settings = settings(Preset::Oidc);
    let guest = Identity::new(&settings, &changed(&json!({"idp": "live.com"}))).unwrap();
    settings.issuer = "https://okta.example".to_owned();
    assert!(!guest.is_guest(&settings));
    settings.issuer = Preset::tenant_issuer("11111111-2222-3333-4444-555555555555");
    settings.complete();
    assert_eq!(Preset::for_issuer(&settings.issuer), Some(Preset::Entra));
    assert_eq!(settings.preset, Preset::Oidc);
    assert!(guest.is_guest(&settings));
}

//! Tests of signing keys and signed tokens.

use quorid_oidc::{
    ACCESS_TOKEN_TYPE, ID_TOKEN_TYPE, JwtSigningAlgorithm, JwtSigningKey, JwtVerificationKey,
    SignatureNonces, key_set, verify,
};
use serde_json::json;

use crate::support::{KEY, byte_source, new_key};

#[test]
fn each_algorithm_signs_what_its_public_key_verifies() {
    for algorithm in JwtSigningAlgorithm::ALL {
        assert_eq!(
            JwtSigningAlgorithm::parse(algorithm.as_str()),
            Some(algorithm)
        );
        let key = new_key(algorithm);
        assert_eq!(key.public().algorithm(), algorithm);
        let token = key.sign(ID_TOKEN_TYPE, &json!({ "sub": "ana" }));
        let keys = [KEY.public().clone(), key.public().clone()];
        let claims = verify(&token, ID_TOKEN_TYPE, &keys).expect("valid");
        assert_eq!(claims["sub"], "ana");
        let stored = JwtVerificationKey::from_bytes(&key.public().to_bytes()).expect("stored");
        assert_eq!(&stored, key.public());
        let jwk = key.public().to_jwk();
        assert_eq!(
            [&jwk["alg"], &jwk["kid"], &jwk["use"]],
            [algorithm.as_str(), stored.id(), "sig"]
        );
        assert_eq!(key_set(&[stored]), json!({ "keys": [jwk] }));
    }
}

#[test]
fn only_the_signer_of_the_simulation_repeats_its_signatures() {
    let bytes = quorid_oidc::generate_key(JwtSigningAlgorithm::Es256, &mut byte_source());
    for (nonces, repeats) in [
        (SignatureNonces::Repeatable, true),
        (SignatureNonces::Random, false),
    ] {
        let key = JwtSigningKey::from_pkcs8(JwtSigningAlgorithm::Es256, &bytes, nonces).unwrap();
        let [first, second] = [(); 2].map(|()| key.sign(ID_TOKEN_TYPE, &json!({})));
        assert_eq!(first == second, repeats);
        assert!(verify(&first, ID_TOKEN_TYPE, &[key.public().clone()]).is_some());
    }
}

#[test]
fn a_token_of_another_type_or_key_or_with_any_changed_character_is_invalid() {
    let keys = [KEY.public().clone()];
    let token = KEY.sign(ACCESS_TOKEN_TYPE, &json!({ "sub": "ana" }));
    assert!(verify(&token, ACCESS_TOKEN_TYPE, &keys).is_some());
    assert_eq!(verify(&token, ID_TOKEN_TYPE, &keys), None);
    assert_eq!(verify(&token, ACCESS_TOKEN_TYPE, &[]), None);
    for index in 0..token.len() {
        let other = if &token[index..=index] == "A" {
            "B"
        } else {
            "A"
        };
        let changed = format!("{}{other}{}", &token[..index], &token[index + 1..]);
        assert_eq!(
            verify(&changed, ACCESS_TOKEN_TYPE, &keys),
            None,
            "character {index}"
        );
    }
    for text in [
        "",
        ".",
        "..",
        "...",
        "a.b.c",
        "ü.ü.ü",
        &format!("{token}."),
        &"A.".repeat(50_000),
    ] {
        assert_eq!(verify(text, ACCESS_TOKEN_TYPE, &keys), None);
    }
}

#[test]
fn the_header_cannot_choose_the_algorithm() {
    use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
    let keys = [KEY.public().clone()];
    let token = KEY.sign(ID_TOKEN_TYPE, &json!({ "sub": "ana" }));
    let (_, rest) = token.split_once('.').unwrap();
    let (claims, _) = rest.split_once('.').unwrap();
    for algorithm in ["none", "HS256", "RS256"] {
        let header = json!({ "alg": algorithm, "kid": keys[0].id(), "typ": ID_TOKEN_TYPE });
        let header = BASE64.encode(header.to_string());
        assert_eq!(
            verify(&format!("{header}.{rest}"), ID_TOKEN_TYPE, &keys),
            None
        );
        assert_eq!(
            verify(&format!("{header}.{claims}."), ID_TOKEN_TYPE, &keys),
            None
        );
    }
}

#[test]
fn damaged_keys_are_refused() {
    let bytes = quorid_oidc::generate_key(JwtSigningAlgorithm::Es256, &mut byte_source());
    assert!(
        JwtSigningKey::from_pkcs8(JwtSigningAlgorithm::Rs256, &bytes, SignatureNonces::Random)
            .is_err()
    );
    assert!(
        JwtSigningKey::from_pkcs8(
            JwtSigningAlgorithm::Es256,
            &bytes[1..],
            SignatureNonces::Random
        )
        .is_err()
    );
    let public = KEY.public().to_bytes();
    for length in 0..public.len() {
        assert_eq!(JwtVerificationKey::from_bytes(&public[..length]), None);
    }
    for bytes in [&[1, 0][..], &[1, 3, 1, 0, 1], &[1, 255, 1], &[3, 0]] {
        assert_eq!(JwtVerificationKey::from_bytes(bytes), None);
    }
}

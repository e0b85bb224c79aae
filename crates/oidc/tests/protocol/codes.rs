//! Tests of authorization codes.

use quorid_oidc::{
    AuthorizationCode, InvalidOauthCodeReason, OauthError, OauthErrorCode, PkceCodeChallenge,
    SecretFromOauthClient,
};

use crate::support::{CALLBACK, CHALLENGE, NOW_MS, VERIFIER, secret, valid_request};

fn code(changes: &[(&str, &str)]) -> AuthorizationCode {
    let request = valid_request(changes);
    let (account, session) = ("ana".to_owned(), "session".to_owned());
    AuthorizationCode::new(&request, [9; 16], account, session, NOW_MS - 1, NOW_MS)
}

#[test]
fn the_challenge_of_rfc_7636_matches_its_verifier() {
    let challenge = PkceCodeChallenge::parse(CHALLENGE).expect("valid");
    assert!(challenge.matches(VERIFIER));
    assert!(!challenge.matches(&VERIFIER.to_lowercase()));
    for text in [
        "",
        "E9Mel",
        &format!("{CHALLENGE}="),
        &format!("{CHALLENGE}A"),
        &"A".repeat(9999),
    ] {
        assert_eq!(PkceCodeChallenge::parse(text), None, "{text}");
    }
}

#[test]
fn a_code_opens_at_any_server_for_a_minute() {
    let code = code(&[("nonce", "n"), ("scope", "openid groups")]);
    let sealed = code.seal(&secret(), [1; 32]);
    let open = |now_ms| AuthorizationCode::open(&secret(), &sealed, now_ms);
    assert_eq!(open(NOW_MS), Ok(code.clone()));
    assert_eq!(open(NOW_MS + 60_000), Ok(code.clone()));
    assert_eq!(
        open(NOW_MS - 60_000),
        Ok(code),
        "the clock of the other server is ahead"
    );
    assert_eq!(open(NOW_MS + 60_001), Err(InvalidOauthCodeReason::Expired));
    assert_eq!(open(NOW_MS - 60_001), Err(InvalidOauthCodeReason::Expired));
    assert_eq!(
        AuthorizationCode::open(&secret(), &sealed[1..], NOW_MS),
        Err(InvalidOauthCodeReason::Invalid)
    );
    assert_eq!(
        OauthError::from(InvalidOauthCodeReason::Expired).code(),
        OauthErrorCode::InvalidGrant
    );
}

#[test]
fn only_the_app_that_asked_redeems_a_code() {
    let pkce = [
        ("code_challenge", CHALLENGE),
        ("code_challenge_method", "S256"),
    ];
    let without_uri = [("redirect_uri", "")];
    let short = &VERIFIER[1..];
    for (changes, client_id, redirect_uri, verifier, is_valid) in [
        (&[][..], "grafana", Some(CALLBACK), None, true),
        (&[], "gitea", Some(CALLBACK), None, false),
        (&[], "grafana", None, None, false),
        (&[], "grafana", Some("https://other.example"), None, false),
        (&[], "grafana", Some(CALLBACK), Some(VERIFIER), false),
        (&without_uri, "grafana", None, None, true),
        (&without_uri, "grafana", Some(CALLBACK), None, true),
        (
            &without_uri,
            "grafana",
            Some("https://other.example"),
            None,
            false,
        ),
        (&pkce, "grafana", Some(CALLBACK), Some(VERIFIER), true),
        (&pkce, "grafana", Some(CALLBACK), Some(CHALLENGE), false),
        (&pkce, "grafana", Some(CALLBACK), Some(short), false),
        (&pkce, "grafana", Some(CALLBACK), None, false),
    ] {
        let verifier = verifier.map(|text| SecretFromOauthClient::new(text.to_owned()));
        let result = code(changes).check_redemption(client_id, redirect_uri, verifier.as_ref());
        let error = result.err().map(|error| error.code());
        let expected = (!is_valid).then_some(OauthErrorCode::InvalidGrant);
        assert_eq!(
            error, expected,
            "{changes:?} {client_id} {redirect_uri:?} {verifier:?}"
        );
    }
}

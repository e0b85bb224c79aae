//! Tests of requests that apps send themselves, and of their authentication.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use quorid_oidc::{
    DeviceAuthorizationRequest, OauthError, OauthErrorCode, OauthGrantToRedeem, OauthScopeSet,
    OauthTokenRequest, OauthTokenResponse, SecretFromOauthClient, TokenSubmission, bearer_token,
};
use serde_json::json;

use crate::support::{app, pairs, public_app};

fn basic(credentials: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(credentials))
}

type TestClientIdAndSecret = (String, Option<String>);

fn credentials(
    header: Option<&str>,
    form: &[(&str, &str)],
) -> Result<TestClientIdAndSecret, OauthErrorCode> {
    let form = [&[("token", "t")], form].concat();
    let request = TokenSubmission::parse(header, pairs(&form)).map_err(|error| error.code())?;
    let secret = request
        .client
        .secret
        .map(|secret| secret.expose().to_owned());
    Ok((request.client.client_id, secret))
}

#[test]
fn an_app_authenticates_by_one_method() {
    use OauthErrorCode::{InvalidClient, InvalidRequest};
    let valid = |id: &str, secret: Option<&str>| Ok((id.to_owned(), secret.map(str::to_owned)));
    let header = basic("gitea:s3crets");
    let unpadded = header.trim_end_matches('=').to_owned();
    assert_ne!(header, unpadded);
    let (id, secret) = (("client_id", "gitea"), ("client_secret", "s3crets"));
    for (header, form, expected) in [
        (
            Some(header.clone()),
            &[][..],
            valid("gitea", Some("s3crets")),
        ),
        (
            Some(header.replace("Basic", "basic")),
            &[],
            valid("gitea", Some("s3crets")),
        ),
        (Some(unpadded), &[], valid("gitea", Some("s3crets"))),
        (Some(header.clone()), &[id], valid("gitea", Some("s3crets"))),
        (None, &[id, secret], valid("gitea", Some("s3crets"))),
        (None, &[id], valid("gitea", None)),
        (None, &[id, ("client_secret", "")], valid("gitea", None)),
        (Some(basic("gitea:")), &[], valid("gitea", None)),
        // Client id and secret may be form-encoded, as RFC 6749 demands.
        (
            Some(basic("git%65a:a%2Db%5F")),
            &[],
            valid("gitea", Some("a-b_")),
        ),
        (Some(basic("gitea:a-b_")), &[], valid("gitea", Some("a-b_"))),
        (Some(basic("gitea:a:b")), &[], valid("gitea", Some("a:b"))),
        (Some(header.clone()), &[id, secret], Err(InvalidRequest)),
        (
            Some(header.clone()),
            &[("client_id", "grafana")],
            Err(InvalidRequest),
        ),
        (None, &[id, id], Err(InvalidRequest)),
        (None, &[id, ("client_assertion", "jwt")], Err(InvalidClient)),
        (None, &[], Err(InvalidClient)),
        (None, &[secret], Err(InvalidClient)),
        (Some(basic("gitea")), &[], Err(InvalidClient)),
        (Some(basic(":s3crets")), &[], Err(InvalidClient)),
        (Some(basic("%FF:s3crets")), &[], Err(InvalidClient)),
        (Some("Bearer abc".to_owned()), &[id], Err(InvalidClient)),
        (Some("Basic ???".to_owned()), &[], Err(InvalidClient)),
        (Some("Basic".to_owned()), &[], Err(InvalidClient)),
        (Some(basic(&"a".repeat(9999))), &[], Err(InvalidClient)),
    ] {
        assert_eq!(
            credentials(header.as_deref(), form),
            expected,
            "{header:?} {form:?}"
        );
    }
}

#[test]
fn only_a_public_app_needs_no_secret() {
    let parse = |form: &[_]| TokenSubmission::parse(None, pairs(form)).unwrap().client;
    let with = parse(&[
        ("token", "t"),
        ("client_id", "grafana"),
        ("client_secret", "s"),
    ]);
    let without = parse(&[("token", "t"), ("client_id", "grafana")]);
    assert_eq!(with.secret_for(&app()).unwrap().unwrap().expose(), "s");
    assert!(with.secret_for(&public_app()).unwrap().is_none());
    assert!(without.secret_for(&public_app()).unwrap().is_none());
    assert_eq!(
        without.secret_for(&app()).unwrap_err().code(),
        OauthErrorCode::InvalidClient
    );
    assert!(!format!("{with:?}").contains("\"s\""));
}

fn token_request(form: &[(&str, &str)]) -> Result<OauthGrantToRedeem, OauthErrorCode> {
    let form = [&[("client_id", "gitea")], form].concat();
    let request = OauthTokenRequest::parse(None, pairs(&form));
    request
        .map(|request| request.grant)
        .map_err(|error| error.code())
}

#[test]
fn a_token_request_has_one_of_three_grants() {
    let device = "urn:ietf:params:oauth:grant-type:device_code";
    let form = [
        ("grant_type", "authorization_code"),
        ("code", "c"),
        ("code_verifier", "v"),
    ];
    let Ok(OauthGrantToRedeem::AuthorizationCode {
        code,
        redirect_uri,
        verifier,
    }) = token_request(&form)
    else {
        panic!("no code")
    };
    assert_eq!((code.expose(), redirect_uri), ("c", None));
    assert_eq!(
        verifier.as_ref().map(SecretFromOauthClient::expose),
        Some("v")
    );
    let form = [
        ("grant_type", "refresh_token"),
        ("refresh_token", "r"),
        ("scope", "email openid"),
    ];
    let Ok(OauthGrantToRedeem::RefreshToken { token, scopes }) = token_request(&form) else {
        panic!("no refresh token")
    };
    assert_eq!(
        (token.expose(), scopes),
        ("r", Some(OauthScopeSet::parse("openid email")))
    );
    let form = [("grant_type", device), ("device_code", "d")];
    let Ok(OauthGrantToRedeem::DeviceCode { code }) = token_request(&form) else {
        panic!("no device code")
    };
    assert_eq!(code.expose(), "d");
}

#[test]
fn faulty_token_requests_get_the_error_of_the_rfc() {
    use OauthErrorCode as Code;
    let long = "c".repeat(40_000);
    for (form, code) in [
        (&[][..], Code::InvalidRequest),
        (&[("grant_type", "implicit")], Code::UnsupportedGrantType),
        (&[("grant_type", "password")], Code::UnsupportedGrantType),
        (
            &[("grant_type", "authorization_code")],
            Code::InvalidRequest,
        ),
        (
            &[
                ("grant_type", "authorization_code"),
                ("code", "a"),
                ("code", "b"),
            ],
            Code::InvalidRequest,
        ),
        (
            &[("grant_type", "authorization_code"), ("code", &long)],
            Code::InvalidRequest,
        ),
        (
            &[("grant_type", "refresh_token"), ("refresh_token", "")],
            Code::InvalidRequest,
        ),
    ] {
        assert_eq!(token_request(form).unwrap_err(), code);
    }
    // Missing client credentials are reported before the unsupported grant type.
    let error = OauthTokenRequest::parse(None, pairs(&[("grant_type", "password")])).unwrap_err();
    assert_eq!(error.code(), Code::InvalidClient);
}

#[test]
fn a_device_asks_for_scopes() {
    let parse = |scope| {
        let form = [("client_id", "tv"), ("scope", scope)];
        DeviceAuthorizationRequest::parse(None, pairs(&form))
            .map(|request| request.api.identity_scopes())
    };
    assert_eq!(parse("openid").unwrap(), OauthScopeSet::parse("openid"));
    assert!(parse("").unwrap().is_empty());
}

#[test]
fn an_access_token_is_in_the_header_or_in_the_form() {
    let token = |header, form: &[_]| bearer_token(header, pairs(form));
    let form = [("access_token", "t")];
    assert_eq!(token(Some("Bearer t"), &[]).unwrap().expose(), "t");
    assert_eq!(token(Some("bearer  t "), &[]).unwrap().expose(), "t");
    assert_eq!(token(None, &form).unwrap().expose(), "t");
    let both = token(Some("Bearer t"), &form).unwrap_err();
    assert_eq!(
        (both.code(), both.status()),
        (OauthErrorCode::InvalidRequest, 400)
    );
    for header in [None, Some("Basic abc"), Some("")] {
        let missing = token(header, &[]).unwrap_err();
        assert_eq!(missing.status(), 401);
        assert_eq!(
            missing.www_authenticate().as_deref(),
            Some("Bearer realm=\"Quorid\"")
        );
    }
    let long = format!("Bearer {}", "t".repeat(40_000));
    assert_eq!(
        token(Some(&long), &[]).unwrap_err().code(),
        OauthErrorCode::InvalidToken
    );
}

#[test]
fn errors_have_the_status_and_header_of_their_rfc() {
    use OauthErrorCode as Code;
    for (code, status, header) in [
        (Code::InvalidClient, 401, Some("Basic realm=\"Quorid\"")),
        (
            Code::InvalidToken,
            401,
            Some(
                "Bearer realm=\"Quorid\", error=\"invalid_token\", error_description=\"no 'x'??\"",
            ),
        ),
        (
            Code::InsufficientScope,
            403,
            Some(
                "Bearer realm=\"Quorid\", error=\"insufficient_scope\", error_description=\"no 'x'??\"",
            ),
        ),
        (Code::InvalidGrant, 400, None),
        (Code::TemporarilyUnavailable, 503, None),
    ] {
        let error = OauthError::new(code, "no \"x\"\\\n");
        assert_eq!(
            (error.status(), error.www_authenticate().as_deref()),
            (status, header)
        );
        let json = json!({ "error": code.as_str(), "error_description": "no 'x'??" });
        assert_eq!(error.to_json(), json);
    }
}

#[test]
fn a_token_response_leaves_out_what_the_app_does_not_get() {
    let response = OauthTokenResponse {
        access_token: SecretFromOauthClient::new("a".to_owned()),
        token_type: "Bearer",
        expires_in_s: 600,
        refresh_token: None,
        id_token: Some(SecretFromOauthClient::new("i".to_owned())),
        scope: "openid groups".to_owned(),
        issued_type: None,
    };
    let json = json!({
        "access_token": "a",
        "token_type": "Bearer",
        "expires_in": 600,
        "id_token": "i",
        "scope": "openid groups",
    });
    assert_eq!(response.to_json(), json);
}

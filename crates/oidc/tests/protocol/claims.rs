//! Tests of claims, ID tokens and access tokens.

use quorid_oidc::{
    ACCESS_TOKEN_TYPE, Actor, ApiClaims, ID_TOKEN_TYPE, IdTokenClaims, IdTokenHintClaims,
    OauthAccessTokenClaims, OauthScope, OauthScopeSet, OidcIssuerUrl, OidcUserClaims, TokenOrigin,
    discovery, verify,
};
use serde_json::{Value, json};

use crate::support::{KEY, NOW_MS, issuer};

fn ana() -> OidcUserClaims {
    OidcUserClaims {
        sub: "0198".to_owned(),
        preferred_username: "ana".to_owned(),
        name: Some("Ana Lima".to_owned()),
        email: Some("ana@example.org".to_owned()),
        updated_at: Some(5),
        ..OidcUserClaims::default()
    }
}

fn access_token() -> OauthAccessTokenClaims {
    OauthAccessTokenClaims {
        client_id: "grafana".to_owned(),
        account_id: "0198".to_owned(),
        scopes: OauthScopeSet::parse("openid email"),
        session_id: Some("session".to_owned()),
        subject: "0198".to_owned(),
        origin: TokenOrigin::Grant("grant".to_owned()),
        api: None,
        keycloak: None,
        authentication: None,
        key: None,
        id: "1".to_owned(),
        issued_at_ms: NOW_MS,
        expires_at_ms: NOW_MS + 600_000,
    }
}

#[test]
fn scopes_are_ordered_and_unknown_ones_are_dropped() {
    let scopes = OauthScopeSet::parse("groups  openid read:org OPENID groups");
    assert_eq!(scopes.to_string(), "openid groups");
    assert_eq!(OauthScopeSet::parse(&scopes.to_string()), scopes);
    assert!(scopes.is_subset(OauthScope::ALL.into_iter().collect()));
    assert!(!scopes.is_subset(OauthScopeSet::parse("openid")));
    assert!(OauthScopeSet::parse("").is_empty());
}

#[test]
fn each_scope_adds_its_claims() {
    let profile = json!({
        "sub": "0198",
        "preferred_username": "ana",
        "name": "Ana Lima",
        "updated_at": 5,
    });
    for (scopes, claims) in [
        ("openid", json!({ "sub": "0198" })),
        ("openid profile", profile),
        (
            "openid email",
            json!({ "sub": "0198", "email": "ana@example.org", "email_verified": true }),
        ),
        ("openid phone", json!({ "sub": "0198" })),
        ("openid groups", json!({ "sub": "0198", "groups": [] })),
    ] {
        assert_eq!(
            Value::Object(ana().claims(&OauthScopeSet::parse(scopes))),
            claims,
            "{scopes}"
        );
    }
    let nobody = OidcUserClaims {
        email: None,
        ..ana()
    };
    assert_eq!(
        Value::Object(nobody.claims(&OauthScopeSet::parse("email"))),
        json!({ "sub": "0198" })
    );
}

fn id_token<'a>(user: &'a OidcUserClaims) -> IdTokenClaims<'a> {
    IdTokenClaims {
        client_id: "grafana",
        user,
        scopes: OauthScopeSet::parse("openid email"),
        session_id: Some("session"),
        id: "1",
        nonce: Some("n"),
        access_token: Some("jHkWEdUXMU1BwAsC4vtUsZwnNvTIxEl0z9K3vx5KF0Y"),
        amr: &["pwd"],
        authenticated_at_ms: NOW_MS - 1,
        issued_at_ms: NOW_MS,
        expires_at_ms: NOW_MS + 3_600_000,
    }
}

#[test]
fn an_id_token_has_the_claims_of_the_login_and_of_the_user() {
    let claims = json!({
        "iss": "https://id.example.org",
        "sub": "0198",
        "aud": "grafana",
        "azp": "grafana",
        "exp": 1_800_003_600,
        "iat": 1_800_000_000,
        "auth_time": 1_799_999_999,
        "nonce": "n",
        // From the example in OpenID Connect Core, appendix A.4.
        "at_hash": "77QmUPtjPfzWtF2AnpK9RQ",
        "sid": "session",
        "jti": "1",
        "amr": ["pwd"],
        "acr": "pwd",
        "email": "ana@example.org",
        "email_verified": true,
    });
    assert_eq!(Value::Object(id_token(&ana()).claims(&issuer())), claims);
}

#[test]
fn an_expired_id_token_still_names_the_user() {
    let keys = [KEY.public().clone()];
    let text = KEY.sign(ID_TOKEN_TYPE, &id_token(&ana()).claims(&issuer()));
    let hint = IdTokenHintClaims::verify(&text, &issuer(), &keys).expect("valid");
    assert_eq!([hint.client_id, hint.subject], ["grafana", "0198"]);
    assert_eq!(hint.session_id.as_deref(), Some("session"));
    let other = OidcIssuerUrl::parse("https://other.example.org").unwrap();
    assert_eq!(IdTokenHintClaims::verify(&text, &other, &keys), None);
    let access = KEY.sign(ACCESS_TOKEN_TYPE, &access_token().claims(&issuer()));
    assert_eq!(IdTokenHintClaims::verify(&access, &issuer(), &keys), None);
}

#[test]
fn an_access_token_is_valid_until_it_expires_and_only_for_its_issuer() {
    let keys = [KEY.public().clone()];
    let text = KEY.sign(ACCESS_TOKEN_TYPE, &access_token().claims(&issuer()));
    let read = |issuer: &OidcIssuerUrl, now_ms| {
        let claims = OauthAccessTokenClaims::verify(&text, issuer, &keys)?;
        claims.check_lifetime(now_ms).map(|()| claims)
    };
    let description =
        |result: Result<_, quorid_oidc::OauthError>| result.unwrap_err().description().to_owned();
    assert_eq!(read(&issuer(), NOW_MS), Ok(access_token()));
    assert_eq!(
        description(read(&issuer(), NOW_MS + 600_000)),
        "The access token has expired."
    );
    let other = OidcIssuerUrl::parse("https://other.example.org").unwrap();
    assert_eq!(
        description(read(&other, NOW_MS)),
        "The access token is for another service."
    );
    let id_token = KEY.sign(ID_TOKEN_TYPE, &id_token(&ana()).claims(&issuer()));
    let result = OauthAccessTokenClaims::verify(&id_token, &issuer(), &keys);
    assert_eq!(description(result), "The access token is invalid.");
}

#[test]
fn a_token_for_an_api_is_read_as_it_was_signed() {
    let actor = |name: &str, act| Actor {
        sub: format!("id of {name}"),
        client_id: name.to_owned(),
        act,
    };
    let token = OauthAccessTokenClaims {
        subject: "ana@example.org".to_owned(),
        origin: TokenOrigin::Credential("key".to_owned()),
        api: Some(ApiClaims {
            audience: "https://billing.example.org".to_owned(),
            scopes: vec!["billing:read".to_owned()],
            revision: 7,
            actor: Some(actor("orders", Some(Box::new(actor("shop", None))))),
        }),
        ..access_token()
    };
    let claims = token.claims(&issuer());
    assert_eq!(claims["scope"], "openid email billing:read");
    assert_eq!(
        claims["act"]["act"],
        json!({ "sub": "id of shop", "client_id": "shop" })
    );
    let text = KEY.sign(ACCESS_TOKEN_TYPE, &claims);
    assert_eq!(
        OauthAccessTokenClaims::verify(&text, &issuer(), &[KEY.public().clone()]),
        Ok(token)
    );
}

#[test]
fn introspection_shows_the_claims_of_an_access_token() {
    let answer = access_token().introspection(&issuer(), "ana", serde_json::Map::new());
    assert_eq!(answer["active"], true);
    assert_eq!(answer["username"], "ana");
    assert_eq!(answer["scope"], "openid email");
    assert_eq!(answer["aud"], "https://id.example.org/oauth2/userinfo");
}

#[test]
fn the_discovery_document_names_every_claim_of_an_id_token() {
    let document = discovery(&issuer(), &[]);
    let names = document["claims_supported"].as_array().unwrap();
    let text = Some("x".to_owned());
    let user = OidcUserClaims {
        given_name: text.clone(),
        family_name: text.clone(),
        phone_number: text.clone(),
        locale: text.clone(),
        zoneinfo: text,
        chosen: [("roles".to_owned(), json!(["admin"]))]
            .into_iter()
            .collect(),
        ..ana()
    };
    let scopes = OauthScope::ALL.into_iter().collect();
    let claims = IdTokenClaims {
        scopes,
        ..id_token(&user)
    }
    .claims(&issuer());
    let mut supported: Vec<_> = names.iter().filter_map(Value::as_str).collect();
    supported.sort_unstable();
    assert_eq!(supported, claims.keys().collect::<Vec<_>>());
}

#[test]
fn a_verified_token_has_the_claims_that_were_signed() {
    let claims = access_token().claims(&issuer());
    let text = KEY.sign(ACCESS_TOKEN_TYPE, &claims);
    assert_eq!(
        verify(&text, ACCESS_TOKEN_TYPE, &[KEY.public().clone()]),
        Some(claims)
    );
}

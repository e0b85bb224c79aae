use serde_json::{Value, json};

use crate::{
    AUTHORIZE_PATH, DEVICE_PATH, INTROSPECT_PATH, JWKS_PATH, JwtSigningAlgorithm,
    JwtVerificationKey, LOGOUT_PATH, OauthResponseMode, OauthScope, OidcIssuerUrl,
    OidcPromptParameter, PUSH_PATH, REGISTER_PATH, REVOKE_PATH, TOKEN_PATH, USERINFO_PATH,
    claims::{CLAIM_NAMES, PASSWORD_ACR, SECOND_FACTOR_ACR},
    provider::keys::ALGORITHMS,
    token::{
        AUTHORIZATION_CODE_GRANT, CLIENT_CREDENTIALS_GRANT, DEVICE_CODE_GRANT, REFRESH_TOKEN_GRANT,
        TOKEN_EXCHANGE_GRANT,
    },
};

/// Discovery document of an issuer, from which apps configure themselves. It is the same for OpenID
/// Connect and RFC 8414, so it is complete at both paths. It lists only those signing algorithms
/// for which there is a public key.
pub fn discovery(issuer: &OidcIssuerUrl, keys: &[JwtVerificationKey]) -> Value {
    let has_key =
        |algorithm: &JwtSigningAlgorithm| keys.iter().any(|key| key.algorithm() == *algorithm);
    let algorithms = JwtSigningAlgorithm::ALL.into_iter().filter(has_key);
    let algorithms: Vec<_> = algorithms.map(JwtSigningAlgorithm::as_str).collect();
    let confidential_methods = [
        "client_secret_basic",
        "client_secret_post",
        "private_key_jwt",
    ];
    let client_methods = [&confidential_methods[..], &["none"]].concat();
    let assertion_algorithms = JwtSigningAlgorithm::ALL.map(JwtSigningAlgorithm::as_str);
    let grant_types = [
        AUTHORIZATION_CODE_GRANT,
        REFRESH_TOKEN_GRANT,
        DEVICE_CODE_GRANT,
        CLIENT_CREDENTIALS_GRANT,
        TOKEN_EXCHANGE_GRANT,
    ];
    json!({
        "issuer": issuer.as_str(),
        "authorization_endpoint": issuer.url(AUTHORIZE_PATH),
        "token_endpoint": issuer.url(TOKEN_PATH),
        "userinfo_endpoint": issuer.url(USERINFO_PATH),
        "jwks_uri": issuer.url(JWKS_PATH),
        "introspection_endpoint": issuer.url(INTROSPECT_PATH),
        "revocation_endpoint": issuer.url(REVOKE_PATH),
        "end_session_endpoint": issuer.url(LOGOUT_PATH),
        "device_authorization_endpoint": issuer.url(DEVICE_PATH),
        "registration_endpoint": issuer.url(REGISTER_PATH),
        "scopes_supported": OauthScope::ALL.map(OauthScope::as_str),
        "claims_supported": CLAIM_NAMES,
        "acr_values_supported": [PASSWORD_ACR, SECOND_FACTOR_ACR, "phr"],
        "response_types_supported": ["code"],
        "response_modes_supported": OauthResponseMode::ALL.map(OauthResponseMode::as_str),
        "grant_types_supported": grant_types,
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": algorithms,
        "code_challenge_methods_supported": ["S256"],
        "prompt_values_supported": OidcPromptParameter::ALL.map(OidcPromptParameter::as_str),
        "token_endpoint_auth_methods_supported": client_methods,
        "revocation_endpoint_auth_methods_supported": client_methods,
        "introspection_endpoint_auth_methods_supported": confidential_methods,
        "token_endpoint_auth_signing_alg_values_supported": assertion_algorithms,
        "revocation_endpoint_auth_signing_alg_values_supported": assertion_algorithms,
        "introspection_endpoint_auth_signing_alg_values_supported": assertion_algorithms,
        "client_id_metadata_document_supported": true,
        "authorization_response_iss_parameter_supported": true,
        "backchannel_logout_supported": true,
        "backchannel_logout_session_supported": true,
        "claims_parameter_supported": false,
        "request_parameter_supported": false,
        // `request_uri_parameter_supported` defaults to true, so it must be stated.
        "request_uri_parameter_supported": false,
    })
}

/// Adds DPoP and pushed authorization requests to the discovery document. Call it only once every
/// server of the cluster supports them.
pub fn extend_discovery(document: &mut Value, issuer: &OidcIssuerUrl) {
    document["dpop_signing_alg_values_supported"] = json!(ALGORITHMS);
    document["pushed_authorization_request_endpoint"] = json!(issuer.url(PUSH_PATH));
    document["require_pushed_authorization_requests"] = json!(false);
}

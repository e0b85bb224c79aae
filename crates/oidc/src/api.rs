//! The part of a request that chooses an API and its scopes (RFC 8707).

use serde::{Deserialize, Serialize};

use crate::{
    OauthError, OauthErrorCode, OauthScopeSet,
    parameters::{OauthRequestParameters, ParameterSpec, RESOURCE, URI_BYTES_MAX},
};

/// Parameters that [`ApiRequest`] reads.
pub(crate) const API_PARAMETERS: [ParameterSpec; 3] = [
    ("scope", URI_BYTES_MAX),
    (RESOURCE, URI_BYTES_MAX),
    ("audience", URI_BYTES_MAX),
];

/// The API and the scopes that a request names. They may not exist.
#[derive(Debug, Clone)]
pub struct ApiRequest {
    /// Values of `resource` and `audience`. The error is kept for later, because apps without APIs
    /// may send anything.
    pub targets: Result<Vec<String>, OauthError>,
    /// All requested scopes, also those of OpenID Connect.
    pub scopes: Vec<String>,
}

impl ApiRequest {
    /// Creates a request from the values of `scope` and `resource`, which may be empty.
    pub fn new(scope: &str, resource: &str) -> Self {
        let target = Some(resource.to_owned()).filter(|resource| !resource.is_empty());
        Self {
            targets: Ok(target.into_iter().collect::<Vec<_>>()),
            scopes: scope
                .split(' ')
                .filter(|scope| !scope.is_empty())
                .map(str::to_owned)
                .collect(),
        }
    }

    /// Reads the parameters. The caller rejects an invalid `scope` where it matters.
    pub(crate) fn read(parameters: &OauthRequestParameters) -> Self {
        let targets = parameters.all(RESOURCE).chain(parameters.all("audience"));
        let targets: Result<_, _> = targets.map(|target| target.map(str::to_owned)).collect();
        let invalid =
            |error: OauthError| OauthError::new(OauthErrorCode::InvalidTarget, error.description());
        let scope = parameters.get("scope").ok().flatten().unwrap_or_default();
        Self {
            targets: targets.map_err(invalid),
            ..Self::new(scope, "")
        }
    }

    /// The requested scopes of OpenID Connect.
    pub fn identity_scopes(&self) -> OauthScopeSet {
        OauthScopeSet::parse(&self.scopes.join(" "))
    }
}

/// The API of a login, while the browser carries the request or its code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChosenApi {
    /// Id of the API's service account.
    pub id: String,
    /// Scopes of the API. In a request, an empty list means all scopes that the user has.
    pub scopes: Vec<String>,
    /// Whether the request named neither the API nor one of its scopes, so that the login also
    /// works without it.
    pub is_optional: bool,
}

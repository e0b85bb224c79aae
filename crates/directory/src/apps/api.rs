//! APIs and their scopes.
//!
//! An API is a service account with an `api_address`. A client names its APIs in `calls_api`, and
//! groups give their members scopes by `grants`.

use crate::model::{
    id::ObjectId,
    object::DirectoryObject,
    schema::{API_SCOPE, CALLS_API},
};

/// The API of a login, and the scopes that the app may have there at most.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiAccess {
    /// Id of the API's service account.
    pub api: ObjectId,
    /// Names of the scopes, as the API has them.
    pub scopes: Vec<String>,
    /// Whether the login stays valid without access to the API, because the app did not request it.
    pub is_optional: bool,
}

impl ApiAccess {
    /// Maximum number of scopes of an API.
    pub const SCOPES_MAX: usize = 64;
}

/// Ids of the APIs for which a client may get tokens. They may have been deleted.
pub fn called_apis(client: &DirectoryObject) -> impl Iterator<Item = ObjectId> {
    client.referenced_ids(CALLS_API)
}

/// The value of `grants` that gives a scope of an API, or a role in an app.
pub fn grant_value(service: &str, name: &str) -> String {
    format!("{service}:{}", short_scope(service, name))
}

/// Whether a name that a group grants at an API stands for this scope.
pub(crate) fn grants_scope(api: &DirectoryObject, granted: &str, scope: &str) -> bool {
    granted == scope || granted == short_scope(api.username(), scope)
}

/// The scopes of the API `to` for which the API `from` may exchange a token with `token_scopes`.
///
/// A scope is exchanged only for one of the same name, so that a token for reading never becomes
/// one for writing.
pub fn exchangeable_scopes(
    from: &DirectoryObject,
    token_scopes: &[String],
    to: &DirectoryObject,
) -> Vec<String> {
    let from_name = from.username();
    let to_name = to.username();
    // Compare the names without the prefix of either API: `from:read`, `to:read` and `read` all
    // match.
    let token_scopes: Vec<_> = token_scopes
        .iter()
        .map(|scope| short_scope(to_name, short_scope(from_name, scope)))
        .collect();
    let is_in_token = |scope: &&str| token_scopes.contains(&short_scope(to_name, scope));
    to.texts(API_SCOPE)
        .filter(is_in_token)
        .map(str::to_owned)
        .collect()
}

/// A scope without the name of its API, if it has that prefix: `read` for `billing:read`.
fn short_scope<'a>(api: &str, scope: &'a str) -> &'a str {
    let rest = scope
        .strip_prefix(api)
        .and_then(|rest| rest.strip_prefix(':'));
    rest.filter(|rest| !rest.is_empty()).unwrap_or(scope)
}

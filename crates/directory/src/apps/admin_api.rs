//! Quorid's own admin API, as an audience of access tokens.
//!
//! No object is stored for it. A client may call it if its `calls_api` has [`ID`], and
//! [`find_api`] returns a stand-in for that id, so that OAuth treats it like a registered API.
//!
//! **Invariant:** only the id identifies the admin API. No account can have that id, and its name
//! is not a valid username.

use std::collections::BTreeMap;

use crate::{
    apps::api::called_apis,
    authentication::token::TokenScope,
    engine::{
        execute::{ExecutionError, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    history::deleted::OwnershipReason,
    model::{
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{API_ADDRESS, API_SCOPE, APP_NAME, LOGIN_NAME},
        value::AttributeValue,
    },
};

/// The id in `calls_api` and in grants. Accounts have UUIDs of version 7, and this is none.
pub const ID: ObjectId = ObjectId::from_bytes(1_u128.to_be_bytes());
/// The name by which admins allow a client to call the API.
pub const NAME: &str = "quorid:admin";
/// The API's path. Its audience is the issuer URL with this path.
pub const PATH: &str = "/api/v1";
/// The scope for reading.
pub const READ_SCOPE: &str = "admin:read";
/// The scope for changes, which includes reading.
pub const WRITE_SCOPE: &str = "admin:write";

/// Returns the stand-in for the API's service account. Its `api_address` is only [`PATH`]: see
/// [`audience`].
pub fn service() -> DirectoryObject {
    let text = |text: &str| AttributeValue::Text(text.to_owned());
    let attributes = BTreeMap::from([
        (LOGIN_NAME, vec![text(NAME)]),
        (APP_NAME, vec![text("Quorid admin API")]),
        (API_ADDRESS, vec![text(PATH)]),
        (API_SCOPE, vec![text(READ_SCOPE), text(WRITE_SCOPE)]),
    ]);
    DirectoryObject {
        id: ID,
        ..DirectoryObject::draft_service(attributes)
    }
}

/// Reads the service account of an API, which may be the admin API.
pub fn find_api<O: ObjectView>(
    view: &O,
    id: &ObjectId,
) -> Result<Option<DirectoryObject>, O::Error> {
    if *id == ID {
        return Ok(Some(service()));
    }
    view.object(id)
}

/// Returns the audience of the API with this `api_address`. Registered APIs have absolute URIs.
pub fn audience(issuer: &str, address: &str) -> String {
    if address == PATH {
        format!("{issuer}{PATH}")
    } else {
        address.to_owned()
    }
}

/// Whether a URL is the audience of the admin API.
pub fn is_audience<V: StateView>(view: &V, url: &str) -> Result<bool, V::Error> {
    let Some(issuer) = url.strip_suffix(PATH) else {
        return Ok(false);
    };
    Ok(view.level()? >= FeatureLevel::ADMIN_TOKENS
        && view
            .sso_configuration()?
            .is_some_and(|sso| sso.issuer == issuer))
}

/// Whether an admin has allowed a client to call the admin API.
pub fn is_called_by(client: &DirectoryObject) -> bool {
    called_apis(client).any(|id| id == ID)
}

/// The scope of a token that has these OAuth scopes.
pub fn token_scope(scopes: &[String]) -> TokenScope {
    if scopes.iter().any(|scope| scope == WRITE_SCOPE) {
        TokenScope::Write
    } else {
        TokenScope::Read
    }
}

/// Rejects a change that gives a service the audience of the admin API.
pub(crate) fn check_address<V: StateView>(
    view: &V,
    before: &DirectoryObject,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<V::Error>> {
    let address = after.text(API_ADDRESS);
    if address == before.text(API_ADDRESS) || !is_audience(view, address)? {
        return Ok(());
    }
    reject(Rejection::ValueTaken {
        attribute: view.schema().name(API_ADDRESS),
        value: AttributeValue::Text(address.to_owned()),
        kind: ObjectKind::Service,
        holder: ID,
        ownership: OwnershipReason::Current,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AttributeSyntax, Username};

    #[test]
    fn no_account_can_have_the_name_or_the_address_of_the_stand_in() {
        assert!(Username::parse(NAME).is_err());
        let schema = crate::Schema::builtin();
        let address = schema.by_number(API_ADDRESS).expect("built in");
        assert!(address.syntax.normal(PATH).is_err());
    }

    #[test]
    fn a_reference_by_name_becomes_the_id() {
        assert_eq!(AttributeSyntax::Reference.normal(NAME), Ok(ID.to_string()));
    }
}

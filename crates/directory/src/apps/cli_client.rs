//! The built-in OAuth client of `quorid login`.
//!
//! No object is stored for it: [`find_client`] returns a stand-in, as for the
//! [admin API](admin_api). Its only stored tokens are pending device logins.
//!
//! **Invariant:** no account can have its id, and its name is not a valid username.

use std::collections::BTreeMap;

use crate::{
    apps::{access::EVERYBODY, admin_api, client::Flow},
    engine::{
        execute::{RuleResult, find_account},
        level::FeatureLevel,
        view::{ObjectView, StateView},
    },
    model::{
        id::ObjectId,
        object::DirectoryObject,
        schema::{
            ACCESS_TOKEN_LIFETIME, APP_NAME, ASKS_CONSENT, CALLS_API, CLIENT_FLOW, LOGIN_NAME,
            OPEN_TO, PUBLIC_CLIENT, REDIRECT_URI, REFRESH_TOKEN_LIFETIME,
        },
        value::AttributeValue,
    },
};

/// The id in grants. Accounts have UUIDs of version 7, and this is none.
pub const ID: ObjectId = ObjectId::from_bytes(2_u128.to_be_bytes());
/// The client id.
pub const NAME: &str = "quorid:cli";
/// The path of the redirect URI, on any port of 127.0.0.1.
pub const CALLBACK_PATH: &str = "/callback";
/// The lifetime of a login, which a refresh does not extend. The text `consent-cli` states it too.
const LIFETIME: &str = "8h";

/// Reads the service account of a client, which may be the built-in one.
pub fn find_client<O: ObjectView>(
    view: &O,
    id: &ObjectId,
) -> Result<Option<DirectoryObject>, O::Error> {
    if *id == ID && view.level()? >= FeatureLevel::ADMIN_TOKENS {
        return Ok(Some(service()));
    }
    view.object(id)
}

/// Like [`find_client`], but rejects the operation if the client does not exist.
pub(crate) fn require_client<V: StateView>(
    view: &V,
    id: ObjectId,
) -> RuleResult<V, DirectoryObject> {
    if id == ID
        && let Some(client) = find_client(view, &id)?
    {
        return Ok(client);
    }
    find_account(view, id)
}

fn service() -> DirectoryObject {
    let text = |text: &str| AttributeValue::Text(text.to_owned());
    // Only a client that may refresh gets `offline_access`, without which the login would end when
    // the browser's session becomes idle.
    let flows = [
        Flow::AuthorizationCode,
        Flow::DeviceCode,
        Flow::RefreshToken,
    ];
    let attributes = BTreeMap::from([
        (LOGIN_NAME, vec![text(NAME)]),
        (APP_NAME, vec![text("Quorid CLI")]),
        (
            REDIRECT_URI,
            vec![text(&format!("http://127.0.0.1{CALLBACK_PATH}"))],
        ),
        (PUBLIC_CLIENT, vec![text("true")]),
        (ASKS_CONSENT, vec![text("true")]),
        (CLIENT_FLOW, flows.map(|flow| text(flow.as_str())).to_vec()),
        (CALLS_API, vec![text(&admin_api::ID.to_string())]),
        // A token has only the permissions of its user.
        (OPEN_TO, vec![text(EVERYBODY)]),
        (ACCESS_TOKEN_LIFETIME, vec![text(LIFETIME)]),
        (REFRESH_TOKEN_LIFETIME, vec![text(LIFETIME)]),
    ]);
    DirectoryObject {
        id: ID,
        ..DirectoryObject::draft_service(attributes)
    }
}

//! Finds the account that a person names on a login page, by login name or mail address.

use quorid_directory::{
    AttributeSyntax, AttributeValue, DirectoryObject, DirectoryObjectReader as _, LoginName, MAIL,
    ObjectSelector, UniqueValueKey,
};
use sha2::{Digest as _, Sha256};

use super::{DirectoryService, RequestingClient, ServiceError};
use crate::{hex, state::DirectoryReadView};

impl DirectoryService {
    /// Returns the login name under which to check a password, so that name and addresses share one count of wrong
    /// passwords. `None` if the text is neither a name nor an address. The result must not be shown to the client.
    pub async fn resolve_login_name(
        &self,
        caller: &RequestingClient,
        typed: &str,
    ) -> Result<Option<LoginName>, ServiceError> {
        let name = LoginName::parse(typed).ok();
        let normal = name.as_ref().map_or(typed, LoginName::as_str);
        if !normal.contains('@') {
            return Ok(name);
        }
        self.read_barrier(caller).await?;
        let view = self.node.read()?;
        // Spellings that share a count as an unknown name must also share one as a known address.
        for spelling in [typed, normal] {
            if let Some(account) = find_by_name_or_mail(&view, spelling)? {
                return Ok(LoginName::from_stored(account.login_name().to_owned()).ok());
            }
        }
        Ok(name.or_else(|| stand_in(typed)))
    }
}

/// Returns a name that no account can have, for an unknown address that is no valid login name. Its passwords are hashed
/// and counted like all others; a quick refusal would reveal that the address is unknown.
fn stand_in(address: &str) -> Option<LoginName> {
    let digest = Sha256::digest(address.to_ascii_lowercase());
    LoginName::from_stored(format!("mail:{}", hex::encode(&digest[..8]))).ok()
}

/// Finds an account by its login name, or else by its mail address.
pub(super) fn find_by_name_or_mail(
    view: &DirectoryReadView,
    named: &str,
) -> Result<Option<DirectoryObject>, ServiceError> {
    if let Ok(name) = LoginName::parse(named)
        && let Ok(account) = view.find(&ObjectSelector::LoginName(name))?
    {
        return Ok(Some(account));
    }
    let key = UniqueValueKey {
        attribute: MAIL,
        key: AttributeSyntax::Mail.key(&AttributeValue::Text(named.to_owned())),
    };
    let holder = match view.unique_value_owner(&key)? {
        Some(id) => view.object(&id)?,
        None => None,
    };
    // The index of mail addresses may still point to an account that no longer has the address, so
    // the account itself is checked.
    let has = |account: &DirectoryObject| {
        let mut keys = account
            .values(MAIL)
            .iter()
            .map(|has| AttributeSyntax::Mail.key(has));
        keys.any(|has| has == key.key)
    };
    Ok(holder.filter(has))
}

//! Finds the account that a user names at a login: by username, email address or login alias, in
//! this order. Only the login page accepts email addresses.
//!
//! A *login alias* is an additional name with a domain, such as `CORP\ana`. To *fold* a name is to
//! reduce its spellings, such as upper and lower case, to one.

use data_encoding::HEXLOWER;
use quorid_directory::{
    AttributeSyntax, AttributeValue, DirectoryObject, MAIL, ObjectId, ObjectSelector,
    ObjectView as _, UniqueValueKey, Username, alias_key, aliases,
};
use quorid_state::ReadView;
use sha2::{Digest as _, Sha256};

use crate::{Authenticator, Caller, LoginCredentials, ServiceError};

impl Authenticator<'_> {
    /// Returns the username under which to check a password, so that all names of a user share one
    /// count of wrong passwords. `None` if the text cannot name a user. The result must not be
    /// shown to the client.
    pub async fn resolve_username(
        self,
        caller: &Caller,
        typed: &str,
    ) -> Result<Option<Username>, ServiceError> {
        let name = Username::parse(typed).ok();
        let normalized = name.as_ref().map_or(typed, Username::as_str);
        // A name without a domain can only be a username, so it needs no look-up.
        if !is_qualified(normalized) {
            return Ok(name);
        }
        self.service.read_barrier(caller).await?;
        let view = self.service.node.read()?;
        if let Some(account) = find_by_any_name(&view, typed)? {
            return Ok(Username::from_stored(account.username().to_owned()).ok());
        }
        // The name is unknown. Count its failures under the folded name, unless that is not a valid
        // username or belongs to an account.
        let folded = fold(typed);
        if let Ok(name) = Username::parse(&folded) {
            let is_taken = view.find(&ObjectSelector::Username(name.clone()))?.is_ok();
            if !is_taken {
                return Ok(Some(name));
            }
        }
        Ok(placeholder_name(&folded))
    }
}

/// Whether this username or alias resolves to the account.
pub(crate) fn is_name_of(
    view: &ReadView,
    name: &Username,
    account: &DirectoryObject,
) -> Result<bool, ServiceError> {
    if name.as_str() == account.username() {
        return Ok(true);
    }
    Ok(find_by_username_or_alias(view, name)?.is_some_and(|found| found.id == account.id))
}

/// Finds the account of a login at any interface. Another user's email address hides an alias here
/// too, so that a name never means two users.
pub(crate) fn find_by_username_or_alias(
    view: &ReadView,
    name: &Username,
) -> Result<Option<DirectoryObject>, ServiceError> {
    if let Ok(account) = view.find(&ObjectSelector::Username(name.clone()))? {
        return Ok(Some(account));
    }
    let Some(owner) = alias_owner(view, name.as_str())? else {
        return Ok(None);
    };
    // The full search tries email addresses first. Finding another account hides the alias.
    Ok(find_by_any_name(view, name.as_str())?.filter(|account| account.id == owner))
}

/// Whether a name has a domain, as email addresses and login aliases do.
fn is_qualified(name: &str) -> bool {
    name.contains(['@', '\\'])
}

/// Returns the account that has this login alias, as typed or else folded.
fn alias_owner(view: &ReadView, typed: &str) -> Result<Option<ObjectId>, ServiceError> {
    if !is_qualified(typed) {
        return Ok(None);
    }
    match view.unique_value_owner(&alias_key(typed))? {
        None => Ok(view.unique_value_owner(&alias_key(&fold(typed)))?),
        owner => Ok(owner),
    }
}

impl LoginCredentials {
    /// Parses the name in a login: a username, or an alias such as `CORP\ana`.
    #[must_use]
    pub fn parse_name(typed: &str) -> Option<Username> {
        if typed.contains('\\') && !typed.contains(char::is_control) {
            return Username::from_stored(typed.to_ascii_lowercase()).ok();
        }
        Username::parse(typed).ok()
    }
}

/// The text under which wrong passwords for all spellings of an unknown address are counted.
fn fold(typed: &str) -> String {
    let parsed = if let Ok(name) = Username::parse(typed) {
        name.folded().to_string()
    } else if let Ok(email) = AttributeSyntax::Mail.parse(typed) {
        email.to_string()
    } else {
        typed.to_owned()
    };
    AttributeSyntax::Mail.fold(&parsed)
}

/// Returns a name that no account can have, for an unknown address that is no valid username. Its
/// passwords are hashed and counted like all others; a quick refusal would reveal that the address
/// is unknown.
fn placeholder_name(address: &str) -> Option<Username> {
    let digest = Sha256::digest(address.to_ascii_lowercase());
    Username::from_stored(format!("mail:{}", HEXLOWER.encode(&digest[..8]))).ok()
}

/// Finds an account by its username, or else by its email address. Other spellings of either count
/// only if the exact spellings match no account, and login aliases come last.
pub(crate) fn find_by_any_name(
    view: &ReadView,
    typed: &str,
) -> Result<Option<DirectoryObject>, ServiceError> {
    let name = Username::parse(typed).ok();
    let normalized = name.as_ref().map_or(typed, Username::as_str);
    let by_name = match name.clone() {
        Some(name) => view.find(&ObjectSelector::Username(name))?.ok(),
        None => None,
    };
    // 1. The exact username.
    if matches!(&by_name, Some(account) if account.username() == normalized) {
        return Ok(by_name);
    }
    let email_key = |text: &str| UniqueValueKey {
        attribute: MAIL,
        key: AttributeSyntax::Mail.key(&AttributeValue::Text(text.to_owned())),
    };
    // 2. The exact email address. Unlike usernames, addresses are never reserved, so the owner in
    // the index has the address or is deleted.
    for text in [typed, normalized] {
        if let Some(owner) = view.unique_value_owner(&email_key(text))? {
            return Ok(view.object(&owner)?);
        }
    }
    // 3. Another spelling of a username.
    if by_name.is_some() {
        return Ok(by_name);
    }
    // 4. Another spelling of an email address. Spellings that share a failure counter while the
    // name is unknown must resolve to the same account when it is known. Otherwise throttling would
    // reveal that the account exists.
    for key in [email_key(typed), email_key(&fold(typed))] {
        // `aliases` returns other stored spellings, not login aliases. They all have one owner.
        let spelling_owner = aliases(view, &key)?.pop().map(|(_, owner)| owner);
        if let Some(owner) = view.unique_value_owner(&key)?.or(spelling_owner) {
            return Ok(view.object(&owner)?);
        }
    }
    // 5. A login alias.
    match alias_owner(view, typed)? {
        Some(owner) => Ok(view.object(&owner)?),
        None => Ok(None),
    }
}

//! Confirmation of usernames that a *stranger* has chosen: a user whom an identity provider created
//! at their first login, or an unauthenticated client of an *open directory*, where anyone may
//! create accounts.
//!
//! Hosts may have a local account with such a name. So the account gets no SSH keys, and no access
//! to apps that identify users by name, until an admin or a user manager has confirmed the name.
//!
//! The attribute `confirmed_login_name` contains the confirmed name, so a confirmation does not
//! carry over to a new name.

use std::borrow::Cow;

use crate::{
    engine::{
        command::Principal,
        execute::{ExecutionError, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::ObjectView,
    },
    model::{
        ChangeAuthor,
        edit::{AttributeEdit, EditAction},
        object::DirectoryObject,
        schema::{CONFIRMED_LOGIN_NAME, LOGIN_NAME, MAIL, PROVIDER_ADMITS, SSH_PUBLIC_KEY},
    },
    providers::{Refusal, creating_provider},
};

/// Whether a stranger may have chosen an account's username, and no manager has confirmed it. Reads
/// at most the account's creator. Always false below the feature level at which names can be
/// confirmed.
pub fn has_unconfirmed_name<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<bool, O::Error> {
    Ok(account.text(CONFIRMED_LOGIN_NAME) != account.username()
        && needs_confirmation(objects, account)?)
}

/// Whether the username is the local part of the user's email address, in a domain to which the
/// user's provider is restricted. The organization assigns such addresses, and users cannot edit
/// theirs here.
pub(crate) fn is_named_by_domain<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<bool, O::Error> {
    let Some(provider) = creating_provider(objects, account)? else {
        return Ok(false);
    };
    let Some(provider) = objects.object(&provider)? else {
        return Ok(false);
    };
    // `hd` is the claim for a Google Workspace domain.
    let mut domains = provider.texts(PROVIDER_ADMITS).filter_map(|rule| {
        rule.strip_prefix("hd=")
            .or_else(|| rule.strip_prefix("email_domain="))
    });
    Ok(domains.any(|domain| {
        let address = format!("{}@{domain}", account.username());
        account
            .texts(MAIL)
            .any(|own| own.eq_ignore_ascii_case(&address))
    }))
}

/// Whether a stranger may have chosen the account's username: an unauthenticated client created the
/// account or set its password (`is_vouched` is false), or an identity provider created it.
fn needs_confirmation<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<bool, O::Error> {
    Ok(objects.level()? >= FeatureLevel::CONFIRMED_NAMES
        && (account.is_vouched == Some(false) || creating_provider(objects, account)?.is_some()))
}

/// The edit that confirms the username which `edits` set.
pub(crate) fn confirmation(edits: &[AttributeEdit]) -> Option<AttributeEdit> {
    let rename = edits.iter().rfind(|edit| {
        edit.attribute == LOGIN_NAME
            && matches!(edit.action, EditAction::Add(_) | EditAction::Replace(_))
    })?;
    let name = rename.action.values().first()?;
    Some(AttributeEdit::set(CONFIRMED_LOGIN_NAME, name.clone()))
}

/// Prepends a confirmation of the new name if `edits` rename an account that has SSH keys or a
/// confirmed name. `edits` must already be authorized, so any authenticated client other than the
/// account itself counts as a manager.
pub(crate) fn confirm_rename<'a, O: ObjectView>(
    objects: &O,
    principal: &Principal,
    account: &DirectoryObject,
    edits: &'a [AttributeEdit],
) -> Result<Cow<'a, [AttributeEdit]>, O::Error> {
    let is_manager =
        *principal != Principal::Unauthenticated && principal.account() != Some(account.id);
    let has_key_or_confirmation = account.has(SSH_PUBLIC_KEY) || account.has(CONFIRMED_LOGIN_NAME);
    if is_manager
        && has_key_or_confirmation
        && let Some(confirmation) = confirmation(edits)
        // Setting the current username again is not a rename.
        && confirmation.action.values() != account.values(LOGIN_NAME)
        && needs_confirmation(objects, account)?
    {
        // It comes first, so that an explicit edit of the attribute overrides it.
        return Ok(Cow::Owned([&[confirmation], edits].concat()));
    }
    Ok(Cow::Borrowed(edits))
}

/// Rejects a change that would combine an SSH key with an unconfirmed name. Keys added at a lower
/// feature level are kept.
pub(crate) fn check_ssh_keys<O: ObjectView>(
    objects: &O,
    author: &ChangeAuthor,
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    let keys = after.values(SSH_PUBLIC_KEY);
    if keys.is_empty() || objects.level()? < FeatureLevel::CONFIRMED_NAMES {
        return Ok(());
    }
    let keeps_name_and_adds_no_key = |before: &DirectoryObject| {
        let old_keys = before.values(SSH_PUBLIC_KEY);
        before.username() == after.username() && keys.iter().all(|key| old_keys.contains(key))
    };
    let is_rejected = match before {
        // Rejected only if this change is what makes the name unconfirmed.
        Some(before) if keeps_name_and_adds_no_key(before) => {
            has_unconfirmed_name(objects, after)? && !has_unconfirmed_name(objects, before)?
        }
        // In an open directory, a stranger can also edit an account without a password. That does
        // not set `is_vouched`, so `has_unconfirmed_name` would miss it.
        Some(_) if *author == ChangeAuthor::Unauthenticated => {
            after.text(CONFIRMED_LOGIN_NAME) != after.username()
        }
        // Any other rename or new key, or a new account.
        Some(_) | None => has_unconfirmed_name(objects, after)?,
    };
    if is_rejected {
        return reject(Rejection::Provider(Refusal::UnconfirmedName));
    }
    Ok(())
}

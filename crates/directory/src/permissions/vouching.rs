//! Accounts that a stranger has created or taken in an open directory. They open no app until a
//! manager vouches for them.
//!
//! The mark is a part of the account, because the history expires, and the stranger can change the
//! password again.

use crate::{
    authentication::{factor::has_second_factor, token::TokenPurpose},
    engine::{command::Principal, level::FeatureLevel, view::StateView},
    history::{change_record::PasswordEffect, versions::DirectoryHistoryReader},
    model::{ChangeAuthor, object::DirectoryObject},
    providers::has_link,
};

/// Number of an account's own changes of its password behind which a stranger is assumed.
const OWN_PASSWORDS_MAX: usize = 100;

/// Value of [`DirectoryObject::is_vouched`] after `principal` has created the account or set its
/// password.
pub(crate) fn vouched_after<V: StateView>(
    view: &V,
    principal: &Principal,
    account: &DirectoryObject,
) -> Result<Option<bool>, V::Error> {
    let is_stranger = *principal == Principal::Unauthenticated;
    let is_in_doubt =
        account.is_vouched == Some(false) || account.created.actor == ChangeAuthor::Unauthenticated;
    if !(is_stranger || is_in_doubt) || view.level()? < FeatureLevel::VOUCHING {
        return Ok(account.is_vouched);
    }
    if is_stranger {
        return Ok(Some(false));
    }
    // A link counts for its creator. One that was requested without a login went to an address that
    // a manager has set.
    let mut author = principal.actor();
    if let Principal::Token { id, .. } = principal
        && let Some(link) = view
            .token(id)?
            .filter(|token| token.purpose == TokenPurpose::PasswordLink)
    {
        author = link.created.actor;
    }
    // A passkey or a link of the stranger would outlast the new password.
    let vouches = author != ChangeAuthor::Account(account.id)
        && !has_second_factor(account)
        && !has_link(account);
    Ok(if vouches {
        Some(true)
    } else {
        account.is_vouched
    })
}

/// Whether a stranger may hold this account. For one without a mark, which is all of them below
/// feature level 13, its creator decides, and the author of the last password that it has not set
/// itself.
pub fn is_held_by_stranger<H: DirectoryHistoryReader>(
    history: &H,
    account: &DirectoryObject,
) -> Result<bool, H::Error> {
    if let Some(is_vouched) = account.is_vouched {
        return Ok(!is_vouched);
    }
    if account.created.actor == ChangeAuthor::Unauthenticated {
        return Ok(true);
    }
    let mut version = account.password_version;
    for _ in 0..OWN_PASSWORDS_MAX {
        let Some(record) = version
            .map(|version| history.change(version))
            .transpose()?
            .flatten()
        else {
            return Ok(false);
        };
        if record.stamp.actor == ChangeAuthor::Account(account.id)
            && let PasswordEffect::Set { before } = record.password
        {
            version = before;
        } else {
            return Ok(record.stamp.actor == ChangeAuthor::Unauthenticated);
        }
    }
    Ok(true)
}

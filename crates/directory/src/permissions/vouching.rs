//! Accounts that a stranger (an unauthenticated client) has created or claimed in an open
//! directory. They have no access to apps until a manager vouches for them.
//!
//! The flag is stored in the account, because the history expires and the stranger can change the
//! password again.
//!
//! To *vouch* is to set the account's password on behalf of its user. The result is stored in
//! `is_vouched`.

use crate::{
    authentication::factor::has_second_factor,
    engine::{command::Principal, level::FeatureLevel, view::StateView},
    history::{change_record::PasswordEffect, versions::DirectoryHistoryReader},
    model::{ChangeAuthor, object::DirectoryObject},
    providers::has_link,
};

/// Maximum number of an account's own password changes to search through. Beyond it, the account is
/// assumed to be held by a stranger.
const OWN_PASSWORDS_MAX: usize = 100;

/// Value of [`DirectoryObject::is_vouched`] after `principal` has created the account or set its
/// password.
pub(crate) fn vouched_after<V: StateView>(
    view: &V,
    principal: &Principal,
    account: &DirectoryObject,
) -> Result<Option<bool>, V::Error> {
    let is_stranger = *principal == Principal::Unauthenticated;
    let is_unvouched =
        account.is_vouched == Some(false) || account.created.actor == ChangeAuthor::Unauthenticated;
    let is_affected = is_stranger || is_unvouched;
    if !is_affected || view.level()? < FeatureLevel::VOUCHING {
        return Ok(account.is_vouched);
    }
    if is_stranger {
        return Ok(Some(false));
    }
    // With a password reset link, the author is the link's creator. A link that was requested
    // without a login was sent to an email address that a manager has set, so it vouches too.
    let author = principal.responsible_author(view)?;
    // An account cannot vouch for itself. And a second factor or an identity provider link that the
    // stranger added would still work after the password change.
    let vouches = author != ChangeAuthor::Account(account.id)
        && !has_second_factor(account)
        && !has_link(account);
    Ok(if vouches {
        Some(true)
    } else {
        account.is_vouched
    })
}

/// Whether a stranger may hold this account. If the flag is unset, as it always is below feature
/// level 13, the result depends on who created the account, and on who last set its password other
/// than the account itself.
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
    // Walk back through the password changes, past those that the account made itself. A password's
    // version is the revision of the change that set it.
    let mut version = account.password_version;
    for _ in 0..OWN_PASSWORDS_MAX {
        let Some(revision) = version else {
            return Ok(false);
        };
        let Some(record) = history.change(revision)? else {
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

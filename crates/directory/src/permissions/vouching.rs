//! Accounts that a stranger (an unauthenticated client) has created or claimed in an open
//! directory. They have no access to apps until a manager vouches for them.
//!
//! To *vouch* is to set the account's password on behalf of its user.
//!
//! [`DirectoryObject::is_vouched`] is `Some(false)` after a stranger has created the account or set
//! its password, `Some(true)` after someone has then vouched for it, and `None` if neither is
//! recorded. The flag is stored rather than derived from the history, because the history expires
//! and the stranger can change the password again.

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
    let came_from_stranger =
        account.is_vouched == Some(false) || account.created.actor == ChangeAuthor::Unauthenticated;
    let involves_stranger = is_stranger || came_from_stranger;
    if !involves_stranger || view.level()? < FeatureLevel::VOUCHING {
        return Ok(account.is_vouched);
    }
    if is_stranger {
        return Ok(Some(false));
    }
    // With a password reset link, the author is the link's creator. A link that was requested
    // without a login was sent to an email address that a manager has set, so it vouches too.
    let author = principal.responsible_author(view)?;
    if author == ChangeAuthor::Account(account.id) {
        // An account cannot vouch for itself.
        return Ok(account.is_vouched);
    }
    if has_second_factor(account) || has_link(account) {
        // The stranger may have added that factor or identity provider link, and it would still
        // work after the password change.
        return Ok(account.is_vouched);
    }
    Ok(Some(true))
}

/// Whether a stranger may hold this account.
///
/// If `is_vouched` is `None`, as it always is below `FeatureLevel::VOUCHING`, that is so if a
/// stranger created the account, or was the last to set its password apart from the account itself.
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

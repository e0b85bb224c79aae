//! Placeholder accounts for invited admins. The client library creates one for each admin
//! invitation link, with a random password and with names that the invited user replaces. If nobody
//! uses the link, the account is deleted.

use crate::{
    authentication::token::TokenPurpose,
    engine::{
        event::ObjectChangeKind,
        execute::{OperationExecution, RuleResult, find_account},
        level::FeatureLevel,
        view::StateView,
    },
    model::{Time, id::ObjectId, object::DirectoryObject, schema::REAL_NAME},
};

/// Username prefix of a placeholder account. Eight hexadecimal digits follow.
pub const INVITED_USERNAME_PREFIX: &str = "operator-";
const INVITED_FULL_NAME: &str = "New operator";
/// Time that a client has to create the link after it has created the account, in ms.
const LINK_CREATED_WITHIN_MS: u64 = 10 * 60 * 1_000;

/// Whether an account was created for a new admin, and nobody can use it any more: it has its
/// initial names and password, has never logged in, was not just restored, and its link has expired
/// or was revoked.
pub fn is_unused_invitation<V: StateView>(
    view: &V,
    account: &DirectoryObject,
    now: Time,
) -> Result<bool, V::Error> {
    let Some(password_version) = account.password_version else {
        return Ok(false);
    };
    if !has_placeholder_names(account) {
        return Ok(false);
    }
    let tokens = view.tokens_of(&account.id)?;
    // Without a token, the link was revoked or is about to be created, so wait before deleting.
    let is_link_unusable = if tokens.is_empty() {
        account.changed.time.after(LINK_CREATED_WITHIN_MS) <= now
    } else {
        tokens
            .iter()
            .all(|token| token.purpose == TokenPurpose::PasswordLink && token.is_expired(now))
    };
    if !is_link_unusable
        || view.level()? < FeatureLevel::UNUSED_INVITATIONS
        || view.last_login(&account.id)?.is_some()
    {
        return Ok(false);
    }
    let latest_change = view.change(account.version)?;
    if latest_change.is_some_and(|change| change.change_kind == ObjectChangeKind::Restored) {
        return Ok(false);
    }
    // The password is the initial one if the change that set it also created the account.
    let password_change = view.change(password_version)?;
    Ok(password_change.is_some_and(|change| change.change_kind == ObjectChangeKind::Created))
}

/// Whether an account still has the names with which it was created for a new admin.
pub(crate) fn has_placeholder_names(account: &DirectoryObject) -> bool {
    let digits = account.username().strip_prefix(INVITED_USERNAME_PREFIX);
    account.text(REAL_NAME) == INVITED_FULL_NAME
        && digits.is_some_and(|suffix| {
            suffix.len() == 8 && suffix.bytes().all(|byte| byte.is_ascii_hexdigit())
        })
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Deletes the account of an unused invitation. Changes nothing if the account was used
    /// meanwhile.
    pub(crate) fn delete_unused_invitation(self, account: ObjectId) -> RuleResult<V> {
        let account = find_account(self.view, account)?;
        if is_unused_invitation(self.view, &account, self.stamp.time)? {
            self.delete(account)
        } else {
            Ok(self.no_change())
        }
    }
}

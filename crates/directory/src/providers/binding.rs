//! An account that an upstream identity provider has created is *bound* to it: it gets no sign-in
//! method that would still work after the provider has denied the user.
//!
//! The binding follows from the account's creator, which no edit, revert or restore changes.

use super::{Permission, Refusal, is_provider, links};
use crate::{
    authentication::{factor::has_passkey, token::TokenPurpose},
    engine::{
        command::Principal,
        execute::{ExecutionError, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::ObjectView,
    },
    model::{
        ChangeAuthor,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
    },
    permissions::{Action, PasswordAction, Role, roles_of},
};

/// Id of the provider to which an account is bound: the one that created it, unless that provider
/// allows local logins. A deleted provider allows nothing, so its accounts are bound.
pub fn bound_to<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<Option<ObjectId>, O::Error> {
    if objects.level()? < FeatureLevel::BOUND_ACCOUNTS {
        return Ok(None);
    }
    let Some(id) = creating_provider(objects, account)? else {
        return Ok(None);
    };
    let allows_local_logins = objects
        .object(&id)?
        .is_some_and(|provider| Permission::LocalLogins.is_set_on(&provider));
    Ok((!allows_local_logins).then_some(id))
}

/// Id of the user's creator, if that is an identity provider. The creator may be deleted. Once its
/// tombstone is purged too, only the user's [link](super::Link) to it shows that it was a provider.
pub(crate) fn creating_provider<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<Option<ObjectId>, O::Error> {
    let ChangeAuthor::Account(id) = account.created.actor else {
        return Ok(None);
    };
    if account.kind != ObjectKind::User {
        return Ok(None);
    }
    if links(account).any(|link| link.provider == id) {
        return Ok(Some(id));
    }
    let creator = match objects.object(&id)? {
        Some(creator) => Some(creator),
        None => objects.tombstone(&id)?.map(|tombstone| tombstone.object),
    };
    Ok(creator.filter(is_provider).map(|provider| provider.id))
}

/// Rejects a sign-in method that bypasses the provider of a bound account. `provider_id` is the
/// method's provider, if it has one. An account with a password is exempt, as it can already bypass
/// the provider.
pub(crate) fn check_binding<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
    provider_id: Option<ObjectId>,
) -> Result<(), ExecutionError<O::Error>> {
    if account.password_version.is_none()
        && bound_to(objects, account)?.is_some_and(|provider| Some(provider) != provider_id)
    {
        return reject(Rejection::Provider(Refusal::Bound));
    }
    Ok(())
}

/// Whether an account, whoever created it, can log in only via providers that do not allow local
/// logins.
fn depends_on_provider<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<bool, O::Error> {
    if account.password_version.is_some()
        || has_passkey(account)
        || objects.level()? < FeatureLevel::BOUND_ACCOUNTS
    {
        return Ok(false);
    }
    let mut providers = Vec::new();
    for link in links(account) {
        providers.extend(objects.object(&link.provider)?);
    }
    let allows_local_logins = |provider| Permission::LocalLogins.is_set_on(provider);
    Ok(!providers.is_empty() && !providers.iter().any(allows_local_logins))
}

/// Rejects a new password, password reset link or API token that would bypass a provider.
///
/// For a bound account:
/// - An admin can always create one.
/// - Any other account can only if the bound account already has a password.
/// - An unauthenticated client never can.
///
/// An unauthenticated client also gets no reset link for an account that is not bound, but can log
/// in only via providers that do not allow local logins.
pub(crate) fn check_new_credential<O: ObjectView>(
    objects: &O,
    principal: &Principal,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    let (Action::Change(account, _, PasswordAction::Set)
    | Action::CreateToken(account, TokenPurpose::PasswordLink | TokenPurpose::Program)) = action
    else {
        return Ok(());
    };
    let is_anonymous_reset =
        *principal == Principal::Unauthenticated && matches!(action, Action::CreateToken(..));
    if is_anonymous_reset && depends_on_provider(objects, account)? {
        return reject(Rejection::Provider(Refusal::Bound));
    }
    if bound_to(objects, account)?.is_none() {
        return Ok(());
    }
    // With a password reset link, the author is the link's creator.
    let author = principal.responsible_author(objects)?;
    let is_allowed = match &author {
        ChangeAuthor::Admin(_) => true,
        ChangeAuthor::Account(id) => {
            account.password_version.is_some() || roles_of(objects, id)?.contains(&Role::Operator)
        }
        ChangeAuthor::Unauthenticated => false,
    };
    if !is_allowed {
        return reject(Rejection::Provider(Refusal::Bound));
    }
    Ok(())
}

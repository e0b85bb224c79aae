//! Restrictions of what a client can do with a token, in addition to the permissions of the token's
//! account.

use super::{Action, PasswordAction, Role, is_privileged, roles_of};
use crate::{
    authentication::{
        factor::{LoginRequirement, is_passwordless_session},
        token::{AccountToken, TokenId, TokenPurpose, TokenScope},
    },
    engine::{
        command::{Command, Operation, TokenSelector},
        execute::{ExecutionError, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::ObjectView,
    },
    model::{
        ChangeAuthor, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
    },
};

/// Checks that a client's token is still valid and allows this operation.
///
/// [`TokenPurpose::Program`] is an API token, and [`TokenPurpose::Grant`] a login to an app.
pub(super) fn check_token<O: ObjectView>(
    objects: &O,
    now: Time,
    id: &TokenId,
    account: &ObjectId,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    let token = match objects.token(id)? {
        Some(token) if token.account == *account && !token.has_ended(objects, now)? => token,
        Some(_) | None => return reject(Rejection::TokenEnded { token: *id }),
    };
    match token.purpose {
        TokenPurpose::Program if token.lacks_required_mfa(objects)? => {
            reject(Rejection::SecondFactorNeeded { account: *account })
        }
        TokenPurpose::Program => check_api_call(objects, &token, action),
        TokenPurpose::AdminAccess => {
            // The token has the login method of its session, and the console's rule applies to it.
            check_session_mfa(objects, &token, action)?;
            check_api_call(objects, &token, action)
        }
        TokenPurpose::Session => {
            check_session_mfa(objects, &token, action)?;
            // `check_scope` denies these actions to a session, so that the user has to enter the
            // password. For a user without one, a recent login takes its place.
            let creates_secret = matches!(
                action,
                Action::CreateToken(_, TokenPurpose::Program | TokenPurpose::ClientSecret)
            );
            let needs_password = creates_secret || sets_password_of(account, action);
            if needs_password && is_passwordless_session(objects, &token, now)? {
                return Ok(());
            }
            check_scope(&token, action)
        }
        TokenPurpose::PasswordLink => check_reset_link(objects, &token, action),
        // Client secrets, app grants and device logins are valid only at the single sign-on
        // endpoints. They authorize no command.
        TokenPurpose::ClientSecret
        | TokenPurpose::Grant
        | TokenPurpose::DeviceLogin
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::RememberedDevice
        | TokenPurpose::ProviderSecret => reject(Rejection::OutOfScope { needed: None }),
    }
}

/// Rejects a command of an API token or admin access token without the write scope. The rules would
/// reject it too, but only after it has taken a place in the log, so a server checks this before it
/// proposes. The outer error means that the state could not be read.
pub fn check_write_scope<O: ObjectView>(
    objects: &O,
    command: &Command,
) -> Result<Result<(), Rejection>, O::Error> {
    let Some(token) = command.principal.token(objects)? else {
        return Ok(Ok(()));
    };
    let is_for_api = matches!(
        token.purpose,
        TokenPurpose::Program | TokenPurpose::AdminAccess
    );
    if !is_for_api || token.scope >= TokenScope::Write {
        return Ok(Ok(()));
    }
    let revokes_itself = matches!(
        command.operation,
        Operation::RevokeTokens { tokens: TokenSelector::Id(id) } if id == token.id
    );
    if revokes_itself && token.purpose == TokenPurpose::AdminAccess {
        return Ok(Ok(()));
    }
    let needed = Some(TokenScope::Write);
    Ok(Err(Rejection::OutOfScope { needed }))
}

/// Checks an operation with an API token or an admin access token.
fn check_api_call<O: ObjectView>(
    objects: &O,
    token: &AccountToken,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    if let Action::CreateToken(target, TokenPurpose::Program | TokenPurpose::ClientSecret) = action
        && may_create_credential(objects, token, target)?
    {
        return require_scope(token, Some(TokenScope::Write));
    }
    check_scope(token, action)
}

/// Whether a token with the write scope may give `target` an API token or a client secret.
fn may_create_credential<O: ObjectView>(
    objects: &O,
    token: &AccountToken,
    target: &DirectoryObject,
) -> Result<bool, O::Error> {
    if objects.level()? < FeatureLevel::ADMIN_TOKENS {
        return Ok(false);
    }
    // A user's token would let its holder act in that user's name.
    if target.kind != ObjectKind::Service {
        return Ok(false);
    }
    // A credential of its own account or client would let the token renew itself.
    let client = token.access.as_ref().map(|access| access.client);
    if target.id == token.account || Some(target.id) == client {
        return Ok(false);
    }
    if token.is_password_only() {
        return Ok(false);
    }
    Ok(roles_of(objects, &token.account)?.contains(&Role::Operator))
}

/// Checks an operation in a session. A user who needs a second factor but logged in without one can
/// only add a factor and log out.
fn check_session_mfa<O: ObjectView>(
    objects: &O,
    session: &AccountToken,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    let account = session.account;
    let is_always_allowed = matches!(
        action,
        Action::ChangeFactors(target) | Action::RevokeTokens(target) if target.id == account
    );
    let is_allowed = is_always_allowed
        || session.login.is_multi_factor()
        || !LoginRequirement::SecondFactor.applies_to(objects, &account)?;
    if is_allowed {
        Ok(())
    } else {
        reject(Rejection::SecondFactorNeeded { account })
    }
}

/// Checks an operation with a password reset link. The link allows setting the password of its
/// account. The same request can also change attributes that owners change, such as the account's
/// name.
fn check_reset_link<O: ObjectView>(
    objects: &O,
    token: &AccountToken,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    if !sets_password_of(&token.account, action) {
        return reject(Rejection::OutOfScope { needed: None });
    }
    if is_creator_still_authorized(objects, token)? {
        Ok(())
    } else {
        reject(Rejection::TokenEnded { token: token.id })
    }
}

fn sets_password_of(account: &ObjectId, action: Action<'_>) -> bool {
    matches!(action, Action::Change(target, _, PasswordAction::Set) if target.id == *account)
}

/// Whether the creator of a password reset link may still set the account's password. A link to a
/// privileged account is valid only if an admin or the account itself created it. Otherwise a help
/// desk member could keep a link until the account gains a role, and use it to get that role.
fn is_creator_still_authorized<O: ObjectView>(
    objects: &O,
    link: &AccountToken,
) -> Result<bool, O::Error> {
    Ok(match &link.created.actor {
        ChangeAuthor::Admin(_) => true,
        ChangeAuthor::Account(id) if *id == link.account => true,
        ChangeAuthor::Account(id) if roles_of(objects, id)?.contains(&Role::Operator) => true,
        ChangeAuthor::Account(_) | ChangeAuthor::Unauthenticated => {
            !is_privileged(objects, &link.account)?
        }
    })
}

/// Checks that the scope of a token allows this operation. The permissions of the token's account
/// are checked separately.
fn check_scope<E>(token: &AccountToken, action: Action<'_>) -> Result<(), ExecutionError<E>> {
    // `None` means that no scope is enough, because the effect would outlive the token: it creates
    // another token, or changes the password of the token's own account, or deletes that account.
    let needed = match action {
        Action::ReadHistory(_)
        | Action::ExplainAccess
        | Action::ReadInvitations
        | Action::ReadConfiguration => Some(TokenScope::Read),
        // Creating a password reset link also needs the right to set the password, which is checked
        // separately.
        Action::CreateToken(_, TokenPurpose::PasswordLink) => Some(TokenScope::Write),
        // Only a browser session can authorize a login to an app; an API token cannot.
        Action::CreateToken(_, TokenPurpose::Grant) => {
            (token.purpose == TokenPurpose::Session).then_some(TokenScope::Read)
        }
        Action::CreateToken(
            _,
            TokenPurpose::Program
            | TokenPurpose::Session
            | TokenPurpose::ClientSecret
            | TokenPurpose::DeviceLogin
            | TokenPurpose::SecondFactor(_)
            | TokenPurpose::RememberedDevice
            | TokenPurpose::AdminAccess
            | TokenPurpose::ProviderSecret,
        ) => None,
        Action::Change(target, _, password)
            if target.id == token.account && password != PasswordAction::Keep =>
        {
            None
        }
        Action::Delete(target) if target.id == token.account => None,
        Action::Create(..)
        | Action::Change(..)
        | Action::Delete(_)
        | Action::Restore(_)
        | Action::ChangeMembers(_)
        | Action::RevokeTokens(_)
        | Action::ChangeFactors(_)
        | Action::Invite
        | Action::Operate => Some(TokenScope::Write),
    };
    require_scope(token, needed)
}

/// Rejects a token without the `needed` scope, and every token if no scope is enough.
fn require_scope<E>(
    token: &AccountToken,
    needed: Option<TokenScope>,
) -> Result<(), ExecutionError<E>> {
    match needed {
        Some(needed) if token.scope >= needed => Ok(()),
        needed => reject(Rejection::OutOfScope { needed }),
    }
}

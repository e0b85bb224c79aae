//! Limits of a *bare password*: the password of a user with a second factor, given without that
//! factor.
//!
//! It still logs in, because LDAP clients cannot ask for more. But it uses no role, and cannot add
//! other credentials.
//!
//! The replicated rules cannot check this, because a command does not show whether its password was
//! bare. The web console also asks for the password, within a session that had the factor, and its
//! commands have the same principal. Only `Caller::checks_second_factor` tells the two apart.

use std::collections::BTreeSet;

use quorid_directory::{
    Action, AttributeEdit, AttributeSyntax, Command, ObjectId, ObjectView as _, Operation,
    PasswordAction, Principal, Role, Schema, WriteAccess, has_second_factor, roles_in_use,
};
use quorid_node::RaftNode;
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::{Caller, ServiceError};

/// The roles that the client's login may use.
pub(crate) fn usable_roles(
    caller: &Caller,
    view: &ReadView,
    principal: &Principal,
) -> Result<BTreeSet<Role>, Fault> {
    let mut roles = roles_in_use(view, principal)?;
    if !roles.is_empty() && bare_password_user(caller, view, principal)?.is_some() {
        roles.clear();
    }
    Ok(roles)
}

/// Refuses an action if the client has a bare password that is not enough for it.
pub(crate) fn check_action(
    caller: &Caller,
    view: &ReadView,
    principal: &Principal,
    action: Action<'_>,
) -> Result<(), ServiceError> {
    if let Some(user) = bare_password_user(caller, view, principal)?
        && !allows(view.schema(), user, action)
    {
        return Err(AccessDenied::BarePassword.into());
    }
    Ok(())
}

/// Like [`check_action`], for a command. Some commands are proposed without an earlier check of
/// permissions.
#[allow(clippy::wildcard_enum_match_arm, reason = "new operations are refused")]
pub(crate) fn check_command(
    caller: &Caller,
    node: &RaftNode,
    command: &Command,
) -> Result<(), ServiceError> {
    // Only a password login can be bare. Return before opening a view, because that commits the
    // current batch, which would slow down the writes of all other clients.
    if !matches!(command.principal, Principal::Account { .. }) {
        return Ok(());
    }
    let view = node.read()?;
    let Some(user) = bare_password_user(caller, &view, &command.principal)? else {
        return Ok(());
    };
    let is_allowed = match &command.operation {
        // These commands are the second step of a login: its success, or a wrong one-time code.
        Operation::LogIn(_) | Operation::CountWrongCode { .. } => true,
        // Every revocation of an existing token has passed `check_action`.
        Operation::RevokeTokens { .. } => true,
        Operation::Change {
            target,
            edits,
            verifier,
            ..
        } => view.find(target)?.is_ok_and(|target| {
            let password: PasswordAction = verifier.into();
            let action = Action::Change(&target, edits, password);
            allows(view.schema(), user, action)
        }),
        _ => false,
    };
    if !is_allowed {
        return Err(AccessDenied::BarePassword.into());
    }
    Ok(())
}

/// The user whose bare password the client has given; `None` for every other login.
fn bare_password_user(
    caller: &Caller,
    view: &ReadView,
    principal: &Principal,
) -> Result<Option<ObjectId>, Fault> {
    if let Principal::Account { id, .. } = principal
        && !caller.checks_second_factor
    {
        let user = view.object(id)?.filter(has_second_factor);
        return Ok(user.map(|user| user.id));
    }
    Ok(None)
}

/// Whether the bare password of `user` is enough for an action.
fn allows(schema: &Schema, user: ObjectId, action: Action<'_>) -> bool {
    // Users may edit their own attributes, except those that grant access: hosts admit users by
    // their SSH keys, and some apps by their usernames.
    let is_harmless = |edit: &AttributeEdit| {
        schema.by_number(edit.attribute).is_some_and(|row| {
            row.changed_by == WriteAccess::Owner
                && !matches!(
                    row.syntax,
                    AttributeSyntax::SshKey | AttributeSyntax::LoginName
                )
        })
    };
    match action {
        // A new password grants no more access than the old one, and `passwd` on a host must be
        // able to set it.
        Action::Change(target, edits, password) => {
            target.id == user && password != PasswordAction::Remove && edits.iter().all(is_harmless)
        }
        Action::RevokeTokens(target) => target.id == user,
        Action::ReadHistory(object) => object == Some(user),
        Action::Create(..)
        | Action::Delete(_)
        | Action::Restore(_)
        | Action::ChangeMembers(_)
        | Action::CreateToken(..)
        | Action::ChangeFactors(_)
        | Action::ExplainAccess
        | Action::Invite
        | Action::ReadInvitations
        | Action::ReadConfiguration
        | Action::Operate => false,
    }
}

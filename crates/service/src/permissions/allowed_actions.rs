//! Evaluates the rules in advance, so that the console only offers actions that the user may take.

use std::collections::BTreeSet;

use quorid_directory::{
    Action, AttributeEdit, AttributeNumber, DirectoryObject, EditAction, LOGIN_NAME,
    ObjectView as _, PasswordAction, Principal, Time, TokenPurpose, WriteAccess, authorize,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::{Caller, Permissions, ServiceError};

/// Actions that a web console user may execute on an object now.
#[derive(Debug, Default)]
pub struct AllowedObjectActions {
    /// Attributes of the object that the user may change.
    pub attributes: BTreeSet<AttributeNumber>,
    /// Whether the user may set a new password for the account.
    pub password: bool,
    /// Whether the user may create a link that confirms the MFA methods of an LDAP source's user.
    pub confirmation_link: bool,
    /// Whether the user may reset the second factors of the account.
    pub factors: bool,
    /// Whether the user may change the members of the object, if it is a group.
    pub members: bool,
    /// Whether the user may delete the object.
    pub delete: bool,
    /// Whether the user may read the change history of the object.
    pub history: bool,
    /// Whether the user may read the logins, sessions and connected apps of the account.
    pub logins: bool,
    /// Whether the user may end the sessions of the account.
    pub sessions: bool,
    /// Whether the user may create access tokens for the account after entering their password
    /// again, or after a new login if they have none.
    pub tokens: bool,
}

impl Permissions<'_> {
    /// Returns the actions that a web console user may execute on an object. The state machine
    /// checks the permissions again when an action is executed.
    pub async fn allowed_actions(
        self,
        caller: &Caller,
        object: &DirectoryObject,
    ) -> Result<AllowedObjectActions, ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let may = |action: Action<'_>| {
            authorize(&view, now, &principal, action).map(|decision| decision.is_ok())
        };
        let is_itself = principal.account() == Some(object.id);
        let may_rename = !is_itself || self.may_rename_itself(&view, &object.id)?;

        let may_read_history = may(Action::ReadHistory(Some(object.id)))?;
        let may_revoke = object.kind.is_account() && may(Action::RevokeTokens(object))?;
        let may_set_password = !is_itself && may(Action::Change(object, &[], PasswordAction::Set))?;
        let has_password_source = self.service.sources().password_source(object)?.is_some();
        let attributes = changeable_attributes(&view, object, may_rename, may)?;
        Ok(AllowedObjectActions {
            attributes,
            password: may_set_password && !has_password_source,
            confirmation_link: may_set_password && has_password_source,
            factors: !is_itself && may(Action::ChangeFactors(object))?,
            members: may(Action::ChangeMembers(object))?,
            // As in `check_own_deletion`, self-deletion needs anonymous writes to be allowed.
            delete: (!is_itself || self.service.access.anonymous_can_write())
                && may(Action::Delete(object))?,
            history: may_read_history,
            logins: may_revoke || (may_read_history && object.kind.is_account()),
            sessions: may_revoke,
            tokens: may_create_token(&view, now, &principal, object)?,
        })
    }
}

/// Returns the attributes of `object` that a user may change. `may` checks an action for that user.
fn changeable_attributes(
    view: &ReadView,
    object: &DirectoryObject,
    may_rename: bool,
    may: impl Fn(Action<'_>) -> Result<bool, Fault>,
) -> Result<BTreeSet<AttributeNumber>, Fault> {
    let mut attributes = BTreeSet::new();
    // The answer depends only on an attribute's `rule`: the roles that may change it, and whether
    // it is the username. So check each rule once, and keep it here with its answer.
    let mut decisions: Vec<((WriteAccess, bool), bool)> = Vec::new();
    for row in view.schema().rows() {
        let is_username = row.number == LOGIN_NAME;
        if !row.kinds.contains(&object.kind) || (is_username && !may_rename) {
            continue;
        }
        let rule = (row.changed_by, is_username);
        let cached = decisions.iter().find(|(checked, _)| *checked == rule);
        let is_allowed = if let Some(&(_, is_allowed)) = cached {
            is_allowed
        } else {
            // Clearing stands for any edit, because it needs no value.
            let edit = AttributeEdit {
                attribute: row.number,
                action: EditAction::Clear,
            };
            let is_allowed = may(Action::Change(object, &[edit], PasswordAction::Keep))?;
            decisions.push((rule, is_allowed));
            is_allowed
        };
        if is_allowed {
            attributes.insert(row.number);
        }
    }
    Ok(attributes)
}

/// Whether a user could create a token for `owner` after re-authenticating.
fn may_create_token(
    view: &ReadView,
    now: Time,
    principal: &Principal,
    owner: &DirectoryObject,
) -> Result<bool, Fault> {
    let Some(id) = principal.account() else {
        return Ok(false);
    };
    let Some(user) = view.object(&id)? else {
        return Ok(false);
    };
    let create = Action::CreateToken(owner, TokenPurpose::Program);
    // Judge a user with a password as if they had just entered it.
    if let Some(password) = user.password_version {
        return Ok(authorize(view, now, &Principal::Account { id, password }, create)?.is_ok());
    }
    // A user without a password logs in again instead, so judge the session as if it had just
    // begun.
    let session_start = match principal {
        Principal::Token { id, .. } => view.token(id)?.map(|token| token.created.time),
        Principal::Unauthenticated | Principal::Admin(_) | Principal::Account { .. } => None,
    };
    Ok(authorize(view, session_start.unwrap_or(now), principal, create)?.is_ok())
}

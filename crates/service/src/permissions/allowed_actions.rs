//! Evaluates the rules in advance, so that the console only offers actions that the user may take.

use std::collections::BTreeSet;

use quorid_directory::{
    Action, AttributeEdit, AttributeNumber, DirectoryObject, EditAction, LOGIN_NAME,
    ObjectView as _, PasswordAction, Principal, TokenPurpose, WriteAccess, authorize,
};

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
        let may = |action: Action<'_>| authorize(&view, now, &principal, action);
        let is_itself = principal.account() == Some(object.id);
        let may_rename = !is_itself || self.may_rename_itself(&view, &object.id)?;
        let own_account = match principal.account() {
            Some(id) => view.object(&id)?,
            None => None,
        };
        // A user without a password confirms by a new login instead, so the session is judged as if
        // it had just begun.
        let session_start = match &principal {
            Principal::Token { id, .. } => view.token(id)?.map(|token| token.created.time),
            Principal::Unauthenticated | Principal::Admin(_) | Principal::Account { .. } => None,
        };
        let confirmed = own_account.map(|own_account| match own_account.password_version {
            Some(password) => (
                Principal::Account {
                    id: own_account.id,
                    password,
                },
                now,
            ),
            None => (principal.clone(), session_start.unwrap_or(now)),
        });
        let create = Action::CreateToken(object, TokenPurpose::Program);
        let history = may(Action::ReadHistory(Some(object.id)))?.is_ok();
        let sessions = object.kind.is_account() && may(Action::RevokeTokens(object))?.is_ok();
        let password = !is_itself && may(Action::Change(object, &[], PasswordAction::Set))?.is_ok();
        let has_source = self.service.sources().password_source(object)?.is_some();
        let mut allowed = AllowedObjectActions {
            tokens: match confirmed {
                Some((principal, time)) => authorize(&view, time, &principal, create)?.is_ok(),
                None => false,
            },
            attributes: BTreeSet::new(),
            password: password && !has_source,
            confirmation_link: password && has_source,
            factors: !is_itself && may(Action::ChangeFactors(object))?.is_ok(),
            members: may(Action::ChangeMembers(object))?.is_ok(),
            delete: (!is_itself || self.service.access.anonymous_can_write())
                && may(Action::Delete(object))?.is_ok(),
            history,
            logins: sessions || (history && object.kind.is_account()),
            sessions,
        };
        // Whether a user may change an attribute depends only on the roles that may change it, and
        // on whether it is the username. So one check for each combination is enough.
        let mut decisions: Vec<((WriteAccess, bool), bool)> = Vec::new();
        for row in view.schema().rows() {
            if !row.kinds.contains(&object.kind) || (row.number == LOGIN_NAME && !may_rename) {
                continue;
            }
            let rule = (row.changed_by, row.number == LOGIN_NAME);
            let cached = decisions.iter().find(|(checked, _)| *checked == rule);
            let is_allowed = match cached {
                Some((_, is_allowed)) => *is_allowed,
                None => {
                    let edit = AttributeEdit {
                        attribute: row.number,
                        action: EditAction::Clear,
                    };
                    let change = Action::Change(object, &[edit], PasswordAction::Keep);
                    let is_allowed = may(change)?.is_ok();
                    decisions.push((rule, is_allowed));
                    is_allowed
                }
            };
            if is_allowed {
                allowed.attributes.insert(row.number);
            }
        }
        Ok(allowed)
    }
}

//! Events and audit lines for requests that are denied before the server creates a command.

use quorid_directory::{
    Action, DirectoryObject, ObjectSelector, ObjectView as _, Principal, Username,
    events::{Event, EventKind},
};
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::{
    is_permission_denied,
    operations::{created, object_line, selector_line, token_creation_action},
    set_actor, with_actor,
};
use crate::{
    Audit, Caller, LoginCredentials, ServiceError, authentication::by_token::has_secret,
    permissions::account_authorization::AccountChange,
};

/// Description of a denied request, without the client's identity.
pub(crate) struct Attempt {
    line: AuditLine,
    target: Option<ObjectSelector>,
    /// The attempt in words, such as "creating a group"; may be empty.
    what: &'static str,
}

impl Attempt {
    /// Describes an action that the client may not execute.
    pub(crate) fn action(action: Action<'_>, what: &'static str) -> Self {
        let on = |object: &DirectoryObject| {
            let selector = if object.kind.is_account() {
                ObjectSelector::AccountId(object.id)
            } else {
                ObjectSelector::GroupId(object.id)
            };
            (object_line(object), Some(selector))
        };
        let nothing = || (AuditLine::default(), None);
        let (action, (line, target)) = match action {
            Action::Create(kind, edits) => ("create", (created(kind, edits), None)),
            Action::Change(object, _, _) => ("change", on(object)),
            Action::Delete(object) => ("delete", on(object)),
            Action::Restore(object) => ("restore", on(object)),
            Action::ChangeMembers(group) => ("change_members", on(group)),
            Action::CreateToken(account, purpose) => (token_creation_action(purpose), on(account)),
            Action::RevokeTokens(account) => ("revoke_tokens", on(account)),
            Action::ChangeFactors(account) => ("reset_factors", on(account)),
            Action::ReadHistory(id) => {
                let line = AuditLine {
                    id: id.map_or_else(String::new, |id| id.to_string()),
                    ..AuditLine::default()
                };
                let target = id.map(ObjectSelector::AccountId);
                ("read_changes", (line, target))
            }
            Action::ExplainAccess => ("read_access", nothing()),
            Action::Invite => ("invite_accounts", nothing()),
            Action::ReadInvitations => ("read_invitations", nothing()),
            Action::ReadConfiguration | Action::Operate => ("operate", nothing()),
        };
        let line = AuditLine { action, ..line };
        Self { line, target, what }
    }

    /// Describes a request to change an account. A request without `edits` is a deletion.
    pub(crate) fn account_change(change: &AccountChange<'_>) -> Self {
        let line = AuditLine {
            action: match change.edits {
                Some(_) => "change",
                None => "delete",
            },
            ..selector_line(change.account)
        };
        Self {
            line,
            target: Some(change.account.clone()),
            what: "",
        }
    }
}

impl Audit<'_> {
    /// Returns `result` unchanged. If it is a denial for lack of permissions, records it.
    /// `principal` is the authenticated client, if that is at hand.
    pub(crate) fn record_refusal<T>(
        self,
        caller: &Caller,
        principal: Option<&Principal>,
        describe: impl FnOnce() -> Attempt,
        result: Result<T, ServiceError>,
    ) -> Result<T, ServiceError> {
        if let Err(error) = &result
            && is_permission_denied(error)
        {
            let principal = principal.cloned().or_else(|| self.proven_principal(caller));
            self.record_denial(caller, principal.as_ref(), describe(), error);
        }
        result
    }

    fn record_denial(
        self,
        caller: &Caller,
        principal: Option<&Principal>,
        Attempt { line, target, what }: Attempt,
        error: &ServiceError,
    ) {
        // The audit log calls these `read_changes`, after the permission that they need.
        let (action, detail) = match what {
            "reading events" => ("read_events", ""),
            "reading logins" => ("read_logins", ""),
            _ => (line.action, what),
        };
        let mut event = Event {
            action: action.to_owned(),
            target: target.and_then(|target| self.find_id(&target)),
            detail: detail.to_owned(),
            ..self.new_event(EventKind::Denial, caller)
        };
        let mut claimed_name = None;
        if let Some(principal) = principal {
            set_actor(&mut event, principal);
        } else if let Some(name) = claimed_username(caller) {
            // An unknown name is not recorded: it may be a password in the wrong field.
            event.account = self.find_id(&ObjectSelector::Username(name.clone()));
            claimed_name = event.account.map(|_| name.to_string());
        }
        self.write_line(caller, &event, || {
            let left_out = self.admit_refusal()?;
            let mut line = match principal {
                Some(principal) => with_actor(line, self.actor_line(principal)),
                None => AuditLine {
                    actor_login_name: claimed_name.unwrap_or_default(),
                    ..line
                },
            };
            line.outcome = AuditedRequestOutcome::Refused;
            line.left_out = left_out;
            line.set_reason(&match what {
                "" => error.to_string(),
                what => format!("{what}: {error}"),
            });
            Some(line)
        });
        self.service.events().record(event);
    }

    /// The identity of a client, if it can be established without checking a password.
    fn proven_principal(self, caller: &Caller) -> Option<Principal> {
        if let Some(name) = &caller.admin {
            return Some(Principal::Admin(name.clone()));
        }
        if let Some(principal) = &caller.principal {
            return Some(principal.clone());
        }
        match &caller.login {
            None => Some(Principal::Unauthenticated),
            Some(LoginCredentials::Password { .. }) => None,
            Some(LoginCredentials::Verified {
                account,
                password_version,
            }) => Some(Principal::Account {
                id: *account,
                password: *password_version,
            }),
            Some(LoginCredentials::ForwardedToken { id, account }) => Some(Principal::Token {
                id: *id,
                account: *account,
            }),
            Some(
                LoginCredentials::Token { token, .. } | LoginCredentials::AccessToken { token, .. },
            ) => {
                let view = self.service.node.read().ok()?;
                let stored = view.token(&token.id).ok()??;
                has_secret(token, &stored).then_some(Principal::Token {
                    id: stored.id,
                    account: stored.account,
                })
            }
        }
    }
}

/// The username that a client has sent with its login.
fn claimed_username(caller: &Caller) -> Option<&Username> {
    match caller.login.as_ref()? {
        LoginCredentials::Password { login_name, .. } => Some(login_name),
        LoginCredentials::Token { login_name, .. } => login_name.as_ref(),
        LoginCredentials::AccessToken { .. }
        | LoginCredentials::Verified { .. }
        | LoginCredentials::ForwardedToken { .. } => None,
    }
}

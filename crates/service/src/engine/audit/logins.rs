//! Writes each login to the audit log and to the event log.

use quorid_directory::{
    ChangeAuthor, ObjectView as _, TokenId,
    events::{Event, EventKind, LoginWay},
};
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::operations::object_line;
use crate::{Audit, Caller};

/// Facts about a login that its event does not have.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LoginDetails<'a> {
    /// A more precise reason than the label of the failure. It may contain names.
    pub(crate) reason: Option<&'a str>,
    /// Id of the token that the client has presented, valid or not.
    pub(crate) token: Option<TokenId>,
    /// Whether the login gets no audit line, as when it was throttled.
    pub(crate) omits_line: bool,
    /// Whether a command has stored the session or the grant.
    pub(crate) has_command: bool,
}

impl Audit<'_> {
    /// Records a login or an app login.
    pub(crate) fn record_login(self, caller: &Caller, event: Event, details: LoginDetails<'_>) {
        if !details.omits_line {
            self.write_line(caller, &event, || self.login_line(caller, &event, details));
        }
        let events = self.service.events();
        if details.has_command && self.derives_events() {
            events.credit_login();
        } else {
            events.record(event);
        }
    }

    /// Writes the line for the first step of a login. `event` describes that step, but is not
    /// recorded, because nobody has logged in yet.
    pub(crate) fn write_mfa_prompt(self, caller: &Caller, event: &Event) {
        self.write_line(caller, event, || {
            let mut line = self.login_line(caller, event, LoginDetails::default())?;
            line.action = "prompt_mfa";
            Some(line)
        });
    }

    /// Creates the line of a login. Returns none if it exceeds the rate limit for denials.
    fn login_line(
        self,
        caller: &Caller,
        event: &Event,
        details: LoginDetails<'_>,
    ) -> Option<AuditLine> {
        let is_app_login = event.kind == EventKind::AppLogin;
        // No delay slows down these failures, unlike wrong passwords and tokens.
        let is_unthrottled = is_app_login || event.method == Some(LoginWay::Passkey);
        let left_out = if event.failure.is_some() && is_unthrottled {
            self.admit_refusal()?
        } else {
            0
        };
        let mut line = AuditLine::default();
        // If the directory cannot be read, the line has no names.
        if let Some(id) = &event.account
            && let Ok(view) = self.service.node.read()
        {
            if let Ok(Some(account)) = view.object(id) {
                line = object_line(&account);
            }
            if event.failure.is_none()
                && let Some(token) = &details.token
                && let Ok(Some(token)) = view.token(token)
            {
                token.label.as_str().clone_into(&mut line.token_label);
            }
        }
        let actor = if is_app_login {
            line.action = "open_app";
            line.actor_login_name.clone_from(&line.display_name);
            event.account.map(ChangeAuthor::Account)
        } else {
            line.action = "login";
            caller.admin.clone().map(ChangeAuthor::Admin)
        };
        line.actor = actor.map(|actor| actor.to_string()).unwrap_or_default();
        line.app = event.app.map(|id| self.app_name(&id)).unwrap_or_default();
        line.token = details.token.map(|id| id.to_string()).unwrap_or_default();
        line.left_out = left_out;
        line.outcome = AuditedRequestOutcome::Done;
        if let Some(failure) = event.failure {
            line.outcome = AuditedRequestOutcome::Refused;
            line.set_reason(details.reason.unwrap_or(failure.label()));
        }
        Some(line)
    }
}

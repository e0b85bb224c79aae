//! Audit lines for logins.

use quorid_directory::{
    ChangeAuthor, DirectoryObject, ObjectSelector, ObjectView as _, Principal, TokenId,
};
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::operations::{object_line, selector_line};
use crate::{Audit, Caller, ServiceError, authentication::guard::LoginAttempt};

impl Audit<'_> {
    /// Writes a login to the audit log that was denied for another reason than a wrong password.
    pub fn record_denied_login(self, caller: &Caller, account: &DirectoryObject, reason: &str) {
        let mut line = login(caller, object_line(account));
        line.set_reason(reason);
        self.record(Some(line), AuditedRequestOutcome::Refused);
    }

    /// Creates the audit line for a login whose password is about to be checked.
    pub(crate) fn login_line(self, attempt: &LoginAttempt<'_>) -> Option<AuditLine> {
        self.state.queue.as_ref()?;
        let line = match (attempt.account, attempt.selector) {
            (Some(account), _) => object_line(account),
            (None, id @ ObjectSelector::AccountId(_)) => selector_line(id),
            // An unknown username is often a password that was typed into the wrong field.
            (None, _) => AuditLine::default(),
        };
        Some(AuditLine {
            actor: admin_name(attempt.caller),
            ..login(attempt.caller, line)
        })
    }

    /// Writes a login with a token, or with a recently verified password, to the audit log.
    pub(crate) fn record_known_login(
        self,
        caller: &Caller,
        principal: &Principal,
    ) -> Result<(), ServiceError> {
        if self.state.queue.is_none() {
            return Ok(());
        }
        let account = match principal.account() {
            Some(id) => self.service.node.read()?.object(&id)?,
            None => None,
        };
        let identity = self.actor_line(principal);
        let line = AuditLine {
            actor: admin_name(caller),
            token: identity.token,
            token_label: identity.token_label,
            ..account.as_ref().map(object_line).unwrap_or_default()
        };
        self.record(Some(login(caller, line)), AuditedRequestOutcome::Done);
        Ok(())
    }

    /// Writes a login with an invalid token to the audit log.
    pub(crate) fn record_wrong_token(self, caller: &Caller, token: TokenId) {
        if self.state.queue.is_some() {
            let mut line = login(caller, AuditLine::default());
            line.token = token.to_string();
            self.record(Some(line), AuditedRequestOutcome::Refused);
        }
    }
}

/// Turns a line about an account into the line of a login.
fn login(caller: &Caller, mut line: AuditLine) -> AuditLine {
    line.action = "login";
    line.address = caller.address.to_string();
    line
}

/// The actor of a login; empty unless the client has an admin certificate.
fn admin_name(caller: &Caller) -> String {
    let admin = caller.admin.clone().map(ChangeAuthor::Admin);
    admin.map_or_else(String::new, |admin| admin.to_string())
}

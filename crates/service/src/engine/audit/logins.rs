//! Audit lines for logins.

use quorid_directory::{
    ChangeAuthor, DirectoryObject, ObjectSelector, ObjectView as _, Principal, TokenId,
};
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::{object_line, selector_line};
use crate::{Audit, Caller, ServiceError, authentication::guard::LoginAttempt};

impl Audit<'_> {
    /// Writes the outcome of a login to the audit log.
    pub(crate) fn record_login_outcome(self, line: Option<AuditLine>, succeeded: bool) {
        let (Some(audit), Some(mut line)) = (&self.state.queue, line) else {
            return;
        };
        line.outcome = if succeeded {
            AuditedRequestOutcome::Done
        } else {
            AuditedRequestOutcome::Refused
        };
        audit.add(line);
    }

    /// Writes a login to the audit log that was denied for another reason than a wrong password.
    pub fn record_denied_login(self, caller: &Caller, account: &DirectoryObject, reason: &str) {
        let mut line = AuditLine {
            action: "login",
            address: caller.address.to_string(),
            ..object_line(account)
        };
        line.set_reason(reason);
        self.record_login_outcome(Some(line), false);
    }

    /// Creates the audit line for a login whose password is about to be checked.
    pub(crate) fn login_line(self, attempt: &LoginAttempt<'_>) -> Option<AuditLine> {
        self.state.queue.as_ref()?;
        let mut line = match (attempt.account, attempt.named) {
            (Some(account), _) => object_line(account),
            (None, id @ ObjectSelector::AccountId(_)) => selector_line(id),
            // An unknown username is often a password that was typed into the wrong field.
            (None, _) => AuditLine::default(),
        };
        line.action = "login";
        line.address = attempt.caller.address.to_string();
        if let Some(name) = &attempt.caller.admin {
            line.actor = ChangeAuthor::Admin(name.clone()).to_string();
        }
        Some(line)
    }

    /// Creates the audit line for a login with a token, or with a password that was verified
    /// recently.
    pub(crate) fn known_login_line(
        self,
        caller: &Caller,
        principal: &Principal,
    ) -> Result<Option<AuditLine>, ServiceError> {
        if self.state.queue.is_none() {
            return Ok(None);
        }
        let account = match principal.account() {
            Some(id) => self.service.node.read()?.object(&id)?,
            None => None,
        };
        let by = self.actor_line(principal, "");
        Ok(Some(AuditLine {
            action: "login",
            address: caller.address.to_string(),
            actor: match &caller.admin {
                Some(name) => ChangeAuthor::Admin(name.clone()).to_string(),
                None => String::new(),
            },
            token: by.token,
            token_label: by.token_label,
            ..account.as_ref().map(object_line).unwrap_or_default()
        }))
    }

    /// Creates the audit line for a login with an invalid token.
    pub(crate) fn token_line(self, caller: &Caller, token: TokenId) -> Option<AuditLine> {
        self.state.queue.as_ref()?;
        Some(AuditLine {
            action: "login",
            address: caller.address.to_string(),
            token: token.to_string(),
            ..AuditLine::default()
        })
    }
}

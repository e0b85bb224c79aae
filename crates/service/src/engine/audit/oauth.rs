//! Audit lines for the requests of OAuth clients that propose no command.

use quorid_directory::{ChangeAuthor, DirectoryObject};
use quorid_oidc::OauthAccessTokenClaims;
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::operations::object_line;
use crate::{Audit, AuthenticatedClient, Caller};

/// Maximum length of a client id in a line, in characters.
const CLIENT_ID_MAX: usize = 200;

impl Audit<'_> {
    /// Writes an M2M token or an exchanged token to the audit log. `account` is its subject.
    pub(crate) fn token_issued(
        self,
        caller: &Caller,
        action: &'static str,
        client: &AuthenticatedClient,
        account: &DirectoryObject,
        claims: &OauthAccessTokenClaims,
    ) {
        let (Some(audit), Some(api)) = (&self.state.queue, &claims.api) else {
            return;
        };
        audit.add(AuditLine {
            action,
            outcome: AuditedRequestOutcome::Done,
            actor: ChangeAuthor::Account(client.app.id).to_string(),
            actor_login_name: client.app.login_name.clone(),
            token: client.credential.clone().unwrap_or_default(),
            address: caller.address.to_string(),
            added: vec![
                format!("token {}", claims.id),
                format!("audience {}", api.audience),
                format!("scope {}", claims.scope()),
            ],
            revision: api.revision,
            ..object_line(account)
        });
    }

    /// Writes to the audit log that registration has handed out a client id.
    pub(crate) fn client_registered(self, caller: &Caller, client_id: &str) {
        self.add_client_line(caller, "register_client", client_id, None);
    }

    /// Writes a refused request of an OAuth client to the audit log. The client id is the one that
    /// it has claimed.
    pub fn client_refused(
        self,
        caller: &Caller,
        action: &'static str,
        client_id: &str,
        reason: &dyn std::fmt::Display,
    ) {
        self.add_client_line(caller, action, client_id, Some(reason));
    }

    fn add_client_line(
        self,
        caller: &Caller,
        action: &'static str,
        client_id: &str,
        refusal: Option<&dyn std::fmt::Display>,
    ) {
        let Some(audit) = &self.state.queue else {
            return;
        };
        // Anybody can cause these lines, so they share the rate limit of refusals.
        let Some(left_out) = self.admit_refusal() else {
            return;
        };
        let mut line = AuditLine {
            action,
            outcome: AuditedRequestOutcome::Done,
            actor_login_name: client_id.chars().take(CLIENT_ID_MAX).collect(),
            address: caller.address.to_string(),
            left_out,
            is_anonymous: true,
            ..AuditLine::default()
        };
        if let Some(reason) = refusal {
            line.outcome = AuditedRequestOutcome::Refused;
            line.set_reason(&reason.to_string());
        }
        audit.add(line);
    }
}

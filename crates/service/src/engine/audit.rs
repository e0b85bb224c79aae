//! Writes requests to the [audit log](quorid_runtime::audit): each proposed command, each checked
//! password, each change of the cluster, and each request that is refused for lack of permissions.
//!
//! The service writes the audit log, because the requests of all interfaces pass through the
//! service. So no interface can omit the audit lines.

mod delegation;
mod invitations;
mod logins;
mod oauth;
mod operations;
mod providers;

use std::sync::Arc;

use parking_lot::Mutex;
use quorid_directory::{
    Action, ChangeAuthor, ChangeMetadata, Command, Effect, ObjectSelector, ObjectView as _,
    Principal, Rejection, Username,
};
use quorid_node::{MembershipError, ServerUnavailable};
use quorid_runtime::{
    access::AccessDenied,
    audit::{AuditLine, AuditLineQueue, AuditedRequestOutcome},
};

use self::operations::{
    created, object_line, operation_line, selector_line, token_creation_action,
};
use super::write_path::AcceptedCommand;
use crate::{
    Caller, DirectoryService, LoginCredentials, ServiceError,
    permissions::account_authorization::AccountChange,
};

/// Maximum number of refused requests that the audit log records in one second. Clients can send
/// such requests at no cost, and must not be able to fill the disk.
const REFUSALS_MAX: u32 = 20;

/// Counters that limit how many refused requests are written to the audit log in one second, and
/// that count the omitted ones.
#[derive(Debug, Default)]
pub(crate) struct RefusalAuditRateLimiter {
    /// The second, in Unix time, that `logged` refers to.
    second: u64,
    logged: u32,
    /// Number of denials that were omitted since the last logged one.
    left_out: u64,
}

impl RefusalAuditRateLimiter {
    /// Counts a refused request in this second of Unix time. Returns `None` if it must be omitted,
    /// and otherwise the number of requests that were omitted since the last logged one.
    fn next(&mut self, second: u64) -> Option<u64> {
        if self.second != second {
            self.second = second;
            self.logged = 0;
        }
        if self.logged == REFUSALS_MAX {
            self.left_out += 1;
            return None;
        }
        self.logged += 1;
        Some(std::mem::take(&mut self.left_out))
    }
}

/// Audit line of a request that is still running. The line is written when this value is dropped,
/// so that cancelled requests are logged too.
struct InFlightRequestAuditLine<'a> {
    audit: &'a AuditLineQueue,
    line: Option<AuditLine>,
}

impl Drop for InFlightRequestAuditLine<'_> {
    fn drop(&mut self) {
        if let Some(line) = self.line.take() {
            self.audit.add(line);
        }
    }
}

/// The service's operations for writing the audit log.
#[derive(Clone, Copy)]
pub struct Audit<'a> {
    service: &'a DirectoryService,
    state: &'a State,
}

impl DirectoryService {
    /// Sets the audit log, to which the service writes all requests.
    #[must_use]
    pub fn with_audit_log(mut self, audit: Option<Arc<AuditLineQueue>>) -> Self {
        self.audit.queue = audit;
        self
    }

    /// Returns the operations for writing the audit log.
    #[must_use]
    pub fn audit(&self) -> Audit<'_> {
        Audit {
            service: self,
            state: &self.audit,
        }
    }
}

/// The audit log, and the rate limit for denied requests in it.
#[derive(Default)]
pub(crate) struct State {
    /// `None` if the audit log is disabled.
    queue: Option<Arc<AuditLineQueue>>,
    refusals: Mutex<RefusalAuditRateLimiter>,
}

impl Audit<'_> {
    /// Returns the log's queue, for a task that outlives its request.
    pub(crate) fn queue(self) -> Option<Arc<AuditLineQueue>> {
        self.state.queue.clone()
    }

    /// Executes `work` and writes its outcome to the audit log, even if the client disconnects
    /// before the end. `describe` adds details of a successful result to the audit line.
    pub(crate) async fn execute<T>(
        self,
        line: Option<AuditLine>,
        work: impl Future<Output = Result<T, ServiceError>>,
        describe: impl FnOnce(&T, &mut AuditLine),
    ) -> Result<T, ServiceError> {
        let (Some(audit), Some(_)) = (&self.state.queue, &line) else {
            return work.await;
        };
        let mut in_flight = InFlightRequestAuditLine { audit, line };
        let result = work.await;
        // The request was not cancelled, so take the line back and write it with its outcome.
        let Some(mut line) = in_flight.line.take() else {
            return result;
        };
        match &result {
            Ok(value) => {
                line.outcome = AuditedRequestOutcome::Done;
                describe(value, &mut line);
            }
            // The request gets no audit line here, because only another server can execute it. The
            // client repeats the request at that server, which logs it.
            Err(error) if is_not_leader(error) => return result,
            Err(error) => {
                line.outcome = outcome(error);
                line.set_reason(&error.to_string());
                if let ServiceError::Rejected { revision, .. } = error {
                    line.revision = revision.0;
                }
            }
        }
        audit.add(line);
        result
    }

    /// Writes a line with its outcome to the audit log, unless that is disabled.
    pub(crate) fn record(self, line: Option<AuditLine>, outcome: AuditedRequestOutcome) {
        if let (Some(audit), Some(line)) = (&self.state.queue, line) {
            audit.add(AuditLine { outcome, ..line });
        }
    }

    /// Returns `result` unchanged. If it is a denial for lack of permissions, writes it to the
    /// audit log, within the rate limit. `make_line` creates the line that describes the request.
    pub(crate) fn record_refusal<T>(
        self,
        caller: &Caller,
        make_line: impl FnOnce() -> AuditLine,
        result: Result<T, ServiceError>,
    ) -> Result<T, ServiceError> {
        if let Some(audit) = &self.state.queue
            && let Err(error) = &result
            && is_permission_denied(error)
            && let Some(left_out) = self.admit_refusal()
        {
            let mut line = make_line();
            line.outcome = AuditedRequestOutcome::Refused;
            // `make_line` may have put the attempted action into `reason`, as `refused` does.
            let reason = match line.reason.as_str() {
                "" => error.to_string(),
                what => format!("{what}: {error}"),
            };
            line.set_reason(&reason);
            line.left_out = left_out;
            line.address = caller.address.to_string();
            if line.actor.is_empty() {
                line = self.with_claimed_actor(line, caller);
            }
            audit.add(line);
        }
        result
    }

    /// Adds the identity that a client claims, which may not have been verified.
    fn with_claimed_actor(self, mut line: AuditLine, caller: &Caller) -> AuditLine {
        let loggable_name = |claimed: Option<&Username>| {
            let known = claimed.filter(|name| self.is_known(name));
            known.map(ToString::to_string).unwrap_or_default()
        };
        if let Some(name) = &caller.admin {
            line.actor = ChangeAuthor::Admin(name.clone()).to_string();
            return line;
        }
        match &caller.login {
            None => line.actor = ChangeAuthor::Unauthenticated.to_string(),
            Some(LoginCredentials::Verified {
                account,
                password_version,
            }) => {
                let principal = Principal::Account {
                    id: *account,
                    password: *password_version,
                };
                line = with_actor(line, self.actor_line(&principal));
            }
            Some(LoginCredentials::Password { login_name, .. }) => {
                line.actor_login_name = loggable_name(Some(login_name));
            }
            Some(LoginCredentials::Token {
                login_name, token, ..
            }) => {
                line.actor_login_name = loggable_name(login_name.as_ref());
                line.token = token.id.to_string();
            }
            Some(LoginCredentials::AccessToken { token, .. }) => line.token = token.id.to_string(),
            Some(LoginCredentials::ForwardedToken { id, .. }) => line.token = id.to_string(),
        }
        line
    }

    /// Whether an account has this username. Other text is not logged, because it may be a password
    /// that was typed into the wrong field.
    fn is_known(self, name: &Username) -> bool {
        let selector = ObjectSelector::Username(name.clone());
        let view = self.service.node.read();
        // The outer result is that of reading, and the inner one whether the account exists.
        view.is_ok_and(|view| {
            matches!(
                selector.find_with_aliases(&view, |id| view.object(id)),
                Ok(Ok(_))
            )
        })
    }

    /// Rate-limits the lines that any client can cause. Returns `None` if this second's limit is
    /// reached, and otherwise the number of lines dropped since the last one.
    fn admit_refusal(self) -> Option<u64> {
        self.state
            .refusals
            .lock()
            .next(self.service.clock.now().0 / 1_000)
    }

    /// Creates the audit line for a change of the cluster, or for an operation on the whole state
    /// of a server. `server` is empty if the action concerns no particular server. Returns none if
    /// the audit log is disabled.
    pub(crate) fn cluster_line(
        self,
        caller: &Caller,
        principal: &Principal,
        action: &'static str,
        server: &str,
    ) -> Option<AuditLine> {
        self.state.queue.as_ref()?;
        let mut line = self.actor_line(principal);
        line.action = action;
        line.address = caller.address.to_string();
        if !server.is_empty() {
            line.kind = "server".to_owned();
            line.display_name = server.to_owned();
        }
        Some(line)
    }

    /// Writes a completed action of an admin that needs no command, such as an invitation.
    pub(crate) fn record_admin_action(
        self,
        caller: &Caller,
        principal: &Principal,
        action: &'static str,
        subject: &str,
        added: Vec<String>,
    ) {
        let line = self.cluster_line(caller, principal, action, "");
        let line = line.map(|line| AuditLine {
            display_name: subject.to_owned(),
            added,
            ..line
        });
        self.record(line, AuditedRequestOutcome::Done);
    }

    /// Creates the audit line for a replicated command. Returns none if the audit log is disabled.
    pub(crate) fn command_line(self, command: &Command) -> Option<AuditLine> {
        self.state.queue.as_ref()?;
        let line = operation_line(
            &command.operation,
            command.time,
            &self.service.objects().schema(),
        );
        let stamp = ChangeMetadata {
            time: command.time,
            actor: command.principal.actor(),
            client: command.client.clone(),
        };
        // The command's `author` replaces the `actor` of `actor_line`; the username and token stay.
        Some(AuditLine {
            actor: stamp.author(),
            address: stamp.address().map(ToString::to_string).unwrap_or_default(),
            request_id: command.request.to_string(),
            ..with_actor(line, self.actor_line(&command.principal))
        })
    }

    /// Creates the audit line for a request to change an account that was refused before the server
    /// created a command.
    pub(crate) fn account_line(
        self,
        principal: &Principal,
        change: &AccountChange<'_>,
    ) -> AuditLine {
        with_actor(claim_line(change), self.actor_line(principal))
    }

    /// Creates a line that has only the identity of a principal.
    fn actor_line(self, principal: &Principal) -> AuditLine {
        let mut line = AuditLine {
            actor: principal.actor().to_string(),
            ..AuditLine::default()
        };
        // If the directory cannot be read, the audit line has no username, and the request itself
        // reports the error.
        if let Some(id) = principal.account()
            && let Ok(view) = self.service.node.read()
        {
            if let Ok(Some(account)) = view.object(&id) {
                account.username().clone_into(&mut line.actor_login_name);
            }
            if let Principal::Token { id, .. } = principal {
                line.token = id.to_string();
                if let Ok(Some(token)) = view.token(id) {
                    token.label.as_str().clone_into(&mut line.token_label);
                }
            }
        }
        line
    }
}

/// Adds the revision and the changed object of an accepted command to its audit line.
pub(crate) fn describe_accepted(accepted: &AcceptedCommand, line: &mut AuditLine) {
    line.revision = accepted.revision.0;
    if let Effect::Object(change) = &accepted.effect {
        line.kind = change.kind.to_string();
        line.id = change.id.to_string();
    }
    if let Some(object) = &accepted.object
        && line.display_name.is_empty()
    {
        line.display_name = object.name().to_owned();
    }
}

/// Creates the audit line for an action that the client may not execute. `what` describes the
/// attempt in words; [`Audit::record_refusal`] appends the error to it.
pub(crate) fn refused(action: Action<'_>, what: &str) -> AuditLine {
    let (action, mut line) = match action {
        Action::Create(kind, edits) => ("create", created(kind, edits)),
        Action::Change(object, _, _) => ("change", object_line(object)),
        Action::Delete(object) => ("delete", object_line(object)),
        Action::Restore(object) => ("restore", object_line(object)),
        Action::ChangeMembers(group) => ("change_members", object_line(group)),
        Action::CreateToken(account, purpose) => {
            (token_creation_action(purpose), object_line(account))
        }
        Action::RevokeTokens(account) => ("revoke_tokens", object_line(account)),
        Action::ChangeFactors(account) => ("reset_factors", object_line(account)),
        Action::ReadHistory(id) => {
            let line = AuditLine {
                id: id.map_or_else(String::new, |id| id.to_string()),
                ..AuditLine::default()
            };
            ("read_changes", line)
        }
        Action::ExplainAccess => ("read_access", AuditLine::default()),
        Action::Invite => ("invite_accounts", AuditLine::default()),
        Action::ReadInvitations => ("read_invitations", AuditLine::default()),
        Action::ReadConfiguration | Action::Operate => ("operate", AuditLine::default()),
    };
    line.action = action;
    line.reason = what.to_owned();
    line
}

/// Creates the audit line for a refused request to change or delete an account, without the
/// client's identity. A request without `edits` is a deletion.
pub(crate) fn claim_line(change: &AccountChange<'_>) -> AuditLine {
    AuditLine {
        action: match change.edits {
            Some(_) => "change",
            None => "delete",
        },
        ..selector_line(change.account)
    }
}

/// Copies the identity of the client from one audit line to another.
fn with_actor(line: AuditLine, identity: AuditLine) -> AuditLine {
    AuditLine {
        actor: identity.actor,
        actor_login_name: identity.actor_login_name,
        token: identity.token,
        token_label: identity.token_label,
        ..line
    }
}

fn outcome(error: &ServiceError) -> AuditedRequestOutcome {
    match error {
        ServiceError::Denied(_) | ServiceError::TooManyFailures { .. } => {
            AuditedRequestOutcome::Refused
        }
        ServiceError::Rejected { .. } if is_permission_denied(error) => {
            AuditedRequestOutcome::Refused
        }
        ServiceError::Unavailable(_)
        | ServiceError::Membership(MembershipError::Unavailable(_))
        | ServiceError::Fault(_) => AuditedRequestOutcome::Unknown,
        ServiceError::Rejected { .. }
        | ServiceError::Password(_)
        | ServiceError::Membership(_)
        | ServiceError::ChangesGone { .. }
        | ServiceError::TooManyWatchers { .. }
        | ServiceError::Overloaded(_)
        | ServiceError::InsufficientStorage { .. }
        | ServiceError::SecretMissing
        | ServiceError::AlreadyCreated { .. }
        | ServiceError::KeysPending
        | ServiceError::SourceUnavailable
        | ServiceError::NoChange { .. } => AuditedRequestOutcome::Rejected,
    }
}

/// Whether the request failed because an authenticated client does not have a permission.
fn is_permission_denied(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Denied(
            AccessDenied::AdminNeeded { .. }
                | AccessDenied::BarePassword
                | AccessDenied::OwnDeletion
        ) | ServiceError::Rejected {
            rejection: Rejection::NotPermitted { .. } | Rejection::OutOfScope { .. },
            ..
        }
    )
}

fn is_not_leader(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Unavailable(ServerUnavailable::NotLeader { .. })
            | ServiceError::Membership(MembershipError::Unavailable(
                ServerUnavailable::NotLeader { .. }
            ))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_beyond_the_limit_per_second_are_counted() {
        let mut refusals = RefusalAuditRateLimiter::default();
        let logged = (0..50).filter(|_| refusals.next(1) == Some(0)).count();
        assert_eq!(logged, 20);
        assert_eq!(refusals.next(2), Some(30));
        assert_eq!(refusals.next(2), Some(0));
    }
}

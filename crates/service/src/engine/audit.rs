//! Records requests in the [audit log](quorid_runtime::audit) and in the event log: each proposed
//! command, each login, each change of the cluster, and each request that is denied for lack of
//! permissions. Events are recorded even if the audit log is disabled.
//!
//! The service does this, because the requests of all interfaces pass through the service. So no
//! interface can omit the records.

mod actions;
mod delegation;
mod denials;
mod invitations;
mod logins;
mod oauth;
mod operations;
mod providers;

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorid_directory::{
    ChangeMetadata, ClientAddress, Command, Effect, FeatureLevel, ObjectId, ObjectSelector,
    ObjectView as _, Operation, Principal, Rejection, Time, TokenPurpose,
    cli_client::find_client,
    events::{Event, EventKind, Interface, LoginFailure, LoginWay},
};
use quorid_node::{MembershipError, ServerUnavailable};
use quorid_runtime::{
    access::AccessDenied,
    audit::{AuditLine, AuditLineQueue, AuditedRequestOutcome},
};

use self::operations::operation_line;
pub(crate) use self::{denials::Attempt, logins::LoginDetails, oauth::IssuedToken};
use super::write_path::AcceptedCommand;
use crate::{Caller, DirectoryService, ServiceError};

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

/// The audit log, and the rate limits for requests that anybody can make.
#[derive(Default)]
pub(crate) struct State {
    /// `None` if the audit log is disabled.
    queue: Option<Arc<AuditLineQueue>>,
    refusals: Mutex<RefusalAuditRateLimiter>,
    /// Time of the last event for a client registration, by app.
    registrations: Mutex<BTreeMap<ObjectId, Time>>,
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

    /// Creates the event for a client's request, with the present time.
    pub(crate) fn new_event(self, kind: EventKind, caller: &Caller) -> Event {
        Event {
            address: caller.address.ip(),
            interface: Some(caller.interface),
            ..Event::new(kind, self.service.clock.now())
        }
    }

    /// Writes the line of an event, with the fields that the two have in common. `make_line` is
    /// called only if the audit log is enabled, and may decline.
    fn write_line(
        self,
        caller: &Caller,
        event: &Event,
        make_line: impl FnOnce() -> Option<AuditLine>,
    ) {
        if let Some(audit) = &self.state.queue
            && let Some(line) = make_line()
        {
            audit.add(AuditLine {
                address: caller.address.to_string(),
                interface: event.interface.map_or("", Interface::as_str),
                method: event.method.map_or(line.method, LoginWay::as_str),
                session: event.session.map(|id| id.to_string()).unwrap_or_default(),
                failure: event.failure.map_or("", LoginFailure::as_str),
                ..line
            });
        }
    }

    /// Whether the directory derives events from the commands that begin logins.
    fn derives_events(self) -> bool {
        let level = self.service.node.read().and_then(|view| view.level());
        level.is_ok_and(|level| level >= FeatureLevel::EVENTS)
    }

    /// The id of the object that a request names; `None` if there is none, or it cannot be read.
    fn find_id(self, selector: &ObjectSelector) -> Option<ObjectId> {
        let view = self.service.node.read().ok()?;
        let object = view.find(selector).ok()?.ok()?;
        Some(object.id)
    }

    /// The name of an app; empty if there is no such app, or it cannot be read.
    fn app_name(self, id: &ObjectId) -> String {
        let view = self.service.node.read();
        match view.and_then(|view| find_client(&view, id)) {
            Ok(Some(app)) => app.username().to_owned(),
            Ok(None) | Err(_) => String::new(),
        }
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
        line.interface = interface_name(caller);
        if !server.is_empty() {
            line.kind = "server".to_owned();
            line.display_name = server.to_owned();
        }
        Some(line)
    }

    /// Like [`command_line`](Self::command_line), for the command of a client.
    pub(crate) fn request_line(self, caller: &Caller, command: &Command) -> Option<AuditLine> {
        let mut line = self.command_line(command)?;
        line.interface = interface_name(caller);
        Some(line)
    }

    /// Creates the audit line for a replicated command. Returns none if the audit log is disabled.
    pub(crate) fn command_line(self, command: &Command) -> Option<AuditLine> {
        self.state.queue.as_ref()?;
        let mut line = operation_line(
            &command.operation,
            command.time,
            &self.service.objects().schema(),
        );
        if let Operation::CreateToken { token, .. } = &command.operation
            && let Some(grant) = &token.grant
        {
            line.app = self.app_name(&grant.app);
        }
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
                    if token.purpose == TokenPurpose::Session {
                        line.session = id.to_string();
                        line.method = LoginWay::from(token.login).as_str();
                    }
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

/// Whether the server makes this request on its own.
fn is_server(caller: &Caller) -> bool {
    caller.address == ClientAddress::server()
}

/// The interface of a request for its line. The server's own requests have none.
fn interface_name(caller: &Caller) -> &'static str {
    if is_server(caller) {
        ""
    } else {
        caller.interface.as_str()
    }
}

/// Adds the identity of a principal to an event.
fn set_actor(event: &mut Event, principal: &Principal) {
    event.account = principal.account();
    match principal {
        Principal::Admin(name) => event.admin = name.to_string(),
        Principal::Token { id, .. } => event.session = Some(*id),
        Principal::Account { .. } | Principal::Unauthenticated => {}
    }
}

/// Copies the identity of the client from one audit line to another.
fn with_actor(line: AuditLine, identity: AuditLine) -> AuditLine {
    AuditLine {
        actor: identity.actor,
        actor_login_name: identity.actor_login_name,
        token: identity.token,
        token_label: identity.token_label,
        session: identity.session,
        method: identity.method,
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

//! Events for admin actions that leave no history record, and for denied commands.

use quorid_directory::{
    Command, InvitationStep, ObjectId, ObjectSelector, ObjectView as _, Operation, Principal,
    Revision, SourceStep, TokenSelector, delegation,
    events::{Event, EventKind},
};
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::{
    is_not_leader, is_permission_denied, is_server,
    operations::{change_action, operation_line},
    outcome, set_actor,
};
use crate::{Audit, Caller, ServiceError, engine::write_path::AcceptedCommand};

/// A running request, which becomes an event if it is denied or is an admin action.
///
/// An authorized admin action is recorded even if this value is dropped, because a cancelled
/// request may still take effect.
pub(crate) struct PendingEvent<'a> {
    audit: Audit<'a>,
    caller: &'a Caller,
    principal: Principal,
    action: &'static str,
    target: Option<ObjectSelector>,
    /// `None` unless the request is an admin action, and once its outcome is known.
    admin_action: Option<Box<AdminAction>>,
    /// Whether the admin action is recorded if its outcome stays unknown.
    is_authorized: bool,
    /// Revision before the request. The outcome of a retry is no newer.
    since: Revision,
}

/// The fields of an event that only admin actions have.
#[derive(Default)]
struct AdminAction {
    app: Option<ObjectSelector>,
    detail: String,
}

impl<'a> Audit<'a> {
    /// Begins the event for a client's command. For an ordinary change, it reads no state.
    pub(crate) fn command_event(self, caller: &'a Caller, command: &Command) -> PendingEvent<'a> {
        let operation = &command.operation;
        let mut event = self.pending_event(caller, &command.principal, self.action(command));
        event.target = target(operation);
        event.admin_action = admin_action(operation).map(Box::new);
        // Users who end their own sessions, and apps that return their tokens, are not admins.
        if let Operation::RevokeTokens { tokens } = operation
            && command.principal != Principal::Unauthenticated
            && let Some(owner) = self.owner(tokens)
            && command.principal.account() != Some(owner)
        {
            event.target = Some(ObjectSelector::AccountId(owner));
            event.admin_action = Some(Box::default());
        }
        event.is_authorized = event.admin_action.is_some() && self.is_authorized(command);
        event
    }

    /// Begins the event for an authorized admin action that needs no command. `server` names the
    /// server that it concerns, and may be empty.
    pub(crate) fn cluster_event(
        self,
        caller: &'a Caller,
        principal: &Principal,
        action: &'static str,
        server: &str,
    ) -> PendingEvent<'a> {
        let mut event = self.pending_event(caller, principal, action);
        event.admin_action = Some(Box::new(AdminAction {
            app: None,
            detail: server.to_owned(),
        }));
        event.is_authorized = true;
        event
    }

    /// Records a completed action of an admin that needs no command, such as an invitation. Of
    /// `line`, only the action is part of the event.
    pub(crate) fn record_admin_action(
        self,
        caller: &'a Caller,
        principal: &Principal,
        server: &str,
        line: AuditLine,
    ) {
        let action = line.action;
        if let Some(audit) = &self.state.queue
            && let Some(request) = self.cluster_line(caller, principal, action, "")
        {
            audit.add(AuditLine {
                outcome: AuditedRequestOutcome::Done,
                display_name: line.display_name,
                added: line.added,
                ..request
            });
        }
        let event = self.cluster_event(caller, principal, action, server);
        event.finish(&Ok(()));
    }

    fn pending_event(
        self,
        caller: &'a Caller,
        principal: &Principal,
        action: &'static str,
    ) -> PendingEvent<'a> {
        PendingEvent {
            audit: self,
            caller,
            principal: principal.clone(),
            action,
            target: None,
            admin_action: None,
            is_authorized: false,
            since: self.service.node.written(),
        }
    }

    /// Whether the client has an admin certificate, or the rules would accept its command now.
    /// For some commands, such as an answer to an access request, only they check permissions.
    fn is_authorized(self, command: &Command) -> bool {
        if matches!(command.principal, Principal::Admin(_)) {
            return true;
        }
        let view = self.service.node.read();
        let decision = view.and_then(|view| view.dry_run(command));
        decision.is_ok_and(|decision| decision.outcome.result.is_ok())
    }

    /// The audit action of a command. Those that clients send in bulk need no line for that.
    fn action(self, command: &Command) -> &'static str {
        let operation = &command.operation;
        if matches!(operation, Operation::Create { .. }) {
            return "create";
        }
        if matches!(operation, Operation::Change { .. }) {
            return change_action(operation);
        }
        operation_line(operation, command.time, &self.service.objects().schema()).action
    }

    /// The account whose tokens a request selects.
    fn owner(self, tokens: &TokenSelector) -> Option<ObjectId> {
        match tokens {
            TokenSelector::Id(id) => {
                let view = self.service.node.read().ok()?;
                let token = view.token(id).ok()??;
                Some(token.account)
            }
            TokenSelector::AllOfAccount(account) | TokenSelector::LoginsOfAccount(account) => {
                self.find_id(account)
            }
        }
    }

    /// Whether the history has a record for this revision, and so the log a `change` event.
    fn has_history_record(self, revision: Revision) -> bool {
        let view = self.service.node.read();
        let last = view.and_then(|view| view.last_change_until(revision));
        last.is_ok_and(|last| last == Some(revision))
    }
}

impl PendingEvent<'_> {
    /// Records the outcome of a command, unless the log has it already.
    pub(crate) fn finish_command(mut self, result: &Result<AcceptedCommand, ServiceError>) {
        if self.admin_action.is_some()
            && let Ok(accepted) = result
            && (accepted.revision <= self.since || self.audit.has_history_record(accepted.revision))
        {
            self.admin_action = None;
        }
        self.finish(result);
    }

    /// Records the outcome of a request.
    pub(crate) fn finish<T>(mut self, result: &Result<T, ServiceError>) {
        if let Err(error) = result
            && outcome(error) == AuditedRequestOutcome::Unknown
            && !is_not_leader(error)
        {
            // As for a cancelled request, `drop` records that the outcome is unknown.
            return;
        }
        match (result, self.admin_action.take()) {
            (Ok(_), Some(action)) => self.record(EventKind::AdminAction, *action),
            (Err(error), _) if is_permission_denied(error) => {
                self.record(EventKind::Denial, AdminAction::default());
            }
            (Ok(_), None) | (Err(_), _) => {}
        }
    }

    fn record(&self, kind: EventKind, AdminAction { app, detail }: AdminAction) {
        if is_server(self.caller) {
            return;
        }
        let audit = self.audit;
        let target = self.target.as_ref();
        let mut event = Event {
            action: self.action.to_owned(),
            target: target.and_then(|target| audit.find_id(target)),
            app: app.and_then(|app| audit.find_id(&app)),
            detail,
            ..audit.new_event(kind, self.caller)
        };
        set_actor(&mut event, &self.principal);
        audit.service.events().record(event);
    }
}

impl Drop for PendingEvent<'_> {
    fn drop(&mut self) {
        if self.is_authorized
            && let Some(mut action) = self.admin_action.take()
        {
            action.detail = match action.detail.as_str() {
                "" => "outcome unknown".to_owned(),
                subject => format!("{subject}: outcome unknown"),
            };
            self.record(EventKind::AdminAction, *action);
        }
    }
}

/// Describes an operation that is an admin action and may leave no history record.
fn admin_action(operation: &Operation) -> Option<AdminAction> {
    let mut action = AdminAction::default();
    if let Operation::ControlTarget(request) = operation {
        action.app = Some(request.app.clone());
    } else if let Operation::MarkDone(mark) = operation {
        action.app = Some(ObjectSelector::AccountId(mark.app));
    } else if let Operation::Source(step) = operation
        && !matches!(**step, SourceStep::Record { .. })
    {
        action.detail = format!("source {}", step.name());
    } else if let Operation::Invitations(step) = operation {
        let count = invited(step).len();
        if count > 1 {
            action.detail = format!("{count} users");
        }
    } else if !matches!(
        operation,
        Operation::Delegation(_) | Operation::ConfigureCertificates(_)
    ) {
        return None;
    }
    Some(action)
}

/// The account or group that an operation concerns, if the operation names one.
fn target(operation: &Operation) -> Option<ObjectSelector> {
    if let Operation::Change { target, .. }
    | Operation::Delete { target, .. }
    | Operation::Restore { target }
    | Operation::Purge { target }
    | Operation::CreateToken {
        account: target, ..
    }
    | Operation::RemoveFactors {
        account: target, ..
    } = operation
    {
        return Some(target.clone());
    }
    if let Operation::AddTimedMembers(timed) = operation {
        return Some(timed.group.clone());
    }
    if let Operation::MarkDone(mark) = operation {
        return Some(ObjectSelector::AccountId(mark.account));
    }
    if let Operation::Delegation(step) = operation {
        return request_subject(step).cloned();
    }
    if let Operation::Invitations(step) = operation
        && let [account] = invited(step)
    {
        return Some(account.clone());
    }
    None
}

/// The group that a user asks for, or the user whose request is answered.
fn request_subject(step: &delegation::Step) -> Option<&ObjectSelector> {
    match step {
        delegation::Step::Ask { group, .. } | delegation::Step::Withdraw(group) => Some(group),
        delegation::Step::Answer { account, .. } => Some(account),
        delegation::Step::Emailed(_) => None,
    }
}

/// The accounts that a client invites, or whose invitations it cancels.
fn invited(step: &InvitationStep) -> &[ObjectSelector] {
    match step {
        InvitationStep::Request { accounts, .. } | InvitationStep::Cancel(accounts) => accounts,
        InvitationStep::Issue(_) | InvitationStep::Report(_) => &[],
    }
}

//! The write path: builds a command, proposes it to the Raft cluster, and writes it to the audit
//! log.
//!
//! `execute` proposes the command of an authorized client. Its wrappers differ in what they add:
//!
//! | Function | Runs `check_before_proposal` | Returns |
//! | --- | --- | --- |
//! | `propose` | no: its caller does | the changed object |
//! | `propose_any`, `submit` | yes | the accepted command |
//! | `propose_as_admin` | yes, after authorizing | the accepted command and the admin |
//!
//! `propose_own` and `propose_audited` are for the commands of the server itself.

use quorid_directory::{
    ChangeAuthor, ClientAddress, Command, CommandReply, DirectoryObject, Effect, HashChange,
    Operation, Principal, Rejection, RequestEpoch, RequestId, Retention, Revision,
};
use quorid_node::{Freshness, IfNotLeader};
use quorid_runtime::{
    admission::{Class, Overloaded, Permit},
    source::SourceAddress,
};
use quorid_storage::Fault;
use tokio::time::sleep;

use crate::{
    AtRevision, Caller, DirectoryService, Interface, ServiceError, VisibleObject,
    authentication::bare_password, engine::audit, permissions::visibility::Visibility,
};

impl DirectoryService {
    /// Proposes a command that changes an object. Returns the changed object, with the attributes
    /// that the client may see. It does not run
    /// [`check_before_proposal`](Self::check_before_proposal).
    pub(crate) async fn propose(
        &self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let executed = self.execute(caller, principal.clone(), request, operation);
        let accepted = executed.await?;
        let object = match (accepted.object, accepted.effect) {
            (Some(object), _) => object,
            // For a retried request, the server reconstructs the changed object as it was after the
            // request's first execution.
            (None, Effect::Object(change)) => self.node.read()?.object_after_change(&change)?,
            (None, Effect::Directory) => {
                let why = "the outcome names no object";
                return Err(Fault::new("changing an object", why).into());
            }
        };
        Ok(AtRevision {
            value: self.show_changed(caller, &principal, object)?,
            revision: accepted.revision,
        })
    }

    /// Reduces a changed object to the attributes that the client may see.
    pub(crate) fn show_changed(
        &self,
        caller: &Caller,
        principal: &Principal,
        object: DirectoryObject,
    ) -> Result<VisibleObject, ServiceError> {
        // `Permissions::visibility` handles both cases, but the first needs no read transaction.
        let visibility = if self.permissions().sees_all(principal) {
            let has_certificate = matches!(principal, Principal::Admin(_));
            Visibility::without_roles(&self.objects().schema(), has_certificate)
        } else {
            self.permissions()
                .visibility(caller, &self.node.read()?, principal)?
        };
        self.with_references(visibility.show(object))
    }

    /// Adds the usernames of accounts that an object refers to, such as a manager. Most objects
    /// refer to no account.
    pub(crate) fn with_references(
        &self,
        shown: VisibleObject,
    ) -> Result<VisibleObject, ServiceError> {
        if !shown.has_references() {
            return Ok(shown);
        }
        Ok(shown.with_references(&self.node.read()?)?)
    }

    /// Runs [`check_before_proposal`](Self::check_before_proposal), then
    /// [`execute`](Self::execute). Unlike [`propose`](Self::propose), it also suits operations that
    /// change no object.
    pub(crate) async fn propose_any(
        &self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AcceptedCommand, ServiceError> {
        self.check_before_proposal(caller, request).await?;
        self.execute(caller, principal, request, operation).await
    }

    /// Like [`propose_any`](Self::propose_any), for a request that has no id.
    pub(crate) async fn submit(
        &self,
        caller: &Caller,
        principal: Principal,
        operation: Operation,
    ) -> Result<AcceptedCommand, ServiceError> {
        self.check_before_proposal(caller, None).await?;
        self.execute(caller, principal, None, operation).await
    }

    /// Checks that the client is an admin, and proposes its command. Also returns the admin, for
    /// the server's log. `what` describes the operation in errors.
    pub(crate) async fn propose_as_admin(
        &self,
        caller: &Caller,
        what: &'static str,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<(AcceptedCommand, ChangeAuthor), ServiceError> {
        let principal = self.permissions().authorize_admin(caller, what).await?;
        let admin = principal.actor();
        let proposed = self.propose_any(caller, principal, request, operation);
        Ok((proposed.await?, admin))
    }

    /// Executes a command in the Raft cluster, and writes it to the audit log. In a dry run,
    /// returns the result that the command would have now.
    pub(crate) async fn execute(
        &self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AcceptedCommand, ServiceError> {
        let _permit = self.admit(caller, &operation).await?;
        if caller.certificate.is_some() && self.node.check_leader().is_err() {
            // The state machine checks the permissions of accounts again when it applies a command,
            // but it cannot check admins' certificates. So a follower must know all certificate
            // revocations before it forwards an admin's command.
            self.barrier(caller, caller.if_not_leader, Freshness::Leased)
                .await?;
        }
        let command = self.command(&caller.address, principal, request, operation);
        // Two checks that the state machine does not make: a password without MFA must be enough
        // for this command, and an account must not delete itself. The third keeps the commands of
        // read-only tokens out of the log. A denial is returned only inside `propose` below, so
        // that the audit log records it.
        let local_checks = bare_password::check_command(caller, &self.node, &command)
            .and_then(|()| self.permissions().check_own_deletion(&command))
            .and_then(|()| self.permissions().check_scope(caller, &command));
        if caller.dry_run {
            local_checks?;
            self.read_barrier(caller).await?;
            let view = self.node.read()?;
            return AcceptedCommand::from_reply(view.dry_run(&command)?.reply(), view.revision()?);
        }
        let line = self.audit().request_line(caller, &command);
        let event = self.audit().command_event(caller, &command);
        // The future that proposes the command is boxed, because the state of `Audit::execute`
        // would contain it twice.
        let propose = Box::pin(async {
            local_checks?;
            self.propose_command(caller.if_not_leader, command).await
        });
        let result = self
            .audit()
            .execute(line, propose, audit::describe_accepted)
            .await;
        event.finish_command(&result);
        result
    }

    /// Applies admission control to the object changes that API clients send in bulk. Logins and
    /// browser requests do not wait, and get no permit.
    async fn admit(
        &self,
        caller: &Caller,
        operation: &Operation,
    ) -> Result<Option<Permit>, Overloaded> {
        let changes_object = matches!(
            operation,
            Operation::Create { .. } | Operation::Change { .. } | Operation::Delete { .. }
        );
        // A rehash is a change of an object in form, but is part of a login.
        let is_rehash = matches!(
            operation,
            Operation::Change {
                verifier: HashChange::Rehash(_),
                ..
            }
        );
        if !changes_object || is_rehash || caller.interface == Interface::Web {
            return Ok(None);
        }
        // While the followers lag, bulk writes are slowed down, so that one of them stays able to
        // take over. A change that may revoke access is never delayed. Sleep before taking the
        // permit, so that such a change does not queue behind a sleeping request.
        let delay = self.node.write_delay();
        if !delay.is_zero() && operation.is_deferrable() {
            sleep(delay).await;
        }
        let class = match caller.admin {
            Some(_) => Class::Admin,
            None => Class::Other,
        };
        let from = SourceAddress::parse(caller.address.as_str());
        self.admission.change(class, from).await.map(Some)
    }

    /// Proposes a command, at the Raft leader if `if_not_leader` allows that. A rejection is
    /// returned as an error.
    pub(crate) async fn propose_command(
        &self,
        if_not_leader: IfNotLeader,
        command: Command,
    ) -> Result<AcceptedCommand, ServiceError> {
        let reply = match if_not_leader {
            IfNotLeader::Forward => self.node.propose_anywhere(command).await?,
            IfNotLeader::Refuse => self.node.propose(command).await?,
        };
        let revision = reply.outcome.revision;
        AcceptedCommand::from_reply(reply, revision)
    }

    /// Proposes a command on behalf of this server, not of a client. Fails unless this server is
    /// the Raft leader. A rejection of the command is ignored.
    pub(crate) async fn propose_own(&self, operation: Operation) -> Result<(), ServiceError> {
        self.node.propose(self.own_command(operation)).await?;
        Ok(())
    }

    /// Like [`propose_own`](Self::propose_own), but writes the command to the audit log, and
    /// returns a rejection as an error.
    pub(crate) async fn propose_audited(&self, operation: Operation) -> Result<(), ServiceError> {
        let command = self.own_command(operation);
        let line = self.audit().command_line(&command);
        let propose = Box::pin(self.propose_command(IfNotLeader::Refuse, command));
        self.audit()
            .execute(line, propose, audit::describe_accepted)
            .await
            .map(drop)
    }

    /// Creates a command on behalf of this server, not of a client.
    pub(crate) fn own_command(&self, operation: Operation) -> Command {
        self.anonymous_command(&ClientAddress::server(), operation)
    }

    /// Creates a command that needs no permission, for a request from this address.
    pub(crate) fn anonymous_command(&self, from: &ClientAddress, operation: Operation) -> Command {
        self.command(from, Principal::Unauthenticated, None, operation)
    }

    /// Creates a command with this server's time. Without `request`, the command gets a new request
    /// id.
    pub(crate) fn command(
        &self,
        client: &ClientAddress,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Command {
        Command {
            request: request.unwrap_or_else(|| self.new_request_id()),
            time: self.clock.now(),
            client: client.clone(),
            principal,
            operation,
        }
    }

    /// Refuses a write before any expensive work if the Raft leader is unknown or the request id
    /// has expired.
    pub(crate) async fn check_before_proposal(
        &self,
        caller: &Caller,
        request: Option<RequestId>,
    ) -> Result<(), ServiceError> {
        self.node.wait_for_leader(caller.if_not_leader).await?;
        let applied = self.node.applied();
        // A request id contains the revision or the time at which it was made. Only an expired
        // revision is rejected early. An id with a time, and all other errors of an id, are left to
        // the state machine, because they depend on the command's position in the Raft log.
        if let Some(RequestEpoch::Revision(seen)) = request.map(|request| request.made_at())
            && let Err(rejection @ Rejection::RequestExpired { .. }) =
                Retention::STANDARD.check_revision(seen, applied)
        {
            return Err(ServiceError::rejected(rejection, applied));
        }
        Ok(())
    }

    pub(crate) fn new_request_id(&self) -> RequestId {
        RequestId::new(self.node.applied(), u64::from_be_bytes(self.random_bytes()))
    }
}

/// Result of a command that the rules accepted.
pub(crate) struct AcceptedCommand {
    pub(crate) effect: Effect,
    /// The changed object. `None` if the request is a retry or the command changed no object.
    pub(crate) object: Option<DirectoryObject>,
    pub(crate) revision: Revision,
}

impl AcceptedCommand {
    /// Converts the state machine's reply to a command into a result or an error for the client.
    /// `revision` is the revision of the state that produced the reply.
    pub(crate) fn from_reply(
        reply: CommandReply,
        revision: Revision,
    ) -> Result<Self, ServiceError> {
        let effect = reply.outcome.result;
        Ok(Self {
            effect: effect.map_err(|rejection| ServiceError::rejected(rejection, revision))?,
            object: reply.object,
            revision,
        })
    }

    /// Pairs a value for the client with the revision of the command.
    pub(crate) fn answer<T>(&self, value: T) -> AtRevision<T> {
        let revision = self.revision;
        AtRevision { value, revision }
    }
}

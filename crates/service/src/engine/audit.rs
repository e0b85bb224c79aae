//! Writes requests to the [audit log](quorid_runtime::audit): each proposed command, each checked
//! password, each change of the cluster, and each request that is refused for lack of permissions.
//!
//! The service writes the audit log, because the requests of all interfaces pass through the
//! service. So no interface can omit the audit lines.

mod delegation;
mod invitations;
mod logins;
mod oauth;
mod providers;

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use quorid_directory::{
    Action, AttributeEdit, ChangeAuthor, ChangeMetadata, Command, DirectoryObject, Effect,
    GROUP_NAME, GroupMemberEdits, HashChange, ImportedAccount, ImportedCredentials, LOGIN_NAME,
    ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation, Principal, Rejection, Schema,
    SourceStep, Time, TokenPurpose, TokenSelector, Username, provisioning::Control,
};
use quorid_node::{MembershipError, ServerUnavailable};
use quorid_runtime::{
    access::AccessDenied,
    audit::{AuditLine, AuditLineQueue, AuditedRequestOutcome},
};

use super::write_path::AcceptedCommand;
use crate::{
    Caller, DirectoryService, LoginCredentials, ServiceError,
    permissions::account_authorization::AccountChange,
};

/// Maximum number of attributes or members in one audit line, because a line must fit into a syslog
/// message.
const NAMES_MAX: usize = 16;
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

/// Creates the audit line for a replicated operation. The line has no attribute values, because the
/// change history of the directory has them.
fn operation_line(operation: &Operation, now: Time, schema: &Schema) -> AuditLine {
    let attributes = |edits: &[AttributeEdit]| {
        // A request may contain the same attribute several times, so a set removes the duplicates.
        let edited: BTreeSet<_> = edits.iter().map(|edit| edit.attribute).collect();
        truncate_names(edited.iter().map(|attribute| schema.name(*attribute).name))
    };
    let creation = |kind, edits: &[AttributeEdit], has_password: bool| AuditLine {
        attributes: attributes(edits),
        password: if has_password { "set" } else { "" },
        ..created(kind, edits)
    };
    let (action, line) = match operation {
        Operation::Create {
            id: _, // The object id may stay unused, for example if the request is a retry.
            kind,
            edits,
            verifier,
            members,
        } => {
            let line = creation(*kind, edits, verifier.is_some());
            ("create", adding(truncate_names(members.iter()), line))
        }
        Operation::Change {
            target,
            expected_version: _,
            edits,
            verifier,
            members,
        } => {
            let mut line = selector_line(target);
            line.attributes = attributes(edits);
            if let Some(members) = members {
                line = with_members(line, members);
            }
            line.password = match verifier {
                HashChange::Keep => "",
                HashChange::Set(_) => "set",
                HashChange::Rehash(_) => "hashed anew",
                HashChange::Remove => "removed",
            };
            let action = match operation.as_members_only() {
                Some(_) => "change_members",
                None => "change",
            };
            (action, line)
        }
        Operation::AddTimedMembers(timed) => {
            let members = truncate_names(timed.members.iter());
            let line = adding(members, selector_line(&timed.group));
            let until_expiry = timed.expires.map(|time| time.0.saturating_sub(now.0));
            let line = with_duration(line, until_expiry.or(timed.duration_ms), &timed.reason);
            ("change_members", line)
        }
        Operation::ChangeSourceMembers(request) => {
            let line = selector_line(&request.group);
            ("change_members", with_members(line, &request.members))
        }
        Operation::Join(joining) => {
            let line = selector_line(&ObjectSelector::GroupId(joining.group));
            match joining.duration_ms {
                0 => ("leave_group", line),
                ms => ("join_group", with_duration(line, Some(ms), &joining.reason)),
            }
        }
        Operation::Delegation(step) => delegation::line(step),
        Operation::NoteSweep(_) => ("note_sweep", AuditLine::default()),
        Operation::RecordRequest(_) => ("record_request", AuditLine::default()),
        Operation::Events(_) => ("record_events", AuditLine::default()),
        Operation::RunDueTask => ("pass_deadline", AuditLine::default()),
        Operation::ControlTarget(request) => {
            let mut line = selector_line(&request.app);
            let attribute = request.protocol.url_attribute();
            line.attributes = vec![schema.name(attribute).name.into_owned()];
            let action = match request.control {
                Control::Pause => "pause_deliveries",
                Control::Resume => "resume_deliveries",
                Control::Compare => "compare_receiver",
                Control::Approve(_) => "approve_deactivations",
                Control::Rewind(_) => "rewind_deliveries",
                Control::SetSecret(_) => "set_receiver_secret",
                Control::SetHeader(_) => "set_webhook_header",
            };
            (action, line)
        }
        Operation::ReportDeliveries(_) => ("deliver", AuditLine::default()),
        Operation::RecheckTargets(question) => ("ask_receivers", account_id_line(question.account)),
        Operation::MarkDone(mark) => {
            let mut line = account_id_line(mark.account);
            let app = vec![ObjectSelector::AccountId(mark.app).to_string()];
            if mark.is_done {
                line.added = app;
            } else {
                line.removed = app;
            }
            ("tick_off", line)
        }
        Operation::StageMembers { step, members } => {
            let line = selector_line(&ObjectSelector::GroupId(step.group));
            ("stage_members", with_members(line, members))
        }
        Operation::CommitStaged(commit) => return operation_line(&commit.operation(), now, schema),
        Operation::FinishStaged { change: _ } => ("finish_staged_members", AuditLine::default()),
        Operation::Lock { account, until: _ } => ("lock", account_id_line(*account)),
        Operation::Delete {
            target,
            expected_version: _,
        } => ("delete", selector_line(target)),
        Operation::Restore { target } => ("restore", selector_line(target)),
        Operation::Purge { target } => ("purge", selector_line(target)),
        Operation::FreeName { name } => ("free_name", named(name.as_str())),
        Operation::Revert { revision } => ("revert", named(&format!("revision {revision}"))),
        Operation::Configure(changes) => {
            let settings = changes.iter().map(|change| change.setting().to_string());
            let line = AuditLine {
                attributes: settings.collect(),
                ..AuditLine::default()
            };
            ("change_settings", line)
        }
        Operation::DefineAttribute { definition } => ("add_attribute", named(definition.name())),
        Operation::Revoke(revocation) => ("revoke", named(&revocation.holder.to_string())),
        Operation::CreateToken { account, token } => {
            let line = adding(vec![format!("token {}", token.id)], selector_line(account));
            (token_creation_action(token.purpose), line)
        }
        Operation::Invitations(step) => invitations::line(step),
        Operation::RevokeTokens { tokens } => {
            let line = match tokens {
                TokenSelector::Id(id) => removing(format!("token {id}"), AuditLine::default()),
                TokenSelector::AllOfAccount(owner) => {
                    removing("all tokens".into(), selector_line(owner))
                }
                TokenSelector::LoginsOfAccount(owner) => {
                    removing("all sessions".into(), selector_line(owner))
                }
            };
            ("revoke_tokens", line)
        }
        Operation::NoteTokenUse { token } => ("use_token", named(&token.to_string())),
        Operation::NoteRejectedUrl(tried) => ("list_address", account_id_line(tried.app)),
        Operation::NoteLogin { account } => ("note_login", account_id_line(*account)),
        Operation::HandleInactivity { account } => ("follow_dormancy", account_id_line(*account)),
        Operation::DeleteUnusedInvitation { account } => ("delete", account_id_line(*account)),
        Operation::ReplaceRefreshToken { grant, .. } => {
            ("refresh_grant", named(&grant.to_string()))
        }
        Operation::RedeemGrant { grant } => ("redeem_grant", named(&grant.to_string())),
        Operation::ReleaseGrant { grant } => (
            "revoke_tokens",
            removing(format!("token {grant}"), AuditLine::default()),
        ),
        Operation::EndStaleLogins { account } => ("end_logins", account_id_line(*account)),
        Operation::UseAssertion(assertion) => ("use_assertion", named(&assertion.id.to_string())),
        Operation::IssueAdminToken(token) => (
            "issue_admin_token",
            AuditLine {
                added: vec![
                    format!("token {}", token.id),
                    format!("scope {}", token.scope),
                    format!("client {}", token.access.client),
                ],
                ..account_id_line(token.account)
            },
        ),
        Operation::ConfigureSso(sso) => ("configure_sso", named(&sso.issuer)),
        Operation::Source(step) => {
            let action = match **step {
                SourceStep::Create(_) | SourceStep::Set(_) | SourceStep::SetIf { .. } => {
                    "set_source"
                }
                SourceStep::Remove(_) | SourceStep::RemoveIf { .. } => "remove_source",
                SourceStep::Request { .. } => "request_sync",
                SourceStep::Record { .. } => "record_sync",
            };
            (action, named(step.name()))
        }
        Operation::ConfigureCertificates(_) => ("configure_certificates", AuditLine::default()),
        Operation::ForgetBackchannelLogouts(_) => ("tell_apps", AuditLine::default()),
        Operation::LogIn(login) => {
            let mut line = account_id_line(login.account);
            let tokens = [&login.session].into_iter().chain(&login.device);
            line.added = tokens.map(|token| format!("token {}", token.id)).collect();
            line.display_name = format!("factor {}", login.proof.token);
            ("second_factor_login", line)
        }
        Operation::CountWrongCode { factor } => {
            ("count_wrong_code", named(&format!("factor {factor}")))
        }
        Operation::AddFactors(factors) => {
            let added = factors
                .iter()
                .map(|factor| format!("{} {}", factor.kind.as_str(), factor.id));
            let line = adding(truncate_names(added), AuditLine::default());
            ("add_factors", line)
        }
        Operation::AddFirstPasskey(first) => {
            let line = AuditLine {
                attributes: attributes(&first.edits),
                added: vec![
                    format!("passkey {}", first.passkey.id),
                    format!("token {}", first.session.id),
                ],
                ..AuditLine::default()
            };
            ("add_factors", line)
        }
        Operation::RemoveFactors { account, factor } => {
            let line = selector_line(account);
            match factor {
                None => ("reset_factors", line),
                Some(id) => ("remove_factor", removing(format!("factor {id}"), line)),
            }
        }
        Operation::Import(import) => {
            let ImportedCredentials { factors, links, .. } = &import.credentials;
            let factors = factors
                .iter()
                .map(|factor| format!("{} {}", factor.kind.as_str(), factor.id));
            let added: Vec<_> = factors
                .chain(links.iter().map(|link| format!("link {link}")))
                .collect();
            let added = truncate_names(added.iter());
            match &import.account {
                ImportedAccount::New {
                    edits, verifier, ..
                } => {
                    let line = creation(ObjectKind::User, edits, verifier.is_some());
                    ("create", adding(added, line))
                }
                ImportedAccount::Existing(account) => {
                    ("import_credentials", adding(added, selector_line(account)))
                }
            }
        }
        Operation::Provider(step) => providers::line(step),
        Operation::RaiseLevel { to } => ("raise_level", named(&format!("level {}", to.0))),
    };
    AuditLine { action, ..line }
}

/// Creates a line that has only the name of what the request concerns.
fn named(display_name: &str) -> AuditLine {
    AuditLine {
        display_name: display_name.to_owned(),
        ..AuditLine::default()
    }
}

fn adding(added: Vec<String>, line: AuditLine) -> AuditLine {
    AuditLine { added, ..line }
}

fn removing(name: String, line: AuditLine) -> AuditLine {
    AuditLine {
        removed: vec![name],
        ..line
    }
}

fn with_members(mut line: AuditLine, members: &GroupMemberEdits) -> AuditLine {
    line.added = truncate_names(members.add.iter());
    line.removed = truncate_names(members.remove.iter());
    line
}

/// Adds the length of a membership and its reason to a line.
fn with_duration(mut line: AuditLine, duration_ms: Option<u64>, reason: &str) -> AuditLine {
    let length = duration_ms.map_or("permanent".to_owned(), |ms| format!("for {} s", ms / 1_000));
    line.set_reason(format!("{length}: {reason}").trim_end_matches([':', ' ']));
    line
}

/// The audit action for creating a token with this purpose.
fn token_creation_action(purpose: TokenPurpose) -> &'static str {
    match purpose {
        TokenPurpose::Program
        | TokenPurpose::Session
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::RememberedDevice
        | TokenPurpose::AdminAccess
        | TokenPurpose::ProviderSecret => "create_token",
        TokenPurpose::PasswordLink => "create_password_link",
        TokenPurpose::ClientSecret => "create_client_secret",
        TokenPurpose::Grant => "open_app",
        TokenPurpose::DeviceLogin => "begin_device_login",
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

/// Shortens a list of names for an audit line. If names are omitted, the last element is their
/// number.
fn truncate_names(mut all: impl ExactSizeIterator<Item = impl ToString>) -> Vec<String> {
    let first = all.by_ref().take(NAMES_MAX);
    let mut names: Vec<_> = first.map(|name| name.to_string()).collect();
    if all.len() > 0 {
        names.push(format!("and {} more", all.len()));
    }
    names
}

/// Describes a newly created object for the audit log.
fn created(kind: ObjectKind, edits: &[AttributeEdit]) -> AuditLine {
    let name = match kind {
        ObjectKind::User | ObjectKind::Service => LOGIN_NAME,
        ObjectKind::Group => GROUP_NAME,
    };
    let mut edits = edits.iter().filter(|edit| edit.attribute == name);
    let value = edits.next().and_then(|edit| edit.action.values().first());
    AuditLine {
        kind: kind.to_string(),
        display_name: value.map_or_else(String::new, ToString::to_string),
        ..AuditLine::default()
    }
}

/// Describes an object for the audit log, by the name or id in the request.
fn selector_line(selector: &ObjectSelector) -> AuditLine {
    let mut line = AuditLine::default();
    match selector {
        ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id) => line.id = id.to_string(),
        ObjectSelector::Username(name) => line.display_name = name.to_string(),
        ObjectSelector::GroupName(name) => line.display_name = name.to_string(),
    }
    line.kind = selector.kind().to_string();
    line
}

fn account_id_line(id: ObjectId) -> AuditLine {
    selector_line(&ObjectSelector::AccountId(id))
}

fn object_line(object: &DirectoryObject) -> AuditLine {
    AuditLine {
        kind: object.kind.to_string(),
        id: object.id.to_string(),
        display_name: object.name().to_owned(),
        ..AuditLine::default()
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

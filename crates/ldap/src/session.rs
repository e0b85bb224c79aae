//! Processes the requests of an LDAP connection one after the other.

use std::{sync::Arc, time::Duration};

use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapBindCred, LdapBindRequest, LdapBindResponse, LdapExtendedRequest, LdapExtendedResponse,
        LdapMsg, LdapOp, LdapResult, LdapResultCode, LdapSearchScope, OID_PASSWORD_MODIFY,
        OID_WHOAMI,
    },
};
use quorid_directory::{ClearTextPassword, CommonName, DirectoryObject, ObjectId, ObjectSelector};
use quorid_formats::ldap::dn::eq_normalized;
use quorid_frontend::{
    caller,
    envelope::{EnvelopeError, RequestEnvelope},
    metrics::MethodLabel,
};
use quorid_net::ports::{MaybeTlsStream, Remote, ShutdownPhase};
use quorid_runtime::{
    seams::BoxedIo,
    source::SourceAddress,
    turns::{REQUESTS, turn},
};
use quorid_service::{
    Caller, Interface, LoginCredentials, ReadConsistency, Reader, ServerUnavailable, ServiceError,
};
use tokio::sync::watch;
use tokio_util::either::Either;
use tonic::Code;
use tracing::debug;

use super::{
    START_TLS, SharedState,
    connection::{LdapMessageStream, LdapRequest},
    controls::{LdapRequestControls, password_policy},
    filter_limits::factor,
    results::{LdapError, status_code, success},
    search::parse,
};

/// Number of `Abandon` requests that an LDAP client may send in addition to the number of its other
/// requests.
const ABANDONED_MAX: usize = 100;
/// Maximum time for the response to an LDAP request. After this time, the server closes the
/// connection, because a slow response keeps old data of the directory in memory.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);

/// Reason why an LDAP request has no result.
#[derive(Debug)]
pub(super) enum Failure {
    Refused(LdapError),
    /// The LDAP client has disconnected or does not read the response.
    Disconnected,
}

impl From<LdapError> for Failure {
    fn from(refusal: LdapError) -> Self {
        Self::Refused(refusal)
    }
}

impl From<ServiceError> for Failure {
    fn from(error: ServiceError) -> Self {
        Self::Refused(error.into())
    }
}

/// Identity as which an LDAP connection is authenticated.
enum LdapBindIdentity {
    Anonymous,
    Admin(CommonName),
    /// The LDAP connection is bound to an account: its id, and its credentials without the
    /// password.
    Account(ObjectId, LoginCredentials),
}

/// LDAP connection with its authenticated identity.
pub(super) struct LdapServerSession {
    pub(super) ldap: Arc<SharedState>,
    remote: Remote,
    is_encrypted: bool,
    identity: LdapBindIdentity,
    /// The caller of the current request, if that is an add, modify, modify DN or delete. Such a
    /// request begins with a read barrier, a wait until this server has applied all acknowledged
    /// changes. The `Caller` records that, so that its later reads do not wait again.
    write_caller: Option<Caller>,
}

/// Response to an LDAP request, whatever its type.
pub(super) struct Response {
    result: LdapResult,
    controls: Vec<LdapControl>,
    /// Value in the response to an extended operation.
    value: Option<Vec<u8>>,
    /// Whether this accepts a StartTLS request.
    starts_tls: bool,
}

impl Response {
    pub(super) fn new(result: LdapResult, controls: Vec<LdapControl>) -> Self {
        Self {
            result,
            controls,
            value: None,
            starts_tls: false,
        }
    }
}

/// Next step of an LDAP connection after a response.
enum NextStep {
    Continue,
    End,
    StartTls,
}

/// Processes the requests of an LDAP connection. Returns the connection if the client requested
/// StartTLS, or `None` when the connection ends.
pub(super) async fn serve(
    ldap: Arc<SharedState>,
    stream: MaybeTlsStream,
    remote: Remote,
    mut phase: watch::Receiver<ShutdownPhase>,
) -> Option<BoxedIo> {
    let mut session = LdapServerSession {
        ldap,
        is_encrypted: matches!(stream, Either::Left(_)),
        remote,
        identity: LdapBindIdentity::Anonymous,
        write_caller: None,
    };
    let memory_limit = session.ldap.frontend.large_responses.clone();
    let mut wire = LdapMessageStream::new(stream, session.remote.clone(), memory_limit);
    let mut abandon_budget = ABANDONED_MAX;
    loop {
        let next = tokio::select! {
            next = wire.next() => next?,
            () = ShutdownPhase::Closing.reached(&mut phase) => {
                wire.notice(LdapResultCode::Unavailable, "this server is shutting down").await;
                return None;
            }
        };
        let request = match next {
            Ok(request) => request,
            Err(error) => {
                debug!(
                    "{} sent an invalid LDAP message: {error}",
                    session.remote.address
                );
                let why = "the message is malformed or too long";
                wire.notice(LdapResultCode::ProtocolError, why).await;
                return None;
            }
        };
        // The server finishes each LDAP request before it reads the next one, so an `Abandon`
        // request has no effect. It also bypasses the limits for requests, so a budget stops a
        // flood of them: each spends one, and every other request earns one.
        if !matches!(request.op, LdapOp::AbandonRequest(_)) {
            abandon_budget += 1;
        } else if abandon_budget > 0 {
            abandon_budget -= 1;
        } else {
            session.remote.report_flood();
            let why = "the connection has sent too many Abandon requests";
            wire.notice(LdapResultCode::Busy, why).await;
            return None;
        }
        match session.handle_request(&mut wire, request).await {
            Ok(NextStep::Continue) => {}
            Ok(NextStep::StartTls) => return wire.into_stream(),
            Ok(NextStep::End) | Err(_) => return None,
        }
        if wire.has_more() {
            // An LDAP client that sends many requests at once lets other clients use the thread
            // between two requests.
            let source = SourceAddress::from_ip(session.remote.address.ip());
            turn(&REQUESTS, Some(source)).await;
        }
    }
}

/// Function that converts an LDAP result to the final message of a response.
type LdapResponseConstructor = fn(LdapResult) -> LdapOp;

/// Returns the name of an LDAP request in metrics and traces, and the constructor of its response.
/// `None` for messages without a response.
fn describe_request(op: &LdapOp) -> Option<(&'static str, LdapResponseConstructor)> {
    let extended = |res| {
        LdapOp::ExtendedResponse(LdapExtendedResponse {
            res,
            name: None,
            value: None,
        })
    };
    let bind = |res| {
        LdapOp::BindResponse(LdapBindResponse {
            res,
            saslcreds: None,
        })
    };
    Some(match op {
        LdapOp::BindRequest(_) => ("ldap/bind", bind),
        LdapOp::SearchRequest(_) => ("ldap/search", LdapOp::SearchResultDone),
        LdapOp::CompareRequest(_) => ("ldap/compare", LdapOp::CompareResult),
        LdapOp::AddRequest(_) => ("ldap/add", LdapOp::AddResponse),
        LdapOp::ModifyRequest(_) => ("ldap/modify", LdapOp::ModifyResponse),
        LdapOp::ModifyDNRequest(_) => ("ldap/modify_dn", LdapOp::ModifyDNResponse),
        LdapOp::DelRequest(_) => ("ldap/delete", LdapOp::DelResponse),
        LdapOp::ExtendedRequest(_) => ("ldap/extended", extended),
        LdapOp::UnbindRequest
        | LdapOp::AbandonRequest(_)
        | LdapOp::BindResponse(_)
        | LdapOp::SearchResultEntry(_)
        | LdapOp::SearchResultDone(_)
        | LdapOp::SearchResultReference(_)
        | LdapOp::ModifyResponse(_)
        | LdapOp::AddResponse(_)
        | LdapOp::DelResponse(_)
        | LdapOp::ModifyDNResponse(_)
        | LdapOp::CompareResult(_)
        | LdapOp::ExtendedResponse(_)
        | LdapOp::IntermediateResponse(_) => return None,
    })
}

/// Whether a request may arrive unencrypted at a server that requires TLS.
#[allow(clippy::wildcard_enum_match_arm, reason = "the default is to deny")]
fn is_allowed_without_tls(request: &LdapOp) -> bool {
    match request {
        LdapOp::ExtendedRequest(request) => request.name == START_TLS,
        // LDAP clients read the root DSE before StartTLS to find out whether the server
        // supports StartTLS.
        LdapOp::SearchRequest(request) => {
            request.base.is_empty() && request.scope == LdapSearchScope::Base
        }
        // A bind without a name cannot log in with a password.
        LdapOp::BindRequest(request) => request.dn.is_empty(),
        _ => false,
    }
}

/// Returns the outcome of a request that the `RequestEnvelope` rejected or aborted.
fn envelope_failure(error: EnvelopeError) -> Result<Response, Failure> {
    match error {
        EnvelopeError::TooManyRequests => {
            let why = "too many requests from your address are still being processed";
            Err(LdapError::new(LdapResultCode::Busy, why).into())
        }
        EnvelopeError::Overloaded(refusal) => {
            Err(LdapError::new(LdapResultCode::Busy, refusal.to_string()).into())
        }
        EnvelopeError::TimedOut => Err(Failure::Disconnected),
    }
}

impl LdapServerSession {
    /// Executes one request and sends its response.
    async fn handle_request(
        &mut self,
        wire: &mut LdapMessageStream,
        request: LdapRequest,
    ) -> Result<NextStep, Failure> {
        let Some((name, respond)) = describe_request(&request.op) else {
            // `Unbind` ends the connection, and so does a message that only a server may send.
            return Ok(if matches!(request.op, LdapOp::AbandonRequest(_)) {
                NextStep::Continue
            } else {
                NextStep::End
            });
        };
        if matches!(request.op, LdapOp::BindRequest(_)) {
            // A failed bind leaves the connection unauthenticated (RFC 4511, 4.2.1), even if it is
            // rejected before it is processed.
            self.identity = LdapBindIdentity::Anonymous;
            wire.allow_long_messages(false);
        }
        let id = request.id;
        let schema = self.ldap.frontend.service.objects().schema();
        let request_controls = LdapRequestControls::new(&schema, &request.op, &request.controls);
        let wants_policy = request_controls
            .as_ref()
            .is_ok_and(|controls| controls.password_policy);
        let frontend = Arc::clone(&self.ldap.frontend);
        let remote = self.remote.clone();
        // The envelope limits the concurrent requests per IP address and their duration, and
        // records the request in metrics and traces.
        let envelope = RequestEnvelope {
            frontend: &frontend,
            method: MethodLabel::named(name),
            parent: None,
            remote: Some(&remote),
            deadline: RESPONSE_TIMEOUT,
        };
        let work = async { self.execute(wire, id, request.op, request_controls?).await };
        let code = |outcome: &Result<Response, Failure>| match outcome {
            Ok(response) => status_code(&response.result.code),
            Err(Failure::Refused(refusal)) => status_code(&refusal.code),
            Err(Failure::Disconnected) => Code::Cancelled,
        };
        // `_permit` counts the LDAP request towards the client's concurrency limit until the
        // response has been sent.
        let (outcome, _permit) = envelope.run(work, envelope_failure, code).await;
        // A rejected request gets a response too. Only a lost connection gets none.
        let mut policy_error = None;
        let Response {
            result,
            mut controls,
            value,
            starts_tls,
        } = match outcome {
            Ok(response) => response,
            Err(Failure::Refused(mut refusal)) => {
                policy_error = refusal.policy;
                // `unsorted` is the response control that says why the results cannot be sorted.
                let controls = refusal.unsorted.take().into_iter().collect();
                Response::new(refusal.into(), controls)
            }
            Err(Failure::Disconnected) => return Err(Failure::Disconnected),
        };
        controls.extend(wants_policy.then(|| password_policy(policy_error)));
        let mut op = respond(result);
        if let LdapOp::ExtendedResponse(extended) = &mut op {
            extended.name = starts_tls.then(|| START_TLS.to_owned());
            extended.value = value;
        }
        wire.feed(LdapMsg::new_with_ctrls(id, op, controls)).await?;
        wire.flush().await?;
        if starts_tls {
            return Ok(NextStep::StartTls);
        }
        Ok(NextStep::Continue)
    }

    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "only requests come here, and not those without an answer"
    )]
    async fn execute(
        &mut self,
        wire: &mut LdapMessageStream,
        id: i32,
        request: LdapOp,
        request_controls: LdapRequestControls,
    ) -> Result<Response, Failure> {
        let needs_tls = !self.is_encrypted && !self.ldap.settings.without_tls;
        if needs_tls && !is_allowed_without_tls(&request) {
            let why = "this server requires TLS: use StartTLS or ldaps";
            return Err(LdapError::new(LdapResultCode::ConfidentialityRequired, why).into());
        }
        let is_write = matches!(
            request,
            LdapOp::AddRequest(_)
                | LdapOp::ModifyRequest(_)
                | LdapOp::ModifyDNRequest(_)
                | LdapOp::DelRequest(_)
        );
        self.write_caller = None;
        if is_write {
            let service = &self.ldap.frontend.service;
            // Only the read barrier is passed here. The service's `begin_change` would also
            // authenticate the client, so an invalid request from a client whose password has
            // changed would get the error for the password instead.
            self.write_caller = Some(service.after_read_barrier(&self.caller()?).await?);
        }
        let controls = match request {
            LdapOp::BindRequest(request) => {
                self.bind(request).await?;
                wire.allow_long_messages(!matches!(self.identity, LdapBindIdentity::Anonymous));
                Vec::new()
            }
            LdapOp::SearchRequest(mut request) => {
                // Conditions that all alternatives of an `or` share are moved out of it, so that
                // the rest can use indexes.
                factor(&mut request.filter);
                self.search(wire, id, &request, request_controls).await?
            }
            LdapOp::ModifyRequest(request) => self.modify(request, request_controls).await?,
            LdapOp::ModifyDNRequest(request) => self.rename(request, request_controls).await?,
            LdapOp::DelRequest(dn) => self.delete(&dn, request_controls).await?,
            LdapOp::CompareRequest(request) => {
                let result = self.compare(request, request_controls).await?;
                return Ok(Response::new(result, Vec::new()));
            }
            LdapOp::AddRequest(request) => return self.add(request, request_controls).await,
            LdapOp::ExtendedRequest(request) => return self.extended(request).await,
            _ => return Err(Failure::Disconnected),
        };
        Ok(Response::new(success(), controls))
    }

    async fn extended(&mut self, request: LdapExtendedRequest) -> Result<Response, Failure> {
        let mut response = Response::new(success(), Vec::new());
        match request.name.as_str() {
            START_TLS if self.is_encrypted => {
                let why = "this connection already uses TLS";
                return Err(LdapError::new(LdapResultCode::OperationsError, why).into());
            }
            START_TLS => response.starts_tls = true,
            OID_WHOAMI => response.value = Some(self.who_am_i().await?.into()),
            OID_PASSWORD_MODIFY => self.change_password(&request).await?,
            _ => {
                let why = "the extended operation is not supported";
                return Err(LdapError::new(LdapResultCode::ProtocolError, why).into());
            }
        }
        Ok(response)
    }

    async fn bind(&mut self, request: LdapBindRequest) -> Result<(), Failure> {
        if request.version != 3 {
            let why = "this server only supports LDAP version 3";
            return Err(LdapError::new(LdapResultCode::ProtocolError, why).into());
        }
        let invalid_credentials = || {
            let why =
                "the password is wrong, or the account does not exist or cannot log in right now";
            LdapError::new(LdapResultCode::InvalidCredentials, why)
        };
        match request.cred {
            // An anonymous bind. `handle_request` has already reset the identity.
            LdapBindCred::Simple(password) if request.dn.is_empty() && password.is_empty() => {}
            LdapBindCred::Simple(password) if password.is_empty() => {
                // Some clients send a bind with an empty password that a user entered, and would
                // interpret success as a login (RFC 4513, 5.1.2).
                let why = "a bind with a name requires a password";
                return Err(LdapError::new(LdapResultCode::UnwillingToPerform, why).into());
            }
            LdapBindCred::Simple(password) => {
                let password =
                    ClearTextPassword::parse_login(&password).map_err(|_| invalid_credentials())?;
                // Active Directory accepts `user@domain` and `DOMAIN\user` in place of a DN.
                let username = if request.dn.contains(['@', '\\']) && !request.dn.contains('=') {
                    LoginCredentials::parse_name(&request.dn)
                } else {
                    self.ldap.settings.tree.username(&parse(&request.dn)?)
                };
                let login =
                    LoginCredentials::new(username.ok_or_else(invalid_credentials)?, password);
                let caller = caller(&self.remote, Interface::Ldap)?.with_login(Some(login));
                let service = &self.ldap.frontend.service;
                let verified = self.with_current_state(|consistency| {
                    service.authenticator().log_in(&caller, consistency)
                });
                let (account, login) = verified.await?;
                self.identity = LdapBindIdentity::Account(account, login);
            }
            LdapBindCred::SASL(sasl) if sasl.mechanism.eq_ignore_ascii_case("EXTERNAL") => {
                // A resumed TLS session skips the check for a revoked certificate, so the function
                // `caller` makes that check.
                let Some(name) = caller(&self.remote, Interface::Ldap)?.admin else {
                    let why = "EXTERNAL requires an admin certificate on the connection";
                    return Err(LdapError::new(LdapResultCode::InvalidCredentials, why).into());
                };
                if !self.names_admin(&sasl.credentials, &name) {
                    let why = "EXTERNAL can only authenticate you as the admin named in the \
                        certificate: do not send a different authorization identity";
                    return Err(LdapError::new(LdapResultCode::InvalidCredentials, why).into());
                }
                self.identity = LdapBindIdentity::Admin(name);
            }
            LdapBindCred::SASL(_) | LdapBindCred::Unsupported => {
                let why = "this server supports simple binds and the SASL mechanism EXTERNAL";
                return Err(LdapError::new(LdapResultCode::AuthMethodNotSupported, why).into());
            }
        }
        Ok(())
    }

    /// Whether the authorization identity of a SASL bind is empty or names this admin (RFC 4513,
    /// 5.2.1.8).
    fn names_admin(&self, identity: &[u8], admin: &CommonName) -> bool {
        let own_dn = self.ldap.settings.tree.admin(admin.as_str());
        match str::from_utf8(identity).map(|text| text.split_once(':')) {
            Ok(Some(("u", name))) => name == admin.as_str(),
            Ok(Some(("dn", dn))) => {
                parse(dn).is_ok_and(|dn| eq_normalized(&dn.to_string(), &own_dn))
            }
            Ok(_) | Err(_) => identity.is_empty(),
        }
    }

    /// Returns the address and identity of the LDAP client, which the service needs to authorize
    /// requests.
    pub(super) fn caller(&self) -> Result<Caller, ServiceError> {
        // This comes first, because it refuses a certificate that was revoked meanwhile.
        let caller = caller(&self.remote, Interface::Ldap)?;
        if let Some(current) = &self.write_caller {
            return Ok(current.clone());
        }
        Ok(match &self.identity {
            // An admin's certificate counts only after a SASL EXTERNAL bind.
            LdapBindIdentity::Admin(_) => caller,
            LdapBindIdentity::Anonymous => caller.without_certificate(),
            LdapBindIdentity::Account(_, login) => {
                caller.without_certificate().with_login(Some(login.clone()))
            }
        })
    }

    /// Id of the account to which the LDAP connection is bound. `None` for anonymous clients and
    /// admins.
    pub(super) fn own_account(&self) -> Option<ObjectId> {
        match &self.identity {
            LdapBindIdentity::Account(account, _) => Some(*account),
            LdapBindIdentity::Anonymous | LdapBindIdentity::Admin(_) => None,
        }
    }

    /// Keeps the connection logged in after the client changed its own password.
    pub(super) fn update_own_password(&mut self, changed: &DirectoryObject) {
        if let LdapBindIdentity::Account(
            account,
            LoginCredentials::Verified {
                password_version, ..
            },
        ) = &mut self.identity
            && *account == changed.id
            && let Some(version) = changed.password_version
        {
            *password_version = version;
        }
    }

    /// Returns the authenticated identity as a DN, for the LDAP request `Who am I?` (RFC 4532).
    async fn who_am_i(&self) -> Result<String, Failure> {
        let tree = &self.ldap.settings.tree;
        Ok(match &self.identity {
            LdapBindIdentity::Anonymous => String::new(),
            LdapBindIdentity::Admin(name) => format!("dn:{}", tree.admin(name.as_str())),
            LdapBindIdentity::Account(account, _) => {
                let selector = ObjectSelector::AccountId(*account);
                let account = self.reading().await?.find(&selector)?;
                let account = account.map(|account| tree.entry(account.kind, account.username()));
                account.map_or_else(String::new, |dn| format!("dn:{dn}"))
            }
        })
    }

    /// Returns read access to the current state of the directory.
    pub(super) async fn reading(&self) -> Result<Reader, Failure> {
        let caller = self.caller()?;
        let service = &self.ldap.frontend.service;
        self.with_current_state(|consistency| service.objects().reader(&caller, consistency))
            .await
    }

    /// Runs a read that sees all acknowledged changes. If the Raft cluster has no leader and
    /// `ldap.stale_reads` is set, repeats the request with the local state of this server, which
    /// may be old.
    async fn with_current_state<T, F: Future<Output = Result<T, ServiceError>>>(
        &self,
        read: impl Fn(ReadConsistency) -> F,
    ) -> Result<T, Failure> {
        // A write can succeed because it finds nothing to do. It must not conclude that from a
        // leased read, which does not ask the leader, so its reads are linearizable.
        let consistency = if self.write_caller.is_some() {
            ReadConsistency::Linearizable
        } else {
            ReadConsistency::Leased
        };
        let result = read(consistency).await;
        let no_leader = matches!(
            result,
            Err(ServiceError::Unavailable(
                ServerUnavailable::NoQuorum
                    | ServerUnavailable::NotLeader { .. }
                    | ServerUnavailable::OutcomeUnknown
            ))
        );
        if no_leader && self.ldap.settings.stale_reads {
            Ok(read(ReadConsistency::Stale).await?)
        } else {
            Ok(result?)
        }
    }
}

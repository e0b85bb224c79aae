//! Locks accounts after too many wrong passwords.
//!
//! The counters of wrong passwords in the [`guard`](super::guard) are in the memory of one server.
//! The lock of an account is part of the replicated state, so it applies to all servers and
//! survives restarts. The server that counted the last allowed wrong password proposes the lock.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use quorid_directory::{
    ClearTextPassword, DirectoryObject, ObjectId, ObjectView as _, Operation, PasswordSource, Time,
};
use quorid_node::{IfNotLeader, PasswordAttempt, RaftNode, ServerUnavailable};
use quorid_runtime::{access::AccessDenied, audit::AuditedRequestOutcome, seams::BoxFuture};
use tokio::runtime::Handle;
use tracing::info;

use super::{
    failure_counters::{LoginTarget, WrongPasswordLimits},
    guard::{LoginAttempt, PasswordCheckResult},
};
use crate::{
    BindOutcome, Caller, DirectoryService, LoginFailure, LoginWay, Passwords, ServiceError,
};

/// A password check at an LDAP source. A bind that gets no answer, or whose request is cancelled,
/// counts as a wrong password, because the source may count it towards its own lockout.
pub(crate) struct SourceCheck<'a> {
    passwords: Passwords<'a>,
    caller: &'a Caller,
    account: &'a DirectoryObject,
    limits: WrongPasswordLimits,
    source: PasswordSource,
    /// Whether a bind awaits its answer. It is set by the code that sends the bind, and cleared
    /// when the answer arrives. If it is still set on drop, the bind counts as a wrong password.
    is_unanswered: AtomicBool,
}

impl SourceCheck<'_> {
    /// Whether the password is right. An expired password is an error, so that it is not counted as
    /// a guess.
    pub(super) async fn bind(&self, password: &ClearTextPassword) -> Result<bool, ServiceError> {
        let sources = self.passwords.service.sources();
        let outcome = sources
            .bind(&self.source, password, &self.is_unanswered)
            .await?;
        self.is_unanswered.store(false, Ordering::Relaxed);
        match outcome {
            BindOutcome::Accepted => Ok(true),
            BindOutcome::Denied => Ok(false),
            BindOutcome::PasswordExpired => Err(self.deny_expired()),
        }
    }

    fn deny_expired(&self) -> ServiceError {
        let service = self.passwords.service;
        let failure = LoginFailure::PasswordExpired;
        let account = Some(self.account.id);
        service
            .logins()
            .record_failure(self.caller, account, LoginWay::Password, failure);
        // Tools that ban addresses watch `login_failed`, so this event has another name.
        let username = self.account.username();
        let source = &self.source.name;
        info!(
            event = "password_expired",
            address = %self.caller.address.without_port(),
            login_name = username,
            source,
            "login of {username:?} denied: the password has expired or must be changed at the \
             source {source}"
        );
        AccessDenied::PasswordExpired.into()
    }
}

impl Drop for SourceCheck<'_> {
    fn drop(&mut self) {
        if !*self.is_unanswered.get_mut() {
            return;
        }
        let Ok(runtime) = Handle::try_current() else {
            return;
        };
        let passwords = self.passwords;
        let limits = self.limits;
        let leadership = passwords.service.node.check_leader();
        let leader = passwords.counting_leader(&leadership).cloned();
        let guard = Arc::clone(&passwords.state.guard);
        let lock_task = passwords.lock_task(self.caller, self.account, limits);
        let caller = self.caller.clone();
        let account = self.account.clone();
        runtime.spawn(async move {
            let must_lock = guard
                .count_unanswered(&caller, &account, limits, leader.as_ref())
                .await;
            if must_lock {
                lock_task.await;
            }
        });
    }
}

impl<'a> Passwords<'a> {
    /// Checks a password, unless the client must wait after earlier wrong passwords. Returns true
    /// if the password is correct. Records a failure; a right password may not be a login yet.
    pub(crate) fn verify_password(
        self,
        attempt: LoginAttempt<'a>,
    ) -> BoxFuture<'a, Result<bool, ServiceError>> {
        Box::pin(async move {
            let logins = self.service.logins();
            let caller = attempt.caller;
            let account = attempt.account;
            let is_correct = self.verify_unaudited(attempt).await.inspect_err(|error| {
                if matches!(error, ServiceError::TooManyFailures { .. }) {
                    let id = account.map(|account| account.id);
                    logins.record_failure(caller, id, LoginWay::Password, LoginFailure::Throttled);
                }
            })?;
            if !is_correct {
                logins.password_refused(caller, account);
            }
            Ok(is_correct)
        })
    }

    async fn verify_unaudited(self, attempt: LoginAttempt<'_>) -> Result<bool, ServiceError> {
        let limits = self.limits()?;
        let guard = &self.state.guard;
        let caller = attempt.caller;
        let account = attempt.account;
        let leadership = self.service.node.check_leader();
        let leader = self.counting_leader(&leadership);
        // Only the leader knows all failures, so redirect a client that has asked for redirects.
        // With a `leader`, `leadership` is the error `NotLeader`, which `?` returns.
        if leader.is_some()
            && caller.if_not_leader == IfNotLeader::Refuse
            && guard.has_failures(caller, attempt.target(), limits)
        {
            leadership?;
        }
        let is_locked = account.is_some_and(|account| account.is_locked(self.service.clock.now()));
        // An account without a `verifier` has no password, or is disabled, expired or not valid
        // yet. It is neither checked at its LDAP source nor locked.
        let usable_account = if attempt.verifier.is_some() {
            account
        } else {
            None
        };
        let mut source_check = None;
        if let Some(account) = usable_account
            && let Some(source) = self.service.sources().password_source(account)?
        {
            source_check = Some(SourceCheck {
                passwords: self,
                caller,
                account,
                limits,
                source,
                is_unanswered: AtomicBool::new(false),
            });
        }
        let result = guard
            .check(attempt, is_locked, limits, leader, source_check.as_ref())
            .await?;
        let reached_limit = match result {
            PasswordCheckResult::Right => return Ok(true),
            PasswordCheckResult::Wrong { reached_limit } => reached_limit,
        };
        if reached_limit && let Some(account) = usable_account {
            if is_locked {
                // Tell the counter of the existing lock, so that an unlock resets it.
                guard.record_lock(caller, LoginTarget::of_account(account), account.version);
            } else {
                tokio::spawn(self.lock_task(caller, account, limits));
            }
        }
        Ok(false)
    }

    /// If another server is the Raft leader, returns the node through which wrong passwords are
    /// reported to it. Otherwise returns none.
    pub(crate) fn counting_leader(
        self,
        leadership: &Result<(), ServerUnavailable>,
    ) -> Option<&'a RaftNode> {
        match leadership {
            Err(ServerUnavailable::NotLeader {
                leader: Some(_), ..
            }) => Some(&self.service.node),
            Ok(()) | Err(_) => None,
        }
    }

    /// Fails if the caller must wait because of earlier wrong guesses for `target`.
    pub(crate) fn check_delay(
        self,
        caller: &Caller,
        target: LoginTarget,
    ) -> Result<(), ServiceError> {
        self.state.guard.check_delay(caller, target, self.limits()?)
    }

    /// Returns the limits for wrong passwords from the replicated settings of the directory.
    pub(crate) fn limits(self) -> Result<WrongPasswordLimits, ServiceError> {
        let view = self.service.node.read()?;
        Ok(WrongPasswordLimits::from_settings(|setting| {
            view.setting(setting)
        })?)
    }

    /// Returns the task that locks an account. It must run in the background: if the response to
    /// the login waited for it, the duration would reveal that the account exists.
    fn lock_task(
        self,
        caller: &Caller,
        account: &DirectoryObject,
        limits: WrongPasswordLimits,
    ) -> BoxFuture<'static, ()> {
        let now = self.service.clock.now();
        let lock_ms = u64::try_from(limits.lock.as_millis()).unwrap_or(u64::MAX);
        let operation = Operation::Lock {
            account: account.id,
            until: Time(now.0.saturating_add(lock_ms)),
        };
        let mut command = self.service.anonymous_command(&caller.address, operation);
        command.time = now;
        let line = self.service.audit().command_line(&command);
        let node = self.service.node.clone();
        let guard = Arc::clone(&self.state.guard);
        let audit = self.service.audit().queue();
        let caller = caller.clone();
        let target = LoginTarget::of_account(account);
        let username = account.username().to_owned();
        Box::pin(async move {
            let outcome = match node.propose_anywhere(command).await {
                Ok(reply) => reply.outcome,
                Err(unavailable) => return log_not_locked(&username, &unavailable.to_string()),
            };
            if let Err(rejection) = &outcome.result {
                return log_not_locked(&username, &rejection.to_string());
            }
            guard.record_lock(&caller, target, outcome.revision);
            if let (Some(audit), Some(mut line)) = (audit, line) {
                line.outcome = AuditedRequestOutcome::Done;
                line.display_name.clone_from(&username);
                line.revision = outcome.revision.0;
                audit.add(line);
            }
            info!(
                event = "account_locked",
                login_name = username,
                "account {username:?} is locked for {:?} after too many wrong passwords",
                limits.lock
            );
        })
    }
}

fn log_not_locked(username: &str, why: &str) {
    info!(
        event = "account_not_locked",
        login_name = username,
        why,
        "cannot lock account {username:?} on all servers, so only this server delays its \
         logins: {why}"
    );
}

impl DirectoryService {
    /// Makes this server count the login attempts that followers report while it is the Raft
    /// leader.
    pub fn count_follower_attempts(self: &Arc<Self>) {
        // The callback that the node calls holds only a weak reference to the service, because the
        // service owns the node.
        let service = Arc::downgrade(self);
        self.node
            .set_guess_counter(Box::new(move |guess: PasswordAttempt| {
                let service = service.upgrade()?;
                let view = service.node.read().ok()?;
                // For an unknown username, the target is a digest that matches no account.
                let account = view.object(&ObjectId::from_bytes(guess.target)).ok()?;
                let now = service.clock.now();
                let account = account
                    .as_ref()
                    .map(|account| (account, account.is_locked(now)));
                let limits = service.passwords().limits().ok()?;
                Some(service.authentication.guard.count(&guess, limits, account))
            }));
    }
}

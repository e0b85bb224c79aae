//! Protection against password guessing.
//!
//! Attackers are refused before the server does expensive work: a refusal costs one look-up in a
//! table in memory. Existing accounts, unknown usernames and accounts that cannot log in get the
//! same responses after the same time. The login delays are defined in
//! [`failure_counters`](super::failure_counters).
//!
//! Each server counts the wrong passwords that it has checked. A follower also reports each wrong
//! password to the Raft leader, and asks the leader before it checks the next one. So attackers get
//! no more attempts by using all servers.
//!
//! **Invariant:** every password passes this module before it is compared with a hash, or sent to a
//! source. Wrong passwords are counted only here, and names without an account are counted like
//! accounts. See docs/decisions/passwords.md.
//!
//! An *LDAP source* is an external directory that checks the passwords of its users by a bind. It
//! is unrelated to `origin.source`, which is the client's address.
//!
//! A parameter `leader` is set only on a follower that knows the Raft leader. It is this server's
//! own node, through which the leader is reached.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use quorid_directory::{
    ClearTextPassword, DirectoryObject, ObjectSelector, PresentedToken, Revision, StoredHash,
};
use quorid_node::{AttemptOutcome, PasswordAttempt, RaftNode, ThrottleDecision};
use quorid_passwords::{HashPool, PasswordHashPriority};
use quorid_runtime::source::SourceAddress;
use tokio::time::Instant;
use tracing::info;

use super::{
    failure_counters::{
        AttemptOrigin, CounterKey, FailureCounters, LoginTarget, WrongPasswordDigest,
        WrongPasswordLimits,
    },
    keyed_lock::KeyedLock,
    lock::SourceCheck,
};
use crate::{Caller, ServiceError};

/// Attempt of a client to log in to an account.
pub(crate) struct LoginAttempt<'a> {
    pub(crate) caller: &'a Caller,
    pub(crate) selector: &'a ObjectSelector,
    /// Account to which the client tries to log in. None if the account does not exist.
    pub(crate) account: Option<&'a DirectoryObject>,
    /// Passwords that the client sent for the login. One of them must match.
    pub(crate) passwords: &'a [&'a ClearTextPassword],
    /// Stored password hash of the account. None if the account does not exist, has no password, or
    /// is disabled, expired or not valid yet.
    pub(crate) verifier: Option<StoredHash>,
    /// Whether the same password was already correct on this connection. Then the login attempt
    /// cannot be a guess.
    pub(crate) is_proven: bool,
}

/// Result of checking a password at a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PasswordCheckResult {
    Right,
    Wrong {
        /// Whether this wrong password reached the limit, so that the account must be locked.
        reached_limit: bool,
    },
}

impl LoginAttempt<'_> {
    pub(crate) fn target(&self) -> LoginTarget {
        LoginTarget::new(self.selector, self.account)
    }

    /// Username for the server's log. An unknown name is withheld, because it may be a password.
    fn username(&self) -> &str {
        self.account.map_or("(unknown)", DirectoryObject::username)
    }
}

/// Numbers of failed logins since the server started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailedLoginCounts {
    /// Number of logins that failed because of a wrong password or an invalid access token, or
    /// because the account does not exist, is locked, disabled, expired or not valid yet.
    pub wrong: u64,
    /// Number of logins whose password was not checked, because there were too many wrong passwords
    /// before.
    pub throttled: u64,
}

pub(crate) struct PasswordGuessThrottle {
    /// The pool in which password hashes are computed.
    passwords: Arc<HashPool>,
    counters: Mutex<FailureCounters>,
    /// Lock that allows one password check at a time for each failure counter. Without it,
    /// simultaneous guesses could exceed the limit before they are counted.
    check_locks: KeyedLock<CounterKey>,
    wrong: AtomicU64,
    throttled: AtomicU64,
    /// Next result of `unique_digest`. It begins at a random number, so that servers differ.
    next_unique_digest: AtomicU64,
}

impl PasswordGuessThrottle {
    pub(crate) fn new(passwords: Arc<HashPool>, random: u64) -> Self {
        Self {
            passwords,
            counters: Mutex::default(),
            check_locks: KeyedLock::default(),
            wrong: AtomicU64::new(0),
            throttled: AtomicU64::new(0),
            next_unique_digest: AtomicU64::new(random),
        }
    }

    /// Checks a password, unless the client must wait after earlier wrong passwords, and counts a
    /// failure. If `ldap_source` is set, a bind there replaces the comparison with the stored hash.
    pub(crate) async fn check(
        &self,
        attempt: LoginAttempt<'_>,
        is_locked: bool,
        limits: WrongPasswordLimits,
        leader: Option<&RaftNode>,
        ldap_source: Option<&SourceCheck<'_>>,
    ) -> Result<PasswordCheckResult, ServiceError> {
        let origin = self.origin(attempt.caller, attempt.target());
        let counter_key = self.counters.lock().counter_key(origin);
        if !is_locked && let Some(account) = attempt.account {
            self.counters
                .lock()
                .reset_if_unlocked(origin, account.version);
        }
        // A login to a locked account from a new address is refused even if this server has not
        // counted the wrong passwords. The stored hash is withheld, so the response and its
        // duration are the same as for a wrong password.
        let is_new_address = matches!(counter_key, CounterKey::Target(_));
        let is_locked_out = is_locked && is_new_address && !attempt.is_proven;
        let verifier = if is_locked_out {
            None
        } else {
            attempt.verifier.clone()
        };
        // Hold the lock from the check of the delay until a failure is counted, so that
        // simultaneous guesses cannot all pass the check.
        let check_lock = self.check_locks.entry(counter_key);
        let _guard = check_lock.acquire().await;
        let priority = if attempt.is_proven {
            PasswordHashPriority::Known
        } else {
            self.priority_or_throttle(origin, limits)?
        };
        // Other servers may have counted more wrong passwords. So once this server has counted one,
        // the Raft leader decides whether the client must wait, and is told of a success.
        let asks_leader =
            leader.is_some() && !attempt.is_proven && self.has_failures_at(origin, limits);
        let leader_to_ask = if asks_leader { leader } else { None };
        if let Some(node) = leader_to_ask {
            let guess = self.attempt_report(attempt.caller, origin, AttemptOutcome::Unchecked);
            if let Some(decision) = node.report_password_attempt(guess).await
                && !decision.wait.is_zero()
            {
                return Err(self.refuse(decision.wait));
            }
        }
        // An LDAP source counts a repeated wrong password towards its own lockout. A unique digest
        // makes the repetition count here too.
        let unique_digest = ldap_source.map(|_| self.unique_digest());
        let is_right = self
            .compare(&attempt, origin.target, verifier, priority, ldap_source)
            .await?;
        if is_right {
            self.counters.lock().record_success(origin, Instant::now());
            if let Some(node) = leader_to_ask {
                let guess = self.attempt_report(attempt.caller, origin, AttemptOutcome::Right);
                node.report_password_attempt(guess).await;
            }
            return Ok(PasswordCheckResult::Right);
        }
        // No password was right. Together they count as one failure.
        let Some(password) = attempt.passwords.first() else {
            return Ok(PasswordCheckResult::Wrong {
                reached_limit: false,
            });
        };
        let digest =
            unique_digest.unwrap_or_else(|| WrongPasswordDigest::new(origin.target, password));
        let username = attempt.username();
        let reached_limit = self
            .count_failed_login(attempt.caller, username, origin, digest, limits, leader)
            .await;
        Ok(PasswordCheckResult::Wrong { reached_limit })
    }

    /// Whether a password of the attempt is right. `verifier` replaces that of the attempt; without
    /// one, every password is wrong, but takes as long to check.
    async fn compare(
        &self,
        attempt: &LoginAttempt<'_>,
        target: LoginTarget,
        verifier: Option<StoredHash>,
        priority: PasswordHashPriority,
        ldap_source: Option<&SourceCheck<'_>>,
    ) -> Result<bool, ServiceError> {
        let target = target.bytes();
        let scope = attempt.caller.scope(&target);
        let pool = &self.passwords;
        // Every wrong bind counts towards the source's lockout, so only one password is tried.
        if let Some(ldap_source) = ldap_source
            && let Some(&password) = attempt.passwords.first()
        {
            // Compute a hash for users of a source too, so that timing does not reveal them.
            pool.verify(password.clone(), None, priority, scope).await?;
            if verifier.is_none() {
                return Ok(false);
            }
            return Box::pin(ldap_source.bind(password)).await;
        }
        for &password in attempt.passwords {
            let is_right = pool.verify(password.clone(), verifier.clone(), priority, scope);
            if is_right.await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Counts a bind that an LDAP source has not answered as a wrong password. Returns true if the
    /// account must be locked.
    pub(crate) async fn count_unanswered(
        &self,
        caller: &Caller,
        account: &DirectoryObject,
        limits: WrongPasswordLimits,
        leader: Option<&RaftNode>,
    ) -> bool {
        let origin = self.origin(caller, LoginTarget::of_account(account));
        let digest = self.unique_digest();
        self.count_failed_login(caller, account.username(), origin, digest, limits, leader)
            .await
    }

    /// A digest that no earlier attempt had, at this server or, almost certainly, at another.
    fn unique_digest(&self) -> WrongPasswordDigest {
        let next = self.next_unique_digest.fetch_add(1, Ordering::Relaxed);
        // In messages between servers, a digest of zero means that there is no digest.
        WrongPasswordDigest(next.max(1))
    }

    /// Counts an invalid access token for the client's address, unless that address must already
    /// wait. Valid tokens are never subject to this check: nobody can guess them, and attackers
    /// must not be able to delay them.
    pub(crate) async fn reject_token(
        &self,
        caller: &Caller,
        token: &PresentedToken,
        limits: WrongPasswordLimits,
        leader: Option<&RaftNode>,
    ) -> Result<(), ServiceError> {
        let origin = self.origin(caller, LoginTarget::of_token(token.id));
        self.priority_or_throttle(origin, limits)?;
        let log_name = format!("token {}", token.id);
        let digest = WrongPasswordDigest::of_token(token);
        self.count_failed_login(caller, &log_name, origin, digest, limits, leader)
            .await;
        Ok(())
    }

    /// Counts a wrong password or access token at this server and at the Raft leader. Returns true
    /// if the failure reached the limit. The leader's count decides, if the leader answers.
    async fn count_failed_login(
        &self,
        caller: &Caller,
        username: &str,
        origin: AttemptOrigin,
        digest: WrongPasswordDigest,
        limits: WrongPasswordLimits,
        leader: Option<&RaftNode>,
    ) -> bool {
        let local_count =
            self.counters
                .lock()
                .record_failure(origin, digest, limits, Instant::now());
        self.report(caller, username, Some(local_count.failures));
        if let Some(node) = leader {
            let guess = self.attempt_report(caller, origin, AttemptOutcome::Wrong(digest.0));
            if let Some(decision) = node.report_password_attempt(guess).await {
                return decision.must_lock;
            }
        }
        local_count.reached_limit
    }

    /// Counts a login attempt that a follower reports to this server, the Raft leader. `account`
    /// has the account, if it exists, and whether it is locked.
    pub(crate) fn count(
        &self,
        guess: &PasswordAttempt,
        limits: WrongPasswordLimits,
        account: Option<(&DirectoryObject, bool)>,
    ) -> ThrottleDecision {
        let origin = AttemptOrigin {
            target: LoginTarget::from_bytes(guess.target),
            source: SourceAddress::parse(guess.client.as_str()),
            is_shared: guess.is_shared,
        };
        let now = Instant::now();
        let mut counters = self.counters.lock();
        if guess.is_familiar {
            counters.record_known_address(origin, now);
        }
        if let Some((account, is_locked)) = account
            && !is_locked
        {
            counters.reset_if_unlocked(origin, account.version);
        }
        let mut decision = ThrottleDecision::default();
        match guess.outcome {
            AttemptOutcome::Unchecked => {
                if let Err(wait) = counters.check_delay(origin, limits, now) {
                    decision.wait = wait;
                }
            }
            AttemptOutcome::Right => counters.record_success(origin, now),
            AttemptOutcome::Wrong(digest) => {
                let digest = WrongPasswordDigest(digest);
                let count = counters.record_failure(origin, digest, limits, now);
                decision.must_lock = count.reached_limit;
                // The follower proposes the lock, so its revision is not known here. The account's
                // current version stands in for it, so that a later unlock resets the counter.
                if count.reached_limit
                    && let Some((account, _)) = account
                {
                    counters.record_lock(origin, account.version);
                }
            }
        }
        decision
    }

    /// Records the revision at which the account was locked on all servers.
    pub(crate) fn record_lock(&self, caller: &Caller, target: LoginTarget, at: Revision) {
        let origin = self.origin(caller, target);
        self.counters.lock().record_lock(origin, at);
    }

    /// Whether this client must wait before the server checks another password for the account.
    pub(crate) fn must_wait(
        &self,
        caller: &Caller,
        target: LoginTarget,
        limits: WrongPasswordLimits,
    ) -> bool {
        self.delay(self.origin(caller, target), limits).is_err()
    }

    /// Whether this server remembers recent wrong passwords for the account.
    pub(crate) fn has_failures(
        &self,
        caller: &Caller,
        target: LoginTarget,
        limits: WrongPasswordLimits,
    ) -> bool {
        self.has_failures_at(self.origin(caller, target), limits)
    }

    fn has_failures_at(&self, origin: AttemptOrigin, limits: WrongPasswordLimits) -> bool {
        let counters = self.counters.lock();
        counters.has_failures(origin, limits, Instant::now())
    }

    /// Refuses a client that must wait after wrong secrets for this target, or from its address.
    pub(crate) fn check_delay(
        &self,
        caller: &Caller,
        target: LoginTarget,
        limits: WrongPasswordLimits,
    ) -> Result<(), ServiceError> {
        self.priority_or_throttle(self.origin(caller, target), limits)
            .map(drop)
    }

    pub(crate) fn failed_logins(&self) -> FailedLoginCounts {
        FailedLoginCounts {
            wrong: self.wrong.load(Ordering::Relaxed),
            throttled: self.throttled.load(Ordering::Relaxed),
        }
    }

    /// Like [`delay`](Self::delay), but a wait becomes an error and is counted in the metrics.
    fn priority_or_throttle(
        &self,
        origin: AttemptOrigin,
        limits: WrongPasswordLimits,
    ) -> Result<PasswordHashPriority, ServiceError> {
        self.delay(origin, limits).map_err(|wait| self.refuse(wait))
    }

    /// Returns the priority of a password check, or the time to wait first.
    fn delay(
        &self,
        origin: AttemptOrigin,
        limits: WrongPasswordLimits,
    ) -> Result<PasswordHashPriority, Duration> {
        let counters = self.counters.lock();
        counters.check_delay(origin, limits, Instant::now())
    }

    /// Updates the metrics for a login whose password or code was not checked because of
    /// throttling.
    pub(crate) fn count_refusal(&self) {
        self.throttled.fetch_add(1, Ordering::Relaxed);
    }

    fn refuse(&self, wait: Duration) -> ServiceError {
        self.count_refusal();
        ServiceError::TooManyFailures { wait }
    }

    /// Creates the report of a login attempt for the Raft leader.
    fn attempt_report(
        &self,
        caller: &Caller,
        origin: AttemptOrigin,
        outcome: AttemptOutcome,
    ) -> PasswordAttempt {
        PasswordAttempt {
            target: origin.target.bytes(),
            client: caller.address.clone(),
            is_familiar: matches!(
                self.counters.lock().counter_key(origin),
                CounterKey::Familiar(..)
            ),
            is_shared: origin.is_shared,
            outcome,
        }
    }

    fn origin(&self, caller: &Caller, target: LoginTarget) -> AttemptOrigin {
        let source = caller.source();
        // A client with an admin's certificate may check passwords for many users, so its address
        // counts as shared.
        let is_shared =
            caller.admin.is_some() || source.is_some_and(|source| self.passwords.is_shared(source));
        AttemptOrigin {
            target,
            source,
            is_shared,
        }
    }

    /// Counts a failed login for the metrics, and writes it to the server's log. `failures` is the
    /// number of recent wrong passwords, if the login failed by one.
    pub(crate) fn report(&self, caller: &Caller, username: &str, failures: Option<u32>) {
        self.wrong.fetch_add(1, Ordering::Relaxed);
        let address = caller.address.without_port();
        // In the log message, the client address precedes the username, so that log parsers cannot
        // mistake a username for the address.
        info!(
            event = "login_failed",
            %address,
            login_name = username,
            failures,
            "login from {address} failed: {username:?}"
        );
    }
}

#[cfg(test)]
mod tests;

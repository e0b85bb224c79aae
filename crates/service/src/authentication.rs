//! Establishes who a caller is: passwords, MFA, tokens, sessions and brute-force protection. What
//! the caller may do is decided in `permissions`.
//!
//! **Invariant:** a clear-text password never leaves the server that received it, except in a bind
//! at the user's LDAP source. Neither a proposal nor a password hash shows its content in debug
//! output.
//!
//! **Invariant:** a token's secret is neither stored nor printed; the server keeps only its digest
//! from the moment of parsing. A command names the token that authorized it, and the rules look the
//! token up again when the command is applied. See docs/decisions/permissions.md.
//!
//! **Invariant:** a server verifies a one-time code or a passkey's signature, but only the rules
//! accept it, and only once.
//!
//! **Invariant:** where MFA is required, `check_password_is_enough` denies the password on every
//! interface except the login page. Where a user has MFA, `bare_password.rs` limits every
//! permission check and command that rests on the password alone. A password reset link starts a
//! session only for a user who cannot log in yet (`is_newcomer`), so it never bypasses MFA. See
//! docs/decisions/sso.md.

pub(crate) mod bare_password;
pub(crate) mod by_token;
pub(crate) mod factors;
pub(crate) mod failure_counters;
pub(crate) mod forgotten_passwords;
pub(crate) mod guard;
pub(crate) mod keyed_lock;
pub(crate) mod lock;
pub(crate) mod logins;
pub(crate) mod password_links;
pub(crate) mod passwords;
mod rate_limiter;
pub(crate) mod recent_logins;
pub(crate) mod rehash;
pub(crate) mod sessions;
pub(crate) mod tokens;
pub(crate) mod usernames;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorid_directory::Principal;
use quorid_passwords::HashPool;
use quorid_runtime::seams::RandomByteSource;
use tokio::time::Instant;

use self::{
    by_token::TokenLastUseTimes, guard::PasswordGuessThrottle, logins::VerifiedLoginCache,
    rate_limiter::RateLimiter, recent_logins::Tally,
};
use crate::{Caller, DirectoryService};

/// Result of a successful authentication.
pub(crate) struct Authenticated {
    pub(crate) principal: Principal,
    /// Whether the same credentials were accepted recently, so that no login was recorded.
    pub(crate) is_repeat: bool,
}

impl Authenticated {
    fn repeat(principal: Principal) -> Self {
        Self {
            principal,
            is_repeat: true,
        }
    }
}

/// The service's operations for authenticating callers by password or token.
#[derive(Clone, Copy)]
pub struct Authenticator<'a> {
    service: &'a DirectoryService,
    state: &'a State,
}

impl Authenticator<'_> {
    /// Whether the caller may begin another device login of a public app. Counts it if so.
    pub(crate) fn try_admit_device_login(self, caller: &Caller) -> bool {
        self.state.try_admit(&self.state.device_logins, caller)
    }
}

impl DirectoryService {
    /// Returns the operations for authenticating callers by password or token.
    #[must_use]
    pub fn authenticator(&self) -> Authenticator<'_> {
        Authenticator {
            service: self,
            state: &self.authentication,
        }
    }
}

/// In-memory state of authentication. Only this folder can reach it.
pub(crate) struct State {
    passwords: Arc<HashPool>,
    guard: Arc<PasswordGuessThrottle>,
    logins: VerifiedLoginCache,
    token_uses: TokenLastUseTimes,
    login_tally: Mutex<Tally>,
    password_resets: RateLimiter,
    device_logins: RateLimiter,
}

impl State {
    pub(crate) fn new(passwords: HashPool, entropy: &dyn RandomByteSource) -> Self {
        let passwords = Arc::new(passwords);
        let mut random = [0; 8];
        entropy.fill(&mut random);
        let guard = PasswordGuessThrottle::new(Arc::clone(&passwords), u64::from_be_bytes(random));
        Self {
            guard: Arc::new(guard),
            passwords,
            logins: VerifiedLoginCache::new(entropy),
            token_uses: TokenLastUseTimes::default(),
            login_tally: Mutex::default(),
            password_resets: RateLimiter::new(20, Duration::from_hours(24)),
            device_logins: RateLimiter::new(30, Duration::from_mins(10)),
        }
    }

    /// Whether `limiter` allows another request of the caller. Shared IP addresses are exempt.
    fn try_admit(&self, limiter: &RateLimiter, caller: &Caller) -> bool {
        caller.source().is_none_or(|source| {
            self.passwords.is_shared(source) || limiter.try_admit(source, Instant::now())
        })
    }
}

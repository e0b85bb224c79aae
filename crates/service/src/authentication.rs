//! Establishes who a caller is: passwords, MFA, tokens, sessions and brute-force protection. What
//! the caller may do is decided in `permissions`.

pub(crate) mod bare_password;
pub(crate) mod by_token;
pub(crate) mod factors;
pub(crate) mod failure_counters;
pub(crate) mod forgotten_passwords;
pub(crate) mod guard;
pub(crate) mod keyed_lock;
pub(crate) mod lock;
pub(crate) mod login_names;
pub(crate) mod logins;
pub(crate) mod password_links;
pub(crate) mod passwords;
pub(crate) mod recent_logins;
pub(crate) mod rehash;
pub(crate) mod sessions;
pub(crate) mod tokens;

use std::sync::Arc;

use parking_lot::Mutex;
use quorid_directory::Principal;
use quorid_passwords::HashPool;
use quorid_runtime::seams::RandomByteSource;

use self::{
    by_token::TokenLastUseTimes, forgotten_passwords::PasswordResetRateLimiter,
    guard::PasswordGuessThrottle, logins::VerifiedLoginCache, recent_logins::LoginTable,
};
use crate::DirectoryService;

/// Result of a successful authentication.
pub(crate) struct Authenticated {
    pub(crate) principal: Principal,
    /// Whether the same credentials were accepted recently, so that no audit line was written.
    pub(crate) is_repeat: bool,
}

/// The service's operations for authenticating callers by password or token.
#[derive(Clone, Copy)]
pub struct Authenticator<'a> {
    service: &'a DirectoryService,
    state: &'a State,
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
    login_table: Arc<Mutex<LoginTable>>,
    asked_for_mail: PasswordResetRateLimiter,
}

impl State {
    pub(crate) fn new(passwords: HashPool, entropy: &dyn RandomByteSource) -> Self {
        let passwords = Arc::new(passwords);
        Self {
            guard: Arc::new(PasswordGuessThrottle::new(Arc::clone(&passwords))),
            passwords,
            logins: VerifiedLoginCache::new(entropy),
            token_uses: TokenLastUseTimes::default(),
            login_table: Arc::default(),
            asked_for_mail: PasswordResetRateLimiter::default(),
        }
    }
}

//! Cache of verified logins.
//!
//! Clients send their login with each request, and checking a password takes tens of milliseconds.
//! So the server remembers a correct login as a keyed digest, for five minutes at most, and only
//! while the account has the same password and may log in. A wrong login is always hashed.
//!
//! While somebody guesses passwords of the account, the cache applies only to connections that
//! already logged in. So their requests continue, and attackers cannot use the cache to test
//! passwords without passing the [`guard`](super::guard). An attacker could also cancel each guess
//! that the cache does not answer at once, before the guard counts it. So the cache counts its own
//! misses too.
//!
//! A *login* here is the credentials that a client sends. The `password` of a `Principal::Account`
//! is the version of the password, not its text.

use std::{
    collections::{HashMap, VecDeque},
    fmt,
    time::Duration,
};

use hmac::{Hmac, KeyInit as _, Mac as _};
use parking_lot::Mutex;
use quorid_directory::{
    Action, ClearTextPassword, ClientAddress, ObjectId, ObjectSelector, ObjectView as _,
    PasswordSource, Principal, Revision, StateView as _, TokenPurpose, Username,
};
use quorid_runtime::{
    access::AccessDenied,
    seams::{BoxFuture, RandomByteSource},
};
use sha2::Sha256;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::{
    Authenticated, guard::LoginAttempt, keyed_lock::KeyedLock, usernames::find_by_username_or_alias,
};
use crate::{Authenticator, Caller, LoginCredentials, ReadConsistency, ServiceError};

const ENTRIES_MAX: usize = 16_384;
const CACHE_TTL: Duration = Duration::from_secs(300);
/// Maximum number of connections that the login cache remembers for each account.
const CONNECTIONS_MAX: usize = 16;
/// After this many different wrong passwords within [`CACHE_TTL`], the cache admits no new
/// connection.
const MISSES_MAX: usize = 4;

impl<'a> Authenticator<'a> {
    /// Verifies a login, for interfaces with one login for each connection, such as LDAP. Returns
    /// the account, and the login for later requests, which contains no password.
    pub async fn log_in(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<(ObjectId, LoginCredentials), ServiceError> {
        let (account, principal) = self.verify_login(caller, consistency).await?;
        let login = caller.login.as_ref().ok_or(AccessDenied::LoginNeeded)?;
        Ok((account, credentials_without_password(&principal, login)))
    }

    /// Verifies a login with which a client logs in explicitly. Returns its account and principal.
    pub(crate) async fn verify_login(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<(ObjectId, Principal), ServiceError> {
        let login = caller.login.as_ref().ok_or(AccessDenied::LoginNeeded)?;
        self.service.wait_until_fresh(caller, consistency).await?;
        let authenticated = self.authenticate_credentials(caller, login).await?;
        let principal = authenticated.principal;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        if authenticated.is_repeat {
            // A login that is found in the cache of verified logins is not recorded. But here the
            // client logs in explicitly, so it is recorded now.
            let logins = self.service.logins();
            match login {
                LoginCredentials::Password { .. } => logins.password_accepted(caller, account),
                LoginCredentials::Token { token, purpose, .. } => {
                    logins.token_accepted(caller, account, token.id, *purpose);
                }
                LoginCredentials::AccessToken { token, .. } => {
                    logins.token_accepted(caller, account, token.id, TokenPurpose::AdminAccess);
                }
                LoginCredentials::Verified { .. } | LoginCredentials::ForwardedToken { .. } => {}
            }
        }
        Ok((account, principal))
    }

    /// Prepares a client for a request that reads the directory and then changes it. The state of
    /// this server becomes current, and the client is authenticated, once for the whole request.
    /// The login of the returned client contains no password.
    pub async fn begin_change(self, caller: &Caller) -> Result<Caller, ServiceError> {
        let mut caller = self.service.after_read_barrier(caller).await?;
        // A client with an admin's certificate is already authenticated, so a login that it also
        // sends is not verified.
        if let Some(login) = &caller.login
            && caller.admin.is_none()
        {
            let principal = self.authenticate(&caller).await?;
            caller.login = Some(credentials_without_password(&principal, login));
            caller.principal = Some(principal);
        }
        Ok(caller)
    }

    /// Authenticates a client by its login, using this server's state, unless an earlier step of
    /// the same request has done so.
    pub(crate) async fn authenticate(self, caller: &Caller) -> Result<Principal, ServiceError> {
        if let Some(principal) = &caller.principal {
            return Ok(principal.clone());
        }
        let login = caller.login.as_ref().ok_or(AccessDenied::LoginNeeded)?;
        let Authenticated { principal, .. } = self.authenticate_credentials(caller, login).await?;
        Ok(principal)
    }

    /// Authenticates a client by the credentials that it has sent.
    fn authenticate_credentials(
        self,
        caller: &'a Caller,
        login: &'a LoginCredentials,
    ) -> BoxFuture<'a, Result<Authenticated, ServiceError>> {
        Box::pin(async move {
            let authenticated = match login {
                LoginCredentials::Password {
                    login_name,
                    password,
                } => {
                    self.authenticate_password(caller, login_name, password)
                        .await?
                }
                LoginCredentials::Token {
                    login_name,
                    token,
                    purpose,
                } => {
                    self.authenticate_token(caller, login_name.as_ref(), token, *purpose)
                        .await?
                }
                LoginCredentials::AccessToken { token, text } => {
                    Box::pin(self.authenticate_access_token(caller, token, text.expose())).await?
                }
                LoginCredentials::Verified {
                    account,
                    password_version,
                } => self.authenticate_verified(*account, *password_version)?,
                LoginCredentials::ForwardedToken { id, account } => {
                    let principal = Principal::Token {
                        id: *id,
                        account: *account,
                    };
                    self.authenticate_forwarded(caller, principal)?
                }
            };
            self.service
                .factors()
                .check_password_is_enough(caller, &authenticated.principal)?;
            // A login in a browser is recorded when its session begins instead, because a second
            // factor may still fail.
            let is_browser_login = caller.checks_second_factor;
            if let Principal::Account { id, .. } = authenticated.principal
                && !is_browser_login
            {
                if !authenticated.is_repeat {
                    self.service.accounts().record_login(caller, id).await?;
                    self.service.logins().password_accepted(caller, id);
                } else if matches!(login, LoginCredentials::Verified { .. }) {
                    // No password was checked, but the account is in use: an LDAP connection may
                    // stay logged in for weeks.
                    self.service.accounts().record_login(caller, id).await?;
                }
            }
            Ok(authenticated)
        })
    }

    /// Accepts a token that a follower has verified, if it may still make an admin's changes.
    fn authenticate_forwarded(
        self,
        caller: &Caller,
        principal: Principal,
    ) -> Result<Authenticated, ServiceError> {
        let view = self.service.node.read()?;
        let permissions = self.service.permissions();
        permissions.check_permission(caller, &view, &principal, Action::Operate)?;
        Ok(Authenticated::repeat(principal))
    }

    /// Accepts an earlier login again if the account still has that password and may log in.
    fn authenticate_verified(
        self,
        id: ObjectId,
        version: Revision,
    ) -> Result<Authenticated, ServiceError> {
        let account = self.service.node.read()?.object(&id)?;
        let is_valid = account.is_some_and(|account| {
            account.password_version == Some(version)
                && self.service.passwords().may_log_in(&account)
        });
        if !is_valid {
            return Err(AccessDenied::PasswordChanged.into());
        }
        Ok(Authenticated::repeat(Principal::Account {
            id,
            password: version,
        }))
    }

    async fn authenticate_password(
        self,
        caller: &Caller,
        username: &Username,
        password: &ClearTextPassword,
    ) -> Result<Authenticated, ServiceError> {
        let view = self.service.node.read()?;
        let selector = ObjectSelector::Username(username.clone());
        let found = find_by_username_or_alias(&view, username)?;
        // `verifier` and `is_proven` are filled in below, if the account may log in by password.
        let attempt = LoginAttempt {
            caller,
            selector: &selector,
            account: found.as_ref(),
            passwords: &[password],
            verifier: None,
            is_proven: false,
        };
        let now = self.service.clock.now();
        let account = found.as_ref().filter(|account| account.may_log_in(now));
        let version = account.and_then(|account| account.password_version);
        // Without an account that may log in by password, the attempt is still hashed and counted,
        // so that the response does not reveal why it failed.
        let (Some(account), Some(version)) = (account, version) else {
            drop(view);
            self.service.passwords().verify_password(attempt).await?;
            return Err(AccessDenied::WrongPassword.into());
        };
        let id = account.id;
        let principal = Principal::Account {
            id,
            password: version,
        };
        let cache = &self.state.logins;
        let digest = cache.digest(id, version, password.expose().as_bytes());
        let connection = &caller.address;
        // If the limits cannot be read, assume that the client must wait.
        let is_throttled = || {
            let limits = self.service.passwords().limits();
            limits.map_or(true, |limits| {
                self.state.guard.must_wait(caller, attempt.target(), limits)
            })
        };
        // If an LDAP source checks the password, it may have changed there. So a cached login is
        // then valid only on the same connection, and never for a browser login.
        let has_ldap_source = PasswordSource::find(&view, account)?.is_some();
        let is_cached = || {
            if has_ldap_source
                && (caller.checks_second_factor || !cache.was_verified_on(connection, id, digest))
            {
                return false;
            }
            cache.contains(id, digest, connection, Instant::now(), is_throttled)
        };
        if is_cached() {
            return Ok(Authenticated::repeat(principal));
        }
        let verifier = view.verifier(&id)?;
        drop(view);
        // Simultaneous requests with the same login share one password check: the first fills the
        // cache, and the others look again once they have the lock.
        let check_lock = cache.check_locks.entry(digest);
        let _guard = check_lock.acquire().await;
        if is_cached() {
            return Ok(Authenticated::repeat(principal));
        }
        let verified = self.service.passwords().verify_password(LoginAttempt {
            verifier: verifier.clone(),
            // A password that was right on this connection is no guess, unless an LDAP source
            // checks it: it may be outdated there, and repeating it would lock the user out.
            is_proven: !has_ldap_source && cache.was_verified_on(connection, id, digest),
            ..attempt
        });
        if !verified.await? {
            return Err(AccessDenied::WrongPassword.into());
        }
        cache.insert(id, digest, connection, Instant::now());
        // A new hash of the same password keeps the password's version, so the principal has the
        // same version whether or not the hash was replaced.
        self.service
            .passwords()
            .rehash_if_outdated(caller, account, password.clone(), verifier)
            .await;
        Ok(Authenticated {
            principal,
            is_repeat: false,
        })
    }
}

/// Returns the login for later requests of a client whose login was just verified. It contains no
/// password.
fn credentials_without_password(
    principal: &Principal,
    login: &LoginCredentials,
) -> LoginCredentials {
    match principal {
        Principal::Account { id, password } => LoginCredentials::Verified {
            account: *id,
            password_version: *password,
        },
        Principal::Token { .. } | Principal::Admin(_) | Principal::Unauthenticated => login.clone(),
    }
}

/// Cache of recently verified logins.
pub(crate) struct VerifiedLoginCache {
    /// Random key for the digests of logins. The key exists only in this process, so the digests
    /// are useless elsewhere.
    key: Zeroizing<[u8; 32]>,
    entries: Mutex<HashMap<ObjectId, VerifiedLoginCacheEntry>>,
    check_locks: KeyedLock<LoginCredentialsDigest>,
}

struct VerifiedLoginCacheEntry {
    digest: LoginCredentialsDigest,
    until: Instant,
    /// Network addresses, with port, of the connections that used the cached login, in the order of
    /// their first use.
    connections: VecDeque<ClientAddress>,
    /// Digests of the latest non-matching passwords, each with the time of its first look-up.
    misses: VecDeque<(LoginCredentialsDigest, Instant)>,
}

impl VerifiedLoginCacheEntry {
    fn record_miss(&mut self, digest: LoginCredentialsDigest, now: Instant) {
        if self.misses.iter().all(|(other, _)| *other != digest) {
            self.misses.push_front((digest, now));
            self.misses.truncate(MISSES_MAX);
        }
    }

    /// Whether [`MISSES_MAX`] different wrong passwords were looked up within [`CACHE_TTL`].
    fn is_under_attack(&self, now: Instant) -> bool {
        let oldest = self.misses.get(MISSES_MAX - 1);
        oldest.is_some_and(|(_, at)| now < *at + CACHE_TTL)
    }

    fn record_connection(&mut self, connection: &ClientAddress) {
        // A reverse proxy that does not report its client's port leaves it 0. Then the address does
        // not identify a connection, because many users may share it.
        if self.connections.contains(connection) || connection.as_str().ends_with(":0") {
            return;
        }
        if self.connections.len() == CONNECTIONS_MAX {
            self.connections.pop_front();
        }
        self.connections.push_back(connection.clone());
    }
}

/// Keyed digest of an account id, the version of the account's password, and the password.
type LoginCredentialsDigest = [u8; 32];

impl fmt::Debug for VerifiedLoginCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Logins(..)")
    }
}

impl VerifiedLoginCache {
    pub(crate) fn new(entropy: &dyn RandomByteSource) -> Self {
        let mut key = Zeroizing::new([0; 32]);
        entropy.fill(key.as_mut_slice());
        Self {
            key,
            entries: Mutex::default(),
            check_locks: KeyedLock::default(),
        }
    }

    /// The password is hashed last and the fields before it have a fixed length, so different
    /// logins never give the same input.
    fn digest(
        &self,
        account: ObjectId,
        password_version: Revision,
        password: &[u8],
    ) -> LoginCredentialsDigest {
        let keyed = Hmac::<Sha256>::new_from_slice(self.key.as_slice());
        keyed
            .expect("HMAC accepts keys of any length")
            .chain_update(account.as_bytes())
            .chain_update(password_version.0.to_be_bytes())
            .chain_update(password)
            .finalize()
            .into_bytes()
            .into()
    }

    /// Whether the login is in the cache. While the client must wait after wrong passwords, or the
    /// entry is under attack, only earlier logins of the same connection count. Records a wrong
    /// `digest` as a miss, and a new connection as known.
    fn contains(
        &self,
        account: ObjectId,
        digest: LoginCredentialsDigest,
        connection: &ClientAddress,
        now: Instant,
        is_throttled: impl FnOnce() -> bool,
    ) -> bool {
        let mut entries = self.entries.lock();
        let Some(cached) = entries.get_mut(&account).filter(|entry| now < entry.until) else {
            return false;
        };
        // Comparing the digests of logins in variable time is safe, because they are keyed and
        // reveal nothing about passwords.
        if cached.digest != digest {
            cached.record_miss(digest, now);
            return false;
        }
        if !cached.connections.contains(connection) {
            if cached.is_under_attack(now) || is_throttled() {
                return false;
            }
            cached.record_connection(connection);
        }
        true
    }

    /// Whether this login was correct on this connection before. An expired entry counts too.
    fn was_verified_on(
        &self,
        connection: &ClientAddress,
        account: ObjectId,
        digest: LoginCredentialsDigest,
    ) -> bool {
        let entries = self.entries.lock();
        let cached = entries.get(&account);
        cached.is_some_and(|entry| entry.digest == digest && entry.connections.contains(connection))
    }

    fn insert(
        &self,
        account: ObjectId,
        digest: LoginCredentialsDigest,
        connection: &ClientAddress,
        now: Instant,
    ) {
        let mut entries = self.entries.lock();
        if entries.len() >= ENTRIES_MAX && !entries.contains_key(&account) {
            entries.retain(|_, cached| now < cached.until);
            if entries.len() >= ENTRIES_MAX {
                // The login cache is full, and no entry has expired. Clearing the whole cache is
                // cheaper than searching for the oldest entry at each login.
                entries.clear();
            }
        }
        let until = now + CACHE_TTL;
        let cached = entries
            .entry(account)
            .or_insert_with(|| VerifiedLoginCacheEntry {
                digest,
                until,
                connections: VecDeque::new(),
                misses: VecDeque::new(),
            });
        if cached.digest != digest {
            cached.connections.clear();
            cached.misses.clear();
        }
        cached.digest = digest;
        cached.until = until;
        cached.record_connection(connection);
    }
}

#[cfg(test)]
mod tests {
    use quorid_runtime::seams::ThreadRandom;

    use super::*;

    fn account(n: u32) -> ObjectId {
        let mut bytes = [0; 16];
        bytes[..4].copy_from_slice(&n.to_be_bytes());
        ObjectId::from_bytes(bytes)
    }

    fn connection(port: u16) -> ClientAddress {
        ClientAddress::parse(&format!("10.0.0.1:{port}")).expect("valid")
    }

    #[test]
    fn a_login_is_remembered_for_five_minutes_and_one_verifier() {
        let now = Instant::now();
        let logins = VerifiedLoginCache::new(&ThreadRandom);
        let contains =
            |digest, now| logins.contains(account(1), digest, &connection(1), now, || false);
        let right = logins.digest(account(1), Revision(7), b"right");
        assert!(!contains(right, now));
        logins.insert(account(1), right, &connection(1), now);
        assert!(contains(right, now));
        let others = [
            logins.digest(account(1), Revision(7), b"wrong"),
            logins.digest(account(1), Revision(8), b"right"),
            VerifiedLoginCache::new(&ThreadRandom).digest(account(1), Revision(7), b"right"),
        ];
        for other in others {
            assert!(!contains(other, now));
        }
        assert!(!contains(right, now + CACHE_TTL));
    }

    #[test]
    fn during_an_attack_a_cached_login_is_valid_only_on_its_connections() {
        let now = Instant::now();
        let logins = VerifiedLoginCache::new(&ThreadRandom);
        let right = logins.digest(account(1), Revision(7), b"right");
        let contains = |port, is_throttled| {
            logins.contains(account(1), right, &connection(port), now, || is_throttled)
        };
        logins.insert(account(1), right, &connection(1), now);
        assert!(contains(1, true));
        assert!(!contains(2, true));
        assert!(contains(2, false));
        assert!(contains(2, true), "it was right there too");

        assert!(contains(0, false));
        assert!(!contains(0, true), "a proxy reports no port");

        assert!(logins.was_verified_on(&connection(2), account(1), right));
        assert!(!logins.was_verified_on(&connection(3), account(1), right));
    }

    #[test]
    fn guesses_that_are_cancelled_before_their_hash_close_the_cache_to_new_connections() {
        let now = Instant::now();
        let logins = VerifiedLoginCache::new(&ThreadRandom);
        let contains = |password, port, now| {
            logins.contains(account(1), [password; 32], &connection(port), now, || false)
        };
        logins.insert(account(1), [0; 32], &connection(1), now);
        assert!((0..10).all(|_| !contains(1, 2, now)));
        assert!(contains(0, 3, now), "one outdated password is no attack");

        assert!((2..5).all(|guess| !contains(guess, 2, now)));
        assert!(!contains(0, 2, now) && contains(0, 1, now));
        let later = now + CACHE_TTL / 2;
        logins.insert(account(1), [0; 32], &connection(4), later);
        assert!(!contains(0, 2, later), "a login gives no new guesses");
        assert!(contains(0, 2, now + CACHE_TTL));
    }

    #[test]
    fn the_memory_is_bounded() {
        let now = Instant::now();
        let logins = VerifiedLoginCache::new(&ThreadRandom);
        let last = u32::try_from(ENTRIES_MAX).expect("small") + 10;
        for n in 0..=last {
            logins.insert(account(n), [0; 32], &connection(1), now);
            assert!(logins.entries.lock().len() <= ENTRIES_MAX);
        }
        for port in 0..100 {
            assert!(logins.contains(account(last), [0; 32], &connection(port), now, || false));
        }
        assert_eq!(
            logins.entries.lock()[&account(last)].connections.len(),
            CONNECTIONS_MAX
        );
    }
}

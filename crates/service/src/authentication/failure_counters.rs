//! Counters of wrong passwords in memory, and the login delays that follow from the counters.
//!
//! | Counter | Delays |
//! | --- | --- |
//! | account, or username without an account | logins from addresses that are new for the account |
//! | account and address, after a successful login | logins from this address |
//! | address | its logins to accounts that it is new for |
//!
//! An address is *familiar* to an account once the account has logged in from it. The rows are the
//! variants of [`CounterKey`], in which *source* means the client's address.
//!
//! Thus attackers cannot lock users out at familiar addresses. Repeating the last wrong password
//! does not count as another failure, because a client with an old password may send it for days.

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, Hash, RandomState},
    time::Duration,
};

use quorid_directory::{
    AttributeSyntax, ClearTextPassword, DirectoryObject, DirectorySetting, ObjectSelector,
    PresentedToken, Revision, TokenId,
};
use quorid_passwords::PasswordHashPriority;
use quorid_runtime::source::SourceAddress;
use quorid_storage::Fault;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

/// Number of wrong passwords for an account that cause no login delay, to allow for typing errors.
const UNDELAYED_PER_ACCOUNT: u32 = 2;
/// Number of wrong passwords from a client address that cause no login delay. Several users may
/// share the address.
const UNDELAYED_PER_ADDRESS: u32 = 20;
/// Login delay after the first wrong password beyond the number that causes no delay. Each further
/// wrong password doubles the delay.
const DELAY_FIRST: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(60);
/// Maximum number of counters for wrong passwords, and maximum number of remembered pairs of
/// account and address.
const REMEMBERED_MAX: usize = 65_536;

/// Limits for wrong passwords, from the replicated settings of the directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WrongPasswordLimits {
    /// Number of wrong passwords after which an account is locked. 0 disables locking.
    pub(crate) failures_max: u32,
    /// Time for which an account is locked after too many wrong passwords. Wrong passwords are
    /// forgotten after the same time.
    pub(crate) lock: Duration,
}

impl WrongPasswordLimits {
    pub(crate) fn from_settings(
        setting: impl Fn(DirectorySetting) -> Result<u64, Fault>,
    ) -> Result<Self, Fault> {
        Ok(Self {
            failures_max: u32::try_from(setting(DirectorySetting::LockoutFailures)?)
                .unwrap_or(u32::MAX),
            lock: Duration::from_millis(setting(DirectorySetting::Lockout)?),
        })
    }
}

/// Target of a login: an account, or a username without an account. Wrong passwords for both are
/// counted in the same way, so the delays do not reveal whether the account exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct LoginTarget([u8; 16]);

impl LoginTarget {
    pub(crate) fn of_account(account: &DirectoryObject) -> Self {
        Self(*account.id.as_bytes())
    }

    /// Returns the key under which wrong passwords are counted: that of the account `found`, or, if
    /// there is no such account, one derived from the requested name or id.
    pub(crate) fn new(selector: &ObjectSelector, found: Option<&DirectoryObject>) -> Self {
        if let Some(account) = found {
            return Self::of_account(account);
        }
        // The spellings of an account's name share a count, so those of an unknown name must too.
        let hash = Sha256::digest(AttributeSyntax::LoginName.fold(&selector.to_string()));
        Self(std::array::from_fn(|byte| hash[byte]))
    }

    /// Returns the key under which failed logins with an access token are counted. It differs from
    /// the keys of all accounts.
    pub(crate) fn of_token(id: TokenId) -> Self {
        let hash = Sha256::new_with_prefix(b"quorid token").chain_update(id.as_bytes());
        let hash = hash.finalize();
        Self(std::array::from_fn(|byte| hash[byte]))
    }

    /// Encodes the key under which wrong passwords are counted, for messages between servers. For
    /// an account, the bytes are the account id.
    pub(crate) fn bytes(self) -> [u8; 16] {
        self.0
    }

    /// Decodes the key under which wrong passwords are counted, from the result of
    /// [`bytes`](Self::bytes).
    pub(crate) fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }
}

/// Digest of a wrong password, by which the server recognizes the same password in the next
/// attempt. The digest depends on the account, so it does not reveal that another account has the
/// same password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct WrongPasswordDigest(pub(crate) u64);

impl WrongPasswordDigest {
    pub(crate) fn new(target: LoginTarget, password: &ClearTextPassword) -> Self {
        let digest = Sha256::new_with_prefix(b"quorid wrong password")
            .chain_update(target.0)
            .chain_update(password.as_typed())
            .finalize();
        let truncated = u64::from_be_bytes(std::array::from_fn(|byte| digest[byte]));
        // In messages between servers, a digest of zero means that there is no digest.
        Self(truncated.max(1))
    }

    /// Creates the digest of an invalid access token.
    pub(crate) fn of_token(token: &PresentedToken) -> Self {
        let digest = token.digest.as_bytes();
        Self(u64::from_be_bytes(std::array::from_fn(|byte| digest[byte])).max(1))
    }
}

/// Account or username of a login attempt, and the address of the client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AttemptOrigin {
    pub(crate) target: LoginTarget,
    /// IP address of the client, if it is known.
    pub(crate) source: Option<SourceAddress>,
    /// Whether many users share the client address. Then the address has no counter for wrong
    /// passwords.
    pub(crate) is_shared: bool,
}

/// Key of a counter for wrong passwords.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum CounterKey {
    /// An account or an unknown username, at all addresses that are new for it.
    Target(LoginTarget),
    /// An account, at an address from which it has logged in before.
    Familiar(LoginTarget, SourceAddress),
    /// A client address, for all accounts that it is new for.
    Source(SourceAddress),
}

impl CounterKey {
    fn undelayed_failures(self) -> u32 {
        match self {
            Self::Target(_) | Self::Familiar(..) => UNDELAYED_PER_ACCOUNT,
            Self::Source(_) => UNDELAYED_PER_ADDRESS,
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Counter {
    failures: u32,
    last_failure: Instant,
    /// Keyed hash of the last wrong password, by which a repetition is recognized.
    password_fingerprint: u64,
    /// Revision at which the account was locked. If the account has a later version that is not
    /// locked, somebody has unlocked it.
    locked_at: Option<Revision>,
}

impl Counter {
    /// Whether the failures still count. They are forgotten `limits.lock` after the last one.
    fn is_recent(&self, limits: WrongPasswordLimits, now: Instant) -> bool {
        now < self.last_failure + limits.lock
    }
}

/// Result of counting a wrong password: the number of wrong passwords so far, and whether the limit
/// was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FailureCount {
    /// Number of wrong passwords in the account's counter.
    pub(crate) failures: u32,
    /// Whether this wrong password reached the limit, so that the account must be locked.
    pub(crate) reached_limit: bool,
}

#[derive(Debug, Default)]
pub(crate) struct FailureCounters {
    counts: HashMap<CounterKey, Counter>,
    /// Time of the last successful login for each pair of account and client address.
    familiar: HashMap<(LoginTarget, SourceAddress), Instant>,
    /// Random key for hashing the digests of wrong passwords in memory.
    hash_key: RandomState,
}

impl FailureCounters {
    /// Returns the key of the counter that counts wrong passwords of this login attempt.
    pub(crate) fn counter_key(&self, origin: AttemptOrigin) -> CounterKey {
        if let Some(source) = origin.source
            && self.familiar.contains_key(&(origin.target, source))
        {
            return CounterKey::Familiar(origin.target, source);
        }
        CounterKey::Target(origin.target)
    }

    /// Returns the priority with which the password of a login attempt may be checked now, or the
    /// time to wait first.
    pub(crate) fn check_delay(
        &self,
        origin: AttemptOrigin,
        limits: WrongPasswordLimits,
        now: Instant,
    ) -> Result<PasswordHashPriority, Duration> {
        let target_key = self.counter_key(origin);
        // The account's counter applies, and possibly that of the address. The longer delay wins,
        // and the failures of both determine the priority in the queue for password hashes.
        let keys = [Some(target_key), source_counter_key(origin, target_key)];
        let mut failures = 0_u32;
        let mut until = now;
        for key in keys.into_iter().flatten() {
            if let Some(counter) = self.recent_counter(key, limits, now) {
                let delay = delay_after(key, counter.failures, limits);
                until = until.max(counter.last_failure + delay);
                failures = failures.saturating_add(counter.failures);
            }
        }
        if until > now {
            return Err(until - now);
        }
        if matches!(target_key, CounterKey::Familiar(..)) && failures == 0 {
            return Ok(PasswordHashPriority::Known);
        }
        let from = if origin.is_shared {
            None
        } else {
            origin.source
        };
        Ok(PasswordHashPriority::Unknown { from, failures })
    }

    /// Whether recent wrong passwords were counted for the account.
    pub(crate) fn has_failures(
        &self,
        origin: AttemptOrigin,
        limits: WrongPasswordLimits,
        now: Instant,
    ) -> bool {
        self.recent_counter(self.counter_key(origin), limits, now)
            .is_some()
    }

    /// Records the revision at which the account was locked on all servers.
    pub(crate) fn record_lock(&mut self, origin: AttemptOrigin, revision: Revision) {
        let key = self.counter_key(origin);
        if let Some(count) = self.counts.get_mut(&key) {
            count.locked_at = Some(revision);
        }
    }

    /// Resets an account's counter of wrong passwords if somebody has unlocked the account.
    /// `version` is a version of the account in which it is not locked.
    pub(crate) fn reset_if_unlocked(&mut self, origin: AttemptOrigin, version: Revision) {
        let key = self.counter_key(origin);
        let locked = self.counts.get(&key).and_then(|count| count.locked_at);
        if locked.is_some_and(|locked_at| locked_at < version) {
            self.counts.remove(&key);
        }
    }

    /// Records that a client logged in with the correct password.
    pub(crate) fn record_success(&mut self, origin: AttemptOrigin, now: Instant) {
        // Only the counter for this pair of account and client address is reset. If a login also
        // reset the account's counter for all other addresses, attackers would get new attempts
        // each time.
        let key = self.counter_key(origin);
        if matches!(key, CounterKey::Familiar(..)) {
            self.counts.remove(&key);
        }
        self.record_known_address(origin, now);
    }

    /// Makes the address familiar to the account, without resetting any counter.
    pub(crate) fn record_known_address(&mut self, origin: AttemptOrigin, now: Instant) {
        if let Some(source) = origin.source {
            make_room(&mut self.familiar, |last| *last);
            self.familiar.insert((origin.target, source), now);
        }
    }

    /// Counts a wrong password, unless it is the same as the last wrong one.
    pub(crate) fn record_failure(
        &mut self,
        origin: AttemptOrigin,
        password: WrongPasswordDigest,
        limits: WrongPasswordLimits,
        now: Instant,
    ) -> FailureCount {
        let key = self.counter_key(origin);
        let password_fingerprint = self.hash_key.hash_one(password);
        if let Some(count) = self.recent_counter(key, limits, now)
            && count.password_fingerprint == password_fingerprint
        {
            return FailureCount {
                failures: count.failures,
                reached_limit: false,
            };
        }
        if let Some(source) = source_counter_key(origin, key) {
            self.increment(source, password_fingerprint, limits, now);
        }
        let failures = self.increment(key, password_fingerprint, limits, now);
        FailureCount {
            failures,
            reached_limit: failures == limits.failures_max,
        }
    }

    /// Adds a failure to a counter, and returns its new number of failures.
    fn increment(
        &mut self,
        key: CounterKey,
        password_fingerprint: u64,
        limits: WrongPasswordLimits,
        now: Instant,
    ) -> u32 {
        let before = self
            .recent_counter(key, limits, now)
            .map_or(0, |counter| counter.failures);
        // Expired counters are evicted first, then those with the fewest failures.
        make_room(&mut self.counts, |counter| {
            if counter.is_recent(limits, now) {
                counter.failures
            } else {
                0
            }
        });
        let count = Counter {
            failures: before.saturating_add(1),
            last_failure: now,
            password_fingerprint,
            locked_at: None,
        };
        self.counts.insert(key, count);
        count.failures
    }

    /// Returns a counter, unless its last failure is so old that it is forgotten.
    fn recent_counter(
        &self,
        key: CounterKey,
        limits: WrongPasswordLimits,
        now: Instant,
    ) -> Option<&Counter> {
        let counter = self.counts.get(&key)?;
        counter.is_recent(limits, now).then_some(counter)
    }
}

/// Returns the key of the counter for the client address. `None` if the account has logged in from
/// this address before, so that other users at the address cannot delay the account's owner. Also
/// `None` for addresses that many users share.
fn source_counter_key(origin: AttemptOrigin, target_key: CounterKey) -> Option<CounterKey> {
    match target_key {
        CounterKey::Target(_) if !origin.is_shared => origin.source.map(CounterKey::Source),
        CounterKey::Target(_) | CounterKey::Familiar(..) | CounterKey::Source(_) => None,
    }
}

/// Returns the login delay after this number of wrong passwords.
fn delay_after(key: CounterKey, failures: u32, limits: WrongPasswordLimits) -> Duration {
    // Only accounts are locked, never addresses.
    let can_lock = limits.failures_max > 0 && !matches!(key, CounterKey::Source(_));
    if can_lock && failures >= limits.failures_max {
        return limits.lock;
    }
    let Some(doublings) = failures.checked_sub(key.undelayed_failures() + 1) else {
        return Duration::ZERO;
    };
    let delay = DELAY_FIRST.saturating_mul(2_u32.saturating_pow(doublings));
    delay.min(DELAY_MAX).min(limits.lock)
}

/// Makes room in a full map by removing at least half of its entries, those with the lowest result
/// of `priority`.
fn make_room<K: Hash + Eq, V, W: Ord>(map: &mut HashMap<K, V>, priority: impl Fn(&V) -> W) {
    if map.len() < REMEMBERED_MAX {
        return;
    }
    let mut all: Vec<W> = map.values().map(&priority).collect();
    let (_, median, _) = all.select_nth_unstable(REMEMBERED_MAX / 2);
    map.retain(|_, value| priority(value) > *median);
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: WrongPasswordLimits = WrongPasswordLimits {
        failures_max: 6,
        lock: Duration::from_secs(900),
    };

    fn origin(account: u16, address: &str) -> AttemptOrigin {
        let mut id = [0; 16];
        id[..2].copy_from_slice(&account.to_be_bytes());
        AttemptOrigin {
            target: LoginTarget(id),
            source: SourceAddress::parse(&format!("{address}:50000")),
            is_shared: false,
        }
    }

    fn digest_of(origin: AttemptOrigin, typed: &str) -> WrongPasswordDigest {
        WrongPasswordDigest::new(
            origin.target,
            &ClearTextPassword::parse(typed).expect("valid"),
        )
    }

    /// Simulates password guesses as often as the delays allow. Returns the delay before each
    /// guess, in seconds.
    fn guess(
        guesses: &mut FailureCounters,
        origin: AttemptOrigin,
        times: u32,
        now: &mut Instant,
    ) -> Vec<u64> {
        let mut waits = Vec::new();
        for _ in 0..times {
            let wait = guesses
                .check_delay(origin, LIMITS, *now)
                .err()
                .unwrap_or_default();
            waits.push(wait.as_secs());
            *now += wait;
            assert!(
                guesses.check_delay(origin, LIMITS, *now).is_ok(),
                "its time has come"
            );
            let typed = digest_of(origin, &format!("guess at {now:?} {}", waits.len()));
            guesses.record_failure(origin, typed, LIMITS, *now);
        }
        waits
    }

    #[test]
    fn each_wrong_password_doubles_the_delay_until_the_account_is_locked() {
        let (mut guesses, mut now) = (FailureCounters::default(), Instant::now());
        let waits = guess(&mut guesses, origin(1, "10.0.0.1"), 7, &mut now);
        assert_eq!(waits, [0, 0, 0, 1, 2, 4, 900]);
        let elsewhere = origin(1, "10.0.0.2");
        assert_eq!(
            guess(&mut guesses, elsewhere, 1, &mut now),
            [0],
            "all are forgotten by now"
        );
    }

    #[test]
    fn unlocking_an_account_resets_its_counter() {
        let (mut guesses, mut now) = (FailureCounters::default(), Instant::now());
        let ana = origin(1, "10.0.0.1");
        guess(&mut guesses, ana, 6, &mut now);
        guesses.reset_if_unlocked(ana, Revision(6));
        assert!(
            guesses.check_delay(ana, LIMITS, now).is_err(),
            "it was not locked yet"
        );
        guesses.record_lock(ana, Revision(7));
        guesses.reset_if_unlocked(ana, Revision(6));
        assert!(
            guesses.check_delay(ana, LIMITS, now).is_err(),
            "who asks has read it before it was locked"
        );
        guesses.reset_if_unlocked(ana, Revision(8));
        assert!(guesses.check_delay(ana, LIMITS, now).is_ok());
    }

    #[test]
    fn repeating_a_wrong_password_is_not_another_guess() {
        let (mut guesses, now) = (FailureCounters::default(), Instant::now());
        let ana = origin(1, "10.0.0.1");
        for _ in 0..100 {
            let missed = guesses.record_failure(ana, digest_of(ana, "the old one"), LIMITS, now);
            assert_eq!((missed.failures, missed.reached_limit), (1, false));
        }
        assert!(guesses.check_delay(ana, LIMITS, now).is_ok());
    }

    #[test]
    fn a_known_address_is_not_locked_out_by_others() {
        let (mut guesses, mut now) = (FailureCounters::default(), Instant::now());
        let (home, elsewhere) = (origin(1, "10.0.0.1"), origin(1, "10.0.0.2"));
        guesses.record_success(home, now);
        guess(&mut guesses, elsewhere, 6, &mut now);
        assert_eq!(
            guesses.check_delay(elsewhere, LIMITS, now),
            Err(LIMITS.lock)
        );
        assert_eq!(
            guesses.check_delay(home, LIMITS, now),
            Ok(PasswordHashPriority::Known)
        );

        // Password guesses are also limited at an address from which the account has logged in
        // before.
        guess(&mut guesses, home, 6, &mut now);
        assert!(guesses.check_delay(home, LIMITS, now).is_err());
    }

    #[test]
    fn a_login_gives_attackers_no_new_guesses() {
        let (mut guesses, mut now) = (FailureCounters::default(), Instant::now());
        let stranger = origin(1, "10.0.0.9");
        guess(&mut guesses, stranger, 6, &mut now);
        guesses.record_success(origin(1, "10.0.0.1"), now);
        assert_eq!(guesses.check_delay(stranger, LIMITS, now), Err(LIMITS.lock));
    }

    #[test]
    fn an_address_that_guesses_at_many_accounts_must_wait_unless_it_is_shared() {
        let (mut guesses, now) = (FailureCounters::default(), Instant::now());
        guesses.record_success(origin(0, "10.0.0.1"), now);
        for (is_shared, address) in [(false, "10.0.0.1"), (true, "10.0.0.2")] {
            let at = |account| AttemptOrigin {
                is_shared,
                ..origin(account, address)
            };
            for account in 1..=21 {
                assert!(
                    guesses.check_delay(at(account), LIMITS, now).is_ok(),
                    "{account}"
                );
                guesses.record_failure(at(account), digest_of(at(account), "123456"), LIMITS, now);
            }
            assert_eq!(
                guesses.check_delay(at(22), LIMITS, now).is_err(),
                !is_shared
            );
        }
        // Logins are not delayed at an address from which the account has logged in before.
        assert_eq!(
            guesses.check_delay(origin(0, "10.0.0.1"), LIMITS, now),
            Ok(PasswordHashPriority::Known)
        );
    }

    #[test]
    fn the_memory_is_bounded_and_keeps_the_accounts_that_are_guessed_at() {
        let (mut guesses, mut now) = (FailureCounters::default(), Instant::now());
        let victim = origin(1, "10.0.0.1");
        guess(&mut guesses, victim, 6, &mut now);
        let names = u32::try_from(REMEMBERED_MAX).expect("small") + 10;
        for name in 0..names {
            let source = SourceAddress::parse(&format!(
                "[2001:db8:{:x}:{:x}::]:1",
                name >> 16,
                name & 0xffff
            ));
            let mut target = [7; 16];
            target[..4].copy_from_slice(&name.to_be_bytes());
            let other = AttemptOrigin {
                target: LoginTarget(target),
                source,
                is_shared: false,
            };
            guesses.record_failure(other, digest_of(other, "123456"), LIMITS, now);
            guesses.record_success(other, now);
        }
        assert!(guesses.counts.len() <= REMEMBERED_MAX + 1);
        assert!(guesses.familiar.len() <= REMEMBERED_MAX);
        assert!(guesses.check_delay(victim, LIMITS, now).is_err());
    }
}

//! Hashes and verifies passwords with Argon2id, in a bounded thread pool with a bounded queue.
//!
//! Each hash takes tens of milliseconds and many megabytes of memory. So a hash is never computed
//! on a thread that replicates, and a full queue refuses further requests instead of delaying all
//! logins.
//!
//! This crate is internal: its public items may change in any version.

mod jobs;
mod queue;
mod scheme;
mod workspace;

use std::{fmt, sync::Arc};

use argon2::{
    Algorithm, Params, PasswordHash, Version,
    password_hash::phc::{Output, Salt},
};
use hmac::{Hmac, KeyInit as _, Mac as _};
use quorid_directory::{ClearTextPassword, StoredHash, WeakPasswordReason};
use quorid_runtime::{
    seams::{Executor, RandomByteSource},
    source::{IpNetwork, SourceAddress},
    traces::part,
};
use quorid_storage::{Fault, IntoStorageFault as _};
use sha2::Sha256;
use tokio::sync::Semaphore;
use tracing::warn;

use self::{
    jobs::Jobs, queue::PasswordHashQueue, scheme::ParsedPasswordHash, workspace::Workspace,
};
pub use self::{
    jobs::Scope,
    queue::PasswordHashPriority,
    scheme::{
        BCRYPT_COST_MAX, PBKDF2_ITERATIONS_MAX, SCRYPT_BYTES_MAX, SHA512_CRYPT_ROUNDS_MAX,
        UnsupportedHash, has_hash_scheme, import_hash, is_bare_digest, is_hash,
    },
};

/// Maximum memory of an Argon2 hash that a server creates, in KiB.
pub const MEMORY_KIB_MAX: u32 = 256 * 1024;
/// Maximum memory of an imported Argon2 hash, in KiB. It was the default of Authelia. Above
/// [`MEMORY_KIB_MAX`], a hash has fewer iterations, so that no check takes longer.
const IMPORTED_MEMORY_KIB_MAX: u32 = 1024 * 1024;
/// Maximum number of iterations of one Argon2 hash.
pub const ITERATIONS_MAX: u32 = 16;
/// Maximum parallelism (lanes) of one Argon2 hash.
pub const PARALLELISM_MAX: u32 = 16;

/// Minimum length of a new password in characters, without and with MFA (NIST SP 800-63B-4,
/// 3.1.1.2).
const LENGTH_MIN: usize = 15;
const LENGTH_MIN_WITH_MFA: usize = 8;

const SALT_BYTES: usize = 16;

/// Memory that concurrent hashes leave to the rest of the server, in KiB. On a small host, half of
/// the memory is reserved instead.
const RESERVED_MEMORY_KIB: u32 = 128 * 1024;

/// Cost of password hashes, size of the thread pool, and minimum length of passwords.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PasswordSettings {
    /// Memory that Argon2 uses for one password hash, in KiB.
    pub memory_kib: u32,
    /// Memory of the whole server, in KiB. It limits the hashes that are computed at the same time.
    pub server_memory_kib: u32,
    /// Number of iterations of one password hash.
    pub iterations: u32,
    /// Parallelism (lanes) of one password hash.
    pub parallelism: u32,
    /// Maximum number of password hashes that are computed at the same time.
    pub threads: usize,
    /// Maximum number of login and password-change requests that wait for a thread to hash their
    /// password.
    pub queue: usize,
    /// Minimum length of every new password, in characters. By default it depends on MFA.
    pub length_min: Option<usize>,
    /// Client networks in which many users share an IP address, such as those of HTTP proxies.
    pub shared_networks: Vec<IpNetwork>,
}

impl PasswordSettings {
    /// Returns the Argon2id parameters that OWASP recommends, with a thread pool that uses all
    /// cores but one.
    #[must_use]
    pub fn for_cores(cores: usize) -> Self {
        Self {
            memory_kib: 19_456,
            server_memory_kib: u32::MAX,
            iterations: 2,
            parallelism: 1,
            threads: cores.saturating_sub(1).max(1),
            queue: 64,
            length_min: None,
            shared_networks: Vec::new(),
        }
    }
}

/// Reason why a password could not be hashed or verified.
#[derive(Debug, Clone, thiserror::Error)]
pub enum PasswordHashingError {
    /// The queue of passwords that wait to be hashed is full.
    #[error("too many passwords are waiting to be checked ({queue}); try again in a moment")]
    Busy {
        /// Maximum number of passwords that may wait to be hashed.
        queue: usize,
    },
    /// The new password is too easy to guess.
    #[error(transparent)]
    Weak(#[from] WeakPasswordReason),
    /// The settings for password hashing or a stored password hash are invalid.
    #[error("internal error on this server: {0}; see its log for details")]
    Fault(#[from] Fault),
}

/// Thread pool for hashing and verifying passwords.
pub struct HashPool {
    params: Params,
    entropy: Arc<dyn RandomByteSource>,
    threads: Arc<dyn Executor>,
    queue: Arc<PasswordHashQueue>,
    /// Started jobs that hash a new password. A client's retry waits for such a job instead of
    /// starting another.
    hashes: Jobs<StoredHash>,
    /// The same for jobs that verify a password.
    checks: Jobs<bool>,
    /// Memory that running hashes leave unused: one permit for each KiB.
    free_memory: Arc<Semaphore>,
    /// Number of all permits of `free_memory`.
    concurrent_kib_max: u32,
    server_memory_kib: u32,
    length_min: Option<usize>,
    shared_networks: Vec<IpNetwork>,
    /// Dummy password hash. A login to an account that does not exist or has no password is checked
    /// against it, so that the response time reveals nothing.
    dummy_hash: StoredHash,
}

impl fmt::Debug for HashPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordHashPool")
            .field("params", &self.params)
            .field("in_flight", &self.in_flight())
            .finish_non_exhaustive()
    }
}

impl HashPool {
    /// Creates the thread pool for password hashing. Returns an error if the Argon2 parameters
    /// exceed their limits.
    pub fn new(
        settings: PasswordSettings,
        entropy: Arc<dyn RandomByteSource>,
        threads: Arc<dyn Executor>,
    ) -> Result<Self, Fault> {
        let params = Params::new(
            settings.memory_kib,
            settings.iterations,
            settings.parallelism,
            None,
        )
        .or_fault("reading the Argon2id settings")?;
        if let Some((what, value, limit)) = exceeded_limit(&params, MEMORY_KIB_MAX) {
            let why = format!("{what}: {value} is more than {limit}");
            return Err(Fault::new("reading the Argon2id parameters", why));
        }
        let dummy_hash = random_hash(&params, entropy.as_ref())?;
        // A semaphore has fewer permits than a `u32` on machines with 32 bits.
        let permits_max = u32::try_from(Semaphore::MAX_PERMITS).unwrap_or(u32::MAX);
        let server_memory_kib = settings.server_memory_kib;
        let reserved_kib = RESERVED_MEMORY_KIB.min(server_memory_kib / 2);
        let concurrent_kib_max = (server_memory_kib - reserved_kib).clamp(1, permits_max);
        Ok(Self {
            params,
            entropy,
            threads,
            queue: PasswordHashQueue::new(settings.threads.max(1), settings.queue),
            hashes: Jobs::new(),
            checks: Jobs::new(),
            free_memory: Arc::new(Semaphore::new(concurrent_kib_max as usize)),
            concurrent_kib_max,
            server_memory_kib,
            length_min: settings.length_min,
            shared_networks: settings.shared_networks,
            dummy_hash,
        })
    }

    /// Returns a hash that no password matches, in place of the hash of a new password in a dry
    /// run.
    pub fn placeholder(&self) -> StoredHash {
        self.dummy_hash.clone()
    }

    /// Minimum length of a new password for an account with or without MFA, in characters.
    #[must_use]
    pub fn length_min(&self, has_mfa: bool) -> usize {
        let default = if has_mfa {
            LENGTH_MIN_WITH_MFA
        } else {
            LENGTH_MIN
        };
        self.length_min.unwrap_or(default)
    }

    /// Hashes a password with Argon2id and a random salt.
    pub async fn hash(
        &self,
        password: ClearTextPassword,
        priority: PasswordHashPriority,
        scope: Scope<'_>,
    ) -> Result<StoredHash, PasswordHashingError> {
        // A new password has no stored hash to be part of the key.
        let key = self.job_key(scope, "", &password);
        let params = self.params.clone();
        let salt = salt(self.entropy.as_ref());
        let job =
            move |workspace: &mut _| hash(&params, password.expose().as_bytes(), &salt, workspace);
        let hashed = self.run_job(&self.hashes, key, priority, self.params.m_cost(), job);
        let hashed = part("password", hashed).await?;
        // `run_job` keeps a job whose result went to a retry. Drop it, so that its salt is not
        // reused. `verify` leaves such a job in place: a request may verify one password and then
        // hash another, and each retry repeats the verification first.
        self.hashes.remove(&key);
        Ok(hashed)
    }

    /// Returns true if the password matches the stored hash `verifier`.
    ///
    /// For an account that does not exist or has no password, the caller passes `None`: the result
    /// is false, after the same time as for a wrong password. Only the check of an imported hash
    /// that costs more than the server's own hashes takes longer. No password matches a hash that
    /// needs more memory than the server has.
    pub async fn verify(
        &self,
        password: ClearTextPassword,
        verifier: Option<StoredHash>,
        priority: PasswordHashPriority,
        scope: Scope<'_>,
    ) -> Result<bool, PasswordHashingError> {
        let usable = verifier.filter(|verifier| self.has_memory_for(verifier));
        let has_verifier = usable.is_some();
        let dummy = self.dummy_hash.clone();
        let verifier = usable.unwrap_or_else(|| dummy.clone());
        let is_outdated = !self.is_up_to_date(&verifier);
        let memory_kib = memory_kib_of(&verifier).max(self.params.m_cost());
        let key = self.job_key(scope, verifier.as_str(), &password);
        let job = move |workspace: &mut Workspace| -> Result<bool, Fault> {
            // The hash may be of the normalized password, or of the password as it was typed.
            for text in password.spellings() {
                if verify(text.as_bytes(), &verifier, workspace)? {
                    return Ok(true);
                }
                if is_outdated {
                    // Verifying a cheap imported hash is faster than verifying the dummy hash for
                    // an unknown account. So the dummy hash is verified too, or the duration would
                    // reveal that the account exists.
                    verify(text.as_bytes(), &dummy, workspace)?;
                }
            }
            Ok(false)
        };
        let matches = self.run_job(&self.checks, key, priority, memory_kib, job);
        Ok(part("password", matches).await? && has_verifier)
    }

    /// Returns true if a stored password hash has the algorithm and the parameters that this server
    /// uses for new hashes.
    pub fn is_up_to_date(&self, verifier: &StoredHash) -> bool {
        let scheme = ParsedPasswordHash::parse(verifier.as_str());
        scheme.is_ok_and(|scheme| scheme.is_argon2id_of(&self.params))
    }

    /// Returns true if the settings list the client address as one that many users share.
    #[must_use]
    pub fn is_shared(&self, source: SourceAddress) -> bool {
        self.shared_networks
            .iter()
            .any(|network| network.has(source))
    }

    /// Number of passwords that are being hashed or wait to be hashed.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.queue.len()
    }

    /// Whether checking a password against this hash can fit into the server's memory. Logs a
    /// warning if not. The client is not told, because the reason would reveal that the account
    /// exists.
    fn has_memory_for(&self, verifier: &StoredHash) -> bool {
        let available = self.server_memory_kib;
        let mut needed = memory_kib_of(verifier);
        // Anyone can trigger this check, so a hash that is larger than any that a server creates
        // counts twice: it must leave half of the memory to the server.
        if needed > MEMORY_KIB_MAX {
            needed *= 2;
        }
        if needed >= available {
            warn!(
                event = "password_hash_too_large",
                "an imported password hash needs {needed} KiB of memory, and this server has {available} KiB; give the \
                 server more memory, or set a new password for the account"
            );
        }
        needed < available
    }

    /// Identifies a job. The key of the digest is the dummy hash, which is random and exists only
    /// in this process.
    fn job_key(&self, scope: Scope<'_>, verifier: &str, password: &ClearTextPassword) -> jobs::Key {
        let digest = Hmac::<Sha256>::new_from_slice(self.dummy_hash.as_str().as_bytes());
        let mut digest = digest.expect("HMAC accepts keys of any length");
        let fields = [
            scope.account,
            verifier.as_bytes(),
            password.as_typed().as_bytes(),
        ];
        // Each digest covers its field and all earlier ones. So `account` covers only the account,
        // and `input` all three.
        let [account, _, input] = fields.map(|field| {
            digest.update(&field.len().to_be_bytes());
            digest.update(field);
            // Overwrite the password in the digest's 64-byte buffer, because copies of that buffer
            // stay on the stack.
            digest.update(&[0; 32]);
            digest.update(&[0; 32]);
            <[u8; 32]>::from(digest.clone().finalize().into_bytes())
        });
        jobs::Key {
            scope: (scope.source, account),
            input,
        }
    }

    /// Runs a job that hashes a password, once a thread and `memory_kib` of memory are free for it.
    /// A job that needs more than all concurrent hashes may use runs alone. If an earlier attempt
    /// has started the job, returns its result.
    async fn run_job<T: Clone + Send + Sync + 'static>(
        &self,
        jobs: &Jobs<T>,
        key: jobs::Key,
        priority: PasswordHashPriority,
        memory_kib: u32,
        job: impl FnOnce(&mut Workspace) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, PasswordHashingError> {
        if let Some(earlier) = jobs.get(&key) {
            return Ok(earlier.result().await?);
        }
        // A turn is a slot in the thread pool, with the Argon2 memory that the last job left.
        let turn = self.queue.turn(priority).await;
        let mut turn = turn.map_err(|_| PasswordHashingError::Busy {
            queue: self.queue.waiting_max(),
        })?;
        let is_larger_than_usual = memory_kib > self.params.m_cost();
        let memory_kib = memory_kib.min(self.concurrent_kib_max);
        if self.free_memory.available_permits() < memory_kib as usize {
            // A job that waits for memory must hold none.
            turn.workspace.free();
        }
        let memory = Arc::clone(&self.free_memory).acquire_many_owned(memory_kib);
        let memory = memory.await.expect("the semaphore is never closed");
        let (sender, started) = jobs.insert(key);
        // The hashing job owns its slot in the thread pool and its memory. If the client
        // disconnects, they stay occupied until the hash is complete.
        self.threads.run(Box::new(move || {
            let result = job(&mut turn.workspace);
            // The next job inherits the workspace, but no permits cover that memory until the job
            // has its own. So a workspace that is larger than usual is freed now.
            if is_larger_than_usual {
                turn.workspace.free();
            }
            drop((memory, turn));
            sender.send_replace(Some(result));
        }));
        let result = started.result().await;
        // Not reached if the request is cancelled, so the job stays for its retries.
        jobs.remove(&key);
        Ok(result?)
    }
}

/// Memory that checking a password against a hash needs, in KiB. 0 for an invalid hash, whose check
/// fails at once.
fn memory_kib_of(verifier: &StoredHash) -> u32 {
    ParsedPasswordHash::parse(verifier.as_str()).map_or(0, |hash| hash.memory_kib())
}

fn salt(entropy: &dyn RandomByteSource) -> Salt {
    let mut bytes = [0; SALT_BYTES];
    entropy.fill(&mut bytes);
    Salt::new(&bytes).expect("16 bytes are a salt of valid length")
}

fn hash(
    params: &Params,
    password: &[u8],
    salt: &Salt,
    workspace: &mut Workspace,
) -> Result<StoredHash, Fault> {
    let settings = (Algorithm::Argon2id, Version::V0x13, params);
    let output = workspace.hash(settings, password, salt);
    stored_hash(params, salt, output.or_fault("hashing a password")?)
}

/// Creates a random password hash that matches no password, with these Argon2 parameters.
fn random_hash(params: &Params, entropy: &dyn RandomByteSource) -> Result<StoredHash, Fault> {
    let mut output = [0; Params::DEFAULT_OUTPUT_LEN];
    entropy.fill(&mut output);
    let output = Output::new(&output).or_fault("creating a random password hash")?;
    stored_hash(params, &salt(entropy), output)
}

fn stored_hash(params: &Params, salt: &Salt, output: Output) -> Result<StoredHash, Fault> {
    const DOING: &str = "encoding a password hash";
    let phc = PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: params.try_into().or_fault(DOING)?,
        salt: Some(*salt),
        hash: Some(output),
    };
    StoredHash::parse(&phc.to_string()).or_fault(DOING)
}

fn verify(
    password: &[u8],
    verifier: &StoredHash,
    workspace: &mut Workspace,
) -> Result<bool, Fault> {
    let scheme = ParsedPasswordHash::parse(verifier.as_str());
    let scheme = scheme.or_fault("using a stored password verifier")?;
    Ok(scheme.verify(password, workspace))
}

/// Returns the first Argon2 parameter that exceeds its limit, as `(name, value, limit)`.
fn exceeded_limit(params: &Params, memory_kib_max: u32) -> Option<(&'static str, u32, u32)> {
    // A hash with more than `MEMORY_KIB_MAX` gets proportionally fewer iterations.
    let iterations_max = ITERATIONS_MAX / params.m_cost().div_ceil(MEMORY_KIB_MAX);
    let bounds = [
        ("memory in KiB", params.m_cost(), memory_kib_max),
        ("number of iterations", params.t_cost(), iterations_max),
        ("parallelism", params.p_cost(), PARALLELISM_MAX),
    ];
    bounds.into_iter().find(|(_, value, limit)| value > limit)
}

#[cfg(test)]
mod tests {
    use quorid_runtime::seams::{CallerThreadExecutor, ThreadRandom};

    use super::*;

    const ANA: Scope<'_> = Scope {
        source: None,
        account: b"ana",
    };

    fn cheap(threads: usize, queue: usize) -> HashPool {
        let settings = PasswordSettings {
            memory_kib: 8,
            server_memory_kib: 48,
            iterations: 1,
            parallelism: 1,
            threads,
            queue,
            length_min: None,
            shared_networks: Vec::new(),
        };
        let passwords = HashPool::new(
            settings,
            Arc::new(ThreadRandom),
            Arc::new(CallerThreadExecutor),
        );
        passwords.expect("valid settings")
    }

    fn password(typed: &str) -> ClearTextPassword {
        ClearTextPassword::parse(typed).expect("valid password")
    }

    #[tokio::test]
    async fn a_hash_matches_only_its_password() {
        let passwords = cheap(1, 8);
        let verifier = passwords
            .hash(password("right"), PasswordHashPriority::Known, ANA)
            .await
            .expect("hashed");
        assert!(verifier.as_str().starts_with("$argon2id$"));
        let check = |typed: &str, verifier| {
            passwords.verify(password(typed), verifier, PasswordHashPriority::Known, ANA)
        };
        assert!(
            check("right", Some(verifier.clone()))
                .await
                .expect("checked")
        );
        assert!(!check("wrong", Some(verifier)).await.expect("checked"));
        assert!(!check("right", None).await.expect("checked"));
        assert!(passwords.is_up_to_date(&passwords.dummy_hash));
    }

    #[tokio::test]
    async fn hashes_with_other_parameters_are_accepted_up_to_the_limits() {
        let passwords = cheap(1, 8);
        let other = Params::new(16, 2, 1, None).expect("valid");
        let verifier = hash(
            &other,
            b"right",
            &salt(&ThreadRandom),
            &mut Workspace::default(),
        )
        .expect("hashed");
        let check = |verifier| {
            passwords.verify(
                password("right"),
                Some(verifier),
                PasswordHashPriority::Known,
                ANA,
            )
        };
        assert!(check(verifier).await.expect("checked"));
        let costly = "$argon2id$v=19$m=4194304,t=2,p=1$c29tZXNhbHRzb21lc2FsdA$\
                      Zm9ydHkgdHdvIGZvcnR5IHR3byBmb3J0eSB0d28gZm9ydHk";
        let costly = StoredHash::parse(costly).expect("a PHC string");
        let refused = check(costly).await;
        assert!(
            matches!(refused, Err(PasswordHashingError::Fault(_))),
            "{refused:?}"
        );
    }

    #[tokio::test]
    async fn a_hash_waits_for_its_memory_and_does_not_match_if_the_server_has_too_little() {
        let passwords = cheap(2, 8);
        let check = |memory_kib| {
            let params = Params::new(memory_kib, 1, 1, None).expect("valid");
            let verifier = hash(
                &params,
                b"right",
                &salt(&ThreadRandom),
                &mut Workspace::default(),
            )
            .expect("hashed");
            Box::pin(passwords.verify(
                password("right"),
                Some(verifier),
                PasswordHashPriority::Known,
                ANA,
            ))
        };
        let of_another_hash = passwords.free_memory.acquire_many(16).await.expect("free");
        assert!(check(8).await.expect("checked"));
        let mut waiting = check(16);
        assert!(futures_util::poll!(waiting.as_mut()).is_pending());
        drop(of_another_hash);
        assert!(waiting.await.expect("checked"));

        assert!(check(32).await.expect("checked alone"));
        assert!(!check(48).await.expect("checked"));
    }

    #[tokio::test]
    async fn a_full_queue_refuses_at_once() {
        let passwords = cheap(1, 1);
        let running = passwords
            .queue
            .turn(PasswordHashPriority::Known)
            .await
            .expect("free");
        let hash =
            |typed| Box::pin(passwords.hash(password(typed), PasswordHashPriority::Known, ANA));
        let mut first = hash("first");
        assert!(futures_util::poll!(first.as_mut()).is_pending());
        let second = hash("second").await;
        assert!(matches!(
            second,
            Err(PasswordHashingError::Busy { queue: 1 })
        ));
        drop(running);
        assert!(first.await.is_ok());
    }
}

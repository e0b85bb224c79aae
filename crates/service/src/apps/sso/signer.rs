//! Computes RSA signatures in the thread pool. One takes as long as twenty requests, which it would
//! block on a connection thread.

use std::sync::Arc;

use quorid_oidc::{JwtSigningAlgorithm, JwtSigningKey};
use quorid_runtime::{seams::Executor, source::SourceAddress, turns::FairSemaphore};
use quorid_storage::Fault;
use serde_json::Value;

/// Number of signatures that run at once for each core. With one, a core would idle until the next
/// request is woken.
const SIGNATURES_PER_CORE: usize = 2;

/// Queue of signatures, in which client addresses take turns.
pub(crate) struct Signer {
    threads: Arc<dyn Executor>,
    turns: FairSemaphore,
}

impl Signer {
    pub(crate) fn new(threads: Arc<dyn Executor>) -> Self {
        Self {
            turns: FairSemaphore::new(SIGNATURES_PER_CORE * threads.cores()),
            threads,
        }
    }

    /// Signs a JWT. ES256 costs little more than a thread switch, so it runs on the current thread.
    pub(super) async fn sign_token(
        &self,
        from: Option<SourceAddress>,
        key: &Arc<JwtSigningKey>,
        header_type: &'static str,
        claims: Value,
    ) -> Result<String, Fault> {
        match key.public().algorithm() {
            JwtSigningAlgorithm::Es256 => Ok(key.sign(header_type, &claims)),
            JwtSigningAlgorithm::Rs256 => {
                let key = Arc::clone(key);
                self.run(from, move || key.sign(header_type, &claims)).await
            }
        }
    }

    /// Runs `sign` in the thread pool when it is the turn of the client address `from`.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        from: Option<SourceAddress>,
        sign: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Fault> {
        let turn = self.turns.turn(from).await;
        let work = move || {
            // The closure holds the turn until it has signed, even if the request is cancelled.
            let _turn = turn;
            sign()
        };
        self.threads.run_in_pool(work).await
    }
}

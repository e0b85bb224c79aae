//! Local storage of the cluster secrets, which encrypt signing keys and TOTP seeds.
//!
//! The replicated state has only the fingerprint of the current secret. If this server does not
//! have the secret itself, `share_secrets` fetches it from another member.

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use quorid_oidc::ClusterSecret;
use quorid_runtime::seams::Executor;
use quorid_storage::{CLUSTER_SECRETS_MAX, Disk, Fault, IntoStorageFault as _};
use tokio::sync::watch;
use tracing::warn;

use crate::secrets::find;

/// The cluster secrets of this server, in memory and on disk.
pub(crate) struct ClusterSecretStore {
    disk: Arc<dyn Disk>,
    threads: Arc<dyn Executor>,
    /// Fingerprint of the current cluster secret, according to the replicated state.
    current: watch::Receiver<Option<[u8; 16]>>,
    /// The cluster secrets on this server's disk, the newest first.
    stored: RwLock<Vec<Arc<ClusterSecret>>>,
    /// Fingerprint of a secret that no reachable member has.
    lost_fingerprint: Mutex<Option<[u8; 16]>>,
    /// Lock that is held while the secrets on disk are changed.
    write_lock: Mutex<()>,
    /// Channel for reporting a disk error, which stops the server.
    fault: watch::Sender<Option<Fault>>,
}

/// Reads the cluster secrets from the server's disk. A damaged file counts as empty; see
/// [`ClusterSecretStore::salvage`].
pub(crate) fn read(disk: &dyn Disk) -> Vec<Arc<ClusterSecret>> {
    let secrets = disk.cluster_secrets().unwrap_or_else(|error| {
        warn!(
            event = "secrets_unreadable",
            %error,
            "cannot read this server's cluster secrets; trying to recover the current secret from \
             the file or from other servers: {error}"
        );
        Vec::new()
    });
    let secrets = secrets.into_iter().map(ClusterSecret::new);
    secrets.map(Arc::new).collect()
}

impl ClusterSecretStore {
    /// Creates the store of cluster secrets. `stored` are the secrets that [`read`] returned, and
    /// `current` is the fingerprint of the current secret in the replicated state.
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        threads: Arc<dyn Executor>,
        stored: Vec<Arc<ClusterSecret>>,
        current: watch::Receiver<Option<[u8; 16]>>,
        fault: watch::Sender<Option<Fault>>,
    ) -> Self {
        Self {
            disk,
            threads,
            current,
            stored: RwLock::new(stored),
            lost_fingerprint: Mutex::default(),
            write_lock: Mutex::new(()),
            fault,
        }
    }

    /// Whether the current secret is missing, but may still arrive from another member.
    pub(crate) fn is_fetching(&self) -> bool {
        let Some(current) = *self.current.borrow() else {
            return false;
        };
        self.get(current).is_none() && *self.lost_fingerprint.lock() != Some(current)
    }

    /// Records that no reachable member has this secret, so that [`is_fetching`](Self::is_fetching)
    /// returns false and the server can become ready. The directory works without the secret.
    pub(crate) fn mark_lost(&self, fingerprint: [u8; 16]) {
        *self.lost_fingerprint.lock() = Some(fingerprint);
    }

    /// Fingerprint of the current cluster secret, according to the replicated state. The receiver
    /// is notified of every change.
    pub(crate) fn current(&self) -> watch::Receiver<Option<[u8; 16]>> {
        self.current.clone()
    }

    /// Returns the secret with this fingerprint, if it is on this server's disk. Does not read the
    /// disk.
    pub(crate) fn get(&self, fingerprint: [u8; 16]) -> Option<Arc<ClusterSecret>> {
        let stored = self.stored.read();
        let mut stored = stored.iter();
        let found = stored.find(|secret| secret.fingerprint() == fingerprint);
        found.cloned()
    }

    pub(crate) fn all(&self) -> Vec<Arc<ClusterSecret>> {
        self.stored.read().clone()
    }

    /// Stores a secret. It is on disk when this returns. Stops the server if its disk fails.
    pub(crate) async fn add(self: &Arc<Self>, secret: ClusterSecret) -> Result<(), Fault> {
        let store = Arc::clone(self);
        let work = move || {
            let written = store.write(secret);
            if let Err(fault) = &written {
                store.fault.send_replace(Some(fault.clone()));
            }
            written
        };
        self.threads.run_in_pool(work).await?
    }

    /// Stores the secret with this fingerprint if a damaged or copied file in the data directory
    /// has it.
    pub(crate) async fn salvage(self: &Arc<Self>, fingerprint: [u8; 16]) -> Result<(), Fault> {
        let store = Arc::clone(self);
        let search = move || {
            // Keep `write` from changing the files during the search.
            let _guard = store.write_lock.lock();
            if store.get(fingerprint).is_some() {
                return None;
            }
            find(store.disk.secret_candidates(), fingerprint)
        };
        if let Some(secret) = self.threads.run_in_pool(search).await? {
            self.add(secret).await?;
            warn!(
                event = "secret_salvaged",
                "recovered the cluster secret from a damaged or copied file, and rewrote \
                 cluster-secrets"
            );
        }
        Ok(())
    }

    /// Adds a secret to the file, and only then to memory. Blocks on the disk.
    fn write(&self, secret: ClusterSecret) -> Result<(), Fault> {
        let _guard = self.write_lock.lock();
        if self.get(secret.fingerprint()).is_some() {
            return Ok(());
        }
        let mut secrets = self.all();
        secrets.insert(0, Arc::new(secret));
        // Keep the secrets that are in the file but not in memory: an admin may have restored the
        // file since this server started.
        for bytes in self.disk.cluster_secrets().unwrap_or_default() {
            if !secrets.iter().any(|secret| *secret.expose() == bytes) {
                secrets.push(Arc::new(ClusterSecret::new(bytes)));
            }
        }
        // If too many cluster secrets are stored, the oldest one is dropped, but never the current
        // one.
        let current = *self.current.borrow();
        let is_not_current = |secret: &Arc<ClusterSecret>| Some(secret.fingerprint()) != current;
        while secrets.len() > CLUSTER_SECRETS_MAX
            && let Some(oldest) = secrets.iter().rposition(is_not_current)
        {
            secrets.remove(oldest);
        }
        // Do not write secrets into a directory that has replaced this server's data directory.
        let in_place = self.disk.check_not_replaced();
        in_place.or_fault("looking for the data directory")?;
        let content: Vec<_> = secrets.iter().map(|secret| *secret.expose()).collect();
        let saved = self.disk.save_cluster_secrets(&content);
        saved.or_fault("writing the cluster secrets")?;
        *self.stored.write() = secrets;
        Ok(())
    }
}

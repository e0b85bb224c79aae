//! Keeps the recent logins of this server in a file, so that they outlive a restart.
//!
//! The file is not part of the data directory format. It is not synced, and a server can start
//! without it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use prost::Message as _;
use quorid_node::RecentLoginsResponse;
use quorid_runtime::seams::Executor;
use quorid_service::DirectoryService;
use tracing::warn;

const NAME: &str = "recent-logins";
/// Interval between saves, which bounds the logins lost in a crash.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);

/// The file with the recent logins.
pub(super) struct LoginFile {
    path: PathBuf,
    service: Arc<DirectoryService>,
    threads: Arc<dyn Executor>,
    /// The content of the file. The lock also serializes writers.
    content: Mutex<Vec<u8>>,
}

impl LoginFile {
    /// Reads the file before the server starts, so that its logins are there for the first request.
    pub(super) fn read(data_dir: &Path) -> RecentLoginsResponse {
        let path = data_dir.join(NAME);
        fs::read(&path)
            .and_then(|bytes| Ok(RecentLoginsResponse::decode(bytes.as_slice())?))
            .unwrap_or_else(|error| {
                if error.kind() != io::ErrorKind::NotFound {
                    warn!(
                        event = "recent_logins",
                        "cannot read {}: {error}",
                        path.display()
                    );
                }
                RecentLoginsResponse::default()
            })
    }

    /// Loads the `saved` logins into the service.
    pub(super) fn new(
        data_dir: &Path,
        saved: RecentLoginsResponse,
        service: Arc<DirectoryService>,
        threads: Arc<dyn Executor>,
    ) -> Arc<Self> {
        service.logins().load(&saved);
        Arc::new(Self {
            path: data_dir.join(NAME),
            service,
            threads,
            content: Mutex::new(saved.encode_to_vec()),
        })
    }

    pub(super) async fn save_regularly(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SAVE_INTERVAL).await;
            self.save().await;
        }
    }

    pub(super) async fn save(self: &Arc<Self>) {
        let file = Arc::clone(self);
        if let Ok(Err(error)) = self.threads.run_in_pool(move || file.write()).await {
            warn!(
                event = "recent_logins",
                "cannot write {}: {error}",
                self.path.display()
            );
        }
    }

    fn write(&self) -> anyhow::Result<()> {
        let mut content = self.content.lock();
        let bytes = self.service.logins().save()?.encode_to_vec();
        if bytes != *content {
            let partial = self.path.with_extension("partial");
            if let Err(error) = fs::write(&partial, &bytes) {
                // On a full disk, the log needs the space.
                fs::remove_file(&partial).ok();
                return Err(error.into());
            }
            fs::rename(partial, &self.path)?;
            *content = bytes;
        }
        Ok(())
    }
}

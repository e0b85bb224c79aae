//! The task that replicates this server's events, and keeps them in a file while it cannot.
//!
//! **Invariant:** an event is not proposed while the file has it without its request id. So the
//! next process may propose everything in the file, wherever this one has crashed.

mod files;
mod recent_logins;

use std::{path::Path, pin::pin, sync::Arc, time::Duration};

use quorid_runtime::seams::Executor;
use quorid_service::{Backlog, DirectoryService, ServiceError};
use tokio::{
    sync::{oneshot, watch},
    task::JoinHandle,
    time::{Instant, sleep},
};
use tracing::debug;

use self::files::Files;

/// Interval between saves while events cannot be replicated, which bounds the loss in a crash.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// Time for which a server that stops waits for the cluster to acknowledge its events.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(300);

/// Handle of the task. Dropping it ends the task as a crash would.
pub(super) struct EventReplication {
    stage: watch::Sender<Stage>,
    flushed: oneshot::Receiver<()>,
    task: JoinHandle<()>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Serving,
    Resigning,
    Stopping,
}

impl EventReplication {
    /// Loads the events that earlier processes have left in `data_dir`, and starts the task.
    /// Without a directory, nothing is saved.
    pub(super) async fn start(
        service: &Arc<DirectoryService>,
        threads: &Arc<dyn Executor>,
        data_dir: Option<&Path>,
    ) -> anyhow::Result<Self> {
        let files = Files::new(data_dir, Arc::clone(threads));
        // The caller's thread runs consensus, and the files can have 100,000 events.
        let replicator = threads.spawn(Replicator::load(Arc::clone(service), files));
        let replicator = replicator.await?;
        let (stage, stage_receiver) = watch::channel(Stage::Serving);
        let (flushed_sender, flushed) = oneshot::channel();
        let task = threads.spawn(replicator.run(stage_receiver, flushed_sender));
        Ok(Self {
            stage,
            flushed,
            task,
        })
    }

    /// Replicates the waiting events now, if that takes only a moment. Call it once.
    pub(super) async fn flush(&mut self) {
        self.stage.send_replace(Stage::Resigning);
        // An error means that the task has panicked, which leaves nothing to wait for.
        drop((&mut self.flushed).await);
    }

    /// Replicates the events of the last requests, or saves them for the next start.
    pub(super) async fn stop(&mut self) {
        self.stage.send_replace(Stage::Stopping);
        drop((&mut self.task).await);
    }
}

impl Drop for EventReplication {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Replicator {
    service: Arc<DirectoryService>,
    files: Files,
}

impl Replicator {
    async fn load(service: Arc<DirectoryService>, mut files: Files) -> Self {
        let logins = files.read_recent_logins().await;
        let backlog = files.read_backlog().await;
        service.events().take_over(&logins);
        service.events().restore(backlog);
        Self { service, files }
    }

    async fn run(mut self, mut stage: watch::Receiver<Stage>, flushed: oneshot::Sender<()>) {
        self.replicate_until(Stage::Resigning, &mut stage).await;
        self.replicate(sleep(FLUSH_TIMEOUT)).await;
        let _ = flushed.send(());

        self.replicate_until(Stage::Stopping, &mut stage).await;
        self.service.events().report_gaps();
        self.replicate(sleep(FLUSH_TIMEOUT)).await;
        self.save().await;
    }

    async fn replicate_until(&mut self, end: Stage, stage: &mut watch::Receiver<Stage>) {
        let mut next_save = None;
        loop {
            if self.replicate(reached(stage, end)).await {
                next_save = None;
            } else if *next_save.get_or_insert(Instant::now() + SAVE_INTERVAL) <= Instant::now() {
                self.save().await;
                next_save = None;
            }
            tokio::select! {
                biased;
                () = reached(stage, end) => return,
                () = self.service.events().wait_until_due() => {}
            }
        }
    }

    /// Returns whether all events that were waiting are in the log now. `interruption` ends the
    /// waits for the cluster, but no write of a file, which could otherwise overtake a later one.
    async fn replicate(&mut self, interruption: impl Future<Output = ()>) -> bool {
        let mut interruption = pin!(interruption);
        let events = self.service.events();
        if unless(interruption.as_mut(), events.seal()).await != Some(true) {
            return false;
        }
        if self.files.has_waiting_events() {
            let backlog = Backlog {
                batches: events.backlog().batches,
                waiting: Vec::new(),
            };
            self.files.save_backlog(backlog).await;
        }
        // A file that cannot be replaced has to go, or a crash would repeat its events.
        if self.files.has_waiting_events() {
            self.files.save_backlog(Backlog::default()).await;
        }
        if unless(interruption, events.send()).await.is_none() {
            return false;
        }
        self.files.remove_all().await;
        true
    }

    async fn save(&mut self) {
        let backlog = self.service.events().backlog();
        self.files.save_backlog(backlog).await;
    }
}

/// Waits for a stage, or forever if the handle is gone and has aborted the task.
async fn reached(stage: &mut watch::Receiver<Stage>, wanted: Stage) {
    let is_dropped = stage.wait_for(|stage| *stage >= wanted).await.is_err();
    if is_dropped {
        std::future::pending::<()>().await;
    }
}

/// Runs a step. Returns `None` if it fails or is interrupted.
async fn unless<T>(
    interruption: impl Future<Output = ()>,
    step: impl Future<Output = Result<T, ServiceError>>,
) -> Option<T> {
    tokio::select! {
        biased;
        () = interruption => None,
        result = step => result.inspect_err(|error| debug!("events are sent later: {error}")).ok(),
    }
}

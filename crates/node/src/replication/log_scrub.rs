//! Looks for damage in the log of a running server, and removes it.
//!
//! The server has its vote in memory, and the effect of applied entries in its state. So it needs
//! no damaged file: it writes a checkpoint and purges the log beyond that file. A follower that
//! lacks these entries gets a snapshot.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use openraft::errors::Fatal;
use quorid_storage::LogDamage;
use tokio::time::sleep;
use tracing::{error, info};

use crate::{
    NodeParts,
    types::{RaftEngine, TypeConfig},
};

/// Checks the next part of the log after each `compare_interval`. A damaged file is counted and
/// logged once, but `scrub` returns it in every round until it has been purged.
pub(crate) async fn run(parts: Arc<NodeParts>) {
    let interval = parts.config.compare_interval;
    let mut reported_file = None;
    loop {
        sleep(interval).await;
        let log = Arc::clone(&parts.log);
        // A log that cannot be written stops the engine, which reports that.
        let Ok(Ok(damage)) = parts.threads.run_in_pool(move || log.scrub()).await else {
            return;
        };
        let Some(LogDamage { file, error, last }) = damage else {
            // If a file was reported earlier, it has been purged by now.
            if reported_file.take().is_some() {
                info!(
                    event = "log_mended",
                    "repaired the damaged log; no data was lost"
                );
            }
            continue;
        };
        if reported_file.as_ref() != Some(&file) {
            parts.damaged_log_files.fetch_add(1, Ordering::Relaxed);
            let file = reported_file.insert(file).display();
            error!(
                event = "log_damaged",
                %file,
                %error,
                "log file {file} is damaged: {error}; keep this server running so that it can \
                 replace the file with a checkpoint; then create a backup and test the disk"
            );
        }
        // Purging up to `last`, the damaged file's last entry, normally removes the file. But if
        // `last` was truncated, only purging an entry from a later term does. So each round purges
        // at least one more entry than is purged already.
        let first_unpurged = parts.log.state().purged.map_or(0, |at| at.index + 1);
        let index = last.map_or(0, |at| at.index).max(first_unpurged);
        if purge(&parts.raft, index, interval).await.is_err() {
            return;
        }
    }
}

/// Asks the engine to purge the log up to this index, or as far as it is applied.
async fn purge(
    raft: &RaftEngine,
    index: u64,
    time_limit: Duration,
) -> Result<(), Fatal<TypeConfig>> {
    // To build a snapshot for the engine, the state machine writes a checkpoint.
    raft.trigger().snapshot().await?;
    // The engine purges only entries that its last snapshot includes, so wait for the checkpoint
    // that was just triggered. After a time-out, the next round purges the rest.
    let _ = raft
        .wait(Some(time_limit))
        .metrics(
            |metrics| metrics.snapshot.is_some_and(|at| at.index >= index),
            "a checkpoint",
        )
        .await;
    raft.trigger().purge_log(index).await
}

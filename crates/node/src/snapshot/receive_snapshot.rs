//! Receives snapshots from the leader.

use std::{sync::Arc, time::Duration};

use openraft::raft::SnapshotResponse;
use quorid_directory::FeatureLevel;
use quorid_runtime::seams::Executor;
use quorid_state::DirectoryStore;
use tokio::time::timeout;
use tonic::{Status, Streaming};
use tracing::info;

use super::SnapshotReceiver;
use crate::{
    peer::{
        peer_service::{IntoGrpcStatus as _, RunningRaftEngine},
        wire::proto::{self, snapshot_part::Part},
    },
    types::{RaftSnapshot, RaftVote, TypeConfig},
};

/// Timeout for the next part of a snapshot. A part of 256 KiB needs this long at 70 kbit/s.
const SNAPSHOT_PART_TIMEOUT: Duration = Duration::from_secs(30);

/// Receives a snapshot and installs it, if `check` accepts it and the leader's vote. Only one
/// snapshot is received at a time; further ones wait.
pub(crate) async fn receive(
    engine: &RunningRaftEngine,
    check: impl FnOnce(&RaftVote, &RaftSnapshot) -> Result<(), Status> + Send + 'static,
    supports: FeatureLevel,
    parts: Streaming<proto::SnapshotPart>,
) -> Result<SnapshotResponse<TypeConfig>, Status> {
    let raft = engine.raft.clone();
    let threads = &*engine.threads;
    let guard = Arc::clone(&engine.snapshot_lock).lock_owned().await;
    let why = "the leader's log no longer has the entries that this server is missing";
    let (vote, snapshot) = load(
        &engine.store,
        threads,
        supports,
        parts,
        /* revision_min */ 0,
        why,
    )
    .await?;
    let check = move || check(&vote, &snapshot).map(|()| snapshot);
    let snapshot = threads.run_in_pool(check).await.or_internal()??;
    // Once the installation of a snapshot has started, it is completed even if the leader cancels
    // the call. The next snapshot waits for it.
    let install = tokio::spawn(async move {
        let response = raft.install_full_snapshot(vote, snapshot).await;
        drop(guard);
        response.or_unavailable()
    });
    install.await.or_internal()?
}

/// Receives a snapshot into a second file beside the state file. Returns an error if the snapshot
/// is older than `revision_min`. `why` is the reason for the transfer, for the log line.
pub(crate) async fn load(
    store: &Arc<DirectoryStore>,
    threads: &dyn Executor,
    supports: FeatureLevel,
    mut parts: Streaming<proto::SnapshotPart>,
    revision_min: u64,
    why: &str,
) -> Result<(RaftVote, RaftSnapshot), Status> {
    let Some(Part::Head(head)) = next_part(&mut parts).await? else {
        return Err(Status::invalid_argument(
            "a snapshot must begin with its header",
        ));
    };
    let store = Arc::clone(store);
    let begin = move || SnapshotReceiver::begin(&store, supports, head);
    let mut receiver = threads.run_in_pool(begin).await.or_internal()??;
    if receiver.revision() < revision_min {
        let actual = receiver.revision();
        return Err(Status::failed_precondition(format!(
            "it is behind: it is at revision {actual}, but revision {revision_min} is required"
        )));
    }
    info!(
        event = "snapshot_receiving",
        revision = receiver.revision(),
        "receiving a snapshot: {why}"
    );
    let tail = loop {
        match next_part(&mut parts).await? {
            Some(Part::Chunk(chunk)) => {
                let add = move || receiver.add(chunk).map(|()| receiver);
                receiver = threads.run_in_pool(add).await.or_internal()??;
            }
            Some(Part::Tail(tail)) => break tail,
            Some(Part::Head(_)) | None => {
                return Err(Status::data_loss(
                    "the snapshot ended before its final part",
                ));
            }
        }
    };
    let finish = move || receiver.finish(tail);
    threads.run_in_pool(finish).await.or_internal()?
}

async fn next_part(parts: &mut Streaming<proto::SnapshotPart>) -> Result<Option<Part>, Status> {
    match timeout(SNAPSHOT_PART_TIMEOUT, parts.message()).await {
        Ok(part) => Ok(part?.and_then(|part| part.part)),
        Err(_) => Err(Status::deadline_exceeded(
            "the next part of the snapshot did not arrive in time",
        )),
    }
}

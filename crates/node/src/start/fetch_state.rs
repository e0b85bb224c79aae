//! Opens the directory's state when the server starts. A damaged state is renamed. If the log
//! cannot restore the state, the server fetches it from another member.

use std::{io, sync::Arc, time::Duration};

use quorid_net::named_server::NamedServer;
use quorid_state::DirectoryStore;
use quorid_storage::{
    Disk, DurableRaftLog, Fault, LogCoverage, RaftLogSummary, ServerIdentity, StateStore,
    StateStoreOptions, StoredRaftVote,
};
use tokio::time::{Instant, sleep};
use tonic::Status;
use tracing::{error, info, warn};

use super::{
    ServerStartError,
    bootstrap::{self, status_text},
};
use crate::{
    ClusterNodeConfig,
    peer::{network::PeerClientFactory, peer_service::IntoGrpcStatus as _, wire::proto},
    replication::log_store::write_durably,
    snapshot::{RaftSnapshotData, receive_snapshot, send_snapshot::SNAPSHOT_PING_TIMEOUT},
};

/// Pause between two rounds in which a server asks all other members for the directory's state.
const ROUND_PAUSE: Duration = Duration::from_millis(500);
/// Interval of the log lines of a server that waits for another member to send the directory's
/// state.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Opens the directory's state on disk. A damaged state file is renamed, and an empty state takes
/// its place. The damaged file is kept until the server has a complete state again.
pub(crate) fn open(
    disk: &Arc<dyn Disk>,
    options: &StateStoreOptions,
) -> Result<DirectoryStore, Fault> {
    let open = || DirectoryStore::open(Arc::clone(disk), options.clone());
    match open() {
        Err(damage) if damage.is_damage() => {
            error!(
                event = "state_damaged",
                error = %damage,
                "this server's state is damaged and has been moved aside"
            );
            StateStore::rename_damaged_state(&**disk)?;
            open()
        }
        opened => opened,
    }
}

/// Fetches the directory's state from another member if log entries are missing between this
/// server's state and the beginning of its log. Waits until a member can send the state.
pub(crate) async fn complete(
    config: &ClusterNodeConfig,
    identity: &ServerIdentity,
    log: &RaftLogSummary,
    store: &Arc<DirectoryStore>,
    peers: &PeerClientFactory,
) -> Result<(), ServerStartError> {
    match store.durable().log_coverage(log.last, log.purged) {
        LogCoverage::StateBehind => {}
        // With `LogBehind`, `StartRefusal::check_log` has already stopped the startup.
        LogCoverage::Whole | LogCoverage::LogBehind => return Ok(()),
    }
    let purged = log.purged.map_or(0, |at| at.index);
    let others = others(config, identity);
    if others.is_empty() {
        return Err(ServerStartError::StateGone { purged });
    }
    let mut reported_at = None::<Instant>;
    loop {
        let mut failures = Vec::new();
        for other in &others {
            match fetch(config, identity, other, purged, store, peers).await {
                Ok(()) => {
                    info!(
                        event = "state_fetched",
                        revision = store.durable().applied.map_or(0, |at| at.index),
                        "fetched the state from {}",
                        other.name
                    );
                    return Ok(());
                }
                Err(status) => failures.push(format!(
                    "{} at {}: {}",
                    other.name,
                    other.peer_address,
                    status_text(&status)
                )),
            }
        }
        if reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL) {
            warn!(
                event = "state_missing",
                "this server's state is missing and cannot be rebuilt from its log; waiting for \
                 another server to send the state: {}",
                failures.join("; ")
            );
            reported_at = Some(Instant::now());
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// After a snapshot was fetched, removes the log entries from its index on if the log ends in an
/// older term than the snapshot. Such entries were never committed, and the Raft engine would
/// report the log as corrupted.
pub(crate) async fn truncate_superseded(
    log: &dyn DurableRaftLog,
    store: &DirectoryStore,
) -> io::Result<()> {
    let Some((last, applied)) = log.state().last.zip(store.durable().applied) else {
        return Ok(());
    };
    let ends_in_older_term = last.term < applied.term;
    let reaches_snapshot = last.index >= applied.index;
    if ends_in_older_term && reaches_snapshot {
        write_durably(|done| log.truncate(applied.index, done)).await?;
    }
    Ok(())
}

/// Raises this server's vote to the term of a fetched snapshot. The Raft engine moves the log up to
/// the snapshot, and a server whose vote is older than its log could follow a deposed leader.
///
/// The server votes for itself, like a candidate that has crashed: it supports nobody else in this
/// term, and follows the term's leader. A log that has no vote yet is left as it is.
pub(crate) async fn raise_vote(
    log: &dyn DurableRaftLog,
    store: &DirectoryStore,
    server_id: u64,
) -> io::Result<()> {
    let term = store.durable().applied.map_or(0, |applied| applied.term);
    if log.state().vote.is_none_or(|vote| vote.term >= term) {
        return Ok(());
    }
    let vote = StoredRaftVote {
        term,
        candidate: server_id,
        committed: false,
    };
    write_durably(|done| log.save_vote(vote, done)).await
}

/// The members that may have a complete state of the directory, without this server: first those
/// in its identity file, then the configured initial servers.
fn others(config: &ClusterNodeConfig, identity: &ServerIdentity) -> Vec<NamedServer> {
    let known = identity.members.iter().map(NamedServer::from);
    let mut others: Vec<NamedServer> = known
        .filter(|member| member.name != config.own.name)
        .collect();
    for initial in config.others() {
        if !others.contains(initial) {
            others.push(initial.clone());
        }
    }
    others
}

/// Fetches a snapshot of at least `revision_min` from one member, and installs it.
async fn fetch(
    config: &ClusterNodeConfig,
    identity: &ServerIdentity,
    from: &NamedServer,
    revision_min: u64,
    store: &Arc<DirectoryStore>,
    peers: &PeerClientFactory,
) -> Result<(), Status> {
    let hello = bootstrap::hello(config, peers.standing().dialer(), from).await?;
    if hello.cluster_id != identity.cluster_id {
        return Err(Status::failed_precondition("it is in another cluster"));
    }
    // `roll` is the other server's list of members, with their progress.
    if let Some(members) = hello.roll {
        peers.registry().update_from_peer(members);
    }
    let mut client = peers.bulk_client(hello.server_id, from, SNAPSHOT_PING_TIMEOUT);
    let request = proto::FetchSnapshotRequest {};
    let parts = client.fetch_snapshot(request).await?.into_inner();
    let threads = &**peers.threads();
    let why = "this server's own state is damaged or missing";
    let (_, snapshot) =
        receive_snapshot::load(store, threads, config.supports, parts, revision_min, why).await?;
    match snapshot.snapshot {
        RaftSnapshotData::Incoming(loaded) => store.install(*loaded).map(drop).or_internal(),
        RaftSnapshotData::Checkpoint | RaftSnapshotData::Outgoing(_) => {
            Err(Status::internal("the received data is not a snapshot"))
        }
    }
}

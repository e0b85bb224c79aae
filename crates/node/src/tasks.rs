//! Background tasks of a server in the cluster, such as checkpoints and checks of its disk.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use openraft::{
    ChangeMembers, ServerState, async_runtime::watch::WatchReceiver as _, errors::Fatal,
};
use quorid_net::named_server::NamedServer;
use quorid_runtime::seams::Executor;
use quorid_state::DirectoryStore;
use quorid_storage::{Disk, Fault, IntoStorageFault as _, StateScrubProgress, StateStore};
use tokio::{
    sync::watch,
    task::{JoinError, JoinSet},
    time::{MissedTickBehavior, interval, timeout},
};
use tracing::{debug, error, info, warn};

use super::{
    membership::member_registry::ClusterMemberRegistry,
    metrics::{Pick as _, RoleWatch},
    replication::checkpoints::CheckpointWriter,
    start::own_identity::OwnServerIdentityStore,
    types::{RaftEngine, RaftMember, TypeConfig},
};

/// Number of bytes that the server reads from its state at a time to find disk damage. With the
/// pause after each step, a state of 1 GB takes less than an hour, at 0.5 % of a core.
const SCRUB_BYTES: usize = 512 << 10;
const SCRUB_PAUSE: Duration = Duration::from_secs(1);

/// Pause before a leader retries to write the new addresses of members to the log.
const MOVES_RETRY: Duration = Duration::from_secs(1);

/// Interval at which a server checks that its data directory was not removed or replaced.
const DATA_DIR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Writes checkpoints of the directory's state: at the latest `every` after a change, and earlier
/// after many changes. They continue until no rows are deferred, because their journal may have
/// purged values.
pub(super) async fn make_checkpoints(
    store: Arc<DirectoryStore>,
    checkpoints: CheckpointWriter,
    raft: RaftEngine,
    every: Duration,
    threads: Arc<dyn Executor>,
    fault: watch::Sender<Option<Fault>>,
) {
    let mut timer = interval(every);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = timer.tick() => {}
            () = store.checkpoint_due() => timer.reset(),
        }
        let applied = raft
            .metrics()
            .pick(|now| now.last_applied)
            .map(|last| last.index);
        if applied <= store.durable().applied.map(|at| at.index) {
            let store = Arc::clone(&store);
            if let Ok(false) = threads.run_in_pool(move || store.has_deferred_rows()).await {
                continue;
            }
        }
        match checkpoints.write().await {
            Ok(durable) => {
                let revision = durable.applied.map_or(0, |at| at.index);
                debug!(
                    event = "checkpoint",
                    revision, "checkpoint at revision {revision}"
                );
            }
            // `watch_state` stops the server, after it has renamed the file.
            Err(_) if store.damaged().now_or_never().is_some() => return,
            Err(error) => {
                error!(event = "fault", %error, "a checkpoint failed");
                fault.send_replace(Some(error));
                return;
            }
        }
    }
}

/// Stores the members of the cluster, with the log entries and votes that each has acknowledged, in
/// the server's identity file. Does so after each change or start of a member and at regular
/// intervals, once the log has an entry.
pub(super) async fn note_members(
    raft: RaftEngine,
    mut metrics: RoleWatch,
    own: Arc<OwnServerIdentityStore>,
    roll: Arc<ClusterMemberRegistry>,
    (configured, every): (NamedServer, Duration),
    threads: Arc<dyn Executor>,
    fault: watch::Sender<Option<Fault>>,
) {
    let mut progress = raft.metrics();
    while progress.pick(|now| now.last_log_index).is_none() {
        if progress.changed().await.is_err() {
            return;
        }
    }
    let mut known = None::<NamedServer>;
    loop {
        let (effective, committed) = metrics.pick(|metrics| {
            (
                Arc::clone(&metrics.membership_config),
                Arc::clone(&metrics.committed_membership_config),
            )
        });
        roll.note_members(&effective, &committed);
        let (member_as_of, members) = roll.to_remember();
        let found = members.iter().find(|member| member.name == configured.name);
        let found = found.map(NamedServer::from);
        if found != known {
            warn_if_address_differs(found.as_ref(), &configured);
            known = found;
        }
        let own = Arc::clone(&own);
        let noted = threads.run_in_pool(move || own.note_members(member_as_of, members));
        match noted.await {
            Ok(Ok(())) => {}
            Ok(Err(failed)) => {
                fault.send_replace(Some(failed));
                return;
            }
            Err(_) => return,
        }
        tokio::select! {
            changed = timeout(every, metrics.changed()) => if let Ok(Err(_)) = changed {
                return;
            },
            () = roll.wait_new_start() => {}
        }
    }
}

/// Writes new addresses of members to the log once this server leads. An admin has set the
/// addresses while all servers were stopped.
pub(super) async fn note_moves(
    raft: RaftEngine,
    mut metrics: RoleWatch,
    roll: Arc<ClusterMemberRegistry>,
) {
    loop {
        let moved = roll.moved();
        if moved.is_empty() {
            return;
        }
        let (leads, members) = metrics.pick(|now| {
            let leads = now.state == ServerState::Leader;
            (leads, Arc::clone(&now.membership_config))
        });
        if leads {
            let nodes = members.membership().nodes();
            let moved: BTreeMap<u64, RaftMember> = nodes
                .filter_map(|(id, known)| {
                    let (server, level) = (moved.get(id)?.clone(), known.level);
                    Some((*id, RaftMember { server, level }))
                })
                .collect();
            let change = ChangeMembers::SetNodes(moved);
            match raft.change_membership(change, true).await {
                Ok(_) => info!(
                    event = "members_moved",
                    "recorded the new member addresses in the log"
                ),
                // An admin may be changing the cluster's membership at the same time, so the
                // server tries again later.
                Err(error) => debug!("the members' new addresses are not in the log yet: {error}"),
            }
        }
        if let Ok(Err(_)) = timeout(MOVES_RETRY, metrics.changed()).await {
            return;
        }
    }
}

/// Stops this server when it must not be a member of the cluster any more: it was removed, has lost
/// data that it acknowledged, or has changes that the cluster lacks.
pub(super) async fn watch_membership(
    own: Arc<OwnServerIdentityStore>,
    roll: Arc<ClusterMemberRegistry>,
    fault: watch::Sender<Option<Fault>>,
) {
    let why = roll.wait_membership_end().await;
    let hint = why.hint().unwrap_or_default();
    error!(
        event = "refused",
        "{why}; this server is stopping; try: {hint}"
    );
    if let Err(error) = own.note_end(&why) {
        error!(event = "fault", %error, "failed to record on disk that this server must not start \
            again");
    }
    fault.send_replace(Some(Fault::new("continuing as a member", why)));
}

/// Warns the admin if the cluster knows this server at other addresses than those in the server's
/// configuration.
fn warn_if_address_differs(known: Option<&NamedServer>, configured: &NamedServer) {
    if let Some(known) = known.filter(|known| *known != configured) {
        let NamedServer {
            name,
            client_address,
            peer_address,
        } = configured;
        warn!(
            event = "address_differs",
            "this server is registered in the cluster as {known}, but its configuration says \
             {configured}; other servers and clients use the registered addresses; correct the \
             configuration, or try: quorid cluster move {name} --client-address {client_address} \
             --peer-address {peer_address}"
        );
    }
}

/// Reads the whole state of the directory from disk in small steps, again and again, to find
/// damage. [`watch_state`] stops the server if there is any.
pub(super) async fn scrub(store: Arc<DirectoryStore>, threads: Arc<dyn Executor>) {
    let mut timer = interval(SCRUB_PAUSE);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut scrub = StateScrubProgress::new(&store);
    loop {
        timer.tick().await;
        let state = Arc::clone(&store);
        let read = move || scrub.read_on(&state, SCRUB_BYTES).map(|done| (done, scrub));
        let Ok(Ok((done, rest))) = threads.run_in_pool(read).await else {
            return;
        };
        scrub = if done {
            StateScrubProgress::new(&store)
        } else {
            rest
        };
    }
}

/// Stops this server when its state on disk is damaged, and renames the state file. At the next
/// start, the server fetches the state from another member.
pub(super) async fn watch_state(
    store: Arc<DirectoryStore>,
    disk: Arc<dyn Disk>,
    fault: watch::Sender<Option<Fault>>,
) {
    let damage = store.damaged().await;
    error!(
        event = "state_damaged",
        error = %damage,
        "this server's state is damaged; stopping; at the next start, the server will try to \
         rebuild the state from its log or fetch it from another server"
    );
    if let Err(error) = StateStore::rename_damaged_state(&*disk) {
        error!(event = "fault", %error, "could not rename the damaged state file");
    }
    fault.send_replace(Some(damage));
}

/// Stops this server when its data directory is removed or replaced. Everything that the server
/// wrote after that would be lost when the process ends.
pub(super) async fn watch_data_directory(
    disk: Arc<dyn Disk>,
    threads: Arc<dyn Executor>,
    fault: watch::Sender<Option<Fault>>,
) {
    let mut timer = interval(DATA_DIR_CHECK_INTERVAL);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        timer.tick().await;
        let checked = Arc::clone(&disk);
        let checked = threads.run_in_pool(move || {
            checked
                .check_not_replaced()
                .or_fault("looking for the data directory")
        });
        match checked.await {
            Ok(Ok(())) => {}
            Ok(Err(gone)) => {
                error!(
                    event = "data_directory_gone",
                    error = %gone,
                    "the data directory was removed or replaced while this server was running; \
                     stopping"
                );
                fault.send_replace(Some(gone));
                return;
            }
            Err(_) => return,
        }
    }
}

/// Stops this server when the Raft engine stops, as it does after the first disk error.
pub(super) async fn watch_engine(
    raft: RaftEngine,
    stopped: impl Future<Output = ()>,
    store: Arc<DirectoryStore>,
    fault: watch::Sender<Option<Fault>>,
) {
    stopped.await;
    // The Raft engine has stopped because the state is damaged, which `watch_state` reports.
    if store.damaged().now_or_never().is_some() {
        return;
    }
    let state = raft.metrics().pick(|now| now.running_state.clone());
    match state {
        // A shutdown ends this task first. So `Stopped` means that applying commands has panicked.
        Ok(()) | Err(Fatal::Stopped) => {
            let panicked = Fatal::<TypeConfig>::Panicked;
            fault.send_replace(Some(Fault::new("running the consensus engine", panicked)));
        }
        Err(fatal) => {
            error!(event = "fault", error = %fatal, "the consensus engine stopped");
            fault.send_replace(Some(Fault::new("running the consensus engine", fatal)));
        }
    }
}

/// Stops this server when one of its background tasks panics. Without the task, the server would
/// look healthy and not do all of its work.
pub(super) async fn supervise(mut tasks: JoinSet<()>, fault: watch::Sender<Option<Fault>>) {
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended
            && error.is_panic()
        {
            error!(event = "fault", %error, "a server task panicked");
            fault.send_replace(Some(Fault::new("running the server", error)));
        }
    }
}

/// Whether the server has stopped because the Raft engine or a background task has panicked.
pub fn is_panic(fault: &Fault) -> bool {
    let why = fault.why();
    why.is::<JoinError>() || matches!(why.downcast_ref(), Some(Fatal::<TypeConfig>::Panicked))
}

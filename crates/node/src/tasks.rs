//! Background tasks of a server in the cluster, such as checkpoints and checks of its disk.
//!
//! A *checkpoint* makes the applied state durable. A task stops the server with `parts.fail`.
//!
//! `run_in_pool` wraps the result of its work in another one, which is an error if the work has
//! panicked or the server shuts down. `pick` copies a value out of the engine's current metrics.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use openraft::{
    ChangeMembers, ServerState, async_runtime::watch::WatchReceiver as _, errors::Fatal,
};
use quorid_net::named_server::NamedServer;
use quorid_storage::{Fault, IntoStorageFault as _, StateScrubProgress, StateStore};
use tokio::{
    sync::watch,
    task::{JoinError, JoinSet},
    time::{Interval, MissedTickBehavior, interval, timeout},
};
use tracing::{debug, error, info, warn};

use super::{
    NodeParts,
    metrics::Pick as _,
    types::{RaftMember, TypeConfig},
};

/// Number of bytes that the server reads from its state at a time to find disk damage. With the
/// pause after each step, a state of 1 GB takes less than an hour, at 0.5 % of a core.
const SCRUB_BYTES: usize = 512 << 10;
const SCRUB_PAUSE: Duration = Duration::from_secs(1);

/// Pause before a leader retries to write the new addresses of members to the log.
const MOVES_RETRY: Duration = Duration::from_secs(1);

/// Interval at which a server checks that its data directory was not removed or replaced.
const DATA_DIR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Creates a timer that does not catch up on the ticks that it has missed.
pub(crate) fn ticker(period: Duration) -> Interval {
    let mut timer = interval(period);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    timer
}

/// Waits until a channel has a value. Never completes if the channel is closed without one.
pub(crate) async fn first_value<T: Clone>(mut channel: watch::Receiver<Option<T>>) -> T {
    loop {
        if let Some(value) = channel.borrow_and_update().clone() {
            return value;
        }
        if channel.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Writes checkpoints of the directory's state: at the latest `checkpoint_interval` after a change,
/// and earlier after many changes. *Deferred* rows wait for a checkpoint to merge them into their
/// tables. Checkpoints continue until none are left, because the journal of deferred rows may still
/// contain values that were purged.
pub(super) async fn make_checkpoints(parts: Arc<NodeParts>) {
    let store = &parts.store;
    let mut timer = ticker(parts.config.checkpoint_interval);
    loop {
        tokio::select! {
            _ = timer.tick() => {}
            () = store.checkpoint_due() => timer.reset(),
        }
        let applied = parts.raft.metrics().pick(|now| now.last_applied);
        // Skip the checkpoint if nothing was applied since the last one, and no rows are deferred.
        let checkpointed = store.durable().applied.map(|at| at.index);
        if applied.map(|last| last.index) <= checkpointed {
            let store = Arc::clone(store);
            let has_deferred_rows = move || store.has_deferred_rows();
            if let Ok(false) = parts.threads.run_in_pool(has_deferred_rows).await {
                continue;
            }
        }
        match parts.checkpoints.write().await {
            Ok(durable) => {
                let revision = durable.applied.map_or(0, |at| at.index);
                debug!(
                    event = "checkpoint",
                    revision, "checkpoint at revision {revision}"
                );
            }
            // `watch_state` stops the server, after it has renamed the file.
            Err(_) if is_state_damaged(&parts) => return,
            Err(error) => {
                error!(event = "fault", %error, "a checkpoint failed");
                parts.fail(error);
                return;
            }
        }
    }
}

/// Stores the members of the cluster, with the log entries and votes that each has acknowledged, in
/// the server's identity file. Does so after each change or start of a member and at regular
/// intervals, once the log has an entry.
pub(super) async fn note_members(parts: Arc<NodeParts>) {
    let registry = &parts.local.registry;
    let configured = &parts.config.own;
    let mut role = parts.role.clone();
    let mut progress = parts.raft.metrics();
    while progress.pick(|now| now.last_log_index).is_none() {
        if progress.changed().await.is_err() {
            return;
        }
    }
    let mut last_registered = None::<NamedServer>;
    loop {
        let (effective, committed) = role.pick(|now| {
            let effective = Arc::clone(&now.membership_config);
            (effective, Arc::clone(&now.committed_membership_config))
        });
        // Update the members in memory, then save them in the identity file.
        registry.note_members(&effective, &committed);
        let (member_as_of, members) = registry.identity_members();
        let registered = members.iter().find(|member| member.name == configured.name);
        let registered = registered.map(NamedServer::from);
        if registered != last_registered {
            warn_if_address_differs(registered.as_ref(), configured);
            last_registered = registered;
        }
        let identity = Arc::clone(&parts.local.identity);
        let save = move || identity.note_members(member_as_of, members);
        match parts.threads.run_in_pool(save).await {
            Ok(Ok(())) => {}
            Ok(Err(fault)) => return parts.fail(fault),
            Err(_) => return,
        }
        let save_interval = parts.config.compare_interval;
        tokio::select! {
            // `Ok(Err(_))` means that the Raft engine has stopped. A timeout just saves again.
            changed = timeout(save_interval, role.changed()) => if let Ok(Err(_)) = changed {
                return;
            },
            () = registry.wait_new_start() => {}
        }
    }
}

/// Writes new addresses of members to the log once this server leads. An admin has set the
/// addresses while all servers were stopped. The task ends when the log has all of them.
pub(super) async fn commit_moves(parts: Arc<NodeParts>) {
    let mut role = parts.role.clone();
    loop {
        let moved = parts.local.registry.moved();
        if moved.is_empty() {
            return;
        }
        let (leads, members) = role.pick(|now| {
            let leads = now.state == ServerState::Leader;
            (leads, Arc::clone(&now.membership_config))
        });
        if leads {
            let nodes = members.membership().nodes();
            let updated: BTreeMap<u64, RaftMember> = nodes
                .filter_map(|(id, known)| {
                    let server = moved.get(id)?.clone();
                    let level = known.level;
                    Some((*id, RaftMember { server, level }))
                })
                .collect();
            let change = ChangeMembers::SetNodes(updated);
            match parts
                .raft
                .change_membership(change, /* retain */ true)
                .await
            {
                Ok(_) => info!(
                    event = "members_moved",
                    "recorded the new member addresses in the log"
                ),
                // An admin may be changing the cluster's membership at the same time, so the
                // server tries again later.
                Err(error) => debug!("the members' new addresses are not in the log yet: {error}"),
            }
        }
        if let Ok(Err(_engine_stopped)) = timeout(MOVES_RETRY, role.changed()).await {
            return;
        }
    }
}

/// Stops this server when it must not be a member of the cluster any more: it was removed, has lost
/// data that it acknowledged, or has changes that the cluster lacks.
pub(super) async fn watch_membership(parts: Arc<NodeParts>) {
    let why = parts.local.registry.wait_membership_end().await;
    let hint = why.hint().unwrap_or_default();
    error!(
        event = "refused",
        "{why}; this server is stopping; try: {hint}"
    );
    if let Err(error) = parts.local.identity.note_end(&why) {
        error!(event = "fault", %error, "failed to record on disk that this server must not start \
            again");
    }
    parts.fail(Fault::new("continuing as a member", why));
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
pub(super) async fn scrub(parts: Arc<NodeParts>) {
    let store = &parts.store;
    let mut timer = ticker(SCRUB_PAUSE);
    let mut scrub = StateScrubProgress::new(store);
    loop {
        timer.tick().await;
        let state = Arc::clone(store);
        // The closure takes the progress to the pool, and hands it back as `rest`. `done` means
        // that this pass has reached the end of the state.
        let read = move || scrub.advance(&state, SCRUB_BYTES).map(|done| (done, scrub));
        let Ok(Ok((done, rest))) = parts.threads.run_in_pool(read).await else {
            return;
        };
        scrub = if done {
            StateScrubProgress::new(store)
        } else {
            rest
        };
    }
}

/// Stops this server when its state on disk is damaged, and renames the state file. At the next
/// start, the server fetches the state from another member.
pub(super) async fn watch_state(parts: Arc<NodeParts>) {
    let damage = parts.store.damaged().await;
    error!(
        event = "state_damaged",
        error = %damage,
        "this server's state is damaged; stopping; at the next start, the server will try to \
         rebuild the state from its log or fetch it from another server"
    );
    if let Err(error) = StateStore::rename_damaged_state(&*parts.disk) {
        error!(event = "fault", %error, "could not rename the damaged state file");
    }
    parts.fail(damage);
}

/// Whether damage has been found in the state so far. Does not wait.
fn is_state_damaged(parts: &NodeParts) -> bool {
    parts.store.damaged().now_or_never().is_some()
}

/// Stops this server when its data directory is removed or replaced. Everything that the server
/// wrote after that would be lost when the process ends.
pub(super) async fn watch_data_directory(parts: Arc<NodeParts>) {
    let mut timer = ticker(DATA_DIR_CHECK_INTERVAL);
    loop {
        timer.tick().await;
        let disk = Arc::clone(&parts.disk);
        let check = move || {
            disk.check_not_replaced()
                .or_fault("looking for the data directory")
        };
        match parts.threads.run_in_pool(check).await {
            Ok(Ok(())) => {}
            Ok(Err(fault)) => {
                error!(
                    event = "data_directory_gone",
                    error = %fault,
                    "the data directory was removed or replaced while this server was running; \
                     stopping"
                );
                parts.fail(fault);
                return;
            }
            Err(_) => return,
        }
    }
}

/// Stops this server when the Raft engine stops, as it does after the first disk error.
pub(super) async fn watch_engine(parts: Arc<NodeParts>, stopped: impl Future<Output = ()>) {
    stopped.await;
    // The Raft engine has stopped because the state is damaged, which `watch_state` reports.
    if is_state_damaged(&parts) {
        return;
    }
    let state = parts.raft.metrics().pick(|now| now.running_state.clone());
    match state {
        // A shutdown ends this task first. So `Stopped` means that applying commands has panicked.
        Ok(()) | Err(Fatal::Stopped) => {
            let panicked = Fatal::<TypeConfig>::Panicked;
            parts.fail(Fault::new("running the consensus engine", panicked));
        }
        Err(fatal) => {
            error!(event = "fault", error = %fatal, "the consensus engine stopped");
            parts.fail(Fault::new("running the consensus engine", fatal));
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

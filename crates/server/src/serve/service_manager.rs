//! Sends status messages to the service manager (systemd with `Type=notify`), if there is one:
//! readiness, the current leader, and shutdown.

use std::sync::Arc;

use quorid_node::ObservedCluster;
use sd_notify::NotifyState;
use tokio::{sync::watch, time::sleep};
use tracing::warn;

/// Reports to the service manager that the server is ready, as soon as its ports are open. The
/// report must not wait for a leader: if servers are started one after the other, the first server
/// would wait for the second for ever.
pub(super) fn listening() {
    notify(&[
        NotifyState::Ready,
        NotifyState::Status("listening; looking for the cluster"),
    ]);
}

/// Reports to the service manager that the server is shutting down.
pub(super) fn stopping() {
    notify(&[NotifyState::Stopping]);
}

/// Sends the messages that systemd's watchdog expects (`WatchdogSec=`), if it is enabled. The
/// messages come from the thread that replicates, so systemd restarts a server in which that thread
/// hangs. No messages are sent while `is_stalled` returns true, which also causes a restart.
pub(super) async fn keep_alive(is_stalled: impl Fn() -> bool) {
    let Some(watchdog_timeout) = sd_notify::watchdog_enabled() else {
        return;
    };
    loop {
        if !is_stalled() {
            notify(&[NotifyState::Watchdog]);
        }
        sleep(watchdog_timeout / 3).await;
    }
}

/// Reports the current leader of the cluster to the service manager as status text, until the
/// server stops.
pub(super) async fn follow(mut cluster: watch::Receiver<Arc<ObservedCluster>>) {
    loop {
        let status = status(&cluster.borrow_and_update());
        notify(&[NotifyState::Status(&status)]);
        if cluster.changed().await.is_err() {
            return;
        }
    }
}

fn status(cluster: &ObservedCluster) -> String {
    let term = cluster.term;
    match cluster.leader_member() {
        Some(_) if cluster.leads() => format!("leads in term {term}"),
        Some(leader) => format!("follows {} in term {term}", leader.server.name),
        None => format!("no leader known in term {term}"),
    }
}

fn notify(states: &[NotifyState<'_>]) {
    // Without a service manager, `notify` does nothing and returns no error.
    if let Err(error) = sd_notify::notify(states) {
        warn!(
            event = "service_manager",
            %error,
            "cannot notify the service manager: {error}"
        );
    }
}

//! Starts a server whose data is below the oldest feature level that this version serves.

use std::sync::Arc;

use futures_util::future::join_all;
use quorid_directory::FeatureLevel;
use quorid_net::named_server::NamedServer;
use quorid_runtime::seams::Executor;
use quorid_state::{DirectoryStore, level_of_membership};
use quorid_storage::{DurableRaftLog, Fault, IntoStorageFault as _, LogPayload, ServerIdentity};

use super::{bootstrap, start_refusal::StartRefusal};
use crate::{ClusterNodeConfig, peer::dialer::PeerDialer};

/// The level of the stored state. A server that has no checkpoint yet finds it in the first entry
/// of its log. `None` if it has neither.
pub(super) async fn stored_level(
    store: &DirectoryStore,
    log: &Arc<dyn DurableRaftLog>,
    threads: &Arc<dyn Executor>,
) -> Result<Option<FeatureLevel>, Fault> {
    if store.durable().applied.is_some() {
        return store.level().map(Some);
    }
    let log = Arc::clone(log);
    let entries = threads.run_in_pool(move || log.read(0, 1)).await?;
    match entries.or_fault("reading the first log entry")?.first() {
        Some((_, LogPayload::Membership(members))) => level_of_membership(members).map(Some),
        Some(_) | None => Ok(None),
    }
}

/// Refuses a rolling upgrade from a release before the previous one. Its servers would stop as
/// soon as this one became the leader and raised the level.
pub(super) async fn check_peers(
    config: &ClusterNodeConfig,
    identity: &ServerIdentity,
    dialer: &PeerDialer,
) -> Result<(), StartRefusal> {
    let members = identity.members.iter().map(NamedServer::from);
    let others: Vec<_> = members
        .chain(config.others().cloned())
        .filter(|server| server.name != identity.name)
        .collect();
    let greetings = others
        .iter()
        .map(|server| bootstrap::hello(config, dialer, server));
    for answer in join_all(greetings).await.into_iter().flatten() {
        let is_member = answer.cluster_id == identity.cluster_id;
        if is_member && FeatureLevel(answer.level) < config.oldest_served() {
            return Err(StartRefusal::OlderPeer { other: answer.name });
        }
    }
    Ok(())
}

//! Watches the cluster for elections: one server reports every change of leader or members. If that
//! server fails, the client changes to another one.

use std::{pin::pin, sync::Arc, time::Duration};

use tokio::time;
use tonic::{Request, Status, Streaming, metadata::MetadataValue};

use crate::{
    proto::{ClusterView, WatchClusterRequest, cluster_client::ClusterClient},
    transport::{
        backoff::RetryBackoff, connection::ServerConnectError, leader::LeaderFinder,
        server::ServerConnectionPool,
    },
};

/// Time after which the client stops watching for elections at the leader and changes to a
/// follower. It changes earlier if the leader does not respond to a call. Because of the delay,
/// short-lived processes that make only one call need no second connection.
const LEAVE_LEADER_AFTER: Duration = Duration::from_secs(1);
/// Time after which the client, if it still watches for elections at the leader, tries again to
/// change to a follower. This applies if no other server could be reached before.
const LEAVE_LEADER_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// Maximum time to wait for a server's first view. The wait doubles after each round over the
/// servers in which one timed out.
const TIMEOUT_MAX: Duration = Duration::from_secs(60);
/// Value of the header `user-agent`. Without it, servers of version 0.5 may delay the first view.
const USER_AGENT: &str = concat!("quorid-rust/", env!("CARGO_PKG_VERSION"));

/// Watches the cluster at one server at a time, and passes the server's views of the cluster to
/// `finder`. Never returns.
pub(crate) async fn watch_elections(finder: Arc<LeaderFinder>, initial_timeout: Duration) {
    let mut timeout = initial_timeout;
    let mut has_timed_out = false;
    let mut tried = Vec::new();
    let mut backoff = RetryBackoff::default();
    let mut left_leader = false;
    loop {
        let Some(server) = finder.for_watch(&tried) else {
            // All servers were tried. Pause, and start another round.
            if std::mem::take(&mut has_timed_out) && timeout < TIMEOUT_MAX {
                timeout = TIMEOUT_MAX.min(timeout * 2);
            }
            tried.clear();
            time::sleep(backoff.next()).await;
            continue;
        };
        let opened = match time::timeout(timeout, open(&server)).await {
            Ok(opened) => opened,
            Err(_) => {
                has_timed_out = true;
                Err(OpenError::Timeout(timeout))
            }
        };
        let (first_view, views) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                let error = error.to_string();
                tracing::debug!(%server.endpoint, error, "cannot watch the cluster");
                tried.push(server);
                continue;
            }
        };
        // Skip a server that belongs to another cluster.
        if !finder.accept(first_view) {
            tried.push(server);
            continue;
        }
        tracing::debug!(%server.endpoint, "watching the cluster");
        backoff = RetryBackoff::default();
        timeout = initial_timeout;
        has_timed_out = false;

        let is_back_at_leader = left_leader && finder.is_leader_of_several(&server);
        let end = follow_views(&finder, &server, views, is_back_at_leader).await;
        left_leader = matches!(end, WatchEnd::LeavingLeader);
        if let WatchEnd::Lost(error) = end {
            tracing::debug!(%server.endpoint, error, "watch of the cluster lost");
        }
        // Try all other servers before this one again.
        tried.clear();
        tried.push(server);
    }
}

/// Why the client stops watching at a server.
enum WatchEnd {
    /// The client changes to a follower, because a failed leader reports no elections.
    LeavingLeader,
    Lost(String),
}

/// Why a server sent no first view.
#[derive(Debug, thiserror::Error)]
enum OpenError {
    #[error(transparent)]
    Connect(#[from] ServerConnectError),
    #[error("{}", .0.message())]
    Call(#[from] Status),
    #[error("the stream ended before any cluster status was received")]
    Ended,
    #[error("no cluster status was received within {0:?}")]
    Timeout(Duration),
}

async fn open(
    server: &Arc<ServerConnectionPool>,
) -> Result<(ClusterView, Streaming<ClusterView>), OpenError> {
    let connection = server.connection().await?;
    let mut request = Request::new(WatchClusterRequest {});
    request
        .metadata_mut()
        .insert("user-agent", MetadataValue::from_static(USER_AGENT));
    let mut views = ClusterClient::new(connection)
        .watch_cluster(request)
        .await?
        .into_inner();
    let first = views.message().await?.ok_or(OpenError::Ended)?;
    Ok((first, views))
}

/// Passes the views from `server` to `finder` until the stream is lost. If `server` is the leader
/// of several servers, it also returns after a delay, or when a call finds the leader slow.
///
/// `is_back_at_leader` means that the watch has just left the leader and reached no follower. The
/// delay is then longer, and a slow leader does not cut it short.
async fn follow_views(
    finder: &LeaderFinder,
    server: &ServerConnectionPool,
    mut views: Streaming<ClusterView>,
    is_back_at_leader: bool,
) -> WatchEnd {
    let leave_leader_after = if is_back_at_leader {
        LEAVE_LEADER_AGAIN_AFTER
    } else {
        LEAVE_LEADER_AFTER
    };
    let mut leaving = pin!(time::sleep(leave_leader_after));
    loop {
        tokio::select! {
            message = views.message() => match message {
                Ok(Some(view)) => {
                    if !finder.accept(view) {
                        return WatchEnd::Lost("the server is a member of another cluster".to_owned());
                    }
                }
                Ok(None) => return WatchEnd::Lost("the server ended the stream".to_owned()),
                Err(status) => return WatchEnd::Lost(status.message().to_owned()),
            },
            () = finder.wait_for_suspicion(), if !is_back_at_leader => {
                if finder.is_leader_of_several(server) {
                    return WatchEnd::LeavingLeader;
                }
            }
            () = &mut leaving => {
                if finder.is_leader_of_several(server) {
                    return WatchEnd::LeavingLeader;
                }
                leaving.as_mut().reset(time::Instant::now() + leave_leader_after);
            }
        }
    }
}

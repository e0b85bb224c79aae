//! The client's knowledge of the servers and their leader. It comes from views of the cluster,
//! `NOT_LEADER` errors, and successful calls.
//!
//! A *view* is one server's account of the members, the term and the leader. Its `leader_id` is 0
//! if that server knows no leader.

use std::{
    fmt,
    sync::{
        Arc, Mutex, OnceLock, PoisonError, RwLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use tokio::sync::{Notify, watch};

use crate::{
    Endpoint,
    proto::ClusterView,
    transport::{connection::ServerDialer, server::ServerConnectionPool},
};

/// Leader and term of the cluster, as far as the client knows them.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastKnownLeaderAndTerm {
    /// Highest Raft term that the client has seen.
    pub(crate) term: u64,
    pub(crate) leader: Option<Arc<ServerConnectionPool>>,
}

impl LastKnownLeaderAndTerm {
    /// Whether the client knows this server as the leader.
    pub(crate) fn is_led_by(&self, server: &ServerConnectionPool) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.is(server))
    }

    /// Whether another server has become leader since `term`, so that a caller should stop waiting
    /// for `server`.
    pub(crate) fn supersedes(&self, server: &ServerConnectionPool, term: u64) -> bool {
        self.term > term && self.leader.is_some() && !self.is_led_by(server)
    }
}

/// Finds the leader of the cluster, and selects servers for calls that any server can answer.
pub(crate) struct LeaderFinder {
    dialer: Arc<ServerDialer>,
    /// The servers from the client's configuration.
    seeds: Vec<Arc<ServerConnectionPool>>,
    /// The members of the cluster, then the configured servers that are not members. The client may
    /// be unable to reach a member's address, for example if ports are forwarded.
    servers: RwLock<Arc<[Arc<ServerConnectionPool>]>>,
    /// Held while the client's knowledge of members and leader changes, so that only one change
    /// runs at a time.
    changes: Mutex<()>,
    leadership: watch::Sender<LastKnownLeaderAndTerm>,
    view: watch::Sender<Option<Arc<ClusterView>>>,
    /// Id of the cluster, from the first accepted view that contained an id.
    cluster_id: OnceLock<String>,
    /// Round-robin counter of [`for_any`](Self::for_any).
    next_server: AtomicUsize,
    /// Notified when a call has waited long for a response from the leader.
    suspicion: Notify,
}

impl LeaderFinder {
    pub(crate) fn new(seeds: Vec<Endpoint>, dialer: Arc<ServerDialer>) -> Self {
        let mut distinct: Vec<Arc<ServerConnectionPool>> = Vec::with_capacity(seeds.len());
        for endpoint in seeds {
            if !distinct.iter().any(|known| known.endpoint == endpoint) {
                distinct.push(ServerConnectionPool::new(endpoint, dialer.clone()));
            }
        }
        Self {
            dialer,
            servers: RwLock::new(distinct.as_slice().into()),
            next_server: AtomicUsize::new(rand::random_range(0..distinct.len().max(1))),
            seeds: distinct,
            changes: Mutex::new(()),
            leadership: watch::Sender::default(),
            view: watch::Sender::default(),
            cluster_id: OnceLock::new(),
            suspicion: Notify::new(),
        }
    }

    /// Creates a finder for tests that never connects to a server.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn unconnected(seeds: &[&str]) -> Self {
        use std::time::Duration;

        let dialer = ServerDialer {
            connector: Arc::new(crate::TcpConnector),
            tls: None,
            refuse_if_not_leader: true,
            authorization: None,
            connect_timeout: Duration::from_secs(1),
            keep_alive_interval: Duration::from_secs(1),
            keep_alive_timeout: Duration::from_secs(1),
            pings: Default::default(),
            connections_per_server: 1,
        };
        let seeds = seeds.iter().map(|seed| seed.parse().expect("an address"));
        Self::new(seeds.collect(), Arc::new(dialer))
    }

    /// Reports that the leader has not responded for some time. A task that watches for elections
    /// through this leader should change to another server, because a failed leader reports no
    /// election.
    pub(crate) fn suspect_leader(&self) {
        // Only a task that already watches for elections is told of the slow leader. A task that
        // starts later selects a responsive server itself.
        self.suspicion.notify_waiters();
    }

    /// Waits until the leader is suspected to have failed.
    pub(crate) async fn wait_for_suspicion(&self) {
        self.suspicion.notified().await;
    }

    /// Channel with the known leader and term, which notifies of changes.
    pub(crate) fn leadership(&self) -> watch::Receiver<LastKnownLeaderAndTerm> {
        self.leadership.subscribe()
    }

    /// Channel with the newest view of the cluster, which notifies of changes; `None` before the
    /// first view.
    pub(crate) fn views(&self) -> watch::Receiver<Option<Arc<ClusterView>>> {
        self.view.subscribe()
    }

    /// All known servers, beginning with the members of the cluster.
    pub(crate) fn servers(&self) -> Arc<[Arc<ServerConnectionPool>]> {
        self.servers
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Addresses of the cluster's members, or the configured addresses while the members are
    /// unknown.
    pub(crate) fn addresses(&self) -> Vec<String> {
        match &*self.view.borrow() {
            Some(view) => client_addresses(view).map(|at| at.to_string()).collect(),
            None => self.seeds.iter().map(|s| s.endpoint.to_string()).collect(),
        }
    }

    /// The voters of the cluster, or all known servers while the members are unknown.
    pub(crate) fn voters(&self) -> Vec<Arc<ServerConnectionPool>> {
        let Some(view) = self.view.borrow().clone() else {
            return self.servers().to_vec();
        };
        let voters = view.servers.iter().filter(|server| server.voter);
        let voters = voters.filter_map(|server| server.client_address.parse().ok());
        voters.map(|endpoint| self.server_at(&endpoint)).collect()
    }

    /// The only servers that the client may connect to, if it is limited to the configured ones.
    /// Such a client may trust public CAs, which must not vouch for an address that a server names.
    pub(crate) fn allowed_servers(&self) -> Option<&[Arc<ServerConnectionPool>]> {
        // `refuse_if_not_leader` is false exactly if `ClientConfig::any_server` is set.
        (!self.dialer.refuse_if_not_leader).then_some(self.seeds.as_slice())
    }

    /// Whether the client may connect to this address.
    pub(crate) fn allows(&self, endpoint: &Endpoint) -> bool {
        self.allowed_servers()
            .is_none_or(|servers| servers.iter().any(|server| server.endpoint == *endpoint))
    }

    /// Returns the server with this address. The client need not have known the server before.
    pub(crate) fn server_at(&self, endpoint: &Endpoint) -> Arc<ServerConnectionPool> {
        let servers = self.servers();
        if let Some(known) = servers.iter().find(|known| known.endpoint == *endpoint) {
            return known.clone();
        }
        match &self.leadership.borrow().leader {
            Some(leader) if leader.endpoint == *endpoint => leader.clone(),
            _ => ServerConnectionPool::new(endpoint.clone(), self.dialer.clone()),
        }
    }

    /// Selects the next server for a call that needs the leader: the leader if it is known,
    /// otherwise a server that may name the leader. `None` if all servers were tried.
    pub(crate) fn for_leader(
        &self,
        known: &LastKnownLeaderAndTerm,
        tried: &[Arc<ServerConnectionPool>],
    ) -> Option<Arc<ServerConnectionPool>> {
        let untried = |server: &ServerConnectionPool| !server.is_among(tried);
        let leader = known.leader.as_ref().filter(|leader| untried(leader));
        if let Some(leader) = leader
            && !leader.failed_recently()
        {
            return Some(leader.clone());
        }
        let servers = self.servers();
        let others = servers.iter().filter(|server| untried(server));
        // Prefer a server that has not failed recently, then a connected one (`false` sorts first).
        let best = others.min_by_key(|server| (server.failed_recently(), !server.is_connected()));
        // The leader may be missing from `servers`, if only a `NOT_LEADER` error has named it.
        best.or(leader).cloned()
    }

    /// Selects the next server for a call that any server can answer: connected servers in turn.
    /// Connects to unconnected servers in the background, so that all of them get a share of the
    /// calls.
    pub(crate) fn for_any(
        &self,
        tried: &[Arc<ServerConnectionPool>],
    ) -> Option<Arc<ServerConnectionPool>> {
        let servers = self.servers();
        let turn = self.next_server.fetch_add(1, Ordering::Relaxed) % servers.len().max(1);
        let (before_turn, from_turn) = servers.split_at(turn.min(servers.len()));
        let mut untried = from_turn
            .iter()
            .chain(before_turn)
            .filter(|server| !server.is_among(tried));
        // The preferred server is the next in turn that has not failed recently. If it is not
        // connected yet, a connected server takes this call, so that the call need not wait.
        let preferred = untried.clone().find(|server| !server.failed_recently());
        match preferred {
            // All untried servers have failed recently, or none is left.
            None => untried.next().cloned(),
            Some(preferred) if preferred.is_connected() => Some(preferred.clone()),
            Some(preferred) => match untried.find(|server| server.is_connected()) {
                None => Some(preferred.clone()),
                Some(connected) => {
                    preferred.connect_ahead();
                    Some(connected.clone())
                }
            },
        }
    }

    /// Selects the server that reports elections to this client: preferably a connected follower,
    /// because followers detect a failed leader first.
    pub(crate) fn for_watch(
        &self,
        tried: &[Arc<ServerConnectionPool>],
    ) -> Option<Arc<ServerConnectionPool>> {
        let known = self.leadership.borrow().clone();
        let servers = self.servers();
        servers
            .iter()
            .filter(|server| !server.is_among(tried))
            .min_by_key(|server| {
                (
                    server.failed_recently(),
                    known.is_led_by(server),
                    !server.is_connected(),
                )
            })
            .cloned()
    }

    /// Whether this server is the leader and the client knows other servers.
    pub(crate) fn is_leader_of_several(&self, server: &ServerConnectionPool) -> bool {
        self.leadership.borrow().is_led_by(server) && self.servers().len() > 1
    }

    /// Processes a server's view of the cluster. A view from an older term is ignored. Returns
    /// false for a view of another cluster: a server that lost its disk may have formed a new
    /// cluster, whose terms are not comparable.
    pub(crate) fn accept(&self, view: ClusterView) -> bool {
        let _changing = self.lock_changes();
        if !view.cluster_id.is_empty() {
            let ours = self.cluster_id.get_or_init(|| view.cluster_id.clone());
            if *ours != view.cluster_id {
                tracing::warn!(
                    ours,
                    theirs = view.cluster_id,
                    view.answered_by,
                    "ignored a server that belongs to another cluster"
                );
                return false;
            }
        }
        self.learn(view);
        true
    }

    /// Updates the known members and leader from a view of this cluster.
    fn learn(&self, mut view: ClusterView) {
        let previous = self.view.borrow().clone();
        let known_term = self.leadership.borrow().term;
        if view.term < known_term {
            tracing::debug!(view.term, known_term, "ignored an old view of the cluster");
            return;
        }
        // A view of the same term that names no leader overrides the known leader only if it comes
        // from that leader.
        if let Some(previous) = &previous
            && previous.term == view.term
            && view.leader_id == 0
        {
            if view.answered_by == previous.leader_id {
                // The server known as leader now reports that there is no leader, so it has stepped
                // down.
                self.leadership.send_modify(|known| known.leader = None);
            } else {
                // The server that sent this view does not know the leader yet, or has lost contact
                // with it, while the client still knows the leader from another view.
                view.leader_id = previous.leader_id;
            }
        }
        self.learn_members(&view);
        let leader = view
            .servers
            .iter()
            .find(|server| server.id == view.leader_id)
            .and_then(|server| server.client_address.parse().ok())
            .map(|endpoint| self.server_at(&endpoint));
        self.learn_leader(view.term, leader);
        self.publish(view, previous.as_deref());
    }

    /// Publishes `view` only if it differs from `previous`, so that watchers are not woken without
    /// a reason.
    fn publish(&self, view: ClusterView, previous: Option<&ClusterView>) {
        let is_unchanged = previous.is_some_and(|previous| {
            (previous.term, previous.leader_id) == (view.term, view.leader_id)
                && previous.servers == view.servers
                && previous.cluster_id == view.cluster_id
        });
        if is_unchanged {
            return;
        }
        for server in &view.servers {
            // The HTTPS port shows the addresses only to admins.
            if !server.client_address.is_empty()
                && let Err(error) = server.client_address.parse::<Endpoint>()
            {
                let server = &server.name;
                tracing::warn!(server, %error, "ignored a member with an invalid client address");
            }
        }
        self.view.send_replace(Some(Arc::new(view)));
    }

    /// Processes a `NOT_LEADER` error of the server `sender`, with the term and leader that the
    /// error named.
    pub(crate) fn note_not_leader(
        &self,
        sender: &ServerConnectionPool,
        term: u64,
        hint: Option<&Arc<ServerConnectionPool>>,
    ) {
        let _changing = self.lock_changes();
        let known = self.leadership.borrow().clone();
        let was_known_as_leader = known.is_led_by(sender);
        if term > known.term {
            self.learn_leader(term, hint.cloned());
        } else if was_known_as_leader || known.leader.is_none() {
            // The error brings no newer term, so it can only replace `sender` as the leader, or
            // fill in an unknown one. The hint counts only if it is from the current term and names
            // another server. Without such a hint, `sender` is still forgotten as the leader.
            let hint = hint.filter(|hint| term == known.term && !hint.is(sender));
            if was_known_as_leader || hint.is_some() {
                self.leadership
                    .send_modify(|known| known.leader = hint.cloned());
            }
        }
    }

    /// Records a server as leader because it completed a call that only the leader can answer.
    /// `known_at_send` is what the client knew about the leader when it sent the request.
    pub(crate) fn note_leader_call(
        &self,
        server: &Arc<ServerConnectionPool>,
        known_at_send: &LastKnownLeaderAndTerm,
    ) {
        if known_at_send.is_led_by(server) {
            return;
        }
        let _changing = self.lock_changes();
        self.leadership.send_if_modified(|known| {
            // If the client has learned the leader of a later term in the meantime, keep that
            // leader.
            let may_replace = known.term == known_at_send.term || known.leader.is_none();
            if may_replace {
                known.leader = Some(server.clone());
            }
            may_replace
        });
    }

    /// Records the leader of a term. A term has only one leader, so a known leader of the same term
    /// is not replaced.
    fn learn_leader(&self, term: u64, leader: Option<Arc<ServerConnectionPool>>) {
        self.leadership.send_if_modified(|known| {
            let is_newer = term > known.term
                || (term == known.term && known.leader.is_none() && leader.is_some());
            if is_newer {
                tracing::debug!(term, leader = ?leader, "leadership changed");
                *known = LastKnownLeaderAndTerm { term, leader };
            }
            is_newer
        });
    }

    /// Replaces `servers` by the members in `view`, followed by the other configured servers.
    fn learn_members(&self, view: &ClusterView) {
        if self.allowed_servers().is_some() {
            return;
        }
        let mut servers: Vec<Arc<ServerConnectionPool>> = Vec::new();
        let members = client_addresses(view).map(|endpoint| self.server_at(&endpoint));
        for server in members.chain(self.seeds.iter().cloned()) {
            if !server.is_among(&servers) {
                servers.push(server);
            }
        }
        let known = self.servers();
        let same = known.len() == servers.len()
            && known.iter().zip(&servers).all(|(old, new)| old.is(new));
        if !same {
            tracing::debug!(?servers, "servers learned");
            *self.servers.write().unwrap_or_else(PoisonError::into_inner) = servers.into();
        }
    }

    fn lock_changes(&self) -> std::sync::MutexGuard<'_, ()> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for LeaderFinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaderFinder")
            .field("servers", &self.servers())
            .field("leadership", &*self.leadership.borrow())
            .finish_non_exhaustive()
    }
}

/// Valid client addresses of the cluster's members. [`LeaderFinder::publish`] logs invalid ones.
fn client_addresses(view: &ClusterView) -> impl Iterator<Item = Endpoint> + '_ {
    view.servers
        .iter()
        .filter_map(|server| server.client_address.parse().ok())
}

#[cfg(test)]
mod tests;

//! Connections to other voters for the votes of an election. They are kept open, so that an
//! election does not wait for TLS handshakes.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

use parking_lot::Mutex;
use quorid_net::named_server::NamedServer;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::dialer::PeerDialer;

/// One open connection to each of the other voters, for the votes of an election. Clones share the
/// connections.
#[derive(Clone)]
pub(super) struct VoteRpcConnections {
    dialer: PeerDialer,
    /// The open connections for votes, by name and peer address of the other server.
    open: Arc<Mutex<BTreeMap<(String, String), VoteRpcConnection>>>,
}

struct VoteRpcConnection {
    channel: Channel,
    /// Time of the other server's last answer on this connection, or of the connection's creation.
    heard: Instant,
}

impl VoteRpcConnections {
    pub(super) fn new(dialer: PeerDialer) -> Self {
        Self {
            dialer,
            open: Arc::default(),
        }
    }

    /// Returns the dialer that opens connections to other servers.
    pub(super) fn dialer(&self) -> &PeerDialer {
        &self.dialer
    }

    /// Returns the connection for votes to the given server, and creates it if there is none.
    pub(super) fn to(&self, server: &NamedServer) -> Channel {
        let mut open = self.open.lock();
        let known = open
            .entry(key(server))
            .or_insert_with(|| VoteRpcConnection {
                channel: self.dialer.channel(server),
                heard: Instant::now(),
            });
        known.channel.clone()
    }

    /// Records that the other server has answered on its connection for votes.
    pub(super) fn record_answer(&self, server: &NamedServer) {
        if let Some(known) = self.open.lock().get_mut(&key(server)) {
            known.heard = Instant::now();
        }
    }

    /// Records that a voter did not answer in time on its connection for votes. A connection over a cut network path
    /// may stay silent long after the path works again. So the connection is dropped if it was silent for longer than
    /// opening a new one takes; the next use opens a new one. With a shorter limit, a connection to a busy server would
    /// never be completed.
    pub(super) fn record_time_out(&self, server: &NamedServer) {
        let patience = self.dialer.connects_within();
        let mut open = self.open.lock();
        if let Entry::Occupied(known) = open.entry(key(server))
            && known.get().heard.elapsed() > patience
        {
            known.remove();
        }
    }

    /// Closes the connections for votes to all servers except the given ones.
    pub(super) fn retain(&self, servers: &[(u64, NamedServer)]) {
        let keys: Vec<_> = servers.iter().map(|(_, server)| key(server)).collect();
        self.open.lock().retain(|key, _| keys.contains(key));
    }
}

fn key(server: &NamedServer) -> (String, String) {
    (server.name.clone(), server.peer_address.clone())
}

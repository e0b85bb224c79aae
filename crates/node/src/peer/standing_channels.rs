//! Connections to the other members that are kept open, so that neither an election nor the first
//! messages of a new leader wait for TLS handshakes.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use quorid_net::named_server::NamedServer;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::dialer::{KEEP_ALIVE, PeerDialer};
use crate::membership::member_registry::MemberRegistry;

/// The kind of messages that a connection carries.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Lane {
    Votes,
    Heartbeats,
    Entries,
}

/// One connection of each [`Lane`] to each other member. Clones share them.
#[derive(Clone)]
pub(crate) struct StandingChannels {
    dialer: PeerDialer,
    registry: Arc<MemberRegistry>,
    /// By name and peer address of the other server.
    open: Arc<Mutex<BTreeMap<(String, String), Channels>>>,
}

struct Channels {
    /// Server id of the member at the other end.
    id: u64,
    votes: Channel,
    heartbeats: Channel,
    entries: Channel,
    /// Time of the other server's last answer on `votes`, or of the creation of the channels.
    last_answer: Instant,
}

impl StandingChannels {
    pub(crate) fn new(dialer: PeerDialer, registry: Arc<MemberRegistry>) -> Self {
        Self {
            dialer,
            registry,
            open: Arc::default(),
        }
    }

    /// Returns the dialer that opens connections to other servers.
    pub(crate) fn dialer(&self) -> &PeerDialer {
        &self.dialer
    }

    /// Creates a channel that follows a member to a new address.
    pub(crate) fn new_channel(
        &self,
        id: u64,
        server: &NamedServer,
        ping_timeout: Duration,
    ) -> Channel {
        let registry = Arc::clone(&self.registry);
        let original = server.clone();
        self.dialer
            .moving_channel(&server.name, ping_timeout, move || {
                registry.address_of(id, &original)
            })
    }

    /// Returns a channel to a member. It connects at its first use.
    pub(crate) fn channel(&self, lane: Lane, id: u64, server: &NamedServer) -> Channel {
        let create = || Channels {
            id,
            votes: self.dialer.channel(server),
            heartbeats: self.new_channel(id, server, KEEP_ALIVE),
            entries: self.new_channel(id, server, KEEP_ALIVE),
            last_answer: Instant::now(),
        };
        let mut open = self.open.lock();
        let channels = open.entry(key(server)).or_insert_with(create);
        // A replaced server may have the name and the address of the former one.
        if channels.id != id {
            *channels = create();
        }
        match lane {
            Lane::Votes => channels.votes.clone(),
            Lane::Heartbeats => channels.heartbeats.clone(),
            Lane::Entries => channels.entries.clone(),
        }
    }

    /// Records that the other server has answered on its connection for votes.
    pub(crate) fn record_answer(&self, server: &NamedServer) {
        if let Some(channels) = self.open.lock().get_mut(&key(server)) {
            channels.last_answer = Instant::now();
        }
    }

    /// Records that a voter did not answer in time on its connection for votes. A connection over a
    /// cut network path may stay silent long after the path works again. So all channels to the
    /// server are forgotten if it was silent for longer than connecting takes; the next use opens
    /// new ones. With a shorter limit, a connection to a busy server would never be completed.
    pub(crate) fn record_time_out(&self, server: &NamedServer) {
        let time_limit = self.dialer.connects_within();
        let mut open = self.open.lock();
        if let Entry::Occupied(channels) = open.entry(key(server))
            && channels.get().last_answer.elapsed() > time_limit
        {
            channels.remove();
        }
    }

    /// Closes the connections to all servers except the given ones.
    pub(crate) fn retain(&self, servers: &[(u64, NamedServer)]) {
        let keys: Vec<_> = servers.iter().map(|(_, server)| key(server)).collect();
        self.open.lock().retain(|key, _| keys.contains(key));
    }
}

fn key(server: &NamedServer) -> (String, String) {
    (server.name.clone(), server.peer_address.clone())
}

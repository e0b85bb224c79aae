//! List of the cluster's members, with the log entries and votes that each is known to have
//! acknowledged.
//!
//! With this list, a server refuses messages of unknown servers, and of members that run with an
//! older copy of their data directory. It also notices when it runs with such a copy itself. The
//! server knows the members from its own log and from other members. Each message of a member
//! states how far its log and votes are on disk.
//!
//! Each run of a server has a start number and a random *mark*. Two marks for one start number
//! reveal that two processes ran from copies of one data directory.
//!
//! **Invariant:** a message of another server reaches the engine only after this module has
//! admitted the sender: it is a member, and it has everything that it is known to have
//! acknowledged. A vote must be the sender's own, and an entry must be decodable before it is
//! stored. Revoked certificates open no connection. See docs/decisions/consensus.md.
//!
//! A *move* is a member's change of addresses that an admin has set while all servers were stopped,
//! and that is not in the log yet. `proto::Roll` is the member list as a message. `member_as_of` is
//! the log index of the last committed membership that included this server.
//!
//! A member's *reported* progress is what messages have stated about it. Its *known* progress adds
//! what this server has seen itself: the member's votes, and its replies to replication.

mod acknowledged;
mod peer_refusal;
mod registry_data;

use std::{collections::BTreeMap, sync::OnceLock};

use parking_lot::Mutex;
use quorid_directory::{PlantedBug, is_planted};
use quorid_net::named_server::NamedServer;
use quorid_storage::{ExpectedProgress, IdentityFileClusterMember, ServerIdentity, StartMarks};
use tokio::sync::{Notify, watch};
use tracing::{error, warn};

pub(crate) use self::peer_refusal::PeerRefusal;
use self::{
    acknowledged::{acknowledged_from, acknowledged_message, is_behind, missing_data},
    registry_data::{AddressChange, ClusterMemberList, RegistryData},
};
use crate::{
    metrics::Pick as _,
    peer::wire::{self, proto},
    start::start_refusal::StartRefusal,
    types::{RaftEngine, StoredMembership},
};

/// Identity of this server as a member of the cluster.
pub(crate) struct OwnIdentity {
    pub(crate) cluster_id: String,
    pub(crate) id: u64,
    /// Name and addresses of this server, as in its configuration.
    pub(crate) server: NamedServer,
    /// Number of times that this server was started.
    pub(crate) starts: u64,
    /// Function that returns this server's last vote term and log indexes, as stored on disk.
    pub(crate) durable: Box<dyn Fn() -> DurableProgress + Send + Sync>,
}

/// Progress of a server's log and votes, as far as they are on disk.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DurableProgress {
    /// Term of the last Raft vote that the server gave.
    pub(crate) term: u64,
    /// Index of the last entry in the server's Raft log.
    pub(crate) last_index: u64,
    /// Index of the last log entry that the server knows to be committed.
    pub(crate) committed: u64,
    /// Term of the last entry in the server's log or state.
    pub(crate) entry_term: u64,
}

/// List of the cluster's members, with the log entries and votes that each is known to have
/// acknowledged.
pub(crate) struct MemberRegistry {
    /// Random number that identifies this run of the server. It is drawn at each start.
    mark: u64,
    /// Random numbers of the earlier runs.
    earlier_marks: StartMarks,
    own: OnceLock<OwnIdentity>,
    engine: OnceLock<RaftEngine>,
    data: Mutex<RegistryData>,
    /// Reason why this server must stop being a member of the cluster; `None` while it may
    /// continue.
    stop_reason: watch::Sender<Option<StartRefusal>>,
    /// Notified when a server that is no known member sends a message.
    unknown_caller: Notify,
    /// Signal that a start of another member has become known.
    new_start: Notify,
}

impl MemberRegistry {
    /// Creates the registry from the members that are stored in this server's identity file. `mark`
    /// is the random number that identifies this run of the server.
    pub(crate) fn new(mark: u64, identity: Option<&ServerIdentity>) -> Self {
        let mut data = RegistryData::default();
        if let Some(identity) = identity {
            data.member_as_of = identity.member_as_of;
            for member in &identity.members {
                let server = NamedServer::from(member);
                if let Some(from) = member.moved_from.clone() {
                    let to = server.clone();
                    data.moves
                        .insert(member.server_id, AddressChange { from, to });
                }
                data.committed.servers.insert(member.server_id, server);
                // This server's own log and vote progress is read from its Raft log, so the entry
                // in the identity file is skipped.
                if member.server_id != identity.server_id {
                    data.merge_acknowledged(member.server_id, member.acknowledged);
                }
            }
            data.committed.index = identity.member_as_of;
        }
        Self {
            // 0 stands for an unknown mark.
            mark: mark.max(1),
            earlier_marks: identity.map(|identity| identity.marks).unwrap_or_default(),
            new_start: Notify::new(),
            own: OnceLock::new(),
            engine: OnceLock::new(),
            data: Mutex::new(data),
            stop_reason: watch::Sender::new(None),
            unknown_caller: Notify::new(),
        }
    }

    /// The random number that identifies this run of the server.
    pub(crate) fn mark(&self) -> u64 {
        self.mark
    }

    /// Sets the identity of this server, which other members check in each message. Call it once.
    pub(crate) fn begin(&self, own: OwnIdentity) {
        assert!(self.own.set(own).is_ok(), "a node is started once");
    }

    /// Sets the Raft engine, from which a leader learns the progress of its followers. Call it
    /// once.
    pub(crate) fn follow(&self, engine: RaftEngine) {
        assert!(self.engine.set(engine).is_ok(), "a node is started once");
    }

    /// Server id of this server; 0 until [`begin`](Self::begin) has set its identity.
    pub(crate) fn id(&self) -> u64 {
        self.own.get().map_or(0, |own| own.id)
    }

    /// Completes when this server must stop being a member of the cluster. Returns the reason.
    pub(crate) async fn wait_membership_end(&self) -> StartRefusal {
        let mut stop_reason = self.stop_reason.subscribe();
        let known = stop_reason.wait_for(Option::is_some).await;
        // The channel cannot be closed, because `self` owns its sender.
        let why = known.ok().and_then(|why| why.clone());
        match why {
            Some(why) => why,
            None => std::future::pending().await,
        }
    }

    /// Completes when a server that is no known member has sent a message. Other members may know
    /// that server.
    pub(crate) async fn wait_unknown_caller(&self) {
        self.unknown_caller.notified().await;
    }

    /// Completes when a start of another member has become known.
    pub(crate) async fn wait_new_start(&self) {
        self.new_start.notified().await;
    }

    /// Merges a member's reported progress, and signals `new_start` if that reveals a new start.
    fn note_acknowledged(&self, data: &mut RegistryData, id: u64, reported: ExpectedProgress) {
        if data.merge_acknowledged(id, reported) {
            self.new_start.notify_one();
        }
    }

    /// Updates the list of members from the memberships in this server's log.
    ///
    /// `effective` is the latest membership in the log, which may not be committed yet.
    pub(crate) fn note_members(&self, effective: &StoredMembership, committed: &StoredMembership) {
        let mut data = self.data.lock();
        let committed = ClusterMemberList::from_stored(committed);
        // Forget the moves that the log has committed by now.
        data.moves
            .retain(|id, change| committed.servers.get(id) != Some(&change.to));
        data.effective = ClusterMemberList::from_stored(effective).with_moves(&data.moves);
        data.voters = effective.membership().voter_ids().collect();
        let committed = committed.with_moves(&data.moves);
        data.update_committed(committed);
        self.check_own_membership(&mut data);
    }

    /// Updates the list of members and their progress from the message of another member.
    pub(crate) fn update_from_peer(&self, message: proto::Roll) {
        let mut data = self.data.lock();
        let mut members = ClusterMemberList {
            index: Some(message.index),
            servers: BTreeMap::new(),
        };
        for member in message.members {
            let reported = acknowledged_from(member.acknowledged.as_ref());
            // The report is compared with earlier reports, except for the term, which also counts
            // the member's votes for this server and its replies to replication. So a report from
            // before that term is behind.
            let known = ExpectedProgress {
                term: self.known_progress(&data, member.server_id).term,
                ..data.reported_progress(member.server_id)
            };
            if member.server_id == self.id() {
                self.check_own_progress(&reported);
            } else if !is_behind(&reported, &known) {
                // A report that is behind may come from an older copy of the member's data
                // directory. Recording that copy's start would get the original server rejected.
                self.note_acknowledged(&mut data, member.server_id, reported);
            }
            let server = wire::initial_server_from(&member.server.unwrap_or_default());
            members.servers.insert(member.server_id, server);
        }
        let members = members.with_moves(&data.moves);
        data.update_committed(members);
        self.check_own_membership(&mut data);
    }

    /// Records that the server with this id gave its vote to this server in this term.
    pub(crate) fn note_vote(&self, id: u64, term: u64) {
        let mut data = self.data.lock();
        let last_term = data.votes.entry(id).or_default();
        *last_term = term.max(*last_term);
    }

    /// Members whose current addresses differ from those in the log, by server id.
    pub(crate) fn moved(&self) -> BTreeMap<u64, NamedServer> {
        let data = self.data.lock();
        let moves = data.moves.iter();
        moves.map(|(id, change)| (*id, change.to.clone())).collect()
    }

    /// The members to which this server sends greeting messages. These are the other voters, or all
    /// other members if another server has reported a later membership than that of the log.
    pub(crate) fn members_to_greet(&self) -> Vec<(u64, NamedServer)> {
        let data = self.data.lock();
        let own = self.id();
        let is_log_current = data.effective.index >= data.committed.index;
        let is_greeted = |id: u64| id != own && (!is_log_current || data.voters.contains(&id));
        let members = data.members().servers.iter();
        members
            .filter(|(id, _)| is_greeted(**id))
            .map(|(id, server)| (*id, server.clone()))
            .collect()
    }

    /// Returns true if this server knows from a committed membership that it is a member. Only then
    /// does it refuse messages of unknown servers.
    #[cfg(test)]
    pub(crate) fn is_member(&self) -> bool {
        self.data.lock().member_as_of.is_some()
    }

    /// The log entries and votes that another server has acknowledged, according to its messages.
    #[cfg(test)]
    pub(crate) fn reported_progress(&self, id: u64) -> ExpectedProgress {
        self.data.lock().reported_progress(id)
    }

    /// For each member by server id, the index of the last committed log entry that the member is
    /// known to have.
    pub(crate) fn acknowledged(&self) -> BTreeMap<u64, u64> {
        let data = self.data.lock();
        let ids = data.members().servers.keys();
        ids.map(|id| (*id, self.known_progress(&data, *id).index))
            .collect()
    }

    /// The current peer address of a member, which may differ from the address in `server`.
    pub(crate) fn address_of(&self, id: u64, server: &NamedServer) -> String {
        let data = self.data.lock();
        let known = data.members().servers.get(&id).unwrap_or(server);
        known.peer_address.clone()
    }

    /// Returns the data to store in this server's identity file: the log index of the last
    /// membership that included this server, and the list of members.
    pub(crate) fn identity_members(&self) -> (Option<u64>, Vec<IdentityFileClusterMember>) {
        let data = self.data.lock();
        let known = data.members().servers.iter();
        let members = known.map(|(id, server)| IdentityFileClusterMember {
            server_id: *id,
            name: server.name.clone(),
            peer_address: server.peer_address.clone(),
            client_address: server.client_address.clone(),
            acknowledged: self.known_progress(&data, *id),
            moved_from: data.moves.get(id).map(|change| change.from.clone()),
        });
        (data.member_as_of, members.collect())
    }

    /// The list of the cluster's members, as a message to other servers.
    pub(crate) fn message(&self) -> Option<proto::Roll> {
        let data = self.data.lock();
        let index = data.committed.index?;
        let members = data.committed.servers.iter().map(|(id, server)| {
            let acknowledged = if *id == self.id() {
                self.own_message()
            } else {
                Some(acknowledged_message(&data.reported_progress(*id)))
            };
            proto::Member {
                server_id: *id,
                server: Some(wire::initial_server_message(server)),
                acknowledged,
            }
        });
        let members = members.collect();
        Some(proto::Roll { index, members })
    }

    /// Creates the header with which this server identifies itself in each call to the member `to`.
    pub(crate) fn introduction(&self, to: u64) -> proto::Introduction {
        let Some(own) = self.own.get() else {
            return proto::Introduction::default();
        };
        proto::Introduction {
            cluster_id: own.cluster_id.clone(),
            from: own.id,
            to,
            peer_address: own.server.peer_address.clone(),
            own: self.own_message(),
            last_index: (own.durable)().last_index,
            known: Some(acknowledged_message(
                &self.known_progress(&self.data.lock(), to),
            )),
        }
    }

    /// Checks a message of another server: the sender must be a member and still have everything
    /// that it acknowledged. `name` is the name in the sender's certificate.
    pub(crate) fn admit(
        &self,
        caller: &proto::Introduction,
        name: &str,
    ) -> Result<(), PeerRefusal> {
        let result = self.check_caller(caller, name);
        let mut data = self.data.lock();
        match &result {
            Ok(()) => drop(data.refused.remove(name)),
            Err(why) => {
                let why = why.to_string();
                if data.refused.get(name) != Some(&why) {
                    warn!(
                        event = "peer_refused",
                        server = name,
                        "rejected a message from {name} (server {}): {why}",
                        caller.from
                    );
                    data.refused.insert(name.to_owned(), why);
                }
            }
        }
        result
    }

    fn check_caller(&self, caller: &proto::Introduction, name: &str) -> Result<(), PeerRefusal> {
        use PeerRefusal::Misdirected;
        let Some(own) = self.own.get() else {
            return Err(Misdirected("this server is still starting".to_owned()));
        };
        if caller.cluster_id != own.cluster_id {
            return Err(Misdirected(format!(
                "this server belongs to cluster {}, not to {}",
                own.cluster_id, caller.cluster_id
            )));
        }
        if caller.to != own.id {
            return Err(Misdirected(format!(
                "this is server {}, not {}",
                own.id, caller.to
            )));
        }
        let reported = acknowledged_from(caller.own.as_ref());
        // A caller with this server's id is this process, or another one if its mark differs.
        if caller.from == own.id {
            if reported.mark != self.mark {
                error!(
                    event = "copy_runs",
                    "another server is running with a copy of this server's data directory, and \
                     reports its address as {}; stop that server",
                    caller.peer_address
                );
            }
            return Err(Misdirected(format!("this is {name} itself")));
        }
        // `caller.known` is what the caller has seen this server acknowledge.
        if !self.check_own_progress(&acknowledged_from(caller.known.as_ref())) {
            return Err(PeerRefusal::OwnDataLost);
        }
        let mut data = self.data.lock();
        // Only an established member checks that the sender is a known member. A server that is
        // still being added may know only an old membership.
        if data.member_as_of.is_some() {
            self.check_listed(data.members(), caller, name)?;
        }
        let known = data.reported_progress(caller.from);
        // Messages that a server sent in the same run may arrive in another order, so they do not
        // show lost data. A server can only lose data between two runs.
        let is_same_run = reported.starts == known.starts && reported.mark == known.mark;
        if !is_same_run && let Some(what) = missing_data(&known, &reported, caller.last_index) {
            return Err(PeerRefusal::PeerLostData(what));
        }
        self.note_acknowledged(&mut data, caller.from, reported);
        Ok(())
    }

    /// Checks that the caller is among `members`, with the name in its certificate and its address.
    fn check_listed(
        &self,
        members: &ClusterMemberList,
        caller: &proto::Introduction,
        name: &str,
    ) -> Result<(), PeerRefusal> {
        let refusal = match members.servers.get(&caller.from) {
            None => PeerRefusal::NoMember,
            Some(member) if member.name != name => {
                return Err(PeerRefusal::OtherName(member.name.clone()));
            }
            Some(member) if member.peer_address != caller.peer_address => {
                PeerRefusal::Elsewhere(member.peer_address.clone())
            }
            Some(_) => return Ok(()),
        };
        // The caller may have been added or moved while this server was stopped, so this server
        // asks the other members for their member list.
        self.unknown_caller.notify_one();
        Err(refusal)
    }

    /// Returns true if this server has everything on disk that other members know it acknowledged.
    /// Otherwise also makes the server stop, with [`end`](Self::end).
    fn check_own_progress(&self, known: &ExpectedProgress) -> bool {
        let Some(own) = self.own.get() else {
            return true;
        };
        let durable = (own.durable)();
        let progress = self.own_progress(own, durable);
        let Some(what) = missing_data(known, &progress, durable.last_index) else {
            return true;
        };
        self.end(StartRefusal::DataLost {
            cluster_id: own.cluster_id.clone(),
            name: own.server.name.clone(),
            server_id: own.id,
            what,
        });
        false
    }

    /// Advances `member_as_of` if the committed membership includes this server. Makes the server
    /// stop if it was a member, and a later committed membership does not include it.
    fn check_own_membership(&self, data: &mut RegistryData) {
        let Some(own) = self.own.get() else {
            return;
        };
        if data.committed.servers.contains_key(&own.id) {
            data.member_as_of = data.member_as_of.max(data.committed.index);
        } else if data.member_as_of.is_some()
            && data.committed.index > data.member_as_of
            && !is_planted(PlantedBug::RemovedServerContinues)
        {
            self.end(StartRefusal::Removed {
                cluster_id: own.cluster_id.clone(),
                name: own.server.name.clone(),
                server_id: own.id,
            });
        }
    }

    /// Makes this server stop being a member of the cluster. Only the first reason is kept.
    pub(crate) fn end(&self, why: StartRefusal) {
        self.stop_reason.send_if_modified(|reason| {
            let is_first = reason.is_none();
            reason.get_or_insert(why);
            is_first
        });
    }

    /// Returns the log entries and votes that the server `id` is known to have acknowledged, from
    /// its messages, its votes and replication to it.
    ///
    /// Only the server `id` itself may compare the result with its disk. A comparison elsewhere
    /// would use delayed messages, and could wrongly report lost data.
    fn known_progress(&self, data: &RegistryData, id: u64) -> ExpectedProgress {
        let mut known = data.reported_progress(id);
        known.term = known.term.max(data.votes.get(&id).copied().unwrap_or(0));
        if let Some((term, index)) = self.replicated_to(id) {
            known.term = known.term.max(term);
            known.index = known.index.max(index);
        }
        known
    }

    /// This leader's term, and the index of the last committed log entry that the follower `id` has
    /// acknowledged to it.
    fn replicated_to(&self, id: u64) -> Option<(u64, u64)> {
        let engine = self.engine.get()?;
        let term = engine.server_metrics().pick(|now| now.vote.leader_id.term);
        let metrics = engine.data_metrics().pick(Clone::clone);
        let last = metrics.replication.as_ref()?.get(&id).copied().flatten()?;
        let committed = metrics.local_committed?;
        Some((term, last.index.min(committed.index)))
    }

    fn own_message(&self) -> Option<proto::Acknowledged> {
        let own = self.own.get()?;
        Some(acknowledged_message(
            &self.own_progress(own, (own.durable)()),
        ))
    }

    fn own_progress(&self, own: &OwnIdentity, durable: DurableProgress) -> ExpectedProgress {
        ExpectedProgress {
            starts: own.starts,
            mark: self.mark,
            earlier_marks: self.earlier_marks,
            term: durable.term,
            index: durable.committed,
            committed_term: durable.entry_term,
        }
    }
}

#[cfg(test)]
mod tests;

//! Changes of the cluster's membership: adding, removing, replacing and moving servers. The leader
//! makes these changes through the log, one at a time.
//!
//! **Invariant:** a server id is never reused. The highest one is part of the replicated state.
//!
//! To *greet* a server is to send it a `Hello` request, which it answers with its ids, addresses
//! and feature level.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use openraft::{
    ChangeMembers,
    async_runtime::watch::WatchReceiver as _,
    errors::{ChangeMembershipError, ClientWriteError, Fatal, RaftError},
};
use quorid_directory::{FeatureLevel, Time};
use quorid_net::{named_server::NamedServer, tls::lacks_host};
use quorid_storage::Fault;
use tokio::{sync::MutexGuard, time::timeout};
use tracing::warn;

use super::joint_consensus::is_joint;
use crate::{
    RaftNode,
    cluster::ClusterMember,
    metrics::Pick as _,
    peer::wire::proto::HelloResponse,
    start::bootstrap::{self, status_text},
    types::{RaftMember, TypeConfig, current_members},
    unavailable::ServerUnavailable,
};

/// Time for which an `add` or `replace` command waits until the new server has caught up with the
/// log. After that, the admin is told to repeat the command, while the server continues to catch
/// up. Together with the steps that follow, this is less than the longest deadline of a request.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);

/// Time-out for committing a change of the cluster's membership. The outcome of the change is
/// unknown after that.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// Reason why greeting a member failed. The message continues a sentence that begins with its name.
#[derive(Debug, thiserror::Error)]
pub(super) enum GreetingError {
    #[error(
        "does not answer at {}: {why}; start it, or remove it permanently with: quorid cluster \
         remove {}",
        .server.peer_address,
        .server.name
    )]
    NoAnswer { server: NamedServer, why: String },
    #[error("is not the server that answers at {peer_address}; see: quorid cluster status")]
    OtherServer { peer_address: String },
}

/// Reason why the members of the cluster were not changed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum MembershipError {
    /// This server cannot change the cluster's membership now. The request may be repeated, here or
    /// at the leader.
    #[error(transparent)]
    Unavailable(#[from] ServerUnavailable),
    /// Another change of the cluster's membership is running.
    #[error("another membership change is in progress; try again when it has finished")]
    InProgress,
    /// The cluster has no member with this name.
    #[error("the cluster has no server named {0}")]
    NotFound(String),
    /// The cluster already has a member with this name.
    #[error("the cluster already has a server named {0}")]
    Exists(String),
    /// The server cannot be added, replaced or moved, or Raft rejected the new membership.
    #[error("cannot change the membership of {name}: {why}")]
    NotReady {
        /// Name of the server, or `the cluster` if Raft rejected the new membership.
        name: String,
        /// Reason why the change failed, and what the admin can do.
        why: String,
    },
    /// The chosen server has not become the leader, for this reason.
    #[error("cannot transfer leadership: {0}")]
    NotTransferred(String),
    /// The new server is a learner and has not caught up with the log yet. The same request
    /// continues the change.
    #[error(
        "cannot add {name}: it is a learner now and still catching up; run the same command again to continue"
    )]
    CatchingUp {
        /// Name of the new server.
        name: String,
    },
    /// The server cannot be removed from the cluster, because the other voters would have no
    /// majority.
    #[error("cannot remove {name}: {why}")]
    NotRemovable {
        /// Name of the server that cannot be removed from the cluster.
        name: String,
        /// Reason why the server cannot be removed from the cluster, and what the admin can do.
        why: String,
    },
    /// A member of the cluster does not support the new feature level.
    #[error("cannot raise the feature level: {name} {why}")]
    LevelNotSupported {
        /// Name of the member that does not support the feature level.
        name: String,
        /// Reason why the member prevents the new feature level, and what the admin can do.
        why: String,
    },
}

impl From<Fault> for MembershipError {
    fn from(fault: Fault) -> Self {
        Self::Unavailable(fault.into())
    }
}

/// A member that has lost its vote and is about to be removed. Until the removal is finished, a
/// repeated request resumes at this point, so the member is never removed without its certificates
/// being revoked.
#[must_use = "the server stays a learner until the departure is finished"]
pub struct Departure<'a> {
    node: &'a RaftNode,
    member: ClusterMember,
    _guard: MutexGuard<'a, ()>,
}

impl Departure<'_> {
    /// Returns the time of issue of the certificate that the departing member's replacement uses,
    /// or `None` if no other member has the same name.
    pub async fn namesake_issued(&self) -> Result<Option<Time>, MembershipError> {
        let name = &self.member.server.name;
        let state = self.node.state();
        let is_namesake =
            |other: &&ClusterMember| other.server.name == *name && other.id != self.member.id;
        let Some(namesake) = state.servers.iter().rfind(is_namesake) else {
            return Ok(None);
        };
        let certificate = self.node.dialer().certificate(&namesake.server).await;
        let certificate = certificate
            .map_err(|error| not_ready(name, format!("cannot read its certificate: {error}")))?;
        Ok(Some(certificate.issued_at))
    }

    /// Removes the member.
    pub async fn finish(self) -> Result<(), MembershipError> {
        let ids = BTreeSet::from([self.member.id]);
        self.node.change(ChangeMembers::RemoveNodes(ids)).await
    }
}

impl RaftNode {
    /// Adds a server that was started with `--join` to the cluster. The server becomes a learner,
    /// and a voter once it has caught up, unless `stays_learner` is set.
    pub async fn add_server(
        &self,
        new: NamedServer,
        stays_learner: bool,
    ) -> Result<(), MembershipError> {
        let _guard = self.begin_change().await?;
        self.check_not_added(&new, stays_learner)?;
        // If an earlier attempt to add the server has already made it a learner, this attempt
        // continues from there.
        let id = self.add_learner(&new).await?;
        if !stays_learner {
            self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id])))
                .await?;
        }
        Ok(())
    }

    /// Makes the checks of [`add_server`](Self::add_server), and changes nothing.
    pub async fn check_addition(
        &self,
        new: &NamedServer,
        stays_learner: bool,
    ) -> Result<(), MembershipError> {
        drop(self.begin_change().await?);
        self.check_not_added(new, stays_learner)?;
        self.examine_new(new).await.map(drop)
    }

    fn check_not_added(
        &self,
        new: &NamedServer,
        stays_learner: bool,
    ) -> Result<(), MembershipError> {
        let state = self.state();
        let known = state.member_named(&new.name);
        if known.is_some_and(|member| member.voter || stays_learner) {
            return Err(MembershipError::Exists(new.name.clone()));
        }
        Ok(())
    }

    /// Makes the checks of [`begin_removal`](Self::begin_removal), and changes nothing.
    pub async fn check_removal(&self, name: &str) -> Result<(), MembershipError> {
        drop(self.begin_change().await?);
        let member = self.member(name)?;
        if member.voter {
            self.check_removable(&member).await?;
        }
        Ok(())
    }

    /// Begins to remove a member from the cluster permanently. If the member is the leader, it
    /// hands over leadership instead, and the request must be repeated at its successor.
    pub async fn begin_removal(&self, name: &str) -> Result<Departure<'_>, MembershipError> {
        let guard = self.begin_change().await?;
        let member = self.member(name)?;
        if member.voter {
            self.check_removable(&member).await?;
            self.step_aside_if_self(&member).await?;
            // Raft cannot change voters and members in one step.
            self.change(ChangeMembers::RemoveVoters(BTreeSet::from([member.id])))
                .await?;
        }
        self.departure(member, guard).await
    }

    /// If `leaving` is this server, hands over leadership and fails: this server could not finish
    /// the change once its certificate is revoked.
    async fn step_aside_if_self(&self, leaving: &ClusterMember) -> Result<(), MembershipError> {
        if leaving.id != self.state().own_id {
            return Ok(());
        }
        if let Some(successor) = self.successor() {
            self.hand_over(&successor).await;
        }
        Err(self.not_leader(None).into())
    }

    /// Creates the `Departure` of a member without a vote. Fails if the member is this server.
    async fn departure<'a>(
        &'a self,
        member: ClusterMember,
        guard: MutexGuard<'a, ()>,
    ) -> Result<Departure<'a>, MembershipError> {
        self.step_aside_if_self(&member).await?;
        Ok(Departure {
            node: self,
            member,
            _guard: guard,
        })
    }

    /// Returns an error if the voters that remain after a removal would have no majority that
    /// answers. Without a majority, the cluster could commit nothing, not even another change of
    /// its membership.
    async fn check_removable(&self, voter: &ClusterMember) -> Result<(), MembershipError> {
        let state = self.state();
        let remains = |member: &&ClusterMember| member.voter && member.id != voter.id;
        let remaining: Vec<_> = state.servers.iter().filter(remains).collect();
        let greetings = remaining.iter().map(|other| async {
            let hello = bootstrap::hello(self.config(), self.dialer(), &other.server);
            other.id == state.own_id || hello.await.is_ok()
        });
        let answers = join_all(greetings).await;
        let silent = remaining.iter().zip(answers).filter(|(_, is_up)| !is_up);
        let silent_names: Vec<_> = silent
            .map(|(other, _)| other.server.name.as_str())
            .collect();
        let has_majority = 2 * silent_names.len() < remaining.len();
        if has_majority {
            return Ok(());
        }
        let why = if remaining.is_empty() {
            "it is the only voter; add another server first".to_owned()
        } else {
            format!(
                "no majority would be left while {} is not responding; start or replace that server first",
                silent_names.join(", ")
            )
        };
        let name = voter.server.name.clone();
        Err(MembershipError::NotRemovable { name, why })
    }

    /// Adds a new server to the cluster, and begins to remove the lost server that it replaces.
    pub async fn begin_replacement(
        &self,
        name: &str,
        new: NamedServer,
    ) -> Result<Departure<'_>, MembershipError> {
        let guard = self.begin_change().await?;
        let old = self.member(name)?;
        if self.is_replaced(&old, &new)? {
            return self.departure(old, guard).await;
        }
        let id = self.add_learner(&new).await?;
        check_is_other(&old, id, &new)?;
        if old.voter {
            let current = self.state();
            let voters = current.servers.iter().filter(|member| member.voter);
            let mut voters: BTreeSet<u64> = voters.map(|member| member.id).collect();
            voters.remove(&old.id);
            voters.insert(id);
            self.change(ChangeMembers::ReplaceAllVoters(voters)).await?;
        }
        self.departure(old, guard).await
    }

    /// Makes the checks of [`begin_replacement`](Self::begin_replacement), and changes nothing.
    pub async fn check_replacement(
        &self,
        name: &str,
        new: &NamedServer,
    ) -> Result<(), MembershipError> {
        drop(self.begin_change().await?);
        let old = self.member(name)?;
        if self.is_replaced(&old, new)? {
            return Ok(());
        }
        let (id, _) = self.examine_new(new).await?;
        check_is_other(&old, id, new)
    }

    /// Whether an earlier attempt has already replaced the lost voter. Fails if another member has
    /// the new name.
    fn is_replaced(&self, old: &ClusterMember, new: &NamedServer) -> Result<bool, MembershipError> {
        let state = self.state();
        let keeps_name = new.name == old.server.name;
        // A replacement that keeps the name is recognized by it. Any other must match in name and
        // addresses. Server ids grow, so it has a higher one than `old`.
        let is_replacement = |member: &ClusterMember| {
            let is_new = if keeps_name {
                member.server.name == new.name
            } else {
                member.server == *new
            };
            is_new && member.voter && member.id > old.id
        };
        if !old.voter && state.servers.iter().any(is_replacement) {
            return Ok(true);
        }
        // The new name may be in use only by the new server itself, which an earlier attempt may
        // have made a learner.
        let conflicts = |member: &ClusterMember| member.voter || member.server != *new;
        if !keeps_name && state.member_named(&new.name).is_some_and(conflicts) {
            return Err(MembershipError::Exists(new.name.clone()));
        }
        Ok(false)
    }

    /// Changes the addresses of a cluster member in the log. The member must already answer at the
    /// new address.
    pub async fn move_server(&self, moved: NamedServer) -> Result<(), MembershipError> {
        let _guard = self.begin_change().await?;
        let member = self.member_to_move(&moved).await?;
        if member.server == moved {
            return Ok(());
        }
        let level = self.raft_member(member.id).map(|member| member.level);
        let moved = RaftMember {
            server: moved,
            level: level.unwrap_or_default(),
        };
        let nodes = BTreeMap::from([(member.id, moved)]);
        self.change(ChangeMembers::SetNodes(nodes)).await
    }

    /// Makes the checks of [`move_server`](Self::move_server), and changes nothing.
    pub async fn check_move(&self, moved: &NamedServer) -> Result<(), MembershipError> {
        drop(self.begin_change().await?);
        self.member_to_move(moved).await.map(drop)
    }

    /// Finds a member by its name, and checks that it can have these addresses.
    async fn member_to_move(&self, moved: &NamedServer) -> Result<ClusterMember, MembershipError> {
        let member = self.member(&moved.name)?;
        let state = self.state();
        let conflicts = |other: &&ClusterMember| {
            other.id != member.id
                && (other.server.peer_address == moved.peer_address
                    || other.server.client_address == moved.client_address)
        };
        if let Some(other) = state.servers.iter().find(conflicts) {
            return Err(not_ready(
                &moved.name,
                format!("{} already uses one of these addresses", other.server.name),
            ));
        }
        if member.server == *moved {
            return Ok(member);
        }
        if member.id == state.own_id {
            let own = &self.config().own;
            check_addresses(moved, &own.client_address, &own.peer_address)?;
        } else {
            let hello = self.greet_and_check_addresses(moved).await?;
            if hello.server_id != member.id || hello.cluster_id != state.cluster_id {
                return Err(not_ready(
                    &moved.name,
                    format!(
                        "the server at {} does not have this member's data directory; if the data is lost, try: \
                         quorid cluster replace {}",
                        moved.peer_address, member.server.name
                    ),
                ));
            }
        }
        Ok(member)
    }

    /// Hands leadership to the member with this name, or without a name to the most current voter.
    pub async fn transfer_leadership(&self, to: Option<&str>) -> Result<(), MembershipError> {
        let target = self.next_leader(to).await?;
        // If the leader handed leadership to itself, the cluster would have no leader for a while.
        if target.id == self.state().own_id {
            return Ok(());
        }
        let name = &target.server.name;
        let failure = |why: &str| MembershipError::NotTransferred(format!("{name} {why}"));
        match self.hand_over(&target).await {
            // Any new leader will do if the admin named none.
            Some(leader) if leader == target.id || to.is_none() => Ok(()),
            Some(_) => Err(failure("lost the election to another server; try again")),
            None => Err(failure("did not become the leader in time; see its log")),
        }
    }

    /// Chooses the member for [`transfer_leadership`](Self::transfer_leadership), and checks that
    /// it can take over.
    pub async fn next_leader(&self, to: Option<&str>) -> Result<ClusterMember, MembershipError> {
        let target = match to {
            Some(name) => self.member(name)?,
            None => self.successor().ok_or_else(|| {
                MembershipError::NotTransferred("no other voter is following this leader".into())
            })?,
        };
        let name = &target.server.name;
        let failure = |why: &str| MembershipError::NotTransferred(format!("{name} {why}"));
        if !target.voter {
            return Err(failure(
                "is a learner, and a learner cannot become the leader",
            ));
        }
        self.read_barrier().await?;
        if target.id == self.state().own_id {
            return Ok(target);
        }
        // A handover stops writes until an election, even if nobody takes over.
        let hello = self
            .greet_member(&target)
            .await
            .map_err(|error| failure(&error.to_string()))?;
        // `asker_id` is the id under which the target knows this server, or 0 if it does not yet.
        if hello.asker_id == 0 {
            return Err(failure("is still starting; try again"));
        }
        Ok(target)
    }

    /// Greets another member, and checks that it is the server that answers at its address.
    pub(super) async fn greet_member(
        &self,
        member: &ClusterMember,
    ) -> Result<HelloResponse, GreetingError> {
        let server = &member.server;
        let hello = bootstrap::hello(self.config(), self.dialer(), server).await;
        let hello = hello.map_err(|status| GreetingError::NoAnswer {
            server: server.clone(),
            why: status_text(&status),
        })?;
        if hello.server_id != member.id || hello.cluster_id != self.state().cluster_id {
            let peer_address = server.peer_address.clone();
            return Err(GreetingError::OtherServer { peer_address });
        }
        Ok(hello)
    }

    /// Greets a server that is being added or moved. Fails if the addresses are not those in its
    /// own configuration, or if its certificate is not valid for its client address. An unreachable
    /// client address is only logged.
    async fn greet_and_check_addresses(
        &self,
        server: &NamedServer,
    ) -> Result<HelloResponse, MembershipError> {
        let not_ready = |why: String| not_ready(&server.name, why);
        let hello = bootstrap::hello(self.config(), self.dialer(), server).await;
        let hello = hello.map_err(|status| {
            not_ready(format!(
                "it does not answer at {}: {}; start it there first, and if it is new, with --join",
                server.peer_address,
                status_text(&status)
            ))
        })?;
        let own = hello.own.clone().unwrap_or_default();
        check_addresses(server, &own.client_address, &own.peer_address)?;
        let name = &server.name;
        let client_address = &server.client_address;
        match self.dialer().try_as_client(client_address).await {
            Ok(()) => {}
            Err(error) if lacks_host(&error) => {
                return Err(not_ready(format!(
                    "clients cannot connect to it at {client_address}, because its certificate is not valid for that \
                     host; issue a new one with quorid cert server {name} --host, and copy it to that server"
                )));
            }
            Err(error) => warn!(
                event = "address_unreachable",
                "this server cannot connect to {client_address}, the client address of {name}: \
                 {error}; check that clients can reach that address"
            ),
        }
        Ok(hello)
    }

    /// Checks that a new server can join. Returns the server id that it would get, and the feature
    /// level that it supports.
    async fn examine_new(&self, new: &NamedServer) -> Result<(u64, FeatureLevel), MembershipError> {
        let not_ready = |why: String| not_ready(&new.name, why);
        let hello = self.greet_and_check_addresses(new).await?;
        // A server that was started with `--join` has no initial servers.
        if !hello.initial_servers.is_empty() && hello.cluster_id.is_empty() {
            return Err(not_ready(
                "it has not found this cluster among its initial servers; try again, or start it with --join".to_owned(),
            ));
        }
        let supports = FeatureLevel(hello.level);
        let level = self.read()?.level()?;
        if supports < level {
            return Err(not_ready(format!(
                "it supports feature level {supports} at most, and the directory is at level {level}; \
                 install the version that the other servers run"
            )));
        }
        Ok((self.choose_id(&new.name, &hello)?, supports))
    }

    /// Gives a new server its cluster id and server id, makes it a learner, and waits until it has
    /// caught up with the log. Returns its server id.
    async fn add_learner(&self, new: &NamedServer) -> Result<u64, MembershipError> {
        let (id, supports) = self.examine_new(new).await?;
        let cluster_id = self.state().cluster_id.clone();
        // The new server stores its ids on disk before the log names it as a member.
        bootstrap::enlist(self.dialer(), new, &cluster_id, id)
            .await
            .map_err(|status| not_ready(&new.name, status_text(&status)))?;
        let member = self.raft_member(id).unwrap_or_else(|| RaftMember {
            server: new.clone(),
            level: supports,
        });
        let added = async {
            self.prefer_snapshot().await?;
            self.raft()
                .add_learner(id, member, /* blocking */ true)
                .await
        };
        let Ok(result) = timeout(CATCH_UP_TIMEOUT, added).await else {
            let name = new.name.clone();
            return Err(MembershipError::CatchingUp { name });
        };
        result.map(drop).map_err(|error| self.change_error(error))?;
        Ok(id)
    }

    /// Returns the server id for a new server that has answered a greeting with `hello`. An empty
    /// server gets the next id. Any other is accepted only to continue an interrupted attempt to
    /// add it, and keeps its id.
    fn choose_id(&self, name: &str, hello: &HelloResponse) -> Result<u64, MembershipError> {
        let highest_id = self.read()?.server_id_max()?;
        if hello.cluster_id.is_empty() {
            return Ok(highest_id + 1);
        }
        let id = hello.server_id;
        if hello.cluster_id == self.state().cluster_id {
            // An interrupted attempt has left the new server either with an id that is not in the
            // log yet, or as a learner.
            let is_learner = |member: &ClusterMember| !member.voter && member.server.name == name;
            if id > highest_id || self.state().member(id).is_some_and(is_learner) {
                return Ok(id);
            }
            if self.state().member(id).is_some() {
                let why =
                    format!("it is already a member (server {id}); see: quorid cluster status");
                return Err(not_ready(name, why));
            }
        }
        let why = format!(
            "it was previously server {id} of cluster {}; move its data directory aside",
            hello.cluster_id
        );
        Err(not_ready(name, why))
    }

    /// Makes the Raft engine send a snapshot to a new server if the log is long, because loading
    /// rows is faster than applying entries. The engine does so only if the first log entry is
    /// missing, so this purges that entry.
    async fn prefer_snapshot(&self) -> Result<(), Fatal<TypeConfig>> {
        let mut metrics = self.raft().metrics();
        let entries = metrics.pick(|now| now.last_log_index).unwrap_or(0);
        let is_short = entries < self.config().snapshot_after_entries / 10;
        if is_short || metrics.pick(|now| now.purged).is_some() {
            return Ok(());
        }
        // The engine purges only entries that are in a checkpoint which it has requested.
        self.raft().trigger().snapshot().await?;
        while metrics.pick(|now| now.snapshot).is_none() {
            metrics.changed().await.map_err(|_| Fatal::Stopped)?;
        }
        self.raft().trigger().purge_log(0).await
    }

    /// Confirms that this server leads and that no other change of members is incomplete. No other
    /// change begins until the returned guard is dropped.
    pub(super) async fn begin_change(&self) -> Result<MutexGuard<'_, ()>, MembershipError> {
        let guard = self.parts().membership_lock.try_lock();
        let guard = guard.map_err(|_| MembershipError::InProgress)?;
        self.read_barrier().await?;
        // A joint membership is a change of voters whose second log entry is still missing.
        if is_joint(self.raft()) {
            return Err(MembershipError::InProgress);
        }
        Ok(guard)
    }

    /// The entry of a member in the Raft membership, with the feature level that it supported when
    /// it was added.
    fn raft_member(&self, id: u64) -> Option<RaftMember> {
        let members = current_members(self.raft());
        members.membership().get_node(&id).cloned()
    }

    async fn change(&self, change: ChangeMembers<u64, RaftMember>) -> Result<(), MembershipError> {
        // A removed voter stays a learner, until its departure is finished.
        let change = self.raft().change_membership(change, /* retain */ true);
        let change = self.while_leader_known(change, || ServerUnavailable::OutcomeUnknown);
        match timeout(CHANGE_TIMEOUT, change).await {
            Ok(result) => result?.map(drop).map_err(|error| self.change_error(error)),
            Err(_) => Err(ServerUnavailable::OutcomeUnknown.into()),
        }
    }

    fn change_error(
        &self,
        error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>,
    ) -> MembershipError {
        if let RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) = &error {
            return match error {
                ChangeMembershipError::InProgress(_)
                | ChangeMembershipError::UncommittedLeaderLog(_) => MembershipError::InProgress,
                ChangeMembershipError::EmptyMembership(_)
                | ChangeMembershipError::LearnerNotFound(_)
                | ChangeMembershipError::UnsupportedMembershipTransition(_)
                | ChangeMembershipError::UnprovenReadWriteIntersection(_)
                | ChangeMembershipError::WriteVoterWithoutReceiveLogs(_)
                | ChangeMembershipError::UserDefined(_)
                | ChangeMembershipError::NodeMetadataChanged(_) => {
                    not_ready("the cluster", error.to_string())
                }
            };
        }
        MembershipError::Unavailable(self.write_refused(error))
    }

    /// The member of the cluster with this name.
    pub fn member(&self, name: &str) -> Result<ClusterMember, MembershipError> {
        let state = self.state();
        let member = state.member_named(name).cloned();
        member.ok_or_else(|| MembershipError::NotFound(name.to_owned()))
    }
}

/// Creates the error for a server that cannot be added, replaced or moved.
fn not_ready(name: &str, why: impl Into<String>) -> MembershipError {
    let name = name.to_owned();
    let why = why.into();
    MembershipError::NotReady { name, why }
}

/// Returns an error if the replacement, which has the server id `id`, is the lost server itself.
fn check_is_other(old: &ClusterMember, id: u64, new: &NamedServer) -> Result<(), MembershipError> {
    if id == old.id {
        let why = "it is a member and still has its data, so there is nothing to replace";
        return Err(not_ready(&new.name, why));
    }
    Ok(())
}

/// Returns an error if the addresses that the admin gave are not those in the server's own
/// configuration.
fn check_addresses(
    server: &NamedServer,
    client_address: &str,
    peer_address: &str,
) -> Result<(), MembershipError> {
    for (what, configured, requested) in [
        ("clients reach it", client_address, &server.client_address),
        ("other servers reach it", peer_address, &server.peer_address),
    ] {
        if configured != requested {
            return Err(not_ready(
                &server.name,
                format!(
                    "according to its own configuration, {what} at {configured}, not at {requested}; use \
                     that address, or change its configuration and restart it"
                ),
            ));
        }
    }
    Ok(())
}

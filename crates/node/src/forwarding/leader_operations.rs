//! Operations that only the leader can do, for clients of any server: proposing commands and
//! linearizable reads.
//!
//! A follower authenticates its client, checks its permissions and answers from its own state. It
//! asks the leader only to append a command to the log, and for the revision that a linearizable
//! read needs (`leader_channel`). If the leader is lost meanwhile, the follower asks the next
//! leader. A command has a request id, so it is executed only once. A server never forwards the
//! request of another server.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use quorid_directory::{Command, CommandReply, PlantedBug, Revision, is_planted};
use quorid_runtime::seams::BoxFuture;
use tokio::{
    sync::watch,
    time::{Duration, Instant, timeout, timeout_at},
};

use super::leader_channel::{
    ForwardedRequestError, PasswordAttempt, ReadIndexRevisions, ThrottleDecision,
};
use crate::{ClusterMember, Freshness, ObservedCluster, RaftNode, ServerUnavailable};

/// Time-out for reporting a password attempt to the leader, which counts wrong passwords for the
/// whole cluster. After the time-out, the attempt is only counted locally.
const ATTEMPT_REPORT_TIMEOUT: Duration = Duration::from_millis(500);

/// First pause before a failed request is repeated. It doubles up to the interval of heartbeats.
const FIRST_PAUSE: Duration = Duration::from_millis(2);

/// How a follower handles a request that only the leader can execute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum IfNotLeader {
    /// The follower sends the client's request to the leader and returns the answer.
    #[default]
    Forward,
    /// The follower refuses the request and names the leader, so that the client can connect to the
    /// leader.
    Refuse,
}

// Futures that send a request to another server are boxed, so that requests at the leader itself
// use no memory for them, and other crates do not compile them again.
impl RaftNode {
    /// Reports a password attempt to the leader. Returns `None` if this server leads or no leader
    /// answers.
    pub fn report_password_attempt(
        &self,
        attempt: PasswordAttempt,
    ) -> BoxFuture<'_, Option<ThrottleDecision>> {
        Box::pin(async move {
            let state = self.state();
            let leader = state
                .leader_member()
                .filter(|leader| leader.id != state.own_id)?;
            let deadline = Instant::now() + ATTEMPT_REPORT_TIMEOUT;
            let channel = &self.inner.leader;
            channel.count_guess(self, leader, attempt, deadline).await
        })
    }

    /// Returns true if a leader is known that can execute a request now.
    pub fn knows_leader(&self, policy: IfNotLeader) -> bool {
        match policy {
            IfNotLeader::Forward => self.state().leader_member().is_some(),
            IfNotLeader::Refuse => self.check_leader().is_ok(),
        }
    }

    /// Waits until a leader is known. Callers do this before expensive work for a request to the
    /// leader.
    pub async fn wait_for_leader(&self, policy: IfNotLeader) -> Result<(), ServerUnavailable> {
        match self.check_leader() {
            Err(_) if policy == IfNotLeader::Forward => {
                let mut search = LeaderSearch::new(self);
                let found = search.next().boxed().await;
                found.map(drop)
            }
            result => result,
        }
    }

    /// Appends a command to the replicated log at the current leader, as [`RaftNode::propose`] does
    /// at this server, and waits until [`RaftNode::read`] shows its effect.
    pub fn propose_anywhere(
        &self,
        command: Command,
    ) -> BoxFuture<'_, Result<CommandReply, ServerUnavailable>> {
        Box::pin(async move {
            let command = self.encode(&command);
            let mut search = LeaderSearch::new(self);
            loop {
                let result = match search.next().await? {
                    Leader::Local => {
                        let result = self.propose_encoded(command.clone()).await;
                        result.map_err(ForwardedRequestError::from)
                    }
                    Leader::Remote(leader) => {
                        self.propose_at(&leader, &command, search.deadline).await
                    }
                };
                match result {
                    Ok(reply) => return Ok(reply),
                    Err(failure) => search.record_failure(failure)?,
                }
            }
        })
    }

    /// Waits until [`RaftNode::read`] shows the changes that any server had acknowledged before
    /// this call.
    pub async fn read_barrier_anywhere(
        &self,
        policy: IfNotLeader,
        freshness: Freshness,
    ) -> Result<(), ServerUnavailable> {
        if freshness == Freshness::Leased && self.try_leased_barrier().await? {
            return Ok(());
        }
        // A `Settled` read also waits until all holders of read leases see the changes. It then
        // marks them as settled, so that `await_settled` need not wait for them again. Note the
        // last change first: the wait may not cover one that is applied later.
        let awaits_holders = freshness == Freshness::Settled;
        let last_change = self.parts().leases.last_change();
        match self.read_barrier().await {
            Ok(()) if awaits_holders => self.await_holders().await,
            Ok(()) => {}
            // The local barrier failed: ask the leader, which waits for the lease holders itself.
            Err(why) if policy == IfNotLeader::Forward => {
                self.catch_up(why, awaits_holders, |index| index.acknowledged)
                    .await?
            }
            Err(why) => return Err(why),
        }
        if awaits_holders {
            self.parts().leases.mark_settled(last_change);
        }
        Ok(())
    }

    /// Waits for the revision that this server's read lease requires. Returns whether the lease
    /// allows the read, so that the leader need not be asked.
    async fn try_leased_barrier(&self) -> Result<bool, ServerUnavailable> {
        let Some(floor) = self.lease_floor() else {
            return Ok(false);
        };
        self.wait_applied(floor).await?;
        // A leased read may miss recent logins. `may_lack_logins` warns callers of that, but only
        // until shortly after the lease has ended. So the lease must still be valid after the wait.
        Ok(self.lease_floor().is_some())
    }

    /// Waits until [`RaftNode::read`] shows the effect of every entry that the leader's log had at
    /// the time of the call.
    pub async fn wait_log_applied_anywhere(
        &self,
        policy: IfNotLeader,
    ) -> Result<(), ServerUnavailable> {
        match self.wait_log_applied().await {
            Err(why) if policy == IfNotLeader::Forward => {
                self.catch_up(why, /* awaits_holders */ false, |index| index.last)
                    .await
            }
            result => result,
        }
    }

    async fn propose_at(
        &self,
        leader: &ClusterMember,
        command: &Bytes,
        deadline: Instant,
    ) -> Result<CommandReply, ForwardedRequestError> {
        let channel = &self.inner.leader;
        // `timed_write` supplies a deadline that grows after slow writes. The later one applies.
        let propose = |adaptive_deadline| {
            channel.propose(self, leader, command, deadline.max(adaptive_deadline))
        };
        let reply = self.timed_write(propose).await?;
        // The client will read the result of its command from this server's state, so the follower
        // waits until it has applied the command.
        match self.wait_applied(reply.outcome.revision).await {
            Ok(()) => Ok(reply),
            Err(_) => Err(ForwardedRequestError::Final(
                ServerUnavailable::OutcomeUnknown,
            )),
        }
    }

    /// Gets the read index from the leader, and waits until this server has applied the revision
    /// that `select_revision` takes from it. `why` is the error of the attempt to serve the read
    /// locally.
    fn catch_up(
        &self,
        why: ServerUnavailable,
        awaits_holders: bool,
        select_revision: fn(&ReadIndexRevisions) -> Revision,
    ) -> BoxFuture<'_, Result<(), ServerUnavailable>> {
        Box::pin(async move {
            if is_planted(PlantedBug::LeaderNotAsked) {
                return Ok(());
            }
            let mut search = LeaderSearch::new(self);
            // `NotLeader` is normal on a follower. Recording it as a failure would make every
            // forwarded read begin with a pause.
            if !matches!(why, ServerUnavailable::NotLeader { .. }) {
                search.record_failure(why.into())?;
            }
            loop {
                let index = match search.next().await? {
                    Leader::Local => self
                        .read_index(None, awaits_holders)
                        .await
                        .map_err(ForwardedRequestError::from),
                    Leader::Remote(leader) => {
                        let channel = &self.inner.leader;
                        channel
                            .read_index(self, &leader, awaits_holders, search.deadline)
                            .await
                    }
                };
                match index {
                    Ok(index) => return self.wait_applied(select_revision(&index)).await,
                    Err(failure) => search.record_failure(failure)?,
                }
            }
        })
    }
}

/// The server that executes a request.
pub(super) enum Leader {
    Local,
    Remote(ClusterMember),
}

/// Finds the leader for a client's request, and the next leader after a failure, until the time for
/// the request is over.
pub(super) struct LeaderSearch<'n> {
    node: &'n RaftNode,
    /// Closes when this server shuts down.
    cluster: watch::Receiver<Arc<ObservedCluster>>,
    deadline: Instant,
    /// Error of the last failed attempt. `OutcomeUnknown` is never replaced.
    last_error: Option<ServerUnavailable>,
    /// Length of the next pause after a failed attempt.
    pause: Duration,
}

impl<'n> LeaderSearch<'n> {
    pub(super) fn new(node: &'n RaftNode) -> Self {
        let time_limit = node.config().write_timeout + node.parts().leases.failover_wait();
        Self {
            node,
            cluster: node.cluster(),
            deadline: Instant::now() + time_limit,
            last_error: None,
            pause: FIRST_PAUSE,
        }
    }

    /// Waits for a leader and returns it. After a failed attempt, pauses first.
    pub(super) async fn next(&mut self) -> Result<Leader, ServerUnavailable> {
        if self.last_error.is_some() {
            // For a moment after its failure, the old leader may still be named as the current one.
            // A new one refuses commands until a majority has answered it.
            let pause = self.pause;
            self.pause = (2 * pause).min(self.node.config().timing.heartbeat());
            if let Ok(Err(_closed)) = timeout(pause, self.cluster.changed()).await {
                return Err(self.final_error(ServerUnavailable::ShuttingDown));
            }
        }
        let state = self.wait_until_known().await?;
        let not_leader = || self.node.not_leader(state.leader);
        if Instant::now() >= self.deadline {
            return Err(self.last_error.clone().unwrap_or_else(not_leader));
        }
        let Some(leader) = state
            .leader_member()
            .filter(|leader| leader.id != state.own_id)
        else {
            return Ok(Leader::Local);
        };
        if self.node.parts().own_clock.is_wrong() {
            // A follower with a wrong clock forwards no requests to the leader, because its own
            // checks of a request depend on the current time.
            return Err(self.final_error(not_leader()));
        }
        Ok(Leader::Remote(leader.clone()))
    }

    /// Waits until a member is known to lead, and returns the cluster at that moment.
    async fn wait_until_known(&mut self) -> Result<Arc<ObservedCluster>, ServerUnavailable> {
        let is_known = |state: &Arc<ObservedCluster>| state.leader_member().is_some();
        let result = timeout_at(self.deadline, self.cluster.wait_for(is_known)).await;
        // Cloning ends the borrow of the channel.
        let result = result.map(|change| change.map(|state| Arc::clone(&state)));
        match result {
            // `wait_for` also succeeds on a closed channel, which still names the last leader.
            // `has_changed` fails on one, and so detects the shutdown.
            Ok(Ok(state)) if self.cluster.has_changed().is_ok() => Ok(state),
            Ok(_) => Err(self.final_error(ServerUnavailable::ShuttingDown)),
            // A reachable majority of the voters would have elected a leader by now.
            Err(_elapsed) => Err(self.final_error(ServerUnavailable::NoQuorum)),
        }
    }

    /// Stores the error of a request to the leader if the request may be repeated. Returns any
    /// other error as the final one.
    pub(super) fn record_failure(
        &mut self,
        failure: ForwardedRequestError,
    ) -> Result<(), ServerUnavailable> {
        match (failure, &self.last_error) {
            (ForwardedRequestError::Final(why), _) => Err(self.final_error(why)),
            // An earlier attempt may have executed the command, even if this attempt did not, so
            // its outcome stays unknown.
            (ForwardedRequestError::Retry(_), Some(ServerUnavailable::OutcomeUnknown)) => Ok(()),
            (ForwardedRequestError::Retry(why), _) => {
                self.last_error = Some(why);
                Ok(())
            }
        }
    }

    /// Returns the final error of a request to the leader. If an earlier attempt may have executed
    /// the command, the error is that its outcome is unknown.
    fn final_error(&self, why: ServerUnavailable) -> ServerUnavailable {
        match self.last_error {
            Some(ServerUnavailable::OutcomeUnknown) => ServerUnavailable::OutcomeUnknown,
            Some(_) | None => why,
        }
    }
}

//! The retry loop of a call: selects the next server, waits between rounds of tries, and decides
//! when the call fails.
//!
//! A *try* (or attempt) sends the request to one server. In a *round*, each eligible server gets at
//! most one try. The call then pauses and starts the next round. The `plan` has the call's routing
//! and time limits, and the `trail` records its failed tries.

use std::{
    convert::Infallible,
    future,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::watch,
    time::{self, Instant},
};

use crate::{
    Error, FailedTry, LocalServer, Obstacle, Reason, Rejected, TlsError, Unavailable,
    config::OnDelay,
    proto::GetClusterRequest,
    transport::{
        attempt_limits::{Attempt, AttemptLimits},
        backoff::RetryBackoff,
        failure::{CallTryFailure, InconclusiveCallFailure, leader_in},
        leader::{LastKnownLeaderAndTerm, LeaderFinder},
        rpc::{AnyAnswer, AnyRequest, Channel},
        server::ServerConnectionPool,
        session::RevisionsSeenByClient,
    },
};

/// Time without a response after which the client suspects that the leader has failed. Most calls
/// take far less. Calls that hash a password may take longer, but a wrong suspicion does no harm.
const SUSPECT_AFTER: Duration = Duration::from_millis(250);

/// Time for which the client retries unreachable servers before it reports that another server
/// refused the TLS connection. A restarted server accepts connections again within this time.
const RESTART_TIME: Duration = Duration::from_secs(3);

/// Time without a successful response to a call after which `on_delay` is called. Elections take
/// less time.
const DELAYED_AFTER: Duration = Duration::from_secs(2);

/// The servers to which a call may be sent.
#[derive(Clone, Debug)]
pub(crate) enum CallTargetServers {
    Leader,
    Any,
    /// The call may be sent only to this server. If the server cannot be reached, the call fails at
    /// once.
    One(Arc<ServerConnectionPool>),
}

/// Target servers, retry rules and time limits of a call.
#[derive(Clone, Debug)]
pub(crate) struct CallRoutingAndRetryPolicy {
    pub(crate) target: CallTargetServers,
    /// Whether the call changes data, so that a lost response leaves its outcome unknown.
    pub(crate) write: bool,
    /// Whether the call may be repeated when its outcome is unknown.
    pub(crate) repeatable: bool,
    /// Time limit for the first try of the call at each server.
    pub(crate) attempt_timeout: Duration,
    /// Time limit for the call with all its retries.
    pub(crate) deadline: Duration,
    /// Revisions that the client has seen in responses. The call adds the revision in its own
    /// response.
    pub(crate) session: Arc<RevisionsSeenByClient>,
}

/// The failed tries of a call.
#[derive(Debug, Default)]
pub(crate) struct FailedCallTries {
    /// The last failure at each server, in the order in which the servers were first tried.
    failures: Vec<LastServerFailure>,
    /// Whether a try that may have changed data got no response.
    pub(crate) outcome_unknown: bool,
}

/// The last failed try of a call at one server.
#[derive(Debug)]
struct LastServerFailure {
    server: Arc<ServerConnectionPool>,
    obstacle: Obstacle,
    problem: String,
    tls: Option<TlsError>,
}

/// Servers that the client has tried since its last pause. Each server gets one try per round; an
/// election starts a new round.
#[derive(Default)]
struct ServersTriedInRound {
    term: u64,
    tried: Vec<Arc<ServerConnectionPool>>,
}

/// Where and when a call makes its next try.
enum NextTry {
    /// At a server that was not tried in this round, or after a pause if none is left.
    Choose,
    At(Arc<ServerConnectionPool>),
    /// At this busy server after a pause, unless a new leader appears meanwhile.
    AfterPause(Arc<ServerConnectionPool>),
}

/// Sends calls to servers, with retries and pauses between them.
pub(crate) struct RetryingRpcSender {
    pub(crate) finder: Arc<LeaderFinder>,
    pub(crate) on_delay: Option<OnDelay>,
    /// If set, this server gets every try.
    pub(crate) local: Option<Arc<dyn LocalServer>>,
}

impl RetryingRpcSender {
    /// Tries servers until one returns a result or a final rejection, or the deadline passes.
    pub(crate) async fn call(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        message: &dyn AnyRequest,
        trail: &mut FailedCallTries,
    ) -> Result<AnyAnswer, Error> {
        let start = Instant::now();
        let deadline = start + plan.deadline;
        let mut leadership = self.finder.leadership();
        let mut round = ServersTriedInRound::default();
        let mut backoff = RetryBackoff::default();
        let mut limits = AttemptLimits::new(plan.attempt_timeout);
        let mut next_try = NextTry::Choose;
        let mut on_delay = self.on_delay.as_ref();
        loop {
            let known = leadership.borrow_and_update().clone();
            if known.term > round.term {
                round.restart_for(&known, &limits);
            }
            let (chosen, busy) = match next_try {
                NextTry::Choose => (self.choose(plan, &known, &round), None),
                NextTry::At(server) => (Some(server), None),
                NextTry::AfterPause(server) => (None, Some(server)),
            };
            let Some(server) = chosen else {
                // The round is over, or a server is busy. Pause, unless TLS has failed for good.
                trail.check_tls(start, &self.finder)?;
                // `take` ensures that the callback runs only once for each call.
                if start.elapsed() >= DELAYED_AFTER
                    && let Some(on_delay) = on_delay.take()
                {
                    on_delay(&trail.unavailable(start, &self.finder));
                }
                let until = deadline.min(Instant::now() + backoff.next());
                let has_new_leader =
                    pause(plan, until, &mut leadership, &round, busy.as_deref()).await;
                if Instant::now() >= deadline {
                    return Err(trail.error(start, &self.finder));
                }
                next_try = match busy {
                    Some(server) if !has_new_leader => NextTry::At(server),
                    Some(_) | None => NextTry::Choose,
                };
                round.restart(round.term);
                continue;
            };

            let attempt = limits.next(&server.endpoint, deadline);
            let response =
                self.try_server(plan, &server, &known, &mut leadership, attempt, message);
            let failure = match response.await {
                Ok(answer) => return Ok(answer),
                Err(failure) => failure,
            };
            limits.record(&server.endpoint, &failure);
            // The deadline may leave the last try too little time. Its timeout must not replace a
            // more informative error that this server sent before.
            let is_cut_short = attempt.until >= deadline && failure.obstacle() == Obstacle::Silent;
            if !(is_cut_short && trail.has_response_from(&server)) {
                trail.note(message.name(), &server, &failure);
            }
            round.tried.push(server.clone());
            next_try = match failure {
                CallTryFailure::Final(rejected) => {
                    // A rejection ends the call, except `ChangeInProgress` after a try with unknown
                    // outcome: that try may have started the membership change in question.
                    if !trail.outcome_unknown || rejected.reason != Reason::ChangeInProgress {
                        return Err(rejected.into());
                    }
                    NextTry::AfterPause(server)
                }
                CallTryFailure::Busy(_, retry_after) => {
                    // Lengthen the next pause as the server asks, and send no pings meanwhile.
                    server.pause_pings(backoff.wait_at_least(retry_after));
                    NextTry::AfterPause(server)
                }
                CallTryFailure::NotLeader(rejected) => {
                    let hint = self.leader_hint(plan, &server, &rejected, &round);
                    hint.map_or(NextTry::Choose, NextTry::At)
                }
                CallTryFailure::Undecided(undecided) => {
                    trail.check_retry(plan, undecided, start, &self.finder)?;
                    NextTry::Choose
                }
            };
            if Instant::now() >= deadline {
                return Err(trail.error(start, &self.finder));
            }
        }
    }

    /// Selects the server for the next try. `None` if all eligible ones were tried in this round.
    fn choose(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        known: &LastKnownLeaderAndTerm,
        round: &ServersTriedInRound,
    ) -> Option<Arc<ServerConnectionPool>> {
        match &plan.target {
            CallTargetServers::Leader => self.finder.for_leader(known, &round.tried),
            CallTargetServers::Any => self.finder.for_any(&round.tried),
            CallTargetServers::One(server) if round.tried.is_empty() => Some(server.clone()),
            CallTargetServers::One(_) => None,
        }
    }

    /// Makes one try of a call at one server. It ends with the response, with the election of
    /// another leader, or at `until`. `known` is the leader and term when the try begins.
    async fn try_server(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        server: &Arc<ServerConnectionPool>,
        known: &LastKnownLeaderAndTerm,
        leadership: &mut watch::Receiver<LastKnownLeaderAndTerm>,
        Attempt {
            until,
            disconnected_at,
        }: Attempt,
        message: &dyn AnyRequest,
    ) -> Result<AnyAnswer, CallTryFailure> {
        let sent = AtomicBool::new(false);
        let since = Instant::now();
        let exchange = async {
            let channel = match &self.local {
                Some(local) => Channel::Local(Arc::clone(local)),
                None => Channel::Remote(server.connection().await?),
            };
            // A generated request id needs a recent revision, so probe the server for one first.
            if message.needs_revision() {
                let view = GetClusterRequest {}.send(channel.clone(), until).await;
                plan.session.note(view.revision);
                // Only this probe was sent, so the change cannot have been executed. A rejection of
                // the probe is ignored: it also carries a revision, and the change gets its own
                // response.
                if let Err(CallTryFailure::Undecided(mut undecided)) = view.result {
                    undecided.maybe_executed = false;
                    return Err(CallTryFailure::Undecided(undecided));
                }
            }
            // If the previous try at this server lost its connection, a keep-alive ping may have
            // timed out behind a large request. So suspend the pings while this guard lives.
            let _suspension = match (&channel, disconnected_at) {
                (Channel::Remote(connection), Some(at)) => Some(connection.suspend_pings(at)),
                _ => None,
            };
            sent.store(true, Ordering::Relaxed);
            let answered = message.send(channel, until).await;
            plan.session.note(answered.revision);
            answered.result
        };
        // Completes when another server becomes the leader. A call that is not repeatable keeps
        // waiting instead, because it could not be sent to the new leader.
        let superseded = async {
            match plan.target {
                CallTargetServers::Leader if plan.repeatable => {
                    let mut term = known.term;
                    let newer = |now: &LastKnownLeaderAndTerm| {
                        // The first term that a client learns does not indicate an election.
                        if term == 0 {
                            term = now.term;
                        }
                        now.supersedes(server, term)
                    };
                    leadership.wait_for(newer).await.is_ok()
                }
                CallTargetServers::Leader | CallTargetServers::Any | CallTargetServers::One(_) => {
                    future::pending().await
                }
            }
        };
        // Never completes. It only reports a slow leader, so that the election watch moves to a
        // follower.
        let suspicion = async {
            if matches!(plan.target, CallTargetServers::Leader) {
                time::sleep(SUSPECT_AFTER).await;
                self.finder.suspect_leader();
            }
            future::pending::<Infallible>().await
        };
        tokio::select! {
            biased;
            answered = exchange => {
                if answered.is_ok() && matches!(plan.target, CallTargetServers::Leader) {
                    self.finder.note_leader_call(server, known);
                }
                answered
            }
            _ = superseded => {
                // If the old leader was slow, mark it as unresponsive: it may be cut off. Then, if
                // the new leader is not ready yet, the next try goes to a third server.
                if since.elapsed() >= SUSPECT_AFTER {
                    server.note_unresponsive();
                }
                Err(CallTryFailure::superseded(sent.load(Ordering::Relaxed)))
            }
            never = suspicion => match never {},
            () = time::sleep_until(until) => {
                Err(CallTryFailure::timed_out(sent.load(Ordering::Relaxed)))
            }
        }
    }

    /// Passes a `NOT_LEADER` error from `sender` to the finder. Returns the leader that it names,
    /// if the call needs the leader and that server has neither been tried in this round nor failed
    /// recently.
    fn leader_hint(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        sender: &ServerConnectionPool,
        refusal: &Rejected,
        round: &ServersTriedInRound,
    ) -> Option<Arc<ServerConnectionPool>> {
        let (term, leader) = leader_in(refusal);
        let hint = leader.map(|endpoint| self.finder.server_at(&endpoint));
        self.finder.note_not_leader(sender, term, hint.as_ref());
        let worth_a_try = |hint: &Arc<ServerConnectionPool>| {
            !hint.is_among(&round.tried) && !hint.failed_recently()
        };
        hint.filter(|hint| matches!(plan.target, CallTargetServers::Leader) && worth_a_try(hint))
    }
}

/// Pauses until `until`. Returns early, with `true`, when the client learns of a leader that is
/// worth a try. The `busy` server does not count.
async fn pause(
    plan: &CallRoutingAndRetryPolicy,
    until: Instant,
    leadership: &mut watch::Receiver<LastKnownLeaderAndTerm>,
    round: &ServersTriedInRound,
    busy: Option<&ServerConnectionPool>,
) -> bool {
    if !matches!(plan.target, CallTargetServers::Leader) {
        time::sleep_until(until).await;
        return false;
    }
    // Retry a leader that was already tried since the last pause only if its term is newer, or if
    // the client knew no leader in between.
    let mut saw_no_leader = false;
    let worth_a_try = |now: &LastKnownLeaderAndTerm| {
        saw_no_leader |= now.leader.is_none();
        let is_new = |leader: &ServerConnectionPool| {
            saw_no_leader || now.term > round.term || !leader.is_among(&round.tried)
        };
        now.leader.as_deref().is_some_and(is_new)
            && !busy.is_some_and(|server| now.is_led_by(server))
    };
    matches!(
        time::timeout_at(until, leadership.wait_for(worth_a_try)).await,
        Ok(Ok(_))
    )
}

impl FailedCallTries {
    /// Records a failed try. It replaces an earlier failure at the same server.
    pub(crate) fn note(
        &mut self,
        call: &str,
        server: &Arc<ServerConnectionPool>,
        failure: &CallTryFailure,
    ) {
        let end = LastServerFailure {
            server: server.clone(),
            obstacle: failure.obstacle(),
            problem: failure.problem().to_owned(),
            tls: failure.tls().cloned(),
        };
        tracing::debug!(call, server = ?end.server, end.problem, "try failed");
        match self
            .failures
            .iter_mut()
            .find(|other| other.server.is(server))
        {
            Some(before) => *before = end,
            None => self.failures.push(end),
        }
    }

    /// Fails with the TLS error that decides the call, unless it is worth waiting for another
    /// server that may be restarting.
    fn check_tls(&self, start: Instant, finder: &LeaderFinder) -> Result<(), Error> {
        let Some(refusal) = self.decisive_tls_error(finder) else {
            return Ok(());
        };
        let is_worth_waiting =
            !self.refused_by_all() && !refusal.is_client_fault() && start.elapsed() < RESTART_TIME;
        if is_worth_waiting {
            return Ok(());
        }
        Err(refusal.clone().into())
    }

    /// Records whether an undecided try leaves the outcome unknown. Fails if the call must not be
    /// retried: its only target cannot be reached, or it may have been executed and is not
    /// repeatable.
    fn check_retry(
        &mut self,
        plan: &CallRoutingAndRetryPolicy,
        undecided: InconclusiveCallFailure,
        start: Instant,
        finder: &LeaderFinder,
    ) -> Result<(), Error> {
        self.outcome_unknown |= plan.write && undecided.maybe_executed;
        let is_only_target = matches!(plan.target, CallTargetServers::One(_));
        if is_only_target && let Some(refusal) = undecided.tls {
            return Err(refusal.into());
        }
        let unreachable = undecided.obstacle == Obstacle::Unreachable;
        if (is_only_target && unreachable) || (self.outcome_unknown && !plan.repeatable) {
            return Err(self.error(start, finder));
        }
        Ok(())
    }

    /// Whether a server was reached, but has not answered its last try.
    pub(crate) fn has_silent_server(&self) -> bool {
        self.failures
            .iter()
            .any(|failure| failure.obstacle == Obstacle::Silent)
    }

    /// Whether the last recorded failure at this server was a response. `Obstacle` orders those
    /// after `Unreachable` and `Silent`.
    fn has_response_from(&self, server: &ServerConnectionPool) -> bool {
        let mut failures = self.failures.iter();
        failures.any(|failure| failure.server.is(server) && failure.obstacle > Obstacle::Silent)
    }

    /// The error that the caller gets when all tries of the call have failed.
    pub(crate) fn error(&self, start: Instant, finder: &LeaderFinder) -> Error {
        match self.decisive_tls_error(finder) {
            Some(refusal) => refusal.clone().into(),
            None => self.unavailable(start, finder).into(),
        }
    }

    fn unavailable(&self, start: Instant, finder: &LeaderFinder) -> Unavailable {
        let tries = self.failures.iter().map(|failure| FailedTry {
            server: failure.server.endpoint.to_string(),
            problem: failure.problem.clone(),
        });
        Unavailable {
            obstacle: self.obstacle(finder),
            tries: tries.collect(),
            waited: start.elapsed(),
            outcome_unknown: self.outcome_unknown,
        }
    }

    /// The most informative reason of all failed tries. A server that knows no leader cannot
    /// distinguish an election from a lost majority, so the unreachable voters are counted here.
    fn obstacle(&self, finder: &LeaderFinder) -> Obstacle {
        let obstacles = self.failures.iter().map(|failure| failure.obstacle);
        let most_informative = obstacles.max().unwrap_or(Obstacle::Unreachable);
        if most_informative != Obstacle::NoLeader {
            return most_informative;
        }
        let voters = finder.voters();
        let is_unreachable = |voter: &&Arc<ServerConnectionPool>| {
            let mut failures = self.failures.iter();
            failures.any(|failure| {
                failure.server.is(voter) && failure.obstacle == Obstacle::Unreachable
            })
        };
        // With half of the voters or more unreachable, the others are no majority. The list is
        // empty if the HTTPS port hides their addresses.
        if !voters.is_empty() && 2 * voters.iter().filter(is_unreachable).count() >= voters.len() {
            Obstacle::NoMajority
        } else {
            Obstacle::NoLeader
        }
    }

    /// The TLS error that makes the whole call fail: from the leader, or from any server if no
    /// other can be reached. `None` if a change may have been made, because that is more important
    /// to report.
    fn decisive_tls_error(&self, finder: &LeaderFinder) -> Option<&TlsError> {
        if self.outcome_unknown {
            return None;
        }
        let most_informative = self.failures.iter().map(|failure| failure.obstacle).max()?;
        let known = finder.leadership().borrow().clone();
        let decides = |failure: &&LastServerFailure| match most_informative {
            // No server got further than a failed connection, which includes a TLS failure.
            Obstacle::Unreachable => true,
            // Other servers responded, but only to name the leader.
            Obstacle::LeaderSilent => known.is_led_by(&failure.server),
            Obstacle::Silent
            | Obstacle::NoLeader
            | Obstacle::NoMajority
            | Obstacle::Busy
            | Obstacle::Behind => false,
        };
        let mut refused = self.failures.iter().filter(|failure| failure.tls.is_some());
        refused.find(decides)?.tls.as_ref()
    }

    /// Whether TLS failed at every server that was tried.
    fn refused_by_all(&self) -> bool {
        self.failures.iter().all(|failure| failure.tls.is_some())
    }
}

impl ServersTriedInRound {
    fn restart(&mut self, term: u64) {
        self.term = term;
        self.tried.clear();
    }

    /// Starts a new round of tries for a newer term. Most servers get another try. Those for which
    /// the closure returns true stay in `tried`, and so are skipped until the next pause.
    fn restart_for(&mut self, known: &LastKnownLeaderAndTerm, limits: &AttemptLimits) {
        self.tried.retain(|server| {
            if limits.is_extended(&server.endpoint) {
                // A try at this server was interrupted, so its next one may take longer. Skip it,
                // so that the other servers get their turn first, unless it has just been elected.
                // The first term that a client learns (`self.term` is 0) does not indicate an
                // election.
                self.term == 0 || !known.is_led_by(server)
            } else {
                // Skip a server that failed recently, unless it is the leader.
                server.failed_recently() && !known.is_led_by(server)
            }
        });
        self.term = known.term;
    }
}

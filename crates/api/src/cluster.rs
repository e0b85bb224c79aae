//! Calls about the cluster: members, leadership, settings and feature level.
//!
//! A *view* is what one server reports of the members, the term and the leader. A call's `plan` has
//! its routing and time limits, and its `trail` records its failed tries. The last argument of
//! `plan` and `long_call_plan` says whether the call is a write.

pub(crate) mod fault_tolerance;
pub(crate) mod invitations;

use std::{collections::BTreeMap, future, sync::Arc};

use futures_util::{
    Stream, StreamExt,
    stream::{self, FuturesUnordered},
};
use tokio::time::{self, Instant};
use tonic::Code;
use uuid::Uuid;

use crate::{
    Client, Error, FailedTry, Obstacle, Read, Reason, Rejected, Unavailable,
    client::request_id,
    proto::{
        AddServerRequest, ChangeSettingsRequest, ClusterView, GetClusterRequest, GetServerRequest,
        GetSettingsRequest, ListServersRequest, MoveServerRequest, RaiseLevelRequest,
        RemoveServerRequest, ReplaceServerRequest, SendTestMailRequest, SendTestMailResponse,
        Server, ServerStatus, Setting, SettingChange, TransferLeadershipRequest,
    },
    transport::{
        retries::{CallRoutingAndRetryPolicy, CallTargetServers, FailedCallTries},
        rpc::RpcRequest,
        server::ServerConnectionPool,
    },
};

impl Client {
    /// Returns the leader and the members of the cluster, as the leader knows them, because a
    /// disconnected server may name an old leader. If no leader answers, returns the newest view
    /// that another server has of the cluster.
    pub async fn cluster(&self) -> Result<ClusterView, Error> {
        let begun = Instant::now();
        let finder = &self.inner.caller.finder;
        // Wait up to the whole deadline for the first view of the cluster. Further servers are
        // asked with a shorter time limit.
        let plan = self.plan(CallTargetServers::Any, false);
        let first_view = self.call_by_plan(&plan, GetClusterRequest {}).await?;
        // `accept` updates the known members and leader, or returns false for a view of another
        // cluster. A server that has not joined a cluster yet lists no servers.
        let is_member = finder.accept(first_view.clone()) && !first_view.servers.is_empty();
        if is_member && is_from_leader(&first_view) {
            return Ok(first_view);
        }

        // Ask more servers until the leader itself responds, or all servers were asked.
        let mut asked: Vec<Arc<ServerConnectionPool>> = Vec::new();
        let mut pending_views = FuturesUnordered::new();
        let mut views = Vec::new();
        let mut failures = Vec::new();
        loop {
            if pending_views.is_empty() {
                let next = self.next_to_ask(&asked);
                asked.extend(next.iter().cloned());
                pending_views.extend(next.into_iter().map(|server| self.view_of(server)));
            }
            match pending_views.next().await {
                Some(Ok(view)) if is_from_leader(&view) => return Ok(view),
                Some(Ok(view)) => views.push(view),
                Some(Err(failed)) => failures.push(failed),
                None => break,
            }
        }

        // No leader responded. Take the view with the highest term, preferably one that names a
        // leader.
        let newest = views
            .into_iter()
            .max_by_key(|view| (view.term, names_leader(view)));
        // Fall back to `first_view`, because slow servers may all miss the shorter time limit.
        newest.or(is_member.then_some(first_view)).ok_or_else(|| {
            Error::Unavailable(Unavailable {
                obstacle: Obstacle::Silent,
                tries: failures,
                waited: begun.elapsed(),
                outcome_unknown: false,
            })
        })
    }

    /// Selects the servers to ask for a view at the same time: only the known leader, unless it was
    /// already asked; otherwise all that were not asked.
    fn next_to_ask(&self, asked: &[Arc<ServerConnectionPool>]) -> Vec<Arc<ServerConnectionPool>> {
        let finder = &self.inner.caller.finder;
        let leader = finder.leadership().borrow().leader.clone();
        if let Some(leader) = leader
            && !leader.is_among(asked)
            && finder.allows(&leader.endpoint)
        {
            return vec![leader];
        }
        let servers = finder.servers();
        let unasked = servers.iter().filter(|server| !server.is_among(asked));
        unasked.cloned().collect()
    }

    /// Asks one server for the leader and the members of the cluster. Gives up after the time limit
    /// for one try.
    async fn view_of(&self, server: Arc<ServerConnectionPool>) -> Result<ClusterView, FailedTry> {
        let plan = CallRoutingAndRetryPolicy {
            deadline: self.inner.attempt_timeout.min(self.deadline),
            ..self.plan(CallTargetServers::One(server.clone()), false)
        };
        let problem = match self.call_by_plan(&plan, GetClusterRequest {}).await {
            Ok(view) if view.servers.is_empty() => "it is not a member of a cluster yet".to_owned(),
            Ok(view) if self.inner.caller.finder.accept(view.clone()) => return Ok(view),
            Ok(_) => "it is a member of another cluster".to_owned(),
            Err(error) => error.problem(),
        };
        let server = server.endpoint.to_string();
        Err(FailedTry { server, problem })
    }

    /// Streams the newest view of the cluster, and a new view after every change of leader, term or
    /// members. Changes in quick succession may arrive as one. The stream never ends: it switches
    /// to another server when one fails, and waits while no server can be reached. Must be polled
    /// in a tokio runtime.
    pub fn watch_cluster(&self) -> impl Stream<Item = ClusterView> + Send + use<> {
        let mut views = self.inner.caller.finder.views();
        // Yield the current view first, if there is one, without waiting for a change.
        views.mark_changed();
        let client = self.clone();
        stream::unfold((client, views), |(client, mut views)| async move {
            client.inner.watch();
            loop {
                // Waiting for the next view of the cluster cannot fail: the channel's sender lives
                // as long as the client.
                views.changed().await.ok()?;
                let view = views.borrow_and_update().as_deref().cloned();
                if let Some(view) = view {
                    return Some((view, (client, views)));
                }
            }
        })
    }

    /// Like [`watch_cluster`](Self::watch_cluster), but yields a view of the cluster only when the
    /// term or the leader has changed.
    pub fn leader_changes(&self) -> impl Stream<Item = ClusterView> + Send + use<> {
        let mut last = None;
        self.watch_cluster().filter(move |view| {
            let current = Some((view.term, view.leader_id));
            let changed = last != current;
            last = current;
            future::ready(changed)
        })
    }

    /// Returns the status of the leader.
    pub async fn leader_status(&self) -> Result<ServerStatus, Error> {
        self.read(Read::Linearizable, GetServerRequest::default())
            .await
    }

    /// Returns the status of the server at this address, once the server has applied
    /// `min_revision`. With `digest`, the server also computes the digest of its state. Fails at
    /// once if the server cannot be reached.
    ///
    /// With [`any_server`](crate::ClientConfig::any_server), a configured server reports on the
    /// others. That is only for admins, and works without `digest` and `min_revision` only.
    pub async fn server_status(
        &self,
        address: &str,
        digest: bool,
        min_revision: u64,
    ) -> Result<ServerStatus, Error> {
        if !digest && min_revision == 0 && self.is_excluded(address) {
            return self.reported_status(address).await;
        }
        let request = GetServerRequest {
            digest,
            min_revision,
        };
        self.call_by_plan(&self.plan_for_server(address)?, request)
            .await
    }

    /// Asks any server for the status of the member at this address.
    async fn reported_status(&self, address: &str) -> Result<ServerStatus, Error> {
        let begun = Instant::now();
        let reports = self.call(ListServersRequest {}).await?.servers;
        let report = reports.into_iter().find(|report| {
            let server = report.server.as_ref();
            server.is_some_and(|server| server.client_address == address)
        });
        let problem = match report {
            Some(report) => match report.status {
                Some(status) => return Ok(status),
                None => report.error,
            },
            None => "it is not a member of the cluster".to_owned(),
        };
        Err(Error::Unavailable(Unavailable {
            obstacle: Obstacle::Unreachable,
            tries: vec![FailedTry {
                server: address.to_owned(),
                problem,
            }],
            waited: begun.elapsed(),
            outcome_unknown: false,
        }))
    }

    /// Whether [`any_server`](crate::ClientConfig::any_server) keeps the client from this address.
    fn is_excluded(&self, address: &str) -> bool {
        let finder = &self.inner.caller.finder;
        match address.parse() {
            Ok(endpoint) => !finder.allows(&endpoint),
            Err(_) => finder.allowed_servers().is_some(),
        }
    }

    /// Returns the plan for a long call that only the server at this address can answer.
    fn plan_for_server(&self, address: &str) -> Result<CallRoutingAndRetryPolicy, Error> {
        if self.is_excluded(address) {
            return Err(Error::Rejected(Rejected {
                code: Code::FailedPrecondition,
                reason: Reason::InvalidServer,
                message: "this request goes to each server directly; connect to a server's client \
                    port (7400 by default) with the cluster's CA, not to the public URL or a load \
                    balancer"
                    .to_owned(),
                metadata: BTreeMap::new(),
            }));
        }
        let server = self.inner.caller.finder.server_at(&address.parse()?);
        Ok(self.long_call_plan(CallTargetServers::One(server), false))
    }

    /// Lets the server at this address send a test email. The response says whether its SMTP server
    /// has accepted it. Only for admins.
    pub async fn send_test_mail(
        &self,
        address: &str,
        to: &str,
    ) -> Result<SendTestMailResponse, Error> {
        let request = SendTestMailRequest {
            to: to.to_owned(),
            request_id: String::new(),
        };
        self.call_by_plan(&self.plan_for_server(address)?, request)
            .await
    }

    /// Adds a server that was started with `--join` to the cluster. The server joins as a learner
    /// and becomes a voter once it has caught up, unless the request says that it stays a learner.
    pub async fn add_server(&self, request: AddServerRequest) -> Result<ClusterView, Error> {
        let expected = request.clone();
        self.change_membership(request, |_, current| {
            member(current, &expected.server_name).is_some_and(|member| {
                let has_requested_role = member.voter != expected.learner;
                has_addresses(member, &expected.client_address, &expected.peer_address)
                    && has_requested_role
            })
        })
        .await
    }

    /// Permanently removes a server from the cluster.
    pub async fn remove_server(&self, name: &str) -> Result<ClusterView, Error> {
        let request = RemoveServerRequest {
            server_name: name.to_owned(),
        };
        self.change_membership(request, |_, current| member(current, name).is_none())
            .await
    }

    /// Replaces a lost server of the cluster by a new one. For empty fields of the request, the new
    /// server gets the values of the lost server.
    pub async fn replace_server(
        &self,
        request: ReplaceServerRequest,
    ) -> Result<ClusterView, Error> {
        let expected = request.clone();
        let new_name = match expected.new_server_name.as_str() {
            "" => expected.server_name.as_str(),
            new_name => new_name,
        };
        self.change_membership(request, |before, current| {
            let lost = member(before, &expected.server_name);
            let is_lost_removed =
                lost.is_some_and(|lost| current.servers.iter().all(|server| server.id != lost.id));
            is_lost_removed
                && member(current, new_name).is_some_and(|new| {
                    has_addresses(new, &expected.client_address, &expected.peer_address)
                })
        })
        .await
    }

    /// Changes the addresses of a member that has moved and already answers at the new addresses.
    /// An empty address keeps the current one.
    pub async fn move_server(&self, request: MoveServerRequest) -> Result<ClusterView, Error> {
        let expected = request.clone();
        self.change_membership(request, |_, current| {
            member(current, &expected.server_name).is_some_and(|member| {
                has_addresses(member, &expected.client_address, &expected.peer_address)
            })
        })
        .await
    }

    /// Transfers leadership of the cluster to the server with this name; `None` selects the server
    /// that is most up to date.
    pub async fn transfer_leadership(&self, to: Option<&str>) -> Result<ClusterView, Error> {
        let before = self.cluster().await?;
        let request = TransferLeadershipRequest {
            server_name: to.unwrap_or_default().to_owned(),
        };
        let plan = CallRoutingAndRetryPolicy {
            // A leadership transfer is not retried if its outcome is unknown, because the new
            // leader would transfer leadership again.
            repeatable: false,
            ..self.long_call_plan(CallTargetServers::Leader, true)
        };
        let mut trail = FailedCallTries::default();
        let answer = self.call_with_trail(&plan, request, &mut trail).await;
        if let Ok(view) = &answer {
            self.inner.caller.finder.accept(view.clone());
        }
        if answer.is_ok() || !trail.outcome_unknown {
            return answer;
        }
        // The response was lost. The transfer has succeeded if a view of the cluster soon shows the
        // requested leader, or any new leader if none was requested.
        let mut views = self.inner.caller.finder.views();
        let transferred = views.wait_for(|view| {
            view.as_ref().is_some_and(|view| match to {
                Some(name) => member(view, name).is_some_and(|to| to.id == view.leader_id),
                None => names_leader(view) && view.leader_id != before.leader_id,
            })
        });
        match time::timeout(self.inner.attempt_timeout, transferred).await {
            Ok(Ok(view)) => Ok(view.as_deref().cloned().expect("a view was waited for")),
            Ok(Err(_)) | Err(_) => answer,
        }
    }

    /// Returns the settings of the directory.
    pub async fn settings(&self) -> Result<Vec<Setting>, Error> {
        let answer = self.read(Read::Linearizable, GetSettingsRequest {}).await;
        Ok(answer?.settings)
    }

    /// Changes settings of the directory, all of them or none. Returns all settings after the
    /// change.
    pub async fn change_settings(
        &self,
        changes: Vec<SettingChange>,
        request: Option<Uuid>,
    ) -> Result<Vec<Setting>, Error> {
        let request = ChangeSettingsRequest {
            changes,
            request_id: request_id(request),
        };
        Ok(self.write(request).await?.settings)
    }

    /// Raises the feature level of the directory. All servers must support the new level. `None`
    /// selects the highest level that they all support. Returns the new level.
    pub async fn raise_level(&self, to: Option<u32>) -> Result<u32, Error> {
        let request = RaiseLevelRequest {
            level: to.unwrap_or_default(),
        };
        Ok(self.long_write(request).await?.level)
    }

    /// Changes the cluster membership, and returns the view after the change.
    ///
    /// If the response to one try was lost and the retry is rejected, the first try may have
    /// succeeded. It has if the membership is now as requested and was not before.
    /// `is_done(before, current)` says whether the view `current` is as requested; `before` is the
    /// view before the call.
    async fn change_membership<R: RpcRequest<Answer = ClusterView>>(
        &self,
        request: R,
        is_done: impl Fn(&ClusterView, &ClusterView) -> bool,
    ) -> Result<ClusterView, Error> {
        let before = self.cluster().await?;
        let plan = self.long_call_plan(CallTargetServers::Leader, true);
        let mut trail = FailedCallTries::default();
        let answer = self.call_with_trail(&plan, request, &mut trail).await;
        match answer {
            Ok(view) => {
                self.inner.caller.finder.accept(view.clone());
                Ok(view)
            }
            // `is_done(&before, &before)` means that the membership was already as requested before
            // the call. The rejection is then genuine.
            Err(Error::Rejected(rejected))
                if trail.outcome_unknown && !is_done(&before, &before) =>
            {
                match self.cluster().await {
                    Ok(now) if is_done(&before, &now) => Ok(now),
                    Ok(_) | Err(_) => Err(rejected.into()),
                }
            }
            Err(error) => Err(error),
        }
    }

    /// Retry plan for calls that a server may need a long time for: a single try may use the whole
    /// deadline.
    pub(crate) fn long_call_plan(
        &self,
        target: CallTargetServers,
        write: bool,
    ) -> CallRoutingAndRetryPolicy {
        CallRoutingAndRetryPolicy {
            attempt_timeout: self.deadline,
            ..self.plan(target, write)
        }
    }
}

fn member<'a>(view: &'a ClusterView, name: &str) -> Option<&'a Server> {
    view.servers.iter().find(|server| server.name == name)
}

/// Whether a server has these addresses. An empty address matches every address.
fn has_addresses(server: &Server, client_address: &str, peer_address: &str) -> bool {
    let matches = |expected: &str, address: &str| expected.is_empty() || expected == address;
    matches(client_address, &server.client_address) && matches(peer_address, &server.peer_address)
}

/// Whether the server that sent this view knows a leader.
fn names_leader(view: &ClusterView) -> bool {
    view.leader_id != 0
}

/// Whether the leader itself sent this view of the cluster. A leader names itself as leader only
/// while a majority responds to it.
fn is_from_leader(view: &ClusterView) -> bool {
    names_leader(view) && view.leader_id == view.answered_by
}

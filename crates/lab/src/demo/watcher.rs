//! A test client that observes elections, for the tour and the trace of `quorid demo`.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_api::{Client, ClusterView};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, timeout},
};

use super::EVENT_TIMEOUT;
use crate::error::{LabError, LabResult};

/// A server's view of the cluster that the client received, with the time of receipt.
#[derive(Debug, Clone)]
pub(super) struct LeaderReport {
    pub(super) at: Instant,
    view: ClusterView,
}

impl LeaderReport {
    /// Describes the received view of the cluster: which server named which leader, in which term.
    pub(super) fn sentence(&self) -> String {
        let sender = self.sender();
        let leader = self.leader();
        let term = self.view.term;
        format!("learns from {sender} that {leader} is the leader in term {term}")
    }

    pub(super) fn leader(&self) -> String {
        name(&self.view, self.view.leader_id)
    }

    pub(super) fn sender(&self) -> String {
        name(&self.view, self.view.answered_by)
    }
}

fn name(view: &ClusterView, id: u64) -> String {
    let server = view.servers.iter().find(|server| server.id == id);
    server.map_or_else(|| format!("server {id}"), |server| server.name.clone())
}

/// Records every change of leader that servers report, until this value is dropped.
pub(super) struct LeaderWatcher {
    reports: watch::Receiver<Vec<LeaderReport>>,
    _task: JoinSet<()>,
}

impl LeaderWatcher {
    pub(super) fn start(client: Client) -> Self {
        let (sender, reports) = watch::channel(Vec::new());
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut views = pin!(client.leader_changes());
            while let Some(view) = views.next().await {
                let at = Instant::now();
                sender.send_modify(|reports| reports.push(LeaderReport { at, view }));
            }
        });
        Self {
            reports,
            _task: task,
        }
    }

    /// Waits for the first report after `since` of a leader, other than the server named `except`.
    pub(super) async fn leader_since(
        &mut self,
        since: Instant,
        except: Option<&str>,
    ) -> LabResult<LeaderReport> {
        // A `leader_id` of 0 means that the reporting server knows no leader.
        let is_match = |observed: &LeaderReport| {
            observed.at >= since
                && observed.view.leader_id != 0
                && except != Some(&observed.leader())
        };
        let reported = self
            .reports
            .wait_for(|reports| reports.iter().any(is_match));
        let report = match timeout(EVENT_TIMEOUT, reported).await {
            Ok(Ok(reports)) => reports.iter().find(|observed| is_match(observed)).cloned(),
            Ok(Err(_)) | Err(_) => None,
        };
        report.ok_or(LabError::NoLeaderReported(EVENT_TIMEOUT))
    }
}

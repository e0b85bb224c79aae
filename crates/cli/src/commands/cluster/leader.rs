//! `quorid cluster leader`: shows the leader of the cluster and, with `--watch`, each change of
//! leader.

use std::pin::pin;

use clap::Args;
use futures_util::StreamExt as _;
use quorid_api::{ClusterView, Server};
use serde::Serialize;

use super::status::{StatusQuery, explain_missing_leader, request_statuses};
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    record::{now_ms, time_of_ms},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster leader
  quorid cluster leader --watch              one line per election, until Ctrl-C
  quorid cluster leader --output json | jq -r .address";

#[derive(Args, Debug)]
pub(crate) struct ShowLeaderArgs {
    /// Keep running, and show each change of leader
    #[arg(long)]
    watch: bool,
}

pub(super) async fn run(args: ShowLeaderArgs, context: &Context) -> CommandResult {
    if args.watch {
        return watch(context).await;
    }
    let view = context.client.cluster().await?;
    let Some(leader) = leader_of(&view) else {
        let members = request_statuses(&view, context, StatusQuery::Overview).await;
        let leaderless = explain_missing_leader(&view, &members);
        return Err(leaderless.unwrap_or_else(|| {
            // The view has a leader's ID, but that server is not among the members.
            let term = view.term;
            let why = format!("the leader of term {term} was removed");
            CommandFailure::unavailable(Cause::NoLeader, why)
        }));
    };
    // The HTTPS port shows the address only to admins.
    let server = format!("{} {}", leader.name, leader.client_address);
    let text = format!("{} (term {})", escape(server.trim_end()), view.term);
    let report = LeaderReport::new(&view, LeaderSource::Asked, None);
    context.out.result(&report, text)
}

async fn watch(context: &Context) -> CommandResult {
    let mut changes = pin!(context.client.leader_changes());
    let mut previous_reporter = None;
    while let Some(view) = changes.next().await {
        let source = match previous_reporter {
            None => LeaderSource::Asked,
            Some(previous) if previous == view.answered_by => LeaderSource::Pushed,
            Some(previous) => LeaderSource::AfterLossOf(server_name(&view, previous)),
        };
        previous_reporter = Some(view.answered_by);
        // Milliseconds only: more digits would suggest a precision that the clock does not have.
        let report = LeaderReport::new(&view, source, Some(time_of_ms(now_ms())));
        context.out.result(&report, report.to_text())?;
    }
    Ok(())
}

/// How the client learned which server is the leader of the cluster.
#[derive(Debug)]
enum LeaderSource {
    /// A server named the leader when the client first asked it.
    Asked,
    /// The server that the client watches reported the change of leader without a further request.
    Pushed,
    /// The client lost its connection to the server with this name, and asked another server for
    /// the leader.
    AfterLossOf(String),
}

/// One line of output of `quorid cluster leader`: the leader at a given time, and the server that
/// reported it.
#[derive(Debug, Serialize)]
struct LeaderReport {
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<String>,
    term: u64,
    /// Name of the server that leads the cluster. None if no leader is known.
    leader: Option<String>,
    address: Option<String>,
    told_by: String,
    how: String,
}

impl LeaderReport {
    fn new(view: &ClusterView, how: LeaderSource, time: Option<String>) -> Self {
        let leader = leader_of(view);
        Self {
            time,
            term: view.term,
            leader: leader.map(|server| server.name.clone()),
            address: leader.map(|server| server.client_address.clone()),
            told_by: server_name(view, view.answered_by),
            how: match how {
                LeaderSource::Asked => "asked".to_owned(),
                LeaderSource::Pushed => "pushed".to_owned(),
                LeaderSource::AfterLossOf(name) => {
                    format!("asked after {name} stopped responding")
                }
            },
        }
    }

    fn to_text(&self) -> String {
        let time = self.time.as_deref().unwrap_or_default();
        let leader = match (&self.leader, &self.address) {
            (Some(name), Some(address)) => {
                format!("leader {} ({})", escape(name), escape(address))
            }
            _ => "no leader".to_owned(),
        };
        format!(
            "{time}  term {}  {leader}  reported by {} ({})",
            self.term,
            escape(&self.told_by),
            escape(&self.how)
        )
    }
}

pub(super) fn leader_of(view: &ClusterView) -> Option<&Server> {
    // A `leader_id` of 0 means that no leader is known.
    let is_leader = |server: &&Server| view.leader_id != 0 && server.id == view.leader_id;
    view.servers.iter().find(is_leader)
}

fn server_name(view: &ClusterView, id: u64) -> String {
    view.servers
        .iter()
        .find(|server| server.id == id)
        .map_or_else(|| format!("#{id}"), |server| server.name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(leader_id: u64, answered_by: u64) -> ClusterView {
        ClusterView {
            cluster_id: "c".to_owned(),
            term: 4,
            leader_id,
            servers: vec![Server {
                id: 1,
                name: "s1".to_owned(),
                client_address: "one:7400".to_owned(),
                peer_address: "one:7401".to_owned(),
                voter: true,
            }],
            answered_by,
        }
    }

    #[test]
    fn a_line_has_time_term_leader_and_source() {
        let time = || Some("2026-11-22T11:00:00Z".to_owned());
        let told = LeaderReport::new(&view(1, 1), LeaderSource::Pushed, time());
        assert_eq!(
            told.to_text(),
            "2026-11-22T11:00:00Z  term 4  leader s1 (one:7400)  reported by s1 (pushed)"
        );
        let told = LeaderReport::new(
            &view(0, 9),
            LeaderSource::AfterLossOf("s1".to_owned()),
            time(),
        );
        assert_eq!(
            told.to_text(),
            "2026-11-22T11:00:00Z  term 4  no leader  reported by #9 (asked after s1 stopped responding)"
        );
    }
}

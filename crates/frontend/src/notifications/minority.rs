//! The email of a server that has lost its majority.
//!
//! Nothing can be replicated then, so the server reads the admins from its own state, and remembers
//! the outage only in memory. It cannot tell whether the other servers are down or it is cut off.

use std::sync::Weak;

use quorid_directory::notifications::{News, Problem, Tracker};
use quorid_service::ServiceError;

use super::{
    SERVERS, SERVERS_INTERVAL, log_failure,
    mailing::{Broadcast, begin},
    next_round,
};
use crate::{
    Frontend,
    doctor::{Topic, lost_server},
    servers::ClusterStatusReport,
};

struct Outage {
    tracker: Tracker,
    /// Has one problem from the time at which the outage is reported until it has ended.
    reported: Vec<Problem>,
    /// Whether this server has reported the outage, and no leader will report its end.
    reports_end: bool,
    unsent: Option<Broadcast>,
}

pub(super) async fn run(frontend: &Weak<Frontend>) {
    let mut outage = Outage {
        tracker: Tracker::new(SERVERS),
        reported: Vec::new(),
        reports_end: false,
        unsent: None,
    };
    while let Some(frontend) = next_round(frontend, SERVERS_INTERVAL).await {
        if !frontend.service.cluster().is_drill() {
            log_failure(outage.follow(&frontend).await);
        }
    }
}

impl Outage {
    async fn follow(&mut self, frontend: &Frontend) -> Result<(), ServiceError> {
        let has_leader = frontend.service.cluster().watch().borrow().leader.is_some();
        let mut found = Vec::new();
        let mut is_sender = false;
        if !has_leader {
            let servers = frontend.all_servers().await?;
            found.extend(problem(&frontend.name, &servers));
            // The members are in the order of their ids.
            let mut members = servers.members.iter();
            let first = members.find(|member| member.status_report.is_ok());
            is_sender = first.is_some_and(|first| first.member.id == servers.cluster.own_id);
        } else if !self.reported.is_empty() {
            let own = lost_server(&frontend.name);
            let problems = frontend.service.notifications().stored()?.problems;
            // The majority has reported this server as lost, and will report its return.
            if problems.iter().any(|problem| problem.is_same(&own)) {
                self.reports_end = false;
                self.unsent = None;
            }
        }
        for news in self.tracker.observe(&self.reported, &found, |_, _| true) {
            news.apply_to(&mut self.reported);
            if matches!(news, News::Failed(_)) {
                self.reports_end = is_sender;
            }
            if self.reports_end {
                self.unsent = compose(frontend, &news);
            }
        }
        if let Some(email) = &mut self.unsent
            && email.send(frontend).await?
        {
            self.unsent = None;
        }
        Ok(())
    }
}

/// Describes the outage. There is none if this server is not a member, or if it reaches a server
/// that has a leader: that leader reports what is wrong.
fn problem(name: &str, servers: &ClusterStatusReport) -> Option<Problem> {
    let own_id = servers.cluster.own_id;
    servers.cluster.member(own_id)?;
    let mut reachable = Vec::new();
    let mut lost = Vec::new();
    for member in &servers.members {
        let server = member.member.server.name.as_str();
        match &member.status_report {
            Ok(report) if member.member.id != own_id && report.status.leader_id != 0 => {
                return None;
            }
            Ok(_) => reachable.push(server),
            Err(_) => lost.push(server),
        }
    }
    let mut summary = format!("server {name} has no leader");
    if !lost.is_empty() {
        summary = format!("{summary}, and cannot reach {}", lost.join(", "));
    }
    Some(Problem {
        check: Topic::Quorum.id().to_owned(),
        subject: String::new(),
        summary: format!(
            "{summary}; logins and changes fail at {}",
            reachable.join(", ")
        ),
        fix: "start or reconnect the servers; if a majority is permanently lost: quorid recover"
            .to_owned(),
    })
}

fn compose(frontend: &Frontend, news: &News) -> Option<Broadcast> {
    let brand = frontend.email()?.brand(&frontend.service);
    let subject = format!("server {} has lost its majority", frontend.name);
    let email = match news {
        News::Failed(problem) => begin(&brand, &subject)
            .paragraph(
                "If the other servers are running and can reach each other, the cluster still works there.",
            )
            .fact("Problem", &problem.summary)
            .fact("Fix", &problem.fix),
        News::Recovered(problem) => {
            begin(&brand, &format!("resolved: {subject}")).fact("Resolved", &problem.summary)
        }
        News::AdminAdded(_) => return None,
    };
    Some(Broadcast::new(email, "a notification"))
}

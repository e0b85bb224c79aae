//! Web console pages about the Raft cluster: status of all servers, backups, charts and elections.
//! Only admins see backup folders and backup errors. All visitors see the rest.

pub(crate) mod members;

use std::collections::BTreeSet;

use quorid_api::proto::{ServerRole, ServerStatus};
use quorid_directory::{Role, Time};
use quorid_frontend::{
    metrics::LeadershipPeriod,
    servers::{ClusterMemberStatusReport, ClusterStatusReport, ServerStatusReport},
};
use quorid_service::ServiceError;

use super::{Reply, not_found_page, site::backups, visit::Visit};
use crate::{
    html::{
        chart,
        page::{Card, HtmlTable, HtmlTableCell, Page, PageLink, PageSection, Tone, day, time},
    },
    url::Url,
};

pub(super) async fn show(visit: &Visit) -> Result<Reply, ServiceError> {
    let web = &visit.web;
    let overview = web.all_servers().await?;
    let mut page = Page::new("Cluster").with_success(success_message(visit.query.get("done")));
    if visit.has(Role::Operator) {
        page = page.button("Invite a server", Url::Invite);
    } else {
        page = page.link("Elections", Url::Elections);
    }
    page = page.section(servers(&overview));
    if visit.has(Role::Operator) {
        page = page.section(backups::section(visit, &overview.site().places));
    }
    let minutes = web.metrics.last_hour(web.service.revision());
    let lead = format!(
        "Each bar is one minute. Changes are counted for the whole directory. Lookups are \
         counted only for {}.",
        web.name
    );
    let hour = PageSection {
        charts: chart::last_hour_charts(&minutes),
        ..PageSection::new("The last hour").lead(lead)
    };
    page = page.section(hour);
    let this_server = overview
        .members
        .iter()
        .find(|member| member.member.id == overview.cluster.own_id);
    if let Some(Ok(ServerStatusReport { status, .. })) =
        this_server.map(|member| &member.status_report)
    {
        let directory = PageSection::new("The directory")
            .fact("Objects", status.accounts + status.groups)
            .fact("Revision", status.applied_index)
            .fact("Feature level", status.level);
        page = page.section(directory.folded());
    }
    Ok(page.live().into())
}

fn success_message(keyword: &str) -> &'static str {
    match keyword {
        "leads" => "Another server is now the leader.",
        "removed" => "The server was removed from the cluster.",
        _ => "",
    }
}

/// Sentence that names the Raft leader, or says why there is none.
fn leader_summary(overview: &ClusterStatusReport) -> String {
    let term = overview.cluster.term;
    match overview.cluster.leader_member() {
        Some(leader) => format!("{} is the leader in term {term}.", leader.server.name),
        None if spare_voters(overview).is_some() => {
            format!("There is no leader in term {term}: an election is in progress. Changes are on hold until it \
                finishes.")
        }
        None => {
            "There is no leader: too many voters are not responding. Changes are on hold until a majority responds. \
             Pages show this server's copy of the data."
                .to_owned()
        }
    }
}

/// Number of responding voters beyond a majority. `None` if no majority responds, so that no leader
/// can be elected.
fn spare_voters(overview: &ClusterStatusReport) -> Option<usize> {
    let voters = overview.members.iter().filter(|member| member.member.voter);
    let majority = voters.clone().count() / 2 + 1;
    let responding = voters.filter(|member| member.status_report.is_ok());
    responding.count().checked_sub(majority)
}

/// Says how many more servers may fail before the majority is lost.
fn health(overview: &ClusterStatusReport) -> String {
    let (Some(_), Some(spare)) = (&overview.cluster.leader, spare_voters(overview)) else {
        return "Unavailable: changes are on hold until there is a leader".to_owned();
    };
    let all_respond = overview
        .members
        .iter()
        .all(|server| server.status_report.is_ok());
    let state = if all_respond { "Healthy" } else { "Degraded" };
    match spare {
        0 if all_respond => "Running, without redundancy".to_owned(),
        0 => "Degraded: cannot lose another server".to_owned(),
        1 => format!("{state}: survives the loss of 1 server"),
        spare => format!("{state}: survives the loss of {spare} servers"),
    }
}

/// Creates the dashboard's section, with the health of the cluster and the role of each server.
pub(super) fn summary(overview: &ClusterStatusReport) -> PageSection {
    // The cards of the page *Cluster*, without their details and with the warnings as the lead.
    let mut section = servers(overview).lead(warnings(overview).unwrap_or_default());
    for card in &mut section.cards {
        card.lines.clear();
    }
    section
}

fn servers(overview: &ClusterStatusReport) -> PageSection {
    let lead = [Some(leader_summary(overview)), warnings(overview)];
    let lead: Vec<_> = lead.into_iter().flatten().collect();
    PageSection {
        cards: overview
            .members
            .iter()
            .map(|server| card(overview, server))
            .collect(),
        ..PageSection::new(&health(overview)).lead(lead.join(" "))
    }
}

fn card(overview: &ClusterStatusReport, server: &ClusterMemberStatusReport) -> Card {
    let name = &server.member.server.name;
    let link = PageLink::new(name, Url::Server(name));
    let status = match &server.status_report {
        Ok(report) => &report.status,
        Err(why) => {
            let badge = Tone::Bad.badge("Not responding");
            return Card {
                link,
                badge,
                lines: vec![why.clone()],
            };
        }
    };
    let is_leader = overview.cluster.leader == Some(server.member.id);
    let tone = if is_leader { Tone::Good } else { Tone::Plain };
    let expires_soon = status.certificate_expires_soon || status.public_certificate_expires_soon;
    let soon = if expires_soon { " soon" } else { "" };
    let mut lines = vec![
        match overview.committed().saturating_sub(status.applied_index) {
            0 => "In sync".to_owned(),
            behind => format!("Changes behind: {behind}"),
        },
        format!("Free disk space: {}", free_space_lines(status).join(", ")),
        format!(
            "Certificate expires{soon}: {}",
            day(earliest_certificate_expiry(status))
        ),
        format!("Version {}", status.version),
    ];
    lines.extend(
        (server.member.id == overview.cluster.own_id).then(|| "Serves this page".to_owned()),
    );
    let badge = tone.badge(role(overview, server, status));
    Card { link, badge, lines }
}

fn role(
    overview: &ClusterStatusReport,
    member: &ClusterMemberStatusReport,
    status: &ServerStatus,
) -> &'static str {
    match status.role() {
        // A `leader_id` of 0 means that the server knows no leader.
        ServerRole::Leader if status.leader_id == 0 => "Leader without a majority",
        ServerRole::Leader if overview.cluster.leader == Some(member.member.id) => "Leader",
        // A server that has lost its connection to the others may still consider itself the leader.
        ServerRole::Leader => "Former leader (not yet aware)",
        ServerRole::Candidate => "Candidate",
        ServerRole::Follower | ServerRole::Unspecified if member.member.voter => "Follower (voter)",
        ServerRole::Learner | ServerRole::Follower | ServerRole::Unspecified => {
            "Learner (non-voter)"
        }
    }
}

/// Returns the first expiry among the server's certificate, the CA's certificate and the publicly
/// trusted certificate. The last has the expiry 0 if there is none.
fn earliest_certificate_expiry(status: &ServerStatus) -> Time {
    let internal = status
        .certificate_expires_ms
        .min(status.authority_expires_ms);
    Time(match status.public_certificate_expires_ms {
        0 => internal,
        public => internal.min(public),
    })
}

fn free_space_lines(status: &ServerStatus) -> Vec<String> {
    let low = status
        .disk_is_low
        .then(|| "low: free up some space".to_owned());
    [format_size(status.disk_free_bytes)]
        .into_iter()
        .chain(low)
        .collect()
}

/// Formats a size in KiB, MiB or GiB.
pub(super) fn format_size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes.div_ceil(1 << 10)),
        mebibytes if mebibytes < 10 * 1024 => format!("{mebibytes} MiB"),
        mebibytes => format!("{} GiB", mebibytes >> 10),
    }
}

/// Advice for admins about versions, feature levels, clocks, time-outs and disks of the servers.
/// `None` if nothing needs attention.
fn warnings(overview: &ClusterStatusReport) -> Option<String> {
    // `reports` and `statuses` cover only the servers that have responded.
    let reports = || {
        overview
            .members
            .iter()
            .filter_map(|member| Some((member, member.status_report.as_ref().ok()?)))
    };
    let statuses = || reports().map(|(_, report)| &report.status);
    let versions: BTreeSet<_> = statuses().map(|status| status.version.as_str()).collect();
    let mut lines = Vec::new();
    if versions.len() > 1 {
        lines.push("The servers have different versions.".to_owned());
    }
    // The feature level can rise once every server responds and supports a higher one. If no server
    // has responded, there is nothing to advise.
    let level = statuses().map(|status| status.level).max()?;
    let supported_by_all = statuses().map(|status| status.supported_level).min()?;
    if supported_by_all > level && reports().count() == overview.members.len() {
        lines.push(format!(
            "The feature level will rise to {supported_by_all} automatically. To see when, run: quorid cluster \
             status."
        ));
    }
    for (member, report) in reports() {
        if report.status.clock_is_wrong {
            let name = &member.member.server.name;
            lines.push(format!(
                "The clock of {name} is wrong. Until it is corrected, {name} cannot become the leader."
            ));
        }
    }
    // A server advises another `timing` setting if its round trips are too slow. Report the
    // slowest.
    let with_advice = statuses().filter(|status| !status.advised_timing.is_empty());
    if let Some(status) = with_advice.max_by_key(|status| status.round_trip_ms) {
        lines.push(format!(
            "A round trip between the servers takes up to {} ms, too long for their timeouts. Set timing = \"{}\" on \
             all of them.",
            status.round_trip_ms(),
            status.advised_timing,
        ));
    }
    if statuses().any(|status| status.creates_refused) {
        let line = "New users, groups and members are rejected until a majority of the servers has \
                    enough free disk space.";
        lines.push(line.to_owned());
    }
    (!lines.is_empty()).then(|| lines.join(" "))
}

/// Web console page with the status of one server.
pub(super) async fn server(visit: &Visit, name: &str) -> Result<Reply, ServiceError> {
    let overview = visit.web.all_servers().await?;
    let Some(member) = overview.member(name) else {
        return Ok(Reply::Page(not_found_page(visit)));
    };
    let server = &member.member.server;
    let mut page = Page::new(name).link("All servers", Url::Cluster);
    if visit.has(Role::Operator) {
        if member.member.voter && overview.cluster.leader != Some(member.member.id) {
            page = page.link("Make leader", Url::LeadServer(name));
        }
        let replace = Url::Invite.with_query(format!("replace={name}"));
        page = page
            .link("Replace server", replace)
            .link("Remove server", Url::RemoveServer(name));
    }
    let addresses = PageSection::new("Addresses")
        .fact("For clients", &server.client_address)
        .fact("For other servers", &server.peer_address);
    let status_section = match &member.status_report {
        Ok(report) => status_facts(&overview, member, &report.status),
        Err(why) => PageSection::new("Not responding").lead(super::problem::sentence(why)),
    };
    Ok(page
        .section(status_section)
        .section(addresses)
        .live()
        .into())
}

fn status_facts(
    overview: &ClusterStatusReport,
    member: &ClusterMemberStatusReport,
    status: &ServerStatus,
) -> PageSection {
    let yes_or_no = |flag| if flag { "yes" } else { "no" };
    let hours = status.uptime_seconds / 3600;
    let uptime = match hours {
        0 => format!("{} minutes", status.uptime_seconds / 60),
        hours if hours < 72 => format!("{hours} hours"),
        hours => format!("{} days", hours / 24),
    };
    let ahead = status.clock_ahead_ms.unwrap_or(0);
    let behind = overview.committed().saturating_sub(status.applied_index);
    let section = PageSection::new("Status")
        .fact("Role", role(overview, member, status))
        .fact("Term", status.term)
        .fact("Revision", status.applied_index)
        .fact("Changes behind", behind)
        .fact("Holds a read lease", yes_or_no(status.holds_read_lease))
        .fact("Last checkpoint", status.checkpoint_index)
        .fact("Free disk space", free_space_lines(status).join(", "))
        .fact("Log and state", format_size(status.disk_bytes))
        .fact("Clock ahead of the other servers by", format!("{ahead} ms"))
        .fact("Clock is wrong", yes_or_no(status.clock_is_wrong))
        .fact(
            "Certificate expires",
            time(Time(status.certificate_expires_ms)),
        )
        .fact(
            "CA certificate expires",
            time(Time(status.authority_expires_ms)),
        );
    let section = match status.public_certificate_expires_ms {
        // The server has no publicly trusted certificate.
        0 => section,
        public => section.fact("Public certificate expires", time(Time(public))),
    };
    section
        .fact("Version", &status.version)
        .fact("Highest supported feature level", status.supported_level)
        .fact("Uptime", uptime)
}

/// Web console page with the changes of the Raft leader that this server has observed.
pub(super) fn elections(visit: &Visit) -> Reply {
    let periods = visit.web.metrics.leadership_periods();
    let rows = periods.iter().enumerate().map(|(index, period)| {
        // The periods are newest first, so the previous one is the next in the list.
        let previous = periods.get(index + 1);
        // If the previous period had no leader, also say how long that lasted.
        let leaderless = previous.filter(|previous| previous.leader.is_none());
        let mut events = vec![match &period.leader {
            Some(leader) => format!("{leader} is the leader"),
            None => "no leader: changes on hold".to_owned(),
        }];
        events.extend(leaderless.map(|previous| {
            let ms = period.since.0.saturating_sub(previous.since.0);
            format!("after {ms} ms without a leader")
        }));
        vec![
            HtmlTableCell::text(format_start(period)),
            HtmlTableCell::text(period.term.to_string()),
            HtmlTableCell::lines(events),
        ]
    });
    let lead = format!(
        "Leader changes that {} has seen since it started, newest first.",
        visit.web.name
    );
    let table = HtmlTable::new(&["Time", "Term", "Event"], "", rows);
    let page = Page::new("Elections").link("All servers", Url::Cluster);
    let section = PageSection::default().lead(lead).table(table);
    page.section(section).live().into()
}

/// Formats the start of a period in UTC, to the millisecond.
fn format_start(period: &LeadershipPeriod) -> String {
    period
        .since
        .to_string()
        .replace('T', " ")
        .replace('Z', " UTC")
}

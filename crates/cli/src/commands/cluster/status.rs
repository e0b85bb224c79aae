//! `quorid cluster status`: shows the status of each server, as the server itself reports it.

use std::{collections::BTreeSet, path::Path, time::Duration};

use clap::Args;
use futures_util::future::join_all;
use quorid_api::{ClusterView, Error, Obstacle, Reason, Server, ServerRole, ServerStatus};
use quorid_lab::table::{TextTable, bytes};
use quorid_net::certs::CertPaths;
use serde_json::{Value, json};

use super::digest::{self, Digests};
use crate::{
    commands::cluster::invite::host_of,
    shared::{
        context::Context,
        errors::{Cause, CommandFailure, CommandResult, hints},
        record::{if_empty, optional_time, time_of_ms, with_remark},
        terminal::{escape, escape_path},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster status
  quorid cluster status --digest             exit code 0 only if all servers have the same data
  watch -n 1 quorid cluster status

LAG is the number of committed log entries that a server has not applied yet. The feature level determines which
features are enabled: see `quorid cluster raise-level`.";

/// Round-trip time at which read leases are suggested, because they then save 100 ms per login.
const LEASE_ADVICE_ROUND_TRIP_MS: u64 = 20;

/// Time after which `StatusQuery::Overview` stops waiting for a server that is still starting. Such
/// a server may be empty and waiting to replace a lost one, so it may never be ready.
const OVERVIEW_TIMEOUT: Duration = Duration::from_millis(1500);

/// The details to request from each member.
#[derive(Clone, Copy)]
pub(super) enum StatusQuery {
    /// Its status, unless it is still starting.
    Overview,
    /// Its status, once it has started.
    Started,
    /// Its status and the digest of its directory, once it has applied this revision.
    Digest(u64),
}

#[derive(Args, Debug)]
pub(crate) struct ClusterStatusArgs {
    /// Also compare the servers' copies of the directory, using digests taken at the same revision;
    /// requires an admin certificate
    #[arg(long)]
    digest: bool,
}

/// A member of the cluster with the status that it reported, or the reason why it reported none.
#[derive(Debug)]
pub(crate) struct ClusterMemberStatus {
    pub(crate) server: Server,
    pub(crate) status: Result<ServerStatus, String>,
    /// Whether the server is reachable but its certificate is not valid: it has expired or was
    /// issued by another certificate authority.
    pub(crate) is_untrusted: bool,
}

pub(super) async fn run(args: ClusterStatusArgs, context: &Context) -> CommandResult {
    let view = context.client.cluster().await?;
    // A comparison of digests needs every server, so it waits for those that are still starting.
    let query = if args.digest {
        StatusQuery::Started
    } else {
        StatusQuery::Overview
    };
    let members = request_statuses(&view, context, query).await;
    let digests = if args.digest {
        Some(digest::compare(&view, &members, context).await?)
    } else {
        None
    };
    let mut text = to_text(&view, &members, context.ca_dir());
    if let Some(digests) = &digests {
        text += &format!("\n{}", digests.to_text());
    }
    let json = to_json(&view, &members, digests.as_ref());
    context.out.result(&json, text)?;
    digests.map_or(Ok(()), |digests| digests.check_equal())
}

impl ClusterMemberStatus {
    /// Text in the ROLE column of `quorid cluster status` for a server that did not report its
    /// status.
    fn unavailable_role(&self) -> &'static str {
        if self.is_untrusted {
            "untrusted"
        } else {
            "unreachable"
        }
    }
}

/// Asks every member of the cluster for its status.
pub(super) async fn request_statuses(
    view: &ClusterView,
    context: &Context,
    query: StatusQuery,
) -> Vec<ClusterMemberStatus> {
    let requests = view.servers.iter().map(|server| async move {
        let deadline = context.deadline();
        let request = request_status(&server.client_address, context, query);
        let answer = tokio::time::timeout(deadline, request).await;
        ClusterMemberStatus {
            server: server.clone(),
            is_untrusted: matches!(answer, Ok(Err(Error::Tls(_)))),
            status: match answer {
                Ok(Ok(status)) => Ok(status),
                Ok(Err(ref error @ Error::Tls(ref tls))) => {
                    Err(format!("{}; {}", error.problem(), hints::of_tls(tls)))
                }
                Ok(Err(error)) => Err(error.problem()),
                Err(_) => Err(format!("no answer within {:.1} s", deadline.as_secs_f64())),
            },
        }
    });
    join_all(requests).await
}

/// Asks one server for its status.
async fn request_status(
    address: &str,
    context: &Context,
    query: StatusQuery,
) -> Result<ServerStatus, Error> {
    let client = &context.client;
    let (with_digest, revision) = match query {
        StatusQuery::Digest(revision) => (true, revision),
        StatusQuery::Overview | StatusQuery::Started => (false, 0),
    };
    if matches!(query, StatusQuery::Overview) {
        let quick = client.with_deadline(OVERVIEW_TIMEOUT);
        match quick.server_status(address, with_digest, revision).await {
            // The server is slow rather than starting, so ask again with the full deadline.
            Err(Error::Unavailable(why))
                if matches!(why.obstacle, Obstacle::Silent | Obstacle::Busy) => {}
            answer => return answer,
        }
    }
    client.server_status(address, with_digest, revision).await
}

/// Explains from the members' answers why the cluster has no known leader. None if a leader is
/// known.
pub(super) fn explain_missing_leader(
    view: &ClusterView,
    members: &[ClusterMemberStatus],
) -> Option<CommandFailure> {
    // A `leader_id` of 0 means that no leader is known.
    if view.leader_id != 0 {
        return None;
    }
    let voters = || members.iter().filter(|member| member.server.voter);
    let unresponsive = voters().filter(|member| member.status.is_err());
    let unresponsive: Vec<_> = unresponsive
        .map(|member| member.server.name.as_str())
        .collect();
    let majority_responds = 2 * unresponsive.len() < voters().count();
    if majority_responds {
        let message = format!(
            "there is no leader in term {}, although a majority responds: an election is under way",
            view.term
        );
        let failure = CommandFailure::unavailable(Cause::NoLeader, message);
        return Some(
            failure.hint("quorid cluster leader --watch, to see when a leader is elected"),
        );
    }
    let message = format!(
        "no leader is known: {} of {} voters are not responding ({}); changes and linearizable reads need a majority",
        unresponsive.len(),
        voters().count(),
        unresponsive.join(", ")
    );
    Some(CommandFailure::unavailable(Reason::NoQuorum, message).hint(hints::STALE))
}

/// Role of a server, as shown to users. A leader that has lost its majority is marked as such.
fn role_text(status: &ServerStatus) -> &'static str {
    // A `leader_id` of 0 means that the server knows no leader, not even itself.
    if status.role() == ServerRole::Leader && status.leader_id == 0 {
        return "leader (no majority)";
    }
    role_name(status.role())
}

/// Version of a server, with the commit if it reports one: `0.2.0 (d7c6f7ed5)`.
fn version_text(status: &ServerStatus) -> String {
    with_remark(&escape(&status.version), &escape(&status.commit))
}

fn role_name(role: ServerRole) -> &'static str {
    match role {
        ServerRole::Unspecified => "unknown",
        ServerRole::Leader => "leader",
        ServerRole::Follower => "follower",
        ServerRole::Candidate => "candidate",
        ServerRole::Learner => "learner",
    }
}

/// The members that reported their status, each with that status.
pub(super) fn answers(
    members: &[ClusterMemberStatus],
) -> impl Iterator<Item = (&Server, &ServerStatus)> {
    members
        .iter()
        .filter_map(|member| Some((&member.server, member.status.as_ref().ok()?)))
}

/// Highest log index that any server knows to be committed.
fn committed(members: &[ClusterMemberStatus]) -> u64 {
    let indexes = answers(members).map(|(_, status)| status.committed_index);
    indexes.max().unwrap_or(0)
}

/// Formats the output of `quorid cluster status`: a table of the servers, then warnings. `ca_dir`
/// is the directory where the private key of the cluster's certificate authority is expected.
pub(crate) fn to_text(
    view: &ClusterView,
    members: &[ClusterMemberStatus],
    ca_dir: &Path,
) -> String {
    let versions: BTreeSet<_> = answers(members)
        .map(|(_, status)| version_text(status))
        .collect();
    // If all servers have the same version, it is shown above the table of servers, which then fits
    // into 80 columns.
    let common_version = match versions.len() {
        1 => versions.first(),
        _ => None,
    };
    let table = server_table(members, common_version.is_none());
    let levels = FeatureLevels::from_members(members);
    let level = levels.map(|levels| format!(", feature level {}", levels.level));
    let version = common_version.map(|version| format!(", version {version}"));
    let mut lines = vec![format!(
        "cluster {}{}{}\n{table}",
        escape(&view.cluster_id),
        version.unwrap_or_default(),
        level.unwrap_or_default()
    )];
    for member in members {
        if let Err(reason) = &member.status {
            let name = escape(&member.server.name);
            let reason = escape(reason);
            lines.push(format!("{name} is {}: {reason}", member.unavailable_role()));
        }
    }
    let wrong_clocks = answers(members).filter(|(_, status)| status.clock_is_wrong);
    lines.extend(wrong_clocks.map(|(server, status)| clock_warning(server, status)));
    lines.extend(explain_missing_leader(view, members).map(|explanation| explanation.to_text()));
    lines.extend(lease_line(members));
    lines.extend(timing_warning(members));
    lines.extend(disk_warnings(members));
    lines.extend(expiry_warnings(members, ca_dir));
    lines.extend(levels.and_then(|levels| levels.to_text(members)));
    lines.join("\n")
}

/// The table with a row for each member. The last column, the version, is optional.
fn server_table(members: &[ClusterMemberStatus], shows_version: bool) -> String {
    let committed = committed(members);
    let columns = [
        "server", "role", "term", "applied", "lag", "accounts", "disk", "address", "version",
    ];
    let column_count = if shows_version {
        columns.len()
    } else {
        columns.len() - 1
    };
    let mut table = TextTable::new(&columns[..column_count]);
    for member in members {
        let name = &*member.server.name;
        let address = &*member.server.client_address;
        let row: [&str; 9] = match &member.status {
            Ok(status) => [
                name,
                role_text(status),
                &status.term.to_string(),
                &status.applied_index.to_string(),
                &committed.saturating_sub(status.applied_index).to_string(),
                &status.accounts.to_string(),
                &bytes(status.disk_bytes),
                address,
                &version_text(status),
            ],
            Err(_) => [
                name,
                member.unavailable_role(),
                "-",
                "-",
                "-",
                "-",
                "-",
                address,
                "-",
            ],
        };
        table.row(&row[..column_count]);
    }
    table.to_string()
}

fn clock_warning(server: &Server, status: &ServerStatus) -> String {
    let name = escape(&server.name);
    let ahead = status.clock_ahead_ms();
    format!(
        "the clock of {name} is {} s {} compared with the other servers; {name} cannot become leader until its \
         clock is corrected; on its host, run: timedatectl",
        ahead.unsigned_abs() / 1000,
        if ahead < 0 { "behind" } else { "ahead" },
    )
}

/// Lists the holders of read leases, or suggests enabling leases if the servers are far apart.
fn lease_line(members: &[ClusterMemberStatus]) -> Option<String> {
    let statuses = || answers(members).map(|(_, status)| status);
    // Take the setting from the most up-to-date server. 0 means that leases are off.
    let length_ms = statuses()
        .max_by_key(|status| status.applied_index)?
        .read_lease_ms;
    if length_ms > 0 {
        let holders = answers(members).filter(|(_, status)| status.holds_read_lease);
        let names: Vec<_> = holders.map(|(server, _)| escape(&server.name)).collect();
        let names = names.join(", ");
        let names = if_empty(&names, "no server");
        return Some(format!("read leases of {length_ms} ms are held by {names}"));
    }
    let max_round_trip_ms = statuses().filter_map(|status| status.round_trip_ms).max()?;
    (max_round_trip_ms >= LEASE_ADVICE_ROUND_TRIP_MS).then(|| {
        format!(
            "round trips between the servers take up to {max_round_trip_ms} ms; read leases let each server \
         answer reads locally, but make changes take longer; to enable them: quorid cluster \
         settings --set read_lease=2s"
        )
    })
}

/// Warns if the timeouts are too short for the round-trip time, and recommends a preset.
fn timing_warning(members: &[ClusterMemberStatus]) -> Option<String> {
    // `advised_timing` is the name of the recommended preset, or empty if there is no advice.
    let advising = answers(members).filter(|(_, status)| !status.advised_timing.is_empty());
    let (server, status) = advising.max_by_key(|(_, status)| status.round_trip_ms)?;
    Some(format!(
        "a round trip from {} to another server takes {} ms; this is too long for the configured \
         timeouts and can cause unnecessary elections; set timing = \"{}\" on all servers",
        escape(&server.name),
        status.round_trip_ms(),
        escape(&status.advised_timing),
    ))
}

/// Warnings about servers with too little free disk space, and about requests that the cluster
/// refuses for this reason. Empty if all disks have space.
fn disk_warnings(members: &[ClusterMemberStatus]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (server, status) in answers(members).filter(|(_, status)| status.disk_is_low) {
        let name = escape(&server.name);
        let free = bytes(status.disk_free_bytes);
        let reserve = bytes(status.disk_reserve_bytes);
        warnings.push(format!(
            "the disk of {name} has {free} free, but needs 25% more than its reserve of {reserve}: enlarge the disk, \
             or free up space"
        ));
    }
    if answers(members).any(|(_, status)| status.creates_refused) {
        let refused = "new accounts, groups and members are rejected until a majority of the servers has enough free \
            disk space; everything else still works, including deleting and purging";
        warnings.push(refused.to_owned());
    }
    warnings
}

/// Warnings about server certificates that expire soon, with the commands that make new ones. Empty
/// if no certificate expires soon.
fn expiry_warnings(members: &[ClusterMemberStatus], ca_dir: &Path) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut ca_expiry_ms = None;
    for (server, status) in answers(members) {
        let name = escape(&server.name);
        if status.public_certificate_expires_soon {
            let at = time_of_ms(status.public_certificate_expires_ms);
            warnings.push(format!(
                "the public certificate of {name} expires at {at}, after which browsers will reject it; renew it \
                 with its issuer, and copy it to the server"
            ));
        }
        if !status.certificate_expires_soon {
            continue;
        }
        // A new certificate cannot outlive the CA, so warn once about the CA instead.
        if status.authority_expires_ms <= status.certificate_expires_ms {
            ca_expiry_ms = Some(status.authority_expires_ms);
            continue;
        }
        let at = time_of_ms(status.certificate_expires_ms);
        // `quorid cert server --force` takes the host names from the existing certificate next to
        // the CA key. If this host has the key but not that certificate, the suggested command must
        // name the hosts.
        let server_files = CertPaths::named(ca_dir, &server.name);
        let ca = CertPaths::authority(ca_dir);
        let needs_hosts = ca.key.exists() && !server_files.certificate.exists();
        let (host_option, host_advice) = if needs_hosts {
            (
                format!(" --host {}", escape(&host_of(&server.client_address))),
                ", and --host for each other name that clients use",
            )
        } else {
            (String::new(), "")
        };
        warnings.push(format!(
            "the certificate of {name} expires at {at}, after which nobody can connect to {name}; \
             create a new certificate on the host that has the CA key, and copy it to {name}: \
             quorid cert server {name}{host_option} --ca {} --force{host_advice}",
            escape_path(ca_dir)
        ));
    }
    if let Some(at) = ca_expiry_ms.map(time_of_ms) {
        warnings.push(format!(
            "the cluster's CA expires at {at}, and no certificate that it signs is valid after that; to replace it, \
             start with: quorid cert ca --out new-certs"
        ));
    }
    warnings
}

/// Feature level of the directory, and feature levels that the servers support.
#[derive(Debug, Clone, Copy)]
struct FeatureLevels {
    /// Current feature level of the directory.
    level: u32,
    /// Highest feature level that all servers support.
    supported_by_all: u32,
    /// Highest feature level that at least one server supports.
    supported_by_any: u32,
}

impl FeatureLevels {
    /// Collects the feature levels that the members reported. None if no server answered.
    fn from_members(members: &[ClusterMemberStatus]) -> Option<Self> {
        let answered = || answers(members).map(|(_, status)| status);
        let supported = || answered().map(|status| status.supported_level);
        Some(Self {
            level: answered().map(|status| status.level).max()?,
            supported_by_all: supported().min()?,
            supported_by_any: supported().max()?,
        })
    }

    /// Explains how the directory can get a higher feature level. None if no server supports a
    /// higher one.
    fn to_text(self, members: &[ClusterMemberStatus]) -> Option<String> {
        let all_answered = members.iter().all(|member| member.status.is_ok());
        if self.supported_by_all > self.level && all_answered {
            // The level rises automatically once every server's `raise_level_after` has passed, so
            // the longest remaining wait counts.
            let (slowest, status) =
                answers(members).max_by_key(|(_, status)| status.level_hold_seconds)?;
            let wait = Duration::from_secs(status.level_hold_seconds);
            return Some(format!(
                "the feature level rises to {} in {} (raise_level_after on {}); to raise it now: \
                 quorid cluster raise-level",
                self.supported_by_all,
                humantime::format_duration(wait),
                slowest.name
            ));
        }
        // Otherwise, name the servers whose older version holds the level back.
        if self.supported_by_any <= self.level {
            return None;
        }
        let older =
            answers(members).filter(|(_, status)| status.supported_level < self.supported_by_any);
        let names: Vec<_> = older.map(|(server, _)| escape(&server.name)).collect();
        (!names.is_empty()).then(|| {
            format!(
                "some servers support feature level {}; install the same Quorid version on {} too",
                self.supported_by_any,
                names.join(", ")
            )
        })
    }
}

pub(crate) fn to_json(
    view: &ClusterView,
    members: &[ClusterMemberStatus],
    digests: Option<&Digests>,
) -> Value {
    let committed = committed(members);
    let servers: Vec<_> = members
        .iter()
        .map(|member| {
            let mut server = json!({
                "id": member.server.id,
                "name": member.server.name,
                "client_address": member.server.client_address,
                "peer_address": member.server.peer_address,
                "voter": member.server.voter,
                "reachable": member.status.is_ok(),
            });
            let details = match &member.status {
                Ok(status) => json!({
                    "role": role_name(status.role()),
                    "term": status.term,
                    "leader_id": status.leader_id,
                    "last_log": status.last_log_index,
                    "committed": status.committed_index,
                    "applied": status.applied_index,
                    "lag": committed.saturating_sub(status.applied_index),
                    "checkpoint": status.checkpoint_index,
                    "purged": status.purged_index,
                    "accounts": status.accounts,
                    "groups": status.groups,
                    "disk_bytes": status.disk_bytes,
                    "uptime_seconds": status.uptime_seconds,
                    "supported_level": status.supported_level,
                    "clock_ahead_ms": status.clock_ahead_ms,
                    "clock_is_wrong": status.clock_is_wrong,
                    "round_trip_ms": status.round_trip_ms,
                    "advised_timing": status.advised_timing,
                    "read_lease_ms": status.read_lease_ms,
                    "holds_read_lease": status.holds_read_lease,
                    "disk_free_bytes": status.disk_free_bytes,
                    "disk_reserve_bytes": status.disk_reserve_bytes,
                    "disk_is_low": status.disk_is_low,
                    "creates_refused": status.creates_refused,
                    "certificate_expires": optional_time(status.certificate_expires_ms),
                    "authority_expires": optional_time(status.authority_expires_ms),
                    "certificate_expires_soon": status.certificate_expires_soon,
                    "public_certificate_expires": optional_time(status.public_certificate_expires_ms),
                    "public_certificate_expires_soon": status.public_certificate_expires_soon,
                    "backup_time": optional_time(status.backup_time_ms),
                    "backup_bytes": status.backup_bytes,
                    "backups_failed": status.backups_failed,
                    "version": status.version,
                    "commit": status.commit,
                }),
                Err(reason) => json!({"error": reason}),
            };
            if let (Value::Object(server), Value::Object(details)) = (&mut server, details) {
                server.extend(details);
            }
            server
        })
        .collect();
    let levels = FeatureLevels::from_members(members);
    let mut status = json!({
        "cluster_id": view.cluster_id,
        "term": view.term,
        "leader_id": view.leader_id,
        "level": levels.map(|levels| levels.level),
        "supported_level": levels.map(|levels| levels.supported_by_all),
        "servers": servers,
    });
    if let Some(digests) = digests {
        status["digest"] = digests.to_json();
    }
    status
}

#[cfg(test)]
pub(super) mod tests;

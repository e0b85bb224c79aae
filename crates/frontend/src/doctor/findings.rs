//! Turns facts about the cluster into findings. A check is `Ok` only on evidence.

mod event_log;
mod provisioning;
mod trouble;

use std::net::IpAddr;

use quorid_api::proto::{AcmeStatus, BackupPlace, ServerCertificates, ServerStatus};
use quorid_directory::{Expiring, SyncSource, Time};
use strum::IntoStaticStr;

pub(crate) use self::trouble::{Trouble, lost_server};
pub(super) use self::{event_log::EventLog, provisioning::Target};
use crate::{backups::DRILL, certificates::sentence};

/// Maximum number of names in a finding.
const NAMES_MAX: usize = 5;
const FAILOVER_PAGE: &str = "docs/operations/failover.md";
const SECRET_PAGE: &str = "docs/operations/backup.md#the-cluster-secret-is-missing";

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// What was checked.
    pub topic: Topic,
    /// The verdict.
    pub status: Status,
    /// The finding.
    pub summary: String,
    /// What to do; empty if the status is `Ok`.
    pub fix: String,
    /// The affected users, tokens or apps, if the summary only counts them.
    pub details: Vec<String>,
}

/// The subject of a check. docs/operations/doctor.md describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "`title` describes them")]
pub enum Topic {
    Quorum,
    PublicUrl,
    Failover,
    Certificates,
    CaRecovery,
    Backups,
    Email,
    Clocks,
    Disks,
    EventLog,
    Organization,
    Users,
    Apps,
    AdminRecovery,
    Sources,
    Provisioning,
    FeatureLevel,
}

/// The verdict of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Status {
    /// Confirmed.
    Ok,
    /// A setup step that does not affect availability.
    Todo,
    /// The servers cannot determine the answer.
    Unknown,
    /// It works now, but not after a host is lost or time passes.
    Warning,
    /// It does not work now.
    Failed,
}

/// Everything that the checks examine. `doctor.rs` collects it.
#[derive(Debug, Clone, Default)]
pub(super) struct Facts {
    pub(super) now: Time,
    pub(super) has_leader: bool,
    /// Whether this server cannot decrypt the keys for single sign-on.
    pub(super) lacks_secret: bool,
    /// Host name of the public URL.
    pub(super) host: Option<String>,
    /// Whether the public URL is plain HTTP although this is not a test server.
    pub(super) has_insecure_url: bool,
    /// IP addresses that the host name resolves to.
    pub(super) dns: Vec<IpAddr>,
    pub(super) servers: Vec<Server>,
    /// Whether the settings suggest a proxy or load balancer on another host.
    pub(super) uses_remote_proxy: bool,
    pub(super) acme: Option<AcmeStatus>,
    pub(super) expiring: Vec<Expiring>,
    /// Members that may have replaced a server whose certificates are still valid.
    pub(super) unrevoked_replacements: Vec<String>,
    /// Whether the cluster stores the key of a trusted CA, encrypted to a backup key.
    pub(super) has_ca_key: bool,
    pub(super) has_backup_key: bool,
    /// Whether the stored CA key is encrypted to a current backup key.
    pub(super) backup_key_opens_ca: bool,
    /// Why the backups would not survive the loss of a host; `None` if they would.
    pub(super) backup_gap: Option<&'static str>,
    pub(super) backup_places: Vec<BackupPlace>,
    pub(super) archive_problem: Option<String>,
    /// Whether the cluster-wide settings include an email server.
    pub(super) has_site_email: bool,
    /// Whether an admin or the ACME contact has an email address for expiry warnings.
    pub(super) has_admin_email: bool,
    /// Whether the organization's name is set.
    pub(super) has_name: bool,
    /// Whether there is more than one user.
    pub(super) has_users: bool,
    pub(super) has_apps: bool,
    pub(super) admins_without_recovery: Vec<String>,
    pub(super) sources: Vec<SyncSource>,
    pub(super) targets: Vec<Target>,
    /// `None` below the feature level of the event log.
    pub(super) event_log: Option<EventLog>,
    /// The effects of raising the feature level; `None` if it is the highest one.
    pub(super) upgrade: Option<Vec<String>>,
}

#[derive(Debug, Clone)]
pub(super) struct Server {
    pub(super) name: String,
    pub(super) is_voter: bool,
    /// `None` if it does not answer.
    pub(super) status: Option<ServerStatus>,
    pub(super) certificates: Option<ServerCertificates>,
    /// Whether it has email settings of its own, apart from the cluster-wide ones.
    pub(super) has_own_email: bool,
    /// IP addresses of its host; empty if it was not probed, or the lookup failed.
    pub(super) addresses: Vec<IpAddr>,
    /// Result of a request for the public URL at its host.
    pub(super) probe: Result<(), String>,
}

/// A finding other than `Ok`.
struct Problem {
    status: Status,
    summary: String,
    fix: String,
}

/// The summary of a check that passed, or its problem.
type Finding = Result<String, Problem>;

/// Runs all checks. Sources and provisioning are checked only if there are any, and the feature
/// level only if it can be raised.
pub(super) fn judge(facts: &Facts) -> Vec<Check> {
    let mut findings = vec![
        (Topic::Quorum, quorum(facts)),
        (Topic::PublicUrl, public_url(facts)),
        (Topic::Failover, failover(facts)),
        (Topic::Certificates, certificates(facts)),
        (Topic::CaRecovery, ca_recovery(facts)),
        (Topic::Backups, backups(facts)),
        (Topic::Email, email(facts)),
        (Topic::Clocks, clocks(facts)),
        (Topic::Disks, disks(facts)),
        (
            Topic::EventLog,
            event_log::check(facts.event_log, facts.now),
        ),
        (Topic::Organization, organization(facts)),
        (Topic::Users, users(facts)),
        (Topic::Apps, apps(facts)),
        (Topic::AdminRecovery, admin_recovery(facts)),
    ];
    if !facts.sources.is_empty() {
        findings.push((Topic::Sources, sources(facts)));
    }
    if !facts.targets.is_empty() {
        findings.push((Topic::Provisioning, provisioning::check(&facts.targets)));
    }
    let mut checks: Vec<_> = findings.into_iter().map(check).collect();
    if let Some(effects) = &facts.upgrade {
        checks.push(Check {
            details: effects.clone(),
            ..check((Topic::FeatureLevel, feature_level(effects)))
        });
    }
    checks
}

fn check((topic, finding): (Topic, Finding)) -> Check {
    let (status, summary, fix) = match finding {
        Ok(summary) => (Status::Ok, summary, String::new()),
        Err(problem) => (problem.status, problem.summary, problem.fix),
    };
    Check {
        topic,
        status,
        summary,
        fix,
        details: Vec::new(),
    }
}

fn organization(facts: &Facts) -> Finding {
    if !facts.has_name {
        let summary = "login pages and emails do not show your organization's name";
        return problem(Status::Todo, summary, "quorid sso modify --name NAME");
    }
    Ok("login pages and emails show your organization's name".to_owned())
}

fn users(facts: &Facts) -> Finding {
    if !facts.has_users {
        return problem(Status::Todo, "there are no users yet", "quorid import FILE");
    }
    Ok("there are users".to_owned())
}

fn apps(facts: &Facts) -> Finding {
    if !facts.has_apps {
        let fix = "quorid app create NAME --redirect-uri URI --group GROUP";
        return problem(Status::Todo, "there are no apps yet", fix);
    }
    Ok("an app is registered".to_owned())
}

fn admin_recovery(facts: &Facts) -> Finding {
    if facts.admins_without_recovery.is_empty() {
        return Ok("every admin has a working recovery method".to_owned());
    }
    let names = list(facts.admins_without_recovery.iter());
    let summary = format!("admins without a working recovery method: {names}");
    let fix = "have each of them use the console to set up either two passkeys, or a password \
        with MFA and recovery codes";
    problem(Status::Todo, summary, fix)
}

fn feature_level(effects: &[String]) -> Finding {
    let summary = "the protections of this version apply once the feature level rises, which ends \
        the option to roll back; by default, that is a day after the last server is upgraded";
    let fix = if effects.is_empty() {
        "once all servers are upgraded: quorid cluster raise-level"
    } else {
        "see who is affected: quorid cluster raise-level --dry-run"
    };
    warning(summary, fix)
}

fn quorum(facts: &Facts) -> Finding {
    let voters = facts.servers.iter().filter(|server| server.is_voter);
    let up = voters
        .clone()
        .filter(|server| server.is_reachable())
        .count();
    let voters = voters.count();
    let majority = voters / 2 + 1;
    let down = facts.names(|server| !server.is_reachable());
    if !facts.has_leader || up < majority {
        let summary = format!("there is no quorum: {up} of {voters} voters are reachable");
        return failure(
            summary,
            "start or reconnect the servers; if a majority is permanently lost: quorid recover",
        );
    }
    if let Some(lost) = facts.servers.iter().find(|server| !server.is_reachable()) {
        let more = if up > majority {
            ""
        } else {
            "; losing another host stops all logins"
        };
        let fix = lost_server(&lost.name).fix;
        return warning(format!("no response from {down}{more}"), fix);
    }
    // All servers respond, but the majority needs every voter.
    if up == majority {
        let summary = "losing a host stops all logins, because there are fewer than three voters";
        return warning(summary, "quorid cluster invite NAME");
    }
    Ok(format!(
        "{voters} voters are reachable, and the cluster can tolerate losing any {} of them",
        up - majority
    ))
}

/// Explains why no public URL is served.
fn sso_unavailable(facts: &Facts) -> Finding {
    if facts.lacks_secret {
        failure(
            "single sign-on does not work, because the cluster secret is missing",
            format!("see {SECRET_PAGE}"),
        )
    } else {
        problem(
            Status::Todo,
            "there is no public URL",
            "quorid sso init URL",
        )
    }
}

fn public_url(facts: &Facts) -> Finding {
    let Some(host) = &facts.host else {
        return sso_unavailable(facts);
    };
    if facts.has_insecure_url {
        return warning(
            "the public URL is plain HTTP, so this data may come from a test server, whose \
             password hashes are weak",
            "quorid sso init URL --replace; reset the passwords from the test server",
        );
    }
    for (name, reported) in facts.certificates() {
        if !reported.port_error.is_empty() {
            return failure(
                format!("{name}: {}", reported.port_error),
                "stop the process that uses the port",
            );
        }
    }
    let mut reachable = facts.servers.iter().filter(|server| server.is_reachable());
    let Some(error) = reachable.find_map(|server| server.probe.as_ref().err()) else {
        return Ok(format!(
            "the domain {host} is served at {}",
            facts.names(|server| server.probe.is_ok())
        ));
    };
    let names = facts.names(|server| server.is_reachable() && server.probe.is_err());
    let summary = format!("the domain {host} is not served at {names} ({error})");
    // The verdict and the fix depend on the likely cause.
    if !facts.has_leader {
        failure(summary, "restore the quorum")
    } else if facts.acme.is_some() {
        failure(
            summary,
            "quorid acme show; open the port in the host's firewall",
        )
    } else if facts.uses_remote_proxy {
        problem(
            Status::Unknown,
            format!("the domain {host} depends on a proxy on another host"),
            "check that the proxy is redundant, and that it skips servers that are not ready",
        )
    } else {
        warning(
            summary,
            "quorid acme set; or give each host a proxy and the certificate",
        )
    }
}

/// Checks that browsers still reach a server after a host fails. Only a floating IP confirms this:
/// keepalived must check every reachable server, and DNS must point to that IP alone.
fn failover(facts: &Facts) -> Finding {
    let Some(host) = &facts.host else {
        return sso_unavailable(facts);
    };
    if facts.servers.len() == 1 {
        return warning(
            "browser logins depend on a single server",
            format!("add servers, and see {FAILOVER_PAGE}"),
        );
    }
    let floating = facts
        .certificates()
        .map(|(_, reported)| &reported.floating_ip)
        .find(|address| !address.is_empty());
    if let Some(floating) = floating {
        let has_floating_ip = |server: &Server| {
            let reported = server.certificates.as_ref();
            reported.is_some_and(|reported| reported.floating_ip == *floating)
        };
        let unchecked = facts.names(|server| server.is_reachable() && !has_floating_ip(server));
        if !unchecked.is_empty() {
            let fix = format!("on each of those hosts: quorid keepalived {floating} --install");
            return warning(format!("keepalived does not check {unchecked}"), fix);
        }
        let is_only_dns_record = list(facts.dns.iter()) == *floating;
        if is_only_dns_record {
            return Ok(format!(
                "the domain {host} points to the floating IP {floating}, and keepalived checks each reachable server"
            ));
        }
    }
    unconfirmed_failover(facts, host, floating.map(String::as_str))
}

/// Judges a failover that no floating IP confirms, by the number of servers that DNS points to.
/// `floating` is a floating IP that exists, but is not the only DNS record of `host`.
fn unconfirmed_failover(facts: &Facts, host: &str, floating: Option<&str>) -> Finding {
    if facts.dns.is_empty() {
        return problem(
            Status::Unknown,
            format!("the servers cannot resolve {host}"),
            "stop one host at a time, and check that you can still log in",
        );
    }
    let dns = list(facts.dns.iter());
    let is_in_dns = |server: &Server| server.addresses.iter().any(|ip| facts.dns.contains(ip));
    let names_in_dns = facts.names(is_in_dns);
    let fix = match floating {
        Some(floating) => format!("point DNS only to the floating IP {floating}"),
        None => {
            format!("on each host: quorid keepalived ADDRESS --install; or see {FAILOVER_PAGE}")
        }
    };
    let servers_in_dns = facts.servers.iter().filter(|server| is_in_dns(server));
    match servers_in_dns.count() {
        0 => problem(
            Status::Unknown,
            format!("the domain {host} points to {dns}, which may be a load balancer or NAT"),
            "check that it fails over: stop one host at a time, and check that you can still log \
             in",
        ),
        1 => warning(
            format!(
                "the domain {host} points only to {names_in_dns}, so logins stop if that host fails"
            ),
            fix,
        ),
        _ => warning(
            format!(
                "the domain {host} has DNS records for {names_in_dns}; browsers keep using a server even if it is cut off \
                 from the cluster"
            ),
            fix,
        ),
    }
}

/// Reports the most urgent problem with certificates and expiring secrets.
fn certificates(facts: &Facts) -> Finding {
    // An item has a threshold once it is close enough to its expiry to warn about, or past it.
    let expiring_soon = facts
        .expiring
        .iter()
        .filter(|item| item.threshold(facts.now).is_some());
    let first_to_expire = expiring_soon.min_by_key(|item| item.expires);
    if let Some(item) = first_to_expire.filter(|item| item.expires <= facts.now) {
        return failure(sentence(item, facts.now), &item.fix);
    }
    if let Some(acme) = &facts.acme {
        // `acme.host` is the host name of the issued certificate, and empty if there is none.
        let is_missing = Some(&acme.host) != facts.host.as_ref();
        let status = if is_missing {
            Status::Failed
        } else {
            Status::Warning
        };
        if !acme.error.is_empty() {
            return problem(
                status,
                format!("the ACME order failed: {}", acme.error),
                "fix the cause, then: quorid acme renew",
            );
        }
        if is_missing {
            return problem(
                status,
                "the public certificate has not been issued yet",
                "quorid acme show",
            );
        }
    }
    if let Some(item) = first_to_expire {
        return warning(sentence(item, facts.now), &item.fix);
    }
    if let Some(name) = facts.unrevoked_replacements.first() {
        return warning(
            format!(
                "the certificates of former servers may still be valid; replacements: {}",
                list(facts.unrevoked_replacements.iter())
            ),
            format!(
                "with its current certificate: quorid cluster revoke server {name} --except {name}.crt; \
                 also revoke any names that are no longer in use"
            ),
        );
    }
    // A certificate that lasts as long as the CA needs no renewal.
    let manual = facts.names(|server| {
        let is_renewed = matches!(&server.certificates, Some(reported) if reported.has_renewals);
        server.status.as_ref().is_some_and(|status| {
            !is_renewed && status.certificate_expires_ms < status.authority_expires_ms
        })
    });
    if !manual.is_empty() {
        return warning(
            format!("certificates do not renew automatically on {manual}"),
            "quorid cert manage",
        );
    }
    Ok("nothing expires soon, and server certificates renew automatically".to_owned())
}

fn ca_recovery(facts: &Facts) -> Finding {
    if !facts.has_ca_key {
        let first = if facts.has_backup_key {
            String::new()
        } else {
            facts.after_sso_init("quorid backup set --new-key; ")
        };
        warning(
            "the CA key is not stored in the cluster, so it will be lost if the host that has \
             ca.key is lost",
            format!("{first}quorid cert manage"),
        )
    } else if !facts.backup_key_opens_ca {
        warning(
            "the CA key is encrypted to an earlier backup key",
            "with ca.key or the earlier backup key, run: quorid cert manage",
        )
    } else {
        Ok("the backup key can be used to recover admin access on any server".to_owned())
    }
}

fn backups(facts: &Facts) -> Finding {
    let mut places = facts.backup_places.iter();
    if let Some(place) = places.find(|place| !place.error.is_empty()) {
        warning(
            format!(
                "the last backup of {} failed: {}",
                place.server, place.error
            ),
            "fix the cause, then: quorid backup now",
        )
    } else if let Some(why) = &facts.archive_problem {
        warning(
            why.clone(),
            "fix the cause; archiving resumes automatically",
        )
    } else if facts.backup_gap == Some(DRILL) {
        warning(
            DRILL,
            "to use this data in production, restore it without --drill",
        )
    } else if let Some(gap) = facts.backup_gap {
        warning(
            gap,
            facts.after_sso_init("quorid backup show; quorid backup set --bucket URL"),
        )
    } else {
        Ok("a recent backup was verified and would survive the loss of a host".to_owned())
    }
}

fn email(facts: &Facts) -> Finding {
    let names = facts
        .names(|server| server.is_reachable() && !server.has_own_email && !facts.has_site_email);
    if !names.is_empty() {
        warning(
            format!("invitations, password resets and expiry warnings cannot be sent from {names}"),
            facts.after_sso_init("quorid email set"),
        )
    } else if !facts.has_admin_email {
        problem(
            Status::Todo,
            "no admin has an email address, so no one receives expiry warnings",
            "quorid user modify NAME --set email=ADDRESS",
        )
    } else {
        Ok("every server has email settings".to_owned())
    }
}

fn clocks(facts: &Facts) -> Finding {
    let names = facts.names_by_status(|status| status.clock_is_wrong);
    if names.is_empty() {
        return Ok("the clocks are in sync".to_owned());
    }
    warning(
        format!("the clock is wrong on {names}"),
        "synchronize it via NTP; quorid cluster status shows the difference",
    )
}

fn disks(facts: &Facts) -> Finding {
    let names = facts.names_by_status(|status| status.disk_is_low);
    if names.is_empty() {
        return Ok("every reachable server has enough free disk space".to_owned());
    }
    warning(
        format!("the disk is nearly full on {names}"),
        "free up disk space; see docs/operations/disks.md",
    )
}

fn sources(facts: &Facts) -> Finding {
    let fix = |source: &SyncSource| format!("quorid source show {}", source.settings.name);
    let overdue = facts
        .sources
        .iter()
        .filter(|source| source.is_overdue(facts.now));
    if let Some(first) = overdue.clone().next() {
        let names = list(overdue.map(|source| &source.settings.name));
        let summary =
            format!("the sync of {names} is overdue, so users who left may still have access");
        return failure(summary, fix(first));
    }
    let failures = facts
        .sources
        .iter()
        .filter_map(|source| Some((source, source.failure()?)));
    if let Some((first, _)) = failures.clone().next() {
        let summaries = failures.map(|(source, error)| {
            format!("the last sync of {} failed: {error}", source.settings.name)
        });
        let summary = summaries.collect::<Vec<_>>().join("; ");
        return warning(summary, fix(first));
    }
    let rejections = facts.sources.iter().filter_map(|source| {
        let rejected = source.last_run.as_ref()?.rejected;
        (rejected > 0).then_some((source, rejected))
    });
    if let Some((first, _)) = rejections.clone().next() {
        let summaries = rejections.map(|(source, rejected)| {
            let name = &source.settings.name;
            let entries = if rejected == 1 { "entry" } else { "entries" };
            format!("the last sync of {name} rejected {rejected} {entries}")
        });
        let summary = summaries.collect::<Vec<_>>().join("; ");
        return warning(summary, fix(first));
    }
    Ok("no source is overdue or failing".to_owned())
}

fn problem(status: Status, summary: impl Into<String>, fix: impl Into<String>) -> Finding {
    Err(Problem {
        status,
        summary: summary.into(),
        fix: fix.into(),
    })
}

fn warning(summary: impl Into<String>, fix: impl Into<String>) -> Finding {
    problem(Status::Warning, summary, fix)
}

fn failure(summary: impl Into<String>, fix: impl Into<String>) -> Finding {
    problem(Status::Failed, summary, fix)
}

/// Joins items for a message. Those beyond `NAMES_MAX` are only counted.
fn list(items: impl Iterator<Item = impl ToString>) -> String {
    let items: Vec<_> = items.map(|item| item.to_string()).collect();
    match items.split_at_checked(NAMES_MAX) {
        Some((shown, more @ [_, ..])) => format!("{} and {} more", shown.join(", "), more.len()),
        Some(_) | None => items.join(", "),
    }
}

impl Server {
    fn is_reachable(&self) -> bool {
        self.status.is_some()
    }
}

impl Facts {
    fn certificates(&self) -> impl Iterator<Item = (&str, &ServerCertificates)> {
        let servers = self.servers.iter();
        servers.filter_map(|server| Some((server.name.as_str(), server.certificates.as_ref()?)))
    }

    /// Names of the matching servers as text for a message; empty if none matches.
    fn names(&self, matches: impl Fn(&Server) -> bool) -> String {
        let servers = self.servers.iter().filter(|server| matches(server));
        list(servers.map(|server| &server.name))
    }

    /// Names of the reachable servers whose status matches.
    fn names_by_status(&self, matches: fn(&ServerStatus) -> bool) -> String {
        self.names(|server| server.status.as_ref().is_some_and(matches))
    }

    /// Prefixes `fix` with `quorid sso init` if that is still needed. Backup and email settings can
    /// be stored only after single sign-on is set up.
    fn after_sso_init(&self, fix: &str) -> String {
        if self.host.is_none() && !self.lacks_secret {
            format!("quorid sso init URL; {fix}")
        } else {
            fix.to_owned()
        }
    }
}

impl Topic {
    /// The stable name of the check, in the API and in events.
    #[must_use]
    pub fn id(self) -> &'static str {
        self.into()
    }

    /// The heading of the check.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Quorum => "Quorum",
            Self::PublicUrl => "Public URL",
            Self::Failover => "Browser failover",
            Self::Certificates => "Certificates",
            Self::CaRecovery => "CA recovery",
            Self::Backups => "Backups",
            Self::Email => "Email",
            Self::Clocks => "Clocks",
            Self::Disks => "Disks",
            Self::EventLog => "Event log",
            Self::Organization => "Organization name",
            Self::Users => "Users",
            Self::Apps => "First app",
            Self::AdminRecovery => "Admin recovery",
            Self::Sources => "Sources",
            Self::Provisioning => "Provisioning",
            Self::FeatureLevel => "Feature level",
        }
    }
}

#[cfg(test)]
mod tests;

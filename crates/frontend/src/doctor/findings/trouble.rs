//! The findings that admins are notified of: something has stopped working. Advice about the setup
//! is left out, and so are coming expiries, which have warnings of their own.
//!
//! A check shows only its first finding, but each server, source and app is a problem of its own
//! here, so that one does not hide another.

use quorid_directory::notifications::Problem;

use super::{Facts, SECRET_PAGE, Server, Status, Topic, event_log, provisioning};
use crate::{
    backups::{NO_RECENT_BACKUP, archive_problem},
    certificates::sentence,
};

/// Subject of the problems with the bucket, which passes from leader to leader. A server cannot
/// have this name.
const BUCKET: &str = "the bucket";

/// The problems that a round of checks has found, other than lost servers.
pub(crate) struct Trouble {
    pub(crate) problems: Vec<Problem>,
    /// The servers that did not respond.
    lost: Vec<String>,
}

/// The problem that a server does not respond.
pub(crate) fn lost_server(name: &str) -> Problem {
    Problem {
        check: Topic::Quorum.id().to_owned(),
        subject: name.to_owned(),
        summary: format!("server {name} is not responding"),
        fix: format!(
            "start it; if its host is lost: quorid cluster invite {name} --replace {name}"
        ),
    }
}

impl Trouble {
    pub(in crate::doctor) fn find(facts: &Facts) -> Self {
        let lost = facts.servers.iter().filter(|server| !server.is_reachable());
        let mut trouble = Self {
            problems: Vec::new(),
            lost: lost.map(|server| server.name.clone()).collect(),
        };
        for server in &facts.servers {
            trouble.check_server(facts, server);
        }
        trouble.check_keys(facts);
        trouble.check_backups(facts);
        trouble.check_syncs(facts);
        trouble.check_event_log(facts);
        trouble
    }

    /// Whether this round could tell if a problem exists. A lost server reports nothing about
    /// itself, and may be the cause of failed ACME orders.
    pub(crate) fn was_checked(&self, check: &str, subject: &str) -> bool {
        if check == Topic::Quorum.id() {
            return false;
        }
        if check == Topic::Certificates.id() {
            return self.lost.is_empty();
        }
        let is_about_servers = check != Topic::Sources.id() && check != Topic::Provisioning.id();
        !(is_about_servers && self.lost.iter().any(|server| server == subject))
    }

    fn add(&mut self, topic: Topic, subject: &str, summary: String, fix: &str) {
        self.problems.push(Problem {
            check: topic.id().to_owned(),
            subject: subject.to_owned(),
            summary,
            fix: fix.to_owned(),
        });
    }

    fn check_server(&mut self, facts: &Facts, server: &Server) {
        let Some(status) = &server.status else {
            return;
        };
        let name = &server.name;
        if status.disk_is_low {
            let summary = format!("the disk is nearly full on {name}");
            let fix = "free up disk space; see docs/operations/disks.md";
            self.add(Topic::Disks, name, summary, fix);
        }
        if status.clock_is_wrong {
            let summary = format!("the clock is wrong on {name}");
            self.add(Topic::Clocks, name, summary, "synchronize it via NTP");
        }
        let reported = server.certificates.as_ref();
        let has_port_error = reported.is_some_and(|reported| !reported.port_error.is_empty());
        // Without ACME, a host need not serve the public URL: a proxy elsewhere may do that.
        let has_certificate = facts
            .acme
            .as_ref()
            .is_some_and(|acme| !acme.host.is_empty());
        let should_serve = has_certificate && facts.host.is_some();
        if has_port_error || (should_serve && server.probe.is_err()) {
            let summary = format!("the public URL is not served at {name}");
            self.add(Topic::PublicUrl, name, summary, "quorid acme show");
        }
    }

    fn check_keys(&mut self, facts: &Facts) {
        if facts.lacks_secret {
            let summary = "single sign-on does not work, because the cluster secret is missing";
            let fix = format!("see {SECRET_PAGE}");
            self.add(Topic::PublicUrl, "", summary.to_owned(), &fix);
        }
        for item in &facts.expiring {
            if item.expires <= facts.now {
                let summary = sentence(item, facts.now);
                self.add(Topic::Certificates, &item.item, summary, &item.fix);
            }
        }
        if facts
            .acme
            .as_ref()
            .is_some_and(|acme| !acme.error.is_empty())
        {
            let summary = "the ACME order for the public certificate failed".to_owned();
            self.add(Topic::Certificates, "", summary, "quorid acme show");
        }
    }

    fn check_backups(&mut self, facts: &Facts) {
        for place in &facts.backup_places {
            let (subject, location) = if place.location.contains("://") {
                (BUCKET, format!("to {BUCKET}"))
            } else {
                (place.server.as_str(), format!("on {}", place.server))
            };
            let summary = if !place.error.is_empty() {
                format!("the last backup {location} failed")
            } else if archive_problem(place, facts.now).is_some() {
                format!("archiving {location} is interrupted or behind")
            } else if facts.backup_gap == Some(NO_RECENT_BACKUP) && place.time_ms > 0 {
                format!("the backup {location} is overdue")
            } else {
                continue;
            };
            self.add(Topic::Backups, subject, summary, "quorid backup show");
        }
    }

    fn check_event_log(&mut self, facts: &Facts) {
        if let Err(problem) = event_log::check(facts.event_log, facts.now)
            && problem.status == Status::Warning
        {
            self.add(Topic::EventLog, "", problem.summary, &problem.fix);
        }
    }

    fn check_syncs(&mut self, facts: &Facts) {
        for source in &facts.sources {
            let name = &source.settings.name;
            let summary = if source.is_overdue(facts.now) {
                format!("the sync of {name} is overdue, so users who left may still have access")
            } else if source.failure().is_some() && !source.settings.is_paused {
                format!("the last sync of {name} failed")
            } else {
                continue;
            };
            let fix = format!("quorid source show {name}");
            self.add(Topic::Sources, name, summary, &fix);
        }
        for target in &facts.targets {
            if let Some(summary) = target.trouble() {
                self.add(Topic::Provisioning, &target.app, summary, provisioning::FIX);
            }
        }
    }
}

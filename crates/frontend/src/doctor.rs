//! The checks of `quorid doctor` and of the console's checklist.
//!
//! This file collects the facts. `findings` judges them, without I/O.

mod findings;

use std::{net::IpAddr, time::Duration};

use futures_util::future::join_all;
use http::Request;
use quorid_api::{Endpoint, proto};
use quorid_directory::{ObjectKind, SearchFilter};
use quorid_net::tls::client_config_probe;
use quorid_oidc::OidcIssuerUrl;
use quorid_service::{Caller, ServiceError, SsoAvailability};
use tokio::time::timeout;

pub use self::findings::{Check, Status, Topic};
use self::findings::{EventLog, Facts, Server, Target};
pub(crate) use self::findings::{Trouble, lost_server};
use crate::{
    Frontend, backups,
    servers::{ClusterMemberStatusReport, STATUS_AGE_MAX},
};

/// Time limit for a DNS lookup, and for a request to a server's public port.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1_500);

impl Frontend {
    /// Runs all checks for an admin. Uses this server's own state if there is no quorum.
    /// The reports of the servers may be as old as `age_max`.
    pub async fn run_checks(
        &self,
        caller: &Caller,
        age_max: Duration,
    ) -> Result<Vec<Check>, ServiceError> {
        self.service.certificates().authorize_checks(caller).await?;
        Ok(findings::judge(&self.facts(age_max).await?))
    }

    /// Runs the checks for this server's own use, and returns what admins are notified of.
    pub(crate) async fn find_trouble(&self) -> Result<Trouble, ServiceError> {
        Ok(Trouble::find(&self.facts(STATUS_AGE_MAX).await?))
    }

    async fn facts(&self, age_max: Duration) -> Result<Facts, ServiceError> {
        let certificates = self.service.certificates();
        let cluster_report = self.all_servers_within(age_max).await?;
        let site_report = cluster_report.site();
        let issuer = self.issuer();
        let url = issuer.as_ref().map(|issuer| issuer.url.clone());
        let servers = cluster_report
            .members
            .iter()
            .map(|member| self.examine(member, url.as_ref()));
        let mut servers = join_all(servers).await;
        let stored = certificates.stored()?;
        // Servers do not report whether they have renewals. The stored certificates say that.
        for reported in servers
            .iter_mut()
            .flat_map(|server| &mut server.certificates)
        {
            reported.has_renewals =
                self.has_renewals(&stored, &reported.server, &reported.certificate)?;
        }
        // Look up the public host name only if some server responds to the public URL.
        let mut dns = Vec::new();
        if let Some(url) = &url
            && servers.iter().any(|server| server.probe.is_ok())
        {
            dns = self.resolve(url.host()).await;
        }

        let reader = certificates.reader().await?;
        // Two users and one app are enough for the setup checks.
        let users = reader
            .all(SearchFilter::Kinds(ObjectKind::USERS), 2)
            .await?;
        let has_apps = !reader.clients(1).await?.is_empty();
        drop(reader);
        let admins = certificates.admins().await?;
        let has_admin_email = admins
            .iter()
            .any(|admin| !admin.text(quorid_directory::MAIL).is_empty());
        let acme = stored.acme.as_ref();
        let has_acme_contact = acme.is_some_and(|acme| !acme.settings.email.is_empty());
        let mut admins_without_recovery = Vec::new();
        for admin in &admins {
            let factors = self.service.factors();
            let methods = factors.working_methods(&admin.id, self.email().is_some())?;
            // A gap is a reason why losing one credential would lock the admin out.
            if methods.gap.is_some() {
                admins_without_recovery.push(admin.name().to_owned());
            }
        }
        let backup_keys = self.backup_recipients(&site_report)?;
        let site = self.service.sso().site()?;
        let now = self.clock.now();
        let targets = self.service.deliveries().statuses()?.into_iter();
        Ok(Facts {
            now,
            has_leader: cluster_report.cluster.leader.is_some(),
            lacks_secret: matches!(
                self.service.sso().availability(),
                Ok(SsoAvailability::SecretMissing)
            ),
            has_insecure_url: url.as_ref().is_some_and(OidcIssuerUrl::is_plain_http)
                && self.test_server_url().is_none(),
            host: url.map(|url| url.host().to_owned()),
            dns,
            servers,
            uses_remote_proxy: match &self.shared.http {
                Some(http) => !is_loopback(&http.listen),
                None => self.shared.has_load_balancer,
            },
            acme: stored.acme.clone().map(|acme| self.acme_status(acme)),
            expiring: self.expiring(&cluster_report).await?,
            unrevoked_replacements: self.service.cluster().unrevoked_replacements()?,
            has_ca_key: stored
                .ca_key
                .iter()
                .any(|key| self.expiry.trusts(&key.ca_fingerprint)),
            has_backup_key: !backup_keys.is_empty(),
            backup_key_opens_ca: stored.is_sealed_to(&backup_keys),
            backup_gap: self.backup_gap(&site_report.places),
            archive_problem: site_report.places.iter().find_map(|place| {
                let problem = backups::archive_problem(place, now)?;
                Some(format!("{} at {}: {problem}", place.location, place.server))
            }),
            has_site_email: site.is_some_and(|site| site.mail.is_some()),
            has_admin_email: has_admin_email || has_acme_contact,
            has_name: issuer.is_some_and(|issuer| !issuer.appearance.name.is_empty()),
            // A single user is assumed to be the admin who set up the cluster.
            has_users: users.len() > 1,
            has_apps,
            sources: self.service.sources().stored()?,
            upgrade: self.service.upgrade_effects()?,
            admins_without_recovery,
            backup_places: site_report.places.clone(),
            targets: targets
                .map(|status| Target {
                    app: status.app,
                    state: status.state,
                })
                .collect(),
            event_log: self.event_log()?,
        })
    }

    fn event_log(&self) -> Result<Option<EventLog>, ServiceError> {
        let events = self.service.events();
        let Some((age_max_ms, bytes_max)) = events.limits()? else {
            return Ok(None);
        };
        Ok(Some(EventLog::new(
            &events.extent()?,
            age_max_ms,
            bytes_max,
        )))
    }

    /// Collects the facts about one server, and requests the public URL at its host.
    async fn examine(
        &self,
        member: &ClusterMemberStatusReport,
        url: Option<&OidcIssuerUrl>,
    ) -> Server {
        let report = member.status_report.as_ref().ok();
        let mut server = Server {
            name: member.member.server.name.clone(),
            is_voter: member.member.voter,
            status: report.map(|report| report.status.clone()),
            certificates: report.and_then(|report| report.site.certificates.first().cloned()),
            has_own_email: report
                .is_some_and(|report| !report.site.servers_with_own_mail.is_empty()),
            addresses: Vec::new(),
            probe: Err("it is not responding".to_owned()),
        };
        let endpoint = member.member.server.client_address.parse::<Endpoint>();
        // The probe needs a public URL, a server that has responded, and its address.
        let (Some(url), Some(_), Ok(endpoint)) = (url, report, endpoint) else {
            return server;
        };
        // Request the public URL directly at this server's host, bypassing DNS. Any HTTP response
        // counts, whatever its status.
        server.addresses = self.resolve(endpoint.host()).await;
        let is_ipv6 = endpoint.host().contains(':');
        let target = if is_ipv6 {
            format!("[{}]:{}", endpoint.host(), url.port())
        } else {
            format!("{}:{}", endpoint.host(), url.port())
        };
        let client = self.http_client.clone().with_tls(client_config_probe());
        let client = client.with_target(&target).with_timeout(PROBE_TIMEOUT);
        let response = client
            .send(Request::get(url.url("/readyz")), Vec::new().into())
            .await;
        server.probe = response
            .map(drop)
            .map_err(|error| format!("{target}: {error}"));
        server
    }

    /// Returns the addresses of a host; none if the lookup fails.
    async fn resolve(&self, host: &str) -> Vec<IpAddr> {
        let found = timeout(PROBE_TIMEOUT, self.http_client.network().resolve(host)).await;
        let mut addresses = found.ok().and_then(Result::ok).unwrap_or_default();
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }
}

fn is_loopback(address: &str) -> bool {
    address.starts_with("127.") || address.starts_with("[::1]") || address.starts_with("localhost:")
}

impl From<Check> for proto::Check {
    fn from(check: Check) -> Self {
        Self {
            id: check.topic.id().to_owned(),
            title: check.topic.title().to_owned(),
            status: <&str>::from(check.status).to_owned(),
            summary: check.summary,
            fix: check.fix,
            details: check.details,
        }
    }
}

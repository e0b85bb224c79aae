//! The leader's certificate work: ACME orders, the renewals of former members, and expiry warnings.
//!
//! *Renewals* are the future certificates of a server, which an admin has signed in advance.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::{Certificates, Renewals, Time};
use quorid_frontend::{Frontend, certificates::send_warnings};
use quorid_net::tls::issuance_of;
use quorid_outbound::acme;
use quorid_service::IfNotLeader;
use tokio::time::{Instant, sleep};
use tracing::warn;

/// Interval at which the clock and the state are checked. A long timer would miss a clock change.
const TICK: Duration = Duration::from_secs(1);
/// Interval between two searches for expiries, by the wall clock.
const WARNINGS_EVERY_MS: u64 = 10 * 60 * 1_000;
/// Time for which an order waits for all servers to open their ports.
const PORTS_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs until the server stops.
pub(super) async fn run(frontend: Weak<Frontend>) {
    tokio::join!(order_certificates(&frontend), warn_of_expiries(&frontend));
}

/// While this server leads, retires obsolete renewals, and orders the ACME certificate when due.
async fn order_certificates(frontend: &Weak<Frontend>) {
    let mut compared_ids = BTreeSet::new();
    while let Some(frontend) = frontend.upgrade() {
        let service = &frontend.service;
        let leads = service.cluster().watch().borrow().leads();
        if leads && let Ok(stored) = service.certificates().stored() {
            retire_renewals(&frontend, &stored, &mut compared_ids).await;
            if stored.acme.is_some_and(|acme| acme::is_due(service, &acme)) {
                wait_for_ports(&frontend).await;
                Box::pin(acme::attempt(service, &frontend.http_client)).await;
            }
        }
        drop(frontend);
        sleep(TICK).await;
    }
}

/// Drops the renewals of servers that were removed, or replaced under the same name. That revokes
/// them.
///
/// A replacement is recognized by comparing the certificate that it uses with the renewals stored
/// under its name. That takes a request, so each member id is compared only once, and then added to
/// `compared_ids`.
async fn retire_renewals(
    frontend: &Frontend,
    stored: &Certificates,
    compared_ids: &mut BTreeSet<u64>,
) {
    let cluster = Arc::clone(&frontend.service.cluster().watch().borrow());
    let mut retired = Vec::new();
    let mut newly_compared_ids = Vec::new();
    for renewals in &stored.renewals {
        let Some(member) = cluster.member_named(renewals.server.as_str()) else {
            retired.push(renewals);
            continue;
        };
        // If a member does not answer, the next tick asks again.
        if !compared_ids.contains(&member.id)
            && let Some(certificate) = certificate_in_use(frontend, member.id).await
        {
            newly_compared_ids.push(member.id);
            if belongs_to_replacement(&certificate, renewals) {
                retired.push(renewals);
            }
        }
    }
    let retire =
        |all: &mut Certificates| all.renewals.retain(|renewals| !retired.contains(&renewals));
    let certificates = frontend.service.certificates();
    // The members count as compared only once the result is stored. After a failure, the next tick
    // or the next leader retries.
    let is_stored = retired.is_empty()
        || certificates
            .update(IfNotLeader::Refuse, retire)
            .await
            .is_ok();
    if is_stored {
        compared_ids.extend(newly_compared_ids);
    }
}

/// Asks a member for its current certificate, in DER; `None` if it does not answer.
async fn certificate_in_use(frontend: &Frontend, id: u64) -> Option<Vec<u8>> {
    let all = frontend.all_servers().await.ok()?;
    let server = all.members.iter().find(|server| server.member.id == id)?;
    let report = server.status_report.as_ref().ok()?;
    Some(report.site.certificates.first()?.certificate.clone())
}

/// Whether a certificate was issued after the renewals. A renewal counts as issued with its
/// original, so a server that merely uses one is no replacement. An unknown time of issue counts as
/// the earliest.
fn belongs_to_replacement(certificate: &[u8], renewals: &Renewals) -> bool {
    let issued_at = |der: &[u8]| issuance_of(&der.into()).map(|issuance| issuance.issued_at);
    let first_renewal = renewals.certificates.first().map(Vec::as_slice);
    issued_at(certificate) > first_renewal.and_then(issued_at)
}

/// Waits until each server that answers has opened its ports or failed to, for at most
/// [`PORTS_TIMEOUT`].
async fn wait_for_ports(frontend: &Frontend) {
    let deadline = Instant::now() + PORTS_TIMEOUT;
    while Instant::now() < deadline
        && let Ok(all) = frontend.all_servers().await
    {
        let mut servers = all.site().certificates.into_iter();
        if servers.all(|server| server.serves_https || !server.port_error.is_empty()) {
            return;
        }
        sleep(TICK).await;
    }
}

async fn warn_of_expiries(frontend: &Weak<Frontend>) {
    let mut last_check: Option<Time> = None;
    while let Some(frontend) = frontend.upgrade() {
        let now = frontend.clock.now();
        // The first check comes one interval after the start. `abs_diff` also triggers one if the
        // clock was set back.
        let since = *last_check.get_or_insert(now);
        if since.0.abs_diff(now.0) >= WARNINGS_EVERY_MS {
            last_check = Some(now);
            if let Err(error) = Box::pin(send_warnings(&frontend)).await {
                warn!(event = "mail_failed", %error, "cannot send expiry warnings: {error}");
            }
        }
        drop(frontend);
        sleep(TICK).await;
    }
}

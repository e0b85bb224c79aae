//! The leader's certificate work: ACME orders, the renewals of former members, and expiry warnings.
//!
//! *Renewals* are the future certificates of a server, which an admin has signed in advance.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::{Certificates, Time};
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
/// them. `compared_ids` has the ids of the members whose certificates were compared with their
/// renewals.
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
        // Ask each member once for the certificate that it uses. If it does not answer, the next
        // tick asks again.
        if !compared_ids.contains(&member.id)
            && let Ok(all) = frontend.all_servers().await
            && let Some(server) = all
                .members
                .iter()
                .find(|other| other.member.id == member.id)
            && let Ok(report) = &server.status_report
            && let Some(current) = report.site.certificates.first()
        {
            newly_compared_ids.push(member.id);
            let issued_at = |der: &Vec<u8>| {
                issuance_of(&der.as_slice().into()).map(|issuance| issuance.issued_at)
            };
            // A certificate that is newer than the renewals belongs to a replacement.
            let renewals_issued_at = renewals.certificates.first().and_then(issued_at);
            if renewals_issued_at < issued_at(&current.certificate) {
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

/// Waits until each server that answers has opened its ports, or failed to.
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
        if last_check.get_or_insert(now).0.abs_diff(now.0) >= WARNINGS_EVERY_MS {
            last_check = Some(now);
            if let Err(error) = Box::pin(send_warnings(&frontend)).await {
                warn!(event = "mail_failed", %error, "cannot send expiry warnings: {error}");
            }
        }
        drop(frontend);
        sleep(TICK).await;
    }
}

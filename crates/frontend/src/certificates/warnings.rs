//! Emails admins before a certificate or a secret expires.

use std::collections::BTreeMap;

use quorid_directory::{Expiring, Time};
use quorid_outbound::email;
use quorid_service::{IfNotLeader, ServiceError, SsoUpdateError};
use tracing::info;

use crate::{Frontend, notifications::mailing, servers::ClusterStatusReport};

/// Stores the admin certificates that this server has seen. The leader also sends the warnings
/// that are due. A warning is recorded after it was sent, so a failover may repeat it.
pub async fn send_warnings(frontend: &Frontend) -> Result<(), SsoUpdateError> {
    let certificates = frontend.service.certificates();
    let Some(email_client) = frontend.email() else {
        return Ok(());
    };
    let stored = certificates.update(IfNotLeader::Forward, |all| {
        certificates.add_seen_admins(all)
    });
    let stored = stored.await?;
    if !frontend.service.cluster().watch().borrow().leads() {
        return Ok(());
    }

    let now = frontend.clock.now();
    let expiring = frontend.expiring(&*frontend.all_servers().await?).await?;
    let due: Vec<_> = expiring
        .iter()
        .filter_map(|item| Some((item, stored.due_warning(item, now)?)))
        .collect();
    if due.is_empty() {
        return Ok(());
    }
    let brand = email_client.brand(&frontend.service);
    let site = &brand.name;
    let mut email = mailing::begin(&brand, "certificates or secrets expire soon").paragraph(
        &format!("The following certificates or secrets for {site} need your attention."),
    );
    for (item, _) in &due {
        email = email
            .fact("Problem", &sentence(item, now))
            .fact("Fix", &item.fix);
    }

    // Send one email per address: to the ACME contact and to each admin. If an admin is also the
    // contact, the email with the greeting wins.
    let contact = stored.acme.iter().map(|acme| &acme.settings.email);
    let mut emails: BTreeMap<_, _> = contact
        .map(|address| (address.clone(), email.clone()))
        .collect();
    // ACME settings without a contact have the empty string.
    emails.remove("");
    for (address, admin) in frontend.admins_by_address().await? {
        emails.insert(address, email.clone().greet(&admin.name));
    }
    let attempt = mailing::send_all(&email_client, &brand, &emails, "an expiry warning").await;
    // One successful email is enough to record the warnings as sent.
    if attempt.sent > 0 {
        info!(
            event = "expiry_warned",
            items = due.len(),
            "sent an expiry warning to the admins"
        );
        let recorded = certificates.update(IfNotLeader::Forward, |all| {
            due.iter()
                .for_each(|(_, warning)| all.record_warning(warning.clone()));
        });
        recorded.await?;
    }
    Ok(())
}

/// Says when an item expires.
pub(crate) fn sentence(expiring: &Expiring, now: Time) -> String {
    let verb = if expiring.expires <= now {
        "expired"
    } else {
        "expires"
    };
    let time = email::utc(expiring.expires).strftime("%F %H:%M UTC");
    format!("{} {verb} on {time}", expiring.item)
}

impl Frontend {
    /// Returns everything in the cluster that has an expiry.
    pub(crate) async fn expiring(
        &self,
        servers: &ClusterStatusReport,
    ) -> Result<Vec<Expiring>, ServiceError> {
        let mut all = self.service.certificates().expiring().await?;
        let ca_expires = self.expiry.now().authority;
        let mut add = |item: String, expires_ms: u64, fix: &str| {
            all.push(Expiring {
                item,
                // The start of validity is unknown.
                begins: Time(0),
                expires: Time(expires_ms),
                fix: fix.to_owned(),
            });
        };
        add(
            "the cluster's CA".to_owned(),
            ca_expires.0,
            "replace it; see docs/operations/certificates.md",
        );
        for member in &servers.members {
            let Ok(report) = &member.status_report else {
                continue;
            };
            let name = &member.member.server.name;
            // A report from one member describes only that member's certificates.
            let server_certificates = report.site.certificates.first();
            let expires_ms = server_certificates
                .map_or(report.status.certificate_expires_ms, |reported| {
                    reported.expires_ms
                });
            // A certificate that lasts as long as the CA is covered by the item for the CA.
            if expires_ms < ca_expires.0 {
                add(
                    format!("the certificate of server {name}"),
                    expires_ms,
                    "quorid cert manage",
                );
            }
            let public_ms = report.status.public_certificate_expires_ms;
            // A public certificate that is not the ACME one comes from a file, which an admin must
            // renew.
            let is_from_file =
                server_certificates.is_none_or(|reported| reported.acme_expires_ms != public_ms);
            if report.status.public_certificate_expires_soon && is_from_file {
                add(
                    format!("the public certificate of server {name}"),
                    public_ms,
                    "renew the file in tls.public_cert",
                );
            }
        }
        Ok(all)
    }
}

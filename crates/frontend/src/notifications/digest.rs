//! The daily email with open tasks and coming expiries.

use std::{sync::Weak, time::Duration};

use quorid_directory::{
    Time,
    notifications::{digest_day, is_digest_due},
};
use quorid_outbound::email::{Brand, Email};
use quorid_service::{
    ServiceError,
    notifications::{Digest, Listing},
};

use super::{
    log_failure,
    mailing::{Broadcast, begin, link_console},
    next_round,
};
use crate::{Frontend, certificates::sentence};

/// Interval at which the clock is read. A long timer would miss a clock change.
const INTERVAL: Duration = Duration::from_secs(10);

/// This server's progress with the digest of one day.
#[derive(Default)]
struct Progress {
    /// The last day for which this server has collected a digest. An empty one is not stored.
    day: Time,
    /// The digest of that day, until it is stored as sent.
    unsent: Option<Broadcast>,
}

pub(super) async fn run(frontend: &Weak<Frontend>) {
    let mut progress = Progress::default();
    while let Some(frontend) = next_round(frontend, INTERVAL).await {
        if frontend.service.notifications().is_in_charge() {
            log_failure(progress.advance(&frontend).await);
        }
    }
}

impl Progress {
    async fn advance(&mut self, frontend: &Frontend) -> Result<(), ServiceError> {
        let notifications = frontend.service.notifications();
        let now = frontend.clock.now();
        if !is_digest_due(notifications.stored()?.digest_day, now) {
            self.unsent = None;
            return Ok(());
        }
        if is_digest_due(self.day, now)
            && let Some(client) = frontend.email()
        {
            // The previous leader may have stored the digest a moment ago.
            if !is_digest_due(notifications.current().await?.digest_day, now) {
                return Ok(());
            }
            let email = compose(frontend, &client.brand(&frontend.service)).await?;
            self.unsent = email.map(|email| Broadcast::new(email, "the daily digest"));
            self.day = digest_day(now);
        }
        if let Some(digest) = &mut self.unsent
            && digest.send(frontend).await?
        {
            let mut state = notifications.stored()?;
            state.digest_day = self.day;
            notifications.update(state.into()).await?;
        }
        Ok(())
    }
}

/// Returns `None` if there is nothing to say, or nobody to say it to.
async fn compose(frontend: &Frontend, brand: &Brand) -> Result<Option<Email>, ServiceError> {
    if frontend.admins_by_address().await?.is_empty() {
        return Ok(None);
    }
    let digest = frontend.service.notifications().digest().await?;
    // Certificates and secrets have warnings of their own, so they alone cause no digest.
    if digest == Digest::default() {
        return Ok(None);
    }
    let now = frontend.clock.now();
    let servers = frontend.all_servers().await?;
    let mut certificates = Listing::default();
    for item in frontend.expiring(&servers).await? {
        if item.threshold(now).is_some() {
            certificates.push(sentence(&item, now));
        }
    }
    let mut email = link_console(begin(brand, "daily digest"), frontend)
        .paragraph("These tasks are open, or these items expire soon.");
    for (label, listing, page) in [
        (
            "Open offboardings",
            &digest.offboardings,
            Some("offboardings"),
        ),
        ("Access requests", &digest.requests, Some("requests")),
        ("Memberships to review", &digest.reviews, None),
        ("Held or incomplete syncs", &digest.syncs, Some("sources")),
        ("Provisioning that needs approval", &digest.approvals, None),
        ("Accounts that expire", &digest.accounts, None),
        ("Memberships that expire", &digest.memberships, None),
        ("API tokens that expire", &digest.tokens, None),
        ("Certificates and secrets", &certificates, None),
    ] {
        if listing.count == 0 {
            continue;
        }
        let mut text = listing.first.join(", ");
        if listing.count > listing.first.len() {
            text = format!("{text} and {} more", listing.count - listing.first.len());
        }
        email = email.fact(label, &text);
        if let Some(page) = page {
            email = email.fact("Link", &frontend.emailed_page(page));
        }
    }
    Ok(Some(email))
}

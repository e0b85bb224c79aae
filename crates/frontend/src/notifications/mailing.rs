//! Sends an email to all admins, and retries for those who have not got it.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorid_directory::ObjectId;
use quorid_languages::Language;
use quorid_outbound::email::{Brand, Email, EmailClient};
use quorid_service::{Recipient, ServiceError};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::Frontend;

const FIRST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(5 * 60);

/// An admin who has an email address.
pub(crate) struct Admin {
    pub(crate) id: ObjectId,
    /// Name for the greeting.
    pub(crate) name: String,
}

impl Frontend {
    /// Returns the admins in this server's state by their email addresses.
    pub(crate) async fn admins_by_address(&self) -> Result<BTreeMap<String, Admin>, ServiceError> {
        let mut admins = BTreeMap::new();
        for account in self.service.certificates().admins().await? {
            let Recipient { name, address, .. } = Recipient::new(&account);
            if !address.is_empty() {
                let id = account.id;
                admins.insert(address, Admin { id, name });
            }
        }
        Ok(admins)
    }
}

/// Begins an email to admins. Its subject starts with the site's name.
pub(crate) fn begin(brand: &Brand, subject: &str) -> Email {
    Email::new(Language::ENGLISH, &format!("{}: {subject}", brand.name)).note(
        "You are receiving this email because you are an admin. `quorid doctor` shows the current state.",
    )
}

/// Adds a button for the console's dashboard.
pub(super) fn link_console(email: Email, frontend: &Frontend) -> Email {
    let url = frontend.emailed_page("");
    email.button("Open the console", url.trim_end_matches('/'))
}

/// The result of an attempt to send emails.
#[derive(Default)]
pub(crate) struct Attempt {
    /// Number of emails that the SMTP server has accepted.
    pub(crate) sent: usize,
    /// The addresses that need no retry: their email was accepted, or has failed permanently.
    pub(super) finished: Vec<String>,
}

/// Tries once to send each email to its address. `what` names the emails in the log.
pub(crate) async fn send_all(
    client: &EmailClient,
    brand: &Brand,
    emails: &BTreeMap<String, Email>,
    what: &str,
) -> Attempt {
    let mut attempt = Attempt::default();
    for (address, email) in emails {
        if let Err(why) = client.send(address, brand, email).await {
            warn!(event = "mail_failed", %why, "failed to send {what}: {why}");
            // Further attempts could lock the mailbox.
            if why.is_login_refused() {
                break;
            }
            if why.is_transient() {
                continue;
            }
        } else {
            attempt.sent += 1;
        }
        attempt.finished.push(address.clone());
    }
    attempt
}

/// Spaces out the attempts to send emails.
#[derive(Default)]
pub(super) struct Retries {
    /// End of the last incomplete attempt, and the pause after it.
    failure: Option<(Instant, Duration)>,
}

impl Retries {
    pub(super) fn is_due(&self) -> bool {
        self.failure
            .is_none_or(|(failed, pause)| failed.elapsed() >= pause)
    }

    /// Makes an attempt, and returns the addresses that need no further one.
    pub(super) async fn send(
        &mut self,
        client: &EmailClient,
        brand: &Brand,
        emails: &BTreeMap<String, Email>,
        what: &str,
    ) -> Vec<String> {
        let attempt = send_all(client, brand, emails, what).await;
        if attempt.sent > 0 {
            info!(
                event = "notice_mailed",
                emails = attempt.sent,
                "sent {what} to the admins"
            );
        }
        self.failure = if attempt.finished.len() == emails.len() {
            None
        } else {
            let pause = self.failure.map_or(FIRST_PAUSE, |(_, pause)| pause * 2);
            Some((Instant::now(), pause.min(LONGEST_PAUSE)))
        };
        attempt.finished
    }
}

/// An email that each admin gets once.
pub(super) struct Broadcast {
    email: Email,
    /// Name of the email in the log.
    what: &'static str,
    finished: BTreeSet<String>,
    retries: Retries,
}

impl Broadcast {
    pub(super) fn new(email: Email, what: &'static str) -> Self {
        Self {
            email,
            what,
            finished: BTreeSet::new(),
            retries: Retries::default(),
        }
    }

    /// Sends the remaining emails if an attempt is due. Returns whether none remains.
    pub(super) async fn send(&mut self, frontend: &Frontend) -> Result<bool, ServiceError> {
        if !self.retries.is_due() {
            return Ok(false);
        }
        let Some(client) = frontend.email() else {
            return Ok(true);
        };
        let mut emails = BTreeMap::new();
        for (address, admin) in frontend.admins_by_address().await? {
            if !self.finished.contains(&address) {
                emails.insert(address, self.email.clone().greet(&admin.name));
            }
        }
        let brand = client.brand(&frontend.service);
        let finished = self.retries.send(&client, &brand, &emails, self.what).await;
        let is_complete = finished.len() == emails.len();
        self.finished.extend(finished);
        Ok(is_complete)
    }
}

//! Emails that tell users that their password, a second factor or an email address has changed, or
//! that their account is inactive.
//!
//! The leader finds these changes in the history. So no interface can forget one, a client cannot
//! prevent an email by closing its connection, and the changes of a large import wait on disk.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::Revision;
use quorid_languages::Language;
use quorid_service::{CredentialChange, DirectoryService, OwnerNotice};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};
use tracing::{info, warn};

use super::{Brand, Email, EmailClient, Mailer, PAUSES, invitations::LinkFormat};

/// Interval at which the history is polled.
const INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between the beginnings of two emails.
const PACE: Duration = Duration::from_millis(100);
/// Maximum number of emails that are being sent or wait for their next attempt.
const SENDING_MAX: usize = 8;
/// Maximum number of identical notices to one address in a [`WINDOW`]. More would flood the mailbox
/// and delay other users' notices.
const REPEATS_MAX: u32 = 3;
const WINDOW: Duration = Duration::from_secs(600);

/// Emails the notices for all changes after the revision `seen`, until the server stops.
/// `page_url` makes the URL of a page from its path below the console.
pub async fn run(
    service: Weak<DirectoryService>,
    mailer: Arc<Mailer>,
    page_url: LinkFormat,
    mut seen: Revision,
) {
    let mut sending = JoinSet::new();
    // Number of notices in the current window, for each address and kind of change.
    let mut repeats = HashMap::new();
    let mut window_start = Instant::now();
    // The strong reference is dropped before each wait, so that this task does not keep the
    // service alive.
    while let Some(strong_service) = service.upgrade() {
        let Some(email_client) = mailer.client(&strong_service) else {
            // Without an SMTP server, changes are skipped: they are not emailed later.
            seen = seen.max(strong_service.revision());
            drop(strong_service);
            sleep(INTERVAL).await;
            continue;
        };
        let result = strong_service.accounts().owner_notices(seen);
        drop(strong_service);
        let (notices, read_until) = result.unwrap_or_else(|why| {
            warn!(event = "mail_failed", %why, "cannot determine which changes need an email \
                notification: {why}");
            (Vec::new(), seen)
        });
        seen = read_until;
        for notice in notices {
            if window_start.elapsed() >= WINDOW {
                repeats = HashMap::new();
                window_start = Instant::now();
            }
            let count = repeats
                .entry((notice.recipient.address.clone(), notice.change))
                .or_insert(0);
            if *count == REPEATS_MAX {
                continue;
            }
            *count += 1;
            // Finished tasks count too until they are joined. If there is one, this does not wait.
            if sending.len() == SENDING_MAX {
                sending.join_next().await;
            }
            let brand = service
                .upgrade()
                .map(|service| email_client.brand(&service));
            let Some((brand, login_url)) = brand.zip(page_url("login")) else {
                return;
            };
            let language = email_client.language(&notice.recipient.locale);
            let email = compose(language, &brand, &notice, &login_url);
            sending.spawn(send(Arc::clone(&email_client), notice, brand, email));
            sleep(PACE).await;
        }
        sleep(INTERVAL).await;
    }
}

/// Sends one notice. A transient failure is retried after each of the [`PAUSES`]; any other failure
/// drops the notice.
async fn send(email_client: Arc<EmailClient>, notice: OwnerNotice, brand: Brand, email: Email) {
    let account = &notice.recipient.login_name;
    let subject = Language::ENGLISH.text(subject_id(notice.change));
    let mut pauses = PAUSES.into_iter();
    while let Err(why) = email_client
        .send(&notice.recipient.address, &brand, &email)
        .await
    {
        warn!(event = "mail_failed", account, %why, "failed to send the notification {subject:?} \
            to {account:?}: {why}");
        match pauses.next() {
            Some(pause) if why.is_transient() => sleep(pause).await,
            Some(_) | None => return,
        }
    }
    info!(
        event = "notice_mailed",
        account, "sent the notification {subject:?} to {account:?}"
    );
}

/// The id of the translated text that describes a change and is the email's subject.
fn subject_id(change: CredentialChange) -> &'static str {
    match change {
        CredentialChange::PasswordSet => "notice-password-set",
        CredentialChange::PasswordRemoved => "notice-password-removed",
        CredentialChange::FactorAdded => "notice-factor-added",
        CredentialChange::FactorRemoved => "notice-factor-removed",
        CredentialChange::RecoveryCodes => "notice-recovery-codes",
        CredentialChange::Linked => "providers-notice-linked",
        CredentialChange::Unlinked => "providers-notice-unlinked",
        CredentialChange::Address => "notice-address",
        CredentialChange::Inactive(_) => "notice-dormant",
    }
}

/// A notice never includes the new address, because the old mailbox may belong to somebody else.
/// Security alerts have no button, so that users do not learn to follow links in them.
fn compose(language: Language, brand: &Brand, notice: &OwnerNotice, login_url: &str) -> Email {
    let site = [("site", brand.name.as_str())];
    let change = language.text(subject_id(notice.change));
    let recipient = &notice.recipient;
    let email = Email::new(language, change)
        .greet(&recipient.name)
        .fact(language.text("email-username"), &recipient.login_name);
    if let CredentialChange::Inactive(deadline) = notice.change {
        return email
            .paragraph(&language.format("notice-dormant-lead", &site))
            .time_fact(language.text("notice-dormant-deadline"), deadline)
            .button(language.text("notice-dormant-button"), login_url)
            .note(language.text("notice-dormant-note"));
    }
    email
        .paragraph(&language.format("notice-lead", &site))
        .paragraph(language.text("notice-unexpected"))
        .fact(language.text("notice-change"), change)
        .time_fact(language.text("notice-time"), notice.time)
}

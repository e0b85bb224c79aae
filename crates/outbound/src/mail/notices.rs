//! Mails that tell people that their password, a second factor or a mail address has changed.
//!
//! The leader finds these changes in the history. So no interface can forget one, a client cannot prevent a mail by
//! closing its connection, and the changes of a large import wait on disk.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::Revision;
use quorid_service::{CredentialChange, DirectoryService, OwnerNotice};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};
use tracing::{info, warn};

use super::{MailClient, PAUSES};

/// Time between two looks at the history.
const INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between the beginnings of two mails.
const PACE: Duration = Duration::from_millis(100);
/// Maximum number of mails that are being sent or wait for their next attempt.
const SENDING_MAX: usize = 8;
/// Maximum number of equal notices to one address in a [`WINDOW`]. More would flood the mailbox and delay other people's.
const REPEATS_MAX: u32 = 3;
const WINDOW: Duration = Duration::from_secs(600);

/// Mails the notices for all changes after the revision `seen`, until the server stops.
pub async fn run(service: Weak<DirectoryService>, mail: Arc<MailClient>, mut seen: Revision) {
    let mut sending = JoinSet::new();
    let (mut counts, mut since) = (HashMap::new(), Instant::now());
    while let Some(found) = service.upgrade().map(|it| it.owner_notices(seen)) {
        let (notices, next) = found.unwrap_or_else(|why| {
            warn!(event = "mail_failed", %why, "cannot find the changes to mail: {why}");
            (Vec::new(), seen)
        });
        seen = next;
        for notice in notices {
            if since.elapsed() >= WINDOW {
                (counts, since) = (HashMap::new(), Instant::now());
            }
            let count = counts
                .entry((notice.address.clone(), notice.change))
                .or_insert(0);
            if *count == REPEATS_MAX {
                continue;
            }
            *count += 1;
            if sending.len() == SENDING_MAX {
                sending.join_next().await;
            }
            sending.spawn(send(Arc::clone(&mail), notice));
            sleep(PACE).await;
        }
        sleep(INTERVAL).await;
    }
}

async fn send(mail: Arc<MailClient>, notice: OwnerNotice) {
    let account = &notice.login_name;
    let (subject, text) = compose(&notice);
    let mut pauses = PAUSES.into_iter();
    while let Err(why) = mail.send(&notice.address, subject, text.clone()).await {
        warn!(event = "mail_failed", account, %why, "the notice {subject:?} was not mailed for {account:?}: {why}");
        let Some(pause) = pauses.next().filter(|_| why.may_pass()) else {
            return;
        };
        sleep(pause).await;
    }
    info!(
        event = "notice_mailed",
        account, "the notice {subject:?} was mailed for {account:?}"
    );
}

/// Returns subject and text. They name no new address, because the former mailbox may be somebody else's.
fn compose(notice: &OwnerNotice) -> (&'static str, String) {
    let subject = match notice.change {
        CredentialChange::PasswordSet => "Your password was changed",
        CredentialChange::PasswordRemoved => "Your password was removed",
        CredentialChange::FactorAdded => "A second factor was added to your account",
        CredentialChange::FactorRemoved => "A second factor was removed from your account",
        CredentialChange::RecoveryCodes => "Your recovery codes were replaced",
        CredentialChange::Address => "Your mail address was changed",
    };
    let time = jiff::Timestamp::from_millisecond(notice.time.0.cast_signed()).unwrap_or_default();
    let text = format!(
        "Hello {},\n\n\
         {} at {}.\n\n\
         If you did not expect this, tell your administrator at once.\n",
        notice.login_name,
        subject.to_lowercase(),
        time.strftime("%Y-%m-%d %H:%M UTC"),
    );
    (subject, text)
}

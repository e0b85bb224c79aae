//! Emails the stored notices. A notice is removed after its emails are sent, so a new leader may
//! send them again.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Weak,
    time::Duration,
};

use quorid_directory::notifications::{NewAdmin, News, Notice};
use quorid_outbound::email::{Brand, Email, utc};
use quorid_service::{Recipient, ServiceError};

use super::{
    log_failure,
    mailing::{Admin, Retries, begin, link_console},
    next_round,
};
use crate::Frontend;

/// Notices wait until this long has passed without a new one, so that they share an email.
const INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of rounds for which new notices delay an email.
const DELAYS_MAX: u32 = 6;
/// Age at which a notice is dropped although some admin has not got it.
const AGE_MAX_MS: u64 = 24 * 60 * 60 * 1_000;
/// Maximum number of notices that an email spells out.
const SHOWN_MAX: usize = 30;

/// This server's progress with the stored notices.
#[derive(Default)]
struct Outbox {
    /// The notices of the previous round.
    known: Vec<Notice>,
    delays: u32,
    /// The addresses that need no further attempt, for each notice that is still stored.
    finished: BTreeMap<Notice, BTreeSet<String>>,
    retries: Retries,
}

pub(super) async fn run(frontend: &Weak<Frontend>) {
    let mut outbox = Outbox::default();
    while let Some(frontend) = next_round(frontend, INTERVAL).await {
        if frontend.service.notifications().is_in_charge() {
            log_failure(outbox.flush(&frontend).await);
        }
    }
}

impl Outbox {
    async fn flush(&mut self, frontend: &Frontend) -> Result<(), ServiceError> {
        let notifications = frontend.service.notifications();
        if !self.is_due(notifications.stored()?.unsent) {
            return Ok(());
        }
        let mut done = notifications.current().await?.unsent;
        let waiting = self.send(frontend, &done).await?;
        let now = frontend.clock.now();
        done.retain(|notice| {
            !waiting.contains(notice) || now.0.abs_diff(notice.time.0) > AGE_MAX_MS
        });
        if done.is_empty() {
            return Ok(());
        }
        let mut state = notifications.stored()?;
        state.unsent.retain(|notice| !done.contains(notice));
        notifications.update(state.into()).await
    }

    fn is_due(&mut self, unsent: Vec<Notice>) -> bool {
        self.finished.retain(|notice, _| unsent.contains(notice));
        let has_news = unsent.iter().any(|notice| !self.known.contains(notice));
        self.known = unsent;
        if has_news {
            // One admin's full mailbox must not delay news for the others.
            self.retries = Retries::default();
            if self.delays < DELAYS_MAX {
                self.delays += 1;
                return false;
            }
        }
        self.delays = 0;
        !self.known.is_empty() && self.retries.is_due()
    }

    /// Sends each admin one email with the notices that are new to them. Returns the notices that
    /// need another attempt.
    async fn send(
        &mut self,
        frontend: &Frontend,
        notices: &[Notice],
    ) -> Result<BTreeSet<Notice>, ServiceError> {
        let Some(client) = frontend.email() else {
            return Ok(BTreeSet::new());
        };
        let brand = client.brand(&frontend.service);
        let mut emails = BTreeMap::new();
        let mut contents = BTreeMap::new();
        let mut recipients = frontend.admins_by_address().await?;
        let present: BTreeSet<_> = recipients.keys().cloned().collect();
        // A witness replaces a new admin who has taken the same address.
        for (id, Recipient { name, address, .. }) in frontend.service.notifications().witnesses()? {
            recipients.insert(address, Admin { id, name });
        }
        for (address, admin) in recipients {
            let mut content = notices.to_vec();
            if !present.contains(&address) {
                content.retain(|notice| notice.news.is_grant());
            }
            content.retain(|notice| {
                let finished = self.finished.get(notice);
                let is_own =
                    matches!(&notice.news, News::AdminAdded(new) if new.account == admin.id);
                !is_own && finished.is_none_or(|addresses| !addresses.contains(&address))
            });
            if !content.is_empty() {
                let email = compose(frontend, &brand, &content)?.greet(&admin.name);
                emails.insert(address.clone(), email);
                contents.insert(address, content);
            }
        }
        let sent = self
            .retries
            .send(&client, &brand, &emails, "a notification");
        for address in sent.await {
            for notice in contents.remove(&address).unwrap_or_default() {
                let finished = self.finished.entry(notice).or_default();
                finished.insert(address.clone());
            }
        }
        Ok(contents.into_values().flatten().collect())
    }
}

fn compose(frontend: &Frontend, brand: &Brand, notices: &[Notice]) -> Result<Email, ServiceError> {
    // A flood of new admins must not push a problem out of the email.
    let mut notices: Vec<_> = notices.iter().collect();
    notices.sort_by_key(|notice| notice.news.is_grant());
    let mut subject = String::new();
    if let Some(first) = notices.first() {
        subject = headline(frontend, &first.news)?;
    }
    if notices.len() > 1 {
        subject = format!("{subject} (and {} more)", notices.len() - 1);
    }
    let mut email = link_console(begin(brand, &subject), frontend);
    for notice in notices.iter().take(SHOWN_MAX) {
        let time = utc(notice.time).strftime("%F %H:%M UTC").to_string();
        email = match &notice.news {
            News::Failed(problem) => email
                .fact("Problem", &format!("{} ({time})", problem.summary))
                .fact("Fix", &problem.fix),
            News::Recovered(problem) => {
                email.fact("Resolved", &format!("{} ({time})", problem.summary))
            }
            News::AdminAdded(admin) => {
                let text = format!("{} ({time})", with_author(frontend, admin)?);
                email.fact("New admin", &text)
            }
        };
    }
    if notices.len() > SHOWN_MAX {
        let more = notices.len() - SHOWN_MAX;
        email = email.fact("More", &format!("{more} more; `quorid events` lists all"));
    }
    Ok(email)
}

fn headline(frontend: &Frontend, news: &News) -> Result<String, ServiceError> {
    Ok(match news {
        News::Failed(problem) => problem.summary.clone(),
        News::Recovered(problem) => format!("resolved: {}", problem.summary),
        News::AdminAdded(admin) => {
            let account = frontend.service.notifications().describe(&admin.account)?;
            format!("{account} became an admin")
        }
    })
}

fn with_author(frontend: &Frontend, admin: &NewAdmin) -> Result<String, ServiceError> {
    let notifications = frontend.service.notifications();
    let account = notifications.describe(&admin.account)?;
    Ok(match &admin.by_account {
        Some(author) => format!("{account}, added by {}", notifications.describe(author)?),
        None if admin.by_admin.is_empty() => account,
        None => format!("{account}, added by {}", admin.by_admin),
    })
}

//! Mails about delegated groups: requests and reviews to the owners, and answers to those who have asked.
//!
//! The queue is part of the replicated state. A notice leaves it after its mails, so a new leader may repeat them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::delegation::Notice;
use quorid_languages::Language;
use quorid_service::{
    DirectoryService, ServiceError,
    delegation::{GroupMail, Topic},
};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use super::{Mailer, invitations::LinkFormat, time};
use crate::one_line;

/// Interval at which the leader looks at the queue.
const LOOK: Duration = Duration::from_millis(500);
/// Minimum time between two mails.
const PACE: Duration = Duration::from_millis(100);
/// After a failure, the pause of that notice doubles up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(5 * 60);

/// Task that mails the notices about delegated groups. Each server runs one.
pub struct GroupMailSender {
    /// Service layer. The task ends when it is dropped.
    pub service: Weak<DirectoryService>,
    /// Source of the mail client.
    pub mailer: Arc<Mailer>,
    /// Makes the URL of a page from its path below the console.
    pub url: LinkFormat,
}

#[derive(Default)]
struct Progress {
    /// The last notice that was tried. One that fails does not block those behind it.
    cursor: Option<Notice>,
    /// Addresses that are done with, of notices that are not.
    served: BTreeSet<(Notice, String)>,
    /// The last failure of each deferred notice, and the pause after it.
    deferred: BTreeMap<Notice, (Instant, Duration)>,
}

impl Progress {
    fn is_due(&self, notice: &Notice) -> bool {
        self.deferred
            .get(notice)
            .is_none_or(|(failed, pause)| failed.elapsed() >= *pause)
    }

    fn defer(&mut self, notice: Notice) {
        let last = self.deferred.get(&notice).map_or(LOOK, |(_, pause)| *pause);
        self.deferred
            .insert(notice, (Instant::now(), (last * 2).min(LONGEST_PAUSE)));
    }
}

impl GroupMailSender {
    /// Mails the queue whenever this server is the leader, until the server stops.
    pub async fn run(self) {
        let mut progress = Progress::default();
        while self.service.strong_count() > 0 {
            let pause = self.mail_next(&mut progress).await.unwrap_or_else(|error| {
                debug!("notices about groups are mailed later: {error}");
                LOOK
            });
            sleep(pause).await;
        }
    }

    /// Returns the time until the next notice.
    async fn mail_next(&self, progress: &mut Progress) -> Result<Duration, ServiceError> {
        let Some(service) = self.service.upgrade() else {
            return Ok(LOOK);
        };
        let Some(client) = self.mailer.client(&service) else {
            return Ok(LOOK);
        };
        let after = progress.cursor.take();
        let Some(notice) = service.delegation().next_group_notice(after.as_ref())? else {
            if after.is_none() {
                *progress = Progress::default();
            }
            return Ok(LOOK);
        };
        progress.cursor = Some(notice);
        if !progress.is_due(&notice) {
            return Ok(Duration::ZERO);
        }
        let mail = service.delegation().group_mail(notice)?;
        let site = client.site(&service);
        drop(service);
        let mut is_deferred = false;
        if let Some(mail) = mail {
            let Some(link) = (self.url)(&path(&mail)) else {
                return Ok(LOOK);
            };
            for recipient in &mail.recipients {
                let delivery = (notice, recipient.address.clone());
                if progress.served.contains(&delivery) {
                    continue;
                }
                let account = &recipient.login_name;
                let group = &mail.group_name;
                let (subject, text) = compose(
                    client.language(&recipient.locale),
                    &mail,
                    account,
                    &site,
                    &link,
                );
                sleep(PACE).await;
                if let Err(why) = client.send(&recipient.address, &subject, text).await {
                    warn!(event = "mail_failed", account, %why, "a notice about {group:?} was not mailed for {account:?}: {why}");
                    // Further attempts could lock the mailbox.
                    if why.is_login_refused() {
                        return Ok(LONGEST_PAUSE);
                    }
                    if why.may_pass() {
                        is_deferred = true;
                        continue;
                    }
                } else {
                    info!(
                        event = "notice_mailed",
                        account, "a notice about {group:?} was mailed for {account:?}"
                    );
                }
                progress.served.insert(delivery);
            }
        }
        if is_deferred {
            progress.defer(notice);
            return Ok(Duration::ZERO);
        }
        if let Some(service) = self.service.upgrade() {
            service.delegation().finish_group_notice(notice).await?;
        }
        progress.deferred.remove(&notice);
        progress.served.retain(|(served, _)| *served != notice);
        Ok(Duration::ZERO)
    }
}

fn path(mail: &GroupMail) -> String {
    match mail.topic {
        Topic::Asked(_) | Topic::Approved | Topic::Refused => "requests".to_owned(),
        Topic::Review { .. } => format!("requests/{}", mail.group),
    }
}

/// Returns subject and text. The reason of a request stays on the page: anybody could mail a link that way, in the
/// site's name.
fn compose(
    language: Language,
    mail: &GroupMail,
    name: &str,
    site: &str,
    link: &str,
) -> (String, String) {
    let mut values = vec![
        ("name", name.to_owned()),
        ("site", one_line(site)),
        ("group", one_line(&mail.group_name)),
        ("link", link.to_owned()),
    ];
    let (subject, text) = match &mail.topic {
        Topic::Asked(shown) => {
            values.push(("person", shown.login_name.clone()));
            values.push(("time", time(language, shown.request.expires())));
            ("owners-asked-subject", "owners-asked-mail")
        }
        Topic::Approved => ("owners-approved-subject", "owners-approved-mail"),
        Topic::Refused => ("owners-refused-subject", "owners-refused-mail"),
        Topic::Review { count, first_end } => {
            values.push(("number", count.to_string()));
            values.push(("time", time(language, *first_end)));
            ("owners-review-subject", "owners-review-mail")
        }
    };
    let values: Vec<_> = values
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    (
        language.format(subject, &values),
        language.format(text, &values) + "\n",
    )
}

#[cfg(test)]
mod tests {
    use quorid_directory::{ObjectId, Time};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_deferred_notice_waits_longer_each_time_and_holds_up_no_other() {
        let [failing, other] = [1, 2].map(|id| Notice::Review(ObjectId::from_bytes([id; 16])));
        let mut progress = Progress::default();
        for half_pause in [LOOK, 2 * LOOK, 4 * LOOK] {
            progress.defer(failing);
            sleep(half_pause).await;
            assert!(!progress.is_due(&failing) && progress.is_due(&other));
            sleep(half_pause).await;
            assert!(progress.is_due(&failing));
        }
    }

    #[test]
    fn names_stay_text_and_the_link_has_a_line_in_every_language() {
        let review = Topic::Review {
            count: 3,
            first_end: Time(0),
        };
        for topic in [Topic::Approved, Topic::Refused, review] {
            let mail = GroupMail {
                group: ObjectId::from_bytes([1; 16]),
                group_name: "{ $link }\r\nBcc: x".to_owned(),
                topic,
                recipients: Vec::new(),
            };
            for language in Language::all() {
                let (subject, text) =
                    compose(language, &mail, "ana", "Example", "https://id.example.org");
                assert!(subject.contains("{ $link }  Bcc: x"), "{subject}");
                assert!(text.contains("\nhttps://id.example.org\n"), "{text}");
            }
        }
    }
}

//! Emails about delegated groups: requests and reviews go to the owners, decisions to the
//! requesters.
//!
//! The queue is part of the replicated state. A notice is removed only after its emails are sent,
//! so a new leader may send them again.
//!
//! A *delegated group* has owners who decide on requests to join it. A [`Notice`] is one entry of
//! the queue: a request, a decision or a due review, with any number of recipients.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::delegation::Notice;
use quorid_languages::Language;
use quorid_service::{
    DirectoryService, ServiceError,
    delegation::{GroupEmail, ShownRequest, Topic},
};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use super::{Brand, Email, EmailClient, Mailer, invitations::LinkFormat};

/// Interval at which the leader looks at the queue.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum time between two emails.
const PACE: Duration = Duration::from_millis(100);
/// After a failure, the pause of that notice doubles up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(5 * 60);

/// Task that emails the notices about delegated groups. Each server runs one.
pub struct GroupEmailSender {
    /// Service layer. The task ends when it is dropped.
    pub service: Weak<DirectoryService>,
    /// Source of the email client.
    pub mailer: Arc<Mailer>,
    /// Makes the URL of a page from its path below the console.
    pub url: LinkFormat,
}

/// The result of emailing a notice to its recipients.
enum Outcome {
    /// Each email was sent, or has failed permanently.
    Finished,
    /// Some emails have failed temporarily.
    Deferred,
    /// The SMTP login failed, so the remaining recipients were not tried.
    LoginRefused,
}

/// What the leader remembers about the queue. It is not replicated.
#[derive(Default)]
struct Progress {
    /// The last notice that was tried. One that fails does not block those behind it.
    cursor: Option<Notice>,
    /// Recipients that need no further attempt, for notices that are still unfinished.
    finished: BTreeSet<(Notice, String)>,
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
        let last = self
            .deferred
            .get(&notice)
            .map_or(POLL_INTERVAL, |(_, pause)| *pause);
        self.deferred
            .insert(notice, (Instant::now(), (last * 2).min(LONGEST_PAUSE)));
    }
}

impl GroupEmailSender {
    /// Emails the queue whenever this server is the leader, until the server stops.
    pub async fn run(self) {
        let mut progress = Progress::default();
        while self.service.strong_count() > 0 {
            let pause = self
                .email_next(&mut progress)
                .await
                .unwrap_or_else(|error| {
                    debug!("notices about groups are mailed later: {error}");
                    POLL_INTERVAL
                });
            sleep(pause).await;
        }
    }

    /// Sends the emails of the next notice in the queue. Returns the pause before the next call.
    async fn email_next(&self, progress: &mut Progress) -> Result<Duration, ServiceError> {
        let Some(service) = self.service.upgrade() else {
            return Ok(POLL_INTERVAL);
        };
        let Some(client) = self.mailer.client(&service) else {
            return Ok(POLL_INTERVAL);
        };
        let after = progress.cursor.take();
        let Some(notice) = service.delegation().next_group_notice(after.as_ref())? else {
            // The cursor is now cleared, so the next call starts from the beginning of the queue.
            // If this call already did, the queue is empty or this server does not lead, and the
            // progress is obsolete.
            if after.is_none() {
                *progress = Progress::default();
            }
            return Ok(POLL_INTERVAL);
        };
        progress.cursor = Some(notice);
        if !progress.is_due(&notice) {
            return Ok(Duration::ZERO);
        }
        let queued = service.delegation().group_email(notice)?;
        let brand = client.brand(&service);
        drop(service);
        // A notice with nothing to send is only removed.
        if let Some(queued) = queued {
            let Some(link) = (self.url)(&console_path(&queued)) else {
                return Ok(POLL_INTERVAL);
            };
            match send_all(&client, &brand, notice, &queued, &link, progress).await {
                Outcome::Finished => {}
                Outcome::Deferred => {
                    progress.defer(notice);
                    return Ok(Duration::ZERO);
                }
                // Further attempts could lock the mailbox, so all notices wait.
                Outcome::LoginRefused => return Ok(LONGEST_PAUSE),
            }
        }
        if let Some(service) = self.service.upgrade() {
            service.delegation().finish_group_notice(notice).await?;
        }
        progress.deferred.remove(&notice);
        progress
            .finished
            .retain(|(finished, _)| *finished != notice);
        Ok(Duration::ZERO)
    }
}

/// Emails a notice to each recipient who still needs it, and notes in `progress` who no longer
/// does.
async fn send_all(
    client: &EmailClient,
    brand: &Brand,
    notice: Notice,
    queued: &GroupEmail,
    link: &str,
    progress: &mut Progress,
) -> Outcome {
    let mut outcome = Outcome::Finished;
    for recipient in &queued.recipients {
        let delivery = (notice, recipient.address.clone());
        if progress.finished.contains(&delivery) {
            continue;
        }
        let account = &recipient.login_name;
        let group = &queued.group_name;
        let language = client.language(&recipient.locale);
        let email = compose(language, queued, &brand.name, link).greet(&recipient.name);
        sleep(PACE).await;
        if let Err(why) = client.send(&recipient.address, brand, &email).await {
            warn!(event = "mail_failed", account, %why, "failed to send an email about \
                group {group:?} to {account:?}: {why}");
            if why.is_login_refused() {
                return Outcome::LoginRefused;
            }
            if why.is_transient() {
                outcome = Outcome::Deferred;
                continue;
            }
        } else {
            info!(
                event = "notice_mailed",
                account, "sent an email about group {group:?} to {account:?}"
            );
        }
        // The email was sent, or has failed permanently.
        progress.finished.insert(delivery);
    }
    outcome
}

fn console_path(queued: &GroupEmail) -> String {
    match queued.topic {
        Topic::Asked { .. } | Topic::Approved { .. } | Topic::Refused => "requests".to_owned(),
        Topic::Review { .. } => format!("requests/{}", queued.group),
    }
}

/// Composes the email for a notice. It omits the reason that the user gave for a request, which
/// only the console shows: otherwise anybody could use it to email a link in the site's name.
fn compose(language: Language, queued: &GroupEmail, site: &str, link: &str) -> Email {
    let values = [
        ("site", site),
        ("group", &queued.group_name),
        ("access", &queued.access),
    ];
    let new_email = |subject, lead, extra_values: &[(&str, &str)]| {
        let values = [&values, extra_values].concat();
        Email::new(language, &language.format(subject, &values))
            .paragraph(&language.format(lead, &values))
    };
    let no_expiry = || language.text("owners-asked-no-expiry").to_owned();
    match &queued.topic {
        Topic::Asked { shown, duration_ms } => {
            let duration = duration_ms.map_or_else(no_expiry, |ms| language.duration(ms));
            let user = [("user", requester(shown))];
            let deadline = shown.request.expires();
            new_email("owners-asked-subject", "owners-asked-lead", &user)
                .fact(language.text("owners-asked-by"), &shown.login_name)
                .fact(language.text("owners-asked-duration"), &duration)
                .time_fact(language.text("owners-asked-deadline"), deadline)
                .button(language.text("owners-asked-button"), link)
        }
        Topic::Approved { end } => {
            let email = new_email("owners-approved-subject", "owners-approved-lead", &[])
                .button(language.text("owners-answered-button"), link);
            match end {
                Some(end) => email.time_fact(language.text("owners-approved-expiry"), *end),
                None => email,
            }
        }
        Topic::Refused => new_email("owners-refused-subject", "owners-refused-lead", &[])
            .button(language.text("owners-answered-button"), link),
        Topic::Review { count, first_end } => {
            new_email("owners-review-subject", "owners-review-email-lead", &[])
                .fact(language.text("owners-review-count"), &count.to_string())
                .time_fact(language.text("owners-review-first"), *first_end)
                .button(language.text("owners-review-button"), link)
        }
    }
}

/// The full name, or else the username. A full name that looks like a URL or a domain is not used:
/// users may choose their own name, and email clients would make a link of it.
fn requester(shown: &ShownRequest) -> &str {
    let name = &shown.real_name;
    let is_domain_label = |part: &str| part.chars().take_while(|c| c.is_alphanumeric()).count() > 1;
    let has_link = name.contains("://") || name.split('.').skip(1).any(is_domain_label);
    if name.is_empty() || has_link {
        &shown.login_name
    } else {
        name
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{
        LoginPageAppearance, ObjectId, Time,
        delegation::{Request, RequestKey, RequestState},
    };

    use super::*;
    use crate::email::layout;

    #[tokio::test(start_paused = true)]
    async fn a_deferred_notice_waits_longer_each_time_and_holds_up_no_other() {
        let [failing, other] = [1, 2].map(|id| Notice::Review(ObjectId::from_bytes([id; 16])));
        let mut progress = Progress::default();
        for half_pause in [POLL_INTERVAL, 2 * POLL_INTERVAL, 4 * POLL_INTERVAL] {
            progress.defer(failing);
            sleep(half_pause).await;
            assert!(!progress.is_due(&failing) && progress.is_due(&other));
            sleep(half_pause).await;
            assert!(progress.is_due(&failing));
        }
    }

    fn asked(full_name: &str, duration_ms: Option<u64>) -> Topic {
        let id = ObjectId::from_bytes([1; 16]);
        let shown = ShownRequest {
            request: Request {
                key: RequestKey {
                    account: id,
                    group: id,
                },
                reason: "my reason".to_owned(),
                state: RequestState::Open,
                time: Time(0),
            },
            group_name: String::new(),
            login_name: "dev".to_owned(),
            real_name: full_name.to_owned(),
            may_answer: true,
        };
        Topic::Asked { shown, duration_ms }
    }

    /// Returns subject and text.
    fn render(language: Language, group: &str, topic: Topic) -> (String, String) {
        let queued = GroupEmail {
            group: ObjectId::from_bytes([1; 16]),
            group_name: group.to_owned(),
            access: group.to_owned(),
            topic,
            recipients: Vec::new(),
        };
        let email = compose(language, &queued, "Example", "https://id.example.org");
        let text = layout::text(
            &Brand::new("Example", &LoginPageAppearance::default()),
            &email,
        );
        (email.subject, text)
    }

    #[test]
    fn names_stay_text_and_the_link_has_a_line_in_every_language() {
        for language in Language::all() {
            let approved = Topic::Approved { end: Some(Time(0)) };
            let review = Topic::Review {
                count: 3,
                first_end: Time(0),
            };
            for topic in [asked("Dev", None), approved, Topic::Refused, review] {
                let (subject, text) = render(language, "{ $site }\r\nBcc: x", topic);
                assert!(subject.contains("{ $site }  Bcc: x"), "{subject}");
                assert!(text.contains("\nhttps://id.example.org\n"), "{text}");
            }
        }
    }

    #[test]
    fn a_request_has_the_full_name_and_the_duration_but_no_link_of_the_requester() {
        for (full_name, duration_ms, name, duration) in [
            ("Dev Lima", Some(90 * 86_400_000), "Dev Lima", "90 days"),
            ("J.R. Lima Jr.", None, "J.R. Lima Jr.", "No expiry"),
            ("Log in at example.com", None, "dev", "No expiry"),
            ("", None, "dev", "No expiry"),
        ] {
            let (subject, text) =
                render(Language::ENGLISH, "Payroll", asked(full_name, duration_ms));
            assert_eq!(subject, format!("{name} requested access to Payroll"));
            assert!(
                text.contains(&format!("Access duration: {duration}\n")),
                "{text}"
            );
            assert!(
                !text.contains("my reason") && !text.contains("example.com"),
                "{text}"
            );
        }
    }
}

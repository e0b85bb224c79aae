//! Emails the invitations of accounts.
//!
//! The queue is part of the replicated state. The leader stores links for a few invitations, emails
//! them, and stores the results. After a failover, the next leader emails those without a result
//! again, so nobody is left out.
//!
//! An email that the SMTP server does not accept is deferred and retried after a pause. While it
//! accepts none at all, the rest of the queue waits too, and a single probe email is sent after
//! each pause.
//!
//! So there are two queues: *untried* invitations (`InvitationStage::Waiting`), and *deferred*
//! ones, which have failed. A *round* is one batch of emails from them.
//!
//! `smtp.rs` sends each SMTP command itself, because only the failed command shows whether the
//! recipient or the server is at fault.

mod outcome;
mod text;

use std::{
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use futures_util::{StreamExt as _, stream};
use quorid_directory::{DeliveryOutcome, InvitationDelivery, InvitationStage, ObjectId};
use quorid_service::{DirectoryService, InvitationEmail, ServiceError};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, info, warn};

use self::outcome::Outcomes;
use super::{EmailClient, EmailError, Mailer};
use crate::reason;

/// Reason why a server without email settings sends no invitations.
pub const NO_SMTP_SERVER: &str = "invitations need a mail server: an admin can configure one on the Email page, with \
    `quorid email set`, or with the `mail.server` setting";

/// Interval at which the leader looks at an empty queue.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of emails in a round, and so of duplicates after a failover. A round takes about
/// a second.
const ROUND_MAX: u32 = 16;
/// Maximum number of connections to the SMTP server.
const CONNECTIONS_MAX: usize = 3;
/// Pause before deferred emails are tried again. It doubles with each further failure.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// After a refused login the pause grows fourfold up to this, because failed logins can lock the
/// mailbox.
const LONGEST_LOGIN_PAUSE: Duration = Duration::from_secs(5 * 60);

/// Makes the URL of a link from its code; `None` once the server stops.
pub type LinkFormat = Box<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// Task that emails invitations. Each server runs one.
pub struct InvitationSender {
    /// Service layer. The task ends when it is dropped.
    pub service: Weak<DirectoryService>,
    /// A leader without an SMTP server defers the emails, so that admins can read why they wait.
    pub mailer: Arc<Mailer>,
    /// Format of the links in the emails.
    pub url: LinkFormat,
}

/// Schedule for the deferred emails.
struct Retries {
    /// Earliest time for the next retry of deferred emails.
    due: Instant,
    /// Basis for the length of the next pause. It grows with each pause.
    backoff: Duration,
    /// Last deferred account that was tried. The next round continues after it.
    cursor: Option<ObjectId>,
    mode: Mode,
}

/// How emails are sent, depending on the last round.
#[derive(Clone, Copy)]
enum Mode {
    /// Normal operation: a round has as many emails as the configured rate allows.
    Sending,
    /// The SMTP server accepted nothing, so each round has a single email.
    Probing {
        /// Queue from which the next probe is taken. The two alternate, because a deferred email
        /// may fail for a reason of its own, which says nothing about the server.
        next: Queue,
        /// Whether the pause also applies to untried emails. Set by each failed round, and cleared
        /// once their queue is empty, so that a new invitation is tried at once.
        blocks_untried: bool,
    },
}

#[derive(Clone, Copy)]
enum Queue {
    Untried,
    Deferred,
}

impl Queue {
    fn other(self) -> Self {
        match self {
            Self::Untried => Self::Deferred,
            Self::Deferred => Self::Untried,
        }
    }
}

/// The results of a round, as far as the schedule depends on them.
#[derive(Clone, Copy, Default)]
struct Tally {
    has_accepted: bool,
    has_deferred: bool,
    is_login_refused: bool,
}

/// The attempt to send one email.
enum Attempt {
    Made(Result<(), EmailError>),
    /// No attempt was made, for this reason.
    Skipped(String),
}

impl Retries {
    fn new() -> Self {
        Self {
            due: Instant::now(),
            backoff: FIRST_PAUSE,
            cursor: None,
            mode: Mode::Sending,
        }
    }

    /// Chooses up to `size` accounts for the next round. Deferred and untried ones share it, so
    /// that neither blocks the other. `queued` returns the accounts in a stage, after an id.
    ///
    /// Unless a pause is running, also advances the cursor and alternates the queue for probes.
    fn next_round(
        &mut self,
        size: usize,
        queued: impl Fn(InvitationStage, Option<ObjectId>) -> Result<Vec<ObjectId>, ServiceError>,
    ) -> Result<Vec<ObjectId>, ServiceError> {
        let size = match self.mode {
            Mode::Sending => size,
            Mode::Probing { .. } => 1,
        };
        let mut untried = queued(InvitationStage::Waiting, None)?;
        untried.truncate(size);
        if untried.is_empty()
            && let Mode::Probing { blocks_untried, .. } = &mut self.mode
        {
            *blocks_untried = false;
        }
        // No deferred email is sent during the pause.
        if Instant::now() < self.due {
            return Ok(match self.mode {
                Mode::Probing {
                    blocks_untried: true,
                    ..
                } => Vec::new(),
                Mode::Probing { .. } | Mode::Sending => untried,
            });
        }
        // Deferred accounts are tried in a circle: after the cursor, and then from the start.
        let mut deferred = queued(InvitationStage::Deferred, self.cursor)?;
        if deferred.is_empty() && self.cursor.is_some() {
            deferred = queued(InvitationStage::Deferred, None)?;
        }
        if deferred.is_empty() {
            self.backoff = FIRST_PAUSE;
        }
        match &mut self.mode {
            Mode::Sending => share_round(size, &mut untried, &mut deferred),
            Mode::Probing { next, .. } => {
                pick_probe(*next, &mut untried, &mut deferred);
                *next = next.other();
            }
        }
        self.cursor = deferred.last().copied().or(self.cursor);
        Ok([deferred, untried].concat())
    }

    /// Sets the mode and the time of the next retry from the results of a round.
    fn end_round(&mut self, tally: Tally) {
        let now = Instant::now();
        // A probe was accepted, so the SMTP server works again: retry the rest at once.
        if matches!(self.mode, Mode::Probing { .. }) && tally.has_accepted {
            self.due = now;
            self.backoff = FIRST_PAUSE;
        }
        let is_failing = tally.is_login_refused || (tally.has_deferred && !tally.has_accepted);
        self.mode = match self.mode {
            _ if !is_failing => Mode::Sending,
            Mode::Sending => Mode::Probing {
                next: Queue::Untried,
                blocks_untried: true,
            },
            Mode::Probing { next, .. } => Mode::Probing {
                next,
                blocks_untried: true,
            },
        };
        // Start a new pause if an email was deferred, unless a pause is still running.
        if !tally.has_deferred || now < self.due {
            return;
        }
        if tally.is_login_refused {
            // Failed logins can lock the mailbox, so even the first pause is a longer one.
            let pause = LONGEST_LOGIN_PAUSE.min(self.backoff * 4);
            self.due = now + pause;
            self.backoff = pause;
        } else {
            // Earlier refused logins may have raised `backoff` above `LONGEST_PAUSE`.
            let pause = LONGEST_PAUSE.min(self.backoff);
            self.due = now + pause;
            self.backoff = LONGEST_PAUSE.min(pause * 2);
        }
    }
}

/// Shortens the queues to `size` accounts in total. Each gets half of the places, and those that
/// the other leaves free.
fn share_round(size: usize, untried: &mut Vec<ObjectId>, deferred: &mut Vec<ObjectId>) {
    let reserved_for_untried = untried.len().min(size / 2);
    deferred.truncate(size - reserved_for_untried);
    untried.truncate(size - deferred.len());
}

/// Shortens the queues to a single account, from the `preferred` queue unless that is empty.
fn pick_probe(preferred: Queue, untried: &mut Vec<ObjectId>, deferred: &mut Vec<ObjectId>) {
    let (first, fallback) = match preferred {
        Queue::Untried => (untried, deferred),
        Queue::Deferred => (deferred, untried),
    };
    first.truncate(1);
    fallback.truncate(1 - first.len());
}

impl InvitationSender {
    /// Emails invitations whenever this server is the leader. Returns when the server stops.
    pub async fn run(self) {
        let mut retries = Retries::new();
        let mut next_send_at = Instant::now();
        let mut outcomes = Outcomes::default();
        let mut client = None;
        while let Some(service) = self.service.upgrade() {
            // The mailer returns another client when the settings change. They may have been
            // corrected, so any pause ends.
            let previous = std::mem::replace(&mut client, self.mailer.client(&service));
            if previous.as_ref().map(Arc::as_ptr) != client.as_ref().map(Arc::as_ptr) {
                retries = Retries::new();
            }
            let client = client.as_deref();
            let per_minute = client.map_or(60, |client| client.settings.invitations_per_minute);
            // A round has about one second's worth of emails, but at least two, so that both queues
            // get a place.
            let size = (per_minute / 60).clamp(2, ROUND_MAX) as usize;
            let pace = Duration::from_secs(60) / per_minute;
            let invitations = service.account_invitations();
            // Returns the number of accounts in the round.
            let round = async {
                let queued = |stage, after| invitations.queued(stage, after, size);
                let accounts = retries.next_round(size, queued)?;
                if accounts.is_empty() {
                    return Ok(0);
                }
                let emails = invitations.issue(&accounts).await?;
                let (deliveries, tally) = self
                    .send_all(client, &emails, pace, &mut next_send_at, &mut outcomes)
                    .await;
                retries.end_round(tally);
                invitations.report(deliveries).await?;
                Ok::<_, ServiceError>(accounts.len())
            };
            let account_count = round.await;
            drop(service);
            match account_count {
                Ok(0) => {}
                // More may be queued, so the next round starts at once.
                Ok(_) => continue,
                // This server does not lead.
                Err(ServiceError::Unavailable(_)) => retries = Retries::new(),
                Err(error) => debug!("invitations are sent later: {error}"),
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Sends emails, starting them `pace` apart. `next_send_at` is the earliest time for the next
    /// email.
    async fn send_all(
        &self,
        client: Option<&EmailClient>,
        emails: &[InvitationEmail],
        pace: Duration,
        next_send_at: &mut Instant,
        outcomes: &mut Outcomes,
    ) -> (Vec<InvitationDelivery>, Tally) {
        let login_refusal = OnceLock::new();
        let mut sending = Vec::new();
        for queued in emails {
            let at = Instant::now().max(*next_send_at);
            *next_send_at = at + pace;
            sending.push(self.send(client, queued, at, &login_refusal));
        }
        let mut attempts = stream::iter(sending).buffered(CONNECTIONS_MAX);
        let mut deliveries = Vec::new();
        let mut tally = Tally::default();
        while let Some(attempt) = attempts.next().await {
            // `buffered` yields the attempts in the order of `emails`.
            let queued = &emails[deliveries.len()];
            let outcome = match attempt {
                Attempt::Made(sent) => outcomes.classify(&sent, &queued.code),
                Attempt::Skipped(why) => DeliveryOutcome::Deferred(why),
            };
            log(&queued.recipient.login_name, &outcome);
            tally.has_accepted |= outcome == DeliveryOutcome::Accepted;
            tally.has_deferred |= is_deferred(&outcome);
            deliveries.push(InvitationDelivery {
                account: queued.account,
                link: queued.link,
                outcome,
            });
        }
        tally.is_login_refused = login_refusal.get().is_some();
        (deliveries, tally)
    }

    /// Sends an email at time `at`, unless an earlier one in the round has set `login_refusal`.
    async fn send(
        &self,
        client: Option<&EmailClient>,
        queued: &InvitationEmail,
        at: Instant,
        login_refusal: &OnceLock<String>,
    ) -> Attempt {
        sleep_until(at).await;
        if let Some(why) = login_refusal.get() {
            return Attempt::Skipped(why.clone());
        }
        let Some(client) = client else {
            return Attempt::Skipped(NO_SMTP_SERVER.to_owned());
        };
        let brand = self.service.upgrade().map(|service| client.brand(&service));
        let Some((brand, url)) = brand.zip((self.url)(&queued.code)) else {
            return Attempt::Skipped("the leader is stopping".to_owned());
        };
        let language = client.language(&queued.recipient.locale);
        let email = text::compose(
            language,
            &brand,
            queued,
            &url,
            client.time_left_ms(queued.expires),
        );
        let sent = client.send(&queued.recipient.address, &brand, &email).await;
        if let Err(error) = &sent
            && error.is_login_refused()
        {
            login_refusal.get_or_init(|| reason(&error.to_string(), &queued.code));
        }
        Attempt::Made(sent)
    }
}

fn log(account: &str, outcome: &DeliveryOutcome) {
    match outcome {
        DeliveryOutcome::Accepted => info!(
            event = "invitation_mailed",
            account, "sent an invitation email to {account:?}"
        ),
        DeliveryOutcome::Refused(why) | DeliveryOutcome::Deferred(why) => warn!(
            event = "mail_failed",
            account, why, "failed to send an invitation email to {account:?}: {why}"
        ),
        DeliveryOutcome::Unknown(why) => warn!(
            event = "mail_failed",
            account, why, "cannot confirm that the invitation email to {account:?} was sent: {why}"
        ),
    }
}

/// Whether the email is tried again. That includes one whose delivery is unknown.
fn is_deferred(outcome: &DeliveryOutcome) -> bool {
    matches!(
        outcome,
        DeliveryOutcome::Deferred(_) | DeliveryOutcome::Unknown(_)
    )
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use tokio::time::advance;

    use super::*;

    /// The accounts of a round of four, from a queue with these numbers.
    fn round(retries: &mut Retries, deferred: Range<u8>, waiting: Range<u8>) -> Vec<u8> {
        let queued = |stage, after| {
            let is_waiting = stage == InvitationStage::Waiting;
            let numbers = if is_waiting { &waiting } else { &deferred };
            let ids = numbers
                .clone()
                .map(|number| ObjectId::from_bytes([number; 16]));
            Ok(ids.filter(|id| Some(*id) > after).take(4).collect())
        };
        let accounts = retries.next_round(4, queued).unwrap();
        accounts
            .iter()
            .map(|account| account.as_bytes()[0])
            .collect()
    }

    const DEFERRED: Tally = Tally {
        has_accepted: false,
        has_deferred: true,
        is_login_refused: false,
    };
    const ACCEPTED: Tally = Tally {
        has_accepted: true,
        has_deferred: false,
        is_login_refused: false,
    };

    /// Checks that nothing is sent for a pause, and returns the round after it.
    async fn round_after(retries: &mut Retries, pause_s: u64) -> Vec<u8> {
        advance(Duration::from_millis(pause_s * 1_000 - 1)).await;
        assert_eq!(round(retries, 1..5, 5..20), [0; 0]);
        advance(Duration::from_millis(1)).await;
        round(retries, 1..5, 5..20)
    }

    #[tokio::test(start_paused = true)]
    async fn an_smtp_server_that_takes_nothing_gets_one_email_after_growing_pauses() {
        let mut retries = Retries::new();
        assert_eq!(round(&mut retries, 0..0, 1..20), [1, 2, 3, 4]);
        for (pause_s, probe) in [(1, 5), (2, 1), (4, 5), (8, 2)] {
            retries.end_round(DEFERRED);
            assert_eq!(round_after(&mut retries, pause_s).await, [probe]);
        }
        retries.end_round(ACCEPTED);
        assert_eq!(round(&mut retries, 1..5, 5..20), [3, 4, 5, 6]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_refused_login_is_repeated_rarely() {
        let mut retries = Retries::new();
        for pause_s in [4, 16, 64, 256, 300, 300] {
            retries.end_round(Tally {
                is_login_refused: true,
                ..DEFERRED
            });
            assert_eq!(round_after(&mut retries, pause_s).await.len(), 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_deferred_email_delays_no_new_invitation() {
        let mut retries = Retries::new();
        retries.end_round(DEFERRED);
        assert_eq!(round(&mut retries, 1..2, 0..0), [0; 0]);
        assert_eq!(round(&mut retries, 1..2, 5..6), [5]);
    }
}

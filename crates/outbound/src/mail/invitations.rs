//! Mails the invitations of accounts.
//!
//! The queue is part of the replicated state. The leader stores links for a few invitations, mails them, and stores the
//! results. After a failover, the next leader mails those without a result again, so nobody is left out.
//!
//! A mail that the mail server does not take is deferred, and tried again after a pause. While the mail server takes
//! none at all, the rest of the queue waits for that pause too.

mod outcome;
mod text;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::{StreamExt as _, stream};
use quorid_directory::{DeliveryOutcome, InvitationDelivery, InvitationStage, ObjectId};
use quorid_service::{DirectoryService, InvitationMail, ServiceError};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, info, warn};

use super::MailClient;

/// Reason why a server without mail settings sends no invitations.
pub const NO_MAIL_SERVER: &str =
    "invitations need a mail server: set `mail.server` and `mail.from` on all servers";

/// Interval at which the leader looks at an empty queue.
const LOOK: Duration = Duration::from_millis(500);
/// Maximum number of mails in a round, and so of duplicates after a failover. A round takes about a second.
const ROUND_MAX: u32 = 16;
/// Maximum number of connections to the mail server.
const AT_ONCE: usize = 3;
/// Pause before deferred mails are tried again. It doubles with each further failure.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// Makes the URL of a link from its code; `None` once the server stops.
pub type LinkFormat = Box<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// Task that mails invitations. Each server runs one.
pub struct InvitationSender {
    /// Service layer. The task ends when it is dropped.
    pub service: Weak<DirectoryService>,
    /// Client of the mail server. A leader without one defers the mails, so that operators can read why they wait.
    pub mail: Option<Arc<MailClient>>,
    /// Format of the links in the mails.
    pub url: LinkFormat,
}

/// Schedule for the deferred mails.
struct Retries {
    due: Instant,
    pause: Duration,
    /// Last deferred account that was tried. The next round continues after it.
    cursor: Option<ObjectId>,
    /// Whether the mail server has deferred all mails of the last round.
    is_held: bool,
}

impl Retries {
    fn new() -> Self {
        Self {
            due: Instant::now(),
            pause: FIRST_PAUSE,
            cursor: None,
            is_held: false,
        }
    }

    /// Chooses the accounts of the next round. Deferred and waiting ones share it, so that neither blocks the other.
    fn next_round(
        &mut self,
        size: usize,
        queued: impl Fn(InvitationStage, Option<ObjectId>) -> Result<Vec<ObjectId>, ServiceError>,
    ) -> Result<Vec<ObjectId>, ServiceError> {
        let waiting = queued(InvitationStage::Waiting, None)?;
        self.is_held &= !waiting.is_empty();
        if Instant::now() < self.due {
            return Ok(if self.is_held { Vec::new() } else { waiting });
        }
        let mut accounts = queued(InvitationStage::Deferred, self.cursor)?;
        if accounts.is_empty() && self.cursor.is_some() {
            accounts = queued(InvitationStage::Deferred, None)?;
        }
        if accounts.is_empty() {
            self.pause = FIRST_PAUSE;
        }
        accounts.truncate(size - waiting.len().min(size / 2));
        self.cursor = accounts.last().copied();
        accounts.extend(waiting.into_iter().take(size - accounts.len()));
        Ok(accounts)
    }

    fn end_round(&mut self, deferred: usize, mails: usize) {
        self.is_held = deferred > 0 && deferred == mails;
        if deferred > 0 && self.due <= Instant::now() {
            self.due = Instant::now() + self.pause;
            self.pause = LONGEST_PAUSE.min(self.pause * 2);
        }
    }
}

impl InvitationSender {
    /// Mails invitations whenever this server is the leader. Returns when the server stops.
    pub async fn run(self) {
        let per_minute = self
            .mail
            .as_ref()
            .map_or(60, |it| it.invitations_per_minute);
        let size = (per_minute / 60).clamp(2, ROUND_MAX) as usize;
        let pace = Duration::from_secs(60) / per_minute;
        let (mut retries, mut next) = (Retries::new(), Instant::now());
        while let Some(service) = self.service.upgrade() {
            let invitations = service.account_invitations();
            let round = async {
                let queued = |stage, after| invitations.queued(stage, after, size);
                let accounts = retries.next_round(size, queued)?;
                if accounts.is_empty() {
                    return Ok(false);
                }
                let mails = invitations.issue(&accounts).await?;
                let deliveries = self.send_all(&mails, pace, &mut next).await;
                let deferred = deliveries.iter().filter(|it| is_deferred(&it.outcome));
                retries.end_round(deferred.count(), deliveries.len());
                invitations.report(deliveries).await?;
                Ok::<_, ServiceError>(true)
            };
            let round = round.await;
            drop(service);
            match round {
                Ok(true) => continue,
                Ok(false) => {}
                // This server does not lead.
                Err(ServiceError::Unavailable(_)) => retries = Retries::new(),
                Err(error) => debug!("invitations are sent later: {error}"),
            }
            sleep(LOOK).await;
        }
    }

    /// Sends mails with `pace` between their beginnings. `next` is the earliest time for the next one.
    async fn send_all(
        &self,
        mails: &[InvitationMail],
        pace: Duration,
        next: &mut Instant,
    ) -> Vec<InvitationDelivery> {
        let mut sending = Vec::new();
        for mail in mails {
            let at = Instant::now().max(*next);
            *next = at + pace;
            sending.push(self.send(mail, at));
        }
        stream::iter(sending).buffered(AT_ONCE).collect().await
    }

    async fn send(&self, mail: &InvitationMail, at: Instant) -> InvitationDelivery {
        sleep_until(at).await;
        let site_and_url = |client: &MailClient| {
            Some((
                client.site(&*self.service.upgrade()?),
                (self.url)(&mail.code)?,
            ))
        };
        let outcome = match self.mail.as_deref().map(|it| (it, site_and_url(it))) {
            Some((client, Some((site, url)))) => {
                let (subject, text) =
                    text::compose(client.language(&mail.locale), &site, mail, &url);
                let sent = client.send(&mail.address, &subject, text).await;
                outcome::of(sent, &mail.code)
            }
            None => DeliveryOutcome::Deferred(NO_MAIL_SERVER.to_owned()),
            Some((_, None)) => DeliveryOutcome::Deferred("the leader is stopping".to_owned()),
        };
        let account = &mail.login_name;
        match &outcome {
            DeliveryOutcome::Accepted => info!(
                event = "invitation_mailed",
                account, "an invitation was mailed for {account:?}"
            ),
            DeliveryOutcome::Refused(why)
            | DeliveryOutcome::Deferred(why)
            | DeliveryOutcome::Unknown(why) => warn!(
                event = "mail_failed",
                account, why, "an invitation was not mailed for {account:?}: {why}"
            ),
        }
        InvitationDelivery {
            account: mail.account,
            link: mail.link,
            outcome,
        }
    }
}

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
            let ids = numbers.clone().map(|it| ObjectId::from_bytes([it; 16]));
            Ok(ids.filter(|it| Some(*it) > after).take(4).collect())
        };
        let accounts = retries.next_round(4, queued).unwrap();
        accounts.iter().map(|it| it.as_bytes()[0]).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_mail_server_that_takes_nothing_holds_the_queue_for_growing_pauses() {
        let mut retries = Retries::new();
        assert_eq!(round(&mut retries, 0..0, 1..20), [1, 2, 3, 4]);
        for (pause_s, expected) in [(1, [1, 2, 5, 6]), (2, [3, 4, 5, 6]), (4, [1, 2, 5, 6])] {
            retries.end_round(4, 4);
            advance(Duration::from_millis(pause_s * 1_000 - 1)).await;
            assert_eq!(round(&mut retries, 1..5, 5..20), [0; 0]);
            advance(Duration::from_millis(1)).await;
            assert_eq!(round(&mut retries, 1..5, 5..20), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_deferred_mail_delays_no_new_invitation() {
        let mut retries = Retries::new();
        retries.end_round(1, 1);
        assert_eq!(round(&mut retries, 1..2, 0..0), [0; 0]);
        assert_eq!(round(&mut retries, 1..2, 5..6), [5]);
    }
}

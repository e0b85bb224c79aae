//! Waits for the emails of invitations, with a progress bar on a terminal.

use std::{
    collections::{BTreeSet, VecDeque},
    fmt,
    pin::pin,
    time::Duration,
};

use futures_util::TryStreamExt as _;
use indicatif::{ProgressBar, ProgressStyle};
use quorid_api::{AccountName, Read, proto::ListInvitationsRequest};
use quorid_directory::InvitationStage;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::shared::{context::Context, errors::CommandResult};

/// Number of invitations checked per poll. Polling goes in ID order, as the leader's sending does.
const POLL_BATCH_SIZE: usize = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time without progress after which the command stops waiting for deferred emails, unless
/// `--timeout` is given.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Email counts by state. Invitations canceled in the meantime are not counted.
#[derive(Default, Serialize)]
pub(super) struct Progress {
    sent: usize,
    pub(super) failed: usize,
    pub(super) waiting: usize,
    /// Error of the SMTP server, if the wait has ended because of it.
    #[serde(skip)]
    pub(super) smtp_error: Option<String>,
}

impl Progress {
    pub(super) fn queued(waiting: usize) -> Self {
        Self {
            waiting,
            ..Self::default()
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sent = self.sent;
        let failed = self.failed;
        let waiting = self.waiting;
        write!(f, "{sent} sent, {failed} failed, {waiting} waiting")
    }
}

/// Waits until the invitations for these accounts have left the queue, or an SMTP error stalls it.
/// Warns about each failure.
pub(super) async fn follow(ids: BTreeSet<String>, context: &Context) -> CommandResult<Progress> {
    let style = ProgressStyle::with_template("{bar:30} {percent:>3}%  {msg}  {eta} left");
    let bar = ProgressBar::new(ids.len() as u64).with_style(style.expect("the template is valid"));
    let warn = |text: String| bar.suspend(|| context.out.warn(&text));
    let mut pending: VecDeque<_> = ids.iter().map(|id| AccountName::meant_by(id)).collect();
    let mut progress = Progress::queued(pending.len());
    let mut last_progress = Instant::now();
    let mut has_warned = false;
    while !pending.is_empty() && progress.smtp_error.is_none() {
        let batch: Vec<_> = pending
            .drain(..POLL_BATCH_SIZE.min(pending.len()))
            .collect();
        // Sort the batch by stage. A deferred email, which the servers will retry, goes to the back
        // of `pending`, so that it does not hold up the others.
        let request = ListInvitationsRequest {
            accounts: batch.iter().map(ToString::to_string).collect(),
            read: Some(context.client.read_options(Read::Linearizable)),
            ..ListInvitationsRequest::default()
        };
        let mut queued = Vec::new();
        let mut deferral = None;
        for invitation in context.client.call(request).await?.invitations {
            let account = AccountName::meant_by(&invitation.account_id);
            match InvitationStage::parse_unanswered(&invitation.state) {
                Some(InvitationStage::Waiting) => queued.push(account),
                Some(InvitationStage::Deferred) => {
                    pending.push_back(account);
                    deferral = Some(invitation.reason);
                }
                Some(InvitationStage::Failed) => {
                    progress.failed += 1;
                    let name = invitation.login_name;
                    let address = invitation.mail_address;
                    warn(format!("{name} ({address}): {}", invitation.reason));
                }
                Some(InvitationStage::Sent | InvitationStage::Answered) | None => {
                    progress.sent += 1;
                }
            }
        }
        let has_unsent = !queued.is_empty() || deferral.is_some();
        // Emails that are still waiting return to the front, in their original order.
        for account in queued.into_iter().rev() {
            pending.push_front(account);
        }
        if pending.len() < progress.waiting {
            last_progress = Instant::now();
        }
        progress.waiting = pending.len();
        bar.set_position((ids.len() - pending.len()) as u64);
        bar.set_message(progress.to_string());
        if !has_warned && let Some(why) = &deferral {
            warn(format!("{why}; the servers will retry"));
            has_warned = true;
        }
        // After a stall, stop waiting only if an SMTP error explains it.
        if last_progress.elapsed() >= context.timeout.unwrap_or(STALL_TIMEOUT) {
            progress.smtp_error = smtp_error(context).await?;
            last_progress = Instant::now();
        }
        if has_unsent {
            sleep(POLL_INTERVAL).await;
        }
    }
    bar.finish_and_clear();
    Ok(progress)
}

/// Returns the error of any deferred email, even one from another batch. `None` if the queue is
/// merely long or slow.
async fn smtp_error(context: &Context) -> CommandResult<Option<String>> {
    let stage = InvitationStage::Deferred.as_str();
    let deferred = context.client.invitations(stage, Read::Linearizable);
    Ok(pin!(deferred)
        .try_next()
        .await?
        .map(|invitation| invitation.reason))
}

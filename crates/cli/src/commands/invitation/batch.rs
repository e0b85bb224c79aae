//! Invites any number of accounts, and sums up the results. `quorid create` and `quorid import` use
//! it too.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use quorid_api::{AccountName, Error, INVITATIONS_MAX, InvitationResult, Reason};
use quorid_directory::InvitationObstacle;
use serde::{Serialize, Serializer};

use super::progress::{self, Progress};
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SendOptions {
    /// Whether accounts that were sent an email get another one.
    pub(crate) again: bool,
    /// Whether the command waits for the emails.
    pub(crate) waits: bool,
    pub(crate) dry_run: bool,
    /// Whether each account was named explicitly, in which case skipping one is a failure.
    pub(crate) is_named: bool,
}

/// Result of inviting some accounts.
#[derive(Serialize)]
pub(crate) struct Report {
    invited: usize,
    #[serde(flatten)]
    progress: Progress,
    skipped: Skipped,
    dry_run: bool,
    #[serde(skip)]
    options: SendOptions,
}

/// Fails unless the client may invite users and the servers can email them.
pub(crate) async fn check_possible(context: &Context) -> CommandResult {
    // A dry run without any accounts runs only the server's general checks.
    let client = context.client(true);
    let again = false;
    client.send_invitations(&[], again, None).await?;
    Ok(())
}

/// Queues invitations, and prints each failure while it waits for the emails.
pub(crate) async fn invite(
    accounts: &[AccountName],
    options: SendOptions,
    context: &Context,
) -> CommandResult<Report> {
    let client = context.client(options.dry_run);
    let send = async |chunk| client.send_invitations(chunk, options.again, None).await;
    let tally = Tally::run_batches(accounts, options.is_named, context, send).await?;
    let invited = tally.accounts.len();
    let progress = if options.waits && !options.dry_run {
        progress::follow(tally.accounts, context).await?
    } else {
        Progress::queued(invited)
    };
    Ok(Report {
        invited,
        progress,
        skipped: tally.skipped,
        dry_run: options.dry_run,
        options,
    })
}

impl Report {
    /// Fails if an SMTP error ended the wait before the last email, if an email has failed, or if a
    /// named account was skipped. Only the first of these is reported.
    pub(crate) fn into_result(self) -> CommandResult {
        let Progress {
            failed, waiting, ..
        } = self.progress;
        let (message, hint) = if let Some(why) = self.progress.smtp_error {
            let message =
                format!("{waiting} not sent yet: {why}; the servers keep retrying automatically");
            (message, "quorid invitation list")
        } else if failed > 0 {
            let message = format!("{failed} of {} invitations failed", self.invited);
            (message, "quorid invitation list --state failed")
        } else {
            return self.skipped.check(self.options.is_named);
        };
        Err(CommandFailure::partly_done(Cause::NotInvited, message).hint(hint))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let invited = self.invited;
        let skipped = &self.skipped;
        if self.dry_run {
            write!(
                f,
                "dry run: {invited} would be invited{skipped}; nothing was changed"
            )
        } else {
            write!(f, "{invited} invited: {}{skipped}", self.progress)
        }
    }
}

/// The accounts for which a request succeeded, and the counts of those skipped.
#[derive(Default)]
pub(super) struct Tally {
    /// Ids of the accounts.
    pub(super) accounts: BTreeSet<String>,
    pub(super) skipped: Skipped,
}

impl Tally {
    /// Makes a call for each chunk of accounts. With `is_named`, warns of each account that is
    /// skipped.
    pub(super) async fn run_batches<'a>(
        accounts: &'a [AccountName],
        is_named: bool,
        context: &Context,
        call: impl AsyncFn(&'a [AccountName]) -> Result<Vec<InvitationResult>, Error>,
    ) -> CommandResult<Self> {
        let mut tally = Self::default();
        for chunk in accounts.chunks(INVITATIONS_MAX) {
            for result in call(chunk).await? {
                // `skipped` is the reason for skipping the account, or empty on success.
                if result.skipped.is_empty() {
                    tally.accounts.insert(result.account_id);
                    continue;
                }
                if is_named {
                    let name = &result.login_name;
                    let why = &result.message;
                    context.out.warn(&format!("{name}: {why}"));
                }
                tally.skipped.add(result.skipped, result.message);
            }
        }
        Ok(tally)
    }
}

/// The number of skipped accounts by reason, which is the name of an [`InvitationObstacle`].
#[derive(Default)]
pub(super) struct Skipped(BTreeMap<String, SkipCount>);

struct SkipCount {
    count: usize,
    /// Human-readable form of the reason, from the first account that was skipped for it.
    message: String,
}

impl Skipped {
    fn add(&mut self, reason: String, message: String) {
        let first = SkipCount { count: 0, message };
        self.0.entry(reason).or_insert(first).count += 1;
    }

    fn count(&self) -> usize {
        self.0.values().map(|skips| skips.count).sum()
    }

    /// Fails if the user has named an account that was skipped.
    pub(super) fn check(&self, is_named: bool) -> CommandResult {
        if !is_named || self.0.is_empty() {
            return Ok(());
        }
        let has = |obstacle: InvitationObstacle| self.0.contains_key(obstacle.as_str());
        let message = format!("skipped {} of the specified accounts", self.count());
        if has(InvitationObstacle::NotFound) {
            return Err(CommandFailure::not_found(Reason::AccountNotFound, message));
        }
        let hint = |obstacle, text: &'static str| has(obstacle).then_some(text);
        let again = "--again, to resend the invitation";
        let link = "quorid password-link NAME, for a password reset link";
        let email = "quorid user modify NAME --set email=ADDRESS";
        Err(CommandFailure::partly_done(Cause::NotInvited, message)
            .hints(hint(InvitationObstacle::AlreadyInvited, again))
            .hints(hint(InvitationObstacle::CanLogIn, link))
            .hints(hint(InvitationObstacle::NoAddress, email)))
    }
}

/// Formats the end of a summary, such as `; 2 skipped (no mail address: 2)`; nothing if none was
/// skipped.
impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return Ok(());
        }
        let parts = self
            .0
            .values()
            .map(|SkipCount { count, message }| format!("{message}: {count}"));
        let parts = parts.collect::<Vec<_>>().join("; ");
        write!(f, "; {} skipped ({parts})", self.count())
    }
}

impl Serialize for Skipped {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(reason, skips)| (reason, skips.count)))
    }
}

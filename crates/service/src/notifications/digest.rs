//! Collects the open tasks and the coming expiries for the daily digest.

use quorid_directory::{
    AccountToken, Deadline, DueTask, ObjectView as _, Time, TokenPurpose, delegation::Review,
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::Notifications;
use crate::{
    Caller, ReadConsistency, SCAN_STEP_MAX, ServiceError, provisioning::State, site::server_caller,
};

/// How far ahead expiries are listed.
const HORIZON_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// Maximum number of items that a listing names.
const ITEMS_MAX: usize = 10;
/// Number of offboardings that are read at once.
const OFFBOARDINGS_PAGE: usize = 100;

/// The content of a digest.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Digest {
    /// Users who have left, and have open offboarding tasks.
    pub offboardings: Listing,
    /// Access requests that wait for a decision.
    pub requests: Listing,
    /// Memberships that expire soon unless an owner renews them.
    pub reviews: Listing,
    /// Sources whose last sync has failed, was held, or has rejected entries.
    pub syncs: Listing,
    /// Apps whose provisioning waits for an approval.
    pub approvals: Listing,
    /// Accounts that expire soon.
    pub accounts: Listing,
    /// Temporary memberships that expire soon, other than those in `reviews`.
    pub memberships: Listing,
    /// API tokens that expire soon.
    pub tokens: Listing,
}

/// The beginning of a list, and its length.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The first items. They have names and times, but no free text of users.
    pub first: Vec<String>,
    /// Number of all items.
    pub count: usize,
}

impl Listing {
    /// Appends an item, or only counts it if the listing is full.
    pub fn push(&mut self, item: String) {
        self.count += 1;
        if self.first.len() < ITEMS_MAX {
            self.first.push(item);
        }
    }
}

impl Notifications<'_> {
    /// Collects a digest from this server's state.
    pub async fn digest(self) -> Result<Digest, ServiceError> {
        let now = self.service.time();
        let mut digest = Digest::default();
        self.add_tasks(&mut digest, &server_caller(), now).await?;
        self.add_deadlines(&mut digest, now).await?;
        self.add_tokens(&mut digest, now).await?;
        Ok(digest)
    }

    async fn add_tasks(
        self,
        digest: &mut Digest,
        caller: &Caller,
        now: Time,
    ) -> Result<(), ServiceError> {
        let deliveries = self.service.deliveries();
        let mut cursor = None;
        loop {
            let page = deliveries.open_offboardings(caller, cursor, OFFBOARDINGS_PAGE);
            let page = page.await?;
            for (_, status) in page.open {
                digest.offboardings.push(status.login_name);
            }
            cursor = page.next;
            if cursor.is_none() {
                break;
            }
        }
        let delegation = self.service.delegation();
        let requests = delegation.membership_requests(caller, ReadConsistency::Stale);
        for shown in requests.await?.value {
            if shown.request.is_open(now) {
                let item = format!("{} for {}", shown.login_name, shown.group_name);
                digest.requests.push(item);
            }
        }
        for source in self.service.sources().stored()? {
            let has_rejected = source.last_run.as_ref().is_some_and(|run| run.rejected > 0);
            if !source.settings.is_paused && (has_rejected || source.failure().is_some()) {
                digest.syncs.push(source.settings.name);
            }
        }
        for status in deliveries.statuses()? {
            if status.state == State::Held {
                let item = format!("{} ({})", status.app, status.explanation());
                digest.approvals.push(item);
            }
        }
        Ok(())
    }

    async fn add_deadlines(self, digest: &mut Digest, now: Time) -> Result<(), ServiceError> {
        let horizon = now.after(HORIZON_MS);
        let mut after = None;
        loop {
            {
                let view = self.service.node.read()?;
                let mut deadlines = view.deadlines_after(after.as_ref(), SCAN_STEP_MAX)?;
                deadlines.retain(|deadline| deadline.time <= horizon);
                for deadline in &deadlines {
                    digest.add_deadline(&view, deadline, now)?;
                }
                if deadlines.len() < SCAN_STEP_MAX {
                    return Ok(());
                }
                after = deadlines.pop();
            }
            turn(&SEARCHES, None).await;
        }
    }

    async fn add_tokens(self, digest: &mut Digest, now: Time) -> Result<(), ServiceError> {
        // A token that was created for a few days is meant to expire.
        let expires_soon = |token: &AccountToken| {
            token.purpose == TokenPurpose::Program
                && !token.is_expired(now)
                && token.end() <= now.after(HORIZON_MS)
                && token.end() > token.created.time.after(HORIZON_MS)
        };
        let mut after = None;
        loop {
            {
                let view = self.service.node.read()?;
                let (tokens, next) =
                    view.tokens(after, SCAN_STEP_MAX, SCAN_STEP_MAX, expires_soon)?;
                for token in tokens {
                    if let Some(owner) = view.object(&token.account)?
                        && owner.may_log_in(now)
                    {
                        let name = format!("{} of {}", token.id, owner.username());
                        digest.tokens.push(dated(&name, token.end()));
                    }
                }
                if next.is_none() {
                    return Ok(());
                }
                after = next;
            }
            turn(&SEARCHES, None).await;
        }
    }
}

impl Digest {
    fn add_deadline(
        &mut self,
        view: &ReadView,
        deadline: &Deadline,
        now: Time,
    ) -> Result<(), Fault> {
        if let DueTask::PassValidity(id) = deadline.task
            && let Some(account) = view.object(&id)?
            && account.expires() == deadline.time
            && account.may_log_in(now)
        {
            self.accounts.push(dated(account.username(), deadline.time));
        }
        if let DueTask::EndMembership(membership) = deadline.task
            && let Some(group) = view.object(&membership.group)?
            && let Some(member) = view.name_of(&membership.member)?
        {
            let item = dated(&format!("{member} in {}", group.name()), deadline.time);
            if Review::for_group(&group).is_some_and(|review| review.is_due(deadline.time, now)) {
                self.reviews.push(item);
            } else {
                self.memberships.push(item);
            }
        }
        Ok(())
    }
}

/// Adds the time of an expiry, without its fraction of a second.
fn dated(item: &str, expires: Time) -> String {
    format!("{item} ({})", Time(expires.0 - expires.0 % 1_000))
}

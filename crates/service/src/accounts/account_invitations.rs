//! Invitations of accounts by email: requests, cancellations and lists. `invitations.rs` is about
//! servers that join.

mod queue;

use quorid_directory::{
    AccountInvitation, Action, DirectoryObject, InvitationObstacle, InvitationStage,
    InvitationState, InvitationStep, LOGIN_NAME, ObjectId, ObjectSelector, ObjectView as _,
    Operation, Principal, RequestId, StateView as _, Time, cancellation_obstacle,
    invitation_obstacle,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

pub use self::queue::{InvitationEmail, InvitationOccasion};
use crate::{AtRevision, Caller, DirectoryService, ListPage, ReadConsistency, ServiceError};

/// The service's operations for the invitations of accounts.
#[derive(Clone, Copy)]
pub struct AccountInvitations<'a> {
    service: &'a DirectoryService,
}

/// Result of a request or a cancellation for one account.
#[derive(Debug)]
pub struct InvitationOutcome {
    /// Id of the account; `None` if it does not exist.
    pub account: Option<ObjectId>,
    /// Username of the account, or the name or id that the client gave if it does not exist.
    pub login_name: String,
    /// Reason why the account was left out.
    pub obstacle: Option<InvitationObstacle>,
}

/// Selects the invitations to list.
#[derive(Debug, Clone, Copy)]
pub enum InvitationQuery<'a> {
    /// One page of the invitations in the given stages, sorted by account id.
    Page {
        /// Stages to list. Answered invitations are left out.
        stages: &'a [InvitationStage],
        /// Last account of the previous page.
        after: Option<ObjectId>,
        /// Maximum number of invitations.
        limit: usize,
    },
    /// The invitations of the given accounts, in any stage.
    Accounts(&'a [ObjectSelector]),
}

/// The selected invitations, and the totals for each stage.
#[derive(Debug)]
pub struct InvitationList {
    /// The invitations that were asked for.
    pub page: ListPage<ShownInvitation, ObjectId>,
    /// Totals over all invitations, not only the selected ones.
    pub counts: InvitationCounts,
}

/// Number of invitations in each [`InvitationStage`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the stages have the same names")]
pub struct InvitationCounts {
    pub waiting: u64,
    pub deferred: u64,
    pub sent: u64,
    pub failed: u64,
    pub answered: u64,
}

/// An invitation as clients see it.
#[derive(Debug)]
pub struct ShownInvitation {
    /// The invitation as it is stored.
    pub invitation: AccountInvitation,
    /// Username of the invited account.
    pub login_name: String,
    /// Whether the email was sent, and all its links have expired or were revoked.
    pub is_expired: bool,
}

impl DirectoryService {
    /// Returns the operations for the invitations of accounts.
    #[must_use]
    pub fn account_invitations(&self) -> AccountInvitations<'_> {
        AccountInvitations { service: self }
    }
}

impl AccountInvitations<'_> {
    /// Queues invitations for up to [`AccountInvitation::BATCH_MAX`] accounts. Returns an outcome
    /// for each, in their order. With `resend`, accounts that were sent an email before are invited
    /// again.
    pub async fn request(
        self,
        caller: &Caller,
        accounts: &[ObjectSelector],
        resend: bool,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Vec<InvitationOutcome>>, ServiceError> {
        let service = self.service;
        let principal = self.inviter(caller).await?;
        let operation = Operation::Invitations(InvitationStep::Request {
            accounts: accounts.to_vec(),
            resend,
        });
        let proposed = service.propose_any(caller, principal.clone(), request, operation);
        let accepted = proposed.await?;
        let view = service.node.read()?;
        let now = service.time();
        // The reply does not say which accounts were invited, or why the others were not. Work that
        // out from the state.
        let outcomes = find_outcomes(&view, accounts, |account| {
            let obstacle = || invitation_obstacle(&view, now, &principal, account, resend);
            // A dry run has stored no invitation.
            if caller.dry_run {
                return obstacle();
            }
            // An invitation is from this command if it has the command's revision. That also works
            // for a retry.
            let invitation = view.invitation(&account.id)?;
            if invitation.is_some_and(|invitation| invitation.revision == accepted.revision) {
                return Ok(None);
            }
            // The account was left out, even if the reason has disappeared since.
            Ok(obstacle()?.or(Some(InvitationObstacle::NotInvited)))
        })?;
        Ok(accepted.answer(outcomes))
    }

    /// Cancels the invitations of up to [`AccountInvitation::BATCH_MAX`] accounts, which revokes
    /// their links.
    pub async fn cancel(
        self,
        caller: &Caller,
        accounts: &[ObjectSelector],
        request: Option<RequestId>,
    ) -> Result<AtRevision<Vec<InvitationOutcome>>, ServiceError> {
        let service = self.service;
        let principal = self.inviter(caller).await?;
        // Find the outcomes before proposing, while the invitations are not cancelled yet.
        let outcomes = {
            let view = service.node.read()?;
            let now = service.time();
            find_outcomes(&view, accounts, |account| {
                cancellation_obstacle(&view, now, &principal, account)
            })?
        };
        let operation = Operation::Invitations(InvitationStep::Cancel(accounts.to_vec()));
        let proposed = service.propose_any(caller, principal, request, operation);
        Ok(proposed.await?.answer(outcomes))
    }

    /// Whether the client could invite the account now, even if it was sent an email before.
    pub async fn may_invite(
        self,
        caller: &Caller,
        account: &DirectoryObject,
    ) -> Result<bool, ServiceError> {
        let service = self.service;
        let principal = service.authenticator().authenticate(caller).await?;
        let view = service.node.read()?;
        let resend = true;
        Ok(invitation_obstacle(&view, service.time(), &principal, account, resend)?.is_none())
    }

    /// Returns the reason why the client could not invite an account, which need not exist yet.
    pub async fn obstacle(
        self,
        caller: &Caller,
        account: &DirectoryObject,
    ) -> Result<Option<InvitationObstacle>, ServiceError> {
        let principal = self.inviter(caller).await?;
        let view = self.service.node.read()?;
        let now = self.service.time();
        let resend = false;
        Ok(invitation_obstacle(
            &view, now, &principal, account, resend,
        )?)
    }

    /// Lists invitations, for the help desk, user managers and admins.
    pub async fn list(
        self,
        caller: &Caller,
        query: InvitationQuery<'_>,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<InvitationList>, ServiceError> {
        let service = self.service;
        service.wait_until_fresh(caller, consistency).await?;
        service
            .permissions()
            .authorize(caller, Action::ReadInvitations, "reading invitations")
            .await?;
        let view = service.node.read()?;
        let now = service.time();
        let mut invitations = Vec::new();
        let mut next = None;
        match query {
            InvitationQuery::Page {
                stages,
                after,
                limit,
            } => {
                // Read one more than the limit, to learn whether another page follows.
                invitations = view.invitations(stages, after.as_ref(), limit + 1)?;
                if invitations.len() > limit {
                    invitations.pop();
                    next = invitations.last().map(|invitation| invitation.account);
                }
            }
            InvitationQuery::Accounts(accounts) => {
                for selector in accounts {
                    if let Ok(account) = view.find(selector)? {
                        invitations.extend(view.invitation(&account.id)?);
                    }
                }
            }
        }
        let shown = invitations
            .into_iter()
            .map(|invitation| ShownInvitation::read(&view, now, invitation));
        let items = shown.collect::<Result<_, _>>()?;
        let list = InvitationList {
            page: ListPage { items, next },
            counts: InvitationCounts::read(&view)?,
        };
        AtRevision::read_from(&view, list)
    }

    /// Returns the numbers of invitations in this server's state.
    pub fn counts(self) -> Result<InvitationCounts, ServiceError> {
        Ok(InvitationCounts::read(&self.service.node.read()?)?)
    }

    /// Checks that the client may invite users, in the newest state of the directory.
    pub async fn inviter(self, caller: &Caller) -> Result<Principal, ServiceError> {
        self.service.read_barrier(caller).await?;
        let what = "inviting users";
        self.service
            .permissions()
            .authorize(caller, Action::Invite, what)
            .await
    }
}

/// Returns an outcome for each selector. `obstacle` says why an existing account is left out.
fn find_outcomes(
    view: &ReadView,
    accounts: &[ObjectSelector],
    obstacle: impl Fn(&DirectoryObject) -> Result<Option<InvitationObstacle>, Fault>,
) -> Result<Vec<InvitationOutcome>, Fault> {
    let outcome = |selector: &ObjectSelector| {
        let Ok(account) = view.find(selector)? else {
            return Ok(InvitationOutcome {
                account: None,
                login_name: selector_text(selector),
                obstacle: Some(InvitationObstacle::NotFound),
            });
        };
        Ok(InvitationOutcome {
            account: Some(account.id),
            login_name: account.username().to_owned(),
            obstacle: obstacle(&account)?,
        })
    };
    accounts.iter().map(outcome).collect()
}

/// The name or the id in a selector.
fn selector_text(selector: &ObjectSelector) -> String {
    match selector {
        ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id) => id.to_string(),
        ObjectSelector::Username(name) => name.to_string(),
        ObjectSelector::GroupName(name) => name.to_string(),
    }
}

impl InvitationCounts {
    fn read(view: &ReadView) -> Result<Self, Fault> {
        Ok(Self {
            waiting: view.count_invitations(InvitationStage::Waiting)?,
            deferred: view.count_invitations(InvitationStage::Deferred)?,
            sent: view.count_invitations(InvitationStage::Sent)?,
            failed: view.count_invitations(InvitationStage::Failed)?,
            answered: view.count_invitations(InvitationStage::Answered)?,
        })
    }
}

impl ShownInvitation {
    fn read(view: &ReadView, now: Time, invitation: AccountInvitation) -> Result<Self, Fault> {
        // A sent invitation has expired once each of its links is revoked or expired.
        let mut is_expired = invitation.state.stage() == InvitationStage::Sent;
        for id in &invitation.links {
            is_expired = is_expired && view.token(id)?.is_none_or(|token| token.is_expired(now));
        }
        let username = view.text_of(&invitation.account, LOGIN_NAME)?;
        Ok(Self {
            login_name: username.unwrap_or_default(),
            invitation,
            is_expired,
        })
    }

    /// Name of the stage, or `expired`.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        if self.is_expired {
            return "expired";
        }
        self.invitation.state.stage().as_str()
    }

    /// Time at which the invitation entered its stage.
    #[must_use]
    pub fn time(&self) -> Time {
        match self.invitation.state {
            InvitationState::Waiting => self.invitation.requested.time,
            InvitationState::Deferred { time, .. }
            | InvitationState::Sent { time, .. }
            | InvitationState::Failed { time, .. }
            | InvitationState::Answered { time, .. } => time,
        }
    }

    /// Time at which the link of a sent email expires.
    #[must_use]
    pub fn expires(&self) -> Option<Time> {
        let InvitationState::Sent { expires, .. } = self.invitation.state else {
            return None;
        };
        Some(expires)
    }

    /// Reason why the invitation is deferred or has failed; empty in other stages.
    #[must_use]
    pub fn reason(&self) -> String {
        match &self.invitation.state {
            InvitationState::Deferred { reason, .. } => reason.clone(),
            InvitationState::Failed { reason, .. } => reason.to_string(),
            InvitationState::Waiting
            | InvitationState::Sent { .. }
            | InvitationState::Answered { .. } => String::new(),
        }
    }
}

//! Rules for requesting, sending and ending invitations.
//!
//! An invitation is an email with a *link*: a token with which a user sets their first password. A
//! client requests it, which *queues* it. A server then issues a link, sends the email and reports
//! the result. The invitation is *answered* once the user has a credential.
//!
//! A queued invitation is in the stage `Waiting`, or `Deferred` after an attempt that is to be
//! retried. A step silently skips the accounts to which it does not apply.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    AccountInvitation, DeliveryOutcome, InvitationDelivery, InvitationFailure, InvitationLink,
    InvitationObstacle, InvitationStage, InvitationState, InvitationStep,
};
use crate::{
    authentication::{
        factor::has_credential,
        revocation::HolderName,
        token::{AccountToken, TokenPurpose, TokenScope},
    },
    engine::{
        command::{ObjectSelector, Principal},
        event::{ObjectChangeKind, StateChangeEvent},
        execute::{OperationExecution, RuleResult},
        level::FeatureLevel,
        view::{ObjectView, StateView},
    },
    model::{
        ChangeAuthor, ChangeMetadata, Revision, Time,
        object::{DirectoryObject, ObjectKind},
        schema::MAIL,
        value::AttributeValue,
    },
    permissions::{Action, authorize, may_set_password},
};

type Events<V> = Result<Vec<StateChangeEvent>, <V as ObjectView>::Error>;

/// The reason why a client cannot invite an account; `None` if it can. With `resend`, an email that
/// was already sent does not prevent it.
pub fn invitation_obstacle<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    account: &DirectoryObject,
    resend: bool,
) -> Result<Option<InvitationObstacle>, V::Error> {
    let is_invited = |invitation: AccountInvitation| match invitation.state.stage() {
        InvitationStage::Waiting | InvitationStage::Deferred => true,
        InvitationStage::Sent => !resend,
        InvitationStage::Failed | InvitationStage::Answered => false,
    };
    Ok(if account.kind != ObjectKind::User {
        Some(InvitationObstacle::NotPerson)
    } else if has_credential(account) {
        Some(InvitationObstacle::CanLogIn)
    } else if !account.may_log_in(now) {
        Some(InvitationObstacle::Inactive)
    } else if account.text(MAIL).is_empty() {
        Some(InvitationObstacle::NoAddress)
    } else if !may_create_link(view, now, principal, account)? {
        Some(InvitationObstacle::NotPermitted)
    } else if view.invitation(&account.id)?.is_some_and(is_invited) {
        Some(InvitationObstacle::AlreadyInvited)
    } else {
        None
    })
}

/// The reason why a client cannot cancel the invitation of an account; `None` if it can.
pub fn cancellation_obstacle<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    account: &DirectoryObject,
) -> Result<Option<InvitationObstacle>, V::Error> {
    let stage = view
        .invitation(&account.id)?
        .map(|invitation| invitation.state.stage());
    if stage.is_none_or(|stage| stage == InvitationStage::Answered) {
        return Ok(Some(InvitationObstacle::NotInvited));
    }
    let is_permitted = may_create_link(view, now, principal, account)?;
    Ok((!is_permitted).then_some(InvitationObstacle::NotPermitted))
}

/// The event that updates an invitation after any change of its account. The change itself has
/// already revoked the links.
pub(crate) fn follow_account<V: StateView>(
    view: &V,
    time: Time,
    revision: Revision,
    change: ObjectChangeKind,
    account: &DirectoryObject,
) -> Result<Option<StateChangeEvent>, V::Error> {
    if account.kind != ObjectKind::User || change == ObjectChangeKind::Created {
        return Ok(None);
    }
    let Some(invitation) = view.invitation(&account.id)? else {
        return Ok(None);
    };
    if change == ObjectChangeKind::Deleted {
        let account = account.id;
        return Ok(Some(StateChangeEvent::InvitationRemoved { account }));
    }
    // `None` keeps the state. A credential answers any invitation, even one that has failed.
    let state = match invitation.state.stage() {
        InvitationStage::Answered => None,
        _ if has_credential(account) => Some(InvitationState::Answered { time, revision }),
        InvitationStage::Failed => None,
        InvitationStage::Waiting | InvitationStage::Deferred | InvitationStage::Sent => {
            account_failure(&invitation, account, time)
                .map(|reason| InvitationState::Failed { time, reason })
        }
    };
    Ok(state.map(|state| stored_event(invitation, state)))
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Executes a step once for each of its accounts. No history record is written.
    pub(crate) fn change_invitations(self, step: &InvitationStep) -> RuleResult<V> {
        let mut events = Vec::new();
        match step {
            InvitationStep::Request { accounts, resend } => {
                self.check_permissions(Action::Invite)?;
                for account in self.find_each(accounts)? {
                    events.extend(self.request_invitation(&account, *resend)?);
                }
            }
            InvitationStep::Cancel(accounts) => {
                self.check_permissions(Action::Invite)?;
                for account in self.find_each(accounts)? {
                    events.extend(self.cancel_invitation(&account)?);
                }
            }
            InvitationStep::Issue(links) => {
                // Skip repeated accounts and ids: the view does not show the earlier events of this
                // command.
                let mut accounts = BTreeSet::new();
                let mut ids = BTreeSet::new();
                for link in links.iter().take(AccountInvitation::BATCH_MAX) {
                    if accounts.insert(link.account) && ids.insert(link.id) {
                        events.extend(self.issue_link(link)?);
                    }
                }
            }
            InvitationStep::Report(deliveries) => {
                let mut accounts = BTreeSet::new();
                for delivery in deliveries.iter().take(AccountInvitation::BATCH_MAX) {
                    if accounts.insert(delivery.account) {
                        events.extend(self.store_delivery(delivery)?);
                    }
                }
            }
        }
        Ok(self.without_record(events))
    }

    /// Finds the selected accounts, each once. Selectors that match nothing are skipped.
    fn find_each(&self, accounts: &[ObjectSelector]) -> Result<Vec<DirectoryObject>, V::Error> {
        let mut found = BTreeMap::new();
        for selector in accounts.iter().take(AccountInvitation::BATCH_MAX) {
            let account = selector.find_with_aliases(self.view, |id| self.view.object(id))?;
            found.extend(account.ok().map(|account| (account.id, account)));
        }
        Ok(found.into_values().collect())
    }

    fn request_invitation(&self, account: &DirectoryObject, resend: bool) -> Events<V> {
        let view = self.view;
        let now = self.stamp.time;
        if invitation_obstacle(view, now, self.principal, account, resend)?.is_some() {
            return Ok(Vec::new());
        }
        let earlier = view.invitation(&account.id)?;
        let invitation = AccountInvitation {
            account: account.id,
            address: account.text(MAIL).to_owned(),
            requested: self.stamp.clone(),
            revision: self.revision,
            // The links of earlier emails stay valid.
            links: earlier
                .map(|invitation| invitation.links)
                .unwrap_or_default(),
            state: InvitationState::Waiting,
        };
        let event = StateChangeEvent::InvitationStored(Box::new(invitation));
        Ok(vec![event])
    }

    fn cancel_invitation(&self, account: &DirectoryObject) -> Events<V> {
        let obstacle = cancellation_obstacle(self.view, self.stamp.time, self.principal, account)?;
        let Some(invitation) = self.view.invitation(&account.id)? else {
            return Ok(Vec::new());
        };
        if obstacle.is_some() {
            return Ok(Vec::new());
        }
        let links = stored_links(self.view, &invitation)?;
        let mut events: Vec<_> = links.iter().map(AccountToken::removal).collect();
        let account = account.id;
        events.push(StateChangeEvent::InvitationRemoved { account });
        Ok(events)
    }

    /// Stores a link for a queued invitation. Fails the invitation instead if the account can no
    /// longer be invited at its address, or else if the inviter has lost the permission.
    fn issue_link(&self, link: &InvitationLink) -> Events<V> {
        let view = self.view;
        let time = self.stamp.time;
        let invitation = view.invitation(&link.account)?.filter(is_queued);
        let (Some(mut invitation), Some(account)) = (invitation, view.object(&link.account)?)
        else {
            return Ok(Vec::new());
        };
        // Never overwrite an existing token.
        if view.token(&link.id)?.is_some() {
            return Ok(Vec::new());
        }
        let is_authorized = is_inviter_authorized(view, time, &invitation.requested, &account)?;
        let failure = account_failure(&invitation, &account, time)
            .or((!is_authorized).then_some(InvitationFailure::NotPermitted));
        if let Some(reason) = failure {
            let failed = InvitationState::Failed { time, reason };
            return Ok(vec![stored_event(invitation, failed)]);
        }
        // Remove the expired links, and as many of the oldest as needed to make room for this one.
        let (mut to_remove, mut valid): (Vec<_>, Vec<_>) = stored_links(view, &invitation)?
            .into_iter()
            .partition(|token| token.is_expired(time));
        let excess = (valid.len() + 1).saturating_sub(AccountInvitation::LINKS_MAX);
        to_remove.extend(valid.drain(..excess));
        invitation.links = valid.iter().map(|token| token.id).collect();
        invitation.links.push(link.id);
        let token = link_token(link, &invitation.requested, time);
        let mut events: Vec<_> = to_remove.iter().map(AccountToken::removal).collect();
        events.push(token.into_event());
        events.push(StateChangeEvent::InvitationStored(Box::new(invitation)));
        Ok(events)
    }

    /// Stores the result of an email. An undelivered link is removed, so that retries do not
    /// displace links that may have been delivered.
    fn store_delivery(&self, delivery: &InvitationDelivery) -> Events<V> {
        let invitation = self.view.invitation(&delivery.account)?;
        let invitation = invitation.filter(|invitation| {
            is_queued(invitation) && invitation.links.contains(&delivery.link)
        });
        let Some(mut invitation) = invitation else {
            return Ok(Vec::new());
        };
        let time = self.stamp.time;
        let token = self.view.token(&delivery.link)?;
        let state = match &delivery.outcome {
            DeliveryOutcome::Accepted => {
                let expires = token
                    .as_ref()
                    .and_then(|token| token.expires)
                    .unwrap_or(time);
                InvitationState::Sent { time, expires }
            }
            DeliveryOutcome::Refused(error) => {
                let reason = InvitationFailure::Refused(error.clone());
                InvitationState::Failed { time, reason }
            }
            DeliveryOutcome::Unknown(error)
                if reached_unconfirmed_limit(self.view, &invitation)? =>
            {
                let emails = AccountInvitation::UNKNOWN_MAX;
                let reason = InvitationFailure::Refused(format!(
                    "the mail server has confirmed none of {emails} mails, which may have arrived: {error}"
                ));
                InvitationState::Failed { time, reason }
            }
            DeliveryOutcome::Deferred(error) | DeliveryOutcome::Unknown(error) => {
                let reason = error.clone();
                InvitationState::Deferred { time, reason }
            }
        };
        let may_have_arrived = match delivery.outcome {
            DeliveryOutcome::Accepted | DeliveryOutcome::Unknown(_) => true,
            DeliveryOutcome::Refused(_) | DeliveryOutcome::Deferred(_) => false,
        };
        let mut events = Vec::new();
        if !may_have_arrived {
            invitation.links.retain(|id| *id != delivery.link);
            events.extend(token.as_ref().map(AccountToken::removal));
        }
        events.push(stored_event(invitation, state));
        Ok(events)
    }
}

fn is_queued(invitation: &AccountInvitation) -> bool {
    InvitationStage::QUEUED.contains(&invitation.state.stage())
}

/// Whether a queued invitation has reached the limit of emails with an unknown outcome.
///
/// It is enough to count the links created since the request: an email that is known to be
/// undelivered loses its link, and one that is known to be delivered ends the queued stage.
fn reached_unconfirmed_limit<V: StateView>(
    view: &V,
    invitation: &AccountInvitation,
) -> Result<bool, V::Error> {
    if view.level()? < FeatureLevel::LIMITED_UNKNOWN_EMAILS {
        return Ok(false);
    }
    let mut links = stored_links(view, invitation)?;
    links.retain(|link| link.created.time >= invitation.requested.time);
    Ok(links.len() >= AccountInvitation::UNKNOWN_MAX)
}

fn may_create_link<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    account: &DirectoryObject,
) -> Result<bool, V::Error> {
    let action = Action::CreateToken(account, TokenPurpose::PasswordLink);
    Ok(authorize(view, now, principal, action)?.is_ok())
}

/// Whether the author of a request may still set the account's password. The session or token of
/// the request may have ended since.
fn is_inviter_authorized<V: StateView>(
    view: &V,
    now: Time,
    request: &ChangeMetadata,
    account: &DirectoryObject,
) -> Result<bool, V::Error> {
    match &request.actor {
        ChangeAuthor::Unauthenticated => Ok(false),
        ChangeAuthor::Admin(name) => {
            // The admin's certificates must not have been revoked since the request. `None`, for no
            // revocation, is less than any time.
            let revoked_until = view.revoked_until(&HolderName::Admin(name.clone()))?;
            Ok(revoked_until < Some(request.time))
        }
        ChangeAuthor::Account(author) => may_set_password(view, now, author, account),
    }
}

/// The reason why an invitation cannot continue with the account as it is.
fn account_failure(
    invitation: &AccountInvitation,
    account: &DirectoryObject,
    now: Time,
) -> Option<InvitationFailure> {
    if !account.may_log_in(now) {
        return Some(InvitationFailure::Inactive);
    }
    let address = AttributeValue::Text(invitation.address.clone());
    (!account.has_address(&address)).then_some(InvitationFailure::AddressLost)
}

/// The tokens of an invitation's links that still exist, the oldest first.
fn stored_links<V: StateView>(
    view: &V,
    invitation: &AccountInvitation,
) -> Result<Vec<AccountToken>, V::Error> {
    let tokens = invitation.links.iter().map(|id| view.token(id));
    tokens.filter_map(Result::transpose).collect()
}

fn link_token(link: &InvitationLink, request: &ChangeMetadata, time: Time) -> AccountToken {
    let created = ChangeMetadata {
        time,
        ..request.clone()
    };
    let purpose = TokenPurpose::PasswordLink;
    AccountToken {
        scope: TokenScope::Write,
        expires: Some(time.after(AccountInvitation::LIFETIME_MS)),
        ..AccountToken::new(link.id, link.digest, purpose, link.account, created)
    }
}

fn stored_event(invitation: AccountInvitation, state: InvitationState) -> StateChangeEvent {
    StateChangeEvent::InvitationStored(Box::new(AccountInvitation {
        state,
        ..invitation
    }))
}

//! Recognizes the users whom a change of domain has locked out.
//!
//! Passkeys are bound to the host of the issuer URL, so they stop working when it changes. That
//! change is called the *move*.
//!
//! `quorid sso reinvite` removes the password of such users, resets their passkeys and invites
//! them. Instead of an email for each of these steps, they get one that explains the move. The
//! steps do not record why they were taken, so that is inferred from the history. If in doubt, the
//! usual emails are sent.

use std::sync::Arc;

use quorid_directory::{
    DirectoryObject, ObjectId, ObjectView as _, SECOND_FACTORS, SecondFactorKind, StateView as _,
    Time, TokenEffect, TokenPurpose, has_credential,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::{Accounts, Issuer, SsoAvailability};

/// Maximum number of an account's changes that are read.
const CHANGES_MAX: usize = 100;

/// A change of the issuer's host.
#[derive(Debug, Clone)]
pub struct DomainChange {
    /// The former host.
    pub from: String,
    /// The present host.
    pub to: String,
}

impl Accounts<'_> {
    /// Whether the account has no credentials because the domain change invalidated its passkeys,
    /// which its invitation will explain.
    pub fn awaits_reinvitation(self, id: &ObjectId) -> Result<bool, Fault> {
        let Some(issuer) = self.moved_issuer() else {
            return Ok(false);
        };
        let view = self.service.node.read()?;
        let account = view.object(id)?;
        Ok(account.is_some_and(|account| !has_credential(&account))
            && has_lost_passkeys(&view, &issuer, id)?)
    }

    /// Returns the issuer if its host has ever changed.
    pub(super) fn moved_issuer(self) -> Option<Arc<Issuer>> {
        let Ok(SsoAvailability::Ready(issuer)) = self.service.sso().availability() else {
            return None;
        };
        issuer.domain_change().is_some().then_some(issuer)
    }
}

/// Whether the account's second factors were only passkeys of a former host. `account` may be an
/// earlier version.
pub(super) fn is_locked_out(
    view: &ReadView,
    issuer: &Issuer,
    account: &DirectoryObject,
) -> Result<bool, Fault> {
    let passkey = SecondFactorKind::Passkey;
    let tokens = view.tokens_of(&account.id)?;
    let mut present_kinds = tokens.iter().filter_map(|token| token.second_factor());
    // `account` shows the factors of its version, and the tokens show those that it has now.
    let has_only_passkeys = account.texts(SECOND_FACTORS).eq([passkey.as_str()])
        && present_kinds.all(|kind| kind == passkey);
    // `Some` means that the history rules out a passkey for the present host.
    Ok(has_only_passkeys && former_passkey_changes(view, issuer, &account.id)?.is_some())
}

/// Whether passkeys for a former host were removed from the account, and it has never had a passkey
/// for the current host.
pub(super) fn has_lost_passkeys(
    view: &ReadView,
    issuer: &Issuer,
    account: &ObjectId,
) -> Result<bool, Fault> {
    let changes = former_passkey_changes(view, issuer, account)?;
    let is_removal = |change: &TokenEffect| !change.created;
    Ok(changes.is_some_and(|changes| changes.iter().any(is_removal)))
}

/// The changes of an account's passkeys since the move. `None` if it has added a passkey at the
/// current host, or if the history that can be read is too short to rule that out.
fn former_passkey_changes(
    view: &ReadView,
    issuer: &Issuer,
    account: &ObjectId,
) -> Result<Option<Vec<TokenEffect>>, Fault> {
    // When the issuer first had its present host. It may have had others in between.
    let moved_at = issuer.host_start();
    if !has_history_since(view, moved_at)? {
        return Ok(None);
    }
    let page = view.history(account, None, CHANGES_MAX, u64::MAX)?;
    let mut changes = Vec::new();
    // The newest change comes first, so the first one before the move ends the search.
    for (_, record) in page.changes {
        if record.stamp.time < moved_at {
            return Ok(Some(changes));
        }
        let is_at_present_host = issuer.passkey_host(record.stamp.time) == issuer.url.host();
        for token in record.tokens {
            if token.purpose != TokenPurpose::SecondFactor(SecondFactorKind::Passkey) {
                continue;
            }
            if token.created && is_at_present_host {
                return Ok(None);
            }
            changes.push(token);
        }
    }
    // All of these changes came after the move. If there are more, the answer is unknown.
    Ok(page.next.is_none().then_some(changes))
}

/// Whether the history reaches back to `moved_at`. Its floor is the revision up to which it was
/// pruned, or 0 if it never was.
fn has_history_since(view: &ReadView, moved_at: Time) -> Result<bool, Fault> {
    let floor = view.changes_floor()?;
    if floor.0 == 0 {
        return Ok(true);
    }
    let mut oldest = None;
    view.changes(floor, |_, record| {
        oldest = Some(record.stamp().time);
        // Stop after the first record.
        Ok(false)
    })?;
    Ok(oldest.is_some_and(|oldest| oldest <= moved_at))
}

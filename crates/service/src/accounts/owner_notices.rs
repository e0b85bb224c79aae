//! Finds the changes in the history that the account's owner is notified of.

use quorid_directory::{
    AttributeValue, ChangeAuthor, ChangeRecord, DORMANCY_DEADLINE, DirectoryObject,
    InvitationState, MAIL, ObjectChangeKind, ObjectKind, ObjectView as _, PROVIDER_LINK,
    PasswordEffect, Revision, SecondFactorKind, StateView as _, Time, TokenPurpose,
    object_at_version,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::domain_change::is_locked_out;
use crate::{Accounts, Issuer, Recipient, SCAN_STEP_MAX, ServerUnavailable};

/// Security-relevant change of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CredentialChange {
    /// The account has a new password.
    PasswordSet,
    /// The account has no password any more.
    PasswordRemoved,
    /// A second factor was added.
    FactorAdded,
    /// A second factor was removed.
    FactorRemoved,
    /// New recovery codes were made.
    RecoveryCodes,
    /// An account at a provider was linked.
    Linked,
    /// A link to a provider was removed.
    Unlinked,
    /// The email address has changed.
    Address,
    /// The account is disabled at this time, unless its owner logs in.
    Inactive(Time),
}

/// Notice of one change, for one email address.
#[derive(Debug)]
pub struct OwnerNotice {
    /// The owner, at one of their present or former addresses.
    pub recipient: Recipient,
    /// The change to report.
    pub change: CredentialChange,
    /// Time of the change.
    pub time: Time,
}

impl Accounts<'_> {
    /// Returns the notices for some changes after the revision `seen`, and the revision after which
    /// to continue. Followers skip the changes, because the leader sends their notices.
    pub fn owner_notices(self, seen: Revision) -> Result<(Vec<OwnerNotice>, Revision), Fault> {
        let mut notices = Vec::new();
        let applied = self.service.node.applied();
        match self.service.node.check_leader() {
            Ok(()) if applied > seen => {}
            // A follower skips to its newest change.
            Err(ServerUnavailable::NotLeader {
                leader: Some(_), ..
            }) => return Ok((notices, applied.max(seen))),
            // The leader has no new changes, or there is an election. A server keeps its position
            // during an election, because it may win.
            Ok(()) | Err(_) => return Ok((notices, seen)),
        }
        let moved_issuer = self.moved_issuer();
        let view = self.service.node.read()?;
        // Continue after the end of the history, unless the scan stops early at its limit.
        let mut next = view.revision()?;
        let mut remaining = SCAN_STEP_MAX;
        view.changes(seen, |revision, record| {
            if let Some(record) = record.object() {
                let found = notices_of(&view, moved_issuer.as_deref(), revision, record)?;
                notices.extend(found);
            }
            remaining -= 1;
            if remaining == 0 {
                next = revision;
            }
            Ok(remaining > 0)
        })?;
        Ok((notices, next))
    }
}

/// The notices that one change causes: one for each kind of change and each address to notify.
/// `moved_issuer` is the issuer if its domain has ever changed.
fn notices_of(
    view: &ReadView,
    moved_issuer: Option<&Issuer>,
    revision: Revision,
    record: &ChangeRecord,
) -> Result<Vec<OwnerNotice>, Fault> {
    // Users are not notified of the credential with which they accept their own invitation.
    let mut credential_change = match login_change(record) {
        Some(_) if accepts_invitation(view, revision, record)? => None,
        change => change,
    };
    // The first address of an account replaces none, so there is nobody to warn.
    let email_change = record
        .attributes
        .get(&MAIL)
        .filter(|diff| !diff.before.is_empty());
    let is_inactivity_warning = record
        .attributes
        .get(&DORMANCY_DEADLINE)
        .is_some_and(|deadline| !deadline.after.is_empty());
    let changes_user =
        record.kind == ObjectKind::User && record.change_kind == ObjectChangeKind::Changed;
    let has_news = credential_change.is_some() || email_change.is_some() || is_inactivity_warning;
    if !changes_user || !has_news {
        return Ok(Vec::new());
    }
    let Some(current) = view.object(&record.id)? else {
        return Ok(Vec::new());
    };
    // Use the account as this change left it, if that version is still known.
    let account = object_at_version(view, current.clone(), revision)?.unwrap_or(current);
    // Do not report a removed password to a user whom a change of domain has locked out. It was of
    // no use without a working passkey, and the invitation that follows explains why.
    if credential_change == Some(CredentialChange::PasswordRemoved)
        && let Some(issuer) = moved_issuer
        && is_locked_out(view, issuer, &account)?
    {
        credential_change = None;
    }
    let old_addresses = email_change.map_or(&[][..], |diff| &diff.before);
    let addresses = addresses_to_notify(&account, old_addresses);
    let deadline = if is_inactivity_warning {
        account.inactivity_deadline()
    } else {
        None
    };
    let changes = credential_change
        .into_iter()
        .chain(deadline.map(CredentialChange::Inactive))
        .chain(email_change.map(|_| CredentialChange::Address));
    let owner = &Recipient::new(&account);
    let notices = changes.flat_map(|change| {
        addresses.iter().map(move |address| OwnerNotice {
            recipient: Recipient {
                address: address.clone(),
                ..owner.clone()
            },
            change,
            time: record.stamp.time,
        })
    });
    Ok(notices.collect())
}

/// Returns each removed address, and the first address before and after the change, so that the
/// owner also learns of a change by someone who has taken over the account. `old_addresses` is
/// empty if the addresses did not change.
fn addresses_to_notify(account: &DirectoryObject, old_addresses: &[AttributeValue]) -> Vec<String> {
    let removed = old_addresses
        .iter()
        .filter(|address| !account.has_address(address));
    let mut addresses: Vec<_> = removed
        .chain(old_addresses.first())
        .chain(account.values(MAIL).first())
        .map(ToString::to_string)
        .collect();
    addresses.sort_by_key(|address| address.to_ascii_lowercase());
    addresses.dedup_by(|a, b| a.eq_ignore_ascii_case(b));
    addresses
}

/// Whether this change is an invited user setting their own first password or passkey.
fn accepts_invitation(
    view: &ReadView,
    revision: Revision,
    record: &ChangeRecord,
) -> Result<bool, Fault> {
    let Some(invitation) = view.invitation(&record.id)? else {
        return Ok(false);
    };
    let state = invitation.state;
    let is_accepted_now =
        matches!(state, InvitationState::Answered { revision: at, .. } if at == revision);
    Ok(is_accepted_now && record.stamp.actor == ChangeAuthor::Account(record.id))
}

/// The one change of credentials to report for a record: of the password, or else of provider
/// links, or else of second factors. A first passkey that replaces the random password of a new
/// admin is reported as a new factor, not as a removed password.
fn login_change(record: &ChangeRecord) -> Option<CredentialChange> {
    match record.password {
        PasswordEffect::Set { .. } => return Some(CredentialChange::PasswordSet),
        // If tokens changed too, the removal may be part of adding a passkey, so the checks below
        // decide.
        PasswordEffect::Removed { .. } if record.tokens.is_empty() => {
            return Some(CredentialChange::PasswordRemoved);
        }
        PasswordEffect::Removed { .. } | PasswordEffect::Kept => {}
    }
    if let Some(links) = record.attributes.get(&PROVIDER_LINK) {
        let is_added = links.after.iter().any(|link| !links.before.contains(link));
        return Some(if is_added {
            CredentialChange::Linked
        } else {
            CredentialChange::Unlinked
        });
    }
    // An MFA reset by somebody else sends its own email and reports the outcome in the response.
    if record.stamp.actor != ChangeAuthor::Account(record.id) {
        return None;
    }
    let mut factors = record
        .tokens
        .iter()
        .filter(|token| matches!(token.purpose, TokenPurpose::SecondFactor(_)));
    let Some(added) = factors.clone().find(|factor| factor.created) else {
        return factors.next().map(|_| CredentialChange::FactorRemoved);
    };
    // A record lists recovery codes after the factor with which they came. So if the first addition
    // is a recovery code, only the codes are new.
    Some(
        if added.purpose == TokenPurpose::SecondFactor(SecondFactorKind::RecoveryCode) {
            CredentialChange::RecoveryCodes
        } else {
            CredentialChange::FactorAdded
        },
    )
}

//! The leader's operations on the queue of invitations.
//!
//! The sender finds due invitations with `queued`, gets their emails from `issue`, sends them, and
//! stores the results with `report`.

use quorid_directory::{
    AccountInvitation, InvitationDelivery, InvitationLink, InvitationStage, InvitationStep,
    ObjectId, ObjectView as _, Operation, StateView as _, Time, TokenId, TokenSecret,
};
use quorid_state::ReadView;
use quorid_storage::Fault;
use zeroize::Zeroizing;

use super::AccountInvitations;
use crate::{
    DomainChange, Issuer, Recipient, ServiceError, accounts::domain_change::has_lost_passkeys,
};

/// Contents of an invitation that the leader has to email. It has a secret, and so no `Debug`
/// output.
pub struct InvitationEmail {
    /// Id of the invited account.
    pub account: ObjectId,
    /// Id of the link's token.
    pub link: TokenId,
    /// Secret token in the link.
    pub code: Zeroizing<String>,
    /// Time at which the link expires.
    pub expires: Time,
    /// The invited user, with the email address stored in the invitation.
    pub recipient: Recipient,
    /// Why the user is invited.
    pub occasion: InvitationOccasion,
}

/// The reason for an invitation, which decides its wording.
#[derive(Debug, Clone)]
pub enum InvitationOccasion {
    /// The account is new to its owner.
    NewAccount,
    /// An earlier invitation links to a former domain.
    LinkMoved(DomainChange),
    /// The user's passkeys belonged to a former domain.
    LoginMoved(DomainChange),
}

impl AccountInvitations<'_> {
    /// Returns up to `limit` accounts after `after` whose invitations are in a stage. Fails unless
    /// this server leads.
    pub fn queued(
        self,
        stage: InvitationStage,
        after: Option<ObjectId>,
        limit: usize,
    ) -> Result<Vec<ObjectId>, ServiceError> {
        let node = &self.service.node;
        node.check_leader()?;
        let found = node.read()?.invitations(&[stage], after.as_ref(), limit)?;
        Ok(found.iter().map(|invitation| invitation.account).collect())
    }

    /// Stores a new link for each account, and returns the emails for the links that the state
    /// machine accepted.
    pub async fn issue(self, accounts: &[ObjectId]) -> Result<Vec<InvitationEmail>, ServiceError> {
        let mut links = Vec::new();
        let mut secrets = Vec::new();
        for &account in accounts {
            let (id, secret) = self.service.tokens().generate();
            let digest = secret.digest();
            links.push(InvitationLink {
                account,
                id,
                digest,
            });
            secrets.push(secret);
        }
        self.propose(InvitationStep::Issue(links.clone())).await?;
        let moved_issuer = self.service.accounts().moved_issuer();
        let view = self.service.node.read()?;
        let mut emails = Vec::new();
        for (link, secret) in links.iter().zip(&secrets) {
            emails.extend(email(&view, moved_issuer.as_deref(), link, secret)?);
        }
        Ok(emails)
    }

    /// Stores the results of emails.
    pub async fn report(self, deliveries: Vec<InvitationDelivery>) -> Result<(), ServiceError> {
        self.propose(InvitationStep::Report(deliveries)).await
    }

    async fn propose(self, step: InvitationStep) -> Result<(), ServiceError> {
        let operation = Operation::Invitations(step);
        self.service.propose_audited(operation).await
    }
}

/// Returns the email for a link; `None` if the state machine has not stored that link, or if the
/// invitation or the account is gone. `moved_issuer` is the issuer if its domain has ever changed.
fn email(
    view: &ReadView,
    moved_issuer: Option<&Issuer>,
    link: &InvitationLink,
    secret: &TokenSecret,
) -> Result<Option<InvitationEmail>, Fault> {
    let token = view
        .token(&link.id)?
        .filter(|token| token.digest == link.digest);
    let expires = token.and_then(|token| token.expires);
    let invitation = view.invitation(&link.account)?;
    let account = view.object(&link.account)?;
    let (Some(expires), Some(invitation), Some(account)) = (expires, invitation, account) else {
        return Ok(None);
    };
    Ok(Some(InvitationEmail {
        account: link.account,
        link: link.id,
        code: secret.text(link.id),
        expires,
        occasion: occasion(view, moved_issuer, &invitation)?,
        recipient: Recipient {
            address: invitation.address,
            ..Recipient::new(&account)
        },
    }))
}

fn occasion(
    view: &ReadView,
    moved_issuer: Option<&Issuer>,
    invitation: &AccountInvitation,
) -> Result<InvitationOccasion, Fault> {
    let change = moved_issuer.and_then(Issuer::domain_change);
    let (Some(issuer), Some(change)) = (moved_issuer, change) else {
        return Ok(InvitationOccasion::NewAccount);
    };
    if has_lost_passkeys(view, issuer, &invitation.account)? {
        return Ok(InvitationOccasion::LoginMoved(change));
    }
    // Despite its name, `passkey_host` gives the issuer's host at any time, so it also tells which
    // domain an earlier link points to.
    for id in &invitation.links {
        let link = view.token(id)?;
        if link.is_some_and(|link| issuer.passkey_host(link.created.time) == change.from) {
            return Ok(InvitationOccasion::LinkMoved(change));
        }
    }
    Ok(InvitationOccasion::NewAccount)
}

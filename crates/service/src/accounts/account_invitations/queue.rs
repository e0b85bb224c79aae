//! The leader's operations on the queue of invitations.

use quorid_directory::{
    InvitationDelivery, InvitationLink, InvitationStage, InvitationStep, LOCALE, ObjectId,
    ObjectView as _, Operation, REAL_NAME, StateView as _, Time, TokenId, TokenSecret,
};
use quorid_node::IfNotLeader;
use quorid_state::ReadView;
use quorid_storage::Fault;
use zeroize::Zeroizing;

use super::AccountInvitations;
use crate::{ServiceError, engine::audit};

/// Contents of an invitation that the leader has to mail. It has a secret, and so no `Debug` output.
pub struct InvitationMail {
    /// Id of the invited account.
    pub account: ObjectId,
    /// Id of the link's token.
    pub link: TokenId,
    /// Secret token in the link.
    pub code: Zeroizing<String>,
    /// Time at which the link expires.
    pub expires: Time,
    /// Mail address of the recipient.
    pub address: String,
    /// Login name of the account.
    pub login_name: String,
    /// Real name of the account's owner.
    pub real_name: String,
    /// The account's attribute `locale`; may be empty.
    pub locale: String,
}

impl AccountInvitations<'_> {
    /// Returns up to `limit` accounts after `after` whose invitations are in a stage. Fails unless this server leads.
    pub fn queued(
        self,
        stage: InvitationStage,
        after: Option<ObjectId>,
        limit: usize,
    ) -> Result<Vec<ObjectId>, ServiceError> {
        let node = &self.service.node;
        node.check_leader()?;
        let found = node.read()?.invitations(&[stage], after.as_ref(), limit)?;
        Ok(found.iter().map(|it| it.account).collect())
    }

    /// Stores a new link for each account, and returns the mails for those that the rules have accepted.
    pub async fn issue(self, accounts: &[ObjectId]) -> Result<Vec<InvitationMail>, ServiceError> {
        let (mut links, mut secrets) = (Vec::new(), Vec::new());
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
        let view = self.service.node.read()?;
        let mut mails = Vec::new();
        for (link, secret) in links.iter().zip(&secrets) {
            mails.extend(mail(&view, link, secret)?);
        }
        Ok(mails)
    }

    /// Stores the results of mails.
    pub async fn report(self, deliveries: Vec<InvitationDelivery>) -> Result<(), ServiceError> {
        self.propose(InvitationStep::Report(deliveries)).await
    }

    async fn propose(self, step: InvitationStep) -> Result<(), ServiceError> {
        let service = self.service;
        let command = service.own_command(Operation::Invitations(step));
        let line = service.audit().command_line(&command);
        let propose = Box::pin(service.propose_command(IfNotLeader::Refuse, command));
        let audited = service.audit().execute(line, propose, audit::tell_proposed);
        audited.await.map(drop)
    }
}

fn mail(
    view: &ReadView,
    link: &InvitationLink,
    secret: &TokenSecret,
) -> Result<Option<InvitationMail>, Fault> {
    let token = view.token(&link.id)?.filter(|it| it.digest == link.digest);
    let (Some(expires), Some(invitation), Some(account)) = (
        token.and_then(|it| it.expires),
        view.invitation(&link.account)?,
        view.object(&link.account)?,
    ) else {
        return Ok(None);
    };
    Ok(Some(InvitationMail {
        account: link.account,
        link: link.id,
        code: secret.text(link.id),
        expires,
        address: invitation.address,
        login_name: account.login_name().to_owned(),
        real_name: account.text(REAL_NAME).to_owned(),
        locale: account.text(LOCALE).to_owned(),
    }))
}

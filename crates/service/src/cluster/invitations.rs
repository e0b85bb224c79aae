//! Exchange of messages between the command with which an admin invites a server or another
//! admin, and the invited machine. The Raft leader keeps the messages in memory only.
//!
//! The messages are authenticated with a secret that no server knows, so this module does not check
//! them. The inviting command signs only one certificate for each invitation. If the Raft leader
//! changes, the inviting command and the invited machine repeat their last message at the new
//! leader.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use quorid_directory::ClientAddress;
use tokio::time::Instant;
use tracing::info;

use crate::{Caller, DirectoryService, ServiceError};

/// Time after which an invitation is forgotten if the inviting command has not renewed it. Until
/// then, the invited machine can fetch a lost answer again, even if the command has ended.
const INVITATION_TTL: Duration = Duration::from_secs(15);

/// Identifier of an invitation. It is derived from the invitation's secret without revealing it.
pub type InvitationId = [u8; 32];

/// Request of an invited machine, with the answer of the inviting command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    /// Request of the invited machine, authenticated with the secret of the invitation.
    pub request: Vec<u8>,
    /// Answer of the inviting command, authenticated with the secret of the invitation.
    pub answer: Vec<u8>,
}

/// Message of the command that invites a server or an admin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InviteCommandMessage {
    /// Answer to a request of the invited machine, if there is one.
    pub answer: Option<Exchange>,
    /// Whether the inviting command ends with this message, so that nobody will answer further
    /// requests.
    pub last: bool,
}

/// Request of an invited machine that waits for an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingInviteeRequest {
    /// Request of the invited machine, authenticated with the secret of the invitation.
    pub request: Vec<u8>,
    /// Network address of the invited machine.
    pub from: ClientAddress,
}

/// State of an invitation as the invited machine sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InvitationStatusForInvitee {
    /// Whether the inviting command is still running.
    pub is_open: bool,
    /// Answer to the last request of the invited machine, if there is one yet.
    pub answer: Option<Vec<u8>>,
}

/// Open invitations at this server, by the id of the invitation.
#[derive(Debug, Default)]
pub(crate) struct OpenClusterInvitations(Mutex<BTreeMap<InvitationId, OpenClusterInvitation>>);

#[derive(Debug)]
struct OpenClusterInvitation {
    expires: Instant,
    /// Whether the inviting command is still running.
    is_open: bool,
    /// The last request of the invited machine. It stays here after it has been answered.
    waiting: Option<PendingInviteeRequest>,
    /// The last request that the inviting command has answered, with its answer.
    answered: Option<Exchange>,
}

/// State of an invitation after the inviting command has renewed it.
#[derive(Debug, PartialEq, Eq)]
struct InvitationStatus {
    /// Whether the invitation is new to this server.
    is_new: bool,
    /// Whether the last message of the inviting command contained a new answer.
    is_answered: bool,
    /// Last request of the invited machine, if there is one.
    waiting: Option<PendingInviteeRequest>,
}

impl OpenClusterInvitations {
    /// Opens or renews an invitation, and stores the answer to the invited machine if there is one.
    fn renew(&self, id: InvitationId, message: InviteCommandMessage) -> InvitationStatus {
        let mut invitations = self.0.lock();
        let now = Instant::now();
        invitations.retain(|_, invitation| invitation.expires > now);
        let is_new = !invitations.contains_key(&id);
        let invitation = invitations.entry(id).or_insert(OpenClusterInvitation {
            expires: now,
            is_open: true,
            waiting: None,
            answered: None,
        });
        invitation.expires = now + INVITATION_TTL;
        invitation.is_open = !message.last;
        let is_answered = message.answer.is_some() && message.answer != invitation.answered;
        if is_answered {
            invitation.answered = message.answer;
        }
        InvitationStatus {
            is_new,
            is_answered,
            waiting: invitation.waiting.clone(),
        }
    }

    /// Stores a request of the invited machine. Returns the answer if the inviting command has
    /// already sent one.
    fn submit(
        &self,
        id: &InvitationId,
        waiting: PendingInviteeRequest,
    ) -> InvitationStatusForInvitee {
        let mut invitations = self.0.lock();
        let invitation = invitations.get_mut(id);
        let Some(invitation) = invitation.filter(|found| found.expires > Instant::now()) else {
            return InvitationStatusForInvitee::default();
        };
        let answer = match &invitation.answered {
            Some(exchange) if exchange.request == waiting.request => Some(exchange.answer.clone()),
            Some(_) | None => None,
        };
        invitation.waiting = Some(waiting);
        InvitationStatusForInvitee {
            is_open: invitation.is_open,
            answer,
        }
    }
}

/// The service's operations for invitations of servers and admins.
#[derive(Clone, Copy)]
pub struct Invitations<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for invitations of servers and admins.
    #[must_use]
    pub fn invitations(&self) -> Invitations<'_> {
        Invitations { service: self }
    }
}

impl Invitations<'_> {
    /// Opens or renews an invitation of a server or admin, and stores the answer to the invited
    /// machine. Returns the last request of the invited machine. `invited` names the invitee in the
    /// logs.
    pub async fn renew(
        self,
        caller: &Caller,
        id: InvitationId,
        invited: &str,
        message: InviteCommandMessage,
    ) -> Result<Option<PendingInviteeRequest>, ServiceError> {
        let principal = self
            .service
            .permissions()
            .authorize_cluster_change(caller)
            .await?;
        let by = principal.actor();
        let status = self.service.invitations.renew(id, message);
        let audit = self.service.audit();
        if status.is_new {
            info!(event = "invited", invited, %by, "{by} invites {invited}");
            audit.record_admin_action(caller, &principal, "invite", invited, Vec::new());
        }
        if status.is_answered
            && let Some(PendingInviteeRequest { from, .. }) = &status.waiting
        {
            info!(event = "invitation_answered", invited, %from, %by, "{by} answered the request \
                from {invited} at {from}");
            let added = vec![from.to_string()];
            audit.record_admin_action(caller, &principal, "answer_invitation", invited, added);
        }
        Ok(status.waiting)
    }

    /// Stores a request of the invited machine. Returns the answer if the inviting command has
    /// already sent one.
    pub fn submit_request(
        self,
        caller: &Caller,
        id: &InvitationId,
        request: Vec<u8>,
    ) -> Result<InvitationStatusForInvitee, ServiceError> {
        self.service.node.check_leader()?;
        let from = caller.address.clone();
        let pending = PendingInviteeRequest { request, from };
        Ok(self.service.invitations.submit(id, pending))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(request: &[u8]) -> PendingInviteeRequest {
        PendingInviteeRequest {
            request: request.to_vec(),
            from: ClientAddress::parse("10.0.0.4").expect("an address"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_belongs_to_one_request_of_an_open_invitation() {
        let (all, id) = (OpenClusterInvitations::default(), [1; 32]);
        let holding = |is_new, is_answered, waiting| InvitationStatus {
            is_new,
            is_answered,
            waiting,
        };
        let taken = |is_open, answer: Option<&[u8]>| InvitationStatusForInvitee {
            is_open,
            answer: answer.map(<[u8]>::to_vec),
        };
        assert_eq!(all.submit(&id, waiting(b"early")), taken(false, None));
        let nothing = InviteCommandMessage::default();
        assert_eq!(all.renew(id, nothing.clone()), holding(true, false, None));
        assert_eq!(
            all.submit(&[2; 32], waiting(b"another")),
            taken(false, None)
        );
        assert_eq!(all.submit(&id, waiting(b"one")), taken(true, None));

        let answer = Exchange {
            request: b"one".to_vec(),
            answer: b"yes".to_vec(),
        };
        let answered = InviteCommandMessage {
            answer: Some(answer),
            last: false,
        };
        let one = Some(waiting(b"one"));
        for is_answered in [true, false] {
            let status = all.renew(id, answered.clone());
            assert_eq!(status, holding(false, is_answered, one.clone()));
        }
        // The invited machine can fetch a lost answer again, even after the inviting command has
        // ended.
        for last in [false, true] {
            all.renew(
                id,
                InviteCommandMessage {
                    last,
                    ..answered.clone()
                },
            );
            assert_eq!(all.submit(&id, waiting(b"one")), taken(!last, Some(b"yes")));
        }
        assert_eq!(all.submit(&id, waiting(b"two")), taken(false, None));
        let two = Some(waiting(b"two"));
        assert_eq!(all.renew(id, nothing.clone()), holding(false, false, two));

        tokio::time::advance(INVITATION_TTL).await;
        assert_eq!(all.submit(&id, waiting(b"one")), taken(false, None));
        assert_eq!(all.renew(id, nothing), holding(true, false, None));
    }
}

//! Invitations of servers and admins. The leader relays messages between the *inviter*, a CLI
//! process that an admin runs, and the *invitee*, the machine of the new server or admin. It keeps
//! the messages in memory only.
//!
//! The messages are authenticated with a secret that no server knows, so this module does not check
//! them. The inviter signs only one certificate for each invitation. If the leader changes, both
//! parties repeat their last message at the new leader.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use quorid_directory::ClientAddress;
use quorid_runtime::audit::AuditLine;
use tokio::time::Instant;
use tracing::info;

use crate::{Caller, DirectoryService, ServiceError};

/// Time after which an invitation is forgotten if the inviter has not renewed it. Until then, the
/// invitee can fetch a lost answer again, even if the inviter has exited.
const INVITATION_TTL: Duration = Duration::from_secs(15);

/// Identifier of an invitation. It is derived from the invitation's secret without revealing it.
pub type InvitationId = [u8; 32];

/// Request of an invitee, with the answer of the inviter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    /// Request of the invitee, authenticated with the secret of the invitation.
    pub request: Vec<u8>,
    /// Answer of the inviter, authenticated with the secret of the invitation.
    pub answer: Vec<u8>,
}

/// Message of the inviter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InviteCommandMessage {
    /// Answer to a request of the invitee, if there is one.
    pub answer: Option<Exchange>,
    /// Whether the inviter ends with this message, so that nobody will answer further requests.
    pub last: bool,
}

/// Request of an invitee, with its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InviteeRequest {
    /// Request of the invitee, authenticated with the secret of the invitation.
    pub request: Vec<u8>,
    /// Network address of the invitee.
    pub from: ClientAddress,
}

/// State of an invitation as the invitee sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InvitationStatusForInvitee {
    /// Whether the inviter is still running.
    pub is_open: bool,
    /// Answer to the last request of the invitee, if there is one yet.
    pub answer: Option<Vec<u8>>,
}

/// Open invitations at this server, by the id of the invitation.
#[derive(Debug, Default)]
pub(crate) struct OpenClusterInvitations(Mutex<BTreeMap<InvitationId, OpenClusterInvitation>>);

#[derive(Debug)]
struct OpenClusterInvitation {
    expires: Instant,
    is_inviter_running: bool,
    /// The last request of the invitee, whether or not it has been answered.
    last_request: Option<InviteeRequest>,
    /// The last request that the inviter has answered, with its answer.
    answered: Option<Exchange>,
}

/// State of an invitation after the inviter has renewed it.
#[derive(Debug, PartialEq, Eq)]
struct RenewalOutcome {
    /// Whether the invitation is new to this server.
    is_new: bool,
    /// Whether the last message of the inviter contained a new answer.
    has_new_answer: bool,
    /// Last request of the invitee, if there is one.
    last_request: Option<InviteeRequest>,
}

impl OpenClusterInvitations {
    /// Opens or renews an invitation, and stores the answer to the invitee if there is one.
    fn renew(&self, id: InvitationId, message: InviteCommandMessage) -> RenewalOutcome {
        let mut invitations = self.0.lock();
        let now = Instant::now();
        invitations.retain(|_, invitation| invitation.expires > now);
        let is_new = !invitations.contains_key(&id);
        let invitation = invitations.entry(id).or_insert(OpenClusterInvitation {
            expires: now,
            is_inviter_running: true,
            last_request: None,
            answered: None,
        });
        invitation.expires = now + INVITATION_TTL;
        invitation.is_inviter_running = !message.last;
        let has_new_answer = message.answer.is_some() && message.answer != invitation.answered;
        if has_new_answer {
            invitation.answered = message.answer;
        }
        RenewalOutcome {
            is_new,
            has_new_answer,
            last_request: invitation.last_request.clone(),
        }
    }

    /// Stores a request of the invitee. Returns the answer if the inviter has already sent one.
    fn submit(&self, id: &InvitationId, incoming: InviteeRequest) -> InvitationStatusForInvitee {
        let mut invitations = self.0.lock();
        let invitation = invitations.get_mut(id);
        let Some(invitation) = invitation.filter(|found| found.expires > Instant::now()) else {
            return InvitationStatusForInvitee::default();
        };
        let answer = match &invitation.answered {
            Some(exchange) if exchange.request == incoming.request => Some(exchange.answer.clone()),
            Some(_) | None => None,
        };
        invitation.last_request = Some(incoming);
        InvitationStatusForInvitee {
            is_open: invitation.is_inviter_running,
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
    /// Opens or renews an invitation of a server or admin, and stores the answer to the invitee.
    /// Returns the last request of the invitee. `invited` names the invitee in the logs.
    pub async fn renew(
        self,
        caller: &Caller,
        id: InvitationId,
        invited: &str,
        message: InviteCommandMessage,
    ) -> Result<Option<InviteeRequest>, ServiceError> {
        let principal = self
            .service
            .permissions()
            .authorize_cluster_change(caller)
            .await?;
        let by = principal.actor();
        let renewal = self.service.invitations.renew(id, message);
        let audit = self.service.audit();
        let record = |action, added| {
            let line = AuditLine {
                action,
                display_name: invited.to_owned(),
                added,
                ..AuditLine::default()
            };
            audit.record_admin_action(caller, &principal, invited, line);
        };
        if renewal.is_new {
            info!(event = "invited", invited, %by, "{by} invites {invited}");
            record("invite", Vec::new());
        }
        if renewal.has_new_answer
            && let Some(InviteeRequest { from, .. }) = &renewal.last_request
        {
            info!(event = "invitation_answered", invited, %from, %by, "{by} answered the request \
                from {invited} at {from}");
            record("answer_invitation", vec![from.to_string()]);
        }
        Ok(renewal.last_request)
    }

    /// Stores a request of the invitee. Returns the answer if the inviter has already sent one.
    pub fn submit_request(
        self,
        caller: &Caller,
        id: &InvitationId,
        request: Vec<u8>,
    ) -> Result<InvitationStatusForInvitee, ServiceError> {
        self.service.node.check_leader()?;
        let from = caller.address.clone();
        let incoming = InviteeRequest { request, from };
        Ok(self.service.invitations.submit(id, incoming))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(bytes: &[u8]) -> InviteeRequest {
        InviteeRequest {
            request: bytes.to_vec(),
            from: ClientAddress::parse("10.0.0.4").expect("an address"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_belongs_to_one_request_of_an_open_invitation() {
        let (all, id) = (OpenClusterInvitations::default(), [1; 32]);
        let holding = |is_new, has_new_answer, last_request| RenewalOutcome {
            is_new,
            has_new_answer,
            last_request,
        };
        let taken = |is_open, answer: Option<&[u8]>| InvitationStatusForInvitee {
            is_open,
            answer: answer.map(<[u8]>::to_vec),
        };
        assert_eq!(all.submit(&id, request(b"early")), taken(false, None));
        let nothing = InviteCommandMessage::default();
        assert_eq!(all.renew(id, nothing.clone()), holding(true, false, None));
        assert_eq!(
            all.submit(&[2; 32], request(b"another")),
            taken(false, None)
        );
        assert_eq!(all.submit(&id, request(b"one")), taken(true, None));

        let answer = Exchange {
            request: b"one".to_vec(),
            answer: b"yes".to_vec(),
        };
        let answered = InviteCommandMessage {
            answer: Some(answer),
            last: false,
        };
        let one = Some(request(b"one"));
        for has_new_answer in [true, false] {
            let status = all.renew(id, answered.clone());
            assert_eq!(status, holding(false, has_new_answer, one.clone()));
        }
        // The invitee can fetch a lost answer again, even after the inviter has ended.
        for last in [false, true] {
            all.renew(
                id,
                InviteCommandMessage {
                    last,
                    ..answered.clone()
                },
            );
            assert_eq!(all.submit(&id, request(b"one")), taken(!last, Some(b"yes")));
        }
        assert_eq!(all.submit(&id, request(b"two")), taken(false, None));
        let two = Some(request(b"two"));
        assert_eq!(all.renew(id, nothing.clone()), holding(false, false, two));

        tokio::time::advance(INVITATION_TTL).await;
        assert_eq!(all.submit(&id, request(b"one")), taken(false, None));
        assert_eq!(all.renew(id, nothing), holding(true, false, None));
    }
}

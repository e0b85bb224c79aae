//! gRPC service `quorid.v1.AccountInvitations`: invites users by email.

use quorid_api::proto::{
    self, CancelInvitationsRequest, InvitationResult, InvitationResults, ListInvitationsRequest,
    ListInvitationsResponse, SendInvitationsRequest,
};
use quorid_directory::{AccountInvitation, InvitationStage, ObjectSelector};
use quorid_service::{InvitationList, InvitationOutcome, InvitationQuery, Issuer, ShownInvitation};

use crate::{
    call::{Call, CallResult},
    convert,
    convert::{pages, timestamp},
    status::{CallError, RequestError},
};

const _: () = assert!(quorid_api::INVITATIONS_MAX == AccountInvitation::BATCH_MAX);

impl Call<'_> {
    pub(crate) async fn send_invitations(
        self,
        request: SendInvitationsRequest,
    ) -> CallResult<InvitationResults> {
        let accounts = accounts(&request.accounts)?;
        let id = convert::request_id(&request.request_id)?;
        let invitations = self.service.account_invitations();
        if self.frontend.email().is_none() {
            // Authorize first, so that only callers who may invite learn about the server's
            // settings.
            invitations.inviter(self.caller).await?;
            return Err(CallError::no_smtp_server());
        }
        let sent = invitations.request(self.caller, &accounts, request.again, id);
        Ok(sent.await?.map(results))
    }

    pub(crate) async fn cancel_invitations(
        self,
        request: CancelInvitationsRequest,
    ) -> CallResult<InvitationResults> {
        let accounts = accounts(&request.accounts)?;
        let id = convert::request_id(&request.request_id)?;
        let invitations = self.service.account_invitations();
        let cancelled = invitations.cancel(self.caller, &accounts, id);
        Ok(cancelled.await?.map(results))
    }

    pub(crate) async fn list_invitations(
        self,
        request: ListInvitationsRequest,
    ) -> CallResult<ListInvitationsResponse> {
        let accounts = accounts(&request.accounts)?;
        let stages = stages(&request.state)?;
        let query = if accounts.is_empty() {
            InvitationQuery::Page {
                stages: &stages,
                after: pages::INVITATIONS.start(&request.page_token)?,
                limit: convert::page_size(request.page_size)?,
            }
        } else if request.state.is_empty() {
            InvitationQuery::Accounts(&accounts)
        } else {
            let why = "the request has both `accounts` and `state`; use one of them";
            return Err(RequestError::Message(why.to_owned()).into());
        };
        let consistency = convert::consistency(request.read)?;
        let invitations = self.service.account_invitations();
        let listed = invitations.list(self.caller, query, consistency);
        let issuer = self.frontend.issuer();
        Ok(listed.await?.map(|listed| list(listed, issuer.as_deref())))
    }
}

fn accounts(names: &[String]) -> Result<Vec<ObjectSelector>, RequestError> {
    let (count, max) = (names.len(), AccountInvitation::BATCH_MAX);
    if count > max {
        let why = format!("the request lists {count} accounts; the maximum is {max}");
        return Err(RequestError::Message(why));
    }
    names
        .iter()
        .map(|name| convert::account_name(name))
        .collect()
}

/// Parses the filter `state`. An empty one selects all invitations that are not yet accepted.
fn stages(state: &str) -> Result<Vec<InvitationStage>, RequestError> {
    if state.is_empty() {
        return Ok(InvitationStage::UNANSWERED.to_vec());
    }
    let why = "`state` must be waiting, deferred, sent or failed";
    let stage = InvitationStage::parse_unanswered(state).map(|stage| vec![stage]);
    stage.ok_or_else(|| RequestError::Message(why.to_owned()))
}

fn results(outcomes: Vec<InvitationOutcome>) -> InvitationResults {
    let result = |outcome: InvitationOutcome| InvitationResult {
        account_id: outcome.account.map(|id| id.to_string()).unwrap_or_default(),
        login_name: outcome.login_name,
        skipped: outcome
            .obstacle
            .map_or("", |obstacle| obstacle.as_str())
            .to_owned(),
        message: outcome
            .obstacle
            .map(|obstacle| obstacle.to_string())
            .unwrap_or_default(),
    };
    InvitationResults {
        results: outcomes.into_iter().map(result).collect(),
    }
}

fn list(
    InvitationList { page, counts }: InvitationList,
    issuer: Option<&Issuer>,
) -> ListInvitationsResponse {
    ListInvitationsResponse {
        invitations: page
            .items
            .into_iter()
            .map(|shown| invitation(shown, issuer))
            .collect(),
        next_page_token: pages::INVITATIONS.token(page.next),
        counts: Some(proto::InvitationCounts {
            waiting: counts.waiting,
            deferred: counts.deferred,
            sent: counts.sent,
            failed: counts.failed,
            answered: counts.answered,
        }),
    }
}

fn invitation(shown: ShownInvitation, issuer: Option<&Issuer>) -> proto::AccountInvitation {
    proto::AccountInvitation {
        account_id: shown.invitation.account.to_string(),
        state: shown.state_name().to_owned(),
        reason: shown.reason(),
        create_time: Some(timestamp(shown.invitation.requested.time)),
        update_time: Some(timestamp(shown.time())),
        expire_time: shown.expires().map(timestamp),
        // The host that the invitation's link points to. After a change of the cluster's domain,
        // this may be a former host.
        host: match issuer {
            Some(issuer) if shown.expires().is_some() => {
                issuer.passkey_host(shown.time()).to_owned()
            }
            Some(_) | None => String::new(),
        },
        login_name: shown.login_name,
        mail_address: shown.invitation.address,
    }
}

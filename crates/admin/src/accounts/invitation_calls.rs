//! gRPC service `quorid.v1.AccountInvitations`: invites users by email.

use quorid_api::{
    Reason,
    proto::{
        self, CancelInvitationsRequest, CancelUserInvitationRequest, GetUserInvitationRequest,
        InvitationResult, InvitationResults, InviteUserRequest, ListInvitationsRequest,
        ListInvitationsResponse, SendInvitationsRequest,
    },
};
use quorid_directory::{AccountInvitation, InvitationObstacle, InvitationStage, ObjectSelector};
use quorid_runtime::access::AccessDenied;
use quorid_service::{
    AtRevision, InvitationList, InvitationOutcome, InvitationQuery, Issuer, ServiceError,
    ShownInvitation,
};

use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    convert::{self, pages, timestamp},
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

    pub(crate) async fn invite_user(
        self,
        request: InviteUserRequest,
    ) -> CallResult<InvitationResult> {
        let sent = self.send_invitations(SendInvitationsRequest {
            accounts: vec![request.user],
            again: request.resend,
            request_id: request.request_id,
        });
        only_result(sent.await?)
    }

    pub(crate) async fn cancel_user_invitation(
        self,
        request: CancelUserInvitationRequest,
    ) -> CallResult<()> {
        let cancelled = self.cancel_invitations(CancelInvitationsRequest {
            accounts: vec![request.user],
            request_id: request.request_id,
        });
        Ok(only_result(cancelled.await?)?.map(drop))
    }

    pub(crate) async fn get_user_invitation(
        self,
        request: GetUserInvitationRequest,
    ) -> CallResult<proto::AccountInvitation> {
        let listed = self.list_invitations(ListInvitationsRequest {
            accounts: vec![request.user],
            read: request.read,
            ..ListInvitationsRequest::default()
        });
        let AtRevision {
            mut value,
            revision,
        } = listed.await?;
        let Some(value) = value.invitations.pop() else {
            let kind = ErrorKind::NotFound(Reason::InvitationNotFound);
            return Err(Error::new(kind, "there is no invitation for this user").into());
        };
        Ok(AtRevision { value, revision })
    }
}

/// Takes the result of a request for one user. Skipping the user is an error, unless there was
/// nothing to do.
fn only_result(results: AtRevision<InvitationResults>) -> CallResult<InvitationResult> {
    let only = results.map(|mut all| all.results.pop().unwrap_or_default());
    let result = &only.value;
    let mut obstacles = InvitationObstacle::ALL.into_iter();
    let kind = match obstacles.find(|obstacle| obstacle.as_str() == result.skipped) {
        None | Some(InvitationObstacle::AlreadyInvited | InvitationObstacle::NotInvited) => {
            return Ok(only);
        }
        Some(InvitationObstacle::NotPermitted) => {
            let what = "managing this user's invitation";
            return Err(ServiceError::from(AccessDenied::AdminNeeded { what }).into());
        }
        Some(InvitationObstacle::NotFound | InvitationObstacle::NotPerson) => {
            ErrorKind::NotFound(Reason::AccountNotFound)
        }
        Some(
            InvitationObstacle::CanLogIn
            | InvitationObstacle::Inactive
            | InvitationObstacle::NoAddress,
        ) => ErrorKind::Refused(Reason::InvalidValue),
    };
    let message = format!("`{}`: {}", result.login_name, result.message);
    Err(Error::new(kind, message).into())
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

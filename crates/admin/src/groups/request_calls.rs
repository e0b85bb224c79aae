//! The methods of `quorid.v1.Groups` for membership requests.

use quorid_api::proto::{
    AnswerRequestRequest, ListMembershipRequestsRequest, ListMembershipRequestsResponse,
    MembershipRequest, RequestMembershipRequest, WithdrawRequestRequest,
};
use quorid_service::delegation::ShownRequest;

use crate::{
    call::{Call, CallResult},
    convert,
};

const LISTED_MAX: usize = 1_000;

impl Call<'_> {
    pub(crate) async fn request_membership(
        self,
        request: RequestMembershipRequest,
    ) -> CallResult<()> {
        let group = convert::group_name(&request.name)?;
        let id = convert::request_id(&request.request_id)?;
        let reason = convert::reason(&request.reason)?;
        Ok(self
            .service
            .delegation()
            .request_membership(self.caller, group, reason, id)
            .await?)
    }

    pub(crate) async fn withdraw_request(self, request: WithdrawRequestRequest) -> CallResult<()> {
        let group = convert::group_name(&request.name)?;
        let id = convert::request_id(&request.request_id)?;
        Ok(self
            .service
            .delegation()
            .withdraw_request(self.caller, group, id)
            .await?)
    }

    pub(crate) async fn answer_request(self, request: AnswerRequestRequest) -> CallResult<()> {
        let group = convert::group_name(&request.name)?;
        let account = convert::account_name(&request.account)?;
        let id = convert::request_id(&request.request_id)?;
        Ok(self
            .service
            .delegation()
            .answer_request(self.caller, group, account, request.approve, id)
            .await?)
    }

    pub(crate) async fn list_membership_requests(
        self,
        request: ListMembershipRequestsRequest,
    ) -> CallResult<ListMembershipRequestsResponse> {
        let consistency = convert::consistency(request.read)?;
        let listed = self
            .service
            .delegation()
            .membership_requests(self.caller, consistency)
            .await?;
        Ok(listed.map(|requests| ListMembershipRequestsResponse {
            has_more: requests.len() > LISTED_MAX,
            requests: requests.into_iter().take(LISTED_MAX).map(message).collect(),
        }))
    }
}

fn message(shown: ShownRequest) -> MembershipRequest {
    let request = shown.request;
    MembershipRequest {
        group_id: request.key.group.to_string(),
        group_name: shown.group_name,
        account_id: request.key.account.to_string(),
        login_name: shown.login_name,
        state: <&str>::from(request.state).to_owned(),
        update_time: Some(convert::timestamp(request.time)),
        expire_time: Some(convert::timestamp(request.expires())),
        reason: request.reason,
    }
}

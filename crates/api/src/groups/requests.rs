//! Calls about requests for membership of a group.

use crate::{
    AccountName, Client, Error, GroupName, Read,
    client::request_id,
    proto::{
        AnswerRequestRequest, ListMembershipRequestsRequest, ListMembershipRequestsResponse,
        RequestMembershipRequest, WithdrawRequestRequest,
    },
};

impl Client {
    /// Asks the owners of a group to add the client's account. The reason is one line of up to 256
    /// bytes.
    pub async fn request_membership(&self, group: &GroupName, reason: &str) -> Result<(), Error> {
        let request = RequestMembershipRequest {
            name: group.to_string(),
            reason: reason.to_owned(),
            request_id: request_id(None),
        };
        self.write(request).await
    }

    /// Withdraws the client's open request for a group.
    pub async fn withdraw_request(&self, group: &GroupName) -> Result<(), Error> {
        let request = WithdrawRequestRequest {
            name: group.to_string(),
            request_id: request_id(None),
        };
        self.write(request).await
    }

    /// Approves somebody else's open request, which adds them to the group.
    pub async fn approve_request(
        &self,
        group: &GroupName,
        account: &AccountName,
    ) -> Result<(), Error> {
        self.write(answer(group, account, true)).await
    }

    /// Denies an open request.
    pub async fn refuse_request(
        &self,
        group: &GroupName,
        account: &AccountName,
    ) -> Result<(), Error> {
        self.write(answer(group, account, false)).await
    }

    /// Returns the client's own requests, then the open ones for the groups that it owns or
    /// manages.
    pub async fn membership_requests(
        &self,
        read: Read,
    ) -> Result<ListMembershipRequestsResponse, Error> {
        let request = ListMembershipRequestsRequest {
            read: Some(self.read_options(read)),
        };
        self.read(read, request).await
    }
}

fn answer(group: &GroupName, account: &AccountName, approve: bool) -> AnswerRequestRequest {
    AnswerRequestRequest {
        name: group.to_string(),
        account: account.to_string(),
        approve,
        request_id: request_id(None),
    }
}

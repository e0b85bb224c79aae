//! Calls about the second factors of users: passkeys, authenticator apps and recovery codes.

use uuid::Uuid;

use crate::{
    AccountName, Client, Error, Read,
    client::request_id,
    proto::{ListFactorsRequest, ListFactorsResponse, ResetFactorsRequest, ResetFactorsResponse},
    transport::retries::CallTargetServers,
};

impl Client {
    /// Returns the second factors and remembered devices of an account, without their secrets. For
    /// the account itself and for clients with a role.
    pub async fn list_factors(
        &self,
        account: &AccountName,
        read: Read,
    ) -> Result<ListFactorsResponse, Error> {
        let request = ListFactorsRequest {
            account: account.to_string(),
            read: Some(self.read_options(read)),
        };
        self.read(read, request).await
    }

    /// Removes all second factors and remembered devices of an account, and revokes its sessions.
    /// The response says whether the user was notified by email. Supports [dry
    /// runs](Self::dry_run).
    pub async fn reset_factors(
        &self,
        account: &AccountName,
        request: Option<Uuid>,
    ) -> Result<ResetFactorsResponse, Error> {
        self.send_factor_reset(account, request, false).await
    }

    /// Like [`reset_factors`](Self::reset_factors), before an invitation. A user whom a change of
    /// domain has locked out gets no email about the reset, because the invitation explains it.
    pub async fn reset_factors_to_reinvite(
        &self,
        account: &AccountName,
        request: Option<Uuid>,
    ) -> Result<ResetFactorsResponse, Error> {
        self.send_factor_reset(account, request, true).await
    }

    async fn send_factor_reset(
        &self,
        account: &AccountName,
        request: Option<Uuid>,
        reinvite: bool,
    ) -> Result<ResetFactorsResponse, Error> {
        let request = ResetFactorsRequest {
            account: account.to_string(),
            request_id: request_id(request),
            reinvite,
        };
        // The server responds only after its SMTP server has accepted the email. A short time limit
        // for each try would cancel the email, or send it several times.
        let plan = self.long_call_plan(CallTargetServers::Leader, true);
        self.write_by_plan(plan, request).await
    }
}

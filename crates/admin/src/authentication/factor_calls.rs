//! gRPC service `quorid.v1.Factors`: lists and resets the MFA methods of an account.

use quorid_api::proto::{
    ListFactorsRequest, ListFactorsResponse, ResetFactorsRequest, ResetFactorsResponse,
};
use quorid_service::ServiceError;

use super::factor_reset::FactorResetEmailOutcome;
use crate::{
    call::{Call, CallResult},
    convert,
};

impl Call<'_> {
    pub(crate) async fn list_factors(
        self,
        request: ListFactorsRequest,
    ) -> CallResult<ListFactorsResponse> {
        let account = convert::account_name(&request.account)?;
        let consistency = convert::consistency(request.read)?;
        let factors = self.service.factors();
        let listed = factors.list(self.caller, &account, consistency);
        Ok(listed
            .await?
            .map(|listed| convert::factor_list(listed, self.frontend.issuer().as_deref())))
    }

    pub(crate) async fn reset_factors(
        self,
        request: ResetFactorsRequest,
    ) -> CallResult<ResetFactorsResponse> {
        let account = convert::account_name(&request.account)?;
        let id = convert::request_id(&request.request_id)?;
        let factors = self.service.factors();
        let reset = factors.reset(self.caller, account, id).await?;
        let accounts = self.service.accounts();
        let awaits_invitation = request.reinvite
            && accounts
                .awaits_reinvitation(&reset.value.account)
                .map_err(ServiceError::from)?;
        // If a domain change has left the user without credentials, the invitation will explain it.
        let email = if awaits_invitation {
            FactorResetEmailOutcome::NotNeeded
        } else {
            self.notify_owner(&reset.value).await
        };
        Ok(reset.map(|reset| convert::factor_reset(reset, email)))
    }
}

//! gRPC service `quorid.v1.Tokens`: the browser sessions and app logins of users.

use quorid_api::proto::{
    ListSessionsRequest, ListSessionsResponse, RevokeAllSessionsRequest, RevokeSessionRequest,
};
use quorid_directory::{Rejection, TokenSelector};
use quorid_service::ServiceError;

use crate::{
    call::{Call, CallResult},
    convert,
    status::{CallError, RequestError},
};

impl Call<'_> {
    pub(crate) async fn list_sessions(
        self,
        request: ListSessionsRequest,
    ) -> CallResult<ListSessionsResponse> {
        let user = convert::account_name(&request.user)?;
        let consistency = convert::consistency(request.read)?;
        let sessions = self.service.sessions();
        let logins = sessions.list_with_apps(self.caller, &user, consistency);
        Ok(logins.await?.map(|logins| ListSessionsResponse {
            sessions: logins.into_iter().map(convert::session).collect(),
        }))
    }

    pub(crate) async fn revoke_session(self, request: RevokeSessionRequest) -> CallResult<()> {
        let user = convert::account_name(&request.user)?;
        let session = request.id.parse().map_err(RequestError::TokenId)?;
        let id = convert::request_id(&request.request_id)?;
        let sessions = self.service.sessions();
        let revoked = sessions.revoke_login(self.caller, &user, session, id).await;
        revoked.map_err(|error| {
            let is_missing = matches!(
                error,
                ServiceError::Rejected {
                    rejection: Rejection::TokenNotFound { .. },
                    ..
                }
            );
            let error = CallError::from(error);
            if !is_missing {
                return error;
            }
            error.with_message(format!(
                "the user has no session {session}; it may have been revoked already"
            ))
        })
    }

    pub(crate) async fn revoke_all_sessions(
        self,
        request: RevokeAllSessionsRequest,
    ) -> CallResult<()> {
        let logins = TokenSelector::LoginsOfAccount(convert::account_name(&request.user)?);
        let id = convert::request_id(&request.request_id)?;
        let tokens = self.service.tokens();
        Ok(tokens.revoke(self.caller, logins, id).await?)
    }
}

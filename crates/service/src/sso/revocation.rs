//! Ends grants and sessions at the request of their holders.

use quorid_directory::{AccountToken, Operation, Principal, Rejection, TokenSelector};
use quorid_runtime::access::AccessDenied;

use super::Sso;
use crate::{Caller, ServiceError};

impl Sso<'_> {
    /// Revokes a grant at the request of its app. Succeeds if the grant has ended already.
    pub async fn release_grant(
        self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        if !self.has_grant_states()? {
            return self.end_login(caller, token).await;
        }
        let operation = Operation::ReleaseGrant { grant: token.id };
        self.end_by(caller, token, operation).await
    }

    /// Revokes a session or a grant, also after its time-out, and tells the apps. The client must have proved that it
    /// holds the token.
    pub async fn end_login(
        self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        let tokens = TokenSelector::Id(token.id);
        self.end_by(caller, token, Operation::RevokeTokens { tokens })
            .await
    }

    /// Proposes an operation by which a token ends itself. Succeeds if it has ended already.
    async fn end_by(
        self,
        caller: &Caller,
        token: &AccountToken,
        operation: Operation,
    ) -> Result<(), ServiceError> {
        let principal = Principal::Token {
            id: token.id,
            account: token.account,
        };
        match self
            .service
            .propose_any(caller, principal, None, operation)
            .await
        {
            Ok(_)
            | Err(
                ServiceError::Denied(AccessDenied::WrongToken)
                | ServiceError::Rejected {
                    rejection: Rejection::TokenNotFound { .. },
                    ..
                },
            ) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

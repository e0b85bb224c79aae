//! The authorization code grant (RFC 6749, section 4.1).

use quorid_directory::{
    GrantState, NewTokenSpec, OauthAppGrant, ObjectId, ObjectSelector, ObjectView as _, Operation,
    Principal, RequestId, StateView as _, Time, TokenId, TokenLabel, TokenPurpose, TokenScope,
    TokenSecret,
};

use super::{ActiveGrant, is_accepted};
use crate::{Caller, ServiceError, sso::Sso};

/// Request of an app to redeem an OAuth authorization code.
#[derive(Debug)]
pub struct AuthorizationCodeRedemption {
    /// Request id from the authorization code. If two servers redeem the same code, this id makes
    /// them create only one grant.
    pub request: RequestId,
    /// Id of the person who logged in.
    pub account: ObjectId,
    /// Id of the app that gets access to the person's data.
    pub app: ObjectId,
    /// OAuth client id of the app. It is shown in the list of the person's logins.
    pub client_id: String,
    /// Browser session in which the person logged in to the app.
    pub session: TokenId,
    /// Names of the granted scopes, separated by spaces.
    pub scopes: String,
    /// Time at which the person logged in.
    pub logged_in: Time,
    /// Id of the new OAuth grant. It is derived from the authorization code.
    pub grant: TokenId,
    /// Secret of the refresh token. It is derived from the authorization code.
    pub refresh_secret: TokenSecret,
}

impl Sso<'_> {
    /// Returns a new request id to put into an OAuth authorization code.
    #[must_use]
    pub fn request_id_of_code(self) -> RequestId {
        self.service.new_request_id()
    }

    /// Redeems an authorization code: creates a grant that gives the app access to the person's
    /// data.
    ///
    /// A retry within a few seconds returns the same grant. A later one means that the code was
    /// stolen, so it ends the grant and returns none.
    pub async fn open_app(
        self,
        caller: &Caller,
        login: AuthorizationCodeRedemption,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        // The wait for the command is not the app's delay, so it must not make a retry look like a theft.
        let asked = self.service.clock.now();
        let principal = Principal::Token {
            id: login.session,
            account: login.account,
        };
        let token = NewTokenSpec {
            id: login.grant,
            digest: login.refresh_secret.digest(),
            purpose: TokenPurpose::Grant,
            scope: TokenScope::Read,
            label: TokenLabel::parse(&login.client_id).unwrap_or_default(),
            lifetime_ms: None,
            grant: Some(OauthAppGrant::new(
                login.app,
                login.session,
                login.scopes,
                login.logged_in,
            )),
        };
        let account = ObjectSelector::AccountId(login.account);
        let operation = Operation::CreateToken { account, token };
        let proposed = self
            .service
            .propose_any(caller, principal, Some(login.request), operation);
        if !is_accepted(proposed.await)? {
            return Ok(None);
        }
        let Some(active) = self.active_grant(&self.service.node.read()?, &login.grant)? else {
            return Ok(None);
        };
        if !active.token.allows_retry(GrantState::Redeemed, asked) {
            self.end_login(caller, &active.token).await?;
            return Ok(None);
        }
        Ok(Some(active))
    }
}

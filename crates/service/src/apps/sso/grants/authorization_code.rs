//! The authorization code grant (RFC 6749, section 4.1).
//!
//! No server stores a request or a code: the browser carries them, encrypted with the cluster
//! secret.

use std::ops::Deref;

use quorid_directory::{
    ClientAddress, GrantState, OauthAppGrant, ObjectId, PlantedBug, RequestId, Time, TokenId,
    is_planted, levels::Level,
};
use quorid_oidc::{
    ApiRequest, AuthorizationCode, AuthorizationRequest, ChosenApi, OauthError, OauthScopeSet,
    PendingAuthorization, ProofKey, SecretFromOauthClient,
};

use super::error::{GrantError, GrantRefusal};
use crate::{
    Caller, SessionUser,
    apps::sso::{
        AuthenticatedClient, CurrentIssuer, Issuer, LoginApi, Sso, SsoApp,
        apis::{ScopedApi, stored_access},
        refresh_text,
        tokens::Redemption,
    },
};

/// Authorization code that has passed [`Sso::verify_code`]. Only such a code can be redeemed.
pub struct VerifiedCode(AuthorizationCode);

impl Deref for VerifiedCode {
    type Target = AuthorizationCode;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Sso<'_> {
    /// Encrypts an authorization request for the time in which the user logs in. The request proves
    /// nothing, so a stale issuer will do.
    #[must_use]
    pub fn seal_authorization(self, issuer: &Issuer, pending: &PendingAuthorization) -> String {
        pending.seal(&issuer.secret, self.service.random_bytes())
    }

    /// Decrypts an authorization request. Returns none unless the current cluster secret has
    /// encrypted it.
    #[must_use]
    pub fn open_authorization(self, issuer: &Issuer, sealed: &str) -> Option<PendingAuthorization> {
        PendingAuthorization::open(&issuer.secret, sealed, self.service.clock.now().0).ok()
    }

    /// Returns a code for a user who is logged in. The rules check the user's access when it is
    /// redeemed.
    #[must_use]
    pub fn issue_code(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        request: &AuthorizationRequest,
        user: &SessionUser,
        level: &str,
        apis: Vec<LoginApi>,
    ) -> String {
        let mut code = AuthorizationCode::new(
            request,
            *self.service.new_request_id().as_bytes(),
            user.account.id.to_string(),
            user.session.to_string(),
            user.logged_in.0,
            self.service.clock.now().0,
        );
        code.browser = caller.address.to_string();
        let mut apis = apis.into_iter().map(|admitted| ChosenApi {
            id: admitted.api.id.to_string(),
            scopes: admitted.scopes,
            is_optional: admitted.is_optional,
        });
        // `level` is the authentication level that the login has met. Its name becomes the claim
        // `acr`, unless the plain value `pwd` or `mfa` also satisfies the request.
        if request.is_acr_essential || !Level::has_plain_acr(level, &request.levels) {
            level.clone_into(&mut code.acr);
        }
        // The first API is stored apart from the additional ones.
        code.api = apis.next();
        code.further_apis = apis.collect();
        code.seal(&issuer.secret, self.service.random_bytes())
    }

    /// Decrypts a code, and checks that it is fresh and was issued for this app, redirect URI and
    /// PKCE verifier.
    pub fn verify_code(
        self,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        text: &str,
        redirect_uri: Option<&str>,
        verifier: Option<&SecretFromOauthClient>,
    ) -> Result<VerifiedCode, GrantError> {
        let code = AuthorizationCode::open(&issuer.secret, text, self.service.clock.now().0)
            .map_err(OauthError::from)?;
        code.check_redemption(&app.registration.client_id, redirect_uri, verifier)?;
        if app.registration.needs_pkce && code.code_challenge.is_none() {
            return Err(GrantError::Code(GrantRefusal::NoChallenge));
        }
        Ok(VerifiedCode(code))
    }

    /// Redeems the code of a token request. Also returns the API that the access token is for.
    pub(super) async fn redeem_code_for_client(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        mut code: VerifiedCode,
        request: &ApiRequest,
    ) -> Result<(Redemption, Option<ScopedApi>), GrantError> {
        let app = &client.app;
        client.check_binding(code.proof_key.as_ref())?;
        if app.registration.is_public {
            // A public app has no secret, so its grant is bound to its DPoP key, if it has sent
            // one. Only the holder of that key can then retry the redemption.
            code.0.proof_key.clone_from(&client.proof_key);
        }
        let apis = code.api.iter().chain(&code.further_apis);
        let allowed: Vec<_> = apis.filter_map(stored_access).collect();
        // Choose the API before redeeming, so that an invalid request does not use up the code.
        let target = self.choose_target(client, request, allowed.iter())?;
        let redeemed = Box::pin(self.redeem_code(caller, issuer, app, &code)).await?;
        let api = self.api_of_grant(&redeemed.active, target, None, GrantError::Code)?;
        if api.is_none() {
            self.check_names_no_api(client, request)?;
        }
        Ok((redeemed, api))
    }

    /// Redeems a verified code: creates a grant that gives the app access to the user's data.
    ///
    /// Ids and secrets are derived from the code, so two servers that get it create only one grant.
    /// A retry within a few seconds returns the same grant. A later one means that the code was
    /// stolen, so it revokes the grant.
    pub async fn redeem_code(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        code: &VerifiedCode,
    ) -> Result<Redemption, GrantError> {
        let (account, session, mut request_id) = parse_ids(code).ok_or(GrantError::DamagedCode)?;
        if is_planted(PlantedBug::CodeRedeemedAgain) {
            request_id = self.service.new_request_id();
        }
        let id = issuer.derive_id("grant id", request_id.as_bytes());
        let key = code.proof_key.as_ref().map_or("", ProofKey::as_str);
        let seed = [request_id.as_bytes(), key.as_bytes()].concat();
        let secret = issuer.derive_secret("refresh token", &seed);
        // Take the time before proposing, so that a slow proposal does not make a retry look like a
        // stolen code.
        let received_at = self.service.clock.now();
        let logged_in = Time(code.authenticated_at_ms);
        let scopes = self.scopes_of_grant(app, &account, code.scopes, &code.optional_scopes)?;
        let mut grant = OauthAppGrant::new(app.id, session, scopes, logged_in);
        grant.acr.clone_from(&code.acr);
        let api = code.api.as_ref().and_then(stored_access);
        grant.additional_apis = code.further_apis.iter().filter_map(stored_access).collect();
        let token = self.refreshable_grant(app, (id, &secret), grant, api)?;
        // The login is that of the user's browser, not of the app's server that sends the code.
        let mut browser = caller.clone();
        if let Ok(address) = ClientAddress::parse(&code.browser) {
            browser.address = address;
        }
        let active = self
            .store_grant(&browser, app, (session, account), Some(request_id), token)
            .await?;
        // A request id is executed only once. So if the code was redeemed before, `active` is the
        // grant from that time, and the next two checks decide whether this is a harmless retry.
        if !active.token.allows_retry(GrantState::Redeemed, received_at) {
            self.end_login(caller, &active.token).await?;
            return Err(GrantError::Code(GrantRefusal::Reused));
        }
        // `secret` is derived from the DPoP key too, so the digests differ if a retry has another
        // key or none. Such a retry would remove the refresh token's DPoP binding.
        if active.token.digest != secret.digest() {
            return Err(GrantError::OtherKey);
        }
        Ok(Redemption {
            scopes: OauthScopeSet::parse(&active.grant.scopes),
            active,
            nonce: code.nonce.clone(),
            refresh_token: refresh_text::issue(issuer, id, &secret),
        })
    }
}

/// Returns the account, the session and the request id of a code.
fn parse_ids(code: &AuthorizationCode) -> Option<(ObjectId, TokenId, RequestId)> {
    Some((
        code.account_id.parse().ok()?,
        code.session_id.parse().ok()?,
        RequestId::from_bytes(code.request_id).ok()?,
    ))
}

//! Logins for devices without a browser (RFC 8628). The device shows a code, and a user approves
//! the login in a browser on another machine.
//!
//! 1. The device gets two codes: a short *user code* to show, and an encrypted *device code* to
//!    poll with. The directory stores the *pending login* as a token of the device's app, under an
//!    id that is derived from the user code.
//! 2. A user enters the user code. If they approve, a grant replaces the pending login.
//! 3. The device redeems the grant. Its id and secret are derived from the random digest of the
//!    pending login, which the device code carries, so every server can find it.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorid_directory::{
    AccountToken, NewTokenSpec, OauthAppGrant, ObjectSelector, ObjectView as _, Operation,
    PresentedToken, Principal, TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSecret,
    TokenSecretDigest, cli_client::find_client, client::Flow,
};
use quorid_oidc::{
    ApiRequest, ChosenApi, DeviceLoginUserCode, OauthError, OauthErrorCode, OauthScopeSet,
    SecretFromOauthClient,
};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::error::{GrantError, GrantRefusal};
use crate::{
    Caller, ServiceError, SessionUser,
    apps::sso::{
        AuthenticatedClient, CurrentIssuer, LoginApi, Sso, SsoApp, apis::stored_access,
        apps::to_sso_app, keycloak::ScopeRequest, refresh_text, tokens::Redemption,
    },
    authentication::failure_counters::LoginTarget,
};

/// Minimum interval at which a device may poll for its tokens (RFC 8628).
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Time by which a poll may be early, because the network has delayed the one before.
const POLL_SLACK: Duration = Duration::from_secs(1);
/// Number of remembered poll times at which the outdated ones are dropped.
const REMEMBERED_MAX: usize = 16_384;
/// Label for deriving the key that encrypts OAuth device codes.
const DEVICE_CODE: &str = "device code";

/// Content of a device code, with which the device asks for its tokens.
#[derive(Serialize, Deserialize)]
struct DeviceCode {
    client_id: String,
    user_code: String,
    /// Random digest of the pending login.
    digest: [u8; 32],
}

/// Time at which each device with a pending login last polled this server.
#[derive(Default)]
pub(crate) struct DeviceLoginPollTimes(Mutex<HashMap<TokenId, Instant>>);

impl DeviceLoginPollTimes {
    /// Records that a device has polled for its tokens. Returns true if the minimum interval since
    /// its last poll has not passed.
    fn is_too_soon(&self, id: TokenId, now: Instant) -> bool {
        let mut last_polls = self.0.lock();
        if last_polls.len() >= REMEMBERED_MAX {
            last_polls.retain(|_, at| now < *at + POLL_INTERVAL);
        }
        let previous_poll = last_polls.insert(id, now);
        previous_poll.is_some_and(|at| now + POLL_SLACK < at + POLL_INTERVAL)
    }
}

/// Pending login of a device, for the page on which a user approves or refuses it.
pub struct PendingDeviceLogin {
    /// App that requests the login on the device.
    pub app: SsoApp,
    /// Token record that stores the pending login, with the device's network address and the
    /// requested OAuth scopes.
    pub token: AccountToken,
}

impl PendingDeviceLogin {
    /// The API that the device wants to call.
    #[must_use]
    pub fn api(&self) -> Option<ChosenApi> {
        self.token.api.as_ref().map(|api| ChosenApi {
            id: api.api.to_string(),
            scopes: api.scopes.clone(),
            is_optional: api.is_optional,
        })
    }
}

impl Sso<'_> {
    /// Minimum interval at which a device may poll for its tokens, in seconds.
    pub const DEVICE_POLL_S: u64 = POLL_INTERVAL.as_secs();

    /// Stores a pending login of an app on a device. Returns the user code, which the device shows,
    /// and the device code, with which it polls.
    pub async fn begin_device_login(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        request: &ApiRequest,
    ) -> Result<(DeviceLoginUserCode, SecretFromOauthClient), GrantError> {
        let requested = ScopeRequest::new(app, request);
        let api = self.choose_login_api(app, Flow::DeviceCode, &requested.api_request)?;
        // A public app does not authenticate, so anybody can cause this write.
        let authenticator = self.service.authenticator();
        if app.registration.is_public && !authenticator.try_admit_device_login(caller) {
            let text = "Too many device logins from your IP address. Try again in ten minutes.";
            let error = OauthError::new(OauthErrorCode::SlowDown, text);
            return Err(GrantError::Protocol(error));
        }
        let scopes = requested.identity;
        let code = DeviceLoginUserCode::from_random(self.service.random_bytes());
        let digest = TokenSecret::new(self.service.random_bytes()).digest();
        let token = NewTokenSpec {
            id: pending_id(issuer, &code),
            digest,
            purpose: TokenPurpose::DeviceLogin,
            scope: TokenScope::Read,
            // The label stores the requested scopes for `decide_device_login`. Parsing cannot fail:
            // even the list of all OAuth scopes fits into it.
            label: TokenLabel::parse(&scopes.to_string()).unwrap_or_default(),
            lifetime_ms: Some(OauthAppGrant::DEVICE_CODE_MS),
            grant: None,
            api: api.as_ref().and_then(stored_access),
        };
        let account = ObjectSelector::AccountId(app.id);
        let operation = Operation::CreateToken { account, token };
        self.service
            .submit(caller, Principal::Unauthenticated, operation)
            .await?;
        let content = DeviceCode {
            client_id: app.registration.client_id.clone(),
            user_code: code.as_str().to_owned(),
            digest: *digest.as_bytes(),
        };
        let content = serde_json::to_vec(&content).unwrap_or_default();
        let sealed = self.seal(issuer, DEVICE_CODE, &content);
        Ok((code, SecretFromOauthClient::new(sealed)))
    }

    /// Finds a device's pending login by the code that a user has typed. Returns none if the code
    /// has expired or was used. Wrong codes are delayed like wrong passwords, for the session and
    /// its address (RFC 8628, section 5.1).
    pub async fn waiting_device(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        user: &SessionUser,
        code: &DeviceLoginUserCode,
    ) -> Result<Option<PendingDeviceLogin>, ServiceError> {
        // Derive a separate counter: apps know the session's id, and wrong tokens sent with that id
        // must not throttle the user.
        let counter = issuer.derive_id("device code guesses", user.session.as_bytes());
        let target = LoginTarget::of_token(counter);
        self.service.passwords().check_delay(caller, target)?;
        let found = self.find_waiting_device(issuer, code)?;
        if found.is_none() {
            // No grant is involved: this only derives a digest from the code, by which the counter
            // recognizes a repetition of the same wrong code.
            let (_, secret) = derived_grant(issuer, code.as_str().as_bytes());
            let guess = PresentedToken {
                id: counter,
                digest: secret.digest(),
            };
            self.service
                .authenticator()
                .count_wrong_token(caller, &guess)
                .await?;
        }
        Ok(found)
    }

    fn find_waiting_device(
        self,
        issuer: &CurrentIssuer,
        code: &DeviceLoginUserCode,
    ) -> Result<Option<PendingDeviceLogin>, ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let token = view.token(&pending_id(issuer, code))?;
        let Some(token) = token.filter(|token| token.is_pending_login(now)) else {
            return Ok(None);
        };
        let app = find_client(&view, &token.account)?;
        Ok(app.map(|app| PendingDeviceLogin {
            app: to_sso_app(app),
            token,
        }))
    }

    /// Allows or refuses the login of a device.
    pub async fn decide_device_login(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        user: &SessionUser,
        device: &PendingDeviceLogin,
        api: Option<&LoginApi>,
        allow: bool,
    ) -> Result<(), ServiceError> {
        let principal = Principal::Token {
            id: user.session,
            account: user.account.id,
        };
        let pending = device.token.id;
        if !allow {
            // A denial is stored by marking the pending login as used.
            let operation = Operation::NoteTokenUse { token: pending };
            self.service.submit(caller, principal, operation).await?;
            return Ok(());
        }
        let requested = OauthScopeSet::parse(device.token.label.as_str());
        let scopes = self.scopes_of_grant(&device.app, &user.account.id, requested, &[])?;
        let grant = OauthAppGrant::new(device.app.id, user.session, scopes, user.logged_in)
            .for_device(pending);
        let (id, secret) = derived_grant(issuer, device.token.digest.as_bytes());
        let api = api.map(LoginApi::access);
        let operation = Operation::CreateToken {
            account: ObjectSelector::AccountId(user.account.id),
            token: self.refreshable_grant(&device.app, (id, &secret), grant, api)?,
        };
        self.service.submit(caller, principal, operation).await?;
        let session = (user.session, user.account.id);
        let logins = self.service.logins();
        logins.app_opened(caller, session, user.login, device.app.id);
        Ok(())
    }

    /// Redeems an approved login for the device that polls for it.
    pub(super) async fn redeem_device_code(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        sealed: &SecretFromOauthClient,
        request: &ApiRequest,
    ) -> Result<Redemption, GrantError> {
        let app = &client.app;
        let (code, digest) =
            open_device_code(issuer, app, sealed).ok_or(GrantError::InvalidDeviceCode)?;
        let now = self.service.clock.now();
        // Read the pending login before the grant. An approval replaces the former with the latter,
        // so in the other order both reads could miss, and the code would seem expired.
        let pending = self
            .service
            .node
            .read()?
            .token(&pending_id(issuer, &code))?;
        let (grant_id, secret) = derived_grant(issuer, digest.as_bytes());
        if let Ok(active) = self.find_grant(&grant_id).await?
            && active.grant.app == app.id
        {
            // Only check the requested API here, so that a denied request does not use up the code.
            self.choose_target(client, request, active.token.apis())?;
            let operation = Operation::RedeemGrant { grant: grant_id };
            self.use_up(caller, operation, GrantError::DeviceCode)
                .await?;
            return Ok(Redemption {
                scopes: OauthScopeSet::parse(&active.grant.scopes),
                nonce: None,
                refresh_token: refresh_text::issue(issuer, active.token.id, &secret),
                active,
            });
        }
        // There is no grant to redeem, so the pending login decides the error.
        let is_valid = |token: &AccountToken| token.account == app.id && !token.is_expired(now);
        let polls = &self.service.sso.device_polls;
        Err(match pending.filter(is_valid) {
            None => GrantError::DeviceCode(GrantRefusal::Expired),
            // `decide_device_login` marks a denied login as used.
            Some(token) if token.used_at.is_some() => GrantError::Denied,
            Some(token) if polls.is_too_soon(token.id, Instant::now()) => GrantError::TooSoon,
            Some(_) => GrantError::Pending,
        })
    }
}

/// Decrypts a device code of this app. Returns the user code and the digest of the pending login.
fn open_device_code(
    issuer: &CurrentIssuer,
    app: &SsoApp,
    sealed: &SecretFromOauthClient,
) -> Option<(DeviceLoginUserCode, TokenSecretDigest)> {
    let content = issuer.secret.open(DEVICE_CODE, sealed.expose())?;
    let content: DeviceCode = serde_json::from_slice(&content).ok()?;
    if content.client_id != app.registration.client_id {
        return None;
    }
    let code = DeviceLoginUserCode::parse(&content.user_code).ok()?;
    Some((code, TokenSecretDigest::from_bytes(content.digest)))
}

/// Derives the id of a device's grant and the secret of its refresh token.
fn derived_grant(issuer: &CurrentIssuer, seed: &[u8]) -> (TokenId, TokenSecret) {
    let secret = issuer.derive_secret("device refresh token", seed);
    (issuer.derive_id("device grant", seed), secret)
}

fn pending_id(issuer: &CurrentIssuer, code: &DeviceLoginUserCode) -> TokenId {
    issuer.derive_id("device code", code.as_str().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_that_polls_every_five_seconds_is_not_slowed_down() {
        let (polls, start) = (DeviceLoginPollTimes::default(), Instant::now());
        let id = TokenId::from_bytes([1; 8]);
        let is_too_soon = |ms| polls.is_too_soon(id, start + Duration::from_millis(ms));
        assert_eq!(
            [300, 5_010, 10_000, 12_000].map(is_too_soon),
            [false, false, false, true]
        );
    }
}

//! Logins for devices without a browser (RFC 8628). The device shows a code, and a person approves
//! the login in a browser on another machine.
//!
//! For each device that waits for a login, the directory stores a token of the device's app. When a
//! person approves the login, a grant takes its place. The id and the secret of the grant are derived from the random
//! digest of that token, which the device code carries, so that every server can find the grant.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorid_directory::{
    AccountToken, NewTokenSpec, OauthAppGrant, ObjectSelector, ObjectView as _, Operation,
    PresentedToken, Principal, TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSecret,
    TokenSecretDigest,
};
use quorid_oidc::DeviceLoginUserCode;
use tokio::time::Instant;

use super::{ActiveGrant, is_accepted};
use crate::{
    Caller, ServiceError, SessionUser,
    failure_counters::LoginTarget,
    sso::{Issuer, Sso, SsoApp, apps::to_sso_app},
};

/// Minimum interval at which a device may poll for its tokens (RFC 8628).
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Time by which a poll may be early, because the network has delayed the one before.
const POLL_SLACK: Duration = Duration::from_secs(1);
const REMEMBERED_MAX: usize = 16_384;

/// Time at which each device with a pending login last polled this server.
#[derive(Default)]
pub(crate) struct DeviceLoginPollTimes(Mutex<HashMap<TokenId, Instant>>);

impl DeviceLoginPollTimes {
    /// Records that a device has polled for its tokens. Returns true if the minimum interval since
    /// its last poll has not passed.
    fn is_too_soon(&self, id: TokenId, now: Instant) -> bool {
        let mut last = self.0.lock();
        if last.len() >= REMEMBERED_MAX {
            last.retain(|_, at| now < *at + POLL_INTERVAL);
        }
        let before = last.insert(id, now);
        before.is_some_and(|at| now + POLL_SLACK < at + POLL_INTERVAL)
    }
}

/// State of a device that waits for its login.
pub enum DeviceLoginPollStatus {
    /// Nobody has approved or refused the device's login yet.
    Pending,
    /// The device polls for its tokens more often than allowed.
    TooSoon,
    /// A person has refused the device's login.
    Refused,
    /// The device code was never issued, has expired or is used up.
    Expired,
    /// A person has approved the device's login. The secret is that of its refresh token.
    Allowed(Box<ActiveGrant>, TokenSecret),
}

/// Pending login of a device, for the page on which a person approves or refuses it.
pub struct PendingDeviceLogin {
    /// App that requests the login on the device.
    pub app: SsoApp,
    /// Token record that stores the pending login, with the device's network address and the
    /// requested OAuth scopes.
    pub token: AccountToken,
}

impl Sso<'_> {
    /// Minimum interval at which a device may poll for its tokens, in seconds.
    pub const DEVICE_POLL_S: u64 = POLL_INTERVAL.as_secs();

    /// Stores a pending login of an app on a device, under the code that the device shows. Returns its random digest.
    pub async fn begin_device_login(
        self,
        caller: &Caller,
        sso: &Issuer,
        app: &SsoApp,
        code: &DeviceLoginUserCode,
        scopes: &str,
    ) -> Result<TokenSecretDigest, ServiceError> {
        let digest = TokenSecret::new(self.service.random_bytes()).digest();
        let token = NewTokenSpec {
            id: pending_id(sso, code),
            digest,
            purpose: TokenPurpose::DeviceLogin,
            scope: TokenScope::Read,
            // Parsing cannot fail here: even the list of all OAuth scopes fits into a token's
            // label.
            label: TokenLabel::parse(scopes).unwrap_or_default(),
            lifetime_ms: Some(OauthAppGrant::DEVICE_CODE_MS),
            grant: None,
        };
        let account = ObjectSelector::AccountId(app.id);
        let operation = Operation::CreateToken { account, token };
        self.service
            .propose_any(caller, Principal::Unauthenticated, None, operation)
            .await?;
        Ok(digest)
    }

    /// Finds a device's pending login by the code that a person has typed. Returns none if the code has expired or was
    /// used. Wrong codes are delayed like wrong passwords, for the session and its address (RFC 8628, section 5.1).
    pub async fn waiting_device(
        self,
        caller: &Caller,
        sso: &Issuer,
        user: &SessionUser,
        code: &DeviceLoginUserCode,
    ) -> Result<Option<PendingDeviceLogin>, ServiceError> {
        self.service.read_barrier(caller).await?;
        let target = LoginTarget::of_token(user.session);
        self.service
            .guard
            .check_delay(caller, target, self.service.limits()?)?;
        let found = self.find_waiting_device(sso, code)?;
        if found.is_none() {
            let guess = PresentedToken {
                id: user.session,
                digest: derived_grant(sso, code.as_str().as_bytes()).1.digest(),
            };
            self.service.count_wrong_token(caller, &guess).await?;
        }
        Ok(found)
    }

    fn find_waiting_device(
        self,
        sso: &Issuer,
        code: &DeviceLoginUserCode,
    ) -> Result<Option<PendingDeviceLogin>, ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let token = view.token(&pending_id(sso, code))?;
        let Some(token) = token.filter(|it| it.is_pending_login(now)) else {
            return Ok(None);
        };
        // Servers of version 0.2 do not use up a login that they approve.
        let (approved, _) = derived_grant(sso, code.as_str().as_bytes());
        if view.token(&approved)?.is_some() {
            return Ok(None);
        }
        let app = view.object(&token.account)?;
        Ok(app.map(|app| PendingDeviceLogin {
            app: to_sso_app(&app),
            token,
        }))
    }

    /// Allows or refuses the login of a device.
    pub async fn decide_device_login(
        self,
        caller: &Caller,
        sso: &Issuer,
        user: &SessionUser,
        (code, device): (&DeviceLoginUserCode, &PendingDeviceLogin),
        allow: bool,
    ) -> Result<(), ServiceError> {
        let principal = Principal::Token {
            id: user.session,
            account: user.account.id,
        };
        let (pending, has_states) = (device.token.id, self.has_grant_states()?);
        if allow {
            let scopes = device.token.label.as_str().to_owned();
            let grant = OauthAppGrant::new(device.app.id, user.session, scopes, user.logged_in);
            let (grant, seed) = if has_states {
                (
                    grant.for_device(pending),
                    device.token.digest.as_bytes().as_slice(),
                )
            } else {
                (grant, code.as_str().as_bytes())
            };
            let (id, secret) = derived_grant(sso, seed);
            let token = NewTokenSpec {
                id,
                digest: secret.digest(),
                purpose: TokenPurpose::Grant,
                scope: TokenScope::Read,
                label: TokenLabel::parse(&device.app.registration.client_id).unwrap_or_default(),
                lifetime_ms: None,
                grant: Some(grant),
            };
            let account = ObjectSelector::AccountId(user.account.id);
            let operation = Operation::CreateToken { account, token };
            self.service
                .propose_any(caller, principal.clone(), None, operation)
                .await?;
        }
        // Below feature level 13, an approval does not use up the pending login by itself.
        if !allow || !has_states {
            let operation = Operation::NoteTokenUse { token: pending };
            self.service
                .propose_any(caller, principal, None, operation)
                .await?;
        }
        Ok(())
    }

    /// Returns the state of a login to the device that polls for it, and redeems an approved one. Device codes of version
    /// 0.2 have no `digest`. The caller must have passed a read barrier.
    pub async fn device_login(
        self,
        caller: &Caller,
        sso: &Issuer,
        app: &SsoApp,
        code: &DeviceLoginUserCode,
        digest: Option<TokenSecretDigest>,
    ) -> Result<DeviceLoginPollStatus, ServiceError> {
        let now = self.service.clock.now();
        // Read before the grant: an approval in between removes the pending login.
        let pending = self.service.node.read()?.token(&pending_id(sso, code))?;
        let random = digest.map(|it| derived_grant(sso, it.as_bytes()));
        for (grant, secret) in random
            .into_iter()
            .chain([derived_grant(sso, code.as_str().as_bytes())])
        {
            let Some(active) = self.grant(&grant)?.filter(|it| it.grant.app == app.id) else {
                continue;
            };
            let is_redeemed = if active.grant.device.is_some() {
                let operation = Operation::RedeemGrant { grant };
                let proposed =
                    self.service
                        .propose_any(caller, Principal::Unauthenticated, None, operation);
                is_accepted(proposed.await)?
            } else {
                let ends = active
                    .token
                    .created
                    .time
                    .after(OauthAppGrant::DEVICE_CODE_MS);
                now < ends && active.grant.previous.is_none()
            };
            return Ok(if is_redeemed {
                DeviceLoginPollStatus::Allowed(Box::new(active), secret)
            } else {
                DeviceLoginPollStatus::Expired
            });
        }
        let is_own = |it: &AccountToken| it.account == app.id && !it.is_expired(now);
        Ok(match pending.filter(is_own) {
            None => DeviceLoginPollStatus::Expired,
            Some(token) if token.used.is_some() => DeviceLoginPollStatus::Refused,
            Some(token)
                if self
                    .service
                    .sso
                    .device_polls
                    .is_too_soon(token.id, Instant::now()) =>
            {
                DeviceLoginPollStatus::TooSoon
            }
            Some(_) => DeviceLoginPollStatus::Pending,
        })
    }
}

/// Derives the id and the refresh token of a device's grant. Below feature level 13, `seed` is the code that the device
/// shows, because servers of version 0.2 look for the grant there.
fn derived_grant(sso: &Issuer, seed: &[u8]) -> (TokenId, TokenSecret) {
    let secret = TokenSecret::new(*sso.secret.derive("device refresh token", seed));
    (derived_id(sso, "device grant", seed), secret)
}

fn pending_id(sso: &Issuer, code: &DeviceLoginUserCode) -> TokenId {
    derived_id(sso, "device code", code.as_str().as_bytes())
}

fn derived_id(sso: &Issuer, purpose: &str, seed: &[u8]) -> TokenId {
    let bytes = sso.secret.derive(purpose, seed);
    TokenId::from_bytes(std::array::from_fn(|at| bytes[at]))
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

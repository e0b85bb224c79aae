//! Rules for the steps that an app takes with a grant.
//!
//! A grant is the stored token for one login of a user to an app. Its secret is the app's refresh
//! token. The parent module shows the states through which these steps lead.

use super::{
    GrantState, Logins, OauthAppGrant,
    validity::{RequiredAccess, is_grant_valid},
};
use crate::{
    accounts::last_login::login_event,
    apps::{
        access::{Applicant, Refusal},
        api::ApiAccess,
        cli_client::require_client,
    },
    authentication::token::{AccountToken, TokenId, TokenSecretDigest, revocation_events},
    engine::{
        command::Principal,
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult, find_account, reject},
        level::FeatureLevel,
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    provisioning::note_login,
};

impl<V: StateView> OperationExecution<'_, V> {
    /// Records that a device has fetched the tokens of an approved grant, which uses up its device
    /// code. A retry shortly afterwards succeeds without a change.
    pub(crate) fn redeem_grant(self, id: &TokenId) -> RuleResult<V> {
        let now = self.stamp.time;
        let (token, mut grant) = self.valid_grant(id)?;
        if token.allows_retry(GrantState::Redeemed, now) {
            return Ok(self.no_change());
        }
        if grant.state != GrantState::Approved {
            return reject(Rejection::TokenEnded { token: *id });
        }
        grant.enter(GrantState::Redeemed, now);
        Ok(self.without_record(vec![store_grant(token, grant)]))
    }

    /// Rotates the refresh token of an app. Apart from a retry, the use of a replaced token shows
    /// that it was copied, and revokes the grant (RFC 9700, section 4.14.2).
    ///
    /// Below `GRANT_STATES`, rotations are not recorded in the grant's state, so a retry has no
    /// time limit, and a revoked grant is just removed.
    pub(crate) fn replace_refresh_token(
        self,
        id: &TokenId,
        presented: &TokenSecretDigest,
        next: &TokenSecretDigest,
    ) -> RuleResult<V> {
        let now = self.stamp.time;
        let has_grant_states = self.view.level()? >= FeatureLevel::GRANT_STATES;
        let (mut token, mut grant) = self.valid_grant(id)?;
        // A device has no refresh token until it has redeemed its grant.
        if grant.state == GrantState::Approved {
            return reject(Rejection::TokenEnded { token: *id });
        }
        if token.digest == *presented {
            let mut events = self.daily_login_events(&token, &grant)?;
            token.digest = *next;
            token.used_at = Some(token.rounded_use_time(now));
            grant.previous_digest = Some(*presented);
            if has_grant_states {
                grant.enter(GrantState::Rotated, now);
            }
            events.push(store_grant(token, grant));
            return Ok(self.without_record(events));
        }
        // The presented token is not the current one. The app is retrying if the grant already has
        // the result of this very rotation.
        let is_repeated = grant.previous_digest == Some(*presented) && token.digest == *next;
        if is_repeated && (!has_grant_states || token.allows_retry(GrantState::Rotated, now)) {
            return Ok(self.without_record(Vec::new()));
        }
        // A replaced token was used again, so revoke the grant.
        let events = if has_grant_states {
            let account = token.account;
            revocation_events(self.view, now, &account, &[token])?
        } else {
            vec![StateChangeEvent::TokenRemoved { id: *id }]
        };
        Ok(self.without_record(events))
    }

    /// The events that record the first refresh of a day as a login of the user to the app.
    fn daily_login_events(
        &self,
        token: &AccountToken,
        grant: &OauthAppGrant,
    ) -> RuleResult<V, Vec<StateChangeEvent>> {
        let now = self.stamp.time;
        let mut events = Vec::new();
        if token.last_use().day() != now.day()
            && self.view.level()? >= FeatureLevel::LIFECYCLE
            && let Some(account) = self.view.object(&token.account)?
        {
            events.extend(note_login(self.view, &account, grant.app, now)?);
            events.extend(login_event(self.view, account.id, now)?);
        }
        Ok(events)
    }

    /// Revokes a grant at the request of its app. The app gets no back-channel logout now: that
    /// would end its newer logins in the same session too.
    pub(crate) fn release_grant(self, id: &TokenId) -> RuleResult<V> {
        let Some(token) = self.view.token(id)? else {
            return reject(Rejection::TokenNotFound { token: *id });
        };
        let mut logins = Logins::for_account(self.view, self.stamp.time, &token.account)?;
        logins.end_grant(id, GrantState::Revoked);
        let events = logins.into_events()?;
        Ok(self.without_record(events))
    }

    /// Returns the stored token with this id and its grant, or rejects the operation if the grant
    /// is missing or no longer valid.
    fn valid_grant(&self, id: &TokenId) -> RuleResult<V, (AccountToken, OauthAppGrant)> {
        if let Some(token) = self.view.token(id)?
            && let Some(grant) = token.grant.clone()
            && is_grant_valid(self.view, &token, self.stamp.time)?
        {
            return Ok((token, grant));
        }
        reject(Rejection::TokenEnded { token: *id })
    }
}

fn store_grant(token: AccountToken, grant: OauthAppGrant) -> StateChangeEvent {
    let grant = Some(grant);
    AccountToken { grant, ..token }.into_event()
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Checks a new OAuth grant for an app:
    ///
    /// - The command's principal is the session that the grant names.
    /// - If the grant is for a device, the device's login is still pending.
    /// - The session's user has access to the app, and to `api` if the app has asked for one.
    pub(crate) fn check_new_grant(
        &self,
        grant: &OauthAppGrant,
        api: Option<&ApiAccess>,
    ) -> RuleResult<V, ()> {
        let view = self.view;
        let now = self.stamp.time;
        if is_planted(PlantedBug::AppLoginUnchecked) {
            return Ok(());
        }
        let account = match self.principal {
            Principal::Token { id, account } if *id == grant.session => *account,
            Principal::Token { .. }
            | Principal::Unauthenticated
            | Principal::Admin(_)
            | Principal::Account { .. } => {
                let token = grant.session;
                return reject(Rejection::TokenEnded { token });
            }
        };
        if let Some(token) = grant.device {
            // A pending login has no user yet, so it is stored as a token of the app.
            let is_pending =
                |login: AccountToken| login.account == grant.app && login.is_pending_login(now);
            if !view.token(&token)?.is_some_and(is_pending) {
                return reject(Rejection::TokenEnded { token });
            }
        }
        let app = require_client(view, grant.app)?;
        let user = Applicant::read(view, find_account(view, account)?, now)?;
        let method = view.token(&grant.session)?.map(|session| session.login);
        let required = RequiredAccess::new(view, &app, grant, api, method.unwrap_or_default())?;
        match required.decide(view, &user, now)? {
            Ok(_) => Ok(()),
            Err(Refusal::SecondFactor) => reject(Rejection::SecondFactorNeeded { account }),
            Err(_) => reject(Rejection::AppNotOpen { app: app.id }),
        }
    }
}

//! Rules for the steps that an app takes with a grant, and the conditions under which a grant is valid.

use super::{GrantState, Logins, OauthAppGrant};
use crate::claim::changeable_subject;
use crate::command::{ObjectSelector, Principal};
use crate::event::StateChangeEvent;
use crate::execute::{ExecutionError, OperationExecution, RuleResult, find, reject};
use crate::factor::{LoginMethod, LoginRequirement};
use crate::id::ObjectId;
use crate::level::FeatureLevel;
use crate::model::Time;
use crate::object::DirectoryObject;
use crate::planted::{PlantedBug, is_planted};
use crate::rejection::Rejection;
use crate::sso::{app_refusal, is_app, may_open_app};
use crate::token::{AccountToken, TokenId, TokenSecretDigest, revocation_events};
use crate::view::{ObjectView, StateView};

impl<V: StateView> OperationExecution<'_, V> {
    /// Records that a device has fetched its tokens. Its code is then used up.
    pub(crate) fn redeem_grant(self, id: &TokenId) -> RuleResult<V> {
        let now = self.stamp.time;
        let (token, mut grant) = self.valid_grant(id)?;
        if token.allows_retry(GrantState::Redeemed, now) {
            return Ok(self.directory_result(None, Vec::new()));
        }
        if grant.state != GrantState::Approved {
            return reject(Rejection::TokenEnded { token: *id });
        }
        grant.enter(GrantState::Redeemed, now);
        Ok(self.directory_result(None, vec![stored(token, grant)]))
    }

    /// Rotates the refresh token of an app. Apart from a retry, the use of a replaced token shows that it was copied, and
    /// revokes the grant (RFC 9700, section 4.14.2).
    pub(crate) fn replace_refresh_token(
        self,
        id: &TokenId,
        presented: &TokenSecretDigest,
        next: &TokenSecretDigest,
    ) -> RuleResult<V> {
        let now = self.stamp.time;
        let has_states = self.view.level()? >= FeatureLevel::GRANT_STATES;
        let (mut token, mut grant) = self.valid_grant(id)?;
        if grant.state == GrantState::Approved {
            return reject(Rejection::TokenEnded { token: *id });
        }
        let is_repeated = grant.previous == Some(*presented) && token.digest == *next;
        let events = if token.digest == *presented {
            token.digest = *next;
            token.used = Some(token.rounded_use_time(now));
            grant.previous = Some(*presented);
            if has_states {
                grant.enter(GrantState::Rotated, now);
            }
            vec![stored(token, grant)]
        } else if is_repeated && (!has_states || token.allows_retry(GrantState::Rotated, now)) {
            Vec::new()
        } else if has_states {
            let account = token.account;
            revocation_events(self.view, now, &account, &[token])?
        } else {
            vec![StateChangeEvent::TokenRemoved { id: *id }]
        };
        Ok(self.directory_result(None, events))
    }

    /// Revokes a grant at the request of its app. The app gets no logout notice now: that would end its newer logins in
    /// the same session too.
    pub(crate) fn release_grant(self, id: &TokenId) -> RuleResult<V> {
        let Some(token) = self.view.token(id)? else {
            return reject(Rejection::TokenNotFound { token: *id });
        };
        let mut logins = Logins::of(self.view, self.stamp.time, &token.account)?;
        logins.end_grant(id, GrantState::Revoked);
        let events = logins.into_events()?;
        Ok(self.directory_result(None, events))
    }

    fn valid_grant(
        &self,
        id: &TokenId,
    ) -> Result<(AccountToken, OauthAppGrant), ExecutionError<V::Error>> {
        if let Some(token) = self.view.token(id)?
            && let Some(grant) = token.grant.clone()
            && is_grant_valid(self.view, &token, self.stamp.time)?
        {
            return Ok((token, grant));
        }
        reject(Rejection::TokenEnded { token: *id })
    }
}

fn stored(token: AccountToken, grant: OauthAppGrant) -> StateChangeEvent {
    let grant = Some(grant);
    StateChangeEvent::TokenStored(Box::new(AccountToken { grant, ..token }))
}

/// Checks a new OAuth grant for an app: the client must be authenticated by the session that the
/// grant names, and its account must have access to the app. The login of a device must still be pending.
pub(crate) fn check_new_grant<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    grant: &OauthAppGrant,
) -> Result<(), ExecutionError<V::Error>> {
    if is_planted(PlantedBug::AppLoginUnchecked) {
        return Ok(());
    }
    let account = match principal {
        Principal::Token { id, account } if *id == grant.session => *account,
        Principal::Token { .. }
        | Principal::Unauthenticated
        | Principal::Operator(_)
        | Principal::Account { .. } => {
            let token = grant.session;
            return reject(Rejection::TokenEnded { token });
        }
    };
    if let Some(token) = grant.device {
        let is_pending = |it: AccountToken| it.account == grant.app && it.is_pending_login(now);
        if !view.token(&token)?.is_some_and(is_pending) {
            return reject(Rejection::TokenEnded { token });
        }
    }
    let app = find(view, &ObjectSelector::AccountId(grant.app))?;
    let is_open = is_app(&app) && app.may_log_in(now) && may_open_app(view, &app.id, &account)?;
    if !is_open {
        return reject(Rejection::AppNotOpen { app: app.id });
    }
    let login = view.token(&grant.session)?.map(|session| session.login);
    match is_strong_enough(view, login.unwrap_or_default(), &account, &app)? {
        true => Ok(()),
        false => reject(Rejection::SecondFactorNeeded { account }),
    }
}

/// Whether a login had a second factor, or neither the app nor the person needs one.
fn is_strong_enough<O: ObjectView>(
    objects: &O,
    login: LoginMethod,
    account: &ObjectId,
    app: &DirectoryObject,
) -> Result<bool, O::Error> {
    Ok(login.is_multi_factor()
        || !LoginRequirement::SecondFactor.applies_at_app(objects, account, app)?)
}

/// Whether an app's OAuth grant is still valid, by [`grant_parties`].
pub fn is_grant_valid<O: ObjectView>(
    objects: &O,
    token: &AccountToken,
    now: Time,
) -> Result<bool, O::Error> {
    Ok(grant_parties(objects, token, now)?.is_some())
}

/// The records on which a valid grant depends.
#[derive(Debug, Clone)]
pub struct GrantParties {
    /// The app that has the grant.
    pub app: DirectoryObject,
    /// The person who has logged in.
    pub person: DirectoryObject,
    /// The session of the login, unless it was removed.
    pub session: Option<AccountToken>,
}

impl GrantParties {
    /// Whether the grant is valid at this time. Nothing else can end it while the state stays the same.
    pub fn are_active(&self, token: &AccountToken, now: Time) -> bool {
        let has_session = self.session.as_ref().is_some_and(|it| !it.is_expired(now))
            || token
                .grant
                .as_ref()
                .is_some_and(OauthAppGrant::outlives_session);
        !token.is_expired(now)
            && has_session
            && self.app.may_log_in(now)
            && self.person.may_log_in(now)
    }
}

/// The parties of a valid grant: it has not ended, the person may log in, has access to the app and is still known to it
/// by the same subject, and the session has not ended unless the grant outlives it.
pub fn grant_parties<O: ObjectView>(
    objects: &O,
    token: &AccountToken,
    now: Time,
) -> Result<Option<GrantParties>, O::Error> {
    let Some(grant) = token.grant.as_ref().filter(|it| !it.state.is_final()) else {
        return Ok(None);
    };
    if token.has_ended(objects, now)? {
        return Ok(None);
    }
    let Some((app, person)) = objects
        .object(&grant.app)?
        .zip(objects.object(&token.account)?)
    else {
        return Ok(None);
    };
    let session = objects.token(&grant.session)?;
    let parties = GrantParties {
        app,
        person,
        session,
    };
    let (app, person) = (&parties.app, &parties.person);
    let is_valid = is_planted(PlantedBug::AppLoginUnchecked)
        || parties.are_active(token, now)
            && is_app(app)
            && grant.subject == changeable_subject(app, person)
            && app_refusal(objects, app, person)?.is_none()
            && is_strong_enough(objects, token.login, &token.account, app)?;
    Ok(is_valid.then_some(parties))
}

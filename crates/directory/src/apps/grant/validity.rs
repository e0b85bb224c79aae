//! The conditions under which a grant is valid: [`access::decide`] admits its user, and the grant
//! has not ended, timed out, or outlived its keys, provider or subject.

use super::OauthAppGrant;
use crate::{
    apps::{
        access::{self, Admission, Applicant, Refusal, Target},
        admin_api::find_api,
        api::ApiAccess,
        claim::changeable_subject,
        cli_client::find_client,
        client::Flow,
    },
    authentication::{factor::LoginMethod, token::AccountToken},
    engine::{
        level::FeatureLevel,
        planted::{PlantedBug, is_planted},
        view::{ObjectView, StateView},
    },
    model::{Time, object::DirectoryObject},
};

/// The records on which a valid grant relies.
#[derive(Debug, Clone)]
pub struct ValidGrant {
    /// The app that has the grant.
    pub app: DirectoryObject,
    /// The user's access to the app.
    pub admission: Admission,
    /// The flow by which the app got the grant.
    pub flow: Flow,
    /// The session of the login, unless it was removed.
    pub session: Option<AccountToken>,
    /// Time until which the grant is certain to stay valid, unless the state changes.
    pub certain_until: Time,
}

/// Reason why a grant is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidGrant {
    /// The grant is in a final state, or the token is not a grant.
    #[error("it was revoked or is no longer valid")]
    Ended,
    /// The grant was not used in time, or its session has timed out.
    #[error("it or its session has timed out")]
    TimedOut,
    /// The keys of single sign-on were replaced after the login, which began a new login epoch.
    #[error("the keys have been replaced since the login")]
    Rekeyed,
    /// The identity provider of the login is disabled or deleted.
    #[error("the identity provider of the login was disabled")]
    ProviderDisabled,
    /// The app does not exist.
    #[error("its app was deleted")]
    AppDeleted,
    /// The claim `sub` has changed since the login (OpenID Connect Core, section 12.2).
    #[error("the subject has changed since the login")]
    OtherSubject,
    /// The user has no access to the app, or to the API that the login asked for.
    #[error(transparent)]
    Refused(Refusal),
}

impl InvalidGrant {
    /// Whether the user has lost the access, so that the app must end its own session. After a
    /// grant has merely ended or timed out, that session may continue.
    pub const fn is_loss(self) -> bool {
        match self {
            Self::Ended | Self::TimedOut => false,
            Self::Rekeyed
            | Self::ProviderDisabled
            | Self::AppDeleted
            | Self::OtherSubject
            | Self::Refused(_) => true,
        }
    }
}

/// Checks a grant of this user. A [loss](InvalidGrant::is_loss) takes precedence over other
/// reasons, because the app's own session outlasts its grant: the app must be told of a loss even
/// if the grant has ended. The outer error is a failure to read the state.
pub fn check_grant<O: ObjectView>(
    view: &O,
    user: &Applicant,
    token: &AccountToken,
    now: Time,
) -> Result<Result<ValidGrant, InvalidGrant>, O::Error> {
    let Some(grant) = &token.grant else {
        return Ok(Err(InvalidGrant::Ended));
    };
    if token.epoch != view.login_epoch()? {
        return Ok(Err(InvalidGrant::Rekeyed));
    }
    if token.has_lost_provider(view, now)? {
        return Ok(Err(InvalidGrant::ProviderDisabled));
    }
    let Some(app) = find_client(view, &grant.app)? else {
        return Ok(Err(InvalidGrant::AppDeleted));
    };
    // An ended grant is checked only for a loss of access to the app itself, not to its API.
    let api = if grant.state.is_final() {
        None
    } else {
        token.api.as_ref()
    };
    let required = RequiredAccess::new(view, &app, grant, api, token.login)?;
    let flow = required.flow;
    // Only the simulation switches this bug on, to prove that it finds it.
    let is_bug_planted = is_planted(PlantedBug::AppLoginUnchecked);
    let (admission, admitted_until) = match required.decide(view, user, now)? {
        Ok(admitted) => admitted,
        Err(_) if is_bug_planted => (Admission::UNLIMITED, Time::NEVER),
        Err(refusal) => return Ok(Err(InvalidGrant::Refused(refusal))),
    };
    if grant.subject != changeable_subject(&app, &user.account) {
        return Ok(Err(InvalidGrant::OtherSubject));
    }
    // The remaining reasons are not losses of access, so they are checked last.
    if grant.state.is_final() {
        return Ok(Err(InvalidGrant::Ended));
    }
    let session = view.token(&grant.session)?;
    let mut expiry = token.end();
    if !grant.outlives_session() && !is_bug_planted {
        // The grant expires with its session, and has already expired if that was removed.
        expiry = expiry.min(session.as_ref().map_or(now, AccountToken::end));
    }
    if expiry <= now {
        return Ok(Err(InvalidGrant::TimedOut));
    }
    Ok(Ok(ValidGrant {
        certain_until: expiry
            .min(admitted_until)
            .min(user.earliest_membership_expiry()),
        app,
        admission,
        flow,
        session,
    }))
}

/// Whether a token is a grant that passes [`check_grant`].
pub fn is_grant_valid<V: StateView>(
    view: &V,
    token: &AccountToken,
    now: Time,
) -> Result<bool, V::Error> {
    let Some(account) = view.object(&token.account)? else {
        return Ok(false);
    };
    let user = Applicant::read(view, account, now)?;
    Ok(check_grant(view, &user, token, now)?.is_ok())
}

/// The access that a new or stored grant needs.
pub(super) struct RequiredAccess<'a> {
    app: &'a DirectoryObject,
    flow: Flow,
    /// The API that the app has asked for.
    api: Option<&'a ApiAccess>,
    /// How the user logged in to the session.
    method: LoginMethod,
}

impl<'a> RequiredAccess<'a> {
    /// Describes the access that `grant` needs. An optional API is left out, because the grant
    /// stays valid without it. Below `STATED_ACCESS`, every grant is checked as one of the
    /// authorization code flow without an API.
    pub(super) fn new<O: ObjectView>(
        view: &O,
        app: &'a DirectoryObject,
        grant: &OauthAppGrant,
        api: Option<&'a ApiAccess>,
        method: LoginMethod,
    ) -> Result<Self, O::Error> {
        let checks_flow_and_api = view.level()? >= FeatureLevel::STATED_ACCESS;
        let flow = if checks_flow_and_api && grant.device.is_some() {
            Flow::DeviceCode
        } else {
            Flow::AuthorizationCode
        };
        let api = api.filter(|api| checks_flow_and_api && !api.is_optional);
        Ok(Self {
            app,
            flow,
            api,
            method,
        })
    }

    /// Returns the admission to the app, and the time until which both the app and the API admit
    /// the user.
    pub(super) fn decide<O: ObjectView>(
        &self,
        view: &O,
        user: &Applicant,
        now: Time,
    ) -> Result<Result<(Admission, Time), Refusal>, O::Error> {
        let target = Target::App {
            app: self.app,
            flow: self.flow,
            login: self.method,
        };
        let admission = match access::decide(view, user, target, now)? {
            Ok(admission) => admission,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let until = admission.until;
        let Some(api_access) = self.api else {
            return Ok(Ok((admission, until)));
        };
        let Some(api) = find_api(view, &api_access.api)? else {
            // A deleted API is denied like one that the app may not call.
            return Ok(Err(Refusal::NotCalled));
        };
        let target = Target::Api {
            api: &api,
            client: self.app,
            flow: self.flow,
            login: Some(self.method),
            scopes: &api_access.scopes,
        };
        Ok(access::decide(view, user, target, now)?
            .map(|api_admission| (admission, until.min(api_admission.until))))
    }
}

//! Applies the authentication levels that an app requests in `acr_values`. A level requires a
//! strength (password, MFA or passkey), and may limit the age of the login.

use quorid_directory::levels::{Level, Strength};
use quorid_oidc::{AuthorizationRequest, OauthError, OauthErrorCode, PendingAuthorization};

use super::{Sso, SsoApp};
use crate::SessionUser;

/// Grace period for the consent page. If the user logged in for this request, this time does not
/// count towards a level's maximum age.
const CONSENT_MS: u64 = 2 * 60 * 1_000;

impl SsoApp {
    /// Makes a request require the weakest of the levels that it names. Unknown names are ignored,
    /// but an essential request fails if it names no known level.
    ///
    /// The known names move from `request.acr_values`, as the app sent them, to `request.levels`.
    pub fn apply_levels(&self, request: &mut AuthorizationRequest) -> Result<(), OauthError> {
        let Some(weakest) = Level::weakest(&self.account, &request.acr_values) else {
            if request.is_acr_essential {
                let text = "None of the essential acr values is known.";
                let code = OauthErrorCode::UnmetAuthenticationRequirements;
                return Err(OauthError::new(code, text));
            }
            request.acr_values.clear();
            return Ok(());
        };
        request.levels = std::mem::take(&mut request.acr_values);
        request
            .levels
            .retain(|name| Level::find(&self.account, name).is_some());
        if weakest.strength > Strength::Password {
            request.require_second_factor();
        }
        // If both the request and the level limit the login's age, the stricter limit applies.
        request.max_age_s = request.max_age_s.into_iter().chain(weakest.max_age_s).min();
        Ok(())
    }

    /// Whether only a passkey meets the levels of a request.
    pub fn needs_passkey(&self, request: &AuthorizationRequest) -> bool {
        let weakest = Level::weakest(&self.account, &request.levels);
        weakest.is_some_and(|level| level.strength == Strength::Passkey)
    }
}

impl Sso<'_> {
    /// The name of the first requested level that a user's login meets.
    pub fn met_level<'a>(
        self,
        app: &'a SsoApp,
        pending: &PendingAuthorization,
        user: &SessionUser,
    ) -> Option<&'a str> {
        let amr = self.authentication_methods(app, user.login, &user.account.id);
        let mut strength = Strength::from_amr(&amr);
        // Whoever knows the password can add an unconfirmed passkey, so such a passkey does not
        // meet a level that requires one.
        let factors = self.service.factors();
        if strength == Strength::Passkey
            && !factors.are_confirmed(&user.account.id).unwrap_or(false)
        {
            strength = Strength::Mfa;
        }
        let mut age_ms = self.service.clock.now().0.saturating_sub(user.logged_in.0);
        let logged_in_for_request = user.logged_in.0 >= pending.received_at_ms;
        if logged_in_for_request {
            age_ms = age_ms.saturating_sub(CONSENT_MS);
        }
        // Gives the age of the login for a level of the `required` strength. The age is infinite if
        // the user skipped a step that the level needs.
        let age_s = |required| {
            // In a silent login, an identity provider may have asked for nothing. In a remembered
            // browser, the user skipped only MFA.
            let is_skipped = user.login.is_silent()
                || (user.login.is_remembered() && required > Strength::Password);
            if is_skipped {
                u64::MAX
            } else {
                age_ms.div_ceil(1_000)
            }
        };
        let level = Level::first_met(&app.account, &pending.request.levels, strength, age_s);
        level.map(|level| level.name)
    }
}

/// Returns the claim `acr`: the level `granted` to the app at the login, if the methods in `amr`
/// still meet it. Otherwise the value follows from `amr` alone.
pub(super) fn acr<'a>(app: &SsoApp, granted: &'a str, amr: &[&str]) -> &'a str {
    match Level::find(&app.account, granted) {
        Some(level) if level.strength <= Strength::from_amr(amr) => granted,
        Some(_) | None => quorid_oidc::acr(amr),
    }
}

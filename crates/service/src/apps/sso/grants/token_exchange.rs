//! Token exchange (RFC 8693): an API trades a token that it has received, the subject token, for a
//! token to another API. Nothing is stored.
//!
//! **Invariant:** the new token has the subject and the origin of the subject token, expires no
//! later, and has no additional scopes. Its actor is always the API that requested it.

use quorid_directory::{API_SCOPE, LoginMethod, Time, exchangeable_scopes};
use quorid_oidc::{Actor, ApiRequest, OauthScope, OauthScopeSet, OauthTokenResponse, acr};

use super::error::{GrantError, GrantRefusal};
use crate::{
    Caller,
    apps::sso::{
        AuthenticatedClient, CurrentIssuer, Sso,
        access::Access,
        apis::{ScopedApi, choose_api},
        apps::to_sso_app,
    },
};

/// Maximum number of exchanges in a row. Each makes the token longer and slower to verify.
const ACTORS_MAX: usize = 4;

impl Sso<'_> {
    /// Issues a token for another API to `client`, the API that has received `subject_token`.
    pub(super) async fn exchange_token(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        subject_token: &str,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let refused = GrantError::SubjectToken;
        let actor = &*client.app.account;
        let subject_claims = self
            .verify_access_token(issuer, subject_token)
            .map_err(|_| refused(GrantRefusal::Invalid))?;
        // `subject` is the access that the subject token gives now, which may be less than it says.
        let Some(subject) = self.current_access(issuer, &subject_claims).await? else {
            return Err(refused(GrantRefusal::Ended));
        };
        // Only the token's audience may exchange it.
        let subject_api = match &subject.api {
            Some(api) if subject.is_addressed_to(client) => api,
            _ => return Err(refused(GrantRefusal::OtherAudience)),
        };
        if subject.actors.len() >= ACTORS_MAX {
            return Err(refused(GrantRefusal::TooManyActors));
        }

        let view = self.service.node.read()?;
        let mut target = choose_api(&view, actor, request)?.ok_or(GrantError::NoTarget)?;
        let allowed_scopes = exchangeable_scopes(actor, &subject_api.scopes, &target.api);
        check_api_scopes(&target, &allowed_scopes)?;
        // A request that names no API scopes gets all that are allowed.
        if target.scopes.is_empty() {
            target.scopes = allowed_scopes;
        }
        let identity_scopes = choose_identity_scopes(request, subject.scopes)?;
        let api = self.grant_scopes(&view, subject.exchange_by(actor), target)??;
        drop(view);

        // `acr` may claim MFA only if the target API accepts the user's MFA: either an identity
        // provider that is trusted for MFA has checked it, or the user's own factors count there.
        // Unconfirmed factors count only at some APIs.
        let user = &subject.profile.account().id;
        let accepts_mfa = subject.login.is_some_and(LoginMethod::is_trusted)
            || self
                .service
                .factors()
                .count_as_mfa(&to_sso_app(api.api.clone()), user)?;
        let mut authentication = subject_claims.authentication;
        if !accepts_mfa && let Some(login) = &mut authentication {
            // Without any methods, `acr` returns the value for a password login.
            acr(&[]).clone_into(&mut login.acr);
        }

        let access = Access {
            scopes: identity_scopes,
            until: subject.until.min(Time(subject_claims.expires_at_ms)),
            api: Some(api),
            authentication,
            // `actor` is the nested claim `act`; `actors` has the same accounts, earliest first.
            actor: Some(Actor {
                sub: actor.id.to_string(),
                client_id: client.app.registration.client_id.clone(),
                act: subject.actor.map(Box::new),
            }),
            actors: subject.actors.into_iter().chain([actor.clone()]).collect(),
            ..subject
        };
        self.issue_audited_token(caller, issuer, client, &access, "exchange_token")
            .await
    }
}

/// Checks that the new token gets no more access to the target API than the subject token allows.
fn check_api_scopes(target: &ScopedApi, allowed: &[String]) -> Result<(), GrantError> {
    if target.scopes.iter().any(|scope| !allowed.contains(scope)) {
        return Err(GrantError::Widened);
    }
    // If the API defines scopes, the subject token must allow at least one of them.
    let defines_scopes = !target.api.values(API_SCOPE).is_empty();
    if defines_scopes && allowed.is_empty() {
        return Err(GrantError::Widened);
    }
    Ok(())
}

/// Returns the new token's OpenID Connect scopes, which the subject token must have too.
fn choose_identity_scopes(
    request: &ApiRequest,
    subject_scopes: OauthScopeSet,
) -> Result<OauthScopeSet, GrantError> {
    // These two scopes belong to the app's login, and are never passed on.
    let allowed: OauthScopeSet = subject_scopes
        .iter()
        .filter(|scope| ![OauthScope::Openid, OauthScope::OfflineAccess].contains(scope))
        .collect();
    if request.scopes.is_empty() {
        return Ok(allowed);
    }
    let requested = request.identity_scopes();
    if !requested.is_subset(allowed) {
        return Err(GrantError::Widened);
    }
    Ok(requested)
}

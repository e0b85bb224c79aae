//! Token exchange (RFC 8693): an API trades a token that it has received for one to another API. Nothing is stored.
//!
//! **Invariant:** the new token has the subject and the origin of the old one, expires no later, and has no scope that the
//! old one lacks. It always names the API that got it as its actor.

use quorid_directory::{API_SCOPE, LoginMethod, Time, exchangeable_scopes};
use quorid_oidc::{Actor, ApiRequest, OauthScope, OauthScopeSet, OauthTokenResponse, acr};

use super::error::{GrantError, GrantRefusal};
use crate::{
    Caller,
    apps::sso::{
        AuthenticatedClient, CurrentIssuer, Sso, access::Access, apis::choose_api, apps::to_sso_app,
    },
};

/// Maximum number of exchanges in a row. Each makes the token longer, and its check dearer.
const ACTORS_MAX: usize = 4;

impl Sso<'_> {
    pub(super) async fn exchange_token(
        self,
        caller: &Caller,
        sso: &CurrentIssuer,
        client: &AuthenticatedClient,
        subject_token: &str,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let refused = GrantError::SubjectToken;
        let from = &*client.app.account;
        let old = self.verify_access_token(sso, subject_token);
        let old = old.map_err(|_| refused(GrantRefusal::Invalid))?;
        let held = self
            .access_of(&old)
            .await?
            .ok_or(refused(GrantRefusal::Ended))?;
        let held_api = held.api.as_ref().filter(|_| held.is_addressed_to(client));
        let held_api = held_api.ok_or(refused(GrantRefusal::OtherAudience))?;
        if held.actors.len() >= ACTORS_MAX {
            return Err(refused(GrantRefusal::TooManyActors));
        }

        let view = self.service.node.read()?;
        let mut wanted = choose_api(&view, from, request)?.ok_or(GrantError::NoTarget)?;
        let allowed = exchangeable_scopes(from, &held_api.scopes, &wanted.api);
        let (identity, allowed_identity) = (
            request.identity_scopes(),
            exchangeable_identity_scopes(held.scopes),
        );
        let has_scopes = !wanted.api.values(API_SCOPE).is_empty();
        if wanted.scopes.iter().any(|scope| !allowed.contains(scope))
            || has_scopes && allowed.is_empty()
            || !identity.is_subset(allowed_identity)
        {
            return Err(GrantError::Widened);
        }
        if wanted.scopes.is_empty() {
            wanted.scopes = allowed;
        }
        let api = self.grant_scopes(&view, held.exchange_by(from), wanted)??;
        drop(view);
        // Whether a factor that is not confirmed counts is each receiver's own choice.
        let person = &held.profile.account().id;
        let counts = held.login.is_some_and(LoginMethod::is_trusted)
            || self
                .service
                .factors()
                .count_as_mfa(&to_sso_app(api.api.clone()), person)?;
        let mut authentication = old.authentication;
        if let Some(login) = authentication.as_mut().filter(|_| !counts) {
            acr(&[]).clone_into(&mut login.acr);
        }
        let access = Access {
            scopes: if request.scopes.is_empty() {
                allowed_identity
            } else {
                identity
            },
            until: held.until.min(Time(old.expires_at_ms)),
            api: Some(api),
            authentication,
            actor: Some(Actor {
                sub: from.id.to_string(),
                client_id: client.app.registration.client_id.clone(),
                act: held.actor.map(Box::new),
            }),
            actors: held.actors.into_iter().chain([from.clone()]).collect(),
            ..held
        };
        let (claims, response) = self.sign_access_token(caller, sso, client, &access).await?;
        self.service.audit().token_issued(
            caller,
            "exchange_token",
            client,
            access.profile.account(),
            &claims,
        );
        Ok(response)
    }
}

/// The scopes of OpenID Connect that an exchange keeps. The others belong to the app's login.
fn exchangeable_identity_scopes(scopes: OauthScopeSet) -> OauthScopeSet {
    scopes
        .iter()
        .filter(|scope| ![OauthScope::Openid, OauthScope::OfflineAccess].contains(scope))
        .collect()
}

//! The client credentials grant (RFC 6749, section 4.4): an M2M application gets a token for
//! itself. Nothing is stored.

use quorid_directory::client::{Flow, FlowRefusal, has_own_tokens};
use quorid_oidc::{ApiRequest, OauthScope, OauthTokenResponse};

use super::error::GrantError;
use crate::{
    Caller,
    apps::sso::{
        AuthenticatedClient, CurrentIssuer, Sso,
        access::{Access, without},
        apis::choose_api,
        keycloak::ScopeRequest,
    },
};

impl Sso<'_> {
    pub(super) async fn issue_machine_token(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let access = self.machine_access(client, request)?;
        self.issue_audited_token(caller, issuer, client, &access, "issue_token")
            .await
    }

    /// Decides the access of an M2M application. For an API, scopes of OpenID Connect are left out:
    /// there is no user.
    pub(in crate::apps::sso) fn machine_access(
        self,
        client: &AuthenticatedClient,
        request: &ApiRequest,
    ) -> Result<Access, GrantError> {
        let machine = &*client.app.account;
        let view = self.service.node.read()?;
        Flow::ClientCredentials.check_in(&view, machine)??;
        let credential = client.credential.clone().ok_or(FlowRefusal::NoMachine)?;
        let requested = ScopeRequest::new(&client.app, request);
        let api = choose_api(&view, machine, &requested.api_request)?;
        let access = Access::from_machine(self.profile(&view, machine.clone())?, credential);
        let Some(api) = api else {
            // Only a client that is configured for it gets a token without an API.
            if !has_own_tokens(machine) {
                return Err(GrantError::NoTarget);
            }
            let access = Access {
                until: client.credential_until,
                scopes: without(requested.identity, OauthScope::OfflineAccess),
                requested_scopes: request.scopes.clone(),
                ..access
            };
            return Ok(self.admit_machine(&view, access)??);
        };
        let api = self.grant_scopes(&view, access.first_call(), api.or_all_scopes())??;
        Ok(Access {
            api: Some(api),
            until: client.credential_until,
            ..access
        })
    }
}

//! The client credentials grant (RFC 6749, section 4.4): a machine gets a token for itself. Nothing is stored.

use quorid_directory::client::{Flow, FlowRefusal};
use quorid_oidc::{ApiRequest, OauthTokenResponse};

use super::error::GrantError;
use crate::{
    Caller,
    sso::{AuthenticatedClient, CurrentIssuer, Sso, access::Access, apis::choose_api},
};

impl Sso<'_> {
    pub(super) fn issue_machine_token(
        self,
        caller: &Caller,
        sso: &CurrentIssuer,
        client: &AuthenticatedClient,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let access = self.machine_access(client, request)?;
        let (claims, response) = self.sign_access_token(sso, client, &access)?;
        self.service.token_issued(
            caller,
            "issue_token",
            client,
            access.profile.account(),
            &claims,
        );
        Ok(response)
    }

    /// Decides the access of a machine. Scopes of OpenID Connect are left out: there is no person.
    pub(in crate::sso) fn machine_access(
        self,
        client: &AuthenticatedClient,
        request: &ApiRequest,
    ) -> Result<Access, GrantError> {
        let machine = &*client.app.account;
        Flow::ClientCredentials.check(machine)?;
        let credential = client.credential.clone().ok_or(FlowRefusal::NoMachine)?;
        let view = self.service.node.read()?;
        let wanted = choose_api(&view, machine, request)?.ok_or(GrantError::NoTarget)?;
        let access = Access::of_machine(self.profile(&view, machine.clone())?, credential);
        let api = self.grant_scopes(&view, access.first_call(), wanted.or_all_scopes())??;
        Ok(Access {
            api: Some(api),
            until: client.credential_until,
            ..access
        })
    }
}

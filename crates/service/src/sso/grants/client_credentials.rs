//! The client credentials grant (RFC 6749, section 4.4): a machine gets a token for itself. Nothing is stored.

use quorid_directory::CALLS_API;
use quorid_oidc::{ApiRequest, OauthTokenResponse};

use super::error::GrantError;
use crate::{
    Caller,
    sso::{AuthenticatedClient, Issuer, Sso, access::Access, apis::choose_api, profile::Profile},
};

impl Sso<'_> {
    pub(super) fn issue_machine_token(
        self,
        caller: &Caller,
        sso: &Issuer,
        client: &AuthenticatedClient,
        request: &ApiRequest,
    ) -> Result<OauthTokenResponse, GrantError> {
        let access = self.machine_access(client, request)?;
        let (claims, response) = self.sign_access_token(sso, client, &access, u64::MAX);
        self.service.token_issued(
            caller,
            "issue_token",
            client,
            &access.profile.account,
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
        let credential = client
            .credential
            .clone()
            .filter(|_| !machine.values(CALLS_API).is_empty());
        let credential = credential.ok_or(GrantError::NoMachine)?;
        let view = self.service.node.read()?;
        let wanted = choose_api(&view, machine, request)?.ok_or(GrantError::NoTarget)?;
        let profile = Profile::read(&view, machine.clone())?;
        let api = self.grant_scopes(&view, machine, &profile, None, wanted.or_all_scopes())??;
        Ok(Access {
            api: Some(api),
            ..Access::of_machine(profile, credential)
        })
    }
}

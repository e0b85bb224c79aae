//! gRPC service `quorid.v1.Sso`: the public URL, and the users whom its change locks out.

use quorid_api::proto::{
    ChangeSsoRequest, DomainImpact, GetDomainImpactRequest, GetSsoRequest, IssuerChange,
    Reinvitation, ReinviteRequest, ReinviteResponse, SetIssuerRequest,
};
use quorid_directory::ChangeAuthor;
use quorid_oidc::OidcIssuerUrl;
use quorid_service::SsoUpdateError;

use super::domain::StrandedUsers;
use crate::{
    call::{Call, CallResult},
    status::{CallError, RequestError},
};

/// Maximum number of locked-out users that one call reinvites. Each takes several commands.
const REINVITED_MAX: usize = 100;

impl Call<'_> {
    pub(crate) async fn set_issuer(self, request: SetIssuerRequest) -> CallResult<IssuerChange> {
        let current = self.get_sso(GetSsoRequest {}).await?.value.issuer;
        let new = OidcIssuerUrl::normalize(&request.issuer).map_err(RequestError::from)?;
        let former = OidcIssuerUrl::normalize(&request.former_issuer);
        let is_confirmed = former.is_ok_and(|former| former.as_str() == current);
        let mut result = IssuerChange {
            issuer: new.as_str().to_owned(),
            impact: Some(DomainImpact::default()),
            warnings: Vec::new(),
        };
        if !current.is_empty() && current != result.issuer {
            if !is_confirmed {
                let why =
                    format!("the issuer is {current}; to replace it, send it as `former_issuer`");
                return Err(SsoUpdateError::Invalid {
                    setting: "former_issuer",
                    why,
                }
                .into());
            }
            let stranded = Box::pin(StrandedUsers::find(&result.issuer, &self.client())).await?;
            result.warnings = stranded.warnings();
            result.impact = Some(impact(stranded));
        }
        let change = ChangeSsoRequest {
            issuer: request.issuer,
            replace_issuer: is_confirmed,
            ..ChangeSsoRequest::default()
        };
        let mut caller = self.caller.clone();
        caller.dry_run |= request.dry_run;
        let call = Call::new(self.frontend, &caller);
        Ok(call.change_sso(change).await?.map(|_| result))
    }

    pub(crate) async fn get_domain_impact(
        self,
        _: GetDomainImpactRequest,
    ) -> CallResult<DomainImpact> {
        let stranded = self.stranded_users().await?;
        self.at_current_revision(impact(stranded))
    }

    pub(crate) async fn reinvite(self, request: ReinviteRequest) -> CallResult<ReinviteResponse> {
        let permissions = self.service.permissions();
        let admin = permissions
            .authorize_admin(self.caller, "reinviting users")
            .await?
            .actor();
        let caller = if let ChangeAuthor::Account(id) = admin {
            Some(id.to_string())
        } else {
            None
        };
        let mut stranded = self.stranded_users().await?;
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.at_current_revision(ReinviteResponse {
                users: Vec::new(),
                remaining: stranded.locked_out.len() as u64,
            });
        };
        let client = self.client();
        let mut results = stranded.resend_invitations(&client).await?;
        let reinvited = stranded.reinvite(REINVITED_MAX, caller.as_deref(), &client);
        results.extend(reinvited.await?);
        call.use_up_key().await;
        let users = results.into_iter().map(|result| Reinvitation {
            login_name: result.login_name,
            error: result.sent.err().unwrap_or_default(),
        });
        self.at_current_revision(ReinviteResponse {
            users: users.collect(),
            remaining: stranded.locked_out.len() as u64,
        })
    }

    /// Finds the stranded users at the current issuer, for an admin.
    async fn stranded_users(self) -> Result<StrandedUsers, CallError> {
        let issuer = self.get_sso(GetSsoRequest {}).await?.value.issuer;
        if issuer.is_empty() {
            return Err(SsoUpdateError::NoIssuer.into());
        }
        Ok(Box::pin(StrandedUsers::find(&issuer, &self.client())).await?)
    }
}

fn impact(stranded: StrandedUsers) -> DomainImpact {
    let locked_out = stranded.locked_out.into_iter();
    let invitations = stranded.invitations.into_iter();
    DomainImpact {
        locked_out: locked_out.map(|user| user.login_name).collect(),
        with_other_mfa: stranded.others as u64,
        without_password: stranded.without_password,
        invited: invitations
            .map(|invitation| invitation.login_name)
            .collect(),
    }
}
